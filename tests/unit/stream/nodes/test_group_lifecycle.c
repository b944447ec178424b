/* The life cycle of groups: a task with an alert table, on a simulated clock. Each test runs again with a snapshot and a new instance after every report, which must change nothing. */
#include "stream/nodes/lifecycle_world.h"

#include "alerts/state/listing/list.h"
#include "stream/runtime/backfill_run.h"
#include "stream/runtime/failing_hosts.h"
#include "stream/runtime/group_lifecycle/group_tracker.h"

#define DEADMAN "|deadman(0.0, 2m)" TAIL("{{ .Tags.host }}")
#define DISK FROM("'team', 'host', 'path'") LIMIT TAIL("{{ .Tags.host }}{{ index .Tags \"path\" }}")
#define ROOT "m,host=a,path=/ v=1\n"
#define FULL "m,host=a,path=/mnt v=99\n"
#define HOST_A "m,host=a,team=db,env=prod v=1\n"
#define HOST_B "m,host=b,team=db,env=test v=1\n"

static bool restarts_often;

static void begin(const char *script)
{
    begin_with(script, 0);
}

/* Writes the lines once a minute, and returns the events of that time. */
static const char *report(const char *lines, int minutes)
{
    kap_buf_reset(&w.events);
    for (int i = 0; i < minutes; i++) {
        script_write(w.runner, lines);
        kap_runner_advance(w.runner, read_clock(NULL) + KAP_MINUTE);
        if (restarts_often)
            define(w.script);
    }
    return w.events.n ? w.events.p : "";
}
#define EXPECT(lines, minutes, events) assert_string_equal(report(lines, minutes), events)

static void retire(const char *host, int64_t for_ns)
{
    struct kap_retirement *r = KAP_NEW(struct kap_retirement);
    *r = (struct kap_retirement){ kap_tags_new(&(struct kap_tag){ kap_sym_c("host"), kap_str(host) }, 1),
                                  kap_sym_empty,
                                  { read_clock(NULL), read_clock(NULL) + for_ns, kap_sym_c("ann"),
                                    .covers_old_rows = true } };
    kap_retirements_set(w.services.retirements, kap_str(host), r);
    define(w.script);
}

TEST(an_edited_deadman_reports_no_live_host_and_the_next_outage)
{
    static const char *const edits[] = {
        FROM("'host', 'team', 'env'") DEADMAN,
        FROM("'host'") DEADMAN,
        FROM("*") DEADMAN,
        FROM("'host', 'team'") ".groupByMeasurement()" DEADMAN,
        FROM("'host', 'team'") ".where(lambda: \"host\" != 'b')" DEADMAN,
        FROM("'host', 'team'") ".where(lambda: \"env\" == 'prod')" DEADMAN,
        FROM("'host', 'team'") "|where(lambda: \"host\" =~ /a/ AND \"v\" > 0)" DEADMAN,
        FROM("'host', 'team'") "|default().tag('dc', 'x')|groupBy('host', 'dc')" DEADMAN,
    };
    for (size_t i = 0; i < KAP_COUNT(edits); i++) {
        begin(FROM("'host', 'team'") DEADMAN);
        EXPECT(HOST_A HOST_B, 5, "");
        define(edits[i]);
        EXPECT(HOST_A HOST_B, 9, "");
        EXPECT(HOST_B, 6, "CRITICAL a;");
    }
}

TEST(a_host_that_is_down_stays_critical_over_an_edit)
{
    begin(FROM("'host'") DEADMAN);
    EXPECT(HOST_A HOST_B, 5, "");
    EXPECT(HOST_B, 5, "CRITICAL a;");
    define(FROM("'host', 'team'") ".where(lambda: \"v\" > 0)" DEADMAN);
    EXPECT(HOST_B, 90, "");
    EXPECT(HOST_A HOST_B, 5, "OK a: its data arrive in another group since its rule was changed;");
    EXPECT(HOST_B, 5, "CRITICAL a;");
    define(FROM("'host', 'team'") ".where(lambda: \"host\" != 'a')" DEADMAN);
    EXPECT(HOST_B, 5, "OK a: its rule no longer selects it;");
}

TEST(a_host_that_dies_at_the_edit_is_reported)
{
    begin(FROM("'host'") DEADMAN);
    EXPECT(HOST_A HOST_B, 5, "");
    define(FROM("'host', 'team'") DEADMAN);
    EXPECT(HOST_B, 5, "CRITICAL a;");
}

TEST(an_alert_continues_in_the_new_grouping)
{
    begin(FROM("'host', 'path'") LIMIT TAIL("{{ .Tags.host }}{{ index .Tags \"path\" }}"));
    EXPECT(FULL, 2, "CRITICAL a/mnt;");
    define(DISK);
    EXPECT(FULL, 2, "");
    EXPECT("m,host=a,path=/mnt v=1", 1, "OK a/mnt;");
    assert_int_equal(get_level("a/mnt"), KAP_LEVEL_OK);
}

TEST(a_host_that_changes_its_team_is_not_dead)
{
    for (int minutes = 1; minutes < 6; minutes++) {
        begin(FROM("'host', 'team'") DEADMAN);
        EXPECT(HOST_A, 5, "");
        EXPECT("m,host=a,team=web v=1", minutes, "");
        EXPECT(HOST_A, 9, "");
        EXPECT("m,host=a,team=ci v=1", minutes, "");
        EXPECT("", 6, "CRITICAL a;");
        EXPECT("m,host=a,team=ops v=1", 9, ""); /* A group that begins after the death may be anything. */
        assert_int_equal(get_level("a"), KAP_LEVEL_CRITICAL);
    }
}

TEST(a_host_that_begins_as_another_dies_does_not_replace_it)
{
    begin(FROM("'team', 'host'") "|deadman(0.0, 2m)" TAIL("{{ .Tags.team }}"));
    EXPECT(HOST_A, 5, "");
    EXPECT(HOST_B, 9, "CRITICAL db;");

    begin(FROM("'team', 'instance'") LIMIT TAIL("{{ .Tags.team }}"));
    EXPECT("m,instance=a,team=db v=99", 5, "CRITICAL db;");
    EXPECT("m,instance=b,team=db v=1", 9, "");
    assert_int_equal(get_level("db"), KAP_LEVEL_CRITICAL);
}

TEST(the_new_group_takes_over_the_alert)
{
    static const char *const scripts[] = {
        DISK,
        FROM("*") LIMIT TAIL("{{ .Tags.host }}"),
        "stream|from()|groupBy('host', 'team')" LIMIT TAIL("{{ .Tags.host }}"),
        FROM("'host', 'team'") "|window().period(3m).every(1m)|mean('v').as('v')" LIMIT TAIL("{{ .Tags.host }}"),
        FROM("'host', 'team'") "|stateCount(lambda: \"v\" > 90)|alert().crit(lambda: \"state_count\" > 5)" TAIL(
            "{{ .Tags.host }}"),
    };
    for (size_t i = 0; i < KAP_COUNT(scripts); i++) {
        begin(scripts[i]);
        EXPECT("m,host=a v=99", 9, "CRITICAL a;");
        EXPECT("m,host=a,team=web v=99", 9, "");
        EXPECT("m,host=a,team=web v=1", 9, "OK a;");
        assert_int_equal(get_level("a"), KAP_LEVEL_OK);
        EXPECT("m,host=a v=99", 9, "CRITICAL a;");
    }
}

TEST(an_alert_that_a_user_has_ended_is_not_taken_over)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    begin(DISK);
    EXPECT("m,host=a v=99", 3, "CRITICAL a;");
    kap_command_end((struct kap_row_name){ KAP_STR("ops"), KAP_STR("a") }, read_clock(NULL), KAP_STR("ann"), &command);
    execute(NULL, kap_buf_str(&command));
    EXPECT("m,host=a,team=web v=99", 3, "CRITICAL a;");
}

TEST(groups_with_one_id_may_report_side_by_side)
{
    begin(FROM("'host', 'path'") LIMIT TAIL("{{ .Tags.host }}"));
    EXPECT(FULL, 3, "CRITICAL a;");
    EXPECT(ROOT FULL, 90, "");
    assert_int_equal(get_level("a"), KAP_LEVEL_CRITICAL);
}

TEST(no_alert_ends_in_an_outage_of_the_host_or_for_a_wrong_clock)
{
    begin(DISK);
    EXPECT(ROOT FULL, 3, "CRITICAL a/mnt;");
    EXPECT(HOST_B, 200, "");
    EXPECT(ROOT FULL, 3, "CRITICAL a/mnt;");
    EXPECT("m,host=a,path=/ v=1 9000000000000000000", 1, "");
    EXPECT(ROOT FULL, 3, "");
}

TEST(the_alert_of_a_silent_group_stays_open_while_its_host_reports)
{
    static const struct {
        const char *script, *later;
    } cases[] = {
        { FROM("'host', 'path'") LIMIT TAIL("x"), ROOT },
        { FROM("'host', 'path'") ".rare()" LIMIT TAIL("x"), ROOT },
        { FROM("'host', 'path'") "|deadman(0.0, 2m)" TAIL("x"), ROOT },
        { FROM("'host', 'path'") "|changeDetect('v')" LIMIT TAIL("x"), ROOT FULL },
        { FROM("'host', 'path'") ".where(lambda: \"v\" > 0)" LIMIT TAIL("x"), ROOT "m,host=a,path=/mnt u=1" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        begin(cases[i].script);
        (void)report(ROOT FULL, 3);
        (void)report(cases[i].later, 90);
        assert_int_equal(get_level("x"), KAP_LEVEL_CRITICAL);
    }
}

TEST(a_retired_host_pages_nobody_until_it_writes_again)
{
    begin(FROM("'host'") DEADMAN);
    EXPECT(HOST_A, 5, "");
    retire("a", 10 * KAP_MINUTE);
    EXPECT(HOST_A, 3, "");
    EXPECT("", 30, "");
    EXPECT(HOST_A, 3, "");
    EXPECT("", 5, "CRITICAL a;");

    begin(DISK);
    EXPECT(FULL, 2, "CRITICAL a/mnt;");
    retire("a", 10 * KAP_MINUTE);
    EXPECT(FULL, 10, "OK a/mnt: retired by ann;");
    EXPECT(FULL, 2, "CRITICAL a/mnt;");
}

TEST(a_barrier_ends_the_alert_of_a_deadman)
{
    begin(FROM("'host'") "|barrier().idle(10m).delete(TRUE)" DEADMAN);
    EXPECT(HOST_A HOST_B, 5, "");
    EXPECT(HOST_B, 15, "CRITICAL a;OK a: its group was deleted;");
}

TEST(a_silent_host_is_forgotten_in_time)
{
    begin_with(FROM("'host'") DEADMAN, 80 * KAP_MINUTE);
    EXPECT(HOST_A HOST_B, 5, "");
    EXPECT(HOST_B, 78, "CRITICAL a;");
    EXPECT(HOST_B, 12, "OK a: no data since 2027-01-15T08:04:00Z;");
    begin_with(DISK, 80 * KAP_MINUTE);
    EXPECT(FULL, 5, "CRITICAL a/mnt;");
    EXPECT("", 78, "");
    EXPECT("", 12, "OK a/mnt: no data since 2027-01-15T08:04:00Z;");
}

/* Returns the minute since which the alert is listed without data, or -1 if it has data. */
static int64_t get_no_data_minute(const char *id)
{
    struct kap_listing *listing = kap_listing_new(w.topics);
    const int64_t since_ns = kap_listing_find(listing, KAP_STR("ops"), kap_str(id))->no_data_ns;
    kap_listing_free(listing);
    return since_ns ? (since_ns - START_NS) / KAP_MINUTE : -1;
}

static void acknowledge(const char *id)
{
    struct kap_listing *listing = kap_listing_new(w.topics);
    json_auto_t *json = json_pack("{s:s, s:s, s:s, s:s, s:[]}", "id", "ack", "kind", "on-it", "until", "ok", "author",
                                  "ann", "alerts");
    struct kap_silence silence;
    kap_listed_alert_add_to_silence(kap_listing_find(listing, KAP_STR("ops"), kap_str(id)),
                                    (struct kap_silence_alert){ 0 }, json_object_get(json, "alerts"));
    kap_listing_free(listing);
    assert_int_equal(kap_silence_read(json, read_clock(NULL), &silence, NULL), KAP_OK);
    kap_silences_put(w.silences, &silence);
}

static void ignore_ack(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
}

static bool is_acknowledged(const char *id)
{
    struct kap_alert_timestamps timestamps;
    assert_true(kap_topics_get_timestamps(w.topics, (struct kap_row_name){ KAP_STR("ops"), kap_str(id) }, &timestamps));
    return kap_silences_find_ack(w.silences, KAP_STR("ops"), kap_str(id), &timestamps, read_clock(NULL), ignore_ack,
                                 NULL);
}

static void wait_minutes(int64_t minutes)
{
    kap_runner_advance(w.runner, read_clock(NULL) + minutes * KAP_MINUTE);
}

TEST(a_silent_alert_stays_open_and_notifies_again_when_it_returns)
{
    static const char *const scripts[] = {
        FROM("'host', 'path'") LIMIT TAIL("x"),
        FROM("'path'") LIMIT TAIL("x"),
        FROM("*") "|window().period(2m).every(1m)" LIMIT TAIL("x"),
        FROM("*") "|delete().tag('host')" LIMIT TAIL("x"),
    };
    for (size_t i = 0; i < 2 * KAP_COUNT(scripts); i++) {
        begin(scripts[i / 2]);
        EXPECT(ROOT FULL, 3, "CRITICAL x;");
        acknowledge("x");
        assert_int_equal(get_no_data_minute("x"), -1);
        EXPECT(ROOT, 90, "");
        wait_minutes(INT64_C(30) * 1440);
        assert_int_equal(get_no_data_minute("x"), 2);
        assert_true(is_acknowledged("x"));
        EXPECT(i % 2 ? FULL : "m,host=a,path=/mnt v=1", 5, i % 2 ? "CRITICAL x;" : "OK x;");
        assert_int_equal(get_no_data_minute("x"), -1);
        if (i % 2)
            assert_false(is_acknowledged("x"));
    }
}

TEST(an_earlier_outage_does_not_hide_the_next_one)
{
    begin(DISK);
    EXPECT(ROOT "m,host=a,path=/mnt v=1", 5, "");
    EXPECT(ROOT, 180, "");
    EXPECT(ROOT FULL, 15, "CRITICAL a/mnt;");
    acknowledge("a/mnt");
    EXPECT(ROOT, 70, "");
    assert_int_equal(get_no_data_minute("a/mnt"), 199);
    EXPECT(ROOT FULL, 1, "CRITICAL a/mnt;");
    assert_false(is_acknowledged("a/mnt"));
}

#define CHANGES FROM("'host', 'path'") "|changeDetect('v')"

TEST(change_detect_remembers_the_value_of_a_silent_group_without_an_alert)
{
    begin(CHANGES "|stateCount(lambda: TRUE)|eval(lambda: \"state_count\" * 50).as('v')" LIMIT TAIL("x"));
    EXPECT(ROOT, 3, "");
    EXPECT("", 90, "");
    EXPECT(ROOT, 3, "");
    EXPECT(FULL "m,host=a,path=/ v=2", 1, "CRITICAL x;");
}

TEST(an_alert_has_no_data_after_its_limit_was_edited)
{
    begin(FROM("'path'") LIMIT TAIL("x"));
    EXPECT(FULL, 3, "CRITICAL x;");
    define(FROM("'path'") "|alert().crit(lambda: \"v\" > 80)" TAIL("x"));
    EXPECT(ROOT, 6, "");
    assert_int_equal(get_no_data_minute("x"), 2);
    EXPECT(ROOT, 60, "");
    EXPECT(FULL, 3, "CRITICAL x;");
}

TEST(data_that_a_node_drops_are_data)
{
    begin(FROM("'path'") "|changeDetect('v')" LIMIT TAIL("x"));
    EXPECT(FULL, 90, "CRITICAL x;");
    EXPECT("", 9, "");
    assert_int_equal(get_no_data_minute("x"), 89);
    EXPECT(FULL, 1, "");
    assert_int_equal(get_no_data_minute("x"), -1);
    EXPECT("", 70, "");
    EXPECT(FULL, 1, "CRITICAL x;");
    assert_int_equal(get_no_data_minute("x"), -1);
}

TEST(a_pause_of_the_server_ends_no_acknowledgement)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    begin(DISK);
    EXPECT(ROOT FULL, 3, "CRITICAL a/mnt;");
    kap_runner_save(w.runner, &state);
    struct kap_runner *stopped = w.runner;
    const struct kap_runner_options options = { .services = &w.services,
                                                .now_ns = START_NS + KAP_HOUR,
                                                .run = kap_str(w.run) };
    assert_int_equal(kap_runner_new(kap_runner_instance(stopped)->graph, &options, &w.runner, NULL), KAP_OK);
    kap_runner_free(stopped);
    assert_int_equal(kap_instance_load(kap_runner_instance(w.runner), kap_buf_str(&state), false, NULL), KAP_OK);
    wait_minutes(2);
    EXPECT(ROOT FULL, 9, "");
}

TEST(an_acknowledgement_of_silent_series_covers_no_new_failure)
{
    for (int minutes = 1; minutes < 9; minutes++)
        for (int goes_on = 0; goes_on < 2; goes_on++) {
            begin(FROM("'host', 'path'") LIMIT TAIL("x"));
            EXPECT(ROOT FULL, 3, "CRITICAL x;");
            acknowledge("x");
            EXPECT(goes_on ? ROOT FULL : ROOT, minutes, "");
            EXPECT(goes_on ? FULL "m,host=a,path=/ v=99" : "m,host=a,path=/ v=99", 6, "CRITICAL x;");
            assert_int_equal(is_acknowledged("x"), goes_on);
        }
    begin(FROM("'host', 'path'") DEADMAN);
    EXPECT(ROOT FULL, 5, "");
    EXPECT(ROOT, 9, "CRITICAL a;");
    acknowledge("a");
    assert_int_equal(get_no_data_minute("a"), -1);
    EXPECT("", 5, "CRITICAL a;");
    assert_false(is_acknowledged("a"));
}

TEST(a_failed_nightly_job_does_not_lack_data_after_its_retries)
{
    begin(DISK);
    EXPECT(ROOT FULL, 1, "CRITICAL a/mnt;");
    EXPECT(ROOT, 1440, "");
    EXPECT(ROOT FULL, 5, "CRITICAL a/mnt;");
    EXPECT(ROOT, 200, "");
    assert_int_equal(get_no_data_minute("a/mnt"), -1);
}

TEST(a_silent_group_keeps_its_state)
{
    begin(FROM("*") "|difference('v').as('v')" LIMIT TAIL("x"));
    EXPECT(ROOT "m,host=a,path=/mnt v=1", 3, "");
    EXPECT(ROOT, 120, "");
    EXPECT(FULL, 1, "CRITICAL x;");
}

TEST(series_with_wrong_or_jumping_clocks_are_not_silent)
{
    begin(DISK);
    for (int minute = 0; minute < 120; minute++) {
        const long long now_ns = read_clock(NULL), behind_ns = minute < 90 ? 5 * KAP_HOUR : 0;
        KAP_AUTO_FREE char *lines = kap_asprintf(ROOT "m,host=a,path=/fast v=1 %lld\nm,host=a,path=/mnt v=99 %lld",
                                                 now_ns + 3 * KAP_MINUTE, now_ns - behind_ns);
        EXPECT(lines, 1, minute ? "" : "CRITICAL a/mnt;");
    }
}

TEST(a_sum_stays_critical_while_the_window_of_the_new_group_fills)
{
#define SUM(window) FROM("'pod', 'team'") "|window()" window "|sum('v').as('v')" LIMIT TAIL("{{ .Tags.pod }}")
    static const char *const scripts[] = { SUM(".period(10m).every(1m)"), SUM(".period(10m).every(5m)"),
                                           SUM(".periodCount(10).everyCount(1)") };
    for (size_t i = 0; i < KAP_COUNT(scripts); i++) {
        begin(scripts[i]);
        EXPECT("m,pod=a,team=db v=10", 20, "CRITICAL a;");
        acknowledge("a");
        EXPECT("m,pod=a,team=web v=10", 20, "");
        assert_true(is_acknowledged("a"));
        EXPECT("m,pod=a,team=web v=1", 9, "OK a;");
        assert_int_equal(get_level("a"), KAP_LEVEL_OK);
    }
}

TEST(a_held_event_is_sent_unless_the_succession_is_confirmed)
{
    for (int goes_on = 0; goes_on < 2; goes_on++) {
        begin(DISK);
        EXPECT("m,host=a,team=db v=99", 5, "CRITICAL a;");
        EXPECT("m,host=a,team=web v=99", 1, "");
        EXPECT(goes_on ? "m,host=a,team=db v=99" : "", goes_on ? 1 : 4, "CRITICAL a;");
    }
}

TEST(an_alert_does_not_move_to_a_group_with_another_event_id)
{
    begin(FROM("'host', 'run'") LIMIT TAIL("{{ index .Tags \"job\" }}:"));
    EXPECT("m,host=a,run=1,job=mail v=99", 5, "CRITICAL mail:;");
    EXPECT("m,host=a,run=2,job=index v=99", 1, "CRITICAL index:;");
    EXPECT("m,host=a,run=2,job=index v=1", 20, "OK index:;");
    assert_int_equal(get_level("mail:"), KAP_LEVEL_CRITICAL);
}

TEST(a_backfill_that_finds_a_change_of_team_reports_no_live_host)
{
    for (int old_points = 1; old_points < 5; old_points++) {
        KAP_AUTO_BUF struct kap_buf state = { 0 };
        begin(FROM("'host', 'team'") DEADMAN);
        struct kap_instance *instance = kap_runner_instance(w.runner);
        const struct kap_backfill_run_options options = { .graph = instance->graph,
                                                          .from_ns = START_NS - 5 * KAP_MINUTE };
        struct kap_backfill_run *run;
        assert_int_equal(kap_backfill_run_new(&options, &run, NULL), KAP_OK);
        for (int i = 0; i < 5; i++) {
            const struct kap_tag tags[] = { { kap_sym_c("host"), KAP_STR("a") },
                                            { kap_sym_c("team"), kap_str(i < old_points ? "web" : "db") } };
            const struct kap_point p = { .time_ns = options.from_ns + i * KAP_MINUTE,
                                         .db = kap_sym_c("db"),
                                         .rp = kap_sym_c("rp"),
                                         .name = kap_sym_c("m"),
                                         .tags = kap_tags_new(tags, 2) };
            assert_int_equal(kap_backfill_run_point(run, &p, NULL), KAP_OK);
            kap_tags_unref(p.tags);
        }
        kap_backfill_run_save(run, &state);
        kap_backfill_run_free(run);
        assert_int_equal(kap_instance_load(instance, kap_buf_str(&state), false, NULL), KAP_OK);
        EXPECT(HOST_A, 9, "");
        EXPECT("", 5, "CRITICAL a;");
    }
}

/* Feeds a response once a minute, with a full host `a` if `has_row` is set. Returns the events of that time. */
static const char *respond(bool has_row, int age_minutes, int minutes)
{
    kap_buf_reset(&w.events);
    for (int i = 0; i < minutes; i++) {
        KAP_AUTO_FREE char *row = kap_asprintf("m,host=a v=99 %lld",
                                               (long long)read_clock(NULL) - age_minutes * KAP_MINUTE);
        if (has_row)
            assert_int_equal(kap_runner_write_batch(w.runner, "query1", "m", read_clock(NULL), "host", row, NULL),
                             KAP_OK);
        kap_runner_end_response(w.runner, "query1", read_clock(NULL));
        wait_minutes(1);
    }
    return w.events.n ? w.events.p : "";
}

TEST(only_new_rows_of_a_query_bring_a_retired_host_back)
{
    enum { STAYS_AWAY, HAS_NEW_POINT, OUTLASTS_PERIOD };
    for (int fate = STAYS_AWAY; fate <= OUTLASTS_PERIOD; fate++) {
        begin("batch|query('SELECT v FROM db.rp.m').period(30m).every(1m).groupBy('host').fillAbsent(99)" LIMIT TAIL(
            "a"));
        assert_string_equal(respond(true, 30, 3), "CRITICAL a;");
        retire("a", 10 * KAP_MINUTE);
        assert_string_equal(respond(true, 30, 30), "OK a: retired by ann;");
        assert_string_equal(fate == HAS_NEW_POINT ? respond(true, 0, 1) : respond(fate != STAYS_AWAY, 30, 12),
                            fate == STAYS_AWAY ? "" : "CRITICAL a;");
    }
}

TEST(a_series_that_ended_early_in_the_period_of_a_query_is_not_replaced)
{
    for (int pause_minutes = 0; pause_minutes <= 20; pause_minutes += 20) {
        begin("batch|query('SELECT v FROM db.rp.m').period(30m).every(1m).groupBy(*)" LIMIT TAIL("a"));
        for (int minute = 0; minute < 70; minute++) {
            if (minute < 60)
                assert_int_equal(kap_runner_write_batch(w.runner, "query1", "m", read_clock(NULL), "host,job",
                                                        "m,host=a,job=x v=99", NULL),
                                 KAP_OK);
            if (minute >= 30 + pause_minutes)
                assert_int_equal(kap_runner_write_batch(w.runner, "query1", "m", read_clock(NULL), "host,job",
                                                        "m,host=a,job=y v=1", NULL),
                                 KAP_OK);
            wait_minutes(1);
        }
        assert_int_equal(get_level("a"), pause_minutes ? KAP_LEVEL_CRITICAL : KAP_LEVEL_OK);
    }
}

TEST(an_edit_just_after_a_change_of_team_reports_no_live_host)
{
    for (int minutes = 1; minutes < 5; minutes++) {
        begin(FROM("'host', 'team'") DEADMAN);
        EXPECT(HOST_A, 5, "");
        EXPECT("m,host=a,team=web v=1", minutes, "");
        define(FROM("'env', 'host', 'team'") DEADMAN);
        EXPECT("m,host=a,team=web v=1", minutes % 2 ? 9 : 0, "");
        EXPECT("", 6, "CRITICAL a;");
    }
}

TEST(a_snapshot_of_release_0_5_keeps_what_was_learned)
{
    /* It was saved after three reports of "m,host=a,team=db v=99". */
    static const char snapshot[] =
        "KS3N\1\0\0\0\5\0\0\0from1i\25l\175\5\335\253\334\0\0\0\0N\2\0\0\0\6\0\0\0alert2\140\27\33\34WK\341\75"
        "\0\0\0\0G\0\0\0\0\2\0\0\100\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\31\0\0\0\1\264\322Ik\0\0\0\0\0\0\0\0\0\0\0"
        "\0\0\0\0\0x\322IkG\0\0\0\0\0\0\1\100\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\31\0\0\0\1\264\322Ik\0\0\0\0\0\0"
        "\0\0\0\0\0\0\0\0\0\0x\322IkG\2\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\2\0\0\0\4\0\0\0host\4\0\0\0team\2\0\0\0\4"
        "\0\0\0host\1\0\0\0a\4\0\0\0team\2\0\0\0dbF\0\0\0\1\25\0\0\0\0\0\0\0\0\3\3\3\0\0\0\0\0\0\0\0\0\0\0\0\0"
        "\0\0\0\0\3\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\264\223v\342\372\30\0\0\264\223v\342\372"
        "\30G\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\2\0\0\0\4\0\0\0host\4\0\0\0team\2\0\0\0\4\0\0\0host\1\0\0\0a\4\0"
        "\0\0team\2\0\0\0db4\0\0\0\1i\25l\175\5\335\253\334\0\0\264\223v\342\372\30\0\260B\204\222\342\372\30\0"
        "\0\0\0\0\0\0\0\0XG\370\15\0\0\0\0XG\370\15\0\0\0\0\0\0";
    begin(FROM("'host', 'team'") LIMIT TAIL("a"));
    wait_minutes(3);
    assert_int_equal(
        kap_instance_load(kap_runner_instance(w.runner), kap_strn(snapshot, sizeof snapshot - 1), false, NULL), KAP_OK);
    EXPECT("m,host=a,team=web v=99", 9, "");
    EXPECT("m,host=a,team=web v=1", 1, "OK a;");
}

TEST(a_silent_group_is_kept_for_eight_days_or_as_long_as_its_rule_looks_back)
{
    static const struct {
        const char *script;
        int64_t days;
        const char *events;
    } cases[] = {
        { FROM("*") "|difference('v').as('v')" LIMIT TAIL("x"), 7, "CRITICAL x;" },
        { FROM("*") "|difference('v').as('v')" LIMIT TAIL("x"), 9, "" },
        { FROM("*") "|shift(30d)|difference('v').as('v')" LIMIT TAIL("x"), 29, "CRITICAL x;" },
        { FROM("*") "|cumulativeSum('v').as('v')|alert().crit(lambda: \"v\" > 99)" TAIL("x"), 400, "CRITICAL x;" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        begin(cases[i].script);
        EXPECT("m,host=a,path=/mnt v=1", 3, "");
        wait_minutes(cases[i].days * 1440);
        EXPECT(FULL, 1, cases[i].events);
    }
}

/* Each container lives for an hour. Every tenth dies with an open alert, which a user ends an hour later. */
TEST(memory_levels_off_while_containers_are_replaced_for_a_month)
{
    int64_t bytes[31] = { 0 };
    /* The table of maxAge() has limits of its own (series_times.c). */
    begin(FROM("*") ".maxAge(0s)|window().period(10m).every(10m)|mean('v').as('v')" LIMIT TAIL("{{ .Tags.name }}"));
    for (int hour = 0; hour < 31 * 24; hour++) {
        KAP_AUTO_BUF struct kap_buf command = { 0 };
        KAP_AUTO_FREE char *name = kap_asprintf("c%d", hour - 1);
        KAP_AUTO_FREE char *line = kap_asprintf("m,host=a,name=c%d v=%d", hour, hour % 10 ? 1 : 99);
        for (int i = 0; i < 6; i++) {
            script_write(w.runner, line);
            wait_minutes(10);
        }
        kap_command_end((struct kap_row_name){ KAP_STR("ops"), kap_str(name) }, read_clock(NULL), KAP_STR("ann"),
                        &command);
        execute(NULL, kap_buf_str(&command));
        bytes[hour / 24] = kap_counter_get(&kap_runner_instance(w.runner)->bytes);
    }
    print_message("bytes after 5, 10 and 31 days: %lld, %lld, %lld\n", (long long)bytes[4], (long long)bytes[9],
                  (long long)bytes[30]);
    assert_in_range(bytes[30], bytes[4], bytes[9] * 102 / 100);
    assert_in_range(kap_groups_limit(kap_runner_groups(w.runner)), 8 * 24, 9 * 24);
}

TEST(hosts_without_the_field_are_named)
{
    static const char *const scripts[] = {
        FROM("'host'") LIMIT,
        FROM("'host'") "|eval(lambda: \"v\" * 2.0).as('v')" LIMIT,
        FROM("'host'") "|window().period(1m).every(1m)|mean('v').as('v')" LIMIT,
        FROM("'host'") "|derivative('v')" LIMIT,
    };
    for (size_t i = 0; i < KAP_COUNT(scripts) && !restarts_often; i++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        begin(scripts[i]);
        EXPECT(HOST_A HOST_B, 3, "");
        EXPECT("m,host=a renamed=1\n" HOST_B "m,host=b uptime=1", 4, "");
        kap_failing_hosts_describe(kap_runner_instance(w.runner), &text);
        assert_true(kap_str_has_prefix(kap_buf_str(&text), KAP_STR("all points of 1 host (a) fail at its node ")));
        kap_buf_reset(&text);
        EXPECT(HOST_A HOST_B, 2, "");
        kap_failing_hosts_describe(kap_runner_instance(w.runner), &text);
        assert_int_equal(text.n, 0);
    }
}

/* --- Silence at the alert node --- */

#define OTHERS "m,host=a,name=web v=1\n"
#define BROKEN "m,host=a,name=db v=99\n"
#define ONLY_DB "|where(lambda: \"name\" == 'db')"
#define JOINED \
    "var db = " FROM("'host'") ".where(lambda: \"name\" == 'db')\nvar web = " FROM( \
        "'host'") ".where(lambda: \"name\" == 'web')\ndb|join(web).as('db', 'web')"

/* In each of these rules, OTHERS keeps the group alive without giving the alert node a usable point. */
static const struct {
    const char *script, *others;
} cut_off_rules[] = {
    { FROM("'host'") ONLY_DB LIMIT TAIL("x"), OTHERS },
    { FROM("'host'") ONLY_DB "|window().period(2m).every(1m)|mean('v').as('v')" LIMIT TAIL("x"), OTHERS },
    { FROM("'host'") ONLY_DB "|changeDetect('v')" LIMIT TAIL("x"), OTHERS },
    { JOINED "|alert().crit(lambda: \"db.v\" > 90)" TAIL("x"), OTHERS },
    { FROM("'host'") LIMIT TAIL("x"), "m,host=a uptime=1\n" },
};

TEST(a_second_outage_notifies_although_other_points_of_the_group_went_on)
{
    for (size_t i = 0; i < KAP_COUNT(cut_off_rules); i++) {
        KAP_AUTO_FREE char *both = kap_asprintf("%s" BROKEN, cut_off_rules[i].others);
        begin(cut_off_rules[i].script);
        EXPECT(both, 5, "CRITICAL x;");
        for (int outage = 0; outage < 3; outage++) {
            acknowledge("x");
            EXPECT(cut_off_rules[i].others, 70, "");
            assert_in_range(get_no_data_minute("x") - outage * 75, 4, 5); /* A window emits its last points later. */
            EXPECT(both, 5, "CRITICAL x;");
            assert_false(is_acknowledged("x"));
            assert_int_equal(get_no_data_minute("x"), -1);
        }
    }
}

TEST(an_outage_in_one_branch_does_not_renew_the_alert_of_another)
{
    for (size_t i = 0; i < KAP_COUNT(cut_off_rules); i++) {
        KAP_AUTO_FREE char *script = kap_asprintf(
            "%s\nstream|from().measurement('cpu').groupBy('host')" LIMIT TAIL("cpu"), cut_off_rules[i].script);
        KAP_AUTO_FREE char *others = kap_asprintf("%scpu,host=a v=99\n", cut_off_rules[i].others);
        KAP_AUTO_FREE char *all = kap_asprintf("%s" BROKEN, others);
        begin(script);
        EXPECT(others, 1, "CRITICAL cpu;");
        EXPECT(all, 5, "CRITICAL x;");
        acknowledge("cpu");
        EXPECT(others, 90, "");
        EXPECT(all, 5, "CRITICAL x;");
        assert_true(is_acknowledged("cpu"));
    }
}

TEST(a_short_gap_at_the_alert_node_is_no_new_problem)
{
    for (size_t i = 0; i < KAP_COUNT(cut_off_rules); i++) {
        KAP_AUTO_FREE char *both = kap_asprintf("%s" BROKEN, cut_off_rules[i].others);
        /* Points without the field reach the alert node, and may show a series that is well. */
        const bool is_gap = strcmp(cut_off_rules[i].others, OTHERS) == 0;
        begin(cut_off_rules[i].script);
        EXPECT(both, 5, "CRITICAL x;");
        acknowledge("x");
        EXPECT(cut_off_rules[i].others, 40, "");
        EXPECT(both, 130, is_gap ? "" : "CRITICAL x;");
        assert_int_equal(is_acknowledged("x"), is_gap);
        assert_int_equal(get_no_data_minute("x"), -1);
    }
}

#define NO_FIELD "m,host=a uptime=1\n"
#define LOW "m,host=a v=1\n"
#define HIGH "m,host=a v=99\n"

TEST(each_failure_notifies_if_its_field_exists_only_then)
{
    begin(FROM("'host'") LIMIT TAIL("x"));
    EXPECT(LOW, 1, ""); /* That was long before the failures. */
    for (int pause = 16; pause >= 1; pause /= 2) {
        EXPECT(NO_FIELD, pause, "");
        EXPECT(HIGH, 1, "CRITICAL x;");
        assert_false(is_acknowledged("x"));
        acknowledge("x");
    }
    for (int i = 0; i < 3; i++) {
        EXPECT(HIGH NO_FIELD, 3, "");
        EXPECT(NO_FIELD HIGH, 3, "");
        EXPECT(NO_FIELD, 1, "");
        EXPECT(HIGH, 1, "CRITICAL x;");
    }
}

TEST(a_failure_notifies_after_an_edit_in_the_time_without_its_field)
{
    begin(FROM("'host'") LIMIT TAIL("x"));
    EXPECT(HIGH, 3, "CRITICAL x;");
    acknowledge("x");
    define(FROM("'host'") "|alert().crit(lambda: \"v\" > 80)" TAIL("x"));
    EXPECT(NO_FIELD, 10, "");
    EXPECT(HIGH, 3, "CRITICAL x;");
    assert_false(is_acknowledged("x"));
}

TEST(a_batch_without_the_field_separates_two_failures)
{
    begin(FROM("'host'") "|window().period(1m).every(1m)" LIMIT TAIL("x"));
    EXPECT(HIGH, 3, "CRITICAL x;");
    acknowledge("x");
    EXPECT(NO_FIELD, 3, "");
    EXPECT(HIGH, 3, "CRITICAL x;");
    assert_false(is_acknowledged("x"));
}

TEST(a_field_that_is_rarer_than_the_others_notifies_once)
{
    for (int pause = 1; pause < 60; pause *= 7) {
        begin(FROM("'host'") LIMIT TAIL("x"));
        for (int i = 0; i < 6; i++) {
            EXPECT(i < 2 ? LOW : HIGH, 1, i == 2 ? "CRITICAL x;" : "");
            EXPECT(NO_FIELD, pause, "");
        }
    }
}

TEST(failures_at_a_regular_interval_of_hours_notify_unless_the_field_was_ok_at_that_interval)
{
    for (int was_ok = 0; was_ok <= 1; was_ok++) {
        begin(FROM("'host'") LIMIT TAIL("x"));
        EXPECT(was_ok ? LOW : NO_FIELD, 1, "");
        for (int i = 0; i < 4; i++) {
            EXPECT(NO_FIELD, 90, "");
            EXPECT(HIGH, 1, was_ok && i > 1 ? "" : "CRITICAL x;");
            assert_int_equal(is_acknowledged("x"), was_ok && i > 1);
            acknowledge("x");
        }
    }
}

TEST(a_usual_field_must_be_missing_for_minutes_to_separate_two_failures)
{
    begin(FROM("'host'") LIMIT TAIL("x"));
    EXPECT(LOW, 3, "");
    EXPECT(HIGH, 3, "CRITICAL x;");
    acknowledge("x");
    EXPECT(NO_FIELD, 3, "");
    EXPECT(HIGH, 20, "");
    assert_true(is_acknowledged("x"));
    EXPECT(NO_FIELD, 5, "");
    EXPECT(HIGH, 3, "CRITICAL x;");
    assert_false(is_acknowledged("x"));
}

/* Writes these lines for some minutes, and beside them a point with this value that is two hours old. */
static const char *report_with_old_point(const char *lines, int value, int minutes)
{
    KAP_AUTO_FREE char *all = kap_asprintf("m,host=a v=%d %lld\n%s", value,
                                           (long long)(read_clock(NULL) - 2 * KAP_HOUR), lines);
    return report(all, minutes);
}

TEST(an_old_point_raises_an_alert_through_nodes_without_state)
{
    begin("stream|from()|where(lambda: \"v\" > 0)|default().tag('dc', 'x')|groupBy('host')"
          "|eval(lambda: \"v\").as('v')" LIMIT TAIL("x"));
    EXPECT(LOW, 3, "");
    assert_string_equal(report_with_old_point("", 99, 1), "CRITICAL x;");
    assert_string_equal(report_with_old_point("", 1, 1), "");
    EXPECT(LOW, 1, "OK x;");
}

TEST(an_old_point_counts_in_a_window_that_contains_it)
{
    begin(FROM("'host'") "|window().period(3h).every(2m)|max('v').as('v')" LIMIT TAIL("x"));
    EXPECT(LOW, 5, "");
    assert_string_equal(report_with_old_point("", 99, 1), "");
    EXPECT(LOW, 3, "CRITICAL x;");
}

TEST(an_old_point_does_not_falsify_the_result_of_the_next_one)
{
    static const char *const scripts[] = {
        FROM("'host'") "|stateCount(lambda: \"v\" > 90)|alert().crit(lambda: \"state_count\" > 2)" TAIL("x"),
        FROM("'host'") "|where(lambda: TRUE)|window().periodCount(3).everyCount(1)|min('v').as('v')" LIMIT TAIL("x"),
    };
    for (size_t i = 0; i < KAP_COUNT(scripts); i++) {
        begin(scripts[i]);
        EXPECT(HIGH, 5, "CRITICAL x;");
        assert_string_equal(report_with_old_point(HIGH, 1, 5), "");
    }
}

TEST(an_old_point_is_no_sign_of_life)
{
    begin(FROM("'host'") "|where(lambda: TRUE)" DEADMAN);
    EXPECT(LOW, 5, "");
    assert_string_equal(report_with_old_point("", 1, 9), "CRITICAL a;");

    begin(FROM("'host'") LIMIT TAIL("x"));
    EXPECT(HIGH, 5, "CRITICAL x;");
    assert_string_equal(report_with_old_point("", 1, 9), "");
    assert_int_equal(get_no_data_minute("x"), 4);
}

TEST(a_second_outage_notifies_after_the_limit_was_edited)
{
    begin(cut_off_rules[0].script);
    EXPECT(OTHERS BROKEN, 5, "CRITICAL x;");
    define(FROM("'host'") ONLY_DB "|alert().crit(lambda: \"v\" > 80)" TAIL("x"));
    for (int minute = 0; minute < 70; minute++) { /* The node has no state of the alert, so it counts from its start. */
        script_write(w.runner, OTHERS);
        wait_minutes(1);
    }
    assert_int_equal(get_no_data_minute("x"), 5);
    EXPECT(OTHERS BROKEN, 2, "CRITICAL x;");
}

TEST(slow_results_of_a_window_are_no_silence)
{
    static const char *const scripts[] = {
        FROM("'host'") "|window().period(2h).every(2h)|mean('v').as('v')" LIMIT TAIL("x"),
        FROM("'host'") "|window().periodCount(120).everyCount(120)|mean('v').as('v')" LIMIT TAIL("x"),
    };
    for (size_t i = 0; i < KAP_COUNT(scripts); i++) {
        begin(scripts[i]);
        EXPECT(BROKEN, 230, "CRITICAL x;");
        assert_int_equal(get_no_data_minute("x"), -1);
        EXPECT(BROKEN, 300, "");
    }
}

/* --- Returns --- */

/* Writes the line at once for each of these past minutes, and returns the events. */
static const char *deliver_late(const char *line, int oldest_minutes, int newest_minutes)
{
    kap_buf_reset(&w.events);
    for (int age = oldest_minutes; age >= newest_minutes; age--) {
        KAP_AUTO_FREE char *dated = kap_asprintf("%s %lld", line, (long long)read_clock(NULL) - age * KAP_MINUTE);
        script_write(w.runner, dated);
    }
    return w.events.n ? w.events.p : "";
}

TEST(a_complete_backlog_is_no_gap_but_a_hole_in_it_is)
{
    for (size_t i = 0; i < 6; i++) {
        const bool has_hole = i % 2;
        begin(cut_off_rules[i / 2].script);
        EXPECT(BROKEN, 15, "CRITICAL x;");
        acknowledge("x");
        EXPECT("", 180, "");
        assert_int_equal(get_no_data_minute("x"), 14);
        assert_string_equal(deliver_late("m,host=a,name=db v=99", 180, has_hole ? 170 : 11), "");
        assert_string_equal(deliver_late("m,host=a,name=db v=99", 10, 1), has_hole ? "CRITICAL x;" : "");
        EXPECT(BROKEN, 3, "");
        assert_int_equal(is_acknowledged("x"), !has_hole);
        assert_int_equal(get_no_data_minute("x"), -1);
    }
}

TEST(a_series_that_returns_with_a_reset_clock_notifies_again)
{
    begin(DISK);
    EXPECT(FULL, 15, "CRITICAL a/mnt;");
    EXPECT("", 90, "");
    for (int reports = 1; reports <= 3; reports++) {
        KAP_AUTO_FREE char *line = kap_asprintf("m,host=a,path=/mnt v=99 %lld",
                                                (long long)(read_clock(NULL) - 9000 * KAP_MINUTE));
        kap_buf_reset(&w.events);
        script_write(w.runner, line);
        wait_minutes(1);
        assert_string_equal(w.events.n ? w.events.p : "", reports < 3 ? "" : "CRITICAL a/mnt;");
    }
}

TEST(an_irregular_series_notifies_once)
{
    static const int gaps[] = { 1, 2, 1, 14, 3, 1, 1, 1, 45, 2, 9, 1, 1, 30, 1 };
    for (size_t i = 0; i < 2; i++) {
        begin(i ? cut_off_rules[0].script : FROM("'host'") LIMIT TAIL("x"));
        EXPECT(BROKEN, 1, "CRITICAL x;");
        acknowledge("x");
        for (size_t k = 0; k < KAP_COUNT(gaps); k++) {
            EXPECT(i ? OTHERS : "", gaps[k] - 1, "");
            EXPECT(BROKEN, 1, "");
        }
        assert_true(is_acknowledged("x"));
    }
}

static const char *const filtered_rules[] = {
    FROM("'host'") ONLY_DB LIMIT TAIL("x"),
    FROM("'host'") ONLY_DB "|changeDetect('v')" LIMIT TAIL("x"),
};

TEST(a_nightly_series_below_a_filter_shows_its_interval_after_one_gap)
{
    for (size_t i = 0; i < 2 * KAP_COUNT(filtered_rules); i++) {
        const int attempts = i % 2 ? 20 : 1;
        begin(filtered_rules[i / 2]);
        for (int night = 0; night < 4; night++) {
            EXPECT(OTHERS BROKEN, attempts, night < 2 ? "CRITICAL x;" : "");
            if (night == 1)
                acknowledge("x");
            EXPECT(OTHERS, 1440 - attempts, "");
        }
        assert_int_equal(get_no_data_minute("x"), -1);
        assert_true(is_acknowledged("x"));
        EXPECT(OTHERS, 3 * 1440, "");
        assert_int_equal(get_no_data_minute("x"), 3 * 1440 + attempts - 1);
        EXPECT(OTHERS BROKEN, 1, "CRITICAL x;");
        assert_false(is_acknowledged("x"));
    }
}

TEST(a_long_outage_below_a_filter_hides_no_later_one_after_an_hour_of_data)
{
    for (size_t i = 0; i < 2 * KAP_COUNT(filtered_rules); i++) {
        begin(filtered_rules[i / 2]);
        EXPECT(OTHERS BROKEN, 5, "CRITICAL x;");
        EXPECT(OTHERS, i % 2 ? 3 * 1440 : 1440, "");
        EXPECT(OTHERS BROKEN, 63, "CRITICAL x;");
        acknowledge("x");
        EXPECT(OTHERS, 70, "");
        EXPECT(OTHERS BROKEN, 1, "CRITICAL x;");
        assert_false(is_acknowledged("x"));
    }
}

TEST(the_time_between_the_points_that_a_selector_chooses_is_no_gap)
{
#define PEAK ONLY_DB "|window().period(4h).every(1m)|max('v').as('v').usePointTimes()"
    static const char *const scripts[] = {
        FROM("'host'") PEAK LIMIT TAIL("x"),
        FROM("'host'") PEAK "|groupBy()" LIMIT TAIL("x"),
    };
    for (size_t i = 0; i < KAP_COUNT(scripts); i++) {
        begin(scripts[i]);
        EXPECT(OTHERS BROKEN, 100, "CRITICAL x;");
        acknowledge("x");
        EXPECT(OTHERS "m,host=a,name=db v=100", 1, "");
        EXPECT(OTHERS BROKEN, 200, "");
        EXPECT(OTHERS "m,host=a,name=db v=101", 3, "");
        assert_true(is_acknowledged("x"));
        EXPECT(OTHERS, i ? 1000 : 70, ""); /* In the second rule, the new group has taken the jump for its interval. */
        EXPECT(OTHERS BROKEN, 3, "CRITICAL x;");
        assert_false(is_acknowledged("x"));
    }
}

/* The new group gets an old result after the outage, and only then one whose time shows the gap. */
TEST(a_return_notifies_below_a_window_and_a_new_grouping_of_irregular_results)
{
#define REGROUPED(function) \
    FROM("'host'") ONLY_DB "|window().period(2m).every(1m)|" function "|groupBy()" LIMIT TAIL("x")
    static const char *const scripts[] = { REGROUPED("max('v').as('v').usePointTimes()"),
                                           REGROUPED("mean('v').as('v')") };
    for (size_t i = 0; i < 2 * KAP_COUNT(scripts); i++) {
        const char *const broken = i % 2 ? OTHERS BROKEN "m,host=b,name=db v=99" : OTHERS BROKEN;
        begin(scripts[i / 2]);
        EXPECT(broken, 3, "CRITICAL x;");
        acknowledge("x");
        EXPECT(OTHERS, 1440, "");
        EXPECT(broken, 3, "CRITICAL x;");
        assert_false(is_acknowledged("x"));
    }
    /* Two hosts return some minutes apart, so the group gets a second old result after a short wait. */
    begin(FROM("'host'") ONLY_DB
          "|window().period(10m).every(10m)|max('v').as('v').usePointTimes()|groupBy()" LIMIT TAIL("x"));
    EXPECT("m,host=b,name=db v=99\nm,host=c,name=db v=99", 35, "CRITICAL x;");
    acknowledge("x");
    EXPECT(OTHERS, 1440, "");
    EXPECT("m,host=b,name=db v=99", 6, "");
    EXPECT("m,host=b,name=db v=99\nm,host=c,name=db v=99", 25, "CRITICAL x;");
    for (size_t i = 0; i < KAP_COUNT(scripts); i++) { /* A complete backlog begins with the same wait. */
        begin(scripts[i]);
        EXPECT(BROKEN, 3, "CRITICAL x;");
        acknowledge("x");
        EXPECT("", 180, "");
        assert_string_equal(deliver_late("m,host=a,name=db v=99", 180, 1), "");
        EXPECT(BROKEN, 30, "");
        assert_true(is_acknowledged("x"));
    }
}

/* The window emits its points from before the outage first. */
TEST(a_return_notifies_although_a_window_delays_it_above_change_detect)
{
    for (int returns_broken = 0; returns_broken < 2; returns_broken++) {
        begin(FROM("'host'") "|window().period(2m).every(1m)|max('v').as('v')|changeDetect('v')" LIMIT TAIL("x"));
        EXPECT(BROKEN, 15, "CRITICAL x;");
        acknowledge("x");
        EXPECT("", 90, "");
        EXPECT(returns_broken ? BROKEN : OTHERS, 30, returns_broken ? "CRITICAL x;" : "OK x;");
        assert_true(!returns_broken || !is_acknowledged("x"));
    }
}

TEST(a_return_at_a_higher_level_ends_the_acknowledgement_after_any_silence)
{
    begin(FROM("'host'") LIMIT ".warn(lambda: \"v\" > 50)" TAIL("x"));
    EXPECT(BROKEN, 3, "CRITICAL x;");
    acknowledge("x");
    EXPECT("m,host=a v=60", 3, "WARNING x;");
    EXPECT("", 9, "");
    EXPECT(BROKEN, 1, "CRITICAL x;");
    assert_false(is_acknowledged("x"));
}

#define QUERY(where) \
    "batch|query('''SELECT v FROM db.rp.m" where " ''').period(2m).every(1m).groupBy('host')" LIMIT TAIL("a")

TEST(the_time_of_failed_queries_is_no_gap)
{
    for (int empty_minutes = 0; empty_minutes <= 70 && !restarts_often; empty_minutes += 35) {
        begin(QUERY(""));
        assert_string_equal(respond(true, 0, 5), "CRITICAL a;");
        acknowledge("a");
        for (int minute = 0; minute < 200; minute++) {
            kap_tracker_note_query_result(kap_instance_find_node(kap_runner_instance(w.runner), "query1"), false);
            wait_minutes(1);
        }
        assert_string_equal(respond(false, 0, empty_minutes), "");
        assert_string_equal(respond(true, 0, 3), empty_minutes > 60 ? "CRITICAL a;" : "");
        assert_int_equal(is_acknowledged("a"), empty_minutes < 60);
        assert_int_equal(get_no_data_minute("a"), -1);
    }
}

/* Containers that are replaced are a problem only if their groups will not expire. */
TEST(groups_that_will_expire_are_not_counted_as_growth)
{
    for (int kind = 0; kind < 3 && !restarts_often; kind++) {
        const bool has_rule = kind > 0, has_alerts = kind == 2;
        begin(has_rule ? FROM("'name'") LIMIT TAIL("{{ .Group }}") : FROM("'name'") "|difference('v')|log()");
        struct kap_instance *instance = kap_runner_instance(w.runner);
        script_write(w.runner, "m,name=first v=1");
        kap_lifecycle_count_silent(instance, START_NS);
        for (int i = 0; i < 1200; i++) {
            KAP_AUTO_FREE char *line = kap_asprintf("m,name=c%d v=%d", i, has_alerts ? 99 : 1);
            script_write(w.runner, line);
        }
        wait_minutes(INT64_C(3) * 1440);
        kap_lifecycle_count_silent(instance, START_NS + KAP_HOUR);
        assert_int_equal(kap_counter_get(&instance->silent_groups), !has_rule ? 1201 : has_alerts ? 1200 : 0);
    }
}

/* --- Edits --- */

#define BY_HOST LIMIT TAIL("{{ .Tags.host }}")
#define UPS "m,host=ups,env=prod v=99\n"
#define TEST_HOST "m,host=test,env=test v=99\n"

TEST(an_edit_ends_only_the_alerts_whose_tags_it_excludes)
{
    static const char *const edits[] = {
        FROM("'host'") ".where(lambda: \"host\" != 'test')" BY_HOST,
        FROM("'host'") ".where(lambda: \"env\" == 'prod' AND \"v\" > 0)" BY_HOST,
        FROM("'host'") "|where(lambda: \"host\" =~ /^u/ OR \"host\" == 'a')|eval(lambda: \"v\").as('v')" BY_HOST,
        FROM("'host', 'env'") ".where(lambda: \"env\" != 'test')" BY_HOST,
    };
    for (size_t i = 0; i < 2 * KAP_COUNT(edits); i++) {
        const bool has_outage = i % 2;
        begin(FROM("'host'") BY_HOST);
        EXPECT(UPS TEST_HOST, 3, "CRITICAL ups;CRITICAL test;");
        acknowledge("ups");
        define(edits[i / 2]);
        EXPECT(HOST_A TEST_HOST, has_outage ? 90 : 20, "OK test: its rule no longer selects it;");
        assert_int_equal(get_no_data_minute("ups"), 2);
        if (i / 2 == 3) /* The series returns in a new group, which continues the alert. */
            continue;
        EXPECT(UPS, 2, has_outage ? "CRITICAL ups;" : "");
        assert_int_equal(is_acknowledged("ups"), !has_outage);
        assert_int_equal(get_no_data_minute("ups"), -1);
    }
}

TEST(a_series_that_returns_in_a_new_group_after_an_outage_notifies_again)
{
    for (int minutes = 20; minutes < 100; minutes += 70) {
        begin(FROM("'host'") BY_HOST);
        EXPECT(UPS, 3, "CRITICAL ups;");
        acknowledge("ups");
        define(FROM("'host', 'env'") BY_HOST);
        EXPECT(HOST_A, minutes, "");
        EXPECT(UPS, 3, minutes > 60 ? "CRITICAL ups;" : "");
        assert_int_equal(is_acknowledged("ups"), minutes < 60);
        assert_int_equal(get_no_data_minute("ups"), -1);
    }
}

TEST(a_condition_that_tags_cannot_decide_ends_no_alert)
{
    static const char *const edits[] = {
        FROM("'host'") ".where(lambda: \"v\" < 0)" BY_HOST,
        FROM("'host'") ".where(lambda: \"dc\" == 'east' OR \"host\" == 'a')" BY_HOST,
        FROM("'host'") ".where(lambda: \"host\" == 'a')|eval(lambda: 'ups').as('host').tags('host').keep()" BY_HOST,
    };
    for (size_t i = 0; i < KAP_COUNT(edits); i++) {
        begin(FROM("'host'") BY_HOST);
        EXPECT(UPS, 3, "CRITICAL ups;");
        define(edits[i]);
        EXPECT("", 90, "");
    }
}

TEST(an_edit_of_a_query_ends_only_the_alerts_whose_tags_it_excludes)
{
    static const struct {
        const char *script;
        bool ends;
    } edits[] = {
        { QUERY(" WHERE host != 'a'"), true },
        { QUERY(" WHERE v > 0 AND (host =~ /^web/ OR host = 'b')"), true },
        { QUERY(" WHERE host != 'test'"), false },
        { QUERY(" WHERE host !~ /^web/"), false },
        { QUERY(" WHERE host = 'b' OR v > 0"), false },
    };
    for (size_t i = 0; i < KAP_COUNT(edits); i++) {
        begin(QUERY(""));
        assert_string_equal(respond(true, 0, 3), "CRITICAL a;");
        define(edits[i].script);
        assert_string_equal(respond(false, 0, 20), edits[i].ends ? "OK a: its rule no longer selects it;" : "");
    }
}

TEST(a_nightly_series_keeps_its_alert_and_its_interval_over_an_edit)
{
    begin(FROM("'host'") BY_HOST);
    for (int night = 0; night < 5; night++) {
        EXPECT(night < 2 ? "m,host=ups v=1" : UPS, 1, night == 2 ? "CRITICAL ups;" : "");
        if (night == 2)
            define(FROM("'host'") ".where(lambda: \"host\" != 'test')" BY_HOST);
        wait_minutes(1439);
    }
    assert_int_equal(get_no_data_minute("ups"), -1);
}

TEST(a_series_that_continues_under_a_new_id_ends_its_former_alert_when_it_reports)
{
#define BY_GROUP(window) window LIMIT TAIL("{{ .Group }}")
#define MEAN "|window().period(1m).every(1m)|mean('v').as('v')"
    static const char *const scripts[][2] = {
        { FROM("'host'") BY_GROUP(""), FROM("'host', 'env'") BY_GROUP("") },
        { FROM("'host'") BY_GROUP(""), FROM("*") LIMIT TAIL("{{ .Group }}{{ index .Tags \"dc\" }}") },
        { FROM("'host'") BY_GROUP(MEAN), FROM("*") BY_GROUP(MEAN) },
    };
    for (size_t i = 0; i < KAP_COUNT(scripts); i++) {
        begin(scripts[i][0]);
        EXPECT(UPS, 3, "CRITICAL host=ups;");
        define(scripts[i][1]);
        EXPECT(HOST_A, 90, "");
        EXPECT(UPS, 4,
               "CRITICAL env=prod,host=ups;OK host=ups: its data arrive in another group since its rule was changed;");
    }
}

/* Both alert nodes have the same template of the ID, as they do by default. */
TEST(the_groups_of_another_branch_do_not_continue_an_alert)
{
#define TWO_BRANCHES(where) \
    "stream|from().measurement('cpu').groupBy('host')" BY_GROUP("") "\n" FROM("'host', 'path'") where BY_GROUP("")
    begin(TWO_BRANCHES(""));
    EXPECT("cpu,host=a v=1\n" FULL, 3, "CRITICAL host=a,path=/mnt;");
    acknowledge("host=a,path=/mnt");
    define(TWO_BRANCHES(".where(lambda: \"path\" != '/tmp')"));
    EXPECT("cpu,host=a v=1\n", 10, "");
    EXPECT("cpu,host=a v=1\ncpu,host=b v=1\n" ROOT, 10, "");
    EXPECT(FULL, 2, "");
    assert_true(is_acknowledged("host=a,path=/mnt"));
}

TEST(an_alert_ends_if_its_branch_gets_a_new_grouping)
{
    begin(TWO_BRANCHES(""));
    EXPECT("cpu,host=a v=1\n" FULL, 3, "CRITICAL host=a,path=/mnt;");
    define("stream|from().measurement('cpu').groupBy('host')" BY_GROUP("") "\n" FROM("'path'") BY_GROUP(""));
    EXPECT("cpu,host=a v=1\n" FULL, 3,
           "CRITICAL path=/mnt;OK host=a,path=/mnt: its data arrive in another group since its rule was changed;");
}

TEST(a_series_with_further_tags_does_not_continue_a_silent_one)
{
    begin(FROM("*") BY_GROUP(""));
    EXPECT("m,host=a v=99\n" HOST_A, 3, "CRITICAL host=a;");
    define(FROM("*") ".where(lambda: \"v\" > 0)" BY_GROUP(""));
    EXPECT(HOST_A, 20, "");
}

int main(void)
{
    const int failed = run_all_tests(NULL, NULL);
    restarts_often = true;
    const int failed_with_restarts = run_all_tests(NULL, NULL);
    free_world();
    return failed || failed_with_restarts;
}
