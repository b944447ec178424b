/* Calls between the members of a cluster, for the modules above the membership: for example state transfers of tasks,
 * and API requests for data that another member has. A call is a PeerCall message, and its response a PeerAnswer
 * (net/rpc/rpc.proto), on the RPC channel KAP_RPC_DAEMON. A module registers a function for each kind of call that it
 * serves.
 *
 * Incoming calls arrive on the control loop. Functions that may block run in this module's thread pool, so that they do
 * not hold up the loop; the others run on the loop.
 *
 * The daemon owns the object. Functions that wait for other members must not be called on the control loop. */
#ifndef KAP_CLUSTER_MEMBERSHIP_PEERS_H
#define KAP_CLUSTER_MEMBERSHIP_PEERS_H

#include "net/rpc/rpc.pb-c.h"
#include "cluster/membership/cluster.h"

struct kap_peers;

/* Another member of the cluster. */
struct kap_peer {
    kap_uuid id;
    bool is_alive;  /* The member counts as running. */
    bool is_linked; /* There is an RPC connection to it. */
};

/* Serves a call in the thread pool, and may block. It fills in `answer`, whose data must be static or allocated in
 * `arena`. Any status but KAP_OK is sent as an error with the text of `err`. */
typedef enum kap_status (*kap_peer_fn)(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                       struct kap_arena *arena, Kap__Rpc__PeerAnswer *answer, struct kap_error *err);
/* Serves a call on the control loop, and must not block. It owns `call`, and responds at once or later by passing
 * `number` to kap_peers_reply(). */
typedef void (*kap_peer_loop_fn)(void *ctx, struct kap_str from, Kap__Rpc__PeerCall *call, uint64_t number);

/* Creates the object with its thread pool. `loop` and `cluster` are borrowed. */
struct kap_peers *kap_peers_new(struct kap_loop *loop, struct kap_cluster *cluster);
/* Stops serving calls in the thread pool, and waits for those in progress. Any thread but the loop's, while the loop
 * still runs. */
void kap_peers_stop(struct kap_peers *p);
void kap_peers_free(struct kap_peers *p); /* Accepts NULL. */

/* Registers the function that serves one kind of call (Kap__Rpc__PeerCall__Kind) in the thread pool. Call it before the
 * cluster starts. */
void kap_peers_serve(struct kap_peers *p, int kind, kap_peer_fn fn, void *ctx);
/* Like kap_peers_serve(), for a function that runs on the control loop. */
void kap_peers_serve_on_loop(struct kap_peers *p, int kind, kap_peer_loop_fn fn, void *ctx);
/* Dispatches the encoded call `bytes` of the member `from` to its function. `number` identifies the call in the
 * response. Control loop only. */
void kap_peers_handle_call(struct kap_peers *p, struct kap_str from, uint64_t number, struct kap_str bytes);
/* Responds to the call with this number, with an empty message or an error. Control loop only. */
void kap_peers_reply(struct kap_peers *p, uint64_t number, enum kap_status status, const struct kap_error *err);
/* Receives the result of kap_peers_call_async() on the control loop. `answer` is borrowed, and is NULL unless the
 * status is KAP_OK. */
typedef void (*kap_peers_response_fn)(void *ctx, enum kap_status status, const Kap__Rpc__PeerAnswer *answer);
/* Sends a call without waiting; `fn` receives the result. Control loop only. */
void kap_peers_call_async(struct kap_peers *p, const char *member, const Kap__Rpc__PeerCall *call, int64_t timeout_ns,
                          kap_peers_response_fn fn, void *ctx);

/* Waits up to 3 s for the connections that are still expected to members that gossip sees, for example right after a
 * partition. It usually returns at once. Call it before collecting a result from all members. Any thread but the
 * loop's. */
void kap_peers_await_links(struct kap_peers *p);
/* Writes at most `max` of the other members to `ret`, and returns their number. Any thread. */
size_t kap_peers_list(struct kap_peers *p, struct kap_peer *ret, size_t max);
/* Calls kap_peers_await_links(), then writes the IDs of at most `max` other members that are alive and connected.
 * Returns their number. Any thread but the loop's. */
size_t kap_peers_list_reachable(struct kap_peers *p, kap_uuid *ret, size_t max);
/* These two split kap_peers_call() into sending and waiting, so that a thread can have several calls in progress. Each
 * request must be passed to kap_peers_end(), which frees it. */
struct kap_peer_request *kap_peers_begin(struct kap_peers *p, const char *member, const Kap__Rpc__PeerCall *call,
                                         int64_t timeout_ns);
enum kap_status kap_peers_end(struct kap_peer_request *a, Kap__Rpc__PeerAnswer **ret, struct kap_error *err);
/* Calls a member, and waits for the response. The caller frees `*ret` with kap__rpc__peer_answer__free_unpacked(); it
 * is NULL on failure. Any thread but the loop's. */
enum kap_status kap_peers_call(struct kap_peers *p, const char *member, const Kap__Rpc__PeerCall *call,
                               int64_t timeout_ns, Kap__Rpc__PeerAnswer **ret, struct kap_error *err);

#endif
