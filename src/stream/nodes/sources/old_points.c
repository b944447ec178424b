/* Implements old_points.h. */
#include "stream/nodes/sources/old_points.h"

#include "base/memory/mem.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/plan.h"

#include <assert.h>

/* Returns whether the node passes a point on at once, whatever the times of earlier points were. */
static bool handles_points_singly(const struct kap_graph_node *node)
{
    static const struct kap_node_type *const types[] = { &kap_node_from,    &kap_node_where,   &kap_node_eval,
                                                         &kap_node_default, &kap_node_delete,  &kap_node_group_by,
                                                         &kap_node_shift,   &kap_node_sideload };
    for (size_t i = 0; i < KAP_COUNT(types); i++)
        if (node->type == types[i])
            return !kap_plan(node)->is_delayed;
    return false;
}

/* Returns whether the node is a window whose period can contain an old point. It drops older points itself. */
static bool is_long_window(const struct kap_graph_node *node)
{
    struct kap_node_lookback lookback = { 0 };
    if (node->type == &kap_node_window)
        node->type->run->lookback(node, &lookback);
    return lookback.ns > KAP_DEFAULT_MAX_AGE_NS;
}

static bool admit_old_point(struct kap_old_point *old, const struct kap_graph_node *node)
{
    if (is_long_window(node)) {
        old->is_used = true;
        return true;
    }
    /* An output below an alert node records the event that the point has raised. */
    const bool is_output = node->type->run->on_past == KAP_PAST_PASSES;
    return node->type == &kap_node_alert || is_output || handles_points_singly(node);
}

bool kap_old_point_offer(struct kap_node *from, const struct kap_point *p)
{
    struct kap_instance *s = from->instance;
    struct kap_old_point old = { .admit = admit_old_point };
    const bool used_slow_path = s->uses_slow_path;
    const uint32_t arrival_s = s->arrival_s;
    assert(!s->old_point && !s->is_cut_short);
    s->old_point = &old;
    s->uses_slow_path = true;
    s->is_cut_short = true; /* A window may emit at each point. */
    s->arrival_s = 0;       /* The point does not show that its series still reports. */
    for (size_t i = 0; i < from->nout; i++) {
        kap_counter_add(&from->out[i].count, 1);
        kap_node_deliver(from->out[i].to, p, from->out[i].in);
    }
    s->arrival_s = arrival_s;
    s->is_cut_short = false;
    s->uses_slow_path = used_slow_path;
    s->old_point = NULL;
    return old.is_used;
}
