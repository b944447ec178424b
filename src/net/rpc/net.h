/* The RPC service, which carries all traffic between cluster members except gossip. It sends the frames of rpc.h over
 * TCP. cluster/membership creates it, and all calls and callbacks happen on the thread of its libuv loop.
 *
 * The service keeps one connection, the link, to every listed member. Either side may dial (open) it; if both do, the
 * one dialled by the smaller member ID survives. A link has keep-alive pings, and is dialled again after a growing
 * pause. Each connection begins with a hello, which identifies the sender. A process that is not a member is a
 * stranger.
 *
 * A second process with a member's identity is either that member after a restart, or a clone of its machine. It gets
 * the link only if the first process no longer responds.
 *
 * A message is one-way, and may be lost if the link breaks or its queue is full. A call always ends with a response, an
 * error or a timeout. The channel of a message or call selects the subsystem that handles it.
 *
 * Connections use TLS 1.3 (tls.h) unless plain text is configured, and a dialled member must have its listed key. A
 * process that violates the protocol is disconnected. Handshake and hello must finish within 5 s. Strangers are limited
 * to 128 connections and to frames of 1 MiB.
 *
 * Bytes that are passed in are copied. Callbacks borrow their arguments until they return. */
#ifndef KAP_NET_RPC_NET_H
#define KAP_NET_RPC_NET_H

#include "net/rpc/rpc.h"
#include <uv.h>

struct kap_rpc_net;
struct kap_tls;

/* Maximum number of unsent bytes for one member. Beyond that, messages are dropped and calls fail. */
enum { KAP_RPC_QUEUE_BYTES = 64 << 20 };

/* The callbacks of the service. */
struct kap_rpc_net_io {
    /* Decides whether the sender of a hello is a member. Called again after kap_rpc_net_set_peers(). The server uses
     * kap_members_handle_hello() for this. */
    enum kap_rpc_welcome (*hello)(void *ctx, const struct kap_rpc_hello *hello);
    /* Delivers a one-way message from a member. */
    void (*message)(void *ctx, struct kap_str member, enum kap_rpc_channel channel, struct kap_str bytes);
    /* Delivers a request. Pass `call` to kap_rpc_net_reply(), at once or later. Strangers can use only the channel
     * KAP_RPC_MEMBER. */
    void (*request)(void *ctx, struct kap_str from, enum kap_rpc_channel channel, uint64_t call, struct kap_str bytes);
    /* Reports that the link to a listed member came up (`why` is NULL), or that it went down or could not be dialled.
     * `hard` says that the connection was reset, closed or refused instead of timing out, so the process has probably
     * ended. */
    void (*link)(void *ctx, struct kap_str member, bool up, bool hard, const char *why);
    /* Reports a problem for the log. `peer` is a member ID or an address. */
    void (*notice)(void *ctx, const char *text, struct kap_str peer);
    /* Reports the first hello on each connection (`why` is NULL), and the end of each connection. May be NULL. */
    void (*trace)(void *ctx, struct kap_str address, struct kap_str member, bool dialled, const char *why);
    void *ctx;
    /* Reports that a member has refused this process, because another one with our identity responds to it from the IP
     * address `other_ip`. May be NULL. */
    void (*refused_as_clone)(void *ctx, const char *other_ip);
    /* Reports that the process at `caller_ip` has expected a member of its cluster at our address. Anybody can claim
     * that. May be NULL. */
    void (*mistaken_for_member)(void *ctx, const char *caller_ip);
};

struct kap_rpc_net_config {
    uv_loop_t *loop;
    /* Address to listen on, such as ":9091" or "127.0.0.1:0". */
    struct kap_str bind_address;
    /* This member's ID. */
    struct kap_str self;
    /* Our RPC address, as announced in hello. */
    struct kap_str advertise;
    /* Borrowed TLS credentials, or NULL for plain text. */
    struct kap_tls *tls;
    /* Idle time after which a link is pinged, or 0 for 2 s. A link that is silent three times as long is closed. */
    int64_t keep_alive_ns;
    /* Time limit for establishing a TCP connection once the name is resolved, or 0 for 2 s. */
    int64_t connect_ns;
};

/* Creates the service and starts to listen. Returns KAP_EINVAL if the address is malformed, and KAP_EIO if it is in use
 * or cannot be resolved or bound. After a failure the loop must still run once more to close the handles. */
enum kap_status kap_rpc_net_new(const struct kap_rpc_net_config *config, const struct kap_rpc_net_io *io,
                                struct kap_rpc_net **ret, struct kap_error *err);
/* Closes all connections, and fails the open calls before it returns. The service is freed when the loop has closed its
 * handles. */
void kap_rpc_net_close(struct kap_rpc_net *net);
int kap_rpc_net_port(const struct kap_rpc_net *net); /* Returns the port that the service listens on. */
/* Sets the cluster ID in our hello, and sends the hello again on all open connections. */
void kap_rpc_net_set_cluster_id(struct kap_rpc_net *net, struct kap_str cluster_id);

/* Sets the RPC address that future hellos announce. */
void kap_rpc_net_set_advertise(struct kap_rpc_net *net, struct kap_str address);

/* A member to keep a link to, with its RPC address as "host:port". */
struct kap_rpc_peer {
    struct kap_str id, address;
    struct kap_str key; /* The member's public key. If it is empty, any key is accepted, as with a CA or plain text. */
};
/* Replaces the list of members to keep links to. An entry for this member itself is ignored. */
void kap_rpc_net_set_peers(struct kap_rpc_net *net, const struct kap_rpc_peer *peers, size_t n);
/* Returns whether a link to the member is established at the moment. */
bool kap_rpc_net_is_linked(const struct kap_rpc_net *net, struct kap_str member);
/* Returns whether there is a link, and the member's heartbeats arrive on it. The link to a member that hangs stays
 * established for some seconds. */
bool kap_rpc_net_is_responding(const struct kap_rpc_net *net, struct kap_str member);
/* Returns true if the latest response at an address of this member came from another server. */
bool kap_rpc_net_is_address_taken(const struct kap_rpc_net *net, struct kap_str member);
/* What a member said about its software in its latest hello. */
struct kap_rpc_version {
    /* The latest protocol version that both sides support. If it is 0, there is none, and so there is no link. */
    uint32_t protocol;
    /* The range of protocol versions that the member supports. */
    uint32_t min, max;
    /* The member's release, such as "0.7.0". */
    char program[KAP_RPC_PROGRAM_BYTES];
    /* The member's local time differs from that of this process in some part of the year. */
    bool has_other_zone;
};

/* Gets the versions of a member. Returns false if it is not listed, or has not connected since this process started. */
bool kap_rpc_net_version(const struct kap_rpc_net *net, struct kap_str member, struct kap_rpc_version *ret);
/* Sets an IP address and port at which a member was last seen, which is dialled in turn with the listed one. */
void kap_rpc_net_hint_address(struct kap_rpc_net *net, struct kap_str member, const char *address);
/* Gets the IP address at which a linked member reaches this machine. Returns false if that is not known. */
bool kap_rpc_net_get_own_ip(const struct kap_rpc_net *net, struct kap_str member, char ret[KAP_IP_BYTES]);
/* Dials a member without a link at once, for example because gossip shows that it is alive. The pause after earlier
 * failures is skipped. An attempt that has not connected yet is restarted, as it may have begun while the network was
 * down. */
void kap_rpc_net_redial(struct kap_rpc_net *net, struct kap_str member);

/* Sends a one-way message. Returns false if there is no link, its queue is full, or the message is too large. */
bool kap_rpc_net_send(struct kap_rpc_net *net, struct kap_str member, enum kap_rpc_channel channel,
                      struct kap_str bytes);

/* Receives the result of a call, exactly once. With KAP_OK, `bytes` is the response and `err` is NULL. Otherwise `err`
 * has the reason, and `status` is KAP_ETIMEOUT, KAP_EIO for a connection problem, or the error that the other side
 * returned. When the service is closed, it is KAP_EIO or KAP_ESTATE. */
typedef void (*kap_rpc_response_fn)(void *ctx, enum kap_status status, struct kap_str bytes,
                                    const struct kap_error *err);
/* Calls a member over its link. If there is no link, its queue is full or the request is too large, `fn` gets KAP_EIO
 * later from the loop. The timeout is checked only four times a second. */
void kap_rpc_net_call(struct kap_rpc_net *net, struct kap_str member, enum kap_rpc_channel channel,
                      struct kap_str bytes, int64_t timeout_ns, kap_rpc_response_fn fn, void *ctx);
/* Like kap_rpc_response_fn, but also receives the public key of the process that responded. The key is empty with a CA
 * or plain text. */
typedef void (*kap_rpc_address_fn)(void *ctx, enum kap_status status, struct kap_str key, struct kap_str bytes,
                                   const struct kap_error *err);
/* Calls the process at `address` over a connection of its own, so it need not be a member. `key` is the public key that
 * it must have, or empty for any. */
void kap_rpc_net_call_address(struct kap_rpc_net *net, struct kap_str address, struct kap_str key,
                              enum kap_rpc_channel channel, struct kap_str bytes, int64_t timeout_ns,
                              kap_rpc_address_fn fn, void *ctx);
/* Returns the IP address that a received request came from. Returns "" if it is not known, if we dialled the
 * connection, or if the request has ended. */
struct kap_str kap_rpc_net_caller_ip(const struct kap_rpc_net *net, uint64_t call);
/* Returns whether a received request comes from the owner of this server (base/network/socket_owner.h). */
bool kap_rpc_net_is_caller_owner(const struct kap_rpc_net *net, uint64_t call);
/* Returns the public key of the sender of a received request. It is empty with a CA or plain text, or if the request
 * has ended. */
struct kap_str kap_rpc_net_caller_key(const struct kap_rpc_net *net, uint64_t call);
/* Responds to a received request: with `bytes` if `status` is KAP_OK, otherwise with `status` and the message of `err`.
 * A response larger than KAP_RPC_FRAME_BYTES is replaced by the error KAP_ELIMIT. Does nothing if the connection has
 * been closed meanwhile. */
void kap_rpc_net_reply(struct kap_rpc_net *net, uint64_t call, enum kap_status status, struct kap_str bytes,
                       const struct kap_error *err);

struct kap_rpc_net_stats {
    /* Current numbers of links, and of all connections. */
    size_t links, connections;
    /* Totals since the start. `dropped` counts messages that could not be sent, `refused` counts rejected connections
     * and requests, and `reconnects` counts attempts to dial a member. */
    uint64_t messages_in, messages_out, calls_in, calls_out, bytes_in, bytes_out, dropped, refused, bad_frames,
        reconnects, handshakes, bad_handshakes;
};
struct kap_rpc_net_stats kap_rpc_net_stats(const struct kap_rpc_net *net);

#endif
