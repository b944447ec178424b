/* The origin, rule, subject and name of alerts. tests/e2e/identity has an alert of each source in a running server. */
#include "test.h"

#include "alerts/state/events/identity.h"
#include "alerts/state/events/labels.h"
#include "alerts/state/events/posted_event.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

/* Returns a new JSON object for a text such as "host=a path=/var". */
static json_t *parse_labels(const char *text)
{
    json_t *labels = json_object();
    KAP_AUTO_FREE char *copy = kap_strdup(text);
    for (char *rest = copy, *pair; (pair = strsep(&rest, " ")) && *pair;) {
        const char *name = strsep(&pair, "=");
        json_object_set_new(labels, name, json_string(pair));
    }
    return labels;
}

static struct kap_event *make_posted(const char *topic, const char *alertname, const char *label_text)
{
    json_auto_t *labels = parse_labels(label_text);
    struct kap_event *ev = kap_event_new();
    ev->topic = kap_str(topic);
    ev->task = ev->name = kap_str(alertname);
    ev->node = ev->run = KAP_STR(KAP_POSTED_RUN);
    kap_posted_event_set_labels(ev, labels);
    return ev;
}

static struct kap_event *make_open_ended(const char *origin, const char *key, const char *alertname,
                                         const char *message, const char *label_text)
{
    json_auto_t *labels = parse_labels(label_text);
    return kap_open_ended_event_new(&(struct kap_open_ended_alert){ .origin = origin,
                                                                    .topic = KAP_STR("t"),
                                                                    .key = kap_str(key),
                                                                    .name = kap_str(alertname),
                                                                    .level = KAP_LEVEL_CRITICAL,
                                                                    .summary = kap_str(message),
                                                                    .labels = labels });
}

/* Checks the name of an alert, and releases its event. */
static void check_name(struct kap_event *ev, const char *wanted)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    kap_identity_write_name(ev, &name);
    assert_string_equal(kap_buf_str(&name).p, wanted);
    kap_event_unref(ev);
}

TEST(a_sender_cannot_choose_its_origin)
{
    static const char *const names[] = { "page:5f0c2a9e", "opsgenie:backup", "heartbeat:backup" };
    for (size_t i = 0; i < KAP_COUNT(names); i++) {
        struct kap_event *ev = make_posted("t", names[i], "");
        assert_int_equal(kap_identity_get_origin(ev), KAP_FROM_PROMETHEUS);
        ev->run = KAP_STR("");
        assert_int_equal(kap_identity_get_origin(ev), KAP_FROM_PROMETHEUS);
        kap_event_unref(ev);
    }
}

TEST(the_origin_of_a_past_alert_is_known_without_its_run)
{
    static const char *const origins[] = { KAP_ORIGIN_OPSGENIE, KAP_ORIGIN_HEARTBEAT, KAP_ORIGIN_PERSON };
    for (size_t i = 0; i < KAP_COUNT(origins); i++) {
        struct kap_event *ev = make_open_ended(origins[i], "a:b", "Name", "It fails", "");
        assert_string_equal(kap_origin_get_name(kap_identity_get_origin(ev)), origins[i]);
        ev->run = KAP_STR("");
        assert_string_equal(kap_origin_get_name(kap_identity_get_origin(ev)), origins[i]);
        kap_event_unref(ev);
    }
}

TEST(only_a_name_that_a_sender_gave_is_a_common_rule)
{
    static const struct {
        const char *origin, *alertname;
        bool is_rule;
    } cases[] = { { KAP_ORIGIN_OPSGENIE, "Opsgenie", false },
                  { KAP_ORIGIN_OPSGENIE, "DiskFull", true },
                  { KAP_ORIGIN_HEARTBEAT, "HeartbeatOverdue", false },
                  { KAP_ORIGIN_PERSON, "RaisedByHand", false } };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_event *a = make_open_ended(cases[i].origin, "a", cases[i].alertname, "It fails", "");
        struct kap_event *b = make_open_ended(cases[i].origin, "b", cases[i].alertname, "It fails", "");
        assert_int_equal(kap_events_have_same_rule(a, b), cases[i].is_rule);
        assert_int_equal(kap_identity_get_rule(a).n > 0, cases[i].is_rule);
        assert_true(kap_events_have_same_rule(a, a));
        kap_event_unref(a);
        kap_event_unref(b);
    }
}

TEST(a_fingerprint_differs_from_alertmanagers_only_where_labels_do_not_identify_an_alert)
{
    const struct kap_tags *labels = kap_tags_new(&(struct kap_tag){ kap_sym_c("alertname"), KAP_STR("Down") }, 1);
    const uint64_t plain = kap_labels_get_fingerprint(labels);
    assert_true(kap_identity_make_fingerprint(KAP_STR("Down"), labels) == plain);
    assert_true(kap_identity_make_fingerprint(KAP_STR("heartbeat:a"), labels) == plain);
    assert_true(kap_identity_make_fingerprint(KAP_STR("opsgenie:a"), labels) !=
                kap_identity_make_fingerprint(KAP_STR("opsgenie:b"), labels));
    assert_true(kap_identity_make_fingerprint(KAP_STR("page:a"), labels) !=
                kap_identity_make_fingerprint(KAP_STR("page:b"), labels));
    kap_tags_unref(labels);
}

TEST(the_subject_is_the_first_listed_tag_that_is_not_misleading)
{
    static const char *const cases[][2] = {
        { "host=db1 instance=10.0.0.1:9273 node=n1", "Down on db1" },
        { "host.name=db1 instance=collector:8889", "Down on db1" },
        { "agent_host=switch1 host=poller", "Down on switch1" },
        { "cluster=prod device=/dev/sda1 instance=web-3:9100", "Down on web-3:9100" },
        { "instance=10.1.0.4:8080 job=kube-state-metrics node=n1 pod=api-1", "Down on api-1" },
        { "instance=10.1.0.4:8080 node=n1 pod=kube-state-metrics-5", "Down on n1" },
        { "instance=web-3:9100 job=node-exporter pod=node-exporter-x", "Down on web-3:9100" },
        { "deployment=cart instance=10.1.0.4:8080 namespace=shop", "Down on cart" },
        { "deployment=prod instance=web-3:9100", "Down on web-3:9100" },
        { "cluster=prod queue=orders severity=page", "Down (prod, orders)" },
        { "severity=page", "Down" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++)
        check_name(make_posted("t", "Down", cases[i][0]), cases[i][1]);
    check_name(make_posted("kapacitor", "TaskFails", "severity=critical task=cpu"), "TaskFails on cpu");
}

TEST(a_configured_list_replaces_the_default)
{
    struct kap_str tags[] = { KAP_STR("deployment"), KAP_STR("device") };
    kap_identity_set_subject_tags((struct kap_strings){ tags, KAP_COUNT(tags) });
    check_name(make_posted("t", "Down", "device=r1 host=poller"), "Down on r1");
    check_name(make_posted("t", "Down", "deployment=cf device=r1"), "Down on cf");
    check_name(make_posted("t", "Down", "host=a"), "Down (a)");
    kap_identity_set_subject_tags((struct kap_strings){ 0 });
}

TEST(an_open_ended_alert_is_named_by_its_first_line_even_after_its_end)
{
    struct kap_event *ev = make_open_ended(KAP_ORIGIN_OPSGENIE, "k", "Opsgenie", "Disk full\r\nsince noon", "host=db1");
    ev->message = KAP_STR("opsgenie:k: ended by ann");
    check_name(ev, "Disk full (db1)");
    check_name(make_open_ended(KAP_ORIGIN_PERSON, "k", "RaisedByHand", "db1 is slow", "host=db1"), "db1 is slow");
}

TEST(a_name_is_short_and_keeps_its_subject)
{
    KAP_AUTO_FREE char *message = kap_asprintf("%0200d db1", 0), *name = kap_asprintf("%0130d... (db1)", 0);
    KAP_AUTO_FREE char *label = kap_asprintf("query=%0200d", 0), *labelled = kap_asprintf("Slow (%060d...)", 0);
    check_name(make_open_ended(KAP_ORIGIN_OPSGENIE, "k", "Opsgenie", message, "host=db1"), name);
    check_name(make_posted("t", "Slow", label), labelled);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
