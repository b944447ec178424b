/* Processes the points and batches of the alert node, and holds its table of callbacks. For each message it selects the
 * state of the event ID, evaluates the level, and decides whether an event is due. If so, it sends the event and passes
 * the message to the children. alert_impl.h explains the node and its terms. */
#include "stream/nodes/alert/alert_impl.h"

#include "base/memory/prefetch.h"
#include "base/memory/mem.h"
#include "stream/nodes/alert/alert_lambda_states.h"
#include "stream/runtime/rows.h"
#include "base/encoding/json_member.h"
#include "stream/runtime/group_lifecycle/group_lifecycle.h"
#include "stream/runtime/group_lifecycle/group_tracker.h"
#include "stream/runtime/waited_points.h"

/* Clients repeat a write at most this long after its points were measured, unless they have buffered an outage. */
#define REPEATED_WRITES_NS (uint64_t)(2 * KAP_MINUTE)

static const char *const counters[] = { "alerts_triggered",
                                        "alerts_inhibited",
                                        "oks_triggered",
                                        "infos_triggered",
                                        "warns_triggered",
                                        "crits_triggered",
                                        NULL };

/* Stores the point and its level as a sample for GET /explain. */
static void take_sample(struct kap_node *n, struct state *s, const struct kap_point *p, enum kap_level level)
{
    struct kap_str id = { 0 };
    const struct kap_alert_subject sub = { p->name, p->group, p->tags, p->fields, p->nfields };
    if (!kap_eval_samples_needs_id(&s->samples, p->group) || alert_render_id(n, s, &sub, &id))
        kap_eval_samples_add_point(&s->samples, p, id, level, kap_node_message_cause(n));
    kap_node_record_causes(n, kap_eval_samples_needs_causes(&s->samples));
}

/* Returns true if the point fulfils the extra conditions of a deadman(), or if there are none. */
static bool passes_when_condition(struct kap_node *n, struct state *s, const struct kap_point *p)
{
    bool ret;
    struct kap_error err;
    if (!s->compiled->when)
        return true;
    struct kap_lambda_state *ls = s->compiled->when_state ? alert_get_lambda_state(n, s, p->group, WHEN_STATE) : NULL;
    if (kap_node_predicate(n, s->compiled->when, ls, p, &ret, &err) == KAP_OK)
        return ret;
    kap_node_error(n, p->group, "error evaluating condition: %s", err.msg);
    return false;
}

/* Returns true if the point has the time of the previous point of an ALERTED ID. Telegraf writes the fields of one
 * point in several lines with the same time, and a line without the fields of the conditions must not end the alert. */
static bool continues_previous(const struct group *g, const struct kap_point *p)
{
    return g->kind == ALERTED && g->alerted->seen_ns == p->time_ns;
}

/* Returns true if the message must be ignored while the task recovers. Either a replica of the previous run has sent an
 * event for this message or a later one, or the message is replayed without the response that its level may depend
 * on. */
static bool is_skipped(struct kap_node *n, struct state *s, const struct kap_alert_subject *sub, int64_t time_ns)
{
    return kap_node_is_recovering(n) &&
           (alert_is_replaying(n) ? alert_lacks_response(n, s) : alert_is_recorded(n, s, sub, time_ns));
}

/* Sends the event to the topics, unless its message is replayed and the event is not to be sent again. */
static void send_event(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                       const struct kap_alert_verdict *v, struct kap_event *ev)
{
    if (n->instance->old_point)
        n->instance->old_point->is_used = true;
    if (!alert_is_replaying(n) || !alert_replay_event(n, s, g, kg, v, ev))
        alert_collect(n, s, g, ev);
}

/* Returns true if a message with the time `newer_ns` has overtaken the present one, which was waiting at its server. */
static bool is_overtaken(const struct kap_node *n, int64_t time_ns, int64_t newer_ns)
{
    return time_ns < newer_ns && kap_points_have_waited() && !kap_was_far_ahead(n, newer_ns, time_ns);
}

static inline void note_certain_point(const struct kap_node *n, struct group *g, int64_t time_ns)
{
    if (time_ns >= g->certain_ns || kap_was_far_ahead(n, g->certain_ns, time_ns))
        g->certain_ns = time_ns;
}

/* Returns true if the verdict would raise the level, although a newer point has shown that its cause is over. That is
 * not known if the level has a reset expression, which was not evaluated for the newer point. */
static bool is_rise_over(const struct kap_node *n, const struct state *s, const struct group *g,
                         const struct kap_alert_verdict *v)
{
    return v->level > alert_current_level(g) && g->certain_ns && is_overtaken(n, v->time_ns, g->certain_ns) &&
           !s->compiled->resets[v->level];
}

/* Returns true if events have reported this level or a higher one, for an alert that lasted beyond the verdict. */
static bool is_rise_reported(const struct group *g, const struct kap_alert_verdict *v)
{
    return v->level <= g->peak_level && g->kind != ALWAYS_OK &&
           v->time_ns < (g->kind == ALERTED ? g->alerted->last_ns : g->last_ns);
}

/* Returns true if the verdict shows that the open alert had ended before its newer points. They are then a new problem,
 * which the old acknowledgement must not cover. */
static bool is_overtaken_recovery(const struct kap_node *n, const struct group *g, const struct kap_alert_verdict *v)
{
    return v->level == KAP_LEVEL_OK && alert_current_level(g) != KAP_LEVEL_OK && g->event_level != KAP_LEVEL_OK &&
           v->time_ns > g->alerted->first_ns && is_overtaken(n, v->time_ns, g->alerted->seen_ns);
}

/* Returns true if the verdict must be ignored because a window above the node is not full, because it would lower a
 * level that is more recent, or because its group is retired. */
static bool is_verdict_ignored(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                               const struct kap_alert_verdict *v, int64_t end_ns)
{
    const bool is_ignored = (s->count_warmup.seen && alert_lacks_count(n, s, g, kg, v->level)) ||
                            (s->period_warmup.span_ns && alert_lacks_points(n, s, g, v, end_ns)) ||
                            (v->level < alert_current_level(g) &&
                             (n->instance->is_cut_short || is_overtaken(n, end_ns, g->alerted->seen_ns) ||
                              kap_succession_is_warming_up(n, kg, g->alerted->first_ns, end_ns))) ||
                            (v->level != KAP_LEVEL_OK && kap_lifecycle_is_retired(n->instance, kg));
    if (is_ignored && g->kind == ALERTED) /* The alert still has data. */
        alert_note_data(n, s, g, kg, end_ns, g->event_level);
    return is_ignored;
}

/* Returns true for a message that another member has evaluated, and that is older than the latest event. The alert
 * table has kept that later event, so the message would hide the next change to its own level.
 *
 * After a partition, the losing side resubmits such points. A replica that has lost input may also get them from
 * clients that repeat their writes. It cannot recognize these, so it goes by their time, for a limited span, because an
 * event from further ahead has a wrong clock. */
static bool is_outdated(const struct group *g, int64_t time_ns)
{
    if (g->kind == ALERTED && g->alerted->is_from_replica && time_ns < g->alerted->last_ns &&
        (uint64_t)g->alerted->last_ns - (uint64_t)time_ns < REPEATED_WRITES_NS)
        return true;
    if (g->kind == ALWAYS_OK || !kap_points_are_resubmitted())
        return false;
    return g->kind == RECOVERED ? time_ns < g->last_ns : g->alerted->has_event && time_ns < g->alerted->last_ns;
}

/* Records the verdict, and returns the event that it makes due, with the data of `p`. Returns NULL if none is due. */
static struct kap_event *make_due_event(struct kap_node *n, struct state *s, struct group *g,
                                        const struct kap_alert_subject *sub, struct kap_alert_verdict *v,
                                        const struct kap_point *p)
{
    struct kap_str id;
    const bool is_due = alert_decide_for_point(n, s, g, sub->group, v, p) && alert_event_id(n, s, sub, &id);
    return is_due ? alert_make_event(n, s, sub, v, id, p) : NULL;
}

/* Repeats the verdict of the newest point, after the overtaken point `p` has shown another level. The newest point is
 * not kept, so the event has the data of `p`, and its message says why. */
static void restore_level(struct kap_node *n, struct state *s, struct group *g, const struct kap_alert_subject *sub,
                          const struct kap_point *p, struct kap_alert_verdict v)
{
    struct kap_event *ev = make_due_event(n, s, g, sub, &v, p);
    if (!ev)
        return;
    ev->message = kap_str(kap_arena_printf(ev->arena, "%.*s (a newer point has this level)", KAP_STR_ARG(ev->message)));
    send_event(n, s, g, sub->group, &v, ev);
    kap_event_unref(ev);
}

/* Returns true if the level would raise or confirm an alert, which is all that an old point may do. */
static bool shows_problem(const struct group *g, enum kap_level level)
{
    return level != KAP_LEVEL_OK && level >= alert_current_level(g);
}

/* Determines the level of a point. If an event is due, it sends the event and passes the point on. A problem that only
 * an overtaken point shows is still reported, and then ended, as if the points had come in their order. */
static void evaluate_point(struct kap_node *n, struct state *s, struct group *g, const struct kap_alert_subject *sub,
                           const struct kap_point *p)
{
    struct kap_alert_verdict v = { .time_ns = p->time_ns };
    const bool precedes_end = alert_follow_table_end(n, s, g, sub, p->time_ns);
    const enum level_certainty certainty = alert_evaluate_level(n, s, p, g, &v.level);
    if ((precedes_end && v.level <= g->event_level) || (n->instance->old_point && !shows_problem(g, v.level)))
        return;
    const bool is_ignored = certainty == LEVEL_UNKNOWN && (!s->cfg->recovers_on_error || continues_previous(g, p));
    if (certainty == LEVEL_CERTAIN && is_overtaken_recovery(n, g, &v)) {
        g->alerted->data.is_renewal_due = true;
        restore_level(n, s, g, sub, p,
                      (struct kap_alert_verdict){ .time_ns = g->alerted->seen_ns, .level = alert_current_level(g) });
        return;
    }
    if (is_ignored)
        v.level = alert_current_level(g);
    else if (is_verdict_ignored(n, s, g, sub->group, &v, p->time_ns))
        return;
    else if (g->kind == ALERTED && g->alerted->is_inherited && alert_is_level_uncertain(n, s, g, p, v.level)) {
        alert_note_data(n, s, g, sub->group, p->time_ns, g->event_level);
        return;
    }
    if (kap_eval_samples_is_due(&s->samples, p))
        take_sample(n, s, p, v.level);
    if (is_ignored)
        alert_note_unusable(n, g, sub->group, p->time_ns);
    if (is_ignored || alert_hold_message(n, s, g, sub, p, v.level))
        return;
    if (g->has_other_ids)
        alert_ids_note(s, p->group, p->time_ns, v.level);
    const enum kap_level former = alert_current_level(g);
    const bool is_over = is_rise_over(n, s, g, &v);
    if (is_over && is_rise_reported(g, &v))
        return;
    struct kap_event *ev = make_due_event(n, s, g, sub, &v, p);
    if (certainty == LEVEL_CERTAIN)
        note_certain_point(n, g, p->time_ns);
    if (ev)
        send_event(n, s, g, sub->group, &v, ev);
    if (ev && !ev->is_quiet)
        alert_pass_point(n, s, p, ev);
    kap_event_unref(ev);
    if (is_over)
        restore_level(n, s, g, sub, p, (struct kap_alert_verdict){ .time_ns = g->certain_ns, .level = former });
}

/* Ends the alerts of the group's other event IDs that an OK message has superseded (see alert_ids.c). Their recoveries
 * have the data of the present point. */
static void end_superseded_alerts(struct kap_node *n, struct state *s, struct group *g,
                                  const struct kap_alert_subject *sub, const struct kap_point *p)
{
    struct group superseded;
    while (alert_ids_take_superseded(n, s, p->group, p->time_ns, &superseded)) {
        struct kap_alert_verdict v = { .time_ns = p->time_ns, .level = KAP_LEVEL_OK };
        if (alert_decide_event(n, s, &superseded, sub->group, &v, false)) {
            const struct kap_str id = kap_str(superseded.alerted->id_text);
            struct kap_event *ev = alert_make_event(n, s, sub, &v, id, p);
            send_event(n, s, &superseded, sub->group, &v, ev);
            kap_event_unref(ev);
        }
        alert_ids_add(n, s, g, p->group, &superseded);
    }
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct group *g = gs;
    const struct kap_alert_subject sub = { p->name, p->group, p->tags, p->fields, p->nfields };
    /* An event will take a reference to the tags, whose cache line other CPUs have read in the meantime. */
    kap_prefetch_for_write(p->tags);
    if (__builtin_expect(!s->compiled, 0))
        alert_compile(n, s);
    if (is_skipped(n, s, &sub, p->time_ns) || !passes_when_condition(n, s, p))
        return;
    if (g->has_other_ids)
        end_superseded_alerts(n, s, g, &sub, p);
    if (!alert_select_id(n, s, g, &sub, p->time_ns) || is_outdated(g, p->time_ns))
        return;
    evaluate_point(n, s, g, &sub, p);
    if (g->has_other_ids)
        end_superseded_alerts(n, s, g, &sub, p);
}

/* Returns true if a row qualifies for the fast path: it has the group's current event ID,
 * and raises no event if its level is unchanged. */
static bool is_routine(const struct kap_node *n, const struct state *s, const struct group *g,
                       const struct kap_row_points *p, uint8_t at)
{
    return g->subject_hash == alert_hash_subject(s, p->name, p->tags[at]) &&
           (g->kind != ALERTED || alert_stays_silent(n, s, g, p->time_ns[at]));
}

/* Stores the highest level whose condition is true in `ret`, at the position of each row. Returns the number of leading
 * rows that were evaluated, which is 0 if a condition is stateful. */
static uint32_t evaluate_rows(struct kap_node *n, const struct compiled *c, struct kap_rows r, uint8_t *ret)
{
    for (int l = KAP_LEVEL_INFO; l < LEVELS && r.n; l++) {
        struct kap_rows matching;
        if (!c->levels[l])
            continue;
        if (c->level_states[l])
            return 0;
        r.n = kap_rows_where(n, c->levels[l], NULL, &r, &matching);
        for (uint32_t k = 0; k < matching.n; k++)
            ret[matching.at[k]] = (uint8_t)l;
    }
    return r.n;
}

/* The fast path for several points at once. Processes the leading rows that raise no event, and returns their
 * number. */
static uint32_t on_rows(struct kap_node *n, void *state, void *const *gs, const struct kap_rows *r)
{
    struct state *s = state;
    struct kap_rows routine = *r;
    uint8_t levels[KAP_ROWS_MAX] = { KAP_LEVEL_OK };
    if (!s->compiled || s->compiled->when || s->period_warmup.since_ns == INT64_MAX || s->count_warmup.seen || s->held)
        return 0;
    uint32_t k = 0;
    while (k < r->n && is_routine(n, s, gs[k], r->points, r->at[k]))
        k++;
    routine.n = k;
    const uint32_t evaluated = evaluate_rows(n, s->compiled, routine, levels);
    int64_t newest_ns = INT64_MIN;
    for (k = 0; k < evaluated && levels[r->at[k]] == alert_current_level(gs[k]); k++)
        newest_ns = KAP_MAX(newest_ns, r->points->time_ns[r->at[k]]);
    routine.n = k;
    if (newest_ns >= s->samples.from_ns && s->samples.store)
        routine.n = kap_eval_samples_add_rows(&s->samples, &routine, levels);
    for (k = 0; k < routine.n; k++) {
        struct group *g = gs[k];
        note_certain_point(n, g, r->points->time_ns[r->at[k]]);
        if (g->kind != ALERTED)
            continue;
        alert_note_level(s, g->alerted, levels[r->at[k]], r->points->time_ns[r->at[k]]);
        alert_note_routine_data(&g->alerted->data, r->points->time_ns[r->at[k]], n->instance->arrival_s);
    }
    return routine.n;
}

static void prefetch_samples(const void *state, const void *gs, uint32_t group_index)
{
    kap_eval_samples_prefetch(&((const struct state *)state)->samples, group_index);
}

static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    kap_batch_clear(kap_node_groups(n), &s->batch);
    s->batch.begin = *b;
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    kap_batch_add(&((struct state *)state)->batch, p);
}

/* Stores the level of the batch in *level, and returns the point whose data the event gets. Returns NULL if all points
 * are ignored because of errors. If only some are, all() cannot give a higher level than the present one. */
static const struct kap_point *find_batch_level(struct kap_node *n, struct state *s, const struct group *g,
                                                enum kap_level *level)
{
    enum kap_level lowest = KAP_LEVEL_CRITICAL, highest = KAP_LEVEL_OK;
    const struct kap_point *chosen = NULL;
    for (size_t i = 0; i < s->batch.n; i++) {
        enum kap_level l;
        const bool is_ignored = alert_evaluate_level(n, s, s->batch.points[i], g, &l) == LEVEL_UNKNOWN &&
                                !s->cfg->recovers_on_error;
        lowest = KAP_MIN(lowest, is_ignored ? alert_current_level(g) : l);
        if (!is_ignored && (l > highest || !chosen)) {
            highest = l;
            chosen = s->batch.points[i];
        }
    }
    *level = s->cfg->all ? lowest : highest;
    return chosen;
}

/* Determines the level of `s->batch`. If an event is due, it sends the event and passes the batch on. */
static void evaluate_batch(struct kap_node *n, struct state *s, struct group *g)
{
    const struct kap_batch_begin *b = &s->batch.begin;
    struct kap_alert_subject sub = { b->name, b->group, b->group->tags, NULL, 0 };
    if (!alert_select_id(n, s, g, &sub, b->time_ns) || s->batch.n == 0 || is_outdated(g, b->time_ns))
        return;
    struct kap_alert_verdict v = { 0 };
    const bool precedes_end = alert_follow_table_end(n, s, g, &sub, b->time_ns);
    const struct kap_point *chosen = find_batch_level(n, s, g, &v.level);
    if (!chosen)
        alert_note_unusable(n, g, sub.group, b->time_ns);
    if (!chosen || (precedes_end && v.level <= g->event_level))
        return;
    v.time_ns = s->cfg->all || v.level == KAP_LEVEL_OK ? b->time_ns : chosen->time_ns;
    if (is_skipped(n, s, &sub, v.time_ns) || is_verdict_ignored(n, s, g, sub.group, &v, b->time_ns))
        return;
    struct kap_point sample = *chosen;
    sample.name = b->name;
    sample.group = b->group;
    sample.tags = b->group->tags;
    if (kap_eval_samples_is_due(&s->samples, &sample))
        take_sample(n, s, &sample, v.level);
    struct kap_str id;
    if (alert_hold_message(n, s, g, &sub, NULL, v.level) || !alert_decide_for_point(n, s, g, sub.group, &v, chosen) ||
        !alert_event_id(n, s, &sub, &id))
        return;
    sub.fields = chosen->fields;
    sub.nfields = chosen->nfields;
    struct kap_event *ev = alert_make_event(n, s, &sub, &v, id, NULL);
    send_event(n, s, g, sub.group, &v, ev);
    if (!ev->is_quiet)
        alert_pass_batch(n, s, ev);
    kap_event_unref(ev);
}

static void on_batch_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    s->batch.begin = *b;
    if (!s->compiled)
        alert_compile(n, s);
    evaluate_batch(n, s, gs);
    kap_batch_clear(kap_node_groups(n), &s->batch);
}

void alert_evaluate_held(struct kap_node *n, struct state *s, struct group *g, struct kap_batch *message)
{
    s->is_releasing = true;
    if (kap_node_graph(n)->edge == KAP_EDGE_BATCH) {
        const struct kap_batch arriving = s->batch;
        s->batch = *message;
        on_batch_end(n, s, g, &message->begin, 0);
        s->batch = arriving;
    } else {
        on_point(n, s, g, message->points[0], 0);
        kap_batch_clear(kap_node_groups(n), message);
    }
    s->is_releasing = false;
}

static bool explain_level(struct kap_node *n, const void *state, const struct kap_explanation *q,
                          struct kap_explanation_values *values, struct kap_json *j)
{
    const struct state *s = state;
    if (!s->compiled || !kap_eval_samples_explain(&s->samples, q, values, j))
        return false;
    const struct kap_group *group = q->event.n ? kap_eval_samples_find_group(&s->samples, q->event) : NULL;
    const int64_t arrival_ns = group ? kap_lifecycle_get_arrival(n->instance, group) : 0;
    if (arrival_ns)
        kap_json_member_time(j, "last-data", arrival_ns);
    return true;
}

/* Feeds a backfilled point to the stateful functions in the conditions, such as sigma(), without raising an event. */
static void learn_from_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    if (!s->compiled)
        alert_compile(n, s);
    for (int l = KAP_LEVEL_INFO; l < LEVELS; l++) {
        if (s->compiled->level_states[l]) {
            enum kap_level ignored;
            (void)alert_evaluate_level(n, s, p, &(struct group){ .kind = ALWAYS_OK }, &ignored);
            return;
        }
    }
}

/* Reports that the node has a history that cannot be rebuilt, if it detects flapping. The topic has the level and the
 * duration of an alert, but not the earlier levels that decide on flapping. */
static void get_lookback(const struct kap_graph_node *node, struct kap_node_lookback *ret)
{
    ret->has_history = ((const struct config *)node->config)->use_flapping;
}

const struct kap_node_run alert_run = {
    .on_past = KAP_PAST_STOPS,
    .runs_in_recovery = true,
    .drop_reason = "no event: the level is OK and was so before, or the state did not "
                   "change (stateChangesOnly), or is flapping",
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct group),
    .open = alert_open,
    .close = alert_close,
    .group_open = alert_group_open,
    .group_close = alert_group_close,
    .delete_group = alert_delete_group,
    .has_open_alert = alert_has_open,
    .hash_event_id = alert_hash_event_id,
    .settle_succession = alert_settle_succession,
    .check_silence = alert_check_silence,
    .note_gap = alert_note_gap,
    .adopt_alerts = alert_adopt_alerts,
    .point = on_point,
    .rows = on_rows,
    .prefetch = prefetch_samples,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .end = on_batch_end,
    .save = alert_save,
    .load = alert_load,
    .counters = counters,
    .explain = explain_level,
    .learn = learn_from_point,
    .lookback = get_lookback,
    .lost_past = alert_begin_warmup,
    .needed_columns = alert_add_needed_columns,
    .expressions = alert_visit_expressions,
};
