/* Makes a request with the header Idempotency-Key take effect once, for all routes that change something.
 *
 * The arrival of the first attempt is recorded before its route runs, and a successful response afterwards. All members
 * have the record (config/definitions/request_records.h). What a repetition gets depends on it:
 *
 * - The recorded response, or status 422 if that had a secret or was too large to be kept.
 * - Without a response, the first attempt has failed or its member has died, so the route runs again. The request then
 *   has the arrival time of that attempt, and does not act on alerts that have changed since.
 * - Status 422 if the key was used for another method, target or body.
 *
 * Members that are cut off from each other share no records. So what a request creates also has a derived ID
 * (api/http/idempotency.h), under which both attempts merge.
 *
 * A record is encrypted with a hash of the key and the whole request, because a response may repeat the secrets of a
 * definition. Only the same request can therefore read it. */
#ifndef KAP_API_V1_REPEATED_REQUESTS_H
#define KAP_API_V1_REPEATED_REQUESTS_H

#include "api/http/httpd.h"

/* Runs the request's route, unless an earlier attempt has succeeded. It is the callback of kap_httpd_set_runner(), and
 * `api` is the struct kap_api. */
void kap_api_run_request_once(void *api, struct kap_request *rq);

#endif
