/* Finds out which alerts would stop or start paging after a change of definitions, without changing anything. It routes
 * the open and recent alerts (past_alerts.h) through a copy of the definitions before and after the change
 * (draft_site.h), with the prediction that `alert route` uses (alerts/state/topics/predicted_route.h).
 *
 * The *changes* are definitions by kind and ID, in the format that the API takes. Null deletes a definition.
 *     {"handlers": {"ops/page": {..}, "ops/old": null}, "tasks": {..}, "templates": {..}, "people": {..},
 *      "schedules": {..}, "inhibitions": {..}, "silences": {..}, "heartbeats": {..}, "configures": ["slack"]}
 * The sections of the configuration in "configures" are about to change, so their services are assumed to work. Those
 * in "disables" are switched off.
 *
 * Threads: any but the control loop. */
#ifndef KAP_API_V1_PLAN_PAGE_EFFECTS_H
#define KAP_API_V1_PLAN_PAGE_EFFECTS_H

#include "api/v1/api.h"

#include <jansson.h>

/* Returns the response of POST /definitions/plan, which the caller owns. `is_for_reader` says that the user must not
 * see secrets. */
json_t *kap_plan_find_page_effects(const struct kap_api *api, json_t *changes, bool is_for_reader);

/* The table with the route POST /definitions/plan is in plan_route.c. */
extern const struct kap_route kap_routes_plan[];

#endif
