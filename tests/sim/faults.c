/* Plays every single fault on the leader and on a follower, with two and three members and with each kind of client, and
 * checks the numbered properties of docs/internals/protocol.md. Each member also has an agent on its own machine.
 *
 * A seed selects one cell of that table, so any TABLE_CELLS consecutive seeds play all of it. */
#include "members_impl.h"

#include "../unit/test.h"
#include "base/memory/mem.h"

#define FAULT_NS (60 * KAP_S)
/* The time within which the properties promise an alert, and a common view. */
#define PROMISED_NS (30 * KAP_S)
enum { HOSTS = 4, POINT_BYTES = 10 << 10, INPUT_BYTES_PER_SECOND = HOSTS * POINT_BYTES, MTU_BYTES = 1400 };

/* --- The faults. Each function begins one, runs the simulation for FAULT_NS, and ends it. --- */

static void kill_member(struct members *m, int member)
{
    members_away(m, KILL, member, FAULT_NS);
}

static void lose_machine(struct members *m, int member)
{
    members_kill(m, member);
    members_wipe(m, member);
    members_run(m, FAULT_NS);
    members_start(m, member);
}

static void stop_member(struct members *m, int member)
{
    members_away(m, STOP, member, FAULT_NS);
}

static void suspend_member(struct members *m, int member)
{
    members_away(m, PAUSE, member, FAULT_NS);
}

static void unplug_member(struct members *m, int member)
{
    members_away(m, DARK, member, FAULT_NS);
}

static void stall_tasks(struct members *m, int member)
{
    members_slow_reader(m, member, KAP_HOUR);
    members_run(m, FAULT_NS);
    members_slow_reader(m, member, 0);
}

static void partition_member(struct members *m, int member)
{
    members_away(m, PART, member, FAULT_NS);
}

static void run_and_repair_links(struct members *m, int member)
{
    members_run(m, FAULT_NS);
    for (int other = 0; other < m->n; other++) {
        members_break(m, member, other, false);
        members_lose_between(m, member, other, 0);
    }
    members_block(m, member, 0);
    members_throttle(m, member, 0);
    members_lag(m, member, 0);
}

static void break_one_link(struct members *m, int member)
{
    members_break(m, member, member == members_leader(m) ? (member + 1) % m->n : members_leader(m), true);
    run_and_repair_links(m, member);
}

static void drop_outgoing(struct members *m, int member)
{
    for (int other = 0; other < m->n; other++)
        members_break_one_way(m, member, other);
    run_and_repair_links(m, member);
}

static void drop_incoming(struct members *m, int member)
{
    for (int other = 0; other < m->n; other++)
        members_break_one_way(m, other, member);
    run_and_repair_links(m, member);
}

static void lose_packets(struct members *m, int member)
{
    for (int other = 0; other < m->n; other++)
        members_lose_between(m, member, other, 10);
    run_and_repair_links(m, member);
}

static void block_port(struct members *m, int member)
{
    members_block(m, member, 1);
    run_and_repair_links(m, member);
}

static void lose_large_packets(struct members *m, int member)
{
    members_block(m, member, MTU_BYTES);
    run_and_repair_links(m, member);
}

/* The links carry between a tenth and nine tenths of the input. */
static void throttle_links(struct members *m, int member)
{
    members_throttle(m, member, INPUT_BYTES_PER_SECOND * (1 + kap_random_below(&m->random, 9)) / 10);
    run_and_repair_links(m, member);
}

static void delay_links(struct members *m, int member)
{
    members_lag(m, member, 150 * KAP_MS);
    run_and_repair_links(m, member);
}

static void starve_member(struct members *m, int member)
{
    members_starve(m, 1U << member, FAULT_NS);
}

static void run_impaired(struct members *m, int member, enum kap_impairment impairment)
{
    members_impair(m, member, impairment);
    members_run(m, FAULT_NS);
    members_impair(m, member, 0);
}

static void stall_disk(struct members *m, int member)
{
    run_impaired(m, member, KAP_IMPAIRED_DISK);
}

static void lose_kafka(struct members *m, int member)
{
    run_impaired(m, member, KAP_IMPAIRED_INPUT);
}

static void lose_endpoint(struct members *m, int member)
{
    members_bar(m, member, true);
    members_run(m, FAULT_NS);
    members_bar(m, member, false);
}

static void set_clock_ahead(struct members *m, int member)
{
    sim_set_wall_offset(m->sim, member, 2 * KAP_HOUR);
    members_run(m, FAULT_NS);
    sim_set_wall_offset(m->sim, member, 0);
}

static void start_clone(struct members *m, int member)
{
    members_run_clone(m, member, 10 * KAP_S);
    members_run(m, FAULT_NS - 10 * KAP_S);
}

/* --- The table --- */

enum effect {
    /* The member could send no alert as a single server either. */
    DISABLES,
    /* The member works, and stays in the view. */
    IMPAIRS,
    /* The member works, and may be parted from the others. */
    PARTS,
    /* Only gossip works between the member and the others, so it stands back for a majority. */
    LEAVES_GOSSIP,
};

static const struct single_fault {
    const char *name;
    void (*play)(struct members *m, int member);
    enum effect effect;
} faults[] = {
    { "kill", kill_member, DISABLES },
    { "lost machine", lose_machine, DISABLES },
    { "stop", stop_member, DISABLES },
    { "suspension", suspend_member, DISABLES },
    { "unplugged cable", unplug_member, DISABLES },
    { "stalled tasks", stall_tasks, DISABLES },
    { "partition", partition_member, PARTS },
    { "one broken link", break_one_link, PARTS },
    { "lost outgoing messages", drop_outgoing, PARTS },
    { "lost incoming messages", drop_incoming, PARTS },
    { "packet loss", lose_packets, PARTS },
    { "clone", start_clone, PARTS },
    { "blocked port", block_port, LEAVES_GOSSIP },
    { "lost large packets", lose_large_packets, LEAVES_GOSSIP },
    { "narrow links", throttle_links, LEAVES_GOSSIP },
    { "long links", delay_links, IMPAIRS },
    { "starvation", starve_member, IMPAIRS },
    { "stalled disk", stall_disk, IMPAIRS },
    { "unreadable input", lose_kafka, IMPAIRS },
    { "unreachable endpoint", lose_endpoint, IMPAIRS },
    { "wrong clock", set_clock_ahead, IMPAIRS },
};

static const struct clients {
    const char *name;
    enum members_feed feed;
    bool know_only_victim;
} clients[] = {
    { "know only that member", MEMBERS_ONE_ADDRESS, true },
    { "know only another member", MEMBERS_ONE_ADDRESS },
    { "write to any member", MEMBERS_BALANCER },
    { "write to all members", MEMBERS_TELEGRAF },
    { "are a subscription", MEMBERS_SUBSCRIPTION },
};

enum { TABLE_CELLS = KAP_COUNT(faults) * KAP_COUNT(clients) * 2 /* roles */ * 2 /* sizes */ };

/* One cell of the table while it is played. */
struct cell {
    struct members *m;
    const struct single_fault *fault;
    const struct clients *clients;
    int victim;
    bool hits_leader;
    int violations;
};

static void check_property(struct cell *c, const char *property, bool holds)
{
    if (holds)
        return;
    c->violations++;
    print_message("seed %llu violates %s: %s at the %s of %d, clients %s\n", (unsigned long long)c->m->sim->seed,
                  property, c->fault->name, c->hits_leader ? "leader" : "follower", c->m->n, c->clients->name);
}

/* --- The properties --- */

/* Returns whether clients divide the points of one host between two sides, so that neither sees all its changes. */
static bool divides_series(const struct cell *c)
{
    return c->clients->feed == MEMBERS_BALANCER &&
           (c->fault->effect == PARTS || (c->fault->effect == LEAVES_GOSSIP && c->m->n == 2));
}

/* Returns whether no alert is promised for a point while the fault lasts: it is offered only to a member that cannot
 * work, or is about the machine of a member that stands back. */
static bool may_wait_for_repair(const struct cell *c, const struct point *p)
{
    if (!p->machine)
        return c->clients->know_only_victim && c->fault->effect == DISABLES;
    return p->machine->number == c->victim &&
           (c->fault->effect == DISABLES || (c->fault->effect != IMPAIRS && c->m->n > 2));
}

/* Returns whether a receiver has got an event by that time. With `or_later`, a later event of the host with the same
 * level counts too. */
static bool has_arrived(const struct members *m, const struct event *e, int64_t by, bool or_later)
{
    for (const struct event *sent = e; sent < (or_later ? m->events + m->nevents : e + 1); sent++)
        if (sent->source == e->source && sent->level == e->level && sent->first_at && sent->first_at <= by)
            return true;
    return false;
}

static bool is_available(const struct cell *c)
{
    const struct members *m = c->m;
    for (const struct event *e = m->events; e < m->events + m->nevents; e++) {
        const struct point *p = &m->points[e->point];
        /* A narrow link may part all three members for a moment. Their merge drops an event if a later one was sent. */
        const bool is_superseded = c->fault->play == throttle_links && c->clients->feed == MEMBERS_BALANCER &&
                                   !e->first_at;
        if (may_wait_for_repair(c, p) ||
            has_arrived(m, e, p->made_at + PROMISED_NS, divides_series(c) || is_superseded))
            continue;
        print_message("event %d/%d of second %lld has arrived in second %lld\n", e->source, e->number,
                      (long long)(p->made_at / KAP_S), (long long)(e->first_at / KAP_S));
        return false;
    }
    return true;
}

/* A merge of two views sends the newest event of an alert again, which does not count. */
static bool has_repeat_within_view(const struct members *m)
{
    for (const struct arrival *a = m->arrivals; a < m->arrivals + m->narrivals; a++)
        for (const struct arrival *b = m->arrivals;
             b < a && !a->is_repetition && m->events[a->event].count[a->handler] > 1; b++)
            if (!b->is_repetition && a->event == b->event && a->handler == b->handler && a->leader == b->leader &&
                a->view == b->view)
                return true;
    return false;
}

static int play_cell(uint64_t seed)
{
    struct cell c = { .hits_leader = seed / 2 % 2,
                      .clients = &clients[seed / 4 % KAP_COUNT(clients)],
                      .fault = &faults[seed / 4 / KAP_COUNT(clients) % KAP_COUNT(faults)] };
    const struct members_options options = { .members = 2 + (int)(seed % 2),
                                             .feed = c.clients->feed,
                                             .flush_ns = KAP_S,
                                             .point_bytes = POINT_BYTES,
                                             .gossips = true,
                                             .without_forwarding = true,
                                             .repeats = c.clients->feed == MEMBERS_BALANCER };
    struct members *m = c.m = members_new(seed, &options);
    m->sim->only = getenv("KAP_ONLY");
    m->sim->silent = !m->sim->only;
    members_run(m, 8 * KAP_S);
    c.victim = (members_leader(m) + (c.hits_leader ? 0 : 1 + (int)kap_random_below(&m->random, (uint64_t)m->n - 1))) %
               m->n;
    if (options.feed == MEMBERS_ONE_ADDRESS)
        members_address(m, c.clients->know_only_victim ? c.victim : (c.victim + 1) % m->n);
    members_feed(m, HOSTS, KAP_S, KAP_HOUR);
    for (int i = 0; i < m->n; i++)
        members_feed_locally(m, i, HOSTS + i, 5 * KAP_S);
    members_run(m, 5 * KAP_S + (int64_t)kap_random_below(&m->random, 5 * KAP_S));

    c.fault->play(m, c.victim);
    members_run(m, PROMISED_NS);
    const bool has_one_view = members_are_whole(m);
    members_end_feed(m);
    members_run(m, 6 * KAP_S);

    const struct members_verdict v = members_judge(m);
    check_property(&c, "1 (Availability)", is_available(&c));
    check_property(&c, "2 (Durability)", !v.input.missing);
    check_property(&c, "3 (Convergence)", has_one_view && !v.differ && !v.input.differ && !v.stale);
    check_property(&c, "4 (Once)", !has_repeat_within_view(m));
    check_property(&c, "4 (Once), for points", !v.input.twice);
    members_free(m);
    return c.violations;
}

/* A follower of the majority must not join the member behind the narrow link, although that one has more data. And a
* leader must not stand back with the unsent events of writes that only it has, or because of series that it has passed on itself. */
TEST(rare_courses_of_a_narrow_link_keep_the_properties)
{
    assert_int_equal(play_cell(1541) + play_cell(2811) + play_cell(27100363), 0);
}

TEST(random_cells_keep_the_properties)
{
    const uint64_t first = getenv("KAP_SEED") ? sim_seed() : 0;
    const uint64_t cells = getenv("KAP_SEEDS") ? strtoull(getenv("KAP_SEEDS"), NULL, 10) : TABLE_CELLS;
    int violations = 0;
    for (uint64_t seed = first; seed < first + cells; seed++)
        violations += play_cell(seed);
    assert_int_equal(violations, 0);
}

int main(int argc, char **argv)
{
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return run_all_tests(NULL, NULL);
}
