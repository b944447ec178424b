/* Starts, reloads and stops single tasks on this member, and reports the status of their replicas. The second half
 * serves the transfer of tasks between members (cluster/transfer). start.c does the actual work of a start.
 *
 * A run is the life of a task since it was enabled or reloaded. A waiting task cannot start until it has a state, and a
 * leaving task runs here only until other members have its state. The functions from internal.h need the change lock,
 * which those from task.h take themselves if they start or stop a task. */
#include "tasks/internal.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/lock_order.h"
#include "stream/engine/input_buffer.h"
#include "stream/engine/recovery.h"
#include "stream/runtime/point_set.h"
#include "tasks/checkpoints/checkpoint.h"
#include "tasks/outlines.h"

#include <assert.h>
#include <stdatomic.h>

bool kap_tasks_is_placed(const struct kap_tasks *t, struct kap_str id)
{
    return t->opt.is_placed == NULL || t->opt.is_placed(t->opt.cluster_ctx, id);
}

/* Starts a task with `from`, unless it is quarantined, and records the result. A failure is logged and schedules a
 * restart. `err` may be NULL. */
static enum kap_status start_task(struct kap_tasks *t, struct kap_definition *def,
                                  const struct kap_task_start_params *from, struct kap_error *err)
{
    struct kap_error local = { 0 };
    struct kap_error *e = err ? err : &local;
    kap_tasks_set_error(t, def->id, NULL);
    kap_task_lifecycle_reset_replica(t, def->id, KAP_LIFECYCLE_STARTING, def->run_ns);
    if (kap_tasks_note_quarantine(t, def->id)) {
        if (from->release)
            from->release(from->release_ctx);
        return KAP_OK;
    }
    bool is_pending;
    if (kap_tasks_start_instance(t, def, from, &is_pending, e) == KAP_OK) {
        if (!is_pending) {
            kap_log(KAP_LOG_DEBUG, "task_store", "started task", kap_kv_n("task", def->id));
            kap_tasks_note_started(t, def->id);
        }
        return KAP_OK;
    }
    kap_log(KAP_LOG_ERROR, "task_store", "failed to start task", kap_kv_n("task", def->id), kap_kv_s("err", e->msg));
    kap_tasks_note_failure(t, def->id, e->msg, false);
    return KAP_EINTERNAL;
}

static void release_recovery(void *recovery)
{
    kap_recovery_unref(recovery);
}

enum kap_status kap_tasks_start_locally(struct kap_tasks *t, struct kap_definition *def, struct kap_error *err)
{
    assert(kap_lock_is_held(&t->change_lock));
    if (t->opt.engine == NULL || !t->is_started)
        return KAP_OK;
    /* Still check the queries, so that the user who enables the task here learns why it fails on other members. */
    if (!kap_tasks_is_placed(t, def->id))
        return t->request && def->type == KAP_TASK_BATCH ? kap_tasks_check_queries(t, def, err) : KAP_OK;
    kap_tasks_unpark(t, def);
    const struct kap_task_start_params from = { .buffered.recovery = kap_recovery_ref(t->recovery),
                                                .is_restart = t->is_initial_start,
                                                .release = release_recovery,
                                                .release_ctx = t->recovery };
    return start_task(t, def, &from, err);
}

/* The input that a reload passes from the old run to the new one. */
struct reload {
    /* The points that arrive after the old run has stopped. */
    struct kap_input_buffer *input_buffer;
    /* Points that the state has from a backfill, and that must not count again if they still arrive. May be NULL. */
    struct kap_point_set *backfilled_points;
    /* References of kap_tasks_reload() and of the start, which may outlast it. */
    _Atomic unsigned refs;
};

static void reload_unref(void *ctx)
{
    struct reload *r = ctx;
    if (atomic_fetch_sub(&r->refs, 1) > 1)
        return;
    kap_input_buffer_free(r->input_buffer);
    kap_point_set_unref(r->backfilled_points);
    kap_free(r);
}

enum kap_status kap_tasks_reload(struct kap_tasks *t, struct kap_definition *def, bool awaits_replicas,
                                 struct kap_error *err)
{
    assert(kap_lock_is_held(&t->change_lock));
    if (kap_tasks_update_waiting(t, def))
        return KAP_OK;
    const int64_t old_run_ns = kap_tasks_get_running(t, def->id).run_ns;
    const bool needs_buffer = t->opt.engine && t->is_started && def->type == KAP_TASK_STREAM;
    struct kap_input_buffer *input_buffer = needs_buffer ? kap_engine_buffer_input_after(t->opt.engine, def->id,
                                                                                         def->dbrps, def->ndbrps)
                                                         : NULL;
    struct kap_point_set *backfilled_points = input_buffer ? kap_engine_get_backfilled(t->opt.engine, def->id) : NULL;
    /* Announce the new run, so that other members wait for this state. Their own would lack the points since they
     * stopped the task. */
    if (input_buffer)
        kap_tasks_set_next_run(t, def->id, def->run_ns);
    if (input_buffer && awaits_replicas && t->opt.before_reload_stop)
        t->opt.before_reload_stop(t->opt.cluster_ctx, def->id, old_run_ns, def->run_ns);
    kap_tasks_stop_and_save(t, def->id);
    const bool overlaps = t->opt.after_reload_stop &&
                          t->opt.after_reload_stop(t->opt.cluster_ctx, def->id,
                                                   input_buffer && awaits_replicas ? old_run_ns : 0);
    if (!input_buffer)
        return kap_tasks_start_locally(t, def, err);
    struct reload *r = KAP_NEW(struct reload);
    *r = (struct reload){ .input_buffer = input_buffer, .backfilled_points = backfilled_points, .refs = 2 };
    const struct kap_task_start_params from = {
        .buffered = { .buffer = input_buffer, .backfilled = backfilled_points, .overlaps = overlaps },
        .release = reload_unref,
        .release_ctx = r,
    };
    const enum kap_status st = start_task(t, def, &from, err);
    kap_tasks_set_next_run(t, def->id, 0);
    /* A full buffer blocks all input. A start that continues in the background must not delay other tasks that way. */
    kap_input_buffer_unblock_writers(input_buffer);
    reload_unref(r);
    return st;
}

/* Returns the time at which the task's state began. A reload keeps the state, so a member without a checkpoint needs
 * the points from before the reload too. That does not apply to batch tasks and tasks of a template: their replicas may
 * request a state at any reload, and have a checkpoint then. */
static int64_t get_state_start_time(const struct kap_definition *def)
{
    const bool continues = def->reloading && def->type == KAP_TASK_STREAM && def->template_id.n == 0;
    return continues && def->last_enabled_ns ? def->last_enabled_ns : def->run_ns;
}

void kap_tasks_start_or_await_state(struct kap_tasks *t, struct kap_definition *def, bool has_arrived)
{
    assert(kap_lock_is_held(&t->change_lock));
    if (t->opt.request_state && t->opt.engine && t->is_started &&
        (kap_tasks_is_placed(t, def->id) || t->is_initial_start)) {
        kap_tasks_unpark(t, def);
        kap_tasks_set_error(t, def->id, NULL);
        /* Mark the task as waiting before the request, because another thread may check that at once. */
        kap_task_lifecycle_reset_replica(t, def->id, KAP_LIFECYCLE_AWAITING_STATE, def->run_ns);
        if (t->opt.request_state(t->opt.cluster_ctx, def->id, def->run_ns, get_state_start_time(def), has_arrived))
            return;
        kap_task_lifecycle_reset_replica(t, def->id, KAP_LIFECYCLE_STOPPED, 0);
    }
    (void)kap_tasks_start_locally(t, def, NULL);
}

void kap_tasks_stop_discarding(struct kap_tasks *t, struct kap_str id, bool settle)
{
    if (t->opt.source_stop)
        t->opt.source_stop(t->opt.source_ctx, id);
    const bool stopped = t->opt.engine && kap_engine_stop(t->opt.engine, id, settle, NULL) == KAP_OK;
    kap_tasks_remove_checkpoint(t, id);
    if (stopped || kap_tasks_get_running(t, id).state != KAP_LIFECYCLE_STOPPED)
        kap_tasks_note_stopped(t, id);
}

void kap_tasks_note_stopped(struct kap_tasks *t, struct kap_str id)
{
    kap_task_lifecycle_reset_replica(t, id, KAP_LIFECYCLE_STOPPED, 0);
    kap_tasks_reset_failures(t, id);
    kap_log(KAP_LOG_DEBUG, "task_store", "stopped task", kap_kv_n("task", id));
}

/* This runs on a worker of the engine, so it must not call the engine. */
void kap_tasks_on_failure(void *ctx, struct kap_str id, const char *reason)
{
    kap_log(KAP_LOG_ERROR, "task_store", "task finished with error", kap_kv_n("task", id), kap_kv_s("err", reason));
    kap_tasks_note_failure(ctx, id, reason, true);
}

/* --- Replica status, and tasks that move between members --- */

static enum kap_replica_status get_replica_status(struct kap_tasks *t, struct kap_str id,
                                                  const struct kap_running_task *r)
{
    if (kap_task_lifecycle_is_waiting(r->state))
        return KAP_TASK_AWAITING_STATE;
    /* A stop or a failure ends the task in the engine a moment before its state changes. */
    if (!kap_task_lifecycle_is_running(r->state) || !kap_engine_is_executing(t->opt.engine, id))
        return KAP_TASK_ABSENT;
    return r->state == KAP_LIFECYCLE_LEAVING ? KAP_TASK_LEAVING : KAP_TASK_PRESENT;
}

struct kap_task_replica kap_tasks_get_replica(struct kap_tasks *t, struct kap_str id)
{
    const int64_t next_run_ns = kap_tasks_get_next_run(t, id);
    if (next_run_ns)
        return (struct kap_task_replica){ .status = KAP_TASK_ABSENT, .run_ns = next_run_ns, .is_starting = true };
    const struct kap_running_task r = kap_tasks_get_running(t, id);
    struct kap_task_replica replica = { .status = get_replica_status(t, id, &r),
                                        .run_ns = r.run_ns,
                                        .wait_run_ns = r.wait_run_ns,
                                        .fingerprint = r.fingerprint };
    replica.is_backfilling = r.state == KAP_LIFECYCLE_BACKFILLING;
    /* A task that is just being stopped may be reloaded with its state, so other members should wait for it too. */
    replica.is_starting = r.state == KAP_LIFECYCLE_STARTING ||
                          (kap_task_lifecycle_is_running(r.state) && replica.status == KAP_TASK_ABSENT);
    return replica;
}

bool kap_tasks_start_waiting(struct kap_tasks *t, struct kap_str id, int64_t wait_run_ns,
                             const struct kap_task_start_params *from)
{
    kap_lock(&t->change_lock);
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    const struct kap_running_task r = kap_tasks_get_running(t, id);
    const bool should_start = t->is_started && def && def->enabled && kap_task_lifecycle_is_waiting(r.state) &&
                              r.wait_run_ns == wait_run_ns && def->run_ns == r.run_ns &&
                              (!from->has_state || from->run_ns == r.run_ns);
    if (should_start)
        (void)start_task(t, def, from, NULL);
    else if (from->release)
        from->release(from->release_ctx);
    kap_definition_unref(def);
    kap_unlock(&t->change_lock);
    return should_start;
}

void kap_tasks_release_replica(struct kap_tasks *t, struct kap_str id, bool keeps_checkpoint)
{
    kap_lock(&t->change_lock);
    const struct kap_running_task r = kap_tasks_get_running(t, id);
    const bool should_stop = r.state == KAP_LIFECYCLE_LEAVING ||
                             (kap_task_lifecycle_is_waiting(r.state) && !kap_tasks_is_placed(t, id));
    if (should_stop && keeps_checkpoint)
        kap_tasks_stop_and_save(t, id);
    else if (should_stop)
        kap_tasks_stop_discarding(t, id, false);
    kap_unlock(&t->change_lock);
}

void kap_tasks_request_state_again(struct kap_tasks *t, struct kap_str id)
{
    kap_lock(&t->change_lock);
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    if (t->is_started && def && def->enabled && kap_tasks_get_replica(t, id).status >= KAP_TASK_PRESENT) {
        kap_tasks_stop_and_save(t, id);
        kap_tasks_start_or_await_state(t, def, false);
    }
    kap_definition_unref(def);
    kap_unlock(&t->change_lock);
}

int64_t kap_tasks_enabled_run(struct kap_tasks *t, struct kap_str id)
{
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    const int64_t run_ns = def && def->enabled ? def->run_ns : 0;
    kap_definition_unref(def);
    return run_ns;
}

/* Calls fn() for each enabled task that is_wanted() accepts, or for all if that is NULL. No lock is held during
 * fn(). */
static void visit_enabled(struct kap_tasks *t, bool (*is_wanted)(const struct kap_task_entry *e),
                          void (*fn)(void *ctx, const struct kap_task_input *in), void *ctx)
{
    size_t n;
    struct kap_definition **v = kap_tasks_list_filtered(t, is_wanted, &n);
    for (size_t i = 0; i < n; i++) {
        const struct kap_running_task r = kap_tasks_get_running(t, v[i]->id);
        const struct kap_task_input in = { .id = v[i]->id,
                                           .status = get_replica_status(t, v[i]->id, &r),
                                           .run_ns = v[i]->run_ns,
                                           .dbrps = v[i]->dbrps,
                                           .ndbrps = v[i]->ndbrps };
        if (v[i]->enabled)
            fn(ctx, &in);
        kap_definition_unref(v[i]);
    }
    kap_free(v);
}

void kap_tasks_each_enabled(struct kap_tasks *t, void (*fn)(void *ctx, const struct kap_task_input *in), void *ctx)
{
    visit_enabled(t, NULL, fn, ctx);
}

static bool is_moving(const struct kap_task_entry *e)
{
    return kap_task_lifecycle_is_waiting(e->running.state) || e->running.state == KAP_LIFECYCLE_LEAVING;
}

void kap_tasks_each_moving(struct kap_tasks *t, void (*fn)(void *ctx, const struct kap_task_input *in), void *ctx)
{
    visit_enabled(t, is_moving, fn, ctx);
}

bool kap_tasks_is_database_used(struct kap_tasks *t, struct kap_str db)
{
    bool is_used = false;
    size_t i = 0;
    kap_lock(&t->table_lock);
    for (void *entry; !is_used && kap_map_next(t->tasks, &i, NULL, &entry);) {
        const struct kap_definition *def = ((const struct kap_task_entry *)entry)->def;
        for (size_t k = 0; k < def->ndbrps; k++)
            is_used |= kap_str_eq(def->dbrps[k].db, db);
    }
    kap_unlock(&t->table_lock);
    return is_used;
}

void kap_tasks_each_running(struct kap_tasks *t, void (*fn)(void *ctx, struct kap_str id), void *ctx)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    size_t n = 0;
    const struct kap_str *ids = t->opt.engine ? kap_engine_ids(t->opt.engine, arena, &n) : NULL;
    for (size_t i = 0; i < n; i++)
        fn(ctx, ids[i]);
}
