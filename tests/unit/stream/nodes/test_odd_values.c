/* Not-a-number, and batches without points, through every node that reads values. */
#include "stream/nodes/script.h"

/* v is 2, NaN, 1 (or NaN first): line protocol has no NaN, so that it comes out of a lambda. */
static void assert_odd(const char *tail, const char *node, bool nan_first, const char *expected)
{
    KAP_AUTO_FREE char *script = kap_asprintf("stream|from()|eval(lambda: sqrt(\"x\")).as('v')|%s", tail);
    assert_script(script, nan_first ? "m x=-1 1\nm x=4 2\nm x=1 3\n" : "m x=4 1\nm x=-1 2\nm x=1 3\n", node, expected);
}

static void assert_odd_window(const char *function, bool nan_first, const char *expected)
{
    char node[64];
    KAP_AUTO_FREE char *tail = kap_asprintf("window().periodCount(3).everyCount(3)|%s", function);
    (void)snprintf(node, sizeof node, "%.*s4", (int)strcspn(function, "("), function);
    assert_odd(tail, node, nan_first, expected);
}

/* NaN is no value: one in a window does not cost the alert that hangs on the others. */
TEST(nan_is_left_out)
{
    for (int first = 0; first < 2; first++) {
        assert_odd_window("sum('v')", first, "point m nil {} {sum=3} 3\n");
        assert_odd_window("mean('v')", first, "point m nil {} {mean=1.5} 3\n");
        assert_odd_window("median('v')", first, "point m nil {} {median=1.5} 3\n");
        assert_odd_window("spread('v')", first, "point m nil {} {spread=1} 3\n");
        assert_odd_window("stddev('v')", first, "point m nil {} {stddev=0.7071067811865476} 3\n");
        assert_odd_window("min('v')", first, "point m nil {} {min=1} 3\n");
        assert_odd_window("max('v')", first, "point m nil {} {max=2} 3\n");
        assert_odd_window("first('v')", first, "point m nil {} {first=2} 3\n");
        assert_odd_window("last('v')", first, "point m nil {} {last=1} 3\n");
        assert_odd_window("percentile('v', 100.0)", first, "point m nil {} {percentile=2} 3\n");
        assert_odd_window("count('v')", first, "point m nil {} {count=3i} 3\n");
    }
    assert_odd("cumulativeSum('v')", "cumulativeSum3", false,
               "point m nil {} {cumulativeSum=2} 1\npoint m nil {} {cumulativeSum=3} 3\n");
    assert_odd("difference('v')", "difference3", false, "point m nil {} {difference=-1} 3\n");
}

/* The window slides past a NaN: with it and without it, point by point and as a column. */
TEST(a_window_forgets_nan)
{
    assert_script("stream|from()|eval(lambda: sqrt(\"x\")).as('v')|window().periodCount(2).everyCount(1)|sum('v')",
                  "m x=4 1\nm x=-1 2\nm x=9 3\nm x=16 4\nm x=-1 5\nm x=-1 6\nm x=4 7\n", "sum4",
                  "point m nil {} {sum=2} 1\npoint m nil {} {sum=2} 2\npoint m nil {} {sum=3} 3\n"
                  "point m nil {} {sum=7} 4\npoint m nil {} {sum=4} 5\npoint m nil {} {sum=0} 6\n"
                  "point m nil {} {sum=2} 7\n");
}

/* An expression's running state is not spoilt by one either. */
TEST(sigma_survives_nan)
{
    assert_script("stream|from()|eval(lambda: sigma(sqrt(\"x\"))).as('s')|where(lambda: \"s\" > 1.0)|log()",
                  "m x=1 1\nm x=-1 2\nm x=1 3\nm x=1 4\nm x=100 5\n", "log4", "point m nil {} {s=1.5} 5\n");
}

/* Nothing is true of NaN but that it differs, also from itself. */
TEST(nan_meets_no_condition)
{
    assert_odd("where(lambda: \"v\" > 1.0)|log()", "log4", false, "point m nil {} {v=2} 1\n");
    assert_odd("where(lambda: !(\"v\" > 1.0))|eval(lambda: 1).as('one')", "eval4", false,
               "point m nil {} {one=1i} 2\npoint m nil {} {one=1i} 3\n");
    assert_odd("stateCount(lambda: \"v\" >= 0.0)|eval(lambda: \"state_count\").as('n')", "eval4", false,
               "point m nil {} {n=1i} 1\npoint m nil {} {n=-1i} 2\npoint m nil {} {n=1i} 3\n");
    assert_script("stream|from()|eval(lambda: sqrt(\"x\")).as('v')|changeDetect('v')|eval(lambda: 1).as('one')",
                  "m x=-1 1\nm x=-1 2\nm x=4 3\nm x=4 4\n", "eval4",
                  "point m nil {} {one=1i} 1\npoint m nil {} {one=1i} 2\npoint m nil {} {one=1i} 3\n");
}

/* --- batches without points: where() takes them all --- */

static void assert_emptied(const char *tail, const char *node, const char *expected)
{
    KAP_AUTO_FREE char *script = kap_asprintf(
        "stream|from().groupBy('g')|window().periodCount(2).everyCount(2)|where(lambda: FALSE)|%s", tail);
    assert_script(script, "m,g=a v=1 1\nm,g=a v=2 2\n", node, expected);
}

TEST(empty_batches_go_through)
{
    static const char whole[] = "begin m g=a 2\nend\n";
    static const char *const same[] = { "log()",
                                        "default().field('v', 1.0)",
                                        "delete().field('v')",
                                        "eval(lambda: \"v\" + 1.0).as('w')",
                                        "stateCount(lambda: TRUE)",
                                        "stateDuration(lambda: TRUE)",
                                        "derivative('v')",
                                        "changeDetect('v')",
                                        "sample(1)",
                                        "httpOut('x')",
                                        "flatten().on('h')" };
    static const char *const kinds[] = { "log4",         "default4",        "delete4",     "eval4",
                                         "state_count4", "state_duration4", "derivative4", "changeDetect4",
                                         "sample4",      "http_out4",       "flatten4" };
    for (size_t i = 0; i < KAP_COUNT(same); i++)
        assert_emptied(same[i], kinds[i], whole);
    assert_emptied("shift(1u)", "shift4", "begin m g=a 1002\nend\n");
    assert_emptied("trickle()|log()", "log5", "");
}

TEST(empty_batches_are_counted_as_nothing)
{
    assert_emptied("count('v')", "count4", "point m g=a {g=a} {count=0i} 2\n");
    assert_emptied("sum('v')", "sum4", "point m g=a {g=a} {sum=0} 2\n");
    static const char *const silent[] = { "mean", "median", "mode", "spread", "stddev", "min", "max", "first", "last" };
    for (size_t i = 0; i < KAP_COUNT(silent); i++) {
        KAP_AUTO_FREE char *call = kap_asprintf("%s('v')", silent[i]), *node = kap_asprintf("%s4", silent[i]);
        assert_emptied(call, node, "");
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
