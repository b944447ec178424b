/* What the daemons of a cluster ask each other over RPC (channel DAEMON, messages PeerCall and PeerAnswer of rpc.proto):
 * state of tasks that move, forwarded writes, requests for what another member runs or holds.
 *
 * Calls arrive on the control loop. Those that may wait are answered on threads of this service, so that no slow one
 * holds up the loop; the others are answered there. Ownership: owned by the daemon. Threads: as each function says. */
#ifndef KAP_CLUSTER_MEMBERSHIP_PEERS_H
#define KAP_CLUSTER_MEMBERSHIP_PEERS_H

#include "net/rpc/rpc.pb-c.h"
#include "cluster/membership/cluster.h"

struct kap_peers;

struct kap_peer {
    kap_uuid id;
    bool is_alive;  /* as far as is known */
    bool is_linked; /* there is a connection */
};

/* Answers a call: `answer` is sent with what the function puts into it (borrowed from `arena` or static). Any status but
 * KAP_OK is sent as an error with the text of err. */
typedef enum kap_status (*kap_peer_fn)(void *ctx, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                       struct kap_arena *arena, Kap__Rpc__PeerAnswer *answer, struct kap_error *err);
/* An answer that comes later: kap_peers_reply(p, number, ..). The call is the function's to free. */
typedef void (*kap_peer_loop_fn)(void *ctx, struct kap_str from, Kap__Rpc__PeerCall *call, uint64_t number);

struct kap_peers *kap_peers_new(struct kap_loop *loop, struct kap_cluster *cluster);
/* No calls are answered any more, those under way are waited for. Any thread but the loop's, while the loop runs. */
void kap_peers_stop(struct kap_peers *p);
void kap_peers_free(struct kap_peers *p); /* NULL is fine */

/* Before the cluster starts. */
void kap_peers_serve(struct kap_peers *p, int kind, kap_peer_fn fn, void *ctx);
void kap_peers_serve_on_loop(struct kap_peers *p, int kind, kap_peer_loop_fn fn, void *ctx);
/* The loop's thread. */
void kap_peers_handle_call(struct kap_peers *p, struct kap_str from, uint64_t number, struct kap_str bytes);
void kap_peers_reply(struct kap_peers *p, uint64_t number, enum kap_status status, const struct kap_error *err);
/* A call from the loop, without waiting: fn() has the answer, on the loop; NULL unless the status is KAP_OK. */
typedef void (*kap_peers_response_fn)(void *ctx, enum kap_status status, const Kap__Rpc__PeerAnswer *answer);
void kap_peers_call_async(struct kap_peers *p, const char *member, const Kap__Rpc__PeerCall *call, int64_t timeout_ns,
                          kap_peers_response_fn fn, void *ctx);

/* Waits until there is a connection to each member that gossip sees, where one may be expected, for example right
 * after a partition. For answers on behalf of all members. Bounded; returns at once in most cases. Any thread but
 * the loop's. */
void kap_peers_await_links(struct kap_peers *p);
/* The other members; at most `max`. Any thread. */
size_t kap_peers_list(struct kap_peers *p, struct kap_peer *ret, size_t max);
/* The IDs of the other members that can be called, after kap_peers_await_links(). */
size_t kap_peers_list_reachable(struct kap_peers *p, kap_uuid *ret, size_t max);
/* A call in two steps, so that a thread can have several in progress. Each one that was begun must be ended, which waits
 * as kap_peers_call() does. */
struct kap_peer_request *kap_peers_begin(struct kap_peers *p, const char *member, const Kap__Rpc__PeerCall *call,
                                         int64_t timeout_ns);
enum kap_status kap_peers_end(struct kap_peer_request *a, Kap__Rpc__PeerAnswer **ret, struct kap_error *err);
/* Waits for the answer, which is the caller's: kap__rpc__peer_answer__free_unpacked(). Any thread but the loop's. */
enum kap_status kap_peers_call(struct kap_peers *p, const char *member, const Kap__Rpc__PeerCall *call,
                               int64_t timeout_ns, Kap__Rpc__PeerAnswer **ret, struct kap_error *err);

#endif
