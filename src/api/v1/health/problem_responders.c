/* Ends the problems about unknown responders that have been defined since (problem_checks.h). Opsgenie's routes raise
 * these problems, which would otherwise last for a day. */
#include "api/v1/health/problem_checks.h"

#include "api/v1/senders.h"

/* Each lookup compares all names, and a faulty sender can invent thousands of responders. */
enum { CHECKED_MAX = 100 };

void kap_problems_check_responders(const struct kap_api *api)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_problem_list all = kap_problems_list(arena);
    for (size_t i = 0, nchecked = 0; i < all.n && nchecked < CHECKED_MAX; i++) {
        if (all.v[i].kind != KAP_PROBLEM_RESPONDER_UNKNOWN)
            continue;
        const struct kap_recipient to = kap_api_find_recipient(api, all.v[i].subject, arena);
        if (to.n && !to.ambiguity)
            kap_problem_end(KAP_PROBLEM_RESPONDER_UNKNOWN, all.v[i].subject);
        nchecked++;
    }
}
