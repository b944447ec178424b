/* One connection to an MQTT broker, by MQTT 3.1.1 over TCP, TLS or WebSocket. docs/architecture.md says why no library is used.
 * Ownership: arguments are borrowed for the call. Threads: one at a time; the calls block. A call that fails closes the session. */
#ifndef KAP_ALERTS_HANDLERS_MQTT_SESSION_H
#define KAP_ALERTS_HANDLERS_MQTT_SESSION_H

#include "alerts/handlers/websocket.h"
#include "lang/pipeline/handler.h"

enum { KAP_MQTT_KEEP_ALIVE_S = 60 };

struct kap_mqtt_broker {
    struct kap_channel_options channel; /* is_http: by WebSocket */
    struct kap_str path;                /* of the WebSocket, "/mqtt" */
    const char *client_id;
    const char *username, *password; /* NULL: none */
};

struct kap_mqtt_message {
    struct kap_str topic, text;
    int qos;
    bool retained;
};

struct kap_mqtt_session {
    struct kap_channel *channel;    /* NULL: the session is closed */
    struct kap_websocket websocket; /* without a channel, packets are sent as they are */
    int64_t timeout_ns;             /* of a message */
    int64_t last_response_ns;       /* the broker's latest response, by the monotonic clock */
    unsigned packet_id;
};

/* Why no broker accepts the message; NULL: it fits into packets. */
const char *kap_mqtt_find_flaw(const struct kap_mqtt_broker *broker, const struct kap_mqtt_message *m);
enum kap_status kap_mqtt_open_session(struct kap_mqtt_session *s, const struct kap_mqtt_broker *broker,
                                      struct kap_error *err);
/* Closes the session unless the broker answers a ping. There is no ping if it has responded within `trust_ns`, and sent nothing since. */
void kap_mqtt_check_session(struct kap_mqtt_session *s, int64_t trust_ns);
/* Returns when the broker has confirmed the message. KAP_EIO: it has ended the connection instead. */
enum kap_status kap_mqtt_publish_message(struct kap_mqtt_session *s, const struct kap_mqtt_message *m,
                                         const struct kap_handler_env *env, struct kap_error *err);
void kap_mqtt_close_session(struct kap_mqtt_session *s); /* never waits */

#endif
