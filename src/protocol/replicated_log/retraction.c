/* Decides which alerts a member withdraws when it has lost a partition. In a network partition, each side continues
 * with its own *view*: a list of members with one leader and log. When the sides meet, the stronger view is the
 * *winner*, and the members of the other have *lost*, and join it.
 *
 * The tasks of such a member may have seen only a fraction of the data, so their events may be false. The member
 * *resubmits* its points (it proposes them to the winner's leader), and the winner's tasks evaluate them. So the member
 * *retracts* its changes of an alert (a topic and event ID): it does not send the leader the undelivered events, the
 * source records (the latest accepted event of each series, see output_id.h) or the state, and takes the leader's state
 * instead.
 *
 * An alert is merged as usual (join.c) if this side has sent one of its events to an external endpoint, because that
 * endpoint must get the recovery too. The same holds if the winner cannot raise the events, which the driver's callback
 * `is_recomputed` decides.
 *
 * internal/join.h describes struct retraction and the retraction_*() functions. retraction_note_sent() marks what has
 * been sent in a partition, and retraction_note_view() clears these marks when the view has all members again.
 * retraction_begin() selects the alerts at a join, and the retraction_covers_*() functions return whether an item is
 * retracted, until retraction_end(). replog.h describes kap_replog_get_side(), which compares the size of this member's
 * side with that of the others. */
#include "protocol/replicated_log/impl.h"

void retraction_note_sent(struct kap_replog *replog, const struct pending_delivery *delivery)
{
    const struct pending_event *e = delivery->event;
    if (replog->view.n > replog->nlisted ||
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
    if (replog->view.n <= replog->nlisted || !replog->retraction.has_sent)
        return;
    replog->retraction.has_sent = false;
    struct alert_queue *aq;
    for (size_t i = 0; (aq = kap_table_next(&replog->pending.alert_queues, &i));)
        aq->was_sent_partitioned = false;
    struct source *s;
    for (size_t i = 0; (s = kap_table_next(&replog->sources.by_key, &i));)
        s->record.was_sent_partitioned = false;
}

/* Returns whether the winner will raise this event itself, if the data justify it. */
static bool is_recomputed(const struct kap_replog *replog, const struct kap_replog_event *ev)
{
    return !replog->io.is_recomputed ||
           replog->io.is_recomputed(replog->io.ctx, ev, &replog->retraction.partition_start);
}

static bool is_latest_recomputed(const struct kap_replog *replog, const struct alert_queue *aq)
{
    const struct kap_replog_event ev = { .decoded = replog->io.latest_event(replog->io.ctx, alert_queue_topic(aq),
                                                                            alert_queue_id(aq)) };
    if (!ev.decoded)
        return false;
    const bool result = is_recomputed(replog, &ev);
    replog->io.release(replog->io.ctx, ev.decoded);
    return result;
}

/* Returns whether this member may retract anything, and notes when the partition began. That requires changes after a
 * common log entry, and a winner that runs all tasks. A member that has restarted may not, as it does not know what it
 * has sent. Nor may it if either side was added to the cluster since the two last shared a view, as the leader may lack
 * the tasks. A leader with an incomplete log may have retracted the same events, and its tasks are then already past
 * our points. */
static bool may_retract(struct kap_replog *replog, const struct peer *leader, uint64_t common_index,
                        kap_position evaluates_after)
{
    if (!evaluates_after || replog->log.is_restarted || leader->listed_at > leader->view.confirmed_at ||
        leader->contact.status.is_incomplete || common_index == 0 || replog->log.last <= common_index ||
        !replog->input.reader.resubmits_after)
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

/* The leader makes the record itself for each event that it accepts. So it only needs the records of events that were
 * sent to an external endpoint. */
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

enum kap_replog_side kap_replog_get_side(const struct kap_replog *replog)
{
    size_t with_us = 1, missing = 0;
    if (replog->view.role == ROLE_FOLLOWER && replog->retraction.is_active)
        return KAP_REPLOG_LOSING;
    if (replog->view.role == ROLE_OUTSIDE ? replog->input.was_partitioned || replog->standing_back.is_active
                                          : replog->view.stronger_since != 0)
        return KAP_REPLOG_MINORITY;
    for (const struct peer *p = replog->peers; p < replog->peers + replog->npeers && replog->view.role != ROLE_OUTSIDE;
         p++) {
        const bool is_live = replog->now - p->contact.received_at < KAP_SILENCE_NS;
        if (!p->is_listed || !p->contact.process || p->contact.status.is_ready_to_leave ||
            peer_liveness(replog, p) == KAP_DOWN)
            continue;
        if (is_live && (view_has(replog, p->contact.process) || p->contact.status.role == ROLE_OUTSIDE))
            with_us++;
        else
            missing++;
    }
    return missing > with_us ? KAP_REPLOG_MINORITY : missing == with_us ? KAP_REPLOG_HALF : KAP_REPLOG_MAJORITY;
}
