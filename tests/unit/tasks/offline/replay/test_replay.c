/* Recordings and replays over a real engine, without InfluxDB. */
#include "tasks/offline/replay/replay.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "stream/engine/engine.h"
#include "stream/runtime/offline_runner.h"
#include "net/influxdb/influxdb.h"
#include "stream/nodes/nodes.h"
#include "tasks/task.h"
#include "test.h"

#include <pthread.h>
#include <sqlite3.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

static const struct kap_node_type *const nodes[] = { &kap_node_stream, &kap_node_from,      &kap_node_window,
                                                     &kap_node_mean,   &kap_node_http_post, NULL };
static const struct kap_registry registry = { .nodes = nodes };

static struct {
    char dir[TEMP_PATH_BYTES];
    struct kap_definitions *definitions;
    struct kap_engine *engine;
    struct kap_tasks *tasks;
    struct kap_influxdb *influxdb;
    struct kap_services services;
    struct kap_replays *replays;
    struct kap_arena *arena;
    pthread_mutex_t lock;
    struct kap_buf posted;
} t = { .lock = PTHREAD_MUTEX_INITIALIZER };

static void keep_post(void *ctx, const struct kap_http_request *req, struct kap_http_reply *ret,
                      struct kap_arena *arena)
{
    pthread_mutex_lock(&t.lock);
    kap_buf_add(&t.posted, req->body);
    kap_buf_addc(&t.posted, '\n');
    pthread_mutex_unlock(&t.lock);
    *ret = (struct kap_http_reply){ .status = 200, .body = KAP_STR("") };
}

/* The system's clock, which a test can put forward. */
static _Atomic int64_t ahead_ns;

static int64_t wall(void *ctx)
{
    return kap_clock_wall(&kap_clock_system) + ahead_ns;
}

static int64_t mono(void *ctx)
{
    return kap_clock_mono(&kap_clock_system) + ahead_ns;
}
static const struct kap_clock clock_of_test = { wall, mono, NULL };

static void open_service(void)
{
    struct kap_error err;
    const struct kap_replays_options options = { .engine = t.engine,
                                                 .tasks = t.tasks,
                                                 .influxdb = t.influxdb,
                                                 .services = &t.services,
                                                 .clock = &clock_of_test,
                                                 .dir = t.dir,
                                                 .data_dir = t.dir };
    OK(kap_replays_new(&options, &t.replays, &err), &err);
}

static int set_up(void **state)
{
    struct kap_error err;
    TEMP_PATH(t.dir, "kap-replay-XXXXXX");
    assert_non_null(mkdtemp(t.dir));
    ahead_ns = 0;
    t.arena = kap_arena_new();
    t.services = kap_services_none;
    t.services.clock = &kap_clock_system;
    t.services.http = keep_post;
    t.definitions = kap_definitions_memory_new();
    t.influxdb = kap_influxdb_new(NULL, 0);
    const struct kap_engine_options engine = { .workers = 1, .clock = &kap_clock_system, .services = &t.services };
    OK(kap_engine_new(&engine, &t.engine, &err), &err);
    const struct kap_tasks_options tasks = {
        .definitions = t.definitions, .engine = t.engine, .registry = &registry, .clock = &kap_clock_system
    };
    OK(kap_tasks_new(&tasks, &t.tasks, &err), &err);
    open_service();
    struct kap_buf out = { 0 };
    OK(kap_task_create(t.tasks,
                       KAP_STR("{\"id\":\"t\",\"type\":\"stream\",\"dbrps\":[{\"db\":\"d\",\"rp\":\"r\"}],\"script\":\""
                               "stream|from().measurement('m').groupBy('h')|window().period(10s).every(10s)|mean('v')"
                               "|httpPost('http://x/')\"}"),
                       true, &out, &err),
       &err);
    kap_buf_done(&out);
    return 0;
}

static int tear_down(void **state)
{
    kap_replays_free(t.replays);
    kap_tasks_free(t.tasks);
    kap_engine_free(t.engine);
    kap_influxdb_free(t.influxdb);
    kap_definitions_memory_free(t.definitions);
    kap_arena_free(t.arena);
    kap_buf_done(&t.posted);
    KAP_AUTO_FREE char *remove = kap_asprintf("rm -rf %s", t.dir);
    return system(remove);
}

static struct kap_recording recorded(const char *id)
{
    struct kap_recording rec;
    struct kap_error err;
    for (;;) {
        OK(kap_recording_get(t.replays, kap_str(id), t.arena, &rec, &err), &err);
        if (rec.status != KAP_RUN_RUNNING)
            return rec;
        nanosleep(&(const struct timespec){ .tv_nsec = 5000000 }, NULL);
    }
}

static struct kap_replay replayed(const struct kap_replay_request *rq)
{
    struct kap_replay rep;
    struct kap_error err;
    OK(kap_replay_start(t.replays, rq, t.arena, &rep, &err), &err);
    while (rep.status == KAP_RUN_RUNNING) {
        nanosleep(&(const struct timespec){ .tv_nsec = 5000000 }, NULL);
        OK(kap_replay_get(t.replays, rep.id, t.arena, &rep, &err), &err);
    }
    return rep;
}

static void record_stream(const char *id)
{
    struct kap_recording rec;
    struct kap_error err;
    struct kap_buf lines = { 0 };
    const struct kap_record_request rq = {
        .kind = KAP_RECORD_STREAM, .id = kap_str(id), .task = KAP_STR("t"), .stop_ns = INT64_C(300) * 1000000000
    };
    OK(kap_recording_start(t.replays, &rq, t.arena, &rec, &err), &err);
    kap_buf_adds(&lines, "m,h=a v=1 4000000000\n"); /* from a clock that is wrong: it is not the end */
    for (int i = 0; i < 302; i++)
        kap_buf_addf(&lines, "m,h=%c v=%d.5 %d\nother v=1 %d\n", 'a' + i % 3, i, i, i);
    size_t n;
    const struct kap_write w = { KAP_STR("d"), KAP_STR("r"), KAP_STR("s"), kap_buf_str(&lines) };
    OK(kap_engine_write(t.engine, &w, &n, &err), &err);
    kap_buf_done(&lines);
    rec = recorded(id);
    STR_EQ(rec.error, "");
    assert_int_equal(rec.status, KAP_RUN_FINISHED);
    assert_true(rec.size_bytes > 100);
}

TEST_WITH(the_same_recording_gives_the_same_output, set_up, tear_down)
{
    record_stream("rec");
    struct kap_replay_request rq = {
        .kind = KAP_REPLAY_RECORDING, .task = KAP_STR("t"), .recording = KAP_STR("rec"), .recording_time = true
    };
    rq.id = KAP_STR("one");
    struct kap_replay rep = replayed(&rq);
    STR_EQ(rep.error, "");
    assert_int_equal(rep.status, KAP_RUN_FINISHED);
    assert_non_null(strstr(rep.stats.p, "\"window2\""));
    char *first = kap_buf_take(&t.posted);
    assert_non_null(strstr(first, "\"h\":\"a\""));
    rq.id = KAP_STR("two");
    rep = replayed(&rq);
    assert_int_equal(rep.status, KAP_RUN_FINISHED);
    STR_EQ(kap_buf_str(&t.posted), first);
    kap_free(first);
}

TEST_WITH(what_is_known_survives_a_restart, set_up, tear_down)
{
    record_stream("kept");
    struct kap_replay_request rq = {
        .kind = KAP_REPLAY_RECORDING, .id = KAP_STR("p"), .task = KAP_STR("t"), .recording = KAP_STR("kept")
    };
    (void)replayed(&rq);
    kap_replays_free(t.replays);
    open_service();
    struct kap_replay rep;
    struct kap_error err;
    size_t n;
    struct kap_recording *list = kap_recording_list(t.replays, KAP_STR("k*"), 0, 10, t.arena, &n);
    assert_int_equal(n, 1);
    assert_int_equal(list[0].status, KAP_RUN_FINISHED);
    OK(kap_replay_get(t.replays, KAP_STR("p"), t.arena, &rep, &err), &err);
    STR_EQ(rep.recording, "kept");
    OK(kap_recording_delete(t.replays, KAP_STR("kept"), &err), &err);
    FAILS(kap_recording_get(t.replays, KAP_STR("kept"), t.arena, &list[0], &err), &err, "no recording exists");
}

TEST_WITH(only_damaged_rows_are_dropped, set_up, tear_down)
{
    static const char *const ids[] = { "intact", "old", "changed", "cut" };
    record_stream("kept");
    for (size_t i = 0; i < KAP_COUNT(ids); i++) {
        struct kap_replay_request rq = {
            .kind = KAP_REPLAY_RECORDING, .id = kap_str(ids[i]), .task = KAP_STR("t"), .recording = KAP_STR("kept")
        };
        (void)replayed(&rq);
    }
    kap_replays_free(t.replays);
    KAP_AUTO_FREE char *path = kap_asprintf("%s/replay.db", t.dir);
    sqlite3 *db;
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db,
                                  "UPDATE meta SET json = json_remove(json, '$.sum') WHERE id = 'old';"
                                  "UPDATE meta SET json = replace(json, 'kept', 'kelp') WHERE id = 'changed';"
                                  "UPDATE meta SET json = substr(json, 2) WHERE id = 'cut'",
                                  NULL, NULL, NULL),
                     SQLITE_OK);
    sqlite3_close(db);
    open_service();
    for (size_t i = 0; i < KAP_COUNT(ids); i++) {
        struct kap_replay rep;
        assert_int_equal(kap_replay_get(t.replays, kap_str(ids[i]), t.arena, &rep, NULL) == KAP_OK, i < 2);
    }
}

TEST_WITH(a_recording_that_runs_ends_with_the_server_and_with_its_deletion, set_up, tear_down)
{
    struct kap_recording rec;
    struct kap_error err;
    struct kap_record_request rq = {
        .kind = KAP_RECORD_STREAM, .id = KAP_STR("x"), .task = KAP_STR("t"), .stop_ns = INT64_MAX
    };
    OK(kap_recording_start(t.replays, &rq, t.arena, &rec, &err), &err);
    FAILS(kap_recording_start(t.replays, &rq, t.arena, &rec, &err), &err, "recording already exists");
    OK(kap_recording_delete(t.replays, KAP_STR("x"), &err), &err);
    rq.id = KAP_STR("y");
    OK(kap_recording_start(t.replays, &rq, t.arena, &rec, &err), &err);
    kap_replays_free(t.replays);
    open_service();
    rec = recorded("y");
    assert_int_equal(rec.status, KAP_RUN_FAILED);
}

TEST_WITH(a_deleted_job_does_not_touch_the_next_one_with_its_id, set_up, tear_down)
{
    struct kap_recording rec;
    struct kap_replay rep;
    struct kap_error err;
    const struct kap_record_request endless = {
        .kind = KAP_RECORD_STREAM, .id = KAP_STR("x"), .task = KAP_STR("t"), .stop_ns = INT64_MAX
    };
    OK(kap_recording_start(t.replays, &endless, t.arena, &rec, &err), &err);
    OK(kap_recording_delete(t.replays, endless.id, &err), &err);
    record_stream("x");
    struct kap_replay_request rq = { .kind = KAP_REPLAY_RECORDING,
                                     .id = KAP_STR("x"),
                                     .task = KAP_STR("t"),
                                     .recording = KAP_STR("x"),
                                     .real_clock = true };
    OK(kap_replay_start(t.replays, &rq, t.arena, &rep, &err), &err);
    OK(kap_replay_delete(t.replays, rq.id, &err), &err);
    OK(kap_replay_start(t.replays, &rq, t.arena, &rep, &err), &err); /* this one is replaced */
    rq.real_clock = false;
    (void)replayed(&rq);
    kap_replays_free(t.replays); /* all jobs have ended */
    open_service();
    assert_int_equal(recorded("x").status, KAP_RUN_FINISHED);
    OK(kap_replay_get(t.replays, rq.id, t.arena, &rep, &err), &err);
    assert_int_equal(rep.status, KAP_RUN_FINISHED);
}

TEST_WITH(a_damaged_recording_fails_the_replay, set_up, tear_down)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/bad.srpl", t.dir);
    FILE *f = fopen(path, "w");
    fputs("d\nr\nm v=1 1\nd\nr\nbroken\n", f);
    fclose(f);
    kap_replays_free(t.replays);
    open_service(); /* finds the file */
    const struct kap_replay_request rq = {
        .kind = KAP_REPLAY_RECORDING, .id = KAP_STR("q"), .task = KAP_STR("t"), .recording = KAP_STR("bad")
    };
    const struct kap_replay rep = replayed(&rq);
    assert_int_equal(rep.status, KAP_RUN_FAILED);
    STR_EQ(rep.error, "running replay: record 2: unable to parse 'broken': missing fields");
}

TEST_WITH(a_recording_ends_though_nothing_comes, set_up, tear_down)
{
    const struct kap_record_request rq = { .kind = KAP_RECORD_STREAM,
                                           .id = KAP_STR("quiet"),
                                           .task = KAP_STR("t"),
                                           .stop_ns = kap_clock_wall(&clock_of_test) + KAP_MINUTE };
    const struct kap_replay_request again = {
        .kind = KAP_REPLAY_RECORDING, .id = KAP_STR("early"), .task = KAP_STR("t"), .recording = KAP_STR("quiet")
    };
    struct kap_recording rec;
    struct kap_error err;
    OK(kap_recording_start(t.replays, &rq, t.arena, &rec, &err), &err);
    const struct kap_replay rep = replayed(&again);
    assert_int_equal(rep.status, KAP_RUN_FAILED);
    assert_non_null(strstr(rep.error.p, "recording 'quiet' is still running"));
    ahead_ns = KAP_MINUTE + KAP_S;
    rec = recorded("quiet");
    STR_EQ(rec.error, "");
    assert_int_equal(rec.status, KAP_RUN_FINISHED);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
