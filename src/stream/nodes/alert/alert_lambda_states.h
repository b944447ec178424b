/* Keeps the states of an alert node's stateful expressions, such as sigma(), separately for each group, so that a host
 * is compared only with its own past. alert_impl.h explains the node.
 *
 * The one group of ungrouped data uses the states in struct compiled, which are a part of the node-wide snapshot. Every
 * other group gets its own when it first needs them, and saves them in a supplement.
 *
 * Threads: the worker of the task instance. */
#ifndef KAP_STREAM_NODES_ALERT_LAMBDA_STATES_H
#define KAP_STREAM_NODES_ALERT_LAMBDA_STATES_H

#include "stream/nodes/alert/alert_impl.h"
#include "stream/runtime/snapshot.h"

/* The version that marks the record of a group's states among the records of alert_save.c. */
#define LAMBDA_STATES_VERSION 5

/* The place of each expression's state. That of a condition or reset expression is the first one plus its level. */
enum { CONDITION_STATES = 0, RESET_STATES = LEVELS, WHEN_STATE = 2 * LEVELS, LAMBDA_STATES };

/* Returns the group's state of the expression at `place`, borrowed. That expression must be stateful. */
struct kap_lambda_state *alert_get_lambda_state(struct kap_node *n, struct state *s, const struct kap_group *kg,
                                                int place);
/* Discards the states of a group that is closed. */
void alert_forget_lambda_states(struct kap_node *n, struct state *s, const struct kap_group *kg);
/* Writes the supplement of a group that has its own states. */
void alert_save_lambda_states(struct kap_node *n, const struct state *s, const struct kap_group *kg);
/* Reads the rest of that supplement, after its version. */
enum kap_status alert_load_lambda_states(struct kap_node *n, struct state *s, const struct kap_group *kg,
                                         struct kap_snap *r, struct kap_error *err);

#endif
