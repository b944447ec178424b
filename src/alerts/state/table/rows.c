/* Keeps the active alerts in the alert table: adds them to its indexes, removes them, and frees those that have ended.
 * An active alert (active_alert.h) is the extra state of a row that is open or recent. When it is OK and has nothing
 * due, it enters the list of *ended* alerts, and is freed an hour after its recovery. table_internal.h describes the
 * functions, which run with the lock of the topics held. */
#include "alerts/state/table/table_internal.h"

#include "alerts/state/escalation/brief_alerts.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/lifecycle/posted.h"
#include "alerts/state/table/encoding.h"
#include "alerts/state/table/slots.h"
#include "base/logging/invariant.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

void kap_alert_table_init(struct kap_topics *ts)
{
    struct kap_alert_table *table = &ts->table;
    struct kap_map **const maps[] = { &table->tasks, &table->steps, &table->former_destinations,
                                      &table->inhibitor_counts };
    for (size_t i = 0; i < KAP_COUNT(maps); i++)
        *maps[i] = kap_map_new();
    table->inhibitions = kap_map_new();
    table->heartbeats = kap_map_new();
    kap_alert_table_timers_init(ts);
    kap_groups_init(ts);
}

void kap_alert_table_free(struct kap_topics *ts)
{
    struct kap_alert_table *table = &ts->table;
    void *v;
    kap_brief_alerts_drop_pages(ts);
    kap_tasks_forget_all(ts);
    kap_inhibitions_free_all(ts);
    kap_heartbeats_free_all(ts);
    kap_posted_forget_closes(ts);
    kap_escalation_forget_steps(ts);
    for (size_t i = 0; kap_map_next(table->former_destinations, &i, NULL, &v);) {
        kap_handler_unref(((struct kap_former_destination *)v)->handler);
        kap_free(v);
    }
    struct kap_map *const maps[] = { table->tasks, table->steps, table->former_destinations, table->inhibitor_counts };
    for (size_t i = 0; i < KAP_COUNT(maps); i++)
        kap_map_free(maps[i]);
    kap_table_done(&table->by_alert);
    kap_table_done(&table->by_source);
    kap_table_done(&table->pinned);
    kap_table_done(&table->by_storm);
    kap_table_done(&table->by_name);
    kap_heap_done(&table->timers);
    kap_groups_forget_all(ts);
    kap_map_free(table->groups);
    kap_heap_done(&table->group_timers);
    kap_free(table->inhibits);
    kap_listed_alerts_unref(table->listed);
    kap_buf_done(&table->before);
    kap_buf_done(&table->after);
}

struct kap_active_alert *kap_row_find(struct kap_topics *ts, struct kap_str topic, struct kap_str id)
{
    const struct kap_topic *t = kap_topics_find(ts, topic);
    const struct kap_state *st = t ? kap_state_find(t, id) : NULL;
    return st ? st->active_alert : NULL;
}

struct kap_row_name kap_row_get_name(const struct kap_active_alert *o)
{
    return (struct kap_row_name){ kap_sym_str(o->topic->name), kap_state_id(o->state) };
}

/* --- The index by task and event ID --- */

static uint64_t hash_task_and_id(struct kap_str task, struct kap_str id)
{
    return mix_hash(kap_str_hash(task), kap_str_hash(id));
}

struct kap_active_alert *kap_row_next_of_task(const struct kap_topics *ts, struct kap_str task, struct kap_str id,
                                              size_t *at)
{
    const uint64_t hash = hash_task_and_id(task, id);
    struct kap_active_alert *o;
    while ((o = kap_table_match(&ts->table.by_alert, hash, at)))
        if (o->alert_hash == hash && kap_str_eq(kap_state_id(o->state), id))
            return o;
    return NULL;
}

/* Returns whether two rows with the same task and event ID come from the same alert node. A node's number may differ
 * between runs, so the hash of its id() and topic() also counts. Events of `aggregate` have no task, and are
 * distinguished by their topic, unless one row was published. */
static bool is_same_alert(const struct kap_active_alert *a, const struct kap_active_alert *b)
{
    const struct kap_alert_rule x = kap_rule_read(a->rule), y = kap_rule_read(b->rule);
    if (x.task.n == 0 && !a->is_published && !b->is_published)
        return false;
    return kap_str_eq(x.node, y.node) ||
           (x.hashes.naming && x.hashes.naming == y.hashes.naming && !kap_str_eq(x.run, y.run));
}

struct kap_active_alert *kap_row_next_of_alert(const struct kap_topics *ts, const struct kap_active_alert *o,
                                               size_t *at)
{
    struct kap_active_alert *other;
    while ((other = kap_table_match(&ts->table.by_alert, o->alert_hash, at)))
        if (other == o || (other->alert_hash == o->alert_hash && is_same_alert(o, other)))
            return other;
    return NULL;
}

void kap_row_set_rule(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_sym *rule)
{
    if (o->rule == rule)
        return;
    const uint64_t hash = hash_task_and_id(kap_rule_read(rule).task, kap_state_id(o->state));
    o->rule = rule;
    if (hash == o->alert_hash)
        return;
    kap_table_remove(&ts->table.by_alert, o->alert_hash, o);
    kap_table_add(&ts->table.by_alert, o->alert_hash = hash, o);
}

const struct kap_sym *kap_row_get_other_topic(const struct kap_active_alert *o)
{
    const struct kap_alert_rule rule = kap_rule_read(o->rule);
    if (kap_topic_is_anonymous(kap_sym_str(o->topic->name)))
        return rule.topic.n ? kap_sym(rule.topic) : o->topic->named;
    if (rule.task.n == 0 || kap_str_is(rule.node, KAP_POSTED_RUN))
        return NULL;
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    kap_buf_addf(&name, "main:%.*s:%.*s", KAP_STR_ARG(rule.task), KAP_STR_ARG(rule.node));
    return kap_sym_find(kap_buf_str(&name)); /* If the topic exists, its name is interned. */
}

/* --- The open alerts, by name --- */

/* Returns the part of an event ID before its labels. */
static struct kap_str get_name(struct kap_str id)
{
    const char *brace = id.n ? memchr(id.p, '{', id.n) : NULL;
    return brace ? kap_strn(id.p, (size_t)(brace - id.p)) : id;
}

struct kap_active_alert *kap_row_find_first_of_name(const struct kap_topics *ts, struct kap_str id)
{
    const struct kap_str name = get_name(id);
    const uint64_t hash = kap_str_hash(name);
    struct kap_active_alert *o;
    for (size_t at = 0; (o = kap_table_match(&ts->table.by_name, hash, &at));)
        if (kap_str_eq(get_name(kap_state_id(o->state)), name))
            return o;
    return NULL;
}

static void add_to_open(struct kap_topics *ts, struct kap_active_alert *o)
{
    KAP_INVARIANT(!o->is_ended);
    ts->table.nopen++;
    const struct kap_str id = kap_state_id(o->state);
    struct kap_active_alert *first = kap_row_find_first_of_name(ts, id);
    o->prev_of_name = first;
    o->next_of_name = first ? first->next_of_name : NULL;
    if (o->next_of_name)
        o->next_of_name->prev_of_name = o;
    if (first)
        first->next_of_name = o;
    else
        kap_table_add(&ts->table.by_name, kap_str_hash(get_name(id)), o);
}

static void remove_from_open(struct kap_topics *ts, struct kap_active_alert *o, struct kap_str id)
{
    ts->table.nopen--;
    if (o->next_of_name)
        o->next_of_name->prev_of_name = o->prev_of_name;
    if (o->prev_of_name)
        o->prev_of_name->next_of_name = o->next_of_name;
    else if (o->next_of_name)
        kap_table_replace(&ts->table.by_name, kap_str_hash(get_name(id)), o, o->next_of_name);
    else
        kap_table_remove(&ts->table.by_name, kap_str_hash(get_name(id)), o);
    o->next_of_name = o->prev_of_name = NULL;
}

/* --- The list of ended alerts --- */

static void remove_from_ended(struct kap_alert_table *table, struct kap_active_alert *o)
{
    if (!o->is_ended)
        return;
    *(o->prev_ended ? &o->prev_ended->next_ended : &table->ended) = o->next_ended;
    *(o->next_ended ? &o->next_ended->prev_ended : &table->last_ended) = o->prev_ended;
    o->next_ended = o->prev_ended = NULL;
    o->is_ended = false;
    table->nended--;
}

/* Returns the wall-clock time at which an ended alert is freed. */
static int64_t get_expiry(const struct kap_active_alert *o)
{
    return o->timestamps.reached_ns[KAP_LEVEL_OK] + KAP_LISTED_ENDED_S * KAP_S;
}

/* Inserts the alert into the list of ended alerts, which is roughly ordered by expiry. Most belong at the end. One that
 * was replaced, or had something due, arrives after newer ones. It goes to its proper position if that is near the end,
 * so that all members free it at the same time. At the start, rows arrive in any order. One that is older than the
 * first goes to the front, so that it does not displace newer ones. */
static void add_to_ended(struct kap_alert_table *table, struct kap_active_alert *o)
{
    enum { SEARCH_MAX = 64 };
    struct kap_active_alert *before = table->ended && get_expiry(o) < get_expiry(table->ended) ? NULL
                                                                                               : table->last_ended;
    for (int i = 0; i < SEARCH_MAX && before && get_expiry(before) > get_expiry(o); i++)
        before = before->prev_ended;
    o->prev_ended = before;
    o->next_ended = before ? before->next_ended : table->ended;
    *(before ? &before->next_ended : &table->ended) = o;
    *(o->next_ended ? &o->next_ended->prev_ended : &table->last_ended) = o;
    o->is_ended = true;
    table->nended++;
}

int64_t kap_rows_get_next_expiry(const struct kap_topics *ts)
{
    return ts->table.ended ? KAP_MAX(get_expiry(ts->table.ended), ts->table.keeps_ended_until_ns) : INT64_MAX;
}

/* Each member does this by its own clock, without an entry in the replicated log. That is harmless: these alerts are OK
 * and have nothing due, so members differ only in when an ended alert leaves the list. */
void kap_rows_expire(struct kap_topics *ts, int64_t wall_ns)
{
    while (ts->table.nended > KAP_LISTED_ENDED || kap_rows_get_next_expiry(ts) <= wall_ns)
        kap_active_alert_free(kap_row_detach(ts, ts->table.ended->state));
}

/* --- Changes of a row --- */

/* Returns whether the row has an entry for a pinned destination, which is one that must get the recovery. */
static bool has_pinned_entry(const struct kap_active_alert *o)
{
    for (size_t i = 0; i < o->nflog_count; i++)
        if (o->nflog[i].destination.options)
            return true;
    return false;
}

void kap_row_note_change(struct kap_topics *ts, struct kap_active_alert *o)
{
    ts->table.revision++;
    kap_storm_index(ts, o, o->storm_key);
    if (!o->has_pinned && has_pinned_entry(o)) {
        kap_table_add(&ts->table.pinned, kap_str_hash(kap_state_id(o->state)), o);
        o->has_pinned = true;
    }
    for (size_t i = 0; i < o->nflog_count && o->has_pinned; i++)
        if (o->nflog[i].cause == KAP_CAUSE_FORMER_DESTINATION && kap_nflog_is_pending(&o->nflog[i]))
            kap_alert_table_add_former(ts, &o->nflog[i], NULL);
    if (o->has_pinned && ts->table.is_leader)
        kap_slots_wake_rows(ts, o);
    if (o->level != KAP_LEVEL_OK || kap_active_alert_has_due(o))
        remove_from_ended(&ts->table, o);
    else if (!o->is_ended)
        add_to_ended(&ts->table, o);
}

void kap_row_set_level(struct kap_topics *ts, struct kap_active_alert *o, enum kap_level level, int64_t time_ns,
                       int64_t wall_ns)
{
    if (o->level == KAP_LEVEL_OK && level != KAP_LEVEL_OK) {
        remove_from_ended(&ts->table, o);
        add_to_open(ts, o);
    } else if (o->level != KAP_LEVEL_OK && level == KAP_LEVEL_OK) {
        remove_from_open(ts, o, kap_state_id(o->state));
    }
    kap_active_alert_set_level(o, level, time_ns, wall_ns);
    kap_inhibitions_index_row(ts, o, NULL);
}

void kap_row_attach(struct kap_topics *ts, struct kap_topic *t, struct kap_state *st, struct kap_active_alert *o)
{
    o->topic = t;
    o->state = st;
    st->active_alert = o;
    o->alert_hash = hash_task_and_id(kap_rule_read(o->rule).task, kap_state_id(st));
    kap_table_add(&ts->table.by_alert, o->alert_hash, o);
    if (o->level != KAP_LEVEL_OK)
        add_to_open(ts, o);
    for (size_t i = 0; i < o->nsources; i++)
        kap_alert_source_index(ts, o, &o->sources[i]);
    kap_inhibitions_index_row(ts, o, NULL);
}

struct kap_active_alert *kap_row_detach(struct kap_topics *ts, struct kap_state *st)
{
    struct kap_active_alert *o = KAP_STEAL(st->active_alert);
    if (!o)
        return NULL;
    for (size_t i = 0; i < o->nsources; i++)
        kap_alert_source_unindex(ts, o, &o->sources[i]);
    kap_inhibitions_unindex_row(ts, o);
    if (o->has_pinned)
        kap_table_remove(&ts->table.pinned, kap_str_hash(kap_state_id(st)), o);
    kap_table_remove(&ts->table.by_alert, o->alert_hash, o);
    kap_storm_index(ts, o, 0);
    kap_row_cancel_timer(ts, o);
    remove_from_ended(&ts->table, o);
    if (o->level != KAP_LEVEL_OK)
        remove_from_open(ts, o, kap_state_id(st));
    ts->table.revision++;
    o->has_pinned = false;
    o->topic = NULL;
    o->state = NULL;
    return o;
}

struct kap_active_alert *kap_row_ensure_active_alert(struct kap_topics *ts, struct kap_topic *t, struct kap_state *st,
                                                     const struct kap_sym *rule)
{
    if (!st->active_alert) {
        struct kap_active_alert *o = kap_active_alert_new();
        o->rule = rule;
        kap_row_attach(ts, t, st, o);
    }
    return st->active_alert;
}

/* --- The events of a row --- */

struct kap_str kap_row_get_representative(struct kap_topics *ts, const struct kap_active_alert *o)
{
    for (size_t i = o->nsources; i-- > 0 && o->state->level != o->level;)
        if (o->sources[i].level == o->level && o->sources[i].event)
            return kap_strn(o->sources[i].event, o->sources[i].event_bytes);
    return kap_state_get_event(ts, o->topic, o->state);
}

/* The topic and the quiet flag are overwritten, because a converted row may have the event of another topic, or a
 * silenced one that is marked as quiet. */
struct kap_event *kap_row_decode_event(const struct kap_active_alert *o, struct kap_str bytes)
{
    struct kap_event *ev;
    if (kap_event_decode(bytes, &ev, NULL) != KAP_OK)
        ev = kap_event_new();
    ev->topic = kap_sym_str(o->topic->name);
    ev->id = kap_arena_str(ev->arena, kap_state_id(o->state));
    ev->rule = o->rule;
    ev->is_quiet = false;
    return ev;
}
