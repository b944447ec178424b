/* Implements lookback.h, which computes how much past data a task's state depends on (its *lookback*). The functions
 * visit the nodes of the graph parents first, and add each node's own needs to the largest lookback among its
 * parents. */
#include "stream/runtime/lookback.h"

#include "base/memory/mem.h"
#include "lang/lambda/expr.h"
#include "lang/lambda/functions.h"
#include "stream/runtime/plan.h"

#include <math.h>

/* The lookback of a node that past points do not reach, because a node above stops them. */
#define NOT_BACKFILLED (-1)

/* sigma() depends on all earlier values. This duration and this number of points give it a usable mean and
 * deviation. */
#define SIGMA_NS (3600 * INT64_C(1000000000))
#define SIGMA_POINTS 100

/* These two add and multiply, and return INT64_MAX on overflow. */
static int64_t add_ns(int64_t a, int64_t b)
{
    int64_t sum;
    return __builtin_add_overflow(a, b, &sum) ? INT64_MAX : sum;
}

static int64_t multiply_ns(int64_t n, int64_t ns)
{
    int64_t product;
    return __builtin_mul_overflow(n, ns, &product) ? INT64_MAX : product;
}

/* Returns the largest lookback among the parents that pass past points on, or NOT_BACKFILLED if none does. With
 * `all_run` every parent does. Raises `*interval_ns` to the longest time between two messages of a parent. */
static int64_t find_parents_lookback(const struct kap_graph_node *node, const int64_t *lookbacks, bool all_run,
                                     int64_t *interval_ns)
{
    int64_t ns = node->nparents ? NOT_BACKFILLED : 0;
    for (size_t i = 0; i < node->nparents; i++) {
        const struct kap_graph_node *parent = node->parents[i];
        const enum kap_on_past on_past = parent->type->run ? parent->type->run->on_past : KAP_PAST_STOPS;
        if (all_run || on_past != KAP_PAST_STOPS)
            ns = KAP_MAX(ns, lookbacks[parent->index]);
        *interval_ns = KAP_MAX(*interval_ns, kap_plan(parent)->interval_ns);
    }
    return ns;
}

/* Says which functions some lambda expressions call: sigma(), any function with a state, or a stateless one that reads
 * something outside the point, such as now(). */
struct used_functions {
    bool has_sigma, has_state, reads_outside;
};

/* Records the functions that `e` calls in `functions`, which is a struct used_functions. */
static void find_functions(void *functions, const struct kap_expr *e)
{
    struct used_functions *found = functions;
    if (!e || e->kind == KAP_EXPR_LITERAL)
        return;
    const struct kap_lambda_fn *fn = e->kind == KAP_EXPR_CALL ? kap_lambda_fn_find(e->name) : NULL;
    found->has_sigma |= fn && kap_str_is(e->name, "sigma");
    found->has_state |= fn && fn->flags & KAP_FN_STATE;
    found->reads_outside |= fn && (fn->flags & (KAP_FN_STATE | KAP_FN_IMPURE)) == KAP_FN_IMPURE;
    find_functions(found, e->left);
    find_functions(found, e->right);
    for (size_t i = 0; i < e->nargs; i++)
        find_functions(found, e->args[i]);
}

/* Returns the functions in the node's expressions, if their state lasts from one message to the next. Most nodes reset
 * their expressions at each batch, but those with learn() do not. */
static struct used_functions find_lasting_functions(const struct kap_graph_node *node)
{
    const struct kap_node_run *run = node->type->run;
    struct used_functions found = { 0 };
    if (run->expressions && (run->learn || node->parents[0]->edge == KAP_EDGE_STREAM))
        run->expressions(node, find_functions, &found);
    return found;
}

/* Returns the lookback of the node alone, including what sigma() needs. */
static struct kap_node_lookback find_own_lookback(const struct kap_graph_node *node)
{
    const struct kap_node_run *run = node->type->run;
    struct kap_node_lookback own = { 0 };
    if (run->lookback)
        run->lookback(node, &own);
    if (find_lasting_functions(node).has_sigma) {
        own.ns = KAP_MAX(own.ns, SIGMA_NS);
        own.points = KAP_MAX(own.points, SIGMA_POINTS);
    }
    return own;
}

/* Computes the total lookback of one node, stores it in `lookbacks` at the node's index, and updates the task's result
 * `all`. If `kept` is given, only nodes that have lost their state raise `all->ns`. */
static void add_node(const struct kap_graph_node *node, int64_t interval_ns, bool all_run, const bool *kept,
                     int64_t *lookbacks, struct kap_graph_lookback *all)
{
    int64_t *ns = &lookbacks[node->index], between_ns = 0;
    *ns = find_parents_lookback(node, lookbacks, all_run, &between_ns);
    all->interval_ns = KAP_MAX(all->interval_ns, kap_plan(node)->interval_ns);
    if (*ns == NOT_BACKFILLED || !node->type->run)
        return;
    const struct kap_node_lookback own = find_own_lookback(node);
    if (own.after)
        *ns = KAP_MAX(*ns, lookbacks[own.after->index]);
    all->counts_points |= own.points > 0 && between_ns < interval_ns;
    if (own.is_unlimited && !all->unlimited_node)
        all->unlimited_node = node;
    *ns = add_ns(*ns, add_ns(own.ns, multiply_ns(own.points, KAP_MAX(between_ns, interval_ns))));
    /* A join buffers the points that a shift has moved ahead. */
    const bool keeps_past_points = own.ns || own.points || node->nparents > 1;
    if (!kept || (keeps_past_points && !kept[node->index]))
        all->ns = KAP_MAX(all->ns, *ns);
}

/* Computes the lookback of the whole graph. It needs two passes, because the node in kap_node_lookback.after may be
 * sorted behind the node that names it. */
static struct kap_graph_lookback compute_lookback(struct kap_graph *g, int64_t interval_ns, bool all_run,
                                                  const bool *kept)
{
    struct kap_graph_lookback all = { 0 };
    kap_plan_make(g);
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(g);
    KAP_AUTO_FREE int64_t *lookbacks = KAP_ARRAY(int64_t, g->n + 1);
    for (size_t i = 0; i < 2 * g->n; i++)
        add_node(sorted[i % g->n], interval_ns, all_run, kept, lookbacks, &all);
    return all;
}

struct kap_graph_lookback kap_graph_lookback(struct kap_graph *g, int64_t interval_ns)
{
    return compute_lookback(g, interval_ns, false, NULL);
}

struct kap_graph_lookback kap_graph_lookback_lost(struct kap_graph *g, int64_t interval_ns, const bool *kept)
{
    return compute_lookback(g, interval_ns, false, kept);
}

struct kap_graph_lookback kap_graph_lookback_all(struct kap_graph *g, int64_t interval_ns)
{
    return compute_lookback(g, interval_ns, true, NULL);
}

bool kap_graph_is_replayable(struct kap_graph *g)
{
    struct used_functions found = { 0 };
    kap_plan_make(g);
    for (size_t i = 0; i < g->n; i++) {
        const struct kap_graph_node *node = g->nodes[i];
        const struct kap_node_run *run = node->type->run;
        if (!run || kap_plan(node)->emits_async || strcmp(node->type->kind, "sideload") == 0 ||
            !(run->on_past == KAP_PAST_RUNS || run->runs_in_recovery || run->is_idempotent))
            return false;
        if (run->expressions)
            run->expressions(node, find_functions, &found);
    }
    return g->type == KAP_TASK_STREAM && !found.reads_outside;
}

bool kap_graph_depends_on_past(const struct kap_graph *g)
{
    for (size_t i = 0; i < g->n; i++) {
        if (!g->nodes[i]->type->run)
            continue;
        if (g->nodes[i]->nparents > 1) /* Such a node buffers the messages of the parent that is ahead. */
            return true;
        const struct kap_node_lookback own = find_own_lookback(g->nodes[i]);
        if (own.requests_checkpoints)
            continue;
        if (own.ns || own.points || own.is_unlimited || own.has_history ||
            find_lasting_functions(g->nodes[i]).has_state)
            return true;
    }
    return false;
}

/* A node that shifts times passes no incompleteness on, because below it the time of a message does not show how much
 * past data the message covers. */
struct kap_partial_lookback kap_lookback_partial(const struct kap_graph_node *node, const bool *kept)
{
    const struct kap_graph *g = node->graph;
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(g);
    KAP_AUTO_FREE struct kap_partial_lookback *partial = KAP_ARRAY(struct kap_partial_lookback, g->n + 1);
    for (size_t i = 0; sorted[i] != node; i++) {
        const struct kap_graph_node *n = sorted[i];
        struct kap_node_lookback own = { 0 };
        if (!n->type->run || n->type->run->moves_times)
            continue;
        if (n->type->run->lookback && !(kept && kept[n->index]))
            n->type->run->lookback(n, &own);
        const int64_t ns = add_ns(partial[n->index].ns, own.partial_ns);
        const int64_t results = KAP_MAX(partial[n->index].results, own.partial_results);
        for (size_t k = 0; k < n->nchildren; k++) {
            struct kap_partial_lookback *child = &partial[n->children[k]->index];
            *child = (struct kap_partial_lookback){ KAP_MAX(child->ns, ns), KAP_MAX(child->results, results) };
        }
    }
    return partial[node->index];
}

/* --- Finding the thresholds in conditions --- */

/* The state of a search for the largest constant with which `field` is compared. */
struct threshold_search {
    struct kap_str field;
    double largest;
};

/* Returns the value of a constant numeric expression, or NAN if `e` is not one. */
static double evaluate_constant(const struct kap_expr *e)
{
    if (e->kind == KAP_EXPR_LITERAL && e->value.type == KAP_FLOAT)
        return e->value.f;
    if (e->kind == KAP_EXPR_LITERAL)
        return e->value.type == KAP_INT || e->value.type == KAP_DURATION ? (double)e->value.i : NAN;
    if (e->kind == KAP_EXPR_CALL && e->nargs == 1 && (kap_str_is(e->name, "float") || kap_str_is(e->name, "int")))
        return evaluate_constant(e->args[0]);
    if (e->kind != KAP_EXPR_BINARY)
        return NAN;
    const double a = evaluate_constant(e->left), b = isnan(a) ? NAN : evaluate_constant(e->right);
    switch (e->op) {
    case KAP_OP_ADD: return a + b;
    case KAP_OP_SUB: return a - b;
    case KAP_OP_MUL: return a * b;
    case KAP_OP_DIV: return b == 0 ? NAN : a / b;
    default: return NAN;
    }
}

/* Returns the constant by which `e` multiplies the field, or NAN if `e` is not a multiple of the field. Names are
 * matched by suffix, because a join puts a prefix before them. */
static double find_factor(const struct kap_expr *e, struct kap_str field)
{
    if (e->kind == KAP_EXPR_REFERENCE)
        return kap_str_has_suffix(e->name, field) ? 1 : NAN;
    if (e->kind == KAP_EXPR_CALL && e->nargs == 1 && (kap_str_is(e->name, "float") || kap_str_is(e->name, "int")))
        return find_factor(e->args[0], field);
    if (e->kind != KAP_EXPR_BINARY || (e->op != KAP_OP_MUL && e->op != KAP_OP_DIV))
        return NAN;
    const double by = evaluate_constant(e->right);
    return by > 0 ? find_factor(e->left, field) * (e->op == KAP_OP_MUL ? by : 1 / by) : NAN;
}

/* Raises `largest` in the struct threshold_search `ctx` for each comparison of the field with a constant in `e`. For
 * example, "count" * 2 > 10 yields 5. */
static void find_thresholds(void *ctx, const struct kap_expr *e)
{
    struct threshold_search *c = ctx;
    if (!e || e->kind == KAP_EXPR_LITERAL)
        return;
    if (e->kind == KAP_EXPR_BINARY && e->op >= KAP_OP_EQ && e->op <= KAP_OP_GE) {
        c->largest = fmax(c->largest, evaluate_constant(e->right) / find_factor(e->left, c->field));
        c->largest = fmax(c->largest, evaluate_constant(e->left) / find_factor(e->right, c->field));
    }
    find_thresholds(c, e->left);
    find_thresholds(c, e->right);
    for (size_t i = 0; i < e->nargs; i++)
        find_thresholds(c, e->args[i]);
}

double kap_lookback_find_threshold(const struct kap_graph_node *node, struct kap_str field)
{
    const struct kap_graph *g = node->graph;
    struct threshold_search c = { field, 0 };
    KAP_AUTO_FREE const struct kap_graph_node **sorted = kap_graph_sorted(g);
    KAP_AUTO_FREE bool *is_below = KAP_ARRAY(bool, g->n + 1);
    for (size_t i = 0; i < g->n; i++) {
        const struct kap_graph_node *n = sorted[i];
        for (size_t k = 0; k < n->nparents; k++)
            is_below[n->index] |= n->parents[k] == node || is_below[n->parents[k]->index];
        if (is_below[n->index] && n->type->run && n->type->run->expressions)
            n->type->run->expressions(n, find_thresholds, &c);
    }
    return c.largest;
}
