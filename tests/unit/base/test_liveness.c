#include "base/daemon/liveness.h"
#include "base/daemon/timeouts.h"
#include "test.h"

static struct kap_member_life without_link(enum kap_gossip_status gossip, unsigned hard_failures)
{
    return kap_life_evaluate(
        KAP_STR("b"), (struct kap_life_signs){ .gossip = gossip, .has_link = true, .hard_failures = hard_failures });
}

TEST(two_signs_of_failure_are_needed)
{
    assert_int_equal(without_link(KAP_GOSSIP_UNSEEN, 0).life, KAP_LIFE_UNKNOWN);
    assert_int_equal(without_link(KAP_GOSSIP_SUSPECT, 0).life, KAP_LIFE_ALIVE);
    assert_int_equal(without_link(KAP_GOSSIP_ALIVE, 1).life, KAP_LIFE_ALIVE);
    assert_int_equal(without_link(KAP_GOSSIP_SUSPECT, 1).life, KAP_LIFE_PRESUMED);
    assert_int_equal(without_link(KAP_GOSSIP_ALIVE, 2).life, KAP_LIFE_PRESUMED);
    assert_int_equal(without_link(KAP_GOSSIP_GONE, 0).life, KAP_LIFE_DEAD);
    assert_true(without_link(KAP_GOSSIP_GONE, 0).silent);
    assert_true(without_link(KAP_GOSSIP_GONE, 2).refuses);
}

TEST(tasks_move_when_gossip_declares_a_failure)
{
    assert_true(kap_life_is_gone(KAP_LIFE_PRESUMED, false));
    assert_true(kap_life_keeps_tasks(KAP_LIFE_PRESUMED, false));
    assert_false(kap_life_keeps_tasks(KAP_LIFE_DEAD, true));
    assert_true(kap_life_keeps_tasks(KAP_LIFE_UNKNOWN, true));
    assert_false(kap_life_keeps_tasks(KAP_LIFE_UNKNOWN, false));
}

TEST(a_member_that_was_down_before_our_start_loses_its_tasks)
{
    struct kap_life_signs signs = { .gossip = KAP_GOSSIP_UNSEEN, .has_link = true, .is_starting = true };
    for (signs.hard_failures = 0; signs.hard_failures < 4; signs.hard_failures++) {
        assert_true(kap_life_keeps_tasks(kap_life_evaluate(KAP_STR("b"), signs).life, true));
        assert_false(kap_life_keeps_tasks(without_link(KAP_GOSSIP_UNSEEN, signs.hard_failures).life, false));
    }
}

TEST(silence_counts_from_the_last_message)
{
    const struct kap_failure_report none = { 0 };
    assert_int_equal(kap_liveness_of(&none, KAP_S, KAP_S + KAP_FRESH_NS - 1), KAP_HEARD);
    assert_int_equal(kap_liveness_of(&none, KAP_S, KAP_S + KAP_TAKEOVER_NS), KAP_QUIET);
    assert_int_equal(kap_liveness_of(&none, KAP_S, KAP_S + KAP_TAKEOVER_NS + 1), KAP_SILENT);
}

TEST(a_later_message_overrides_a_report)
{
    struct kap_failure_report r = { 0 };
    const struct kap_member_life failed = without_link(KAP_GOSSIP_GONE, 0), down = without_link(KAP_GOSSIP_GONE, 2);
    kap_failure_report_update(&r, &failed, 10 * KAP_S);
    assert_int_equal(kap_liveness_of(&r, 9 * KAP_S, 10 * KAP_S), KAP_FAILED);
    kap_failure_report_update(&r, &down, 12 * KAP_S);
    assert_int_equal(kap_liveness_of(&r, 9 * KAP_S, 12 * KAP_S), KAP_DOWN);
    assert_int_equal(kap_liveness_of(&r, 11 * KAP_S, 12 * KAP_S), KAP_HEARD);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
