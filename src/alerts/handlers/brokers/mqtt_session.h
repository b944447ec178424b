/* A "session" is one connection to an MQTT broker, using MQTT 3.1.1 over TCP, TLS or WebSocket. It can only publish.
 * mqtt_clients.c keeps the sessions of the `mqtt` handler. docs/internals/dependencies.md explains why no library is
 * used.
 *
 * Only one thread may use a session at a time, and the calls block. A call that fails closes the session. Arguments are
 * needed only during the call. */
#ifndef KAP_ALERTS_HANDLERS_MQTT_SESSION_H
#define KAP_ALERTS_HANDLERS_MQTT_SESSION_H

#include "alerts/handlers/transport/websocket.h"
#include "lang/pipeline/handler.h"

/* The keep-alive interval that is announced to the broker, in seconds. */
enum { KAP_MQTT_KEEP_ALIVE_S = 60 };

/* How to reach a broker and log in. */
struct kap_mqtt_broker {
    struct kap_channel_options channel; /* The transport. Its `is_http` selects WebSocket. */
    struct kap_str path;                /* The path for a WebSocket, such as "/mqtt". */
    const char *client_id;
    const char *username, *password; /* NULL for no login. */
};

struct kap_mqtt_message {
    struct kap_str topic, text;
    /* The quality of service: 0, 1 or 2. */
    int qos;
    /* The broker is to keep the message for future subscribers. */
    bool retained;
};

struct kap_mqtt_session {
    /* The connection, or NULL while the session is closed. */
    struct kap_channel *channel;
    /* The WebSocket layer. If its `channel` is NULL, packets are sent without it. */
    struct kap_websocket websocket;
    /* Time limit for publishing one message. */
    int64_t timeout_ns;
    /* When the broker last responded, on the monotonic clock. */
    int64_t last_response_ns;
    /* The ID of the latest PUBLISH packet, from 1 to 65535. */
    unsigned packet_id;
};

/* Checks the message and login against the limits of the protocol. Returns why no broker could accept them, or NULL if
 * they are valid. */
const char *kap_mqtt_find_flaw(const struct kap_mqtt_broker *broker, const struct kap_mqtt_message *m);
/* Connects to the broker and logs in. The session must not be open. */
enum kap_status kap_mqtt_open_session(struct kap_mqtt_session *s, const struct kap_mqtt_broker *broker,
                                      struct kap_error *err);
/* Pings the broker, and closes the session if it does not respond. Skips the ping if the broker has responded within
 * the last `trust_ns` and has sent nothing since. Does nothing if the session is closed. */
void kap_mqtt_check_session(struct kap_mqtt_session *s, int64_t trust_ns);
/* Publishes a message on an open session, and returns when the broker has confirmed it. Returns KAP_EIO if the broker
 * closed the connection instead, and KAP_ETIMEOUT if it stayed silent. */
enum kap_status kap_mqtt_publish_message(struct kap_mqtt_session *s, const struct kap_mqtt_message *m,
                                         const struct kap_handler_env *env, struct kap_error *err);
/* Disconnects without waiting. Does nothing if the session is closed. */
void kap_mqtt_close_session(struct kap_mqtt_session *s);

#endif
