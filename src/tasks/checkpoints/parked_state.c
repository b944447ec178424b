/* Parks the state of a task that is disabled: keeps it in memory for a minute instead of discarding it at once.
 *
 * Chronograf and the client of Kapacitor 1.x change a running task by disabling and enabling it. If the task is enabled
 * with another script or other variables within that minute, its unchanged nodes keep their state. Disabling and
 * enabling an unchanged task discards the state, as users expect. internal.h declares the functions. */
#include "tasks/internal.h"

#include "base/memory/mem.h"
#include "base/threads/lock_order.h"
#include "base/time/duration.h"

#include <assert.h>

/* How long a parked state is kept. */
#define PARKED_NS KAP_MINUTE

void kap_parked_free(struct kap_parked_state *p)
{
    if (!p)
        return;
    kap_buf_done(&p->state);
    kap_free(p);
}

/* Makes `p`, which may be NULL, the task's parked state. Returns the previous one, or `p` itself if the task does not
 * exist. The caller owns the result. */
static struct kap_parked_state *swap_parked_state(struct kap_tasks *t, struct kap_str id, struct kap_parked_state *p)
{
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, id);
    struct kap_parked_state *previous = e ? e->parked : p;
    if (e)
        e->parked = p;
    kap_unlock(&t->table_lock);
    return previous;
}

void kap_tasks_park(struct kap_tasks *t, struct kap_str id)
{
    assert(kap_lock_is_held(&t->change_lock));
    if (t->opt.engine && t->opt.checkpoint_dir && kap_engine_is_executing(t->opt.engine, id)) {
        struct kap_parked_state *p = KAP_NEW(struct kap_parked_state);
        p->fingerprint = kap_tasks_get_running(t, id).fingerprint;
        if (t->opt.source_stop)
            t->opt.source_stop(t->opt.source_ctx, id);
        const bool saved = kap_engine_stop_and_save(t->opt.engine, id, &p->state, &p->position_ns, NULL) == KAP_OK;
        p->expires_ns = kap_clock_mono(t->opt.clock) + PARKED_NS;
        kap_parked_free(saved && p->state.n ? swap_parked_state(t, id, p) : p);
    }
    kap_tasks_stop_discarding(t, id, true);
}

void kap_tasks_unpark(struct kap_tasks *t, const struct kap_definition *def)
{
    assert(kap_lock_is_held(&t->change_lock));
    struct kap_parked_state *p = swap_parked_state(t, def->id, NULL);
    struct kap_graph *graph;
    struct kap_error err;
    if (p && kap_clock_mono(t->opt.clock) < p->expires_ns &&
        kap_definition_build_graph(t, def, false, &graph, NULL, NULL, &err) == KAP_OK) {
        if (kap_definition_fingerprint(def, graph) != p->fingerprint)
            kap_tasks_write_checkpoint(t, def->id, p->fingerprint, kap_buf_str(&p->state), p->position_ns);
        kap_graph_unref(graph);
    }
    kap_parked_free(p);
}

void kap_tasks_expire_parked(struct kap_tasks *t)
{
    const int64_t now_ns = kap_clock_mono(t->opt.clock);
    size_t i = 0;
    void *value;
    kap_lock(&t->table_lock);
    while (kap_map_next(t->tasks, &i, NULL, &value)) {
        struct kap_task_entry *e = value;
        if (e->parked && e->parked->expires_ns <= now_ns)
            kap_parked_free(KAP_STEAL(e->parked));
    }
    kap_unlock(&t->table_lock);
}
