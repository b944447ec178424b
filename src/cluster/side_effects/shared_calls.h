/* Shared calls let the replicas of a task (its copies on several members) do some work once for all of them, such as
 * the request of an httpPost node or the query of a batch task. The leader of the replicated log assigns a call to one
 * member, and all replicas continue with that member's result. This service connects the threads that have such work to
 * the replicated log on the control loop (protocol/replicated_log/calls.h).
 *
 * Ownership: the daemon owns the service, which borrows its options. Threads: as each function says. */
#ifndef KAP_CLUSTER_SIDE_EFFECTS_SHARED_CALLS_H
#define KAP_CLUSTER_SIDE_EFFECTS_SHARED_CALLS_H

#include "base/daemon/shared_call.h"
#include "cluster/log/driver.h"
#include "cluster/membership/peers.h"

struct kap_shared_calls;

struct kap_shared_calls_options {
    const char *self; /* The ID of this member. */
    struct kap_loop *loop;
    struct kap_cluster *cluster;
    struct kap_peers *peers;
    struct kap_replog_driver *replog_driver;
};

/* Creates the service, which has no thread of its own. */
struct kap_shared_calls *kap_shared_calls_new(const struct kap_shared_calls_options *opts);
/* Frees the service at once. Call it only after the control loop has run all that the service has posted. Accepts
 * NULL. */
void kap_shared_calls_free(struct kap_shared_calls *s);
/* Blocks until this replica or another one has done the work, or `*work->cancel` is set. A server without other members
 * just does the work. If the outcome is KAP_SHARED_CALL_KNOWN, `*ret` has the result of another replica, whose data the
 * caller frees. Any thread but the control loop. */
enum kap_shared_call_outcome kap_shared_call_run(struct kap_shared_calls *s, const struct kap_shared_call_spec *work,
                                                 struct kap_shared_call_result *ret);
/* The first half of kap_shared_call_run(), for callers that must not occupy a thread while another replica does the
 * work. It never waits, and borrows `work` only during the call. The returned call must be passed to
 * kap_shared_call_finish().
 *
 * `is_ready` is called at most once, when the result is known or the work is assigned to this member. That happens on
 * the control loop, or before this function returns. It runs under the service's lock, and must not wait. */
struct kap_shared_call *kap_shared_call_begin(struct kap_shared_calls *s, const struct kap_shared_call_spec *work,
                                              void (*is_ready)(void *ctx), void *ctx);
/* The second half: does the work if it is assigned to this member, and frees the call. Only `run`, `ctx` and `cancel`
 * of `work` are used. If `*cancel` is set, it returns at once. `is_ready` is not called afterwards. It waits in three
 * cases:
 * - `is_ready` has not been called yet.
 * - The work has not reached its endpoint (`is_unreached` in its result), so another replica tries.
 * - The work took so long that another replica may have repeated it, so the replicated log is asked again. */
enum kap_shared_call_outcome kap_shared_call_finish(struct kap_shared_call *call,
                                                    const struct kap_shared_call_spec *work,
                                                    struct kap_shared_call_result *ret);
/* Returns true if this member has the best rank by kap_placement_rank() for `name`, among the members that it reaches.
 * This divides work that has no shared result, such as scraping a target. Any thread. */
bool kap_shared_calls_is_first(struct kap_shared_calls *s, struct kap_str name);

#endif
