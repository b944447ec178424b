/* Loading, starting and stopping all tasks. */
#include "tasks/internal.h"

#include "base/mem.h"

static void free_all(struct kap_tasks *t)
{
    kap_tasks_free_tables(t);
    kap_map_free(t->save_due);
    kap_mutex_destroy(&t->change);
    kap_mutex_destroy(&t->lock);
    kap_mutex_destroy(&t->queue_lock);
    kap_free(t);
}

enum kap_status kap_tasks_new(const struct kap_tasks_options *options, struct kap_tasks **ret, struct kap_error *err)
{
    struct kap_tasks *t = KAP_NEW(struct kap_tasks);
    t->opt = *options;
    if (t->opt.clock == NULL)
        t->opt.clock = &kap_clock_system;
    t->tasks = kap_map_new();
    t->templates = kap_map_new();
    t->save_due = kap_map_new();
    t->queue_end = &t->queue;
    t->starts = kap_starts_new();
    t->fills = kap_backfills_new(t);
    kap_mutex_init(&t->change, "tasks/task:change");
    kap_mutex_init(&t->lock, "tasks/task");
    kap_mutex_init(&t->queue_lock, "tasks/task:queue");
    enum kap_status st = kap_tasks_register(t, err);
    if (st == KAP_OK)
        st = kap_tasks_keep_start(t, err);
    if (st != KAP_OK) {
        kap_tasks_unregister(t);
        kap_backfills_free(t->fills);
        (void)kap_starts_free(t->starts);
        free_all(t);
        return st;
    }
    kap_timer_start(&t->applier, "definitions", kap_tasks_apply_changes, t, 0);
    if (t->opt.engine)
        kap_engine_on_failure(t->opt.engine, kap_tasks_on_failure, t);
    *ret = t;
    return KAP_OK;
}

const struct kap_registry *kap_tasks_registry(const struct kap_tasks *t)
{
    return t->opt.registry;
}

static void refuse_new_work(struct kap_tasks *t)
{
    kap_tasks_unregister(t);
    t->ending = true;
    kap_timer_stop(&t->saver);
    kap_checkpoint_remove_spares(&t->spares);
}

void kap_tasks_end(struct kap_tasks *t)
{
    refuse_new_work(t);
    kap_tasks_catch_up(t);
}

bool kap_tasks_free(struct kap_tasks *t)
{
    if (t == NULL)
        return true;
    refuse_new_work(t);
    kap_tasks_stop(t);
    if (t->opt.engine)
        kap_engine_on_failure(t->opt.engine, NULL, NULL);
    kap_timer_stop(&t->applier);
    (void)kap_tasks_apply_changes(t);
    kap_backfills_free(t->fills);
    if (!kap_starts_free(t->starts))
        return false;
    free_all(t);
    return true;
}

void kap_tasks_start_from(struct kap_tasks *t, struct kap_recovery *recovery)
{
    kap_lock(&t->change);
    t->started = true;
    t->restarts = true;
    t->recovery = recovery;
    kap_tasks_apply_placement(t);
    t->restarts = false;
    t->recovery = NULL;
    kap_unlock(&t->change);
}

void kap_tasks_start(struct kap_tasks *t)
{
    kap_tasks_start_from(t, NULL);
}

bool kap_tasks_stop(struct kap_tasks *t)
{
    kap_lock(&t->change);
    bool have_all_run = t->started;
    t->started = false;
    t->has_failed_to_keep = false;
    if (t->opt.engine)
        kap_engine_drain(t->opt.engine); /* tasks that write into other tasks, too */
    size_t n;
    struct kap_definition **v = kap_tasks_match(t, KAP_DEFINITION_TASK, KAP_STR(""), &n);
    for (size_t i = 0; i < n; i++) {
        have_all_run &= !kap_tasks_running(t, v[i]->id).seeking;
        if (kap_tasks_running(t, v[i]->id).run_ns != 0)
            kap_tasks_pause(t, v[i]->id);
        kap_definition_unref(v[i]);
    }
    kap_free(v);
    if (have_all_run && !t->has_failed_to_keep)
        kap_tasks_remove_positions(t);
    kap_unlock(&t->change);
    return !t->has_failed_to_keep;
}
