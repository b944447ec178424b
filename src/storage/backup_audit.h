/* The audit in a backup: a table of its own, `audit`, beside the definitions. Threads: one at a time for a file. */
#ifndef KAP_STORAGE_BACKUP_AUDIT_H
#define KAP_STORAGE_BACKUP_AUDIT_H

#include "storage/journal.h"

/* Adds the table to a copy of the definitions. */
enum kap_status kap_backup_audit_write(const char *path, struct kap_journal *audit, struct kap_error *err);
/* Adds the records that the journal lacks, and drops the table. A backup of an earlier version has none. */
enum kap_status kap_backup_audit_restore(const char *path, struct kap_journal *audit, struct kap_error *err);

#endif
