/* Points go through a task several at a time (stream/engine/by_task.c, stream/runtime/rows.h). On any number of workers, the output
 * and its order are the same as when they go one by one on a single worker. */
#include "stream/nodes/script.h"

#include "base/time/duration.h"
#include "stream/engine/engine.h"
#include "stream/engine/explain.h"
#include "stream/engine/trace.h"

enum { HOSTS = 60, LINES = 4000, TASKS_MAX = 18 };

/* Below "s", which groups by host. */
static const char *const scripts[] = {
    "s|eval(lambda: \"v\" * 2.0 + 1.0).as('x').keep()|gather()",
    "s|where(lambda: \"v\" > 5.0)|gather()",
    "s|window().period(20u).every(7u)|mean('v')|gather()",
    "s|window().periodCount(5).everyCount(3)|top(2, 'v')|gather()",
    "s|window().period(9u).every(9u)|gather()",
    "s|eval(lambda: sigma(\"v\")).as('x')|window().periodCount(4).everyCount(2)|eval(lambda: \"x\" + "
    "1.0).as('y')|sum('y')|gather()",
    "s|stateCount(lambda: \"v\" > 5.0)|derivative('v').unit(1u)|shift(3u)|gather()",
    "s|changeDetect('i')|sample(2)|difference('v')|gather()",
    "s|eval(lambda: \"v\").as('w').keep()|groupBy('dc')|window().period(10u).every(5u)|count('w')|gather()",
    "s|eval(lambda: string(\"i\")).as('n').tags('n').keep('v')|gather()",
    "var a = s|eval(lambda: \"v\").as('x')\nvar b = s|where(lambda: \"v\" > 3.0)|last('v')\na|gather()\nb|gather()",
    "s|max('v')|join(s|min('v')).as('a', 'b')|gather()",
    "s|eval(lambda: \"v\" * 1.8, lambda: if(\"i\" % 2 == 0, \"w\", -\"w\"), lambda: sqrt(\"x\"), lambda: \"dc\" + 'a')"
    ".as('w', 'x', 'y', 'd').keep('x', 'v', 'd', 'y')|where(lambda: \"x\" > 2.0 AND \"dc\" != "
    "'d1')|derivative('x').unit(1u)"
    "|eval(lambda: count(), lambda: sigma(\"x\")).as('n', 's').keep()|gather()",
    "s|eval(lambda: 10 / \"i\", lambda: \"q\" > 3 AND \"host\" =~ /1$/).as('q', 'b')|where(lambda: \"b\" OR \"q\" < 8)"
    "|httpOut('x')|gather()",
    "s.maxAge(20u)\ns|where(lambda: \"v\" > 1.0)|gather()",
    "s.maxAge(20u).where(lambda: \"v\" > 3.0)\ns|where(lambda: \"i\" < 2)|gather()",
    "s|alert().warn(lambda: \"v\" > 0.3).crit(lambda: \"v\" > "
    "0.6).stateChangesOnly().levelField('l').durationField('d')|gather()",
    "s|alert().warn(lambda: \"v\" > 0.3).crit(lambda: \"v\" > 14.0).critReset(lambda: \"v\" < "
    "7.0).stateChangesOnly(100u)"
    ".levelField('l').durationField('d')|gather()",
};

/* --- what comes out --- */

static struct kap_buf gathered[TASKS_MAX]; /* by task; each is written by one worker at a time */

static struct kap_buf *out_of(struct kap_node *n)
{
    return &gathered[strtoul(kap_node_task(n).p, NULL, 10)];
}

static void put_point(struct kap_node *n, const char *what, const struct kap_point *p)
{
    struct kap_buf *b = out_of(n);
    struct kap_row *row = kap_row_from_point(p); /* fields by name */
    struct kap_json j;
    kap_buf_addf(b, "%s %s %.*s ", kap_node_name(n), what, KAP_STR_ARG(kap_group_id(p->group)));
    kap_json_init(&j, b, false);
    (void)kap_row_json(row, &j);
    kap_buf_addc(b, '\n');
    kap_row_free(row);
}

static void point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    put_point(n, "point", p);
    if (p->time_ns == *(const int64_t *)kap_node_config(n))
        kap_node_fail(n, "time %d has come", (int)p->time_ns);
}

static void batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    put_point(n, "in batch", p);
}

static void end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    kap_buf_addf(out_of(n), "%s end %.*s %lld\n", kap_node_name(n), KAP_STR_ARG(kap_group_id(b->group)),
                 (long long)b->time_ns);
}

static void begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
}

static enum kap_status args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                            const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    *(int64_t *)config = nargs ? args[0].value.i : -1; /* a point with this time ends the task */
    return KAP_OK;
}

static const struct kap_node_run gather_run = {
    .point = point, .begin = begin, .batch_point = batch_point, .end = end
};
static const struct kap_node_type gather_type = { .name = "gather",
                                                  .kind = "gather",
                                                  .wants = KAP_EDGE_ANY,
                                                  .provides = KAP_EDGE_SAME,
                                                  .config_size = sizeof(int64_t),
                                                  .args = args,
                                                  .run = &gather_run };
static const struct kap_node_type *all_nodes[100]; /* and gather() */
static int64_t forget_groups_ns;

/* --- engines --- */

struct setting {
    unsigned workers;
    size_t task_bytes;
    bool one_by_one;
};
static const struct setting plain = { .workers = 1, .one_by_one = true };

static struct kap_engine *make(struct setting how)
{
    static struct kap_services services;
    services = kap_services_none;
    services.clock = &kap_clock_system;
    struct kap_engine *e;
    struct kap_error err;
    const struct kap_engine_options options = {
        .workers = how.workers, .services = &services, .limits.task_bytes = how.task_bytes, .one_by_one = how.one_by_one
    };
    if (kap_engine_new(&options, &e, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    return e;
}

static struct kap_str id_of(size_t task, char *buf)
{
    snprintf(buf, 8, "%zu", task);
    return kap_str(buf);
}

static void start(struct kap_engine *e, size_t task, const char *script, struct kap_str snapshot)
{
    static const struct kap_dbrp dbrp = { { "db", 2 }, { "rp", 2 } };
    const struct kap_registry registry = { .nodes = all_nodes, .defaults.forget_groups_ns = forget_groups_ns };
    KAP_AUTO_FREE char *text = kap_asprintf("var s = stream|from().measurement('m').groupBy('host')\n%s\n", script);
    struct kap_tick_script *s;
    struct kap_graph *g = NULL;
    struct kap_error err;
    char id[8];
    if (kap_tick_parse(kap_str(text), &s, &err) != KAP_OK ||
        kap_tick_eval(s, &(struct kap_tick_options){ .registry = &registry }, &g, NULL, NULL, &err) != KAP_OK)
        fail_msg("%s\n%s", text, err.msg);
    const struct kap_task_options t = {
        .id = id_of(task, id), .graph = g, .dbrps = &dbrp, .ndbrps = 1, .snapshot = snapshot
    };
    if (kap_engine_start(e, &t, &err) != KAP_OK)
        fail_msg("%s\n%s", text, err.msg);
    kap_graph_unref(g);
    kap_tick_script_free(s);
}

/* Lines first .. last - 1 of an endless random text, in writes of all sizes. */
static void feed(struct kap_engine *e, int first, int last)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_random r;
    struct kap_error err;
    kap_random_seed(&r, 1);
    for (int i = 0; i < last; i++) {
        const int host = (int)kap_random_below(&r, HOSTS), v = (int)kap_random_below(&r, 100);
        const bool ends = kap_random_below(&r, i % 1000 < 900 ? 300 : 3) == 0, odd = kap_random_below(&r, 50) == 0;
        if (i < first)
            continue;
        const char *more = i > LINES / 2 && i % 29 == 0 ? ",az=d1"
                                                        : ""; /* It moves `dc` to another place among the tags. */
        kap_buf_addf(&b, "m,host=h%d,dc=d%d%s %s=%g,i=%di %d\n", host, host % 3, more, odd ? "odd" : "v", v / 7.0,
                     v % 3, 1000 + (i % 37 == 36 ? i / 2 : i) * 100); /* some are written again much later */
        if (!ends && i + 1 < last)
            continue;
        const struct kap_write w = {
            .db = KAP_STR("db"), .rp = KAP_STR("rp"), .precision = KAP_STR("n"), .body = kap_buf_str(&b)
        };
        if (kap_engine_write(e, &w, NULL, &err) != KAP_OK)
            fail_msg("%s", err.msg);
        kap_buf_reset(&b);
    }
    kap_engine_drain(e);
}

static void stop(struct kap_engine *e, size_t task, bool settle)
{
    char id[8];
    assert_int_equal(kap_engine_stop(e, id_of(task, id), settle, NULL), KAP_OK);
}

/* What the tasks gave, taken away; by task. */
static void take_gathered(char **ret)
{
    for (size_t i = 0; i < TASKS_MAX; i++)
        ret[i] = gathered[i].n ? kap_buf_take(&gathered[i]) : kap_strdup("");
}

static void compare(char **want, char **got, const char *how)
{
    for (size_t i = 0; i < TASKS_MAX; i++) {
        size_t at = 0, line = 0;
        for (; want[i][at] && want[i][at] == got[i][at]; at++)
            line = want[i][at] == '\n' ? at + 1 : line;
        if (want[i][at] != got[i][at])
            fail_msg("%s, task %zu: %s\ngot  %.200s\nwant %.200s", how, i, scripts[i], got[i] + line, want[i] + line);
        kap_free(got[i]);
    }
}

static void drop(char **v)
{
    for (size_t i = 0; i < TASKS_MAX; i++)
        kap_free(v[i]);
}

/* --- tests --- */

static const struct setting settings[] = { { 1 }, { 2 }, { 4 }, { 8 } };

static void run_all(struct setting how, char **ret)
{
    struct kap_engine *e = make(how);
    for (size_t i = 0; i < KAP_COUNT(scripts); i++)
        start(e, i, scripts[i], KAP_STR(""));
    feed(e, 0, LINES);
    for (size_t i = 0; i < KAP_COUNT(scripts); i++)
        stop(e, i, true);
    kap_engine_free(e);
    take_gathered(ret);
}

TEST(the_output_is_that_of_one_worker)
{
    char *want[TASKS_MAX], *got[TASKS_MAX];
    run_all(plain, want);
    for (size_t i = 0; i < KAP_COUNT(scripts); i++)
        assert_true(strlen(want[i]) > 1000);
    for (size_t k = 0; k < KAP_COUNT(settings); k++) {
        KAP_AUTO_FREE char *how = kap_asprintf("%u workers", settings[k].workers);
        run_all(settings[k], got);
        compare(want, got, how);
    }
    drop(want);
}

/* Half a window, one side of a join, or points of an incomplete time: stopping a task emits nothing. */
TEST(what_waits_is_dropped_when_a_task_stops)
{
    static const char *const waiting[] = {
        "s|window().period(20s).every(20s)|groupBy('dc')|count('v')|gather()",
        "s|join(s|where(lambda: \"v\" > 5.0)).as('a', 'b').fill(0.0)|gather()",
        "s|union(stream|from().measurement('none'))|gather()",
        "s|groupBy('dc')|flatten().on('host')|gather()",
        "s|groupBy('dc')|combine(lambda: TRUE, lambda: TRUE).as('a', 'b')|gather()",
        "stream|from().measurement('m')|sum('v')|gather()",
        "stream|from().measurement('m').lateness(1h)|gather()",
    };
    for (size_t k = 0; k < KAP_COUNT(settings); k++) {
        struct kap_engine *e = make(settings[k]);
        size_t before[KAP_COUNT(waiting)];
        for (size_t i = 0; i < KAP_COUNT(waiting); i++)
            start(e, i, waiting[i], KAP_STR(""));
        feed(e, 0, LINES / 10);
        for (size_t i = 0; i < KAP_COUNT(waiting); i++)
            before[i] = gathered[i].n;
        for (size_t i = 0; i < KAP_COUNT(waiting); i++)
            stop(e, i, true);
        kap_engine_free(e);
        for (size_t i = 0; i < KAP_COUNT(waiting); i++) {
            assert_int_equal(gathered[i].n, before[i]);
            kap_buf_reset(&gathered[i]);
        }
    }
}

/* Stopped and started again on another number of workers, twice; the second time from a snapshot of a running task. */
TEST(state_moves_between_numbers_of_workers)
{
    char *want[TASKS_MAX], *got[TASKS_MAX], id[8];
    struct kap_buf snapshots[TASKS_MAX] = { 0 };
    struct kap_error err;
    struct kap_engine *e = make(plain);
    for (size_t i = 0; i < KAP_COUNT(scripts); i++)
        start(e, i, scripts[i], KAP_STR(""));
    feed(e, 0, LINES);
    kap_engine_free(e);
    take_gathered(want);
    static const unsigned workers[] = { 4, 1, 3 };
    for (size_t part = 0; part < KAP_COUNT(workers); part++) {
        e = make((struct setting){ workers[part] });
        for (size_t i = 0; i < KAP_COUNT(scripts); i++)
            start(e, i, scripts[i], kap_buf_str(&snapshots[i]));
        feed(e, LINES * (int)part / 3, LINES * (int)(part + 1) / 3);
        for (size_t i = 0; i < KAP_COUNT(scripts); i++) {
            kap_buf_reset(&snapshots[i]);
            if (part)
                assert_int_equal(kap_engine_task_save(e, id_of(i, id), &snapshots[i], &err), KAP_OK);
            else
                assert_int_equal(kap_engine_stop_and_save(e, id_of(i, id), &snapshots[i], NULL, &err), KAP_OK);
        }
        kap_engine_free(e);
    }
    take_gathered(got);
    compare(want, got, "moved");
    drop(want);
    for (size_t i = 0; i < KAP_COUNT(scripts); i++)
        kap_buf_done(&snapshots[i]);
}

static void collect_line(void *ctx, struct kap_str line)
{
    kap_buf_add(ctx, line);
}

/* Without figures that are not of the data: "NAME":123 */
static void blank(char *json, const char *name)
{
    for (char *at = json; (at = strstr(at, name));)
        for (at += strlen(name); *at >= '0' && *at <= '9';)
            memmove(at, at + 1, strlen(at));
}

static char *look_at(struct setting how, const char *script, struct kap_buf *traced)
{
    struct kap_engine *e = make(how);
    struct kap_trace *trace;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_json j;
    const struct kap_trace_options options = { .per_second = UINT32_MAX, .line = collect_line, .ctx = traced };
    start(e, 0, script, KAP_STR(""));
    feed(e, 0, LINES / 4);
    assert_int_equal(kap_engine_trace(e, KAP_STR("0"), &options, &trace, &err), KAP_OK);
    feed(e, LINES / 4, LINES / 2);
    kap_engine_untrace(e, KAP_STR("0"), trace);
    feed(e, LINES / 2, LINES);
    kap_json_init(&j, &b, false);
    assert_int_equal(kap_engine_explain(e, KAP_STR("0"), NULL, NULL, NULL, &j, &err), KAP_OK);
    kap_engine_free(e);
    kap_buf_reset(&gathered[0]);
    char *ret = kap_buf_take(&b);
    blank(ret, "\"bytes\":");
    blank(ret, "\"cpu_ns\":");
    return ret;
}

TEST(traces_and_explanations_are_those_of_one_worker)
{
    static const char script[] = "s|eval(lambda: \"v\" / 2.0).as('x').keep()|where(lambda: \"x\" > 1.0)|gather()";
    struct kap_buf want = { 0 };
    KAP_AUTO_FREE char *explained = look_at(plain, script, &want);
    assert_non_null(strstr(explained, "\"groups\":60"));
    assert_non_null(strstr(explained, "\"error\":"));
    assert_true(want.n > 100000);
    for (size_t k = 0; k < KAP_COUNT(settings); k++) {
        struct kap_buf got = { 0 };
        KAP_AUTO_FREE char *seen = look_at(settings[k], script, &got);
        assert_string_equal(seen, explained);
        assert_true(kap_str_eq(kap_buf_str(&got), kap_buf_str(&want)));
        kap_buf_done(&got);
    }
    kap_buf_done(&want);
}

/* Beyond the first points of a minute, an alert node takes its samples from rows. */
TEST(the_samples_of_an_alert_are_those_of_single_points)
{
    struct kap_buf explained[2] = { 0 };
    for (size_t i = 0; i < KAP_COUNT(explained); i++) {
        struct kap_engine *e = make(i ? settings[0] : plain);
        struct kap_json j;
        start(e, 0, "s|alert().crit(lambda: \"v\" > 14.0 AND \"i\" >= 0)", KAP_STR(""));
        feed(e, 0, LINES);
        kap_json_init(&j, &explained[i], false);
        assert_int_equal(
            kap_engine_explain(e, KAP_STR("0"), &(struct kap_explain){ .why.at_ns = INT64_MAX }, NULL, NULL, &j, NULL),
            KAP_OK);
        kap_engine_free(e);
        blank(explained[i].p, "\"bytes\":");
        blank(explained[i].p, "\"cpu_ns\":");
    }
    assert_non_null(strstr(explained[0].p, "\"times\":"));
    assert_string_equal(explained[1].p, explained[0].p);
    for (size_t i = 0; i < KAP_COUNT(explained); i++)
        kap_buf_done(&explained[i]);
}

TEST(a_failing_task_stops_at_the_same_point)
{
    char *want[TASKS_MAX], *got[TASKS_MAX];
    for (size_t k = 0; k <= KAP_COUNT(settings); k++) {
        struct kap_engine *e = make(k ? settings[k - 1] : plain);
        start(e, 0, "s|eval(lambda: \"v\").as('x')|gather(200000)", KAP_STR(""));
        start(e, 1, "s|eval(lambda: \"v\").as('x')|gather()", KAP_STR(""));
        feed(e, 0, LINES);
        KAP_AUTO_FREE char *error = kap_engine_task_error(e, KAP_STR("0"));
        assert_string_equal(error, "gather3: time 200000 has come");
        assert_true(kap_engine_is_executing(e, KAP_STR("1")));
        kap_engine_free(e);
        take_gathered(k ? got : want);
        if (k)
            compare(want, got, "failing");
    }
    drop(want);
}

TEST(a_memory_budget_ends_the_task_alone)
{
    for (size_t k = 0; k < KAP_COUNT(settings); k++) {
        struct setting how = settings[k];
        how.task_bytes = 150000;
        struct kap_engine *e = make(how);
        start(e, 0, "s|window().periodCount(1000000).everyCount(1000000)|mean('v')|gather()", KAP_STR(""));
        start(e, 1, "s|eval(lambda: \"v\").as('x')|gather()", KAP_STR(""));
        for (int i = 0; i < 20 && kap_engine_is_executing(e, KAP_STR("0")); i++)
            feed(e, i * LINES, (i + 1) * LINES);
        KAP_AUTO_FREE char *error = kap_engine_task_error(e, KAP_STR("0"));
        assert_non_null(strstr(error, "window2: the task holds 30"));
        assert_non_null(strstr(error, "more than twice its memory budget of 150000"));
        assert_true(kap_engine_is_executing(e, KAP_STR("1")));
        kap_engine_free(e);
        for (size_t i = 0; i < TASKS_MAX; i++)
            kap_buf_done(&gathered[i]);
    }
}

/* --- groups without data --- */

static _Atomic int64_t hours;

static int64_t read_hours(void *ctx)
{
    return (atomic_load(&hours) + 1) * KAP_HOUR;
}

static struct kap_engine *make_aging(unsigned workers, int64_t forget_ns)
{
    static const struct kap_clock clock = { read_hours, read_hours, NULL };
    static struct kap_services services;
    struct kap_engine *e;
    services = kap_services_none;
    services.clock = &clock;
    const struct kap_engine_options options = { .workers = workers, .clock = &clock, .services = &services };
    forget_groups_ns = forget_ns;
    assert_int_equal(kap_engine_new(&options, &e, NULL), KAP_OK);
    return e;
}

/* Hosts first .. last - 1 send two points every six hours. */
static void live(struct kap_engine *e, int first, int last, int for_hours)
{
    for (int passed = 0; passed < for_hours; passed += 6) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        for (int i = 0; i < 2 * (last - first); i++)
            kap_buf_addf(&b, "m,host=h%d v=1 %lld\n", first + i / 2, (long long)read_hours(NULL) + i % 2);
        const struct kap_write w = { .db = KAP_STR("db"), .rp = KAP_STR("rp"), .body = kap_buf_str(&b) };
        assert_int_equal(kap_engine_write(e, &w, NULL, NULL), KAP_OK);
        for (int round = 0; round < 4; round++) { /* The first two process the points, the others the time. */
            atomic_fetch_add(&hours, round == 2 ? 6 : 0);
            kap_engine_drain(e);
        }
    }
}

/* The most groups that a node has. */
static int64_t groups_of(struct kap_engine *e, size_t task, int64_t *ret_silent)
{
    struct kap_task_stats st;
    struct kap_graph *graph;
    char id[8];
    int64_t most = 0;
    assert_int_equal(kap_engine_task_stats(e, id_of(task, id), &st, &graph, NULL), KAP_OK);
    for (size_t i = 0; i < st.n; i++)
        most = KAP_MAX(most, st.nodes[i].working_cardinality);
    *ret_silent = st.silent_groups;
    kap_task_stats_done(&st);
    kap_graph_unref(graph);
    return most;
}

TEST(silent_groups_are_deleted)
{
    static const char *const keeping[] = {
        "s|window().period(1h).every(1h)|mean('v')|httpOut('x')",
        "s|derivative('v')|stateCount(lambda: TRUE)",
        "stream|from().measurement('m')|groupBy('host')|window().periodCount(100).everyCount(100)",
        "s|join(s|where(lambda: FALSE)).as('a', 'b')|cumulativeSum('a.v')",
        "s|max('v')|join(s|min('v')).as('a', 'b')|httpOut('x')",
        "s|union(s|difference('v'))|cumulativeSum('v')",
    };
    for (unsigned workers = 1; workers <= 4; workers += 3) {
        struct kap_engine *e = make_aging(workers, 48 * KAP_HOUR);
        int64_t silent;
        for (size_t i = 0; i < KAP_COUNT(keeping); i++)
            start(e, i, keeping[i], KAP_STR(""));
        live(e, 0, HOSTS, 12);
        live(e, 0, 20, 42);
        for (size_t i = 0; i < KAP_COUNT(keeping); i++)
            assert_int_equal(groups_of(e, i, &silent), HOSTS);
        live(e, 0, 20, 12);
        for (size_t i = 0; i < KAP_COUNT(keeping); i++)
            assert_int_equal(groups_of(e, i, &silent), 20);
        live(e, 0, HOSTS, 12);
        for (size_t i = 0; i < KAP_COUNT(keeping); i++)
            assert_int_equal(groups_of(e, i, &silent), HOSTS);
        kap_engine_free(e);
    }
}

/* This node takes its points in columns. */
TEST(groups_with_points_are_never_deleted)
{
    struct kap_engine *e = make_aging(1, 48 * KAP_HOUR);
    int64_t silent;
    start(e, 0, "s|derivative('v')", KAP_STR(""));
    for (int passed = 0; passed < 120; passed += 6) {
        live(e, 0, 20, 6);
        assert_int_equal(groups_of(e, 0, &silent), 20);
    }
    kap_engine_free(e);
}

TEST(a_suspension_deletes_no_groups)
{
    struct kap_engine *e = make_aging(1, 48 * KAP_HOUR);
    int64_t silent;
    start(e, 0, "s|derivative('v')", KAP_STR(""));
    live(e, 0, 20, 6);
    atomic_fetch_add(&hours, 100);
    live(e, 0, 1, 6);
    assert_int_equal(groups_of(e, 0, &silent), 20);
    kap_engine_free(e);
}

TEST(a_task_whose_groups_only_grow_is_reported)
{
    struct kap_engine *e = make_aging(2, 0);
    int64_t silent;
    start(e, 0, "s|window().period(1h).every(1h)", KAP_STR(""));
    live(e, 0, 1100, 6);
    live(e, 0, 10, 60); /* The others may return. */
    assert_int_equal(groups_of(e, 0, &silent), 1100);
    assert_int_equal(silent, 0);
    live(e, 2000, 2200, 6);
    assert_int_equal(groups_of(e, 0, &silent), 1300);
    assert_int_equal(silent, 1090);
    live(e, 0, 1100, 6);
    assert_int_equal(groups_of(e, 0, &silent), 1300);
    assert_int_equal(silent, 0);
    kap_engine_free(e);
}

int main(void)
{
    size_t n = 0;
    for (; kap_node_types[n] && n + 2 < KAP_COUNT(all_nodes); n++)
        all_nodes[n] = kap_node_types[n];
    all_nodes[n] = &gather_type;
    return run_all_tests(NULL, NULL);
}
