/* Time advances at nodes that wait for it, though a side is silent: their output while the input continues. */
#include "soak.h"
#include "stream/nodes/script.h"

#define S "000000000"
#define TWO "var a = stream|from().measurement('a').groupBy('g')\nvar b = stream|from().measurement('b').groupBy('g')\n"
#define ONE "var a = stream|from().measurement('a').groupBy('g')\n"

TEST(a_union_does_not_wait_for_what_a_condition_drops)
{
    assert_live(ONE "var b = a|where(lambda: \"v\" < 0)\na|where(lambda: \"v\" > 0)|union(b)|log()",
                "a v=1 10\na v=2 20\na v=-3 30\na v=4 40\n", "union5",
                "point a g= {} {v=1} 10\npoint a g= {} {v=2} 20\npoint a g= {} {v=-3} 30\n"
                "point a g= {} {v=4} 40\n");
    assert_live("var a = stream|from().where(lambda: \"v\" > 0)\nvar b = stream|from().where(lambda: \"v\" < 0)\n"
                "a|eval(lambda: \"v\" * 2.0).as('w')|union(b)|log()",
                "a v=1 10\na v=2 20\n", "union5", "point a nil {} {w=2} 10\npoint a nil {} {w=4} 20\n");
}

/* Each host has a point on one side only: none waits for one of the other side. */
TEST(a_union_does_not_hold_back_what_only_one_side_has)
{
    static const char script[] = "var s = stream|from().groupBy('h')\nvar a = s|where(lambda: \"x\" > 0)\n"
                                 "var b = s|where(lambda: \"x\" <= 0)\na|union(b)|log()";
    assert_live(script, "m,h=1 x=-1 10\nm,h=2 x=1 10\n", "union5",
                "point m h=1 {h=1} {x=-1} 10\npoint m h=2 {h=2} {x=1} 10\n");
    assert_live(script, "m,h=1 x=1 10\nm,h=2 x=-1 10\nm,h=3 x=1 10\n", "union5",
                "point m h=1 {h=1} {x=1} 10\npoint m h=2 {h=2} {x=-1} 10\npoint m h=3 {h=3} {x=1} 10\n");
}

/* b may still have a point of host 2. If it has none, nothing reports that. */
TEST(a_union_holds_a_point_back_for_a_second)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 }, saved = { 0 };
    struct kap_error err;
    struct kap_runner *rig = script_rig(TWO "a|union(b)|log()"), *other = script_rig(TWO "a|union(b)|log()");
    kap_runner_collect(rig, "union4", &out);
    script_write(rig, "a,g=1 v=1 10\nb,g=1 v=2 10\na,g=2 v=3 10\n");
    assert_string_equal(out.p, "point b g=1 {g=1} {v=2} 10\npoint a g=1 {g=1} {v=1} 10\n");
    kap_runner_save(rig, &saved);
    kap_buf_reset(&out);
    kap_runner_advance(rig, kap_runner_now(rig) + INT64_C(1000000000));
    assert_string_equal(out.p, "point a g=2 {g=2} {v=3} 10\n");
    kap_runner_free(rig);

    kap_buf_reset(&out);
    kap_runner_collect(other, "union4", &out);
    if (kap_runner_load(other, kap_buf_str(&saved), &err) != KAP_OK)
        fail_msg("%s", err.msg);
    kap_runner_advance(other, kap_runner_now(other) + INT64_C(2000000000));
    assert_string_equal(out.p, "point a g=2 {g=2} {v=3} 10\n");
    kap_runner_free(other);
}

/* As many steps for each as there are parents, however many wait. */
TEST(a_union_holds_back_many_points_of_one_series)
{
    enum { POINTS = 100000 };
    KAP_AUTO_BUF struct kap_buf out = { 0 }, lines = { 0 };
    struct kap_runner *rig = script_rig(TWO "a|union(b)|log()");
    kap_runner_collect(rig, "union4", &out);
    script_write(rig, "a,g=1 v=1 10\nb,g=1 v=2 10\n");
    kap_buf_reset(&out);
    for (int i = 0; i < POINTS; i++)
        kap_buf_adds(&lines, "a,g=2 v=3 10\n");
    script_write(rig, lines.p);
    assert_int_equal(out.n, 0);
    script_write(rig, "b,g=2 v=4 10\n");
    kap_runner_finish(rig);
    kap_runner_free(rig);
    size_t n = 0;
    for (const char *p = out.p; (p = strchr(p, '\n')); p++)
        n++;
    assert_int_equal(n, POINTS + 1);
    assert_memory_equal(out.p, "point b g=2", strlen("point b g=2"));
}

TEST(a_union_goes_on_without_a_side_that_is_idle)
{
    assert_live(TWO "a|union(b)|log()", "a v=1 0\na v=2 30" S "\na v=3 60" S "\na v=4 90" S "\n", "union4",
                "point a g= {} {v=1} 0\npoint a g= {} {v=2} 30" S "\n");
    assert_live(TWO "a|union(b).idle(5s)|log()", "b v=0 1\na v=1 2\na v=2 7" S "\nb v=3 1" S "\n", "union4",
                "point b g= {} {v=0} 1\npoint a g= {} {v=1} 2\npoint b g= {} {v=3} 1" S "\n");
}

/* It comes once in five minutes: its silence in between means nothing. */
TEST(idle_begins_behind_the_windows_above)
{
    assert_live(TWO "a|window().period(5m).every(5m).align()|count('v')|union(b)|log()",
                "a v=1 0\nb v=1 10" S "\nb v=2 100" S "\nb v=3 290" S "\na v=1 300" S "\nb v=4 301" S "\n", "union6",
                "point b g= {} {v=1} 10" S "\npoint b g= {} {v=2} 100" S "\npoint b g= {} {v=3} 290" S "\n"
                "point a g= {g=} {count=1i} 300" S "\n");
}

TEST(an_outer_join_fills_in_for_a_side_that_is_idle)
{
    assert_live(TWO "a|join(b).as('x', 'y').fill(0.0)|log()", "a v=1 0\na v=2 60" S "\na v=3 61" S "\n", "join4",
                "point a g= {g=} {x.v=1,y.v=0} 0\n");
    assert_live(TWO "a|join(b).as('x', 'y').fill('null').idle(1s)|log()",
                "a,g=1 v=1 0\nb,g=1 v=5 0\na,g=1 v=2 2" S "\na,g=2 v=7 2" S "\na,g=1 v=3 4" S "\nb,g=1 v=6 4" S "\n",
                "join4",
                "point a g=1 {g=1} {x.v=1,y.v=5} 0\npoint a g=1 {g=1} {x.v=2,y.v=null} 2" S "\n"
                "point a g=1 {g=1} {x.v=3,y.v=6} 4" S "\n");
}

TEST(an_outer_join_fills_in_for_what_a_condition_drops)
{
    assert_live(ONE "var b = a|where(lambda: \"v\" > 1)\na|join(b).as('x', 'y').fill(0)|log()",
                "a v=1 10\na v=2 20\na v=1 30\n", "join4",
                "point a g= {g=} {x.v=1,y.v=0} 10\npoint a g= {g=} {x.v=2,y.v=2} 20\n");
}

TEST(an_outer_join_on_tags_goes_on_too)
{
    assert_live("var a = stream|from().measurement('a').groupBy('g')\nvar f = "
                "stream|from().measurement('f').groupBy('g', 'h')\n"
                "f|join(a).as('f', 'a').on('g').fill(0)|log()",
                "f,g=1,h=1 v=1 0\nf,g=1,h=1 v=2 50" S "\nf,g=1,h=1 v=3 130" S "\nf,g=1,h=1 v=4 200" S "\n", "join4",
                "point f g=1,h=1 {g=1,h=1} {a.v=0,f.v=1} 0\n"
                "point f g=1,h=1 {g=1,h=1} {a.v=0,f.v=2} 50" S "\n");
}

static void write_batch(struct kap_runner *rig, const char *node, int64_t time_ns, const char *lines)
{
    struct kap_error err;
    if (*lines && kap_runner_write_batch(rig, node, "m", time_ns, "", lines, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    kap_runner_progress(rig, node, time_ns + 1);
}

/* Errors come, and end: the query then has no rows. */
TEST(an_answer_without_rows_counts_for_a_join)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig("var r = batch|query('SELECT v FROM d.r.r').period(1s).every(1s)\n"
                                        "var e = batch|query('SELECT v FROM d.r.e').period(1s).every(1s)\n"
                                        "r|join(e).as('r', 'e').fill(0.0)|log()");
    kap_runner_collect(rig, "join4", &out);
    write_batch(rig, "query1", 10, "m v=5 1\n");
    write_batch(rig, "query2", 10, "m v=4 1\n");
    write_batch(rig, "query1", 20, "m v=6 2\n");
    write_batch(rig, "query2", 20, "");
    kap_runner_free(rig);
    assert_string_equal(out.p, "begin m nil 10\n  point m nil {} {e.v=4,r.v=5} 1\nend\n"
                               "begin m nil 20\n  point m nil {} {e.v=0,r.v=6} 2\nend\n");
}

static void write_query(struct kap_runner *rig, const char *node, int64_t batch_s, const char *lines)
{
    struct kap_error err;
    const int64_t second = INT64_C(1000000000);
    if (kap_runner_write_batch(rig, node, "m", batch_s * second, "", lines, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    kap_runner_progress(rig, node, (batch_s + 10) * second); /* the next query is due then */
}

/* Progress of batches does not apply to their points: the next query returns those since this one. */
TEST(points_of_queries_are_as_old_as_the_period)
{
    KAP_AUTO_BUF struct kap_buf joined = { 0 }, sums = { 0 };
    struct kap_runner *rig = script_rig("var a = batch|query('SELECT v FROM d.r.a').period(10s).every(10s)|trickle()\n"
                                        "var b = batch|query('SELECT v FROM d.r.b').period(10s).every(10s)|trickle()\n"
                                        "a|sum('v')\na|join(b).as('x', 'y').fill(0.0)|log()");
    kap_runner_collect(rig, "sum5", &sums);
    kap_runner_collect(rig, "join7", &joined);
    write_query(rig, "query1", 10, "m v=1 5" S "\n");
    write_query(rig, "query3", 10, "m v=2 5" S "\n");
    write_query(rig, "query1", 20, "m v=3 15" S "\nm v=3 15" S "\n");
    write_query(rig, "query3", 20, "m v=4 15" S "\n");
    write_query(rig, "query1", 30, "m v=5 21" S "\nm v=6 22" S "\n");
    write_query(rig, "query3", 30, "m v=8 22" S "\nm v=7 21" S "\n"); /* ORDER BY time DESC */
    kap_runner_free(rig);
    assert_string_equal(joined.p, "point m nil {} {x.v=1,y.v=2} 5" S "\npoint m nil {} {x.v=3,y.v=4} 15" S
                                  "\npoint m nil {} {x.v=3,y.v=0} 15" S "\npoint m nil {} {x.v=5,y.v=7} 21" S
                                  "\npoint m nil {} {x.v=6,y.v=8} 22" S "\n");
    assert_string_equal(sums.p, "point m nil {} {sum=1} 5" S "\npoint m nil {} {sum=6} 15" S
                                "\npoint m nil {} {sum=5} 21" S "\npoint m nil {} {sum=6} 22" S "\n");
}

/* Each query brings what came since the one before, and once a point again. */
static void assert_across(const char *call, const char *node, const char *expected)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    KAP_AUTO_FREE char *script = kap_asprintf(
        "batch|query('SELECT v FROM d.r.m').period(1s).every(1s)|%s.acrossBatches()|log()", call);
    struct kap_runner *rig = script_rig(script);
    kap_runner_collect(rig, node, &out);
    write_batch(rig, "query1", 10000, "m v=1 1000\nm v=1 3000\n");
    write_batch(rig, "query1", 20000, "m v=1 3000\nm v=3 5000\n");
    kap_runner_free(rig);
    assert_string_equal(out.p, expected);
}

TEST(state_may_go_on_across_batches)
{
    assert_across("stateDuration(lambda: \"v\" > 0).unit(1u)", "state_duration2",
                  "begin m nil 10000\n  point m nil {} {state_duration=0,v=1} 1000\n"
                  "  point m nil {} {state_duration=2,v=1} 3000\nend\n"
                  "begin m nil 20000\n  point m nil {} {state_duration=4,v=3} 5000\nend\n");
    assert_across("stateCount(lambda: \"v\" > 0)", "state_count2",
                  "begin m nil 10000\n  point m nil {} {state_count=1i,v=1} 1000\n"
                  "  point m nil {} {state_count=2i,v=1} 3000\nend\n"
                  "begin m nil 20000\n  point m nil {} {state_count=3i,v=3} 5000\nend\n");
    assert_across("changeDetect('v')", "changeDetect2",
                  "begin m nil 10000\n  point m nil {} {v=1} 1000\nend\n"
                  "begin m nil 20000\n  point m nil {} {v=3} 5000\nend\n");
    assert_across("derivative('v').unit(1u)", "derivative2",
                  "begin m nil 10000\n  point m nil {} {v=0} 3000\nend\n"
                  "begin m nil 20000\n  point m nil {} {v=1} 5000\nend\n");
}

/* SELECT .. ORDER BY time DESC */
TEST(rows_across_batches_may_begin_with_the_newest)
{
    static const struct {
        const char *call, *node, *second;
    } cases[] = {
        { "stateCount(lambda: \"v\" > 0)", "state_count2",
          "  point m nil {} {state_count=2i,v=3} 5000\n  point m nil {} {state_count=3i,v=2} 3000\n" },
        { "stateDuration(lambda: \"v\" > 0).unit(1u)", "state_duration2",
          "  point m nil {} {state_duration=4,v=3} 5000\n  point m nil {} {state_duration=2,v=2} 3000\n" },
        { "derivative('v').unit(1u).as('d')", "derivative2",
          "  point m nil {} {d=0.5,v=3} 5000\n  point m nil {} {d=0.5,v=2} 3000\n" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        KAP_AUTO_FREE char *expected = kap_asprintf("begin m nil 20000\n%send\nbegin m nil 30000\nend\n",
                                                    cases[i].second);
        KAP_AUTO_FREE char *script = kap_asprintf(
            "batch|query('SELECT v FROM d.r.m').period(1s).every(1s)|%s.acrossBatches()|log()", cases[i].call);
        struct kap_runner *rig = script_rig(script);
        write_batch(rig, "query1", 10000, "m v=1 1000\n");
        kap_runner_collect(rig, cases[i].node, &out);
        write_batch(rig, "query1", 20000, "m v=3 5000\nm v=2 3000\n");
        write_batch(rig, "query1", 30000, "m v=3 5000\nm v=2 3000\n");
        kap_runner_free(rig);
        assert_string_equal(out.p, expected);
    }
}

TEST(a_derivative_drops_the_overlap_of_batches_in_descending_order)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *runner = script_rig(
        "batch|query('SELECT v FROM d.r.m').period(1s).every(1s)|derivative('v').unit(1u).acrossBatches()|log()");
    write_batch(runner, "query1", 10000, "m v=2 3000\nm v=1 1000\n");
    kap_runner_collect(runner, "derivative2", &out);
    write_batch(runner, "query1", 20000, "m v=6 5000\nm v=2 3000\nm v=1 1000\n");
    kap_runner_free(runner);
    assert_string_equal(out.p, "begin m nil 20000\n  point m nil {} {v=2} 5000\nend\n");
}

/* History that is written one measurement after the other is joined, however long it is. */
TEST(an_inner_join_waits_for_the_other_side)
{
    assert_live(TWO "a|join(b).as('x', 'y')|log()",
                "a v=1 0\na v=2 3600" S "\na v=3 7200" S "\nb v=1 0\nb v=2 3600" S "\n", "join4",
                "point a g= {g=} {x.v=1,y.v=1} 0\npoint a g= {g=} {x.v=2,y.v=2} 3600" S "\n");
}

static void assert_bounded(const char *script, const char *series, int groups, int rounds, int64_t most_bytes)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    struct kap_runner *rig = script_rig(script);
    for (int round = 0; round < rounds; round++) {
        kap_buf_reset(&lines);
        for (int g = 0; g < groups; g++)
            kap_buf_addf(&lines, "%s,g=%d v=1 %d0" S "\n", series, g, round * 3);
        script_write(rig, lines.p);
        assert_in_range(script_bytes(rig), 1, most_bytes);
    }
    kap_runner_free(rig);
}

TEST(what_waits_for_a_side_that_is_gone_is_bounded)
{
    static const char *const on = "var a = stream|from().measurement('a').groupBy('g')\n"
                                  "var f = stream|from().measurement('f').groupBy('g', 'h')\n"
                                  "f|join(a).as('f', 'a').on('g')|log()";
    assert_bounded(TWO "a|join(b).as('x', 'y')|log()", "a", 100000, 8, 140 << 20);
    for (size_t i = 0; i < short_or_long(0, 2); i++)
        assert_bounded(on, i ? "a" : "f,h=1", 30000, 20, 110 << 20);
}

TEST(a_window_that_is_due_goes_with_points_that_were_dropped)
{
    static const char *const script = ONE "a|where(lambda: \"v\" > 0)|window().period(10s).every(10s)|count('v')|log()";
    assert_live(script, "a v=1 0\na v=2 5" S "\na v=0 10" S "\na v=0 30" S "\n", "count4",
                "point a g= {g=} {count=2i} 10" S "\n");
    assert_live(script, "a v=1 0\na v=2 5" S "\na v=0 10" S "\na v=3 11" S "\na v=3 21" S "\n", "count4",
                "point a g= {g=} {count=2i} 10" S "\npoint a g= {g=} {count=1i} 21" S "\n");
}

/* Other hosts of the group may be behind: no point is lost. */
TEST(what_comes_late_for_such_a_window_counts_in_the_next)
{
    assert_live(ONE "a|where(lambda: \"v\" > 0)|window().period(10s).every(10s).align()|count('v')|log()",
                "a v=1 5" S "\na v=0 10" S "\na v=1 9" S "\na v=1 11" S "\na v=1 20" S "\na v=1 30" S "\n", "count4",
                "point a g= {g=} {count=1i} 10" S "\npoint a g= {g=} {count=2i} 20" S
                "\npoint a g= {g=} {count=1i} 30" S "\n");
}

TEST(points_of_one_time_end_with_it)
{
    assert_live(ONE "a|where(lambda: \"v\" > 0)|flatten().on('h')|log()", "a,h=1 v=1 10\na,h=2 v=2 10\na,h=1 v=0 20\n",
                "flatten3", "point a g= {g=} {1.v=1,2.v=2} 10\n");
    assert_live(ONE "a|where(lambda: \"v\" > 0)|combine(lambda: TRUE, lambda: TRUE).as('x', 'y')|log()",
                "a,h=1 v=1 10\na,h=2 v=2 10\na,h=1 v=0 20\n", "combine3",
                "point a g= {x.h=1,y.h=2} {x.v=1,y.v=2} 10\n");
    assert_live(ONE "a|where(lambda: \"v\" > 0)|sum('v')|log()", "a,h=1 v=1 10\na,h=2 v=2 10\na,h=1 v=0 20\n", "sum3",
                "point a g= {g=} {sum=3} 10\n");
}

TEST(a_snapshot_has_how_far_time_has_come)
{
    static const char *const script = TWO "a|union(b).idle(5s)|log()";
    KAP_AUTO_BUF struct kap_buf out = { 0 }, saved = { 0 };
    struct kap_error err;
    struct kap_runner *rig = script_rig(script);
    script_write(rig, "a v=1 0\na v=2 10" S "\n");
    kap_runner_save(rig, &saved);
    kap_runner_free(rig);
    rig = script_rig(script);
    kap_runner_collect(rig, "union4", &out);
    if (kap_runner_load(rig, kap_buf_str(&saved), &err) != KAP_OK)
        fail_msg("%s", err.msg);
    script_write(rig, "b v=3 4" S "\n");
    kap_runner_free(rig);
    assert_string_equal(out.p, "point b g= {} {v=3} 4" S "\n");
}

/* Most of its parents are silent at any time, and some for long. */
TEST(a_union_of_many_follows_time_and_the_order_of_its_parents)
{
    enum { PARENTS = 30, TIMES = 300 };
    KAP_AUTO_BUF struct kap_buf script = { 0 }, lines = { 0 }, want = { 0 }, got = { 0 };
    struct kap_random r;
    char name[16];
    kap_random_seed(&r, 1);
    for (int i = 0; i < PARENTS; i++)
        kap_buf_addf(&script, "var p%d = stream|from().measurement('m%d')\n", i, i);
    kap_buf_adds(&script, "p0|union(p1");
    for (int i = 2; i < PARENTS; i++)
        kap_buf_addf(&script, ", p%d", i);
    kap_buf_adds(&script, ")|log()\n");
    struct kap_runner *rig = script_rig(script.p);
    int number = PARENTS;
    do
        snprintf(name, sizeof name, "union%d", number++);
    while (!kap_runner_node(rig, name) && number < 4 * PARENTS);
    kap_runner_collect(rig, name, &got);
    for (int t = 1; t <= TIMES; t++) {
        bool speaks[PARENTS];
        const int first = (int)kap_random_below(&r, PARENTS);
        kap_buf_reset(&lines);
        for (int k = 0; k < PARENTS; k++) {
            const int i = (first + k) % PARENTS;
            speaks[i] = kap_random_below(&r, i % 3 ? 4 : 100) == 0;
            if (speaks[i])
                kap_buf_addf(&lines, "m%d v=1 %d000000000\n", i, t);
        }
        for (int k = 1; k <= PARENTS; k++) /* the one that union() was called on comes last */
            if (speaks[k % PARENTS])
                kap_buf_addf(&want, "point m%d nil {} {v=1} %d000000000\n", k % PARENTS, t);
        if (lines.n)
            script_write(rig, lines.p);
    }
    kap_runner_finish(rig);
    assert_string_equal(got.p, want.p);
    kap_runner_free(rig);
}

/* A barrier, or progress of all groups, at from() nodes. */
static void pass_time(struct kap_runner *rig, int nfrom, int64_t time_ns, bool barrier)
{
    struct kap_group *g = kap_groups_get(kap_runner_groups(rig), &(struct kap_dims){ 0 }, kap_sym_c("a"),
                                         kap_tags_empty);
    for (int i = 1; i <= nfrom; i++) {
        char node[16];
        snprintf(node, sizeof node, "from%d", i);
        if (barrier)
            kap_runner_barrier(rig, node, &(struct kap_barrier){ time_ns, g });
        else
            kap_runner_progress(rig, node, time_ns);
    }
    kap_group_unref(kap_runner_groups(rig), g);
}

/* At 12.2 s a point of 11.4 s is held back, as it may belong to the next one. It comes out at 11 s: no window is closed without it. */
TEST(time_does_not_overtake_what_a_tolerance_holds_back)
{
    static const struct {
        const char *call, *window;
        int nfrom;
    } nodes[] = {
        { "stream|from().measurement('a')|flatten().on('h').dropOriginalFieldName().tolerance(1s)", "window3", 1 },
        { "stream|from().measurement('a')|combine(lambda: TRUE).as('h').tolerance(1s)|eval(lambda: \"h.v\").as('x')",
          "window4", 1 },
        { "var a = stream|from().measurement('a')\nvar b = stream|from().measurement('b')\n"
          "a|join(b).as('x', 'y').tolerance(1s).fill(0)|eval(lambda: \"x.v\").as('x')",
          "window6", 2 },
    };
    const int64_t ms = 1000000;
    for (size_t i = 0; i < 2 * KAP_COUNT(nodes); i++) {
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        KAP_AUTO_FREE char *script = kap_asprintf("%s|window().period(1s).every(1s).align()|log()", nodes[i / 2].call);
        struct kap_runner *rig = script_rig(script);
        kap_runner_collect(rig, nodes[i / 2].window, &out);
        script_write(rig, "a,h=x v=1 10000000000\nb v=1 10000000000\na,h=x v=2 11400000000\n");
        pass_time(rig, nodes[i / 2].nfrom, 12200 * ms, i % 2);
        if (out.p && strstr(out.p, "12000000000"))
            fail_msg("%s: closed too early\n%s", script, out.p);
        pass_time(rig, nodes[i / 2].nfrom, 14000 * ms, i % 2);
        kap_runner_free(rig);
        const char *second = out.p ? strstr(out.p, "12000000000\n  point a nil {") : NULL;
        if (!second || !strstr(second, "x=2} 11000000000\n"))
            fail_msg("%s\n%s", script, out.p ? out.p : "");
    }
}

/* The sum of the first pair is known once the join has dropped the second point, which has no partner. */
TEST(dropped_sets_report_progress_for_the_new_name)
{
    static const struct {
        const char *db, *line;
    } lines[] = {
        { "x", "m v=1 1\n" }, { "y", "m v=1 1\n" }, { "x", "m v=2 2\n" }, { "y", "m v=3 3\n" }, { "x", "m v=4 4\n" }
    };
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    struct kap_runner *rig = script_rig("var a = stream|from().database('x').groupByMeasurement()\n"
                                        "var b = stream|from().database('y').groupByMeasurement()\n"
                                        "a|join(b).as('x', 'y').streamName('u')|sum('x.v')|log()");
    kap_runner_collect(rig, "sum5", &out);
    for (size_t i = 0; i < KAP_COUNT(lines); i++)
        assert_int_equal(kap_runner_write(rig, lines[i].db, "rp", lines[i].line, &err), KAP_OK);
    kap_runner_free(rig);
    assert_non_null(out.p);
    assert_string_equal(out.p, "point u u {} {sum=1} 1\n");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
