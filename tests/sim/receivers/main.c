/* Simulates the whole path from the sources of alerts to their receivers, and checks that each receiver ends up with
 * the true state (oracle.h). process.h says which parts are real.
 *
 * KAP_SEED and KAP_SEEDS select the random runs. KAP_TRACE= prints all that happens. */
#include "oracle.h"
#include "wakeups.h"

#include "../../unit/seeded.h"
#include "alerts/state/topics/topics_internal.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"

enum { ALL_RECEIVERS = (1 << RECEIVERS) - 1, FAULTS_MAX = 8 };

static void run_seconds(struct site *s, int seconds)
{
    sim_run(s->sim, seconds * KAP_S);
}

/* Fails the test if a receiver does not get the true state, and frees the site. */
static void judge_site(struct site *s)
{
    char verdict[256] = "";
    char *difference = oracle_find_difference(s);
    if (difference) {
        if (!s->sim->only)
            sim_print_history(s->sim);
        snprintf(verdict, sizeof verdict, "%s", difference);
    }
    kap_free(difference);
    site_free(s);
    assert_string_equal(verdict, "");
}

/* --- Scenarios --- */

static void refuse_for_seconds(struct site *s, int seconds)
{
    for (enum receiver r = 0; r < RECEIVERS; r++)
        s->receivers.failing_percent[r][REFUSES] = 100;
    run_seconds(s, seconds);
    memset(s->receivers.failing_percent, 0, sizeof s->receivers.failing_percent);
}

TEST(a_refused_alert_is_sent_with_the_next_reminder)
{
    struct site *s = site_new(1, &(struct site_options){ 1, ALL_RECEIVERS, .has_reminders = true });
    sources_set_level(s, DOWN_IN_DB, KAP_LEVEL_CRITICAL, NULL);
    refuse_for_seconds(s, 3);
    judge_site(s);
}

TEST(a_refused_recovery_is_sent_with_the_next_reminder)
{
    struct site *s = site_new(1, &(struct site_options){ 1, ALL_RECEIVERS, .has_reminders = true });
    sources_set_level(s, DISK_A, KAP_LEVEL_CRITICAL, NULL);
    run_seconds(s, 10);
    sources_set_level(s, DISK_A, KAP_LEVEL_OK, NULL);
    refuse_for_seconds(s, 8);
    judge_site(s);
}

/* The job pings a member that is unplugged, so the others report it, and then it really dies. */
TEST(a_merge_keeps_the_page_of_a_heartbeat_that_is_overdue)
{
    struct site *s = site_new(1, &(struct site_options){ 3, 1 << PAGER | 1 << CHAT });
    s->receivers.failing_percent[PAGER][IS_UNAVAILABLE] = 100;
    site_change_fault(s, 2, IS_UNPLUGGED, 1);
    run_seconds(s, 20);
    sources_set_level(s, BACKUP, KAP_LEVEL_CRITICAL, NULL);
    run_seconds(s, 15);
    site_change_fault(s, 2, IS_UNPLUGGED, -1);
    run_seconds(s, 10);
    s->receivers.failing_percent[PAGER][IS_UNAVAILABLE] = 0;
    judge_site(s);
}

/* Each side replaces the acknowledged incident by a resolve and a trigger, and the later side's trigger fails. */
TEST(an_incident_that_one_side_has_resolved_is_open_after_the_merge)
{
    struct site *s = site_new(1, &(struct site_options){ 3, 1 << PAGER });
    sources_set_level(s, DISK_A, KAP_LEVEL_WARNING, NULL);
    run_seconds(s, 2);
    people_respond(&s->members[0], DISK_A, false);
    run_seconds(s, 3);
    site_change_fault(s, 2, IS_PARTITIONED, 1);
    s->receivers.member_without_triggers = 2 + 1;
    run_seconds(s, 3);
    sources_set_level(s, DISK_A, KAP_LEVEL_CRITICAL, NULL);
    run_seconds(s, 20);
    site_change_fault(s, 2, IS_PARTITIONED, -1);
    run_seconds(s, 8);
    s->receivers.member_without_triggers = 0;
    judge_site(s);
}

TEST(a_page_for_two_parts_of_an_alert_does_not_end_with_the_first)
{
    struct site *s = site_new(1, &(struct site_options){ 1, 1 << PHONE });
    sources_set_level(s, DOWN_IN_DB, KAP_LEVEL_CRITICAL, NULL);
    run_seconds(s, 2);
    sources_set_level(s, DOWN_IN_WEB, KAP_LEVEL_CRITICAL, NULL);
    run_seconds(s, 7);
    sources_set_level(s, DOWN_IN_DB, KAP_LEVEL_OK, NULL);
    judge_site(s);
}

TEST(a_group_is_firing_while_its_acknowledged_alert_is_open)
{
    struct site *s = site_new(1, &(struct site_options){ 1, 1 << WEBHOOK });
    sources_set_level(s, DISK_A, KAP_LEVEL_CRITICAL, NULL);
    sources_set_level(s, DISK_B, KAP_LEVEL_WARNING, NULL);
    run_seconds(s, 5);
    people_respond(&s->members[0], DISK_A, false);
    sources_set_level(s, DISK_B, KAP_LEVEL_OK, NULL);
    judge_site(s);
}

TEST(without_any_wakeup_a_page_is_late_and_reported)
{
    struct site *s = site_new(1, &(struct site_options){ 1, 1 << PHONE, .removed_wakeups = ~0ULL });
    const struct kap_alert_table *table = &process_get_alerts(s->members[0].process)->topics->table;
    const struct kap_str id = s->sources[DISK_A].row.id;
    sources_set_level(s, DISK_A, KAP_LEVEL_CRITICAL, NULL);
    run_seconds(s, 2);
    assert_int_equal(receivers_get_shown(&s->receivers, PHONE, KAP_STR("0"), id).level, KAP_LEVEL_OK);
    run_seconds(s, 30);
    assert_int_not_equal(receivers_get_shown(&s->receivers, PHONE, KAP_STR("0"), id).level, KAP_LEVEL_OK);
    assert_true(table->nmissed_wakeups > 0);
    judge_site(s);
}

TEST(without_any_wakeup_a_refused_recovery_is_repeated_although_no_alert_is_open)
{
    struct site *s = site_new(1,
                              &(struct site_options){ 1, 1 << CHAT, .has_reminders = true, .removed_wakeups = ~0ULL });
    sources_set_level(s, DISK_A, KAP_LEVEL_CRITICAL, NULL);
    run_seconds(s, 10);
    sources_set_level(s, DISK_A, KAP_LEVEL_OK, NULL);
    refuse_for_seconds(s, 8);
    judge_site(s);
}

static void count_stuck_handler(void *ret, const struct kap_stuck_handler *h)
{
    ++*(int *)ret;
}

static int count_stuck_handlers(const struct member *m)
{
    int n = 0;
    kap_alerts_each_stuck_handler(process_get_alerts(m->process), count_stuck_handler, &n);
    return n;
}

/* A member that was unplugged discards its failed deliveries when it joins the others, who have made them. */
TEST(a_handler_is_not_stuck_with_what_others_have_delivered)
{
    struct site *s = site_new(1, &(struct site_options){ 3, 1 << CHAT });
    run_seconds(s, 5);
    site_change_fault(s, 0, IS_UNPLUGGED, 1);
    sources_set_level(s, DISK_A, KAP_LEVEL_CRITICAL, NULL);
    run_seconds(s, 60);
    assert_true(count_stuck_handlers(&s->members[0]) > 0);
    site_change_fault(s, 0, IS_UNPLUGGED, -1);
    run_seconds(s, 30);
    assert_int_equal(count_stuck_handlers(&s->members[0]), 0);
    judge_site(s);
}

/* --- Random runs --- */

/* A fault of a member, or if `percent` is set, a failure of a receiver. */
struct fault {
    int target, kind, percent;
    /* The steps of the run at which it begins and ends. */
    int from, until;
};

static int choose_below(struct kap_random *r, int n)
{
    return (int)kap_random_below(r, (uint64_t)n);
}

static struct fault choose_fault(struct kap_random *r, const struct site_options *options, int nsteps)
{
    struct fault f = { .from = choose_below(r, nsteps) };
    const int length = 1 + choose_below(r, 500);
    f.until = KAP_MIN(f.from + length, nsteps);
    if (choose_below(r, 2)) {
        f.target = choose_below(r, options->nmembers);
        f.kind = choose_below(r, MEMBER_FAULTS);
        return f;
    }
    do
        f.target = choose_below(r, options->receivers >> TEAMS ? RECEIVERS : TEAMS);
    while (!(options->receivers >> f.target & 1));
    do /* Without reminders, a refusal is final until somebody corrects its cause. */
        f.kind = choose_below(r, FAILURES);
    while (f.kind == REFUSES && !options->has_reminders);
    f.percent = choose_below(r, 2) ? 100 : 50;
    return f;
}

/* The error of all members' clocks, and the steps of the run at which it begins and ends. */
struct clock_fault {
    int64_t ahead_ns;
    int from, until;
};

static struct clock_fault choose_clock_fault(struct kap_random *r, int nsteps)
{
    static const int64_t errors_ns[] = { 30 * KAP_S, 10 * KAP_MINUTE, 5 * KAP_HOUR };
    struct clock_fault f = { errors_ns[choose_below(r, KAP_COUNT(errors_ns))] };
    f.ahead_ns *= choose_below(r, 2) ? 1 : -1;
    f.from = choose_below(r, nsteps);
    const int length = 1 + choose_below(r, 500);
    f.until = KAP_MIN(f.from + length, nsteps);
    return f;
}

static void change_fault(struct site *s, const struct fault *f, int by)
{
    if (f->percent)
        s->receivers.failing_percent[f->target][f->kind] += by * f->percent;
    else
        site_change_fault(s, f->target, (enum member_fault)f->kind, by);
}

static void play_action(struct site *s, struct kap_random *r, enum alert alert)
{
    static const enum kap_level levels[] = { KAP_LEVEL_OK, KAP_LEVEL_OK, KAP_LEVEL_WARNING, KAP_LEVEL_CRITICAL };
    struct member *m = &s->members[choose_below(r, s->options.nmembers)];
    const int action = choose_below(r, 20), number = choose_below(r, 40);
    if (action < 12)
        sources_set_level(s, alert, levels[number % KAP_COUNT(levels)], m);
    else if (!site_is_reachable(m))
        return;
    else if (action < 17)
        people_respond(m, alert, action == 16);
    else if (action == 17)
        people_silence_topic(m, number % TOPICS, 1 + number);
    else if (action == 18 && (alert == TICKET || alert == PAGE))
        people_end_alert(m, alert);
    else if (m->responses[alert].definition) {
        sim_trace(s->sim, "Ann withdraws her response to %s at m%d", s->sources[alert].row.id.p, m->node);
        site_put_response(m, alert, NULL);
    }
}

/* Plays up to three minutes in steps of 100 ms. Each run uses only some of the alerts, so that these change often.
 * `options` has the choices that are not random, among them the receiver TEAMS. */
static void play_run(struct kap_random *r, struct site_options options)
{
    static const int sizes[] = { 1, 2, 3, 3 };
    const int size = sizes[choose_below(r, KAP_COUNT(sizes))];
    options.nmembers = options.is_harsh ? KAP_MAX(size, 2) : size;
    options.receivers |= 1 + (unsigned)choose_below(r, (1 << TEAMS) - 1);
    options.has_reminders = choose_below(r, 3) == 0;
    const int nsteps = 300 + choose_below(r, options.is_harsh ? 600 : 1500);
    const int nfaults = options.is_harsh ? FAULTS_MAX : 1 + choose_below(r, FAULTS_MAX);
    const int first_alert = choose_below(r, ALERTS), nalerts = 1 + choose_below(r, ALERTS);
    struct fault faults[FAULTS_MAX];
    for (int i = 0; i < nfaults; i++)
        faults[i] = choose_fault(r, &options, nsteps);
    const struct clock_fault clocks = options.has_clock_steps ? choose_clock_fault(r, nsteps)
                                                              : (struct clock_fault){ 0 };
    struct site *s = site_new(kap_random_u64(r), &options);
    for (int step = 0; step <= nsteps; step++) {
        if (clocks.ahead_ns && (step == clocks.from || step == clocks.until))
            site_set_clocks(s, step == clocks.from ? clocks.ahead_ns : 0);
        for (const struct fault *f = faults; f < faults + nfaults; f++)
            if (step == f->from || step == f->until)
                change_fault(s, f, step == f->from ? 1 : -1);
        if (choose_below(r, options.is_harsh ? 12 : 30) == 0)
            play_action(s, r, (enum alert)((first_alert + choose_below(r, nalerts)) % ALERTS));
        sim_run(s->sim, 100 * KAP_MS);
    }
    sim_trace(s->sim, "FAULT: all have ended");
    for (int i = 0; i < options.nmembers; i++)
        http_reset_connections(process_get_alerts(s->members[i].process)->dispatch);
    for (size_t t = 0; t < TOPICS; t++)
        site_put_response(&s->members[0], ALERTS + t, NULL);
    judge_site(s);
}

static void play_random_run(struct kap_random *r)
{
    play_run(r, (struct site_options){ 0 });
}

static void play_harsh_run(struct kap_random *r)
{
    play_run(r, (struct site_options){ .is_harsh = true });
}

static void play_run_with_teams(struct kap_random *r)
{
    play_run(r, (struct site_options){ .receivers = 1 << TEAMS });
}

static void play_run_with_clock_steps(struct kap_random *r)
{
    play_run(r, (struct site_options){ .has_clock_steps = true });
}

/* Few runs use more than 16 of the wake-ups. */
static void play_run_without_a_wakeup(struct kap_random *r)
{
    play_run(r, (struct site_options){ .removed_wakeups = 1ULL << choose_below(r, 16) });
}

TEST(random_runs_without_a_wakeup)
{
    for_seeds(30, play_run_without_a_wakeup);
}

TEST(random_runs)
{
    for_seeds(100, play_random_run);
}

TEST(harsh_random_runs)
{
    for_seeds(30, play_harsh_run);
}

TEST(random_runs_with_teams)
{
    for_seeds(30, play_run_with_teams);
}

TEST(random_runs_with_clock_steps)
{
    for_seeds(30, play_run_with_clock_steps);
}

static void play_seed(uint64_t seed, struct site_options options)
{
    struct kap_random r;
    kap_random_seed(&r, seed);
    play_run(&r, options);
}

/* The clocks step by hours while an alert has ended, whose recovery is refused with the first seed. With the second,
 * its page may still arrive. */
TEST(a_step_ahead_loses_no_recovery)
{
    play_seed(194, (struct site_options){ .has_clock_steps = true });
    play_seed(406, (struct site_options){ .has_clock_steps = true });
}

/* The clocks are corrected while the server is down, or just before a member that has restarted takes the lead. */
TEST(no_stored_time_outlives_a_wrong_clock)
{
    play_seed(7100092, (struct site_options){ .has_clock_steps = true });
    play_seed(7103584, (struct site_options){ .has_clock_steps = true });
}

/* A member returns with the entry of an earlier episode while the present one waits for its group's message. */
TEST(a_group_lists_an_alert_that_has_returned_during_a_restart)
{
    play_seed(539, (struct site_options){ .has_clock_steps = true });
}

/* One side has sent the alert, and the other's recovery was refused. */
TEST(a_recovery_that_was_refused_before_a_merge_is_sent_again)
{
    play_seed(6170, (struct site_options){ 0 });
}

/* The first team's recovery is still being retried, the row of a recovery is gone, and one side has closed an incident
 * that the other regards as open. */
TEST(each_team_has_its_alert_after_retries_and_merges)
{
    static const uint64_t seeds[] = { 436, 1293, 1595 };
    for (size_t i = 0; i < KAP_COUNT(seeds); i++)
        play_seed(seeds[i], (struct site_options){ .receivers = 1 << TEAMS });
}

/* A member that has just started takes the lead, and defers one open alert of a group whose other alert ends. */
TEST(a_deferred_alert_keeps_its_group_firing)
{
    play_seed(1265, (struct site_options){ .receivers = 1 << TEAMS });
}

/* The attempts are aborted in a partition with the first seed, and get 503 with the second. */
TEST(attempts_that_reach_nobody_do_not_lengthen_the_pause_of_a_burst)
{
    play_seed(6170, (struct site_options){ .combines_messages = true });
    play_seed(90, (struct site_options){ .combines_messages = true });
}

/* An unplugged leader delivers "resolved" after the other side has reported a further alert of the group. */
TEST(an_old_message_does_not_leave_a_group_resolved_after_a_merge)
{
    play_seed(7253, (struct site_options){ 0 });
}

/* The sides of a partition have acknowledged or replaced one incident, its resolve is refused, or its alert is brief. */
TEST(an_incident_pages_exactly_while_it_has_an_unacknowledged_alert)
{
    static const uint64_t seeds[] = { 1000598, 1001906, 1003429, 1004379, 1005156, 1005207, 1005370, 1006903, 1009711 };
    for (size_t i = 0; i < KAP_COUNT(seeds); i++)
        play_seed(seeds[i], (struct site_options){ 0 });
}

/* One side has acknowledged an incident at the service, into which the other side has then sent a further alert. */
TEST(a_merge_keeps_the_doubt_of_either_side_about_an_incident)
{
    play_seed(91005534, (struct site_options){ 0 });
}

/* Two members have each sent another level, and join the third one, which has sent nothing. */
TEST(a_merge_of_three_sides_keeps_what_each_has_sent)
{
    play_seed(120003038, (struct site_options){ 0 });
}

/* The other side has replaced the acknowledged incident, and the merge drops its acknowledgement of the new one. */
TEST(an_old_acknowledgement_does_not_stand_for_that_of_a_new_incident)
{
    play_seed(121030628, (struct site_options){ 0 });
}

/* A member that is cut off sends a group's message from before the partition, and is killed before it joins. */
TEST(a_restarted_member_reports_the_alerts_that_its_group_message_has_listed)
{
    play_seed(124058749, (struct site_options){ 0 });
}

/* The same member is killed before it has stored the result. The other side has listed the alert as open since. */
TEST(an_old_message_whose_result_a_kill_has_lost_is_corrected)
{
    play_seed(126053742, (struct site_options){ 0 });
}

/* A member that is left alone is killed just after it has sent the page. */
TEST(an_accepted_alert_survives_the_kill_of_the_last_member)
{
    play_seed(101003830, (struct site_options){ 0 });
}

/* A single server is killed while it processes the points that have waited during a pause. */
TEST(a_backlog_that_a_kill_interrupts_is_processed_again)
{
    play_seed(130071812, (struct site_options){ 0 });
}

/* A single server is killed some milliseconds after it has delivered a new alert. */
TEST(a_delivered_alert_gets_its_recovery_after_a_kill)
{
    play_seed(128003301, (struct site_options){ 0 });
}

/* The other side resolves the group for an alert that has returned since, and is acknowledged. */
TEST(a_late_recovery_of_a_returned_alert_does_not_resolve_its_group)
{
    play_seed(101008110, (struct site_options){ 0 });
}

/* An acknowledgement is retried until another alert has replaced its incident, and the person has withdrawn it. */
TEST(an_incident_pages_again_after_an_outdated_acknowledgement)
{
    play_seed(127020847, (struct site_options){ 0 });
}

/* A page is on its way when the merge shows that the other side has acknowledged the incident. */
TEST(a_page_from_before_a_doubt_does_not_count_as_a_new_incident)
{
    play_seed(129001369, (struct site_options){ 0 });
}

/* The retried page of an alert that has ended replaces an incident whose other alert is acknowledged. */
TEST(a_replaced_incident_is_acknowledged_again)
{
    play_seed(101010311, (struct site_options){ 0 });
}

/* The leader or the other side is killed during an attempt, a refuted alert has arrived, or an old message is late. */
TEST(what_may_have_arrived_is_corrected)
{
    static const uint64_t seeds[] = { 1000458, 1002357, 1004286, 1005530, 1005674, 1008392 };
    for (size_t i = 0; i < KAP_COUNT(seeds); i++)
        play_seed(seeds[i], (struct site_options){ 0 });
}

/* A page arrives after its entry has gone, a person's recovery is refused or was sent by the other side, a removed
 * follower sends what it was delegated, and a posted alert is merged without its row. */
TEST(people_and_sources_are_right_after_overlapping_faults)
{
    static const uint64_t seeds[] = { 1007998, 1012061, 3003731, 5006679, 5021992, 10032289 };
    for (size_t i = 0; i < KAP_COUNT(seeds); i++)
        play_seed(seeds[i], (struct site_options){ 0 });
}

/* The alert that has acknowledged the incident has ended, a kill has lost the record of that, or the other side has
 * closed the incident. */
TEST(a_shared_incident_pages_for_its_next_alert)
{
    static const uint64_t seeds[] = { 5007311, 5009591, 5019149, 5020034, 5024190, 5026114, 5032113, 9078877 };
    for (size_t i = 0; i < KAP_COUNT(seeds); i++)
        play_seed(seeds[i], (struct site_options){ 0 });
    play_seed(6002812, (struct site_options){ .is_harsh = true });
    play_seed(7000746, (struct site_options){ .receivers = 1 << TEAMS });
}

/* One side shares the key of another topic's alert, while the other side does not know that alert. */
TEST(incidents_with_different_suffixes_are_all_closed)
{
    play_seed(51001946, (struct site_options){ .receivers = 1 << TEAMS });
}

/* An alert returns while the message with its previous outage is on its way, and the group is then acknowledged. */
TEST(a_group_pages_again_when_its_acknowledgement_has_ended)
{
    play_seed(51003577, (struct site_options){ .receivers = 1 << TEAMS });
}

/* A member has sent a false alert and was restarted since, or its message still awaits a response at the merge. */
TEST(what_one_side_has_sent_gets_its_recovery)
{
    static const uint64_t seeds[] = { 5002561, 5025481, 5031701, 5033372, 5035471, 9070528, 10000012 };
    for (size_t i = 0; i < KAP_COUNT(seeds); i++)
        play_seed(seeds[i], (struct site_options){ 0 });
    play_seed(6000437, (struct site_options){ .is_harsh = true });
    play_seed(6002584, (struct site_options){ .is_harsh = true });
}

/* An attempt outlives a kill or a merge, a follower drops an outdated SMS, or the parts of an alert were on different
 * sides. */
TEST(only_what_has_arrived_counts_as_sent)
{
    static const uint64_t seeds[] = { 6012009, 6012484, 6014935, 6015302, 6016660, 6017650, 6018475,
                                      6030880, 6032695, 6041140, 6042746, 6042765, 6042788, 6047201,
                                      6061487, 6066408, 6067040, 6067326, 6070076 };
    for (size_t i = 0; i < KAP_COUNT(seeds); i++)
        play_seed(seeds[i], (struct site_options){ .is_harsh = true });
}

/* A merge drops a message of the group, while this side's older ones, which do not list its alert, are still retried. */
TEST(a_group_notices_a_lost_message_when_its_others_have_ended)
{
    play_seed(22001595, (struct site_options){ .is_harsh = true });
}

/* One part of an alert has sent its recovery and returns, while another part has ended with an older page. */
TEST(a_page_from_before_a_recovery_does_not_stand_for_an_open_alert)
{
    play_seed(62001631, (struct site_options){ .is_harsh = true });
}

/* One side has listed the alert. The other has acknowledged it, and delivers an old "resolved" after the merge. */
TEST(a_group_is_firing_for_an_alert_that_only_one_side_has_acknowledged)
{
    play_seed(62001114, (struct site_options){ .is_harsh = true });
}

/* A member is killed just after it has paged for an alert whose recovery the other side has sent. */
TEST(a_page_of_a_member_that_was_killed_gets_its_recovery)
{
    play_seed(62002237, (struct site_options){ .is_harsh = true });
}

/* The leader accepts a joining member's event for only some of its handlers. */
TEST(a_request_that_is_lost_during_a_merge_is_noticed_at_once)
{
    play_seed(62005319, (struct site_options){ .is_harsh = true });
}

int main(int argc, char **argv)
{
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    kap_log_set_level(getenv("KAP_TRACE") ? KAP_LOG_WARN : KAP_LOG_OFF);
    return run_all_tests(NULL, NULL);
}
