/* Open-ended alerts, the topics of schedules, and how the alert table tells an expired alert from a resolved one. */
#include "driver.h"

#include "alerts/state/events/identity.h"
#include "alerts/state/events/labels.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/posted.h"
#include "alerts/state/lifecycle/absence.h"
#include "alerts/state/lifecycle/evaluators.h"
#include "alerts/state/lifecycle/statements.h"
#include "base/encoding/json_member.h"

static struct kap_event *make_open_ended(const struct world *w, const char *topic, const char *key,
                                         enum kap_level level)
{
    return kap_open_ended_event_new(&(struct kap_open_ended_alert){ .origin = KAP_ORIGIN_OPSGENIE,
                                                                    .topic = kap_str(topic),
                                                                    .key = kap_str(key),
                                                                    .name = KAP_STR("Opsgenie"),
                                                                    .level = level,
                                                                    .time_ns = w->now_ns,
                                                                    .since_ns = w->now_ns,
                                                                    .summary = KAP_STR("The backup has failed") });
}

/* Posts the event, and releases it. */
static void post_event(struct world *w, struct kap_event *ev, int64_t ends_ns)
{
    struct kap_buf command = { 0 };
    kap_command_post(ev, 0, ends_ns, &command);
    kap_event_unref(ev);
    execute(w, &command);
}

static void create_alert(struct world *w, const char *topic, enum kap_level level)
{
    post_event(w, make_open_ended(w, topic, "x", level), KAP_NO_EXPIRY_NS);
}

static void close_alert(struct world *w)
{
    struct kap_buf command = { 0 };
    kap_command_close(&(struct kap_close){ KAP_STR("opsgenie:x"), w->now_ns }, &command);
    execute(w, &command);
}

/* Returns the event of an alert "DiskFull" in Alertmanager's format, which is resolved if `lasts_ns` is 0. */
static struct kap_event *make_expiring(const struct world *w, const char *topic, int64_t lasts_ns)
{
    json_auto_t *alert = json_object();
    struct kap_event *ev = kap_event_new();
    kap_json_set_time(alert, "endsAt", w->now_ns + lasts_ns);
    ev->topic = kap_str(topic);
    ev->task = ev->name = KAP_STR("DiskFull");
    ev->node = ev->run = KAP_STR(KAP_POSTED_RUN);
    ev->level = lasts_ns ? KAP_LEVEL_CRITICAL : KAP_LEVEL_OK;
    ev->time_ns = w->now_ns;
    ev->recoverable = true;
    kap_posted_event_set_labels(ev, NULL);
    kap_posted_event_set_fields(ev, alert);
    kap_labels_set_texts(ev);
    return ev;
}

static void post_expiring(struct world *w, int64_t lasts_ns)
{
    post_event(w, make_expiring(w, "t", lasts_ns), w->now_ns + lasts_ns);
}

/* Checks how the follower describes the row of this ID in the topic "t". */
static void check_state(const struct world *w, const char *id, const char *expected)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    struct kap_event *ev;
    assert_true(kap_topics_get_encoded_event(follower(w), KAP_STR("t"), kap_str(id), &encoded));
    assert_int_equal(kap_event_decode(kap_buf_str(&encoded), &ev, NULL), KAP_OK);
    assert_string_equal(kap_event_is_closed(ev) ? "Closed" : kap_event_describe_state(ev), expected);
    kap_event_unref(ev);
}

WORLD_TEST(an_open_ended_alert_outlasts_a_failover_and_a_restart_until_it_is_closed)
{
    add_handler(w, "log", "");
    create_alert(w, "t", KAP_LEVEL_CRITICAL);
    change_leader(w);
    jump(w, KAP_HOUR * 24 * 30);
    restart(w, 0);
    restart(w, 1);
    advance(w, KAP_HOUR);
    SENT(w, "log:CRITICAL");
    close_alert(w);
    close_alert(w);
    SENT(w, "log:OK");
    check_state(w, "opsgenie:x", "Resolved");
    create_alert(w, "t", KAP_LEVEL_CRITICAL);
    SENT(w, "log:CRITICAL");
}

static void add_topic_bit(void *bits, const struct kap_event *ev, bool is_own)
{
    *(int *)bits += 1 << (ev->topic.p[0] - 'a');
}

/* Returns a bit for each of the topics "a" to "d" in which the follower has an open alert of this name. */
static int find_topics_of_name(const struct world *w, const char *name)
{
    int bits = 0;
    kap_topics_visit_open_alerts(follower(w), KAP_STR("task"), kap_str(name), add_topic_bit, &bits);
    return bits;
}

WORLD_TEST(a_starting_rule_finds_the_open_alerts_of_its_name_while_others_come_and_go)
{
    const char *const topics[] = { "a", "b", "c", "d" };
    int open = 0;
    for (int step = 0; step < 15; step++) {
        const int i = step * (step / 4 + 1) % 4;
        const int64_t lasts_ns = open >> i & 1 ? 0 : 1000 * KAP_HOUR;
        post_event(w, make_expiring(w, topics[i], lasts_ns), w->now_ns + lasts_ns);
        open ^= 1 << i;
        jump(w, 2 * KAP_HOUR); /* The table frees the ended alert. */
        advance(w, KAP_S);
        assert_int_equal(find_topics_of_name(w, "DiskFull"), open);
        assert_int_equal(find_topics_of_name(w, "Disk"), 0);
    }
    restart(w, 1);
    assert_int_not_equal(open, 0);
    assert_int_equal(find_topics_of_name(w, "DiskFull"), open);
}

WORLD_TEST(a_repetition_notifies_only_if_its_level_is_higher)
{
    add_handler(w, "chat", "");
    create_alert(w, "t", KAP_LEVEL_WARNING);
    create_alert(w, "t", KAP_LEVEL_WARNING);
    acknowledge(w, row_of("t", "opsgenie:x"), "ann", (struct kap_silence_alert){ 0 });
    create_alert(w, "t", KAP_LEVEL_CRITICAL);
    create_alert(w, "t", KAP_LEVEL_INFO);
    advance(w, KAP_HOUR);
    SENT(w, "chat:WARNING chat:CRITICAL");
    check_state(w, "opsgenie:x", "CRITICAL");
}

WORLD_TEST(closing_ends_the_alert_in_all_its_topics_and_no_alert_of_a_task)
{
    create_alert(w, "t", KAP_LEVEL_CRITICAL);
    create_alert(w, "u", KAP_LEVEL_CRITICAL);
    submit(w, event_now(w, "v", "opsgenie:x", KAP_LEVEL_CRITICAL));
    close_alert(w);
    assert_int_equal(kap_topics_count_open_rows(follower(w)), 1);
    assert_int_equal(kap_topics_get_row_level(follower(w), row_of("v", "opsgenie:x")), KAP_LEVEL_CRITICAL);
}

WORLD_TEST(two_open_ended_alerts_are_never_of_one_rule)
{
    struct kap_event *first = make_open_ended(w, "t", "x", KAP_LEVEL_CRITICAL);
    struct kap_event *second = make_open_ended(w, "t", "y", KAP_LEVEL_CRITICAL);
    assert_false(kap_events_have_same_rule(first, second));
    kap_event_unref(first);
    kap_event_unref(second);
}

WORLD_TEST(an_expired_alert_differs_from_a_resolved_and_an_ended_one)
{
    struct kap_buf command = { 0 };
    post_expiring(w, KAP_MINUTE);
    advance(w, 30 * KAP_S);
    post_expiring(w, KAP_MINUTE);
    advance(w, 2 * KAP_MINUTE);
    check_state(w, "DiskFull", "No longer reported");
    post_expiring(w, KAP_MINUTE);
    post_expiring(w, 0);
    check_state(w, "DiskFull", "Resolved");
    post_expiring(w, KAP_MINUTE);
    kap_command_end(row_of("t", "DiskFull"), w->now_ns, KAP_STR("ann"), &command);
    execute(w, &command);
    check_state(w, "DiskFull", "Closed");
}

WORLD_TEST(a_published_copy_stays_open_as_long_as_its_posted_alert)
{
    define(w, "u", "chat", "chat", "chat", ", repeat: 1h");
    post_expiring(w, 2 * KAP_MINUTE);
    struct kap_event *copy = make_expiring(w, "u", 2 * KAP_MINUTE);
    copy->publish_count = 1;
    submit(w, copy);
    for (int i = 0; i < 20; i++) {
        advance(w, KAP_MINUTE);
        post_expiring(w, 2 * KAP_MINUTE);
        change_leader(w);
    }
    SENT(w, "chat:CRITICAL");
    advance(w, 10 * KAP_MINUTE);
    SENT(w, "chat:OK");
}

WORLD_TEST(a_published_copy_ends_with_its_posted_alert_although_the_recovery_is_not_published)
{
    define(w, "u", "chat", "chat", "chat", "");
    for (int episode = 0; episode < 2; episode++) {
        post_expiring(w, KAP_HOUR);
        struct kap_event *copy = make_expiring(w, "u", KAP_HOUR);
        copy->publish_count = 1;
        submit(w, copy);
        advance(w, episode ? KAP_MINUTE : 6 * KAP_MINUTE);
        SENT(w, "chat:CRITICAL");
        post_expiring(w, 0);
        advance(w, 11 * KAP_S);
        SENT(w, "chat:OK");
        advance(w, 20 * KAP_S);
    }
}

/* --- Other origins --- */

/* Posts an alert in Alertmanager's format with the ID of another alert. It is resolved if `lasts_ns` is 0. */
static void post_with_id(struct world *w, const char *id, int64_t lasts_ns)
{
    struct kap_event *ev = make_expiring(w, "t", lasts_ns);
    ev->id = kap_str(id);
    post_event(w, ev, w->now_ns + lasts_ns);
}

WORLD_TEST(a_post_changes_neither_an_open_ended_alert_nor_that_of_a_task)
{
    add_handler(w, "log", "");
    create_alert(w, "t", KAP_LEVEL_CRITICAL);
    post_with_id(w, "opsgenie:x", 0);
    post_with_id(w, "opsgenie:x", KAP_MINUTE);
    advance(w, KAP_HOUR);
    SENT(w, "log:CRITICAL");
    raise_level(w, KAP_LEVEL_CRITICAL);
    post_with_id(w, "x", KAP_HOUR);
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "log:CRITICAL log:OK");
    assert_int_equal(kap_topics_get_row_level(follower(w), row_of("t", "x")), KAP_LEVEL_OK);
}

WORLD_TEST(a_post_that_has_taken_the_id_of_an_open_ended_alert_does_not_swallow_it)
{
    add_handler(w, "log", "");
    post_with_id(w, "opsgenie:x", KAP_MINUTE);
    create_alert(w, "t", KAP_LEVEL_CRITICAL);
    advance(w, KAP_HOUR);
    SENT(w, "log:CRITICAL log:CRITICAL");
}

/* --- Absent members --- */

/* Posts the alert "DiskFull" as a member that receives it now would, whether or not its end has passed. */
static void post_with_end(struct world *w, int64_t ends_ns)
{
    struct kap_event *ev = make_expiring(w, "t", ends_ns - w->now_ns);
    ev->level = ends_ns > w->now_ns ? KAP_LEVEL_CRITICAL : KAP_LEVEL_OK;
    post_event(w, ev, ends_ns);
}

static void post_each_minute(struct world *w, int minutes)
{
    for (int i = 0; i < minutes; i++) {
        advance(w, KAP_MINUTE);
        post_expiring(w, 4 * KAP_MINUTE);
    }
}

/* Adds a handler, opens the alert "DiskFull", and begins the absence of a member. */
static void begin_absence_with_alert(struct world *w)
{
    add_handler(w, "log", "");
    post_expiring(w, 4 * KAP_MINUTE);
    SENT(w, "log:CRITICAL");
    kap_topics_note_absence(leader(w), 0);
}

static void end_absence(struct world *w)
{
    kap_topics_note_presence(leader(w));
    settle(w);
}

WORLD_TEST(an_alert_expires_only_when_its_sender_had_time_to_repeat_it_after_an_absence)
{
    begin_absence_with_alert(w);
    advance(w, 30 * KAP_MINUTE);
    end_absence(w);
    advance(w, 2 * KAP_MINUTE - KAP_S);
    SENT(w, "");
    advance(w, 2 * KAP_S);
    SENT(w, "log:OK");
}

WORLD_TEST(a_resolution_counts_at_once_during_an_absence_and_after_it)
{
    begin_absence_with_alert(w);
    post_each_minute(w, 5);
    post_expiring(w, 0);
    SENT(w, "log:OK");
    post_each_minute(w, 1);
    end_absence(w);
    post_expiring(w, 0);
    SENT(w, "log:CRITICAL log:OK");
}

WORLD_TEST(posts_that_have_waited_at_a_frozen_member_end_nothing)
{
    begin_absence_with_alert(w);
    post_each_minute(w, 6);
    advance(w, 10 * KAP_S);
    end_absence(w);
    post_with_end(w, w->now_ns - KAP_MINUTE);
    post_with_end(w, w->now_ns + KAP_S);
    post_with_end(w, w->now_ns - 5 * KAP_S);
    post_each_minute(w, 10);
    SENT(w, "");
}

WORLD_TEST(a_resolution_from_a_short_absence_counts_at_once)
{
    begin_absence_with_alert(w);
    advance(w, 20 * KAP_S);
    end_absence(w);
    post_with_end(w, w->now_ns - KAP_S);
    SENT(w, "log:OK");
}

WORLD_TEST(lapsed_posts_that_overtake_each_other_end_nothing)
{
    begin_absence_with_alert(w);
    advance(w, 10 * KAP_MINUTE);
    end_absence(w);
    post_with_end(w, w->now_ns - KAP_MINUTE);
    post_with_end(w, w->now_ns - 2 * KAP_MINUTE);
    post_each_minute(w, 10);
    SENT(w, "");
}

WORLD_TEST(a_member_that_reads_its_old_posts_before_it_has_joined_ends_nothing)
{
    begin_absence_with_alert(w);
    w->now_ns += 6 * KAP_MINUTE;
    post_with_end(w, w->now_ns - KAP_MINUTE);
    post_with_end(w, w->now_ns + 3 * KAP_MINUTE);
    post_with_end(w, w->now_ns - 30 * KAP_S);
    end_absence(w);
    post_each_minute(w, 10);
    SENT(w, "");
}

WORLD_TEST(a_resolution_that_has_waited_ends_even_an_alert_with_a_distant_end)
{
    begin_absence_with_alert(w);
    post_expiring(w, 1000 * KAP_HOUR);
    advance(w, 5 * KAP_MINUTE);
    end_absence(w);
    post_with_end(w, w->now_ns - KAP_MINUTE);
    advance(w, 2 * KAP_MINUTE);
    SENT(w, "log:OK");
}

WORLD_TEST(a_short_absence_delays_a_shortened_end_only_by_its_own_length)
{
    begin_absence_with_alert(w);
    advance(w, 2 * KAP_S);
    end_absence(w);
    post_expiring(w, 3 * KAP_S);
    advance(w, 4 * KAP_S);
    SENT(w, "");
    advance(w, 2 * KAP_S);
    SENT(w, "log:OK");
}

/* Posts the alert "DiskFull" with this start time, for four minutes. */
static void post_with_start(struct world *w, int64_t starts_ns)
{
    struct kap_buf command = { 0 };
    struct kap_event *ev = make_expiring(w, "t", 4 * KAP_MINUTE);
    kap_command_post(ev, starts_ns, w->now_ns + 4 * KAP_MINUTE, &command);
    kap_event_unref(ev);
    execute(w, &command);
}

WORLD_TEST(a_delayed_expiry_does_not_swallow_the_next_outage)
{
    const int64_t first_ns = w->now_ns - KAP_MINUTE;
    add_handler(w, "log", "");
    post_with_start(w, first_ns);
    acknowledge(w, row_of("t", "DiskFull"), "ann", (struct kap_silence_alert){ 0 });
    kap_topics_note_absence(leader(w), 0);
    advance(w, 10 * KAP_MINUTE);
    post_with_start(w, first_ns);
    advance(w, 10 * KAP_MINUTE);
    SENT(w, "log:CRITICAL");
    const int64_t second_ns = w->now_ns;
    for (int i = 0; i < 3; i++) {
        post_with_start(w, second_ns);
        advance(w, KAP_MINUTE);
    }
    SENT(w, "log:CRITICAL");
}

WORLD_TEST(a_sender_has_time_to_repeat_an_alert_that_expires_in_a_pause_of_the_server)
{
    add_handler(w, "log", "");
    for (int i = 0; i < 2; i++) {
        post_expiring(w, KAP_MINUTE);
        w->now_ns += 90 * KAP_S;
        kap_absence_note_pause(leader(w), w->now_ns - 90 * KAP_S, w->now_ns);
        advance(w, KAP_MINUTE - KAP_S);
    }
    SENT(w, "log:CRITICAL");
    advance(w, 2 * KAP_S);
    SENT(w, "log:OK");
}

/* A script reports each failure of a job with a single post, and the job fails every 15 minutes. */
static void check_single_posts_during_absence(struct world *w, bool has_start)
{
    add_handler(w, "log", "");
    kap_topics_note_absence(leader(w), 0);
    for (int i = 0; i < 3; i++) {
        post_with_start(w, has_start ? w->now_ns : 0);
        advance(w, KAP_MINUTE);
        SENT(w, "log:CRITICAL");
        acknowledge(w, row_of("t", "DiskFull"), "ann", (struct kap_silence_alert){ 0 });
        advance(w, 14 * KAP_MINUTE);
    }
}

WORLD_TEST(a_delayed_expiry_does_not_swallow_the_next_single_post)
{
    check_single_posts_during_absence(w, true);
}

WORLD_TEST(a_delayed_expiry_does_not_swallow_the_next_single_post_without_a_start)
{
    check_single_posts_during_absence(w, false);
}

WORLD_TEST(a_sender_that_repeats_without_a_start_reports_no_new_outage_during_an_absence)
{
    add_handler(w, "log", "");
    kap_topics_note_absence(leader(w), 0);
    post_with_start(w, 0);
    advance(w, KAP_MINUTE);
    post_with_start(w, 0);
    advance(w, 10 * KAP_MINUTE);
    post_with_start(w, 0);
    advance(w, KAP_MINUTE);
    SENT(w, "log:CRITICAL");
}

WORLD_TEST(a_sender_that_gives_each_post_a_new_start_reports_no_new_outage_after_an_absence)
{
    add_handler(w, "log", "");
    post_with_start(w, w->now_ns);
    advance(w, KAP_MINUTE);
    post_with_start(w, w->now_ns);
    kap_topics_note_absence(leader(w), 0);
    advance(w, 10 * KAP_MINUTE);
    post_with_start(w, w->now_ns);
    advance(w, KAP_MINUTE);
    SENT(w, "log:CRITICAL");
}

WORLD_TEST(an_open_ended_post_that_has_waited_does_not_undo_a_later_close)
{
    add_handler(w, "log", "");
    kap_topics_note_absence(leader(w), KAP_S);
    struct kap_event *waiting = make_open_ended(w, "t", "x", KAP_LEVEL_CRITICAL);
    create_alert(w, "t", KAP_LEVEL_CRITICAL);
    advance(w, KAP_MINUTE);
    close_alert(w);
    advance(w, KAP_MINUTE);
    struct kap_event *later = make_open_ended(w, "t", "x", KAP_LEVEL_CRITICAL);
    end_absence(w);
    post_event(w, waiting, KAP_NO_EXPIRY_NS);
    SENT(w, "log:CRITICAL log:OK");
    post_event(w, later, KAP_NO_EXPIRY_NS);
    SENT(w, "log:CRITICAL");
}

WORLD_TEST(a_close_that_has_waited_makes_a_later_post_a_new_alert)
{
    struct kap_buf waiting = { 0 };
    add_handler(w, "log", "");
    create_alert(w, "t", KAP_LEVEL_CRITICAL);
    acknowledge(w, row_of("t", "opsgenie:x"), "ann", (struct kap_silence_alert){ 0 });
    kap_topics_note_absence(leader(w), KAP_S);
    kap_command_close(&(struct kap_close){ KAP_STR("opsgenie:x"), w->now_ns }, &waiting);
    advance(w, KAP_MINUTE);
    create_alert(w, "t", KAP_LEVEL_CRITICAL);
    SENT(w, "log:CRITICAL");
    end_absence(w);
    kap_topics_execute(leader(w), kap_buf_str(&waiting));
    execute(w, &waiting);
    SENT(w, "log:CRITICAL");
    check_state(w, "opsgenie:x", "CRITICAL");
}

WORLD_TEST(a_close_ends_an_alert_that_only_the_absent_member_had)
{
    add_handler(w, "log", "");
    kap_topics_note_absence(leader(w), KAP_S);
    struct kap_event *theirs = make_open_ended(w, "t", "x", KAP_LEVEL_CRITICAL);
    advance(w, KAP_MINUTE);
    close_alert(w);
    submit(w, theirs);
    end_absence(w);
    SENT(w, "log:CRITICAL log:OK");
}

WORLD_TEST(a_server_that_starts_alone_waits_some_seconds_before_it_escalates_stored_alerts)
{
    add_handler(w, "oncall", "");
    create_alert(w, "t", KAP_LEVEL_CRITICAL);
    advance(w, 3 * KAP_MINUTE);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL");
    w->now_ns += STEP_NS;
    kap_topics_note_start(leader(w));
    kap_topics_note_absence(leader(w), 0);
    post_event(w, make_open_ended(w, "t", "new", KAP_LEVEL_CRITICAL), KAP_NO_EXPIRY_NS);
    advance(w, 19 * KAP_S);
    SENT(w, "ann/chat:CRITICAL");
    advance(w, 3 * KAP_S);
    SENT(w, "bob/chat:CRITICAL");
}

/* --- Requests that have waited in a socket --- */

/* Creates the open-ended alert at a member whose clock is `behind_ns` slow, with a request that has waited there. */
static void create_after_wait(struct world *w, int64_t waited_ns, int64_t behind_ns)
{
    struct kap_buf command = { 0 };
    w->now_ns -= waited_ns + behind_ns;
    struct kap_event *ev = make_open_ended(w, "t", "x", KAP_LEVEL_CRITICAL);
    w->now_ns += waited_ns + behind_ns;
    kap_command_waited_post(&(struct kap_post){ ev, 0, KAP_NO_EXPIRY_NS, waited_ns }, &command);
    kap_event_unref(ev);
    execute(w, &command);
}

static void close_after_wait(struct world *w, int64_t waited_ns)
{
    struct kap_buf command = { 0 };
    kap_command_close(&(struct kap_close){ KAP_STR("opsgenie:x"), w->now_ns - waited_ns, true }, &command);
    execute(w, &command);
}

WORLD_TEST(an_old_close_does_not_end_the_next_outage)
{
    add_handler(w, "log", "");
    create_alert(w, "t", KAP_LEVEL_CRITICAL);
    advance(w, 10 * KAP_S);
    close_after_wait(w, 20 * KAP_S);
    SENT(w, "log:CRITICAL");
    close_after_wait(w, 5 * KAP_S);
    SENT(w, "log:OK");
}

WORLD_TEST(a_post_that_has_waited_opens_the_alert_only_if_it_arrived_after_the_close)
{
    add_handler(w, "log", "");
    create_alert(w, "t", KAP_LEVEL_CRITICAL);
    advance(w, KAP_MINUTE);
    close_after_wait(w, 30 * KAP_S);
    create_after_wait(w, 40 * KAP_S, 0);
    SENT(w, "log:CRITICAL log:OK");
    create_after_wait(w, 20 * KAP_S, 0);
    SENT(w, "log:CRITICAL");
}

WORLD_TEST(a_slow_clock_of_the_receiving_member_loses_no_post)
{
    add_handler(w, "log", "");
    create_alert(w, "t", KAP_LEVEL_CRITICAL);
    close_alert(w);
    advance(w, 10 * KAP_S);
    create_after_wait(w, 5 * KAP_S, 40 * KAP_S);
    SENT(w, "log:CRITICAL log:OK log:CRITICAL");
}

WORLD_TEST(a_close_that_has_overtaken_the_first_post_ends_the_alert)
{
    add_handler(w, "log", "");
    close_alert(w);
    advance(w, 10 * KAP_S);
    create_after_wait(w, 20 * KAP_S, 0);
    SENT(w, "log:CRITICAL log:OK");
    create_after_wait(w, 5 * KAP_S, 0);
    SENT(w, "log:CRITICAL");
}

WORLD_TEST(an_old_resolution_without_a_start_does_not_end_the_next_outage)
{
    add_handler(w, "log", "");
    const int64_t ends_ns = w->now_ns;
    struct kap_event *waiting = make_expiring(w, "t", 0);
    advance(w, 10 * KAP_S);
    post_expiring(w, KAP_HOUR);
    post_event(w, waiting, ends_ns);
    SENT(w, "log:CRITICAL");
}

/* Posts "DiskFull" as it has arrived `waited_ns` ago. It is resolved if `lasts_ns` is 0. */
static void post_after_wait(struct world *w, int64_t starts_ns, int64_t lasts_ns, int64_t waited_ns)
{
    struct kap_buf command = { 0 };
    w->now_ns -= waited_ns;
    const struct kap_post post = { make_expiring(w, "t", lasts_ns), starts_ns, w->now_ns + lasts_ns, waited_ns };
    w->now_ns += waited_ns;
    kap_command_waited_post(&post, &command);
    kap_event_unref(post.ev);
    execute(w, &command);
}

static void check_overtaken_resolution(struct world *w, bool has_start)
{
    const int64_t first_ns = has_start ? w->now_ns : 0;
    add_handler(w, "log", "");
    post_after_wait(w, first_ns, KAP_HOUR, 0);
    acknowledge(w, row_of("t", "DiskFull"), "ann", (struct kap_silence_alert){ 0 });
    advance(w, KAP_MINUTE);
    post_after_wait(w, has_start ? w->now_ns : 0, KAP_HOUR, 0);
    SENT(w, "log:CRITICAL");
    post_after_wait(w, first_ns, 0, KAP_S);
    SENT(w, "log:CRITICAL");
    post_after_wait(w, first_ns, 0, KAP_S);
    advance(w, 10 * KAP_MINUTE);
    SENT(w, "");
}

WORLD_TEST(a_resolution_that_a_post_has_overtaken_makes_that_a_new_outage)
{
    check_overtaken_resolution(w, true);
}

WORLD_TEST(a_resolution_that_a_post_without_a_start_has_overtaken_makes_that_a_new_outage)
{
    check_overtaken_resolution(w, false);
}

WORLD_TEST(the_overtaken_resolution_of_one_of_two_senders_is_no_new_outage)
{
    const int64_t first_ns = w->now_ns;
    add_handler(w, "log", "");
    post_after_wait(w, first_ns, KAP_HOUR, 0);
    advance(w, KAP_MINUTE);
    post_after_wait(w, first_ns + KAP_S, KAP_HOUR, 0);
    post_after_wait(w, first_ns, 0, 10 * KAP_S);
    SENT(w, "log:CRITICAL");
}

WORLD_TEST(a_resolution_that_has_overtaken_the_first_post_ends_the_alert)
{
    add_handler(w, "log", "");
    post_expiring(w, 0);
    advance(w, 10 * KAP_S);
    post_after_wait(w, 0, KAP_HOUR, 20 * KAP_S);
    SENT(w, "log:CRITICAL log:OK");
    post_after_wait(w, 0, KAP_HOUR, 5 * KAP_S);
    SENT(w, "log:CRITICAL");
}

/* --- Wrong clocks --- */

/* Posts the alert "DiskFull" with the times of its sender. It is resolved if its end has passed by the world's clock. */
static void post_with_times(struct world *w, int64_t starts_ns, int64_t ends_ns)
{
    struct kap_buf command = { 0 };
    struct kap_event *ev = make_expiring(w, "t", ends_ns - w->now_ns);
    ev->level = ends_ns > w->now_ns ? KAP_LEVEL_CRITICAL : KAP_LEVEL_OK;
    kap_command_post(ev, starts_ns, ends_ns, &command);
    kap_event_unref(ev);
    execute(w, &command);
}

/* Posts each minute as a Prometheus does whose clock is right. */
static void repeat_with_right_clock(struct world *w, int minutes)
{
    for (int i = 0; i < minutes; i++) {
        advance(w, KAP_MINUTE);
        post_with_times(w, START_NS, world_mono_time(w) + 4 * KAP_MINUTE);
    }
}

WORLD_TEST(posts_that_seem_expired_keep_their_alert_open_until_one_brings_its_end_forward)
{
    add_handler(w, "log", "");
    repeat_with_right_clock(w, 1);
    step_clock(w, KAP_HOUR);
    repeat_with_right_clock(w, 10);
    change_leader(w);
    repeat_with_right_clock(w, 10);
    SENT(w, "log:CRITICAL");
    post_with_times(w, START_NS, world_mono_time(w));
    SENT(w, "log:OK");
}

WORLD_TEST(posts_that_seem_expired_and_overtake_each_other_end_no_alert)
{
    add_handler(w, "log", "");
    repeat_with_right_clock(w, 1);
    step_clock(w, KAP_HOUR);
    repeat_with_right_clock(w, 1);
    advance(w, KAP_S);
    post_with_times(w, START_NS, world_mono_time(w) + 4 * KAP_MINUTE - KAP_S - KAP_MS);
    SENT(w, "log:CRITICAL");
}

WORLD_TEST(a_post_that_has_expired_while_waiting_does_not_reopen_a_resolved_alert)
{
    add_handler(w, "log", "");
    post_expiring(w, KAP_MINUTE);
    const int64_t ends_ns = w->now_ns + KAP_MINUTE;
    struct kap_event *waiting = make_expiring(w, "t", KAP_MINUTE);
    advance(w, 10 * KAP_S);
    post_expiring(w, 0);
    advance(w, KAP_MINUTE);
    post_event(w, waiting, ends_ns);
    SENT(w, "log:CRITICAL log:OK");
}

WORLD_TEST(a_sender_whose_clock_was_corrected_too_can_resolve_its_alert)
{
    add_handler(w, "log", "");
    step_clock(w, KAP_HOUR);
    post_with_times(w, w->now_ns, w->now_ns + KAP_MINUTE);
    step_clock(w, -KAP_HOUR);
    advance(w, KAP_S);
    post_with_times(w, w->now_ns, w->now_ns);
    SENT(w, "log:CRITICAL log:OK");
}

WORLD_TEST(a_post_from_a_member_with_the_right_clock_ends_no_alert_at_a_leader_that_is_ahead)
{
    add_handler(w, "log", "");
    const int64_t starts_ns = w->now_ns;
    post_with_times(w, starts_ns, w->now_ns + 4 * KAP_MINUTE);
    advance(w, KAP_MINUTE);
    struct kap_buf command = { 0 };
    struct kap_event *ev = make_expiring(w, "t", 4 * KAP_MINUTE);
    kap_command_post(ev, starts_ns, w->now_ns + 4 * KAP_MINUTE, &command);
    kap_event_unref(ev);
    step_clock(w, KAP_HOUR);
    execute(w, &command);
    advance(w, KAP_MINUTE);
    SENT(w, "log:CRITICAL");
}

WORLD_TEST(a_new_alert_does_not_expire_at_once_at_a_leader_that_is_ahead)
{
    add_handler(w, "log", "");
    struct kap_buf command = { 0 };
    struct kap_event *ev = make_expiring(w, "t", 4 * KAP_MINUTE);
    kap_command_post(ev, w->now_ns, w->now_ns + 4 * KAP_MINUTE, &command);
    kap_event_unref(ev);
    step_clock(w, KAP_HOUR);
    execute(w, &command);
    advance(w, KAP_MINUTE);
    SENT(w, "log:CRITICAL");
    advance(w, KAP_MINUTE + KAP_S); /* Its sender has really stopped. */
    SENT(w, "log:OK");
}

WORLD_TEST(an_alert_expires_in_time_after_the_clock_was_corrected)
{
    add_handler(w, "log", "");
    repeat_with_right_clock(w, 1);
    step_clock(w, KAP_HOUR);
    post_with_times(w, START_NS, w->now_ns + KAP_HOUR);
    step_clock(w, -KAP_HOUR);
    repeat_with_right_clock(w, 1);
    advance(w, 4 * KAP_MINUTE - KAP_S);
    SENT(w, "log:CRITICAL");
    advance(w, 2 * KAP_S);
    SENT(w, "log:OK");
}

WORLD_TEST(a_single_post_keeps_its_end_over_a_step_and_its_correction)
{
    add_handler(w, "log", "");
    post_with_times(w, START_NS, w->now_ns + 30 * KAP_MINUTE);
    step_clock(w, KAP_HOUR);
    advance(w, KAP_MINUTE);
    step_clock(w, -KAP_HOUR);
    advance(w, 29 * KAP_MINUTE - KAP_S);
    SENT(w, "log:CRITICAL");
    advance(w, 2 * KAP_S);
    SENT(w, "log:OK");
}

WORLD_TEST(a_resolution_by_a_wrong_clock_does_not_outlive_its_correction)
{
    add_handler(w, "log", "");
    post_with_times(w, START_NS, w->now_ns + 30 * KAP_MINUTE);
    step_clock(w, KAP_HOUR);
    post_with_times(w, START_NS, world_mono_time(w) + 4 * KAP_MINUTE);
    step_clock(w, -KAP_HOUR);
    repeat_with_right_clock(w, 1);
    SENT(w, "log:CRITICAL log:OK log:CRITICAL");
}

WORLD_TEST(a_repeated_resolution_extends_its_alert_only_once)
{
    add_handler(w, "log", "");
    repeat_with_right_clock(w, 1);
    w->now_ns += 10 * KAP_MINUTE; /* The server is down. */
    const int64_t ends_ns = w->now_ns - KAP_MINUTE;
    for (int i = 0; i < 2; i++) {
        post_with_times(w, START_NS, ends_ns);
        advance(w, KAP_MINUTE);
    }
    SENT(w, "log:CRITICAL log:OK");
}

WORLD_TEST(a_prompt_resolution_counts_although_the_previous_end_has_passed)
{
    add_handler(w, "log", "");
    repeat_with_right_clock(w, 1);
    w->now_ns += 10 * KAP_MINUTE;
    post_with_times(w, START_NS, w->now_ns);
    SENT(w, "log:CRITICAL log:OK");
}

WORLD_TEST(a_start_after_the_stated_end_is_a_new_outage_however_the_senders_times_lag)
{
    add_handler(w, "log", "");
    post_with_times(w, START_NS, w->now_ns + KAP_HOUR);
    const int64_t ends_ns = w->now_ns - 30 * KAP_S;
    post_with_times(w, START_NS, ends_ns);
    post_with_times(w, ends_ns - KAP_S, w->now_ns + KAP_HOUR);
    SENT(w, "log:CRITICAL log:OK");
    post_with_times(w, ends_ns + KAP_S, w->now_ns + KAP_HOUR);
    SENT(w, "log:CRITICAL");
}

WORLD_TEST(steps_of_the_clock_neither_take_nor_delay_an_escalation_step)
{
    add_handler(w, "oncall", "");
    create_alert(w, "t", KAP_LEVEL_CRITICAL);
    advance(w, 3 * KAP_MINUTE);
    SENT(w, "ann/chat:CRITICAL ann/pager:CRITICAL");
    step_clock(w, KAP_HOUR);
    advance(w, 3 * KAP_MINUTE);
    step_clock(w, -KAP_HOUR);
    change_leader(w);
    advance(w, 4 * KAP_MINUTE - KAP_S);
    SENT(w, "");
    advance(w, 2 * KAP_S);
    SENT(w, "bob/chat:CRITICAL");
}

/* --- Merging the two sides of a partition --- */

/* Makes `w` and a second world, which gets the same time, the two sides of a partition. */
static struct world *copy_row_to_other_side(const struct world *w, struct kap_row_name row)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    struct world *other = world_new(NULL);
    other->now_ns = w->now_ns;
    assert_true(kap_topics_pack_row(leader(w), row, &packed));
    for (size_t i = 0; i < MEMBERS; i++)
        kap_topics_load_row(other->members[i], row, kap_buf_str(&packed), false);
    return other;
}

static int compare_with(const struct world *ours, const struct world *theirs, struct kap_row_name row)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    assert_true(kap_topics_pack_row(leader(theirs), row, &packed));
    return kap_statements_compare_rows(leader(ours), row, kap_buf_str(&packed));
}

/* Checks that the row of `winner` counts, whichever side merges it. */
static void check_winner(const struct world *winner, const struct world *loser, struct kap_row_name row)
{
    assert_true(compare_with(winner, loser, row) < 0);
    assert_true(compare_with(loser, winner, row) > 0);
}

WORLD_TEST(an_expiry_loses_against_a_post_that_the_other_side_has_received)
{
    const struct kap_row_name row = row_of("t", "DiskFull");
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    struct kap_event *expiry;
    post_expiring(w, 4 * KAP_MINUTE);
    struct world *unplugged = copy_row_to_other_side(w, row);
    advance(unplugged, 5 * KAP_MINUTE);
    assert_true(kap_topics_get_encoded_event(leader(unplugged), row.topic, row.id, &encoded));
    assert_int_equal(kap_event_decode(kap_buf_str(&encoded), &expiry, NULL), KAP_OK);
    assert_false(kap_statements_supersede(leader(w), expiry));
    post_each_minute(w, 2);
    check_winner(w, unplugged, row);
    assert_true(kap_statements_supersede(leader(w), expiry));
    assert_true(kap_statements_refute(leader(w), expiry));
    assert_false(kap_statements_refute(leader(unplugged), expiry));
    kap_event_unref(expiry);
    world_free(unplugged);
}

WORLD_TEST(the_later_of_a_close_and_a_repetition_wins_and_a_higher_level_stays)
{
    const struct kap_row_name row = row_of("t", "opsgenie:x");
    create_alert(w, "t", KAP_LEVEL_WARNING);
    struct world *other = copy_row_to_other_side(w, row);
    create_alert(other, "t", KAP_LEVEL_CRITICAL);
    advance(w, KAP_MINUTE);
    create_alert(w, "t", KAP_LEVEL_WARNING);
    check_winner(other, w, row);
    advance(other, 2 * KAP_MINUTE);
    close_alert(other);
    check_winner(other, w, row);
    advance(w, 2 * KAP_MINUTE);
    create_alert(w, "t", KAP_LEVEL_WARNING);
    check_winner(w, other, row);
    world_free(other);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
