/* Has refused alerts sent again when another member gets new settings for their service. Every member tries a refused
 * notification, so a key that is corrected on any one of them is enough.
 *
 * The members' responses to GET /ready have a keyed hash of each service's settings. Unlike the digests of
 * problem_settings.h, it stays the same until the settings change. */
#ifndef KAP_API_V1_MEMBER_SERVICES_H
#define KAP_API_V1_MEMBER_SERVICES_H

#include "api/v1/forwarding/fan_out.h"

/* Writes the hashes of this member's services into the JSON object that is open in `j`. Any thread may call it. */
void kap_member_services_write(const struct kap_api *api, struct kap_json *j);
/* Starts a retry for each service whose settings on another member differ both from this member's and from that
 * member's previous response. A member that returns has no previous response. Only the periodic check may call it. */
void kap_member_services_retry_changed(const struct kap_api *api, const struct kap_member_responses *responses);

#endif
