/* Implements amplification.h, which ends a task if one input message multiplies into too many. The count restarts
 * whenever another message enters the task, or the time of the counted messages changes. */
#include "stream/runtime/amplification.h"

#include "stream/runtime/instance.h"

bool kap_amplification_check(struct kap_node *n, struct kap_amplification *s, int64_t time_ns)
{
    const int64_t entered = kap_counter_get(&n->instance->activity_count);
    if (kap_instance_has_failed(n->instance))
        return false;
    if (s->entered != entered || s->time_ns != time_ns)
        *s = (struct kap_amplification){ .entered = entered, .time_ns = time_ns };
    const int64_t max = KAP_AMPLIFICATION_MAX + KAP_AMPLIFICATION_STEP * entered;
    if (++s->n <= max)
        return true;
    kap_node_fail(n, "one message has become more than %lld here: are nodes merged with themselves again and again?",
                  (long long)max);
    return false;
}
