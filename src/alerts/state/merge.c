/* Combines the versions of a row from both sides of a partition. In doubt, a destination is notified once too often. */
#include "alerts/state/active_alert.h"

#include "alerts/notify/destination.h"
#include "base/duration.h"
#include "base/mem.h"

static unsigned guess_levels(const struct kap_nflog_entry *r)
{
    return kap_nflog_get_levels(r) | (kap_nflog_is_pending(r) ? 1U << r->level : 0);
}

static void merge_receipt(struct kap_active_alert *o, const struct kap_nflog_entry *theirs, bool take,
                          bool both_changed)
{
    struct kap_nflog_entry *r = kap_nflog_find(o, theirs->handler, theirs->destination.address);
    const bool is_new = !r;
    if (is_new)
        r = kap_nflog_add(o, theirs->handler, theirs->destination);
    const struct kap_nflog_entry ours = *r;
    const bool is_same = !is_new && ours.delivery == theirs->delivery && ours.level == theirs->level;
    /* Each side has queued the same news by itself, such as the end of a silence, and ours has arrived. */
    const bool is_told = both_changed && !is_new && ours.level == theirs->level && ours.confirmed == ours.level &&
                         !kap_nflog_is_pending(&ours) && kap_nflog_is_pending(theirs);
    /* Of one notification, the result is kept, whichever side has it. */
    if (is_same ? kap_nflog_is_pending(&ours) && !kap_nflog_is_pending(theirs)
                : is_new || take || (both_changed && !is_told && theirs->queued_ns > ours.queued_ns))
        *r = *theirs;
    if (!r->destination.options) { /* the protocol sends such a handler the newest event again, if that is needed */
        r->is_behind |= r->level != o->level && (ours.is_behind || theirs->is_behind);
        return;
    }
    if (both_changed && !is_same)
        kap_nflog_add_levels(r, guess_levels(&ours) | guess_levels(theirs));
    const bool both_notified = both_changed && !is_new && ours.queued_ns && theirs->queued_ns;
    r->is_unsure |= both_notified && ours.is_open != theirs->is_open;
    r->is_unsure |= both_changed && ours.is_open && theirs->is_open && ours.level != theirs->level;
    r->is_behind |= r->level != o->level;
}

/* A side that was cut off has continued the steps of an occurrence that had ended, but could send nothing. These people are
 * not woken for the present one before their turn. They get its end, as the page may have arrived after all. */
static void doubt_page(struct kap_nflog_entry *r)
{
    if (!kap_is_contact(kap_sym_str(r->handler)) || !kap_nflog_is_pending(r) || r->confirmed != KAP_LEVEL_OK)
        return;
    r->is_unsure |= r->is_open;
    r->is_open = false;
    r->level = KAP_LEVEL_OK;
    r->result = KAP_RESULT_NONE;
}

static bool is_further(const struct kap_escalation *a, const struct kap_escalation *b)
{
    if (a->round != b->round)
        return a->round > b->round;
    return a->step != b->step ? a->step > b->step : a->round_ns < b->round_ns;
}

static void merge_escalation(struct kap_active_alert *o, const struct kap_escalation *theirs)
{
    struct kap_escalation *e = kap_escalation_find(o, kap_sym_str(theirs->schedule));
    if (!e)
        e = kap_escalation_add(o, theirs->schedule);
    else if (!is_further(theirs, e))
        return;
    if (!e)
        return;
    const int64_t later_ns = e->round == theirs->round ? e->round_ns : INT64_MAX;
    *e = *theirs;
    /* Both sides have notified the people of this round, each after its own beginning. */
    const int64_t by_ms = later_ns < e->round_ns ? (e->round_ns - later_ns) / KAP_MS : 0;
    e->round_ns = KAP_MIN(e->round_ns, later_ns);
    for (size_t i = 1; i <= e->step; i++) /* the steps keep their times */
        e->steps_ms[i] = (uint32_t)KAP_MIN(e->steps_ms[i] + by_ms, (int64_t)UINT32_MAX);
}

/* Both sides have noted the same changes at slightly different times. An acknowledgement of either side has to apply. */
static void merge_marks(struct kap_alert_timestamps *m, const struct kap_alert_timestamps *theirs, bool same_level)
{
    m->began_ns = KAP_MIN(m->began_ns, theirs->began_ns);
    for (size_t i = 0; i < KAP_COUNT(m->reached_ns) && same_level; i++)
        if (m->reached_ns[i] && theirs->reached_ns[i])
            m->reached_ns[i] = KAP_MIN(m->reached_ns[i], theirs->reached_ns[i]);
}

void kap_active_alert_merge(struct kap_active_alert *o, const struct kap_active_alert *other,
                            const struct kap_active_alert *trusted)
{
    if (trusted == o)
        return;
    const bool is_earlier = o->level != KAP_LEVEL_OK && o->open_ns != other->open_ns;
    const size_t nown = o->nflog_count;
    for (size_t i = 0; i < other->nflog_count; i++)
        merge_receipt(o, &other->nflog[i], trusted == other, !trusted);
    for (size_t i = nown; i < o->nflog_count && is_earlier; i++)
        doubt_page(&o->nflog[i]);
    if (o->level == KAP_LEVEL_OK || other->level == KAP_LEVEL_OK || o->open_ns != other->open_ns)
        return;
    merge_marks(&o->marks, &other->marks, o->level_ns == other->level_ns);
    for (size_t i = 0; i < other->nescalations; i++)
        merge_escalation(o, &other->escalations[i]);
}

void kap_active_alert_note_behind(struct kap_active_alert *o, const struct kap_active_alert *other)
{
    for (size_t i = 0; i < other->nflog_count; i++) {
        const struct kap_nflog_entry *theirs = &other->nflog[i];
        struct kap_nflog_entry *r = kap_nflog_find(o, theirs->handler, theirs->destination.address);
        if (!r || !r->destination.options || !kap_nflog_is_pending(theirs) || theirs->confirmed == r->level)
            continue;
        r->is_unsure = true;
        kap_nflog_add_levels(r, guess_levels(theirs));
    }
}
