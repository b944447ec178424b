/* Modified events, for services that reject the original one.
 * Ownership: borrowed from the event and the arena; they must not be referenced with kap_event_ref(). Threads: none of
 * its own. */
#ifndef KAP_ALERTS_NOTIFY_EVENT_FIXUPS_H
#define KAP_ALERTS_NOTIFY_EVENT_FIXUPS_H

#include "alerts/state/event.h"

/* Replaces a message that is empty or blank by "ID is LEVEL". */
struct kap_event kap_event_with_text(const struct kap_event *ev, struct kap_arena *arena);
/* Removes the data of its window, and long details. */
struct kap_event kap_event_without_data(const struct kap_event *ev);

#endif
