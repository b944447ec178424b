/* Other protocols by TCP: a listener for each, and a thread for all connections, which waits when the engine has no room.
 * What a connection has sent is taken as far as it is complete. Ownership: options are copied, the intake is borrowed.
 * Threads: all functions from any thread but a worker. */
#ifndef KAP_INPUTS_LISTENERS_TCP_H
#define KAP_INPUTS_LISTENERS_TCP_H

#include "inputs/listeners/intake.h"
#include "inputs/listeners/reading.h"

struct kap_tcp;

enum kap_status kap_tcp_new(struct kap_point_intake *intake, struct kap_tcp **ret, struct kap_error *err);
void kap_tcp_stop(struct kap_tcp *t); /* reads no more; figures stay. NULL is fine */
void kap_tcp_free(struct kap_tcp *t); /* NULL is fine */

struct kap_tcp_options {
    struct kap_str bind; /* "host:port", ":port"; port 0: any free one */
    struct kap_str db, rp;
    const char *service; /* in the log and in statistics */
    bool is_quiet;       /* does not log what cannot be understood */
    kap_parse_input_fn parse;
    const void *protocol; /* of process_input(); borrowed until freed */
};
/* KAP_EIO: "listen tcp :2003: Address already in use". */
enum kap_status kap_tcp_listen(struct kap_tcp *t, const struct kap_tcp_options *options, int *ret_port,
                               struct kap_error *err);

struct kap_tcp_stats {
    const char *service, *bind;
    int64_t connections, bytes_rx, points_rx, points_parse_fail;
};
void kap_tcp_visit_stats(struct kap_tcp *t, void (*fn)(void *ctx, const struct kap_tcp_stats *s), void *ctx);

#endif
