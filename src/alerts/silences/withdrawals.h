/* Remembers when the acknowledgement or the handover of an alert was last withdrawn. That leaves no silence behind, but
 * a request that has waited since before then must not overrule it. The registry (silences.h) itself notes each such
 * silence that it removes or replaces, whichever member has made the change.
 *
 * The times are those of the system's monotonic clock, and are kept only in memory. Alerts with the same hash share a
 * time, so a result may be too late, but never too early.
 *
 * Threads: thread-safe. */
#ifndef KAP_ALERTS_SILENCES_WITHDRAWALS_H
#define KAP_ALERTS_SILENCES_WITHDRAWALS_H

#include "alerts/silences/silences.h"

/* Notes a withdrawal, unless a later one is known. */
void kap_silences_note_withdrawal(struct kap_silences *ss, struct kap_str topic, struct kap_str event, int64_t time_ns);
/* Returns the time of the alert's latest withdrawal, or 0 if there has been none. */
int64_t kap_silences_find_withdrawal(struct kap_silences *ss, struct kap_str topic, struct kap_str event);

#endif
