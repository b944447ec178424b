/* Why the handlers of an alert were notified, or were not. Threads: those of routes that may wait. */
#ifndef KAP_API_CONSOLE_ALERT_EXPLAIN_H
#define KAP_API_CONSOLE_ALERT_EXPLAIN_H

#include "alerts/state/topics.h"
#include "api/v1/api.h"
#include "base/json.h"

struct kap_alert_notified {
    struct kap_str result; /* "sent", "retrying", "refused" */
    struct kap_str time;   /* RFC 3339 */
};

/* One entry of "receivers". `notified` NULL: nothing was sent. Then `silences` are the silences of the alert, or "". */
void kap_alert_explain_receiver(struct kap_json *j, struct kap_str topic, const struct kap_topic_receiver *r,
                                const struct kap_alert_notified *notified, struct kap_str silences);
/* Appends the silences that match the alert at a time, as text. */
void kap_alert_explain_silences(const struct kap_api *api, const struct kap_listed_alert *a, int64_t wall_ns,
                                struct kap_buf *ret);

/* Answers for the state that the alert had at a time of the past, from the history of all members. */
void kap_alert_explain_past(const struct kap_api *api, struct kap_request *rq, struct kap_str topic, struct kap_str id,
                            int64_t at_ns);

#endif
