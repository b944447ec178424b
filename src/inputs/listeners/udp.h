/* The UDP input, which receives points for [[udp]] sections, InfluxDB subscriptions, collectd and Graphite. A datagram
 * has line protocol with times in nanoseconds, unless its socket has a parser for another protocol. Its lines are
 * accepted completely or not at all, for the database and retention policy of the socket.
 *
 * One thread reads all sockets into a queue. Another thread passes the queued datagrams to the intake (intake.h), and
 * blocks while the engine's queues are full. Once `buffer` datagrams of a socket are queued, that socket is no longer
 * read, and the kernel drops what does not fit into its receive buffer.
 *
 * Options are copied, and the intake is borrowed. Any thread except an engine worker may call the functions. */
#ifndef KAP_INPUTS_LISTENERS_UDP_H
#define KAP_INPUTS_LISTENERS_UDP_H

#include "inputs/listeners/intake.h"
#include "inputs/listeners/reading.h"

struct kap_udp;
struct kap_udp_socket;

/* Creates the input and starts its reading thread. It has no sockets yet. */
enum kap_status kap_udp_new(struct kap_point_intake *intake, struct kap_udp **ret, struct kap_error *err);
/* Stops reading and writing, and waits for both. The statistics remain readable. */
void kap_udp_stop(struct kap_udp *u);
void kap_udp_free(struct kap_udp *u); /* Stops the input, closes all sockets and frees it. Accepts NULL. */

struct kap_udp_options {
    /* Address to listen on, as "host:port" or ":port". Port 0 selects a free one. */
    struct kap_str bind;
    /* Database and retention policy of the points. */
    struct kap_str db, rp;
    /* Size of the socket's receive buffer, or 0 for the system's default. */
    int64_t read_buffer_bytes;
    /* Maximum number of queued datagrams. Less than 1 counts as 1. */
    int64_t buffer;
    /* Name of the protocol in the server's log and statistics, or NULL for "udp". The text is not copied. */
    const char *service;
    /* Parser of the protocol, or NULL for line protocol. */
    kap_parse_input_fn parse;
    /* First argument of `parse`. It is borrowed until the socket is closed. */
    const void *protocol;
    /* A newline is appended to each datagram, because `parse` handles only complete lines. */
    bool needs_newline;
    /* The socket receives an InfluxDB subscription. */
    bool is_subscription;
};
/* Opens a socket and begins to read it. `*ret` belongs to `u`, and is valid until kap_udp_close(). Fails with KAP_EIO
 * and a message such as "listen udp :9100: Address already in use". */
enum kap_status kap_udp_open(struct kap_udp *u, const struct kap_udp_options *options, struct kap_udp_socket **ret,
                             struct kap_error *err);
/* Closes and frees a socket, and discards its queued datagrams. None of its data is passed on after this returns. */
void kap_udp_close(struct kap_udp *u, struct kap_udp_socket *s);
int kap_udp_port(const struct kap_udp_socket *s);

/* Totals of one socket. "rx" is what was received, and "tx" is what was passed to the intake. */
struct kap_udp_stats {
    const char *service, *bind;
    int64_t points_rx, bytes_rx, points_parse_fail, read_fail, points_tx, tx_fail;
    /* Number of datagrams that the kernel has dropped, mostly because the receive buffer was full. */
    int64_t kernel_drops;
};
/* Calls `fn` with the statistics of each socket, in the order of opening, while holding the input's lock. */
void kap_udp_visit_stats(struct kap_udp *u, void (*fn)(void *ctx, const struct kap_udp_stats *s), void *ctx);

#endif
