/* Replaying a day: a recording of 1,000 series with a point every 10 s, through a task that finds the mean of each hour
 * and raises alerts; the means are checked.
 *
 *     replay [series [points of each]]
 */
#include "base/memory/mem.h"
#include "stream/engine/engine.h"
#include "stream/runtime/offline_runner.h"
#include "net/influxdb/influxdb.h"
#include "stream/nodes/nodes.h"
#include "tasks/offline/replay/recording.h"
#include "tasks/offline/replay/replay.h"
#include "tasks/task.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define STEP_NS (10 * INT64_C(1000000000))
#define START_NS (INT64_C(1577836800) * 1000000000) /* 2020-01-01T00:00:00Z */
#define AN_HOUR 360                                 /* steps */

static void fail(const char *why)
{
    fprintf(stderr, "replay: %s\n", why);
    exit(1);
}

#define MUST(call) \
    do { \
        if ((call) != KAP_OK) \
            fail(err.msg); \
    } while (0)

static double now_s(void)
{
    struct timespec ts;
    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (double)ts.tv_sec + (double)ts.tv_nsec * 1e-9;
}

/* Whole numbers, so that sums are exact. */
static double value_of(int64_t series, int64_t step)
{
    return (double)((series * 7 + step * 13) % 100);
}

static void write_recording(const char *path, int64_t series, int64_t steps)
{
    struct kap_srpl_writer *w;
    struct kap_error err;
    MUST(kap_srpl_create(path, &w, &err));
    const struct kap_tags **tags = KAP_ARRAY(const struct kap_tags *, (size_t)series);
    for (int64_t i = 0; i < series; i++) {
        KAP_AUTO_FREE char *host = kap_asprintf("host%05" PRId64, i);
        tags[i] = kap_tags_new(&(struct kap_tag){ kap_sym_c("host"), kap_str(host) }, 1);
    }
    for (int64_t k = 0; k < steps; k++) {
        for (int64_t i = 0; i < series; i++) {
            const struct kap_field field = { kap_sym_c("usage"), kap_value_f(value_of(i, k)) };
            const struct kap_point p = { .time_ns = START_NS + k * STEP_NS,
                                         .db = kap_sym_c("telegraf"),
                                         .rp = kap_sym_c("autogen"),
                                         .name = kap_sym_c("cpu"),
                                         .tags = tags[i],
                                         .fields = &field,
                                         .nfields = 1 };
            MUST(kap_srpl_write(w, &p, &err));
        }
    }
    MUST(kap_srpl_finish(w, &err));
    for (int64_t i = 0; i < series; i++)
        kap_tags_unref(tags[i]);
    kap_free((void *)tags);
}

/* --- what the task writes: the means --- */

static struct {
    double sum;
    int64_t rows;
} found;

static enum kap_status take_lines(void *ctx, const struct kap_influxdb_lines *w, struct kap_error *err)
{
    for (const char *at = w->lines.p; (at = strstr(at, "mean=")) != NULL; found.rows++) {
        char *end;
        found.sum += strtod(at + 5, &end);
        at = end;
    }
    return KAP_OK;
}

/* An hour's window is sent by the first point after it. */
static void check(int64_t series, int64_t steps)
{
    double sum = 0;
    int64_t rows = 0;
    for (int64_t i = 0; i < series; i++) {
        for (int64_t hour = 1; hour * AN_HOUR < steps; hour++, rows++) {
            double total = 0;
            for (int64_t k = (hour - 1) * AN_HOUR; k < hour * AN_HOUR; k++)
                total += value_of(i, k);
            sum += total / AN_HOUR;
        }
    }
    if (found.rows != rows || sum - found.sum > 1e-3 || found.sum - sum > 1e-3) {
        fprintf(stderr, "replay: %" PRId64 " means with the sum %.3f, wanted %" PRId64 " with %.3f\n", found.rows,
                found.sum, rows, sum);
        exit(1);
    }
}

static const char script[] =
    "{\"id\":\"t\",\"type\":\"stream\",\"dbrps\":[{\"db\":\"telegraf\",\"rp\":\"autogen\"}],\"script\":\""
    "stream|from().measurement('cpu').groupBy('host')|window().period(1h).every(1h).align()|mean('usage')"
    "|influxDBOut().database('d')\"}";

static void replay(struct kap_replays *replays, const char *id)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_replay_request rq = {
        .id = kap_str(id), .task = KAP_STR("t"), .recording = KAP_STR("day"), .recording_time = true
    };
    struct kap_replay rep;
    struct kap_error err;
    MUST(kap_replay_start(replays, &rq, arena, &rep, &err));
    while (rep.status == KAP_RUN_RUNNING) {
        nanosleep(&(const struct timespec){ .tv_nsec = 5000000 }, NULL);
        MUST(kap_replay_get(replays, rep.id, arena, &rep, &err));
    }
    if (rep.status != KAP_RUN_FINISHED)
        fail(kap_arena_str(arena, rep.error).p);
}

int main(int argc, char **argv)
{
    static const struct kap_handler_type *const none[] = { NULL };
    static const struct kap_registry registry = { kap_node_types, none };
    const int64_t series = argc > 1 ? strtoll(argv[1], NULL, 10) : 1000;
    const int64_t steps = argc > 2 ? strtoll(argv[2], NULL, 10) : 8640;
    char dir[] = "/tmp/bench-replay-XXXXXX";
    if (!mkdtemp(dir))
        fail("no folder below /tmp");
    KAP_AUTO_FREE char *path = kap_asprintf("%s/day.srpl", dir);
    const double began = now_s();
    write_recording(path, series, steps);
    const double written = now_s();
    const double points = (double)(series * steps);
    printf("recording %.2f million points        %6.2f s   %.0f ns per point\n", points / 1e6, written - began,
           (written - began) / points * 1e9);

    struct kap_error err;
    struct kap_services services = kap_services_none;
    services.clock = &kap_clock_system;
    services.influxdb_write = take_lines;
    struct kap_definitions *definitions = kap_definitions_memory_new();
    struct kap_engine *engine;
    struct kap_tasks *tasks;
    struct kap_replays *replays;
    struct kap_buf out = { 0 };
    const struct kap_engine_options eo = { .workers = 1, .services = &services };
    MUST(kap_engine_new(&eo, &engine, &err));
    const struct kap_tasks_options to = {
        .definitions = definitions, .engine = engine, .registry = &registry, .clock = &kap_clock_system
    };
    MUST(kap_tasks_new(&to, &tasks, &err));
    MUST(kap_task_create(tasks, kap_str(script), true, &out, &err));
    struct kap_influxdb *influxdb = kap_influxdb_new(NULL, 0);
    const struct kap_replays_options ro = { .engine = engine,
                                            .tasks = tasks,
                                            .influxdb = influxdb,
                                            .services = &services,
                                            .clock = &kap_clock_system,
                                            .dir = dir,
                                            .data_dir = dir };
    MUST(kap_replays_new(&ro, &replays, &err));
    const double ready = now_s();
    replay(replays, "a");
    const double replayed = now_s();
    check(series, steps);
    printf("replaying them, means per hour       %6.2f s   %.0f ns per point\n", replayed - ready,
           (replayed - ready) / points * 1e9);

    kap_replays_free(replays);
    kap_tasks_free(tasks);
    kap_engine_free(engine);
    kap_influxdb_free(influxdb);
    kap_definitions_memory_free(definitions);
    kap_buf_done(&out);
    KAP_AUTO_FREE char *remove_all = kap_asprintf("rm -r %s", dir);
    return system(remove_all) != 0 || replayed - ready >= 10.0; /* NOLINT(cert-env33-c) */
}
