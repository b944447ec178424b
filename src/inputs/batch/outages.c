/* Decides what the failures of a Prometheus mean for the alerting rules that query it. impl.h has the data structures
 * and terms, and documents the functions.
 *
 * A store that was down has a gap in its data. Prometheus itself evaluates no rule for that time. A task queries its
 * missed ticks late, and would see healthy targets as absent, and faulty ones as repaired. So these ticks are
 * discarded, and the responses after them end no alert for a while. The ticks are still queried and not skipped,
 * because replicas notice an outage at different times, and agree only through the shared call of each tick. */
#include "inputs/batch/impl.h"

#include "alerts/state/lifecycle/evaluations.h"
#include "base/memory/mem.h"
#include "stream/nodes/sources/query_prom.h"

enum {
    /* An evaluation stays valid for this many intervals, like the alerts that Prometheus posts. */
    VALID_INTERVALS = 4,
    /* This many partial responses in a row are a problem of the store. */
    PARTIAL_RESPONSES = 2,
};
/* The shortest validity of an evaluation. It outlasts a change of the leader. */
#define VALID_MIN_NS (10 * KAP_S)

/* Returns whether the expression may yield a series because there are no samples, as `absent(up)`, `a unless b` and
 * `(sum(up) or vector(0)) < 1` do. A wrong guess only delays the rule's first evaluation after an outage. */
static bool may_detect_absence(const struct scheduled_query *a)
{
    const char *text = ((const struct kap_query_prom *)kap_batch_source_node(a->source)->config)->text.p;
    return strcasestr(text, "absent") || strcasestr(text, "unless") || strcasestr(text + 1, "vector");
}

/* Returns whether a rule must not be evaluated for the tick. Of the ticks that have passed during failures, only the
 * latest counts. A rule that detects absence also waits until the store has had an interval to get new samples. */
static bool is_in_outage(const struct scheduled_query *a, int64_t tick_ns)
{
    const int64_t interval_ns = kap_batch_source_get_interval(a->source, tick_ns);
    if (a->retried_ns - tick_ns >= interval_ns)
        return true;
    return a->resumed_ns &&
           kap_batch_source_time(a->source, tick_ns) - a->resumed_ns < KAP_MIN(interval_ns, KAP_MINUTE) &&
           may_detect_absence(a);
}

void batch_assess_query(struct batch_query *q, int64_t now_ns)
{
    struct scheduled_query *a = q->scheduled;
    const struct kap_prometheus_store *settings = kap_batch_source_get_prometheus(a->source);
    if (!settings)
        return;
    const int64_t recovered_ns = a->store->limiter.is_down ? now_ns : a->store->recovered_ns;
    const bool has_waited = a->follows_downtime || (a->has_failed && now_ns - q->tick_ns + a->lead_ns >= DOWNTIME_NS);
    /* The minimum is taken because the clock may have been set back. */
    a->retried_ns = a->has_failed ? now_ns : KAP_MIN(KAP_MAX(a->retried_ns, recovered_ns), now_ns);
    a->resumed_ns = has_waited ? now_ns : KAP_MIN(KAP_MAX(a->resumed_ns, recovered_ns), now_ns);
    a->follows_downtime = false;
    if (!a->retried_ns && !a->resumed_ns)
        return;
    q->reliability.incomplete_until_ns = KAP_MAX(a->retried_ns, a->resumed_ns) + settings->settle_ns;
    q->reliability.is_in_outage = kap_batch_source_feeds_rules(a->source) && is_in_outage(a, q->tick_ns);
}

void batch_note_partial_response(struct scheduled_query *a, const char *reason)
{
    if (a->partial_responses == PARTIAL_RESPONSES)
        a->store->npartial--;
    a->partial_responses = *reason ? KAP_MIN(a->partial_responses + 1, (unsigned)PARTIAL_RESPONSES) : 0;
    if (a->partial_responses < PARTIAL_RESPONSES)
        return;
    a->store->npartial++;
    kap_free(a->store->partial_reason);
    a->store->partial_reason = kap_strdup(reason);
}

void batch_renew_rules(const struct scheduled_query *a)
{
    if (!kap_batch_source_get_prometheus(a->source))
        return;
    const int64_t interval_ns = KAP_MIN(kap_batch_source_get_interval(a->source, a->tick_ns), 365 * 24 * KAP_HOUR);
    kap_evaluations_renew(kap_str(a->task), KAP_MAX(VALID_INTERVALS * interval_ns, VALID_MIN_NS));
}
