/* Write forwarding: a write to any member of a database for which it is switched on reaches every member that runs a task
 * for it, once. What an answer promises, and what becomes of members that do not take writes: protocol/forwarding/forwarder.h.
 *
 * What came forwarded is never forwarded again. Which databases: definitions of kind DATABASE. Who needs a write: members on
 * which tasks of the database are placed as seen here, and those which said that they want it (tasks that are on the move).
 * Threads: as said. Ownership: owned by the daemon. */
#ifndef KAP_CLUSTER_FORWARDING_FORWARDING_H
#define KAP_CLUSTER_FORWARDING_FORWARDING_H

#include "base/forwarding_service.h"
#include "cluster/transfer/handover.h"
#include "config/definitions/definitions.h"

struct kap_forwarding;

struct kap_forwarding_options {
    const char *self; /* the member's ID; borrowed */
    struct kap_loop *loop;
    struct kap_cluster *cluster;
    struct kap_peers *peers;
    struct kap_engine *engine;
    struct kap_definitions *definitions;
    const struct kap_clock *clock;
};

enum kap_status kap_forwarding_new(const struct kap_forwarding_options *options, struct kap_forwarding **ret,
                                   struct kap_error *err);
/* Before anything else is called. */
void kap_forwarding_attach(struct kap_forwarding *f, struct kap_tasks *tasks, struct kap_handover *handover);
/* This member stops, or is about to be removed: it takes no more writes. Any thread but the loop's. */
void kap_forwarding_leave(struct kap_forwarding *f);
void kap_forwarding_removed(struct kap_forwarding *f); /* without that, from its cluster. The loop's thread */
/* No call is answered any more. Any thread but the loop's, while the loop runs. */
void kap_forwarding_stop(struct kap_forwarding *f);
void kap_forwarding_close(struct kap_forwarding *f); /* timers; the loop's thread */
void kap_forwarding_free(struct kap_forwarding *f);  /* after the loop has drained; NULL is fine */

void kap_forwarding_members(struct kap_forwarding *f, const struct kap_member_life *members, size_t n); /* the loop's */
void kap_forwarding_tasks_changed(struct kap_forwarding *f);                                            /* any thread */

/* See kap_handover_feed; any thread. */
void kap_forwarding_announce(void *forwarding);
void kap_forwarding_refuse(void *forwarding);
void kap_forwarding_accept(void *forwarding);
void kap_forwarding_held(void *forwarding);
bool kap_forwarding_in_step(void *forwarding);
bool kap_forwarding_others_live(void *forwarding);
bool kap_forwarding_is_behind(void *forwarding, const char *member);

/* For the API; any thread but the loop's. */
void kap_forwarding_api(struct kap_forwarding *f, struct kap_forwarding_service *ret);
void kap_forwarding_stats(struct kap_forwarding *f, struct kap_stat_writer *w);

#endif
