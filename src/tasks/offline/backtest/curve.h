/* The values that a rule compares with its limits, over time, for a plot.
 *
 * The field is that of the first comparison with a number in the first alert node, or else in a node above it that counts how long a
 * condition holds. The values of all groups are combined, so that the memory does not depend on their number.
 * Ownership: the caller's; it is freed after its rig. Threads: those of the rig. */
#ifndef KAP_TASKS_OFFLINE_BACKTEST_CURVE_H
#define KAP_TASKS_OFFLINE_BACKTEST_CURVE_H

#include "stream/runtime/offline_runner.h"
#include "tasks/offline/backtest/backtest.h"

struct kap_rule_curve;

/* Listens to the rig from now on. NULL: no condition of the rule reads a field. */
struct kap_rule_curve *kap_rule_curve_new(const struct kap_backtest *b, const struct kap_graph *g,
                                          struct kap_runner *runner);
void kap_rule_curve_free(struct kap_rule_curve *c); /* NULL is fine */
/* "curve" of the result; the caller's. NULL: there is no curve, or it has no value. */
json_t *kap_rule_curve_json(const struct kap_rule_curve *c);

#endif
