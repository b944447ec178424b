/* Implements the detection of a stalled disk (stall.h) with a table of the running calls. */
#include "storage/stall.h"

#include <stdatomic.h>

/* Further calls are not watched. If the table is full because calls hang, those show the stall. */
enum { CALLS_MAX = 32 };

/* The number of the current tick, and for each running call that of the tick in which it began. A free slot has 0. */
static _Atomic uint64_t current_tick = 1, first_ticks[CALLS_MAX];
static _Atomic bool is_stalled;

int kap_stall_begin_call(void)
{
    for (int i = 0; i < CALLS_MAX; i++) {
        uint64_t unused = 0;
        if (atomic_compare_exchange_strong(&first_ticks[i], &unused, current_tick))
            return i;
    }
    return -1;
}

void kap_stall_end_call(const int *call)
{
    if (*call >= 0)
        first_ticks[*call] = 0;
}

void kap_stall_tick(void)
{
    const uint64_t tick = ++current_tick;
    bool found = false;
    for (int i = 0; i < CALLS_MAX; i++) {
        const uint64_t first = first_ticks[i];
        found |= first && first + KAP_STALL_TICKS < tick;
    }
    is_stalled = found;
}

bool kap_disk_is_stalled(void)
{
    return is_stalled;
}
