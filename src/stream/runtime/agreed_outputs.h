/* Makes the replicas of a node emit the same outputs, although each computes its own, as a UDF does that reads a clock.
 *
 * The outputs are numbered from the node's first input. A replica offers its next ones as a *block*, which is work that one replica does for
 * all (base/shared_call.h). All emit the block that the log has, and for each of its outputs discard an own one of the same group. So the
 * outputs that a failed member has not logged are still with the others. The member that has supplied a block is preferred for the next.
 * Replicas that have begun with different inputs share no blocks, and each emits its own outputs.
 * Ownership: the node's. Threads: its worker. */
#ifndef KAP_STREAM_RUNTIME_AGREED_OUTPUTS_H
#define KAP_STREAM_RUNTIME_AGREED_OUTPUTS_H

#include "stream/runtime/node.h"
#include "stream/runtime/snapshot.h"

struct kap_agreed;

/* `emit` gets what a replica has passed to kap_agreed_add_output(). */
struct kap_agreed *kap_agreed_new(struct kap_node *n,
                                  void (*emit)(struct kap_node *n, void *state, struct kap_str output));
void kap_agreed_free(struct kap_agreed *a);

void kap_agreed_note_input(struct kap_agreed *a, struct kap_str input);
void kap_agreed_note_loss(
    struct kap_agreed *a); /* of input, so that the numbers are no longer those of the other replicas */
/* For each output. True: there is nobody to agree with, and the caller emits it. Otherwise the caller adds it. */
bool kap_agreed_pass_output(struct kap_agreed *a);
void kap_agreed_add_output(struct kap_agreed *a, uint64_t group, struct kap_str output);
size_t kap_agreed_count_bytes(const struct kap_agreed *a); /* that wait */

/* When the node wakes, after it has added outputs. True: some were emitted. */
bool kap_agreed_emit_outputs(struct kap_agreed *a);
void kap_agreed_drain_outputs(struct kap_agreed *a); /* The task is being stopped. Waits for a moment. */

bool kap_agreed_has_state(struct kap_agreed *a);
void kap_agreed_save(struct kap_agreed *a, struct kap_snap *w);
void kap_agreed_load(struct kap_agreed *a, struct kap_snap *r);

#endif
