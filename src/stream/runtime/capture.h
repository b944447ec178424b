/* Callbacks that observe the messages which one node of a running task emits. Tests, traces and recordings install them
 * in kap_node.capture. They are called on the thread that runs the task. */
#ifndef KAP_STREAM_RUNTIME_CAPTURE_H
#define KAP_STREAM_RUNTIME_CAPTURE_H

#include "stream/runtime/node.h"

/* One callback for each kind of message; any of them may be NULL. A callback runs before the node's children get the
 * message, which is valid only during the call. A batch arrives as begin(), one batch_point() for each point, and
 * end(). */
struct kap_capture {
    void (*point)(void *ctx, const struct kap_point *p);
    void (*begin)(void *ctx, const struct kap_batch_begin *b);
    void (*batch_point)(void *ctx, const struct kap_point *p);
    void (*end)(void *ctx, const struct kap_batch_begin *b);
    void (*barrier)(void *ctx, const struct kap_barrier *b);
    void (*delete_group)(void *ctx, struct kap_group *g);
    void *ctx;
};

#endif
