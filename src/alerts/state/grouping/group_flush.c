/* Builds and sends the message of a handler with `group` when one of its groups is due. groups.c decides when that is,
 * and groups.h declares the types. A *member* of a group is a row of the alert table together with its notification log
 * entry. It has *news* if the destination was not sent its present state.
 *
 * A message lists the open alerts that are not muted, and the recoveries that are due. It is sent if one of them has
 * news, or when `repeat` has passed. In detail:
 * - An acknowledged alert is listed too, so that the group is firing as long as any of its alerts is open.
 * - An alert that began and ended between two messages is listed, unless the group has no other alert.
 * - An alert that a message left out because it was muted has news again afterwards.
 * - A *pinned* destination, such as PagerDuty, has one incident for the group. That is closed when all alerts that it
 *   was sent have ended, even if they are muted or the handler was removed.
 * - If the alerts do not fit into one message, those with news go first, and any of these that remain keep their
 *   news. */
#include "alerts/state/grouping/groups.h"

#include "alerts/notify/content/group_data.h"
#include "alerts/state/lifecycle/absence.h"
#include "alerts/state/lifecycle/evaluations.h"
#include "base/memory/mem.h"

/* How a member appears in the message. */
enum role {
    /* The alert is left out and keeps its news, for example because it is muted. */
    WITHHELD,
    /* The alert is listed as open. */
    FIRING,
    /* The alert is listed as open, but causes no message, because somebody has acknowledged it. */
    ACKNOWLEDGED,
    /* The alert is listed as resolved. */
    ENDED,
    /* The alert ended before the destination was sent it, and is listed as resolved. */
    BRIEF,
    /* The alert has ended, and the destination is not notified of that. */
    SKIPPED,
    ROLES
};

/* The state of preparing one message. */
struct flush {
    const struct kap_due_group *g;
    /* Role of each member. */
    enum role *roles;
    /* Number of members with each role. */
    size_t counts[ROLES];
    /* Whether the destination is pinned, the handler is within its hours, and a listed member has news. */
    bool is_pinned, is_on, has_news;
    /* The incident is acknowledged at the service, so the message has to replace it. */
    bool is_acknowledged;
    /* The other side of a partition may have closed the incident for an alert that has ended. */
    bool may_be_closed;
    /* The destination regards one of the withheld alerts as open, and one that no message may list yet (absence.h). */
    bool has_withheld_open, has_deferred_open;
    /* A firing alert is still being evaluated, so the message may be repeated (evaluations.h). */
    bool may_repeat;
    /* Level of the message, and the highest level that the destination was sent before. */
    enum kap_level level, previous;
};

/* Returns whether the destination may regard the alert as open. A refused message may have been meant to keep the
 * incident open for other alerts. */
static bool may_be_open_there(const struct kap_nflog_entry *r)
{
    return kap_nflog_may_be_open(r) || (r->destination.options && r->result == KAP_RESULT_REFUSED && !r->is_skipped);
}

/* Returns whether the handler's `repeat` time has passed since the last message with an open alert. */
static bool is_to_be_repeated(const struct kap_due_group *g)
{
    int64_t sent_ns = 0;
    for (const struct kap_slot_member *m = g->members; m < g->members + g->n; m++)
        if (kap_nflog_is_open(m->entry))
            sent_ns = KAP_MAX(sent_ns, m->entry->queued_ns);
    return g->h && g->h->rules.repeat_ns && sent_ns && g->now_ns - sent_ns >= g->h->rules.repeat_ns;
}

/* Returns whether a message may be needed, by a cheap check that decodes no events. The recovery for a former
 * destination could overtake earlier messages, so this returns false while one of them is pending. */
static bool may_have_news(const struct kap_due_group *g)
{
    bool has_news = false;
    for (const struct kap_slot_member *m = g->members; m < g->members + g->n; m++) {
        if (!g->h && kap_nflog_is_pending(m->entry))
            return false;
        has_news |= kap_group_member_has_news(m);
    }
    return has_news;
}

/* --- The role of each member --- */

static bool is_muted_or_off(const struct flush *f, struct kap_reconcile *v)
{
    return !f->is_on || kap_due_is_muted(f->g->h, kap_reconcile_get_mutes(v));
}

/* Returns whether the alert now belongs to another group of a pinned handler, and has an entry there. */
static bool has_moved(const struct flush *f, struct kap_reconcile *v)
{
    if (!f->is_pinned || v->alert->nflog_count == 1)
        return false;
    const uint64_t address = kap_group_find_address(f->g->h, kap_reconcile_get_representative(v));
    return address != f->g->key.address && kap_nflog_find(v->alert, f->g->key.handler, address);
}

static enum role find_open_role(const struct flush *f, struct kap_reconcile *v, const struct kap_nflog_entry *r)
{
    struct kap_handler *h = f->g->h;
    if (!h || h->disabled || !f->is_on || kap_rule_is_stopped(v->ts, v->alert->rule) ||
        kap_reconcile_get_representative(v)->is_internal_only || kap_absence_defers_row(v) ||
        !kap_due_matches(v, h, KAP_LEVEL_OK) || has_moved(f, v) ||
        (!r->queued_ns && kap_groups_has_former_incident(v, h)))
        return WITHHELD;
    if (!kap_due_is_muted(h, kap_reconcile_get_mutes(v)))
        return FIRING;
    /* A paging service is sent the acknowledgement itself, and would page for a message. */
    return !f->is_pinned && kap_reconcile_get_mutes(v) == KAP_MUTED_ACKNOWLEDGED ? ACKNOWLEDGED : WITHHELD;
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

/* Finds the role of member `i`, and adds it to the totals in `f`. */
static void assign_role(struct flush *f, size_t i)
{
    const struct kap_slot_member *m = &f->g->members[i];
    struct kap_reconcile v = { .ts = f->g->ts, .alert = m->alert, .now_ns = f->g->now_ns };
    const enum role role = m->alert->level != KAP_LEVEL_OK ? find_open_role(f, &v, m->entry)
                                                           : find_ended_role(f, &v, m->entry);
    const enum kap_level level = m->alert->level, sent = kap_nflog_get_handled_level(m->entry);
    if (role == FIRING && !f->may_repeat)
        f->may_repeat = !kap_evaluations_have_expired(v.ts, m->alert, kap_reconcile_get_representative(&v));
    f->has_deferred_open |= level != KAP_LEVEL_OK && kap_nflog_is_open(m->entry) && kap_absence_defers_row(&v);
    kap_reconcile_done(&v);
    f->roles[i] = role;
    f->counts[role]++;
    /* An acknowledged alert causes a message only if the destination may have lost it since it was listed. */
    const bool may_be_lost = kap_nflog_is_open(m->entry) && kap_nflog_is_uncertain(m->entry);
    f->has_news |= role == ACKNOWLEDGED ? m->entry->is_due_again || may_be_lost
                                        : (role == FIRING || role == ENDED) && kap_group_member_has_news(m);
    f->may_be_closed |= f->is_pinned && role == ENDED && m->entry->is_due_again;
    /* The service still has an acknowledgement that has ended here, until a message has replaced the incident. */
    f->is_acknowledged |= m->entry->incident == KAP_INCIDENT_ACKNOWLEDGED ||
                          (m->entry->incident == KAP_INCIDENT_STALE && m->entry->is_due_again);
    f->has_withheld_open |= (role == WITHHELD || role == ACKNOWLEDGED) &&
                            (f->is_pinned ? may_be_open_there(m->entry)
                                          : kap_nflog_is_open(m->entry) && !kap_nflog_is_uncertain(m->entry));
    f->previous = KAP_MAX(f->previous, sent);
    if (role == FIRING || role == ACKNOWLEDGED)
        f->level = KAP_MAX(f->level, level);
    else if (role == WITHHELD && f->is_pinned)
        f->level = KAP_MAX(f->level, sent);
}

/* Returns whether a message has to be sent. Without firing alerts, a message would close the incident of a pinned
 * destination, so it waits for withheld alerts that are open there. */
static bool needs_message(const struct flush *f, bool repeats)
{
    if (f->counts[FIRING])
        return f->has_news || f->counts[BRIEF] || (repeats && f->may_repeat);
    if (f->is_pinned)
        return f->has_news && !f->has_withheld_open;
    return f->has_news || (f->counts[BRIEF] && f->has_withheld_open);
}

/* --- The message --- */

static size_t count_open_alerts(const struct flush *f)
{
    return f->counts[FIRING] + f->counts[ACKNOWLEDGED];
}

/* Returns an event with the row's present and previous level. The caller owns it. */
static struct kap_event *read_event(struct kap_topics *ts, const struct kap_active_alert *o)
{
    struct kap_event *ev = kap_row_decode_event(o, kap_row_get_representative(ts, o));
    ev->level = o->level;
    ev->previous = o->previous;
    return ev;
}

/* Stores the members that the message lists in `ret`, those with news first, and returns their number. */
static size_t list_members(const struct flush *f, struct kap_slot_member *ret)
{
    size_t n = 0;
    for (int pass = 0; pass < 2; pass++)
        for (size_t i = 0; i < f->g->n; i++)
            if (f->roles[i] != WITHHELD && f->roles[i] != SKIPPED &&
                kap_group_member_has_news(&f->g->members[i]) == (pass == 0))
                ret[n++] = f->g->members[i];
    return n;
}

/* Returns the group event for as many of the `n` listed members as fit. The caller owns it. */
static struct kap_event *make_event(const struct flush *f, const struct kap_slot_member *listed, size_t n)
{
    const struct kap_due_group *g = f->g;
    struct kap_event *ev = read_event(g->ts, listed[0].alert);
    struct kap_group_builder b = kap_group_begin_event(
        g->name, g->h ? kap_group_select_labels(g->h, ev) : kap_tags_ref(kap_tags_empty), n);
    kap_event_unref(ev);
    for (size_t i = 0; i < n && kap_group_has_space(&b); i++) {
        ev = read_event(g->ts, listed[i].alert);
        kap_group_add_alert(&b, ev, listed[i].alert->open_ns);
        kap_event_unref(ev);
    }
    b.ev->time_ns = g->due_ns;
    b.ev->level = count_open_alerts(f) ? f->level : KAP_LEVEL_OK;
    b.ev->previous = b.ev->level_before = f->previous;
    return kap_group_finish_event(&b, count_open_alerts(f), n - b.ev->nrows);
}

/* Returns why the message is sent, in the words of Alertmanager. */
static const char *find_reason(const struct flush *f)
{
    if (!count_open_alerts(f))
        return "all alerts resolved";
    for (size_t i = 0; i < f->g->n; i++)
        if (f->roles[i] == FIRING && kap_group_member_has_news(&f->g->members[i]))
            return f->previous == KAP_LEVEL_OK ? "first notification" : "new alerts added";
    return f->counts[ENDED] || f->counts[BRIEF] ? "some alerts resolved" : "repeat interval elapsed";
}

static void add_reason(const struct flush *f, struct kap_event *ev)
{
    struct kap_field *fields = KAP_ARENA_ARRAY(ev->arena, struct kap_field, ev->nfields + 1);
    memcpy(fields, ev->fields, ev->nfields * sizeof *fields);
    fields[ev->nfields++] = (struct kap_field){ kap_sym_c(KAP_GROUP_REASON), kap_value_s(kap_str(find_reason(f))) };
    ev->fields = fields;
}

/* Records that the member is listed in the queued message `ev`. */
static void record_sent(const struct kap_due_group *g, const struct kap_slot_member *m, const struct kap_event *ev)
{
    const struct kap_reconcile v = { .ts = g->ts, .alert = m->alert, .now_ns = g->now_ns };
    kap_due_record_request(&v, m->entry, g->h, m->alert->level, kap_notification_tag(ev->time_ns, ev->level, ev->nth));
    kap_effects_add_change(g->ts, g->effects, m->alert);
}

/* Queues the message. The changed rows are logged before it, so a new leader that has these but not the message regards
 * the message as lost, and sends it again. */
static void send_group_message(const struct flush *f)
{
    const struct kap_due_group *g = f->g;
    KAP_AUTO_BUF struct kap_buf handler = { 0 };
    KAP_AUTO_FREE struct kap_slot_member *listed = KAP_ARRAY(struct kap_slot_member, g->n);
    struct kap_event *ev = make_event(f, listed, list_members(f, listed));
    add_reason(f, ev);
    for (size_t i = 0; i < ev->nrows; i++) {
        if (f->is_acknowledged)
            kap_nflog_set_incident(listed[i].entry, KAP_INCIDENT_STALE);
        record_sent(g, &listed[i], ev);
    }
    if (g->h)
        kap_buf_add(&handler, g->h->id);
    else
        kap_alert_table_add_former(g->ts, listed[0].entry, &handler);
    kap_effects_add_notification(g->effects, ev, kap_buf_str(&handler), NULL);
}

/* Updates the members that no message lists. Ended ones count as up to date. A withheld alert becomes uncertain if a
 * message omits it and the destination is not pinned, or if its incident may be closed. So it has news later. */
static void update_unlisted(const struct flush *f, bool sends)
{
    for (size_t i = 0; i < f->g->n; i++) {
        const struct kap_slot_member *m = &f->g->members[i];
        const enum role role = f->roles[i];
        if (role == SKIPPED || (!sends && (role == ENDED || role == BRIEF)))
            kap_nflog_note_skipped(m->entry, m->alert->level);
        else if ((sends ? !f->is_pinned : f->may_be_closed) && role == WITHHELD && kap_nflog_is_open(m->entry) &&
                 !kap_nflog_is_uncertain(m->entry))
            kap_nflog_make_due_again(m->entry);
        else if (sends && role == WITHHELD && m->entry->incident != KAP_INCIDENT_PAGING && f->is_pinned)
            kap_nflog_note_new_incident(m->entry);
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
    if (!f.is_pinned && !count_open_alerts(&f) && f.has_deferred_open)
        return false; /* The message would resolve the group, so the recoveries wait for the next one. */
    const bool sends = needs_message(&f, repeats);
    update_unlisted(&f, sends);
    if (sends)
        send_group_message(&f);
    return sends;
}
