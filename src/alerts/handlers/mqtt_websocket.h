/* One message to an MQTT broker by WebSocket, which libmosquitto does not support. MQTT 3.1.1. Ownership: all is
 * borrowed for the call. Threads: all; the call blocks. */
#ifndef KAP_ALERTS_HANDLERS_MQTT_WEBSOCKET_H
#define KAP_ALERTS_HANDLERS_MQTT_WEBSOCKET_H

#include "alerts/handlers/websocket.h"
#include "lang/pipeline/handler.h"

struct kap_mqtt_message {
    const char *client_id, *username, *password; /* NULL: none */
    struct kap_str topic, text;
    int qos;
    bool retained;
};

enum kap_verdict kap_mqtt_send_by_websocket(const struct kap_websocket_options *broker,
                                            const struct kap_mqtt_message *m, const struct kap_handler_env *env,
                                            struct kap_error *err);

#endif
