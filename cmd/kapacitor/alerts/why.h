/* The command `kapacitor alert why`, which explains who was notified of an alert, and why the others were not. */
#ifndef KAP_CMD_ALERTS_WHY_H
#define KAP_CMD_ALERTS_WHY_H

#include "alerts/alert_names.h"

/* Explains the alert with this name. `at` is the value of -at, or NULL for the present state. Returns the exit code. */
int kap_alerts_explain(struct kap_client *c, char *name, const char *at);

#endif
