/* Ends the inheritance of acknowledgements. An alert that joins an acknowledged incident *inherits* the
 * acknowledgement: it gets one of its own, from which further alerts inherit in turn. So removing only the
 * acknowledgements that a user has named would leave the next alerts without a page.
 *
 * Threads: the functions block, so call them only on HTTP threads that may block. */
#ifndef KAP_API_CONSOLE_ALERT_INHERITANCE_H
#define KAP_API_CONSOLE_ALERT_INHERITANCE_H

#include "api/v1/api.h"

#include <jansson.h>

/* Call this after a user has given up the alerts in `entries`, which lists them as a silence does. The acknowledgements
 * in their incidents whose filter passes one of them keep their alerts, but no longer pass to later ones. */
enum kap_status alert_end_inheritance(const struct kap_api *api, const json_t *entries, struct kap_error *err);
/* Deletes a silence. For an acknowledgement, this also deletes those that were inherited from it, and no later alert
 * inherits in its place. Returns KAP_ENOTFOUND if there is no such silence. */
enum kap_status alert_delete_silence_with_inherited(const struct kap_api *api, struct kap_str id,
                                                    struct kap_error *err);

#endif
