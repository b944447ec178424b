/* Acknowledging single alerts, as POST /alerts/take and /alerts/release do it. Threads: those of routes that may wait. */
#ifndef KAP_API_CONSOLE_ALERT_TAKE_H
#define KAP_API_CONSOLE_ALERT_TAKE_H

#include "api/v1/api.h"

/* KAP_ENOTFOUND: the alert is not open. */
enum kap_status kap_alert_take(const struct kap_api *api, struct kap_str topic, struct kap_str id, struct kap_str by,
                               struct kap_str note, struct kap_error *err);
enum kap_status kap_alert_release(const struct kap_api *api, struct kap_str topic, struct kap_str id,
                                  struct kap_error *err);

#endif
