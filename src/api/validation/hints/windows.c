/* Finds rules that wait for something which their points, windows, queries or barriers never give them (hints.h). */
#include "api/validation/hints/hints.h"

#include "base/memory/mem.h"
#include "stream/nodes/aggregates/reduce.h"
#include "stream/nodes/transforms/state_tracking.h"
#include "stream/runtime/lookback.h"

/* --- States within a batch --- */

/* A state begins anew in each batch, so its limit must fit into one. */
static void check_state_limit(struct review *r, const struct timing *batch)
{
    const struct kap_tracking_config *c = r->node->config;
    /* A warning has already named the queries whose periods do not overlap. */
    if (kap_is_state_continuous(r->node, c->across_batches) || kap_tracking_precheck(r->node, NULL) != KAP_OK)
        return;
    const double limit = kap_lookback_find_threshold(r->node, c->as);
    const bool exceeds_points = batch->max_points && (c->counts_points ? limit > (double)batch->max_points
                                                                       : batch->max_points == 1 && limit > 0);
    const bool exceeds_period = !c->counts_points && batch->period_ns > 0 &&
                                limit * (double)c->unit_ns >= (double)batch->period_ns;
    if (exceeds_points || exceeds_period)
        review_add_hint(r, NULL, "intervals",
                        "\"%.*s\" never reaches %g, because it begins anew in each batch of %s; add acrossBatches()",
                        KAP_STR_ARG(c->as), limit,
                        exceeds_points ? kap_arena_printf(r->arena, "%lld point%s", (long long)batch->max_points,
                                                          batch->max_points > 1 ? "s" : "")
                                       : review_format_duration(r, batch->period_ns));
}

/* --- States between points --- */

/* A duration grows only with the points of its state. A sensor that reports only changes sends one for each state. */
static void check_sparse_duration(struct review *r, const struct flow *input)
{
    const struct kap_tracking_config *c = r->node->config;
    const double limit = kap_lookback_find_threshold(r->node, c->as);
    const int64_t interval_ns = input->timing.is_raw ? flow_get_interval(input) : 0;
    if (!c->counts_points && limit > 0 && limit * (double)c->unit_ns < (double)interval_ns && !review_has_hint(r))
        review_add_hint(r, NULL, "intervals",
                        "\"%.*s\" grows only when a point arrives, about every %s, so it reaches %g late or never; if "
                        "only changes are reported, use a query() with groupBy(time(1m)) and fill('previous')",
                        KAP_STR_ARG(c->as), review_format_duration(r, interval_ns), limit);
}

/* --- Windows without points --- */

static bool skips_empty_windows(struct review *r, const struct kap_graph_node *node)
{
    return node->type == &kap_node_window && review_get_number(node, "period") > 0 &&
           !review_has_above(r, node, &kap_node_barrier);
}

static const char *suggest_barrier(struct review *r, const struct kap_graph_node *window)
{
    const int64_t every_ns = review_get_number(window, "every");
    return kap_arena_printf(r->arena, "add |barrier().idle(%s) above the window",
                            review_format_duration(r, every_ns > 0 ? every_ns : review_get_number(window, "period")));
}

/* Returns whether the condition is true for no count but 0. */
static bool asks_for_zero(const struct kap_expr *e, struct kap_str count)
{
    struct threshold t;
    if (review_read_threshold(e, &t)) {
        const bool is_strict = e->op == KAP_OP_LT || e->op == KAP_OP_GT;
        return t.value->kind == KAP_EXPR_REFERENCE && kap_str_eq(t.value->name, count) && !t.is_upper &&
               (is_strict ? t.limit <= 1 : t.limit < 1);
    }
    return e && e->op == KAP_OP_EQ && e->left->kind == KAP_EXPR_REFERENCE && kap_str_eq(e->left->name, count) &&
           e->right->kind == KAP_EXPR_LITERAL && e->right->value.type == KAP_INT && e->right->value.i == 0;
}

static void check_zero_count(struct review *r)
{
    static const char *const levels[] = { "info", "warn", "crit" };
    const struct kap_graph_node *count = r->node->parents[0];
    if (count->type != &kap_node_count_field || !skips_empty_windows(r, count->parents[0]))
        return;
    for (size_t i = 0; i < KAP_COUNT(levels); i++) {
        const struct kap_expr *condition = *(const struct kap_expr *const *)review_get_property(r, levels[i]);
        if (asks_for_zero(condition, ((const struct kap_reduce_config *)count->config)->as))
            review_add_hint(r, condition, "intervals",
                            "a window without points is not emitted while its series is silent, so the count is not 0 "
                            "then; %s, or use deadman()",
                            suggest_barrier(r, count->parents[0]));
    }
}

static void check_deleting_barrier(struct review *r)
{
    if (*(const bool *)review_get_property(r, "delete") && review_has_above(r, r->node, &kap_node_alert) &&
        r->node->nchildren == 0)
        review_add_hint(
            r, NULL, "groups",
            "the barrier deletes groups only in the nodes below it, so it ends no alert; put it above the alert");
}

void review_check_batches(struct review *r, const struct flow *input)
{
    const struct kap_node_type *type = r->node->type;
    if (type == &kap_node_state_duration || type == &kap_node_state_count) {
        check_state_limit(r, &input->timing);
        check_sparse_duration(r, input);
    } else if (type == &kap_node_alert) {
        check_zero_count(r);
    } else if (type == &kap_node_barrier) {
        check_deleting_barrier(r);
    }
}
