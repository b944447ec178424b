/* What handlers are owed: examples for the steps of alerts/state/table/due_notifications.h, and for inhibition. */
#include "driver.h"

#include "alerts/state/lifecycle/evaluations.h"

#define SILENCE "{id: s, topic: t, duration: 5m}"
#define DAYTIME ", hours: ['mon-sun 08:00-18:00'], zone: UTC" /* the clock begins at 01:00 */

/* --- The end at pinned destinations --- */

WORLD_TEST(a_pager_gets_the_end_during_a_silence_and_a_chat_after_it)
{
    add_handler(w, "chat", "");
    add_handler(w, "pager", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    SENT(w, "chat:CRITICAL pager:CRITICAL");
    silence(w, SILENCE);
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "pager:OK");
    advance(w, 6 * KAP_MINUTE);
    SENT(w, "chat:OK");
    assert_int_equal(w->last.previous, KAP_LEVEL_CRITICAL);
}

/* What the handler "pager" has to end if it delivers an event of that level now. Both members agree. */
static unsigned find_levels_to_end(struct world *w, enum kap_level level)
{
    struct kap_event *ev = event_now(w, "t", "x", level);
    ev->previous = KAP_LEVEL_INFO;
    const unsigned levels = kap_topics_find_levels_to_end(leader(w), ev, KAP_STR("pager"));
    assert_int_equal(kap_topics_find_levels_to_end(follower(w), ev, KAP_STR("pager")), levels);
    kap_event_unref(ev);
    return levels;
}

WORLD_TEST(only_the_level_that_has_arrived_is_ended_also_after_a_restart)
{
    add_handler(w, "pager", ", match: 'level() != INFO'");
    raise_level(w, KAP_LEVEL_INFO);
    assert_int_equal(find_levels_to_end(w, KAP_LEVEL_WARNING), 0);
    raise_level(w, KAP_LEVEL_WARNING);
    assert_int_equal(find_levels_to_end(w, KAP_LEVEL_WARNING), 0);
    raise_level(w, KAP_LEVEL_CRITICAL);
    raise_level(w, KAP_LEVEL_INFO);
    restart(w, w->leader);
    assert_int_equal(find_levels_to_end(w, KAP_LEVEL_OK), 1U << KAP_LEVEL_CRITICAL);
    w->is_stalled = true; /* The next occurrence begins before the end has arrived. */
    raise_level(w, KAP_LEVEL_OK);
    raise_level(w, KAP_LEVEL_WARNING);
    assert_int_equal(find_levels_to_end(w, KAP_LEVEL_OK), 1U << KAP_LEVEL_CRITICAL);
    assert_int_equal(find_levels_to_end(w, KAP_LEVEL_WARNING), 1U << KAP_LEVEL_CRITICAL);
}

WORLD_TEST(the_level_of_a_dropped_delivery_that_may_have_arrived_is_ended_until_one_succeeds)
{
    add_handler(w, "pager", "");
    raise_level(w, KAP_LEVEL_WARNING);
    w->is_stalled = true;
    raise_level(w, KAP_LEVEL_CRITICAL);
    const struct notification replaced = w->last;
    const struct kap_event attempted = { .topic = KAP_STR("t"), .id = KAP_STR("x"), .level = KAP_LEVEL_CRITICAL };
    struct kap_buf command = { 0 };
    kap_command_may_have_arrived(&attempted, KAP_STR("pager"), 1U << KAP_LEVEL_CRITICAL, &command);
    execute(w, &command);
    raise_level(w, KAP_LEVEL_INFO);
    report(w, &replaced, KAP_RESULT_NONE);
    restart(w, w->leader);
    assert_int_equal(find_levels_to_end(w, KAP_LEVEL_INFO), 1U << KAP_LEVEL_WARNING | 1U << KAP_LEVEL_CRITICAL);
    w->is_stalled = false;
    settle(w);
    assert_int_equal(find_levels_to_end(w, KAP_LEVEL_OK), 1U << KAP_LEVEL_INFO);
}

WORLD_TEST(a_pager_gets_the_end_outside_its_hours)
{
    add_handler(w, "pager", DAYTIME);
    jump(w, 16 * KAP_HOUR);
    raise_level(w, KAP_LEVEL_CRITICAL);
    jump(w, 2 * KAP_HOUR);
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "pager:CRITICAL pager:OK");
}

WORLD_TEST(a_pager_gets_the_end_after_its_handler_was_removed)
{
    add_handler(w, "chat", "");
    add_handler(w, "pager", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    undefine(w, "t", "chat");
    undefine(w, "t", "pager");
    restart(w, w->leader);
    SENT(w, "chat:CRITICAL pager:CRITICAL");
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "pager:OK");
}

WORLD_TEST(the_next_leader_can_deliver_the_end_to_a_former_address)
{
    define(w, "t", "h", "pager", "old", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    define(w, "t", "h", "pager", "new", "");
    change_leader(w);
    SENT(w, "old:CRITICAL new:CRITICAL");
    w->is_stalled = true;
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "new:OK old:OK");
    restart(w, 1 - w->leader);
    struct kap_handler *h = kap_topics_find_handler(follower(w), KAP_STR("t"), kap_sym_str(w->last.handler));
    assert_non_null(h);
    STR_EQ(((const struct endpoint *)h->options)->url, "old");
    kap_handler_unref(h);
}

WORLD_TEST(the_end_for_a_former_address_waits_for_the_problem)
{
    add_handler(w, "pager", "");
    w->is_stalled = true;
    raise_level(w, KAP_LEVEL_CRITICAL);
    undefine(w, "t", "pager");
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "pager:CRITICAL");
    w->is_stalled = false;
    settle(w);
    SENT(w, "pager:OK");
}

WORLD_TEST(a_new_address_is_sent_a_problem_that_came_back_during_a_silence)
{
    define(w, "t", "h", "log", "old", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    silence(w, SILENCE);
    raise_level(w, KAP_LEVEL_OK);
    define(w, "t", "h", "log", "new", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    advance(w, 6 * KAP_MINUTE);
    SENT(w, "old:CRITICAL new:CRITICAL");
}

/* Returns whether the dispatcher would drop the event of the row t/x with this time and `nth` for the handler h. */
static bool is_dropped(struct kap_topics *ts, enum kap_level level, int64_t time_ns, uint32_t nth)
{
    const struct kap_event ev = {
        .topic = KAP_STR("t"), .id = KAP_STR("x"), .level = level, .time_ns = time_ns, .nth = nth
    };
    return kap_topics_is_queued_again(ts, &ev, KAP_STR("h"));
}

WORLD_TEST(a_waiting_notification_is_dropped_if_it_is_queued_again_for_a_new_address)
{
    const uint32_t nth = w->nth;
    define(w, "t", "h", "chat", "old", "");
    const int64_t time_ns = w->now_ns;
    w->failing = "";
    raise_level(w, KAP_LEVEL_WARNING);
    define(w, "t", "h", "chat", "old", ", repeat: 1h");
    assert_false(is_dropped(leader(w), KAP_LEVEL_WARNING, time_ns, nth));
    const uint32_t second_nth = (uint32_t)((w->now_ns + KAP_US) / KAP_MS % KAP_NTH_ACKNOWLEDGEMENT);
    define(w, "t", "h", "chat", "new", "");
    SENT(w, "old:WARNING new:WARNING");
    assert_int_equal(w->last.tag, kap_notification_tag(time_ns, KAP_LEVEL_WARNING, second_nth));
    for (size_t i = 0; i < MEMBERS; i++) {
        assert_true(is_dropped(w->members[i], KAP_LEVEL_WARNING, time_ns, nth));
        assert_false(is_dropped(w->members[i], KAP_LEVEL_WARNING, time_ns, second_nth));
    }
    w->failing = NULL;
    settle(w);
    assert_false(is_dropped(leader(w), KAP_LEVEL_WARNING, time_ns, nth)); /* A dead letter can still be replayed. */
}

WORLD_TEST(a_waiting_notification_stays_if_the_new_address_is_not_sent_the_alert)
{
    const uint32_t nth = w->nth;
    define(w, "t", "h", "pager", "old", "");
    const int64_t time_ns = w->now_ns;
    w->failing = "";
    raise_level(w, KAP_LEVEL_WARNING);
    silence(w, SILENCE);
    define(w, "t", "h", "pager", "new", "");
    SENT(w, "old:WARNING");
    assert_false(is_dropped(leader(w), KAP_LEVEL_WARNING, time_ns, nth));
}

WORLD_TEST(a_renamed_handler_repeats_nothing)
{
    define(w, "t", "a", "pager", "pager", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    define(w, "t", "b", "pager", "pager", "");
    undefine(w, "t", "a");
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "pager:CRITICAL pager:OK");
}

WORLD_TEST(a_handler_that_is_renamed_during_a_silence_gets_the_end)
{
    define(w, "t", "a", "chat", "chat", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    silence(w, SILENCE);
    define(w, "t", "b", "chat", "chat", "");
    advance(w, KAP_S); /* the row is reviewed while the handler has both names */
    undefine(w, "t", "a");
    raise_level(w, KAP_LEVEL_OK);
    advance(w, 6 * KAP_MINUTE);
    SENT(w, "chat:CRITICAL chat:OK");
}

WORLD_TEST(a_handler_that_is_renamed_during_an_outage_sends_the_problem_again)
{
    define(w, "t", "a", "pager", "pager", "");
    w->is_stalled = true;
    raise_level(w, KAP_LEVEL_CRITICAL);
    SENT(w, "pager:CRITICAL");
    undefine(w, "t", "a");
    define(w, "t", "b", "pager", "pager", "");
    SENT(w, "pager:CRITICAL");
}

static void raise_of_other_task(struct world *w, enum kap_level level)
{
    struct kap_event *ev = event_now(w, "u", "x", level);
    ev->task = KAP_STR("other");
    submit(w, ev);
}

WORLD_TEST(the_last_alert_with_an_id_ends_the_incident)
{
    add_handler(w, "pager", "");
    define(w, "u", "h", "pager", "pager", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    raise_of_other_task(w, KAP_LEVEL_OK); /* it was never open */
    raise_of_other_task(w, KAP_LEVEL_WARNING);
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "pager:CRITICAL pager:WARNING");
    raise_of_other_task(w, KAP_LEVEL_OK);
    SENT(w, "pager:OK");
}

static void raise_of_group(struct world *w, const char *group, enum kap_level level)
{
    struct kap_event *ev = event_now(w, "t", "x", level);
    ev->group = kap_str(group);
    submit(w, ev);
}

WORLD_TEST(a_problem_after_a_refused_end_is_sent_when_its_silence_ends)
{
    add_handler(w, "pager", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    w->refusing = "pager";
    raise_level(w, KAP_LEVEL_OK);
    w->refusing = NULL;
    silence(w, "{id: s, topic: t, duration: 10m}");
    raise_level(w, KAP_LEVEL_CRITICAL);
    kap_buf_reset(&w->sent);
    advance(w, 11 * KAP_MINUTE);
    SENT(w, "pager:CRITICAL");
}

WORLD_TEST(a_later_timer_of_the_row_does_not_delay_a_repetition)
{
    add_handler(w, "chat", ", repeat: 10m");
    add_handler(w, "pager", ", repeat: 4h");
    raise_of_group(w, "host=a", KAP_LEVEL_WARNING);
    raise_of_group(w, "host=b", KAP_LEVEL_OK);
    advance(w, 11 * KAP_MINUTE);
    raise_of_group(w, "host=b", KAP_LEVEL_WARNING);
    kap_buf_reset(&w->sent);
    advance(w, 11 * KAP_MINUTE);
    SENT(w, "chat:WARNING");
}

WORLD_TEST(the_last_group_with_an_id_ends_the_incident)
{
    add_handler(w, "log", "");
    add_handler(w, "pager", "");
    raise_of_group(w, "host=a", KAP_LEVEL_CRITICAL);
    raise_of_group(w, "host=b", KAP_LEVEL_CRITICAL);
    raise_of_group(w, "host=a", KAP_LEVEL_OK);
    SENT(w, "log:CRITICAL pager:CRITICAL log:CRITICAL pager:CRITICAL log:OK");
    assert_int_equal(listed(leader(w), row_of("t", "x")).level, KAP_LEVEL_CRITICAL);
    raise_of_group(w, "host=b", KAP_LEVEL_OK);
    SENT(w, "log:OK pager:OK");
}

WORLD_TEST(a_chat_gets_the_recovery_of_the_last_group_with_an_id)
{
    add_handler(w, "chat", "");
    define(w, "t", "changes", "chat", "changes", ", match: 'changed() == TRUE'");
    raise_of_group(w, "host=a", KAP_LEVEL_WARNING);
    raise_of_group(w, "host=b", KAP_LEVEL_CRITICAL);
    raise_of_group(w, "host=c", KAP_LEVEL_CRITICAL);
    kap_buf_reset(&w->sent);
    raise_of_group(w, "host=c", KAP_LEVEL_OK);
    SENT(w, "");
    raise_of_group(w, "host=b", KAP_LEVEL_OK);
    SENT(w, "changes:WARNING chat:WARNING");
    raise_of_group(w, "host=a", KAP_LEVEL_OK);
    SENT(w, "changes:OK chat:OK");
}

WORLD_TEST(a_chat_is_sent_the_remaining_group_after_a_silence)
{
    add_handler(w, "chat", "");
    silence(w, SILENCE);
    raise_of_group(w, "host=a", KAP_LEVEL_CRITICAL);
    raise_of_group(w, "host=b", KAP_LEVEL_CRITICAL);
    raise_of_group(w, "host=b", KAP_LEVEL_OK);
    advance(w, 6 * KAP_MINUTE);
    SENT(w, "chat:CRITICAL");
}

static void raise_of_team(struct world *w, const char *team, enum kap_level level)
{
    struct kap_event *ev = event_now(w, "t", "x", level);
    ev->group = kap_str(team);
    kap_tags_unref(ev->tags);
    ev->tags = kap_tags_new(&(struct kap_tag){ kap_sym_c("team"), kap_str(team) }, 1);
    submit(w, ev);
}

WORLD_TEST(a_chat_for_one_of_the_groups_with_an_id_gets_the_recovery_of_that_group)
{
    add_handler(w, "chat", ", match: '\"team\" == ''db'''");
    raise_of_team(w, "db", KAP_LEVEL_CRITICAL);
    raise_of_team(w, "web", KAP_LEVEL_CRITICAL);
    raise_of_team(w, "db", KAP_LEVEL_OK);
    SENT(w, "chat:CRITICAL chat:OK");
}

WORLD_TEST(after_a_silence_each_team_with_the_id_is_sent_its_own_alert)
{
    define(w, "t", "db", "pager", "db", ", match: '\"team\" == ''db'''");
    define(w, "t", "web", "pager", "web", ", match: '\"team\" == ''web'''");
    silence(w, SILENCE);
    raise_of_team(w, "db", KAP_LEVEL_WARNING);
    raise_of_team(w, "web", KAP_LEVEL_CRITICAL);
    advance(w, 10 * KAP_MINUTE);
    SENT(w, "db:WARNING web:CRITICAL");
}

WORLD_TEST(a_team_whose_group_joins_an_open_alert_in_a_silence_is_sent_it_afterwards)
{
    define(w, "t", "web", "pager", "web", ", match: '\"team\" == ''web'''");
    raise_of_team(w, "db", KAP_LEVEL_CRITICAL);
    silence(w, SILENCE);
    raise_of_team(w, "web", KAP_LEVEL_CRITICAL);
    raise_of_team(w, "db", KAP_LEVEL_OK);
    advance(w, 10 * KAP_MINUTE);
    SENT(w, "web:CRITICAL");
}

WORLD_TEST(a_pager_gets_the_level_of_the_row_if_a_lower_group_has_replaced_its_event)
{
    add_handler(w, "pager", "");
    w->is_stalled = true;
    raise_of_group(w, "host=a", KAP_LEVEL_CRITICAL);
    const struct notification replaced = w->last;
    raise_of_group(w, "host=b", KAP_LEVEL_WARNING);
    report(w, &replaced, KAP_RESULT_NONE);
    settle(w);
    SENT(w, "pager:CRITICAL pager:WARNING pager:CRITICAL");
}

WORLD_TEST(changed_tells_a_pager_of_the_row_and_not_of_the_latest_group)
{
    add_handler(w, "pager", ", match: 'changed() == TRUE'");
    raise_of_group(w, "host=a", KAP_LEVEL_CRITICAL);
    raise_of_group(w, "host=b", KAP_LEVEL_WARNING);
    raise_of_group(w, "host=a", KAP_LEVEL_WARNING);
    SENT(w, "pager:CRITICAL pager:WARNING");
    raise_of_group(w, "host=a", KAP_LEVEL_OK);
    raise_of_group(w, "host=b", KAP_LEVEL_OK);
    SENT(w, "pager:OK");
}

WORLD_TEST(an_end_that_does_not_match_needs_always_end)
{
    define(w, "t", "a", "pager", "plain", ", match: 'level() == CRITICAL'");
    define(w, "t", "b", "pager", "always", ", match: 'level() == CRITICAL', always-end: true");
    raise_level(w, KAP_LEVEL_WARNING);
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "plain:CRITICAL always:CRITICAL always:OK");
}

WORLD_TEST(a_fallback_gets_what_no_other_handler_matches_and_its_end)
{
    define(w, "t", "a", "chat", "team", ", match: 'level() == CRITICAL AND changed()'");
    define(w, "t", "b", "chat", "rest", ", fallback: true");
    define(w, "t", "c", "pager", "page", ", fallback: true, match: 'level() >= WARNING'");
    raise_level(w, KAP_LEVEL_CRITICAL);
    raise_level(w, KAP_LEVEL_CRITICAL);
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "team:CRITICAL");
    raise_level(w, KAP_LEVEL_INFO);
    raise_level(w, KAP_LEVEL_WARNING);
    raise_level(w, KAP_LEVEL_CRITICAL);
    change_leader(w);
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "rest:INFO rest:WARNING page:WARNING team:CRITICAL rest:OK page:OK");
}

WORLD_TEST(an_alert_that_no_handler_matches_is_unreached)
{
    raise_level(w, KAP_LEVEL_CRITICAL);
    UNREACHED(w, "");
    define(w, "t", "a", "chat", "team", ", match: '\"team\" =~ /db/'");
    UNREACHED(w, "no handler has matched the latest event of the open alert x in topic t");
    silence(w, SILENCE);
    UNREACHED(w, "");
    advance(w, 6 * KAP_MINUTE);
    raise_level(w, KAP_LEVEL_WARNING);
    UNREACHED(w, "no handler has matched the latest event of the open alert x in topic t");
    define(w, "t", "b", "chat", "later", ", match: 'level() == CRITICAL AND alertDuration() > 1h'");
    UNREACHED(w, "");
}

WORLD_TEST(a_false_match_is_a_filter_unless_a_tag_is_missing)
{
    const char *filtered = "the match of every handler is false for the open alert x in topic t";
    raise_level(w, KAP_LEVEL_CRITICAL);
    define(w, "t", "a", "chat", "team", ", match: '\"host\" =~ /^nowhere/'");
    UNREACHED(w, filtered);
    define(w, "t", "b", "chat", "guarded", ", match: 'isPresent(\"team\") AND \"team\" =~ /db/'");
    define(w, "t", "c", "chat", "decided", ", match: '\"host\" =~ /^nowhere/ AND \"team\" =~ /db/'");
    UNREACHED(w, filtered);
    raise_level(w, KAP_LEVEL_WARNING);
    UNREACHED(w, filtered);
    define(w, "t", "d", "chat", "lacking", ", match: 'level() == CRITICAL AND \"size\" > 3'");
    UNREACHED(w, "no handler has matched the latest event of the open alert x in topic t");
}

WORLD_TEST(no_recoveries_sends_no_end)
{
    add_handler(w, "pager", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    struct kap_event *ev = event_now(w, "t", "x", KAP_LEVEL_OK);
    ev->is_quiet = true;
    ev->recoverable = false;
    submit(w, ev);
    change_leader(w);
    SENT(w, "pager:CRITICAL");
}

WORLD_TEST(no_recoveries_sends_no_end_for_one_of_two_groups)
{
    add_handler(w, "log", "");
    raise_of_group(w, "host=a", KAP_LEVEL_CRITICAL);
    raise_of_group(w, "host=b", KAP_LEVEL_CRITICAL);
    struct kap_event *ev = event_now(w, "t", "x", KAP_LEVEL_OK);
    ev->group = KAP_STR("host=a");
    ev->is_quiet = true;
    ev->recoverable = false;
    submit(w, ev);
    advance(w, KAP_MINUTE);
    SENT(w, "log:CRITICAL log:CRITICAL");
}

WORLD_TEST(the_refused_recovery_of_one_group_does_not_hold_back_that_of_the_next)
{
    add_handler(w, "log", "");
    raise_of_group(w, "host=a", KAP_LEVEL_CRITICAL);
    raise_of_group(w, "host=b", KAP_LEVEL_CRITICAL);
    w->refusing = "log";
    raise_of_group(w, "host=a", KAP_LEVEL_OK);
    w->refusing = NULL;
    raise_of_group(w, "host=b", KAP_LEVEL_OK);
    SENT(w, "log:CRITICAL log:CRITICAL log:OK log:OK");
}

WORLD_TEST(a_handler_that_was_disabled_gets_what_a_silence_has_held_back)
{
    add_handler(w, "pager", "");
    struct kap_handler *pager = kap_topics_find_handler(leader(w), KAP_STR("t"), KAP_STR("pager"));
    silence(w, SILENCE);
    raise_level(w, KAP_LEVEL_CRITICAL);
    pager->disabled = true;
    advance(w, 6 * KAP_MINUTE);
    SENT(w, "");
    pager->disabled = false;
    advance(w, KAP_MINUTE);
    SENT(w, "pager:CRITICAL");
    kap_handler_unref(pager);
}

WORLD_TEST(a_handler_for_every_event_that_is_defined_again_waits_for_the_next_one)
{
    add_handler(w, "log", "");
    raise_level(w, KAP_LEVEL_WARNING);
    undefine(w, "t", "log");
    raise_level(w, KAP_LEVEL_CRITICAL);
    add_handler(w, "log", "");
    advance(w, KAP_MINUTE);
    SENT(w, "log:WARNING");
}

/* --- Holds --- */

WORLD_TEST(a_silence_holds_all_but_those_that_ignore_it)
{
    add_handler(w, "chat", "");
    add_handler(w, "log", ", ignore-silences: true");
    silence(w, SILENCE);
    raise_level(w, KAP_LEVEL_WARNING);
    raise_level(w, KAP_LEVEL_CRITICAL);
    advance(w, 5 * KAP_MINUTE - KAP_S);
    SENT(w, "log:WARNING log:CRITICAL");
    advance(w, 2 * KAP_S);
    SENT(w, "chat:CRITICAL");
    assert_int_equal(w->last.previous, KAP_LEVEL_OK);
}

WORLD_TEST(a_handler_waits_for_its_hours)
{
    add_handler(w, "chat", DAYTIME);
    raise_level(w, KAP_LEVEL_CRITICAL);
    jump(w, 7 * KAP_HOUR - 2 * KAP_MINUTE);
    advance(w, 2 * KAP_MINUTE - KAP_S);
    SENT(w, "");
    advance(w, KAP_S);
    SENT(w, "chat:CRITICAL");
}

WORLD_TEST(an_alert_that_outgrows_its_acknowledgement_waits_for_the_hours)
{
    add_handler(w, "chat", DAYTIME);
    raise_level(w, KAP_LEVEL_WARNING);
    acknowledge(w, row_of("t", "x"), "ann", (struct kap_silence_alert){ 0 });
    raise_level(w, KAP_LEVEL_CRITICAL);
    SENT(w, "");
    jump(w, 8 * KAP_HOUR);
    SENT(w, "chat:CRITICAL");
}

WORLD_TEST(an_acknowledgement_holds_one_occurrence_until_it_gets_worse)
{
    add_handler(w, "chat", "");
    raise_level(w, KAP_LEVEL_WARNING);
    acknowledge(w, row_of("t", "x"), "ann", (struct kap_silence_alert){ 0 });
    raise_level(w, KAP_LEVEL_WARNING);
    SENT(w, "chat:WARNING");
    raise_level(w, KAP_LEVEL_CRITICAL);
    raise_level(w, KAP_LEVEL_WARNING);
    SENT(w, "chat:CRITICAL chat:WARNING");
    acknowledge(w, row_of("t", "x"), "ann", (struct kap_silence_alert){ 0 });
    raise_level(w, KAP_LEVEL_WARNING);
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "chat:OK");
    w->now_ns -= KAP_MINUTE; /* the next leader's clock is behind */
    change_leader(w);
    raise_level(w, KAP_LEVEL_WARNING);
    SENT(w, "chat:WARNING");
}

/* --- New events --- */

WORLD_TEST(each_event_that_matches_is_sent)
{
    add_handler(w, "chat", ", match: 'changed() == TRUE'");
    add_handler(w, "log", "");
    raise_level(w, KAP_LEVEL_OK);
    raise_level(w, KAP_LEVEL_WARNING);
    raise_level(w, KAP_LEVEL_WARNING);
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "log:OK chat:WARNING log:WARNING log:WARNING chat:OK log:OK");
}

WORLD_TEST(the_end_of_a_missed_problem_is_not_sent)
{
    add_handler(w, "chat", DAYTIME);
    add_handler(w, "log", "");
    add_handler(w, "pager", "");
    silence(w, "{id: s, topic: t, levels: [CRITICAL], duration: 1h}");
    raise_level(w, KAP_LEVEL_CRITICAL);
    raise_level(w, KAP_LEVEL_OK);
    jump(w, 8 * KAP_HOUR);
    SENT(w, "");
}

/* --- Refusals --- */

WORLD_TEST(a_handler_that_refuses_is_tried_again_at_each_reminder)
{
    add_handler(w, "chat", ", repeat: 10m");
    w->refusing = "chat";
    raise_level(w, KAP_LEVEL_CRITICAL);
    advance(w, 9 * KAP_MINUTE);
    SENT(w, "chat:CRITICAL");
    w->is_stalled = true;
    advance(w, 2 * KAP_MINUTE);
    UNREACHED(w, "handler chat has refused the open alert x in topic t");
    w->is_stalled = false;
    settle(w);
    SENT(w, "chat:CRITICAL");
    w->refusing = NULL;
    change_leader(w);
    advance(w, 10 * KAP_MINUTE);
    SENT(w, "chat:CRITICAL");
    UNREACHED(w, "");
}

WORLD_TEST(a_refused_recovery_is_tried_again_for_an_hour)
{
    add_handler(w, "pager", ", repeat: 4h");
    raise_level(w, KAP_LEVEL_CRITICAL);
    w->refusing = "pager";
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "pager:CRITICAL pager:OK");
    advance(w, 31 * KAP_MINUTE);
    SENT(w, "pager:OK");
    advance(w, 5 * KAP_HOUR);
    SENT(w, "");
}

WORLD_TEST(a_handler_without_reminders_that_refuses_is_left_alone_until_it_is_changed)
{
    add_handler(w, "chat", "");
    w->refusing = "chat";
    raise_level(w, KAP_LEVEL_CRITICAL);
    w->refusing = NULL;
    jump(w, KAP_HOUR);
    change_leader(w);
    SENT(w, "chat:CRITICAL");
    UNREACHED(w, "handler chat has refused the open alert x in topic t");
    add_handler(w, "chat", "");
    SENT(w, "chat:CRITICAL");
    UNREACHED(w, "");
}

WORLD_TEST(a_refusal_counts_after_the_clock_was_set_back)
{
    add_handler(w, "chat", "");
    add_handler(w, "chat", "");
    jump(w, -KAP_MINUTE);
    w->refusing = "chat";
    raise_level(w, KAP_LEVEL_CRITICAL);
    SENT(w, "chat:CRITICAL chat:CRITICAL"); /* the second one, because the change may have come after the first */
}

WORLD_TEST(an_event_that_does_not_match_leaves_a_refused_alert_owed)
{
    add_handler(w, "chat", ", match: 'changed() == TRUE'");
    w->refusing = "chat";
    raise_level(w, KAP_LEVEL_CRITICAL);
    raise_level(w, KAP_LEVEL_CRITICAL);
    SENT(w, "chat:CRITICAL");
    w->refusing = NULL;
    add_handler(w, "chat", ", match: 'changed() == TRUE'");
    SENT(w, "chat:CRITICAL");
}

WORLD_TEST(a_refused_problem_has_no_end)
{
    add_handler(w, "chat", "");
    add_handler(w, "pager", "");
    w->refusing = "";
    raise_level(w, KAP_LEVEL_CRITICAL);
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "chat:CRITICAL pager:CRITICAL");
}

/* --- Catching up --- */

WORLD_TEST(a_new_handler_gets_open_alerts_unless_it_gets_each_event)
{
    raise_level(w, KAP_LEVEL_CRITICAL);
    add_handler(w, "log", "");
    add_handler(w, "chat", "");
    add_handler(w, "pager", ", match: 'changed() == TRUE'");
    define(w, "t", "other", "chat", "other", ", match: 'level() == WARNING'");
    SENT(w, "chat:CRITICAL pager:CRITICAL");
}

WORLD_TEST(a_handler_that_comes_back_gets_what_it_has_missed)
{
    add_handler(w, "chat", "");
    add_handler(w, "pager", "");
    raise_level(w, KAP_LEVEL_WARNING);
    undefine(w, "t", "chat");
    undefine(w, "t", "pager");
    raise_level(w, KAP_LEVEL_CRITICAL);
    add_handler(w, "chat", "");
    add_handler(w, "pager", "");
    SENT(w, "chat:WARNING pager:WARNING chat:CRITICAL pager:CRITICAL");
}

WORLD_TEST(a_handler_that_has_the_level_needs_no_catch_up)
{
    add_handler(w, "chat", "");
    raise_level(w, KAP_LEVEL_WARNING);
    silence(w, SILENCE);
    raise_level(w, KAP_LEVEL_CRITICAL);
    raise_level(w, KAP_LEVEL_WARNING);
    drop_silence(w, "s");
    SENT(w, "chat:WARNING");
}

WORLD_TEST(a_catch_up_that_the_next_leader_lacks_is_sent_again)
{
    raise_level(w, KAP_LEVEL_CRITICAL);
    w->is_stalled = true;
    add_handler(w, "chat", "");
    change_leader(w);
    SENT(w, "chat:CRITICAL");
    w->npending = 0;
    change_leader(w);
    SENT(w, "chat:CRITICAL");
}

WORLD_TEST(a_level_that_returns_after_a_skipped_one_is_sent_only_if_another_may_have_arrived)
{
    add_handler(w, "chat", ", match: 'level() != INFO'");
    raise_level(w, KAP_LEVEL_CRITICAL);
    SENT(w, "chat:CRITICAL");
    for (int has_lost_request = 0; has_lost_request <= 1; has_lost_request++) {
        w->is_stalled = true;
        if (has_lost_request)
            raise_level(w, KAP_LEVEL_WARNING);
        raise_level(w, KAP_LEVEL_INFO);
        w->npending = 0;
        w->is_stalled = false;
        change_leader(w);
        SENT(w, has_lost_request ? "chat:WARNING" : "");
        silence(w, SILENCE);
        raise_level(w, KAP_LEVEL_CRITICAL);
        drop_silence(w, "s");
        SENT(w, has_lost_request ? "chat:CRITICAL" : "");
    }
}

/* --- Repetitions --- */

WORLD_TEST(an_open_alert_is_repeated_from_the_latest_notification)
{
    add_handler(w, "chat", ", repeat: 10m");
    raise_level(w, KAP_LEVEL_WARNING);
    advance(w, 5 * KAP_MINUTE);
    raise_level(w, KAP_LEVEL_CRITICAL);
    const uint32_t tag = w->last.tag;
    restart(w, w->leader);
    advance(w, 10 * KAP_MINUTE - KAP_S);
    SENT(w, "chat:WARNING chat:CRITICAL");
    advance(w, KAP_S);
    SENT(w, "chat:CRITICAL");
    assert_int_not_equal(w->last.tag, tag);
    jump(w, 24 * KAP_HOUR);
    SENT(w, "chat:CRITICAL"); /* once */
    raise_level(w, KAP_LEVEL_OK);
    jump(w, KAP_HOUR);
    SENT(w, "chat:OK");
}

WORLD_TEST(a_repetition_stays_due_while_its_rule_is_not_evaluated)
{
    add_handler(w, "chat", ", repeat: 1h");
    struct kap_event *ev = event_now(w, "t", "x", KAP_LEVEL_CRITICAL);
    const struct kap_str task = kap_sym_str(kap_sym(ev->task));
    ev->from_labels = true;
    submit(w, ev);
    kap_evaluations_renew(task, -KAP_S);
    advance(w, 61 * KAP_MINUTE);
    SENT(w, "chat:CRITICAL");
    kap_evaluations_renew(task, KAP_HOUR);
    advance(w, 10 * KAP_S);
    SENT(w, "chat:CRITICAL");
    kap_evaluations_forget(task);
}

WORLD_TEST(repetitions_go_on_after_a_hold)
{
    add_handler(w, "chat", ", repeat: 10m");
    raise_level(w, KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "x"), "ann", (struct kap_silence_alert){ 0 });
    jump(w, KAP_HOUR);
    SENT(w, "chat:CRITICAL");
    drop_silence(w, "t-x");
    SENT(w, "chat:CRITICAL");
}

/* --- inhibition --- */

static struct kap_event *event_of_host(struct world *w, const char *topic, const char *host, enum kap_level level)
{
    struct kap_event *ev = event_now(w, topic, host, level);
    ev->group = kap_str(kap_arena_printf(ev->arena, "host=%s", host));
    kap_tags_unref(ev->tags);
    ev->tags = kap_tags_new(&(struct kap_tag){ kap_sym_c("host"), kap_str(host) }, 1);
    return ev;
}

static void raise_inhibitor(struct world *w, const char *task, const char *host, enum kap_level level)
{
    KAP_AUTO_BUF struct kap_buf inhibits = { 0 };
    struct kap_str tags[] = { KAP_STR("host") };
    struct kap_event *ev = event_of_host(w, task, host, level);
    ev->task = kap_str(task);
    kap_rule_add_inhibit(&inhibits, KAP_STR("cpu"), (struct kap_strings){ .v = tags, .n = 1 });
    ev->rule = kap_rule_intern(
        &(struct kap_alert_rule){ ev->task, ev->node, ev->run, ev->topic, .inhibits = kap_buf_str(&inhibits) });
    submit(w, ev);
}

static void raise_in_category(struct world *w, const char *category, const char *host, enum kap_level level)
{
    struct kap_event *ev = event_of_host(w, "t", host, level);
    ev->category = kap_str(category);
    submit(w, ev);
}

WORLD_TEST(an_inhibitor_holds_its_category_and_tags)
{
    add_handler(w, "log", ", ignore-silences: true");
    raise_inhibitor(w, "ping", "a", KAP_LEVEL_CRITICAL);
    raise_in_category(w, "cpu", "a", KAP_LEVEL_CRITICAL);
    SENT(w, "");
    const struct listed a = listed(follower(w), row_of("t", "a"));
    assert_int_equal(a.level, KAP_LEVEL_CRITICAL);
    assert_true(a.is_inhibited);
    raise_in_category(w, "cpu", "b", KAP_LEVEL_WARNING);
    raise_in_category(w, "disk", "a", KAP_LEVEL_INFO);
    SENT(w, "log:WARNING log:INFO");
}

WORLD_TEST(an_inhibited_alert_is_sent_when_its_last_inhibitor_ends)
{
    add_handler(w, "chat", "");
    raise_inhibitor(w, "ping", "a", KAP_LEVEL_CRITICAL);
    raise_inhibitor(w, "power", "a", KAP_LEVEL_WARNING);
    raise_in_category(w, "cpu", "a", KAP_LEVEL_CRITICAL);
    restart(w, w->leader);
    raise_inhibitor(w, "ping", "a", KAP_LEVEL_OK);
    change_leader(w);
    SENT(w, "");
    raise_inhibitor(w, "power", "a", KAP_LEVEL_OK);
    advance(w, 2 * KAP_INHIBITOR_WAIT_NS);
    SENT(w, "chat:CRITICAL");
    assert_false(listed(follower(w), row_of("t", "a")).is_inhibited);
}

WORLD_TEST(an_alert_that_ends_with_its_inhibitor_is_not_sent)
{
    add_handler(w, "chat", "");
    raise_inhibitor(w, "ping", "a", KAP_LEVEL_CRITICAL);
    raise_in_category(w, "cpu", "a", KAP_LEVEL_CRITICAL);
    raise_inhibitor(w, "ping", "a", KAP_LEVEL_OK);
    advance(w, KAP_INHIBITOR_WAIT_NS);
    raise_in_category(w, "cpu", "a", KAP_LEVEL_OK);
    advance(w, KAP_S);
    SENT(w, "");
}

WORLD_TEST(a_disabled_task_inhibits_nothing)
{
    w->graph = kap_graph_new(KAP_TASK_STREAM);
    w->task = (struct kap_task_facts){ KAP_TASK_RUNS, 7 };
    raise_inhibitor(w, "ping", "a", KAP_LEVEL_CRITICAL);
    raise_in_category(w, "cpu", "a", KAP_LEVEL_CRITICAL);
    w->task = (struct kap_task_facts){ KAP_TASK_IS_DISABLED };
    advance(w, 5 * KAP_S);
    assert_false(listed(leader(w), row_of("t", "a")).is_inhibited);
    w->task = (struct kap_task_facts){ KAP_TASK_RUNS, 8 };
    advance(w, 2 * KAP_S);
    assert_true(listed(leader(w), row_of("t", "a")).is_inhibited);
}

WORLD_TEST(a_restart_does_not_forget_that_a_pager_was_replaced_before_it_refused_the_recovery)
{
    add_handler(w, "pager", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    w->is_stalled = true;
    raise_level(w, KAP_LEVEL_OK);
    add_handler(w, "pager", "");
    restart(w, w->leader);
    w->is_stalled = false;
    w->refusing = "pager";
    settle(w);
    SENT(w, "pager:CRITICAL pager:OK pager:OK");
    change_leader(w);
    SENT(w, "");
}

WORLD_TEST(a_restart_does_not_forget_that_a_handler_was_replaced_before_its_refusal)
{
    w->is_stalled = true;
    add_handler(w, "pager", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    add_handler(w, "pager", "");
    restart(w, w->leader);
    w->is_stalled = false;
    w->refusing = "pager";
    settle(w);
    SENT(w, "pager:CRITICAL pager:CRITICAL");
    change_leader(w);
    SENT(w, "");
}

/* --- Many handlers --- */

/* Adds a handler for another host on all members. The world does not remember it, so it does not survive a restart. */
static void add_foreign_handler(struct world *w, const char *kind, int number)
{
    KAP_AUTO_FREE char *yaml = kap_asprintf(
        "{topic: t, id: other%d, kind: %s, options: {url: other}, match: 'level() > OK AND \"host\" == \'\'h%d\'\''}",
        number, kind, number);
    struct kap_handler_spec spec = spec_of(yaml);
    struct kap_error err;
    for (size_t i = 0; i < MEMBERS; i++)
        OK(kap_topics_put_handler(w->members[i], &spec, &err), &err);
    kap_handler_spec_done(&spec);
}

WORLD_TEST(handlers_for_other_alerts_do_not_displace_those_that_were_sent_the_alert)
{
    define(w, "t", "a", "pager", "pager", ", match: '\"host\" == \'\'a\'\''");
    define(w, "t", "b", "chat", "chat", "");
    for (int i = 0; i < 1100; i++)
        add_foreign_handler(w, "chat", i);
    raise_level(w, KAP_LEVEL_CRITICAL);
    SENT(w, "pager:CRITICAL chat:CRITICAL");
    change_leader(w);
    SENT(w, "");
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "pager:OK chat:OK");
}

WORLD_TEST(a_match_that_is_corrected_during_a_silence_gets_the_alert)
{
    define(w, "t", "a", "chat", "chat", "");
    define(w, "t", "b", "chat", "hook", ", deliver: all, match: '\"host\" == \'\'wrong\'\''");
    silence(w, SILENCE);
    raise_level(w, KAP_LEVEL_CRITICAL);
    define(w, "t", "b", "chat", "hook", ", deliver: all, match: '\"host\" == \'\'a\'\''");
    advance(w, 6 * KAP_MINUTE);
    SENT(w, "chat:CRITICAL hook:CRITICAL");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
