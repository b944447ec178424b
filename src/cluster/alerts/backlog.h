/* Limits the events that the tasks of a member raise while many wait for the cluster or for their delivery. A long backlog
 * leaves the processor's caches and is stored by every member, which triples the cost of an event. An endpoint may be down, so
 * tasks can still raise some events in each period.
 * Ownership: embedded by value; zero is a new one. Threads: one at a time. */
#ifndef KAP_CLUSTER_ALERTS_BACKLOG_H
#define KAP_CLUSTER_ALERTS_BACKLOG_H

#include "base/duration.h"

#include <stdbool.h>
#include <stdint.h>

#define KAP_BACKLOG_PERIOD_NS (50 * KAP_MS)
enum { KAP_BACKLOG_MAX = 1024 }; /* events that wait; also the most that are raised in a period then */

struct kap_backlog {
    int64_t period_ends_ns;
    uint64_t raised, waiting; /* when the period began */
    uint64_t allowed;         /* in this period */
    bool is_long;
};

/* `raised`: all events so far. `waiting`: the backlog. `unconfirmed`: see struct kap_replog_stats.
 * True: tasks wait until it is short, or the period ends. */
bool kap_backlog_blocks(struct kap_backlog *b, uint64_t raised, uint64_t waiting, uint64_t unconfirmed, int64_t now_ns);

#endif
