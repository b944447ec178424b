/* The types that describe a shared call. In a cluster a task runs on several members, and each of these copies is a
 * replica. A shared call is a query or request that only one replica makes, and whose result all replicas use. It is
 * needed when the call has an external effect (an HTTP POST), or when its result may differ each time (a query).
 *
 * cluster/side_effects/shared_calls.h runs the calls. The types are in `base` so that the layers below the cluster can
 * describe a call. Everything in a spec is only borrowed during the call, and the caller frees the `data` of the
 * result. */
#ifndef KAP_BASE_SHARED_CALL_H
#define KAP_BASE_SHARED_CALL_H

#include "base/containers/buf.h"

#include <stdatomic.h>

/* The result of a call, which is passed to the other replicas. */
struct kap_shared_call_result {
    /* A status code whose meaning is up to the caller. It may stand for a failure. */
    int64_t code;
    /* The response. The buffer has a size limit; if the response exceeds it, each replica makes the call itself. */
    struct kap_buf data;
    /* The request did not reach the external system. One other replica then tries, and its result counts for all. If
     * there is no other replica, this result counts. */
    bool is_unreached;
};

/* Describes a call. `task` and `name` together identify it across the replicas. */
struct kap_shared_call_spec {
    /* ID of the task. */
    struct kap_str task;
    /* Distinguishes the call from the other calls of the task. It must be equal on all replicas. */
    struct kap_str name;
    /* If the call takes longer than this, another replica makes it as well. */
    int64_t most_ns;
    /* Optional flag that ends the wait for another replica when it becomes true. */
    const _Atomic bool *cancel;
    /* Makes the call on this replica; it is called at most once. It returns true if it has stored a result in *ret,
     * which all replicas then get, even if its `code` stands for a failure. It returns false if it was cancelled or has
     * no result, and the next replica then makes the call. `ret` is NULL if there is no other replica. */
    bool (*run)(void *ctx, struct kap_shared_call_result *ret);
    /* Passed to `run`. */
    void *ctx;
    /* Identifies the caller, such as one start of a node. When the same caller repeats a call with the same name, the
     * call is made again. Another caller, such as the node after a restart of its task, gets the earlier results
     * instead. With 0, calls with the same name always count as the same call. */
    uint64_t caller;
    /* This replica waits a moment, so that another one can take the call first. */
    bool yields;
    /* A result is only valid under the cluster leader that was current when the call was made. This is for calls whose
     * name may mean different things on the two sides of a network partition. */
    bool is_of_leader;
};

struct kap_shared_call; /* A call that has begun and is not finished yet. */

/* How a shared call ended on this replica. */
enum kap_shared_call_outcome {
    /* This replica made the call: `run` was called, successfully or not. */
    KAP_SHARED_CALL_RAN,
    /* Another replica's result counts, and is in *ret. `run` may have been called here too. */
    KAP_SHARED_CALL_KNOWN,
    /* The `cancel` flag was set, or this member was removed from the cluster. There is no result. */
    KAP_SHARED_CALL_CANCELLED,
};

#endif
