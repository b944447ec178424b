/* Attaches a trace to a running task, so that a user can follow a sample of its messages from node to node.
 * stream/runtime/trace.h describes what a trace records.
 *
 * Threads: any except workers. Both functions wait for the task's worker. */
#ifndef KAP_STREAM_ENGINE_TRACE_H
#define KAP_STREAM_ENGINE_TRACE_H

#include "stream/engine/engine.h"
#include "stream/runtime/trace.h"

/* Starts a trace of the task `id`. The caller ends `*ret` with kap_engine_untrace(). Returns KAP_ENOTFOUND if the task
 * is not executing. */
enum kap_status kap_engine_trace(struct kap_engine *e, struct kap_str id, const struct kap_trace_options *opt,
                                 struct kap_trace **ret, struct kap_error *err);
/* Ends and releases a trace. After the return, no callback of its options is called. Accepts NULL for `t`. */
void kap_engine_untrace(struct kap_engine *e, struct kap_str id, struct kap_trace *t);

#endif
