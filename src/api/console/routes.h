/* The HTTP route tables of the console's JSON API: alerts, silences, incidents, deliveries, on-call schedules, sessions
 * and more. The web page and the command-line clients call these routes.
 *
 * Each table is defined at the end of the file of this folder that implements it, and ends with an empty entry.
 * server/routes.c registers the tables, with the struct kap_api as the context of every route function. */
#ifndef KAP_API_CONSOLE_ROUTES_H
#define KAP_API_CONSOLE_ROUTES_H

#include "api/http/httpd.h"

extern const struct kap_route kap_routes_alert_retire[], kap_routes_alert_raise[], kap_routes_heartbeats[];
extern const struct kap_route kap_routes_promql[];
extern const struct kap_route kap_routes_own_contacts[], kap_routes_shift_changes[], kap_routes_report[];
extern const struct kap_route kap_routes_removals[];
extern const struct kap_route kap_routes_silences[], kap_routes_alert_events[], kap_routes_alert_acknowledge[],
    kap_routes_alert_explain[], kap_routes_inhibitions[], kap_routes_action_links[], kap_routes_twilio_callbacks[],
    kap_routes_handler_test[], kap_routes_session[], kap_routes_changes[], kap_routes_history[],
    kap_routes_deliveries[], kap_routes_cluster_stats[], kap_routes_activity[], kap_routes_watching[],
    kap_routes_explain[], kap_routes_incidents[], kap_routes_oncall[], kap_routes_handler_kinds[],
    kap_routes_alert_route[], kap_routes_receivers[], kap_routes_topic_sources[], kap_routes_hints[];

#endif
