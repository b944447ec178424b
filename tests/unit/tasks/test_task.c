#include "test.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "stream/engine/engine.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/instance.h"
#include "tasks/failing.h"
#include "tasks/task.h"

#include <jansson.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

static const struct kap_handler_type *const no_handlers[] = { NULL };
static struct kap_registry registry;
static _Atomic int64_t now_ns = 1700000000000000000;

static int64_t wall(void *ctx)
{
    return now_ns += 1000;
}
static const struct kap_clock clock_of_test = { wall, wall, NULL };

struct server {
    struct kap_definitions *definitions;
    struct kap_services services;
    struct kap_engine *engine;
    struct kap_tasks *tasks;
    bool placed, seeks, gives;
    /* The number of requests for a state, and how many of them followed the arrival of a definition. */
    _Atomic int requests, arrivals;
};

static bool is_placed(void *ctx, struct kap_str id)
{
    return ((struct server *)ctx)->placed;
}

static bool seeks(void *ctx, struct kap_str id, int64_t run_ns, int64_t since_ns, bool has_arrived)
{
    struct server *s = ctx;
    s->arrivals += has_arrived;
    s->requests++;
    return s->seeks;
}

static bool gives(void *ctx, struct kap_str id)
{
    return ((struct server *)ctx)->gives;
}

static char deleted_id[32];
static int64_t deleted_run_ns;

static void deleted(void *ctx, struct kap_str id, int64_t run_ns)
{
    snprintf(deleted_id, sizeof deleted_id, "%.*s", KAP_STR_ARG(id));
    deleted_run_ns = run_ns;
}

static void open_tasks(struct server *s)
{
    struct kap_error err;
    s->services = (struct kap_services){
        .clock = &kap_clock_system, .hostname = KAP_STR("h"), .server_id = KAP_STR("s"), .cluster_id = KAP_STR("c")
    };
    const struct kap_engine_options options = { .workers = 1, .services = &s->services };
    OK(kap_engine_new(&options, &s->engine, &err), &err);
    const struct kap_tasks_options opt = { .definitions = s->definitions,
                                           .engine = s->engine,
                                           .registry = &registry,
                                           .clock = &clock_of_test,
                                           .is_placed = is_placed,
                                           .request_state = seeks,
                                           .begin_leaving = gives,
                                           .on_deleted = deleted,
                                           .cluster_ctx = s };
    OK(kap_tasks_new(&opt, &s->tasks, &err), &err);
    kap_tasks_start(s->tasks);
}

static void close_tasks(struct server *s)
{
    kap_tasks_free(s->tasks);
    kap_engine_free(s->engine);
}

static int setup(void **state)
{
    kap_log_set_level(KAP_LOG_OFF);
    registry = (struct kap_registry){ .nodes = kap_node_types, .handlers = no_handlers };
    struct server *s = KAP_NEW(struct server);
    s->definitions = kap_definitions_memory_new();
    s->placed = true;
    open_tasks(s);
    *state = s;
    return 0;
}

static int teardown(void **state)
{
    struct server *s = *state;
    close_tasks(s);
    kap_definitions_memory_free(s->definitions);
    kap_free(s);
    return 0;
}

/* A member of an answer, as text; owned. */
static char *member(const struct kap_buf *json, const char *key)
{
    json_t *v = json_loadb(json->p, json->n, 0, NULL);
    assert_non_null(v);
    const json_t *m = json_object_get(v, key);
    char *text = json_is_string(m) ? kap_strdup(json_string_value(m)) : json_dumps(m, JSON_ENCODE_ANY | JSON_COMPACT);
    json_decref(v);
    return text ? text : kap_strdup("(none)");
}

static void check_member(const struct kap_buf *json, const char *key, const char *want)
{
    KAP_AUTO_FREE char *got = member(json, key);
    assert_string_equal(got, want);
}

static void create(struct server *s, const char *body)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(kap_task_create(s->tasks, kap_str(body), true, &out, &err), &err);
}

static void update(struct server *s, const char *id, const char *body)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(kap_task_update(s->tasks, kap_str(id), kap_str(body), true, &out, &err), &err);
}

static void check_task(struct server *s, const char *id, const char *key, const char *want)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(kap_task_show(s->tasks, kap_str(id), &(struct kap_task_view){ 0 }, &out, &err), &err);
    check_member(&out, key, want);
}

TEST_WITH(a_task_is_shown_as_the_reference_shows_it, setup, teardown)
{
    struct server *s = *cmocka_state;
    now_ns = 1700000000000000000;
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(kap_task_create(s->tasks,
                       KAP_STR("{\"id\": \"a\", \"type\": \"stream\", \"dbrps\": [{\"db\": \"d\", \"rp\": \"r\"}],"
                               " \"script\": \"stream\\n    |from()\\n        .measurement('m')\\n\", \"status\": "
                               "\"disabled\"}"),
                       true, &out, &err),
       &err);
    STR_EQ(kap_buf_str(&out), "{\n"
                              "    \"link\": {\n"
                              "        \"rel\": \"self\",\n"
                              "        \"href\": \"/kapacitor/v1/tasks/a\"\n"
                              "    },\n"
                              "    \"id\": \"a\",\n"
                              "    \"template-id\": \"\",\n"
                              "    \"type\": \"stream\",\n"
                              "    \"dbrps\": [\n"
                              "        {\n"
                              "            \"db\": \"d\",\n"
                              "            \"rp\": \"r\"\n"
                              "        }\n"
                              "    ],\n"
                              "    \"script\": \"stream\\n    |from()\\n        .measurement('m')\\n\",\n"
                              "    \"vars\": {},\n"
                              "    \"dot\": \"digraph a {\\nstream0 -\\u003e from1;\\n}\",\n"
                              "    \"status\": \"disabled\",\n"
                              "    \"executing\": false,\n"
                              "    \"error\": \"\",\n"
                              "    \"stats\": {},\n"
                              "    \"created\": \"2023-11-14T22:13:20.000001Z\",\n"
                              "    \"modified\": \"2023-11-14T22:13:20.000001Z\",\n"
                              "    \"last-enabled\": \"0001-01-01T00:00:00Z\"\n"
                              "}");
}

TEST_WITH(a_bad_definition_gets_the_texts_of_the_reference, setup, teardown)
{
    struct server *s = *cmocka_state;
    static const struct {
        const char *body, *message;
    } cases[] = {
        { "not json", "invalid JSON" },
        { "{\"id\": \"a\", \"dbrps\": [{\"db\": \"d\", \"rp\": \"r\"}]}", "must provide TICKscript" },
        { "{\"id\": \"a\", \"script\": \"stream|from()\"}", "must specify dbrp" },
        { "{\"id\": \"a b\", \"script\": \"stream|from()\"}",
          "task ID must contain only letters, numbers, '-', '.' and '_'. \"a b\"" },
        { "{\"id\": \"a/\\n\", \"script\": \"stream|from()\"}",
          "task ID must contain only letters, numbers, '-', '.' and '_'. \"a/\\n\"" },
        { "{\"id\": \"a\", \"script\": \"stream|from()\", \"status\": \"maybe\"}", "invalid JSON" },
        { "{\"id\": \"a\", \"script\": \"stream|from()\", \"type\": \"weird\"}", "invalid JSON" },
        { "{\"id\": 5, \"script\": \"stream|from()\"}", "invalid JSON" },
        { "{\"id\": \"a\", \"script\": \"strem|from()\"}", "invalid task type: invalid" },
        { "{\"id\": \"a\", \"script\": \"var s = stream\"}", "invalid TICKscript: task does nothing" },
        { "{\"id\": \"a\", \"script\": \"dbrp \\\"a\\\".\\\"b\\\"\\nstream|from()\", \"dbrps\": [{\"db\": "
          "\"d\", \"rp\": \"r\"}]}",
          "cannot specify dbrp in both implicitly and explicitly" },
        { "{\"id\": \"a\", \"template-id\": \"none\"}", "unknown template none: err: no template exists" },
        { "{\"id\": \"a\", \"script\": \"var x int\\nstream|from()\"}",
          "invalid TICKscript: missing value for var \"x\"." },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        struct kap_error err;
        assert_int_equal(kap_task_create(s->tasks, kap_str(cases[i].body), true, &out, &err), KAP_EINVAL);
        assert_string_equal(err.msg, cases[i].message);
        assert_int_equal(out.n, 0);
    }
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    FAILS(kap_task_update(s->tasks, KAP_STR("none"), KAP_STR("{}"), true, &out, &err), &err,
          "task does not exist, cannot update");
    FAILS(kap_task_show(s->tasks, KAP_STR("none"), &(struct kap_task_view){ 0 }, &out, &err), &err, "no task exists");
    OK(kap_task_delete(s->tasks, KAP_STR("none"), &err), &err);
}

#define SCRIPT "\"script\": \"dbrp \\\"d\\\".\\\"r\\\"\\nstream|from()\""

TEST_WITH(a_task_lives_through_its_states, setup, teardown)
{
    struct server *s = *cmocka_state;
    struct kap_error err;
    create(s, "{\"id\": \"a\", " SCRIPT "}");
    check_task(s, "a", "executing", "false");
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    FAILS(kap_task_create(s->tasks, KAP_STR("{\"id\": \"a\", " SCRIPT "}"), true, &out, &err), &err,
          "task a already exists");
    update(s, "a", "{\"status\": \"enabled\"}");
    check_task(s, "a", "executing", "true");
    update(s, "a", "{\"id\": \"b\"}");
    assert_false(kap_task_exists(s->tasks, KAP_STR("a")));
    check_task(s, "b", "executing", "true");
    assert_false(kap_engine_is_executing(s->engine, KAP_STR("a")));
    /* a new script waits for the next start */
    update(s, "b", "{\"script\": \"dbrp \\\"x\\\".\\\"y\\\"\\nstream|from().measurement('n')\"}");
    check_task(s, "b", "dbrps", "[{\"db\":\"x\",\"rp\":\"y\"}]");
    update(s, "b", "{\"status\": \"disabled\"}");
    check_task(s, "b", "status", "disabled");
    check_task(s, "b", "stats", "{}");
    FAILS(kap_task_update(s->tasks, KAP_STR("b"), KAP_STR("{\"script\": \"stream|from()\"}"), true, &out, &err), &err,
          "must specify dbrp");
    assert_string_equal(deleted_id, "a"); /* it was renamed */
    OK(kap_task_delete(s->tasks, KAP_STR("b"), &err), &err);
    assert_false(kap_task_exists(s->tasks, KAP_STR("b")));
    assert_int_equal(kap_tasks_count(s->tasks).tasks, 0);
    assert_string_equal(deleted_id, "b");
    assert_true(deleted_run_ns > 0);
}

TEST_WITH(a_task_without_an_id_gets_a_uuid, setup, teardown)
{
    struct server *s = *cmocka_state;
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(kap_task_create(s->tasks, KAP_STR("{" SCRIPT "}"), true, &out, &err), &err);
    KAP_AUTO_FREE char *id = member(&out, "id");
    assert_int_equal(strlen(id), 36);
}

TEST_WITH(lists_have_the_fields_asked_for, setup, teardown)
{
    struct server *s = *cmocka_state;
    create(s, "{\"id\": \"b1\", " SCRIPT "}");
    create(s, "{\"id\": \"a2\", " SCRIPT ", \"status\": \"enabled\"}");
    create(s, "{\"id\": \"a1\", " SCRIPT "}");
    const struct kap_str fields[] = { KAP_STR("executing"), KAP_STR("stats") };
    struct kap_task_view view = { .fields = fields, .nfields = 1, .pattern = KAP_STR("a*"), .limit = 100 };
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(kap_task_list(s->tasks, &view, &out, &err), &err);
    json_t *list = json_loads(out.p, 0, NULL);
    char *text = json_dumps(list, JSON_COMPACT);
    assert_string_equal(text, "{\"tasks\":[{\"executing\":false,\"id\":\"a1\",\"link\":{\"rel\":\"self\","
                              "\"href\":\"/kapacitor/v1/tasks/a1\"}},"
                              "{\"executing\":true,\"id\":\"a2\",\"link\":{\"rel\":\"self\",\"href\":\"/"
                              "kapacitor/v1/tasks/a2\"}}]}");
    free(text);
    json_decref(list);
    kap_buf_reset(&out);
    view = (struct kap_task_view){
        .fields = &fields[1], .nfields = 1, .offset = 2, .limit = 1, .pattern = KAP_STR("")
    };
    OK(kap_task_list(s->tasks, &view, &out, &err), &err);
    assert_non_null(strstr(out.p, "\"id\": \"b1\""));
    assert_non_null(strstr(out.p, "\"stats\": null"));
    assert_null(strstr(out.p, "a2"));
    const struct kap_str unknown = KAP_STR("nope");
    view = (struct kap_task_view){ .fields = &unknown, .nfields = 1, .limit = 100, .pattern = KAP_STR("") };
    FAILS(kap_task_list(s->tasks, &view, &out, &err), &err, "unsupported field \"nope\"");
    view.offset = 5;
    kap_buf_reset(&out);
    OK(kap_task_list(s->tasks, &view, &out, &err), &err);
    STR_EQ(kap_buf_str(&out), "{\n    \"tasks\": []\n}");
}

TEST_WITH(templates_make_tasks_and_change_them, setup, teardown)
{
    struct server *s = *cmocka_state;
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(kap_template_create(
           s->tasks, KAP_STR("{\"id\": \"t\", \"script\": \"var m string\\nstream|from().measurement(m)|log()\"}"),
           KAP_HOST_FULL_ACCESS, &out, &err),
       &err);
    check_member(&out, "vars", "{\"m\":{\"type\":\"string\",\"value\":null,\"description\":\"\"}}");
    create(s, "{\"id\": \"a\", \"template-id\": \"t\", \"dbrps\": [{\"db\": \"d\", \"rp\": \"r\"}], "
              "\"status\": \"enabled\","
              " \"vars\": {\"m\": {\"type\": \"string\", \"value\": \"cpu\"}}}");
    check_task(s, "a", "executing", "true");
    kap_buf_reset(&out);
    OK(kap_template_update(s->tasks, KAP_STR("t"),
                           KAP_STR("{\"script\": \"var m string\\nstream|from().measurement(m)|sample(2)\"}"), true,
                           &out, &err),
       &err);
    check_task(s, "a", "script", "var m string\n\nstream\n    |from()\n        .measurement(m)\n    |sample(2)\n");
    check_task(s, "a", "executing", "true");
    /* a change that breaks a task is refused for that task, which continues as before; the template keeps the new
     * script */
    FAILS(kap_template_update(
              s->tasks, KAP_STR("t"),
              KAP_STR("{\"script\": \"var m string\\nvar more int\\nstream|from().measurement(m)|sample(more)\"}"),
              true, &out, &err),
          &err, "error reloading associated task a: missing value for var \"more\".");
    check_task(s, "a", "executing", "true");
    check_task(s, "a", "script", "var m string\n\nstream\n    |from()\n        .measurement(m)\n    |sample(2)\n");
    OK(kap_template_delete(s->tasks, KAP_STR("t"), &err), &err);
    FAILS(kap_template_show(s->tasks, KAP_STR("t"), &(struct kap_task_view){ 0 }, &out, &err), &err,
          "no template exists");
}

TEST_WITH(a_template_keeps_its_databases_while_tasks_use_it, setup, teardown)
{
    struct server *s = *cmocka_state;
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    static const char with[] = "{\"id\": \"t\", \"script\": \"dbrp \\\"d\\\".\\\"r\\\"\\nstream|from()|log()\"}";
    static const char without[] = "{\"script\": \"stream|from()|sample(2)\"}";
    OK(kap_template_create(s->tasks, kap_str(with), KAP_HOST_FULL_ACCESS, &out, &err), &err);
    create(s, "{\"id\": \"a\", \"template-id\": \"t\", \"status\": \"enabled\"}");
    FAILS(kap_template_update(s->tasks, KAP_STR("t"), kap_str(without), true, &out, &err), &err,
          "error reloading associated task a: task does contain any dbrps");
    check_task(s, "a", "script", "dbrp \"d\".\"r\"\n\nstream\n    |from()\n    |log()\n");
    OK(kap_task_delete(s->tasks, KAP_STR("a"), &err), &err);
    OK(kap_template_update(s->tasks, KAP_STR("t"), kap_str(without), true, &out, &err), &err);
}

static bool wait_executing(struct server *s, const char *id, bool want)
{
    for (int i = 0; i < 20000; i++) {
        if (kap_engine_is_executing(s->engine, kap_str(id)) == want)
            return true;
        usleep(1000);
    }
    return false;
}

TEST_WITH(definitions_survive_a_restart, setup, teardown)
{
    struct server *s = *cmocka_state;
    create(s, "{\"id\": \"a\", " SCRIPT ", \"status\": \"enabled\"}");
    create(s, "{\"id\": \"b\", " SCRIPT ", \"vars\": {\"v\": {\"type\": \"duration\", \"value\": \"90s\"}}}");
    close_tasks(s);
    open_tasks(s);
    assert_true(wait_executing(s, "a", true)); /* a start that is delayed is set aside */
    check_task(s, "a", "executing", "true");
    check_task(s, "b", "executing", "false");
    check_task(s, "b", "vars", "{\"v\":{\"type\":\"duration\",\"value\":90000000000,\"description\":\"\"}}");
    check_task(s, "a", "script", "dbrp \"d\".\"r\"\n\nstream\n    |from()\n");
}

/* --- other members --- */

TEST_WITH(changes_of_other_members_take_effect, setup, teardown)
{
    struct server *s = *cmocka_state;
    struct kap_definitions *d = s->definitions;
    struct kap_error err;
    const char *enabled =
        "{\"type\": \"stream\", \"dbrps\": [{\"db\": \"d\", \"rp\": \"r\"}], \"script\": \"stream|from()\","
        " \"status\": \"enabled\", \"run\": 5}";
    OK(kap_definitions_put(d, KAP_DEFINITION_TASK, KAP_STR("far"), kap_str(enabled), &err), &err);
    kap_definitions_changed(d, KAP_DEFINITION_TASK, KAP_STR("far"), &(struct kap_str){ enabled, strlen(enabled) },
                            KAP_CHANGED_ELSEWHERE);
    assert_true(wait_executing(s, "far", true));
    check_task(s, "far", "status", "enabled");
    assert_int_equal(s->arrivals, 1);
    /* this member no longer has a copy; then it has one again */
    s->placed = false;
    kap_tasks_update_placement(s->tasks);
    assert_true(wait_executing(s, "far", false));
    check_task(s, "far", "status", "enabled");
    s->placed = true;
    kap_tasks_update_placement(s->tasks);
    assert_true(wait_executing(s, "far", true));
    /* A task that moves here has run elsewhere, however new it is. */
    assert_int_equal(s->requests, 2);
    assert_int_equal(s->arrivals, 1);
    OK(kap_definitions_drop(d, KAP_DEFINITION_TASK, KAP_STR("far"), &err), &err);
    kap_definitions_changed(d, KAP_DEFINITION_TASK, KAP_STR("far"), NULL, KAP_CHANGED_ELSEWHERE);
    assert_true(wait_executing(s, "far", false));
    for (int i = 0; i < 20000 && kap_task_exists(s->tasks, KAP_STR("far")); i++)
        usleep(1000);
    assert_false(kap_task_exists(s->tasks, KAP_STR("far")));
}

/* Behind a load balancer, `define` and the `enable` after it reach different members. */
TEST_WITH(a_request_follows_the_changes_that_other_members_have_sent, setup, teardown)
{
    struct server *s = *cmocka_state;
    struct kap_error err;
    for (int i = 0; i < 50; i++) {
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        KAP_AUTO_FREE char *script = kap_asprintf("stream\n    |from()\n        .measurement('m%d')\n", i);
        KAP_AUTO_FREE char *far = kap_asprintf("{\"type\": \"stream\", \"dbrps\": [{\"db\": \"d\", \"rp\": \"r\"}],"
                                               " \"script\": \"stream|from().measurement('m%d')\"}",
                                               i);
        const struct kap_str json = kap_str(far);
        OK(kap_definitions_put(s->definitions, KAP_DEFINITION_TASK, KAP_STR("far"), json, &err), &err);
        kap_definitions_changed(s->definitions, KAP_DEFINITION_TASK, KAP_STR("far"), &json, KAP_CHANGED_ELSEWHERE);
        if (i % 5 == 4) {
            OK(kap_task_update(s->tasks, KAP_STR("far"), KAP_STR("{\"status\": \"enabled\"}"), true, &out, &err), &err);
            check_task(s, "far", "script", script);
        }
        if (i % 5 == 2 || i % 5 == 3) { /* The second one is of a task that this member does not have yet. */
            OK(kap_task_delete(s->tasks, KAP_STR("far"), &err), &err);
            assert_int_equal(kap_definitions_get(s->definitions, KAP_DEFINITION_TASK, KAP_STR("far"), &out, NULL),
                             KAP_ENOTFOUND);
        }
    }
}

static bool wait_presence(struct server *s, enum kap_replica_status wanted)
{
    for (int i = 0; i < 20000 && kap_tasks_get_replica(s->tasks, KAP_STR("a")).status != wanted; i++)
        usleep(1000);
    return kap_tasks_get_replica(s->tasks, KAP_STR("a")).status == wanted;
}

/* A task that moves starts when its state is there, and ends when others have it. */
TEST_WITH(a_task_waits_for_its_state_and_stays_until_others_have_it, setup, teardown)
{
    struct server *s = *cmocka_state;
    s->placed = false;
    create(s, "{\"id\": \"a\", " SCRIPT ", \"status\": \"enabled\"}");
    s->placed = s->seeks = s->gives = true;
    kap_tasks_update_placement(s->tasks);
    assert_true(wait_presence(s, KAP_TASK_AWAITING_STATE));
    const struct kap_task_replica here = kap_tasks_get_replica(s->tasks, KAP_STR("a"));
    assert_int_equal(here.status, KAP_TASK_AWAITING_STATE);
    check_task(s, "a", "executing", "false");
    const struct kap_task_start_params empty = { .has_state = true, .run_ns = here.run_ns };
    kap_tasks_start_waiting(s->tasks, KAP_STR("a"), here.run_ns + 1, &empty); /* of an earlier start */
    assert_int_equal(kap_tasks_get_replica(s->tasks, KAP_STR("a")).status, KAP_TASK_AWAITING_STATE);
    kap_tasks_start_waiting(s->tasks, KAP_STR("a"), here.run_ns, &empty);
    assert_int_equal(kap_tasks_get_replica(s->tasks, KAP_STR("a")).status, KAP_TASK_PRESENT);
    check_task(s, "a", "executing", "true");
    kap_tasks_release_replica(s->tasks, KAP_STR("a"), false); /* it does not leave */
    assert_int_equal(kap_tasks_get_replica(s->tasks, KAP_STR("a")).status, KAP_TASK_PRESENT);

    /* moved away, back, and away permanently */
    s->placed = false;
    kap_tasks_update_placement(s->tasks);
    assert_true(wait_presence(s, KAP_TASK_LEAVING));
    check_task(s, "a", "executing", "true");
    s->placed = true;
    kap_tasks_update_placement(s->tasks);
    assert_true(wait_presence(s, KAP_TASK_PRESENT));
    s->placed = false;
    kap_tasks_update_placement(s->tasks);
    assert_true(wait_presence(s, KAP_TASK_LEAVING));
    kap_tasks_release_replica(s->tasks, KAP_STR("a"), false);
    assert_int_equal(kap_tasks_get_replica(s->tasks, KAP_STR("a")).status, KAP_TASK_ABSENT);

    /* disabled while it waits */
    s->placed = true;
    kap_tasks_update_placement(s->tasks);
    assert_true(wait_presence(s, KAP_TASK_AWAITING_STATE));
    update(s, "a", "{\"status\": \"disabled\"}");
    assert_int_equal(kap_tasks_get_replica(s->tasks, KAP_STR("a")).status, KAP_TASK_ABSENT);
    kap_tasks_start_waiting(s->tasks, KAP_STR("a"), here.run_ns, &empty);
    assert_int_equal(kap_tasks_get_replica(s->tasks, KAP_STR("a")).status, KAP_TASK_ABSENT);
}

static void fail_first_node(struct kap_instance *instance, void *ctx)
{
    kap_node_fail(&instance->nodes[0], "a failure of the test");
}

static void set_flag(void *flag, const struct kap_task_failing *task)
{
    *(bool *)flag = true;
}

static bool has_failing_task(struct server *s)
{
    bool is_failing = false;
    kap_tasks_each_failing(s->tasks, set_flag, &is_failing);
    return is_failing;
}

TEST_WITH(a_task_that_fails_while_it_leaves_starts_when_it_returns, setup, teardown)
{
    struct server *s = *cmocka_state;
    struct kap_error err;
    create(s, "{\"id\": \"a\", " SCRIPT ", \"status\": \"enabled\"}");
    s->gives = true;
    s->placed = false;
    kap_tasks_update_placement(s->tasks);
    assert_true(wait_presence(s, KAP_TASK_LEAVING));
    OK(kap_engine_with_task(s->engine, KAP_STR("a"), fail_first_node, NULL, &err), &err);
    for (int i = 0; i < 20000 && !has_failing_task(s); i++)
        usleep(1000);
    assert_true(has_failing_task(s));

    now_ns += 10 * KAP_S; /* The restart is due, but the task now belongs to other members. */
    for (int i = 0; i < 20000 && has_failing_task(s); i++)
        usleep(1000);
    assert_false(has_failing_task(s));
    s->placed = true;
    kap_tasks_update_placement(s->tasks);
    assert_true(wait_presence(s, KAP_TASK_PRESENT));
}

TEST_WITH(a_task_that_is_changed_while_it_seeks_goes_on_seeking, setup, teardown)
{
    struct server *s = *cmocka_state;
    create(s, "{\"id\": \"a\", " SCRIPT ", \"status\": \"enabled\"}");
    s->seeks = true;
    kap_tasks_request_state_again(s->tasks, KAP_STR("a"));
    const int64_t first_ns = kap_tasks_get_replica(s->tasks, KAP_STR("a")).run_ns;
    now_ns += 1;
    update(s, "a", "{\"reload\": true}");
    const struct kap_task_replica here = kap_tasks_get_replica(s->tasks, KAP_STR("a"));
    assert_int_equal(here.status, KAP_TASK_AWAITING_STATE);
    assert_int_equal(here.wait_run_ns, first_ns);
    assert_true(here.run_ns > first_ns);
    struct kap_task_start_params from = { .has_state = true, .run_ns = first_ns };
    assert_false(kap_tasks_start_waiting(s->tasks, KAP_STR("a"), first_ns, &from));
    from.run_ns = here.run_ns;
    assert_true(kap_tasks_start_waiting(s->tasks, KAP_STR("a"), first_ns, &from));
    assert_int_equal(kap_tasks_get_replica(s->tasks, KAP_STR("a")).status, KAP_TASK_PRESENT);
}

struct observer {
    struct kap_tasks *tasks;
    _Atomic bool stops;
    size_t wrong;
};

static void *observe_presence(void *observer)
{
    struct observer *o = observer;
    while (!o->stops) {
        const struct kap_task_replica here = kap_tasks_get_replica(o->tasks, KAP_STR("a"));
        o->wrong += here.status == KAP_TASK_PRESENT && here.fingerprint == 0;
    }
    return NULL;
}

/* Another member would take a task without a fingerprint for a different one, and begin with its own older state. */
TEST_WITH(a_task_is_present_only_with_its_fingerprint, setup, teardown)
{
    struct server *s = *cmocka_state;
    struct observer observer = { .tasks = s->tasks };
    pthread_t thread;
    create(s, "{\"id\": \"a\", " SCRIPT ", \"status\": \"enabled\"}");
    s->seeks = true;
    assert_int_equal(pthread_create(&thread, NULL, observe_presence, &observer), 0);
    size_t begun = 0;
    for (int i = 0; i < 200; i++) {
        kap_tasks_request_state_again(s->tasks, KAP_STR("a"));
        begun += kap_tasks_start_waiting(s->tasks, KAP_STR("a"), kap_tasks_get_replica(s->tasks, KAP_STR("a")).run_ns,
                                         &(struct kap_task_start_params){ 0 });
    }
    observer.stops = true;
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_int_equal(begun, 200);
    assert_int_equal(observer.wrong, 0);
}

TEST_WITH(a_task_that_missed_input_seeks_again, setup, teardown)
{
    struct server *s = *cmocka_state;
    create(s, "{\"id\": \"a\", " SCRIPT ", \"status\": \"enabled\"}");
    s->seeks = true;
    kap_tasks_request_state_again(s->tasks, KAP_STR("a"));
    assert_int_equal(kap_tasks_get_replica(s->tasks, KAP_STR("a")).status, KAP_TASK_AWAITING_STATE);
    kap_tasks_request_state_again(s->tasks, KAP_STR("a"));
    kap_tasks_start_waiting(s->tasks, KAP_STR("a"), kap_tasks_get_replica(s->tasks, KAP_STR("a")).run_ns,
                            &(struct kap_task_start_params){ 0 });
    assert_int_equal(kap_tasks_get_replica(s->tasks, KAP_STR("a")).status, KAP_TASK_PRESENT);
}

TEST_WITH(a_removed_member_keeps_its_tasks_disabled, setup, teardown)
{
    struct server *s = *cmocka_state;
    create(s, "{\"id\": \"a\", " SCRIPT ", \"status\": \"enabled\"}");
    kap_tasks_disable_all(s->tasks);
    check_task(s, "a", "status", "disabled");
    check_task(s, "a", "executing", "false");
}

/* Scripts that the reference accepts are accepted, with a warning. */
TEST_WITH(what_cannot_work_is_reported, setup, teardown)
{
    struct server *s = *cmocka_state;
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(kap_task_create(s->tasks,
                       KAP_STR("{\"id\": \"w\", \"dbrps\": [{\"db\": \"d\", \"rp\": \"r\"}], \"script\": "
                               "\"stream|from()|where(lambda: 1 + 'a' > 2)|alert().id('{{ if }}')\"}"),
                       true, &out, &err),
       &err);
    assert_null(strstr(out.p, "warnings")); /* as the reference shows it */
    kap_buf_reset(&out);
    OK(kap_task_show(s->tasks, KAP_STR("w"), &(struct kap_task_view){ .warnings = true }, &out, &err), &err);
    check_member(&out, "warnings",
                 "[\"line 1 char 31: mismatched type to binary operator. got int + "
                 "string. see bool(), int(), float(), string(), duration()\",\"line 1 char 53: template: id:1: "
                 "missing value for if, at line 1 column 7\"]");
    kap_buf_reset(&out);
    create(s, "{\"id\": \"a\", " SCRIPT "}");
    OK(kap_task_show(s->tasks, KAP_STR("a"), &(struct kap_task_view){ .warnings = true }, &out, &err), &err);
    assert_null(strstr(out.p, "warnings"));
}

/* A pattern that takes a backtracking matcher ages does not hold up the only worker: the points go by, and a task
 * beside it gets them all. */
TEST_WITH(a_hard_pattern_does_not_hang_its_worker, setup, teardown)
{
    enum { POINTS = 50 };
    struct server *s = *cmocka_state;
    create(s, "{\"id\": \"hard\", \"status\": \"enabled\", \"script\": \"dbrp \\\"d\\\".\\\"r\\\"\\nstream|from()|"
              "where(lambda: \\\"s\\\" =~ /^(([a-z])+.)+[A-Z]([a-z])+$/)\"}");
    create(s, "{\"id\": \"beside\", \"status\": \"enabled\", " SCRIPT "}");
    char text[61];
    memset(text, 'a', sizeof text - 1);
    text[sizeof text - 1] = '\0';
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    for (int i = 1; i <= POINTS; i++)
        kap_buf_addf(&lines, "m s=\"%s\" %d\n", text, i);
    const struct kap_write w = {
        .db = KAP_STR("d"), .rp = KAP_STR("r"), .precision = KAP_STR("n"), .body = kap_buf_str(&lines)
    };
    struct kap_error err;
    const int64_t start_ns = kap_clock_mono(&kap_clock_system);
    OK(kap_engine_write(s->engine, &w, NULL, &err), &err);
    kap_engine_drain(s->engine);
    assert_true(kap_clock_mono(&kap_clock_system) - start_ns < INT64_C(60000000000));
    check_task(s, "hard", "executing", "true");
    struct kap_task_stats st;
    struct kap_graph *g;
    OK(kap_engine_task_stats(s->engine, KAP_STR("beside"), &st, &g, &err), &err);
    assert_int_equal(st.nodes[1].collected, POINTS);
    kap_task_stats_done(&st);
    kap_graph_unref(g);
}

struct failing {
    size_t n;
    unsigned failures;
    char error[200];
};

static void note_failing(void *ctx, const struct kap_task_failing *f)
{
    struct failing *all = ctx;
    all->n++;
    all->failures = f->failures;
    snprintf(all->error, sizeof all->error, "%s", f->error);
}

static void write_values(const char *path, const char *text)
{
    FILE *f = fopen(path, "we");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

/* The test's clock stands: each check moves it past the pause. */
TEST_WITH(a_task_that_cannot_start_is_started_again, setup, teardown)
{
    struct server *s = *cmocka_state;
    char folder[TEMP_PATH_BYTES];
    assert_non_null(mkdtemp(TEMP_PATH(folder, "kap-task-XXXXXX")));
    KAP_AUTO_FREE char *file = kap_asprintf("%s/a.yml", folder);
    KAP_AUTO_FREE char *task = kap_asprintf(
        "{\"id\": \"s\", \"dbrps\": [{\"db\": \"d\", \"rp\": \"r\"}], \"script\": "
        "\"stream|from()|sideload().source('file://%s').order('a.yml').field('x', 1)\"}",
        folder);
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct failing found = { 0 };
    struct kap_error err;
    write_values(file, "x: [");
    create(s, task);
    assert_int_not_equal(
        kap_task_update(s->tasks, KAP_STR("s"), KAP_STR("{\"status\": \"enabled\"}"), true, &out, &err), KAP_OK);
    for (int i = 0; found.failures < 3 && i < 1000; i++) {
        now_ns += INT64_C(10000000000);
        usleep(20000);
        found.n = 0;
        kap_tasks_each_failing(s->tasks, note_failing, &found);
    }
    assert_int_equal(found.n, 1);
    assert_true(found.failures >= 3);
    assert_non_null(strstr(found.error, "a.yml"));
    write_values(file, "x: 2");
    for (int i = 0; !kap_engine_is_executing(s->engine, KAP_STR("s")) && i < 1000; i++) {
        now_ns += INT64_C(100000000000);
        usleep(20000);
    }
    check_task(s, "s", "executing", "true");
    check_task(s, "s", "error", "");
    found.n = 1;
    for (int i = 0; found.n > 0 && i < 20000; i++) { /* it counts as mended when it has run for a while */
        now_ns += INT64_C(100000000000);
        usleep(1000);
        found.n = 0;
        kap_tasks_each_failing(s->tasks, note_failing, &found);
    }
    assert_int_equal(found.n, 0);
    OK(kap_task_delete(s->tasks, KAP_STR("s"), &err), &err);
    unlink(file);
    rmdir(folder);
}

TEST(ids_may_be_in_any_script)
{
    assert_true(kap_id_valid(KAP_STR("a-B.1_x")));
    assert_true(kap_id_valid(KAP_STR("\xc5\xbc\xc3\xb3\xc5\x82w")));
    assert_true(kap_id_valid(KAP_STR("\xe6\x97\xa5\xe6\x9c\xac")));
    assert_false(kap_id_valid(KAP_STR("")));
    assert_false(kap_id_valid(KAP_STR("a b")));
    assert_false(kap_id_valid(KAP_STR("a/b")));
    assert_false(kap_id_valid(KAP_STR("a\xc3\x97")));
    assert_false(kap_id_valid(KAP_STR("\xff")));
    assert_false(kap_id_valid(KAP_STR("\xf0\x9f\x98\x80")));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
