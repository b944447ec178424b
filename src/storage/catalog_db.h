/* The file catalog.db in the data directory. It stores this member's copy of the catalog, which has the definitions
 * (tasks, handlers, silences, users) and the member list. cluster/membership loads it at the start, and writes every
 * change to it.
 *
 * Changes are queued and committed by a writer thread, so any thread may make them. Functions that read or flush block
 * the caller. storage/db.h describes durability and failures. */
#ifndef KAP_STORAGE_CATALOG_DB_H
#define KAP_STORAGE_CATALOG_DB_H

#include "storage/db.h"

struct kap_catalog_db;

/* One entry of the catalog, identified by `kind` and `id`. It mirrors struct kap_catalog_entry
 * (protocol/catalog/catalog.h) without depending on it. */
struct kap_catalog_row {
    /* A value of enum kap_catalog_kind. */
    int kind;
    /* `blob` is the encoded content, and `origin` the ID of the member that wrote it. */
    struct kap_str id, blob, origin;
    /* `deleted` marks a tombstone. `foreign` marks an entry from before this member joined its cluster that not all
     * members have yet. */
    bool deleted, foreign;
    /* The entry's version, from a hybrid logical clock. */
    uint64_t stamp;
};

/* Checks the file before it is opened, and rebuilds it from its intact rows if it is damaged. `consequence` ends the
 * report to the operator, and `ret_repaired` may be NULL (storage/db_repair.h). */
enum kap_status kap_catalog_db_repair(const char *data_dir, const char *consequence, bool *ret_repaired,
                                      struct kap_error *err);
/* Opens or creates a catalog database at any path. kap_catalog_db_open() does so in the data directory. */
enum kap_status kap_catalog_db_open_file(const char *path, struct kap_catalog_db **ret, struct kap_error *err);
enum kap_status kap_catalog_db_open(const char *data_dir, struct kap_catalog_db **ret, struct kap_error *err);
/* Commits what is queued, and closes the file. Accepts NULL. */
void kap_catalog_db_close(struct kap_catalog_db *db);
/* Calls `row` for each entry, ordered by kind and ID, and returns the stored watermark. A row is valid only during the
 * call. */
enum kap_status kap_catalog_db_load(struct kap_catalog_db *db,
                                    void (*row)(void *ctx, const struct kap_catalog_row *row), void *ctx,
                                    uint64_t *ret_watermark, struct kap_error *err);

/* Stores or replaces an entry. `done` may be NULL, and is called on the writer thread after the commit. */
void kap_catalog_db_put(struct kap_catalog_db *db, const struct kap_catalog_row *row, kap_db_done_fn done, void *ctx,
                        uint64_t token);
/* Removes an entry entirely, without leaving a tombstone. */
void kap_catalog_db_forget(struct kap_catalog_db *db, int kind, struct kap_str id);
/* Stores the watermark, which is the stamp up to which tombstones have been removed. */
void kap_catalog_db_set_watermark(struct kap_catalog_db *db, uint64_t watermark);
/* Sets or reads a stored flag that says that entries were lost, and have not been received from other members yet. */
void kap_catalog_db_set_incomplete(struct kap_catalog_db *db, bool is_incomplete);
bool kap_catalog_db_is_incomplete(struct kap_catalog_db *db);
/* Set and read a named mark of this file, by which a one-time conversion knows that it has run. */
void kap_catalog_db_set_mark(struct kap_catalog_db *db, const char *name);
bool kap_catalog_db_has_mark(struct kap_catalog_db *db, const char *name);
/* Keeps a copy of an entry that another member's version has replaced or deleted, so that the user can recover it. */
void kap_catalog_db_keep_replaced(struct kap_catalog_db *db, const struct kap_catalog_row *row, int64_t wall_ns);
/* Calls `row` for each of these copies, the oldest first. */
enum kap_status kap_catalog_db_list_replaced(struct kap_catalog_db *db,
                                             void (*row)(void *ctx, const struct kap_catalog_row *row, int64_t wall_ns),
                                             void *ctx, struct kap_error *err);
/* Waits until all queued changes are committed. Returns KAP_EIO if one has failed or nothing can be written. */
enum kap_status kap_catalog_db_flush(struct kap_catalog_db *db, struct kap_error *err);
/* Writes a consistent copy of the database to a new file, as for a backup. */
enum kap_status kap_catalog_db_copy(struct kap_catalog_db *db, const char *path, struct kap_error *err);

/* Sets the origin of each entry in the backup at `path` to the IDs of the backup's members (struct kap_catalog_entry).
 * These are its entries of the kind `member_kind`. The file still counts as an unopened backup afterwards. */
enum kap_status kap_catalog_db_mark_restored(const char *path, int member_kind, struct kap_error *err);
/* Calls `row` for each entry and tombstone of a kind in the catalog or backup at `path`, which is not changed. Fails if
 * the file is missing, has lost entries, or has a damaged entry of that kind. */
enum kap_status kap_catalog_db_read_kind(const char *path, int kind,
                                         void (*row)(void *ctx, const struct kap_catalog_row *row), void *ctx,
                                         struct kap_error *err);
/* Replaces all entries of a kind in the backup at `path` by `rows`. The file still counts as an unopened backup
 * afterwards. */
enum kap_status kap_catalog_db_replace_kind(const char *path, int kind, const struct kap_catalog_row *rows, size_t n,
                                            struct kap_error *err);

#endif
