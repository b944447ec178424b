/* Work that the replicas of a task do once for all of them, because it has an external effect, or because its
 * result may differ each time. One replica does it, and the others get its result (cluster/side_effects/shared_calls.h).
 * Ownership: all is borrowed for the call; the caller frees the data. */
#ifndef KAP_BASE_SHARED_CALL_H
#define KAP_BASE_SHARED_CALL_H

#include "base/buf.h"

#include <stdatomic.h>

struct kap_shared_call_result { /* what the other replicas get */
    int64_t code;
    struct kap_buf data; /* has a limit; past it each replica does the work itself */
    /* The request has not reached the other system. One other replica tries, and its result counts for all. If there is none, this
     * result does. */
    bool is_unreached;
};

struct kap_shared_call_spec {
    struct kap_str task;
    struct kap_str name;        /* differs from that of other work of the task, and is equal on all replicas */
    int64_t most_ns;            /* when it takes longer, another replica does it as well */
    const _Atomic bool *cancel; /* ends the wait for another replica; NULL: nothing does */
    /* Does it, once at most. True: all replicas get *ret, whose code may stand for a failure. False: it was cancelled or has no result,
     * and the next replica does it. `ret` NULL: there is no other replica. */
    bool (*run)(void *ctx, struct kap_shared_call_result *ret);
    void *ctx;
    /* Equal work of the same caller is done each time. Another caller, such as the node after a restart of its task, gets the
     * earlier results. 0: equal work is always the same work. */
    uint64_t caller;
    bool yields; /* Other replicas get a moment to take the work first. */
    bool
        is_of_leader; /* The sides of a partition may have this name for different work, so a result counts only under one leader. */
};

struct kap_shared_call; /* work that has begun */

enum kap_shared_call_outcome {
    KAP_SHARED_CALL_RAN,   /* run() was called, successful or not */
    KAP_SHARED_CALL_KNOWN, /* another replica did it, perhaps after run() was called here; the result is in *ret */
    KAP_SHARED_CALL_CANCELLED,
};

#endif
