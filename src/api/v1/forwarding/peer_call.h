/* Runs an API request that another member of the cluster has sent over RPC. It uses the same routes as a client's
 * request, but has no HTTP connection. proxy_rpc.c receives such calls, runs them here, and sends the responses back.
 *
 * The sending member has already checked its client's permissions, so the request runs as an admin. It is never
 * forwarded again. The functions block, and must not be called on the control loop. */
#ifndef KAP_API_V1_PEER_CALL_H
#define KAP_API_V1_PEER_CALL_H

#include "api/http/httpd.h"

/* An HTTP request as it is sent between members. The strings are borrowed. */
struct kap_peer_call {
    struct kap_str method, target, body; /* `target` is the path with the query, percent-encoded. */
    struct kap_str accept;               /* The Accept header, or an empty string. */
};

/* Runs the route, and returns the request with its response. The next functions read the response, and their results
 * live until the caller frees the request with kap_peer_call_end(). */
struct kap_request *kap_peer_call_run(struct kap_httpd *h, const struct kap_peer_call *call);
int kap_peer_call_get_status(const struct kap_request *rq);
const char *kap_peer_call_get_content_type(const struct kap_request *rq);
struct kap_str kap_peer_call_get_body(const struct kap_request *rq);
/* Returns true if the body is a stream, which must be read with kap_peer_call_read_stream(). */
bool kap_peer_call_has_stream(const struct kap_request *rq);
/* Passes each piece of a streamed body to `fn`, and waits for more, until the stream ends, `fn` returns false or the
 * server stops. While there is no data, `fn` gets an empty piece about once a second. */
void kap_peer_call_read_stream(struct kap_request *rq, bool (*fn)(void *ctx, struct kap_str piece), void *ctx);
void kap_peer_call_end(struct kap_request *rq);

#endif
