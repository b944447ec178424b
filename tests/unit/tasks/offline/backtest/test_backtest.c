#include "tasks/offline/backtest/backtest.h"
#include "base/memory/mem.h"
#include "alerts/handlers/handlers.h"
#include "stream/nodes/nodes.h"
#include "tasks/offline/replay/recording.h"
#include "test.h"

#include <stdio.h>
#include <unistd.h>

static const struct kap_registry registry = { .nodes = kap_node_types, .handlers = kap_handler_types };
static char folder[TEMP_PATH_BYTES];

static char *path_of(const char *name)
{
    return kap_asprintf("%s/%s", folder, name);
}

static void put(const char *name, const char *text)
{
    KAP_AUTO_FREE char *path = path_of(name);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(fwrite(text, 1, strlen(text), f), strlen(text));
    assert_int_equal(fclose(f), 0);
}

static const struct kap_backtest usual = {
    .registry = &registry, .from_ns = INT64_MIN, .to_ns = INT64_MIN, .long_ns = 300 * INT64_C(1000000000)
};

/* `options` with one or two scripts, called new and old, on a file of the folder. */
static enum kap_status run(struct kap_backtest options, const char *script, const char *old, const char *data,
                           json_t **ret, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = path_of(data);
    const struct kap_backtest_script scripts[] = { { KAP_STR("new"), kap_str(script), NULL },
                                                   { KAP_STR("old"), kap_str(old ? old : ""), NULL } };
    options.scripts = scripts;
    options.nscripts = old ? 2 : 1;
    options.data = path;
    *ret = NULL;
    return kap_backtest_run(&options, ret, err);
}

static void shows(const json_t *result, const char *member, const char *want)
{
    json_t *v = json_object_get(result, member);
    KAP_AUTO_FREE char *text = v ? json_dumps(v, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY) : kap_strdup("none");
    STR_EQ(kap_str(text), want);
}

static const json_t *rule(const json_t *result, size_t i)
{
    return json_array_get(json_object_get(result, "rules"), i);
}

#define RULE(limit) \
    "var limit = " limit "\n" \
    "stream\n" \
    "    |from()\n" \
    "        .measurement('cpu')\n" \
    "        .groupBy('host')\n" \
    "    |alert()\n" \
    "        .id('{{ .Group }}')\n" \
    "        .warn(lambda: \"usage\" > limit)\n" \
    "        .stateChangesOnly()\n" \
    "        .slack()\n" \
    "        .channel('#ops')\n" \
    "        .log('%s/not-written')\n"

/* Minutes of two hosts, one after the other as an export has them: a is above 80 for 6 minutes and above 90 for one, b is above 80 for
 * one. */
static void put_minutes(void)
{
    static const int a[] = { 50, 85, 85, 95, 85, 85, 85, 50, 50 }, b[] = { 50, 50, 50, 50, 50, 50, 85, 50, 50 };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_adds(&text, "# DML\n");
    for (int i = 8; i >= 0; i--)
        kap_buf_addf(&text, "cpu,host=a usage=%d %d\n", a[i], 1577836800 + 60 * i);
    for (int i = 0; i < 9; i++)
        kap_buf_addf(&text, "cpu,host=b usage=%d %d\n", b[i], 1577836800 + 60 * i);
    kap_buf_adds(&text, "this is no line\n");
    put("minutes.txt", text.p);
}

static json_t *curve_of(const char *nodes, const char *group, const char *data)
{
    KAP_AUTO_FREE char *script = kap_asprintf("var limit = 90\nstream|from().groupBy('host')\n%s", nodes);
    struct kap_backtest options = usual;
    struct kap_error err;
    json_t *r;
    options.values = KAP_STR("none");
    options.curve = true;
    options.curve_group = group ? kap_str(group) : (struct kap_str){ 0 };
    OK(run(options, script, NULL, data, &r, &err), &err);
    json_t *curve = json_incref(json_object_get(r, "curve"));
    json_decref(r);
    return curve;
}

TEST(the_curve_has_the_values_that_are_compared_with_limits)
{
    put("two.txt", "cpu,host=a usage=10 1577836800\ncpu,host=b usage=30 1577836800\n"
                   "cpu,host=a usage=50 1577836860\ncpu,host=b usage=50 1577836860\ncpu,host=a usage=0 1577836920\n");
    json_t *c = curve_of("|alert().warn(lambda: -5 > \"usage\")\n.crit(lambda: \"usage\" > limit)", NULL, "two.txt");
    shows(c, "limits", "[{\"line\":3,\"value\":-5.0},{\"line\":4,\"value\":90.0}]");
    shows(c, "values", "[[1577836800,10.0,20.0,30.0],[1577836860,50.0,50.0,50.0],[1577836920,0.0,0.0,0.0]]");
    json_decref(c);
    c = curve_of("|stateCount(lambda: \"usage\" > limit)\n|alert().crit(lambda: \"state_count\" > 2)", "host=b",
                 "two.txt");
    shows(c, "limits", "[{\"line\":3,\"value\":90.0}]");
    shows(c, "values", "[[1577836800,30.0,30.0,30.0],[1577836860,50.0,50.0,50.0]]");
    json_decref(c);
    c = curve_of("|window().period(2m).every(2m)|alert().crit(lambda: sigma(\"usage\") > 3)", "host=a", "two.txt");
    shows(c, "limits", "[]");
    shows(c, "values", "[[1577836800,10.0,10.0,10.0],[1577836860,50.0,50.0,50.0]]");
    json_decref(c);
    assert_null(curve_of("|alert().crit(lambda: TRUE)", NULL, "two.txt"));
    assert_null(curve_of("|log()", NULL, "two.txt"));
}

TEST(a_long_curve_keeps_its_extremes)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (int i = 0; i < 2000; i++)
        kap_buf_addf(&text, "cpu,host=a usage=%d %d\n", i == 1000 ? 99 : 1, 1577836800 + i);
    put("long.txt", text.p);
    json_t *c = curve_of("|alert().crit(lambda: \"usage\" > limit)", NULL, "long.txt");
    const json_t *values = json_object_get(c, "values"), *peak = json_array_get(values, 250);
    shows(c, "step", "4");
    assert_int_equal(json_array_size(values), 500);
    assert_int_equal(json_integer_value(json_array_get(peak, 0)), 1577837800);
    assert_true(json_real_value(json_array_get(peak, 1)) == 1 && json_real_value(json_array_get(peak, 3)) == 99);
    json_decref(c);
}

TEST(two_rules_are_compared)
{
    KAP_AUTO_FREE char *new = kap_asprintf(RULE("90"), folder);
    KAP_AUTO_FREE char *old = kap_asprintf(RULE("80"), folder);
    KAP_AUTO_FREE char *log = path_of("not-written");
    struct kap_backtest options = usual;
    struct kap_error err;
    json_t *r;
    put_minutes();
    options.values = KAP_STR("limit=80,90, 96");
    OK(run(options, new, old, "minutes.txt", &r, &err), &err);
    shows(r, "points", "18");
    shows(r, "bad-lines", "1");
    shows(r, "from", "\"2020-01-01T00:00:00Z\"");
    KAP_AUTO_FREE char *handlers = kap_asprintf("{\"log\":2,\"slack #ops\":2}");
    shows(rule(r, 0), "handlers", handlers);
    shows(rule(r, 0), "notifications", "4");
    shows(rule(r, 0), "alerts", "1");
    shows(rule(r, 0), "long", "0");
    shows(rule(r, 1), "notifications", "8");
    shows(rule(r, 1), "alerts", "2");
    shows(rule(r, 1), "long", "1");
    shows(r, "lost", "1"); /* of b: that of a became shorter */
    shows(r, "long-lost", "0");
    shows(r, "longest-lost", "\"1m0s\"");
    shows(r, "new", "0");
    shows(r, "alerts",
          "[{\"begin\":\"2020-01-01T00:06:00Z\",\"change\":\"lost\",\"duration\":\"1m0s\",\"group\":\"host=b\",\"id\":"
          "\"host=b\",\"level\":"
          "\"WARNING\",\"message\":\"host=b is WARNING\",\"notifications\":4,\"rule\":\"old\"},"
          "{\"begin\":\"2020-01-01T00:03:00Z\",\"duration\":\"1m0s\",\"group\":\"host=a\",\"id\":\"host=a\",\"level\":"
          "\"WARNING\","
          "\"message\":\"host=a is WARNING\",\"notifications\":4,\"rule\":\"new\"}]");
    shows(r, "var", "\"limit\"");
    const json_t *values = json_object_get(r, "values");
    shows(json_array_get(values, 0), "notifications", "8");
    shows(json_array_get(values, 0), "lost", "0");
    shows(json_array_get(values, 1), "present", "true");
    shows(json_array_get(values, 2), "long-lost", "1");
    assert_int_not_equal(access(log, F_OK), 0);
    json_decref(r);
}

TEST(values_around_the_first_limit)
{
    KAP_AUTO_FREE char *script = kap_asprintf(RULE("80"), folder);
    KAP_AUTO_FREE char *small = kap_asprintf(RULE("0.5"), folder);
    struct kap_error err;
    json_t *r, *values = json_array();
    OK(run(usual, script, NULL, "minutes.txt", &r, &err), &err);
    for (size_t i = 0; i < json_array_size(json_object_get(r, "values")); i++)
        json_array_append(values, json_object_get(json_array_get(json_object_get(r, "values"), i), "value"));
    KAP_AUTO_FREE char *ints = json_dumps(values, 0);
    STR_EQ(kap_str(ints), "[76, 78, 80, 82, 84]");
    json_decref(r);
    json_array_clear(values);
    OK(run(usual, small, NULL, "minutes.txt", &r, &err), &err);
    const json_t *second = json_array_get(json_object_get(r, "values"), 1);
    assert_true(json_real_value(json_object_get(second, "value")) == 0.49);
    json_decref(r);
    json_decref(values);
}

TEST(topics_have_handlers_with_conditions)
{
    static const char script[] = "stream\n    |from()\n        .measurement('cpu')\n        .groupBy('host')\n"
                                 "    |alert()\n        .warn(lambda: \"usage\" > 80)\n        .topic('cpu')\n";
    struct kap_backtest options = usual;
    struct kap_error err;
    json_t *r,
        *handlers = json_pack("[{s:s,s:s,s:s,s:s},{s:s,s:s,s:s,s:{s:[s]}},{s:s,s:s,s:s}]", "id", "changes", "topic",
                              "cpu", "kind", "slack", "match", "changed() == TRUE", "id", "on", "topic", "cpu", "kind",
                              "publish", "options", "topics", "all", "id", "mail", "topic", "all", "kind", "smtp");
    options.handlers = handlers;
    OK(run(options, script, NULL, "minutes.txt", &r, &err), &err);
    shows(rule(r, 0), "handlers", "{\"all/mail\":9,\"cpu/changes\":4}"); /* 7 warnings, 2 recoveries */
    shows(rule(r, 0), "alerts", "2");
    json_decref(r);
    json_decref(handlers);
}

/* a from 00:01 to 00:07, b from 00:06 to 00:07: two changes of each, and a again at 00:03, 00:05 and right before its end. */
TEST(handlers_repeat_open_alerts_on_the_clock_of_the_data)
{
    static const char script[] = "stream\n    |from()\n        .measurement('cpu')\n        .groupBy('host')\n"
                                 "    |alert()\n        .id('{{ .Group }}')\n        .warn(lambda: \"usage\" > 80)\n"
                                 "        .stateChangesOnly()\n        .topic('cpu')\n";
    struct kap_backtest options = usual;
    struct kap_error err;
    json_t *r,
        *handlers = json_pack("[{s:s,s:s,s:s,s:s}]", "id", "again", "topic", "cpu", "kind", "slack", "repeat", "2m");
    options.handlers = handlers;
    options.values = KAP_STR("none");
    OK(run(options, script, NULL, "minutes.txt", &r, &err), &err);
    shows(rule(r, 0), "handlers", "{\"cpu/again\":7}");
    json_decref(r);
    json_decref(handlers);
}

#define CPU "stream|from().measurement('cpu').groupBy('host')"
#define START (INT64_C(1577836800) * 1000000000)
#define MINUTE (60 * INT64_C(1000000000))

TEST(errors_of_the_rule_are_shown)
{
    struct kap_error err;
    json_t *r;
    put("half.txt", "cpu,host=a usage=1 1577836800\ncpu,host=a other=1 1577836860\n");
    OK(run(usual, CPU "|alert().warn(lambda: \"usage\" > 5).crit(lambda: \"usage\" > 9)", NULL, "half.txt", &r, &err),
       &err);
    shows(rule(r, 0), "errors", "1"); /* A point of a host counts once, although two conditions fail. */
    shows(rule(r, 0), "notifications", "0");
    assert_non_null(strstr(json_string_value(json_object_get(rule(r, 0), "error")), "alert2: "));
    json_decref(r);
}

TEST(a_rule_that_fails_for_each_point_has_no_result)
{
    static const char *const cases[][2] = {
        { CPU "|eval(lambda: \"usage\" % 2).as('rest')|alert().crit(lambda: \"rest\" > 1)", "eval fails" },
        { CPU "\n|alert().warn(lambda: \"usage\" > 100).crit(lambda: \"usag\" > 1)", "new: line 2: alert fails" },
        { CPU "|window().period(2m).every(1m)|mean('usag')|alert().crit(lambda: \"mean\" > 1)", "mean fails" },
        { CPU ".where(lambda: \"hots\" == 'a')|alert().crit(lambda: \"usage\" > 1)", "from fails" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_error err = { 0 };
        json_t *r;
        if (run(usual, cases[i][0], NULL, "minutes.txt", &r, &err) == KAP_OK || !strstr(err.msg, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], err.msg);
    }
}

TEST(an_alert_that_does_not_reach_its_level_is_lost)
{
#define LEVELS(crit) CPU "|alert().warn(lambda: \"usage\" > 80).crit(lambda: \"usage\" > " crit ")"
    struct kap_error err;
    json_t *r;
    OK(run(usual, LEVELS("104"), LEVELS("90"), "minutes.txt", &r, &err), &err);
    shows(r, "lost", "1");
    shows(r, "long-lost", "1");
    shows(r, "new", "0");
    shows(rule(r, 0), "events", "9");
    json_decref(r);
}

TEST(an_alert_is_not_lost_because_a_further_tag_changes_its_id)
{
#define REGROUPED(tags, limit) \
    CPU "|default().tag('dc', 'ams')|groupBy(" tags ")|alert().warn(lambda: \"usage\" > " limit ")"
    static const char *const cases[][3] = {
        { REGROUPED("'host', 'dc'", "80"), REGROUPED("'host'", "80"), "0" },
        { REGROUPED("'host'", "80"), REGROUPED("'host', 'dc'", "80"), "0" },
        { REGROUPED("'host', 'dc'", "90"), REGROUPED("'host'", "80"), "1" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_error err;
        json_t *r;
        OK(run(usual, cases[i][0], cases[i][1], "minutes.txt", &r, &err), &err);
        shows(r, "lost", cases[i][2]);
        shows(r, "new", "0");
        json_decref(r);
    }
}

TEST(rules_run_under_the_name_of_the_task_and_handlers_are_listed)
{
    static const char script[] = CPU "|alert().id('{{ .TaskName }}:{{ .Group }}').warn(lambda: \"usage\" > 90)"
                                     ".topic('cpu').log('/dev/null')";
    struct kap_backtest options = usual;
    struct kap_error err;
    json_t *r, *handlers = json_pack("[{s:s,s:s,s:s,s:s},{s:s,s:s,s:s,s:s,s:{s:[s]}},{s:s,s:s,s:s},{s:s,s:s,s:s}]",
                                     "id", "own", "topic", "cpu", "kind", "slack", "match", "taskName() == 'busy'",
                                     "id", "on", "topic", "cpu", "kind", "publish", "match", "level() == CRITICAL",
                                     "options", "topics", "all", "id", "mail", "topic", "all", "kind", "smtp", "id",
                                     "mail", "topic", "other", "kind", "smtp");
    options.handlers = handlers;
    OK(run(options, script, NULL, "minutes.txt", &r, &err), &err);
    shows(rule(r, 0), "handlers", "{\"all/mail\":0,\"cpu/own\":0,\"log\":2}");
    shows(json_array_get(json_object_get(r, "alerts"), 0), "id", "\"new:host=a\"");
    json_decref(r);
    options.tasks[1] = KAP_STR("busy");
    OK(run(options, script, script, "minutes.txt", &r, &err), &err);
    shows(rule(r, 0), "handlers", "{\"all/mail\":0,\"cpu/own\":2,\"log\":2}");
    shows(r, "lost", "0");
    json_decref(r);
    json_decref(handlers);
}

TEST(points_before_the_range_fill_the_nodes_and_are_not_counted)
{
    struct kap_backtest options = usual;
    struct kap_error err;
    json_t *r;
    options.from_ns = START + 5 * MINUTE;
    OK(run(options,
           CPU "|window().period(4m).every(1m)|count('usage')|alert().crit(lambda: \"count\" < 3).log('/dev/null')",
           NULL, "minutes.txt", &r, &err),
       &err);
    shows(r, "points", "8");
    shows(rule(r, 0), "alerts", "0");
    shows(rule(r, 0), "notifications", "0");
    json_decref(r);
    OK(run(options, CPU "|alert().warn(lambda: \"usage\" > 80).stateChangesOnly().log('/dev/null')", NULL,
           "minutes.txt", &r, &err),
       &err);
    shows(rule(r, 0), "alerts", "2");
    shows(rule(r, 0), "notifications", "3"); /* that of a began before */
    json_decref(r);
}

TEST(alerts_that_come_together_are_one_message_to_a_chat)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_backtest options = usual;
    struct kap_error err;
    json_t *r;
    for (int minute = 0; minute < 60; minute++) /* all hosts from minute 10 on, and two from minute 40 on */
        for (int host = 0; host < 20; host++)
            kap_buf_addf(&text, "cpu,host=h%d usage=%d %d\n", host,
                         minute / 10 == 1 || (minute / 10 == 4 && host < 2) ? 95 : 5, 1577836800 + 60 * minute);
    put("hosts.txt", text.p);
    options.single_messages = 3;
    options.has_silences = true;
    OK(run(options,
           CPU "|alert().crit(lambda: \"usage\" > 90).stateChangesOnly().category('load').slack().log('/dev/null')",
           NULL, "hosts.txt", &r, &err),
       &err);
    shows(rule(r, 0), "handlers", "{\"log\":44,\"slack\":6}");
    shows(json_array_get(json_object_get(r, "left-out"), 0), "node", "\"alert\"");
    shows(json_array_get(json_object_get(r, "left-out"), 1), "node", "\"silences\"");
    json_decref(r);
}

TEST(a_node_that_remembers_all_points_gets_a_remark)
{
    struct kap_error err;
    json_t *r;
    put("one.txt", "cpu,host=a usage=1 1577836800\n");
    OK(run(usual,
           CPU "|where(lambda: abs(float(\"usage\")) > 0.0)|eval(lambda: sigma(\"usage\")).as('s')|cumulativeSum('s')"
               "|alert().crit(lambda: \"cumulativeSum\" > 3)",
           NULL, "one.txt", &r, &err),
       &err);
    const json_t *remarks = json_object_get(r, "left-out");
    assert_int_equal(json_array_size(remarks), 2);
    shows(json_array_get(remarks, 0), "node", "\"eval\"");
    shows(json_array_get(remarks, 1), "node", "\"cumulativeSum\"");
    json_decref(r);
}

TEST(a_rule_does_not_read_what_it_loops_back)
{
    static const char script[] = "var data = stream|from()\n"
                                 "data|where(lambda: \"looped\" != "
                                 "'yes')|kapacitorLoopback().database('d').retentionPolicy('r').tag('looped', 'yes')\n"
                                 "data|alert().crit(lambda: \"usage\" > 0).topic('t')";
    struct kap_error err;
    json_t *r;
    put("one.txt", "cpu,looped=no usage=1 1577836800\n");
    OK(run(usual, script, NULL, "one.txt", &r, &err), &err);
    shows(rule(r, 0), "events", "1");
    json_decref(r);
}

static void put_batches(const char *name)
{
    KAP_AUTO_FREE char *path = path_of(name);
    struct kap_brpl_writer *w;
    struct kap_error err;
    OK(kap_brpl_create(path, &w, &err), &err);
    OK(kap_brpl_begin_query(w, &err), &err);
    for (int64_t i = 0; i < 9; i++) {
        const struct kap_field usage = { kap_sym_c("usage"), kap_value_f(i == 4 ? 90 : 50) };
        struct kap_block *b = kap_block_new(kap_sym_c("cpu"), kap_tags_empty, false);
        b->time_ns = (1577836800 + 60 * i) * INT64_C(1000000000);
        kap_block_add(b, b->time_ns - 1, NULL, &usage, 1);
        OK(kap_brpl_write(w, b, &err), &err);
        kap_block_free(b);
    }
    OK(kap_brpl_finish(w, &err), &err);
}

TEST(batch_rules_take_recordings_of_batches)
{
    static const char script[] =
        "batch\n    |query('SELECT usage FROM d.autogen.cpu')\n        .period(1m)\n        .every(1m)\n"
        "    |alert()\n        .crit(lambda: \"usage\" > 80)\n        .log('/dev/null')\n";
    struct kap_error err;
    json_t *r;
    put_batches("nine.brpl");
    OK(run(usual, script, NULL, "nine.brpl", &r, &err), &err);
    shows(r, "points", "9");
    shows(rule(r, 0), "notifications", "2");
    shows(rule(r, 0), "alerts", "1");
    json_decref(r);
    KAP_AUTO_FREE char *message = kap_asprintf("%s/minutes.txt: a batch rule takes recordings *.brpl", folder);
    FAILS(run(usual, script, NULL, "minutes.txt", &r, &err), &err, message);
}

static void refused(struct kap_backtest options, const char *script, const char *data, const char *message)
{
    struct kap_error err;
    json_t *r;
    FAILS(run(options, script, NULL, data, &r, &err), &err, message);
    assert_null(r);
}

TEST(what_cannot_be_run_is_refused)
{
    KAP_AUTO_FREE char *script = kap_asprintf(RULE("80"), folder);
    KAP_AUTO_FREE char *missing = kap_asprintf("%s/missing: No such file or directory", folder);
    KAP_AUTO_FREE char *nothing = kap_asprintf("%s/empty has no points", folder);
    KAP_AUTO_FREE char *no_lines = kap_asprintf(
        "%s/text: no line of it is line protocol: \"Dear Sir,\": invalid field format", folder);
    struct kap_backtest options = usual;
    put("empty", "");
    put("text", "Dear Sir,\n");
    refused(usual, script, "missing", missing);
    refused(usual, script, "empty", nothing);
    refused(usual, script, "text", no_lines);
    refused(usual, "stream\n    |form()", "minutes.txt",
            "new: line 2 char 6: no method or property \"form\" on *pipeline.StreamNode; did you mean |from(..)?");
    refused(
        usual, "stream\n    |from()\n    |swarmAutoscale()\n        .serviceName('a')\n        .replicas(lambda: 1)",
        "minutes.txt", "new: line 3: a backtest cannot run swarmAutoscale, whose next value depends on what it did");
    options.values = KAP_STR("lmit=1");
    refused(options, script, "minutes.txt", "the script has no var lmit with a number or a duration, but limit");
    options.values = KAP_STR("limit=1,x");
    refused(options, script, "minutes.txt", "values of limit: \"x\" is no integer");
}

static int set_up(void **state)
{
    return mkdtemp(TEMP_PATH(folder, "kap-backtest-XXXXXX")) ? 0 : -1;
}

static int tear_down(void **state)
{
    KAP_AUTO_FREE char *command = kap_asprintf("rm -r %s", folder);
    return system(command);
}

int main(void)
{
    return run_all_tests(set_up, tear_down);
}
