/* The table of alerts that `kapacitor alert list` and `kapacitor incident show` print. */
#ifndef KAP_CMD_ALERTS_LIST_H
#define KAP_CMD_ALERTS_LIST_H

#include "alerts/alert_names.h"

/* Prints the selected alerts, and returns the exit code. */
int kap_alerts_print_list(struct kap_client *c, struct kap_alert_search search);

#endif
