/* Gives other modules access to the alerts of a running task, of which they know only the event ID and the tags.
 *
 * Threads: the worker of the task, between two messages. */
#ifndef KAP_STREAM_NODES_ALERT_BY_ID_H
#define KAP_STREAM_NODES_ALERT_BY_ID_H

#include "stream/runtime/instance.h"

/* An alert that the same task has raised in another cell, before its host moved (server/kafka/moved_alerts.h). */
struct kap_moved_alert {
    struct kap_str id, message;
    enum kap_level level;
    /* The tags of its event. Some may be missing, but not the host. */
    const struct kap_tags *tags;
    /* This cell has the host's points from this time on. */
    int64_t since_ns;
};

/* Raises the alert in its group, if the task has that group at a lower level. The following messages are then evaluated
 * from the alert's level, as after a restart of the task. */
void kap_alert_adopt_moved(struct kap_instance *s, const struct kap_moved_alert *alert);
/* Returns whether the alert with this event ID and these tags is open in a group that lacks one of the `excluded` tags,
 * or has another value for it. A missing tag does not count if the group has several IDs, as that tag may name one. */
bool kap_alert_is_open_outside(struct kap_instance *s, struct kap_str id, const struct kap_tags *tags,
                               const struct kap_tags *excluded);

#endif
