/* Connects the validation of definitions (api/validation/validation.h) to the API. It checks tasks, handlers and other
 * definitions against what this server has, for POST /definitions/check and for the routes that store a definition. A
 * *finding* is a JSON object that describes one error or warning.
 *
 * Call the functions on the thread that runs the request, which must be one that may block. */
#ifndef KAP_API_V1_VALIDATION_H
#define KAP_API_V1_VALIDATION_H

#include "api/v1/resource.h"
#include "api/validation/validation.h"

extern const struct kap_route kap_routes_validation[];

/* Returns this server's configuration and definitions, which are borrowed. */
struct kap_validation_site kap_api_get_validation_site(const struct kap_api *api);
/* Validates a proposal, and compares its tasks with the recent input. The caller owns the array of findings, which
 * includes the hints. */
json_t *kap_api_validate_with_data(const struct kap_api *api, const struct kap_request *rq, const json_t *proposal);
/* Appends a finding for each selector without series in the stored rules in PromQL whose IDs are the keys of `tasks`.
 * It asks the stores for a few seconds at most, and says nothing about the rules that it has not reached by then. */
void kap_api_find_unfed_rules(const struct kap_api *api, json_t *tasks, json_t *findings);
/* Validates a definition that has just been stored, and adds the first few findings to the response as
 * X-Kapacitor-Warning headers. Call it before responding. `kinds` is the plural of its kind, such as "tasks". Takes
 * over the reference to `body`. For a task, a JSON null means the stored one.
 *
 * This compares the definition with all stored tasks. So a client that stores many, and checks them together, sends
 * the header "X-Kapacitor-Validation: skip". */
void kap_reply_validation(const struct kap_api *api, struct kap_request *rq, const char *kinds, struct kap_str id,
                          json_t *body);

#endif
