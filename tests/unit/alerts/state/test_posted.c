/* Open-ended alerts, the topics of schedules, and how the alert table tells an expired alert from a resolved one. */
#include "driver.h"

#include "alerts/state/events/identity.h"
#include "alerts/state/events/labels.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/posted.h"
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
    kap_command_close(KAP_STR("opsgenie:x"), &command);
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

int main(void)
{
    return run_all_tests(NULL, NULL);
}
