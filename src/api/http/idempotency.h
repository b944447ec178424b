/* Derives the IDs of what a request creates from its user, path, body and header Idempotency-Key. Two attempts then
 * create the same thing, even if they run on members that are cut off from each other. Otherwise the second attempt
 * does not run at all (api/v1/repeated_requests.h).
 *
 * The functions only read their arguments. */
#ifndef KAP_API_HTTP_IDEMPOTENCY_H
#define KAP_API_HTTP_IDEMPOTENCY_H

#include "api/http/httpd.h"
#include "base/numbers/uuid.h"

#include <jansson.h>

/* Writes a UUID that depends only on the text. */
void kap_derive_uuid(struct kap_str text, kap_uuid ret);
/* Writes the request's ID and returns true, if the request has a key. Otherwise writes an empty string. */
bool kap_request_derive_id(const struct kap_request *rq, kap_uuid ret);
/* Sets the member "id" of a new definition to that ID, if the request has a key and the definition has no ID. */
void kap_request_set_derived_id(const struct kap_request *rq, json_t *definition);

#endif
