/* What the heartbeat takes for data that are processed, on a clock that the test moves. */
#include "test.h"

#include "server/monitor/heartbeat_data.h"
#include "base/time/duration.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "stream/engine/engine.h"
#include "alerts/handlers/handlers.h"
#include "stream/nodes/nodes.h"
#include "tasks/task.h"

static int64_t now_ns;
static int64_t now(void *ctx)
{
    return now_ns;
}
static const struct kap_clock test_clock = { .wall_ns = now, .mono_ns = now };

static const struct kap_registry registry = { .nodes = kap_node_types, .handlers = kap_handler_types };
static const struct kap_services services = { .clock = &test_clock };
static struct kap_definitions *definitions;
static struct kap_api api;
static struct kap_heartbeat_data *data;

static int start(void **cmocka_state)
{
    struct kap_error err;
    kap_log_set_level(KAP_LOG_OFF);
    now_ns = 1500000000 * KAP_S;
    definitions = kap_definitions_memory_new();
    api = (struct kap_api){ .clock = &test_clock, .started_ns = now_ns };
    const struct kap_engine_options engine = { .workers = 1, .services = &services, .clock = &test_clock };
    OK(kap_engine_new(&engine, &api.engine, &err), &err);
    const struct kap_tasks_options tasks = {
        .definitions = definitions, .engine = api.engine, .registry = &registry, .clock = &test_clock
    };
    OK(kap_tasks_new(&tasks, &api.tasks, &err), &err);
    kap_tasks_start(api.tasks);
    data = kap_heartbeat_data_new(&api);
    return 0;
}

static int stop(void **cmocka_state)
{
    kap_heartbeat_data_free(data);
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

/* A second later. */
static bool moves_with(const char *line)
{
    const struct kap_write w = { KAP_STR("d"), KAP_STR("r"), KAP_STR("s"), kap_str(line) };
    struct kap_error err;
    now_ns += KAP_S;
    OK(kap_engine_write(api.engine, &w, NULL, &err), &err);
    kap_engine_drain(api.engine);
    return kap_heartbeat_data_poll(data);
}

TEST_WITH(what_timers_emit_is_no_data, start, stop)
{
    define("stats", "var m = stream|from().measurement('m')\nm|stats(1ms)|derivative('emitted')");
    define("barrier",
           "stream|from().measurement('m')|barrier().period(1ms)|window().period(1ms).every(1ms)|count('v')");
    assert_false(moves_with("other v=1"));
    assert_true(moves_with("m v=1"));
    for (int i = 0; i < 3; i++)
        assert_false(moves_with("other v=1"));
    assert_true(moves_with("m v=1"));
}

TEST_WITH(data_that_all_fail_do_not_count, start, stop)
{
    define("t", "stream|from()|eval(lambda: \"v\" + 1.0).as('w')|where(lambda: \"w\" > 100.0)");
    assert_true(moves_with("m v=1"));
    assert_false(moves_with("m x=1\nm x=2"));
    assert_true(moves_with("m x=1\nm v=2"));
}

TEST_WITH(one_branch_that_works_is_enough, start, stop)
{
    define("t", "var m = stream|from()\nm|eval(lambda: \"x\" + 1.0).as('w')\nm|eval(lambda: \"v\" + 1.0).as('w')");
    assert_true(moves_with("m v=1"));
    assert_false(moves_with("m y=1"));
}

TEST_WITH(a_node_behind_a_window_fails_until_it_works, start, stop)
{
    define("t", "stream|from()|window().period(10s).every(10s)|eval(lambda: \"v\" + 1.0).as('w')");
    assert_true(moves_with("m x=1 0"));
    assert_false(moves_with("m v=1 10"));
    assert_false(moves_with("m v=1 11"));
    assert_true(moves_with("m v=1 20"));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
