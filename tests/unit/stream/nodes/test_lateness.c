/* from().lateness(): the order in which points come makes no difference. */
#include "stream/nodes/script.h"

enum { POINTS = 400, HOSTS = 5, LATENESS_US = 50 };

struct sent {
    int64_t at_us, time_us; /* when it comes, and its own time */
    int host, value;
};

static int by_arrival(const void *a, const void *b)
{
    const struct sent *x = a, *y = b;
    return x->at_us < y->at_us ? -1 : x->at_us > y->at_us;
}

static char *output(const char *script, const char *node, const struct sent *v, size_t n, bool restarts)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 }, line = { 0 }, saved = { 0 };
    struct kap_error err;
    struct kap_runner *rig = script_rig(script);
    kap_runner_collect(rig, node, &out);
    for (size_t i = 0; i < n; i++) {
        kap_buf_reset(&line);
        kap_buf_addf(&line, "m,h=%d v=%d %lld000\n", v[i].host, v[i].value, (long long)v[i].time_us);
        script_write(rig, line.p);
        if (!restarts || i % 50)
            continue;
        kap_buf_reset(&saved);
        kap_runner_save(rig, &saved);
        kap_runner_free(rig);
        rig = script_rig(script);
        kap_runner_collect(rig, node, &out);
        if (kap_runner_load(rig, kap_buf_str(&saved), &err) != KAP_OK)
            fail_msg("%s", err.msg);
    }
    kap_runner_finish(rig);
    kap_runner_free(rig);
    return kap_buf_take(&out);
}

TEST(shuffled_input_gives_the_output_of_sorted_input)
{
    static const struct {
        const char *script, *node;
    } cases[] = {
        { "stream|from().groupBy('h').lateness(50u)|window().period(40u).every(20u)|mean('v')|log()", "mean3" },
        { "stream|from().groupBy('h').lateness(50u)|derivative('v').unit(1u)|log()", "derivative2" },
        { "stream|from().lateness(50u)|stateDuration(lambda: \"v\" > 50).unit(1u)|log()", "state_duration2" },
        { "stream|from().where(lambda: count() % 3 == 0).lateness(50u)|elapsed('v', 1u)|log()", "elapsed2" },
    };
    struct kap_random random;
    kap_random_seed(&random, 25);
    for (size_t c = 0; c < KAP_COUNT(cases); c++)
        for (int round = 0; round < 10; round++) {
            struct sent v[2 * POINTS];
            size_t n = 0;
            for (int i = 0; i < POINTS; i++) {
                v[n] = (struct sent){ .time_us = i / HOSTS * 7, .host = i % HOSTS };
                v[n].at_us = v[n].time_us;
                v[n++].value = (int)kap_random_below(&random, 100);
                if (kap_random_below(&random, 10) == 0) { /* some are sent twice */
                    v[n] = v[n - 1];
                    n++;
                }
            }
            KAP_AUTO_FREE char *sorted = output(cases[c].script, cases[c].node, v, n, false);
            for (size_t i = 0; i < n; i++)
                v[i].at_us += (int64_t)kap_random_below(&random, LATENESS_US);
            qsort(v, n, sizeof *v, by_arrival);
            KAP_AUTO_FREE char *shuffled = output(cases[c].script, cases[c].node, v, n, round % 2);
            assert_true(strlen(sorted) > 1000);
            assert_string_equal(shuffled, sorted);
        }
}

TEST(what_is_later_still_is_counted)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig("stream|from().lateness(10u)|log()");
    kap_runner_collect(rig, "from1", &out);
    script_write(rig, "m v=1 100000\nm v=2 90000\nm v=3 89000\nm v=4 120000\n");
    assert_string_equal(out.p, "point m nil {} {v=2} 90000\npoint m nil {} {v=1} 100000\n");
    assert_int_equal(script_errors(rig, "from1"), 1);
    kap_runner_free(rig);
}

TEST(the_last_points_come_when_nothing_follows)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig("stream|from().lateness(10s)|log()");
    kap_runner_collect(rig, "from1", &out);
    script_write(rig, "m v=1 100\n");
    kap_runner_advance(rig, kap_runner_now(rig) + INT64_C(9000000000));
    assert_int_equal(out.n, 0);
    kap_runner_advance(rig, kap_runner_now(rig) + INT64_C(1000000000));
    assert_string_equal(out.p, "point m nil {} {v=1} 100\n");
    kap_runner_free(rig);
}

/* The leak sanitizer checks that the failed start has freed the condition and the grouping. */
TEST(a_negative_lateness_is_refused_without_a_leak)
{
    assert_refused("stream|from().where(lambda: count() > 1).groupBy('h').lateness(-1s)|log()",
                   "lateness must not be negative");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
