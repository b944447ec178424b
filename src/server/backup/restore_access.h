/* The work of `kapacitord restore`. It puts a backup in the place of catalog.db (storage/restore.h), keeps the present
 * access if the folder has users or tokens, and reports how the access changes. *Access* means the users, tokens,
 * logins and keys of action links.
 *
 * The main thread calls it while the data directory is locked. */
#ifndef KAP_SERVER_BACKUP_RESTORE_ACCESS_H
#define KAP_SERVER_BACKUP_RESTORE_ACCESS_H

#include "base/containers/buf.h"
#include "base/error.h"

#include <stdbool.h>

/* Describes a restore, and receives its results. */
struct kap_restore_run {
    /* The path of the backup. */
    const char *backup;
    /* The data directory had definitions, which are now in catalog.db.before-restore. */
    bool has_kept_catalog;
    /* Lines for the operator about the folder, the access and the definitions. The caller frees the buffer. */
    struct kap_buf report;
};

/* Restores the backup into `data_dir`. `server_id` is the ID of the server that it belongs to. */
enum kap_status kap_backup_restore(const char *data_dir, const char *server_id, struct kap_restore_run *run,
                                   struct kap_error *err);

#endif
