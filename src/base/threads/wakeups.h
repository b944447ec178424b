/* Lets a thread that processes a burst of work wake other threads once at its end, instead of once for each item. The
 * thread marks the burst, and code further down defers its wake-ups. All state belongs to the calling thread. */
#ifndef KAP_BASE_WAKEUPS_H
#define KAP_BASE_WAKEUPS_H

#include <stdbool.h>

/* Begins a burst. Until its end, the thread must not wait for work whose wake-up it may have deferred. */
void kap_wakeups_hold(void);
/* Ends the burst, if there is one, and makes the deferred calls. The caller holds no lock. */
void kap_wakeups_release(void);
/* Arranges for one call of wake(ctx) at the end of the burst, however often it is requested. Returns false outside a
 * burst, or if too many different calls are waiting. The caller then has to wake the other thread itself. */
bool kap_wakeups_defer(void (*wake)(void *ctx), void *ctx);

#endif
