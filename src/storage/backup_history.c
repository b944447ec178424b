/* Implements storage/backup_history.h. */
#include "storage/backup_history.h"

#include <sqlite3.h>

#define CREATE_TABLE "CREATE TABLE IF NOT EXISTS history (kind INTEGER NOT NULL, page BLOB NOT NULL)"

static enum kap_status close_with_status(sqlite3 *db, int code, const char *what, struct kap_error *err)
{
    sqlite3_close(db);
    return code == SQLITE_OK ? KAP_OK
                             : kap_fail(err, KAP_EIO, "the history cannot be %s: %s", what, sqlite3_errstr(code));
}

static void insert_pages(sqlite3_stmt *insert, kap_backup_next_page_fn next, void *ctx)
{
    KAP_AUTO_BUF struct kap_buf page = { 0 };
    for (int kind = 0; next(ctx, &kind, &page); kap_buf_reset(&page)) {
        if (page.n == 0)
            continue;
        sqlite3_reset(insert);
        sqlite3_bind_int(insert, 1, kind);
        sqlite3_bind_blob64(insert, 2, page.p, page.n, SQLITE_STATIC);
        if (sqlite3_step(insert) != SQLITE_DONE)
            return;
    }
}

enum kap_status kap_backup_history_write(const char *path, kap_backup_next_page_fn next, void *ctx,
                                         struct kap_error *err)
{
    sqlite3 *db = NULL;
    sqlite3_stmt *insert = NULL;
    int code = sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_exec(db, "BEGIN; DROP TABLE IF EXISTS history;" CREATE_TABLE, NULL, NULL, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_prepare_v2(db, "INSERT INTO history (kind, page) VALUES (?,?)", -1, &insert, NULL);
    if (code == SQLITE_OK) {
        insert_pages(insert, next, ctx);
        code = sqlite3_finalize(insert); /* This returns the error of the last step. */
    }
    if (code == SQLITE_OK)
        code = sqlite3_exec(db, "COMMIT", NULL, NULL, NULL);
    return close_with_status(db, code, "written to the backup", err);
}

enum kap_status kap_backup_history_read(const char *path, void (*fn)(void *ctx, int kind, struct kap_str page),
                                        void *ctx, struct kap_error *err)
{
    sqlite3 *db = NULL;
    sqlite3_stmt *rows = NULL;
    int code = sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_exec(db, CREATE_TABLE, NULL, NULL, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_prepare_v2(db, "SELECT kind, page FROM history ORDER BY rowid", -1, &rows, NULL);
    if (code == SQLITE_OK) {
        while (sqlite3_step(rows) == SQLITE_ROW) {
            const char *bytes = sqlite3_column_blob(rows, 1);
            if (bytes)
                fn(ctx, sqlite3_column_int(rows, 0), kap_strn(bytes, (size_t)sqlite3_column_bytes(rows, 1)));
        }
        code = sqlite3_finalize(rows);
    }
    return close_with_status(db, code, "read from the backup", err);
}

/* A failure only wastes space, since the next backup replaces the table. */
void kap_backup_history_drop(const char *path)
{
    sqlite3 *db = NULL;
    if (sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL) == SQLITE_OK)
        (void)sqlite3_exec(db, "DROP TABLE IF EXISTS history; VACUUM", NULL, NULL, NULL);
    sqlite3_close(db);
}
