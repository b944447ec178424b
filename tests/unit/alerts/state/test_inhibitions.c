/* Inhibition by labels for the alerts of tasks, and the syntax of its matchers. tests/e2e/test_convert.py compares posted alerts
 * with Alertmanager. */
#include "driver.h"
#include "seeded.h"

#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/no_data.h"
#include "alerts/state/lifecycle/posted.h"
#include "config/definitions/inhibitions.h"

#define BY_LEVEL "{source: severity=critical, target: severity=warning, equal: host}"

static void set_inhibition(struct world *w, const char *yaml)
{
    json_t *body = tree_of(yaml);
    struct kap_inhibition *in;
    struct kap_error err;
    for (size_t i = 0; i < MEMBERS; i++) {
        OK(kap_inhibition_read(KAP_STR("i"), body, &in, &err), &err);
        kap_topics_set_inhibition(w->members[i], KAP_STR("i"), in);
    }
    json_decref(body);
    advance(w, KAP_S);
}

static void raise_at_host(struct world *w, const char *topic, const char *id, const char *host, enum kap_level level)
{
    struct kap_event *ev = event_now(w, topic, id, level);
    kap_tags_unref(ev->tags);
    ev->tags = kap_tags_new(&(struct kap_tag){ kap_sym_c("host"), kap_str(host) }, 1);
    submit(w, ev);
}

WORLD_TEST(a_new_leader_sends_a_target_when_its_last_source_stops_matching)
{
    add_handler(w, "chat", "");
    raise_at_host(w, "u", "ping", "a", KAP_LEVEL_CRITICAL);
    set_inhibition(w, BY_LEVEL);
    raise_at_host(w, "u", "power", "a", KAP_LEVEL_CRITICAL);
    raise_at_host(w, "t", "cpu", "a", KAP_LEVEL_WARNING);
    change_leader(w);
    raise_at_host(w, "u", "ping", "a", KAP_LEVEL_INFO);
    advance(w, KAP_S);
    SENT(w, "");
    assert_true(listed(follower(w), row_of("t", "cpu")).is_inhibited);
    raise_at_host(w, "u", "power", "b", KAP_LEVEL_CRITICAL);
    advance(w, KAP_S);
    SENT(w, "chat:WARNING");
}

/* Returns whether a critical alert inhibits a warning that has the same origin and `alertname`, but another key. */
static bool inhibits_its_namesake(struct world *w, const char *origin, const char *alertname, const char *inhibition)
{
    struct kap_open_ended_alert alert = { .origin = origin,
                                          .topic = KAP_STR("u"),
                                          .key = kap_str(alertname),
                                          .name = kap_str(alertname),
                                          .level = KAP_LEVEL_CRITICAL };
    KAP_AUTO_FREE char *key = kap_asprintf("b%s", alertname), *id = kap_asprintf("%s:b%s", origin, alertname);
    set_inhibition(w, inhibition);
    post_open_ended(w, alert);
    alert.topic = KAP_STR("t");
    alert.key = kap_str(key);
    alert.level = KAP_LEVEL_WARNING;
    post_open_ended(w, alert);
    return listed(follower(w), row_of("t", id)).is_inhibited;
}

WORLD_TEST(an_alertname_is_equal_only_if_a_sender_gave_it_or_the_inhibition_asks_for_it)
{
    static const char usual[] = "{source: severity=critical, target: severity=warning, equal: [namespace, alertname]}";
    assert_false(inhibits_its_namesake(w, KAP_ORIGIN_OPSGENIE, "Opsgenie", usual));
    assert_false(inhibits_its_namesake(w, KAP_ORIGIN_PERSON, "RaisedByHand", usual));
    assert_true(inhibits_its_namesake(w, KAP_ORIGIN_OPSGENIE, "DiskFull", usual));
    assert_true(inhibits_its_namesake(
        w, KAP_ORIGIN_OPSGENIE, "Opsgenie",
        "{source: [severity=critical, alertname=Opsgenie], target: severity=warning, equal: alertname}"));
    assert_false(inhibits_its_namesake(
        w, KAP_ORIGIN_OPSGENIE, "Opsgenie",
        "{source: [severity=critical, 'alertname=~.+'], target: [severity=warning, alertname!=x], equal: alertname}"));
}

/* Raises a source whose data then stop, which its task notices after `limit_ns`. */
static void raise_silent_source(struct world *w, const char *id, int64_t limit_ns)
{
    struct kap_event *source = event_now(w, "u", id, KAP_LEVEL_CRITICAL);
    struct kap_buf command = { 0 };
    source->group = kap_str(id);
    submit(w, kap_event_ref(source));
    kap_command_no_data(
        &(struct kap_alert_lookup){ .task = source->task, .group = source->group, .rule = source->rule }, INT64_MAX,
        (uint32_t)(w->now_ns / KAP_S), &command);
    kap_event_unref(source);
    advance(w, limit_ns);
    execute(w, &command);
}

WORLD_TEST(sources_without_data_inhibit_only_for_an_hour)
{
    add_handler(w, "chat", "");
    set_inhibition(w, BY_LEVEL);
    raise_silent_source(w, "ping", 5 * KAP_MINUTE);
    raise_silent_source(w, "power", 5 * KAP_MINUTE);
    raise_at_host(w, "t", "cpu", "a", KAP_LEVEL_WARNING);
    advance(w, 54 * KAP_MINUTE);
    SENT(w, "");
    advance(w, 2 * KAP_MINUTE);
    SENT(w, "chat:WARNING");
}

WORLD_TEST(a_target_is_sent_when_only_a_source_without_data_remains)
{
    add_handler(w, "chat", "");
    set_inhibition(w, BY_LEVEL);
    raise_silent_source(w, "ping", 2 * KAP_HOUR);
    raise_at_host(w, "u", "power", "a", KAP_LEVEL_CRITICAL);
    raise_at_host(w, "t", "cpu", "a", KAP_LEVEL_WARNING);
    advance(w, KAP_MINUTE);
    SENT(w, "");
    raise_at_host(w, "u", "power", "a", KAP_LEVEL_OK);
    advance(w, KAP_S);
    SENT(w, "chat:WARNING");
}

WORLD_TEST(a_target_that_ends_with_its_source_is_not_sent)
{
    add_handler(w, "chat", "");
    set_inhibition(w, BY_LEVEL);
    raise_at_host(w, "u", "ping", "a", KAP_LEVEL_CRITICAL);
    raise_at_host(w, "t", "cpu", "a", KAP_LEVEL_WARNING);
    raise_at_host(w, "u", "ping", "a", KAP_LEVEL_OK);
    advance(w, KAP_INHIBITOR_WAIT_NS);
    raise_at_host(w, "t", "cpu", "a", KAP_LEVEL_OK);
    advance(w, KAP_S);
    SENT(w, "");
}

WORLD_TEST(a_held_end_is_sent_after_a_change_of_the_definition)
{
    add_handler(w, "chat", "");
    raise_at_host(w, "t", "cpu", "a", KAP_LEVEL_WARNING);
    raise_at_host(w, "u", "ping", "b", KAP_LEVEL_CRITICAL);
    set_inhibition(w, "{source: id=ping, target: []}");
    raise_at_host(w, "t", "cpu", "a", KAP_LEVEL_OK);
    advance(w, KAP_S);
    SENT(w, "chat:WARNING");
    set_inhibition(w, BY_LEVEL);
    SENT(w, "chat:OK");
}

WORLD_TEST(an_alert_in_two_topics_does_not_inhibit_itself)
{
    add_handler(w, "log", "");
    set_inhibition(w, BY_LEVEL);
    raise_at_host(w, "t", "cpu", "a", KAP_LEVEL_CRITICAL);
    raise_at_host(w, "u", "cpu", "a", KAP_LEVEL_CRITICAL);
    raise_at_host(w, "t", "cpu", "a", KAP_LEVEL_WARNING);
    SENT(w, "log:CRITICAL log:WARNING");
}

WORLD_TEST(a_source_of_a_disabled_task_inhibits_nothing)
{
    w->graph = kap_graph_new(KAP_TASK_STREAM);
    w->task = (struct kap_task_facts){ KAP_TASK_RUNS, 7 };
    set_inhibition(w, BY_LEVEL);
    raise_at_host(w, "u", "ping", "a", KAP_LEVEL_CRITICAL);
    raise_at_host(w, "t", "cpu", "a", KAP_LEVEL_WARNING);
    assert_true(listed(leader(w), row_of("t", "cpu")).is_inhibited);
    w->task = (struct kap_task_facts){ KAP_TASK_IS_DISABLED };
    advance(w, 5 * KAP_S);
    assert_false(listed(leader(w), row_of("t", "cpu")).is_inhibited);
}

static struct kap_str make_text(struct kap_random *r, size_t least, struct kap_arena *arena)
{
    const char *text = "";
    for (size_t n = least + kap_random_below(r, 5); n; n--)
        text = kap_arena_printf(arena, "%s%s", text,
                                ONE_OF(r, "a", "n", "ä", " ", "\\", "\"", ",", "{", "}", "=", "~", "!", "\n"));
    return kap_str(text);
}

static void check_round_trip(struct kap_random *r)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_matcher_list list = { 0 }, back = { 0 };
    struct kap_error err;
    for (int i = 0; i < 2; i++) {
        const struct kap_matcher m = { make_text(r, 1, arena), make_text(r, 0, arena), kap_random_below(r, 2) };
        OK(kap_matcher_list_add(&list, &m, false, arena, &err), &err);
    }
    json_t *texts = kap_matcher_list_to_json(&list);
    const char *both = kap_arena_printf(arena, "{ %s , %s }", json_string_value(json_array_get(texts, 0)),
                                        json_string_value(json_array_get(texts, 1)));
    json_decref(texts);
    OK(kap_matcher_list_parse(&back, kap_str(both), arena, &err), &err);
    assert_int_equal(back.n, 2);
    for (size_t i = 0; i < back.n; i++) {
        assert_string_equal(back.v[i].name.p, list.v[i].name.p);
        assert_string_equal(back.v[i].value.p, list.v[i].value.p);
        assert_true(back.v[i].is_equal == list.v[i].is_equal && !back.v[i].regex);
    }
}

TEST(written_matchers_are_read_back)
{
    for_seeds(2000, check_round_trip);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
