/* Moves hosts between cells when a change of `cells` has given their partitions to another cell. Cells do not talk to
 * each other. Each learns of a move by comparing its partitions with its stored offsets, and takes two steps before it
 * reads new messages:
 *
 * 1. It *releases* the partitions that it has lost: it searches their recent messages for hosts, and retires these
 * without a notification. Kafka thus says which hosts have moved, whatever partitioner their agents use.
 * 2. It *reads back* in the partitions that it has gained: its tasks get the recent messages that the old cell has read
 * already. A silence mutes the tasks meanwhile, so that only alerts are sent which are still open at its end.
 * The tasks then adopt the open alerts whose causes are older (server/kafka/moved_alerts.h).
 *
 * An unreachable partition holds up neither step for long. Its release is tried again later, and it is not read back.
 *
 * The consumer (consumer.h) selects these messages, and this module has their effects on the server. Only the thread of
 * the Kafka input (reader.h) uses it. */
#ifndef KAP_INPUTS_KAFKA_MOVES_H
#define KAP_INPUTS_KAFKA_MOVES_H

#include "config/definitions/retirements.h"
#include "config/definitions/silences.h"
#include "lang/pipeline/graph.h"

/* The limits of the time that a move reads. New messages wait meanwhile. */
#define KAP_READ_BACK_MIN_NS (5 * KAP_MINUTE)
#define KAP_READ_BACK_MAX_NS (2 * KAP_HOUR)

/* Returns how far back a move has to read for this task, regardless of the limits. */
int64_t kap_moves_find_lookback(struct kap_graph *g);

/* A summary of the stream tasks of a database. It starts zeroed, and its owner frees the buffer. */
struct kap_moving_tasks {
    /* The longest lookback, but at most KAP_READ_BACK_MAX_NS. */
    int64_t lookback_ns;
    /* A regular expression that matches their IDs. */
    struct kap_buf ids;
};
/* Adds a task, unless it is a batch task. */
void kap_moving_tasks_add(struct kap_moving_tasks *tasks, struct kap_str id, struct kap_graph *g);

/* The set of hosts that were found in the lost partitions. */
struct kap_moved_hosts;
struct kap_moved_hosts *kap_moved_hosts_new(void);
void kap_moved_hosts_free(struct kap_moved_hosts *hosts); /* Accepts NULL. */
/* Adds the hosts of the valid lines in a message. */
void kap_moved_hosts_add_message(struct kap_moved_hosts *hosts, struct kap_str text);
/* Retires some more of the hosts in the tasks of the database. They were found in the messages since `since_ns`.
 * Returns true when none is left. Failures are logged. */
bool kap_moved_hosts_retire_next(struct kap_moved_hosts *hosts, struct kap_stored_retirements *retirements,
                                 struct kap_str database, int64_t since_ns, int64_t now_ns);

/* The interval at which the silence must be renewed. It expires soon after, in case no member finishes the move. */
#define KAP_MOVES_RENEW_NS KAP_MINUTE
/* Creates or renews the silence of the tasks for the input with this name. A failure is logged. */
void kap_moves_mute_tasks(struct kap_stored_silences *silences, const char *input, const struct kap_moving_tasks *tasks,
                          int64_t now_ns);
/* Deletes that silence. */
void kap_moves_unmute_tasks(struct kap_stored_silences *silences, const char *input);

#endif
