/* The RPC service: connections between members over TCP on a libuv loop, framed and multiplexed as
 * net/rpc/rpc.h says.
 *
 * One connection is kept to every listed member (dialled by either side; the one dialled by the smaller ID
 * survives), with keep-alive and reconnects after a growing pause. Messages are one-way and may be lost when
 * a connection breaks or its queue is full; calls are answered, refused or time out. All bytes pass through
 * TLS 1.3 (rpc_tls.h) unless plain text is asked for; a member is dialled only under its listed key.
 * Ownership: opaque. Bytes given are copied; bytes in callbacks are borrowed until they return. Threads: the
 * loop's. Failure: a peer that breaks the protocol is disconnected with a reason. Limits: those of strangers
 * are in rpc_impl.h: 128 connections, 1 MiB frames, 5 s for handshake and hello. */
#ifndef KAP_NET_RPC_NET_H
#define KAP_NET_RPC_NET_H

#include "net/rpc/rpc.h"
#include <uv.h>

struct kap_rpc_net;
struct kap_tls;

enum { KAP_RPC_QUEUE_BYTES = 64 << 20 /* to one peer; more is dropped and counted */ };

struct kap_rpc_net_io {
    /* Whom we talk to; see kap_members_handle_hello(). */
    enum kap_rpc_welcome (*hello)(void *ctx, const struct kap_rpc_hello *hello);
    /* A one-way message of a member. */
    void (*message)(void *ctx, struct kap_str member, enum kap_rpc_channel channel, struct kap_str bytes);
    /* A call; answer now or later with kap_rpc_net_reply(). Strangers only reach KAP_RPC_MEMBER. */
    void (*request)(void *ctx, struct kap_str from, enum kap_rpc_channel channel, uint64_t call, struct kap_str bytes);
    /* A link to a listed member came up (why == NULL) or went down. `hard`: reset or refused, not silence:
     * the process is probably gone. */
    void (*link)(void *ctx, struct kap_str member, bool up, bool hard, const char *why);
    void (*notice)(void *ctx, const char *text, struct kap_str peer);
    /* Each connection that said hello, and each that ends; may be NULL. `why` NULL: it begins. */
    void (*trace)(void *ctx, struct kap_str address, struct kap_str member, bool dialled, const char *why);
    void *ctx;
};

struct kap_rpc_net_config {
    uv_loop_t *loop;
    struct kap_str bind_address; /* ":9091", "127.0.0.1:0" */
    struct kap_str self;         /* member ID */
    struct kap_str advertise;    /* our RPC address, for hello */
    struct kap_tls *tls;         /* borrowed; NULL: plain text */
    int64_t keep_alive_ns;       /* 0: 2 s; three without answer is a dead link */
    int64_t connect_ns;          /* 0: 2 s */
};

/* Listens. KAP_EIO: the address is in use or cannot be bound; the message names it. */
enum kap_status kap_rpc_net_new(const struct kap_rpc_net_config *config, const struct kap_rpc_net_io *io,
                                struct kap_rpc_net **ret, struct kap_error *err);
/* Closes everything; frees itself when the loop has closed the handles. Calls under way fail first. */
void kap_rpc_net_close(struct kap_rpc_net *net);
int kap_rpc_net_port(const struct kap_rpc_net *net); /* that we listen on */
/* goes into hello; open links say it again */
void kap_rpc_net_set_cluster_id(struct kap_rpc_net *net, struct kap_str cluster_id);

/* our RPC address, for new connections */
void kap_rpc_net_set_advertise(struct kap_rpc_net *net, struct kap_str address);

struct kap_rpc_peer {
    struct kap_str id, address;
    struct kap_str key; /* its public key; empty: any (a CA vouches, or plain text) */
};
/* The members to keep links to (ourselves not included). */
void kap_rpc_net_set_peers(struct kap_rpc_net *net, const struct kap_rpc_peer *peers, size_t n);
bool kap_rpc_net_is_linked(const struct kap_rpc_net *net, struct kap_str member);
/* The protocol versions of a member, by its latest connection. False: there was none since this process began. */
struct kap_rpc_version {
    uint32_t protocol; /* the latest version that both sides support; 0: none, so there is no link */
    uint32_t min, max; /* the versions that it supports */
    char program[KAP_RPC_PROGRAM_BYTES];
    bool has_other_zone; /* Its local time differs from that of this process in some part of the year. */
};
bool kap_rpc_net_version(const struct kap_rpc_net *net, struct kap_str member, struct kap_rpc_version *ret);
/* Another address under which a member may be found; it is dialled in turn with the listed one. */
void kap_rpc_net_hint_address(struct kap_rpc_net *net, struct kap_str member, const char *address);
/* The IP address under which a linked member reaches this machine. False: that is not known. */
bool kap_rpc_net_get_own_ip(const struct kap_rpc_net *net, struct kap_str member, char ret[KAP_IP_BYTES]);
/* Try again now, e.g. because gossip saw the member: no pause after earlier failures, and an attempt that got no answer yet is
 * begun anew, as it may date from before a cut was healed. */
void kap_rpc_net_redial(struct kap_rpc_net *net, struct kap_str member);

/* False: no link, or its queue is full. */
bool kap_rpc_net_send(struct kap_rpc_net *net, struct kap_str member, enum kap_rpc_channel channel,
                      struct kap_str bytes);

/* status KAP_OK: bytes is the answer; KAP_ETIMEOUT, KAP_EIO, ... else, with err. Exactly once per call. */
typedef void (*kap_rpc_response_fn)(void *ctx, enum kap_status status, struct kap_str bytes,
                                    const struct kap_error *err);
/* Calls a member over its link. */
void kap_rpc_net_call(struct kap_rpc_net *net, struct kap_str member, enum kap_rpc_channel channel,
                      struct kap_str bytes, int64_t timeout_ns, kap_rpc_response_fn fn, void *ctx);
/* Calls an address over a connection of its own. `key`: the public key that must answer; empty: any, and the
 * answer comes with the one that did (empty where keys mean nothing). */
typedef void (*kap_rpc_address_fn)(void *ctx, enum kap_status status, struct kap_str key, struct kap_str bytes,
                                   const struct kap_error *err);
void kap_rpc_net_call_address(struct kap_rpc_net *net, struct kap_str address, struct kap_str key,
                              enum kap_rpc_channel channel, struct kap_str bytes, int64_t timeout_ns,
                              kap_rpc_address_fn fn, void *ctx);
/* The IP address that this call came from; "" when it is not known. */
struct kap_str kap_rpc_net_caller_ip(const struct kap_rpc_net *net, uint64_t call);
/* The public key of the caller; empty where keys are not used. */
struct kap_str kap_rpc_net_caller_key(const struct kap_rpc_net *net, uint64_t call);
/* Answers a request(); a call whose connection is gone is ignored. status != KAP_OK: the text of err is the
 * answer. */
void kap_rpc_net_reply(struct kap_rpc_net *net, uint64_t call, enum kap_status status, struct kap_str bytes,
                       const struct kap_error *err);

struct kap_rpc_net_stats {
    size_t links, connections;
    uint64_t messages_in, messages_out, calls_in, calls_out, bytes_in, bytes_out, dropped, refused, bad_frames,
        reconnects, handshakes, bad_handshakes;
};
struct kap_rpc_net_stats kap_rpc_net_stats(const struct kap_rpc_net *net);

#endif
