/* What the routes of users and of their tokens share. */
#ifndef KAP_API_V1_USERS_H
#define KAP_API_V1_USERS_H

#include "api/v1/resource.h"

extern const struct kap_route kap_routes_tokens[];

void kap_json_put_permissions(struct kap_json *j, unsigned bits);
/* Reads the list "permissions". *ret is `bits`, or NULL if the body has none. False: the response is 400. */
bool kap_body_read_permissions(struct kap_request *rq, const json_t *body, unsigned *bits, const unsigned **ret);

#endif
