/* Converts what earlier releases have stored into rows of the alert table. The rest of the table knows only the present
 * form, and the readers of formats (packed_row.c, active_alert_codec.c and events/event.c) fill in missing fields.
 *
 * Release 0.2.0 stored only the latest event of an alert. Two things were beside it: what each contact was sent, and
 * when a posted alert expires. cluster/alerts/alerts_upgrade.c reads these at the first start, and passes them here.
 * The escalations follow at the row's first reconciliation, because the schedules are not loaded before.
 *
 * Threads: that of the table's driver. */
#ifndef KAP_ALERTS_STATE_CONVERSIONS_H
#define KAP_ALERTS_STATE_CONVERSIONS_H

#include "alerts/state/table/table.h"

struct kap_reconcile;

/* The next two functions import the level that a contact was sent, and the expiry of a posted alert. They return false
 * if there is no row that the data applies to. Call them without the lock of the topics. */
bool kap_topics_convert_contact(struct kap_topics *ts, struct kap_row_name row, struct kap_str contact,
                                enum kap_level level, int64_t wall_ns);
bool kap_topics_convert_expiry(struct kap_topics *ts, struct kap_row_name row, int64_t ends_ns);
/* Creates the escalations of a row from its imported contacts. Each continues at the last step with a notified contact.
 * The caller holds the lock. */
void kap_convert_escalations(struct kap_reconcile *v);

#endif
