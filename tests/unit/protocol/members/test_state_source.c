/* The choice of where a starting task gets its state. */
#include "protocol/members/state_source.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "seeded.h"

#define BEGIN_NS (100 * KAP_S)
#define STEP_NS (100 * KAP_MS)
enum { FOREVER_MS = 60000 };

#define OTHER(name, ...) \
    { \
        .id = "b", .status = KAP_CANDIDATE_##name, __VA_ARGS__ \
    }

static struct kap_state_survey make_survey(struct kap_state_candidate self, const struct kap_state_candidate *others,
                                           size_t n)
{
    return (struct kap_state_survey){ KAP_STR("cpu"), self, others, n, { BEGIN_NS }, BEGIN_NS };
}

/* Repeats the survey until it names a source, or FOREVER_MS have passed. Advances the survey's time. */
static enum kap_state_source await_source(struct kap_state_survey *survey)
{
    for (const int64_t end_ns = survey->now_ns + FOREVER_MS * KAP_MS;; survey->now_ns += STEP_NS) {
        const struct kap_state_choice choice = kap_choose_state_source(survey);
        survey->wait = choice.wait;
        if (choice.source != KAP_STATE_UNDECIDED || survey->now_ns == end_ns)
            return choice.source;
    }
}

TEST(the_report_of_one_other_member_decides_the_source_and_the_wait)
{
    /* This member's checkpoint has the position 5. */
    static const struct {
        struct kap_state_candidate other;
        enum kap_state_source source;
        int wait_ms;
        bool is_placed_elsewhere, can_backfill, have_others_continued;
    } rows[] = {
        { OTHER(RUNNING, .is_in_sync = true), KAP_STATE_FROM_REPLICA, 0 },
        { OTHER(LEAVING, .is_in_sync = true), KAP_STATE_FROM_REPLICA, 0 },
        { OTHER(RUNNING, .is_in_sync = false), KAP_STATE_FROM_CHECKPOINT, 10000 },
        { OTHER(STARTING, .is_in_sync = true), KAP_STATE_FROM_CHECKPOINT, 10000 },
        { OTHER(BACKFILLING, .is_placed = true), KAP_STATE_UNDECIDED, FOREVER_MS },
        { OTHER(SILENT, .is_placed = true), KAP_STATE_FROM_CHECKPOINT, 10000 },
        { OTHER(UNREACHABLE, .is_placed = true), KAP_STATE_FROM_CHECKPOINT, 3100 },
        { OTHER(UNREACHABLE, .is_placed = true), KAP_STATE_FROM_CHECKPOINT, 10100, .have_others_continued = true },
        { OTHER(ABSENT, .is_placed = true), KAP_STATE_FROM_CHECKPOINT, 500, .can_backfill = true },
        { OTHER(ABSENT, .is_placed = true, .checkpoint_ns = 4), KAP_STATE_FROM_CHECKPOINT, 0 },
        { OTHER(ABSENT, .is_placed = true, .checkpoint_ns = 5), KAP_STATE_FROM_CHECKPOINT, 0 },
        { OTHER(ABSENT, .is_placed = true, .checkpoint_ns = 6), KAP_STATE_FROM_CHECKPOINT, 10000 },
        { OTHER(ABSENT, .is_placed = false, .checkpoint_ns = 6), KAP_STATE_FROM_CHECKPOINT, 0 },
        { OTHER(WAITING, .is_placed = true, .checkpoint_ns = 4), KAP_STATE_FROM_CHECKPOINT, 0 },
        { OTHER(WAITING, .is_placed = true, .checkpoint_ns = 6), KAP_STATE_UNDECIDED, FOREVER_MS },
        { OTHER(WAITING, .is_placed = true, .restart_ns = 6), KAP_STATE_UNDECIDED, FOREVER_MS },
        { OTHER(WAITING, .is_placed = false, .checkpoint_ns = 5, .restart_ns = 6), KAP_STATE_FROM_CHECKPOINT, 0 },
        { OTHER(WAITING, .is_placed = true, .checkpoint_ns = 4), KAP_STATE_FROM_CHECKPOINT, 0,
          .is_placed_elsewhere = true },
        { OTHER(WAITING, .is_placed = true, .checkpoint_ns = 5), KAP_STATE_NOT_NEEDED, 0, .is_placed_elsewhere = true },
        { OTHER(BACKFILLING, .is_placed = true), KAP_STATE_NOT_NEEDED, 0, .is_placed_elsewhere = true },
        { OTHER(RUNNING, .is_in_sync = true), KAP_STATE_NOT_NEEDED, 0, .is_placed_elsewhere = true },
    };
    for (size_t i = 0; i < KAP_COUNT(rows); i++) {
        const struct kap_state_candidate self = { .id = "a",
                                                  .is_placed = !rows[i].is_placed_elsewhere,
                                                  .checkpoint_ns = 5 };
        struct kap_state_survey survey = make_survey(self, &rows[i].other, 1);
        survey.can_backfill = rows[i].can_backfill;
        survey.have_others_continued = rows[i].have_others_continued;
        const enum kap_state_source source = await_source(&survey);
        const int wait_ms = (int)((survey.now_ns - BEGIN_NS) / KAP_MS);
        if (source != rows[i].source || wait_ms != rows[i].wait_ms)
            fail_msg("row %zu gives the source %d after %d ms", i, (int)source, wait_ms);
    }
}

TEST(a_member_that_was_to_start_first_gets_two_seconds_to_run_the_task)
{
    struct kap_state_candidate other = OTHER(BACKFILLING, .is_placed = true);
    struct kap_state_survey survey = make_survey((struct kap_state_candidate){ .id = "a", .is_placed = true }, &other,
                                                 1);
    survey.wait = kap_choose_state_source(&survey).wait;
    other.status = KAP_CANDIDATE_ABSENT;
    assert_int_equal(await_source(&survey), KAP_STATE_FROM_CHECKPOINT);
    assert_int_equal(survey.now_ns, BEGIN_NS + 2 * KAP_S);
}

TEST(the_first_replica_is_the_best_donor_and_a_leaving_one_the_worst)
{
    const struct kap_state_candidate others[] = { OTHER(LEAVING, .is_in_sync = true),
                                                  OTHER(RUNNING, .is_in_sync = true),
                                                  OTHER(RUNNING, .is_in_sync = true, .is_first_replica = true),
                                                  OTHER(RUNNING, .is_in_sync = true) };
    for (size_t n = 1; n <= KAP_COUNT(others); n++) {
        const struct kap_state_survey survey = make_survey((struct kap_state_candidate){ .id = "a" }, others, n);
        assert_ptr_equal(kap_choose_state_source(&survey).donor, &others[n < 3 ? n - 1 : 2]);
    }
}

static bool starts_at_once(const char *task, struct kap_state_candidate self, struct kap_state_candidate other)
{
    struct kap_state_survey survey = make_survey(self, &other, 1);
    survey.task = kap_str(task);
    return kap_choose_state_source(&survey).source == KAP_STATE_FROM_CHECKPOINT;
}

/* Returns one of 18 waiting members, which have all combinations of placement and positions. */
static struct kap_state_candidate make_waiting_member(const char *id, int variant)
{
    return (struct kap_state_candidate){ id, KAP_CANDIDATE_WAITING, .is_placed = variant % 2,
                                         .checkpoint_ns = variant / 2 % 3, .restart_ns = variant / 6 };
}

TEST(exactly_one_of_two_waiting_members_starts_the_task)
{
    for (int i = 0; i < 18 * 18; i++) {
        const struct kap_state_candidate a = make_waiting_member("a", i % 18), b = make_waiting_member("b", i / 18);
        assert_int_equal(starts_at_once("cpu", a, b) + starts_at_once("cpu", b, a), 1);
    }
}

TEST(after_a_restart_with_equal_input_one_member_starts_all_tasks)
{
    const struct kap_state_candidate a = { "a", KAP_CANDIDATE_WAITING, .is_placed = true, .restart_ns = 9 };
    const struct kap_state_candidate b = OTHER(WAITING, .is_placed = true, .restart_ns = 9);
    for (char task[] = "a"; task[0] <= 'z'; task[0]++)
        assert_int_equal(starts_at_once(task, a, b), starts_at_once("cpu", a, b));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
