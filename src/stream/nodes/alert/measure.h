/* Finds the measured value and its limit in a condition of an alert node, such as "used" and 85 in `"used" > 85`. Alert
 * messages and the page that explains an alert show them.
 *
 * A *timer* is a stateDuration or stateCount node above the alert node. If the condition reads a timer's field, the
 * value and the limit are taken from the timer's own condition.
 *
 * In all functions `point` supplies the fields and tags for which expressions are evaluated. Expressions are borrowed
 * from the task's graph. There is no shared state, so any thread may call the functions. */
#ifndef KAP_STREAM_NODES_MEASURE_H
#define KAP_STREAM_NODES_MEASURE_H

#include "lang/lambda/lambda.h"
#include "lang/pipeline/graph.h"

/* A comparison of two numbers (<, <=, > or >=) within a condition, evaluated for one point. */
struct kap_comparison {
    /* The whole comparison. NULL if none decides the condition; the other fields are then unset. */
    const struct kap_expr *e;
    /* The operand that reads the point. The other operand is the limit. */
    const struct kap_expr *measured;
    /* The operator, as it would be written with the limit on the right side. */
    enum kap_op op;
    /* The values of the two operands, and how far apart they are if the comparison is false (otherwise 0). */
    double value, limit, distance;
};

/* What an alert condition measures, with a timer taken into account. */
struct kap_measure {
    /* The condition of the alert level, or that of the timer which it reads. */
    const struct kap_expr *condition;
    /* The comparison that decides `condition`. */
    struct kap_comparison comparison;
    /* For how long or for how many points the timer's condition must be true. Both are 0 without such a limit. */
    int64_t for_ns, for_points;
};

/* Evaluates an expression for the point. Returns false if that fails, or if the expression is stateful. */
bool kap_measure_evaluate(const struct kap_lambda_env *point, const struct kap_expr *e, struct kap_value *ret);
/* Like kap_measure_evaluate(), but also returns false unless the result is a finite number or a duration. */
bool kap_measure_evaluate_number(const struct kap_lambda_env *point, const struct kap_expr *e, double *ret);
/* Returns the comparison that decides the condition: for AND the one that is farthest from being true, and for OR the
 * nearest one. Timers are not followed, so the result may be a comparison of a timer's field. */
struct kap_comparison kap_comparison_find(const struct kap_lambda_env *point, const struct kap_expr *condition);
/* Like kap_comparison_find() for a condition of the node `alert`, but follows a timer to its own condition. */
struct kap_measure kap_measure_find(const struct kap_graph_node *alert, const struct kap_lambda_env *point,
                                    const struct kap_expr *condition);
/* Returns the condition of the timer above `alert` that writes `field`, or NULL if there is no such timer. */
const struct kap_expr *kap_measure_find_timer_condition(const struct kap_graph_node *alert, struct kap_str field);

/* These append the parts of a description: the measured name ("used"), the limit ("more than 85"), and the timer's
 * limit (" for 5m", or nothing without one). */
void kap_comparison_write_name(const struct kap_comparison *c, struct kap_buf *out);
void kap_comparison_write_limit(const struct kap_comparison *c, struct kap_buf *out);
void kap_measure_write_timer(const struct kap_measure *m, struct kap_buf *out);
/* Appends a value with four significant digits, or with all that precede the decimal point. It gets more if `limit` has
 * more, or if the two would otherwise look equal. `limit` is NAN if the value is not compared with a number. */
void kap_measure_write_number(double value, double limit, struct kap_buf *out);

#endif
