/* The list of incidents, which open_alerts.c calls. An "incident" is a group of alerts that the server regards as
 * belonging together. */
#ifndef KAP_CMD_KAPACITOR_INCIDENTS_H
#define KAP_CMD_KAPACITOR_INCIDENTS_H

#include "commands.h"

/* Returns how many open alerts of an incident in a response are not silenced. */
json_int_t kap_incident_count_unsilenced(const json_t *incident);
/* Lists the open incidents and, if `last` is not NULL, those that ended within that time. At most 1000 are listed.
 * Prints JSON if -json is given, and returns the exit code. */
int kap_alerts_list_incidents(struct kap_client *c, const char *last);

#endif
