/* Detects pauses of this process, as by SIGSTOP, a frozen container or a snapshot of its virtual machine. During a
 * pause the server does not listen, so its clients time out and its hosts seem silent.
 *
 * The watchdog reports once a second that the process runs, and so does each reader. A longer gap is a pause. Whichever
 * thread runs first after it records it, so no reader misses a pause that has just ended. A process without a watchdog
 * has no pauses. All times are those of the system's monotonic clock.
 *
 * Threads: any. */
#ifndef KAP_BASE_PAUSES_H
#define KAP_BASE_PAUSES_H

#include <stdint.h>

/* The pauses so far. All fields are 0 until the first one. A length may be up to a second too low. */
struct kap_pauses {
    /* The sum of their lengths. */
    int64_t total_ns;
    /* The length of the latest pause, and the time at which it ended. */
    int64_t latest_ns, resumed_ns;
};

/* Reports that the process runs. After the first call, it must be called once a second. */
void kap_pauses_note_running(void);
/* Returns the pauses up to now. */
struct kap_pauses kap_pauses_read(void);

#endif
