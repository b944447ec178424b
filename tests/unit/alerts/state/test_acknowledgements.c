/* When a service that escalates by itself is sent the acknowledgement of an alert. */
#include "driver.h"

static void acknowledge_in(struct world *w, const char *topic)
{
    acknowledge(w, row_of(topic, "x"), "ann", (struct kap_silence_alert){ 0 });
    advance(w, 10 * KAP_S);
}

WORLD_TEST(it_is_sent_once_for_each_acknowledgement)
{
    add_handler(w, "chat", "");
    add_handler(w, "duty", "");
    raise_level(w, KAP_LEVEL_WARNING);
    acknowledge_in(w, "t");
    change_leader(w);
    restart(w, w->leader);
    raise_level(w, KAP_LEVEL_WARNING);
    advance(w, KAP_MINUTE);
    SENT(w, "chat:WARNING duty:WARNING duty:acknowledged");
    raise_level(w, KAP_LEVEL_CRITICAL);
    advance(w, KAP_MINUTE);
    SENT(w, "chat:CRITICAL duty:CRITICAL");
    acknowledge_in(w, "t");
    SENT(w, "duty:acknowledged");
}

/* Raises an event of the task for the series "disk" of the host a. */
static void raise_in_task(struct world *w, const char *task, const char *id, enum kap_level level)
{
    struct kap_event *ev = event_now(w, "t", id, level);
    ev->task = kap_str(task);
    ev->name = KAP_STR("disk");
    ev->group = KAP_STR("host=a");
    submit(w, ev);
}

WORLD_TEST(it_ends_when_a_further_task_fails_under_a_default_id)
{
    add_handler(w, "chat", "");
    raise_in_task(w, "space", "disk:host=a", KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "disk:host=a"), "ann", (struct kap_silence_alert){ 0 });
    raise_in_task(w, "space", "disk:host=a", KAP_LEVEL_CRITICAL);
    SENT(w, "chat:CRITICAL");
    raise_in_task(w, "inodes", "disk:host=a", KAP_LEVEL_CRITICAL);
    SENT(w, "chat:CRITICAL");
}

WORLD_TEST(it_covers_a_further_task_that_shares_the_id_on_purpose)
{
    add_handler(w, "chat", "");
    raise_in_task(w, "space", "x", KAP_LEVEL_CRITICAL);
    acknowledge_in(w, "t");
    raise_in_task(w, "inodes", "x", KAP_LEVEL_CRITICAL);
    SENT(w, "chat:CRITICAL");
}

WORLD_TEST(it_waits_for_the_problem_and_its_refusal_does_not_keep_the_end)
{
    add_handler(w, "duty", "");
    w->failing = "duty";
    raise_level(w, KAP_LEVEL_CRITICAL);
    acknowledge_in(w, "t");
    SENT(w, "duty:CRITICAL");
    w->failing = NULL;
    (void)deliver(w);
    w->refusing = "duty";
    advance(w, KAP_MINUTE);
    w->refusing = NULL;
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "duty:acknowledged duty:OK");
}

WORLD_TEST(it_is_not_sent_without_the_problem_or_for_a_silence)
{
    add_handler(w, "duty", ", match: 'level() == CRITICAL'");
    raise_level(w, KAP_LEVEL_WARNING);
    acknowledge_in(w, "t");
    raise_level(w, KAP_LEVEL_CRITICAL);
    silence(w, "{id: s, topic: t, duration: 5m}");
    advance(w, KAP_MINUTE);
    SENT(w, "duty:CRITICAL");
}

WORLD_TEST(a_shared_incident_waits_for_all_of_its_alerts)
{
    add_handler(w, "duty", "");
    define(w, "u", "duty", "duty", "duty", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    struct kap_event *other = event_now(w, "u", "x", KAP_LEVEL_CRITICAL);
    other->task = KAP_STR("other");
    submit(w, other);
    acknowledge_in(w, "t");
    SENT(w, "duty:CRITICAL duty:CRITICAL");
    acknowledge_in(w, "u");
    SENT(w, "duty:acknowledged");
}

WORLD_TEST(the_page_of_a_hand_over_rings_until_it_is_answered)
{
    for (size_t i = 0; i < PEOPLE; i++) {
        w->contacts[i][0]->type = &duty_type;
        w->contacts[i][0]->rules.deliver = duty_type.deliver;
    }
    define(w, "t", "page", "oncall", "ops", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    advance(w, 10 * KAP_S);
    acknowledge(w, row_of("t", "x"), "cyd", (struct kap_silence_alert){ .notifies = true });
    advance(w, KAP_MINUTE);
    change_leader(w);
    advance(w, KAP_MINUTE);
    SENT(w, "ann/chat:CRITICAL cyd/chat:CRITICAL ann/chat:acknowledged cyd/pager:CRITICAL");
    acknowledge_in(w, "t");
    SENT(w, "cyd/chat:acknowledged");
}

/* Returns whether a critical event of the alert would replace the incident of the handler "duty". */
static bool needs_new_incident(struct world *w, const char *topic)
{
    const struct kap_event ev = { .topic = kap_str(topic), .id = KAP_STR("x"), .level = KAP_LEVEL_CRITICAL };
    return kap_topics_needs_new_incident(leader(w), &ev, KAP_STR("duty"));
}

WORLD_TEST(a_worse_alert_needs_a_new_incident_until_one_was_accepted)
{
    add_handler(w, "duty", "");
    raise_level(w, KAP_LEVEL_WARNING);
    assert_false(needs_new_incident(w, "t"));
    acknowledge_in(w, "t");
    assert_false(needs_new_incident(w, "t"));
    w->failing = "duty";
    raise_level(w, KAP_LEVEL_CRITICAL);
    change_leader(w);
    restart(w, w->leader);
    assert_true(needs_new_incident(w, "t"));
    w->failing = NULL;
    (void)deliver(w);
    assert_false(needs_new_incident(w, "t"));
}

WORLD_TEST(the_next_alert_replaces_an_incident_whose_recovery_was_refused)
{
    add_handler(w, "duty", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    w->refusing = "duty";
    raise_level(w, KAP_LEVEL_OK);
    w->refusing = NULL;
    w->failing = "duty";
    raise_level(w, KAP_LEVEL_CRITICAL);
    assert_true(needs_new_incident(w, "t"));
}

WORLD_TEST(the_next_alert_replaces_an_acknowledged_incident_that_got_no_recovery)
{
    add_handler(w, "duty", "");
    for (int is_quiet = 0; is_quiet < 2; is_quiet++) {
        raise_level(w, KAP_LEVEL_CRITICAL);
        acknowledge_in(w, "t");
        struct kap_event *recovery = event_now(w, "t", "x", KAP_LEVEL_OK);
        recovery->is_quiet = is_quiet;
        submit(w, recovery);
        advance(w, KAP_MINUTE);
        w->failing = "duty";
        raise_level(w, KAP_LEVEL_CRITICAL);
        assert_int_equal(needs_new_incident(w, "t"), is_quiet);
        w->failing = NULL;
        (void)deliver(w);
    }
}

WORLD_TEST(a_later_round_replaces_the_incident_of_a_contact_but_a_reminder_not_that_of_a_handler)
{
    const struct kap_event ev = { .topic = KAP_STR("t"), .id = KAP_STR("x"), .level = KAP_LEVEL_CRITICAL };
    w->rounds_ns = 10 * KAP_MINUTE;
    add_handler(w, "duty", ", repeat: 30m");
    define(w, "t", "page", "oncall", "ops", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    advance(w, 2 * STEP_NS + 5 * KAP_MINUTE);
    assert_false(kap_topics_needs_new_incident(leader(w), &ev, KAP_STR("ann/pager")));
    w->is_stalled = true;
    advance(w, 9 * KAP_MINUTE);
    assert_non_null(strstr(strstr(w->sent.p, "dan/pager"), "duty:CRITICAL"));
    assert_false(needs_new_incident(w, "t"));
    change_leader(w);
    assert_true(kap_topics_needs_new_incident(leader(w), &ev, KAP_STR("ann/pager")));
    w->is_stalled = false;
    (void)deliver(w);
    assert_false(kap_topics_needs_new_incident(leader(w), &ev, KAP_STR("ann/pager")));
}

WORLD_TEST(a_further_handler_of_the_destination_knows_the_acknowledgement)
{
    add_handler(w, "duty", "");
    raise_level(w, KAP_LEVEL_WARNING);
    acknowledge_in(w, "t");
    define(w, "t", "renamed", "duty", "duty", "");
    advance(w, KAP_MINUTE);
    SENT(w, "duty:WARNING duty:acknowledged");
}

WORLD_TEST(the_end_of_an_acknowledgement_pages_again_once)
{
    add_handler(w, "chat", "");
    add_handler(w, "duty", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    acknowledge_in(w, "t");
    SENT(w, "chat:CRITICAL duty:CRITICAL duty:acknowledged");
    drop_silence(w, "t-x");
    advance(w, KAP_MINUTE);
    change_leader(w);
    advance(w, KAP_MINUTE);
    SENT(w, "duty:CRITICAL");
}

WORLD_TEST(an_alert_that_joins_an_acknowledged_incident_replaces_it)
{
    add_handler(w, "duty", "");
    define(w, "u", "duty", "duty", "duty", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    acknowledge_in(w, "t");
    w->failing = "duty";
    struct kap_event *other = event_now(w, "u", "x", KAP_LEVEL_CRITICAL);
    other->task = KAP_STR("other");
    submit(w, other);
    assert_true(needs_new_incident(w, "u"));
    w->failing = NULL;
    (void)deliver(w);
    assert_false(needs_new_incident(w, "u"));
    acknowledge_in(w, "u");
    SENT(w, "duty:CRITICAL duty:acknowledged duty:CRITICAL duty:acknowledged");
}

WORLD_TEST(a_group_is_acknowledged_when_all_its_open_alerts_are)
{
    add_handler(w, "duty", ", group: {by: [alertname], wait: 1s, interval: 5m}");
    raise_level(w, KAP_LEVEL_CRITICAL);
    submit(w, event_now(w, "t", "y", KAP_LEVEL_CRITICAL));
    advance(w, 2 * KAP_S);
    acknowledge_in(w, "t");
    SENT(w, "duty:CRITICAL(x y)");
    acknowledge(w, row_of("t", "y"), "ben", (struct kap_silence_alert){ 0 });
    advance(w, 5 * KAP_S);
    SENT(w, "duty:acknowledged(x)");
    change_leader(w);
    submit(w, event_now(w, "t", "z", KAP_LEVEL_CRITICAL));
    advance(w, 6 * KAP_MINUTE);
    SENT(w, "duty:CRITICAL(z)");
    submit(w, event_now(w, "t", "z", KAP_LEVEL_OK));
    advance(w, 6 * KAP_MINUTE);
    SENT(w, "duty:acknowledged(x)");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
