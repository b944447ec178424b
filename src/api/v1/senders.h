/* Passes open-ended alerts (alerts/state/events/posted_event.h) and the pings of heartbeats to the leader, for the
 * server's own routes and those of Opsgenie's API.
 * The functions block, so call them only on HTTP threads that may wait. */
#ifndef KAP_API_V1_SENDERS_H
#define KAP_API_V1_SENDERS_H

#include "alerts/silences/silences.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/lifecycle/annotations.h"
#include "alerts/state/lifecycle/posted.h"
#include "alerts/state/topics/recipients.h"
#include "api/v1/api.h"
#include "api/v1/used_labels.h"
#include "stream/engine/budget.h"

/* Returns KAP_ESTATE while this member accepts no alerts. The request should then be repeated later or at another
 * member. */
enum kap_status kap_api_check_senders_ready(const struct kap_api *api, struct kap_error *err);
/* Returns whether the request has waited since before the alert with these timestamps began or changed its level. It
 * must not act on the alert then, as its sender has meant an earlier state. */
bool kap_api_request_precedes(const struct kap_api *api, const struct kap_request *rq,
                              const struct kap_alert_timestamps *timestamps);
/* Returns KAP_ESTATE if the request has waited through a pause of this member of a cluster. The others have gone on
 * meanwhile, and this one cannot tell what has happened to an alert there since the request arrived. */
enum kap_status kap_api_check_no_pause(const struct kap_api *api, const struct kap_request *rq, struct kap_error *err);
/* Returns the status for an action that is refused because it has waited: 503, or 422 for a retry, since a further one
 * would fail too. */
int kap_api_get_outdated_status(const struct kap_request *rq);
/* Returns the rest of the request's path without a final slash, which senders often add. */
struct kap_str kap_api_get_sender_tail(const struct kap_request *rq);
/* Returns the team or the person with this name. The strings of the result are in the arena. */
struct kap_recipient kap_api_find_recipient(const struct kap_api *api, struct kap_str name, struct kap_arena *arena);
/* Returns the end of a sentence that begins with the name of an unknown or ambiguous recipient. It is in the arena. */
const char *kap_api_explain_recipient(const struct kap_recipient *to, struct kap_arena *arena);

/* Passes a post to the leader, without waiting. The leader learns of its wait once all members are upgraded. */
void kap_api_send_post(const struct kap_api *api, const struct kap_post *post);
/* Passes the open-ended alert of a request to the leader, once for each of the `n` topics. Its own `topic` is ignored.
 * While memory is short, a program's alert loses its long texts, for which its labels are changed. Returns KAP_ELIMIT
 * if a topic refuses the alert because 85 % of the memory is in use or 100,000 alerts are open. The other topics still
 * get it. A person's alert is never cut or refused. */
enum kap_status kap_api_submit_open_ended(const struct kap_api *api, struct kap_request *rq,
                                          const struct kap_open_ended_alert *alert, const struct kap_str *topics,
                                          size_t n, struct kap_error *err);
/* Passes a new text for an open-ended alert to the leader. While memory is short, a long one is cut. */
void kap_api_submit_annotation(const struct kap_api *api, struct kap_request *rq, struct kap_annotation annotation);
/* Cuts an alert in Alertmanager's JSON to the limits of api/v1/posted_limits.h, and raises a problem if something is
 * lost. */
void kap_api_cut_posted(struct kap_request *rq, json_t *alert, enum kap_memory_pressure pressure,
                        struct kap_used_labels *used);
/* Returns KAP_ELIMIT, and raises a problem, if memory is exhausted and the event of a posted alert would open a further
 * alert in a topic that has many. */
enum kap_status kap_api_admit_posted(const struct kap_api *api, struct kap_request *rq, const struct kap_event *ev,
                                     const json_t *labels, enum kap_memory_pressure pressure, struct kap_error *err);
/* The parameters by which the clients of Cronitor and Uptime Kuma report the start, success or failure of a job. */
#define KAP_PING_PARAMETERS "state status"
/* Passes a ping to the leader, as a success or a failure. One that reports a start is ignored. Returns KAP_ENOTFOUND if
 * no heartbeat has this name. */
enum kap_status kap_api_submit_ping(const struct kap_api *api, struct kap_request *rq, struct kap_str name,
                                    struct kap_error *err);
/* Waits until the leader has executed what was submitted. Returns KAP_ESTATE if that takes more than five seconds. This
 * member then still passes it on when there is a leader. */
enum kap_status kap_api_await_submitted(const struct kap_api *api, struct kap_error *err);

/* Returns the HTTP status for a failure of these functions. It is one that makes senders retry if that can help. */
int kap_api_get_sender_status(enum kap_status status);

#endif
