/* An alert whose data have stopped stays open, and must not hide a new problem meanwhile. */
#include "driver.h"

#include "alerts/state/lifecycle/no_data.h"

/* Returns an event of the task "t" for the host, whose name is also the event ID. */
static struct kap_event *make_event(struct world *w, const char *topic, const char *host, struct kap_alert_rule rule)
{
    struct kap_event *ev = event_now(w, topic, host, KAP_LEVEL_CRITICAL);
    ev->group = kap_str(kap_arena_printf(ev->arena, "host=%s", host));
    rule.task = ev->task;
    rule.node = ev->node;
    rule.run = ev->run;
    rule.topic = ev->topic;
    ev->rule = kap_rule_intern(&rule);
    return ev;
}

static void raise_plain(struct world *w, const char *host)
{
    submit(w, make_event(w, "t", host, (struct kap_alert_rule){ 0 }));
}

/* Lets the host's data stop now, and reports that after `limit_ns`, as its task would. */
static void fall_silent(struct world *w, struct kap_event *ev, int64_t limit_ns)
{
    struct kap_buf command = { 0 };
    const struct kap_alert_lookup who = { .task = ev->task, .group = ev->group, .rule = ev->rule };
    kap_command_no_data(&who, INT64_MAX, (uint32_t)(ev->time_ns / KAP_S), &command);
    kap_event_unref(ev);
    advance(w, limit_ns);
    execute(w, &command);
}

/* --- Inhibition --- */

static struct kap_event *make_inhibitor(struct world *w, const char *host, bool is_deadman)
{
    KAP_AUTO_BUF struct kap_buf inhibits = { 0 };
    kap_rule_add_inhibit(&inhibits, KAP_STR("cpu"), (struct kap_strings){ 0 });
    return make_event(w, "u", host,
                      (struct kap_alert_rule){ .inhibits = kap_buf_str(&inhibits), .watched = is_deadman });
}

static void raise_target(struct world *w, const char *host)
{
    struct kap_event *ev = make_event(w, "t", host, (struct kap_alert_rule){ 0 });
    ev->category = KAP_STR("cpu");
    submit(w, ev);
    advance(w, KAP_S);
}

WORLD_TEST(it_inhibits_only_for_an_hour)
{
    add_handler(w, "chat", "");
    submit(w, make_inhibitor(w, "ups", false));
    fall_silent(w, make_inhibitor(w, "ups", false), 5 * KAP_MINUTE);
    advance(w, 50 * KAP_MINUTE);
    raise_target(w, "early");
    change_leader(w);
    restart(w, w->leader);
    advance(w, 4 * KAP_MINUTE);
    SENT(w, "");
    advance(w, 2 * KAP_MINUTE);
    SENT(w, "chat:CRITICAL");
    raise_target(w, "late");
    SENT(w, "chat:CRITICAL");
    submit(w, make_inhibitor(w, "ups", false));
    raise_target(w, "after-the-return");
    SENT(w, "");
}

WORLD_TEST(an_alert_is_sent_when_its_inhibitor_turns_out_to_have_no_data)
{
    add_handler(w, "chat", "");
    submit(w, make_inhibitor(w, "job", false));
    submit(w, make_inhibitor(w, "router", false));
    struct kap_event *job = make_inhibitor(w, "job", false), *router = make_inhibitor(w, "router", false);
    advance(w, 2 * KAP_HOUR);
    raise_target(w, "a");
    fall_silent(w, job, KAP_HOUR);
    advance(w, KAP_S);
    SENT(w, "");
    fall_silent(w, router, 0);
    advance(w, KAP_S);
    SENT(w, "chat:CRITICAL");
}

WORLD_TEST(a_deadman_inhibits_for_as_long_as_it_is_open)
{
    add_handler(w, "chat", "");
    submit(w, make_inhibitor(w, "router", true));
    fall_silent(w, make_inhibitor(w, "router", true), 9 * KAP_HOUR);
    raise_target(w, "a");
    SENT(w, "");
}

/* --- Incidents, which somebody may have acknowledged at their service --- */

static void open_and_fall_silent(struct world *w)
{
    raise_plain(w, "x");
    fall_silent(w, make_event(w, "t", "x", (struct kap_alert_rule){ 0 }), 5 * KAP_MINUTE);
    advance(w, KAP_HOUR);
}

/* Returns whether the latest notification has to replace the incident. It must still be in the outbox. */
static bool needs_new_incident(struct world *w)
{
    const struct kap_event single = { .topic = KAP_STR("t"), .id = KAP_STR("x"), .level = KAP_LEVEL_CRITICAL };
    assert_int_not_equal(w->npending, 0);
    const struct kap_event *group = w->outbox[w->npending - 1].group;
    return kap_topics_needs_new_incident(leader(w), group ? group : &single, KAP_STR("duty"));
}

WORLD_TEST(a_return_gets_a_new_incident_but_a_reminder_does_not)
{
    add_handler(w, "duty", ", repeat: 2h");
    open_and_fall_silent(w);
    w->is_stalled = true;
    advance(w, KAP_HOUR);
    assert_false(needs_new_incident(w));
    w->is_stalled = false;
    (void)deliver(w);
    w->is_stalled = true;
    raise_plain(w, "x");
    change_leader(w);
    assert_true(needs_new_incident(w));
    w->is_stalled = false;
    (void)deliver(w);
    w->is_stalled = true;
    advance(w, 2 * KAP_HOUR + KAP_MINUTE);
    assert_false(needs_new_incident(w));
}

WORLD_TEST(an_alert_that_joins_a_group_without_data_gets_a_new_incident)
{
    add_handler(w, "duty", ", group: {by: [alertname], wait: 1s, interval: 5m}");
    open_and_fall_silent(w);
    for (int i = 0; i < 2; i++) {
        w->is_stalled = true;
        raise_plain(w, i ? "z" : "y");
        advance(w, 6 * KAP_MINUTE);
        assert_int_equal(needs_new_incident(w), i == 0);
        w->is_stalled = false;
        (void)deliver(w);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
