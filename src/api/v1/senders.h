/* Passes open-ended alerts (alerts/state/events/posted_event.h) and the pings of heartbeats to the leader, for the
 * server's own routes and those of Opsgenie's API.
 * The functions block, so call them only on HTTP threads that may wait. */
#ifndef KAP_API_V1_SENDERS_H
#define KAP_API_V1_SENDERS_H

#include "alerts/state/events/posted_event.h"
#include "api/v1/api.h"

/* Returns KAP_ESTATE while a member runs a release that lacks heartbeats and open-ended alerts, or while this member
 * accepts no alerts. The request should then be repeated later or at another member. */
enum kap_status kap_api_check_senders_ready(const struct kap_api *api, struct kap_error *err);
/* Returns the rest of the request's path without a final slash, which senders often add. */
struct kap_str kap_api_get_sender_tail(const struct kap_request *rq);
/* Returns the topic that pages `name`, which is the topic with that name if it has handlers, and otherwise that of the
 * schedule with that name. "schedule:NAME" always means the schedule. If there is neither, the name is tried in lower
 * case. Returns an empty string if that fails too. The result is `name` itself, or in the arena. */
struct kap_str kap_api_find_paged_topic(const struct kap_api *api, struct kap_str name, struct kap_arena *arena);

/* Passes the event of an open-ended alert to the leader. Returns KAP_ELIMIT for a new alert if too many are open. */
enum kap_status kap_api_submit_open_ended(const struct kap_api *api, const struct kap_event *ev, struct kap_error *err);
/* Passes a ping to the leader. Returns KAP_ENOTFOUND if no heartbeat has this name. */
enum kap_status kap_api_submit_ping(const struct kap_api *api, struct kap_str name, struct kap_error *err);
/* Waits until the leader has executed what was submitted. Returns KAP_ESTATE if that takes more than five seconds. This
 * member then still passes it on when there is a leader. */
enum kap_status kap_api_await_submitted(const struct kap_api *api, struct kap_error *err);

/* Returns the HTTP status for a failure of these functions. It is one that makes senders retry if that can help. */
int kap_api_get_sender_status(enum kap_status status);

#endif
