/* Commands for the alert table, and the pending and failed deliveries of this member. Threads: any but the loop's. */
#ifndef KAP_CLUSTER_ALERTS_ALERTS_API_H
#define KAP_CLUSTER_ALERTS_ALERTS_API_H

#include "alerts/notify/dispatch.h"

struct kap_alerts;
struct kap_json; /* base/json.h */

/* Passes a command (alerts/state/table.h) that does not come from a node to the leader. */
void kap_alerts_send_command(struct kap_alerts *a, struct kap_str command);
/* Waits until the leader has executed the commands. False: it has not within five seconds, and will do so later. */
bool kap_alerts_await_commands(struct kap_alerts *a);

enum kap_topic_use {
    KAP_TOPIC_OPENS,        /* A replica of the task is about to start. */
    KAP_TOPIC_CLOSED,       /* A replica has stopped. Its run may continue on other members. */
    KAP_TOPIC_CLOSED_ALONE, /* The task has stopped on a single server. */
};
/* With persist-topics = false, has the leader delete the rows that finished runs have left in the anonymous topic of an alert
 * node. Before the topic opens, it waits up to five seconds for that deletion, if this member has a leader. */
void kap_alerts_forget_runs(struct kap_alerts *a, struct kap_str topic, enum kap_topic_use use);

/* A handler that has deliveries to make and makes none. Borrowed for the call. */
struct kap_stuck_handler {
    struct kap_str topic, handler;
    size_t waiting;
    int64_t for_ns;
    const char *error; /* of the latest attempt; "" */
};

/* Includes handlers that have waited only for a moment. */
void kap_alerts_each_stuck_handler(struct kap_alerts *a, void (*fn)(void *ctx, const struct kap_stuck_handler *s),
                                   void *ctx);
/* Calls fn with the first `most` pending deliveries, while the dispatcher is blocked. Returns the number of all. */
size_t kap_alerts_each_pending(struct kap_alerts *a, size_t most,
                               void (*fn)(void *ctx, const struct kap_delivery_info *i), void *ctx);

void kap_alerts_write_dead_letters(struct kap_alerts *a, struct kap_json *j); /* an array, the oldest first */
size_t kap_alerts_count_dead_letters(struct kap_alerts *a);
/* KAP_ENOTFOUND: there is no such letter. KAP_ESTATE: it is being replayed, or the server stops. */
enum kap_status kap_alerts_replay_dead_letter(struct kap_alerts *a, uint64_t id, struct kap_error *err);
enum kap_status kap_alerts_drop_dead_letter(struct kap_alerts *a, uint64_t id, struct kap_error *err);

#endif
