/* Acknowledges and unacknowledges single alerts, as POST /alerts/take and POST /alerts/release do. Action links
 * (action_links.c) use these functions. An acknowledgement says that a user is working on an open alert. It is stored
 * as a silence that lasts until the alert is OK.
 *
 * Threads: thread-safe. The functions block, so call them only on HTTP threads that may block. */
#ifndef KAP_API_CONSOLE_ALERT_ACKNOWLEDGE_H
#define KAP_API_CONSOLE_ALERT_ACKNOWLEDGE_H

#include "api/v1/api.h"

/* Names the alert to act on. */
struct kap_alert_choice {
    /* One of the alert's topics, and its event ID. */
    struct kap_str topic, id;
    /* Also act on the other open alerts of its incident (the group of alerts with a common cause). */
    bool covers_incident;
};

/* Acknowledges the alert in the name of `by`, with an optional `note`, and replaces any earlier acknowledgement.
 * Returns KAP_ENOTFOUND if none of the chosen alerts is open. */
enum kap_status kap_alert_acknowledge(const struct kap_api *api, struct kap_alert_choice which, struct kap_str by,
                                      struct kap_str note, struct kap_error *err);
/* Removes the acknowledgement of the alert, if it has one. Returns KAP_ENOTFOUND if none of the chosen alerts is
 * open. */
enum kap_status kap_alert_unacknowledge(const struct kap_api *api, struct kap_alert_choice which,
                                        struct kap_error *err);

#endif
