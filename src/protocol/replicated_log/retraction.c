/* Decides which unsent alerts a member retracts (withdraws) when it rejoins the others after a network partition.
 *
 * For example, the member C is cut off from A and B, and gets the points of only one host. Its `deadman` raises alerts
 * for all other hosts, but cannot send them. When the network returns, C joins the view of A and B, which is called the
 * winner. C must not send those false alerts now. Instead it gives its points to the winner, whose tasks have all the
 * data, and raise the alerts that are true.
 *
 * To retract an alert, a member leaves its events and its state out of the join, and takes the winner's state. It does
 * not retract an alert in two cases:
 * - It has already sent an event of the alert. The receiver must then get the recovery too.
 * - The winner cannot compute the events, for example because the points are too old to be passed on.
 *
 * internal/join.h describes the exported functions, except kap_replog_get_absence_ns() of replog.h. */
#include "protocol/replicated_log/impl.h"

/* A member that has been out of reach for this long is taken for dead. Otherwise posted alerts would never expire on
 * the last member of a cluster. */
#define ABSENCE_MAX_NS KAP_HOUR

/* --- During the partition: who is absent, and which alerts were sent --- */

/* A peer in our view counts too if it has stopped responding, because the view changes only seconds later. After a
 * suspension of this member, the hour begins anew. */
int64_t kap_replog_get_absence_ns(const struct kap_replog *replog)
{
    int64_t longest_ns = -1;
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++) {
        const int64_t absent_ns = replog->now - p->view.confirmed_at;
        const bool is_present = view_has(replog, p->contact.process) && absent_ns < KAP_FRESH_NS;
        const bool has_stopped = p->contact.status.is_ready_to_leave || peer_liveness(replog, p) == KAP_DOWN;
        const bool is_given_up = KAP_MIN(absent_ns, replog->now - replog->view.observing_since) > ABSENCE_MAX_NS;
        if (p->is_listed && !is_present && !has_stopped && !is_given_up)
            longest_ns = KAP_MAX(longest_ns, p->view.confirmed_at ? absent_ns : 0);
    }
    return longest_ns;
}

static bool has_all_members(const struct kap_replog *replog)
{
    return replog->view.n > replog->nlisted;
}

void retraction_note_sent(struct kap_replog *replog, const struct pending_delivery *delivery)
{
    const struct pending_event *e = delivery->event;
    if (has_all_members(replog) ||
        (replog->io.is_local && replog->io.is_local(replog->io.ctx, e->ev.topic, kap_str(delivery->handler))))
        return;
    e->alert_queue->was_sent_partitioned = true;
    if (!e->ev.is_repetition)
        source_get(replog, e->ev.source)->record.was_sent_partitioned = true;
    replog->retraction.has_sent = true;
}

void retraction_note_view(struct kap_replog *replog)
{
    if (replog->view.role == ROLE_LEADER)
        retraction_end(replog);
    replog->retraction.lacks_events |= replog->retraction.is_active;
    if (!has_all_members(replog) || !replog->retraction.has_sent)
        return;
    replog->retraction.has_sent = false;
    struct alert_queue *aq;
    for (size_t i = 0; (aq = kap_table_next(&replog->pending.alert_queues, &i));)
        aq->was_sent_partitioned = false;
    struct source *s;
    for (size_t i = 0; (s = kap_table_next(&replog->sources.by_key, &i));)
        s->record.was_sent_partitioned = false;
}

/* --- At the join: selecting the alerts to retract --- */

/* Returns whether the winner will raise this event itself, if the data justify it. */
static bool is_recomputed(const struct kap_replog *replog, const struct kap_replog_event *ev)
{
    return !replog->io.is_recomputed ||
           replog->io.is_recomputed(replog->io.ctx, ev, &replog->retraction.partition_start);
}

/* Returns whether the winner will raise the event that has set the current state of this alert. */
static bool is_latest_recomputed(const struct kap_replog *replog, const struct alert_queue *aq)
{
    const struct kap_replog_event ev = replog->io.latest_event(replog->io.ctx, alert_queue_topic(aq),
                                                               alert_queue_id(aq));
    if (!ev.decoded)
        return false;
    const bool result = is_recomputed(replog, &ev);
    replog->io.release(replog->io.ctx, ev.decoded);
    return result;
}

/* Returns whether the winner can compute our events at all. If so, it also notes when the partition began. */
static bool may_retract(struct kap_replog *replog, const struct peer *leader, uint64_t common_index,
                        kap_position evaluates_after)
{
    const bool has_own_changes = common_index > 0 && replog->log.last > common_index;
    /* A restarted member does not know what it has sent. */
    if (!has_own_changes || replog->log.is_restarted || !replog->input.reader.resubmits_after)
        return false;
    /* A leader that was added to the cluster during the partition may lack our tasks. */
    const bool runs_all_tasks = evaluates_after && leader->listed_at <= leader->view.confirmed_at;
    /* A leader with an incomplete log may have retracted the same events, so that its tasks are past our points. */
    if (!runs_all_tasks || leader->contact.status.is_incomplete)
        return false;
    const int64_t partitioned_ns = replog->now - leader->view.confirmed_at;
    const size_t outside = replog->nlisted + 1 - KAP_MIN(leader->contact.status.view_size, replog->nlisted);
    const kap_position resubmits_after = replog->input.reader.resubmits_after(replog->input.reader.ctx, outside,
                                                                              partitioned_ns);
    replog->retraction.partition_start = (struct kap_replog_partition_start){
        .wall_ns = kap_clock_wall(replog->config.clock) - partitioned_ns,
        .resubmitted_after = KAP_MAX(evaluates_after, resubmits_after)
    };
    replog->retraction.until_ns = replog->input.clock_ns;
    return resubmits_after != 0;
}

void retraction_begin(struct kap_replog *replog, const struct peer *leader, uint64_t common_index,
                      kap_position evaluates_after)
{
    replog->retraction.is_active = may_retract(replog, leader, common_index, evaluates_after);
    replog->retraction.common_index = common_index;
    if (!replog->retraction.is_active)
        return;
    struct alert_queue *aq;
    for (size_t i = 0; (aq = kap_table_next(&replog->pending.alert_queues, &i));)
        aq->is_retracted = aq->index > common_index && !aq->was_sent_partitioned && !aq->was_sent_late &&
                           is_latest_recomputed(replog, aq);
    /* An alert is retracted as a whole, so one event that the winner cannot compute keeps all of them. */
    for (const struct pending_event *e = replog->pending.oldest; e; e = e->next)
        if (retraction_covers_event(replog, e) && !e->ev.is_repetition && !is_recomputed(replog, &e->ev))
            e->alert_queue->is_retracted = false;
}

bool retraction_covers_state(const struct kap_replog *replog, const struct alert_queue *aq)
{
    return replog->retraction.is_active && aq->is_retracted;
}

bool retraction_covers_event(const struct kap_replog *replog, const struct pending_event *e)
{
    return retraction_covers_state(replog, e->alert_queue) && e->index > replog->retraction.common_index;
}

/* A source record identifies the latest accepted event of a series. The winner needs ours only if that event was sent,
 * so that it does not send it again. */
bool retraction_covers_record(const struct kap_replog *replog, const struct source_record *r)
{
    return replog->retraction.is_active && !r->was_sent_partitioned &&
           record_index(r, replog->log.last) > replog->retraction.common_index;
}

/* Our tasks go on processing entries of the abandoned log until they stop to merge their input with the winner's. Their
 * events are retracted too. */
bool retraction_covers_proposal(const struct kap_replog *replog, const struct kap_replog_event *ev)
{
    return replog->retraction.is_active && replog->view.role == ROLE_FOLLOWER && ev->raised_ns &&
           ev->raised_ns <= replog->retraction.until_ns && is_recomputed(replog, ev);
}

/* --- At the join, on the winner's side ---
 *
 * Of two members without points, the one that was unplugged may win. It has then concluded from silence what the other
 * one knows to be false, such as that a heartbeat is overdue. */

/* Deletes the state of an alert that only refuted events have opened and nobody has received, so that no recovery
 * follows. */
static void delete_refuted_state(struct kap_replog *replog, struct alert_queue *aq)
{
    const struct kap_replog_event ev = replog->io.latest_event(replog->io.ctx, alert_queue_topic(aq),
                                                               alert_queue_id(aq));
    if (!ev.decoded)
        return;
    const bool is_refuted = replog->io.is_refuted(replog->io.ctx, &ev);
    replog->io.release(replog->io.ctx, ev.decoded);
    if (!is_refuted || replog->io.may_have_arrived(replog->io.ctx, alert_queue_topic(aq), alert_queue_id(aq)))
        return;
    replog->io.state_set(replog->io.ctx, alert_queue_topic(aq), alert_queue_id(aq), KAP_STR(""));
    lead_log_state(replog, aq, alert_queue_latest(aq));
}

void retraction_drop_refuted(struct kap_replog *replog, uint64_t common_index)
{
    for (struct pending_event *e = replog->io.is_refuted ? replog->pending.oldest : NULL, *next; e; e = next) {
        struct alert_queue *aq = e->alert_queue;
        next = e->next;
        if (e->index <= common_index || !replog->io.is_refuted(replog->io.ctx, &e->ev))
            continue;
        lead_drop_deliveries(replog, e, NULL, 0);
        if (!aq->queues && !aq->was_sent_partitioned && !aq->was_sent_late)
            delete_refuted_state(replog, aq);
    }
}

/* --- After the join --- */

void retraction_end(struct kap_replog *replog)
{
    replog->retraction.is_active = false;
}

/* Clears `lacks_events` once all our tasks run again, which is what a result other than 0 from `evaluates_after` means.
 * No event is lacking then: a member transfers the state of a task only when its events are in the log, including the
 * retracted ones. */
void retraction_tick(struct kap_replog *replog)
{
    if (replog->retraction.lacks_events && !replog->retraction.is_active && replog->view.role != ROLE_OUTSIDE &&
        replog->input.reader.evaluates_after && replog->input.reader.evaluates_after(replog->input.reader.ctx))
        replog->retraction.lacks_events = false;
}
