/* Implements the check and repair of databases (storage/db_repair.h). The check uses SQLite's quick_check and the
 * checksums of the rows. The repair reads the damaged file page by page without SQLite (storage/salvage.h), inserts the
 * records into a new database, and deletes those with a wrong checksum. Functions that return int return an SQLite
 * result code. */
#include "storage/db_repair.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "storage/damage.h"
#include "storage/salvage.h"

#include <errno.h>
#include <sqlite3.h>
#include <sys/stat.h>
#include <unistd.h>

/* The most tables in a schema, and the highest plausible schema version. A higher version is taken as damage, and not
 * as the work of a newer release. */
enum { TABLES_MAX = 8, VERSIONS_MAX = 1000 };

static int query_number(sqlite3 *db, const char *sql, int64_t *ret)
{
    sqlite3_stmt *st = NULL;
    int code = sqlite3_prepare_v2(db, sql, -1, &st, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_step(st);
    *ret = code == SQLITE_ROW ? sqlite3_column_int64(st, 0) : 0;
    sqlite3_finalize(st);
    return code == SQLITE_ROW ? SQLITE_OK : code;
}

/* --- Checking --- */

/* Runs a query that counts faults, and returns SQLITE_CORRUPT if there are any. */
static int expect_none(sqlite3 *db, const char *sql)
{
    int64_t n;
    const int code = query_number(db, sql, &n);
    return code == SQLITE_OK && n ? SQLITE_CORRUPT : code;
}

/* Checks that the schema's statements can be prepared, and that no row has a wrong checksum. */
static int check_rows(sqlite3 *db, const struct kap_db_schema *schema)
{
    int code = SQLITE_OK;
    for (size_t i = 0; i < schema->nstatements && code == SQLITE_OK; i++) {
        sqlite3_stmt *st = NULL;
        code = sqlite3_prepare_v2(db, schema->statements[i], -1, &st, NULL);
        sqlite3_finalize(st);
    }
    for (const char *const *rows = schema->damaged_rows; rows && *rows && code == SQLITE_OK; rows++) {
        KAP_AUTO_FREE char *sql = kap_asprintf("SELECT count(*) FROM %s", *rows);
        code = expect_none(db, sql);
    }
    return code;
}

/* Checks an open database. `has_version` says that kap_salvage_version() has found an intact header with a version. The
 * content of a database of a newer release is not checked. */
static int check_database(sqlite3 *db, const struct kap_db_schema *schema, bool has_version)
{
    int64_t version = 0;
    /* Closing must not checkpoint the write-ahead log, so that the file stays as it was found. */
    int code = sqlite3_db_config(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL);
    if (code == SQLITE_OK)
        code = kap_db_define_sum(db);
    if (code == SQLITE_OK)
        code = sqlite3_exec(db, "PRAGMA locking_mode=EXCLUSIVE", NULL, NULL, NULL);
    if (code == SQLITE_OK)
        code = query_number(db, "PRAGMA user_version", &version);
    if (code == SQLITE_OK && (version < 0 || version > VERSIONS_MAX || (version > 0 && !has_version)))
        code = SQLITE_CORRUPT;
    if (code != SQLITE_OK || (size_t)version > schema->nmigrations)
        return code;
    /* The check gets no limit on errors, because SQLite 3.46 takes any argument of this function as the name of a
     * table. */
    code = expect_none(db, "SELECT count(*) FROM pragma_quick_check WHERE quick_check <> 'ok'");
    if (code == SQLITE_OK && version == 0)
        code = expect_none(db, "SELECT count(*) FROM sqlite_master");
    return code == SQLITE_OK && (size_t)version == schema->nmigrations ? check_rows(db, schema) : code;
}

static bool is_damaged(const char *path, const struct kap_db_schema *schema, bool has_version)
{
    sqlite3 *db = NULL;
    int code = sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL);
    if (code == SQLITE_OK)
        code = check_database(db, schema, has_version);
    sqlite3_close(db);
    return code == SQLITE_CORRUPT || code == SQLITE_NOTADB || code == SQLITE_ERROR;
}

/* --- Rebuilding --- */

/* The state while the new database is filled. */
struct rebuild {
    sqlite3 *db;
    struct table {
        sqlite3_stmt *insert;
        size_t ncolumns;
        /* Whether the table has a rowid, and whether its first column is an alias for it. */
        bool has_rowid, has_rowid_column;
    } tables[TABLES_MAX];
    size_t ntables;
    /* The first error from SQLite. Later steps are skipped after it. */
    int code;
    /* Number of rows kept. */
    int64_t rows;
};

static void exec_sql(struct rebuild *r, const char *sql)
{
    if (r->code == SQLITE_OK)
        r->code = sqlite3_exec(r->db, sql, NULL, NULL, NULL);
}

/* Lists the tables of the new database, and prepares an INSERT statement for each. */
static void prepare_tables(struct rebuild *r)
{
    sqlite3_stmt *st = NULL;
    if (r->code == SQLITE_OK)
        r->code = sqlite3_prepare_v2(r->db,
                                     "SELECT name, ncol, NOT wr, (SELECT max(pk) FROM pragma_table_info(t.name))"
                                     " FROM pragma_table_list t WHERE name NOT LIKE 'sqlite_%'",
                                     -1, &st, NULL);
    while (r->code == SQLITE_OK && r->ntables < TABLES_MAX && sqlite3_step(st) == SQLITE_ROW) {
        struct table *t = &r->tables[r->ntables++];
        KAP_AUTO_BUF struct kap_buf sql = { 0 };
        t->ncolumns = (size_t)sqlite3_column_int(st, 1);
        t->has_rowid = sqlite3_column_int(st, 2);
        t->has_rowid_column = t->has_rowid && sqlite3_column_int(st, 3);
        kap_buf_addf(&sql, "INSERT OR IGNORE INTO %s VALUES (?", (const char *)sqlite3_column_text(st, 0));
        for (size_t i = 1; i < t->ncolumns; i++)
            kap_buf_adds(&sql, ",?");
        kap_buf_adds(&sql, ")");
        r->code = sqlite3_prepare_v2(r->db, sql.p, -1, &t->insert, NULL);
    }
    sqlite3_finalize(st);
}

/* Inserts a salvaged record into the table that matches it in the number of columns and in having a rowid. A record
 * that matches no table is dropped. */
static void insert_record(void *ctx, const struct kap_salvaged_record *found)
{
    struct rebuild *r = ctx;
    for (const struct table *t = r->tables; t < r->tables + r->ntables && r->code == SQLITE_OK; t++) {
        if (t->has_rowid != found->has_rowid || t->ncolumns != found->n ||
            (t->has_rowid_column && found->values[0].kind != KAP_DB_NULL))
            continue;
        r->code = kap_db_bind(t->insert, found->values, found->n);
        if (r->code == SQLITE_OK && t->has_rowid_column)
            r->code = sqlite3_bind_int64(t->insert, 1, found->rowid);
        if (r->code == SQLITE_OK && sqlite3_step(t->insert) == SQLITE_DONE)
            r->rows += sqlite3_changes(r->db);
        if (r->code == SQLITE_OK)
            r->code = sqlite3_reset(t->insert);
        return;
    }
}

static void drop_damaged_rows(struct rebuild *r, const struct kap_db_schema *schema)
{
    for (const char *const *rows = schema->damaged_rows; rows && *rows; rows++) {
        KAP_AUTO_FREE char *sql = kap_asprintf("DELETE FROM %s", *rows);
        exec_sql(r, sql);
        r->rows -= sqlite3_changes(r->db);
    }
}

/* Creates the tables and fills them from the damaged file at `path`. The new database gets the schema version of the
 * old one, so that the records fit. kap_db_open() migrates it later. */
static void fill_database(struct rebuild *r, const char *path, const struct kap_db_schema *schema)
{
    const size_t found = kap_salvage_version(path);
    const size_t version = found > 0 && found < schema->nmigrations ? found : schema->nmigrations;
    KAP_AUTO_FREE char *commit = kap_asprintf("PRAGMA user_version=%zu;COMMIT;PRAGMA journal_mode=WAL", version);
    r->code = kap_db_define_sum(r->db);
    exec_sql(r, "PRAGMA locking_mode=EXCLUSIVE;PRAGMA journal_mode=MEMORY;BEGIN");
    for (size_t i = 0; i < version; i++)
        exec_sql(r, schema->migrations[i]);
    prepare_tables(r);
    kap_salvage_read(path, insert_record, r);
    for (size_t i = 0; i < r->ntables; i++)
        sqlite3_finalize(r->tables[i].insert);
    if (version == schema->nmigrations)
        drop_damaged_rows(r, schema);
    exec_sql(r, commit);
}

/* Writes a new database at `new_path` with the intact rows of the one at `path`. */
static enum kap_status rebuild_database(const char *path, const char *new_path, const struct kap_db_schema *schema,
                                        int64_t *ret_rows, struct kap_error *err)
{
    struct rebuild r = { 0 };
    FILE *f = kap_create_private(new_path);
    if (f)
        fclose(f);
    r.code = sqlite3_open_v2(new_path, &r.db, SQLITE_OPEN_READWRITE, NULL);
    if (r.code == SQLITE_OK)
        fill_database(&r, path, schema);
    sqlite3_close(r.db);
    *ret_rows = r.rows;
    if (r.code == SQLITE_OK)
        return KAP_OK;
    (void)unlink(new_path);
    return kap_fail(err, KAP_EIO, "%s is damaged, and its intact rows cannot be written to %s: %s", path, new_path,
                    sqlite3_errstr(r.code));
}

enum kap_status kap_db_repair(const char *path, const struct kap_db_schema *schema, const char *consequence,
                              bool *ret_repaired, struct kap_error *err)
{
    struct stat st;
    if (ret_repaired)
        *ret_repaired = false;
    if (stat(path, &st) != 0)
        return KAP_OK;
    const bool has_bad_log = kap_salvage_log_is_damaged(path);
    const uint32_t version = kap_salvage_version(path);
    /* An empty file counts as damaged. SQLite would take it for a new database, and delete its write-ahead log. */
    if (!has_bad_log && st.st_size > 0 && !is_damaged(path, schema, version != 0))
        return KAP_OK;
    if (has_bad_log && version > schema->nmigrations && version <= VERSIONS_MAX)
        return KAP_OK;
    KAP_AUTO_FREE char *new_path = kap_asprintf("%s.new", path), *log = kap_asprintf("%s-wal", path);
    int64_t rows;
    KAP_TRY(rebuild_database(path, new_path, schema, &rows, err));
    kap_damage_copy(has_bad_log ? log : path, "%lld intact rows were kept, and any others are lost: %s",
                    (long long)rows, consequence);
    if ((unlink(log) != 0 && errno != ENOENT) || rename(new_path, path) != 0)
        return kap_fail(err, KAP_EIO, "%s is damaged, and cannot be replaced: %s", path, strerror(errno));
    if (ret_repaired)
        *ret_repaired = true;
    return KAP_OK;
}
