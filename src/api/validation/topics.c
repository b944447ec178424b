/* Finds mistakes between the tasks that publish to a topic and the topic's handlers:
 * - The topic has no handler.
 * - A handler's match (the expression that selects its events) needs a tag that the alerts of a task lack.
 * - A call of topic() behind mqtt() misses a topic that the script names.
 * - Two alert nodes produce the same event IDs, so that their alerts cannot be told apart.
 *
 * This is a part of the validation of definitions (internal.h). It compares the *proposed* definitions, which are being
 * checked, with each other and with the stored ones that will remain. Alert nodes are represented by their *outlines*,
 * which summarize their topic, tags and event IDs. */
#include "api/validation/internal.h"

#include "alerts/notify/match_terms.h"
#include "alerts/state/topics/routing.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "lang/pipeline/bind.h"
#include "stream/nodes/alert/alert_fields.h"
#include "tasks/outlines.h"

/* The maximum number of stored tasks that are reported for dropping the tags of one handler. */
enum { DROPPING_TASKS_MAX = 5 };

/* Adds a handler to a topic, with its parsed match. An invalid match is treated as none; another check reports it. */
static void add_topic_handler(struct validation *v, struct known_topic *t, struct known_handler h, struct kap_str match)
{
    if (kap_match_is_terms(match))
        (void)kap_match_parse_terms(match, &h.terms, NULL);
    else if (match.n && kap_tick_lambda_parse(match, &h.match, NULL) != KAP_OK)
        h.match = NULL;
    t->handlers = KAP_ARENA_GROW(v->arena, t->handlers, t->nhandlers);
    t->handlers[t->nhandlers++] = h;
}

/* Adds the match of a stored handler to the JSON object `ctx`, under the handler's ID. */
static void copy_match(void *ctx, const struct kap_handler_spec *spec)
{
    json_object_set_new(ctx, spec->id, json_string(spec->match));
}

/* Returns the entry of a topic, which is created if it is new. */
static struct known_topic *get_topic(struct validation *v, struct kap_str name)
{
    struct known_topic *t = kap_map_get(v->topics, name);
    if (t)
        return t;
    t = KAP_ARENA_NEW(v->arena, struct known_topic);
    t->alerts = kap_map_new();
    kap_map_put(v->topics, name, t);
    return t;
}

/* Returns the entry of a topic, including the stored handlers that the proposal keeps. Checking one handler does not
 * need these, and parsing them each time would make the cost of defining many handlers quadratic. */
static struct known_topic *get_whole_topic(struct validation *v, struct kap_str name)
{
    struct known_topic *t = get_topic(v, name);
    if (t->has_stored_handlers)
        return t;
    t->has_stored_handlers = true;
    json_t *stored = json_object(), *match;
    const char *id;
    if (v->site->topics)
        kap_topics_each_spec(v->site->topics, name, copy_match, stored);
    json_object_foreach(stored, id, match)
    {
        const char *key = kap_arena_printf(v->arena, "%.*s/%s", KAP_STR_ARG(name), id);
        if (validation_keeps_stored(v, "handlers", key))
            add_topic_handler(v, t, (struct known_handler){ key }, kap_json_text(match));
    }
    json_decref(stored);
    return t;
}

void validation_add_handler(struct validation *v, const json_t *body)
{
    add_topic_handler(v, get_topic(v, kap_json_get_str(body, "topic")),
                      (struct known_handler){ v->subject.id, .is_proposed = true }, kap_json_get_str(body, "match"));
}

/* Returns whether the validation knows all handlers that the topics will have. */
static bool knows_all_handlers(const struct validation *v)
{
    return v->site->topics || validation_is_listed(v, "complete", "handlers");
}

void validation_require_handler(struct validation *v, struct kap_str topic)
{
    validation_mark_used(v->used_topics, topic);
    if (knows_all_handlers(v) && get_whole_topic(v, topic)->nhandlers == 0)
        validation_warn(v, "no-handler", "the topic %.*s has no handler, so nobody is notified", KAP_STR_ARG(topic));
}

/* Returns true if the handler seems to take "severity" for the level of the node's alerts, which it is in silences and
 * inhibitions. If the data may have such a tag, only a server says so, because `check -strict` fails on a warning. The
 * tasks of rule files, which send to KAP_POSTED_TOPIC, do have the tag. */
static bool mistakes_severity(const struct validation *v, const struct known_handler *h,
                              const struct kap_alert_outline *a)
{
    for (size_t i = 0; i < a->kept.n; i++)
        if (kap_str_is(a->kept.v[i], "severity"))
            return false;
    return (v->site->topics || kap_alert_drops_tag(a, KAP_STR("severity"))) &&
           !kap_str_is(a->topic, KAP_POSTED_TOPIC) && validation_compares_severity(kap_tick_lambda_expr(h->match));
}

/* Warns about each tag that the match of `h` needs and that the alert node `a` of `task` drops. Tags that are keys of
 * `reported` are skipped, and newly reported ones are added there. */
static void check_tags(struct validation *v, const struct known_handler *h, const char *task,
                       const struct kap_alert_outline *a, json_t *reported)
{
    const bool has_wrong_severity = h->match && mistakes_severity(v, h, a);
    if ((!h->match && !h->terms) || (!a->has_only_kept && a->deleted.n == 0 && !has_wrong_severity))
        return;
    json_t *tags = json_object(), *value;
    const char *tag;
    if (h->terms)
        validation_list_tags_of_terms(h->terms, kap_str(task), tags);
    else
        validation_list_tags(kap_tick_lambda_expr(h->match), kap_str(task), tags);
    if (has_wrong_severity && json_object_get(tags, "severity") && !json_object_get(reported, "severity")) {
        validation_warn(v, "match",
                        "the handler %s matches the tag \"severity\", which %s does not set; for the level of "
                        "its alerts, write level() == CRITICAL",
                        h->id, *task ? task : "this rule");
        json_object_set_new(reported, "severity", json_true());
    }
    json_object_foreach(tags, tag, value)
    {
        if (json_object_get(reported, tag) || !kap_alert_drops_tag(a, kap_str(tag)))
            continue;
        json_t *finding = validation_warn(
            v, "dropped-tag",
            "the handler %s matches the tag \"%s\", which the alerts of %s lack; keep it with groupBy()", h->id, tag,
            *task ? task : "this rule");
        json_object_set_new(finding, "tag", json_string(tag));
        json_object_set(reported, tag, value);
    }
    json_decref(tags);
}

/* Warns, once for each proposed node `own`, if it has the same event IDs as the node `other` of `task`. Nodes of one
 * task that read the same measurement are exempt, because they may set the levels of one alert on purpose. */
static void check_ids(struct validation *v, struct known_alert *own, const char *task,
                      const struct kap_alert_outline *other)
{
    if (own->has_id_warning || !kap_alerts_share_ids(own->outline, other))
        return;
    const bool is_same_task = strcmp(own->task, task) == 0;
    if (is_same_task && own->outline->source_hash == other->source_hash)
        return;
    own->has_id_warning = true;
    v->subject = (struct subject){ "task", own->task, own->outline->line, own->outline->character };
    validation_warn(v, "shared-id", "%s %s has the same event IDs in the topic %s, so the two are one alert; %s",
                    is_same_task ? "another node of" : "the task", task, other->topic.p,
                    is_same_task ? "give each its own id()" : "add {{ .TaskName }} to id()");
}

static struct kap_str get_id_key(const struct kap_alert_outline *a)
{
    return kap_strn((const char *)&a->id_hash, sizeof a->id_hash);
}

/* Compares a proposed alert node with those that the topic has so far, and adds it to them. */
static void add_known_alert(struct validation *v, const struct known_topic *t, struct known_alert own)
{
    struct similar_alerts *similar = kap_map_get(t->alerts, get_id_key(own.outline));
    if (!similar)
        kap_map_put(t->alerts, get_id_key(own.outline), similar = KAP_ARENA_NEW(v->arena, struct similar_alerts));
    for (size_t i = 0; i < similar->n && !own.has_id_warning; i++)
        check_ids(v, &own, similar->v[i].task, similar->v[i].outline);
    similar->v = KAP_ARENA_GROW(v->arena, similar->v, similar->n);
    similar->v[similar->n++] = own;
}

/* Warns about each MQTT handler of the node whose topic() replaces the argument of its mqtt(). */
static void check_replaced_mqtt_topics(struct validation *v, const struct kap_graph_node *node)
{
    for (const struct kap_graph_call *call = node->calls; call; call = call->next) {
        const struct kap_graph_handler *h = call->handler < 0 || call->prop ? NULL : &node->handlers[call->handler];
        if (!h || strcmp(h->type->kind, "mqtt") != 0)
            continue;
        const size_t offset = kap_bind_find(h->type->props, KAP_STR("topic"))->offset;
        const struct kap_str argument = call->args[0].value.s;
        if (argument.n && !kap_str_eq(argument, *(const struct kap_str *)((const char *)h->options + offset)))
            validation_warn(v, "invalid",
                            "topic() replaces the argument of mqtt(), so the MQTT topic %.*s gets nothing; call mqtt() "
                            "once for each MQTT topic",
                            KAP_STR_ARG(argument));
    }
}

/* Warns if topic() behind mqtt() keeps the events of an alert node from a topic that has handlers, or may have some. */
static void check_mistaken_topic(struct validation *v, const struct kap_graph_node *node)
{
    const struct kap_str topic = kap_alert_mistaken_topic(node);
    if (topic.n && (!knows_all_handlers(v) || kap_topic_get_schedule(topic).n || get_whole_topic(v, topic)->nhandlers))
        validation_warn(v, "invalid", KAP_MISTAKEN_TOPIC_FORMAT, topic.p);
}

void validation_check_mqtt_topics(struct validation *v, const struct kap_graph_node *node)
{
    check_mistaken_topic(v, node);
    check_replaced_mqtt_topics(v, node);
}

void validation_add_alerts(struct validation *v, const struct kap_graph *g)
{
    struct kap_task_outline *outline = kap_task_outline_new(g, kap_str(v->subject.id));
    v->outlines = KAP_ARENA_GROW(v->arena, v->outlines, v->noutlines);
    v->outlines[v->noutlines++] = outline;
    for (size_t i = 0; outline && i < outline->n; i++) {
        if (outline->v[i].topic.n == 0)
            continue;
        struct known_alert own = { v->subject.id, &outline->v[i] };
        struct known_topic *t = get_whole_topic(v, own.outline->topic);
        json_t *reported = json_object();
        validation_mark_used(v->used_topics, own.outline->topic);
        v->subject.line = own.outline->line;
        v->subject.character = own.outline->character;
        for (size_t k = 0; k < t->nhandlers; k++)
            check_tags(v, &t->handlers[k], own.task, own.outline, reported);
        json_decref(reported);
        add_known_alert(v, t, own);
    }
}

/* Checks an alert node of a stored task against the proposed alert nodes and handlers of its topic, unless the proposal
 * replaces or removes that task. */
static void check_stored_alert(void *ctx, struct kap_str task, const struct kap_alert_outline *a)
{
    struct validation *v = ctx;
    struct known_topic *t = kap_map_get(v->topics, a->topic);
    if (a->topic.n == 0 || !validation_keeps_stored(v, "tasks", task.p))
        return;
    validation_mark_used(v->used_topics, a->topic);
    if (!t)
        return;
    const struct similar_alerts *similar = kap_map_get(t->alerts, get_id_key(a));
    for (size_t i = 0; similar && i < similar->n; i++)
        check_ids(v, &similar->v[i], task.p, a);
    for (size_t i = 0; i < t->nhandlers; i++) {
        struct known_handler *h = &t->handlers[i];
        if (!h->is_proposed || h->ndropping == DROPPING_TASKS_MAX)
            continue;
        json_t *reported = json_object();
        v->subject = (struct subject){ "handler", h->id };
        check_tags(v, h, task.p, a, reported);
        h->ndropping += json_object_size(reported) > 0;
        json_decref(reported);
    }
}

void validation_compare_stored_tasks(struct validation *v)
{
    if (v->site->tasks && kap_map_len(v->topics))
        kap_tasks_each_outline(v->site->tasks, check_stored_alert, v);
}

void validation_free_topics(struct validation *v)
{
    void *p;
    for (size_t i = 0; kap_map_next(v->topics, &i, NULL, &p);) {
        const struct known_topic *t = p;
        for (size_t k = 0; k < t->nhandlers; k++) {
            kap_tick_lambda_free(t->handlers[k].match);
            kap_alert_filter_free(t->handlers[k].terms);
        }
        kap_map_free(t->alerts);
    }
    for (size_t i = 0; i < v->noutlines; i++)
        kap_task_outline_free(v->outlines[i]);
    kap_map_free(v->topics);
}
