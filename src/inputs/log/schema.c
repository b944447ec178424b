/* Lists the databases, measurements, fields and tags in the input log as JSON; schema.h describes the interface. It
 * first merges the dictionaries of names of all segments by measurement, and then writes them sorted by name. */
#include "inputs/log/schema.h"

#include "base/containers/map.h"
#include "base/data/name_limit.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "inputs/log/own_series.h"
#include "inputs/log/reader.h"

/* What all segments have of one measurement. */
struct measurement {
    const struct kap_source *source;
    struct kap_str name;
    /* The number and time range of its points. */
    struct kap_logged_span span;
    /* A set. Each key is a field's name, a null character, and a byte with the field's type. */
    struct kap_map *fields;
    /* Maps the hash of each series' tags to its `kap_tags`. */
    struct kap_map *series;
};

/* The listing while it is collected. */
struct schema {
    const struct kap_log_schema_query *q;
    struct kap_own_series own;
    struct kap_arena *arena;
    /* Maps the ID of the source, followed by the name, to a `measurement`. */
    struct kap_map *measurements;
    size_t nseries;
    /* There are more series than the query's `most_series`. */
    bool is_truncated;
};

/* --- Collecting --- */

static bool passes_filter(struct kap_str wanted, struct kap_str name)
{
    return wanted.n == 0 || kap_str_eq(wanted, name);
}

/* Callback of the reader: returns the source of a measurement that passes the filters, otherwise NULL. */
static const struct kap_source *select_source(void *ctx, const struct kap_logged_family *f)
{
    struct schema *s = ctx;
    const bool is_wanted = passes_filter(s->q->db, f->db) && passes_filter(s->q->rp, f->rp) &&
                           passes_filter(s->q->measurement, f->name);
    return is_wanted ? kap_own_series_source(&s->own, f->db, f->rp) : NULL;
}

/* Finds or creates the measurement, and adds the number and time range of its points in one segment. */
static struct measurement *add_span(struct schema *s, const struct kap_logged_family *f,
                                    const struct kap_logged_span *span)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_addn(&key, &f->source->id, sizeof f->source->id);
    kap_buf_add(&key, f->name);
    struct measurement *m = kap_map_get(s->measurements, kap_buf_str(&key));
    if (!m) {
        m = KAP_ARENA_NEW(s->arena, struct measurement);
        *m = (struct measurement){ f->source, kap_arena_str(s->arena, f->name), *span, kap_map_new(), kap_map_new() };
        kap_map_put(s->measurements, kap_buf_str(&key), m);
        return m;
    }
    m->span.points += span->points;
    m->span.oldest_ns = KAP_MIN(m->span.oldest_ns, span->oldest_ns);
    m->span.newest_ns = KAP_MAX(m->span.newest_ns, span->newest_ns);
    return m;
}

static void add_fields(struct measurement *m, const struct kap_logged_shape *shape)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    for (uint32_t k = 0; k < shape->n; k++) {
        if (!shape->fields[k].key)
            continue;
        kap_buf_reset(&key);
        kap_buf_add(&key, kap_sym_str(shape->fields[k].key));
        kap_buf_addc(&key, '\0');
        kap_buf_addc(&key, (char)shape->fields[k].v.type);
        kap_map_put(m->fields, kap_buf_str(&key), m);
    }
}

/* Adds a series to its measurement, unless it is known already or the limit of series is reached. */
static void add_series(struct schema *s, struct measurement *m, const struct kap_series *series)
{
    const struct kap_tags *tags = kap_series_tags(series);
    const struct kap_str key = kap_strn((const char *)&tags->hash, sizeof tags->hash);
    if (kap_map_get(m->series, key))
        return;
    s->is_truncated = s->nseries == s->q->most_series;
    if (s->is_truncated)
        return;
    kap_map_put(m->series, key, (void *)(uintptr_t)tags);
    s->nseries++;
}

/* Callback of the reader: merges the measurements, fields and series of one segment into the listing. */
static bool add_segment(void *ctx, struct kap_logged_names *names, const struct kap_logged_span *spans, size_t nspans)
{
    struct schema *s = ctx;
    KAP_AUTO_FREE struct measurement **of_family = KAP_ARRAY(struct measurement *, names->nfamilies + 1);
    for (size_t i = 0; i < nspans; i++)
        if (names->families[i].source && spans[i].points)
            of_family[i] = add_span(s, &names->families[i], &spans[i]);
    for (size_t i = 0; i < names->nshapes; i++)
        if (of_family[names->shapes[i].family])
            add_fields(of_family[names->shapes[i].family], &names->shapes[i]);
    for (size_t i = 0; i < names->nseries && !s->is_truncated; i++) {
        struct measurement *m = of_family[names->series[i].family];
        const struct kap_series *series = m ? kap_logged_get_series(names, i) : NULL;
        if (series)
            add_series(s, m, series);
    }
    return true;
}

/* --- Writing JSON --- */

static int compare_strings(const void *a, const void *b)
{
    return kap_str_cmp(*(const struct kap_str *)a, *(const struct kap_str *)b);
}

static const char *type_name(enum kap_type type)
{
    return type == KAP_INT ? "integer" : kap_type_name(type);
}

static void write_fields(const struct measurement *m, struct kap_json *j)
{
    KAP_AUTO_FREE struct kap_str *v = KAP_ARRAY(struct kap_str, kap_map_len(m->fields) + 1);
    size_t n = 0;
    for (size_t at = 0; kap_map_next(m->fields, &at, &v[n], NULL);)
        n++;
    qsort(v, n, sizeof *v, compare_strings);
    kap_json_array(j);
    for (size_t i = 0; i < n; i++) {
        kap_json_object(j);
        kap_json_member_str(j, "name", kap_strn(v[i].p, v[i].n - 2));
        kap_json_member_cstr(j, "type", type_name((enum kap_type)v[i].p[v[i].n - 1]));
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

static int compare_tags(const void *a, const void *b)
{
    const struct kap_tag *x = a, *y = b;
    return x->key == y->key ? kap_str_cmp(x->val, y->val) : kap_sym_cmp(x->key, y->key);
}

/* Writes the tag of `v[i]` with its first distinct values and the number of all. `v` must be sorted by key and value.
 * Returns the index of the next key. */
static size_t write_tag(const struct kap_tag *v, size_t i, size_t n, size_t most_values, struct kap_json *j)
{
    const size_t first = i;
    size_t count = 0;
    kap_json_object(j);
    kap_json_member_str(j, "name", kap_sym_str(v[first].key));
    kap_json_member_array(j, "values");
    for (; i < n && v[i].key == v[first].key; i++)
        if ((i == first || !kap_str_eq(v[i].val, v[i - 1].val)) && count++ < most_values)
            kap_json_str(j, v[i].val);
    kap_json_array_end(j);
    kap_json_member_u64(j, "count", count);
    kap_json_object_end(j);
    return i;
}

static void write_tags(const struct measurement *m, size_t most_values, struct kap_json *j)
{
    size_t n = 0, cap = 1;
    struct kap_tag *v = KAP_ARRAY(struct kap_tag, cap);
    void *value;
    for (size_t at = 0; kap_map_next(m->series, &at, NULL, &value);) {
        const struct kap_tags *tags = value;
        KAP_GROW(v, cap, n + tags->n);
        memcpy(v + n, tags->v, tags->n * sizeof *v);
        n += tags->n;
    }
    qsort(v, n, sizeof *v, compare_tags);
    kap_json_array(j);
    for (size_t i = 0; i < n;)
        i = write_tag(v, i, n, most_values, j);
    kap_json_array_end(j);
    kap_free(v);
}

static void write_measurement(const struct measurement *m, size_t most_values, struct kap_json *j)
{
    kap_json_object(j);
    kap_json_member_str(j, "name", m->name);
    kap_json_member_u64(j, "series", kap_map_len(m->series));
    kap_json_member_u64(j, "points", m->span.points);
    kap_json_member_time(j, "from", m->span.oldest_ns);
    kap_json_member_time(j, "to", m->span.newest_ns);
    kap_json_key(j, "fields");
    write_fields(m, j);
    kap_json_key(j, "tags");
    write_tags(m, most_values, j);
    kap_json_object_end(j);
}

static int compare_measurements(const void *a, const void *b)
{
    const struct measurement *x = *(struct measurement *const *)a, *y = *(struct measurement *const *)b;
    int cmp = kap_sym_cmp(x->source->db, y->source->db);
    if (cmp == 0)
        cmp = kap_sym_cmp(x->source->rp, y->source->rp);
    return cmp ? cmp : kap_str_cmp(x->name, y->name);
}

/* Opens the object {"name":name,key:[ which end_list() closes. */
static void begin_list(struct kap_json *j, const struct kap_sym *name, const char *key)
{
    kap_json_object(j);
    kap_json_member_str(j, "name", kap_sym_str(name));
    kap_json_member_array(j, key);
}

static void end_list(struct kap_json *j)
{
    kap_json_array_end(j);
    kap_json_object_end(j);
}

/* Writes the sorted measurements, nested by database and retention policy. */
static void write_databases(struct measurement *const *v, size_t n, size_t most_values, struct kap_json *j)
{
    kap_json_array(j);
    for (size_t i = 0; i < n;) {
        const struct kap_sym *db = v[i]->source->db;
        begin_list(j, db, "policies");
        while (i < n && v[i]->source->db == db) {
            const struct kap_source *source = v[i]->source;
            begin_list(j, source->rp, "measurements");
            for (; i < n && v[i]->source == source; i++)
                write_measurement(v[i], most_values, j);
            end_list(j);
        }
        end_list(j);
    }
    kap_json_array_end(j);
}

/* --- The entry point --- */

static void collect_schema(const char *folder, struct schema *s)
{
    const struct kap_log_query q = {
        .cache = s->own.cache, .source_of = select_source, .ctx = s, .from_ns = INT64_MIN, .to_ns = INT64_MAX
    };
    struct kap_log_reader *r = kap_log_reader_open(folder);
    kap_log_reader_each_segment(r, &q, add_segment);
    kap_log_reader_close(r);
}

void kap_log_schema_write(const char *folder, const struct kap_log_schema_query *q, struct kap_json *j)
{
    struct schema s = { .q = q, .arena = kap_arena_new(), .measurements = kap_map_new() };
    void *value;
    size_t n = 0;
    kap_own_series_init(&s.own);
    kap_series_limit_names(s.own.cache, kap_get_logged_name_limit());
    if (folder)
        collect_schema(folder, &s);
    struct measurement **v = KAP_ARENA_ARRAY(s.arena, struct measurement *, kap_map_len(s.measurements) + 1);
    for (size_t at = 0; kap_map_next(s.measurements, &at, NULL, &value);)
        v[n++] = value;
    qsort((void *)v, n, sizeof *v, compare_measurements);
    kap_json_object(j);
    kap_json_member_bool(j, "truncated", s.is_truncated);
    kap_json_key(j, "databases");
    write_databases(v, n, q->most_values, j);
    kap_json_object_end(j);
    for (size_t i = 0; i < n; i++) {
        kap_map_free(v[i]->fields);
        kap_map_free(v[i]->series);
    }
    kap_map_free(s.measurements);
    kap_own_series_done(&s.own);
    kap_arena_free(s.arena);
}
