/* Lets the handlers for PagerDuty page people about an incident that was acknowledged. PagerDuty notifies nobody of a
 * trigger for such an incident, and its Events API cannot remove an acknowledgement. So the attempt has two requests,
 * which resolve the incident and trigger a new one. If either fails, both are retried.
 *
 * Threads: called on the threads that send notifications. */
#ifndef KAP_ALERTS_HANDLERS_NEW_INCIDENT_H
#define KAP_ALERTS_HANDLERS_NEW_INCIDENT_H

#include "alerts/notify/handler.h"

/* If the event needs a new incident, makes its request `out` send the recovery first, which `type` builds. */
enum kap_status kap_new_incident_prepare(const struct kap_handler_type *type, const void *options,
                                         const struct kap_handler_env *env, const struct kap_event *ev,
                                         struct kap_arena *arena, struct kap_http_out *out, struct kap_error *err);
/* Implements amend() of struct kap_handler_type: continues with the trigger once the recovery was accepted. */
bool kap_new_incident_trigger(struct kap_http_out *out, long status, struct kap_str answer, struct kap_arena *arena);

#endif
