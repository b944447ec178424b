/* Additions to engine.h for a single server that recognizes repeated writes (cluster/input/direct_writes.h). It works
 * on the points between the check for space in the queues and the submission, and may need them again afterwards.
 * input.c implements these functions.
 *
 * Threads: any except workers. */
#ifndef KAP_STREAM_ENGINE_DIRECT_INPUT_H
#define KAP_STREAM_ENGINE_DIRECT_INPUT_H

#include "stream/engine/engine.h"

/* Returns true if the input has points, and a task, tap or input buffer reads their database. */
bool kap_input_is_read(const struct kap_input *in);
/* Gives the input a second owner, which may read its points even after they were submitted. Each owner releases it with
 * kap_input_free(). Returns `in`. */
struct kap_input *kap_input_share(struct kap_input *in);
/* Does the same as kap_engine_submit(), even if the queues are full. */
void kap_input_submit(struct kap_input *in);

#endif
