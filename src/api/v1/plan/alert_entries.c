/* Implements alert_entries.h. The scripts of tasks that the changes cannot affect are evaluated when the first alert of
 * their task needs them. */
#include "api/v1/plan/alert_entries.h"

#include "alerts/state/events/forwarded_event.h"
#include "alerts/state/events/identity.h"
#include "alerts/state/events/labels.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/events/rule.h"
#include "alerts/state/topics/recipients.h"
#include "alerts/state/topics/routing.h"
#include "api/v1/plan/rule_pairs.h"
#include "base/containers/map.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/heartbeats.h"
#include "lang/pipeline/bind.h"
#include "lang/tick/tick.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/prometheus_rule/rule.h"
#include "stream/nodes/sources/query_prom.h"
#include "tasks/outlines.h"
#include "tasks/secrets.h"

struct kap_alert_entries {
    struct kap_draft_site *const *sites;
    const struct kap_api *api;
    json_t *changes;
    /* Holds the entries and their strings. */
    struct kap_arena *arena;
    /* The entries (struct kap_alert_entry) by a key that has all that they depend on. */
    struct kap_map *entries;
    /* The tasks that were evaluated (struct task) by ID. */
    struct kap_map *tasks;
    /* An object whose keys are the IDs of the tasks that the changes may affect. */
    json_t *affected;
    /* The Prometheus rules of these tasks on each side. */
    struct rule_list {
        struct kap_rule_version *v;
        size_t n;
    } rules[KAP_PLAN_SIDES];
    /* The rules before the changes by the addresses of their alert nodes, and as lists (struct namesake) by name. */
    struct kap_map *rules_by_node, *rules_by_name;
    /* The changes may route the alerts of an unchanged task differently. */
    bool changes_routes;
    /* The changes come from a user who may only read. */
    bool is_for_reader;
};

struct namesake {
    const struct kap_rule_version *rule;
    const struct namesake *next;
};

/* Describes a task before and after the changes. */
struct task {
    struct kap_str id;
    /* Each graph is owned, and is NULL if the task does not exist on that side. */
    struct kap_graph *graphs[KAP_PLAN_SIDES];
    bool is_enabled[KAP_PLAN_SIDES];
    bool is_edited;
};

/* --- Evaluating tasks --- */

/* Returns the settled graph of a task's definition, which the caller owns, or NULL if it is invalid. */
static struct kap_graph *evaluate_task(const struct kap_api *api, const json_t *definition)
{
    const struct kap_str type = kap_json_get_str(definition, "type");
    struct kap_tick_vars vars = { 0 };
    const struct kap_tick_options options = { .registry = kap_tasks_registry(api->tasks),
                                              .type = kap_str_is(type, "batch")    ? KAP_TASK_BATCH
                                                      : kap_str_is(type, "stream") ? KAP_TASK_STREAM
                                                                                   : KAP_TASK_INVALID,
                                              .vars = &vars };
    struct kap_tick_script *script = NULL;
    struct kap_graph *graph = NULL;
    struct kap_error err;
    if (kap_json_get_str(definition, "script").n &&
        kap_tick_vars_from_json(json_object_get(definition, "vars"), &vars, &err) == KAP_OK &&
        kap_tick_parse(kap_json_get_str(definition, "script"), &script, &err) == KAP_OK &&
        kap_tick_eval(script, &options, &graph, NULL, NULL, &err) == KAP_OK)
        kap_graph_settle(graph);
    kap_tick_script_free(script);
    kap_tick_vars_done(&vars);
    return graph;
}

/* Returns the definition of a task after the changes, with the script of its template, which the caller owns. As in an
 * update through the API, what the change omits stays, unless it has "replace". A reader's script or vars are not
 * combined with stored secrets, because they could put these where the plan shows them, as in the name of a topic. */
static json_t *merge_task(const struct kap_alert_entries *all, json_t *stored, json_t *change)
{
    json_t *merged = stored && !json_is_true(json_object_get(change, "replace")) ? json_deep_copy(stored)
                                                                                 : json_object();
    if (all->is_for_reader && (json_object_get(change, "script") || json_object_get(change, "vars") ||
                               json_object_get(change, "template-id")))
        kap_rule_hide_secrets(merged);
    if (json_object_get(change, "script"))
        json_object_del(merged, "template-id");
    json_object_update(merged, change);
    const struct kap_str template_id = kap_json_get_str(merged, "template-id");
    json_auto_t *template = json_incref(kap_plan_find_change(all->changes, "templates", template_id));
    if (!json_is_object(template) && template_id.n && json_object_get(change, "template-id")) {
        template = kap_tasks_get_rule(all->api->tasks, KAP_DEFINITION_TEMPLATE, template_id);
        if (all->is_for_reader)
            kap_rule_hide_secrets(template);
    }
    if (json_is_object(template)) {
        json_object_set(merged, "script", json_object_get(template, "script"));
        json_object_set_new(merged, "type", json_string(kap_json_get_cstr(template, "type")));
    }
    return merged;
}

/* Evaluates the task as it is after the changes. It stays as it is if the new definition is invalid. */
static void change_task(const struct kap_alert_entries *all, struct task *t, json_t *stored)
{
    json_t *change = kap_plan_find_change(all->changes, "tasks", t->id);
    if (json_is_null(change))
        return;
    json_auto_t *merged = merge_task(all, stored, change);
    const struct kap_str status = kap_json_get_str(change, "status");
    const bool is_same = json_equal(stored, merged);
    struct kap_graph *graph = is_same ? NULL : evaluate_task(all->api, merged), *former = t->graphs[KAP_PLAN_BEFORE];
    t->graphs[KAP_PLAN_AFTER] = graph ? graph : former ? kap_graph_ref(former) : NULL;
    t->is_enabled[KAP_PLAN_AFTER] = graph && status.n ? kap_str_is(status, "enabled") : t->is_enabled[KAP_PLAN_BEFORE];
    t->is_edited = graph && former &&
                   (!kap_str_eq(kap_json_get_str(stored, "script"), kap_json_get_str(merged, "script")) ||
                    json_object_size(json_object_get(change, "vars")) ||
                    json_object_size(json_object_get(stored, "vars")) >
                        json_object_size(json_object_get(merged, "vars")));
}

static const struct task *get_task(struct kap_alert_entries *all, struct kap_str id)
{
    struct task *t = kap_map_get(all->tasks, id);
    if (t)
        return t;
    t = KAP_ARENA_NEW(all->arena, struct task);
    t->id = kap_arena_str(all->arena, id);
    kap_map_put(all->tasks, id, t);
    json_auto_t *stored = kap_tasks_get_rule(all->api->tasks, KAP_DEFINITION_TASK, id);
    t->graphs[KAP_PLAN_BEFORE] = evaluate_task(all->api, stored);
    t->is_enabled[KAP_PLAN_BEFORE] = kap_tasks_is_enabled(all->api->tasks, id);
    change_task(all, t, stored);
    return t;
}

/* --- Following an alert node through a change --- */

/* Returns the alert node that has raised a recorded event, or NULL. An earlier edit may have renumbered it. */
static const struct kap_graph_node *find_raising_node(const struct kap_graph *g, const struct kap_event *ev)
{
    const struct kap_graph_node *found = NULL;
    for (size_t i = 0; i < g->n; i++) {
        const struct kap_graph_node *node = g->nodes[i];
        if (node->type != &kap_node_alert)
            continue;
        if (kap_str_is(ev->node, node->name))
            return node;
        const struct kap_str topic = kap_rule_get_topic(node);
        if (!found && (topic.n ? kap_str_eq(topic, ev->topic) : kap_topic_is_anonymous(ev->topic)))
            found = node;
    }
    return found;
}

/* Returns the number of alert nodes among the first `n` nodes of the graph. */
static size_t count_alert_nodes(const struct kap_graph *g, size_t n)
{
    size_t count = 0;
    for (size_t i = 0; i < n; i++)
        count += g->nodes[i]->type == &kap_node_alert;
    return count;
}

/* The ways in which an alert node can be like another. A higher sum means that it more likely continues that node. */
enum { SAME_POSITION = 1, SAME_SELECTION = 2, SAME_NAMING = 4 };

/* Returns the alert node of `g` that is most like `former`, or NULL if none has a likeness of at least `least`. */
static const struct kap_graph_node *find_similar_node(const struct kap_graph *g, const struct kap_graph_node *former,
                                                      int least)
{
    const struct kap_rule_hashes wanted = kap_rule_compute_hashes(former);
    const size_t position = count_alert_nodes(former->graph, former->index);
    const struct kap_graph_node *best = NULL;
    for (size_t i = 0, at = 0; g && i < g->n; i++) {
        if (g->nodes[i]->type != &kap_node_alert)
            continue;
        const struct kap_rule_hashes hashes = kap_rule_compute_hashes(g->nodes[i]);
        const int likeness = (hashes.naming == wanted.naming ? SAME_NAMING : 0) +
                             (hashes.selection == wanted.selection ? SAME_SELECTION : 0) +
                             (at++ == position ? SAME_POSITION : 0);
        if (likeness >= least) {
            best = g->nodes[i];
            least = likeness + 1;
        }
    }
    return best;
}

/* Returns the node of the Prometheus rule that feeds the alert node, or NULL. */
static const struct kap_graph_node *find_rule_node(const struct kap_graph_node *alert)
{
    const bool has_rule = alert->type == &kap_node_alert && alert->parents[0]->type == &kap_node_rule;
    return has_rule ? alert->parents[0] : NULL;
}

static const struct kap_rule_version *find_rule_version(const struct kap_alert_entries *all,
                                                        const struct kap_graph_node *alert)
{
    const uintptr_t address = (uintptr_t)alert;
    return kap_map_get(all->rules_by_node, kap_strn((const char *)&address, sizeof address));
}

/* Returns the alert node that continues `former` after the changes, and sets `*t` to its task. That is another task if
 * the node has moved there, as in a rename. Returns NULL if there is no such node. */
static const struct kap_graph_node *find_successor(struct kap_alert_entries *all, const struct kap_graph_node *former,
                                                   const struct task **t)
{
    const struct kap_graph *own = (*t)->is_enabled[KAP_PLAN_AFTER] ? (*t)->graphs[KAP_PLAN_AFTER] : NULL;
    const bool has_fewer = own && count_alert_nodes(own, own->n) < count_alert_nodes(former->graph, former->graph->n);
    const struct kap_graph_node *node = find_similar_node(own, former, has_fewer ? SAME_NAMING : SAME_POSITION);
    const struct kap_rule_version *rule = find_rule_version(all, former);
    if (rule && rule->partner) {
        *t = get_task(all, rule->partner->task);
        return rule->partner->alert;
    }
    if (rule) /* Another rule may have got the ID of its task. */
        return node && !find_rule_node(node) ? node : NULL;
    json_t *changes = json_object_get(all->changes, "tasks");
    for (void *it = json_object_iter(changes); it && !node; it = json_object_iter_next(changes, it)) {
        const struct task *other = get_task(all, kap_str(json_object_iter_key(it)));
        if (other->is_enabled[KAP_PLAN_AFTER])
            node = find_similar_node(other->graphs[KAP_PLAN_AFTER], former, SAME_NAMING + SAME_SELECTION);
        if (node)
            *t = other;
    }
    return node;
}

/* --- The labels of Prometheus rules --- */

static const struct kap_tag *find_label(const struct kap_rule_config *rule, const struct kap_sym *key)
{
    for (size_t i = 0; rule && i < rule->labels.n; i++)
        if (rule->labels.v[i].key == key)
            return &rule->labels.v[i];
    return NULL;
}

static bool is_template(struct kap_str text)
{
    return memmem(text.p, text.n, "{{", 2) != NULL;
}

/* Returns whether both versions of a rule exist, and have different names or labels. */
static bool is_relabelled(const struct kap_rule_config *before, const struct kap_rule_config *after)
{
    return before && after &&
           (!kap_str_eq(before->name, after->name) || kap_rule_hash_labels(before) != kap_rule_hash_labels(after));
}

/* Returns whether a posted alert has each label that the rule sets without a template. Its label `topic` may have been
 * replaced by that topic. */
static bool has_labels_of_rule(const struct kap_event *ev, const struct kap_rule_config *rule)
{
    for (const struct kap_tag *label = rule->labels.v; label && label < rule->labels.v + rule->labels.n; label++) {
        const struct kap_str name = kap_sym_str(label->key);
        if (!is_template(label->val) && !kap_str_eq(kap_event_get_label(ev, name), label->val) &&
            !(kap_str_is(name, "topic") && kap_str_eq(ev->topic, label->val)))
            return false;
    }
    return true;
}

/* Returns the affected rule from which a Prometheus has probably made a posted alert, or NULL. Among the rules with its
 * name and labels, that is the one with the most labels. */
static const struct kap_rule_version *find_posting_rule(const struct kap_alert_entries *all, const struct kap_event *ev)
{
    const struct kap_rule_version *best = NULL;
    for (const struct namesake *it = kap_map_get(all->rules_by_name, ev->task); it; it = it->next)
        if (has_labels_of_rule(ev, it->rule->config) && (!best || it->rule->config->labels.n > best->config->labels.n))
            best = it->rule;
    return best;
}

/* --- Entries --- */

/* Makes the alert enter one site through the node's inline handlers and through `topic`, unless that is empty. */
static void enter_at_node(struct kap_alert_entries *all, struct kap_alert_entry *entry, enum kap_plan_side side,
                          const struct task *t, const struct kap_graph_node *node, struct kap_str topic)
{
    struct kap_entry_side *to = &entry->sides[side];
    const struct kap_str anonymous = kap_str(kap_arena_printf(all->arena, "main:%s:%s", t->id.p, node->name));
    struct kap_error err;
    to->task = t->id;
    to->rule = find_rule_node(node) ? find_rule_node(node)->config : NULL;
    if (kap_topics_has_topic(all->sites[side]->topics, anonymous) ||
        kap_topics_open(all->sites[side]->topics, anonymous, node, &err) == KAP_OK)
        to->topics[to->ntopics++] = anonymous;
    if (topic.n)
        to->topics[to->ntopics++] = kap_arena_str(all->arena, topic);
}

static void enter_at_topic(struct kap_alert_entries *all, struct kap_entry_side *to, struct kap_str topic)
{
    to->topics[0] = kap_arena_str(all->arena, topic);
    to->ntopics = 1;
}

/* An alert of a task that no longer exists gets no topics. */
static void enter_from_task(struct kap_alert_entries *all, const struct kap_event *ev, struct kap_alert_entry *entry)
{
    const struct task *t = get_task(all, ev->task), *next = t;
    if (!t->graphs[KAP_PLAN_BEFORE])
        return;
    const struct kap_graph_node *former = find_raising_node(t->graphs[KAP_PLAN_BEFORE], ev);
    if (!former) { /* The configuration may have added the node, as it does for a global deadman. */
        for (enum kap_plan_side side = 0; side < KAP_PLAN_SIDES; side++)
            if (t->is_enabled[side])
                enter_at_topic(all, &entry->sides[side], ev->topic);
        entry->is_rule_gone = !t->is_enabled[KAP_PLAN_AFTER];
    } else {
        const struct kap_graph_node *node = find_successor(all, former, &next);
        if (t->is_enabled[KAP_PLAN_BEFORE])
            enter_at_node(all, entry, KAP_PLAN_BEFORE, t, former, kap_rule_get_topic(former));
        if (node)
            enter_at_node(all, entry, KAP_PLAN_AFTER, next, node, kap_rule_get_topic(node));
        entry->is_edited = node && t->is_edited;
        entry->is_rule_gone = !node;
    }
    if (entry->sides[KAP_PLAN_AFTER].ntopics == 0)
        entry->sides[KAP_PLAN_AFTER].absence = kap_arena_printf(all->arena, "the task %s %s", t->id.p,
                                                                !t->graphs[KAP_PLAN_AFTER] ? "is removed"
                                                                : !t->is_enabled[KAP_PLAN_AFTER]
                                                                    ? "is disabled"
                                                                    : "loses its alert node");
}

/* Makes an open-ended alert enter one site through the topics that a name stands for there. */
static void enter_by_name(struct kap_alert_entries *all, struct kap_alert_entry *entry, enum kap_plan_side side,
                          struct kap_str name)
{
    const struct kap_recipient to = kap_topics_find_recipient(all->sites[side]->topics, name, KAP_LOOKUP_TEAM_OR_PERSON,
                                                              all->arena);
    memcpy(entry->sides[side].topics, to.topics, sizeof to.topics);
    entry->sides[side].ntopics = to.n;
    if (to.n == 0)
        entry->sides[side].absence = kap_arena_printf(all->arena, "%.*s names no topic with handlers and no schedule",
                                                      KAP_STR_ARG(name));
}

/* Returns the name that an open-ended alert was addressed to, as far as its topic shows. */
static struct kap_str get_addressed_name(const struct kap_event *ev)
{
    const struct kap_str schedule = kap_topic_get_schedule(ev->topic);
    return schedule.n && !kap_schedule_is_personal(schedule) ? schedule : ev->topic;
}

static struct kap_str get_heartbeat_name(const struct kap_event *ev)
{
    const size_t prefix = KAP_MIN(ev->id.n, sizeof KAP_ORIGIN_HEARTBEAT);
    return kap_strn(ev->id.p + prefix, ev->id.n - prefix);
}

/* An alert of a heartbeat that no longer exists gets no topics. */
static void enter_from_heartbeat(struct kap_alert_entries *all, const struct kap_event *ev,
                                 struct kap_alert_entry *entry)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const struct kap_str name = get_heartbeat_name(ev);
    const json_t *change = kap_plan_find_change(all->changes, "heartbeats", name);
    struct kap_heartbeat_rule *former = NULL, *next = NULL;
    struct kap_error err;
    if (kap_definitions_get(all->api->heartbeats->definitions, KAP_DEFINITION_HEARTBEAT, name, &text, &err) != KAP_OK)
        return;
    json_auto_t *stored = json_loadb(text.p, text.n, 0, NULL);
    if (kap_heartbeat_rule_read(name, stored, &former, &err) != KAP_OK)
        return;
    enter_by_name(all, entry, KAP_PLAN_BEFORE, former->topic);
    if (json_is_object(change))
        (void)kap_heartbeat_rule_read(name, change, &next, &err);
    entry->is_rule_gone = json_is_null(change);
    if (entry->is_rule_gone)
        entry->sides[KAP_PLAN_AFTER].absence = kap_arena_printf(all->arena, "the heartbeat %.*s is removed",
                                                                KAP_STR_ARG(name));
    else
        enter_by_name(all, entry, KAP_PLAN_AFTER, (next ? next : former)->topic);
    kap_heartbeat_rule_free(former);
    kap_heartbeat_rule_free(next);
}

/* An alert in Alertmanager's format goes to the topic that its label names, if that exists, or else to the default
 * topic. It keeps that label only in the default topic. */
static struct kap_str get_posted_topic(const struct kap_event *ev)
{
    const struct kap_str label = kap_event_get_label(ev, KAP_STR("topic"));
    return label.n && kap_str_is(ev->topic, KAP_POSTED_TOPIC) ? label : ev->topic;
}

/* Returns the topic that a posted alert names once its rule has other labels. `topic` is the one that it names now. */
static struct kap_str get_relabelled_topic(const struct kap_rule_version *rule, struct kap_str topic)
{
    const struct kap_tag *label = find_label(rule->partner->config, kap_sym_c("topic"));
    if (label)
        return is_template(label->val) ? topic : label->val;
    return find_label(rule->config, kap_sym_c("topic")) ? KAP_STR(KAP_POSTED_TOPIC) : topic;
}

/* The alert follows the changes of `rule`, which may be NULL, because a Prometheus usually reads the same files. */
static void enter_from_post(struct kap_alert_entries *all, const struct kap_event *ev,
                            const struct kap_rule_version *rule, struct kap_alert_entry *entry)
{
    struct kap_str topics[KAP_PLAN_SIDES] = { get_posted_topic(ev), get_posted_topic(ev) };
    if (rule)
        entry->evaluator = rule->task;
    if (rule && rule->partner && is_relabelled(rule->config, rule->partner->config)) {
        entry->sides[KAP_PLAN_BEFORE].rule = rule->config;
        entry->sides[KAP_PLAN_AFTER].rule = rule->partner->config;
        entry->sides[KAP_PLAN_AFTER].task = rule->partner->config->name;
        topics[KAP_PLAN_AFTER] = get_relabelled_topic(rule, topics[KAP_PLAN_BEFORE]);
    }
    for (enum kap_plan_side side = 0; side < KAP_PLAN_SIDES; side++) {
        const bool exists =
            kap_topics_find_recipient(all->sites[side]->topics, topics[side], KAP_LOOKUP_TOPIC, all->arena).n;
        enter_at_topic(all, &entry->sides[side], exists ? topics[side] : KAP_STR(KAP_POSTED_TOPIC));
    }
}

static void make_key(const struct kap_event *ev, enum kap_origin origin, struct kap_buf *key)
{
    if (origin == KAP_FROM_HEARTBEAT)
        kap_buf_addf(key, "heartbeat %.*s", KAP_STR_ARG(get_heartbeat_name(ev)));
    else if (kap_origin_is_open_ended(origin))
        kap_buf_addf(key, "name %.*s", KAP_STR_ARG(get_addressed_name(ev)));
    else if (origin == KAP_FROM_PROMETHEUS)
        kap_buf_addf(key, "post %.*s", KAP_STR_ARG(get_posted_topic(ev)));
    else
        kap_buf_addf(key, "task %.*s %.*s %.*s", KAP_STR_ARG(ev->task), KAP_STR_ARG(ev->node), KAP_STR_ARG(ev->topic));
}

const struct kap_alert_entry *kap_alert_entries_find(struct kap_alert_entries *all, const struct kap_event *ev)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    const enum kap_origin origin = kap_identity_get_origin(ev);
    const struct kap_rule_version *rule = origin == KAP_FROM_PROMETHEUS ? find_posting_rule(all, ev) : NULL;
    make_key(ev, origin, &key);
    if (rule)
        kap_buf_addf(&key, " of rule %td", rule - all->rules[KAP_PLAN_BEFORE].v);
    struct kap_alert_entry *entry = kap_map_get(all->entries, kap_buf_str(&key));
    if (entry)
        return entry;
    entry = KAP_ARENA_NEW(all->arena, struct kap_alert_entry);
    kap_map_put(all->entries, kap_buf_str(&key), entry);
    if (origin == KAP_FROM_HEARTBEAT) {
        enter_from_heartbeat(all, ev, entry);
    } else if (kap_origin_is_open_ended(origin)) {
        enter_by_name(all, entry, KAP_PLAN_BEFORE, get_addressed_name(ev));
        enter_by_name(all, entry, KAP_PLAN_AFTER, get_addressed_name(ev));
    } else if (origin == KAP_FROM_PROMETHEUS) {
        enter_from_post(all, ev, rule, entry);
    } else if (kap_event_is_forwarded(ev) || kap_str_has_prefix(ev->node, KAP_STR("aggregate:"))) {
        /* No task of this server has raised the alert. */
        enter_at_topic(all, &entry->sides[KAP_PLAN_BEFORE], ev->topic);
        enter_at_topic(all, &entry->sides[KAP_PLAN_AFTER], ev->topic);
    } else {
        enter_from_task(all, ev, entry);
    }
    return entry;
}

const struct kap_alert_entry *kap_alert_entries_find_left_behind(struct kap_alert_entries *all,
                                                                 const struct kap_event *open)
{
    const enum kap_origin origin = kap_identity_get_origin(open);
    if (origin == KAP_FROM_PROMETHEUS && kap_alert_entries_find(all, open)->sides[KAP_PLAN_AFTER].rule) {
        struct kap_alert_entry *as_posted = KAP_ARENA_NEW(all->arena, struct kap_alert_entry);
        enter_from_post(all, open, NULL, as_posted);
        return as_posted;
    }
    if (!kap_origin_is_open_ended(origin))
        return NULL;
    const struct kap_entry_side *after = &kap_alert_entries_find(all, open)->sides[KAP_PLAN_AFTER];
    bool is_readdressed = after->ntopics > 0;
    for (size_t i = 0; i < after->ntopics; i++)
        is_readdressed &= !kap_str_eq(after->topics[i], open->topic);
    if (!is_readdressed)
        return NULL;
    struct kap_alert_entry *entry = KAP_ARENA_NEW(all->arena, struct kap_alert_entry);
    enter_at_topic(all, &entry->sides[KAP_PLAN_BEFORE], open->topic);
    enter_at_topic(all, &entry->sides[KAP_PLAN_AFTER], open->topic);
    return entry;
}

/* The series behind a past alert is not known, so a label with a template keeps the value that it had. */
struct kap_event kap_alert_entry_make_event(const struct kap_alert_entry *entry, enum kap_plan_side side,
                                            const struct kap_event *ev)
{
    const struct kap_rule_config *rule = entry->sides[side].rule, *former = entry->sides[KAP_PLAN_BEFORE].rule;
    struct kap_event raised = kap_event_borrow(ev);
    if (entry->sides[side].task.n)
        raised.task = entry->sides[side].task;
    if (!rule) {
        raised.tags = kap_tags_ref(ev->tags);
        return raised;
    }
    KAP_AUTO_FREE struct kap_tag *labels = KAP_ARRAY(struct kap_tag, ev->tags->n + rule->labels.n + 1);
    size_t n = 0;
    for (size_t i = 0; i < ev->tags->n; i++) {
        const struct kap_tag *own = find_label(rule, ev->tags->v[i].key);
        if (own ? is_template(own->val) : !find_label(former, ev->tags->v[i].key))
            labels[n++] = ev->tags->v[i];
    }
    for (size_t i = 0; i < rule->labels.n; i++)
        if (rule->labels.v[i].val.n && !is_template(rule->labels.v[i].val))
            labels[n++] = rule->labels.v[i];
    raised.tags = kap_tags_new(labels, n);
    raised.name = rule->name;
    raised.level = kap_labels_get_level(raised.tags);
    raised.from_labels = !kap_event_is_posted(ev);
    return raised;
}

/* --- Affected tasks --- */

static bool can_be_critical(const struct kap_graph_node *node)
{
    if (node->type != &kap_node_alert)
        return false;
    const void *crit = (const char *)node->config + kap_bind_find(node->type->props, KAP_STR("crit"))->offset;
    return *(const struct kap_expr *const *)crit != NULL;
}

static void collect_task_id(void *ids, const struct kap_task_input *task)
{
    json_array_append_new(ids, json_stringn(task->id.p, task->id.n));
}

/* Returns a new object whose keys are the IDs of the tasks that change, and of the enabled ones whose templates do. If
 * routes change, it also has the enabled tasks that may have a Prometheus rule. */
static json_t *list_affected_tasks(const struct kap_alert_entries *all)
{
    json_t *affected = json_object();
    json_auto_t *enabled = json_array();
    json_object_update(affected, json_object_get(all->changes, "tasks"));
    if (all->changes_routes || json_object_size(json_object_get(all->changes, "templates")))
        kap_tasks_each_enabled(all->api->tasks, collect_task_id, enabled);
    for (size_t i = 0; i < json_array_size(enabled); i++) {
        const struct kap_str id = kap_json_text(json_array_get(enabled, i));
        json_auto_t *stored = kap_tasks_get_rule(all->api->tasks, KAP_DEFINITION_TASK, id);
        if (kap_plan_find_change(all->changes, "templates", kap_json_get_str(stored, "template-id")) ||
            (all->changes_routes && strstr(kap_json_get_cstr(stored, "script"), "queryProm")))
            json_object_setn_new(affected, id.p, id.n, json_true());
    }
    return affected;
}

static void add_rule_versions(struct kap_alert_entries *all, const struct task *t, enum kap_plan_side side)
{
    const struct kap_graph *g = t->graphs[side];
    struct rule_list *list = &all->rules[side];
    for (size_t i = 0; g && i < g->n; i++) {
        const struct kap_graph_node *rule = find_rule_node(g->nodes[i]);
        if (!rule)
            continue;
        const struct kap_query_prom *query = rule->parents[0]->config;
        list->v = KAP_ARENA_GROW(all->arena, list->v, list->n);
        list->v[list->n++] = (struct kap_rule_version){ t->id, query->text, rule->config, g->nodes[i] };
    }
}

/* Evaluates the affected tasks, and pairs and indexes their Prometheus rules. */
static void index_rules(struct kap_alert_entries *all)
{
    const struct rule_list *before = &all->rules[KAP_PLAN_BEFORE], *after = &all->rules[KAP_PLAN_AFTER];
    for (void *it = json_object_iter(all->affected); it; it = json_object_iter_next(all->affected, it)) {
        const struct task *t = get_task(all, kap_str(json_object_iter_key(it)));
        add_rule_versions(all, t, KAP_PLAN_BEFORE);
        if (t->is_enabled[KAP_PLAN_AFTER])
            add_rule_versions(all, t, KAP_PLAN_AFTER);
    }
    kap_rule_versions_pair(before->v, before->n, after->v, after->n);
    for (size_t i = 0; i < before->n; i++) {
        struct kap_rule_version *rule = &before->v[i];
        const uintptr_t address = (uintptr_t)rule->alert;
        struct namesake *first = KAP_ARENA_NEW(all->arena, struct namesake);
        first->rule = rule;
        first->next = kap_map_put(all->rules_by_name, rule->config->name, first);
        kap_map_put(all->rules_by_node, kap_strn((const char *)&address, sizeof address), rule);
    }
}

void kap_alert_entries_each_affected(struct kap_alert_entries *all,
                                     void (*fn)(void *ctx, const struct kap_alert_entry *entry,
                                                const struct kap_event *ev),
                                     void *ctx)
{
    struct kap_event ev = { .level = KAP_LEVEL_CRITICAL, .tags = kap_tags_new(NULL, 0) };
    ev.id = ev.name = ev.message = ev.details = ev.group = ev.category = ev.run = KAP_STR("");
    for (void *it = json_object_iter(all->affected); it; it = json_object_iter_next(all->affected, it)) {
        const struct task *t = get_task(all, kap_str(json_object_iter_key(it)));
        const struct kap_graph *g = t->graphs[KAP_PLAN_BEFORE];
        for (size_t i = 0; g && i < g->n; i++) {
            const bool has_rule = find_rule_node(g->nodes[i]) != NULL;
            if (!has_rule && !(t->is_edited && can_be_critical(g->nodes[i])))
                continue;
            struct kap_alert_entry *entry = KAP_ARENA_NEW(all->arena, struct kap_alert_entry);
            ev.task = t->id;
            ev.node = kap_str(g->nodes[i]->name);
            ev.topic = kap_rule_get_topic(g->nodes[i]);
            enter_from_task(all, &ev, entry);
            const struct kap_rule_config *before = entry->sides[KAP_PLAN_BEFORE].rule,
                                         *after = entry->sides[KAP_PLAN_AFTER].rule;
            const bool has_new_labels = is_relabelled(before, after);
            entry->is_edited &= !has_rule || has_new_labels;
            if (has_new_labels || entry->is_edited || (all->changes_routes && before && after))
                fn(ctx, entry, &ev);
        }
    }
    kap_tags_unref(ev.tags);
}

/* Returns whether the site after the changes differs in more than its tasks, templates and heartbeats. */
static bool has_other_routes(const struct kap_draft_site *after)
{
    static const char *const kinds[] = { "handlers", "people", "schedules", "inhibitions", "silences", "disables" };
    bool has_kind = false;
    for (size_t i = 0; i < KAP_COUNT(kinds); i++)
        has_kind |= json_object_get(after->changes, kinds[i]) != NULL;
    return has_kind && after->is_changed;
}

struct kap_alert_entries *kap_alert_entries_new(struct kap_draft_site *const sites[KAP_PLAN_SIDES], bool is_for_reader)
{
    struct kap_alert_entries *all = KAP_NEW(struct kap_alert_entries);
    *all = (struct kap_alert_entries){ sites,           sites[0]->api, sites[0]->changes,
                                       kap_arena_new(), kap_map_new(), kap_map_new() };
    all->rules_by_node = kap_map_new();
    all->rules_by_name = kap_map_new();
    all->changes_routes = has_other_routes(sites[KAP_PLAN_AFTER]);
    all->is_for_reader = is_for_reader;
    all->affected = list_affected_tasks(all);
    index_rules(all);
    return all;
}

void kap_alert_entries_free(struct kap_alert_entries *all)
{
    void *t;
    for (size_t i = 0; kap_map_next(all->tasks, &i, NULL, &t);)
        for (enum kap_plan_side side = 0; side < KAP_PLAN_SIDES; side++)
            kap_graph_unref(((struct task *)t)->graphs[side]);
    json_decref(all->affected);
    kap_map_free(all->rules_by_node);
    kap_map_free(all->rules_by_name);
    kap_map_free(all->tasks);
    kap_map_free(all->entries);
    kap_arena_free(all->arena);
    kap_free(all);
}
