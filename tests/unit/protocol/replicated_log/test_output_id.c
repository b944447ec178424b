/* Which reports are accepted: each rule by itself, then two replicas of a task with different speeds, in random
 * order. */
#include "protocol/replicated_log/output_id.h"
#include "test.h"

#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/time/duration.h"

enum { EVENTS = 4, COURSES = 50000 };

static struct event_report change(int64_t time_ns, int32_t level)
{
    return (struct event_report){ .output_id = { time_ns, 1 },
                                  .message_ns = time_ns,
                                  .level = level,
                                  .previous = 3 - level,
                                  .reports_changes = true };
}

TEST(what_is_not_past_the_latest_event_is_old)
{
    struct source_record r = { 0 };
    const struct event_report first = change(10, 3), before = change(9, 0), after = change(11, 0);
    assert_false(record_is_old(&r, &first));
    record_accept(&r, &first, 1);
    assert_true(record_is_old(&r, &first));
    assert_true(record_is_old(&r, &before));
    assert_false(record_is_old(&r, &after));
    const struct event_report second = { .output_id = { 10, 2 }, .level = 0, .previous = 3 };
    assert_false(record_is_old(&r, &second)); /* the second event of this data time */
}

TEST(a_change_to_the_level_that_is_known_is_old)
{
    struct source_record r = { 0 };
    const struct event_report delivered = change(10, 3);
    struct event_report later = change(12, 3);
    record_accept(&r, &delivered, 1);
    assert_true(record_is_old(&r, &later));
    later.reports_changes = false; /* hosts that share an ID: another one may have changed the level meanwhile */
    assert_false(record_is_old(&r, &later));
    later = change(12, 3);
    later.previous = 3; /* no change: the alert fires at each point */
    assert_false(record_is_old(&r, &later));
}

static const struct record_context busy = { .wall_ns = KAP_HOUR }, quiet = { .wall_ns = KAP_HOUR, .is_idle = true };

/* A replica raises an event. True: it is new, and the record has it now. */
static bool raises(struct source_record *r, struct output_counter *own, const struct record_context *context,
                   struct kap_replog_event ev)
{
    ev.replica++;
    struct event_report report = { .output_id = record_next_id(r, own, &ev),
                                   .message_ns = ev.batch_ns ? ev.batch_ns : ev.time_ns,
                                   .raised_ns = ev.raised_ns,
                                   .level = ev.level,
                                   .is_of_batch = ev.batch_ns != 0 };
    if (record_has_event(r, &report) && own->state != COUNTER_IN_SYNC)
        report.output_id = record_resume_id(r, own, &ev, context);
    if (record_has_event(r, &report))
        return false;
    record_accept(r, &report, 1);
    return true;
}

#define EVENT(...) ((struct kap_replog_event){ __VA_ARGS__ })

TEST(equal_replicas_report_each_event_once_whatever_its_time)
{
    struct kap_random random;
    kap_random_seed(&random, 3);
    for (int course = 0; course < COURSES; course++) {
        struct kap_replog_event events[2 * EVENTS];
        struct source_record r = { 0 };
        struct output_counter paces[2] = { 0 };
        size_t at[2] = { 0 };
        for (size_t i = 0; i < KAP_COUNT(events); i++)
            events[i] = EVENT(.time_ns = 1 + (int64_t)kap_random_below(&random, 3),
                              .level = (int32_t)kap_random_below(&random, 2), .after_ns = i ? events[i - 1].time_ns : 0,
                              .previous = i ? events[i - 1].level : 0);
        for (size_t c; at[c = kap_random_below(&random, 2)] < KAP_COUNT(events); at[c]++)
            assert_int_equal(raises(&r, &paces[c], &quiet, events[at[c]]), at[c] >= at[!c]);
    }
}

TEST(a_replica_with_a_transferred_state_continues_after_a_late_point)
{
    struct source_record r = { 0 };
    struct output_counter donor = { 0 }, taker = { 0 };
    const struct kap_replog_event late = { .time_ns = 5, .after_ns = 10 }, later = { .time_ns = 4, .after_ns = 5 };
    assert_true(raises(&r, &donor, &busy, EVENT(.time_ns = 10)));
    assert_true(raises(&r, &donor, &busy, late));
    assert_false(raises(&r, &taker, &busy, late));
    assert_true(raises(&r, &taker, &busy, later));
    assert_false(raises(&r, &donor, &busy, later));
}

TEST(overlapping_batches_have_events_for_the_same_point)
{
    struct source_record r = { 0 };
    struct output_counter donor = { 0 }, taker = { 0 };
    assert_true(raises(&r, &donor, &busy, EVENT(.time_ns = 10, .batch_ns = 11)));
    assert_true(raises(&r, &donor, &busy, EVENT(.time_ns = 10, .batch_ns = 12, .after_ns = 10)));
    assert_false(raises(&r, &taker, &busy, EVENT(.time_ns = 10, .batch_ns = 12, .after_ns = 10)));
    assert_true(raises(&r, &taker, &busy, EVENT(.time_ns = 10, .batch_ns = 13, .after_ns = 10)));
    assert_false(raises(&r, &donor, &busy, EVENT(.time_ns = 10, .batch_ns = 13, .after_ns = 10)));
}

TEST(a_new_replica_may_continue_at_the_same_data_time)
{
    struct source_record r = { 0 };
    struct output_counter donor = { 0 }, behind = { 0 }, ahead = { 0 };
    const struct kap_replog_event ok = { .time_ns = 10, .after_ns = 9, .previous = 3 };
    assert_true(raises(&r, &donor, &busy, ok));
    assert_false(raises(&r, &behind, &busy, ok));
    assert_true(raises(&r, &ahead, &busy, EVENT(.time_ns = 10, .level = 3))); /* It has no state. */
}

/* The n-th event of a source whose points all have the same time. `after_ns`: 0 if its group may have other series. */
static struct kap_replog_event at_one_time(int n, int64_t after_ns)
{
    return EVENT(.time_ns = 10, .after_ns = n > 1 ? after_ns : 0, .level = n % 2, .previous = (n - 1) % 2,
                 .raised_ns = 100 + n, .is_of_entry = true);
}

TEST(entries_order_the_events_of_one_time_for_a_replica_with_a_transferred_state)
{
    for (int64_t after_ns = 0; after_ns <= 10; after_ns += 10) {
        for (int first = 2; first <= 5; first++) {
            struct source_record r = { 0 };
            struct output_counter donor = { 0 }, taker = { .state = COUNTER_UNSURE };
            for (int n = 1; n <= 4; n++)
                assert_true(raises(&r, &donor, &busy, at_one_time(n, after_ns)));
            for (int n = first; n <= 7; n++)
                assert_int_equal(raises(&r, &taker, &busy, at_one_time(n, after_ns)), n > 4);
            for (int n = 5; n <= 8; n++)
                assert_int_equal(raises(&r, &donor, &busy, at_one_time(n, after_ns)), n > 7);
        }
    }
}

TEST(a_late_point_of_a_later_entry_is_new_after_a_restart_but_not_in_a_former_log)
{
    const struct kap_replog_event first = { .time_ns = 10, .raised_ns = 100, .is_of_entry = true };
    const struct kap_replog_event late = { .time_ns = 5, .raised_ns = 101, .is_of_entry = true };
    for (int is_of_former_log = 0; is_of_former_log <= 1; is_of_former_log++) {
        const struct record_context context = { .is_of_former_log = is_of_former_log, .wall_ns = KAP_HOUR };
        struct source_record r = { 0 };
        struct output_counter donor = { 0 }, taker = { 0 };
        assert_true(raises(&r, &donor, &busy, first));
        r.is_loaded = true;
        assert_int_equal(raises(&r, &taker, &context, late), !is_of_former_log);
        assert_int_equal(raises(&r, &donor, &busy, late), is_of_former_log);
    }
}

TEST(a_task_that_starts_again_repeats_nothing)
{
    struct source_record r = { 0 };
    struct output_counter own = { 0 };
    for (uint16_t replica = 0; replica < 2; replica++)
        for (int64_t time_ns = 1; time_ns < 4; time_ns++)
            assert_int_equal(
                raises(&r, &own, &quiet, EVENT(.time_ns = time_ns, .after_ns = time_ns - 1, .replica = replica)),
                replica == 0);
}

TEST(a_time_ahead_of_the_clock_holds_nothing_back)
{
    struct source_record r = { 0 };
    struct output_counter first = { 0 }, lagging = { 0 }, stateless = { 0 };
    assert_true(raises(&r, &first, &busy, EVENT(.time_ns = 1)));
    assert_true(raises(&r, &first, &busy, EVENT(.time_ns = 9000 * KAP_HOUR, .after_ns = 1)));
    assert_false(raises(&r, &lagging, &busy, EVENT(.time_ns = 1)));
    assert_true(raises(&r, &stateless, &quiet, EVENT(.time_ns = 2)));
    assert_true(raises(&r, &stateless, &busy, EVENT(.time_ns = 3, .after_ns = 2)));
}

/* Two replicas see an alert go on and off, each at data times of its own. They report their events at any speed.
 * One may fail at any moment and returns as a new replica that reports all again. Each change is accepted once, in
 * order. */
static void run_once(struct kap_random *random, bool repeats)
{
    struct source_record r = { 0 };
    int64_t late[2][EVENTS];
    int at[2] = { 0 }, count[EVENTS] = { 0 }, last = -1, kills = 2;
    for (int i = 0; i < 2 * EVENTS; i++)
        late[i % 2][i / 2] = repeats ? 0 : (int64_t)kap_random_below(random, 4);
    while (at[0] < EVENTS || at[1] < EVENTS) {
        const int c = (int)kap_random_below(random, 2);
        if (kills && !kap_random_below(random, 8)) {
            kills--;
            at[c] = 0;
            continue;
        }
        if (at[c] == EVENTS)
            continue;
        const int n = at[c]++;
        struct event_report report = change(4 * n + late[c][n], n % 2 ? 0 : 3);
        if (repeats)
            report.level = report.previous = 3;
        if (record_is_old(&r, &report))
            continue;
        record_accept(&r, &report, 1);
        assert_int_equal(++count[n], 1);
        assert_true(n > last);
        last = n;
    }
    for (int i = 0; i < EVENTS; i++)
        assert_int_equal(count[i], 1);
}

TEST(each_change_counts_once_in_order)
{
    struct kap_random random;
    kap_random_seed(&random, 1);
    for (int i = 0; i < COURSES; i++)
        run_once(&random, false);
}

TEST(each_repetition_counts_once_in_order)
{
    struct kap_random random;
    kap_random_seed(&random, 2);
    for (int i = 0; i < COURSES; i++)
        run_once(&random, true);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
