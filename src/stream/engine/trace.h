/* Follows single messages through a running task: see stream/runtime/trace.h. */
#ifndef KAP_STREAM_ENGINE_TRACE_H
#define KAP_STREAM_ENGINE_TRACE_H

#include "stream/engine/engine.h"
#include "stream/runtime/trace.h"

/* KAP_ENOTFOUND: it does not execute. *ret is owned: kap_engine_untrace(). */
enum kap_status kap_engine_trace(struct kap_engine *e, struct kap_str id, const struct kap_trace_options *opt,
                                 struct kap_trace **ret, struct kap_error *err);
/* When it returns, nothing of the options is called any more. NULL is fine. */
void kap_engine_untrace(struct kap_engine *e, struct kap_str id, struct kap_trace *t);

#endif
