/* Stops a task in which one message multiplies without bound (*amplification*).
 *
 * Nodes that merge their parents can multiply messages: thirty unions of a node with itself turn one message into a
 * billion. Such a node counts its input here, and the task ends with an error when the count exceeds a limit. A node
 * may also legitimately release many buffered messages of one time at once, so the limit grows with the number of
 * messages that have entered the task.
 *
 * Threads: the worker of the task. */
#ifndef KAP_STREAM_RUNTIME_AMPLIFICATION_H
#define KAP_STREAM_RUNTIME_AMPLIFICATION_H

#include "stream/runtime/node.h"

/* While the task processes one input message, a node may receive KAP_AMPLIFICATION_MAX messages with the same time,
 * plus KAP_AMPLIFICATION_STEP for each message that has ever entered the task. */
enum { KAP_AMPLIFICATION_MAX = 250000, KAP_AMPLIFICATION_STEP = 8 };

/* The counter, which is embedded in the node's state and starts zeroed. */
struct kap_amplification {
    /* The node has received `n` messages with the time `time_ns` while kap_instance.activity_count was `entered`. */
    int64_t entered, time_ns, n;
};
/* Counts a message that the node has received. Returns false if the limit is exceeded or the task has already failed.
 * The task then ends, and the caller must not process the message. */
bool kap_amplification_check(struct kap_node *n, struct kap_amplification *s, int64_t time_ns);

#endif
