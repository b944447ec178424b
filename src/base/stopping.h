/* A stop of the server waits for other programs only for a limited time (server/daemon_stop.c). When that time is over,
 * this flag is set, and stays set. Every wait for an endpoint, a member or a function looks at it at least once a second,
 * and then fails. Threads: all. */
#ifndef KAP_BASE_STOPPING_H
#define KAP_BASE_STOPPING_H

#include <stdatomic.h>
#include <stdbool.h>

extern _Atomic bool kap_stop_overdue;

static inline bool kap_stop_is_overdue(void)
{
    return atomic_load(&kap_stop_overdue);
}

#endif
