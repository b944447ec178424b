/* Plays every single fault on the leader and on a follower, with two and three members and with each kind of client, and
 * checks the numbered properties of docs/internals/protocol.md. Each member also has an agent on its own machine.
 *
 * A seed selects one cell of that table, so any TABLE_CELLS consecutive seeds play all of it. One test turns off the
 * mechanisms of the protocol in turn, and requires that the table notices each. */
#include "members_impl.h"

#include "../unit/test.h"
#include "base/memory/mem.h"
#include "protocol/replicated_log/impl.h"
#include "storage/stall.h"

#define FAULT_NS (60 * KAP_S)
/* The time within which the properties promise an alert, and a common view. */
#define PROMISED_NS (30 * KAP_S)
/* The server reports an input as unreadable after this time. */
#define UNREADABLE_AFTER_NS (5 * KAP_S)
enum {
    HOSTS = WATCHED_SOURCES_MAX,
    POINT_BYTES = 10 << 10,
    INPUT_BYTES_PER_SECOND = HOSTS * POINT_BYTES,
    MTU_BYTES = 1400
};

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

/* The tasks wait for their input log until the server detects the stall. It then goes on without its disk, which no
 * cell needs, as the member does not restart. */
static void stall_disk(struct members *m, int member)
{
    const int64_t detected_after_ns = KAP_STALL_TICKS * KAP_STALL_TICK_NS;
    members_slow_reader(m, member, KAP_HOUR);
    members_run(m, detected_after_ns);
    members_slow_reader(m, member, 0);
    members_impair(m, member, KAP_IMPAIRED_DISK);
    members_run(m, FAULT_NS - detected_after_ns);
    members_impair(m, member, 0);
}

/* A further host writes to Kafka, and its points wait there for as long as this member leads. */
static void lose_kafka(struct members *m, int member)
{
    members_feed_by_kafka(m, HOSTS + m->n, KAP_S);
    members_lose_kafka(m, member, true);
    members_run(m, UNREADABLE_AFTER_NS);
    members_impair(m, member, KAP_IMPAIRED_INPUT);
    members_run(m, FAULT_NS - UNREADABLE_AFTER_NS);
    members_lose_kafka(m, member, false);
    members_impair(m, member, 0);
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

enum { CELLS_PER_FAULT = KAP_COUNT(clients) * 2 /* roles */ * 2 /* sizes */ };
enum { TABLE_CELLS = KAP_COUNT(faults) * CELLS_PER_FAULT };

enum property { AVAILABILITY = 1, DURABILITY, CONVERGENCE, ONCE, WHOLE_DATA };

/* A mechanism of the protocol. The server cannot turn it off, so `turn_off` changes the private state of each member's
 * log after every input. `property` is then violated in some cell of `fault`. */
struct mechanism {
    const char *name;
    void (*turn_off)(struct kap_replog *replog);
    void (*fault)(struct members *m, int member);
    enum property property;
};

/* One cell of the table while it is played. */
struct cell {
    struct members *m;
    const struct single_fault *fault;
    const struct clients *clients;
    int victim;
    bool hits_leader;
    /* When the members first had one view after the fault. */
    int64_t united_at;
    /* Each violated property has the bit with its number. */
    unsigned violations;
};

static void check_property(struct cell *c, enum property property, const char *name, bool holds)
{
    if (holds)
        return;
    c->violations |= 1U << property;
    print_message("seed %llu violates %d (%s): %s at the %s of %d, clients %s\n", (unsigned long long)c->m->sim->seed,
                  property, name, c->fault->name, c->hits_leader ? "leader" : "follower", c->m->n, c->clients->name);
}

/* --- The properties --- */

/* Returns whether the fault may leave two sides that both work. Of three members, one that only gossip reaches stands
 * back, unless clients know no other member. */
static bool has_two_sides(const struct cell *c)
{
    return c->fault->effect == PARTS ||
           (c->fault->effect == LEAVES_GOSSIP && (c->m->n == 2 || c->clients->know_only_victim));
}

/* Returns whether clients divide the points of one host between two sides, so that neither sees all its changes. */
static bool divides_series(const struct cell *c)
{
    return c->clients->feed == MEMBERS_BALANCER && has_two_sides(c);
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
        if (e->is_false || may_wait_for_repair(c, p) || has_arrived(m, e, p->made_at + PROMISED_NS, divides_series(c)))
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

/* Returns the data time after which the cluster must raise no alert for points that a replica lacks. */
static int64_t find_whole_data_time(const struct cell *c)
{
    /* No side has got most of the points, so the windows lack them for their whole length. */
    if (divides_series(c) || (c->clients->know_only_victim && c->fault->effect == DISABLES))
        return c->united_at + WINDOW_SECONDS * KAP_S;
    /* Only one side has got the points. The other side alerts until it has joined. */
    if (c->clients->feed == MEMBERS_ONE_ADDRESS && has_two_sides(c))
        return c->united_at;
    return 0;
}

static bool has_alert_from_partial_data(const struct cell *c)
{
    const struct members *m = c->m;
    for (const struct event *e = m->events; e < m->events + m->nevents; e++) {
        if (!e->is_false || !e->first_at || e->time_ns <= find_whole_data_time(c))
            continue;
        print_message("a false alert of second %lld has arrived in second %lld\n", (long long)(e->time_ns / KAP_S),
                      (long long)(e->first_at / KAP_S));
        return true;
    }
    return false;
}

/* --- Playing the table --- */

/* Runs the simulation for PROMISED_NS after the end of the fault, and notes when the members first have one view. */
static void run_until_promised(struct cell *c)
{
    const int64_t end_ns = c->m->sim->now_ns + PROMISED_NS;
    while (c->m->sim->now_ns < end_ns && !members_are_whole(c->m))
        members_run(c->m, 100 * KAP_MS);
    c->united_at = c->m->sim->now_ns;
    members_run(c->m, end_ns - c->united_at);
}

/* Plays the cell of a seed, and returns a bit for each violated property. `without` may be NULL. */
static unsigned play_cell(uint64_t seed, const struct mechanism *without)
{
    struct cell c = { .hits_leader = seed / 2 % 2,
                      .clients = &clients[seed / 4 % KAP_COUNT(clients)],
                      .fault = &faults[seed / CELLS_PER_FAULT % KAP_COUNT(faults)] };
    const struct members_options options = { .members = 2 + (int)(seed % 2),
                                             .feed = c.clients->feed,
                                             .flush_ns = KAP_S,
                                             .point_bytes = POINT_BYTES,
                                             .gossips = true,
                                             .without_forwarding = true,
                                             .repeats = c.clients->feed == MEMBERS_BALANCER,
                                             .watched_sources = HOSTS,
                                             .tamper = without ? without->turn_off : NULL };
    struct members *m = c.m = members_new(seed, &options);
    m->sim->only = getenv("KAP_ONLY");
    m->sim->silent = !m->sim->only;
    members_run(m, 8 * KAP_S);
    c.victim = (members_leader(m) + (c.hits_leader ? 0 : 1 + (int)kap_random_below(&m->random, (uint64_t)m->n - 1))) %
               m->n;
    if (options.feed == MEMBERS_ONE_ADDRESS)
        members_address(m, c.clients->know_only_victim ? c.victim : (c.victim + 1) % m->n);
    members_feed(m, HOSTS, KAP_S, KAP_HOUR);
    /* Both sides of a partition get points in every second, so that only their weights show which has more data. */
    for (int i = 0; i < m->n; i++)
        members_feed_locally(m, i, HOSTS + i, c.fault->play == partition_member ? KAP_S : 5 * KAP_S);
    members_run(m, 5 * KAP_S + (int64_t)kap_random_below(&m->random, 5 * KAP_S));

    c.fault->play(m, c.victim);
    run_until_promised(&c);
    const bool has_one_view = members_are_whole(m);
    members_end_feed(m);
    members_run(m, 6 * KAP_S);

    const struct members_verdict v = members_judge(m);
    check_property(&c, AVAILABILITY, "Availability", is_available(&c));
    check_property(&c, DURABILITY, "Durability", !v.input.missing);
    check_property(&c, CONVERGENCE, "Convergence", has_one_view && !v.differ && !v.input.differ && !v.stale);
    check_property(&c, ONCE, "Once", !has_repeat_within_view(m));
    check_property(&c, ONCE, "Once, for points", !v.input.twice);
    check_property(&c, WHOLE_DATA, "Whole data", !has_alert_from_partial_data(&c));
    members_free(m);
    return c.violations;
}

/* A follower of the majority must not join the member behind the narrow link, although that one has more data. And a
* leader must not stand back with the unsent events of writes that only it has, or because of series that it has passed on itself. */
TEST(rare_courses_of_a_narrow_link_keep_the_properties)
{
    assert_int_equal(play_cell(1541, NULL) | play_cell(2811, NULL) | play_cell(27100363, NULL), 0);
}

/* The follower takes over just before the link counts as congested. The former leader has all the data, and would lose
 * the next merge if it began to join over that link. */
TEST(a_leader_does_not_join_its_successor_over_a_narrow_link)
{
    assert_int_equal(play_cell(2701061022, NULL), 0);
}

/* Gossip has declared the member failed during the cut. So the first beacons after it must not make the member stand
 * back, and give up the only windows that have all points. */
TEST(the_side_with_the_data_wins_after_a_one_way_cut)
{
    assert_int_equal(play_cell(5201, NULL), 0);
}

TEST(random_cells_keep_the_properties)
{
    const uint64_t first = getenv("KAP_SEED") ? sim_seed() : 0;
    const uint64_t cells = getenv("KAP_SEEDS") ? strtoull(getenv("KAP_SEEDS"), NULL, 10) : TABLE_CELLS;
    int failed_cells = 0;
    for (uint64_t seed = first; seed < first + cells; seed++)
        failed_cells += play_cell(seed, NULL) != 0;
    assert_int_equal(failed_cells, 0);
}

/* --- The table needs each mechanism --- */

/* A member retracts nothing if its driver cannot resubmit points. */
static void turn_off_retraction(struct kap_replog *replog)
{
    replog->input.reader.resubmits_after = NULL;
}

/* The time for which the data of a link have been late never adds up. */
static void turn_off_congestion(struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers; i++)
        replog->peers[i].congestion.late_ns = 0;
}

/* A leader does not hand over to a follower whose health it does not know. */
static void turn_off_hand_over(struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers; i++)
        replog->peers[i].contact.status.health.is_known = false;
}

/* Each member acts as if some clients knew no other one. */
static void turn_off_standing_back(struct kap_replog *replog)
{
    replog->standing_back.is_needed = true;
}

/* All views seem to have received equally many points. */
static void turn_off_weight(struct kap_replog *replog)
{
    memset(replog->weight.recent, 0, sizeof replog->weight.recent);
    replog->weight.reported.points = 0;
}

static const struct mechanism mechanisms[] = {
    { "retraction", turn_off_retraction, unplug_member, WHOLE_DATA },
    { "declaring a link congested", turn_off_congestion, throttle_links, AVAILABILITY },
    { "the hand-over", turn_off_hand_over, lose_kafka, AVAILABILITY },
    { "standing back", turn_off_standing_back, block_port, WHOLE_DATA },
    { "the weight of views", turn_off_weight, partition_member, WHOLE_DATA },
};

/* Plays the cells of the mechanism's fault without it, until one violates its property. These are the seeds with which
 * the whole table passes by default. */
static bool is_mechanism_needed(const struct mechanism *mechanism)
{
    print_message("without %s, a violation is expected:\n", mechanism->name);
    for (uint64_t seed = 0; seed < TABLE_CELLS; seed++)
        if (faults[seed / CELLS_PER_FAULT].play == mechanism->fault &&
            play_cell(seed, mechanism) >> mechanism->property & 1)
            return true;
    return false;
}

TEST(a_cell_fails_without_each_mechanism)
{
    for (size_t i = 0; i < KAP_COUNT(mechanisms); i++)
        if (!is_mechanism_needed(&mechanisms[i]))
            fail_msg("no cell violates property %d without %s", mechanisms[i].property, mechanisms[i].name);
}

int main(int argc, char **argv)
{
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return run_all_tests(NULL, NULL);
}
