/* Deliveries: how the leader accepts events, and has them sent to their handlers.
 *
 * lead.c owns the decision when a delivery of a pending event (pending.h) may start, and logs its result. route.c
 * owns the choice of the member that makes it: the leader delegates a delivery to a follower if it cannot reach the
 * handler's endpoint itself. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_DELIVERIES_H
#define KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_DELIVERIES_H

#include "protocol/replicated_log/internal/messages.h"
#include "protocol/replicated_log/internal/pending.h"

/* Collects the driver's decision about an event during the callback `accept`. */
struct kap_replog_handlers {
    struct kap_replog *replog;
    /* Interned names of the handlers that get the event. */
    const char **v;
    size_t n, cap;
    /* A silence mutes the event. */
    bool is_muted;
    /* Bytes with which the drivers of the followers apply the same decision. */
    struct kap_buf note;
};

/* A note for the leader to check whether deliveries of an alert can start, once the entry `index` is *committed*, which
 * means that enough members have it. */
struct scheduled_check {
    uint64_t index;
    struct alert_queue *alert_queue;
    int64_t scheduled_at;
};

/* A first-in, first-out queue of such checks. The waiting ones are `v[head]` to `v[n - 1]`. */
struct check_queue {
    struct scheduled_check *v;
    size_t head, n, cap;
};

/* The scheduling of deliveries (lead.c). */
struct lead {
    /* All members of the view have the log up to `stable_index`. Enough of them have it up to `committed_index` that
     * its events may be sent. */
    uint64_t stable_index, committed_index;
    /* When `committed_index` last advanced, or was found at the end of the log. */
    int64_t committed_at;
    /* Alerts to check: those with a new event or a delivery to retry, and those whose previous delivery has just
     * ended. */
    struct check_queue after_commit, after_delivery;
    /* Alerts whose events were pending when this member became the leader, or when its view shrank. They have their own
     * queue, so that new events do not wait for all of them. */
    struct check_queue backlog;
    /* Results of deliveries that ended here while this member did not lead, and that no leader has received yet. */
    struct late_result {
        struct kap_replog_key key;
        const char *handler;
        bool was_given_up;
    } * late;
    size_t nlate, late_cap;
    /* During lead_accept_for(), the only handlers that may get the event. Otherwise NULL. */
    const char *const *only_handlers;
    size_t nonly;
};

/* --- lead.c: accepting and delivering events --- */
/* Frees the queues of checks and the results that no leader has received. */
void lead_done(struct kap_replog *replog);
/* Does the same as lead_accept() for an event of a joining member. Of the handlers that the driver chooses, only those
 * among the `n` interned `handlers` get it. */
void lead_accept_for(struct kap_replog *replog, struct source *s, struct kap_replog_event *ev,
                     const struct event_report *report, const char *const *handlers, size_t n);
/* On the leader: has the driver choose the handlers of an event, appends it to the log, and schedules its deliveries.
 * Takes ownership of the decoded event. If a follower has offered the event, `from` is its process and `serial` the
 * number of the offer. Both are 0 for other events. */
void lead_accept(struct kap_replog *replog, struct source *s, struct kap_replog_event *ev,
                 const struct event_report *report, uint64_t from, uint64_t serial);
/* Returns the key of an event: a hash of its source (its alert node, series and event ID), data time, level and
 * `ev->nth`, which distinguishes events that are equal in the other three. */
struct kap_replog_key event_key(const struct kap_replog_event *ev);
/* Takes over all pending events and proposals when this member begins to lead. */
void lead_begin(struct kap_replog *replog);
/* Withdraws from the driver all deliveries that it has not sent yet. Deliveries that are delegated to followers
 * continue. */
void lead_pause(struct kap_replog *replog);
/* Schedules the deliveries again that lead_pause() has withdrawn. */
void lead_resume(struct kap_replog *replog);
/* Is called when the leader's view has changed and is cut off (view_is_cut_off()), so that the missing members may be
 * delivering too. Withdraws and reschedules the deliveries that were not sent yet. Those still in progress get
 * `was_sent_before_view`, so that a later merge does not count them as made by this side during the partition. */
void lead_split(struct kap_replog *replog);
/* Stops all deliveries of this member when it gives up the lead or its view. An attempt that has been sent already may
 * still succeed, and its result is then reported to the next leader. */
void lead_end(struct kap_replog *replog);
/* On the leader: computes how far the log is committed, trims it, and starts the deliveries that this allows. */
void lead_commit(struct kap_replog *replog);
/* Returns whether checks of alert queues are scheduled. No alert queue may be freed meanwhile. */
bool lead_has_checks(const struct kap_replog *replog);
/* Returns when lead_commit() can check the next alerts of `backlog` (struct lead). */
int64_t lead_deadline(const struct kap_replog *replog);
/* Accepts an event that a follower offers, or rejects it as old. */
void lead_on_offer(struct kap_replog *replog, struct peer *from, struct reader *r);
/* Handles a follower's report that it has finished a delivery. */
void lead_on_delivered(struct kap_replog *replog, const struct peer *from, struct reader *r);
/* Sends the result of a delivery to the leader, where lead_on_delivered() reads it. `gave_up` is true if the delivery
 * has failed for good, and false if the event was sent. */
void lead_send_result(struct peer *leader, struct kap_replog_key key, const char *handler, bool gave_up);
/* Handles the result of an attempt, for kap_replog_report_outcome(). The leader logs a final result, and another member
 * reports it to the leader. `handler` must be interned. Returns false if the delivery is no longer in progress here. */
bool lead_handle_outcome(struct kap_replog *replog, struct kap_replog_key key, const char *handler,
                         enum kap_delivery_verdict verdict);
/* Passes a delivery to this member's driver. Returns false if the event cannot be decoded. It then stays pending, for a
 * later release that can read it. */
bool lead_deliver(struct kap_replog *replog, struct pending_delivery *delivery);
/* Takes a delivery back from the driver, so that it waits again. Returns false if it is not in progress on this member,
 * or has been sent already. */
bool lead_withdraw(struct kap_replog *replog, struct pending_delivery *delivery);
/* Takes a delegated delivery back from the follower, and schedules it again. */
void lead_take_back(struct kap_replog *replog, struct pending_delivery *delivery);
/* Delivers the latest event of an alert once more after both sides of a partition have delivered events of it, as a
 * handler may have received an older event last. */
void lead_repeat(struct kap_replog *replog, struct alert_queue *aq);
/* On the leader: logs the event `given` as a repetition, and schedules its deliveries to the `n` handlers, for
 * kap_replog_notify(). Takes ownership of the decoded event. */
void lead_notify(struct kap_replog *replog, const struct kap_replog_event *given, const struct kap_str *handlers,
                 size_t n);
/* Appends the driver's current state of an alert to the log. `latest` identifies the event that has set the state. */
void lead_log_state(struct kap_replog *replog, struct alert_queue *aq, struct latest_event_state latest);
/* On the leader: ends the deliveries of an event as dropped, because a joining member has made them or they are out of
 * date. Those to the `n` interned handlers in `but` stay. An attempt that has been sent already is left to finish, and
 * is not retried. The event may be freed. */
void lead_drop_deliveries(struct kap_replog *replog, struct pending_event *e, const char *const *but, size_t n);
/* On the leader: checks the alert's waiting deliveries once the members know that its latest one has ended. Call it
 * after each change of its `delivered_index`, which holds them back until then. */
void lead_schedule_next_delivery(struct kap_replog *replog, struct alert_queue *aq);
/* Reports to a new leader the deliveries that have ended here, and whose results the log lacks. */
void lead_report_late(struct kap_replog *replog);
/* Saves the results of such deliveries for lead_report_late(). Call it before pending events are dropped. */
void lead_save_late(struct kap_replog *replog);

/* --- route.c: delegating deliveries to followers --- */
/* Delegates a delivery if a follower is known to reach its endpoint. Returns false if the leader has to deliver it. */
bool route_delegate(struct kap_replog *replog, struct pending_delivery *delivery);
/* Counts a failed attempt of the leader, and delegates the delivery after several. `is_unreached` means that the
 * attempt has waited in vain for a connection, which is enough by itself. */
void route_note_failure(struct kap_replog *replog, struct pending_delivery *delivery, bool is_unreached);
/* Returns whether another member would try the delivery if the endpoint refused it from this one. */
bool route_passes_on_refusal(struct kap_replog *replog, const struct pending_delivery *delivery);
/* Lets another member try a delivery that the endpoint has refused from this one. */
void route_note_refusal(struct kap_replog *replog, struct kap_replog_key key, struct kap_str handler);
/* Notes that the leader has reached the endpoint itself. */
void route_note_reached(struct kap_replog *replog, const struct pending_delivery *delivery);
/* Notes that a follower has made a delegated delivery, so that it gets the next ones too. */
void route_note_peer_reached(struct kap_replog *replog, const struct peer *from,
                             const struct pending_delivery *delivery);
/* On a follower: returns a delegated delivery to the leader after a failed attempt. */
void route_return_to_leader(struct kap_replog *replog, struct pending_delivery *delivery);
/* On a follower: returns a delivery that the driver has dropped. As a result, the leader would take it for a success.
 */
void route_return_dropped(struct kap_replog *replog, struct pending_delivery *delivery);
/* On a follower: handles PART_DELIVER by starting the delivery. Otherwise it responds that the delivery has ended here
 * already, or that it cannot be made. */
void route_on_deliver(struct kap_replog *replog, struct peer *from, struct reader *r);
/* On the leader: handles PART_DELIVERY_FAILED by taking the delivery back, and scheduling it again. */
void route_on_failed(struct kap_replog *replog, const struct peer *from, struct reader *r);
/* Takes back the deliveries of followers that are no longer in the view. */
void route_members_changed(struct kap_replog *replog);
/* Takes back the deliveries of a member that has joined again, as it has forgotten them. */
void route_member_joined(struct kap_replog *replog, const struct peer *p);

#endif
