/* Reads past points from the input log on the local disk, as described in log_source.h. Each operation is one scan over
 * the log, which calls a function for every point of the query's measurements in a range of time. */
#include "inputs/backfill/log_source.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "inputs/log/own_series.h"
#include "inputs/log/reader.h"

struct series_hour { /* The points of one series in one hour. */
    struct kap_pack pack;
    bool is_unsorted;
};

/* A series that was found in the log. */
struct series {
    /* Its measurement and tags. */
    const struct kap_series *identity;
    /* The source of the query that selects it. */
    const struct kap_past_source *source;
    /* One element per hour during kap_past_log_hours(). It is NULL if the series has no points in these hours. */
    struct series_hour *hours;
    /* The times of its latest two points, the newest first, or INT64_MIN. */
    int64_t latest_ns[2];
};

struct kap_past_log {
    const struct kap_past_query *q;
    /* NULL if the query has no log. */
    struct kap_log_reader *reader;
    /* A private cache of series for the log's reader. */
    struct kap_own_series own;
    /* Maps measurement and tags to a struct series. The log may have several IDs for one series, if its tags were
     * written in different orders. */
    struct kap_map *series;
    /* The same series by the ID in their points, for a faster lookup. Unused elements are NULL. */
    struct series **by_id;
    size_t nids;
    /* The range of the current scan, and the function that gets each of its points. */
    int64_t from_ns, to_ns;
    void (*on_point)(struct kap_past_log *l, const struct kap_line_batch *b, size_t i);
    /* The first and last time that a scan has found. In kap_past_log_hours(), `first_ns` is the beginning of the
     * `nhours` hours instead. */
    int64_t first_ns, last_ns;
    size_t nhours;
    /* The series that have points in these hours, in the order of their first points. */
    struct series **found;
    size_t nfound, found_cap;
    /* Scratch space for the fields of one point. */
    struct kap_field *fields;
    size_t fields_cap;
};

/* --- Scanning the log --- */

/* Returns the source of the query that includes this measurement, or NULL. */
static const struct kap_past_source *find_source(const struct kap_past_query *q, struct kap_str db, struct kap_str rp,
                                                 struct kap_str measurement)
{
    for (const struct kap_past_source *s = q->sources; s < q->sources + q->nsources; s++)
        if (kap_str_eq(s->db, db) && kap_str_eq(s->rp, rp) &&
            (s->measurement.n == 0 || kap_str_eq(s->measurement, measurement)))
            return s;
    return NULL;
}

/* Callback of the log's reader. Returns the database and policy for a measurement that the query reads, or NULL to skip
 * its points. */
static const struct kap_source *select_measurement(void *ctx, const struct kap_logged_family *f)
{
    struct kap_past_log *l = ctx;
    return find_source(l->q, f->db, f->rp, f->name) ? kap_own_series_source(&l->own, f->db, f->rp) : NULL;
}

/* Returns the struct series for a measurement and its tags, and creates it if necessary. */
static struct series *find_or_add_series(struct kap_past_log *l, const struct kap_series *series)
{
    const struct kap_family *f = series->family;
    const uint64_t identity[] = { (uintptr_t)f, kap_series_tags(series)->hash };
    const struct kap_str key = kap_strn((const char *)identity, sizeof identity);
    struct series *s = kap_map_get(l->series, key);
    if (s)
        return s;
    s = KAP_NEW(struct series);
    *s = (struct series){
        .identity = series,
        .source = find_source(l->q, kap_sym_str(f->source->db), kap_sym_str(f->source->rp), kap_sym_str(f->name)),
        .latest_ns = { INT64_MIN, INT64_MIN },
    };
    kap_map_put(l->series, key, s);
    return s;
}

/* Returns the struct series of a point, by its ID if that was seen before. */
static struct series *get_point_series(struct kap_past_log *l, const struct kap_line_point *p)
{
    size_t n = l->nids;
    KAP_GROW(l->by_id, l->nids, (size_t)p->series_id + 1);
    for (; n < l->nids; n++)
        l->by_id[n] = NULL;
    if (!l->by_id[p->series_id])
        l->by_id[p->series_id] = find_or_add_series(l, p->series);
    return l->by_id[p->series_id];
}

/* Callback of the log's reader. Passes on the points of one entry that are in the scan's range. Returns false to stop a
 * cancelled scan. */
static bool on_log_entry(void *ctx, int64_t arrived_ns, struct kap_line_batch *b)
{
    struct kap_past_log *l = ctx;
    for (size_t i = 0; i < b->n; i++)
        if (b->points[i].time_ns >= l->from_ns && b->points[i].time_ns < l->to_ns)
            l->on_point(l, b, i);
    return !l->q->cancel || !atomic_load(l->q->cancel);
}

/* Calls on_point() for each point from `from_ns` to just before `to_ns` that is also in the query's range. */
static void scan(struct kap_past_log *l, int64_t from_ns, int64_t to_ns,
                 void (*on_point)(struct kap_past_log *l, const struct kap_line_batch *b, size_t i))
{
    l->from_ns = KAP_MAX(from_ns, l->q->from_ns);
    l->to_ns = KAP_MIN(to_ns, l->q->to_ns);
    l->on_point = on_point;
    if (l->reader && l->from_ns < l->to_ns)
        kap_log_reader_each_batch(l->reader,
                                  &(struct kap_log_query){ l->own.cache, select_measurement, l, l->from_ns,
                                                           l->to_ns - 1, .until_ns = l->q->log_until_ns },
                                  on_log_entry);
}

/* --- Sorting points into hours --- */

static bool is_field_needed(const struct kap_past_source *s, const struct kap_sym *name)
{
    for (size_t i = 0; i < s->nfields; i++)
        if (s->fields[i] == name)
            return true;
    return s->nfields == 0;
}

/* Adds a point with its needed fields to the pack of its series and hour. A point without a needed field keeps its
 * first one, because every point must have a field. */
static void pack_point(struct kap_past_log *l, const struct kap_line_batch *b, size_t i)
{
    struct kap_line_field_buf storage;
    struct kap_point p;
    struct series *s = get_point_series(l, &b->points[i]);
    size_t n = 0;
    kap_line_batch_point(b, i, &storage, &p);
    KAP_GROW(l->fields, l->fields_cap, p.nfields);
    for (uint32_t k = 0; k < p.nfields; k++)
        if (is_field_needed(s->source, p.fields[k].key))
            l->fields[n++] = p.fields[k];
    if (!s->hours) {
        s->hours = KAP_ARRAY(struct series_hour, l->nhours);
        KAP_GROW(l->found, l->found_cap, l->nfound + 1);
        l->found[l->nfound++] = s;
    }
    struct series_hour *part = &s->hours[(p.time_ns - l->first_ns) / KAP_HOUR];
    part->is_unsorted |= part->pack.points && p.time_ns < part->pack.last.time_ns;
    kap_pack_add(&part->pack, p.time_ns, n ? l->fields : p.fields, n ? n : KAP_MIN(p.nfields, 1U));
}

void kap_past_log_hours(struct kap_past_log *l, int64_t first_ns, struct kap_past_points *const *hours, size_t n)
{
    l->first_ns = first_ns;
    l->nhours = n;
    l->nfound = 0;
    scan(l, first_ns, first_ns + (int64_t)n * KAP_HOUR, pack_point);
    for (size_t i = 0; i < l->nfound; i++) {
        struct series *s = l->found[i];
        const struct kap_family *f = s->identity->family;
        const struct kap_point of = {
            .db = f->source->db, .rp = f->source->rp, .name = f->name, .tags = kap_series_tags(s->identity)
        };
        for (size_t hour = 0; hour < n; hour++)
            kap_past_points_add_logged(hours[hour], &of, &s->hours[hour].pack, !s->hours[hour].is_unsorted);
        kap_free(KAP_STEAL(s->hours));
    }
}

/* --- Finding the times of points --- */

/* Widens `first_ns` and `last_ns` to include a point. */
static void note_extent(struct kap_past_log *l, const struct kap_line_batch *b, size_t i)
{
    l->first_ns = KAP_MIN(l->first_ns, b->points[i].time_ns);
    l->last_ns = KAP_MAX(l->last_ns, b->points[i].time_ns);
}

bool kap_past_log_extent(struct kap_past_log *l, int64_t from_ns, int64_t to_ns, int64_t *ret_first_ns,
                         int64_t *ret_last_ns)
{
    l->first_ns = INT64_MAX;
    l->last_ns = INT64_MIN;
    scan(l, from_ns, to_ns, note_extent);
    *ret_first_ns = l->first_ns;
    *ret_last_ns = l->last_ns;
    return l->first_ns <= l->last_ns;
}

/* Raises `last_ns` to the newest time in the log's per-measurement summaries, without reading points. Returns false to
 * stop once it has reached the present. */
static bool note_spans(void *ctx, struct kap_logged_names *names, const struct kap_logged_span *spans, size_t n)
{
    struct kap_past_log *l = ctx;
    for (const struct kap_logged_span *s = spans; s < spans + n; s++)
        if (s->points && s->family < names->nfamilies && names->families[s->family].source)
            l->last_ns = KAP_MAX(l->last_ns, s->newest_ns);
    return l->last_ns < l->q->now_ns;
}

int64_t kap_past_log_newest(struct kap_past_log *l)
{
    l->last_ns = INT64_MIN;
    if (l->reader)
        kap_log_reader_each_segment(
            l->reader, &(struct kap_log_query){ l->own.cache, select_measurement, l, INT64_MIN, INT64_MAX },
            note_spans);
    return l->last_ns;
}

/* Updates the latest two distinct times of the point's series. */
static void note_latest(struct kap_past_log *l, const struct kap_line_batch *b, size_t i)
{
    int64_t *latest_ns = get_point_series(l, &b->points[i])->latest_ns;
    const int64_t time_ns = b->points[i].time_ns;
    if (time_ns != latest_ns[0])
        latest_ns[1] = KAP_MAX(latest_ns[1], KAP_MIN(latest_ns[0], time_ns));
    latest_ns[0] = KAP_MAX(latest_ns[0], time_ns);
}

int64_t kap_past_log_interval(struct kap_past_log *l)
{
    int64_t longest_ns = 0;
    void *value;
    scan(l, INT64_MIN, INT64_MAX, note_latest);
    for (size_t at = 0; kap_map_next(l->series, &at, NULL, &value);) {
        const struct series *s = value;
        if (s->latest_ns[1] != INT64_MIN)
            longest_ns = KAP_MAX(longest_ns, s->latest_ns[0] - s->latest_ns[1]);
    }
    return longest_ns;
}

/* --- Opening and closing --- */

struct kap_past_log *kap_past_log_open(const struct kap_past_query *q)
{
    struct kap_past_log *l = KAP_NEW(struct kap_past_log);
    *l = (struct kap_past_log){ .q = q,
                                .reader = q->log ? kap_log_reader_open(q->log) : NULL,
                                .series = kap_map_new() };
    kap_own_series_init(&l->own);
    return l;
}

void kap_past_log_close(struct kap_past_log *l)
{
    void *series;
    for (size_t at = 0; kap_map_next(l->series, &at, NULL, &series);)
        kap_free(series);
    kap_map_free(l->series);
    kap_free((void *)l->by_id);
    kap_free((void *)l->found);
    kap_free(l->fields);
    kap_own_series_done(&l->own);
    kap_log_reader_close(l->reader);
    kap_free(l);
}
