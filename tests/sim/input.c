/* Members count each point once and in order, whatever happens to one of them after the other. */
#include "members.h"

#include "base/memory/mem.h"
#include "base/daemon/timeouts.h"
#include "protocol/replicated_log/input.h"
#include "../unit/test.h"
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { SOURCES = 20 };
#define HANGS_NS (5 * KAP_S) /* Tasks pause for this long while a leader hangs. */

static const char *const fault_names[] = { "killed", "stopped", "suspended", "cut off", "parted" };

/* A cluster that is complete, and has no points yet. */
static struct members *cluster_of(uint64_t seed, int members, enum members_feed feed)
{
    const struct members_options o = {
        .members = members, .feed = feed, .flush_ns = 10 * KAP_S, .gone_ns = 100 * KAP_MS
    };
    struct members *m = members_new(seed, &o);
    members_sim(m)->only = getenv("KAP_ONLY"); /* "1/11 " prints what happens to this point, and all faults */
    members_sim(m)->silent = !members_sim(m)->only;
    members_run(m, 8 * KAP_S);
    return m;
}

static struct members *fed(uint64_t seed, int members, enum members_feed feed)
{
    struct members *m = cluster_of(seed, members, feed);
    members_feed(m, SOURCES, KAP_S, KAP_HOUR);
    return m;
}

static struct members *balanced(uint64_t seed, int members)
{
    return fed(seed, members, MEMBERS_BALANCER);
}

static int failures; /* A test makes all its runs, and fails at its end. */

static int count_failures(void **state)
{
    const int n = failures;
    failures = 0;
    return n ? -1 : 0;
}

/* Lets the clients end, and frees the members. `longest_ns`: 0 for any time. */
static struct members_input_verdict judge_as(struct members *m, const char *name, int64_t longest_ns, bool in_order)
{
    members_end_feed(m);
    members_run(m, 30 * KAP_S);
    const struct members_input_verdict v = members_judge_input(m);
    const bool ok = v.points > 20 && members_count_once(&v) && members_are_united(m) && !(in_order && v.disorder) &&
                    (!longest_ns || v.longest_ns <= longest_ns);
    if (!ok || members_sim(m)->only)
        print_message("%s, seed %llu: %d points, %d missing, %d twice, %d out of order, %d replicas differ, %d "
                      "positions go back, %d states taken, longest %lld ms\n",
                      name, (unsigned long long)members_sim(m)->seed, v.points, v.missing, v.twice, v.disorder,
                      v.differ, v.backwards, v.taken, (long long)(v.longest_ns / KAP_MS));
    failures += !ok;
    members_free(m);
    return v;
}

static struct members_input_verdict judge(struct members *m, const char *name, int64_t longest_ns)
{
    return judge_as(m, name, longest_ns, true);
}

static uint64_t seeds(uint64_t usually)
{
    return getenv("KAP_SOAK") ? 10 * usually : usually;
}

/* ---- behind a balancer ---- */

TEST_WITH(calm, NULL, count_failures)
{
    struct members *m = balanced(1, 3);
    members_run(m, 20 * KAP_S);
    judge(m, "calm", 50 * KAP_MS);
}

static void rolling(enum fault fault, int64_t away_ns, int64_t longest_ns)
{
    char name[64];
    struct members *m = balanced(1, 3);
    for (int i = 0; i < 6; i++) {
        members_run(m, 2 * KAP_S);
        members_away(m, fault, i % 3, away_ns);
    }
    snprintf(name, sizeof name, "each is %s for %lld ms", fault_names[fault], (long long)(away_ns / KAP_MS));
    judge(m, name, longest_ns);
}

TEST_WITH(stops, NULL, count_failures)
{
    rolling(STOP, 300 * KAP_MS, KAP_S);
    rolling(STOP, 10 * KAP_S, KAP_S);
}

/* A follower may hear of the hand-over first, and send its writes to a member that does not know yet that it leads. */
TEST_WITH(the_next_leader_hears_of_the_hand_over_late, NULL, count_failures)
{
    for (int i = 0; i < 20; i++) {
        struct members *m = balanced(1, 3);
        members_run(m, 5 * KAP_S + i / 2 * 100 * KAP_MS);
        const int leader = members_leader(m);
        members_stall(m, leader, (leader + 1 + i % 2) % 3, 200 * KAP_MS);
        members_away(m, STOP, leader, 10 * KAP_S);
        judge(m, "the hand-over is late", KAP_S);
    }
}

TEST_WITH(kills, NULL, count_failures)
{
    rolling(KILL, 100 * KAP_MS, KAP_S);
    rolling(KILL, 8 * KAP_S, KAP_S);
}

/* A recovery places the timers of `stats` nodes by the positions. */
TEST_WITH(positions_stay_with_the_clock_when_a_member_joins_in_a_pause, NULL, count_failures)
{
    struct members *m = cluster_of(1, 3, MEMBERS_BALANCER);
    members_feed(m, 1, 4 * KAP_S, KAP_HOUR);
    for (int i = 0; i < 9; i++) {
        members_run(m, 9 * KAP_S);
        members_away(m, KILL, i % 3, 500 * KAP_MS);
    }
    assert_int_equal(judge(m, "a member joins in a pause", 0).ahead_ns, 0);
}

/* Its machine sends them again after it was killed, as they were lost on the way. */
TEST_WITH(late_messages_of_a_killed_leader_end_no_view, NULL, count_failures)
{
    struct members *m = balanced(1, 3);
    members_run(m, 3 * KAP_S);
    const int leader = members_leader(m);
    for (int i = 1; i < 3; i++)
        members_stall(m, leader, (leader + i) % 3, KAP_S);
    members_run(m, 200 * KAP_MS);
    members_kill(m, leader);
    members_run(m, 500 * KAP_MS);
    const uint64_t views = members_stats(m, members_leader(m)).views;
    members_run(m, 5 * KAP_S);
    assert_int_equal(members_stats(m, members_leader(m)).views, views);
    members_start(m, leader);
    judge(m, "late messages of a killed leader", 0);
}

TEST_WITH(pauses, NULL, count_failures)
{
    rolling(PAUSE, KAP_S, 7 * KAP_S);
    rolling(PAUSE, 3 * KAP_S, 7 * KAP_S);
    rolling(PAUSE, 20 * KAP_S, 20 * KAP_S);
}

TEST_WITH(cuts, NULL, count_failures)
{
    rolling(DARK, KAP_S, 7 * KAP_S);
    rolling(DARK, 4 * KAP_S, 20 * KAP_S);
    rolling(DARK, 15 * KAP_S, 20 * KAP_S);
    rolling(PART, 15 * KAP_S, 20 * KAP_S);
}

/* A member has a write that the next one to fail still lacks. */
TEST_WITH(one_after_the_other, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= seeds(5); seed++) {
        struct members *m = balanced(seed, 5);
        members_run(m, 2 * KAP_S + (int64_t)seed * 7 * KAP_MS);
        members_away(m, PART, (int)(seed % 5), 560 * KAP_MS);
        members_run(m, 30 * KAP_MS);
        members_away(m, PAUSE, (int)((seed + 1) % 5), 680 * KAP_MS);
        judge(m, "one after the other", 0);
    }
}

/* The sides of a partition have last heard each other at different moments. The first removal must not begin the wait for the next. */
TEST_WITH(each_silent_member_is_awaited_once, NULL, count_failures)
{
    for (int first = 0; first < 2; first++) {
        struct members *m = balanced(1, 5);
        members_run(m, 3 * KAP_S);
        assert_int_equal(members_leader(m), 0);
        members_cut(m, first, true);
        members_run(m, 700 * KAP_MS);
        members_cut(m, 4, true);
        members_run(m, 4300 * KAP_MS);
        assert_int_equal(members_leader(m), !first);
        assert_int_equal(members_view(m), 3);
        members_cut(m, first, false);
        members_cut(m, 4, false);
        judge(m, "each silent member is awaited once", 0);
    }
}

TEST_WITH(one_returns_while_another_starts, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= seeds(8); seed++) {
        struct members *m = balanced(seed, 5);
        const int dark = seed % 2 ? 4 : 0;
        members_run(m, 2 * KAP_S);
        members_kill(m, 2);
        members_run(m, 8 * KAP_S);
        members_cut(m, dark, true);
        members_run(m, 9 * KAP_S);
        members_start(m, 2);
        members_run(m, (int64_t)(seed * 7 % 40) * 10 * KAP_MS);
        members_cut(m, dark, false);
        members_run(m, 5 * KAP_S);
        judge(m, "one returns while another starts", 0);
    }
}

/* A member starts on the smaller side, and refuses clients as the other member there does. */
TEST_WITH(a_partition_ends_while_one_starts, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= seeds(9); seed++) {
        struct members *m = balanced(seed, 5);
        members_run(m, 2 * KAP_S);
        members_partition(m, 3);
        members_away(m, KILL, 1, 9 * KAP_S);
        members_run(m, (int64_t)(seed * 11 % 40) * (seed % 3 ? 10 : 500) * KAP_MS);
        members_partition(m, 0);
        members_run(m, 10 * KAP_S);
        assert_true(members_are_whole(m));
        judge(m, "a partition ends while one starts", 0);
    }
}

/* The first message that it hears is addressed to its former process, and so does not tell it that the sender leads. */
TEST_WITH(a_restarted_member_joins_the_leader, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct members *m = balanced(seed, 2 + (int)(seed % 2));
        const int member = members_leader(m);
        members_sim(m)->link.delay_ns = 100 * KAP_MS;
        members_away(m, KILL, member, 2 * KAP_S + (int64_t)seed * 90 * KAP_MS);
        for (int i = 0; i < 300; i++) {
            members_run(m, 10 * KAP_MS);
            assert_false(members_stats(m, member).leads);
        }
        judge(m, "a restarted member joins the leader", 0);
    }
}

/* Only the leader gets these writes of a subscription, so a kill would lose those that it held. */
TEST_WITH(the_start_of_the_other_member_holds_no_write, NULL, count_failures)
{
    struct members *m = cluster_of(1, 2, MEMBERS_SUBSCRIPTION);
    members_feed(m, SOURCES, 200 * KAP_MS, KAP_HOUR);
    const int other = !members_leader(m);
    members_kill(m, other);
    members_run(m, 5 * KAP_S);
    members_start(m, other);
    const size_t logged = members_logged(m, !other);
    members_run(m, 80 * KAP_MS);
    assert_in_range(members_logged(m, !other) - logged, 4, 12);
    judge(m, "the start of the other member", 0);
}

/* Each write comes after a pause. The members that are left accept it at once. */
TEST_WITH(rare_writes_while_one_is_down, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct members *m = cluster_of(seed, 2 + (int)(seed % 4), MEMBERS_BALANCER);
        members_feed(m, 1, 1200 * KAP_MS + (int64_t)seed * 300 * KAP_MS, KAP_HOUR);
        members_run(m, 10 * KAP_S);
        members_away(m, seed <= 4 ? KILL : STOP, (int)(seed / 2 % 2), 75 * KAP_S);
        assert_int_equal(judge(m, "rare writes while one is down", 500 * KAP_MS).refused, 0);
    }
}

/* Its host is overloaded. Only the writes that are sent to it wait for it. */
TEST_WITH(one_is_slow, NULL, count_failures)
{
    struct members *m = balanced(1, 3);
    const int slow = (members_leader(m) + 1) % 3;
    members_run(m, 5 * KAP_S);
    members_lag(m, slow, KAP_S);
    members_run(m, 60 * KAP_S);
    members_lag(m, slow, 0);
    members_run(m, 10 * KAP_S);
    judge(m, "one is slow", 4 * KAP_S);
}

/* A member that clients reach and the others do not continues alone after a minute: that is not tested here. */
TEST_WITH(ten_minutes, NULL, count_failures)
{
    for (enum fault fault = 0; fault < PART; fault++) {
        struct members *m = cluster_of(1, 3, MEMBERS_BALANCER);
        members_feed(m, 4, KAP_S, KAP_HOUR);
        members_run(m, 2 * KAP_S);
        members_away(m, fault, 1, 10 * KAP_MINUTE);
        members_run(m, 5 * KAP_S);
        judge(m, fault_names[fault], 20 * KAP_S);
    }
}

/* Each takes the other for dead, and both are written to: no order holds, but each point counts once in the end. */
TEST_WITH(two_apart, NULL, count_failures)
{
    static const int64_t away_ns[] = { KAP_S, 4 * KAP_S, 20 * KAP_S, 70 * KAP_S };
    for (size_t i = 0; i < KAP_COUNT(away_ns); i++) {
        struct members *m = balanced(i + 1, 2);
        members_run(m, 3 * KAP_S);
        members_away(m, PART, (int)i % 2, away_ns[i]);
        members_run(m, 5 * KAP_S);
        judge_as(m, "two members are apart", 0, false);
    }
}

/* One of two members is cut off from everything for a moment: the other one has all that clients wrote meanwhile. */
TEST_WITH(one_of_two_is_cut_off, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= seeds(30); seed++) {
        struct members *m = balanced(seed, 2);
        members_run(m, 3 * KAP_S);
        for (int i = 0; i < 2; i++) {
            members_away(m, DARK, (int)seed % 2,
                         (int64_t)(seed * 13 % 60 + 1) * 100 * KAP_MS + (int64_t)seed * 7 * KAP_MS);
            members_run(m, 15 * KAP_S);
        }
        judge(m, "one of two is cut off", 0);
    }
}

/* All clients wait for the suspended member until their timeout of 5 s, and the other member then holds their writes.
 * If the leader is suspended, a client may have waited 4 s for the next one before. */
TEST_WITH(one_of_two_is_suspended, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct members *m = cluster_of(seed, 2, MEMBERS_BALANCER);
        members_feed(m, SOURCES, 200 * KAP_MS, KAP_HOUR);
        members_run(m, 3 * KAP_S);
        const bool leads = members_leader(m) == (int)seed % 2;
        members_away(m, PAUSE, (int)seed % 2, 20 * KAP_S);
        members_run(m, 5 * KAP_S);
        judge(m, "one of two is suspended", (leads ? 9 : 8) * KAP_S);
    }
}

/* Two of five members reach only each other. They refuse clients, so their tasks never see data with gaps. */
TEST_WITH(the_smaller_side, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct members *m = balanced(seed, 5);
        members_run(m, 3 * KAP_S);
        members_partition(m, 3U << (seed - 1));
        members_run(m, 20 * KAP_S);
        members_partition(m, 0);
        members_run(m, 5 * KAP_S);
        judge(m, "two of five are parted", 8 * KAP_S);
    }
}

/* A leader commits its last write when it has removed the others from its view. They lack that write, and its next one. */
TEST_WITH(a_write_that_was_committed_alone_keeps_its_place, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct members *m = members_new(seed, &(struct members_options){ .members = 3, .feed = MEMBERS_TELEGRAF });
        members_run(m, 8 * KAP_S);
        const int leader = members_leader(m);
        for (int i = 0; i < 3; i++)
            members_deafen(m, i, i != leader);
        members_partition(m, 1U << leader);
        members_feed(m, SOURCES, KAP_S, KAP_HOUR);
        members_run(m, 5 * KAP_S);
        members_partition(m, 0);
        members_run(m, 5 * KAP_S);
        for (int i = 0; i < 3; i++)
            members_deafen(m, i, false);
        judge(m, "committed alone", 0);
    }
}

/* The follower has appended these writes to a log of its own meanwhile. They come with its merge, where they are marked. */
TEST_WITH(late_writes_of_a_former_follower_are_not_appended, NULL, count_failures)
{
    const struct members_options o = { .members = 3, .feed = MEMBERS_TELEGRAF, .flush_ns = KAP_S };
    struct members *m = members_new(1, &o);
    members_run(m, 8 * KAP_S);
    const int leader = members_leader(m), follower = (leader + 1) % 3;
    for (int i = 0; i < 3; i++)
        members_deafen(m, i, i != follower);
    members_feed(m, SOURCES, KAP_S, KAP_HOUR);
    members_away(m, PART, follower, 12 * KAP_S);
    assert_true(members_logged(m, follower) > 0);
    for (int ms = 0; ms < 5000 && !(members_is_in_view(m, leader) && members_is_in_view(m, follower)); ms++) {
        assert_int_equal(members_logged(m, leader), 0);
        members_run(m, KAP_MS);
    }
    for (int i = 0; i < 3; i++)
        members_deafen(m, i, false);
    judge(m, "late writes", 0);
}

/* The leader of two is half of its view. But its follower and the member that is returning form a larger one, which lacks its writes. */
TEST_WITH(the_leader_is_cut_off_while_a_third_member_returns, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct members *m = balanced(seed, 3);
        const int leader = members_leader(m), third = (leader + 1) % 3;
        members_away(m, PART, third, 6 * KAP_S);
        members_run(m, (int64_t)seed * 50 * KAP_MS);
        for (int i = 1; i < 3; i++)
            members_break_one_way(m, leader, (leader + i) % 3);
        members_run(m, 15 * KAP_S);
        for (int i = 1; i < 3; i++)
            members_break(m, leader, (leader + i) % 3, false);
        judge(m, "cut off while a third member returns", 0);
    }
}

/* The write reaches a follower before that one misses the leader, and no other write follows. */
TEST_WITH(a_write_does_not_wait_for_the_next_one, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct members *m = cluster_of(seed, 2, MEMBERS_SUBSCRIPTION);
        members_partition(m, 1);
        members_feed(m, 1, 100 * KAP_MS, 150 * KAP_MS);
        members_run(m, HANGS_NS);
        assert_int_equal(members_judge_input(m).refused, 0);
        for (int i = 0; i < 2; i++)
            assert_true(members_logged(m, i) > 0);
        members_partition(m, 0);
        members_run(m, 30 * KAP_S);
        assert_true(members_are_united(m));
        members_free(m);
    }
}

/* No client writes, so the leader holds its input for a minute. A later clock would make a `deadman` alert. */
TEST_WITH(a_looped_write_passes_a_held_tick, NULL, count_failures)
{
    struct members *m = cluster_of(1, 2, MEMBERS_SUBSCRIPTION);
    const int leader = members_leader(m);
    members_feed(m, 1, 100 * KAP_MS, KAP_S);
    members_run(m, 2 * KAP_S);
    members_partition(m, 1U << leader);
    members_run(m, 2 * KAP_S);
    const struct members_latest_entry before = members_latest_entry(m, leader);
    members_tick(m, leader, false);
    members_run(m, 3 * KAP_S);
    members_tick(m, leader, true);
    members_run(m, 100 * KAP_MS);
    const struct members_latest_entry looped = members_latest_entry(m, leader);
    assert_int_equal(looped.position_ns, before.position_ns + 1);
    assert_int_equal(looped.clock_ns, before.clock_ns + 1);
    members_partition(m, 0);
    members_run(m, 10 * KAP_S);
    assert_true(members_are_united(m));
    assert_true(members_latest_entry(m, leader).clock_ns > before.clock_ns + KAP_S);
    members_free(m);
}

/* Data from before a suspension do not show that the member has its network now. The other one has had the backlog long ago. */
TEST_WITH(a_suspended_member_holds_its_backlog, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 2; seed++) {
        struct members *m = fed(seed, 2, MEMBERS_SUBSCRIPTION);
        const int member = members_leader(m);
        members_partition(m, 1U << member);
        members_run(m, 2200 * KAP_MS);
        const uint64_t accepted = members_stats(m, member).counted;
        members_away(m, PAUSE, member, 20 * KAP_S);
        members_run(m, KAP_S);
        assert_int_equal(members_stats(m, member).counted, accepted);
        members_partition(m, 0);
        judge(m, "a suspended member holds its backlog", 0);
    }
}

/* The others have sent the events of the backlog that its client repeats. Its connections return 6 s after the suspension. */
TEST_WITH(a_member_that_resumes_without_connections_repeats_nothing, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        const struct members_options o = { .members = seed <= 2 ? 3 : 5, .feed = MEMBERS_TELEGRAF, .flush_ns = KAP_S };
        struct members *m = members_new(seed, &o);
        members_run(m, 8 * KAP_S);
        members_feed(m, SOURCES, KAP_S, KAP_HOUR);
        const int member = (members_leader(m) + (int)seed % 2) % 3;
        members_run(m, 3 * KAP_S);
        members_partition(m, 1U << member);
        members_deafen(m, member, true);
        members_away(m, PAUSE, member, 7 * KAP_S);
        const int repeated = members_judge(m).repeated;
        members_run(m, 1600 * KAP_MS);
        members_deafen(m, member, false);
        members_run(m, 4400 * KAP_MS);
        members_partition(m, 0);
        members_run(m, 5 * KAP_S);
        assert_int_equal(members_judge(m).repeated, repeated);
        judge(m, "a member resumes without connections", 0);
    }
}

/* The leader holds its writes while the follower is silent. The follower reads old entries first, and then its own backlog. */
TEST_WITH(the_backlog_of_a_suspended_follower_comes_last, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct members *m = fed(seed, 2, MEMBERS_SUBSCRIPTION);
        members_run(m, 3 * KAP_S);
        members_away(m, PAUSE, 1 - members_leader(m), 3 * KAP_S + (int64_t)seed * 100 * KAP_MS);
        members_run(m, 3 * KAP_S);
        judge(m, "the backlog of a suspended follower", 0);
    }
}

/* A member that starts finds the one that was cut off first. Their view is larger, but lacks the input of that time. */
TEST_WITH(the_side_with_the_data_continues, NULL, count_failures)
{
    for (int dark = 0; dark < 3; dark++) {
        struct members *m = fed(1, 3, MEMBERS_SUBSCRIPTION);
        const int survivor = (dark + 1) % 3, restarted = (dark + 2) % 3;
        members_run(m, 3 * KAP_S);
        members_cut(m, dark, true);
        members_run(m, 20 * KAP_S);
        members_kill(m, restarted);
        members_run(m, 2 * KAP_S);
        members_partition(m, 1U << survivor);
        members_cut(m, dark, false);
        members_start(m, restarted);
        members_run(m, 2 * KAP_S);
        members_partition(m, 0);
        members_run(m, 5 * KAP_S);
        assert_int_equal(members_leader(m), survivor);
        judge_as(m, "the side with the data continues", 0, false); /* The other side gets old writes in no order. */
    }
}

/* A member that has started apart joins the other one, although only it has had data. The backlog of the other one is in no order. */
TEST_WITH(a_held_backlog_comes_after_the_points_that_are_brought, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct members *m = cluster_of(seed, 2, MEMBERS_SUBSCRIPTION);
        const int leader = members_leader(m);
        members_sim(m)->link.delay_ns = (int64_t)seed * 30 * KAP_MS;
        members_stop(m, !leader);
        members_run(m, KAP_S);
        members_start(m, !leader);
        members_break_one_way(m, leader, !leader);
        members_run(m, KAP_S);
        members_partition(m, 1U << leader);
        members_run(m, 10 * KAP_S);
        members_feed(m, SOURCES, KAP_S, KAP_HOUR);
        members_away(m, PAUSE, leader, 20 * KAP_S);
        members_partition(m, 0);
        members_break(m, leader, !leader, false);
        members_run(m, 5 * KAP_S);
        assert_int_equal(members_leader(m), leader);
        judge(m, "a held backlog and brought points", 0);
    }
}

/* A member that starts joins the leader that was suspended, so the one that has had the data meanwhile is in the smaller view. */
TEST_WITH(a_backlog_waits_for_a_smaller_view_that_is_heard, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct members *m = fed(seed, 3, MEMBERS_SUBSCRIPTION);
        const int leader = members_leader(m), survivor = (leader + 1) % 3, restarted = (leader + 2) % 3;
        members_run(m, 3 * KAP_S);
        members_kill(m, restarted);
        members_run(m, 5 * KAP_S);
        members_break(m, survivor, leader, true);
        members_break(m, survivor, restarted, true);
        for (int i = 0; i < 2; i++) /* After a single longer pause its connections would return at a random time. */
            members_away(m, PAUSE, leader, 3 * KAP_S);
        members_run(m, seed % 2 ? 0 : 1500 * KAP_MS); /* By then it has removed the survivor from its view. */
        members_break(m, survivor, leader, false);
        members_run(m, 100 * KAP_MS); /* The leader has just heard the other view, and has not given up its own yet. */
        members_start(m, restarted);
        members_run(m, 2 * KAP_S);
        members_break(m, survivor, restarted, false);
        members_run(m, 5 * KAP_S);
        assert_int_equal(members_leader(m), leader);
        judge(m, "a backlog and a smaller view", 0);
    }
}

/* The majority is complete a second before the leader hears the member that has had the data. */
TEST_WITH(a_backlog_waits_for_a_member_that_is_heard_late, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= seeds(4); seed++) {
        struct members *m = fed(seed, 3, MEMBERS_SUBSCRIPTION);
        const int leader = members_leader(m), survivor = (leader + 1) % 3, restarted = (leader + 2) % 3;
        members_run(m, 3 * KAP_S);
        members_kill(m, restarted);
        members_run(m, 5 * KAP_S);
        members_break(m, survivor, leader, true);
        members_break(m, survivor, restarted, true);
        for (int i = 0; i < 2; i++)
            members_away(m, PAUSE, leader, 3 * KAP_S);
        members_start(m, restarted);
        members_run(m, KAP_S);
        members_break(m, survivor, leader, false);
        members_break(m, survivor, restarted, false);
        members_run(m, 7 * KAP_S);
        judge(m, "a backlog and a member that is heard late", 0);
    }
}

/* Two members do not reach each other, and all others reach both. */
TEST_WITH(one_broken_connection, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= seeds(12); seed++) {
        struct members *m = balanced(seed, 3 + (int)(seed % 3));
        members_run(m, 3 * KAP_S + (int64_t)seed * 7 * KAP_MS);
        members_break(m, 0, 1, true);
        members_run(m, (int64_t)(seed * 7 % 20 + 1) * KAP_S);
        if (seed % 4 == 0) {
            members_away(m, STOP, 1, 3 * KAP_S);
            members_run(m, 10 * KAP_S);
        }
        members_break(m, 0, 1, false);
        members_run(m, 5 * KAP_S);
        judge(m, "one connection is broken", 8 * KAP_S);
    }
}

/* Neither end of the broken connection knows the process at the other end. */
TEST_WITH(a_restarted_member_joins_through_a_third_one, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct members *m = balanced(seed, 3);
        const int leader = members_leader(m), other = (leader + 1) % 3;
        members_break(m, leader, other, true);
        members_run(m, 3 * KAP_S);
        members_away(m, seed % 2 ? STOP : KILL, other, 2 * KAP_S);
        members_run(m, 3 * KAP_S);
        assert_true(members_are_whole(m));
        judge(m, "a restart beside a broken connection", 8 * KAP_S);
    }
}

/* The member that is killed last has writes that the others lack. It is also started last. */
TEST_WITH(all_are_killed_and_started_in_turn, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct members *m = balanced(seed, 3);
        members_run(m, 3 * KAP_S);
        for (int i = 0; i < 3; i++) {
            members_kill(m, (i + (int)seed) % 3);
            members_run(m, 500 * KAP_MS);
        }
        for (int i = 0; i < 3; i++) {
            members_start(m, (i + (int)seed) % 3);
            members_run(m, KAP_S);
        }
        members_run(m, 5 * KAP_S);
        judge(m, "all are killed and started in turn", 8 * KAP_S);
    }
}

/* After a cut the connections recover one by one, and one direction may do so first. In every other run the member that the
 * former leader does not hear is the next leader. */
TEST_WITH(a_former_leader_hears_only_a_follower_of_the_next, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 8; seed++) {
        struct members *m = balanced(seed, 3);
        const int former = members_leader(m), unheard = (former + 1 + (int)seed % 2) % 3, heard = 3 - former - unheard;
        members_run(m, 3 * KAP_S);
        members_partition(m, 1U << former);
        members_run(m, 3800 * KAP_MS);
        members_partition(m, 0);
        members_break(m, former, unheard, true);
        members_break_one_way(m, former, heard);
        members_run(m, 4 * KAP_S);
        members_break(m, former, unheard, false);
        members_break(m, former, heard, false);
        members_run(m, 5 * KAP_S);
        judge(m, "a former leader hears only a follower of the next", 8 * KAP_S);
    }
}

/* The leader is back when most members have answered the next one's claim. The last member hears the leader first, and stays with it. */
TEST_WITH(the_leader_returns_during_a_claim, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= seeds(6); seed++) {
        struct members *m = fed(seed, 5, seed % 2 ? MEMBERS_SUBSCRIPTION : MEMBERS_BALANCER);
        members_run(m, 3 * KAP_S + (int64_t)seed * 7 * KAP_MS);
        assert_int_equal(members_leader(m), 0);
        members_partition(m, 1);
        members_run(m, 3700 * KAP_MS);
        for (int i = 1; i < 4; i++)
            members_stall(m, i, 4, 900 * KAP_MS);
        members_run(m, 400 * KAP_MS);
        members_partition(m, 0);
        members_run(m, 2 * KAP_S);
        assert_true(members_are_united(m));
        judge(m, "the leader returns during a claim", 7 * KAP_S);
    }
}

/* A partition ends, and the leader of the smaller side hears of the larger one before its follower does. */
TEST_WITH(a_follower_joins_the_view_that_its_leader_has_joined, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= seeds(4); seed++) {
        struct members *m = fed(seed, 5, MEMBERS_SUBSCRIPTION);
        members_partition(m, 3);
        members_run(m, 6 * KAP_S);
        for (int i = 0; i < 3; i++) { /* The view of the smaller side gets the higher number. */
            members_away(m, STOP, 1, KAP_S);
            members_run(m, 3 * KAP_S + (int64_t)seed * 7 * KAP_MS);
        }
        for (int i = 0; i < 5; i++)
            if (i != 1)
                members_stall(m, i, 1, 1200 * KAP_MS);
        members_partition(m, 0);
        members_run(m, 2500 * KAP_MS);
        assert_true(members_are_united(m));
        judge_as(m, "a follower joins after its leader", 0, false);
    }
}

/* It hears the other view shortly before it stops listening. With its old rows it would queue notifications, as for a silence that has ended. */
TEST_WITH(a_leader_that_gives_way_decides_nothing, NULL, count_failures)
{
    struct members *m = balanced(1, 3);
    const int leader = members_leader(m);
    int decides_ms = 0;
    members_run(m, 3 * KAP_S);
    members_partition(m, 1U << leader);
    members_away(m, PAUSE, leader, 4900 * KAP_MS);
    members_run(m, 850 * KAP_MS);
    members_partition(m, 0);
    for (int ms = 0; ms < 2000; ms++) {
        members_run(m, KAP_MS);
        decides_ms += members_decides(m, leader);
    }
    judge(m, "a leader gives way", 0);
    assert_int_equal(decides_ms, 0);
}

/* In different parts of the world. */
TEST_WITH(far_apart, NULL, count_failures)
{
    static const int64_t ways[] = { 40 * KAP_MS, 150 * KAP_MS, 250 * KAP_MS };
    for (size_t i = 0; i < KAP_COUNT(ways); i++) {
        struct members *m = balanced(i + 1, 3);
        members_sim(m)->link.delay_ns = ways[i];
        members_run(m, 10 * KAP_S);
        members_away(m, KILL, (int)i % 2, 3 * KAP_S);
        members_run(m, 10 * KAP_S);
        judge(m, "far apart", 5 * KAP_S);
    }
}

/* ---- each member is sent all ---- */

/* The log has the write already when it reaches most members, and no other write follows soon. */
TEST_WITH(each_member_answers_at_once, NULL, count_failures)
{
    struct members *m = cluster_of(1, 3, MEMBERS_SUBSCRIPTION);
    members_feed(m, 1, 700 * KAP_MS, KAP_HOUR);
    members_run(m, 30 * KAP_S);
    assert_in_range(judge(m, "each member answers at once", 0).slowest_ns, 1, 50 * KAP_MS);
}

TEST_WITH(kept_and_sent_again, NULL, count_failures)
{
    static const int64_t away_ns[] = { 300 * KAP_MS, 3 * KAP_S, 13 * KAP_S, 45 * KAP_S };
    for (size_t i = 0; i < KAP_COUNT(away_ns); i++) {
        for (enum fault fault = 0; fault < PART; fault++) {
            struct members *m = fed(i + 1, 3, MEMBERS_TELEGRAF);
            members_run(m, 17 * KAP_S);
            members_away(m, fault, (int)i % 3, away_ns[i]);
            members_run(m, 3 * KAP_S);
            members_away(m, KILL, (int)(i + 1) % 3, away_ns[i]);
            judge(m, fault_names[fault], 80 * KAP_S);
        }
    }
}

/* Old writes come late and in no order. */
TEST_WITH(subscribed, NULL, count_failures)
{
    for (uint64_t i = 0; i < 4; i++) {
        for (enum fault fault = 0; fault < PART; fault++) {
            struct members *m = fed(i + 1, 3, MEMBERS_SUBSCRIPTION);
            const bool leads = i % 2;
            members_run(m, 5 * KAP_S);
            members_away(m, fault, (members_leader(m) + !leads) % 3, i < 2 ? 10 * KAP_S : 45 * KAP_S);
            members_run(m, 5 * KAP_S);
            judge(m, fault_names[fault], leads && fault >= PAUSE ? HANGS_NS : KAP_S);
        }
    }
}

/* Both members hold their first writes of the partition, and append them at once. */
TEST_WITH(the_half_that_has_missed_a_write_loses, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= seeds(24); seed++) {
        struct members *m = cluster_of(seed, 2, MEMBERS_SUBSCRIPTION);
        const int unfed = (int)seed % 2;
        members_feed(m, 1, KAP_S, KAP_HOUR);
        members_run(m, 15200 * KAP_MS);
        members_partition(m, 1);
        members_deafen(m, unfed, true);
        members_run(m, KAP_S);
        members_deafen(m, unfed, false);
        members_run(m, 3900 * KAP_MS + (int64_t)(seed / 2 % 12) * 400 * KAP_MS);
        members_partition(m, 0);
        members_run(m, 5 * KAP_S);
        failures += members_leader(m) == unfed;
        judge_as(m, "one half has missed a write", 0, false);
    }
}

/* Both sides get a write in each second. */
TEST_WITH(one_member_with_most_points_wins_against_two, NULL, count_failures)
{
    for (int alone = 0; alone < 3; alone++) {
        struct members *m = cluster_of(1, 3, MEMBERS_SUBSCRIPTION);
        members_feed_locally(m, alone, 0, 200 * KAP_MS);
        members_feed_locally(m, (alone + 1) % 3, 1, KAP_S);
        members_run(m, 3 * KAP_S);
        members_away(m, PART, alone, 20 * KAP_S);
        members_run(m, 5 * KAP_S);
        assert_int_equal(members_leader(m), alone);
        judge(m, "one member has most points", 0);
    }
}

static void part_in_three(struct members *m, bool is_parted)
{
    static const int side_of[] = { 0, 1, 1, 2, 2, 2 };
    for (int a = 0; a < (int)KAP_COUNT(side_of); a++)
        for (int b = 0; b < a; b++)
            members_break(m, a, b, is_parted && side_of[a] != side_of[b]);
}

/* By size the third side is stronger than the second, and that one than the first. The first has clearly more points than the third. */
TEST_WITH(three_views_unite_if_none_is_the_strongest, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct members *m = cluster_of(seed, 6, MEMBERS_SUBSCRIPTION);
        part_in_three(m, true);
        members_feed_locally(m, 0, 0, KAP_S / 7);
        members_feed_locally(m, 1, 1, KAP_S / 6);
        members_feed_locally(m, 3, 2, KAP_S / 5);
        members_run(m, 20 * KAP_S);
        part_in_three(m, false);
        members_run(m, 3 * KAP_S);
        assert_true(members_are_united(m));
        judge_as(m, "three sides", 0, false);
    }
}

/* The leader has the backlog of its subscription in no order, and would soon append it. The followers have it in order. */
TEST_WITH(followers_answer_at_once_after_a_cut, NULL, count_failures)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct members *m = cluster_of(seed, 3, MEMBERS_SUBSCRIPTION);
        const int leader = members_leader(m);
        members_feed(m, 1, 450 * KAP_MS, KAP_HOUR);
        members_run(m, 9 * KAP_S + (int64_t)seed * 45 * KAP_MS);
        members_partition(m, 1U << leader);
        members_away(m, DARK, leader, KAP_S);
        members_run(m, 2500 * KAP_MS);
        members_partition(m, 0);
        judge(m, "late connections", 0);
    }
}

/* ---- the clock ---- */

/* Sets all clocks, and runs. Returns by how many seconds the latest entry is then ahead of the true time. */
static struct members_latest_entry set_clocks(struct members *m, int64_t ahead_s, int64_t for_s)
{
    for (int i = 0; i < 3; i++)
        sim_set_wall_offset(members_sim(m), i, ahead_s * KAP_S);
    members_run(m, for_s * KAP_S);
    const struct members_latest_entry e = members_latest_entry(m, (members_leader(m) + 1) % 3);
    const int64_t before_ns = SIM_EPOCH_NS + members_sim(m)->now_ns - KAP_S / 2;
    return (struct members_latest_entry){ (e.position_ns - before_ns) / KAP_S, (e.clock_ns - before_ns) / KAP_S };
}

TEST_WITH(a_step_of_the_clock_applies_at_once, NULL, count_failures)
{
    static const int64_t ahead_s[] = { 50, 45, 0 };
    struct members *m = balanced(1, 3);
    for (size_t i = 0; i < KAP_COUNT(ahead_s); i++)
        assert_int_equal(set_clocks(m, ahead_s[i], 1).clock_ns, ahead_s[i]);
    assert_true(set_clocks(m, -7200, 1).clock_ns < -7000);
    assert_int_equal(set_clocks(m, 0, 1).clock_ns, 0);
    judge(m, "steps of the clock", 50 * KAP_MS);
}

TEST_WITH(positions_follow_a_leap_only_when_it_has_lasted, NULL, count_failures)
{
    struct members *m = balanced(1, 3);
    assert_int_equal(set_clocks(m, 7200, 50).position_ns, 0);
    assert_int_equal(set_clocks(m, 0, 1).position_ns, 0);
    assert_int_equal(set_clocks(m, 7200, 50).clock_ns, 0);
    assert_int_equal(set_clocks(m, 7200, 12).clock_ns, 7200);
    judge(m, "a leap of the clock", 50 * KAP_MS);
}

/* Each member leads in its turn. The cluster's clock follows a new leader's gradually. */
TEST_WITH(clocks_differ, NULL, count_failures)
{
    static const int64_t offsets_ns[] = { 0, 20 * KAP_S, -25 * KAP_S };
    for (enum fault fault = KILL; fault < FAULT_KINDS; fault++) {
        struct members *m = balanced(1, 3);
        for (int i = 0; i < 3; i++)
            sim_set_wall_offset(members_sim(m), (members_leader(m) + i) % 3, offsets_ns[i]);
        for (int i = 0; i < 4; i++) {
            members_run(m, 10 * KAP_S);
            members_away(m, fault, members_leader(m), 6 * KAP_S);
        }
        const struct members_input_verdict v = judge(m, fault_names[fault], 0);
        assert_int_equal(v.clock_back, 0);
        assert_in_range(v.jump_ns, 0, 200 * KAP_MS); /* An entry that is read late looks like a small jump. */
    }
}

/* ---- tasks that do not keep up ---- */

/* Writes wait, so that the slow member misses nothing. */
TEST_WITH(a_full_reader_slows_the_writes, NULL, count_failures)
{
    for (int after_leader = 0; after_leader < 2; after_leader++) {
        struct members *m = fed(1, 3, MEMBERS_SUBSCRIPTION);
        const int slow = (members_leader(m) + after_leader) % 3;
        members_slow_reader(m, slow, 60 * KAP_MS);
        members_run(m, 20 * KAP_S);
        members_slow_reader(m, slow, 0);
        const struct members_input_verdict v = judge(m, "a slow reader", 0);
        print_message("a slow %s: %d of %d points waited, at most %zu entries queued\n",
                      after_leader ? "follower" : "leader", v.waited, v.points, v.queued);
        assert_true(v.waited > 0);
        assert_int_equal(v.dropped, 0);
    }
}

TEST_WITH(a_stuck_reader_does_not_stop_the_others, NULL, count_failures)
{
    for (int after_leader = 0; after_leader < 2; after_leader++) {
        struct members *m = fed(1, 3, MEMBERS_SUBSCRIPTION);
        const int stuck = (members_leader(m) + after_leader) % 3;
        members_slow_reader(m, stuck, KAP_HOUR);
        members_run(m, 40 * KAP_S);
        members_slow_reader(m, stuck, 0);
        members_run(m, 5 * KAP_S);
        assert_true(judge(m, "a stuck reader", HANGS_NS).dropped > 0);
    }
}

/* No member has room, so clients keep their points. */
TEST_WITH(all_readers_are_stuck, NULL, count_failures)
{
    struct members *m = balanced(1, 3);
    for (int i = 0; i < 3; i++)
        members_slow_reader(m, i, KAP_HOUR);
    members_run(m, 60 * KAP_S);
    for (int i = 0; i < 3; i++)
        members_slow_reader(m, i, 0);
    const struct members_input_verdict v = judge(m, "all readers are stuck", 0);
    assert_true(v.refused > 0);
    assert_int_equal(v.dropped, 0);
}

/* ---- random runs ---- */

struct leader_count {
    struct members *m;
    int members, leaders;
};

static void count_leaders(void *leader_count)
{
    struct leader_count *c = leader_count;
    int leaders = 0;
    for (int i = 0; i < c->members; i++)
        leaders += members_stats(c->m, i).leads;
    c->leaders = KAP_MAX(c->leaders, leaders);
}

/* A member that clients reach and no other member does continues alone when the others seem to be gone. If not all
 * of them were well at that moment it cannot know this: then, as with two members, each point counts once, in no
 * order. The same applies when no member without a fault is left, or when faults overlap for so long that a missed member no longer
 * counts. */
static void run(uint64_t seed)
{
    static const int64_t longest[] = { KAP_S, 7 * KAP_S, 30 * KAP_S };
    bool in_order = true;
    int64_t well_at = 0;
    int away_of_two = -1; /* the member that the previous fault has cut off from a view of two */
    struct kap_random random;
    kap_random_seed(&random, seed);
    const int members = 3 + (int)kap_random_below(&random, 3);
    struct members *m = balanced(seed, members);
    for (uint64_t n = 3 + kap_random_below(&random, 6); n > 0; n--) {
        const enum fault fault = (enum fault)kap_random_below(&random, FAULT_KINDS);
        const int member = (int)kap_random_below(&random, 3);
        members_run(m, (int64_t)kap_random_below(&random, 3 * KAP_S));
        bool is_last = true;
        for (int i = 0; i < members; i++)
            is_last &= i == member || members_seeks(m, i);
        if (fault == KILL && is_last)
            continue;
        const bool is_one_of_two = members == 3 && members_view(m) == 2 && members_is_in_view(m, member);
        /* Two views of one member each remain. Both take writes, as the sides of a partition do. */
        const bool leaves_halves = (fault == KILL || fault == STOP) && is_one_of_two && members_have_other_view(m);
        /* It has answered writes while it reached neither of the others. They get these only when it has restarted. */
        const bool has_only_copy = fault == KILL && is_one_of_two && away_of_two >= 0 &&
                                   (away_of_two != member || !members_are_linked(m));
        away_of_two = is_one_of_two && fault == DARK ? member : -1;
        const bool are_well = members_are_whole(m) && members_are_linked(m);
        well_at = are_well ? members_sim(m)->now_ns : well_at;
        in_order &= members_sim(m)->now_ns - well_at < KAP_CUT_OFF_NS;
        in_order = in_order && !is_last && !leaves_halves && !has_only_copy && (fault != PART || are_well);
        const int64_t away_ns = (int64_t)kap_random_below(&random, (uint64_t)longest[kap_random_below(&random, 3)]);
        /* Two halves also remain if the survivors of a kill have not reconnected after an earlier fault, and both lead. */
        struct leader_count survivors = { m, members, 0 };
        for (int64_t ns = 0; fault == KILL && members == 3 && !members_are_linked(m) && ns < away_ns;
             ns += 100 * KAP_MS)
            sim_at(members_sim(m), members_sim(m)->now_ns + ns, count_leaders, &survivors);
        members_away(m, fault, member, away_ns);
        in_order &= survivors.leaders < 2;
    }
    judge_as(m, "a random run", 0, in_order);
}

/* Each member is suspended or cut off at random, whatever the others do, as on overloaded hosts. */
static void stall_for(struct members *m, int members, enum fault fault, int64_t for_ns)
{
    static const int64_t longest_ns[] = { KAP_S, 5 * KAP_S, 12 * KAP_S };
    void (*const set_away)(struct members *, int, bool) = fault == PAUSE ? members_freeze : members_cut;
    int64_t changes_at[MEMBERS_MAX] = { 0 };
    bool is_away[MEMBERS_MAX] = { false };
    for (int64_t now = 0; now < for_ns; now += 20 * KAP_MS) {
        for (int i = 0; i < members; i++) {
            if (now < changes_at[i])
                continue;
            is_away[i] = !is_away[i];
            set_away(m, i, is_away[i]);
            const int64_t most_ns = longest_ns[kap_random_below(members_random(m), KAP_COUNT(longest_ns))];
            changes_at[i] = now + (int64_t)kap_random_below(members_random(m), (uint64_t)most_ns);
        }
        members_run(m, 20 * KAP_MS);
    }
    for (int i = 0; i < members; i++)
        set_away(m, i, false);
}

/* No order holds. But no process ends, and members are apart for less than the 30 s that a merge covers, so each point counts once. */
static void stall(uint64_t seed)
{
    const int members = 2 + (int)(seed / 2 % 3);
    struct members *m = cluster_of(seed, members, MEMBERS_BALANCER);
    members_feed(m, 4, KAP_S, KAP_HOUR);
    for (int round = 0; round < 3; round++) {
        stall_for(m, members, seed % 2 ? PAUSE : DARK, 24 * KAP_S);
        members_run(m, 8 * KAP_S);
    }
    judge_as(m, "random stalls", 0, false);
}

static void for_each_seed(void (*play)(uint64_t seed))
{
    const char *number = getenv("KAP_SEEDS");
    const uint64_t seed = getenv("KAP_SEED") ? sim_seed() : 1, n = number ? strtoull(number, NULL, 10) : 20;
    for (uint64_t i = 0; i < n; i++)
        play(seed + i);
}

/* A member joins a leader that stops, commits two writes alone, and leaves that view before it has merged. */
TEST_WITH(a_write_whose_entry_is_skipped_is_not_confirmed, NULL, count_failures)
{
    run(2083696387);
}

/* A leader joins another view and is handed its lead, while its former follower is suspended. */
TEST_WITH(a_follower_notices_that_its_leader_leads_another_view, NULL, count_failures)
{
    stall(27010227);
}

TEST_WITH(each_point_counts_once_if_the_survivors_of_a_kill_are_parted, NULL, count_failures)
{
    run(27010837);
}

TEST_WITH(random_runs, NULL, count_failures)
{
    for_each_seed(run);
}

TEST_WITH(random_stalls, NULL, count_failures)
{
    for_each_seed(stall);
}

/* Four of seven members were stopped long ago, and their machines are gone. */
TEST(former_members_do_not_count_again_after_a_rolling_restart)
{
    struct members *m = balanced(1, 7);
    for (int former = 3; former < 7; former++) {
        members_stop(m, former);
        members_run(m, 3 * KAP_S);
        members_vanish(m, former);
    }
    members_run(m, KAP_CUT_OFF_NS);
    for (int i = 0; i < 3; i++) {
        members_away(m, STOP, i, KAP_S);
        members_run(m, 5 * KAP_S);
    }
    const int refused = members_judge_input(m).refused;
    members_run(m, KAP_CUT_OFF_NS);
    const struct members_input_verdict v = members_judge_input(m);
    members_end_feed(m);
    members_run(m, KAP_S); /* Each source frees itself at its next point. */
    members_free(m);
    assert_int_equal(v.refused, refused);
    assert_true(v.longest_ns < HANGS_NS);
}

int main(int argc, char **argv)
{
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return run_all_tests(NULL, NULL);
}
