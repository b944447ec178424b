/* Heartbeats in the alert table, on a simulated clock, and the parser of their declarations. */
#include "driver.h"

#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/absence.h"
#include "base/numbers/random.h"
#include "base/time/gotime.h"
#include "config/definitions/heartbeats.h"

#define HOURLY "{interval: 1h, topic: t}"
#define ALERT row_of("t", "heartbeat:backup")

/* Declares the heartbeat "backup" on both members, or deletes it if `yaml` is NULL. */
static void declare_heartbeat(struct world *w, const char *yaml)
{
    json_auto_t *body = yaml ? tree_of(yaml) : NULL;
    for (size_t i = 0; i < MEMBERS; i++) {
        struct kap_heartbeat_rule *rule = NULL;
        struct kap_error err;
        if (body)
            OK(kap_heartbeat_rule_read(KAP_STR("backup"), body, &rule, &err), &err);
        kap_topics_set_heartbeat(w->members[i], KAP_STR("backup"), rule);
    }
    settle(w);
}

static void ping_at(struct world *w, int64_t time_ns)
{
    struct kap_buf command = { 0 };
    kap_command_ping(KAP_STR("backup"), time_ns, &command);
    execute(w, &command);
}

static void post_alert(struct world *w, const char *name, enum kap_level level)
{
    struct kap_buf command = { 0 };
    struct kap_event *ev = event_now(w, "posts", name, level);
    ev->task = kap_str(name);
    ev->node = ev->run = KAP_STR(KAP_POSTED_RUN);
    kap_command_post(ev, 0, w->now_ns + (level == KAP_LEVEL_OK ? 0 : 4 * KAP_MINUTE), &command);
    kap_event_unref(ev);
    execute(w, &command);
}

/* Checks that nothing is sent until just before `after_ns` has passed, and then `expected`. */
static void expect_after(struct world *w, int64_t after_ns, const char *expected)
{
    advance(w, after_ns - KAP_S);
    SENT(w, "");
    advance(w, 2 * KAP_S);
    SENT(w, expected);
}

WORLD_TEST(a_heartbeat_that_is_never_pinged_alerts_once_and_recovers_at_a_ping)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    expect_after(w, KAP_HOUR, "log:CRITICAL");
    STR_EQ(kap_buf_str(&w->message), "The heartbeat backup is overdue");
    advance(w, 3 * KAP_HOUR);
    SENT(w, "");
    ping_at(w, w->now_ns);
    SENT(w, "log:OK");
    expect_after(w, KAP_HOUR, "log:CRITICAL");
}

WORLD_TEST(steps_of_the_clock_neither_shorten_nor_lengthen_the_interval)
{
    static const int64_t steps_ns[] = { 5 * KAP_HOUR, -5 * KAP_HOUR, -3 * KAP_HOUR, 3 * KAP_HOUR };
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    ping_at(w, w->now_ns);
    for (size_t i = 0; i < KAP_COUNT(steps_ns); i++) {
        advance(w, 10 * KAP_MINUTE);
        step_clock(w, steps_ns[i]);
    }
    change_leader(w);
    expect_after(w, 20 * KAP_MINUTE, "log:CRITICAL");
}

WORLD_TEST(the_correction_of_a_clock_that_was_ahead_at_the_start_makes_no_heartbeat_overdue)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    ping_at(w, w->now_ns);
    w->now_ns += 5 * KAP_HOUR + 10 * KAP_MINUTE;
    kap_topics_stop_leading(leader(w));
    kap_topics_note_start(leader(w));
    settle(w);
    step_clock(w, -5 * KAP_HOUR);
    expect_after(w, 50 * KAP_MINUTE, "log:CRITICAL");
}

static void report_failure(struct world *w, int64_t time_ns, int64_t waited_ns)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_failed_ping(&(struct kap_failed_ping){ KAP_STR("backup"), KAP_STR("state=fail"), time_ns, waited_ns },
                            &command);
    execute(w, &command);
}

WORLD_TEST(a_failure_that_a_success_has_overtaken_is_reported_once_and_ends)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    ping_at(w, w->now_ns);
    advance(w, 10 * KAP_S);
    report_failure(w, w->now_ns - 20 * KAP_S, 20 * KAP_S);
    advance(w, KAP_S);
    SENT(w, "log:CRITICAL log:OK");
    report_failure(w, w->now_ns - 19 * KAP_S, 19 * KAP_S);
    SENT(w, "");
    /* This one is newer than the success, although its member's clock is slow. */
    report_failure(w, w->now_ns - KAP_MINUTE, 5 * KAP_S);
    SENT(w, "log:CRITICAL");
}

WORLD_TEST(a_success_that_a_failure_has_overtaken_makes_that_a_new_outage)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    report_failure(w, w->now_ns, 0);
    acknowledge(w, row_of("t", "heartbeat:backup"), "ann", (struct kap_silence_alert){ 0 });
    advance(w, KAP_MINUTE);
    report_failure(w, w->now_ns, 0);
    SENT(w, "log:CRITICAL");
    ping_at(w, w->now_ns - 10 * KAP_S);
    ping_at(w, w->now_ns - 9 * KAP_S);
    SENT(w, "log:CRITICAL");
}

WORLD_TEST(a_failure_alerts_even_by_a_slow_clock_and_only_a_later_success_ends_it)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    ping_at(w, w->now_ns);
    advance(w, KAP_S);
    report_failure(w, w->now_ns - KAP_MINUTE, 0);
    SENT(w, "log:CRITICAL");
    STR_EQ(kap_buf_str(&w->message), "The heartbeat backup has reported a failure");
    ping_at(w, w->now_ns - KAP_MINUTE);
    advance(w, 2 * KAP_HOUR);
    SENT(w, "");
    ping_at(w, w->now_ns);
    SENT(w, "log:OK");
}

WORLD_TEST(a_step_of_the_clock_keeps_a_reported_failure)
{
    struct kap_heartbeat_status status;
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    report_failure(w, w->now_ns, 0);
    SENT(w, "log:CRITICAL");
    step_clock(w, 5 * KAP_HOUR);
    advance(w, KAP_MINUTE);
    SENT(w, "");
    assert_true(kap_topics_get_heartbeat(leader(w), KAP_STR("backup"), &status));
    assert_true(status.has_failed && status.is_overdue);
}

WORLD_TEST(pings_in_time_send_nothing_and_count_from_the_last_one)
{
    struct kap_heartbeat_status status;
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    for (int i = 0; i < 3; i++) {
        advance(w, 59 * KAP_MINUTE);
        ping_at(w, w->now_ns);
    }
    ping_at(w, w->now_ns - 10 * KAP_MINUTE);
    assert_true(kap_topics_get_heartbeat(follower(w), KAP_STR("backup"), &status));
    assert_in_range(w->now_ns - status.pinged_ns, 0, KAP_S);
    expect_after(w, KAP_HOUR, "log:CRITICAL");
}

WORLD_TEST(a_new_leader_a_restart_and_an_edit_keep_the_time_of_the_last_ping)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    advance(w, 20 * KAP_MINUTE);
    change_leader(w);
    advance(w, 20 * KAP_MINUTE);
    restart(w, 0);
    restart(w, 1);
    declare_heartbeat(w, "{interval: 1h, topic: t, message: No backup, labels: {team: db}}");
    expect_after(w, 20 * KAP_MINUTE, "log:CRITICAL");
    STR_EQ(kap_buf_str(&w->message), "No backup");
}

WORLD_TEST(a_leader_that_lacks_the_declaration_leaves_the_alert_open)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    expect_after(w, KAP_HOUR, "log:CRITICAL");
    restart(w, 0);
    restart(w, 1);
    advance(w, KAP_HOUR);
    declare_heartbeat(w, HOURLY);
    advance(w, KAP_MINUTE);
    SENT(w, "");
    assert_int_equal(kap_topics_get_row_level(leader(w), ALERT), KAP_LEVEL_CRITICAL);
}

WORLD_TEST(a_ping_that_is_overdue_itself_resolves_nothing)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    advance(w, 3 * KAP_HOUR);
    ping_at(w, w->now_ns - 2 * KAP_HOUR);
    advance(w, KAP_MINUTE);
    SENT(w, "log:CRITICAL");
}

WORLD_TEST(a_ping_from_a_wrong_clock_delays_no_alert)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    ping_at(w, w->now_ns + 24 * KAP_HOUR);
    expect_after(w, KAP_HOUR, "log:CRITICAL");
    ping_at(w, w->now_ns);
    SENT(w, "log:OK");
    jump(w, -KAP_HOUR);
    expect_after(w, KAP_HOUR, "log:CRITICAL");
}

WORLD_TEST(an_ended_alert_returns_after_another_interval)
{
    struct kap_buf command = { 0 };
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    expect_after(w, KAP_HOUR, "log:CRITICAL");
    kap_command_end(ALERT, w->now_ns, KAP_STR("ann"), &command);
    execute(w, &command);
    SENT(w, "log:OK");
    expect_after(w, KAP_HOUR, "log:CRITICAL");
}

WORLD_TEST(an_open_alert_follows_the_declaration_and_ends_with_it)
{
    add_handler(w, "log", "");
    define(w, "u", "other", "log", "other", "");
    declare_heartbeat(w, "{interval: 1h, topic: t, level: warning}");
    expect_after(w, KAP_HOUR, "log:WARNING");
    declare_heartbeat(w, HOURLY);
    SENT(w, "log:CRITICAL");
    declare_heartbeat(w, "{interval: 1h, topic: u}");
    SENT(w, "log:OK other:CRITICAL");
    declare_heartbeat(w, NULL);
    SENT(w, "other:OK");
    STR_EQ(kap_buf_str(&w->message), "heartbeat:backup: its heartbeat was deleted");
    change_leader(w);
    declare_heartbeat(w, HOURLY);
    expect_after(w, KAP_HOUR, "log:CRITICAL");
}

WORLD_TEST(only_firing_posts_that_match_are_pings_and_they_stay_alerts)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, "{interval: 5m, topic: t, match: alertname=Watchdog}");
    for (int i = 0; i < 10; i++) {
        advance(w, KAP_MINUTE);
        post_alert(w, "Watchdog", KAP_LEVEL_INFO);
    }
    assert_int_equal(kap_topics_get_row_level(leader(w), row_of("posts", "Watchdog")), KAP_LEVEL_INFO);
    advance(w, KAP_MINUTE);
    post_alert(w, "Watchdog", KAP_LEVEL_OK);
    post_alert(w, "DiskFull", KAP_LEVEL_CRITICAL);
    expect_after(w, 4 * KAP_MINUTE, "log:CRITICAL");
    post_alert(w, "Watchdog", KAP_LEVEL_INFO);
    SENT(w, "log:OK");
}

/* Lets the server be down for longer than the interval of the heartbeat. */
static void start_after_downtime(struct world *w)
{
    w->now_ns += 2 * KAP_HOUR;
    kap_topics_note_start(leader(w));
}

WORLD_TEST(a_job_has_two_minutes_to_ping_after_the_downtime_of_the_server)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    ping_at(w, w->now_ns);
    start_after_downtime(w);
    advance(w, KAP_MINUTE);
    ping_at(w, w->now_ns);
    start_after_downtime(w);
    expect_after(w, 2 * KAP_MINUTE, "log:CRITICAL");
    start_after_downtime(w);
    advance(w, KAP_HOUR);
    SENT(w, "");
}

static void pause_server(struct world *w, int64_t for_ns)
{
    w->now_ns += for_ns;
    kap_absence_note_pause(leader(w), w->now_ns - for_ns, w->now_ns);
}

WORLD_TEST(a_pause_of_the_server_delays_only_the_pings_that_it_may_have_lost)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    ping_at(w, w->now_ns);
    pause_server(w, 10 * KAP_MINUTE);
    expect_after(w, 50 * KAP_MINUTE, "log:CRITICAL");
    ping_at(w, w->now_ns);
    SENT(w, "log:OK");
    pause_server(w, 2 * KAP_HOUR);
    advance(w, KAP_MINUTE);
    ping_at(w, w->now_ns);
    pause_server(w, 2 * KAP_HOUR);
    step_clock(w, -5 * KAP_HOUR);
    expect_after(w, 2 * KAP_MINUTE, "log:CRITICAL");
}

WORLD_TEST(a_server_that_keeps_being_paused_reports_a_dead_job)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    ping_at(w, w->now_ns);
    for (int i = 0; i < 3; i++) {
        pause_server(w, KAP_HOUR);
        advance(w, 30 * KAP_S);
    }
    expect_after(w, 30 * KAP_S, "log:CRITICAL");
}

WORLD_TEST(a_job_that_stops_pages_in_time_while_members_are_absent)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    kap_topics_note_absence(leader(w), 0);
    expect_after(w, KAP_HOUR, "log:CRITICAL");
}

WORLD_TEST(a_posted_alert_with_the_id_of_a_heartbeat_does_not_stand_in_for_it)
{
    struct kap_buf command = { 0 };
    add_handler(w, "log", "");
    declare_heartbeat(w, HOURLY);
    struct kap_event *ev = event_now(w, "t", "heartbeat:backup", KAP_LEVEL_CRITICAL);
    ev->node = ev->run = KAP_STR(KAP_POSTED_RUN);
    kap_command_post(ev, 0, KAP_NO_EXPIRY_NS, &command);
    kap_event_unref(ev);
    execute(w, &command);
    SENT(w, "log:CRITICAL");
    expect_after(w, KAP_HOUR, "log:CRITICAL");
    STR_EQ(kap_buf_str(&w->message), "The heartbeat backup is overdue");
}

/* --- Cron. The world begins on Friday, 2024-10-04 at 01:00 UTC. --- */

#define NIGHTLY "{cron: '0 2 * * *', grace: 30m, topic: t}"

static int64_t parse_time(const char *text)
{
    int64_t time_ns = 0;
    assert_int_equal(kap_time_parse_rfc3339(kap_str(text), &time_ns, NULL), KAP_OK);
    return time_ns;
}

static void ping_on(struct world *w, const char *time)
{
    w->now_ns = parse_time(time);
    ping_at(w, w->now_ns);
}

/* Checks that the heartbeat is quiet until just before this time, and then alerts. */
static void expect_alert_on(struct world *w, const char *time)
{
    jump(w, parse_time(time) - w->now_ns - 2 * KAP_S);
    expect_after(w, 2 * KAP_S, "log:CRITICAL");
}

WORLD_TEST(a_job_of_weekdays_is_quiet_at_the_weekend_and_overdue_on_monday)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, "{cron: '0 9 * * mon-fri', zone: Europe/Berlin, topic: t}");
    expect_alert_on(w, "2024-10-04T10:00:00+02:00");
    ping_on(w, "2024-10-04T10:20:00+02:00");
    SENT(w, "log:OK");
    change_leader(w);
    expect_alert_on(w, "2024-10-07T10:00:00+02:00");
}

WORLD_TEST(a_ping_counts_for_the_run_that_it_belongs_to)
{
    static const struct {
        const char *cron, *zone, *ping, *due;
    } cases[] = {
        /* The job's clock is slightly ahead, unlike a run by hand or the slow run of a frequent job. */
        { "0 2 * * *", "UTC", "2024-10-05T01:59:55Z", "2024-10-06T02:10:00Z" },
        { "0 2 * * *", "UTC", "2024-10-07T01:59:00Z", "2024-10-07T02:10:00Z" },
        { "* * * * *", "UTC", "2024-10-08T01:59:52Z", "2024-10-08T02:10:00Z" },
        /* A repeated 02:30 needs one run, in either pass. A job of each hour runs in both. */
        { "30 2 * * *", "Europe/Berlin", "2024-10-26T02:31:00+02:00", "2024-10-27T02:40:00+01:00" },
        { "30 2 * * *", "Europe/Berlin", "2024-10-27T02:31:00+02:00", "2024-10-28T02:40:00+01:00" },
        { "30 * * * *", "Europe/Berlin", "2024-10-27T02:32:00+02:00", "2024-10-27T02:40:00+01:00" },
        { "30 2 * * *", "Europe/Berlin", "2024-10-27T02:31:00+01:00", "2024-10-28T02:40:00+01:00" },
        { "30 1 * * *", "America/New_York", "2024-11-03T01:31:00-04:00", "2024-11-04T01:40:00-05:00" },
        /* A skipped 02:30 is still expected, and cron runs it at 03:00. */
        { "30 2 * * *", "Europe/Berlin", "2025-03-29T02:31:00+01:00", "2025-03-30T03:40:00+02:00" },
        { "30 2 * * *", "Europe/Berlin", "2025-03-30T03:01:00+02:00", "2025-03-31T02:40:00+02:00" },
        { "@monthly", "Asia/Kolkata", "2025-04-01T00:05:00+05:30", "2025-05-01T00:10:00+05:30" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_heartbeat_status status;
        KAP_AUTO_FREE char *yaml = kap_asprintf("{cron: '%s', zone: %s, grace: 10m, topic: t}", cases[i].cron,
                                                cases[i].zone);
        declare_heartbeat(w, yaml);
        ping_on(w, cases[i].ping);
        assert_true(kap_topics_get_heartbeat(follower(w), KAP_STR("backup"), &status));
        if (status.due_ns != parse_time(cases[i].due) || status.is_overdue)
            fail_msg("after %s, %s is not due at %s", cases[i].ping, yaml, cases[i].due);
    }
}

WORLD_TEST(a_run_that_a_step_of_the_clock_passes_gets_its_grace_time)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, NIGHTLY);
    step_clock(w, 5 * KAP_HOUR);
    expect_after(w, 30 * KAP_MINUTE, "log:CRITICAL");
}

WORLD_TEST(a_step_of_the_clock_neither_forgives_nor_repeats_a_run)
{
    add_handler(w, "log", "");
    declare_heartbeat(w, NIGHTLY);
    ping_on(w, "2024-10-04T02:10:00Z");
    jump(w, 10 * KAP_HOUR);
    step_clock(w, -5 * KAP_HOUR);
    expect_alert_on(w, "2024-10-05T02:30:00Z");
    step_clock(w, 24 * KAP_HOUR - 5 * KAP_MINUTE);
    advance(w, KAP_MINUTE);
    SENT(w, "");
    assert_int_equal(kap_topics_get_row_level(leader(w), ALERT), KAP_LEVEL_CRITICAL);
}

WORLD_TEST(an_ended_alert_returns_after_the_next_missed_run)
{
    struct kap_buf command = { 0 };
    add_handler(w, "log", "");
    declare_heartbeat(w, NIGHTLY);
    expect_alert_on(w, "2024-10-04T02:30:00Z");
    kap_command_end(ALERT, w->now_ns, KAP_STR("ann"), &command);
    execute(w, &command);
    SENT(w, "log:OK");
    expect_alert_on(w, "2024-10-05T02:30:00Z");
}

/* --- Declarations --- */

static void check_stored_form(const char *text, const char *expected)
{
    json_auto_t *stored = NULL;
    struct kap_error err;
    OK(kap_heartbeat_rule_read_file(KAP_STR("backup"), kap_str(text), &stored, &err), &err);
    KAP_AUTO_FREE char *json = json_dumps(stored, JSON_COMPACT);
    assert_string_equal(json, expected);
}

TEST(files_as_people_write_them_give_one_stored_form)
{
    const char *expected = "{\"interval\":\"90m\",\"topic\":\"db\",\"level\":\"WARNING\",\"labels\":{\"rack\":\"7\"}}";
    check_stored_form("{interval: 90m, topic: db, level: warning, labels: {rack: '7'}}", expected);
    check_stored_form(
        "\xef\xbb\xbfInterval: 1.5h\r\nTOPIC: ' db '\r\nlevel: Warn\r\nmessage:\r\nlabels:\r\n  rack: 7\r\n", expected);
    check_stored_form("topic: db\nCron: 0 2 * * 1-5\nzone: Asia/Tokyo\n",
                      "{\"cron\":\"0 2 * * 1-5\",\"zone\":\"Asia/Tokyo\",\"grace\":\"1h\",\"topic\":\"db\"}");
}

TEST(mistakes_are_named)
{
    static const char *const cases[][2] = {
        { "{topic: db}", "needs an interval and a topic" },
        { "{interval: 300, topic: db}", "interval: must be a duration" },
        { "{interval: 500d, topic: db}", "from 1s to 400d" },
        { "{interval: 1h, topic: 'main:x:y'}", "topic: must be the name of a topic" },
        { "{interval: 1h, topic: db, level: ok}", "level: must be info" },
        { "{interval: 1h, topic: db, period: 5m}", "unknown key \"period\"" },
        { "{interval: 1h, topic: db, grace: 5m}", "zone and grace need cron" },
        { "{interval: 1h, topic: db, cron: '@daily'}", "either interval or cron" },
        { "{topic: db, cron: '0 0 2 * * *'}", "cron: must have the five fields" },
        { "{topic: db, cron: '0 2 * * * root backup.sh'}", "cron: syntax error" },
        { "{topic: db, cron: '0 2 30 feb *'}", "cron: must recur" },
        { "{topic: db, cron: '0 0 2 * * * 2030'}", "cron: must recur" },
        { "{topic: db, cron: '@daily', zone: Mars/Olympus}", "zone: " },
        { "{interval: 1h, topic: db, labels: {severity: low}}", "the server sets the label severity" },
        { "{interval: 1h, topic: db, match: {alertname: Watchdog}}", "match: must be a matcher" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        json_t *stored;
        struct kap_error err;
        assert_int_equal(kap_heartbeat_rule_read_file(KAP_STR("x"), kap_str(cases[i][0]), &stored, &err), KAP_EINVAL);
        if (!strstr(err.msg, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], err.msg);
    }
}

static const char *make_text(struct kap_random *r, struct kap_arena *arena)
{
    static const char *const pieces[] = { "a", "7", " ", "\"", "\\", ": ", "#", "\n", "{{", "\xc3\xa4", "true" };
    const char *text = "x";
    for (size_t n = kap_random_below(r, 6); n; n--)
        text = kap_arena_printf(arena, "%s%sy", text, pieces[kap_random_below(r, KAP_COUNT(pieces))]);
    return text;
}

static void check_round_trip(struct kap_random *r)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const char *message = make_text(r, arena), *label = make_text(r, arena);
    json_auto_t *body = json_pack("{s:s, s:s, s:s, s:{s:s}}", "interval",
                                  kap_arena_printf(arena, "%us", 1 + (unsigned)kap_random_below(r, 1000000)), "topic",
                                  "schedule:db", "message", message, "labels", "team", label);
    json_auto_t *stored = NULL, *again = NULL;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf yaml = { 0 };
    KAP_AUTO_FREE char *text = json_dumps(body, 0);
    OK(kap_heartbeat_rule_read_file(KAP_STR("x"), kap_str(text), &stored, &err), &err);
    assert_string_equal(json_string_value(json_object_get(stored, "message")), message);
    assert_true(json_equal(json_object_get(stored, "labels"), json_object_get(body, "labels")));
    OK(kap_yaml_write(stored, &yaml, &err), &err);
    OK(kap_heartbeat_rule_read_file(KAP_STR("x"), kap_buf_str(&yaml), &again, &err), &err);
    assert_true(json_equal(stored, again));
}

TEST(any_texts_survive_storing_and_exporting)
{
    struct kap_random r;
    kap_random_seed(&r, 1);
    for (int i = 0; i < 200; i++)
        check_round_trip(&r);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
