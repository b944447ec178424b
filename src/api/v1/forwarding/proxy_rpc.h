/* Carries HTTP requests and their responses between the members of a cluster over RPC. It is the transport below
 * proxy.h and fan_out.h, and it also serves the requests that other members send here.
 *
 * A streamed response, such as that of GET /logs, is sent in pieces. The number of simultaneous streams is limited in
 * each direction. The daemon owns the one struct kap_proxy. Each function says on which threads it may be called. */
#ifndef KAP_API_V1_PROXY_RPC_H
#define KAP_API_V1_PROXY_RPC_H

#include "api/http/httpd.h"
#include "cluster/transfer/transfer.h"

struct kap_proxy;

/* Creates the proxy and registers its RPC handlers with `peers`. Call it before the cluster starts. `state_transfer`
 * knows which members run which tasks. Both are borrowed. */
struct kap_proxy *kap_proxy_new(struct kap_peers *peers, struct kap_transfer *state_transfer);
/* Sets the HTTP server whose routes serve the requests of other members, and the tasks. Call it before that server and
 * the cluster start. */
void kap_proxy_attach(struct kap_proxy *p, struct kap_httpd *httpd, struct kap_tasks *tasks);
/* Ends all streams, refuses further requests of other members, and waits for those in progress. Call it while the
 * control loop still runs, but not on that loop. */
void kap_proxy_stop(struct kap_proxy *p);
void kap_proxy_free(struct kap_proxy *p); /* Frees the proxy. `p` may be NULL. */
/* Ends the streams from members to which there is no connection any more. May be called on any thread. */
void kap_proxy_members_changed(struct kap_proxy *p);

/* The response of another member. */
struct kap_api_response {
    int status;
    char content_type[128];
    struct kap_buf body; /* The body, which the receiver of the struct must release. */
    bool is_streamed;    /* The response is streamed: its data comes from `stream` instead of `body`. */
    struct kap_stream stream;
};

struct kap_peer_call;        /* api/v1/forwarding/peer_call.h */
struct kap_member_responses; /* api/v1/forwarding/fan_out.h */

/* --- Functions that block, and must not be called on the control loop --- */

/* Finds another member that runs an enabled task, and stores its ID in `ret_member`. Returns false if there is none. */
bool kap_proxy_find_replica(struct kap_proxy *p, struct kap_str task, kap_uuid ret_member);
/* Lists the enabled tasks that run on other members and not on this one. Stores their sorted IDs, allocated in `arena`,
 * in `ret`, and returns their number. */
size_t kap_proxy_list_remote_tasks(struct kap_proxy *p, struct kap_arena *arena, struct kap_str **ret);
/* Forwards `rq` to `member`, and stores the response in `ret`, which must be zeroed. Fails only if there is no
 * response; an HTTP error is a response too. The caller must pass a streamed response to kap_reply_stream(). */
enum kap_status kap_proxy_call_member(struct kap_proxy *p, const char *member, struct kap_request *rq,
                                      struct kap_api_response *ret, struct kap_error *err);
/* Sends `call` to all other reachable members in parallel, and waits for their responses, which cannot be streamed. The
 * caller releases `ret` with kap_member_responses_done(). */
void kap_proxy_call_all_members(struct kap_proxy *p, const struct kap_peer_call *call,
                                struct kap_member_responses *ret);

#endif
