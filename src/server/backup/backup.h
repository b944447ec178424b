/* Making and restoring backups. A backup is a copy of catalog.db, the database of definitions (tasks, handlers, users
 * and so on), to which the open alerts, the audit and the history are added. GET /storage/backup makes one while the
 * server runs. An operator restores it by putting it in place of catalog.db (storage/restore.h), and the next start
 * completes the restore. */
#ifndef KAP_SERVER_BACKUP_H
#define KAP_SERVER_BACKUP_H

#include "base/error.h"
#include "server/audit/audit.h"

#include <stdbool.h>
#include <stdint.h>

extern const struct kap_route kap_routes_backup[]; /* The route GET /storage/backup. Its context is a struct kap_api. */

/* Describes the server that may be starting on a restored backup. Everything is borrowed. */
struct kap_backup_restore_options {
    const char *data_dir, *server_id;
    bool restores_alerts; /* Open alerts are restored too. This is the value of [alert] persist-topics. */
    const struct kap_config *config;
};
/* Completes a restore if catalog.db is a backup that no server has opened yet, and does nothing otherwise. Called on
 * the main thread before the databases are opened.
 *
 * Copies the backup's open alerts to alert.db, except those that have changed or ended there since, and restores its
 * audit and history. Deletes the backup's members and gossip keys, in whose place kap_cluster_recover() puts the
 * present ones. */
enum kap_status kap_backup_finish_restore(const struct kap_backup_restore_options *r, struct kap_error *err);
/* Returns whether the backup at this path is of the server with this data directory and ID, or of its cluster. */
bool kap_backup_is_own(const char *backup, const char *data_dir, const char *server_id);

#endif
