/* The list of all kinds of alert handlers. A handler passes the events of a topic on, usually to an external service
 * such as Slack or a mail server.
 *
 * Each kind is one file in this folder, which exports one constant descriptor (struct kap_handler_type,
 * lang/pipeline/handler.h). The server and the command-line client give the list to the TICKscript compiler, the
 * configuration loader and the alert system. So a new kind only has to be added here and in handlers.c. */
#ifndef KAP_ALERTS_HANDLERS_HANDLERS_H
#define KAP_ALERTS_HANDLERS_HANDLERS_H

#include "alerts/notify/handler.h"

/* All descriptors of this build, terminated by NULL. */
extern const struct kap_handler_type *const kap_handler_types[];

extern const struct kap_handler_type kap_handler_aggregate, kap_handler_alerta, kap_handler_alertmanager,
    kap_handler_bigpanda, kap_handler_discord, kap_handler_exec, kap_handler_googlechat, kap_handler_hipchat,
    kap_handler_jsm, kap_handler_kafka, kap_handler_log, kap_handler_mattermost, kap_handler_mqtt, kap_handler_ntfy,
    kap_handler_opsgenie, kap_handler_opsgenie2, kap_handler_pagerduty, kap_handler_pagerduty2, kap_handler_post,
    kap_handler_oncall, kap_handler_publish, kap_handler_pushover, kap_handler_rocketchat, kap_handler_sensu,
    kap_handler_servicenow, kap_handler_slack, kap_handler_smtp, kap_handler_snmptrap, kap_handler_talk,
    kap_handler_tcp, kap_handler_teams, kap_handler_telegram, kap_handler_twilio, kap_handler_victorops,
    kap_handler_zenoss;

/* Sets the folder in which mails to temporarily rejected recipients wait for a retry, so that they survive a restart.
 * Resumes the mails that are already there. The server calls it at its start. `env` is the environment of the `smtp`
 * handler, with the [smtp] section. */
void kap_mail_open_spool(const char *folder, const struct kap_handler_env *env);

#endif
