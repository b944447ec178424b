/* Implements base/threads/wakeups.h with a short list for each thread. */
#include "base/threads/wakeups.h"

#include <assert.h>
#include <stddef.h>

enum { MOST_CALLS = 4 };

static _Thread_local struct {
    bool is_open;
    size_t n;
    struct wakeup {
        void (*wake)(void *ctx);
        void *ctx;
    } calls[MOST_CALLS];
} burst;

void kap_wakeups_hold(void)
{
    assert(!burst.is_open);
    burst.is_open = true;
}

void kap_wakeups_release(void)
{
    burst.is_open = false;
    for (size_t i = 0; i < burst.n; i++)
        burst.calls[i].wake(burst.calls[i].ctx);
    burst.n = 0;
}

bool kap_wakeups_defer(void (*wake)(void *ctx), void *ctx)
{
    if (!burst.is_open)
        return false;
    for (size_t i = 0; i < burst.n; i++)
        if (burst.calls[i].wake == wake && burst.calls[i].ctx == ctx)
            return true;
    if (burst.n == MOST_CALLS)
        return false;
    burst.calls[burst.n++] = (struct wakeup){ wake, ctx };
    return true;
}
