#include "alerts/state/topics.h"

#include "alerts/notify/event_template.h"
#include "alerts/state/topics_internal.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/quarantine.h"

struct kap_topics *kap_topics_new(const struct kap_topics_options *opts)
{
    struct kap_topics *ts = KAP_NEW(struct kap_topics);
    ts->opts = *opts;
    if (!ts->opts.clock)
        ts->opts.clock = &kap_clock_system;
    ts->topics = kap_map_new();
    ts->quiet.next_ns = opts->forget_after_ns > 0 ? 0 : INT64_MAX;
    ts->started_ns = kap_clock_wall(ts->opts.clock);
    kap_mutex_init(&ts->lock, "state/topics");
    return ts;
}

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
        kap_retired_add(&ts->retired, kap_str(t->name), kap_handler_ref(t->inlines[i]));
    drop_inlines(t);
}

static void drop_defined(struct kap_defined *d)
{
    kap_handler_spec_done(&d->spec);
    kap_handler_unref(d->handler);
}

static void free_topic(struct kap_topic *t)
{
    kap_states_drop(t);
    drop_inlines(t);
    for (size_t i = 0; i < t->ndefined; i++)
        drop_defined(&t->defined[i]);
    kap_free(t->defined);
    for (size_t i = 0; i < t->npatterns; i++)
        kap_state_free(t->patterns[i]);
    kap_free((void *)t->patterns);
    kap_receivers_done(&t->receivers);
    kap_free(t->name);
    kap_free(t);
}

void kap_topics_free(struct kap_topics *ts)
{
    if (!ts)
        return;
    size_t i = 0;
    void *t;
    while (kap_map_next(ts->topics, &i, NULL, &t))
        free_topic(t);
    kap_map_free(ts->topics);
    for (i = 0; i < ts->nleaving; i++)
        kap_handler_unref(ts->leaving[i]);
    kap_free((void *)ts->leaving);
    kap_retired_free(&ts->retired);
    kap_buf_done(&ts->packed);
    kap_quiet_done(&ts->quiet);
    kap_unsent_done(&ts->unsent);
    kap_mutex_destroy(&ts->lock);
    kap_free(ts);
}

struct kap_topic *kap_topics_find(struct kap_topics *ts, struct kap_str name)
{
    return kap_map_get(ts->topics, name);
}

struct kap_topic *kap_topics_make(struct kap_topics *ts, struct kap_str name)
{
    struct kap_topic *t = kap_topics_find(ts, name);
    if (t)
        return t;
    t = KAP_NEW(struct kap_topic);
    t->name = kap_strndup(name.p, name.n);
    kap_map_put(ts->topics, name, t);
    return t;
}

enum kap_level kap_topic_level(const struct kap_topic *t)
{
    for (int l = KAP_LEVEL_CRITICAL; l > KAP_LEVEL_OK; l--)
        if (t->by_level[l])
            return (enum kap_level)l;
    return KAP_LEVEL_OK;
}

void kap_topics_env(const struct kap_topics *ts, const struct kap_handler_type *type, struct kap_handler_env *ret)
{
    *ret = (struct kap_handler_env){ 0 };
    if (ts->opts.env)
        ts->opts.env(ts->opts.env_ctx, type, ret);
}

/* --- states --- */

/* Borrowed, until the lock is released. */
static struct kap_str packed_of(struct kap_topics *ts, const struct kap_event *ev)
{
    if (ev->packed.n)
        return ev->packed;
    kap_buf_reset(&ts->packed);
    kap_event_encode(ev, &ts->packed);
    return kap_buf_str(&ts->packed);
}

struct kap_event_state kap_state_view(const struct kap_state *st, struct kap_arena *arena)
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
    s.details = kap_arena_str(arena, kap_event_details(ev, ev->arena));
    kap_event_unref(ev);
    return s;
}

bool kap_topics_state(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id, struct kap_event_state *ret,
                      struct kap_arena *arena)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    const struct kap_state *st = t ? kap_state_find(t, event_id) : NULL;
    if (st) {
        struct kap_state *whole = arena ? kap_state_copy(ts, t, st) : NULL;
        *ret = kap_state_view(whole ? whole : st, arena);
        kap_state_free(whole);
    }
    kap_unlock(&ts->lock);
    return st;
}

bool kap_topics_pack(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id, struct kap_buf *ret)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    const struct kap_state *st = t ? kap_state_find(t, event_id) : NULL;
    if (st)
        kap_buf_add(ret, kap_state_event(ts, t, st));
    kap_unlock(&ts->lock);
    return st;
}

static int64_t began_ns(const struct kap_event *ev)
{
    return ev->time_ns - KAP_MAX(ev->duration_ns, 0);
}

/* Whether an occurrence has begun or ended between a state and the one that another member has. */
static bool is_other_occurrence(const struct kap_state *st, const struct kap_event *last)
{
    if (last->level == KAP_LEVEL_OK)
        return st->level != KAP_LEVEL_OK;
    return st->level == KAP_LEVEL_OK || began_ns(last) > st->time_ns;
}

void kap_topics_load(struct kap_topics *ts, struct kap_str topic, struct kap_event *last)
{
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_make(ts, topic);
    t->shown |= !kap_topic_is_anonymous(topic);
    const struct kap_state *old = kap_state_find(t, last->id);
    const bool occurs = old && is_other_occurrence(old, last) && kap_topic_escalates(ts, t);
    const struct kap_levels before = kap_state_set(ts, t, last, packed_of(ts, last), KAP_LEVEL_OK,
                                                   last->quiet ? last->previous : last->level,
                                                   kap_clock_mono(ts->opts.clock));
    kap_state_find(t, last->id)->was_loaded = true;
    kap_topic_escalate_state(ts, t, last);
    kap_unlock(&ts->lock);
    if (occurs)
        kap_topics_note_occurrence(ts, topic, last, KAP_MIN(began_ns(last), kap_clock_wall(ts->opts.clock)));
    if (ts->opts.board)
        kap_board_event(ts->opts.board, last, before.level, false, true);
}

/* --- applying events --- */

void kap_topic_matches_done(struct kap_topic_matches *m)
{
    kap_arena_free(m->arena);
    kap_free(m->ids);
    kap_free(m->in_order);
    *m = (struct kap_topic_matches){ 0 };
}

struct internals { /* to be run after the lock was released */
    struct kap_handler **v;
    size_t n, cap;
};

bool kap_topic_matches_event(const struct kap_topic *t, struct kap_handler *h, const struct kap_event *ev)
{
    if (!h->match)
        return true;
    KAP_WORK_ON(work, KAP_WORK_HANDLER, { ev->topic, h->id });
    if (kap_is_quarantined(&work))
        return false;
    bool match = false;
    struct kap_error err;
    if (kap_match_eval(h->match, ev, &match, &err) != KAP_OK)
        kap_log(KAP_LOG_DEBUG, "alert", "failed to evaluate match expression", kap_kv_s("topic", t->name),
                kap_kv_n("handler", h->id), kap_kv_n("event", ev->id), kap_kv_s("err", err.msg));
    return match;
}

void kap_topic_matches_add(struct kap_topic_matches *m, const struct kap_handler *h)
{
    KAP_GROW(m->ids, m->cap, m->n + 1);
    m->ids[m->n++] = kap_arena_str(m->arena, h->id);
    if (!h->type->send_many)
        return;
    KAP_GROW(m->in_order, m->in_order_cap, m->nin_order + 1);
    m->in_order[m->nin_order++] = m->ids[m->n - 1];
}

static void consider(struct kap_topic *t, struct kap_handler *h, const struct kap_event *ev,
                     const struct kap_considered *c, struct kap_topic_matches *ret, struct internals *in)
{
    if (h->disabled || (h->type->internal ? ev->is_late : ev->no_external) || (ev->quiet && !h->type->passes_states))
        return;
    const bool match = kap_topic_matches_event(t, h, ev);
    if (h->type->escalates && c->escalates) {
        if (!c->is_silenced || ev->level == KAP_LEVEL_OK)
            kap_receiver_escalate(&t->receivers, h, ev, match);
        return;
    }
    if (!kap_receiver_wants(&t->receivers, h, ev, match, c))
        return;
    if (!h->type->internal) {
        kap_topic_matches_add(ret, h);
        return;
    }
    KAP_GROW(in->v, in->cap, in->n + 1);
    in->v[in->n++] = kap_handler_ref(h);
}

static void run_internal(struct kap_topics *ts, struct kap_handler *h, struct kap_event *ev, int64_t now_ns)
{
    struct kap_handler_env env;
    KAP_WORK_ON(work, KAP_WORK_HANDLER, { ev->topic, h->id });
    if (kap_is_quarantined(&work))
        return;
    kap_topics_env(ts, h->type, &env);
    h->tick_ns = h->type->collect(h->options, h->state, &env, ev, now_ns);
}

/* Whether the event of a replay is older than the state of its ID. States of the same replay do not count, as groups
 * that share an ID are replayed one after the other. */
static bool is_outdated(struct kap_topics *ts, const struct kap_topic *t, const struct kap_event *ev)
{
    const struct kap_state *st = ev->replayed ? kap_state_find(t, ev->id) : NULL;
    struct kap_str run;
    return st && st->time_ns > ev->time_ns &&
           !(kap_event_packed_run(kap_state_event(ts, t, st), &run) && kap_str_eq(run, ev->run));
}

/* The level that handlers were sent last. After a recovery that is not sent it is OK, as the next problem is a new
 * one. */
static enum kap_level level_before(const struct kap_state *old, const struct kap_event *ev)
{
    if (!old)
        return ev->published ? ev->previous : KAP_LEVEL_OK;
    return old->level == KAP_LEVEL_OK && !ev->recoverable ? KAP_LEVEL_OK : old->sent;
}

/* Sets the state to a silenced event. The state keeps the level that handlers were sent last. */
static struct kap_levels set_silenced(struct kap_topics *ts, struct kap_topic *t, struct kap_event *ev, int64_t now_ns)
{
    const struct kap_str packed = ev->packed;
    const bool quiet = ev->quiet;
    ev->previous = level_before(kap_state_find(t, ev->id), ev);
    ev->quiet = true;
    ev->packed = KAP_STR("");
    const struct kap_levels before = kap_state_set(ts, t, ev, packed_of(ts, ev), ev->previous, ev->previous, now_ns);
    ev->quiet = quiet;
    ev->packed = packed;
    return before;
}

static struct kap_levels set_state(struct kap_topics *ts, struct kap_topic *t, const struct kap_event *ev,
                                   int64_t now_ns)
{
    const struct kap_state *old = ev->quiet ? kap_state_find(t, ev->id) : NULL;
    const enum kap_level sent = !ev->quiet ? ev->level : old ? old->sent : ev->previous;
    return kap_state_set(ts, t, ev, packed_of(ts, ev), ev->published ? ev->previous : KAP_LEVEL_OK, sent, now_ns);
}

static bool sends_incidents(const struct kap_topic *t)
{
    bool any = false;
    for (size_t i = 0; i < t->ninlines && !any; i++)
        any = t->inlines[i]->rules.deliver == KAP_DELIVER_INCIDENT;
    for (size_t i = 0; i < t->ndefined && !any; i++)
        any = t->defined[i].handler->rules.deliver == KAP_DELIVER_INCIDENT;
    return any;
}

/* Updates the state; from then on the topic is in the API. NULL: the event is outdated. */
static struct kap_topic *update_state(struct kap_topics *ts, struct kap_event *ev, int64_t now_ns,
                                      struct kap_considered *c)
{
    struct kap_topic *t = kap_topics_find(ts, ev->topic);
    if (!t || !t->shown) {
        t = kap_topics_make(ts, ev->topic);
        t->shown = !kap_topic_is_anonymous(ev->topic);
    }
    t->collected += !ev->quiet && !ev->is_late;
    if (is_outdated(ts, t, ev))
        return NULL;
    ev->before = ev->previous;
    if (ev->is_late)
        return t;
    const struct kap_levels before = c->is_silenced ? set_silenced(ts, t, ev, now_ns) : set_state(ts, t, ev, now_ns);
    ev->before = before.level;
    ev->previous = before.sent;
    ev->quiet |= ev->level == KAP_LEVEL_OK && before.level != KAP_LEVEL_OK && before.sent == KAP_LEVEL_OK;
    c->was_loaded = before.was_loaded;
    c->others_are_open = sends_incidents(t) && !ev->replayed && kap_receivers_note(&t->receivers, ev);
    return t;
}

static void consider_all(struct kap_topics *ts, struct kap_topic *t, const struct kap_event *ev,
                         const struct kap_considered *c, struct kap_topic_matches *ret, struct internals *in)
{
    if (!ret->arena)
        ret->arena = kap_arena_new();
    kap_arena_reset(ret->arena);
    for (size_t i = 0; i < t->ninlines; i++)
        consider(t, t->inlines[i], ev, c, ret, in);
    for (size_t i = 0; i < t->ndefined; i++)
        consider(t, t->defined[i].handler, ev, c, ret, in);
    if (t->receivers.known)
        ts->knows_more = true;
}

/* Whether the handlers of a script are missing. Only anonymous topics have such handlers. */
static bool lacks_script(const struct kap_topic *t, const struct kap_event *ev)
{
    int64_t run_ns;
    return (!t || t->closed || t->ninlines == 0) && kap_topic_is_anonymous(ev->topic) &&
           kap_str_to_i64(ev->run, &run_ns) && run_ns > (t ? t->recalled_ns : 0);
}

bool kap_topics_lacks_script(struct kap_topics *ts, const struct kap_event *ev)
{
    kap_lock(&ts->lock);
    const bool lacks = lacks_script(kap_topics_find(ts, ev->topic), ev);
    kap_unlock(&ts->lock);
    return lacks;
}

void kap_topics_match(struct kap_topics *ts, const struct kap_event *ev, struct kap_topic_matches *ret)
{
    struct internals ran = { 0 };
    const struct kap_considered c = { .wall_ns = kap_clock_wall(ts->opts.clock), .escalates = ts->escalation };
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, ev->topic);
    ret->n = ret->nin_order = 0;
    if (t)
        consider_all(ts, t, ev, &c, ret, &ran);
    kap_unlock(&ts->lock);
    for (size_t i = 0; i < ran.n; i++)
        kap_handler_unref(ran.v[i]);
    kap_free((void *)ran.v);
}

static void run_internals(struct kap_topics *ts, const struct internals *in, struct kap_event *ev, int64_t now_ns)
{
    for (size_t i = 0; i < in->n; i++) {
        run_internal(ts, in->v[i], ev, now_ns);
        kap_handler_unref(in->v[i]);
    }
    kap_free((void *)in->v);
}

/* ret NULL: no handler is considered. */
static void apply(struct kap_topics *ts, struct kap_event *ev, int64_t now_ns, bool is_silenced,
                  struct kap_topic_matches *ret)
{
    struct internals in = { 0 };
    struct kap_considered c = { .wall_ns = kap_clock_wall(ts->opts.clock),
                                .is_silenced = is_silenced,
                                .escalates = ts->escalation };
    kap_lock(&ts->lock);
    struct kap_topic *t = update_state(ts, ev, now_ns, &c);
    if (ret)
        ret->n = ret->nin_order = 0;
    if (ret)
        ret->lacks_script = t && lacks_script(t, ev);
    if (ret && t)
        consider_all(ts, t, ev, &c, ret, &in);
    const bool occurs = t && !ev->is_late && (ev->before == KAP_LEVEL_OK) != (ev->level == KAP_LEVEL_OK) &&
                        kap_topic_escalates(ts, t);
    kap_unlock(&ts->lock);
    if (occurs)
        kap_topics_note_occurrence(ts, ev->topic, ev, c.wall_ns);
    if (t && ts->opts.board && !ev->is_late)
        kap_board_event(ts->opts.board, ev, ev->before, is_silenced, false);
    run_internals(ts, &in, ev, now_ns);
}

void kap_topics_apply(struct kap_topics *ts, struct kap_event *ev, int64_t now_ns, struct kap_topic_matches *ret)
{
    apply(ts, ev, now_ns, !ret, ret);
}

void kap_topics_apply_silenced(struct kap_topics *ts, struct kap_event *ev, int64_t now_ns,
                               struct kap_topic_matches *ret)
{
    apply(ts, ev, now_ns, true, ret);
}

bool kap_topics_release(struct kap_topics *ts, struct kap_event *ev, int64_t now_ns, struct kap_topic_matches *ret)
{
    struct internals in = { 0 };
    const struct kap_considered c = { .wall_ns = kap_clock_wall(ts->opts.clock),
                                      .was_silenced = true,
                                      .escalates = ts->escalation };
    const bool is_late = ev->is_late;
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, ev->topic);
    const bool was_unsent = kap_unsent_settle(ts, t, ev);
    ret->n = ret->nin_order = 0;
    if (was_unsent) {
        ev->quiet = ev->is_late = false;
        ev->before = ev->previous;
        ret->lacks_script = lacks_script(t, ev);
        consider_all(ts, t, ev, &c, ret, &in);
    }
    kap_unlock(&ts->lock);
    run_internals(ts, &in, ev, now_ns);
    ev->is_late = is_late;
    return was_unsent;
}

/* Calls fn for every defined handler that has to be called at a certain time. With the lock held. */
static void each_waiting(struct kap_topics *ts, void (*fn)(struct kap_handler *h, void *ctx), void *ctx)
{
    size_t i = 0;
    void *value;
    while (kap_map_next(ts->topics, &i, NULL, &value)) {
        const struct kap_topic *t = value;
        for (size_t k = 0; k < t->ndefined; k++)
            if (t->defined[k].handler->tick_ns)
                fn(t->defined[k].handler, ctx);
    }
    for (i = 0; i < ts->nleaving; i++)
        if (ts->leaving[i]->tick_ns)
            fn(ts->leaving[i], ctx);
}

/* With the lock held. */
static void keep_waiting(struct kap_topics *ts, struct kap_handler *h)
{
    if (h->tick_ns == 0)
        return;
    KAP_GROW(ts->leaving, ts->leaving_cap, ts->nleaving + 1);
    ts->leaving[ts->nleaving++] = kap_handler_ref(h);
}

static void release_left(struct kap_topics *ts)
{
    size_t left = 0;
    kap_lock(&ts->lock);
    for (size_t i = 0; i < ts->nleaving; i++) {
        if (ts->leaving[i]->tick_ns)
            ts->leaving[left++] = ts->leaving[i];
        else
            kap_handler_unref(ts->leaving[i]);
    }
    ts->nleaving = left;
    kap_unlock(&ts->lock);
}

static void earliest(struct kap_handler *h, void *ctx)
{
    int64_t *next = ctx;
    *next = KAP_MIN(*next, h->tick_ns);
}

int64_t kap_topics_next(struct kap_topics *ts)
{
    kap_lock(&ts->lock);
    int64_t next = KAP_MIN(kap_retired_next(&ts->retired), ts->quiet.next_ns);
    each_waiting(ts, earliest, &next);
    kap_unlock(&ts->lock);
    return next;
}

struct due {
    struct internals in;
    int64_t now_ns;
};

static void take_due(struct kap_handler *h, void *ctx)
{
    struct due *d = ctx;
    if (h->tick_ns > d->now_ns)
        return;
    KAP_GROW(d->in.v, d->in.cap, d->in.n + 1);
    d->in.v[d->in.n++] = kap_handler_ref(h);
}

static void report_forgotten(struct kap_topics *ts, struct kap_forgotten *gone)
{
    for (size_t i = 0; i < gone->n; i++) {
        if (ts->opts.store.forget)
            ts->opts.store.forget(ts->opts.store.ctx, kap_str(gone->v[i].topic), kap_str(gone->v[i].id));
        kap_free(gone->v[i].topic);
        kap_free(gone->v[i].id);
    }
    kap_free(gone->v);
}

static void note_removed(void *ctx, struct kap_str topic, struct kap_str id)
{
    struct kap_forgotten *gone = ctx;
    KAP_GROW(gone->v, gone->cap, gone->n + 1);
    gone->v[gone->n].topic = kap_strndup(topic.p, topic.n);
    gone->v[gone->n++].id = kap_strndup(id.p, id.n);
}

/* Reports removed handlers to the store, unless a new task has handlers with the same names. */
static void report_removed_handlers(struct kap_topics *ts, struct kap_forgotten *gone)
{
    for (size_t i = 0; i < gone->n; i++) {
        struct kap_handler *h = kap_topics_handler(ts, kap_str(gone->v[i].topic), kap_str(gone->v[i].id));
        if (!h && ts->opts.store.forget_handler)
            ts->opts.store.forget_handler(ts->opts.store.ctx, kap_str(gone->v[i].topic), kap_str(gone->v[i].id));
        kap_handler_unref(h);
        kap_free(gone->v[i].topic);
        kap_free(gone->v[i].id);
    }
    kap_free(gone->v);
}

static void run_due(struct kap_topics *ts, struct due *d)
{
    for (size_t i = 0; i < d->in.n; i++) {
        struct kap_handler *h = d->in.v[i];
        struct kap_handler_env env;
        kap_topics_env(ts, h->type, &env);
        h->tick_ns = h->type->tick(h->options, h->state, &env, d->now_ns);
        kap_handler_unref(h);
    }
    kap_free((void *)d->in.v);
}

void kap_topics_finish(struct kap_topics *ts)
{
    struct due d = { .now_ns = INT64_MAX };
    kap_lock(&ts->lock);
    each_waiting(ts, take_due, &d);
    kap_unlock(&ts->lock);
    run_due(ts, &d);
}

/* A topic without handlers goes with its last state, as it would at a restart. Its next event creates it again. */
static void drop_emptied(struct kap_topics *ts, const struct kap_forgotten *gone)
{
    for (size_t i = 0; i < gone->n; i++) {
        const struct kap_str name = kap_str(gone->v[i].topic);
        const struct kap_topic *t = kap_topics_find(ts, name);
        if (t && t->states.n == 0 && t->ndefined == 0 && t->ninlines == 0)
            free_topic(kap_map_del(ts->topics, name));
    }
}

int64_t kap_topics_tick(struct kap_topics *ts, int64_t now_ns)
{
    struct due d = { .now_ns = now_ns };
    struct kap_forgotten gone = { 0 }, handlers = { 0 };
    const bool all_delivered = ts->opts.store.all_delivered && ts->opts.store.all_delivered(ts->opts.store.ctx);
    kap_lock(&ts->lock);
    each_waiting(ts, take_due, &d);
    kap_retired_tick(&ts->retired, now_ns, all_delivered, note_removed, &handlers);
    kap_quiet_tick(ts, now_ns, &gone);
    drop_emptied(ts, &gone);
    kap_unlock(&ts->lock);
    report_forgotten(ts, &gone);
    report_removed_handlers(ts, &handlers);
    run_due(ts, &d);
    release_left(ts);
    return kap_topics_next(ts);
}

size_t kap_topics_bytes(struct kap_topics *ts)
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

/* --- topics --- */

void kap_topics_close(struct kap_topics *ts, struct kap_str topic)
{
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, topic);
    if (t) {
        t->closed = true;
        t->shown = false;
        t->collected = 0;
        if (!ts->opts.persist)
            kap_states_drop(t);
    }
    kap_unlock(&ts->lock);
    if (t && !ts->opts.persist && ts->opts.board)
        kap_board_topic_gone(ts->opts.board, topic);
}

void kap_topics_delete(struct kap_topics *ts, struct kap_str topic)
{
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, topic);
    if (t && t->closed)
        kap_topics_retire_inlines(ts, t);
    if (t && (t->ndefined || t->ninlines)) {
        kap_states_drop(t);
        t->shown = false;
        t->collected = 0;
    } else if (t) {
        kap_map_del(ts->topics, topic);
        free_topic(t);
    }
    kap_unlock(&ts->lock);
    if (ts->opts.board)
        kap_board_topic_gone(ts->opts.board, topic);
    if (ts->opts.persist && ts->opts.store.delete_topic)
        ts->opts.store.delete_topic(ts->opts.store.ctx, topic);
}

/* Whether a later run of the task has set a state. */
static bool is_of_later_run(struct kap_topics *ts, const struct kap_topic *t, int64_t last_run_ns)
{
    const struct kap_state *st;
    for (size_t i = 0; (st = kap_table_next(&t->states, &i));) {
        struct kap_str run;
        int64_t run_ns;
        if (kap_event_packed_run(kap_state_event(ts, t, st), &run) && kap_str_to_i64(run, &run_ns) &&
            run_ns > last_run_ns)
            return true;
    }
    return false;
}

void kap_topics_forget_task(struct kap_topics *ts, struct kap_str task, int64_t last_run_ns)
{
    KAP_AUTO_BUF struct kap_buf prefix = { 0 };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_str *names = NULL;
    size_t n = 0, cap = 0, i = 0;
    struct kap_str name;
    void *t;
    kap_buf_addf(&prefix, "main:%.*s:", KAP_STR_ARG(task));
    kap_lock(&ts->lock);
    while (kap_map_next(ts->topics, &i, &name, &t)) {
        if (!kap_str_has_prefix(name, kap_buf_str(&prefix)) || is_of_later_run(ts, t, last_run_ns))
            continue;
        KAP_GROW(names, cap, n + 1);
        names[n++] = kap_arena_str(arena, name);
    }
    kap_unlock(&ts->lock);
    for (i = 0; i < n; i++)
        kap_topics_delete(ts, names[i]);
    kap_free(names);
}

/* --- handlers --- */

static const struct kap_handler_type *type_of(const struct kap_topics *ts, const char *kind)
{
    for (const struct kap_handler_type *const *t = ts->opts.types; t && *t; t++)
        if (strcmp((*t)->kind, kind) == 0)
            return *t;
    return NULL;
}

bool kap_topics_sends_incidents(const struct kap_topics *ts, const struct kap_handler_spec *spec)
{
    const struct kap_handler_type *type = type_of(ts, spec->kind);
    const enum kap_deliver deliver = spec->rules.deliver || !type ? spec->rules.deliver : type->deliver;
    return deliver == KAP_DELIVER_INCIDENT;
}

static enum kap_status instance(struct kap_topics *ts, const struct kap_handler_spec *spec, struct kap_handler **ret,
                                struct kap_error *err)
{
    const struct kap_handler_type *type = type_of(ts, spec->kind);
    if (!type)
        return kap_fail(err, KAP_EINTERNAL, "unsupported action kind \"%s\"", spec->kind);
    struct kap_handler_env env;
    kap_topics_env(ts, type, &env);
    return kap_handler_new(type, spec, &env, ret, err);
}

/* The position of a definition, or the one at which to insert it. */
static size_t place_of(const struct kap_topic *t, struct kap_str id, bool *found)
{
    size_t i = 0;
    while (i < t->ndefined && kap_str_cmp(t->defined[i].handler->id, id) < 0)
        i++;
    *found = i < t->ndefined && kap_str_eq(t->defined[i].handler->id, id);
    return i;
}

enum kap_status kap_topics_check_handler(struct kap_topics *ts, const struct kap_handler_spec *spec, bool create,
                                         struct kap_error *err)
{
    struct kap_handler *h;
    KAP_TRY(instance(ts, spec, &h, err));
    const enum kap_status status = kap_options_check(h->type, h->options, err);
    kap_handler_unref(h);
    KAP_TRY(status);
    bool taken = false;
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, kap_str(spec->topic));
    if (t)
        place_of(t, kap_str(spec->id), &taken);
    kap_unlock(&ts->lock);
    if (taken && create)
        return kap_fail(err, KAP_EEXIST, "cannot register handler, handler with ID \"%s\" already exists", spec->id);
    return KAP_OK;
}

static struct kap_handler_spec copy_spec(const struct kap_handler_spec *s)
{
    return (struct kap_handler_spec){
        .topic = kap_strdup(s->topic),
        .id = kap_strdup(s->id),
        .kind = kap_strdup(s->kind),
        .match = kap_strdup(s->match),
        .options = json_deep_copy(s->options),
        .concurrency = s->concurrency,
        .rate_limit = s->rate_limit,
        .rules = s->rules,
    };
}

void kap_topics_foresee(const struct kap_topics *ts, struct kap_str topic, const struct kap_handler *h)
{
    const char *why = h->type->foresee && ts->opts.foreseen ? h->type->foresee(h->options, NULL) : NULL;
    if (why)
        ts->opts.foreseen(ts->opts.env_ctx, topic, h, why);
}

enum kap_status kap_topics_put_handler(struct kap_topics *ts, const struct kap_handler_spec *spec,
                                       struct kap_error *err)
{
    struct kap_handler *h;
    KAP_TRY(instance(ts, spec, &h, err));
    kap_topics_foresee(ts, kap_str(spec->topic), h);
    if (h->rules.nhours || h->rules.repeat_ns || h->rules.end == KAP_END_ALWAYS)
        ts->knows_more = true;
    const struct kap_defined d = { .spec = copy_spec(spec), .handler = h };
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_make(ts, kap_str(spec->topic));
    t->shown |= !kap_topic_is_anonymous(kap_str(spec->topic));
    bool found;
    const size_t at = place_of(t, h->id, &found);
    kap_receiver_changed(&t->receivers, h->id);
    if (found) {
        keep_waiting(ts, t->defined[at].handler);
        drop_defined(&t->defined[at]);
    } else {
        KAP_GROW(t->defined, t->cap, t->ndefined + 1);
        memmove(t->defined + at + 1, t->defined + at, (t->ndefined - at) * sizeof *t->defined);
        t->ndefined++;
    }
    t->defined[at] = d;
    kap_unlock(&ts->lock);
    return KAP_OK;
}

bool kap_topics_delete_handler(struct kap_topics *ts, struct kap_str topic, struct kap_str id)
{
    bool found = false;
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, topic);
    const size_t at = t ? place_of(t, id, &found) : 0;
    if (found) {
        kap_retired_add(&ts->retired, topic, kap_handler_ref(t->defined[at].handler));
        drop_defined(&t->defined[at]);
        t->ndefined--;
        memmove(t->defined + at, t->defined + at + 1, (t->ndefined - at) * sizeof *t->defined);
    }
    kap_unlock(&ts->lock);
    return found;
}

struct kap_handler *kap_topics_handler(struct kap_topics *ts, struct kap_str topic, struct kap_str id)
{
    if (kap_is_contact(id))
        return kap_topics_contact_handler(ts, id);
    struct kap_handler *h = NULL;
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    if (t) {
        bool found;
        const size_t at = place_of(t, id, &found);
        if (found)
            h = t->defined[at].handler;
        for (size_t i = 0; i < t->ninlines && !h; i++)
            if (kap_str_eq(t->inlines[i]->id, id))
                h = t->inlines[i];
        if (h)
            kap_handler_ref(h);
    }
    if (!h)
        h = kap_retired_get(&ts->retired, topic, id);
    kap_unlock(&ts->lock);
    if (h && h->disabled)
        kap_handler_unref(KAP_STEAL(h));
    return h;
}
