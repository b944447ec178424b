/* Members behind a balancer count each point once and in order, whatever happens to one of them after the other. */
#include "feed.h"

#include "base/random.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

struct fault {
    const char *name;
    void (*begin)(struct feed *f, int member), (*end)(struct feed *f, int member);
};
static const struct fault faults[] = {
    { "kill", feed_kill, feed_start },   { "stop", feed_stop, feed_start },  { "pause", feed_pause, feed_resume },
    { "cut off", feed_dark, feed_heal }, { "parted", feed_part, feed_heal },
};
enum { KILL, STOP, PAUSE, DARK, PART, FAULTS };

static bool is_right(const struct feed_verdict *v)
{
    return v->points > 20 && !v->missing && !v->twice && !v->disorder;
}

static void judge(struct feed *f, const char *name, int64_t longest_ns)
{
    const struct feed_verdict v = feed_judge(f);
    print_message("%-34s %5d points, %d missing, %d twice, %d out of order, %d states taken, longest %lld ms\n", name,
                  v.points, v.missing, v.twice, v.disorder, v.taken, (long long)(v.longest_ns / KAP_MS));
    const bool ok = is_right(&v) && v.longest_ns <= longest_ns;
    if (!ok)
        feed_report(f);
    feed_free(f);
    assert_true(ok);
}

static void calm(void **state)
{
    struct feed *f = feed_new(1, 3, FEED_BALANCER);
    feed_run(f, 20 * KAP_S);
    judge(f, "calm", 50 * KAP_MS);
}

static void rolling(const char *name, int fault, int64_t away_ns, int64_t longest_ns)
{
    struct feed *f = feed_new(1, 3, FEED_BALANCER);
    for (int i = 0; i < 6; i++) {
        feed_run(f, 2 * KAP_S);
        faults[fault].begin(f, i % 3);
        feed_run(f, away_ns);
        faults[fault].end(f, i % 3);
    }
    judge(f, name, longest_ns);
}

static void stops(void **state)
{
    rolling("each stops, one after the other", STOP, 300 * KAP_MS, KAP_S);
    rolling("each stops for 10 s", STOP, 10 * KAP_S, KAP_S);
}

static void kills(void **state)
{
    rolling("each is killed, away for 0.1 s", KILL, 100 * KAP_MS, KAP_S);
    rolling("each is killed, away for 8 s", KILL, 8 * KAP_S, KAP_S);
}

static void pauses(void **state)
{
    rolling("each stands still for 1 s", PAUSE, KAP_S, 7 * KAP_S);
    rolling("each stands still for 3 s", PAUSE, 3 * KAP_S, 7 * KAP_S);
    rolling("each stands still for 20 s", PAUSE, 20 * KAP_S, 20 * KAP_S);
}

static void cuts(void **state)
{
    rolling("each is cut off for 1 s", DARK, KAP_S, 7 * KAP_S);
    rolling("each is cut off for 4 s", DARK, 4 * KAP_S, 20 * KAP_S);
    rolling("each is cut off for 15 s", DARK, 15 * KAP_S, 20 * KAP_S);
    rolling("each is parted for 15 s", PART, 15 * KAP_S, 20 * KAP_S);
}

/* It had a write that the other one, whose state it takes, still lacks. */
static void one_after_the_other(void **state)
{
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct feed *f = feed_new(seed, 5, FEED_BALANCER);
        feed_run(f, 2 * KAP_S);
        feed_part(f, 0);
        feed_run(f, 560 * KAP_MS);
        feed_heal(f, 0);
        feed_run(f, 30 * KAP_MS);
        feed_pause(f, 1);
        feed_run(f, 680 * KAP_MS);
        feed_resume(f, 1);
        const struct feed_verdict v = feed_judge(f);
        if (!is_right(&v))
            feed_report(f);
        feed_free(f);
        assert_true(is_right(&v));
    }
}

/* The restarted member knows only from others that the returning one is behind. It has not continued without it. */
static void one_returns_while_another_starts(void **state)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct feed *f = feed_new(seed, 5, FEED_BALANCER);
        feed_run(f, 2 * KAP_S);
        feed_kill(f, 2);
        feed_run(f, 8 * KAP_S);
        feed_dark(f, 4);
        feed_run(f, 9 * KAP_S);
        feed_start(f, 2);
        feed_run(f, (int64_t)(seed % 40) * 10 * KAP_MS);
        feed_heal(f, 4);
        feed_run(f, 5 * KAP_S);
        const struct feed_verdict v = feed_judge(f);
        if (!is_right(&v))
            feed_report(f);
        feed_free(f);
        assert_true(is_right(&v));
    }
}

/* A member starts on the smaller side, and refuses clients as the other member there does. */
static void a_partition_ends_while_one_starts(void **state)
{
    for (uint64_t seed = 1; seed <= 120; seed++) {
        struct feed *f = feed_new(seed, 5, FEED_BALANCER);
        feed_run(f, 2 * KAP_S);
        feed_split(f, 2);
        feed_kill(f, 1);
        feed_run(f, 9 * KAP_S);
        feed_start(f, 1);
        feed_run(f, (int64_t)(seed % 40) * (seed <= 80 ? 10 : 500) * KAP_MS);
        feed_heal(f, 0);
        feed_heal(f, 1);
        feed_run(f, 10 * KAP_S);
        const bool is_whole = feed_is_whole(f);
        const struct feed_verdict v = feed_judge(f);
        const bool ok = is_whole && is_right(&v);
        if (!ok)
            feed_report(f);
        feed_free(f);
        assert_true(ok);
    }
}

/* Each write comes after a pause. The members that are left accept it at once. */
static void rare_writes_while_one_is_down(void **state)
{
    for (uint64_t seed = 1; seed <= 16; seed++) {
        struct feed *f = feed_new(seed, 2 + (int)(seed % 4), FEED_BALANCER);
        const struct fault *fault = &faults[seed <= 8 ? KILL : STOP];
        feed_run(f, 2 * KAP_S);
        feed_every(f, 1200 * KAP_MS + (int64_t)seed * 300 * KAP_MS);
        feed_run(f, 10 * KAP_S);
        fault->begin(f, 1);
        const int before = feed_refused(f);
        feed_run(f, 75 * KAP_S);
        assert_int_equal(feed_refused(f), before);
        fault->end(f, 1);
        judge(f, "rare writes while one is down", 500 * KAP_MS);
    }
}

/* Others wait for it now and then only. */
static void one_is_slow(void **state)
{
    struct feed *f = feed_new(1, 3, FEED_BALANCER);
    feed_run(f, 5 * KAP_S);
    feed_slow(f, 1, 2 * KAP_S);
    feed_run(f, 120 * KAP_S);
    feed_slow(f, 1, 0);
    feed_run(f, 40 * KAP_S);
    const struct feed_verdict v = feed_judge(f);
    print_message("one is slow for two minutes: %d of %d points waited, at most %lld ms\n", v.waited, v.points,
                  (long long)(v.longest_ns / KAP_MS));
    if (!is_right(&v) || v.waited > 200)
        feed_report(f);
    feed_free(f);
    assert_true(is_right(&v));
    assert_in_range(v.waited, 0, 200);
}

/* A member that clients reach and the others do not continues alone after a minute: that is not tested here. */
static void ten_minutes(void **state)
{
    for (int fault = 0; fault < PART; fault++) {
        struct feed *f = feed_new(1, 3, FEED_BALANCER);
        feed_run(f, 2 * KAP_S);
        faults[fault].begin(f, 1);
        feed_run(f, 600 * KAP_S);
        faults[fault].end(f, 1);
        feed_run(f, 5 * KAP_S);
        judge(f, faults[fault].name, 20 * KAP_S);
    }
}

/* Each takes the other for dead, and both are written to: no order holds, but each point counts once in the end. */
static void two_apart(void **state)
{
    static const int64_t away[] = { KAP_S, 4 * KAP_S, 20 * KAP_S, 70 * KAP_S };
    for (size_t i = 0; i < sizeof away / sizeof *away; i++) {
        struct feed *f = feed_new(i + 1, 2, FEED_BALANCER);
        feed_run(f, 3 * KAP_S);
        feed_part(f, (int)i % 2);
        feed_run(f, away[i]);
        feed_heal(f, (int)i % 2);
        feed_run(f, 5 * KAP_S);
        const struct feed_verdict v = feed_judge(f);
        print_message("two members, apart for %lld ms: %d missing, %d twice, %d out of order, %d states taken\n",
                      (long long)(away[i] / KAP_MS), v.missing, v.twice, v.disorder, v.taken);
        if (v.missing || v.twice)
            feed_report(f);
        feed_free(f);
        assert_int_equal(v.missing + v.twice, 0);
    }
}

/* One of two members is cut off from everything for a moment: the other one has all that clients wrote meanwhile. */
static void one_of_two_is_cut_off(void **state)
{
    int broken = 0;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct feed *f = feed_new(seed, 2, FEED_BALANCER);
        const int64_t away_ns = (int64_t)(seed % 40 + 1) * 100 * KAP_MS + (int64_t)seed * 7 * KAP_MS;
        feed_run(f, 3 * KAP_S);
        for (int i = 0; i < 2; i++) {
            feed_dark(f, (int)seed % 2);
            feed_run(f, away_ns);
            feed_heal(f, (int)seed % 2);
            feed_run(f, 15 * KAP_S);
        }
        const struct feed_verdict v = feed_judge(f);
        if (v.missing || v.twice || v.disorder) {
            print_message("cut off for %lld ms: %d of %d points missing, %d twice, %d out of order\n",
                          (long long)(away_ns / KAP_MS), v.missing, v.points, v.twice, v.disorder);
            if (!broken++)
                feed_report(f);
        }
        feed_free(f);
    }
    assert_int_equal(broken, 0);
}

/* Two of five members reach only each other. They refuse clients, so their tasks never see data with gaps. */
static void the_smaller_side(void **state)
{
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct feed *f = feed_new(seed, 5, FEED_BALANCER);
        feed_run(f, 3 * KAP_S);
        feed_split(f, 2);
        feed_run(f, 20 * KAP_S);
        feed_heal(f, 0);
        feed_heal(f, 1);
        feed_run(f, 5 * KAP_S);
        judge(f, "two of five are parted", 8 * KAP_S);
    }
}

/* Two members do not reach each other, and all others reach both. At most one of them continues. */
static void one_broken_connection(void **state)
{
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct feed *f = feed_new(seed, 3 + (int)(seed % 3), FEED_BALANCER);
        feed_run(f, 3 * KAP_S + (int64_t)seed * 7 * KAP_MS);
        feed_break(f, 0, 1);
        feed_run(f, (int64_t)(seed % 20 + 1) * KAP_S);
        if (seed % 4 == 0) {
            feed_stop(f, 1);
            feed_run(f, 3 * KAP_S);
            feed_start(f, 1);
            feed_run(f, 10 * KAP_S);
        }
        feed_heal(f, 0);
        feed_run(f, 5 * KAP_S);
        judge(f, "one connection is broken", 8 * KAP_S);
    }
}

/* In different parts of the world. */
static void far_apart(void **state)
{
    static const int64_t ways[] = { 40 * KAP_MS, 150 * KAP_MS, 250 * KAP_MS };
    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
        struct feed *f = feed_new(i + 1, 3, FEED_BALANCER);
        feed_far(f, ways[i]);
        feed_run(f, 10 * KAP_S);
        feed_kill(f, 1);
        feed_run(f, 3 * KAP_S);
        feed_start(f, 1);
        feed_run(f, 10 * KAP_S);
        judge(f, "far apart", 5 * KAP_S);
    }
}

/* A member may continue with the data that were kept for it, or with the state of another member: the output is the
 * same. */
static void kept_and_sent_again(void **state)
{
    static const int64_t away[] = { 300 * KAP_MS, 3 * KAP_S, 13 * KAP_S, 45 * KAP_S };
    for (size_t i = 0; i < sizeof away / sizeof *away; i++) {
        for (int fault = 0; fault < PART; fault++) {
            struct feed *f = feed_new(i + 1, 3, FEED_TELEGRAF);
            feed_run(f, 17 * KAP_S);
            faults[fault].begin(f, (int)i % 3);
            feed_run(f, away[i]);
            faults[fault].end(f, (int)i % 3);
            feed_run(f, 3 * KAP_S);
            faults[KILL].begin(f, (int)(i + 1) % 3);
            feed_run(f, away[i]);
            faults[KILL].end(f, (int)(i + 1) % 3);
            judge(f, faults[fault].name, 80 * KAP_S);
        }
    }
}

/* It is no mistake to forward what each member is sent anyway. */
static void sent_to_all_and_forwarded(void **state)
{
    for (int fault = 0; fault < PART; fault++) {
        struct feed *f = feed_new((uint64_t)fault + 1, 3, FEED_TELEGRAF);
        feed_forward(f);
        feed_run(f, 27 * KAP_S);
        faults[fault].begin(f, fault % 3);
        feed_run(f, 13 * KAP_S);
        faults[fault].end(f, fault % 3);
        feed_run(f, 23 * KAP_S);
        judge(f, faults[fault].name, 80 * KAP_S);
    }
}

/* Old writes come late and in no order: none counts twice, and who missed some takes a state. */
static void by_forty_writers(void **state)
{
    static const int64_t away[] = { 10 * KAP_S, 45 * KAP_S };
    for (size_t i = 0; i < sizeof away / sizeof *away; i++) {
        for (int fault = 0; fault < PART; fault++) {
            struct feed *f = feed_new(i + 1, 3, FEED_SUBSCRIPTION);
            feed_run(f, 5 * KAP_S);
            faults[fault].begin(f, 1);
            feed_run(f, away[i]);
            faults[fault].end(f, 1);
            judge(f, faults[fault].name, KAP_S);
        }
    }
}

/* A member that clients reach and no other member does continues alone when the others seem to be gone. If not all
 * of them were well at that moment it cannot know this: then, as with two members, each point counts once, in no
 * order. The same applies when no member without a fault is left. */
static void run(uint64_t seed)
{
    bool in_order = true;
    struct kap_random random;
    kap_random_seed(&random, seed);
    struct feed *f = feed_new(seed, 3 + (int)kap_random_below(&random, 3), FEED_BALANCER);
    static const int64_t longest[] = { KAP_S, 7 * KAP_S, 30 * KAP_S };
    for (uint64_t n = 3 + kap_random_below(&random, 6); n > 0; n--) {
        const struct fault *fault = &faults[kap_random_below(&random, FAULTS)];
        const int member = (int)kap_random_below(&random, 3);
        feed_run(f, (int64_t)kap_random_below(&random, 3 * KAP_S));
        const bool is_last = feed_is_last(f, member);
        if (fault == &faults[KILL] && is_last)
            continue;
        in_order = in_order && !is_last && (fault != &faults[PART] || feed_is_whole(f));
        fault->begin(f, member);
        feed_run(f, (int64_t)kap_random_below(&random, (uint64_t)longest[kap_random_below(&random, 3)]));
        fault->end(f, member);
    }
    struct feed_verdict v = feed_judge(f);
    v.disorder = in_order ? v.disorder : 0;
    if (!is_right(&v)) {
        feed_report(f);
        print_message("%d missing, %d twice, %d out of order; repeat it with KAP_SEED=%llu KAP_SEEDS=1\n", v.missing,
                      v.twice, v.disorder, (unsigned long long)seed);
    }
    feed_free(f);
    assert_true(is_right(&v));
}

static void random_runs(void **state)
{
    const char *first = getenv("KAP_SEED"), *number = getenv("KAP_SEEDS");
    const uint64_t seed = first ? strtoull(first, NULL, 10) : 1, n = number ? strtoull(number, NULL, 10) : 20;
    for (uint64_t i = 0; i < n; i++)
        run(seed + i);
}

/* Runs that went wrong once. 629414: a member takes a state from one that took its own, without a point that came to it and was refused. */
static void earlier_failures(void **state)
{
    run(629414);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(calm),
        cmocka_unit_test(stops),
        cmocka_unit_test(kills),
        cmocka_unit_test(pauses),
        cmocka_unit_test(cuts),
        cmocka_unit_test(two_apart),
        cmocka_unit_test(one_of_two_is_cut_off),
        cmocka_unit_test(the_smaller_side),
        cmocka_unit_test(one_after_the_other),
        cmocka_unit_test(one_returns_while_another_starts),
        cmocka_unit_test(a_partition_ends_while_one_starts),
        cmocka_unit_test(rare_writes_while_one_is_down),
        cmocka_unit_test(one_is_slow),
        cmocka_unit_test(ten_minutes),
        cmocka_unit_test(kept_and_sent_again),
        cmocka_unit_test(sent_to_all_and_forwarded),
        cmocka_unit_test(by_forty_writers),
        cmocka_unit_test(one_broken_connection),
        cmocka_unit_test(far_apart),
        cmocka_unit_test(random_runs),
        cmocka_unit_test(earlier_failures),
    };
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests_name("feeds", tests, NULL, NULL);
}
