/* The golden cases that are about scripts alone, replayed without a server: "reject", "format" and "dot"
 * steps of tests/golden/cases against the parser, the formatter, the real node and handler tables. What the
 * reference finds only when a task is enabled (status 500) must be accepted here. */
#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "alerts/handlers/handlers.h"
#include "stream/nodes/nodes.h"
#include "lang/pipeline/bind.h"
#include "lang/pipeline/dot.h"
#include "lang/tick/tick.h"
#include "test.h"

#include <dirent.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>

#define CASES "tests/golden/cases"
#define PREFIX "invalid TICKscript: "

static int checked, differences;

static void differ(const char *name, const char *script, const char *expected, const char *got)
{
    print_error("%s: %s\n  expected %s\n  got      %s\n", name, script, expected, got);
    differences++;
}

/* "" when the script is fine; *ret is the graph, to be released. */
static void evaluate(const char *script, struct kap_graph **ret, struct kap_error *err)
{
    static const struct kap_registry registry = { .nodes = kap_node_types, .handlers = kap_handler_types };
    const struct kap_tick_options opt = { .registry = &registry, .type = KAP_TASK_INVALID };
    struct kap_tick_script *s = NULL;
    *ret = NULL;
    err->msg[0] = 0;
    if (kap_tick_parse(kap_str(script), &s, err) != KAP_OK)
        return;
    if (kap_tick_task_type(s) == KAP_TASK_INVALID)
        (void)kap_tick_eval(s, &opt, ret, NULL, NULL, err);
    else if (kap_tick_eval(s, &opt, ret, NULL, NULL, err) == KAP_OK)
        err->msg[0] = 0;
    kap_tick_script_free(s);
}

static void check_reject(const char *name, const json_t *got)
{
    const char *script = json_string_value(json_object_get(got, "script"));
    const char *expected = json_string_value(json_object_get(got, "error"));
    const bool refused = json_integer_value(json_object_get(got, "status")) == 400;
    struct kap_graph *g;
    struct kap_error err;
    evaluate(script, &g, &err);
    kap_graph_unref(g);
    checked++;
    if (!refused) {
        if (err.msg[0])
            differ(name, script, "(accepted)", err.msg);
    } else if (strcmp(expected, "<any>") == 0) {
        if (!err.msg[0])
            differ(name, script, "(any error)", "(accepted)");
    } else if (strncmp(expected, PREFIX, sizeof PREFIX - 1) == 0) {
        if (strcmp(expected + sizeof PREFIX - 1, err.msg) != 0)
            differ(name, script, expected + sizeof PREFIX - 1, err.msg);
    } else if (strcmp(expected, err.msg) != 0) {
        differ(name, script, expected, err.msg);
    }
}

static char *joined(const json_t *lines)
{
    struct kap_buf b = { 0 };
    for (size_t i = 0; i < json_array_size(lines); i++)
        kap_buf_addf(&b, "%s%s", i ? "\n" : "", json_string_value(json_array_get(lines, i)));
    return kap_buf_take(&b);
}

static void check_format(const char *name, const char *script, const json_t *got)
{
    const json_t *lines = json_object_get(got, "script");
    if (!lines) /* refused: it is among the "reject" steps as well */
        return;
    KAP_AUTO_FREE char *expected = joined(lines);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_tick_script *s = NULL;
    struct kap_error err;
    checked++;
    if (kap_tick_parse(kap_str(script), &s, &err) != KAP_OK) {
        differ(name, script, expected, err.msg);
        return;
    }
    kap_tick_format(s, &b);
    if (strcmp(b.p, expected) != 0)
        differ(name, script, expected, b.p);
    kap_tick_script_free(s);
}

static void check_dot(const char *name, const char *script, size_t number, const json_t *got)
{
    KAP_AUTO_FREE char *expected = joined(got);
    KAP_AUTO_FREE char *task = kap_asprintf("%s-d%zu", name, number);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_graph *g;
    struct kap_error err;
    evaluate(script, &g, &err);
    checked++;
    if (!g) {
        differ(name, script, expected, err.msg);
        return;
    }
    kap_graph_dot(g, kap_str(task), &b);
    if (strcmp(b.p, expected) != 0)
        differ(name, script, expected, b.p);
    kap_graph_unref(g);
}

static char *read_case(const char *area, const char *name)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s/%s.case", CASES, area, name);
    FILE *f = fopen(path, "r");
    struct kap_buf b = { 0 };
    char chunk[4096];
    assert_non_null(f);
    for (size_t n; (n = fread(chunk, 1, sizeof chunk, f)) > 0;)
        kap_buf_addn(&b, chunk, n);
    (void)fclose(f);
    return kap_buf_take(&b);
}

/* The snippets below the step whose header line is `step`, parted by lines of dashes; each is cut off in
 * place. */
static char *next_snippet(char **rest)
{
    char *snippet = *rest;
    if (!snippet)
        return NULL;
    char *end = strstr(snippet, "\n----\n");
    *rest = end ? end + 6 : NULL;
    if (end)
        *end = 0;
    return snippet;
}

static void check_step(const char *area, const char *name, const char *step, const json_t *got)
{
    const bool reject = strncmp(step, "reject", 6) == 0, format = strcmp(step, "format") == 0;
    const bool dot = strncmp(step, "dot", 3) == 0;
    if (!reject && !format && !dot)
        return;
    KAP_AUTO_FREE char *text = reject ? NULL : read_case(area, name);
    KAP_AUTO_FREE char *header = kap_asprintf("== %s\n", step);
    char *rest = text ? strstr(text, header) : NULL;
    if (text) {
        assert_non_null(rest);
        rest += strlen(header);
        char *end = strstr(rest, "\n== ");
        if (end)
            *end = 0;
    }
    for (size_t i = 0; i < json_array_size(got); i++) {
        const json_t *one = json_array_get(got, i);
        const char *snippet = next_snippet(&rest);
        if (reject)
            check_reject(name, one);
        else if (format)
            check_format(name, snippet, one);
        else
            check_dot(name, snippet, i, one);
    }
}

/* Replaces the steps in which we differ on purpose: see tests/golden/deviations.txt. */
static void apply_deviations(const char *area, const char *name, json_t *steps)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s/%s.ours", CASES, area, name);
    json_t *ours = json_load_file(path, 0, NULL), *step;
    size_t i;
    json_array_foreach(ours, i, step)
        json_array_set(steps, (size_t)json_integer_value(json_object_get(step, "number")) - 1, step);
    json_decref(ours);
}

static void check_file(const char *area, const char *file)
{
    const char *dot = strrchr(file, '.');
    if (!dot || strcmp(dot, ".expect") != 0)
        return;
    KAP_AUTO_FREE char *name = kap_strndup(file, (size_t)(dot - file));
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s/%s", CASES, area, file);
    json_error_t why;
    json_t *steps = json_load_file(path, 0, &why);
    assert_non_null(steps);
    apply_deviations(area, name, steps);
    for (size_t i = 0; i < json_array_size(steps); i++) {
        const json_t *step = json_array_get(steps, i);
        check_step(area, name, json_string_value(json_object_get(step, "step")), json_object_get(step, "got"));
    }
    json_decref(steps);
}

static void check_area(const char *area)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", CASES, area);
    struct dirent **entries;
    const int n = scandir(path, &entries, NULL, alphasort);
    for (int i = 0; i < n; i++) {
        check_file(area, entries[i]->d_name);
        free(entries[i]);
    }
    if (n >= 0)
        free(entries);
}

TEST(scripts_of_the_golden_cases)
{
    static const char *const areas[] = { "alert", "batch", "lambda", "nodes", "stream", "tick", "window" };
    for (size_t i = 0; i < KAP_COUNT(areas); i++)
        check_area(areas[i]);
    assert_true(checked > 150);
    assert_int_equal(differences, 0);
}

static struct kap_str get_text(const struct kap_prop *props, const void *config, const char *name)
{
    const struct kap_prop *p = kap_bind_find(props, kap_str(name));
    assert_non_null(p);
    return *(const struct kap_str *)(const void *)((const char *)config + p->offset);
}

/* In Kapacitor's pipeline/alert.go each field of a handler is a property, and hides the node's field of that name. */
TEST(properties_behind_a_handler_are_its_own)
{
    static const char *const cases[][2] = {
        { "mqtt('a')", "topic" }, { "zenoss()", "message" },   { "tcp('a:1')", "address" },
        { "post()", "uRL" },      { "log('/a')", "filePath" }, { "snmpTrap('1.1')", "trapOid" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_FREE char *script = kap_asprintf(
            "stream|from()|alert().message('m').%s.id('i').%s('own').all().topic('t')", cases[i][0], cases[i][1]);
        struct kap_graph *g;
        struct kap_error err;
        evaluate(script, &g, &err);
        assert_string_equal(err.msg, "");
        const struct kap_graph_node *alert = g->nodes[2];
        STR_EQ(get_text(alert->handlers[0].type->props, alert->handlers[0].options, cases[i][1]), "own");
        STR_EQ(get_text(alert->type->props, alert->config, "message"), "m");
        STR_EQ(get_text(alert->type->props, alert->config, "topic"), "t");
        kap_graph_unref(g);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
