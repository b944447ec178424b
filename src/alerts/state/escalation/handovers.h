/* Passes an alert to the person to whom somebody has handed it over. A handover (alerts/silences/silence.h) is no
 * answer, so it delays an escalation only for as long as a step would.
 *
 * Threads: the caller holds the lock of the topics. */
#ifndef KAP_ALERTS_STATE_HANDOVERS_H
#define KAP_ALERTS_STATE_HANDOVERS_H

#include "alerts/state/escalation/contacts.h"

/* Calls `fn` with the handover that the row has in any topic of its alert node. Returns false if there is none. */
bool kap_handover_find(struct kap_topics *ts, const struct kap_active_alert *o, int64_t wall_ns,
                       kap_silence_alert_fn fn, void *ctx);
/* Notifies the contacts of the person `id` that are due, for a handover that the leader first saw at `since_ns`. */
enum kap_reach kap_handover_notify(struct kap_reconcile *v, struct kap_str id, int64_t since_ns);

#endif
