/* The flag that cuts a slow shutdown short. When the server stops, it waits for other programs only for a limited time
 * (server/daemon_stop.c). After that time the flag is set, and it stays set.
 *
 * Every wait for a notification endpoint, another member of the cluster or a user-defined function must check the flag
 * at least once a second, and fail if it is set. Any thread may read it. */
#ifndef KAP_BASE_STOPPING_H
#define KAP_BASE_STOPPING_H

#include <stdatomic.h>
#include <stdbool.h>

extern _Atomic bool kap_stop_overdue;

/* Returns whether the shutdown has used up its time, so that the caller must stop waiting. */
static inline bool kap_stop_is_overdue(void)
{
    return atomic_load(&kap_stop_overdue);
}

#endif
