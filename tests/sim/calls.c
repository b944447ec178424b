/* The replicas of a task make each external call once, and all continue with the same response. */
#include "members_impl.h"

#include "base/memory/mem.h"
#include "protocol/replicated_log/calls.h"
#include "../unit/test.h"
#include <stdarg.h>
#include <stdlib.h>

#define EVERY_NS (200 * KAP_MS)
#define STEP_NS (10 * KAP_MS)
#define MOST_NS (10 * KAP_S)
enum { CALLS = 600, REPLAYED = 10 /* calls that a replica goes through again after a start */ };

struct replica {
    struct kap_replog_call call;
    enum { IDLE, WAITS, IS_ASSIGNED, KNOWS, CALLS_OUT } step;
    int life, at;
    int64_t ends_at;
    bool is_absent, fails, hangs; /* absent: its member does not run the task */
    bool is_cut_off, has_passed;  /* cut off: it gets no connection to the other system */
    int passed;
    int64_t codes[CALLS];
};

struct world {
    struct members *m;
    struct replica replicas[MEMBERS_MAX];
    int64_t began_ns, longest_ns; /* longest: until a call was first made */
    size_t bytes;                 /* of each response */
    int equal;                    /* so many calls in a row are equal */
    int made[CALLS], attempts;
};

static void on_answer(struct kap_replog_call *call, bool is_known)
{
    struct replica *r = (struct replica *)(void *)call;
    assert_int_equal(r->step, WAITS);
    r->step = is_known ? KNOWS : IS_ASSIGNED;
}

static int64_t elapsed_ns(const struct world *w)
{
    return w->m->sim->now_ns - w->began_ns;
}

static int calls_due(const struct world *w)
{
    return (int)KAP_MIN(elapsed_ns(w) / EVERY_NS, (int64_t)CALLS);
}

/* Each attempt has another code, and its data follow from that. */
static void put_data(struct kap_buf *to, int64_t code, size_t bytes)
{
    for (int64_t word = code; to->n < bytes; word++)
        kap_buf_addn(to, &word, sizeof word);
}

static void end_call(const struct world *w, struct node *n, struct replica *r)
{
    KAP_AUTO_BUF struct kap_buf expected = { 0 };
    put_data(&expected, r->call.response.code, w->bytes);
    assert_true(kap_str_eq(kap_buf_str(&expected), kap_buf_str(&r->call.response.data)));
    r->codes[r->at++] = r->call.response.code;
    kap_replog_end_call(n->core, &r->call, r->step == CALLS_OUT && !r->fails);
    kap_buf_done(&r->call.response.data);
    r->step = IDLE;
}

static void call_out(struct world *w, struct replica *r)
{
    r->step = CALLS_OUT;
    r->ends_at = r->hangs ? INT64_MAX : elapsed_ns(w) + (int64_t)kap_random_below(&w->m->random, 100 * KAP_MS);
    r->call.response.code = ++w->attempts;
    put_data(&r->call.response.data, w->attempts, w->bytes);
    if (!r->fails && !r->hangs && w->made[r->at]++ == 0)
        w->longest_ns = KAP_MAX(w->longest_ns, elapsed_ns(w) - (r->at + 1) * EVERY_NS);
}

/* A replica that starts again does not skip a call that no member has made. */
static void restart(const struct world *w, struct replica *r, int life)
{
    kap_buf_done(&r->call.response.data);
    while (r->at < CALLS && w->made[r->at])
        r->at++;
    r->at = KAP_MAX(r->at - REPLAYED, 0) / w->equal * w->equal;
    r->life = life;
    r->step = IDLE;
}

static void step_replica(struct world *w, struct node *n, struct replica *r)
{
    if (r->life != n->life)
        restart(w, r, n->life);
    if (r->step == IS_ASSIGNED && r->is_cut_off && !r->has_passed && !r->call.was_released) {
        r->step = WAITS;
        r->has_passed = true;
        r->passed++;
        kap_replog_release_call(n->core, &r->call, 0);
    }
    if (r->step == IS_ASSIGNED)
        call_out(w, r);
    if (r->step == CALLS_OUT && !w->bytes && elapsed_ns(w) - KAP_S >= r->ends_at) {
        r->step = WAITS;
        kap_replog_confirm_call(n->core, &r->call);
    }
    if (r->step == KNOWS || (r->step == CALLS_OUT && elapsed_ns(w) >= r->ends_at))
        end_call(w, n, r);
    if (r->step == IDLE && r->at < calls_due(w) && !n->leaves) {
        const int name = r->at / w->equal;
        r->call = (struct kap_replog_call){ kap_str_hash(kap_strn((const char *)&name, sizeof name)), 1, MOST_NS,
                                            on_answer };
        r->step = WAITS;
        r->has_passed = false;
        kap_replog_begin_call(n->core, &r->call);
    }
    node_settle(n);
}

static void step(void *world)
{
    struct world *w = world;
    for (int i = 0; i < w->m->n; i++)
        if (w->m->nodes[i].core && !w->m->nodes[i].frozen && !w->replicas[i].is_absent)
            step_replica(w, &w->m->nodes[i], &w->replicas[i]);
    sim_at(w->m->sim, w->m->sim->now_ns + STEP_NS, step, w);
}

static struct world *world_new(uint64_t seed, int members, size_t bytes)
{
    struct world *w = KAP_NEW(struct world);
    w->m = members_new(seed, &(struct members_options){ .members = members, .gone_ns = 100 * KAP_MS });
    w->m->sim->silent = true;
    members_run(w->m, 8 * KAP_S);
    w->began_ns = w->m->sim->now_ns;
    w->bytes = bytes;
    w->equal = 1;
    step(w);
    return w;
}

/* Runs for a while, and frees the world. Replicas may differ only in repeated calls with data. */
static void judge(struct world *w, int most_repeated, int64_t longest_ns)
{
    members_run(w->m, 15 * KAP_S);
    const int n = calls_due(w) - 5;
    int lost = 0, repeated = 0, differ = 0, behind = 0;
    for (int k = 0; k < n; k++) {
        int64_t first = 0;
        lost += w->made[k] == 0;
        repeated += KAP_MAX(w->made[k] - 1, 0);
        for (int i = 0; i < w->m->n; i++) {
            const int64_t code = w->replicas[i].fails ? 0 : w->replicas[i].codes[k];
            first = first ? first : code;
            differ += code && code != first && (w->made[k] == 1 || !w->bytes);
        }
    }
    for (int i = 0; i < w->m->n; i++) {
        struct replica *r = &w->replicas[i];
        behind += members_is_up(w->m, i) && !r->is_absent && !r->hangs && r->at < n;
        kap_buf_done(&r->call.response.data);
    }
    if (lost || repeated > most_repeated || differ || behind || w->longest_ns > longest_ns)
        fail_msg("KAP_SEED=%llu: of %d calls %d lost, %d repeated, %d differ; %d replicas behind; longest %lld ms",
                 (unsigned long long)w->m->sim->seed, n, lost, repeated, differ, behind,
                 (long long)(w->longest_ns / KAP_MS));
    members_free(w->m);
    kap_free(w);
}

TEST(responses_of_any_size_reach_all)
{
    static const size_t sizes[] = { 0, 8, 64 << 10, (64 << 10) + 8, 512 << 10, 600 << 10 };
    for (size_t i = 0; i < KAP_COUNT(sizes); i++)
        judge(world_new(1, 3, sizes[i]), 0, 2 * STEP_NS);
}

/* One of two members is cut off. If clients have written only to it, a tick would make a `deadman` alert. */
TEST(rows_release_the_ticks_of_a_cluster_without_writes)
{
    for (int had_writes = 0; had_writes <= 1; had_writes++) {
        struct members *m = members_new(1, &(struct members_options){ .members = 2 });
        members_run(m, 8 * KAP_S);
        members_feed(m, had_writes, KAP_S, KAP_S);
        members_run(m, 3 * KAP_S);
        members_cut(m, 1, true);
        members_run(m, 6 * KAP_S);
        const int64_t before_ns = members_latest_entry(m, 0).clock_ns;
        struct replica r = { .call = { 1, 1, MOST_NS, on_answer }, .step = WAITS };
        members_tick(m, 0, false);
        kap_replog_begin_call(m->nodes[0].core, &r.call);
        kap_buf_adds(&r.call.response.data, "rows");
        kap_replog_end_call(m->nodes[0].core, &r.call, true);
        kap_buf_done(&r.call.response.data);
        members_run(m, 4 * KAP_S);
        assert_int_equal(members_latest_entry(m, 0).clock_ns == before_ns, had_writes);
        members_free(m);
    }
}

TEST(equal_calls_are_made_each_time)
{
    struct world *w = world_new(1, 3, 8);
    w->equal = 3;
    judge(w, 0, 2 * STEP_NS);
}

TEST(another_replica_calls_when_the_first_fails)
{
    for (int i = 0; i < 3; i++) {
        struct world *w = world_new(1, 3, 8);
        w->replicas[members_leader(w->m)].is_absent = i != members_leader(w->m);
        w->replicas[i].fails = true;
        judge(w, 0, 300 * KAP_MS);
    }
}

TEST(a_leader_without_a_connection_passes_one_call_and_yields_the_next_ones)
{
    struct world *w = world_new(1, 3, 8);
    struct replica *leader = &w->replicas[members_leader(w->m)];
    leader->is_cut_off = true;
    members_run(w->m, 5 * KAP_S);
    assert_int_equal(leader->passed, 1);
    judge(w, 0, 300 * KAP_MS);
}

TEST(all_replicas_get_one_result_when_none_has_a_connection)
{
    struct world *w = world_new(1, 3, 8);
    for (int i = 0; i < 3; i++)
        w->replicas[i].is_cut_off = true;
    judge(w, 0, 300 * KAP_MS);
}

TEST(another_replica_calls_when_the_first_takes_too_long)
{
    struct world *w = world_new(1, 3, 8);
    w->replicas[members_leader(w->m)].hangs = true;
    members_run(w->m, MOST_NS);
    assert_int_equal(w->attempts, 1);
    judge(w, 0, MOST_NS + 300 * KAP_MS);
}

TEST(a_new_leader_repeats_no_call_of_a_follower)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct world *w = world_new(seed, 3, 8);
        w->replicas[members_leader(w->m)].is_absent = true;
        members_run(w->m, KAP_S + (int64_t)seed * STEP_NS);
        members_kill(w->m, members_leader(w->m));
        judge(w, 0, KAP_S);
    }
}

TEST(a_suspended_member_continues_with_the_response_of_its_substitute)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct world *w = world_new(seed, 3, 0);
        int caller = 0;
        w->replicas[members_leader(w->m)].is_absent = seed % 2;
        for (; w->replicas[caller].step != CALLS_OUT; caller = (caller + 1) % 3)
            members_run(w->m, KAP_MS);
        members_freeze(w->m, caller, true);
        members_run(w->m, 5 * KAP_S);
        members_freeze(w->m, caller, false);
        assert_int_equal(w->made[w->replicas[caller].at], 2);
        judge(w, 1, 5 * KAP_S);
    }
}

TEST(a_broken_connection_repeats_no_call)
{
    for (int i = 0; i < 3; i++) {
        struct world *w = world_new(1, 3, 300 << 10);
        members_run(w->m, KAP_S);
        members_break(w->m, i, (i + 1) % 3, true);
        judge(w, 0, 2 * KAP_S);
    }
}

/* The followers repeat each call that they do not learn of, although the leader still has its lease. */
TEST(a_leader_whose_entries_do_not_arrive_soon_stops_calling)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct world *w = world_new(seed, 3, 8);
        const int leader = members_leader(w->m);
        members_run(w->m, KAP_S + (int64_t)seed * 2 * STEP_NS);
        for (int i = 1; i < 3; i++)
            members_break_one_way(w->m, leader, (leader + i) % 3);
        members_run(w->m, 3 * KAP_S);
        members_kill(w->m, leader);
        judge(w, 3, 5 * KAP_S);
    }
}

TEST(a_replica_calls_itself_when_the_owner_of_large_data_is_gone)
{
    struct world *w = world_new(1, 2, 100 << 10);
    const int leader = members_leader(w->m);
    w->replicas[1 - leader].is_absent = true;
    members_run(w->m, KAP_S);
    const int made = w->attempts;
    members_kill(w->m, leader);
    w->replicas[1 - leader].is_absent = false;
    judge(w, made, KAP_S);
}

/* The member that was away leads in the end, and its replica goes through all calls, as after a move of the task. */
TEST(a_member_that_returns_gets_the_responses_that_it_has_missed)
{
    static const enum fault faults[] = { KILL, PAUSE, DARK };
    for (size_t i = 0; i < KAP_COUNT(faults); i++) {
        struct world *w = world_new(1, 2, 0);
        const int leader = members_leader(w->m);
        struct replica *late = &w->replicas[1 - leader];
        late->is_absent = true;
        members_away(w->m, faults[i], 1 - leader, 10 * KAP_S);
        members_run(w->m, 5 * KAP_S);
        members_kill(w->m, leader);
        *late = (struct replica){ .life = w->m->nodes[1 - leader].life };
        judge(w, 1, 5 * KAP_S);
    }
}

/* The smaller side of a partition has made calls that no other member has made. Then it fails. */
TEST(a_member_that_returns_brings_its_responses)
{
    struct world *w = world_new(1, 3, 0);
    const int caller = (members_leader(w->m) + 1) % 3;
    for (int i = 0; i < 3; i++)
        w->replicas[i].is_absent = i != caller;
    members_away(w->m, PART, caller, 10 * KAP_S);
    members_run(w->m, 5 * KAP_S);
    members_kill(w->m, caller);
    w->replicas[(caller + 1) % 3].is_absent = false;
    judge(w, 1, 6 * KAP_S);
}

/* Each fault may repeat the call that is in progress. */
static void run(uint64_t seed)
{
    enum { FAULTS = 5 };
    struct world *w = world_new(seed, 3 + (int)(seed % 3), 16);
    struct members *m = w->m;
    w->replicas[0].is_absent = seed % 2;
    for (int i = 0; i < FAULTS; i++) {
        const int member = (int)kap_random_below(&m->random, 3);
        const bool is_killed = kap_random_below(&m->random, 2);
        members_run(m, 8 * KAP_S + (int64_t)kap_random_below(&m->random, KAP_S));
        if (is_killed)
            members_kill(m, member);
        members_freeze(m, member, true);
        members_run(m, (int64_t)kap_random_below(&m->random, 5 * KAP_S));
        members_freeze(m, member, false);
        members_start(m, member);
    }
    judge(w, FAULTS, 6 * KAP_S);
}

TEST(random_runs)
{
    const char *number = getenv("KAP_SEEDS");
    const uint64_t seed = getenv("KAP_SEED") ? sim_seed() : 1, n = number ? strtoull(number, NULL, 10) : 20;
    for (uint64_t i = 0; i < n; i++)
        run(seed + i);
}

int main(int argc, char **argv)
{
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return run_all_tests(NULL, NULL);
}
