#include "inputs/batch/source.h"
#include "base/time/gotime.h"
#include "base/memory/mem.h"
#include "stream/nodes/nodes.h"
#include "lang/tick/tick.h"
#include "clock_changes.h"

static struct kap_graph *graph;

static struct kap_batch_source *open_source(const struct kap_query *q, const struct kap_tz *zone)
{
    struct kap_graph_node *root, *node;
    struct kap_batch_source *s;
    struct kap_error err;
    graph = kap_graph_new(KAP_TASK_BATCH);
    OK(kap_graph_add(graph, NULL, &kap_node_batch, &root, &err), &err);
    OK(kap_graph_add(graph, root, &kap_node_query, &node, &err), &err);
    *(struct kap_query *)node->config = *q;
    OK(kap_batch_source_new(node, zone, &s, &err), &err);
    return s;
}

static struct kap_batch_source *source(void (*setup)(struct kap_query *q))
{
    struct kap_query q = { .text = KAP_STR("SELECT v FROM d.r.m"), .period_ns = 10 * KAP_MINUTE };
    setup(&q);
    return open_source(&q, NULL);
}

static void done(struct kap_batch_source *s)
{
    kap_batch_source_free(s);
    kap_graph_unref(graph);
}

static int64_t at(const char *time)
{
    int64_t ns;
    struct kap_error err;
    OK(kap_time_parse_rfc3339(kap_str(time), &ns, &err), &err);
    return ns;
}

static void every_5m(struct kap_query *q)
{
    q->every_ns = INT64_C(300) * 1000000000;
}

static void aligned_with_offset(struct kap_query *q)
{
    every_5m(q);
    q->align = true;
    q->offset_ns = INT64_C(120) * 1000000000;
}

static void noon(struct kap_query *q)
{
    q->cron = KAP_STR("0 12 * * *");
}

TEST(ticks_are_the_same_on_every_member)
{
    struct kap_batch_source *s = source(every_5m);
    const int64_t anchor = at("2020-01-01T00:00:07Z");
    int64_t due;
    assert_true(kap_batch_source_next_live_tick(s, anchor, at("2019-12-31T23:50:07Z"), &due));
    assert_int_equal(due, at("2019-12-31T23:55:07Z"));
    assert_true(kap_batch_source_next_live_tick(s, anchor, anchor - 1, &due));
    assert_int_equal(due, anchor);
    assert_true(kap_batch_source_next_live_tick(s, anchor, anchor, &due));
    assert_int_equal(due, at("2020-01-01T00:05:07Z"));
    assert_true(kap_batch_source_next_live_tick(s, anchor, at("2020-01-01T00:05:07Z"), &due));
    assert_int_equal(due, at("2020-01-01T00:10:07Z"));
    assert_true(kap_batch_source_next_live_tick(s, anchor, at("2020-01-01T03:04:59Z"), &due));
    assert_int_equal(due, at("2020-01-01T03:05:07Z"));
    done(s);
}

TEST(align_moves_the_schedule_and_offset_the_range)
{
    struct kap_batch_source *s = source(aligned_with_offset);
    struct kap_buf text = { 0 };
    int64_t tick;
    assert_true(kap_batch_source_next_live_tick(s, 0, at("2020-01-01T00:02:00Z"), &tick));
    assert_int_equal(tick, at("2020-01-01T00:05:00Z"));
    assert_int_equal(kap_batch_source_write_query(s, tick, &text), at("2020-01-01T00:03:00Z"));
    STR_EQ(kap_buf_str(&text),
           "SELECT v FROM d.r.m WHERE time >= '2019-12-31T23:53:00Z' AND time < '2020-01-01T00:03:00Z'");
    assert_true(
        kap_batch_source_next_past_tick(s, at("2020-01-01T00:02:00Z"), &tick)); /* a range of the past: rounded */
    assert_int_equal(tick, at("2020-01-01T00:05:00Z"));
    kap_buf_done(&text);
    done(s);
}

TEST(cron_knows_no_anchor)
{
    struct kap_batch_source *s = source(noon);
    int64_t due;
    assert_true(kap_batch_source_next_live_tick(s, at("2020-01-01T07:00:00Z"), at("2020-01-01T12:00:00Z"), &due));
    assert_int_equal(due, at("2020-01-02T12:00:00Z"));
    done(s);
}

TEST(queries_stay_within_the_databases_of_the_task)
{
    struct kap_batch_source *s = source(every_5m);
    const struct kap_dbrp own = { KAP_STR("d"), KAP_STR("r") }, other = { KAP_STR("d"), KAP_STR("autogen") };
    struct kap_error err;
    OK(kap_batch_source_check_dbrps(s, &own, 1, &err), &err);
    FAILS(kap_batch_source_check_dbrps(s, &other, 1, &err), &err,
          "batch query is not allowed to request data from \"d\".\"r\"");
    done(s);
}

/* Opens the source of the last query of a script. */
static struct kap_batch_source *open_script(const char *text)
{
    static const struct kap_registry registry = { .nodes = kap_node_types };
    struct kap_tick_script *script;
    struct kap_batch_source *s;
    struct kap_error err;
    OK(kap_tick_parse(kap_str(text), &script, &err), &err);
    OK(kap_tick_eval(script, &(struct kap_tick_options){ .registry = &registry, .type = KAP_TASK_INVALID }, &graph,
                     NULL, NULL, &err),
       &err);
    kap_tick_script_free(script);
    size_t last = graph->n - 1;
    while (graph->nodes[last]->type != &kap_node_query)
        last--;
    OK(kap_batch_source_new(graph->nodes[last], NULL, &s, &err), &err);
    return s;
}

static void assert_query_ends(const char *script, const char *tick, const char *end)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_batch_source *s = open_script(script);
    (void)kap_batch_source_write_query(s, at(tick), &text);
    if (!kap_str_has_suffix(kap_buf_str(&text), kap_str(end)))
        fail_msg("%s: %s", script, text.p);
    done(s);
}

TEST(the_group_by_of_the_text_is_added_to_that_of_the_node)
{
    static const struct {
        const char *clause, *properties, *sent;
    } cases[] = {
        { "host", "", "host" },
        { "time(1m, 5s), *", "", "time(1m, 5s), *" },
        { "/^h/, \"a b\"", "", "/^h/, \"a b\"" },
        { "time(1m, now())", "", "time(1m, 27s)" },
        { "host", ".groupBy('dc', time(1m))", "dc, time(1m, 0s), host" },
        { "time(5m), host", ".groupBy('host', time(1m))", "host, time(1m, 0s)" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_FREE char *script = kap_asprintf(
            "batch|query('SELECT mean(v) FROM d.r.m GROUP BY %s').period(5m).every(1m)%s", cases[i].clause,
            cases[i].properties);
        KAP_AUTO_FREE char *end = kap_asprintf("' GROUP BY %s", cases[i].sent);
        assert_query_ends(script, "2020-01-01T10:07:27Z", end);
    }
}

#define COUNT "batch|query('SELECT count(v) FROM d.r.m').every(10s)"
#define MEAN "batch|query('SELECT mean(v) FROM d.r.m').every(10s)"
#define TOO_FEW "|alert().crit(lambda: \"count\" < 50)"
#define TOO_MANY "|alert().crit(lambda: \"count\" > 50)"

TEST(alerts_on_counts_see_whole_intervals)
{
    static const struct {
        const char *script, *start, *stop, *intervals;
    } cases[] = {
        { COUNT ".period(5m).groupBy(time(1m))" TOO_FEW, "02:00", "07:00", "1m, 0s" },
        { COUNT ".period(1m).groupBy(time(1m))" TOO_FEW, "06:00", "07:00", "1m, 0s" },
        { COUNT ".period(1m).groupBy(time(1m, 30s))" TOO_FEW, "05:30", "06:30", "1m, 30s" },
        { COUNT ".period(90s).groupBy(time(1m)).alignGroup()" TOO_FEW, "05:27", "07:27", "1m, 27s" },
        /* A burst does not wait for the end of its interval, unless the rows of that interval could hide it. */
        { COUNT ".period(1m).groupBy(time(1m))" TOO_MANY, "06:00", "07:27", "1m, 0s" },
        { COUNT ".period(1m).groupBy(time(1m))" TOO_MANY ".all()", "06:00", "07:00", "1m, 0s" },
        { COUNT ".period(1m).groupBy(time(1m))" TOO_MANY ".critReset(lambda: \"count\" < 9)", "06:00", "07:00",
          "1m, 0s" },
        /* The other side of a join gets the same intervals. */
        { "var c = " COUNT ".period(1m).groupBy(time(1m))\n" MEAN
          ".period(1m).groupBy(time(1m))|join(c).as('a', 'b')" TOO_FEW,
          "06:00", "07:00", "1m, 0s" },
        /* These keep their range: no alert, no count, and a period that no interval fits into. */
        { COUNT ".period(1m).groupBy(time(1m))|log()", "06:27", "07:27", "1m, 0s" },
        { MEAN ".period(1m).groupBy(time(1m))" TOO_FEW, "06:27", "07:27", "1m, 0s" },
        { COUNT ".period(10s).groupBy(time(1m))" TOO_FEW, "07:17", "07:27", "1m, 0s" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_FREE char *end = kap_asprintf(
            "time >= '2020-01-01T10:%sZ' AND time < '2020-01-01T10:%sZ' GROUP BY time(%s)", cases[i].start,
            cases[i].stop, cases[i].intervals);
        assert_query_ends(cases[i].script, "2020-01-01T10:07:27Z", end);
    }
}

TEST(whole_days_are_those_of_the_zone_of_the_query)
{
    static const char script[] = "batch|query('SELECT count(v) FROM d.r.m GROUP BY time(1d) "
                                 "tz(\\'Europe/Berlin\\')').period(1d).every(1h)" TOO_FEW;
    /* The 25th of October has 25 hours. */
    assert_query_ends(
        script, "2020-10-26T10:00:00Z",
        "time >= '2020-10-24T22:00:00Z' AND time < '2020-10-25T23:00:00Z' GROUP BY time(1d, 0s) TZ('Europe/Berlin')");
    assert_query_ends(
        script, "2020-10-25T22:30:00Z",
        "time >= '2020-10-23T22:00:00Z' AND time < '2020-10-24T22:00:00Z' GROUP BY time(1d, 0s) TZ('Europe/Berlin')");
}

/* A join would otherwise stop waiting for the batch of an interval that the next query reads again. */
TEST(progress_does_not_pass_the_latest_whole_interval)
{
    struct kap_batch_source *s = open_script(COUNT ".period(5m).groupBy(time(1m))" TOO_FEW);
    assert_int_equal(kap_batch_source_progress(s, 0, at("2020-01-01T10:07:27Z")), at("2020-01-01T10:06:00Z"));
    done(s);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}

static void check_catching_up(struct kap_random *r)
{
    static const struct {
        const char *cron;
        int64_t every_ns;
    } schedules[] = { { "*/2 * * * * * *", 2 * KAP_S },
                      { "*/5 * * * *", 5 * KAP_MINUTE },
                      { "*/15 * * * *", 15 * KAP_MINUTE } };
    const struct clock_change z = choose_clock_change(r);
    const size_t i = kap_random_below(r, KAP_COUNT(schedules));
    const int64_t every_ns = schedules[i].every_ns, missed = 1 + (int64_t)kap_random_below(r, 50);
    const int64_t due_ns = z.change.at_s * KAP_S - (int64_t)kap_random_below(r, 30) * every_ns;
    const int64_t want = KAP_MAX(missed - KAP_MAX(10, KAP_MINUTE / every_ns), 0);
    const struct kap_str text = KAP_STR("SELECT v FROM d.r.m");
    const struct kap_query queries[] = { { .text = text, .cron = kap_str(schedules[i].cron) },
                                         { .text = text, .every_ns = every_ns, .align = true } };
    for (size_t k = 0; k < KAP_COUNT(queries); k++) {
        struct kap_batch_source *s = open_source(&queries[k], z.zone);
        uint64_t left_out;
        assert_int_equal(kap_batch_source_catch_up(s, due_ns, due_ns + missed * every_ns - KAP_S, &left_out),
                         due_ns + want * every_ns);
        assert_int_equal(left_out, want);
        done(s);
    }
    kap_tz_free(z.zone);
}

TEST(cron_and_every_make_up_for_ten_ticks_or_a_minute)
{
    for_seeds(200, check_catching_up);
}

/* The time behind `comparison` in the query of a tick. */
static int64_t read_bound(const struct kap_batch_source *s, int64_t tick_ns, const char *comparison)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_batch_source_write_query(s, tick_ns, &text);
    char *time = strchr(strstr(text.p, comparison), '\'') + 1;
    *strchr(time, '\'') = '\0';
    return at(time);
}

static void check_daily_ranges(struct kap_random *r)
{
    const struct clock_change z = choose_clock_change(r);
    const int minute = 30 * (int)kap_random_below(r, 8), days = 1 + (int)kap_random_below(r, 3);
    const bool ends_at_midnight = kap_random_below(r, 2);
    KAP_AUTO_FREE char *text = kap_asprintf("SELECT v FROM d.r.m tz('%s')", ONE_OF(r, z.name, z.name, "Local"));
    KAP_AUTO_FREE char *cron = kap_asprintf("%d %d * * *", minute % 60, minute / 60);
    const int64_t offset_s = (ends_at_midnight ? minute * 60 : 0) + (int64_t)kap_random_below(r, 2) * DAY_S;
    const struct kap_query q = {
        .text = kap_str(text), .cron = kap_str(cron), .period_ns = days * DAY_S * KAP_S, .offset_ns = offset_s * KAP_S
    };
    struct kap_batch_source *s = open_source(&q, z.zone);
    int64_t tick_ns = (z.change.at_s - 5 * DAY_S) * KAP_S, stops_ns[11];
    for (int i = 0; i < (int)KAP_COUNT(stops_ns); i++) {
        const int64_t progress_ns = kap_batch_source_progress(s, 0, tick_ns);
        assert_true(kap_batch_source_next_past_tick(s, tick_ns, &tick_ns));
        const int64_t start_ns = read_bound(s, tick_ns, ">="), stop_ns = stops_ns[i] = read_bound(s, tick_ns, "<");
        assert_true(stop_ns <= tick_ns && progress_ns <= stop_ns && progress_ns - q.period_ns <= start_ns);
        assert_int_equal(kap_batch_source_time(s, tick_ns), stop_ns);
        if (i >= days)
            assert_int_equal(start_ns, stops_ns[i - days]);
        if (ends_at_midnight)
            assert_int_equal(kap_tz_to_local(z.zone, stop_ns / KAP_S) / DAY_S,
                             kap_tz_to_local(z.zone, stop_ns / KAP_S - 1) / DAY_S + 1);
    }
    done(s);
    kap_tz_free(z.zone);
}

TEST(daily_ranges_are_calendar_days_without_gap_or_overlap)
{
    for_seeds(500, check_daily_ranges);
}

TEST(calendar_days_need_a_zone_and_whole_days)
{
    static const struct {
        const char *server, *tz, *cron, *tick;
        int period_h, want_h;
    } cases[] = {
        { "Europe/Berlin", "tz('Europe/Berlin')", "0 0 * * 1", "2026-03-29T22:00:00Z", 168, 167 },
        { "Europe/Berlin", "tz('Europe/Berlin')", "0 0 * * *", "2026-03-29T22:00:00Z", 36, 36 },
        { "Europe/Berlin", "", "0 0 * * *", "2026-03-29T22:00:00Z", 24, 24 },
        { "UTC", "tz('America/New_York')", "0 5 * * *", "2026-11-02T05:00:00Z", 24, 25 },
        { "UTC", "tz('America/Santiago')", "0 * * * *", "2023-09-03T04:00:00Z", 24, 24 }, /* 00:00 is skipped */
        { "UTC", "tz('Europe/Berlin')", "0 * * * *", "2026-03-29T12:00:00Z", 24, 23 },
        { "UTC", "tz('Europe/Berlin')", "0 12 * * *", "2026-03-29T12:00:00Z", 24, 24 }, /* 23 would leave a gap */
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_tz *zone;
        struct kap_error err;
        OK(kap_tz_new(kap_str(cases[i].server), &zone, &err), &err);
        KAP_AUTO_FREE char *text = kap_asprintf("SELECT v FROM d.r.m %s", cases[i].tz);
        const struct kap_query q = { .text = kap_str(text),
                                     .cron = kap_str(cases[i].cron),
                                     .period_ns = cases[i].period_h * KAP_HOUR };
        struct kap_batch_source *s = open_source(&q, zone);
        assert_int_equal(read_bound(s, at(cases[i].tick), ">="), at(cases[i].tick) - cases[i].want_h * KAP_HOUR);
        done(s);
        kap_tz_free(zone);
    }
}
