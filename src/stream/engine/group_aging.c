/* Schedules a worker's periodic searches for *silent* groups, which no longer get data, such as those of replaced
 * hosts. stream/runtime/silent_groups.h does the searching. There are two schedules:
 * - Aging counts or deletes the groups of all tasks that were silent for a long time, measured in KAP_SILENCE_STEPS
 *   steps.
 * - Sweeping runs once a minute, and deletes silent groups of tasks that are short of memory (budget.c). */
#include "stream/engine/core.h"

#include "base/duration.h"
#include "base/mem.h"
#include "stream/runtime/silent_groups.h"

#define SHORTEST_STEP_NS (100 * KAP_MS)

/* Advances the task's groups by one step. Silent ones are deleted only if `forget_groups_ns` is set. */
static void age_groups(struct kap_task *t)
{
    kap_instance_age_groups(t->instance, t->worker->engine->limits.forget_groups_ns > 0);
}

/* Calls `age` for each task of this worker that gets live input. The calls need no lock, because only this worker
 * removes its tasks. */
static void age_tasks(struct kap_worker *w, void (*age)(struct kap_task *t))
{
    struct kap_engine *e = w->engine;
    size_t n = 0, i = 0;
    void *value;
    kap_lock(&e->tasks_lock);
    struct kap_task **own = KAP_ARRAY(struct kap_task *, kap_map_len(e->tasks) + 1);
    while (kap_map_next(e->tasks, &i, NULL, &value)) {
        struct kap_task *t = value;
        if (t->state == KAP_TASK_RUNNING && t->worker == w && t->is_admitted)
            own[n++] = t;
    }
    kap_unlock(&e->tasks_lock);
    for (i = 0; i < n; i++) {
        age(own[i]);
        if (kap_instance_has_failed(own[i]->instance))
            kap_worker_end_failed_task(w, own[i]);
    }
    kap_free((void *)own);
}

/* A pause that is longer than a step also counts as one step: the process was suspended, so no group could get data. */
int64_t kap_worker_age_groups(struct kap_worker *w)
{
    const int64_t forget_ns = w->engine->limits.forget_groups_ns;
    const int64_t silent_ns = forget_ns > 0 ? forget_ns : KAP_SILENT_GROUPS_HOURS * KAP_HOUR;
    const int64_t step_ns = KAP_MAX(silent_ns / KAP_SILENCE_STEPS, SHORTEST_STEP_NS);
    const int64_t now_ns = kap_clock_mono(w->engine->clock);
    if (now_ns - w->aged_ns >= step_ns) {
        w->aged_ns = now_ns;
        age_tasks(w, age_groups);
    }
    if (now_ns - w->swept_ns >= KAP_MINUTE) {
        w->swept_ns = now_ns;
        kap_budget_measure_process(w->engine);
        age_tasks(w, kap_budget_sweep_groups);
    }
    return KAP_MIN(w->aged_ns + step_ns, w->swept_ns + KAP_MINUTE) - now_ns;
}
