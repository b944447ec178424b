/* Predicts which handlers would be notified of a new alert, without sending anything. The *route* of an alert is the
 * handlers of its topics, and of the topics that these pass it on to. Any thread may call the functions, which hold the
 * lock of the topics meanwhile. */
#ifndef KAP_ALERTS_STATE_PREDICTED_ROUTE_H
#define KAP_ALERTS_STATE_PREDICTED_ROUTE_H

#include "alerts/state/topics/topics.h"

/* A handler on the route. The strings are valid only during the callback. */
struct kap_predicted_receiver {
    struct kap_str topic;
    const struct kap_handler *handler;
    bool is_notified;
    /* The handler is not notified only because its schedule reaches nobody. */
    bool lacks_people;
    /* Whom the handler notifies, or why it is not notified. It is complete only with `wants_details`. */
    struct kap_str detail;
    /* The handler's conditions select the alert, whatever else keeps it from being notified. */
    bool is_matching;
    /* The handler matches, but its kind is disabled, or its service or its schedule cannot notify anybody. */
    bool is_broken;
};

struct kap_route_query {
    const struct kap_event *ev;
    /* The topics in which the alert is raised, in place of the event's own. */
    const struct kap_str *topics;
    size_t ntopics;
    /* The time for hours, silences and shifts. It must not be earlier than that of the registry's previous query. */
    int64_t wall_ns;
    /* Without this, the prediction is faster, and may leave out handlers that do not match. */
    bool wants_details;
    /* The alert also stands for the results that `aggregate` handlers would make of it. */
    bool follows_aggregates;
    /* Sections of the configuration that are about to change. Their services are assumed to be usable. */
    struct kap_strings assumed_sections;
    /* Receives each handler on the route. It must not call the registry. */
    void (*fn)(void *ctx, const struct kap_predicted_receiver *r);
    void *ctx;
};

void kap_topics_predict_route(struct kap_topics *ts, const struct kap_route_query *q);
/* Appends a key that is equal for alerts that the same handlers, contacts, silences and inhibitions match. In this
 * registry, such alerts notify the same receivers at any time. Returns whether the time can affect those. The query's
 * callback is not used. */
bool kap_topics_make_route_key(struct kap_topics *ts, const struct kap_route_query *q, struct kap_buf *key);

#endif
