/* Moves alerts to the next step of their on-call schedules, for POST /alerts/escalate (alert_acknowledge.c).
 *
 * The steps from which a request escalates are its intent (api/v1/repeated_requests.h). A repetition thus asks for the
 * same steps as the first attempt, and leaves an escalation alone that has got there by now.
 *
 * Threads: use it on the thread that runs the request, which must be allowed to block. */
#ifndef KAP_API_CONSOLE_ALERT_ESCALATE_H
#define KAP_API_CONSOLE_ALERT_ESCALATE_H

#include "alerts/state/listing/list.h"
#include "api/v1/api.h"

/* The escalations that one request advances. */
struct alert_escalations;

/* The arguments are borrowed. `by` names the user in the history, and may be empty. */
struct alert_escalations *alert_escalations_new(const struct kap_api *api, struct kap_request *rq, struct kap_str by);
void alert_escalations_free(struct alert_escalations *all);
/* Adds the escalations of the alert. Returns false if none has the step that the request asks for. */
bool alert_escalations_add(struct alert_escalations *all, const struct kap_listed_alert *a);
/* Records the intent, and then sends the commands to the leader. */
void alert_escalations_send(const struct alert_escalations *all);

#endif
