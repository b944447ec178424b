/* Gives the hints about an alert node: its levels and resets, and its recipients (hints.h). */
#include "api/validation/hints/hints.h"

#include "alerts/state/topics/topics.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "lang/pipeline/handler.h"
#include "stream/nodes/alert/alert_fields.h"
#include "stream/nodes/deadman/stats.h"

/* The properties of the levels, from the lowest to the highest. */
static const struct level {
    const char *condition, *reset;
} levels[] = { { "info", "infoReset" }, { "warn", "warnReset" }, { "crit", "critReset" } };

/* --- Conditions --- */

static const struct kap_expr *get_condition(const struct review *r, const char *property)
{
    return *(const struct kap_expr *const *)review_get_property(r, property);
}

/* Reads two conditions, and returns true if both compare the same value with a number. */
static bool read_pair(struct review *r, const struct kap_expr *a, const struct kap_expr *b, struct threshold ret[2])
{
    return review_read_threshold(a, &ret[0]) && review_read_threshold(b, &ret[1]) &&
           strcmp(review_format_expression(r, ret[0].value), review_format_expression(r, ret[1].value)) == 0;
}

static bool is_beyond(const struct threshold *t, double value)
{
    return t->is_upper ? value > t->limit : value < t->limit;
}

static bool is_deadman(const struct kap_graph_node *alert)
{
    return alert->parents[0]->type == &kap_node_derivative && alert->parents[0]->parents[0]->watched;
}

/* Returns whether the reset is like "used" != 0, and no recent value comes near that number. */
static bool excludes_absent_value(const struct flow *input, const struct kap_expr *reset)
{
    if (reset->op != KAP_OP_NE || reset->right->kind != KAP_EXPR_LITERAL || !input->has_data)
        return false;
    const struct column value = flow_estimate_value(input, reset->left);
    const struct column excluded = flow_estimate_value(input, reset->right);
    return value.has_range && excluded.has_range && (excluded.min < value.min || excluded.min > value.max);
}

/* A reset is evaluated only while the condition of its level is false, and keeps the level until it is true. */
static void check_reset(struct review *r, const struct flow *input, const struct level *level)
{
    const struct kap_expr *condition = get_condition(r, level->condition), *reset = get_condition(r, level->reset);
    struct threshold t[2];
    if (!reset)
        return;
    if (!condition)
        review_add_hint(r, reset, "limits", "%s() has no effect without %s()", level->reset, level->condition);
    else if (read_pair(r, condition, reset, t) && (t[0].is_upper == t[1].is_upper || is_beyond(&t[0], t[1].limit)))
        review_add_hint(r, reset, "limits", "%s() says when the level ends, so it needs %s", level->reset,
                        kap_arena_printf(r->arena, t[0].is_upper ? "< and a limit below %g" : "> and a limit above %g",
                                         t[0].limit));
    else if (review_implies(reset, condition))
        review_add_hint(r, reset, "limits", "%s() is true only while %s() is, so the level never ends", level->reset,
                        level->condition);
    else if (excludes_absent_value(input, reset) && !strstr(review_format_expression(r, condition), "=="))
        review_add_hint(r, reset, "limits",
                        "%s() says when the level may end, and is true for all recent values, so it has no effect; "
                        "to send no OK, use noRecoveries()",
                        level->reset);
}

/* With all(), a batch has the lowest level of its points, so a reset does not wait for all of them. */
static void check_reset_with_all(struct review *r, const struct flow *input, const struct level *level)
{
    const struct kap_expr *reset = get_condition(r, level->reset);
    if (reset && review_find_call(r->node, "all") && r->node->parents[0]->edge == KAP_EDGE_BATCH &&
        input->timing.max_points != 1 && !review_has_above(r, r->node, &kap_node_state_count) &&
        !review_has_above(r, r->node, &kap_node_state_duration))
        review_add_hint(r, reset, "limits",
                        "all() does not apply to %s(), so one good point ends the level; to wait for several, "
                        "count them with stateCount()",
                        level->reset);
}

static void check_order(struct review *r, const struct level *level)
{
    const struct kap_expr *condition = get_condition(r, level->condition);
    for (const struct level *higher = level + 1; higher < levels + KAP_COUNT(levels); higher++)
        if (review_implies(condition, get_condition(r, higher->condition)))
            review_add_hint(r, condition, "limits", "%s() never applies, because %s() is reached first; %s",
                            level->condition, higher->condition,
                            is_deadman(r->node) ? "deadman() sets crit(), and crit(lambda: FALSE) turns that off"
                                                : "are the limits swapped?");
}

/* An alert recovers only when a good point of its own group reaches it. */
static void check_recovery(struct review *r, const struct flow *input, const struct kap_expr *condition)
{
    struct threshold t[2];
    if (review_find_call(r->node, "noRecoveries"))
        return;
    const bool is_comparison = condition->op >= KAP_OP_EQ && condition->op <= KAP_OP_NOT_MATCH;
    const struct column *c = is_comparison && condition->left->kind == KAP_EXPR_REFERENCE
                                 ? flow_find_column(input, condition->left->name)
                                 : NULL;
    if (c && c->is_tag && condition->right->kind == KAP_EXPR_LITERAL && flow_is_grouped_by(input, c->name))
        review_add_hint(
            r, condition, "groups",
            "the alert cannot recover, because each value of \"%.*s\" is a group of its own; leave it out of groupBy()",
            KAP_STR_ARG(c->name));
    const bool is_constant = condition->kind == KAP_EXPR_LITERAL && condition->value.type == KAP_BOOL &&
                             condition->value.b;
    if (input->value_filter && (is_constant || (read_pair(r, input->value_filter, condition, t) &&
                                                t[0].is_upper == t[1].is_upper && !is_beyond(&t[0], t[1].limit))))
        review_add_hint(r, input->value_filter, "limits",
                        "the alert cannot recover, because where() drops all good points%s",
                        r->node->parents[0]->edge == KAP_EDGE_BATCH && input->timing.max_points != 1
                            ? "; to alert only if all points of a batch are bad, use all() instead"
                            : "");
}

/* Returns the longest duration in an expression, or 0 if it has none. Integers count as nanoseconds. */
static int64_t find_longest_duration(const struct kap_expr *e)
{
    if (!e || e->kind == KAP_EXPR_LITERAL)
        return e && (e->value.type == KAP_DURATION || e->value.type == KAP_INT) ? e->value.i : 0;
    const int64_t left_ns = find_longest_duration(e->left), right_ns = find_longest_duration(e->right);
    int64_t longest_ns = KAP_MAX(left_ns, right_ns);
    for (size_t i = 0; i < e->nargs; i++) {
        const int64_t argument_ns = find_longest_duration(e->args[i]);
        longest_ns = KAP_MAX(longest_ns, argument_ns);
    }
    return longest_ns;
}

/* Reports a test for a point that is older than any which the query reads. */
static void check_age(struct review *r, const struct flow *input, const struct kap_expr *condition)
{
    const char *text = review_format_expression(r, condition);
    if (!input->timing.rows || !strstr(text, "now()") || !strstr(text, "\"time\""))
        return;
    const int64_t age_ns = input->timing.rows->config->period_ns + input->timing.lag_ns;
    if (find_longest_duration(condition) >= age_ns)
        review_add_hint(r, condition, "intervals",
                        "the query returns no point that is older than %s; to alert when data stop, use deadman()",
                        review_format_duration(r, age_ns));
}

/* An alert passes on only the points that cause its events. That suits a second alert which reads the level of the
 * first, or whose condition is a stricter one. */
static void check_chained_alert(struct review *r, const struct kap_expr *condition)
{
    const struct kap_graph_node *first = is_deadman(r->node) ? r->node->parents[0]->parents[0]->watched
                                                             : r->node->parents[0];
    if (first->type != &kap_node_alert || condition->kind == KAP_EXPR_LITERAL ||
        review_find_call(first, "levelField") || review_find_call(first, "levelTag") ||
        review_find_call(first, "durationField"))
        return;
    for (const struct level *level = levels; level < levels + KAP_COUNT(levels); level++) {
        const struct kap_graph_call *call = review_find_call(first, level->condition);
        if (call && call->nargs == 1 && call->args[0].kind == KAP_ARG_LAMBDA &&
            review_implies(condition, call->args[0].lambda))
            return;
    }
    review_add_hint(r, NULL, "no-data",
                    "the alert in line %d passes on only the points that cause its events; put the node above it into "
                    "a var, and begin both from there",
                    (int)first->line);
}

/* --- Recipients --- */

/* Returns whether the node has a handler for which repeated events are a nuisance, which is any but a log. */
static bool notifies_directly(const struct kap_graph_node *node)
{
    for (size_t i = 0; i < node->nhandlers; i++)
        if (strcmp(node->handlers[i].type->kind, "log") != 0)
            return true;
    return false;
}

static void check_repeating_deadman(struct review *r)
{
    const struct kap_graph_node *rate = r->node->parents[0];
    if (is_deadman(r->node) && notifies_directly(r->node) && kap_stats_interval(rate->parents[0]) <= KAP_MINUTE &&
        !review_find_call(r->node, "stateChangesOnly") && !review_has_hint(r))
        review_add_hint(r, NULL, "intervals",
                        "the deadman notifies again every %s while data are missing; add stateChangesOnly()",
                        review_format_duration(r, kap_stats_interval(rate->parents[0])));
}

/* The hints are given only for a rule whose data arrive regularly, which is no longer a draft. */
static void check_recipients(struct review *r, const struct flow *input)
{
    const struct kap_graph_node *node = r->node;
    const int64_t interval_ns = flow_get_interval(input);
    bool changes_only = false;
    if (!interval_ns || !r->v->site->topics || kap_topics_count_globals(r->v->site->topics, node, &changes_only))
        return;
    if (!node->nhandlers && !kap_alert_topic(node).n) {
        if (!node->nchildren && !review_find_call(node, "inhibit"))
            review_add_hint(r, NULL, "no-handler",
                            "the alert has neither a topic nor a handler, so nobody is notified");
    } else if (input->has_single_series && node->parents[0]->edge == KAP_EDGE_STREAM && interval_ns <= KAP_MINUTE &&
               (kap_alert_topic(node).n || notifies_directly(node)) && !input->timing.rows &&
               !review_find_call(node, "stateChangesOnly") && !review_find_call(node, "noRecoveries")) {
        review_add_hint(r, NULL, "intervals",
                        "an open alert raises an event for each point, every %s; add stateChangesOnly()",
                        review_format_duration(r, interval_ns));
    }
}

void review_check_alert(struct review *r, const struct flow *input)
{
    bool has_level = false;
    for (const struct level *level = levels; level < levels + KAP_COUNT(levels); level++) {
        const struct kap_expr *condition = get_condition(r, level->condition);
        check_reset(r, input, level);
        check_order(r, level);
        if (!condition)
            continue;
        has_level = true;
        check_reset_with_all(r, input, level);
        check_recovery(r, input, condition);
        check_age(r, input, condition);
        check_chained_alert(r, condition);
        review_check_limits(r, input, condition, true);
        if (get_condition(r, level->reset))
            review_check_limits(r, input, get_condition(r, level->reset), false);
    }
    if (!has_level && !review_find_call(r->node, "fromLabels"))
        review_add_hint(r, NULL, "limits", "the alert has none of info(), warn() and crit(), so it is always OK");
    if (review_find_call(r->node, "all") && r->node->parents[0]->edge == KAP_EDGE_STREAM)
        review_add_hint(
            r, NULL, "intervals",
            "all() has no effect on single points; put the alert directly below a window(), or use stateCount()");
    review_check_templates(r, input);
    check_recipients(r, input);
    check_repeating_deadman(r);
}
