/* Finds a member that reaches the endpoint of a handler, so that alerts get through when only the leader's network is
 * at fault.
 *
 * Normally the leader of the replicated log delivers each event itself. After several failures in a row, or one long
 * wait for a connection, it *delegates* the next attempt to each follower in turn, and stays with the one that
 * succeeds. A follower makes one attempt and reports the result, so the leader keeps control of order and retries. A
 * *view* is the list of the leader and its followers.
 *
 * impl.h describes the exported functions. route_delegate() and route_note_failure() pass a delivery to a follower, and
 * the other route_note_*() functions record who has reached the endpoint. The route_on_*() functions handle the
 * messages. The remaining ones return delegated deliveries to the leader. */
#include "protocol/replicated_log/impl.h"

/* Number of the leader's failed attempts in a row after which it asks the followers. */
enum { FAILURES_MAX = 4 };
#define ALL_FAILED_NS (15 * KAP_S) /* Pause after all followers have been tried, before they are asked again. */

/* What the leader knows about reaching one handler of one topic. It is created at the first failure. */
struct route {
    /* Failed attempts of this member in a row. */
    unsigned failures;
    /* Process (one run of a member) that reaches the endpoint. It is 0 if no follower is known to, and the leader
     * delivers. */
    uint64_t member;
    /* Index in the view of the follower to ask next. The leader has the index 0. */
    size_t next;
    /* No follower is asked before this time. */
    int64_t paused_until;
};

/* Returns the route for a delivery's topic and handler. If there is none, it creates one or returns NULL. */
static struct route *get_route(struct kap_replog *d, const struct pending_delivery *delivery, bool should_create)
{
    if (!should_create && kap_map_len(d->routes) == 0)
        return NULL;
    kap_buf_reset(&d->message_scratch);
    kap_buf_add(&d->message_scratch, delivery->event->ev.topic);
    kap_buf_addc(&d->message_scratch, '\0');
    kap_buf_adds(&d->message_scratch, delivery->handler);
    const struct kap_str name = kap_buf_str(&d->message_scratch);
    struct route *route = kap_map_get(d->routes, name);
    if (!route && should_create) {
        route = KAP_NEW(struct route);
        route->next = 1;
        kap_map_put(d->routes, name, route);
    }
    return route;
}

/* Sends a part that identifies a delivery by the event's key and the handler. */
static void send_delivery_id(struct peer *to, enum part part, const struct pending_delivery *delivery)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_key(&b, delivery->event->ev.key);
    put_text(&b, kap_str(delivery->handler));
    link_add_part(to, part, kap_buf_str(&b));
}

static void ask_to_deliver(struct kap_replog *d, struct peer *p, struct pending_delivery *delivery)
{
    delivery_start(d, delivery, p->contact.process);
    send_delivery_id(p, PART_DELIVER, delivery);
}

/* Restarts the search among the followers, after the one that reached the endpoint has failed or left. */
static void ask_all_again(struct route *route)
{
    *route = (struct route){ .failures = FAILURES_MAX, .next = 1 };
}

bool route_delegate(struct kap_replog *d, struct pending_delivery *delivery)
{
    struct route *route = get_route(d, delivery, false);
    if (!route || !route->member)
        return false;
    struct peer *p = peer_by_process(d, route->member);
    if (p && view_has(d, p->contact.process))
        ask_to_deliver(d, p, delivery);
    else
        ask_all_again(route);
    return route->member;
}

/* Returns the next follower to ask. After the last one it returns NULL, and begins the pause. */
static struct peer *next_member(struct kap_replog *d, struct route *route)
{
    while (route->next < d->view.n) {
        struct peer *p = peer_by_process(d, d->view.members[route->next++].process);
        if (p && !p->contact.status.is_ready_to_leave)
            return p;
    }
    route->next = 1;
    route->paused_until = d->now + ALL_FAILED_NS;
    return NULL;
}

void route_note_failure(struct kap_replog *d, struct pending_delivery *delivery, bool is_unreached)
{
    struct route *route = get_route(d, delivery, true);
    route->failures += is_unreached ? FAILURES_MAX : 1;
    struct peer *p = peer_by_process(d, route->member);
    if (!p && has_rule(d, KAP_REPLOG_OTHER_ROUTE) && route->failures >= FAILURES_MAX && d->now >= route->paused_until &&
        d->view.n > 1)
        p = next_member(d, route);
    if (p && lead_withdraw(d, delivery))
        ask_to_deliver(d, p, delivery);
}

void route_note_reached(struct kap_replog *d, const struct pending_delivery *delivery)
{
    struct route *route = get_route(d, delivery, false);
    if (route)
        *route = (struct route){ .next = 1 };
}

/* Starts the delivery that the leader has delegated to this member, or responds that it cannot. */
void route_on_deliver(struct kap_replog *d, struct peer *from, struct reader *r)
{
    const struct kap_replog_key key = get_key(r);
    const struct kap_str handler = get_text(r);
    struct pending_delivery *delivery = r->bad || d->view.leader != from->contact.process
                                            ? NULL
                                            : delivery_find(d, key, intern_handler(d, handler));
    if (delivery && delivery->state == DELIVERY_WAITING && !delivery->has_ended && !d->view.is_leaving &&
        lead_deliver(d, delivery)) {
        delivery->peer_process = from->contact.process;
        return;
    }
    /* This member has already delivered the event, but the leader did not receive the result. */
    if (delivery && delivery->has_ended) {
        lead_send_result(from, key, delivery->handler, delivery->was_given_up);
        return;
    }
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_key(&b, key);
    put_text(&b, handler);
    link_add_part(from, PART_DELIVERY_FAILED, kap_buf_str(&b));
}

void route_return_to_leader(struct kap_replog *d, struct pending_delivery *delivery)
{
    struct peer *leader = peer_by_process(d, delivery->peer_process);
    if (!lead_withdraw(d, delivery))
        return;
    delivery->peer_process = 0;
    if (leader)
        send_delivery_id(leader, PART_DELIVERY_FAILED, delivery);
}

void route_on_failed(struct kap_replog *d, const struct peer *from, struct reader *r)
{
    const struct kap_replog_key key = get_key(r);
    struct pending_delivery *delivery = delivery_find(d, key, intern_handler(d, get_text(r)));
    if (r->bad || !delivery || delivery->state != DELIVERY_IN_PROGRESS ||
        delivery->peer_process != from->contact.process || d->view.role != ROLE_LEADER)
        return;
    struct route *route = get_route(d, delivery, true);
    if (route->member == from->contact.process)
        ask_all_again(route);
    lead_take_back(d, delivery);
}

void route_note_peer_reached(struct kap_replog *d, const struct peer *from, const struct pending_delivery *delivery)
{
    if (delivery->state == DELIVERY_IN_PROGRESS && delivery->peer_process == from->contact.process)
        get_route(d, delivery, true)->member = from->contact.process;
}

/* On the leader: takes back the deliveries that are delegated to `process`, or to members outside of the view. */
static void take_back_deliveries(struct kap_replog *d, uint64_t process)
{
    for (struct pending_event *e = d->pending.nin_progress ? d->pending.oldest : NULL; e; e = e->next)
        for (size_t i = 0; i < e->ndeliveries; i++) {
            struct pending_delivery *delivery = &e->deliveries[i];
            if (delivery->state == DELIVERY_IN_PROGRESS && delivery->peer_process && d->view.role == ROLE_LEADER &&
                (delivery->peer_process == process || !view_has(d, delivery->peer_process)))
                lead_take_back(d, delivery);
        }
}

void route_members_changed(struct kap_replog *d)
{
    take_back_deliveries(d, 0);
}

void route_member_joined(struct kap_replog *d, const struct peer *p)
{
    take_back_deliveries(d, p->contact.process);
}
