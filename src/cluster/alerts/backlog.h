/* Limits the rate at which the tasks of a member raise alert events while the backlog is long. The backlog consists of
 * the events that wait for the cluster or for their delivery. A long one no longer fits the processor's caches and is
 * stored by every member, which triples the cost of an event. The cause may be an endpoint that is down, so tasks can
 * still raise some events in each period.
 *
 * Ownership: the struct is embedded by value, and is ready when zeroed. Threads: one at a time. */
#ifndef KAP_CLUSTER_ALERTS_BACKLOG_H
#define KAP_CLUSTER_ALERTS_BACKLOG_H

#include "base/time/duration.h"

#include <stdbool.h>
#include <stdint.h>

#define KAP_BACKLOG_PERIOD_NS (50 * KAP_MS)
/* A backlog of this many events is long. It is also the most events that may then be raised in one period. */
enum { KAP_BACKLOG_MAX = 1024 };

struct kap_backlog {
    /* Monotonic time at which the current period ends. */
    int64_t period_ends_ns;
    /* The number of all events raised, and the size of the backlog, when the period began. */
    uint64_t raised, waiting;
    /* Number of events that may be raised in this period while the backlog is long. */
    uint64_t allowed;
    bool is_long;
};

/* Returns true if tasks have to wait until the backlog is short or the period ends. `raised` is the number of all
 * events so far, and `waiting` the size of the backlog. `unconfirmed` counts the events that the leader has not
 * confirmed, or on the leader the entries that a follower lacks. */
bool kap_backlog_blocks(struct kap_backlog *b, uint64_t raised, uint64_t waiting, uint64_t unconfirmed, int64_t now_ns);

#endif
