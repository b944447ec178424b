/* Putting a backup of the definitions in the place of catalog.db. What SQLite keeps beside a database is replayed over
 * whatever file has its name, so it has to go with the old one. Threads: one at a time, with the data folder locked. */
#ifndef KAP_STORAGE_RESTORE_H
#define KAP_STORAGE_RESTORE_H

#include "base/error.h"

#include <stdbool.h>

/* Checks the backup before anything changes. What was there is kept as catalog.db.before-restore; *ret_kept: there was
 * something. A crash leaves the one or the other in place. */
enum kap_status kap_restore(const char *data_dir, const char *backup, bool *ret_kept, struct kap_error *err);
/* Before catalog.db is opened: was it replaced by an operator, and would the log of the old one undo that? Then the
 * log is renamed to catalog.db-wal.old. */
bool kap_restore_finish(const char *data_dir);
/* Whether a database is a backup that no server has opened yet. */
bool kap_restore_is_backup(const char *path);
/* Whether a backup has this entry. The file stays a backup. */
bool kap_restore_has_entry(const char *path, int kind, const char *id);

#endif
