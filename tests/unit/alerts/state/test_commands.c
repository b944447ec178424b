/* Alerts that their nodes do not end: commands, and what has become of tasks. */
#include "driver.h"

#include "alerts/handlers/handlers.h"
#include "alerts/state/topics/topics_runs.h"
#include "lang/tick/tick.h"
#include "stream/nodes/nodes.h"

#define ALERT "|alert().id('x').topic('t').crit(lambda: \"v\" > 1)"
#define SCRIPT "stream|from().measurement('cpu')" ALERT
#define MESSAGE(w, text) STR_EQ(kap_buf_str(&(w)->message), (text))

static struct kap_graph *graph_of(const char *script)
{
    static const struct kap_registry registry = { .nodes = kap_node_types, .handlers = kap_handler_types };
    struct kap_tick_script *s;
    struct kap_graph *g;
    struct kap_error err;
    OK(kap_tick_parse(kap_str(script), &s, &err), &err);
    OK(kap_tick_eval(s, &(struct kap_tick_options){ .registry = &registry }, &g, NULL, NULL, &err), &err);
    kap_tick_script_free(s);
    return g;
}

/* Begins a run of the task t, and returns its group host=a at the last node. `has_handlers`: in its script. As in the server,
 * the table gets another graph than the one that runs. */
static struct kap_alert_lookup run_task(struct world *w, const char *script, bool has_handlers)
{
    struct kap_graph *running = graph_of(script);
    kap_graph_settle(running);
    kap_graph_unref(w->graph);
    w->graph = graph_of(script);
    w->task = (struct kap_task_facts){ KAP_TASK_RUNS, w->now_ns };
    const struct kap_graph_node *node = running->nodes[running->n - 1];
    KAP_AUTO_FREE char *run = kap_asprintf("%lld", (long long)w->now_ns), *own = kap_asprintf("main:t:%s", node->name);
    const struct kap_sym *text = kap_rule_intern(&(struct kap_alert_rule){
        KAP_STR("t"), kap_str(node->name), kap_str(run), kap_rule_get_topic(node), kap_rule_compute_hashes(node) });
    const struct kap_alert_rule rule = kap_rule_read(text);
    kap_graph_unref(running);
    return (struct kap_alert_lookup){ kap_sym_str(kap_sym_c(has_handlers ? own : "")),
                                      rule.topic,
                                      rule.task,
                                      rule.run,
                                      KAP_STR("host=a"),
                                      KAP_STR("x"),
                                      text };
}

static void raise_of(struct world *w, const struct kap_alert_lookup *who, enum kap_level level)
{
    const struct kap_str topics[] = { who->anonymous, who->named };
    for (size_t i = 0; i < KAP_COUNT(topics); i++) {
        if (topics[i].n == 0)
            continue;
        struct kap_event *ev = event_now(w, "", who->id.p, level);
        ev->topic = topics[i];
        ev->node = kap_rule_read(who->rule).node;
        ev->task = who->task;
        ev->run = who->run;
        ev->group = who->group;
        ev->rule = who->rule;
        submit(w, ev);
    }
}

/* As a node does with the first message of a group. Returns the level with which that begins. */
static enum kap_level begin_group(struct world *w, const struct kap_alert_lookup *who)
{
    struct kap_event_state state = { 0 };
    bool continues;
    (void)kap_topics_restore_group(follower(w), who, &state, &continues);
    for (int repeated = 0; continues && repeated < 2; repeated++) {
        struct kap_buf command = { 0 };
        kap_command_continue(who, &command);
        execute(w, &command);
    }
    return state.level;
}

static struct kap_alert_lookup open_alert(struct world *w)
{
    const struct kap_alert_lookup who = run_task(w, SCRIPT, false);
    add_handler(w, "pager", ", repeat: 1h");
    raise_of(w, &who, KAP_LEVEL_CRITICAL);
    advance(w, 2 * KAP_S);
    SENT(w, "pager:CRITICAL");
    return who;
}

/* --- tasks --- */

WORLD_TEST(alerts_of_a_deleted_task_end_after_five_minutes)
{
    (void)open_alert(w);
    w->task = (struct kap_task_facts){ KAP_TASK_IS_DELETED };
    advance(w, 5 * KAP_MINUTE - KAP_S);
    SENT(w, "");
    advance(w, 3 * KAP_S);
    SENT(w, "pager:OK");
    MESSAGE(w, "x: the task t was removed");
}

WORLD_TEST(a_task_that_is_defined_again_in_time_keeps_its_alerts)
{
    (void)open_alert(w);
    w->task = (struct kap_task_facts){ KAP_TASK_IS_DELETED };
    advance(w, 4 * KAP_MINUTE);
    const struct kap_alert_lookup who = run_task(w, SCRIPT, false);
    advance(w, 10 * KAP_MINUTE);
    assert_int_equal(begin_group(w, &who), KAP_LEVEL_CRITICAL);
    SENT(w, "");
}

#define OWN_TOPIC "main:t:alert2"

static bool has_own_row(struct kap_topics *ts)
{
    struct kap_event_state state;
    return kap_topics_get_state(ts, KAP_STR(OWN_TOPIC), KAP_STR("x"), &state, NULL);
}

/* Members learn of a deletion from the catalog, which is not in order with the log. Each letter is one step: the leader (L) or the
 * follower (F) learns of the deletion, or the log gets the task's last event (e). */
TEST(members_agree_on_the_rows_of_a_deleted_task_in_each_order)
{
    static const char *const orders[] = { "LeF", "FeL", "eLF", "eFL", "LFe", "FLe" };
    for (size_t i = 0; i < KAP_COUNT(orders); i++) {
        struct world *w = world_new(NULL);
        const struct kap_alert_lookup who = run_task(w, SCRIPT, true);
        const int64_t run_ns = w->task.run_ns;
        raise_of(w, &who, KAP_LEVEL_WARNING);
        for (const char *step = orders[i]; *step; step++) {
            if (*step == 'e')
                raise_of(w, &who, KAP_LEVEL_CRITICAL);
            else
                kap_topics_forget_task(*step == 'L' ? leader(w) : follower(w), who.task, run_ns);
            settle(w);
            assert_int_equal(has_own_row(leader(w)), *step == 'e');
            assert_int_equal(has_own_row(follower(w)), *step == 'e');
        }
        world_free(w);
    }
}

/* The deletion reaches the follower when a new task with this ID has replaced the row on the leader. */
WORLD_TEST(a_follower_keeps_the_rows_that_the_leader_keeps)
{
    const struct kap_alert_lookup who = run_task(w, SCRIPT, true);
    const int64_t run_ns = w->task.run_ns;
    raise_of(w, &who, KAP_LEVEL_CRITICAL);
    const struct kap_alert_lookup next = run_task(w, SCRIPT, true);
    struct kap_event *ev = event_now(w, OWN_TOPIC, "y", KAP_LEVEL_CRITICAL);
    ev->task = next.task;
    ev->run = next.run;
    ev->rule = next.rule;
    KAP_AUTO_BUF struct kap_buf packed = { 0 }, note = { 0 };
    struct kap_decision d = { .note = &note };
    note_row(w, row_of(OWN_TOPIC, "y"));
    kap_event_encode(ev, &packed);
    kap_topics_apply(leader(w), ev, w->now_ns, &d);
    kap_decision_done(&d);
    kap_event_unref(ev);
    kap_topics_forget_task(follower(w), who.task, run_ns);
    log_event(w, &packed, kap_buf_str(&note), true);
    settle(w);
    assert_true(has_own_row(follower(w)));
}

WORLD_TEST(the_rows_of_a_deleted_task_stay_until_its_pager_has_the_recovery)
{
    define(w, OWN_TOPIC, "h", "pager", "pager", "");
    const struct kap_alert_lookup who = run_task(w, SCRIPT, true);
    const int64_t run_ns = w->task.run_ns;
    raise_of(w, &who, KAP_LEVEL_CRITICAL);
    w->deleted = "t";
    for (size_t i = 0; i < MEMBERS; i++)
        kap_topics_forget_task(w->members[i], who.task, run_ns);
    advance(w, 5 * KAP_MINUTE + 10 * KAP_S);
    SENT(w, "pager:CRITICAL pager:OK");
    assert_true(has_own_row(leader(w)));
    advance(w, KAP_MINUTE);
    assert_false(has_own_row(leader(w)));
}

/* Each member counts the time since the deletion by itself. */
WORLD_TEST(a_follower_whose_timer_is_first_does_not_drop_the_rows_of_a_deleted_task_alone)
{
    const struct kap_alert_lookup who = run_task(w, SCRIPT, true);
    raise_of(w, &who, KAP_LEVEL_CRITICAL);
    w->deleted = "t";
    advance(w, 5 * KAP_MINUTE + 10 * KAP_S);
    assert_true(has_own_row(follower(w)));
    w->now_ns += KAP_MINUTE;
    (void)kap_topics_run(follower(w), false);
    check_same_rows(w, leader(w), follower(w));
    assert_false(has_own_row(leader(w)));
}

static void stop_persisting(struct world *w)
{
    w->is_volatile = true;
    for (size_t i = 0; i < MEMBERS; i++) {
        kap_topics_free(w->members[i]);
        w->members[i] = member_new(w, NULL);
    }
}

WORLD_TEST(rows_that_are_not_persisted_stay_when_a_replica_stops)
{
    stop_persisting(w);
    const struct kap_alert_lookup who = run_task(w, SCRIPT, true);
    raise_of(w, &who, KAP_LEVEL_CRITICAL);
    for (size_t i = 0; i < MEMBERS; i++) {
        kap_topics_close(w->members[i], who.anonymous);
        assert_false(kap_topics_forget_runs(w->members[i], who.anonymous, who.task, w->task.run_ns - 1));
        assert_true(has_own_row(w->members[i]));
    }
    check_same_rows(w, leader(w), follower(w));
}

WORLD_TEST(rows_that_are_not_persisted_go_with_their_run_on_all_members)
{
    stop_persisting(w);
    define(w, OWN_TOPIC, "h", "pager", "pager", ""); /* The recovery that it is owed does not keep the row. */
    const struct kap_alert_lookup who = run_task(w, SCRIPT, true);
    raise_of(w, &who, KAP_LEVEL_CRITICAL);
    assert_true(kap_topics_forget_runs(follower(w), who.anonymous, who.task, w->task.run_ns));
    assert_false(has_own_row(leader(w)));
    assert_false(has_own_row(follower(w)));
}

WORLD_TEST(a_late_command_keeps_the_rows_of_the_next_run)
{
    stop_persisting(w);
    KAP_AUTO_BUF struct kap_buf late = { 0 };
    kap_command_forget_task(KAP_STR("t"), w->now_ns, &late);
    advance(w, KAP_S);
    const struct kap_alert_lookup next = run_task(w, SCRIPT, true);
    raise_of(w, &next, KAP_LEVEL_CRITICAL);
    kap_topics_execute(leader(w), kap_buf_str(&late));
    assert_true(has_own_row(leader(w)));
    assert_true(has_own_row(follower(w)));
}

WORLD_TEST(persisted_rows_outlive_their_run)
{
    const struct kap_alert_lookup who = run_task(w, SCRIPT, true);
    raise_of(w, &who, KAP_LEVEL_CRITICAL);
    assert_false(kap_topics_forget_runs(follower(w), who.anonymous, who.task, w->task.run_ns));
    assert_true(has_own_row(leader(w)));
}

/* The task t becomes the task u. */
static struct kap_alert_lookup rename_task(struct world *w)
{
    struct kap_alert_lookup who = run_task(w, SCRIPT, false);
    struct kap_alert_rule rule = kap_rule_read(who.rule);
    who.task = rule.task = KAP_STR("u");
    who.rule = kap_rule_intern(&rule);
    w->deleted = "t";
    advance(w, 10 * KAP_S);
    return who;
}

WORLD_TEST(a_renamed_task_continues_its_alert_and_ends_it)
{
    add_handler(w, "log", "");
    const struct kap_alert_lookup before = run_task(w, SCRIPT, false);
    add_handler(w, "pager", "");
    raise_of(w, &before, KAP_LEVEL_CRITICAL);
    const struct kap_alert_lookup who = rename_task(w);
    raise_of(w, &who, KAP_LEVEL_CRITICAL);
    SENT(w, "log:CRITICAL pager:CRITICAL log:CRITICAL pager:CRITICAL");
    advance(w, KAP_MINUTE);
    raise_of(w, &who, KAP_LEVEL_OK);
    SENT(w, "log:OK pager:OK");
    assert_int_equal(listed(leader(w), row_of("t", "x")).level, KAP_LEVEL_OK);
    raise_of(w, &who, KAP_LEVEL_CRITICAL);
    advance(w, 10 * KAP_MINUTE);
    SENT(w, "log:CRITICAL pager:CRITICAL");
}

WORLD_TEST(alerts_of_a_disabled_task_stay_open_without_repetitions_and_steps)
{
    (void)open_alert(w);
    add_handler(w, "oncall", "");
    w->task = (struct kap_task_facts){ KAP_TASK_IS_DISABLED };
    advance(w, 5 * KAP_S);
    jump(w, 2 * KAP_HOUR);
    SENT(w, "ann/chat:CRITICAL");
    assert_int_equal(listed(leader(w), row_of("t", "x")).level, KAP_LEVEL_CRITICAL);
    (void)run_task(w, SCRIPT, false);
    advance(w, 2 * KAP_S);
    SENT(w, "pager:CRITICAL ann/pager:CRITICAL bob/chat:CRITICAL");
}

WORLD_TEST(a_new_threshold_ends_nothing)
{
    (void)open_alert(w);
    (void)run_task(w, SCRIPT ".warn(lambda: \"v\" > 0)", false);
    advance(w, 10 * KAP_MINUTE);
    SENT(w, "");
}

WORLD_TEST(an_alert_outlasts_a_new_selection_and_ends_five_minutes_after_its_node)
{
    (void)open_alert(w);
    (void)run_task(w, "stream|from().measurement('disk')" ALERT, false);
    advance(w, 10 * KAP_MINUTE);
    SENT(w, "");
    (void)run_task(w, "stream|from().measurement('disk')|log()", false);
    advance(w, 5 * KAP_MINUTE - KAP_S);
    SENT(w, "");
    advance(w, 3 * KAP_S);
    SENT(w, "pager:OK");
    MESSAGE(w, "x: the task t no longer has this alert");
}

WORLD_TEST(a_changed_barrier_ends_the_alert_of_a_group_that_stays_silent)
{
    (void)open_alert(w);
    (void)run_task(w, "stream|from().measurement('cpu')|barrier().idle(1m)" ALERT, false);
    advance(w, 10 * KAP_MINUTE);
    (void)run_task(w, "stream|from().measurement('cpu')|barrier().idle(1m).delete(TRUE)" ALERT, false);
    advance(w, 7 * KAP_MINUTE - KAP_S);
    SENT(w, "");
    advance(w, 3 * KAP_S);
    SENT(w, "pager:OK");
    MESSAGE(w, "x: the task t no longer has its group");
}

WORLD_TEST(a_group_that_the_new_rule_selects_keeps_its_alert)
{
    (void)open_alert(w);
    const struct kap_alert_lookup who = run_task(w, "stream|from()" ALERT, false);
    assert_int_equal(begin_group(w, &who), KAP_LEVEL_CRITICAL);
    advance(w, 10 * KAP_MINUTE);
    SENT(w, "");
}

WORLD_TEST(a_group_with_a_new_id_ends_its_alert_at_once)
{
    (void)open_alert(w);
    struct kap_alert_lookup who = run_task(w, SCRIPT ".id('y')", false);
    who.id = KAP_STR("y");
    assert_int_equal(begin_group(w, &who), KAP_LEVEL_OK);
    SENT(w, "pager:OK");
    MESSAGE(w, "x: its rule was changed");
}

WORLD_TEST(an_alert_moves_with_the_number_of_its_node)
{
    define(w, "main:t:alert2", "h", "pager", "pager", "");
    define(w, "main:t:alert3", "h", "pager", "pager", ", repeat: 1m");
    struct kap_alert_lookup who = run_task(w, "stream|from()|alert().id('x')", true);
    raise_of(w, &who, KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("main:t:alert2", "x"), "ann", (struct kap_silence_alert){ 0 });
    who = run_task(w, "stream|from()|default()|alert().id('x')", true);
    assert_int_equal(begin_group(w, &who), KAP_LEVEL_CRITICAL);
    assert_int_equal(listed(leader(w), row_of("main:t:alert2", "x")).level, KAP_LEVEL_OK);
    assert_int_equal(listed(leader(w), row_of("main:t:alert3", "x")).level, KAP_LEVEL_CRITICAL);
    advance(w, 10 * KAP_MINUTE);
    SENT(w, "pager:CRITICAL");
    raise_of(w, &who, KAP_LEVEL_OK);
    SENT(w, "pager:OK");
}

/* --- ends --- */

static void end_group(struct world *w, const struct kap_alert_lookup *who, int64_t last_ns)
{
    struct kap_buf command = { 0 };
    kap_command_end_group(who, last_ns, NULL, &command);
    execute(w, &command);
}

WORLD_TEST(a_deleted_group_ends_its_alert_unless_it_has_come_back)
{
    const struct kap_alert_lookup who = open_alert(w);
    const int64_t last_ns = w->now_ns;
    end_group(w, &who, last_ns);
    SENT(w, "pager:OK");
    MESSAGE(w, "x: its group was deleted");
    raise_of(w, &who, KAP_LEVEL_CRITICAL);
    end_group(w, &who, last_ns);
    SENT(w, "pager:CRITICAL");
}

WORLD_TEST(a_deleted_group_ends_the_alert_that_an_earlier_run_has_left)
{
    define(w, "main:t:alert2", "h", "pager", "pager", "");
    const struct kap_alert_lookup before = run_task(w, "stream|from()|alert().id('x')", true);
    raise_of(w, &before, KAP_LEVEL_CRITICAL);
    assert_int_equal(kap_topics_get_earlier_run_time(follower(w), &before), INT64_MIN);
    const struct kap_alert_lookup other = run_task(w, "stream|from()|alert().id('y')", true);
    assert_int_equal(kap_topics_get_earlier_run_time(follower(w), &other), INT64_MIN);
    const struct kap_alert_lookup who = run_task(w, "stream|from()|default()|alert().id('x')", true);
    end_group(w, &who, kap_topics_get_earlier_run_time(follower(w), &who));
    SENT(w, "pager:CRITICAL pager:OK");
    MESSAGE(w, "x: its group was deleted");
}

WORLD_TEST(a_deleted_group_leaves_an_id_open_that_it_shares)
{
    const struct kap_alert_lookup first = open_alert(w);
    struct kap_alert_lookup second = first;
    second.group = KAP_STR("host=b");
    raise_of(w, &second, KAP_LEVEL_WARNING);
    end_group(w, &first, w->now_ns);
    assert_int_equal(listed(leader(w), row_of("t", "x")).level, KAP_LEVEL_WARNING);
    SENT(w, "pager:WARNING");
    end_group(w, &second, w->now_ns);
    SENT(w, "pager:OK");
}

WORLD_TEST(a_pager_gets_the_level_that_is_left_although_its_match_has_skipped_it)
{
    const struct kap_alert_lookup first = open_alert(w);
    struct kap_alert_lookup second = first;
    second.group = KAP_STR("host=b");
    add_handler(w, "pager", ", match: 'changed() == TRUE'");
    raise_of(w, &second, KAP_LEVEL_WARNING);
    raise_of(w, &second, KAP_LEVEL_WARNING);
    SENT(w, "pager:WARNING");
    raise_of(w, &first, KAP_LEVEL_CRITICAL);
    silence(w, "{id: s, topic: t, duration: 1h}");
    raise_of(w, &second, KAP_LEVEL_WARNING);
    drop_silence(w, "s");
    raise_of(w, &second, KAP_LEVEL_WARNING);
    SENT(w, "pager:CRITICAL");
    raise_of(w, &first, KAP_LEVEL_OK);
    SENT(w, "pager:WARNING");
}

static void end_alert(struct world *w, int64_t seen_ns)
{
    struct kap_buf command = { 0 };
    kap_command_end(row_of("t", "x"), seen_ns, KAP_STR("ann"), &command);
    execute(w, &command);
}

WORLD_TEST(a_user_ends_one_occurrence_in_all_of_its_topics)
{
    const struct kap_alert_lookup who = run_task(w, SCRIPT, true);
    define(w, "main:t:alert2", "h", "log", "own", "");
    raise_of(w, &who, KAP_LEVEL_CRITICAL);
    const int64_t seen_ns = listed(leader(w), row_of("t", "x")).changed_ns;
    const uint32_t ends = *kap_topics_get_end_counter(follower(w));
    end_alert(w, seen_ns);
    SENT(w, "own:CRITICAL own:OK");
    MESSAGE(w, "x: ended by ann");
    assert_int_equal(listed(leader(w), row_of("t", "x")).level, KAP_LEVEL_OK);
    assert_int_not_equal(*kap_topics_get_end_counter(follower(w)), ends);
    raise_of(w, &who, KAP_LEVEL_CRITICAL);
    end_alert(w, seen_ns);
    SENT(w, "own:CRITICAL");
}

/* --- posted alerts --- */

static void arrive_late(struct world *w, const char *handler, enum kap_level level)
{
    struct kap_buf command = { 0 };
    struct kap_event *ev = event_now(w, "t", "x", level);
    kap_command_arrived_late(ev, kap_str(handler), &command);
    kap_event_unref(ev);
    execute(w, &command);
}

WORLD_TEST(the_present_level_follows_a_late_notification_of_a_former_leader)
{
    static const char *const kinds[] = { "pager", "chat", "log" };
    for (size_t i = 0; i < KAP_COUNT(kinds); i++)
        define(w, "t", kinds[i], kinds[i], kinds[i], "");
    raise_level(w, KAP_LEVEL_WARNING);
    SENT(w, "chat:WARNING log:WARNING pager:WARNING");
    for (size_t i = 0; i < KAP_COUNT(kinds); i++)
        arrive_late(w, kinds[i], KAP_LEVEL_WARNING);
    SENT(w, "");
    for (size_t i = 0; i < KAP_COUNT(kinds); i++)
        arrive_late(w, kinds[i], KAP_LEVEL_OK);
    SENT(w, "pager:WARNING chat:WARNING log:WARNING");
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "chat:OK log:OK pager:OK");
    for (size_t i = 0; i < KAP_COUNT(kinds); i++)
        arrive_late(w, kinds[i], KAP_LEVEL_CRITICAL);
    SENT(w, "pager:OK chat:OK log:OK");
}

/* `lasts_ns` 0: it has ended. */
static void post_from(struct world *w, const char *url, int64_t starts_ns, int64_t lasts_ns)
{
    struct kap_buf command = { 0 };
    struct kap_event *ev = event_now(w, "t", "x", lasts_ns ? KAP_LEVEL_CRITICAL : KAP_LEVEL_OK);
    ev->node = ev->run = KAP_STR(KAP_POSTED_RUN);
    ev->fields = KAP_ARENA_ARRAY(ev->arena, struct kap_field, 1);
    ev->fields[0] = (struct kap_field){ kap_sym_c("generatorURL"), kap_value_s(kap_str(url)) };
    ev->nfields = *url != '\0';
    kap_command_post(ev, starts_ns, w->now_ns + lasts_ns, &command);
    kap_event_unref(ev);
    execute(w, &command);
}

static void post(struct world *w, int64_t starts_ns, int64_t lasts_ns)
{
    post_from(w, "", starts_ns, lasts_ns);
}

WORLD_TEST(late_posts_of_resolved_episodes_open_nothing)
{
    add_handler(w, "log", "");
    const int64_t start_ns = w->now_ns;
    for (int64_t i = 0; i < 3; i++) {
        post(w, start_ns + i, 4 * KAP_MINUTE);
        post(w, start_ns + i, 0);
        SENT(w, "log:CRITICAL log:OK");
    }
    advance(w, KAP_MINUTE);
    change_leader(w);
    for (int64_t i = 0; i < 3; i++)
        post(w, start_ns + i, 3 * KAP_MINUTE);
    SENT(w, "");
    post(w, w->now_ns, 4 * KAP_MINUTE);
    post(w, start_ns, 0);
    post(w, start_ns + 1, 3 * KAP_MINUTE);
    SENT(w, "log:CRITICAL");
    post(w, w->now_ns, 0);
    SENT(w, "log:OK");
    advance(w, 5 * KAP_MINUTE);
    post(w, start_ns, 4 * KAP_MINUTE); /* No post waits this long, so its sender has the problem now. */
    SENT(w, "log:CRITICAL");
}

WORLD_TEST(an_episode_that_has_only_expired_may_return)
{
    add_handler(w, "log", "");
    const int64_t start_ns = w->now_ns;
    post(w, start_ns, KAP_MINUTE);
    advance(w, KAP_MINUTE + KAP_S);
    post(w, start_ns, KAP_MINUTE);
    SENT(w, "log:CRITICAL log:OK log:CRITICAL");
}

WORLD_TEST(a_later_start_of_a_sender_replaces_its_earlier_one)
{
    add_handler(w, "log", "");
    post_from(w, "http://a", START_NS - 3, KAP_HOUR);
    post_from(w, "http://b", START_NS - 2, KAP_HOUR);
    change_leader(w);
    post_from(w, "http://a", START_NS - 1, KAP_HOUR);
    post_from(w, "http://a", START_NS - 1, 0);
    SENT(w, "log:CRITICAL");
    post_from(w, "http://b", START_NS - 2, 0);
    SENT(w, "log:OK");
}

WORLD_TEST(a_posted_alert_ends_unless_it_is_repeated)
{
    add_handler(w, "log", "");
    post(w, START_NS, 4 * KAP_MINUTE);
    advance(w, 3 * KAP_MINUTE);
    post(w, START_NS, 4 * KAP_MINUTE);
    change_leader(w);
    advance(w, 4 * KAP_MINUTE - KAP_S);
    SENT(w, "log:CRITICAL");
    advance(w, KAP_S);
    SENT(w, "log:OK");
}

WORLD_TEST(a_posted_alert_is_open_while_one_of_its_senders_says_so)
{
    add_handler(w, "log", "");
    post(w, START_NS, KAP_HOUR);
    post(w, START_NS + 1, KAP_HOUR);
    post(w, START_NS, 0);
    post(w, START_NS, 0);
    SENT(w, "log:CRITICAL");
    post(w, START_NS + 1, 0);
    post(w, START_NS + 1, 0);
    SENT(w, "log:OK");
}

WORLD_TEST(a_sender_has_time_to_repeat_its_alerts_after_a_start)
{
    add_handler(w, "log", "");
    post(w, START_NS, KAP_MINUTE);
    w->now_ns += KAP_HOUR;
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    assert_true(kap_topics_pack_row(leader(w), row_of("t", "x"), &packed));
    for (size_t i = 0; i < MEMBERS; i++)
        kap_topics_load_row(w->members[i], row_of("t", "x"), kap_buf_str(&packed), true);
    advance(w, 2 * KAP_MINUTE - KAP_S);
    SENT(w, "log:CRITICAL");
    advance(w, 2 * KAP_S);
    SENT(w, "log:OK");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
