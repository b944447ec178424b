/* Declares the built-in node types of TICKscript, such as window(), where() and alert(). Each is a constant descriptor
 * (lang/pipeline/descriptor.h) with the node's properties and run-time callbacks, defined in a file of this folder. To
 * add a type, declare it here and list it in nodes.c. */
#ifndef KAP_STREAM_NODES_NODES_H
#define KAP_STREAM_NODES_NODES_H

#include "stream/runtime/node.h"

/* All built-in types, for the registry in which the names of a script are looked up. The list ends with NULL. */
extern const struct kap_node_type *const kap_node_types[];

extern const struct kap_node_type kap_node_alert;
extern const struct kap_node_type kap_node_stream, kap_node_batch, kap_node_from, kap_node_query, kap_node_query_flux,
    kap_node_query_prom, kap_node_rule, kap_node_http_post, kap_node_sideload;
extern const struct kap_node_type kap_node_where, kap_node_eval, kap_node_window, kap_node_log, kap_node_http_out,
    kap_node_group_by;
extern const struct kap_node_type kap_node_count_field, kap_node_sum, kap_node_mean, kap_node_median, kap_node_mode,
    kap_node_spread, kap_node_stddev, kap_node_min, kap_node_max, kap_node_first, kap_node_last, kap_node_percentile,
    kap_node_top, kap_node_bottom, kap_node_distinct, kap_node_elapsed, kap_node_difference, kap_node_moving_average,
    kap_node_cumulative_sum, kap_node_holt_winters, kap_node_holt_winters_with_fit;
extern const struct kap_node_type kap_node_shift, kap_node_sample, kap_node_derivative, kap_node_change_detect,
    kap_node_state_duration, kap_node_state_count, kap_node_default, kap_node_delete, kap_node_trickle, kap_node_union,
    kap_node_join, kap_node_flatten;
extern const struct kap_node_type kap_node_combine, kap_node_barrier, kap_node_stats, kap_node_deadman,
    kap_node_kapacitor_loopback, kap_node_influxdb_out, kap_node_k8s_autoscale, kap_node_swarm_autoscale,
    kap_node_ec2_autoscale;
/* Makes the alert node ignore points for which `when` is false; deadman() uses this for its extra conditions. If `when`
 * is NULL, no point is ignored. Call it only while the graph is being built. */
void kap_alert_set_filter(struct kap_graph_node *alert, const struct kap_expr *when);
/* The child that stats() and deadman() add below a node without children. Scripts cannot create it. */
extern const struct kap_node_type kap_node_noop;

#endif
