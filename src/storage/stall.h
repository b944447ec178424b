/* Detects a stalled disk: one whose calls neither succeed nor fail, as with a detached volume or a lost NFS server. The
 * stores mark their calls to the disk of the data directory. While one of them has been running for ten seconds, the
 * server treats the disk as if it were full, and so stops waiting for it.
 *
 * The state belongs to the process. Any thread may call these functions, and they take no lock. */
#ifndef KAP_STORAGE_STALL_H
#define KAP_STORAGE_STALL_H

#include "base/time/duration.h"

#include <stdbool.h>

/* Interval of kap_stall_tick(), and at which a thread that waits for a store should check for a stall. */
#define KAP_STALL_TICK_NS (500 * KAP_MS)
enum { KAP_STALL_TICKS = 20 }; /* A call that lasts for more ticks has stalled. */

/* Marks the rest of the enclosing block as one call to the disk. */
#define KAP_WATCH_DISK_CALL() \
    __attribute__((cleanup(kap_stall_end_call), unused)) const int disk_call = kap_stall_begin_call()
/* The two halves of KAP_WATCH_DISK_CALL(). The result of the first identifies the call. */
int kap_stall_begin_call(void);
void kap_stall_end_call(const int *call);

/* Checks the running calls. The monitor of the disk (disk.h) does this regularly. Time is counted in these ticks and
 * not by a clock, so that a process which was suspended during a call does not blame the disk. */
void kap_stall_tick(void);
/* Returns whether a call had stalled at the latest tick. */
bool kap_disk_is_stalled(void);

#endif
