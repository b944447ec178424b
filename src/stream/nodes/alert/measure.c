/* Implements measure.h. It evaluates each operand of an alert condition's AND and OR operators to find the comparison
 * that decides the result. A *timer* is a stateDuration or stateCount node above the alert node. */
#include "stream/nodes/alert/measure.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "stream/nodes/transforms/state_tracking.h"

#include <float.h>
#include <math.h>
#include <stdio.h>

/* Caps the limit of a timer, in nanoseconds or points, so that it fits into an int64_t. */
#define TIMER_MAX 1e18

bool kap_measure_evaluate(const struct kap_lambda_env *point, const struct kap_expr *e, struct kap_value *ret)
{
    struct kap_lambda *l;
    if (kap_lambda_borrow(e, NULL, &l, NULL) != KAP_OK)
        return false;
    const bool has_value = !kap_lambda_stateful(l) && kap_lambda_eval(l, NULL, point, ret, NULL) == KAP_OK;
    kap_lambda_free(l);
    return has_value;
}

bool kap_measure_evaluate_number(const struct kap_lambda_env *point, const struct kap_expr *e, double *ret)
{
    struct kap_value v;
    if (!kap_measure_evaluate(point, e, &v) || (v.type != KAP_FLOAT && v.type != KAP_INT && v.type != KAP_DURATION))
        return false;
    *ret = v.type == KAP_FLOAT ? v.f : (double)v.i;
    return isfinite(*ret);
}

/* --- Finding the deciding comparison --- */

/* Returns whether the expression refers to the field or tag `name`. If `name` is NULL, any name except "time"
 * counts. */
static bool reads_name(const struct kap_expr *e, const struct kap_str *name)
{
    if (!e || e->kind == KAP_EXPR_LITERAL)
        return false;
    if (e->kind == KAP_EXPR_REFERENCE)
        return name ? kap_str_eq(e->name, *name) : !kap_str_is(e->name, "time");
    for (size_t i = 0; i < e->nargs; i++)
        if (reads_name(e->args[i], name))
            return true;
    return reads_name(e->left, name) || reads_name(e->right, name);
}

/* The result of evaluating a part of a condition. */
struct outcome {
    /* The comparison that decides this part, if there is one. */
    struct kap_comparison comparison;
    /* How near the part is to being true, in ascending order:
     * - EXCLUDED: false whatever the measured value is, such as a test for another host.
     * - UNKNOWN: it cannot be evaluated.
     * - NOT_REACHED: false because the value has not reached the limit.
     * - SATISFIED: true. */
    enum { EXCLUDED, UNKNOWN, NOT_REACHED, SATISFIED } result;
};

/* Returns the operator for swapped operands: a < b becomes b > a. */
static enum kap_op mirror_operator(enum kap_op op)
{
    return op == KAP_OP_LT ? KAP_OP_GT : op == KAP_OP_LE ? KAP_OP_GE : op == KAP_OP_GT ? KAP_OP_LT : KAP_OP_LE;
}

/* Evaluates an expression that is neither AND nor OR. The outcome has a comparison only if the expression compares two
 * numbers and reads the point. */
static struct outcome evaluate_operand(const struct kap_lambda_env *point, const struct kap_expr *e)
{
    struct kap_value truth;
    if (!kap_measure_evaluate(point, e, &truth) || truth.type != KAP_BOOL)
        return (struct outcome){ .result = UNKNOWN };
    const struct outcome without_limit = { .result = truth.b ? SATISFIED : EXCLUDED };
    if (e->kind != KAP_EXPR_BINARY || e->op < KAP_OP_LT || e->op > KAP_OP_GE || !reads_name(e, NULL))
        return without_limit;
    const bool is_mirrored = !reads_name(e->left, NULL);
    struct kap_comparison c = { .e = e,
                                .measured = is_mirrored ? e->right : e->left,
                                .op = is_mirrored ? mirror_operator(e->op) : e->op };
    if (!kap_measure_evaluate_number(point, c.measured, &c.value) ||
        !kap_measure_evaluate_number(point, is_mirrored ? e->left : e->right, &c.limit))
        return without_limit;
    c.distance = truth.b ? 0 : fabs(c.value - c.limit);
    return (struct outcome){ c, truth.b ? SATISFIED : NOT_REACHED };
}

/* Returns whether `a` is nearer to being true than `b`. If their results are equal, an outcome with a comparison wins,
 * and then the smaller distance to the limit. */
static bool is_nearer(const struct outcome *a, const struct outcome *b)
{
    if (a->result != b->result)
        return a->result > b->result;
    return a->comparison.e && (!b->comparison.e || a->comparison.distance < b->comparison.distance);
}

/* Evaluates a condition recursively. For AND the operand that is farthest from being true decides, for OR the nearest
 * one. */
static struct outcome evaluate_condition(const struct kap_lambda_env *point, const struct kap_expr *e)
{
    if (e->kind != KAP_EXPR_BINARY || (e->op != KAP_OP_AND && e->op != KAP_OP_OR))
        return evaluate_operand(point, e);
    const struct outcome a = evaluate_condition(point, e->left), b = evaluate_condition(point, e->right);
    if (e->op == KAP_OP_OR)
        return is_nearer(&b, &a) ? b : a;
    struct outcome both = !a.comparison.e || (b.comparison.e && is_nearer(&a, &b)) ? b : a;
    both.result = a.result < b.result ? a.result : b.result;
    return both;
}

struct kap_comparison kap_comparison_find(const struct kap_lambda_env *point, const struct kap_expr *condition)
{
    return evaluate_condition(point, condition).comparison;
}

/* --- Following timers --- */

/* Returns the nearest timer above the node whose field the expression reads, or NULL. The search ends at a node with
 * several parents, because a join renames fields. */
static const struct kap_tracking_config *find_timer(const struct kap_graph_node *node, const struct kap_expr *e)
{
    while (node->nparents == 1) {
        node = node->parents[0];
        const struct kap_tracking_config *timer = node->type->run == &kap_tracking_run ? node->config : NULL;
        if (timer && reads_name(e, &timer->as))
            return timer;
    }
    return NULL;
}

const struct kap_expr *kap_measure_find_timer_condition(const struct kap_graph_node *alert, struct kap_str field)
{
    const struct kap_expr reference = { .kind = KAP_EXPR_REFERENCE, .name = field };
    const struct kap_tracking_config *timer = find_timer(alert, &reference);
    return timer ? timer->expression : NULL;
}

struct kap_measure kap_measure_find(const struct kap_graph_node *alert, const struct kap_lambda_env *point,
                                    const struct kap_expr *condition)
{
    const struct kap_comparison direct = kap_comparison_find(point, condition);
    const struct kap_tracking_config *timer = find_timer(alert, direct.e ? direct.measured : condition);
    /* An upper limit on the timer's field can be met while the timer's condition is false, so that condition is not
     * followed. */
    if (!timer || direct.op == KAP_OP_LT || direct.op == KAP_OP_LE)
        return (struct kap_measure){ condition, direct };
    struct kap_measure m = { timer->expression, kap_comparison_find(point, timer->expression) };
    if (!direct.e || direct.measured->kind != KAP_EXPR_REFERENCE || direct.limit < 0)
        return m;
    if (timer->counts_points)
        m.for_points = (int64_t)fmin(direct.op == KAP_OP_GT ? floor(direct.limit) + 1 : ceil(direct.limit), TIMER_MAX);
    else
        m.for_ns = llround(fmin(direct.limit * (double)timer->unit_ns, TIMER_MAX));
    return m;
}

/* --- Writing descriptions --- */

void kap_comparison_write_name(const struct kap_comparison *c, struct kap_buf *out)
{
    if (c->measured->kind == KAP_EXPR_REFERENCE)
        kap_buf_add(out, c->measured->name);
    else
        kap_expr_format(out, c->measured);
}

/* The significant digits of a number in a description. A limit with more than LIMIT_DIGITS_MAX was computed, and is
 * rounded like a value. */
enum { USUAL_DIGITS = 4, LIMIT_DIGITS_MAX = 9 };

struct number_text {
    char s[32];
};

/* Rounds to `digits` significant digits, but keeps all digits before the decimal point. */
static struct number_text round_number(double value, int digits)
{
    struct number_text text;
    if (fabs(value) >= pow(10, digits - 1) && fabs(value) < 1e18)
        snprintf(text.s, sizeof text.s, "%.0f", value);
    else
        snprintf(text.s, sizeof text.s, "%.*g", KAP_MIN(digits, DBL_DECIMAL_DIG), value);
    return text;
}

static double round_to_digits(double value, int digits)
{
    return strtod(round_number(value, digits).s, NULL);
}

/* Returns the digits with which the limit appears as its author has written it, and differs from an unequal value. */
static int choose_digits(double value, double limit)
{
    int digits = USUAL_DIGITS;
    if (round_to_digits(limit, LIMIT_DIGITS_MAX) == limit)
        while (round_to_digits(limit, digits) != limit)
            digits++;
    while (digits < DBL_DECIMAL_DIG && value != limit &&
           round_to_digits(value, digits) == round_to_digits(limit, digits))
        digits++;
    return digits;
}

void kap_measure_write_number(double value, double limit, struct kap_buf *out)
{
    kap_buf_adds(out, round_number(value, choose_digits(value, limit)).s);
}

void kap_comparison_write_limit(const struct kap_comparison *c, struct kap_buf *out)
{
    static const char *const words[] = {
        [KAP_OP_LT] = "less than ", [KAP_OP_LE] = "at most ", [KAP_OP_GT] = "more than ", [KAP_OP_GE] = "at least "
    };
    kap_buf_adds(out, words[c->op]);
    kap_buf_adds(out, round_number(c->limit, choose_digits(c->value, c->limit)).s);
}

void kap_measure_write_timer(const struct kap_measure *m, struct kap_buf *out)
{
    if (m->for_points > 1)
        kap_buf_addf(out, " for %lld points", (long long)m->for_points);
    if (m->for_ns > 0) {
        kap_buf_adds(out, " for ");
        kap_duration_format_influx(out, m->for_ns);
    }
}
