/* The response to a member that asks who has the state of a task. The asking member starts the task alone if nobody has it. */
#include "cluster/transfer/transfer_impl.h"
#include "cluster/transfer/internal/sessions.h"
#include "cluster/transfer/internal/survey.h"

#include "base/memory/mem.h"
#include "seeded.h"

enum { OLD_RUN = 1, NEW_RUN = 2, OLD_GRAPH = 10, NEW_GRAPH = 20 };

static const struct kap_task_replica running = { .status = KAP_TASK_PRESENT,
                                                 .run_ns = NEW_RUN,
                                                 .fingerprint = NEW_GRAPH };
static const struct kap_task_replica reloading = { .status = KAP_TASK_ABSENT, .run_ns = NEW_RUN, .is_starting = true };

static void expect(struct replica_report got, enum kap_replica_status presence, bool starts)
{
    assert_int_equal(got.status, presence);
    assert_int_equal(got.is_starting, starts);
}

TEST(a_replica_of_the_same_run_gives_its_state)
{
    expect(transfer_report_replica(running, NEW_RUN, NEW_GRAPH), KAP_TASK_PRESENT, false);
    expect(transfer_report_replica(running, 0, 0), KAP_TASK_PRESENT, false);
    expect(transfer_report_replica(reloading, NEW_RUN, NEW_GRAPH), KAP_TASK_ABSENT, true);
}

TEST(a_member_that_lacks_a_change_waits_for_the_state_also_during_the_reload)
{
    expect(transfer_report_replica(running, OLD_RUN, OLD_GRAPH), KAP_TASK_ABSENT, true);
    expect(transfer_report_replica(reloading, OLD_RUN, OLD_GRAPH), KAP_TASK_ABSENT, true);
}

TEST(nobody_waits_for_a_member_without_the_task)
{
    expect(transfer_report_replica((struct kap_task_replica){ KAP_TASK_ABSENT }, OLD_RUN, OLD_GRAPH), KAP_TASK_ABSENT,
           false);
}

TEST(a_copy_of_a_checkpoint_fits_an_input_log_only_after_its_merge)
{
    static const struct {
        int64_t position, input, placed; /* placed: 0 if it is refused */
    } rows[] = { { 90, 99, 0 }, { 90, 100, 100 }, { 90, 120, 100 }, { 110, 120, 110 }, { 90, 0, 90 } };
    for (size_t i = 0; i < KAP_COUNT(rows); i++) {
        struct kap_saved_task copy = { .position_ns = rows[i].position, .input_ns = rows[i].input };
        assert_int_equal(transfer_fit_checkpoint(&copy, 100) ? copy.position_ns : 0, rows[i].placed);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
