/* Allocates and frees the steps of an on-call schedule, which list whom to notify about an alert and when.
 * escalation_steps.h explains them. */
#include "alerts/notify/escalation_steps.h"

#include "base/memory/mem.h"

struct kap_steps *kap_steps_new(void)
{
    struct kap_arena *arena = kap_arena_new_small();
    struct kap_steps *s = KAP_ARENA_NEW(arena, struct kap_steps);
    s->arena = arena;
    s->until_ns = INT64_MAX;
    return s;
}

void kap_steps_free(struct kap_steps *s)
{
    if (!s)
        return;
    for (const struct kap_step_people *step = s->v; step < s->v + s->n; step++)
        for (size_t i = 0; i < step->n; i++)
            for (size_t k = 0; k < step->v[i].n; k++)
                kap_handler_unref(step->v[i].contacts[k].handler);
    kap_arena_free(s->arena);
}
