/* Makes all replicas of a node emit the same outputs, although each computes its own and they may differ. The UDF node
 * uses this, because a user-defined function may read a clock, for example. A replica is the same task on another
 * member of the cluster.
 *
 * Outputs are numbered from the node's first input. Each replica offers its next outputs as a *block*, in a shared call
 * (base/daemon/shared_call.h), so that the replicated log selects one offer for all. Every replica emits the selected
 * block. For each output in a block of another replica it discards an own output of the same group. So if a member
 * fails, the others still have the outputs that it had not logged. The member that supplied a block is preferred for
 * the next one.
 *
 * Replicas that began with different inputs share no blocks, and each emits its own outputs.
 *
 * Ownership: the node owns the object. Threads: the worker of the node's task. */
#ifndef KAP_STREAM_RUNTIME_AGREED_OUTPUTS_H
#define KAP_STREAM_RUNTIME_AGREED_OUTPUTS_H

#include "stream/runtime/node.h"
#include "stream/runtime/snapshot.h"

struct kap_agreed;

/* Creates the object for node `n`. `emit` is called for each agreed output, with the bytes that some replica has passed
 * to kap_agreed_add_output(). */
struct kap_agreed *kap_agreed_new(struct kap_node *n,
                                  void (*emit)(struct kap_node *n, void *state, struct kap_str output));
void kap_agreed_free(struct kap_agreed *a);

/* Must be called for each input of the node. The first one starts the numbering of the outputs. */
void kap_agreed_note_input(struct kap_agreed *a, struct kap_str input);
/* Reports that the node has lost input, so that its numbering no longer matches that of the other replicas. */
void kap_agreed_note_loss(struct kap_agreed *a);
/* Must be called for each output. Returns true if no agreement is needed, and the caller then emits the output itself.
 * Otherwise the caller passes it to kap_agreed_add_output(). */
bool kap_agreed_pass_output(struct kap_agreed *a);
/* Queues a copy of an encoded output until the replicas agree. `group` is a hash of its group. */
void kap_agreed_add_output(struct kap_agreed *a, uint64_t group, struct kap_str output);
size_t kap_agreed_count_bytes(const struct kap_agreed *a); /* Returns the size of the queued outputs. */

/* Emits the selected block if it has arrived, and offers the next one. Call it when the node is woken, after adding new
 * outputs. Returns true if outputs were emitted. */
bool kap_agreed_emit_outputs(struct kap_agreed *a);
/* Emits the queued outputs when the task is being stopped. Waits a few seconds at most for the other replicas. */
void kap_agreed_drain_outputs(struct kap_agreed *a);

/* Returns whether there is anything that a snapshot must contain. */
bool kap_agreed_has_state(struct kap_agreed *a);
/* These two write and read the numbering and the queued outputs, as part of the node's snapshot. */
void kap_agreed_save(struct kap_agreed *a, struct kap_snap *w);
void kap_agreed_load(struct kap_agreed *a, struct kap_snap *r);

#endif
