/* Detects whether tasks process data (heartbeat_data.h) by comparing the counters of their nodes with those of the
 * previous poll. A task processes data if its input has grown, and its graph has a path from a source to a last node
 * without a failing node. */
#include "server/monitor/heartbeat_data.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "stream/engine/engine.h"
#include "tasks/task.h"

/* What is known about one node of a task. */
struct node_state {
    /* The task's input count and the node's own counters, at the latest poll that found that the node had received
     * something. */
    int64_t input, collected, emitted, errors;
    /* The node has failed for everything that it received between the last two such polls. */
    bool is_failing;
    /* A path without failing nodes leads from this node to a last node of the task. */
    bool has_working_path;
};

/* What is known about one task. */
struct task_state {
    /* A reference that this struct owns. */
    struct kap_graph *graph;
    /* Number of points that the task had received at the previous poll. */
    int64_t input;
    /* One entry for each node, by its index in the graph. */
    struct node_state *nodes;
};

struct kap_heartbeat_data {
    const struct kap_api *api;
    /* Maps from task ID to struct task_state. A poll moves the running tasks from `previous` to `tasks`, and frees the
     * rest. */
    struct kap_map *tasks, *previous;
    /* The current poll has found a task that processed data. */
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

/* Returns true if data enters the task at this node. A `stats` node has no parent either, but is driven by a timer. */
static bool is_source(const struct kap_graph_node *n)
{
    return n->nparents == 0 && strcmp(n->type->kind, "stats") != 0;
}

/* Returns the number of points that a task has received from its stream or its queries. */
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

/* Decides from the new counters whether a node fails for everything that it receives. A node that has received nothing,
 * for example below a window that is not due yet, keeps its state. Errors are counted for each point, but a batch
 * counts as one received message. So for a node that receives batches, the errors are also compared with the task's
 * `input`. */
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

/* Computes `has_working_path` for all nodes, children first, and returns true if a source has such a path. `noop` nodes
 * are ignored, because they are not part of the script: one is added below each node that `stats` watches. */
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

/* Returns true if the task reads only the database of the server's own statistics. */
static bool is_internal(const struct kap_task_input *in)
{
    for (size_t i = 0; i < in->ndbrps; i++)
        if (!kap_str_is(in->dbrps[i].db, "_kapacitor"))
            return false;
    return in->ndbrps > 0;
}

/* Running this empty function on a task's worker waits until that worker responds. */
static void do_nothing(struct kap_instance *s, void *ctx)
{
}

/* Updates what is known about one task, if it runs here, and sets `has_processed` if it has processed data. */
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
    if (!t || t->graph != graph || input < t->input) { /* The task is new or has been restarted. */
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
