/* What `kapacitor-ctl status` says of tasks and their data, on a clock that the test moves. */
#include "api/member.h"

#include "api/v1/health/problem_checks.h"
#include "api/v1/health/problems.h"
#include "base/time/duration.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "stream/engine/engine.h"
#include "alerts/handlers/handlers.h"
#include "stream/nodes/nodes.h"
#include "tasks/task.h"

static _Atomic int64_t now_ns;
static int64_t now(void *ctx)
{
    return now_ns;
}
static const struct kap_clock test_clock = { .wall_ns = now, .mono_ns = now };

static struct test_member member;
static const struct kap_registry registry = { .nodes = kap_node_types, .handlers = kap_handler_types };
static const struct kap_services services = { .clock = &test_clock };
static struct kap_definitions *definitions;
static struct kap_api api;

static int start_all(void **cmocka_state)
{
    kap_log_set_level(KAP_LOG_OFF);
    assert_int_equal(make_test_dir(cmocka_state), 0);
    start_member(&member, "member", &kap_clock_system);
    return 0;
}

static int stop_all(void **cmocka_state)
{
    stop_member(&member);
    return drop_test_dir(cmocka_state);
}

static void start_tasks(void)
{
    struct kap_error err;
    const struct kap_tasks_options tasks = {
        .definitions = definitions, .engine = api.engine, .registry = &registry, .clock = &test_clock
    };
    OK(kap_tasks_new(&tasks, &api.tasks, &err), &err);
    kap_tasks_start(api.tasks);
}

static int start(void **cmocka_state)
{
    struct kap_error err;
    now_ns = 1500000000 * KAP_S;
    definitions = kap_definitions_memory_new();
    api = member.api;
    api.clock = &test_clock;
    api.started_ns = now_ns;
    kap_problems_reset(&test_clock);
    const struct kap_engine_options engine = { .workers = 1, .services = &services, .clock = &test_clock };
    OK(kap_engine_new(&engine, &api.engine, &err), &err);
    start_tasks();
    return 0;
}

static int stop(void **cmocka_state)
{
    kap_tasks_free(api.tasks);
    kap_engine_free(api.engine);
    kap_definitions_memory_free(definitions);
    return 0;
}

static void define(const char *id, const char *script)
{
    KAP_AUTO_BUF struct kap_buf ignored = { 0 };
    struct kap_error err;
    json_t *body = json_pack("{s:s, s:s, s:s, s:s, s:[{s:s, s:s}]}", "id", id, "type", "stream", "status", "enabled",
                             "script", script, "dbrps", "db", "d", "rp", "r");
    KAP_AUTO_FREE char *text = json_dumps(body, 0);
    json_decref(body);
    OK(kap_task_create(api.tasks, kap_str(text), true, &ignored, &err), &err);
}

static void write_lines(const char *lines)
{
    const struct kap_write w = { KAP_STR("d"), KAP_STR("r"), KAP_STR("n"), kap_str(lines) };
    struct kap_error err;
    OK(kap_engine_write(api.engine, &w, NULL, &err), &err);
    kap_engine_drain(api.engine);
}

static void write_point(const char *measurement)
{
    KAP_AUTO_FREE char *line = kap_asprintf("%s v=1", measurement);
    write_lines(line);
}

static json_t *list_problems(void)
{
    json_t *object = json_object();
    (void)kap_problems_run_checks(&api, false);
    kap_problems_set_sentences(object);
    json_t *problems = json_incref(json_object_get(object, "problems"));
    json_decref(object);
    return problems;
}

/* One point of each measurement every so many seconds; all is well in each of them. */
static void feed(const char *const *measurements, int every, int seconds)
{
    for (int s = 0; s < seconds; s++, now_ns += KAP_S) {
        for (size_t i = 0; measurements[i] && s % every == 0; i++)
            write_point(measurements[i]);
        json_t *problems = list_problems();
        if (json_array_size(problems))
            fail_msg("second %d of %d: %s", s, seconds, json_string_value(json_array_get(problems, 0)));
        json_decref(problems);
    }
}

/* The only problem; "": there is none. */
static void says(const char *want)
{
    json_t *problems = list_problems();
    const char *first = json_string_value(json_array_get(problems, 0));
    assert_string_equal(first ? first : "", want);
    assert_int_equal(json_array_size(problems), *want != '\0');
    json_decref(problems);
}

TEST_WITH(a_measurement_that_is_not_written_any_more, start, stop)
{
    define("c", "stream|from().measurement('cpu')");
    define("m", "stream|from().measurement('mem')");
    feed((const char *const[]){ "cpu", "mem", NULL }, 1, 30);
    feed((const char *const[]){ "cpu", NULL }, 1, 8);
    write_point("cpu");
    says("data stopped coming here 9s ago for 1 task (m): are their measurements still written?");
    write_point("mem");
    says("");
}

TEST_WITH(a_writer_that_stopped, start, stop)
{
    define("c", "stream|from().measurement('cpu')");
    feed((const char *const[]){ "cpu", NULL }, 1, 30);
    feed((const char *const[]){ NULL }, 1, 20);
    says("data stopped coming here 21s ago for 1 task (c): are their measurements still written?");
}

TEST_WITH(the_rhythm_is_the_senders, start, stop)
{
    define("c", "stream|from().measurement('cpu')");
    feed((const char *const[]){ "cpu", NULL }, 60, 1200);
    feed((const char *const[]){ NULL }, 1, 60);
    now_ns += 2 * KAP_S;
    says("data stopped coming here 2m2s ago for 1 task (c): are their measurements still written?");
    /* an outage does not change the expected interval */
    now_ns += 3600 * KAP_S;
    feed((const char *const[]){ "cpu", NULL }, 60, 60);
    now_ns += 70 * KAP_S;
    says("data stopped coming here 2m10s ago for 1 task (c): are their measurements still written?");
}

TEST_WITH(data_that_never_came, start, stop)
{
    define("c", "stream|from().measurement('cpu')");
    feed((const char *const[]){ "other", NULL }, 1, 76);
    says("1 task got no data here yet (c): are their measurements written? Mark rare ones with from().rare()");
}

TEST_WITH(a_measurement_that_is_written_only_on_errors, start, stop)
{
    define("e", "stream|from().measurement('errors').rare()");
    feed((const char *const[]){ "other", NULL }, 1, 80);
    write_point("errors");
    feed((const char *const[]){ "other", NULL }, 1, 80);
    define("both", "stream|from().measurement('rare').rare()\nstream|from().measurement('cpu')");
    now_ns += 80 * KAP_S;
    says("1 task got no data here yet (both): are their measurements written? Mark rare ones with from().rare()");
}

#define QUIET_SCRIPT "stream|from().measurement('m').quiet()"

TEST_WITH(quiet_does_not_hide_that_data_stop, start, stop)
{
    define("q", QUIET_SCRIPT);
    feed((const char *const[]){ "m", NULL }, 1, 30);
    feed((const char *const[]){ NULL }, 1, 20);
    says("data stopped coming here 21s ago for 1 task (q): are their measurements still written?");
}

TEST_WITH(quiet_does_not_mean_rare_in_a_task_that_was_stored_without_plain_quiet, start, stop)
{
    KAP_AUTO_BUF struct kap_buf stored = { 0 };
    struct kap_error err;
    define("q", QUIET_SCRIPT);
    kap_tasks_free(api.tasks);
    OK(kap_definitions_get(definitions, KAP_DEFINITION_TASK, KAP_STR("q"), &stored, &err), &err);
    json_auto_t *task = json_loadb(stored.p, stored.n, 0, NULL);
    assert_true(json_is_true(json_object_get(task, "plain-quiet"))); /* Members of 0.7.0 need it. */
    json_object_del(task, "plain-quiet");
    KAP_AUTO_FREE char *text = json_dumps(task, 0);
    OK(kap_definitions_put(definitions, KAP_DEFINITION_TASK, KAP_STR("q"), kap_str(text), &err), &err);
    start_tasks();
    now_ns += 80 * KAP_S;
    says("1 task got no data here yet (q): are their measurements written? Mark rare ones with from().rare()");
}

TEST_WITH(a_node_that_always_fails, start, stop)
{
    define("c", "stream|from().measurement('cpu')|eval(lambda: \"nope\" + 1.0).as('x')");
    write_point("cpu");
    says("task c runs here, but all that comes to its node eval2 fails: "
         "error evaluating expression: invalid math operator + for type missing");
}

/* Writes the lines and runs the checks once a second for 40 s. */
static void repeat_lines(const char *lines)
{
    for (int s = 0; s < 40; s++, now_ns += KAP_S) {
        write_lines(lines);
        json_decref(list_problems());
    }
}

TEST_WITH(an_alert_that_evaluates_only_a_few_points_is_a_problem, start, stop)
{
    define("c", "stream|from()|alert().warn(lambda: \"v\" > 80).crit(lambda: \"v\" > 90)");
    repeat_lines("m v=1\nm v=1\nm w=1");
    says("");
    repeat_lines("m v=1\nm w=1\nm w=1");
    says("task c runs here, but its node alert2 has at least as many errors as inputs: "
         "error evaluating expression for level CRITICAL: left reference value \"v\" is missing value");
    repeat_lines("m v=1");
    says("");
}

TEST_WITH(a_host_that_writes_several_lines_with_different_fields_is_no_problem, start, stop)
{
    define("c", "stream|from().groupBy('host')|alert().warn(lambda: \"load1\" > 2).crit(lambda: \"load1\" > 5)");
    repeat_lines("system,host=a load1=1\nsystem,host=a uptime=1\nsystem,host=a uptime_format=\"1\"");
    says("");
    repeat_lines("system,host=a load1=1\nsystem,host=b uptime=1\nsystem,host=b uptime_format=\"1\"");
    says("task c runs here, but all points of 1 host (b) fail at its node alert2: "
         "error evaluating expression for level CRITICAL: left reference value \"load1\" is missing value");
}

#define BATCHES "stream|from()|window().periodCount(2).everyCount(2)"

TEST_WITH(a_node_that_fails_for_all_rows_of_its_batches_is_a_problem, start, stop)
{
    define("c", BATCHES "|eval(lambda: \"v\" + 1.0).as('x')|log()");
    define("quiet", BATCHES "|eval(lambda: \"v\" + 1.0).as('x').quiet()|log()");
    repeat_lines("m v=1\nm w=1");
    says("");
    repeat_lines("m w=1\nm w=1");
    says("task c runs here, but all that comes to its node eval3 fails: "
         "error evaluating expression: invalid math operator + for type missing");
    repeat_lines("m v=1\nm v=1");
    says("");
}

TEST_WITH(a_filter_that_evaluates_some_rows_and_passes_none_is_no_problem, start, stop)
{
    define("c", BATCHES "|where(lambda: \"v\" > 90)|log()");
    repeat_lines("m v=1\nm w=1");
    says("");
}

int main(void)
{
    return run_all_tests(start_all, stop_all);
}
