/* Connects the rows of the alert table with alert.db, which stores only the new times of a repeated post. */
#ifndef KAP_CLUSTER_ALERTS_STORED_ROWS_H
#define KAP_CLUSTER_ALERTS_STORED_ROWS_H

#include "storage/alert_db.h"

/* Stores or replaces a packed row. `stamp` is the index of the log entry that has last changed it. */
void kap_stored_rows_put(struct kap_alert_db *db, struct kap_str topic, struct kap_str id, uint64_t stamp,
                         struct kap_str packed);
/* The callback `apply_update` of struct kap_alert_db_loader. */
bool kap_stored_rows_apply_update(struct kap_str state, struct kap_str update, struct kap_buf *out);

#endif
