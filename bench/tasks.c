/* What tasks cost, in process and without a network: TICKscript tasks on the engine, fed with line protocol.
 * Every figure is checked against the counts of the nodes.
 *
 *     tasks [million points [workload]]
 *     tasks site FILE              the sample of the site of Telegraf hosts that bench/check writes
 *     tasks trace [seconds]        what `kapacitor trace` adds, in parts of a second with and without it in turn
 */
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "stream/engine/engine.h"
#include "stream/runtime/offline_runner.h"
#include "stream/engine/trace.h"
#include "stream/nodes/nodes.h"
#include "lang/tick/tick.h"

#include <inttypes.h>
#include <malloc.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { LINES = 5000, HOSTS = 1000 };

static void fail(const char *why)
{
    fprintf(stderr, "tasks: %s\n", why);
    exit(1);
}

static double cpu_s(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &ts);
    return (double)ts.tv_sec + (double)ts.tv_nsec * 1e-9;
}

/* Exact 32ths, written without printf, so that instruction counts show the engine. */
static void add_value(struct kap_buf *b, int64_t n)
{
    const int64_t fraction = n % 32 * 3125;
    kap_number_i64(b, n / 32);
    kap_buf_addc(b, '.');
    for (int64_t unit = 10000; unit > 1 && fraction < unit; unit /= 10)
        kap_buf_addc(b, '0');
    kap_number_i64(b, fraction);
}

static void make_body(struct kap_buf *b, int64_t first, int64_t hosts)
{
    kap_buf_reset(b);
    for (int64_t n = first; n < first + LINES; n++) {
        kap_buf_adds(b, "cpu,dc=dc");
        kap_number_i64(b, n % 4);
        kap_buf_adds(b, ",host=host");
        kap_number_i64(b, 10000000 + n % hosts);
        kap_buf_adds(b, " value=");
        add_value(b, n % 4096);
        kap_buf_adds(b, ",aux=");
        kap_number_i64(b, n % 100);
        kap_buf_adds(b, "i ");
        kap_number_i64(b, 1500000000 + n / hosts);
        kap_buf_addc(b, '\n');
    }
}

/* A clock that moves on by five milliseconds for each body, which is about what one takes: what is written anew at
 * intervals is so as often as in life, and the same work is done in each run. */
static int64_t bench_ns = INT64_C(1700000000000000000);
static int64_t bench_clock_ns(void *ctx)
{
    return bench_ns;
}
static const struct kap_clock bench_clock = { bench_clock_ns, bench_clock_ns, NULL };

static const struct kap_handler_type *const no_handlers[] = { NULL };
static struct kap_registry registry = { kap_node_types, no_handlers };

static void start(struct kap_engine *e, const char *id, const char *script)
{
    const struct kap_dbrp dbrp = { KAP_STR("db"), KAP_STR("rp") };
    struct kap_tick_script *s;
    struct kap_graph *g = NULL;
    struct kap_error err;
    const struct kap_tick_options opts = { .registry = &registry };
    if (kap_tick_parse(kap_str(script), &s, &err) != KAP_OK || kap_tick_eval(s, &opts, &g, NULL, NULL, &err) != KAP_OK)
        fail(err.msg);
    const struct kap_task_options t = { .id = kap_str(id), .graph = g, .dbrps = &dbrp, .ndbrps = 1 };
    if (kap_engine_start(e, &t, &err) != KAP_OK)
        fail(err.msg);
    kap_graph_unref(g);
    kap_tick_script_free(s);
}

/* What the task's node has collected. */
static int64_t collected(struct kap_engine *e, const char *id, const char *kind)
{
    struct kap_task_stats st;
    struct kap_graph *g;
    struct kap_error err;
    if (kap_engine_task_stats(e, kap_str(id), &st, &g, &err) != KAP_OK)
        fail(err.msg);
    int64_t n = -1;
    for (size_t i = 0; i < st.n; i++)
        if (strcmp(st.nodes[i].node->type->kind, kind) == 0)
            n = st.nodes[i].collected;
    kap_task_stats_done(&st);
    kap_graph_unref(g);
    return n;
}

struct workload {
    const char *name, *script;
    int tasks;        /* of them, %HOST% in the script counts up */
    const char *last; /* kind of the node that is asked at the end */
    int64_t (*want)(int64_t points);
    int64_t hosts; /* 0: HOSTS */
};

static int64_t all(int64_t points)
{
    return points;
}

/* Where aux is 3 or more, but for the first of each host, which has no rate yet. */
static int64_t rates(int64_t points)
{
    int64_t n = 0;
    for (int64_t i = 0; i < points; i++)
        n += i % 100 >= 3;
    return n - (HOSTS - HOSTS / 100 * 3);
}

static int64_t of_one_host(int64_t points)
{
    return points / HOSTS;
}

/* A point per host and second, windows of a minute every ten seconds, anchored at the first point. */
static int64_t windows(int64_t points)
{
    return (points / HOSTS - 1) / 10 * HOSTS;
}

static const struct workload workloads[] = {
    { "from().groupBy(host)", "stream|from().measurement('cpu').groupBy('host')|sample(1000000)", 1, "sample", all },
    { "where on a field",
      "stream|from().measurement('cpu').groupBy('host')|where(lambda: \"value\" >= 0.0)|sample(1000000)", 1, "sample",
      all },
    { "two evals",
      "stream|from().measurement('cpu').groupBy('host')|eval(lambda: \"value\" * 1.8 + "
      "32.0).as('f').keep('f')"
      "|eval(lambda: sqrt(\"f\") + 1.0).as('g')|sample(1000000)",
      1, "sample", all },
    { "window, mean",
      "stream|from().measurement('cpu').groupBy('host')|window().period(1m).every(10s)|mean('value')|sample("
      "1000000)",
      1, "sample", windows },
    { "alert on a threshold",
      "stream|from().measurement('cpu').groupBy('host')|alert().id('{{ index .Tags \"host\" }}')"
      ".message('{{ .ID }} is {{ .Level }}').crit(lambda: \"value\" > 1000.0).stateChangesOnly()",
      1, "alert", all },
    { "eval chain",
      "stream|from().measurement('cpu').groupBy('host')|eval(lambda: \"value\" * 1.8 + 32.0, lambda: abs(\"value\" - "
      "50.0), lambda: sqrt(\"away\") + pow(\"value\" / 100.0, 2.0), lambda: if(\"aux\" % 2 == 0, \"warm\", \"warm\" + "
      "\"score\")).as('warm', 'away', 'score', 'pick').keep('aux', 'warm', 'away', 'score', 'pick')"
      "|where(lambda: \"aux\" >= 3 AND \"pick\" > 0.0)|derivative('pick').unit(1s).as('rate')"
      "|eval(lambda: count()).as('n').keep('rate', 'n', 'score')|httpOut('last')",
      1, "http_out", rates },
    { "join",
      "var s = stream|from().measurement('cpu').groupBy('host') var a = s|where(lambda: \"aux\" % 2 == 0) "
      "var b = s|where(lambda: \"aux\" % 2 == 0) a|join(b).as('a', 'b').tolerance(1s)"
      "|eval(lambda: \"a.value\" / \"b.value\").as('ratio')|sample(1000000)",
      1, "join", all },
    { "500 tasks, one host each",
      "stream|from().measurement('cpu').where(lambda: \"host\" == 'host1%07d')|sample(1000000)", 500, "sample",
      of_one_host },
    { "10,000 tasks, one host each",
      "stream|from().measurement('cpu').where(lambda: \"host\" == 'host1%07d')|sample(1000000)", 10000, "sample",
      of_one_host },
    { "where, 1,000,000 series",
      "stream|from().measurement('cpu').groupBy('host')|where(lambda: \"value\" >= 0.0)"
      "|sample(1000000)",
      1, "sample", all, 1000000 },
    { "alert, 1,000,000 series",
      "stream|from().measurement('cpu').groupBy('host')|alert().id('{{ index .Tags \"host\" }}')"
      ".message('{{ .ID }} is {{ .Level }}').crit(lambda: \"value\" > 1000.0).stateChangesOnly()",
      1, "alert", all, 1000000 },
};

static size_t resident_bytes(void)
{
    size_t pages = 0, resident = 0;
    FILE *f = fopen("/proc/self/statm", "r");
    if (!f || fscanf(f, "%zu %zu", &pages, &resident) != 2) /* NOLINT(cert-err34-c) */
        fail("cannot read /proc/self/statm");
    fclose(f);
    return resident * (size_t)sysconf(_SC_PAGESIZE);
}

/* So that httpOut does its work. */
static void publish(void *ctx, struct kap_str task, struct kap_str endpoint, struct kap_str json, bool ok)
{
    if (!ok)
        fail("a result that JSON cannot show");
}

static struct kap_engine *new_engine(struct kap_services *services, const struct kap_clock *clock)
{
    *services = kap_services_none;
    services->clock = clock;
    services->publish = publish;
    const struct kap_engine_options opts = { .services = services, .clock = clock };
    struct kap_engine *e;
    struct kap_error err;
    if (kap_engine_new(&opts, &e, &err) != KAP_OK)
        fail(err.msg);
    return e;
}

/* The processor time of working the body off. */
static double feed(struct kap_engine *e, const struct kap_buf *body)
{
    struct kap_error err;
    const double before = cpu_s();
    const struct kap_write in = { KAP_STR("db"), KAP_STR("rp"), KAP_STR("s"), kap_buf_str(body) };
    if (kap_engine_write(e, &in, NULL, &err) != KAP_OK)
        fail(err.msg);
    kap_engine_drain(e);
    return cpu_s() - before;
}

static void run(const struct workload *w, int bodies)
{
    const int64_t hosts = w->hosts ? w->hosts : HOSTS;
    bodies = (int)KAP_MAX(bodies, 3 * hosts / LINES);
    const int first = w->hosts ? (int)(hosts / LINES) : 0; /* the cost of points of series that are known */
    malloc_trim(0);                                        /* nothing that the one before has left behind counts */
    const size_t before_bytes = resident_bytes();
    struct kap_services services;
    struct kap_engine *e = new_engine(&services, &bench_clock);
    const double begun = cpu_s();
    for (int i = 0; i < w->tasks; i++) {
        char id[16], script[512];
        snprintf(id, sizeof id, "t%d", i);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
        snprintf(script, sizeof script, w->script, i % HOSTS);
#pragma GCC diagnostic pop
        start(e, id, script);
    }
    const double started = cpu_s();
    struct kap_buf body = { 0 };
    double cpu = 0;
    for (int i = 0; i < bodies; i++) {
        make_body(&body, (int64_t)i * LINES, hosts);
        bench_ns += 5000000;
        const double took = feed(e, &body);
        cpu += i >= first ? took : 0;
    }
    const int64_t points = (int64_t)bodies * LINES, timed = (int64_t)(bodies - first) * LINES;
    for (int i = 0; i < w->tasks; i += KAP_MAX(w->tasks / 10, 1)) {
        char id[16];
        snprintf(id, sizeof id, "t%d", i);
        const int64_t got = collected(e, id, w->last), want = w->want(points);
        if (got != want) {
            fprintf(stderr, "tasks: %s: task %s has %" PRId64 " messages at its end, %" PRId64 " expected\n", w->name,
                    id, got, want);
            exit(1);
        }
    }
    printf("%-30s %7.1f ns per point  %6.3f CPU s per million   start %.1f us per task\n", w->name,
           cpu / (double)timed * 1e9, cpu / (double)timed * 1e6, (started - begun) / w->tasks * 1e6);
    if (w->hosts)
        printf("%-30s %7.1f bytes per series, all in\n", "", (double)(resident_bytes() - before_bytes) / (double)hosts);
    kap_buf_done(&body);
    kap_engine_free(e);
}

static void traced_line(void *ctx, struct kap_str line)
{
    ++*(int *)ctx;
}

static void trace_ended(void *ctx)
{
}

/* Each pair of parts gives a ratio; their order alternates, so that whatever else the machine does falls on both. */
static void compare_traced(double seconds)
{
    enum { BODIES = 50, PAIRS_MAX = 10000 };
    const struct workload *w = workloads;
    while (strcmp(w->name, "eval chain") != 0)
        w++;
    struct kap_services services;
    struct kap_engine *e = new_engine(&services, &kap_clock_system);
    struct kap_buf body = { 0 };
    struct kap_error err;
    int lines = 0, pairs = 0;
    const struct kap_trace_options opt = { .line = traced_line, .end = trace_ended, .ctx = &lines };
    double sum = 0, squares = 0, cpu[2] = { 0 };
    start(e, "t", w->script);
    for (int64_t i = 0; cpu[0] + cpu[1] < seconds && pairs < PAIRS_MAX; pairs++) {
        double part[2] = { 0 };
        for (int k = 0; k < 2; k++) {
            const int traced = (pairs + k) % 2;
            struct kap_trace *trace = NULL;
            if (traced && kap_engine_trace(e, KAP_STR("t"), &opt, &trace, &err) != KAP_OK)
                fail(err.msg);
            for (int b = 0; b < BODIES; b++, i++) {
                make_body(&body, i * LINES, HOSTS);
                part[traced] += feed(e, &body);
            }
            kap_engine_untrace(e, KAP_STR("t"), trace);
            cpu[traced] += part[traced];
        }
        const double more = part[1] / part[0] - 1;
        sum += more;
        squares += more * more;
    }
    const double mean = sum / pairs, error = sqrt((squares / pairs - mean * mean) / KAP_MAX(pairs - 1, 1));
    if (lines < pairs)
        fail("fewer points were traced than there were parts");
    printf("trace of \"%s\": %+.2f %% (standard error %.2f) over %d pairs, %.1f points a CPU second followed\n",
           w->name, mean * 100, error * 100, pairs, lines / cpu[1]);
    kap_buf_done(&body);
    kap_engine_free(e);
}

static void count_alert(void *count, struct kap_event *ev)
{
    ++*(int64_t *)count;
}

/* Each record of the file is a letter, a text and a NUL. T: a task's script. C: the clock in seconds. W: a write.
 * A: the number of alerts that must have been raised. */
static void run_site(const char *path)
{
    int64_t alerts = 0, expected = -1;
    struct kap_services services = kap_services_none;
    services.ctx = &alerts;
    services.clock = &bench_clock;
    services.alert_collect = count_alert;
    const struct kap_engine_options opts = { .workers = 1, .services = &services, .clock = &bench_clock };
    struct kap_engine *e;
    struct kap_error err;
    FILE *file = fopen(path, "r");
    if (!file)
        fail("cannot open the sample");
    if (kap_engine_new(&opts, &e, &err) != KAP_OK)
        fail(err.msg);
    char *record = NULL, id[32];
    for (size_t i = 0, size = 0; getdelim(&record, &size, '\0', file) > 1; i++) {
        const struct kap_write w = { KAP_STR("db"), KAP_STR("rp"), KAP_STR("n"), kap_str(record + 1) };
        snprintf(id, sizeof id, "t%zu", i);
        if (record[0] == 'T')
            start(e, id, record + 1);
        else if (record[0] == 'C')
            bench_ns = strtoll(record + 1, NULL, 10) * KAP_S;
        else if (record[0] == 'A')
            expected = strtoll(record + 1, NULL, 10);
        else if (kap_engine_write(e, &w, NULL, &err) != KAP_OK)
            fail(err.msg);
        kap_engine_drain(e);
    }
    free(record);
    fclose(file);
    kap_engine_free(e);
    printf("site: %" PRId64 " alerts of %" PRId64 ", %.3f CPU s\n", alerts, expected, cpu_s());
    if (alerts != expected)
        fail("the site has not raised the alerts of its planted problems");
}

int main(int argc, char **argv)
{
    if (argc == 3 && strcmp(argv[1], "site") == 0) {
        run_site(argv[2]);
        return 0;
    }
    if (argc > 1 && strcmp(argv[1], "trace") == 0) {
        compare_traced(argc > 2 ? strtod(argv[2], NULL) : 10);
        return 0;
    }
    const int bodies = KAP_MAX((int)((argc > 1 ? strtod(argv[1], NULL) : 1) * 1e6 / LINES), 10);
    for (size_t i = 0; i < KAP_COUNT(workloads); i++)
        if (argc <= 2 || strcmp(argv[2], workloads[i].name) == 0)
            run(&workloads[i], bodies);
    return 0;
}
