/* What the routes of /users (users.c) and /tokens (tokens.c) share: the conversion between a set of permissions and its
 * JSON list of names. A set consists of the bits of enum kap_permissions. Call the functions on the thread that runs
 * the request. */
#ifndef KAP_API_V1_USERS_H
#define KAP_API_V1_USERS_H

#include "api/v1/resource.h"

extern const struct kap_route kap_routes_tokens[];

/* Writes a set of permissions as a JSON array of names. The name "all" replaces the permissions of KAP_PERMIT_ALL if
 * the set has all of them. */
void kap_json_put_permissions(struct kap_json *j, unsigned bits);
/* Reads the list "permissions" of `body` into `bits`. Sets `*ret` to `bits` if the body has such a list, and to NULL if
 * it has none. Responds with 400 and returns false if a name is unknown. */
bool kap_body_read_permissions(struct kap_request *rq, const json_t *body, unsigned *bits, const unsigned **ret);

#endif
