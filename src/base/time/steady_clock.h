/* Two ways to measure the age of data on disk, so that a jump of the wall clock does not make the data expire early:
 * the steady clock, and struct kap_retention for records that carry wall-clock times.
 *
 * The steady clock counts nanoseconds from 1970 like the wall clock, but continues evenly when the wall clock is set. A
 * file preserves it across restarts. FOLDER/clock has one line with the format version "1", the system's boot ID, and
 * simultaneous readings in nanoseconds of the monotonic clock, the steady clock and the wall clock.
 *
 * If the system has not rebooted since the file was written, the monotonic clock shows how long the server was down.
 * After a reboot the wall clock has to show it. Without the file, the steady clock starts at the wall clock's time.
 *
 * Any thread may read a steady clock, but only one at a time may save it to a given folder. */
#ifndef KAP_BASE_STEADY_CLOCK_H
#define KAP_BASE_STEADY_CLOCK_H

#include "base/time/clock.h"

#include <stdbool.h>

/* Size of the kernel's boot ID, including the terminating NUL. */
enum { KAP_BOOT_ID = 37 };

/* A steady clock. It owns no memory, and may be copied. */
struct kap_steady {
    const struct kap_clock *system;
    /* The steady time minus the monotonic time. */
    int64_t ahead_ns;
    /* The current boot ID, or "-" if it is unknown. */
    char boot[KAP_BOOT_ID];
};

/* Returns a steady clock that continues from the file in `folder`. `system` supplies the wall clock and the monotonic
 * clock, and must outlive the result. If `folder` is NULL, the clock starts at the wall clock's time. */
struct kap_steady kap_steady_open(const char *folder, const struct kap_clock *system);
/* Saves the current readings to the file in `folder`. Returns false if the file cannot be written, in which case the
 * old one remains. */
bool kap_steady_save(const struct kap_steady *s, const char *folder);
/* Returns the current steady time, in nanoseconds since 1970. */
int64_t kap_steady_now(const struct kap_steady *s);
/* Converts the steady time `date_ns` to a time of the wall clock, as that is currently set. */
int64_t kap_steady_wall(const struct kap_steady *s, int64_t date_ns);

/* Computes the age limit for records that carry wall-clock times. A wall clock that is ahead, at startup or after a
 * jump, is only trusted once it has stayed ahead for a day, or for `age_ns` if that is shorter. Until then the trusted
 * time continues evenly. Only one thread at a time may use the struct. */
struct kap_retention {
    const struct kap_clock *system;
    /* How long records are kept, or 0 to keep them forever. */
    int64_t age_ns;
    /* The trusted time minus the monotonic time, and the monotonic time at which the wall clock was last trusted. */
    int64_t ahead_ns, trusted_at_ns;
    /* kap_retention_note_record() has derived `ahead_ns` from a stored record. */
    bool is_from_record;
};

/* Returns the state for keeping records for `age_ns`. An age of 0 keeps them forever. */
struct kap_retention kap_retention_begin(const struct kap_clock *system, int64_t age_ns);
/* Call this after kap_retention_begin() with the time of each stored record, so that a wall clock that is ahead at
 * startup is not trusted at once. The trusted time then continues from the newest record that is at least a day old (or
 * `age_ns`, if that is shorter) by the wall clock. Newer records are ignored, because the wrong clock may have stamped
 * them. */
void kap_retention_note_record(struct kap_retention *r, int64_t time_ns);
/* Returns the time before which records may be deleted, or INT64_MIN if they are kept forever. */
int64_t kap_retention_find_limit(struct kap_retention *r);

#endif
