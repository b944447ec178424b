/* The list of problems, on a clock that the test moves. */
#include "test.h"
#include "base/containers/buf.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/daemon/problems.h"

static int64_t now_ns;
static int64_t read_clock(void *ctx)
{
    return now_ns;
}
static const struct kap_clock test_clock = { .wall_ns = read_clock, .mono_ns = read_clock };

static int reset_list(void **cmocka_state)
{
    now_ns = 100 * KAP_S;
    kap_problems_reset(&test_clock);
    return 0;
}

/* `want` has "SUBJECT=TEXT@SECOND" for each problem, followed by "!" if it has an alert. */
static void check_list(const char *want)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    const struct kap_problem_list list = kap_problems_list(arena);
    for (size_t i = 0; i < list.n; i++)
        kap_buf_addf(&got, "%s%s=%s@%d%s", i ? " " : "", list.v[i].subject.p, list.v[i].text.p,
                     (int)(list.v[i].since_ns / KAP_S), list.v[i].has_alert ? "!" : "");
    assert_string_equal(got.p ? got.p : "", want);
}

TEST_WITH(a_problem_keeps_its_beginning_until_it_ends, reset_list, reset_list)
{
    kap_problem_raise(KAP_PROBLEM_TASK_FAILS, KAP_STR("a"), "first");
    kap_problem_limit_delay(KAP_PROBLEM_TASK_FAILS, KAP_STR("a"), 30);
    now_ns += 29 * KAP_S;
    kap_problem_raise(KAP_PROBLEM_TASK_FAILS, KAP_STR("a"), "second");
    kap_problem_raise(KAP_PROBLEM_TASK_FAILS, KAP_STR("b"), "other");
    check_list("a=second@100 b=other@129");
    now_ns += KAP_S;
    check_list("a=second@100! b=other@129");
    kap_problem_end(KAP_PROBLEM_TASK_FAILS, KAP_STR("a"));
    assert_false(kap_problem_is_open(KAP_PROBLEM_TASK_FAILS, KAP_STR("a")));
    assert_true(kap_problem_is_open(KAP_PROBLEM_TASK_FAILS, KAP_STR("b")));
    kap_problem_raise(KAP_PROBLEM_TASK_FAILS, KAP_STR("a"), "again");
    check_list("b=other@129 a=again@130");
}

TEST_WITH(a_kind_is_open_until_its_last_problem_expires, reset_list, reset_list)
{
    assert_false(kap_problems_has_open(KAP_PROBLEM_WRITES_REFUSED));
    kap_problem_raise(KAP_PROBLEM_WRITES_REFUSED, KAP_STR("a"), "one");
    now_ns += 20 * KAP_S;
    kap_problem_raise(KAP_PROBLEM_WRITES_REFUSED, KAP_STR("b"), "two");
    now_ns += 29 * KAP_S;
    assert_true(kap_problems_has_open(KAP_PROBLEM_WRITES_REFUSED));
    assert_false(kap_problems_has_open(KAP_PROBLEM_TASK_FAILS));
    now_ns += KAP_S;
    assert_false(kap_problems_has_open(KAP_PROBLEM_WRITES_REFUSED));
}

TEST_WITH(a_loss_ends_when_it_is_not_raised_again, reset_list, reset_list)
{
    kap_problem_raise(KAP_PROBLEM_LOG_LINES_DROPPED, KAP_STR(""), "one");
    now_ns += 59 * KAP_S;
    kap_problem_raise(KAP_PROBLEM_LOG_LINES_DROPPED, KAP_STR(""), "two");
    now_ns += 59 * KAP_S;
    check_list("=two@100!");
    now_ns += KAP_S;
    check_list("");
}

TEST_WITH(a_check_ends_what_it_has_not_found, reset_list, reset_list)
{
    kap_problem_raise(KAP_PROBLEM_MEMBER_DOWN, KAP_STR("m"), "x");
    kap_problem_raise(KAP_PROBLEM_TASK_FAILS, KAP_STR("a"), "x");
    kap_problem_raise(KAP_PROBLEM_TASK_FAILS, KAP_STR("b"), "x");
    const uint64_t mark = kap_problems_new_generation();
    kap_problem_raise(KAP_PROBLEM_TASK_FAILS, KAP_STR("b"), "y");
    kap_problems_end_older(KAP_PROBLEM_TASK_FAILS, mark);
    check_list("m=x@100 b=y@100");
}

TEST_WITH(a_kind_with_too_many_subjects_leaves_room_for_other_kinds, reset_list, reset_list)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    for (int i = 0; i < KAP_PROBLEMS_OF_KIND_MAX + 5; i++)
        kap_problem_raise(KAP_PROBLEM_TASK_FAILS, kap_str(kap_arena_printf(arena, "%d", i)), "x");
    kap_problem_raise(KAP_PROBLEM_MEMBER_DOWN, KAP_STR("m"), "x");
    assert_int_equal(kap_problems_list(arena).n, KAP_PROBLEMS_OF_KIND_MAX + 1);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
