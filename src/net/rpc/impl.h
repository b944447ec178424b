/* Internal types and functions of the RPC service (net.h), which carries messages and calls between cluster members
 * over TCP. All of it runs on the thread of the libuv loop.
 *   net.c   the service: listening, timeouts, messages and calls
 *   conn.c  one connection: bytes, TLS, dialling
 *   link.c  the protocol on a connection: hello, frames, links to members
 *
 * To dial means to open an outgoing connection. Both sides begin with a hello frame, which identifies them. A peer is a
 * member that we keep connected to, and its link is the one connection that carries its traffic. A stranger is a
 * process that is not, or not yet, known to be a member. All times are monotonic. */
#ifndef KAP_NET_RPC_IMPL_H
#define KAP_NET_RPC_IMPL_H

#include "net/rpc/net.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "net/rpc/compression.h"

enum {
    /* Approximate size limit for a frame from a stranger. */
    KAP_RPC_STRANGER_FRAME_BYTES = 1 << 20,
    /* Maximum number of incoming connections of strangers. Beyond that, the oldest is closed. */
    KAP_RPC_STRANGERS = 128,
    /* Maximum number of unsent bytes for a stranger that does not read its responses. */
    KAP_RPC_STRANGER_QUEUE_BYTES = 1 << 20,
    /* Maximum number of requests of one connection that may await their responses. */
    KAP_RPC_OPEN_REQUESTS = 4096,
    KAP_RPC_READ_BYTES = 256 << 10,
};

/* The pause between attempts to dial a peer doubles from the minimum to the maximum. */
#define KAP_RPC_DIAL_MIN_NS (100 * KAP_MS)
#define KAP_RPC_DIAL_MAX_NS (2 * KAP_S)
/* How long a duplicate connection to a member stays open, after it became redundant or after our last response on
 * it. */
#define KAP_RPC_LINGER_NS (500 * KAP_MS)
/* How long the member with the larger ID waits before it dials, so that the other one dials first. */
#define KAP_RPC_DIAL_SECOND_NS (200 * KAP_MS)

/* The status of a goodbye frame to a clone. Its text is this prefix and the IP address of the other process. */
#define KAP_RPC_GOODBYE_CLONE KAP_EEXIST
#define KAP_RPC_CLONE_PREFIX "refused: another process runs as this member at "
/* The status of a goodbye frame to a server that responds in the place of a dialled member. */
#define KAP_RPC_GOODBYE_WRONG_SERVER KAP_ENOTFOUND

/* One TCP connection, incoming or outgoing. */
struct conn {
    struct kap_rpc_net *net;
    struct conn *prev, *next;
    uv_tcp_t tcp;
    uv_connect_t connect;
    uv_write_t write;
    /* The dialled "host:port". For an incoming connection, the remote IP address, or "?" if that is unknown. */
    char *address;
    /* Selects which of the resolved addresses of the host is dialled, modulo their number. */
    unsigned attempt;
    /* The host has further addresses after the dialled one. */
    bool has_more_addresses;
    /* Number of libuv callbacks still to come, of the handle and of the resolver. The last one frees the connection. */
    int refs;
    /* State flags:
     * - `is_outgoing`: we dialled the connection.
     * - `is_resolving`: the host name is being resolved.
     * - `is_open`: TCP is connected.
     * - `has_received`: some bytes have arrived.
     * - `is_ready`: frames may be sent, because the TLS handshake is complete or TLS is off.
     * - `is_closing`: kap_rpc_conn_close() was called.
     * - `is_one_call`: we dialled it for a single call, so it never becomes a link.
     * - `is_writing`: libuv is writing `on_wire`.
     * - `has_sent_hello`, `has_received_hello`: the progress of the introduction.
     * - `is_close_queued`: the connection is to be closed when no calls are left on it. */
    bool is_outgoing, is_resolving, is_open, has_received, is_ready, is_closing, is_one_call, is_writing,
        has_sent_hello, has_received_hello, is_close_queued;
    /* Whether the other side counts as a member, a stranger or a removed member. */
    enum kap_rpc_welcome welcome;
    /* The latest hello of the other side. */
    struct kap_rpc_hello hello;
    /* The peer whose link this connection was dialled to become, or NULL. */
    struct peer *dialled_peer;
    /* The peer whose link this connection is, or NULL. */
    struct peer *linked_peer;
    /* The TLS state. NULL before the connection is open, and if plain text is configured. */
    struct kap_tls_stream *tls;
    /* The public key that the dialled process must have. If it is empty, any key is accepted. */
    struct kap_buf expected_key;
    /* Unencrypted frames that were sent before the connection was ready. */
    struct kap_buf early_frames;
    /* Decrypted input that is not parsed yet, output for the next write, and output of the current write. */
    struct kap_buf in, out, on_wire;
    /* Number of received requests that await our response. */
    size_t open_requests;
    /* Times at which the connection was created, resolved or opened, last showed a sign of life, and was last
     * pinged. */
    int64_t opened_ns, active_ns, pinged_ns;
    /* Size of libuv's write queue at the previous check. */
    size_t unsent_bytes;
    /* Earliest time for a queued close, or 0 if it may happen at once. */
    int64_t close_at_ns;
    /* Time since which the connection has waited to replace a link to another process of its member, or 0. */
    int64_t waiting_since_ns;
};

/* Another member, to which a link is kept. The struct lives as long as the service. */
struct peer {
    /* The member's ID, and its listed RPC address as "host:port". */
    char *id, *address;
    /* An alternative address, which is dialled in turn with `address`, or NULL. */
    char *hint;
    /* The remote IP address of the latest link, or "" if there was none. */
    char linked_ip[KAP_IP_BYTES];
    /* Number of dial attempts since the last link came up. */
    unsigned attempts;
    /* The member's public key. If it is empty, any key is accepted. */
    struct kap_buf key;
    /* The link, and the connection that is being dialled to become the link. Each may be NULL. */
    struct conn *link, *dialling;
    /* Time of the next dial attempt, and the pause after the next failure. */
    int64_t dial_at_ns, pause_ns;
    /* Time of the latest kap_rpc_net_redial() that had an effect. */
    int64_t redialled_ns;
    /* The member was in the latest list given to kap_rpc_net_set_peers(). */
    bool is_listed;
    /* Another server has responded at the member's address since the last link, and nothing has refused a connection
     * there since. */
    bool is_address_taken;
    /* The versions in the member's latest hello. `max` is 0 if it has not connected yet. */
    struct kap_rpc_version version;
};

/* An outgoing call that awaits its response. */
struct call {
    struct call *next;
    uint64_t id;
    /* The connection of the call. NULL if the call has already failed, and the timer has yet to report `err`. */
    struct conn *conn;
    int64_t deadline_ns;
    kap_rpc_response_fn fn;
    /* Set instead of `fn` for a call made with kap_rpc_net_call_address(). */
    kap_rpc_address_fn address_fn;
    void *ctx;
    /* The reason for the failure, if `conn` is NULL. */
    struct kap_error err;
};

/* A received request that awaits our response. */
struct inbound {
    /* The request ID that the caller chose. */
    uint64_t id;
    struct conn *conn;
};

struct kap_rpc_net {
    struct kap_rpc_net_io io;
    struct kap_rpc_net_config config;
    /* The hello that we send. */
    struct kap_rpc_hello hello;
    uv_tcp_t listener;
    uv_timer_t timer;
    /* Time at which the timer last fired. */
    int64_t ticked_ns;
    /* All connections, newest first. */
    struct conn *conns;
    size_t n_conns;
    struct peer **peers;
    size_t n_peers, peers_cap;
    /* The outgoing calls that have not ended. */
    struct call *calls;
    /* Maps our own number for each received request to its struct inbound. */
    struct kap_map *inbound;
    struct kap_rpc_compressor compressor;
    /* The latest message that arrived compressed. */
    struct kap_buf decompressed;
    /* The latest ID of an outgoing call, and the latest number of a received request. */
    uint64_t last_call, last_inbound;
    bool is_closing;
    /* Number of references: the listener, the timer and each connection, until libuv has closed them. */
    int handles;
    /* The port that the listener is bound to. */
    int port;
    char read_buffer[KAP_RPC_READ_BYTES];
    struct kap_rpc_net_stats stats;
};

static inline int64_t kap_rpc_now_ns(void)
{
    return kap_clock_mono(&kap_clock_system);
}

/* Returns the bytes of `*n` as a key for the map `inbound`. */
static inline struct kap_str kap_rpc_number_key(const uint64_t *n)
{
    return kap_strn((const char *)n, sizeof *n);
}

/* --- conn.c --- */

/* Creates an unconnected connection, and adds it to the service's list. */
struct conn *kap_rpc_conn_new(struct kap_rpc_net *net);
/* Starts a connection once TCP is established: begins the TLS handshake, or sends hello if TLS is off. */
void kap_rpc_conn_start(struct conn *c);
/* Closes a connection, fails its calls, and reports a lost link or failed dial. `hard` says that the other process has
 * probably ended. The struct is freed later from the loop, and closing it again does nothing. */
void kap_rpc_conn_close(struct conn *c, bool hard, const char *why);
/* Closes a connection gracefully. A goodbye frame with the reason is sent first, unless it is not ready or is for one
 * call. */
void kap_rpc_conn_shutdown(struct conn *c, const char *why);
/* Closes a connection that has reached another server than the expected one. If a member was dialled, that server is
 * informed, because it may be the member's machine after a new installation. */
void kap_rpc_conn_close_wrong_server(struct conn *c, const char *why);
/* Sends a frame, or queues it until the connection is ready. May close the connection. */
void kap_rpc_conn_send(struct conn *c, enum kap_rpc_type type, enum kap_rpc_channel channel, uint64_t id,
                       struct kap_str body);
/* Sends the hello frame, which identifies this member and has the peer's IP address as seen from here. May close the
 * connection. */
void kap_rpc_conn_send_hello(struct conn *c);
/* Sends an error or goodbye frame, whose body is a Failure message. */
void kap_rpc_conn_send_failure(struct conn *c, enum kap_rpc_type type, uint64_t id, enum kap_status status,
                               const char *text);
size_t kap_rpc_conn_queued_bytes(const struct conn *c); /* Returns the number of bytes that wait to be written. */
/* Starts to resolve and dial `address`. `expected` is the public key that the other side must have, or empty for any.
 * `attempt` counts from 0, and selects among the addresses of the host. If `address` is invalid, the result has
 * `is_resolving` false, and the caller must close it. */
struct conn *kap_rpc_dial(struct kap_rpc_net *net, const char *address, struct kap_str expected, unsigned attempt);
/* Moves the call of a one-call connection that could not connect to a new connection to the host's next address, and
 * closes `c`. Returns false and does nothing if there is no such address, or `c` is another kind of connection. */
bool kap_rpc_conn_dial_next(struct conn *c);
/* Writes the local (`own_end`) or remote IP address of the connection as text, or "" if it is unknown. */
void kap_rpc_conn_get_ip(const struct conn *c, bool own_end, char ret[KAP_IP_BYTES]);
/* Removes an outgoing call from the list, invokes its callback with the result, and frees it. */
void kap_rpc_call_end(struct kap_rpc_net *net, struct call *call, enum kap_status status, struct kap_str bytes,
                      const struct kap_error *err);
/* Returns any outgoing call on the connection, or NULL if there is none. */
struct call *kap_rpc_conn_find_call(struct kap_rpc_net *net, const struct conn *c);
/* Drops the reference of a closed handle. The last one frees the service. */
void kap_rpc_net_unref(struct kap_rpc_net *net);

/* --- link.c --- */

/* Returns the listed peer with this ID, or NULL. */
struct peer *kap_rpc_peer_find(const struct kap_rpc_net *net, struct kap_str id);
/* Starts an attempt to get a link to the peer. */
void kap_rpc_dial_peer(struct kap_rpc_net *net, struct peer *p);
/* Makes a connection with `waiting_since_ns` the link of its member, if the former link has ended or is silent. */
void kap_rpc_retry_link(struct conn *c);
void kap_rpc_read_frames(struct conn *c); /* Handles all complete frames in `c->in`, and removes them. */
/* Counts and reports a protocol violation, and closes the connection. */
void kap_rpc_conn_reject(struct conn *c, const char *why);
/* Makes the service's timer fire in a millisecond instead of at its next regular tick. Defined in net.c. */
void kap_rpc_net_wake(struct kap_rpc_net *net);

#endif
