/* The curve of a backtest: the values of the field that a rule (a TICKscript under test) compares with its thresholds,
 * summarized over time so that they can be plotted. rule.c creates the curve, and result.c adds it to the result.
 *
 * The field is the first one that is compared with a number. The search covers the stateDuration and stateCount nodes
 * directly above the first alert node, and then that alert node. Without such a comparison, it is the first field that
 * their conditions read. The values of all groups are combined, so that the memory does not depend on the number of
 * groups.
 *
 * Ownership: the caller owns the curve, and frees it after the offline runner. Threads: the thread that drives the
 * runner. */
#ifndef KAP_TASKS_OFFLINE_BACKTEST_CURVE_H
#define KAP_TASKS_OFFLINE_BACKTEST_CURVE_H

#include "stream/runtime/offline_runner.h"
#include "tasks/offline/backtest/backtest.h"

struct kap_rule_curve;

/* Creates a curve that records, from now on, the input of the first alert node of `g`, which runs on `runner`. `b` is
 * borrowed. Returns NULL if there is no alert node or no condition reads a field. */
struct kap_rule_curve *kap_rule_curve_new(const struct kap_backtest *b, const struct kap_graph *g,
                                          struct kap_runner *runner);
void kap_rule_curve_free(struct kap_rule_curve *c); /* Accepts NULL. */
/* Returns the "curve" object of the backtest's result, which the caller owns: the field, its thresholds, and for each
 * time step the minimum, mean and maximum. Returns NULL if `c` is NULL or has no values. */
json_t *kap_rule_curve_json(const struct kap_rule_curve *c);

#endif
