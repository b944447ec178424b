/* What people are owed: examples for each rule of alerts/state/escalation/escalation.c. The schedule is that of driver.h. */
#include "driver.h"

#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/no_data.h"
#include "alerts/state/table/receivers.h"
#include "alerts/state/topics/topics_internal.h"

#define ROUND \
    "ann/chat:CRITICAL ann/pager:CRITICAL bob/chat:CRITICAL bob/pager:CRITICAL dan/chat:CRITICAL dan/pager:CRITICAL"

static struct kap_listed_escalation escalation(const struct world *w, const char *id)
{
    return listed(leader(w), row_of("t", id)).escalation;
}

static void add_refusal(void *ctx, const struct kap_unreached_alerts *u)
{
    *(size_t *)ctx += u->why == KAP_UNREACHED_REFUSED;
}

static size_t count_refusals(const struct world *w)
{
    size_t n = 0;
    kap_topics_each_unreached(leader(w), add_refusal, &n);
    return n;
}

static void add_exhausted(void *ctx, const struct kap_unreached_alerts *u)
{
    *(bool *)ctx |= u->why == KAP_UNREACHED_EXHAUSTED;
}

static bool has_run_out(const struct world *w)
{
    bool ret = false;
    kap_topics_each_unreached(follower(w), add_exhausted, &ret);
    return ret;
}

static void add_unless_refusal(void *ctx, const struct kap_unreached_alerts *u)
{
    if (u->why != KAP_UNREACHED_REFUSED)
        kap_unreached_write_text(u, ctx);
}

/* Checks the problems other than refused contacts. */
static void expect_problem(const struct world *w, const char *text)
{
    KAP_AUTO_BUF struct kap_buf all = { 0 };
    kap_topics_each_unreached(leader(w), add_unless_refusal, &all);
    STR_EQ(kap_buf_str(&all), text);
}

static void ask_for_next_step(struct world *w)
{
    const struct kap_listed_escalation from = escalation(w, "x");
    struct kap_buf command = { 0 };
    assert_true(kap_topics_can_escalate(follower(w), &from));
    kap_command_escalate(KAP_STR("x"), &from, &command);
    execute(w, &command);
}

static void page(struct world *w, enum kap_level level)
{
    add_handler(w, "oncall", "");
    raise_level(w, level);
}

/* --- steps --- */

WORLD_TEST(contacts_and_steps_follow_at_their_times)
{
    static const struct {
        int minute;
        const char *sent;
    } times[] = { { 2, "ann/pager:CRITICAL" },
                  { 10, "bob/chat:CRITICAL" },
                  { 12, "bob/pager:CRITICAL" },
                  { 20, "dan/chat:CRITICAL" },
                  { 22, "dan/pager:CRITICAL" } };
    const int64_t start_ns = w->now_ns;
    page(w, KAP_LEVEL_CRITICAL);
    SENT(w, "ann/chat:CRITICAL");
    for (size_t i = 0; i < KAP_COUNT(times); i++) {
        change_leader(w);
        restart(w, w->leader);
        advance(w, start_ns + times[i].minute * KAP_MINUTE - KAP_S - w->now_ns);
        SENT(w, "");
        advance(w, 2 * KAP_S);
        SENT(w, times[i].sent);
    }
    jump(w, 5 * KAP_HOUR);
    SENT(w, "");
}

WORLD_TEST(after_a_pause_of_the_server_it_takes_one_step)
{
    page(w, KAP_LEVEL_CRITICAL);
    jump(w, 3 * KAP_HOUR);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL bob/chat:CRITICAL");
    advance(w, STEP_NS - KAP_S);
    assert_int_equal(escalation(w, "x").step, 1);
}

WORLD_TEST(those_who_were_notified_get_changes_and_the_end)
{
    page(w, KAP_LEVEL_CRITICAL);
    advance(w, STEP_NS + KAP_S);
    raise_level(w, KAP_LEVEL_CRITICAL);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL bob/chat:CRITICAL");
    raise_level(w, KAP_LEVEL_WARNING);
    SENT(w, "ann/chat:WARNING ann/pager:WARNING bob/chat:WARNING");
    assert_int_equal(escalation(w, "x").round, 1);
    set_contact(w, 0, 1, "new");
    undefine(w, "t", "oncall");
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "bob/chat:OK ann/pager:OK ann/chat:OK");
}

/* Applies an alert and its recovery without a run of the table in between, as for the points of one write. */
static void raise_briefly(struct world *w, bool has_recovery)
{
    struct kap_event *alert = event_now(w, "t", "x", KAP_LEVEL_CRITICAL);
    accept_event(w, alert);
    kap_event_unref(alert);
    w->now_ns += KAP_MS;
    struct kap_event *recovery = event_now(w, "t", "x", KAP_LEVEL_OK);
    recovery->is_quiet = !has_recovery;
    submit(w, recovery);
    advance(w, KAP_HOUR);
}

WORLD_TEST(an_alert_that_ends_in_the_same_write_reaches_the_first_contact)
{
    add_handler(w, "oncall", "");
    raise_briefly(w, true);
    SENT(w, "ann/chat:CRITICAL ann/chat:OK");
    raise_briefly(w, false);
    SENT(w, "ann/chat:CRITICAL");
    change_leader(w);
    SENT(w, "");
    silence(w, "{id: s, topic: t, duration: 5m}");
    raise_briefly(w, true);
    SENT(w, "");
}

WORLD_TEST(a_brief_alert_reaches_a_paging_service_that_would_wait_for_a_storm)
{
    struct kap_handler *chat = w->contacts[0][0];
    w->contacts[0][0] = w->contacts[0][1];
    w->contacts[0][1] = chat;
    w->has_storm = true;
    restart(w, 0);
    restart(w, 1);
    add_handler(w, "oncall", "");
    raise_briefly(w, true);
    SENT(w, "ann/pager:CRITICAL ann/pager:OK");
}

WORLD_TEST(a_lost_end_is_sent_again_although_another_handler_of_its_alert_was_pending)
{
    page(w, KAP_LEVEL_CRITICAL);
    add_handler(w, "chat", "");
    SENT(w, "ann/chat:CRITICAL chat:CRITICAL");
    w->is_stalled = true;
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "chat:OK ann/chat:OK");
    w->npending--; /* The former leader has stopped before the last notification got into the log. */
    change_leader(w);
    w->is_stalled = false;
    advance(w, 10 * KAP_S);
    SENT(w, "ann/chat:OK");
}

WORLD_TEST(a_lost_end_does_not_bring_a_later_step_forward)
{
    page(w, KAP_LEVEL_CRITICAL);
    advance(w, STEP_NS + KAP_S);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL bob/chat:CRITICAL");
    w->is_stalled = true;
    raise_level(w, KAP_LEVEL_OK);
    raise_level(w, KAP_LEVEL_CRITICAL);
    SENT(w, "bob/chat:OK ann/pager:OK ann/chat:OK ann/chat:CRITICAL");
    w->npending = 0;
    w->is_stalled = false;
    change_leader(w);
    SENT(w, "ann/chat:CRITICAL");
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "bob/chat:OK ann/pager:OK ann/chat:OK");
}

WORLD_TEST(a_step_that_refuses_is_followed_at_once)
{
    w->refusing = "ann/";
    page(w, KAP_LEVEL_CRITICAL);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL bob/chat:CRITICAL");
    expect_problem(w, "");
    assert_int_equal(count_refusals(w), 2);
}

WORLD_TEST(a_contact_has_failed_after_twenty_seconds)
{
    w->failing = "ann/chat";
    page(w, KAP_LEVEL_CRITICAL);
    advance(w, 19 * KAP_S);
    SENT(w, "ann/chat:CRITICAL");
    advance(w, 2 * KAP_S);
    SENT(w, "ann/pager:CRITICAL");
    assert_int_equal(escalation(w, "x").step, 0);
}

WORLD_TEST(it_is_reported_if_nobody_was_reached)
{
    w->refusing = "";
    page(w, KAP_LEVEL_CRITICAL);
    SENT(w, ROUND);
    expect_problem(w, "nobody in the schedule ops was reached for the open alert x in topic t");
    define(w, "t", "oncall", "oncall", "nosuch", "");
    expect_problem(w, "the schedule nosuch does not exist, so nobody was notified of the open alert x in topic t");
    raise_level(w, KAP_LEVEL_OK);
    UNREACHED(w, "");
}

WORLD_TEST(a_command_takes_one_step)
{
    page(w, KAP_LEVEL_CRITICAL);
    const struct kap_listed_escalation from = escalation(w, "x");
    for (int repeated = 0; repeated < 2; repeated++) {
        struct kap_buf command = { 0 };
        kap_command_escalate(KAP_STR("x"), &from, &command);
        execute(w, &command);
    }
    SENT(w, "ann/chat:CRITICAL bob/chat:CRITICAL");
}

/* Returns steps that name Ann, Bob and Ann again. */
static struct kap_steps *make_steps_ending_with_ann(void *ctx, struct kap_str schedule, int64_t now_ns)
{
    struct kap_steps *steps = kap_steps_new();
    add_step(ctx, steps, 0);
    add_step(ctx, steps, 1);
    add_step(ctx, steps, 0);
    return steps;
}

static void set_steps(struct world *w, struct kap_steps *(*make)(void *ctx, struct kap_str schedule, int64_t now_ns))
{
    const struct kap_schedules schedules = { w, schedule_revision, make, schedule_person, schedule_contact };
    for (size_t i = 0; i < MEMBERS; i++)
        kap_topics_set_schedules(w->members[i], &schedules);
}

WORLD_TEST(a_step_notifies_a_person_whom_an_earlier_step_has_notified)
{
    set_steps(w, make_steps_ending_with_ann);
    page(w, KAP_LEVEL_CRITICAL);
    advance(w, 2 * STEP_NS - KAP_S);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL bob/chat:CRITICAL bob/pager:CRITICAL");
    advance(w, KAP_HOUR);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL");
}

WORLD_TEST(failures_do_not_bring_forward_a_step_without_new_people)
{
    set_steps(w, make_steps_ending_with_ann);
    w->refusing = "";
    page(w, KAP_LEVEL_CRITICAL);
    w->refusing = NULL;
    advance(w, STEP_NS - KAP_S);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL bob/chat:CRITICAL bob/pager:CRITICAL");
    advance(w, 2 * KAP_S);
    SENT(w, "ann/chat:CRITICAL");
}

WORLD_TEST(a_critical_alert_that_runs_out_of_steps_is_reported)
{
    page(w, KAP_LEVEL_CRITICAL);
    advance(w, 3 * STEP_NS + 2 * KAP_MINUTE - KAP_S);
    assert_false(has_run_out(w));
    advance(w, 2 * KAP_S);
    assert_true(has_run_out(w));
    raise_level(w, KAP_LEVEL_WARNING);
    assert_false(has_run_out(w));
    raise_level(w, KAP_LEVEL_CRITICAL);
    assert_true(has_run_out(w));
    acknowledge(w, row_of("t", "x"), "ann", (struct kap_silence_alert){ 0 });
    assert_false(has_run_out(w));
}

WORLD_TEST(a_schedule_with_repeat_never_runs_out)
{
    w->rounds_ns = 2 * KAP_HOUR;
    page(w, KAP_LEVEL_CRITICAL);
    advance(w, KAP_HOUR);
    assert_false(has_run_out(w));
}

/* Dan's pager is due after 22 minutes, but the second round begins after 21. */
WORLD_TEST(a_later_contact_is_notified_at_its_time_although_the_next_round_has_begun)
{
    w->rounds_ns = KAP_MINUTE;
    page(w, KAP_LEVEL_CRITICAL);
    advance(w, 22 * KAP_MINUTE - KAP_S);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL bob/chat:CRITICAL bob/pager:CRITICAL dan/chat:CRITICAL "
            "ann/chat:CRITICAL");
    change_leader(w);
    advance(w, 2 * KAP_S);
    SENT(w, "dan/pager:CRITICAL");
    advance(w, 21 * KAP_MINUTE);
    SENT(w, "ann/pager:CRITICAL bob/chat:CRITICAL bob/pager:CRITICAL dan/chat:CRITICAL ann/chat:CRITICAL "
            "dan/pager:CRITICAL");
}

WORLD_TEST(an_alert_in_two_topics_pages_each_contact_once)
{
    w->rounds_ns = 5 * KAP_MINUTE;
    define(w, "u", "oncall", "oncall", "ops", "");
    page(w, KAP_LEVEL_CRITICAL);
    submit(w, event_now(w, "u", "x", KAP_LEVEL_CRITICAL));
    advance(w, 25 * KAP_MINUTE - KAP_S);
    SENT(w, ROUND);
    advance(w, 25 * KAP_MINUTE);
    SENT(w, ROUND);
}

WORLD_TEST(the_second_topic_pages_by_itself_if_the_first_one_stops)
{
    w->rounds_ns = 5 * KAP_MINUTE;
    define(w, "u", "oncall", "oncall", "ops", "");
    page(w, KAP_LEVEL_CRITICAL);
    submit(w, event_now(w, "u", "x", KAP_LEVEL_CRITICAL));
    advance(w, 23 * KAP_MINUTE);
    SENT(w, ROUND);
    undefine(w, "t", "oncall");
    advance(w, 2 * KAP_MINUTE + 2 * KAP_S);
    SENT(w, "ann/chat:CRITICAL");
}

/* --- calls --- */

static bool makes_calls(const void *options)
{
    return true;
}

/* Makes both contacts of Ann call her phone, which has the URL "phone". */
static void give_ann_a_phone(struct world *w)
{
    static struct kap_handler_type phone;
    phone = *endpoint_types[0];
    phone.makes_calls = makes_calls;
    for (size_t i = 0; i < CONTACTS; i++) {
        set_contact(w, 0, i, "phone");
        w->contacts[0][i]->type = &phone;
        w->contacts[0][i]->destination = w->contacts[0][0]->destination;
    }
}

static void miss_call(struct world *w, enum kap_miss miss)
{
    struct kap_buf command = { 0 };
    kap_command_unanswered(row_of("t", "x"), KAP_STR("ann/chat"), w->now_ns, miss, &command);
    execute(w, &command);
}

WORLD_TEST(an_unanswered_call_is_made_three_more_times)
{
    give_ann_a_phone(w);
    w->contacts[0][1]->disabled = true;
    for (size_t person = 1; person < PEOPLE; person++)
        w->contacts[person][0]->disabled = w->contacts[person][1]->disabled = true;
    page(w, KAP_LEVEL_CRITICAL);
    for (int minutes = 1; minutes <= 8; minutes *= 2) {
        SENT(w, "phone:CRITICAL");
        miss_call(w, KAP_MISS_NO_ANSWER);
        change_leader(w);
        restart(w, w->leader);
        advance(w, minutes * KAP_MINUTE - KAP_S);
        SENT(w, "");
        advance(w, 2 * KAP_S);
        UNREACHED(w, "nobody in the schedule ops was reached for the open alert x in topic t");
    }
    jump(w, KAP_HOUR);
    SENT(w, "");
}

WORLD_TEST(a_voicemail_is_called_again_and_the_steps_keep_their_times)
{
    give_ann_a_phone(w);
    w->contacts[0][1]->disabled = true;
    const int64_t start_ns = w->now_ns;
    page(w, KAP_LEVEL_CRITICAL);
    for (int minutes = 1; minutes <= 4; minutes *= 2) {
        SENT(w, "phone:CRITICAL");
        miss_call(w, KAP_MISS_NO_KEY);
        change_leader(w);
        restart(w, w->leader);
        advance(w, minutes * KAP_MINUTE - KAP_S);
        SENT(w, "");
        advance(w, 2 * KAP_S);
        UNREACHED(w, "");
    }
    advance(w, start_ns + STEP_NS + KAP_S - w->now_ns);
    SENT(w, "phone:CRITICAL bob/chat:CRITICAL");
}

static struct kap_steps *make_step_of_ann(void *ctx, struct kap_str schedule, int64_t now_ns)
{
    return schedule_person(ctx, KAP_STR("ann"));
}

WORLD_TEST(a_voicemail_of_the_last_person_has_reached_nobody)
{
    set_steps(w, make_step_of_ann);
    give_ann_a_phone(w);
    w->contacts[0][1]->disabled = true;
    page(w, KAP_LEVEL_CRITICAL);
    miss_call(w, KAP_MISS_NO_KEY);
    advance(w, 3 * KAP_MINUTE);
    UNREACHED(w, "nobody in the schedule ops was reached for the open alert x in topic t");
}

WORLD_TEST(the_end_of_a_call_changes_nothing_after_the_key)
{
    give_ann_a_phone(w);
    page(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "x"), "ann", (struct kap_silence_alert){ 0 });
    miss_call(w, KAP_MISS_NO_KEY);
    advance(w, KAP_HOUR);
    SENT(w, "phone:CRITICAL");
    assert_true(kap_topics_may_be_open_at_handler(leader(w), row_of("t", "x"), KAP_STR("ann/chat")));
}

WORLD_TEST(a_new_shift_is_called_about_an_acknowledged_alert_only_without_another_contact)
{
    give_ann_a_phone(w);
    set_contact(w, 0, 1, NULL);
    jump(w, 2 * SHIFT_NS);
    page(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "x"), "cyd", (struct kap_silence_alert){ 0 });
    jump(w, SHIFT_NS);
    SENT(w, "cyd/chat:CRITICAL ann/pager:CRITICAL");
    w->contacts[0][1]->disabled = true;
    jump(w, SHIFT_NS);
    jump(w, 2 * SHIFT_NS);
    miss_call(w, KAP_MISS_NO_KEY);
    advance(w, KAP_HOUR);
    SENT(w, "bob/chat:CRITICAL phone:CRITICAL");
}

WORLD_TEST(a_failed_call_brings_the_next_person_forward_but_not_its_repetition)
{
    give_ann_a_phone(w);
    w->contacts[1][1]->disabled = true;
    page(w, KAP_LEVEL_CRITICAL);
    miss_call(w, KAP_MISS_UNDELIVERABLE);
    SENT(w, "phone:CRITICAL bob/chat:CRITICAL");
    assert_int_equal(count_refusals(w), 1);
    advance(w, 2 * KAP_MINUTE - KAP_S);
    SENT(w, "phone:CRITICAL");
    advance(w, 2 * KAP_S);
    SENT(w, "phone:CRITICAL");
}

WORLD_TEST(the_next_step_waits_until_a_queued_call_can_have_been_answered)
{
    give_ann_a_phone(w);
    page(w, KAP_LEVEL_CRITICAL);
    w->is_stalled = true;
    jump(w, STEP_NS - KAP_S);
    advance(w, KAP_MINUTE);
    w->is_stalled = false;
    advance(w, KAP_MINUTE - KAP_S);
    SENT(w, "phone:CRITICAL phone:CRITICAL");
    advance(w, 2 * KAP_S);
    SENT(w, "bob/chat:CRITICAL");
}

WORLD_TEST(a_key_acknowledges_neither_an_earlier_call_nor_an_alert_that_has_missed_this_one)
{
    give_ann_a_phone(w);
    page(w, KAP_LEVEL_CRITICAL);
    advance(w, KAP_MINUTE);
    submit(w, event_now(w, "t", "heard", KAP_LEVEL_CRITICAL));
    w->is_stalled = true;
    submit(w, event_now(w, "t", "missed", KAP_LEVEL_CRITICAL));
    const int64_t made_ns = w->now_ns;
    advance(w, 10 * KAP_S);
    struct kap_row_name names[] = { row_of("t", "x"), row_of("t", "missed"), row_of("t", "heard") };
    struct kap_message_rows rows = { names, KAP_COUNT(names), KAP_STR("ann/chat") };
    kap_topics_remove_unsent_rows(follower(w), &rows, made_ns, false);
    assert_int_equal(rows.n, 2);
    kap_topics_remove_unsent_rows(follower(w), &rows, made_ns, true);
    assert_int_equal(rows.n, 1);
    STR_EQ(rows.v[0].id, "heard");
}

WORLD_TEST(a_queue_that_never_moves_does_not_stop_the_steps)
{
    w->is_stalled = true;
    page(w, KAP_LEVEL_CRITICAL);
    jump(w, STEP_NS - KAP_S);
    advance(w, 5 * KAP_MINUTE + 2 * KAP_S);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL bob/chat:CRITICAL");
}

/* --- rounds --- */

WORLD_TEST(a_round_begins_with_the_first_match_and_outlasts_a_dip)
{
    add_handler(w, "oncall", ", match: 'level() == CRITICAL'");
    raise_level(w, KAP_LEVEL_WARNING);
    jump(w, KAP_HOUR);
    SENT(w, "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    raise_level(w, KAP_LEVEL_WARNING);
    jump(w, KAP_HOUR);
    SENT(w, "ann/chat:CRITICAL");
    raise_level(w, KAP_LEVEL_CRITICAL);
    SENT(w, "ann/pager:CRITICAL bob/chat:CRITICAL");
    assert_int_equal(escalation(w, "x").round, 1);
}

WORLD_TEST(a_higher_level_begins_a_round)
{
    page(w, KAP_LEVEL_WARNING);
    acknowledge(w, row_of("t", "x"), "ann", (struct kap_silence_alert){ 0 });
    raise_level(w, KAP_LEVEL_CRITICAL);
    SENT(w, "ann/chat:WARNING ann/chat:CRITICAL");
    assert_int_equal(escalation(w, "x").round, 2);
}

WORLD_TEST(the_end_of_a_hold_begins_a_round)
{
    page(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "x"), "ann", (struct kap_silence_alert){ 0 });
    jump(w, KAP_HOUR);
    SENT(w, "ann/chat:CRITICAL");
    assert_true(escalation(w, "x").is_paused);
    drop_silence(w, "t-x");
    SENT(w, "ann/chat:CRITICAL");
    silence(w, "{id: s, topic: t, duration: 15m}");
    advance(w, 15 * KAP_MINUTE - KAP_S);
    SENT(w, "");
    advance(w, 2 * KAP_S);
    SENT(w, "ann/chat:CRITICAL");
    assert_int_equal(escalation(w, "x").round, 3);
}

WORLD_TEST(repeat_begins_a_round_after_the_last_step)
{
    w->rounds_ns = 5 * KAP_MINUTE;
    page(w, KAP_LEVEL_CRITICAL);
    advance(w, 25 * KAP_MINUTE - KAP_S);
    SENT(w, ROUND);
    advance(w, 2 * KAP_S);
    SENT(w, "ann/chat:CRITICAL");
}

WORLD_TEST(each_occurrence_begins_with_the_first_step)
{
    page(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "x"), "ann", (struct kap_silence_alert){ 0 });
    raise_level(w, KAP_LEVEL_OK);
    raise_level(w, KAP_LEVEL_CRITICAL);
    SENT(w, "ann/chat:CRITICAL ann/chat:OK ann/chat:CRITICAL");
}

WORLD_TEST(an_alert_that_keeps_recovering_briefly_still_escalates)
{
    page(w, KAP_LEVEL_CRITICAL);
    for (int minute = 1; minute <= 11; minute++) {
        advance(w, KAP_MINUTE + KAP_S);
        assert_int_equal(strstr(w->sent.p, "ann/pager:CRITICAL") != NULL, minute >= 3);
        assert_int_equal(strstr(w->sent.p, "bob/chat:CRITICAL") != NULL, minute == 11);
        raise_level(w, KAP_LEVEL_OK);
        change_leader(w);
        restart(w, w->leader);
        advance(w, 30 * KAP_S);
        raise_level(w, KAP_LEVEL_CRITICAL);
    }
    raise_level(w, KAP_LEVEL_OK);
    advance(w, 3 * KAP_MINUTE);
    kap_buf_reset(&w->sent);
    raise_level(w, KAP_LEVEL_CRITICAL);
    SENT(w, "ann/chat:CRITICAL");
}

WORLD_TEST(the_steps_belong_to_the_schedule_and_not_to_the_handler)
{
    page(w, KAP_LEVEL_CRITICAL);
    define(w, "t", "renamed", "oncall", "ops", "");
    undefine(w, "t", "oncall");
    advance(w, STEP_NS);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL bob/chat:CRITICAL");
}

WORLD_TEST(times_of_a_clock_that_was_ahead_count_from_now)
{
    w->now_ns += 5 * KAP_HOUR;
    page(w, KAP_LEVEL_CRITICAL);
    w->now_ns -= 5 * KAP_HOUR;
    change_leader(w);
    advance(w, STEP_NS);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL bob/chat:CRITICAL");
}

/* --- shifts, hand-overs and incidents --- */

WORLD_TEST(a_new_shift_gets_an_acknowledged_alert_without_steps)
{
    page(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "x"), "ann", (struct kap_silence_alert){ 0 });
    jump(w, SHIFT_NS);
    jump(w, KAP_HOUR);
    change_leader(w);
    SENT(w, "ann/chat:CRITICAL bob/chat:CRITICAL");
}

WORLD_TEST(a_new_shift_gets_an_open_alert_and_the_next_person_does_not)
{
    page(w, KAP_LEVEL_CRITICAL);
    advance(w, 23 * KAP_MINUTE);
    SENT(w, ROUND);
    jump(w, SHIFT_NS);
    jump(w, KAP_HOUR);
    SENT(w, "bob/chat:CRITICAL bob/pager:CRITICAL");
}

static void hand_over_to_cyd(struct world *w)
{
    acknowledge(w, row_of("t", "x"), "cyd",
                (struct kap_silence_alert){ .notifies = true, .handed_by = KAP_STR("ann") });
}

WORLD_TEST(the_steps_begin_again_if_a_hand_over_is_not_answered)
{
    page(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "x"), "ann", (struct kap_silence_alert){ 0 });
    jump(w, KAP_HOUR);
    hand_over_to_cyd(w);
    change_leader(w);
    restart(w, w->leader);
    advance(w, STEP_NS - KAP_S);
    SENT(w, "ann/chat:CRITICAL cyd/chat:CRITICAL cyd/pager:CRITICAL");
    advance(w, KAP_HOUR);
    SENT(w, ROUND);
}

WORLD_TEST(an_answered_hand_over_pages_nobody_else)
{
    page(w, KAP_LEVEL_CRITICAL);
    hand_over_to_cyd(w);
    acknowledge(w, row_of("t", "x"), "cyd", (struct kap_silence_alert){ 0 });
    advance(w, KAP_HOUR);
    SENT(w, "ann/chat:CRITICAL cyd/chat:CRITICAL");
}

WORLD_TEST(a_hand_over_that_fails_returns_to_the_steps_at_once)
{
    w->refusing = "cyd/";
    page(w, KAP_LEVEL_CRITICAL);
    hand_over_to_cyd(w);
    SENT(w, "ann/chat:CRITICAL cyd/chat:CRITICAL cyd/pager:CRITICAL ann/chat:CRITICAL");
}

WORLD_TEST(the_next_step_can_be_asked_for_during_a_hand_over)
{
    page(w, KAP_LEVEL_CRITICAL);
    hand_over_to_cyd(w);
    ask_for_next_step(w);
    SENT(w, "ann/chat:CRITICAL cyd/chat:CRITICAL bob/chat:CRITICAL");
}

WORLD_TEST(a_higher_level_ends_the_wait_for_a_hand_over)
{
    page(w, KAP_LEVEL_WARNING);
    hand_over_to_cyd(w);
    raise_level(w, KAP_LEVEL_CRITICAL);
    SENT(w, "ann/chat:WARNING cyd/chat:WARNING ann/chat:CRITICAL cyd/chat:CRITICAL");
}

/* The next three tests have handovers of release 0.6.0, which are acknowledgements too. */
WORLD_TEST(each_contact_is_notified_of_a_hand_over_once)
{
    page(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "x"), "cyd", (struct kap_silence_alert){ .notifies = true });
    change_leader(w);
    jump(w, KAP_HOUR);
    SENT(w, "ann/chat:CRITICAL cyd/chat:CRITICAL cyd/pager:CRITICAL");
}

WORLD_TEST(accepting_a_hand_over_stops_the_further_contacts)
{
    page(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "x"), "cyd", (struct kap_silence_alert){ .notifies = true });
    acknowledge(w, row_of("t", "x"), "cyd", (struct kap_silence_alert){ 0 });
    jump(w, KAP_HOUR);
    SENT(w, "ann/chat:CRITICAL cyd/chat:CRITICAL");
}

WORLD_TEST(a_hand_over_that_reaches_nobody_is_reported)
{
    w->refusing = "cyd/";
    page(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "x"), "cyd", (struct kap_silence_alert){ .notifies = true });
    SENT(w, "ann/chat:CRITICAL cyd/chat:CRITICAL cyd/pager:CRITICAL");
    expect_problem(w, "nobody was reached to take over or help with the open alert x in topic t");
    acknowledge(w, row_of("t", "x"), "ann", (struct kap_silence_alert){ 0 });
    expect_problem(w, "");
}

WORLD_TEST(an_acknowledged_alert_takes_the_steps_that_are_asked_for)
{
    page(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "x"), "ann", (struct kap_silence_alert){ 0 });
    ask_for_next_step(w);
    change_leader(w);
    restart(w, w->leader);
    jump(w, KAP_HOUR);
    SENT(w, "ann/chat:CRITICAL bob/chat:CRITICAL bob/pager:CRITICAL");
    ask_for_next_step(w);
    SENT(w, "dan/chat:CRITICAL");
}

WORLD_TEST(a_request_for_help_passes_over_the_person_who_asks)
{
    page(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "x"), "bob", (struct kap_silence_alert){ 0 });
    ask_for_next_step(w);
    SENT(w, "ann/chat:CRITICAL dan/chat:CRITICAL");
}

WORLD_TEST(an_alert_follows_the_steps_of_its_incident)
{
    w->elder = row_of("t", "x");
    page(w, KAP_LEVEL_CRITICAL);
    advance(w, STEP_NS + KAP_S);
    submit(w, event_now(w, "t", "y", KAP_LEVEL_WARNING));
    assert_int_equal(escalation(w, "y").step, 0);
    advance(w, 2 * KAP_S);
    assert_int_equal(escalation(w, "y").step, 1);
    assert_int_equal(escalation(w, "y").round_ns, escalation(w, "x").round_ns);
}

WORLD_TEST(the_acknowledgement_of_an_incident_covers_alerts_that_are_not_worse)
{
    w->elder = row_of("t", "x");
    page(w, KAP_LEVEL_WARNING);
    acknowledge(w, w->elder, "ann", (struct kap_silence_alert){ .covers_incident = true });
    submit(w, event_now(w, "t", "same", KAP_LEVEL_WARNING));
    submit(w, event_now(w, "t", "worse", KAP_LEVEL_CRITICAL));
    advance(w, 2 * KAP_S);
    STR_EQ(kap_buf_str(&w->covered), "same by ann");
}

WORLD_TEST(the_acknowledgement_of_an_incident_covers_only_alerts_within_its_filter)
{
    w->elder = row_of("t", "x");
    page(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, w->elder, "ann",
                (struct kap_silence_alert){ .covers_incident = true, .filter = KAP_STR("event=db* topic=t") });
    submit(w, event_now(w, "t", "web1", KAP_LEVEL_CRITICAL));
    submit(w, event_now(w, "t", "db1", KAP_LEVEL_CRITICAL));
    advance(w, 2 * KAP_S);
    STR_EQ(kap_buf_str(&w->covered), "db1 by ann");
}

WORLD_TEST(the_acknowledgement_of_an_incident_does_not_cover_another_rule)
{
    w->elder = row_of("t", "x");
    page(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, w->elder, "ann", (struct kap_silence_alert){ .covers_incident = true });
    struct kap_event *of_task = event_now(w, "t", "y", KAP_LEVEL_CRITICAL);
    struct kap_event *of_node = event_now(w, "t", "z", KAP_LEVEL_CRITICAL);
    of_task->task = KAP_STR("raid");
    of_node->node = KAP_STR("alert5");
    submit(w, of_task);
    submit(w, of_node);
    advance(w, 3 * KAP_MINUTE);
    STR_EQ(kap_buf_str(&w->covered), "");
    SENT(w, "ann/chat:CRITICAL ann/chat:CRITICAL ann/chat:CRITICAL ann/pager:CRITICAL ann/pager:CRITICAL");
}

static void begin_storm(struct world *w)
{
    w->has_storm = true;
    restart(w, 0);
    restart(w, 1);
    page(w, KAP_LEVEL_WARNING);
    advance(w, KAP_S);
    submit(w, event_now(w, "t", "y", KAP_LEVEL_WARNING));
    advance(w, 3 * KAP_MINUTE);
    SENT(w, "ann/chat:WARNING ann/chat:WARNING ann/pager:WARNING");
}

WORLD_TEST(a_pager_gets_one_page_for_a_storm_and_its_end_with_the_last_alert)
{
    begin_storm(w);
    raise_level(w, KAP_LEVEL_OK);
    change_leader(w);
    restart(w, w->leader);
    advance(w, KAP_MINUTE);
    SENT(w, "ann/chat:OK");
    submit(w, event_now(w, "t", "y", KAP_LEVEL_OK));
    advance(w, 2 * KAP_S);
    SENT(w, "ann/chat:OK ann/pager:OK");
}

WORLD_TEST(the_page_of_an_alert_without_data_does_not_stand_for_a_later_alert)
{
    begin_storm(w);
    struct kap_event *holder = event_now(w, "t", "x", KAP_LEVEL_WARNING);
    struct kap_buf command = { 0 };
    submit(w, kap_event_ref(holder));
    kap_command_no_data(
        &(struct kap_alert_lookup){ .task = holder->task, .group = holder->group, .rule = holder->rule }, INT64_MAX,
        (uint32_t)(w->now_ns / KAP_S), &command);
    kap_event_unref(holder);
    execute(w, &command);
    advance(w, KAP_MINUTE);
    SENT(w, "");
    submit(w, event_now(w, "t", "z", KAP_LEVEL_WARNING));
    advance(w, 3 * KAP_MINUTE);
    SENT(w, "ann/chat:WARNING ann/pager:WARNING");
}

WORLD_TEST(the_page_of_an_ended_alert_stands_for_new_alerts_only_for_an_hour)
{
    begin_storm(w);
    raise_level(w, KAP_LEVEL_OK);
    for (int pages = 0; pages < 2; pages++) {
        advance(w, 40 * KAP_MINUTE);
        kap_buf_reset(&w->sent);
        submit(w, event_now(w, "t", pages ? "late" : "early", KAP_LEVEL_WARNING));
        advance(w, 3 * KAP_MINUTE);
        SENT(w, pages ? "ann/chat:WARNING ann/pager:WARNING" : "ann/chat:WARNING");
    }
}

WORLD_TEST(a_storm_pages_in_later_rounds_after_its_first_alert_has_ended)
{
    w->rounds_ns = 10 * KAP_MINUTE;
    begin_storm(w);
    submit(w, event_now(w, "t", "z", KAP_LEVEL_WARNING));
    raise_level(w, KAP_LEVEL_OK);
    advance(w, 2 * STEP_NS + 5 * KAP_MINUTE);
    kap_buf_reset(&w->sent);
    advance(w, 9 * KAP_MINUTE);
    SENT(w, "ann/chat:WARNING ann/pager:WARNING ann/chat:WARNING");
}

WORLD_TEST(a_worse_alert_of_a_storm_gets_a_page_of_its_own)
{
    begin_storm(w);
    submit(w, event_now(w, "t", "z", KAP_LEVEL_CRITICAL));
    advance(w, 3 * KAP_MINUTE);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL");
}

/* --- senders that never close --- */

static void post_db_down(struct world *w)
{
    post_open_ended(w, (struct kap_open_ended_alert){ .origin = KAP_ORIGIN_OPSGENIE,
                                                      .topic = KAP_STR("t"),
                                                      .key = KAP_STR("db"),
                                                      .name = KAP_STR("DbDown"),
                                                      .level = KAP_LEVEL_CRITICAL });
}

/* Opens the alert for a schedule that has only Ann, who acknowledges it if `is_answered`. */
static void begin_open_ended(struct world *w, int64_t new_outage_after_ns, bool is_answered)
{
    leader(w)->opts.new_outage_after_ns = new_outage_after_ns;
    set_steps(w, make_step_of_ann);
    w->contacts[0][1]->disabled = true;
    add_handler(w, "oncall", "");
    post_db_down(w);
    SENT(w, "ann/chat:CRITICAL");
    if (is_answered)
        acknowledge(w, row_of("t", "opsgenie:db"), "ann", (struct kap_silence_alert){ 0 });
}

WORLD_TEST(repetitions_wake_nobody_until_the_acknowledgement_is_twelve_hours_old)
{
    begin_open_ended(w, 12 * KAP_HOUR, true);
    for (int minute = 1; minute < 12 * 60; minute++) {
        jump(w, KAP_MINUTE);
        post_db_down(w);
    }
    SENT(w, "");
    jump(w, 2 * KAP_MINUTE);
    SENT(w, "");
    post_db_down(w);
    SENT(w, "ann/chat:CRITICAL");
    acknowledge(w, row_of("t", "opsgenie:db"), "ann", (struct kap_silence_alert){ 0 });
    jump(w, KAP_HOUR);
    post_db_down(w);
    SENT(w, "");
}

WORLD_TEST(repetitions_never_page_if_that_is_turned_off)
{
    begin_open_ended(w, 0, true);
    jump(w, 1000 * KAP_HOUR);
    post_db_down(w);
    SENT(w, "");
}

WORLD_TEST(a_late_repetition_does_not_end_a_silence)
{
    begin_open_ended(w, 12 * KAP_HOUR, true);
    silence(w, "{id: s, until: ok, alerts: [{topic: t, event: 'opsgenie:db'}]}");
    jump(w, 13 * KAP_HOUR);
    post_db_down(w);
    SENT(w, "");
}

WORLD_TEST(a_late_repetition_pages_again_if_nobody_has_ever_answered)
{
    begin_open_ended(w, 12 * KAP_HOUR, false);
    jump(w, 11 * KAP_HOUR);
    post_db_down(w);
    SENT(w, "");
    jump(w, 2 * KAP_HOUR);
    post_db_down(w);
    SENT(w, "ann/chat:CRITICAL");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
