/* A message may multiply on its way through nodes that merge their parents: thirty unions of a node with itself make a billion
 * messages of one. The task ends with an error before that. A node may also release at once what it has held back of one time, so
 * the limit grows with the number of messages that have entered the task.
 * Threads: the shard's worker. */
#ifndef KAP_STREAM_RUNTIME_AMPLIFICATION_H
#define KAP_STREAM_RUNTIME_AMPLIFICATION_H

#include "stream/runtime/node.h"

/* Messages of one time at one node while one that entered is processed; KAP_AMPLIFICATION_STEP more for each that has ever entered. */
enum { KAP_AMPLIFICATION_MAX = 250000, KAP_AMPLIFICATION_STEP = 8 };

struct kap_amplification { /* in the state of such a node; zero at first */
    int64_t entered, time_ns, n;
};
/* For each message that comes, with its time. False: the task ends, and nothing more is to be done. */
bool kap_amplification_check(struct kap_node *n, struct kap_amplification *s, int64_t time_ns);

#endif
