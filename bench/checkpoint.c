/* The effect of a checkpoint on the data plane, in process: a task with a window over many groups is saved while
 * points continue to arrive. Shows the size of the state, the total duration, and the longest pause of the worker.
 * Exits with 1 when the processor time of the snapshot in that pause exceeds the limit. The saved state is loaded
 * again, and must be complete.
 *
 *     checkpoint [groups [points a group [limit ms]]] */
#include "base/memory/mem.h"
#include "stream/engine/engine.h"
#include "stream/runtime/offline_runner.h"
#include "stream/nodes/nodes.h"
#include "lang/tick/tick.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { LINES = 5000 };

static const char script[] =
    "stream|from().measurement('cpu').groupBy('host')|window().period(30m).every(5m)|mean('value')|sample(1000000)";

static int64_t ngroups, npoints;
static _Atomic bool saved;

static void fail(const char *why)
{
    fprintf(stderr, "checkpoint: %s\n", why);
    exit(1);
}

static double wall_s(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (double)ts.tv_sec + (double)ts.tv_nsec * 1e-9;
}

static struct kap_graph *graph(void)
{
    static const struct kap_handler_type *const none[] = { NULL };
    static const struct kap_registry registry = { kap_node_types, none };
    const struct kap_tick_options opts = { .registry = &registry, .type = KAP_TASK_STREAM };
    struct kap_tick_script *s;
    struct kap_graph *g = NULL;
    struct kap_error err;
    if (kap_tick_parse(kap_str(script), &s, &err) != KAP_OK || kap_tick_eval(s, &opts, &g, NULL, NULL, &err) != KAP_OK)
        fail(err.msg);
    kap_tick_script_free(s);
    return g;
}

static void start(struct kap_engine *e, struct kap_graph *g, struct kap_str snapshot)
{
    const struct kap_dbrp dbrp = { KAP_STR("db"), KAP_STR("rp") };
    const struct kap_task_options t = {
        .id = KAP_STR("t"), .graph = g, .dbrps = &dbrp, .ndbrps = 1, .snapshot = snapshot
    };
    struct kap_error err;
    if (kap_engine_start(e, &t, &err) != KAP_OK)
        fail(err.msg);
}

/* Points from number `first` on: a point per host every ten seconds. */
static void write_lines(struct kap_engine *e, int64_t first, int64_t n)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_error err;
    for (int64_t i = first; i < first + n; i++)
        kap_buf_addf(&b, "cpu,host=host%06d value=%.4f %" PRId64 "\n", (int)(i % ngroups), (double)(i % 4096) / 32,
                     1500000000 + i / ngroups * 10);
    const struct kap_write w = {
        .db = KAP_STR("db"), .rp = KAP_STR("rp"), .precision = KAP_STR("s"), .body = kap_buf_str(&b)
    };
    if (kap_engine_write(e, &w, NULL, &err) != KAP_OK)
        fail(err.msg);
}

static void *write_on(void *engine)
{
    for (int64_t at = ngroups * npoints; !atomic_load(&saved); at += LINES)
        write_lines(engine, at, LINES);
    return NULL;
}

static int64_t window_bytes(struct kap_engine *e)
{
    struct kap_task_stats st;
    struct kap_graph *g;
    struct kap_error err;
    if (kap_engine_task_stats(e, KAP_STR("t"), &st, &g, &err) != KAP_OK)
        fail(err.msg);
    const int64_t bytes = st.bytes;
    kap_task_stats_done(&st);
    kap_graph_unref(g);
    return bytes;
}

static double arg(int argc, char **argv, int i, double otherwise)
{
    return argc > i ? strtod(argv[i], NULL) : otherwise;
}

int main(int argc, char **argv)
{
    ngroups = (int64_t)arg(argc, argv, 1, 100000);
    npoints = (int64_t)arg(argc, argv, 2, 180);
    const double limit_ms = arg(argc, argv, 3, 5);
    struct kap_services services = kap_services_none;
    services.clock = &kap_clock_system;
    struct kap_graph *g = graph();
    const struct kap_engine_options opts = { .workers = 1, .services = &services };
    struct kap_engine *e = NULL, *again = NULL;
    struct kap_error err;
    if (kap_engine_new(&opts, &e, &err) != KAP_OK)
        fail(err.msg);
    start(e, g, KAP_STR(""));
    for (int64_t at = 0; at < ngroups * npoints; at += LINES)
        write_lines(e, at, LINES);
    kap_engine_drain(e);
    const int64_t held = window_bytes(e);

    pthread_t writer;
    if (pthread_create(&writer, NULL, write_on, e) != 0)
        fail("no thread");
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    const double start_s = wall_s();
    if (kap_engine_task_save(e, KAP_STR("t"), &state, &err) != KAP_OK)
        fail(err.msg);
    const double took_s = wall_s() - start_s;
    atomic_store(&saved, true);
    pthread_join(writer, NULL);
    struct kap_engine_stats st;
    kap_engine_stats(e, &st);
    kap_engine_free(e);

    if (kap_engine_new(&opts, &again, &err) != KAP_OK)
        fail(err.msg);
    start(again, g, kap_buf_str(&state));
    const int64_t back = window_bytes(again);
    kap_engine_free(again);
    kap_graph_unref(g);
    const double pause_ms = (double)st.save_pause_max_ns * 1e-6, worked_ms = (double)st.save_cpu_max_ns * 1e-6;
    printf("%" PRId64 " groups with %" PRId64 " points: %" PRId64 " bytes held, %" PRId64 " after a restart; snapshot "
           "of %zu bytes in %.2f s; longest pause %.2f ms, of which %.2f ms are the snapshot's\n",
           ngroups, npoints, held, back, state.n, took_s, pause_ms, worked_ms);
    if (back < held - held / 20)
        fail("not all of it came back");
    return worked_ms > limit_ms;
}
