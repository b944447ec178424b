#include "cluster/alerts/backlog.h"

#include "base/mem.h"

/* If many events have left the backlog in the last period, processors limit the rate and not an endpoint. Tasks then raise fewer
 * than are delivered, or the backlog and its cost would remain. */
static uint64_t allowance(const struct kap_backlog *b, uint64_t raised, uint64_t waiting)
{
    const uint64_t had = b->waiting + (raised - b->raised);
    const uint64_t ended = had > waiting ? had - waiting : 0;
    return KAP_BACKLOG_MAX - KAP_MIN(ended, (uint64_t)KAP_BACKLOG_MAX * 3 / 4);
}

bool kap_backlog_blocks(struct kap_backlog *b, uint64_t raised, uint64_t waiting, int64_t now_ns)
{
    if (now_ns >= b->period_ends_ns) {
        b->period_ends_ns = now_ns + KAP_BACKLOG_PERIOD_NS;
        b->allowed = allowance(b, raised, waiting);
        b->raised = raised;
        b->waiting = waiting;
    }
    b->is_long = waiting >= (b->is_long ? KAP_BACKLOG_MAX / 2 : KAP_BACKLOG_MAX);
    return b->is_long && raised - b->raised >= b->allowed;
}
