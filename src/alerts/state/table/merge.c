/* Merges two versions of the same row of the alert table, one from each side of a partition. It combines their
 * notification logs (what each destination was sent) and their escalations, which active_alert.h describes. If it is
 * unclear what a destination has received, the destination is notified once too often rather than not at all. */
#include "alerts/state/table/active_alert.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

/* Keeps a key with a suffix that either side has chosen, and records whether the other one has used the plain key. */
static void unite_keys(struct kap_nflog_entry *entry, const struct kap_nflog_entry *ours,
                       const struct kap_nflog_entry *theirs)
{
    const struct kap_nflog_entry *other = kap_nflog_get_key(ours).suffix ? theirs : ours;
    const struct kap_incident_key other_key = kap_nflog_get_key(other);
    struct kap_incident_key key = kap_nflog_get_key(other == ours ? theirs : ours);
    key.has_plain_too |= other_key.suffix ? other_key.has_plain_too
                                          : kap_nflog_get_open_levels(other) || kap_nflog_is_pending(other);
    if (key.suffix)
        kap_nflog_set_key(entry, key);
}

/* A side's entry for a destination, which is empty if that side has none. */
struct side {
    struct kap_nflog_entry entry;
    bool has_sent, leads;
    /* The level of its row before the present one. */
    enum kap_level previous;
};

/* Returns whether the request of `a` counts as the latest. What a side has only queued cannot have overtaken what the
 * other has sent, but the leader will still send it. If both have the same request, the one with its result counts. */
static bool is_later(const struct side *a, const struct side *b)
{
    if (a->entry.tag == b->entry.tag && kap_nflog_is_pending(&a->entry) != kap_nflog_is_pending(&b->entry))
        return kap_nflog_is_pending(&a->entry) ? b->entry.result == KAP_RESULT_NONE
                                               : a->entry.result != KAP_RESULT_NONE;
    const struct side *newer = a->entry.queued_ns > b->entry.queued_ns ? a : b, *older = newer == a ? b : a;
    const bool was_overtaken = older->has_sent && older->entry.queued_ns && !newer->has_sent &&
                               newer->entry.result != KAP_RESULT_SENT &&
                               !(newer->leads && kap_nflog_is_pending(&newer->entry));
    return (was_overtaken ? older : newer) == a;
}

/* The destination may have what either side has left there, since the order of arrivals is unknown. Only a success of
 * the later side outdates what the other one knew before the partition. */
static void merge_entry(struct kap_nflog_entry *entry, struct side ours, struct side theirs)
{
    const bool is_theirs_later = is_later(&theirs, &ours);
    const struct side *later = is_theirs_later ? &theirs : &ours, *earlier = is_theirs_later ? &ours : &theirs;
    const struct kap_nflog_entry *other = &earlier->entry;
    kap_nflog_copy(entry, &later->entry);
    const bool is_outdated = !earlier->has_sent && entry->result == KAP_RESULT_SENT;
    kap_nflog_note_possible_levels(entry, is_outdated ? other->possible_levels : kap_nflog_get_known_levels(other));
    if (kap_nflog_is_pending(other) && (earlier->has_sent || earlier->leads || kap_nflog_is_pending(entry)))
        kap_nflog_note_possible_levels(entry, 1U << other->requested_level);
    if (kap_nflog_is_pending(other) && earlier->has_sent)
        kap_nflog_note_possible_levels(entry, kap_nflog_get_pending_levels(other, earlier->previous));
    /* An acknowledgement counts from its request, which the merge may drop, and which one side may have undone. */
    const bool may_be_undone = entry->incident == KAP_INCIDENT_ACKNOWLEDGED && (ours.has_sent || theirs.has_sent) &&
                               !kap_nflog_is_contact(entry);
    const bool has_doubt = other->incident == KAP_INCIDENT_STALE && other->is_due_again;
    if (entry->destination.options && other->queued_ns &&
        (other->incident != entry->incident || may_be_undone || has_doubt))
        kap_nflog_doubt_acknowledgement(entry);
    unite_keys(entry, &ours.entry, &theirs.entry);
}

/* Returns the side with its entry `own`, which may be NULL. A side that has sent something and lacks the entry may have
 * sent the recovery. For a person, that can only have happened in an episode before the side's present one. */
static struct side make_side(struct kap_merged_side s, const struct kap_nflog_entry *own,
                             const struct kap_nflog_entry *other)
{
    if (own)
        return (struct side){ *own, s.has_sent, s.leads, s.alert->previous };
    const bool has_later_episode = s.alert && s.alert->timestamps.began_ns > other->queued_ns;
    return (struct side){ .has_sent = s.has_sent && (!kap_nflog_is_contact(other) || has_later_episode) };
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
        if (ours->handler != theirs->handler || !kap_nflog_is_contact(ours))
            continue;
        if (!ours->destination.address)
            ours->destination = theirs->destination;
        else if (!theirs->destination.address)
            return false;
    }
    return true;
}

static bool is_same_episode(const struct kap_active_alert *a, const struct kap_active_alert *b)
{
    return b && a->level != KAP_LEVEL_OK && b->level != KAP_LEVEL_OK && a->open_ns == b->open_ns;
}

static void merge_episode(struct kap_active_alert *alert, const struct kap_active_alert *other)
{
    if (!is_same_episode(alert, other))
        return;
    merge_timestamps(&alert->timestamps, &other->timestamps, alert->level_ns == other->level_ns);
    for (size_t i = 0; i < other->nescalations; i++)
        merge_escalation(alert, &other->escalations[i]);
}

/* Adds an empty entry for each destination that only the other version has. */
static void add_missing_entries(struct kap_active_alert *alert, const struct kap_active_alert *other)
{
    for (size_t i = 0; other && i < other->nflog_count; i++) {
        const struct kap_nflog_entry *theirs = &other->nflog[i];
        if (align_converted_contact(alert, theirs) &&
            !kap_nflog_find(alert, theirs->handler, theirs->destination.address))
            (void)kap_nflog_add(alert, theirs->handler, theirs->destination);
    }
}

/* Each side may have opened a destination's incident under another suffix, and the merged entry has only ours. Theirs
 * gets an entry under an ID that no handler has, so it is sent its recovery like the incident of a removed handler. */
static void keep_other_incidents(struct kap_active_alert *alert, const struct kap_active_alert *other)
{
    for (size_t i = 0; other && i < other->nflog_count; i++) {
        const struct kap_nflog_entry *theirs = &other->nflog[i];
        const struct kap_nflog_entry *merged = kap_nflog_find(alert, theirs->handler, theirs->destination.address);
        const uint32_t suffix = kap_nflog_get_key(theirs).suffix;
        if (!suffix || !merged || suffix == kap_nflog_get_key(merged).suffix || !theirs->destination.options ||
            !(kap_nflog_get_open_levels(theirs) || kap_nflog_is_pending(theirs)))
            continue;
        KAP_AUTO_FREE char *id = kap_asprintf("%s~%08x", theirs->handler->s, suffix);
        struct kap_nflog_entry *kept = kap_nflog_find(alert, kap_sym_c(id), theirs->destination.address);
        kept = kept ? kept : kap_nflog_add(alert, kap_sym_c(id), theirs->destination);
        kap_nflog_copy(kept, theirs);
        kap_nflog_note_lost_request(kept);
    }
}

/* A side that was cut off continued to escalate an episode after it had ended. These people must not be paged for the
 * present episode before their turn. They do get its recovery, as the old page may have arrived after all. */
void kap_active_alert_merge(struct kap_active_alert *alert, bool has_sent, struct kap_merged_side other)
{
    const struct kap_merged_side own = { alert, has_sent, !other.leads };
    const size_t nown = alert->nflog_count;
    add_missing_entries(alert, other.alert);
    for (size_t i = 0; i < alert->nflog_count; i++) {
        struct kap_nflog_entry *entry = &alert->nflog[i];
        const struct kap_nflog_entry *theirs = other.alert ? kap_nflog_find(other.alert, entry->handler,
                                                                            entry->destination.address)
                                                           : NULL;
        merge_entry(entry, make_side(own, i < nown ? entry : NULL, theirs), make_side(other, theirs, entry));
        if (i >= nown && kap_nflog_is_contact(entry) && alert->level != KAP_LEVEL_OK &&
            !is_same_episode(alert, other.alert))
            kap_nflog_note_lost_request(entry);
    }
    keep_other_incidents(alert, other.alert);
    merge_episode(alert, other.alert);
}

void kap_active_alert_follow(struct kap_active_alert *alert, const struct kap_active_alert *other)
{
    add_missing_entries(alert, other);
    for (struct kap_nflog_entry *entry = alert->nflog; entry && entry < alert->nflog + alert->nflog_count; entry++) {
        const struct kap_nflog_entry *theirs = kap_nflog_find(other, entry->handler, entry->destination.address);
        if (theirs && !(theirs->tag == entry->tag && kap_nflog_is_pending(theirs) && entry->result &&
                        !kap_nflog_is_pending(entry)))
            kap_nflog_copy(entry, theirs);
    }
    merge_episode(alert, other);
}
