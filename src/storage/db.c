/* Implements the SQLite database with a writer thread (storage/db.h). The writer takes a group of operations from the
 * queue, runs it in one transaction, and syncs SQLite's write-ahead log (WAL): before the callbacks if the group has
 * any, and otherwise a few milliseconds later. If the disk rejects a group, its operations without a callback go back
 * into the queue and are retried. */
#include "storage/db.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "storage/stall.h"
#include "storage/sync.h"
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

enum {
    /* Size of the queue above which kap_db_run() blocks. */
    QUEUE_BYTES = 64 << 20,
    /* Most operations in one transaction. */
    GROUP_OPERATIONS = 1024,
    /* Pause between attempts while nothing can be written. */
    RETRY_MS = 250,
    /* Delay from a commit to the sync. It is below the promised 10 ms, as the sync takes time too. */
    SYNC_DELAY_MS = 8,
    /* After this idle time, the WAL is emptied and SQLite's page cache is freed. Reading the pages again takes only
     * milliseconds. */
    IDLE_AFTER_MS = 500,
};

/* A queued operation. The values of its `n` steps, and then their bytes, follow the steps in the same allocation. */
struct operation {
    struct operation *next;
    /* Size of the allocation. */
    size_t bytes;
    kap_db_done_fn done;
    void *ctx;
    uint64_t token;
    enum kap_status status;
    size_t n;
    struct kap_db_step steps[];
};

struct kap_db {
    char *path, *wal_path;
    const struct kap_db_schema *schema;
    sqlite3 *sqlite;
    sqlite3_stmt **statements;
    /* A descriptor for syncing the WAL, or -1 until it is needed. */
    int wal_fd;
    /* A step of the current group has failed with a full disk or an I/O error. Writer thread only. */
    bool is_disk_full;
    pthread_t thread;
    bool has_thread;

    /* Serializes the use of `sqlite`. */
    kap_mutex connection;
    /* Protects all fields below. */
    kap_mutex lock;
    /* `work` wakes the writer, `space` the callers that wait for the queue to shrink, and `idle` those that wait in a
     * flush. */
    pthread_cond_t work, space, idle;
    /* The queue, and the link at which it is appended to. */
    struct operation *first, **last;
    /* The number and size of unfinished operations, and how many of them the writer has taken from the queue. */
    size_t queued, queued_bytes, in_progress;
    /* Some commits have not been synced yet. */
    bool has_unsynced;
    /* The WAL is synced only when `sync_wanted` is set. */
    bool syncs_on_request;
    bool sync_wanted;
    /* SQLite may have pages in its cache. */
    bool has_cached_pages;
    bool is_closing;
    /* Nothing can be written at present. It may be read without the lock. */
    _Atomic bool is_failing;
    /* Number of failed operations since the last flush. */
    uint64_t failures_since_flush;
    struct kap_db_stats stats;
};

/* Converts an SQLite result code into an error. `what` is the action that has failed, such as "write". */
static enum kap_status fail_sqlite(struct kap_error *err, sqlite3 *sqlite, int code, const char *path, const char *what)
{
    if (code == SQLITE_BUSY || code == SQLITE_LOCKED)
        return kap_fail(err, KAP_ESTATE, "%s is locked by another process", path);
    if (code == SQLITE_CORRUPT || code == SQLITE_NOTADB)
        return kap_fail(err, KAP_EIO, "%s is damaged (%s): the next start repairs it", path, sqlite3_errstr(code));
    return kap_fail(err, KAP_EIO, "%s: cannot %s: %s", path, what,
                    sqlite ? sqlite3_errmsg(sqlite) : sqlite3_errstr(code));
}

static enum kap_status exec(struct kap_db *db, const char *sql, const char *what, struct kap_error *err)
{
    const int code = sqlite3_exec(db->sqlite, sql, NULL, NULL, NULL);
    return code == SQLITE_OK ? KAP_OK : fail_sqlite(err, db->sqlite, code, db->path, what);
}

static enum kap_status query_int(struct kap_db *db, const char *sql, int64_t *ret, struct kap_error *err)
{
    sqlite3_stmt *st = NULL;
    int code = sqlite3_prepare_v2(db->sqlite, sql, -1, &st, NULL);
    if (code == SQLITE_OK)
        code = sqlite3_step(st);
    enum kap_status status = KAP_OK;
    if (code == SQLITE_ROW)
        *ret = sqlite3_column_int64(st, 0);
    else
        status = fail_sqlite(err, db->sqlite, code, db->path, "read");
    sqlite3_finalize(st);
    return status;
}

/* --- Opening --- */

/* Implements the SQL function kap_sum(). Stored checksums depend on its result, so it must never change. */
static void compute_checksum(sqlite3_context *call, int n, sqlite3_value **values)
{
    uint64_t sum = 0;
    for (int i = 0; i < n; i++) {
        if (sqlite3_value_type(values[i]) == SQLITE_INTEGER) {
            const uint64_t number = htole64((uint64_t)sqlite3_value_int64(values[i]));
            sum = XXH3_64bits_withSeed(&number, sizeof number, sum);
        } else {
            const void *bytes = sqlite3_value_blob(values[i]);
            sum = XXH3_64bits_withSeed(bytes ? bytes : "", (size_t)sqlite3_value_bytes(values[i]), sum);
        }
    }
    sqlite3_result_int(call, (int32_t)sum);
}

int kap_db_define_sum(sqlite3 *sqlite)
{
    return sqlite3_create_function(sqlite, "kap_sum", -1, SQLITE_UTF8 | SQLITE_DETERMINISTIC, NULL, compute_checksum,
                                   NULL, NULL);
}

/* Upgrades the schema to the newest version, with one transaction for each version. */
static enum kap_status migrate(struct kap_db *db, struct kap_error *err)
{
    int64_t version = 0;
    KAP_TRY(query_int(db, "PRAGMA user_version", &version, err));
    if (version < 0 || (size_t)version > db->schema->nmigrations)
        return kap_fail(err, KAP_ESTATE,
                        "%s has schema version %lld, this program knows up to %zu: it was written by a newer version",
                        db->path, (long long)version, db->schema->nmigrations);
    if (version > 0 && db->schema->keeps_version)
        return KAP_OK;
    for (size_t i = (size_t)version; i < db->schema->nmigrations; i++) {
        KAP_AUTO_FREE char *sql = kap_asprintf("BEGIN IMMEDIATE;%s;PRAGMA user_version=%zu;COMMIT",
                                               db->schema->migrations[i], i + 1);
        KAP_TRY(exec(db, sql, "migrate", err));
    }
    return KAP_OK;
}

static enum kap_status prepare_statements(struct kap_db *db, struct kap_error *err)
{
    db->statements = KAP_ARRAY(sqlite3_stmt *, db->schema->nstatements + 1);
    for (size_t i = 0; i < db->schema->nstatements; i++) {
        const int code = sqlite3_prepare_v3(db->sqlite, db->schema->statements[i], -1, SQLITE_PREPARE_PERSISTENT,
                                            &db->statements[i], NULL);
        if (code != SQLITE_OK)
            return fail_sqlite(err, db->sqlite, code, db->path, "prepare a statement");
    }
    return KAP_OK;
}

/* Creates the database file if necessary, and makes it and SQLite's auxiliary files private to this user. Auxiliary
 * files that SQLite creates later inherit the permissions of the database. */
static void make_files_private(const char *path)
{
    static const char *const suffixes[] = { "", "-wal", "-shm", "-journal" };
    const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0) /* After a failure, SQLite will report the reason. */
        close(fd);
    for (size_t i = 0; i < KAP_COUNT(suffixes); i++) {
        KAP_AUTO_FREE char *file = kap_asprintf("%s%s", path, suffixes[i]);
        kap_make_private(file);
    }
}

/* Moves the content of the WAL into the database, and truncates the WAL. If a WAL is damaged by truncation between two
 * frames, nothing shows it. Keeping it short limits that loss to the latest changes. On a full disk, the WAL stays as
 * it is. */
static void truncate_wal(struct kap_db *db)
{
    KAP_WATCH_DISK_CALL();
    (void)sqlite3_wal_checkpoint_v2(db->sqlite, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
}

static enum kap_status open_sqlite(struct kap_db *db, struct kap_error *err)
{
    make_files_private(db->path);
    int code = sqlite3_open_v2(db->path, &db->sqlite,
                               SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_FULLMUTEX, NULL);
    if (code == SQLITE_OK)
        code = kap_db_define_sum(db->sqlite);
    if (code != SQLITE_OK)
        return fail_sqlite(err, db->sqlite, code, db->path, "open");
    sqlite3_extended_result_codes(db->sqlite, 0);
    KAP_TRY(exec(db, "PRAGMA locking_mode=EXCLUSIVE", "lock", err));
    KAP_TRY(exec(db, "PRAGMA journal_mode=WAL", "switch to WAL", err));
    /* A commit reaches the kernel at once, so SIGKILL loses nothing. sync_wal() later makes it durable on the disk. */
    KAP_TRY(exec(db, "PRAGMA synchronous=NORMAL;PRAGMA wal_autocheckpoint=2000;PRAGMA cache_size=-16384", "configure",
                 err));
    KAP_TRY(exec(db, "BEGIN IMMEDIATE;COMMIT", "write", err));
    KAP_TRY(migrate(db, err));
    truncate_wal(db);
    return prepare_statements(db, err);
}

/* --- Opening a copy in memory --- */

/* The offsets of the two header bytes that give a database's mode: 1 for a rollback journal, and 2 for a WAL. A
 * database in memory cannot have a WAL. */
enum { WRITE_VERSION = 18, READ_VERSION = 19, WITH_JOURNAL = 1 };

/* Returns the content of the database including its WAL, or NULL if it cannot be read. The caller frees it with
 * sqlite3_free(). */
static unsigned char *read_image(const char *path, sqlite3_int64 *ret_size)
{
    sqlite3 *file = NULL;
    unsigned char *image = NULL;
    if (sqlite3_open_v2(path, &file, SQLITE_OPEN_READWRITE, NULL) == SQLITE_OK &&
        sqlite3_db_config(file, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, NULL) == SQLITE_OK &&
        sqlite3_exec(file, "PRAGMA locking_mode=EXCLUSIVE", NULL, NULL, NULL) == SQLITE_OK)
        image = sqlite3_serialize(file, "main", ret_size, 0);
    sqlite3_close(file);
    return image;
}

static enum kap_status open_copy(struct kap_db *db, struct kap_error *err)
{
    sqlite3_int64 size = 0;
    int64_t version = 0;
    unsigned char *image = read_image(db->path, &size);
    if (image == NULL || size <= READ_VERSION) {
        sqlite3_free(image);
        return kap_fail(err, KAP_EIO, "%s cannot be read", db->path);
    }
    image[WRITE_VERSION] = image[READ_VERSION] = WITH_JOURNAL;
    int code = sqlite3_open_v2(":memory:", &db->sqlite, SQLITE_OPEN_READWRITE | SQLITE_OPEN_FULLMUTEX, NULL);
    if (code == SQLITE_OK)
        code = kap_db_define_sum(db->sqlite);
    if (code == SQLITE_OK) /* sqlite3_deserialize() takes ownership of the image, even if it fails. */
        code = sqlite3_deserialize(db->sqlite, "main", image, size, size,
                                   SQLITE_DESERIALIZE_FREEONCLOSE | SQLITE_DESERIALIZE_RESIZEABLE);
    else
        sqlite3_free(image);
    if (code != SQLITE_OK)
        return fail_sqlite(err, db->sqlite, code, db->path, "copy");
    KAP_TRY(query_int(db, "PRAGMA user_version", &version, err));
    if (version != (int64_t)db->schema->nmigrations)
        return kap_fail(err, KAP_ESTATE, "%s is of another version", db->path);
    return prepare_statements(db, err);
}

/* --- The writer thread --- */

int kap_db_bind(sqlite3_stmt *st, const struct kap_db_value *values, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct kap_db_value *v = &values[i];
        const int at = (int)i + 1;
        int code = SQLITE_OK;
        switch (v->kind) {
        case KAP_DB_NULL: code = sqlite3_bind_null(st, at); break;
        case KAP_DB_INT: code = sqlite3_bind_int64(st, at, v->i); break;
        case KAP_DB_TEXT:
            code = sqlite3_bind_text64(st, at, v->s.n ? v->s.p : "", v->s.n, SQLITE_STATIC, SQLITE_UTF8);
            break;
        case KAP_DB_BLOB: code = sqlite3_bind_blob64(st, at, v->s.n ? v->s.p : "", v->s.n, SQLITE_STATIC); break;
        }
        if (code != SQLITE_OK)
            return code;
    }
    return SQLITE_OK;
}

static enum kap_status run_step(struct kap_db *db, const struct kap_db_step *step, struct kap_error *err)
{
    sqlite3_stmt *st = db->statements[step->statement];
    int code = kap_db_bind(st, step->values, step->n);
    if (code == SQLITE_OK)
        do
            code = sqlite3_step(st);
        while (code == SQLITE_ROW);
    const enum kap_status status = code == SQLITE_DONE ? KAP_OK : fail_sqlite(err, db->sqlite, code, db->path, "write");
    db->is_disk_full |= code == SQLITE_FULL || code == SQLITE_IOERR;
    sqlite3_reset(st);
    sqlite3_clear_bindings(st);
    return status;
}

/* Runs the steps and sets `op->status`. Several steps run within a savepoint, so that a failure undoes all of them. */
static void run_operation(struct kap_db *db, struct operation *op, struct kap_error *err)
{
    const bool several = op->n > 1;
    op->status = several ? exec(db, "SAVEPOINT operation", "begin", err) : KAP_OK;
    for (size_t i = 0; i < op->n && op->status == KAP_OK; i++)
        op->status = run_step(db, &op->steps[i], err);
    if (several && sqlite3_get_autocommit(db->sqlite) == 0)
        exec(db, op->status == KAP_OK ? "RELEASE operation" : "ROLLBACK TO operation;RELEASE operation", "end", NULL);
}

/* Runs a list of operations in one transaction. Returns an error only if the whole transaction has failed. */
static enum kap_status write_group(struct kap_db *db, struct operation *group, struct kap_error *err)
{
    kap_lock(&db->connection);
    KAP_WATCH_DISK_CALL();
    db->is_disk_full = false;
    enum kap_status group_status = exec(db, "BEGIN IMMEDIATE", "begin", err);
    for (struct operation *op = group; op && group_status == KAP_OK; op = op->next) {
        run_operation(db, op, err);
        /* On a full disk SQLite may roll back the transaction by itself, and the remaining operations would fail
         * too. */
        if (db->is_disk_full || sqlite3_get_autocommit(db->sqlite) != 0)
            group_status = op->status == KAP_OK ? KAP_EIO : op->status;
    }
    if (group_status == KAP_OK)
        group_status = exec(db, "COMMIT", "commit", err);
    if (group_status != KAP_OK && sqlite3_get_autocommit(db->sqlite) == 0)
        exec(db, "ROLLBACK", "roll back", NULL);
    kap_unlock(&db->connection);
    return group_status;
}

/* Calls the callbacks of a group, removes the finished operations from *group, and returns them. If the whole group has
 * failed, the operations without a callback stay in *group for a retry, unless the database is closing. */
static struct operation *finish_operations(struct kap_db *db, struct operation **group, enum kap_status group_status,
                                           const struct kap_error *err)
{
    struct operation *finished = NULL, **at = group;
    while (*at) {
        struct operation *op = *at;
        if (group_status != KAP_OK && !op->done && !db->is_closing) {
            at = &op->next;
            continue;
        }
        if (group_status != KAP_OK)
            op->status = group_status;
        if (op->done)
            op->done(op->ctx, op->token, op->status, op->status == KAP_OK ? NULL : err);
        *at = op->next;
        op->next = finished;
        finished = op;
    }
    return finished;
}

/* Tests whether the disk has space again, by writing and deleting about as much as one group needs. It is used when no
 * operation is queued, because SQLite notices a full disk only when it writes. */
static enum kap_status probe_disk(struct kap_db *db, struct kap_error *err)
{
    kap_lock(&db->connection);
    enum kap_status status = exec(db,
                                  "BEGIN IMMEDIATE;CREATE TABLE IF NOT EXISTS probe (x BLOB);"
                                  "INSERT INTO probe VALUES (zeroblob(65536));COMMIT",
                                  "write", err);
    if (status == KAP_OK)
        status = exec(db, "DROP TABLE probe", "write", err);
    if (status != KAP_OK && sqlite3_get_autocommit(db->sqlite) == 0)
        exec(db, "ROLLBACK", "roll back", NULL);
    kap_unlock(&db->connection);
    return status;
}

/* Syncs the WAL and returns whether that has worked. A failure sets `is_failing`, like a failed write. */
static bool sync_wal(struct kap_db *db)
{
    /* Closing a second descriptor of a file would release its POSIX locks. This is safe here, because SQLite locks only
     * the main file and never the WAL. */
    if (db->wal_fd < 0)
        db->wal_fd = open(db->wal_path, O_RDWR | O_CLOEXEC);
    const bool is_synced = db->wal_fd < 0 || kap_sync_log_file(db->wal_fd, db->wal_path, &db->connection);
    kap_lock(&db->lock);
    db->stats.syncs++;
    db->is_failing = db->is_failing || !is_synced;
    kap_unlock(&db->lock);
    return is_synced;
}

static bool has_callback(const struct operation *group)
{
    while (group && !group->done)
        group = group->next;
    return group;
}

/* Writes a group, or probes the disk if the group is empty, and updates the statistics. Afterwards *group has the
 * operations to retry, and *finished those to free. Returns whether a group was committed. */
static bool run_group(struct kap_db *db, struct operation **group, struct operation **finished)
{
    struct kap_error err = { 0 };
    const bool has_operations = *group;
    enum kap_status group_status = KAP_OK;
    if (has_operations)
        group_status = write_group(db, *group, &err);
    else if (db->is_failing)
        group_status = probe_disk(db, &err);
    /* A failure raises a problem, and the delayed sync tries again. */
    if (group_status == KAP_OK && !db->syncs_on_request && has_callback(*group))
        (void)sync_wal(db);
    *finished = finish_operations(db, group, group_status, &err);

    uint64_t operations = 0, failures = 0;
    for (const struct operation *op = *finished; op; op = op->next) {
        operations++;
        failures += op->status != KAP_OK;
    }
    kap_lock(&db->lock);
    db->stats.operations += operations;
    db->stats.failures += failures;
    db->failures_since_flush += failures;
    db->stats.commits += has_operations && group_status == KAP_OK;
    db->is_failing = group_status != KAP_OK;
    kap_unlock(&db->lock);
    return has_operations && group_status == KAP_OK;
}

/* Removes up to GROUP_OPERATIONS from the queue and returns them, or NULL if it is empty. The caller holds the lock. */
static struct operation *take_group(struct kap_db *db, size_t *ret_n)
{
    struct operation *group = db->first, *end = NULL;
    size_t n = 0;
    for (struct operation *op = group; op && n < GROUP_OPERATIONS; op = op->next) {
        n++;
        end = op;
    }
    if (end) {
        db->first = end->next;
        if (!db->first)
            db->last = &db->first;
        end->next = NULL;
    }
    *ret_n = n;
    return group;
}

static void free_group(struct operation *op)
{
    while (op) {
        struct operation *next = op->next;
        kap_free(op);
        op = next;
    }
}

/* Puts operations back at the front of the queue for a retry. The caller holds the lock. */
static void requeue(struct kap_db *db, struct operation *kept)
{
    if (!kept)
        return;
    struct operation *end = kept;
    for (; end->next; end = end->next)
        continue;
    end->next = db->first;
    if (!db->first)
        db->last = &end->next;
    db->first = kept;
}

static void count_operations(const struct operation *op, size_t *n, size_t *bytes)
{
    for (*n = 0, *bytes = 0; op; op = op->next) {
        (*n)++;
        *bytes += op->bytes;
    }
}

static int64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * KAP_S + t.tv_nsec;
}

/* Empties the WAL and frees SQLite's page cache. The caller holds the lock, which is released meanwhile. */
static void release_cache(struct kap_db *db)
{
    db->has_cached_pages = false;
    kap_unlock(&db->lock);
    kap_lock(&db->connection);
    truncate_wal(db);
    sqlite3_db_release_memory(db->sqlite);
    kap_unlock(&db->connection);
    kap_lock(&db->lock);
}

/* Waits until there are operations to write, a sync is due or the database is closing. `sync_at_ns` is INT64_MAX if no
 * sync is scheduled. While nothing can be written, operations wait until `retry_at_ns`. The caller holds the lock. */
static void wait_for_work(struct kap_db *db, int64_t sync_at_ns, int64_t retry_at_ns)
{
    while (!db->is_closing && !db->sync_wanted) {
        int64_t until_ns = sync_at_ns;
        if (db->is_failing)
            until_ns = KAP_MIN(until_ns, retry_at_ns);
        else if (db->first)
            return;
        const bool is_idle = until_ns == INT64_MAX;
        if (is_idle && !db->has_cached_pages) {
            kap_cond_wait(&db->work, &db->lock);
            continue;
        }
        if (is_idle)
            until_ns = now_ns() + IDLE_AFTER_MS * KAP_MS;
        else if (until_ns <= now_ns())
            return;
        if (kap_cond_wait_for(&db->work, &db->lock, until_ns - now_ns()) == ETIMEDOUT && is_idle)
            release_cache(db);
    }
}

static void *run_writer(void *arg)
{
    struct kap_db *db = arg;
    int64_t sync_at_ns = INT64_MAX, retry_at_ns = 0;
    kap_lock(&db->lock);
    for (;;) {
        wait_for_work(db, db->syncs_on_request ? INT64_MAX : sync_at_ns, retry_at_ns);
        if (!db->first && db->is_closing)
            break;
        struct operation *group = take_group(db, &db->in_progress), *finished = NULL;
        const bool sync_wanted = db->sync_wanted;
        db->sync_wanted = false;
        kap_unlock(&db->lock);
        if ((group || db->is_failing) && run_group(db, &group, &finished) && sync_at_ns == INT64_MAX)
            sync_at_ns = now_ns() + SYNC_DELAY_MS * KAP_MS;
        retry_at_ns = now_ns() + RETRY_MS * KAP_MS;
        if (db->syncs_on_request ? sync_wanted : sync_at_ns <= now_ns())
            sync_at_ns = sync_wal(db) ? INT64_MAX : now_ns() + KAP_SYNC_AGAIN_NS;
        kap_lock(&db->lock);
        size_t n, bytes;
        count_operations(finished, &n, &bytes);
        requeue(db, group);
        free_group(finished);
        db->in_progress = 0;
        db->has_cached_pages = true;
        db->queued -= n;
        db->queued_bytes -= bytes;
        db->has_unsynced = sync_at_ns != INT64_MAX;
        pthread_cond_broadcast(&db->space);
        if (!db->first || db->is_failing)
            pthread_cond_broadcast(&db->idle);
    }
    kap_unlock(&db->lock);
    return NULL;
}

/* --- Creation and destruction --- */

static void free_db(struct kap_db *db)
{
    for (size_t i = 0; db->statements && i < db->schema->nstatements; i++)
        sqlite3_finalize(db->statements[i]);
    sqlite3_close(db->sqlite);
    if (db->wal_fd >= 0)
        close(db->wal_fd);
    pthread_cond_destroy(&db->work);
    pthread_cond_destroy(&db->space);
    pthread_cond_destroy(&db->idle);
    kap_mutex_destroy(&db->lock);
    kap_mutex_destroy(&db->connection);
    kap_free(db->statements);
    kap_free(db->wal_path);
    kap_free(db->path);
    kap_free(db);
}

/* Creates the handle, connects to SQLite with `open_sqlite_fn`, and starts the writer thread. */
static enum kap_status open_db(const char *path, const struct kap_db_schema *schema,
                               enum kap_status (*open_sqlite_fn)(struct kap_db *db, struct kap_error *err),
                               struct kap_db **ret, struct kap_error *err)
{
    struct kap_db *db = KAP_NEW(struct kap_db);
    db->path = kap_strdup(path);
    db->wal_path = kap_asprintf("%s-wal", path);
    db->wal_fd = -1;
    db->schema = schema;
    db->last = &db->first;
    kap_mutex_init(&db->connection, "storage/db:connection");
    kap_mutex_init(&db->lock, "storage/db");
    kap_cond_init(&db->work);
    kap_cond_init(&db->space);
    kap_cond_init(&db->idle);
    enum kap_status status = open_sqlite_fn(db, err);
    if (status == KAP_OK && kap_thread_start(&db->thread, "store", run_writer, db) != 0)
        status = kap_fail(err, KAP_EIO, "%s: cannot start the writer thread", path);
    if (status != KAP_OK) {
        free_db(db);
        return status;
    }
    db->has_thread = true;
    *ret = db;
    return KAP_OK;
}

enum kap_status kap_db_open(const char *path, const struct kap_db_schema *schema, struct kap_db **ret,
                            struct kap_error *err)
{
    return open_db(path, schema, open_sqlite, ret, err);
}

enum kap_status kap_db_open_copy(const char *path, const struct kap_db_schema *schema, struct kap_db **ret,
                                 struct kap_error *err)
{
    return open_db(path, schema, open_copy, ret, err);
}

void kap_db_close(struct kap_db *db)
{
    if (!db)
        return;
    kap_lock(&db->lock);
    db->is_closing = true;
    pthread_cond_signal(&db->work);
    kap_unlock(&db->lock);
    if (db->has_thread)
        kap_thread_join(db->thread);
    free_db(db);
}

/* --- Queuing and reading --- */

/* Copies a string to *at, advances *at, and returns the copy. */
static struct kap_str copy_bytes(char **at, struct kap_str s)
{
    if (s.n == 0)
        return s;
    memcpy(*at, s.p, s.n);
    const struct kap_str copy = kap_strn(*at, s.n);
    *at += s.n;
    return copy;
}

static struct operation *copy_operation(const struct kap_db_operation *from)
{
    size_t nvalues = 0, nbytes = 0;
    for (size_t i = 0; i < from->n; i++) {
        nvalues += from->steps[i].n;
        for (size_t k = 0; k < from->steps[i].n; k++)
            nbytes += from->steps[i].values[k].s.n;
    }
    const size_t bytes = sizeof(struct operation) + from->n * sizeof *from->steps +
                         nvalues * sizeof(struct kap_db_value) + nbytes;
    struct operation *op = kap_alloc(bytes);
    *op = (struct operation){
        .bytes = bytes, .done = from->done, .ctx = from->ctx, .token = from->token, .n = from->n
    };
    struct kap_db_value *values = (struct kap_db_value *)&op->steps[op->n];
    char *at = (char *)&values[nvalues];
    for (size_t i = 0; i < op->n; i++) {
        const struct kap_db_step *step = &from->steps[i];
        op->steps[i] = (struct kap_db_step){ step->statement, step->n, values };
        for (size_t k = 0; k < step->n; k++, values++) {
            *values = step->values[k];
            values->s = copy_bytes(&at, step->values[k].s);
        }
    }
    return op;
}

void kap_db_run(struct kap_db *db, const struct kap_db_operation *from)
{
    struct operation *op = copy_operation(from);
    kap_lock(&db->lock);
    while (db->queued_bytes > QUEUE_BYTES && !kap_db_is_failing(db) && !kap_on_loop())
        (void)kap_cond_wait_for(&db->space, &db->lock, KAP_STALL_TICK_NS);
    if (!db->first) /* If the queue is not empty, the writer has been woken already. */
        pthread_cond_signal(&db->work);
    *db->last = op;
    db->last = &op->next;
    db->queued++;
    db->queued_bytes += op->bytes;
    kap_unlock(&db->lock);
}

void kap_db_sync_when_asked(struct kap_db *db)
{
    kap_lock(&db->lock);
    db->syncs_on_request = true;
    kap_unlock(&db->lock);
}

bool kap_db_is_synced(struct kap_db *db)
{
    kap_lock(&db->lock);
    const bool idle = !db->first && !db->in_progress && !db->is_failing, is_synced = idle && !db->has_unsynced;
    if (idle && db->has_unsynced && db->syncs_on_request) {
        db->sync_wanted = true;
        pthread_cond_signal(&db->work);
    }
    kap_unlock(&db->lock);
    return is_synced;
}

bool kap_db_is_failing(const struct kap_db *db)
{
    return db->is_failing || kap_disk_is_stalled();
}

enum kap_status kap_db_flush(struct kap_db *db, struct kap_error *err)
{
    kap_lock(&db->lock);
    pthread_cond_signal(&db->work);
    while ((db->first || db->in_progress) && !kap_db_is_failing(db))
        (void)kap_cond_wait_for(&db->idle, &db->lock, KAP_STALL_TICK_NS);
    const bool failing = db->is_failing || db->first || db->in_progress;
    const uint64_t failures = db->failures_since_flush;
    db->failures_since_flush = 0;
    kap_unlock(&db->lock);
    if (failing)
        return kap_fail(err, KAP_EIO, "%s cannot be written", db->path);
    if (failures)
        return kap_fail(err, KAP_EIO, "%s: %llu operations failed", db->path, (unsigned long long)failures);
    return KAP_OK;
}

enum kap_status kap_db_read(struct kap_db *db, const char *sql, const struct kap_db_value *values, size_t n,
                            kap_db_row_fn row, void *ctx, struct kap_error *err)
{
    if (kap_disk_is_stalled()) /* The writer may hang while it has the connection. */
        return kap_fail(err, KAP_EIO, "%s cannot be read: the disk does not respond", db->path);
    kap_lock(&db->connection);
    sqlite3_stmt *st = NULL;
    int code = sqlite3_prepare_v2(db->sqlite, sql, -1, &st, NULL);
    if (code == SQLITE_OK)
        code = kap_db_bind(st, values, n);
    if (code == SQLITE_OK) {
        while ((code = sqlite3_step(st)) == SQLITE_ROW)
            if (!row(ctx, st)) {
                code = SQLITE_DONE;
                break;
            }
    }
    const enum kap_status status = code == SQLITE_DONE ? KAP_OK : fail_sqlite(err, db->sqlite, code, db->path, "read");
    sqlite3_finalize(st);
    kap_unlock(&db->connection);
    kap_lock(&db->lock);
    db->has_cached_pages = true;
    pthread_cond_signal(&db->work);
    kap_unlock(&db->lock);
    return status;
}

struct kap_str kap_db_column(struct sqlite3_stmt *row, int column)
{
    const char *p = sqlite3_column_blob(row, column);
    return p ? kap_strn(p, (size_t)sqlite3_column_bytes(row, column)) : kap_str("");
}

struct kap_db_stats kap_db_stats(struct kap_db *db)
{
    kap_lock(&db->lock);
    struct kap_db_stats stats = db->stats;
    stats.queued = db->queued;
    stats.queued_bytes = db->queued_bytes;
    stats.failing = db->is_failing;
    kap_unlock(&db->lock);
    return stats;
}

static bool ignore_row(void *ctx, sqlite3_stmt *row)
{
    return true;
}

enum kap_status kap_db_copy(struct kap_db *db, const char *path, struct kap_error *err)
{
    const struct kap_db_value target = kap_db_text(kap_str(path));
    (void)kap_db_flush(db, NULL); /* A failure is ignored, as the committed data can still be copied to another disk. */
    return kap_db_read(db, "VACUUM INTO ?1", &target, 1, ignore_row, NULL, err);
}
