/* Handlers with `group`: examples for the rules of alerts/state/grouping/groups.c and group_flush.c. */
#include "driver.h"

#include "alerts/state/grouping/groups.h"
#include "alerts/state/lifecycle/absence.h"

#define GROUP ", group: {by: [alertname], wait: 30s, interval: 5m}"
#define INTERVAL_NS (5 * KAP_MINUTE)

static void raise_each(struct world *w, const char *ids, enum kap_level level)
{
    for (; *ids; ids++) {
        const char id[] = { *ids, '\0' };
        submit(w, event_now(w, "t", id, level));
    }
}

/* The handler has been sent x and y a second ago. */
static void begin_group(struct world *w, const char *kind, const char *rules)
{
    add_handler(w, kind, rules);
    raise_each(w, "xy", KAP_LEVEL_CRITICAL);
    advance(w, 31 * KAP_S);
    KAP_AUTO_FREE char *expected = kap_asprintf("%s:CRITICAL(x y)", kind);
    SENT(w, expected);
}

WORLD_TEST(wait_and_interval_continue_under_a_new_leader)
{
    add_handler(w, "chat", GROUP);
    raise_each(w, "x", KAP_LEVEL_WARNING);
    advance(w, 20 * KAP_S);
    raise_each(w, "y", KAP_LEVEL_CRITICAL);
    change_leader(w);
    advance(w, 9 * KAP_S);
    SENT(w, "");
    advance(w, 2 * KAP_S);
    SENT(w, "chat:CRITICAL(x y)");
    advance(w, 7 * KAP_MINUTE);
    raise_each(w, "y", KAP_LEVEL_OK);
    restart(w, w->leader);
    advance(w, 3 * KAP_MINUTE - 2 * KAP_S);
    SENT(w, "");
    advance(w, 2 * KAP_S);
    SENT(w, "chat:WARNING(x -y)");
    STR_EQ(kap_buf_str(&w->message), "WARNING: t (1 firing, 1 resolved)");
}

/* A member that has started without the others leaves its stored alerts alone for 20 s. */
WORLD_TEST(a_stored_alert_keeps_its_incident_open_after_a_start_without_the_other_members)
{
    begin_group(w, "pager", ", group: {by: [alertname], wait: 30s, interval: 5s}");
    restart(w, w->leader);
    kap_topics_note_start(leader(w));
    kap_topics_note_absence(leader(w), 0);
    kap_topics_stop_leading(leader(w));
    advance(w, KAP_S);
    raise_each(w, "y", KAP_LEVEL_OK);
    advance(w, KAP_MINUTE);
    SENT(w, "");
    raise_each(w, "x", KAP_LEVEL_OK);
    advance(w, 6 * KAP_S);
    SENT(w, "pager:OK(-x)");
}

WORLD_TEST(a_message_that_falls_due_while_its_alerts_are_left_alone_waits_no_further_interval)
{
    add_handler(w, "pager", GROUP);
    raise_each(w, "x", KAP_LEVEL_WARNING);
    advance(w, 31 * KAP_S);
    SENT(w, "pager:WARNING(x)");
    raise_each(w, "x", KAP_LEVEL_CRITICAL);
    advance(w, INTERVAL_NS - 10 * KAP_S);
    restart(w, w->leader);
    kap_topics_note_start(leader(w));
    kap_topics_note_absence(leader(w), 0);
    kap_topics_stop_leading(leader(w));
    advance(w, 19 * KAP_S);
    SENT(w, "");
    advance(w, 3 * KAP_S);
    SENT(w, "pager:CRITICAL(x)");
}

WORLD_TEST(a_group_is_repeated_as_a_whole)
{
    begin_group(w, "log", GROUP ", repeat: 12m");
    advance(w, 14 * KAP_MINUTE);
    SENT(w, "");
    advance(w, KAP_MINUTE);
    SENT(w, "log:CRITICAL(x y)");
}

WORLD_TEST(a_brief_alert_is_listed_only_beside_others)
{
    add_handler(w, "chat", GROUP);
    raise_each(w, "z", KAP_LEVEL_CRITICAL);
    raise_each(w, "z", KAP_LEVEL_OK);
    advance(w, KAP_MINUTE);
    begin_group(w, "chat", GROUP);
    raise_each(w, "z", KAP_LEVEL_CRITICAL);
    raise_each(w, "z", KAP_LEVEL_OK);
    advance(w, INTERVAL_NS);
    SENT(w, "chat:CRITICAL(x y -z)");
}

WORLD_TEST(a_handler_without_recoveries_gets_none)
{
    begin_group(w, "chat", GROUP ", match: 'level() != OK'");
    raise_each(w, "x", KAP_LEVEL_OK);
    advance(w, INTERVAL_NS);
    raise_each(w, "y", KAP_LEVEL_OK);
    raise_each(w, "z", KAP_LEVEL_INFO);
    advance(w, INTERVAL_NS);
    SENT(w, "chat:INFO(z)");
}

static void post_alias(struct world *w, const char *alias, const char *alertname)
{
    post_open_ended(w, (struct kap_open_ended_alert){ .origin = KAP_ORIGIN_OPSGENIE,
                                                      .topic = KAP_STR("t"),
                                                      .key = kap_str(alias),
                                                      .name = kap_str(alertname),
                                                      .level = KAP_LEVEL_CRITICAL });
}

WORLD_TEST(an_alert_without_a_rule_has_its_own_incident)
{
    add_handler(w, "pager", GROUP);
    post_alias(w, "a", "Opsgenie");
    advance(w, KAP_S);
    post_alias(w, "b", "Opsgenie");
    advance(w, KAP_S);
    post_alias(w, "c", "DiskFull");
    post_alias(w, "d", "DiskFull");
    advance(w, KAP_MINUTE);
    SENT(w, "pager:CRITICAL(opsgenie:a) pager:CRITICAL(opsgenie:b) pager:CRITICAL(opsgenie:c opsgenie:d)");
}

WORLD_TEST(alerts_without_a_rule_share_a_message_and_an_incident_by_other_labels)
{
    add_handler(w, "chat", GROUP);
    add_handler(w, "pager", ", group: {by: [severity], wait: 40s}");
    post_alias(w, "a", "Opsgenie");
    post_alias(w, "b", "Opsgenie");
    advance(w, KAP_MINUTE);
    SENT(w, "chat:CRITICAL(opsgenie:a opsgenie:b) pager:CRITICAL(opsgenie:a opsgenie:b)");
}

WORLD_TEST(an_alert_without_a_rule_stays_in_the_incident_of_0_6_0_and_resolves_it)
{
    const struct kap_row_name row = row_of("t", "opsgenie:a");
    struct kap_buf end = { 0 };
    add_handler(w, "pager", GROUP);
    post_alias(w, "a", "Opsgenie");
    advance(w, KAP_MINUTE);
    SENT(w, "pager:CRITICAL(opsgenie:a)");
    /* That release gave the alert the address of any other with this `alertname`. */
    struct kap_event *namesake = event_now(w, "t", "x", KAP_LEVEL_CRITICAL);
    namesake->task = KAP_STR("Opsgenie");
    for (size_t i = 0; i < MEMBERS; i++) {
        kap_lock(&w->members[i]->lock);
        struct kap_active_alert *o = kap_row_find(w->members[i], row.topic, row.id);
        o->nflog[0].destination.address = kap_group_find_address(kap_topic_handler_at(o->topic, 0), namesake);
        kap_unlock(&w->members[i]->lock);
    }
    kap_event_unref(namesake);
    restart(w, w->leader);
    post_alias(w, "b", "Opsgenie");
    advance(w, 2 * INTERVAL_NS);
    SENT(w, "pager:CRITICAL(opsgenie:b)");
    kap_command_end(row, w->now_ns, KAP_STR("ann"), &end);
    execute(w, &end);
    advance(w, 2 * INTERVAL_NS);
    SENT(w, "pager:OK(-opsgenie:a)");
}

WORLD_TEST(an_incident_stays_open_for_a_silenced_alert_and_closes_with_it)
{
    begin_group(w, "pager", GROUP);
    silence(w, "{id: s, topic: t, event: x, duration: 1h}");
    raise_each(w, "y", KAP_LEVEL_OK);
    advance(w, INTERVAL_NS);
    SENT(w, "");
    raise_each(w, "x", KAP_LEVEL_OK);
    advance(w, INTERVAL_NS);
    SENT(w, "pager:OK(-x)");
}

WORLD_TEST(an_alert_that_changes_its_group_closes_both_incidents)
{
    add_handler(w, "pager", ", group: {by: [severity], wait: 0s}");
    raise_each(w, "x", KAP_LEVEL_WARNING);
    raise_each(w, "x", KAP_LEVEL_CRITICAL);
    advance(w, 2 * INTERVAL_NS);
    SENT(w, "pager:WARNING(x) pager:CRITICAL(x)");
    raise_each(w, "x", KAP_LEVEL_OK);
    advance(w, INTERVAL_NS);
    SENT(w, "pager:OK(-x) pager:OK(-x)");
}

WORLD_TEST(a_renamed_handler_sends_the_end_that_was_owed)
{
    begin_group(w, "chat", GROUP);
    raise_each(w, "xy", KAP_LEVEL_OK);
    define(w, "t", "other", "chat", "chat", GROUP);
    undefine(w, "t", "chat");
    advance(w, INTERVAL_NS);
    SENT(w, "chat:OK(-x -y)");
}

/* The registry stores the new ID before it removes the old one. */
static void rename_pager(struct world *w, const char *from, const char *to, const char *rules)
{
    define(w, "t", to, "pager", "pager", rules);
    undefine(w, "t", from);
}

WORLD_TEST(a_renamed_pager_does_not_page_again_and_closes_its_incident)
{
    begin_group(w, "pager", GROUP);
    const struct kap_sym *incident = w->last.id;
    rename_pager(w, "pager", "second", GROUP);
    advance(w, 2 * INTERVAL_NS);
    rename_pager(w, "second", "third", GROUP);
    change_leader(w);
    raise_each(w, "x", KAP_LEVEL_WARNING);
    raise_each(w, "y", KAP_LEVEL_OK);
    advance(w, 2 * INTERVAL_NS);
    SENT(w, "");
    UNREACHED(w, "");
    raise_each(w, "x", KAP_LEVEL_OK);
    advance(w, 2 * INTERVAL_NS);
    SENT(w, "pager:OK(-x)");
    assert_ptr_equal(w->last.id, incident);
}

WORLD_TEST(a_renamed_pager_pages_for_a_new_or_worse_alert_and_for_a_reminder)
{
    add_handler(w, "pager", GROUP);
    raise_each(w, "xy", KAP_LEVEL_WARNING);
    advance(w, KAP_MINUTE);
    SENT(w, "pager:WARNING(x y)");
    rename_pager(w, "pager", "second", GROUP ", repeat: 1h");
    raise_each(w, "z", KAP_LEVEL_WARNING);
    advance(w, KAP_MINUTE);
    SENT(w, "pager:WARNING(z)");
    raise_each(w, "x", KAP_LEVEL_CRITICAL);
    advance(w, INTERVAL_NS);
    SENT(w, "pager:CRITICAL(x z)");
    advance(w, KAP_HOUR - INTERVAL_NS + KAP_MINUTE);
    SENT(w, "pager:CRITICAL(x y z)");
}

WORLD_TEST(a_renamed_pager_pages_when_an_acknowledgement_ends)
{
    begin_group(w, "duty", GROUP);
    acknowledge(w, row_of("t", "x"), "ann", (struct kap_silence_alert){ 0 });
    acknowledge(w, row_of("t", "y"), "ann", (struct kap_silence_alert){ 0 });
    advance(w, KAP_MINUTE);
    SENT(w, "duty:acknowledged(x)");
    define(w, "t", "second", "duty", "duty", GROUP);
    undefine(w, "t", "duty");
    drop_silence(w, "t-y");
    advance(w, INTERVAL_NS);
    SENT(w, "duty:CRITICAL(y)");
}

WORLD_TEST(a_renamed_pager_pages_when_a_later_acknowledgement_ends)
{
    begin_group(w, "pager", GROUP);
    rename_pager(w, "pager", "second", GROUP);
    acknowledge(w, row_of("t", "y"), "ann", (struct kap_silence_alert){ 0 });
    advance(w, INTERVAL_NS);
    SENT(w, "");
    drop_silence(w, "t-y");
    advance(w, INTERVAL_NS);
    SENT(w, "pager:CRITICAL(y)");
}

WORLD_TEST(a_second_pager_with_the_same_destination_has_its_own_incident)
{
    begin_group(w, "pager", GROUP);
    define(w, "t", "second", "pager", "pager", GROUP);
    advance(w, 2 * KAP_S);
    SENT(w, "pager:CRITICAL(x y)");
}

WORLD_TEST(a_message_that_the_log_has_lost_is_sent_again_with_its_key)
{
    w->is_stalled = true;
    begin_group(w, "chat", GROUP);
    const uint32_t tag = w->last.tag;
    change_leader(w);
    SENT(w, "");
    kap_event_unref(w->outbox[--w->npending].group);
    change_leader(w);
    SENT(w, "chat:CRITICAL(x y)");
    assert_int_equal(w->last.tag, tag);
}

WORLD_TEST(a_refused_message_is_sent_again_in_each_interval_until_it_is_accepted)
{
    w->refusing = "chat";
    begin_group(w, "chat", GROUP);
    advance(w, INTERVAL_NS);
    SENT(w, "chat:CRITICAL(x y)");
    change_leader(w);
    w->refusing = NULL;
    SENT(w, "");
    advance(w, INTERVAL_NS);
    SENT(w, "chat:CRITICAL(x y)");
    advance(w, 2 * INTERVAL_NS);
    SENT(w, "");
}

WORLD_TEST(a_success_at_the_former_destination_does_not_count_for_the_new_one)
{
    w->is_stalled = true;
    define(w, "t", "h", "pager", "pager", GROUP ", repeat: 5m");
    raise_each(w, "x", KAP_LEVEL_CRITICAL);
    advance(w, INTERVAL_NS + KAP_MINUTE);
    define(w, "t", "h", "chat", "chat", GROUP);
    advance(w, KAP_MINUTE);
    w->refusing = "chat";
    w->is_stalled = false;
    settle(w);
    kap_buf_reset(&w->sent);
    define(w, "t", "h", "chat", "chat", GROUP);
    advance(w, INTERVAL_NS);
    SENT(w, "chat:CRITICAL(x)");
}

WORLD_TEST(alerts_that_do_not_fit_follow_in_the_next_message)
{
    enum { LONG_BYTES = 3 << 20 };
    add_handler(w, "log", GROUP);
    for (char id[] = "a"; id[0] <= 'd'; id[0]++) {
        struct kap_event *ev = event_now(w, "t", id, KAP_LEVEL_INFO);
        ev->details = kap_strn(kap_arena_alloc(ev->arena, LONG_BYTES + 1), LONG_BYTES);
        submit(w, ev);
    }
    for (int i = 0; i < 3; i++)
        jump(w, INTERVAL_NS);
    SENT(w, "log:INFO(a b c) log:INFO(a b d)");
}

TEST(mistakes_in_a_group_are_named)
{
    static const char *const cases[][2] = {
        { "{repeat: 10s}", "unless the handler has a group" },
        { "{group: [a]}", "must be an object" },
        { "{group: {by: a}}", "\"by\": must be a list" },
        { "{group: {by: [a, '...']}}", "the only element" },
        { "{group: {by: ['']}}", "element 1" },
        { "{group: {wait: 30}}", "\"wait\": must be a duration" },
        { "{group: {interval: 0s}}", "from 1s" },
        { "{group: {group_by: [a]}}", "\"group_by\": unknown member" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_handler_spec spec;
        struct kap_error err;
        json_t *tree = tree_of(cases[i][0]);
        assert_int_equal(kap_handler_spec_read(tree, NULL, &spec, &err), KAP_EINVAL);
        json_decref(tree);
        if (!strstr(err.msg, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], err.msg);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
