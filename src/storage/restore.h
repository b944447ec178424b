/* Restores a backup of the definitions by putting it in the place of catalog.db. SQLite replays a write-ahead log
 * (catalog.db-wal) onto whatever file has the database's name, so the log of the old database must be removed with it.
 *
 * One thread at a time may call these functions, while the data directory is locked. */
#ifndef KAP_STORAGE_RESTORE_H
#define KAP_STORAGE_RESTORE_H

#include "base/error.h"

#include <stdbool.h>

/* A function that may read and change the checked copy of the backup, at the path `copy`, before it is put in place. If
 * it fails, nothing is restored. */
struct kap_restore_hook {
    enum kap_status (*prepare)(void *ctx, const char *copy, struct kap_error *err);
    void *ctx;
};

/* Returns the path of the catalog that the server has last used, which need not exist. That is catalog.db, or
 * catalog.db.before-restore if no server has started since a restore. The caller frees the path. */
char *kap_restore_find_present(const char *data_dir);
/* Checks the file `backup`, and then makes a copy of it the new catalog.db. The present database is kept as
 * catalog.db.before-restore, and *ret_kept says whether there was one. After a crash, either the old or the new
 * database is in place. `hook` may be NULL. */
enum kap_status kap_restore(const char *data_dir, const char *backup, const struct kap_restore_hook *hook,
                            bool *ret_kept, struct kap_error *err);
/* Completes a restore, such as one in which an operator has copied a backup over catalog.db. Call it before that file
 * is opened. If it is an unopened backup and the old write-ahead log still exists, the log is renamed to
 * catalog.db-wal.old so that it cannot undo the restore. Returns whether that was done. */
bool kap_restore_finish(const char *data_dir);
/* Returns whether the database at `path` is a backup that no server has opened yet. */
bool kap_restore_is_backup(const char *path);
/* Returns whether a backup has a catalog entry of this kind and ID that is not deleted. The file still counts as an
 * unopened backup afterwards. */
bool kap_restore_has_entry(const char *path, int kind, const char *id);
/* Deletes all entries of a kind from a backup. With `resets_watermark`, the backup's watermark is deleted too, if it
 * had such entries. The file still counts as an unopened backup afterwards. */
enum kap_status kap_restore_delete_kind(const char *path, int kind, bool resets_watermark, struct kap_error *err);

#endif
