/* The inbox: how work from other threads reaches the control loop.
 *
 * alerts_inbox.c owns the queue. It carries the events of tasks, the outcomes of deliveries, and commands, which are
 * requests to the leader such as to end an alert. alerts_backpressure.c makes tasks wait when they raise events
 * faster than these can be stored or delivered. */
#ifndef KAP_CLUSTER_ALERTS_INTERNAL_INBOX_H
#define KAP_CLUSTER_ALERTS_INTERNAL_INBOX_H

#include "cluster/alerts/alerts.h"

/* A list of events that are linked by their `next`. It holds a reference to each. */
struct events {
    struct kap_event *first, *last;
    size_t n;
};

/* An encoded command in the inbox. */
struct command {
    struct command *next;
    size_t after;    /* Number of events in the inbox that precede the command. */
    bool is_of_node; /* The command comes from an alert node, so it also follows the delayed events. */
    size_t n;
    char bytes[];
};

/* The queue from other threads to the control loop, which takes its whole content at once. */
struct inbox {
    struct events events;
    struct command *commands, *last_command;
    /* Outcomes of deliveries. Each holds a reference to its event, and owns its error text. */
    struct kap_dispatch_outcome *outcomes;
    size_t noutcomes, outcomes_cap;
    /* A call of alerts_read_inbox() is posted to the loop. */
    bool is_posted;
};

/* --- alerts_inbox.c --- */
/* Processes all outcomes, events and commands in the inbox. */
void alerts_read_inbox(void *alerts);
void alerts_read_all(void *alerts); /* Calls alerts_read_inbox(), and then submits all delayed events at once. */
/* Processes only the outcomes in the inbox. */
void alerts_read_outcomes(struct kap_alerts *a);
/* Adds the outcomes of deliveries to the inbox. May be called on any thread. */
void alerts_on_outcomes(void *ctx, const struct kap_dispatch_outcome *outcomes, size_t n);
/* Queues a copy of an event for another topic, on behalf of a `publish` handler. */
void alerts_publish(void *ctx, struct kap_str topic, struct kap_event *ev);
/* Submits the delayed events that are due at `now_ns`. Returns when the next one is due, or INT64_MAX. */
int64_t alerts_submit_delayed(struct kap_alerts *a, int64_t now_ns);
/* Wakes the threads that wait for this member's commands up to that number, which the leader has executed. */
void alerts_on_executed(void *ctx, uint64_t number);

/* --- alerts_backpressure.c --- */
/* Blocks or releases the tasks that raise events. Returns the monotonic time at which to check again, or INT64_MAX. */
int64_t alerts_limit_tasks(struct kap_alerts *a, int64_t now_ns);

#endif
