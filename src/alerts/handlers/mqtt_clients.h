/* Keeps one connection for each MQTT broker and client ID, which messages use in turn.
 * Only a message opens a connection. So all members can have the same ID: the broker closes the connection of the previous leader.
 * Ownership: arguments are borrowed for the call. Threads: all; the calls block. */
#ifndef KAP_ALERTS_HANDLERS_MQTT_CLIENTS_H
#define KAP_ALERTS_HANDLERS_MQTT_CLIENTS_H

#include "alerts/handlers/mqtt_session.h"

enum kap_verdict kap_mqtt_send(const struct kap_mqtt_broker *broker, const struct kap_mqtt_message *m,
                               const struct kap_handler_env *env, struct kap_error *err);
/* No message may be in progress. */
void kap_mqtt_close_clients(void);

#endif
