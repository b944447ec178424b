/* Finds out which handlers an alert would go to, without sending anything. The API uses this to show the route of an
 * imagined alert, and to validate the handlers of a topic. Any thread may call these functions, unless a comment says
 * otherwise. */
#ifndef KAP_ALERTS_STATE_ROUTING_H
#define KAP_ALERTS_STATE_ROUTING_H

#include "alerts/state/topics/topics.h"

/* Each on-call schedule has a topic of its own, such as "schedule:db", which sends all its alerts to that schedule. So
 * people and heartbeats can page a schedule that no user's handler names. */
#define KAP_SCHEDULE_TOPIC_PREFIX "schedule:"
/* Returns the name of the topic's schedule, which points into `topic`, or an empty string for any other topic. */
struct kap_str kap_topic_get_schedule(struct kap_str topic);

/* Writes the members "receivers" and "reaches-somebody" into the open JSON object, for a new alert with this event. It
 * includes the topics that `publish` handlers would pass the event to. */
void kap_topics_write_route(struct kap_topics *ts, const struct kap_event *ev, struct kap_json *j);
/* Does the same for an alert that is raised in these `n` topics instead of the event's own. */
void kap_topics_write_routes(struct kap_topics *ts, const struct kap_event *ev, const struct kap_str *topics, size_t n,
                             struct kap_json *j);
/* Calls `fn` with the definition of each defined handler of the topic. `fn` must not call the registry of topics. */
void kap_topics_each_spec(struct kap_topics *ts, struct kap_str topic,
                          void (*fn)(void *ctx, const struct kap_handler_spec *spec), void *ctx);
struct kap_listed_handler {
    const struct kap_sym *topic;
    struct kap_handler *handler;
};
/* Returns the defined and inline handlers of all topics. The caller releases each handler, and frees the array. */
struct kap_listed_handler *kap_topics_list_handlers(struct kap_topics *ts, size_t *ret_n);
/* Returns the topics to which a `publish` handler passes events. The list is empty for other kinds, and belongs to the
 * handler. */
struct kap_strings kap_handler_get_targets(const struct kap_handler *h);
/* Returns whether the handler publishes to no topic, which is how alerts are dropped on purpose. */
bool kap_handler_drops_alerts(const struct kap_handler *h);
/* Appends why a person's contact is not notified of a new alert with this event, and returns true. Returns false if the
 * contact applies to it. */
bool kap_contact_explain_exclusion(const struct kap_handler *contact, const struct kap_event *ev, int64_t wall_ns,
                                   struct kap_buf *out);
/* Appends what inhibits an inhibited event. The caller holds the lock of the topics. */
void kap_topics_explain_inhibition(const struct kap_topics *ts, const struct kap_event *ev, struct kap_buf *out);

struct kap_active_alert;
/* Returns whether the handler was not sent the open alert, and will not be sent it before the alert's next event. The
 * caller holds the lock of the topics. */
bool kap_handler_has_missed_row(const struct kap_handler *h, const struct kap_active_alert *row);

#endif
