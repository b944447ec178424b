/* Notifies the people on call of an alert that ends before the leader has reconciled its row. That happens if one write
 * has a bad point and then a good one, as the batches of a log have. Escalations run only for open rows, so nobody on
 * call would hear of such an alert.
 *
 * The leader therefore takes the first step just before it applies the recovery. It cannot add entries to the
 * replicated log at that moment, so the pages wait in the table until its next run.
 *
 * Threads: the driver's thread. */
#ifndef KAP_ALERTS_STATE_BRIEF_ALERTS_H
#define KAP_ALERTS_STATE_BRIEF_ALERTS_H

#include "alerts/state/table/table_internal.h"

/* Decides the pages that are due for the row, if `ev` is a recovery that would come before them. The caller holds the
 * lock of the topics, and has not applied the event yet. */
void kap_brief_alerts_decide_pages(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev,
                                   int64_t wall_ns);
/* Passes the waiting pages to the driver. The caller must not hold the lock. */
void kap_brief_alerts_send_pages(struct kap_topics *ts);
/* Frees the waiting pages. The next leader finds that they were not delivered, and sends the recoveries. */
void kap_brief_alerts_drop_pages(struct kap_topics *ts);

#endif
