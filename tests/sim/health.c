/* Members that are alive but impaired (protocol/replicated_log/health.h). faults.c checks the properties under each single fault. Under several, some member still sends, and the leadership settles. */
#include "members_impl.h"

#include "../unit/test.h"
#include "base/memory/mem.h"

enum { SOURCES = 4, ALL_MESSAGES = 1, LARGE_MESSAGES = 1400 };

static struct members *start_cluster(uint64_t seed, int members, enum members_feed feed)
{
    const struct members_options o = { .members = members, .feed = feed, .gossips = true, .event_bytes = 1500 };
    struct members *m = members_new(seed, &o);
    m->sim->only = getenv("KAP_ONLY");
    members_run(m, 8 * KAP_S);
    members_feed(m, SOURCES, KAP_S, KAP_HOUR);
    members_run(m, 5 * KAP_S + (int64_t)kap_random_below(&m->random, KAP_S));
    return m;
}

/* Fails with the history of the simulation unless the condition holds. */
#define REQUIRE(m, condition) require(m, condition, #condition)
static void require(struct members *m, bool holds, const char *text)
{
    if (holds)
        return;
    members_report(m);
    fail_msg("%d members, seed %llu: %s", m->n, (unsigned long long)m->sim->seed, text);
}

/* Ends all faults and the data, and requires that the members agree again. */
static struct members_verdict recover(struct members *m)
{
    for (int i = 0; i < m->n; i++) {
        members_start(m, i);
        members_block(m, i, 0);
        members_impair(m, i, 0);
    }
    members_run(m, 20 * KAP_S);
    members_end_feed(m);
    members_run(m, 20 * KAP_S);
    struct members_verdict v = members_judge(m);
    REQUIRE(m, members_are_united(m) && !v.differ && !v.stale);
    /* A returning member that loses the other replicas before it has their state "lacks the missed points before the last
     * 30 s" (docs/internals/cluster.md). Their alerts must have been sent all the same. */
    REQUIRE(m, !v.input.unfetched || !v.lost);
    v.input.missing -= v.input.unfetched;
    REQUIRE(m, members_count_once(&v.input));
    REQUIRE(m, v.lost == v.overtaken);
    return v;
}

/* Also requires that each event has arrived once, in order and within `pause_ns`. Frees the members. */
static void finish_unharmed(struct members *m, int64_t pause_ns)
{
    const struct members_verdict v = recover(m);
    REQUIRE(m, !v.lost && !v.wrong_sent);
    REQUIRE(m, !v.twice && !v.disorder);
    REQUIRE(m, v.pause_ns <= pause_ns);
    members_free(m);
}

/* Runs the simulation, and returns a bit for each member that has sent an event meanwhile. */
static unsigned find_senders(struct members *m, int64_t for_ns)
{
    const size_t first = m->narrivals;
    unsigned senders = 0;
    members_run(m, for_ns);
    for (size_t i = first; i < m->narrivals; i++)
        senders |= 1U << m->arrivals[i].member;
    return senders;
}

/* --- Handing over --- */

TEST(an_impaired_leader_hands_over_to_the_healthiest_follower)
{
    for (int i = 0; i < 6; i++) {
        struct members *m = start_cluster(1 + (uint64_t)i, 2 + i / 2, MEMBERS_BALANCER);
        const int healthy = (members_leader(m) + m->n - 1) % m->n;
        members_slow(m, 400 * KAP_MS);
        for (int k = 0; k < m->n; k++)
            members_impair(m, k, k == healthy ? 0 : i % 2 ? KAP_IMPAIRED_DISK : KAP_IMPAIRED_INPUT);
        members_run(m, 6 * KAP_S);
        REQUIRE(m, members_are_whole(m) && find_senders(m, 40 * KAP_S) == 1U << healthy);
        REQUIRE(m, members_count_hand_overs(m) == 1 && members_judge(m).repeated == 0);
        finish_unharmed(m, 2 * KAP_S);
    }
}

TEST(a_leader_that_recovers_during_the_hand_over_continues)
{
    struct members *m = start_cluster(1, 3, MEMBERS_BALANCER);
    const int leader = members_leader(m);
    members_slow(m, 10 * KAP_S);
    members_impair(m, leader, KAP_IMPAIRED_DISK);
    members_run(m, 5 * KAP_S);
    REQUIRE(m, !members_decides(m, leader));
    members_impair(m, leader, 0);
    members_slow(m, KAP_MS);
    REQUIRE(m, find_senders(m, 20 * KAP_S) == 1U << leader);
    finish_unharmed(m, 12 * KAP_S);
}

TEST(a_starved_member_neither_leads_nor_delays_the_others)
{
    for (int i = 0; i < 4; i++) {
        struct members *m = start_cluster(1 + (uint64_t)i, 2 + i / 2, MEMBERS_TELEGRAF);
        const int starved = (members_leader(m) + i % 2) % m->n;
        members_starve(m, 1U << starved, 18 * KAP_S);
        m->well_since = m->sim->now_ns;
        members_starve(m, 1U << starved, 40 * KAP_S);
        REQUIRE(m, members_leader(m) != starved && members_count_hand_overs(m) == 1 - i % 2);
        finish_unharmed(m, 200 * KAP_MS);
    }
}

TEST(equal_impairments_and_single_pauses_move_nothing)
{
    struct members *m = start_cluster(1, 3, MEMBERS_TELEGRAF);
    members_starve(m, 7, KAP_MINUTE);
    members_run(m, 30 * KAP_S);
    members_away(m, PAUSE, members_leader(m), 3 * KAP_S);
    for (int i = 0; i < 6; i++) { /* The leader is the first to find the fault, and the last to lose it. */
        members_impair(m, (members_leader(m) + (i < 3 ? i : 5 - i)) % 3, i < 3 ? KAP_IMPAIRED_INPUT : 0);
        members_run(m, i == 2 ? 30 * KAP_S : KAP_S);
    }
    members_run(m, 10 * KAP_S);
    REQUIRE(m, members_count_hand_overs(m) == 0);
    finish_unharmed(m, 8 * KAP_S);
}

TEST(a_fault_that_follows_the_lead_moves_it_ever_more_rarely)
{
    struct members *m = start_cluster(1, 2, MEMBERS_BALANCER);
    members_end_feed(m);
    for (int second = 0; second < 600; second++) {
        for (int i = 0; i < m->n; i++)
            members_impair(m, i, i == members_leader(m) ? KAP_IMPAIRED_DISK : 0);
        members_run(m, KAP_S);
    }
    REQUIRE(m, members_count_hand_overs(m) == 5);
    members_impair(m, members_leader(m), KAP_IMPAIRED_INPUT); /* A worse fault does not wait. */
    members_run(m, 6 * KAP_S);
    REQUIRE(m, members_count_hand_overs(m) == 6);
    finish_unharmed(m, KAP_S);
}

/* --- Standing back --- */

TEST(a_member_that_only_gossip_reaches_stands_back)
{
    for (int i = 0; i < 16; i++) {
        struct members *m = start_cluster(1 + (uint64_t)i, 3 + i % 2, i & 2 ? MEMBERS_TELEGRAF : MEMBERS_BALANCER);
        const int leader = members_leader(m), blocked = (leader + i / 8) % m->n;
        members_block(m, blocked, i & 4 ? LARGE_MESSAGES : ALL_MESSAGES);
        members_run(m, 12 * KAP_S);
        for (int k = 0; k < m->n; k++)
            REQUIRE(m, members_stands_back(m, k) == (k == blocked));
        REQUIRE(m, find_senders(m, 70 * KAP_S) == 1U << members_leader(m));
        finish_unharmed(m, 10 * KAP_S);
    }
}

/* If only the leader sends large packets, the follower's heartbeats still arrive until it gives up on its leader. */
TEST(two_members_both_send_if_one_does_not_receive_the_log)
{
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct members *m = start_cluster(seed, 2, MEMBERS_TELEGRAF);
        const int leader = members_leader(m), follower = 1 - leader;
        m->blocked_until[leader][follower] = m->sim->now_ns + 30 * KAP_S;
        members_run(m, 20 * KAP_S);
        REQUIRE(m, members_get_condition(m, leader, follower) == KAP_MEMBER_SEPARATED);
        REQUIRE(m, find_senders(m, 5 * KAP_S) == 3);
        const struct members_verdict v = recover(m);
        REQUIRE(m, !v.lost && v.pause_ns <= 8 * KAP_S);
        members_free(m);
    }
}

/* That happens with an expired certificate. */
TEST(a_member_that_starts_without_connections_stands_back)
{
    for (int members = 3; members <= 4; members++) {
        struct members *m = start_cluster(1, members, MEMBERS_BALANCER);
        const int restarted = members_leader(m);
        members_away(m, STOP, restarted, 3 * KAP_S);
        members_block(m, restarted, ALL_MESSAGES);
        REQUIRE(m, !(find_senders(m, 30 * KAP_S) >> restarted & 1) && members_stands_back(m, restarted));
        finish_unharmed(m, 10 * KAP_S);
    }
}

TEST(a_member_continues_when_the_majority_fails_or_lacks_its_data)
{
    enum { KILLED, SUSPENDED, WITHOUT_DATA, CAUSES };
    for (int cause = 0; cause < CAUSES; cause++) {
        struct members *m = start_cluster(1, 3, MEMBERS_TELEGRAF);
        const int leader = members_leader(m), other = (leader + 1) % 3;
        for (int i = 0; i < 3; i++)
            members_deafen(m, i, cause == WITHOUT_DATA && i != other);
        members_block(m, other, ALL_MESSAGES);
        members_run(m, 10 * KAP_S);
        REQUIRE(m, members_stands_back(m, other));
        if (cause == KILLED)
            members_kill(m, leader);
        members_freeze(m, leader, cause == SUSPENDED);
        members_run(m, 10 * KAP_S);
        for (int i = 0; i < 15; i++)
            REQUIRE(m, find_senders(m, 2 * KAP_S) >> other & 1);
        members_freeze(m, leader, false);
        for (int i = 0; i < 3; i++)
            members_deafen(m, i, false);
        (void)recover(m);
        members_free(m);
    }
}

TEST(a_member_continues_when_its_clients_later_lose_the_majority)
{
    struct members *m = start_cluster(1, 3, MEMBERS_TELEGRAF);
    members_block(m, 0, ALL_MESSAGES);
    members_run(m, 30 * KAP_S);
    REQUIRE(m, members_stands_back(m, 0));
    members_deafen(m, 1, true);
    members_deafen(m, 2, true);
    REQUIRE(m, find_senders(m, 3 * KAP_MINUTE) & 1);
    members_deafen(m, 1, false);
    members_deafen(m, 2, false);
    (void)recover(m);
    members_free(m);
}

TEST(arbitrary_beacons_do_not_disturb_a_whole_view)
{
    struct members *m = start_cluster(sim_seed(), 3, MEMBERS_BALANCER);
    for (int i = 0; i < 2000; i++) {
        uint64_t words[3];
        for (size_t k = 0; k < KAP_COUNT(words); k++)
            words[k] = kap_random_u64(&m->random);
        kap_replog_receive_beacon(m->nodes[i % 3].core, kap_str(m->nodes[i / 3 % 3].id),
                                  kap_strn((const char *)words, kap_random_below(&m->random, sizeof words)));
        members_run(m, 5 * KAP_MS);
    }
    finish_unharmed(m, KAP_S);
}

/* --- Narrow links --- */

static uint64_t count_views(const struct members *m)
{
    uint64_t views = 0;
    for (int i = 0; i < m->n; i++)
        views += members_stats(m, i).views;
    return views;
}

/* Starts a cluster whose leader gets 40 kB of points a second, and throttles the links of the member after it. */
static struct members *start_throttled(int members, size_t bytes_per_second)
{
    const struct members_options o = {
        .members = members, .feed = MEMBERS_ONE_ADDRESS, .gossips = true, .point_bytes = 10000
    };
    struct members *m = members_new(1, &o);
    members_run(m, 8 * KAP_S);
    members_address(m, members_leader(m));
    members_feed(m, SOURCES, KAP_S, KAP_HOUR);
    members_throttle(m, (members_leader(m) + 1) % members, bytes_per_second);
    return m;
}

TEST(a_follower_behind_a_narrow_link_is_named_and_delays_nothing)
{
    for (int members = 2; members <= 3; members++) {
        struct members *m = start_throttled(members, 12000);
        const int leader = members_leader(m), follower = (leader + 1) % members;
        members_run(m, 30 * KAP_S);
        const uint64_t views = count_views(m);
        m->well_since = m->sim->now_ns;
        members_run(m, 2 * KAP_MINUTE);
        REQUIRE(m, count_views(m) == views && kap_member_is_cut_off(members_get_condition(m, leader, follower)));
        REQUIRE(m, members_stats(m, leader).link_bytes < 100000 && members_judge(m).pause_ns < KAP_S);
        members_throttle(m, follower, 0);
        REQUIRE(m, !recover(m).lost && members_leader(m) == leader);
        members_free(m);
    }
}

/* Throttles the links of a follower until the members have parted, and repairs them. Returns that follower. */
static int part_and_repair(struct members *m)
{
    const int follower = (members_leader(m) + 1) % m->n;
    members_run(m, 45 * KAP_S);
    REQUIRE(m, !members_are_whole(m));
    members_throttle(m, follower, 0);
    return follower;
}

TEST(a_repaired_link_is_used_again_after_ten_prompt_seconds)
{
    for (int members = 2; members <= 3; members++) {
        struct members *m = start_throttled(members, 12000);
        (void)part_and_repair(m);
        members_run(m, 12 * KAP_S);
        REQUIRE(m, members_are_whole(m) && !recover(m).lost);
        members_free(m);
    }
}

/* An overloaded machine acknowledges the probes late, which looks like a link that is still narrow. */
TEST(a_member_that_keeps_pausing_behind_a_repaired_link_stays_named)
{
    for (int members = 2; members <= 3; members++) {
        struct members *m = start_throttled(members, 12000);
        const int leader = members_leader(m), follower = part_and_repair(m);
        for (int pause = 0; pause < 10; pause++) {
            members_away(m, PAUSE, follower, 2 * KAP_S);
            members_run(m, 2 * KAP_S);
            REQUIRE(m, !members_are_whole(m) && kap_member_is_cut_off(members_get_condition(m, leader, follower)));
        }
        members_run(m, 12 * KAP_S);
        REQUIRE(m, members_are_whole(m) && !recover(m).lost);
        members_free(m);
    }
}

TEST(a_link_with_twice_the_needed_bandwidth_changes_nothing)
{
    struct members *m = start_throttled(2, 80000);
    const uint64_t views = count_views(m);
    members_run(m, KAP_MINUTE);
    REQUIRE(m, count_views(m) == views);
    finish_unharmed(m, KAP_S);
}

/* --- The invariants, under random faults --- */

/* Gives each member new faults. One member stays up.
 *
 * A run has either lost large messages or unreadable inputs. With both there may be no working view to stand back for,
 * and a member then leaves its own view for each new attempt to join. */
static void change_faults(struct members *m)
{
    static const size_t blocks[] = { 0, 0, 0, ALL_MESSAGES, LARGE_MESSAGES };
    static const unsigned impairments[] = { 0, 0, KAP_IMPAIRED_DISK, KAP_IMPAIRED_INPUT };
    const size_t has_large = m->sim->seed / 4 % 2;
    const int survivor = (int)kap_random_below(&m->random, (uint64_t)m->n);
    for (int i = 0; i < m->n; i++) {
        members_start(m, i);
        if (i != survivor && kap_random_below(&m->random, 6) == 0)
            members_kill(m, i);
        members_block(m, i, blocks[kap_random_below(&m->random, KAP_COUNT(blocks) - !has_large)]);
        members_impair(m, i, impairments[kap_random_below(&m->random, KAP_COUNT(impairments) - has_large)]);
        members_run(m, (int64_t)kap_random_below(&m->random, 3 * KAP_S));
    }
}

/* Some member always sends, and the leadership settles. */
TEST(random_runs)
{
    const uint64_t first = getenv("KAP_SEED") || getenv("KAP_SOAK") ? sim_seed() : 1;
    const uint64_t runs = getenv("KAP_SEEDS") ? strtoull(getenv("KAP_SEEDS"), NULL, 10) : getenv("KAP_SOAK") ? 200 : 8;
    for (uint64_t seed = first; seed < first + runs; seed++) {
        struct members *m = start_cluster(seed, 2 + (int)(seed % 4), MEMBERS_TELEGRAF);
        for (int round = 0; round < 2; round++) {
            change_faults(m);
            REQUIRE(m, find_senders(m, 30 * KAP_S) != 0);
            members_run(m, 15 * KAP_S);
            const uint64_t views = count_views(m);
            for (int i = 0; i < 4; i++)
                REQUIRE(m, find_senders(m, 5 * KAP_S) != 0);
            REQUIRE(m, count_views(m) == views);
        }
        (void)recover(m);
        members_free(m);
    }
}

int main(int argc, char **argv)
{
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return run_all_tests(NULL, NULL);
}
