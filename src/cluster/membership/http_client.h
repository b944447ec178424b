/* A blocking HTTP client for single requests. The server uses it for the requests of task nodes and sideload sources
 * (stream/runtime/services.h, which defines the structs), for the heartbeat request to an external monitor, and to find
 * out what runs at an address of the cluster.
 *
 * Any thread may call it. Connections stay open for reuse. */
#ifndef KAP_CLUSTER_MEMBERSHIP_HTTP_CLIENT_H
#define KAP_CLUSTER_MEMBERSHIP_HTTP_CLIENT_H

#include "stream/runtime/services.h"

/* The most bytes of a response's body that are kept. */
#define KAP_NODE_HTTP_RESPONSE_BYTES (1 << 20)
/* The timeout of a request that sets none. */
#define KAP_NODE_HTTP_TIMEOUT_NS (10 * INT64_C(1000000000))

/* Sends a request, and waits for the response. The strings of `ret` are allocated in `arena`, and only the first 1 MiB
 * of the body is kept. The timeout is 10 s unless `req` sets one. If no response arrives, `ret->status` is 0 and
 * `ret->error` says why. */
void kap_http_client_request(const struct kap_http_request *req, struct kap_http_reply *ret, struct kap_arena *arena);
/* Does the same for an address of the cluster, which may be link-local. */
void kap_http_client_ask_member(const struct kap_http_request *req, struct kap_http_reply *ret,
                                struct kap_arena *arena);
/* Returns true if a connection to the URL of `req` can be opened. It sends no request. */
bool kap_http_client_can_connect(const struct kap_http_request *req);

#endif
