/* One message to an MQTT broker, by MQTT 3.1.1 over TCP, TLS or WebSocket. libmosquitto is not used: it has no WebSocket, and it either
 * connects without a time limit or tries only the first address of a host.
 * Ownership: all is borrowed for the call. Threads: all; the call blocks. */
#ifndef KAP_ALERTS_HANDLERS_MQTT_SESSION_H
#define KAP_ALERTS_HANDLERS_MQTT_SESSION_H

#include "alerts/handlers/channel.h"
#include "lang/pipeline/handler.h"

struct kap_mqtt_broker {
    struct kap_channel_options channel; /* is_http: by WebSocket */
    struct kap_str path;                /* of the WebSocket, "/mqtt" */
};

struct kap_mqtt_message {
    const char *client_id, *username, *password; /* NULL: none */
    struct kap_str topic, text;
    int qos;
    bool retained;
};

enum kap_verdict kap_mqtt_send(const struct kap_mqtt_broker *broker, const struct kap_mqtt_message *m,
                               const struct kap_handler_env *env, struct kap_error *err);

#endif
