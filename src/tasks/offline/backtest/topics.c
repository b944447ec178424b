#include "tasks/offline/backtest/topics.h"

#include "alerts/state/group_event.h"
#include "alerts/state/rule.h"
#include "alerts/state/topics.h"
#include "base/map.h"
#include "base/mem.h"

#include <strings.h>

struct kap_rule_topics {
    struct kap_topics *topics;
    struct kap_decision decision;
    struct kap_map *reached; /* the names of topics that get events of the rule */
    const struct kap_backtest *b;
    kap_rule_topics_fn fn;
    void *ctx;
    struct kap_clock clock; /* of the data, for the hours of handlers */
    int64_t now_ns, next_ns;
    int64_t review_ns; /* when rows are due */
    unsigned depth;    /* events that publish others */
};

static int64_t time_of_data(void *ctx)
{
    return ((const struct kap_rule_topics *)ctx)->now_ns;
}

static void publish(void *ctx, struct kap_str topic, struct kap_event *ev)
{
    struct kap_rule_topics *t = ctx;
    struct kap_event *derived = kap_event_derive(ev, topic);
    kap_rule_topics_collect(t, derived, t->now_ns);
    kap_event_unref(derived);
}

static void env(void *ctx, const struct kap_handler_type *type, struct kap_handler_env *ret)
{
    struct kap_rule_topics *t = ctx;
    if (t->b->env)
        t->b->env(t->b->env_ctx, type, ret);
    ret->ctx = t;
    ret->publish = publish;
}

static enum kap_status put_handlers(struct kap_rule_topics *t, struct kap_error *err)
{
    for (size_t i = 0; i < json_array_size(t->b->handlers); i++) {
        struct kap_handler_spec spec;
        KAP_TRY(kap_handler_spec_read(json_array_get(t->b->handlers, i), NULL, &spec, err));
        const enum kap_status st = kap_topics_put_handler(t->topics, &spec, err);
        kap_handler_spec_done(&spec);
        KAP_TRY(st);
    }
    return KAP_OK;
}

static void notify(void *ctx, struct kap_event *ev, struct kap_str handler, struct kap_str note);

enum kap_status kap_rule_topics_new(const struct kap_backtest *b, const struct kap_handler_type *const *types,
                                    kap_rule_topics_fn fn, void *ctx, struct kap_rule_topics **ret,
                                    struct kap_error *err)
{
    struct kap_rule_topics *t = KAP_NEW(struct kap_rule_topics);
    t->clock = (struct kap_clock){ time_of_data, time_of_data, t };
    const struct kap_topics_options options = {
        .types = types, .env = env, .env_ctx = t, .clock = &t->clock, .driver = { .ctx = t, .notify = notify }
    };
    t->reached = kap_map_new();
    t->b = b;
    t->fn = fn;
    t->ctx = ctx;
    t->next_ns = INT64_MAX;
    t->topics = kap_topics_new(&options);
    const enum kap_status st = put_handlers(t, err);
    if (st == KAP_OK)
        *ret = t;
    else
        kap_rule_topics_free(t);
    return st;
}

void kap_rule_topics_free(struct kap_rule_topics *t)
{
    if (!t)
        return;
    kap_topics_free(t->topics);
    kap_decision_done(&t->decision);
    kap_map_free(t->reached);
    kap_free(t);
}

/* The option that says where a handler sends to: "#ops". Addresses are no names, and may hold secrets. */
static struct kap_str target_of(const struct kap_handler *h)
{
    static const char *const names[] = { "channel", "to", "room", "chatId", "routingKey", "topic" };
    for (const struct kap_prop *p = h->type->props; p && p->kind != KAP_PROP_END; p++) {
        const void *member = (const char *)h->options + p->offset;
        for (size_t i = 0; i < KAP_COUNT(names) && p->name && !p->secret; i++) {
            if (strcmp(p->name, names[i]) != 0)
                continue;
            if (p->kind == KAP_PROP_STRING)
                return *(const struct kap_str *)member;
            if ((p->kind == KAP_PROP_STRINGS || p->kind == KAP_PROP_STRINGS_ADD) &&
                ((const struct kap_strings *)member)->n)
                return ((const struct kap_strings *)member)->v[0];
        }
    }
    return KAP_STR("");
}

/* As in the dispatcher. The type of the handler is a copy without its functions. */
static bool combines(const struct kap_rule_topics *t, const struct kap_handler *h)
{
    for (const struct kap_handler_type *const *type = t->b->registry->handlers; *type; type++)
        if (strcmp((*type)->kind, h->type->kind) == 0 && (*type)->send_many)
            return false;
    return t->b->single_messages && h->rules.deliver == KAP_DELIVER_NEWEST && !h->varies && !kap_handler_has_groups(h);
}

static void call(struct kap_rule_topics *t, const struct kap_event *ev, struct kap_str topic, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    struct kap_handler *h = kap_topics_handler(t->topics, topic, id);
    if (h && h->graph) { /* of the script */
        const struct kap_str target = target_of(h);
        kap_buf_addf(&name, "%s%s%.*s", h->type->kind, target.n ? " " : "", KAP_STR_ARG(target));
    } else {
        kap_buf_addf(&name, "%.*s/%.*s", KAP_STR_ARG(topic), KAP_STR_ARG(id));
    }
    const struct kap_rule_receiver to = { .name = kap_buf_str(&name),
                                          .topic = topic,
                                          .id = id,
                                          .combines = h && combines(t, h),
                                          .escalates = h && strcmp(h->type->kind, "oncall") == 0 };
    if (ev || (h && (!h->type->internal || to.escalates)))
        t->fn(t->ctx, ev, &to);
    kap_handler_unref(h);
}

static void note_result(void *topics, const struct kap_notification_result *r)
{
    (void)kap_topics_result(topics, r);
}

/* The endpoint accepts it. */
static void report(struct kap_rule_topics *t, const struct kap_event *ev, struct kap_str id)
{
    call(t, ev, ev->topic, id);
    kap_event_spread_result(ev, id, KAP_RESULT_SENT, t->now_ns, note_result, t->topics);
}

static void notify(void *ctx, struct kap_event *ev, struct kap_str handler, struct kap_str note)
{
    if (handler.n)
        report(ctx, ev, handler);
}

/* --- the handlers that can be reached --- */

static void reach_topic(struct kap_rule_topics *t, const json_t *name)
{
    if (json_is_string(name))
        kap_map_put(t->reached, kap_str(json_string_value(name)), t);
}

/* `publish` has the option "topics", `aggregate` the option "topic". */
static void follow(struct kap_rule_topics *t, const json_t *spec)
{
    const char *topic = json_string_value(json_object_get(spec, "topic")), *key;
    const char *kind = json_string_value(json_object_get(spec, "kind"));
    json_t *value;
    if (!topic || !kind || !kap_map_get(t->reached, kap_str(topic)) ||
        (strcmp(kind, "publish") != 0 && strcmp(kind, "aggregate") != 0))
        return;
    json_object_foreach(json_object_get(spec, "options"), key, value)
    {
        if (strncasecmp(key, "topic", strlen("topic")) != 0)
            continue;
        reach_topic(t, value);
        for (size_t i = 0; i < json_array_size(value); i++)
            reach_topic(t, json_array_get(value, i));
    }
}

struct listing {
    const struct kap_map *reached;
    struct kap_arena *arena;
    struct kap_str (*v)[2];
    size_t n, cap;
};

static void note_handler(void *ctx, struct kap_str topic, struct kap_str id, const char *kind)
{
    struct listing *l = ctx;
    if (!kap_map_get(l->reached, topic))
        return;
    KAP_GROW(l->v, l->cap, l->n + 1);
    l->v[l->n][0] = kap_arena_str(l->arena, topic);
    l->v[l->n++][1] = kap_arena_str(l->arena, id);
}

void kap_rule_topics_list(struct kap_rule_topics *t)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct listing l = { .reached = t->reached, .arena = arena };
    for (size_t known = 0; known < kap_map_len(t->reached);) {
        known = kap_map_len(t->reached);
        for (size_t i = 0; i < json_array_size(t->b->handlers); i++)
            follow(t, json_array_get(t->b->handlers, i));
    }
    kap_topics_each_handler(t->topics, note_handler, &l);
    for (size_t i = 0; i < l.n; i++)
        call(t, NULL, l.v[i][0], l.v[i][1]);
    kap_free(l.v);
}

/* --- events --- */

void kap_rule_topics_collect(struct kap_rule_topics *t, struct kap_event *ev, int64_t now_ns)
{
    struct kap_decision own = { 0 }, *m = t->depth ? &own : &t->decision;
    t->now_ns = now_ns;
    t->depth++;
    kap_topics_apply(t->topics, ev, now_ns, m);
    t->depth--;
    for (size_t i = 0; i < m->n; i++)
        report(t, ev, m->ids[i]);
    if (json_array_size(t->b->handlers)) /* only topics have handlers that wait */
        t->next_ns = kap_topics_next(t->topics);
    t->review_ns = now_ns;
    kap_decision_done(&own);
}

bool kap_rule_topics_inhibit(struct kap_rule_topics *t, const struct kap_event *ev)
{
    return kap_topics_is_inhibited(t->topics, ev);
}

size_t kap_rule_topics_globals(struct kap_rule_topics *t, const struct kap_graph_node *node, bool *changes_only)
{
    return kap_topics_globals(t->topics, node, changes_only);
}

enum kap_status kap_rule_topics_open(struct kap_rule_topics *t, struct kap_str topic, const struct kap_graph_node *node,
                                     struct kap_error *err)
{
    KAP_TRY(kap_topics_open(t->topics, topic, node, err));
    const struct kap_str named = kap_rule_topic_of(node);
    kap_map_put(t->reached, topic, t);
    if (named.n)
        kap_map_put(t->reached, named, t);
    return KAP_OK;
}

void kap_rule_topics_close(struct kap_rule_topics *t, struct kap_str topic)
{
    kap_topics_close(t->topics, topic);
}

void kap_rule_topics_tick(struct kap_rule_topics *t, int64_t now_ns)
{
    t->now_ns = now_ns;
    if (now_ns >= t->next_ns)
        t->next_ns = kap_topics_tick(t->topics, now_ns);
    while (now_ns >= t->review_ns) {
        t->review_ns = INT64_MAX;
        t->depth++; /* reviews may publish events */
        const int64_t wait_ns = kap_topics_run(t->topics, true);
        t->depth--;
        t->review_ns = KAP_MIN(t->review_ns, wait_ns == INT64_MAX ? INT64_MAX : now_ns + wait_ns);
    }
}
