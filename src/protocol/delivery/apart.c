/* The losing side of a partition brings points, not conclusions. Its tasks may have seen a fraction of the data, and the tasks of the
 * winner are going to judge its points. So a joining member *retracts* the changes of an event ID: it does not send the pending
 * events, the records and the state, and takes the leader's state.
 *
 * An ID is merged instead if this side has sent one of its events, as the receiver must get the end of that alert. So is an ID whose
 * events the winner cannot raise: see kap_delivery_io.is_judged_again. */
#include "protocol/delivery/impl.h"

void apart_note_sent(struct kap_delivery *d, const struct target *t)
{
    const struct pending *e = t->pending;
    if (d->view.n > d->nlisted || (d->io.is_local && d->io.is_local(d->io.ctx, e->ev.topic, kap_str(t->handler))))
        return;
    e->chain->sent_apart = true;
    if (!e->ev.again)
        source_of(d, e->ev.source)->record.sent_apart = true;
    d->apart.has_sent = true;
}

void apart_note_view(struct kap_delivery *d)
{
    if (d->view.role == LEADS)
        apart_end(d);
    d->apart.lacks_events |= d->apart.retracts;
    if (d->view.n <= d->nlisted || !d->apart.has_sent)
        return;
    d->apart.has_sent = false;
    struct chain *c;
    for (size_t i = 0; (c = kap_table_next(&d->pending.chains, &i));)
        c->sent_apart = false;
    struct source *s;
    for (size_t i = 0; (s = kap_table_next(&d->sources.by_key, &i));)
        s->record.sent_apart = false;
}

static bool is_judged_again(const struct kap_delivery *d, const struct kap_delivery_event *ev)
{
    return !d->io.is_judged_again || d->io.is_judged_again(d->io.ctx, ev, &d->apart.parting);
}

static bool is_latest_judged_again(const struct kap_delivery *d, const struct chain *c)
{
    const struct kap_delivery_event ev = { .form = d->io.latest(d->io.ctx, chain_topic(c), chain_id(c)) };
    if (!ev.form)
        return false;
    const bool is_judged = is_judged_again(d, &ev);
    d->io.release(d->io.ctx, ev.form);
    return is_judged;
}

/* A member that has restarted does not know what it has sent. If either side was added since, the leader may lack the tasks. */
static bool may_retract(struct kap_delivery *d, const struct peer *leader, uint64_t since, int64_t judges_after_ns)
{
    if (!judges_after_ns || d->log.restarted || leader->listed_at > leader->view.fits_at || since == 0 ||
        d->log.last <= since || !d->input.reader.brings_after)
        return false;
    const int64_t apart_ns = d->now - leader->view.fits_at;
    const size_t outside = d->nlisted + 1 - KAP_MIN(leader->contact.status.size, d->nlisted);
    const int64_t brings_after_ns = d->input.reader.brings_after(d->input.reader.ctx, outside, apart_ns);
    d->apart.parting = (struct kap_delivery_parting){ .wall_ns = kap_clock_wall(d->config.clock) - apart_ns,
                                                      .brought_after_ns = KAP_MAX(judges_after_ns, brings_after_ns) };
    d->apart.until_ns = d->input.clock_ns;
    return brings_after_ns != 0;
}

void apart_begin(struct kap_delivery *d, const struct peer *leader, uint64_t since, int64_t judges_after_ns)
{
    d->apart.retracts = may_retract(d, leader, since, judges_after_ns);
    d->apart.since = since;
    if (!d->apart.retracts)
        return;
    struct chain *c;
    for (size_t i = 0; (c = kap_table_next(&d->pending.chains, &i));)
        c->is_retracted = c->index > since && !c->sent_apart && !c->delivered_late && is_latest_judged_again(d, c);
    for (const struct pending *e = d->pending.oldest; e; e = e->next)
        if (apart_retracts_event(d, e) && !e->ev.again && !is_judged_again(d, &e->ev))
            e->chain->is_retracted = false;
}

bool apart_retracts_state(const struct kap_delivery *d, const struct chain *c)
{
    return d->apart.retracts && c->is_retracted;
}

bool apart_retracts_event(const struct kap_delivery *d, const struct pending *e)
{
    return apart_retracts_state(d, e->chain) && e->index > d->apart.since;
}

/* The leader makes the record of an event that it accepts, so it needs only those of events that were sent. */
bool apart_retracts_record(const struct kap_delivery *d, const struct record *r)
{
    return d->apart.retracts && !r->sent_apart && record_index(r, d->log.last) > d->apart.since;
}

/* Tasks work through the entries of the former log until they stop for the merge. */
bool apart_retracts_proposal(const struct kap_delivery *d, const struct kap_delivery_event *ev)
{
    return d->apart.retracts && d->view.role == FOLLOWS && ev->raised_ns && ev->raised_ns <= d->apart.until_ns &&
           is_judged_again(d, ev);
}

void apart_end(struct kap_delivery *d)
{
    d->apart.retracts = false;
}

/* A member gives the state of a task only when its events are in the log. Those include the retracted ones. */
void apart_tick(struct kap_delivery *d)
{
    if (d->apart.lacks_events && !d->apart.retracts && d->view.role != OUTSIDE && d->input.reader.judges_after &&
        d->input.reader.judges_after(d->input.reader.ctx))
        d->apart.lacks_events = false;
}

enum kap_delivery_side kap_delivery_get_side(const struct kap_delivery *d)
{
    size_t with_us = 1, missed = 0;
    if (d->view.role == FOLLOWS && d->apart.retracts)
        return KAP_DELIVERY_GIVES_WAY;
    if (d->view.role == OUTSIDE ? d->input.was_apart : d->view.better_at != 0)
        return KAP_DELIVERY_MINORITY;
    for (const struct peer *p = d->peers; p < d->peers + d->npeers && d->view.role != OUTSIDE; p++) {
        const bool is_heard = d->now - p->contact.heard_at < KAP_SILENCE_NS;
        if (!p->listed || !p->contact.process || p->contact.status.leaves || liveness(d, p) == KAP_DOWN)
            continue;
        if (is_heard && (view_has(d, p->contact.process) || p->contact.status.role == OUTSIDE))
            with_us++;
        else
            missed++;
    }
    return missed > with_us ? KAP_DELIVERY_MINORITY : missed == with_us ? KAP_DELIVERY_HALF : KAP_DELIVERY_MAJORITY;
}
