#include "tasks/offline/backtest/topics.h"

#include "alerts/state/topics.h"
#include "base/mem.h"

struct kap_rule_topics {
    struct kap_topics *topics;
    struct kap_topic_matches matches;
    const struct kap_backtest *b;
    kap_rule_topics_fn fn;
    void *ctx;
    struct kap_clock clock; /* of the data, for the hours of handlers */
    int64_t now_ns, next_ns;
    uint32_t looked_s; /* when states that are sent later were looked for */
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

enum kap_status kap_rule_topics_new(const struct kap_backtest *b, const struct kap_handler_type *const *types,
                                    kap_rule_topics_fn fn, void *ctx, struct kap_rule_topics **ret,
                                    struct kap_error *err)
{
    struct kap_rule_topics *t = KAP_NEW(struct kap_rule_topics);
    t->clock = (struct kap_clock){ time_of_data, time_of_data, t };
    const struct kap_topics_options options = { .types = types, .env = env, .env_ctx = t, .clock = &t->clock };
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
    kap_topic_matches_done(&t->matches);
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

/* The endpoint accepts it. */
static void report(struct kap_rule_topics *t, const struct kap_event *ev, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    struct kap_handler *h = kap_topics_handler(t->topics, ev->topic, id);
    if (h && h->graph) { /* of the script */
        const struct kap_str target = target_of(h);
        kap_buf_addf(&name, "%s%s%.*s", h->type->kind, target.n ? " " : "", KAP_STR_ARG(target));
    } else {
        kap_buf_addf(&name, "%.*s/%.*s", KAP_STR_ARG(ev->topic), KAP_STR_ARG(id));
    }
    kap_handler_unref(h);
    t->fn(t->ctx, ev, kap_buf_str(&name));
    kap_topics_answered(t->topics, ev, id, false);
}

void kap_rule_topics_collect(struct kap_rule_topics *t, struct kap_event *ev, int64_t now_ns)
{
    struct kap_topic_matches own = { 0 }, *m = t->depth ? &own : &t->matches;
    t->now_ns = now_ns;
    t->depth++;
    kap_topics_apply(t->topics, ev, now_ns, m);
    t->depth--;
    for (size_t i = 0; i < m->n; i++)
        report(t, ev, m->ids[i]);
    if (json_array_size(t->b->handlers)) /* only topics have handlers that wait */
        t->next_ns = kap_topics_next(t->topics);
    kap_topic_matches_done(&own);
}

size_t kap_rule_topics_globals(struct kap_rule_topics *t, const struct kap_graph_node *node, bool *changes_only)
{
    return kap_topics_globals(t->topics, node, changes_only);
}

enum kap_status kap_rule_topics_open(struct kap_rule_topics *t, struct kap_str topic, const struct kap_graph_node *node,
                                     struct kap_error *err)
{
    return kap_topics_open(t->topics, topic, node, err);
}

void kap_rule_topics_close(struct kap_rule_topics *t, struct kap_str topic)
{
    kap_topics_close(t->topics, topic);
}

/* The latest event of an ID, for one handler. */
static void send_state(struct kap_rule_topics *t, const struct kap_topic_due *due)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_event *ev;
    if (!kap_topics_pack(t->topics, due->topic, due->id, &state) ||
        kap_event_decode(kap_buf_str(&state), &ev, NULL) != KAP_OK)
        return;
    ev->topic = kap_arena_str(ev->arena, due->topic);
    ev->is_late = true;
    kap_topics_send_state(t->topics, ev, due->handler, false, &t->matches);
    for (size_t i = 0; i < t->matches.n; i++)
        report(t, ev, t->matches.ids[i]);
    kap_event_unref(ev);
}

/* Repetitions, and what handlers are sent when their hours begin. */
static void send_later(struct kap_rule_topics *t)
{
    const uint32_t now_s = (uint32_t)(t->now_ns / 1000000000), since_s = t->looked_s;
    t->looked_s = now_s;
    if (now_s == since_s || !kap_topics_may_be_due(t->topics))
        return;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    size_t n = 0;
    const struct kap_topic_due *due = kap_topics_due(t->topics, since_s, now_s, arena, &n);
    for (size_t i = 0; i < n; i++)
        send_state(t, &due[i]);
}

void kap_rule_topics_tick(struct kap_rule_topics *t, int64_t now_ns)
{
    t->now_ns = now_ns;
    if (now_ns >= t->next_ns)
        t->next_ns = kap_topics_tick(t->topics, now_ns);
    send_later(t);
}
