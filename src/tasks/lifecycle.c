/* The allowed transitions in the life cycle of a task, and the functions that make them. lifecycle.h documents the
 * states and the functions. */
#include "tasks/lifecycle.h"

#include "base/logging/invariant.h"
#include "base/threads/lock_order.h"
#include "tasks/internal.h"

#include <assert.h>

#define TO(state) (1U << KAP_LIFECYCLE_##state)

/* The states that can follow each state. Besides, a task can always be stopped. */
static const unsigned successors[KAP_LIFECYCLE_STATES] = {
    [KAP_LIFECYCLE_STOPPED] = TO(AWAITING_STATE) | TO(STARTING),
    [KAP_LIFECYCLE_AWAITING_STATE] = TO(STARTING),
    [KAP_LIFECYCLE_BACKFILLING] = TO(STARTING),
    [KAP_LIFECYCLE_STARTING] = TO(STARTING_IN_BACKGROUND) | TO(BACKFILLING) | TO(RUNNING) | TO(FAILED) |
                               TO(QUARANTINED),
    [KAP_LIFECYCLE_STARTING_IN_BACKGROUND] = TO(STARTING) | TO(BACKFILLING) | TO(FAILED),
    [KAP_LIFECYCLE_RUNNING] = TO(LEAVING) | TO(FAILED) | TO(QUARANTINED),
    [KAP_LIFECYCLE_LEAVING] = TO(RUNNING) | TO(FAILED) | TO(QUARANTINED),
    [KAP_LIFECYCLE_FAILED] = TO(AWAITING_STATE) | TO(STARTING) | TO(QUARANTINED),
    [KAP_LIFECYCLE_QUARANTINED] = TO(AWAITING_STATE) | TO(STARTING),
};

bool kap_task_lifecycle_allows(enum kap_task_lifecycle_state from, enum kap_task_lifecycle_state to)
{
    return to == KAP_LIFECYCLE_STOPPED || (successors[from] >> to & 1);
}

void kap_task_lifecycle_change(struct kap_task_entry *e, enum kap_task_lifecycle_state to)
{
    KAP_INVARIANT(kap_task_lifecycle_allows(e->running.state, to));
    KAP_INVARIANT((to == KAP_LIFECYCLE_STOPPED) == (e->running.run_ns == 0));
    KAP_INVARIANT(!kap_task_lifecycle_is_running(to) || e->running.fingerprint != 0);
    e->running.state = to;
}

void kap_task_lifecycle_enter(struct kap_tasks *t, struct kap_str id, enum kap_task_lifecycle_state to)
{
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, id);
    if (e)
        kap_task_lifecycle_change(e, to);
    kap_unlock(&t->table_lock);
}

/* Resets all fields of the replica but its state, and gives it a new generation. The caller holds the table lock. */
static void clear_replica(struct kap_tasks *t, struct kap_task_entry *e, int64_t run_ns)
{
    assert(kap_lock_is_held(&t->table_lock));
    e->running = (struct kap_running_task){ .state = e->running.state,
                                            .run_ns = run_ns,
                                            .generation = ++t->generation };
}

void kap_task_lifecycle_reset_replica(struct kap_tasks *t, struct kap_str id, enum kap_task_lifecycle_state to,
                                      int64_t run_ns)
{
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, id);
    if (e) {
        clear_replica(t, e, run_ns);
        e->running.wait_run_ns = kap_task_lifecycle_is_waiting(to) ? run_ns : 0;
        kap_task_lifecycle_change(e, to);
    }
    kap_unlock(&t->table_lock);
}

void kap_task_lifecycle_finish_start(struct kap_tasks *t, struct kap_str id, uint64_t fingerprint)
{
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, id);
    if (e) {
        clear_replica(t, e, e->running.run_ns);
        e->running.fingerprint = fingerprint;
        if (e->running.state != KAP_LIFECYCLE_FAILED)
            kap_task_lifecycle_change(e, KAP_LIFECYCLE_RUNNING);
    }
    kap_unlock(&t->table_lock);
}

void kap_task_lifecycle_set_leaving(struct kap_tasks *t, struct kap_str id, bool is_leaving)
{
    const enum kap_task_lifecycle_state to = is_leaving ? KAP_LIFECYCLE_LEAVING : KAP_LIFECYCLE_RUNNING;
    kap_lock(&t->table_lock);
    struct kap_task_entry *e = kap_map_get(t->tasks, id);
    if (e && kap_task_lifecycle_is_running(e->running.state) && e->running.state != to)
        kap_task_lifecycle_change(e, to);
    kap_unlock(&t->table_lock);
}
