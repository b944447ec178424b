/* Reads past points from the input log and InfluxDB in the order of time, as described in reader.h. It moves a window
 * of 1 to 24 whole hours over the range. Each window is loaded from the log, the cache and InfluxDB, and then passed to
 * the caller hour by hour. The window's width adapts to the number of points, and stretches without points are
 * skipped. */
#include "inputs/backfill/reader.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "inputs/backfill/hour_cache.h"
#include "inputs/backfill/log_source.h"
#include "inputs/backfill/select.h"

#define HOURS_MAX 24 /* Most hours in one window. */
#define DAY_NS (HOURS_MAX * KAP_HOUR)
/* The range is clamped to plus or minus this, so that computing hours cannot overflow. */
#define EDGE_NS (INT64_MAX - 2 * DAY_NS)
#define TARGET_POINTS 500000      /* After a window with more points than this, the next one is narrower. */
#define SETTLED_NS (2 * KAP_HOUR) /* This long after its end an hour hardly changes any more, and may be cached. */

/* One read in progress. */
struct reading {
    struct kap_past_query q;
    struct kap_past_log *log;
    /* The queries for each of the `nselects` sources that are read from InfluxDB. */
    struct kap_past_select *selects;
    size_t nselects;
    /* The points of all sources in the current window, by hour. */
    struct kap_past_points *hours[HOURS_MAX];
    /* The beginning of the current window. */
    int64_t first_ns;
    /* The range that is queried: the caller's, widened to whole hours where these are cached. */
    int64_t begin_ns, end_ns;
    /* Width of the next window. */
    int64_t width_ns;
    /* Number of points that were passed to fn(). */
    uint64_t points;
    /* Bytes written to the cache since its size was last limited. */
    uint64_t saved_bytes;
    kap_past_fn fn;
    void *ctx;
    /* The source that is being queried, and its response so far, by hour. */
    struct kap_past_select *select;
    struct kap_past_points *response_hours[HOURS_MAX];
};

/* Returns the length of a range. It is unsigned, because the difference may overflow int64_t. */
static uint64_t span(int64_t from_ns, int64_t to_ns)
{
    return (uint64_t)to_ns - (uint64_t)from_ns;
}

/* Rounds a time down to the beginning of its hour, also before 1970. */
static int64_t floor_to_hour(int64_t ns)
{
    const int64_t rest = ns % KAP_HOUR;
    return ns - rest - (rest < 0 ? KAP_HOUR : 0);
}

/* Returns whether InfluxDB has refused a query as too large, as with "Query would scan 500 Parquet files, exceeding the
 * file limit" or "max-select-point limit exceeded". */
static bool is_query_too_large(const struct kap_error *err)
{
    return strcasestr(err->msg, "file limit") || strcasestr(err->msg, "limit exceed") ||
           strcasestr(err->msg, "limit reached");
}

/* --- Opening and closing --- */

/* Opens the input log, and reads the schema of each source from InfluxDB. Call close_reading() even after a failure. */
static enum kap_status open_reading(const struct kap_past_query *q, struct reading *r, struct kap_error *err)
{
    *r = (struct reading){ .q = *q, .width_ns = KAP_HOUR };
    r->q.from_ns = KAP_MAX(q->from_ns, -EDGE_NS);
    r->q.to_ns = KAP_MIN(q->to_ns, EDGE_NS);
    r->selects = KAP_ARRAY(struct kap_past_select, q->nsources + 1);
    r->log = kap_past_log_open(&r->q);
    for (size_t i = 0; q->influxdb && i < q->nsources; i++) {
        if (q->sources[i].is_log_only)
            continue;
        struct kap_past_select *s = &r->selects[r->nselects++];
        const enum kap_status st = kap_past_select_open(&r->q, &q->sources[i], s, err);
        if (st != KAP_OK)
            return kap_past_select_wrap_error(s, q->from_ns, q->to_ns, st, err);
    }
    return KAP_OK;
}

static void close_reading(struct reading *r)
{
    for (size_t i = 0; i < HOURS_MAX; i++)
        kap_past_points_free(r->response_hours[i]);
    for (size_t i = 0; i < r->nselects; i++)
        kap_past_select_done(&r->selects[i]);
    kap_free(r->selects);
    kap_past_log_close(r->log);
}

/* --- Querying one source --- */

/* Receives one series of a response, splits it by hour into `response_hours`, and frees the block. */
static enum kap_status on_series(void *ctx, struct kap_block *b, struct kap_error *err)
{
    struct reading *r = ctx;
    const struct kap_past_source *s = r->select->source;
    const struct kap_sym *db = kap_sym(s->db), *rp = kap_sym(s->rp);
    kap_past_points_sort(b);
    for (size_t i = 0, n; i < b->n; i += n) {
        const uint64_t hour = span(r->first_ns, b->points[i].time_ns) / KAP_HOUR;
        for (n = 1; i + n < b->n && span(r->first_ns, b->points[i + n].time_ns) / KAP_HOUR == hour; n++)
            continue;
        if (hour < HOURS_MAX)
            kap_past_points_add_some(r->response_hours[hour], db, rp, b, i, n);
    }
    kap_block_free(b);
    return KAP_OK;
}

static void reset_response(struct reading *r)
{
    for (size_t i = 0; i < HOURS_MAX; i++) {
        kap_past_points_free(r->response_hours[i]);
        r->response_hours[i] = kap_past_points_new();
    }
}

/* Queries the current source for a range, into `response_hours`. If InfluxDB refuses that much, it starts over with
 * queries of half the length, down to a minute, and narrows later windows. */
static enum kap_status query_in_parts(struct reading *r, int64_t from_ns, int64_t to_ns, struct kap_error *err)
{
    int64_t at_ns = from_ns, step_ns = to_ns - from_ns;
    reset_response(r);
    while (at_ns < to_ns) {
        const int64_t end_ns = KAP_MIN(at_ns + step_ns, to_ns);
        bool must_repeat;
        const enum kap_status st = kap_past_select_range(r->select, at_ns, end_ns, on_series, r, &must_repeat, err);
        if (st == KAP_OK && !must_repeat) {
            at_ns = end_ns;
            continue;
        }
        if (st != KAP_OK && (!is_query_too_large(err) || step_ns <= KAP_MINUTE))
            return kap_past_select_wrap_error(r->select, at_ns, end_ns, st, err);
        if (st != KAP_OK) {
            step_ns /= 2;
            r->width_ns = KAP_MAX(r->width_ns / 2, KAP_HOUR);
        }
        at_ns = from_ns; /* Start over, because the response so far already has series of the failed query. */
        reset_response(r);
    }
    return KAP_OK;
}

/* --- Loading a window --- */

/* Returns whether there is a cache, and the hour is old enough for it. */
static bool is_cacheable(const struct kap_past_query *q, int64_t hour_ns)
{
    return q->cache_folder && hour_ns + KAP_HOUR + SETTLED_NS <= q->now_ns;
}

/* Writes an hour to the cache. The size limit is applied along the way rather than at the end, because a backtest may
 * be stopped at any moment. */
static void cache_hour(struct reading *r, int64_t hour_ns, const struct kap_past_points *points)
{
    r->saved_bytes += kap_hour_cache_save(r->q.cache_folder, kap_buf_str(&r->select->key), hour_ns, points);
    if (r->saved_bytes <= r->q.cache_bytes / 10)
        return;
    kap_hour_cache_limit(r->q.cache_folder, r->q.cache_bytes);
    r->saved_bytes = 0;
}

/* Queries the window's hours from `first` to just before `end` for the current source, and caches those that are old
 * enough. */
static enum kap_status fetch_hours(struct reading *r, size_t first, size_t end, struct kap_error *err)
{
    KAP_TRY(query_in_parts(r, KAP_MAX(r->first_ns + (int64_t)first * KAP_HOUR, r->begin_ns),
                           KAP_MIN(r->first_ns + (int64_t)end * KAP_HOUR, r->end_ns), err));
    for (size_t i = first; i < end; i++) {
        if (is_cacheable(&r->q, r->first_ns + (int64_t)i * KAP_HOUR))
            cache_hour(r, r->first_ns + (int64_t)i * KAP_HOUR, r->response_hours[i]);
        kap_past_points_move(r->hours[i], r->response_hours[i]);
    }
    return KAP_OK;
}

/* Loads hour `i` of the window for the current source from the cache. Returns false if it must be queried. */
static bool load_cached(struct reading *r, size_t i)
{
    const struct kap_past_source *s = r->select->source;
    const int64_t hour_ns = r->first_ns + (int64_t)i * KAP_HOUR;
    return !r->q.refresh && is_cacheable(&r->q, hour_ns) &&
           kap_hour_cache_load(r->q.cache_folder, kap_buf_str(&r->select->key), hour_ns, kap_sym(s->db), kap_sym(s->rp),
                               r->hours[i]);
}

/* Loads the window's `n` hours for the current source. Consecutive hours that are not cached share a query. */
static enum kap_status load_source(struct reading *r, size_t n, struct kap_error *err)
{
    size_t first = 0;
    for (size_t i = 0; i <= n; i++) {
        if (i < n && !load_cached(r, i))
            continue;
        if (first < i)
            KAP_TRY(fetch_hours(r, first, i, err));
        first = i + 1;
    }
    return KAP_OK;
}

/* Loads a window of `n` hours from the log and all sources. Sets *ret_points to an estimate of its distinct points, and
 * adapts the width of the next window to that. */
static enum kap_status load_hours(struct reading *r, size_t n, uint64_t *ret_points, struct kap_error *err)
{
    size_t logged[HOURS_MAX];
    *ret_points = 0;
    for (size_t i = 0; i < n; i++)
        r->hours[i] = kap_past_points_new();
    kap_past_log_hours(r->log, r->first_ns, r->hours, n);
    for (size_t i = 0; i < n; i++)
        logged[i] = kap_past_points_count(r->hours[i]);
    for (size_t i = 0; i < r->nselects; i++) {
        r->select = &r->selects[i];
        KAP_TRY(load_source(r, n, err));
    }
    for (size_t i = 0; i < n; i++) /* Where both the log and InfluxDB have points, they are mostly the same ones. */
        *ret_points += KAP_MAX(logged[i], kap_past_points_count(r->hours[i]) - logged[i]);
    if (*ret_points > TARGET_POINTS)
        r->width_ns = KAP_MAX(r->width_ns / 2, KAP_HOUR);
    else if (*ret_points > 0 && *ret_points < TARGET_POINTS / 2)
        r->width_ns = KAP_MIN(r->width_ns * 2, DAY_NS);
    return KAP_OK;
}

static void drop_hours(struct reading *r)
{
    for (size_t i = 0; i < HOURS_MAX; i++)
        kap_past_points_free(KAP_STEAL(r->hours[i]));
}

/* --- Finding where there are points --- */

/* The times of the first and last point that were found in the range from `from_ns` to just before `to_ns`. */
struct extent {
    int64_t from_ns, to_ns;
    int64_t first_ns, last_ns; /* They are `to_ns` and `from_ns` - 1 until a point is found. */
};

/* Widens the struct extent `ctx` to include the points of a block, and frees the block. */
static enum kap_status note_extent(void *ctx, struct kap_block *b, struct kap_error *err)
{
    struct extent *e = ctx;
    for (size_t i = 0; i < b->n; i++) {
        const int64_t ns = KAP_MIN(KAP_MAX(b->points[i].time_ns, e->from_ns), e->to_ns - 1);
        e->first_ns = KAP_MIN(e->first_ns, ns);
        e->last_ns = KAP_MAX(e->last_ns, ns);
    }
    kap_block_free(b);
    return KAP_OK;
}

/* Lowers *next_ns to the time of the source's first point from `at_ns` on. If InfluxDB refuses the range as too large,
 * its halves are searched. A day that it still refuses is assumed to have points. */
static enum kap_status find_next_in_source(struct kap_past_select *s, int64_t at_ns, int64_t *next_ns,
                                           struct kap_error *err)
{
    uint64_t step_ns = span(at_ns, *next_ns);
    while (at_ns < *next_ns) {
        step_ns = KAP_MIN(step_ns, span(at_ns, *next_ns));
        const int64_t end_ns = (int64_t)((uint64_t)at_ns + step_ns);
        struct extent e = { at_ns, end_ns, end_ns, at_ns - 1 };
        const enum kap_status st = kap_past_select_with_clauses(s, at_ns, end_ns, "ORDER BY time ASC LIMIT 1",
                                                                note_extent, &e, err);
        if (st != KAP_OK && !is_query_too_large(err))
            return kap_past_select_wrap_error(s, at_ns, end_ns, st, err);
        if (st != KAP_OK && step_ns > DAY_NS) {
            step_ns /= 2;
        } else if (st == KAP_OK && e.first_ns == end_ns) {
            at_ns = end_ns;
        } else {
            *next_ns = st == KAP_OK ? e.first_ns : at_ns;
            break;
        }
    }
    return KAP_OK;
}

/* Sets *ret to the time of the first point from `at_ns` on in the log or any source, or to the end of the range if
 * there is none. */
static enum kap_status find_next_point(struct reading *r, int64_t at_ns, int64_t *ret, struct kap_error *err)
{
    int64_t first_ns, last_ns;
    *ret = kap_past_log_extent(r->log, at_ns, r->q.to_ns, &first_ns, &last_ns) ? first_ns : r->q.to_ns;
    for (size_t i = 0; i < r->nselects && at_ns < *ret; i++)
        KAP_TRY(find_next_in_source(&r->selects[i], at_ns, ret, err));
    return KAP_OK;
}

/* Shortens the range so that it ends with its last point. The range is left unchanged if a query fails. */
static void trim_end(struct reading *r)
{
    struct extent e = { r->first_ns, r->q.to_ns, r->q.to_ns, r->first_ns - 1 };
    int64_t first_ns, last_ns;
    if (kap_past_log_extent(r->log, e.from_ns, e.to_ns, &first_ns, &last_ns))
        e.last_ns = last_ns;
    for (size_t i = 0; i < r->nselects; i++)
        if (kap_past_select_with_clauses(&r->selects[i], e.from_ns, e.to_ns, "ORDER BY time DESC LIMIT 1", note_extent,
                                         &e, NULL) != KAP_OK)
            return;
    if (e.last_ns >= r->first_ns)
        r->q.to_ns = e.last_ns + 1;
}

/* --- The limit on the number of points --- */

/* Estimates the points of the whole range, assuming that the rest is like the current window, which ends at `end_ns`
 * and has `loaded` points. */
static double estimate_total_points(const struct reading *r, int64_t end_ns, uint64_t loaded)
{
    const double rest = end_ns < r->q.to_ns ? (double)span(end_ns, r->q.to_ns) : 0;
    return (double)(r->points + loaded) + (double)loaded * rest / (double)(end_ns - r->first_ns);
}

/* Returns whether the range exceeds `max_points`, or is estimated to do so by more than a fifth. The estimate counts
 * only after a fiftieth of the limit, because a few points are no basis for it. */
static bool exceeds_point_limit(const struct reading *r, int64_t end_ns, uint64_t loaded)
{
    const uint64_t most = r->q.max_points, seen = r->points + loaded;
    return most &&
           (seen > most || (seen >= most / 50 && estimate_total_points(r, end_ns, loaded) > 1.2 * (double)most));
}

/* Fails with KAP_ELIMIT if the range has too many points even without its empty end, and then suggests a later
 * beginning in `fitting_from_ns`. */
static enum kap_status check_point_limit(struct reading *r, int64_t end_ns, uint64_t loaded, struct kap_error *err)
{
    if (!exceeds_point_limit(r, end_ns, loaded))
        return KAP_OK;
    trim_end(r);
    if (!exceeds_point_limit(r, end_ns, loaded))
        return KAP_OK;
    const double fitting_ns = 0.9 * (double)r->q.max_points * (double)(end_ns - r->first_ns) / (double)loaded;
    const double most_ns = KAP_MIN(0.8 * (double)span(r->q.from_ns, r->q.to_ns), (double)EDGE_NS / 2);
    if (r->q.fitting_from_ns)
        *r->q.fitting_from_ns = r->q.to_ns - (int64_t)KAP_MIN(fitting_ns, most_ns);
    return kap_fail(err, KAP_ELIMIT, "the range has about %.0f million points, and %.0f million are the limit",
                    estimate_total_points(r, end_ns, loaded) / 1e6, (double)r->q.max_points / 1e6);
}

/* --- Reading the whole range --- */

/* Passes a point to the caller, unless it is outside the range, as cached hours are loaded whole. */
static enum kap_status pass_point(void *ctx, const struct kap_point *p, struct kap_error *err)
{
    struct reading *r = ctx;
    if (p->time_ns < r->q.from_ns || p->time_ns >= r->q.to_ns)
        return KAP_OK;
    r->points++;
    return r->fn(r->ctx, p, err);
}

/* Loads a window of `n` hours, and passes its points to the caller. Sets *ret_points as load_hours() does. */
static enum kap_status read_window(struct reading *r, size_t n, uint64_t *ret_points, struct kap_error *err)
{
    KAP_TRY(load_hours(r, n, ret_points, err));
    if (*ret_points)
        KAP_TRY(check_point_limit(r, r->first_ns + (int64_t)n * KAP_HOUR, *ret_points, err));
    for (size_t i = 0; i < n; i++) {
        KAP_TRY(kap_past_points_each(r->hours[i], pass_point, r, err));
        if (r->q.progress)
            r->q.progress(r->q.ctx, KAP_MIN(r->first_ns + (int64_t)(i + 1) * KAP_HOUR, r->q.to_ns), r->points);
        if (r->q.cancel && atomic_load(r->q.cancel))
            return kap_fail(err, KAP_ESTATE, "stopped");
    }
    return KAP_OK;
}

/* Reads one window after the other. After an empty one it skips ahead to the hour of the next point. */
static enum kap_status read_range(struct reading *r, struct kap_error *err)
{
    const struct kap_past_query *q = &r->q;
    const int64_t last_ns = floor_to_hour(q->to_ns - 1);
    r->first_ns = floor_to_hour(q->from_ns);
    r->begin_ns = is_cacheable(q, r->first_ns) ? r->first_ns : q->from_ns;
    r->end_ns = is_cacheable(q, last_ns) ? last_ns + KAP_HOUR : q->to_ns;
    while (r->first_ns < q->to_ns) {
        const size_t n = (size_t)KAP_MIN((span(r->first_ns, q->to_ns) - 1) / KAP_HOUR + 1,
                                         (uint64_t)(r->width_ns / KAP_HOUR));
        uint64_t loaded;
        const enum kap_status st = read_window(r, n, &loaded, err);
        drop_hours(r);
        KAP_TRY(st);
        r->first_ns += (int64_t)n * KAP_HOUR;
        if (loaded || r->first_ns >= q->to_ns || span(r->first_ns, q->to_ns) <= (uint64_t)r->width_ns)
            continue;
        int64_t next_ns;
        KAP_TRY(find_next_point(r, r->first_ns, &next_ns, err));
        r->first_ns = next_ns < q->to_ns ? floor_to_hour(next_ns) : next_ns;
    }
    return KAP_OK;
}

enum kap_status kap_past_read(const struct kap_past_query *q, kap_past_fn fn, void *ctx, struct kap_error *err)
{
    struct reading r;
    enum kap_status st = open_reading(q, &r, err);
    r.fn = fn;
    r.ctx = ctx;
    if (st == KAP_OK && r.q.from_ns < r.q.to_ns)
        st = read_range(&r, err);
    close_reading(&r);
    return st;
}

enum kap_status kap_past_has_points(const struct kap_past_query *q, bool *ret, struct kap_error *err)
{
    struct reading r;
    int64_t next_ns = 0;
    enum kap_status st = open_reading(q, &r, err);
    if (st == KAP_OK)
        st = find_next_point(&r, r.q.from_ns, &next_ns, err);
    *ret = st == KAP_OK && next_ns < r.q.to_ns;
    close_reading(&r);
    return st;
}

/* --- Finding the interval between points --- */

/* Raises *ctx to the time between the latest two points of a block, and frees the block. */
static enum kap_status note_interval(void *ctx, struct kap_block *b, struct kap_error *err)
{
    int64_t *longest_ns = ctx;
    kap_past_points_sort(b);
    if (b->n > 1)
        *longest_ns = KAP_MAX(*longest_ns, b->points[b->n - 1].time_ns - b->points[b->n - 2].time_ns);
    kap_block_free(b);
    return KAP_OK;
}

enum kap_status kap_past_interval(const struct kap_past_query *q, int64_t *ret, struct kap_error *err)
{
    struct reading r;
    enum kap_status st = open_reading(q, &r, err);
    *ret = kap_past_log_interval(r.log);
    for (size_t i = 0; st == KAP_OK && i < r.nselects; i++) {
        st = kap_past_select_with_clauses(&r.selects[i], r.q.from_ns, r.q.to_ns,
                                          "GROUP BY * ORDER BY time DESC LIMIT 2", note_interval, ret, err);
        if (st != KAP_OK)
            (void)kap_past_select_wrap_error(&r.selects[i], r.q.from_ns, r.q.to_ns, st, err);
    }
    close_reading(&r);
    return st;
}
