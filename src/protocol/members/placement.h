/* Placement: which members run a replica of a task. It depends only on the task's ID, the running members and
 * `[cluster] task-redundancy` (rendezvous.h). Members that know the same list compute the same placement without
 * exchanging messages. When a member is added or removed, only its own tasks move.
 *
 * A member that is about to leave gets no tasks, but runs long enough to transfer the state of its tasks. If no other
 * member is left, it keeps them. Ownership: plain data, IDs are copied. Threads: pure functions over a value.
 * Failure: none; members past KAP_MEMBERS_MAX are ignored. */
#ifndef KAP_PROTOCOL_MEMBERS_PLACEMENT_H
#define KAP_PROTOCOL_MEMBERS_PLACEMENT_H

#include "protocol/members/member.h"

struct kap_placement {
    kap_uuid members[KAP_MEMBERS_MAX]; /* that run and are not leaving */
    size_t n;
    size_t redundancy; /* replicas of each task; 0: on all members */
};

struct kap_placement_member {
    struct kap_str id;
    bool is_alive;
    bool is_leaving; /* it is stopping, or is being removed */
};

void kap_placement_set(struct kap_placement *p, const struct kap_placement_member *members, size_t n,
                       size_t redundancy);
/* The number of replicas that each task has now. */
size_t kap_placement_count_replicas(const struct kap_placement *p);
/* The order of all members for a task, as indices into p->members. The first kap_placement_count_replicas() run the task.
 * Returns their number. */
size_t kap_placement_rank(const struct kap_placement *p, struct kap_str task, uint32_t ret[static KAP_MEMBERS_MAX]);
bool kap_placement_is_replica(const struct kap_placement *p, struct kap_str task, struct kap_str member);
/* So many members have the checkpoint of a task: the replicas, and the next ones of its order. The standby always has it. Each copy
 * costs a transfer and a file in each interval, so larger clusters have no more. */
enum { KAP_CHECKPOINT_MEMBERS = 5 };
/* The members that keep a copy of it, as indices into p->members. The first one is the standby. Returns their number. */
size_t kap_placement_list_keepers(const struct kap_placement *p, struct kap_str task,
                                  uint32_t ret[static KAP_MEMBERS_MAX]);
/* The first member that runs the task; it sends the checkpoint. NULL: no member runs it. */
const char *kap_placement_first_replica(const struct kap_placement *p, struct kap_str task);

#endif
