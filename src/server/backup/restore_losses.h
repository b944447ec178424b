/* Tells the operator which changes of definitions a restore undoes, such as the override of a shift that was entered
 * after the backup. Nothing else would show that somebody else is paged from then on.
 *
 * The main thread calls it while the data directory is locked. */
#ifndef KAP_SERVER_BACKUP_RESTORE_LOSSES_H
#define KAP_SERVER_BACKUP_RESTORE_LOSSES_H

#include "base/containers/buf.h"

/* Appends a line for each definition in the catalog at the path `present` that the backup at the path `backup` lacks,
 * or has in another version. The lines contain no secrets. A missing or damaged catalog gives none. */
void kap_restore_report_losses(const char *present, const char *backup, struct kap_buf *out);

#endif
