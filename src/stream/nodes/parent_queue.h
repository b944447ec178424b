/* Messages that a node with several parents holds back: points, whole batches, barriers, the ends of groups.
 * Ownership: a message owns its copies and is charged to its node. Threads: the shard's worker. */
#ifndef KAP_STREAM_NODES_PARENT_QUEUE_H
#define KAP_STREAM_NODES_PARENT_QUEUE_H

#include "stream/runtime/node.h"
#include "stream/runtime/snapshot.h"

struct kap_message {
    enum { KAP_MESSAGE_NONE, KAP_MESSAGE_POINT, KAP_MESSAGE_BATCH, KAP_MESSAGE_BARRIER, KAP_MESSAGE_DELETE } kind;
    struct kap_point *point;
    struct kap_batch *batch;    /* holds a reference to its group */
    struct kap_barrier barrier; /* as well; of a deletion: the group, and the time of what came before it */
    size_t bytes;
};

struct kap_message kap_message_point(struct kap_node *n, const struct kap_point *p); /* copies */
struct kap_message kap_message_batch(struct kap_node *n, struct kap_batch *b);       /* takes the points */
struct kap_message kap_message_barrier(struct kap_node *n, const struct kap_barrier *b);
struct kap_message kap_message_delete(struct kap_node *n, struct kap_group *g, int64_t time_ns);
void kap_message_done(struct kap_node *n, struct kap_message *m);

int64_t kap_message_time(const struct kap_message *m);
const struct kap_sym *kap_message_name(const struct kap_message *m);
struct kap_group *kap_message_group(const struct kap_message *m);
void kap_message_emit(struct kap_node *n, const struct kap_message *m);
/* Gives it another measurement, and the group that goes with it. */
void kap_message_rename(struct kap_node *n, struct kap_message *m, const struct kap_sym *name);

/* What a parent has to do with a group. It is gone below when all that had it, or are about to, have ended it. */
enum kap_group_status { KAP_GROUP_UNSEEN, KAP_GROUP_ACTIVE, KAP_GROUP_ENDED };
/* `stays` is by parent. */
bool kap_group_has_ended(const struct kap_node *n, const uint8_t *statuses, const struct kap_group *g);

/* A parent from which nothing has come for so long, by the data's time of the others, is not waited for any more. `set_ns`:
 * what the script says; 0: a minute longer than the parents' nodes let pass between two messages. */
int64_t kap_parent_idle_limit_ns(const struct kap_graph_node *node, int64_t set_ns);

void kap_snap_message(struct kap_snap *w, const struct kap_message *m);
bool kap_snap_get_message(struct kap_snap *r, struct kap_node *n, struct kap_message *m); /* false when bad */

/* Links the nodes that a method was given as further parents. */
enum kap_status kap_link_nodes(struct kap_graph_node *node, const struct kap_arg *args, size_t nargs,
                               struct kap_error *err);

#endif
