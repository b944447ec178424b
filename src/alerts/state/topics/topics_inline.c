/* Creates the *inline* handlers of an alert node: those in its script, and the *global* ones that the configuration
 * adds to every alert node. They belong to the node's anonymous topic. A member also loads them for a task that runs
 * elsewhere, because it may have to deliver that task's events. topics.h and topics_internal.h describe the
 * functions. */
#include "alerts/notify/service.h"
#include "alerts/state/events/rule.h"
#include "alerts/state/topics/topics_internal.h"
#include "base/memory/mem.h"

/* Returns the configuration that a handler of this type uses if it has no options, provided that it is enabled and
 * `global`. Otherwise returns NULL. */
static const void *find_global_config(struct kap_topics *ts, const struct kap_handler_type *type)
{
    struct kap_handler_env env;
    kap_topics_get_env(ts, type, &env);
    for (size_t i = 0; i < env.nconfigs; i++) {
        const void *config = (const char *)env.config + i * type->config_size;
        if (kap_service_flag(type, config, "enabled") && kap_service_flag(type, config, "global") &&
            (env.nconfigs == 1 || kap_service_flag(type, config, "default")))
            return config;
    }
    return NULL;
}

static bool has_inline(const struct kap_graph_node *node, const struct kap_handler_type *type)
{
    for (size_t i = 0; i < node->nhandlers; i++)
        if (node->handlers[i].type == type)
            return true;
    return false;
}

size_t kap_topics_count_globals(struct kap_topics *ts, const struct kap_graph_node *node, bool *changes_only)
{
    size_t n = 0;
    *changes_only = false;
    for (const struct kap_handler_type *const *t = ts->opts.types; t && *t; t++) {
        const void *config = (*t)->method ? find_global_config(ts, *t) : NULL;
        if (!config)
            continue;
        *changes_only |= kap_service_flag(*t, config, "state-changes-only");
        n += !has_inline(node, *t);
    }
    return n;
}

/* An owned array of references to handlers. */
struct inlines {
    struct kap_handler **v;
    size_t n, cap;
};

/* Creates the handlers that are written in the node's script. */
static enum kap_status add_inlines(struct kap_topics *ts, const struct kap_graph_node *node, struct inlines *to,
                                   struct kap_error *err)
{
    for (size_t i = 0; i < node->nhandlers; i++) {
        struct kap_handler_env env;
        kap_topics_get_env(ts, node->handlers[i].type, &env);
        KAP_AUTO_FREE char *id = kap_asprintf("%s%zu", node->handlers[i].type->kind, i);
        KAP_GROW(to->v, to->cap, to->n + 1);
        KAP_TRY(kap_handler_new_inline(&node->handlers[i], node->graph, kap_str(id), &env, &to->v[to->n], err));
        to->n++;
    }
    return KAP_OK;
}

/* Creates a handler for each global kind that the node's script does not have itself. */
static enum kap_status add_globals(struct kap_topics *ts, const struct kap_graph_node *node, struct inlines *to,
                                   struct kap_error *err)
{
    for (const struct kap_handler_type *const *t = ts->opts.types; t && *t; t++) {
        if (!(*t)->method || has_inline(node, *t) || !find_global_config(ts, *t))
            continue;
        struct kap_handler_env env;
        kap_topics_get_env(ts, *t, &env);
        char none[] = "";
        KAP_AUTO_FREE char *id = kap_asprintf("%s%zu", (*t)->kind, to->n);
        const struct kap_handler_spec spec = { .topic = none, .id = id, .kind = none, .match = none };
        KAP_GROW(to->v, to->cap, to->n + 1);
        KAP_TRY(kap_handler_new(*t, &spec, &env, &to->v[to->n], err));
        to->n++;
    }
    return KAP_OK;
}

static void free_inlines(const struct inlines *made)
{
    for (size_t i = 0; i < made->n; i++)
        kap_handler_unref(made->v[i]);
    kap_free((void *)made->v);
}

/* Creates all inline handlers of the node in `ret`, which the caller then owns. On failure nothing is left to free. */
static enum kap_status create_inlines(struct kap_topics *ts, struct kap_str topic, const struct kap_graph_node *node,
                                      struct inlines *ret, struct kap_error *err)
{
    enum kap_status status = add_inlines(ts, node, ret, err);
    for (size_t i = 0; status == KAP_OK && i < ret->n; i++)
        kap_topics_precheck(ts, topic, ret->v[i]);
    if (status == KAP_OK)
        status = add_globals(ts, node, ret, err);
    if (status != KAP_OK)
        free_inlines(ret);
    else if (ret->n)
        /* Shrinks the array, because it is kept for a long time. */
        ret->v = kap_realloc((void *)ret->v, ret->n * sizeof *ret->v);
    return status;
}

/* Replaces the topic's inline handlers, and takes ownership of `made`. The previous handlers still deliver their
 * pending events. */
static void put_inlines(struct kap_topics *ts, struct kap_topic *t, struct inlines made)
{
    kap_topics_retire_inlines(ts, t);
    t->inlines = made.v;
    t->ninlines = made.n;
    kap_topic_mark_changed(ts, t);
}

/* Returns the interned value of the node's property topic(), or NULL if it is not set. */
static const struct kap_sym *get_named_topic(const struct kap_graph_node *node)
{
    const struct kap_str topic = kap_rule_get_topic(node);
    return topic.n ? kap_sym(topic) : NULL;
}

enum kap_status kap_topics_open(struct kap_topics *ts, struct kap_str topic, const struct kap_graph_node *node,
                                struct kap_error *err)
{
    struct inlines made = { 0 };
    KAP_TRY(create_inlines(ts, topic, node, &made, err));
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find_or_add(ts, topic);
    put_inlines(ts, t, made);
    t->named = get_named_topic(node);
    t->is_listed = true;
    t->is_closed = false;
    t->inlines_run_ns = 0;
    kap_unlock(&ts->lock);
    kap_alert_table_wake_driver(ts);
    return KAP_OK;
}

enum kap_status kap_topics_load_inlines(struct kap_topics *ts, struct kap_str topic, const struct kap_graph_node *node,
                                        int64_t run_ns, struct kap_error *err)
{
    struct inlines made = { 0 };
    KAP_TRY(create_inlines(ts, topic, node, &made, err));
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find_or_add(ts, topic);
    if (t->ninlines == 0 && made.n == 0) {
        t->inlines_run_ns = run_ns;
    } else if (t->ninlines == 0 || (t->is_closed && run_ns > t->inlines_run_ns)) {
        put_inlines(ts, t, made);
        t->named = get_named_topic(node);
        t->is_closed = true;
        t->inlines_run_ns = run_ns;
        made = (struct inlines){ 0 };
    }
    kap_unlock(&ts->lock);
    /* The handlers are left over if the task has started here meanwhile, or a later run's handlers were loaded. */
    free_inlines(&made);
    return KAP_OK;
}

bool kap_topic_lacks_inlines(const struct kap_topic *t, struct kap_str run)
{
    int64_t run_ns;
    return (t->is_closed || t->ninlines == 0) && kap_topic_is_anonymous(kap_sym_str(t->name)) &&
           kap_str_to_i64(run, &run_ns) && run_ns > t->inlines_run_ns;
}

/* Returns whether the event's topic is that of a replay's inline handlers. That topic is "REPLAY:TASK:NODE", where
 * REPLAY is the event's run. */
static bool is_for_replay_inlines(const struct kap_event *ev)
{
    KAP_AUTO_BUF struct kap_buf prefix = { 0 };
    kap_buf_addf(&prefix, "%.*s:%.*s:", KAP_STR_ARG(ev->run), KAP_STR_ARG(ev->task));
    return kap_str_has_prefix(ev->topic, kap_buf_str(&prefix));
}

bool kap_topic_lacks_inlines_for(const struct kap_topic *t, const struct kap_event *ev)
{
    return ev->is_replayed ? t->ninlines == 0 && t->inlines_run_ns == 0 && is_for_replay_inlines(ev)
                           : kap_topic_lacks_inlines(t, ev->run);
}

bool kap_topics_lacks_inlines(struct kap_topics *ts, const struct kap_event *ev)
{
    if (!kap_topic_is_anonymous(ev->topic) && !ev->is_replayed)
        return false;
    kap_lock(&ts->lock);
    const bool lacks = kap_topic_lacks_inlines_for(kap_topics_find_or_add(ts, ev->topic), ev);
    kap_unlock(&ts->lock);
    return lacks;
}
