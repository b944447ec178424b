/* Acknowledging single alerts, as POST /alerts/take and /alerts/release do it. Threads: those of routes that may wait. */
#ifndef KAP_API_CONSOLE_ALERT_ACKNOWLEDGE_H
#define KAP_API_CONSOLE_ALERT_ACKNOWLEDGE_H

#include "api/v1/api.h"

struct kap_alert_choice {
    struct kap_str topic, id;
    bool covers_incident; /* the other open alerts of its incident too */
};

/* KAP_ENOTFOUND: the alert is not open. */
enum kap_status kap_alert_acknowledge(const struct kap_api *api, struct kap_alert_choice which, struct kap_str by,
                                      struct kap_str note, struct kap_error *err);
enum kap_status kap_alert_unacknowledge(const struct kap_api *api, struct kap_alert_choice which,
                                        struct kap_error *err);

#endif
