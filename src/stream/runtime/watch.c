/* Lets a node *watch* another node of its task, which means to count what that one emits without being its child. The
 * `stats` node, on which deadman is built, works this way. node.h and instance.h declare and explain the functions.
 * They run on the worker of the task. */
#include "stream/runtime/instance.h"

#include "base/memory/mem.h"
#include "stream/runtime/util.h"

/* The watchers of one node, which owns this struct. */
struct kap_watch {
    /* The `n` nodes that watch it. */
    struct kap_node **watchers;
    size_t n, cap;
    /* Number of points already reported to the watchers. It is used only for a `stream` node, which the engine routes
     * points past, and only counts them. */
    int64_t reported_points;
};

void kap_node_watch(struct kap_node *n, const struct kap_graph_node *source)
{
    struct kap_node *watched = &n->instance->nodes[source->index];
    if (!watched->watch)
        watched->watch = KAP_NEW(struct kap_watch);
    struct kap_watch *w = watched->watch;
    KAP_GROW(w->watchers, w->cap, w->n + 1);
    w->watchers[w->n++] = n;
}

/* Returns whether a point comes from the other side of a healed partition, and belongs to an interval that the watcher
 * has already reported. Counting it now would make a host that has died meanwhile seem alive. */
static bool is_of_past_interval(const struct kap_node *watcher, int64_t time_ns)
{
    return kap_points_are_resubmitted() && watcher->run->interval_ns &&
           time_ns < kap_time_truncate(kap_node_now(watcher), watcher->run->interval_ns(watcher->gn));
}

void kap_watch_emitted(struct kap_node *n, struct kap_group *g, int64_t points, int64_t time_ns)
{
    if (!g)
        return;
    for (size_t i = 0; i < n->watch->n; i++) {
        struct kap_node *watcher = n->watch->watchers[i];
        watcher->run->count_emitted(watcher, watcher->state, kap_node_group_state(watcher, g),
                                    is_of_past_interval(watcher, time_ns) ? 0 : points);
    }
}

void kap_watch_forget(struct kap_node *n, struct kap_group *g)
{
    for (size_t i = 0; i < n->watch->n; i++)
        kap_node_end_group(n->watch->watchers[i], g);
}

struct kap_watch_hashes kap_watch_compute_hashes(const struct kap_graph_node *watcher)
{
    KAP_AUTO_BUF struct kap_buf names = { 0 };
    const struct kap_graph *g = watcher->graph;
    for (size_t i = 0; i < g->ndbrps; i++)
        kap_buf_addf(&names, "%.*s\n%.*s\n", KAP_STR_ARG(g->dbrps[i].db), KAP_STR_ARG(g->dbrps[i].rp));
    /* The string properties of a `from` node are the names that it selects. */
    for (const struct kap_graph_node *n = watcher->watched; n->nparents; n = n->parents[0])
        for (const struct kap_prop *p = n->type->props; n->type->run->route_key && p->kind != KAP_PROP_END; p++)
            if (p->kind == KAP_PROP_STRING) {
                kap_buf_add(&names, *(const struct kap_str *)(const void *)((const char *)n->config + p->offset));
                kap_buf_addc(&names, '\n');
            }
    const uint64_t measurements = kap_str_hash(kap_buf_str(&names));
    return (struct kap_watch_hashes){ (watcher->watched->lineage ^ measurements) | 1, measurements };
}

void kap_node_update_watchers(struct kap_node *n, const struct kap_graph_node *source)
{
    struct kap_instance *s = n->instance;
    struct kap_node *stream = &s->nodes[source->index];
    if (!s->count_stream_points || source->nparents || source->edge != KAP_EDGE_STREAM)
        return;
    const int64_t arrived = s->count_stream_points(s->engine_task);
    if (arrived <= stream->watch->reported_points)
        return;
    const struct kap_dims none = { 0 };
    struct kap_group *g = kap_groups_get(s->groups, &none, NULL, kap_tags_empty);
    kap_watch_emitted(stream, g, arrived - stream->watch->reported_points, INT64_MAX);
    kap_group_unref(s->groups, g);
    stream->watch->reported_points = arrived;
}

void kap_watch_free(struct kap_node *n)
{
    if (n->watch)
        kap_free((void *)n->watch->watchers);
    kap_free(n->watch);
    n->watch = NULL;
}
