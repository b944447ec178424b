/* Membership under a simulated network: convergence, detection times, faults of every kind. The seed is printed;
 * KAP_SEED repeats a run. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include "cluster.h"
#include "base/memory/mem.h"
#include "../unit/test.h"
#include <math.h>
#include <stdio.h>
#include <time.h>

static uint64_t base_seed;
static uint64_t chaos_runs = 16; /* KAP_SEEDS; from 1000 on the long forms run too */
static int many = 40;            /* members; with KAP_SOAK a hundred, which take the speed of an optimised build */

/* A failure frees its cluster, so that the report of leaks does not bury the history. KAP_SEED in the message is the
 * one to repeat the program with; a cluster's own seed is derived from it. */
#define EXPECT(c, what) \
    do { \
        if (!(what)) { \
            sim_print_history((c)->sim); \
            cluster_print_differences(c); \
            cluster_free(c); \
            fail_msg("%s; repeat with KAP_SEED=%llu", #what, (unsigned long long)base_seed); \
        } \
    } while (0)

static double seconds(int64_t ns)
{
    return (double)ns / 1e9;
}

/* n members that have all met. */
static struct cluster *gathered(uint64_t seed, int n)
{
    struct cluster *c = cluster_new(seed, n);
    cluster_join_all(c);
    /* Gossip reaches nearly everybody at once; the next push/pull brings the rest. */
    EXPECT(c, sim_run_until(c->sim, 60 * KAP_S, cluster_converged, c));
    return c;
}

TEST(members_find_each_other)
{
    const int sizes[] = { 1, 2, 3, 7, 20, 100 };
    for (size_t i = 0; i < KAP_COUNT(sizes); i++) {
        struct cluster *c = cluster_new(base_seed + i, sizes[i]);
        const int64_t start = c->sim->now_ns;
        cluster_join_all(c);
        EXPECT(c, sim_run_until(c->sim, sizes[i] <= 20 ? 20 * KAP_S : 100 * KAP_S, cluster_converged, c));
        print_message("%d members know each other after %.2f s\n", sizes[i], seconds(c->sim->now_ns - start));
        cluster_free(c);
    }
}

TEST(news_of_tags_reach_all_in_time)
{
    struct cluster *c = gathered(base_seed, 20);
    sim_run(c->sim, 5 * KAP_S);
    const struct kap_wire_tag tags[] = { { KAP_STR("role"), KAP_STR("changed") } };
    assert_int_equal(kap_swim_set_tags(c->members[3].core, tags, 1, c->sim->now_ns, NULL), KAP_OK);
    sim_wake_at(c->sim, 3, kap_swim_deadline(c->members[3].core));
    sim_run(c->sim, 2 * KAP_S);
    for (int i = 0; i < c->n; i++) {
        const struct kap_swim_member *m = kap_swim_find(c->members[i].core, kap_str(c->members[3].name));
        EXPECT(c, kap_str_is(kap_swim_get_tag(m, "role"), "changed"));
        EXPECT(c, kap_str_is(kap_swim_get_tag(m, "cluster"), "one"));
    }
    cluster_free(c);
}

/* One crash after another in the same cluster, and when it was noticed. */
struct kill {
    struct cluster *c;
    int victim, told; /* members that declared it */
    int64_t first_ns;
};

static void note_failure(void *ctx, struct cluster_member *m, const struct kap_swim_event *ev)
{
    struct kill *k = ctx;
    if (ev->kind != KAP_SWIM_EV_FAILED || k->victim < 0 || strcmp(ev->member->name, k->c->members[k->victim].name) != 0)
        return;
    if (k->told++ == 0)
        k->first_ns = k->c->sim->now_ns;
}

static bool all_are_reported(void *ctx)
{
    const struct kill *k = ctx;
    return k->told == k->c->n - 1;
}

/* Means, in seconds from the crash, and the random error of the mean for `all`: three standard errors. */
struct detection {
    double first, all, chance;
};

static struct detection detect(int n, int kills)
{
    struct cluster *c = gathered(base_seed + (uint64_t)n, n);
    struct kill k = { .c = c, .victim = -1 };
    struct detection sum = { 0 };
    double worst = 0, squares = 0;
    c->watch = note_failure;
    c->watch_ctx = &k;
    for (int i = 0; i < kills; i++) {
        sim_run(c->sim, 5 * KAP_S + (int64_t)kap_random_below(&c->sim->random, KAP_S));
        EXPECT(c, sim_run_until(c->sim, 60 * KAP_S, cluster_converged, c));
        k = (struct kill){ .c = c, .victim = (int)kap_random_below(&c->sim->random, (uint64_t)n) };
        const int64_t at = c->sim->now_ns;
        cluster_crash(c, k.victim);
        EXPECT(c, sim_run_until(c->sim, 60 * KAP_S, all_are_reported, &k));
        sum.first += seconds(k.first_ns - at);
        sum.all += seconds(c->sim->now_ns - at);
        squares += seconds(c->sim->now_ns - at) * seconds(c->sim->now_ns - at);
        worst = KAP_MAX(worst, seconds(c->sim->now_ns - at));
        EXPECT(c, cluster_converged(c));
        cluster_restart(c, k.victim, false, (k.victim + 1) % n);
    }
    cluster_free(c);
    const double all = sum.all / kills;
    const struct detection mean = { sum.first / kills, all, 3 * sqrt((squares / kills - all * all) / (kills - 1)) };
    print_message("%d members, %d crashes: declared after %.2f s, known to all after %.2f s (means), %.2f s at most\n",
                  n, kills, mean.first, mean.all, worst);
    return mean;
}

static void all_know_within(double s, int n, int kills)
{
    const struct detection d = detect(n, kills);
    assert_true(d.all - d.chance <= s);
}

TEST(crashes_are_detected_in_time)
{
    /* Required of the first declaration is 6.5 s with 3 members and 10.5 s with 100, which is what stock ones take; here
     * all must know by then. */
    all_know_within(6.5, 3, 50);
    all_know_within(6.5, 10, 50);
    all_know_within(7.5, 20, 50);
    if (many == 100)
        all_know_within(10.5, 100, 200);
}

TEST(nobody_is_declared_dead_falsely_at_five_percent_loss)
{
    struct cluster *c = gathered(base_seed, many);
    c->sim->link.loss = 0.05;
    c->sim->link.duplicate = 0.02;
    c->sim->link.reorder = 0.05;
    sim_run(c->sim, KAP_HOUR / 4);
    EXPECT(c, cluster_events(c, KAP_SWIM_EV_FAILED) == 0);
    print_message("%d members, 5 %% loss, a quarter of an hour: %llu accusations, %llu failures\n", many,
                  (unsigned long long)cluster_events(c, KAP_SWIM_EV_SUSPECT),
                  (unsigned long long)cluster_events(c, KAP_SWIM_EV_FAILED));
    EXPECT(c, cluster_converged(c));
    cluster_free(c);
}

TEST(a_day_at_five_percent_loss_kills_nobody)
{
    struct cluster *c = gathered(base_seed, 100);
    c->sim->link.loss = 0.05;
    sim_run(c->sim, 24 * KAP_HOUR);
    print_message("100 members, 5 %% loss, one day: %llu accusations, %llu failures\n",
                  (unsigned long long)cluster_events(c, KAP_SWIM_EV_SUSPECT),
                  (unsigned long long)cluster_events(c, KAP_SWIM_EV_FAILED));
    EXPECT(c, cluster_events(c, KAP_SWIM_EV_FAILED) == 0);
    EXPECT(c, cluster_converged(c));
    cluster_free(c);
}

TEST(twenty_percent_loss_does_not_break_the_cluster)
{
    struct cluster *c = gathered(base_seed, 20);
    c->sim->link.loss = 0.2;
    sim_run(c->sim, 5 * KAP_MINUTE);
    c->sim->link.loss = 0;
    EXPECT(c, sim_run_until(c->sim, 40 * KAP_S, cluster_converged, c));
    cluster_free(c);
}

TEST(a_short_pause_is_no_failure)
{
    const int sizes[] = { 3, 5, 20, many };
    for (int i = 0; i < 40; i++) {
        struct cluster *c = gathered(base_seed + (uint64_t)i, sizes[i % 4]);
        sim_run(c->sim, (int64_t)kap_random_below(&c->sim->random, 3 * KAP_S));
        sim_pause(c->sim, 1);
        sim_run(c->sim, 4500 * KAP_MS);
        sim_resume(c->sim, 1);
        sim_run(c->sim, 10 * KAP_S);
        EXPECT(c, cluster_events(c, KAP_SWIM_EV_FAILED) == 0);
        EXPECT(c, cluster_converged(c));
        cluster_free(c);
    }
}

/* Four of twenty take up to two seconds for whatever reaches them. */
TEST(slow_members_neither_fail_nor_accuse_falsely)
{
    struct cluster *c = gathered(base_seed, 20);
    c->sim->link.loss = 0.05;
    for (int i = 0; i < 200; i++) {
        for (int slow = 1; slow <= 4; slow++) {
            if (sim_is_paused(c->sim, slow))
                sim_resume(c->sim, slow);
            sim_run(c->sim, 10 * KAP_MS);
            sim_pause(c->sim, slow);
        }
        sim_run(c->sim, (int64_t)kap_random_below(&c->sim->random, 1900 * KAP_MS));
    }
    EXPECT(c, cluster_events(c, KAP_SWIM_EV_SUSPECT) > 0);
    EXPECT(c, cluster_events(c, KAP_SWIM_EV_FAILED) == 0);
    cluster_free(c);
}

TEST(a_long_pause_is_one_failure_and_accuses_nobody)
{
    for (int i = 0; i < 10; i++) {
        struct cluster *c = gathered(base_seed + (uint64_t)i, 10);
        sim_pause(c->sim, 1);
        sim_run(c->sim, 20 * KAP_S);
        EXPECT(c, cluster_events(c, KAP_SWIM_EV_FAILED) == 9);
        const int64_t at = c->sim->now_ns;
        sim_resume(c->sim, 1);
        EXPECT(c, sim_run_until(c->sim, 3 * KAP_S, cluster_converged, c));
        EXPECT(c, c->sim->now_ns - at <= 2 * KAP_S);
        sim_run(c->sim, 20 * KAP_S);
        EXPECT(c, cluster_events(c, KAP_SWIM_EV_FAILED) == 9);
        EXPECT(c, c->members[1].events[KAP_SWIM_EV_SUSPECT] == 0);
        cluster_free(c);
    }
}

TEST(a_healed_partition_is_one_cluster_again)
{
    const int64_t lengths[] = { 15 * KAP_S, 90 * KAP_S, 10 * KAP_MINUTE };
    const int sizes[] = { 3, 10, 10, many };
    double worst = 0;
    for (int i = 0; i < 24; i++) {
        const int n = sizes[i % 4];
        struct cluster *c = gathered(base_seed + (uint64_t)i, n);
        const int cut = 1 + (int)kap_random_below(&c->sim->random, (uint64_t)n - 1);
        bool left[100] = { false };
        for (int j = 0; j < cut; j++)
            left[j] = true;
        sim_partition(c->sim, left);
        sim_run(c->sim, lengths[i % 3]);
        EXPECT(c, cluster_view(c, 0, n - 1) == KAP_SWIM_FAILED || lengths[i % 3] < KAP_MINUTE * 5);
        const int64_t at = c->sim->now_ns;
        sim_heal_all(c->sim);
        EXPECT(c, sim_run_until(c->sim, 10 * KAP_S, cluster_converged, c));
        const double took = seconds(c->sim->now_ns - at);
        worst = KAP_MAX(worst, took);
        cluster_free(c);
    }
    print_message("partitions of 3 to %d members healed within %.2f s\n", many, worst);
    assert_true(worst <= 2.0);
}

TEST(a_cut_in_one_direction_is_survived)
{
    struct cluster *c = gathered(base_seed, 10);
    for (int i = 1; i < 5; i++)
        sim_cut(c->sim, 0, i);
    sim_run(c->sim, 2 * KAP_MINUTE);
    sim_heal_all(c->sim);
    EXPECT(c, sim_run_until(c->sim, 15 * KAP_S, cluster_converged, c));
    EXPECT(c, cluster_events(c, KAP_SWIM_EV_FAILED) == 0); /* the others relay its probes and its refutations */
    cluster_free(c);
}

TEST(a_member_comes_back_after_a_crash)
{
    const int64_t downs[] = { 100 * KAP_MS, 3 * KAP_S, 9 * KAP_S, 60 * KAP_S };
    for (int i = 0; i < 8; i++) {
        struct cluster *c = gathered(base_seed + (uint64_t)i, 7);
        cluster_crash(c, 2);
        sim_run(c->sim, downs[i % 4]);
        const bool new_address = i >= 4;
        const int64_t at = c->sim->now_ns;
        cluster_restart(c, 2, new_address, 5);
        EXPECT(c, sim_run_until(c->sim, 5 * KAP_S, cluster_converged, c));
        if (i == 3 || i == 7)
            print_message("back after a crash%s in %.2f s\n", new_address ? " at another address" : "",
                          seconds(c->sim->now_ns - at));
        sim_run(c->sim, 40 * KAP_S);
        EXPECT(c, cluster_converged(c));
        for (int j = 0; j < c->n; j++) {
            const struct kap_swim_member *m = kap_swim_find(c->members[j].core, kap_str(c->members[2].name));
            EXPECT(c, m->addr.port == c->members[2].port);
        }
        cluster_free(c);
    }
}

TEST(who_leaves_is_left_and_not_failed)
{
    for (int new_address = 0; new_address < 2; new_address++) {
        struct cluster *c = gathered(base_seed, 10);
        cluster_leave(c, 4);
        sim_run(c->sim, 8 * KAP_S);
        EXPECT(c, c->members[4].events[KAP_SWIM_EV_LEAVE_DONE] == 1);
        cluster_crash(c, 4);
        sim_run(c->sim, new_address ? 60 * KAP_S : 5 * KAP_S);
        for (int i = 0; i < c->n; i++)
            if (i != 4)
                EXPECT(c, cluster_view(c, i, 4) == KAP_SWIM_LEFT);
        EXPECT(c, cluster_events(c, KAP_SWIM_EV_FAILED) == 0);
        cluster_restart(c, 4, new_address, 0);
        EXPECT(c, sim_run_until(c->sim, 5 * KAP_S, cluster_converged, c));
        cluster_free(c);
    }
}

static bool somebody_is_ousted(void *cluster)
{
    return cluster_events(cluster, KAP_SWIM_EV_NAME_LOST) > 0;
}

/* A copied data folder: two processes with one name. */
TEST(of_two_with_one_name_the_first_stays)
{
    double worst = 0;
    for (int i = 0; i < 8; i++) {
        struct cluster *c = gathered(base_seed + (uint64_t)i, 6);
        const int first = i % 2 ? 2 : 5, second = i % 2 ? 5 : 2;
        const bool both_new = i % 4 > 1;
        cluster_crash(c, second);
        sim_run(c->sim, 70 * KAP_S);
        if (both_new) {
            cluster_crash(c, first);
            cluster_restart(c, first, false, 0);
        }
        memcpy(c->members[second].name, c->members[first].name, sizeof c->members[first].name);
        const int64_t at = c->sim->now_ns;
        cluster_restart(c, second, false, 0);
        EXPECT(c, sim_run_until(c->sim, 30 * KAP_S, somebody_is_ousted, c));
        worst = KAP_MAX(worst, seconds(c->sim->now_ns - at));
        const int gone = c->members[first].events[KAP_SWIM_EV_NAME_LOST] ? first : second,
                  stays = first + second - gone;
        EXPECT(c, both_new || stays == first);
        cluster_crash(c, gone);
        sim_run(c->sim, 5 * KAP_S);
        for (int k = 0; k < c->n; k++) {
            const struct kap_swim_addr want = cluster_addr(c, stays);
            const struct kap_swim_member *m = k == gone
                                                  ? NULL
                                                  : kap_swim_find(c->members[k].core, kap_str(c->members[stays].name));
            EXPECT(c, k == gone || (m->status == KAP_SWIM_ALIVE && kap_swim_addr_eq(&m->addr, &want)));
        }
        EXPECT(c, c->members[stays].events[KAP_SWIM_EV_NAME_LOST] == 0);
        cluster_free(c);
    }
    print_message("of two members with one name one gives way after %.1f s at most\n", worst);
}

TEST(two_clusters_never_merge)
{
    struct cluster *c = cluster_new(base_seed, 8);
    for (int i = 4; i < 8; i++) {
        c->members[i].cluster_id = "two";
        assert_int_equal(kap_swim_enable(c->members[i].core, "two", c->sim->now_ns, NULL), KAP_OK);
        cluster_join(c, i, 4);
    }
    for (int i = 1; i < 4; i++)
        cluster_join(c, i, 0);
    sim_run(c->sim, 5 * KAP_S);
    cluster_join(c, 1, 5); /* an operator mistypes an address, in both directions */
    cluster_join(c, 6, 0);
    sim_run(c->sim, 3 * KAP_MINUTE);
    for (int a = 0; a < 8; a++)
        for (int b = 0; b < 8; b++) {
            const struct kap_swim_member *m = kap_swim_find(c->members[a].core, kap_str(c->members[b].name));
            EXPECT(c, (m != NULL) == (a / 4 == b / 4));
        }
    EXPECT(c, c->members[1].events[KAP_SWIM_EV_JOIN_FAILED] == 1);
    EXPECT(c, c->members[5].events[KAP_SWIM_EV_REFUSED] >= 1);
    EXPECT(c, c->members[0].events[KAP_SWIM_EV_REFUSED] >= 1);
    cluster_free(c);
}

/* One random fault or repair. */
static void disturb(struct cluster *c)
{
    struct kap_random *r = &c->sim->random;
    const int node = (int)kap_random_below(r, (uint64_t)c->n), other = (int)kap_random_below(r, (uint64_t)c->n);
    struct cluster_member *m = &c->members[node];
    switch (kap_random_below(r, 9)) {
    case 0:
        if (m->core)
            cluster_crash(c, node);
        break;
    case 1:
    case 2:
        if (!m->core)
            cluster_restart(c, node, kap_random_below(r, 2), other);
        break;
    case 3:
        if (m->core && !sim_is_paused(c->sim, node))
            sim_pause(c->sim, node);
        break;
    case 4:
    case 5:
        if (m->core && sim_is_paused(c->sim, node))
            sim_resume(c->sim, node);
        break;
    case 6:
        if (node != other)
            sim_cut(c->sim, node, other);
        break;
    case 7: sim_heal_all(c->sim); break;
    default:
        c->sim->link.loss = 0.3 * kap_random_f64(r);
        c->sim->link.duplicate = 0.1 * kap_random_f64(r);
        c->sim->link.reorder = 0.2 * kap_random_f64(r);
        c->sim->link.jitter_ns = (int64_t)kap_random_below(r, 200 * KAP_MS);
        break;
    }
}

static void calm(struct cluster *c)
{
    c->sim->link = (struct sim_link){ .delay_ns = 200 * KAP_US, .jitter_ns = 200 * KAP_US };
    sim_heal_all(c->sim);
    for (int i = 0; i < c->n; i++) {
        if (!c->members[i].core)
            cluster_restart(c, i, false, (i + 1) % c->n);
        else if (sim_is_paused(c->sim, i))
            sim_resume(c->sim, i);
    }
    /* A driver tries the addresses that it knows until it is in: needed when several moved at once. */
    for (int i = 0; i < c->n; i++)
        cluster_join(c, i, (i + 1) % c->n);
}

TEST(after_any_faults_all_agree_again)
{
    struct sim_counters sum = { 0 };
    for (uint64_t run = 0; run < chaos_runs; run++) {
        struct cluster *c = gathered(base_seed + run, run % 2 ? 24 : 5);
        for (int i = 0; i < 60; i++) {
            disturb(c);
            sim_run(c->sim, (int64_t)kap_random_below(&c->sim->random, 2 * KAP_S));
        }
        calm(c);
        EXPECT(c, sim_run_until(c->sim, 90 * KAP_S, cluster_converged, c));
        EXPECT(c, cluster_events(c, KAP_SWIM_EV_NAME_LOST) == 0);
        sum.crashes += c->sim->counters.crashes;
        sum.restarts += c->sim->counters.restarts;
        sum.pauses += c->sim->counters.pauses;
        sum.cuts += c->sim->counters.cuts;
        sum.lost += c->sim->counters.lost;
        sum.duplicated += c->sim->counters.duplicated;
        sum.reordered += c->sim->counters.reordered;
        cluster_free(c);
    }
    print_message("faults: %llu crashes, %llu restarts, %llu pauses, %llu cuts, %llu lost, %llu duplicated\n",
                  (unsigned long long)sum.crashes, (unsigned long long)sum.restarts, (unsigned long long)sum.pauses,
                  (unsigned long long)sum.cuts, (unsigned long long)sum.lost, (unsigned long long)sum.duplicated);
    assert_true(sum.crashes && sum.restarts && sum.pauses && sum.cuts && sum.lost && sum.duplicated && sum.reordered);
}

static double cpu_seconds(void)
{
    struct timespec t;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* Stock members send 2 datagrams and 212 bytes a second at any size; half as much again is the limit. */
TEST(idle_traffic_is_small_and_an_hour_takes_seconds)
{
    struct cluster *c = gathered(base_seed, many);
    sim_run(c->sim, 30 * KAP_S);
    const struct sim_counters before = c->sim->counters;
    const double began = cpu_seconds();
    const int64_t span = many == 100 ? KAP_HOUR : 5 * KAP_MINUTE;
    sim_run(c->sim, span);
    const double took = cpu_seconds() - began, member_seconds = seconds(span) * c->n;
    const double datagrams = (double)(c->sim->counters.datagrams - before.datagrams) / member_seconds;
    const double sealed = datagrams * KAP_SEAL_OVERHEAD; /* simulated members talk in plain text */
    const double bytes = (double)(c->sim->counters.bytes - before.bytes) / member_seconds + sealed;
    print_message(
        "%d idle members: %.2f datagrams and %.0f bytes a second and member; %.0f s were simulated in %.1f s\n", c->n,
        datagrams, bytes, seconds(span), took);
    EXPECT(c, datagrams <= 3.0 && bytes <= 318);
    EXPECT(c, cluster_events(c, KAP_SWIM_EV_SUSPECT) == 0);
    EXPECT(c, many < 100 || took < 10);
    cluster_free(c);
}

static uint64_t run_hash(uint64_t seed)
{
    struct cluster *c = gathered(seed, 9);
    for (int i = 0; i < 20; i++) {
        disturb(c);
        sim_run(c->sim, KAP_S);
    }
    const uint64_t hash = c->sim->counters.steps * 31 + c->sim->counters.bytes * 17 + c->sim->counters.datagrams;
    cluster_free(c);
    return hash;
}

TEST(the_same_seed_is_the_same_run)
{
    assert_true(run_hash(base_seed) == run_hash(base_seed));
    assert_true(run_hash(base_seed) != run_hash(base_seed + 1));
}

/* The rules matter: without one of them the tests above could not pass. */
struct harm {
    uint64_t accusations, failures;
    uint64_t alone; /* declared dead by a member that has heard no other one for 12 s */
};

static struct harm harm_without(struct kap_swim_faults faults, uint64_t seed)
{
    const bool left[10] = { true };
    struct cluster *c = cluster_new(seed, 10);
    c->faults = faults;
    for (int i = 0; i < c->n; i++) {
        cluster_crash(c, i);
        cluster_restart(c, i, false, i ? 0 : 1);
    }
    cluster_join_all(c);
    sim_run(c->sim, 60 * KAP_S);
    const struct harm before = { cluster_events(c, KAP_SWIM_EV_SUSPECT), cluster_events(c, KAP_SWIM_EV_FAILED) };
    c->sim->link.loss = 0.25;
    sim_run(c->sim, 5 * KAP_MINUTE);
    struct harm harm = { cluster_events(c, KAP_SWIM_EV_SUSPECT) - before.accusations,
                         cluster_events(c, KAP_SWIM_EV_FAILED) - before.failures };
    c->sim->link.loss = 0;
    sim_run(c->sim, 60 * KAP_S);
    harm.alone = c->members[0].events[KAP_SWIM_EV_FAILED];
    sim_partition(c->sim, left);
    sim_run(c->sim, 12 * KAP_S);
    harm.alone = c->members[0].events[KAP_SWIM_EV_FAILED] - harm.alone;
    cluster_free(c);
    return harm;
}

TEST(a_missing_rule_is_noticed)
{
    if (!SIM_MANY_RUNS)
        skip();
    const struct harm sound = harm_without((struct kap_swim_faults){ 0 }, base_seed);
    const struct harm no_refute = harm_without((struct kap_swim_faults){ .no_refute = true }, base_seed);
    const struct harm no_indirect = harm_without((struct kap_swim_faults){ .no_indirect = true }, base_seed);
    const struct harm no_lifeguard = harm_without((struct kap_swim_faults){ .no_lifeguard = true }, base_seed);
    print_message("at 25 %% loss: %llu accusations, %llu failures; without refutation %llu failures; without "
                  "indirect probes %llu accusations\n",
                  (unsigned long long)sound.accusations, (unsigned long long)sound.failures,
                  (unsigned long long)no_refute.failures, (unsigned long long)no_indirect.accusations);
    assert_true(no_refute.failures > 20 * (sound.failures + 1));
    assert_true(no_indirect.accusations > 3 * (sound.accusations + 1));
    print_message("a member that hears nobody declares %llu dead within 12 s, without Lifeguard %llu\n",
                  (unsigned long long)sound.alone, (unsigned long long)no_lifeguard.alone);
    assert_true(sound.alone == 0 && no_lifeguard.alone > 0);
}

int main(int argc, char **argv)
{
    int64_t runs;
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    base_seed = sim_seed();
    if (getenv("KAP_SEEDS") && kap_str_to_i64(kap_str(getenv("KAP_SEEDS")), &runs) && runs > 0)
        chaos_runs = (uint64_t)runs;
    if (getenv("KAP_SOAK"))
        many = 100;
    if (chaos_runs < 1000)
        cmocka_set_skip_filter("a_day_*");
    printf("KAP_SEED=%llu\n", (unsigned long long)base_seed);
    return run_all_tests(NULL, NULL);
}
