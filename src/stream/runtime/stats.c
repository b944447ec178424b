/* Writes the statistics of a running task (stats.h) as JSON for the API. Nodes and their counters are sorted by
 * name. */
#include "stream/runtime/stats.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

#include <stdlib.h>

void kap_task_stats_done(struct kap_task_stats *st)
{
    kap_free(st->nodes); /* The counters and edges are in the same allocation. */
    *st = (struct kap_task_stats){ 0 };
}

/* A counter of a node, as a member of a JSON object. */
struct named_counter {
    const char *name;
    int64_t value;
};

static int compare_counter_names(const void *a, const void *b)
{
    return strcmp(((const struct named_counter *)a)->name, ((const struct named_counter *)b)->name);
}

/* Writes the standard counters of a node and those of its type as one object, sorted by name. */
static void write_node_stats(const struct kap_node_stats *n, struct kap_json *j)
{
    struct named_counter *v = KAP_ARRAY(struct named_counter, 5 + n->ncounters);
    size_t nv = 0;
    v[nv++] = (struct named_counter){ "avg_exec_time_ns", n->avg_exec_time_ns };
    v[nv++] = (struct named_counter){ "collected", n->collected };
    v[nv++] = (struct named_counter){ "emitted", n->emitted };
    v[nv++] = (struct named_counter){ "errors", n->errors };
    v[nv++] = (struct named_counter){ "working_cardinality", n->working_cardinality };
    for (size_t i = 0; i < n->ncounters; i++)
        v[nv++] = (struct named_counter){ n->counter_names[i], n->counters[i] };
    qsort(v, nv, sizeof *v, compare_counter_names);
    kap_json_object(j);
    for (size_t i = 0; i < nv; i++)
        kap_json_member_i64(j, v[i].name, v[i].value);
    kap_json_object_end(j);
    kap_free(v);
}

static int compare_node_names(const void *a, const void *b)
{
    const struct kap_node_stats *const *x = (const struct kap_node_stats *const *)a;
    const struct kap_node_stats *const *y = (const struct kap_node_stats *const *)b;
    return strcmp((*x)->node->name, (*y)->node->name);
}

/* Returns pointers to the statistics of all nodes, sorted by name. The caller frees the array. */
static const struct kap_node_stats **sort_nodes_by_name(const struct kap_task_stats *st)
{
    const struct kap_node_stats **v = KAP_ARRAY(const struct kap_node_stats *, st->n + 1);
    for (size_t i = 0; i < st->n; i++)
        v[i] = &st->nodes[i];
    qsort((void *)v, st->n, sizeof *v, compare_node_names);
    return v;
}

static void write_cost_members(int64_t bytes, int64_t cpu_ns, struct kap_json *j)
{
    kap_json_member_i64(j, "bytes", bytes);
    kap_json_member_i64(j, "cpu_ns", cpu_ns);
}

void kap_task_cost_json(const struct kap_task_stats *st, struct kap_json *j)
{
    const struct kap_node_stats **by_name = sort_nodes_by_name(st);
    kap_json_object(j);
    write_cost_members(st->bytes, st->cpu_ns, j);
    kap_json_member_object(j, "nodes");
    for (size_t i = 0; i < st->n; i++) {
        kap_json_member_object(j, by_name[i]->node->name);
        write_cost_members(by_name[i]->bytes, by_name[i]->cpu_ns, j);
        kap_json_object_end(j);
    }
    kap_json_object_end(j);
    kap_json_object_end(j);
    kap_free((void *)by_name);
}

void kap_task_stats_json(const struct kap_task_stats *st, struct kap_json *j)
{
    const struct kap_node_stats **by_name = sort_nodes_by_name(st);
    kap_json_object(j);
    kap_json_member_object(j, "task-stats");
    kap_json_member_f64(j, "throughput", st->throughput);
    kap_json_object_end(j);
    kap_json_member_object(j, "node-stats");
    for (size_t i = 0; i < st->n; i++) {
        kap_json_key(j, by_name[i]->node->name);
        write_node_stats(by_name[i], j);
    }
    kap_json_object_end(j);
    kap_json_object_end(j);
    kap_free((void *)by_name);
}
