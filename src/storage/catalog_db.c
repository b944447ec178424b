/* Implements catalog.db (storage/catalog_db.h) on top of storage/db.h. The table `entry` has the catalog's entries,
 * `setting` has named numbers such as the watermark, and `backup` has copies of entries that other members have
 * replaced. */
#include "storage/catalog_db.h"

#include "base/memory/mem.h"
#include "base/threads/activity.h"
#include "storage/db_repair.h"
#include <sqlite3.h>

struct kap_catalog_db {
    struct kap_db *db;
};

/* The SQL expression for the checksum of an entry. */
#define ENTRY_SUM "kap_sum(kind, id, blob, deleted, is_foreign, stamp, origin)"
/* The beginning of a query whose rows load_row() reads. */
#define SELECT_ENTRIES "SELECT kind, id, blob, deleted, is_foreign, stamp, origin FROM entry"

static const char *const migrations[] = {
    "CREATE TABLE entry (kind INTEGER NOT NULL, id TEXT NOT NULL, blob BLOB NOT NULL, deleted INTEGER NOT "
    "NULL,"
    " is_foreign INTEGER NOT NULL, stamp INTEGER NOT NULL, origin TEXT NOT NULL, PRIMARY KEY (kind, id)) "
    "WITHOUT ROWID;"
    "CREATE TABLE setting (name TEXT PRIMARY KEY, value INTEGER NOT NULL) WITHOUT ROWID;"
    "CREATE TABLE backup (kind INTEGER NOT NULL, id TEXT NOT NULL, blob BLOB NOT NULL, origin TEXT NOT NULL,"
    " stamp INTEGER NOT NULL, time INTEGER NOT NULL)",
    /* Version 2 adds checksums. Members compare the versions of definitions and not their content, so only a checksum
     * reveals a damaged one. */
    "ALTER TABLE entry ADD COLUMN sum INTEGER; UPDATE entry SET sum = " ENTRY_SUM ";"
    "ALTER TABLE setting ADD COLUMN sum INTEGER; UPDATE setting SET sum = kap_sum(name, value)",
};
static const char *const damaged_rows[] = { ("entry WHERE sum IS NOT " ENTRY_SUM),
                                            "setting WHERE sum IS NOT kap_sum(name, value)", NULL };

enum { PUT, FORGET, SET, BACKUP };
static const char *const statements[] = {
    [PUT] = ("INSERT OR REPLACE INTO entry (kind, id, blob, deleted, is_foreign, stamp, origin, sum) VALUES "
             "(?1,?2,?3,?4,?5,?6,?7, kap_sum(?1,?2,?3,?4,?5,?6,?7))"),
    [FORGET] = "DELETE FROM entry WHERE kind = ? AND id = ?",
    [SET] = "INSERT OR REPLACE INTO setting (name, value, sum) VALUES (?1, ?2, kap_sum(?1, ?2))",
    [BACKUP] = "INSERT INTO backup (kind, id, blob, origin, stamp, time) VALUES (?,?,?,?,?,?)",
};

static const struct kap_db_schema schema = {
    .name = "catalog",
    .migrations = migrations,
    .nmigrations = KAP_COUNT(migrations),
    .statements = statements,
    .nstatements = KAP_COUNT(statements),
    .damaged_rows = damaged_rows,
};

enum kap_status kap_catalog_db_repair(const char *data_dir, const char *consequence, bool *ret_repaired,
                                      struct kap_error *err)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("catalog.db") });
    KAP_AUTO_FREE char *path = kap_asprintf("%s/catalog.db", data_dir);
    return kap_db_repair(path, &schema, consequence, ret_repaired, err);
}

enum kap_status kap_catalog_db_open(const char *data_dir, struct kap_catalog_db **ret, struct kap_error *err)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("catalog.db") });
    KAP_AUTO_FREE char *path = kap_asprintf("%s/catalog.db", data_dir);
    return kap_catalog_db_open_file(path, ret, err);
}

enum kap_status kap_catalog_db_open_file(const char *path, struct kap_catalog_db **ret, struct kap_error *err)
{
    struct kap_db *db = NULL;
    KAP_TRY(kap_db_open(path, &schema, &db, err));
    struct kap_catalog_db *c = KAP_NEW(struct kap_catalog_db);
    c->db = db;
    *ret = c;
    return KAP_OK;
}

void kap_catalog_db_close(struct kap_catalog_db *db)
{
    if (!db)
        return;
    kap_db_close(db->db);
    kap_free(db);
}

/* The context of the row callbacks of kap_catalog_db_load(). */
struct load {
    void (*row)(void *ctx, const struct kap_catalog_row *row);
    void *ctx;
    uint64_t watermark;
};

static bool load_row(void *ctx, struct sqlite3_stmt *st)
{
    const struct load *l = ctx;
    const struct kap_catalog_row row = {
        .kind = sqlite3_column_int(st, 0),
        .id = kap_db_column(st, 1),
        .blob = kap_db_column(st, 2),
        .deleted = sqlite3_column_int(st, 3) != 0,
        .foreign = sqlite3_column_int(st, 4) != 0,
        .stamp = (uint64_t)sqlite3_column_int64(st, 5),
        .origin = kap_db_column(st, 6),
    };
    l->row(l->ctx, &row);
    return true;
}

static bool load_watermark(void *ctx, struct sqlite3_stmt *st)
{
    struct load *l = ctx;
    l->watermark = (uint64_t)sqlite3_column_int64(st, 0);
    return false;
}

enum kap_status kap_catalog_db_load(struct kap_catalog_db *db,
                                    void (*row)(void *ctx, const struct kap_catalog_row *row), void *ctx,
                                    uint64_t *ret_watermark, struct kap_error *err)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("catalog.db") });
    struct load l = { .row = row, .ctx = ctx };
    KAP_TRY(kap_db_read(db->db, SELECT_ENTRIES " ORDER BY kind, id", NULL, 0, load_row, &l, err));
    KAP_TRY(
        kap_db_read(db->db, "SELECT value FROM setting WHERE name = 'watermark'", NULL, 0, load_watermark, &l, err));
    *ret_watermark = l.watermark;
    return KAP_OK;
}

/* Queues one of the prepared `statements` with its values. */
static void queue_statement(struct kap_catalog_db *db, size_t statement, const struct kap_db_value *values, size_t n,
                            kap_db_done_fn done, void *ctx, uint64_t token)
{
    const struct kap_db_step step = { statement, n, values };
    const struct kap_db_operation op = { .steps = &step, .n = 1, .done = done, .ctx = ctx, .token = token };
    kap_db_run(db->db, &op);
}

void kap_catalog_db_put(struct kap_catalog_db *db, const struct kap_catalog_row *row, kap_db_done_fn done, void *ctx,
                        uint64_t token)
{
    const struct kap_db_value values[] = {
        kap_db_int(row->kind),    kap_db_text(row->id),     kap_db_blob(row->blob),
        kap_db_int(row->deleted), kap_db_int(row->foreign), kap_db_int((int64_t)row->stamp),
        kap_db_text(row->origin),
    };
    queue_statement(db, PUT, values, KAP_COUNT(values), done, ctx, token);
}

void kap_catalog_db_forget(struct kap_catalog_db *db, int kind, struct kap_str id)
{
    const struct kap_db_value values[] = { kap_db_int(kind), kap_db_text(id) };
    queue_statement(db, FORGET, values, KAP_COUNT(values), NULL, NULL, 0);
}

void kap_catalog_db_set_watermark(struct kap_catalog_db *db, uint64_t watermark)
{
    const struct kap_db_value values[] = { kap_db_text(KAP_STR("watermark")), kap_db_int((int64_t)watermark) };
    queue_statement(db, SET, values, KAP_COUNT(values), NULL, NULL, 0);
}

void kap_catalog_db_set_incomplete(struct kap_catalog_db *db, bool is_incomplete)
{
    const struct kap_db_value values[] = { kap_db_text(KAP_STR("incomplete")), kap_db_int(is_incomplete) };
    queue_statement(db, SET, values, KAP_COUNT(values), NULL, NULL, 0);
}

/* Row callback that sets the bool at `ctx` and stops. */
static bool set_found(void *ctx, struct sqlite3_stmt *st)
{
    *(bool *)ctx = true;
    return false;
}

bool kap_catalog_db_is_incomplete(struct kap_catalog_db *db)
{
    bool is_incomplete = false;
    (void)kap_db_read(db->db, "SELECT 1 FROM setting WHERE name = 'incomplete' AND value", NULL, 0, set_found,
                      &is_incomplete, NULL);
    return is_incomplete;
}

void kap_catalog_db_set_mark(struct kap_catalog_db *db, const char *name)
{
    const struct kap_db_value values[] = { kap_db_text(kap_str(name)), kap_db_int(true) };
    queue_statement(db, SET, values, KAP_COUNT(values), NULL, NULL, 0);
}

bool kap_catalog_db_has_mark(struct kap_catalog_db *db, const char *name)
{
    const struct kap_db_value value = kap_db_text(kap_str(name));
    bool is_found = false;
    (void)kap_db_read(db->db, "SELECT 1 FROM setting WHERE name = ?", &value, 1, set_found, &is_found, NULL);
    return is_found;
}

void kap_catalog_db_keep_replaced(struct kap_catalog_db *db, const struct kap_catalog_row *row, int64_t wall_ns)
{
    const struct kap_db_value values[] = {
        kap_db_int(row->kind),           kap_db_text(row->id), kap_db_blob(row->blob), kap_db_text(row->origin),
        kap_db_int((int64_t)row->stamp), kap_db_int(wall_ns),
    };
    queue_statement(db, BACKUP, values, KAP_COUNT(values), NULL, NULL, 0);
}

/* The context of load_replaced_row(). */
struct replaced_listing {
    void (*row)(void *ctx, const struct kap_catalog_row *row, int64_t wall_ns);
    void *ctx;
};

static bool load_replaced_row(void *ctx, struct sqlite3_stmt *st)
{
    const struct replaced_listing *b = ctx;
    const struct kap_catalog_row row = {
        .kind = sqlite3_column_int(st, 0),
        .id = kap_db_column(st, 1),
        .blob = kap_db_column(st, 2),
        .origin = kap_db_column(st, 3),
        .stamp = (uint64_t)sqlite3_column_int64(st, 4),
    };
    b->row(b->ctx, &row, sqlite3_column_int64(st, 5));
    return true;
}

enum kap_status kap_catalog_db_list_replaced(struct kap_catalog_db *db,
                                             void (*row)(void *ctx, const struct kap_catalog_row *row, int64_t wall_ns),
                                             void *ctx, struct kap_error *err)
{
    struct replaced_listing b = { .row = row, .ctx = ctx };
    return kap_db_read(db->db, "SELECT kind, id, blob, origin, stamp, time FROM backup ORDER BY time, kind, id", NULL,
                       0, load_replaced_row, &b, err);
}

enum kap_status kap_catalog_db_flush(struct kap_catalog_db *db, struct kap_error *err)
{
    return kap_db_flush(db->db, err);
}

enum kap_status kap_catalog_db_copy(struct kap_catalog_db *db, const char *path, struct kap_error *err)
{
    return kap_db_copy(db->db, path, err);
}

/* A few members are enough to recognize their cluster. Damaged entries keep their wrong checksums. */
/* --- Files that no server has open --- */

/* Opens the file without migrating it, and returns SQLite's result code. The caller closes *ret, also after a failure.
 * *ret_has_sums is false for a file of the first version. */
static int open_unmigrated(const char *path, int flags, sqlite3 **ret, bool *ret_has_sums)
{
    int code = sqlite3_open_v2(path, ret, flags, NULL);
    if (code == SQLITE_OK)
        code = kap_db_define_sum(*ret);
    *ret_has_sums = code == SQLITE_OK &&
                    sqlite3_exec(*ret, "SELECT sum FROM entry LIMIT 1", NULL, NULL, NULL) == SQLITE_OK;
    return code;
}

/* A callback of sqlite3_exec() that makes it return SQLITE_ABORT if the query has a row. */
static int abort_query(void *ctx, int ncolumns, char **values, char **names)
{
    return 1;
}

enum kap_status kap_catalog_db_read_kind(const char *path, int kind,
                                         void (*row)(void *ctx, const struct kap_catalog_row *row), void *ctx,
                                         struct kap_error *err)
{
    struct load l = { .row = row, .ctx = ctx };
    sqlite3 *db = NULL;
    sqlite3_stmt *st = NULL;
    bool has_sums;
    int code = open_unmigrated(path, SQLITE_OPEN_READONLY, &db, &has_sums);
    KAP_AUTO_FREE char *find_damage = kap_asprintf("SELECT 1 FROM setting WHERE name = 'incomplete' AND value;"
                                                   "SELECT 1 FROM entry WHERE kind = %d AND %s",
                                                   kind, has_sums ? "sum IS NOT " ENTRY_SUM : "0");
    if (code == SQLITE_OK)
        code = sqlite3_exec(db, find_damage, abort_query, NULL, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_prepare_v2(db, SELECT_ENTRIES " WHERE kind = ? ORDER BY id", -1, &st, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_bind_int(st, 1, kind);
    if (code == SQLITE_OK)
        while ((code = sqlite3_step(st)) == SQLITE_ROW)
            (void)load_row(&l, st);
    sqlite3_finalize(st);
    sqlite3_close(db);
    return code == SQLITE_DONE ? KAP_OK
                               : kap_fail(err, KAP_EIO, "cannot read %s: %s", path,
                                          code == SQLITE_ABORT ? "entries are damaged or lost" : sqlite3_errstr(code));
}

/* Runs the statement `st`, which has the parameters of PUT, for one row. Returns SQLite's result code. */
static int insert_row(sqlite3_stmt *st, const struct kap_catalog_row *row)
{
    sqlite3_bind_int(st, 1, row->kind);
    sqlite3_bind_text(st, 2, row->id.p, (int)row->id.n, SQLITE_STATIC);
    sqlite3_bind_blob(st, 3, row->blob.n ? row->blob.p : "", (int)row->blob.n, SQLITE_STATIC);
    sqlite3_bind_int(st, 4, row->deleted);
    sqlite3_bind_int(st, 5, row->foreign);
    sqlite3_bind_int64(st, 6, (int64_t)row->stamp);
    sqlite3_bind_text(st, 7, row->origin.n ? row->origin.p : "", (int)row->origin.n, SQLITE_STATIC);
    const int code = sqlite3_step(st);
    return code == SQLITE_DONE ? sqlite3_reset(st) : code;
}

enum kap_status kap_catalog_db_replace_kind(const char *path, int kind, const struct kap_catalog_row *rows, size_t n,
                                            struct kap_error *err)
{
    KAP_AUTO_FREE char *begin = kap_asprintf("BEGIN; DELETE FROM entry WHERE kind = %d", kind);
    sqlite3 *db = NULL;
    sqlite3_stmt *st = NULL;
    bool has_sums;
    int code = open_unmigrated(path, SQLITE_OPEN_READWRITE, &db, &has_sums);
    if (code == SQLITE_OK)
        code = sqlite3_exec(db, begin, NULL, NULL, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_prepare_v2(db, has_sums ? statements[PUT] : "INSERT INTO entry VALUES (?,?,?,?,?,?,?)", -1, &st,
                                  NULL);
    for (size_t i = 0; i < n && code == SQLITE_OK; i++)
        code = insert_row(st, &rows[i]);
    sqlite3_finalize(st);
    if (code == SQLITE_OK)
        code = sqlite3_exec(db, "COMMIT", NULL, NULL, NULL);
    sqlite3_close(db);
    return code == SQLITE_OK ? KAP_OK : kap_fail(err, KAP_EIO, "cannot change %s: %s", path, sqlite3_errstr(code));
}

enum kap_status kap_catalog_db_mark_restored(const char *path, int member_kind, struct kap_error *err)
{
    sqlite3 *db = NULL;
    KAP_AUTO_FREE char *origin = kap_asprintf(
        "(SELECT '<' || group_concat(id) || '>' FROM (SELECT id FROM entry WHERE kind = %d AND NOT deleted LIMIT 8)) "
        "|| CASE WHEN origin LIKE '%%?' THEN '?' ELSE '' END",
        member_kind);
    bool has_sums;
    int code = open_unmigrated(path, SQLITE_OPEN_READWRITE, &db, &has_sums);
    KAP_AUTO_FREE char *sum = kap_asprintf(", sum = CASE WHEN sum IS " ENTRY_SUM
                                           " THEN kap_sum(kind, id, blob, deleted, is_foreign, stamp, %s) END",
                                           origin);
    KAP_AUTO_FREE char *sql = kap_asprintf("UPDATE entry SET origin = %s%s WHERE NOT deleted AND %s IS NOT NULL",
                                           origin, has_sums ? sum : "", origin);
    if (code == SQLITE_OK)
        code = sqlite3_exec(db, sql, NULL, NULL, NULL);
    sqlite3_close(db);
    return code == SQLITE_OK ? KAP_OK : kap_fail(err, KAP_EIO, "cannot change %s: %s", path, sqlite3_errstr(code));
}
