/* Counts the notifications that were sent about incidents, for the routes of incidents.c. An incident is a group of
 * alerts that probably have one cause. The count is one of messages: a message about ten alerts counts once.
 *
 * Threads: use it only on HTTP threads that may block, because the history is read from disk. */
#ifndef KAP_API_CONSOLE_INCIDENT_SENT_H
#define KAP_API_CONSOLE_INCIDENT_SENT_H

#include "api/v1/api.h"

#include <jansson.h>

/* Returns a JSON array, which the caller owns, of what this member has delivered since `from_ns`. If `rq` comes from a
 * client, it includes this member's copies for members that cannot be asked. `incident_id` restricts the result to one
 * incident; if it is empty, all are included.
 *
 * The array has one object for each incident and handler, with these members:
 * - "incident", "topic", "handler" and "kind" identify them.
 * - "to" is "people", "on-call" (services that keep incidents of their own) or "programs".
 * - "first" and "last" are the times of the first and the last message.
 * - "messages" counts the messages, "alerts" the alerts in them, and "failed" the deliveries that were given up. */
json_t *kap_incident_count_sent(const struct kap_api *api, struct kap_request *rq, int64_t from_ns,
                                struct kap_str incident_id);

#endif
