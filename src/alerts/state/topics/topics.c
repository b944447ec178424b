/* Implements the core of the registry of topics, which topics.h explains: creating, closing and deleting topics,
 * reading their states, and running the internal handlers (`publish` and `aggregate`). topics_internal.h has the data
 * structures. Handlers and the store's callbacks are called after the lock is released, so their work is first
 * collected in lists. */
#include "alerts/state/topics/topics.h"

#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/topics/topics_internal.h"
#include "alerts/state/topics/topics_runs.h"
#include "base/daemon/quarantine.h"
#include "base/memory/mem.h"

struct kap_topics *kap_topics_new(const struct kap_topics_options *opts)
{
    struct kap_topics *ts = KAP_NEW(struct kap_topics);
    ts->opts = *opts;
    if (!ts->opts.clock)
        ts->opts.clock = &kap_clock_system;
    ts->topics = kap_map_new();
    ts->compaction.next_ns = opts->forget_after_ns > 0 ? 0 : INT64_MAX;
    kap_alert_table_init(ts);
    kap_mutex_init(&ts->lock, "state/topics");
    return ts;
}

/* Releases the topic's inline handlers, which are those in the script of its alert node. */
static void drop_inlines(struct kap_topic *t)
{
    for (size_t i = 0; i < t->ninlines; i++)
        kap_handler_unref(t->inlines[i]);
    kap_free((void *)t->inlines);
    t->inlines = NULL;
    t->ninlines = 0;
}

void kap_topics_retire_inlines(struct kap_topics *ts, struct kap_topic *t)
{
    for (size_t i = 0; i < t->ninlines; i++)
        kap_retired_add(&ts->retired, kap_sym_str(t->name), kap_handler_ref(t->inlines[i]));
    drop_inlines(t);
}

static void free_topic(struct kap_topics *ts, struct kap_topic *t)
{
    void *failure;
    kap_states_drop(ts, t);
    drop_inlines(t);
    for (size_t i = 0; i < t->ndefined; i++)
        kap_defined_done(&t->defined[i]);
    kap_free(t->defined);
    for (size_t i = 0; i < t->npatterns; i++)
        kap_state_free(t->patterns[i]);
    kap_free((void *)t->patterns);
    for (size_t i = 0; t->failures && kap_map_next(t->failures, &i, NULL, &failure);)
        kap_free(failure);
    kap_map_free(t->failures);
    kap_free(t);
}

void kap_topics_free(struct kap_topics *ts)
{
    if (!ts)
        return;
    size_t i = 0;
    void *t;
    while (kap_map_next(ts->topics, &i, NULL, &t))
        free_topic(ts, t);
    kap_map_free(ts->topics);
    kap_alert_table_free(ts);
    for (i = 0; i < ts->nwaiting; i++)
        kap_handler_unref(ts->waiting[i]);
    kap_free((void *)ts->waiting);
    kap_retired_done(&ts->retired);
    kap_buf_done(&ts->scratch);
    kap_compaction_done(&ts->compaction);
    kap_mutex_destroy(&ts->lock);
    kap_free(ts);
}

struct kap_topic *kap_topics_find(struct kap_topics *ts, struct kap_str name)
{
    return kap_map_get(ts->topics, name);
}

struct kap_topic *kap_topics_find_or_add(struct kap_topics *ts, struct kap_str name)
{
    struct kap_topic *t = kap_topics_find(ts, name);
    if (t)
        return t;
    t = KAP_NEW(struct kap_topic);
    t->name = kap_sym(name);
    kap_map_put(ts->topics, name, t);
    kap_topic_add_schedule_handler(ts, t);
    return t;
}

struct kap_topic *kap_topics_get_for_event(struct kap_topics *ts, struct kap_str name)
{
    struct kap_topic *t = kap_topics_find_or_add(ts, name);
    /* A running task's anonymous topic is listed again, as a user may have deleted it meanwhile. */
    const bool task_runs_here = t->ninlines > 0 && !t->is_closed;
    t->is_listed = t->is_listed || task_runs_here ||
                   !(kap_topic_is_anonymous(name) || kap_str_is(name, KAP_PINGS_TOPIC));
    return t;
}

enum kap_level kap_topic_level(const struct kap_topic *t)
{
    for (int l = KAP_LEVEL_CRITICAL; l > KAP_LEVEL_OK; l--)
        if (t->by_level[l])
            return (enum kap_level)l;
    return KAP_LEVEL_OK;
}

void kap_topics_get_env(struct kap_topics *ts, const struct kap_handler_type *type, struct kap_handler_env *ret)
{
    *ret = (struct kap_handler_env){ 0 };
    if (ts->opts.env)
        ts->opts.env(ts->opts.env_ctx, type, ret);
    ret->topics = ts;
}

void kap_topics_set_schedules(struct kap_topics *ts, const struct kap_schedules *schedules)
{
    kap_lock(&ts->lock);
    ts->schedules = schedules ? *schedules : (struct kap_schedules){ 0 };
    kap_unlock(&ts->lock);
}

/* --- States of event IDs --- */

struct kap_event_state kap_state_summarize(const struct kap_state *st, struct kap_arena *arena)
{
    struct kap_event_state s = {
        .level = st->level, .time_ns = st->time_ns, .message = KAP_STR(""), .details = KAP_STR("")
    };
    struct kap_event *ev;
    struct kap_error err;
    if (!arena || kap_event_decode(kap_state_bytes(st), &ev, &err) != KAP_OK)
        return s;
    s.duration_ns = ev->duration_ns;
    s.message = kap_arena_str(arena, ev->message);
    s.details = kap_arena_str(arena, kap_event_get_details(ev, ev->arena));
    kap_event_unref(ev);
    return s;
}

bool kap_topics_get_state(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id,
                          struct kap_event_state *ret, struct kap_arena *arena)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    const struct kap_state *st = t ? kap_state_find(t, event_id) : NULL;
    if (st) {
        struct kap_state *whole = arena ? kap_state_copy(ts, t, st) : NULL;
        *ret = kap_state_summarize(whole ? whole : st, arena);
        kap_state_free(whole);
    }
    kap_unlock(&ts->lock);
    return st;
}

bool kap_topics_get_encoded_event(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id,
                                  struct kap_buf *ret)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    const struct kap_state *st = t ? kap_state_find(t, event_id) : NULL;
    if (st)
        kap_buf_add(ret, kap_state_get_event(ts, t, st));
    kap_unlock(&ts->lock);
    return st;
}

/* --- Internal handlers and periodic work --- */

struct internals { /* References to internal handlers that are run after the lock is released. */
    struct kap_handler **v;
    size_t n, cap;
};

void kap_topics_run_internal(struct kap_topics *ts, struct kap_handler *h, struct kap_event *ev, int64_t now_ns)
{
    struct kap_handler_env env;
    KAP_WORK_ON(work, KAP_WORK_HANDLER, { ev->topic, h->id });
    if (kap_is_quarantined(&work))
        return;
    kap_topics_get_env(ts, h->type, &env);
    h->tick_ns = h->type->collect(h->options, h->state, &env, ev, now_ns);
    if (!h->tick_ns || h->is_awaiting_tick)
        return;
    kap_lock(&ts->lock);
    h->is_awaiting_tick = true;
    KAP_GROW(ts->waiting, ts->waiting_cap, ts->nwaiting + 1);
    ts->waiting[ts->nwaiting++] = kap_handler_ref(h);
    kap_unlock(&ts->lock);
}

/* Calls `fn` for each internal handler that has asked for a tick. The caller holds the lock. */
static void each_waiting(struct kap_topics *ts, void (*fn)(struct kap_handler *h, void *ctx), void *ctx)
{
    for (size_t i = 0; i < ts->nwaiting; i++)
        if (ts->waiting[i]->tick_ns)
            fn(ts->waiting[i], ctx);
}

/* Removes the handlers that need no further tick from the list `waiting`. */
static void release_idle(struct kap_topics *ts)
{
    size_t left = 0;
    kap_lock(&ts->lock);
    for (size_t i = 0; i < ts->nwaiting; i++) {
        struct kap_handler *h = ts->waiting[i];
        h->is_awaiting_tick = h->tick_ns != 0;
        if (h->is_awaiting_tick)
            ts->waiting[left++] = h;
        else
            kap_handler_unref(h);
    }
    ts->nwaiting = left;
    kap_unlock(&ts->lock);
}

/* Lowers the time at `ctx` to that of the handler's next tick. */
static void update_earliest_tick(struct kap_handler *h, void *ctx)
{
    int64_t *next = ctx;
    *next = KAP_MIN(*next, h->tick_ns);
}

int64_t kap_topics_get_next_tick(struct kap_topics *ts)
{
    kap_lock(&ts->lock);
    int64_t next = KAP_MIN(kap_retired_next(&ts->retired), ts->compaction.next_ns);
    each_waiting(ts, update_earliest_tick, &next);
    kap_unlock(&ts->lock);
    return next;
}

/* The internal handlers whose tick is due at `now_ns`. With INT64_MAX, all waiting handlers are due. */
struct due {
    struct internals in;
    int64_t now_ns;
};

static void collect_if_due(struct kap_handler *h, void *ctx)
{
    struct due *d = ctx;
    if (h->tick_ns > d->now_ns)
        return;
    KAP_GROW(d->in.v, d->in.cap, d->in.n + 1);
    d->in.v[d->in.n++] = kap_handler_ref(h);
}

/* Reports the states that compaction has deleted to the store, and frees the list. */
static void report_forgotten(struct kap_topics *ts, struct kap_forgotten *gone)
{
    for (size_t i = 0; i < gone->n; i++) {
        if (ts->opts.store.forget_state)
            ts->opts.store.forget_state(ts->opts.store.ctx, kap_str(gone->v[i].topic), kap_str(gone->v[i].id));
        kap_free(gone->v[i].topic);
        kap_free(gone->v[i].id);
    }
    kap_free(gone->v);
}

/* Adds a retired handler that has just been freed to the list at `ctx`. */
static void on_handler_freed(void *ctx, struct kap_str topic, struct kap_str id)
{
    struct kap_forgotten *gone = ctx;
    KAP_GROW(gone->v, gone->cap, gone->n + 1);
    gone->v[gone->n].topic = kap_strndup(topic.p, topic.n);
    gone->v[gone->n++].id = kap_strndup(id.p, id.n);
}

/* Reports freed handlers to the store, unless a new task has handlers with the same names, and frees the list. */
static void report_removed_handlers(struct kap_topics *ts, struct kap_forgotten *gone)
{
    for (size_t i = 0; i < gone->n; i++) {
        struct kap_handler *h = kap_topics_find_handler(ts, kap_str(gone->v[i].topic), kap_str(gone->v[i].id));
        if (!h && ts->opts.store.forget_handler)
            ts->opts.store.forget_handler(ts->opts.store.ctx, kap_str(gone->v[i].topic), kap_str(gone->v[i].id));
        kap_handler_unref(h);
        kap_free(gone->v[i].topic);
        kap_free(gone->v[i].id);
    }
    kap_free(gone->v);
}

/* Calls tick() of each due handler, and frees the list. */
static void run_due(struct kap_topics *ts, struct due *d)
{
    for (size_t i = 0; i < d->in.n; i++) {
        struct kap_handler *h = d->in.v[i];
        struct kap_handler_env env;
        kap_topics_get_env(ts, h->type, &env);
        h->tick_ns = h->type->tick(h->options, h->state, &env, d->now_ns);
        kap_handler_unref(h);
    }
    kap_free((void *)d->in.v);
}

void kap_topics_finish(struct kap_topics *ts)
{
    struct due d = { .now_ns = INT64_MAX };
    kap_lock(&ts->lock);
    each_waiting(ts, collect_if_due, &d);
    kap_unlock(&ts->lock);
    run_due(ts, &d);
}

void kap_topics_note_published(struct kap_topics *ts, const struct kap_event *ev, int64_t now_ns)
{
    struct due d = { .now_ns = INT64_MAX };
    kap_lock(&ts->lock);
    each_waiting(ts, collect_if_due, &d);
    kap_unlock(&ts->lock);
    for (size_t i = 0; i < d.in.n; i++) {
        struct kap_handler *h = d.in.v[i];
        if (h->type->on_published)
            h->type->on_published(h->options, h->state, ev, now_ns);
        kap_handler_unref(h);
    }
    kap_free((void *)d.in.v);
}

/* Deletes the topics without handlers whose last state was just deleted, as a restart would. Their next event creates
 * them again. */
static void drop_emptied_topics(struct kap_topics *ts, const struct kap_forgotten *gone)
{
    for (size_t i = 0; i < gone->n; i++) {
        const struct kap_str name = kap_str(gone->v[i].topic);
        const struct kap_topic *t = kap_topics_find(ts, name);
        if (t && t->states.n == 0 && t->ndefined == 0 && t->ninlines == 0)
            free_topic(ts, kap_map_del(ts->topics, name));
    }
}

int64_t kap_topics_tick(struct kap_topics *ts, int64_t now_ns)
{
    struct due d = { .now_ns = now_ns };
    struct kap_forgotten gone = { 0 }, handlers = { 0 };
    const bool all_delivered = ts->opts.store.all_delivered && ts->opts.store.all_delivered(ts->opts.store.ctx);
    kap_lock(&ts->lock);
    each_waiting(ts, collect_if_due, &d);
    kap_retired_tick(&ts->retired, now_ns, all_delivered, on_handler_freed, &handlers);
    kap_compaction_tick(ts, now_ns, &gone);
    drop_emptied_topics(ts, &gone);
    kap_unlock(&ts->lock);
    report_forgotten(ts, &gone);
    report_removed_handlers(ts, &handlers);
    run_due(ts, &d);
    release_idle(ts);
    return kap_topics_get_next_tick(ts);
}

size_t kap_topics_count_bytes(struct kap_topics *ts)
{
    size_t bytes = 0, i = 0;
    void *t;
    const struct kap_state *st;
    kap_lock(&ts->lock);
    while (kap_map_next(ts->topics, &i, NULL, &t))
        for (size_t k = 0; (st = kap_table_next(&((struct kap_topic *)t)->states, &k));)
            bytes += st->n;
    kap_unlock(&ts->lock);
    return bytes;
}

/* --- Closing and deleting topics --- */

void kap_topics_close(struct kap_topics *ts, struct kap_str topic)
{
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, topic);
    if (t) {
        t->is_closed = true;
        t->is_listed = false;
        t->collected = 0;
        /* A driver without commands, such as the backtest, has no replicated log, so the states are dropped directly.
         * Other drivers call kap_topics_forget_runs(). */
        if (!ts->opts.persist && !ts->opts.driver.command)
            kap_states_drop(ts, t);
    }
    kap_unlock(&ts->lock);
}

void kap_topics_delete(struct kap_topics *ts, struct kap_str topic)
{
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, topic);
    if (t && t->is_closed)
        kap_topics_retire_inlines(ts, t);
    if (t && (t->ndefined || t->ninlines)) {
        kap_states_drop(ts, t);
        t->is_listed = false;
        t->collected = 0;
    } else if (t) {
        kap_map_del(ts->topics, topic);
        free_topic(ts, t);
    }
    kap_unlock(&ts->lock);
}

void kap_topics_delete_and_report(struct kap_topics *ts, struct kap_str topic)
{
    kap_topics_delete(ts, topic);
    if (ts->opts.store.delete_topic)
        ts->opts.store.delete_topic(ts->opts.store.ctx, topic);
}

/* Returns whether a run of the task that began after `last_run_ns` has set a state in the topic. */
static bool is_of_later_run(struct kap_topics *ts, const struct kap_topic *t, int64_t last_run_ns)
{
    const struct kap_state *st;
    for (size_t i = 0; (st = kap_table_next(&t->states, &i));) {
        struct kap_str run;
        int64_t run_ns;
        if (kap_encoded_event_get_run(kap_state_get_event(ts, t, st), &run) && kap_str_to_i64(run, &run_ns) &&
            run_ns > last_run_ns)
            return true;
    }
    return false;
}

struct topic_names {
    const struct kap_sym **v;
    size_t n, cap;
};

void kap_topics_delete_all(struct kap_topics *ts)
{
    struct topic_names names = { 0 };
    void *t;
    kap_lock(&ts->lock);
    for (size_t i = 0; kap_map_next(ts->topics, &i, NULL, &t);) {
        if (((const struct kap_topic *)t)->states.n == 0)
            continue;
        KAP_GROW(names.v, names.cap, names.n + 1);
        names.v[names.n++] = ((const struct kap_topic *)t)->name;
    }
    kap_unlock(&ts->lock);
    for (size_t i = 0; i < names.n; i++)
        kap_topics_delete_and_report(ts, kap_sym_str(names.v[i]));
    kap_free((void *)names.v);
}

/* Returns the names of the task's anonymous topics, without those that a run after `last_run_ns` has used. The caller
 * frees the array. */
static struct topic_names find_topics_of_task(struct kap_topics *ts, struct kap_str task, int64_t last_run_ns)
{
    KAP_AUTO_BUF struct kap_buf prefix = { 0 };
    struct topic_names names = { 0 };
    struct kap_str name;
    void *value;
    kap_buf_addf(&prefix, "main:%.*s:", KAP_STR_ARG(task));
    kap_lock(&ts->lock);
    for (size_t i = 0; kap_map_next(ts->topics, &i, &name, &value);) {
        const struct kap_topic *t = value;
        if (!kap_str_has_prefix(name, kap_buf_str(&prefix)) || is_of_later_run(ts, t, last_run_ns))
            continue;
        KAP_GROW(names.v, names.cap, names.n + 1);
        names.v[names.n++] = t->name;
    }
    kap_unlock(&ts->lock);
    return names;
}

static bool has_states(struct kap_topics *ts, struct kap_str topic)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    const bool has = t && t->states.n > 0;
    kap_unlock(&ts->lock);
    return has;
}

void kap_topics_delete_task_topics(struct kap_topics *ts, struct kap_str task, int64_t last_run_ns)
{
    const struct topic_names names = find_topics_of_task(ts, task, last_run_ns);
    /* If topics are not persisted, a topic without rows may belong to the next run, which has not raised an event
     * yet. */
    for (size_t i = 0; i < names.n; i++)
        if (ts->opts.persist || has_states(ts, kap_sym_str(names.v[i])))
            kap_topics_delete_and_report(ts, kap_sym_str(names.v[i]));
    kap_free((void *)names.v);
}

static void send_forget_task(struct kap_topics *ts, struct kap_str task, int64_t last_run_ns)
{
    const struct kap_alert_table_driver *d = &ts->opts.driver;
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_forget_task(task, last_run_ns, &command);
    if (d->command)
        d->command(d->ctx, kap_buf_str(&command));
}

bool kap_topics_forget_runs(struct kap_topics *ts, struct kap_str topic, struct kap_str task, int64_t last_run_ns)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    const bool is_outdated = !ts->opts.persist && t && t->states.n > 0 && !is_of_later_run(ts, t, last_run_ns);
    kap_unlock(&ts->lock);
    if (is_outdated)
        send_forget_task(ts, task, last_run_ns);
    return is_outdated;
}

void kap_topics_forget_task(struct kap_topics *ts, struct kap_str task, int64_t last_run_ns)
{
    send_forget_task(ts, task, last_run_ns);
    /* A topic without rows only has this member's instances of the inline handlers. The leader does not know it if the
     * task has run elsewhere, so each member deletes it by itself. That changes no row. */
    const struct topic_names names = find_topics_of_task(ts, task, last_run_ns);
    for (size_t i = 0; i < names.n; i++)
        if (!has_states(ts, kap_sym_str(names.v[i])))
            kap_topics_delete(ts, kap_sym_str(names.v[i]));
    kap_free((void *)names.v);
}
