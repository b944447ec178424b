/* A clock for the age of data on disk. It counts from 1970, as the wall clock does, but continues evenly when that
 * is set: a jump does not make data older. A file keeps it across restarts:
 *
 *   FOLDER/clock   one line: "1", the boot ID of the system, its monotonic clock, this clock and the wall clock at one
 *                  moment, in ns
 *
 * While the system runs, the monotonic clock shows how long the server was down; after a restart of the system the
 * wall clock does. Without the file this clock starts with the wall clock.
 * Ownership: a value without parts. Threads: one keeps the clock of a folder at a time; the other functions from
 * any. */
#ifndef KAP_BASE_STEADY_CLOCK_H
#define KAP_BASE_STEADY_CLOCK_H

#include "base/clock.h"

#include <stdbool.h>

enum { KAP_BOOT_ID = 37 };

struct kap_steady {
    const struct kap_clock *system;
    int64_t ahead_ns; /* of the monotonic clock */
    char boot[KAP_BOOT_ID];
};

struct kap_steady kap_steady_open(const char *folder, const struct kap_clock *system); /* NULL: there is no folder */
/* Notes the present moment in the folder; false: it could not be written, and the last note stays. */
bool kap_steady_save(const struct kap_steady *s, const char *folder);
int64_t kap_steady_now(const struct kap_steady *s);
/* That date, as the wall clock counts at present. */
int64_t kap_steady_wall(const struct kap_steady *s, int64_t date_ns);

/* The age limit of records that are dated by the wall clock. A clock that is ahead, at the start or after a step, is believed only when
 * it has stayed so for a day, or for the age if that is shorter. Until then the time continues evenly. Threads: one at a time. */
struct kap_retention {
    const struct kap_clock *system;
    int64_t age_ns;
    int64_t ahead_ns, trusted_at_ns; /* of the monotonic clock; when the wall clock was not further ahead */
    bool is_from_record;
};

struct kap_retention kap_retention_begin(const struct kap_clock *system, int64_t age_ns); /* age 0: any */
/* Next, for the stored records. The time continues from the newest one that the present clock cannot have dated. */
void kap_retention_note_record(struct kap_retention *r, int64_t time_ns);
int64_t kap_retention_find_limit(struct kap_retention *r); /* Records before this time may be deleted. */

#endif
