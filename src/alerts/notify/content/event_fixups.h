/* Modified copies of an alert event, for handlers whose service would reject the original because it is blank or too
 * large.
 *
 * Ownership: the copies are shallow. They borrow from the event and the arena, and must not be passed to
 * kap_event_ref(). Threads: thread-safe. */
#ifndef KAP_ALERTS_NOTIFY_EVENT_FIXUPS_H
#define KAP_ALERTS_NOTIFY_EVENT_FIXUPS_H

#include "alerts/state/events/event.h"

/* Returns a copy in which an empty or blank message is replaced by "ID is LEVEL". */
struct kap_event kap_event_with_text(const struct kap_event *ev, struct kap_arena *arena);
/* Returns a copy without the series data that caused the event, and without its details if they are long. */
struct kap_event kap_event_without_data(const struct kap_event *ev);

#endif
