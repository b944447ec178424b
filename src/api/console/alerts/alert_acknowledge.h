/* Acknowledges and unacknowledges alerts, as POST /alerts/take and POST /alerts/release do. Action links
 * (action_links.c) use these functions. An acknowledgement says that a user is working on an open alert. It is stored
 * as a silence that lasts until the alert is OK.
 *
 * Threads: thread-safe. The functions block, so call them only on HTTP threads that may block. */
#ifndef KAP_API_CONSOLE_ALERT_ACKNOWLEDGE_H
#define KAP_API_CONSOLE_ALERT_ACKNOWLEDGE_H

#include "alerts/silences/silences.h"
#include "alerts/state/table/table.h"
#include "api/v1/api.h"

/* Names the alerts to act on. */
struct kap_alert_choice {
    /* One topic and the event ID of each alert. */
    struct kap_row_name *rows;
    size_t n;
    /* If it is not empty, an acknowledgement also applies to the alerts of this receiver
     * (alerts/state/table/receivers.h) that join the same incident later. */
    struct kap_str incident_receiver;
};

/* Returns KAP_ESTATE if this server was removed from its cluster. An answer here would not stop the cluster's pages. */
enum kap_status kap_alert_check_answers_count(const struct kap_api *api, struct kap_error *err);
/* Acknowledges the alerts in the name of `by`, with an optional `note`, and replaces any earlier acknowledgement.
 * Returns KAP_ENOTFOUND if none of the chosen alerts is open, and KAP_ESTATE if the request has waited and may no
 * longer act on any of them. */
enum kap_status kap_alert_acknowledge(const struct kap_api *api, struct kap_request *rq, struct kap_alert_choice which,
                                      struct kap_str by, struct kap_str note, struct kap_error *err);
/* Removes the acknowledgements that the alerts have. It fails as kap_alert_acknowledge() does. */
enum kap_status kap_alert_unacknowledge(const struct kap_api *api, struct kap_request *rq,
                                        struct kap_alert_choice which, struct kap_error *err);
/* Deletes a silence, and with an acknowledgement also those that later alerts have inherited from it. Returns
 * KAP_ENOTFOUND if there is no such silence. */
enum kap_status kap_alert_delete_silence(const struct kap_api *api, struct kap_str id, struct kap_error *err);
/* Calls `fn` with the handover of the alert, if it is open and has one. */
void kap_alert_find_handover(const struct kap_api *api, const struct kap_listed_alert *a, int64_t wall_ns,
                             kap_silence_alert_fn fn, void *ctx);
/* Returns whether a person or a client of Opsgenie's API has raised the alert, so that no rule will ever end it. */
bool kap_alert_is_raised(const struct kap_listed_alert *a);
/* Returns when the sender of such an alert has last repeated it at its present level, or 0. */
int64_t kap_alert_get_repetition_time(const struct kap_listed_alert *a);

#endif
