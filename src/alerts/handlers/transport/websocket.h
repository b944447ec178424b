/* A minimal WebSocket client (RFC 6455) that carries a stream of bytes in binary messages. mqtt_session.c uses it for
 * brokers with a ws:// or wss:// URL. It works on an open connection (channel.h), whose deadline applies. The calls
 * block, and only one thread may use a WebSocket at a time. */
#ifndef KAP_ALERTS_HANDLERS_WEBSOCKET_H
#define KAP_ALERTS_HANDLERS_WEBSOCKET_H

#include "alerts/handlers/transport/channel.h"

struct kap_websocket {
    /* The connection, which the caller owns. */
    struct kap_channel *channel;
    /* Number of unread bytes in the current frame. */
    uint64_t frame_bytes_left;
};

/* Performs the opening handshake, which must precede the other calls. `host` is "host:port", and `protocol` is the
 * subprotocol, such as "mqtt". */
enum kap_status kap_websocket_begin(struct kap_websocket *ws, const char *host, struct kap_str path,
                                    const char *protocol, struct kap_error *err);
/* Sends `data` as one binary message. */
enum kap_status kap_websocket_send(struct kap_websocket *ws, struct kap_str data, struct kap_error *err);
/* Reads exactly `n` bytes, regardless of the boundaries of messages. Responds to pings meanwhile, and fails if the
 * server closes the connection. */
enum kap_status kap_websocket_read(struct kap_websocket *ws, void *to, size_t n, struct kap_error *err);

#endif
