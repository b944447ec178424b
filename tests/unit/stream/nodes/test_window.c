#include "stream/nodes/script.h"

#include "alerts/state/events/event.h"
#include "base/time/duration.h"
#include "stream/runtime/instance.h"

#define READ "|log().level('DEBUG')"

TEST(counts_decide_when_they_are_given)
{
    assert_script("stream|from().measurement('m').groupBy('g')|window().periodCount(3).everyCount(2)" READ,
                  "m,g=a,h=x v=1,s=\"q\" 1\nm,g=a,h=y v=2i 2\nm,g=b v=3 3\nm,g=a,h=x w=t 4\nm,g=a v=5 5\n", "window2",
                  "begin m g=a 2\n"
                  "  point m g=a {g=a,h=x} {s=\"q\",v=1} 1\n"
                  "  point m g=a {g=a,h=y} {v=2i} 2\n"
                  "end\n"
                  "begin m g=a 5\n"
                  "  point m g=a {g=a,h=y} {v=2i} 2\n"
                  "  point m g=a {g=a,h=x} {w=true} 4\n"
                  "  point m g=a {g=a} {v=5} 5\n"
                  "end\n");
}

TEST(boundaries_are_exclusive_at_the_right)
{
    assert_script("stream|from()|window().period(10u).every(10u).align()" READ,
                  "m v=1 0\nm v=2 9999\nm v=3 10000\nm v=4 35000\n", "window2",
                  "begin m nil 10000\n"
                  "  point m nil {} {v=1} 0\n"
                  "  point m nil {} {v=2} 9999\n"
                  "end\n"
                  "begin m nil 20000\n"
                  "  point m nil {} {v=3} 10000\n"
                  "end\n");
}

TEST(late_points_stay_in_order_of_arrival)
{
    assert_script("stream|from()|window().period(10u).every(10u).align()" READ,
                  "m v=1 5000\nm v=2 3000\nm v=3 11000\nm v=4 8000\nm v=5 21000\n", "window2",
                  "begin m nil 10000\n"
                  "  point m nil {} {v=1} 5000\n"
                  "  point m nil {} {v=2} 3000\n"
                  "end\n"
                  "begin m nil 20000\n"
                  "  point m nil {} {v=3} 11000\n"
                  "  point m nil {} {v=4} 8000\n"
                  "end\n");
}

TEST(every_zero_emits_each_point_with_it)
{
    assert_script("stream|from()|window().period(10u).every(0s)|count('v')", "m v=1 1000\nm v=2 4000\nm v=3 11000\n",
                  "count3",
                  "point m nil {} {count=1i} 1000\n"
                  "point m nil {} {count=2i} 4000\n"
                  "point m nil {} {count=2i} 11000\n");
}

TEST(a_barrier_closes_a_window_by_time)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig("stream|from()|window().period(10u).every(10u)|sum('v')");
    kap_runner_collect(rig, "sum3", &out);
    script_write(rig, "m v=1 1000\nm v=2 2000\n");
    struct kap_group *g = kap_groups_get(kap_runner_groups(rig), &(struct kap_dims){ 0 }, kap_sym_c("m"),
                                         kap_tags_empty);
    kap_runner_barrier(rig, "window2", &(struct kap_barrier){ .time_ns = 10999, .group = g });
    assert_int_equal(out.n, 0);
    kap_runner_barrier(rig, "window2", &(struct kap_barrier){ .time_ns = 11000, .group = g });
    assert_string_equal(out.p, "point m nil {} {sum=3} 11000\n");
    kap_group_unref(kap_runner_groups(rig), g);
    kap_runner_free(rig);
}

TEST(a_window_that_a_barrier_begins_is_named_by_its_points)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_runner *rig = script_rig("stream|from()|window().period(10u).every(10u)" READ);
    kap_runner_collect(rig, "window2", &out);
    struct kap_group *g = kap_groups_get(kap_runner_groups(rig), &(struct kap_dims){ 0 }, kap_sym_c("m"),
                                         kap_tags_empty);
    kap_runner_barrier(rig, "window2", &(struct kap_barrier){ .time_ns = 1000, .group = g });
    kap_runner_barrier(rig, "window2", &(struct kap_barrier){ .time_ns = 11000, .group = g });
    script_write(rig, "m v=1 12000\n");
    kap_runner_barrier(rig, "window2", &(struct kap_barrier){ .time_ns = 21000, .group = g });
    assert_string_equal(out.p, "begin barrier nil 11000\nend\nbegin m nil 21000\n  point m nil {} {v=1} 12000\nend\n");
    kap_group_unref(kap_runner_groups(rig), g);
    kap_runner_free(rig);
}

TEST(only_columns_that_are_read_are_kept)
{
    assert_script("stream|from()|window().periodCount(2).everyCount(2)|where(lambda: \"w\" > 0)|mean('v')",
                  "m,h=a v=1,w=1i,x=1,y=\"s\" 1\nm,h=b v=2,w=1i,x=2,z=t 2\n", "window2",
                  "begin m nil 2\n"
                  "  point m nil {h=a} {v=1,w=1i} 1\n"
                  "  point m nil {h=b} {v=2,w=1i} 2\n"
                  "end\n");
    assert_script("stream|from()|window().periodCount(1).everyCount(1)|mean('v')", "m,h=a v=1,w=1i 1\n", "window2",
                  "begin m nil 1\n"
                  "  point m nil {} {v=1} 1\n"
                  "end\n");
    assert_script("stream|from()|window().periodCount(1).everyCount(1)|max('v').as('m')|where(lambda: \"w\" > 0)",
                  "m,h=a v=1,w=1i,x=2 1\n", "window2",
                  "begin m nil 1\n"
                  "  point m nil {h=a} {v=1,w=1i} 1\n"
                  "end\n");
}

/* All in: 180 points of one float in each of many groups. */
TEST(a_resident_point_costs_at_most_28_bytes)
{
    enum { GROUPS = 200, POINTS = 180 };
    struct kap_runner *rig = script_rig("stream|from().groupBy('g')|window().period(1h).every(1h)|mean('v')");
    const int64_t empty = script_bytes(rig);
    for (int i = 0; i < POINTS; i++) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        for (int g = 0; g < GROUPS; g++)
            kap_buf_addf(&b, "m,g=%d v=%d.5,w=1i %lld\n", g, i, (long long)i * 1000);
        script_write(rig, b.p);
    }
    const double each = (double)(script_bytes(rig) - empty) / (GROUPS * POINTS);
    if (each > 28)
        fail_msg("%.1f bytes per point", each);
    kap_runner_free(rig);
}

TEST(a_group_that_goes_gives_its_memory_back)
{
    struct kap_runner *rig = script_rig("stream|from().groupBy('g')|window().period(1h).every(1h)" READ);
    const int64_t empty = script_bytes(rig);
    for (int round = 0; round < 50; round++) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        for (int i = 0; i < 100; i++)
            kap_buf_addf(&b, "m,g=%d,h=%d v=%d,s=\"%d\" %d\n", round, i % 7, i, i * 31, i);
        script_write(rig, b.p);
        const struct kap_sym *name = kap_sym_c("g");
        KAP_AUTO_FREE char *value = kap_asprintf("%d", round);
        const struct kap_tags *tags = kap_tags_new(&(struct kap_tag){ name, kap_str(value) }, 1);
        struct kap_group *g = kap_groups_get(kap_runner_groups(rig), &(struct kap_dims){ .n = 1, .names = &name },
                                             kap_sym_c("m"), tags);
        assert_true(script_bytes(rig) > empty);
        kap_runner_delete_group(rig, "window2", g);
        assert_int_equal(script_bytes(rig), empty);
        kap_group_unref(kap_runner_groups(rig), g);
        kap_tags_unref(tags);
    }
    kap_runner_free(rig);
}

TEST(bad_properties_are_refused)
{
    assert_refused("stream|from()|window()", "window node must have either a non zero period or non zero period count");
    assert_refused("stream|from()|window().period(1s).periodCount(2).everyCount(1)",
                   "cannot specify both period and periodCount");
    assert_refused("stream|from()|window().periodCount(2).everyCount(2).align()",
                   "can only align windows based off time, not count");
    assert_refused("stream|from()|window().periodCount(2)", "everyCount must be greater than zero");
}

/* Points of all types, with fields and tags that come and go, come out of the ring as they went in. */
TEST(points_come_out_as_they_went_in)
{
    struct kap_random r;
    kap_random_seed(&r, 42);
    KAP_AUTO_BUF struct kap_buf lines = { 0 }, expected = { 0 }, out = { 0 };
    struct kap_runner *plain = script_rig("stream|from()" READ);
    struct kap_runner *window = script_rig("stream|from()|window().periodCount(500).everyCount(500)|trickle()" READ);
    static const char *const fields[] = { "f=1.5", "f=2i", "f=\"text\"", "f=t", "f=-0.25", "f=\"\"" };
    for (int i = 0; i < 500; i++) {
        const char *field = fields[kap_random_below(&r, KAP_COUNT(fields))];
        kap_buf_addf(&lines, "m%s %s%s %d\n", kap_random_below(&r, 8) ? ",h=x" : ",h=y,d=z", field,
                     kap_random_below(&r, 3) ? ",g=7i" : "", i);
    }
    kap_runner_collect(plain, "from1", &expected);
    kap_runner_collect(window, "trickle3", &out);
    script_write(plain, lines.p);
    script_write(window, lines.p);
    assert_string_equal(out.p, expected.p);
    kap_runner_free(plain);
    kap_runner_free(window);
}

/* --- Windows of silent groups --- */

#define START_S INT64_C(1800000000)
#define BY_HOST "stream|from().measurement('m').groupBy('host')"
#define COUNT "|window().period(1m).every(1m).align()|count('v')"
#define LIMITS "|alert().topic('t').id('{{ .Tags.host }}').warn(lambda: \"count\" > 5).crit(lambda: \"count\" > 20)"
#define ERRORS BY_HOST COUNT LIMITS

/* A running task. Times in these tests are seconds since START_S. */
static struct {
    struct kap_runner *runner;
    struct kap_services services;
    struct kap_buf events;
} task;

static void note_event(void *ctx, struct kap_event *ev)
{
    kap_buf_addf(&task.events, "%s %.*s at %d;", kap_level_name(ev->level), KAP_STR_ARG(ev->id),
                 (int)(kap_runner_now(task.runner) / KAP_S - START_S));
}

static void stop_task(void)
{
    kap_runner_free(KAP_STEAL(task.runner));
    kap_buf_done(&task.events);
}

/* Starts the script, with the state of the running task if there is one. */
static void start_task(const char *script, int64_t at_s)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    if (task.runner)
        kap_runner_save(task.runner, &state);
    stop_task();
    task.services = kap_services_none;
    task.services.alert_collect = note_event;
    struct kap_runner *compiled = script_rig(script);
    const struct kap_runner_options options = { .services = &task.services, .now_ns = (START_S + at_s) * KAP_S };
    assert_int_equal(kap_runner_new(kap_runner_instance(compiled)->graph, &options, &task.runner, NULL), KAP_OK);
    kap_runner_free(compiled);
    if (state.n)
        assert_int_equal(kap_runner_load(task.runner, kap_buf_str(&state), NULL), KAP_OK);
}

/* Lets `count` points of the host, with the time `time_s`, arrive at `at_s`. */
static void send_points(int64_t at_s, const char *host, int count, int64_t time_s)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    kap_runner_advance(task.runner, (START_S + at_s) * KAP_S);
    for (int i = 0; i < count; i++)
        kap_buf_addf(&lines, "m,host=%s v=1 %lld\n", host, (long long)(START_S + time_s) * KAP_S + i);
    script_write(task.runner, lines.p);
}

static void assert_events_until(int64_t at_s, const char *expected)
{
    kap_runner_advance(task.runner, (START_S + at_s) * KAP_S);
    assert_string_equal(task.events.p ? task.events.p : "", expected);
    kap_buf_done(&task.events);
}

TEST(silence_closes_a_window_once_after_three_intervals)
{
    start_task(ERRORS, 0);
    send_points(10, "a", 50, 10);
    assert_events_until(3600, "CRITICAL a at 195;");
    send_points(3610, "a", 50, 3610);
    assert_events_until(7200, "CRITICAL a at 3795;");
    stop_task();
}

TEST(a_short_window_waits_30_seconds_whatever_the_clock_of_its_host_says)
{
    start_task(BY_HOST "|window().period(2s).every(2s)|count('v')" LIMITS, 0);
    send_points(0, "right", 50, 0);
    send_points(0, "behind", 50, -7200);
    send_points(0, "ahead", 50, 7200);
    assert_events_until(600, "CRITICAL right at 35;CRITICAL behind at 35;CRITICAL ahead at 35;");
    stop_task();
}

TEST(a_burst_that_an_agent_sends_in_two_parts_is_counted_whole)
{
    start_task(ERRORS, 0);
    send_points(10, "a", 3, 10);
    send_points(10, "b", 3, 10);
    send_points(400, "a", 3, 20);
    send_points(400, "b", 3, 20);
    send_points(400, "b", 1, 400);
    assert_events_until(599, "WARNING b at 400;WARNING a at 585;OK b at 585;");
    stop_task();
}

TEST(the_last_window_of_a_dead_host_may_raise_its_level_but_not_lower_it)
{
    start_task(ERRORS, 0);
    send_points(10, "a", 10, 10);
    send_points(10, "b", 10, 10);
    send_points(70, "a", 1, 70);
    send_points(70, "b", 50, 70);
    assert_events_until(1200, "WARNING a at 70;WARNING b at 70;CRITICAL b at 255;");
    stop_task();
}

TEST(a_gap_in_a_backlog_counts_as_silence)
{
    start_task(ERRORS, 0);
    send_points(900, "a", 10, 10);
    send_points(900, "a", 1, 70);
    send_points(900, "a", 1, 850);
    assert_events_until(901, "WARNING a at 900;");
    send_points(910, "a", 1, 910);
    assert_events_until(1800, "OK a at 910;");
    stop_task();
}

TEST(a_small_burst_between_two_silences_is_a_recovery)
{
    start_task(ERRORS, 0);
    send_points(10, "a", 50, 10);
    assert_events_until(600, "CRITICAL a at 195;");
    send_points(610, "a", 1, 610);
    start_task(ERRORS, 620);
    assert_events_until(1200, "OK a at 795;");

    /* A host that has returned and reports regularly is cut short again. */
    send_points(1210, "a", 50, 1210);
    send_points(1270, "a", 1, 1270);
    assert_events_until(2400, "CRITICAL a at 1270;");
    stop_task();
}

TEST(a_loaded_window_closes_at_the_same_moment_and_only_once)
{
    start_task(ERRORS, 0);
    send_points(10, "a", 50, 10);
    start_task(ERRORS, 107);
    assert_events_until(300, "CRITICAL a at 195;");
    start_task(ERRORS, 301);
    assert_events_until(600, "");
    send_points(610, "a", 1, 20);
    assert_events_until(1200, "CRITICAL a at 795;");
    stop_task();
}

TEST(agents_get_time_to_send_after_the_server_was_down)
{
    start_task(ERRORS, 0);
    send_points(10, "a", 50, 10);
    start_task(ERRORS, 900);
    assert_events_until(1200, "CRITICAL a at 930;");
    send_points(1210, "removed", 50, 1210);
    start_task(ERRORS, 30 * 86400);
    assert_events_until(31 * 86400, "");
    stop_task();
}

TEST(a_clock_that_is_set_back_and_corrected_closes_no_window)
{
    start_task(ERRORS, 0);
    send_points(10, "a", 50, 10);
    struct kap_instance *instance = kap_runner_instance(task.runner);
    const int64_t due_ns = kap_instance_next_timer(instance);
    kap_instance_clock_set_back(instance, KAP_HOUR);
    (void)kap_instance_fire_timers(instance, due_ns);
    assert_events_until(10, "");
    stop_task();
}

static int64_t find_input_lag(void *ctx, int64_t until_ns)
{
    return KAP_MIN(until_ns, (START_S + 500) * KAP_S);
}

TEST(a_window_stays_open_while_points_wait_in_kafka)
{
    start_task(ERRORS, 0);
    kap_runner_instance(task.runner)->find_input_lag = find_input_lag;
    send_points(10, "a", 50, 10);
    assert_events_until(1200, "CRITICAL a at 555;");
    stop_task();
}

TEST(a_group_whose_window_was_closed_by_progress_is_watched_again)
{
    start_task(BY_HOST "|where(lambda: \"v\" > 0)" COUNT LIMITS, 0);
    send_points(10, "a", 1, 10);
    script_write(task.runner, "m,host=a v=0 1800000070000000000");
    send_points(610, "a", 50, 610);
    assert_events_until(1200, "CRITICAL a at 795;");
    stop_task();
}

TEST(silence_closes_no_window_that_is_written_merged_or_empty)
{
    static const char *const scripts[] = {
        "var w = " BY_HOST COUNT "\nw|influxDBOut().database('d')\nw" LIMITS,
        BY_HOST COUNT "|groupBy()" LIMITS,
        BY_HOST "|window().period(10s).every(1m).align()|count('v')|alert().topic('t').crit(lambda: TRUE)",
    };
    for (size_t i = 0; i < KAP_COUNT(scripts); i++) {
        start_task(scripts[i], 0);
        send_points(10, "a", 50, 10);
        assert_events_until(1200, "");
        stop_task();
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
