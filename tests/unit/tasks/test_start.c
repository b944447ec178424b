/* A slow start of a task delays no other one: its sideload() waits for a server that answers only when the test
 * lets it. */
#include "test.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "stream/engine/engine.h"
#include "stream/engine/recovery.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/offline_runner.h"
#include "stream/runtime/stats.h"
#include "tasks/internal.h"

#include <semaphore.h>
#include <unistd.h>

enum { WAITED_S = 60 };

static const struct kap_handler_type *const no_handlers[] = { NULL };
static const struct kap_registry registry = { .nodes = kap_node_types, .handlers = no_handlers };

struct server {
    struct kap_definitions *definitions;
    struct kap_services services;
    struct kap_engine *engine;
    struct kap_tasks *tasks;
    bool placed;
    size_t task_bytes; /* 0: no limit */
    sem_t answers;
};

static void slow_http(void *ctx, const struct kap_http_request *rq, struct kap_http_reply *ret, struct kap_arena *arena)
{
    struct server *s = ctx;
    while (sem_wait(&s->answers) != 0)
        continue;
    *ret = (struct kap_http_reply){ .status = 200, .body = KAP_STR("{\"a\": {\"x\": 5}}") };
}

static bool is_placed(void *ctx, struct kap_str id)
{
    return ((struct server *)ctx)->placed;
}

static int64_t wall(void *ctx)
{
    return kap_clock_wall(&kap_clock_system);
}

/* The clock stands: a task that has failed is not started again. */
static int64_t mono(void *ctx)
{
    return KAP_S;
}
static const struct kap_clock clock_of_test = { wall, mono, NULL };

static void open_tasks(struct server *s, bool placed)
{
    struct kap_error err;
    s->placed = placed;
    s->services = kap_services_none;
    s->services.clock = &kap_clock_system;
    s->services.http = slow_http;
    s->services.ctx = s;
    const struct kap_engine_options options = { .workers = 1,
                                                .services = &s->services,
                                                .limits = { .task_bytes = s->task_bytes } };
    OK(kap_engine_new(&options, &s->engine, &err), &err);
    const struct kap_tasks_options opt = { .definitions = s->definitions,
                                           .engine = s->engine,
                                           .registry = &registry,
                                           .clock = &clock_of_test,
                                           .is_placed = is_placed,
                                           .cluster_ctx = s };
    OK(kap_tasks_new(&opt, &s->tasks, &err), &err);
    kap_tasks_start(s->tasks);
}

static void close_tasks(struct server *s)
{
    assert_true(kap_tasks_free(s->tasks));
    kap_engine_free(s->engine);
}

static void create(struct server *s, const char *id, const char *nodes)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    KAP_AUTO_FREE char *body = kap_asprintf(
        "{\"id\": \"%s\", \"status\": \"enabled\", \"dbrps\": [{\"db\": \"d\", \"rp\": \"r\"}], "
        "\"script\": \"stream|from()%s|log()\"}",
        id, nodes);
    OK(kap_task_create(s->tasks, kap_str(body), true, &out, &err), &err);
}

#define SLOW "|sideload().source('http://silent').order('a').field('x', 1)"

/* Two tasks are stored, then the server starts. */
static struct server *start_with_a_slow_task(size_t task_bytes)
{
    struct server *s = KAP_NEW(struct server);
    kap_log_set_level(KAP_LOG_OFF);
    s->definitions = kap_definitions_memory_new();
    s->task_bytes = task_bytes;
    sem_init(&s->answers, 0, 0);
    open_tasks(s, false);
    create(s, "a_slow", task_bytes ? SLOW "|window().period(10s).every(10s)" : SLOW);
    create(s, "good", "");
    close_tasks(s);
    open_tasks(s, true);
    return s;
}

static bool is_starting(struct server *s)
{
    return kap_tasks_has_background_start(s->tasks, KAP_STR("a_slow")) ||
           kap_tasks_has_background_start(s->tasks, KAP_STR("good"));
}

static void wait_for_starts(struct server *s)
{
    for (int i = 0; i < WAITED_S * 100 && is_starting(s); i++)
        usleep(10000);
    assert_false(is_starting(s));
}

static void finish(struct server *s)
{
    wait_for_starts(s);
    close_tasks(s);
    kap_definitions_memory_free(s->definitions);
    sem_destroy(&s->answers);
    kap_free(s);
}

static void write_point(struct server *s)
{
    struct kap_error err;
    const struct kap_write w = { .db = KAP_STR("d"), .rp = KAP_STR("r"), .body = KAP_STR("m v=1 1\n") };
    OK(kap_engine_write(s->engine, &w, NULL, &err), &err);
}

static int64_t collected(struct server *s, const char *id)
{
    struct kap_task_stats st;
    struct kap_graph *graph;
    kap_engine_drain(s->engine);
    if (kap_engine_task_stats(s->engine, kap_str(id), &st, &graph, NULL) != KAP_OK)
        return -1;
    const int64_t n = st.nodes[st.n - 1].collected;
    kap_task_stats_done(&st);
    kap_graph_unref(graph);
    return n;
}

static bool shows(struct server *s, const char *id, const char *text)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(kap_task_show(s->tasks, kap_str(id), &(struct kap_task_view){ 0 }, &out, &err), &err);
    return strstr(out.p, text) != NULL;
}

static void wait_until_it_runs(struct server *s, const char *id)
{
    for (int i = 0; i < WAITED_S * 100 && !kap_engine_is_executing(s->engine, kap_str(id)); i++)
        usleep(10000);
    assert_true(kap_engine_is_executing(s->engine, kap_str(id)));
}

TEST(a_slow_start_is_set_aside_and_misses_nothing)
{
    struct server *s = start_with_a_slow_task(0);
    assert_false(kap_engine_is_executing(s->engine, KAP_STR("a_slow")));
    assert_true(shows(s, "a_slow", "it is still starting"));
    wait_until_it_runs(s, "good"); /* on a busy machine it may have been set aside as well */
    write_point(s);
    assert_int_equal(collected(s, "good"), 1);
    sem_post(&s->answers);
    wait_until_it_runs(s, "a_slow");
    assert_int_equal(collected(s, "a_slow"), 1);
    wait_for_starts(s);
    assert_false(shows(s, "a_slow", "it is still starting"));
    write_point(s);
    assert_int_equal(collected(s, "a_slow"), 2);
    finish(s);
}

TEST(it_can_be_deleted_meanwhile)
{
    struct server *s = start_with_a_slow_task(0);
    struct kap_error err;
    OK(kap_task_delete(s->tasks, KAP_STR("a_slow"), &err), &err);
    assert_false(kap_task_exists(s->tasks, KAP_STR("a_slow")));
    create(s, "another", "");
    wait_until_it_runs(s, "another");
    sem_post(&s->answers); /* the start ends, and gives up */
    finish(s);
}

TEST(it_can_be_disabled_meanwhile)
{
    struct server *s = start_with_a_slow_task(0);
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(kap_task_update(s->tasks, KAP_STR("a_slow"), KAP_STR("{\"status\": \"disabled\"}"), true, &out, &err), &err);
    sem_post(&s->answers);
    wait_for_starts(s);
    kap_lock(&s->tasks->change_lock); /* the start ends with it */
    kap_unlock(&s->tasks->change_lock);
    assert_false(shows(s, "a_slow", "it is still starting"));
    finish(s);
}

TEST(it_can_be_defined_anew_meanwhile)
{
    struct server *s = start_with_a_slow_task(0);
    struct kap_error err;
    OK(kap_task_delete(s->tasks, KAP_STR("a_slow"), &err), &err);
    sem_post(&s->answers);
    create(s, "a_slow", "");
    wait_until_it_runs(s, "a_slow");
    write_point(s);
    assert_int_equal(collected(s, "a_slow"), 1);
    finish(s);
}

TEST(it_may_fail_with_the_input_that_was_held)
{
    struct server *s = start_with_a_slow_task(1);
    write_point(s);
    sem_post(&s->answers);
    wait_for_starts(s);
    assert_true(kap_engine_await_task(s->engine, KAP_STR("a_slow"), WAITED_S * KAP_S));
    assert_false(kap_engine_is_executing(s->engine, KAP_STR("a_slow")));
    assert_true(shows(s, "a_slow", "more than twice its memory budget"));
    finish(s);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
