/* The replicas of a task do some work once for all of them: requests of httpPost nodes, queries of batch tasks. This
 * service connects the threads that have such work to the replicated log (protocol/delivery/calls.h).
 * Ownership: owned by the daemon; all options are borrowed. */
#ifndef KAP_CLUSTER_ONCE_ONCE_H
#define KAP_CLUSTER_ONCE_ONCE_H

#include "base/once.h"
#include "cluster/alerts/alerts.h"
#include "cluster/membership/peers.h"

struct kap_once_service;

struct kap_once_service_options {
    const char *self; /* the member's ID */
    struct kap_loop *loop;
    struct kap_cluster *cluster;
    struct kap_peers *peers;
    struct kap_alerts *alerts; /* has the replicated log */
};

struct kap_once_service *kap_once_service_new(const struct kap_once_service_options *opts);
void kap_once_service_free(struct kap_once_service *s); /* after the loop has drained; NULL is fine */
/* Waits until the work is done. A server without a cluster just does it. Any thread but the loop's. */
enum kap_once_end kap_once_run_work(struct kap_once_service *s, const struct kap_once_work *work,
                                    struct kap_once_result *ret);
/* The same in two steps, so that no thread waits while another replica does the work. The first step never waits, and borrows `work`
 * only for the call. `is_ready` is called once, on the loop or before the function returns, when the result is known or the work is this
 * member's. It is called under the lock "once/once", and must not wait. */
struct kap_once_call *kap_once_begin_work(struct kap_once_service *s, const struct kap_once_work *work,
                                          void (*is_ready)(void *ctx), void *ctx);
/* Uses `run`, `ctx` and `cancel` of the work, and frees the call. It waits for another replica only before `is_ready`, or after a result
 * that `is_unreached`. With *cancel set it returns at once. `is_ready` is not called afterwards. */
enum kap_once_end kap_once_finish_work(struct kap_once_call *call, const struct kap_once_work *work,
                                       struct kap_once_result *ret);
/* This member is the first one for work of that name that it reaches. Any thread. */
bool kap_once_service_is_first(struct kap_once_service *s, struct kap_str name);

#endif
