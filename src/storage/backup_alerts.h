/* Stores the open alerts in a backup. A backup is a copy of catalog.db, the SQLite database of the definitions, and the
 * alerts go into its extra table `open_alert`. When a server starts on a restored backup, server/backup/backup.c moves
 * them into alert.db.
 *
 * The functions block on the disk. One thread at a time may use a file. */
#ifndef KAP_STORAGE_BACKUP_ALERTS_H
#define KAP_STORAGE_BACKUP_ALERTS_H

#include "base/error.h"
#include "base/text/str.h"

#include <stdbool.h>

struct kap_backup_alerts;

/* Starts writing alerts into the backup at `path`. An existing table is replaced by an empty one. */
enum kap_status kap_backup_alerts_begin(const char *path, struct kap_backup_alerts **ret, struct kap_error *err);
/* Adds the encoded state of one alert. An error is reported by kap_backup_alerts_end(). */
void kap_backup_alerts_add(struct kap_backup_alerts *b, struct kap_str topic, struct kap_str id, struct kap_str state);
/* Commits the alerts and frees `b`. Returns KAP_EIO if any step has failed, and then none of them is written. */
enum kap_status kap_backup_alerts_end(struct kap_backup_alerts *b, struct kap_error *err);

/* Calls `fn` for each open alert in the catalog.db of `data_dir`. The arguments are valid only during the call. A
 * backup without the table, as earlier releases wrote it, has no alerts. */
enum kap_status kap_backup_alerts_read(const char *data_dir,
                                       void (*fn)(void *ctx, struct kap_str topic, struct kap_str id,
                                                  struct kap_str state),
                                       void *ctx, struct kap_error *err);
/* Deletes the table from catalog.db after its alerts have been restored. They would otherwise appear, outdated, in a
 * later backup. */
void kap_backup_alerts_drop(const char *data_dir);

#endif
