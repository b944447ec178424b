/* Adds to a backup the part of the alert history that reports need, and restores it. That is the changes of alerts, the
 * acknowledgements and the deliveries of all members, but not the texts of notifications.
 *
 * Threads: both functions block on the disk. */
#ifndef KAP_SERVER_BACKUP_HISTORY_H
#define KAP_SERVER_BACKUP_HISTORY_H

#include "server/backup/backup.h"

struct kap_history;

/* Adds the history to the backup at `path`. */
enum kap_status kap_backup_add_history(const char *path, struct kap_history *history, struct kap_error *err);
/* Moves the history from the backup at `path` into that of the starting server. Entries that it has already are
 * skipped, whichever member has made the backup. A failure is only logged, as alerting does not need the history. */
void kap_backup_restore_history(const char *path, const struct kap_backup_restore_options *r);

#endif
