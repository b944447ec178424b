/* Wake-ups that are deferred to the end of a burst. */
#include "base/threads/wakeups.h"

#include "base/memory/mem.h"
#include "test.h"

static void count_call(void *count)
{
    ++*(int *)count;
}

TEST(each_accepted_call_is_made_once_at_the_end)
{
    int counts[5] = { 0 };
    assert_false(kap_wakeups_defer(count_call, counts));
    kap_wakeups_hold();
    for (int round = 0; round < 2; round++)
        for (size_t i = 0; i < KAP_COUNT(counts); i++)
            assert_int_equal(kap_wakeups_defer(count_call, &counts[i]), i < 4);
    assert_int_equal(counts[0], 0);
    kap_wakeups_release();
    assert_false(kap_wakeups_defer(count_call, counts));
    kap_wakeups_release();
    for (size_t i = 0; i < KAP_COUNT(counts); i++)
        assert_int_equal(counts[i], i < 4);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
