/* What the nodes of a task take of the processor, from a sample: of the messages that enter some are timed, node by node, and stand
 * for all since the one before. These are the 1st, 2nd, 4th, 8th.., as the first ones cost what later ones do not, and then one of
 * 256; of those that enter together (stream/runtime/rows.h) fewer, as the clocks would be asked for many points. A node's own time is what
 * its calls take less what the children that it calls take. Threads: the shard's worker. */
#ifndef KAP_STREAM_RUNTIME_TIMING_H
#define KAP_STREAM_RUNTIME_TIMING_H

#include "stream/runtime/instance.h"

void kap_timing_start_sample(struct kap_instance *s);
void kap_timing_finish_sample(struct kap_instance *s, uint32_t messages);

/* So many messages enter the shard, and have been worked off. */
static inline void kap_timing_begin(struct kap_instance *s, uint32_t messages)
{
    s->message_count += messages;
    s->is_timing = (int32_t)(s->message_count - s->next_timed) > 0;
    s->uses_slow_path = s->is_timing || s->records_causes || s->recovery;
    s->child_ns = 0;
    if (__builtin_expect(s->is_timing, 0))
        kap_timing_start_sample(s);
}
static inline void kap_timing_end(struct kap_instance *s, uint32_t messages)
{
    if (__builtin_expect(s->is_timing, 0))
        kap_timing_finish_sample(s, messages);
    s->is_timing = s->uses_slow_path = false;
}

/* Around the call of a node that works off so many messages, while the shard is timing. */
struct kap_timed {
    int64_t start_ns, outer_child_ns;
};
struct kap_timed kap_timed_begin(struct kap_instance *s);
void kap_timed_end(struct kap_node *n, struct kap_timed t, uint32_t messages);

#endif
