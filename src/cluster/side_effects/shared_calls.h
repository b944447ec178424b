/* The replicas of a task do some work once for all of them: requests of httpPost nodes, queries of batch tasks. This
 * service connects the threads that have such work to the replicated log (protocol/replicated_log/calls.h).
 * Ownership: owned by the daemon; all options are borrowed. */
#ifndef KAP_CLUSTER_SIDE_EFFECTS_SHARED_CALLS_H
#define KAP_CLUSTER_SIDE_EFFECTS_SHARED_CALLS_H

#include "base/shared_call.h"
#include "cluster/alerts/alerts.h"
#include "cluster/membership/peers.h"

struct kap_shared_calls;

struct kap_shared_calls_options {
    const char *self; /* the member's ID */
    struct kap_loop *loop;
    struct kap_cluster *cluster;
    struct kap_peers *peers;
    struct kap_alerts *alerts; /* has the replicated log */
};

struct kap_shared_calls *kap_shared_calls_new(const struct kap_shared_calls_options *opts);
void kap_shared_calls_free(struct kap_shared_calls *s); /* after the loop has drained; NULL is fine */
/* Waits until the work is done. A server without a cluster just does it. Any thread but the loop's. */
enum kap_shared_call_outcome kap_shared_call_run(struct kap_shared_calls *s, const struct kap_shared_call_spec *work,
                                                 struct kap_shared_call_result *ret);
/* The same in two steps, so that no thread waits while another replica does the work. The first step never waits, and borrows `work`
 * only for the call. `is_ready` is called once, on the loop or before the function returns, when the result is known or the work is this
 * member's. It is called under the lock "side_effects/shared_calls", and must not wait. */
struct kap_shared_call *kap_shared_call_begin(struct kap_shared_calls *s, const struct kap_shared_call_spec *work,
                                              void (*is_ready)(void *ctx), void *ctx);
/* Uses `run`, `ctx` and `cancel` of the work, and frees the call. It waits for another replica only before `is_ready`, or after a result
 * that `is_unreached`. With *cancel set it returns at once. `is_ready` is not called afterwards. */
enum kap_shared_call_outcome kap_shared_call_finish(struct kap_shared_call *call,
                                                    const struct kap_shared_call_spec *work,
                                                    struct kap_shared_call_result *ret);
/* This member is the first one for work of that name that it reaches. Any thread. */
bool kap_shared_calls_is_first(struct kap_shared_calls *s, struct kap_str name);

#endif
