/* A client's WebSocket (RFC 6455) that carries a stream of bytes in binary messages. TLS, authorities and proxies are those of HTTP.
 * Ownership: options are borrowed for the call. Threads: a connection belongs to one at a time; calls block, all together no longer than
 * the time limit. */
#ifndef KAP_ALERTS_HANDLERS_WEBSOCKET_H
#define KAP_ALERTS_HANDLERS_WEBSOCKET_H

#include "base/error.h"
#include "base/str.h"

struct kap_websocket;

struct kap_websocket_options {
    struct kap_str url;                         /* ws://host:port/path, wss:// with TLS */
    const char *protocol;                       /* what is spoken: "mqtt" */
    const char *ca_file, *cert_file, *key_file; /* NULL: the system's, none */
    bool skip_verify;
    int64_t timeout_ns; /* of the whole connection */
};

enum kap_status kap_websocket_open(const struct kap_websocket_options *o, struct kap_websocket **ret,
                                   struct kap_error *err);
void kap_websocket_close(struct kap_websocket *ws); /* NULL is fine */
/* One message. */
enum kap_status kap_websocket_send(struct kap_websocket *ws, struct kap_str data, struct kap_error *err);
/* The next n bytes, of however many messages. */
enum kap_status kap_websocket_read(struct kap_websocket *ws, void *to, size_t n, struct kap_error *err);
int kap_websocket_socket(const struct kap_websocket *ws);

#endif
