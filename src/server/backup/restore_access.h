/* The work of `kapacitord restore`. It puts a backup in the place of catalog.db (storage/restore.h), and either reports
 * how that changes the access to the server, or keeps the present access. *Access* means the users, tokens, logins and
 * keys of action links.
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
    bool keeps_access;
    /* The data directory had definitions, which are now in catalog.db.before-restore. */
    bool has_kept_catalog;
    /* Lines for the operator about the folder and the access. The caller frees the buffer. */
    struct kap_buf report;
};

/* Restores the backup into `data_dir`. With `keeps_access`, it fails and changes nothing if the present catalog is
 * missing or damaged. */
enum kap_status kap_backup_restore(const char *data_dir, struct kap_restore_run *run, struct kap_error *err);

#endif
