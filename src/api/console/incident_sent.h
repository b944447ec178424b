/* Notifications about incidents, counted as messages: one about ten alerts counts once.
 * Ownership: the caller's. Threads: those of routes that may wait. */
#ifndef KAP_API_CONSOLE_INCIDENT_SENT_H
#define KAP_API_CONSOLE_INCIDENT_SENT_H

#include "api/v1/api.h"

#include <jansson.h>

/* What this member has sent since then: an entry for each incident and handler, {"incident", "topic", "handler", "kind",
 * "to", "first", "last", "messages", "alerts", "failed"}; `only`: of this incident alone, "": of all. `to`: "people",
 * "on-call" (services with incidents) or "programs". */
json_t *kap_incident_count_sent(const struct kap_api *api, struct kap_request *rq, int64_t from_ns,
                                struct kap_str incident_id);

#endif
