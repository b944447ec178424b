/* Read-only queries of the alert table, for alert nodes, internal handlers and the API. table.h describes them, and
 * table_internal.h defines the terms row, source and rule. Any thread may call the exported functions, which take the
 * lock of the topics themselves. */
#include "alerts/state/table/table_internal.h"

#include "alerts/notify/destination.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* This long after a silence was created, the table has the alert that it names, if that exists. */
#define SILENCE_SETTLE_NS KAP_MINUTE
/* This long after an alert began, any merge with the row of a joining member has corrected its start. */
#define MERGE_SETTLE_NS (10 * KAP_S)

/* --- The state with which a group of an alert node begins --- */

/* Where the stored state of a group was found. `state` is NULL if it was not found. */
struct found_state {
    const struct kap_topic *topic;
    const struct kap_state *state;
    /* The group's source. It is NULL if the group raised the row's latest event, but is OK or not known as a source. */
    const struct kap_alert_source *source;
};

/* Looks for the state of the group `who`, whose source has this key, in one topic. */
static struct found_state find_in_topic(struct kap_topics *ts, struct kap_str topic, const struct kap_alert_lookup *who,
                                        uint64_t key)
{
    const struct kap_topic *t = topic.n ? kap_topics_find(ts, topic) : NULL;
    const struct kap_state *st = t ? kap_state_find(t, who->id) : NULL;
    const struct kap_alert_source *s = st && st->active_alert ? kap_alert_source_find(st->active_alert, who->rule, key)
                                                              : NULL;
    if (s || (st && kap_encoded_event_is_of_group(kap_state_get_event(ts, t, st), who)))
        return (struct found_state){ t, st, s };
    return (struct found_state){ 0 };
}

/* Returns whether another alert node, which the task still has, has raised the source. Nodes without id() give a group
 * the same event ID, so only their names tell them apart. */
static bool is_of_other_node(const struct kap_alert_source *s, const struct kap_alert_lookup *who)
{
    const struct kap_alert_rule was = kap_rule_read(s->rule);
    if (!who->graph || kap_str_eq(was.node, kap_rule_read(who->rule).node))
        return false;
    for (size_t i = 0; i < who->graph->n; i++) {
        const struct kap_graph_node *node = who->graph->nodes[i];
        if (node->type->has_handlers && kap_str_is(was.node, node->name))
            return !was.hashes.naming || was.hashes.naming == kap_rule_compute_hashes(node).naming;
    }
    return false;
}

/* Looks for the group's open alert in the anonymous topic of another node. A node's number, and so its topic, changes
 * if another node is inserted above it. Rows of the present run do not count, as they really belong to other nodes. */
static struct found_state find_renumbered(struct kap_topics *ts, const struct kap_alert_lookup *who, uint64_t key)
{
    const struct kap_active_alert *o;
    for (size_t at = 0; (o = kap_row_next_of_task(ts, who->task, who->id, &at));) {
        const struct kap_alert_source *s = kap_alert_source_find(o, who->rule, key);
        if (s && kap_topic_is_anonymous(kap_sym_str(o->topic->name)) &&
            !kap_str_eq(kap_rule_read(s->rule).run, who->run) && !is_of_other_node(s, who))
            return (struct found_state){ o->topic, o->state, s };
    }
    return (struct found_state){ 0 };
}

/* Returns whether the node's state in its anonymous topic is left from before an edit, while its alert is open in
 * another topic. That happens if an edit gives the node an earlier number again, or gives it its handlers back. */
static bool is_left_over(struct kap_topics *ts, const struct kap_alert_lookup *who, struct found_state own,
                         struct found_state other)
{
    struct kap_str run;
    return !own.source && other.source && !is_of_other_node(other.source, who) &&
           kap_encoded_event_get_run(kap_state_get_event(ts, own.topic, own.state), &run) &&
           !kap_str_eq(run, who->run) && !kap_str_eq(run, kap_rule_read(other.source->rule).run);
}

/* Returns the level and times with which the group continues. They are those of its own source if it has one. */
static struct kap_event_state read_found_state(struct kap_topics *ts, struct found_state at, struct kap_str run)
{
    struct kap_event_state ret = kap_state_summarize(at.state, NULL);
    struct kap_str state_run;
    const struct kap_active_alert *o = at.state->active_alert;
    if (at.source) {
        ret.level = at.source->level;
        ret.time_ns = at.source->time_ns;
        ret.silent_since_s = at.source->status >= KAP_SOURCE_SILENT ? at.source->status_s : 0;
    }
    const struct kap_str encoded = kap_state_get_event(ts, at.topic, at.state);
    ret.is_of_run = kap_encoded_event_get_run(encoded, &state_run) && kap_str_eq(state_run, run);
    ret.raised_ns = (int64_t)kap_encoded_event_get_sequence(encoded);
    ret.end_count = at.state->end_count;
    if (ret.level == KAP_LEVEL_OK || !o)
        return ret;
    struct kap_event *ev = at.source ? kap_alert_source_decode_event(ts, o, at.source)
                                     : kap_row_decode_event(o, encoded);
    ret.duration_ns = ev ? ev->duration_ns : 0;
    ret.raised_ns = ev ? (int64_t)ev->sequence : 0;
    kap_event_unref(ev);
    return ret;
}

/* Returns whether the group has open rows that another node or run has raised. */
static bool has_earlier_rows(struct kap_topics *ts, const struct kap_alert_lookup *who, uint64_t key)
{
    const struct kap_active_alert *o;
    for (size_t at = 0; (o = kap_table_match(&ts->table.by_source, key, &at));) {
        const struct kap_alert_source *s = o->is_published ? NULL : kap_alert_source_find(o, who->rule, key);
        if (s && s->rule != who->rule)
            return true;
    }
    return false;
}

bool kap_topics_restore_group(struct kap_topics *ts, const struct kap_alert_lookup *who, struct kap_event_state *ret,
                              bool *ret_continues)
{
    kap_lock(&ts->lock);
    const uint64_t key = ts->table.nopen ? kap_alert_source_make_key(who->task, who->group) : 0;
    const struct found_state own = find_in_topic(ts, who->anonymous, who, key);
    struct found_state other = find_in_topic(ts, who->named, who, key);
    if (!other.state && key)
        other = find_renumbered(ts, who, key);
    const bool is_own = own.state && !is_left_over(ts, who, own, other);
    const struct found_state found = is_own ? own : other;
    if (found.state)
        *ret = read_found_state(ts, found, who->run);
    *ret_continues = key && (has_earlier_rows(ts, who, key) || (found.source && who->anonymous.n && !is_own));
    kap_unlock(&ts->lock);
    return found.state;
}

int64_t kap_topics_get_earlier_run_time(struct kap_topics *ts, const struct kap_alert_lookup *who)
{
    const uint64_t key = kap_alert_source_make_key(who->task, who->group);
    const struct kap_active_alert *o;
    int64_t last_ns = INT64_MIN;
    kap_lock(&ts->lock);
    for (size_t at = 0; (o = kap_table_match(&ts->table.by_source, key, &at));) {
        const struct kap_alert_source *s = o->is_published ? NULL : kap_alert_source_find(o, who->rule, key);
        if (s && kap_alert_source_is_of_old_run(s, who->rule))
            last_ns = KAP_MAX(last_ns, s->time_ns);
    }
    kap_unlock(&ts->lock);
    return last_ns;
}

const _Atomic uint32_t *kap_topics_get_end_counter(const struct kap_topics *ts)
{
    return &ts->table.end_count;
}

/* --- Queries for the replicated log --- */

bool kap_topics_is_level_held_back(struct kap_topics *ts, struct kap_row_name row)
{
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, row.topic);
    const struct kap_state *st = t ? kap_state_find(t, row.id) : NULL;
    const bool is_held_back = st && st->sent_level != st->level;
    kap_unlock(&ts->lock);
    return is_held_back;
}

/* --- Queries for `aggregate` handlers --- */

enum kap_level kap_topics_get_row_level(struct kap_topics *ts, struct kap_row_name row)
{
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_row_find(ts, row.topic, row.id);
    const enum kap_level level = o ? o->level : KAP_LEVEL_OK;
    kap_unlock(&ts->lock);
    return level;
}

/* Returns whether the alert is open at the handler with this `options` pointer. */
static bool was_sent(const struct kap_active_alert *o, const void *options)
{
    for (size_t i = 0; i < o->nflog_count; i++) {
        const struct kap_handler *h = kap_nflog_is_open(&o->nflog[i])
                                          ? kap_topic_find_handler(o->topic, o->nflog[i].handler)
                                          : NULL;
        if (h && h->options == options)
            return true;
    }
    return false;
}

void kap_topics_each_sent(struct kap_topics *ts, struct kap_str topic, const void *options,
                          void (*fn)(void *ctx, const struct kap_event *ev), void *ctx)
{
    const struct kap_state *st;
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, topic);
    for (size_t i = 0; t && (st = kap_table_next(&t->states, &i));) {
        if (!st->active_alert || !was_sent(st->active_alert, options))
            continue;
        struct kap_event *ev = kap_row_decode_event(st->active_alert, kap_row_get_representative(ts, st->active_alert));
        fn(ctx, ev);
        kap_event_unref(ev);
    }
    kap_unlock(&ts->lock);
}

/* --- Silences --- */

bool kap_topics_get_timestamps(struct kap_topics *ts, struct kap_row_name row, struct kap_alert_timestamps *ret)
{
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_row_find(ts, row.topic, row.id);
    *ret = o ? o->timestamps : (struct kap_alert_timestamps){ 0 };
    kap_unlock(&ts->lock);
    return o;
}

/* Returns the row that was moved out of the anonymous topic that the silence's entry names, or NULL. */
static const struct kap_active_alert *find_moved_row(struct kap_topics *ts, const struct kap_silence_alert *a)
{
    if (!kap_topic_is_anonymous(a->topic))
        return NULL;
    struct kap_str topic;
    for (size_t i = 0; kap_map_next(ts->topics, &i, &topic, NULL);) { /* Its task may have another name now. */
        const struct kap_active_alert *o = kap_row_find(ts, topic, a->event);
        if (o && o->former_topic && kap_str_eq(kap_sym_str(o->former_topic), a->topic))
            return o;
    }
    return NULL;
}

/* Two precautions keep a silence from ending too early. An OK or missing row that has not changed since the silence was
 * made may be older than what the author saw, so it counts only after SILENCE_SETTLE_NS. An alert that seems to have
 * begun anew may be the same one, accepted again from a joining member, so it counts only after MERGE_SETTLE_NS. */
bool kap_topics_is_silence_over(struct kap_topics *ts, const struct kap_silence *s)
{
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    const bool is_old = wall_ns - s->created_ns > SILENCE_SETTLE_NS;
    bool have_ended = s->until_ok && s->nalerts;
    kap_lock(&ts->lock);
    for (size_t i = 0; i < s->nalerts && have_ended; i++) {
        const struct kap_active_alert *o = kap_row_find(ts, s->alerts[i].topic, s->alerts[i].event);
        const int64_t seen_ns = kap_silence_seen_ns(s, i);
        o = o ? o : find_moved_row(ts, &s->alerts[i]);
        have_ended = o && o->level != KAP_LEVEL_OK
                         ? o->timestamps.began_ns > seen_ns && wall_ns - o->timestamps.began_ns > MERGE_SETTLE_NS
                         : is_old || (o && kap_alert_timestamps_latest(&o->timestamps) > seen_ns);
    }
    kap_unlock(&ts->lock);
    return have_ended;
}

/* --- Escalations, and alerts that have reached nobody --- */

void kap_topics_each_next_step(struct kap_topics *ts, const struct kap_listed_escalation *e,
                               void (*fn)(void *ctx, const struct kap_next_step *s), void *ctx)
{
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    kap_lock(&ts->lock);
    const struct kap_steps *steps = e->is_paused ? NULL
                                                 : kap_escalation_get_steps(ts, kap_sym_str(e->schedule), wall_ns);
    int64_t at_ns = !steps ? 0 : e->step ? e->step_ns : e->round_ns + steps->v[0].after_ns;
    if (steps && e->step == 0 && at_ns > wall_ns)
        fn(ctx, &(struct kap_next_step){ 0, at_ns, &steps->v[0] });
    for (uint32_t i = e->step + 1; steps && i < steps->n; i++) {
        at_ns += steps->v[i].after_ns - steps->v[i - 1].after_ns;
        fn(ctx, &(struct kap_next_step){ i, at_ns, &steps->v[i] });
    }
    kap_unlock(&ts->lock);
}

bool kap_topics_can_escalate(struct kap_topics *ts, const struct kap_listed_escalation *e)
{
    kap_lock(&ts->lock);
    const struct kap_steps *steps = kap_escalation_get_steps(ts, kap_sym_str(e->schedule),
                                                             kap_clock_wall(ts->opts.clock));
    const bool ret = steps && e->step + 1 < steps->n && (!e->is_paused || e->is_only_acknowledged);
    kap_unlock(&ts->lock);
    return ret;
}

/* Collects struct kap_unreached_alerts by topic, name and reason. */
struct unreached {
    struct kap_arena *arena;
    struct kap_map *all;
};

/* Counts the row as unreached for this reason. `name` is that of the handler or schedule. Returns the count. */
static struct kap_unreached_alerts *count_unreached(struct unreached *u, const struct kap_active_alert *o,
                                                    enum kap_unreached_reason why, const struct kap_sym *name)
{
    const uintptr_t key[] = { (uintptr_t)o->topic->name, (uintptr_t)name, why };
    struct kap_unreached_alerts *one = kap_map_get(u->all, kap_strn((const char *)key, sizeof key));
    const struct kap_str id = kap_state_id(o->state);
    if (!one) {
        one = KAP_ARENA_NEW(u->arena, struct kap_unreached_alerts);
        *one = (struct kap_unreached_alerts){ why, kap_sym_str(o->topic->name), kap_sym_str(name) };
        (void)kap_map_put(u->all, kap_strn((const char *)key, sizeof key), one);
    }
    /* The smallest ID is the example, so that all members name the same one. */
    if (one->n++ == 0 || kap_str_cmp(id, one->id) < 0)
        one->id = kap_arena_str(u->arena, id);
    return one;
}

/* Returns whether a destination in any topic of the alert has accepted its level, or still has a pending
 * notification. */
static bool reaches_any_destination(const struct kap_topics *ts, const struct kap_active_alert *o)
{
    const struct kap_active_alert *row;
    for (size_t at = 0; (row = kap_row_next_of_alert(ts, o, &at));)
        for (size_t i = 0; i < row->nflog_count; i++)
            if (row->nflog[i].confirmed_level == row->level ||
                (kap_nflog_is_pending(&row->nflog[i]) && row->nflog[i].listed_result != KAP_RESULT_REFUSED))
                return true;
    return false;
}

/* Returns whether a handler or contact still has the entry's destination, which has refused the row's level. A call
 * that was merely not answered is no refusal. */
static bool has_refused(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_nflog_entry *r)
{
    const struct kap_str id = kap_sym_str(r->handler);
    /* The refusal lasts while a reminder tries again, or its problem would end and return with each one. */
    const enum kap_send_result result = kap_nflog_is_pending(r) ? r->listed_result : r->result;
    const bool is_refused = r->is_unanswered ? r->miss == KAP_MISS_UNDELIVERABLE
                                             : result == KAP_RESULT_REFUSED && (r->confirmed_level != o->level ||
                                                                                r->incident == KAP_INCIDENT_STALE);
    if (!is_refused)
        return false;
    struct kap_handler *contact = kap_is_contact(id) ? kap_topics_find_contact(ts, id) : NULL;
    const struct kap_handler *h = contact ? contact : kap_topic_find_handler(o->topic, r->handler);
    const bool ret = h && (h->has_option_templates || kap_handler_has_groups(h) ||
                           h->destination.address == r->destination.address);
    kap_handler_unref(contact);
    return ret;
}

/* Counts a row that has all its escalations for each further schedule that it would page. */
static void count_surplus_schedules(struct kap_topics *ts, struct unreached *u, const struct kap_active_alert *o,
                                    int64_t wall_ns)
{
    struct kap_event *ev = kap_row_decode_event(o, kap_row_get_representative(ts, o));
    struct kap_handler *h;
    ev->level = o->level;
    const bool may_page = !ev->is_internal_only && !kap_due_get_mutes(ts, o, ev, wall_ns);
    for (size_t i = 0; may_page && (h = kap_topic_handler_at(o->topic, i)); i++) {
        const struct kap_str schedule = kap_handler_get_schedule(h);
        if (schedule.n && !kap_escalation_find(o, schedule) && kap_handler_is_in_hours(h, wall_ns) &&
            kap_topic_matches_event(o->topic, h, ev))
            count_unreached(u, o, KAP_UNREACHED_TOO_MANY, kap_sym(schedule));
    }
    kap_event_unref(ev);
}

/* Counts an open row for each reason why it has not reached somebody. */
static void count_row(struct kap_topics *ts, struct unreached *u, const struct kap_active_alert *o, int64_t wall_ns)
{
    if (kap_row_is_unmatched(ts, o, wall_ns))
        count_unreached(u, o, kap_row_is_filtered(ts, o) ? KAP_UNREACHED_FILTERED : KAP_UNREACHED_UNMATCHED,
                        kap_sym_c(""));
    for (size_t i = 0; i < o->nflog_count; i++) {
        const struct kap_nflog_entry *r = &o->nflog[i];
        if (has_refused(ts, o, r))
            count_unreached(u, o, KAP_UNREACHED_REFUSED, r->handler)->has_reached_nobody |= !reaches_any_destination(ts,
                                                                                                                     o);
    }
    for (size_t i = 0; i < o->nescalations; i++) {
        const struct kap_escalation *e = &o->escalations[i];
        if (e->reached_nobody && e->is_only_acknowledged)
            count_unreached(u, o, KAP_UNREACHED_HANDOVER, e->schedule);
        else if (e->reached_nobody)
            count_unreached(u, o,
                            kap_escalation_get_steps(ts, kap_sym_str(e->schedule), wall_ns) ? KAP_UNREACHED_PEOPLE
                                                                                            : KAP_UNREACHED_NO_SCHEDULE,
                            e->schedule);
        else if (e->is_exhausted && o->level == KAP_LEVEL_CRITICAL)
            count_unreached(u, o, KAP_UNREACHED_EXHAUSTED, e->schedule);
    }
    if (o->nescalations == KAP_ESCALATIONS_MAX)
        count_surplus_schedules(ts, u, o, wall_ns);
}

void kap_topics_each_unreached(struct kap_topics *ts, void (*fn)(void *ctx, const struct kap_unreached_alerts *u),
                               void *ctx)
{
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct unreached u = { arena, kap_map_new() };
    const struct kap_active_alert *o;
    void *one;
    kap_lock(&ts->lock);
    for (size_t i = 0; ts->table.nopen && (o = kap_table_next(&ts->table.by_alert, &i));)
        if (o->level != KAP_LEVEL_OK)
            count_row(ts, &u, o, wall_ns);
    kap_unlock(&ts->lock);
    for (size_t i = 0; kap_map_next(u.all, &i, NULL, &one);)
        fn(ctx, one);
    kap_map_free(u.all);
}

void kap_unreached_write_text(const struct kap_unreached_alerts *u, struct kap_buf *out)
{
    if (u->why == KAP_UNREACHED_REFUSED)
        kap_buf_addf(out, "handler %.*s has refused ", KAP_STR_ARG(u->name));
    else if (u->why == KAP_UNREACHED_UNMATCHED)
        kap_buf_adds(out, "no handler has matched the latest event of ");
    else if (u->why == KAP_UNREACHED_FILTERED)
        kap_buf_adds(out, "the match of every handler is false for ");
    else if (u->why == KAP_UNREACHED_HANDOVER)
        kap_buf_adds(out, "nobody was reached to take over or help with ");
    else if (u->why == KAP_UNREACHED_EXHAUSTED)
        kap_buf_addf(out, "the schedule %.*s has no further step and `repeat: never`, and nobody has acknowledged ",
                     KAP_STR_ARG(u->name));
    else if (u->why == KAP_UNREACHED_TOO_MANY)
        kap_buf_addf(out, "an alert pages at most %d schedules, so %.*s was not notified of ", KAP_ESCALATIONS_MAX,
                     KAP_STR_ARG(u->name));
    else if (u->why == KAP_UNREACHED_PEOPLE)
        kap_buf_addf(out, "nobody in the schedule %.*s was reached for ", KAP_STR_ARG(u->name));
    else
        kap_buf_addf(out, "the schedule %.*s does not exist, so nobody was notified of ", KAP_STR_ARG(u->name));
    kap_buf_addf(out, "the open alert %.*s", KAP_STR_ARG(u->id));
    if (u->n > 1)
        kap_buf_addf(out, " and %zu more", u->n - 1);
    kap_buf_addf(out, " in topic %.*s", KAP_STR_ARG(u->topic));
}

bool kap_topics_has_due_recoveries(struct kap_topics *ts, struct kap_str task)
{
    KAP_AUTO_BUF struct kap_buf prefix = { 0 };
    const struct kap_active_alert *o;
    bool has_due = false;
    kap_buf_addf(&prefix, "main:%.*s:", KAP_STR_ARG(task));
    kap_lock(&ts->lock);
    for (size_t i = 0; !has_due && (o = kap_table_next(&ts->table.by_alert, &i));)
        has_due = (o->has_pinned || o->is_nflog_assumed) && !o->is_ended &&
                  kap_str_has_prefix(kap_sym_str(o->topic->name), kap_buf_str(&prefix));
    kap_unlock(&ts->lock);
    return has_due;
}
