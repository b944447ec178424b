/* A *trace* follows a sample of the messages through a running task, so that a user can see what each node does with
 * them. Each sampled message yields one line of JSON:
 *
 *      {"at":"from1","point":{"name":"cpu","tags":{..},"fields":{..},"time":".."},
 *       "steps":[{"node":"from1","point":{..}},{"node":"mean3","batch":{"name":..,"tags":..,"time":..}}],
 *       "ends":[{"node":"where2","why":"the condition was false"}],
 *       "errors":[{"node":"eval3","error":".."}],"more":7}
 *
 * "at" is the node at which the message entered. "steps" lists what the nodes emitted, in order, up to KAP_TRACE_STEPS
 * items, and "more" counts the rest. "ends" lists the nodes that received something but emitted nothing.
 *
 * A task has at most one trace, and a new one ends the previous one. A task without a trace pays only one comparison
 * for each message.
 *
 * Threads: any thread may create, close and release a trace. The other functions run on the worker of the task. */
#ifndef KAP_STREAM_RUNTIME_TRACE_H
#define KAP_STREAM_RUNTIME_TRACE_H

#include "stream/runtime/instance.h"

enum { KAP_TRACE_STEPS = 64 };

struct kap_trace;

struct kap_trace_options {
    /* One in this many messages is traced. A value of 0 means 1. */
    uint32_t every;
    /* Maximum number of traced messages per second. A value of 0 means 20. */
    uint32_t per_second;
    /* Receives each line, which ends with a newline. It runs on the task's worker, and must neither block nor call the
     * engine. */
    void (*line)(void *ctx, struct kap_str line);
    /* Is called when the task has stopped or another trace has begun. No line follows. May be NULL. */
    void (*end)(void *ctx);
    void *ctx;
};

/* Creates a trace. The caller ends it with kap_trace_close(), and then releases it with kap_trace_unref(). */
struct kap_trace *kap_trace_new(const struct kap_trace_options *opt);
void kap_trace_unref(struct kap_trace *t);
/* Stops the output. Once this has returned, no callback of the options is called any more. */
void kap_trace_close(struct kap_trace *t);

/* Attaches the trace to a task instance, which takes its own reference. Ends the instance's previous trace. */
void kap_trace_begin(struct kap_instance *s, struct kap_trace *t);
/* Detaches the trace from the instance without calling end(). Does nothing if another trace has replaced it. */
void kap_trace_finish(struct kap_instance *s, struct kap_trace *t);

/* The runtime calls the remaining functions. This one reports that the point `p` or the batch `b` enters the task at
 * the node `at`, and decides whether it is traced. */
void kap_trace_enter(struct kap_trace *t, const struct kap_node *at, const struct kap_point *p,
                     const struct kap_batch_begin *b);
/* Adds an error of a node to the line, if the current message is traced. */
void kap_trace_error(struct kap_trace *t, const struct kap_node *n, const char *text);
/* Reports that the current message has been processed, and outputs its line if it was traced. */
void kap_trace_leave(struct kap_trace *t);
/* Reports that the instance is freed or gets another trace. Calls end(), and releases the instance's reference. */
void kap_trace_ended(struct kap_trace *t);

#endif
