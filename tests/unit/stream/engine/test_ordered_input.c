/* An engine that gets the entries of a cluster (stream/engine/ordered_input.h): the output of its tasks depends only on them. */
#include "stream/nodes/script.h"

#include "base/threads/thread.h"
#include "base/time/duration.h"
#include "inputs/log/feed.h"
#include "seeded.h"
#include "storage/dir.h"
#include "stream/engine/explain.h"
#include "stream/engine/input_buffer.h"
#include "stream/engine/ordered_input.h"
#include "stream/engine/recovery.h"
#include "stream/runtime/point_set.h"

#include <semaphore.h>
#include <stdatomic.h>
#include <sys/stat.h>

#define START_NS (480000 * KAP_HOUR) /* by the clock of the cluster */
#define BOOTED_NS KAP_HOUR

struct member {
    struct kap_services services;
    struct kap_clock clock;
    _Atomic int64_t passed_ns; /* since the start */
    int64_t wrong_ns;          /* how far its wall clock is ahead of the cluster's */
    _Atomic int asked;         /* for ticks */
    struct kap_engine *engine;
    struct kap_input_log *log; /* NULL: it has none */
    struct kap_buf out;
};

/* ---- a node that writes down its input, and the time at which it gets it ---- */

static struct kap_buf *out_of(struct kap_node *n)
{
    struct member *m = kap_node_services(n)->ctx;
    kap_buf_addf(&m->out, "%lld: ", (long long)((kap_node_now(n) - START_NS) / KAP_MS));
    return &m->out;
}

static void point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct kap_point q = *p;
    q.time_ns -= START_NS;
    kap_line_write(out_of(n), &q, KAP_MS);
}

static const struct kap_node_run gather_run = { .point = point };
static const struct kap_node_type gather_type = {
    .name = "gather", .kind = "gather", .wants = KAP_EDGE_STREAM, .provides = KAP_EDGE_STREAM, .run = &gather_run
};
static const struct kap_node_type *all_nodes[100]; /* and gather() */

/* ---- members ---- */

static const struct kap_dbrp db_rp = { { "db", 2 }, { "rp", 2 } };

static int64_t wall(void *member)
{
    const struct member *m = member;
    return START_NS + m->wrong_ns + m->passed_ns;
}

static int64_t mono(void *member)
{
    return BOOTED_NS + ((const struct member *)member)->passed_ns;
}

static void ask(void *member)
{
    ((struct member *)member)->asked++;
}

/* A worker looks at its timers between two messages. */
static void settle(struct member *m)
{
    kap_engine_drain(m->engine);
    kap_engine_drain(m->engine);
}

static void pass_until(struct member *m, int64_t ms)
{
    m->passed_ns = ms * KAP_MS;
    settle(m);
}

/* An entry of that time. Without lines it is a tick. */
static void apply(struct member *m, int64_t ms, const char *lines)
{
    const int64_t time_ns = START_NS + ms * KAP_MS;
    const struct kap_write w = {
        .db = db_rp.db, .rp = db_rp.rp, .body = kap_str(lines), .now_ns = time_ns, .is_ordered = true
    };
    struct kap_input *in = NULL;
    struct kap_error err;
    size_t n;
    if (lines)
        OK(kap_engine_parse(m->engine, &w, &in, &n, &err), &err);
    m->passed_ns = KAP_MAX((int64_t)m->passed_ns, ms * KAP_MS);
    kap_engine_apply(m->engine, in, &(struct kap_entry_time){ time_ns, time_ns, START_NS - BOOTED_NS });
}

static struct member *member_new(unsigned workers, int64_t wrong_ns)
{
    struct kap_error err;
    struct member *m = KAP_NEW(struct member);
    m->wrong_ns = wrong_ns;
    m->clock = (struct kap_clock){ wall, mono, m };
    m->services = kap_services_none;
    m->services.ctx = m;
    m->services.clock = &m->clock;
    const struct kap_engine_options options = { .workers = workers, .clock = &m->clock, .services = &m->services };
    OK(kap_engine_new(&options, &m->engine, &err), &err);
    m->services.clock = kap_engine_clock(m->engine);
    kap_engine_begin_ordered_input(m->engine, ask, m);
    apply(m, 0, NULL);
    return m;
}

/* One member at a time has a log. */
static void attach_log(struct member *m)
{
    struct kap_error err;
    OK(kap_input_log_open(&(struct kap_input_log_options){ test_dir, 1 << 30, 0, &m->clock }, &m->log, &err), &err);
    kap_input_log_attach(m->log, m->engine);
}

static void member_free(struct member *m)
{
    kap_engine_free(m->engine);
    kap_input_log_close(m->log);
    if (m->log)
        assert_int_equal(remove_tree(test_dir) | mkdir(test_dir, 0700), 0);
    kap_buf_done(&m->out);
    kap_free(m);
}

static void start(struct member *m, const char *script, struct kap_task_options task)
{
    const struct kap_registry registry = { .nodes = all_nodes };
    struct kap_tick_script *s;
    struct kap_graph *g;
    struct kap_error err;
    OK(kap_tick_parse(kap_str(script), &s, &err), &err);
    OK(kap_tick_eval(s, &(struct kap_tick_options){ .registry = &registry }, &g, NULL, NULL, &err), &err);
    task.id = KAP_STR("t");
    task.graph = g;
    task.dbrps = &db_rp;
    task.ndbrps = 1;
    OK(kap_engine_start(m->engine, &task, &err), &err);
    kap_graph_unref(g);
    kap_tick_script_free(s);
}

static struct member *member_with(const char *script, unsigned workers, int64_t wrong_ns)
{
    struct member *m = member_new(workers, wrong_ns);
    start(m, script, (struct kap_task_options){ 0 });
    return m;
}

/* The output since the previous call. */
static void expect(struct member *m, const char *out)
{
    settle(m);
    STR_EQ(kap_buf_str(&m->out), out);
    kap_buf_reset(&m->out);
}

static void expect_as(struct member *m, struct member *first)
{
    settle(first);
    assert_true(first->out.n > 0);
    settle(m);
    kap_buf_addc(&first->out, '\0');
    kap_buf_addc(&m->out, '\0');
    size_t same = 0; /* Only the lines from the first difference on are shown. */
    for (size_t i = 0; m->out.p[i] && m->out.p[i] == first->out.p[i]; i++)
        same = m->out.p[i] == '\n' ? i + 1 : same;
    STR_EQ(kap_str(m->out.p + same), first->out.p + same);
}

/* ---- timers ---- */

#define FROM "stream|from().measurement('m')"
#define STATS FROM "|stats(1s)|gather()"

/* The second member is two hours behind with its work, so by its own clock no point is ahead. */
TEST(all_members_judge_wrong_clocks_by_the_time_of_the_entry)
{
    static const char script[] = FROM ".groupBy('site')|window().period(3s).every(3s)|sum('v')|gather()";
    struct member *first = member_with(script, 1, 0), *m = member_with(script, 4, 0);
    pass_until(m, 2 * KAP_HOUR / KAP_MS);
    for (int64_t ms = 1000; ms <= 10000; ms += 1000) {
        KAP_AUTO_BUF struct kap_buf lines = { 0 };
        for (int site = 0; site < 1000; site++)
            kap_buf_addf(&lines, "m,site=%d,host=a v=1\nm,site=%d,host=b v=100 %lld\nm,site=%d,host=c v=100 1\n", site,
                         site, (long long)(START_NS + KAP_HOUR + ms * KAP_MS), site);
        apply(first, ms, lines.p);
        settle(first);
        apply(m, ms, lines.p);
        settle(m);
    }
    expect_as(m, first);
    assert_non_null(strstr(m->out.p, "10000: m,site=999 sum=3 10000\n"));
    member_free(first);
    member_free(m);
}

TEST(explain_adds_the_dropped_and_late_points_of_all_groups)
{
    struct member *m = member_with(
        FROM ".groupBy('site')|window().period(3s).every(3s)|where(lambda: \"v\" > 1)|sum('v')|gather()", 4, 0);
    KAP_AUTO_BUF struct kap_buf lines = { 0 }, out = { 0 };
    struct kap_json j;
    struct kap_error err;
    for (int site = 0; site < 40; site++)
        kap_buf_addf(&lines, "m,site=%d v=1\nm,site=%d v=2 %lld\n", site, site, (long long)START_NS);
    apply(m, 1000, lines.p);
    apply(m, 4000, lines.p);
    settle(m);
    kap_json_init(&j, &out, false);
    OK(kap_engine_explain(m->engine, KAP_STR("t"), NULL, NULL, NULL, &j, &err), &err);
    assert_non_null(strstr(out.p, "\"late\":[{\"count\":80,\"why\":\"it is older than the open window"));
    assert_non_null(strstr(out.p, "\"dropped\":[{\"count\":40,\"why\":\"the condition was false\"}]"));
    member_free(m);
}

static void hold_worker(void *released, const struct kap_point *p)
{
    if (p->name == kap_sym_c("hold"))
        kap_sem_wait(released);
}

/* The second member finds all entries in its queue at once, and joins them into batches. Points set timers there that are due within the same batch. */
TEST(gathered_entries_have_the_results_of_single_ones)
{
    static const char *const scripts[] = {
        STATS,
        "stream|stats(1s)|gather()\n" FROM "|gather()",
        FROM ".groupBy('host')|derivative('v')|gather()",
        FROM ".lateness(150ms)|gather()",
        FROM ".groupBy('host')|barrier().idle(150ms).delete(TRUE)|cumulativeSum('v')|gather()",
    };
    for (size_t i = 0; i < KAP_COUNT(scripts); i++) {
        struct member *first = member_with(scripts[i], 1, 0), *m = member_with(scripts[i], 1, 0);
        struct kap_random r;
        sem_t released;
        sem_init(&released, 0, 0);
        kap_random_seed(&r, i);
        const uint64_t tap = kap_engine_tap(m->engine, &db_rp, 1, hold_worker, &released);
        apply(first, 1, "hold v=1\n");
        apply(m, 1, "hold v=1\n");
        for (int64_t ms = 10; ms < 15000; ms += 1 + (int64_t)kap_random_below(&r, 200)) {
            KAP_AUTO_BUF struct kap_buf lines = { 0 };
            const char *name = kap_random_below(&r, 3) ? "m" : "other";
            for (int host = (int)kap_random_below(&r, 8); host >= 0; host--)
                kap_buf_addf(&lines, "%s,host=%d v=%d\n", name, host, (int)kap_random_below(&r, 100));
            apply(first, ms, lines.p);
            settle(first);
            apply(m, ms, lines.p);
        }
        sem_post(&released);
        expect_as(m, first);
        kap_engine_untap(m->engine, tap);
        member_free(first);
        member_free(m);
        sem_destroy(&released);
    }
}

TEST(timers_fire_only_with_entries)
{
    struct member *m = member_with(STATS, 1, 0);
    apply(m, 100, "m v=1\nm v=2\n");
    pass_until(m, 3500);
    expect(m, "");
    apply(m, 999, "m v=3\n");
    expect(m, "");
    apply(m, 1000, "m v=4\n");
    expect(m, "1000: stats emitted=3i 1000\n");
    apply(m, 3400, NULL);
    expect(m, "2000: stats emitted=4i 2000\n3000: stats emitted=4i 3000\n");
    member_free(m);
}

TEST(a_worker_asks_for_a_tick_until_it_gets_one)
{
    struct member *m = member_with(STATS, 2, -KAP_HOUR);
    pass_until(m, 999);
    assert_int_equal(m->asked, 0);
    pass_until(m, 1000);
    assert_int_equal(m->asked, 1);
    pass_until(m, 1001);
    assert_int_equal(m->asked, 1);
    pass_until(m, 1100);
    assert_int_equal(m->asked, 2);
    apply(m, 1100, NULL);
    expect(m, "1000: stats emitted=0i 1000\n");
    pass_until(m, 1999);
    assert_int_equal(m->asked, 2);
    member_free(m);
}

TEST(timers_that_are_long_overdue_fire_once)
{
    struct member *m = member_with(STATS, 1, 0);
    apply(m, 60500, NULL);
    expect(m, "60500: stats emitted=0i 60000\n");
    member_free(m);
}

TEST(the_end_of_the_order_returns_to_the_local_clock)
{
    struct member *m = member_with(STATS, 1, 500 * KAP_MS);
    const struct kap_clock *clock = kap_engine_clock(m->engine);
    pass_until(m, 700);
    assert_int_equal(kap_clock_wall(clock), START_NS + 700 * KAP_MS);
    expect(m, "");
    kap_engine_end_ordered_input(m->engine);
    assert_int_equal(kap_clock_wall(clock), START_NS + 1200 * KAP_MS);
    assert_int_equal(kap_engine_position(m->engine), START_NS + 1200 * KAP_MS);
    expect(m, "1200: stats emitted=0i 1000\n");
    pass_until(m, 1500);
    expect(m, "2000: stats emitted=0i 2000\n");
    assert_int_equal(m->asked, 0);
    member_free(m);
}

/* ---- replicas ---- */

static const char *const scripts[] = {
    "var s = " FROM ".groupBy('host')\ns|gather()\ns|stats(1s)|gather()",
    FROM ".groupBy('host')|stats(1s)|derivative('emitted').unit(1s).nonNegative()|gather()", /* as in a deadman */
    "stream|stats(1s)|gather()",
    /* With this interval no two groups are due at once. Their order would not be part of the state. */
    FROM ".groupBy('host')|barrier().idle(701ms)|window().period(500ms).every(500ms)|count('v')|gather()",
};

enum { ENTRIES = 40 };

struct entry {
    int64_t ms;
    char lines[40];
};

/* Some of them are on the second at which timers are due, and some are for no task. */
static void make_entries(struct kap_random *r, struct entry ret[static ENTRIES])
{
    int64_t ms = 0;
    for (int i = 0; i < ENTRIES; i++) {
        ms += 100 * (1 + (int64_t)kap_random_below(r, kap_random_below(r, 5) ? 4 : 15));
        ret[i].ms = ms;
        snprintf(ret[i].lines, sizeof ret[i].lines, "%s,host=%s v=%d\n", ONE_OF(r, "m", "m", "m", "other"),
                 ONE_OF(r, "a", "b", "c"), i);
    }
}

static void check_ticks(struct kap_random *r)
{
    struct entry entries[ENTRIES];
    make_entries(r, entries);
    for (size_t s = 0; s < KAP_COUNT(scripts); s++) {
        struct member *plain = member_with(scripts[s], 1, 0), *ticked = member_with(scripts[s], 2, 7 * KAP_S);
        int64_t ms = 0;
        for (const struct entry *e = entries; e < entries + ENTRIES; ms = e++->ms) {
            while ((ms += 1 + (int64_t)kap_random_below(r, 400)) < e->ms)
                apply(ticked, ms, NULL);
            apply(plain, e->ms, e->lines);
            apply(ticked, e->ms, e->lines);
        }
        apply(plain, ms + 3000, NULL);
        apply(ticked, ms + 3000, NULL);
        expect_as(ticked, plain);
        member_free(plain);
        member_free(ticked);
    }
}

TEST(the_output_is_the_same_however_ticks_are_placed)
{
    for_seeds(10, check_ticks);
}

static void apply_to_both(struct member *a, struct member *b, const struct entry *from, const struct entry *end)
{
    for (; from < end; from++) {
        apply(a, from->ms, from->lines);
        apply(b, from->ms, from->lines);
    }
}

static void check_transfer(struct kap_random *r)
{
    struct entry entries[ENTRIES];
    make_entries(r, entries);
    const struct entry *taken = entries + 5 + kap_random_below(r, 10), *started = taken + kap_random_below(r, 15);
    const int64_t last_ms = entries[ENTRIES - 1].ms + 3000;
    for (size_t s = 0; s < KAP_COUNT(scripts); s++) {
        KAP_AUTO_BUF struct kap_buf state = { 0 };
        struct kap_entry_time at;
        struct kap_error err;
        struct member *first = member_with(scripts[s], 1, 0), *second = member_new(2, -7 * KAP_S);
        if (kap_random_below(r, 2))
            attach_log(second);
        struct kap_input_buffer *hold = kap_engine_buffer_input(second->engine, &db_rp, 1);
        apply_to_both(first, second, entries, taken);
        pass_until(first, taken[-1].ms + (int64_t)kap_random_below(r, 1500)); /* Its timers may be overdue. */
        OK(kap_engine_export_state(first->engine, KAP_STR("t"), &state, &at, NULL, &err), &err);
        kap_buf_reset(&first->out);
        apply_to_both(first, second, taken, started);
        start(second, scripts[s],
              (struct kap_task_options){ .snapshot = kap_buf_str(&state),
                                         .replica_ns = at.clock_ns,
                                         .buffered = { .buffer = hold, .after_ns = at.position_ns } });
        kap_input_buffer_free(hold);
        apply_to_both(first, second, started, entries + ENTRIES);
        apply(first, last_ms, NULL);
        apply(second, last_ms, NULL);
        expect_as(second, first);
        member_free(first);
        member_free(second);
    }
}

TEST(a_task_with_the_state_of_another_member_has_its_output)
{
    for_seeds(20, check_transfer);
}

/* A member that joins a view gets the entries that it has missed after its own, although their positions are earlier. */
TEST(a_task_that_begins_alone_gets_the_missed_entries_that_were_held)
{
    struct member *m = member_new(1, 0);
    attach_log(m);
    struct kap_input_buffer *hold = kap_engine_buffer_input(m->engine, &db_rp, 1);
    apply(m, 200, "m own=1");
    const int64_t held_ns = kap_engine_position(m->engine);
    apply(m, 100, "m missed=1");
    start(m, FROM "|gather()", (struct kap_task_options){ .buffered = { .buffer = hold, .after_ns = held_ns } });
    expect(m, "100: m missed=1 100\n");
    kap_input_buffer_free(hold);
    member_free(m);
}

TEST(a_task_that_has_waited_long_reports_each_interval)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_entry_time at;
    struct kap_error err;
    struct member *first = member_with(STATS, 1, 0), *second = member_new(1, 0);
    attach_log(second);
    struct kap_input_buffer *hold = kap_engine_buffer_input(second->engine, &db_rp, 1);
    OK(kap_engine_export_state(first->engine, KAP_STR("t"), &state, &at, NULL, &err), &err);
    for (int s = 1; s <= 60; s++) {
        apply(first, s * 1000, s % 25 == 1 ? "m v=1" : NULL);
        apply(second, s * 1000, s % 25 == 1 ? "m v=1" : NULL);
    }
    start(second, STATS,
          (struct kap_task_options){
              .snapshot = kap_buf_str(&state), .replica_ns = at.clock_ns, .buffered.buffer = hold });
    kap_input_buffer_free(hold);
    expect_as(second, first);
    member_free(first);
    member_free(second);
}

TEST(a_position_that_is_ahead_of_the_time_fires_no_timer_in_a_replay)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_error err;
    struct kap_input *in;
    struct kap_buffered_input held = { .complete_after_ns = START_NS + 2 * KAP_HOUR };
    size_t n;
    struct member *m = member_with(STATS, 1, 0);
    attach_log(m);
    apply(m, 100, "m v=1");
    OK(kap_engine_stop_and_save(m->engine, KAP_STR("t"), &state, &held.position_ns, &err), &err);
    OK(kap_engine_parse(m->engine,
                        &(struct kap_write){ db_rp.db, db_rp.rp, .body = KAP_STR("m v=2"), .is_ordered = true }, &in,
                        &n, &err),
       &err);
    kap_engine_apply(m->engine, in, &(struct kap_entry_time){ held.complete_after_ns, START_NS + 100 * KAP_MS });
    held.buffer = kap_engine_buffer_input(m->engine, &db_rp, 1);
    held.recovery = kap_input_log_plan_restart(m->log, KAP_MINUTE, false);
    start(m, STATS, (struct kap_task_options){ .snapshot = kap_buf_str(&state), .buffered = held });
    kap_input_buffer_free(held.buffer);
    kap_recovery_unref(held.recovery);
    expect(m, "");
    apply(m, 1000, NULL);
    expect(m, "1000: stats emitted=2i 1000\n");
    member_free(m);
}

/* ---- tasks whose member has failed ---- */

enum lack { LACKS_NOTHING, HAS_GAP, WAS_FILLED, READS_STATISTICS };

/* Whether the task has the output of one that has run on. */
static bool moves_unchanged(struct kap_random *r, const char *script, enum lack lack)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct entry entries[ENTRIES];
    struct kap_error err;
    int64_t position_ns;
    make_entries(r, entries);
    const struct entry *saved = entries + 5 + kap_random_below(r, 5), *held = saved + 20,
                       *started = held + kap_random_below(r, 5);
    struct member *first = member_with(script, 1, 0), *second = member_new(2, -7 * KAP_S);
    attach_log(second);
    apply_to_both(first, second, entries, saved);
    OK(kap_engine_export_state(first->engine, KAP_STR("t"), &state, NULL, &position_ns, &err), &err);
    kap_buf_reset(&first->out);
    apply_to_both(first, second, saved, held);
    struct kap_input_buffer *hold = kap_engine_buffer_input(second->engine, &db_rp, 1);
    struct kap_recovery *recovery = kap_input_log_plan_failover(second->log, 0, kap_input_buffer_position(hold));
    struct kap_point_set *read = lack == WAS_FILLED ? kap_point_set_new() : NULL;
    if (lack == READS_STATISTICS)
        kap_engine_expect_statistics(second->engine, db_rp.db, db_rp.rp);
    apply_to_both(first, second, held, started);
    start(second, script,
          (struct kap_task_options){
              .snapshot = kap_buf_str(&state),
              .buffered = { .buffer = hold,
                            .backfilled = read,
                            .recovery = recovery,
                            .position_ns = position_ns,
                            .complete_after_ns = START_NS + (lack == HAS_GAP ? KAP_MINUTE : 0) } });
    kap_point_set_unref(read);
    kap_input_buffer_free(hold);
    kap_recovery_unref(recovery);
    apply_to_both(first, second, started, entries + ENTRIES);
    settle(first);
    settle(second);
    assert_true(first->out.n > 0);
    const bool is_equal = kap_str_eq(kap_buf_str(&second->out), kap_buf_str(&first->out));
    member_free(first);
    member_free(second);
    return is_equal;
}

static void check_move(struct kap_random *r)
{
    const char *const counts = FROM "|stats(100ms)|derivative('emitted').unit(1s).nonNegative()|gather()";
    assert_true(moves_unchanged(r, scripts[1], LACKS_NOTHING));
    assert_true(
        moves_unchanged(r, "stream|stats(1s)|gather()\n" FROM ".where(lambda: \"host\" == 'a')", LACKS_NOTHING));
    assert_true(moves_unchanged(r, counts, LACKS_NOTHING));
    /* These leave the intervals out, as their counts could be too low. */
    assert_false(moves_unchanged(r, counts, HAS_GAP));
    assert_false(moves_unchanged(r, counts, WAS_FILLED));
    assert_false(moves_unchanged(r, counts, READS_STATISTICS));
    assert_false(moves_unchanged(r, FROM "|barrier().idle(1s)|stats(100ms)|gather()", LACKS_NOTHING));
}

TEST(stats_report_the_intervals_since_the_checkpoint_if_the_input_log_is_complete)
{
    for_seeds(20, check_move);
}

int main(void)
{
    size_t n = 0;
    for (; kap_node_types[n] && n + 2 < KAP_COUNT(all_nodes); n++)
        all_nodes[n] = kap_node_types[n];
    all_nodes[n] = &gather_type;
    return run_all_tests(make_test_dir, drop_test_dir);
}
