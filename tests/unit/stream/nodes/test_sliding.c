/* Functions over windows read columns and keep parts of what they found; a window whose output is watched hands its
 * points on one by one. Both must say the same, to the last bit: values, times, fields and tags. */
#include "seeded.h"
#include "soak.h"
#include "base/time/duration.h"
#include "stream/nodes/script.h"
#include "stream/runtime/instance.h"

static const char *const functions[] = {
    "count('v')",
    "sum('v')",
    "mean('v')",
    "median('v')",
    "mode('v')",
    "spread('v')",
    "stddev('v')",
    "min('v')",
    "max('v').usePointTimes()",
    "first('v').usePointTimes()",
    "last('v').usePointTimes()",
    "percentile('v', 90.0)",
    "percentile('v', 0.1)",
    "percentile('v', 100.0).as('p')",
    "max('s')",
    "count('s')",
    "last('s')",
    "first('missing')",
    "top(3, 'v')",
    "distinct('v')",
    "difference('v')",
};

static const char *const windows[] = {
    "period(20u).every(0s)",          "period(290u).every(3u)",        "period(50u).every(10u).align()",
    "periodCount(280).everyCount(7)", "periodCount(40).everyCount(9)",
};

enum { POINTS = 900, FUNCTIONS = sizeof functions / sizeof *functions, WINDOWS = sizeof windows / sizeof *windows };

/* NaNs and infinities come from divisions by zero. */
static const char *const shapes[] = {
    "",
    "|eval(lambda: \"v\" / \"w\").as('v').keep('v', 's')",
    "|eval(lambda: int(\"v\")).as('v').keep('v', 's')",
};

static struct kap_runner *rig_of(size_t window, size_t shape, bool watched, struct kap_buf *watch, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf script = { 0 };
    kap_buf_addf(&script, "var w = stream|from().measurement('m').groupBy('g')%s|window().%s\n", shapes[shape],
                 windows[window]);
    for (size_t i = 0; i < FUNCTIONS; i++)
        kap_buf_addf(&script, "w|%s|log()\n", functions[i]); /* which reads all that is chosen */
    struct kap_runner *rig = script_rig(script.p);
    const int first = shape ? 4 : 3;
    for (size_t i = 0; i < FUNCTIONS; i++) {
        char name[64];
        snprintf(name, sizeof name, "%.*s%d", (int)strcspn(functions[i], "("), functions[i], first + 2 * (int)i);
        kap_runner_collect(rig, name, &out[i]);
    }
    if (watched)
        kap_runner_collect(rig, shape ? "window3" : "window2", watch);
    return rig;
}

static void line(struct kap_random *r, int i, int64_t *t_ns, struct kap_buf *b)
{
    *t_ns += kap_random_below(r, 20) ? 1000 : (int64_t)kap_random_below(r, 6000) - 3000;
    kap_buf_addf(b, "m,g=%d,h=%d v=%g,w=%d.0", (int)kap_random_below(r, 10) == 0, (int)kap_random_below(r, 3),
                 (double)kap_random_below(r, 40) / 8 - 2, i > POINTS / 2 && kap_random_below(r, 100) == 0 ? 0 : 2);
    if (kap_random_below(r, 300))
        kap_buf_addf(b, ",s=%di", (int)kap_random_below(r, 9) - 4);
    kap_buf_addf(b, " %lld\n", (long long)*t_ns);
}

static void compare(size_t window, size_t shape, uint64_t seed)
{
    struct kap_random r;
    struct kap_buf want[FUNCTIONS] = { 0 }, got[FUNCTIONS] = { 0 };
    KAP_AUTO_BUF struct kap_buf b = { 0 }, watch = { 0 };
    struct kap_runner *by_points = rig_of(window, shape, true, &watch, want),
                      *by_columns = rig_of(window, shape, false, NULL, got);
    int64_t t_ns = 1000000;
    kap_random_seed(&r, seed);
    for (int i = 0; i < POINTS; i++) {
        kap_buf_reset(&b);
        line(&r, i, &t_ns, &b);
        script_write(by_points, b.p);
        script_write(by_columns, b.p);
    }
    size_t emitted = 0;
    for (size_t i = 0; i < FUNCTIONS; i++) {
        const char *w = want[i].p ? want[i].p : "", *g = got[i].p ? got[i].p : "";
        size_t same = 0;
        while (w[same] && w[same] == g[same])
            same++;
        while (same && w[same - 1] != '\n')
            same--;
        if (strcmp(w, g) != 0)
            fail_msg("seed %d, %s, %s: got\n%.200s\nwant\n%.200s", (int)seed, windows[window], functions[i], g + same,
                     w + same);
        emitted += want[i].n > 0;
        kap_buf_done(&want[i]);
        kap_buf_done(&got[i]);
    }
    assert_true(emitted > FUNCTIONS / 2);
    kap_runner_free(by_points);
    kap_runner_free(by_columns);
}

TEST(columns_say_what_points_say)
{
    for (size_t window = 0; window < WINDOWS; window++)
        for (size_t shape = 0; shape < short_or_long(1, 3); shape++)
            compare(window, (window + shape) % 3, window * 10 + (window + shape) % 3);
}

static void add_wide_line(struct kap_random *r, int i, struct kap_buf *b)
{
    static const char *const values[] = {
        "v=1", "v=2", "v=2i", "v=0", "v=-3.5", "v=9i", "v=4", "v=5", "v=\"x\"", "u=1"
    };
    kap_buf_addf(b, "m,h=%d %s,n=%di", i % 3, values[kap_random_below(r, i < POINTS / 2 ? 8 : 10)], i);
    if (kap_random_below(r, 8))
        kap_buf_addf(b, ",f=%d.0,s=\"%.*s\",b=%c", i % 3, i % 4, "abc", "tf"[i % 2]);
    kap_buf_addf(b, " %d\n", 1000000 + 1000 * (i - (int)kap_random_below(r, 3)));
}

/* A window with a second child keeps all fields of all points. */
static void run_selector(const char *window, const char *selector, bool keeps_all, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf script = { 0 }, name = { 0 };
    struct kap_random r;
    kap_random_seed(&r, 3);
    kap_buf_addf(&script, "var w = stream|from()|window().%s\nw|%s|log()\n%s", window, selector,
                 keeps_all ? "w|count('n')" : "");
    kap_buf_addf(&name, "%.*s3", (int)strcspn(selector, "("), selector);
    struct kap_runner *rig = script_rig(script.p);
    kap_runner_collect(rig, name.p, out);
    for (int i = 0; i < POINTS; i++) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        add_wide_line(&r, i, &b);
        script_write(rig, b.p);
        if (keeps_all || i % 199)
            continue;
        kap_buf_reset(&b);
        kap_runner_save(rig, &b);
        kap_runner_free(rig);
        rig = script_rig(script.p);
        assert_int_equal(kap_runner_load(rig, kap_buf_str(&b), NULL), KAP_OK);
        kap_runner_collect(rig, name.p, out);
    }
    kap_runner_free(rig);
}

TEST(a_selected_point_has_all_its_fields)
{
    static const char *const selectors[] = { "max('v')", "min('v')", "first('v')", "last('v')",
                                             "percentile('v', 70.0)" };
    for (size_t i = 0; i < WINDOWS * KAP_COUNT(selectors); i++) {
        KAP_AUTO_BUF struct kap_buf want = { 0 }, got = { 0 };
        run_selector(windows[i % WINDOWS], selectors[i / WINDOWS], true, &want);
        run_selector(windows[i % WINDOWS], selectors[i / WINDOWS], false, &got);
        assert_non_null(strstr(want.p, "abc"));
        assert_string_equal(got.p, want.p);
    }
}

TEST(a_window_saves_other_fields_only_of_points_that_can_be_selected)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_runner *rig = script_rig("stream|from()|window().period(1h).every(1m)|max('v')|log()");
    for (int i = 0; i < POINTS; i++)
        kap_buf_addf(&b, "m v=%d,a=1,b=2,c=3,d=4,e=5,f=6 %d\n", i * 7919 % 1009, i);
    script_write(rig, b.p);
    kap_buf_reset(&b);
    kap_runner_save(rig, &b);
    assert_in_range(b.n, 8 * POINTS, 16 * POINTS);
    kap_runner_free(rig);
}

/* Equal values are frequent. Some points are late, and progress emits windows before these arrive. */
static void check_aligned_selector(struct kap_random *r)
{
    static const char *const values[] = { "1", "1", "1i", "2", "-1", "9007199254740992i", "9007199254740993i" };
    KAP_AUTO_BUF struct kap_buf script = { 0 }, b = { 0 }, want = { 0 }, got = { 0 };
    const bool is_max = kap_random_below(r, 2);
    const char *const name = is_max ? "max3" : "min3";
    const uint64_t first = kap_random_below(r, KAP_COUNT(values)), nvalues = 1 + kap_random_below(r, 4);
    kap_buf_addf(&script, "var w = stream|from()|window().period(%ds).every(%ds).align()%s\nw|%.3s('v')|log()\n",
                 5 + (int)kap_random_below(r, 40), 5 + (int)kap_random_below(r, 8),
                 kap_random_below(r, 4) ? "" : ".fillPeriod()", name);
    KAP_AUTO_FREE char *with_second_child = kap_asprintf("%sw|count('n')", script.p);
    struct kap_runner *rigs[] = { script_rig(with_second_child), script_rig(script.p) };
    kap_runner_collect(rigs[0], name, &want);
    kap_runner_collect(rigs[1], name, &got);
    for (int i = 0; i < 200; i++) {
        const int64_t time_ns = (1000 + i - (kap_random_below(r, 4) ? 0 : (int64_t)kap_random_below(r, 50))) * KAP_S;
        const bool has_progress = kap_random_below(r, 10) == 0;
        kap_buf_reset(&b);
        kap_buf_addf(&b, "m v=%s,n=%di,a=1,b=2 %lld\n",
                     values[(first + kap_random_below(r, nvalues)) % KAP_COUNT(values)], i, (long long)time_ns);
        for (size_t k = 0; k < KAP_COUNT(rigs); k++) {
            struct kap_instance *task = kap_runner_instance(rigs[k]);
            script_write(rigs[k], b.p);
            if (has_progress)
                kap_instance_progress(task, kap_instance_find_node(task, "from1"),
                                      &(struct kap_progress){ .time_ns = (1020 + i) * KAP_S });
        }
        if (kap_random_below(r, 40))
            continue;
        kap_buf_reset(&b);
        kap_runner_save(rigs[1], &b);
        kap_runner_free(rigs[1]);
        rigs[1] = script_rig(script.p);
        assert_int_equal(kap_runner_load(rigs[1], kap_buf_str(&b), NULL), KAP_OK);
        kap_runner_collect(rigs[1], name, &got);
    }
    assert_non_null(want.p);
    assert_string_equal(got.p, want.p);
    kap_runner_free(rigs[0]);
    kap_runner_free(rigs[1]);
}

TEST(an_aligned_window_has_all_fields_of_the_earliest_among_equal_values)
{
    for_seeds(150, check_aligned_selector);
}

TEST(an_aligned_window_saves_the_other_fields_of_one_point_for_each_interval)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_runner *rig = script_rig("stream|from()|window().period(1h).every(1m).align()|max('v')|log()");
    for (int i = 0; i < POINTS; i++)
        kap_buf_addf(&b, "m v=0,a=1,b=2,c=3,d=4,e=5,f=6 %d000000000\n", i);
    script_write(rig, b.p);
    kap_buf_reset(&b);
    kap_runner_save(rig, &b);
    assert_in_range(b.n, 8 * POINTS, 16 * POINTS);
    kap_runner_free(rig);
}

static struct kap_runner *open_function(const char *function)
{
    KAP_AUTO_BUF struct kap_buf script = { 0 };
    kap_buf_addf(&script, "stream|from()|window().period(1h).every(1m)|%s|log()", function);
    return script_rig(script.p);
}

TEST(an_edit_keeps_a_window_only_if_it_has_the_fields)
{
    static const struct {
        const char *before, *after;
        bool is_kept;
    } edits[] = {
        { "max('a')", "max('a').as('x')", true }, { "max('a')", "mean('a')", true },
        { "mean('a')", "max('a')", true },        { "first('a')", "max('b')", true },
        { "max('a')", "max('b')", false },        { "max('a')", "min('a')", false },
        { "max('a')", "mean('b')", false },       { "mean('a')", "mean('b')", false },
        { "mean('a')", "max('b')", false },
    };
    for (size_t i = 0; i < KAP_COUNT(edits); i++) {
        KAP_AUTO_BUF struct kap_buf snapshot = { 0 };
        struct kap_runner *before = open_function(edits[i].before), *after = open_function(edits[i].after);
        script_write(before, "m a=1,b=2,c=3,d=4 1\nm a=2,b=1,c=3,d=4 2\n");
        kap_runner_save(before, &snapshot);
        assert_int_equal(kap_instance_load(kap_runner_instance(after), kap_buf_str(&snapshot), true, NULL), KAP_OK);
        assert_int_equal(kap_instance_find_node(kap_runner_instance(after), "window2")->norder, edits[i].is_kept);
        kap_runner_free(before);
        kap_runner_free(after);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
