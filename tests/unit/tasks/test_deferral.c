/* For how long the checkpoint of a large state is postponed. */
#include "storage/dir.h"

#include "base/time/duration.h"
#include "inputs/log/log.h"
#include "stream/runtime/services.h"
#include "tasks/internal.h"

/* The log is empty, so there is no credit. Its count of points is taken to have wrapped around since the checkpoint. */
static bool is_postponed(struct kap_input_log *log, int minutes, uint64_t points)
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
    assert_true(is_postponed(log, 28, 2000000));
    assert_false(is_postponed(log, 29, 2000000));
    assert_true(is_postponed(log, 8, 14000000));
    assert_false(is_postponed(log, 9, 3000000));
    assert_false(is_postponed(log, 1, 15000000));
    kap_input_log_close(log);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
