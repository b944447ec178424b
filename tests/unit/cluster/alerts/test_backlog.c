/* Tasks that raise events as fast as they may, and an endpoint that takes a fixed number in each millisecond. */
#include "cluster/alerts/backlog.h"

#include "base/memory/mem.h"
#include "seeded.h"

enum { RAISED_A_MS = 128 };

struct storm {
    struct kap_backlog limit;
    uint64_t raised, waiting, unconfirmed;
    int64_t now_ns;
};

/* Returns the events that were raised in that second. */
static uint64_t run_a_second(struct storm *s, uint64_t delivered_a_ms)
{
    const uint64_t before = s->raised;
    for (int ms = 0; ms < 1000; ms++, s->now_ns += KAP_MS) {
        const uint64_t n = kap_backlog_blocks(&s->limit, s->raised, s->waiting, s->unconfirmed, s->now_ns)
                               ? 0
                               : RAISED_A_MS;
        s->raised += n;
        s->waiting += n;
        s->waiting -= KAP_MIN(s->waiting, delivered_a_ms);
    }
    return s->raised - before;
}

TEST(a_fast_endpoint_limits_nothing)
{
    struct storm s = { 0 };
    assert_int_equal(run_a_second(&s, RAISED_A_MS), 1000 * RAISED_A_MS);
}

TEST(an_endpoint_that_is_down_leaves_20000_events_a_second)
{
    struct storm s = { 0 };
    (void)run_a_second(&s, 0);
    assert_int_equal(run_a_second(&s, 0), 20 * KAP_BACKLOG_MAX);
}

/* The rate of this endpoint is below that which is allowed while it is down. */
TEST(a_backlog_shrinks_while_many_events_are_delivered)
{
    struct storm s = { 0 };
    (void)run_a_second(&s, 0);
    for (int second = 0; second < 3; second++)
        (void)run_a_second(&s, 18);
    assert_in_range(s.waiting, 1, KAP_BACKLOG_MAX + RAISED_A_MS);
    assert_in_range(run_a_second(&s, 18), 17000, 19000);
}

/* Nothing is delivered then, as when an endpoint is down. But each further event would delay the members' answers. */
TEST(members_that_are_behind_leave_5000_events_a_second)
{
    struct storm s = { .unconfirmed = KAP_BACKLOG_MAX };
    (void)run_a_second(&s, 0);
    assert_int_equal(run_a_second(&s, 0), 5 * KAP_BACKLOG_MAX);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
