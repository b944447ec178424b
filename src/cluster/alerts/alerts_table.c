/* The callbacks of the alert table (struct kap_alert_table_driver in alerts/state/table/table.h), which has one row for
 * each topic and event ID. They turn the leader's decisions into entries of the replicated log, and supply facts about
 * tasks and incidents (groups of related alerts).
 *
 * The exported functions (internal/replication.h) return these callbacks, record the result of a notification in its
 * row, and execute commands, which are requests to the leader such as to end an alert. alerts_reconcile() also makes
 * the leader compare each row with what its handlers were sent, and send the difference. Everything but wake_loop()
 * runs on the control loop. */
#include "cluster/alerts/alerts_impl.h"

#include "alerts/incidents/incidents.h"
#include "alerts/notify/destination.h"
#include "alerts/state/grouping/group_event.h"
#include "alerts/state/lifecycle/absence.h"
#include "alerts/state/table/threads.h"
#include "base/memory/mem.h"
#include "tasks/task.h"

#include <stdatomic.h>

/* --- Entries of the replicated log --- */

/* Appends an entry that sends the state of a row to one handler. If `handler` is empty, an internal handler has already
 * got it. */
static void notify_handler(void *ctx, struct kap_event *ev, struct kap_str handler, struct kap_str note)
{
    const struct kap_alerts *a = ctx;
    struct kap_replog_event e = alerts_replog_make_event(kap_event_ref(ev));
    e.nth = ev->nth;
    e.note = note;
    e.stays_due |= kap_is_contact(handler) || ev->nth == KAP_NTH_ACKNOWLEDGEMENT;
    kap_replog_notify(a->replog, &e, &handler, handler.n > 0);
}

/* Appends an entry for a row that has changed without an event. A row that is gone is also deleted from the disk. */
static void on_row_changed(void *ctx, struct kap_row_name row, int64_t time_ns)
{
    const struct kap_alerts *a = ctx;
    struct kap_event_state state;
    kap_replog_state_changed(a->replog, row.topic, row.id, time_ns);
    if (a->db && !kap_topics_get_state(a->topics, row.topic, row.id, &state, NULL))
        kap_alert_db_drop_state(a->db, row.topic, row.id);
}

/* Appends an event that the table itself has made, such as the OK event that ends an alert. */
static void raise_event(void *ctx, struct kap_event *ev)
{
    const struct kap_alerts *a = ctx;
    const struct kap_replog_event e = alerts_replog_make_event(kap_event_ref(ev));
    kap_replog_accept(a->replog, &e);
}

/* Has the leader execute a command that the table has made. If this member leads, it executes the command directly. */
static void pass_command(void *ctx, struct kap_str command)
{
    struct kap_alerts *a = ctx;
    if (kap_replog_may_decide(a->replog)) {
        kap_topics_execute(a->topics, command);
        return;
    }
    /* The command would otherwise overtake the events that were not offered to the leader yet. */
    (void)kap_replog_flush(a->replog);
    kap_alerts_send_command(a, command);
}

static bool has_peers(void *ctx)
{
    return kap_replog_has_peers(((const struct kap_alerts *)ctx)->replog);
}

static bool has_followers(void *ctx)
{
    return kap_replog_is_replicated(((const struct kap_alerts *)ctx)->replog);
}

static bool has_pending(void *ctx, struct kap_row_name row)
{
    return kap_replog_has_pending(((const struct kap_alerts *)ctx)->replog, row.topic, row.id);
}

/* Queues the result of a notification for the history thread, which shows it on open web pages. */
static void report_result(const struct kap_alerts *a, const struct kap_notification_result *r)
{
    char *id = kap_strndup(r->row.id.p, r->row.id.n);
    kap_alert_changes_add(
        a->changes,
        &(struct kap_alert_change){ .alert.id = kap_str(id),
                                    .texts = id,
                                    .result = { kap_sym(r->row.topic), kap_sym(r->handler), r->result, r->wall_ns } });
}

void alerts_note_result(struct kap_alerts *a, const struct kap_notification_result *r)
{
    struct kap_event_state state;
    if (!kap_topics_record_result(a->topics, r))
        return;
    if (kap_history_is_watched(a->opts.history))
        report_result(a, r);
    if (r->result == KAP_RESULT_RETRYING && kap_topics_get_state(a->topics, r->row.topic, r->row.id, &state, NULL))
        kap_replog_state_changed(a->replog, r->row.topic, r->row.id, state.time_ns);
}

void alerts_note_thread(struct kap_alerts *a, const struct kap_dispatch_outcome *o)
{
    if (!o->thread || o->ev->level == KAP_LEVEL_OK || a->is_closed)
        return;
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_set_thread(o->ev, o->handler, o->thread, &command);
    pass_command(a, kap_buf_str(&command));
}

/* Keeps the row from being retracted at the end of a partition, as the other side has to learn what it has sent. */
static void note_late_attempt(void *alerts, const struct kap_notification_result *r)
{
    kap_replog_note_late(((struct kap_alerts *)alerts)->replog, r->row.topic, r->row.id);
}

/* The command is queued, as the log is in a callback. */
void alerts_note_running_attempt(void *alerts, const struct kap_replog_event *e, struct kap_str handler)
{
    const struct kap_event *ev = e->decoded;
    if (!ev || ((struct kap_alerts *)alerts)->is_closed)
        return;
    kap_event_spread_result(ev, handler, KAP_RESULT_RETRYING, 0, note_late_attempt, alerts);
    if (ev->nth == KAP_NTH_ACKNOWLEDGEMENT)
        return;
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_may_have_arrived(ev, handler, 1U << ev->level, &command);
    kap_alerts_send_command(alerts, kap_buf_str(&command));
}

void alerts_note_possible_arrival(struct kap_alerts *a, const struct kap_dispatch_outcome *o)
{
    if (!o->possible_levels || a->is_closed)
        return;
    kap_event_spread_result(o->ev, o->handler, KAP_RESULT_RETRYING, 0, note_late_attempt, a);
    if (o->ev->nth == KAP_NTH_ACKNOWLEDGEMENT) /* The row has recorded the acknowledgement since it was queued. */
        return;
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_may_have_arrived(o->ev, o->handler, o->possible_levels, &command);
    pass_command(a, kap_buf_str(&command));
}

/* --- Tasks and incidents --- */

/* Loads the handlers of a topic from the script of a task that does not run here. */
static void load_handlers(void *ctx, struct kap_str topic)
{
    struct kap_alerts *a = ctx;
    struct kap_error err;
    if (a->tasks)
        /* Errors are ignored, as the rows of a deleted task have stored where their OK events go. */
        (void)alerts_load_script_handlers(a, topic, &err);
}

/* Reports whether a task runs, is disabled or is deleted. Returns false if the tasks are not loaded yet. */
static bool get_task_facts(void *ctx, struct kap_str id, struct kap_task_facts *ret)
{
    const struct kap_alerts *a = ctx;
    if (!a->tasks)
        return false;
    ret->run_ns = kap_tasks_enabled_run(a->tasks, id);
    ret->status = ret->run_ns                     ? KAP_TASK_RUNS
                  : kap_task_exists(a->tasks, id) ? KAP_TASK_IS_DISABLED
                                                  : KAP_TASK_IS_DELETED;
    return true;
}

/* Returns a new reference to the graph of a task, or NULL if there is none. */
static struct kap_graph *get_task_graph(void *ctx, struct kap_str id)
{
    const struct kap_alerts *a = ctx;
    struct kap_task_copy copy;
    struct kap_error err;
    if (kap_task_copy(a->tasks, id, &copy, &err) != KAP_OK)
        return NULL;
    struct kap_graph *g = kap_graph_ref(copy.graph);
    kap_task_copy_done(&copy);
    return g;
}

/* Lists up to `most` other open alerts of the alert's incident that did not begin after it, and returns their
 * number. Those of its own task come first, since only they can pass an acknowledgement on. */
static size_t list_earlier_alerts(void *ctx, const struct kap_listed_alert *alert, struct kap_arena *arena,
                                  struct kap_row_name *ret, size_t most)
{
    struct kap_incidents *all = kap_history_incidents(((const struct kap_alerts *)ctx)->opts.history);
    size_t n = 0;
    kap_incidents_lock_uncounted(all);
    const struct kap_incident *in = kap_incidents_at(all, alert->id, alert->open_ns);
    for (int pass = 0; pass < 2; pass++)
        for (const struct kap_incident_alert *p = in ? in->first : NULL; p && n < most && p->begun_ns <= alert->open_ns;
             p = p->next)
            if (!p->ended_ns && kap_str_eq(kap_sym_str(p->task), alert->task) == (pass == 0) &&
                !kap_str_eq(p->id, alert->id))
                ret[n++] = (struct kap_row_name){ kap_sym_str(p->topic), kap_arena_str(arena, p->id) };
    kap_incidents_unlock(all);
    return n;
}

/* Returns the storm of an alert, which is the set of alerts that its task has in the incident of one location (such as
 * a site). The key is 0 if there is none. For an ended alert that holds the storm's page, it also reports whether
 * others are still open. */
static struct kap_storm find_storm(void *ctx, const struct kap_listed_alert *alert, bool holds_page)
{
    struct kap_incidents *all = kap_history_incidents(((const struct kap_alerts *)ctx)->opts.history);
    struct kap_storm ret = { 0 };
    kap_incidents_lock_uncounted(all);
    const struct kap_incident *in = kap_incidents_of(all, alert);
    if (in && in->has_location)
        ret.key = (uint32_t)(kap_str_hash(kap_str(in->id)) ^ kap_str_hash(alert->task)) | 1;
    const bool needs_others = ret.key && holds_page && alert->level == KAP_LEVEL_OK;
    for (const struct kap_incident_alert *p = needs_others ? in->first : NULL; p && !ret.has_others; p = p->next)
        ret.has_others = !p->ended_ns && kap_str_eq(kap_sym_str(p->task), alert->task) && !kap_str_eq(p->id, alert->id);
    kap_incidents_unlock(all);
    return ret;
}

/* --- Commands and reconciliation --- */

static void on_woken(void *arg)
{
    struct kap_alerts *a = arg;
    a->is_woken = a->is_closed;
    kap_alerts_schedule_work(a);
}

/* Makes the control loop run the table, which has work. May be called on any thread. */
static void wake_loop(void *ctx)
{
    struct kap_alerts *a = ctx;
    if (!atomic_exchange(&a->is_woken, true))
        kap_loop_post(a->opts.loop, on_woken, a);
}

/* Reports to the table whether another member may be receiving posts and pings that this one lacks. */
static void update_absence(struct kap_alerts *a)
{
    const int64_t absence_ns = kap_replog_get_absence_ns(a->replog);
    if (absence_ns >= 0)
        kap_topics_note_absence(a->topics, absence_ns);
    else
        kap_topics_note_presence(a->topics);
}

void alerts_execute_commands(struct kap_alerts *a)
{
    struct kap_str command;
    update_absence(a);
    while (kap_replog_next_command(a->replog, &command)) {
        if (!alerts_is_removed(a))
            kap_topics_execute(a->topics, command);
        kap_replog_command_done(a->replog);
    }
}

int64_t alerts_reconcile(struct kap_alerts *a, int64_t now_ns)
{
    const bool decides = kap_replog_may_decide(a->replog);
    a->has_majority = kap_replog_get_side(a->replog) == KAP_REPLOG_MAJORITY;
    if (decides != a->is_deciding) {
        a->is_deciding = decides;
        kap_alert_changes_wake(a->changes);
    }
    if (!decides && !kap_replog_stats(a->replog).leads)
        kap_topics_stop_leading(a->topics);
    struct kap_str view[2];
    if (a->nmembers > 1 && kap_replog_view(a->replog, view, KAP_COUNT(view)) > 1)
        kap_cluster_note_joined(a->cluster);
    alerts_execute_commands(a);
    const int64_t wait_ns = kap_topics_run(a->topics, decides && !alerts_is_removed(a));
    return wait_ns == INT64_MAX ? INT64_MAX : now_ns + wait_ns;
}

struct kap_alert_table_driver alerts_table_driver(struct kap_alerts *a)
{
    return (struct kap_alert_table_driver){ .ctx = a,
                                            .notify = notify_handler,
                                            .changed = on_row_changed,
                                            .raise = raise_event,
                                            .command = pass_command,
                                            .has_followers = has_followers,
                                            .has_peers = has_peers,
                                            .has_pending = has_pending,
                                            .wake = wake_loop,
                                            .load_inlines = load_handlers,
                                            .get_task = get_task_facts,
                                            .get_graph = get_task_graph,
                                            .find_earlier_alerts = list_earlier_alerts,
                                            .find_storm = find_storm,
                                            .copy_acknowledgement = alerts_queue_incident_ack };
}
