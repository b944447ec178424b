/* For how long the checkpoint of a large state is postponed. */
#include "storage/dir.h"

#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "inputs/log/log.h"
#include "stream/engine/recovery.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/offline_runner.h"
#include "stream/runtime/services.h"
#include "tasks/checkpoints/checkpoint.h"
#include "tasks/internal.h"

#include <stdatomic.h>
#include <unistd.h>

/* The log is empty. Its count of points is taken to have wrapped around since the checkpoint, and its count of bytes
 * since the last round. */
static bool is_postponed(struct kap_input_log *log, int minutes, uint64_t points, uint64_t logged_bytes)
{
    struct kap_services services = { .alerts_are_stored = true };
    struct kap_tasks t = { .opt = { .clock = &kap_clock_system,
                                    .data_dir = test_dir,
                                    .checkpoint_interval_ns = KAP_MINUTE,
                                    .backfill = { .log = log, .services = &services } } };
    struct kap_round_task task = {
        .position_ns = 1,
        .change_count = 1,
        .running = { .is_replayable = true, .saved_bytes = 1 << 30, .log_at_save = kap_tasks_sample_input_log(&t) }
    };
    t.log_at_last_round.written_bytes -= logged_bytes;
    task.running.log_at_save.mono_ns -= minutes * KAP_MINUTE;
    task.running.log_at_save.points -= points;
    kap_tasks_postpone_large(&t, &task, 1);
    return task.is_postponed;
}

TEST_WITH(more_points_to_replay_allow_fewer_rounds, make_test_dir, drop_test_dir)
{
    struct kap_input_log *log;
    struct kap_error err;
    OK(kap_input_log_open(&(struct kap_input_log_options){ test_dir, 1 << 30, 0, &kap_clock_system }, &log, &err),
       &err);
    assert_true(is_postponed(log, 28, 2000000, 0));
    assert_false(is_postponed(log, 29, 2000000, 0));
    assert_true(is_postponed(log, 8, 5900000, 0));
    assert_false(is_postponed(log, 9, 3000000, 0));
    assert_false(is_postponed(log, 1, 6000000, 0));
    kap_input_log_close(log);
}

TEST_WITH(a_state_is_saved_before_its_points_take_a_quarter_of_the_log, make_test_dir, drop_test_dir)
{
    struct kap_input_log *log;
    struct kap_error err;
    OK(kap_input_log_open(&(struct kap_input_log_options){ test_dir, 1 << 30, 0, &kap_clock_system }, &log, &err),
       &err);
    assert_true(is_postponed(log, 1, 1000, 255 << 20));
    assert_false(is_postponed(log, 1, 1000, 257 << 20));
    kap_input_log_close(log);
}

/* The log is so large that only the credit decides. The state has 1 GiB. */
TEST_WITH(a_state_is_saved_when_the_log_has_earned_its_size, make_test_dir, drop_test_dir)
{
    struct kap_input_log *log;
    struct kap_error err;
    const struct kap_input_log_options options = { test_dir, UINT64_C(1) << 40, 0, &kap_clock_system };
    OK(kap_input_log_open(&options, &log, &err), &err);
    assert_true(is_postponed(log, 1, 1000, UINT64_C(3410) << 20));
    assert_false(is_postponed(log, 1, 1000, UINT64_C(3415) << 20));
    kap_input_log_close(log);
}

/* --- The first checkpoints after a crash --- */

/* An input log without points, whose readers wait while this is set. */
static _Atomic bool is_log_held;

static bool is_accepting(void *ctx, bool is_buffered)
{
    return true;
}

static bool add_points(void *ctx, int64_t time_ns, const struct kap_line_batch *points, bool is_read, bool is_buffered,
                       struct kap_str bookmark)
{
    return true;
}

static int64_t get_lost_position(void *ctx)
{
    return 0;
}

static void *open_cursor(void *ctx, const struct kap_past_selection *selection)
{
    return &is_log_held;
}

static bool read_cursor(void *cursor, int64_t until_ns, struct kap_past_entry *ret)
{
    while (is_log_held)
        usleep(1000);
    return false;
}

static void close_cursor(void *cursor)
{
}

static void create_task(struct kap_tasks *t, const char *id)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    KAP_AUTO_FREE char *body = kap_asprintf(
        "{\"id\": \"%s\", \"status\": \"enabled\", \"dbrps\": [{\"db\": \"d\", \"rp\": \"r\"}], "
        "\"script\": \"stream|from()|window().period(1h).every(1h)|log()\"}",
        id);
    OK(kap_task_create(t, kap_str(body), true, &out, &err), &err);
}

/* Starts a task in the engine that lags until the log is released. */
static void start_replaying_task(struct kap_tasks *t)
{
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, KAP_STR("other"));
    struct kap_recovery *recovery = kap_recovery_new(&(struct kap_recovery_span){ .until_ns = 2 });
    struct kap_graph *graph;
    struct kap_error err;
    OK(kap_definition_build_graph(t, def, false, &graph, NULL, NULL, &err), &err);
    const struct kap_task_options options = { .id = KAP_STR("replaying"),
                                              .graph = graph,
                                              .dbrps = def->dbrps,
                                              .ndbrps = def->ndbrps,
                                              .buffered = { .recovery = recovery, .position_ns = 1 } };
    is_log_held = true;
    OK(kap_engine_start(t->opt.engine, &options, &err), &err);
    kap_graph_unref(graph);
    kap_recovery_unref(recovery);
    kap_definition_unref(def);
}

static void await_checkpoint(const char *id)
{
    for (int i = 0; i < 6000 && !kap_checkpoint_bytes(test_dir, kap_str(id)); i++)
        usleep(10000);
    assert_true(kap_checkpoint_bytes(test_dir, kap_str(id)) > 0);
}

TEST_WITH(a_recovered_task_is_saved_as_soon_as_all_replays_have_ended, make_test_dir, drop_test_dir)
{
    static const struct kap_handler_type *const no_handlers[] = { NULL };
    static const struct kap_registry registry = { .nodes = kap_node_types, .handlers = no_handlers };
    const struct kap_engine_log log = { NULL,        is_accepting, add_points,  NULL, get_lost_position,
                                        open_cursor, read_cursor,  close_cursor };
    struct kap_services services = kap_services_none;
    struct kap_tasks_options options = { .definitions = kap_definitions_memory_new(),
                                         .registry = &registry,
                                         .checkpoint_dir = test_dir,
                                         .checkpoint_interval_ns = KAP_HOUR };
    struct kap_tasks *t;
    struct kap_error err;
    services.clock = &kap_clock_system;
    OK(kap_engine_new(&(struct kap_engine_options){ .workers = 1, .services = &services }, &options.engine, &err),
       &err);
    kap_engine_set_log(options.engine, &log, 2);
    OK(kap_tasks_new(&options, &t, &err), &err);
    kap_tasks_start(t);
    create_task(t, "recovered");
    create_task(t, "urgent");
    create_task(t, "other");
    const struct kap_write point = { .db = KAP_STR("d"), .rp = KAP_STR("r"), .body = KAP_STR("m v=1 1\n") };
    OK(kap_engine_write(options.engine, &point, NULL, &err), &err);
    kap_engine_drain(options.engine);

    start_replaying_task(t);
    kap_tasks_save_after_replays(t, KAP_STR("recovered"));
    kap_tasks_save_after_replays(t, KAP_STR("urgent"));
    kap_tasks_save_again(t);
    await_checkpoint("other");
    kap_tasks_save_soon(t, KAP_STR("urgent")); /* Such a request does not wait, and is served after that round. */
    await_checkpoint("urgent");
    const bool is_saved_early = kap_checkpoint_bytes(test_dir, KAP_STR("recovered")) > 0;
    is_log_held = false;
    assert_false(is_saved_early);
    await_checkpoint("recovered");

    assert_true(kap_tasks_free(t));
    kap_engine_free(options.engine);
    kap_definitions_memory_free(options.definitions);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
