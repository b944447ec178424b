/* Decides whether another member of the cluster is alive. liveness.h describes the exported functions.
 *
 * Gossip needs several seconds to declare a member failed, and alerts should not wait that long. So two faster signs
 * count too. If a process is killed, its machine resets our connection and refuses the next one within milliseconds.
 * If a machine is cut off, the heartbeats of the replicated log stop. */
#include "base/daemon/liveness.h"

#include "base/daemon/timeouts.h"

/* One reset connection may be an accident of the network. A second sign, such as a refused connection or a failed probe
 * of gossip, shows that the process has ended. */
enum { SIGNS_OF_EXIT = 2 };

/* --- Step 1: from gossip and the RPC connection --- */

/* Returns whether gossip can still be expected to declare the member failed. Gossip never does that for a member that
 * it has not seen, but shortly after our start it may yet see the member. */
static bool should_wait_for_gossip(struct kap_life_signs signs)
{
    return signs.gossip != KAP_GOSSIP_UNSEEN || signs.is_starting;
}

/* Classifies a member by its gossip status and the failures of its connection. */
static enum kap_life classify_life(struct kap_life_signs signs)
{
    if (signs.gossip == KAP_GOSSIP_GONE)
        return KAP_LIFE_DEAD;
    const unsigned failures = signs.hard_failures + (signs.gossip == KAP_GOSSIP_SUSPECT ? 1 : 0);
    if (!signs.link_is_up && failures >= SIGNS_OF_EXIT)
        return should_wait_for_gossip(signs) ? KAP_LIFE_PRESUMED : KAP_LIFE_DEAD;
    return signs.gossip != KAP_GOSSIP_UNSEEN || signs.link_is_up ? KAP_LIFE_ALIVE : KAP_LIFE_UNKNOWN;
}

struct kap_member_life kap_life_evaluate(struct kap_str id, struct kap_life_signs signs)
{
    const bool link_is_down = signs.has_link && !signs.link_is_up;
    return (struct kap_member_life){ .id = id,
                                     .life = classify_life(signs),
                                     .linked = signs.link_is_up,
                                     .refuses = link_is_down && signs.hard_failures >= SIGNS_OF_EXIT,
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

/* --- Step 2: combined with the heartbeats of the replicated log --- */

void kap_failure_report_update(struct kap_failure_report *report, const struct kap_member_life *life, int64_t now_ns)
{
    /* A member that was never seen does not count as gone here, as the log has its own timeouts for a start. */
    const bool is_gone = life->refuses || life->life == KAP_LIFE_PRESUMED || life->life == KAP_LIFE_DEAD;
    if (is_gone && !report->is_gone)
        report->since_ns = now_ns;
    report->is_gone = is_gone;
    report->refuses = life->refuses;
}

enum kap_liveness kap_liveness_by_time(int64_t heard_ns, int64_t now_ns)
{
    if (now_ns - heard_ns > KAP_TAKEOVER_NS)
        return KAP_SILENT;
    return now_ns - heard_ns < KAP_FRESH_NS ? KAP_HEARD : KAP_QUIET;
}

enum kap_liveness kap_liveness_of(const struct kap_failure_report *report, int64_t heard_ns, int64_t now_ns)
{
    /* A message that has arrived after the report proves the report wrong. */
    if (report->is_gone && heard_ns <= report->since_ns)
        return report->refuses ? KAP_DOWN : KAP_FAILED;
    return kap_liveness_by_time(heard_ns, now_ns);
}
