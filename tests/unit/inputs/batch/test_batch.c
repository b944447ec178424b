/* Live batch tasks on a clock that the test moves, against an InfluxDB that says what the test wants. */
#include "inputs/batch/batch.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/daemon/problems.h"
#include "base/threads/thread.h"
#include "stream/engine/input_buffer.h"
#include "stream/engine/ordered_input.h"
#include "stream/runtime/offline_runner.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/sources/query.h"
#include "lang/tick/tick.h"
#include "test.h"
#include "net/influxdb/server.h"

#include <stdatomic.h>

static _Atomic int64_t now_ns;

static int64_t test_time(void *ctx)
{
    return atomic_load(&now_ns);
}

static _Atomic int64_t set_back_ns; /* the wall clock alone */

static int64_t test_mono(void *ctx)
{
    return atomic_load(&now_ns) + atomic_load(&set_back_ns);
}
static const struct kap_clock test_clock = { test_time, test_mono, NULL };

static struct {
    struct server server;
    struct kap_influxdb *db;
    struct kap_engine *engine;
    struct kap_batches *batches;
    struct kap_graph *graph;
} t;

static int64_t at(const char *time)
{
    int64_t ns;
    struct kap_error err;
    OK(kap_time_parse_rfc3339(kap_str(time), &ns, &err), &err);
    return ns;
}

static _Atomic bool has_begun;               /* a query */
static _Atomic enum kap_status taken_midway; /* the state, after the rows of the latest query and before its end */
static char latest_name[128];                /* under which the replicas share the answer */

static struct kap_shared_call {
    const char *answer; /* of another replica; NULL: this one makes the query */
    void (*is_ready)(void *arg);
    void *_Atomic arg;
} once;

static struct kap_shared_call *begin_once(void *ctx, const struct kap_shared_call_spec *work,
                                          void (*is_ready)(void *arg), void *arg)
{
    snprintf(latest_name, sizeof latest_name, "%.*s", KAP_STR_ARG(work->name));
    once.is_ready = is_ready;
    if (once.answer)
        once.arg = arg;
    else
        is_ready(arg);
    return &once;
}

static enum kap_shared_call_outcome finish_once(struct kap_shared_call *call, const struct kap_shared_call_spec *work,
                                                struct kap_shared_call_result *ret)
{
    if (call->answer && *work->cancel)
        return KAP_SHARED_CALL_CANCELLED;
    if (call->answer) {
        kap_buf_adds(&ret->data, call->answer);
        return KAP_SHARED_CALL_KNOWN;
    }
    has_begun = true;
    (void)work->run(work->ctx, NULL);
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_error err;
    int64_t queried_ns;
    taken_midway = kap_engine_export_state(t.engine, KAP_STR("t"), &state, NULL, &queried_ns, &err);
    return KAP_SHARED_CALL_RAN;
}

static void open_all(const char *script, const struct server_answer *answers, size_t n)
{
    static const struct kap_handler_type *const none[] = { NULL };
    static const struct kap_registry registry = { kap_node_types, none };
    static const struct kap_dbrp dbrp = { KAP_STR("d"), KAP_STR("r") };
    const struct kap_tick_options to = { .registry = &registry, .type = KAP_TASK_BATCH };
    struct kap_tick_script *s;
    struct kap_error err;
    server_start(&t.server, answers, n);
    const struct kap_str url = kap_str(t.server.url);
    const struct kap_influxdb_cluster c = { .name = KAP_STR("one"), .is_default = true, .urls = &url, .nurls = 1 };
    t.db = kap_influxdb_new(&c, 1);
    const struct kap_engine_options eo = { .workers = 1, .clock = &test_clock, .services = &kap_services_none };
    OK(kap_engine_new(&eo, &t.engine, &err), &err);
    OK(kap_tick_parse(kap_str(script), &s, &err), &err);
    OK(kap_tick_eval(s, &to, &t.graph, NULL, NULL, &err), &err);
    kap_tick_script_free(s);
    const struct kap_task_options o = { .id = KAP_STR("t"), .graph = t.graph, .dbrps = &dbrp, .ndbrps = 1 };
    OK(kap_engine_start(t.engine, &o, &err), &err);
    const struct kap_batches_options bo = { t.engine, t.db, &test_clock, NULL, begin_once, finish_once };
    has_begun = false;
    t.batches = kap_batches_new(&bo);
    OK(kap_batches_start(t.batches, KAP_STR("t"), t.graph, &dbrp, 1, atomic_load(&now_ns), (struct kap_batch_past){ 0 },
                         &err),
       &err);
}

static void close_all(void)
{
    kap_batches_stop(t.batches, KAP_STR("t"));
    kap_batches_free(t.batches);
    kap_engine_free(t.engine);
    kap_influxdb_free(t.db);
    kap_graph_unref(t.graph);
    server_stop(&t.server);
}

static struct kap_batches_stats wait_for(uint64_t queries)
{
    struct kap_batches_stats s;
    for (int i = 0; i < 3000; i++) {
        s = kap_batches_stats(t.batches);
        if (s.queries == queries)
            return s;
        nanosleep(&(struct timespec){ .tv_nsec = 10000000 }, NULL);
    }
    fail_msg("%llu queries", (unsigned long long)s.queries);
    return s;
}

static int64_t points(void)
{
    struct kap_task_stats s;
    struct kap_graph *g;
    struct kap_error err;
    OK(kap_engine_task_stats(t.engine, KAP_STR("t"), &s, &g, &err), &err);
    const int64_t n = s.nodes[1].counters[KAP_QUERY_POINTS];
    kap_task_stats_done(&s);
    kap_graph_unref(g);
    return n;
}

static int64_t errors(void)
{
    struct kap_task_stats s;
    struct kap_graph *g;
    struct kap_error err;
    OK(kap_engine_task_stats(t.engine, KAP_STR("t"), &s, &g, &err), &err);
    const int64_t n = s.nodes[1].errors;
    kap_task_stats_done(&s);
    kap_graph_unref(g);
    return n;
}

static void has(const char *text, const char *part)
{
    if (!strstr(text, part))
        fail_msg("no '%s' in:\n%s", part, text);
}

#define ROW \
    "{\"results\":[{\"series\":[{\"name\":\"m\",\"columns\":[\"time\",\"v\"],\"values\":[[\"2020-01-01T00:00:00Z\",1]" \
    "]}]}]}\n"

/* Which ten seconds the n-th query asked for; it ends at `time`. */
static void asked(size_t n, const char *time)
{
    char part[64];
    snprintf(part, sizeof part, "time%%20%%3C%%20%%272020-01-01T%.2s%%3A%.2s%%3A%.2sZ%%27", time, time + 3, time + 6);
    has(server_request(&t.server, n), part);
}

TEST(late_ticks_are_asked_for_one_after_the_other)
{
    const struct server_answer ok = { .status = 200, .body = ROW };
    atomic_store(&now_ns, at("2020-01-01T00:00:03Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()", &ok, 1);
    assert_int_equal(kap_batches_stats(t.batches).scheduled, 1);
    atomic_store(&now_ns, at("2020-01-01T00:00:10Z"));
    (void)wait_for(1);
    asked(0, "00:00:10");
    atomic_store(&now_ns, at("2020-01-01T00:00:41Z")); /* an answer took half a minute */
    (void)wait_for(4);
    asked(1, "00:00:20");
    asked(2, "00:00:30");
    asked(3, "00:00:40");
    close_all();
}

TEST(the_ticks_during_a_wrong_clock_are_asked_for_after_its_correction)
{
    const struct server_answer ok = { .status = 200, .body = ROW };
    atomic_store(&now_ns, at("2020-01-01T00:00:03Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()", &ok, 1);
    atomic_store(&now_ns, at("2020-01-01T00:00:10Z"));
    (void)wait_for(1);
    atomic_fetch_sub(&set_back_ns, KAP_HOUR);
    atomic_store(&now_ns, at("2020-01-01T01:00:11Z"));
    (void)wait_for(11);
    atomic_store(&now_ns, at("2020-01-01T00:00:31Z"));
    atomic_fetch_add(&set_back_ns, KAP_HOUR);
    (void)wait_for(13);
    asked(11, "00:00:20");
    asked(12, "00:00:30");
    close_all();
}

TEST(the_ticks_before_a_wrong_step_back_are_not_repeated_after_its_correction)
{
    const struct server_answer ok = { .status = 200, .body = ROW };
    atomic_store(&now_ns, at("2020-01-01T01:00:03Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()", &ok, 1);
    atomic_store(&now_ns, at("2020-01-01T01:00:10Z"));
    (void)wait_for(1);
    atomic_fetch_add(&set_back_ns, KAP_HOUR);
    atomic_store(&now_ns, at("2020-01-01T00:00:15Z"));
    kap_sleep(2 * KAP_S); /* The schedule looks at the clock once a second. */
    while (kap_batches_stats(t.batches).queries < 2) {
        atomic_fetch_add(&now_ns, KAP_S);
        kap_sleep(KAP_S / 2);
    }
    atomic_fetch_sub(&set_back_ns, KAP_HOUR);
    atomic_store(&now_ns, at("2020-01-01T01:00:39Z"));
    (void)wait_for(4);
    asked(2, "01:00:20");
    asked(3, "01:00:30");
    close_all();
}

static void *await_announcement(const char *time)
{
    atomic_store(&now_ns, at(time));
    for (int i = 0; i < 30000 && !once.arg; i++)
        kap_sleep(KAP_MS);
    assert_non_null(once.arg);
    return atomic_exchange(&once.arg, NULL);
}

TEST(all_series_of_another_replica_arrive_and_a_stop_does_not_wait_for_it)
{
    enum { SERIES = 150 };
    KAP_AUTO_BUF struct kap_buf answer = { 0 };
    kap_buf_adds(&answer, "{\"results\":[{\"series\":[");
    for (int i = 0; i < SERIES; i++)
        kap_buf_addf(&answer,
                     "{\"name\":\"m%d\",\"columns\":[\"time\",\"v\"],\"values\":[[\"2020-01-01T00:00:00Z\",1]]}%s", i,
                     i + 1 < SERIES ? "," : "]}]}\n");
    const struct server_answer unused = { .status = 503 };
    once.answer = answer.p;
    atomic_store(&now_ns, at("2020-01-01T00:00:03Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()", &unused, 1);
    void *query = await_announcement("2020-01-01T00:00:10Z");
    assert_int_equal(points(), 0);
    once.is_ready(query);
    assert_int_equal(wait_for(1).failures, 0);
    (void)await_announcement("2020-01-01T00:00:20Z");
    kap_batches_stop(t.batches, KAP_STR("t"));
    assert_int_equal(points(), SERIES);
    close_all();
    once.answer = NULL;
}

static void no_tick(void *ctx)
{
}

TEST(the_clock_of_a_cluster_goes_back_and_each_tick_is_asked_for_once)
{
    const struct server_answer ok = { .status = 200, .body = ROW };
    atomic_store(&now_ns, at("2020-01-01T00:00:03Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()", &ok, 1);
    kap_engine_begin_ordered_input(t.engine, no_tick, NULL);
    pthread_mutex_lock(&t.server.lock); /* The server does not respond meanwhile. */
    atomic_store(&now_ns, at("2020-01-01T00:00:10Z"));
    while (!has_begun)
        kap_sleep(KAP_MS);
    atomic_store(&now_ns, at("2020-01-01T00:00:07Z"));
    atomic_store(&set_back_ns, 3 * KAP_S);
    pthread_mutex_unlock(&t.server.lock);
    (void)wait_for(1);
    atomic_store(&now_ns, at("2020-01-01T00:00:31Z"));
    atomic_store(&set_back_ns, 6 * KAP_S);
    (void)wait_for(3);
    asked(0, "00:00:10");
    asked(1, "00:00:20");
    asked(2, "00:00:30");
    close_all();
}

TEST(a_state_that_is_taken_before_the_first_answer_says_where_queries_begin)
{
    const struct server_answer ok = { .status = 503 };
    const struct kap_dbrp dbrp = { KAP_STR("d"), KAP_STR("r") };
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_error err;
    int64_t queried_ns;
    atomic_store(&now_ns, at("2020-01-01T00:00:08Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()", &ok, 1);
    kap_batches_stop(t.batches, KAP_STR("t"));
    OK(kap_batches_start(t.batches, KAP_STR("t"), t.graph, &dbrp, 1, 0,
                         (struct kap_batch_past){ .queried_ns = at("2020-01-01T00:00:01Z") }, &err),
       &err);
    OK(kap_engine_export_state(t.engine, KAP_STR("t"), &state, NULL, &queried_ns, &err), &err);
    assert_int_equal(queried_ns, at("2020-01-01T00:00:01Z"));
    close_all();
}

TEST(a_restart_with_a_slower_clock_repeats_no_query)
{
    const struct server_answer ok = { .status = 200, .body = ROW };
    const struct kap_dbrp dbrp = { KAP_STR("d"), KAP_STR("r") };
    struct kap_error err;
    atomic_store(&now_ns, at("2020-01-01T00:00:08Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()", &ok, 1);
    kap_batches_free(t.batches);
    t.batches = kap_batches_new(
        &(struct kap_batches_options){ t.engine, t.db, &test_clock, NULL, .done_ns = at("2020-01-01T00:00:10Z") });
    OK(kap_batches_start(t.batches, KAP_STR("t"), t.graph, &dbrp, 1, 0, (struct kap_batch_past){ .is_restart = true },
                         &err),
       &err);
    atomic_store(&now_ns, at("2020-01-01T00:00:20Z"));
    (void)wait_for(1);
    asked(0, "00:00:20");
    close_all();
}

TEST(no_query_begins_after_a_halt)
{
    const struct server_answer ok = { .status = 200, .body = ROW };
    atomic_store(&now_ns, at("2020-01-01T00:00:03Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()", &ok, 1);
    kap_batches_halt(t.batches);
    atomic_store(&now_ns, at("2020-01-01T00:00:10Z"));
    nanosleep(&(struct timespec){ 1, 200000000 }, NULL); /* The schedule looks at the clock once a second. */
    assert_false(has_begun);
    close_all();
}

TEST(no_state_is_taken_in_the_middle_of_an_answer)
{
    const struct server_answer ok = { .status = 200, .body = ROW };
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_error err;
    int64_t queried_ns;
    atomic_store(&now_ns, at("2020-01-01T00:00:03Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()", &ok, 1);
    atomic_store(&now_ns, at("2020-01-01T00:00:10Z"));
    (void)wait_for(1);
    assert_int_equal(taken_midway, KAP_ESTATE);
    OK(kap_engine_export_state(t.engine, KAP_STR("t"), &state, NULL, &queried_ns, &err), &err);
    assert_int_equal(queried_ns, at("2020-01-01T00:00:20Z") - 1);
    close_all();
}

TEST(ticks_that_are_too_late_are_left_out_and_it_is_said)
{
    const struct server_answer ok = { .status = 200, .body = ROW };
    atomic_store(&now_ns, at("2020-01-01T00:00:03Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()", &ok, 1);
    atomic_store(&now_ns, at("2020-01-01T08:00:07Z")); /* the machine slept */
    (void)wait_for(10);
    asked(0, "07:58:30");
    asked(9, "08:00:00");
    assert_int_equal(errors(), 1);
    close_all();
}

static int64_t collected(const char *node)
{
    struct kap_task_stats s;
    struct kap_graph *g;
    struct kap_error err;
    int64_t n = -1;
    OK(kap_engine_task_stats(t.engine, KAP_STR("t"), &s, &g, &err), &err);
    for (size_t i = 0; i < s.n; i++)
        if (strcmp(s.nodes[i].node->name, node) == 0)
            n = s.nodes[i].collected;
    kap_task_stats_done(&s);
    kap_graph_unref(g);
    return n;
}

TEST(an_answer_says_how_far_time_has_come)
{
    const struct server_answer ok = { .status = 200, .body = ROW };
    atomic_store(&now_ns, at("2020-01-01T00:00:03Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()|groupBy('h')|log()", &ok, 1);
    atomic_store(&now_ns, at("2020-01-01T00:00:10Z"));
    (void)wait_for(1);
    assert_int_equal(collected("log3"), 1); /* groupBy() has all of this time */
    close_all();
}

TEST(a_duration_among_the_dimensions_is_the_length_of_the_buckets)
{
    static const char *const scripts[] = {
        "batch|query('SELECT mean(v) FROM d.r.m').period(10s).every(10s).align().groupBy(5s, 'host', 'dc')",
        "var t = 5s\nvar tags = ['host', 'dc']\n"
        "batch|query('SELECT mean(v) FROM d.r.m').period(10s).every(10s).align().groupBy(time(t), tags)",
    };
    for (size_t i = 0; i < KAP_COUNT(scripts); i++) {
        const struct server_answer ok = { .status = 200, .body = ROW };
        atomic_store(&now_ns, at("2020-01-01T00:00:03Z"));
        open_all(scripts[i], &ok, 1);
        atomic_store(&now_ns, at("2020-01-01T00:00:10Z"));
        (void)wait_for(1);
        has(server_request(&t.server, 0), "GROUP%20BY%20time%285s%2C%200s%29%2C%20host%2C%20dc");
        close_all();
    }
}

TEST(a_failed_query_is_counted_and_the_next_tick_asks_again)
{
    const struct server_answer answers[] = {
        { .status = 200, .body = "no JSON" },
        { .status = 403, .body = "{\"error\":\"not authorized\"}" },
        { .status = 400, .body = "{\"error\":\"error parsing query\"}" },
        { .status = 200, .body = ROW },
    };
    atomic_store(&now_ns, at("2020-01-01T00:00:00Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s)", answers, KAP_COUNT(answers));
    for (uint64_t i = 1; i <= 4; i++) {
        atomic_fetch_add(&now_ns, INT64_C(10000000000));
        (void)wait_for(i);
    }
    assert_int_equal(wait_for(4).failures, 3);
    assert_int_equal(points(), 1);
    asked(3, "00:00:40");
    close_all();
}

TEST(a_query_that_finds_nobody_is_asked_again)
{
    const struct server_answer answers[] = { { .status = 503, .body = "" },
                                             { .status = 502, .body = "" },
                                             { .status = 200, .body = ROW } };
    atomic_store(&now_ns, at("2020-01-01T00:00:03Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()", answers, KAP_COUNT(answers));
    atomic_store(&now_ns, at("2020-01-01T00:00:10Z"));
    (void)wait_for(1);
    atomic_store(&now_ns, at("2020-01-01T00:00:11Z"));
    (void)wait_for(2);
    atomic_store(&now_ns, at("2020-01-01T00:00:21Z"));
    assert_int_equal(wait_for(4).failures, 2);
    asked(0, "00:00:10");
    asked(1, "00:00:10");
    asked(2, "00:00:10");
    asked(3, "00:00:20");
    close_all();
}

static void await_store_problem(bool is_open)
{
    for (int i = 0; kap_problem_is_open(KAP_PROBLEM_STORE_FAILS, KAP_STR("InfluxDB one")) != is_open; i++) {
        assert_true(i < 3000);
        kap_sleep(10 * KAP_MS);
    }
}

TEST(each_failure_of_the_store_before_the_first_row_is_repeated_and_is_its_problem)
{
    const struct server_answer answers[] = {
        { .status = 0 },
        { .status = 500, .body = "" },
        { .status = 401, .body = "{\"error\":\"authorization failed\"}" },
        { .status = 200, .body = ROW ROW, .cut = 30 },
        { .status = 200, .body = ROW },
    };
    kap_problems_reset(&kap_clock_system);
    atomic_store(&now_ns, at("2020-01-01T00:59:50Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(1h).every(1h).align()", answers, KAP_COUNT(answers));
    for (size_t i = 0; i < KAP_COUNT(answers); i++) {
        atomic_fetch_add(&now_ns, 10 * KAP_S);
        (void)wait_for(i + 1);
        asked(i, "01:00:00");
    }
    await_store_problem(true);
    atomic_fetch_add(&now_ns, KAP_S);
    await_store_problem(false);
    assert_int_equal(points(), 1); /* a series that is cut is no batch */
    close_all();
}

TEST(a_store_that_is_two_intervals_behind_is_a_problem_until_its_task_stops)
{
    const struct server_answer ok = { .status = 200, .body = ROW };
    kap_problems_reset(&kap_clock_system);
    atomic_store(&now_ns, at("2020-01-01T00:00:03Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s).align()", &ok, 1);
    pthread_mutex_lock(&t.server.lock); /* The server does not respond meanwhile. */
    atomic_store(&now_ns, at("2020-01-01T00:00:30Z"));
    await_store_problem(true);
    kap_batches_stop(t.batches, KAP_STR("t"));
    await_store_problem(false);
    pthread_mutex_unlock(&t.server.lock);
    close_all();
}

/* The instants are fixed, as members of different releases must agree on them. */
TEST(a_replica_that_starts_later_has_the_same_shifted_ticks)
{
    const struct server_answer ok = { .status = 200, .body = ROW };
    const struct kap_dbrp dbrp = { KAP_STR("d"), KAP_STR("r") };
    struct kap_error err;
    atomic_store(&now_ns, at("2020-01-01T00:00:49Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(50s).every(50s)", &ok, 1);
    kap_batches_stop(t.batches, KAP_STR("t"));
    OK(kap_batches_start(t.batches, KAP_STR("t"), t.graph, &dbrp, 1, at("2020-01-01T00:00:00Z"),
                         (struct kap_batch_past){ .is_spread = true }, &err),
       &err);
    (void)wait_for(1);
    asked(0, "00:00:17");
    close_all();
}

TEST(the_clock_of_a_cluster_stays_back_and_ticks_are_asked_for_anew)
{
    const struct server_answer ok = { .status = 200, .body = ROW };
    char first_name[sizeof latest_name];
    atomic_store(&now_ns, at("2020-01-01T00:00:53Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(1m).every(1m).align()", &ok, 1);
    kap_engine_begin_ordered_input(t.engine, no_tick, NULL);
    atomic_store(&now_ns, at("2020-01-01T00:01:00Z"));
    (void)wait_for(1);
    memcpy(first_name, latest_name, sizeof first_name);
    for (int i = 0; kap_batches_stats(t.batches).queries == 1; i++) { /* The schedule reads the clock once a second. */
        assert_true(i < 20);
        atomic_store(&now_ns, at(i % 2 ? "2020-01-01T00:01:00Z" : "2020-01-01T00:00:30Z"));
        atomic_fetch_add(&set_back_ns, 50 * KAP_S);
        kap_sleep(1200 * KAP_MS);
    }
    asked(1, "00:01:00");
    close_all();
    assert_string_not_equal(first_name, latest_name);
}

TEST(flux_is_asked_on_the_same_schedule)
{
    const struct server_answer ok = { .status = 200,
                                      .body = "#datatype,string,long,dateTime:RFC3339,double,string\n"
                                              "#group,false,false,false,false,true\n#default,_result,,,,\n"
                                              ",result,table,_time,_value,host\n,,0,2020-01-01T00:00:00Z,1,a\n"
                                              ",,1,2020-01-01T00:00:00Z,2,b\n" };
    atomic_store(&now_ns, at("2020-01-01T00:00:03Z"));
    open_all("batch|queryFlux('from(bucket: \"b\")').every(10s).align().offset(1s).orgID('0a')", &ok, 1);
    atomic_store(&now_ns, at("2020-01-01T00:00:10Z"));
    (void)wait_for(1);
    has(server_request(&t.server, 0), "POST /api/v2/query?orgID=0a ");
    has(server_request(&t.server, 0), "\"now\":\"2020-01-01T00:00:09Z\"");
    assert_int_equal(points(), 2);
    close_all();
}

TEST(a_task_that_stops_cuts_off_its_query)
{
    const struct server_answer slow = { .status = 200, .body = ROW, .delay_ms = 3000 };
    atomic_store(&now_ns, at("2020-01-01T00:00:00Z"));
    open_all("batch|query('SELECT v FROM d.r.m').period(10s).every(10s)", &slow, 1);
    atomic_fetch_add(&now_ns, INT64_C(10000000000));
    (void)server_request(&t.server, 0);
    kap_batches_stop(t.batches, KAP_STR("t"));
    assert_int_equal(kap_batches_stats(t.batches).scheduled, 0);
    assert_int_equal(points(), 0);
    close_all();
}

int main(void)
{
    kap_log_set_level(KAP_LOG_OFF);
    return run_all_tests(NULL, NULL);
}
