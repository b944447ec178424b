/* A roster says who is on call according to a calendar. It is built from the calendar's entries, one for each
 * repetition of an event. The people whom an entry names are looked up in a "directory", which maps names and mail
 * addresses to people (directory.h). Where entries overlap, only those with the highest priority count.
 *
 * A roster owns its contents, and is read-only once built. */
#ifndef KAP_ONCALL_ROSTER_H
#define KAP_ONCALL_ROSTER_H

#include "oncall/directory.h"

/* The subjects of problems, with the most important kind first. */
enum kap_roster_problem_kind {
    /* Somebody who should be on call is probably left out. */
    KAP_ROSTER_MISTAKE,
    /* An entry is probably no shift. */
    KAP_ROSTER_OTHER_ENTRY,
    /* An entry is an absence or is cancelled. */
    KAP_ROSTER_ABSENCE,
    KAP_ROSTER_PROBLEM_KINDS,
};

struct kap_roster {
    struct kap_arena *arena;
    /* The duties, each of which is one person with a range of time. They are sorted by time, and any two have the same
     * range or do not overlap, as kap_schedule_at() requires. */
    struct kap_duty *v;
    size_t n, cap;
    /* All people whom the calendar names, each once. */
    struct kap_people people;
    /* The messages for the user, such as that an entry names an unknown person. */
    struct kap_roster_problem {
        struct kap_str text;
        /* The end of the last entry that has this problem. */
        int64_t until_ns;
        enum kap_roster_problem_kind kind;
    } * problems;
    size_t nproblems;
};

/* Builds a roster, which the caller frees. It keeps no pointers into the calendar or the directory. */
struct kap_roster *kap_roster_new(const struct kap_calendar *calendar, const struct kap_directory *directory);
void kap_roster_free(struct kap_roster *r); /* Accepts NULL. */

#endif
