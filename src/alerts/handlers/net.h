/* Blocking TCP with a time limit, for handlers that run on threads of the dispatcher. */
#ifndef KAP_ALERTS_HANDLERS_NET_H
#define KAP_ALERTS_HANDLERS_NET_H

#include "base/buf.h"
#include "base/error.h"
#include "base/str.h"
#include "lang/pipeline/handler.h"

struct kap_tcp_call {
    const struct kap_handler_env *env; /* says whether `data` may leave */
    struct kap_str address, data;
    int64_t timeout_ns;
    int64_t response_wait_ns; /* for an answer, which may be none */
};

/* Connects to "host:port" ("[::1]:port", ":port"), sends all of `data`, and closes when the other side has taken it (or
 * closed). Adds what came back to `answer`, which may be NULL. KAP_EINVAL: the address makes no sense. */
enum kap_status kap_tcp_exchange(const struct kap_tcp_call *call, struct kap_buf *response, struct kap_error *err);
/* Waits until the other side has taken what was sent. False: it did not in time, or others may deliver it by now; then it does not get
 * what is left when the socket is closed. */
bool kap_tcp_await_ack(int fd, const struct kap_handler_env *env, int64_t timeout_ns);

#endif
