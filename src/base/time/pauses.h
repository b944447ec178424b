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

/* The length of a pause, which may be up to a second too low, and the time at which it ended. */
struct kap_pause {
    int64_t length_ns, resumed_ns;
};

/* Reports that the process runs. After the first call, it must be called once a second. */
void kap_pauses_note_running(void);
/* Returns the latest pause, whose fields are 0 if there has been none. */
struct kap_pause kap_pauses_get_latest(void);
/* Returns the length of the longest pause that has ended after `since_ns`, or 0 if none has. */
int64_t kap_pauses_find_longest(int64_t since_ns);

#endif
