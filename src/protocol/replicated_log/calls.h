/* *Shared calls*: requests to external systems, such as queries and those of `httpPost`, which one replica of a task
 * makes for all. They are coordinated through the replicated log (replog.h), whose leader orders the entries for all
 * members.
 *
 * Each replica reaches the same call, and its *driver* (src/cluster/side_effects/shared_calls.c) begins it here. The
 * leader assigns the call to the first member that asks, and to another one if that member fails, leaves the view (the
 * members that reach each other) or takes too long. The response is a log entry too, so all replicas continue with the
 * same one, and a new leader repeats no call. These entries do not queue behind the points for the tasks, which may be
 * blocked until the response arrives.
 *
 * All functions run on the thread of the replicated log, and times are nanoseconds of its monotonic clock. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_CALLS_H
#define KAP_PROTOCOL_REPLICATED_LOG_CALLS_H

#include "base/daemon/shared_call.h"
#include "protocol/replicated_log/replog.h"

#define KAP_RESPONSES_BYTES ((size_t)64 << 20) /* Limit of the data of all responses that a member keeps. */
/* Limit of the number of responses that a member keeps. */
enum { KAP_RESPONSES_MAX = 1 << 18 };

/* One call of one replica. The driver owns it, and keeps it alive until kap_replog_end_call(). */
struct kap_replog_call {
    /* Identifies the call, and is equal on all replicas. kap_replog_begin_call() may change it. */
    uint64_t key;
    /* Identifies who calls. Equal calls of the same caller are each made, while another caller, such as the node after
     * a restart of its task, gets the earlier responses. With 0, equal calls are always the same call. */
    uint64_t caller;
    /* If the assigned member takes longer than this, another one may make the call too. It is limited to
     * KAP_RESPONSE_NS. */
    int64_t timeout_ns;
    /* Is called when the call is decided. With `has_response`, the result is in `response`. Otherwise this member has
     * to make the call. */
    void (*on_decision)(struct kap_replog_call *call, bool has_response);
    /* The result. The driver frees its data. */
    struct kap_shared_call_result response;
    /* `yields`: other members get a moment to take the call first. `is_of_leader`: the sides of a partition may use
     * this key for different calls, so a response counts only under one leader. */
    bool yields, is_of_leader;
    /* Set before `on_decision`: another attempt came before, which a member has given up or whose response is not
     * available. */
    bool was_released;

    /* This field and the following ones are private to the log. */
    struct kap_replog_call *next;
    /* When this member next asks the leader for the call. */
    int64_t request_at;
    /* When it last requested a chunk of a large response, or 0 if it has not. */
    int64_t read_at;
    /* Until this time it leaves the call to other members. */
    int64_t awaits_resubmitted_until;
    /* `is_assigned`: the leader has assigned the call to this member. `is_decided`: `on_decision` has been called.
     * `is_made`: the driver has called kap_replog_confirm_call(). */
    bool is_assigned, is_decided, is_made;
};

/* Restores, after a start, a response without data that the callback `on_response` (input.h) got before the restart.
 * `key` and `code` are the arguments of that callback. */
void kap_replog_load_response(struct kap_replog *replog, uint64_t key, int64_t code);

/* Begins a call. Its `on_decision` is called later, or already before this function returns. */
void kap_replog_begin_call(struct kap_replog *replog, struct kap_replog_call *call);
/* Reports that this member has made the call, and has got a response without data, whose code is in `call->response`.
 * `on_decision` is called once more, with the code that the log has. That may be another member's code if the call was
 * reassigned meanwhile. */
void kap_replog_confirm_call(struct kap_replog *replog, struct kap_replog_call *call);
/* Releases a call with which this member has not reached the external system, after trying for `took_ns`. `on_decision`
 * is called once more: with another member's response, or without one if no member has taken the call. This member also
 * lets the others go first for its next calls, until it makes one or another member fails too. */
void kap_replog_release_call(struct kap_replog *replog, struct kap_replog_call *call, int64_t took_ns);
/* Ends a call, which may be undecided still. `was_made` means that this member has made it successfully, and the log
 * then moves the data out of `call->response`, unless it already has a response. */
void kap_replog_end_call(struct kap_replog *replog, struct kap_replog_call *call, bool was_made);

#endif
