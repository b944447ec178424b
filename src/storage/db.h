/* One SQLite database with one writer thread. Operations are queued, executed in order, committed in groups, and
 * answered after the commit. Answered operations survive SIGKILL at any moment; a power failure loses at most the
 * last 10 ms (the log is synced within that time after a commit). The typed stores (catalog_db.h, alert_db.h) use
 * this.
 *
 * Failure: a database that is locked by another process or newer than this program causes an error when it is opened,
 * which names the file. So may a damaged one: see db_repair.h. A failed operation does not affect the rest of its group. When nothing can be
 * written (the disk is full), operations that want an answer fail, and all others wait until writing works again;
 * kap_db_is_failing() returns this state. Threads: kap_db_run() from any thread; callbacks run on the writer thread
 * and must not block. */
#ifndef KAP_STORAGE_DB_H
#define KAP_STORAGE_DB_H

#include "base/error.h"
#include "base/str.h"

struct kap_db;
struct sqlite3;
struct sqlite3_stmt;

/* Called on the writer thread after the commit. KAP_OK: durable. err is set otherwise. Borrowed until it
 * returns. */
typedef void (*kap_db_done_fn)(void *ctx, uint64_t token, enum kap_status status, const struct kap_error *err);

struct kap_db_schema {
    const char *name;              /* for messages: "catalog" */
    const char *const *migrations; /* [i] takes schema version i to i + 1; several statements each */
    size_t nmigrations;
    const char *const *statements; /* prepared once, addressed by index */
    size_t nstatements;
    bool keeps_version; /* a file that has a schema keeps it, however old */
    /* "TABLE WHERE CONDITION" for each table with checksums, then NULL; may be NULL. See db_repair.h. The tables of a
     * schema must differ in their number of columns or in having a rowid, and begin with their primary key. */
    const char *const *damaged_rows;
};

/* Defines kap_sum(VALUE, ..) in SQL, the checksum of a row. Every database of kap_db_open() has it. Returns SQLite's code. */
int kap_db_define_sum(struct sqlite3 *sqlite);

enum kap_status kap_db_open(const char *path, const struct kap_db_schema *schema, struct kap_db **ret,
                            struct kap_error *err);
/* A copy in memory, while the disk has no room: the file stays as it is, and changes are gone with the copy. KAP_ESTATE: the file is of
 * an earlier schema. */
enum kap_status kap_db_open_copy(const char *path, const struct kap_db_schema *schema, struct kap_db **ret,
                                 struct kap_error *err);
/* Does what is queued, then closes. */
void kap_db_close(struct kap_db *db);

/* A bound value. */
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

/* The values are borrowed until the statement is reset. Returns SQLite's code. */
int kap_db_bind(struct sqlite3_stmt *st, const struct kap_db_value *values, size_t n);

/* A statement of the schema with its values. */
struct kap_db_step {
    size_t statement, n;
    const struct kap_db_value *values;
};
/* One operation: all its steps or none. What the pointers lead to is copied. */
struct kap_db_operation {
    const struct kap_db_step *steps;
    size_t n;
    struct kap_str name; /* write_behind.h: takes the place of an earlier operation of that name; "": has none */
    kap_db_done_fn done; /* may be NULL */
    void *ctx;
    uint64_t token;
};
/* Queues it. Waits while the queue is over its limit (64 MiB). */
void kap_db_run(struct kap_db *db, const struct kap_db_operation *op);
/* All that was queued is committed and synced: a power cut costs nothing of it. */
bool kap_db_is_synced(struct kap_db *db);
/* From here on a power failure may lose more: a caller of kap_db_is_synced() keeps another log until that returns
 * true. */
void kap_db_sync_when_asked(struct kap_db *db);
/* Nothing can be written at present; it is tried again several times in a second. Any thread, cheap. */
bool kap_db_is_failing(const struct kap_db *db);
/* Waits until everything queued so far is committed. KAP_EIO: something failed since the last flush, or nothing can be
 * written at present. */
enum kap_status kap_db_flush(struct kap_db *db, struct kap_error *err);
/* Writes a consistent copy of what is committed to a new file; changes wait meanwhile. */
enum kap_status kap_db_copy(struct kap_db *db, const char *path, struct kap_error *err);

/* Reads rows with a statement of its own connection, on the caller's thread. False from row() ends it. */
typedef bool (*kap_db_row_fn)(void *ctx, struct sqlite3_stmt *row);
enum kap_status kap_db_read(struct kap_db *db, const char *sql, const struct kap_db_value *values, size_t n,
                            kap_db_row_fn row, void *ctx, struct kap_error *err);
struct kap_str kap_db_column(struct sqlite3_stmt *row, int column); /* text or blob, borrowed until the next row */

struct kap_db_stats {
    uint64_t operations, commits, failures, syncs;
    size_t queued, queued_bytes;
    bool failing;
};
struct kap_db_stats kap_db_stats(struct kap_db *db);

#endif
