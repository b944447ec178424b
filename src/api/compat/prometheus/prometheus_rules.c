/* Implements GET /api/v1/rules and /api/v1/alerts of Prometheus' API, with which Grafana lists alerts.
 *
 * Each `rule` node of a task is shown as an alerting rule. If the task runs on this member, its pending and firing
 * alerts ("rule instances") are read from the node, on the task's worker thread. Every other enabled task is shown as
 * one rule too. The alerts of those tasks, and of rule nodes that do not run here, are the open alerts in the alert
 * table. */
#include "api/compat/prometheus/prometheus.h"

#include "api/v1/forwarding/proxy.h"
#include "api/v1/health/problem_checks.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "stream/engine/engine.h"
#include "stream/nodes/prometheus_rule/rule.h"
#include "stream/nodes/sources/query_prom.h"
#include "stream/runtime/instance.h"
#include "tasks/task.h"

/* --- Alerts --- */

static void write_string_member(void *j, struct kap_str key, struct kap_str value)
{
    kap_json_keyn(j, key);
    kap_json_str(j, value);
}

/* Writes the annotations of an alert. For an event with its own labels they are its string fields, and for any other
 * the message is the summary. */
static void write_annotations(struct kap_json *j, const struct kap_event *ev)
{
    kap_json_member_object(j, "annotations");
    if (!kap_event_has_labels(ev))
        kap_json_member_str(j, "summary", ev->message);
    for (size_t i = 0; kap_event_has_labels(ev) && i < ev->nfields; i++) {
        const struct kap_str name = kap_sym_str(ev->fields[i].key);
        if (ev->fields[i].v.type == KAP_STRING && !kap_str_is(name, KAP_RULE_LINK) && !kap_str_is(name, "endsAt"))
            write_string_member(j, name, ev->fields[i].v.s);
    }
    kap_json_object_end(j);
}

static void write_alert(struct kap_json *j, const struct kap_event *ev, bool is_firing, struct kap_str value)
{
    kap_json_object(j);
    kap_json_member_object(j, "labels");
    kap_event_labels(ev, write_string_member, j);
    kap_json_object_end(j);
    write_annotations(j, ev);
    kap_json_member_cstr(j, "state", is_firing ? "firing" : "pending");
    kap_json_member_time(j, "activeAt", ev->time_ns - ev->duration_ns);
    kap_json_member_str(j, "value", value);
    kap_json_object_end(j);
}

static void write_open_alert(void *j, const struct kap_event *ev)
{
    write_alert(j, ev, true, KAP_STR(""));
}

/* The output for the alerts of one rule node, and whether there were any, and any firing ones. */
struct instances {
    struct kap_json *j;
    bool has_any, has_firing;
};

/* Writes one pending or firing alert of a rule node, by way of a temporary event. */
static void write_instance(void *instances, const struct kap_rule_instance *a)
{
    struct instances *all = instances;
    KAP_AUTO_BUF struct kap_buf value = { 0 };
    const struct kap_event ev = { .from_labels = true,
                                  .task = kap_sym_str(a->point->name),
                                  .name = kap_sym_str(a->point->name),
                                  .time_ns = a->active_ns,
                                  .tags = a->point->tags,
                                  .fields = (struct kap_field *)(uintptr_t)a->point->fields,
                                  .nfields = a->point->nfields };
    kap_number_format(&value, a->value, 'e', -1);
    write_alert(all->j, &ev, a->is_firing, kap_buf_str(&value));
    all->has_any = true;
    all->has_firing |= a->is_firing;
}

/* Calls `fn` on the worker of a task and waits, if the task runs here and has a rule node. Returns false otherwise. The
 * check for a rule node comes first, so that the request does not wait for the workers of other tasks. */
static bool visit_replica(const struct kap_api *api, struct kap_str task, void (*fn)(struct kap_instance *s, void *ctx),
                          void *ctx)
{
    struct kap_task_stats stats;
    struct kap_graph *graph;
    bool has_rule = false;
    if (!api->engine || kap_engine_task_stats(api->engine, task, &stats, &graph, NULL) != KAP_OK)
        return false;
    for (size_t i = 0; i < graph->n; i++)
        has_rule |= graph->nodes[i]->type == &kap_node_rule;
    kap_task_stats_done(&stats);
    kap_graph_unref(graph);
    return has_rule && kap_engine_with_task(api->engine, task, fn, ctx, NULL) == KAP_OK;
}

/* The state of a request for /api/v1/alerts. */
struct alerts {
    const struct kap_api *api;
    struct kap_json j;
    struct kap_map *listed; /* The set of tasks whose alerts were listed from their rule nodes. */
};

static void write_instances(struct kap_instance *s, void *j)
{
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].gn->type == &kap_node_rule)
            (void)kap_rule_visit_instances(&s->nodes[i], write_instance, &(struct instances){ j });
}

static void list_task_alerts(void *alerts, struct kap_str task)
{
    struct alerts *all = alerts;
    if (visit_replica(all->api, task, write_instances, &all->j))
        (void)kap_map_put(all->listed, task, all);
}

/* Writes an open alert of the alert table, unless its rule node has listed it already. */
static void list_other_alert(void *alerts, const struct kap_event *ev)
{
    struct alerts *all = alerts;
    if (!ev->from_labels || !kap_map_get(all->listed, ev->task))
        write_open_alert(&all->j, ev);
}

void kap_prometheus_show_alerts(void *api, struct kap_request *rq)
{
    struct alerts all = { .api = api, .listed = kap_map_new() };
    kap_prometheus_begin_reply(rq, &all.j);
    kap_json_object(&all.j);
    kap_json_member_array(&all.j, "alerts");
    kap_tasks_each_running(all.api->tasks, list_task_alerts, &all);
    kap_each_alert(api, list_other_alert, &all);
    kap_json_array_end(&all.j);
    kap_json_object_end(&all.j);
    kap_map_free(all.listed);
    kap_prometheus_end_reply(rq, &all.j);
}

/* --- Rules --- */

struct json_list { /* JSON text that ends in an array to which items are still being added. */
    struct kap_buf text;
    struct kap_json j;
};

/* The state of a request for /api/v1/rules. */
struct rules {
    const struct kap_api *api;
    /* The only task to list, or "" for all. */
    struct kap_str only_task;
    /* Both map to a struct json_list: the open alerts by task, and the rule groups by file and name. */
    struct kap_map *alerts, *groups;
    /* The task that is being written. */
    const struct kap_task_input *task;
    /* The current error of that task, if it has one. */
    struct kap_buf error;
};

/* Returns the list for a key, and adds an empty one if there is none. */
static struct json_list *get_list(struct kap_map *lists, struct kap_str key)
{
    struct json_list *l = kap_map_get(lists, key);
    if (!l) {
        l = KAP_NEW(struct json_list);
        kap_json_init(&l->j, &l->text, false);
        (void)kap_map_put(lists, key, l);
    }
    return l;
}

static void free_lists(struct kap_map *lists)
{
    void *l;
    for (size_t i = 0; kap_map_next(lists, &i, NULL, &l);) {
        kap_buf_done(&((struct json_list *)l)->text);
        kap_free(l);
    }
    kap_map_free(lists);
}

/* Adds an open alert of the alert table to the list of its task. */
static void collect_task_alert(void *rules, const struct kap_event *ev)
{
    const struct rules *r = rules;
    if (r->only_task.n && !kap_str_eq(r->only_task, ev->task))
        return;
    struct json_list *l = get_list(r->alerts, ev->task);
    if (l->text.n == 0)
        kap_json_array(&l->j);
    write_open_alert(&l->j, ev);
}

static void write_seconds(struct kap_json *j, const char *key, int64_t ns)
{
    kap_json_member_f64(j, key, (double)ns / (double)KAP_S);
}

/* Returns the JSON writer of a rule's group, and begins the group if it is new. Rules without a group go into the group
 * "tasks" of the file "kapacitor", which gives them their own heading in Grafana. */
static struct kap_json *open_group(const struct rules *r, const struct kap_rule_config *c, int64_t interval_ns)
{
    const struct kap_str file = c->group.n ? c->file : KAP_STR("kapacitor");
    const struct kap_str name = c->group.n ? c->group : KAP_STR("tasks");
    KAP_AUTO_FREE char *key = kap_asprintf("%.*s\n%.*s", KAP_STR_ARG(file), KAP_STR_ARG(name));
    struct json_list *l = get_list(r->groups, kap_str(key));
    if (l->text.n)
        return &l->j;
    kap_json_object(&l->j);
    kap_json_member_str(&l->j, "name", name);
    kap_json_member_str(&l->j, "file", file);
    write_seconds(&l->j, "interval", c->group.n ? interval_ns : 0);
    kap_json_member_array(&l->j, "rules");
    return &l->j;
}

static void write_entries(struct kap_json *j, const char *key, struct kap_rule_entries entries)
{
    kap_json_member_object(j, key);
    for (size_t i = 0; i < entries.n; i++)
        write_string_member(j, kap_sym_str(entries.v[i].key), entries.v[i].val);
    kap_json_object_end(j);
}

/* Writes the alerts, the state and the health of a rule. The alerts are those of the node `running`, or those of the
 * alert table if it is NULL. `is_node` is false for a task without a rule node. */
static void write_state(const struct rules *r, bool is_node, const struct kap_node *running, struct kap_json *j)
{
    struct json_list *open = running ? NULL : kap_map_get(r->alerts, r->task->id);
    struct instances all = { j, .has_firing = open != NULL };
    int64_t evaluated_ns = is_node ? 0 : kap_clock_wall(r->api->clock);
    kap_json_key(j, "alerts");
    if (open && open->j.depth)
        kap_json_array_end(&open->j);
    if (running) {
        kap_json_array(j);
        evaluated_ns = kap_rule_visit_instances(running, write_instance, &all);
        kap_json_array_end(j);
    } else {
        kap_json_raw(j, open ? kap_buf_str(&open->text) : KAP_STR("[]"));
    }
    const bool is_known = r->task->status == KAP_TASK_PRESENT && evaluated_ns;
    kap_json_member_cstr(j, "state", all.has_firing ? "firing" : all.has_any ? "pending" : "inactive");
    kap_json_member_cstr(j, "health", r->error.n ? "err" : is_known ? "ok" : "unknown");
    if (r->error.n)
        kap_json_member_str(j, "lastError", kap_buf_str(&r->error));
    kap_json_member_i64(j, "evaluationTime", 0);
    if (evaluated_ns)
        kap_json_member_time(j, "lastEvaluation", evaluated_ns);
    else
        kap_json_member_cstr(j, "lastEvaluation", "0001-01-01T00:00:00Z");
}

/* Writes one rule into its group. `node` is NULL for a task without a rule node, and `running` is NULL unless the node
 * runs on this member. */
static void write_rule(const struct rules *r, const struct kap_graph_node *node, const struct kap_node *running)
{
    const struct kap_rule_config plain = { .name = r->task->id }, *c = node ? node->config : &plain;
    const struct kap_query_prom *query = node ? node->parents[0]->config : NULL;
    struct kap_json *j = open_group(r, c, node ? kap_query_prom_get_interval(node->parents[0]) : 0);
    kap_json_object(j);
    kap_json_member_cstr(j, "type", "alerting");
    kap_json_member_str(j, "name", c->name);
    kap_json_member_str(j, "task", r->task->id);
    kap_json_member_str(j, "query", query ? query->text : KAP_STR(""));
    write_seconds(j, "duration", c->for_ns);
    write_seconds(j, "keepFiringFor", c->keep_firing_ns);
    write_entries(j, "labels", c->labels);
    write_entries(j, "annotations", c->annotations);
    write_state(r, node != NULL, running, j);
    kap_json_object_end(j);
}

static void write_running_rules(struct kap_instance *s, void *rules)
{
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].gn->type == &kap_node_rule)
            write_rule(rules, s->nodes[i].gn, &s->nodes[i]);
}

/* Writes the rules of a task from its definition, for a task that runs elsewhere or not at all. Returns false if it has
 * no rule node. */
static bool write_defined_rules(const struct rules *r)
{
    struct kap_task_copy copy;
    struct kap_error err;
    bool has_rule = false;
    if (kap_task_copy(r->api->tasks, r->task->id, &copy, &err) != KAP_OK)
        return false;
    for (size_t i = 0; i < copy.graph->n; i++) {
        if (copy.graph->nodes[i]->type != &kap_node_rule)
            continue;
        write_rule(r, copy.graph->nodes[i], NULL);
        has_rule = true;
    }
    kap_task_copy_done(&copy);
    return has_rule;
}

/* Writes the rules of one enabled task: from its running nodes, else from its definition, else as one rule for the
 * whole task. */
static void write_task(void *rules, const struct kap_task_input *task)
{
    struct rules *r = rules;
    if (r->only_task.n && !kap_str_eq(r->only_task, task->id))
        return;
    r->task = task;
    kap_buf_reset(&r->error);
    (void)kap_problems_get_task_error(task->id, &r->error);
    if (!visit_replica(r->api, task->id, write_running_rules, r) && !(task->ndbrps == 0 && write_defined_rules(r)))
        write_rule(r, NULL, NULL);
}

void kap_prometheus_show_rules(void *api, struct kap_request *rq)
{
    const struct kap_str only = kap_request_query(rq, "task");
    if (only.n && kap_proxy_for_task(api, rq, only))
        return;
    struct rules r = { api, only, kap_map_new(), kap_map_new() };
    struct kap_json j;
    void *group;
    kap_each_alert(api, collect_task_alert, &r);
    kap_tasks_each_enabled(r.api->tasks, write_task, &r);
    if (kap_map_len(r.groups) == 0)
        (void)open_group(&r, &(struct kap_rule_config){ 0 }, 0);
    kap_prometheus_begin_reply(rq, &j);
    kap_json_object(&j);
    kap_json_member_array(&j, "groups");
    for (size_t i = 0; kap_map_next(r.groups, &i, NULL, &group);) {
        struct json_list *l = group;
        kap_json_array_end(&l->j);
        kap_json_object_end(&l->j);
        kap_json_raw(&j, kap_buf_str(&l->text));
    }
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    free_lists(r.alerts);
    free_lists(r.groups);
    kap_buf_done(&r.error);
    kap_prometheus_end_reply(rq, &j);
}
