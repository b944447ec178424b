/* Computes the ticks (scheduled query times) and time ranges of a query node, and sends its InfluxQL, Flux or PromQL
 * query. source.h describes the interface. */
#include "inputs/batch/source.h"

#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/data/binary.h"
#include "inputs/batch/prometheus_pages.h"
#include "net/influxdb/flux.h"
#include "stream/nodes/sources/query_flux.h"
#include "stream/nodes/sources/query_prom.h"
#include "stream/nodes/prometheus_rule/rule.h"

#include <stdio.h>

struct kap_batch_source {
    const struct kap_graph_node *node;
    const struct kap_query *query; /* The node's properties. Exactly one of `query`, `flux` and `prom` is set. */
    const struct kap_query_flux *flux;
    const struct kap_query_prom *prom;
    const struct kap_prometheus_store *prometheus;
    struct kap_prometheus_pages *pages; /* Caches range queries for past ticks. It is NULL until first used. */
    int64_t every_ns, offset_ns;
    bool align, is_past;
    const struct kap_tz *zone;
    struct kap_influxql *influxql;
    struct kap_cron *cron;     /* The cron schedule, or NULL if the node runs at `every_ns`. */
    bool counts_days;          /* The period is a number of calendar days, which may have 23 or 25 hours. */
    struct kap_tz *query_zone; /* The query's tz(), for days and intervals. If it is NULL, `zone` applies to days. */
};

/* The time range that one query covers. */
struct range {
    int64_t start_ns, stop_ns;
};

/* A missed tick is skipped if it is older than both LATE_TICKS ticks and LATE_NS. */
enum { LATE_TICKS = 10, DAY_S = 86400 };
#define LATE_NS INT64_C(60000000000)
/* What the other replicas get in place of the response for a tick in an outage. */
#define OUTAGE_RESPONSE "{\"status\":\"success\",\"outage\":true,\"data\":{\"resultType\":\"vector\",\"result\":[]}}"

/* Returns whether a batch takes its time from its rows instead of from the tick. */
static bool has_own_times(const struct kap_batch_source *s)
{
    return s->flux || (s->query && kap_influxql_is_grouped_by_time(s->influxql));
}

bool kap_batch_source_is_query_node(const struct kap_graph_node *node)
{
    return node->type == &kap_node_query || node->type == &kap_node_query_flux || node->type == &kap_node_query_prom;
}

const struct kap_graph_node **kap_batch_source_list_nodes(const struct kap_graph *g, size_t *ret_n)
{
    const struct kap_graph_node **nodes = kap_graph_sorted(g);
    *ret_n = 0;
    for (size_t i = 0; i < g->n; i++)
        if (kap_batch_source_is_query_node(nodes[i]))
            nodes[(*ret_n)++] = nodes[i];
    return nodes;
}

static enum kap_status init_influxql(struct kap_batch_source *s, struct kap_error *err)
{
    const struct kap_query *q = s->query = s->node->config;
    s->every_ns = q->every_ns;
    s->offset_ns = q->offset_ns;
    s->align = q->align;
    KAP_TRY(kap_query_parse(q, &s->influxql, err));
    const struct kap_str zone = kap_influxql_get_zone(s->influxql);
    s->counts_days = zone.n && q->cron.n && q->period_ns > 0 && q->period_ns % (DAY_S * KAP_S) == 0;
    /* The parser has rejected unknown zones, so this fails only for "Local" or without zone files. Then `zone`
     * applies. */
    if (zone.n)
        (void)kap_tz_new(zone, &s->query_zone, NULL);
    return q->cron.n ? kap_cron_parse(q->cron, &s->cron, err) : KAP_OK;
}

static enum kap_status init_flux(struct kap_batch_source *s, struct kap_error *err)
{
    const struct kap_query_flux *q = s->flux = s->node->config;
    s->every_ns = q->every_ns;
    s->offset_ns = q->offset_ns;
    s->align = q->align;
    KAP_TRY(kap_query_check_schedule(q->every_ns, q->cron, err));
    return q->cron.n ? kap_cron_parse(q->cron, &s->cron, err) : KAP_OK;
}

static enum kap_status init_prom(struct kap_batch_source *s, struct kap_error *err)
{
    s->prom = s->node->config;
    s->every_ns = kap_query_prom_get_interval(s->node);
    s->offset_ns = kap_query_prom_get_offset(s->node);
    s->align = s->prom->align;
    s->prometheus = kap_query_prom_find_store(s->node, err);
    return s->prometheus ? KAP_OK : KAP_EINVAL;
}

enum kap_status kap_batch_source_new(const struct kap_graph_node *node, const struct kap_tz *zone,
                                     struct kap_batch_source **ret, struct kap_error *err)
{
    struct kap_batch_source *s = KAP_NEW(struct kap_batch_source);
    s->node = node;
    s->zone = zone;
    const enum kap_status st = node->type == &kap_node_query        ? init_influxql(s, err)
                               : node->type == &kap_node_query_prom ? init_prom(s, err)
                                                                    : init_flux(s, err);
    if (st != KAP_OK) {
        kap_batch_source_free(s);
        return st;
    }
    *ret = s;
    return KAP_OK;
}

void kap_batch_source_free(struct kap_batch_source *s)
{
    if (!s)
        return;
    kap_influxql_free(s->influxql);
    kap_prometheus_pages_free(s->pages);
    kap_cron_free(s->cron);
    kap_tz_free(s->query_zone);
    kap_free(s);
}

void kap_batch_source_set_past(struct kap_batch_source *s)
{
    s->is_past = true;
}

const struct kap_graph_node *kap_batch_source_node(const struct kap_batch_source *s)
{
    return s->node;
}

int64_t kap_batch_source_offset(const struct kap_batch_source *s)
{
    return s->offset_ns;
}

enum kap_status kap_batch_source_check_dbrps(const struct kap_batch_source *s, const struct kap_dbrp *dbrps, size_t n,
                                             struct kap_error *err)
{
    return s->query ? kap_query_check_dbrps(s->influxql, dbrps, n, err) : KAP_OK;
}

bool kap_batch_source_next_past_tick(const struct kap_batch_source *s, int64_t after_ns, int64_t *ret_ns)
{
    if (s->cron)
        return kap_cron_next(s->cron, s->zone, after_ns, ret_ns);
    int64_t next_ns;
    if (__builtin_add_overflow(after_ns, s->every_ns, &next_ns))
        return false;
    *ret_ns = s->align ? kap_time_round(next_ns, s->every_ns) : next_ns;
    return *ret_ns > after_ns;
}

bool kap_batch_source_next_live_tick(const struct kap_batch_source *s, int64_t anchor_ns, int64_t after_ns,
                                     int64_t *ret_ns)
{
    if (s->cron)
        return kap_cron_next(s->cron, s->zone, after_ns, ret_ns);
    const int64_t every_ns = s->every_ns;
    if (s->align)
        *ret_ns = kap_time_truncate(after_ns, every_ns) + every_ns;
    else if (after_ns < anchor_ns)
        *ret_ns = anchor_ns - (anchor_ns - after_ns - 1) / every_ns * every_ns;
    else
        *ret_ns = anchor_ns + ((after_ns - anchor_ns) / every_ns + 1) * every_ns;
    return true;
}

/* Implements kap_batch_source_catch_up() for cron. Its ticks have no fixed interval, so they are enumerated. */
static int64_t catch_up_cron(const struct kap_batch_source *s, int64_t due_ns, int64_t now_ns, uint64_t *ret_skipped)
{
    int64_t latest_ns[LATE_TICKS] = { due_ns }, tick_ns = due_ns; /* Ring buffer of the latest LATE_TICKS ticks. */
    for (uint64_t n = 1; latest_ns[*ret_skipped % LATE_TICKS] < now_ns - LATE_NS; n++) {
        if (!kap_cron_next(s->cron, s->zone, tick_ns, &tick_ns) || tick_ns > now_ns)
            break;
        latest_ns[n % LATE_TICKS] = tick_ns;
        *ret_skipped += n >= LATE_TICKS;
    }
    return latest_ns[*ret_skipped % LATE_TICKS];
}

int64_t kap_batch_source_catch_up(const struct kap_batch_source *s, int64_t due_ns, int64_t now_ns,
                                  uint64_t *ret_skipped)
{
    int64_t ticks_ns;
    *ret_skipped = 0;
    if (s->cron)
        return catch_up_cron(s, due_ns, now_ns, ret_skipped);
    if (__builtin_mul_overflow(s->every_ns, LATE_TICKS, &ticks_ns))
        return due_ns;
    const int64_t oldest_ns = now_ns - KAP_MAX(ticks_ns, LATE_NS);
    if (due_ns < oldest_ns)
        *ret_skipped = (uint64_t)((oldest_ns - due_ns - 1) / s->every_ns + 1);
    return due_ns + (int64_t)*ret_skipped * s->every_ns;
}

/* Returns the range of a tick when the period is a number of calendar days.
 *
 * If cron names a fixed time of day, offset and period are counted in the local time of the schedule. So each range
 * begins where an earlier one has ended, also across a change of daylight saving time. The days of a different zone in
 * the query's tz() are used instead if the range ends at midnight in that zone, or if cron names no fixed time of
 * day. */
static struct range find_calendar_range(const struct kap_batch_source *s, int64_t tick_ns)
{
    const struct kap_tz *zone = s->query_zone ? s->query_zone : s->zone;
    const int64_t offset_s = s->offset_ns / KAP_S, fraction_ns = s->offset_ns % KAP_S;
    int64_t fixed_s = 0;
    const bool is_fixed = kap_cron_find_fixed_time(s->cron, s->zone, tick_ns / KAP_S, &fixed_s);
    const int64_t stop_s = is_fixed ? kap_tz_to_utc(s->zone, fixed_s - offset_s, KAP_TZ_REACHED)
                                    : tick_ns / KAP_S - offset_s;
    int64_t local_s = kap_tz_to_local(zone, stop_s);
    const bool is_midnight = local_s / DAY_S != kap_tz_to_local(zone, stop_s - 1) / DAY_S;
    if (is_fixed && (!is_midnight || kap_tz_to_local(s->zone, stop_s) == local_s)) {
        zone = s->zone;
        local_s = fixed_s - offset_s;
    } else if (is_midnight) {
        local_s -= local_s % DAY_S; /* A change to daylight saving time may have skipped 00:00. */
    }
    const int64_t start_s = kap_tz_to_utc(zone, local_s - s->query->period_ns / KAP_S, KAP_TZ_REACHED);
    return (struct range){ kap_instant_ns(start_s) - fraction_ns, kap_instant_ns(stop_s) - fraction_ns };
}

/* Returns the time range of a tick. Its start matters only for InfluxQL; a Flux query states its own start. */
static struct range find_range(const struct kap_batch_source *s, int64_t tick_ns)
{
    const int64_t stop_ns = tick_ns - s->offset_ns;
    if (!s->query)
        return (struct range){ stop_ns, stop_ns };
    struct range r = s->counts_days ? find_calendar_range(s, tick_ns)
                                    : (struct range){ stop_ns - s->query->period_ns, stop_ns };
    kap_query_round_range(s->query, s->query_zone, &r.start_ns, &r.stop_ns);
    return r;
}

int64_t kap_batch_source_progress(const struct kap_batch_source *s, int64_t anchor_ns, int64_t tick_ns)
{
    int64_t next_ns;
    if (has_own_times(s) || !kap_batch_source_next_live_tick(s, anchor_ns, tick_ns, &next_ns))
        next_ns = tick_ns;
    const struct range r = find_range(s, next_ns);
    if (s->query && kap_query_get_rounding_ns(s->query)) /* The next query may read the same intervals again. */
        return KAP_MAX(r.start_ns, r.stop_ns - kap_query_get_rounding_ns(s->query));
    /* A `trickle` node subtracts the period from this time to get the oldest point that can still arrive. That must
     * also be right before a day of 25 hours. */
    return s->counts_days ? KAP_MIN(r.stop_ns, r.start_ns + s->query->period_ns) : r.stop_ns;
}

int64_t kap_batch_source_write_query(const struct kap_batch_source *s, int64_t tick_ns, struct kap_buf *out)
{
    const struct range r = find_range(s, tick_ns);
    if (s->query && s->is_past)
        kap_influxql_print_at(s->influxql, r.start_ns, r.stop_ns, tick_ns, out);
    else if (s->query)
        kap_influxql_print(s->influxql, r.start_ns, r.stop_ns, out);
    else
        kap_buf_add(out, s->prom ? s->prom->text : s->flux->text);
    return r.stop_ns;
}

int64_t kap_batch_source_get_interval(const struct kap_batch_source *s, int64_t tick_ns)
{
    int64_t next_ns;
    if (!s->cron)
        return s->every_ns;
    return kap_cron_next(s->cron, s->zone, tick_ns, &next_ns) ? next_ns - tick_ns : 0;
}

int64_t kap_batch_source_get_free_interval(const struct kap_batch_source *s)
{
    return s->cron || s->align ? 0 : s->every_ns;
}

const struct kap_prometheus_store *kap_batch_source_get_prometheus(const struct kap_batch_source *s)
{
    return s->prometheus;
}

bool kap_batch_source_feeds_rules(const struct kap_batch_source *s)
{
    for (size_t i = 0; i < s->node->nchildren; i++)
        if (s->node->children[i]->type != &kap_node_rule)
            return false;
    return s->node->nchildren > 0;
}

bool kap_batch_source_name_store(const struct kap_graph_node *node, struct kap_influxdb *db, struct kap_buf *out)
{
    if (node->type == &kap_node_query_prom) {
        const struct kap_prometheus_store *store = kap_query_prom_find_store(node, NULL);
        kap_buf_addf(out, "Prometheus %s", store ? store->name.p : "");
        return store != NULL;
    }
    const struct kap_str cluster = node->type == &kap_node_query
                                       ? ((const struct kap_query *)node->config)->cluster
                                       : ((const struct kap_query_flux *)node->config)->cluster;
    kap_buf_adds(out, "InfluxDB ");
    const bool exists = kap_influxdb_resolve_name(db, cluster, out);
    if (!exists)
        kap_buf_add(out, cluster);
    return exists;
}

/* Calls `fn` with each series of a Prometheus result, and frees the result. The samples of an instant vector get
 * `time_ns`, the time of their batch, because Prometheus keeps only milliseconds. */
static enum kap_status pass_series(struct kap_prometheus_result *r, int64_t time_ns, kap_result_fn fn, void *ctx,
                                   struct kap_error *err)
{
    enum kap_status st = KAP_OK;
    for (size_t i = 0; i < r->n && st == KAP_OK; i++) {
        if (!r->is_matrix)
            r->series[i]->points[0].time_ns = time_ns;
        st = fn(ctx, KAP_STEAL(r->series[i]), err);
    }
    kap_prometheus_result_done(r);
    return st;
}

/* Records in `r` if the result for a tick is partial. The failed back end may have a gap when it returns, so it gets
 * the same time to settle as a whole store. */
static void note_partial_result(const struct kap_batch_source *s, int64_t tick_ns,
                                const struct kap_prometheus_result *result, struct kap_batch_reliability *r)
{
    if (!result->partial_reason)
        return;
    snprintf(r->partial_reason, sizeof r->partial_reason, "%s", result->partial_reason);
    r->incomplete_until_ns = KAP_MAX(r->incomplete_until_ns, tick_ns + s->prometheus->settle_ns);
}

/* Runs the query of a queryProm node. The copy for other replicas consists of `incomplete_until_ns` and the body of the
 * response. */
static enum kap_status query_prometheus(struct kap_batch_source *s, int64_t tick_ns, struct kap_batch_request *request,
                                        kap_result_fn fn, void *ctx, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    struct kap_prometheus_query q = { s->prom->text, tick_ns - s->offset_ns, .cancel = request->cancel };
    struct kap_prometheus_result result;
    q.accepts_partial = request->prometheus && kap_batch_source_feeds_rules(s);
    if (!request->prometheus) {
        s->pages = s->pages ? s->pages : kap_prometheus_pages_new(s->prometheus);
        q.end_ns = request->last_tick_ns - s->offset_ns;
        q.step_ns = s->every_ns;
    }
    const enum kap_status st = request->prometheus
                                   ? kap_prometheus_run_query(request->prometheus, &q, &body, &result, err)
                                   : kap_prometheus_pages_read_tick(s->pages, &q, &result, err);
    request->is_unavailable = st == KAP_EIO;
    KAP_TRY(st);
    if (request->prometheus) {
        struct kap_batch_reliability *r = request->reliability;
        if (r->is_in_outage)
            kap_prometheus_result_done(&result);
        note_partial_result(s, tick_ns, &result, r);
        if (request->copy) {
            kap_add_i64(request->copy, r->incomplete_until_ns);
            kap_buf_add(request->copy, r->is_in_outage ? KAP_STR(OUTAGE_RESPONSE) : kap_buf_str(&body));
        }
    }
    return pass_series(&result, q.time_ns, fn, ctx, err);
}

enum kap_status kap_batch_source_run_query(struct kap_batch_source *s, struct kap_influxdb *db, int64_t tick_ns,
                                           struct kap_batch_request *request, kap_result_fn fn, void *ctx,
                                           struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (s->prom)
        return query_prometheus(s, tick_ns, request, fn, ctx, err);
    const int64_t stop_ns = kap_batch_source_write_query(s, tick_ns, &text);
    const int64_t interval_ns = kap_batch_source_get_interval(s, tick_ns);
    if (s->flux)
        return kap_influxdb_query_flux(db,
                                       &(struct kap_influxdb_flux){ .cluster = s->flux->cluster,
                                                                    .text = s->flux->text,
                                                                    .org = s->flux->org,
                                                                    .org_id = s->flux->org_id,
                                                                    .now_ns = stop_ns,
                                                                    .cancel = request->cancel,
                                                                    .interval_ns = interval_ns,
                                                                    .is_unavailable = &request->is_unavailable,
                                                                    .response_copy = request->copy },
                                       fn, ctx, err);
    return kap_influxdb_query(db,
                              &(struct kap_influxdb_query){ .cluster = s->query->cluster,
                                                            .text = kap_buf_str(&text),
                                                            .by_name = s->query->group_by.by_name,
                                                            .cancel = request->cancel,
                                                            .interval_ns = interval_ns,
                                                            .is_unavailable = &request->is_unavailable,
                                                            .response_copy = request->copy },
                              fn, ctx, err);
}

static enum kap_status note_rows(void *has_rows, struct kap_block *block, struct kap_error *err)
{
    *(bool *)has_rows |= block->n > 0;
    kap_block_free(block);
    return KAP_OK;
}

bool kap_batch_source_finds_rows(const struct kap_batch_source *s, struct kap_influxdb *db, int64_t tick_ns,
                                 const _Atomic bool *cancel)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error ignored;
    bool has_rows = false;
    if (!s->query || kap_influxql_has_into(s->influxql))
        return false;
    const struct range r = find_range(s, tick_ns);
    kap_influxql_print_at(s->influxql, r.start_ns, r.stop_ns, tick_ns, &text);
    const struct kap_influxdb_query query = { .cluster = s->query->cluster,
                                              .text = kap_buf_str(&text),
                                              .cancel = cancel,
                                              .interval_ns = kap_batch_source_get_interval(s, tick_ns) };
    return kap_influxdb_query(db, &query, note_rows, &has_rows, &ignored) == KAP_OK && has_rows;
}

static enum kap_status read_flux(struct kap_str response, kap_result_fn fn, void *ctx, struct kap_error *err)
{
    struct kap_flux *f = kap_flux_new(fn, ctx);
    enum kap_status st = kap_flux_feed(f, response, err);
    if (st == KAP_OK)
        st = kap_flux_end(f, err);
    kap_flux_free(f);
    return st;
}

enum kap_status kap_batch_source_read_response(const struct kap_batch_source *s, int64_t tick_ns,
                                               struct kap_str response, struct kap_batch_reliability *ret_reliability,
                                               kap_result_fn fn, void *ctx, struct kap_error *err)
{
    if (s->prom) {
        struct kap_reader copy = { .in = response };
        struct kap_prometheus_result result;
        ret_reliability->incomplete_until_ns = kap_get_i64(&copy, "time");
        ret_reliability->is_in_outage = kap_str_is(copy.in, OUTAGE_RESPONSE);
        KAP_TRY(kap_prometheus_read_result(copy.in, &result, err));
        note_partial_result(s, tick_ns, &result, ret_reliability);
        return pass_series(&result, tick_ns - s->offset_ns, fn, ctx, err);
    }
    if (s->flux)
        return read_flux(response, fn, ctx, err);
    struct kap_result *r = kap_result_new(s->query->group_by.by_name, fn, ctx);
    enum kap_status st = kap_result_feed(r, response, err);
    if (st == KAP_OK)
        st = kap_result_end(r, err);
    kap_result_free(r);
    return st;
}

int64_t kap_batch_source_time(const struct kap_batch_source *s, int64_t tick_ns)
{
    return s->flux ? tick_ns : find_range(s, tick_ns).stop_ns;
}

void kap_batch_source_set_block_time(const struct kap_batch_source *s, int64_t tick_ns, struct kap_block *block)
{
    if (block->has_time && has_own_times(s))
        return;
    block->time_ns = kap_batch_source_time(s, tick_ns);
    block->has_time = true;
}
