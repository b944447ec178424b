/* Placement: which members run a replica of a task. It depends only on the task's ID, the running members and [cluster]
 * task-redundancy, by rendezvous hashing (rendezvous.h). So members that know the same list compute the same placement
 * without exchanging messages. When a member is added or removed, only its own tasks move.
 *
 * A member that is about to leave gets no tasks, but runs long enough to transfer the state of its tasks. If no other
 * member is left, it keeps them.
 *
 * struct kap_placement is a plain value that may be copied, and the functions use no other state. Members beyond
 * KAP_MEMBERS_MAX are ignored. */
#ifndef KAP_PROTOCOL_MEMBERS_PLACEMENT_H
#define KAP_PROTOCOL_MEMBERS_PLACEMENT_H

#include "protocol/members/member.h"

struct kap_placement {
    kap_uuid members[KAP_MEMBERS_MAX]; /* IDs of the members that may run tasks. */
    size_t n;
    size_t redundancy; /* Number of replicas of each task. 0 means one on every member. */
};

/* The state of a listed member, as input to kap_placement_set(). */
struct kap_placement_member {
    struct kap_str id;
    /* The member counts as running. */
    bool is_alive;
    /* The member is stopping, or is being removed. */
    bool is_leaving;
};

/* Initializes a placement with the members that are alive and not leaving, or with all that are alive if there are no
 * such members. `redundancy` is the number of replicas of each task, where 0 means one on every member. */
void kap_placement_set(struct kap_placement *p, const struct kap_placement_member *members, size_t n,
                       size_t redundancy);
/* Returns the number of replicas that each task has with the current members. */
size_t kap_placement_count_replicas(const struct kap_placement *p);
/* Writes the ranking of all members for the task with this ID to `ret`, as indices into `p->members`, and returns the
 * number of members. The first kap_placement_count_replicas() of them run the task. */
size_t kap_placement_rank(const struct kap_placement *p, struct kap_str task, uint32_t ret[static KAP_MEMBERS_MAX]);
/* Returns true if `member` is to run a replica of the task. */
bool kap_placement_is_replica(const struct kap_placement *p, struct kap_str task, struct kap_str member);
/* The number of members that have the checkpoint (the saved state) of a task: its replicas, and the next members in its
 * ranking. The standby, which is the first member after the replicas, has it even if that exceeds this number. Each
 * copy costs a transfer and a file in each interval, so larger clusters make no more copies. */
enum { KAP_CHECKPOINT_MEMBERS = 5 };
/* Writes the members that keep a copy of the task's checkpoint without running the task, as indices into `p->members`,
 * and returns their number. The first one is the standby. */
size_t kap_placement_list_keepers(const struct kap_placement *p, struct kap_str task,
                                  uint32_t ret[static KAP_MEMBERS_MAX]);
/* Returns the ID of the task's first replica, which sends the checkpoints, or NULL if there are no members. The ID is
 * borrowed from `p`. */
const char *kap_placement_first_replica(const struct kap_placement *p, struct kap_str task);

#endif
