/* Applies the entries of the replicated log to the alert table: events on the leader and on followers.
 * table.h describes the functions, and table_internal.h defines the terms.
 *
 * The leader logs its decision about an event as a *note*, from which followers get the same row. A note consists of:
 * 1. a byte of flags (enum note_flag);
 * 2. a byte with the event's `previous` and `level_before`, and the state's `sent_level`;
 * 3. for a new event, its rule and the leader's wall-clock time;
 * 4. the IDs of the internal handlers that get the event;
 * 5. if the row has an active alert, the leader's decisions in it (kap_decisions_encode()). */
#include "alerts/state/table/table_internal.h"

#include "alerts/state/escalation/brief_alerts.h"
#include "alerts/state/escalation/stand_ins.h"
#include "alerts/state/table/encoding.h"
#include "alerts/state/lifecycle/evaluators.h"
#include "base/memory/prefetch.h"
#include "base/memory/mem.h"

/* The flags of a note. IS_OUTDATED marks an ignored event of a replay, whose note ends after the first two bytes.
 * IS_ENDED_BY_TABLE marks a recovery that the table has raised itself. */
enum note_flag { IS_MUTED = 1, HAS_DECISIONS = 2, IS_OUTDATED = 4, IS_ENDED_BY_TABLE = 8 };

void kap_decision_done(struct kap_decision *d)
{
    kap_free(d->ids);
    kap_free(d->in_order);
    *d = (struct kap_decision){ 0 };
}

/* References to the internal handlers (`publish`, `aggregate`) that get an event. They run after the lock is released.
 */
struct internals {
    struct kap_handler **v;
    size_t n, cap;
};

static void add_internal(struct internals *in, struct kap_handler *h)
{
    KAP_GROW(in->v, in->cap, in->n + 1);
    in->v[in->n++] = kap_handler_ref(h);
}

/* Adds a handler that gets the event to the decision, or to `in` if it is an internal one. */
static void add_handler(struct kap_decision *d, struct internals *in, struct kap_handler *h)
{
    if (h->type->internal) {
        add_internal(in, h);
        return;
    }
    KAP_GROW(d->ids, d->cap, d->n + 1);
    d->ids[d->n++] = h->id;
    if (!h->type->send_many)
        return;
    KAP_GROW(d->in_order, d->in_order_cap, d->nin_order + 1);
    d->in_order[d->nin_order++] = h->id;
}

/* The events of `aggregate`, of other programs and of converted rows have no rule. */
const struct kap_sym *kap_alert_table_get_rule(const struct kap_topic *t, const struct kap_event *ev)
{
    if (ev->rule)
        return ev->rule;
    const bool is_anonymous = kap_topic_is_anonymous(ev->topic);
    const struct kap_alert_rule rule = {
        .task = ev->task,
        .node = ev->node,
        .run = ev->run,
        .topic = is_anonymous && t->named ? kap_sym_str(t->named) : KAP_STR(""),
    };
    return kap_rule_intern(&rule);
}

/* Returns the state of the ID, or NULL, and prefetches its active alert. That consists of several pieces of memory,
 * which a flood of alerts has pushed out of the processor's caches. Fetching them together costs only one wait. */
static struct kap_state *find_and_prefetch(const struct kap_topic *t, struct kap_str id)
{
    enum { LINE_BYTES = 64 };
    struct kap_state *st = kap_state_find(t, id);
    const struct kap_active_alert *o = st ? st->active_alert : NULL;
    if (!o)
        return st;
    for (size_t at = 0; at < sizeof *o; at += LINE_BYTES)
        kap_prefetch((const char *)o + at);
    kap_prefetch(&o->has_pinned);
    kap_prefetch(o->nflog);
    kap_prefetch(o->sources);
    kap_prefetch(o->next_ended);
    kap_prefetch(o->prev_ended);
    return st;
}

/* --- What every member does with a new event --- */

/* The result of applying an event to its row. */
struct applied {
    struct kap_state *state;
    /* The state's `level` and `sent_level` before the event. */
    enum kap_level before, sent;
    /* The row's level before the event, and whether the event has changed it. */
    enum kap_level row_before;
    bool has_changed;
    /* The previous event came from another node or run. */
    bool has_new_rule;
    /* An alert with labels stays open at the same level, and only its annotations or evaluators (evaluators.h) have
     * changed. */
    bool is_update;
};

/* Makes the event the state of its ID, and updates the row's sources and level. `old` is the present state, or NULL. */
static struct applied set_state(struct kap_topics *ts, struct kap_topic *t, struct kap_state *old,
                                const struct kap_event *ev, int64_t wall_ns, int64_t now_ns)
{
    struct kap_active_alert *o = old ? old->active_alert : NULL;
    const enum kap_level default_level = ev->publish_count ? ev->previous : KAP_LEVEL_OK,
                         level = o ? o->level : KAP_LEVEL_OK;
    struct applied a = { .before = old ? old->level : default_level,
                         .sent = old ? old->sent_level : default_level,
                         .row_before = level };
    if (!old && ev->is_quiet)
        a.sent = ev->previous;
    if (o) {
        kap_table_prefetch(&ts->table.by_alert, o->alert_hash);
        kap_sources_prepare(ts, o, ev);
    }
    a.state = kap_state_replace(ts, t, old, ev, a.sent, now_ns);
    if (!o && ev->level == KAP_LEVEL_OK)
        return a;
    o = kap_row_ensure_active_alert(ts, t, a.state, ev->rule);
    a.has_new_rule = o->rule != ev->rule;
    const bool has_task_evaluator = ev->from_labels || (kap_event_is_posted(ev) && kap_row_has_task_source(o));
    if (has_task_evaluator)
        kap_evaluators_drop_stale(ts, o, ev, wall_ns);
    const size_t nsources = o->nsources;
    kap_sources_apply_event(ts, o, ev, wall_ns);
    kap_no_data_note_event(ts, o, ev, o->nsources > nsources, wall_ns);
    a.has_changed = o->level != level;
    a.is_update = has_task_evaluator && level != KAP_LEVEL_OK && !a.has_changed;
    if (a.is_update && ev->level == KAP_LEVEL_OK)
        kap_evaluators_show_remaining(ts, o, now_ns);
    a.state = o->state;
    return a;
}

/* Returns whether the event comes from a replay and is older than the state of its ID. States of the same replay do not
 * count, because groups that share an ID are replayed one after the other. */
static bool is_outdated(struct kap_topics *ts, const struct kap_topic *t, const struct kap_state *st,
                        const struct kap_event *ev)
{
    struct kap_str run;
    return ev->is_replayed && st && st->time_ns > ev->time_ns &&
           !(kap_encoded_event_get_run(kap_state_get_event(ts, t, st), &run) && kap_str_eq(run, ev->run));
}

bool kap_alert_table_describe_change(struct kap_topics *ts, const struct kap_active_alert *o, struct kap_event *ev,
                                     struct kap_alert_change *ret)
{
    if (!ts->opts.changes || o->is_published)
        return false;
    const struct kap_str named = kap_rule_read(o->rule).topic;
    if (named.n && !kap_str_eq(named, kap_sym_str(o->topic->name)))
        return false; /* The row in the named topic reports the alert. */
    *ret = (struct kap_alert_change){ 0 };
    ret->ev = ev->level == o->level ? kap_event_ref(ev) : kap_row_decode_event(o, kap_row_get_representative(ts, o));
    kap_listed_alert_init(&ret->alert, o);
    kap_listed_alert_describe(&ret->alert, ret->ev);
    ret->alert.former_topic = o->former_topic;
    ret->topics[0] = o->topic->name;
    const struct kap_active_alert *other;
    for (size_t at = 0; (other = kap_row_next_of_alert(ts, o, &at));) {
        if (other == o ||
            (other->level == KAP_LEVEL_OK && other->timestamps.reached_ns[KAP_LEVEL_OK] < o->timestamps.began_ns))
            continue;
        if (ret->alert.ntopics < KAP_COUNT(ret->topics))
            ret->topics[ret->alert.ntopics++] = other->topic->name;
        if (kap_rows_are_parts(o, other)) /* All parts belong to one episode of an incident. */
            ret->alert.open_ns = KAP_MIN(ret->alert.open_ns, other->open_ns);
    }
    if (!o->past_ack)
        return true;
    const struct kap_past_acknowledgement *a = o->past_ack;
    char *texts = ret->texts = kap_alloc(a->by.n + a->note.n + 1);
    memcpy(texts, a->text, a->by.n + a->note.n);
    ret->alert.by = kap_strn(texts, a->by.n);
    ret->alert.note = kap_strn(texts + a->by.n, a->note.n);
    ret->alert.by_ns = a->since_ns;
    return true;
}

/* Updates the indexes after an event with these flags (enum note_flag), and releases the lock. Then it reports a
 * changed level to the history, gives the event to the internal handlers, and frees their list. */
static void finish_event(struct kap_topics *ts, const struct applied *a, struct kap_event *ev, unsigned flags,
                         const struct internals *in, int64_t wall_ns, int64_t now_ns)
{
    struct kap_alert_change change;
    struct kap_active_alert *o = a->state->active_alert;
    if (flags & IS_ENDED_BY_TABLE)
        a->state->end_count = (uint16_t)++ts->table.end_count;
    const bool reports = a->has_changed && kap_alert_table_describe_change(ts, o, ev, &change);
    if (o)
        kap_row_note_change(ts, o);
    kap_rows_expire(ts, wall_ns);
    kap_unlock(&ts->lock);
    change.is_muted = flags & IS_MUTED;
    if (reports)
        kap_alert_changes_add(ts->opts.changes, &change);
    for (size_t i = 0; i < in->n; i++) {
        kap_topics_run_internal(ts, in->v[i], ev, now_ns);
        kap_handler_unref(in->v[i]);
    }
    kap_free(in->v);
}

/* --- Notes for the followers --- */

/* Appends the first two bytes of a note. `st` may be NULL. */
static void add_head(struct kap_buf *out, unsigned flags, const struct kap_event *ev, const struct kap_state *st)
{
    const char head[] = { (char)(flags | (st && st->active_alert ? HAS_DECISIONS : 0)),
                          (char)(ev->previous | ev->level_before << 2 | (st ? st->sent_level : 0) << 4) };
    kap_buf_addn(out, head, sizeof head);
}

/* Appends the last two parts of a note: the internal handlers, and the decisions in the active alert. */
static void add_decisions(struct kap_buf *out, const struct internals *in, const struct kap_state *st)
{
    kap_add_u64(out, in->n);
    for (size_t i = 0; i < in->n; i++)
        add_sym(out, in->v[i]->name);
    if (st && st->active_alert)
        kap_decisions_encode(st->active_alert, out);
}

struct kap_str kap_alert_table_make_note(const struct kap_active_alert *o, struct kap_effect *e,
                                         struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf note = { 0 };
    add_head(&note, 0, e->ev, o->state);
    add_decisions(&note, &(struct internals){ .v = &e->internal, .n = e->internal != NULL }, o->state);
    return kap_arena_str(arena, kap_buf_str(&note));
}

/* --- Events on the leader --- */

/* Stores the acknowledgement in the active alert at `ctx`, which has just ended. */
static void store_past_ack(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    kap_active_alert_set_past_ack(ctx, s->author, s->comment, s->created_ns);
}

/* Sets the event's previous levels, and the state's `sent_level`. The previous level for handlers is that of the latest
 * event that was not muted. After a recovery that noRecoveries() suppresses, it is the level before that recovery, as
 * in Kapacitor 1.5.7. */
static void set_previous(const struct applied *a, struct kap_event *ev, bool is_muted)
{
    ev->level_before = a->before;
    ev->previous = is_muted && a->before == KAP_LEVEL_OK && !ev->recoverable ? KAP_LEVEL_OK : a->sent;
    a->state->sent_level = is_muted || ev->is_quiet || a->is_update ? ev->previous : ev->level;
}

/* Returns whether the handler may get the event. A mere update of an alert with labels goes only to `publish` handlers,
 * and only if it is not a recovery. */
static bool is_relevant_to(const struct applied *a, const struct kap_event *ev, const struct kap_handler *h)
{
    return !a->is_update || (h->type->passes_states && ev->level != KAP_LEVEL_OK);
}

/* Takes the lock, and empties the decision. If the event's topic lacks the handlers in the task's script, it asks the
 * driver to load them first. */
static struct kap_new_event begin_decision(struct kap_topics *ts, struct kap_event *ev, struct kap_decision *ret)
{
    const struct kap_alert_table_driver *d = &ts->opts.driver;
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_get_for_event(ts, ev->topic);
    if (d->load_inlines && kap_topic_lacks_inlines_for(t, ev)) {
        kap_unlock(&ts->lock);
        d->load_inlines(d->ctx, ev->topic);
        kap_lock(&ts->lock);
        t = kap_topics_get_for_event(ts, ev->topic);
    }
    ret->n = ret->nin_order = 0;
    ret->is_muted = false;
    return (struct kap_new_event){ t, { .ts = ts, .now_ns = kap_clock_wall(ts->opts.clock), .event = ev } };
}

/* Does what remains when an event has ended the row. With noRecoveries(), the next alert counts as a new one for all
 * destinations. */
static void end_row(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev)
{
    (void)kap_due_find_acknowledgement(ts, o, 0, store_past_ack, o);
    if (kap_event_is_posted(ev))
        kap_tasks_wake_published(ts, o);
    for (size_t i = 0; i < o->nflog_count && ev->is_quiet; i++)
        kap_nflog_note_skipped(&o->nflog[i], KAP_LEVEL_OK);
}

/* Returns whether the event may have made something else due. While a muted row keeps its level, it cannot. */
static bool needs_reconciling(const struct kap_new_event *e, const struct applied *a, bool has_waiting_handler)
{
    const struct kap_active_alert *o = e->row.alert;
    if ((a->row_before != KAP_LEVEL_OK && a->has_new_rule) || (a->is_update && e->row.event->level == KAP_LEVEL_OK) ||
        (a->has_changed && o->level != KAP_LEVEL_OK && (o->sources[0].expires_ns || kap_row_needs_stand_in(o))))
        return true;
    return (a->has_changed || !e->row.mutes) && (has_waiting_handler || !kap_row_is_at_rest(o));
}

void kap_topics_apply(struct kap_topics *ts, struct kap_event *ev, int64_t now_ns, struct kap_decision *ret)
{
    struct internals in = { 0 };
    struct kap_new_event e = begin_decision(ts, ev, ret);
    const int64_t wall_ns = e.row.now_ns;
    struct kap_state *old = find_and_prefetch(e.topic, ev->id);
    e.topic->collected += !ev->is_quiet;
    if (is_outdated(ts, e.topic, old, ev)) {
        if (ret->note)
            add_head(ret->note, IS_OUTDATED, ev, NULL);
        kap_unlock(&ts->lock);
        return;
    }
    if (old && old->active_alert) {
        if (kap_due_assume_nflog(ts, old->active_alert, wall_ns))
            kap_row_set_timer(ts, old->active_alert, 0);
        kap_acknowledgement_inherit(ts, old->active_alert, wall_ns);
        kap_brief_alerts_decide_pages(ts, old->active_alert, ev, wall_ns);
    }
    ev->rule = kap_alert_table_get_rule(e.topic, ev);
    const struct applied a = set_state(ts, e.topic, old, ev, wall_ns, now_ns);
    struct kap_active_alert *o = e.row.alert = a.state->active_alert;
    e.level_before = a.row_before;
    ret->is_muted = kap_reconcile_get_mutes(&e.row) != 0;
    set_previous(&a, ev, ret->is_muted);
    struct kap_handler *h;
    bool has_waiting_handler = false;
    for (size_t i = 0; (h = kap_topic_handler_at(e.topic, i)); i++) {
        const enum kap_request request = is_relevant_to(&a, ev, h) ? kap_due_decide_event(&e, h) : KAP_REQUEST_NONE;
        has_waiting_handler |= request == KAP_REQUEST_WAIT;
        if (request == KAP_REQUEST_SEND)
            add_handler(ret, &in, h);
    }
    kap_reconcile_done(&e.row);
    if (o && a.has_changed && o->level == KAP_LEVEL_OK)
        end_row(ts, o, ev);
    if (o && needs_reconciling(&e, &a, has_waiting_handler))
        kap_row_set_timer(ts, o, 0);
    const unsigned flags = (ret->is_muted ? IS_MUTED : 0) | (ev->is_forced ? IS_ENDED_BY_TABLE : 0);
    if (ret->note) {
        add_head(ret->note, flags, ev, a.state);
        add_sym(ret->note, ev->rule);
        add_time(ret->note, wall_ns);
        add_decisions(ret->note, &in, a.state);
    }
    finish_event(ts, &a, ev, flags, &in, wall_ns, now_ns);
}

void kap_topics_repeat(struct kap_topics *ts, struct kap_event *ev, struct kap_decision *ret)
{
    struct internals in = { 0 }; /* The list stays empty, because internal handlers get no repetitions. */
    struct kap_new_event e = begin_decision(ts, ev, ret);
    struct kap_state *st = kap_state_find(e.topic, ev->id);
    struct kap_active_alert *o = e.row.alert = st ? st->active_alert : NULL;
    struct kap_handler *h;
    if (o)
        (void)kap_due_assume_nflog(ts, o, e.row.now_ns);
    ev->level_before = ev->previous;
    ev->is_quiet &= ev->level == KAP_LEVEL_OK && !ev->recoverable;
    ret->is_muted = kap_reconcile_get_mutes(&e.row) != 0;
    for (size_t i = 0; (h = kap_topic_handler_at(e.topic, i)); i++)
        if (!(ev->from_labels && ev->previous == ev->level) && kap_due_decide_repetition(&e, h) == KAP_REQUEST_SEND)
            add_handler(ret, &in, h);
    kap_reconcile_done(&e.row);
    if (o) {
        kap_row_note_change(ts, o);
        kap_row_set_timer(ts, o, 0);
    }
    if (ret->note) {
        add_head(ret->note, 0, ev, st);
        add_decisions(ret->note, &in, st);
    }
    kap_unlock(&ts->lock);
}

/* --- Events on followers --- */

void kap_topics_apply_as_follower(struct kap_topics *ts, struct kap_event *ev, struct kap_str note, bool is_new,
                                  int64_t now_ns)
{
    struct internals in = { 0 };
    struct kap_reader r = { .in = note };
    const unsigned flags = kap_get_byte(&r, "flags"), levels = kap_get_byte(&r, "levels");
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_get_for_event(ts, ev->topic);
    struct applied a = { .state = find_and_prefetch(t, ev->id) };
    t->collected += is_new && !r.bad && !ev->is_quiet;
    if (r.bad || flags & IS_OUTDATED || (!is_new && !a.state)) {
        kap_unlock(&ts->lock);
        return;
    }
    ev->rule = is_new ? get_sym(&r) : a.state->active_alert ? a.state->active_alert->rule : NULL;
    ev->rule = kap_alert_table_get_rule(t, ev);
    const int64_t wall_ns = is_new ? get_wall_time(&r) : kap_clock_wall(ts->opts.clock);
    if (is_new)
        a = set_state(ts, t, a.state, ev, wall_ns, now_ns);
    ev->previous = (enum kap_level)(levels & 3);
    ev->level_before = (enum kap_level)(levels >> 2 & 3);
    a.state->sent_level = (enum kap_level)(levels >> 4 & 3);
    for (size_t left = kap_get_count(&r, "handlers"); left > 0 && !r.bad; left--) {
        const struct kap_sym *id = get_sym(&r);
        struct kap_handler *h = id ? kap_topic_find_handler(t, id) : NULL;
        if (h && h->type->internal)
            add_internal(&in, h);
    }
    if (flags & HAS_DECISIONS)
        kap_decisions_decode(kap_row_ensure_active_alert(ts, t, a.state, ev->rule), &r);
    finish_event(ts, &a, ev, flags, &in, wall_ns, now_ns);
}
