/* The parts of struct kap_rpc_net, for the files that implement it: net.c (the service: listening, time, messages
 * and calls), conn.c (one connection: bytes, TLS, dialling) and link.c (the peer: hello, frames, links to members). */
#ifndef KAP_NET_RPC_IMPL_H
#define KAP_NET_RPC_IMPL_H

#include "net/rpc/net.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/map.h"
#include "base/mem.h"

enum {
    KAP_RPC_STRANGER_FRAME_BYTES = 1 << 20, /* from whom is no member */
    KAP_RPC_STRANGERS = 128,                /* connections of such at a time; the oldest make room */
    KAP_RPC_STRANGER_QUEUE_BYTES = 1 << 20, /* of answers that it does not read */
    KAP_RPC_OPEN_REQUESTS = 4096,           /* requests of one connection that wait for their answers */
    KAP_RPC_READ_BYTES = 256 << 10,
};
#define KAP_RPC_DIAL_MIN_NS (100 * KAP_MS)
#define KAP_RPC_DIAL_MAX_NS (2 * KAP_S)
#define KAP_RPC_LINGER_NS (500 * KAP_MS)      /* for which a second connection to a member stays open without calls */
#define KAP_RPC_DIAL_SECOND_NS (200 * KAP_MS) /* the larger ID lets the smaller one dial first */

struct conn {
    struct kap_rpc_net *net;
    struct conn *prev, *next;
    uv_tcp_t tcp;
    uv_connect_t connect;
    uv_getaddrinfo_t resolve;
    uv_write_t write;
    char *address;           /* dialled: where; else the peer's socket address */
    unsigned attempt;        /* dialled: which of the addresses that its name has, in turn */
    bool has_more_addresses; /* it has others behind that */
    int refs;                /* callbacks that are still to come: of the handle, of the resolver */
    bool is_outgoing, is_resolving, is_open, has_received, is_ready, is_closing, is_one_call, is_writing,
        has_sent_hello, has_received_hello, is_close_queued;
    enum kap_rpc_welcome welcome;
    struct kap_rpc_hello hello;
    struct peer *dialled_peer;   /* dialled to be the link of this peer */
    struct peer *linked_peer;    /* is the link of this peer */
    struct kap_tls_stream *tls;  /* NULL: plain text was asked for */
    struct kap_buf expected_key; /* dialled: the public key that must answer; empty: any */
    struct kap_buf early_frames; /* frames for when the connection is secure */
    struct kap_buf in, out, on_wire;
    size_t open_requests;
    int64_t opened_ns, active_ns, pinged_ns;
    size_t unsent_bytes; /* when it was looked at last */
    int64_t close_at_ns; /* of queued_close: not before; 0: at once */
};

struct peer {
    char *id, *address;
    char *hint;        /* another address of it; NULL: none is known */
    unsigned attempts; /* since it was linked */
    struct kap_buf key;
    struct conn *link, *dialling;
    int64_t dial_at_ns, pause_ns;
    int64_t redialled_ns; /* the latest kap_rpc_net_redial() that had an effect */
    bool is_listed;
    struct kap_rpc_version version; /* max 0: it has not connected yet */
};

struct call {
    struct call *next;
    uint64_t id;
    struct conn *conn; /* NULL: failed already */
    int64_t deadline_ns;
    kap_rpc_response_fn fn;
    kap_rpc_address_fn address_fn; /* instead of fn, of a call to an address */
    void *ctx;
    struct kap_error err; /* why, when conn is NULL */
};

/* A request of a peer that was not answered yet. */
struct inbound {
    uint64_t id;
    struct conn *conn;
};

struct kap_rpc_net {
    struct kap_rpc_net_io io;
    struct kap_rpc_net_config config;
    struct kap_rpc_hello hello;
    uv_tcp_t listener;
    uv_timer_t timer;
    int64_t ticked_ns;  /* when the timer fired last */
    struct conn *conns; /* the newest first */
    size_t n_conns;
    struct peer **peers;
    size_t n_peers, peers_cap;
    struct call *calls;
    struct kap_map *inbound; /* by our number */
    uint64_t last_call, last_inbound;
    bool is_closing;
    int handles; /* not closed yet */
    int port;
    char read_buffer[KAP_RPC_READ_BYTES];
    struct kap_rpc_net_stats stats;
};

static inline int64_t kap_rpc_now_ns(void)
{
    return kap_clock_mono(&kap_clock_system);
}

static inline struct kap_str kap_rpc_number_key(const uint64_t *n)
{
    return kap_strn((const char *)n, sizeof *n);
}

/* --- rpc_conn.c --- */

struct conn *kap_rpc_conn_new(struct kap_rpc_net *net);
/* The connection is there: TLS begins, or hello is said. */
void kap_rpc_conn_start(struct conn *c);
/* Ends a connection. `hard`: the other process is probably gone. */
void kap_rpc_conn_close(struct conn *c, bool hard, const char *why);
/* Announces a regular end to the other side, then closes. */
void kap_rpc_conn_shutdown(struct conn *c, const char *why);
void kap_rpc_conn_send(struct conn *c, enum kap_rpc_type type, enum kap_rpc_channel channel, uint64_t id,
                       struct kap_str body);
void kap_rpc_conn_send_hello(struct conn *c);
void kap_rpc_conn_send_failure(struct conn *c, enum kap_rpc_type type, uint64_t id, enum kap_status status,
                               const char *text);
size_t kap_rpc_conn_queued_bytes(const struct conn *c); /* bytes */
/* `expected`: the public key that must answer; empty: any. `attempt`: from 0 on; a name may have several addresses. On a
 * bad address `is_resolving` stays false. */
struct conn *kap_rpc_dial(struct kap_rpc_net *net, const char *address, struct kap_str expected, unsigned attempt);
/* This address did not answer: the call continues with the next address of the name. False: there is none. */
bool kap_rpc_conn_dial_next(struct conn *c);
/* The IP address of a socket's end, as text. */
void kap_rpc_conn_get_ip(const struct conn *c, bool own_end, char ret[KAP_IP_BYTES]);
void kap_rpc_call_end(struct kap_rpc_net *net, struct call *call, enum kap_status status, struct kap_str bytes,
                      const struct kap_error *err);
struct call *kap_rpc_conn_find_call(struct kap_rpc_net *net, const struct conn *c);
void kap_rpc_net_unref(struct kap_rpc_net *net); /* a handle was closed; the last one frees */

/* --- rpc_link.c --- */

struct peer *kap_rpc_peer_find(const struct kap_rpc_net *net, struct kap_str id);
void kap_rpc_dial_peer(struct kap_rpc_net *net, struct peer *p);
void kap_rpc_read_frames(struct conn *c); /* that are in c->in */
/* Something that no peer of ours would do. */
void kap_rpc_conn_reject(struct conn *c, const char *why);
void kap_rpc_net_wake(struct kap_rpc_net *net); /* the timer's work is done soon */

#endif
