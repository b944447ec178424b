/* Backups: a copy of the definitions, and of the alerts that are open. */
#ifndef KAP_SERVER_BACKUP_H
#define KAP_SERVER_BACKUP_H

#include "base/error.h"
#include "server/audit/audit.h"

#include <stdbool.h>
#include <stdint.h>

extern const struct kap_route kap_routes_backup[]; /* their context is a struct kap_api */

struct kap_backup_restore_options {
    const char *data_dir, *server_id;
    bool restores_alerts; /* [alert] persist-topics */
    const struct kap_config *config;
};
/* Before the stores are opened: if catalog.db is a backup that no server has opened yet, its open alerts are copied
 * to alert.db, except those that have changed or ended there. A server that was alone, on another machine, does not become
 * a member beside this one. */
enum kap_status kap_backup_finish_restore(const struct kap_backup_restore_options *r, struct kap_error *err);

#endif
