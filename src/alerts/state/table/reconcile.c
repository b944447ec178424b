/* The leader's main loop of the alert table (table.h). To *reconcile* a row is to compare it with what each destination
 * was sent, and to send the difference. This file decides when that happens, and due_notifications.h what is sent.
 *
 * Each row has at most one timer, which an event, a result or a command sets. Each call of kap_topics_run(), at the end
 * of this file, sets the timers of the rows that changed definitions affect, reconciles the rows whose timers have
 * fired, and then the groups that are due. Timers only make notifications prompt: the *sweep* visits all rows that may
 * have work within 30 s, so a timer that nobody has set delays a page, but does not lose it.
 *
 * The *driver* (table.h) does the table's I/O, and must not be called under the lock. So decisions are collected as
 * *effects*. table_internal.h declares the functions and defines the other terms. */
#include "alerts/state/table/table_internal.h"

#include "alerts/state/escalation/announcements.h"
#include "alerts/state/escalation/brief_alerts.h"
#include "alerts/state/escalation/stand_ins.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/lifecycle/no_data.h"
#include "alerts/state/table/clock_steps.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* How often silences and schedules are checked for changes while any row is open. */
#define DEFINITION_POLL_NS (250 * KAP_MS)
#define SWEEP_NS (25 * KAP_S) /* The time in which the sweep visits all rows. */
enum {
    /* Number of rows that are reconciled before the driver gets to do other work. */
    BATCH_ROWS = 1000,
    /* A row counts once more for each so many handlers of its topic, since it is compared with all of them. */
    HANDLERS_PER_ROW = 20,
    /* Maximum number of earlier alerts of an incident that are requested from the driver. */
    EARLIER_ALERTS_MAX = 8,
};

/* --- Timers --- */

/* Orders rows by their timers, and those with equal timers by their latest change of level. */
static int compare_timers(const void *a, const void *b)
{
    const struct kap_active_alert *x = a, *y = b;
    if (x->wake_ns != y->wake_ns)
        return x->wake_ns < y->wake_ns ? -1 : 1;
    const int64_t x_ns = kap_alert_timestamps_latest(&x->timestamps),
                  y_ns = kap_alert_timestamps_latest(&y->timestamps);
    return x_ns < y_ns ? -1 : x_ns > y_ns;
}

static void on_timer_moved(void *item, size_t index)
{
    ((struct kap_active_alert *)item)->timer_slot = (uint32_t)index + 1;
}

void kap_alert_table_timers_init(struct kap_topics *ts)
{
    kap_heap_init(&ts->table.timers, compare_timers, on_timer_moved);
}

void kap_row_cancel_timer(struct kap_topics *ts, struct kap_active_alert *o)
{
    if (o->timer_slot)
        (void)kap_heap_remove(&ts->table.timers, o->timer_slot - 1);
    o->timer_slot = 0;
}

void kap_row_set_timer(struct kap_topics *ts, struct kap_active_alert *o, int64_t at_ns)
{
    if (!ts->table.is_leader || at_ns == INT64_MAX || (o->timer_slot && o->wake_ns <= at_ns))
        return;
    kap_row_cancel_timer(ts, o);
    o->wake_ns = at_ns;
    kap_heap_push(&ts->table.timers, o);
}

void kap_topic_mark_changed(struct kap_topics *ts, struct kap_topic *t)
{
    t->reconcile_in_scan = ts->table.scan_count + 1;
    ts->table.topics_changed = true;
}

void kap_alert_table_wake_driver(struct kap_topics *ts)
{
    if (ts->opts.driver.wake)
        ts->opts.driver.wake(ts->opts.driver.ctx);
}

/* --- Effects: calls to the driver --- */

struct kap_effect *kap_effects_add(struct kap_effects *all, int kind, struct kap_row_name row)
{
    if (!all->arena)
        all->arena = kap_arena_new_small();
    KAP_GROW(all->v, all->cap, all->n + 1);
    all->v[all->n] = (struct kap_effect){ .kind = kind, .row = { row.topic, kap_arena_str(all->arena, row.id) } };
    return &all->v[all->n++];
}

void kap_effects_add_notification(struct kap_effects *all, struct kap_event *ev, struct kap_str id,
                                  struct kap_handler *h)
{
    struct kap_effect *e = kap_effects_add(all, KAP_EFFECT_NOTIFY, (struct kap_row_name){ ev->topic, ev->id });
    e->ev = ev;
    e->handler = kap_arena_str(all->arena, id);
    e->internal = h && h->type->internal ? kap_handler_ref(h) : NULL;
    e->note = KAP_STR("");
}

void kap_effects_add_change(struct kap_topics *ts, struct kap_effects *all, struct kap_active_alert *o)
{
    kap_row_note_change(ts, o);
    kap_effects_add(all, KAP_EFFECT_CHANGED, kap_row_get_name(o))->time_ns = o->state->time_ns;
}

static void run_effect(struct kap_topics *ts, const struct kap_effect *e)
{
    const struct kap_alert_table_driver *d = &ts->opts.driver;
    if (e->kind == KAP_EFFECT_NOTIFY) {
        d->notify(d->ctx, e->ev, e->internal ? KAP_STR("") : e->handler, e->note);
        if (e->internal)
            kap_topics_run_internal(ts, e->internal, e->ev, kap_clock_mono(ts->opts.clock));
    } else if (e->kind == KAP_EFFECT_CHANGED && d->changed) {
        d->changed(d->ctx, e->row, e->time_ns);
    } else if (e->kind == KAP_EFFECT_RAISE && d->raise) {
        d->raise(d->ctx, e->ev);
    } else if (e->kind == KAP_EFFECT_COPY_ACK && d->copy_acknowledgement) {
        d->copy_acknowledgement(d->ctx, e->row, e->by, e->note, e->handler, e->filter, e->time_ns);
    }
}

void kap_effects_run(struct kap_topics *ts, struct kap_effects *all)
{
    for (size_t i = 0; i < all->n; i++)
        run_effect(ts, &all->v[i]);
    kap_effects_clear(all);
}

void kap_effects_clear(struct kap_effects *all)
{
    for (size_t i = 0; i < all->n; i++) {
        kap_event_unref(all->v[i].ev);
        kap_handler_unref(all->v[i].internal);
    }
    kap_free(all->v);
    kap_arena_free(all->arena);
    *all = (struct kap_effects){ 0 };
}

/* --- Reconciling one row --- */

struct kap_event *kap_reconcile_get_latest(struct kap_reconcile *v)
{
    if (!v->latest)
        v->latest = kap_row_decode_event(v->alert, kap_state_get_event(v->ts, v->alert->topic, v->alert->state));
    return v->latest;
}

struct kap_event *kap_reconcile_get_representative(struct kap_reconcile *v)
{
    if (v->alert->state->level == v->alert->level)
        return kap_reconcile_get_latest(v);
    if (!v->representative)
        v->representative = kap_row_decode_event(v->alert, kap_row_get_representative(v->ts, v->alert));
    v->representative->level = v->alert->level;
    return v->representative;
}

unsigned kap_reconcile_get_mutes(struct kap_reconcile *v)
{
    if (!v->has_cached_mutes)
        v->mutes = kap_due_get_mutes(v->ts, v->alert, v->event ? v->event : kap_reconcile_get_representative(v),
                                     v->now_ns);
    v->has_cached_mutes = true;
    return v->mutes;
}

void kap_reconcile_done(struct kap_reconcile *v)
{
    kap_event_unref(v->latest);
    kap_event_unref(v->representative);
}

/* Replaces the contents of `out` by all that the leader decides about the row, so that a change can be detected. */
static void encode_decisions(const struct kap_active_alert *o, struct kap_buf *out)
{
    kap_buf_reset(out);
    kap_buf_addc(out, (char)o->state->sent_level);
    kap_decisions_encode(o, out);
}

/* Makes sure that followers get the row's new decisions. The log entry of each notification carries them as its note.
 * If there is no notification but the decisions have changed, the row gets a log entry of its own. */
static void log_decisions(struct kap_reconcile *v)
{
    struct kap_topics *ts = v->ts;
    const struct kap_alert_table_driver *d = &ts->opts.driver;
    bool is_logged = false;
    for (size_t i = 0; i < v->effects->n; i++) {
        struct kap_effect *e = &v->effects->v[i];
        is_logged |= e->kind == KAP_EFFECT_NOTIFY;
        if (e->kind == KAP_EFFECT_NOTIFY && d->has_followers && d->has_followers(d->ctx))
            e->note = kap_alert_table_make_note(v->alert, e, v->effects->arena);
    }
    encode_decisions(v->alert, &ts->table.after);
    if (is_logged)
        kap_row_note_change(ts, v->alert);
    else if (v->alert->has_unlogged_change ||
             !kap_str_eq(kap_buf_str(&ts->table.before), kap_buf_str(&ts->table.after)))
        kap_effects_add_change(ts, v->effects, v->alert);
    v->alert->has_unlogged_change = false;
}

/* Reports the notifications that only the sweep has found. That is a bug, unless a definition has just changed. */
static void report_missed_wakeups(struct kap_topics *ts, const struct kap_effects *effects)
{
    for (const struct kap_effect *e = effects->v; e && e < effects->v + effects->n; e++) {
        if (e->kind != KAP_EFFECT_NOTIFY)
            continue;
        ts->table.nmissed_wakeups++;
        kap_log_often(KAP_LOG_WARN, "alert", "a notification was due without a timer, and may be up to 30 s late",
                      kap_kv_n("topic", e->row.topic), kap_kv_n("id", e->row.id), kap_kv_n("handler", e->handler));
    }
}

/* Reconciles one row, and sets its timer for the next time that something may be due. */
static void reconcile_row(struct kap_reconcile *v)
{
    kap_row_cancel_timer(v->ts, v->alert);
    encode_decisions(v->alert, &v->ts->table.before);
    kap_due_detect_lost_requests(v);
    kap_clock_steps_limit_row(v->alert, v->now_ns);
    if (kap_absence_defers_row(v)) { /* This member has started alone, so the row may be long out of date. */
        log_decisions(v);
        kap_groups_index_open_incidents(v);
        kap_row_set_timer(v->ts, v->alert, v->now_ns + KAP_S);
        kap_reconcile_done(v);
        return;
    }
    (void)kap_due_assume_nflog(v->ts, v->alert, v->now_ns); /* A row that was stored without a log gets one. */
    kap_acknowledgement_prepare(v);
    kap_due_reconcile(v);                      /* The topic's handlers, and all recoveries. */
    kap_stand_ins_reconcile(v);                /* Others, if a problem of the server reaches no handler. */
    kap_escalation_reconcile(v);               /* The people on call. */
    kap_storm_reconcile(v, v->effects->n > 0); /* One page may stand for many alerts. */
    kap_acknowledgement_reconcile(v);          /* Acknowledgements wait for the pages just queued. */
    kap_announcements_reconcile(v);            /* Chats learn who has acknowledged the alert. */
    kap_no_data_reconcile(v);
    log_decisions(v);
    kap_tasks_reconcile(v); /* This step raises recoveries, which are logged as events of their own. */
    kap_row_set_timer(v->ts, v->alert, KAP_MAX(v->wake_ns, v->now_ns + 1));
    kap_reconcile_done(v);
}

static bool is_escalating(const struct kap_active_alert *o)
{
    return o->nescalations && o->level != KAP_LEVEL_OK;
}

/* Gets what only the driver knows about the row: its inline handlers, the earlier alerts of its incident, its
 * storm, and the topics of the task that its problem is about. The lock is released for that, so `v->alert` is looked
 * up again, and is NULL if the row was deleted meanwhile. */
static void query_driver(struct kap_reconcile *v, struct kap_arena *arena)
{
    struct kap_topics *ts = v->ts;
    const struct kap_alert_table_driver *d = &ts->opts.driver;
    const bool needs_inlines = d->load_inlines &&
                               kap_topic_lacks_inlines(v->alert->topic, kap_rule_read(v->alert->rule).run);
    const bool needs_incident = d->find_earlier_alerts && kap_escalation_needs_incident(v->alert, v->now_ns);
    const bool holds_page = v->alert->storm_key != 0;
    const bool needs_storm = d->find_storm && (is_escalating(v->alert) || holds_page);
    const struct kap_str task = kap_row_needs_stand_in(v->alert) ? kap_stand_ins_get_task(ts, v->alert, arena)
                                                                 : KAP_STR("");
    if (!needs_inlines && !needs_incident && !needs_storm && task.n == 0)
        return;
    struct kap_listed_alert alert;
    const struct kap_sym *const topic = v->alert->topic->name;
    kap_listed_alert_init(&alert, v->alert);
    alert.topics = &topic;
    alert.id = kap_arena_str(arena, kap_state_id(v->alert->state));
    kap_unlock(&ts->lock);
    if (needs_inlines)
        d->load_inlines(d->ctx, kap_sym_str(topic));
    v->earlier_alerts = KAP_ARENA_ARRAY(arena, struct kap_row_name, EARLIER_ALERTS_MAX);
    if (needs_incident)
        v->nearlier_alerts = d->find_earlier_alerts(d->ctx, &alert, arena, v->earlier_alerts, EARLIER_ALERTS_MAX);
    if (needs_storm)
        v->storm = d->find_storm(d->ctx, &alert, holds_page);
    if (task.n)
        v->task_topics = kap_stand_ins_list_task_topics(ts, task, arena);
    kap_lock(&ts->lock);
    v->alert = kap_row_find(ts, kap_sym_str(topic), alert.id);
}

/* --- Selecting the rows to reconcile --- */

/* Returns whether the sweep visits the row. It is open, has something due, or has ended with a request that may
 * have to be made again. Unlike kap_row_is_at_rest(), this does not rely on the handlers staying as they are. */
static bool may_have_work(const struct kap_active_alert *o)
{
    for (size_t i = 0; i < o->nflog_count && o->is_ended; i++)
        if (o->nflog[i].result == KAP_RESULT_REFUSED || kap_nflog_is_pending(&o->nflog[i]))
            return true;
    return !o->is_ended;
}

/* A row is at rest if every destination has its level, and no reminder, escalation or acknowledgement can follow. */
bool kap_row_is_at_rest(const struct kap_active_alert *o)
{
    for (const struct kap_nflog_entry *r = o->nflog; r && r < o->nflog + o->nflog_count; r++)
        if (!kap_nflog_has_level(r, o->level) || o->level != o->state->level || r->result == KAP_RESULT_REFUSED)
            return false;
    const struct kap_handler *h;
    for (size_t i = 0; o->level != KAP_LEVEL_OK && (h = kap_topic_handler_at(o->topic, i)); i++)
        if ((h->rules.repeat_ns && !kap_handler_has_groups(h)) || h->type->escalates ||
            kap_handler_takes_acknowledgements(h) || h->rules.announces_acknowledgements)
            return false;
    return !is_escalating(o) && o->state->sent_level == o->state->level;
}

/* Sets the timers of the rows that a changed silence names. A silence of one row may mute all rows of its alert. If the
 * row was moved to another topic, it is found by the task in the name of its former, anonymous topic. */
static void on_silence_changed(void *ctx, struct kap_str topic, struct kap_str id)
{
    struct kap_topics *ts = ctx;
    struct kap_active_alert *other, *o = kap_row_find(ts, topic, id);
    for (size_t at = 0; o && (other = kap_row_next_of_alert(ts, o, &at));)
        if (!kap_row_is_at_rest(other))
            kap_row_set_timer(ts, other, 0);
    if (o || !kap_topic_is_anonymous(topic))
        return;
    const char *task = topic.p + strlen("main:"), *colon = memchr(task, ':', topic.n - strlen("main:"));
    for (size_t at = 0; (other = kap_row_next_of_task(ts, kap_strn(task, (size_t)(colon - task)), id, &at));)
        kap_row_set_timer(ts, other, 0);
}

/* Sets the timers of the rows that the changes since the leader's last run affect, or of `all` that may have work. */
static void schedule_affected_rows(struct kap_topics *ts, bool all, int64_t wall_ns)
{
    struct kap_alert_table *table = &ts->table;
    const uint64_t revision = ts->schedules.revision ? ts->schedules.revision(ts->schedules.ctx) + 1 : 0;
    const bool schedules_changed = revision != table->scanned_revision;
    const bool silences_changed = ts->opts.silences &&
                                  kap_silences_take_changes(ts->opts.silences, wall_ns, on_silence_changed, ts);
    if (!all && !silences_changed && !schedules_changed && !table->inhibition_changed && !table->topics_changed)
        return;
    table->scan_count++;
    struct kap_active_alert *o;
    for (size_t i = 0; (o = kap_table_next(&table->by_alert, &i));) {
        const bool is_redefined = o->topic->reconcile_in_scan == table->scan_count ||
                                  (schedules_changed && (o->nescalations || o->has_pinned));
        const bool may_be_inhibited = o->has_category || kap_map_len(table->inhibitions) > 0;
        if (((all || is_redefined) && may_have_work(o)) || (silences_changed && !kap_row_is_at_rest(o)))
            kap_row_set_timer(ts, o, 0);
        /* An inhibited alert often ends together with its inhibitor, but events that can be inhibited reach the table
         * KAP_INHIBITOR_WAIT_NS later. The recovery must arrive first, or the alert would be sent as open. */
        else if (table->inhibition_changed && may_be_inhibited && !kap_row_is_at_rest(o))
            kap_row_set_timer(ts, o, wall_ns + 2 * KAP_INHIBITOR_WAIT_NS);
    }
    table->scanned_revision = revision;
    table->inhibition_changed = table->topics_changed = false;
}

/* --- The main loop --- */

/* Returns whether the leader runs regularly, to look for changed definitions and to sweep. A backtest does not. */
static bool is_polling(const struct kap_topics *ts)
{
    return ts->table.is_leader && ts->table.by_alert.n > 0 && (ts->opts.silences || ts->schedules.steps);
}

/* Returns when the earliest timer of a row fires, or INT64_MAX. */
static int64_t get_row_deadline(const struct kap_topics *ts)
{
    const struct kap_active_alert *first = kap_heap_peek(&ts->table.timers);
    return first ? first->wake_ns : INT64_MAX;
}

/* Runs the effects without the lock. One of them may end an alert before anybody was paged, and that page must then
 * precede the recovery (brief_alerts.h). */
static void run_effects_unlocked(struct kap_topics *ts, struct kap_effects *effects)
{
    kap_unlock(&ts->lock);
    kap_effects_run(ts, effects);
    kap_brief_alerts_send_pages(ts);
    kap_lock(&ts->lock);
}

/* Reconciles the row and runs the effects. Returns for how many rows of a batch that counts. */
static size_t visit_row(struct kap_topics *ts, struct kap_active_alert *o, bool is_sweep)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_effects effects = { 0 };
    struct kap_reconcile v = {
        .ts = ts, .alert = o, .effects = &effects, .now_ns = kap_clock_wall(ts->opts.clock), .wake_ns = INT64_MAX
    };
    const size_t cost = 1 + o->topic->ndefined / HANDLERS_PER_ROW;
    query_driver(&v, arena);
    if (v.alert)
        reconcile_row(&v);
    if (is_sweep)
        report_missed_wakeups(ts, &effects);
    run_effects_unlocked(ts, &effects);
    return cost;
}

/* Reconciles one batch of the rows whose turn in the sweep has come, so that a whole pass takes SWEEP_NS. A row whose
 * timer is about to fire is left to that, as it may be polling, or waiting for an inhibitor. Returns whether further
 * rows are due. */
static bool sweep_rows(struct kap_topics *ts, int64_t wall_ns)
{
    struct kap_sweep *sweep = &ts->table.sweep;
    if (wall_ns < sweep->began_ns || (wall_ns - sweep->began_ns >= SWEEP_NS && sweep->is_complete))
        *sweep = (struct kap_sweep){ .began_ns = wall_ns };
    const double share = (double)(wall_ns - sweep->began_ns) / (double)SWEEP_NS;
    size_t n = 0;
    while (n < BATCH_ROWS && !sweep->is_complete &&
           (share >= 1 || (double)(sweep->nvisited + 1) <= share * (double)ts->table.by_alert.n)) {
        struct kap_active_alert *o = kap_table_next(&ts->table.by_alert, &sweep->position);
        sweep->nvisited++;
        sweep->is_complete = !o;
        if (o && may_have_work(o) && !(o->timer_slot && o->wake_ns <= wall_ns + KAP_ROW_POLL_NS))
            n += visit_row(ts, o, true);
    }
    return n >= BATCH_ROWS;
}

/* Reconciles one batch of the rows whose timers have fired. */
static void reconcile_due_rows(struct kap_topics *ts)
{
    for (size_t n = 0; n < BATCH_ROWS && get_row_deadline(ts) <= kap_clock_wall(ts->opts.clock);)
        n += visit_row(ts, kap_heap_peek(&ts->table.timers), false);
}

/* Processes one batch of the groups that are due (groups.c). They wait while rows have to be reconciled at once,
 * because those rows may join them. */
static void reconcile_due_groups(struct kap_topics *ts)
{
    for (size_t n = 0; n < BATCH_ROWS && get_row_deadline(ts) != 0 && !ts->table.topics_changed;) {
        struct kap_effects effects = { 0 };
        const int64_t now_ns = kap_clock_wall(ts->opts.clock);
        if (kap_groups_get_deadline(ts) > now_ns)
            return;
        const size_t nmembers = kap_groups_reconcile_first(ts, now_ns, &effects);
        n += KAP_MAX(nmembers, 1);
        run_effects_unlocked(ts, &effects);
    }
}

/* Does the leader's part of a run, and returns the wall-clock time at which it has more to do. A new leader starts over
 * with all rows, and so does one whose clock was set back. */
static int64_t run_as_leader(struct kap_topics *ts, int64_t wall_ns)
{
    struct kap_alert_table *table = &ts->table;
    const bool starts_over = !table->is_leader || wall_ns < table->ran_ns - KAP_S;
    if (starts_over) {
        table->inherited_until_ns = wall_ns;
        table->sweep = (struct kap_sweep){ .began_ns = wall_ns };
        kap_escalation_forget_steps(ts);
        kap_groups_forget_all(ts);
    }
    table->is_leader = true;
    table->ran_ns = wall_ns;
    schedule_affected_rows(ts, starts_over, wall_ns);
    const bool is_sweep_behind = is_polling(ts) && sweep_rows(ts, wall_ns);
    reconcile_due_rows(ts);
    reconcile_due_groups(ts);
    const bool has_work = is_sweep_behind || table->topics_changed || table->inhibition_changed;
    return has_work ? wall_ns : KAP_MIN(get_row_deadline(ts), kap_groups_get_deadline(ts));
}

void kap_topics_stop_leading(struct kap_topics *ts)
{
    struct kap_active_alert *o;
    if (!ts->table.is_leader) /* Only this thread changes the flag, so reading it needs no lock. */
        return;
    kap_lock(&ts->lock);
    while ((o = kap_heap_peek(&ts->table.timers)))
        kap_row_cancel_timer(ts, o);
    kap_groups_forget_all(ts);
    kap_brief_alerts_drop_pages(ts);
    ts->table.is_leader = false;
    kap_unlock(&ts->lock);
}

int64_t kap_topics_run(struct kap_topics *ts, bool decides)
{
    decides = decides && ts->opts.driver.notify;
    const int64_t wall_ns = kap_clock_steps_follow(ts, decides);
    const int64_t tasks_ns = kap_tasks_poll(ts, wall_ns);
    const int64_t heartbeats_ns = decides ? kap_heartbeats_check(ts, wall_ns) : INT64_MAX;
    if (decides)
        kap_brief_alerts_send_pages(ts);
    kap_lock(&ts->lock);
    kap_rows_expire(ts, wall_ns);
    struct kap_listed_alerts *old = kap_listed_alerts_expire(ts, kap_clock_mono(ts->opts.clock));
    const int64_t leader_ns = decides ? run_as_leader(ts, wall_ns) : INT64_MAX;
    int64_t next_ns = KAP_MIN(KAP_MIN(tasks_ns, heartbeats_ns), KAP_MIN(leader_ns, kap_rows_get_next_expiry(ts)));
    if (ts->table.listed) /* The cached list of alerts has to expire. */
        next_ns = KAP_MIN(next_ns, wall_ns + KAP_S);
    const bool has_open_rows = ts->table.by_alert.n > ts->table.nended;
    if (is_polling(ts)) /* Ended rows need only the sweep, as for a recovery that was refused. */
        next_ns = KAP_MIN(next_ns, wall_ns + (has_open_rows ? DEFINITION_POLL_NS : KAP_ROW_POLL_NS));
    kap_unlock(&ts->lock);
    kap_listed_alerts_unref(old);
    return next_ns == INT64_MAX ? INT64_MAX : KAP_MAX(next_ns - wall_ns, 0);
}
