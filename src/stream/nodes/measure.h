/* Finds the measured value and its limit in a condition of an alert node, for the alert's page and for messages. If the condition
 * reads the field of a stateDuration or stateCount node, a *timer*, they are in the condition of that node.
 * Ownership: expressions are borrowed from the graph. Threads: none of its own. */
#ifndef KAP_STREAM_NODES_MEASURE_H
#define KAP_STREAM_NODES_MEASURE_H

#include "lang/lambda/lambda.h"
#include "lang/pipeline/graph.h"

struct kap_comparison {
    const struct kap_expr *e; /* NULL: no comparison of numbers decides the condition */
    const struct kap_expr *measured;
    enum kap_op op; /* with the limit on the right side */
    double value, limit, distance;
};

struct kap_measure {
    const struct kap_expr *condition; /* of the level, or of its timer */
    struct kap_comparison comparison;
    int64_t for_ns, for_points; /* the limit of the timer; 0: there is none */
};

/* False: the expression fails, or has a state. */
bool kap_measure_evaluate(const struct kap_lambda_env *point, const struct kap_expr *e, struct kap_value *ret);
bool kap_measure_evaluate_number(const struct kap_lambda_env *point, const struct kap_expr *e, double *ret);
/* The comparison that decides the condition itself, which may be that of a timer. */
struct kap_comparison kap_comparison_find(const struct kap_lambda_env *point, const struct kap_expr *condition);
struct kap_measure kap_measure_find(const struct kap_graph_node *alert, const struct kap_lambda_env *point,
                                    const struct kap_expr *condition);
/* The condition of the timer above the node that writes this field; NULL: none does. */
const struct kap_expr *kap_measure_find_timer_condition(const struct kap_graph_node *alert, struct kap_str field);

/* These append "used", "more than 85" and " for 5m". */
void kap_comparison_write_name(const struct kap_comparison *c, struct kap_buf *out);
void kap_comparison_write_limit(const struct kap_comparison *c, struct kap_buf *out);
void kap_measure_write_timer(const struct kap_measure *m, struct kap_buf *out);
/* Appends a rounded value. It has further digits if it would look equal to `other`. */
void kap_measure_write_number(double value, double other, struct kap_buf *out);

#endif
