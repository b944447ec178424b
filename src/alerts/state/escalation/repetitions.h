/* Decides what it means when a sender posts an open-ended alert (alerts/state/events/posted_event.h) that is open
 * already.
 *
 * Some senders never close their alerts, so such a *repetition* may be the same outage or a new one. An acknowledgement
 * counts for one outage only. Once it is older than `[alert] new-outage-after`, a repetition therefore pages again. So
 * does one that comes this long after an escalation which has run out of steps.
 *
 * Threads: the leader's control loop, with the lock of the topics. */
#ifndef KAP_ALERTS_STATE_REPETITIONS_H
#define KAP_ALERTS_STATE_REPETITIONS_H

#include "alerts/state/table/table_internal.h"

/* Renews the open alert in all its topics, so that its acknowledgement ends and it is sent again. */
void kap_repetitions_begin_new_outage(struct kap_topics *ts, struct kap_active_alert *o, struct kap_effects *effects);
/* Renews the open alert if `ev`, a repetition without a higher level, counts as a new outage. */
void kap_repetitions_detect_new_outage(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev,
                                       struct kap_effects *effects);

#endif
