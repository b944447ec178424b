/* Stores the alert history in a backup, and reads it from there. A backup is a copy of catalog.db, and the history goes
 * into its extra table `history`. Each row has a kind of record and a page of such records, in the form in which
 * members copy them to each other (history/record_pages.h). server/backup/history.c calls these functions.
 *
 * They block on the disk. One thread at a time may use a file. */
#ifndef KAP_STORAGE_BACKUP_HISTORY_H
#define KAP_STORAGE_BACKUP_HISTORY_H

#include "base/containers/buf.h"
#include "base/error.h"

/* Appends the next page to `page` and sets its kind, or returns false if there is none. */
typedef bool (*kap_backup_next_page_fn)(void *ctx, int *ret_kind, struct kap_buf *page);
/* Writes all pages into the backup at `path`. An existing table is replaced. */
enum kap_status kap_backup_history_write(const char *path, kap_backup_next_page_fn next, void *ctx,
                                         struct kap_error *err);
/* Calls `fn` with each page of the backup at `path`. A backup of an earlier release has none. */
enum kap_status kap_backup_history_read(const char *path, void (*fn)(void *ctx, int kind, struct kap_str page),
                                        void *ctx, struct kap_error *err);
/* Drops the table, and gives its space back. It is called once the pages are stored elsewhere. */
void kap_backup_history_drop(const char *path);

#endif
