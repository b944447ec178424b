/* Points that come several times, and states that have them. */
#include "base/mem.h"
#include "base/random.h"
#include "stream/engine/received.h"

#include "test.h"
#include "base/lock.h"

#define POINT UINT64_C(0x1234567812345678)
#define NOW_NS INT64_C(1000000000)

static uint64_t add(struct kap_received *r, uint64_t hash, int64_t now_ns, struct kap_repeat *ret)
{
    struct kap_repeats repeats = { 0 };
    const uint64_t number = kap_received_add(r, &(struct kap_arrival){ hash, (int64_t)(hash % 1000003), 1 }, 1, now_ns,
                                             &repeats);
    *ret = repeats.n ? repeats.v[0] : (struct kap_repeat){ 0 };
    kap_free(repeats.v);
    return number;
}

static uint64_t comes(struct kap_received *r, uint64_t hash)
{
    struct kap_repeat repeat;
    return add(r, hash, NOW_NS, &repeat);
}

static bool is_known(struct kap_received *r, const struct kap_contains *c, uint64_t hash)
{
    struct kap_repeat repeat;
    add(r, hash, NOW_NS, &repeat);
    return (repeat.history || repeat.number) && kap_contains(c, &repeat);
}

static uint32_t take(struct kap_received *here, struct kap_received *there, struct kap_span has)
{
    kap_mutex lock = KAP_MUTEX("engine:order");
    struct kap_buf records = { 0 };
    struct kap_history_id id;
    struct kap_error err;
    kap_received_give(there, 0, 0, &records);
    OK(kap_received_adopt(here, &lock, kap_buf_str(&records), has, NOW_NS, &id, &err), &err);
    kap_buf_done(&records);
    return id.id;
}

TEST(an_equal_point_is_the_same_one_however_often_it_comes)
{
    struct kap_received *r = kap_received_new(1 << 20);
    const struct kap_contains kept = { 0 };
    const uint64_t first = comes(r, POINT);
    const struct kap_contains fresh = { .from = first + 1 };
    assert_false(is_known(r, &kept, 2 * POINT));
    assert_false(is_known(r, &fresh, POINT)); /* the task is newer than the point */
    assert_true(is_known(r, &fresh, POINT));
    assert_true(is_known(r, &kept, POINT));
    kap_received_free(r);
}

/* A state from elsewhere has a point, or the task had it here. */
TEST(a_state_that_was_taken_has_what_came_there)
{
    struct kap_received *here = kap_received_new(1 << 20), *there = kap_received_new(1 << 20);
    comes(here, POINT);
    const uint64_t held = comes(here, POINT);
    const uint64_t upto = comes(there, POINT);
    const uint32_t id = take(here, there, (struct kap_span){ 0, upto });
    const struct kap_contains has = { .history = id, .upto = (uint32_t)upto, .from = held };
    const struct kap_contains lacks = { .history = id, .upto = (uint32_t)upto - 1, .from = held };
    assert_true(kap_received_had(here, &has, POINT, held - 1));
    assert_false(kap_received_had(here, &lacks, POINT, held - 1));
    assert_true(kap_received_had(here, &lacks, POINT, held)); /* it was held back twice */
    kap_received_free(here);
    kap_received_free(there);
}

/* A member took its state from another one that had not received a point yet. The point was then refused. A member
 * that takes this state counts the point when it arrives again. */
TEST(what_came_before_a_state_was_taken_may_be_missing_in_it)
{
    struct kap_received *here = kap_received_new(1 << 20), *there = kap_received_new(1 << 20);
    const uint64_t before = comes(there, POINT), upto = comes(there, 2 * POINT);
    const uint32_t id = take(here, there, (struct kap_span){ before + 1, upto });
    const struct kap_contains c = { .history = id, .upto = (uint32_t)upto, .from = 1 };
    assert_false(is_known(here, &c, POINT));
    assert_true(is_known(here, &c, 2 * POINT));
    kap_received_free(here);
    kap_received_free(there);
}

/* Each of many points is found as long as it is recorded, and not longer. */
TEST(points_are_known_until_they_are_too_old_or_too_many)
{
    enum { POINTS = 40000, KEPT = 20000 };
    struct kap_received *r = kap_received_new(KEPT * sizeof(uint64_t));
    struct kap_random random;
    struct kap_repeat repeat;
    uint64_t *hashes = KAP_ARRAY(uint64_t, POINTS);
    kap_random_seed(&random, 1);
    for (int i = 0; i < POINTS; i++) {
        hashes[i] = kap_random_u64(&random) & ~UINT64_C(1);
        comes(r, hashes[i]);
        const int earlier = i - (int)kap_random_below(&random, KAP_MIN(i + 1, KEPT / 2));
        if (i % 8 == 0 && earlier < i)
            assert_true(is_known(r, &(struct kap_contains){ 0 }, hashes[earlier]));
    }
    assert_in_range(kap_received_bytes(r), KEPT * sizeof(uint64_t) / 2, 5 * KEPT * sizeof(uint64_t));
    add(r, hashes[0], NOW_NS, &repeat);
    assert_int_equal(repeat.number, 0);
    add(r, hashes[POINTS - 1], NOW_NS, &repeat);
    assert_int_not_equal(repeat.number, 0);
    for (int i = 0; i < 5000; i++) /* a new piece begins */
        add(r, kap_random_u64(&random) & ~UINT64_C(1), NOW_NS + KAP_RECEIVED_NS + 1, &repeat);
    add(r, hashes[POINTS - 5000], NOW_NS + KAP_RECEIVED_NS + 1, &repeat);
    assert_int_equal(repeat.number, 0);
    kap_free(hashes);
    kap_received_free(r);
}

TEST(a_restart_forgets_nothing)
{
    struct kap_received *r = kap_received_new(1 << 20), *there = kap_received_new(1 << 20);
    struct kap_buf saved = { 0 };
    struct kap_error err;
    const struct kap_contains kept = { 0 };
    comes(r, POINT);
    take(r, there, (struct kap_span){ 0, comes(there, 2 * POINT) });
    kap_received_save(r, NOW_NS, &saved);
    kap_received_free(r);
    r = kap_received_new(1 << 20);
    OK(kap_received_load(r, kap_buf_str(&saved), NOW_NS, 0, &err), &err);
    assert_true(is_known(r, &kept, POINT));
    assert_true(is_known(r, &kept, 2 * POINT));
    assert_false(is_known(r, &kept, 3 * POINT));
    kap_buf_done(&saved);
    kap_received_free(r);
    kap_received_free(there);
}

/* Whichever records are indexed, the result is that of a search among all. Most points are in the order of their streams. */
TEST(late_and_repeated_points_are_found_among_those_that_were_only_appended)
{
    enum { STREAMS = 300, TIMES = 400, VALUES = 2 };
    static uint64_t numbers[STREAMS][TIMES][VALUES]; /* of the latest arrival */
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct kap_received *r = kap_received_new(32 << 20);
        struct kap_repeats repeats = { 0 };
        struct kap_random random;
        kap_random_seed(&random, seed);
        memset(numbers, 0, sizeof numbers);
        for (uint64_t now = 0, next = 1; now < TIMES; now++) {
            struct kap_arrival points[STREAMS];
            uint64_t before[STREAMS];
            const bool has_late = kap_random_below(&random, 4 * seed) == 0;
            for (uint32_t i = 0; i < STREAMS; i++, next++) {
                const bool is_late = has_late && kap_random_below(&random, 100) == 0;
                const uint64_t stream = is_late ? kap_random_below(&random, STREAMS) : i;
                const uint64_t time = is_late ? kap_random_below(&random, now + 1) : now;
                const uint64_t value = kap_random_below(&random, VALUES), id = (stream * TIMES + time) * VALUES + value;
                points[i] = (struct kap_arrival){ 2 * (id + 1) * UINT64_C(0x9e3779b97f4a7c15), (int64_t)time,
                                                  (uint32_t)(stream + 1) * UINT32_C(0x9e3779b1) };
                before[i] = numbers[stream][time][value];
                numbers[stream][time][value] = next;
            }
            (void)kap_received_add(r, points, STREAMS, NOW_NS, &repeats);
            for (size_t k = 0; k < repeats.n; k++) {
                assert_int_equal(repeats.v[k].number, before[repeats.v[k].point]);
                before[repeats.v[k].point] = 0;
            }
            for (size_t i = 0; i < STREAMS; i++)
                assert_int_equal(before[i], 0);
        }
        kap_free(repeats.v);
        kap_received_free(r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_equal_point_is_the_same_one_however_often_it_comes),
        cmocka_unit_test(a_state_that_was_taken_has_what_came_there),
        cmocka_unit_test(what_came_before_a_state_was_taken_may_be_missing_in_it),
        cmocka_unit_test(points_are_known_until_they_are_too_old_or_too_many),
        cmocka_unit_test(a_restart_forgets_nothing),
        cmocka_unit_test(late_and_repeated_points_are_found_among_those_that_were_only_appended),
    };
    return RUN_TESTS(tests);
}
