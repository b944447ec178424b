/* The part of the alert service (alerts.h) that API requests and tasks use: sending commands to the alert table of the
 * leader (the member that decides on and delivers alerts), and inspecting this member's pending deliveries and dead
 * letters. The table has one row for each topic and event ID, and a command is a request to change it, such as to end
 * an alert. A dead letter is a delivery that was given up. A run of a task lasts from its enabling or a change to the
 * next change, and a replica is that task on one member.
 *
 * Threads: any but the control loop. */
#ifndef KAP_CLUSTER_ALERTS_ALERTS_API_H
#define KAP_CLUSTER_ALERTS_ALERTS_API_H

#include "alerts/notify/dispatcher/dispatch.h"

struct kap_alerts;
struct kap_json; /* Defined in base/encoding/json.h. */

/* Passes a command (alerts/state/table/table.h) that does not come from an alert node to the leader. Does not wait for
 * its execution. */
void kap_alerts_send_command(struct kap_alerts *a, struct kap_str command);
/* Waits until the leader has executed the commands that this member has sent so far. Returns false if that takes more
 * than five seconds; they are then executed later. Also returns false if this server has been removed from its cluster,
 * and so discards them. */
bool kap_alerts_await_commands(struct kap_alerts *a);
/* Wakes the history thread, so that it writes records that another thread has added to the disk. */
void kap_alerts_wake_history(struct kap_alerts *a);

/* What is happening to the task that an alert node's topic belongs to. */
enum kap_topic_use {
    KAP_TOPIC_OPENS,        /* A replica of the task is about to start. */
    KAP_TOPIC_CLOSED,       /* A replica has stopped. Its run may continue on other members. */
    KAP_TOPIC_CLOSED_ALONE, /* The task has stopped on a server without other members. */
};
/* With persist-topics = false, makes the leader delete the rows that finished runs of a task have left in `topic`, the
 * anonymous topic that one of its alert nodes has for its own handlers. With KAP_TOPIC_OPENS it waits up to five
 * seconds for that deletion, if this member follows a leader. It does nothing for the topics of replays. */
void kap_alerts_forget_runs(struct kap_alerts *a, struct kap_str topic, enum kap_topic_use use);

/* A handler that has pending deliveries, and completes none. The strings are valid only during the callback. */
struct kap_stuck_handler {
    struct kap_str topic, handler;
    /* Number of its pending deliveries. */
    size_t waiting;
    /* How long it has been stuck. */
    int64_t for_ns;
    /* The error of the latest attempt, or "". */
    const char *error;
};

/* Calls `fn` for each stuck handler, including those that have waited only for a moment. */
void kap_alerts_each_stuck_handler(struct kap_alerts *a, void (*fn)(void *ctx, const struct kap_stuck_handler *s),
                                   void *ctx);
/* Calls `fn` for the first `most` pending deliveries, while the dispatcher is blocked. Returns the number of all
 * pending deliveries. */
size_t kap_alerts_each_pending(struct kap_alerts *a, size_t most,
                               void (*fn)(void *ctx, const struct kap_delivery_info *i), void *ctx);

/* Writes the dead letters as a JSON array, the oldest first. */
void kap_alerts_write_dead_letters(struct kap_alerts *a, struct kap_json *j);
/* Returns the number of dead letters, or 0 if the server is stopping. */
size_t kap_alerts_count_dead_letters(struct kap_alerts *a);
/* Begins one more attempt to deliver a dead letter, without waiting for its outcome. Returns KAP_ENOTFOUND if there is
 * no such letter, and KAP_ESTATE if the server is stopping. */
enum kap_status kap_alerts_replay_dead_letter(struct kap_alerts *a, uint64_t id, struct kap_error *err);
/* Deletes a dead letter. Returns KAP_ENOTFOUND if there is no such letter, and KAP_ESTATE if it is being replayed or
 * the server is stopping. */
enum kap_status kap_alerts_drop_dead_letter(struct kap_alerts *a, uint64_t id, struct kap_error *err);

#endif
