/* Line protocol by UDP, for [[udp]] sections, InfluxDB subscriptions, and other protocols. Each datagram has one or
 * more lines, which are accepted completely or not at all, for the database and policy of its socket. Times are
 * nanoseconds.
 *
 * One thread reads all sockets. Another one writes the data to the engine, and waits when its queues are full. Up
 * to `buffer` datagrams of a socket wait meanwhile; then the socket is not read, and datagrams that do not fit into
 * its own buffer are lost, as usual with UDP. Ownership: options are copied, the intake is borrowed. Threads: all
 * functions from any thread but a worker. */
#ifndef KAP_INPUTS_LISTENERS_UDP_H
#define KAP_INPUTS_LISTENERS_UDP_H

#include "inputs/listeners/intake.h"
#include "inputs/listeners/reading.h"

struct kap_udp;
struct kap_udp_socket;

enum kap_status kap_udp_new(struct kap_point_intake *intake, struct kap_udp **ret, struct kap_error *err);
void kap_udp_stop(struct kap_udp *u); /* reads no more; figures stay */
void kap_udp_free(struct kap_udp *u); /* closes all sockets; NULL is fine */

struct kap_udp_options {
    struct kap_str bind; /* "host:port", ":port"; port 0: any free one */
    struct kap_str db, rp;
    int64_t read_buffer_bytes; /* of the socket; 0: the system's */
    int64_t buffer;            /* datagrams that may wait; at least 1 */
    const char *service;       /* in the log; NULL: "udp" */
    kap_parse_input_fn parse;  /* NULL: it is line protocol */
    const void *protocol;      /* of take(); borrowed until the socket is closed */
    bool needs_newline;        /* take() wants whole lines: the last one of a datagram may lack its end */
    bool is_subscription;      /* of InfluxDB */
};
/* *ret is u's until kap_udp_close(). KAP_EIO: "listen udp :9100: Address already in use". */
enum kap_status kap_udp_open(struct kap_udp *u, const struct kap_udp_options *options, struct kap_udp_socket **ret,
                             struct kap_error *err);
/* Nothing of it enters the engine any more when it returns. */
void kap_udp_close(struct kap_udp *u, struct kap_udp_socket *s);
int kap_udp_port(const struct kap_udp_socket *s);

struct kap_udp_stats {
    const char *service, *bind;
    int64_t points_rx, bytes_rx, points_parse_fail, read_fail, points_tx, tx_fail;
};
/* Of each socket, in the order they were opened. */
void kap_udp_visit_stats(struct kap_udp *u, void (*fn)(void *ctx, const struct kap_udp_stats *s), void *ctx);

#endif
