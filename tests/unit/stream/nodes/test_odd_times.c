/* Points from clocks that are wrong, points that come late, and what comes after them. */
#include "stream/nodes/script.h"

#define S "000000000"
#define FUTURE "3000000000" S /* the year 2065; the rig's clock is at 1 s */

TEST(a_window_goes_on_after_a_point_from_the_future)
{
    static const char lines[] = "m v=1 1" S "\nm v=1 2" S "\nm v=1 " FUTURE "\nm v=1 5" S "\nm v=1 11" S "\nm v=1 21" S
                                "\n";
    assert_live("stream|from()|window().period(10s).every(10s).align()|count('v')|log()", lines, "count3",
                "point m nil {} {count=2i} 10" S "\npoint m nil {} {count=3i} 10" S "\npoint m nil {} {count=1i} 20" S
                "\n");
    assert_live("stream|from()|window().period(10s).every(0s)|count('v')|log()", lines, "count3",
                "point m nil {} {count=1i} 1" S "\npoint m nil {} {count=2i} 2" S "\npoint m nil {} {count=1i} " FUTURE
                "\npoint m nil {} {count=1i} 5" S "\npoint m nil {} {count=2i} 11" S "\npoint m nil {} {count=1i} 21" S
                "\n");
    assert_live("stream|from()|window().period(1h).every(1s).fillPeriod()|count('v')|log()",
                "m v=1 0\nm v=1 1" S "\nm v=1 3600" S "\n", "count3", "point m nil {} {count=2i} 3600" S "\n");
}

TEST(windows_reach_the_ends_of_time)
{
    assert_live("stream|from()|window().period(10s).every(10s)|count('v')|log()",
                "m v=1 -9223372036854775806\nm v=1 -9223372036854775000\nm v=1 0\nm v=1 9223372036854775000\n"
                "m v=1 9223372036854775100\n",
                "count3", "point m nil {} {count=2i} -9223372026854775806\npoint m nil {} {count=1i} 10" S "\n");
}

TEST(a_union_goes_on_after_a_point_from_the_future)
{
    assert_live("var a = stream|from().measurement('a')\nvar b = stream|from().measurement('b')\na|union(b)|log()",
                "a v=1 " FUTURE "\nb v=1 1" S "\na v=2 2" S "\nb v=2 2" S "\na v=3 3" S "\nb v=3 4" S "\n", "union4",
                "point b nil {} {v=1} 1" S "\npoint a nil {} {v=1} " FUTURE "\npoint b nil {} {v=2} 2" S
                "\npoint a nil {} {v=2} 2" S "\npoint a nil {} {v=3} 3" S "\n");
}

TEST(a_join_on_tags_goes_on_after_a_point_from_the_future)
{
    assert_live(
        "var a = stream|from().measurement('a').groupBy('b')\n"
        "var f = stream|from().measurement('f').groupBy('b', 'f')\na|join(f).as('a', 'f').on('b').fill(0)|log()",
        "a,b=1 v=1 1" S "\nf,b=1,f=1 v=1 1" S "\na,b=1 v=9 " FUTURE "\na,b=1 v=2 2" S "\nf,b=1,f=1 v=2 2" S
        "\nf,b=1,f=1 v=3 3" S "\na,b=1 v=3 3" S "\n",
        "join4",
        "point a b=1,f=1 {b=1,f=1} {a.v=1,f.v=1} 1" S "\npoint a b=1,f=1 {b=1,f=1} {a.v=2,f.v=2} 2" S
        "\npoint a b=1,f=1 {b=1,f=1} {a.v=3,f.v=3} 3" S "\n");
}

TEST(lateness_is_not_counted_from_the_future)
{
    assert_script("stream|from().lateness(2s)|log()",
                  "m v=1 1" S "\nm v=2 " FUTURE "\nm v=4 4" S "\nm v=3 3" S "\nm v=5 5" S "\n", "from1",
                  "point m nil {} {v=2} " FUTURE "\npoint m nil {} {v=1} 1" S "\npoint m nil {} {v=3} 3" S
                  "\npoint m nil {} {v=4} 4" S "\npoint m nil {} {v=5} 5" S "\n");
}

TEST(an_idle_barrier_does_not_shut_out_the_present)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig("stream|from()|barrier().idle(5s)|log()");
    kap_runner_collect(rig, "barrier2", &out);
    script_write(rig, "m v=1 " FUTURE "\n");
    kap_runner_advance(rig, INT64_C(7000000000));
    script_write(rig, "m v=2 7" S "\nm v=3 2" S "\n"); /* the last one is late */
    kap_runner_advance(rig, INT64_C(12000000000));
    kap_runner_free(rig);
    assert_string_equal(out.p, "point m nil {} {v=1} " FUTURE "\nbarrier nil 3000000005" S "\npoint m nil {} {v=2} 7" S
                               "\npoint m nil {} {v=3} 2" S "\nbarrier nil 12" S "\n");
}

TEST(what_compares_two_points_goes_on_with_those_that_are_older)
{
    static const char lines[] = "m v=1 1" S "\nm v=11 11" S "\nm v=11 " FUTURE "\nm v=31 31" S "\nm v=41 41" S "\n";
    assert_live("stream|from()|derivative('v').nonNegative()|log()", lines, "derivative2",
                "point m nil {} {v=1} 11" S "\npoint m nil {} {v=0} " FUTURE "\npoint m nil {} {v=1} 41" S "\n");
    assert_live("stream|from()|derivative('v').nonNegative()|log()", /* a counter restarts among late points */
                "m v=100 100" S "\nm v=50 50" S "\nm v=0 60" S "\nm v=10 70" S "\n", "derivative2",
                "point m nil {} {v=1} 70" S "\n");
    assert_live("stream|from()|elapsed('v', 1s)|log()", lines, "elapsed2",
                "point m nil {} {elapsed=10i} 11" S "\npoint m nil {} {elapsed=2999999989i} " FUTURE
                "\npoint m nil {} {elapsed=0i} " FUTURE "\npoint m nil {} {elapsed=10i} 41" S "\n");
    assert_live("stream|from()|stateDuration(lambda: \"v\" > 1)|log()", lines, "state_duration2",
                "point m nil {} {state_duration=-1,v=1} 1" S "\npoint m nil {} {state_duration=0,v=11} 11" S
                "\npoint m nil {} {state_duration=2.999999989e+09,v=11} " FUTURE
                "\npoint m nil {} {state_duration=20,v=31} 31" S "\npoint m nil {} {state_duration=30,v=41} 41" S "\n");
}

TEST(a_late_point_does_not_end_a_state)
{
    static const char lines[] = "m v=9 30" S "\nm v=9 40" S "\nm v=1 20" S "\nm v=9 50" S "\nm v=1 45" S "\nm v=9 60" S
                                "\n";
    assert_live("stream|from()|stateDuration(lambda: \"v\" > 5)|log()", lines, "state_duration2",
                "point m nil {} {state_duration=0,v=9} 30" S "\npoint m nil {} {state_duration=10,v=9} 40" S
                "\npoint m nil {} {state_duration=-1,v=1} 20" S "\npoint m nil {} {state_duration=20,v=9} 50" S
                "\npoint m nil {} {state_duration=-1,v=1} 45" S "\npoint m nil {} {state_duration=10,v=9} 60" S "\n");
    assert_live("stream|from()|stateCount(lambda: \"v\" > 5)|log()", lines, "state_count2",
                "point m nil {} {state_count=1i,v=9} 30" S "\npoint m nil {} {state_count=2i,v=9} 40" S
                "\npoint m nil {} {state_count=-1i,v=1} 20" S "\npoint m nil {} {state_count=3i,v=9} 50" S
                "\npoint m nil {} {state_count=-1i,v=1} 45" S "\npoint m nil {} {state_count=2i,v=9} 60" S "\n");
}

/* Two hosts in one group, one always a little behind. */
TEST(a_state_goes_on_for_those_who_are_behind)
{
    assert_live("stream|from()|stateDuration(lambda: \"v\" > 5)|log()",
                "m v=8 10" S "\nm v=9 9" S "\nm v=8 20" S "\nm v=9 19" S "\nm v=8 30" S "\nm v=9 29" S "\n",
                "state_duration2",
                "point m nil {} {state_duration=0,v=8} 10" S "\npoint m nil {} {state_duration=0,v=9} 9" S
                "\npoint m nil {} {state_duration=10,v=8} 20" S "\npoint m nil {} {state_duration=9,v=9} 19" S
                "\npoint m nil {} {state_duration=20,v=8} 30" S "\npoint m nil {} {state_duration=19,v=9} 29" S "\n");
}

/* SELECT .. ORDER BY time DESC */
TEST(rows_may_begin_with_the_newest)
{
    static const struct {
        const char *call, *node, *expected;
    } cases[] = {
        { "derivative('v').nonNegative()", "derivative2",
          "  point m nil {} {v=2} 20" S "\n  point m nil {} {v=1} 10" S "\n" },
        { "elapsed('v', 1s)", "elapsed2",
          "  point m nil {} {elapsed=10i} 20" S "\n  point m nil {} {elapsed=10i} 10" S "\n" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        KAP_AUTO_FREE char *expected = kap_asprintf("begin m nil 60" S "\n%send\n", cases[i].expected);
        KAP_AUTO_FREE char *script = kap_asprintf("batch|query('SELECT v FROM d.r.m').period(1m).every(1m)|%s|log()",
                                                  cases[i].call);
        struct kap_error err;
        struct kap_runner *rig = script_rig(script);
        kap_runner_collect(rig, cases[i].node, &out);
        assert_int_equal(kap_runner_write_batch(rig, "query1", "m", INT64_C(60000000000), "",
                                                "m v=40 30" S "\nm v=20 20" S "\nm v=10 10" S "\n", &err),
                         KAP_OK);
        kap_runner_free(rig);
        assert_string_equal(out.p, expected);
    }
}

TEST(an_infinite_value_leaves_a_moving_average)
{
    assert_live("stream|from()|eval(lambda: 1.0 / \"v\").as('r')|movingAverage('r', 2).as('r')|where(lambda: \"r\" < "
                "9.0)|log()",
                "m v=1 1\nm v=0 2\nm v=1 3\nm v=1 4\nm v=0.5 5\n", "where4",
                "point m nil {} {r=1} 4\npoint m nil {} {r=1.5} 5\n");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
