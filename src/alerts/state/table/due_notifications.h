/* The rules that decide which notifications are due to a handler. Each decision is recorded in the row's *notification
 * log*, which has an entry (`r`) for each destination (nflog_entry.h). A destination is *pinned* if it keeps incidents,
 * like PagerDuty, or is a person's contact. active_alert.h and table_internal.h define the other terms.
 *
 * The first of these rules that applies decides:
 * 1. A pinned destination that was sent the alert is sent the recovery, even if the row is muted or the handler was
 *    changed or removed. The recovery waits for other alerts with the same event ID that are open there.
 * 2. While the row is muted, or outside the handler's hours, the handler is sent nothing and becomes *out of date*.
 * 3. A handler is sent each new event that it matches, but not the recovery of an alert that it has missed. While
 * another source keeps the row open, only a handler that gets every event is sent a recovery.
 * 4. After its endpoint has refused a notification, a handler is sent only new events until its next reminder is due,
 *    or its definition or the configuration of its service changes.
 * 5. A handler that is out of date, and has or may have another level, is sent the present state.
 * 6. A handler with `repeat` is sent an open alert again after that time.
 *
 * Without muting and refusals, only rule 3 applies to handlers with `deliver: all`, which is how Kapacitor 1.5.7 treats
 * every handler. For a handler with `group`, groups.c and group_flush.c apply the rules to all alerts of a group
 * together.
 *
 * The leader applies the rules at three occasions:
 * - A new event arrives, and rules 1 to 3 decide who gets it (due_events.c).
 * - The latest event is repeated after a partition, under rules 2 and 3 (due_events.c).
 * - A row is reconciled, which sends what the rules still require without an event (due_reconcile.c).
 *
 * This header declares what the files of these rules share. table_internal.h declares what the rest of the table calls.
 * All functions run with the lock of the topics held. */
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

/* --- due_notifications.c: conditions that all three occasions use, and queueing --- */
/* Returns whether the handler can be sent this event directly. A handler that escalates normally notifies people
 * through escalation.c. A backtest has no schedules, so there it counts the events that it would escalate. */
bool kap_due_is_candidate(const struct kap_topics *ts, const struct kap_handler *h, const struct kap_event *ev);
/* Returns whether a handler gets a recovery, given whether its `match` accepts it. It gets none if it missed the alert.
 * With `always-end`, it gets one for each alert that it was sent. */
bool kap_due_should_send_recovery(const struct kap_nflog_entry *r, const struct kap_handler *h, bool matches);
/* Returns whether a handler that gets only the newest state must not be sent the row's latest event, because that is
 * the recovery of one source and another one keeps the row open. A chat would end on "Resolved" otherwise. The recovery
 * stands if the handler's `match` excludes that other source at every level, as its end would not be sent. */
bool kap_due_skips_partial_recovery(struct kap_reconcile *v, struct kap_handler *h);
/* Returns whether the handler is sent the level of the row. The others are sent the latest event of any source, which
 * is what the topic shows. `h` is NULL for a former destination. */
bool kap_due_follows_row(struct kap_reconcile *v, struct kap_handler *h);
/* Returns the event that reconciling sends to the handler. It is valid until kap_reconcile_done(). */
struct kap_event *kap_due_get_event_to_send(struct kap_reconcile *v, struct kap_handler *h);
/* Returns whether a refusal still holds the destination back (rule 4), and sets the row's timer for its next reminder.
 * `h` is NULL for a former destination, which gets none. */
bool kap_due_waits_after_refusal(struct kap_reconcile *v, const struct kap_nflog_entry *r, const struct kap_handler *h);
/* Sends the row's level to a pinned destination that no handler of its topic has. */
void kap_due_send_to_former(struct kap_reconcile *v, struct kap_nflog_entry *r, enum kap_level previous);
/* Records that the new event was queued for the handler. */
void kap_due_record_event(struct kap_topics *ts, const struct kap_new_event *e, struct kap_nflog_entry *r,
                          const struct kap_handler *h);

/* --- nflog_lookup.c: the entry of a handler --- */
/* Returns where the handler sends this event. For a pinned handler with templates in its options, that depends on the
 * event. */
struct kap_destination kap_due_get_destination(struct kap_topics *ts, const struct kap_handler *h,
                                               const struct kap_event *ev);
/* Returns whether the entry's handler was removed or has another address now. Entries of handlers with `group` are left
 * to groups.c. */
bool kap_nflog_is_orphan(const struct kap_active_alert *o, const struct kap_nflog_entry *r);
/* Returns the existing entry for the handler and destination, even after a rename or a change of address, or NULL. */
struct kap_nflog_entry *kap_due_find_entry(const struct kap_active_alert *o, struct kap_nflog_pass *pass,
                                           const struct kap_handler *h, struct kap_destination to);
/* Returns the entry for the handler and destination, and creates it if necessary. A destination that is new to a row
 * that `was_open` has missed the start of the alert. So it is out of date, unless its handler gets every event. */
struct kap_nflog_entry *kap_due_ensure_entry(struct kap_active_alert *o, struct kap_nflog_pass *pass,
                                             const struct kap_handler *h, struct kap_destination to, bool was_open);
/* Returns whether the handler needs no new entry, because its `match` is for alerts with other tags. Otherwise each row
 * of a topic with a handler for each service would have an entry for all of them.
 *
 * An entry matters if the handler is changed so that it matches. Without one, a handler that gets only the latest state
 * would count as new. So such handlers keep their entries while the log has space for all. Beyond that, their entries
 * would displace those of the handlers that were sent the alert. The first entry shows that the topic had handlers. */
bool kap_due_can_omit_entry(const struct kap_active_alert *o, const struct kap_handler *h, const struct kap_event *ev,
                            bool is_muted);
/* Copies the state of another entry that has already sent the present level to the same pinned address into the unused
 * entry `r`. So a new handler for that destination does not send the alert again. */
void kap_due_inherit_entry(struct kap_active_alert *o, struct kap_nflog_entry *r);
/* Returns where the handler would send the row's alert now. */
struct kap_destination kap_due_get_present_destination(struct kap_reconcile *v, const struct kap_handler *h);

/* --- due_recoveries.c: rule 1 --- */
/* Returns whether another alert with this event ID is open in the entry's incident. The service has one incident for an
 * event ID, whichever topics and tasks report it, so only the last row sends the recovery. `o` is NULL if the row has
 * no active alert. */
bool kap_due_is_open_elsewhere(const struct kap_topics *ts, const struct kap_active_alert *o, struct kap_str id,
                               const struct kap_nflog_entry *r);
/* Returns whether the entry shares its incident with another open alert, and only further results will show which of
 * them has to close it. `h` is NULL if the handler no longer exists. */
bool kap_due_is_sharing_undecided(const struct kap_topics *ts, const struct kap_active_alert *o,
                                  const struct kap_nflog_entry *r, const struct kap_handler *h);
/* Returns whether a pinned destination has to be sent the recovery `ev`. `h` is NULL if the handler no longer
 * exists. */
bool kap_due_needs_recovery(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_nflog_entry *r,
                            struct kap_handler *h, const struct kap_event *ev);
/* Sends the recovery that is due to a pinned destination, or records that it needs none. Nothing happens after a
 * refusal, or while the entry's page stands for an ongoing storm (storms.c). */
void kap_due_reconcile_recovery(struct kap_reconcile *v, struct kap_nflog_entry *r);

#endif
