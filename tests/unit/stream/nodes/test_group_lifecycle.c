/* The life cycle of groups: a task with an alert table, on a simulated clock. Each test runs again with a snapshot and a new instance after every report, which must change nothing. */
#include "stream/nodes/script.h"

#include "alerts/state/lifecycle/retirements.h"
#include "alerts/state/lifecycle/succession.h"
#include "alerts/state/topics/topics.h"
#include "stream/runtime/failing_hosts.h"

#define START_NS (INT64_C(1800000000) * KAP_S) /* 2027-01-15T08:00:00Z */
#define FROM(by) "stream|from().measurement('m').groupBy(" by ")"
#define TAIL(id) ".id('" id "').message('-').stateChangesOnly().topic('ops')"
#define DEADMAN "|deadman(0.0, 2m)" TAIL("{{ .Tags.host }}")
#define LIMIT "|alert().crit(lambda: \"v\" > 90)"
#define DISK FROM("'team', 'host', 'path'") LIMIT TAIL("{{ .Tags.host }}{{ index .Tags \"path\" }}")
#define ROOT "m,host=a,path=/ v=1\n"
#define FULL "m,host=a,path=/mnt v=99\n"
#define HOST_A "m,host=a,team=db,env=prod v=1\n"
#define HOST_B "m,host=b,team=db,env=test v=1\n"

static bool restarts_often;

static struct world {
    struct kap_runner *runner;
    struct kap_services services;
    struct kap_topics *topics;
    const char *script;
    char run[24];
    struct kap_buf events;
} w;

static int64_t read_clock(void *ctx)
{
    return w.runner ? kap_runner_now(w.runner) : START_NS;
}

static void collect(void *ctx, struct kap_event *ev)
{
    struct kap_decision decision = { 0 };
    kap_buf_addf(&w.events, "%s %.*s;", kap_level_name(ev->level), KAP_STR_ARG(ev->is_forced ? ev->message : ev->id));
    kap_topics_apply(w.topics, ev, read_clock(NULL), &decision);
    kap_decision_done(&decision);
}

static bool restore(void *ctx, const struct kap_alert_lookup *who, struct kap_event_state *ret)
{
    bool continues;
    return kap_topics_restore_group(w.topics, who, ret, &continues);
}

static void execute(void *ctx, struct kap_str command)
{
    kap_topics_execute(w.topics, command);
}

static void end_group(void *ctx, const struct kap_alert_lookup *who, int64_t last_ns, const char *reason)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    if (last_ns == INT64_MIN)
        last_ns = kap_topics_get_earlier_run_time(w.topics, who);
    kap_command_end_group(who, last_ns, reason, &command);
    execute(ctx, kap_buf_str(&command));
}

static void each_inheritable(void *ctx, const struct kap_alert_lookup *who,
                             void (*fn)(void *arg, const struct kap_event *ev), void *arg)
{
    kap_topics_each_inheritable(w.topics, who, fn, arg);
}

/* Starts the script with the state of the running one. */
static void define(const char *script)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    const int64_t now_ns = read_clock(NULL);
    const bool is_changed = script != w.script;
    if (w.runner)
        kap_runner_save(w.runner, &state);
    kap_runner_free(KAP_STEAL(w.runner));
    if (is_changed)
        snprintf(w.run, sizeof w.run, "%lld", (long long)now_ns);
    w.script = script;
    struct kap_runner *compiled = script_rig(script);
    const struct kap_runner_options options = { .services = &w.services, .now_ns = now_ns, .run = kap_str(w.run) };
    assert_int_equal(kap_runner_new(kap_runner_instance(compiled)->graph, &options, &w.runner, NULL), KAP_OK);
    kap_runner_free(compiled);
    if (state.n)
        assert_int_equal(kap_instance_load(kap_runner_instance(w.runner), kap_buf_str(&state), is_changed, NULL),
                         KAP_OK);
}

static void free_world(void)
{
    kap_runner_free(KAP_STEAL(w.runner));
    if (w.topics)
        kap_topics_free(w.topics);
    kap_retirements_free(w.services.retirements);
    kap_buf_done(&w.events);
    w = (struct world){ 0 };
}

static void begin_with(const char *script, bool follow_hosts, int64_t forget_ns)
{
    static const struct kap_clock clock = { read_clock, read_clock, NULL };
    free_world();
    script_registry.defaults = (struct kap_node_defaults){ .keep_level_on_error = true,
                                                           .follow_hosts = follow_hosts,
                                                           .forget_groups_ns = forget_ns };
    w.topics = kap_topics_new(&(struct kap_topics_options){ .clock = &clock, .driver.raise = collect });
    w.services = kap_services_none;
    w.services.alert_collect = collect;
    w.services.alert_restore = restore;
    w.services.alert_command = execute;
    w.services.alert_end_group = end_group;
    w.services.alert_each_inheritable = each_inheritable;
    w.services.alert_end_count = kap_topics_get_end_counter(w.topics);
    w.services.retirements = kap_retirements_new();
    define(script);
}

static void begin(const char *script)
{
    begin_with(script, true, 0);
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

static enum kap_level get_level(const char *id)
{
    return kap_topics_get_row_level(w.topics, (struct kap_row_name){ KAP_STR("ops"), kap_str(id) });
}

static void retire(const char *host, int64_t for_ns)
{
    struct kap_retirement *r = KAP_NEW(struct kap_retirement);
    *r = (struct kap_retirement){ kap_tags_new(&(struct kap_tag){ kap_sym_c("host"), kap_str(host) }, 1),
                                  kap_sym_empty,
                                  { read_clock(NULL), read_clock(NULL) + for_ns, kap_sym_c("ann") } };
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
    for (size_t i = 0; i < 2 * KAP_COUNT(edits); i++) {
        begin_with(FROM("'host', 'team'") DEADMAN, i % 2, 0);
        EXPECT(HOST_A HOST_B, 5, "");
        define(edits[i / 2]);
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
        EXPECT("m,host=a,team=ops v=1", 9, "OK a;");
        assert_int_equal(get_level("a"), KAP_LEVEL_OK);
    }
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

TEST(a_volume_vanishes_while_its_host_reports)
{
    begin(DISK);
    EXPECT(ROOT FULL, 3, "CRITICAL a/mnt;");
    EXPECT(ROOT, 59, "");
    EXPECT(ROOT, 4, "OK a/mnt: no data since 2027-01-15T08:02:00Z;");
    EXPECT(ROOT FULL, 1, "CRITICAL a/mnt;");
    EXPECT(ROOT, 63, "OK a/mnt: no data since 2027-01-15T09:06:00Z;");
}

TEST(nothing_vanishes_in_an_outage_of_the_host_or_for_a_wrong_clock)
{
    begin(DISK);
    EXPECT(ROOT FULL, 3, "CRITICAL a/mnt;");
    EXPECT(HOST_B, 200, "");
    EXPECT(ROOT FULL, 3, "");
    EXPECT("m,host=a,path=/ v=1 9000000000000000000", 1, "");
    EXPECT(ROOT FULL, 3, "");
}

TEST(a_volume_vanishes_after_its_limit_was_edited)
{
    begin(FROM("'host', 'path'") LIMIT TAIL("{{ .Tags.path }}"));
    EXPECT(ROOT FULL, 3, "CRITICAL /mnt;");
    define(FROM("'host', 'path'") "|alert().crit(lambda: \"v\" > 80)" TAIL("{{ .Tags.path }}"));
    EXPECT(ROOT, 65, "OK /mnt: no data since 2027-01-15T08:02:00Z;");
}

TEST(a_slow_group_gets_ten_intervals)
{
    begin(DISK);
    EXPECT(ROOT FULL, 1, "CRITICAL a/mnt;");
    EXPECT(ROOT, 19, "");
    EXPECT(ROOT FULL, 1, "");
    EXPECT(ROOT, 200, "");
    EXPECT(ROOT, 45, "OK a/mnt: no data since 2027-01-15T08:20:00Z;");
}

TEST(groups_that_do_not_vanish)
{
    static const struct {
        const char *script, *later;
        bool follow_hosts;
    } cases[] = {
        { FROM("'host', 'path'") LIMIT TAIL("x"), ROOT, false },
        { FROM("'host', 'path'") ".rare()" LIMIT TAIL("x"), ROOT, true },
        { FROM("'host', 'path'") "|deadman(0.0, 2m)" TAIL("x"), ROOT, true },
        { FROM("'host', 'path'") "|changeDetect('v')" LIMIT TAIL("x"), ROOT FULL, true },
        { FROM("'host', 'path'") ".where(lambda: \"v\" > 0)" LIMIT TAIL("x"), ROOT "m,host=a,path=/mnt u=1", true },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        begin_with(cases[i].script, cases[i].follow_hosts, 0);
        (void)report(ROOT FULL, 3);
        (void)report(cases[i].later, 90);
        assert_int_equal(get_level("x"), KAP_LEVEL_CRITICAL);
    }
}

TEST(a_retired_host_pages_nobody_until_it_writes_again)
{
    begin_with(FROM("'host'") DEADMAN, false, 0);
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
    begin_with(FROM("'host'") "|barrier().idle(10m).delete(TRUE)" DEADMAN, false, 0);
    EXPECT(HOST_A HOST_B, 5, "");
    EXPECT(HOST_B, 15, "CRITICAL a;OK a: its group was deleted;");
}

TEST(a_silent_host_is_forgotten_in_time)
{
    for (int follows = 0; follows < 2; follows++) {
        begin_with(FROM("'host'") DEADMAN, follows, 80 * KAP_MINUTE);
        EXPECT(HOST_A HOST_B, 5, "");
        EXPECT(HOST_B, 78, "CRITICAL a;");
        EXPECT(HOST_B, 12, follows ? "OK a: no data since 2027-01-15T08:04:00Z;" : "");
    }
    begin_with(DISK, false, 80 * KAP_MINUTE);
    EXPECT(FULL, 5, "CRITICAL a/mnt;");
    EXPECT("", 78, "");
    EXPECT("", 12, "OK a/mnt: its group was deleted;");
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

int main(void)
{
    const int failed = run_all_tests(NULL, NULL);
    restarts_often = true;
    const int failed_with_restarts = run_all_tests(NULL, NULL);
    free_world();
    return failed || failed_with_restarts;
}
