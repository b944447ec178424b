/* Who is on call by a calendar: its entries with the people whom they name, and with their priorities applied.
 * Ownership: owns its contents. Threads: read-only once made. */
#ifndef KAP_ONCALL_ROSTER_H
#define KAP_ONCALL_ROSTER_H

#include "oncall/directory.h"

struct kap_roster {
    struct kap_arena *arena;
    struct kap_duty *v; /* as kap_schedule_at() needs them */
    size_t n, cap;
    struct kap_people people; /* all who are named, each once */
    struct kap_roster_problem {
        struct kap_str text;
        int64_t until_ns; /* the end of the last entry that has it */
    } * problems;
    size_t nproblems;
};

struct kap_roster *kap_roster_new(const struct kap_calendar *calendar, const struct kap_directory *directory);
void kap_roster_free(struct kap_roster *r); /* NULL is fine */

#endif
