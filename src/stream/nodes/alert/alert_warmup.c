/* The *warm-up* of the alert node. When nodes above it have begun without state, their first results are incomplete,
 * and could end or raise alerts by mistake. This file recognizes such results, so that alert_run.c ignores them.
 *
 * A stateDuration or stateCount node that begins without state, or from an old checkpoint, counts from the first point
 * that it sees, although its condition may have been true for long. Its field is then only a lower bound. An open alert
 * must not recover because of such a value, and be raised again when the count has caught up. So the alert node ignores
 * a point whose level would be as high as before with a higher value. This ends with the first point whose level is
 * certain: the condition is false, or the count has reached the threshold.
 *
 * A window that begins without state emits its first results from a part of its period. They must not lower the level
 * of an alert that is older than the window's points. After a change of the script they must not raise a level either,
 * as the change would be the only cause. A new task does raise alerts for them, as in Kapacitor 1.5.7. */
#include "stream/nodes/alert/alert_impl.h"

#include "base/containers/map.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "stream/nodes/transforms/state_tracking.h"
#include "stream/runtime/lookback.h"

/* --- Counts and durations --- */

/* A count or duration that exceeds any realistic threshold. */
#define VERY_LONG (INT64_C(1) << 40)

/* Returns true if the condition of a stateDuration or stateCount node may have been true for longer than its value `v`
 * says. A duration that reaches back to the alert's latest message, at `seen_ns`, is certain, because that node has
 * evidently kept its state. */
static bool is_lower_bound(const struct kap_tracking_config *c, const struct kap_value *v, int64_t time_ns,
                           int64_t seen_ns)
{
    if (c->counts_points)
        return v->type == KAP_INT && v->i > 0;
    return v->type == KAP_FLOAT && v->f >= 0 &&
           v->f * (double)c->unit_ns * (1 + 1e-9) < (double)time_ns - (double)seen_ns;
}

/* Copies the fields of the point to `fields`, with `high` in place of each value that is only a lower bound. Returns
 * false if there is no such value. */
static bool raise_bounds(const struct kap_node *n, const struct kap_point *p, int64_t seen_ns, int64_t high,
                         struct kap_field_buf *fields)
{
    bool any = false;
    for (const struct kap_graph_node *up = kap_node_graph(n); up->nparents == 1;) {
        up = up->parents[0];
        if (up->type->run != &kap_tracking_run)
            continue;
        const struct kap_tracking_config *c = up->config;
        const struct kap_sym *key = kap_sym(c->as);
        const struct kap_value *v = kap_point_field(p, key);
        if (!v || !is_lower_bound(c, v, p->time_ns, seen_ns))
            continue;
        if (!any)
            kap_field_buf_copy(fields, p->fields, p->nfields);
        kap_field_buf_set(fields, key, c->counts_points ? kap_value_i(high) : kap_value_f((double)high));
        any = true;
    }
    return any;
}

/* Returns true if any expression has a state, as with sigma(). Such an expression must not be evaluated twice for a
 * point. */
static bool has_states(const struct compiled *c)
{
    bool any = false;
    for (int l = KAP_LEVEL_INFO; l < LEVELS; l++)
        any = any || c->level_states[l] || c->reset_states[l];
    return any;
}

bool alert_is_level_uncertain(struct kap_node *n, struct state *s, const struct group *g, const struct kap_point *p,
                              enum kap_level level)
{
    const enum kap_level current = alert_current_level(g);
    if (level >= current || has_states(s->compiled))
        return false;
    /* Two values are tried, because a periodic condition such as "state_count" % 2 == 0 may be true for one of them by
     * chance. */
    for (int64_t high = VERY_LONG; high <= VERY_LONG + 1; high++) {
        if (!raise_bounds(n, p, g->alerted->seen_ns, high, &s->fields))
            return false;
        const struct kap_point longest = kap_point_with(p, &s->fields);
        if (alert_evaluate_level(n, s, &longest, g, &level) == LEVEL_UNKNOWN || level < current)
            return false;
    }
    return true;
}

/* --- Windows --- */

/* The longest warm-up for windows that hold a number of points. A node in between may drop results, so counting alone
 * might never end it. */
#define COUNT_WARMUP_MAX_NS KAP_HOUR

void alert_begin_warmup(struct kap_node *n, void *state, const struct kap_lost_past *lost)
{
    const struct kap_partial_lookback lookback = kap_lookback_partial(kap_node_graph(n), lost->kept);
    const int64_t span_ns = lookback.ns;
    struct count_warmup *warmup = &((struct state *)state)->count_warmup;
    const bool is_backfilled = lost->first_ns <= lost->last_ns, is_after_change = lost->kept != NULL;
    const bool is_full = is_backfilled && (uint64_t)lost->last_ns - (uint64_t)lost->first_ns >= (uint64_t)span_ns;
    if (lookback.results > 0 && !is_backfilled && !warmup->seen)
        *warmup = (struct count_warmup){ kap_map_new(), lookback.results, kap_node_now(n) + COUNT_WARMUP_MAX_NS,
                                         is_after_change };
    if (span_ns > 0 && (is_after_change || !is_full))
        ((struct state *)state)->period_warmup = (struct period_warmup){ .span_ns = span_ns,
                                                                         .since_ns = lost->first_ns,
                                                                         .is_after_change = is_after_change,
                                                                         .is_saved = is_after_change || is_backfilled };
}

bool alert_lacks_points(struct kap_node *n, struct state *s, const struct group *g, const struct kap_alert_verdict *v,
                        int64_t end_ns)
{
    struct period_warmup *p = &s->period_warmup;
    p->since_ns = KAP_MIN(p->since_ns, KAP_MIN(v->time_ns, end_ns));
    const uint64_t spans = ((uint64_t)end_ns - (uint64_t)p->since_ns) / (uint64_t)p->span_ns;
    /* The warm-up is kept for a second span, in which a group whose data had paused may still emit an earlier
     * window. */
    if (spans > 1)
        *p = (struct period_warmup){ 0 };
    const enum kap_level current = alert_current_level(g);
    if (spans > 0 || v->level == current)
        return false;
    if (!p->is_after_change && (v->level > current || g->alerted->first_ns >= p->since_ns))
        return false;
    if (!p->is_logged)
        kap_log(KAP_LOG_INFO, "kapacitor", "alerts keep their levels until the windows of the task are full",
                kap_kv_n("task", kap_node_task(n)), kap_kv_s("node", kap_node_name(n)), kap_kv_d("period", p->span_ns));
    p->is_logged = true;
    return true;
}

bool alert_lacks_count(struct kap_node *n, struct state *s, const struct group *g, const struct kap_group *kg,
                       enum kap_level level)
{
    struct count_warmup *c = &s->count_warmup;
    const uintptr_t noted = (uintptr_t)kap_map_get(c->seen, kap_group_id(kg)), seen = noted / 2 + 1;
    const enum kap_level current = alert_current_level(g);
    const bool was_open = noted ? noted % 2 : current != KAP_LEVEL_OK;
    /* The warm-up ends when one group has had twice the incomplete results, so that slower groups have had their time
     * too. */
    if (seen / 2 > (uint64_t)c->partial_results || kap_node_now(n) > c->until_ns) {
        kap_map_free(KAP_STEAL(c->seen));
        return false;
    }
    (void)kap_map_put(c->seen, kap_group_id(kg), (void *)(2 * seen + was_open));
    if (seen > (uint64_t)c->partial_results || level == current)
        return false;
    return c->is_after_change || (level < current && was_open);
}
