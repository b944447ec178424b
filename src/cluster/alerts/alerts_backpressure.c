/* Blocks tasks while they raise alert events faster than these are delivered or stored. The control loop calls
 * alerts_limit_tasks() (internal/inbox.h), which sets or clears `blocks_tasks`, and returns when to check again. Tasks
 * then wait in kap_alerts_collect(). The control loop itself must not block, as the other members would regard this one
 * as failed.
 *
 * Tasks may be 256 events ahead on a single server, and 1,024 in a cluster (backlog.h). The outbox keeps undelivered
 * events on disk. An event is never written there if it is delivered within milliseconds, or within 0.2 s when other
 * members have it too. */
#include "cluster/alerts/alerts_impl.h"

#include "base/daemon/stopping.h"

/* Maximum number of pending events that exist only in this member's memory. With fast handlers, events are never
 * stored, so this limits how far tasks are ahead of the handlers. With slow handlers, tasks wait until the events are
 * stored. */
enum { AT_RISK_MAX = 256 };

/* Updates whether too much waits to be written to the outbox, with hysteresis, and logs each change. */
static void check_outbox(struct kap_alerts *a)
{
    const bool was_full = a->backpressure.outbox_is_full;
    const bool is_full = a->db && !a->on_drained && kap_alert_db_queue_usage(a->db) > (was_full ? 0.45 : 0.5);
    if (is_full == was_full)
        return;
    a->backpressure.outbox_is_full = is_full;
    const bool fails = is_full && kap_alert_db_is_failing(a->db);
    kap_log(fails ? KAP_LOG_ERROR : KAP_LOG_INFO, "alert",
            fails     ? "tasks are blocked: 128 MiB of alert events are neither delivered nor stored"
            : is_full ? "tasks are blocked: alert events are raised faster than they can be stored"
                      : "tasks continue: alert events can be stored again");
}

int64_t alerts_limit_tasks(struct kap_alerts *a, int64_t now_ns)
{
    struct backpressure *b = &a->backpressure;
    const struct kap_replog_stats stats = kap_replog_stats(a->replog);
    check_outbox(a);
    b->is_at_risk = stats.at_risk >= (b->is_at_risk ? AT_RISK_MAX / 2 : AT_RISK_MAX);
    const bool waits_for_period = kap_backlog_blocks(&b->backlog, stats.submitted, stats.backlog, stats.unconfirmed,
                                                     now_ns);
    const bool blocks = !a->on_drained && !kap_stop_is_overdue() &&
                        (b->outbox_is_full || b->is_at_risk || waits_for_period);
    if (blocks != a->blocks_tasks) {
        kap_lock(&a->lock);
        a->blocks_tasks = blocks;
        pthread_cond_broadcast(&a->progress);
        kap_unlock(&a->lock);
    }
    return b->outbox_is_full || waits_for_period ? b->backlog.period_ends_ns : INT64_MAX;
}
