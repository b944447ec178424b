/* Makes a request with the header Idempotency-Key take effect once, for all routes that change something.
 *
 * The arrival of the first attempt is recorded before its route runs, and a successful response afterwards. All members
 * have the record (config/definitions/request_records.h). What a repetition gets depends on it:
 *
 * - The recorded response, or status 422 if that had a secret or was too large to be kept.
 * - Without a response, the first attempt has failed or its member has died, so the route runs again.
 * - Status 422 if the key was used for another method, target or body.
 *
 * A route that runs again cannot know whether the earlier attempt has had its effect. So all attempts must have the
 * same effect, and whatever could make them differ is fixed before the first one acts:
 *
 * - A new ID is derived from the request (api/http/idempotency.h). That also merges the attempts of members that are
 *   cut off from each other, and so share no records.
 * - The time is the arrival of the first attempt. It identifies a message, a handover or a token's secret, and the
 *   request does not act on alerts that have changed since.
 * - A route whose effect is relative to the present state, such as "the next step", records its *intent*.
 *
 * A record is encrypted with a hash of the key and the whole request, because a response may repeat the secrets of a
 * definition. Only the same request can therefore read it. */
#ifndef KAP_API_V1_REPEATED_REQUESTS_H
#define KAP_API_V1_REPEATED_REQUESTS_H

#include "api/v1/api.h"

/* Runs the request's route, unless an earlier attempt has succeeded. It is the callback of kap_httpd_set_runner(), and
 * `api` is the struct kap_api. */
void kap_api_run_request_once(void *api, struct kap_request *rq);

/* The following functions are for the route, on the thread that runs it. */

/* Returns when the request arrived, by the wall clock. All attempts with one key get exactly the same time. */
int64_t kap_api_get_arrival_ns(const struct kap_api *api, const struct kap_request *rq);
/* Records what the route is about to do, in a form of its choice, for later attempts. It replaces the earlier intent,
 * and blocks until it is stored. It does nothing for a request without a key. */
void kap_api_record_intent(const struct kap_request *rq, struct kap_str intent);
/* Returns the intent of an earlier attempt, or an empty string. It lasts as long as the request. */
struct kap_str kap_api_get_earlier_intent(const struct kap_request *rq);

#endif
