/* Explains for each *receiver* (handler or contact) of an alert when it was notified, or why it was not. This header
 * connects the two files behind GET /alerts/why/TOPIC/EVENT: alert_explain.c explains the alert's current state, and
 * alert_explain_history.c a past one.
 *
 * Threads: use it only on HTTP threads that may block. */
#ifndef KAP_API_CONSOLE_ALERT_EXPLAIN_H
#define KAP_API_CONSOLE_ALERT_EXPLAIN_H

#include "alerts/state/topics/topics.h"
#include "api/v1/api.h"
#include "base/encoding/json.h"

/* The outcome of a notification to one receiver. */
struct kap_alert_notified {
    struct kap_str result; /* One of "sent", "retrying" and "refused". */
    struct kap_str time;   /* When that happened, in RFC 3339 format. */
};

/* Writes one element of the response's array "receivers". If nothing was sent, `notified` is NULL and the element gives
 * the reason. `silences` is a text about what mutes the alert, or empty. It serves as the reason if the receiver has no
 * specific one. */
void kap_alert_explain_receiver(struct kap_json *j, struct kap_str topic, const struct kap_topic_receiver *r,
                                const struct kap_alert_notified *notified, struct kap_str silences);
/* Appends a description of the silences and acknowledgements that match the alert at the time `wall_ns`, such as
 * "silence deploy of ann (new release)". Appends nothing if there are none. */
void kap_alert_explain_silences(const struct kap_api *api, const struct kap_listed_alert *a, int64_t wall_ns,
                                struct kap_buf *ret);

/* Responds with the explanation of the state that the alert had at `at_ns`, from the history of all members. Responds
 * with 404 if this member's history has no such state. */
void kap_alert_explain_past(const struct kap_api *api, struct kap_request *rq, struct kap_str topic, struct kap_str id,
                            int64_t at_ns);

#endif
