/* An entry of a row's notification log: the record of one destination. It has two parts.
 *
 * - The latest *request* says what was asked of the destination, and what has become of that.
 * - The *known levels* are those that the destination may have. They follow from attempts and results alone. A success
 *   leaves only its own level, and an attempt that may have arrived adds one. A request that is queued, refused or
 *   dropped changes nothing, so nothing has to be taken back.
 *
 * Whether something is due is not recorded. It follows from comparing the entry with its row (due_notifications.h).
 * A destination without an entry has the level OK. active_alert.h defines the other terms.
 *
 * Any file may read an entry, but only nflog_entry.c changes its bit fields, and only results confirm a level.
 * scripts/check-layers enforces both. Threads: an entry belongs to its active alert, and has the same lock. */
#ifndef KAP_ALERTS_STATE_NFLOG_ENTRY_H
#define KAP_ALERTS_STATE_NFLOG_ENTRY_H

#include "alerts/notify/handler_instance.h"
#include "alerts/state/listing/list.h"

struct kap_notification_result;

/* Why a request was made. One for a destination that its handler no longer has always comes from reconciling. */
enum kap_request_cause { KAP_CAUSE_NEW_EVENT, KAP_CAUSE_RECONCILE, KAP_CAUSE_FORMER_DESTINATION };

/* The state of an open incident at a service such as PagerDuty. */
enum kap_incident_state {
    KAP_INCIDENT_PAGING,       /* The incident pages people. */
    KAP_INCIDENT_ACKNOWLEDGED, /* The service was asked to stop, and that acknowledgement still applies. */
    KAP_INCIDENT_STALE,        /* The incident may page nobody any more, so the next page has to replace it. */
};

struct kap_nflog_entry {
    /* ID of the handler or contact. */
    const struct kap_sym *handler;
    /* Where the handler sends to. Its `options` are set only if it is pinned. */
    struct kap_destination destination;
    /* The service's ID of the thread in which the messages of this episode are, or 0 (threads.h). For a service with
     * incidents it holds their key instead, which kap_nflog_get_key() reads. */
    uint64_t thread;
    /* Wall-clock time of `listed_result`. */
    int64_t listed_result_ns;

    /* --- The latest request --- */
    /* Wall-clock time at which it was queued, or at which its latest reminder was skipped. It is 0 without either. */
    int64_t queued_ns;
    /* The hash by which its result is recognized (kap_notification_tag()), and one of the handler's options. */
    uint32_t tag, handler_version;
    enum kap_level requested_level : 2;
    enum kap_request_cause cause : 2;
    /* A request goes from QUEUED, perhaps through RETRYING, to SENT, or to REFUSED if it is given up, as after
     * most 4xx responses. A dropped one has NONE. */
    enum kap_send_result result : 3;
    /* The row has reached `skipped_level` since, and the handler's settings keep that from the destination. */
    bool is_skipped : 1;
    enum kap_level skipped_level : 2;
    /* The destination needs a further request although it may have the row's level, as for a new outage. */
    bool is_due_again : 1;

    /* --- What is known --- */
    /* Level of the latest request that has succeeded. */
    enum kap_level confirmed_level : 2;
    /* Bits (1 << level) of further levels that may have arrived since. */
    unsigned possible_levels : 4;
    enum kap_incident_state incident : 2;
    /* Result that the list of alerts shows: that of the first attempts since the row's level changed. */
    enum kap_send_result listed_result : 3;
    /* The listed result is a refusal because the service accepted a call or SMS that did not reach its person. */
    bool is_unanswered : 1;
    /* Number of such misses since the contact's turn came, up to 7, and the reason of the latest one. */
    unsigned nunanswered : 3;
    enum kap_miss miss : 2;
    /* A hash of the person whose acknowledgement was announced to the destination, or 0 (announcements.h). */
    uint16_t announced_by;
    /* For a contact, the time from `queued_ns` to the final result. kap_nflog_get_result_time() reads it. */
    uint16_t result_delay;
};

/* The key under which a destination's incident is open (incident_keys.h). */
struct kap_incident_key {
    /* The number that follows the event ID in the key, or 0 for the plain key. */
    uint32_t suffix;
    /* The plain key may have been used instead, as on the other side of a partition, so the recovery closes both. */
    bool has_plain_too;
};

/* --- Reading --- */

/* Returns whether the latest request is still queued or being retried. */
static inline bool kap_nflog_is_pending(const struct kap_nflog_entry *entry)
{
    return entry->result == KAP_RESULT_QUEUED || entry->result == KAP_RESULT_RETRYING;
}

/* Returns the bits (1 << level) of the known levels. */
static inline unsigned kap_nflog_get_known_levels(const struct kap_nflog_entry *entry)
{
    return entry->possible_levels | 1U << entry->confirmed_level;
}

/* Returns those of the known levels that are not OK. */
static inline unsigned kap_nflog_get_open_levels(const struct kap_nflog_entry *entry)
{
    return kap_nflog_get_known_levels(entry) & ~(1U << KAP_LEVEL_OK);
}

/* Returns the level that the destination has once its pending request has arrived. */
static inline enum kap_level kap_nflog_get_expected_level(const struct kap_nflog_entry *entry)
{
    return kap_nflog_is_pending(entry) ? entry->requested_level : entry->confirmed_level;
}

/* Returns the bit of the level that may be on its way, or 0. The level `previous` may precede a pending recovery. */
static inline unsigned kap_nflog_get_pending_levels(const struct kap_nflog_entry *entry, enum kap_level previous)
{
    return kap_nflog_is_pending(entry) ? 1U << (entry->requested_level ? entry->requested_level : previous) : 0;
}

/* Returns the level that the entry has last dealt with, by a request or by skipping it. */
static inline enum kap_level kap_nflog_get_handled_level(const struct kap_nflog_entry *entry)
{
    return entry->is_skipped ? entry->skipped_level : kap_nflog_get_expected_level(entry);
}

/* Returns whether the destination has the alert or is being sent it, and is owed its recovery. */
static inline bool kap_nflog_is_open(const struct kap_nflog_entry *entry)
{
    return kap_nflog_get_expected_level(entry) != KAP_LEVEL_OK && kap_nflog_get_handled_level(entry) != KAP_LEVEL_OK;
}

/* Returns whether the destination needs a request, whichever level the row has. */
static inline bool kap_nflog_is_uncertain(const struct kap_nflog_entry *entry)
{
    return entry->is_due_again || (!entry->is_skipped && !kap_nflog_is_pending(entry) &&
                                   kap_nflog_get_known_levels(entry) != 1U << entry->confirmed_level);
}

static inline bool kap_nflog_may_be_open(const struct kap_nflog_entry *entry)
{
    return kap_nflog_is_open(entry) || kap_nflog_is_uncertain(entry);
}

/* Returns whether the destination needs nothing while the row has this level. */
static inline bool kap_nflog_has_level(const struct kap_nflog_entry *entry, enum kap_level level)
{
    return kap_nflog_get_handled_level(entry) == level && !kap_nflog_is_uncertain(entry);
}

struct kap_incident_key kap_nflog_get_key(const struct kap_nflog_entry *entry);
/* Returns when a contact's latest request got its final result. The time is rounded down to a tenth of a second, and is
 * at most 54 minutes after `queued_ns`. */
int64_t kap_nflog_get_result_time(const struct kap_nflog_entry *entry);
/* These two return whether the entry is that of any contact, and of one with this key (kap_contact_make_key()). */
bool kap_nflog_is_contact(const struct kap_nflog_entry *entry);
bool kap_nflog_is_of_contact(const struct kap_nflog_entry *entry, uint64_t key);

/* --- Decisions, which confirm nothing --- */

/* Records a request, which replaces the latest one. The caller sets its tag, its time and the handler's version. */
void kap_nflog_note_request(struct kap_nflog_entry *entry, enum kap_level level, enum kap_request_cause cause);
/* Records that the destination is not to be sent this level. */
void kap_nflog_note_skipped(struct kap_nflog_entry *entry, enum kap_level level);
void kap_nflog_forget_skipped(struct kap_nflog_entry *entry);
/* Makes a further request due, whatever the destination has. */
void kap_nflog_make_due_again(struct kap_nflog_entry *entry);
void kap_nflog_set_incident(struct kap_nflog_entry *entry, enum kap_incident_state state);
/* Records that another alert makes the incident page again, so that an acknowledgement would have to be sent anew. */
void kap_nflog_note_new_incident(struct kap_nflog_entry *entry);
/* Records the key of the destination's incident. It must have a suffix, and lasts as long as the entry. */
void kap_nflog_set_key(struct kap_nflog_entry *entry, struct kap_incident_key key);
/* Records that the row has another level or begins anew, or the entry another address, so no result is listed. */
void kap_nflog_forget_listed_result(struct kap_nflog_entry *entry);
/* Starts to count the contact's unanswered calls anew. */
void kap_nflog_forget_unanswered(struct kap_nflog_entry *entry);
/* Prepares the entry for a new episode of its row. Returns false if the entry is no longer needed. */
bool kap_nflog_begin_episode(struct kap_nflog_entry *entry);
/* Makes the entry that of a destination that was sent nothing yet. */
void kap_nflog_init(struct kap_nflog_entry *entry, const struct kap_sym *handler, struct kap_destination to);
/* Replaces the entry by one that was stored, or that another handler has for the same destination. */
void kap_nflog_copy(struct kap_nflog_entry *entry, const struct kap_nflog_entry *from);

/* --- Attempts with an unknown outcome --- */

/* Records that the levels with these bits (1 << level) may have reached the destination too. */
void kap_nflog_note_possible_levels(struct kap_nflog_entry *entry, unsigned levels);
/* Records that the entry will get no result for its pending request, if it has one. The request may have arrived. */
void kap_nflog_note_lost_request(struct kap_nflog_entry *entry);
/* Records that the service may or may not have an acknowledgement. It is sent the present one again, or else the alert
 * in a new incident. */
void kap_nflog_doubt_acknowledgement(struct kap_nflog_entry *entry);

/* --- Results --- */

/* Updates the result that the list of alerts shows, and returns whether it changed. The first success at a level is
 * kept, whereas a failure may be replaced by a success. */
bool kap_nflog_note_listed_result(struct kap_nflog_entry *entry, const struct kap_notification_result *n,
                                  enum kap_level row_level);
/* Records the result of the latest or an earlier request, or of a dead letter that was replayed. */
void kap_nflog_note_result(struct kap_nflog_entry *entry, const struct kap_notification_result *n);
/* Records that the service had accepted a call or SMS about the open alert, but has not reached the person. A contact
 * then counts as not notified. For the handler of a topic only the listed result changes. */
void kap_nflog_note_unanswered(struct kap_nflog_entry *entry, enum kap_miss miss, int64_t wall_ns);
/* Records a success for which there is no result: that of an internal handler, or one in converted data. */
void kap_nflog_note_arrival(struct kap_nflog_entry *entry, enum kap_level level);

#endif
