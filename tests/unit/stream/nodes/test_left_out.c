/* Points that a node leaves out or gets late: they spoil no result, and are counted with a reason. */
#include "stream/nodes/script.h"

#include "base/time/duration.h"
#include "stream/runtime/instance.h"
#include "test.h"

#define S "000000000"
#define BY_SITE "stream|from().groupBy('site')"
enum { HOUR = 3600, START = 480000 * HOUR }; /* seconds */

struct trial {
    const char *script, *node;
    struct kap_runner *rig;
    struct kap_buf values; /* the first field of each point of `node` */
};

static void add_value(void *ctx, const struct kap_point *p)
{
    const struct kap_value v = p->fields[0].v;
    kap_buf_addf(ctx, v.type == KAP_INT ? "%gi " : "%g ", v.type == KAP_INT ? (double)v.i : v.f);
}

static void open_rig(struct trial *t, int64_t now_ns)
{
    struct kap_error err;
    OK(script_open(t->script, now_ns, &t->rig, &err), &err);
    kap_runner_capture(t->rig, t->node, &(struct kap_capture){ .ctx = &t->values, .point = add_value });
}

static void begin_trial(struct trial *t, const char *script, const char *node)
{
    *t = (struct trial){ .script = script, .node = node };
    open_rig(t, START * KAP_S);
}

static void move_state(struct trial *t)
{
    KAP_AUTO_BUF struct kap_buf snapshot = { 0 };
    struct kap_error err;
    const int64_t now_ns = kap_runner_now(t->rig);
    kap_runner_save(t->rig, &snapshot);
    kap_runner_free(t->rig);
    open_rig(t, now_ns);
    OK(kap_runner_load(t->rig, kap_buf_str(&snapshot), &err), &err);
}

/* The point arrives `at` seconds after the start, and is dated `off` seconds after that. */
static void send_point(struct trial *t, int at, int off, const char *point)
{
    KAP_AUTO_FREE char *line = kap_asprintf("%s %d" S "\n", point, START + at + off);
    kap_runner_advance_if_later(t->rig, (START + at) * KAP_S);
    script_write(t->rig, line);
}

static void end_trial(struct trial *t, const char *values)
{
    kap_runner_free(t->rig);
    STR_EQ(kap_buf_str(&t->values), values);
    kap_buf_done(&t->values);
}

static int64_t count_reason(struct kap_runner *rig, const char *node, size_t list, const char *part)
{
    const struct kap_node *n = kap_runner_node(rig, node);
    const struct kap_node_reason *reasons = n ? n->reasons : NULL;
    for (size_t i = list; reasons && i < list + KAP_NODE_REASONS; i++)
        if (reasons[i].text && strstr(reasons[i].text, part))
            return reasons[i].count;
    return 0;
}

TEST(imported_points_are_in_no_window)
{
    static const char *const cases[][2] = {
        { BY_SITE "|window().period(30s).every(30s).align()|sum('v')", "3 3 " },
        { BY_SITE "|window().period(1m).every(30s)|sum('v')", "3 6 " },
        { BY_SITE "|window().period(30s).every(10s).fillPeriod()|sum('v')", "3 3 3 3 " },
        { BY_SITE "|window().period(20s)|sum('v')", "1 2 2 2 2 2 2 " },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct trial t;
        begin_trial(&t, cases[i][0], "sum3");
        for (int at = 0; at <= 60; at += 10) {
            send_point(&t, at, 0, "m,site=x v=1");
            send_point(&t, at, at % 20 ? -7 * 24 * HOUR : -HOUR / 4, "m,site=x v=100");
        }
        assert_int_equal(count_reason(t.rig, "window2", KAP_REASONS_ERRORS, "older than the open window"), 7);
        end_trial(&t, cases[i][1]);
    }
}

/* The points of the wrong clock have the value 0, and arrive before or after the others. */
static void try_wrong_clock(const char *filter, int every, int off, bool is_first)
{
    struct trial t;
    KAP_AUTO_FREE char *script = kap_asprintf(
        BY_SITE "|where(lambda: %s)|window().period(%ds).every(%ds).align()|sum('v')", filter, every, every);
    begin_trial(&t, script, "sum4");
    for (int at = 0; at <= 3 * every; at += every / 10) {
        if (is_first)
            send_point(&t, at, off, "m,site=x,host=wrong v=0");
        send_point(&t, at, 0, "m,site=x,host=a v=1");
        send_point(&t, at, 0, "m,site=x,host=b v=1");
        send_point(&t, at, off, "m,site=x,host=wrong v=0");
        move_state(&t);
    }
    end_trial(&t, "20 20 20 ");
}

TEST(a_clock_that_is_ahead_closes_no_window_for_other_hosts)
{
    static const int offsets[] = { HOUR / 4, HOUR, 365 * 24 * HOUR }, intervals[] = { 30, 300, HOUR };
    for (size_t i = 0; i < KAP_COUNT(offsets); i++)
        for (size_t k = 0; k < KAP_COUNT(intervals); k++) {
            try_wrong_clock("TRUE", intervals[k], offsets[i], false);
            try_wrong_clock("TRUE", intervals[k], offsets[i], true);
            try_wrong_clock("\"v\" > 0", intervals[k], offsets[i], true); /* it is only progress */
        }
}

TEST(a_group_with_only_a_wrong_clock_gets_results)
{
    static const struct {
        const char *script, *values;
        int64_t dropped;
    } cases[] = {
        { "stream|from().groupBy('host')|window().period(5m).every(5m)|sum('v')", "1 1 1 1 1 1 ", 0 },
        { "stream|from().groupBy('site')|window().period(5m).every(5m)|sum('v')", "1 1 1 ", 3 },
    };
    struct trial t;
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        begin_trial(&t, cases[i].script, "sum3");
        for (int at = 0; at <= 1800; at += 300)
            send_point(&t, at, at ? HOUR : 0, "m,site=x,host=a v=1");
        assert_int_equal(count_reason(t.rig, "window2", KAP_REASONS_ERRORS, "ahead of the clock"), cases[i].dropped);
        end_trial(&t, cases[i].values);
    }
    begin_trial(&t, BY_SITE "|window().period(1h).every(1h)|sum('v')", "sum3"); /* an hourly meter in local time */
    for (int at = 0; at <= 3 * HOUR; at += HOUR) {
        send_point(&t, at, HOUR, "m,site=x,meter=a v=1");
        move_state(&t);
    }
    end_trial(&t, "1 1 1 ");
}

TEST(points_that_were_under_way_at_a_barrier_count_in_the_next_window)
{
    struct trial t;
    begin_trial(&t, BY_SITE "|barrier().period(10s)|window().period(10s).every(10s).align()|sum('v')", "sum4");
    for (int at = 2; at < 22; at++)
        send_point(&t, at, -2, "m,site=x v=1");
    kap_runner_advance(t.rig, (START + 40) * KAP_S);
    assert_int_equal(count_reason(t.rig, "barrier2", KAP_REASONS_LATE, "last barrier"), 4);
    assert_int_equal(count_reason(t.rig, "window3", KAP_REASONS_LATE, "open window"), 4);
    end_trial(&t, "8 10 2 0 ");

    begin_trial(&t, BY_SITE "|barrier().idle(2s)|window().period(2s).every(2s)|sum('v')", "sum4");
    send_point(&t, 0, 0, "m,site=x v=1");
    send_point(&t, 5, -4, "m,site=x v=7");
    kap_runner_advance(t.rig, (START + 9) * KAP_S);
    end_trial(&t, "1 0 7 0 ");
}

#define BATCH "s|window().periodCount(4).everyCount(4)"

TEST(each_node_says_why_it_drops_points)
{
    static const struct {
        const char *script, *node, *why;
        int64_t count;
    } cases[] = {
        { BATCH "|where(lambda: \"v\" > 1)", "where3", "was false", 3 },
        { BATCH "|sample(2)", "sample3", "one of several", 2 },
        { BATCH "|changeDetect('v')", "changeDetect3", "the same", 1 },
        { BATCH "|derivative('v').nonNegative()", "derivative3", "the value fell", 2 },
        { BATCH "|movingAverage('v', 3)", "movingAverage3", "more points", 2 },
        { BATCH "|holtWinters('v', 1, 0, 1s)", "holtWinters3", "no further step", 1 },
        { BATCH "|holtWinters('v', 1, 0, 1h)", "holtWinters3", "too short", 4 },
        { "s|difference('v')", "difference2", "more points", 2 },
        { "s|eval(lambda: sqrt(\"v\" - 2.0)).as('v')|mean('v')", "mean3", "NaN", 3 },
        { "s|flatten().on('h')", "flatten2", "replaced", 1 },
        { "s|combine(lambda: TRUE, lambda: TRUE).as('a', 'b')", "combine2", "no combination", 1 },
        { "s|join(s|shift(1u)).as('a', 'b')", "join4", "another side", 8 },
        { "s|join(s|shift(1u)|groupBy('h', 'i')).as('a', 'b').on('h')", "join5", "another side", 6 },
        { "s|window().period(1s).every(3s)", "window2", "between two", 3 },
        { "s|window().periodCount(1).everyCount(2)", "window2", "between two", 2 },
        { "s|barrier().idle(1s).delete(TRUE)|window().period(1m).every(1m)", "window3", "group ended", 4 },
        { "s|barrier().idle(1s).delete(TRUE)|window().periodCount(3).everyCount(3)", "window3", "group ended", 1 },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_FREE char *script = kap_asprintf("var s = stream|from().groupBy('h')\n%s|log()", cases[i].script);
        struct kap_runner *rig = script_rig(script);
        script_write(rig, "m,h=a v=1 1" S "\nm,h=a v=1 1" S "\nm,h=a v=3 2" S "\nm,h=a v=0 4" S "\n");
        kap_runner_advance(rig, 5 * KAP_S);
        kap_runner_finish(rig);
        const int64_t count = count_reason(rig, cases[i].node, KAP_REASONS_DROPPED, cases[i].why);
        if (count != cases[i].count)
            fail_msg("%s: %lld dropped", cases[i].script, (long long)count);
        kap_runner_free(rig);
    }
}

#define FILTERED BY_SITE "|window().period(10s).every(10s)|where(lambda: \"v\" > 5)"

TEST(the_sum_of_no_points_has_the_type_of_the_field)
{
    static const char *const cases[][3] = {
        { FILTERED "|sum('v')", "sum4", "0i 9i 0i 0i " },
        { FILTERED "|sum('f')", "sum4", "0 2 0 0 " },
        { FILTERED "|eval(lambda: \"v\" * 2).as('x')|sum('x')|influxDBOut().database('d')", "sum5", "18i 0i 0i " },
        { FILTERED "|eval(lambda: \"v\" * 2).as('x')|sum('x')", "sum5", "0 18i 0i 0i " },
    };
    struct trial t;
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        begin_trial(&t, cases[i][0], cases[i][1]);
        for (int at = 0; at <= 40; at += 10) {
            send_point(&t, at, 0, at == 10 ? "m v=9i,f=2" : "m v=1i,f=2");
            move_state(&t);
        }
        end_trial(&t, cases[i][2]);
    }
    begin_trial(&t, BY_SITE "|barrier().period(10s)|window().period(10s).every(10s)|sum('v')", "sum4");
    send_point(&t, 0, 0, "m v=9i");
    kap_runner_advance(t.rig, (START + 10) * KAP_S);
    move_state(&t);
    kap_runner_advance(t.rig, (START + 30) * KAP_S);
    end_trial(&t, "9i 0i 0i ");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
