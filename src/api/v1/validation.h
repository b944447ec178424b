/* The validation of definitions (api/validation) against what this server has. */
#ifndef KAP_API_V1_VALIDATION_H
#define KAP_API_V1_VALIDATION_H

#include "api/v1/resource.h"

extern const struct kap_route kap_routes_validation[];

/* The findings about one definition, which are the caller's. `kinds` is "tasks", for example. Takes `body`. */
json_t *kap_api_validate(const struct kap_api *api, const char *kinds, struct kap_str id, json_t *body);
/* Adds the first findings to the response as X-Kapacitor-Warning. Takes them. */
void kap_reply_findings(struct kap_request *rq, json_t *findings);

#endif
