/* Simulates the topics and handlers of one rule in a backtest (topics.h). It wraps a private alert table (struct
 * kap_topics), drives it with the time of the data, and reports every delivery to it as sent. */
#include "tasks/offline/backtest/topics.h"

#include "alerts/state/events/rule.h"
#include "alerts/state/grouping/group_event.h"
#include "alerts/state/topics/topics.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"

#include <strings.h>

struct kap_rule_topics {
    struct kap_topics *topics;
    /* Reusable buffer for the handlers that get an event. */
    struct kap_decision decision;
    /* Set of the names of the topics that events of the rule can reach. */
    struct kap_map *reachable;
    const struct kap_backtest *b;
    kap_rule_topics_fn fn;
    /* Receives the recoveries of the command that is being executed. */
    void (*raise)(void *ctx, struct kap_event *ev);
    void *ctx;
    /* Returns `now_ns`, so that handlers with active hours go by the time of the data. */
    struct kap_clock clock;
    /* The time of the data, and the time at which kap_topics_tick() is due. */
    int64_t now_ns, next_tick_ns;
    /* Time at which kap_topics_run() is due. It reconciles the alerts with what was sent, and sends what is missing. */
    int64_t reconcile_ns;
    /* Number of calls into the alert table that are in progress. Handlers can publish further events from within such a
     * call. */
    unsigned depth;
};

static int64_t get_data_time(void *ctx)
{
    return ((const struct kap_rule_topics *)ctx)->now_ns;
}

/* Passes on an event that a `publish` or `aggregate` handler sends to another topic. */
static void publish(void *ctx, struct kap_str topic, struct kap_event *ev)
{
    struct kap_rule_topics *t = ctx;
    struct kap_event *derived = kap_event_derive(ev, topic);
    kap_rule_topics_collect(t, derived, t->now_ns);
    kap_event_unref(derived);
}

/* Gives a handler type the server's configuration, if any, and publish() as its way to reach other topics. */
static void get_handler_env(void *ctx, const struct kap_handler_type *type, struct kap_handler_env *ret)
{
    struct kap_rule_topics *t = ctx;
    if (t->b->env)
        t->b->env(t->b->env_ctx, type, ret);
    ret->ctx = t;
    ret->publish = publish;
}

/* Adds the topic handlers that the options of the backtest define. */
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

static void on_notify(void *ctx, struct kap_event *ev, struct kap_str handler, struct kap_str note);

static void on_raise(void *ctx, struct kap_event *ev)
{
    const struct kap_rule_topics *t = ctx;
    if (t->raise)
        t->raise(t->ctx, ev);
}

enum kap_status kap_rule_topics_new(const struct kap_backtest *b, const struct kap_handler_type *const *types,
                                    kap_rule_topics_fn fn, void *ctx, struct kap_rule_topics **ret,
                                    struct kap_error *err)
{
    struct kap_rule_topics *t = KAP_NEW(struct kap_rule_topics);
    t->clock = (struct kap_clock){ get_data_time, get_data_time, t };
    const struct kap_topics_options options = { .types = types,
                                                .env = get_handler_env,
                                                .env_ctx = t,
                                                .clock = &t->clock,
                                                .driver = { .ctx = t, .notify = on_notify, .raise = on_raise } };
    t->reachable = kap_map_new();
    t->b = b;
    t->fn = fn;
    t->ctx = ctx;
    t->next_tick_ns = INT64_MAX;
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
    kap_map_free(t->reachable);
    kap_free(t);
}

/* Returns the option that says where a handler sends to, such as "#ops", or "". URLs are not used, because they make
 * poor names and may contain secrets. */
static struct kap_str get_target(const struct kap_handler *h)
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

/* Returns true if the live dispatcher would combine bursts of alerts for this handler. h->type is a muted copy without
 * functions, so `send_many` is looked up in the original registry. */
static bool combines_bursts(const struct kap_rule_topics *t, const struct kap_handler *h)
{
    for (const struct kap_handler_type *const *type = t->b->registry->handlers; *type; type++)
        if (strcmp((*type)->kind, h->type->kind) == 0 && (*type)->send_many)
            return false;
    return t->b->single_messages && h->rules.deliver == KAP_DELIVER_NEWEST && !h->has_option_templates &&
           !kap_handler_has_groups(h);
}

/* Describes the handler `id` of `topic` and passes it to the owner's callback. If `ev` is NULL, handlers that only pass
 * events on within the server are skipped. */
static void call_owner(struct kap_rule_topics *t, const struct kap_event *ev, struct kap_str topic, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    struct kap_handler *h = kap_topics_find_handler(t->topics, topic, id);
    if (h && h->graph) { /* The handler is defined in the script. */
        const struct kap_str target = get_target(h);
        kap_buf_addf(&name, "%s%s%.*s", h->type->kind, target.n ? " " : "", KAP_STR_ARG(target));
    } else {
        kap_buf_addf(&name, "%.*s/%.*s", KAP_STR_ARG(topic), KAP_STR_ARG(id));
    }
    const struct kap_rule_receiver to = { .name = kap_buf_str(&name),
                                          .topic = topic,
                                          .id = id,
                                          .combines_alerts = h && combines_bursts(t, h),
                                          .is_oncall = h && strcmp(h->type->kind, "oncall") == 0 };
    if (ev || (h && (!h->type->internal || to.is_oncall)))
        t->fn(t->ctx, ev, &to);
    kap_handler_unref(h);
}

static void apply_result(void *topics, const struct kap_notification_result *r)
{
    (void)kap_topics_record_result(topics, r);
}

/* Reports a delivery of the event to the handler `id`, and records in the alert table that the endpoint accepted it. */
static void simulate_delivery(struct kap_rule_topics *t, const struct kap_event *ev, struct kap_str id)
{
    call_owner(t, ev, ev->topic, id);
    kap_event_spread_result(ev, id, KAP_RESULT_SENT, t->now_ns, apply_result, t->topics);
}

/* Called by the alert table when reconciling finds a notification that is due. */
static void on_notify(void *ctx, struct kap_event *ev, struct kap_str handler, struct kap_str note)
{
    if (handler.n)
        simulate_delivery(ctx, ev, handler);
}

/* --- Listing the reachable handlers --- */

static void mark_reachable(struct kap_rule_topics *t, const json_t *name)
{
    if (json_is_string(name))
        kap_map_put(t->reachable, kap_str(json_string_value(name)), t);
}

/* If `spec` defines a handler that forwards the events of a reachable topic, marks its destinations as reachable. They
 * are in the option "topics" of a `publish` handler, and in the option "topic" of an `aggregate` handler. */
static void follow_forwarding(struct kap_rule_topics *t, const json_t *spec)
{
    const char *topic = json_string_value(json_object_get(spec, "topic")), *key;
    const char *kind = json_string_value(json_object_get(spec, "kind"));
    json_t *value;
    if (!topic || !kind || !kap_map_get(t->reachable, kap_str(topic)) ||
        (strcmp(kind, "publish") != 0 && strcmp(kind, "aggregate") != 0))
        return;
    json_object_foreach(json_object_get(spec, "options"), key, value)
    {
        if (strncasecmp(key, "topic", strlen("topic")) != 0)
            continue;
        mark_reachable(t, value);
        for (size_t i = 0; i < json_array_size(value); i++)
            mark_reachable(t, json_array_get(value, i));
    }
}

/* Collects the handlers of the reachable topics. */
struct handler_list {
    const struct kap_map *reachable;
    struct kap_arena *arena;
    /* Pairs of topic and handler ID. */
    struct kap_str (*v)[2];
    size_t n, cap;
};

static void collect_handler(void *ctx, struct kap_str topic, struct kap_str id, const char *kind)
{
    struct handler_list *l = ctx;
    if (!kap_map_get(l->reachable, topic))
        return;
    KAP_GROW(l->v, l->cap, l->n + 1);
    l->v[l->n][0] = kap_arena_str(l->arena, topic);
    l->v[l->n++][1] = kap_arena_str(l->arena, id);
}

void kap_rule_topics_list(struct kap_rule_topics *t)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct handler_list l = { .reachable = t->reachable, .arena = arena };
    for (size_t nreachable = 0; nreachable < kap_map_len(t->reachable);) {
        nreachable = kap_map_len(t->reachable);
        for (size_t i = 0; i < json_array_size(t->b->handlers); i++)
            follow_forwarding(t, json_array_get(t->b->handlers, i));
    }
    kap_topics_each_handler(t->topics, collect_handler, &l);
    for (size_t i = 0; i < l.n; i++)
        call_owner(t, NULL, l.v[i][0], l.v[i][1]);
    kap_free(l.v);
}

/* --- Events and time --- */

void kap_rule_topics_collect(struct kap_rule_topics *t, struct kap_event *ev, int64_t now_ns)
{
    struct kap_decision nested = { 0 }, *decision = t->depth ? &nested : &t->decision;
    t->now_ns = now_ns;
    t->depth++;
    kap_topics_apply(t->topics, ev, now_ns, decision);
    t->depth--;
    for (size_t i = 0; i < decision->n; i++)
        simulate_delivery(t, ev, decision->ids[i]);
    if (json_array_size(t->b->handlers)) /* Only topic handlers can have timers. */
        t->next_tick_ns = kap_topics_get_next_tick(t->topics);
    t->reconcile_ns = now_ns;
    kap_decision_done(&nested);
}

void kap_rule_topics_execute(struct kap_rule_topics *t, struct kap_str command, int64_t now_ns,
                             void (*raise)(void *ctx, struct kap_event *ev))
{
    t->now_ns = t->reconcile_ns = now_ns;
    t->raise = raise;
    kap_topics_execute(t->topics, command);
    t->raise = NULL;
}

bool kap_rule_topics_is_inhibited(struct kap_rule_topics *t, const struct kap_event *ev)
{
    return kap_topics_is_inhibited(t->topics, ev);
}

size_t kap_rule_topics_globals(struct kap_rule_topics *t, const struct kap_graph_node *node, bool *changes_only)
{
    return kap_topics_count_globals(t->topics, node, changes_only);
}

enum kap_status kap_rule_topics_open(struct kap_rule_topics *t, struct kap_str topic, const struct kap_graph_node *node,
                                     struct kap_error *err)
{
    KAP_TRY(kap_topics_open(t->topics, topic, node, err));
    const struct kap_str named = kap_rule_get_topic(node);
    kap_map_put(t->reachable, topic, t);
    if (named.n)
        kap_map_put(t->reachable, named, t);
    return KAP_OK;
}

void kap_rule_topics_close(struct kap_rule_topics *t, struct kap_str topic)
{
    kap_topics_close(t->topics, topic);
}

void kap_rule_topics_tick(struct kap_rule_topics *t, int64_t now_ns)
{
    t->now_ns = now_ns;
    if (now_ns >= t->next_tick_ns)
        t->next_tick_ns = kap_topics_tick(t->topics, now_ns);
    while (now_ns >= t->reconcile_ns) {
        t->reconcile_ns = INT64_MAX;
        t->depth++; /* Reconciling may publish events. */
        const int64_t wait_ns = kap_topics_run(t->topics, true);
        t->depth--;
        t->reconcile_ns = KAP_MIN(t->reconcile_ns, wait_ns == INT64_MAX ? INT64_MAX : now_ns + wait_ns);
    }
}
