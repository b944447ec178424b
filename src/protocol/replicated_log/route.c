/* Finds a member that reaches the endpoint of a handler, so that alerts get through when only the leader's network is
 * at fault.
 *
 * Normally the leader of the replicated log delivers each event itself. After several failures in a row, or one long
 * wait for a connection, it *delegates* the next attempt to each follower in turn, and stays with the one that
 * succeeds. A follower makes one attempt and reports the result, so the leader keeps control of order and retries. A
 * *view* is the list of the leader and its followers.
 *
 * An endpoint may also *refuse* an event for good, as when one member has a revoked key. After the leader's refusal
 * each follower tries in the order of the view, and only the last one gives the delivery up. A follower that is refused
 * before the leader has tried returns the delivery.
 *
 * internal/deliveries.h describes the exported functions. route_delegate() and route_note_failure() pass a delivery to
 * a follower, and the other route_note_*() functions record who has reached the endpoint. The route_on_*() functions
 * handle the messages. The remaining ones return delegated deliveries to the leader. */
#include "protocol/replicated_log/impl.h"

/* Number of the leader's failed attempts in a row after which it asks the followers. */
enum { FAILURES_MAX = 4 };
/* Most queued deliveries that the leader delegates at once, so that the backlog of an outage does not congest a link.
 */
enum { QUEUED_MAX = 1024 };
/* Number of attempts that a follower makes at an event that the leader cannot retry, because it was refused there. */
enum { ATTEMPTS_AFTER_REFUSAL = 8 };
/* Flags at the end of PART_DELIVER and PART_DELIVERY_FAILED. A follower that has made no attempt omits them. */
enum {
    WAS_REFUSED = 1,   /* The endpoint has refused the event from the sender of the message. */
    RETURN_REFUSAL = 2 /* The follower is not the last member to try. */
};
_Static_assert(KAP_MEMBERS_MAX <= UINT8_MAX, "pending_delivery.next_follower holds an index in the view");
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
static struct route *get_route(struct kap_replog *replog, const struct pending_delivery *delivery, bool should_create)
{
    if (!should_create && kap_map_len(replog->routes) == 0)
        return NULL;
    kap_buf_reset(&replog->message_scratch);
    kap_buf_add(&replog->message_scratch, delivery->event->ev.topic);
    kap_buf_addc(&replog->message_scratch, '\0');
    kap_buf_adds(&replog->message_scratch, delivery->handler);
    const struct kap_str name = kap_buf_str(&replog->message_scratch);
    struct route *route = kap_map_get(replog->routes, name);
    if (!route && should_create) {
        route = KAP_NEW(struct route);
        route->next = 1;
        kap_map_put(replog->routes, name, route);
    }
    return route;
}

/* Sends a part that identifies a delivery by the event's key and the handler. */
static void send_delivery_id(struct peer *to, enum part part, const struct pending_delivery *delivery, unsigned flags)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_key(&b, delivery->event->ev.key);
    put_text(&b, kap_str(delivery->handler));
    put_number(&b, flags);
    link_add_part(to, part, kap_buf_str(&b));
}

static uint64_t get_flags(struct reader *r)
{
    return r->in.n ? get_number(r) : 0;
}

/* Returns the first follower from `*index` of the view on that can deliver, and advances the index past it. Returns
 * NULL if there is none. */
static struct peer *find_follower(struct kap_replog *replog, size_t *index)
{
    while (*index < replog->view.n) {
        struct peer *p = peer_by_process(replog, replog->view.members[(*index)++].process);
        if (p && !p->contact.status.is_ready_to_leave)
            return p;
    }
    return NULL;
}

/* Returns whether the delivery is given up if the endpoint refuses it from this follower. While the leader's attempts
 * merely fail, only a follower that has delivered other events may decide that. One that lacks the key would otherwise
 * lose all events during an outage of the endpoint. */
static bool is_last_to_try(struct kap_replog *replog, const struct peer *p, const struct pending_delivery *delivery)
{
    size_t index = delivery->next_follower;
    if (index)
        return !find_follower(replog, &index);
    return delivery->failures && get_route(replog, delivery, true)->member == p->contact.process;
}

static void ask_to_deliver(struct kap_replog *replog, struct peer *p, struct pending_delivery *delivery)
{
    delivery_start(replog, delivery, p->contact.process);
    send_delivery_id(p, PART_DELIVER, delivery,
                     (delivery->next_follower ? WAS_REFUSED : 0) |
                         (is_last_to_try(replog, p, delivery) ? 0 : RETURN_REFUSAL));
}

/* Passes a delivery in progress, which the endpoint has refused from the leader, to the next follower. If none is left,
 * the leader makes the last attempt itself. */
static void ask_next_follower(struct kap_replog *replog, struct pending_delivery *delivery)
{
    size_t index = delivery->next_follower ? delivery->next_follower : 1;
    struct peer *p = find_follower(replog, &index);
    if (!p || view_is_draining(replog) || delivery->is_sent_elsewhere) {
        lead_take_back(replog, delivery);
        return;
    }
    delivery->next_follower = (uint8_t)index;
    delivery_stop(replog, delivery);
    ask_to_deliver(replog, p, delivery);
}

/* Restarts the search among the followers, after the one that reached the endpoint has failed or left. */
static void ask_all_again(struct route *route)
{
    *route = (struct route){ .failures = FAILURES_MAX, .next = 1 };
}

bool route_delegate(struct kap_replog *replog, struct pending_delivery *delivery)
{
    struct route *route = get_route(replog, delivery, false);
    if (!route || !route->member || delivery->was_refused_elsewhere || delivery->next_follower)
        return false;
    struct peer *p = peer_by_process(replog, route->member);
    if (p && view_has(replog, p->contact.process))
        ask_to_deliver(replog, p, delivery);
    else
        ask_all_again(route);
    return route->member;
}

/* Returns the next follower to ask. After the last one it returns NULL, and begins the pause. */
static struct peer *next_member(struct kap_replog *replog, struct route *route)
{
    struct peer *p = find_follower(replog, &route->next);
    if (p)
        return p;
    route->next = 1;
    route->paused_until = replog->now + ALL_FAILED_NS;
    return NULL;
}

/* Delegates the deliveries to the handler of `like` that are still in the leader's own queue. A handler that is down
 * makes one attempt at a time, so they would otherwise reach the follower one by one, many seconds apart. */
static void delegate_queued(struct kap_replog *replog, struct peer *p, const struct pending_delivery *like)
{
    size_t count = 0;
    for (struct pending_event *e = replog->pending.oldest; e && count < QUEUED_MAX; e = e->next)
        for (size_t i = 0; i < e->ndeliveries; i++) {
            struct pending_delivery *delivery = &e->deliveries[i];
            if (delivery->handler != like->handler || !kap_str_eq(e->ev.topic, like->event->ev.topic) ||
                delivery->is_sent_elsewhere || delivery->was_refused_elsewhere || delivery->next_follower ||
                !lead_withdraw(replog, delivery))
                continue;
            ask_to_deliver(replog, p, delivery);
            count++;
        }
}

void route_note_failure(struct kap_replog *replog, struct pending_delivery *delivery, bool is_unreached)
{
    struct route *route = get_route(replog, delivery, true);
    route->failures += is_unreached ? FAILURES_MAX : 1;
    struct peer *p = peer_by_process(replog, route->member);
    if (!p && has_rule(replog, KAP_REPLOG_OTHER_ROUTE) && route->failures >= FAILURES_MAX &&
        replog->now >= route->paused_until && replog->view.n > 1)
        p = next_member(replog, route);
    if (p && lead_withdraw(replog, delivery))
        ask_to_deliver(replog, p, delivery);
    if (p && route->member == p->contact.process)
        delegate_queued(replog, p, delivery);
}

void route_note_reached(struct kap_replog *replog, const struct pending_delivery *delivery)
{
    struct route *route = get_route(replog, delivery, false);
    if (route)
        *route = (struct route){ .next = 1 };
}

/* Starts the delivery that the leader has delegated to this member, or responds that it cannot. */
void route_on_deliver(struct kap_replog *replog, struct peer *from, struct reader *r)
{
    const struct kap_replog_key key = get_key(r);
    const struct kap_str handler = get_text(r);
    const uint64_t flags = get_flags(r);
    struct pending_delivery *delivery = r->bad || replog->view.leader != from->contact.process
                                            ? NULL
                                            : delivery_find(replog, key, intern_handler(replog, handler));
    if (delivery) {
        delivery->was_refused_elsewhere = flags & WAS_REFUSED;
        delivery->returns_refusal = flags & RETURN_REFUSAL;
    }
    if (delivery && delivery->state == DELIVERY_WAITING && !delivery->has_ended && !replog->view.is_leaving &&
        lead_deliver(replog, delivery)) {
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

/* On a follower: tells the leader that a delegated delivery, which is no longer in progress, has not succeeded. */
static void report_failure(struct kap_replog *replog, struct pending_delivery *delivery, unsigned flags)
{
    struct peer *leader = peer_by_process(replog, delivery->peer_process);
    delivery->peer_process = 0;
    if (leader)
        send_delivery_id(leader, PART_DELIVERY_FAILED, delivery, flags);
}

void route_return_to_leader(struct kap_replog *replog, struct pending_delivery *delivery)
{
    const bool retries_here = delivery->was_refused_elsewhere && delivery->failures < ATTEMPTS_AFTER_REFUSAL &&
                              replog->view.leader == delivery->peer_process && !replog->view.is_leaving;
    if (!retries_here && lead_withdraw(replog, delivery))
        report_failure(replog, delivery, 0);
}

void route_return_dropped(struct kap_replog *replog, struct pending_delivery *delivery)
{
    delivery_stop(replog, delivery);
    report_failure(replog, delivery, 0);
}

bool route_passes_on_refusal(struct kap_replog *replog, const struct pending_delivery *delivery)
{
    size_t index = delivery->next_follower ? delivery->next_follower : 1;
    return replog->view.role == ROLE_LEADER ? find_follower(replog, &index) != NULL : delivery->returns_refusal;
}

void route_note_refusal(struct kap_replog *replog, struct kap_replog_key key, struct kap_str handler)
{
    replog->stats.failed++;
    struct pending_delivery *delivery = delivery_find(replog, key, intern_handler(replog, handler));
    if (!delivery || delivery->state != DELIVERY_IN_PROGRESS)
        return; /* The leader has changed during the attempt, and the new one takes care of the event. */
    if (replog->view.role != ROLE_LEADER) {
        delivery_stop(replog, delivery);
        report_failure(replog, delivery, WAS_REFUSED);
    } else if (!delivery->peer_process) {
        ask_next_follower(replog, delivery);
    }
}

void route_on_failed(struct kap_replog *replog, const struct peer *from, struct reader *r)
{
    const struct kap_replog_key key = get_key(r);
    struct pending_delivery *delivery = delivery_find(replog, key, intern_handler(replog, get_text(r)));
    const bool was_refused = get_flags(r) & WAS_REFUSED;
    if (r->bad || !delivery || delivery->state != DELIVERY_IN_PROGRESS ||
        delivery->peer_process != from->contact.process || replog->view.role != ROLE_LEADER)
        return;
    struct route *route = get_route(replog, delivery, true);
    if (route->member == from->contact.process && !was_refused)
        ask_all_again(route);
    delivery->was_refused_elsewhere |= was_refused;
    if (delivery->next_follower)
        ask_next_follower(replog, delivery);
    else
        lead_take_back(replog, delivery);
}

void route_note_peer_reached(struct kap_replog *replog, const struct peer *from,
                             const struct pending_delivery *delivery)
{
    if (delivery->state != DELIVERY_IN_PROGRESS || delivery->peer_process != from->contact.process)
        return;
    struct route *route = get_route(replog, delivery, true);
    const bool is_new = route->member != from->contact.process;
    route->member = from->contact.process;
    if (is_new && !view_is_draining(replog))
        delegate_queued(replog, peer_by_process(replog, route->member), delivery);
}

/* On the leader: takes back the deliveries that are delegated to `process`, or to members outside of the view. */
static void take_back_deliveries(struct kap_replog *replog, uint64_t process)
{
    for (struct pending_event *e = replog->pending.nin_progress ? replog->pending.oldest : NULL; e; e = e->next)
        for (size_t i = 0; i < e->ndeliveries; i++) {
            struct pending_delivery *delivery = &e->deliveries[i];
            if (delivery->state == DELIVERY_IN_PROGRESS && delivery->peer_process && replog->view.role == ROLE_LEADER &&
                (delivery->peer_process == process || !view_has(replog, delivery->peer_process))) {
                delivery->next_follower = 0; /* The followers have other indexes now. */
                if (replog->io.note_running_attempt)
                    replog->io.note_running_attempt(replog->io.ctx, &e->ev, kap_str(delivery->handler));
                lead_take_back(replog, delivery);
            }
        }
}

void route_members_changed(struct kap_replog *replog)
{
    take_back_deliveries(replog, 0);
}

void route_member_joined(struct kap_replog *replog, const struct peer *p)
{
    take_back_deliveries(replog, p->contact.process);
}
