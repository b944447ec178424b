/* The subcommands `report` and `incidents` of `kapacitor alerts`, which open_alerts.c calls. An "incident" is a group
 * of alerts that the server regards as belonging together.
 *
 * Both functions print to standard output, as JSON if -json is given, and return the exit code. `last` is the duration
 * in the flag -last, or NULL if it is not given. */
#ifndef KAP_CMD_KAPACITOR_INCIDENTS_H
#define KAP_CMD_KAPACITOR_INCIDENTS_H

#include "commands.h"

/* Prints a summary of the period `last`, 12 hours by default: the open and ended incidents, who acknowledged them, and
 * the notifications. */
int kap_alerts_print_report(struct kap_client *c, const char *last);
/* Lists the open incidents and, if `last` is not NULL, those that ended within that time. At most 1000 are listed.
 * With `has_api_states` the table says "free" and "taken", which scripts expect of `alerts incidents`. */
int kap_alerts_list_incidents(struct kap_client *c, const char *last, bool has_api_states);

#endif
