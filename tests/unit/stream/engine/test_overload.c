/* Tasks that are short of memory, and deadmen while writes are refused: alone, and as replicas that get the same entries. */
#include "stream/nodes/script.h"

#include "base/daemon/problems.h"
#include "base/system/memory_size.h"
#include "base/time/duration.h"
#include "stream/engine/control_entries.h"
#include "stream/engine/ordered_input.h"

#define START_NS (1700000040 * KAP_S) /* a full minute */
#define ALERT "|stateCount(lambda: \"v\" > 0)|alert().crit(lambda: \"state_count\" >= 2).stateChangesOnly().topic('t')"
#define BY_ALL "stream|from().groupBy(*)" ALERT
#define BY_HOST "stream|from().groupBy('host')"

static _Atomic int64_t now_ns;
static const struct kap_control_entry refused = { KAP_CONTROL_ENTRY_WRITES_REFUSED, { "db/rp", 5 } };

struct server {
    struct kap_engine *engine;
    struct kap_services services;
    _Atomic int events, proposals;
};

static int64_t read_now(void *ctx)
{
    return now_ns;
}

static void count_event(void *server, struct kap_event *ev)
{
    ((struct server *)server)->events++;
}

static void count_proposal(void *server, struct kap_control_entry notice)
{
    ((struct server *)server)->proposals++;
}

static void ignore_tick(void *server)
{
}

static void open_server(struct server *s, struct kap_engine_limits limits, bool is_member)
{
    static const struct kap_clock clock = { read_now, read_now, NULL };
    now_ns = START_NS;
    kap_problems_reset(&clock);
    *s = (struct server){ .services = kap_services_none };
    s->services.ctx = s;
    s->services.alert_collect = count_event;
    const struct kap_engine_options options = { 2, &clock, &s->services, limits };
    assert_int_equal(kap_engine_new(&options, &s->engine, NULL), KAP_OK);
    s->services.clock = kap_engine_clock(s->engine);
    kap_engine_set_control_proposer(s->engine, count_proposal);
    if (is_member)
        kap_engine_begin_ordered_input(s->engine, ignore_tick, s);
}

static void start_task(struct server *s, const char *id, const char *text, struct kap_str snapshot)
{
    static const struct kap_dbrp dbrp = { { "db", 2 }, { "rp", 2 } };
    static const struct kap_registry registry = { .nodes = kap_node_types };
    struct kap_task_options task = { .id = kap_str(id), .dbrps = &dbrp, .ndbrps = 1, .snapshot = snapshot };
    struct kap_tick_script *script;
    struct kap_error err;
    OK(kap_tick_parse(kap_str(text), &script, &err), &err);
    OK(kap_tick_eval(script, &(struct kap_tick_options){ .registry = &registry }, &task.graph, NULL, NULL, &err), &err);
    OK(kap_engine_start(s->engine, &task, &err), &err);
    kap_graph_unref(task.graph);
    kap_tick_script_free(script);
}

static void write_lines(struct server *s, const char *lines)
{
    const struct kap_write w = { KAP_STR("db"), KAP_STR("rp"), .body = kap_str(lines),
                                 .is_ordered = kap_engine_is_ordered(s->engine) };
    const int64_t time_ns = ++now_ns;
    struct kap_input *in;
    size_t n;
    assert_int_equal(kap_engine_parse(s->engine, &w, &in, &n, NULL), KAP_OK);
    if (w.is_ordered)
        kap_engine_apply(s->engine, in, &(struct kap_entry_time){ time_ns, time_ns });
    else
        assert_true(kap_engine_submit(s->engine, in, NULL, NULL));
    kap_engine_drain(s->engine);
}

static void write_requests(struct server *s, int first, int n)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    for (int i = first; i < first + n; i++)
        kap_buf_addf(&lines, "m,host=h%d,request=%d,zone=z v=0\n", i % 3, i);
    write_lines(s, lines.p);
}

static void pass_minutes(struct server *s, int minutes)
{
    while (minutes-- > 0) {
        now_ns += KAP_MINUTE;
        if (kap_engine_is_ordered(s->engine))
            kap_engine_apply(s->engine, NULL, &(struct kap_entry_time){ now_ns, now_ns });
        for (int i = 0; i < 3; i++) /* A worker reads the clock between two rounds of messages. */
            kap_engine_drain(s->engine);
    }
}

static int64_t count_groups(struct server *s, const char *id)
{
    struct kap_task_stats stats;
    struct kap_graph *graph;
    assert_int_equal(kap_engine_task_stats(s->engine, kap_str(id), &stats, &graph, NULL), KAP_OK);
    const int64_t groups = stats.nodes[stats.n - 1].working_cardinality;
    kap_task_stats_done(&stats);
    kap_graph_unref(graph);
    return groups;
}

static bool has_problem(const char *text)
{
    struct kap_arena *arena = kap_arena_new_for(0);
    const struct kap_problem_list list = kap_problems_list(arena);
    bool has = false;
    for (size_t i = 0; i < list.n; i++)
        has |= strstr(list.v[i].text.p, text) != NULL;
    kap_arena_free(arena);
    return has;
}

TEST(a_full_task_alerts_for_known_groups_and_gets_its_memory_back)
{
    static const char *const scripts[] = { BY_ALL, "stream|from()|groupBy('host', 'request')" ALERT,
                                           "stream|from()|from().groupBy(*)" ALERT };
    for (size_t i = 0; i < KAP_COUNT(scripts); i++) {
        struct server s;
        open_server(&s, (struct kap_engine_limits){ .task_bytes = 100000 }, false);
        start_task(&s, "t", scripts[i], KAP_STR(""));
        start_task(&s, "other", BY_HOST ".maxAge(1h)|stateCount(lambda: TRUE)", KAP_STR(""));
        write_lines(&s, "m,host=rare v=0\nm,host=db,request=bad v=1");
        write_requests(&s, 0, 6000);
        assert_in_range(count_groups(&s, "t"), 300, 3000);
        assert_true(has_problem("memory-budget: the tag request has new values"));
        write_lines(&s, "m,host=db,request=bad v=1\nm,host=new v=1\nm,host=new v=1");
        assert_int_equal(s.events, 1);
        assert_int_equal(count_groups(&s, "other"), 6);
        pass_minutes(&s, 1);
        write_lines(&s, "m,host=new v=1");
        assert_true(has_problem("the tag request"));
        pass_minutes(&s, 4);
        assert_in_range(count_groups(&s, "t"), 300, 3000);
        pass_minutes(&s, 1);
        assert_int_equal(count_groups(&s, "t"), 2); /* One lacks the tag, and one has an open alert. */
        assert_false(has_problem("refuses"));
        write_lines(&s, "m,host=new v=1\nm,host=new v=1");
        assert_int_equal(s.events, 2);
        kap_engine_free(s.engine);
    }
}

TEST(a_shortage_of_the_process_stops_only_the_task_that_grows)
{
    for (int is_small = 0; is_small < 2; is_small++) {
        struct server s;
        open_server(&s,
                    (struct kap_engine_limits){ .process_bytes = is_small ? kap_read_resident_bytes() / 2 : SIZE_MAX },
                    false);
        start_task(&s, "t", BY_ALL, KAP_STR(""));
        start_task(&s, "other", BY_HOST ALERT, KAP_STR(""));
        write_requests(&s, 0, 2000);
        write_lines(&s, "m,host=new v=0");
        assert_int_equal(count_groups(&s, "t"), is_small ? 101 : 2001);
        assert_int_equal(count_groups(&s, "other"), 4);
        assert_int_equal(has_problem("short of memory"), is_small);
        assert_int_equal(has_problem("MiB of memory"), is_small);
        kap_engine_free(s.engine);
    }
}

TEST(replicas_with_different_budgets_refuse_the_same_groups)
{
    struct server small, large;
    open_server(&small, (struct kap_engine_limits){ .task_bytes = 100000 }, true);
    open_server(&large, (struct kap_engine_limits){ 0 }, true);
    struct server *const both[] = { &small, &large };
    int written = 0;
    for (size_t i = 0; i < 2; i++)
        start_task(both[i], "t", BY_ALL, KAP_STR(""));
    for (; !small.proposals && written < 5000; written += 50)
        for (size_t i = 0; i < 2; i++)
            write_requests(both[i], written, 50);
    assert_int_equal(small.proposals, 1);
    for (size_t i = 0; i < 2; i++) {
        /* The tasks are behind: the notice is there before they process the entry that precedes it. */
        kap_engine_apply_control_entry(
            both[i]->engine, (struct kap_control_entry){ KAP_CONTROL_ENTRY_TASK_FULL, KAP_STR("t ") }, now_ns + 1);
        write_requests(both[i], written, 50);
        write_requests(both[i], written + 50, 50);
        assert_int_equal(count_groups(both[i], "t"), written + 50);
        kap_engine_free(both[i]->engine);
    }
}

TEST(a_deadman_leaves_out_an_interval_with_refused_writes)
{
    static const char script[] = BY_HOST "|deadman(1.0, 1m).stateChangesOnly().topic('t')";
    struct server s, next;
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    open_server(&s, (struct kap_engine_limits){ 0 }, true);
    open_server(&next, (struct kap_engine_limits){ 0 }, true);
    start_task(&s, "t", script, KAP_STR(""));
    write_lines(&s, "m,host=a v=1\nm,host=b v=1");
    pass_minutes(&s, 1);
    write_lines(&s, "m,host=a v=1\nm,host=a v=1");
    kap_engine_apply_control_entry(
        s.engine, (struct kap_control_entry){ KAP_CONTROL_ENTRY_WRITES_REFUSED, KAP_STR("another") }, now_ns);
    kap_engine_apply_control_entry(s.engine, refused, now_ns + KAP_MINUTE); /* just after this interval */
    pass_minutes(&s, 1);
    assert_int_equal(s.events, 1); /* b is dead */
    write_lines(&s, "m,host=a v=1\nm,host=b v=1\nm,host=b v=1");
    assert_int_equal(kap_engine_stop_and_save(s.engine, KAP_STR("t"), &state, NULL, NULL), KAP_OK);
    start_task(&next, "t", script, kap_buf_str(&state)); /* This member has not had the notice. */
    pass_minutes(&next, 1);
    assert_int_equal(next.events, 1); /* b is back, and a is excused */
    assert_true(has_problem("does not report its silent groups"));
    pass_minutes(&next, 1);
    assert_int_equal(next.events, 3);
    assert_false(has_problem("does not report its silent groups"));
    kap_engine_free(s.engine);
    kap_engine_free(next.engine);
}

/* Lets a minute pass, in whose first `seconds` writes are refused. The host a reports in it. */
static void refuse_in_minute(struct server *s, int seconds)
{
    write_lines(s, "m,host=a v=1");
    for (int i = 0; i < seconds; i++)
        kap_engine_apply_control_entry(s->engine, refused, now_ns + i * KAP_S);
    pass_minutes(s, 1);
}

static void start_deadman_of_two_hosts(struct server *s)
{
    open_server(s, (struct kap_engine_limits){ 0 }, true);
    start_task(s, "t", BY_HOST "|deadman(0.0, 1m).stateChangesOnly().topic('t')", KAP_STR(""));
    write_lines(s, "m,host=a v=1\nm,host=b v=1");
    pass_minutes(s, 1);
}

TEST(after_a_long_overload_a_writer_has_over_a_minute_to_return)
{
    struct server s;
    start_deadman_of_two_hosts(&s);
    for (int minute = 0; minute < 20; minute++)
        refuse_in_minute(&s, 60);
    refuse_in_minute(&s, 50);
    refuse_in_minute(&s, 0); /* The host b may pause for all of this minute. */
    assert_int_equal(s.events, 0);
    refuse_in_minute(&s, 0);
    assert_int_equal(s.events, 1);
    kap_engine_free(s.engine);
}

TEST(brief_refusals_that_keep_hiding_a_dead_host_are_a_critical_problem)
{
    struct server s;
    start_deadman_of_two_hosts(&s);
    for (int minute = 1; minute <= 5; minute++) {
        refuse_in_minute(&s, 2);
        assert_int_equal(kap_problem_is_open(KAP_PROBLEM_SILENT_HOSTS_HIDDEN, KAP_STR("t")), minute >= 3);
    }
    assert_int_equal(s.events, 0);
    refuse_in_minute(&s, 0);
    assert_int_equal(s.events, 1); /* b is dead */
    assert_false(kap_problem_is_open(KAP_PROBLEM_SILENT_HOSTS_HIDDEN, KAP_STR("t")));
    kap_engine_free(s.engine);
}

TEST(brief_refusals_after_a_long_overload_are_a_critical_problem_too)
{
    struct server s;
    start_deadman_of_two_hosts(&s);
    for (int minute = 0; minute < 25; minute++)
        refuse_in_minute(&s, minute < 20 ? 60 : 2);
    assert_true(kap_problem_is_open(KAP_PROBLEM_SILENT_HOSTS_HIDDEN, KAP_STR("t")));
    refuse_in_minute(&s, 0);
    assert_int_equal(s.events, 1);
    kap_engine_free(s.engine);
}

TEST(a_lasting_overload_adds_no_critical_problem_and_the_dead_host_is_reported_after_it)
{
    struct server s;
    start_deadman_of_two_hosts(&s);
    for (int minute = 1; minute <= 6; minute++) {
        refuse_in_minute(&s, minute < 6 ? 60 : 20);
        assert_true(kap_problem_is_open(KAP_PROBLEM_DEADMAN_SUSPENDED, KAP_STR("t")));
        assert_false(kap_problem_is_open(KAP_PROBLEM_SILENT_HOSTS_HIDDEN, KAP_STR("t")));
    }
    assert_int_equal(s.events, 0);
    refuse_in_minute(&s, 0);
    assert_int_equal(s.events, 1);
    kap_engine_free(s.engine);
}

static void take_50_ms(void *ctx, const struct kap_point *p)
{
    now_ns += 50 * KAP_MS;
}

TEST(a_slowed_worker_pauses_but_still_alerts)
{
    struct server s;
    open_server(&s, (struct kap_engine_limits){ 0 }, false);
    start_task(&s, "t", BY_ALL, KAP_STR(""));
    const uint64_t tap = kap_engine_tap(s.engine, &(struct kap_dbrp){ KAP_STR("db"), KAP_STR("rp") }, 1, take_50_ms,
                                        NULL);
    const int64_t began_ns = kap_clock_mono(&kap_clock_system);
    kap_engine_slow_workers(s.engine, 900 * KAP_MS);
    write_lines(&s, "m,host=a v=1 1\nm,host=a v=1 2\n");
    assert_true(kap_clock_mono(&kap_clock_system) - began_ns >= 600 * KAP_MS);
    assert_int_equal(s.events, 1);
    kap_engine_untap(s.engine, tap);
    kap_engine_free(s.engine);
}

TEST(a_slowed_worker_fires_the_timers_of_all_its_tasks)
{
    static const char *const tasks[] = { "t", "u", "v", "w", "x" }; /* There are two workers. */
    struct server s;
    open_server(&s, (struct kap_engine_limits){ 0 }, false);
    for (size_t i = 0; i < KAP_COUNT(tasks); i++)
        start_task(&s, tasks[i], BY_HOST "|deadman(0.0, 1m).stateChangesOnly().topic('t')", KAP_STR(""));
    write_lines(&s, "m,host=a v=1\nm,host=b v=1");
    pass_minutes(&s, 1);
    write_lines(&s, "m,host=a v=1");
    kap_engine_slow_workers(s.engine, 10 * KAP_MINUTE);
    pass_minutes(&s, 1);
    for (size_t i = 0; i < KAP_COUNT(tasks); i++) /* Each round of messages is followed by a timer. */
        kap_engine_drain(s.engine);
    assert_int_equal(s.events, KAP_COUNT(tasks)); /* b is dead */
    kap_engine_free(s.engine);
}

TEST(an_input_of_another_member_is_missing_until_its_notice_expires)
{
    struct server s;
    KAP_AUTO_BUF struct kap_buf missing = { 0 };
    open_server(&s, (struct kap_engine_limits){ 0 }, true);
    kap_engine_expect_input(s.engine, KAP_STR("db"), KAP_STR("topic"), KAP_STR("cell=0"));
    kap_engine_apply_control_entry(
        s.engine, (struct kap_control_entry){ KAP_CONTROL_ENTRY_INPUT_SET, KAP_STR("cell=0") }, now_ns);
    assert_false(kap_engine_find_missing_input(s.engine, &missing));
    kap_engine_apply_control_entry(
        s.engine, (struct kap_control_entry){ KAP_CONTROL_ENTRY_INPUT_SET, KAP_STR("cell=1") }, now_ns);
    assert_true(kap_engine_find_missing_input(s.engine, &missing));
    assert_string_equal(missing.p, "cell=1");
    pass_minutes(&s, 1);
    assert_false(kap_engine_find_missing_input(s.engine, &missing));
    kap_engine_free(s.engine);
}

int main(void)
{
    const int failed = run_all_tests(NULL, NULL);
    kap_problems_reset(&kap_clock_system);
    return failed;
}
