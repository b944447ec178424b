/* Delivers data over a TCP channel (channel.h), for alert handlers that do not use HTTP (tcp, sensu and mqtt). The
 * functions block, and run on the threads of the dispatcher.
 *
 * In a cluster, another member may take over a delivery, for example after a change of the leader. The handler's
 * environment `env` tells whether this member may still send. If not, unsent data is discarded, so that the event does
 * not arrive twice. */
#ifndef KAP_ALERTS_HANDLERS_NET_H
#define KAP_ALERTS_HANDLERS_NET_H

#include "base/containers/buf.h"
#include "base/error.h"
#include "base/text/str.h"
#include "lang/pipeline/handler.h"

/* The parameters of kap_tcp_exchange(). */
struct kap_tcp_call {
    /* Tells whether `data` may still be sent, and whether the server is stopping. */
    const struct kap_handler_env *env;
    struct kap_str address, data;
    /* Time limit for resolving, connecting and sending together. */
    int64_t timeout_ns;
    /* How long to wait for a response. It is no error if none arrives. */
    int64_t response_wait_ns;
};

/* Connects to the address ("host:port", "[::1]:port", or ":port" for localhost), sends all of `data`, and closes the
 * connection once the peer has acknowledged it. Appends up to 512 bytes of a response to `response`, unless that is
 * NULL. Returns KAP_EINVAL only if the address has no port. */
enum kap_status kap_tcp_exchange(const struct kap_tcp_call *call, struct kap_buf *response, struct kap_error *err);
/* Waits until the peer's TCP has acknowledged everything that was written to `fd`. Returns false if the time runs out,
 * the connection fails, or another member may take over the delivery. In that case, closing the socket discards the
 * remaining data. */
bool kap_tcp_await_ack(int fd, const struct kap_handler_env *env, int64_t timeout_ns);

#endif
