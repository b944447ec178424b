/* Finds the selectors in a PromQL expression that the store has accepted, such as up{job="db"}, so that a plan can ask
 * whether they have series. A regular expression picks them out, and nothing is validated. Thread-safe. */
#ifndef KAP_API_V1_PLAN_SELECTORS_H
#define KAP_API_V1_PLAN_SELECTORS_H

#include "base/containers/buf.h"

#include <jansson.h>

/* Returns a new object whose keys are the selectors. Without `with_matchers`, it has only the names of the metrics. */
json_t *kap_promql_find_selectors(struct kap_str expression, bool with_matchers);

#endif
