/* Writes and reads the table of open alerts in a backup (storage/backup_alerts.h). It uses SQLite directly, and writes
 * all alerts in one transaction. */
#include "storage/backup_alerts.h"

#include "base/memory/mem.h"

#include <sqlite3.h>

struct kap_backup_alerts {
    sqlite3 *db;
    sqlite3_stmt *insert;
    int first_error; /* The first error code from SQLite, or SQLITE_OK. */
};

/* Records the result code of an SQLite call if it is the first error. */
static void record_result(struct kap_backup_alerts *b, int code)
{
    if (b->first_error == SQLITE_OK && code != SQLITE_DONE)
        b->first_error = code;
}

enum kap_status kap_backup_alerts_begin(const char *path, struct kap_backup_alerts **ret, struct kap_error *err)
{
    struct kap_backup_alerts *b = KAP_NEW(struct kap_backup_alerts);
    record_result(b, sqlite3_open_v2(path, &b->db, SQLITE_OPEN_READWRITE, NULL));
    record_result(b,
                  sqlite3_exec(b->db,
                               "BEGIN; DROP TABLE IF EXISTS open_alert;"
                               "CREATE TABLE open_alert (topic TEXT NOT NULL, id TEXT NOT NULL, state BLOB NOT NULL)",
                               NULL, NULL, NULL));
    if (b->first_error == SQLITE_OK)
        record_result(b, sqlite3_prepare_v2(b->db, "INSERT INTO open_alert (topic, id, state) VALUES (?,?,?)", -1,
                                            &b->insert, NULL));
    if (b->first_error != SQLITE_OK)
        return kap_backup_alerts_end(b, err);
    *ret = b;
    return KAP_OK;
}

void kap_backup_alerts_add(struct kap_backup_alerts *b, struct kap_str topic, struct kap_str id, struct kap_str state)
{
    sqlite3_bind_text64(b->insert, 1, topic.n ? topic.p : "", topic.n, SQLITE_STATIC, SQLITE_UTF8);
    sqlite3_bind_text64(b->insert, 2, id.n ? id.p : "", id.n, SQLITE_STATIC, SQLITE_UTF8);
    sqlite3_bind_blob64(b->insert, 3, state.p, state.n, SQLITE_STATIC);
    record_result(b, sqlite3_step(b->insert));
    sqlite3_reset(b->insert);
}

enum kap_status kap_backup_alerts_end(struct kap_backup_alerts *b, struct kap_error *err)
{
    sqlite3_finalize(b->insert);
    if (b->first_error == SQLITE_OK)
        record_result(b, sqlite3_exec(b->db, "COMMIT", NULL, NULL, NULL));
    const enum kap_status st = b->first_error == SQLITE_OK ? KAP_OK
                                                           : kap_fail(err, KAP_EIO, "open alerts cannot be written: %s",
                                                                      sqlite3_errstr(b->first_error));
    sqlite3_close(b->db);
    kap_free(b);
    return st;
}

/* Returns a text or blob column, which is valid until the next row. */
static struct kap_str get_column(sqlite3_stmt *row, int i)
{
    const char *p = sqlite3_column_blob(row, i);
    return p ? kap_strn(p, (size_t)sqlite3_column_bytes(row, i)) : kap_str("");
}

enum kap_status kap_backup_alerts_read(const char *data_dir,
                                       void (*fn)(void *ctx, struct kap_str topic, struct kap_str id,
                                                  struct kap_str state),
                                       void *ctx, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/catalog.db", data_dir);
    sqlite3 *db = NULL;
    sqlite3_stmt *rows = NULL, *table = NULL;
    int code = sqlite3_open_v2(path, &db, SQLITE_OPEN_READONLY, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_prepare_v2(db, "SELECT 1 FROM sqlite_master WHERE name = 'open_alert'", -1, &table, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_step(table);
    const bool has_table = code == SQLITE_ROW; /* Backups of earlier releases lack the table. */
    if (has_table)
        code = sqlite3_prepare_v2(db, "SELECT topic, id, state FROM open_alert", -1, &rows, NULL);
    while (has_table && (code == SQLITE_OK || code == SQLITE_ROW) && (code = sqlite3_step(rows)) == SQLITE_ROW)
        fn(ctx, get_column(rows, 0), get_column(rows, 1), get_column(rows, 2));
    const enum kap_status st = code == SQLITE_DONE ? KAP_OK
                                                   : kap_fail(err, KAP_EIO, "%s: open alerts cannot be read: %s", path,
                                                              sqlite3_errstr(code));
    sqlite3_finalize(table);
    sqlite3_finalize(rows);
    sqlite3_close(db);
    return st;
}

void kap_backup_alerts_drop(const char *data_dir)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/catalog.db", data_dir);
    sqlite3 *db = NULL;
    if (sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL) == SQLITE_OK)
        (void)sqlite3_exec(db, "DROP TABLE IF EXISTS open_alert", NULL, NULL, NULL);
    sqlite3_close(db);
}
