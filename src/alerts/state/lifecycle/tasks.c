/* Tracks the status of the tasks that have open alerts, and ends the alerts that nothing else can end any more. That is
 * the case if the task was deleted, if its edited script no longer has the alert node, or if the sender of a posted
 * alert has stopped repeating it. The leader then raises an OK event with the reason as its message.
 *
 * Every member polls the table's driver for the status of these tasks. Each source of an alert has a *rule* (rule.h)
 * with hashes of its node's ID, topic and selection of data. The leader compares them with the nodes of the task's
 * present run. table_internal.h describes the functions. */
#include "alerts/state/table/table_internal.h"

#include "alerts/state/lifecycle/evaluations.h"
#include "alerts/state/lifecycle/forwarded.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* How often the driver is asked about the tasks. */
#define POLL_NS KAP_S
/* A task counts as stopped after it has not run for this long. Defining it again disables it for a shorter time. */
#define STOPPED_NS (2 * KAP_S)
/* How long alerts stay open without their task or node. A task that is defined again within this time continues
 * them. */
#define ORPHAN_NS (5 * KAP_MINUTE)
/* Published alerts wait this much longer, as their recovery is usually published too. */
#define PUBLISHED_DELAY_NS (10 * KAP_S)

/* Returns the start time of the rule's run, or 0 if it is not a run of a task, as for a replay or a posted alert. */
static int64_t get_run_start(const struct kap_alert_rule *rule)
{
    int64_t run_ns;
    return kap_str_to_i64(rule->run, &run_ns) ? run_ns : 0;
}

void kap_tasks_note_rule(struct kap_topics *ts, const struct kap_sym *text)
{
    if (text == ts->table.latest_rule)
        return;
    const struct kap_alert_rule rule = kap_rule_read(text);
    ts->table.latest_rule = text;
    if (rule.task.n == 0)
        return;
    struct kap_task_rules *t = kap_map_get(ts->table.tasks, rule.task);
    if (!t) {
        t = KAP_NEW(struct kap_task_rules);
        t->oldest_run_ns = INT64_MAX;
        (void)kap_map_put(ts->table.tasks, rule.task, t);
    }
    t->oldest_run_ns = KAP_MIN(t->oldest_run_ns, get_run_start(&rule));
}

const struct kap_task_rules *kap_task_rules_find(const struct kap_topics *ts, struct kap_str task)
{
    const struct kap_task_rules *t = kap_map_get(ts->table.tasks, task);
    return t && t->since_ns ? t : NULL;
}

/* Posted alerts and replays never count as stopped, as they do not need a running task. */
bool kap_rule_is_stopped(const struct kap_topics *ts, const struct kap_sym *text)
{
    const struct kap_alert_rule rule = kap_rule_read(text);
    const struct kap_task_rules *t = get_run_start(&rule) ? kap_task_rules_find(ts, rule.task) : NULL;
    return t && t->is_stopped;
}

static void forget_task(struct kap_topics *ts, struct kap_str task)
{
    struct kap_task_rules *t = kap_map_del(ts->table.tasks, task);
    ts->table.latest_rule = NULL;
    if (t)
        kap_free(t->nodes);
    kap_free(t);
}

void kap_tasks_forget_all(struct kap_topics *ts)
{
    struct kap_str task;
    for (size_t i = 0; kap_map_next(ts->table.tasks, &i, &task, NULL);)
        forget_task(ts, task);
}

/* --- Polling the driver --- */

/* Records the alert nodes of the task's present graph. */
static void set_nodes(struct kap_task_rules *t, const struct kap_graph *g)
{
    kap_free(t->nodes);
    t->nodes = KAP_ARRAY(struct kap_task_node, g->n + 1);
    t->nnodes = 0;
    t->max_gap_ns = 0;
    t->has_nodes = true;
    t->reviews_former_alerts = true;
    for (size_t i = 0; i < g->n; i++) {
        t->reviews_former_alerts &= !g->nodes[i]->type->survives_edits;
        if (!g->nodes[i]->type->has_handlers)
            continue;
        t->nodes[t->nnodes++] = (struct kap_task_node){ kap_sym_c(g->nodes[i]->name),
                                                        kap_rule_compute_hashes(g->nodes[i]),
                                                        kap_rule_deletes_groups(g->nodes[i]) };
        t->max_gap_ns = KAP_MAX(t->max_gap_ns, kap_rule_get_max_gap(g->nodes[i]));
    }
}

/* Records the task's present status. Returns true if its rows have to be reconciled, because it has stopped, resumed or
 * been deleted. */
static bool set_facts(struct kap_task_rules *t, struct kap_task_facts facts, int64_t wall_ns)
{
    const bool differs = !t->since_ns || facts.status != t->facts.status || facts.run_ns != t->facts.run_ns;
    const bool was_stopped = t->is_stopped;
    /* Otherwise each restart would let a disabled task page for a moment. */
    const bool is_found_disabled = !t->since_ns && facts.status == KAP_TASK_IS_DISABLED;
    if (differs || wall_ns < t->since_ns)
        t->since_ns = wall_ns;
    t->has_nodes &= !differs;
    t->facts = facts;
    t->is_stopped = facts.status != KAP_TASK_RUNS &&
                    (was_stopped || is_found_disabled || wall_ns - t->since_ns >= STOPPED_NS);
    return t->is_stopped != was_stopped || (differs && facts.status == KAP_TASK_IS_DELETED);
}

/* Asks the driver for the task's status. It also loads the task's nodes if the caller needs them, or if alerts of
 * another run are open. Returns true if the task's rows have to be reconciled. The caller must not hold the lock. */
static bool refresh_task(struct kap_topics *ts, struct kap_str task, bool needs_nodes, int64_t wall_ns)
{
    const struct kap_alert_table_driver *d = &ts->opts.driver;
    struct kap_task_facts facts;
    if (!d->get_task || !d->get_task(d->ctx, task, &facts))
        return false;
    kap_lock(&ts->lock);
    struct kap_task_rules *t = kap_map_get(ts->table.tasks, task);
    const bool has_changed = t && set_facts(t, facts, wall_ns);
    needs_nodes = t && facts.status == KAP_TASK_RUNS && !t->has_nodes &&
                  (needs_nodes || t->oldest_run_ns != facts.run_ns);
    kap_unlock(&ts->lock);
    struct kap_graph *g = needs_nodes ? d->get_graph(d->ctx, task) : NULL;
    if (!g)
        return has_changed;
    /* The hashes of a rule need the lineages (hashes of each node and its ancestors), which a graph lacks until it has
     * run. */
    kap_graph_settle(g);
    kap_lock(&ts->lock);
    set_nodes(t, g); /* `t` is still valid, because only this thread removes tasks. */
    kap_unlock(&ts->lock);
    kap_graph_unref(g);
    return true;
}

/* Updates what the open alerts of these tasks inhibit, and sets the timers of their rows. The keys of `tasks` are the
 * task IDs. */
static void schedule_task_rows(struct kap_topics *ts, const struct kap_map *tasks)
{
    struct kap_active_alert *o;
    kap_lock(&ts->lock);
    for (size_t i = 0; (o = kap_table_next(&ts->table.by_alert, &i));)
        for (size_t k = 0; k < o->nsources; k++) {
            struct kap_alert_source *s = &o->sources[k];
            if (s->expires_ns || !kap_map_get(tasks, kap_rule_read(s->rule).task))
                continue;
            kap_inhibitor_update_count(ts, s, true);
            kap_inhibitions_index_row(ts, o, NULL);
            kap_row_set_timer(ts, o, 0);
        }
    kap_unlock(&ts->lock);
}

void kap_tasks_refresh(struct kap_topics *ts, struct kap_str task, bool needs_nodes)
{
    if (!refresh_task(ts, task, needs_nodes, kap_clock_wall(ts->opts.clock)))
        return;
    struct kap_map *one = kap_map_new();
    (void)kap_map_put(one, task, ts);
    schedule_task_rows(ts, one);
    kap_map_free(one);
}

/* Returns whether the task was deleted so long ago that its alerts should have ended. */
static bool is_long_deleted(const struct kap_task_rules *t, int64_t wall_ns)
{
    return t->facts.status == KAP_TASK_IS_DELETED && wall_ns - t->since_ns > ORPHAN_NS + 3 * PUBLISHED_DELAY_NS;
}

/* Returns whether any row still has a source of the task. */
static bool has_rows(const struct kap_topics *ts, struct kap_str task)
{
    const struct kap_active_alert *o;
    for (size_t i = 0; (o = kap_table_next(&ts->table.by_alert, &i));)
        for (size_t k = 0; k < o->nsources; k++)
            if (!o->sources[k].expires_ns && kap_str_eq(kap_rule_read(o->sources[k].rule).task, task))
                return true;
    return false;
}

/* Stops tracking a task that is no longer of interest. A deleted task is tracked until its alerts have ended, and then
 * the leader is asked to delete its anonymous topics. Other tasks are dropped when no alert at all is open, and are
 * added again with their next alert. */
static void forget_unused(struct kap_topics *ts, struct kap_str task, int64_t wall_ns)
{
    kap_lock(&ts->lock);
    const struct kap_task_rules *t = kap_map_get(ts->table.tasks, task);
    const bool is_deleted = t->facts.status == KAP_TASK_IS_DELETED;
    const int64_t deleted_ns = t->since_ns; /* A run that began later belongs to a new task with the same ID. */
    const bool is_unused = is_deleted ? is_long_deleted(t, wall_ns) && !has_rows(ts, task) : ts->table.nopen == 0;
    kap_unlock(&ts->lock);
    if (!is_unused || (is_deleted && kap_topics_has_due_recoveries(ts, task)))
        return;
    if (is_deleted)
        kap_topics_forget_task(ts, task, deleted_ns);
    kap_lock(&ts->lock);
    forget_task(ts, task);
    kap_unlock(&ts->lock);
}

int64_t kap_tasks_poll(struct kap_topics *ts, int64_t wall_ns)
{
    struct kap_alert_table *table = &ts->table;
    struct kap_str task;
    /* Only this thread changes the map, so reading it needs no lock. */
    if (!ts->opts.driver.get_task || kap_map_len(table->tasks) == 0)
        return INT64_MAX;
    if (wall_ns < table->polled_ns + POLL_NS && wall_ns >= table->polled_ns)
        return table->polled_ns + POLL_NS;
    table->polled_ns = wall_ns;
    struct kap_map *changed = kap_map_new();
    for (size_t i = 0; kap_map_next(table->tasks, &i, &task, NULL);) {
        if (refresh_task(ts, task, false, wall_ns))
            (void)kap_map_put(changed, task, ts);
        forget_unused(ts, task, wall_ns);
    }
    if (kap_map_len(changed))
        schedule_task_rows(ts, changed);
    kap_map_free(changed);
    kap_evaluations_report_expired(ts);
    return wall_ns + POLL_NS;
}

/* --- Ending orphaned alerts --- */

/* Returns why the present run ends an alert of an earlier run whose group has not returned, or NULL if the alert stays
 * open. It stays if a node with the same hashes exists. If the task reviews its former alerts, it stays if any alert
 * node does, and the task ends it if the new script excludes its tags. But it ends if a barrier deletes that node's
 * groups, because a barrier that has lost its state would never delete a group that was already silent. */
static const char *get_orphan_reason(const struct kap_task_rules *t, const struct kap_alert_rule *rule)
{
    const bool is_left_to_task = t->reviews_former_alerts && t->nnodes > 0 && !rule->watched;
    const char *reason = is_left_to_task ? NULL : "no longer has this alert";
    for (const struct kap_task_node *node = t->nodes; node < t->nodes + t->nnodes; node++) {
        if (node->hashes.naming != rule->hashes.naming ||
            (!is_left_to_task && node->hashes.selection != rule->hashes.selection))
            continue;
        if (!node->deletes_groups)
            return NULL;
        reason = "no longer has its group";
    }
    return reason;
}

/* Returns whether the source's task was deleted, and a newer task reports the same event ID. That is what renaming a
 * task looks like. */
static bool has_successor_task(const struct kap_topics *ts, const struct kap_active_alert *o,
                               const struct kap_alert_source *s)
{
    const struct kap_alert_rule was = kap_rule_read(s->rule), is = kap_rule_read(o->rule);
    const struct kap_task_rules *t = s->expires_ns || s->has_latest_event ? NULL : kap_task_rules_find(ts, was.task);
    return t && t->is_stopped && t->facts.status == KAP_TASK_IS_DELETED && !kap_str_eq(was.task, is.task) &&
           get_run_start(&is) > get_run_start(&was);
}

/* Returns when the alert of a published row has ended in the topics to which it was posted. Returns INT64_MAX while it
 * is open there, and 0 if the table has forgotten those rows. */
static int64_t find_end_where_posted(const struct kap_topics *ts, const struct kap_active_alert *o)
{
    const struct kap_active_alert *other;
    int64_t end_ns = 0;
    for (size_t at = 0; (other = kap_row_next_of_alert(ts, o, &at));)
        if (!other->is_published)
            end_ns = KAP_MAX(end_ns,
                             other->level != KAP_LEVEL_OK ? INT64_MAX : other->timestamps.reached_ns[KAP_LEVEL_OK]);
    return end_ns;
}

/* Returns when a source expires, or INT64_MAX if it is not an open firing. Repeated posts are not published, and a
 * `match` may hold back the recovery. So a published firing lasts as long as the alert from which it was made. */
static int64_t get_expiry(const struct kap_reconcile *v, const struct kap_alert_source *s)
{
    if (!s->expires_ns || s->level == KAP_LEVEL_OK || (!v->alert->is_published && kap_rule_is_forwarded(s->rule)))
        return INT64_MAX;
    const int64_t end_ns = v->alert->is_published ? find_end_where_posted(v->ts, v->alert) : 0;
    if (end_ns == INT64_MAX) /* The original may also be deleted, which wakes no other row. */
        return v->now_ns + KAP_POSTED_LIFETIME_NS;
    return end_ns ? end_ns + PUBLISHED_DELAY_NS : kap_absence_get_expiry(v->ts, v->alert, s);
}

void kap_tasks_wake_published(struct kap_topics *ts, const struct kap_active_alert *o)
{
    struct kap_active_alert *other;
    for (size_t at = 0; !o->is_published && (other = kap_row_next_of_alert(ts, o, &at));)
        if (other->is_published && other->level != KAP_LEVEL_OK)
            kap_row_set_timer(ts, other, o->timestamps.reached_ns[KAP_LEVEL_OK] + PUBLISHED_DELAY_NS);
}

/* The context of reason_to_end(), with the buffer for its result. */
struct orphans {
    struct kap_reconcile *v;
    char reason[256];
};

/* Callback for kap_sources_end(). Returns the reason if the source has to end now, which is an empty text for an
 * expired firing. Otherwise returns NULL, and sets the row's timer if the source will end later. */
static const char *reason_to_end(void *ctx, const struct kap_alert_source *s)
{
    struct orphans *all = ctx;
    struct kap_reconcile *v = all->v;
    const struct kap_alert_rule rule = kap_rule_read(s->rule);
    const struct kap_task_rules *t = s->expires_ns ? NULL : kap_task_rules_find(v->ts, rule.task);
    int64_t at_ns = get_expiry(v, s);
    *all->reason = '\0';
    if (t && t->facts.status == KAP_TASK_IS_DELETED) {
        at_ns = has_successor_task(v->ts, v->alert, s)
                    ? 0
                    : t->since_ns + ORPHAN_NS + (v->alert->is_published ? PUBLISHED_DELAY_NS : 0);
        snprintf(all->reason, sizeof all->reason, "the task %.*s was removed", KAP_STR_ARG(rule.task));
    } else if (t && t->has_nodes && !v->alert->is_published && rule.hashes.naming &&
               get_run_start(&rule) < t->facts.run_ns && get_orphan_reason(t, &rule)) {
        at_ns = t->since_ns + ORPHAN_NS + t->max_gap_ns;
        snprintf(all->reason, sizeof all->reason, "the task %.*s %s", KAP_STR_ARG(rule.task),
                 get_orphan_reason(t, &rule));
    }
    if (at_ns > v->now_ns)
        kap_reconcile_again(v, at_ns);
    return at_ns <= v->now_ns ? all->reason : NULL;
}

void kap_tasks_reconcile(struct kap_reconcile *v)
{
    kap_forwarded_reconcile(v);
    /* A source without a kept event is dropped without a recovery. That is intended here, as a recovery would be wrong
     * while the successor task still reports the alert. */
    for (size_t i = 0; i < v->alert->nsources; i++)
        if (has_successor_task(v->ts, v->alert, &v->alert->sources[i]))
            kap_alert_source_forget_event(&v->alert->sources[i]);
    kap_sources_end(v->ts, v->alert, v->effects, reason_to_end, &(struct orphans){ .v = v });
}
