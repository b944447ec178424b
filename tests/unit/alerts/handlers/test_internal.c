/* publish and aggregate, through the registry of topics as the daemon runs them. */
#include "alerts/state/sample.h"

#include "alerts/state/topics/topics.h"
#include "alerts/handlers/handlers.h"
#include "base/encoding/yaml.h"
#include "test.h"

#include <stdarg.h>

struct world {
    struct kap_topics *topics;
    struct kap_event *published[8];
    size_t n;
};

static void publish(void *ctx, struct kap_str topic, struct kap_event *ev)
{
    struct world *w = ctx;
    assert_true(kap_str_eq(topic, ev->topic));
    w->published[w->n++] = kap_event_ref(ev);
}

static void env_of(void *ctx, const struct kap_handler_type *type, struct kap_handler_env *ret)
{
    ret->ctx = ctx;
    ret->publish = publish;
}

static void world_open(struct world *w)
{
    *w = (struct world){ 0 };
    const struct kap_topics_options opts = { .types = kap_handler_types, .env = env_of, .env_ctx = w };
    w->topics = kap_topics_new(&opts);
}

static void world_close(struct world *w)
{
    for (size_t i = 0; i < w->n; i++)
        kap_event_unref(w->published[i]);
    kap_topics_free(w->topics);
}

static enum kap_status define(struct world *w, const char *yaml, struct kap_error *err)
{
    json_t *tree;
    struct kap_handler_spec s;
    assert_int_equal(kap_yaml_read(kap_str(yaml), NULL, &tree, err), KAP_OK);
    assert_int_equal(kap_handler_spec_read(tree, NULL, &s, err), KAP_OK);
    json_decref(tree);
    const enum kap_status status = kap_topics_put_handler(w->topics, &s, err);
    kap_handler_spec_done(&s);
    return status;
}

static void apply(struct world *w, const char *topic, const char *id, enum kap_level level, int64_t time_ns,
                  int64_t now_ns)
{
    struct kap_decision m = { 0 };
    struct kap_event *ev = sample_event(topic, id, level);
    ev->time_ns = time_ns;
    kap_topics_apply(w->topics, ev, now_ns, &m);
    assert_int_equal(m.n, 0);
    kap_decision_done(&m);
    kap_event_unref(ev);
}

TEST(publishes)
{
    struct world w;
    struct kap_error err;
    world_open(&w);
    assert_int_equal(
        define(&w, "{topic: a, id: pub, kind: publish, options: {topics: [b, c]}, match: 'level() != INFO'}", &err),
        KAP_OK);
    apply(&w, "a", "x", KAP_LEVEL_INFO, 1, 0);
    assert_int_equal(w.n, 0);
    apply(&w, "a", "x", KAP_LEVEL_CRITICAL, 2, 0);
    assert_int_equal(w.n, 2);
    assert_true(kap_str_is(w.published[0]->topic, "b"));
    assert_true(kap_str_is(w.published[1]->topic, "c"));
    assert_int_equal(w.published[1]->previous, KAP_LEVEL_INFO);
    assert_true(kap_str_is(w.published[1]->id, "x"));
    world_close(&w);
}

/* It would go round for ever. Each time it is stored and read, as on its way to other members. */
TEST(a_circle_ends)
{
    struct world w;
    struct kap_error err;
    int rounds = 0;
    world_open(&w);
    assert_int_equal(define(&w, "{topic: a, id: pub, kind: publish, options: {topics: [a]}}", &err), KAP_OK);
    apply(&w, "a", "x", KAP_LEVEL_CRITICAL, 1, 0);
    for (; w.n; rounds++) {
        struct kap_decision m = { 0 };
        KAP_AUTO_BUF struct kap_buf bytes = { 0 };
        struct kap_event *ev;
        kap_event_encode(w.published[0], &bytes);
        assert_int_equal(kap_event_decode(kap_buf_str(&bytes), &ev, &err), KAP_OK);
        kap_event_unref(w.published[0]);
        w.n = 0;
        kap_topics_apply(w.topics, ev, 0, &m);
        kap_decision_done(&m);
        kap_event_unref(ev);
    }
    assert_int_equal(rounds, KAP_PUBLISHED_MAX);
    world_close(&w);
}

/* As the golden case topics/aggregate_handler. */
TEST(aggregates)
{
    struct world w;
    struct kap_error err;
    world_open(&w);
    assert_int_equal(define(&w,
                            "{topic: in, id: agg, kind: aggregate, options: {id: id-agg, interval: 600, topic: out, "
                            "message: 'Got {{ .Count }} in {{ .Interval }}'}}",
                            &err),
                     KAP_OK);
    apply(&w, "in", "e/a", KAP_LEVEL_WARNING, 1, 1000);
    apply(&w, "in", "e/b", KAP_LEVEL_CRITICAL, 3, 1100);
    apply(&w, "in", "e/c", KAP_LEVEL_WARNING, 2, 1599);
    assert_int_equal(kap_topics_get_next_tick(w.topics), 1600);
    assert_int_equal(kap_topics_tick(w.topics, 1599), 1600);
    assert_int_equal(w.n, 0);
    assert_true(kap_topics_tick(w.topics, 1600) > KAP_MS); /* quiet states are looked at */
    assert_int_equal(w.n, 1);
    const struct kap_event *ev = w.published[0];
    assert_true(kap_str_is(ev->topic, "out"));
    assert_true(kap_str_is(ev->id, "id-agg"));
    assert_true(kap_str_is(ev->message, "Got 3 in 600ns"));
    assert_true(kap_str_is(ev->details, "e/a is WARNING\ne/b is CRITICAL\ne/c is WARNING"));
    assert_int_equal(ev->level, KAP_LEVEL_CRITICAL);
    assert_int_equal(ev->time_ns, 3);
    assert_int_equal(ev->nrows, 3);
    assert_false(ev->recoverable);
    assert_false(ev->is_internal_only);
    apply(&w, "in", "e/a", KAP_LEVEL_OK, 9, 5000);
    assert_int_equal(kap_topics_get_next_tick(w.topics), 5600);
    kap_topics_finish(w.topics); /* the server stops */
    assert_int_equal(w.n, 2);
    assert_true(kap_str_is(w.published[1]->message, "Got 1 in 600ns"));
    world_close(&w);
}

TEST(a_replaced_aggregate_sends_what_it_has_and_a_deleted_one_does_not)
{
    static const char yaml[] = "{topic: in, id: agg, kind: aggregate, options: {id: agg, interval: 100, topic: out}}";
    struct world w;
    struct kap_error err;
    world_open(&w);
    assert_int_equal(define(&w, yaml, &err), KAP_OK);
    apply(&w, "in", "a", KAP_LEVEL_WARNING, 1, 1000);
    assert_int_equal(define(&w, yaml, &err), KAP_OK);
    apply(&w, "in", "b", KAP_LEVEL_WARNING, 2, 1050);
    assert_int_equal(kap_topics_tick(w.topics, 1100), 1150);
    assert_int_equal(w.n, 1);
    assert_true(kap_str_is(w.published[0]->details, "a is WARNING"));
    assert_true(kap_topics_delete_handler(w.topics, KAP_STR("in"), KAP_STR("agg")));
    assert_true(kap_topics_tick(w.topics, 1150) > KAP_MS);
    assert_int_equal(w.n, 1);
    world_close(&w);
}

static void copy_item(void *to, struct kap_str item)
{
    kap_buf_add(to, item);
}

TEST(a_joining_member_ends_the_interval_that_it_has_taken)
{
    KAP_AUTO_BUF struct kap_buf item = { 0 };
    struct world w[2];
    struct kap_error err;
    for (size_t i = 0; i < KAP_COUNT(w); i++) {
        world_open(&w[i]);
        assert_int_equal(
            define(&w[i], "{topic: in, id: agg, kind: aggregate, options: {interval: 100, topic: out}}", &err), KAP_OK);
    }
    apply(&w[0], "in", "a", KAP_LEVEL_WARNING, 1, 1000);
    kap_topics_each_collected(w[0].topics, 1030, copy_item, &item);
    assert_true(kap_topics_load_collected(w[1].topics, kap_buf_str(&item), 5000));
    assert_int_equal(kap_topics_get_next_tick(w[1].topics), 5070);
    (void)kap_topics_tick(w[1].topics, 5070);
    assert_int_equal(w[1].n, 1);
    for (size_t i = 0; i < KAP_COUNT(w); i++)
        world_close(&w[i]);
}

TEST(aggregates_groups_apart)
{
    struct world w;
    struct kap_error err;
    world_open(&w);
    assert_int_equal(define(&w,
                            "{topic: in, id: agg, kind: aggregate, options: {id: agg, interval: 100, topic: out, "
                            "group-by: [host, rack], message: '{{ .Group }}: {{ .Count }}'}}",
                            &err),
                     KAP_OK);
    for (int i = 0; i < 4; i++) {
        struct kap_decision m = { 0 };
        struct kap_event *ev = sample_event("in", "x", KAP_LEVEL_CRITICAL);
        const struct kap_tag tag = { kap_sym_c("host"), i % 3 ? KAP_STR("b") : KAP_STR("a") };
        kap_tags_unref(ev->tags);
        ev->tags = kap_tags_new(&tag, 1);
        kap_topics_apply(w.topics, ev, 1000 + 10 * i, &m);
        kap_decision_done(&m);
        kap_event_unref(ev);
    }
    assert_int_equal(kap_topics_get_next_tick(w.topics), 1100);
    assert_int_equal(kap_topics_tick(w.topics, 1100), 1110);
    assert_int_equal(w.n, 1);
    assert_true(kap_str_is(w.published[0]->id, "agg:host=a,rack="));
    assert_true(kap_str_is(w.published[0]->message, "host=a,rack=: 2"));
    assert_true(kap_str_is(*kap_tags_get(w.published[0]->tags, kap_sym_c("host")), "a"));
    assert_true(kap_topics_tick(w.topics, 1200) > KAP_MS); /* quiet states are looked at */
    assert_true(kap_str_is(w.published[1]->message, "host=b,rack=: 2"));
    world_close(&w);
}

TEST(bad_aggregates)
{
    struct world w;
    struct kap_error err;
    world_open(&w);
    assert_int_not_equal(
        define(&w, "{topic: in, id: agg, kind: aggregate, options: {interval: 600ms, topic: out}}", &err), KAP_OK);
    assert_string_equal(
        err.msg, "failed to decode options into *alert.AggregateHandlerConfig: 1 error(s) decoding:\n\n* 'interval' "
                 "expected type 'time.Duration', got unconvertible type 'string'");
    assert_int_not_equal(define(&w, "{topic: in, id: agg, kind: aggregate, options: {topic: out}}", &err), KAP_OK);
    assert_string_equal(err.msg, "interval must be greater than 0");
    assert_int_not_equal(
        define(
            &w,
            "{topic: in, id: agg, kind: aggregate, options: {interval: 1, message: '{{ range .Events }}{{ .ID }},'}}",
            &err),
        KAP_OK);
    world_close(&w);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
