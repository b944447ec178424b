/* How stats(), and so deadman(), counts the points that a member resubmits after a partition. */
#include "stream/nodes/script.h"

#include "base/time/duration.h"
#include "stream/runtime/instance.h"

TEST(a_resubmitted_point_counts_only_in_its_own_interval)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = NULL;
    struct kap_error err;
    assert_int_equal(script_open("stream|from().groupBy('h')|stats(10s)|log()", 105 * KAP_S, &rig, &err), KAP_OK);
    kap_runner_collect(rig, "stats2", &out);
    kap_pin_entry(105 * KAP_S, true);
    script_write(rig, "m,h=dead v=1 99000000000\nm,h=alive v=1 99000000000\nm,h=alive v=1 100000000000\n");
    kap_pin_entry(0, false);
    script_write(rig, "m,h=late v=1 1\n");
    kap_runner_advance(rig, 111 * KAP_S);
    assert_string_equal(out.p, "point stats h=dead {h=dead} {emitted=0i} 110000000000\n"
                               "point stats h=alive {h=alive} {emitted=1i} 110000000000\n"
                               "point stats h=late {h=late} {emitted=1i} 110000000000\n");
    kap_runner_free(rig);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
