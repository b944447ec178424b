/* Alerts that are open in a backup: a table of their own, `open_alert`, beside the definitions. A server that is started on the
 * backup takes them into alert.db. Threads: one at a time for a file. */
#ifndef KAP_STORAGE_BACKUP_ALERTS_H
#define KAP_STORAGE_BACKUP_ALERTS_H

#include "base/error.h"
#include "base/str.h"

#include <stdbool.h>

struct kap_backup_alerts;

/* Adds the table to a copy of the definitions, an empty one in place of one that is there. */
enum kap_status kap_backup_alerts_begin(const char *path, struct kap_backup_alerts **ret, struct kap_error *err);
void kap_backup_alerts_add(struct kap_backup_alerts *b, struct kap_str topic, struct kap_str id, struct kap_str state);
/* Frees it. KAP_EIO: the table could not be written as a whole, and is not there. */
enum kap_status kap_backup_alerts_end(struct kap_backup_alerts *b, struct kap_error *err);

/* Calls fn for each open alert of catalog.db; a backup of an earlier version has none. What it gets is borrowed for the call. */
enum kap_status kap_backup_alerts_read(const char *data_dir,
                                       void (*fn)(void *ctx, struct kap_str topic, struct kap_str id,
                                                  struct kap_str state),
                                       void *ctx, struct kap_error *err);
/* After they were restored: in a later backup they would be outdated. */
void kap_backup_alerts_drop(const char *data_dir);

#endif
