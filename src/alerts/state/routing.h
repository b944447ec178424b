/* Which handlers an alert goes to, for questions that are asked before there is an alert. Threads: all. */
#ifndef KAP_ALERTS_STATE_ROUTING_H
#define KAP_ALERTS_STATE_ROUTING_H

#include "alerts/state/topics.h"

/* Writes "receivers" and "reaches-somebody" of a new alert into the open object. Published events are followed. */
void kap_topics_write_route(struct kap_topics *ts, const struct kap_event *ev, struct kap_json *j);
/* Calls fn for each defined handler of the topic. fn must not call the registry. */
void kap_topics_each_spec(struct kap_topics *ts, struct kap_str topic,
                          void (*fn)(void *ctx, const struct kap_handler_spec *spec), void *ctx);
/* The topics to which a `publish` handler passes events; none for other kinds. */
struct kap_strings kap_handler_get_targets(const struct kap_handler *h);

struct kap_active_alert;
/* Whether the handler was not sent the open alert, and is not owed it before its next event. With the lock held. */
bool kap_handler_has_missed_row(const struct kap_handler *h, const struct kap_active_alert *o);

#endif
