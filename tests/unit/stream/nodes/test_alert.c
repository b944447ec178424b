/* The alert node over the rig. Expectations are those of the golden cases of the same name in tests/golden/cases/alert,
 * where there is one. */
#include "alerts/state/topics/topics.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "stream/runtime/offline_runner.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/waited_points.h"
#include "alerts/handlers/handlers.h"
#include "stream/nodes/nodes.h"
#include "lang/tick/tick.h"
#include "script.h"

#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

static const struct kap_registry registry = { .nodes = kap_node_types, .handlers = kap_handler_types };

struct world {
    struct kap_topics *topics;
    struct kap_services services;
    struct kap_buf events; /* "TOPIC-LESS: level previous time duration" by line */
    struct kap_event *last;
    int runs;
    bool slow; /* events do not reach their topics during the test */
};

static void collect(void *ctx, struct kap_event *ev)
{
    struct world *w = ctx;
    struct kap_decision m = { 0 };
    if (!w->slow)
        kap_topics_apply(w->topics, ev, 0, &m);
    const bool is_held = m.is_muted;
    kap_decision_done(&m);
    if (ev->is_quiet)
        return;
    kap_buf_addf(&w->events, "%s %s %lld %lld%s\n", kap_level_name(ev->level), kap_level_name(ev->previous),
                 (long long)(ev->time_ns / KAP_S), (long long)(ev->duration_ns / KAP_S), is_held ? " held" : "");
    kap_event_unref(w->last);
    w->last = kap_event_ref(ev);
}

static bool restore(void *ctx, const struct kap_alert_lookup *who, struct kap_event_state *ret)
{
    struct kap_topics *topics = ((struct world *)ctx)->topics;
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    bool continues;
    const bool is_known = kap_topics_restore_group(topics, who, ret, &continues);
    if (continues) {
        kap_command_continue(who, &command);
        kap_topics_execute(topics, kap_buf_str(&command));
    }
    return is_known;
}

static bool is_inhibited(void *ctx, const struct kap_event *ev)
{
    return kap_topics_is_inhibited(((struct world *)ctx)->topics, ev);
}

static enum kap_status open_topic(void *ctx, struct kap_str topic, const struct kap_graph_node *node,
                                  struct kap_error *err)
{
    return kap_topics_open(((struct world *)ctx)->topics, topic, node, err);
}

static void close_topic(void *ctx, struct kap_str topic, const struct kap_graph_node *node)
{
    kap_topics_close(((struct world *)ctx)->topics, topic);
}

static void world_open(struct world *w)
{
    const struct kap_topics_options opts = { .types = kap_handler_types, .persist = true };
    *w = (struct world){ .topics = kap_topics_new(&opts) };
    w->services = (struct kap_services){
        .ctx = w,
        .hostname = KAP_STR("localhost"),
        .server_id = KAP_STR("s"),
        .cluster_id = KAP_STR("c"),
        .alert_restore = restore,
        .alert_collect = collect,
        .alert_is_inhibited = is_inhibited,
        .alert_open = open_topic,
        .alert_close = close_topic,
    };
}

static void world_close(struct world *w)
{
    kap_event_unref(w->last);
    kap_topics_free(w->topics);
    kap_buf_done(&w->events);
}

static enum kap_status start_task(struct world *w, const char *script, struct kap_runner **ret, struct kap_error *err)
{
    struct kap_tick_script *s;
    struct kap_graph *g;
    KAP_TRY(kap_tick_parse(kap_str(script), &s, err));
    const struct kap_tick_options opt = { .registry = &registry };
    enum kap_status status = kap_tick_eval(s, &opt, &g, NULL, NULL, err);
    kap_tick_script_free(s);
    if (status != KAP_OK)
        return status;
    KAP_AUTO_FREE char *run = kap_asprintf("%d", ++w->runs);
    const struct kap_runner_options rig = {
        .task = KAP_STR("t"), .run = kap_sym_str(kap_sym_c(run)), .services = &w->services, .now_ns = KAP_HOUR
    };
    status = kap_runner_new(g, &rig, ret, err);
    kap_graph_unref(g);
    return status;
}

static struct kap_runner *task(struct world *w, const char *script)
{
    struct kap_runner *rig;
    struct kap_error err;
    if (start_task(w, script, &rig, &err) != KAP_OK)
        fail_msg("%s: %s", script, err.msg);
    return rig;
}

/* "KEY v,v,v.. FIRST": a point per value, a second apart, from the second FIRST on; _ is a hole. */
static void feed(struct kap_runner *rig, const char *key, int first, const char *values)
{
    struct kap_error err;
    KAP_AUTO_FREE char *copy = kap_strdup(values);
    char *save = NULL;
    for (char *v = strtok_r(copy, " ", &save); v; v = strtok_r(NULL, " ", &save), first++) {
        if (*v == '_')
            continue;
        KAP_AUTO_FREE char *line = kap_asprintf("%s %s%s %d000000000\n", key, strchr(v, '=') ? "" : "v=", v, first);
        if (kap_runner_write(rig, "db", "rp", line, &err) != KAP_OK)
            fail_msg("%s", err.msg);
    }
}

static void expect(struct world *w, const char *events)
{
    assert_string_equal(w->events.p ? w->events.p : "", events);
    kap_buf_reset(&w->events);
    if (w->events.p)
        w->events.p[0] = '\0';
}

static void one(const char *script, const char *values, const char *events)
{
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(&w, script);
    feed(rig, "m,h=a", 1, values);
    expect(&w, events);
    kap_runner_free(rig);
    world_close(&w);
}

TEST(levels)
{
    one("stream|from()|alert().topic('x').info(lambda: \"v\" > 10.0).warn(lambda: \"v\" > 20.0).crit(lambda: \"v\" > "
        "30.0)",
        "5 15 25 _ 35 25 5 6",
        "INFO OK 2 0\nWARNING INFO 3 1\nCRITICAL WARNING 5 3\nWARNING CRITICAL 6 4\nOK WARNING 7 5\n");
}

TEST(an_alert_ends_when_its_cause_does_although_another_operand_is_missing)
{
#define WHEN(condition) "stream|from()|alert().topic('x').crit(lambda: " condition ").stateChangesOnly()"
    static const char *const twice = "CRITICAL OK 1 0\nOK CRITICAL 2 1\nCRITICAL OK 3 0\n";
    one(WHEN("\"a\" > 1.0 OR \"b\" > 1.0"), "a=2 a=0 a=2", twice);
    one(WHEN("\"a\" > 1.0 OR \"b\" > 1.0"), "b=2 b=0 b=2", twice);
    one(WHEN("!(\"a\" < 1.0 AND \"b\" < 1.0)"), "a=2 a=0 a=2", twice);
    /* These outages look similar, but no point says that their cause has ended. */
    one(WHEN("\"a\" > 1.0 OR \"b\" > 1.0"), "b=2 a=0 c=1 b=\"text\"", "CRITICAL OK 1 0\n");
    one(WHEN("\"a\" > 1.0 OR \"b\" > 1.0"), "a=0,b=2 a=0", "CRITICAL OK 1 0\n");
    one(WHEN("\"b\" > 1.0 OR 4 / int(\"a\") > 1"), "a=2 a=0", "CRITICAL OK 1 0\n");
    one(WHEN("4 / int(\"a\") > 1 OR \"b\" > 1.0"), "a=2 a=0", "CRITICAL OK 1 0\n");
    one("stream|from()|window().periodCount(1).everyCount(1)"
        "|alert().topic('x').crit(lambda: \"a\" > 1.0 OR \"b\" > 1.0).stateChangesOnly()",
        "a=2 a=0 a=2", twice);
#undef WHEN
}

TEST(points_without_the_fields_of_the_conditions)
{
#define RULE "stream|from()|alert().topic('x').warn(lambda: \"a\" > 1.0).crit(lambda: \"b\" > 1.0).stateChangesOnly()"
    one(RULE ".keepLevelOnError()", "a=0,b=0 b=2 c=1 b=\"text\" b=2 b=0", "CRITICAL OK 2 0\nOK CRITICAL 6 4\n");
    one(RULE ".keepLevelOnError()", "c=1 b=2 c=1 b=\"text\" b=2 b=0", /* The field exists only during a failure. */
        "CRITICAL OK 2 0\nCRITICAL CRITICAL 5 0\nOK CRITICAL 6 1\n");
    one(RULE, "a=0,b=0 b=2 a=2 a=0 a=2,b=0 b=0 c=1 a=0", "CRITICAL OK 2 0\nWARNING CRITICAL 5 3\nOK WARNING 8 6\n");
    one(RULE, "b=2 a=2 a=0 a=2,b=0 b=0 c=1 a=0", "CRITICAL OK 1 0\nWARNING CRITICAL 4 0\nOK WARNING 7 3\n");
    one(RULE ".keepLevelOnError()", "a=2 b=2 b=0", "WARNING OK 1 0\nCRITICAL WARNING 2 1\nOK CRITICAL 3 2\n");
    one(RULE ".keepLevelOnError().critReset(lambda: \"r\" > 0.0)", "b=2 r=0 c=1 r=1",
        "CRITICAL OK 1 0\nOK CRITICAL 4 3\n");
    one(RULE ".keepLevelOnError(FALSE)", "b=2 c=1", "CRITICAL OK 1 0\nOK CRITICAL 2 1\n");
    struct world w; /* The lines of one collection of Telegraf end no alert even with FALSE. */
    world_open(&w);
    struct kap_runner *rig = task(&w, RULE ".keepLevelOnError(FALSE)");
    for (int second = 1; second <= 3; second++) {
        feed(rig, "system", second, second < 3 ? "b=2" : "b=0");
        feed(rig, "system", second, "uptime=900i");
    }
    expect(&w, "CRITICAL OK 1 0\nOK CRITICAL 3 2\n");
    kap_runner_free(rig);
    world_close(&w);
#undef RULE
}

TEST(batches_without_the_fields_of_the_conditions)
{
#define RULE \
    "stream|from()|window().periodCount(2).everyCount(2)|alert().topic('x').crit(lambda: \"v\" > " \
    "1.0).stateChangesOnly().keepLevelOnError()"
    one(RULE, "c=1 2 c=1 c=1 c=1 0", "CRITICAL OK 2 0\nOK CRITICAL 6 4\n");
    one(RULE ".all()", "c=1 2 2 2 c=1 2 c=1 0", "CRITICAL OK 4 0\nOK CRITICAL 8 4\n");
#undef RULE
}

TEST(levels_gaps)
{
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(&w, "stream|from()|alert().id('x').topic('x').warn(lambda: \"a\" > 1.0).crit(lambda: "
                                      "\"b\" > 1.0).keepLevelOnError(FALSE)");
    feed(rig, "m", 1, "a=0,b=0 a=2 b=2 a=0 a=2,b=2 c=1 a=0,b=0");
    expect(&w, "WARNING OK 2 0\nCRITICAL WARNING 3 1\nOK CRITICAL 4 2\nCRITICAL OK 5 0\nOK CRITICAL 6 1\n");
    struct kap_task_stats st;
    kap_runner_stats(rig, &st);
    int64_t errors = -1;
    for (size_t i = 0; i < st.n; i++)
        if (strcmp(st.nodes[i].node->name, "alert2") == 0)
            errors = st.nodes[i].errors;
    kap_task_stats_done(&st);
    assert_int_equal(errors, 6);
    kap_runner_free(rig);
    world_close(&w);
}

TEST(resets)
{
    one("stream|from()|alert().id('x').topic('x').info(lambda: \"v\" > 60.0).infoReset(lambda: \"v\" < 50.0)"
        ".warn(lambda: \"v\" > 70.0).warnReset(lambda: \"v\" < 60.0).crit(lambda: \"v\" > 80.0).critReset(lambda: "
        "\"v\" < 70.0)",
        "45 61 73 64 85 62 56 47 81 79 75 71 69 40",
        "INFO OK 2 0\nWARNING INFO 3 1\nWARNING WARNING 4 2\nCRITICAL WARNING 5 3\nINFO CRITICAL 6 4\nINFO INFO 7 5\n"
        "OK INFO 8 6\nCRITICAL OK 9 0\nCRITICAL CRITICAL 10 1\nCRITICAL CRITICAL 11 2\nCRITICAL CRITICAL 12 3\n"
        "INFO CRITICAL 13 4\nOK INFO 14 5\n");
    one("stream|from()|alert().topic('x').crit(lambda: \"v\" > 10.0).critReset(lambda: \"v\" < 5.0).stateChangesOnly()",
        "11 8 _ 5 4 8", "CRITICAL OK 1 0\nOK CRITICAL 5 4\n");
}

TEST(state_changes)
{
    one("stream|from()|alert().id('x').topic('x').warn(lambda: \"v\" > 1.0).crit(lambda: \"v\" > "
        "2.0).stateChangesOnly()",
        "0 2 2 3 3 3 2 0 0 3",
        "WARNING OK 2 0\nCRITICAL WARNING 4 2\nWARNING CRITICAL 7 5\nOK WARNING 8 6\nCRITICAL OK 10 0\n");
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(
        &w, "stream|from()|alert().id('x').topic('x').crit(lambda: \"v\" > 2.0).stateChangesOnly(10s)");
    static const int at[] = { 1, 5, 11, 12, 20, 21, 35 };
    for (size_t i = 0; i < KAP_COUNT(at); i++)
        feed(rig, "m", at[i], "3");
    feed(rig, "m", 36, "0");
    feed(rig, "m", 50, "0 3");
    expect(&w, "CRITICAL OK 1 0\nCRITICAL CRITICAL 11 10\nCRITICAL CRITICAL 21 20\nCRITICAL CRITICAL 35 34\nOK "
               "CRITICAL 36 35\n"
               "CRITICAL OK 51 0\n");
    kap_runner_free(rig);
    world_close(&w);
}

/* Data times ahead of the clock, and late data. */
TEST(odd_times)
{
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(
        &w, "stream|from()|alert().id('x').topic('x').crit(lambda: \"v\" > 2.0).stateChangesOnly(10s)");
    feed(rig, "m", 2000000000, "3");
    feed(rig, "m", 20, "3");
    feed(rig, "m", 30, "3");
    feed(rig, "m", 15, "0");
    expect(&w, "CRITICAL OK 2000000000 0\nCRITICAL CRITICAL 20 0\nCRITICAL CRITICAL 30 10\nOK CRITICAL 15 0\n");
    kap_runner_free(rig);
    world_close(&w);
}

TEST(flapping)
{
    one("stream|from()|alert().id('x').topic('x').crit(lambda: \"v\" > 1.0).history(5).flapping(0.25, 0.5)",
        "0 2 0 2 0 2 2 2 2 2 0 0", "CRITICAL OK 2 0\nOK CRITICAL 3 1\nCRITICAL OK 10 8\nOK CRITICAL 11 9\n");
    one("stream|from()|alert().id('x').topic('x').warn(lambda: \"v\" > 1.0).crit(lambda: \"v\" > 2.0).history(10)"
        ".flapping(0.2, 0.4).stateChangesOnly()",
        "0 3 2 3 0 3 0 0 0 0 0 0 0 0 3 3",
        "CRITICAL OK 2 0\nWARNING CRITICAL 3 1\nCRITICAL WARNING 4 2\nOK CRITICAL 5 3\nCRITICAL OK 15 0\n");
}

/* Replicas may see a change at different data times. There are no events during flapping. After it there is one if the
 * level differs from that of the latest event, so each event of such a series reports a change. */
TEST(events_after_flapping_report_changes)
{
    struct world w;
    world_open(&w);
    w.slow = true; /* the node itself must have stored its latest event */
    struct kap_runner *rig = task(
        &w, "stream|from()|alert().id('x').topic('x').crit(lambda: \"v\" > 1.0).history(5).flapping(0.25, 0.5)");
    feed(rig, "m", 1, "0 2 0");
    assert_true(w.last->reports_all_changes);
    feed(rig, "m", 4, "2 0 2 2 2 2 2"); /* flapping begins before the last point */
    expect(&w, "CRITICAL OK 2 0\nOK CRITICAL 3 1\nCRITICAL OK 10 8\n");
    assert_true(w.last->reports_all_changes);
    kap_runner_free(rig);
    world_close(&w);
}

/* When the level is stable after flapping, the latest event has that level. */
TEST(the_level_after_flapping_is_sent)
{
    one("stream|from()|alert().id('x').topic('x').crit(lambda: \"v\" > 1.0).history(5).flapping(0.25, "
        "0.5).stateChangesOnly()",
        "0 2 0 2 0 2 2 2 2 2 2 2", "CRITICAL OK 2 0\nOK CRITICAL 3 1\nCRITICAL OK 10 8\n");
    one("stream|from()|alert().id('x').topic('x').crit(lambda: \"v\" > 1.0).history(5).flapping(0.25, "
        "0.5).stateChangesOnly()",
        "0 2 0 2 0 2 0 0 0 0 0 0", "CRITICAL OK 2 0\nOK CRITICAL 3 1\n");
}

TEST(no_recoveries)
{
    one("stream|from()|alert().id('x').topic('x').warn(lambda: \"v\" > 1.0).crit(lambda: \"v\" > 2.0).noRecoveries()",
        "3 2 0 0 2", "CRITICAL OK 1 0\nWARNING CRITICAL 2 1\nWARNING WARNING 5 0\n");
}

/* The topic has the recovery, so the next incident is sent after a restart of the task. */
TEST(unsent_recoveries_count)
{
    static const char script[] = "stream|from()|alert().id('x').topic('x').crit(lambda: \"v\" > 2.0).noRecoveries()"
                                 ".stateChangesOnly()";
    struct world w;
    world_open(&w);
    for (int i = 0; i < 2; i++) {
        struct kap_runner *rig = task(&w, script);
        feed(rig, "m", 1 + 10 * i, "3 0");
        kap_runner_free(rig);
    }
    expect(&w, "CRITICAL OK 1 0\nCRITICAL CRITICAL 11 0\n");
    world_close(&w);
}

/* The host is down from the start. After the first minute neither the failure nor the recovery may be sent. */
TEST(deadman_with_hours)
{
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(
        &w, "stream|from().groupBy('h')|deadman(0.0, 10s, lambda: minute(\"time\") < 1).topic('x')");
    feed(rig, "m,h=a", 3601, "1");
    kap_runner_advance(rig, KAP_HOUR + 40 * KAP_S);
    assert_non_null(strstr(w.events.p, "CRITICAL"));
    const int64_t from_ns = KAP_HOUR + 60 * KAP_S;
    kap_runner_advance(rig, from_ns);
    kap_buf_reset(&w.events);
    feed(rig, "m,h=a", 3661, "1 1 1");
    kap_runner_advance(rig, from_ns + 100 * KAP_S);
    assert_int_equal(w.events.n, 0);
    kap_runner_free(rig);
    world_close(&w);
}

static void keep_warning(void *ctx, int line, int character, const char *message)
{
    kap_buf_addf(ctx, "%s\n", message);
}

static void assert_warning(const char *property, const char *expected)
{
    KAP_AUTO_BUF struct kap_buf warnings = { 0 };
    KAP_AUTO_FREE char *script = kap_asprintf("stream|from()|alert()%s", property);
    const struct kap_tick_options opt = { .registry = &registry, .warn = keep_warning, .warn_ctx = &warnings };
    struct kap_tick_script *s;
    struct kap_graph *g;
    struct kap_error err;
    assert_int_equal(kap_tick_parse(kap_str(script), &s, &err), KAP_OK);
    assert_int_equal(kap_tick_eval(s, &opt, &g, NULL, NULL, &err), KAP_OK);
    kap_buf_addc(&warnings, '\0');
    assert_string_equal(warnings.p, expected);
    kap_graph_unref(g);
    kap_tick_script_free(s);
}

TEST(names_that_do_not_exist_are_reported)
{
    assert_warning("", "");
    assert_warning(
        ".id('{{ .Device }}')",
        "template: id:1:3: executing \"id\" at <.Device>: can't evaluate field Device in type an alert's data\n");
    assert_warning(
        ".id('{{ .Level }}')",
        "template: id:1:3: executing \"id\" at <.Level>: can't evaluate field Level in type an alert's data\n");
    assert_warning(
        ".message('{{ if eq .Level \"CRITICAL\" }}{{ .Nope }}{{ end }}')",
        "template: message:1:32: executing \"message\" at <.Nope>: can't evaluate field Nope in type an alert's "
        "data\n");
    assert_warning(
        ".id('{{ index .Tags \"x\" }}/{{ .ServerInfo.Hostname }}').message('{{ index .Fields \"v\" }} {{ .Time "
        "}} {{ .Duration }}').details('{{ .Message }}<b>{{ json .Fields }}</b>')",
        "");
}

TEST(batches)
{
    one("stream|from()|window().periodCount(3).everyCount(3)|alert().id('x').topic('x').warn(lambda: \"v\" > 10.0)"
        ".crit(lambda: \"v\" > 20.0).all()",
        "1 25 12 11 25 13 21 25 30 1 1 1", "WARNING OK 6 0\nCRITICAL WARNING 9 3\nOK CRITICAL 12 6\n");
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(
        &w, "stream|from().groupBy('h')|window().periodCount(3).everyCount(3)|alert()"
            ".id('{{ index .Tags \"h\" }}').message('{{ .Level }} {{ index .Fields \"v\" }}').topic('x')"
            ".warn(lambda: \"v\" > 10.0).crit(lambda: \"v\" > 20.0)");
    feed(rig, "m,h=a", 1, "1 25 12");
    assert_true(kap_str_is(w.last->message, "CRITICAL 25"));
    assert_true(kap_str_is(w.last->id, "a"));
    assert_int_equal(w.last->rows[0]->nvalues, 3);
    feed(rig, "m,h=a", 4, "11 1 13 1 2 3");
    assert_true(kap_str_is(w.last->message, "OK 1"));
    expect(&w, "CRITICAL OK 2 0\nWARNING CRITICAL 4 2\nOK WARNING 9 7\n");
    kap_runner_free(rig);
    world_close(&w);
}

TEST(defaults)
{
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(
        &w, "stream|from().groupBy('h')|alert().topic('x').category('c').crit(lambda: \"v\" > 10.0)");
    feed(rig, "cpu,h=a", 1, "v=11.5,s=\"<\"");
    assert_true(kap_str_is(w.last->id, "cpu:h=a"));
    assert_true(kap_str_is(w.last->message, "cpu:h=a is CRITICAL"));
    assert_true(kap_str_is(w.last->category, "c"));
    assert_true(kap_str_is(w.last->task, "t"));
    assert_true(kap_str_is(w.last->node, "alert2"));
    assert_true(w.last->recoverable);
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    assert_string_equal(kap_event_get_details(w.last, arena).p,
                        "{&#34;Name&#34;:&#34;cpu&#34;,&#34;TaskName&#34;:&#34;t&#34;,&#34;Group&#"
                        "34;:&#34;h=a&#34;,&#34;Tags&#34;:{&#34;h"
                        "&#34;:&#34;a&#34;},&#34;ServerInfo&#34;:{&#34;Hostname&#34;:&#34;localhost&"
                        "#34;,&#34;ClusterID&#34;:&#34;c&#34;,"
                        "&#34;ServerID&#34;:&#34;s&#34;},&#34;ID&#34;:&#34;cpu:h=a&#34;,&#34;Fields&"
                        "#34;:{&#34;s&#34;:&#34;\\u003c&#34;,"
                        "&#34;v&#34;:11.5},&#34;Level&#34;:&#34;CRITICAL&#34;,&#34;Time&#34;:&#34;"
                        "1970-01-01T00:00:01Z&#34;,&#34;Duration"
                        "&#34;:0,&#34;Message&#34;:&#34;cpu:h=a is CRITICAL&#34;}\n");
    kap_runner_free(rig);
    world_close(&w);
}

/* The same point twice is two events; each carries its number. */
TEST(equal_events_are_counted)
{
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(&w, "stream|from()|alert().id('x').topic('x').crit(lambda: \"v\" > 1.0)");
    for (uint32_t i = 0; i < 3; i++) {
        feed(rig, "m", 1, "2");
        assert_int_equal(w.last->nth, i);
    }
    const uint64_t sequence = w.last->sequence;
    feed(rig, "m", 2, "2");
    assert_int_equal(w.last->nth, 0);
    assert_int_equal(w.last->sequence, sequence + 1);
    kap_runner_free(rig);
    world_close(&w);
}

TEST(output_data)
{
    struct world w;
    world_open(&w);
    struct kap_buf out = { 0 };
    struct kap_runner *rig = task(
        &w, "stream|from().groupBy('h')|alert().id('id-{{ index .Tags \"h\" }}').message('m {{ .Level }}')"
            ".crit(lambda: \"v\" > 10.0).idTag('aid').idField('aidf').levelTag('lvl').levelField('lvlf')"
            ".messageField('msg').durationField('dur')");
    kap_runner_collect(rig, "alert2", &out);
    feed(rig, "m,h=a", 1, "11 _ _ _ 12 _ _ _ 1 1");
    assert_string_equal(
        out.p,
        "point m h=a {aid=id-a,h=a,lvl=CRITICAL} {aidf=\"id-a\",dur=0i,lvlf=\"CRITICAL\",msg=\"m CRITICAL\",v=11} "
        "1000000000\n"
        "point m h=a {aid=id-a,h=a,lvl=CRITICAL} {aidf=\"id-a\",dur=4000000000i,lvlf=\"CRITICAL\",msg=\"m "
        "CRITICAL\",v=12} "
        "5000000000\n"
        "point m h=a {aid=id-a,h=a,lvl=OK} {aidf=\"id-a\",dur=8000000000i,lvlf=\"OK\",msg=\"m OK\",v=1} 9000000000\n");
    expect(&w, ""); /* neither topic nor handler */
    kap_runner_free(rig);
    kap_buf_done(&out);
    world_close(&w);
}

TEST(inhibition)
{
    struct world w;
    world_open(&w);
    struct kap_runner *host = task(
        &w, "stream|from().measurement('host').groupBy('h')|alert().category('down').id('host').topic('x')"
            ".crit(lambda: \"up\" == 0).inhibit('cpu', 'h')");
    struct kap_runner *cpu = task(&w, "stream|from().measurement('cpu').groupBy('h')|alert().category('cpu').topic('y')"
                                      ".id('cpu/{{ index .Tags \"h\" }}').crit(lambda: \"v\" > 10.0)");
    feed(cpu, "cpu,h=a", 1, "20");
    feed(cpu, "cpu,h=b", 1, "20");
    expect(&w, "CRITICAL OK 1 0\nCRITICAL OK 1 0\n");
    feed(host, "host,h=a", 2, "up=0i");
    expect(&w, "CRITICAL OK 2 0\n");
    feed(cpu, "cpu,h=a", 3, "21");
    feed(cpu, "cpu,h=b", 3, "21");
    expect(&w, "CRITICAL CRITICAL 3 2 held\nCRITICAL CRITICAL 3 2\n");
    feed(host, "host,h=a", 4, "up=1i");
    feed(cpu, "cpu,h=a", 5, "22");
    expect(&w, "OK CRITICAL 4 2\nCRITICAL CRITICAL 5 4\n");
    kap_runner_free(host);
    kap_runner_free(cpu);
    world_close(&w);
}

/* persisted_state: a restarted task continues with the level of the topic, and with the time of its event. */
TEST(restored_state)
{
    struct world w;
    world_open(&w);
    static const char script[] =
        "stream|from()|alert().id('x').crit(lambda: \"v\" > 2.0).stateChangesOnly().log('/tmp/x')";
    struct kap_runner *rig = task(&w, script);
    feed(rig, "m", 1, "3");
    expect(&w, "CRITICAL OK 1 0\n");
    assert_true(kap_str_is(w.last->topic, "main:t:alert2"));
    kap_runner_free(rig);
    rig = task(&w, script);
    feed(rig, "m", 2, "3 1");
    expect(&w, "OK CRITICAL 3 2\n");
    kap_runner_free(rig);
    world_close(&w);
}

/* The alert has ended and begun again after the snapshot, and the topic has only its first event. */
TEST(duration_after_an_old_snapshot)
{
    static const char script[] = "stream|from()|alert().id('x').crit(lambda: \"v\" > 2.0).topic('t')";
    KAP_AUTO_BUF struct kap_buf snapshot = { 0 };
    struct kap_error err;
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(&w, script);
    feed(rig, "m", 1, "3");
    kap_instance_save(kap_runner_instance(rig), &snapshot);
    feed(rig, "m", 2, "1 3");
    expect(&w, "CRITICAL OK 1 0\nOK CRITICAL 2 1\nCRITICAL OK 3 0\n");
    kap_runner_free(rig);
    rig = task(&w, script);
    assert_int_equal(kap_instance_load(kap_runner_instance(rig), kap_buf_str(&snapshot), false, &err), KAP_OK);
    feed(rig, "m", 4, "3");
    expect(&w, "CRITICAL CRITICAL 4 1\n");
    kap_runner_free(rig);
    world_close(&w);
}

/* The snapshot has the recovery at 2 s. `lost`: the topic lacks this recovery. Else it has a problem with the same time. */
static void after_a_snapshot_that_differs(bool lost, const char *values, const char *events)
{
    static const char script[] =
        "stream|from()|alert().id('x').crit(lambda: \"v\" > 2.0).stateChangesOnly().topic('t')";
    KAP_AUTO_BUF struct kap_buf snapshot = { 0 };
    struct kap_error err;
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(&w, script);
    feed(rig, "m", 1, "3");
    w.slow = lost;
    feed(rig, "m", 2, "1");
    kap_instance_save(kap_runner_instance(rig), &snapshot);
    feed(rig, "m", 2, lost ? "_" : "3");
    kap_runner_free(rig);
    kap_buf_reset(&w.events);
    rig = task(&w, script);
    assert_int_equal(kap_instance_load(kap_runner_instance(rig), kap_buf_str(&snapshot), false, &err), KAP_OK);
    feed(rig, "m", 3, values);
    expect(&w, events);
    kap_runner_free(rig);
    world_close(&w);
}

TEST(receivers_get_the_level_if_a_snapshot_differs_from_the_topic)
{
    after_a_snapshot_that_differs(false, "3 1", "OK CRITICAL 4 2\n");
    after_a_snapshot_that_differs(true, "1 1", "OK CRITICAL 3 0\n");
}

/* The events of a task that raises an alert with 1, then begins again without state and gets `values`. */
static void after_lost_state(const char *nodes, const char *values, const char *events)
{
    struct world w;
    world_open(&w);
    KAP_AUTO_FREE char *script = kap_asprintf("stream|from()|%s.id('x').stateChangesOnly().topic('t')", nodes);
    struct kap_runner *rig = task(&w, script);
    feed(rig, "m", 1, "1 1 1 1 1");
    kap_buf_reset(&w.events);
    kap_runner_free(rig);
    rig = task(&w, script);
    feed(rig, "m", 6, values);
    expect(&w, events);
    kap_runner_free(rig);
    world_close(&w);
}

TEST(no_recovery_before_it_is_known)
{
    static const char duration[] = "stateDuration(lambda: \"v\" > 0)|alert().crit(lambda: \"state_duration\" >= 3)";
    after_lost_state(duration, "1 1 0", "OK CRITICAL 8 4\n");
    after_lost_state(duration, "0", "OK CRITICAL 6 2\n");
    after_lost_state(duration, "1 1 1 1 1 0 1 1", "OK CRITICAL 11 7\n");
    after_lost_state("stateCount(lambda: \"v\" > 0)|alert().crit(lambda: \"state_count\" >= 3)", "1 1 0",
                     "OK CRITICAL 8 5\n");
    /* The other condition is false, however long the state has lasted. */
    after_lost_state("stateCount(lambda: \"v\" > 0)|alert().crit(lambda: \"state_count\" >= 3 AND \"v\" < 2)", "1 2",
                     "OK CRITICAL 7 4\n");
    /* The level does not fall to a warning either, and the duration counts from the first warning. */
    after_lost_state("stateCount(lambda: \"v\" > 0)|alert().warn(lambda: \"state_count\" >= 1)"
                     ".crit(lambda: \"state_count\" >= 4)",
                     "1 1 0", "OK CRITICAL 8 7\n");
}

/* The count is certain, but a very high one would have the same level if it were even. */
TEST(a_periodic_condition_on_a_count_continues_from_a_snapshot)
{
    static const char script[] = "stream|from()|stateCount(lambda: TRUE)|alert().id('x').stateChangesOnly().topic('t')"
                                 ".crit(lambda: \"state_count\" % 2 == 0)";
    KAP_AUTO_BUF struct kap_buf snapshot = { 0 };
    struct kap_error err;
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(&w, script);
    feed(rig, "m", 1, "1 1");
    expect(&w, "CRITICAL OK 2 0\n");
    kap_instance_save(kap_runner_instance(rig), &snapshot);
    kap_runner_free(rig);
    rig = task(&w, script);
    assert_int_equal(kap_instance_load(kap_runner_instance(rig), kap_buf_str(&snapshot), false, &err), KAP_OK);
    feed(rig, "m", 3, "1 1");
    expect(&w, "OK CRITICAL 3 1\nCRITICAL OK 4 0\n");
    kap_runner_free(rig);
    world_close(&w);
}

#define MEAN \
    "stream|from()|window().period(%s)|mean('v')|alert().crit(lambda: \"mean\" > 0.3).stateChangesOnly().topic('t')"

static struct kap_runner *mean_task(struct world *w, const char *period)
{
    KAP_AUTO_FREE char *script = kap_asprintf(MEAN, period);
    return task(w, script);
}

/* Replaces the task by one with this period, which gets its state. */
static void go_on_with(struct world *w, struct kap_runner **rig, const char *period, bool changed)
{
    KAP_AUTO_BUF struct kap_buf saved = { 0 };
    struct kap_error err;
    kap_runner_save(*rig, &saved);
    kap_runner_free(*rig);
    *rig = mean_task(w, period);
    assert_int_equal(kap_instance_load(kap_runner_instance(*rig), kap_buf_str(&saved), changed, &err), KAP_OK);
}

/* The window grows from 2 to 4 seconds. The task is restarted twice before it is full. */
static void after_changed_window(const char *before, const char *first, const char *further, const char *events)
{
    struct world w;
    world_open(&w);
    struct kap_runner *rig = mean_task(&w, "2s");
    feed(rig, "m", 1, before);
    kap_buf_reset(&w.events);
    go_on_with(&w, &rig, "4s", true);
    go_on_with(&w, &rig, "4s", false);
    feed(rig, "m", 6, first);
    go_on_with(&w, &rig, "4s", false);
    feed(rig, "m", 7, further);
    expect(&w, events);
    kap_runner_free(rig);
    world_close(&w);
}

TEST(a_changed_window_changes_no_level_until_it_is_full)
{
    after_changed_window("1 1 1 1 1", "0", "0 1 1 1 0 0 0", "OK CRITICAL 13 12\n");
    after_changed_window("1 1 1 1 1", "0", "0 0 0 0", "OK CRITICAL 10 9\n");
    after_changed_window("0 0 0 0 0", "1", "0 0 0 0 1 1", "CRITICAL OK 12 0\n");
    after_changed_window("0 0 0 0 0", "1", "1 1 1 1", "CRITICAL OK 10 0\n");
}

TEST(a_changed_count_changes_no_level_until_the_window_is_full)
{
    static const char *const cases[][3] = { { "1 1 1 1 1", "0 1 1 1 0 0 0", "OK CRITICAL 12 11\n" },
                                            { "0 0 0 0 0", "1 0 0 0 0 1 1", "CRITICAL OK 12 0\n" } };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_BUF struct kap_buf saved = { 0 };
        struct kap_error err;
        struct world w;
        world_open(&w);
        for (int count = 2; count <= 4; count += 2) {
            KAP_AUTO_FREE char *script = kap_asprintf(
                "stream|from()|window().periodCount(%d).everyCount(1)|mean('v')"
                "|alert().crit(lambda: \"mean\" > 0.3).stateChangesOnly().topic('t')",
                count);
            struct kap_runner *rig = task(&w, script);
            kap_buf_reset(&w.events);
            if (saved.n)
                assert_int_equal(kap_instance_load(kap_runner_instance(rig), kap_buf_str(&saved), true, &err), KAP_OK);
            feed(rig, "m", saved.n ? 6 : 1, cases[i][saved.n > 0]);
            kap_runner_save(rig, &saved);
            kap_runner_free(rig);
        }
        expect(&w, cases[i][2]);
        world_close(&w);
    }
}

TEST(a_new_window_only_keeps_older_alerts_open)
{
    struct world w;
    world_open(&w);
    for (int run = 0; run < 2; run++) {
        struct kap_runner *rig = mean_task(&w, "8s");
        kap_instance_lose_past(kap_runner_instance(rig), &(struct kap_lost_past){ NULL, INT64_MAX, INT64_MIN });
        feed(rig, "m", 1 + 5 * run, run ? "0 0 0 0 0 0 0 0 0" : "1 0 0 0 1");
        expect(&w, run ? "OK CRITICAL 14 9\n" : "CRITICAL OK 1 0\nOK CRITICAL 4 3\nCRITICAL OK 5 0\n");
        kap_runner_free(rig);
    }
    world_close(&w);
}

/* Each ID has its own state, whether the topic has the events of the other one or not. */
TEST(groups_share_an_id)
{
    for (int slow = 0; slow <= 1; slow++) {
        struct world w;
        world_open(&w);
        w.slow = slow;
        struct kap_runner *rig = task(
            &w, "stream|from().groupBy('h')|alert().id('x').topic('x').crit(lambda: \"v\" > 2.0)");
        feed(rig, "m,h=a", 1, "3");
        feed(rig, "m,h=b", 2, "1");
        feed(rig, "m,h=b", 3, "3");
        feed(rig, "m,h=a", 4, "1");
        /* previousLevel is that of the ID in the topic, if the topic has the event already. */
        expect(&w, slow ? "CRITICAL OK 1 0\nCRITICAL OK 3 0\nOK CRITICAL 4 3\n"
                        : "CRITICAL OK 1 0\nCRITICAL CRITICAL 3 0\nOK CRITICAL 4 3\n");
        kap_runner_free(rig);
        world_close(&w);
    }
}

/* The ID of the script contains more than the tags of groupBy(). */
TEST(event_ids_of_a_group_have_separate_states)
{
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(
        &w, "stream|from()|alert().id('{{ index .Tags \"h\" }}').topic('x').crit(lambda: \"v\" > 2.0)"
            ".stateChangesOnly()");
    feed(rig, "m,h=a", 1, "3");
    feed(rig, "m,h=b", 1, "3");
    expect(&w, "CRITICAL OK 1 0\nCRITICAL OK 1 0\n");
    for (int i = 2; i < 6; i++) {
        feed(rig, "m,h=a", i, "3");
        feed(rig, "m,h=b", i, i == 2 ? "1" : "0");
        feed(rig, "m,h=c", i, "0");
    }
    expect(&w, "OK CRITICAL 2 1\n");
    feed(rig, "m,h=a", 7, "1");
    feed(rig, "m,h=b", 7, "3");
    expect(&w, "OK CRITICAL 7 6\nCRITICAL OK 7 0\n");
    kap_runner_free(rig);
    world_close(&w);
}

/* The ID contains the kind of the problem: each problem and its end are sent. */
TEST(problems_with_abandoned_event_ids_end)
{
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(
        &w, "stream|from().groupBy('h')|alert().id('{{ index .Tags \"h\" }} {{ index .Tags \"r\" }}')"
            ".topic('x').crit(lambda: \"v\" > 0.0).stateChangesOnly()");
    for (int i = 0; i < 3; i++) {
        feed(rig, "m,h=a,r=timeout", 1 + 20 * i, "1");
        feed(rig, "m,h=a,r=success", 11 + 20 * i, "0");
    }
    expect(&w, "CRITICAL OK 1 0\nOK CRITICAL 11 10\nCRITICAL OK 21 0\nOK CRITICAL 31 10\nCRITICAL OK 41 0\nOK CRITICAL "
               "51 10\n");
    for (int i = 60; i < 64; i++) { /* disks of a host, with equal data times */
        feed(rig, "m,h=b,r=c", i, "1");
        feed(rig, "m,h=b,r=d", i, "0");
    }
    expect(&w, "CRITICAL OK 60 0\n");
    feed(rig, "m,h=b,r=d", 64, "0"); /* the other one was removed */
    feed(rig, "m,h=b,r=d", 65, "0");
    expect(&w, "OK CRITICAL 65 5\n");
    kap_runner_free(rig);
    world_close(&w);
}

/* More IDs than states that are kept after a recovery, and the topic gets their events late. */
TEST(many_event_ids_of_a_group)
{
    enum { HOSTS = 3000 };
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(
        &w, "stream|from()|alert().id('{{ index .Tags \"h\" }}').topic('x').crit(lambda: \"v\" > 2.0)"
            ".stateChangesOnly()");
    static const char *const values[] = { "3", "3", "0", "0", "3", "3" };
    for (size_t round = 0; round < KAP_COUNT(values); round++) {
        for (int h = 0; h < HOSTS; h++) {
            KAP_AUTO_FREE char *key = kap_asprintf("m,h=%d", h);
            feed(rig, key, (int)round + 1, values[round]);
        }
        size_t events = 0;
        for (size_t i = 0; i < w.events.n; i++)
            events += w.events.p[i] == '\n';
        assert_int_equal(events, round % 2 ? 0 : HOSTS);
        kap_buf_reset(&w.events);
    }
    kap_runner_free(rig);
    world_close(&w);
}

/* A task gets its first handler, which is sent the recovery with the previous level. */
TEST(new_handlers_get_the_previous_level)
{
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(&w, "stream|from()|alert().id('x').topic('named').crit(lambda: \"v\" > 2.0)");
    feed(rig, "m", 1, "3");
    kap_runner_free(rig);
    rig = task(&w, "stream|from()|alert().id('x').topic('named').crit(lambda: \"v\" > 2.0).log('/tmp/x')");
    feed(rig, "m", 2, "1");
    expect(&w, "CRITICAL OK 1 0\nOK CRITICAL 2 1\nOK CRITICAL 2 1\n");
    kap_runner_free(rig);
    world_close(&w);
}

TEST(handlers_and_topic_get_the_event)
{
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(
        &w, "stream|from()|alert().id('x').topic('named').crit(lambda: \"v\" > 2.0).log('/tmp/x')");
    feed(rig, "m", 1, "3");
    expect(&w, "CRITICAL OK 1 0\nCRITICAL OK 1 0\n");
    assert_true(kap_str_is(w.last->topic, "named"));
    kap_runner_free(rig);
    world_close(&w);
}

/* Here we differ from the reference on purpose: there, such a template ends the task. */
TEST(failing_templates_omit_their_text)
{
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(&w, "stream|from()|alert().id('x').topic('x')"
                                      ".message('{{ if gt (index .Fields \"v\") true }}y{{ end }}').details('')"
                                      ".crit(lambda: \"v\" > 10.0)");
    feed(rig, "m", 1, "11 1");
    expect(&w, "CRITICAL OK 1 0\nOK CRITICAL 2 1\n");
    assert_true(kap_str_is(w.last->message, "x is OK"));
    struct kap_error err;
    assert_false(kap_runner_has_failed(rig, &err));
    kap_runner_free(rig);
    rig = task(&w, "stream|from()|alert().id('{{ .Nope }}').topic('x').crit(lambda: \"v\" > 10.0)");
    feed(rig, "m", 1, "11");
    expect(&w, "");
    assert_false(kap_runner_has_failed(rig, &err));
    kap_runner_free(rig);
    world_close(&w);
}

TEST(bad_definitions)
{
    static const struct {
        const char *alert, *message;
    } cases[] = {
        { ".crit(lambda: 1 + 'a')",
          "Failed to compile stateful expression for crit: mismatched type to binary operator. got "
          "int + string. see bool(), int(), float(), string(), duration()" },
        { ".flapping(1.5, 2.0).crit(lambda: TRUE)",
          "alert flap thresholds are percentages and should be between 0 and 1" },
        { ".crit(lambda: TRUE).log('relative/path.log')",
          "failed to create log alert handler: log path must be absolute: relative/path.log is not absolute" },
        { ".crit(lambda: TRUE).post()", "Either URL or endpoint must be non-empty" },
        { ".crit(lambda: TRUE).post().endpoint('absent')", "failed to create HTTPPostService.Handler: An appropriately "
                                                           "formatted url must be specified if an endpoint is not "
                                                           "specified" },
        { ".crit(lambda: TRUE).message('{{')", NULL },
        { "", "" },
        { ".crit(lambda: 5)", "" },
        { ".critReset(lambda: TRUE)", "" },
        { ".flapping(0.5, 0.25)", "" },
        { ".crit(lambda: TRUE).history(1)", "" },
        { ".crit(lambda: TRUE).post('http://a', 'http://b')", "" },
        { ".crit(lambda: TRUE).inhibit('cat')", "" },
    };
    struct world w;
    world_open(&w);
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_FREE char *script = kap_asprintf("stream|from()|alert()%s", cases[i].alert);
        struct kap_runner *rig;
        struct kap_error err = { 0 };
        const enum kap_status status = start_task(&w, script, &rig, &err);
        if (status == KAP_OK)
            kap_runner_free(rig);
        if (cases[i].message && *cases[i].message)
            assert_string_equal(err.msg, cases[i].message);
        else
            assert_int_equal(status == KAP_OK, cases[i].message != NULL);
    }
    world_close(&w);
}

TEST(a_replica_that_lags_has_the_same_flapping_history)
{
    static const char script[] =
        "stream|from()|alert().crit(lambda: \"v\" > 0).flapping(0.2, 0.4).history(8).topic('t')";
    static const char values[] = "0 1 0 1 0 0 0 0 0 0 0 0 1";
    struct world w;
    world_open(&w);
    struct kap_runner *ahead = task(&w, script), *behind = task(&w, script);
    feed(ahead, "m", 1, values);
    assert_int_equal(w.last->level, KAP_LEVEL_CRITICAL);
    KAP_AUTO_FREE char *events = kap_strdup(w.events.p);
    expect(&w, events);
    w.slow = true; /* The topic drops the events of a replica that lags. */
    kap_runner_instance(behind)->continues_replica = true;
    feed(behind, "m", 1, values);
    expect(&w, events);
    kap_runner_free(ahead);
    kap_runner_free(behind);
    world_close(&w);
}

/* Returns how many points `nodes` pass on, if the host "small" jumps to `jump` beside a host with large values. */
static int count_outliers(const char *nodes, int jump)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 }, out = { 0 };
    KAP_AUTO_FREE char *text = kap_asprintf("stream|from()%s|alert().crit(lambda: sigma(\"v\") > 3.0)", nodes);
    for (int i = 0; i < 60; i++)
        kap_buf_addf(&lines, "m,host=small v=%d %d\nm,host=large v=%d %d\n", 10 + i % 3, i + 1, 1000 + i % 3, i + 1);
    kap_buf_addf(&lines, "m,host=small v=%d 61\n", jump);
    struct kap_runner *rig = script_rig(text);
    kap_runner_collect(rig, "alert2", &out);
    script_write(rig, lines.p);
    kap_runner_free(rig);
    int count = 0;
    for (size_t i = 0; i < out.n; i++)
        count += out.p[i] == '\n';
    return count;
}

TEST(sigma_compares_a_point_with_its_own_group)
{
    assert_int_equal(count_outliers(".groupBy('host')", 500), 1);
    assert_int_equal(count_outliers(".groupBy('host')", 12), 0);
    assert_int_equal(count_outliers("", 500), 0);
    assert_int_equal(count_outliers("", 5000), 1);
}

/* Feeds the values `before` from the second 1 on, `newer` from 30 on, and then `waited` from 20 on. It does so once
 * more with a move of the task's state before the last step, and expects the same `events` from that step. */
static void expect_after_wait(const char *script, const char *before, const char *newer, const char *waited,
                              const char *events)
{
    for (int moves = 0; moves < 2; moves++) {
        struct world w;
        world_open(&w);
        struct kap_runner *rig = task(&w, script);
        feed(rig, "m,h=a", 1, before);
        feed(rig, "m,h=a", 30, newer);
        kap_buf_done(&w.events);
        if (moves) {
            KAP_AUTO_BUF struct kap_buf saved = { 0 };
            struct kap_error err;
            kap_runner_save(rig, &saved);
            kap_runner_free(rig);
            w.runs--;
            rig = task(&w, script);
            assert_int_equal(kap_runner_load(rig, kap_buf_str(&saved), &err), KAP_OK);
        }
        kap_set_points_waited(true);
        feed(rig, "m,h=a", 20, waited);
        kap_set_points_waited(false);
        expect(&w, events);
        kap_runner_free(rig);
        world_close(&w);
    }
}

#define WAITED_RULE "stream|from()|alert().topic('x').warn(lambda: \"v\" > 1.0).crit(lambda: \"v\" > 2.0)"

TEST(a_problem_that_only_overtaken_points_show_is_reported_once_and_ended)
{
    static const char *const brief = "CRITICAL OK 20 0\nOK CRITICAL 30 10\n";
    expect_after_wait(WAITED_RULE ".stateChangesOnly()", "", "0", "3 3 0 3 2", brief);
    expect_after_wait(WAITED_RULE, "3 0", "0", "3 3", brief);
    expect_after_wait(WAITED_RULE ".stateChangesOnly()", "2", "0", "3", brief);
    expect_after_wait(WAITED_RULE ".stateChangesOnly()", "", "0", "2 3",
                      "WARNING OK 20 0\nOK WARNING 30 10\nCRITICAL OK 21 0\nOK CRITICAL 30 9\n");
    expect_after_wait(WAITED_RULE ".stateChangesOnly()", "2", "2", "3 3",
                      "CRITICAL WARNING 20 19\nWARNING CRITICAL 30 29\n");
    /* This outage was reported, and the newer point has ended it. */
    expect_after_wait(WAITED_RULE ".stateChangesOnly()", "3", "0", "3 2", "");
}

TEST(an_overtaken_recovery_begins_the_alert_anew_once)
{
    expect_after_wait(WAITED_RULE ".stateChangesOnly()", "3", "3", "0 0 3 0", "CRITICAL CRITICAL 30 0\n");
    /* These points are from before the outage, or show no end of it. */
    expect_after_wait(WAITED_RULE ".stateChangesOnly()", "0", "3", "0 0", "");
    expect_after_wait(WAITED_RULE ".stateChangesOnly()", "3", "3", "2 other=1", "");
}

TEST(a_problem_that_has_waited_stays_open_unless_a_newer_point_shows_its_end)
{
    static const char *const open = "CRITICAL OK 20 0\n";
    expect_after_wait(WAITED_RULE ".stateChangesOnly()", "3 0", "", "3 3", open);
    expect_after_wait(WAITED_RULE ".stateChangesOnly()", "0", "other=1", "3 3", open);
    expect_after_wait(WAITED_RULE ".stateChangesOnly().critReset(lambda: \"v\" < 0.0)", "", "0", "3 3", open);
    expect_after_wait("stream|from()|where(lambda: \"v\" > 0.0)|alert().topic('x').crit(lambda: TRUE)", "", "0", "3",
                      open);
    expect_after_wait("stream|from()|alert().topic('x').warn(lambda: \"w\" > 1.0).crit(lambda: \"v\" > 2.0)", "", "w=0",
                      "3", open);
}

TEST(a_newer_point_of_another_event_id_does_not_end_a_problem_that_has_waited)
{
    struct world w;
    world_open(&w);
    struct kap_runner *rig = task(&w, WAITED_RULE ".id('{{ index .Tags \"h\" }}')");
    feed(rig, "m,h=a", 30, "0");
    kap_set_points_waited(true);
    feed(rig, "m,h=b", 20, "3");
    kap_set_points_waited(false);
    expect(&w, "CRITICAL OK 20 0\n");
    kap_runner_free(rig);
    world_close(&w);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
