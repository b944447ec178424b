#include "test.h"

#include "base/memory/mem.h"
#include "base/threads/activity.h"

static void expect_name(const struct kap_work *w, const char *want)
{
    char name[KAP_WORK_NAME_BYTES];
    kap_work_name(w, name);
    assert_string_equal(name, want);
}

TEST(names_are_safe_in_json_and_in_a_log)
{
    expect_name(&(struct kap_work){ KAP_WORK_TASK, { KAP_STR("kühlung") } }, "task/kühlung");
    expect_name(
        &(struct kap_work){ KAP_WORK_DELIVERY, { KAP_STR("t"), KAP_STR("h"), KAP_STR("a \"b\"\\\n\xff%") }, 255 },
        "delivery/t/h/a%20%22b%22%5C%0A%FF%25@ff");
    assert_true(kap_work_name_is("task/x", KAP_WORK_TASK));
    assert_false(kap_work_name_is("tasks/x", KAP_WORK_TASK));
}

TEST(long_names_differ_by_their_hash)
{
    char id[2000], first[KAP_WORK_NAME_BYTES], second[KAP_WORK_NAME_BYTES];
    memset(id, '\xff', sizeof id);
    const struct kap_work w = { KAP_WORK_DELIVERY,
                                { KAP_STR("t"), kap_strn(id, sizeof id), KAP_STR("e") },
                                UINT64_MAX };
    kap_work_name(&w, first);
    id[sizeof id - 1] = 'x';
    kap_work_name(&w, second);
    assert_string_not_equal(first, second);
    assert_string_equal(strchr(first, '@'), "@ffffffffffffffff");
}

TEST(work_ends_with_its_block)
{
    KAP_WORK_ON(outer, KAP_WORK_TASK, { KAP_STR("t") });
    {
        KAP_WORK_ON(inner, KAP_WORK_STATE, { KAP_STR("t") });
        assert_ptr_equal(kap_activity.work, &inner);
        assert_ptr_equal(inner.outer, &outer);
    }
    assert_ptr_equal(kap_activity.work, &outer);
}

static bool ticks(unsigned n)
{
    struct kap_watched_thread hung;
    bool is_fatal = false;
    while (n--)
        is_fatal = kap_watched_tick(&hung);
    return is_fatal;
}

TEST(a_thread_hangs_when_it_neither_waits_nor_makes_progress)
{
    struct kap_watched_thread w = { .name = "the test", .fatal_s = 30 };
    kap_watched_begin(&w);
    kap_wait_begin("an endpoint");
    assert_false(ticks(100));
    assert_null(kap_hanging_thread());
    kap_wait_end();
    assert_false(ticks(KAP_HANG_S)); /* The first tick sees the progress. */
    assert_null(kap_hanging_thread());
    assert_false(ticks(1));
    assert_string_equal(kap_hanging_thread(), "the test");
    kap_progress_made();
    assert_false(ticks(1));
    assert_null(kap_hanging_thread());
    assert_false(ticks(29));
    assert_true(ticks(1));
    kap_watched_end(&w);
    assert_false(ticks(1));
    assert_null(kap_hanging_thread());
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
