#include "test.h"

#include "base/encoding/base64.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "stream/nodes/nodes.h"
#include "tasks/internal.h"

#include <stdio.h>
#include <zlib.h>

static const struct kap_handler_type *const no_handlers[] = { NULL };
static struct kap_registry registry;

struct server {
    struct kap_definitions *definitions;
    struct kap_tasks *tasks;
};

#define SCRIPT(limit) \
    "dbrp \"d\".\"r\"\n\n// Warn above (percent)\nvar warn = " limit \
    "\n\nstream\n    |from()\n        .measurement('cpu')\n" \
    "        .groupBy('host')\n    |alert()\n        .id('{{ .TaskName }}:{{ index .Tags \"host\" }}')\n        " \
    ".message('{{ index " \
    ".Tags \"host\" }}: {{ index .Fields \"usage_user\" | printf \"%.1f\" }} % busy')\n        .warn(lambda: " \
    "\"usage_user\" > " \
    "warn)\n        .stateChangesOnly()\n        .topic('ops')\n"

static int setup(void **state)
{
    struct kap_error err;
    kap_log_set_level(KAP_LOG_OFF);
    registry = (struct kap_registry){ .nodes = kap_node_types, .handlers = no_handlers };
    struct server *s = KAP_NEW(struct server);
    s->definitions = kap_definitions_memory_new();
    const struct kap_tasks_options opt = { .definitions = s->definitions, .registry = &registry };
    OK(kap_tasks_new(&opt, &s->tasks, &err), &err);
    *state = s;
    return 0;
}

static int teardown(void **state)
{
    struct server *s = *state;
    kap_tasks_free(s->tasks);
    kap_definitions_memory_free(s->definitions);
    kap_free(s);
    return 0;
}

static enum kap_status change(struct server *s, const char *user, json_t *body, struct kap_buf *out,
                              struct kap_error *err)
{
    const struct kap_task_author author = { .access.right = KAP_HOST_EXEC,
                                            .user = kap_str(user),
                                            .program = KAP_STR("test") };
    KAP_AUTO_FREE char *text = json_dumps(body, 0);
    const bool is_new = json_object_get(body, "id") != NULL;
    json_decref(body);
    return is_new ? kap_task_create_by(s->tasks, &author, kap_str(text), out, err)
                  : kap_task_update_by(s->tasks, &author, KAP_STR("cpu"), kap_str(text), out, err);
}

static void changes(struct server *s, const char *user, json_t *body)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(change(s, user, body, &out, &err), &err);
}

/* "3 ann: lower; 1 ben: ": number, user and note of each. */
static void check(struct server *s, const char *want)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    struct kap_error err;
    OK(kap_task_versions(s->tasks, KAP_STR("cpu"), 0, &out, &err), &err);
    json_t *answer = json_loadb(out.p, out.n, 0, NULL), *v;
    size_t i;
    json_array_foreach(json_object_get(answer, "versions"), i, v)
    {
        kap_buf_addf(&got, "%s%lld %s: %s", i ? "; " : "", (long long)json_integer_value(json_object_get(v, "version")),
                     json_string_value(json_object_get(v, "user")), json_string_value(json_object_get(v, "note")));
    }
    json_decref(answer);
    assert_string_equal(kap_buf_str(&got).p, want);
}

static void check_script(struct server *s, int64_t number, const char *want)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(kap_task_versions(s->tasks, KAP_STR("cpu"), number, &out, &err), &err);
    json_t *answer = json_loadb(out.p, out.n, 0, NULL);
    assert_string_equal(json_string_value(json_object_get(answer, "script")), want);
    json_decref(answer);
}

TEST_WITH(changes_make_versions, setup, teardown)
{
    struct server *s = *cmocka_state;
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    changes(s, "ann", json_pack("{s:s, s:s, s:s}", "id", "cpu", "script", SCRIPT("80.0"), "note", "first"));
    check(s, "1 ann: first");
    changes(s, "ben", json_pack("{s:s, s:s}", "script", SCRIPT("90.0"), "note", "too many alerts"));
    changes(s, "ben", json_pack("{s:s}", "status", "enabled"));
    changes(s, "ben", json_pack("{s:s, s:s}", "script", SCRIPT("90.0"), "note", "nothing new"));
    check(s, "2 ben: too many alerts; 1 ann: first");
    changes(s, "", json_pack("{s:{s:{s:s,s:f}}, s:s}", "vars", "warn", "type", "float", "value", 85.0, "by", "eve"));
    check(s, "3 eve: ; 2 ben: too many alerts; 1 ann: first");
    check_script(s, 1, SCRIPT("80.0"));
    /* two people: the second one gets what the first one has saved */
    assert_int_equal(change(s, "ann", json_pack("{s:s, s:i}", "script", SCRIPT("70.0"), "if-version", 2), &out, &err),
                     KAP_ESTATE);
    json_t *answer = json_loadb(out.p, out.n, 0, NULL);
    assert_string_equal(json_string_value(json_object_get(json_object_get(answer, "newer"), "user")), "eve");
    json_decref(answer);
    check(s, "3 eve: ; 2 ben: too many alerts; 1 ann: first");
    changes(s, "ann", json_pack("{s:s, s:i}", "script", SCRIPT("70.0"), "if-version", 3));
    /* back, with the vars of then: none */
    changes(s, "ann", json_pack("{s:i, s:s}", "restore-version", 1, "note", "back"));
    check(s, "5 ann: back; 4 ann: ; 3 eve: ; 2 ben: too many alerts; 1 ann: first");
    check_script(s, 5, SCRIPT("80.0"));
    assert_int_equal(change(s, "ann", json_pack("{s:i}", "restore-version", 9), &out, &err), KAP_ENOTFOUND);
}

TEST_WITH(a_template_makes_versions_of_its_tasks, setup, teardown)
{
    struct server *s = *cmocka_state;
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    const struct kap_task_author author = { .user = KAP_STR("ben") };
    json_t *body = json_pack("{s:s, s:s, s:s}", "id", "t", "type", "stream", "script", SCRIPT("80.0"));
    KAP_AUTO_FREE char *template = json_dumps(body, 0);
    json_decref(body);
    OK(kap_template_create(s->tasks, kap_str(template), KAP_HOST_FULL_ACCESS, &out, &err), &err);
    changes(s, "ann", json_pack("{s:s, s:s}", "id", "cpu", "template-id", "t"));
    body = json_pack("{s:s, s:s}", "script", SCRIPT("60.0"), "note", "for all");
    KAP_AUTO_FREE char *changed = json_dumps(body, 0);
    json_decref(body);
    OK(kap_template_update_by(s->tasks, &author, KAP_STR("t"), kap_str(changed), &out, &err), &err);
    check(s, "2 ben: for all; 1 ann: ");
}

static size_t stored_bytes(struct server *s)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(kap_definitions_get(s->definitions, KAP_DEFINITION_TASK, KAP_STR("cpu"), &out, &err), &err);
    return out.n;
}

TEST_WITH(they_are_bounded, setup, teardown)
{
    struct server *s = *cmocka_state;
    changes(s, "ann", json_pack("{s:s, s:s}", "id", "cpu", "script", SCRIPT("80.0")));
    for (int i = 0; i < 60; i++) {
        KAP_AUTO_FREE char *script = kap_asprintf("%s// %d\n", SCRIPT("80.0"), i * 7919);
        KAP_AUTO_FREE char *note = kap_asprintf("the reason number %d", i);
        changes(s, "ann", json_pack("{s:s, s:s}", "script", script, "note", note));
    }
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    assert_int_equal(kap_task_versions(s->tasks, KAP_STR("cpu"), 11, &out, &err), KAP_ENOTFOUND);
    check_script(s, 12, SCRIPT("80.0") "// 79190\n");
    /* less than 100 MB for 5,000 tasks, in the memory and on the disk */
    print_message("50 versions: %zu bytes\n", stored_bytes(s));
    assert_true(stored_bytes(s) < 10000);
    /* large scripts that have nothing in common: the latest version stays */
    KAP_AUTO_BUF struct kap_buf large = { 0 };
    kap_buf_adds(&large, SCRIPT("80.0") "// ");
    for (uint64_t i = 0, r = 1; i < 30000; i++, r = r * 6364136223846793005 + 1442695040888963407)
        kap_buf_addf(&large, "%08x", (unsigned)(r >> 32));
    changes(s, "ann", json_pack("{s:s}", "script", large.p));
    assert_true(stored_bytes(s) < 600000);
    assert_int_equal(kap_task_versions(s->tasks, KAP_STR("cpu"), 0, &out, &err), KAP_OK);
}

static struct kap_definition *definition(struct server *s)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_definition *def;
    struct kap_error err;
    OK(kap_definitions_get(s->definitions, KAP_DEFINITION_TASK, KAP_STR("cpu"), &text, &err), &err);
    OK(kap_definition_decode(KAP_STR("cpu"), kap_buf_str(&text), &def, &err), &err);
    return def;
}

static void put(struct server *s, const struct kap_definition *def)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    kap_definition_encode(def, &text);
    OK(kap_definitions_put(s->definitions, KAP_DEFINITION_TASK, KAP_STR("cpu"), kap_buf_str(&text), &err), &err);
    kap_tasks_table_put(s->tasks, KAP_DEFINITION_TASK, kap_definition_copy(def));
}

TEST_WITH(two_members_save_at_the_same_time, setup, teardown)
{
    struct server *s = *cmocka_state;
    changes(s, "ann", json_pack("{s:s, s:s}", "id", "cpu", "script", SCRIPT("80.0")));
    struct kap_definition *before = definition(s);
    changes(s, "ann", json_pack("{s:s}", "script", SCRIPT("81.0")));
    struct kap_definition *mine = definition(s);
    put(s, before);
    changes(s, "ben", json_pack("{s:s}", "script", SCRIPT("82.0")));
    struct kap_definition *theirs = definition(s);
    assert_true(kap_versions_merge(theirs, mine));
    put(s, theirs);
    check(s, "3 ben: ; 2 ann: ; 1 ann: ");
    check_script(s, 3, SCRIPT("82.0"));
    assert_false(kap_versions_merge(mine, mine));
    struct kap_definition *merged = definition(s);
    assert_false(kap_versions_merge(merged, theirs));
    kap_definition_unref(merged);
    kap_definition_unref(before);
    kap_definition_unref(mine);
    kap_definition_unref(theirs);
}

/* An imported task has no history, and gets none if the other member only enables it meanwhile. */
TEST_WITH(a_definition_without_history_replaces_one_that_has_it, setup, teardown)
{
    struct server *s = *cmocka_state;
    changes(s, "ann", json_pack("{s:s, s:s}", "id", "cpu", "script", SCRIPT("80.0")));
    struct kap_definition *mine = definition(s), *theirs = definition(s);
    theirs->versions = KAP_STR("");
    theirs->script = KAP_STR(SCRIPT("82.0"));
    assert_true(kap_versions_merge(theirs, mine));
    put(s, theirs);
    check(s, "2 : ; 1 ann: ");
    kap_definition_unref(mine);
    kap_definition_unref(theirs);
}

TEST_WITH(definitions_of_earlier_releases, setup, teardown)
{
    struct server *s = *cmocka_state;
    changes(s, "ann", json_pack("{s:s, s:s}", "id", "cpu", "script", SCRIPT("80.0")));
    struct kap_definition *def = definition(s);
    def->versions = KAP_STR("");
    put(s, def);
    check(s, "1 : ");
    changes(s, "ann", json_pack("{s:s}", "script", SCRIPT("81.0")));
    check(s, "2 ann: ; 1 : ");
    check_script(s, 1, SCRIPT("80.0"));
    def->versions = KAP_STR("9 what a later release writes");
    put(s, def);
    check(s, "1 : ");
    changes(s, "ann", json_pack("{s:s}", "script", SCRIPT("82.0")));
    struct kap_definition *after = definition(s);
    assert_true(kap_str_is(after->versions, "9 what a later release writes"));
    kap_definition_unref(after);
    kap_definition_unref(def);
}

TEST_WITH(a_history_that_is_no_array_counts_as_damaged, setup, teardown)
{
    struct server *s = *cmocka_state;
    char compressed[64];
    uLongf size = sizeof compressed;
    assert_int_equal(compress((Bytef *)compressed, &size, (const Bytef *)"{}", 2), Z_OK);
    KAP_AUTO_BUF struct kap_buf stored = { 0 };
    kap_buf_adds(&stored, "1 2 ");
    kap_base64(&stored, kap_strn(compressed, size));

    changes(s, "ann", json_pack("{s:s, s:s}", "id", "cpu", "script", SCRIPT("80.0")));
    struct kap_definition *mine = definition(s), *theirs = definition(s);
    mine->versions = kap_buf_str(&stored);
    assert_false(kap_versions_merge(theirs, mine));
    put(s, mine);
    changes(s, "ann", json_pack("{s:s}", "script", SCRIPT("81.0")));
    check(s, "1 : ");
    kap_definition_unref(mine);
    kap_definition_unref(theirs);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
