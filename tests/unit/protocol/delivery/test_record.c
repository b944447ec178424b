/* Which reports are accepted: each rule by itself, then two replicas of a task with different speeds, in random
 * order. */
#include "protocol/delivery/record.h"
#include "test.h"

#include "base/duration.h"
#include "base/random.h"

enum { A = 1, B, EVENTS = 4, COURSES = 50000 };

static struct report change(int64_t time_ns, int32_t level)
{
    return (struct report){ .at = { time_ns, 1 }, .level = level, .previous = 3 - level, .tells_changes = true };
}

TEST(what_is_not_past_the_latest_event_is_old)
{
    struct record r = { 0 };
    const struct report first = change(10, 3), before = change(9, 0), after = change(11, 0);
    assert_false(record_is_old(&r, &first));
    record_accept(&r, &first, A, 1);
    assert_true(record_is_old(&r, &first));
    assert_true(record_is_old(&r, &before));
    assert_false(record_is_old(&r, &after));
    const struct report second = { .at = { 10, 2 }, .level = 0, .previous = 3 };
    assert_false(record_is_old(&r, &second)); /* the second event of this data time */
}

TEST(a_change_to_the_level_that_is_known_is_old)
{
    struct record r = { 0 };
    const struct report delivered = change(10, 3);
    struct report later = change(12, 3);
    record_accept(&r, &delivered, A, 1);
    assert_true(record_is_old(&r, &later));
    later.tells_changes = false; /* hosts that share an ID: another one may have changed the level meanwhile */
    assert_false(record_is_old(&r, &later));
    later = change(12, 3);
    later.previous = 3; /* no change: the alert fires at each point */
    assert_false(record_is_old(&r, &later));
}

TEST(the_latest_place_does_not_go_back)
{
    struct record r = { 0 };
    const struct report newest = change(10, 3), late = change(5, 0), between = change(7, 3);
    record_accept(&r, &newest, A, 1);
    record_accept(&r, &late, A, 2); /* a report of the primary is accepted whatever its time */
    assert_true(record_is_old(&r, &between));
    assert_false(record_is_latest(&r, &newest)); /* a replica that reports this has not seen the late one */
    assert_true(record_is_latest(&r, &late));
    struct pace own = { 0 };
    record_next(&own, 10);
    assert_false(record_is_reached(&r, &own));
    record_next(&own, 5);
    assert_true(record_is_reached(&r, &own));
    const struct report next = change(11, 3);
    record_accept(&r, &next, A, 3);
    assert_true(record_is_latest(&r, &next));
}

static int64_t at_hour(void *ctx)
{
    return *(const int *)ctx * KAP_HOUR;
}

TEST(a_time_ahead_of_the_clock_holds_nothing_back)
{
    int hour = 100;
    const struct kap_clock clock = { .wall_ns = at_hour, .ctx = &hour };
    struct record r = { 0 };
    const struct report wrong = change(9000 * KAP_HOUR, 3), before = change(99 * KAP_HOUR, 3);
    struct report right = change(100 * KAP_HOUR, 0);
    record_accept(&r, &wrong, A, 1);
    assert_true(record_is_old(&r, &right));
    assert_true(record_may_be_ahead(&r, &right));
    right.corrects = record_is_ahead(&r, right.at, &clock);
    assert_false(record_is_old(&r, &right));
    record_accept(&r, &right, B, 2);
    assert_true(record_is_old(&r, &right));
    assert_true(record_is_old(&r, &before));
    /* A host whose clock is always ahead, and data that are sent again when they are old. */
    const struct report ahead = change(102 * KAP_HOUR, 3), ahead_before = change(101 * KAP_HOUR, 0);
    record_accept(&r, &ahead, B, 3);
    assert_false(record_is_ahead(&r, ahead_before.at, &clock));
    assert_true(record_is_old(&r, &ahead_before));
    hour = 103;
    assert_false(record_is_ahead(&r, before.at, &clock));
    assert_true(record_is_old(&r, &before));
}

TEST(places_count_equal_times)
{
    struct pace own = { 0 };
    assert_int_equal(record_next(&own, 5).n, 1);
    assert_int_equal(record_next(&own, 5).n, 2);
    assert_int_equal(record_next(&own, 6).n, 1);
}

TEST(an_event_waits_only_for_a_primary_that_runs)
{
    struct record r = { 0 };
    const struct report delivered = change(10, 3);
    assert_int_equal(record_wait_ns(&r, true, 10 * KAP_S), 0);
    record_accept(&r, &delivered, A, 1);
    assert_int_equal(record_wait_ns(&r, true, 10 * KAP_S), 300 * KAP_MS);
    assert_int_equal(record_wait_ns(&r, true, 100 * KAP_MS), 100 * KAP_MS);
    assert_int_equal(record_wait_ns(&r, false, 10 * KAP_S), 0);
}

/* The OK of a batch has the time at which the next batch begins. */
TEST(a_new_replica_may_continue_at_the_same_data_time)
{
    struct record r = { 0 };
    struct report ok = change(10, 0);
    const struct kap_delivery_event same = { .time_ns = 10, .previous = 3 }, next = { .time_ns = 10, .level = 3 };
    struct pace behind = { 0 }, ahead = { 0 }, unsure = { 0 };
    record_accept(&r, &ok, A, 1);
    record_resume(&r, &behind, &same);
    assert_int_equal(record_next(&behind, 10).n, 1);
    record_resume(&r, &ahead, &next);
    assert_int_equal(record_next(&ahead, 10).n, 2);
    ok.at.n = 2;
    record_accept(&r, &ok, A, 2);
    record_resume(&r, &unsure, &next);
    assert_int_equal(record_next(&unsure, 10).n, 1);
}

/* Two replicas see an alert go on and off, each at data times of its own. They report their events at any speed.
 * One may fail at any moment and returns as a new replica that reports all again. Each change is accepted once, in
 * order. */
static void run_once(struct kap_random *random, bool repeats)
{
    struct record r = { 0 };
    int64_t late[2][EVENTS];
    int at[2] = { 0 }, count[EVENTS] = { 0 }, last = -1, kills = 2;
    uint16_t names[2] = { A, B }, next_name = B;
    for (int i = 0; i < 2 * EVENTS; i++)
        late[i % 2][i / 2] = repeats ? 0 : (int64_t)kap_random_below(random, 4);
    while (at[0] < EVENTS || at[1] < EVENTS) {
        const int c = (int)kap_random_below(random, 2);
        if (kills && !kap_random_below(random, 8)) {
            kills--;
            at[c] = 0;
            names[c] = ++next_name;
            continue;
        }
        if (at[c] == EVENTS)
            continue;
        const int n = at[c]++;
        struct report report = change(4 * n + late[c][n], n % 2 ? 0 : 3);
        if (repeats)
            report.level = report.previous = 3;
        if (r.primary != names[c] && record_is_old(&r, &report))
            continue;
        record_accept(&r, &report, names[c], 1);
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
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_not_past_the_latest_event_is_old),
        cmocka_unit_test(a_change_to_the_level_that_is_known_is_old),
        cmocka_unit_test(the_latest_place_does_not_go_back),
        cmocka_unit_test(a_time_ahead_of_the_clock_holds_nothing_back),
        cmocka_unit_test(places_count_equal_times),
        cmocka_unit_test(an_event_waits_only_for_a_primary_that_runs),
        cmocka_unit_test(a_new_replica_may_continue_at_the_same_data_time),
        cmocka_unit_test(each_change_counts_once_in_order),
        cmocka_unit_test(each_repetition_counts_once_in_order),
    };
    return RUN_TESTS(tests);
}
