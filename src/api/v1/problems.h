/* Problems that an operator should check, as this member finds them. Threads: any that may wait. */
#ifndef KAP_API_V1_PROBLEMS_H
#define KAP_API_V1_PROBLEMS_H

#include "api/v1/resource.h"

#include <jansson.h>

/* Everything that is wrong, in "problems", a sentence each, and the handlers that do not get rid of their alerts in
 * "handlers". What only happens while things settle (a definition on its way, a task that fetches its state) is waited for
 * for some seconds: it counts when it stays. Also "warnings", and the "certificates" of this member. The caller's. */
json_t *kap_problems(const struct kap_api *api, struct kap_request *rq);
/* What is wrong with this member alone, without waiting: a sentence each. The caller's. */
json_t *kap_problems_here(const struct kap_api *api);
/* The same without how it finds the others, for others that ask: "problems", "handlers", "data-comes", and "missed", what is a
 * problem only if data come to any member. The caller's. */
json_t *kap_problems_own(const struct kap_api *api);

#endif
