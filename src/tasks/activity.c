/* Reduces the statistics of a task's nodes to a short summary for lists of tasks, as described in activity.h. */
#include "tasks/activity.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "tasks/internal.h"

/* Returns whether the node is where data enter the task, such as from() or query(): its only parent is the root of the
 * graph. */
static bool is_source(const struct kap_graph_node *n)
{
    return n->nparents == 1 && n->parents[0]->nparents == 0;
}

void kap_task_summarize_activity(const struct kap_task_stats *st, struct kap_task_activity *ret)
{
    struct kap_task_activity a = { .bytes = st->bytes,
                                   .cpu_ns = st->cpu_ns,
                                   .latest_ns = st->latest_ns,
                                   .pause_ns = st->pause_ns,
                                   .points_per_second = st->points_per_minute / 60 };
    for (size_t i = 0; i < st->n; i++) {
        const struct kap_node_stats *n = &st->nodes[i];
        if (is_source(n->node))
            a.points += n->nedges ? n->edges[0].processed : n->collected;
        a.series = KAP_MAX(a.series, n->working_cardinality);
        a.errors += n->errors;
        a.alert_nodes += n->node->type->has_handlers;
        if (!a.failing && n->collected > 0 && n->errors >= n->collected)
            a.failing = n->node->name;
    }
    *ret = a;
}

void kap_task_activity_json(const struct kap_task_activity *a, const struct kap_task_cluster_facts *facts,
                            struct kap_json *j)
{
    kap_json_object(j);
    kap_json_member_i64(j, "points", a->points);
    kap_json_member_f64(j, "points-per-second", a->points_per_second);
    kap_json_member_i64(j, "series", a->series);
    kap_json_member_i64(j, "errors", a->errors);
    kap_json_member_i64(j, "bytes", a->bytes);
    kap_json_member_i64(j, "cpu-ns", a->cpu_ns);
    kap_json_member_i64(j, "alert-nodes", (int64_t)a->alert_nodes);
    if (facts)
        kap_json_member_i64(j, "alerts", (int64_t)facts->alerts);
    if (facts && facts->last_alert_ns)
        kap_json_member_time(j, "last-alert", facts->last_alert_ns);
    if (a->failing)
        kap_json_member_cstr(j, "failing", a->failing);
    kap_json_object_end(j);
}

void kap_tasks_each_brief(struct kap_tasks *t, void (*fn)(void *ctx, const struct kap_task_brief *b), void *ctx)
{
    size_t n;
    struct kap_definition **v = kap_tasks_list_matching(t, KAP_DEFINITION_TASK, KAP_STR(""), &n);
    for (size_t i = 0; i < n; i++) {
        const struct kap_definition *d = v[i];
        struct kap_task_activity activity;
        struct kap_task_stats st;
        struct kap_graph *graph = NULL;
        KAP_AUTO_FREE char *error = kap_tasks_get_error(t, d->id);
        const bool is_running = t->opt.engine && d->enabled &&
                                kap_engine_task_stats(t->opt.engine, d->id, &st, &graph, NULL) == KAP_OK;
        if (is_running)
            kap_task_summarize_activity(&st, &activity);
        fn(ctx, &(struct kap_task_brief){ .id = d->id,
                                          .type = d->type,
                                          .enabled = d->enabled,
                                          .error = error ? error : "",
                                          .created_ns = d->created_ns,
                                          .modified_ns = d->modified_ns,
                                          .last_enabled_ns = d->last_enabled_ns,
                                          .activity = is_running ? &activity : NULL });
        if (is_running) {
            kap_task_stats_done(&st);
            kap_graph_unref(graph);
        }
        kap_definition_unref(v[i]);
    }
    kap_free(v);
}
