/* When a task is split over workers. */
#include "test.h"
#include "stream/engine/idle_cpus.h"

#define MS INT64_C(1000000)

TEST(there_is_a_processor_to_spare_when_one_idles_or_helps)
{
    struct kap_idle_cpus s = { 0 };
    assert_false(kap_idle_cpus_look(&s, 100000 * MS, 5000 * MS)); /* since the machine started */
    assert_true(kap_idle_cpus_look(&s, 50 * MS, 5050 * MS));
    assert_false(kap_idle_cpus_look(&s, 50 * MS, 5060 * MS)); /* others took it */
    kap_idle_cpus_helped(&s, 45 * MS);
    assert_true(kap_idle_cpus_look(&s, 50 * MS, 5060 * MS)); /* we took it */
    assert_false(kap_idle_cpus_look(&s, 50 * MS, 5060 * MS));
    assert_true(kap_idle_cpus_look(&s, 5000 * MS, 9000 * MS)); /* a burst after a quiet time */
    assert_true(kap_idle_cpus_look(&s, 50 * MS, -1));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
