#include "inputs/backfill/reader.h"

#include "base/mem.h"
#include "net/influxdb/query.h"
#include "inputs/backfill/kept.h"

#define MINUTE_NS (60 * INT64_C(1000000000))
#define HOUR_NS (60 * MINUTE_NS)
#define LONG_NS (10 * 24 * HOUR_NS)
#define FIRST_NS (INT64_MIN + 2) /* of InfluxDB */
#define HOURS_MAX 24             /* asked for at a time */
#define POINTS_MANY 500000       /* of one query: the next one asks for less */
#define SETTLED_NS (2 * HOUR_NS) /* after its end an hour hardly changes */

struct hour {
    bool loaded;
    struct kap_past_points *points; /* of all sources */
};

struct reading {
    const struct kap_past_query *q;
    struct hour hours[HOURS_MAX]; /* from first_ns on */
    int64_t first_ns;             /* beginning of the first one */
    int64_t begin_ns, end_ns;     /* what is asked for: the range, with the whole of hours that are kept */
    int64_t width_ns;             /* of a query */
    uint64_t points;              /* handed out */
    /* of the query under way */
    const struct kap_past_source *source;
    struct kap_past_points *parts[HOURS_MAX];
    uint64_t came;
    kap_past_fn fn;
    void *ctx;
};

/* --- one query --- */

/* `end`: how the statement ends. */
static void write_text(const struct kap_past_source *s, int64_t from_ns, int64_t to_ns, const char *end,
                       struct kap_buf *b)
{
    kap_buf_adds(b, "SELECT ");
    for (size_t i = 0; i < s->nfields; i++) {
        kap_buf_adds(b, i ? "," : "");
        kap_influxdb_quote(b, kap_sym_str(s->fields[i]));
        kap_buf_adds(b, "::field"); /* a tag of that name is null then, and it is in the series */
    }
    kap_buf_adds(b, s->nfields ? " FROM " : "* FROM ");
    kap_influxdb_quote(b, s->db);
    kap_buf_addc(b, '.');
    if (s->rp.n)
        kap_influxdb_quote(b, s->rp);
    kap_buf_addc(b, '.');
    if (s->measurement.n)
        kap_influxdb_quote(b, s->measurement);
    else
        kap_buf_adds(b, "/.*/");
    kap_buf_addf(b, " WHERE time >= %lld AND time < %lld %s", (long long)from_ns, (long long)to_ns, end);
}

/* A series, cut where its hours end. */
static enum kap_status take_series(void *ctx, struct kap_block *b, struct kap_error *err)
{
    struct reading *r = ctx;
    const struct kap_past_source *s = r->source;
    const struct kap_sym *db = kap_sym(s->db), *rp = kap_sym(s->rp);
    kap_past_points_sort(b);
    for (size_t i = 0, n; i < b->n; i += n) {
        const int64_t hour = (b->points[i].time_ns - r->first_ns) / HOUR_NS;
        for (n = 1; i + n < b->n && (b->points[i + n].time_ns - r->first_ns) / HOUR_NS == hour; n++)
            continue;
        if (hour >= 0 && hour < HOURS_MAX)
            kap_past_points_add_some(r->parts[hour], db, rp, b, i, n);
        r->came += n;
    }
    kap_block_free(b);
    return KAP_OK;
}

/* "Query would scan 500 Parquet files, exceeding the file limit", "max-select-point limit exceeded", .. */
static bool is_too_much(const struct kap_error *err)
{
    return strcasestr(err->msg, "limit") != NULL;
}

static void drop_parts(struct reading *r)
{
    for (size_t i = 0; i < HOURS_MAX; i++) {
        kap_past_points_free(r->parts[i]);
        r->parts[i] = kap_past_points_new();
    }
}

static enum kap_status ask(struct reading *r, int64_t from_ns, int64_t to_ns, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    write_text(r->source, from_ns, to_ns, "GROUP BY *", &text);
    const struct kap_influxdb_query q = {
        .cluster = r->source->cluster, .text = kap_buf_str(&text), .keep_types = true, .cancel = r->q->cancel
    };
    return kap_influxdb_query(r->q->influxdb, &q, take_series, r, err);
}

/* All hours that r->width_ns has; where that is too much for InfluxDB, in halves. */
static enum kap_status ask_in_parts(struct reading *r, int64_t from_ns, int64_t to_ns, struct kap_error *err)
{
    int64_t at_ns = from_ns, step_ns = to_ns - from_ns;
    r->came = 0;
    drop_parts(r);
    while (at_ns < to_ns) {
        const enum kap_status st = ask(r, at_ns, KAP_MIN(at_ns + step_ns, to_ns), err);
        if (st == KAP_OK) {
            at_ns += step_ns;
            continue;
        }
        if (!is_too_much(err) || step_ns <= MINUTE_NS)
            return st;
        step_ns /= 2;
        r->width_ns = KAP_MAX(r->width_ns / 2, HOUR_NS);
        at_ns = from_ns; /* series of the part that failed are there already */
        r->came = 0;
        drop_parts(r);
    }
    return KAP_OK;
}

/* --- hours --- */

static bool is_settled(const struct kap_past_query *q, int64_t hour_ns)
{
    return q->folder && hour_ns + HOUR_NS + SETTLED_NS <= q->now_ns;
}

static void take_parts(struct reading *r, size_t first, size_t n)
{
    for (size_t i = first; i < first + n; i++) {
        if (is_settled(r->q, r->first_ns + (int64_t)i * HOUR_NS))
            kap_kept_save(r->q->folder, r->source, r->first_ns + (int64_t)i * HOUR_NS, r->parts[i]);
        kap_past_points_move(r->hours[i].points, r->parts[i]);
    }
}

/* Hours from the first to the last one of the window that are not kept are asked for together. */
static enum kap_status load_source(struct reading *r, size_t n, struct kap_error *err)
{
    size_t missing = 0;
    for (size_t i = 0; i <= n; i++) {
        const int64_t hour_ns = r->first_ns + (int64_t)i * HOUR_NS;
        const bool kept = i < n && is_settled(r->q, hour_ns) &&
                          kap_kept_load(r->q->folder, r->source, hour_ns, r->hours[i].points);
        if (i < n && !kept) {
            missing++;
            continue;
        }
        if (missing)
            KAP_TRY(ask_in_parts(r, KAP_MAX(hour_ns - (int64_t)missing * HOUR_NS, r->begin_ns),
                                 KAP_MIN(hour_ns, r->end_ns), err));
        if (missing)
            take_parts(r, i - missing, missing);
        missing = 0;
    }
    return KAP_OK;
}

static enum kap_status load_hours(struct reading *r, size_t n, struct kap_error *err)
{
    uint64_t most = 0;
    for (size_t i = 0; i < n; i++)
        r->hours[i].points = kap_past_points_new();
    for (size_t i = 0; i < r->q->nsources; i++) {
        r->source = &r->q->sources[i];
        r->came = 0;
        KAP_TRY(load_source(r, n, err));
        most = KAP_MAX(most, r->came);
    }
    if (most > POINTS_MANY)
        r->width_ns = KAP_MAX(r->width_ns / 2, HOUR_NS);
    else if (most < POINTS_MANY / 2)
        r->width_ns = KAP_MIN(r->width_ns * 2, HOURS_MAX * HOUR_NS);
    return KAP_OK;
}

static void drop_hours(struct reading *r)
{
    for (size_t i = 0; i < HOURS_MAX; i++) {
        kap_past_points_free(r->hours[i].points);
        r->hours[i].points = NULL;
    }
}

/* --- where there is something --- */

struct extent {
    int64_t first_ns, last_ns;
    bool any;
};

static enum kap_status note_extent(void *ctx, struct kap_block *b, struct kap_error *err)
{
    struct extent *e = ctx;
    for (size_t i = 0; i < b->n; i++) {
        e->first_ns = e->any ? KAP_MIN(e->first_ns, b->points[i].time_ns) : b->points[i].time_ns;
        e->last_ns = e->any ? KAP_MAX(e->last_ns, b->points[i].time_ns) : b->points[i].time_ns;
        e->any = true;
    }
    kap_block_free(b);
    return KAP_OK;
}

/* Long ranges may be empty for years at their ends: these are not looked through day by day. Where InfluxDB refuses to look at the whole
 * range they are after all. */
static enum kap_status find_extent(struct kap_past_query *q, struct kap_error *err)
{
    static const char *const ends[] = { "ORDER BY time ASC LIMIT 1", "ORDER BY time DESC LIMIT 1" };
    struct extent e = { 0 };
    for (size_t i = 0; i < q->nsources * KAP_COUNT(ends); i++) {
        const struct kap_past_source *s = &q->sources[i / KAP_COUNT(ends)];
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        write_text(s, q->from_ns, q->to_ns, ends[i % KAP_COUNT(ends)], &text);
        const struct kap_influxdb_query one = {
            .cluster = s->cluster, .text = kap_buf_str(&text), .keep_types = true, .cancel = q->cancel
        };
        const enum kap_status st = kap_influxdb_query(q->influxdb, &one, note_extent, &e, err);
        if (st != KAP_OK) {
            q->from_ns = KAP_MAX(q->from_ns, 0);
            return is_too_much(err) ? KAP_OK : st;
        }
    }
    q->from_ns = e.any ? KAP_MAX(q->from_ns, e.first_ns) : q->to_ns;
    q->to_ns = e.any ? KAP_MIN(q->to_ns, e.last_ns + 1) : q->to_ns;
    return KAP_OK;
}

/* --- the whole range --- */

static enum kap_status hand_out(void *ctx, const struct kap_point *p, struct kap_error *err)
{
    struct reading *r = ctx;
    if (p->time_ns < r->q->from_ns || p->time_ns >= r->q->to_ns)
        return KAP_OK;
    r->points++;
    return r->fn(r->ctx, p, err);
}

/* As many as come if the rest of the range is like what was read. */
static enum kap_status check_amount(const struct reading *r, int64_t done_ns, uint64_t loaded, struct kap_error *err)
{
    const double part = (double)(KAP_MIN(done_ns, r->q->to_ns) - r->q->from_ns) / (double)(r->q->to_ns - r->q->from_ns);
    const double all = (double)(r->points + loaded) / KAP_MAX(part, 1e-6);
    if (r->q->max_points == 0 || (all < 2.0 * (double)r->q->max_points && r->points + loaded <= r->q->max_points))
        return KAP_OK;
    return kap_fail(err, KAP_ELIMIT,
                    "the range has about %.0f million points, and %.0f million are the limit: choose a shorter one",
                    all / 1e6, (double)r->q->max_points / 1e6);
}

static enum kap_status read_window(struct reading *r, size_t n, struct kap_error *err)
{
    uint64_t loaded = 0;
    KAP_TRY(load_hours(r, n, err));
    for (size_t i = 0; i < n; i++)
        loaded += kap_past_points_count(r->hours[i].points);
    KAP_TRY(check_amount(r, r->first_ns + (int64_t)n * HOUR_NS, loaded, err));
    for (size_t i = 0; i < n; i++) {
        KAP_TRY(kap_past_points_each(r->hours[i].points, hand_out, r, err));
        if (r->q->progress)
            r->q->progress(r->q->ctx, KAP_MIN(r->first_ns + (int64_t)(i + 1) * HOUR_NS, r->q->to_ns), r->points);
        if (r->q->cancel && atomic_load(r->q->cancel))
            return kap_fail(err, KAP_ESTATE, "stopped");
    }
    return KAP_OK;
}

static int64_t hour_of(int64_t ns)
{
    const int64_t rest = ns % HOUR_NS;
    return ns - rest - (rest < 0 ? HOUR_NS : 0);
}

enum kap_status kap_past_read(const struct kap_past_query *asked, kap_past_fn fn, void *ctx, struct kap_error *err)
{
    struct kap_past_query trimmed = *asked, *q = &trimmed;
    q->from_ns = KAP_MAX(q->from_ns, FIRST_NS);
    if ((uint64_t)q->to_ns - (uint64_t)q->from_ns > LONG_NS)
        KAP_TRY(find_extent(q, err));
    if (q->from_ns >= q->to_ns)
        return KAP_OK;
    const int64_t first_ns = hour_of(q->from_ns), last_ns = hour_of(q->to_ns - 1);
    struct reading r = { .q = q, .first_ns = first_ns, .width_ns = HOUR_NS };
    r.begin_ns = is_settled(q, first_ns) ? first_ns : q->from_ns;
    r.end_ns = is_settled(q, last_ns) ? last_ns + HOUR_NS : q->to_ns;
    enum kap_status st = KAP_OK;
    r.fn = fn;
    r.ctx = ctx;
    while (st == KAP_OK && r.first_ns < q->to_ns) {
        const int64_t left = (q->to_ns - r.first_ns + HOUR_NS - 1) / HOUR_NS;
        const size_t n = (size_t)KAP_MIN(left, r.width_ns / HOUR_NS);
        st = read_window(&r, n, err);
        drop_hours(&r);
        r.first_ns += (int64_t)n * HOUR_NS;
    }
    for (size_t i = 0; i < HOURS_MAX; i++)
        kap_past_points_free(r.parts[i]);
    return st;
}

/* --- how often points come --- */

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
    *ret = 0;
    for (size_t i = 0; i < q->nsources; i++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        write_text(&q->sources[i], q->from_ns, q->to_ns, "GROUP BY * ORDER BY time DESC LIMIT 2", &text);
        const struct kap_influxdb_query latest = { .cluster = q->sources[i].cluster,
                                                   .text = kap_buf_str(&text),
                                                   .cancel = q->cancel };
        KAP_TRY(kap_influxdb_query(q->influxdb, &latest, note_interval, ret, err));
    }
    return KAP_OK;
}
