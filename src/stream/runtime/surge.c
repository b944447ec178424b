#include "stream/runtime/surge.h"

#include "stream/runtime/run.h"

bool kap_surge_goes_on(struct kap_node *n, struct kap_surge *s, int64_t time_ns)
{
    const int64_t entered = kap_counter_get(&n->shard->moves);
    if (kap_shard_has_failed(n->shard))
        return false;
    if (s->entered != entered || s->time_ns != time_ns)
        *s = (struct kap_surge){ .entered = entered, .time_ns = time_ns };
    const int64_t max = KAP_SURGE_MAX + KAP_SURGE_STEP * entered;
    if (++s->n <= max)
        return true;
    kap_node_fail(n, "one message has become more than %lld here: are nodes merged with themselves again and again?",
                  (long long)max);
    return false;
}
