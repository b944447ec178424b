/* The transitions in the life cycle of a task, and what other members and users are shown in each state. */
#include "tasks/internal.h"

#include "base/memory/mem.h"
#include "seeded.h"

enum { RUN = 5, FINGERPRINT = 77 };
#define ID KAP_STR("cpu")

static struct kap_tasks tasks;
static struct kap_task_entry entry;

static int set_up(void **state)
{
    tasks = (struct kap_tasks){ .opt.clock = &kap_clock_system, .tasks = kap_map_new() };
    entry = (struct kap_task_entry){ 0 };
    kap_mutex_init(&tasks.table_lock, "tasks/task");
    kap_map_put(tasks.tasks, ID, &entry);
    return 0;
}

static int tear_down(void **state)
{
    kap_free(entry.error);
    kap_map_free(tasks.tasks);
    kap_mutex_destroy(&tasks.table_lock);
    return 0;
}

TEST(a_task_runs_only_after_a_start_and_is_never_started_while_it_runs)
{
    for (enum kap_task_lifecycle_state s = 0; s < KAP_LIFECYCLE_STATES; s++) {
        assert_true(kap_task_lifecycle_allows(s, KAP_LIFECYCLE_STOPPED));
        assert_int_equal(kap_task_lifecycle_allows(s, KAP_LIFECYCLE_RUNNING),
                         s == KAP_LIFECYCLE_STARTING || s == KAP_LIFECYCLE_LEAVING);
        assert_int_equal(kap_task_lifecycle_allows(s, KAP_LIFECYCLE_STARTING),
                         s != KAP_LIFECYCLE_STARTING && !kap_task_lifecycle_is_running(s));
    }
}

TEST_WITH(a_failure_on_the_first_points_outlasts_the_end_of_the_start, set_up, tear_down)
{
    kap_task_lifecycle_reset_replica(&tasks, ID, KAP_LIFECYCLE_STARTING, RUN);
    assert_true(kap_tasks_get_replica(&tasks, ID).is_starting);
    kap_tasks_note_failure(&tasks, ID, "the UDF has died", true);
    kap_task_lifecycle_finish_start(&tasks, ID, FINGERPRINT);
    kap_task_lifecycle_set_leaving(&tasks, ID, true);
    kap_tasks_note_started(&tasks, ID);
    assert_int_equal(entry.running.state, KAP_LIFECYCLE_FAILED);
    assert_string_equal(kap_task_entry_get_error(&entry), "the UDF has died");
    assert_false(kap_tasks_get_replica(&tasks, ID).is_starting);
}

TEST_WITH(a_slow_start_is_shown_until_the_task_is_stopped, set_up, tear_down)
{
    kap_task_lifecycle_reset_replica(&tasks, ID, KAP_LIFECYCLE_STARTING, RUN);
    kap_task_lifecycle_enter(&tasks, ID, KAP_LIFECYCLE_STARTING_IN_BACKGROUND);
    assert_non_null(strstr(kap_task_entry_get_error(&entry), "it is still starting"));
    kap_tasks_note_stopped(&tasks, ID);
    assert_null(kap_task_entry_get_error(&entry));
}

TEST_WITH(a_backfilling_task_is_reported_as_waiting, set_up, tear_down)
{
    kap_task_lifecycle_reset_replica(&tasks, ID, KAP_LIFECYCLE_STARTING, RUN);
    kap_task_lifecycle_reset_replica(&tasks, ID, KAP_LIFECYCLE_BACKFILLING, RUN);
    const struct kap_task_replica replica = kap_tasks_get_replica(&tasks, ID);
    assert_int_equal(replica.status, KAP_TASK_AWAITING_STATE);
    assert_int_equal(replica.wait_run_ns, RUN);
    assert_true(replica.is_backfilling);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
