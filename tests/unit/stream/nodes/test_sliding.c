/* Functions over windows read columns and keep parts of what they found; a window whose output is watched hands its
 * points on one by one. Both must say the same, to the last bit: values, times, fields and tags. */
#include "seeded.h"
#include "soak.h"
#include "base/time/duration.h"
#include "stream/nodes/script.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/supplements.h"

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

/* --- Aligned windows that keep partial results --- */

/* Returns a runner whose window is `window2` and whose function has the number 3. With `keeps_points` the window has a
 * second child, which needs all points. */
static struct kap_runner *open_aligned(const char *window, const char *function, bool keeps_points, struct kap_buf *out)
{
    KAP_AUTO_FREE char *script = kap_asprintf("var w = stream|from()|window().align().%s\nw|%s|log()\n%s", window,
                                              function, keeps_points ? "w|last('n')" : "");
    KAP_AUTO_FREE char *name = kap_asprintf("%.*s3", (int)strcspn(function, "("), function);
    struct kap_runner *rig = script_rig(script);
    kap_runner_collect(rig, name, out);
    return rig;
}

/* Loads a snapshot of `from` into `to`, as after an edit of the script, and frees `from`. */
static struct kap_runner *move_state(struct kap_runner *from, struct kap_runner *to)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    kap_runner_save(from, &state);
    kap_runner_free(from);
    if (state.n)
        assert_int_equal(kap_instance_load(kap_runner_instance(to), kap_buf_str(&state), true, NULL), KAP_OK);
    return to;
}

/* Gives two runners the same random points, and sometimes restarts the second one. Some points are late, some lack the
 * field, and progress emits windows before the late ones arrive. Both must emit the same text. */
static void compare_aligned(struct kap_random *r, const char *function, const char *const *values, size_t nvalues,
                            bool first_keeps_points)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 }, want = { 0 }, got = { 0 };
    const uint64_t first = kap_random_below(r, nvalues), used = 1 + kap_random_below(r, 4);
    const uint64_t restart_gap = 20 + kap_random_below(r, 400), late_gap = 2 + kap_random_below(r, 100);
    const char *const other_fields = kap_random_below(r, 3) ? ",a=1,b=\"text\"" : "";
    const int period_s = 5 + (int)kap_random_below(r, kap_random_below(r, 8) ? 40 : 900);
    const int every_s = 2 + (int)kap_random_below(r, 8);
    KAP_AUTO_FREE char *window = kap_asprintf("period(%ds).every(%ds)%s", period_s, every_s,
                                              kap_random_below(r, 4) ? "" : ".fillPeriod()");
    struct kap_runner *rigs[] = { open_aligned(window, function, first_keeps_points, &want),
                                  open_aligned(window, function, false, &got) };
    for (int i = 0; i < 200 + period_s; i++) {
        const int64_t late_s = kap_random_below(r, late_gap) ? 0 : (int64_t)kap_random_below(r, 50);
        const bool has_progress = kap_random_below(r, 2 * late_gap) == 0;
        const char *const value = values[(first + kap_random_below(r, used)) % nvalues];
        const int tag = kap_random_below(r, late_gap) == 0;
        kap_buf_reset(&b);
        kap_buf_addf(&b, "m,t=%d %s=%s,n=%di%s %lld\n", tag, kap_random_below(r, 200) ? "v" : "x", value, i,
                     other_fields, (long long)(1000 + i - late_s) * KAP_S);
        for (size_t k = 0; k < KAP_COUNT(rigs); k++) {
            struct kap_instance *task = kap_runner_instance(rigs[k]);
            script_write(rigs[k], b.p);
            if (has_progress)
                kap_instance_progress(task, kap_instance_find_node(task, "from1"),
                                      &(struct kap_progress){ .time_ns = (1020 + i) * KAP_S });
        }
        if (kap_random_below(r, restart_gap))
            continue;
        kap_saving_set_has_older_reader(kap_random_below(r, 2));
        rigs[1] = move_state(rigs[1], open_aligned(window, function, false, &got));
        kap_saving_set_has_older_reader(false);
    }
    assert_true(want.n > 0 || values[first][0] == '"');
    assert_true(kap_str_eq(kap_buf_str(&got), kap_buf_str(&want)));
    kap_runner_free(rigs[0]);
    kap_runner_free(rigs[1]);
}

static void check_selector(struct kap_random *r)
{
    static const char *const values[] = { "1", "1", "1i", "2", "-1", "9007199254740992i", "9007199254740993i" };
    static const char *const selectors[] = { "min('v')", "max('v')", "max('v').usePointTimes()" };
    compare_aligned(r, selectors[kap_random_below(r, KAP_COUNT(selectors))], values, KAP_COUNT(values), true);
}

TEST(an_aligned_window_has_all_fields_of_the_earliest_among_equal_values)
{
    for_seeds(150, check_selector);
}

static const char *const summing[] = { "sum('v')", "mean('v')", "count('v')" };

static void check_exact_sums(struct kap_random *r)
{
    static const char *const values[] = { "0.5", "-2.25", "7", "3i", "-8i", "1i", "1.5", "\"text\"" };
    compare_aligned(r, summing[kap_random_below(r, KAP_COUNT(summing))], values, KAP_COUNT(values), true);
}

TEST(partial_sums_give_the_results_of_all_points_if_nothing_is_rounded)
{
    for_seeds(150, check_exact_sums);
}

static void check_rounded_sums(struct kap_random *r)
{
    static const char *const values[] = { "0.1", "1e16", "-0.7", "3.3", "1e308", "9223372036854775807i", "1i" };
    compare_aligned(r, summing[kap_random_below(r, 2)], values, KAP_COUNT(values), false);
}

TEST(a_restart_changes_no_bit_of_partial_sums)
{
    for_seeds(100, check_rounded_sums);
}

static void write_seconds(struct kap_runner *rig, const char *fields, int from_s, int to_s)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    for (int i = from_s; i < to_s; i++)
        kap_buf_addf(&b, "m %s %d000000000\n", fields, i);
    script_write(rig, b.p);
}

TEST(an_aligned_window_keeps_and_saves_one_entry_for_each_interval)
{
    static const char *const folding[] = { "min('v')", "max('v')", "sum('v')", "count('v')", "mean('v')" };
    for (size_t i = 0; i < KAP_COUNT(folding); i++) {
        KAP_AUTO_BUF struct kap_buf out = { 0 }, state = { 0 };
        struct kap_runner *rig = open_aligned("period(1h).every(1m)", folding[i], false, &out);
        write_seconds(rig, "v=0,a=1,b=2,c=3,d=4,e=5,f=6", 1, 3600);
        kap_runner_save(rig, &state);
        assert_in_range(state.n, 60 * 8, 60 * (i < 2 ? 90 : 25));
        assert_in_range(script_bytes(rig), 60 * 8, 60 * 90);
        kap_runner_free(rig);
    }
}

TEST(an_interval_may_have_more_points_than_one_entry_can_count)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = open_aligned("period(24h).every(24h)", "count('v')", false, &out);
    write_seconds(rig, "v=1", 1, 86401);
    assert_non_null(strstr(out.p, "{count=86399i}"));
    kap_runner_free(rig);
}

TEST(an_edit_keeps_partial_results_only_for_a_function_that_can_use_them)
{
    static const struct {
        const char *before, *after, *result;
    } edits[] = {
        { "mean('v')", "sum('v')", "{sum=20}" },      { "sum('v')", "count('v')", "{count=6i}" },
        { "median('v')", "mean('v')", "{mean=3.33" }, { "max('v')", "max('v').as('x')", "{x=5}" },
        { "mean('v')", "max('v')", "{max=5}" },       { "count('v')", "sum('v')", "{sum=5}" },
        { "max('v')", "min('v')", "{min=5}" },        { "max('v')", "mean('v')", "{mean=5}" },
        { "sum('v')", "median('v')", "{median=5}" },  { "count('w')", "count('v')", "{count=1i}" },
    };
    for (size_t i = 0; i < KAP_COUNT(edits); i++) {
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        struct kap_runner *rig = open_aligned("period(10s).every(10s)", edits[i].before, false, &out);
        write_seconds(rig, "v=3,w=1", 1, 6);
        rig = move_state(rig, open_aligned("period(10s).every(10s)", edits[i].after, false, &out));
        write_seconds(rig, "v=5", 9, 11);
        if (!strstr(out.p, edits[i].result))
            fail_msg("%s became %s: %s", edits[i].before, edits[i].after, out.p);
        kap_runner_free(rig);
    }
}

TEST(loaded_points_are_folded_as_if_they_had_just_arrived)
{
    KAP_AUTO_BUF struct kap_buf want = { 0 }, got = { 0 };
    struct kap_runner *folding = open_aligned("period(30s).every(10s)", "sum('v')", false, &want),
                      *keeping = open_aligned("period(30s).every(10s)", "sum('v')", true, &got);
    write_seconds(folding, "v=0.1", 1, 25);
    write_seconds(keeping, "v=0.1", 1, 25);
    assert_string_not_equal(got.p, want.p);
    keeping = move_state(keeping, open_aligned("period(30s).every(10s)", "sum('v')", false, &got));
    kap_buf_reset(&want);
    kap_buf_reset(&got);
    write_seconds(folding, "v=0.1", 25, 60);
    write_seconds(keeping, "v=0.1", 25, 60);
    assert_string_equal(got.p, want.p);
    kap_runner_free(folding);
    kap_runner_free(keeping);
}

/* Release 0.7.0 has written this after the values 1, 2, 6, 7 and 9 in the seconds 1, 2, 3, 11 and 12. */
TEST(a_checkpoint_of_0_7_0_becomes_partial_results)
{
    static const char state[] =
        "KS3N\1\0\0\0\5\0\0\0from1\250\352\260E\225\42f\47\0\0\0\0N\2\0\0\0\7\0\0\0window2\37\0\140\326\253i\214\30"
        "\25\0\0\0\1\0\0\1\0\0\0\0\0\0\0\1\1\0\0\0\0\0\0\0vN\3\0\0\0\5\0\0\0mean3\45YzB\344\252\33\16\0\0\0\0G\2\0\0"
        "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\243\0\0\0\4\1\1\0\0\0\0\0\0\0m\0\310\27\250\4\0\0\0\0\0\0\0\0\0\0"
        "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\5\0\0\0\0\0\0\0\5\1\0\312\232\73\0\0\0\0\0\2245w\0\0\0\0\0\136\320"
        "\262\0\0\0\0\0\256\246\217\2\0\0\0\0xA\313\2\0\0\0\0\1\0\0\0\0\0\0\0\1\1\0\0\0\0\0\0\0v\1\37\0\0\0\0\0\0\0\0"
        "\0\0\0\0\0\360\77\0\0\0\0\0\0\0\100\0\0\0\0\0\0\30\100\0\0\0\0\0\0\34\100\0\0\0\0\0\0\42\100G\3\0\0\0\0\0\0"
        "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\33\0\0\0\4\1\1\0\0\0\0\0\0\0m\0\344\13T\2\0\0\0\0\0\0\0\0\0\0\0";
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig("stream|from()|window().period(20s).every(10s).align()|mean('v')");
    kap_runner_collect(rig, "mean3", &out);
    assert_int_equal(kap_runner_load(rig, kap_strn(state, sizeof state - 1), NULL), KAP_OK);
    script_write(rig, "m v=11 13000000000\nm v=1 20000000000\nm v=0 30000000000\n");
    assert_string_equal(out.p, "point m nil {} {mean=6} 20000000000\npoint m nil {} {mean=7} 30000000000\n");
    kap_runner_free(rig);
}

/* The first values are the largest of `v` and the smallest of `w`. */
TEST(an_edit_converts_the_fields_that_were_packed_for_another_selector)
{
    static const struct {
        const char *before, *after, *result;
    } edits[] = {
        { "percentile('v', 50.0)", "max('v')", "{a=1,max=9,s=\"first\",w=0}" },
        { "percentile('v', 50.0)", "min('w')", "{a=1,min=0,s=\"first\",v=9}" },
        { "percentile('v', 50.0)", "percentile('w', 20.0)", "{a=1,percentile=0,s=\"first\",v=9}" },
        { "percentile('v', 50.0)", "sum('a')", "{sum=13}" },
        { "max('v')", "max('v')|eval(lambda: \"max\").as('x')", "{max=9}" },
    };
    for (size_t i = 0; i < KAP_COUNT(edits); i++) {
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        struct kap_runner *rig = open_aligned("period(10s).every(10s)", edits[i].before, false, &out);
        write_seconds(rig, "v=9,w=0,a=1,s=\"first\"", 1, 2);
        write_seconds(rig, "v=3,w=1,a=2,s=\"later\"", 2, 6);
        rig = move_state(rig, open_aligned("period(10s).every(10s)", edits[i].after, false, &out));
        write_seconds(rig, "v=5,w=2,a=4,s=\"last\"", 9, 11);
        if (!strstr(out.p, edits[i].result))
            fail_msg("%s became %s: %s", edits[i].before, edits[i].after, out.p);
        kap_runner_free(rig);
    }
}

/* Returns the version of the window's first record for the group, which is the one that release 0.7.0 reads. */
static int find_window_version(const struct kap_buf *state)
{
    static const char measurement[] = "\1\1\0\0\0\0\0\0\0m";
    const char *found = memmem(state->p, state->n, measurement, sizeof measurement - 1);
    assert_non_null(found);
    return found[-1];
}

TEST(other_fields_are_saved_packed_unless_a_member_runs_the_previous_release)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 }, packed = { 0 }, for_older = { 0 };
    struct kap_runner *rig = open_aligned("period(1h).every(1m)", "percentile('v', 95.0)", false, &out);
    write_seconds(rig, "v=0,a=1i,b=2i,c=3i,d=4i,e=5i,f=6i", 1, 501);
    write_seconds(rig, "v=0,a=2i,b=2i,c=3i,d=4i,e=5i,f=6i", 501, 1001);
    kap_runner_save(rig, &packed);
    kap_saving_set_has_older_reader(true);
    kap_runner_save(rig, &for_older);
    kap_saving_set_has_older_reader(false);
    assert_in_range(packed.n, 1000 * 8, 1000 * 16);
    assert_int_equal(find_window_version(&packed), 6);
    assert_int_equal(find_window_version(&for_older), 4);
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
