/* What people are owed: examples for each rule of alerts/state/escalation/escalation.c. The schedule is that of driver.h. */
#include "driver.h"

#define ROUND \
    "ann/chat:CRITICAL ann/pager:CRITICAL bob/chat:CRITICAL bob/pager:CRITICAL dan/chat:CRITICAL dan/pager:CRITICAL"

static struct kap_listed_escalation escalation(const struct world *w, const char *id)
{
    return listed(leader(w), row_of("t", id)).escalation;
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
    UNREACHED(w, "");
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
    UNREACHED(w, "nobody in the schedule ops was reached for the open alert x in topic t");
    define(w, "t", "oncall", "oncall", "nosuch", "");
    UNREACHED(w, "the schedule nosuch does not exist, so nobody was notified of the open alert x in topic t");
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

WORLD_TEST(a_person_is_notified_of_a_hand_over_once)
{
    page(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "x"), "cyd", (struct kap_silence_alert){ .notifies = true });
    change_leader(w);
    jump(w, KAP_HOUR);
    SENT(w, "ann/chat:CRITICAL cyd/chat:CRITICAL");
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

WORLD_TEST(a_worse_alert_of_a_storm_gets_a_page_of_its_own)
{
    begin_storm(w);
    submit(w, event_now(w, "t", "z", KAP_LEVEL_CRITICAL));
    advance(w, 3 * KAP_MINUTE);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
