/* Implements the restoring of catalog.db from a backup (storage/restore.h). The backup is copied beside the database,
 * checked, and then renamed over it. */
#include "storage/restore.h"

#include "base/memory/mem.h"
#include "base/system/files.h"

#include <errno.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static enum kap_status fail_errno(struct kap_error *err, const char *what, const char *path)
{
    return kap_fail(err, KAP_EIO, "cannot %s %s: %s", what, path, strerror(errno));
}

/* Runs a query, and stores the first column of its first row in `ret`. That is empty if there is no row or the query
 * fails. */
static void query_text(sqlite3 *db, const char *sql, char *ret, size_t size)
{
    sqlite3_stmt *st = NULL;
    ret[0] = '\0';
    if (sqlite3_prepare_v2(db, sql, -1, &st, NULL) == SQLITE_OK && sqlite3_step(st) == SQLITE_ROW &&
        sqlite3_column_text(st, 0))
        snprintf(ret, size, "%s", (const char *)sqlite3_column_text(st, 0));
    sqlite3_finalize(st);
}

/* Checks that the file at `path` is an intact database with a catalog. `name` stands for it in error messages. */
static enum kap_status check_backup(const char *path, const char *name, struct kap_error *err)
{
    sqlite3 *db = NULL;
    char check_result[256] = "", entries[32] = "";
    if (sqlite3_open_v2(path, &db, SQLITE_OPEN_READONLY, NULL) == SQLITE_OK) {
        query_text(db, "PRAGMA quick_check(1)", check_result, sizeof check_result);
        query_text(db, "SELECT count(*) FROM entry", entries, sizeof entries);
    }
    sqlite3_close(db);
    if (strcmp(check_result, "ok") != 0)
        return kap_fail(err, KAP_EINVAL, "%s is damaged, or no backup%s%s", name, check_result[0] ? ": " : "",
                        check_result);
    return entries[0] ? KAP_OK : kap_fail(err, KAP_EINVAL, "%s is no backup of definitions", name);
}

/* Returns whether `catalog` comes from a restore after which no server has started. */
static bool is_unused_restore(const char *catalog)
{
    KAP_AUTO_FREE char *kept = kap_asprintf("%s.before-restore", catalog), *log = kap_asprintf("%s-wal", catalog);
    return kap_restore_is_backup(catalog) && access(kept, F_OK) == 0 && access(log, F_OK) != 0;
}

char *kap_restore_find_present(const char *data_dir)
{
    KAP_AUTO_FREE char *catalog = kap_asprintf("%s/catalog.db", data_dir);
    return kap_asprintf("%s%s", catalog, is_unused_restore(catalog) ? ".before-restore" : "");
}

/* Gives the old database and its write-ahead log a second name with hard links. The original names stay until the new
 * database is in place. */
static enum kap_status link_old_database(const char *catalog, bool *ret_kept, struct kap_error *err)
{
    static const char *const suffixes[] = { "", "-wal" };
    for (size_t i = 0; i < KAP_COUNT(suffixes); i++) {
        KAP_AUTO_FREE char *from = kap_asprintf("%s%s", catalog, suffixes[i]);
        KAP_AUTO_FREE char *to = kap_asprintf("%s.before-restore%s", catalog, suffixes[i]);
        (void)unlink(to);
        const bool is_kept = link(from, to) == 0;
        if (!is_kept && errno != ENOENT)
            return fail_errno(err, "keep", from);
        *ret_kept = *ret_kept || is_kept;
    }
    return KAP_OK;
}

enum kap_status kap_restore(const char *data_dir, const char *backup, const struct kap_restore_hook *hook,
                            bool *ret_kept, struct kap_error *err)
{
    KAP_AUTO_FREE char *catalog = kap_asprintf("%s/catalog.db", data_dir),
                       *new_path = kap_asprintf("%s.restored", catalog);
    *ret_kept = is_unused_restore(catalog); /* A second attempt must not replace what the first one has kept. */
    enum kap_status st = kap_file_copy(backup, new_path, err);
    if (st == KAP_OK)
        st = check_backup(new_path, backup, err);
    if (st == KAP_OK && hook)
        st = hook->prepare(hook->ctx, new_path, err);
    if (st == KAP_OK && !*ret_kept)
        st = link_old_database(catalog, ret_kept, err);
    if (st == KAP_OK && rename(new_path, catalog) != 0)
        st = fail_errno(err, "replace", catalog);
    if (st != KAP_OK) {
        (void)unlink(new_path);
        return st;
    }
    KAP_AUTO_FREE char *log = kap_asprintf("%s-wal", catalog), *index = kap_asprintf("%s-shm", catalog);
    (void)unlink(log);
    (void)unlink(index);
    return kap_folder_sync(data_dir, err);
}

bool kap_restore_is_backup(const char *path)
{
    /* Byte 18 of the SQLite header says whether the database uses a write-ahead log. One that a server has opened
     * always does, and a backup never does. */
    enum { WRITE_VERSION = 18, WITHOUT_LOG = 1 };
    char head[WRITE_VERSION + 1] = { 0 };
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const bool has_header = fd >= 0 && read(fd, head, sizeof head) == (ssize_t)sizeof head;
    if (fd >= 0)
        close(fd);
    return has_header && memcmp(head, "SQLite format 3", 16) == 0 && head[WRITE_VERSION] == WITHOUT_LOG;
}

bool kap_restore_has_entry(const char *path, int kind, const char *id)
{
    sqlite3 *db = NULL;
    char sql[256], found[2] = "";
    sqlite3_snprintf(sizeof sql, sql, "SELECT 1 FROM entry WHERE kind = %d AND id = %Q AND NOT deleted", kind, id);
    if (sqlite3_open_v2(path, &db, SQLITE_OPEN_READONLY, NULL) == SQLITE_OK)
        query_text(db, sql, found, sizeof found);
    sqlite3_close(db);
    return found[0];
}

enum kap_status kap_restore_delete_kind(const char *path, int kind, bool resets_watermark, struct kap_error *err)
{
    sqlite3 *db = NULL;
    KAP_AUTO_FREE char *sql = kap_asprintf("BEGIN; DELETE FROM entry WHERE kind = %d;"
                                           "DELETE FROM setting WHERE name = 'watermark' AND %d AND changes(); COMMIT",
                                           kind, resets_watermark);
    int code = sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_exec(db, sql, NULL, NULL, NULL);
    sqlite3_close(db);
    return code == SQLITE_OK ? KAP_OK : kap_fail(err, KAP_EIO, "cannot change %s: %s", path, sqlite3_errstr(code));
}

bool kap_restore_finish(const char *data_dir)
{
    KAP_AUTO_FREE char *catalog = kap_asprintf("%s/catalog.db", data_dir), *log = kap_asprintf("%s-wal", catalog),
                       *old_log = kap_asprintf("%s-wal.old", catalog);
    return kap_restore_is_backup(catalog) && access(log, F_OK) == 0 && rename(log, old_log) == 0;
}
