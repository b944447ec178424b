/* Helpers for nodes that buffer their input, mainly union and join, which wait until all their parents have reached the
 * same time. A message passed to a node is valid only during the call, so struct kap_message keeps a copy. The other
 * functions decide when a group has ended, and when a parent is no longer waited for.
 *
 * A message owns its copies, and their memory is charged to its node. Only the task's worker thread uses messages. */
#ifndef KAP_STREAM_NODES_PARENT_QUEUE_H
#define KAP_STREAM_NODES_PARENT_QUEUE_H

#include "stream/runtime/node.h"
#include "stream/runtime/snapshot.h"

/* A buffered point, whole batch, barrier, or deletion of a group. A zeroed message is empty. */
struct kap_message {
    enum { KAP_MESSAGE_NONE, KAP_MESSAGE_POINT, KAP_MESSAGE_BATCH, KAP_MESSAGE_BARRIER, KAP_MESSAGE_DELETE } kind;
    /* Set for KAP_MESSAGE_POINT. */
    struct kap_point *point;
    /* Set for KAP_MESSAGE_BATCH. It holds a reference to its group. */
    struct kap_batch *batch;
    /* Set for a barrier or a deletion; holds a reference to the group. A deletion has the time of the message before
     * it. */
    struct kap_barrier barrier;
    /* The memory that is charged to the node. */
    size_t bytes;
};

/* Returns a message with a copy of the point. */
struct kap_message kap_message_point(struct kap_node *n, const struct kap_point *p);
/* Returns a message that takes over the points of `b`, which is left empty. */
struct kap_message kap_message_batch(struct kap_node *n, struct kap_batch *b);
/* These return a message for a barrier, or for the deletion of a group. */
struct kap_message kap_message_barrier(struct kap_node *n, const struct kap_barrier *b);
struct kap_message kap_message_delete(struct kap_node *n, struct kap_group *g, int64_t time_ns);
/* Frees what the message owns, and leaves it empty. */
void kap_message_done(struct kap_node *n, struct kap_message *m);

/* Returns the time of the message's point, batch, barrier or deletion. */
int64_t kap_message_time(const struct kap_message *m);
/* Returns the measurement of a point or batch, or NULL for other messages. */
const struct kap_sym *kap_message_name(const struct kap_message *m);
/* Returns the group of a message of any kind, without taking a reference. */
struct kap_group *kap_message_group(const struct kap_message *m);
/* Emits the message to the node's children. The caller still owns it. */
void kap_message_emit(struct kap_node *n, const struct kap_message *m);
/* Changes the message's measurement, and also its group if groups are by measurement. */
void kap_message_rename(struct kap_node *n, struct kap_message *m, const struct kap_sym *name);

/* The status of a group at one parent: the parent has not sent it yet, has sent data of it, or has deleted it. */
enum kap_group_status { KAP_GROUP_UNSEEN, KAP_GROUP_ACTIVE, KAP_GROUP_ENDED };
/* Returns whether the group has ended at all parents, so that its deletion can be passed on. It has not if it is active
 * at a parent, or may still arrive from one that has not sent it yet. `statuses` has an enum kap_group_status for each
 * parent. */
bool kap_group_has_ended(const struct kap_node *n, const uint8_t *statuses, const struct kap_group *g);

/* Returns how far a parent without data may lag behind the others, in the time of the data, until it is no longer
 * waited for. That is `set_ns`, the script's value, unless it is 0. The default is one minute plus the longest interval
 * between two messages of a parent. */
int64_t kap_parent_idle_limit_ns(const struct kap_graph_node *node, int64_t set_ns);

/* Writes the message to a snapshot. */
void kap_snap_message(struct kap_snap *w, const struct kap_message *m);
/* Reads a message from a snapshot into `m`, which the caller then owns. Returns false if the snapshot is damaged. */
bool kap_snap_get_message(struct kap_snap *r, struct kap_node *n, struct kap_message *m);

/* Links the arguments of a call such as union(a, b) as further parents of `node`. Fails if an argument is not a
 * node. */
enum kap_status kap_link_nodes(struct kap_graph_node *node, const struct kap_arg *args, size_t nargs,
                               struct kap_error *err);

#endif
