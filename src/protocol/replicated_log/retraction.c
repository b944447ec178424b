/* The losing side of a partition brings points, not conclusions. Its tasks may have seen a fraction of the data, and the tasks of the
 * winner are going to judge its points. So a joining member *retracts* the changes of an event ID: it does not send the pending
 * events, the records and the state, and takes the leader's state.
 *
 * An ID is merged instead if this side has sent one of its events, as the receiver must get the end of that alert. So is an ID whose
 * events the winner cannot raise: see kap_replog_io.is_judged_again. */
#include "protocol/replicated_log/impl.h"

void retraction_note_sent(struct kap_replog *d, const struct target *t)
{
    const struct pending *e = t->pending;
    if (d->view.n > d->nlisted || (d->io.is_local && d->io.is_local(d->io.ctx, e->ev.topic, kap_str(t->handler))))
        return;
    e->chain->sent_apart = true;
    if (!e->ev.again)
        source_of(d, e->ev.source)->record.sent_apart = true;
    d->retraction.has_sent = true;
}

void retraction_note_view(struct kap_replog *d)
{
    if (d->view.role == LEADS)
        retraction_end(d);
    d->retraction.lacks_events |= d->retraction.retracts;
    if (d->view.n <= d->nlisted || !d->retraction.has_sent)
        return;
    d->retraction.has_sent = false;
    struct chain *c;
    for (size_t i = 0; (c = kap_table_next(&d->pending.chains, &i));)
        c->sent_apart = false;
    struct source *s;
    for (size_t i = 0; (s = kap_table_next(&d->sources.by_key, &i));)
        s->record.sent_apart = false;
}

static bool is_judged_again(const struct kap_replog *d, const struct kap_replog_event *ev)
{
    return !d->io.is_judged_again || d->io.is_judged_again(d->io.ctx, ev, &d->retraction.parting);
}

static bool is_latest_judged_again(const struct kap_replog *d, const struct chain *c)
{
    const struct kap_replog_event ev = { .form = d->io.latest(d->io.ctx, chain_topic(c), chain_id(c)) };
    if (!ev.form)
        return false;
    const bool is_judged = is_judged_again(d, &ev);
    d->io.release(d->io.ctx, ev.form);
    return is_judged;
}

/* A member that has restarted does not know what it has sent. If either side was added since, the leader may lack the tasks. */
static bool may_retract(struct kap_replog *d, const struct peer *leader, uint64_t since, int64_t judges_after_ns)
{
    if (!judges_after_ns || d->log.restarted || leader->listed_at > leader->view.fits_at || since == 0 ||
        d->log.last <= since || !d->input.reader.brings_after)
        return false;
    const int64_t apart_ns = d->now - leader->view.fits_at;
    const size_t outside = d->nlisted + 1 - KAP_MIN(leader->contact.status.size, d->nlisted);
    const int64_t brings_after_ns = d->input.reader.brings_after(d->input.reader.ctx, outside, apart_ns);
    d->retraction.parting = (struct kap_replog_parting){ .wall_ns = kap_clock_wall(d->config.clock) - apart_ns,
                                                         .resubmitted_after_ns = KAP_MAX(judges_after_ns,
                                                                                         brings_after_ns) };
    d->retraction.until_ns = d->input.clock_ns;
    return brings_after_ns != 0;
}

void retraction_begin(struct kap_replog *d, const struct peer *leader, uint64_t since, int64_t judges_after_ns)
{
    d->retraction.retracts = may_retract(d, leader, since, judges_after_ns);
    d->retraction.since = since;
    if (!d->retraction.retracts)
        return;
    struct chain *c;
    for (size_t i = 0; (c = kap_table_next(&d->pending.chains, &i));)
        c->is_retracted = c->index > since && !c->sent_apart && !c->delivered_late && is_latest_judged_again(d, c);
    for (const struct pending *e = d->pending.oldest; e; e = e->next)
        if (retraction_covers_event(d, e) && !e->ev.again && !is_judged_again(d, &e->ev))
            e->chain->is_retracted = false;
}

bool retraction_covers_state(const struct kap_replog *d, const struct chain *c)
{
    return d->retraction.retracts && c->is_retracted;
}

bool retraction_covers_event(const struct kap_replog *d, const struct pending *e)
{
    return retraction_covers_state(d, e->chain) && e->index > d->retraction.since;
}

/* The leader makes the record of an event that it accepts, so it needs only those of events that were sent. */
bool retraction_covers_record(const struct kap_replog *d, const struct record *r)
{
    return d->retraction.retracts && !r->sent_apart && record_index(r, d->log.last) > d->retraction.since;
}

/* Tasks work through the entries of the former log until they stop for the merge. */
bool retraction_covers_proposal(const struct kap_replog *d, const struct kap_replog_event *ev)
{
    return d->retraction.retracts && d->view.role == FOLLOWS && ev->raised_ns &&
           ev->raised_ns <= d->retraction.until_ns && is_judged_again(d, ev);
}

void retraction_end(struct kap_replog *d)
{
    d->retraction.retracts = false;
}

/* A member gives the state of a task only when its events are in the log. Those include the retracted ones. */
void retraction_tick(struct kap_replog *d)
{
    if (d->retraction.lacks_events && !d->retraction.retracts && d->view.role != OUTSIDE &&
        d->input.reader.judges_after && d->input.reader.judges_after(d->input.reader.ctx))
        d->retraction.lacks_events = false;
}

enum kap_replog_side kap_replog_get_side(const struct kap_replog *d)
{
    size_t with_us = 1, missed = 0;
    if (d->view.role == FOLLOWS && d->retraction.retracts)
        return KAP_REPLOG_GIVES_WAY;
    if (d->view.role == OUTSIDE ? d->input.was_apart : d->view.better_at != 0)
        return KAP_REPLOG_MINORITY;
    for (const struct peer *p = d->peers; p < d->peers + d->npeers && d->view.role != OUTSIDE; p++) {
        const bool is_heard = d->now - p->contact.heard_at < KAP_SILENCE_NS;
        if (!p->listed || !p->contact.process || p->contact.status.leaves || liveness(d, p) == KAP_DOWN)
            continue;
        if (is_heard && (view_has(d, p->contact.process) || p->contact.status.role == OUTSIDE))
            with_us++;
        else
            missed++;
    }
    return missed > with_us ? KAP_REPLOG_MINORITY : missed == with_us ? KAP_REPLOG_HALF : KAP_REPLOG_MAJORITY;
}
