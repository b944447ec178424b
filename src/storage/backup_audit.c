/* Copies audit records between their journal and the table `audit` of a backup (storage/backup_audit.h). Restoring
 * skips the records that the journal already has, which it recognizes by a hash of their bytes. */
#include "storage/backup_audit.h"

#include "base/containers/map.h"

#include <sqlite3.h>

#define CREATE_TABLE "CREATE TABLE IF NOT EXISTS audit (time INTEGER NOT NULL, record BLOB NOT NULL)"

/* Closes the database and converts SQLite's result code into a status. `what` completes the error message. */
static enum kap_status close_with_status(sqlite3 *db, int code, const char *what, struct kap_error *err)
{
    sqlite3_close(db);
    return code == SQLITE_OK ? KAP_OK
                             : kap_fail(err, KAP_EIO, "the audit cannot be %s: %s", what, sqlite3_errstr(code));
}

static bool insert_record(void *ctx, int64_t time_ns, struct kap_str record)
{
    sqlite3_stmt *insert = ctx;
    sqlite3_reset(insert);
    sqlite3_bind_int64(insert, 1, time_ns);
    sqlite3_bind_blob64(insert, 2, record.p, record.n, SQLITE_STATIC);
    return sqlite3_step(insert) == SQLITE_DONE;
}

enum kap_status kap_backup_audit_write(const char *path, struct kap_journal *audit, struct kap_error *err)
{
    sqlite3 *db = NULL;
    sqlite3_stmt *insert = NULL;
    int code = sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_exec(db, "BEGIN; DROP TABLE IF EXISTS audit;" CREATE_TABLE, NULL, NULL, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_prepare_v2(db, "INSERT INTO audit (time, record) VALUES (?,?)", -1, &insert, NULL);
    if (code == SQLITE_OK) {
        kap_journal_read_newest(&audit, 1, 0, insert_record, insert);
        code = sqlite3_finalize(insert); /* This returns the error of the last step. */
    }
    if (code == SQLITE_OK)
        code = sqlite3_exec(db, "COMMIT", NULL, NULL, NULL);
    return close_with_status(db, code, "written to the backup", err);
}

/* Adds the record's hash to the set `ctx`. Returns whether it is new. */
static bool add_record_hash(void *ctx, int64_t time_ns, struct kap_str record)
{
    const uint64_t hash = kap_str_hash(record);
    return kap_map_put(ctx, kap_strn((const char *)&hash, sizeof hash), ctx) == NULL;
}

/* Journal callback that adds each record to the set `ctx`. */
static bool on_journal_record(void *ctx, int64_t time_ns, struct kap_str record)
{
    (void)add_record_hash(ctx, time_ns, record);
    return true;
}

/* Appends to the journal those rows that it does not have yet. */
static enum kap_status restore_rows(sqlite3_stmt *rows, struct kap_journal *audit, struct kap_error *err)
{
    enum kap_status st = KAP_OK;
    struct kap_map *hashes = kap_map_new();
    kap_journal_read(audit, 0, on_journal_record, hashes);
    while (st == KAP_OK && sqlite3_step(rows) == SQLITE_ROW) {
        const char *bytes = sqlite3_column_blob(rows, 1);
        const struct kap_str record = kap_strn(bytes, (size_t)sqlite3_column_bytes(rows, 1));
        if (record.n == 0 || !add_record_hash(hashes, 0, record))
            continue;
        (void)kap_journal_add(audit, sqlite3_column_int64(rows, 0), record);
        st = kap_journal_flush(audit, err);
    }
    kap_map_free(hashes);
    return st;
}

enum kap_status kap_backup_audit_restore(const char *path, struct kap_journal *audit, struct kap_error *err)
{
    sqlite3 *db = NULL;
    sqlite3_stmt *rows = NULL;
    enum kap_status st = KAP_OK;
    int code = sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_exec(db, CREATE_TABLE, NULL, NULL, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_prepare_v2(db, "SELECT time, record FROM audit ORDER BY time", -1, &rows, NULL);
    if (code == SQLITE_OK) {
        st = restore_rows(rows, audit, err);
        code = sqlite3_finalize(rows);
    }
    if (code == SQLITE_OK && st == KAP_OK)
        code = sqlite3_exec(db, "DROP TABLE audit", NULL, NULL, NULL);
    const enum kap_status read = close_with_status(db, code, "read from the backup", err);
    return read != KAP_OK ? read : st;
}
