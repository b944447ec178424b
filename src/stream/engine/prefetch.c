/* Prefetches what a task needs for its points of gathered writes. Each host writes only every few seconds, so the
 * states of its groups have left the processor's caches, and waiting for them one by one takes longer than processing
 * the points. Each loop here follows one pointer for all points, so that their cache misses overlap. core.h declares
 * the function. */
#include "stream/engine/core.h"

#include "base/memory/mem.h"
#include "base/memory/prefetch.h"

/* Only the first nodes of a task are prefetched, as a point may not reach the others. */
enum { NODES_MAX = 8, CACHE_LINE = 64 };

static inline void prefetch_range(const void *from, size_t bytes)
{
    for (uintptr_t at = (uintptr_t)from / CACHE_LINE * CACHE_LINE; at < (uintptr_t)from + bytes; at += CACHE_LINE)
        kap_prefetch((const void *)at);
}

/* Lists the nodes with group states that most points reach, and returns their number. */
static size_t list_nodes(const struct kap_instance *s, const struct kap_node *ret[NODES_MAX])
{
    size_t n = 0;
    if (s->tracker)
        ret[n++] = s->tracker;
    for (size_t i = 1; i < KAP_MIN(s->n, (size_t)NODES_MAX); i++) {
        const struct kap_node *node = &s->nodes[i];
        prefetch_range(node->state, node->run->state_size);
        kap_prefetch(node->out);
        if (node->nby_index)
            ret[n++] = node;
        if (node->run->interval_ns) /* Most points end in a node such as a window. */
            break;
    }
    return n;
}

static const struct kap_group_state *find_state(const struct kap_node *node, uint32_t index)
{
    return index < node->nby_index ? node->by_index[index] : NULL;
}

void kap_prefetch_task_points(const struct kap_instance *s, const struct kap_line_batch *b,
                              const struct kap_rows_entry *v, uint32_t n)
{
    const struct kap_node *nodes[NODES_MAX];
    uint32_t indexes[KAP_ROWS_MAX];
    prefetch_range(s->scratch, CACHE_LINE);
    for (size_t i = 1; i < KAP_MIN(s->n, (size_t)NODES_MAX); i++)
        prefetch_range(&s->nodes[i], offsetof(struct kap_node, group_order));
    const size_t nnodes = list_nodes(s, nodes);
    for (uint32_t i = 0; i < n; i++) {
        const struct kap_series *series = b->points[v[i].point].series;
        /* Rows need only the hash of their tags, except for the first one and for those that a condition reads. */
        const size_t ntags = i && v[i].decided ? 0 : series->ntags;
        prefetch_range(kap_series_tags(series), sizeof(struct kap_tags) + ntags * sizeof(struct kap_tag));
        indexes[i] = v[i].group ? v[i].group->index : UINT32_MAX;
        for (size_t k = 0; k < nnodes && indexes[i] < nodes[k]->nby_index; k++) {
            kap_prefetch((const void *)&nodes[k]->by_index[indexes[i]]);
            kap_prefetch(&nodes[k]->arrivals_s[indexes[i]]);
        }
    }
    for (uint32_t i = 0; i < n; i++) {
        const struct kap_node *entry = &s->nodes[v[i].node->index];
        if (entry->run->prefetch && !entry->has_group_states)
            entry->run->prefetch(entry->state, NULL, indexes[i]);
        for (size_t k = 0; k < nnodes; k++) {
            const struct kap_group_state *gs = find_state(nodes[k], indexes[i]);
            if (gs)
                prefetch_range(gs->data, nodes[k]->run->group_size);
        }
    }
    for (size_t k = 0; k < nnodes; k++)
        for (uint32_t i = 0; nodes[k]->run->prefetch && i < n; i++) {
            const struct kap_group_state *gs = find_state(nodes[k], indexes[i]);
            if (gs)
                nodes[k]->run->prefetch(nodes[k]->state, gs->data, indexes[i]);
        }
}
