/* Keeps the tasks that run on this member in line with the stored definitions and with placement, which selects the
 * members that run each task.
 *
 * The store of definitions reports changes that other members have made, and the server reports changes of the member
 * list. Starting a task blocks, so both are only queued, and the apply timer processes the queue under the change lock.
 * A change that is made on this member is applied directly by its caller, under the same lock. internal.h defines the
 * terms run, reload and waiting task. */
#include "tasks/internal.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/threads/lock_order.h"
#include "base/threads/thread.h"

#include <assert.h>

/* Returns true if a task that is no longer placed here should keep running until other members have its state. Begins
 * that transfer if necessary. */
static bool should_run_until_transferred(struct kap_tasks *t, const struct kap_definition *def,
                                         const struct kap_running_task *r)
{
    return def->enabled && r->run_ns == def->run_ns && kap_task_lifecycle_is_running(r->state) &&
           t->opt.begin_leaving &&
           (r->state == KAP_LIFECYCLE_LEAVING ||
            (kap_engine_is_executing(t->opt.engine, def->id) && t->opt.begin_leaving(t->opt.cluster_ctx, def->id)));
}

/* Returns true if this member should keep a task that is not placed here, because it may have the newest state. The
 * task may have run here before the server restarted, while its proper members were down. It waits until that is known,
 * and starts here if so. The other members then get the state from it. */
static bool may_have_newest_state(struct kap_tasks *t, const struct kap_definition *def,
                                  const struct kap_running_task *r)
{
    const bool is_already_waiting = kap_task_lifecycle_is_waiting(r->state) &&
                                    (r->run_ns == def->run_ns || def->reloading);
    return def->enabled && t->opt.request_state && (t->is_initial_start || is_already_waiting) &&
           kap_tasks_saved_position(t, def->id);
}

/* Returns true if another member's reload of a task should be repeated on the local replica, which keeps its input
 * meanwhile. A template may have thousands of tasks, whose reloads would wait long for each other. So their replicas
 * instead get the state from the member that received the template, unless that member may not be running them. */
static bool should_reload_locally(struct kap_tasks *t, const struct kap_definition *def,
                                  const struct kap_running_task *r)
{
    return def->reloading && def->type == KAP_TASK_STREAM && r->run_ns != def->run_ns && t->opt.is_in_sync &&
           kap_engine_is_executing(t->opt.engine, def->id) && t->opt.is_in_sync(t->opt.cluster_ctx) &&
           (def->template_id.n == 0 || t->opt.are_tasks_divided(t->opt.cluster_ctx));
}

/* Starts, stops or reloads one task so that this member's replica matches its definition and placement.
 * `has_arrived` is true if the definition has changed, and false if the placement has. */
static void align_replica(struct kap_tasks *t, struct kap_definition *def, bool has_arrived)
{
    assert(kap_lock_is_held(&t->change_lock));
    const struct kap_running_task r = kap_tasks_get_running(t, def->id);
    const bool is_stopped = r.state == KAP_LIFECYCLE_STOPPED;
    const bool should_run = (def->enabled && kap_tasks_is_placed(t, def->id)) || may_have_newest_state(t, def, &r);
    if (!should_run && should_run_until_transferred(t, def, &r)) {
        kap_task_lifecycle_set_leaving(t, def->id, true);
        return;
    }
    if (r.state == KAP_LIFECYCLE_LEAVING && should_run)
        kap_task_lifecycle_set_leaving(t, def->id, false);
    if (should_run && def->reloading && kap_tasks_update_waiting(t, def))
        return;
    /* Reload even a task that is leaving, because its only state may be here. */
    if (def->enabled && should_reload_locally(t, def, &r)) {
        (void)kap_tasks_reload(t, def, def->template_id.n == 0, NULL);
        return;
    }
    if (!is_stopped && def->reloading && (!def->enabled || (should_run && r.run_ns != def->run_ns)))
        kap_tasks_stop_and_save(t, def->id);
    else if (!is_stopped && (!def->enabled || (should_run && r.run_ns != def->run_ns)))
        /* Keep the state for a moment. The task may even have been enabled again before this member saw it disabled. */
        kap_tasks_park(t, def->id);
    else if (!is_stopped && !should_run)
        kap_tasks_stop_discarding(t, def->id, false);
    else if (!def->enabled && !def->reloading)
        /* Otherwise a member with a copy of the checkpoint would continue from it when the task is enabled again. */
        kap_tasks_remove_checkpoint(t, def->id);
    if (should_run && r.run_ns != def->run_ns)
        kap_tasks_start_or_await_state(t, def, has_arrived);
}

static enum kap_status parse_definition(void *ctx, struct kap_str id, struct kap_str json, void **ret,
                                        struct kap_error *err)
{
    struct kap_definition *def;
    KAP_TRY(kap_definition_decode(id, json, &def, err));
    *ret = def;
    return KAP_OK;
}

/* Called by the store with a task that was loaded, or changed by another member. Updates the table and the replica. If
 * only this member had some of the task's versions, stores the merged definition for the others. */
static enum kap_status apply_task(void *ctx, struct kap_str id, void *parsed, struct kap_error *unused)
{
    struct kap_tasks *t = ctx;
    struct kap_definition *def = parsed;
    struct kap_definition *mine = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    const bool merged = mine && kap_versions_merge(def, mine);
    kap_definition_unref(mine);
    kap_tasks_table_put(t, KAP_DEFINITION_TASK, kap_definition_ref(def));
    if (t->is_started)
        align_replica(t, def, true);
    struct kap_error err;
    if (merged && kap_tasks_store(t, KAP_DEFINITION_TASK, kap_definition_ref(def), &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "task_store", "cannot store the versions of a task", kap_kv_n("task", id),
                kap_kv_s("err", err.msg));
    kap_definition_unref(def);
    return KAP_OK;
}

static void remove_task(void *ctx, struct kap_str id)
{
    kap_tasks_stop_discarding(ctx, id, true);
    kap_tasks_table_remove(ctx, KAP_DEFINITION_TASK, id);
}

static enum kap_status apply_template(void *ctx, struct kap_str id, void *parsed, struct kap_error *err)
{
    kap_tasks_table_put(ctx, KAP_DEFINITION_TEMPLATE, parsed);
    return KAP_OK;
}

static void remove_template(void *ctx, struct kap_str id)
{
    kap_tasks_table_remove(ctx, KAP_DEFINITION_TEMPLATE, id);
}

void kap_tasks_apply_placement(struct kap_tasks *t)
{
    size_t n;
    struct kap_definition **v = kap_tasks_list_matching(t, KAP_DEFINITION_TASK, KAP_STR(""), &n);
    for (size_t i = 0; i < n; i++) {
        if (t->is_started) {
            align_replica(t, v[i], false);
            kap_tasks_apply_quarantine(t, v[i]);
        }
        kap_definition_unref(v[i]);
    }
    kap_free(v);
}

static bool has_changes(struct kap_tasks *t)
{
    kap_lock(&t->queue_lock);
    const bool has = t->queue != NULL;
    kap_unlock(&t->queue_lock);
    return has;
}

/* Applies the first queued change. It is dequeued under the change lock, so a request that finds the queue empty and
 * then takes that lock always comes after it. */
static void apply_next_change(struct kap_tasks *t)
{
    kap_lock(&t->change_lock);
    kap_lock(&t->queue_lock);
    struct kap_queued_change *c = t->queue;
    if (!(t->queue = c->next))
        t->queue_end = &t->queue;
    kap_unlock(&t->queue_lock);
    if (c->barrier)
        sem_post(c->barrier);
    else if (c->id)
        kap_definitions_apply(t->opt.definitions, c->kind, kap_str(c->id));
    else
        kap_tasks_apply_placement(t);
    kap_unlock(&t->change_lock);
    kap_free(c->id);
    kap_free(c);
}

int64_t kap_tasks_apply_changes(void *tasks)
{
    struct kap_tasks *t = tasks;
    while (has_changes(t))
        apply_next_change(t);
    const int64_t left_ns = t->is_shutting_down ? KAP_TIMER_IDLE : kap_tasks_time_until_restart(t);
    if (left_ns == 0) {
        kap_lock(&t->change_lock);
        kap_tasks_restart_next_due(t);
        kap_unlock(&t->change_lock);
    }
    return left_ns;
}

/* Queues a change, as described at struct kap_queued_change, and wakes the apply timer. Takes ownership of `id`. */
static void enqueue(struct kap_tasks *t, enum kap_definition_kind kind, char *id, sem_t *barrier)
{
    struct kap_queued_change *c = KAP_NEW(struct kap_queued_change);
    c->kind = kind;
    c->id = id;
    c->barrier = barrier;
    kap_lock(&t->queue_lock);
    *t->queue_end = c;
    t->queue_end = &c->next;
    kap_unlock(&t->queue_lock);
    kap_timer_within(&t->apply_timer, 0);
}

/* Called by the store for each changed definition. Queues those that another member has changed. */
static void on_change(void *ctx, enum kap_definition_kind kind, struct kap_str id, bool remote)
{
    if (remote)
        enqueue(ctx, kind, kap_strndup(id.p, id.n), NULL);
}

enum kap_status kap_tasks_register(struct kap_tasks *t, struct kap_error *err)
{
    static const struct kap_definition_type task = { .service = "task_store",
                                                     .unusable_message = "cannot use a definition",
                                                     .parse = parse_definition,
                                                     .apply = apply_task,
                                                     .remove = remove_task,
                                                     .changed = on_change,
                                                     .folders = kap_task_folders };
    static const struct kap_definition_type template = { .service = "task_store",
                                                         .unusable_message = "cannot use a definition",
                                                         .parse = parse_definition,
                                                         .apply = apply_template,
                                                         .remove = remove_template,
                                                         .changed = on_change,
                                                         .folders = kap_template_folders };
    KAP_TRY(kap_definitions_register(t->opt.definitions, KAP_DEFINITION_TASK, &task, t, err));
    return kap_definitions_register(t->opt.definitions, KAP_DEFINITION_TEMPLATE, &template, t, err);
}

void kap_tasks_unregister(struct kap_tasks *t)
{
    kap_definitions_unregister(t->opt.definitions, KAP_DEFINITION_TASK);
    kap_definitions_unregister(t->opt.definitions, KAP_DEFINITION_TEMPLATE);
}

void kap_tasks_update_placement(struct kap_tasks *t)
{
    enqueue(t, KAP_DEFINITION_TASK, NULL, NULL);
}

void kap_tasks_await_changes(struct kap_tasks *t)
{
    sem_t barrier;
    sem_init(&barrier, 0, 0);
    enqueue(t, KAP_DEFINITION_TASK, NULL, &barrier);
    kap_sem_wait(&barrier);
    sem_destroy(&barrier);
}

/* The latest change of a definition replaces it as a whole. A request that edited an outdated definition would
 * therefore undo the change of another member. */
void kap_tasks_lock_for_request(struct kap_tasks *t)
{
    if (has_changes(t))
        kap_tasks_await_changes(t);
    kap_lock(&t->change_lock);
}
