/* A pool of freed alert events for reuse, which only event.c uses. Events are freed on other threads than they are
 * allocated on, and that is slow with malloc(). An event lives in its own arena, so the pool takes and returns the two
 * together. Any thread may call these functions. */
#ifndef KAP_ALERTS_STATE_EVENT_POOL_H
#define KAP_ALERTS_STATE_EVENT_POOL_H

#include "alerts/state/events/event.h"

/* Returns an empty arena for a new event, which the caller owns. It is a reused one if possible. */
struct kap_arena *event_pool_get(void);
/* Returns an event that has no references left to the pool, or frees it if it cannot be reused. */
void event_pool_put(struct kap_event *ev);

#endif
