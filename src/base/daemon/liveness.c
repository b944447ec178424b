/* Implements the failure detector of base/daemon/liveness.h, which decides whether another member of the cluster is
 * alive. The evidence is the member's gossip status, failures of the RPC connection to it, and the time of its latest
 * message. */
#include "base/daemon/liveness.h"

#include "base/daemon/timeouts.h"

/* Returns whether gossip can still be expected to declare the member failed. Gossip never does that for a member that
 * it has not seen, but shortly after our start it may yet see the member. */
static bool should_wait_for_gossip(struct kap_life_signs s)
{
    return s.gossip != KAP_GOSSIP_UNSEEN || s.is_starting;
}

/* Classifies a member by its gossip status and the failures of its connection. */
static enum kap_life classify_life(struct kap_life_signs s)
{
    if (s.gossip == KAP_GOSSIP_GONE)
        return KAP_LIFE_DEAD;
    /* A reset followed by a refused connection means that the process has ended. So does one of them together with a
     * failed gossip probe. */
    if (!s.link_is_up && s.hard_failures + (s.gossip == KAP_GOSSIP_SUSPECT) >= 2)
        return should_wait_for_gossip(s) ? KAP_LIFE_PRESUMED : KAP_LIFE_DEAD;
    return s.gossip != KAP_GOSSIP_UNSEEN || s.link_is_up ? KAP_LIFE_ALIVE : KAP_LIFE_UNKNOWN;
}

struct kap_member_life kap_life_evaluate(struct kap_str id, struct kap_life_signs signs)
{
    const bool link_is_down = signs.has_link && !signs.link_is_up;
    return (struct kap_member_life){ .id = id,
                                     .life = classify_life(signs),
                                     .linked = signs.link_is_up,
                                     .refuses = link_is_down && signs.hard_failures >= 2,
                                     .silent = link_is_down && signs.hard_failures == 0,
                                     .gossips = signs.gossip == KAP_GOSSIP_ALIVE ||
                                                signs.gossip == KAP_GOSSIP_SUSPECT };
}

bool kap_life_is_gone(enum kap_life life, bool is_starting)
{
    return life == KAP_LIFE_UNKNOWN ? !is_starting : life != KAP_LIFE_ALIVE;
}

bool kap_life_keeps_tasks(enum kap_life life, bool is_starting)
{
    return life == KAP_LIFE_PRESUMED || !kap_life_is_gone(life, is_starting);
}

void kap_failure_report_update(struct kap_failure_report *r, const struct kap_member_life *life, int64_t now_ns)
{
    const bool is_gone = life->refuses || kap_life_is_gone(life->life, true);
    *r = (struct kap_failure_report){ is_gone, life->refuses, is_gone && !r->is_gone ? now_ns : r->since_ns };
}

enum kap_liveness kap_liveness_by_time(int64_t heard_ns, int64_t now_ns)
{
    if (now_ns - heard_ns > KAP_TAKEOVER_NS)
        return KAP_SILENT;
    return now_ns - heard_ns < KAP_FRESH_NS ? KAP_HEARD : KAP_QUIET;
}

enum kap_liveness kap_liveness_of(const struct kap_failure_report *r, int64_t heard_ns, int64_t now_ns)
{
    if (r->is_gone && heard_ns <= r->since_ns)
        return r->refuses ? KAP_DOWN : KAP_FAILED;
    return kap_liveness_by_time(heard_ns, now_ns);
}
