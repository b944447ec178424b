/* Records the field that a backtested rule compares with its thresholds, for a plot (curve.h). It finds the field and
 * the thresholds (called limits here and in the JSON) in the rule's conditions. Then it captures the input of the alert
 * node into a fixed number of time slots. */
#include "tasks/offline/backtest/curve.h"

#include "base/data/group.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "stream/nodes/nodes.h"

#include <math.h>

enum { MAX_SLOTS = 600, MAX_LIMITS = 8 };

/* Minimum, maximum, mean and number of the values in one time step. */
struct slot {
    double low, high, mean;
    uint64_t n;
};

/* A constant with which a condition compares the field. */
struct limit {
    double value;
    int line; /* Line of the comparison in the script. */
};

struct kap_rule_curve {
    const struct kap_backtest *b;
    /* The field whose values are recorded. */
    const struct kap_sym *field;
    struct limit limits[MAX_LIMITS];
    size_t nlimits;
    /* The first name that any condition reads. It becomes `field` if nothing is compared with a number. */
    const struct kap_sym *first_reference;
    /* The current batch belongs to a group that the curve includes. */
    bool is_batch_wanted;
    /* Duration of one slot. The extent of the data is not known in advance, so it is doubled whenever the values do not
     * fit. */
    int64_t step_s;
    /* slots[0] begins at `first_step` * `step_s` seconds since the epoch. */
    int64_t first_step;
    /* Number of slots up to the last one in use. */
    size_t n;
    struct slot slots[MAX_SLOTS];
};

/* --- Finding the field and its limits --- */

static bool is_number(const struct kap_value *v)
{
    return v->type == KAP_INT || (v->type == KAP_FLOAT && isfinite(v->f));
}

static double to_double(const struct kap_value *v)
{
    return v->type == KAP_INT ? (double)v->i : v->f;
}

/* Records a limit if `name` refers to the curve's field and `limit` is a numeric constant. The first such pair selects
 * the field. */
static void add_limit(struct kap_rule_curve *c, const struct kap_expr *name, const struct kap_expr *limit, int line)
{
    const bool negated = limit->kind == KAP_EXPR_UNARY && limit->op == KAP_OP_NEG;
    const struct kap_expr *number = negated ? limit->left : limit;
    if (name->kind != KAP_EXPR_REFERENCE || number->kind != KAP_EXPR_LITERAL || !is_number(&number->value))
        return;
    if (!c->field)
        c->field = kap_sym(name->name);
    if (c->field == kap_sym(name->name) && c->nlimits < MAX_LIMITS)
        c->limits[c->nlimits++] = (struct limit){ (negated ? -1 : 1) * to_double(&number->value), line };
}

/* Searches an expression recursively for comparisons of a field with a constant. */
static void scan_condition(void *ctx, const struct kap_expr *e)
{
    struct kap_rule_curve *c = ctx;
    if (e->kind == KAP_EXPR_LITERAL)
        return;
    if (e->kind == KAP_EXPR_REFERENCE && !c->first_reference)
        c->first_reference = kap_sym(e->name);
    if (e->kind == KAP_EXPR_BINARY && e->op >= KAP_OP_EQ && e->op <= KAP_OP_GE) {
        add_limit(c, e->left, e->right, e->line);
        add_limit(c, e->right, e->left, e->line);
    }
    if (e->left)
        scan_condition(c, e->left);
    if (e->right)
        scan_condition(c, e->right);
    for (size_t i = 0; i < e->nargs; i++)
        scan_condition(c, e->args[i]);
}

static bool is_of_kind(const struct kap_graph_node *n, const struct kap_node_type *type)
{
    return strcmp(n->type->kind, type->kind) == 0;
}

static bool tracks_state(const struct kap_graph_node *n)
{
    return is_of_kind(n, &kap_node_state_duration) || is_of_kind(n, &kap_node_state_count);
}

/* Selects the field and its limits, and returns the parent of `alert`, whose output has the field. Returns NULL if
 * there is no field. The conditions of stateDuration and stateCount nodes come first, because a limit on the data is
 * more informative than one on the duration or count that they compute. */
static const struct kap_graph_node *select_field(struct kap_rule_curve *c, const struct kap_graph_node *alert)
{
    const struct kap_graph_node *above = alert->parents[0];
    for (const struct kap_graph_node *n = above; tracks_state(n); n = n->parents[0])
        n->type->run->expressions(n, scan_condition, c);
    alert->type->run->expressions(alert, scan_condition, c);
    if (!c->field)
        c->field = c->first_reference;
    return c->field ? above : NULL;
}

/* --- Recording values --- */

static int64_t floor_div(int64_t a, int64_t b)
{
    return a / b - (a % b < 0);
}

static void merge_slot(struct slot *to, const struct slot *from)
{
    if (from->n == 0)
        return;
    const double share = (double)from->n / (double)(to->n + from->n);
    to->low = to->n ? fmin(to->low, from->low) : from->low;
    to->high = to->n ? fmax(to->high, from->high) : from->high;
    to->mean = to->mean * (1 - share) + from->mean * share;
    to->n += from->n;
}

/* Shifts the slots, and merges them into longer steps if necessary, so that one of them covers the time `step` *
 * c->step_s. */
static void extend_slots(struct kap_rule_curve *c, int64_t step)
{
    const int64_t low = KAP_MIN(c->first_step, step), high = KAP_MAX(c->first_step + (int64_t)c->n - 1, step);
    int64_t factor = 1;
    while (floor_div(high, factor) - floor_div(low, factor) >= MAX_SLOTS)
        factor *= 2;
    KAP_AUTO_FREE struct slot *moved = KAP_ARRAY(struct slot, MAX_SLOTS);
    const int64_t first = floor_div(low, factor);
    for (size_t i = 0; i < c->n; i++)
        merge_slot(&moved[floor_div(c->first_step + (int64_t)i, factor) - first], &c->slots[i]);
    memcpy(c->slots, moved, sizeof c->slots);
    c->n = (size_t)(floor_div(high, factor) - first + 1);
    c->first_step = first;
    c->step_s *= factor;
}

/* Adds the point's value of the field to its slot. Ignores values that are not numbers, and points before the tested
 * range. */
static void add_value(struct kap_rule_curve *c, const struct kap_point *p)
{
    const struct kap_value *v = kap_point_field(p, c->field);
    if (!v || !is_number(v) || p->time_ns < c->b->from_ns)
        return;
    const int64_t time_s = floor_div(p->time_ns, KAP_S), step = floor_div(time_s, c->step_s);
    if (c->n == 0)
        c->first_step = step;
    if (step < c->first_step || step >= c->first_step + MAX_SLOTS)
        extend_slots(c, step);
    const size_t i = (size_t)(floor_div(time_s, c->step_s) - c->first_step);
    const double value = to_double(v);
    merge_slot(&c->slots[i], &(struct slot){ value, value, value, 1 });
    c->n = KAP_MAX(c->n, i + 1);
}

static bool is_group_included(const struct kap_rule_curve *c, const struct kap_group *g)
{
    return !c->b->curve_group.p || (g && kap_str_eq(kap_group_id(g), c->b->curve_group));
}

static void on_point(void *ctx, const struct kap_point *p)
{
    if (is_group_included(ctx, p->group))
        add_value(ctx, p);
}

static void on_batch_begin(void *ctx, const struct kap_batch_begin *b)
{
    struct kap_rule_curve *c = ctx;
    c->is_batch_wanted = is_group_included(c, b->group);
}

static void on_batch_point(void *ctx, const struct kap_point *p)
{
    struct kap_rule_curve *c = ctx;
    if (c->is_batch_wanted)
        add_value(c, p);
}

/* --- Creation and output --- */

struct kap_rule_curve *kap_rule_curve_new(const struct kap_backtest *b, const struct kap_graph *g,
                                          struct kap_runner *runner)
{
    size_t i = 0;
    while (i < g->n && !is_of_kind(g->nodes[i], &kap_node_alert))
        i++;
    struct kap_rule_curve *c = KAP_NEW(struct kap_rule_curve);
    const struct kap_graph_node *source = i < g->n ? select_field(c, g->nodes[i]) : NULL;
    if (!source) {
        kap_free(c);
        return NULL;
    }
    c->b = b;
    c->step_s = 1;
    const struct kap_capture capture = {
        .point = on_point, .begin = on_batch_begin, .batch_point = on_batch_point, .ctx = c
    };
    kap_runner_capture(runner, source->name, &capture);
    return c;
}

void kap_rule_curve_free(struct kap_rule_curve *c)
{
    kap_free(c);
}

json_t *kap_rule_curve_json(const struct kap_rule_curve *c)
{
    if (!c || c->n == 0)
        return NULL;
    json_t *limits = json_array(), *values = json_array();
    for (size_t i = 0; i < c->nlimits; i++)
        json_array_append_new(limits, json_pack("{s:f,s:i}", "value", c->limits[i].value, "line", c->limits[i].line));
    for (size_t i = 0; i < c->n; i++) {
        const struct slot *s = &c->slots[i];
        const json_int_t time_s = (c->first_step + (int64_t)i) * c->step_s;
        if (s->n)
            json_array_append_new(values, json_pack("[I,f,f,f]", time_s, s->low, s->mean, s->high));
    }
    return json_pack("{s:s,s:I,s:o,s:o}", "field", kap_sym_str(c->field).p, "step", (json_int_t)c->step_s, "limits",
                     limits, "values", values);
}
