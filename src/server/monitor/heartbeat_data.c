#include "server/monitor/heartbeat_data.h"

#include "base/map.h"
#include "base/mem.h"
#include "stream/engine/engine.h"
#include "tasks/task.h"

struct node_state { /* when it had last got something */
    int64_t input, collected, emitted, errors;
    bool is_failing;
    bool has_working_path; /* to the end of the task */
};

struct task_state {
    struct kap_graph *graph; /* owned */
    int64_t input;
    struct node_state *nodes;
};

struct kap_heartbeat_data {
    const struct kap_api *api;
    struct kap_map *tasks, *previous;
    bool has_processed;
};

static void task_free(struct task_state *t)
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

static int64_t count_input(const struct kap_graph *graph, const struct kap_task_stats *st)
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
static void evaluate_node(struct node_state *n, const struct kap_node_stats *now, int64_t input)
{
    if (now->collected == n->collected)
        return;
    const int64_t errors = now->errors - n->errors;
    const bool gets_batches = now->node->nparents && now->node->parents[0]->edge == KAP_EDGE_BATCH;
    const bool fails = errors >= now->collected - n->collected &&
                       (gets_batches ? errors >= input - n->input : now->emitted == n->emitted);
    *n = (struct node_state){ input, now->collected, now->emitted, now->errors, fails };
}

/* A `noop` is added below a node that `stats` watches, and is no part of the script. */
static bool find_working_paths(struct task_state *t)
{
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(t->graph);
    bool has_path = false;
    for (size_t i = t->graph->n; i-- > 0;) {
        const struct kap_graph_node *n = sorted[i];
        bool is_end = true, has_working_child = false;
        for (size_t k = 0; k < n->nchildren; k++) {
            if (strcmp(n->children[k]->type->kind, "noop") == 0)
                continue;
            is_end = false;
            has_working_child = has_working_child || t->nodes[n->children[k]->index].has_working_path;
        }
        t->nodes[n->index].has_working_path = !t->nodes[n->index].is_failing && (is_end || has_working_child);
        has_path = has_path || (is_source(n) && t->nodes[n->index].has_working_path);
    }
    return has_path;
}

static bool is_internal(const struct kap_task_input *in)
{
    for (size_t i = 0; i < in->ndbrps; i++)
        if (!kap_str_is(in->dbrps[i].db, "_kapacitor"))
            return false;
    return in->ndbrps > 0;
}

static void do_nothing(struct kap_instance *s, void *ctx)
{
}

static void poll_task(void *ctx, const struct kap_task_input *in)
{
    struct kap_heartbeat_data *d = ctx;
    struct kap_task_stats st;
    struct kap_graph *graph;
    if (in->status != KAP_TASK_PRESENT || is_internal(in) ||
        kap_engine_with_task(d->api->engine, in->id, do_nothing, NULL, NULL) != KAP_OK ||
        kap_engine_task_stats(d->api->engine, in->id, &st, &graph, NULL) != KAP_OK)
        return;
    const int64_t input = count_input(graph, &st);
    struct task_state *t = kap_map_del(d->previous, in->id);
    if (!t || t->graph != graph || input < t->input) { /* it has started anew */
        task_free(t);
        t = KAP_NEW(struct task_state);
        t->graph = kap_graph_ref(graph);
        t->nodes = KAP_ARRAY(struct node_state, graph->n);
    }
    /* The latest points of a stream may still wait in a window, while the rows of a query are processed at once. */
    const int64_t processed = graph->type == KAP_TASK_STREAM ? t->input : input;
    for (size_t i = 0; i < st.n; i++)
        evaluate_node(&t->nodes[st.nodes[i].node->index], &st.nodes[i], processed);
    d->has_processed = d->has_processed || (input > t->input && find_working_paths(t));
    t->input = input;
    (void)kap_map_put(d->tasks, in->id, t);
    kap_task_stats_done(&st);
    kap_graph_unref(graph);
}

bool kap_heartbeat_data_poll(struct kap_heartbeat_data *d)
{
    d->previous = d->tasks;
    d->tasks = kap_map_new();
    d->has_processed = false;
    kap_tasks_each_enabled(d->api->tasks, poll_task, d);
    tasks_free(KAP_STEAL(d->previous));
    return d->has_processed;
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
