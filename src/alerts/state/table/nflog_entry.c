/* Makes all changes to the state of a notification log entry, which nflog_entry.h describes. */
#include "alerts/state/table/nflog_entry.h"

#include "alerts/notify/destination.h"
#include "alerts/state/table/table.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <assert.h>

#define RESULT_DELAY_UNIT_NS (100 * KAP_MS)
enum { ALL_LEVELS = 0xf, UNANSWERED_MAX = 7 };
/* Flags in an entry's `thread`, above the 32 bits of a key's suffix. No service's ID of a thread has the first. */
#define HOLDS_KEY (UINT64_C(1) << 63)
#define HAS_PLAIN_KEY_TOO (UINT64_C(1) << 32)

/* --- Reading --- */

bool kap_nflog_is_contact(const struct kap_nflog_entry *entry)
{
    return kap_is_contact(kap_sym_str(entry->handler));
}

struct kap_incident_key kap_nflog_get_key(const struct kap_nflog_entry *entry)
{
    const uint64_t bits = entry->thread & HOLDS_KEY ? entry->thread : 0;
    return (struct kap_incident_key){ (uint32_t)bits, (bits & HAS_PLAIN_KEY_TOO) != 0 };
}

int64_t kap_nflog_get_result_time(const struct kap_nflog_entry *entry)
{
    return entry->queued_ns + entry->result_delay * RESULT_DELAY_UNIT_NS;
}

bool kap_nflog_is_of_contact(const struct kap_nflog_entry *entry, uint64_t key)
{
    return kap_nflog_is_contact(entry) && kap_contact_make_key(kap_sym_str(entry->handler), entry->destination) == key;
}

/* --- Decisions --- */

/* An acknowledgement applies to one level only. */
static void prepare_level(struct kap_nflog_entry *entry, enum kap_level level)
{
    if (entry->incident == KAP_INCIDENT_ACKNOWLEDGED && kap_nflog_get_handled_level(entry) != level)
        entry->incident = KAP_INCIDENT_STALE;
    entry->is_skipped = entry->is_due_again = false;
}

void kap_nflog_note_request(struct kap_nflog_entry *entry, enum kap_level level, enum kap_request_cause cause)
{
    prepare_level(entry, level);
    entry->requested_level = level;
    entry->cause = cause;
    entry->result = KAP_RESULT_QUEUED;
}

void kap_nflog_note_skipped(struct kap_nflog_entry *entry, enum kap_level level)
{
    prepare_level(entry, level);
    entry->is_skipped = true;
    entry->skipped_level = level;
    if (entry->result == KAP_RESULT_REFUSED && entry->requested_level == level)
        entry->result = KAP_RESULT_NONE;
}

void kap_nflog_forget_skipped(struct kap_nflog_entry *entry)
{
    entry->is_skipped = false;
}

void kap_nflog_make_due_again(struct kap_nflog_entry *entry)
{
    entry->is_due_again = true;
}

void kap_nflog_set_incident(struct kap_nflog_entry *entry, enum kap_incident_state state)
{
    entry->incident = state;
}

void kap_nflog_note_new_incident(struct kap_nflog_entry *entry)
{
    entry->is_due_again &= entry->incident == KAP_INCIDENT_PAGING;
    entry->incident = entry->incident == KAP_INCIDENT_PAGING ? KAP_INCIDENT_PAGING : KAP_INCIDENT_STALE;
}

void kap_nflog_set_key(struct kap_nflog_entry *entry, struct kap_incident_key key)
{
    assert(key.suffix);
    entry->thread = HOLDS_KEY | (key.has_plain_too ? HAS_PLAIN_KEY_TOO : 0) | key.suffix;
}

void kap_nflog_forget_listed_result(struct kap_nflog_entry *entry)
{
    entry->listed_result = KAP_RESULT_NONE;
}

void kap_nflog_forget_unanswered(struct kap_nflog_entry *entry)
{
    entry->nunanswered = 0;
}

/* A recovery that is on its way may close the incident at any moment, so the old level is no longer certain. An
 * acknowledged incident that was not resolved, as with noRecoveries(), has to be replaced. */
bool kap_nflog_begin_episode(struct kap_nflog_entry *entry)
{
    entry->thread = entry->thread & HOLDS_KEY ? entry->thread : 0;
    entry->announced_by = 0;
    if (entry->result == KAP_RESULT_REFUSED)
        entry->result = KAP_RESULT_NONE;
    if (!kap_nflog_has_level(entry, KAP_LEVEL_OK))
        return true;
    if (kap_nflog_is_pending(entry)) {
        kap_nflog_note_possible_levels(entry, 0); /* The confirmed level remains a possible one. */
        entry->confirmed_level = KAP_LEVEL_OK;
        return true;
    }
    *entry = (struct kap_nflog_entry){ entry->handler, entry->destination, entry->thread, .incident = entry->incident };
    return entry->incident != KAP_INCIDENT_PAGING;
}

void kap_nflog_init(struct kap_nflog_entry *entry, const struct kap_sym *handler, struct kap_destination to)
{
    *entry = (struct kap_nflog_entry){ .handler = handler, .destination = to };
}

void kap_nflog_copy(struct kap_nflog_entry *entry, const struct kap_nflog_entry *from)
{
    const struct kap_nflog_entry own = *entry;
    *entry = *from;
    entry->handler = own.handler;
    entry->destination = own.destination;
}

/* --- Attempts with an unknown outcome --- */

void kap_nflog_note_possible_levels(struct kap_nflog_entry *entry, unsigned levels)
{
    entry->is_skipped &= kap_nflog_is_pending(entry) || (levels & ~kap_nflog_get_known_levels(entry)) == 0;
    entry->possible_levels = (kap_nflog_get_known_levels(entry) | levels) & ALL_LEVELS;
}

/* Ends the pending request without a success. What was skipped since has relied on it. The known levels show whether an
 * event is still needed, but not whether a reminder or a new incident is. People may acknowledge or close an incident
 * whose recovery was refused, so the next alert has to replace it. */
static void fail_request(struct kap_nflog_entry *entry, enum kap_send_result result)
{
    assert(kap_nflog_is_pending(entry));
    const bool is_refused = result == KAP_RESULT_REFUSED, is_recovery = entry->requested_level == KAP_LEVEL_OK;
    entry->result = result;
    entry->is_skipped = false;
    entry->is_unanswered &= !is_refused;
    entry->is_due_again |= !is_refused && entry->cause != KAP_CAUSE_NEW_EVENT;
    if (kap_nflog_is_open(entry) &&
        (is_recovery ? is_refused && entry->destination.options : entry->incident == KAP_INCIDENT_STALE))
        kap_nflog_doubt_acknowledgement(entry);
}

void kap_nflog_note_lost_request(struct kap_nflog_entry *entry)
{
    if (!kap_nflog_is_pending(entry))
        return;
    kap_nflog_note_possible_levels(entry, 1U << entry->requested_level);
    fail_request(entry, KAP_RESULT_NONE);
}

void kap_nflog_doubt_acknowledgement(struct kap_nflog_entry *entry)
{
    entry->incident = KAP_INCIDENT_STALE;
    entry->is_due_again = true;
    kap_nflog_note_possible_levels(entry, 0);
}

/* --- Results --- */

static void set_listed_result(struct kap_nflog_entry *entry, enum kap_send_result result, int64_t wall_ns)
{
    assert(result != KAP_RESULT_QUEUED);
    entry->listed_result = result;
    entry->listed_result_ns = wall_ns;
    entry->is_unanswered = false;
}

static void set_result_time(struct kap_nflog_entry *entry, int64_t wall_ns)
{
    const int64_t delay = wall_ns > entry->queued_ns ? (wall_ns - entry->queued_ns) / RESULT_DELAY_UNIT_NS : 0;
    entry->result_delay = (uint16_t)KAP_MIN(delay, (int64_t)INT16_MAX); /* The encoding has 15 bits. */
}

/* The provider's report that a call has failed may overtake its response that it has accepted the call. */
static bool has_receipt(const struct kap_nflog_entry *entry)
{
    return entry->is_unanswered && entry->result == KAP_RESULT_REFUSED;
}

bool kap_nflog_note_listed_result(struct kap_nflog_entry *entry, const struct kap_notification_result *n,
                                  enum kap_level row_level)
{
    if (has_receipt(entry) || n->level != row_level || n->result == KAP_RESULT_NONE ||
        entry->listed_result == KAP_RESULT_SENT || entry->listed_result == n->result)
        return false;
    set_listed_result(entry, n->result, n->wall_ns);
    return true;
}

/* Returns whether a success has closed or replaced an incident that had stopped paging. It has not if a doubt has
 * arisen since its request, which leaves possible levels. Nor does the page of an ended alert replace anything. */
static bool has_renewed_incident(const struct kap_nflog_entry *entry, enum kap_level level, bool is_latest)
{
    if (entry->incident != KAP_INCIDENT_STALE)
        return level == KAP_LEVEL_OK;
    return !entry->is_due_again && (is_latest || (!entry->possible_levels &&
                                                  (level == KAP_LEVEL_OK || entry->requested_level != KAP_LEVEL_OK)));
}

static void confirm_level(struct kap_nflog_entry *entry, enum kap_level level, bool is_latest)
{
    if (has_renewed_incident(entry, level, is_latest))
        entry->incident = KAP_INCIDENT_PAGING;
    entry->is_skipped &= kap_nflog_is_pending(entry);
    entry->confirmed_level = level;
    entry->possible_levels = 0;
}

/* Returns whether the result of an acknowledgement leaves the incident in another state than the entry has. If
 * another alert has replaced the incident meanwhile, a late acknowledgement stops the new incident. The entry needs no
 * correction if a request follows, or if it is that of a contact, whose next page waits for its turn. */
static bool contradicts_incident(const struct kap_nflog_entry *entry, enum kap_send_result result)
{
    if (entry->incident == KAP_INCIDENT_ACKNOWLEDGED)
        return result == KAP_RESULT_NONE;
    return result == KAP_RESULT_SENT && kap_nflog_is_open(entry) && !kap_nflog_is_pending(entry) &&
           !kap_nflog_is_contact(entry);
}

void kap_nflog_note_result(struct kap_nflog_entry *entry, const struct kap_notification_result *n)
{
    const bool is_latest = entry->tag == n->tag, is_success = n->result == KAP_RESULT_SENT;
    if (n->tag == KAP_TAG_ACKNOWLEDGEMENT && contradicts_incident(entry, n->result))
        kap_nflog_doubt_acknowledgement(entry);
    if (n->tag == KAP_TAG_ACKNOWLEDGEMENT || (is_latest && has_receipt(entry)))
        return;
    if (is_success) /* A repetition has the tag of the request before it. */
        confirm_level(entry, n->level, is_latest && !n->has_successor);
    /* The event of a source with a less severe level has replaced the one with the row's level. */
    if (n->result == KAP_RESULT_NONE && n->level == entry->skipped_level && n->level > entry->requested_level)
        entry->is_skipped = false;
    /* Events of different series may have equal tags, so an earlier one may have been taken for the latest request. */
    if (!is_latest && n->has_successor && entry->result == KAP_RESULT_SENT && n->level != entry->requested_level)
        entry->result = KAP_RESULT_QUEUED;
    if (!is_latest || !(is_success || kap_nflog_is_pending(entry)))
        return;
    if (n->result == KAP_RESULT_NONE && n->has_successor) /* An earlier request is still on its way. */
        kap_nflog_note_possible_levels(entry, 1U << n->level);
    if (kap_nflog_is_contact(entry) && n->result != KAP_RESULT_RETRYING)
        set_result_time(entry, n->wall_ns);
    if (is_success || n->result == KAP_RESULT_RETRYING)
        entry->result = n->result;
    else
        fail_request(entry, n->result);
}

void kap_nflog_note_unanswered(struct kap_nflog_entry *entry, enum kap_miss miss, int64_t wall_ns)
{
    assert(kap_nflog_is_open(entry));
    set_listed_result(entry, KAP_RESULT_REFUSED, wall_ns);
    entry->is_unanswered = true;
    entry->miss = miss;
    if (!kap_nflog_is_contact(entry))
        return;
    entry->result = KAP_RESULT_REFUSED;
    confirm_level(entry, KAP_LEVEL_OK, true);
    entry->nunanswered += entry->nunanswered < UNANSWERED_MAX;
    set_result_time(entry, wall_ns);
}

void kap_nflog_note_arrival(struct kap_nflog_entry *entry, enum kap_level level)
{
    entry->requested_level = level;
    entry->result = KAP_RESULT_SENT;
    confirm_level(entry, level, true);
}
