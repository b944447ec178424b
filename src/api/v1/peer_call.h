/* Requests that come from another member instead of a client: the same routes, without a connection. The other member has
 * asked its own gate. Such a request is never passed on again. Ownership: as said. Threads: any that may wait. */
#ifndef KAP_API_V1_PEER_CALL_H
#define KAP_API_V1_PEER_CALL_H

#include "api/http/httpd.h"

struct kap_peer_call {
    struct kap_str method, target, body; /* target: path and query, escaped */
    struct kap_str accept;               /* the header, or "" */
};

/* Runs the route and returns with its answer; kap_peer_call_end(). */
struct kap_request *kap_peer_call_run(struct kap_httpd *h, const struct kap_peer_call *call);
int kap_peer_call_get_status(const struct kap_request *rq);
const char *kap_peer_call_get_content_type(const struct kap_request *rq);
struct kap_str kap_peer_call_get_body(const struct kap_request *rq);
bool kap_peer_call_has_stream(const struct kap_request *rq); /* its body arrives in pieces */
/* Gives all pieces to fn, waiting for them, until they end or fn returns false; an empty one now and then. */
void kap_peer_call_read_stream(struct kap_request *rq, bool (*fn)(void *ctx, struct kap_str piece), void *ctx);
void kap_peer_call_end(struct kap_request *rq);

#endif
