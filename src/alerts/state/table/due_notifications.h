/* Decides which notifications are due. Each destination of a row has an entry in the row's notification log
 * (nflog_entry.h), and the leader takes the same three steps for each of them, whatever the occasion:
 *
 * 1. It finds what the destination *should have*: the alert's level, and a reminder once `repeat` has passed.
 * 2. It compares that with what the destination is known to have, or is being sent: kap_due_lacks().
 * 3. If they differ, it derives the next request. It waits while something holds the notification back, skips what the
 *    handler's settings exclude, and otherwise queues the present state.
 *
 * Waiting records nothing, so the difference remains until a later comparison removes it. The occasions are a new event
 * (due_events.c), and reconciling the row after a timer or in the sweep (reconcile.c). An escalation only says whose
 * turn it is (contacts.c), and a handler with `group` compares all alerts of a group together (group_flush.c).
 *
 * A destination is *pinned* if it keeps incidents, like PagerDuty, or is a person's contact. It gets the recovery of
 * what it was sent even if the row is muted or the handler is gone (due_recoveries.c), unless another alert holds
 * its incident (slots.h).
 *
 * This header declares what the files of these rules share. table_internal.h declares what the rest of the table calls,
 * and defines the other terms. All functions run with the lock of the topics held. */
#ifndef KAP_ALERTS_STATE_DUE_NOTIFICATIONS_H
#define KAP_ALERTS_STATE_DUE_NOTIFICATIONS_H

#include "alerts/state/table/table_internal.h"

static inline bool kap_handler_is_pinned(const struct kap_handler *h)
{
    return h->destination.options != NULL;
}

/* Returns whether the handler gets every event (`deliver: all`, or an internal handler), and not just the latest
 * state. */
static inline bool kap_handler_gets_every_event(const struct kap_handler *h)
{
    return h->type->internal || h->rules.deliver < KAP_DELIVER_NEWEST;
}

/* --- due_notifications.c: the three steps. `h` is NULL for a destination that no handler has any more. --- */
/* Returns whether the handler can be sent this event directly. A handler that escalates normally notifies people
 * through escalation.c. A backtest has no schedules, so there it counts the events that it would escalate. */
bool kap_due_is_candidate(const struct kap_topics *ts, const struct kap_handler *h, const struct kap_event *ev);
/* Returns whether the handler is sent the level of the row. The others are sent the latest event of any source, which
 * is what the topic shows. */
bool kap_due_follows_row(struct kap_reconcile *v, struct kap_handler *h);
/* Returns whether a mute or the handler's hours make a notification with this level wait. */
bool kap_due_is_held_back(struct kap_reconcile *v, const struct kap_handler *h, enum kap_level level);
/* Returns the next request for a destination that should have `wanted`. It changes no entry. */
enum kap_request kap_due_derive_request(struct kap_reconcile *v, const struct kap_nflog_entry *r, struct kap_handler *h,
                                        struct kap_wanted wanted);
/* Takes all three steps for one destination, and sets the row's timer for its next reminder. */
void kap_due_update_destination(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h);

/* --- nflog_lookup.c: the entry of a handler --- */
/* Returns where the handler sends the alert. For a pinned handler with templates in its options, that depends on the
 * event. */
struct kap_destination kap_due_get_destination(struct kap_reconcile *v, const struct kap_handler *h);
/* Returns whether the entry's handler was removed or has another address now. Entries of handlers with `group` are left
 * to groups.c. */
bool kap_nflog_is_orphan(const struct kap_active_alert *o, const struct kap_nflog_entry *r);
/* Returns whether the handler needs no new entry, because its `match` is for alerts with other tags. Otherwise each row
 * of a topic with a handler for each service would have an entry for all of them. */
bool kap_due_can_omit_entry(const struct kap_active_alert *o, const struct kap_handler *h, const struct kap_event *ev,
                            bool is_muted);

/* --- due_recoveries.c: the recoveries of pinned destinations --- */
/* Returns whether a destination that lacks the recovery has to wait, needs none from this row, or is sent it. */
enum kap_request kap_due_derive_recovery(struct kap_reconcile *v, const struct kap_nflog_entry *r,
                                         const struct kap_handler *h);
/* Brings a pinned destination of an ended row up to date. */
void kap_due_reconcile_recovery(struct kap_reconcile *v, struct kap_nflog_entry *r);

#endif
