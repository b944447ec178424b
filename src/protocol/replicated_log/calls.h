/* Calls to external systems, such as queries and requests of `httpPost`, as entries of the delivery log (replog.h).
 *
 * All replicas of a task reach the same call. The leader assigns it to the first member that asks, and to the next one if that
 * member fails, leaves the view or takes too long. The response is an entry too, so all replicas continue with the same one, and
 * a new leader repeats no call. These entries do not queue behind the input, whose reader may be waiting for them.
 * Threads and time: as in replog.h. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_CALLS_H
#define KAP_PROTOCOL_REPLICATED_LOG_CALLS_H

#include "base/shared_call.h"
#include "protocol/replicated_log/replog.h"

#define KAP_RESPONSES_BYTES ((size_t)64 << 20) /* of the data of all responses that a member keeps */
enum { KAP_RESPONSES_MAX = 1 << 18 };

struct kap_replog_call { /* belongs to the driver, which keeps it until kap_replog_end_call() */
    uint64_t key;        /* equal on all replicas */
    uint64_t caller;     /* see struct kap_shared_call_spec */
    int64_t timeout_ns;
    /* With `is_known` the call has its response; otherwise this member has to make it. */
    void (*on_decision)(struct kap_replog_call *call, bool has_response);
    struct kap_shared_call_result response; /* the driver frees its data */
    bool yields, is_of_leader;              /* see struct kap_shared_call_spec */
    bool was_released;                      /* with the answer: a member has had the call before, and has given it up */

    struct kap_replog_call *next; /* This and the rest belong to the protocol. */
    int64_t request_at;           /* when it asks the leader next */
    int64_t read_at;              /* when it has asked for a part of the data; 0: it has not */
    int64_t yields_until;         /* it leaves the call to other members so long */
    bool is_assigned, is_decided, is_made;
};

/* After a start: a response that the reader (input.h) was given before. */
void kap_replog_load_response(struct kap_replog *d, uint64_t key, int64_t code);

void kap_replog_begin_call(struct kap_replog *d, struct kap_replog_call *call);
/* For a call that this member has made, and whose response has no data. It is answered once more, with the code that the log has.
 * That is another one if the call was assigned to another member meanwhile. */
void kap_replog_confirm_call(struct kap_replog *d, struct kap_replog_call *call);
/* For a call with which this member has not reached the other system. It is answered once more: with the response of another member, or
 * without one if none has taken it. This member then yields its next calls, until it makes one or another member fails too. */
void kap_replog_release_call(struct kap_replog *d, struct kap_replog_call *call, int64_t took_ns);
/* May come before the answer. `was_made`: this member has made the call with success, and the log takes call->response. */
void kap_replog_end_call(struct kap_replog *d, struct kap_replog_call *call, bool was_made);

#endif
