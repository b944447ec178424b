/* Sends a response that may be too long to be kept in memory. It is produced piece by piece, each when the client has
 * taken the previous one, and never on a connection thread. */
#ifndef KAP_API_HTTP_LONG_RESPONSE_H
#define KAP_API_HTTP_LONG_RESPONSE_H

#include "api/http/httpd.h"

/* The callbacks run on any thread, but one at a time. They may use the request's arena only to read. */
struct kap_response_producer {
    void *ctx;
    /* Appends the next small part of the body, which may be empty. Returns false if that was the last one. */
    bool (*append_next)(void *ctx, struct kap_buf *out);
    /* Is called once, also if the client leaves early. */
    void (*done)(void *ctx);
};

/* Responds with status 200 and the producer's JSON. A body that turns out to be short is an ordinary response, and a
 * long one is chunked and not compressed. Call it from a handler that runs in a pool. */
void kap_reply_long_json(struct kap_request *rq, const struct kap_response_producer *producer);

#endif
