/* The levels of an alert that were sent to a service. For services where each level is a separate alert, which must
 * be ended. Kept in memory, for a bounded number of alerts. After a restart, or when another member may have sent
 * events in between, the answer is all levels.
 * Threads: all. */
#ifndef KAP_ALERTS_HANDLERS_SENT_LEVELS_H
#define KAP_ALERTS_HANDLERS_SENT_LEVELS_H

#include "alerts/state/event.h"

#define KAP_LEVEL_BIT(level) (1u << (level))

/* Notes that the event is being sent. `alert` is the hash of what identifies the alert at the service. Returns the bits of the other
 * levels that it may have since the alert opened, without OK. */
unsigned kap_sent_levels(uint64_t alert, const struct kap_event *ev, bool has_peers);

#endif
