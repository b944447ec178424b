/* Runs a script on the rig and compares what a node emits with a text. */
#ifndef KAP_TESTS_NODES_SCRIPT_H
#define KAP_TESTS_NODES_SCRIPT_H

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "stream/runtime/offline_runner.h"
#include "stream/nodes/nodes.h"
#include "lang/tick/tick.h"
#include "test.h"

#include <stdarg.h>
#include <stdlib.h>

static struct kap_registry script_registry = { .nodes = kap_node_types };

static inline enum kap_status script_open(const char *text, int64_t now_ns, struct kap_runner **ret,
                                          struct kap_error *err)
{
    struct kap_tick_script *s;
    struct kap_graph *g;
    kap_log_set_level(KAP_LOG_OFF);
    KAP_TRY(kap_tick_parse(kap_str(text), &s, err));
    enum kap_status st = kap_tick_eval(
        s, &(struct kap_tick_options){ .registry = &script_registry, .type = KAP_TASK_INVALID }, &g, NULL, NULL, err);
    kap_tick_script_free(s);
    if (st != KAP_OK)
        return st;
    st = kap_runner_new(g, &(struct kap_runner_options){ .now_ns = now_ns }, ret, err);
    kap_graph_unref(g);
    return st;
}

static inline struct kap_runner *script_rig(const char *text)
{
    struct kap_runner *rig = NULL;
    struct kap_error err;
    if (script_open(text, INT64_C(1000000000), &rig, &err) != KAP_OK)
        fail_msg("%s\n%s", text, err.msg);
    return rig;
}

static inline void script_write(struct kap_runner *rig, const char *lines)
{
    struct kap_error err;
    if (kap_runner_write(rig, "db", "rp", lines, &err) != KAP_OK)
        fail_msg("%s\n%s", lines, err.msg);
}

static inline int64_t script_errors(struct kap_runner *rig, const char *node)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_task_stats st;
    struct kap_json j;
    kap_json_init(&j, &b, false);
    kap_runner_stats(rig, &st);
    kap_task_stats_json(&st, &j);
    kap_task_stats_done(&st);
    KAP_AUTO_FREE char *key = kap_asprintf("\"%s\":{", node);
    const char *at = strstr(b.p, key);
    assert_non_null(at);
    at = strstr(at, "\"errors\":");
    assert_non_null(at);
    return strtoll(at + strlen("\"errors\":"), NULL, 10);
}

static inline int64_t script_bytes(struct kap_runner *rig)
{
    struct kap_task_stats st;
    kap_runner_stats(rig, &st);
    const int64_t bytes = st.bytes;
    kap_task_stats_done(&st);
    return bytes;
}

static inline void script_expect(const char *text, const char *lines, const char *node, const char *expected, bool ends)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig(text);
    kap_runner_collect(rig, node, &out);
    script_write(rig, lines);
    if (ends)
        kap_runner_finish(rig);
    kap_runner_free(rig);
    const char *got = out.p ? out.p : "";
    if (strcmp(got, expected) != 0)
        fail_msg("%s\nwith\n%sgot\n%s\nexpected\n%s", text, lines, got, expected);
}

/* Feeds `lines` (times in ns) through `text`, ends the input and compares what `node` emits. */
static inline void assert_script(const char *text, const char *lines, const char *node, const char *expected)
{
    script_expect(text, lines, node, expected, true);
}

/* The same while the input continues: points that are held back do not count. */
static inline void assert_live(const char *text, const char *lines, const char *node, const char *expected)
{
    script_expect(text, lines, node, expected, false);
}

static inline void assert_refused(const char *text, const char *message)
{
    struct kap_runner *rig = NULL;
    struct kap_error err = { .msg = "" };
    if (script_open(text, INT64_C(1000000000), &rig, &err) == KAP_OK) {
        kap_runner_free(rig);
        fail_msg("%s\nwas accepted", text);
    }
    assert_string_equal(err.msg, message);
}

#endif
