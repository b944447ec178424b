/* States that are sent to single handlers later than to others. */
#include "alerts/state/topics_internal.h"

#include "base/duration.h"
#include "base/mem.h"

static struct kap_handler *handler_of(const struct kap_topic *t, struct kap_str id)
{
    for (size_t i = 0; t && i < t->ninlines; i++)
        if (kap_str_eq(t->inlines[i]->id, id))
            return t->inlines[i];
    for (size_t i = 0; t && i < t->ndefined; i++)
        if (kap_str_eq(t->defined[i].handler->id, id))
            return t->defined[i].handler;
    return NULL;
}

void kap_topics_answered(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler, bool refused)
{
    if (!refused && !ts->knows_more)
        return;
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, ev->topic);
    const struct kap_handler *h = handler_of(t, handler);
    /* The handler may have become one that escalates. Its records are then about the steps, not about an endpoint. */
    if (t && !(h && h->type->escalates))
        kap_receiver_answered(&t->receivers, handler, ev, refused);
    ts->knows_more |= refused;
    kap_unlock(&ts->lock);
}

static void note_contact_at(struct kap_topics *ts, struct kap_str topic, struct kap_str contact,
                            const struct kap_event *ev, int64_t wall_ns)
{
    const struct kap_contact_known k = { true, ev->level, wall_ns };
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, topic);
    if (t)
        kap_receiver_note_contact(&t->receivers, contact, ev->id, ev->level, k.at_ns);
    ts->knows_more = true;
    kap_unlock(&ts->lock);
    if (ts->opts.store.notified)
        ts->opts.store.notified(ts->opts.store.ctx, topic, ev->id, contact, &k);
}

/* The record belongs to the present occurrence, also if the clock was set back since that began. */
static void note_contact(struct kap_topics *ts, struct kap_str contact, const struct kap_event *ev)
{
    const struct kap_contact_known began = kap_topics_contact(ts, ev->topic, KAP_STR(KAP_CONTACT_BEGAN), ev->id);
    note_contact_at(ts, ev->topic, contact, ev, KAP_MAX(kap_clock_wall(ts->opts.clock), began.at_ns));
}

void kap_topics_note_occurrence(struct kap_topics *ts, struct kap_str topic, const struct kap_event *ev,
                                int64_t wall_ns)
{
    note_contact_at(ts, topic, KAP_STR(KAP_CONTACT_BEGAN), ev, wall_ns);
}

void kap_topics_was_sent(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler)
{
    if (kap_is_contact(handler)) {
        note_contact(ts, handler, ev);
        return;
    }
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, ev->topic);
    if (t)
        kap_receiver_was_sent(&t->receivers, handler, ev->id, ev->level);
    kap_unlock(&ts->lock);
}

bool kap_topics_may_be_due(struct kap_topics *ts)
{
    return ts->knows_more;
}

struct search {
    struct kap_topics *ts;
    struct kap_topic *topic;
    struct kap_handler *handler;
    struct kap_arena *arena;
    uint32_t since_s, now_s;
    struct kap_topic_due *v;
    size_t n, cap;
};

static struct kap_topic_due *add(struct search *s, struct kap_str id)
{
    struct kap_topic_due *all = s->v;
    if (s->n == s->cap) {
        s->cap = KAP_MAX(2 * s->cap, (size_t)16);
        all = KAP_ARENA_ARRAY(s->arena, struct kap_topic_due, s->cap);
        if (s->n)
            memcpy(all, s->v, s->n * sizeof *all);
        s->v = all;
    }
    struct kap_topic_due *d = &s->v[s->n++];
    *d = (struct kap_topic_due){ .topic = kap_arena_str(s->arena, kap_str(s->topic->name)),
                                 .id = kap_arena_str(s->arena, id),
                                 .handler = kap_arena_str(s->arena, s->handler->id) };
    return d;
}

static void if_differs(void *ctx, struct kap_str id, enum kap_level known)
{
    struct search *s = ctx;
    const struct kap_state *st = kap_state_find(s->topic, id);
    if (st && !st->is_unsent && st->level != known)
        add(s, id);
}

/* Called when the hours of the handler begin for the first time since the server was started. It is not known which
 * states it was sent before, so all open ones are due. */
static void find_loaded(struct search *s)
{
    const struct kap_state *st;
    for (size_t i = 0; (st = kap_table_next(&s->topic->states, &i));)
        if (st->was_loaded && st->level != KAP_LEVEL_OK && !st->is_unsent)
            add(s, kap_state_id(st));
}

static void find_repeated(struct search *s)
{
    const uint32_t now_s = s->now_s, every_s = (uint32_t)(s->handler->rules.repeat_ns / KAP_S);
    const struct kap_state *st;
    for (size_t i = 0; (st = kap_table_next(&s->topic->states, &i));)
        if (st->level != KAP_LEVEL_OK && !st->is_unsent && now_s > st->since_s &&
            (now_s - st->since_s) / every_s > (KAP_MAX(s->since_s, st->since_s) - st->since_s) / every_s)
            add(s, kap_state_id(st));
}

static void add_escalated(void *ctx, struct kap_str id, enum kap_level level)
{
    struct search *s = ctx;
    struct kap_topic_due *d = add(s, id);
    d->schedule = kap_arena_str(s->arena, *(const struct kap_str *)s->handler->options);
    d->level = level;
}

/* After a start: alerts that are open go on being escalated. */
static void escalate_loaded(struct search *s)
{
    const struct kap_state *st;
    for (size_t i = 0; (st = kap_table_next(&s->topic->states, &i));) {
        struct kap_event *ev;
        if (!st->was_loaded || st->level == KAP_LEVEL_OK ||
            kap_event_decode(kap_state_event(s->ts, s->topic, st), &ev, NULL) != KAP_OK)
            continue;
        if (kap_topic_matches_event(s->topic, s->handler, ev))
            kap_receiver_escalate_loaded(&s->topic->receivers, s->handler, ev);
        kap_event_unref(ev);
    }
}

static void search_escalated(struct search *s, struct kap_handler *h, int64_t wall_ns)
{
    if (s->since_s == 0) /* this member has just begun to lead */
        escalate_loaded(s);
    kap_receiver_each_escalated(&s->topic->receivers, h, wall_ns / KAP_S, add_escalated, s);
}

static void search_handler(struct search *s, struct kap_handler *h, int64_t wall_ns)
{
    s->handler = h;
    if (h->type->escalates && !h->disabled) {
        search_escalated(s, h, wall_ns);
        return;
    }
    if (h->disabled || h->type->internal || !kap_receiver_is_on(h, wall_ns))
        return;
    if (h->rules.nhours && !h->was_on && !kap_receiver_is_on(h, s->ts->started_ns))
        find_loaded(s);
    h->was_on = true;
    kap_receiver_each_behind(&s->topic->receivers, h, if_differs, s);
    if (h->rules.repeat_ns && s->since_s)
        find_repeated(s);
}

struct kap_topic_due *kap_topics_due(struct kap_topics *ts, uint32_t since_s, uint32_t now_s, struct kap_arena *arena,
                                     size_t *n)
{
    struct search s = { .ts = ts, .arena = arena, .since_s = since_s, .now_s = now_s };
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    size_t i = 0;
    void *topic;
    kap_lock(&ts->lock);
    while (kap_map_next(ts->topics, &i, NULL, &topic)) {
        s.topic = topic;
        for (size_t k = 0; k < s.topic->ninlines; k++)
            search_handler(&s, s.topic->inlines[k], wall_ns);
        for (size_t k = 0; k < s.topic->ndefined; k++)
            search_handler(&s, s.topic->defined[k].handler, wall_ns);
    }
    kap_unlock(&ts->lock);
    *n = s.n;
    return s.v;
}

static void send_to_contact(struct kap_topics *ts, const struct kap_event *ev, struct kap_str id,
                            struct kap_topic_matches *ret)
{
    struct kap_handler *h = kap_topics_contact_handler(ts, id);
    if (h) {
        kap_topic_matches_add(ret, h);
        note_contact(ts, id, ev);
    }
    kap_handler_unref(h);
}

/* For this handler the event counts as a change of the state, even if other handlers were sent it before. */
void kap_topics_send_state(struct kap_topics *ts, struct kap_event *ev, struct kap_str handler, bool is_silenced,
                           struct kap_topic_matches *ret)
{
    ret->n = ret->nin_order = 0;
    ret->lacks_script = false;
    if (!ret->arena)
        ret->arena = kap_arena_new();
    kap_arena_reset(ret->arena);
    ev->quiet = false;
    ev->previous = ev->before = ev->level == KAP_LEVEL_OK ? ev->previous : KAP_LEVEL_OK;
    if (kap_is_contact(handler)) {
        if (!is_silenced)
            send_to_contact(ts, ev, handler, ret);
        return;
    }
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, ev->topic);
    struct kap_handler *h = handler_of(t, handler);
    const struct kap_considered c = { .wall_ns = kap_clock_wall(ts->opts.clock), .is_silenced = is_silenced };
    if (h && !h->disabled && kap_receiver_wants(&t->receivers, h, ev, kap_topic_matches_event(t, h, ev), &c))
        kap_topic_matches_add(ret, h);
    if (h && !is_silenced)
        kap_receiver_was_sent(&t->receivers, handler, ev->id, ev->level);
    kap_unlock(&ts->lock);
}

static bool has_incidents(const struct kap_topic *t)
{
    bool any = false;
    for (size_t i = 0; i < t->ninlines && !any; i++)
        any = t->inlines[i]->rules.deliver == KAP_DELIVER_INCIDENT;
    return any && kap_topic_level(t) != KAP_LEVEL_OK;
}

bool kap_topics_owes_ends(struct kap_topics *ts, struct kap_str task)
{
    KAP_AUTO_BUF struct kap_buf prefix = { 0 };
    size_t i = 0;
    struct kap_str name;
    void *t;
    bool owes = false;
    kap_buf_addf(&prefix, "main:%.*s:", KAP_STR_ARG(task));
    kap_lock(&ts->lock);
    while (!owes && kap_map_next(ts->topics, &i, &name, &t))
        owes = kap_str_has_prefix(name, kap_buf_str(&prefix)) && has_incidents(t);
    kap_unlock(&ts->lock);
    return owes;
}

/* --- escalation --- */

void kap_topics_escalation(struct kap_topics *ts, const struct kap_escalation *escalation)
{
    ts->escalation = escalation;
    ts->knows_more = true; /* alerts may be open since before the start */
}

bool kap_topic_escalates(const struct kap_topics *ts, const struct kap_topic *t)
{
    bool any = false;
    for (size_t i = 0; i < t->ninlines && !any; i++)
        any = t->inlines[i]->type->escalates;
    for (size_t i = 0; i < t->ndefined && !any; i++)
        any = t->defined[i].handler->type->escalates;
    return any && ts->escalation;
}

static void escalate_state(struct kap_topic *t, struct kap_handler *h, const struct kap_event *ev)
{
    if (h->type->escalates && !h->disabled)
        kap_receiver_escalate(&t->receivers, h, ev, kap_topic_matches_event(t, h, ev));
}

void kap_topic_escalate_state(struct kap_topics *ts, struct kap_topic *t, const struct kap_event *ev)
{
    if (!ts->escalation || ev->no_external || (ev->quiet && ev->level == KAP_LEVEL_OK))
        return;
    for (size_t i = 0; i < t->ninlines; i++)
        escalate_state(t, t->inlines[i], ev);
    for (size_t i = 0; i < t->ndefined; i++)
        escalate_state(t, t->defined[i].handler, ev);
}

const struct kap_escalation *kap_topics_escalates(const struct kap_topics *ts)
{
    return ts->escalation;
}

struct kap_handler *kap_topics_contact_handler(struct kap_topics *ts, struct kap_str id)
{
    const struct kap_escalation *e = ts->escalation;
    return e ? e->contact(e->ctx, id) : NULL;
}

struct kap_contact_known kap_topics_contact(struct kap_topics *ts, struct kap_str topic, struct kap_str contact,
                                            struct kap_str event_id)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    const struct kap_contact_known k = t ? kap_receiver_contact(&t->receivers, contact, event_id)
                                         : (struct kap_contact_known){ 0 };
    kap_unlock(&ts->lock);
    return k;
}

void kap_topics_escalate_at(struct kap_topics *ts, const struct kap_topic_due *d, int64_t at_ns)
{
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find(ts, d->topic);
    if (t)
        kap_receiver_check_at(&t->receivers, d->handler, d->id, at_ns / KAP_S);
    kap_unlock(&ts->lock);
}
