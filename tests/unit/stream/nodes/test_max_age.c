/* from().maxAge() and its default: points that are much older than the newest of their series. */
#include "stream/nodes/script.h"

#include "base/time/duration.h"

#define RULE "|alert().crit(lambda: \"v\" > 1.0)"

/* The number of points that leave from1. */
static size_t passed(struct kap_runner *rig, const char *lines)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    size_t n = 0;
    kap_runner_collect(rig, "from1", &out);
    script_write(rig, lines);
    for (size_t i = 0; i < out.n; i++)
        n += out.p[i] == '\n';
    return n;
}

TEST(each_series_has_its_own_time)
{
    script_expect(
        "stream|from().maxAge(100u)|log()",
        "m,h=a v=1 900000\nm,h=b v=2 1000\nm,h=a v=3 799999\nm,h=a v=4 800000\nn,h=a v=5 1000\nm,h=b v=6 2000\n",
        "from1",
        "point m nil {h=a} {v=1} 900000\npoint m nil {h=b} {v=2} 1000\npoint m nil {h=a} {v=4} 800000\n"
        "point n nil {h=a} {v=5} 1000\npoint m nil {h=b} {v=6} 2000\n",
        false);
}

TEST(a_point_far_ahead_of_the_clock_makes_none_old)
{
    struct kap_runner *rig = script_rig("stream|from().maxAge(100u)|log()");
    assert_int_equal(passed(rig, "m v=1 900000\nm v=1 9000000000000000000\nm v=1 901000\nm v=1 902000\n"), 4);
    assert_int_equal(passed(rig, "m v=1 -9000000000000000000\n"), 0);
    assert_int_equal(script_errors(rig, "from1"), 1);
    kap_runner_free(rig);
}

/* Returns how many of 20 reports pass, which begin two hours before the newest point. One arrives every `wait_s`, and has
 * `points` points that are `step_s` apart. With `is_live`, a point with the right time follows each. */
static size_t count_old_reports(int64_t wait_s, int64_t step_s, int points, bool is_live)
{
    struct kap_runner *rig = script_rig("stream|from().maxAge(1h)|log()");
    long long now_s = 1800000000, old_s = now_s - 7200;
    size_t n = 0;
    for (int report = -1; report < 20; report++, now_s += wait_s) {
        KAP_AUTO_BUF struct kap_buf lines = { 0 };
        KAP_AUTO_FREE char *live = kap_asprintf("m v=1 %lld000000000\n", now_s);
        kap_runner_advance(rig, now_s * KAP_S);
        for (int i = 0; report >= 0 && i < points; i++, old_s += step_s)
            kap_buf_addf(&lines, "m v=1 %lld000000000\n", old_s);
        n += lines.n && passed(rig, lines.p) > 0;
        if (report < 0 || is_live)
            assert_int_equal(passed(rig, live), 1);
    }
    kap_runner_free(rig);
    return n;
}

TEST(a_clock_that_was_set_back_is_followed_from_the_third_report)
{
    assert_int_equal(count_old_reports(10, 10, 1, false), 18);
    assert_int_equal(count_old_reports(1, 1, 1, false), 18);
    assert_int_equal(count_old_reports(60, 10, 6, false), 18); /* The agent sends its points once a minute. */
}

TEST(data_that_are_written_again_are_not_followed)
{
    assert_int_equal(count_old_reports(0, 10, 6, false), 0);
    assert_int_equal(count_old_reports(1, 10, 1, false), 0);
    assert_int_equal(count_old_reports(10, 10, 6, false), 0);
    assert_int_equal(count_old_reports(10, 0, 1, false), 0);
    assert_int_equal(count_old_reports(10, -10, 1, false), 0);
    assert_int_equal(count_old_reports(10, 10, 1, true), 0);
}

TEST(the_times_survive_restarts)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 }, old = { 0 }, saved = { 0 };
    struct kap_error err;
    for (int i = 0; i < 100; i++) {
        kap_buf_addf(&lines, "m,h=%d v=1 900000\n", i);
        kap_buf_addf(&old, "m,h=%d v=1 1000\n", i);
    }
    for (int run = 0; run < 4; run++) {
        struct kap_runner *rig = script_rig(run < 3 ? "stream|from().maxAge(100u)|log()" : "stream|from()|log()");
        if (run)
            assert_int_equal(kap_runner_load(rig, kap_buf_str(&saved), &err), KAP_OK);
        static const size_t expected[] = { 100, 1, 0, 100 };
        assert_int_equal(passed(rig, run == 0 ? lines.p : run == 1 ? "m,h=7 v=1 901000\n" : old.p), expected[run]);
        kap_buf_reset(&saved);
        kap_runner_save(rig, &saved);
        kap_runner_free(rig);
    }
}

TEST(the_default_applies_to_what_serves_only_alerts)
{
    static const struct {
        const char *script;
        bool drops;
    } cases[] = {
        { "stream|from()" RULE, true },
        { "stream|from()" RULE "|influxDBOut().database('d')", true },
        { "stream|from()|deadman(0.0, 1m)", true },
        { "stream|from().maxAge(0s)" RULE, false },
        { "stream|from()|httpOut('o')", false },
        { "var s = stream|from()\ns" RULE "\ns|influxDBOut().database('d')", false },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_runner *rig = script_rig(cases[i].script);
        if (passed(rig, "m v=1 0\nm v=1 -3600000000001\n") != (cases[i].drops ? 1U : 2U))
            fail_msg("%s", cases[i].script);
        kap_runner_free(rig);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
