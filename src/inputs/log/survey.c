/* Implements survey.h, with one pass over the newest segments of the input log. */
#include "inputs/log/survey.h"

#include "base/containers/map.h"
#include "base/data/name_limit.h"
#include "base/memory/mem.h"
#include "inputs/log/reader.h"

enum {
    /* Segments are read from the newest back, until they add up to this size. */
    READ_BYTES = 4 << 20,
    /* Reading stops after this many values or series. */
    VALUES_MAX = 5000000,
    SERIES_MAX = 50000,
    SERIES_OF_MEASUREMENT_MAX = 2000,
    TEXT_BYTES = 64,
};

struct pass {
    struct kap_survey *survey;
    /* Maps the address of a struct kap_family to its measurement. */
    struct kap_map *measurements;
    /* The surveyed series by their IDs in the cache, with SERIES_MAX entries. */
    struct kap_surveyed_series **by_id;
    size_t nvalues;
};

static const struct kap_source *select_source(void *ctx, const struct kap_logged_family *f)
{
    return kap_own_series_source(&((struct pass *)ctx)->survey->own, f->db, f->rp);
}

static struct kap_surveyed_measurement *ensure_measurement(const struct pass *pass, const struct kap_family *family)
{
    struct kap_survey *survey = pass->survey;
    const uintptr_t address = (uintptr_t)family;
    const struct kap_str key = kap_strn((const char *)&address, sizeof address);
    struct kap_surveyed_measurement *m = kap_map_get(pass->measurements, key);
    if (m)
        return m;
    m = KAP_ARENA_NEW(survey->arena, struct kap_surveyed_measurement);
    *m = (struct kap_surveyed_measurement){ kap_sym_str(family->source->db), kap_sym_str(family->source->rp),
                                            kap_sym_str(family->name) };
    kap_map_put(pass->measurements, key, m);
    survey->measurements = KAP_ARENA_GROW(survey->arena, survey->measurements, survey->n);
    return survey->measurements[survey->n++] = m;
}

/* Returns NULL if the series is new and its measurement has no room for it. */
static struct kap_surveyed_series *ensure_series(const struct pass *pass, const struct kap_series *series)
{
    if (pass->by_id[series->id])
        return pass->by_id[series->id];
    struct kap_surveyed_measurement *m = ensure_measurement(pass, series->family);
    m->is_partial = m->nseries == SERIES_OF_MEASUREMENT_MAX;
    if (m->is_partial)
        return NULL;
    struct kap_surveyed_series *s = KAP_ARENA_NEW(pass->survey->arena, struct kap_surveyed_series);
    s->tags = kap_series_tags(series);
    m->series = KAP_ARENA_GROW(pass->survey->arena, m->series, m->nseries);
    return pass->by_id[series->id] = m->series[m->nseries++] = s;
}

static void add_arrival(struct kap_surveyed_series *s, int64_t time_ns, int64_t arrived_ns)
{
    int64_t delay_ns;
    if (__builtin_sub_overflow(arrived_ns, time_ns, &delay_ns))
        return;
    if (s->nwrites == 0)
        s->first_arrived_ns = arrived_ns;
    s->min_delay_ns = s->nwrites == 0 ? delay_ns : KAP_MIN(s->min_delay_ns, delay_ns);
    s->nwrites += arrived_ns != s->last_arrived_ns;
    s->last_arrived_ns = arrived_ns;
}

static void add_time(struct kap_surveyed_series *s, int64_t time_ns, int64_t arrived_ns)
{
    int64_t gap_ns;
    if (s->ntimes == 0) {
        s->first_ns = time_ns;
    } else if (__builtin_sub_overflow(time_ns, s->last_ns, &gap_ns) || gap_ns <= 0) {
        return;
    } else {
        s->min_gap_ns = s->ntimes == 1 ? gap_ns : KAP_MIN(s->min_gap_ns, gap_ns);
        s->max_gap_ns = KAP_MAX(s->max_gap_ns, gap_ns);
    }
    s->last_ns = time_ns;
    s->ntimes++;
    add_arrival(s, time_ns, arrived_ns);
}

/* `position` is that of the field in its point, which is usually its position in the series too. */
static void add_value(struct kap_surveyed_series *s, const struct kap_field *field, size_t position, uint64_t shape,
                      struct kap_arena *arena)
{
    const struct kap_value *v = &field->v;
    const double number = v->type == KAP_FLOAT ? v->f : v->type == KAP_INT ? (double)v->i : 0;
    size_t i = position < s->nfields && s->fields[position].key == field->key ? position : 0;
    while (i < s->nfields && s->fields[i].key != field->key)
        i++;
    if (i == KAP_SURVEY_FIELDS_MAX || !field->key)
        return;
    if (i == s->nfields) {
        s->fields = KAP_ARENA_GROW(arena, s->fields, s->nfields);
        s->fields[s->nfields++] = (struct kap_surveyed_field){ field->key, v->type, number, number, number };
        if (v->type == KAP_STRING)
            s->fields[i].text = kap_arena_str(arena, kap_utf8_cut(v->s, TEXT_BYTES));
    }
    struct kap_surveyed_field *f = &s->fields[i];
    f->type = v->type;
    f->min = KAP_MIN(f->min, number);
    f->max = KAP_MAX(f->max, number);
    f->nrises += number > f->latest;
    f->nfalls += number < f->latest;
    f->latest = number;
    f->shapes |= shape;
    s->shapes |= shape;
}

/* Returns the bit for the point's set of field keys, whatever their order. */
static uint64_t hash_shape(const struct kap_point *p)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < p->nfields; i++)
        sum += p->fields[i].key ? p->fields[i].key->id : 0;
    return UINT64_C(1) << (sum % 64);
}

static bool add_batch(void *ctx, int64_t arrived_ns, struct kap_line_batch *batch)
{
    struct pass *pass = ctx;
    struct kap_line_field_buf fields;
    struct kap_point p;
    for (size_t i = 0; i < batch->n; i++) {
        pass->nvalues += batch->points[i].shape->n;
        pass->survey->is_partial = pass->nvalues > VALUES_MAX || batch->points[i].series->id >= SERIES_MAX;
        if (pass->survey->is_partial)
            return false;
        struct kap_surveyed_series *s = ensure_series(pass, batch->points[i].series);
        if (!s)
            continue;
        kap_line_batch_point(batch, i, &fields, &p);
        add_time(s, p.time_ns, arrived_ns);
        const uint64_t shape = hash_shape(&p);
        for (size_t k = 0; k < p.nfields; k++)
            add_value(s, &p.fields[k], k, shape, pass->survey->arena);
    }
    return true;
}

struct kap_survey *kap_survey_new(const char *folder, int64_t after_ns)
{
    struct kap_survey *survey = KAP_NEW(struct kap_survey);
    struct pass pass = { survey, kap_map_new(), KAP_ARRAY(struct kap_surveyed_series *, SERIES_MAX) };
    survey->arena = kap_arena_new();
    kap_own_series_init(&survey->own);
    kap_series_limit_names(survey->own.cache, kap_get_logged_name_limit());
    const struct kap_log_query query = { .cache = survey->own.cache,
                                         .source_of = select_source,
                                         .ctx = &pass,
                                         .from_ns = INT64_MIN,
                                         .to_ns = INT64_MAX,
                                         .after_ns = after_ns,
                                         .most_bytes = READ_BYTES };
    struct kap_log_reader *reader = kap_log_reader_open(folder);
    kap_log_reader_each_batch(reader, &query, add_batch);
    kap_log_reader_close(reader);
    kap_map_free(pass.measurements);
    kap_free((void *)pass.by_id);
    return survey;
}

void kap_survey_free(struct kap_survey *survey)
{
    if (!survey)
        return;
    kap_own_series_done(&survey->own);
    kap_arena_free(survey->arena);
    kap_free(survey);
}
