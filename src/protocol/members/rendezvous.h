/* Rendezvous hashing (Thaler and Ravishankar, 1998): each member has a score for each key, and a key belongs to the
 * members with the highest scores. All members that know the same list compute the same result. Adding or removing a
 * member moves only its own keys. placement.h uses it to select the members that run a task.
 *
 * Members are given by their IDs. All functions are pure, and so thread-safe. */
#ifndef KAP_PROTOCOL_MEMBERS_RENDEZVOUS_H
#define KAP_PROTOCOL_MEMBERS_RENDEZVOUS_H

#include "base/text/str.h"

/* Returns the score of a member for a key. It depends on nothing else, so the order of two members does not depend on
 * which other members are known. */
uint64_t kap_rendezvous_score(struct kap_str key, struct kap_str member);
/* Returns true if member `a` ranks before `b` for this key. Equal scores are ordered by the bytes of the IDs. */
bool kap_rendezvous_ranks_before(struct kap_str key, struct kap_str a, struct kap_str b);

/* Writes the indices of the members with the highest scores to `ret`, the highest first. Returns their number, which is
 * min(n, redundancy), or `n` if `redundancy` is 0. `ret` must have space for `n` indices. */
size_t kap_rendezvous_rank(struct kap_str key, const struct kap_str *members, size_t n, size_t redundancy,
                           uint32_t *ret);
/* Returns true if kap_rendezvous_rank() would select `members[self]`. This is cheaper than ranking. */
bool kap_rendezvous_is_selected(struct kap_str key, const struct kap_str *members, size_t n, size_t redundancy,
                                size_t self);

#endif
