/* A client's WebSocket (RFC 6455) that carries a stream of bytes in binary messages.
 * Ownership: the connection is borrowed. Threads: those of the connection. */
#ifndef KAP_ALERTS_HANDLERS_WEBSOCKET_H
#define KAP_ALERTS_HANDLERS_WEBSOCKET_H

#include "alerts/handlers/channel.h"

struct kap_websocket {
    struct kap_channel *channel;
    uint64_t frame_bytes_left; /* unread bytes of the present frame */
};

/* The opening handshake. `host` is "host:port", `protocol` the subprotocol: "mqtt". */
enum kap_status kap_websocket_begin(struct kap_websocket *ws, const char *host, struct kap_str path,
                                    const char *protocol, struct kap_error *err);
/* One message. */
enum kap_status kap_websocket_send(struct kap_websocket *ws, struct kap_str data, struct kap_error *err);
/* The next n bytes, of however many messages. */
enum kap_status kap_websocket_read(struct kap_websocket *ws, void *to, size_t n, struct kap_error *err);

#endif
