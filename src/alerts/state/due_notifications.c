/* What a handler is owed. The rules, of which the first one that applies counts:
 *
 *   1  A pinned destination is sent the end if it was sent the problem, whatever holds the row back and wherever its handler
 *      is now. It waits for other alerts with the same event ID that are open there.
 *   2  While the row is held, or outside its hours, a handler is sent nothing and falls behind.
 *   3  It is sent each new event that it matches, but not the end of a problem that it has missed.
 *   4  After a refusal it is sent nothing else until it is changed.
 *   5  If it is behind and has another level, or may have one, it is sent the present state.
 *   6  With `repeat`, it is sent an open alert again after that time.
 *
 * Without holds and refusals only rule 3 applies to handlers with `deliver: all`, which is how Kapacitor treats all.
 * For a handler with `group`, groups.c and group_flush.c apply these rules to all alerts of a group together. */
#include "alerts/state/table_internal.h"

#include "alerts/notify/destination.h"
#include "alerts/state/encoding.h"
#include "alerts/state/groups.h"
#include "base/duration.h"
#include "base/mem.h"

/* --- holds --- */

static void add_hold(void *ctx, const struct kap_silence *s)
{
    *(unsigned *)ctx |= s->is_on_it ? KAP_MUTED_ACKNOWLEDGED : KAP_MUTED_SILENCE;
}

/* A silence of one topic of an alert node applies in both. */
static size_t topics_of(const struct kap_active_alert *o, const struct kap_sym *ret[3])
{
    const struct kap_sym *const all[] = { o->topic->name, kap_row_other_topic(o), o->former_topic };
    size_t n = 0;
    for (size_t i = 0; i < KAP_COUNT(all); i++)
        if (all[i])
            ret[n++] = all[i];
    return n;
}

unsigned kap_due_holds(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_event *ev,
                       int64_t wall_ns)
{
    unsigned holds = kap_inhibitors_hold(ts, ev) ? KAP_MUTED_INHIBITED : 0;
    if (!ts->opts.silences || !kap_silences_any(ts->opts.silences))
        return holds;
    const struct kap_sym *topics[3] = { kap_sym(ev->topic) };
    const size_t n = o ? topics_of(o, topics) : 1;
    struct kap_event same = kap_event_borrow(ev);
    for (size_t i = 0; i < n; i++) {
        same.topic = kap_sym_str(topics[i]);
        kap_silences_holding(ts->opts.silences, &same, o ? &o->marks : NULL, wall_ns, add_hold, &holds);
    }
    return holds;
}

bool kap_due_acknowledgement(struct kap_topics *ts, const struct kap_active_alert *o, int64_t wall_ns,
                             void (*fn)(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a),
                             void *ctx)
{
    const struct kap_sym *topics[3];
    const size_t n = ts->opts.silences && kap_silences_any(ts->opts.silences) ? topics_of(o, topics) : 0;
    bool found = false;
    for (size_t i = 0; i < n && !found; i++)
        found = kap_silences_taken(ts->opts.silences, kap_sym_str(topics[i]), kap_state_id(o->state), &o->marks,
                                   wall_ns, fn, ctx);
    return found;
}

bool kap_due_is_held(const struct kap_handler *h, unsigned holds)
{
    return holds & (h->rules.ignores_silences ? KAP_MUTED_INHIBITED : ~0U);
}

/* Hours begin and end at full minutes. */
bool kap_due_is_on(struct kap_reconcile *v, const struct kap_handler *h)
{
    const bool is_on = kap_handler_is_on(h, v->now_ns);
    if (!is_on)
        kap_reconcile_again(v, v->now_ns - v->now_ns % KAP_MINUTE + KAP_MINUTE);
    return is_on;
}

/* --- receipts --- */

static bool is_pinned(const struct kap_handler *h)
{
    return h->destination.options != NULL;
}

static bool gets_events(const struct kap_handler *h)
{
    return h->type->internal || h->rules.deliver < KAP_DELIVER_NEWEST;
}

static struct kap_destination destination_of(struct kap_topics *ts, const struct kap_handler *h,
                                             const struct kap_event *ev)
{
    struct kap_handler_env env;
    if (!h->varies || !is_pinned(h))
        return h->destination;
    kap_topics_env(ts, h->type, &env);
    return kap_destination_of(h, ev, &env);
}

static bool is_orphan(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    const struct kap_handler *h = kap_topic_handler(o->topic, r->handler);
    if (h && kap_handler_has_groups(h))
        return false;
    return !h || (!(h->varies && is_pinned(h)) && h->destination.address != r->destination.address);
}

/* The receipt that the destination had under another name: its handler was renamed, or has another position in its script. */
static struct kap_nflog_entry *adopt(const struct kap_active_alert *o, const struct kap_handler *h, uint64_t address)
{
    for (size_t i = 0; i < o->nflog_count && !kap_is_contact(h->id); i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (r->destination.address == address && !kap_is_contact(kap_sym_str(r->handler)) && is_orphan(o, r)) {
            r->handler = h->name;
            /* A notification that waits under the former name is not sent, as that handler does not exist. */
            r->is_unsure |= kap_nflog_is_pending(r) && !gets_events(h);
            return r;
        }
    }
    return NULL;
}

/* A renamed handler has both names for a moment. If the row is held then, the new name gets a receipt without a history. */
static void take_over(const struct kap_active_alert *o, struct kap_nflog_entry *r)
{
    for (size_t i = 0; i < o->nflog_count && r->is_behind && !r->queued_ns && !r->destination.options; i++) {
        struct kap_nflog_entry *old = &o->nflog[i];
        if (old == r || old->destination.address != r->destination.address || !old->queued_ns ||
            kap_is_contact(kap_sym_str(old->handler)) || !is_orphan(o, old))
            continue;
        r->level = r->confirmed = old->level;
        r->is_open = old->is_open;
        r->queued_ns = old->queued_ns;
    }
}

/* A handler that gets each event continues with its receipt when its address is changed. So does a contact of release 0.2.0,
 * whose address is not known. */
static struct kap_nflog_entry *readdress(const struct kap_active_alert *o, const struct kap_handler *h,
                                         struct kap_destination to)
{
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (r->handler == h->name && (r->destination.address == 0 || (gets_events(h) && !r->destination.options))) {
            r->destination = to;
            return r;
        }
    }
    return NULL;
}

static struct kap_nflog_entry *known_receipt(const struct kap_active_alert *o, const struct kap_handler *h,
                                             struct kap_destination to)
{
    struct kap_nflog_entry *r = kap_nflog_find(o, h->name, to.address);
    if (r && !kap_is_contact(h->id))
        take_over(o, r);
    if (!r)
        r = adopt(o, h, to.address);
    if (!r)
        r = readdress(o, h, to);
    if (r)
        r->destination = to;
    return r;
}

/* A destination that is new to an open row has missed its beginning. That matters unless it gets each event. */
static struct kap_nflog_entry *receipt_of(struct kap_active_alert *o, const struct kap_handler *h,
                                          struct kap_destination to, bool was_open)
{
    struct kap_nflog_entry *r = known_receipt(o, h, to);
    if (r)
        return r;
    r = kap_nflog_add(o, h->name, to);
    r->is_behind = was_open && !gets_events(h);
    return r;
}

uint32_t kap_notification_tag(int64_t time_ns, enum kap_level level, uint32_t nth)
{
    return (uint32_t)(mix(mix(mix((uint64_t)time_ns, level), nth), 0) >> 32);
}

static void note_level(struct kap_nflog_entry *r, enum kap_level level, const struct kap_active_alert *o)
{
    r->is_acknowledged &= r->level == level;
    r->level = level;
    r->is_behind = r->is_unsure = false;
    r->is_open &= o->level != KAP_LEVEL_OK;
}

static void note_sent(struct kap_nflog_entry *r, const struct kap_handler *h, const struct kap_active_alert *o,
                      const struct kap_event *ev, int64_t wall_ns)
{
    r->is_open |= ev->level != KAP_LEVEL_OK;
    note_level(r, ev->level, o);
    r->queued_ns = wall_ns;
    r->delivery = kap_notification_tag(o->state->time_ns, ev->level, ev->nth);
    r->version = h ? h->version : 0;
    r->result = h && h->type->internal ? KAP_RESULT_NONE : KAP_RESULT_QUEUED;
    r->is_late = r->is_former = false;
}

bool kap_due_is_refused(const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    return r->result == KAP_RESULT_REFUSED && (!h || (h->version == r->version && h->replaces_ns <= r->queued_ns));
}

/* --- the end at pinned destinations --- */

static bool is_of_same_alert(const struct kap_topics *ts, const struct kap_active_alert *o,
                             const struct kap_active_alert *x)
{
    const struct kap_active_alert *other;
    for (size_t at = 0; (other = kap_row_next_of_alert(ts, o, &at));)
        if (other == x)
            return true;
    return false;
}

/* Such a service has one incident for an event ID, whichever topics and tasks report it. The last row sends the end. `o` NULL:
 * the row has no occurrence. */
static bool is_open_elsewhere(const struct kap_topics *ts, const struct kap_active_alert *o, struct kap_str id,
                              uint64_t address)
{
    const struct kap_active_alert *other;
    for (size_t at = 0; (other = kap_table_match(&ts->table.pinned, kap_str_hash(id), &at));) {
        if (other->level == KAP_LEVEL_OK || !kap_str_eq(kap_state_id(other->state), id))
            continue;
        for (size_t i = 0; i < other->nflog_count; i++)
            if (other->nflog[i].is_open && other->nflog[i].destination.address == address &&
                !(o && is_of_same_alert(ts, o, other)))
                return true;
    }
    return false;
}

static bool has_incidents(const struct kap_topics *ts, const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    KAP_AUTO_ARENA struct kap_arena *arena = h ? NULL : kap_arena_new_small();
    if (!r->destination.options) /* only damaged cells lack them */
        return true;
    const struct kap_handler_type *type = h ? h->type
                                            : kap_topics_type(ts, kap_destination_kind(r->destination.options, arena));
    if (type && type->alert_per_level) /* The end of another row would not end the alert of this one. */
        return false;
    return !kap_is_contact(kap_sym_str(r->handler)) || (type && type->deliver == KAP_DELIVER_INCIDENT);
}

/* `h` NULL: the handler is gone. */
static bool wants_end(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_nflog_entry *r,
                      struct kap_handler *h, const struct kap_event *ev)
{
    if (!r->is_open && !r->is_unsure)
        return false;
    if (h && !kap_is_contact(h->id) && h->rules.end != KAP_END_ALWAYS && !kap_topic_matches_event(o->topic, h, ev))
        return false;
    return !has_incidents(ts, r, h) || !is_open_elsewhere(ts, o, kap_state_id(o->state), r->destination.address);
}

/* --- new events --- */

/* A backtest has no people. It counts the events that a handler would escalate. */
static bool is_candidate(const struct kap_topics *ts, const struct kap_handler *h, const struct kap_event *ev)
{
    return !h->disabled && !(h->type->escalates && ts->schedules.steps) && (h->type->internal || !ev->no_external);
}

static bool is_held_now(const struct kap_new_event *e, const struct kap_handler *h)
{
    return kap_due_is_held(h, e->holds) || !kap_handler_is_on(h, e->wall_ns);
}

static bool owed_end_event(struct kap_topics *ts, const struct kap_new_event *e, struct kap_handler *h)
{
    struct kap_nflog_entry *r = e->o->level == KAP_LEVEL_OK ? known_receipt(e->o, h, destination_of(ts, h, e->ev))
                                                            : NULL;
    struct kap_event ev = kap_event_borrow(e->ev);
    ev.before = e->o->previous; /* the event before may have been the end of another group */
    const bool sends = r && wants_end(ts, e->o, r, h, &ev);
    if (sends)
        note_sent(r, h, e->o, e->ev, e->wall_ns);
    else if (r)
        note_level(r, KAP_LEVEL_OK, e->o);
    return sends;
}

/* Groups share the event ID. As in Kapacitor, an incident is sent the problems of each. A review sends it the level that is left
 * when one of them recovers, and a change of the row that changed() would miss. */
static bool owed_other_level(struct kap_new_event *e, const struct kap_handler *h)
{
    for (size_t i = 0; i < e->o->nflog_count && e->has_changed; i++)
        e->o->nflog[i].is_behind |= e->o->nflog[i].handler == h->name;
    e->needs_reconcile |= e->has_changed;
    return false;
}

static bool matches_end(const struct kap_nflog_entry *r, const struct kap_handler *h, bool matches)
{
    const bool has_missed_it = r->level == KAP_LEVEL_OK && !r->is_unsure &&
                               (r->is_behind || r->result == KAP_RESULT_REFUSED);
    return !has_missed_it && (matches || (h->rules.end == KAP_END_ALWAYS && r->is_open));
}

bool kap_due_event(struct kap_topics *ts, struct kap_new_event *e, struct kap_handler *h)
{
    const struct kap_event *ev = e->ev;
    const bool is_ok = ev->level == KAP_LEVEL_OK;
    e->needs_reconcile |= h->type->escalates && !is_ok && (e->has_changed || h->match);
    if (kap_handler_has_groups(h))
        kap_groups_note_event(e, h);
    if (!is_candidate(ts, h, ev) || kap_handler_has_groups(h))
        return false;
    if (ev->quiet || (is_ok && !e->was_open)) /* nothing is to be remembered of these */
        return (!ev->quiet || h->type->passes_states) && !is_held_now(e, h) &&
               kap_topic_matches_event(e->topic, h, ev) &&
               !(is_pinned(h) && is_open_elsewhere(ts, e->o, ev->id, destination_of(ts, h, ev).address));
    if (is_pinned(h) && e->o->level != KAP_LEVEL_OK &&
        (is_ok || (e->has_changed && e->was_open && h->match && (e->o->level != ev->level || ev->before == ev->level))))
        return owed_other_level(e, h);
    if (is_ok && is_pinned(h))
        return owed_end_event(ts, e, h);
    struct kap_nflog_entry *r = receipt_of(e->o, h, destination_of(ts, h, ev), e->was_open);
    if (is_held_now(e, h)) {
        /* A review during a hold sets no timer for the hours, and this event may have ended that hold. */
        e->needs_reconcile |= h->rules.nhours && (!r->is_behind || e->has_changed || !e->o->timer);
        r->is_behind = true;
        if (r->result == KAP_RESULT_REFUSED && e->has_changed && !is_ok) /* The refusal was that of another level. */
            r->result = KAP_RESULT_NONE;
        return false;
    }
    bool sends = kap_topic_matches_event(e->topic, h, ev);
    if (is_ok)
        sends = matches_end(r, h, sends);
    if (sends)
        note_sent(r, h, e->o, ev, e->wall_ns);
    else if (!is_ok && (r->is_behind || r->is_unsure || r->result == KAP_RESULT_REFUSED))
        e->needs_reconcile = true; /* for this handler the level may have changed, which changed() does not show here */
    else if (!is_pinned(h) ||
             ev->level == e->o->level) /* an incident follows the row, and not one of its lower groups */
        note_level(r, ev->level, e->o);
    /* The row may have a timer for something that comes after the repetition. */
    e->needs_reconcile |= h->rules.repeat_ns && !is_ok &&
                          (!e->o->timer || e->o->wake_ns - e->wall_ns > h->rules.repeat_ns);
    return sends;
}

/* A destination that has no handler misses the change, and has to catch up if it gets one again. Only a pinned one needs its
 * receipt for that. */
static void note_missed(struct kap_active_alert *o)
{
    for (size_t i = o->nflog_count; i-- > 0;) {
        struct kap_nflog_entry *r = &o->nflog[i];
        const enum kap_level level = r->destination.options ? o->level : o->state->level;
        if (r->level == level || kap_is_contact(kap_sym_str(r->handler)) || !is_orphan(o, r))
            continue;
        r->is_behind = true;
        if (!r->destination.options)
            kap_nflog_remove(o, r);
    }
}

void kap_due_after_event(struct kap_new_event *e)
{
    struct kap_active_alert *o = e->o;
    if (o->level != KAP_LEVEL_OK) {
        note_missed(o);
        e->needs_reconcile |= e->has_changed && (o->nescalations || o->sources[0].expires_ns);
        return;
    }
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (e->ev->quiet) /* noRecoveries(): the next problem is a new one for all */
            note_level(r, KAP_LEVEL_OK, o);
        e->needs_reconcile |= r->is_open && (r->destination.options || !r->is_behind);
        e->needs_reconcile |= r->is_behind && is_orphan(o, r); /* else its receipt would keep the row for ever */
    }
}

bool kap_due_repetition(struct kap_topics *ts, const struct kap_new_event *e, struct kap_handler *h)
{
    if (!is_candidate(ts, h, e->ev) || h->type->internal || (is_pinned(h) && e->o) || e->ev->quiet ||
        kap_handler_has_groups(h))
        return false; /* the merge has marked pinned destinations that may differ */
    struct kap_nflog_entry *r = e->o ? receipt_of(e->o, h, h->destination, false) : NULL;
    const bool is_held_back = is_held_now(e, h);
    const bool sends = !is_held_back && kap_topic_matches_event(e->topic, h, e->ev);
    if (r && is_held_back) {
        r->is_unsure = true;
    } else if (r) {
        r->is_open |= sends && e->ev->level != KAP_LEVEL_OK;
        note_level(r, e->ev->level, e->o);
    }
    return sends;
}

/* --- reviews --- */

/* Others than pinned destinations follow the events of all sources, as the topic does. */
static struct kap_event *event_for(struct kap_reconcile *v, bool pinned)
{
    return pinned ? kap_reconcile_shown(v) : kap_reconcile_latest(v);
}

static struct kap_destination present_destination(struct kap_reconcile *v, const struct kap_handler *h)
{
    return h->varies && is_pinned(h) ? destination_of(v->ts, h, kap_reconcile_shown(v)) : h->destination;
}

bool kap_due_has_destination(struct kap_reconcile *v, const struct kap_handler *h, const struct kap_nflog_entry *r)
{
    return present_destination(v, h).address == r->destination.address;
}

struct kap_nflog_entry *kap_due_nflog_entry(struct kap_reconcile *v, const struct kap_handler *h)
{
    return receipt_of(v->o, h, present_destination(v, h), !kap_is_contact(h->id));
}

/* changed() compares with `previous`. */
bool kap_due_matches(struct kap_reconcile *v, struct kap_handler *h, enum kap_level previous)
{
    if (!h->match)
        return true;
    struct kap_event ev = kap_event_borrow(
        event_for(v, is_pinned(h) || h->type->escalates || kap_handler_has_groups(h)));
    ev.previous = ev.before = previous;
    return kap_topic_matches_event(v->o->topic, h, &ev);
}

void kap_due_send(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h, enum kap_level previous)
{
    struct kap_event *from = event_for(v, r->destination.options != NULL), *ev = kap_event_derive(from, from->topic);
    ev->previous = ev->before = previous;
    /* A repetition gets an Idempotency-Key of its own. A first notification has the same one on both sides of a partition. */
    ev->nth = r->is_open && r->level == ev->level ? (uint32_t)(v->now_ns / KAP_MS % KAP_NTH_ACKNOWLEDGEMENT)
                                                  : from->nth;
    note_sent(r, h, v->o, ev, v->now_ns);
    r->is_late = true;
    struct kap_effect *e = kap_effects_add(v->effects, KAP_EFFECT_NOTIFY, kap_row_name_of(v->o));
    e->ev = ev;
    e->handler = kap_sym_str(r->handler);
    e->internal = h && h->type->internal ? kap_handler_ref(h) : NULL;
}

/* Another handler with this destination has sent the end, as one does that was renamed. */
static bool has_got_end(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    for (size_t i = 0; i < o->nflog_count; i++) {
        const struct kap_nflog_entry *other = &o->nflog[i];
        if (other != r && other->destination.address == r->destination.address && other->result && !other->is_open &&
            other->queued_ns >= r->queued_ns && !kap_is_contact(kap_sym_str(r->handler)))
            return true;
    }
    return false;
}

/* The end goes to a former destination under a name of its own, and so has no order with the problem. It waits for that. */
static void send_former_end(struct kap_reconcile *v, struct kap_nflog_entry *r)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    if (kap_nflog_is_pending(r))
        return;
    kap_due_send(v, r, NULL, r->level);
    r->is_former = true;
    kap_alert_table_note_former(v->ts, r, &name);
    v->effects->v[v->effects->n - 1].handler = kap_arena_str(v->effects->arena, kap_buf_str(&name));
}

static void reconcile_end(struct kap_reconcile *v, struct kap_nflog_entry *r)
{
    const struct kap_str id = kap_sym_str(r->handler);
    struct kap_handler *h = kap_is_contact(id) ? kap_topics_contact(v->ts, id)
                                               : kap_topic_handler(v->o->topic, r->handler);
    if (h && r->destination.address == 0)
        r->destination = present_destination(v, h);
    const bool is_present = h && kap_due_has_destination(v, h, r);
    if (!kap_due_is_refused(r, is_present ? h : NULL) && !(is_present && kap_storm_keeps_page(v, r, h))) {
        struct kap_event ev = kap_event_borrow(kap_reconcile_shown(v));
        ev.previous = ev.before = r->level;
        if ((h && h->disabled) || !wants_end(v->ts, v->o, r, is_present ? h : NULL, &ev) ||
            (!is_present && (has_got_end(v->o, r) || r->destination.address == 0)))
            note_level(r, KAP_LEVEL_OK, v->o);
        else if (is_present)
            kap_due_send(v, r, h, r->level);
        else
            send_former_end(v, r);
    }
    if (kap_is_contact(id))
        kap_handler_unref(h);
}

/* A handler may be defined for a destination that another one has notified. */
static void inherit(struct kap_active_alert *o, struct kap_nflog_entry *r)
{
    for (size_t i = 0; i < o->nflog_count && r->is_behind && !r->queued_ns && r->destination.options; i++) {
        const struct kap_nflog_entry *other = &o->nflog[i];
        if (other->destination.address != r->destination.address || !other->is_open || other->level != o->level ||
            other->result == KAP_RESULT_REFUSED)
            continue;
        r->level = r->confirmed = other->level;
        r->is_open = true;
        r->queued_ns = other->queued_ns;
    }
}

static void catch_up(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h, enum kap_level level)
{
    const enum kap_level previous = r->level != level ? r->level : level ? KAP_LEVEL_OK : v->o->previous;
    /* A handler that gets each event keeps its receipt when it is given another address, which has not heard of the problem. */
    const bool is_new_to_it = level != KAP_LEVEL_OK && gets_events(h) && r->version && r->version != h->version;
    bool sends = (r->level != level || r->is_unsure || is_new_to_it) && kap_due_matches(v, h, previous);
    if (level == KAP_LEVEL_OK)
        sends = matches_end(r, h, sends);
    if (sends)
        kap_due_send(v, r, h, previous);
    else
        note_level(r, level, v->o);
}

static void repeat(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h)
{
    if (!r->queued_ns)
        r->queued_ns = v->now_ns;
    if (v->now_ns - r->queued_ns >= h->rules.repeat_ns) {
        if (kap_due_matches(v, h, KAP_LEVEL_OK))
            kap_due_send(v, r, h, KAP_LEVEL_OK);
        r->queued_ns = v->now_ns;
    }
    kap_reconcile_again(v, r->queued_ns + h->rules.repeat_ns);
}

static void reconcile_handler(struct kap_reconcile *v, struct kap_handler *h)
{
    const enum kap_level level = is_pinned(h) ? v->o->level : v->o->state->level;
    /* If the clock was set back, each refusal would seem older than the handler, and be followed by another attempt. */
    h->replaces_ns = KAP_MIN(h->replaces_ns, v->now_ns);
    if (h->disabled || h->type->escalates || kap_handler_has_groups(h) || (is_pinned(h) && level == KAP_LEVEL_OK))
        return;
    const bool repeats = h->rules.repeat_ns && level != KAP_LEVEL_OK && !h->type->internal;
    const struct kap_destination to = present_destination(v, h);
    const bool needs_receipt = level != KAP_LEVEL_OK && (!gets_events(h) || repeats);
    struct kap_nflog_entry *r = needs_receipt ? receipt_of(v->o, h, to, true) : known_receipt(v->o, h, to);
    if (!r || kap_due_is_refused(r, h))
        return;
    inherit(v->o, r);
    if (r->result == KAP_RESULT_REFUSED) { /* also during a hold, as a restart forgets that the handler was replaced */
        r->result = KAP_RESULT_NONE;
        r->is_behind = true;
    }
    const bool is_due = r->is_behind || r->is_unsure;
    if ((!is_due && !repeats) || !is_candidate(v->ts, h, kap_reconcile_latest(v)) ||
        kap_due_is_held(h, kap_reconcile_holds(v)) || !kap_due_is_on(v, h) ||
        (level != KAP_LEVEL_OK && kap_rule_is_stopped(v->ts, v->o->rule)))
        return;
    if (is_due)
        catch_up(v, r, h, level);
    if (repeats)
        repeat(v, r, h);
}

/* A late notification is not in the outbox of the next leader if its entry was lost, or was made on the other side of a
 * partition. New events get there in any case. */
static void check_pending(struct kap_reconcile *v)
{
    const struct kap_alert_table_driver *driver = &v->ts->opts.driver;
    for (size_t i = 0; i < v->o->nflog_count && driver->has_pending; i++) {
        struct kap_nflog_entry *r = &v->o->nflog[i];
        struct kap_row_name sent_as = kap_row_name_of(v->o);
        char group[KAP_GROUP_ID_BYTES];
        if (!kap_nflog_is_pending(r))
            continue;
        if (kap_groups_own_nflog_entry(v->o, r))
            sent_as.id = kap_group_write_id(r->destination.address, group);
        if (driver->has_pending(driver->ctx, sent_as))
            continue;
        r->is_unsure |= r->is_late;
        kap_nflog_add_levels(r, 1U << r->level);
        r->result = KAP_RESULT_NONE;
    }
}

void kap_due_reconcile(struct kap_reconcile *v)
{
    struct kap_active_alert *o = v->o;
    struct kap_handler *h;
    check_pending(v);
    for (size_t i = 0; (h = kap_topic_handler_at(o->topic, i)); i++)
        reconcile_handler(v, h);
    kap_groups_reconcile_row(v);
    for (size_t i = o->nflog_count; i-- > 0 && o->level == KAP_LEVEL_OK;) {
        struct kap_nflog_entry *r = &o->nflog[i];
        const bool pinned = r->destination.options || kap_is_contact(kap_sym_str(r->handler));
        if (pinned && (r->is_open || r->is_unsure) && !kap_groups_own_nflog_entry(o, r))
            reconcile_end(v, r);
        else if (!pinned && is_orphan(o, r))
            kap_nflog_remove(o, r);
    }
    /* The next event has this one as its previous level, as handlers have caught up. */
    if (o->state->sent != o->state->level && (o->state->level || kap_reconcile_latest(v)->recoverable) &&
        !kap_reconcile_holds(v))
        o->state->sent = o->state->level;
}

void kap_due_assume(struct kap_reconcile *v)
{
    struct kap_active_alert *o = v->o;
    struct kap_handler *h;
    for (size_t i = 0; (h = kap_topic_handler_at(o->topic, i)); i++) {
        if (h->type->escalates || kap_handler_has_groups(h))
            continue;
        struct kap_nflog_entry *r = receipt_of(o, h, present_destination(v, h), false);
        const bool was_sent = o->assumed != o->level || h->rules.end == KAP_END_ALWAYS ||
                              kap_due_matches(v, h, KAP_LEVEL_OK);
        r->level = r->confirmed = o->assumed;
        r->is_open = o->assumed != KAP_LEVEL_OK && was_sent;
        r->is_behind = o->assumed != o->state->level;
        r->queued_ns = v->now_ns - 1;
    }
    kap_escalation_convert(v);
    o->is_assumed = false;
}
