/* Lists the alerts of one notification as ordinary events, whether it is about one alert, a burst or a group. A group
 * event (group_event.h) lacks the fields of its alerts, so their events are read from the alert table.
 *
 * Threads: the threads that send notifications, without the lock of the topics. */
#ifndef KAP_ALERTS_STATE_NOTIFIED_ALERTS_H
#define KAP_ALERTS_STATE_NOTIFIED_ALERTS_H

#include "alerts/state/events/event.h"
#include "lang/pipeline/handler.h"

struct kap_notified_alerts {
    struct kap_event **v;
    size_t n;
    /* Number of further alerts, which did not fit into the group event. */
    size_t nomitted;
};

/* Returns the group event that `env` is sending, or NULL if it is sending ordinary events. */
const struct kap_event *kap_notified_alerts_get_group(const struct kap_handler_env *env);
/* Returns the alerts of `env->links.events`. An alert that has changed since its group was queued is described as it
 * was then, in the form of a posted alert. The caller releases the result with kap_notified_alerts_done(). */
struct kap_notified_alerts kap_notified_alerts_list(const struct kap_handler_env *env);
void kap_notified_alerts_done(struct kap_notified_alerts *all);

#endif
