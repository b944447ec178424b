/* Requests of clients that another member answers: carried over RPC, with their answers and endless answers in pieces.
 * Threads: as said. Ownership: owned by the daemon. Limits: streams that are given or followed at a time. */
#ifndef KAP_API_V1_PROXY_RPC_H
#define KAP_API_V1_PROXY_RPC_H

#include "api/http/httpd.h"
#include "cluster/transfer/transfer.h"

struct kap_proxy;

struct kap_proxy *kap_proxy_new(struct kap_peers *peers, struct kap_transfer *state_transfer);
/* Before the server and the cluster start. */
void kap_proxy_attach(struct kap_proxy *p, struct kap_httpd *httpd, struct kap_tasks *tasks);
/* Ends all streams; no call is answered any more. Any thread but the loop's, while the loop runs. */
void kap_proxy_stop(struct kap_proxy *p);
void kap_proxy_free(struct kap_proxy *p);            /* NULL is fine */
void kap_proxy_members_changed(struct kap_proxy *p); /* any thread: those gone end their streams */

/* What another member answered. */
struct kap_api_response {
    int status;
    char content_type[128];
    struct kap_buf body; /* owned */
    bool is_streamed;    /* instead of a body: */
    struct kap_stream stream;
};

struct kap_peer_call;        /* api/v1/peer_call.h */
struct kap_member_responses; /* api/v1/fan_out.h */

/* The following functions wait. */

/* Another member on which an enabled task runs. */
bool kap_proxy_find_replica(struct kap_proxy *p, struct kap_str task, kap_uuid ret_member);
/* The IDs of enabled tasks that do not run here and run elsewhere, in byte order. */
size_t kap_proxy_list_remote_tasks(struct kap_proxy *p, struct kap_arena *arena, struct kap_str **ret);
/* Has a member answer a request. */
enum kap_status kap_proxy_call_member(struct kap_proxy *p, const char *member, struct kap_request *rq,
                                      struct kap_api_response *ret, struct kap_error *err);
void kap_proxy_call_all_members(struct kap_proxy *p, const struct kap_peer_call *call,
                                struct kap_member_responses *ret);

#endif
