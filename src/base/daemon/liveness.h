/* The failure detector: the only code that decides whether another member (server) of the cluster is alive. It works in
 * two steps:
 *
 * 1. cluster/membership collects what the gossip protocol and the RPC connection show about a member.
 *    kap_life_evaluate() turns that into a struct kap_member_life, which is used both to place tasks on members and by
 *    the replicated log.
 * 2. The replicated log also exchanges its own heartbeats. kap_liveness_of() combines their arrival times with the
 *    result of step 1. So a failure is known before gossip declares it, and a member counts as alive as soon as a
 *    message from it arrives again.
 *
 * The functions only touch their arguments. The timeouts are in base/daemon/timeouts.h. */
#ifndef KAP_BASE_LIVENESS_H
#define KAP_BASE_LIVENESS_H

#include "base/text/str.h"

/* --- Step 1: from gossip and the RPC connection --- */

/* What gossip reports about a member: it was never seen, is alive, has failed a probe, or has failed or left. */
enum kap_gossip_status { KAP_GOSSIP_UNSEEN, KAP_GOSSIP_ALIVE, KAP_GOSSIP_SUSPECT, KAP_GOSSIP_GONE };

/* The observations about one other member. */
struct kap_life_signs {
    enum kap_gossip_status gossip;
    /* `has_link` says that this member tries to keep an RPC connection to the other one, and `link_is_up` that it is
     * established. */
    bool has_link, link_is_up;
    /* Number of connection resets and refusals since the connection was last up. */
    unsigned hard_failures;
    /* This member itself has been running for less than KAP_START_ABSENT_NS. */
    bool is_starting;
};

enum kap_life {
    KAP_LIFE_ALIVE,
    /* There has been no sign of the member since this member started. */
    KAP_LIFE_UNKNOWN,
    /* Presumed dead before gossip says so, because connections and probes have failed. */
    KAP_LIFE_PRESUMED,
    /* Gossip reports that the member failed or left. Or gossip has never seen it, and it refuses connections. */
    KAP_LIFE_DEAD,
};

/* The result of step 1 for one member. */
struct kap_member_life {
    /* ID of the member, borrowed. */
    struct kap_str id;
    enum kap_life life;
    /* An RPC connection to the member is up. */
    bool linked;
    /* The member's address refuses connections. */
    bool refuses;
    /* The connection is down without a reset or refusal, because nothing arrived on it any more. */
    bool silent;
    /* Gossip reports the member as alive or suspected. */
    bool gossips;
};

/* Derives the state of the member `id` from the observations about it. */
struct kap_member_life kap_life_evaluate(struct kap_str id, struct kap_life_signs signs);
/* Returns whether a member counts as gone. KAP_LIFE_UNKNOWN counts as gone only when this member's own startup
 * (`is_starting`) is over. */
bool kap_life_is_gone(enum kap_life life, bool is_starting);
/* Returns whether a member keeps the tasks that are placed on it. It keeps them while it is only presumed dead, because
 * moving tasks is expensive. `is_starting` is as for kap_life_is_gone(). */
bool kap_life_keeps_tasks(enum kap_life life, bool is_starting);

/* --- Step 2: combined with heartbeats --- */

/* What step 2 remembers of the latest struct kap_member_life. A zeroed struct means that the member is alive. */
struct kap_failure_report {
    /* `is_gone` says that the member is reported as gone, and `refuses` that its address refuses connections. */
    bool is_gone, refuses;
    /* When `is_gone` last became true. */
    int64_t since_ns;
};

/* Updates the report with a new result of step 1. */
void kap_failure_report_update(struct kap_failure_report *r, const struct kap_member_life *life, int64_t now_ns);

/* The final state of a member, in order of increasing certainty that it has failed. */
enum kap_liveness {
    KAP_HEARD,  /* Its last message arrived within KAP_FRESH_NS. */
    KAP_QUIET,  /* Its last message arrived within KAP_TAKEOVER_NS. */
    KAP_SILENT, /* Its last message is older. It may be running but unreachable. */
    KAP_FAILED, /* It was reported as gone after its last message. It may still be running. */
    KAP_DOWN,   /* Its address refuses connections, so it is not running. */
};
/* Returns the state at `now_ns` of a member whose report is `r`, and whose latest message arrived at `heard_ns`. */
enum kap_liveness kap_liveness_of(const struct kap_failure_report *r, int64_t heard_ns, int64_t now_ns);
/* Like kap_liveness_of(), but uses only the time of the latest message, so the result is at most KAP_SILENT. */
enum kap_liveness kap_liveness_by_time(int64_t heard_ns, int64_t now_ns);

/* --- Members that are alive, but do not do their share --- */

/* What the replicated log has found out about a member (protocol/replicated_log/health.h). */
enum kap_member_condition {
    KAP_MEMBER_WELL,
    /* The member is much slower than the others. */
    KAP_MEMBER_STARVED,
    /* The member cannot exchange the log with the others, and leaves all work to them. */
    KAP_MEMBER_STANDS_BACK,
    /* The member cannot exchange the log with this one, and works separately, as in a partition. */
    KAP_MEMBER_SEPARATED,
};

/* Returns whether a member with this condition lacks our input, so that it cannot do any work for us. */
static inline bool kap_member_is_cut_off(enum kap_member_condition condition)
{
    return condition == KAP_MEMBER_STANDS_BACK || condition == KAP_MEMBER_SEPARATED;
}

struct kap_unwell_member {
    /* ID of the member, borrowed. */
    struct kap_str id;
    enum kap_member_condition condition;
};

#endif
