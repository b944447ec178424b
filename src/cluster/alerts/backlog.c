/* Limits the rate of alert events while many are waiting (backlog.h). Each period has an allowance of events, which
 * applies only while the backlog is long. */
#include "cluster/alerts/backlog.h"

#include "base/memory/mem.h"

/* The smallest allowance of a period. */
enum { ALLOWANCE_MIN = KAP_BACKLOG_MAX / 4 };
/* A long backlog counts as short again below this size. Tasks continue this early because their next events take a
 * round trip between the members before they can be delivered. */
enum { SHORT_AGAIN = KAP_BACKLOG_MAX / 8 * 7 };

/* Returns how many events may be raised in the next period.
 *
 * If many events have left the backlog in the last period, the processors limit the rate, and not an endpoint. Tasks
 * must then raise fewer than are delivered, or the backlog and its cost would remain. The same applies if the members
 * lag behind each other, although few events leave then, as each delivery waits for their confirmations. */
static uint64_t compute_allowance(const struct kap_backlog *b, uint64_t raised, uint64_t waiting, uint64_t unconfirmed)
{
    if (unconfirmed >= KAP_BACKLOG_MAX)
        return ALLOWANCE_MIN;
    const uint64_t had = b->waiting + (raised - b->raised);
    const uint64_t ended = had > waiting ? had - waiting : 0;
    return KAP_BACKLOG_MAX - KAP_MIN(ended, (uint64_t)KAP_BACKLOG_MAX - ALLOWANCE_MIN);
}

bool kap_backlog_blocks(struct kap_backlog *b, uint64_t raised, uint64_t waiting, uint64_t unconfirmed, int64_t now_ns)
{
    if (now_ns >= b->period_ends_ns) {
        b->period_ends_ns = now_ns + KAP_BACKLOG_PERIOD_NS;
        b->allowed = compute_allowance(b, raised, waiting, unconfirmed);
        b->raised = raised;
        b->waiting = waiting;
    }
    b->is_long = waiting >= (b->is_long ? SHORT_AGAIN : KAP_BACKLOG_MAX);
    return b->is_long && raised - b->raised >= b->allowed;
}
