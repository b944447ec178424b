/* A pool of freed events for reuse. Events are freed on other threads than they are allocated on, which is slow with
 * malloc(). Ownership: an event is taken and returned together with its arena. Threads: all. */
#ifndef KAP_ALERTS_STATE_EVENT_POOL_H
#define KAP_ALERTS_STATE_EVENT_POOL_H

#include "alerts/state/event.h"

/* An arena for a new event, possibly a reused one; owned. */
struct kap_arena *event_pool_get(void);
/* Returns an event without references to the pool. */
void event_pool_put(struct kap_event *ev);

#endif
