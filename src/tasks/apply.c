/* Changes that other members make: definitions, and the list of members. */
#include "tasks/internal.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"

/* It continues here until other members run it. */
static bool gives(struct kap_tasks *t, const struct kap_definition *def, const struct kap_running *r)
{
    return def->enabled && r->run_ns == def->run_ns && !r->seeking && t->opt.gives &&
           (r->leaving || (kap_engine_executing(t->opt.engine, def->id) && t->opt.gives(t->opt.placed_ctx, def->id)));
}

/* Brings what runs here in line with the definition. */
static void align(struct kap_tasks *t, struct kap_definition *def)
{
    const struct kap_running r = kap_tasks_running(t, def->id);
    const int64_t running = r.run_ns;
    const bool wanted = def->enabled && kap_tasks_is_placed(t, def->id);
    if (running != 0 && !wanted && gives(t, def, &r)) {
        kap_tasks_set_presence(t, def->id, false, true);
        return;
    }
    if (r.leaving)
        kap_tasks_set_presence(t, def->id, false, false);
    if (running != 0 && def->reloading && (!def->enabled || (wanted && running != def->run_ns)))
        kap_tasks_pause(t, def->id);
    else if (running != 0 && (!def->enabled || (wanted && running != def->run_ns)))
        kap_tasks_park(t, def->id); /* It may have been enabled again before this member saw that it was disabled. */
    else if (running != 0 && !wanted)
        kap_tasks_halt(t, def->id, false);
    if (wanted && running != def->run_ns)
        kap_tasks_seek(t, def);
}

static void apply_task(struct kap_tasks *t, struct kap_str id, struct kap_definition *def)
{
    if (def == NULL) {
        kap_tasks_halt(t, id, true);
        kap_tasks_drop(t, KAP_DEFINITION_TASK, id);
        return;
    }
    struct kap_definition *mine = kap_tasks_get(t, KAP_DEFINITION_TASK, id);
    const bool merged = mine && kap_versions_merge(def, mine);
    kap_definition_unref(mine);
    kap_tasks_put(t, KAP_DEFINITION_TASK, kap_definition_ref(def));
    if (t->started)
        align(t, def);
    struct kap_error err;
    if (merged && kap_tasks_store(t, KAP_DEFINITION_TASK, kap_definition_ref(def), &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "task_store", "cannot store the versions of a task", kap_kv_n("task", id),
                kap_kv_s("err", err.msg));
}

static void apply(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    const struct kap_definitions *d = t->opt.definitions;
    struct kap_definition *def = NULL;
    struct kap_error err;
    const enum kap_status st = d->get(d->ctx, kind, id, &json, NULL);
    if (st != KAP_OK && st != KAP_ENOTFOUND)
        return; /* The server stops. It reads the definition at its next start. */
    if (st == KAP_OK && kap_definition_decode(id, kap_buf_str(&json), &def, &err) != KAP_OK) {
        kap_log(KAP_LOG_ERROR, "task_store", "cannot use a definition", kap_kv_n("id", id), kap_kv_s("err", err.msg));
        return;
    }
    if (kind == KAP_DEFINITION_TASK)
        apply_task(t, id, def);
    else if (def)
        kap_tasks_put(t, kind, kap_definition_ref(def));
    else
        kap_tasks_drop(t, kind, id);
    kap_definition_unref(def);
}

void kap_tasks_apply_placement(struct kap_tasks *t)
{
    size_t n;
    struct kap_definition **v = kap_tasks_match(t, KAP_DEFINITION_TASK, KAP_STR(""), &n);
    for (size_t i = 0; i < n; i++) {
        if (t->started) {
            align(t, v[i]);
            kap_tasks_follow_quarantine(t, v[i]);
        }
        kap_definition_unref(v[i]);
    }
    kap_free(v);
}

static struct kap_change *take_change(struct kap_tasks *t)
{
    kap_lock(&t->queue_lock);
    struct kap_change *c = t->queue;
    if (c && !(t->queue = c->next))
        t->queue_end = &t->queue;
    kap_unlock(&t->queue_lock);
    return c;
}

int64_t kap_tasks_apply_changes(void *tasks)
{
    struct kap_tasks *t = tasks;
    for (struct kap_change *c; (c = take_change(t));) {
        kap_lock(&t->change);
        if (c->reached)
            sem_post(c->reached);
        else if (c->id)
            apply(t, c->kind, kap_str(c->id));
        else
            kap_tasks_apply_placement(t);
        kap_unlock(&t->change);
        kap_free(c->id);
        kap_free(c);
    }
    const int64_t left_ns = t->ending ? KAP_TIMER_IDLE : kap_tasks_next_restart(t);
    if (left_ns == 0) {
        kap_lock(&t->change);
        kap_tasks_restart_due(t);
        kap_unlock(&t->change);
    }
    return left_ns;
}

static void enqueue(struct kap_tasks *t, enum kap_definition_kind kind, char *id, sem_t *reached)
{
    struct kap_change *c = KAP_NEW(struct kap_change);
    c->kind = kind;
    c->id = id;
    c->reached = reached;
    kap_lock(&t->queue_lock);
    *t->queue_end = c;
    t->queue_end = &c->next;
    kap_unlock(&t->queue_lock);
    kap_timer_within(&t->applier, 0);
}

void kap_tasks_on_change(void *ctx, enum kap_definition_kind kind, struct kap_str id, bool remote)
{
    if (remote)
        enqueue(ctx, kind, kap_strndup(id.p, id.n), NULL);
}

void kap_tasks_replace(struct kap_tasks *t)
{
    enqueue(t, KAP_DEFINITION_TASK, NULL, NULL);
}

void kap_tasks_catch_up(struct kap_tasks *t)
{
    sem_t reached;
    sem_init(&reached, 0, 0);
    enqueue(t, KAP_DEFINITION_TASK, NULL, &reached);
    kap_sem_wait(&reached);
    sem_destroy(&reached);
}
