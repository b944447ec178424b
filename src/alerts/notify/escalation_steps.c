/* Allocates, examines and frees the steps of an on-call schedule, which list whom to notify about an alert and when.
 * escalation_steps.h explains them. */
#include "alerts/notify/escalation_steps.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#define DEFAULT_RESPONSE_NS (5 * KAP_MINUTE)

struct kap_steps *kap_steps_new(void)
{
    struct kap_arena *arena = kap_arena_new_small();
    struct kap_steps *s = KAP_ARENA_NEW(arena, struct kap_steps);
    s->arena = arena;
    s->until_ns = INT64_MAX;
    return s;
}

void kap_steps_mark_repetitions(struct kap_steps *s)
{
    struct kap_map *named = kap_map_new();
    for (struct kap_step_people *step = s->v; step < s->v + s->n; step++) {
        const size_t nnamed = kap_map_len(named);
        for (size_t i = 0; i < step->n; i++)
            (void)kap_map_put(named, step->v[i].id, step);
        step->repeats = kap_map_len(named) == nnamed;
    }
    kap_map_free(named);
}

bool kap_steps_have_new_people_after(const struct kap_steps *s, size_t step)
{
    for (size_t i = step + 1; i < s->n; i++)
        if (!s->v[i].repeats)
            return true;
    return false;
}

int64_t kap_steps_get_response_time(const struct kap_steps *s)
{
    for (size_t i = 1; i < s->n; i++)
        if (s->v[i].after_ns > s->v[0].after_ns)
            return s->v[i].after_ns - s->v[0].after_ns;
    return DEFAULT_RESPONSE_NS;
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
