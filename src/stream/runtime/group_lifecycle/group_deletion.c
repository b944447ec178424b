/* Deletes the state of a group in the nodes of a task, and with it ends or keeps the group's alerts. */
#include "stream/runtime/group_lifecycle/group_records.h"

#include "base/memory/mem.h"
#include "base/time/gotime.h"
#include "stream/runtime/plan.h"

static void delete_below(struct kap_node *n, struct kap_group *g, struct kap_group_deletion deletion)
{
    struct kap_instance *s = n->instance;
    kap_counter_add(&s->activity_count, 1);
    s->deletion = deletion;
    if (kap_node_has_group(n, g))
        kap_node_end_group(n, g);
    else if (deletion.reason && n->gn->type->has_handlers) /* An edit may have cost the node its state of an alert. */
        (void)n->run->delete_group(n, n->state, NULL, g, 0);
    s->deletion = (struct kap_group_deletion){ 0 };
}

bool kap_lifecycle_may_drop_state(const struct kap_node *n)
{
    return n->gn->type->has_handlers || kap_serves_only_alerts(n->gn);
}

static void delete_in_task(struct kap_instance *s, struct kap_group *g, struct kap_group_deletion deletion)
{
    kap_group_ref(g);
    for (struct kap_node *n = s->nodes; n < s->nodes + s->n; n++) /* Parents come before their children. */
        if (n->gn->type->has_handlers || (kap_node_has_group(n, g) && kap_lifecycle_may_drop_state(n)))
            delete_below(n, g, deletion);
    if (s->tracker)
        kap_node_forget_group(s->tracker, g);
    kap_group_unref(s->groups, g);
}

void kap_lifecycle_end_below(struct kap_node *n, struct kap_group *g, const char *reason)
{
    delete_below(n, g, (struct kap_group_deletion){ .reason = reason });
}

void kap_lifecycle_drop_below(struct kap_node *n, struct kap_group *g)
{
    delete_below(n, g, (struct kap_group_deletion){ .keeps_alerts = true });
}

void kap_lifecycle_end_group(struct kap_instance *s, struct kap_group *g, const char *reason)
{
    delete_in_task(s, g, (struct kap_group_deletion){ .reason = reason });
}

void kap_lifecycle_drop_group(struct kap_instance *s, struct kap_group *g)
{
    delete_in_task(s, g, (struct kap_group_deletion){ .keeps_alerts = true });
}

void kap_lifecycle_forget_group(struct kap_instance *s, struct kap_group *g)
{
    KAP_AUTO_BUF struct kap_buf reason = { 0 };
    kap_buf_adds(&reason, "no data since ");
    kap_time_rfc3339nano(&reason, kap_lifecycle_get_arrival(s, g) / KAP_S * KAP_S);
    kap_lifecycle_end_group(s, g, reason.p);
    for (size_t i = 0; i < kap_instance_count_nodes(s); i++)
        delete_below(&s->nodes[i], g, (struct kap_group_deletion){ 0 });
    kap_arena_reset(s->scratch);
}
