/* Merges two versions of the same row of the alert table, one from each side of a partition. It combines their
 * notification logs (what each destination was sent) and their escalations, which active_alert.h describes. If it is
 * unclear what a destination has received, the destination is notified once too often rather than not at all. */
#include "alerts/state/table/active_alert.h"

#include "alerts/notify/destination.h"
#include "alerts/state/grouping/groups.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* Returns the bits of all levels that may have reached the entry's destination, including that of a pending
 * notification. */
static unsigned get_possible_levels(const struct kap_nflog_entry *entry)
{
    return entry->possible_levels | (kap_nflog_is_pending(entry) ? 1U << entry->level : 0);
}

/* Returns whether the destination ends up with their notification, if both sides have queued different ones. */
static bool is_theirs_last(const struct kap_nflog_entry *ours, const struct kap_nflog_entry *theirs)
{
    /* Both sides have queued the same level independently, for example when a silence ended, and our notification has
     * arrived. */
    if (ours->level == theirs->level && ours->confirmed_level == ours->level && !kap_nflog_is_pending(ours) &&
        kap_nflog_is_pending(theirs))
        return false;
    /* The other side of the partition has queued an outdated level. The merge drops that notification if it is unsent,
     * and otherwise our pending one follows it. A pinned destination becomes uncertain instead, and is sent the present
     * level. */
    if (ours->level != theirs->level && !ours->destination.options && !ours->is_out_of_date &&
        (theirs->result != KAP_RESULT_SENT || kap_nflog_is_pending(ours)))
        return false;
    return theirs->queued_ns > ours->queued_ns;
}

/* Records that a pinned or grouped destination may have whatever either side has sent or tried, since their order is
 * unknown. */
static void unite_results(struct kap_nflog_entry *entry, const struct kap_nflog_entry *ours,
                          const struct kap_nflog_entry *theirs)
{
    kap_nflog_note_possible_levels(entry, get_possible_levels(ours) | get_possible_levels(theirs));
    if (ours->is_open != theirs->is_open || (ours->is_open && ours->level != theirs->level))
        kap_nflog_note_unknown_level(entry);
    if (ours->is_acknowledged != theirs->is_acknowledged || ours->was_acknowledged != theirs->was_acknowledged)
        kap_nflog_note_unknown_acknowledgement(entry);
}

/* Keeps a key with a suffix that either side has chosen, and records whether the other one has used the plain key. */
static void unite_keys(struct kap_nflog_entry *entry, const struct kap_nflog_entry *ours,
                       const struct kap_nflog_entry *theirs)
{
    const struct kap_nflog_entry *other = kap_nflog_get_key(ours).suffix ? theirs : ours;
    const struct kap_incident_key other_key = kap_nflog_get_key(other);
    struct kap_incident_key key = kap_nflog_get_key(other == ours ? theirs : ours);
    key.has_plain_too |= other_key.suffix ? other_key.has_plain_too : kap_nflog_may_be_open(other);
    if (key.suffix)
        kap_nflog_set_key(entry, key);
}

/* Merges the other version's entry into the notification log. With `prefer_theirs`, only the other version has changed,
 * and its entry wins. With `both_changed`, the later notification wins, and a pinned destination becomes uncertain if
 * the two sides have sent it different things. */
static void merge_nflog_entry(struct kap_active_alert *alert, const struct kap_nflog_entry *theirs, bool prefer_theirs,
                              bool both_changed)
{
    struct kap_nflog_entry *entry = kap_nflog_find(alert, theirs->handler, theirs->destination.address);
    const bool is_new = !entry;
    if (is_new)
        entry = kap_nflog_add(alert, theirs->handler, theirs->destination);
    const struct kap_nflog_entry ours = *entry;
    const bool is_same = !is_new && ours.tag == theirs->tag && ours.level == theirs->level;
    /* If both entries describe the same notification, the one that has its result is kept. */
    if (is_same ? kap_nflog_is_pending(&ours) && !kap_nflog_is_pending(theirs) && theirs->result != KAP_RESULT_NONE
                : is_new || prefer_theirs || (both_changed && is_theirs_last(&ours, theirs)))
        kap_nflog_load(entry, theirs);
    if (both_changed)
        unite_keys(entry, &ours, theirs);
    const bool is_grouped = kap_nflog_is_grouped(alert, entry);
    /* The destination is not pinned. The replicated log usually sends it the newest event again if that is needed.
     * Otherwise reconciling does, if the other side has left it with another level. That includes an alert that has
     * begun and ended in a silence on this side. If this side has no entry any more, it has sent the recovery. */
    if (!entry->destination.options) {
        const enum kap_level level = alert->state->level;
        const bool may_be_due = both_changed && (level != KAP_LEVEL_OK || !is_new);
        if ((may_be_due && entry->level != level && entry->result == KAP_RESULT_SENT) ||
            (entry->level != alert->level && (ours.is_out_of_date || theirs->is_out_of_date)))
            kap_nflog_note_missed_event(entry);
        /* A refusal has changed nothing there, so the destination may have what either side has sent. */
        if (both_changed && !is_new && entry->result == KAP_RESULT_REFUSED && theirs->result == KAP_RESULT_SENT)
            kap_nflog_note_possible_levels(entry, 1U << theirs->confirmed_level);
        /* One side's message with this recovery may resolve the group after the other's has listed a further alert.
         * With news, the row causes another message if the group has open alerts. */
        if (is_grouped && both_changed && !is_new && alert->level == KAP_LEVEL_OK && entry->queued_ns)
            kap_nflog_note_missed_event(entry);
        /* The log repeats only events, and not what reconciling has sent. */
        if (!is_grouped && (ours.is_from_reconcile || theirs->is_from_reconcile) && ours.possible_levels &&
            theirs->possible_levels)
            kap_nflog_note_possible_levels(entry, ours.possible_levels | theirs->possible_levels);
        if (!is_grouped)
            return;
    }
    if (both_changed && !is_new && ours.queued_ns && theirs->queued_ns)
        unite_results(entry, &ours, theirs);
    if (entry->level != alert->level)
        kap_nflog_note_missed_event(entry);
}

/* Resets a contact's pending page that belongs to an earlier episode of the alert. The side that was cut off continued
 * to escalate that episode after it had ended, but could send nothing. These people must not be paged for the present
 * episode before their turn. They do get its recovery, as the old page may have arrived after all. */
static void reset_stale_page(struct kap_nflog_entry *entry)
{
    if (kap_is_contact(kap_sym_str(entry->handler)) && kap_nflog_is_pending(entry) &&
        entry->confirmed_level == KAP_LEVEL_OK)
        kap_nflog_note_stale_page(entry);
}

/* Records that an incident from an earlier episode may be closed, or that its group has listed the recovery. The side
 * that has seen that episode end keeps no record of its recovery. */
static void doubt_earlier_incident(const struct kap_active_alert *alert, struct kap_nflog_entry *entry)
{
    if (entry->is_open && (entry->destination.options || kap_nflog_is_grouped(alert, entry)) &&
        !kap_is_contact(kap_sym_str(entry->handler)) && entry->queued_ns < alert->timestamps.began_ns)
        kap_nflog_note_unknown_level(entry);
}

/* Returns whether escalation `a` is ahead of `b`: in a later round, at a later step, or begun earlier. */
static bool is_further(const struct kap_escalation *a, const struct kap_escalation *b)
{
    if (a->round != b->round)
        return a->round > b->round;
    return a->step != b->step ? a->step > b->step : a->round_ns < b->round_ns;
}

/* Takes over the other version's escalation if it is ahead, or if the row has none for its schedule. */
static void merge_escalation(struct kap_active_alert *alert, const struct kap_escalation *theirs)
{
    struct kap_escalation *e = kap_escalation_find(alert, kap_sym_str(theirs->schedule));
    if (!e)
        e = kap_escalation_add(alert, theirs->schedule);
    else if (!is_further(theirs, e))
        return;
    if (!e)
        return;
    const int64_t our_round_ns = e->round == theirs->round ? e->round_ns : INT64_MAX;
    *e = *theirs;
    /* Each side has notified the people of this round after its own start of the round. The earlier start is kept, so
     * that all these notifications count. */
    const int64_t by_ms = our_round_ns < e->round_ns ? (e->round_ns - our_round_ns) / KAP_MS : 0;
    e->round_ns = KAP_MIN(e->round_ns, our_round_ns);
    for (size_t i = 1; i <= e->step; i++) /* The steps keep their absolute times. */
        e->steps_ms[i] = (uint32_t)KAP_MIN(e->steps_ms[i] + by_ms, (int64_t)UINT32_MAX);
}

/* Keeps the earlier of each pair of timestamps. Both sides have recorded the same changes at slightly different times,
 * and an acknowledgement that was made on either side has to apply. */
static void merge_timestamps(struct kap_alert_timestamps *m, const struct kap_alert_timestamps *theirs, bool same_level)
{
    m->began_ns = KAP_MIN(m->began_ns, theirs->began_ns);
    for (size_t i = 0; i < KAP_COUNT(m->reached_ns) && same_level; i++)
        if (m->reached_ns[i] && theirs->reached_ns[i])
            m->reached_ns[i] = KAP_MIN(m->reached_ns[i], theirs->reached_ns[i]);
}

/* A converted contact has no address until a leader has examined its row, so one version may lack the address that the
 * other one has. Two entries for the contact would send it the recovery twice. Gives our entry their address, or
 * returns false if theirs lacks the address, and so is older than ours. */
static bool align_converted_contact(struct kap_active_alert *alert, const struct kap_nflog_entry *theirs)
{
    for (size_t i = 0; i < alert->nflog_count; i++) {
        struct kap_nflog_entry *ours = &alert->nflog[i];
        if (ours->handler != theirs->handler || !kap_is_contact(kap_sym_str(ours->handler)))
            continue;
        if (!ours->destination.address)
            ours->destination = theirs->destination;
        else if (!theirs->destination.address)
            return false;
    }
    return true;
}

void kap_active_alert_merge(struct kap_active_alert *alert, const struct kap_active_alert *other,
                            const struct kap_active_alert *trusted)
{
    if (trusted == alert)
        return;
    const bool is_other_episode = alert->level != KAP_LEVEL_OK && alert->open_ns != other->open_ns;
    const size_t nown = alert->nflog_count;
    for (size_t i = 0; i < other->nflog_count; i++)
        if (align_converted_contact(alert, &other->nflog[i]))
            merge_nflog_entry(alert, &other->nflog[i], trusted == other, !trusted);
    for (size_t i = nown; i < alert->nflog_count && is_other_episode; i++)
        reset_stale_page(&alert->nflog[i]);
    for (size_t i = 0; i < alert->nflog_count && is_other_episode && !trusted; i++)
        doubt_earlier_incident(alert, &alert->nflog[i]);
    if (alert->level == KAP_LEVEL_OK || other->level == KAP_LEVEL_OK || alert->open_ns != other->open_ns)
        return;
    merge_timestamps(&alert->timestamps, &other->timestamps, alert->level_ns == other->level_ns);
    for (size_t i = 0; i < other->nescalations; i++)
        merge_escalation(alert, &other->escalations[i]);
}

void kap_active_alert_mark_uncertain(struct kap_active_alert *alert, const struct kap_active_alert *other)
{
    for (size_t i = 0; i < other->nflog_count; i++) {
        const struct kap_nflog_entry *theirs = &other->nflog[i];
        struct kap_nflog_entry *entry = kap_nflog_find(alert, theirs->handler, theirs->destination.address);
        if (!entry || !(entry->destination.options || kap_nflog_is_grouped(alert, entry)) ||
            !kap_nflog_is_pending(theirs) || theirs->confirmed_level == entry->level)
            continue;
        kap_nflog_note_unknown_level(entry);
        kap_nflog_note_possible_levels(entry, get_possible_levels(theirs));
    }
}
