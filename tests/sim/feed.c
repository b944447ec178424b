#include "feed.h"

#include "base/heap.h"
#include "base/lock.h"
#include "base/mem.h"
#include "base/random.h"
#include "protocol/forwarding/forwarder.h"
#include "stream/engine/received.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { MEMBERS = 5, IDS = 20, CLIENTS = 4, POINTS = 16000, LINES = 400 };
#define EVERY_NS (50 * KAP_MS)      /* between points, at first */
#define CLIENT_WAITS_NS (5 * KAP_S) /* for an answer */
#define FLUSH_NS (10 * KAP_S)       /* of Telegraf */
#define WRITER_WAITS_NS (30 * KAP_S)
enum { WRITERS = 40, FEW = 10 };
#define SILENCE_NS (6 * KAP_S) /* after which a connection is given up */
#define SKEW_NS (400 * KAP_MS) /* see daemon/handover_take.c, also for the next one */
#define GRACE_NS (3 * KAP_S)

struct point {
    int id, number;
    int64_t at_ns;
};

struct body { /* of a write */
    int refs, n;
    int points[];
};

struct task { /* its state */
    uint8_t seen[POINTS];
    int last[IDS];
};

struct held {
    int point;
    uint64_t number, before; /* before: when it came the last time; 0: never */
};

struct ticket { /* a client's request, at a member */
    int client;
    uint64_t request;
    struct body *body;
};

struct member {
    struct feed *feed;
    int number;
    kap_uuid id;
    unsigned life; /* a new one with each process; odd: it is up */
    bool paused, serves;
    struct kap_forwarder *forwarder;
    struct kap_received *received;
    kap_mutex lock;
    struct task *task;
    bool runs, seeks;
    int64_t asked_ns;
    struct kap_contains contains;
    struct held *held;
    size_t nheld, cap_held;
    struct kap_buf kept; /* notes over a graceful restart */
    /* the conditions of replication/handover_missed */
    bool away, lost[MEMBERS];
    int64_t silent_ns; /* cut off or paused since then */
    int64_t ticked_ns, slow_ns;
    int came, lost_at[MEMBERS];
    bool linked[MEMBERS], silent[MEMBERS];
};

struct client {
    int *waiting; /* points that no member has taken yet */
    size_t n, cap, sent;
    uint64_t request; /* under way; 0: none */
};

enum kind {
    ANSWER,
    FLUSH,
    WRITE_ONCE,
    TICK,
    POINT,
    TRY,
    REQUEST,
    RESPONSE,
    TIMEOUT,
    DELIVER,
    LINK,
    UNLINK,
    HOLD,
    SEEK
};

struct message { /* between members: a write, a status message, or the answer to one */
    struct message *next;
    enum { WRITE, WRITTEN, WORD, HEARD } kind;
    int64_t ready_ns;
    struct kap_forward_head head;
    enum kap_forward_answer how;
    struct body *body;
    struct kap_forward_status *status;
};

struct event {
    int64_t at_ns;
    uint64_t order;
    enum kind kind;
    int a, b;
    unsigned life; /* of a, or the connection */
    uint64_t request;
    struct body *body;
    struct message *answer;
    bool taken;
};

struct pipe { /* one direction of a connection */
    struct message *first, **end;
    int64_t last_ns, retry_ns;
    bool cut;
};

struct feed {
    struct kap_random random;
    int64_t now_ns;
    uint64_t order, requests;
    struct kap_heap events;
    enum feed_kind kind;
    bool forwards;
    int refused;
    int64_t every_ns; /* between points */
    int members, turn;
    int busy[MEMBERS]; /* writers of a subscription */
    struct member member[MEMBERS];
    struct pipe pipe[MEMBERS][MEMBERS];
    unsigned connection[MEMBERS][MEMBERS]; /* odd: it is there */
    bool dark[MEMBERS];
    int64_t way_ns;                /* between members */
    struct client client[MEMBERS]; /* CLIENTS of a balancer; or one for each member */
    struct point point[POINTS];
    int npoints, number[IDS];
    bool ended;
    struct feed_verdict verdict;
    char line[LINES][160];
    unsigned nlines;
    bool aloud;
};

static void trace(struct feed *f, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void trace(struct feed *f, const char *fmt, ...)
{
    char *line = f->line[f->nlines++ % LINES];
    const int n = snprintf(line, sizeof f->line[0], "%8.3f ", (double)f->now_ns / 1e9);
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(line + n, sizeof f->line[0] - (size_t)n, fmt, ap);
    va_end(ap);
    if (f->aloud)
        fprintf(stderr, "%s\n", line);
}

void feed_report(const struct feed *f)
{
    for (unsigned i = f->nlines > LINES ? f->nlines - LINES : 0; i < f->nlines; i++)
        fprintf(stderr, "%s\n", f->line[i % LINES]);
}

/* KAP_ONLY="id/number": the way of that point. */
static void follow(struct feed *f, const struct body *b, const char *what, int from, int to)
{
    const char *only = getenv("KAP_ONLY");
    for (int i = 0; only && f->aloud && b && i < b->n; i++) {
        char name[32];
        snprintf(name, sizeof name, "%d/%d", f->point[b->points[i]].id, f->point[b->points[i]].number);
        if (strcmp(name, only) == 0)
            trace(f, "  %s %s, %d to %d", name, what, from, to);
    }
}

static int64_t within(struct feed *f, int64_t ns)
{
    return (int64_t)kap_random_below(&f->random, (uint64_t)ns);
}

static struct event *schedule(struct feed *f, int64_t after_ns, enum kind kind, int a, int b)
{
    struct event *e = KAP_NEW(struct event);
    *e = (struct event){ .at_ns = f->now_ns + after_ns, .order = f->order++, .kind = kind, .a = a, .b = b };
    kap_heap_push(&f->events, e);
    return e;
}

static int compare(const void *a, const void *b)
{
    const struct event *x = a, *y = b;
    if (x->at_ns != y->at_ns)
        return x->at_ns < y->at_ns ? -1 : 1;
    return x->order < y->order ? -1 : 1;
}

static void unref(struct body *b)
{
    if (b && --b->refs == 0)
        kap_free(b);
}

static struct body *ref(struct body *b)
{
    if (b)
        b->refs++;
    return b;
}

/* ---- a member's task ---- */

static uint64_t hash_of(int point)
{
    uint64_t hash = ((uint64_t)point + 1) * UINT64_C(0x9e3779b97f4a7c15);
    hash = (hash ^ hash >> 31) * UINT64_C(0xbf58476d1ce4e5b9);
    return (hash & ~UINT64_C(1)) | 2;
}

static void count(struct member *m, int point)
{
    struct feed *f = m->feed;
    const struct point *p = &f->point[point];
    if (m->task->seen[point]++) {
        f->verdict.twice++;
        trace(f, "WRONG: member %d counts %d/%d again", m->number, p->id, p->number);
    } else if (p->number != m->task->last[p->id] + 1) {
        f->verdict.disorder++;
        trace(f, "WRONG: member %d sees %d/%d after %d", m->number, p->id, p->number, m->task->last[p->id]);
    }
    m->task->last[p->id] = KAP_MAX(p->number, m->task->last[p->id]);
}

static void take_in(struct member *m, const struct body *b)
{
    struct kap_repeats repeats = { 0 };
    struct kap_arrival *arrivals = KAP_ARRAY(struct kap_arrival, b->n + 1);
    for (int i = 0; i < b->n; i++)
        arrivals[i] = (struct kap_arrival){ hash_of(b->points[i]), b->points[i],
                                            (uint32_t)m->feed->point[b->points[i]].id + 1 };
    m->came += b->n;
    const uint64_t first = kap_received_add(m->received, arrivals, (size_t)b->n, m->feed->now_ns, &repeats);
    for (int i = 0; i < b->n; i++) {
        bool had = false;
        uint64_t before = 0;
        for (size_t k = 0; k < repeats.n; k++) {
            const struct kap_repeat *r = &repeats.v[k];
            had = had || (r->point == (uint32_t)i && kap_contains(&m->contains, r));
            before = r->point == (uint32_t)i && !r->history ? r->number : before;
        }
        if (m->runs && !had)
            count(m, b->points[i]);
        if (m->seeks) {
            KAP_GROW(m->held, m->cap_held, m->nheld + 1);
            m->held[m->nheld++] = (struct held){ b->points[i], first + (uint64_t)i, before };
        }
    }
    kap_free(repeats.v);
    kap_free(arrivals);
}

static void start_task(struct member *m, struct kap_contains contains)
{
    contains.from = m->nheld ? m->held[0].number
                             : kap_received_add(m->received, NULL, 0, m->feed->now_ns, &(struct kap_repeats){ 0 });
    m->contains = contains;
    m->runs = true;
    m->seeks = false;
    for (size_t i = 0; i < m->nheld; i++)
        if (!kap_received_had(m->received, &contains, hash_of(m->held[i].point), m->held[i].before))
            count(m, m->held[i].point);
    m->nheld = 0;
}

static void take_state(struct member *m, struct member *donor)
{
    struct kap_buf notes = { 0 };
    struct kap_history_id id;
    struct kap_error err;
    *m->task = *donor->task;
    const uint64_t upto = kap_received_add(donor->received, NULL, 0, m->feed->now_ns, &(struct kap_repeats){ 0 }) - 1;
    const struct kap_span has = { donor->contains.history ? donor->contains.from : 0, upto };
    kap_received_give(donor->received, 0, 0, &notes);
    if (kap_received_adopt(m->received, &m->lock, kap_buf_str(&notes), has, m->feed->now_ns, &id, &err) != KAP_OK)
        abort();
    kap_buf_done(&notes);
    m->feed->verdict.taken++;
    trace(m->feed, "member %d takes the state of %d", m->number, donor->number);
    start_task(m, (struct kap_contains){ id.id, (uint32_t)upto });
}

static bool reaches(const struct feed *f, int a, int b)
{
    return f->connection[a][b] % 2 && !f->pipe[a][b].cut && !f->pipe[b][a].cut && !f->member[b].paused;
}

static bool is_behind(const struct member *m, const struct member *other)
{
    return kap_forwarder_behind(m->forwarder) >> kap_forwarder_place(m->forwarder, kap_str(other->id)) & 1;
}

/* As daemon/handover does it. */
static void seek(struct member *m)
{
    struct feed *f = m->feed;
    struct member *donor = NULL;
    int heard = 1;
    if (!m->seeks)
        return;
    if (!kap_forwarder_in_step(m->forwarder))
        return;
    for (int i = 0; i < f->members; i++) {
        struct member *o = &f->member[i];
        if (o == m || !reaches(f, m->number, i))
            continue;
        heard++;
        if (o->runs && (!donor || is_behind(m, donor)))
            donor = o;
    }
    if (donor && f->now_ns - m->asked_ns >= SKEW_NS) {
        take_state(m, donor);
    } else if (!donor && (heard == f->members || (f->now_ns - m->asked_ns > GRACE_NS &&
                                                  !kap_forwarder_others_live(m->forwarder, f->now_ns)))) {
        trace(f, "member %d goes on alone", m->number);
        start_task(m, (struct kap_contains){ 0 });
    }
}

static void hold(struct member *m)
{
    bool elsewhere = false, anybody = false;
    for (int i = 0; i < m->feed->members; i++) {
        const bool there = i != m->number && reaches(m->feed, m->number, i);
        anybody = anybody || there;
        elsewhere = elsewhere || (there && m->feed->member[i].runs);
    }
    if (!anybody) {
        schedule(m->feed, 250 * KAP_MS, HOLD, m->number, 0)->life = m->life;
        return;
    }
    if (m->runs && elsewhere) {
        m->runs = false;
        m->seeks = true;
        m->asked_ns = m->feed->now_ns;
    }
    m->away = false;
    kap_forwarder_held(m->forwarder, m->feed->now_ns);
}

static void hold_soon(struct member *m)
{
    m->away = true;
    schedule(m->feed, within(m->feed, 50 * KAP_MS), HOLD, m->number, 0)->life = m->life;
}

/* ---- between members ---- */

static void free_message(struct message *msg)
{
    unref(msg->body);
    kap_free(msg->status);
    kap_free(msg);
}

static void pump_soon(struct feed *f, int from, int to, int64_t after_ns)
{
    schedule(f, after_ns, DELIVER, from, to)->life = f->connection[from][to];
}

static void put(struct feed *f, int from, int to, struct message *msg)
{
    struct pipe *p = &f->pipe[from][to];
    if (f->connection[from][to] % 2 == 0) {
        free_message(msg);
        return;
    }
    msg->ready_ns = p->last_ns = KAP_MAX(p->last_ns, f->now_ns + f->way_ns + 100 * KAP_US + within(f, 300 * KAP_US));
    *p->end = msg;
    p->end = &msg->next;
    pump_soon(f, from, to, msg->ready_ns - f->now_ns);
}

static struct message *message(int kind, struct body *body, const struct kap_forward_status *status)
{
    struct message *msg = KAP_NEW(struct message);
    msg->kind = kind;
    msg->body = ref(body);
    if (status) {
        msg->status = KAP_NEW(struct kap_forward_status);
        *msg->status = *status;
    }
    return msg;
}

static int member_of(const struct feed *f, const char *id)
{
    int i = 0;
    while (strcmp(f->member[i].id, id) != 0)
        i++;
    return i;
}

static void send_write(void *ctx, const char *to, const struct kap_forward_head *head, void *body)
{
    struct member *m = ctx;
    struct message *msg = message(WRITE, body, NULL);
    msg->head = *head;
    put(m->feed, m->number, member_of(m->feed, to), msg);
}

static void send_status(void *ctx, const char *to, const struct kap_forward_status *status)
{
    struct member *m = ctx;
    put(m->feed, m->number, member_of(m->feed, to), message(WORD, NULL, status));
}

static void receive(struct feed *f, int from, int to, struct message *msg)
{
    struct member *m = &f->member[to], *o = &f->member[from];
    struct message *answer = NULL;
    struct kap_forward_status ret;
    bool fresh;
    switch (msg->kind) {
    case WRITE:
        answer = message(WRITTEN, NULL, NULL);
        answer->head = msg->head;
        answer->how = kap_forwarder_take(m->forwarder, kap_str(o->id), &msg->head, ref(msg->body), &fresh, f->now_ns);
        if (fresh)
            take_in(m, msg->body);
        follow(f, msg->body,
               fresh                              ? "is taken"
               : answer->how == KAP_FORWARD_TAKEN ? "is known"
                                                  : "is not taken",
               from, to);
        break;
    case WRITTEN: kap_forwarder_answered(m->forwarder, o->id, msg->head.number, msg->how, f->now_ns); break;
    case WORD:
        kap_forwarder_status(m->forwarder, kap_str(o->id), msg->status, &ret, f->now_ns);
        answer = message(HEARD, NULL, &ret);
        break;
    case HEARD: kap_forwarder_status_answered(m->forwarder, o->id, msg->status, f->now_ns); break;
    }
    if (answer && msg->kind == WRITE && m->slow_ns)
        schedule(f, m->slow_ns, ANSWER, to, from)->answer = answer;
    else if (answer)
        put(f, to, from, answer);
    free_message(msg);
}

static void deliver(struct feed *f, int from, int to)
{
    struct pipe *p = &f->pipe[from][to];
    if (f->member[to].paused)
        return;   /* the system keeps it */
    if (p->cut) { /* it is sent again, ever more rarely */
        p->retry_ns = KAP_MIN(KAP_MAX(2 * p->retry_ns, 200 * KAP_MS), 3 * KAP_S);
        pump_soon(f, from, to, p->retry_ns);
        return;
    }
    p->retry_ns = 0;
    const unsigned connection = f->connection[from][to];
    while (p->first && p->first->ready_ns <= f->now_ns && f->connection[from][to] == connection) {
        struct message *msg = p->first;
        p->first = msg->next;
        if (!p->first)
            p->end = &p->first;
        receive(f, from, to, msg);
    }
}

static void report_links(struct member *m)
{
    struct kap_member_life v[MEMBERS];
    size_t n = 0;
    for (int i = 0; i < m->feed->members; i++)
        if (i != m->number)
            v[n++] = (struct kap_member_life){ .id = kap_str(m->feed->member[i].id),
                                               .linked = m->linked[i],
                                               .silent = m->silent[i] };
    kap_forwarder_members(m->forwarder, v, n, m->feed->now_ns);
}

static void see_link(struct feed *f, int a, int b)
{
    struct member *m = &f->member[a];
    const bool up = f->connection[a][b] % 2;
    if (m->life % 2 == 0 || m->paused || m->linked[b] == up)
        return;
    m->linked[b] = up;
    report_links(m);
    struct member *o = &f->member[b];
    if (!up)
        m->lost_at[b] = m->came;
    else if (m->lost[b] && f->kind != FEED_BALANCER && o->came - o->lost_at[a] > 2 * (m->came - m->lost_at[b]) + FEW)
        hold_soon(m);
    m->lost[b] = true;
}

static void close_connection(struct feed *f, int a, int b, bool silent)
{
    if (f->connection[a][b] % 2 == 0)
        return;
    const int ends[2][2] = { { a, b }, { b, a } };
    for (int i = 0; i < 2; i++) {
        struct pipe *p = &f->pipe[ends[i][0]][ends[i][1]];
        while (p->first) {
            struct message *msg = p->first;
            p->first = msg->next;
            free_message(msg);
        }
        p->end = &p->first;
        f->connection[ends[i][0]][ends[i][1]]++;
        f->member[ends[i][0]].silent[ends[i][1]] = silent;
        schedule(f, 100 * KAP_US + within(f, KAP_MS), LINK, ends[i][0], ends[i][1]);
    }
}

/* Calls and pings without an answer show silence. */
static void see_silence(struct feed *f, int a, int b, unsigned connection)
{
    const int64_t since_ns = KAP_MIN(f->member[a].silent_ns, f->member[b].silent_ns);
    const bool silent = f->now_ns - since_ns > SILENCE_NS - 2 * KAP_S;
    if (silent && f->connection[a][b] == connection)
        close_connection(f, a, b, true);
}

static void may_be_silent(struct feed *f, int member)
{
    f->member[member].silent_ns = f->now_ns;
    for (int i = 0; i < f->members; i++)
        if (i != member)
            schedule(f, SILENCE_NS - within(f, KAP_S), UNLINK, member, i)->life = f->connection[member][i];
}

/* Members try to reach each other all the time. */
static void connect(struct feed *f, int a, int b)
{
    const struct member *x = &f->member[a], *y = &f->member[b];
    if (f->connection[a][b] % 2 || x->life % 2 == 0 || y->life % 2 == 0 || x->paused || y->paused ||
        f->pipe[a][b].cut || f->pipe[b][a].cut)
        return;
    if (x->linked[b] || y->linked[a])
        return; /* the end of the old one was not seen yet */
    f->connection[a][b]++;
    f->connection[b][a]++;
    schedule(f, within(f, 5 * KAP_MS), LINK, a, b);
    schedule(f, within(f, 5 * KAP_MS), LINK, b, a);
}

/* ---- clients ---- */

static void try_to_send(struct feed *f, int client)
{
    struct client *c = &f->client[client];
    if (c->request || c->n == 0)
        return;
    const int to = f->kind == FEED_TELEGRAF ? client : f->turn++ % f->members;
    struct body *b = kap_alloc(sizeof *b + c->n * sizeof b->points[0]);
    *b = (struct body){ .refs = 1, .n = (int)c->n };
    memcpy(b->points, c->waiting, c->n * sizeof b->points[0]);
    c->sent = c->n;
    follow(f, b, "is sent", client, to);
    c->request = ++f->requests;
    struct event *e = schedule(f, 200 * KAP_US + within(f, 300 * KAP_US), REQUEST, to, client);
    e->request = c->request;
    e->body = b;
    schedule(f, CLIENT_WAITS_NS, TIMEOUT, client, 0)->request = c->request;
}

static void respond(struct feed *f, int member, int client, uint64_t request, bool taken)
{
    if (f->dark[member])
        return;
    struct event *e = schedule(f, 200 * KAP_US + within(f, 300 * KAP_US), RESPONSE, client, member);
    e->request = request;
    e->taken = taken;
}

static void answer(void *ctx, void *ticket, bool taken)
{
    struct member *m = ctx;
    struct ticket *t = ticket;
    follow(m->feed, t->body, taken ? "is answered" : "is refused", m->number, t->client);
    if (taken)
        take_in(m, t->body);
    m->feed->refused += !taken;
    respond(m->feed, m->number, t->client, t->request, taken);
    unref(t->body);
    kap_free(t);
}

static void on_request(struct feed *f, struct event *e)
{
    struct member *m = &f->member[e->a];
    if (f->dark[e->a]) { /* the client's system sends it again, until the client gives up */
        if (f->client[e->b].request != e->request)
            return;
        struct event *again = schedule(f, 200 * KAP_MS + within(f, KAP_S), REQUEST, e->a, e->b);
        again->request = e->request;
        again->body = ref(e->body);
        return;
    }
    if (m->life % 2 == 0 || !m->serves || !f->forwards) {
        const bool taken = m->serves && !m->away && f->now_ns - m->ticked_ns < 2 * KAP_S;
        if (taken)
            take_in(m, e->body);
        respond(f, e->a, e->b, e->request, taken);
        return;
    }
    struct ticket *t = KAP_NEW(struct ticket);
    follow(f, e->body, "is written", e->b, e->a);
    *t = (struct ticket){ e->b, e->request, ref(e->body) };
    kap_forwarder_write(m->forwarder, ~(kap_forward_set)0, ref(e->body), (size_t)e->body->n * 50, t, f->now_ns);
}

static void on_response(struct feed *f, const struct event *e, bool in_time)
{
    struct client *c = &f->client[e->a];
    if (c->request != e->request)
        return;
    c->request = 0;
    if (e->taken && in_time) {
        for (size_t i = 0; i < c->sent; i++) {
            const int64_t waited_ns = f->now_ns - f->point[c->waiting[i]].at_ns;
            f->verdict.longest_ns = KAP_MAX(f->verdict.longest_ns, waited_ns);
            f->verdict.waited += waited_ns > 500 * KAP_MS;
        }
        c->n -= c->sent;
        memmove(c->waiting, c->waiting + c->sent, c->n * sizeof *c->waiting);
    }
    if (f->kind == FEED_BALANCER || (e->taken && in_time))
        schedule(f, e->taken ? 0 : 20 * KAP_MS, TRY, e->a, 0);
}

/* Connections to a member that is cut off are tried again, ever more rarely. */
static void write_once(struct feed *f, struct event *e)
{
    struct member *m = &f->member[e->a];
    const int64_t waited_ns = f->now_ns - f->point[e->b].at_ns;
    if (f->dark[e->a] && waited_ns < WRITER_WAITS_NS) {
        schedule(f, KAP_MAX(waited_ns, 200 * KAP_MS), WRITE_ONCE, e->a, e->b);
        return;
    }
    f->busy[e->a]--;
    if (f->dark[e->a] || !m->serves || m->away || f->now_ns - m->ticked_ns > 2 * KAP_S)
        return;
    struct body *b = kap_alloc(sizeof *b + sizeof b->points[0]);
    *b = (struct body){ .refs = 1, .n = 1 };
    b->points[0] = e->b;
    take_in(m, b);
    unref(b);
}

static void add(struct feed *f, int client, int point)
{
    struct client *c = &f->client[client];
    KAP_GROW(c->waiting, c->cap, c->n + 1);
    c->waiting[c->n++] = point;
}

static void new_point(struct feed *f)
{
    const int id = f->npoints % IDS, point = f->npoints;
    if (f->ended || f->npoints == POINTS)
        return;
    f->point[f->npoints++] = (struct point){ id, ++f->number[id], f->now_ns };
    if (f->kind == FEED_BALANCER) {
        add(f, id % CLIENTS, point);
        try_to_send(f, id % CLIENTS);
    }
    for (int i = 0; i < f->members && f->kind == FEED_TELEGRAF; i++)
        add(f, i, point);
    for (int i = 0; i < f->members && f->kind == FEED_SUBSCRIPTION; i++) {
        if (f->busy[i] == WRITERS)
            continue;
        f->busy[i]++;
        schedule(f, 200 * KAP_US + within(f, 300 * KAP_US), WRITE_ONCE, i, point);
    }
    schedule(f, f->every_ns, POINT, 0, 0);
}

/* ---- events ---- */

static void drop(void *ctx, void *body)
{
    unref(body);
}

static void fall_behind(void *ctx)
{
    struct member *m = ctx;
    trace(m->feed, "member %d is behind", m->number);
    schedule(m->feed, within(m->feed, 50 * KAP_MS), HOLD, m->number, 0)->life = m->life;
}

static bool is_for_member(enum kind kind)
{
    return kind == TICK || kind == REQUEST || kind == WRITE_ONCE || kind == HOLD || kind == SEEK;
}

static void happen(struct feed *f, struct event *e)
{
    struct member *m = &f->member[e->a];
    if (is_for_member(e->kind) && m->paused) { /* it waits for its process */
        e->at_ns = f->now_ns + 10 * KAP_MS;
        kap_heap_push(&f->events, e);
        return;
    }
    switch (e->kind) {
    case TICK:
        if (e->life != m->life)
            break;
        kap_forwarder_tick(m->forwarder, f->now_ns);
        if (f->now_ns - m->ticked_ns > 2 * KAP_S)
            hold_soon(m);
        m->ticked_ns = f->now_ns;
        for (int i = 0; i < f->members; i++)
            if (i != e->a)
                connect(f, e->a, i);
        seek(m);
        schedule(f, KAP_FORWARDER_TICK_NS, TICK, e->a, 0)->life = e->life;
        break;
    case ANSWER: put(f, e->a, e->b, e->answer); break;
    case POINT: new_point(f); break;
    case WRITE_ONCE: write_once(f, e); break;
    case FLUSH:
        for (int i = 0; i < f->members; i++)
            try_to_send(f, i);
        schedule(f, FLUSH_NS, FLUSH, 0, 0);
        break;
    case TRY: try_to_send(f, e->a); break;
    case REQUEST: on_request(f, e); break;
    case RESPONSE: on_response(f, e, true); break;
    case TIMEOUT: on_response(f, e, false); break;
    case DELIVER:
        if (e->life == f->connection[e->a][e->b])
            deliver(f, e->a, e->b);
        break;
    case LINK: see_link(f, e->a, e->b); break;
    case UNLINK: see_silence(f, e->a, e->b, e->life); break;
    case HOLD:
        if (e->life == m->life)
            hold(m);
        break;
    case SEEK: seek(m); break;
    }
    unref(e->body);
    kap_free(e);
}

void feed_run(struct feed *f, int64_t for_ns)
{
    const int64_t until = f->now_ns + for_ns;
    for (struct event *e; (e = kap_heap_peek(&f->events)) && e->at_ns <= until;) {
        kap_heap_pop(&f->events);
        f->now_ns = e->at_ns;
        happen(f, e);
    }
    f->now_ns = until;
}

/* ---- what happens to members ---- */

static void end(struct member *m)
{
    struct feed *f = m->feed;
    m->life++;
    for (int i = 0; i < f->members; i++)
        f->member[i].lost_at[m->number] = f->member[i].came;
    m->runs = m->seeks = m->paused = m->serves = false;
    m->nheld = 0;
    for (int i = 0; i < f->members; i++) {
        if (i != m->number)
            close_connection(f, m->number, i, f->dark[m->number]);
        m->linked[i] = false;
    }
    kap_forwarder_free(KAP_STEAL(m->forwarder));
    kap_received_free(KAP_STEAL(m->received));
}

void feed_kill(struct feed *f, int member)
{
    struct member *m = &f->member[member];
    trace(f, "member %d is killed", member);
    kap_buf_reset(&m->kept);
    memset(m->task, 0, sizeof *m->task);
    end(m);
}

void feed_stop(struct feed *f, int member)
{
    struct member *m = &f->member[member];
    trace(f, "member %d stops", member);
    m->serves = false;
    kap_forwarder_leave(m->forwarder, f->now_ns);
    feed_run(f, 200 * KAP_MS + within(f, KAP_S));
    kap_buf_reset(&m->kept);
    kap_received_save(m->received, f->now_ns, &m->kept);
    trace(f, "member %d has stopped", member);
    end(m);
}

void feed_start(struct feed *f, int member)
{
    struct member *m = &f->member[member];
    struct kap_error err;
    trace(f, "member %d starts", member);
    m->life++;
    m->silent_ns = INT64_MAX;
    const struct kap_forwarder_io io = { m, send_write, send_status, answer, drop, fall_behind };
    m->forwarder = kap_forwarder_new(m->id, kap_random_u64(&f->random) | 1, &io, f->now_ns);
    m->received = kap_received_new(8 << 20);
    if (m->kept.n && kap_received_load(m->received, kap_buf_str(&m->kept), f->now_ns, 0, &err) != KAP_OK)
        abort();
    m->serves = m->seeks = true;
    m->away = false;
    m->came = 0;
    m->ticked_ns = f->now_ns;
    memset(m->lost, 0, sizeof m->lost);
    m->asked_ns = f->now_ns;
    report_links(m);
    schedule(f, 1, TICK, member, 0)->life = m->life;
}

void feed_pause(struct feed *f, int member)
{
    trace(f, "member %d stands still", member);
    f->member[member].paused = true;
    may_be_silent(f, member);
}

void feed_resume(struct feed *f, int member)
{
    trace(f, "member %d goes on", member);
    f->member[member].paused = false;
    f->member[member].silent_ns = INT64_MAX;
    for (int i = 0; i < f->members; i++) {
        if (i == member)
            continue;
        pump_soon(f, i, member, within(f, KAP_MS));
        schedule(f, within(f, KAP_MS), LINK, member, i);
    }
}

void feed_forward(struct feed *f)
{
    f->forwards = true;
}

void feed_every(struct feed *f, int64_t ns)
{
    f->every_ns = ns;
}

int feed_refused(const struct feed *f)
{
    return f->refused;
}

void feed_far(struct feed *f, int64_t ns)
{
    f->way_ns = ns;
}

void feed_slow(struct feed *f, int member, int64_t ns)
{
    trace(f, "member %d answers writes after %lld ms", member, (long long)(ns / KAP_MS));
    f->member[member].slow_ns = ns;
}

static void cut(struct feed *f, int member, bool on)
{
    for (int i = 0; i < f->members; i++)
        f->pipe[member][i].cut = f->pipe[i][member].cut = on && i != member;
    f->member[member].silent_ns = INT64_MAX;
    if (on)
        may_be_silent(f, member);
}

void feed_dark(struct feed *f, int member)
{
    trace(f, "member %d is cut off from everything", member);
    f->dark[member] = true;
    cut(f, member, true);
}

void feed_part(struct feed *f, int member)
{
    trace(f, "member %d is parted from the others", member);
    cut(f, member, true);
}

void feed_split(struct feed *f, int n)
{
    for (int i = 0; i < n; i++)
        feed_part(f, i);
    for (int i = 0; i < n; i++)
        for (int k = 0; k < n; k++)
            f->pipe[i][k].cut = false;
}

void feed_break(struct feed *f, int a, int b)
{
    trace(f, "members %d and %d do not reach each other", a, b);
    f->pipe[a][b].cut = f->pipe[b][a].cut = true;
    f->member[a].silent_ns = f->now_ns;
    schedule(f, SILENCE_NS - within(f, KAP_S), UNLINK, a, b)->life = f->connection[a][b];
}

void feed_heal(struct feed *f, int member)
{
    trace(f, "member %d reaches all", member);
    f->dark[member] = false;
    cut(f, member, false);
}

/* ---- life ---- */

struct feed *feed_new(uint64_t seed, int members, enum feed_kind kind)
{
    struct feed *f = KAP_NEW(struct feed);
    f->now_ns = KAP_S;
    f->members = members;
    f->kind = kind;
    f->every_ns = EVERY_NS;
    f->forwards = kind == FEED_BALANCER;
    f->aloud = getenv("KAP_TRACE") != NULL;
    kap_random_seed(&f->random, seed);
    kap_heap_init(&f->events, compare, NULL);
    for (int i = 0; i < members; i++) {
        struct member *m = &f->member[i];
        m->feed = f;
        m->number = i;
        snprintf(m->id, sizeof m->id, "00000000-0000-0000-0000-%012d", i);
        m->task = KAP_NEW(struct task);
        kap_mutex_init(&m->lock, "engine:order");
        for (int k = 0; k < members; k++)
            f->pipe[i][k].end = &f->pipe[i][k].first;
    }
    for (int i = 0; i < members; i++)
        feed_start(f, i);
    feed_run(f, 5 * KAP_S);
    schedule(f, 0, POINT, 0, 0);
    if (kind == FEED_TELEGRAF)
        schedule(f, FLUSH_NS, FLUSH, 0, 0);
    return f;
}

static bool is_well(const struct member *m)
{
    return m->life % 2 && !m->paused && m->runs && kap_forwarder_in_step(m->forwarder);
}

bool feed_is_whole(const struct feed *f)
{
    bool whole = true;
    for (int i = 0; i < f->members && whole; i++) {
        const struct member *m = &f->member[i];
        whole = is_well(m) && !kap_forwarder_behind(m->forwarder) && !kap_forwarder_unreached(m->forwarder);
    }
    return whole;
}

bool feed_is_last(const struct feed *f, int member)
{
    for (int i = 0; i < f->members; i++)
        if (i != member && is_well(&f->member[i]) && !f->pipe[i][member].cut)
            return false;
    return true;
}

struct feed_verdict feed_judge(struct feed *f)
{
    f->ended = true;
    feed_run(f, 40 * KAP_S);
    f->verdict.points = f->npoints;
    for (int i = 0; i < MEMBERS; i++)
        f->verdict.missing += (int)f->client[i].n;
    for (int i = 0; i < f->members; i++) {
        const struct member *m = &f->member[i];
        if (!m->runs)
            trace(f, "WRONG: the task does not run on member %d", i);
        f->verdict.missing += !m->runs;
        for (int p = 0; p < f->npoints; p++) {
            f->verdict.missing += !m->task->seen[p];
            if (!m->task->seen[p])
                trace(f, "WRONG: member %d never counts %d/%d", i, f->point[p].id, f->point[p].number);
        }
    }
    return f->verdict;
}

void feed_free(struct feed *f)
{
    for (int i = 0; i < f->members; i++) {
        struct member *m = &f->member[i];
        if (m->life % 2)
            end(m);
        kap_free(m->task);
        kap_free(m->held);
        kap_buf_done(&m->kept);
        kap_mutex_destroy(&m->lock);
    }
    for (struct event *e; (e = kap_heap_pop(&f->events));) {
        if (e->answer)
            free_message(e->answer);
        unref(e->body);
        kap_free(e);
    }
    kap_heap_done(&f->events);
    for (int i = 0; i < MEMBERS; i++)
        kap_free(f->client[i].waiting);
    kap_free(f);
}
