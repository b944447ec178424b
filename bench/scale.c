/* How cost grows: with tasks that are defined and with tasks that match, and what more workers gain. In process, fed
 * from memory; what the nodes have seen is checked.
 *
 *     scale [million points]
 */
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "stream/engine/engine.h"
#include "stream/runtime/offline_runner.h"
#include "stream/nodes/nodes.h"
#include "lang/tick/tick.h"

#include <dirent.h>
#include <inttypes.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { LINES = 5000, HOSTS = 10, ROUNDS = 3 };

static void fail(const char *why)
{
    fprintf(stderr, "scale: %s\n", why);
    exit(1);
}

static double seconds(clockid_t clock)
{
    struct timespec ts;
    clock_gettime(clock, &ts);
    return (double)ts.tv_sec + (double)ts.tv_nsec * 1e-9;
}

/* Processor time of the thread that used most of it since `before` was read. This is the shortest time that more
 * workers can reach, whatever else the machine does. Threads are identified by their position in the list, which is
 * constant while none are created or end. */
enum { THREADS_MAX = 16 };
static double busiest_s(double *before, bool begin)
{
    double most = 0;
    size_t i = 0;
    DIR *d = opendir("/proc/self/task");
    for (const struct dirent *e; d && i < THREADS_MAX && (e = readdir(d));) {
        char path[300];
        unsigned long long ns = 0;
        snprintf(path, sizeof path, "/proc/self/task/%s/schedstat", e->d_name);
        FILE *f = e->d_name[0] == '.' ? NULL : fopen(path, "r");
        if (!f)
            continue;
        if (fscanf(f, "%llu", &ns) != 1) /* NOLINT(cert-err34-c) */
            fail("cannot read schedstat");
        fclose(f);
        const double now = (double)ns * 1e-9;
        if (begin)
            before[i] = now;
        most = KAP_MAX(most, now - before[i]);
        i++;
    }
    if (d)
        closedir(d);
    return most;
}

static struct kap_engine *make(unsigned workers)
{
    static struct kap_services services;
    services = kap_services_none;
    services.clock = &kap_clock_system;
    struct kap_engine *e;
    struct kap_error err;
    if (kap_engine_new(&(struct kap_engine_options){ .workers = workers, .services = &services }, &e, &err) != KAP_OK)
        fail(err.msg);
    return e;
}

static void start(struct kap_engine *e, int number, const char *script)
{
    static const struct kap_handler_type *const none[] = { NULL };
    static const struct kap_registry registry = { kap_node_types, none };
    const struct kap_dbrp dbrp = { KAP_STR("db"), KAP_STR("rp") };
    struct kap_tick_script *s;
    struct kap_graph *g = NULL;
    struct kap_error err;
    char id[16];
    snprintf(id, sizeof id, "t%d", number);
    if (kap_tick_parse(kap_str(script), &s, &err) != KAP_OK ||
        kap_tick_eval(s, &(struct kap_tick_options){ .registry = &registry }, &g, NULL, NULL, &err) != KAP_OK)
        fail(err.msg);
    const struct kap_task_options t = { .id = kap_str(id), .graph = g, .dbrps = &dbrp, .ndbrps = 1 };
    if (kap_engine_start(e, &t, &err) != KAP_OK)
        fail(err.msg);
    kap_graph_unref(g);
    kap_tick_script_free(s);
}

/* Points that the last node of the task has collected. */
static int64_t collected(struct kap_engine *e, int number)
{
    struct kap_task_stats st;
    struct kap_graph *g;
    struct kap_error err;
    char id[16];
    snprintf(id, sizeof id, "t%d", number);
    if (kap_engine_task_stats(e, kap_str(id), &st, &g, &err) != KAP_OK)
        fail(err.msg);
    const int64_t n = st.nodes[st.n - 1].collected;
    kap_task_stats_done(&st);
    kap_graph_unref(g);
    return n;
}

static double parsing_s;

static struct kap_input *body(struct kap_engine *e, int64_t first, int hosts)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    for (int64_t n = first; n < first + LINES; n++) {
        kap_buf_addf(&b, "cpu,dc=dc%d,host=host%d value=", (int)(n % 4), (int)(n % hosts));
        kap_number_i64(&b, n % 4096);
        kap_buf_addf(&b, ".5,aux=%di %" PRId64 "\n", (int)(n % 100), 1500000000 + n / hosts);
    }
    struct kap_input *in;
    size_t points;
    struct kap_error err;
    const struct kap_write w = { KAP_STR("db"), KAP_STR("rp"), KAP_STR("s"), kap_buf_str(&b) };
    const double before = seconds(CLOCK_THREAD_CPUTIME_ID);
    if (kap_engine_parse(e, &w, &in, &points, &err) != KAP_OK)
        fail(err.msg);
    parsing_s += seconds(CLOCK_THREAD_CPUTIME_ID) - before;
    return in;
}

/* Seconds for the work on all inputs, which were parsed before. */
struct took {
    double clock, cpu, busiest;
};

static void room_made(void *ctx)
{
    sem_post(ctx);
}

static void submit(struct kap_engine *e, struct kap_input *in, sem_t *room)
{
    while (!kap_engine_submit(e, in, room_made, room))
        while (sem_wait(room) != 0)
            continue;
}

/* `beside`: an engine that does the same at the same time, or NULL. */
static struct took work(struct kap_engine *e, struct kap_engine *beside, int bodies, int hosts)
{
    sem_t room;
    sem_init(&room, 0, 0);
    struct kap_input **in = KAP_ARRAY(struct kap_input *, 2 * bodies);
    for (int i = 0; i < bodies; i++) {
        in[2 * i] = body(e, (int64_t)i * LINES, hosts);
        in[2 * i + 1] = beside ? body(beside, (int64_t)i * LINES, hosts) : NULL;
    }
    double threads[THREADS_MAX];
    (void)busiest_s(threads, true);
    const double clock = seconds(CLOCK_MONOTONIC), cpu = seconds(CLOCK_PROCESS_CPUTIME_ID);
    for (int i = 0; i < bodies; i++) {
        submit(e, in[2 * i], &room);
        if (beside)
            submit(beside, in[2 * i + 1], &room);
    }
    kap_engine_drain(e);
    if (beside)
        kap_engine_drain(beside);
    sem_destroy(&room);
    kap_free((void *)in);
    return (struct took){ seconds(CLOCK_MONOTONIC) - clock, seconds(CLOCK_PROCESS_CPUTIME_ID) - cpu,
                          busiest_s(threads, false) };
}

/* Each figure of the best of some rounds. */
static struct took best_work(struct kap_engine *e, int bodies, int hosts)
{
    struct took best = work(e, NULL, bodies, hosts);
    for (int round = 1; round < ROUNDS; round++) {
        const struct took t = work(e, NULL, bodies, hosts);
        best = (struct took){ KAP_MIN(best.clock, t.clock), KAP_MIN(best.cpu, t.cpu),
                              KAP_MIN(best.busiest, t.busiest) };
    }
    return best;
}

static void defined(int tasks, int bodies)
{
    struct kap_engine *e = make(1);
    const double begun = seconds(CLOCK_MONOTONIC);
    for (int i = 0; i < tasks; i++) {
        char script[200];
        snprintf(script, sizeof script,
                 "stream|from().measurement('cpu').where(lambda: \"host\" == 'host%d')|sample(1000000)", i);
        start(e, i, script);
    }
    const double started = seconds(CLOCK_MONOTONIC) - begun;
    (void)work(e, NULL, 1, HOSTS); /* routes are made */
    const double best = best_work(e, bodies, HOSTS).cpu;
    const int64_t points = ((int64_t)ROUNDS * bodies + 1) * LINES;
    if (collected(e, 0) != points / HOSTS || (tasks > HOSTS && collected(e, HOSTS) != 0))
        fail("a task has not seen its points");
    printf("%6d tasks, one matches a point   %6.1f ns per point behind the parser   started in %.2f s\n", tasks,
           best / ((double)bodies * LINES) * 1e9, started);
    kap_engine_free(e);
}

struct crowd { /* an engine with tasks that all want all points */
    struct kap_engine *e;
    int tasks;
};

static struct crowd crowd_new(unsigned workers, const char *script, int tasks, int hosts)
{
    struct crowd c = { make(workers), tasks };
    for (int i = 0; i < tasks; i++)
        start(c.e, i, script);
    (void)work(c.e, NULL, 1, hosts);
    return c;
}

static void crowd_free(struct crowd *c)
{
    const int64_t seen = collected(c->e, 0);
    for (int i = 1; i < c->tasks; i++)
        if (collected(c->e, i) != seen)
            fail("tasks have seen different points");
    kap_engine_free(c->e);
}

static int by_value(const void *a, const void *b)
{
    const double x = *(const double *)a, y = *(const double *)b;
    return x < y ? -1 : x > y;
}

static double median(double *v, int n)
{
    qsort(v, (size_t)n, sizeof *v, by_value);
    return v[n / 2];
}

/* The gain of a second worker: by the clock, and by the processor time of the busiest thread. The possible gain is
 * what the second processor of the machine adds, which is less than a whole one if both share parts. Two
 * independent engines measure it. All take turns, as the speed of shared machines changes by the minute: the median
 * of the ratios of neighbouring runs counts. */
static void two_workers(const char *script, int tasks, int hosts, int bodies)
{
    enum { ROWS = 9 };
    const double per_point = 1e9 / ((double)bodies * LINES);
    double clock[ROWS], possible[ROWS], busiest[ROWS], cpu[ROWS], ns[ROWS];
    struct crowd one = crowd_new(1, script, tasks, hosts), beside = crowd_new(1, script, tasks, hosts),
                 two = crowd_new(2, script, tasks, hosts);
    double parse = 0;
    for (int i = 0; i < ROWS; i++) {
        parsing_s = 0;
        const struct took a = work(one.e, NULL, bodies, hosts), b = work(two.e, NULL, bodies, hosts);
        parse += parsing_s * per_point / (2 * ROWS);
        const struct took both = work(one.e, beside.e, bodies, hosts);
        clock[i] = a.clock / b.clock;
        possible[i] = 2 * a.clock / both.clock;
        busiest[i] = a.busiest / b.busiest;
        cpu[i] = b.cpu / a.cpu;
        ns[i] = a.cpu * per_point;
    }
    crowd_free(&one);
    crowd_free(&beside);
    crowd_free(&two);
    printf("%6d task%s %4d groups each   one worker %.0f ns per point (parse %.0f); two are %.2f times as fast by the "
           "clock (two servers: %.2f), %.2f by the busiest thread, for %.2f times the processor time\n",
           tasks, tasks == 1 ? ", " : "s,", hosts, median(ns, ROWS), parse, median(clock, ROWS), median(possible, ROWS),
           median(busiest, ROWS), median(cpu, ROWS));
}

static const char light[] =
    "stream|from().measurement('cpu').groupBy('host')|eval(lambda: \"value\" * 1.8 + 32.0, lambda: sqrt(\"warm\") + "
    "pow(\"value\" / 100.0, 2.0)).as('warm', 'score').keep()|where(lambda: \"score\" > 0.0)"
    "|window().period(10s).every(5s)|mean('score')";

int main(int argc, char **argv)
{
    const int bodies = KAP_MAX((int)((argc > 1 ? strtod(argv[1], NULL) : 1) * 1e6 / LINES), 2);
    for (int tasks = 10; tasks <= 10000; tasks *= 10)
        defined(tasks, bodies);
    two_workers(light, 16, HOSTS, KAP_MAX(bodies / 10, 2));
    return 0;
}
