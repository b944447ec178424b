#include "stream/nodes/script.h"

#include "base/time/duration.h"
#include "stream/nodes/join/parent_queue.h"
#include "stream/runtime/instance.h"

#define TWO "var a = stream|from().measurement('a').groupBy('g')\nvar b = stream|from().measurement('b').groupBy('g')\n"

TEST(points_of_one_time_and_group_are_joined)
{
    assert_script(TWO "a|join(b).as('x', 'y')|log()",
                  "a,g=1 v=1 10\nb,g=1 v=2 10\na,g=2 v=3 10\nb,g=1 v=4 20\na,g=1 v=5 30\nb,g=1 v=6 30\n", "join4",
                  "point a g=1 {g=1} {x.v=1,y.v=2} 10\n"
                  "point a g=1 {g=1} {x.v=5,y.v=6} 30\n");
}

TEST(the_later_parent_wins_if_two_fields_get_the_same_name)
{
    assert_script(TWO "a|join(b).as('x', 'xy').delimiter('yy')|log()",
                  "a,g=1 yv=1 10\nb,g=1 v=2 10\na,g=1 yv=3 20\nb,g=1 v=4 20\n", "join4",
                  "point a g=1 {g=1} {xyyyv=2} 10\n"
                  "point a g=1 {g=1} {xyyyv=4} 20\n");
}

TEST(what_is_missing_is_filled_with_its_own_names_and_types)
{
    assert_script(TWO "a|join(b).as('x', 'y').fill(1.0).delimiter('#')|log()",
                  "a,g=1 v=1 10\nb,g=1 w=2i 20\na,g=1 v=3 30\n", "join4",
                  "point a g=1 {g=1} {x#v=1,y#w=1i} 10\n"
                  "point b g=1 {g=1} {x#v=1,y#w=2i} 20\n"
                  "point a g=1 {g=1} {x#v=3,y#w=1i} 30\n");
    /* no number is a text or a boolean; a field that is a float at times is one */
    assert_script(TWO "a|join(b).as('x', 'y').fill(7)|log()",
                  "a v=1 10\nb s=\"t\",o=true,f=2i 10\na v=2 20\nb s=\"t\",f=2.5 30\na v=3 40\nb f=3i 50\n", "join4",
                  "point a g= {g=} {x.v=1,y.f=2i,y.o=true,y.s=\"t\"} 10\n"
                  "point a g= {g=} {x.v=2,y.f=7i,y.o=null,y.s=null} 20\n"
                  "point b g= {g=} {x.v=7,y.f=2.5,y.s=\"t\"} 30\n"
                  "point a g= {g=} {x.v=3,y.f=7,y.o=null,y.s=null} 40\n"
                  "point b g= {g=} {x.v=7,y.f=3i} 50\n");
    assert_script(TWO "var c = stream|from().measurement('c').groupBy('g')\n"
                      "a|join(b, c).as('x', 'y', 'z').fill('null')|log()",
                  "a v=1 10\nb w=2 20\nc u=3 30\n", "join6",
                  "point a g= {g=} {x.v=1,y.w=null,z.u=null} 10\n"
                  "point b g= {g=} {x.v=null,y.w=2,z.u=null} 20\n"
                  "point c g= {g=} {x.v=null,y.w=null,z.u=3} 30\n");
    assert_script(TWO "a|join(b).as('x', 'y').fill('null').streamName('s')|log()", "a,g=1 v=1 10\n", "join4",
                  "point s g=1 {g=1} {x.v=1,y.v=null} 10\n");
}

/* A side that is silent since a restart is still known. */
TEST(a_snapshot_has_the_columns_of_a_side)
{
    static const char *const script = TWO "a|join(b).as('x', 'y').fill(0)|log()";
    KAP_AUTO_BUF struct kap_buf out = { 0 }, saved = { 0 };
    struct kap_error err;
    struct kap_runner *rig = script_rig(script);
    script_write(rig, "a v=1 10\nb w=2.5 10\n");
    kap_runner_save(rig, &saved);
    kap_runner_free(rig);
    rig = script_rig(script);
    kap_runner_collect(rig, "join4", &out);
    if (kap_runner_load(rig, kap_buf_str(&saved), &err) != KAP_OK)
        fail_msg("%s", err.msg);
    script_write(rig, "a v=1 20\n");
    kap_runner_finish(rig);
    kap_runner_free(rig);
    assert_string_equal(out.p, "point a g= {g=} {x.v=1,y.w=0} 20\n");
}

/* After `saved`, the lines come and the data ends. */
static void assert_restarted(const char *script, struct kap_str saved, const char *lines, const char *expected)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    struct kap_runner *rig = script_rig(script);
    kap_runner_collect(rig, "join4", &out);
    if (kap_runner_load(rig, saved, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    script_write(rig, lines);
    kap_runner_finish(rig);
    kap_runner_free(rig);
    assert_non_null(out.p);
    assert_string_equal(out.p, expected);
}

/* Saved with the numbers of columns beside enum kap_group_status, and times that are not rounded, after
 *     a,g=1 v=1,s="t" 900   b,g=1 w=2,n=3i 1000   a,g=2 v=1 900   b,g=2 z=2 1000   a,g=1 v=3 3300 */
static const char numbers_beside_stays[] =
    "4b53334e010000000500000066726f6d3132881ab689f170b3000000004e020000000500000066726f6d325a9f8f6c32003b00000000004e"
    "03000000050000006a6f696e340c6907b0ea4fa57a9d02000004020000000000000000000000000000000000000000000080000000000000"
    "00000000000000000080010000000000000001080000000000000001636f6c756d6e73010000000000000000000000000000000000000000"
    "0000008000000000000000800400000000000000000000000000000000010000000000000000000000000000000100000000000000000100"
    "0000000000000001080000000000000001636f6c756d6e73000000000000000001080000000000000001636f6c756d6e7301000000000000"
    "0000000000000000000002000000000000000101000000000000007601000000000000000001010000000000000073030000000000000000"
    "0000000000000000000100000000000000000000000000000001000000000000000001000000000000000001080000000000000001636f6c"
    "756d6e73000000000000000001080000000000000001636f6c756d6e73010000000000000000000000000000000001000000000000000101"
    "0000000000000076010000000000000000010000000000000000010000000000000000000000000000000100000000000000000100000000"
    "0000000001080000000000000001636f6c756d6e73000000000000000001080000000000000001636f6c756d6e7301000000000000000000"
    "000000000000000200000000000000010100000000000000770100000000000000000101000000000000006e020000000000000000010000"
    "0000000000000100000000000000000000000000000001000000000000000001000000000000000001080000000000000001636f6c756d6e"
    "73000000000000000001080000000000000001636f6c756d6e73010000000000000000000000000000000001000000000000000101000000"
    "000000007a010000000000000000000000000000000047030000000000000000000000000000000100000001000000670100000001000000"
    "670100000031c1000000040200000000000000e40c00000000000005e8030000000000000501000000000000000000000000000000000100"
    "000000000000e40c000000000000010200000000000000646201020000000000000072700101000000000000006101000000000000000101"
    "0000000000000067010000000000000031000001000000000000000101000000000000006701000000000000000101000000000000006701"
    "0000000000000031010000000000000001010000000000000076010000000000000840470300000001000000000000000000000001000000"
    "0100000067010000000100000067010000003223000000040200000000000000840300000000000009e80300000000000009000000000000"
    "0000";

TEST(an_earlier_snapshot_has_the_columns_too)
{
    KAP_AUTO_BUF struct kap_buf saved = { 0 };
    for (const char *p = numbers_beside_stays; *p; p += 2) {
        const char byte[] = { p[0], p[1], 0 };
        kap_buf_addc(&saved, (char)strtol(byte, NULL, 16));
    }
    assert_restarted(TWO "a|join(b).as('x', 'y').fill(7).tolerance(1u)|log()", kap_buf_str(&saved),
                     "a,g=1 v=4 9000\na,g=2 v=5 9000\n",
                     "point a g=1 {g=1} {x.v=3,y.n=7i,y.w=7} 3000\npoint a g=1 {g=1} {x.v=4,y.n=7i,y.w=7} 9000\n"
                     "point a g=2 {g=2} {x.v=5,y.z=7} 9000\n");
}

/* Members of earlier releases take the state over in an upgrade: they expect rounded times, and enum kap_group_status alone. */
TEST(the_state_of_a_group_suits_earlier_releases)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    struct kap_snap r;
    struct kap_group *kg;
    void *gs;
    uint32_t at = 0;
    struct kap_runner *rig = script_rig(TWO "a|join(b).as('x', 'y').fill(0).tolerance(1u)|log()");
    script_write(rig, "a,g=1 v=1 1400\nb,g=1 v=1 1400\n");
    struct kap_node *n = kap_runner_node(rig, "join4");
    assert_true(kap_node_next_group(n, &at, &kg, &gs));
    n->run->save(n, n->state, gs, kg, &out);
    assert_int_equal(kap_snap_reader(&r, kap_buf_str(&out), 4, &err), KAP_OK);
    assert_int_equal(kap_snap_get_u64(&r), 2);
    for (int i = 0; i < 2; i++) {
        assert_in_range(kap_snap_get_i64(&r), 1,
                        1000); /* all of these are 1000 for them: more than 0, not more than 1000 */
        assert_int_equal(kap_snap_get_byte(&r), KAP_GROUP_ACTIVE);
    }
    assert_int_equal(kap_snap_get_u64(&r), 0);
    assert_int_equal(kap_snap_end(&r, &err), KAP_OK);
    kap_runner_free(rig);
}

/* One list of columns for each group that differs, not for each that there was; all are in the snapshot. */
TEST(columns_take_as_much_memory_as_there_are)
{
    enum { FIELDS = 400, GROUPS = 100 };
    static const char script[] = TWO "a|join(b).as('x', 'y').fill(0)|log()";
    KAP_AUTO_BUF struct kap_buf lines = { 0 }, saved = { 0 };
    struct kap_runner *rig = script_rig(script);
    script_write(rig, "a,g=x v=1 1\nb,g=x f=1 1\n");
    const int64_t before = script_bytes(rig);
    for (int i = 0; i < FIELDS; i++)
        kap_buf_addf(&lines, "a,g=x v=1 %d\nb,g=x f%d=1 %d\n", i + 2, i, i + 2);
    script_write(rig, lines.p);
    const int64_t bytes = script_bytes(rig) - before;
    assert_in_range(bytes, FIELDS * 2 * sizeof(void *), FIELDS * 4 * sizeof(void *));
    kap_buf_reset(&lines);
    for (int i = 0; i < GROUPS; i++)
        kap_buf_addf(&lines, "a,g=%d v=1 1000\nb,g=%d g%d=1 1000\n", i, i, i);
    script_write(rig, lines.p);
    kap_runner_save(rig, &saved);
    kap_runner_free(rig);
    assert_restarted(script, kap_buf_str(&saved), "a,g=0 v=2 2000\na,g=99 v=2 2000\n",
                     "point a g=0 {g=0} {x.v=2,y.g0=0} 2000\npoint a g=99 {g=99} {x.v=2,y.g99=0} 2000\n");
}

/* Only what goes because nothing comes is worth an error. */
TEST(what_has_no_partner_at_the_end_is_no_error)
{
    struct kap_runner *rig = script_rig(TWO "a|join(b).as('x', 'y')|log()");
    script_write(rig, "a v=1 10\nb v=2 10\na v=3 20\n");
    kap_runner_finish(rig);
    assert_int_equal(script_errors(rig, "join4"), 0);
    kap_runner_free(rig);
}

TEST(the_delimiter_may_be_empty)
{
    assert_script(TWO "a|join(b).as('x', 'y').delimiter('')|log()", "a v=1 10\nb v=2 10\na v=3 20\n", "join4",
                  "point a g= {g=} {xv=1,yv=2} 10\n");
}

TEST(equal_times_pair_up_in_order)
{
    assert_script(TWO "a|join(b).as('x', 'y')|log()", "a v=1 10\na v=2 10\na v=3 10\nb v=4 10\nb v=5 10\n", "join4",
                  "point a g= {g=} {x.v=1,y.v=4} 10\n"
                  "point a g= {g=} {x.v=2,y.v=5} 10\n");
}

TEST(tolerance_rounds_and_late_sides_still_match)
{
    assert_script(TWO "a|join(b).as('x', 'y').tolerance(1u)|log()",
                  "a v=1 900\na v=2 2100\nb v=3 1400\nb v=4 1900\nb v=5 5000\na v=6 5499\n", "join4",
                  "point a g= {g=} {x.v=1,y.v=3} 1000\n"
                  "point a g= {g=} {x.v=2,y.v=4} 2000\n"
                  "point a g= {g=} {x.v=6,y.v=5} 5000\n");
}

/* Each time follows one that rounds to a neighbouring multiple, or to the same. */
TEST(halves_of_the_tolerance_round_to_the_later_time)
{
    assert_script(TWO "a|join(b).as('x', 'y').tolerance(1u)|log()",
                  "a v=1 500\nb v=2 1499\na v=3 1500\nb v=4 1500\na v=5 1499\nb v=6 500\n", "join4",
                  "point a g= {g=} {x.v=1,y.v=2} 1000\n"
                  "point a g= {g=} {x.v=3,y.v=4} 2000\n"
                  "point a g= {g=} {x.v=5,y.v=6} 1000\n");
}

TEST(points_within_the_tolerance_meet_wherever_it_begins)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 }, want = { 0 };
    for (int i = 0; i < 10; i++) {
        const int a = 5000 * i + 400 + 20 * i, b = a + 200, middle = (a + 500) / 1000 * 1000;
        kap_buf_addf(&lines, "a v=%d %d\nb v=%d %d\n", i, a, i, b);
        kap_buf_addf(&want, "point a g= {g=} {x.v=%d,y.v=%d} %d\n", i, i, middle);
    }
    assert_live(TWO "a|join(b).as('x', 'y').tolerance(1u)|log()", lines.p, "join4", want.p);
    assert_live(TWO "a|join(b).as('x', 'y').tolerance(1u).fill(0.0)|log()", lines.p, "join4", want.p);
    /* a pair of one multiple is not taken apart; what is left meets what is next to it */
    assert_script(TWO "a|join(b).as('x', 'y').tolerance(1u)|log()",
                  "a v=1 450\nb v=2 600\na v=3 1200\nb v=4 1800\na v=5 1450\n", "join4",
                  "point a g= {g=} {x.v=3,y.v=2} 1000\npoint a g= {g=} {x.v=5,y.v=4} 1000\n");
    assert_script("var a = stream|from().measurement('a').groupBy('b')\n"
                  "var f = stream|from().measurement('f').groupBy('b', 'f')\n"
                  "f|join(a).as('f', 'a').on('b').tolerance(1u)|log()",
                  "a v=1 400\nf,f=1 v=2 600\nf,f=2 v=3 700\nf,f=1 v=4 5300\na v=5 5600\nf,f=1 v=0 9000\na v=0 9000\n",
                  "join4",
                  "point f b=,f=1 {b=,f=1} {a.v=1,f.v=2} 1000\npoint f b=,f=2 {b=,f=2} {a.v=1,f.v=3} 1000\n"
                  "point f b=,f=1 {b=,f=1} {a.v=5,f.v=4} 5000\npoint f b=,f=1 {b=,f=1} {a.v=0,f.v=0} 9000\n");
}

/* Points at equal intervals are joined with those of their own time only, and no later than without a tolerance. */
TEST(a_tolerance_changes_nothing_for_points_on_its_multiples)
{
    assert_live(TWO "a|join(b).as('x', 'y').tolerance(10u).fill(0.0)|log()",
                "a v=1 10000\nb v=2 20000\na v=3 30000\nb v=4 30000\n", "join4",
                "point a g= {g=} {x.v=1,y.v=0} 10000\npoint b g= {g=} {x.v=0,y.v=2} 20000\n"
                "point a g= {g=} {x.v=3,y.v=4} 30000\n");
}

TEST(batches_are_joined_within_the_tolerance)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    struct kap_runner *rig = script_rig("var a = batch|query('SELECT v FROM d.r.a').period(1s).every(1s)\n"
                                        "var b = batch|query('SELECT v FROM d.r.b').period(1s).every(1s)\n"
                                        "a|join(b).as('x', 'y').tolerance(1u).fill(0)|log()");
    kap_runner_collect(rig, "join4", &out);
    assert_int_equal(kap_runner_write_batch(rig, "query1", "m", 9000, "", "m v=1 400\nm v=2 3000\nm v=3 5450\n", &err),
                     KAP_OK);
    assert_int_equal(kap_runner_write_batch(rig, "query2", "m", 9000, "", "m w=4 600\nm w=5 5600\n", &err), KAP_OK);
    kap_runner_free(rig);
    assert_string_equal(out.p,
                        "begin m nil 9000\n  point m nil {} {x.v=1,y.w=4} 0\n  point m nil {} {x.v=2,y.w=0} 3000\n"
                        "  point m nil {} {x.v=3,y.w=5} 5000\nend\n");
}

/* Several coarse points of one time: the first one is joined, on whichever side points arrive first. */
TEST(on_gives_the_same_rows_in_any_order)
{
    static const char *const script = "var a = stream|from().measurement('a').groupBy('b')\n"
                                      "var f = stream|from().measurement('f').groupBy('b', 'f')\n"
                                      "a|join(f).as('a', 'f').on('b')|log()";
    static const char *const orders[] = { "a v=1 10\na v=2 10\nf v=3 10\nf v=4 10\n",
                                          "f v=3 10\nf v=4 10\na v=1 10\na v=2 10\n",
                                          "f v=3 10\na v=1 10\na v=2 10\nf v=4 10\n",
                                          "a v=1 10\nf v=3 10\nf v=4 10\na v=2 10\n" };
    for (size_t i = 0; i < KAP_COUNT(orders); i++) {
        KAP_AUTO_FREE char *lines = kap_asprintf("%sa v=5 20\nf v=6 20\n", orders[i]);
        assert_script(script, lines, "join4",
                      "point a b=,f= {b=,f=} {a.v=1,f.v=3} 10\npoint a b=,f= {b=,f=} {a.v=1,f.v=4} 10\n"
                      "point a b=,f= {b=,f=} {a.v=5,f.v=6} 20\n");
    }
}

TEST(a_new_name_is_that_of_the_group)
{
    assert_script("var a = stream|from().measurement('a').groupByMeasurement()\n"
                  "a|join(a|where(lambda: TRUE)).as('x', 'y').streamName('u')|log()",
                  "a v=1 10\n", "join4", "point u u {} {x.v=1,y.v=1} 10\n");
    assert_script("var a = stream|from().groupBy('g').groupByMeasurement().measurement('a')\n"
                  "var b = stream|from().groupBy('g').groupByMeasurement().measurement('b')\n"
                  "a|union(b).rename('u')|stateCount(lambda: TRUE)|log()",
                  "a,g=1 v=1 10\nb,g=1 v=2 20\na,g=1 v=3 30\n", "state_count5",
                  "point u u\ng=1 {g=1} {state_count=1i,v=1} 10\npoint u u\ng=1 {g=1} {state_count=2i,v=2} 20\n"
                  "point u u\ng=1 {g=1} {state_count=3i,v=3} 30\n");
}

TEST(on_joins_the_coarse_with_the_fine)
{
    static const char *const script = "var a = stream|from().measurement('a').groupBy('b')\n"
                                      "var f = stream|from().measurement('f').groupBy('b', 'f')\n"
                                      "a|join(f).as('a', 'f').on('b').fill('none')|log()";
    assert_script(script,
                  "f,b=A,f=1 v=1 10\na,b=A v=100 10\nf,b=A,f=2 v=2 10\nf,b=B,f=1 v=3 10\na,b=A v=200 20\n"
                  "f,b=A,f=1 v=4 20\na,b=A v=300 30\n",
                  "join4",
                  "point a b=A,f=1 {b=A,f=1} {a.v=100,f.v=1} 10\n"
                  "point a b=A,f=2 {b=A,f=2} {a.v=100,f.v=2} 10\n"
                  "point a b=A,f=1 {b=A,f=1} {a.v=200,f.v=4} 20\n");
}

/* Two coarser sides and a finer one: whatever comes first, and also when one is far behind. */
TEST(on_joins_three_sides_in_any_order)
{
    static const char script[] = "var a = stream|from().measurement('a').groupBy('b')\n"
                                 "var c = stream|from().measurement('c').groupBy('b')\n"
                                 "var f = stream|from().measurement('f').groupBy('b', 'f')\n"
                                 "f|join(a, c).as('f', 'a', 'c').on('b')|log()";
    static const char *const orders[] = { "acf", "afc", "caf", "cfa", "fac", "fca" };
    for (size_t i = 0; i < KAP_COUNT(orders); i++) {
        KAP_AUTO_BUF struct kap_buf lines = { 0 }, late = { 0 };
        for (int t = 10; t < 50; t += 10)
            for (const char *side = orders[i]; *side; side++)
                kap_buf_addf(&lines, "%c,b=1%s v=%d %d\n", *side, *side == 'f' ? ",f=1" : "", t, t);
        for (const char *side = orders[i]; *side; side++)
            for (int t = 10; t < 50; t += 10)
                kap_buf_addf(&late, "%c,b=1%s v=%d %d\n", *side, *side == 'f' ? ",f=1" : "", t, t);
        static const char expected[] = "point f b=1,f=1 {b=1,f=1} {a.v=10,c.v=10,f.v=10} 10\n"
                                       "point f b=1,f=1 {b=1,f=1} {a.v=20,c.v=20,f.v=20} 20\n"
                                       "point f b=1,f=1 {b=1,f=1} {a.v=30,c.v=30,f.v=30} 30\n"
                                       "point f b=1,f=1 {b=1,f=1} {a.v=40,c.v=40,f.v=40} 40\n";
        assert_script(script, lines.p, "join6", expected);
        assert_script(script, late.p, "join6", expected);
    }
}

TEST(on_takes_late_points_in_their_place)
{
    assert_script("var a = stream|from().measurement('a').groupBy('b')\n"
                  "var f = stream|from().measurement('f').groupBy('b', 'f')\na|join(f).as('a', 'f').on('b')|log()",
                  "f,b=1,f=1 v=2 20\nf,b=1,f=1 v=1 10\na,b=1 v=1 10\na,b=1 v=2 20\n", "join4",
                  "point a b=1,f=1 {b=1,f=1} {a.v=1,f.v=1} 10\npoint a b=1,f=1 {b=1,f=1} {a.v=2,f.v=2} 20\n");
}

/* SELECT .. ORDER BY time DESC */
TEST(batches_may_begin_with_the_newest)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    struct kap_runner *rig = script_rig("var a = batch|query('SELECT v FROM d.r.a').period(1s).every(1s)\n"
                                        "var b = batch|query('SELECT v FROM d.r.b').period(1s).every(1s)\n"
                                        "a|join(b).as('x', 'y')|log()");
    kap_runner_collect(rig, "join4", &out);
    assert_int_equal(kap_runner_write_batch(rig, "query1", "m", 40, "", "m v=3 30\nm v=1 10\n", &err), KAP_OK);
    assert_int_equal(kap_runner_write_batch(rig, "query2", "m", 40, "", "m v=6 30\nm v=5 20\nm v=4 10\n", &err),
                     KAP_OK);
    kap_runner_free(rig);
    assert_string_equal(out.p, "begin m nil 40\n  point m nil {} {x.v=1,y.v=4} 10\n"
                               "  point m nil {} {x.v=3,y.v=6} 30\nend\n");
}

/* Each tick has a batch of the time 10, as with groupBy(time()). At the third one, the second query has no rows. */
TEST(batches_that_are_older_than_their_tick_are_joined_at_every_tick)
{
    static const char *const lines[][2] = { { "m v=1 10\n", "m v=2 10\n" },
                                            { "m v=3 10\n", "m v=4 10\n" },
                                            { "m v=5 10\n", NULL },
                                            { "m v=7 10\n", "m v=8 10\n" } };
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    struct kap_runner *rig = script_rig("var a = batch|query('SELECT v FROM d.r.a').period(1s).every(1s)\n"
                                        "var b = batch|query('SELECT v FROM d.r.b').period(1s).every(1s)\n"
                                        "a|join(b).as('x', 'y').fill(0)|log()");
    kap_runner_collect(rig, "join4", &out);
    for (size_t tick = 0; tick < KAP_COUNT(lines); tick++)
        for (size_t side = 0; side < 2; side++) {
            const char *node = side ? "query2" : "query1";
            if (lines[tick][side])
                assert_int_equal(kap_runner_write_batch(rig, node, "m", 10, "", lines[tick][side], &err), KAP_OK);
            kap_runner_progress(rig, node, 20 + 10 * (int64_t)tick);
        }
    kap_runner_free(rig);
    assert_string_equal(out.p, "begin m nil 10\n  point m nil {} {x.v=1,y.v=2} 10\nend\n"
                               "begin m nil 10\n  point m nil {} {x.v=3,y.v=4} 10\nend\n"
                               "begin m nil 10\n  point m nil {} {x.v=5,y.v=0} 10\nend\n"
                               "begin m nil 10\n  point m nil {} {x.v=7,y.v=8} 10\nend\n");
}

/* Runs a join of the queries a, c and f, of which only f is grouped by the tag f. `below` follows each query. Each
 * letter of `responses` is the next response of that query, and has no rows if it is a capital. A response has the time
 * 10 s, as with groupBy(time()), and its number as the value. The query a runs every `a_step_s`, the others every 10 s.
 * `expected` has the digits of the values in each joined point. */
static void assert_ticks(const char *below, const char *join, int64_t a_step_s, const char *responses,
                         const char *expected)
{
    static const char names[] = "acf";
    KAP_AUTO_BUF struct kap_buf script = { 0 }, out = { 0 }, values = { 0 };
    struct kap_error err;
    int counts[3] = { 0 };
    const int nodes_per_query = *below ? 2 : 1;
    for (const char *name = names; *name; name++)
        kap_buf_addf(&script, "var %c = batch|query('SELECT v FROM d.r.m').period(1s).every(1s)%s\n", *name, below);
    kap_buf_addf(&script, "%s|log()", join);
    struct kap_runner *rig = script_rig(script.p);
    KAP_AUTO_FREE char *join_node = kap_asprintf("join%d", 3 * nodes_per_query + (strstr(join, "c, f") ? 3 : 2));
    kap_runner_collect(rig, join_node, &out);
    for (const char *r = responses; *r; r++) {
        const int i = (int)(strchr(names, *r | 0x20) - names), number = ++counts[i];
        KAP_AUTO_FREE char *node = kap_asprintf("query%d", 1 + i * nodes_per_query);
        KAP_AUTO_FREE char *line = kap_asprintf("m,b=B,f=F v=%d 10000000000\n", number);
        if (*r == names[i])
            assert_int_equal(kap_runner_write_batch(rig, node, "m", 10 * KAP_S, *r == 'f' ? "b,f" : "b", line, &err),
                             KAP_OK);
        kap_runner_progress(rig, node, (20 + number * (i ? 10 : a_step_s)) * KAP_S);
    }
    kap_runner_free(rig);
    for (const char *v = out.p; v && (v = strstr(v, ".v=")); v += 3)
        kap_buf_addf(&values, "%c%s", v[3], v[4] == '}' ? " " : "");
    assert_string_equal(values.n ? values.p : "", expected);
}

TEST(aggregates_of_batches_that_are_older_than_their_tick_are_joined_at_every_tick)
{
    assert_ticks("|last('v').as('v')", "a|join(c).as('a', 'c')", 10, "accaac", "11 22 33 ");
    assert_ticks("|last('v').as('v')", "a|join(c).as('a', 'c').fill(0)", 10, "accaaCac", "11 22 30 44 ");
}

TEST(on_joins_the_responses_of_one_tick)
{
    static const char *const belows[] = { "", "|last('v').as('v')" };
    static const char *const orders[] = { "afafafaf", "fafafafa", "affaaffa", "afaaafff", "affffaaa" };
    for (size_t i = 0; i < KAP_COUNT(belows); i++) {
        for (size_t k = 0; k < KAP_COUNT(orders); k++) {
            assert_ticks(belows[i], "a|join(f).as('a', 'f').on('b')", 10, orders[k], "11 22 33 44 ");
            assert_ticks(belows[i], "a|join(f).as('a', 'f').on('b').fill(0)", 10, orders[k], "11 22 33 44 ");
        }
        assert_ticks(belows[i], "a|join(f).as('a', 'f').on('b').tolerance(1s)", 10, "affaaffa", "11 22 33 44 ");
        assert_ticks(belows[i], "a|join(c, f).as('a', 'c', 'f').on('b')", 10, "acffcaafccfa", "111 222 333 444 ");
        assert_ticks(belows[i], "a|join(c, f).as('a', 'c', 'f').on('b')", 10, "acfafafcc", "111 222 333 ");
    }
}

TEST(on_does_not_use_an_earlier_response_for_one_without_rows)
{
    assert_ticks("", "a|join(f).as('a', 'f').on('b')", 10, "afAffaaFaf", "11 33 55 ");
    assert_ticks("", "a|join(f).as('a', 'f').on('b').fill(0)", 10, "afAffafAaf", "11 02 33 04 55 ");
}

TEST(on_uses_the_latest_response_of_a_query_that_runs_less_often)
{
    assert_ticks("", "a|join(f).as('a', 'f').on('b')", 20, "affaffaff", "11 12 23 24 35 36 ");
}

TEST(batches_are_joined_point_by_point)
{
    static const char *const script = "var a = stream|from().measurement('a')|window().period(10u).every(10u).align()\n"
                                      "var b = stream|from().measurement('b')|window().period(10u).every(10u).align()\n"
                                      "a|join(b).as('x', 'y').fill('null')|log()";
    assert_script(script, "a v=1 1000\nb v=3 500\nb v=2 1000\na v=4 11000\nb v=5 12000\nb v=0 30000\n", "join6",
                  "begin a nil 10000\n"
                  "  point a nil {} {x.v=null,y.v=3} 500\n"
                  "  point a nil {} {x.v=1,y.v=2} 1000\n"
                  "end\n"
                  "begin b nil 20000\n"
                  "  point b nil {} {x.v=null,y.v=5} 12000\n"
                  "end\n");
}

TEST(a_barrier_lets_the_other_side_go)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig(
        "var a = stream|from().measurement('a')\nvar b = stream|from().measurement('b')\n"
        "a|join(b).as('x', 'y').fill(0)|log()");
    kap_runner_collect(rig, "join4", &out);
    script_write(rig, "a v=1 10\na v=2 20\n");
    assert_int_equal(out.n, 0);
    struct kap_group *g = kap_groups_get(kap_runner_groups(rig), &(struct kap_dims){ 0 }, kap_sym_c("b"),
                                         kap_tags_empty);
    kap_runner_barrier(rig, "from2", &(struct kap_barrier){ .time_ns = 15, .group = g });
    assert_string_equal(out.p, "point a nil {} {x.v=1,y.v=0} 10\nbarrier nil 15\n");
    kap_group_unref(kap_runner_groups(rig), g);
    kap_runner_free(rig);
}

TEST(memory_comes_back)
{
    struct kap_runner *rig = script_rig(TWO "a|join(b).as('x', 'y')|log()");
    script_write(rig, "a,g=1 v=1 1\nb,g=1 v=1 1\n");
    const int64_t before = script_bytes(rig);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    for (int i = 10; i < 500; i++)
        kap_buf_addf(&b, "a,g=1 v=%d,s=\"text\" %d\n", i, i);
    script_write(rig, b.p);
    assert_true(script_bytes(rig) > before);
    script_write(rig, "b,g=1 v=1 1000\na,g=1 v=1 1000\n");
    assert_int_equal(script_bytes(rig), before);
    kap_runner_free(rig);
}

TEST(groups_that_wait_in_turn_use_the_same_memory)
{
    struct kap_runner *rig = script_rig(TWO "a|join(b).as('x', 'y')|log()");
    script_write(rig, "a,g=1 v=1 1\nb,g=1 v=1 1\na,g=2 v=1 1\nb,g=2 v=1 1\n");
    const int64_t in_turn = script_bytes(rig);
    script_write(rig, "a,g=1 v=1 2\na,g=2 v=1 2\nb,g=1 v=1 2\nb,g=2 v=1 2\n");
    assert_true(script_bytes(rig) > in_turn);
    kap_runner_free(rig);
}

TEST(bad_properties_are_refused)
{
    assert_refused(TWO "a|join(b)", "a call to join.as() is required to specify the output stream prefixes.");
    assert_refused(TWO "a|join(b).as('x')",
                   "number of prefixes specified by join.as() must match the number of joined streams");
    assert_refused(TWO "a|join(b).as('x', 'x')", "cannot use the same prefix name see .as() property method");
    assert_refused(TWO "a|join(b).as('x', '')",
                   "must provide a prefix name for the join node, see .as() property method");
    assert_refused(TWO "a|join(b).as('x.y', 'z')",
                   "cannot use name x.y as field prefix, it contains the delimiter \".\"\t");
    assert_refused(TWO "a|join(b).as('x', 'y').fill('maybe')", "unexpected fill option maybe");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
