#include "members_impl.h"

#include "base/memory/mem.h"
#include <stdio.h>

enum { KIND = 9 };
#define DEAD_AFTER_NS (7 * KAP_S) /* of a silent member, as gossip declares it */
#define RETRY_NS (250 * KAP_MS)
#define TIMEOUT_NS (30 * KAP_S)  /* of an attempt without an answer */
#define AGAIN_NS (50 * KAP_MS)   /* the system's repetition on a path that is cut */
#define RESEND_NS (200 * KAP_MS) /* the system's repetition on a connection; the interval doubles each time */
/* A follower may take over until it hears the next heartbeat after a partition, and the two views merge 0.9 s later. */
#define MERGE_NS (2 * KAP_S)
#define SILENCE_NS (6 * KAP_S) /* after which a connection is closed */

#define LOOK_NS (250 * KAP_MS) /* for silences that have ended */

struct form {
    int event;
    char topic[4], id[12];
};

struct delivery {
    struct delivery *next;
    struct kap_replog_key key;
    int event, handler, number;
    bool is_repetition;
    enum { WAITING, CONNECTING, LEFT } state;
    int64_t since;
};

struct stored_event {
    struct kap_replog_key key;
    int event;
    char *meta;
    size_t meta_n;
    bool handlers[MEMBERS_HANDLERS];
};

void node_settle(struct node *n)
{
    struct kap_str command;
    if (n->core && n->m->options.tamper)
        n->m->options.tamper(n->core);
    if (n->core && !n->frozen) {
        (void)kap_replog_next_command(n->core, &command); /* There are only those of kap_replog_flush(). */
        input_work(n);
    }
    sim_wake_at(n->m->sim, n->number, n->core ? kap_replog_deadline(n->core) : INT64_MAX);
}

static int id_of(const struct members *m, const struct event *e)
{
    return m->options.shares_id ? 0 : e->source;
}

int id_number(struct kap_str id)
{
    int n = 0;
    for (size_t i = 1; i < id.n; i++)
        n = 10 * n + id.p[i] - '0';
    return n;
}

/* ---- operations that take time, on one member ---- */

struct later {
    struct node *node;
    int life;
    void (*fn)(struct later *l);
    int delivery;
    bool by_system; /* also while the process is suspended */
};

static void run_later(void *ctx)
{
    struct later *l = ctx;
    struct node *n = l->node;
    if (l->life != n->life || !n->core) {
        kap_free(l);
        return;
    }
    if (n->frozen && !l->by_system) {
        sim_at(n->m->sim, n->m->sim->now_ns + 10 * KAP_MS, run_later, l);
        return;
    }
    l->fn(l);
    node_settle(n);
    kap_free(l);
}

static struct later *later(struct node *n, int64_t in_ns, void (*fn)(struct later *l))
{
    struct later *l = KAP_NEW(struct later);
    l->node = n;
    l->life = n->life;
    l->fn = fn;
    sim_at(n->m->sim, n->m->sim->now_ns + in_ns, run_later, l);
    return l;
}

/* ---- the dispatcher and the endpoint ---- */

static const char *const handler_names[MEMBERS_HANDLERS] = { "h0", "h1" };

static struct delivery *delivery_of(const struct later *l)
{
    struct delivery *del = l->node->queue;
    while (del && del->number != l->delivery)
        del = del->next;
    return del;
}

static void then(const struct delivery *del, struct node *n, int64_t in_ns, void (*fn)(struct later *l))
{
    later(n, in_ns, fn)->delivery = del->number;
}

static struct delivery **find_delivery(struct node *n, struct kap_replog_key key, int handler)
{
    struct delivery **at = &n->queue;
    while (*at && ((*at)->key.lo != key.lo || (*at)->key.hi != key.hi || (*at)->handler != handler))
        at = &(*at)->next;
    return at;
}

static void arrive(struct node *n, int event, int handler, bool is_repetition)
{
    struct members *m = n->m;
    struct event *e = &m->events[event];
    KAP_GROW(m->arrivals, m->arrivals_cap, m->narrivals + 1);
    struct kap_str leader;
    const int led_by = kap_replog_view(n->core, &leader, 1) ? id_number(leader) : -1;
    m->arrivals[m->narrivals++] = (struct arrival){ event,          handler, n->number,
                                                    m->sim->now_ns, led_by,  kap_replog_stats(n->core).view,
                                                    is_repetition };
    sim_trace(m->sim, "%s %d/%d arrives from %d%s", handler_names[handler], e->source, e->number, n->number,
              e->count[handler] ? " AGAIN" : "");
    if (!e->count[handler]++) {
        e->first[handler].member = n->number;
        e->first[handler].at = m->sim->now_ns;
    }
    if (!e->first_at)
        e->first_at = m->sim->now_ns;
}

static void take_out(struct node *n, struct delivery *del)
{
    struct delivery **at = &n->queue;
    while (*at != del)
        at = &(*at)->next;
    *at = del->next;
    kap_free(del);
}

static void attempt(struct later *l);

static void failed(struct node *n, struct delivery *del)
{
    const int number = del->number;
    del->state = WAITING;
    const bool wanted = kap_replog_report_outcome(n->core, del->key, kap_str(handler_names[del->handler]),
                                                  KAP_DELIVERY_FAILED);
    for (del = n->queue; del && del->number != number;) /* unless it was withdrawn */
        del = del->next;
    if (del && wanted)
        then(del, n, RETRY_NS, attempt);
    else if (del)
        take_out(n, del);
}

static bool is_over(const struct node *n)
{
    return kap_replog_lease(n->core).until_ns < n->m->sim->now_ns;
}

static void answered(struct later *l)
{
    struct node *n = l->node;
    struct delivery *del = delivery_of(l);
    if (n->dark && n->m->sim->now_ns - del->since < TIMEOUT_NS) {
        then(del, n, AGAIN_NS, answered);
    } else if (n->dark) {
        failed(n, del);
    } else {
        const struct kap_replog_key key = del->key;
        const int handler = del->handler;
        take_out(n, del);
        kap_replog_report_outcome(n->core, key, kap_str(handler_names[handler]), KAP_DELIVERY_SENT);
    }
}

/* The request was sent. If it is lost, the system sends it again until the dispatcher withdraws it. */
static void travel(struct later *l)
{
    struct node *n = l->node;
    struct delivery *del = delivery_of(l);
    if (!n->dark) {
        arrive(n, del->event, del->handler, del->is_repetition);
        then(del, n, n->m->options.endpoint_ns / 2, answered);
    } else if (!n->frozen && is_over(n) && n->m->sim->now_ns - del->since > KAP_S) {
        failed(n, del);
    } else {
        struct later *next = later(n, AGAIN_NS, travel);
        next->delivery = del->number;
        next->by_system = true;
    }
}

/* As in the dispatcher: the event may be sent if that is allowed when its endpoint is reached, not when the attempt
 * began. */
static void connect_to(struct later *l)
{
    struct node *n = l->node;
    struct members *m = n->m;
    struct delivery *del = delivery_of(l);
    if (!del || del->state != CONNECTING)
        return;
    if (n->dark && m->sim->now_ns - del->since < TIMEOUT_NS) {
        then(del, n, AGAIN_NS, connect_to);
        return;
    }
    if (n->dark || m->refuses || n->barred) {
        failed(n, del);
        return;
    }
    const struct kap_replog_lease lease = kap_replog_lease(n->core);
    const struct kap_reachability_rule caution = { lease.reachable_ns, lease.since_ns };
    const int64_t wait = m->options.leaves_at_once
                             ? 0
                             : kap_reachability_wait(&n->reach[del->handler], &caution, m->sim->now_ns);
    if (wait > 0 || (is_over(n) && !m->options.leaves_at_once)) {
        del->state = WAITING;
        then(del, n, KAP_MAX(wait, AGAIN_NS), attempt);
        return;
    }
    del->state = LEFT;
    del->since = m->sim->now_ns;
    struct later *next = later(n, m->options.endpoint_ns / 2, travel);
    next->delivery = del->number;
    next->by_system = true;
}

static void attempt(struct later *l)
{
    struct node *n = l->node;
    struct delivery *del = delivery_of(l);
    if (!del || del->state != WAITING)
        return;
    if (is_over(n)) {
        then(del, n, AGAIN_NS, attempt);
        return;
    }
    del->state = CONNECTING;
    del->since = n->m->sim->now_ns;
    connect_to(l);
}

static int index_of(const struct kap_replog_event *ev)
{
    int event;
    if (ev->decoded)
        return ((struct form *)ev->decoded)->event;
    memcpy(&event, ev->encoded.p, sizeof event);
    return event;
}

static void deliver(void *ctx, const struct kap_replog_event *ev, struct kap_str handler)
{
    struct node *n = ctx;
    /* The alert table records the result of a delivery under this level, also for a repetition. */
    if (ev->level != n->m->events[index_of(ev)].level)
        abort();
    const struct delivery *same = *find_delivery(n, ev->key, handler.p[1] - '0');
    if (same)
        return; /* its attempt is still in progress */
    struct delivery *del = KAP_NEW(struct delivery);
    *del = (struct delivery){ .next = n->queue,
                              .key = ev->key,
                              .event = index_of(ev),
                              .is_repetition = ev->is_repetition,
                              .handler = handler.p[1] - '0',
                              .number = ++n->m->deliveries };
    n->queue = del;
    then(del, n, 200 * KAP_US, attempt);
}

static bool withdraw(void *ctx, const struct kap_replog_event *ev, struct kap_str handler)
{
    struct node *n = ctx;
    struct delivery **at = find_delivery(n, ev->key, handler.p[1] - '0'), *del = *at;
    if (!del || del->state == LEFT)
        return false;
    *at = del->next;
    kap_free(del);
    return true;
}

/* ---- events ---- */

static struct form *form_of(const struct members *m, int event)
{
    struct form *f = KAP_NEW(struct form);
    f->event = event;
    snprintf(f->topic, sizeof f->topic, "t");
    snprintf(f->id, sizeof f->id, "i%d", id_of(m, &m->events[event]));
    return f;
}

static void encode(void *ctx, const struct kap_replog_event *ev, struct kap_buf *ret)
{
    const struct node *n = ctx;
    const int event = index_of(ev);
    kap_buf_addn(ret, &event, sizeof event);
    for (size_t i = 0; i < n->m->options.event_bytes; i++)
        kap_buf_addc(ret, 'x');
}

static void *accept(void *ctx, const struct kap_replog_event *ev, struct kap_replog_handlers *ret)
{
    struct node *n = ctx;
    const int event = index_of(ev);
    const struct event *e = &n->m->events[event];
    sim_trace(n->m->sim, "member %d takes %d/%d%s", n->number, e->source, e->number,
              ev->decoded ? "" : " from the log");
    const int id = id_of(n->m, e);
    const bool silenced = ev->is_decided ? ev->is_muted
                                         : id < FILLED_FROM && n->m->silent_until[id] > n->m->sim->now_ns;
    if (silenced)
        kap_replog_mark_muted(ret);
    n->states[id] = (event + 1) | (silenced ? UNSENT : 0);
    n->m->events[event].silenced |= silenced;
    n->m->events[event].is_repeated |= ev->is_repetition && n->m->sim->now_ns - n->m->returned_at < MEMBERS_RETURN_NS;
    if (silenced)
        return ev->decoded ? ev->decoded : form_of(n->m, event);
    for (int h = 0; h < MEMBERS_HANDLERS; h++)
        kap_replog_add_handler(ret, kap_str(handler_names[h]));
    return ev->decoded ? ev->decoded : form_of(n->m, event);
}

static void accepted_again(void *ctx, const struct kap_replog_event *ev, const char *const *handlers, size_t count)
{
    const struct node *n = ctx;
    const int event = index_of(ev), id = id_of(n->m, &n->m->events[event]);
    sim_trace(n->m->sim, "member %d takes %d/%d again from the log, %zu handlers%s", n->number,
              n->m->events[event].source, n->m->events[event].number, count,
              (n->states[id] & ~UNSENT) == event + 1 ? "" : ", which is not its latest");
    if ((n->states[id] & ~UNSENT) == event + 1)
        n->states[id] = (event + 1) | (ev->is_muted ? UNSENT : 0);
}

static void *decode(void *ctx, const struct kap_replog_event *ev)
{
    const struct node *n = ctx;
    return form_of(n->m, index_of(ev));
}

static struct kap_replog_event latest(void *ctx, struct kap_str topic, struct kap_str id)
{
    const struct node *n = ctx;
    const int event = n->states[id_number(id)] & ~UNSENT;
    if (!event)
        return (struct kap_replog_event){ 0 };
    return (struct kap_replog_event){ .decoded = form_of(n->m, event - 1), .level = n->m->events[event - 1].level };
}

static void release(void *ctx, void *form)
{
    kap_free(form);
}

static bool is_held_back(void *ctx, struct kap_str topic, struct kap_str id)
{
    const struct node *n = ctx;
    return n->states[id_number(id)] & UNSENT;
}

static bool state_get(void *ctx, struct kap_str topic, struct kap_str id, struct kap_buf *ret)
{
    const struct node *n = ctx;
    const int event = n->states[id_number(id)];
    if (event)
        kap_buf_addn(ret, &event, sizeof event);
    for (size_t i = 0; event && i < n->m->options.state_bytes; i++)
        kap_buf_addc(ret, 'x');
    return event;
}

static void state_set(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str blob)
{
    const struct node *n = ctx;
    if (blob.n)
        memcpy(&n->states[id_number(id)], blob.p, sizeof *n->states);
    else
        n->states[id_number(id)] = 0;
}

static void executed(void *node, uint64_t number)
{
    ((struct node *)node)->executed = number;
}

static void topic_drop(void *ctx, struct kap_str topic)
{
    const struct node *n = ctx;
    memset(n->states, 0, IDS * sizeof *n->states);
}

/* ---- the disk: operations are complete at once, which is no worse than a millisecond later ---- */

static struct stored_event *find_stored(struct node *n, struct kap_replog_key key)
{
    for (size_t i = 0; i < n->nevents; i++)
        if (n->events[i].key.lo == key.lo && n->events[i].key.hi == key.hi)
            return &n->events[i];
    return NULL;
}

static void put_event(struct node *n, const struct kap_replog_store *op)
{
    KAP_GROW(n->events, n->events_cap, n->nevents + 1);
    struct stored_event *e = &n->events[n->nevents++];
    *e = (struct stored_event){ .key = op->key, .meta = kap_strndup(op->meta.p, op->meta.n), .meta_n = op->meta.n };
    memcpy(&e->event, op->blob.p, sizeof e->event);
    for (size_t i = 0; i < op->nhandlers; i++)
        e->handlers[op->handlers[i].p[1] - '0'] = true;
}

static void store(void *ctx, const struct kap_replog_store *op)
{
    struct node *n = ctx;
    struct stored_event *e;
    switch (op->kind) {
    case KAP_REPLOG_STORE_EVENT: put_event(n, op); break;
    case KAP_REPLOG_STORE_DONE:
        if ((e = find_stored(n, op->key)))
            e->handlers[op->handler.p[1] - '0'] = false;
        break;
    case KAP_REPLOG_STORE_DROP:
        if ((e = find_stored(n, op->key))) {
            kap_free(e->meta);
            memmove(e, e + 1, (size_t)(n->events + --n->nevents - e) * sizeof *e);
        }
        break;
    case KAP_REPLOG_STORE_STATE:
        memcpy(&n->disk_states[id_number(op->id)], op->blob.p, sizeof *n->disk_states);
        n->disk_index[id_number(op->id)] = op->index;
        break;
    case KAP_REPLOG_STORE_TOPIC: memset(n->disk_states, 0, IDS * sizeof *n->disk_states); break;
    case KAP_REPLOG_STORE_POSITION:
        kap_free(n->position);
        n->position = kap_strndup(op->blob.p, op->blob.n);
        n->position_n = op->blob.n;
        break;
    }
}

static struct kap_replog_event event_of(const struct node *n, int event)
{
    const struct members *m = n->m;
    const struct event *e = &m->events[event];
    struct form *f = form_of(m, event);
    return (struct kap_replog_event){ .source = { 1, (uint64_t)e->source + 1 },
                                      .topic = kap_str(f->topic),
                                      .id = kap_str(f->id),
                                      .time_ns = e->time_ns + n->number * m->options.phase_ns,
                                      .level = e->level,
                                      .reports_changes = e->tells_changes,
                                      .decoded = f };
}

void node_raise(struct node *n, int event, int32_t previous, int64_t after_ns)
{
    if (!n->listed) /* A removed server drops the events of its tasks, in alerts_replog_submit(). */
        return;
    struct kap_replog_event ev = event_of(n, event);
    struct kap_error err;
    ev.previous = previous;
    ev.replica = n->replica;
    ev.batch_ns = n->m->events[event].batch_ns;
    ev.raised_ns = n->m->events[event].raised_ns;
    ev.is_of_entry = n->m->events[event].is_of_entry;
    ev.after_ns = ev.reports_changes ? after_ns : 0;
    if (kap_replog_submit(n->core, &ev, &err) != KAP_OK)
        sim_trace(n->m->sim, "member %d refuses: %s", n->number, err.msg);
}

const struct event *node_latest_event(const struct node *n, int id)
{
    const int state = n->states[id] & ~UNSENT;
    return state ? &n->m->events[state - 1] : NULL;
}

static void load(struct node *n)
{
    if (n->position)
        kap_replog_load_position(n->core, kap_strn(n->position, n->position_n));
    for (int i = 0; i < IDS; i++) {
        if (!n->disk_states[i])
            continue;
        const struct kap_replog_event latest = event_of(n, (n->disk_states[i] & ~UNSENT) - 1);
        kap_replog_load_state(n->core, &latest, n->disk_index[i],
                              kap_strn((const char *)&n->disk_states[i], sizeof *n->disk_states));
        release(n, latest.decoded);
    }
    for (size_t i = 0; i < n->nevents; i++) {
        const struct stored_event *e = &n->events[i];
        struct kap_str handlers[MEMBERS_HANDLERS];
        size_t nhandlers = 0;
        for (int h = 0; h < MEMBERS_HANDLERS; h++)
            if (e->handlers[h])
                handlers[nhandlers++] = kap_str(handler_names[h]);
        struct kap_replog_event ev = event_of(n, e->event);
        ev.key = e->key;
        ev.encoded = kap_strn((const char *)&e->event, sizeof e->event);
        kap_replog_load_event(n->core, &ev, kap_strn(e->meta, e->meta_n), handlers, nhandlers);
    }
}

/* ---- messages ---- */

/* On a connection that loses packets, a packet after a lost one arrives after it. */
struct packet {
    struct later later;
    struct packet *next; /* The next packet at a bottleneck. */
    int from, connection;
    size_t n;
    char bytes[];
};

static void arrive_late(struct later *l)
{
    const struct packet *p = (const struct packet *)(const void *)l;
    if (p->connection == l->node->m->connection[p->from][l->node->number])
        kap_replog_receive(l->node->core, kap_str(l->node->m->nodes[p->from].id), kap_strn(p->bytes, p->n));
}

static void send_on_stream(const struct node *from, const struct node *to, struct kap_str bytes)
{
    struct members *m = from->m;
    int64_t *until = &m->stalled_until[from->number][to->number];
    int64_t at = m->sim->now_ns + from->slow_ns + to->slow_ns;
    for (int64_t pause = RESEND_NS;
         kap_random_below(&m->random, 100) < (uint64_t)m->lost_percent[from->number][to->number]; pause *= 2)
        at += pause;
    at = *until = KAP_MAX(at, *until + 1); /* the packets that waited arrive at once */
    if (at - m->sim->now_ns > SILENCE_NS) {
        m->connection[from->number][to->number]++;
        *until = m->sim->now_ns + KAP_S;
        return;
    }
    struct packet *p = kap_alloc(sizeof *p + bytes.n);
    p->later = (struct later){ .node = &m->nodes[to->number], .life = to->life, .fn = arrive_late };
    p->from = from->number;
    p->connection = m->connection[from->number][to->number];
    p->n = bytes.n;
    memcpy(p->bytes, bytes.p, bytes.n);
    sim_at(m->sim, at, run_later, p);
}

static bool is_linked(const struct node *n, const struct node *other)
{
    const struct members *m = n->m;
    const bool parted = m->left && (m->left >> n->number & 1) != (m->left >> other->number & 1);
    return m->sim->now_ns >= KAP_MAX(n->linked_at, other->linked_at) && !n->dark && !other->dark && !parted &&
           !m->broken[n->number][other->number];
}

static bool is_stalled(const struct node *n, const struct node *other)
{
    const struct members *m = n->m;
    const int64_t stalled_until = KAP_MAX(m->stalled_until[n->number][other->number],
                                          m->stalled_until[other->number][n->number]);
    return stalled_until > m->sim->now_ns + n->slow_ns + other->slow_ns;
}

static bool is_blocked(const struct node *n, const struct node *other, size_t bytes)
{
    return (n->blocked_bytes && bytes >= n->blocked_bytes) || (other->blocked_bytes && bytes >= other->blocked_bytes);
}

bool node_reaches(const struct node *n, const struct node *other)
{
    return !is_blocked(n, other, SIZE_MAX) && other->core && !other->frozen && is_linked(n, other) &&
           !is_stalled(n, other);
}

bool node_awaits_answer(const struct node *n, const struct node *other)
{
    return other->core && is_linked(n, other) && is_stalled(n, other);
}

/* Returns the bytes a second that the connection between two members carries, or 0 if there is no limit. */
static size_t get_bandwidth(const struct members *m, int from, int to)
{
    return KAP_MAX(m->nodes[from].bytes_per_second, m->nodes[to].bytes_per_second);
}

static void queue_at_bottleneck(struct bottleneck *b, struct kap_str bytes)
{
    struct packet *p = kap_alloc(sizeof *p + bytes.n);
    *p = (struct packet){ .n = bytes.n };
    memcpy(p->bytes, bytes.p, bytes.n);
    *(b->first ? &b->last->next : &b->first) = p;
    b->last = p;
}

/* Sends the messages that have passed a throttled connection in this time. */
static void drain_bottleneck(struct members *m, int from, int to, int64_t passed_ns)
{
    struct bottleneck *b = &m->bottlenecks[from][to];
    const size_t bandwidth = get_bandwidth(m, from, to);
    b->passed_bytes = bandwidth ? b->passed_bytes + bandwidth * (size_t)passed_ns / KAP_S : SIZE_MAX;
    for (struct packet *p; (p = b->first) && p->n <= b->passed_bytes; kap_free(p)) {
        b->first = p->next;
        b->passed_bytes -= p->n;
        sim_send(m->sim, from, to, KIND, kap_strn(p->bytes, p->n));
    }
    if (!b->first)
        b->passed_bytes = 0;
}

static void send_to(void *ctx, struct kap_str member, struct kap_str bytes)
{
    const struct node *n = ctx;
    const int to = member.p[1] - '0';
    const struct node *other = &n->m->nodes[to];
    int64_t *blocked_until = &n->m->blocked_until[n->number][to];
    if (is_blocked(n, other, bytes.n) && *blocked_until <= n->m->sim->now_ns)
        *blocked_until = n->m->sim->now_ns + SILENCE_NS;
    if (!is_linked(n, other) || n->m->sim->now_ns < *blocked_until)
        return;
    n->m->messages++;
    if (get_bandwidth(n->m, n->number, to) || n->m->bottlenecks[n->number][to].first)
        queue_at_bottleneck(&n->m->bottlenecks[n->number][to], bytes);
    else if (n->slow_ns || other->slow_ns || n->m->lost_percent[n->number][to] ||
             n->m->stalled_until[n->number][to] > n->m->sim->now_ns)
        send_on_stream(n, other, bytes);
    else
        sim_send(n->m->sim, n->number, to, KIND, bytes);
}

static void on_datagram(void *ctx, int from, int kind, struct kap_str bytes)
{
    struct node *n = ctx;
    if (!n->core)
        return;
    kap_replog_receive(n->core, kap_str(n->m->nodes[from].id), bytes);
    node_settle(n);
}

static void on_wake(void *ctx)
{
    struct node *n = ctx;
    if (!n->core)
        return;
    kap_replog_tick(n->core);
    n->m->link_bytes = KAP_MAX(n->m->link_bytes, kap_replog_stats(n->core).link_bytes);
    node_settle(n);
}

static void notice(void *ctx, const struct kap_replog_notice *what)
{
    static const char *const names[] = { "leads",
                                         "follows",
                                         "is left out:",
                                         "bad message",
                                         "hands over to",
                                         "stands back for",
                                         "finds the link congested to" };
    const struct node *n = ctx;
    n->m->hand_overs += what->kind == KAP_REPLOG_HANDS_OVER;
    sim_trace(n->m->sim, "member %d %s %.*s %s", n->number, names[what->kind], KAP_STR_ARG(what->member), what->text);
}

/* ---- the list of members ---- */

static void report_members(struct node *n)
{
    struct kap_member_life list[MEMBERS_MAX];
    size_t count = 0;
    const struct members *m = n->m;
    for (int i = 0; i < m->n; i++) {
        const struct node *other = &m->nodes[i];
        if (other != n && !(n->listed && other->listed))
            continue;
        const int64_t away = m->sim->now_ns - other->away_since;
        const bool is_silent = other->core && (other->away_since || n->away_since) &&
                               m->sim->now_ns - KAP_MAX(other->away_since, n->away_since) > DEAD_AFTER_NS;
        const bool is_down = !other->core && !other->has_vanished && !n->dark &&
                             away > m->options.gone_ns + 3 * m->sim->link.delay_ns;
        const bool gossips = m->options.gossips && !is_silent && !is_down &&
                             m->sim->now_ns - other->gossiped_at <= DEAD_AFTER_NS;
        list[count++] = (struct kap_member_life){ .id = kap_str(other->id),
                                                  .life = other != n && is_silent ? KAP_LIFE_DEAD : KAP_LIFE_ALIVE,
                                                  .refuses = other != n && is_down,
                                                  .gossips = gossips };
    }
    kap_replog_set_members(n->core, list, count);
    input_members(n, count > 1);
}

/* Passes the current beacons of the others to a member, each after a random delay. That of a suspended member is
 * repeated. */
static void gossip_to(struct node *n)
{
    for (const struct node *from = n->m->nodes; from < n->m->nodes + n->m->n; from++)
        if (from != n && from->core && is_linked(from, n) && kap_random_below(&n->m->random, 5) == 0)
            kap_replog_receive_beacon(n->core, kap_str(from->id), kap_replog_get_beacon(from->core));
}

static void look_around(void *ctx)
{
    struct members *m = ctx;
    for (int i = 0; i < m->n; i++) {
        struct node *n = &m->nodes[i];
        for (int to = 0; to < m->n; to++) {
            drain_bottleneck(m, i, to, 20 * KAP_MS);
            if (to != i && is_linked(n, &m->nodes[to]) && is_linked(&m->nodes[to], n))
                n->gossiped_at = m->sim->now_ns;
        }
        if (!n->core || n->frozen)
            continue;
        report_members(n);
        if (m->options.gossips)
            gossip_to(n);
        if (n->leaves && !n->leave_by && input_stop(n)) {
            n->leave_by = m->sim->now_ns + 10 * KAP_S;
            kap_replog_leave(n->core);
        }
        node_settle(n);
        if (n->leave_by && (kap_replog_stats(n->core).busy == 0 || m->sim->now_ns > n->leave_by)) {
            kap_replog_save(n->core);
            members_kill(m, i);
        }
    }
    sim_at(m->sim, m->sim->now_ns + 20 * KAP_MS, look_around, m);
}

/* ---- life ---- */

/* The leader sends what silences held back that have ended. */
static void look_at_silences(struct node *n)
{
    const bool leads = n->core && !n->frozen && kap_replog_stats(n->core).leads;
    for (int id = 0; id < FILLED_FROM && leads; id++) {
        char name[12];
        if (!(n->states[id] & UNSENT) || n->m->silent_until[id] > n->m->sim->now_ns)
            continue;
        snprintf(name, sizeof name, "i%d", id);
        struct kap_str handlers[MEMBERS_HANDLERS];
        for (int h = 0; h < MEMBERS_HANDLERS; h++)
            handlers[h] = kap_str(handler_names[h]);
        n->states[id] &= ~UNSENT;
        struct kap_replog_event ev = latest(n, KAP_STR("t"), kap_str(name));
        ev.topic = KAP_STR("t");
        ev.id = kap_str(name);
        kap_replog_notify(n->core, &ev, handlers, MEMBERS_HANDLERS);
        node_settle(n);
    }
}

static void start(struct node *n)
{
    struct members *m = n->m;
    const struct kap_replog_config config = { .self = kap_str(n->id),
                                              .clock = sim_clock(m->sim, n->number),
                                              .seed = kap_random_u64(&m->random),
                                              .redundancy = m->options.redundancy,
                                              .delay_ns = m->options.delay_ns,
                                              .persist_states = true,
                                              .disabled_rules = m->options.without };
    const struct kap_replog_io io = { .send = send_to,
                                      .send_ctx = n,
                                      .encode = encode,
                                      .accept = accept,
                                      .decode = decode,
                                      .latest_event = latest,
                                      .is_held_back = is_held_back,
                                      .accept_repetition = accepted_again,
                                      .release = release,
                                      .deliver = deliver,
                                      .withdraw = withdraw,
                                      .state_get = state_get,
                                      .state_set = state_set,
                                      .commands_executed = executed,
                                      .topic_drop = topic_drop,
                                      .store = store,
                                      .notice = notice,
                                      .ctx = n };
    memset(n->states, 0, IDS * sizeof *n->states);
    n->core = kap_replog_new(&config, &io);
    n->away_since = 0;
    n->leaves = false;
    n->leave_by = 0;
    n->executed = 0;
    load(n);
    input_start(n);
    report_members(n);
    node_settle(n);
}

static const struct sim_ops ops = { .datagram = on_datagram, .wake = on_wake };

struct members *members_new(uint64_t seed, const struct members_options *options)
{
    struct members *m = KAP_NEW(struct members);
    m->options = *options;
    m->options.flush_ns = options->flush_ns ? options->flush_ns : 50 * KAP_MS;
    m->options.endpoint_ns = options->endpoint_ns ? options->endpoint_ns : 5 * KAP_MS;
    m->options.gone_ns = options->gone_ns ? options->gone_ns : KAP_S;
    m->sim = sim_new(seed);
    m->sim->link.jitter_ns = 0; /* messages on a connection keep their order, unless a test disables that */
    kap_random_seed(&m->random, seed);
    m->n = options->members + options->spares;
    m->script = options->real_tasks ? script_new(m) : NULL;
    for (int i = 0; i < m->n; i++) {
        struct node *n = &m->nodes[i];
        *n = (struct node){ .m = m, .number = i, .listed = i < options->members };
        snprintf(n->id, sizeof n->id, "m%d", i);
        n->states = KAP_ARRAY(int, IDS);
        n->disk_states = KAP_ARRAY(int, IDS);
        n->disk_index = KAP_ARRAY(uint64_t, IDS);
        input_new(n);
        sim_add(m->sim, &ops, n);
    }
    for (int i = 0; i < m->n; i++)
        start(&m->nodes[i]);
    writers_start(m);
    look_around(m);
    return m;
}

static void drop_core(struct node *n)
{
    kap_replog_free(n->core);
    n->core = NULL;
    input_end(n);
    n->life++;
    while (n->queue) {
        struct delivery *del = n->queue;
        n->queue = del->next;
        kap_free(del);
    }
}

void members_free(struct members *m)
{
    for (int i = 0; i < m->n; i++) {
        struct node *n = &m->nodes[i];
        drop_core(n);
        for (size_t k = 0; k < n->nevents; k++)
            kap_free(n->events[k].meta);
        kap_free(n->events);
        kap_free(n->states);
        kap_free(n->disk_states);
        kap_free(n->disk_index);
        input_free(n);
        kap_free(n->position);
    }
    writers_free(m);
    script_free(m->script);
    kap_free(m->points);
    kap_free(m->events);
    kap_free(m->arrivals);
    kap_free(m->strikes);
    sim_free(m->sim);
    kap_free(m);
}

struct sim *members_sim(struct members *m)
{
    return m->sim;
}

struct kap_random *members_random(struct members *m)
{
    return &m->random;
}

static void run(struct members *m, int64_t for_ns)
{
    sim_run(m->sim, for_ns);
}

void members_run(struct members *m, int64_t for_ns)
{
    for (; m->options.silences && for_ns > LOOK_NS; for_ns -= LOOK_NS) {
        run(m, LOOK_NS);
        for (int i = 0; i < m->n; i++)
            look_at_silences(&m->nodes[i]);
    }
    run(m, for_ns);
}

/* ---- faults ---- */

static void strike(struct members *m, int member)
{
    KAP_GROW(m->strikes, m->strikes_cap, m->nstrikes + 1);
    m->strikes[m->nstrikes++] = (struct strike){ member, m->sim->now_ns };
}

void members_kill(struct members *m, int member)
{
    struct node *n = &m->nodes[member];
    if (!n->core)
        return;
    sim_trace(m->sim, "member %d %s", member, n->leaves ? "has left" : "is killed");
    drop_core(n);
    if (!n->leaves)
        strike(m, member);
    n->away_since = m->sim->now_ns;
    n->frozen = n->leaves = false;
    sim_crash(m->sim, member);
}

void members_start(struct members *m, int member)
{
    struct node *n = &m->nodes[member];
    if (n->core)
        return;
    sim_trace(m->sim, "member %d is started", member);
    sim_restart(m->sim, member, n);
    start(n);
}

void members_wipe(struct members *m, int member)
{
    struct node *n = &m->nodes[member];
    sim_trace(m->sim, "member %d loses its disk", member);
    memset(n->disk_states, 0, IDS * sizeof *n->disk_states);
    for (size_t i = 0; i < n->nevents; i++)
        kap_free(n->events[i].meta);
    n->nevents = 0;
    kap_free(n->position);
    n->position = NULL;
    input_free(n);
    input_new(n);
}

void members_vanish(struct members *m, int member)
{
    members_kill(m, member);
    m->nodes[member].has_vanished = true;
}

void members_stop(struct members *m, int member)
{
    struct node *n = &m->nodes[member];
    if (!n->core || n->leaves)
        return;
    sim_trace(m->sim, "member %d is stopped", member);
    n->leaves = true;
}

void members_freeze(struct members *m, int member, bool frozen)
{
    struct node *n = &m->nodes[member];
    if (!n->core || n->frozen == frozen)
        return;
    sim_trace(m->sim, "member %d %s", member, frozen ? "stands still" : "goes on");
    n->frozen = frozen;
    if (!frozen && m->sim->now_ns - n->away_since > 5 * KAP_S)
        n->linked_at = m->sim->now_ns + (int64_t)kap_random_below(&m->random, 2500) * KAP_MS;
    n->away_since = frozen ? m->sim->now_ns : 0;
    if (frozen)
        strike(m, member);
    if (frozen)
        sim_pause(m->sim, member);
    else
        sim_resume(m->sim, member);
}

void members_cut(struct members *m, int member, bool dark)
{
    struct node *n = &m->nodes[member];
    sim_trace(m->sim, "member %d is %s", member, dark ? "cut off" : "back");
    n->dark = dark;
    strike(m, member); /* after this it reaches the endpoint before others hear it, until its lease ends */
    if (!dark) {
        n->linked_at = m->sim->now_ns + (int64_t)kap_random_below(&m->random, 2500) * KAP_MS;
        m->returned_at = m->sim->now_ns;
    }
    if (n->core)
        n->away_since = dark ? m->sim->now_ns : 0;
}

void members_partition(struct members *m, unsigned left)
{
    sim_trace(m->sim, "partition %x", left);
    if (left)
        m->parted_at = m->sim->now_ns;
    else
        m->whole_at = m->sim->now_ns;
    m->left = left;
}

void members_break(struct members *m, int a, int b, bool broken)
{
    sim_trace(m->sim, "%d and %d %s", a, b, broken ? "do not reach each other" : "reach each other");
    m->broken[a][b] = m->broken[b][a] = broken;
    if (broken) {
        strike(m, a);
        strike(m, b);
    }
}

void members_break_one_way(struct members *m, int from, int to)
{
    sim_trace(m->sim, "%d does not reach %d", from, to);
    m->broken[from][to] = true;
}

void members_lose(struct members *m, int percent)
{
    sim_trace(m->sim, "%d %% of what goes between members is lost", percent);
    /* TCP then pauses for longer than the takeover time now and then, which is a partition. */
    if (percent)
        m->parted_at = m->sim->now_ns;
    m->whole_at = percent ? INT64_MAX - MERGE_NS : m->sim->now_ns;
    for (int i = 0; i < MEMBERS_MAX * MEMBERS_MAX; i++)
        m->lost_percent[i / MEMBERS_MAX][i % MEMBERS_MAX] = percent;
}

void members_lag(struct members *m, int member, int64_t slow_ns)
{
    sim_trace(m->sim, "what member %d sends and gets takes %lld ms more", member, (long long)(slow_ns / KAP_MS));
    m->nodes[member].slow_ns = slow_ns;
}

void members_stall(struct members *m, int from, int to, int64_t for_ns)
{
    sim_trace(m->sim, "from %d to %d nothing comes for %lld ms", from, to, (long long)(for_ns / KAP_MS));
    int64_t *until = &m->stalled_until[from][to];
    *until = KAP_MAX(*until, m->sim->now_ns + for_ns);
    if (for_ns > KAP_S)
        strike(m, from);
}

void members_lose_between(struct members *m, int a, int b, int percent)
{
    sim_trace(m->sim, "%d and %d lose %d %% of what they send each other", a, b, percent);
    m->lost_percent[a][b] = m->lost_percent[b][a] = percent;
}

void members_slow(struct members *m, int64_t endpoint_ns)
{
    m->options.endpoint_ns = endpoint_ns;
}

void members_silence(struct members *m, int id, int64_t for_ns)
{
    sim_trace(m->sim, "i%d is silenced for %lld ms", id, (long long)(for_ns / KAP_MS));
    m->silent_until[id] = m->sim->now_ns + for_ns;
}

void members_refuse(struct members *m, bool refuses)
{
    sim_trace(m->sim, "the endpoint %s", refuses ? "refuses" : "works");
    m->refuses = refuses;
    if (!refuses)
        m->well_since = m->sim->now_ns;
}

void members_bar(struct members *m, int member, bool barred)
{
    sim_trace(m->sim, "member %d %s the endpoint", member, barred ? "does not reach" : "reaches");
    m->nodes[member].barred = barred;
}

void members_impair(struct members *m, int member, unsigned impairments)
{
    if (m->nodes[member].core)
        kap_replog_set_impairments(m->nodes[member].core, impairments);
}

void members_lose_kafka(struct members *m, int member, bool is_lost)
{
    sim_trace(m->sim, "member %d %s Kafka", member, is_lost ? "cannot read" : "can read");
    m->nodes[member].has_lost_kafka = is_lost;
}

void members_block(struct members *m, int member, size_t bytes)
{
    sim_trace(m->sim, "member %d is blocked from %zu bytes on", member, bytes);
    m->nodes[member].blocked_bytes = bytes;
    strike(m, member);
}

void members_throttle(struct members *m, int member, size_t bytes_per_second)
{
    sim_trace(m->sim, "member %d is throttled to %zu bytes a second", member, bytes_per_second);
    m->nodes[member].bytes_per_second = bytes_per_second;
}

static void ignore_store(void *ctx, const struct kap_replog_store *op)
{
}

void members_run_clone(struct members *m, int member, int64_t for_ns)
{
    struct node *n = &m->nodes[member];
    const struct kap_replog_config config = { .self = kap_str(n->id),
                                              .clock = sim_clock(m->sim, member),
                                              .seed = kap_random_u64(&m->random) };
    const struct kap_replog_io io = {
        .send = send_to, .send_ctx = n, .store = ignore_store, .notice = notice, .ctx = n
    };
    struct kap_replog *clone = kap_replog_new(&config, &io);
    struct kap_member_life list[MEMBERS_MAX];
    for (int i = 0; i < m->n; i++)
        list[i] = (struct kap_member_life){ .id = kap_str(m->nodes[i].id) };
    sim_trace(m->sim, "a clone of member %d starts", member);
    strike(m, member);
    kap_replog_set_members(clone, list, (size_t)m->n);
    for (; for_ns > 0; for_ns -= 100 * KAP_MS) {
        kap_replog_tick(clone);
        members_run(m, 100 * KAP_MS);
    }
    kap_replog_free(clone);
}

void members_starve(struct members *m, unsigned starved, int64_t for_ns)
{
    for (int i = 0; i < m->n; i++)
        m->nodes[i].is_starved = starved >> i & 1;
    for (const int64_t end_ns = m->sim->now_ns + for_ns; m->sim->now_ns < end_ns;) {
        for (int i = 0; i < m->n; i++)
            members_freeze(m, i, starved >> i & 1);
        members_run(m, (300 + (int64_t)kap_random_below(&m->random, 700)) * KAP_MS);
        for (int i = 0; i < m->n; i++)
            members_freeze(m, i, false);
        members_run(m, 15 * KAP_MS);
    }
    for (int i = 0; i < m->n; i++)
        m->nodes[i].is_starved = false;
}

enum kap_member_condition members_get_condition(const struct members *m, int member, int other)
{
    struct kap_unwell_member unwell[KAP_MEMBERS_MAX + 1];
    const size_t n = m->nodes[member].core ? kap_replog_list_unwell(m->nodes[member].core, unwell) : 0;
    for (size_t i = 0; i < n; i++)
        if (kap_str_is(unwell[i].id, m->nodes[other].id))
            return unwell[i].condition;
    return KAP_MEMBER_WELL;
}

bool members_stands_back(const struct members *m, int member)
{
    return members_get_condition(m, member, member) == KAP_MEMBER_STANDS_BACK;
}

int members_count_hand_overs(const struct members *m)
{
    return m->hand_overs;
}

void members_add(struct members *m, int member)
{
    sim_trace(m->sim, "member %d is added", member);
    m->nodes[member].listed = true;
    for (int i = 0; i < m->n; i++)
        if (m->nodes[i].core)
            report_members(&m->nodes[i]);
}

void members_remove(struct members *m, int member)
{
    sim_trace(m->sim, "member %d is removed", member);
    m->nodes[member].listed = false;
    if (m->nodes[member].core)
        kap_replog_detach(m->nodes[member].core);
}

static void set_fault(struct members *m, enum fault fault, int member, bool begins)
{
    if (fault == PAUSE) {
        members_freeze(m, member, begins);
    } else if (fault == DARK) {
        members_cut(m, member, begins);
    } else if (fault == PART) {
        members_partition(m, begins ? 1U << member : 0);
    } else if (begins) {
        (fault == KILL ? members_kill : members_stop)(m, member);
    } else {
        while (members_is_up(m, member))
            members_run(m, 20 * KAP_MS);
        members_start(m, member);
    }
}

void members_away(struct members *m, enum fault fault, int member, int64_t for_ns)
{
    set_fault(m, fault, member, true);
    members_run(m, for_ns);
    set_fault(m, fault, member, false);
    if (fault >= PAUSE)
        m->returned_at = m->sim->now_ns;
}

bool members_decides(const struct members *m, int member)
{
    return kap_replog_may_decide(m->nodes[member].core);
}

bool members_is_up(const struct members *m, int member)
{
    return m->nodes[member].core;
}

bool members_are_united(const struct members *m)
{
    size_t listed = 0;
    for (int i = 0; i < m->n; i++)
        listed += m->nodes[i].listed;
    return members_view(m) == listed;
}

bool members_are_linked(const struct members *m)
{
    bool linked = true;
    for (int i = 0; i < m->n; i++)
        linked &= m->nodes[i].linked_at <= m->sim->now_ns;
    return linked;
}

bool members_seem_whole(const struct members *m)
{
    bool whole = members_view(m) == (size_t)m->n;
    for (int i = 0; i < m->n; i++)
        whole &= members_is_up(m, i) && !members_seeks(m, i);
    return whole;
}

bool members_are_whole(const struct members *m)
{
    struct kap_str view[MEMBERS_MAX];
    bool whole = members_seem_whole(m);
    for (int i = 0; i < m->n && whole; i++)
        whole = kap_replog_view(m->nodes[i].core, view, MEMBERS_MAX) == (size_t)m->n;
    return whole;
}

size_t members_view(const struct members *m)
{
    struct kap_str view[MEMBERS_MAX];
    const int leader = members_leader(m);
    return leader < 0 ? 0 : kap_replog_view(m->nodes[leader].core, view, MEMBERS_MAX);
}

bool members_is_in_view(const struct members *m, int member)
{
    struct kap_str view[MEMBERS_MAX];
    const int leader = members_leader(m);
    for (size_t n = leader < 0 ? 0 : kap_replog_view(m->nodes[leader].core, view, MEMBERS_MAX); n > 0; n--)
        if (kap_str_eq(view[n - 1], kap_str(m->nodes[member].id)))
            return true;
    return false;
}

bool members_have_other_view(const struct members *m)
{
    struct kap_str first;
    for (int i = 0; i < m->n; i++)
        if (m->nodes[i].core && kap_replog_view(m->nodes[i].core, &first, 1) && !members_is_in_view(m, i))
            return true;
    return false;
}

int members_leader(const struct members *m)
{
    int leader = -1;
    size_t most = 0;
    for (int i = 0; i < m->n; i++) {
        struct kap_str view[MEMBERS_MAX];
        const struct node *n = &m->nodes[i];
        if (!n->core || n->frozen || !kap_replog_stats(n->core).leads)
            continue;
        const size_t size = kap_replog_view(n->core, view, MEMBERS_MAX);
        if (size > most) {
            most = size;
            leader = i;
        }
    }
    return leader;
}

/* ---- results ---- */

/* How often an event may arrive. Once more if its sender failed before it could inform the others, or if another
 * member failed at the moment of the delivery, does not know of it and takes over. And once from each side of a
 * partition. */
static int allowed(const struct members *m, const struct event *e, int handler)
{
    const int64_t first = e->first[handler].at;
    const bool parted = m->parted_at && m->parted_at - 200 * KAP_MS < first &&
                        (m->left || first < m->whole_at + MERGE_NS);
    bool struck = false;
    for (size_t i = 0; i < m->nstrikes && !struck; i++) {
        const int64_t before_ns = m->strikes[i].member == e->first[handler].member ? KAP_S : 100 * KAP_MS;
        struck = first - before_ns < m->strikes[i].at &&
                 m->strikes[i].at < first + m->options.endpoint_ns + 100 * KAP_MS;
    }
    return 1 + (parted || struck) + e->is_repeated;
}

static void judge_event(const struct members *m, const struct event *e, struct members_verdict *v)
{
    const int64_t given_at = m->points[e->point].given_at;
    if (e->is_false) {
        v->wrong++;
        v->wrong_sent += e->first_at != 0;
        return;
    }
    v->events++;
    for (int h = 0; h < MEMBERS_HANDLERS; h++) {
        v->lost += given_at && e->count[h] == 0 && !e->silenced;
        v->unraised += given_at && e->count[h] == 0 && !e->silenced && input_is_unraised(m, e->point);
        v->twice += e->count[h] > allowed(m, e, h);
        v->repeated += e->count[h] > 1;
        if (given_at && ((!e->count[h] && !e->silenced) || e->count[h] > allowed(m, e, h)) &&
            (e->count[h] ? v->twice : v->lost) < 6)
            sim_trace(m->sim, "%s %d/%d came %d times", handler_names[h], e->source, e->number, e->count[h]);
    }
    if (e->first_at && given_at >= m->well_since) {
        v->pause_ns = KAP_MAX(v->pause_ns, e->first_at - given_at);
        v->delayed += e->first_at - given_at > 4 * KAP_S;
    }
}

/* States that other members of the leader's view have, and the leader has not. */
static int differences(const struct members *m)
{
    struct kap_str view[MEMBERS_MAX];
    const int leader = members_leader(m);
    int differ = 0;
    const size_t n = leader < 0 ? 0 : kap_replog_view(m->nodes[leader].core, view, MEMBERS_MAX);
    for (size_t i = 0; i < n; i++)
        for (int id = 0; id < IDS; id++)
            if (m->nodes[view[i].p[1] - '0'].states[id] != m->nodes[leader].states[id] && differ++ < 6)
                sim_trace(m->sim, "member %c has another state of i%d than the leader: %x, %x", view[i].p[1], id,
                          (unsigned)m->nodes[view[i].p[1] - '0'].states[id], (unsigned)m->nodes[leader].states[id]);
    return differ;
}

struct members_verdict members_judge(struct members *m)
{
    struct members_verdict v = { .link_bytes = m->link_bytes,
                                 .differ = differences(m),
                                 .input = members_judge_input(m) };
    for (size_t i = 0; i < m->nevents; i++)
        judge_event(m, &m->events[i], &v);
    v.overtaken = m->has_late_merge ? v.unraised : 0;
    int newest[MEMBERS_HANDLERS][IDS], last[MEMBERS_HANDLERS][IDS], numbers[IDS] = { 0 };
    memset(newest, -1, sizeof newest);
    memset(last, -1, sizeof last);
    for (size_t i = 0; i < m->nevents; i++)
        if (!m->events[i].is_false)
            numbers[m->events[i].source] = m->events[i].number;
    for (size_t i = 0; i < m->narrivals; i++) {
        const struct arrival *a = &m->arrivals[i];
        const struct event *e = &m->events[a->event];
        const bool again = a->at != e->first[a->handler].at && e->count[a->handler] <= allowed(m, e, a->handler);
        if (e->number < newest[a->handler][e->source] && !again && v.disorder++ < 6)
            sim_trace(m->sim, "%s %d/%d came after %d", handler_names[a->handler], e->source, e->number,
                      newest[a->handler][e->source]);
        newest[a->handler][e->source] = KAP_MAX(newest[a->handler][e->source], e->number);
        last[a->handler][e->source] = e->number;
    }
    for (int h = 0; h < MEMBERS_HANDLERS; h++)
        for (int i = 0; i < IDS && !m->options.shares_id; i++)
            if (last[h][i] >= 0 && last[h][i] != numbers[i]) {
                v.stale++;
                sim_trace(m->sim, "%s was last sent %d/%d, the latest is %d", handler_names[h], i, last[h][i],
                          numbers[i]);
            }
    const int leader = members_leader(m);
    for (int h = 0; h < MEMBERS_HANDLERS && m->options.shares_id && leader >= 0; h++)
        for (size_t i = m->narrivals; i-- > 0;)
            if (m->arrivals[i].handler == h) {
                v.stale += m->arrivals[i].event != (m->nodes[leader].states[0] & ~UNSENT) - 1;
                break;
            }
    return v;
}

uint64_t members_messages(const struct members *m)
{
    return m->messages;
}

struct kap_replog_stats members_stats(const struct members *m, int member)
{
    const struct node *n = &m->nodes[member];
    return n->core ? kap_replog_stats(n->core) : (struct kap_replog_stats){ 0 };
}

void members_report(struct members *m)
{
    for (int i = 0; i < m->n; i++) {
        const struct kap_replog_stats s = members_stats(m, i);
        sim_trace(m->sim, "member %d: view %llu%s, %zu pending, %zu held, busy %zu", i, (unsigned long long)s.view,
                  s.leads ? " leads" : "", s.pending, s.proposals, s.busy);
    }
    sim_print_history(m->sim);
}
