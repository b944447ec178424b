#include "soak.h"
#include "bytes.h"
#include "sample.h"

#include "alerts/state/topics/topics.h"
#include "base/daemon/problems.h"
#include "base/encoding/yaml.h"
#include "base/numbers/random.h"
#include "base/time/duration.h"
#include "test.h"

#include <stdarg.h>
#include <time.h>

/* An external kind, and an internal one that counts events. */

struct options {
    struct kap_str url;
};

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct options, url, "url", "url", "Where to."),
    { .kind = KAP_PROP_END },
};

static void init(void *options)
{
    ((struct options *)options)->url = KAP_STR("");
}

static enum kap_status check(const void *options, const struct kap_handler_env *env, struct kap_error *err)
{
    if (kap_str_is(((const struct options *)options)->url, "bad"))
        return kap_fail(err, KAP_EINVAL, "url is bad");
    return KAP_OK;
}

static enum kap_verdict send(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                             struct kap_error *err)
{
    return KAP_SENT;
}

static int64_t collected_at, ticked_at;
static int collections;

static int64_t collect(const void *options, void *state, const struct kap_handler_env *env, struct kap_event *ev,
                       int64_t now_ns)
{
    collected_at = now_ns;
    collections++;
    return now_ns + 10;
}

static int64_t tick(const void *options, void *state, const struct kap_handler_env *env, int64_t now_ns)
{
    ticked_at = now_ns;
    return 0;
}

static const struct kap_handler_type out_type = {
    .kind = "out",
    .options_size = sizeof(struct options),
    .init = init,
    .props = props,
    .check = check,
    .send = send,
};
static const struct kap_handler_type in_type = {
    .kind = "in",
    .options_size = sizeof(struct options),
    .init = init,
    .props = props,
    .internal = true,
    .collect = collect,
    .tick = tick,
};
static const struct kap_handler_type *const types[] = { &out_type, &in_type, NULL };

static int64_t wall_ns = 1000 * KAP_HOUR;

static int64_t wall(void *ctx)
{
    return wall_ns;
}
static const struct kap_clock test_clock = { .wall_ns = wall, .mono_ns = wall };

static struct kap_topics *open_topics(bool persist)
{
    const struct kap_topics_options opts = { .types = types, .persist = persist, .clock = &test_clock };
    return kap_topics_new(&opts);
}

static struct kap_handler_spec spec_of(const char *json)
{
    json_t *tree;
    struct kap_handler_spec s;
    struct kap_error err;
    assert_int_equal(kap_yaml_read(kap_str(json), NULL, &tree, &err), KAP_OK);
    assert_int_equal(kap_handler_spec_read(tree, NULL, &s, &err), KAP_OK);
    json_decref(tree);
    return s;
}

static void put(struct kap_topics *ts, const char *json)
{
    struct kap_handler_spec s = spec_of(json);
    struct kap_error err;
    if (kap_topics_put_handler(ts, &s, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    kap_handler_spec_done(&s);
}

static void refuse(struct kap_topics *ts, const char *json, const char *message)
{
    struct kap_handler_spec s = spec_of(json);
    struct kap_error err;
    assert_int_not_equal(kap_topics_check_handler(ts, &s, true, &err), KAP_OK);
    assert_string_equal(err.msg, message);
    kap_handler_spec_done(&s);
}

/* The IDs that match, joined by spaces; the level before in *previous. */
static const char *apply(struct kap_topics *ts, const char *topic, const char *id, enum kap_level level,
                         enum kap_level *previous)
{
    static char text[256];
    static struct kap_decision m;
    struct kap_event *ev = sample_event(topic, id, level);
    kap_topics_apply(ts, ev, 100, &m);
    text[0] = '\0';
    size_t at = 0;
    for (size_t i = 0; i < m.n; i++)
        at += (size_t)snprintf(text + at, sizeof text - at, "%s%.*s", i ? " " : "", KAP_STR_ARG(m.ids[i]));
    if (previous)
        *previous = ev->previous;
    kap_event_unref(ev);
    kap_decision_done(&m);
    return text;
}

#define SHOW(call) \
    ({ \
        static struct kap_buf out; \
        struct kap_json j; \
        struct kap_error err = { 0 }; \
        kap_buf_done(&out); \
        kap_json_init(&j, &out, false); \
        if ((call) != KAP_OK) \
            kap_buf_adds(&out, err.msg); \
        char *shown = kap_buf_take(&out); \
        shown; \
    })

static struct kap_silences *silences;

/* Applies a silenced event. */
static void silence(struct kap_topics *ts, const char *id, enum kap_level level)
{
    struct kap_silence s;
    struct kap_error err;
    json_t *json = json_pack("{s:s, s:s, s:s}", "id", "s", "topic", "t", "duration", "1h");
    assert_int_equal(kap_silence_read(json, wall_ns, &s, &err), KAP_OK);
    json_decref(json);
    kap_silences_put(silences, &s);
    assert_string_equal(apply(ts, "t", id, level, NULL), "");
    kap_silences_drop(silences, KAP_STR("s"));
}

/* As a restart does. */
static void copy_row(struct kap_topics *from, struct kap_topics *to, const char *id)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    const struct kap_row_name row = { KAP_STR("t"), kap_str(id) };
    assert_true(kap_topics_pack_row(from, row, &packed));
    kap_topics_load_row(to, row, kap_buf_str(&packed), true);
}

TEST(ends_of_unsent_problems_are_not_sent)
{
    silences = kap_silences_new();
    struct kap_topics *ts = kap_topics_new(
        &(struct kap_topics_options){ .types = types, .persist = true, .clock = &test_clock, .silences = silences });
    enum kap_level previous;
    put(ts, "{\"id\": \"h\", \"topic\": \"t\", \"kind\": \"out\"}");
    silence(ts, "a", KAP_LEVEL_WARNING);
    assert_string_equal(apply(ts, "t", "a", KAP_LEVEL_OK, NULL), "");
    silence(ts, "b", KAP_LEVEL_WARNING); /* then the level rises, or the silence ends */
    assert_string_equal(apply(ts, "t", "b", KAP_LEVEL_CRITICAL, &previous), "h");
    assert_int_equal(previous, KAP_LEVEL_OK);
    silence(ts, "b", KAP_LEVEL_WARNING);
    assert_string_equal(apply(ts, "t", "b", KAP_LEVEL_OK, &previous), "h");
    assert_int_equal(previous, KAP_LEVEL_CRITICAL);
    assert_string_equal(apply(ts, "t", "b", KAP_LEVEL_CRITICAL, &previous), "h");
    assert_int_equal(previous, KAP_LEVEL_OK);

    silence(ts, "c", KAP_LEVEL_WARNING); /* across a restart as well */
    struct kap_topics *later = open_topics(true);
    put(later, "{\"id\": \"h\", \"topic\": \"t\", \"kind\": \"out\"}");
    copy_row(ts, later, "c");
    assert_string_equal(apply(later, "t", "c", KAP_LEVEL_OK, NULL), "");
    kap_topics_free(later);
    kap_topics_free(ts);
    kap_silences_free(silences);
}

TEST(states_and_levels)
{
    struct kap_topics *ts = open_topics(true);
    enum kap_level previous;
    apply(ts, "t", "a", KAP_LEVEL_CRITICAL, &previous);
    assert_int_equal(previous, KAP_LEVEL_OK);
    apply(ts, "t", "b", KAP_LEVEL_WARNING, NULL);
    apply(ts, "t", "a", KAP_LEVEL_OK, &previous);
    assert_int_equal(previous, KAP_LEVEL_CRITICAL);
    KAP_AUTO_FREE char *topic = SHOW(kap_topics_topic_json(ts, KAP_STR("t"), &j, &err));
    assert_string_equal(
        topic, "{\"link\":{\"rel\":\"self\",\"href\":\"/kapacitor/v1/alerts/topics/t\"},\"id\":\"t\",\"level\":"
               "\"WARNING\",\"collected\":3,\"events-link\":{\"rel\":\"events\",\"href\":\"/kapacitor/v1/alerts/"
               "topics/t/events\"},\"handlers-link\":{\"rel\":\"handlers\",\"href\":\"/kapacitor/v1/alerts/topics/"
               "t/handlers\"}}");
    KAP_AUTO_FREE char *events = SHOW(kap_topics_events_json(ts, KAP_STR("t"), KAP_STR("warn"), true, &j, &err));
    assert_string_equal(
        events, "{\"link\":{\"rel\":\"self\",\"href\":\"/kapacitor/v1/alerts/topics/t/events\"},\"topic\":\"t\","
                "\"events\":[{\"link\":{\"rel\":\"self\",\"href\":\"/kapacitor/v1/alerts/topics/t/events/b\"},"
                "\"id\":\"b\",\"state\":{\"message\":\"b is WARNING\",\"details\":\"\\u003cb\\u003ex\\u003c/b\\u003e\","
                "\"time\":\"1970-01-01T00:00:02Z\",\"duration\":\"1s\",\"level\":\"WARNING\"}}]}");
    struct kap_event_state st;
    assert_true(kap_topics_get_state(ts, KAP_STR("t"), KAP_STR("a"), &st, NULL));
    assert_int_equal(st.level, KAP_LEVEL_OK);
    assert_false(kap_topics_get_state(ts, KAP_STR("t"), KAP_STR("c"), &st, NULL));
    kap_topics_free(ts);
}

/* A published event keeps the previous level of the other topic, until this topic has a state of the ID. */
TEST(published_events)
{
    struct kap_topics *ts = open_topics(true);
    for (int known = 0; known <= 1; known++) {
        struct kap_decision m = { 0 };
        struct kap_event *ev = sample_event("t", "a", KAP_LEVEL_CRITICAL);
        ev->publish_count = 1;
        ev->previous = KAP_LEVEL_WARNING;
        kap_topics_apply(ts, ev, 0, &m);
        assert_int_equal(ev->previous, known ? KAP_LEVEL_CRITICAL : KAP_LEVEL_WARNING);
        kap_decision_done(&m);
        kap_event_unref(ev);
    }
    kap_topics_free(ts);
}

TEST(any_number_of_internal_handlers_get_an_event_on_the_leader_and_on_a_follower)
{
    enum { HANDLERS = 200 };
    KAP_AUTO_BUF struct kap_buf note = { 0 };
    struct kap_topics *leader = open_topics(true), *follower = open_topics(true);
    struct kap_decision decision = { .note = &note };
    struct kap_event *ev = sample_event("t", "a", KAP_LEVEL_CRITICAL);
    for (int i = 0; i < HANDLERS; i++) {
        KAP_AUTO_FREE char *spec = kap_asprintf("{topic: t, id: h%d, kind: in}", i);
        put(leader, spec);
        put(follower, spec);
    }
    collections = 0;
    kap_topics_apply(leader, ev, 0, &decision);
    assert_int_equal(collections, HANDLERS);
    kap_topics_apply_as_follower(follower, ev, kap_buf_str(&note), true, 0);
    assert_int_equal(collections, 2 * HANDLERS);
    kap_decision_done(&decision);
    kap_event_unref(ev);
    kap_topics_free(leader);
    kap_topics_free(follower);
}

/* Messages are those of the golden case topics/handler_bad. */
TEST(invalid_handlers)
{
    struct kap_topics *ts = open_topics(true);
    put(ts, "{topic: t, id: h, kind: out}");
    KAP_AUTO_FREE char *a = SHOW(kap_topics_topic_json(ts, KAP_STR("x"), &j, &err));
    assert_string_equal(a, "unknown topic: \"x\"");
    KAP_AUTO_FREE char *b = SHOW(kap_topics_events_json(ts, KAP_STR("x"), KAP_STR(""), true, &j, &err));
    assert_string_equal(b, "failed to get topic events: unknown topic \"x\"");
    KAP_AUTO_FREE char *c = SHOW(kap_topics_event_json(ts, KAP_STR("t"), KAP_STR("none"), &j, &err));
    assert_string_equal(c, "unknown event \"none\" in topic \"t\"");
    KAP_AUTO_FREE char *d = SHOW(kap_topics_list_json(ts, "/", KAP_STR(""), KAP_STR("loud"), false, &j, &err));
    assert_string_equal(d, "unknown alert level 'LOUD'");
    KAP_AUTO_FREE char *e = SHOW(kap_topics_handlers_json(ts, "/", KAP_STR("t"), KAP_STR("["), &j, &err));
    assert_string_equal(e, "invalid pattern: syntax error in pattern");
    KAP_AUTO_FREE char *f = SHOW(kap_topics_handler_json(ts, KAP_STR("t"), KAP_STR("none"), &j, &err));
    assert_string_equal(f, "unknown handler: \"none\"");
    refuse(ts, "{topic: t, id: h1, kind: nosuch}", "unsupported action kind \"nosuch\"");
    refuse(ts, "{topic: t, id: h1, kind: out, options: {url: bad}}", "url is bad");
    refuse(ts, "{topic: t, id: h1, kind: out, options: {nope: 1}}",
           "failed to decode options into *out.HandlerConfig: 1 error(s) decoding:\n\n* '' has invalid keys: nope");
    refuse(
        ts, "{topic: t, id: h1, kind: out, options: {url: 5}}",
        "failed to decode options into *out.HandlerConfig: 1 error(s) decoding:\n\n* 'url' expected type 'string', got "
        "unconvertible type 'float64'");
    refuse(ts, "{topic: t, id: h, kind: out}", "cannot register handler, handler with ID \"h\" already exists");
    refuse(
        ts, "{topic: t, id: h1, kind: out, match: 'level( == 1'}",
        "invalid match expression: parser: unexpected unknown state, last char: '=' line 1 char 8 in \"level( == 1\". "
        "expected: \"number\",\"string\",\"duration\",\"identifier\",\"TRUE\",\"FALSE\",\"==\",\"(\",\"-\",\"!\"");
    kap_topics_free(ts);
}

/* The expressions are those of the golden case topics/match_expressions. */
TEST(matches)
{
    struct kap_topics *ts = open_topics(true);
    put(ts, "{topic: t, id: absent, kind: out, match: '\"nope\" == ''x'''}");
    put(ts, "{topic: t, id: atleast, kind: out, match: 'level() >= WARNING'}");
    put(ts, "{topic: t, id: changed, kind: out, match: 'changed() == TRUE'}");
    put(ts, "{topic: t, id: host, kind: out, match: '\"host\" == ''a'' AND changed()'}");
    put(ts, "{topic: t, id: long, kind: out, match: 'alertDuration() > 500ms'}");
    put(ts, "{topic: t, id: name, kind: out, match: 'name() == ''cpu'' AND taskName() =~ /^t$/ AND level() != INFO'}");
    assert_string_equal(apply(ts, "t", "x", KAP_LEVEL_INFO, NULL), "changed host long");
    assert_string_equal(apply(ts, "t", "x", KAP_LEVEL_INFO, NULL), "long");
    assert_string_equal(apply(ts, "t", "x", KAP_LEVEL_CRITICAL, NULL), "atleast changed host long name");
    assert_true(kap_topics_delete_handler(ts, KAP_STR("t"), KAP_STR("long")));
    assert_false(kap_topics_delete_handler(ts, KAP_STR("t"), KAP_STR("long")));
    assert_string_equal(apply(ts, "t", "x", KAP_LEVEL_OK, NULL), "changed host name");
    static const char *const fields[] = { "\"v\" > 14.5 AND \"n\" == -3 AND \"b\" AND \"s\" == ''q''",
                                          "isPresent(\"host\") AND isPresent(\"v\") AND !isPresent(\"dc\")",
                                          "\"dc\" != ''eu'' AND !(\"load\" > 1.0) AND !(\"load\" <= 1.0)",
                                          "\"dc\" == ''eu'' OR \"host\" =~ /^a/",
                                          "isPresent(\"dc\") AND \"dc\" == '''' OR level() == WARNING" };
    for (size_t i = 0; i < KAP_COUNT(fields); i++) {
        KAP_AUTO_FREE char *spec = kap_asprintf("{topic: f, id: h%zu, kind: out, match: '%s'}", i, fields[i]);
        put(ts, spec);
    }
    assert_string_equal(apply(ts, "f", "x", KAP_LEVEL_INFO, NULL), "h0 h1 h2 h3");
    refuse(ts, "{topic: t, id: u, kind: out, match: 'level() == LOUD'}", "unknown identifier \"LOUD\"");
    kap_topics_free(ts);
}

TEST(internal_handlers_run_here_and_tick)
{
    struct kap_topics *ts = open_topics(true);
    put(ts, "{topic: t, id: in, kind: in}");
    put(ts, "{topic: t, id: out, kind: out}");
    assert_int_equal(kap_topics_get_next_tick(ts), INT64_MAX);
    assert_string_equal(apply(ts, "t", "x", KAP_LEVEL_INFO, NULL), "out");
    assert_int_equal(collected_at, 100);
    assert_int_equal(kap_topics_get_next_tick(ts), 110);
    assert_int_equal(kap_topics_tick(ts, 109), 110);
    assert_true(kap_topics_tick(ts, 110) > 110);
    assert_int_equal(ticked_at, 110);
    struct kap_event *ev = sample_event("t", "y", KAP_LEVEL_INFO);
    ev->is_internal_only = true;
    struct kap_decision m = { 0 };
    kap_topics_apply(ts, ev, 200, &m);
    assert_int_equal(m.n, 0);
    assert_int_equal(collected_at, 200);
    kap_decision_done(&m);
    kap_event_unref(ev);
    kap_topics_free(ts);
}

TEST(delete_keeps_handlers)
{
    struct kap_topics *ts = open_topics(true);
    put(ts, "{topic: t, id: h, kind: out}");
    apply(ts, "t", "x", KAP_LEVEL_INFO, NULL);
    kap_topics_delete(ts, KAP_STR("t"));
    KAP_AUTO_FREE char *a = SHOW(kap_topics_topic_json(ts, KAP_STR("t"), &j, &err));
    assert_string_equal(a, "unknown topic: \"t\"");
    assert_string_equal(apply(ts, "t", "x", KAP_LEVEL_INFO, NULL), "h");
    kap_topics_delete(ts, KAP_STR("nosuch"));
    kap_topics_free(ts);
}

TEST(anonymous_topics_come_back)
{
    const struct kap_str name = KAP_STR("main:task:alert2");
    for (int persist = 0; persist < 2; persist++) {
        struct kap_topics *ts = open_topics(persist);
        struct kap_graph *g = kap_graph_new(KAP_TASK_STREAM);
        struct options o = { KAP_STR("x") };
        struct kap_graph_handler handlers[2] = { { &out_type, &o }, { &out_type, &o } };
        struct kap_graph_node node = { .graph = g, .handlers = handlers, .nhandlers = 2 };
        struct kap_error e;
        assert_int_equal(kap_topics_open(ts, name, &node, &e), KAP_OK);
        assert_string_equal(apply(ts, name.p, "x", KAP_LEVEL_CRITICAL, NULL), "out0 out1");
        KAP_AUTO_FREE char *listed = SHOW(kap_topics_handlers_json(ts, "/", name, KAP_STR(""), &j, &err));
        assert_non_null(strstr(listed, "\"handlers\":[]"));
        struct kap_handler *h = kap_topics_find_handler(ts, name, KAP_STR("out1"));
        assert_non_null(h);
        kap_topics_close(ts, name);
        kap_handler_unref(h);
        KAP_AUTO_FREE char *closed = SHOW(kap_topics_topic_json(ts, name, &j, &err));
        assert_string_equal(closed, "unknown topic: \"main:task:alert2\"");
        struct kap_event_state st;
        assert_int_equal(kap_topics_get_state(ts, name, KAP_STR("x"), &st, NULL), persist);
        assert_int_equal(kap_topics_open(ts, name, &node, &e), KAP_OK);
        enum kap_level previous;
        apply(ts, name.p, "x", KAP_LEVEL_OK, &previous);
        assert_int_equal(previous, persist ? KAP_LEVEL_CRITICAL : KAP_LEVEL_OK);
        kap_topics_delete(ts, name);
        assert_false(kap_topics_has_topic(ts, name));
        assert_string_equal(apply(ts, name.p, "y", KAP_LEVEL_CRITICAL, NULL), "out0 out1");
        assert_true(kap_topics_has_topic(ts, name));
        o.url = KAP_STR("bad");
        assert_int_equal(kap_topics_open(ts, name, &node, &e), KAP_EINVAL);
        kap_topics_free(ts);
        kap_graph_unref(g);
    }
}

static bool lacks_script(struct kap_topics *ts, const char *topic, const char *run)
{
    struct kap_event *ev = sample_event(topic, "x", KAP_LEVEL_CRITICAL);
    ev->run = kap_str(run);
    const bool lacks = kap_topics_lacks_inlines(ts, ev);
    kap_event_unref(ev);
    return lacks;
}

/* Events arrive from other members. When the task is changed there, it has other handlers. */
TEST(handlers_of_a_task_that_runs_elsewhere)
{
    const struct kap_str name = KAP_STR("main:task:alert2");
    struct kap_topics *ts = open_topics(true);
    struct kap_graph *g = kap_graph_new(KAP_TASK_STREAM);
    struct options o = { KAP_STR("x") };
    struct kap_graph_handler handlers[] = { { &out_type, &o }, { &out_type, &o } };
    struct kap_graph_node node = { .graph = g, .handlers = handlers, .nhandlers = 1 };
    struct kap_error e;
    assert_false(lacks_script(ts, "named", "5"));
    assert_true(lacks_script(ts, name.p, "5"));
    assert_int_equal(kap_topics_load_inlines(ts, name, &node, 5, &e), KAP_OK);
    assert_false(lacks_script(ts, name.p, "5"));
    assert_string_equal(apply(ts, name.p, "x", KAP_LEVEL_CRITICAL, NULL), "out0");
    assert_true(lacks_script(ts, name.p, "6"));
    node.nhandlers = 2;
    assert_int_equal(kap_topics_load_inlines(ts, name, &node, 6, &e), KAP_OK);
    assert_string_equal(apply(ts, name.p, "x", KAP_LEVEL_OK, NULL), "out0 out1");
    assert_int_equal(kap_topics_open(ts, name, &node, &e), KAP_OK);
    assert_false(lacks_script(ts, name.p, "7"));
    kap_topics_free(ts);
    kap_graph_unref(g);
}

static void execute_forget_task(struct kap_topics *ts, int64_t last_run_ns)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_forget_task(KAP_STR("task"), last_run_ns, &command);
    kap_topics_execute(ts, kap_buf_str(&command));
}

/* Pending events for handlers of a disabled or deleted task are delivered, including events that reach the topic after
 * that. */
TEST(handlers_outlive_their_task)
{
    const struct kap_str name = KAP_STR("main:task:alert2");
    struct kap_topics *ts = open_topics(true);
    struct kap_graph *g = kap_graph_new(KAP_TASK_STREAM);
    struct options o = { KAP_STR("x") };
    struct kap_graph_handler handlers[] = { { &out_type, &o } };
    const struct kap_graph_node node = { .graph = g, .handlers = handlers, .nhandlers = 1 };
    struct kap_error e;
    assert_int_equal(kap_topics_open(ts, name, &node, &e), KAP_OK);
    kap_topics_close(ts, name);
    assert_string_equal(apply(ts, name.p, "x", KAP_LEVEL_CRITICAL, NULL), "out0");
    execute_forget_task(ts, 7);
    struct kap_handler *h = kap_topics_find_handler(ts, name, KAP_STR("out0"));
    assert_non_null(h);
    assert_true(h->is_retired);
    kap_handler_unref(h);
    /* It is removed when it was not used during a whole interval. */
    for (int64_t now = 1; now != INT64_MAX;)
        now = kap_topics_tick(ts, now);
    assert_null(kap_topics_find_handler(ts, name, KAP_STR("out0")));
    kap_topics_free(ts);
    kap_graph_unref(g);
}

static bool is_all_delivered;
static bool all_delivered(void *ctx)
{
    return is_all_delivered;
}
static void note_handler(void *ctx, struct kap_str topic, struct kap_str id)
{
    kap_buf_addf(ctx, "%.*s %.*s\n", KAP_STR_ARG(topic), KAP_STR_ARG(id));
}

/* A deleted task: its script and the data of its deliveries are removed as well. */
TEST(handlers_of_deleted_tasks_are_removed_after_delivery)
{
    const struct kap_str name = KAP_STR("main:task:alert2");
    KAP_AUTO_BUF struct kap_buf gone = { 0 };
    const struct kap_topics_options opts = {
        .types = types, .store = { .ctx = &gone, .all_delivered = all_delivered, .forget_handler = note_handler }
    };
    struct kap_topics *ts = kap_topics_new(&opts);
    struct kap_graph *g = kap_graph_new(KAP_TASK_STREAM);
    struct options o = { KAP_STR("x") };
    struct kap_graph_handler handlers[] = { { &out_type, &o } };
    const struct kap_graph_node node = { .graph = g, .handlers = handlers, .nhandlers = 1 };
    struct kap_error e;
    assert_int_equal(kap_topics_open(ts, name, &node, &e), KAP_OK);
    kap_topics_close(ts, name);
    kap_topics_forget_task(ts, KAP_STR("task"), 7);
    int64_t now = 1;
    is_all_delivered = false;
    for (int i = 0; i < 10; i++)
        now = kap_topics_tick(ts, now);
    assert_int_equal(gone.n, 0);
    is_all_delivered = true;
    assert_int_equal(kap_topics_tick(ts, now), INT64_MAX);
    assert_string_equal(gone.p, "main:task:alert2 out0\n");
    assert_null(kap_topics_find_handler(ts, name, KAP_STR("out0")));
    kap_topics_free(ts);
    kap_graph_unref(g);
}

static void note_deletion(void *ctx, struct kap_str topic)
{
    kap_buf_addf(ctx, "%.*s ", KAP_STR_ARG(topic));
}

/* The store is told also without `persist`, as it passes the deletion on to the other members. */
TEST(commands_delete_topics)
{
    KAP_AUTO_BUF struct kap_buf deleted = { 0 };
    struct kap_topics *ts = kap_topics_new(&(struct kap_topics_options){
        .types = types, .clock = &test_clock, .store = { .ctx = &deleted, .delete_topic = note_deletion } });
    struct kap_buf commands[3] = { { 0 } };
    struct kap_event_state st;
    apply(ts, "main:task:alert2", "x", KAP_LEVEL_OK, NULL); /* of run 7 */
    apply(ts, "shared", "x", KAP_LEVEL_CRITICAL, NULL);
    kap_command_forget_task(KAP_STR("task"), 6, &commands[0]);
    kap_command_delete_topic(KAP_STR("shared"), &commands[1]);
    kap_command_forget_task(KAP_STR("task"), 7, &commands[2]);
    for (size_t i = 0; i < KAP_COUNT(commands); i++) {
        kap_topics_execute(ts, kap_buf_str(&commands[i]));
        kap_buf_done(&commands[i]);
        assert_int_equal(kap_topics_get_state(ts, KAP_STR("shared"), KAP_STR("x"), &st, NULL), i < 1);
        assert_int_equal(kap_topics_get_state(ts, KAP_STR("main:task:alert2"), KAP_STR("x"), &st, NULL), i < 2);
    }
    kap_topics_delete(ts, KAP_STR("deleted by the leader"));
    assert_string_equal(deleted.p, "shared main:task:alert2 ");
    kap_topics_free(ts);
}

TEST(states_of_deleted_tasks_are_removed)
{
    struct kap_topics *ts = open_topics(true);
    struct kap_event_state st;
    apply(ts, "main:task:alert2", "x", KAP_LEVEL_CRITICAL, NULL); /* of run 7 */
    apply(ts, "main:task:alert3", "x", KAP_LEVEL_CRITICAL, NULL);
    apply(ts, "main:task2:alert2", "x", KAP_LEVEL_CRITICAL, NULL);
    apply(ts, "shared", "x", KAP_LEVEL_CRITICAL, NULL);
    execute_forget_task(ts, 6); /* a new task with this ID has raised events */
    assert_true(kap_topics_get_state(ts, KAP_STR("main:task:alert2"), KAP_STR("x"), &st, NULL));
    execute_forget_task(ts, 7);
    assert_false(kap_topics_get_state(ts, KAP_STR("main:task:alert2"), KAP_STR("x"), &st, NULL));
    assert_false(kap_topics_get_state(ts, KAP_STR("main:task:alert3"), KAP_STR("x"), &st, NULL));
    assert_true(kap_topics_get_state(ts, KAP_STR("main:task2:alert2"), KAP_STR("x"), &st, NULL));
    assert_true(kap_topics_get_state(ts, KAP_STR("shared"), KAP_STR("x"), &st, NULL));
    kap_topics_free(ts);
}

struct section {
    bool enabled, global, changes;
};
static struct section section;
static const struct kap_prop section_props[] = {
    KAP_PROP_AT(BOOL, struct section, enabled, NULL, "enabled", ""),
    KAP_PROP_AT(BOOL, struct section, global, NULL, "global", ""),
    KAP_PROP_AT(BOOL, struct section, changes, NULL, "state-changes-only", ""),
    { .kind = KAP_PROP_END },
};
static const struct kap_handler_type global_type = {
    .kind = "glob",
    .method = "glob",
    .options_size = sizeof(struct options),
    .props = props,
    .section = "glob",
    .config_size = sizeof section,
    .config_props = section_props,
};

static void section_env(void *ctx, const struct kap_handler_type *type, struct kap_handler_env *ret)
{
    ret->config = &section;
    ret->nconfigs = 1;
}

TEST(handlers_of_the_configuration)
{
    static const struct kap_handler_type *const with_global[] = { &global_type, NULL };
    const struct kap_topics_options opts = { .types = with_global, .env = section_env };
    struct kap_topics *ts = kap_topics_new(&opts);
    struct kap_graph *g = kap_graph_new(KAP_TASK_STREAM);
    struct options o = { KAP_STR("x") };
    struct kap_graph_handler own = { &global_type, &o };
    struct kap_graph_node node = { .graph = g };
    struct kap_error e;
    bool changes_only;
    section = (struct section){ .enabled = false, .global = true, .changes = true };
    assert_int_equal(kap_topics_count_globals(ts, &node, &changes_only), 0);
    assert_false(changes_only);
    section.enabled = true;
    assert_int_equal(kap_topics_count_globals(ts, &node, &changes_only), 1);
    assert_true(changes_only);
    assert_int_equal(kap_topics_open(ts, KAP_STR("main:t:alert2"), &node, &e), KAP_OK);
    assert_string_equal(apply(ts, "main:t:alert2", "x", KAP_LEVEL_CRITICAL, NULL), "glob0");
    node.handlers = &own; /* also in the script: it is not added twice, but `state-changes-only` applies */
    node.nhandlers = 1;
    assert_int_equal(kap_topics_count_globals(ts, &node, &changes_only), 0);
    assert_true(changes_only);
    assert_int_equal(kap_topics_open(ts, KAP_STR("main:t:alert2"), &node, &e), KAP_OK);
    assert_string_equal(apply(ts, "main:t:alert2", "x", KAP_LEVEL_OK, NULL), "glob0");
    kap_topics_free(ts);
    kap_graph_unref(g);
}

TEST(restored_states)
{
    struct kap_topics *ts = open_topics(true);
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_WARNING);
    kap_topics_load_event(ts, KAP_STR("t"), ev);
    kap_topics_load_event(ts, KAP_STR("main:a:alert2"), ev);
    kap_event_unref(ev);
    KAP_AUTO_FREE char *list = SHOW(kap_topics_list_json(ts, "/", KAP_STR(""), KAP_STR(""), false, &j, &err));
    assert_non_null(strstr(list, "\"id\":\"t\",\"level\":\"WARNING\",\"collected\":0"));
    assert_null(strstr(list, "main:"));
    enum kap_level previous;
    apply(ts, "t", "x", KAP_LEVEL_OK, &previous);
    assert_int_equal(previous, KAP_LEVEL_WARNING);
    kap_topics_free(ts);
}

static size_t apply_at(struct kap_topics *ts, int64_t time_ns, enum kap_level level, bool replayed)
{
    struct kap_decision m = { 0 };
    struct kap_event *ev = sample_event("t", "x", level);
    ev->time_ns = time_ns;
    ev->is_replayed = replayed;
    ev->run = replayed ? KAP_STR("a-replay") : KAP_STR("7");
    kap_topics_apply(ts, ev, 100, &m);
    const size_t n = m.n;
    kap_event_unref(ev);
    kap_decision_done(&m);
    return n;
}

/* After a recovery that is not sent the next incident is a change, also after a start. Its previous level is the one
 * that was sent last. */
TEST(unsent_recoveries_change_the_state)
{
    struct kap_topics *ts = open_topics(true), *later = open_topics(true);
    struct kap_decision m = { 0 };
    struct kap_event_state st;
    put(ts, "{topic: t, id: h, kind: out, match: 'changed() == TRUE'}");
    put(later, "{topic: t, id: h, kind: out, match: 'changed() == TRUE'}");
    enum kap_level previous;
    assert_string_equal(apply(ts, "t", "x", KAP_LEVEL_CRITICAL, &previous), "h");
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_OK);
    ev->is_quiet = true;
    ev->previous = KAP_LEVEL_CRITICAL;
    kap_topics_apply(ts, ev, 100, &m);
    assert_int_equal(m.n, 0);
    assert_true(kap_topics_get_state(ts, KAP_STR("t"), KAP_STR("x"), &st, NULL));
    assert_int_equal(st.level, KAP_LEVEL_OK);
    copy_row(ts, later, "x");
    for (int i = 0; i < 2; i++) {
        assert_string_equal(apply(i ? later : ts, "t", "x", KAP_LEVEL_CRITICAL, &previous), "h");
        assert_int_equal(previous, KAP_LEVEL_CRITICAL);
    }
    kap_event_unref(ev);
    kap_decision_done(&m);
    kap_topics_free(ts);
    kap_topics_free(later);
}

/* Of a replay only events newer than the state are applied. The time of live data is not checked. */
TEST(replays_do_not_replace_newer_states)
{
    struct kap_topics *ts = open_topics(true);
    struct kap_event_state st;
    put(ts, "{topic: t, id: h, kind: out}");
    assert_int_equal(apply_at(ts, 10, KAP_LEVEL_CRITICAL, true), 1); /* there is no state yet */
    assert_int_equal(apply_at(ts, 20, KAP_LEVEL_WARNING, true), 1);
    assert_int_equal(apply_at(ts, 15, KAP_LEVEL_WARNING, true), 1); /* another group of the same replay and ID */
    assert_int_equal(apply_at(ts, 100, KAP_LEVEL_OK, false), 1);
    assert_int_equal(apply_at(ts, 99, KAP_LEVEL_CRITICAL, true), 0);
    assert_true(kap_topics_get_state(ts, KAP_STR("t"), KAP_STR("x"), &st, NULL));
    assert_int_equal(st.level, KAP_LEVEL_OK);
    assert_int_equal(st.time_ns, 100);
    assert_int_equal(apply_at(ts, 100, KAP_LEVEL_WARNING, true), 1);
    assert_int_equal(apply_at(ts, 5, KAP_LEVEL_CRITICAL, false), 1);
    assert_true(kap_topics_get_state(ts, KAP_STR("t"), KAP_STR("x"), &st, NULL));
    assert_int_equal(st.time_ns, 5);
    kap_topics_free(ts);
}

/* --- IDs without changes --- */

static void forgotten(void *ctx, struct kap_str topic, struct kap_str id)
{
    ++*(int *)ctx;
}

static void take(struct kap_topics *ts, int n, enum kap_level level, const char *name)
{
    struct kap_decision m = { 0 };
    struct kap_event *ev = sample_event("t", "x", level);
    ev->id = kap_str(kap_arena_printf(ev->arena, "pod-%d", n));
    ev->message = kap_str(
        kap_arena_printf(ev->arena, "%s of pod-%d is as it is, which takes some words to say", name, n));
    kap_topics_apply(ts, ev, 0, &m);
    kap_event_unref(ev);
    kap_decision_done(&m);
}

TEST(compressed_states_are_unchanged)
{
    struct kap_topics *ts = open_topics(true);
    struct kap_buf before[100] = { 0 }, after = { 0 };
    struct kap_random r;
    kap_random_seed(&r, 1);
    for (int i = 0; i < 100; i++) {
        char id[16], any[64] = "";
        snprintf(id, sizeof id, "pod-%d", i);
        for (size_t n = kap_random_below(&r, sizeof any); n-- > 0;) /* partly equal to others, at other positions */
            any[n] = (char)('a' + kap_random_below(&r, 3));
        take(ts, i, i % 10 ? KAP_LEVEL_OK : KAP_LEVEL_CRITICAL,
             i % 4 == 1 ? any
             : i % 2    ? "cpu"
                        : "another text, longer than the other one:");
        assert_true(kap_topics_get_encoded_event(ts, KAP_STR("t"), kap_str(id), &before[i]));
    }
    for (int64_t now = 1; now != INT64_MAX;)
        now = kap_topics_tick(ts, now);
    size_t quiet = 0;
    for (int i = 0; i < 100; i++) {
        char id[16];
        snprintf(id, sizeof id, "pod-%d", i);
        kap_buf_reset(&after);
        assert_true(kap_topics_get_encoded_event(ts, KAP_STR("t"), kap_str(id), &after));
        assert_true(kap_str_eq(kap_buf_str(&after), kap_buf_str(&before[i])));
        quiet += before[i].n;
        kap_buf_done(&before[i]);
    }
    assert_true(kap_topics_count_bytes(ts) < quiet / 2);
    kap_buf_done(&after);
    kap_topics_free(ts);
}

TEST(compressed_states_use_little_memory)
{
    enum { IDS = 5000, BYTES = 110 };
    struct kap_topics *ts = open_topics(true);
    take(ts, 0, KAP_LEVEL_OK, "cpu");
    for (int64_t now = 1; now != INT64_MAX;) /* creates the first pattern */
        now = kap_topics_tick(ts, now);
    const size_t before = ALLOCATED_BYTES();
    for (int i = 1; i <= IDS; i++) {
        take(ts, i, KAP_LEVEL_CRITICAL, "cpu");
        take(ts, i, KAP_LEVEL_OK, "cpu");
    }
    wall_ns += (KAP_LISTED_ENDED_S + 1) * KAP_S; /* the list of alerts has them until then */
    (void)kap_topics_run(ts, false);
    for (int64_t now = 1; now != INT64_MAX;)
        now = kap_topics_tick(ts, now);
    assert_in_range((ALLOCATED_BYTES() - before) / IDS, 0, BYTES);
    kap_topics_free(ts);
}

TEST(old_ok_states_are_deleted)
{
    int gone = 0;
    const struct kap_topics_options opts = { .types = types,
                                             .persist = true,
                                             .forget_after_ns = 60 * KAP_S,
                                             .store = { .ctx = &gone, .forget_state = forgotten } };
    struct kap_topics *ts = kap_topics_new(&opts);
    take(ts, 1, KAP_LEVEL_OK, "a");
    take(ts, 2, KAP_LEVEL_CRITICAL, "a");
    int64_t now = 1;
    while (now < 50 * KAP_S)
        now = kap_topics_tick(ts, now);
    assert_int_equal(gone, 0);
    while (now < 80 * KAP_S)
        now = kap_topics_tick(ts, now);
    assert_int_equal(gone, 1);
    struct kap_event_state st;
    assert_false(kap_topics_get_state(ts, KAP_STR("t"), KAP_STR("pod-1"), &st, NULL));
    assert_true(kap_topics_get_state(ts, KAP_STR("t"), KAP_STR("pod-2"), &st, NULL));
    take(ts, 2, KAP_LEVEL_OK, "a");
    assert_true(kap_topics_has_topic(ts, KAP_STR("t")));
    while (now < 200 * KAP_S)
        now = kap_topics_tick(ts, now);
    assert_int_equal(gone, 2);
    assert_false(kap_topics_has_topic(ts, KAP_STR("t"))); /* The topic goes with its last state. */
    take(ts, 3, KAP_LEVEL_CRITICAL, "a");
    assert_true(kap_topics_get_state(ts, KAP_STR("t"), KAP_STR("pod-3"), &st, NULL));
    kap_topics_free(ts);
}

static void take_with_long_id(struct kap_topics *ts, char letter, enum kap_level level)
{
    struct kap_decision decision = { 0 };
    struct kap_event *ev = kap_event_new();
    char id[2000];
    memset(id, letter, sizeof id);
    ev->task = ev->node = ev->run = ev->name = ev->group = ev->category = ev->message = ev->details = KAP_STR("");
    ev->topic = KAP_STR("t");
    ev->id = kap_arena_str(ev->arena, kap_strn(id, sizeof id));
    ev->level = level;
    kap_topics_apply(ts, ev, 0, &decision);
    kap_decision_done(&decision);
    kap_event_unref(ev);
}

TEST(only_large_ok_states_give_way_while_memory_is_short)
{
    int gone = 0;
    struct kap_topics *ts = kap_topics_new(
        &(struct kap_topics_options){ .types = types,
                                      .persist = true,
                                      .forget_after_ns = KAP_HOUR,
                                      .store = { .ctx = &gone, .forget_state = forgotten } });
    take(ts, 1, KAP_LEVEL_OK, "a");
    take_with_long_id(ts, 'a', KAP_LEVEL_OK);
    take_with_long_id(ts, 'b', KAP_LEVEL_CRITICAL);
    int64_t now = 1;
    while (now < 10 * KAP_MINUTE)
        now = kap_topics_tick(ts, now);
    assert_int_equal(gone, 0);
    kap_problem_raise(KAP_PROBLEM_MEMORY_LOW, KAP_STR(""), "memory is short");
    while (now < 20 * KAP_MINUTE)
        now = kap_topics_tick(ts, now);
    kap_problem_end(KAP_PROBLEM_MEMORY_LOW, KAP_STR(""));
    assert_int_equal(gone, 1);
    struct kap_event_state st;
    assert_true(kap_topics_get_state(ts, KAP_STR("t"), KAP_STR("pod-1"), &st, NULL));
    kap_topics_free(ts);
}

TEST(an_open_alert_starts_a_round_through_all_states_only_while_memory_is_short)
{
    struct kap_topics *ts = open_topics(true);
    int64_t now = 1;
    take(ts, 1, KAP_LEVEL_OK, "a");
    for (int64_t next = now; next != INT64_MAX; next = kap_topics_tick(ts, now))
        now = next;
    take(ts, 2, KAP_LEVEL_CRITICAL, "a");
    assert_int_equal(kap_topics_get_next_tick(ts), INT64_MAX);
    kap_problem_raise(KAP_PROBLEM_MEMORY_LOW, KAP_STR(""), "memory is short");
    take(ts, 3, KAP_LEVEL_CRITICAL, "a");
    kap_problem_end(KAP_PROBLEM_MEMORY_LOW, KAP_STR(""));
    assert_int_not_equal(kap_topics_get_next_tick(ts), INT64_MAX);
    for (int i = 0; i < 10 && now != INT64_MAX; i++) { /* Further events of open alerts do not prolong the rounds. */
        take(ts, 2, KAP_LEVEL_CRITICAL, "a");
        now = kap_topics_tick(ts, now);
    }
    assert_int_equal(now, INT64_MAX);
    kap_topics_free(ts);
}

/* --- a state costs the same in a topic of ten events as in one of a million --- */

enum { FEW = 10, CHANGES = 2000, TIMES = 25 };

static struct kap_topics *topic_of(int events, struct kap_event **last)
{
    struct kap_topics *ts = open_topics(false);
    struct kap_decision m = { 0 };
    for (int i = 0; i < events; i++) {
        struct kap_event *ev = kap_event_new();
        ev->topic = KAP_STR("cpu");
        ev->task = ev->node = ev->run = ev->name = ev->group = ev->category = ev->message = ev->details = KAP_STR("");
        ev->id = kap_str(kap_arena_printf(ev->arena, "host%07d", i));
        ev->level = KAP_LEVEL_CRITICAL;
        kap_topics_apply(ts, ev, 0, &m);
        kap_event_unref(*last);
        *last = ev;
    }
    kap_decision_done(&m);
    return ts;
}

/* Nanoseconds of this thread's processor time. */
static int64_t change(struct kap_topics *ts, struct kap_event *ev)
{
    struct timespec from, to;
    struct kap_decision m = { 0 };
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &from);
    for (int i = 0; i < CHANGES; i++) {
        ev->level = i % 2 ? KAP_LEVEL_OK : KAP_LEVEL_CRITICAL;
        kap_topics_apply(ts, ev, 0, &m);
    }
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &to);
    kap_decision_done(&m);
    return (to.tv_sec - from.tv_sec) * KAP_S + to.tv_nsec - from.tv_nsec;
}

/* Measured alternately, with the minimum of many runs, to exclude the load of other processes. */
TEST(cost_does_not_depend_on_size)
{
    const int many = (int)short_or_long(50000, 1000000);
    struct kap_event *ev[2] = { 0 };
    struct kap_topics *ts[2] = { topic_of(FEW, &ev[0]), topic_of(many, &ev[1]) };
    int64_t best[2] = { INT64_MAX, INT64_MAX };
    for (int i = 0; i < 2 * TIMES; i++)
        best[i % 2] = KAP_MIN(best[i % 2], change(ts[i % 2], ev[i % 2]));
    print_message("a change of state: %lld ns among %d events, %lld ns among %d\n", (long long)best[0] / CHANGES, FEW,
                  (long long)best[1] / CHANGES, many);
    assert_true(best[1] < 2 * best[0]);
    for (int i = 0; i < 2; i++) {
        kap_event_unref(ev[i]);
        kap_topics_free(ts[i]);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
