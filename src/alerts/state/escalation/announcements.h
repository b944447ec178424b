/* Tells the handlers with the setting `acknowledgements` who has acknowledged an alert that they were sent. Such a
 * message is an *announcement* (announcement_event.h). Alerts that are acknowledged together share one for each channel
 * or thread.
 *
 * Threads: the leader's control loop, with the lock of the topics. */
#ifndef KAP_ALERTS_STATE_ANNOUNCEMENTS_H
#define KAP_ALERTS_STATE_ANNOUNCEMENTS_H

#include "alerts/state/table/table_internal.h"

/* Queues the announcements that are due for the row. */
void kap_announcements_reconcile(struct kap_reconcile *v);

#endif
