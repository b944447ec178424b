/* Connects the user of a request with a person who is on call. Call it on the thread that runs the request. */
#ifndef KAP_API_CONSOLE_OWN_CONTACTS_H
#define KAP_API_CONSOLE_OWN_CONTACTS_H

#include "api/v1/api.h"

/* Returns the ID of the person whose contacts the request may change and test as its own, or "" if there is none. The
 * user needs the permission `respond_api`. A token has no person, because it is usually given to a program. The result
 * lives as long as the request. */
struct kap_str kap_api_find_own_person(const struct kap_api *api, struct kap_request *rq);

#endif
