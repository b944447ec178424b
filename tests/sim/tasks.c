/* Members run real tasks under faults. Each replica raises only events of an undisturbed server, and the endpoint gets all of these,
 * once and in order. */
#include "members.h"

#include "base/memory/mem.h"
#include "../unit/test.h"
#include <stdarg.h>
#include <stdlib.h>

enum { HOSTS = 3, FEEDS = MEMBERS_BALANCER + 1 };

static int64_t up_to(struct kap_random *r, int64_t most)
{
    return (int64_t)kap_random_below(r, (uint64_t)most);
}

static bool becomes_whole(struct members *m)
{
    const int64_t until_ns = members_sim(m)->now_ns + 30 * KAP_S;
    while (!members_are_whole(m) && members_sim(m)->now_ns < until_ns)
        members_run(m, 20 * KAP_MS);
    return members_are_whole(m);
}

static void restart_all(struct members *m, int members, struct kap_random *r)
{
    const int first = (int)up_to(r, members);
    for (int i = 0; i < members; i++)
        for (members_stop(m, i); members_is_up(m, i);)
            members_run(m, 1 + up_to(r, KAP_S));
    for (int i = 0; i < members; i++) {
        members_start(m, (first + i) % members);
        members_run(m, up_to(r, 200 * KAP_MS));
    }
}

/* One member at a time has a fault, and it is the leader in most cases. Faults that overlap can change the order of the points,
 * and with it the right events: input.c has these. False: the cluster has not recovered. */
static bool disturb(struct members *m, const struct members_options *o, struct kap_random *r)
{
    static const int64_t longest_ns[] = { KAP_S, 7 * KAP_S, 15 * KAP_S };
    /* Each of two parted members behind a balancer gets half of the points. The verdict knows only one partition. */
    bool may_part = o->members > 2 || o->feed != MEMBERS_BALANCER;
    for (int64_t left = 3 + up_to(r, 4); left > 0; left--) {
        members_run(m, up_to(r, 4 * KAP_S));
        if (!becomes_whole(m))
            return false;
        if (o->feed != MEMBERS_SUBSCRIPTION && up_to(r, 10) == 0) { /* A subscription would not repeat its points. */
            restart_all(m, o->members, r);
            continue;
        }
        const enum fault fault = (enum fault)up_to(r, may_part ? FAULT_KINDS : PART);
        const int member = up_to(r, 2) ? members_leader(m) : (int)up_to(r, o->members);
        may_part &= fault != PART;
        members_away(m, fault, member, up_to(r, longest_ns[up_to(r, KAP_COUNT(longest_ns))]));
        if (fault >= PAUSE)
            members_run(m, MEMBERS_RETURN_NS);
    }
    return becomes_whole(m);
}

static bool run(uint64_t seed, bool verbose)
{
    struct kap_random r;
    kap_random_seed(&r, seed);
    const struct members_options o = { .real_tasks = true,
                                       .feed = (enum members_feed)(seed % FEEDS),
                                       .members = 2 + (int)up_to(&r, 4),
                                       .gone_ns = 100 * KAP_MS,
                                       .slow_states = seed % 4 == 0 };
    struct members *m = members_new(seed, &o);
    members_sim(m)->only = verbose ? getenv("KAP_ONLY") : NULL; /* "51/" prints the events of alert 5 for host 1 */
    members_sim(m)->silent = !verbose;
    members_run(m, 8 * KAP_S);
    members_feed(m, HOSTS, KAP_S, KAP_HOUR);
    members_run(m, 3 * KAP_S);
    const bool has_recovered = disturb(m, &o, &r);
    members_run(m, 5 * KAP_S);
    members_end_feed(m);
    members_run(m, 12 * KAP_S);
    const struct members_verdict v = members_judge(m);
    const bool ok = has_recovered && members_count_once(&v.input) && !v.input.disorder && v.events > v.input.points &&
                    !v.wrong && !v.lost && !v.twice && !v.disorder && !v.stale && !v.differ;
    if (!ok || verbose)
        print_message(
            "run %llu: %d members, %d points (%d missing, %d out of order), %d events, %d wrong, %d lost, %d twice, "
            "%d out of order, %d stale, %d states differ\n",
            (unsigned long long)seed, o.members, v.input.points, v.input.missing, v.input.disorder, v.events, v.wrong,
            v.lost, v.twice, v.disorder, v.stale, v.differ);
    if (!ok && verbose)
        members_report(m);
    members_free(m);
    return ok;
}

TEST(random_runs)
{
    const char *number = getenv("KAP_SEEDS");
    const uint64_t seed = getenv("KAP_SEED") ? sim_seed() : 1, n = number ? strtoull(number, NULL, 10) : 20;
    int failed = 0;
    for (uint64_t i = 0; i < n; i++)
        failed += !run(seed + i, n == 1);
    assert_int_equal(failed, 0);
}

/* A member takes a state just before a partition. The first window that it judges has raised an event on the other side already. */
TEST(a_window_that_is_brought_does_not_follow_its_own_event)
{
    assert_true(run(27200604, false));
}

/* The losing side of a partition has sent the events of a point that the winner gets only with the merge. */
TEST(a_brought_point_does_not_repeat_its_event)
{
    assert_true(run(29542499, false));
}

/* Two members have a connection again just before the follower would lead alone, and between two heartbeats. */
TEST(members_hear_each_other_soon_after_a_cut)
{
    assert_true(run(29218049, false));
}

/* The entries of its backlog are later than those of the other side's events, and its tasks read them after it has joined. */
TEST(a_member_that_was_apart_repeats_no_alert_of_its_backlog)
{
    const struct members_options o = { .real_tasks = true, .feed = MEMBERS_TELEGRAF, .members = 3, .flush_ns = KAP_S };
    struct members *m = members_new(1, &o);
    members_run(m, 8 * KAP_S);
    const int apart = (members_leader(m) + 1) % 3;
    members_feed(m, HOSTS, KAP_S, KAP_HOUR);
    members_run(m, 3 * KAP_S);
    members_deafen(m, apart, true);
    members_partition(m, 1U << apart);
    members_run(m, 20 * KAP_S);
    members_slow_reader(m, apart, KAP_MINUTE);
    members_deafen(m, apart, false);
    members_run(m, 5 * KAP_S);
    members_partition(m, 0);
    for (int ms = 0; ms < 10000 && !members_are_united(m); ms++)
        members_run(m, KAP_MS);
    assert_true(members_are_united(m));
    members_slow_reader(m, apart, 0);
    members_run(m, 5 * KAP_S);
    members_end_feed(m);
    members_run(m, 12 * KAP_S);
    const struct members_verdict v = members_judge(m);
    members_free(m);
    assert_int_equal(v.twice + v.disorder, 0);
    assert_int_equal(v.lost + v.stale, 0);
}

/* The agent of the member that is cut off writes in more seconds than all other hosts do, but fewer points. */
TEST(the_losing_side_brings_points_and_no_false_alert)
{
    for (int i = 0; i < 8; i++) {
        const struct members_options o = { .real_tasks = true, .feed = MEMBERS_SUBSCRIPTION, .members = 2 + i % 2 };
        struct members *m = members_new((uint64_t)i + 1, &o);
        members_run(m, 8 * KAP_S);
        const int apart = (members_leader(m) + i / 2 % 2) % o.members;
        for (int k = 0; k < o.members; k++)
            members_deafen(m, k, k == apart);
        members_feed(m, 9, 4 * KAP_S, KAP_HOUR);
        members_feed_locally(m, apart, 9, KAP_S);
        members_run(m, 5500 * KAP_MS);
        members_cut(m, apart, true);
        members_run(m, 10 * KAP_S);
        members_raise_false(m, apart, 200);
        members_run(m, (i < 4 ? 10 : 70) * KAP_S);
        members_cut(m, apart, false);
        members_raise_false(m, apart, 201);
        members_run(m, 8 * KAP_S);
        members_end_feed(m);
        members_run(m, 12 * KAP_S);
        const struct members_verdict v = members_judge(m);
        const int leader = members_leader(m);
        members_free(m);
        assert_int_not_equal(leader, apart);
        assert_true(members_count_once(&v.input));
        assert_int_equal(v.wrong_sent, 0);
        assert_int_equal(v.lost + v.stale + v.differ, 0);
        assert_int_equal(v.twice + v.disorder, 0);
    }
}

int main(int argc, char **argv)
{
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return run_all_tests(NULL, NULL);
}
