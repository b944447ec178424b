/* How much of the past tasks need, and states that are filled with it. */
#include "test.h"

#include "base/time/duration.h"
#include "stream/runtime/backfill_run.h"
#include "stream/runtime/point_set.h"
#include "stream/runtime/lookback.h"
#include "script.h"

static struct kap_graph *graph_of(const char *text)
{
    struct kap_tick_script *s;
    struct kap_graph *g = NULL;
    struct kap_error err;
    kap_log_set_level(KAP_LOG_OFF);
    OK(kap_tick_parse(kap_str(text), &s, &err), &err);
    OK(kap_tick_eval(s, &(struct kap_tick_options){ .registry = &script_registry, .type = KAP_TASK_INVALID }, &g, NULL,
                     NULL, &err),
       &err);
    kap_tick_script_free(s);
    return g;
}

static struct kap_graph_lookback reach_of(const char *nodes)
{
    KAP_AUTO_FREE char *text = kap_asprintf("var a = stream|from().measurement('m')\n%s", nodes);
    struct kap_graph *g = graph_of(text);
    const struct kap_graph_lookback reach = kap_graph_lookback(g, 10 * KAP_S);
    kap_graph_unref(g);
    return reach;
}

TEST(some_batch_tasks_depend_on_earlier_queries)
{
    static const struct {
        const char *nodes;
        bool depends;
    } cases[] = {
        { "|mean('v')|alert().crit(lambda: \"mean\" > 1).stateChangesOnly()", false },
        { "|derivative('v')|stateCount(lambda: TRUE)|cumulativeSum('v')", false }, /* Each batch begins anew. */
        { "|union(batch|query('SELECT v FROM d.r.m').period(1m).every(1m).offset(5m))", true },
        { "|mean('v')|stateCount(lambda: TRUE)", true },
        { "|mean('v')|derivative('mean')", true },
        { "|mean('v')|cumulativeSum('mean')", true },
        { "|mean('v')|window().period(1h)", true },
        { "|mean('v')|eval(lambda: count()).as('n')", true },
        { "|alert().crit(lambda: sigma(\"v\") > 3)", true },
        { "|alert().crit(lambda: \"v\" > 1).flapping(0.25, 0.5)", true },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_FREE char *text = kap_asprintf("batch|query('SELECT v FROM d.r.m').period(1m).every(1m)%s",
                                                cases[i].nodes);
        struct kap_graph *g = graph_of(text);
        if (kap_graph_depends_on_past(g) != cases[i].depends)
            fail_msg("%s", cases[i].nodes);
        kap_graph_unref(g);
    }
}

TEST(needs_add_up_along_a_path)
{
    static const struct {
        const char *nodes;
        int64_t s;
    } cases[] = {
        { "a|eval(lambda: \"v\" + 1).as('w')|alert().crit(lambda: \"w\" > 1)", 0 },
        { "a|window().period(10m).every(1m)|mean('v')", 600 },
        { "a|window().period(10m).every(1m).fillPeriod()|mean('v')", 660 },
        { "a|window().periodCount(60).everyCount(1)|mean('v')", 600 },
        { "a|window().period(10m).every(1m)|mean('v')|movingAverage('mean', 5)", 900 },
        { "a|window().period(5m).every(5m)|mean('v')|window().period(1h).every(5m)|max('mean')", 3900 },
        { "a|shift(1d)|window().period(1m).every(1m)|mean('v')\na|window().period(1h)|mean('v')", 86460 },
        { "a|shift(-1h)|log()", 3600 },
        { "a|derivative('v')", 10 },
        { "a|difference('v')", 10 },
        { "a|changeDetect('v')", 10 },
        { "a|stateDuration(lambda: \"v\" > 1)", 3600 },
        { "a|stateCount(lambda: \"v\" > 1)", 3600 },
        { "a|elapsed('v', 1s)", 3600 },
        { "a|window().period(1m).every(1m)|derivative('v')", 60 }, /* each batch begins anew */
        { "a|deadman(1.0, 10m)", 1200 },                           /* it learns the groups */
        { "a|window().period(1h).every(1m)|mean('v')|deadman(1.0, 10m)", 4800 },
        { "stream|deadman(1.0, 10m)", 0 },
        { "a|stateDuration(lambda: \"v\" > 1).unit(1m)|alert().crit(lambda: \"state_duration\" >= 10)", 3600 },
        { "a|stateDuration(lambda: \"v\" > 1).unit(1m)|alert().warn(lambda: \"state_duration\" >= 120)"
          ".crit(lambda: \"v\" > 900 AND 5 * 60 < \"state_duration\")",
          6 * 3600 },
        { "a|stateDuration(lambda: \"v\" > 1).as('d')|where(lambda: \"d\" / 3600.0 > 2.0)", 3 * 3600 },
        { "a|stateCount(lambda: \"v\" > 1)|alert().crit(lambda: \"state_count\" >= 1000)", 3600 + 10010 },
        { "a|eval(lambda: sigma(\"v\")).as('s')", 3600 + 1000 },
        { "a|alert().crit(lambda: sigma(\"v\") > 3.0)", 3600 + 1000 },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        const struct kap_graph_lookback reach = reach_of(cases[i].nodes);
        if (reach.ns != cases[i].s * KAP_S || reach.unlimited_node)
            fail_msg("%s: %lld s", cases[i].nodes, (long long)(reach.ns / KAP_S));
    }
    assert_true(reach_of("a|movingAverage('v', 3)").counts_points);
    assert_false(reach_of("a|window().period(1m)|mean('v')").counts_points);
    assert_non_null(reach_of("a|cumulativeSum('v')").unlimited_node);
    assert_null(reach_of("a|window().period(1m)|cumulativeSum('v')").unlimited_node);
}

TEST(points_are_equal_by_series_and_time)
{
    struct kap_point_set *s = kap_point_set_new();
    assert_false(kap_point_set_has(s, 7));
    for (uint64_t i = 1; i < 10000; i++)
        kap_point_set_add(s, i * 64);
    for (uint64_t i = 1; i < 640000; i++)
        assert_int_equal(kap_point_set_has(s, i), i % 64 == 0);
    const struct kap_field f = { kap_sym_c("v"), kap_value_i(1) };
    struct kap_point p = { .db = kap_sym_c("d"), .rp = kap_sym_c("r"), .name = kap_sym_c("m"), .tags = kap_tags_empty };
    const uint64_t key = kap_point_key(&p);
    p.fields = &f;
    p.nfields = 1;
    assert_int_equal(kap_point_key(&p), key);
    p.time_ns = 1;
    assert_int_not_equal(kap_point_key(&p), key);
    kap_point_set_unref(s);
}

/* --- filling --- */

enum { HOSTS = 3, POINTS = 200, SAVED = 80, LATE = 10, BEGINS = 150 };

static int alerts;

static void count_alert(void *ctx, struct kap_event *ev)
{
    alerts++;
}

/* The i-th point of a host. */
static void with_point(int host, int i, void (*fn)(void *ctx, const struct kap_point *p), void *ctx)
{
    char name[8];
    snprintf(name, sizeof name, "%d", host);
    const struct kap_tag tag = { kap_sym_c("host"), kap_str(name) };
    const struct kap_tags *tags = kap_tags_new(&tag, 1);
    const struct kap_field f = { kap_sym_c("v"), kap_value_f((i * 37 + host * 11) % 100) };
    const struct kap_point p = { .time_ns = i * 10 * KAP_S,
                                 .db = kap_sym_c("db"),
                                 .rp = kap_sym_c("rp"),
                                 .name = kap_sym_c("m"),
                                 .tags = tags,
                                 .nfields = 1,
                                 .fields = &f };
    fn(ctx, &p);
    kap_tags_unref(tags);
}

static void to_rig(void *ctx, const struct kap_point *p)
{
    kap_runner_advance(ctx, p->time_ns);
    kap_runner_point(ctx, NULL, p);
}

static void to_filling(void *ctx, const struct kap_point *p)
{
    struct kap_error err;
    OK(kap_backfill_run_point(ctx, p, &err), &err);
}

static void feed(int from, int to, void (*fn)(void *ctx, const struct kap_point *p), void *ctx)
{
    for (int i = from; i < to; i++)
        for (int host = 0; host < HOSTS; host++)
            with_point(host, i, fn, ctx);
}

static struct kap_runner *open_rig(struct kap_graph *g, struct kap_str state, struct kap_buf *out)
{
    static struct kap_services services;
    struct kap_runner *rig;
    struct kap_error err;
    services = kap_services_none;
    services.alert_collect = count_alert;
    OK(kap_runner_new(g, &(struct kap_runner_options){ .services = &services }, &rig, &err), &err);
    if (state.n)
        OK(kap_runner_load(rig, state, &err), &err);
    kap_runner_collect(rig, g->nodes[g->n - 1]->name, out);
    return rig;
}

/* A task that stopped after SAVED points, without a trace (`keeps` false) or with a checkpoint, goes on at BEGINS as one that ran all
 * the time. */
static void check_filled(const char *nodes, bool keeps)
{
    KAP_AUTO_FREE char *text = kap_asprintf("stream|from().measurement('m').groupBy('host')%s|log()", nodes);
    KAP_AUTO_BUF struct kap_buf want = { 0 };
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    KAP_AUTO_BUF struct kap_buf checkpoint = { 0 };
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_graph *g = graph_of(text);
    struct kap_error err;
    struct kap_runner *steady = open_rig(g, KAP_STR(""), &want);
    feed(0, SAVED, to_rig, steady);
    if (keeps)
        kap_runner_save(steady, &checkpoint);
    feed(SAVED, BEGINS, to_rig, steady);
    kap_buf_reset(&want);
    feed(BEGINS, POINTS, to_rig, steady);
    kap_runner_free(steady);

    struct kap_backfill_run *f;
    const struct kap_backfill_run_options options = {
        .task = KAP_STR("t"), .graph = g, .state = kap_buf_str(&checkpoint), .state_ns = (SAVED - 1) * 10 * KAP_S
    };
    alerts = 0;
    OK(kap_backfill_run_new(&options, &f, &err), &err);
    feed(keeps ? SAVED - LATE : 0, BEGINS, to_filling, f);
    kap_backfill_run_save(f, &state);
    kap_backfill_run_free(f);
    assert_int_equal(alerts, 0);
    struct kap_runner *filled = open_rig(g, kap_buf_str(&state), &got);
    feed(BEGINS, POINTS, to_rig, filled);
    kap_runner_free(filled);
    kap_graph_unref(g);
    if (!kap_str_eq(kap_buf_str(&got), kap_buf_str(&want)) || want.n == 0)
        fail_msg("%s, %s:\n%s\nnot\n%s", nodes, keeps ? "with a checkpoint" : "from the beginning", got.p, want.p);
}

TEST(a_filled_task_goes_on_like_one_that_ran_all_the_time)
{
    static const char *const nodes[] = {
        "|window().period(10m)|mean('v')",
        "|window().period(10m).every(1m).align()|sum('v')",
        "|window().periodCount(30).everyCount(1)|mean('v')",
        "|movingAverage('v', 4)",
        "|derivative('v')",
        "|difference('v')",
        "|stateCount(lambda: \"v\" > 10)",
        "|stateDuration(lambda: \"v\" > 10)",
        "|elapsed('v', 1s)",
        "|changeDetect('v')",
        "|where(lambda: \"v\" > 50)|window().period(10m)|count('v')",
        "|groupBy('dc')|window().period(5m).every(10s)|count('v')",
    };
    for (size_t i = 0; i < 2 * KAP_COUNT(nodes); i++)
        check_filled(nodes[i / 2], i % 2);
}

/* The count() of each host goes on where that of its own past has ended. */
TEST(an_alert_learns_the_past_of_each_group)
{
    check_filled("|movingAverage('v', 2)|alert().crit(lambda: count() > 160)", false);
    check_filled("|movingAverage('v', 2)|alert().crit(lambda: count() > 160)", true);
}

/* The levels that receivers know stay, and nothing is sent. */
TEST(outputs_are_closed)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_services services = kap_services_none;
    struct kap_backfill_run *f;
    struct kap_error err;
    struct kap_graph *g = graph_of("stream|from()|log()|httpPost('http://127.0.0.1:1')|alert().crit(lambda: \"v\" > 10)"
                                   "|log()\nstream|from()|kapacitorLoopback().database('d').retentionPolicy('r')");
    services.alert_collect = count_alert;
    alerts = 0;
    OK(kap_backfill_run_new(
           &(struct kap_backfill_run_options){ .task = KAP_STR("t"), .graph = g, .services = &services }, &f, &err),
       &err);
    feed(0, POINTS, to_filling, f);
    kap_backfill_run_save(f, &state);
    kap_backfill_run_free(f);
    kap_graph_unref(g);
    assert_int_equal(alerts, 0);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
