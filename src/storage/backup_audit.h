/* Stores the audit log in a backup, and restores it. A backup is a copy of catalog.db, the SQLite database of the
 * definitions, and the records of the audit journal go into its extra table `audit`. server/backup/backup.c calls these
 * functions.
 *
 * They block on the disk. One thread at a time may use a file. */
#ifndef KAP_STORAGE_BACKUP_AUDIT_H
#define KAP_STORAGE_BACKUP_AUDIT_H

#include "storage/journal.h"

/* Writes the journal's records that have not expired into the backup at `path`. An existing table is replaced. */
enum kap_status kap_backup_audit_write(const char *path, struct kap_journal *audit, struct kap_error *err);
/* Adds those records of the backup at `path` that the journal lacks, and then drops the table. A backup without the
 * table, as earlier releases wrote it, has no records. */
enum kap_status kap_backup_audit_restore(const char *path, struct kap_journal *audit, struct kap_error *err);

#endif
