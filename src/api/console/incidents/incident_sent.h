/* Counts the notifications that were sent about incidents, for incidents.c and report.c. An incident is a group of
 * alerts that probably have one cause. The count is one of messages: a message about ten alerts counts once.
 *
 * Threads: use it only on HTTP threads that may block, because the history is read from disk. */
#ifndef KAP_API_CONSOLE_INCIDENT_SENT_H
#define KAP_API_CONSOLE_INCIDENT_SENT_H

#include "api/console/incidents/past_filter.h"

#include <jansson.h>

/* Selects the deliveries that are counted. */
struct sent_query {
    /* The range of wall-clock times, excluding `to_ns`. */
    int64_t from_ns, to_ns;
    /* The ID of one incident, or "" for all. */
    struct kap_str incident_id;
    /* Selects the alerts, or is NULL for all. */
    const struct past_filter *filter;
};

/* Returns a JSON array, which the caller owns, of what this member has delivered. If `rq` comes from a client, it
 * includes this member's copies for members that cannot be asked. If there are too many deliveries, the oldest are left
 * out, and an array for all incidents has the further object {"is-incomplete": true}.
 *
 * The array has one object for each incident and handler, with these members:
 * - "incident", "topic", "handler" and "kind" identify them.
 * - "to" is "people", "on-call" (services that keep incidents of their own) or "programs".
 * - "first" and "last" are the times of the first and the last message.
 * - "messages" counts the messages, and "pages" those of them that are pages (page_finder.h).
 * - "alerts" counts the alerts in the messages, and "failed" the deliveries that were given up. */
json_t *kap_incident_count_sent(const struct kap_api *api, struct kap_request *rq, const struct sent_query *query);
/* Responds to a request from another member with this member's array `sent`, which it releases. */
void kap_incident_reply_sent(struct kap_request *rq, json_t *sent);
/* Sets the member "sent" of the response to this member's array `sent`, of which it takes ownership, together with the
 * arrays of all other members. */
void kap_incident_gather_sent(const struct kap_api *api, struct kap_request *rq, const struct sent_query *query,
                              json_t *sent, json_t *response);
/* Adds one object of such an array to the counters of `totals`: "messages" (to people), "pages" and "failed". */
void kap_incident_add_sent(json_t *totals, const json_t *entry);

#endif
