/* An entry of a row's notification log: what one destination was last sent about the row, and with which result.
 * active_alert.h defines the terms. A destination without an entry counts as having the level OK.
 *
 * Any file may read an entry, but only nflog_entry.c changes its bit fields (scripts/check-layers). The other files
 * decide what happens, and record that with one of the functions below.
 *
 * The state answers four questions, which are independent of each other.
 *
 * 1. What has the destination been sent?
 *      level   is_open
 *      OK      no       Nothing, or the recovery.
 *      not OK  yes      The alert. It gets a recovery.
 *      not OK  no       Nothing, because the handler's `match` excludes the alert.
 *      OK      yes      The recovery of one source, while another source with the same event ID keeps the row open.
 * 2. Does reconciling have to look at it?
 *      is_out_of_date   It has missed an event. It is sent the present state if that differs from `level`.
 *      is_uncertain     `level` may be wrong. It is sent the present state in any case.
 *    Both may be set, and both end when the destination is up to date.
 * 3. What became of the latest notification? `result` goes from NONE to QUEUED, perhaps to RETRYING, and then to SENT,
 *    to REFUSED, or back to NONE if the notification is dropped or lost. A new notification may replace one in any
 *    state.
 * 4. Does the service regard its incident as acknowledged? `was_acknowledged` says so, and `is_acknowledged` adds that
 *    the acknowledgement still applies.
 *
 * `level` is what the destination will have if all goes well. What it is *known* to have follows from results alone:
 * a success sets `confirmed_level`, and an attempt that may have arrived adds to `possible_levels`. A notification that
 * is refused or dropped confirms nothing, and the entry then falls back to what is known.
 *
 * An entry is *legal* if these rules hold. Each function below keeps them, and the table asserts them whenever a row
 * has changed:
 * - `is_acknowledged` requires `was_acknowledged`.
 * - `is_to_former_address` requires `is_from_reconcile`, since no new event goes to a former destination.
 * - `is_unanswered` requires that `listed_result` is REFUSED, or NONE after a change of the row's level.
 * - `listed_result` is never QUEUED, because only attempts are listed.
 * - `nunanswered` is 0 unless the entry is that of a contact.
 *
 * Threads: an entry belongs to its active alert, and has the same lock. */
#ifndef KAP_ALERTS_STATE_NFLOG_ENTRY_H
#define KAP_ALERTS_STATE_NFLOG_ENTRY_H

#include "alerts/notify/handler_instance.h"
#include "alerts/state/listing/list.h"

struct kap_notification_result;

struct kap_nflog_entry {
    /* ID of the handler or contact. */
    const struct kap_sym *handler;
    /* Where the handler sent to. Its `options` are set only if it is pinned. */
    struct kap_destination destination;
    /* Wall-clock time at which the latest notification was queued, or 0. */
    int64_t queued_ns;
    /* Wall-clock time of `listed_result`. */
    int64_t listed_result_ns;
    /* The service's ID of the thread in which the messages of this episode are, or 0 (threads.h). For a service with
     * incidents it holds their key instead, which kap_nflog_get_key() reads. */
    uint64_t thread;
    /* Identifies the latest notification, so that its result can be matched (kap_notification_tag()). */
    uint32_t tag;
    /* Hash of the handler's options at the latest notification. */
    uint32_t handler_version;
    /* Level that was last sent, or last skipped because the handler's `match` excluded it. */
    enum kap_level level : 2;
    /* Level of the latest notification that the endpoint accepted. */
    enum kap_level confirmed_level : 2;
    /* Result of the latest notification. */
    enum kap_send_result result : 3;
    /* Result that the list of alerts shows: that of the first notification since the row's level changed. */
    enum kap_send_result listed_result : 3;
    /* Applies if `listed_result` is REFUSED: the service had accepted the call or SMS, but could not reach the
     * person. */
    bool is_unanswered : 1;
    /* The destination was sent the open alert, but not yet its recovery. */
    bool is_open : 1;
    /* The destination has missed an event, for example while the row was muted. */
    bool is_out_of_date : 1;
    /* The destination may have another level than `level`, for example after a lost delivery or a partition. */
    bool is_uncertain : 1;
    /* The latest notification was caused by reconciling the row, and not by a new event. */
    bool is_from_reconcile : 1;
    /* The latest notification went to a destination that the handler no longer has. */
    bool is_to_former_address : 1;
    /* The destination was sent an acknowledgement, and has accepted no alert since, so its incident pages nobody. */
    bool was_acknowledged : 1;
    /* The destination was sent the acknowledgement of the alert at `level`. */
    bool is_acknowledged : 1;
    /* Bits (1 << level) of further levels that may have reached the destination since its last successful delivery. */
    unsigned possible_levels : 4;
    /* Number of calls or SMS that have not reached the person since the contact's turn came. It stops at 7. */
    unsigned nunanswered : 3;
    /* The latest of them failed in the phone network, and not because the person was away or busy. */
    bool is_undeliverable : 1;
    /* The latest of them was picked up, so the person may have heard it. */
    bool was_picked_up : 1;
    /* A hash of the person whose acknowledgement was announced to the destination, or 0 (announcements.h). */
    uint16_t announced_by;
    /* For a contact, the time from `queued_ns` to the final result. kap_nflog_get_result_time() reads it. */
    uint16_t result_delay;
};

/* The key under which a destination's incident is open (incident_keys.h). */
struct kap_incident_key {
    /* What follows the event ID in the key, or 0 for the plain key. */
    uint32_t suffix;
    /* The plain key may have been used instead, as on the other side of a partition, so the recovery has to close both.
     */
    bool has_plain_too;
};

/* --- Reading --- */

/* Returns whether the entry's latest notification is still queued or being retried. */
static inline bool kap_nflog_is_pending(const struct kap_nflog_entry *entry)
{
    return entry->result == KAP_RESULT_QUEUED || entry->result == KAP_RESULT_RETRYING;
}

/* Returns the bits (1 << level) of the levels above OK at which the alert may be open at the destination. Pending
 * notifications do not count. */
static inline unsigned kap_nflog_get_levels(const struct kap_nflog_entry *entry)
{
    return (entry->possible_levels | 1U << entry->confirmed_level) & ~(1U << KAP_LEVEL_OK);
}

/* Returns the bits of all levels that the destination may have, including OK. Pending notifications do not count. */
static inline unsigned kap_nflog_get_known_levels(const struct kap_nflog_entry *entry)
{
    return entry->possible_levels | 1U << entry->confirmed_level;
}

/* Returns whether the destination may have the open alert, or is about to get it. */
static inline bool kap_nflog_may_be_open(const struct kap_nflog_entry *entry)
{
    return entry->is_open || kap_nflog_get_levels(entry) || kap_nflog_is_pending(entry);
}

struct kap_incident_key kap_nflog_get_key(const struct kap_nflog_entry *entry);
/* Returns whether two entries with the same event ID stand for one incident at their service. */
bool kap_nflog_share_incident(const struct kap_nflog_entry *a, const struct kap_nflog_entry *b);
/* Returns when a contact's latest notification got its final result. The time is rounded down to a tenth of a second,
 * and is at most 54 minutes after `queued_ns`. */
int64_t kap_nflog_get_result_time(const struct kap_nflog_entry *entry);
/* Returns whether the entry is that of a contact with this key (kap_contact_make_key()). */
bool kap_nflog_is_of_contact(const struct kap_nflog_entry *entry, uint64_t key);
/* Returns whether the entry follows the rules at the top of this file. */
bool kap_nflog_is_legal(const struct kap_nflog_entry *entry);

/* --- Creating and copying --- */
/* Makes the entry that of a destination that was sent nothing yet. */
void kap_nflog_init(struct kap_nflog_entry *entry, const struct kap_sym *handler, struct kap_destination to);
/* Replaces the entry by one from the disk or from another member. That may be old or damaged, so what is not legal in
 * it is corrected. */
void kap_nflog_load(struct kap_nflog_entry *entry, const struct kap_nflog_entry *stored);
/* Records that the destination is assumed to have accepted `level` at `queued_ns`, although the entry has no such
 * notification. `is_open` is false if its handler has skipped the alert. */
void kap_nflog_assume_sent(struct kap_nflog_entry *entry, enum kap_level level, bool is_open, int64_t queued_ns);
/* Records that the destination has the open alert and its acknowledgement from another handler, whose entry is
 * `other`. */
void kap_nflog_inherit_incident(struct kap_nflog_entry *entry, const struct kap_nflog_entry *other);
/* Records in a new entry that the destination was sent this level in another group. It then gets the recovery even if
 * the alert ends before the new group's first message. */
void kap_nflog_note_regrouped(struct kap_nflog_entry *entry, enum kap_level sent);

/* --- Changes of the row --- */
/* Records that the row has another level, for which no result is listed yet. */
void kap_nflog_note_level_change(struct kap_nflog_entry *entry);
/* Prepares the entry for a new episode of its row. Returns false if the entry is no longer needed. */
bool kap_nflog_begin_episode(struct kap_nflog_entry *entry);
/* Records that the destination has missed an event. */
void kap_nflog_note_missed_event(struct kap_nflog_entry *entry);
/* Makes the entry out of date if it has another level than the row, and up to date otherwise. An uncertain entry stays
 * uncertain. */
void kap_nflog_compare_level(struct kap_nflog_entry *entry, enum kap_level row_level);
/* Records that the destination needs no notification of `level`. */
void kap_nflog_note_up_to_date(struct kap_nflog_entry *entry, enum kap_level level, enum kap_level row_level);
/* Does the same for a member of a group, which always follows the level of its row. */
void kap_nflog_note_member_up_to_date(struct kap_nflog_entry *entry, enum kap_level row_level);
/* Records that an open alert counts as a new one, and is due again. With `makes_calls`, the destination also counts as
 * not called yet, because nobody is called twice about one level (pages.h). */
void kap_nflog_note_renewal(struct kap_nflog_entry *entry, bool makes_calls);

/* --- Notifications --- */

/* A notification that has just been queued. */
struct kap_queued_notification {
    enum kap_level level;
    /* Whether a new event or reconciling has caused it. A recovery for a former destination comes from reconciling. */
    enum { KAP_CAUSE_NEW_EVENT, KAP_CAUSE_RECONCILE, KAP_CAUSE_FORMER_DESTINATION } cause;
    /* The handler is an internal one, which reports no result. */
    bool is_internal;
    /* The entry has fields with the same names. */
    int64_t queued_ns;
    uint32_t tag, handler_version;
};

/* Records the key of the destination's incident. It must have a suffix, and lasts as long as the entry. */
void kap_nflog_set_key(struct kap_nflog_entry *entry, struct kap_incident_key key);
/* Records that the notification of a single alert was queued. */
void kap_nflog_note_queued(struct kap_nflog_entry *entry, const struct kap_queued_notification *n,
                           enum kap_level row_level);
/* Records that a group's message was queued, which lists the row with the level in `n`. */
void kap_nflog_note_group_queued(struct kap_nflog_entry *entry, const struct kap_queued_notification *n);
/* Records that an event was queued again while the entry's notification is pending, whose result still counts. */
void kap_nflog_note_queued_again(struct kap_nflog_entry *entry, enum kap_level level, enum kap_level row_level);

/* --- Results --- */
/* Updates the result that the list of alerts shows, and returns whether it changed. The first success at a level is
 * kept, whereas a failure may be replaced by a success. */
bool kap_nflog_note_listed_result(struct kap_nflog_entry *entry, const struct kap_notification_result *n,
                                  enum kap_level row_level);
/* Records the result of the latest or an earlier notification. Returns true if the row has to be reconciled. */
bool kap_nflog_note_result(struct kap_nflog_entry *entry, const struct kap_notification_result *n);
/* Records that the destination has accepted `level` at `wall_ns`, from a dead letter or from converted data. */
void kap_nflog_note_accepted(struct kap_nflog_entry *entry, enum kap_level level, enum kap_level row_level,
                             int64_t wall_ns);
/* Records that a former leader's notification of `level` has arrived, perhaps after the entry's own. A pending one will
 * arrive later still, so the destination is then not out of date. */
void kap_nflog_note_late_arrival(struct kap_nflog_entry *entry, enum kap_level level);
/* Records that a refusal no longer holds the destination back, because the handler or the row has changed, or
 * the next reminder is due. */
void kap_nflog_forget_refusal(struct kap_nflog_entry *entry);

/* --- Unknown outcomes --- */
/* Records that the destination may have another level than the entry says. */
void kap_nflog_note_unknown_level(struct kap_nflog_entry *entry);
/* Records that the levels with these bits (1 << level) may have reached the destination too. If one of them is not the
 * confirmed level, and no notification is pending that will overwrite it, the entry becomes uncertain. */
void kap_nflog_note_possible_levels(struct kap_nflog_entry *entry, unsigned levels);
/* Records that the pending notification is in no outbox any more. It may or may not have arrived. */
void kap_nflog_note_lost_delivery(struct kap_nflog_entry *entry);
/* Records that the result of the pending notification will never reach this entry. */
void kap_nflog_note_unknown_outcome(struct kap_nflog_entry *entry);
/* Records that a contact's pending page belongs to an earlier episode. The contact counts as not paged, but gets the
 * recovery, as the page may have arrived. */
void kap_nflog_note_stale_page(struct kap_nflog_entry *entry);

/* --- Calls and SMS --- */
/* Records that the service had accepted a call or SMS about the open alert, but has not reached the person. A contact
 * then counts as not notified. For the handler of a topic only the listed result changes. */
void kap_nflog_note_unanswered(struct kap_nflog_entry *entry, enum kap_miss miss, int64_t wall_ns);
/* Starts to count the contact's unanswered calls anew. */
void kap_nflog_forget_unanswered(struct kap_nflog_entry *entry);

/* --- Acknowledgements --- */
/* Records that the acknowledgement was queued for the destination's open incident. */
void kap_nflog_note_acknowledged(struct kap_nflog_entry *entry);
/* Records that the acknowledgement no longer applies. The incident stays acknowledged at the service. */
void kap_nflog_note_acknowledgement_ended(struct kap_nflog_entry *entry);
/* Records that the service may or may not have an acknowledgement. It is sent the present one again, or else the alert
 * in a new incident. */
void kap_nflog_note_unknown_acknowledgement(struct kap_nflog_entry *entry);
/* Records that the open incident would page nobody again, because somebody may have acknowledged it at the service, or
 * because the service merges a further page into it. The next notification replaces it. */
void kap_nflog_note_stale_incident(struct kap_nflog_entry *entry);

#endif
