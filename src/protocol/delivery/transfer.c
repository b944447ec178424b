/* The state of a task contains all events that it has raised. A member that takes it from another one does not
 * raise these events again. It also reports no later events before these are accepted, or they would be old. So it
 * asks the other member, which answers when all its proposals of that moment are accepted or old. */
#include "protocol/delivery/impl.h"

#define MISSING_NS (10 * KAP_S)  /* after this time alerts continue without the answer */
#define MUTUAL_NS (500 * KAP_MS) /* the same if both have taken a state from each other */

/* Each has taken another task from the other one. The events that it holds back then keep it from answering. */
static bool is_deadlocked(const struct kap_delivery *d, const struct peer *p)
{
    return p->transfer.asked && view_has(d, p->contact.process) && d->proposals.first &&
           d->proposals.first->number <= p->transfer.upto && d->now - p->transfer.taken_at >= MUTUAL_NS;
}

/* Also while it is in another view: events that were accepted there still have to be delivered here. */
static bool is_missing(const struct kap_delivery *d, const struct peer *p)
{
    const int64_t sign_at = KAP_MAX(p->contact.heard_at, p->transfer.taken_at);
    const bool lives = p->listed && kap_liveness_of(&p->failure, sign_at, d->now) < KAP_SILENT;
    return p->transfer.confirmed < p->transfer.taken && (lives || view_has(d, p->contact.process)) &&
           d->now - p->transfer.taken_at < MISSING_NS && !is_deadlocked(d, p);
}

bool transfer_is_ahead(const struct kap_delivery *d)
{
    for (size_t i = 0; i < d->npeers && has_rule(d, KAP_DELIVERY_STATE_GAP); i++)
        if (is_missing(d, &d->peers[i]))
            return true;
    return false;
}

void kap_delivery_took_state(struct kap_delivery *d, struct kap_str member)
{
    struct peer *p = peer_named(d, member);
    if (!p || !p->contact.process)
        return;
    delivery_enter(d);
    delivery_new_replica(d);
    p->transfer.taken++;
    p->transfer.taken_at = d->now;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, p->transfer.taken);
    link_part(p, PART_STATE_TAKEN, kap_buf_str(&b));
}

void transfer_on_taken(struct kap_delivery *d, struct peer *from, struct reader *r)
{
    from->transfer.asked = get_number(r);
    from->transfer.upto = d->proposals.number;
}

void transfer_on_confirmed(struct kap_delivery *d, struct peer *from, struct reader *r)
{
    from->transfer.confirmed = get_number(r);
    if (!transfer_is_ahead(d))
        proposals_hurry(d);
}

/* Events that this member waits for are missing there too, except its own. */
static bool is_confirmed(const struct kap_delivery *d, const struct peer *to)
{
    const bool is_with_us = view_has(d, to->contact.process) && to->contact.status.leader == d->view.leader &&
                            to->contact.status.role != OUTSIDE;
    if (!is_with_us || (d->proposals.first && d->proposals.first->number <= to->transfer.upto))
        return false;
    for (size_t i = 0; i < d->npeers; i++)
        if (&d->peers[i] != to && is_missing(d, &d->peers[i]))
            return false;
    return true;
}

void transfer_tick(struct kap_delivery *d)
{
    for (size_t i = 0; i < d->npeers; i++) {
        struct peer *p = &d->peers[i];
        if (!p->transfer.asked || !is_confirmed(d, p))
            continue;
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        put_number(&b, p->transfer.asked);
        link_part(p, PART_STATE_CONFIRMED, kap_buf_str(&b));
        p->transfer.asked = 0;
    }
}

int64_t transfer_deadline(const struct kap_delivery *d)
{
    for (size_t i = 0; i < d->npeers; i++)
        if (d->peers[i].transfer.asked && is_confirmed(d, &d->peers[i]))
            return d->now;
    return INT64_MAX;
}

void transfer_forget(struct peer *p)
{
    p->transfer.taken = p->transfer.confirmed = p->transfer.asked = 0;
}
