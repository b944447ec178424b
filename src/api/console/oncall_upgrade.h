/* Refuses the on-call definitions that a member of release 0.5.0 would misread during a rolling upgrade. It ignores an
 * override that has "away", and reads hours such as "fri 18:00 - mon 08:00" as other ones. */
#ifndef KAP_API_CONSOLE_ONCALL_UPGRADE_H
#define KAP_API_CONSOLE_ONCALL_UPGRADE_H

#include "api/v1/api.h"

/* Returns KAP_ESTATE if the JSON has such a definition, and a member runs that release. */
enum kap_status kap_api_check_oncall_support(const struct kap_api *api, json_t *json, struct kap_error *err);

#endif
