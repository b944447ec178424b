/* Two of the commands of `kapacitor alerts`. `last`: the flag; NULL: not given. */
#ifndef KAP_CMD_KAPACITOR_INCIDENTS_H
#define KAP_CMD_KAPACITOR_INCIDENTS_H

#include "commands.h"

int kap_alerts_print_report(struct kap_client *c, const char *last);
int kap_alerts_list_incidents(struct kap_client *c, const char *last);

#endif
