/* Nodes that live by the clock. */
#include "stream/nodes/script.h"

#define MS INT64_C(1000000)

TEST(an_idle_group_gets_a_barrier)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig("stream|from().groupBy('g')|barrier().idle(300ms)|log()");
    kap_runner_collect(rig, "barrier2", &out);
    script_write(rig, "m,g=a v=1 1000\n");
    kap_runner_advance(rig, kap_runner_now(rig) + 299 * MS);
    script_write(rig, "m,g=a v=2 2000\n");
    kap_runner_advance(rig, kap_runner_now(rig) + 299 * MS);
    assert_string_equal(out.p, "point m g=a {g=a} {v=1} 1000\npoint m g=a {g=a} {v=2} 2000\n");
    kap_runner_advance(rig, kap_runner_now(rig) + 1 * MS);
    script_write(rig, "m,g=a v=3 3000\n"); /* older than the barrier */
    script_write(rig, "m,g=a v=4 300002000\n");
    assert_string_equal(out.p,
                        "point m g=a {g=a} {v=1} 1000\npoint m g=a {g=a} {v=2} 2000\n"
                        "barrier g=a 300002000\npoint m g=a {g=a} {v=3} 3000\npoint m g=a {g=a} {v=4} 300002000\n");
    kap_runner_free(rig);
}

TEST(periods_are_the_same_instants_everywhere)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig("stream|from().groupBy('g')|barrier().period(700ms)|log()");
    kap_runner_collect(rig, "barrier2", &out);
    kap_runner_advance(rig, INT64_C(1234567890));
    script_write(rig, "m,g=a v=1 1000\nm,g=b v=1 1000\n");
    kap_buf_reset(&out);
    kap_runner_advance(rig, kap_runner_now(rig) + 1000 * MS);
    int barriers = 0;
    for (const char *at = out.p; (at = strstr(at, "barrier ")); at++) {
        const char *time = strchr(strchr(at, ' ') + 1, ' ');
        assert_int_equal(strtoll(time, NULL, 10) % (100 * MS), 0);
        barriers++;
    }
    assert_true(barriers >= 2);
    kap_runner_free(rig);
}

TEST(groups_that_are_deleted_leave_nothing)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig(
        "stream|from().groupBy('g')|barrier().idle(10ms).delete(TRUE)|window().period(1h).every(1h)|mean('v')");
    kap_runner_collect(rig, "barrier2", &out);
    script_write(rig, "m,g=0 v=1 1\n");
    kap_runner_advance(rig, kap_runner_now(rig) + 100 * MS);
    assert_string_equal(out.p, "point m g=0 {g=0} {v=1} 1\nbarrier g=0 10000001\ndelete g=0\n");
    const int64_t empty = script_bytes(rig);
    for (int round = 0; round < 20; round++) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        for (int i = 0; i < 200; i++)
            kap_buf_addf(&b, "m,g=%d v=%d %d\n", round * 100 + i % 50, i, i);
        script_write(rig, b.p);
        assert_true(script_bytes(rig) > empty);
        kap_runner_advance(rig, kap_runner_now(rig) + 100 * MS);
        assert_int_equal(script_bytes(rig), empty);
    }
    assert_true(kap_groups_limit(kap_runner_groups(rig)) < 200);
    kap_runner_free(rig);
}

/* Two sides whose groups end one after the other. */
static struct kap_runner *two_ends(const char *tail, const char *node, struct kap_buf *out)
{
    KAP_AUTO_FREE char *script = kap_asprintf(
        "var a = stream|from().measurement('a').groupBy('g')|barrier().idle(10ms).delete(TRUE)\n"
        "var b = stream|from().measurement('b').groupBy('g')|barrier().idle(20ms).delete(TRUE)\n%s",
        tail);
    struct kap_runner *rig = script_rig(script);
    kap_runner_collect(rig, node, out);
    return rig;
}

/* What one side has left at its end still meets the other's; a group is gone when both have ended it. */
TEST(a_join_keeps_a_group_for_the_other_side)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    static const char script[] = "a|window().period(1ms).every(1ms)|mean('v')|join(b|window().period(1ms).every(1ms)|"
                                 "mean('v')).as('x', 'y')|log()";
    struct kap_runner *rig = two_ends(script, "join10", &out);
    const int64_t empty = script_bytes(rig);
    script_write(rig, "a,g=1 v=1 1000000\nb,g=1 v=2 1000000\n");
    kap_runner_advance(rig, kap_runner_now(rig) + 10 * MS);
    assert_int_equal(out.n, 0);
    kap_runner_advance(rig, kap_runner_now(rig) + 10 * MS);
    assert_string_equal(out.p, "point a g=1 {g=1} {x.mean=1,y.mean=2} 2000000\ndelete g=1\n");
    assert_int_equal(script_bytes(rig), empty);
    kap_runner_free(rig);
}

TEST(a_join_may_end_a_group_with_either_side)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = two_ends("a|join(b).as('x', 'y').fill(0.0).deleteAll(TRUE)|log()", "join6", &out);
    script_write(rig, "a,g=1 v=1 1000000\nb,g=1 v=2 2000000\n");
    kap_runner_advance(rig, kap_runner_now(rig) + 10 * MS);
    assert_string_equal(out.p, "point a g=1 {g=1} {x.v=1,y.v=0} 1000000\nbarrier g=1 2000000\n"
                               "point b g=1 {g=1} {x.v=0,y.v=2} 2000000\ndelete g=1\n");
    kap_runner_free(rig);
}

TEST(a_union_ends_a_group_in_its_turn)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = two_ends("a|union(b)|log()", "union6", &out);
    const int64_t empty = script_bytes(rig);
    script_write(rig, "a,g=1 v=1 1000000\na,g=2 v=2 9000000\nb,g=1 v=3 2000000\n");
    kap_runner_advance(rig, kap_runner_now(rig) + 10 * MS);
    assert_string_equal(out.p, "point a g=1 {g=1} {v=1} 1000000\npoint b g=1 {g=1} {v=3} 2000000\n");
    kap_runner_advance(rig, kap_runner_now(rig) + 10 * MS);
    kap_runner_finish(rig);
    assert_string_equal(out.p, "point a g=1 {g=1} {v=1} 1000000\npoint b g=1 {g=1} {v=3} 2000000\n"
                               "point a g=2 {g=2} {v=2} 9000000\nbarrier g=1 11000000\nbarrier g=2 19000000\n"
                               "delete g=2\nbarrier g=1 22000000\ndelete g=1\n");
    assert_int_equal(script_bytes(rig), empty);
    kap_runner_free(rig);
}

TEST(flatten_lets_go_with_a_barrier)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig("stream|from().groupBy('g')|barrier().idle(10ms)|flatten().on('h')|log()");
    kap_runner_collect(rig, "flatten3", &out);
    script_write(rig, "m,g=a,h=x v=1 1\nm,g=a,h=y v=2 1\n");
    kap_runner_advance(rig, kap_runner_now(rig) + 10 * MS);
    assert_string_equal(out.p, "point m g=a {g=a} {x.v=1,y.v=2} 1\nbarrier g=a 10000001\n");
    kap_runner_free(rig);
}

TEST(stats_report_of_nothing)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig("stream|from().groupBy('g')|deadman(0.0, 100ms)");
    kap_runner_collect(rig, "stats2", &out);
    kap_runner_advance(rig, INT64_C(1100000000));
    assert_string_equal(out.p, "point stats nil {} {emitted=0i} 1100000000\n");
    kap_buf_reset(&out);
    script_write(rig, "m,g=a v=1 1\n");
    kap_runner_advance(rig, INT64_C(1200000000));
    assert_string_equal(out.p, "point stats g=a {g=a} {emitted=1i} 1200000000\ndelete nil\n");
    kap_runner_free(rig);
}

TEST(stats_report_what_a_node_emitted)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig("var s = stream|from().groupBy('g')\ns|stats(100ms)|log()");
    kap_runner_collect(rig, "stats2", &out);
    script_write(rig, "m,g=b v=1 1\nm,g=a v=1 1\nm,g=b v=1 1\n");
    kap_runner_advance(rig, INT64_C(1100000000));
    assert_string_equal(out.p, "point stats g=b {g=b} {emitted=2i} 1100000000\n"
                               "point stats g=a {g=a} {emitted=1i} 1100000000\n");
    kap_runner_free(rig);
    assert_refused("stream|from()|stats(0s)", "stats node must have positive interval");
}

/* After a restart, groups whose data ended meanwhile are reported with 0, and a rate begins with the first full
 * interval. */
TEST(stats_remember_groups_over_a_restart)
{
    static const char script[] =
        "var s = stream|from().groupBy('g')\ns|stats(100ms)|derivative('emitted').unit(100ms)|log()";
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    KAP_AUTO_BUF struct kap_buf snapshot = { 0 };
    struct kap_error err;
    struct kap_runner *rig = script_rig(script);
    script_write(rig, "m,g=a v=1 1\nm,g=b v=1 1\n");
    kap_runner_advance(rig, INT64_C(1100000000));
    kap_runner_save(rig, &snapshot);
    kap_runner_free(rig);

    rig = script_rig(script);
    kap_runner_collect(rig, "derivative4", &out);
    assert_int_equal(kap_runner_load(rig, kap_buf_str(&snapshot), &err), KAP_OK);
    script_write(rig, "m,g=a v=1 1\n");
    kap_runner_advance(rig, INT64_C(1100000000));
    assert_int_equal(out.n, 0);
    script_write(rig, "m,g=a v=1 1\nm,g=a v=1 1\n");
    kap_runner_advance(rig, INT64_C(1200000000));
    assert_string_equal(out.p, "point stats g=a {g=a} {emitted=2} 1200000000\n"
                               "point stats g=b {g=b} {emitted=0} 1200000000\n");
    kap_runner_free(rig);
}

TEST(bad_properties_are_refused)
{
    assert_refused("stream|from()|barrier()", "idle must be greater than zero");
    assert_refused("stream|from()|barrier().idle(1s).period(1s)", "cannot specify both idle and period");
    assert_refused("stream|from()|barrier().idle(-1s)", "idle must be greater than zero");
    assert_refused("stream|from()|barrier().period(-1s)", "period must be greater than zero");
}

#define S "000000000"
#define SECOND INT64_C(1000000000)

/* What `node` emits when the clock has come to `seconds`. */
static void assert_at(const char *script, const char *lines, int64_t seconds, const char *node, const char *expected)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig(script);
    kap_runner_collect(rig, node, &out);
    script_write(rig, lines);
    kap_runner_advance(rig, seconds * SECOND);
    kap_runner_free(rig);
    assert_string_equal(out.n ? out.p : "", expected);
}

/* Below, there is no group that the barrier is for: no window may begin for it. */
TEST(a_barrier_ends_where_groups_change)
{
    static const char *const changes[] = {
        "groupBy('d')",
        "groupBy(*)",
        "delete().tag('h')",
        "default().tag('e', 'x')",
        "eval(lambda: string(\"v\")).as('h').tags('h').keep('v')",
    };
    for (size_t i = 0; i < KAP_COUNT(changes); i++) {
        KAP_AUTO_FREE char *script = kap_asprintf("stream|from().groupBy('h', 'e')|barrier().period(10s)|%s|"
                                                  "window().period(10s).every(10s).align()|count('v')|log()",
                                                  changes[i]);
        assert_at(script, "m,h=a,d=x v=1 1" S "\nm,h=b,d=x v=1 2" S "\n", 40, "count5", "");
    }
    assert_at("stream|from().groupBy('h')|barrier().period(10s)|groupBy('h')|delete().tag('d')|default().tag('h', 'x')|"
              "window().period(10s).every(10s).align()|count('v')|log()",
              "m,h=a,d=x v=1 1" S "\n", 10, "count7", "point m h=a {h=a} {count=1i} 10" S "\n");
}

TEST(a_barrier_is_shifted_with_the_points)
{
    assert_at("stream|from()|barrier().period(10s)|shift(-5s)|window().period(10s).every(10s).align()|count('v')|log()",
              "m v=1 6" S "\nm v=1 9" S "\n", 20, "count5", "point m nil {} {count=2i} 10" S "\n");
}

TEST(points_of_one_time_end_with_a_barrier)
{
    assert_at("stream|from()|barrier().idle(5s)|sum('v')|log()", "m,h=a v=1 1" S "\nm,h=b v=2 1" S "\n", 7, "sum3",
              "point m nil {} {sum=3} 1" S "\nbarrier nil 6" S "\n");
}

/* The window below it must not close before the other side's points have come through. */
TEST(a_join_passes_a_barrier_on_when_both_sides_are_there)
{
    static const char sides[] =
        "var a = stream|from().measurement('a').groupBy('h')|barrier().period(10s)\n"
        "var b = stream|from().measurement('b').groupBy('h')|barrier().period(10s)\n"
        "a|join(b).as('a', 'b').fill(0.0)|window().period(10s).every(10s).align()|count('a.v')|log()";
    assert_at(sides, "a,h=1 v=1 2" S "\nb,h=1 v=1 2" S "\na,h=1 v=1 5" S "\nb,h=1 v=1 7" S "\n", 10, "count8",
              "point a h=1 {h=1} {count=3i} 10" S "\n");
}

/* The other side's end comes to its turn only with the data after it. */
TEST(a_group_that_ended_on_both_sides_of_a_union_begins_anew)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig(
        "var a = stream|from().measurement('a').groupBy('g')|barrier().idle(5s).delete(TRUE)\n"
        "var b = stream|from().measurement('b').groupBy('g')|barrier().idle(5s).delete(TRUE)\n"
        "a|union(b)|stateCount(lambda: TRUE)|log()");
    kap_runner_collect(rig, "state_count7", &out);
    script_write(rig, "a,g=1 v=1 1" S "\nb,g=1 v=1 2" S "\n");
    kap_runner_advance(rig, 30 * SECOND);
    kap_buf_reset(&out);
    script_write(rig, "a,g=1 v=1 30" S "\nb,g=1 v=1 30" S "\n");
    kap_runner_free(rig);
    assert_string_equal(out.p, "barrier g=1 7" S "\ndelete g=1\npoint b g=1 {g=1} {state_count=1i,v=1} 30" S
                               "\npoint a g=1 {g=1} {state_count=2i,v=1} 30" S "\n");
}

TEST(a_join_on_tags_fills_in_when_only_barriers_report_of_time)
{
    assert_at("var a = stream|from().measurement('a').groupBy('d')\n"
              "var f = stream|from().measurement('f').groupBy('d', 'h')|barrier().idle(10s)\n"
              "f|join(a).as('f', 'a').on('d').fill(0.0)|where(lambda: \"a.v\" == 0.0)|log()",
              "a,d=1 v=1 1" S "\nf,d=1,h=1 v=1 1" S "\nf,d=1,h=1 v=2 11" S "\n", 99, "where6",
              "barrier d=1,h=1 11" S "\npoint f d=1,h=1 {d=1,h=1} {a.v=0,f.v=2} 11" S "\nbarrier d=1,h=1 21" S
              "\nbarrier d=1,h=1 31" S "\nbarrier d=1,h=1 41" S "\n");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
