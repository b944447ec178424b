/* Maintains the *sources* of a row of the alert table, which determine its level. A source is a group of an alert node
 * that is not OK, a *firing* of an alert that another program has posted, or the alert of a cell (forwarded.h). A row
 * usually has one source, and has several if they share the event ID. Its level is the highest of theirs, so it is OK
 * when the last source has recovered.
 *
 * table_internal.h describes the functions, which run with the lock of the topics held. */
#include "alerts/state/table/table_internal.h"

#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/absence.h"
#include "alerts/state/lifecycle/evaluators.h"
#include "alerts/state/lifecycle/forwarded.h"
#include "alerts/state/lifecycle/retirements.h"
#include "alerts/state/table/encoding.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

enum { RESOLVED_MAX = 16 }; /* Maximum number of resolved firings that a row remembers. */

/* The key is 0 for alerts that were imported from Kapacitor 1.5, which have neither a task nor a group. */
uint64_t kap_alert_source_make_key(struct kap_str task, struct kap_str group)
{
    return task.n || group.n ? mix_hash(kap_str_hash(task), kap_str_hash(group)) | 1 : 0;
}

/* A source with the same rule is preferred, and then one of a node with the same name. Otherwise a node continues its
 * group's source from another run, since its number may have changed. */
struct kap_alert_source *kap_alert_source_find(const struct kap_active_alert *o, const struct kap_sym *rule,
                                               uint64_t key)
{
    struct kap_alert_source *other = NULL;
    for (size_t i = 0; i < o->nsources; i++)
        if (o->sources[i].key == key && o->sources[i].rule == rule)
            return &o->sources[i];
    for (size_t i = 0; i < o->nsources; i++) {
        struct kap_alert_source *s = &o->sources[i];
        if (s->key != key && s->key != 0)
            continue;
        const struct kap_alert_rule was = kap_rule_read(s->rule), is = kap_rule_read(rule);
        if (kap_str_eq(was.node, is.node))
            return s;
        if (kap_str_is(was.node, KAP_FORWARDED_NODE) || kap_str_is(is.node, KAP_FORWARDED_NODE))
            continue; /* The top may have a task with the same name as one of its cells. */
        if (was.node.n == 0 || !kap_str_eq(was.run, is.run))
            other = s;
    }
    return other;
}

bool kap_alert_source_is_of_old_run(const struct kap_alert_source *s, const struct kap_sym *rule)
{
    const struct kap_alert_rule was = kap_rule_read(s->rule), is = kap_rule_read(rule);
    int64_t was_ns, is_ns;
    return was.hashes.naming == is.hashes.naming && kap_str_to_i64(was.run, &was_ns) &&
           kap_str_to_i64(is.run, &is_ns) && was_ns < is_ns;
}

void kap_alert_source_index(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s)
{
    if (s->expires_ns || !s->key)
        return;
    kap_tasks_note_rule(ts, s->rule);
    kap_table_add(&ts->table.by_source, s->key, o);
    kap_inhibitor_update_count(ts, s, true);
}

void kap_alert_source_unindex(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s)
{
    if (s->expires_ns || !s->key)
        return;
    kap_table_remove(&ts->table.by_source, s->key, o);
    kap_inhibitor_update_count(ts, s, false);
}

void kap_alert_source_drop(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s)
{
    kap_alert_source_unindex(ts, o, s);
    kap_alert_source_remove(o, s);
}

static size_t count_kept_events(const struct kap_active_alert *o)
{
    size_t n = 0;
    for (size_t i = 0; i < o->nsources; i++)
        n += o->sources[i].event != NULL;
    return n;
}

void kap_sources_prepare(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev)
{
    const struct kap_alert_source *own = o->nsources ? kap_alert_source_find(
                                                           o, ev->rule, kap_alert_source_make_key(ev->task, ev->group))
                                                     : NULL;
    for (size_t i = 0; i < o->nsources; i++) {
        struct kap_alert_source *s = &o->sources[i];
        if (!s->has_latest_event || s == own)
            continue;
        s->has_latest_event = false;
        if ((s->expires_ns && !kap_rule_is_forwarded(s->rule)) || count_kept_events(o) >= KAP_SOURCE_EVENTS_MAX)
            continue;
        const struct kap_str bytes = kap_state_get_event(ts, o->topic, o->state);
        s->event = memcpy(kap_alloc(bytes.n + 1), bytes.p, bytes.n);
        s->event_bytes = (uint32_t)bytes.n;
    }
}

void kap_alert_source_forget_event(struct kap_alert_source *s)
{
    kap_free(KAP_STEAL(s->event));
    s->event_bytes = 0;
}

/* Updates a new or existing source from its latest event, and indexes it again if its rule or key has changed. */
static void set_source(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s,
                       const struct kap_event *ev, uint64_t key)
{
    const bool is_same = s->rule == ev->rule && s->key == key;
    if (!is_same && s->rule)
        kap_alert_source_unindex(ts, o, s);
    kap_alert_source_forget_event(s);
    s->rule = ev->rule;
    s->key = key;
    s->level = ev->level;
    s->has_latest_event = true;
    s->time_ns = ev->time_ns;
    if (is_same)
        return;
    kap_inhibitor_set(s, ev);
    kap_alert_source_index(ts, o, s);
}

/* Returns the data time at which the event's alert left OK. */
static int64_t get_alert_start(const struct kap_event *ev)
{
    return ev->duration_ns > 0 && ev->time_ns > INT64_MIN + ev->duration_ns ? ev->time_ns - ev->duration_ns
                                                                            : ev->time_ns;
}

/* Returns the expiry of the firing that a posted event opens. An event from the other side of a partition may be past
 * its end, so its sender gets time to repeat the alert. */
static int64_t get_first_expiry(const struct kap_event *ev, int64_t wall_ns)
{
    if (ev->publish_count)
        return wall_ns + KAP_POSTED_LIFETIME_NS;
    if (kap_event_is_open_ended(ev))
        return KAP_NO_EXPIRY_NS;
    const int64_t ends_ns = kap_posted_event_get_end(ev, wall_ns + KAP_POSTED_LIFETIME_NS);
    return KAP_MAX(ends_ns, wall_ns + KAP_REPOST_GRACE_NS);
}

/* Applies a posted event to the sources. Such events open and close the row, or raise the level of an open-ended alert.
 * posted.c changes the firings in between. All former firings are dropped, except some recently resolved ones. The
 * firing that opens the row becomes its first source. */
static void apply_posted_event(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev,
                               int64_t wall_ns)
{
    const bool is_open_ended = kap_event_is_open_ended(ev);
    if (ev->level != KAP_LEVEL_OK && o->level != KAP_LEVEL_OK && o->nsources && !is_open_ended)
        return;
    for (size_t i = o->nsources, kept = 0; i-- > 0;)
        if (!kap_alert_source_is_of_task(&o->sources[i]) &&
            (!kap_alert_source_is_resolved(&o->sources[i], wall_ns) || ++kept > RESOLVED_MAX))
            kap_alert_source_drop(ts, o, &o->sources[i]);
    if (ev->level == KAP_LEVEL_OK)
        return;
    (void)kap_alert_source_add(o);
    memmove(o->sources + 1, o->sources, (o->nsources - 1) * sizeof *o->sources);
    o->sources[0] = (struct kap_alert_source){ .rule = ev->rule,
                                               .time_ns = is_open_ended ? 0 : get_alert_start(ev),
                                               .expires_ns = get_first_expiry(ev, wall_ns),
                                               .level = ev->level,
                                               .key = 1 };
}

/* Applies an alert node's event to the source of its group, which is added, updated or dropped. */
static void apply_group_event(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev)
{
    const uint64_t key = kap_alert_source_make_key(ev->task, ev->group);
    struct kap_alert_source *s = kap_alert_source_find(o, ev->rule, key);
    if (ev->level == KAP_LEVEL_OK) {
        if (s)
            kap_alert_source_drop(ts, o, s);
        return;
    }
    if (!s && o->nsources == KAP_SOURCES_MAX)
        kap_alert_source_drop(ts, o, o->sources);
    set_source(ts, o, s ? s : kap_alert_source_add(o), ev, key);
}

/* Applies a cell's event to the one source that stands for the cell's row (forwarded.h). A new source has the default
 * lifetime until the leader sets that of the post. */
static void apply_forwarded_event(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev,
                                  int64_t wall_ns)
{
    const uint64_t key = kap_alert_source_make_key(ev->task, ev->group);
    for (size_t i = o->nsources; i-- > 0;)
        if (o->sources[i].key != key && kap_rules_are_of_same_cell(o->sources[i].rule, ev->rule))
            kap_alert_source_drop(ts, o, &o->sources[i]);
    struct kap_alert_source *s = kap_alert_source_find_forwarded(o, ev);
    if (ev->level == KAP_LEVEL_OK) {
        if (s)
            kap_alert_source_drop(ts, o, s);
        return;
    }
    if (!s && o->nsources == KAP_SOURCES_MAX)
        kap_alert_source_drop(ts, o, o->sources);
    if (!s) {
        s = kap_alert_source_add(o);
        s->expires_ns = wall_ns + KAP_POSTED_LIFETIME_NS;
        s->status_s = (uint32_t)(wall_ns / KAP_S);
    }
    set_source(ts, o, s, ev, key);
}

static enum kap_level get_highest_level(const struct kap_active_alert *o)
{
    enum kap_level level = KAP_LEVEL_OK;
    for (size_t i = 0; i < o->nsources; i++)
        level = KAP_MAX(level, o->sources[i].level);
    return level;
}

void kap_sources_apply_event(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev,
                             int64_t wall_ns)
{
    kap_row_set_rule(ts, o, ev->rule);
    o->is_published = ev->publish_count > 0;
    o->has_category = ev->category.n > 0;
    if (kap_event_is_posted(ev))
        apply_posted_event(ts, o, ev, wall_ns);
    else if (kap_event_is_forwarded(ev))
        apply_forwarded_event(ts, o, ev, wall_ns);
    else
        apply_group_event(ts, o, ev);
    const enum kap_level level = get_highest_level(o);
    if (level == o->level) {
        kap_inhibitions_index_row(ts, o, ev);
        return;
    }
    if (o->level == KAP_LEVEL_OK)
        o->open_ns = get_alert_start(ev);
    kap_row_set_level(ts, o, level, ev->time_ns, wall_ns);
}

struct kap_event *kap_alert_source_decode_event(struct kap_topics *ts, const struct kap_active_alert *o,
                                                const struct kap_alert_source *s)
{
    if (!s->has_latest_event && !s->event)
        return NULL;
    struct kap_event *ev = kap_row_decode_event(o, s->event ? kap_strn(s->event, s->event_bytes)
                                                            : kap_state_get_event(ts, o->topic, o->state));
    ev->rule = s->rule;
    return ev;
}

void kap_alert_source_set_rule(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s,
                               const struct kap_sym *rule)
{
    kap_alert_source_unindex(ts, o, s);
    s->rule = rule;
    struct kap_event *ev = kap_alert_source_decode_event(ts, o, s);
    if (ev)
        kap_inhibitor_set(s, ev);
    kap_event_unref(ev);
    kap_alert_source_index(ts, o, s);
    if (s->has_latest_event)
        kap_row_set_rule(ts, o, rule);
    kap_inhibitions_index_row(ts, o, NULL);
}

/* --- Recoveries that the table raises instead of a node --- */

/* Turns a source's latest event into its recovery, and adds that to the effects, which take ownership of `ev`. The
 * recovery has the present time, so it gets a source hash of its own. Otherwise the replicated log would take the
 * node's later events for older ones. */
static void raise_recovery(const struct kap_active_alert *o, int64_t time_ns, struct kap_effects *effects,
                           struct kap_event *ev, const char *reason)
{
    const int64_t last_ns = ev->time_ns, open_ns = get_alert_start(ev);
    ev->previous = ev->level;
    ev->level = KAP_LEVEL_OK;
    ev->time_ns = KAP_MAX(time_ns, KAP_MIN(last_ns, INT64_MAX - 1) + 1);
    if (__builtin_sub_overflow(ev->time_ns, open_ns, &ev->duration_ns))
        ev->duration_ns = INT64_MAX;
    ev->sequence = ev->nth = 0;
    ev->is_forced = true;
    ev->recoverable &= strcmp(reason, KAP_MOVED_REASON) != 0;
    ev->is_quiet = !ev->recoverable && ev->task.n;
    ev->reports_all_changes = ev->is_replayed = false;
    if (*reason)
        ev->message = kap_str(kap_arena_printf(ev->arena, "%.*s: %s", KAP_STR_ARG(ev->id), reason));
    kap_event_hash_source(ev, ev->source);
    ev->source[1] ^= kap_event_is_posted(ev) ? 0 : KAP_EVENT_FORCED_END_BIT;
    kap_effects_add(effects, KAP_EFFECT_RAISE, kap_row_get_name(o))->ev = ev;
}

/* A recovery is raised for each ending source whose latest event was kept, so handlers that get every event get each of
 * them. Other sources are dropped without an event. If that leaves no open source, one is added back, so that a
 * recovery can close the row. */
void kap_sources_end_at(struct kap_topics *ts, struct kap_active_alert *o, int64_t time_ns, struct kap_effects *effects,
                        const char *(*reason)(void *ctx, const struct kap_alert_source *s), void *ctx)
{
    const char *dropped_reason = NULL; /* Reason of a source that was dropped without an event. */
    const enum kap_level level = o->level;
    for (size_t i = o->nsources; i-- > 0;) {
        const char *why = o->sources[i].has_latest_event || o->sources[i].event ? NULL : reason(ctx, &o->sources[i]);
        if (why)
            kap_alert_source_drop(ts, o, &o->sources[i]);
        dropped_reason = why ? why : dropped_reason;
    }
    if (dropped_reason && get_highest_level(o) == KAP_LEVEL_OK) {
        struct kap_event *ev = kap_row_decode_event(o, kap_state_get_event(ts, o->topic, o->state));
        ev->level = level;
        if (kap_event_is_posted(ev))
            *kap_alert_source_add(
                o) = (struct kap_alert_source){ .rule = o->rule, .key = 1, .expires_ns = 1, .level = level };
        else if (kap_event_is_forwarded(ev))
            apply_forwarded_event(ts, o, ev, kap_clock_wall(ts->opts.clock));
        else
            apply_group_event(ts, o, ev);
        kap_effects_add_change(ts, effects, o);
        raise_recovery(o, time_ns, effects, ev, dropped_reason);
        return;
    }
    if (dropped_reason && get_highest_level(o) != level)
        kap_row_set_level(ts, o, get_highest_level(o), o->state->time_ns, kap_clock_wall(ts->opts.clock));
    if (dropped_reason)
        kap_effects_add_change(ts, effects, o);
    for (size_t i = 0; i < o->nsources; i++) {
        const char *why = o->sources[i].has_latest_event || o->sources[i].event ? reason(ctx, &o->sources[i]) : NULL;
        if (why)
            raise_recovery(o, time_ns, effects, kap_alert_source_decode_event(ts, o, &o->sources[i]), why);
    }
}

void kap_sources_end(struct kap_topics *ts, struct kap_active_alert *o, struct kap_effects *effects,
                     const char *(*reason)(void *ctx, const struct kap_alert_source *s), void *ctx)
{
    kap_sources_end_at(ts, o, kap_clock_wall(ts->opts.clock), effects, reason, ctx);
}
