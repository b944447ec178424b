/* Starting and stopping a task at this member. */
#include "tasks/internal.h"

#include "base/log.h"
#include "base/mem.h"
#include "stream/engine/input_buffer.h"
#include "stream/engine/recovery.h"
#include "stream/runtime/point_set.h"
#include "tasks/checkpoint.h"
#include "tasks/outlines.h"

#include <stdatomic.h>

bool kap_tasks_is_placed(const struct kap_tasks *t, struct kap_str id)
{
    return t->opt.placed == NULL || t->opt.placed(t->opt.placed_ctx, id);
}

static enum kap_status begin(struct kap_tasks *t, struct kap_definition *def, const struct kap_task_begin *from,
                             struct kap_error *err)
{
    struct kap_error local = { 0 };
    struct kap_error *e = err ? err : &local;
    kap_tasks_set_error(t, def->id, NULL);
    /* remembered also when it fails: restart.c starts it again */
    kap_tasks_set_running(t, def->id, def->run_ns, 0);
    if (kap_tasks_note_quarantine(t, def->id)) {
        if (from->release)
            from->release(from->release_ctx);
        return KAP_OK;
    }
    bool aside;
    if (kap_tasks_start_one(t, def, from, &aside, e) == KAP_OK) {
        if (!aside) {
            kap_log(KAP_LOG_DEBUG, "task_store", "started task", kap_kv_n("task", def->id));
            kap_tasks_began(t, def->id);
        }
        return KAP_OK;
    }
    kap_log(KAP_LOG_ERROR, "task_store", "failed to start task", kap_kv_n("task", def->id), kap_kv_s("err", e->msg));
    kap_tasks_failed(t, def->id, e->msg, false);
    return KAP_EINTERNAL;
}

static void release_recovery(void *recovery)
{
    kap_recovery_unref(recovery);
}

enum kap_status kap_tasks_run(struct kap_tasks *t, struct kap_definition *def, struct kap_error *err)
{
    if (t->opt.engine == NULL || !t->started)
        return KAP_OK;
    if (!kap_tasks_is_placed(t, def->id)) /* The user who enables it here is told why it fails elsewhere. */
        return t->request && def->type == KAP_TASK_BATCH ? kap_tasks_check_queries(t, def, err) : KAP_OK;
    kap_tasks_unpark(t, def);
    const struct kap_task_begin from = { .held.recovery = kap_recovery_ref(t->recovery),
                                         .is_restart = t->restarts,
                                         .release = release_recovery,
                                         .release_ctx = t->recovery };
    return begin(t, def, &from, err);
}

struct reload {
    struct kap_input_buffer *hold;
    struct kap_point_set *read;
    _Atomic unsigned refs; /* of kap_tasks_reload(), and of the start, which may take longer */
};

static void reload_unref(void *ctx)
{
    struct reload *r = ctx;
    if (atomic_fetch_sub(&r->refs, 1) > 1)
        return;
    kap_input_buffer_free(r->hold);
    kap_point_set_unref(r->read);
    kap_free(r);
}

enum kap_status kap_tasks_reload(struct kap_tasks *t, struct kap_definition *def, bool awaits_replicas,
                                 struct kap_error *err)
{
    if (kap_tasks_change_sought(t, def))
        return KAP_OK;
    const int64_t old_run_ns = kap_tasks_running(t, def->id).run_ns;
    const bool holds = t->opt.engine && t->started && def->type == KAP_TASK_STREAM;
    struct kap_input_buffer *hold = holds
                                        ? kap_engine_buffer_input_after(t->opt.engine, def->id, def->dbrps, def->ndbrps)
                                        : NULL;
    struct kap_point_set *read = hold ? kap_engine_take_read(t->opt.engine, def->id) : NULL;
    if (hold) /* Other members wait for this state. Their own would lack the points since they stopped the task. */
        kap_tasks_set_next_run(t, def->id, def->run_ns);
    if (hold && awaits_replicas && t->opt.changes)
        t->opt.changes(t->opt.placed_ctx, def->id, old_run_ns, def->run_ns);
    kap_tasks_pause(t, def->id);
    const bool overlaps = t->opt.reloads &&
                          t->opt.reloads(t->opt.placed_ctx, def->id, hold && awaits_replicas ? old_run_ns : 0);
    if (!hold)
        return kap_tasks_run(t, def, err);
    struct reload *r = KAP_NEW(struct reload);
    *r = (struct reload){ .hold = hold, .read = read, .refs = 2 };
    const struct kap_task_begin from = {
        .held = { .hold = hold, .read = read, .overlaps = overlaps },
        .release = reload_unref,
        .release_ctx = r,
    };
    const enum kap_status st = begin(t, def, &from, err);
    kap_tasks_set_next_run(t, def->id, 0);
    kap_input_buffer_release_brake(hold); /* A start that was set aside must not delay the input of other tasks. */
    reload_unref(r);
    return st;
}

/* A reload keeps the state, so a member without a checkpoint needs the points before it too. That does not apply to batch tasks and
 * a template's tasks: their replicas may seek at any reload, and have a checkpoint then. */
static int64_t state_since(const struct kap_definition *def)
{
    const bool continues = def->reloading && def->type == KAP_TASK_STREAM && def->template_id.n == 0;
    return continues && def->last_enabled_ns ? def->last_enabled_ns : def->run_ns;
}

void kap_tasks_seek(struct kap_tasks *t, struct kap_definition *def)
{
    if (t->opt.seeks && t->opt.engine && t->started && (kap_tasks_is_placed(t, def->id) || t->restarts)) {
        kap_tasks_unpark(t, def);
        kap_tasks_set_error(t, def->id, NULL);
        kap_tasks_set_running(t, def->id, def->run_ns, 0);
        kap_tasks_set_replica_status(t, def->id, true,
                                     false); /* before another thread checks whether it looks for a state */
        if (t->opt.seeks(t->opt.placed_ctx, def->id, def->run_ns, state_since(def)))
            return;
        kap_tasks_set_running(t, def->id, 0, 0);
    }
    (void)kap_tasks_run(t, def, NULL);
}

void kap_tasks_halt(struct kap_tasks *t, struct kap_str id, bool settle)
{
    if (t->opt.source_stop)
        t->opt.source_stop(t->opt.source_ctx, id);
    const bool stopped = t->opt.engine && kap_engine_stop(t->opt.engine, id, settle, NULL) == KAP_OK;
    kap_tasks_forget(t, id);
    if (stopped || kap_tasks_running(t, id).run_ns != 0)
        kap_tasks_halted(t, id);
}

void kap_tasks_halted(struct kap_tasks *t, struct kap_str id)
{
    kap_tasks_forgive(t, id);
    kap_tasks_set_running(t, id, 0, 0);
    kap_log(KAP_LOG_DEBUG, "task_store", "stopped task", kap_kv_n("task", id));
}

/* A node has ended its task. Called on a worker of the engine, which must not be called back. */
void kap_tasks_on_failure(void *ctx, struct kap_str id, const char *reason)
{
    kap_log(KAP_LOG_ERROR, "task_store", "task finished with error", kap_kv_n("task", id), kap_kv_s("err", reason));
    kap_tasks_failed(ctx, id, reason, true);
}

/* --- tasks that move --- */

static enum kap_replica_status presence_of(struct kap_tasks *t, struct kap_str id, const struct kap_running_task *r)
{
    if (r->run_ns != 0 && r->seeking)
        return KAP_TASK_AWAITING_STATE;
    /* The engine executes a task a moment before its fingerprint is set. Until then it still counts as starting, as other
     * members compare the fingerprint. */
    if (r->graph == 0 || !t->opt.engine || !kap_engine_executing(t->opt.engine, id))
        return KAP_TASK_ABSENT;
    return r->leaving ? KAP_TASK_LEAVING : KAP_TASK_PRESENT;
}

static bool has_failed(struct kap_tasks *t, struct kap_str id)
{
    KAP_AUTO_FREE char *error = kap_tasks_error(t, id);
    return error != NULL;
}

struct kap_task_here kap_tasks_here(struct kap_tasks *t, struct kap_str id)
{
    const int64_t next_run_ns = kap_tasks_next_run(t, id);
    if (next_run_ns)
        return (struct kap_task_here){ .presence = KAP_TASK_ABSENT, .run_ns = next_run_ns, .starts = true };
    const struct kap_running_task r = kap_tasks_running(t, id);
    struct kap_task_here here = {
        .presence = presence_of(t, id, &r), .run_ns = r.run_ns, .sought_ns = r.sought_ns, .graph = r.graph
    };
    here.fills = here.presence == KAP_TASK_AWAITING_STATE && kap_backfills_has(t->fills, id);
    here.starts = here.presence == KAP_TASK_ABSENT && r.run_ns != 0 && !has_failed(t, id);
    return here;
}

bool kap_tasks_begin(struct kap_tasks *t, struct kap_str id, int64_t sought_ns, const struct kap_task_begin *from)
{
    kap_lock(&t->change);
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    const struct kap_running_task r = kap_tasks_running(t, id);
    const bool begins = t->started && def && def->enabled && r.seeking && r.sought_ns == sought_ns &&
                        def->run_ns == r.run_ns && (!from->has_state || from->run_ns == r.run_ns);
    if (begins)
        (void)begin(t, def, from, NULL);
    else if (from->release)
        from->release(from->release_ctx);
    kap_definition_unref(def);
    kap_unlock(&t->change);
    return begins;
}

void kap_tasks_let_go(struct kap_tasks *t, struct kap_str id, bool keeps_checkpoint)
{
    kap_lock(&t->change);
    const struct kap_running_task r = kap_tasks_running(t, id);
    const bool leaves = r.leaving || (r.seeking && !kap_tasks_is_placed(t, id));
    if (leaves && keeps_checkpoint)
        kap_tasks_pause(t, id);
    else if (leaves)
        kap_tasks_halt(t, id, false);
    kap_unlock(&t->change);
}

void kap_tasks_seek_again(struct kap_tasks *t, struct kap_str id)
{
    kap_lock(&t->change);
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    if (t->started && def && def->enabled && kap_tasks_here(t, id).presence >= KAP_TASK_PRESENT) {
        kap_tasks_pause(t, id);
        kap_tasks_seek(t, def);
    }
    kap_definition_unref(def);
    kap_unlock(&t->change);
}

int64_t kap_tasks_enabled_run(struct kap_tasks *t, struct kap_str id)
{
    struct kap_definition *def = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    const int64_t run_ns = def && def->enabled ? def->run_ns : 0;
    kap_definition_unref(def);
    return run_ns;
}

static void visit_enabled(struct kap_tasks *t, bool (*is_wanted)(const struct kap_task_entry *e),
                          void (*fn)(void *ctx, const struct kap_task_input *in), void *ctx)
{
    size_t n;
    struct kap_definition **v = kap_tasks_select(t, is_wanted, &n);
    for (size_t i = 0; i < n; i++) {
        const struct kap_running_task r = kap_tasks_running(t, v[i]->id);
        const struct kap_task_input in = { .id = v[i]->id,
                                           .presence = presence_of(t, v[i]->id, &r),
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
    return e->running.seeking || e->running.leaving;
}

void kap_tasks_each_moving(struct kap_tasks *t, void (*fn)(void *ctx, const struct kap_task_input *in), void *ctx)
{
    visit_enabled(t, is_moving, fn, ctx);
}

bool kap_tasks_use_database(struct kap_tasks *t, struct kap_str db)
{
    bool is_used = false;
    size_t i = 0;
    kap_lock(&t->lock);
    for (void *entry; !is_used && kap_map_next(t->tasks, &i, NULL, &entry);) {
        const struct kap_definition *def = ((const struct kap_task_entry *)entry)->def;
        for (size_t k = 0; k < def->ndbrps; k++)
            is_used |= kap_str_eq(def->dbrps[k].db, db);
    }
    kap_unlock(&t->lock);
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
