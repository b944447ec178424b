/* Estimates by sampling how much processor time each node of a task uses, for the task's statistics.
 *
 * Some of the messages that enter the task are timed, node by node, and each stands for all messages since the previous
 * sample. The 1st, 2nd, 4th, 8th and so on are timed, because the first messages have costs that later ones do not.
 * After that it is one in 256. Points that enter together (rows.h) are timed more rarely, because the clock would be
 * read for many of them. A node's own time is the duration of its calls minus the time spent in its children.
 *
 * Threads: the worker of the task. */
#ifndef KAP_STREAM_RUNTIME_TIMING_H
#define KAP_STREAM_RUNTIME_TIMING_H

#include "stream/runtime/instance.h"

/* These two start and finish the timing of a sampled input. They are only for the inline functions below. */
void kap_timing_start_sample(struct kap_instance *s);
void kap_timing_finish_sample(struct kap_instance *s, uint32_t messages);

/* Must be called when `messages` messages enter the task together. It decides whether they are timed, and whether they
 * take the slow path of emit.c. */
static inline void kap_timing_begin(struct kap_instance *s, uint32_t messages)
{
    s->message_count += messages;
    s->is_timing = (int32_t)(s->message_count - s->next_timed) > 0;
    s->uses_slow_path = s->is_timing || s->records_causes || s->recovery;
    s->child_ns = 0;
    if (__builtin_expect(s->is_timing, 0))
        kap_timing_start_sample(s);
}

/* Must be called when these messages have been processed. If they were timed, it updates the statistics of the
 * nodes. */
static inline void kap_timing_end(struct kap_instance *s, uint32_t messages)
{
    if (__builtin_expect(s->is_timing, 0))
        kap_timing_finish_sample(s, messages);
    s->is_timing = s->uses_slow_path = false;
}

/* The measurement of one call of a node: when it began, and the value of kap_instance.child_ns to continue with
 * afterwards. */
struct kap_timed {
    int64_t start_ns, outer_child_ns;
};

/* These two surround the call of a node while kap_instance.is_timing is set. `messages` is the number of messages that
 * the call has processed. */
struct kap_timed kap_timed_begin(struct kap_instance *s);
void kap_timed_end(struct kap_node *n, struct kap_timed t, uint32_t messages);

#endif
