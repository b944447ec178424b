/* Input that is equal per group gives output that is equal per group, byte for byte: however the groups are
 * mixed, cut into writes and spread over writers, on any number of workers. */
#include "soak.h"
#include "base/containers/map.h"
#include "stream/engine/engine.h"
#include "stream/nodes/script.h"

#include <pthread.h>
#include <unistd.h>

static char sideload_script[200]; /* knows the folder with the values */

/* Each is a task of its own below "s" (measurement m) and "t" (measurement k), by group. NaNs come from roots
 * and logarithms of negative numbers. union() is not among them, see below. */
static const char *const all_scripts[] = {
    "s|window().period(7u).every(3u).align()|gather()",
    "s|window().period(10u).every(10u).fillPeriod()|mean('v')|gather()",
    "s|window().periodCount(5).everyCount(2)|percentile('v', 60.0)|gather()",
    "s|eval(lambda: sqrt(\"v\" - "
    "5.0)).as('r').keep()|window().periodCount(6).everyCount(3)|spread('r')|gather()",
    "s|eval(lambda: sqrt(\"v\" - "
    "5.0)).as('r').keep()|window().periodCount(6).everyCount(3)|max('r')|gather()",
    "s|eval(lambda: log(\"v\" - "
    "5.0)).as('r').keep()|window().periodCount(6).everyCount(3)|median('r')|gather()",
    "s|eval(lambda: log(\"v\" - 5.0)).as('r').keep()|window().periodCount(6).everyCount(3)|top(3, "
    "'r')|gather()",
    "s|window().periodCount(4).everyCount(4)|stddev('v')|gather()",
    "s|window().periodCount(9).everyCount(4)|mode('i')|gather()",
    "s|window().periodCount(9).everyCount(4)|where(lambda: FALSE)|count('v')|gather()",
    "s|window().periodCount(5).everyCount(5)|bottom(2, 'v', 'h')|gather()",
    "s|window().periodCount(12).everyCount(6)|holtWinters('v', 3, 0, 2u)|gather()",
    "s|derivative('v').unit(1u).nonNegative()|gather()",
    "s|eval(lambda: sqrt(\"v\" - 5.0)).as('r')|difference('r')|gather()",
    "s|movingAverage('v', 4)|gather()",
    "s|cumulativeSum('v')|gather()",
    "s|elapsed('v', 1u)|gather()",
    "s|distinct('s')|gather()",
    "s|changeDetect('s', 'i')|gather()",
    "s|sample(3)|gather()",
    "s|shift(5u)|gather()",
    "s|stateDuration(lambda: \"v\" > 5.0).unit(1u)|gather()",
    "s|stateCount(lambda: sigma(\"v\") > 0.5)|gather()",
    "s|eval(lambda: spread(\"v\"), lambda: count()).as('x', 'y').keep()|gather()",
    "s|default().field('v', 3.5).tag('h', 'none')|delete().field('z')|gather()",
    "s|join(t).as('a', 'b').fill('null').tolerance(2u)|gather()",
    "s|join(t).as('a', 'b').fill(0.0)|gather()",
    "s|combine(lambda: \"v\" > 5.0, lambda: TRUE).as('l', 'r').tolerance(4u)|gather()",
    "s|flatten().on('h').tolerance(4u)|gather()",
    "s|window().period(4u).every(4u)|trickle()|last('v')|gather()",
    "s|alert().topic('t').warn(lambda: \"v\" > 5.0).crit(lambda: \"v\" > 10.0).critReset(lambda: \"v\" < 3.0)"
    ".stateChangesOnly().levelTag('l').durationField('d')|gather()",
    "s|alert().topic('t').crit(lambda: \"v\" > 7.0).flapping(0.2, 0.5).history(6)|gather()",
    "s|window().periodCount(5).everyCount(3)|alert().topic('t').all().info(lambda: \"v\" > 3.0)|gather()",
    sideload_script,
};

/* What happens when time has passed by the clock; see IN_PHASES. */
static const char *const clocked_scripts[] = {
    "s|barrier().idle(60u)|window().period(20u).every(10u)|mean('v')|gather()",
    "s|barrier().period(50u)|stateCount(lambda: \"v\" > 5.0)|gather()",
    "s|barrier().idle(60u).delete(TRUE)|cumulativeSum('v')|gather()",
    "s|stats(50u).align()|gather()",
    "s|deadman(33.0, 100u).topic('t')|gather()",
};

/* union() merges by time over all groups together, as in the reference: a parent that is ahead in one group lets
 * messages of others pass. A queue for each group would hold back for ever what only one parent has of a group. So how
 * groups are mixed does show where times go back; where the input is in the order of time as a whole it does not. */
static const char *const union_scripts[] = {
    "s|union(t)|gather()",
    "s|union(t).rename('u')|window().periodCount(7).everyCount(3)|mean('v')|gather()",
    "s|eval(lambda: \"v\" * 2.0).as('v')|union(t)|difference('v')|gather()",
};

enum { GROUPS = 6, POINTS = 200, PHASES = 4, WRITERS_MAX = 3, TASKS = KAP_COUNT(all_scripts) };

/* Of the input's times. */
enum order {
    ANY_ORDER,
    IN_ORDER,  /* the i-th lines of all groups have one time, later than those before */
    IN_PHASES, /* in parts, with a pause in the data and by the clock after each */
};
#define DATA_PAUSE_NS 80000
#define CLOCK_PAUSE_NS 100000

/* The clock of tasks stands, except for these pauses. */
static _Atomic int64_t now_ns;
static int64_t read_clock(void *ctx)
{
    return now_ns;
}
static const struct kap_clock task_clock = { read_clock, read_clock, NULL };

/* Of the present run. */
static const char *const *scripts = all_scripts;
static size_t nscripts = TASKS;

/* --- what comes out, by task and group; and the alerts, likewise --- */

static pthread_mutex_t gathered_lock = PTHREAD_MUTEX_INITIALIZER;
static struct kap_map *gathered; /* struct kap_buf by "TASK GROUP" */

static struct kap_buf *buf_for(struct kap_str task, const char *what, struct kap_str group)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_addf(&key, "%.*s %s%.*s", KAP_STR_ARG(task), what, KAP_STR_ARG(group));
    pthread_mutex_lock(&gathered_lock);
    struct kap_buf *b = (struct kap_buf *)kap_map_get(gathered, kap_buf_str(&key));
    if (!b) {
        b = KAP_NEW(struct kap_buf);
        kap_map_put(gathered, kap_buf_str(&key), b);
    }
    pthread_mutex_unlock(&gathered_lock);
    return b;
}

static struct kap_buf *buf_of(struct kap_node *n, const struct kap_group *g)
{
    return buf_for(kap_node_task(n), "", kap_group_id(g));
}

static void alerted(void *ctx, struct kap_event *ev)
{
    struct kap_buf *b = buf_for(ev->task, "alerts ", ev->group);
    struct kap_json j;
    kap_json_init(&j, b, false);
    kap_event_json(ev, &j);
    kap_buf_addc(b, '\n');
}

static void put_value(struct kap_buf *b, const struct kap_value *v)
{
    switch (v->type) {
    case KAP_FLOAT: kap_buf_addf(b, " %a", v->f); return;
    case KAP_STRING: kap_buf_addf(b, " '%.*s'", KAP_STR_ARG(v->s)); return;
    case KAP_BOOL: kap_buf_adds(b, v->b ? " true" : " false"); return;
    case KAP_MISSING: kap_buf_adds(b, " -"); return;
    default: kap_buf_addf(b, " %lldi", (long long)v->i);
    }
}

/* For the lines that advance time at the end of a run: their output is not compared. */
#define LAST_NS 1000000000

static void put_point(struct kap_node *n, const char *what, const struct kap_point *p)
{
    if (p->time_ns >= LAST_NS)
        return;
    struct kap_buf *b = buf_of(n, p->group);
    struct kap_row *row = kap_row_from_point(p);
    kap_buf_addf(b, "%s %.*s", what, KAP_STR_ARG(kap_sym_str(p->name)));
    for (uint32_t i = 0; i < p->tags->n; i++)
        kap_buf_addf(b, ",%.*s=%.*s", KAP_STR_ARG(kap_sym_str(p->tags->v[i].key)), KAP_STR_ARG(p->tags->v[i].val));
    for (size_t i = 0; i < row->ncolumns; i++) {
        kap_buf_addf(b, " %.*s", KAP_STR_ARG(row->columns[i]));
        put_value(b, &row->values[i]);
    }
    kap_buf_addc(b, '\n');
    kap_row_free(row);
}

static void point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    put_point(n, "point", p);
}

static void batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    put_point(n, "  in batch", p);
}

static void begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    kap_buf_addf(buf_of(n, b->group), "begin %.*s %lld\n", KAP_STR_ARG(kap_sym_str(b->name)), (long long)b->time_ns);
}

static void end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    kap_buf_adds(buf_of(n, b->group), "end\n");
}

static void barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    kap_buf_addf(buf_of(n, b->group), "barrier %lld\n", (long long)b->time_ns);
}

static bool delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *g, int in)
{
    kap_buf_adds(buf_of(n, g), "deleted\n");
    return true;
}

static const struct kap_node_run gather_run = { .point = point,
                                                .begin = begin,
                                                .batch_point = batch_point,
                                                .end = end,
                                                .barrier = barrier,
                                                .delete_group = delete_group };
static const struct kap_node_type gather_type = {
    .name = "gather", .kind = "gather", .wants = KAP_EDGE_ANY, .provides = KAP_EDGE_SAME, .run = &gather_run
};

static const struct kap_node_type *all_nodes[100];
static const struct kap_registry registry = { .nodes = all_nodes };

/* --- what goes in --- */

struct lines { /* of one group, in their order */
    char *v[POINTS];
};

static void make_lines(struct lines *l, char group, uint64_t seed, enum order order)
{
    struct kap_random r;
    int64_t t_ns = 10000;
    kap_random_seed(&r, seed * 100 + (uint64_t)group);
    for (int i = 0; i < POINTS; i++) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        const uint64_t dice = kap_random_below(&r, 10);
        t_ns += order == IN_ORDER ? 1000
                : dice < 2        ? 0
                : dice < 9        ? (int64_t)kap_random_below(&r, 3000)
                                  : -(int64_t)kap_random_below(&r, 2000);
        if (order == IN_PHASES && i && i % (POINTS / PHASES) == 0)
            t_ns += DATA_PAUSE_NS;
        kap_buf_addf(&b, "%s,g=%c", kap_random_below(&r, 3) ? "m" : "k", group);
        if (kap_random_below(&r, 5))
            kap_buf_addf(&b, ",h=%c", (char)('x' + kap_random_below(&r, 2)));
        kap_buf_addf(&b, kap_random_below(&r, 15) ? " v=%g" : " z=%g", (double)kap_random_below(&r, 100) / 7);
        if (kap_random_below(&r, 6))
            kap_buf_addf(&b, ",i=%di", (int)kap_random_below(&r, 4));
        if (kap_random_below(&r, 6))
            kap_buf_addf(&b, ",s=\"%c\"", (char)('p' + kap_random_below(&r, 3)));
        kap_buf_addf(&b, " %lld\n", (long long)t_ns);
        l->v[i] = kap_buf_take(&b);
    }
}

struct writer {
    struct kap_engine *e;
    const struct lines *groups;
    int first, step; /* its groups: first, first + step, .. */
    int from, to;    /* of their lines */
    uint64_t seed;
    bool in_order;
    pthread_t thread;
};

static void *feed(void *arg)
{
    const struct writer *w = (const struct writer *)arg;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    int at[GROUPS], left = 0;
    struct kap_random r;
    kap_random_seed(&r, w->seed);
    for (int g = 0; g < GROUPS; g++)
        at[g] = w->from;
    for (int g = w->first; g < GROUPS; g += w->step)
        left += w->to - w->from;
    while (left) {
        const int g = w->first + w->step * (int)kap_random_below(&r, (uint64_t)((GROUPS - 1 - w->first) / w->step + 1));
        bool behind = false; /* another group has not come so far */
        for (int k = 0; w->in_order && k < GROUPS; k++)
            behind |= at[k] < at[g];
        if (at[g] == w->to || behind)
            continue;
        kap_buf_adds(&b, w->groups[g].v[at[g]++]);
        if (--left && kap_random_below(&r, 20))
            continue;
        const struct kap_write body = {
            .db = KAP_STR("db"), .rp = KAP_STR("rp"), .precision = KAP_STR("n"), .body = kap_buf_str(&b)
        };
        struct kap_error err;
        size_t n;
        if (kap_engine_write(w->e, &body, &n, &err) != KAP_OK) {
            print_error("%s\n", err.msg);
            abort();
        }
        kap_buf_reset(&b);
    }
    return NULL;
}

/* --- runs --- */

static void start(struct kap_engine *e, size_t i)
{
    static const struct kap_dbrp dbrp = { { "db", 2 }, { "rp", 2 } };
    KAP_AUTO_FREE char *id = kap_asprintf("task%zu", i);
    KAP_AUTO_FREE char *text = kap_asprintf(
        "var s = stream|from().measurement('m').groupBy('g')\n"
        "%s\n%s\n",
        strstr(scripts[i], "(t)") ? "var t = stream|from().measurement('k').groupBy('g')" : "", scripts[i]);
    struct kap_tick_script *s;
    struct kap_graph *g = NULL;
    struct kap_error err;
    const struct kap_tick_options opt = { .registry = &registry, .type = KAP_TASK_STREAM };
    if (kap_tick_parse(kap_str(text), &s, &err) != KAP_OK || kap_tick_eval(s, &opt, &g, NULL, NULL, &err) != KAP_OK)
        fail_msg("%s\n%s", text, err.msg);
    kap_tick_script_free(s);
    const struct kap_task_options task = { .id = kap_str(id), .graph = g, .dbrps = &dbrp, .ndbrps = 1 };
    if (kap_engine_start(e, &task, &err) != KAP_OK)
        fail_msg("%s\n%s", text, err.msg);
    kap_graph_unref(g);
}

static void write_part(struct kap_engine *e, const struct lines *groups, int part, int parts, int nwriters,
                       uint64_t seed, bool in_order)
{
    struct writer writers[WRITERS_MAX];
    for (int i = 0; i < nwriters; i++) {
        writers[i] = (struct writer){ .e = e,
                                      .groups = groups,
                                      .first = i,
                                      .step = nwriters,
                                      .from = part * POINTS / parts,
                                      .to = (part + 1) * POINTS / parts,
                                      .seed = seed * WRITERS_MAX + (uint64_t)i,
                                      .in_order = in_order };
        assert_int_equal(pthread_create(&writers[i].thread, NULL, feed, &writers[i]), 0);
    }
    for (int i = 0; i < nwriters; i++)
        pthread_join(writers[i].thread, NULL);
}

static void write_last(struct kap_engine *e)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_error err;
    kap_buf_addf(&b, "m,g=a v=1 %d\nk,g=a v=1 %d\n", LAST_NS, LAST_NS);
    const struct kap_write body = {
        .db = KAP_STR("db"), .rp = KAP_STR("rp"), .precision = KAP_STR("n"), .body = kap_buf_str(&b)
    };
    assert_int_equal(kap_engine_write(e, &body, NULL, &err), KAP_OK);
}

/* All that came is worked off before, and all that is due is done after it. */
static void pass_time(struct kap_engine *e)
{
    kap_engine_drain(e);
    now_ns += CLOCK_PAUSE_NS;
    kap_engine_drain(e); /* the workers wake up.. */
    kap_engine_drain(e); /* ..and have looked at their timers */
}

static struct kap_map *run(const struct lines *groups, unsigned workers, int nwriters, uint64_t seed, enum order order)
{
    struct kap_services services = kap_services_none;
    services.clock = &task_clock;
    services.alert_collect = alerted;
    services.hostname = services.server_id = services.cluster_id = KAP_STR("here");
    const struct kap_engine_options options = { .workers = workers, .clock = &task_clock, .services = &services };
    const int parts = order == IN_PHASES ? PHASES : 1;
    struct kap_engine *e;
    struct kap_error err;
    now_ns = 10000;
    gathered = kap_map_new();
    if (kap_engine_new(&options, &e, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    for (size_t i = 0; i < nscripts; i++)
        start(e, i);
    for (int part = 0; part < parts; part++) {
        write_part(e, groups, part, parts, nwriters, seed, order == IN_ORDER);
        if (parts > 1)
            pass_time(e);
    }
    if (scripts == union_scripts) /* it holds back what is of no single group */
        write_last(e);
    for (size_t i = 0; i < nscripts; i++) {
        KAP_AUTO_FREE char *id = kap_asprintf("task%zu", i);
        assert_int_equal(kap_engine_stop(e, kap_str(id), true, &err), KAP_OK);
    }
    kap_engine_free(e);
    return KAP_STEAL(gathered);
}

static void compare(const struct kap_map *want, const struct kap_map *got, const char *how)
{
    size_t i = 0;
    struct kap_str key;
    void *value;
    while (kap_map_next(want, &i, &key, &value)) {
        const struct kap_buf *w = (const struct kap_buf *)value, *g = (const struct kap_buf *)kap_map_get(got, key);
        if (!g || !kap_str_eq(kap_buf_str(w), kap_buf_str(g)))
            fail_msg("%s: %.*s\n%s\ngot\n%s\nwant\n%s", how, KAP_STR_ARG(key), scripts[strtoul(key.p + 4, NULL, 10)],
                     g ? g->p : "nothing", w->p);
    }
    assert_int_equal(kap_map_len(got), kap_map_len(want));
}

static void gathered_free(struct kap_map *m)
{
    size_t i = 0;
    void *value;
    while (kap_map_next(m, &i, NULL, &value)) {
        kap_buf_done((struct kap_buf *)value);
        kap_free(value);
    }
    kap_map_free(m);
}

/* The same on one worker and on many. `at_least`: groups of tasks that something must come out for. */
static void run_on_many(uint64_t seed, enum order order, size_t at_least)
{
    static const struct {
        unsigned workers;
        int writers;
    } runs[] = { { 2, 1 }, { 8, 3 }, { 1, 3 }, { 2, 3 }, { 4, 3 }, { 8, 1 } };
    static struct lines groups[GROUPS];
    for (int g = 0; g < GROUPS; g++)
        make_lines(&groups[g], (char)('a' + g), seed, order);
    struct kap_map *want = run(groups, 1, 1, 1000 + seed, order);
    assert_true(kap_map_len(want) >= at_least);
    for (size_t i = 0; i < short_or_long(2, KAP_COUNT(runs)); i++) {
        KAP_AUTO_FREE char *how = kap_asprintf("seed %d, %u workers, %d writers", (int)seed, runs[i].workers,
                                               runs[i].writers);
        struct kap_map *got = run(groups, runs[i].workers, runs[i].writers, seed * 10 + i, order);
        compare(want, got, how);
        gathered_free(got);
    }
    gathered_free(want);
    for (int g = 0; g < GROUPS; g++)
        for (int i = 0; i < POINTS; i++)
            kap_free(groups[g].v[i]);
}

/* With the alerts; but in some tasks no NaN can be looked at. */
TEST(output_depends_on_the_group_alone)
{
    for (uint64_t seed = 1; seed <= short_or_long(1, 2); seed++)
        run_on_many(seed, ANY_ORDER, (size_t)(TASKS + 3 - 2) * GROUPS);
}

TEST(what_follows_the_clock_does_so_alike)
{
    scripts = clocked_scripts;
    nscripts = KAP_COUNT(clocked_scripts);
    run_on_many(3, IN_PHASES, nscripts * GROUPS);
    scripts = all_scripts;
    nscripts = TASKS;
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* The lines of each group in the order of bytes. */
static void sort_lines(struct kap_map *m)
{
    size_t i = 0;
    void *value;
    while (kap_map_next(m, &i, NULL, &value)) {
        struct kap_buf *b = value, sorted = { 0 };
        char **lines = KAP_ARRAY(char *, b->n + 1), *save = NULL;
        size_t n = 0;
        for (char *l = strtok_r(b->p, "\n", &save); l; l = strtok_r(NULL, "\n", &save))
            lines[n++] = l;
        qsort(lines, n, sizeof *lines, by_text);
        for (size_t k = 0; k < n; k++)
            kap_buf_addf(&sorted, "%s\n", lines[k]);
        kap_free(lines);
        kap_buf_done(b);
        *b = sorted;
    }
}

/* Input in the order of time: the same for each group, in the same order. Any other: the same messages. */
TEST(union_depends_on_the_order_of_time_alone)
{
    static const unsigned workers[] = { 1, 2, 4 };
    static struct lines groups[GROUPS];
    scripts = union_scripts;
    for (enum order order = ANY_ORDER; order <= IN_ORDER; order++) {
        const bool in_order = order == IN_ORDER;
        nscripts = in_order ? KAP_COUNT(union_scripts) : 1;
        for (int g = 0; g < GROUPS; g++)
            make_lines(&groups[g], (char)('a' + g), 7, order);
        struct kap_map *want = run(groups, 1, 1, 1, order);
        assert_int_equal(kap_map_len(want), nscripts * GROUPS);
        if (!in_order)
            sort_lines(want);
        for (size_t i = 0; i < 4 * KAP_COUNT(workers); i++) {
            struct kap_map *got = run(groups, workers[i % KAP_COUNT(workers)], in_order ? 1 : 3, i + 2, order);
            if (!in_order)
                sort_lines(got);
            compare(want, got, in_order ? "in the order of time" : "in any order");
            gathered_free(got);
        }
        gathered_free(want);
        for (int g = 0; g < GROUPS; g++)
            for (int i = 0; i < POINTS; i++)
                kap_free(groups[g].v[i]);
    }
    scripts = all_scripts;
    nscripts = TASKS;
}

/* --- values to load --- */

static char folder[TEMP_PATH_BYTES];
static const struct {
    const char *name, *text;
} files[] = { { "x.yml", "limit: 7.5\n" }, { "all.json", "{\"limit\": 3, \"owner\": \"all\"}" } };

static int remove_values(void **state)
{
    for (size_t i = 0; i < KAP_COUNT(files); i++) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, files[i].name);
        unlink(path);
    }
    return rmdir(folder);
}

static bool write_values(void)
{
    if (!mkdtemp(TEMP_PATH(folder, "kapacitor-sideload-XXXXXX")))
        return false;
    for (size_t i = 0; i < KAP_COUNT(files); i++) {
        KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, files[i].name);
        FILE *f = fopen(path, "w");
        if (!f || fputs(files[i].text, f) < 0 || fclose(f) != 0)
            return false;
    }
    snprintf(sideload_script, sizeof sideload_script,
             "s|sideload().source('file://%s').order('{{.h}}.yml', 'all.json').field('limit', 1.0).tag('owner', 'none')"
             "|gather()",
             folder);
    return true;
}

static int setup(void **state)
{
    if (!write_values())
        return -1;
    kap_log_set_level(KAP_LOG_OFF);
    size_t n = 0;
    for (; kap_node_types[n]; n++)
        all_nodes[n] = kap_node_types[n];
    assert_true(n + 1 < KAP_COUNT(all_nodes));
    all_nodes[n] = &gather_type;
    return 0;
}

int main(void)
{
    return run_all_tests(setup, remove_values);
}
