/* Retires hosts for the API (alerts/state/lifecycle/retirements.h). The functions block, and run in the thread pool. */
#ifndef KAP_API_CONSOLE_ALERT_RETIRE_H
#define KAP_API_CONSOLE_ALERT_RETIRE_H

#include "alerts/state/listing/list.h"
#include "api/v1/api.h"

/* Retires the group of a deadman's alert that the user `by` ends, so that the alert does not open again. If its host is
 * silent in all tasks, it is retired in all. Does nothing for other alerts, and only logs a failure. */
void kap_alert_retire_if_silent(const struct kap_api *api, const struct kap_listed_alert *a, struct kap_str by);

#endif
