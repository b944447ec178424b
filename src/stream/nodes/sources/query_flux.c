/* Defines the TICKscript node queryFlux() of query_flux.h: its properties and the validation of its schedule. The
 * queries themselves are run by inputs/batch. */
#include "stream/nodes/sources/query_flux.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/sources/query.h"

/* Checks the schedule when the task is defined. An error becomes a warning. */
static enum kap_status precheck_config(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct kap_query_flux *q = node->config;
    return kap_query_check_schedule(q->every_ns, q->cron, err);
}

/* Only validates the schedule, so that a task with an invalid one fails to start. */
static enum kap_status open_query(struct kap_node *n, void *state, struct kap_error *err)
{
    const struct kap_query_flux *q = kap_node_config(n);
    return kap_query_check_schedule(q->every_ns, q->cron, err);
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_STRING, "queryFlux", err));
    if (nargs != 1)
        return kap_fail(err, KAP_EINVAL, "queryFlux expects one Flux text");
    ((struct kap_query_flux *)config)->text = kap_arena_str(arena, args[0].value.s);
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(DURATION, struct kap_query_flux, period_ns, "period", NULL,
                "The time range of a query, for statistics only. The query itself selects its data with range()."),
    KAP_PROP_AT(DURATION, struct kap_query_flux, every_ns, "every", NULL,
                "The time between queries. Exclusive with cron; one of the two is needed. If InfluxDB is slow or "
                "unavailable, or the server was down, missed queries are made later: the latest ten, or those of the "
                "latest minute. All others "
                "are counted as errors."),
    KAP_PROP_AT(FLAG, struct kap_query_flux, align, "align", NULL,
                "Queries at multiples of every. Otherwise they are spread like those of query."),
    KAP_PROP_AT(STRING, struct kap_query_flux, cron, "cron", NULL,
                "The times of queries in cron's format, in local time. Exclusive with every. */5 * * * * is every five "
                "minutes. A sixth field is the year; with seven fields the first one is the second. "
                "Missed queries are made later, as with every. When the clocks change, intervals continue, and a fixed "
                "time of day is due once: a skipped 02:30 at 03:30."),
    KAP_PROP_AT(DURATION, struct kap_query_flux, offset_ns, "offset", NULL,
                "How far in the past now() of the query is, so that late data can arrive. 0s by default."),
    KAP_ABSENT_PROP(struct kap_query_flux),
    KAP_PROP_AT(STRING, struct kap_query_flux, cluster, "cluster", NULL,
                "The name of an [[influxdb]] section of the configuration; by default the default section."),
    KAP_PROP_AT(STRING, struct kap_query_flux, org, "org", NULL, "The name of the organization."),
    KAP_PROP_AT(STRING, struct kap_query_flux, org_id, "orgID", NULL, "The ID of the organization."),
    { 0 },
};

/* Returns the time between two queries, or INT64_MAX for a cron schedule, whose intervals vary. */
static int64_t get_interval_ns(const struct kap_graph_node *node)
{
    const struct kap_query_flux *q = node->config;
    return q->cron.n ? INT64_MAX : q->every_ns;
}

/* Without period(), the range is in the text of the query, and is taken to be five minutes or two intervals. */
static struct kap_query_range get_range(const struct kap_graph_node *node)
{
    const struct kap_query_flux *q = node->config;
    const int64_t assumed_ns = KAP_MAX(5 * KAP_MINUTE, 2 * KAP_MIN(q->every_ns, INT64_MAX / 2));
    return (struct kap_query_range){ q->period_ns ? q->period_ns : assumed_ns, q->offset_ns, false };
}

static const struct kap_node_run run = {
    .query_range = get_range,
    .open = open_query,
    .interval_ns = get_interval_ns,
    .variant = kap_absent_variant,
    .load = kap_absent_skip_state,
    .counters = kap_query_counters,
};

const struct kap_node_type kap_node_query_flux = {
    .name = "queryFlux",
    .kind = "queryFlux",
    .doc = "Queries InfluxDB 2 in Flux on a schedule; each table of the response is a batch.",
    .signature = "(query string)",
    .below = KAP_BELOW_SOURCE,
    .wants = KAP_EDGE_BATCH,
    .provides = KAP_EDGE_BATCH,
    .config_size = sizeof(struct kap_query_flux),
    .args = parse_args,
    .props = props,
    .precheck = precheck_config,
    .run = &run,
};
