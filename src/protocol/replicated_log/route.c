/* Which member reaches the endpoint of a handler. The leader delivers itself. After several failures in a row, or one long
 * wait for a connection, it asks the other members in turn to make the next attempt, and continues with the one that succeeds. The leader
 * keeps control of order and retries. */
#include "protocol/replicated_log/impl.h"

enum { FAILURES = 4 };
#define ALL_FAILED_NS (15 * KAP_S) /* before the others are asked again */

struct route {         /* to a handler of a topic */
    unsigned failures; /* of this member, in a row */
    uint64_t member;   /* process that reaches the endpoint; 0: this one, as far as is known */
    size_t next;       /* position in the view of the member to be asked next */
    int64_t rest_until;
};

static struct route *route_of(struct kap_replog *d, const struct target *t, bool make)
{
    if (!make && kap_map_len(d->routes) == 0)
        return NULL;
    kap_buf_reset(&d->text);
    kap_buf_add(&d->text, t->pending->ev.topic);
    kap_buf_addc(&d->text, '\0');
    kap_buf_adds(&d->text, t->handler);
    const struct kap_str name = kap_buf_str(&d->text);
    struct route *route = kap_map_get(d->routes, name);
    if (!route && make) {
        route = KAP_NEW(struct route);
        route->next = 1;
        kap_map_put(d->routes, name, route);
    }
    return route;
}

static void send_key(struct peer *to, enum part part, const struct target *t)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_key(&b, t->pending->ev.key);
    put_text(&b, kap_str(t->handler));
    link_part(to, part, kap_buf_str(&b));
}

static void ask_to_deliver(struct kap_replog *d, struct peer *p, struct target *t)
{
    target_start(d, t, p->contact.process);
    send_key(p, PART_TRY, t);
}

/* The member that reached the endpoint has failed: all are asked again. */
static void ask_all_again(struct route *route)
{
    *route = (struct route){ .failures = FAILURES, .next = 1 };
}

bool route_elsewhere(struct kap_replog *d, struct target *t)
{
    struct route *route = route_of(d, t, false);
    if (!route || !route->member)
        return false;
    struct peer *p = peer_of_process(d, route->member);
    if (p && view_has(d, p->contact.process))
        ask_to_deliver(d, p, t);
    else
        ask_all_again(route);
    return route->member;
}

static struct peer *next_member(struct kap_replog *d, struct route *route)
{
    while (route->next < d->view.n) {
        struct peer *p = peer_of_process(d, d->view.members[route->next++].process);
        if (p && !p->contact.status.leaves)
            return p;
    }
    route->next = 1;
    route->rest_until = d->now + ALL_FAILED_NS;
    return NULL;
}

void route_failed(struct kap_replog *d, struct target *t, bool is_unreached)
{
    struct route *route = route_of(d, t, true);
    route->failures += is_unreached ? FAILURES : 1;
    struct peer *p = peer_of_process(d, route->member);
    if (!p && has_rule(d, KAP_REPLOG_OTHER_ROUTE) && route->failures >= FAILURES && d->now >= route->rest_until &&
        d->view.n > 1)
        p = next_member(d, route);
    if (p && lead_withdraw(d, t))
        ask_to_deliver(d, p, t);
}

void route_worked(struct kap_replog *d, const struct target *t)
{
    struct route *route = route_of(d, t, false);
    if (route)
        *route = (struct route){ .next = 1 };
}

/* The leader asks this member to deliver. */
void route_on_try(struct kap_replog *d, struct peer *from, struct reader *r)
{
    const struct kap_replog_key key = get_key(r);
    const struct kap_str handler = get_text(r);
    struct target *t = r->bad || d->view.leader != from->contact.process
                           ? NULL
                           : target_find(d, key, handler_name(d, handler));
    if (t && t->state == WAITS && !t->ended && !d->view.leaving && lead_deliver(d, t)) {
        t->by = from->contact.process;
        return;
    }
    if (t && t->ended) { /* the leader did not receive the result */
        send_key(from, PART_DELIVERED, t);
        return;
    }
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_key(&b, key);
    put_text(&b, handler);
    link_part(from, PART_FAILED, kap_buf_str(&b));
}

/* This member failed to deliver what the leader had asked for. */
void route_give_back(struct kap_replog *d, struct target *t)
{
    struct peer *leader = peer_of_process(d, t->by);
    if (!lead_withdraw(d, t))
        return;
    t->by = 0;
    if (leader)
        send_key(leader, PART_FAILED, t);
}

void route_on_failed(struct kap_replog *d, const struct peer *from, struct reader *r)
{
    const struct kap_replog_key key = get_key(r);
    struct target *t = target_find(d, key, handler_name(d, get_text(r)));
    if (r->bad || !t || t->state != UNDER_WAY || t->by != from->contact.process || d->view.role != LEADS)
        return;
    struct route *route = route_of(d, t, true);
    if (route->member == from->contact.process)
        ask_all_again(route);
    lead_take_back(d, t);
}

void route_succeeded(struct kap_replog *d, const struct peer *from, const struct target *t)
{
    if (t->state == UNDER_WAY && t->by == from->contact.process)
        route_of(d, t, true)->member = from->contact.process;
}

static void take_back(struct kap_replog *d, uint64_t process)
{
    for (struct pending *e = d->pending.under_way ? d->pending.oldest : NULL; e; e = e->next)
        for (size_t i = 0; i < e->ntargets; i++) {
            struct target *t = &e->targets[i];
            if (t->state == UNDER_WAY && t->by && d->view.role == LEADS && (t->by == process || !view_has(d, t->by)))
                lead_take_back(d, t);
        }
}

/* Takes back deliveries from members that have left the view. */
void route_members_changed(struct kap_replog *d)
{
    take_back(d, 0);
}

/* It has forgotten what it was asked before it left the view. */
void route_member_joined(struct kap_replog *d, const struct peer *p)
{
    take_back(d, p->contact.process);
}
