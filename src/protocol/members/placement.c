/* Selects the members that run a task or keep a copy of its checkpoint, which is its saved state (placement.h). All
 * results come from one ranking of the members for the task's ID, by rendezvous hashing. */
#include "protocol/members/placement.h"
#include "base/memory/mem.h"
#include "protocol/members/rendezvous.h"

static void add_member(struct kap_placement *p, struct kap_str id)
{
    if (p->n == KAP_MEMBERS_MAX || id.n != KAP_UUID_LEN)
        return;
    memcpy(p->members[p->n], id.p, KAP_UUID_LEN);
    p->members[p->n++][KAP_UUID_LEN] = '\0';
}

void kap_placement_set(struct kap_placement *p, const struct kap_placement_member *members, size_t n, size_t redundancy)
{
    p->n = 0;
    p->redundancy = redundancy;
    for (size_t i = 0; i < n; i++)
        if (members[i].is_alive && !members[i].is_leaving)
            add_member(p, members[i].id);
    if (p->n > 0)
        return;
    for (size_t i = 0; i < n; i++)
        if (members[i].is_alive)
            add_member(p, members[i].id);
}

size_t kap_placement_count_replicas(const struct kap_placement *p)
{
    return p->redundancy == 0 ? p->n : KAP_MIN(p->redundancy, p->n);
}

/* Fills `ret` with strings that point to the member IDs in `p`. */
static void borrow_ids(const struct kap_placement *p, struct kap_str ret[static KAP_MEMBERS_MAX])
{
    for (size_t i = 0; i < p->n; i++)
        ret[i] = kap_strn(p->members[i], KAP_UUID_LEN);
}

size_t kap_placement_rank(const struct kap_placement *p, struct kap_str task, uint32_t ret[static KAP_MEMBERS_MAX])
{
    struct kap_str ids[KAP_MEMBERS_MAX];
    borrow_ids(p, ids);
    return kap_rendezvous_rank(task, ids, p->n, 0, ret);
}

bool kap_placement_is_replica(const struct kap_placement *p, struct kap_str task, struct kap_str member)
{
    struct kap_str ids[KAP_MEMBERS_MAX];
    borrow_ids(p, ids);
    size_t self = 0;
    while (self < p->n && !kap_str_eq(ids[self], member))
        self++;
    return self < p->n && kap_rendezvous_is_selected(task, ids, p->n, p->redundancy, self);
}

size_t kap_placement_list_keepers(const struct kap_placement *p, struct kap_str task,
                                  uint32_t ret[static KAP_MEMBERS_MAX])
{
    const size_t nreplicas = kap_placement_count_replicas(p);
    const size_t n = KAP_MIN(kap_placement_rank(p, task, ret), KAP_MAX(nreplicas + 1, (size_t)KAP_CHECKPOINT_MEMBERS));
    memmove(ret, ret + nreplicas, (n - nreplicas) * sizeof *ret);
    return n - nreplicas;
}

const char *kap_placement_first_replica(const struct kap_placement *p, struct kap_str task)
{
    uint32_t order[KAP_MEMBERS_MAX];
    return kap_placement_rank(p, task, order) > 0 ? p->members[order[0]] : NULL;
}
