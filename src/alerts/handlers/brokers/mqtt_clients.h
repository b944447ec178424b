/* The connections of the `mqtt` handler (mqtt.c). There is one for each broker address and client ID, which stays open
 * and is used by one message at a time.
 *
 * A connection is opened only to send a message, and only the cluster's leader sends. So all members can use the same
 * client ID: when a new leader connects, the broker closes the connection of the previous one.
 *
 * The functions are thread-safe and block. Arguments are needed only during the call. */
#ifndef KAP_ALERTS_HANDLERS_MQTT_CLIENTS_H
#define KAP_ALERTS_HANDLERS_MQTT_CLIENTS_H

#include "alerts/handlers/brokers/mqtt_session.h"

/* Publishes a message, and connects first if necessary. Returns KAP_SENT when the broker has confirmed it, KAP_GIVE_UP
 * if the message is invalid or the broker keeps rejecting it, and otherwise KAP_RETRY. `err` has the reason for a
 * failure. */
enum kap_verdict kap_mqtt_send(const struct kap_mqtt_broker *broker, const struct kap_mqtt_message *m,
                               const struct kap_handler_env *env, struct kap_error *err);
/* Closes all connections, when the server shuts down. No kap_mqtt_send() may be in progress. */
void kap_mqtt_close_clients(void);

#endif
