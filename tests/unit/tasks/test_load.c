#include "test.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "config/definitions/files.h"
#include "config/definitions/handlers.h"
#include "stream/engine/engine.h"
#include "alerts/handlers/handlers.h"
#include "stream/nodes/nodes.h"
#include "tasks/load_directory/files.h"
#include "tasks/load_directory/load.h"
#include "tasks/task.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define TASK "dbrp \"d\".\"r\"\nstream|from().measurement('m')"

struct server {
    struct kap_registry registry;
    struct kap_definitions *definitions;
    struct kap_services services;
    struct kap_engine *engine;
    struct kap_tasks *tasks;
    struct kap_topics *topics;
    struct kap_topic_handlers *handlers;
    char root[TEMP_PATH_BYTES], dir[TEMP_PATH_BYTES], memory[TEMP_PATH_BYTES];
};

static void handler_env(void *ctx, const struct kap_handler_type *type, struct kap_handler_env *ret)
{
    *ret = (struct kap_handler_env){ .hostname = KAP_STR("h"), .server_id = KAP_STR("s"), .cluster_id = KAP_STR("c") };
}

static void folder(const struct server *s, const char *name)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", s->dir, name);
    assert_int_equal(mkdir(path, 0700), 0);
}

static int setup(void **state)
{
    struct kap_error err;
    kap_log_set_level(KAP_LOG_OFF);
    struct server *s = KAP_NEW(struct server);
    s->registry = (struct kap_registry){ .nodes = kap_node_types, .handlers = kap_handler_types };
    s->definitions = kap_definitions_memory_new();
    s->services = (struct kap_services){
        .clock = &kap_clock_system, .hostname = KAP_STR("h"), .server_id = KAP_STR("s"), .cluster_id = KAP_STR("c")
    };
    const struct kap_engine_options engine = { .workers = 1, .services = &s->services };
    OK(kap_engine_new(&engine, &s->engine, &err), &err);
    const struct kap_tasks_options tasks = {
        .definitions = s->definitions, .engine = s->engine, .registry = &s->registry, .clock = &kap_clock_system
    };
    OK(kap_tasks_new(&tasks, &s->tasks, &err), &err);
    kap_tasks_start(s->tasks);
    s->topics = kap_topics_new(&(struct kap_topics_options){ .types = kap_handler_types, .env = handler_env });
    OK(kap_topic_handlers_new(s->definitions, s->topics, &s->handlers, &err), &err);
    TEMP_PATH(s->root, "kap-load-XXXXXX");
    assert_non_null(mkdtemp(s->root));
    snprintf(s->dir, sizeof s->dir, "%s/load", s->root);
    snprintf(s->memory, sizeof s->memory, "%s/load.json", s->root);
    assert_int_equal(mkdir(s->dir, 0700), 0);
    folder(s, "tasks");
    folder(s, "templates");
    folder(s, "handlers");
    *state = s;
    return 0;
}

static int teardown(void **state)
{
    struct server *s = *state;
    kap_topic_handlers_free(s->handlers);
    kap_tasks_free(s->tasks);
    kap_engine_free(s->engine);
    kap_topics_free(s->topics);
    kap_definitions_memory_free(s->definitions);
    KAP_AUTO_FREE char *command = kap_asprintf("rm -rf '%s'", s->root);
    assert_int_equal(system(command), 0);
    kap_free(s);
    return 0;
}

static void file(const struct server *s, const char *name, const char *text)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", s->dir, name);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
}

static void no_file(const struct server *s, const char *name)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", s->dir, name);
    assert_int_equal(unlink(path), 0);
}

static enum kap_status try_load(const struct server *s, struct kap_load_counts *ret, struct kap_error *err)
{
    const struct kap_load_options options = { .definitions = s->definitions,
                                              .dir = s->dir,
                                              .manifest_path = s->memory };
    return kap_load(&options, ret, err);
}

/* "LOADED UNCHANGED REMOVED FAILED" */
static void load(const struct server *s, const char *want)
{
    struct kap_load_counts n;
    struct kap_error err;
    OK(try_load(s, &n, &err), &err);
    char got[64];
    snprintf(got, sizeof got, "%zu %zu %zu %zu", n.loaded, n.unchanged, n.removed, n.failed);
    assert_string_equal(got, want);
}

static void check(const struct server *s, enum kap_definition_kind kind, const char *id, const char *holds)
{
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    const enum kap_status st = kap_definitions_get(s->definitions, kind, kap_str(id), &json, NULL);
    assert_int_equal(st, holds ? KAP_OK : KAP_ENOTFOUND);
    if (holds && strstr(json.p, holds) == NULL)
        fail_msg("%s: %s is not in %s", id, holds, json.p);
}

TEST_WITH(loads_changes_and_deletes, setup, teardown)
{
    struct server *s = *cmocka_state;
    file(s, "tasks/cpu.tick", TASK);
    file(s, "templates/tmpl.tick", "var m string\nstream|from().measurement(m)|alert().exec('true')");
    file(s, "tasks/made.json",
         "{\"template-id\": \"tmpl\", \"dbrps\": [{\"db\": \"d\", \"rp\": \"r\"}],"
         " \"vars\": {\"m\": {\"type\": \"string\", \"value\": \"n\"}}}");
    file(s, "handlers/h.yaml", "topic: t\nid: h\nkind: log\noptions:\n  path: /tmp/kap-load-never\n");
    file(s, "tasks/README", "not a definition");
    load(s, "4 0 0 0");
    check(s, KAP_DEFINITION_TASK, "cpu", "\"enabled\"");
    check(s, KAP_DEFINITION_TASK, "made", "\"tmpl\"");
    check(s, KAP_DEFINITION_HANDLER, "t/h", "kap-load-never");
    assert_int_equal(kap_tasks_count(s->tasks).executing, 2);

    load(s, "0 4 0 0"); /* nothing changed: nothing is touched */

    file(s, "tasks/cpu.tick", TASK ".groupBy('host')");
    load(s, "1 3 0 0");
    check(s, KAP_DEFINITION_TASK, "cpu", "groupBy");
    assert_int_equal(kap_tasks_count(s->tasks).executing, 2);

    no_file(s, "tasks/cpu.tick");
    no_file(s, "handlers/h.yaml");
    load(s, "0 2 2 0");
    check(s, KAP_DEFINITION_TASK, "cpu", NULL);
    check(s, KAP_DEFINITION_HANDLER, "t/h", NULL);
    check(s, KAP_DEFINITION_TASK, "made", "n");
}

TEST_WITH(names_in_yaml_may_look_like_numbers, setup, teardown)
{
    struct server *s = *cmocka_state;
    file(s, "templates/7.tick", "var m string\nstream|from().measurement(m)");
    file(s, "tasks/made.yaml",
         "id: made\ntemplate-id: 7\ndbrps: [telegraf.autogen, {db: 5, rp: 6}]\n"
         "vars: {m: {type: string, value: cpu}}\n");
    file(s, "handlers/h.yaml", "topic: 1\nid: 007\nkind: log\noptions: {path: /tmp/kap-load-never, mode: 0600}\n");
    load(s, "3 0 0 0");
    check(s, KAP_DEFINITION_TASK, "made", "\"5\"");
    check(s, KAP_DEFINITION_TASK, "made", "\"telegraf\"");
    check(s, KAP_DEFINITION_HANDLER, "1/007", "384");
}

/* A task of the same name that was defined by other means later is none of the directory's business. */
TEST_WITH(forgets_what_it_deleted, setup, teardown)
{
    struct server *s = *cmocka_state;
    struct kap_error err;
    file(s, "tasks/cpu.tick", TASK);
    load(s, "1 0 0 0");
    no_file(s, "tasks/cpu.tick");
    load(s, "0 0 1 0");
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    OK(kap_task_create(s->tasks, KAP_STR("{\"id\":\"cpu\",\"script\":\"dbrp \\\"d\\\".\\\"r\\\"\\nstream|from()\"}"),
                       true, &out, &err),
       &err);
    load(s, "0 0 0 0");
    check(s, KAP_DEFINITION_TASK, "cpu", "\"disabled\"");
}

TEST_WITH(a_bad_file_stops_nothing_and_deletes_nothing, setup, teardown)
{
    struct server *s = *cmocka_state;
    file(s, "tasks/a.tick", TASK);
    file(s, "tasks/z.tick", TASK);
    file(s, "handlers/h.json", "{\"topic\":\"t\",\"id\":\"h\",\"kind\":\"log\",\"options\":{\"path\":\"/tmp/kap-x\"}}");
    load(s, "3 0 0 0");
    file(s, "tasks/a.tick", "stream|from(");
    file(s, "tasks/m.tick", TASK);
    file(s, "handlers/h.json", "{");
    load(s, "1 1 0 2");
    check(s, KAP_DEFINITION_TASK, "a", "measurement('m')");
    check(s, KAP_DEFINITION_TASK, "m", "measurement('m')");
    check(s, KAP_DEFINITION_HANDLER, "t/h", "kap-x");
    file(s, "tasks/a.tick", TASK "\n\xff");
    load(s, "0 2 0 2");
}

TEST_WITH(an_unreadable_folder_stops_no_other_and_deletes_nothing, setup, teardown)
{
    struct server *s = *cmocka_state;
    struct kap_load_counts counts;
    struct kap_error err;
    KAP_AUTO_FREE char *handlers = kap_asprintf("%s/handlers", s->dir), *moved = kap_asprintf("%s/moved", s->root);
    file(s, "handlers/h.json", "{\"topic\":\"t\",\"id\":\"h\",\"kind\":\"log\",\"options\":{\"path\":\"/tmp/kap-x\"}}");
    load(s, "1 0 0 0");
    assert_int_equal(rename(handlers, moved), 0);
    file(s, "handlers", "This is no folder.");
    file(s, "tasks/a.tick", TASK);
    assert_int_equal(try_load(s, &counts, &err), KAP_EIO);
    assert_non_null(strstr(err.msg, handlers));
    check(s, KAP_DEFINITION_TASK, "a", "measurement('m')");
    check(s, KAP_DEFINITION_HANDLER, "t/h", "kap-x");
}

TEST_WITH(a_disabled_task_is_enabled_again, setup, teardown)
{
    struct server *s = *cmocka_state;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    file(s, "tasks/a.tick", TASK);
    load(s, "1 0 0 0");
    OK(kap_task_update(s->tasks, KAP_STR("a"), KAP_STR("{\"status\":\"disabled\"}"), true, &out, &err), &err);
    load(s, "1 0 0 0");
    check(s, KAP_DEFINITION_TASK, "a", "\"enabled\"");
}

TEST_WITH(a_missing_directory_deletes_nothing, setup, teardown)
{
    struct server *s = *cmocka_state;
    char away[96];
    snprintf(away, sizeof away, "%s/away", s->root);
    file(s, "tasks/a.tick", TASK);
    load(s, "1 0 0 0");
    assert_int_equal(rename(s->dir, away), 0);
    load(s, "0 0 0 0");
    check(s, KAP_DEFINITION_TASK, "a", "measurement");
    assert_int_equal(rename(away, s->dir), 0);
}

TEST_WITH(a_damaged_memory_does_not_stop_the_loading, setup, teardown)
{
    struct server *s = *cmocka_state;
    FILE *f = fopen(s->memory, "w");
    assert_non_null(f);
    fputs("{\"tasks\"", f);
    fclose(f);
    file(s, "tasks/a.tick", TASK);
    load(s, "1 0 0 0");
}

TEST_WITH(members_may_have_any_capitals, setup, teardown)
{
    json_t *tree, *list;
    struct kap_error err;
    OK(kap_handler_file_read(KAP_STR("Topic: t\nID: 0100\nKind: log\nOptions: {Path: /a}"), &list, &err), &err);
    assert_string_equal(json_string_value(json_object_get(json_array_get(list, 0), "id")), "0100");
    assert_non_null(json_object_get(json_object_get(json_array_get(list, 0), "options"), "Path"));
    json_decref(list);
    OK(kap_task_file_read(KAP_STR("Template-ID: t\nDBRPs: [{DB: a, RP: b}]\nVars: {N: {type: int, value: 1}}"), &tree,
                          &err),
       &err);
    assert_string_equal(json_string_value(json_object_get(json_array_get(json_object_get(tree, "dbrps"), 0), "rp")),
                        "b");
    assert_non_null(json_object_get(json_object_get(tree, "vars"), "N"));
    json_decref(tree);
}

TEST_WITH(durations_may_be_texts, setup, teardown)
{
    json_t *tree;
    struct kap_error err;
    OK(kap_handler_file_read(KAP_STR("topic: t\nid: a\nkind: aggregate\noptions: {topic: 30s, interval: 1m30s}"), &tree,
                             &err),
       &err);
    const json_t *options = json_object_get(json_array_get(tree, 0), "options");
    assert_int_equal(json_integer_value(json_object_get(options, "interval")), 90 * INT64_C(1000000000));
    assert_string_equal(json_string_value(json_object_get(options, "topic")), "30s");
    json_decref(tree);
}

/* As kubectl takes them. */
TEST_WITH(a_file_may_hold_several_handlers, setup, teardown)
{
    struct server *s = *cmocka_state;
    json_t *tree;
    struct kap_error err;
    file(s, "handlers/h.yaml",
         "# two of them\n--- # the first\ntopic: t\nid: a\nkind: log\noptions: {path: /tmp/kap-load-never}\n"
         "---\n# nothing here\n---\r\ntopic: t\nid: b\nkind: log\noptions: {path: /tmp/kap-load-never}\n...\n---\n");
    load(s, "1 0 0 0");
    check(s, KAP_DEFINITION_HANDLER, "t/a", "kap-load-never");
    check(s, KAP_DEFINITION_HANDLER, "t/b", "kap-load-never");
    load(s, "0 1 0 0");
    file(s, "handlers/h.yaml", "topic: t\nid: b\nkind: log\noptions: {path: /tmp/kap-load-never}\n---\n");
    load(s, "0 1 1 0");
    check(s, KAP_DEFINITION_HANDLER, "t/a", NULL);
    FAILS(kap_handler_file_read(KAP_STR("topic: t\n---\nid: [\n"), &tree, &err), &err,
          "yaml: line 4 column 1: did not find expected node content");
    FAILS(kap_task_file_read(KAP_STR("vars: {limit: {type: float, value: '80.5'}}"), &tree, &err), &err,
          "invalid var limit: type float expects a number as value");
    FAILS(kap_task_file_read(KAP_STR("template-id: t\n\n---\nid: x"), &tree, &err), &err,
          "line 3: another document begins, but a file holds one task");
    OK(kap_task_file_read(KAP_STR("---\ntemplate-id: t\n---\n"), &tree, &err), &err);
    json_decref(tree);
}

/* The definition appears between the look for it and its creation. */
static enum kap_status take_too_late(void *ctx, const struct kap_definition_file *f, bool *changed,
                                     struct kap_error *err)
{
    bool *exists = ctx;
    if (*exists)
        return KAP_OK;
    *changed = *exists = true;
    return kap_fail(err, KAP_EEXIST, "it already exists");
}

TEST_WITH(another_member_may_load_the_same_file_at_once, setup, teardown)
{
    static const struct kap_definition_folder folders[] = { { .name = "raced", .load_script = take_too_late }, { 0 } };
    static const struct kap_definition_type type = { .service = "test", .folders = folders };
    struct server *s = *cmocka_state;
    struct kap_error err;
    bool exists = false;
    OK(kap_definitions_register(s->definitions, KAP_DEFINITION_DATABASE, &type, &exists, &err), &err);
    folder(s, "raced");
    file(s, "raced/a.tick", TASK);
    load(s, "0 1 0 0");
    kap_definitions_unregister(s->definitions, KAP_DEFINITION_DATABASE);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
