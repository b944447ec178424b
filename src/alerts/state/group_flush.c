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

enum role {
    WITHHELD, /* It is left out, and stays behind. */
    FIRING,
    ENDED,
    BRIEF,   /* It has ended before the destination was sent its problem. */
    SKIPPED, /* It has ended, and the destination is not to be told. */
    ROLES
};

struct flush {
    const struct kap_due_group *g;
    enum role *roles; /* of each member */
    size_t counts[ROLES];
    bool is_pinned, is_on, has_news;
    bool has_withheld_open; /* that the destination takes for open */
    enum kap_level level, previous;
};

static bool may_be_open_there(const struct kap_nflog_entry *r)
{
    return r->is_open || r->is_uncertain;
}

static bool is_to_be_repeated(const struct kap_due_group *g)
{
    int64_t sent_ns = 0;
    for (const struct kap_group_member *m = g->members; m < g->members + g->n; m++)
        if (m->entry->is_open && m->entry->result != KAP_RESULT_REFUSED)
            sent_ns = KAP_MAX(sent_ns, m->entry->queued_ns);
    return g->h && g->h->rules.repeat_ns && sent_ns && g->now_ns - sent_ns >= g->h->rules.repeat_ns;
}

/* This reads no events. The end for a former destination has no order with earlier messages, and so waits for them. */
static bool may_have_news(const struct kap_due_group *g)
{
    bool has_news = false;
    for (const struct kap_group_member *m = g->members; m < g->members + g->n; m++) {
        if (!g->h && kap_nflog_is_pending(m->entry))
            return false;
        has_news |= kap_group_member_has_news(m);
    }
    return has_news;
}

/* --- the part of each member --- */

static bool is_muted_or_off(const struct flush *f, struct kap_reconcile *v)
{
    return !f->is_on || kap_due_is_muted(f->g->h, kap_reconcile_get_mutes(v));
}

static bool has_moved(const struct flush *f, struct kap_reconcile *v)
{
    if (!f->is_pinned || v->alert->nflog_count == 1)
        return false;
    const uint64_t address = kap_group_find_address(f->g->h, kap_reconcile_get_representative(v));
    return address != f->g->key.address && kap_nflog_find(v->alert, f->g->key.handler, address);
}

static enum role find_open_role(const struct flush *f, struct kap_reconcile *v)
{
    struct kap_handler *h = f->g->h;
    if (!h || h->disabled || is_muted_or_off(f, v) || kap_rule_is_stopped(v->ts, v->alert->rule) ||
        kap_reconcile_get_representative(v)->is_internal_only)
        return WITHHELD;
    return kap_due_matches(v, h, KAP_LEVEL_OK) && !has_moved(f, v) ? FIRING : WITHHELD;
}

static enum role find_ended_role(const struct flush *f, struct kap_reconcile *v, const struct kap_nflog_entry *r)
{
    struct kap_handler *h = f->g->h;
    if (h && (h->disabled || (h->rules.end != KAP_END_ALWAYS && !kap_due_matches(v, h, v->alert->previous))))
        return SKIPPED;
    if (f->is_pinned || !h)
        return may_be_open_there(r) ? ENDED : SKIPPED;
    if (may_be_open_there(r))
        return is_muted_or_off(f, v) ? WITHHELD : ENDED;
    return is_muted_or_off(f, v) ? SKIPPED : BRIEF;
}

static void assign_role(struct flush *f, size_t i)
{
    const struct kap_group_member *m = &f->g->members[i];
    struct kap_reconcile v = { .ts = f->g->ts, .alert = m->alert, .now_ns = f->g->now_ns };
    const enum role role = m->alert->level != KAP_LEVEL_OK ? find_open_role(f, &v) : find_ended_role(f, &v, m->entry);
    const enum kap_level level = m->alert->level, sent = m->entry->level;
    kap_reconcile_done(&v);
    f->roles[i] = role;
    f->counts[role]++;
    f->has_news |= (role == FIRING || role == ENDED) && kap_group_member_has_news(m);
    f->has_withheld_open |= role == WITHHELD &&
                            (f->is_pinned ? may_be_open_there(m->entry) : m->entry->is_open && !m->entry->is_uncertain);
    f->previous = KAP_MAX(f->previous, sent);
    if (role == FIRING)
        f->level = KAP_MAX(f->level, level);
    else if (role == WITHHELD && f->is_pinned)
        f->level = KAP_MAX(f->level, sent);
}

static bool needs_message(const struct flush *f, bool repeats)
{
    if (f->counts[FIRING])
        return f->has_news || f->counts[BRIEF] || repeats;
    if (f->is_pinned)
        return f->has_news && !f->has_withheld_open;
    return f->has_news || (f->counts[BRIEF] && f->has_withheld_open);
}

/* --- the message --- */

static struct kap_event *read_event(struct kap_topics *ts, const struct kap_active_alert *o)
{
    struct kap_event *ev = kap_row_decode_event(o, kap_row_get_representative(ts, o));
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
            if (f->roles[i] != WITHHELD && f->roles[i] != SKIPPED &&
                kap_group_member_has_news(&f->g->members[i]) == (pass == 0))
                ret[n++] = f->g->members[i];
    return n;
}

static struct kap_event *make_event(const struct flush *f, const struct kap_group_member *listed, size_t n)
{
    const struct kap_due_group *g = f->g;
    char id[KAP_GROUP_ID_BYTES];
    const struct kap_row_name name = { kap_sym_str(g->key.topic), kap_group_write_id(g->key.address, id) };
    struct kap_event *ev = read_event(g->ts, listed[0].alert);
    struct kap_group_builder b = kap_group_begin_event(
        name, g->h ? kap_group_select_labels(g->h, ev) : kap_tags_ref(kap_tags_empty), n);
    kap_event_unref(ev);
    for (size_t i = 0; i < n && kap_group_has_space(&b); i++) {
        ev = read_event(g->ts, listed[i].alert);
        kap_group_add_alert(&b, ev, listed[i].alert->open_ns);
        kap_event_unref(ev);
    }
    b.ev->time_ns = g->due_ns;
    b.ev->level = f->counts[FIRING] ? f->level : KAP_LEVEL_OK;
    b.ev->previous = b.ev->level_before = f->previous;
    return kap_group_finish_event(&b, f->counts[FIRING], n - b.ev->nrows);
}

static void mark_up_to_date(const struct kap_group_member *m)
{
    m->entry->level = m->alert->level;
    m->entry->is_open = m->alert->level != KAP_LEVEL_OK;
    m->entry->is_out_of_date = m->entry->is_uncertain = false;
}

static void record_sent(const struct kap_due_group *g, const struct kap_group_member *m, const struct kap_event *ev)
{
    mark_up_to_date(m);
    m->entry->queued_ns = g->now_ns;
    m->entry->tag = kap_notification_tag(ev->time_ns, ev->level, ev->nth);
    m->entry->handler_version = g->h ? g->h->version : 0;
    m->entry->result = KAP_RESULT_QUEUED;
    m->entry->is_from_reconcile = true;
    m->entry->is_to_former_address = !g->h;
    kap_effects_add_change(g->ts, g->effects, m->alert);
}

/* The log gets the receipts first. A new leader that has them, but not the message, takes that for lost. */
static void send_message(const struct flush *f)
{
    const struct kap_due_group *g = f->g;
    KAP_AUTO_BUF struct kap_buf handler = { 0 };
    KAP_AUTO_FREE struct kap_group_member *listed = KAP_ARRAY(struct kap_group_member, g->n);
    struct kap_event *ev = make_event(f, listed, list_members(f, listed));
    for (size_t i = 0; i < ev->nrows; i++)
        record_sent(g, &listed[i], ev);
    if (g->h)
        kap_buf_add(&handler, g->h->id);
    else
        kap_alert_table_add_former(g->ts, listed[0].entry, &handler);
    struct kap_effect *e = kap_effects_add(g->effects, KAP_EFFECT_NOTIFY, (struct kap_row_name){ ev->topic, ev->id });
    e->ev = ev;
    e->handler = kap_arena_str(g->effects->arena, kap_buf_str(&handler));
    e->note = KAP_STR("");
}

static void update_unlisted(const struct flush *f, bool sends)
{
    for (size_t i = 0; i < f->g->n; i++) {
        const struct kap_group_member *m = &f->g->members[i];
        const enum role role = f->roles[i];
        if (role == SKIPPED || (!sends && (role == ENDED || role == BRIEF)))
            mark_up_to_date(m);
        else if (sends && role == WITHHELD && !f->is_pinned && m->entry->is_open && !m->entry->is_uncertain)
            m->entry->is_uncertain = true;
        else
            continue;
        kap_effects_add_change(f->g->ts, f->g->effects, m->alert);
    }
}

bool kap_group_flush(const struct kap_due_group *g)
{
    const bool repeats = is_to_be_repeated(g);
    if (!repeats && !may_have_news(g))
        return false;
    KAP_AUTO_FREE enum role *roles = KAP_ARRAY(enum role, g->n);
    struct flush f = { .g = g,
                       .roles = roles,
                       .is_pinned = !g->h || g->h->destination.options,
                       .is_on = g->h && kap_handler_is_in_hours(g->h, g->now_ns) };
    for (size_t i = 0; i < g->n; i++)
        assign_role(&f, i);
    const bool sends = needs_message(&f, repeats);
    update_unlisted(&f, sends);
    if (sends)
        send_message(&f);
    return sends;
}
