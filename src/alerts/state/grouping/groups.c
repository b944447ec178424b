/* Keeps the members and timers of the groups of handlers with the option `group`, which groups.h explains. Such a
 * handler is never sent a single event. Its alerts wait, as if they were muted,
 * until their group is due. That is `wait` after the group's oldest alert began, and then once in each `interval`.
 *
 * Groups are not stored. The address in such an entry is a hash of the handler, its destination and the group's labels.
 * So a *group* is the rows that have an entry with one address, and its times follow from these rows. Only the leader
 * has an index of the groups, which it fills as it reconciles the rows. The index names members by event ID, and drops
 * those that have left when their group is next due.
 *
 * If an alert gets another address, its entry moves to that group. An entry of a pinned destination, such as PagerDuty,
 * also stays in the old group, and keeps that incident open until the alert ends. */
#include "alerts/state/grouping/groups.h"

#include "alerts/notify/destination.h"
#include "alerts/state/events/identity.h"
#include "alerts/state/lifecycle/absence.h"
#include "alerts/state/table/encoding.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <assert.h>

/* Interval of a group whose handler was removed while its incident is still open, and the time that a rename takes. */
#define FORMER_INTERVAL_NS KAP_S
/* A group's acknowledgements are checked this long after a member has changed, so many changes cause one check. */
#define ACK_CHECK_NS KAP_S

/* A group in the leader's index. */
struct group {
    struct kap_group_key key;
    /* Set of the event IDs of the members. */
    struct kap_map *ids;
    int64_t wait_ns, interval_ns;
    /* Wall-clock time at which the group is next due, or 0 if that must be computed from the members. */
    int64_t due_ns;
    /* Wall-clock time at which the members' acknowledgements are checked, or INT64_MAX if that is not needed. */
    int64_t ack_check_ns;
    /* Position in the heap of group timers. */
    size_t timer;
};

/* --- The group of an alert --- */

/* Returns whether the handler groups by this label. Grouping by all labels leaves out the severity of a task's alert,
 * because that changes with its level. */
static bool is_group_label(const struct kap_grouping *g, const struct kap_event *ev, const struct kap_sym *name)
{
    for (size_t i = 0; i < g->nby; i++)
        if (g->by[i] == name)
            return true;
    return g->by_all && (kap_event_has_labels(ev) || !kap_str_is(kap_sym_str(name), "severity"));
}

const struct kap_tags *kap_group_select_labels(const struct kap_handler *h, const struct kap_event *ev)
{
    const struct kap_tags *all = kap_event_copy_labels(ev);
    KAP_AUTO_FREE struct kap_tag *selected = KAP_ARRAY(struct kap_tag, all->n + 1);
    size_t n = 0;
    for (uint32_t i = 0; i < all->n; i++)
        if (is_group_label(&h->rules.group, ev, all->v[i].key))
            selected[n++] = all->v[i];
    const struct kap_tags *ret = kap_tags_new(selected, n);
    kap_tags_unref(all);
    return ret;
}

/* Returns the address that the event's labels select if the handler's ID is `handler_id`. */
static uint64_t hash_group(const struct kap_handler *h, struct kap_str handler_id, const struct kap_event *ev)
{
    const struct kap_tags *labels = kap_group_select_labels(h, ev);
    uint64_t hash = mix_hash(mix_hash(h->destination.address, kap_str_hash(ev->topic)), kap_str_hash(handler_id));
    for (uint32_t i = 0; i < labels->n; i++)
        hash = mix_hash(mix_hash(hash, kap_str_hash(kap_sym_str(labels->v[i].key))), kap_str_hash(labels->v[i].val));
    kap_tags_unref(labels);
    return hash;
}

/* Returns whether the alert needs an incident of its own. A paging service pages only for the first alert of an
 * incident, and alerts without a rule are unrelated although they share an `alertname`. */
static bool needs_own_incident(const struct kap_handler *h, const struct kap_event *ev)
{
    return h->destination.options && kap_identity_is_named_after_route(ev) &&
           is_group_label(&h->rules.group, ev, kap_sym_c("alertname"));
}

static uint64_t find_address(const struct kap_handler *h, struct kap_str handler_id, const struct kap_event *ev)
{
    const uint64_t address = hash_group(h, handler_id, ev);
    return needs_own_incident(h, ev) ? mix_hash(address, kap_str_hash(ev->id)) : address;
}

uint64_t kap_group_find_address(const struct kap_handler *h, const struct kap_event *ev)
{
    return find_address(h, h->id, ev);
}

struct kap_str kap_group_write_id(uint64_t address, char out[KAP_GROUP_ID_BYTES])
{
    snprintf(out, KAP_GROUP_ID_BYTES, KAP_GROUP_ID_PREFIX "%016llx", (unsigned long long)address);
    return kap_str(out);
}

static struct kap_handler *find_grouping_handler(const struct kap_topic *t, const struct kap_sym *id)
{
    struct kap_handler *h = kap_topic_find_handler(t, id);
    return h && kap_handler_has_groups(h) ? h : NULL;
}

bool kap_nflog_is_grouped(const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    if (r->destination.options)
        return kap_destination_has_groups(r->destination.options);
    return find_grouping_handler(o->topic, r->handler) != NULL;
}

void kap_groups_explain_wait(const struct kap_handler *h, const struct kap_event *ev, struct kap_buf *out)
{
    const struct kap_tags *labels = kap_group_select_labels(h, ev);
    kap_buf_adds(out, "it waits for the next message of the group ");
    kap_group_write_labels(labels, out);
    kap_buf_adds(out, ": wait ");
    kap_duration_format_influx(out, h->rules.group.wait_ns);
    kap_buf_adds(out, ", interval ");
    kap_duration_format_influx(out, h->rules.group.interval_ns);
    kap_tags_unref(labels);
}

/* --- The leader's index of groups --- */

static int64_t get_wake_time(const struct group *g)
{
    return KAP_MIN(g->due_ns, g->ack_check_ns);
}

static int compare_times(const void *a, const void *b)
{
    const int64_t x_ns = get_wake_time(a), y_ns = get_wake_time(b);
    return x_ns < y_ns ? -1 : x_ns > y_ns;
}

static void note_position(void *item, size_t index)
{
    ((struct group *)item)->timer = index;
}

void kap_groups_init(struct kap_topics *ts)
{
    ts->table.groups = kap_map_new();
    kap_heap_init(&ts->table.group_timers, compare_times, note_position);
}

static struct kap_str get_key_bytes(const struct kap_group_key *key)
{
    return kap_strn((const char *)key, sizeof *key);
}

static void drop_group(struct kap_topics *ts, struct group *g)
{
    (void)kap_heap_remove(&ts->table.group_timers, g->timer);
    (void)kap_map_del(ts->table.groups, get_key_bytes(&g->key));
    kap_map_free(g->ids);
    kap_free(g);
}

void kap_groups_forget_all(struct kap_topics *ts)
{
    struct group *g;
    while ((g = kap_heap_peek(&ts->table.group_timers)))
        drop_group(ts, g);
}

static void set_timers(struct kap_topics *ts, struct group *g, int64_t due_ns, int64_t ack_check_ns)
{
    (void)kap_heap_remove(&ts->table.group_timers, g->timer);
    g->due_ns = due_ns;
    g->ack_check_ns = ack_check_ns;
    kap_heap_push(&ts->table.group_timers, g);
}

int64_t kap_groups_get_deadline(const struct kap_topics *ts)
{
    const struct group *g = kap_heap_peek(&ts->table.group_timers);
    return g ? get_wake_time(g) : INT64_MAX;
}

/* Returns whether the row still belongs to its group, because it is open or its recovery was not sent yet. */
static bool is_member(const struct kap_slot_member *m)
{
    return m->alert->level != KAP_LEVEL_OK || kap_group_member_has_news(m);
}

/* Adds the member to its group in the index, and creates the group if necessary. `h` is NULL if the handler was
 * removed. */
static void index_member(struct kap_topics *ts, const struct kap_slot_member *m, const struct kap_handler *h)
{
    const struct kap_group_key key = { m->alert->topic->name, m->entry->handler, m->entry->destination.address };
    const int64_t wait_ns = h ? h->rules.group.wait_ns : 0;
    const int64_t interval_ns = h ? h->rules.group.interval_ns : FORMER_INTERVAL_NS;
    struct group *g = kap_map_get(ts->table.groups, get_key_bytes(&key));
    if (!g) {
        g = KAP_NEW(struct group);
        *g = (struct group){ .key = key, .ids = kap_map_new(), .ack_check_ns = INT64_MAX };
        (void)kap_map_put(ts->table.groups, get_key_bytes(&key), g);
        kap_heap_push(&ts->table.group_timers, g);
    } else if (g->wait_ns != wait_ns || g->interval_ns != interval_ns) {
        set_timers(ts, g, 0, g->ack_check_ns);
    }
    g->wait_ns = wait_ns;
    g->interval_ns = interval_ns;
    (void)kap_map_put(g->ids, kap_state_id(m->alert->state), g);
    if (h && kap_handler_takes_acknowledgements(h) && kap_nflog_may_be_open(m->entry) && g->ack_check_ns == INT64_MAX)
        set_timers(ts, g, g->due_ns, kap_clock_wall(ts->opts.clock) + ACK_CHECK_NS);
}

/* --- Rows --- */

/* Returns whether the row is in any group of the handler. */
static bool has_group_entry(const struct kap_active_alert *o, const struct kap_handler *h)
{
    for (size_t i = 0; i < o->nflog_count; i++)
        if (o->nflog[i].handler == h->name && kap_nflog_is_grouped(o, &o->nflog[i]))
            return true;
    return false;
}

bool kap_groups_may_have_news(const struct kap_new_event *e, const struct kap_handler *h)
{
    const struct kap_active_alert *o = e->row.alert;
    return o->level != e->level_before || (o->level != KAP_LEVEL_OK && !has_group_entry(o, h));
}

/* Each side may have resolved the group while the other had an open alert in it. So what only the other side has
 * listed is listed again, and a recovery causes a further message if the group has open alerts. */
void kap_groups_note_merge(struct kap_topics *ts, struct kap_active_alert *o, bool have_we_sent)
{
    for (size_t i = 0; o && i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (!r->queued_ns || !kap_nflog_is_grouped(o, r))
            continue;
        if (r->destination.options ||
            (o->level != KAP_LEVEL_OK && (!have_we_sent || r->requested_level == KAP_LEVEL_OK)))
            kap_nflog_make_due_again(r);
        else if (o->level == KAP_LEVEL_OK)
            r->queued_ns = 0;
        kap_row_note_change(ts, o);
    }
}

/* Removes the row's entries in the handler's other groups, except pinned ones. Returns the bits of the levels at which
 * they may have left the alert open. */
static unsigned leave_other_groups(struct kap_active_alert *o, const struct kap_handler *h, uint64_t address)
{
    unsigned sent = 0;
    for (size_t i = o->nflog_count; i-- > 0;) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (r->handler != h->name || r->destination.options || r->destination.address == address)
            continue;
        if (kap_nflog_may_be_open(r) && !h->destination.options)
            sent |= kap_nflog_get_open_levels(r) | 1U << r->requested_level;
        kap_nflog_remove(o, r);
    }
    return sent;
}

/* Returns a shallow copy of the event whose labels select the row's group. A recovery belongs to the group of the row's
 * previous level. */
static struct kap_event borrow_event(struct kap_reconcile *v)
{
    struct kap_event ev = kap_event_borrow(kap_reconcile_get_representative(v));
    ev.previous = v->alert->previous;
    return ev;
}

/* Lets a renamed handler continue with the entry that it had under its former ID. Pinned entries are not adopted, so
 * their incidents end as at any former destination. */
static void adopt_renamed_entry(struct kap_reconcile *v, const struct kap_handler *h)
{
    for (size_t i = 0; i < v->alert->nflog_count && !h->destination.options; i++) {
        struct kap_nflog_entry *old = &v->alert->nflog[i];
        if (old->destination.options || kap_topic_find_handler(v->alert->topic, old->handler))
            continue;
        const struct kap_event ev = borrow_event(v);
        if (hash_group(h, kap_sym_str(old->handler), &ev) != old->destination.address)
            continue;
        const uint64_t address = kap_group_find_address(h, &ev);
        struct kap_nflog_entry *own = kap_nflog_find(v->alert, h->name, address);
        old->handler = h->name;
        old->destination.address = address;
        kap_nflog_note_lost_request(old); /* The result of a pending message will arrive under the former ID. */
        if (own)
            kap_nflog_remove(v->alert, own->queued_ns ? old : own);
        return;
    }
}

/* Returns whether the entry is open under another handler ID, and has the same pinned destination as the handler. */
static bool is_twin_entry(const struct kap_nflog_entry *r, const struct kap_handler *h)
{
    return h && h->destination.options && r->destination.options == h->destination.options && r->handler != h->name &&
           kap_nflog_is_open(r);
}

/* The incident that a renamed handler has opened gets only its recovery. So a higher level, a reminder or an uncertain
 * delivery needs a new incident. */
bool kap_groups_has_former_incident(struct kap_reconcile *v, const struct kap_handler *h)
{
    const struct kap_active_alert *o = v->alert;
    for (const struct kap_nflog_entry *r = o->nflog; r < o->nflog + o->nflog_count; r++) {
        if (!is_twin_entry(r, h) || kap_topic_find_handler(o->topic, r->handler) || r->confirmed_level < o->level ||
            kap_nflog_is_uncertain(r) || r->incident != KAP_INCIDENT_PAGING ||
            (h->rules.repeat_ns && v->now_ns - r->queued_ns >= h->rules.repeat_ns))
            continue;
        if (find_address(h, kap_sym_str(r->handler), kap_reconcile_get_representative(v)) == r->destination.address)
            return true;
    }
    return false;
}

static bool has_entry_without_handler(const struct kap_active_alert *o)
{
    for (size_t i = 0; i < o->nflog_count; i++)
        if (!o->nflog[i].destination.options && !kap_topic_find_handler(o->topic, o->nflog[i].handler))
            return true;
    return false;
}

/* Returns the address of the group that the row joins. An alert that needs an incident of its own stays in a shared one
 * in which it is open already, because a new incident would page again for it. */
static uint64_t choose_group(const struct kap_active_alert *o, const struct kap_handler *h, const struct kap_event *ev)
{
    const struct kap_nflog_entry *shared = needs_own_incident(h, ev)
                                               ? kap_nflog_find(o, h->name, hash_group(h, h->id, ev))
                                               : NULL;
    return shared && kap_nflog_is_open(shared) ? shared->destination.address : kap_group_find_address(h, ev);
}

/* Gives the row an entry in the handler's group for its labels, if the handler matches it or was sent it in another
 * group. */
static void join_group(struct kap_reconcile *v, struct kap_handler *h)
{
    struct kap_active_alert *o = v->alert;
    const bool is_open = o->level != KAP_LEVEL_OK;
    const struct kap_event *sent_event = is_open && !h->disabled ? kap_reconcile_get_representative(v) : NULL;
    /* The tags are compared first, because a topic may have a thousand handlers, each for another value. */
    const bool matches = sent_event && !kap_match_excludes_tags(h->match, sent_event) &&
                         !sent_event->is_internal_only && kap_due_matches(v, h, KAP_LEVEL_OK);
    if (!matches && !has_group_entry(o, h))
        return;
    const struct kap_event ev = borrow_event(v);
    const struct kap_destination to = { choose_group(o, h, &ev), h->destination.options };
    const unsigned sent = leave_other_groups(o, h, to.address);
    struct kap_nflog_entry *r = kap_nflog_find(o, h->name, to.address);
    if (r)
        r->destination = to;
    else if (matches || sent)
        kap_nflog_note_possible_levels(kap_nflog_add(o, h->name, to), sent);
}

void kap_groups_reconcile_row(struct kap_reconcile *v)
{
    struct kap_active_alert *o = v->alert;
    struct kap_handler *h;
    const bool may_be_renamed = has_entry_without_handler(o);
    for (size_t i = 0; (h = kap_topic_handler_at(o->topic, i)); i++) {
        if (!kap_handler_has_groups(h))
            continue;
        if (may_be_renamed)
            adopt_renamed_entry(v, h);
        join_group(v, h);
    }
    for (size_t i = 0; i < o->nflog_count; i++) {
        const struct kap_slot_member m = { o, &o->nflog[i] };
        if (!kap_nflog_is_grouped(o, m.entry) || !is_member(&m))
            continue;
        h = find_grouping_handler(o->topic, m.entry->handler);
        index_member(v->ts, &m, h);
        /* An incident without a handler is sent no acknowledgement, so its person will answer at the service too. */
        if (!h && m.entry->incident == KAP_INCIDENT_PAGING && kap_reconcile_get_mutes(v) & KAP_MUTED_ACKNOWLEDGED)
            kap_nflog_set_incident(m.entry, KAP_INCIDENT_STALE);
    }
}

void kap_groups_index_open_incidents(struct kap_reconcile *v)
{
    struct kap_active_alert *o = v->alert;
    for (size_t i = 0; i < o->nflog_count && o->level != KAP_LEVEL_OK; i++) {
        const struct kap_slot_member m = { o, &o->nflog[i] };
        if (kap_nflog_is_open(m.entry) && kap_nflog_is_grouped(o, m.entry))
            index_member(v->ts, &m, find_grouping_handler(o->topic, m.entry->handler));
    }
}

/* --- Groups that are due --- */

/* Sets the members and the handler in `*ret`, whose array must have space for all IDs of the group. IDs that are no
 * longer members are removed from the index. */
static void collect_members(struct group *g, struct kap_due_group *ret)
{
    const struct kap_topic *t = kap_topics_find(ret->ts, kap_sym_str(g->key.topic));
    struct kap_handler *h = t ? find_grouping_handler(t, g->key.handler) : NULL;
    struct kap_str id;
    ret->n = 0;
    for (size_t at = 0; kap_map_next(g->ids, &at, &id, NULL);) {
        const struct kap_state *st = t ? kap_state_find(t, id) : NULL;
        struct kap_slot_member m = { .alert = st ? st->active_alert : NULL };
        m.entry = m.alert ? kap_nflog_find(m.alert, g->key.handler, g->key.address) : NULL;
        if (!m.entry || !is_member(&m) || !kap_nflog_is_grouped(m.alert, m.entry)) {
            (void)kap_map_del(g->ids, id);
            continue;
        }
        ret->members[ret->n++] = m;
        if (h && (!m.entry->destination.options || m.entry->destination.options == h->destination.options))
            ret->h = h;
    }
}

/* Returns the first of the times `first_ns` + k * `interval_ns`, with k from 0, that is not before `from_ns`. */
static int64_t find_tick(int64_t first_ns, int64_t interval_ns, int64_t from_ns)
{
    return first_ns + (KAP_MAX(from_ns - first_ns, 0) + interval_ns - 1) / interval_ns * interval_ns;
}

/* Computes from the members when the group is due. The result is in the past if a message was due while there was no
 * leader. */
static int64_t compute_due_time(const struct group *g, const struct kap_due_group *due)
{
    int64_t began_ns = due->now_ns, news_ns = began_ns, sent_ns = 0, earliest_ns = 0;
    for (const struct kap_slot_member *m = due->members; m < due->members + due->n; m++) {
        began_ns = KAP_MIN(began_ns, m->alert->timestamps.began_ns);
        /* The message of an uncertain entry may have been lost, but not if it was refused. */
        if (!kap_nflog_is_uncertain(m->entry) || m->entry->result == KAP_RESULT_REFUSED)
            sent_ns = KAP_MAX(sent_ns, m->entry->queued_ns);
        if (kap_group_member_has_news(m))
            news_ns = KAP_MIN(news_ns, kap_alert_timestamps_latest(&m->alert->timestamps));
        for (size_t i = 0; i < m->alert->nflog_count; i++)
            if (is_twin_entry(&m->alert->nflog[i], due->h)) /* A renamed handler has both IDs for a moment. */
                earliest_ns = due->now_ns + FORMER_INTERVAL_NS;
    }
    if (sent_ns && due->h && due->h->rules.repeat_ns && news_ns - sent_ns > due->h->rules.repeat_ns)
        news_ns = sent_ns + due->h->rules.repeat_ns;
    return sent_ns ? find_tick(sent_ns + g->interval_ns, g->interval_ns, news_ns)
                   : KAP_MAX(began_ns + g->wait_ns, earliest_ns);
}

/* Sends the group's message if one is needed, drops the members that have left by that, and returns when the group is
 * next due. */
static int64_t flush_group(struct group *g, struct kap_due_group *due)
{
    int64_t next_ns = find_tick(kap_group_flush(due) ? due->now_ns : due->due_ns, g->interval_ns, due->now_ns + 1);
    bool has_ended_member = false;
    for (const struct kap_slot_member *m = due->members; m < due->members + due->n; m++) {
        const struct kap_reconcile v = { .ts = due->ts, .alert = m->alert, .now_ns = due->now_ns };
        /* News that a message must not list yet (absence.h) does not wait for a further interval. */
        if (kap_group_member_has_news(m) && kap_absence_defers_row(&v))
            next_ns = KAP_MIN(next_ns, due->now_ns + KAP_S);
        has_ended_member |= m->alert->level == KAP_LEVEL_OK;
    }
    if (has_ended_member) /* Only such a member can have left. */
        collect_members(g, due);
    return next_ns;
}

/* Has the members reconciled whose message a merge or a change of the leader has lost. That shows when the group's
 * other messages have ended, whose results set the timers only of the alerts that they list. */
static void wake_lost_members(const struct kap_due_group *due)
{
    const struct kap_alert_table_driver *driver = &due->ts->opts.driver;
    if (!driver->has_pending || driver->has_pending(driver->ctx, due->name))
        return;
    for (const struct kap_slot_member *m = due->members; m < due->members + due->n; m++)
        if (kap_nflog_is_pending(m->entry) && m->entry->queued_ns <= due->ts->table.inherited_until_ns)
            kap_row_set_timer(due->ts, m->alert, 0);
}

size_t kap_groups_reconcile_first(struct kap_topics *ts, int64_t now_ns, struct kap_effects *effects)
{
    struct group *g = kap_heap_peek(&ts->table.group_timers);
    assert(g && get_wake_time(g) <= now_ns);
    const size_t n = kap_map_len(g->ids);
    KAP_AUTO_FREE struct kap_slot_member *members = KAP_ARRAY(struct kap_slot_member, n + 1);
    struct kap_due_group due = { .ts = ts, .effects = effects, .key = g->key, .members = members, .now_ns = now_ns };
    char id[KAP_GROUP_ID_BYTES];
    due.name = (struct kap_row_name){ kap_sym_str(g->key.topic), kap_group_write_id(g->key.address, id) };
    collect_members(g, &due);
    wake_lost_members(&due);
    kap_acknowledgement_prepare_group(&due);
    if (g->ack_check_ns != INT64_MAX) /* This comes first, because the flush drops the members that have ended. */
        set_timers(ts, g, g->due_ns, kap_acknowledgement_reconcile_group(&due) ? INT64_MAX : now_ns + ACK_CHECK_NS);
    int64_t next_ns = due.due_ns = g->due_ns ? g->due_ns : compute_due_time(g, &due);
    if (due.n && due.due_ns <= now_ns)
        next_ns = flush_group(g, &due);
    if (due.n)
        set_timers(ts, g, next_ns, g->ack_check_ns);
    else
        drop_group(ts, g);
    return n;
}
