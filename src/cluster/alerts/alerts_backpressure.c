/* Blocks tasks while they raise events faster than these are delivered or stored. The loop itself must not block, as
 * the other members would then regard this one as failed. */
#include "cluster/alerts/alerts_impl.h"

#include "base/duration.h"
#include "base/stopping.h"

#define PERIOD_NS (50 * KAP_MS)
enum {
    /* Pending events that exist only in the memory of this member. Events that are delivered within milliseconds are
     * never stored, so with fast handlers this limits how far tasks are ahead of them. With slow handlers tasks wait
     * until the events are stored. */
    AT_RISK_MAX = 256,
    /* Events that wait for the log of a cluster, or for their delivery. A longer backlog leaves the processor's caches
     * and is stored by every member, which triples the cost of an event. An endpoint may be down, so tasks can still
     * raise up to this many events in each period. */
    BACKLOG_MAX = 1024,
};

/* With hysteresis: once reached, a limit holds until the value is down to half of it. */
static bool exceeds(bool exceeded, size_t value, size_t limit)
{
    return value >= (exceeded ? limit / 2 : limit);
}

static void check_outbox(struct kap_alerts *a)
{
    const bool was_full = a->backpressure.outbox_is_full;
    const bool is_full = a->db && !a->drained && kap_alert_db_fill(a->db) > (was_full ? 0.45 : 0.5);
    if (is_full == was_full)
        return;
    a->backpressure.outbox_is_full = is_full;
    const bool fails = is_full && kap_alert_db_failing(a->db);
    kap_log(fails ? KAP_LOG_ERROR : KAP_LOG_INFO, "alert",
            fails     ? "tasks are blocked: 128 MiB of alert events are neither delivered nor stored"
            : is_full ? "tasks are blocked: alert events are raised faster than they can be stored"
                      : "tasks continue: alert events can be stored again");
}

/* The events that tasks may raise in the next period. If many have left the backlog in the last one, processors limit the rate and
 * not an endpoint. Tasks then raise fewer than are delivered, or the backlog and its cost would remain. */
static uint64_t allowance(const struct backpressure *b, const struct kap_delivery_stats *stats)
{
    const uint64_t had = b->backlog + (stats->submitted - b->submitted);
    const uint64_t ended = had > stats->backlog ? had - stats->backlog : 0;
    return BACKLOG_MAX - KAP_MIN(ended, (uint64_t)BACKLOG_MAX * 3 / 4);
}

int64_t alerts_limit_tasks(struct kap_alerts *a, int64_t now_ns)
{
    struct backpressure *b = &a->backpressure;
    const struct kap_delivery_stats stats = kap_delivery_stats(a->delivery);
    if (now_ns >= b->period_ends_ns) {
        b->period_ends_ns = now_ns + PERIOD_NS;
        b->allowed = allowance(b, &stats);
        b->submitted = stats.submitted;
        b->backlog = stats.backlog;
    }
    check_outbox(a);
    b->is_at_risk = exceeds(b->is_at_risk, stats.at_risk, AT_RISK_MAX);
    b->has_backlog = exceeds(b->has_backlog, stats.backlog, BACKLOG_MAX);
    const bool waits_for_period = b->has_backlog && stats.submitted - b->submitted >= b->allowed;
    const bool blocks = !a->drained && !kap_stop_is_overdue() &&
                        (b->outbox_is_full || b->is_at_risk || waits_for_period);
    if (blocks != a->blocks_tasks) {
        kap_lock(&a->lock);
        a->blocks_tasks = blocks;
        pthread_cond_broadcast(&a->room);
        kap_unlock(&a->lock);
    }
    return b->outbox_is_full || waits_for_period ? b->period_ends_ns : INT64_MAX;
}
