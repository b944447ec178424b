/* The failure detector: the only place that decides whether another member is alive. Pure functions; the timeouts are
 * those of base/timeouts.h.
 *
 *  1. src/cluster/membership collects what gossip and the RPC connection show. kap_life_evaluate() makes a struct kap_member_life
 *     of it, which placement and alert delivery both receive.
 *  2. Alert delivery exchanges heartbeats too. kap_liveness_of() combines their times with the first result, so a failure
 *     is known before gossip declares it, and a member that is heard again counts at once. */
#ifndef KAP_BASE_LIVENESS_H
#define KAP_BASE_LIVENESS_H

#include "base/str.h"

/* ---- from gossip and the connection ---- */

enum kap_gossip_status { KAP_GOSSIP_UNSEEN, KAP_GOSSIP_ALIVE, KAP_GOSSIP_SUSPECT, KAP_GOSSIP_GONE };

struct kap_life_signs {
    enum kap_gossip_status gossip;
    bool has_link, link_is_up; /* an RPC connection is wanted; it exists */
    unsigned hard_failures;    /* resets and refusals since it was up */
    bool is_starting;          /* this member has run for less than KAP_START_ABSENT_NS */
};

enum kap_life {
    KAP_LIFE_ALIVE,
    KAP_LIFE_UNKNOWN,  /* not heard since our start */
    KAP_LIFE_PRESUMED, /* dead: its connection was reset or refused, and a probe failed */
    KAP_LIFE_DEAD,     /* failed or left, by gossip; or gossip has not seen it, and it refuses connections */
};

struct kap_member_life {
    struct kap_str id;
    enum kap_life life;
    bool linked;  /* an RPC connection is up */
    bool refuses; /* its address refuses connections */
    bool silent;  /* the connection ended because nothing came from it any more */
};

struct kap_member_life kap_life_evaluate(struct kap_str id, struct kap_life_signs signs);
/* `is_starting`: as in struct kap_life_signs. */
bool kap_life_is_gone(enum kap_life life, bool is_starting);
/* Tasks stay with a member until gossip declares it failed, as moving them is expensive. */
bool kap_life_keeps_tasks(enum kap_life life, bool is_starting);

/* ---- with heartbeats ---- */

struct kap_failure_report { /* the latest struct kap_member_life; zeros: it is alive */
    bool is_gone, refuses;
    int64_t since_ns; /* of is_gone */
};
void kap_failure_report_update(struct kap_failure_report *r, const struct kap_member_life *life, int64_t now_ns);

enum kap_liveness {             /* in the order of certainty */
                    KAP_HEARD,  /* within KAP_FRESH_NS */
                    KAP_QUIET,  /* within KAP_TAKEOVER_NS */
                    KAP_SILENT, /* for longer; it may run where it is not reached */
                    KAP_FAILED, /* reported as gone, and not heard since; it may run as well */
                    KAP_DOWN,   /* its address refuses connections: it does not run */
};
/* `heard_ns`: when its latest message arrived. */
enum kap_liveness kap_liveness_of(const struct kap_failure_report *r, int64_t heard_ns, int64_t now_ns);
/* By the time alone: at most KAP_SILENT. */
enum kap_liveness kap_liveness_by_time(int64_t heard_ns, int64_t now_ns);

#endif
