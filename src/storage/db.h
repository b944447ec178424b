/* A SQLite database with its own writer thread (`store`), so that callers such as the control loop do not wait for the
 * disk. The typed stores (storage/catalog_db.h, storage/alert_db.h) are built on it.
 *
 * An operation is a list of prepared statements that take effect together or not at all. Operations are queued,
 * executed in order, and committed in groups. An operation's callback is called after the commit and a sync of SQLite's
 * write-ahead log. From then on the operation survives a power failure. Other operations are synced within 10 ms.
 *
 * A failed operation does not affect the others in its group. While nothing can be written, as on a full disk,
 * operations with a callback fail, and all others stay queued until writing works again.
 *
 * Any thread may queue operations and read. Callbacks run on the writer thread and must not block. */
#ifndef KAP_STORAGE_DB_H
#define KAP_STORAGE_DB_H

#include "base/error.h"
#include "base/text/str.h"

struct kap_db;
struct sqlite3;
struct sqlite3_stmt;

/* Called on the writer thread when an operation is committed (KAP_OK) or has failed. `err` is set only after a failure,
 * and is valid only during the call. */
typedef void (*kap_db_done_fn)(void *ctx, uint64_t token, enum kap_status status, const struct kap_error *err);

/* Describes the tables and statements of a database. It must outlive the database. */
struct kap_db_schema {
    /* A name for messages, such as "catalog". */
    const char *name;
    /* migrations[i] is the SQL that upgrades schema version i to i + 1. */
    const char *const *migrations;
    size_t nmigrations;
    /* SQL that is prepared once. Steps refer to it by index. */
    const char *const *statements;
    size_t nstatements;
    /* An existing database is not migrated, however old it is. */
    bool keeps_version;
    /* For storage/db_repair.h: one "TABLE WHERE CONDITION" for each table with checksums, which selects its damaged
     * rows. The list ends with NULL, and may itself be NULL. The repair also requires that the tables differ in their
     * number of columns or in having a rowid, and begin with their primary key. */
    const char *const *damaged_rows;
};

/* Defines the SQL function kap_sum(VALUE, ..), which computes the checksum of a row. kap_db_open() does this by itself.
 * Returns SQLite's result code. */
int kap_db_define_sum(struct sqlite3 *sqlite);

/* Opens or creates a database, migrates it, and starts its writer thread. Returns KAP_ESTATE if another process has
 * locked the file or a newer release has written it. A damaged file may fail too, unless kap_db_repair() was called
 * first. The error names the file. */
enum kap_status kap_db_open(const char *path, const struct kap_db_schema *schema, struct kap_db **ret,
                            struct kap_error *err);
/* Opens a copy of the database in memory, for use while the disk is full. The file is not changed, and changes are lost
 * when the copy is closed. Returns KAP_ESTATE if the file has another schema version. */
enum kap_status kap_db_open_copy(const char *path, const struct kap_db_schema *schema, struct kap_db **ret,
                                 struct kap_error *err);
/* Executes the queued operations, and closes the database. Accepts NULL. */
void kap_db_close(struct kap_db *db);

/* A value for a parameter of an SQL statement. */
struct kap_db_value {
    enum { KAP_DB_NULL, KAP_DB_INT, KAP_DB_TEXT, KAP_DB_BLOB } kind;
    int64_t i;
    struct kap_str s;
};
static inline struct kap_db_value kap_db_int(int64_t i)
{
    return (struct kap_db_value){ .kind = KAP_DB_INT, .i = i };
}
static inline struct kap_db_value kap_db_text(struct kap_str s)
{
    return (struct kap_db_value){ .kind = KAP_DB_TEXT, .s = s };
}
static inline struct kap_db_value kap_db_blob(struct kap_str s)
{
    return (struct kap_db_value){ .kind = KAP_DB_BLOB, .s = s };
}

/* Binds the values to the statement's parameters. Their bytes must stay valid until the statement is reset. Returns
 * SQLite's result code. */
int kap_db_bind(struct sqlite3_stmt *st, const struct kap_db_value *values, size_t n);

/* One step of an operation: the index of a statement in the schema, and the `n` values for its parameters. */
struct kap_db_step {
    size_t statement, n;
    const struct kap_db_value *values;
};
/* How far storage/write_behind.h may reorder an operation. */
enum kap_db_order {
    /* The operation follows all earlier ones, and precedes all later ones. */
    KAP_DB_IN_ORDER,
    /* The operation changes only the row whose key is its name. Such operations may be sorted by their names. */
    KAP_DB_BY_KEY,
    /* The operation touches none of those rows, so it may overtake earlier operations with KAP_DB_BY_KEY. */
    KAP_DB_OVERTAKING,
};
/* An operation, whose `n` steps take effect together or not at all. Queuing copies the steps and their values. */
struct kap_db_operation {
    const struct kap_db_step *steps;
    size_t n;
    /* Used only by storage/write_behind.h, where the operation replaces a queued one with the same name. May be
     * empty. */
    struct kap_str name;
    /* Optional callback, which receives `ctx` and `token`. */
    kap_db_done_fn done;
    void *ctx;
    uint64_t token;
    enum kap_db_order order;
};
/* Queues an operation. It blocks while more than 64 MiB are queued, except on the control loop and while nothing can be
 * written. */
void kap_db_run(struct kap_db *db, const struct kap_db_operation *op);
/* Returns whether all queued operations are committed and synced, so that a power failure would lose none. After
 * kap_db_sync_when_asked(), this call also requests the sync. */
bool kap_db_is_synced(struct kap_db *db);
/* Stops the automatic syncs, so that the database is synced only when kap_db_is_synced() is polled. A power failure may
 * then lose more, so the caller must keep the changes in a log of its own until that function returns true. */
void kap_db_sync_when_asked(struct kap_db *db);
/* Returns whether nothing can be written at present. The writer retries several times a second. This call takes no
 * lock. */
bool kap_db_is_failing(const struct kap_db *db);
/* Waits until all queued operations are committed. Returns KAP_EIO if one has failed since the last flush, or if
 * nothing can be written at present. */
enum kap_status kap_db_flush(struct kap_db *db, struct kap_error *err);
/* Writes a consistent copy of the committed data to a new file. Changes wait meanwhile. */
enum kap_status kap_db_copy(struct kap_db *db, const char *path, struct kap_error *err);

/* Receives one row of a query. Returns false to stop reading. */
typedef bool (*kap_db_row_fn)(void *ctx, struct sqlite3_stmt *row);
/* Runs `sql` with the `n` values on the caller's thread, and calls `row` for each result. It shares the writer's
 * connection and blocks the writer meanwhile. Operations that are still queued are not visible. */
enum kap_status kap_db_read(struct kap_db *db, const char *sql, const struct kap_db_value *values, size_t n,
                            kap_db_row_fn row, void *ctx, struct kap_error *err);
/* Returns a text or blob column, which is valid until the next row. */
struct kap_str kap_db_column(struct sqlite3_stmt *row, int column);

struct kap_db_stats {
    /* Totals since the database was opened. */
    uint64_t operations, commits, failures, syncs;
    /* The operations that are not finished yet, and their size. */
    size_t queued, queued_bytes;
    /* Nothing can be written at present. */
    bool failing;
};
struct kap_db_stats kap_db_stats(struct kap_db *db);

#endif
