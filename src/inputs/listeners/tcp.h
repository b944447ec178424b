/* The TCP input, for protocols such as Graphite and OpenTSDB. Each listening socket has a parser that converts the
 * received bytes to line protocol, which is passed to the intake (intake.h). An incomplete message is buffered until
 * the rest arrives. One thread serves all connections, and blocks while the engine's queues are full.
 *
 * Options are copied, and the intake is borrowed. Any thread except an engine worker may call the functions. */
#ifndef KAP_INPUTS_LISTENERS_TCP_H
#define KAP_INPUTS_LISTENERS_TCP_H

#include "inputs/listeners/intake.h"
#include "inputs/listeners/reading.h"

struct kap_tcp;

/* Creates the input and starts its thread. It has no listening sockets yet. */
enum kap_status kap_tcp_new(struct kap_point_intake *intake, struct kap_tcp **ret, struct kap_error *err);
/* Stops reading and waits for the thread. The statistics remain readable. Accepts NULL. */
void kap_tcp_stop(struct kap_tcp *t);
void kap_tcp_free(struct kap_tcp *t); /* Stops the input, closes all sockets and frees it. Accepts NULL. */

struct kap_tcp_options {
    /* Address to listen on, as "host:port" or ":port". Port 0 selects a free one. */
    struct kap_str bind;
    /* Database and retention policy of the points. */
    struct kap_str db, rp;
    /* Name of the protocol in the server's log and statistics. The text is not copied. */
    const char *service;
    /* Invalid input is not logged. */
    bool is_quiet;
    kap_parse_input_fn parse;
    /* First argument of `parse`. It is borrowed until kap_tcp_free(). */
    const void *protocol;
};
/* Adds a listening socket, and stores its port in `*ret_port`. Fails with KAP_EIO and a message such as "listen tcp
 * :2003: Address already in use". */
enum kap_status kap_tcp_listen(struct kap_tcp *t, const struct kap_tcp_options *options, int *ret_port,
                               struct kap_error *err);

/* Statistics of one listening socket. `connections` counts the open ones, and the other numbers are totals. */
struct kap_tcp_stats {
    const char *service, *bind;
    int64_t connections, bytes_rx, points_rx, points_parse_fail;
};

/* Calls `fn` with the statistics of each listening socket, while holding the input's lock. */
void kap_tcp_visit_stats(struct kap_tcp *t, void (*fn)(void *ctx, const struct kap_tcp_stats *s), void *ctx);

#endif
