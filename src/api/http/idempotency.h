/* Derives the IDs of what a request creates from its header Idempotency-Key. A repetition of the request then creates
 * the same thing on any member, even if the first member carries it out later, and no member has to store the key.
 *
 * The ID also depends on the user, the path and the body, so a key that is used again for something else loses no page.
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
