/* What a group is sent when it is due (groups.c). A message lists the open alerts that are not held, and the ends that are owed. It
 * is sent if one of them is news, or after `repeat`.
 *
 *   - An alert that began and ended between two messages is listed, unless the group has no other one.
 *   - An alert that a message has left out because of a hold is news again afterwards.
 *   - A pinned destination has one incident for the group. That is closed when all alerts that it was sent have ended, also during
 *     a hold and after the handler was removed.
 *   - If the alerts do not fit into one message, news go first, and the rest of these stay behind. */
#include "alerts/state/groups.h"

#include "base/mem.h"

enum part {
    HELD, /* It is left out, and stays behind. */
    FIRING,
    ENDED,
    BRIEF,   /* It has ended before the destination was sent its problem. */
    SKIPPED, /* It has ended, and the destination is not to be told. */
    PARTS
};

struct flush {
    const struct kap_due_group *g;
    enum part *parts; /* of each member */
    size_t counts[PARTS];
    bool is_pinned, is_on, has_news;
    bool has_held_problem; /* that the destination takes for open */
    enum kap_level level, previous;
};

static bool may_know_problem(const struct kap_nflog_entry *r)
{
    return r->is_open || r->is_unsure;
}

static bool is_to_be_repeated(const struct kap_due_group *g)
{
    int64_t sent_ns = 0;
    for (const struct kap_group_member *m = g->members; m < g->members + g->n; m++)
        if (m->r->is_open && m->r->result != KAP_RESULT_REFUSED)
            sent_ns = KAP_MAX(sent_ns, m->r->queued_ns);
    return g->h && g->h->rules.repeat_ns && sent_ns && g->now_ns - sent_ns >= g->h->rules.repeat_ns;
}

/* This reads no events. The end for a former destination has no order with earlier messages, and so waits for them. */
static bool may_have_news(const struct kap_due_group *g)
{
    bool has_news = false;
    for (const struct kap_group_member *m = g->members; m < g->members + g->n; m++) {
        if (!g->h && kap_nflog_is_pending(m->r))
            return false;
        has_news |= kap_group_member_has_news(m);
    }
    return has_news;
}

/* --- the part of each member --- */

static bool is_held(const struct flush *f, struct kap_reconcile *v)
{
    return !f->is_on || kap_due_is_held(f->g->h, kap_reconcile_holds(v));
}

static bool has_moved(const struct flush *f, struct kap_reconcile *v)
{
    if (!f->is_pinned || v->o->nflog_count == 1)
        return false;
    const uint64_t address = kap_group_find_address(f->g->h, kap_reconcile_shown(v));
    return address != f->g->key.address && kap_nflog_find(v->o, f->g->key.handler, address);
}

static enum part find_open_part(const struct flush *f, struct kap_reconcile *v)
{
    struct kap_handler *h = f->g->h;
    if (!h || h->disabled || is_held(f, v) || kap_rule_is_stopped(v->ts, v->o->rule) ||
        kap_reconcile_shown(v)->no_external)
        return HELD;
    return kap_due_matches(v, h, KAP_LEVEL_OK) && !has_moved(f, v) ? FIRING : HELD;
}

static enum part find_ended_part(const struct flush *f, struct kap_reconcile *v, const struct kap_nflog_entry *r)
{
    struct kap_handler *h = f->g->h;
    if (h && (h->disabled || (h->rules.end != KAP_END_ALWAYS && !kap_due_matches(v, h, v->o->previous))))
        return SKIPPED;
    if (f->is_pinned || !h)
        return may_know_problem(r) ? ENDED : SKIPPED;
    if (may_know_problem(r))
        return is_held(f, v) ? HELD : ENDED;
    return is_held(f, v) ? SKIPPED : BRIEF;
}

static void assign_part(struct flush *f, size_t i)
{
    const struct kap_group_member *m = &f->g->members[i];
    struct kap_reconcile v = { .ts = f->g->ts, .o = m->o, .now_ns = f->g->now_ns };
    const enum part part = m->o->level != KAP_LEVEL_OK ? find_open_part(f, &v) : find_ended_part(f, &v, m->r);
    const enum kap_level level = m->o->level, sent = m->r->level;
    kap_reconcile_done(&v);
    f->parts[i] = part;
    f->counts[part]++;
    f->has_news |= (part == FIRING || part == ENDED) && kap_group_member_has_news(m);
    f->has_held_problem |= part == HELD && (f->is_pinned ? may_know_problem(m->r) : m->r->is_open && !m->r->is_unsure);
    f->previous = KAP_MAX(f->previous, sent);
    if (part == FIRING)
        f->level = KAP_MAX(f->level, level);
    else if (part == HELD && f->is_pinned)
        f->level = KAP_MAX(f->level, sent);
}

static bool needs_message(const struct flush *f, bool repeats)
{
    if (f->counts[FIRING])
        return f->has_news || f->counts[BRIEF] || repeats;
    if (f->is_pinned)
        return f->has_news && !f->has_held_problem;
    return f->has_news || (f->counts[BRIEF] && f->has_held_problem);
}

/* --- the message --- */

static struct kap_event *read_event(struct kap_topics *ts, const struct kap_active_alert *o)
{
    struct kap_event *ev = kap_row_event(o, kap_row_shown_bytes(ts, o));
    ev->level = o->level;
    ev->previous = o->previous;
    return ev;
}

/* Returns the members that a message lists, the news first. */
static size_t list_members(const struct flush *f, struct kap_group_member *ret)
{
    size_t n = 0;
    for (int pass = 0; pass < 2; pass++)
        for (size_t i = 0; i < f->g->n; i++)
            if (f->parts[i] != HELD && f->parts[i] != SKIPPED &&
                kap_group_member_has_news(&f->g->members[i]) == (pass == 0))
                ret[n++] = f->g->members[i];
    return n;
}

static struct kap_event *make_event(const struct flush *f, const struct kap_group_member *listed, size_t n)
{
    const struct kap_due_group *g = f->g;
    char id[KAP_GROUP_ID_BYTES];
    const struct kap_row_name name = { kap_sym_str(g->key.topic), kap_group_write_id(g->key.address, id) };
    struct kap_event *ev = read_event(g->ts, listed[0].o);
    struct kap_group_builder b = kap_group_begin_event(
        name, g->h ? kap_group_select_labels(g->h, ev) : kap_tags_ref(kap_tags_empty), n);
    kap_event_unref(ev);
    for (size_t i = 0; i < n && kap_group_has_room(&b); i++) {
        ev = read_event(g->ts, listed[i].o);
        kap_group_add_alert(&b, ev, listed[i].o->open_ns);
        kap_event_unref(ev);
    }
    b.ev->time_ns = g->due_ns;
    b.ev->level = f->counts[FIRING] ? f->level : KAP_LEVEL_OK;
    b.ev->previous = b.ev->before = f->previous;
    return kap_group_finish_event(&b, f->counts[FIRING], n - b.ev->nrows);
}

static void note_level(const struct kap_group_member *m)
{
    m->r->level = m->o->level;
    m->r->is_open = m->o->level != KAP_LEVEL_OK;
    m->r->is_behind = m->r->is_unsure = false;
}

static void note_sent(const struct kap_due_group *g, const struct kap_group_member *m, const struct kap_event *ev)
{
    note_level(m);
    m->r->queued_ns = g->now_ns;
    m->r->delivery = kap_notification_tag(ev->time_ns, ev->level, ev->nth);
    m->r->version = g->h ? g->h->version : 0;
    m->r->result = KAP_RESULT_QUEUED;
    m->r->is_late = true;
    m->r->is_former = !g->h;
    kap_effects_changed(g->ts, g->effects, m->o);
}

/* The log gets the receipts first. A new leader that has them, but not the message, takes that for lost. */
static void send_message(const struct flush *f)
{
    const struct kap_due_group *g = f->g;
    KAP_AUTO_BUF struct kap_buf handler = { 0 };
    KAP_AUTO_FREE struct kap_group_member *listed = KAP_ARRAY(struct kap_group_member, g->n);
    struct kap_event *ev = make_event(f, listed, list_members(f, listed));
    for (size_t i = 0; i < ev->nrows; i++)
        note_sent(g, &listed[i], ev);
    if (g->h)
        kap_buf_add(&handler, g->h->id);
    else
        kap_alert_table_note_former(g->ts, listed[0].r, &handler);
    struct kap_effect *e = kap_effects_add(g->effects, KAP_EFFECT_NOTIFY, (struct kap_row_name){ ev->topic, ev->id });
    e->ev = ev;
    e->handler = kap_arena_str(g->effects->arena, kap_buf_str(&handler));
    e->note = KAP_STR("");
}

static void note_unlisted(const struct flush *f, bool sends)
{
    for (size_t i = 0; i < f->g->n; i++) {
        const struct kap_group_member *m = &f->g->members[i];
        const enum part part = f->parts[i];
        if (part == SKIPPED || (!sends && (part == ENDED || part == BRIEF)))
            note_level(m);
        else if (sends && part == HELD && !f->is_pinned && m->r->is_open && !m->r->is_unsure)
            m->r->is_unsure = true;
        else
            continue;
        kap_effects_changed(f->g->ts, f->g->effects, m->o);
    }
}

bool kap_group_flush(const struct kap_due_group *g)
{
    const bool repeats = is_to_be_repeated(g);
    if (!repeats && !may_have_news(g))
        return false;
    KAP_AUTO_FREE enum part *parts = KAP_ARRAY(enum part, g->n);
    struct flush f = { .g = g,
                       .parts = parts,
                       .is_pinned = !g->h || g->h->destination.options,
                       .is_on = g->h && kap_handler_is_on(g->h, g->now_ns) };
    for (size_t i = 0; i < g->n; i++)
        assign_part(&f, i);
    const bool sends = needs_message(&f, repeats);
    note_unlisted(&f, sends);
    if (sends)
        send_message(&f);
    return sends;
}
