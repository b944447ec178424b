/* Defines the list of all kinds of alert handlers, which handlers.h explains. The Kafka and SNMP handlers are included
 * only if the build has their libraries. */
#include "alerts/handlers/handlers.h"

#include <stddef.h>

const struct kap_handler_type *const kap_handler_types[] = {
    &kap_handler_aggregate,  &kap_handler_alerta,     &kap_handler_alertmanager, &kap_handler_bigpanda,
    &kap_handler_discord,    &kap_handler_exec,       &kap_handler_googlechat,   &kap_handler_hipchat,
    &kap_handler_jsm,
#ifdef KAP_WITH_KAFKA
    &kap_handler_kafka,
#endif
    &kap_handler_log,        &kap_handler_mattermost, &kap_handler_mqtt,         &kap_handler_ntfy,
    &kap_handler_oncall,     &kap_handler_opsgenie,   &kap_handler_opsgenie2,    &kap_handler_pagerduty,
    &kap_handler_pagerduty2, &kap_handler_post,       &kap_handler_publish,      &kap_handler_pushover,
    &kap_handler_rocketchat, &kap_handler_sensu,      &kap_handler_servicenow,   &kap_handler_slack,
    &kap_handler_smtp,
#ifdef KAP_WITH_SNMP
    &kap_handler_snmptrap,
#endif
    &kap_handler_talk,       &kap_handler_tcp,        &kap_handler_teams,        &kap_handler_telegram,
    &kap_handler_twilio,     &kap_handler_victorops,  &kap_handler_zenoss,       NULL,
};
