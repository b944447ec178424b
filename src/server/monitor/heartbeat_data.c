#include "server/monitor/heartbeat_data.h"

#include "base/map.h"
#include "base/mem.h"
#include "stream/engine/engine.h"
#include "tasks/task.h"

struct node { /* when it had last got something */
    int64_t input, collected, emitted, errors;
    bool fails;
    bool has_way; /* to the end of the task */
};

struct task {
    struct kap_graph *graph; /* owned */
    int64_t input;
    struct node *nodes;
};

struct kap_heartbeat_data {
    const struct kap_api *api;
    struct kap_map *tasks, *previous;
    bool moved;
};

static void task_free(struct task *t)
{
    if (!t)
        return;
    kap_graph_unref(t->graph);
    kap_free(t->nodes);
    kap_free(t);
}

static void tasks_free(struct kap_map *tasks)
{
    void *t;
    for (size_t i = 0; kap_map_next(tasks, &i, NULL, &t);)
        task_free(t);
    kap_map_free(tasks);
}

/* A `stats` node has no parent either. */
static bool is_source(const struct kap_graph_node *n)
{
    return n->nparents == 0 && strcmp(n->type->kind, "stats") != 0;
}

static int64_t input_of(const struct kap_graph *graph, const struct kap_task_stats *st)
{
    int64_t input = 0;
    for (const struct kap_node_stats *n = st->nodes; n < st->nodes + st->n; n++) {
        if (graph->type == KAP_TASK_STREAM && is_source(n->node))
            input += n->collected;
        for (size_t i = 0; i < n->ncounters; i++)
            input += strcmp(n->counter_names[i], "points_queried") == 0 ? n->counters[i] : 0;
    }
    return input;
}

/* A node that got nothing, as behind a window that is not due, stays what it was. Errors are counted by point and batches
 * as a whole, so the errors in batches are compared with the input of the task. */
static void judge(struct node *n, const struct kap_node_stats *now, int64_t input)
{
    if (now->collected == n->collected)
        return;
    const int64_t errors = now->errors - n->errors;
    const bool gets_batches = now->node->nparents && now->node->parents[0]->edge == KAP_EDGE_BATCH;
    const bool fails = errors >= now->collected - n->collected &&
                       (gets_batches ? errors >= input - n->input : now->emitted == n->emitted);
    *n = (struct node){ input, now->collected, now->emitted, now->errors, fails };
}

/* A `noop` is added below a node that `stats` watches, and is no part of the script. */
static bool find_ways(struct task *t)
{
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(t->graph);
    bool has_way = false;
    for (size_t i = t->graph->n; i-- > 0;) {
        const struct kap_graph_node *n = sorted[i];
        bool is_end = true, goes_on = false;
        for (size_t k = 0; k < n->nchildren; k++) {
            if (strcmp(n->children[k]->type->kind, "noop") == 0)
                continue;
            is_end = false;
            goes_on = goes_on || t->nodes[n->children[k]->index].has_way;
        }
        t->nodes[n->index].has_way = !t->nodes[n->index].fails && (is_end || goes_on);
        has_way = has_way || (is_source(n) && t->nodes[n->index].has_way);
    }
    return has_way;
}

static bool is_internal(const struct kap_task_input *in)
{
    for (size_t i = 0; i < in->ndbrps; i++)
        if (!kap_str_is(in->dbrps[i].db, "_kapacitor"))
            return false;
    return in->ndbrps > 0;
}

static void nothing(struct kap_instance *s, void *ctx)
{
}

static void look_at(void *ctx, const struct kap_task_input *in)
{
    struct kap_heartbeat_data *d = ctx;
    struct kap_task_stats st;
    struct kap_graph *graph;
    if (in->presence != KAP_TASK_PRESENT || is_internal(in) ||
        kap_engine_with_task(d->api->engine, in->id, nothing, NULL, NULL) != KAP_OK ||
        kap_engine_task_stats(d->api->engine, in->id, &st, &graph, NULL) != KAP_OK)
        return;
    const int64_t input = input_of(graph, &st);
    struct task *t = kap_map_del(d->previous, in->id);
    if (!t || t->graph != graph || input < t->input) { /* it has started anew */
        task_free(t);
        t = KAP_NEW(struct task);
        t->graph = kap_graph_ref(graph);
        t->nodes = KAP_ARRAY(struct node, graph->n);
    }
    /* The latest points of a stream may still wait in a window, while the rows of a query are processed at once. */
    const int64_t processed = graph->type == KAP_TASK_STREAM ? t->input : input;
    for (size_t i = 0; i < st.n; i++)
        judge(&t->nodes[st.nodes[i].node->index], &st.nodes[i], processed);
    d->moved = d->moved || (input > t->input && find_ways(t));
    t->input = input;
    (void)kap_map_put(d->tasks, in->id, t);
    kap_task_stats_done(&st);
    kap_graph_unref(graph);
}

bool kap_heartbeat_data_moved(struct kap_heartbeat_data *d)
{
    d->previous = d->tasks;
    d->tasks = kap_map_new();
    d->moved = false;
    kap_tasks_each_enabled(d->api->tasks, look_at, d);
    tasks_free(KAP_STEAL(d->previous));
    return d->moved;
}

struct kap_heartbeat_data *kap_heartbeat_data_new(const struct kap_api *api)
{
    struct kap_heartbeat_data *d = KAP_NEW(struct kap_heartbeat_data);
    d->api = api;
    d->tasks = kap_map_new();
    return d;
}

void kap_heartbeat_data_free(struct kap_heartbeat_data *d)
{
    tasks_free(d->tasks);
    kap_free(d);
}
