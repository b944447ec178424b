/* Makes all changes to the state of a notification log entry. nflog_entry.h lists the states and their rules. */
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

static bool is_contact(const struct kap_nflog_entry *entry)
{
    return kap_is_contact(kap_sym_str(entry->handler));
}

struct kap_incident_key kap_nflog_get_key(const struct kap_nflog_entry *entry)
{
    const uint64_t bits = entry->thread & HOLDS_KEY ? entry->thread : 0;
    return (struct kap_incident_key){ (uint32_t)bits, (bits & HAS_PLAIN_KEY_TOO) != 0 };
}

bool kap_nflog_share_incident(const struct kap_nflog_entry *a, const struct kap_nflog_entry *b)
{
    return a->destination.address == b->destination.address &&
           kap_nflog_get_key(a).suffix == kap_nflog_get_key(b).suffix;
}

int64_t kap_nflog_get_result_time(const struct kap_nflog_entry *entry)
{
    return entry->queued_ns + entry->result_delay * RESULT_DELAY_UNIT_NS;
}

bool kap_nflog_is_of_contact(const struct kap_nflog_entry *entry, uint64_t key)
{
    return is_contact(entry) && kap_contact_make_key(kap_sym_str(entry->handler), entry->destination) == key;
}

static bool may_be_unanswered(const struct kap_nflog_entry *entry)
{
    return entry->listed_result == KAP_RESULT_REFUSED || entry->listed_result == KAP_RESULT_NONE;
}

bool kap_nflog_is_legal(const struct kap_nflog_entry *entry)
{
    return (!entry->is_acknowledged || entry->was_acknowledged) &&
           (!entry->is_to_former_address || entry->is_from_reconcile) &&
           (!entry->is_unanswered || may_be_unanswered(entry)) && entry->listed_result != KAP_RESULT_QUEUED &&
           (!entry->nunanswered || is_contact(entry));
}

/* --- Creating and copying --- */

void kap_nflog_init(struct kap_nflog_entry *entry, const struct kap_sym *handler, struct kap_destination to)
{
    *entry = (struct kap_nflog_entry){ .handler = handler, .destination = to };
}

void kap_nflog_load(struct kap_nflog_entry *entry, const struct kap_nflog_entry *stored)
{
    *entry = *stored;
    entry->was_acknowledged |= entry->is_acknowledged; /* A stored entry may have only the second flag. */
    entry->is_from_reconcile |= entry->is_to_former_address;
    if (entry->listed_result == KAP_RESULT_QUEUED)
        entry->listed_result = KAP_RESULT_NONE;
    entry->is_unanswered &= may_be_unanswered(entry);
    if (entry->nunanswered && !is_contact(entry))
        entry->nunanswered = 0;
    assert(kap_nflog_is_legal(entry));
}

void kap_nflog_assume_sent(struct kap_nflog_entry *entry, enum kap_level level, bool is_open, int64_t queued_ns)
{
    entry->level = entry->confirmed_level = level;
    entry->is_open = is_open;
    entry->queued_ns = queued_ns;
}

void kap_nflog_inherit_incident(struct kap_nflog_entry *entry, const struct kap_nflog_entry *other)
{
    assert(other->is_open);
    kap_nflog_assume_sent(entry, other->level, true, other->queued_ns);
    if (other->thread & HOLDS_KEY)
        entry->thread = other->thread;
    entry->is_acknowledged = other->is_acknowledged;
    entry->was_acknowledged = other->was_acknowledged;
    /* If the other handler has yet to open a new incident after an acknowledgement, that duty is inherited too. */
    entry->is_uncertain |= other->was_acknowledged && other->is_uncertain;
}

void kap_nflog_note_regrouped(struct kap_nflog_entry *entry, enum kap_level sent)
{
    entry->level = sent;
    entry->is_open = entry->is_uncertain = sent != KAP_LEVEL_OK;
}

/* --- Changes of the row --- */

void kap_nflog_note_level_change(struct kap_nflog_entry *entry)
{
    entry->listed_result = KAP_RESULT_NONE;
}

/* An entry stays whole if its destination still has to be sent something. If a pinned handler's recovery is still
 * pending, its entry keeps only the levels that may be open there. */
bool kap_nflog_begin_episode(struct kap_nflog_entry *entry)
{
    const bool is_pending = kap_nflog_is_pending(entry);
    const uint64_t key = entry->thread & HOLDS_KEY ? entry->thread : 0;
    entry->thread = key;
    entry->announced_by = 0;
    /* A contact that has refused the recovery is tried again, also if the escalation continues its round. */
    if (entry->result == KAP_RESULT_REFUSED && is_contact(entry))
        entry->handler_version = 0;
    if (entry->level != KAP_LEVEL_OK || entry->is_open || entry->is_uncertain ||
        (entry->is_from_reconcile && is_pending))
        return true;
    const unsigned open_levels = is_pending && entry->destination.options ? kap_nflog_get_levels(entry) : 0;
    const bool was_acknowledged = entry->was_acknowledged;
    kap_nflog_init(entry, entry->handler, entry->destination);
    entry->thread = key;
    entry->was_acknowledged = was_acknowledged;
    entry->possible_levels = open_levels & ALL_LEVELS;
    /* An acknowledged incident that was not resolved, as with noRecoveries(), has to be replaced. */
    return was_acknowledged || ((open_levels || (key && is_pending)) && !is_contact(entry));
}

void kap_nflog_note_missed_event(struct kap_nflog_entry *entry)
{
    entry->is_out_of_date = true;
}

void kap_nflog_compare_level(struct kap_nflog_entry *entry, enum kap_level row_level)
{
    entry->is_out_of_date = entry->level != row_level;
}

void kap_nflog_note_up_to_date(struct kap_nflog_entry *entry, enum kap_level level, enum kap_level row_level)
{
    entry->is_acknowledged &= entry->level == level;
    entry->level = level;
    entry->is_out_of_date = entry->is_uncertain = false;
    entry->is_open &= row_level != KAP_LEVEL_OK;
}

void kap_nflog_note_member_up_to_date(struct kap_nflog_entry *entry, enum kap_level row_level)
{
    entry->level = row_level;
    entry->is_out_of_date = entry->is_uncertain = false;
    entry->is_open = row_level != KAP_LEVEL_OK;
    if (entry->result == KAP_RESULT_REFUSED)
        kap_nflog_forget_refusal(entry);
}

void kap_nflog_note_renewal(struct kap_nflog_entry *entry, bool makes_calls)
{
    assert(entry->is_open);
    entry->is_uncertain = entry->is_out_of_date = true;
    entry->is_acknowledged = false;
    entry->listed_result = KAP_RESULT_NONE;
    if (makes_calls)
        entry->confirmed_level = KAP_LEVEL_OK;
}

/* --- Notifications --- */

void kap_nflog_set_key(struct kap_nflog_entry *entry, struct kap_incident_key key)
{
    assert(key.suffix);
    entry->thread = HOLDS_KEY | (key.has_plain_too ? HAS_PLAIN_KEY_TOO : 0) | key.suffix;
}

static void set_latest_notification(struct kap_nflog_entry *entry, const struct kap_queued_notification *n)
{
    entry->queued_ns = n->queued_ns;
    entry->tag = n->tag;
    entry->handler_version = n->handler_version;
    entry->result = n->is_internal ? KAP_RESULT_NONE : KAP_RESULT_QUEUED;
    entry->is_from_reconcile = n->cause != KAP_CAUSE_NEW_EVENT;
    entry->is_to_former_address = n->cause == KAP_CAUSE_FORMER_DESTINATION;
}

void kap_nflog_note_queued(struct kap_nflog_entry *entry, const struct kap_queued_notification *n,
                           enum kap_level row_level)
{
    kap_nflog_note_queued_again(entry, n->level, row_level);
    set_latest_notification(entry, n);
}

void kap_nflog_note_group_queued(struct kap_nflog_entry *entry, const struct kap_queued_notification *n)
{
    assert(n->cause != KAP_CAUSE_NEW_EVENT);
    kap_nflog_note_member_up_to_date(entry, n->level);
    set_latest_notification(entry, n);
}

void kap_nflog_note_queued_again(struct kap_nflog_entry *entry, enum kap_level level, enum kap_level row_level)
{
    entry->is_open |= level != KAP_LEVEL_OK;
    kap_nflog_note_up_to_date(entry, level, row_level);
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

/* Records that `level` is the last one that has reached the destination. */
static void set_arrived_level(struct kap_nflog_entry *entry, enum kap_level level)
{
    entry->level = entry->confirmed_level = level;
    entry->is_open = level != KAP_LEVEL_OK;
}

bool kap_nflog_note_listed_result(struct kap_nflog_entry *entry, const struct kap_notification_result *n,
                                  enum kap_level row_level)
{
    /* The receipt of a failed call may overtake the result that the service has accepted the call. */
    if (entry->is_unanswered && entry->result == KAP_RESULT_REFUSED)
        return false;
    if (n->level != row_level || n->result == KAP_RESULT_NONE || entry->listed_result == KAP_RESULT_SENT ||
        entry->listed_result == n->result)
        return false;
    set_listed_result(entry, n->result, n->wall_ns);
    return true;
}

/* The present `confirmed_level` is added too, so that it is remembered if it changes without a successful delivery. */
static void add_possible_levels(struct kap_nflog_entry *entry, unsigned levels)
{
    entry->possible_levels = (kap_nflog_get_known_levels(entry) | levels) & ALL_LEVELS;
}

static bool may_have_other_level(const struct kap_nflog_entry *entry)
{
    return kap_nflog_get_known_levels(entry) != 1U << entry->confirmed_level;
}

/* Takes back what the latest notification was expected to change, because it has ended without a success. */
static void fall_back_to_results(struct kap_nflog_entry *entry)
{
    set_arrived_level(entry, entry->confirmed_level);
    entry->is_uncertain |= may_have_other_level(entry);
}

static void note_success(struct kap_nflog_entry *entry, const struct kap_notification_result *n)
{
    entry->confirmed_level = n->level;
    entry->possible_levels = 0;
    entry->was_acknowledged = entry->is_acknowledged = entry->is_acknowledged && n->level != KAP_LEVEL_OK;
}

static void note_refusal(struct kap_nflog_entry *entry, enum kap_level level)
{
    entry->is_unanswered = false;
    fall_back_to_results(entry);
    /* Somebody else may close an incident whose recovery was refused, so the next alert has to be sent. */
    entry->is_uncertain |= level == KAP_LEVEL_OK && entry->is_open && entry->destination.options;
}

/* A notification from reconciling may be a reminder, which is due again although the destination has its level. */
static void note_drop(struct kap_nflog_entry *entry)
{
    if (entry->is_from_reconcile) {
        entry->is_uncertain = true;
        return;
    }
    fall_back_to_results(entry);
    entry->is_out_of_date = true;
}

bool kap_nflog_note_result(struct kap_nflog_entry *entry, const struct kap_notification_result *n)
{
    if (n->tag == KAP_TAG_ACKNOWLEDGEMENT) {
        if (n->result == KAP_RESULT_NONE && entry->is_acknowledged)
            kap_nflog_note_unknown_acknowledgement(entry);
        return n->result == KAP_RESULT_NONE;
    }
    if (n->result == KAP_RESULT_SENT)
        note_success(entry, n);
    /* A result may come that the entry does not expect: after a merge or a change of the handler's address, or because
     * events of different series have equal tags. Only the last one shows which level the destination has. */
    const bool is_final = n->result != KAP_RESULT_RETRYING && !n->has_successor && !kap_nflog_is_pending(entry);
    const bool is_unexpected = is_final && entry->confirmed_level != entry->level &&
                               (n->result == KAP_RESULT_SENT || entry->result == KAP_RESULT_SENT);
    entry->is_uncertain |= is_unexpected;
    if (entry->tag != n->tag || !kap_nflog_is_pending(entry))
        return is_unexpected;
    entry->result = n->result;
    if (kap_is_contact(n->handler) && n->result != KAP_RESULT_RETRYING)
        set_result_time(entry, n->wall_ns);
    if (n->result == KAP_RESULT_REFUSED)
        note_refusal(entry, n->level);
    else if (n->result == KAP_RESULT_NONE)
        note_drop(entry);
    return entry->is_uncertain || n->result == KAP_RESULT_REFUSED || n->result == KAP_RESULT_NONE;
}

void kap_nflog_note_accepted(struct kap_nflog_entry *entry, enum kap_level level, enum kap_level row_level,
                             int64_t wall_ns)
{
    entry->result = KAP_RESULT_SENT;
    set_arrived_level(entry, level);
    if (level == row_level)
        set_listed_result(entry, KAP_RESULT_SENT, wall_ns);
}

void kap_nflog_note_late_arrival(struct kap_nflog_entry *entry, enum kap_level level)
{
    add_possible_levels(entry, 1U << level);
    if (kap_nflog_is_pending(entry))
        return;
    set_arrived_level(entry, level);
    entry->is_out_of_date = true;
}

void kap_nflog_forget_refusal(struct kap_nflog_entry *entry)
{
    assert(entry->result == KAP_RESULT_REFUSED);
    entry->result = KAP_RESULT_NONE;
}

/* --- Unknown outcomes --- */

void kap_nflog_note_unknown_level(struct kap_nflog_entry *entry)
{
    entry->is_uncertain = true;
}

void kap_nflog_note_possible_levels(struct kap_nflog_entry *entry, unsigned levels)
{
    add_possible_levels(entry, levels);
    entry->is_uncertain |= !kap_nflog_is_pending(entry) && may_have_other_level(entry);
}

void kap_nflog_note_lost_delivery(struct kap_nflog_entry *entry)
{
    assert(kap_nflog_is_pending(entry));
    add_possible_levels(entry, 1U << entry->level);
    entry->result = KAP_RESULT_NONE;
    note_drop(entry);
}

void kap_nflog_note_unknown_outcome(struct kap_nflog_entry *entry)
{
    assert(kap_nflog_is_pending(entry));
    entry->is_uncertain = true;
    entry->result = KAP_RESULT_NONE;
}

void kap_nflog_note_stale_page(struct kap_nflog_entry *entry)
{
    assert(is_contact(entry) && kap_nflog_is_pending(entry));
    entry->is_uncertain |= entry->is_open;
    entry->is_open = false;
    entry->level = KAP_LEVEL_OK;
    entry->result = KAP_RESULT_NONE;
}

/* --- Calls and SMS --- */

void kap_nflog_note_unanswered(struct kap_nflog_entry *entry, enum kap_miss miss, int64_t wall_ns)
{
    assert(entry->is_open);
    set_listed_result(entry, KAP_RESULT_REFUSED, wall_ns);
    entry->is_unanswered = true;
    entry->is_undeliverable = miss == KAP_MISS_UNDELIVERABLE;
    entry->was_picked_up = miss == KAP_MISS_NO_KEY;
    if (!is_contact(entry))
        return;
    entry->result = KAP_RESULT_REFUSED;
    set_arrived_level(entry, KAP_LEVEL_OK);
    entry->nunanswered += entry->nunanswered < UNANSWERED_MAX;
    set_result_time(entry, wall_ns);
}

void kap_nflog_forget_unanswered(struct kap_nflog_entry *entry)
{
    entry->nunanswered = 0;
}

/* --- Acknowledgements --- */

void kap_nflog_note_acknowledged(struct kap_nflog_entry *entry)
{
    assert(entry->is_open);
    entry->is_acknowledged = entry->was_acknowledged = true;
}

void kap_nflog_note_acknowledgement_ended(struct kap_nflog_entry *entry)
{
    entry->is_acknowledged = false;
}

void kap_nflog_note_unknown_acknowledgement(struct kap_nflog_entry *entry)
{
    entry->is_acknowledged = false;
    entry->was_acknowledged = entry->is_uncertain = true;
}

void kap_nflog_note_stale_incident(struct kap_nflog_entry *entry)
{
    assert(entry->is_open);
    entry->was_acknowledged = true;
}
