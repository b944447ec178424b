/* Data other than points that all replicas of a task must agree on.
 *
 * sideloads.c makes all replicas switch to the reloaded files of sideload nodes at the same entry. responses.c
 * stores the responses to the requests of tasks in the input log, so that a restart does not repeat the requests. */
#ifndef KAP_CLUSTER_INPUT_INTERNAL_TASK_DATA_H
#define KAP_CLUSTER_INPUT_INTERNAL_TASK_DATA_H

#include "cluster/input/internal/entries.h"

/* --- sideloads.c: reloading the sources of sideload nodes --- */
/* Proposes the entry at which all replicas switch to the reloaded values. `failures` lists the sources that keep their
 * old values. Defined in writes.c. */
void cluster_input_propose_reload(struct kap_cluster_input *input, struct kap_str failures, kap_write_result_fn done,
                                  void *ctx);
/* Serves the RPC that makes this member read its sideload sources. The response lists those that failed. */
enum kap_status cluster_input_read_sideloads(void *cluster_input, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                             struct kap_arena *arena, Kap__Rpc__PeerAnswer *response,
                                             struct kap_error *err);

/* --- responses.c: responses to the requests that tasks make, as with httpPost (control loop) --- */
/* Records in the input log that it will get the responses for all points from this position on. Position 0 withdraws
 * that promise. Like the next two functions, it does nothing without an input log or without the option
 * `stores_responses`. */
void cluster_input_store_responses_from(struct kap_cluster_input *input, kap_position position);
/* Adds the result `code` of the request `key` to the input log. */
void cluster_input_store_response(void *cluster_input, uint64_t key, int64_t code);
/* Loads the recent responses from the input log into the replicated log when the server starts. */
void cluster_input_load_responses(struct kap_cluster_input *input);

#endif
