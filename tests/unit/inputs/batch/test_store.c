/* The share, the pause and the probe of a store. */
#include "inputs/batch/store.h"
#include "base/memory/mem.h"
#include "test.h"

static void make_query(struct kap_store_limiter *g, struct kap_store_attempts *q, enum kap_store_outcome outcome,
                       int64_t now_ns)
{
    assert_true(kap_store_get_next_start(g) <= now_ns);
    kap_store_begin_query(g, q, now_ns);
    kap_store_end_query(g, q, outcome);
}

TEST(a_store_that_hangs_gets_its_share_and_then_one_probe_at_a_time)
{
    struct kap_store_limiter g = { 0 };
    struct kap_store_attempts q[KAP_STORE_QUERIES] = { 0 };
    for (size_t i = 0; i < KAP_COUNT(q); i++)
        kap_store_begin_query(&g, &q[i], 0);
    assert_int_equal(kap_store_get_next_start(&g), INT64_MAX);
    for (size_t i = 0; i < KAP_COUNT(q); i++)
        kap_store_end_query(&g, &q[i], KAP_STORE_FAILED);
    make_query(&g, &q[0], KAP_STORE_CANCELLED, KAP_MINUTE);
    kap_store_begin_query(&g, &q[1], KAP_MINUTE);
    assert_int_equal(kap_store_get_next_start(&g), INT64_MAX);
    kap_store_end_query(&g, &q[1], KAP_STORE_RESPONDED);
    kap_store_begin_query(&g, &q[2], KAP_MINUTE);
    assert_int_equal(kap_store_get_next_start(&g), 0);
}

TEST(the_pause_between_probes_grows_to_ten_seconds)
{
    static const int seconds[] = { 0, 0, 0, 1, 3, 7, 15, 25, 35, 45, 55, 65 };
    struct kap_store_limiter g = { 0 };
    struct kap_store_attempts q[3] = { 0 };
    for (size_t i = 0; i < KAP_COUNT(seconds); i++) {
        assert_int_equal(kap_store_get_next_start(&g), seconds[i] * KAP_S);
        make_query(&g, &q[i % 3], KAP_STORE_FAILED, seconds[i] * KAP_S);
        assert_false(kap_store_is_query_at_fault(&q[i % 3]));
    }
}

TEST(a_store_is_down_when_it_still_fails_after_a_pause)
{
    struct kap_store_limiter g = { 0 };
    struct kap_store_attempts q[2] = { 0 };
    make_query(&g, &q[0], KAP_STORE_FAILED, KAP_MINUTE);
    make_query(&g, &q[1], KAP_STORE_FAILED, KAP_MINUTE + KAP_MS);
    assert_false(g.is_down);
    make_query(&g, &q[0], KAP_STORE_FAILED, KAP_MINUTE + KAP_S);
    assert_true(g.is_down);
    make_query(&g, &q[1], KAP_STORE_RESPONDED, KAP_MINUTE + KAP_S);
    make_query(&g, &q[0], KAP_STORE_FAILED, KAP_HOUR);
    assert_false(g.is_down);
}

TEST(one_failing_query_pauses_no_store)
{
    struct kap_store_limiter g = { 0 };
    struct kap_store_attempts q = { 0 };
    for (int i = 0; i < 10; i++)
        make_query(&g, &q, KAP_STORE_FAILED, 0);
    assert_int_equal(kap_store_get_next_start(&g), 0);
}

TEST(queries_that_fail_beside_answered_ones_do_not_count_against_the_store)
{
    struct kap_store_limiter g = { 0 };
    struct kap_store_attempts good = { 0 }, bad[5] = { 0 };
    int64_t now_ns = 0;
    for (int round = 0; round < 3; round++) {
        make_query(&g, &good, KAP_STORE_RESPONDED, now_ns += KAP_MINUTE);
        for (size_t i = 0; i < KAP_COUNT(bad); i++)
            make_query(&g, &bad[i], KAP_STORE_FAILED, now_ns += KAP_MINUTE);
    }
    assert_int_equal(g.failing, 0);
    assert_true(kap_store_is_query_at_fault(&bad[0]));
    make_query(&g, &bad[0], KAP_STORE_RESPONDED, now_ns);
    assert_false(kap_store_is_query_at_fault(&bad[0]));
}

TEST(a_member_that_alone_fails_leaves_the_queries_to_the_others)
{
    struct kap_store_limiter g = { 0 };
    struct kap_store_attempts q = { 0 };
    make_query(&g, &q, KAP_STORE_RESPONDED_ELSEWHERE, 0);
    assert_false(g.should_yield);
    make_query(&g, &q, KAP_STORE_FAILED, 0);
    make_query(&g, &q, KAP_STORE_RESPONDED_ELSEWHERE, 0);
    assert_int_equal(g.failing, 0);
    assert_true(g.should_yield);
    make_query(&g, &q, KAP_STORE_RESPONDED, 0);
    assert_false(g.should_yield);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
