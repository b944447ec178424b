/* Tests which clock wins. The monotonic time stands at 0, so each wall time is also its offset. */
#include "cluster/membership/cluster_clock.h"

#include "base/time/duration.h"
#include "test.h"

#define NOON (12 * KAP_HOUR)

static int64_t machine_ns;
static struct kap_cluster_clock tested;

static int64_t read_wall(void *ctx)
{
    return machine_ns;
}

static int64_t read_mono(void *ctx)
{
    return 0;
}

static void start_at(int64_t wall_ns)
{
    static const struct kap_clock machine = { read_wall, read_mono, NULL };
    machine_ns = wall_ns;
    kap_cluster_clock_init(&tested, &machine);
}

/* Sets the clocks of both members of a cluster of two, and returns the time of the first. */
static int64_t set_both(int64_t own_ns, int64_t other_ns)
{
    machine_ns = own_ns;
    kap_cluster_clock_update(&tested, (struct kap_median_bounds){ .has_high = true, .high_ns = other_ns });
    return kap_clock_wall(&tested.clock);
}

TEST(two_members_outvote_a_clock_that_is_over_a_minute_off)
{
    start_at(NOON + KAP_HOUR);
    kap_cluster_clock_update(&tested, (struct kap_median_bounds){ true, true, NOON, NOON });
    assert_int_equal(kap_clock_wall(&tested.clock), NOON);
    machine_ns = NOON - 61 * KAP_S;
    assert_int_equal(kap_clock_wall(&tested.clock), NOON);
    machine_ns = NOON + 59 * KAP_S;
    assert_int_equal(kap_clock_wall(&tested.clock), machine_ns);
}

TEST(of_two_clocks_the_one_that_jumps_loses)
{
    for (int64_t step_ns = -KAP_HOUR; step_ns <= KAP_HOUR; step_ns += 2 * KAP_HOUR) {
        start_at(NOON);
        assert_int_equal(set_both(NOON, NOON), NOON);
        assert_int_equal(set_both(NOON, NOON + step_ns), NOON);
        assert_int_equal(set_both(NOON, NOON), NOON);
        assert_int_equal(set_both(NOON + step_ns, NOON), NOON);
        assert_int_equal(set_both(NOON + step_ns, NOON + step_ns), NOON + step_ns);
    }
}

TEST(a_member_that_is_left_alone_follows_its_machine)
{
    start_at(NOON);
    set_both(NOON, NOON);
    kap_cluster_clock_update(&tested, (struct kap_median_bounds){ 0 });
    machine_ns += KAP_HOUR;
    assert_int_equal(kap_clock_wall(&tested.clock), machine_ns);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
