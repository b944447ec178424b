/* The points of a simulation, and the clients that write them to the members. */
#include "members_impl.h"

#include "base/memory/mem.h"

#include <stdlib.h>

enum { CLIENTS = 4 /* of a balancer */, BATCH = 1000, DATED_AHEAD = 14 /* the number of that event */ };
#define CLIENT_WAITS_NS (5 * KAP_S)  /* for an answer */
#define WRITER_WAITS_NS (30 * KAP_S) /* the same for a subscription */
#define NEXT_NS (20 * KAP_MS)        /* after a refusal, until a balancer tries the next member */

/* ---- requests ---- */

static struct request *request_new(struct members *m, int member, const int *points, size_t n)
{
    struct request *r = kap_alloc(sizeof *r + n * sizeof *points);
    *r = (struct request){ .next = m->requests,
                           .to = &m->nodes[member],
                           .sent_at = m->sim->now_ns,
                           .pause_ns = (200 + (int64_t)kap_random_below(&m->random, 300)) * KAP_MS,
                           .n = n };
    memcpy(r->points, points, n * sizeof *points);
    return m->requests = r;
}

/* While a request does not arrive, the system sends it again, with an interval that doubles each time. A suspended
 * process finds it when it continues, also if the client has given up. */
static void arrive(void *request)
{
    struct request *r = request;
    struct node *n = r->to;
    struct sim *sim = n->m->sim;
    if (n->dark && !r->is_local) {
        r->pause_ns *= 2;
        if (sim->now_ns + r->pause_ns - r->sent_at < (r->writer ? CLIENT_WAITS_NS : WRITER_WAITS_NS))
            sim_at(sim, sim->now_ns + r->pause_ns, arrive, r);
    } else if (n->frozen) {
        sim_at(sim, sim->now_ns + (n->is_starved ? 10 * KAP_MS : r->pause_ns / 4), arrive, r);
    } else if (!n->core || n->leaves || !n->listed) {
        writers_answer(r, false);
    } else {
        for (size_t i = 0; i < r->n; i++)
            if (!n->m->points[r->points[i]].given_at)
                n->m->points[r->points[i]].given_at = sim->now_ns;
        input_write(n, r);
        node_settle(n);
    }
}

static void send_to_subscribers(struct members *m, int point)
{
    for (int i = 0; i < m->n; i++)
        if (!m->writers[i].holds)
            sim_at(m->sim, m->sim->now_ns + 1 + (int64_t)kap_random_below(&m->random, 20 * KAP_MS), arrive,
                   request_new(m, i, &point, 1));
}

static void send_locally(struct members *m, int member, int point)
{
    struct request *r = request_new(m, member, &point, 1);
    r->is_local = true;
    arrive(r);
}

/* ---- writers that wait for the answer ---- */

static void time_out(void *request);

/* Returns whether the writer is a client of a load balancer. */
static bool is_balanced(const struct writer *w)
{
    return w->m->options.feed == MEMBERS_BALANCER && !w->is_local && !w->reads_kafka;
}

static void send_next(void *writer)
{
    struct writer *w = writer;
    struct members *m = w->m;
    int points[BATCH];
    size_t n = 0;
    if (w->request)
        return;
    for (w->sent = w->fed; w->sent < (int)m->npoints && n < BATCH; w->sent++)
        if (m->points[w->sent].machine == (w->is_local ? &m->nodes[w->member] : NULL) &&
            m->points[w->sent].is_in_kafka == w->reads_kafka &&
            (!is_balanced(w) || m->points[w->sent].source % CLIENTS == w->number))
            points[n++] = w->sent;
    if (n == 0)
        return;
    if (is_balanced(w))
        w->member = (w->member + 1) % m->n;
    w->request = request_new(m, w->member, points, n);
    w->request->writer = w;
    w->request->is_local = w->is_local;
    sim_at(m->sim, m->sim->now_ns + 100 * KAP_US, arrive, w->request);
    sim_at(m->sim, m->sim->now_ns + CLIENT_WAITS_NS, time_out, w->request);
}

static void end_request(struct writer *w, int64_t next_ns)
{
    w->request = NULL;
    if (is_balanced(w))
        sim_at(w->m->sim, w->m->sim->now_ns + next_ns, send_next, w);
}

static void time_out(void *request)
{
    const struct request *r = request;
    if (r->writer->request == r)
        end_request(r->writer, NEXT_NS);
}

void writers_answer(struct request *r, bool is_committed)
{
    struct members *m = r->to->m;
    struct writer *w = r->writer;
    if ((r->to->dark && !r->is_local) || (w && w->request != r))
        return;
    m->seen.slowest_ns = KAP_MAX(m->seen.slowest_ns, m->sim->now_ns - r->sent_at);
    for (size_t i = 0; i < r->n && is_committed; i++) {
        struct point *p = &m->points[r->points[i]];
        if (p->is_committed)
            continue;
        p->is_committed = true;
        m->seen.longest_ns = KAP_MAX(m->seen.longest_ns, m->sim->now_ns - p->made_at);
        m->seen.waited += m->sim->now_ns - p->made_at > 500 * KAP_MS;
    }
    if (w && is_committed)
        w->fed = KAP_MAX(w->fed, w->sent);
    if (w)
        end_request(w, is_committed ? 0 : NEXT_NS);
}

static void flush(void *writer)
{
    struct writer *w = writer;
    struct members *m = w->m;
    const struct node *n = &m->nodes[w->member];
    if (!n->listed) /* The writer does not know it, and so keeps nothing for it that the cluster has. */
        while (w->fed < (int)m->npoints && m->points[w->fed].is_committed)
            w->fed++;
    else if (n->core && (!n->frozen || n->is_starved) && (!n->dark || w->is_local) && !w->holds)
        send_next(w);
    sim_at(m->sim, m->sim->now_ns + m->options.flush_ns, flush, w);
}

static void read_kafka(void *members)
{
    struct members *m = members;
    const int leader = members_leader(m);
    if (leader >= 0 && !m->nodes[leader].has_lost_kafka) {
        m->kafka_consumer.member = leader;
        send_next(&m->kafka_consumer);
    }
    sim_at(m->sim, m->sim->now_ns + m->options.flush_ns, read_kafka, m);
}

void writers_start(struct members *m)
{
    for (int i = 0; i < MEMBERS_MAX; i++) {
        m->writers[i] = (struct writer){ .m = m, .number = i, .member = i };
        if (i < m->n && m->options.feed == MEMBERS_TELEGRAF)
            sim_at(m->sim, m->sim->now_ns + i * m->options.flush_ns / m->n, flush, &m->writers[i]);
    }
}

void writers_free(struct members *m)
{
    for (struct request *next; m->requests; m->requests = next) {
        next = m->requests->next;
        kap_free(m->requests);
    }
}

int writers_waiting(const struct members *m)
{
    int n = 0;
    for (size_t i = 0; i < m->npoints && m->options.feed != MEMBERS_SUBSCRIPTION; i++)
        n += !m->points[i].is_committed;
    return n;
}

void members_deafen(struct members *m, int member, bool deaf)
{
    sim_trace(m->sim, "member %d is sent %s", member, deaf ? "no data" : "data again");
    m->writers[member].holds = deaf;
}

void members_miss_feed(struct members *m, int member, int other)
{
    m->writers[member].fed = KAP_MAX(m->writers[member].fed, m->writers[other].fed);
}

void members_feed_again(struct members *m, int member, int points)
{
    m->writers[member].fed = KAP_MAX(m->writers[member].fed - points, 0);
}

/* ---- points ---- */

struct source_of_points {
    struct members *m;
    int source, number;
    int64_t every_ns, until;
    const struct node *machine; /* of a local agent; NULL: it is elsewhere */
    bool writes_to_kafka;
};

static void make_point(void *ctx)
{
    struct source_of_points *s = ctx;
    struct members *m = s->m;
    if (m->sim->now_ns > s->until || m->has_ended) {
        kap_free(s);
        return;
    }
    if (m->npoints == POINTS)
        abort();
    KAP_GROW(m->points, m->points_cap, m->npoints + 1);
    const bool is_bad = m->options.repeats || s->number % 2 == 0;
    const bool is_ahead = m->options.ahead_ns && s->number == DATED_AHEAD;
    const int64_t epoch_ns = m->options.ahead_ns ? SIM_EPOCH_NS : 0;
    const int64_t late_ns = m->options.late_ns && s->source % 2
                                ? (int64_t)kap_random_below(&m->random, (uint64_t)m->options.late_ns)
                                : 0;
    const int64_t now_ns = m->sim->now_ns - (m->options.unit_ns ? m->sim->now_ns % m->options.unit_ns : 0);
    /* Hosts that share an ID have different clocks. */
    m->points[m->npoints++] = (struct point){ .source = s->source,
                                              .number = s->number,
                                              .time_ns = epoch_ns + now_ns + (is_ahead ? m->options.ahead_ns : 0) -
                                                         late_ns - (m->options.shares_id ? s->source * 3 * KAP_S : 0),
                                              .made_at = m->sim->now_ns,
                                              .machine = s->machine,
                                              .is_in_kafka = s->writes_to_kafka,
                                              .level = is_bad ? 3 : 0 };
    s->number++;
    expect_events(m, (int)m->npoints - 1);
    if (s->machine && m->options.feed == MEMBERS_SUBSCRIPTION)
        send_locally(m, s->machine->number, (int)m->npoints - 1);
    else if (!s->writes_to_kafka && m->options.feed == MEMBERS_SUBSCRIPTION)
        send_to_subscribers(m, (int)m->npoints - 1);
    if (m->options.feed == MEMBERS_BALANCER)
        send_next(&m->writers[s->source % CLIENTS]);
    sim_at(m->sim, m->sim->now_ns + s->every_ns, make_point, s);
}

void members_feed(struct members *m, int sources, int64_t every_ns, int64_t for_ns)
{
    for (int i = 0; i < sources; i++) {
        struct source_of_points *s = KAP_NEW(struct source_of_points);
        *s = (struct source_of_points){ .m = m, .source = i, .every_ns = every_ns, .until = m->sim->now_ns + for_ns };
        sim_at(m->sim, m->sim->now_ns + every_ns * i / sources, make_point, s);
    }
}

void members_feed_locally(struct members *m, int member, int source, int64_t every_ns)
{
    struct source_of_points *s = KAP_NEW(struct source_of_points);
    *s = (struct source_of_points){ m, source, .every_ns = every_ns, .until = INT64_MAX, .machine = &m->nodes[member] };
    make_point(s);
    if (m->options.feed == MEMBERS_SUBSCRIPTION || m->agents[member].is_local)
        return;
    m->agents[member] = (struct writer){ .m = m, .member = member, .is_local = true };
    flush(&m->agents[member]);
}

void members_feed_by_kafka(struct members *m, int source, int64_t every_ns)
{
    struct source_of_points *s = KAP_NEW(struct source_of_points);
    *s = (struct source_of_points){ m, source, .every_ns = every_ns, .until = INT64_MAX, .writes_to_kafka = true };
    make_point(s);
    m->kafka_consumer = (struct writer){ .m = m, .reads_kafka = true };
    read_kafka(m);
}

void members_address(struct members *m, int member)
{
    flush(&m->writers[member]);
}

void members_end_feed(struct members *m)
{
    m->has_ended = true;
}

void members_fill(struct members *m, int ids)
{
    for (int i = 0; i < ids; i++) {
        struct source_of_points *s = KAP_NEW(struct source_of_points);
        const int64_t at = m->sim->now_ns + i * KAP_MS;
        *s = (struct source_of_points){ .m = m, .source = FILLED_FROM + i, .every_ns = KAP_MS, .until = at };
        sim_at(m->sim, at, make_point, s);
    }
}
