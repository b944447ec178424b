/* Follows single messages through a running task. A sample of those that enter it is recorded at every node, each
 * as one line of JSON:
 *
 *     {"at":"from1","point":{"name":"cpu","tags":{..},"fields":{..},"time":".."},
 *      "steps":[{"node":"from1","point":{..}},{"node":"mean3","batch":{"name":..,"tags":..,"time":..}}],
 *      "ends":[{"node":"where2","why":"the condition was false"}],
 *      "errors":[{"node":"eval3","error":".."}],"more":7}
 *
 * "steps" has what the nodes emitted, in order (the first KAP_TRACE_STEPS; "more" counts the others). "ends" has
 * the nodes that received something and emitted nothing while the message was processed.
 *
 * A task without a trace needs one comparison for each message. A task has one trace at a time: a new one ends the
 * previous one. */
#ifndef KAP_STREAM_RUNTIME_TRACE_H
#define KAP_STREAM_RUNTIME_TRACE_H

#include "stream/runtime/instance.h"

enum { KAP_TRACE_STEPS = 64 };

struct kap_trace;

struct kap_trace_options {
    uint32_t every;      /* follow one message of so many; 0: 1 */
    uint32_t per_second; /* at most; 0: 20 */
    /* On the task's worker: must not wait, nor call the engine. `line` ends with a newline. */
    void (*line)(void *ctx, struct kap_str line);
    void (*end)(void *ctx); /* the task has stopped, or another trace began; no line comes after it */
    void *ctx;
};

/* Owned by who asks: kap_trace_close(), kap_trace_unref(). */
struct kap_trace *kap_trace_new(const struct kap_trace_options *opt);
void kap_trace_unref(struct kap_trace *t);
void kap_trace_close(struct kap_trace *t); /* when it returns, nothing of the options is called any more */

/* On the shard's worker. */
void kap_trace_begin(struct kap_instance *s, struct kap_trace *t);  /* ends the one before */
void kap_trace_finish(struct kap_instance *s, struct kap_trace *t); /* unless a new trace has begun */

/* For the run time: each message, and what nodes say of it. */
void kap_trace_enter(struct kap_trace *t, const struct kap_node *at, const struct kap_point *p,
                     const struct kap_batch_begin *b);
void kap_trace_error(struct kap_trace *t, const struct kap_node *n, const char *text);
void kap_trace_leave(struct kap_trace *t);
void kap_trace_ended(struct kap_trace *t); /* the shard goes */

#endif
