/* Implements the write-behind queue in front of a database (storage/write_behind.h). The thread `store log` writes
 * operations in groups to the redo log (storage/redo.h), and later passes them to the database. An operation moves
 * through four lists, and can be cancelled in any of them:
 *
 *    queue     not logged yet
 *    logging   in the group that is being written to the log
 *    recent    logged in the current file of the redo log
 *    older     logged in the other file, and next to be passed to the database
 *
 * When the database has durably stored all older operations, the log switches files, and the recent ones become the
 * older ones. */
#include "storage/write_behind.h"

#include "base/time/duration.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/memory/free_list.h"
#include "base/system/memory_size.h"
#include "base/threads/thread.h"
#include "storage/redo.h"
#include "storage/stall.h"
#include "storage/sync.h"
#include <fcntl.h>
#include <sqlite3.h>
#include <time.h>
#include <unistd.h>

enum {
    /* Memory for operations above which kap_write_behind_run() blocks. */
    QUEUE_BYTES = 256 << 20,
    /* Operations are passed to the database at once when they take this part of the memory, or half of QUEUE_BYTES. */
    DEFERRED_DIVISOR = 32,
    /* With this many operations queued, they are logged without waiting for more. */
    FULL_GROUP_OPERATIONS = 8192,
    /* Size of a log file at which the log switches files, if the database keeps up. */
    LOG_BYTES = 128 << 20,
    /* Number of operations that are passed to the database at a time. */
    APPLY_OPERATIONS = 1024,
    /* Most operations that one sort visits, which holds the lock for some milliseconds. */
    SORT_OPERATIONS = 65536,
    /* Pause between attempts while nothing can be written. */
    RETRY_MS = 250,
    /* A disk with less free space counts as full. */
    MIN_FREE_BYTES = 65536,
    /* Delay from a write to its sync. With 1 ms of lingering and the sync itself, this makes about 10 ms. */
    SYNC_DELAY_MS = 8,
    /* Before a longer wait, the free list is emptied. */
    UNUSED_MS = 100,
    /* Interval for polling a database that is busy. */
    POLL_MS = 5,
    /* More bytes of operations count as a burst, which is passed to the database as soon as it is over. */
    BURST_BYTES = 1 << 20,
    /* A burst is over when less than this has arrived within `apply_ns` / CALM_DIVISOR. */
    CALM_BYTES = 128 << 10,
    CALM_DIVISOR = 5,
};

/* The list that an operation is in. */
enum stage { QUEUED, LOGGING, RECENT, OLDER };

/* A queued operation. The values of its steps, and then its name and their bytes, follow the steps in the same
 * allocation. */
struct operation {
    struct operation *next, *prev;
    /* Size of the allocation. */
    size_t bytes;
    enum stage stage;
    /* The operation was cancelled while it was being logged. */
    bool is_cancelled;
    /* A sorted operation gets KAP_DB_IN_ORDER, so that it is not sorted again. */
    enum kap_db_order order;
    kap_db_done_fn done;
    void *ctx;
    uint64_t token;
    /* Identifies the operation in the redo log. */
    uint64_t number;
    struct kap_str name;
    /* Number of steps. It is set to 0 if the operation is cancelled before it is logged. */
    size_t n;
    struct kap_db_step steps[];
};

struct list {
    struct operation *first, *last;
};

struct kap_write_behind {
    /* The database. It equals `copy` until the disk has space. */
    struct kap_db *_Atomic db;
    /* The copy in memory, or NULL if the disk had space at the start. */
    struct kap_db *copy;
    char *path;
    const struct kap_db_schema *schema;
    /* Used only by the log thread. NULL until the disk has space. */
    struct kap_redo *redo;
    struct kap_write_behind_times times;
    pthread_t thread;
    bool has_thread;

    /* Protects all fields below. */
    kap_mutex lock;
    /* `work` wakes the log thread, `space` the callers that wait for memory, and `idle` those in wait_idle(). */
    pthread_cond_t work, space, idle;
    /* Operations that are not logged yet, and those that are being logged. */
    struct list queue, logging;
    /* Operations in the current and in the other log file that the database does not have yet. */
    struct list recent, older;
    /* Maps names to the operations that have not been passed to the database. */
    struct kap_map *names;
    /* Number of operations in `queue` that are not cancelled. */
    size_t nqueued;
    /* Memory of all operations. It may be read without the lock. */
    _Atomic size_t bytes;
    /* The value of `bytes` above which operations are no longer deferred. */
    size_t deferred_bytes;
    /* Memory of freed operations, for reuse. */
    struct kap_free_list free_list;
    /* The latest operation number, and the numbers of logged operations whose cancellation has yet to be logged. */
    uint64_t last_number, *cancelled;
    size_t ncancelled, cancelled_cap;
    /* When the oldest unlogged work arrived, and when `recent` got its first operation. */
    int64_t first_at_ns, recent_at_ns;
    /* When `arrived_bytes` last reached CALM_BYTES. */
    int64_t busy_at_ns;
    /* Bytes of operations queued since `busy_at_ns`. */
    size_t arrived_bytes;
    /* Numbers of callers that wait in kap_write_behind_flush() and in kap_write_behind_apply_all(). */
    size_t flush_waiters, apply_waiters;
    /* The number of groups that have been logged, and how many of them the latest attempt to sync has covered. */
    uint64_t logged_groups, synced_groups;
    /* The number of callers that wait for that attempt. */
    size_t sync_waiters;
    /* Some operations have left the lists, but are not in the database's queue yet. */
    bool is_applying;
    bool is_closing;
    /* The log cannot be written at present. It may be read without the lock. */
    _Atomic bool is_failing;
};

static int64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * KAP_S + t.tv_nsec;
}

/* --- Lists --- */

/* Inserts an operation before `next`, or at the end if that is NULL. */
static void insert_before(struct list *l, struct operation *op, struct operation *next)
{
    op->next = next;
    op->prev = next ? next->prev : l->last;
    *(op->prev ? &op->prev->next : &l->first) = op;
    *(next ? &next->prev : &l->last) = op;
}

static void append(struct list *l, struct operation *op)
{
    insert_before(l, op, NULL);
}

static void remove_from_list(struct list *l, struct operation *op)
{
    *(op->prev ? &op->prev->next : &l->first) = op->next;
    *(op->next ? &op->next->prev : &l->last) = op->prev;
}

static struct list take_all(struct list *l)
{
    const struct list all = *l;
    *l = (struct list){ 0 };
    return all;
}

/* --- Operations: the caller holds the lock --- */

static void free_operation(struct kap_write_behind *b, struct operation *op)
{
    b->bytes -= op->bytes;
    kap_free_list_give(&b->free_list, op, op->bytes);
}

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

/* Copies an operation into one allocation, and assigns it the next number. */
static struct operation *copy_operation(struct kap_write_behind *b, const struct kap_db_operation *from)
{
    size_t nvalues = 0, nbytes = from->name.n;
    for (size_t i = 0; i < from->n; i++) {
        nvalues += from->steps[i].n;
        for (size_t k = 0; k < from->steps[i].n; k++)
            nbytes += from->steps[i].values[k].s.n;
    }
    const size_t bytes = sizeof(struct operation) + from->n * sizeof *from->steps +
                         nvalues * sizeof(struct kap_db_value) + nbytes;
    struct operation *op = kap_free_list_take(&b->free_list, bytes);
    *op = (struct operation){ .bytes = bytes,
                              .order = from->order,
                              .done = from->done,
                              .ctx = from->ctx,
                              .token = from->token,
                              .number = ++b->last_number,
                              .n = from->n };
    struct kap_db_value *values = (struct kap_db_value *)&op->steps[op->n];
    char *at = (char *)&values[nvalues];
    op->name = copy_bytes(&at, from->name);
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

/* Removes the operation from `names`, unless a later one has taken over its name. */
static void forget_name(struct kap_write_behind *b, const struct operation *op)
{
    if (op->name.n && kap_map_get(b->names, op->name) == op)
        kap_map_del(b->names, op->name);
}

/* Starts the linger time and wakes the log thread, because there is new work. `had_work` says whether there was some
 * already. */
static void wake_log_thread(struct kap_write_behind *b, bool had_work)
{
    if (had_work)
        return; /* The thread has been woken already. */
    b->first_at_ns = now_ns();
    pthread_cond_signal(&b->work);
}

/* Returns whether operations or cancellations are waiting to be logged. */
static bool has_work(const struct kap_write_behind *b)
{
    return b->queue.first || b->ncancelled;
}

/* Cancels and frees an operation that is in the log. The cancellation is logged with the next group. */
static void cancel_logged(struct kap_write_behind *b, struct operation *op)
{
    wake_log_thread(b, has_work(b));
    KAP_GROW(b->cancelled, b->cancelled_cap, b->ncancelled + 1);
    b->cancelled[b->ncancelled++] = op->number;
    free_operation(b, op);
}

/* Cancels an operation in any list. The caller has already removed or replaced its entry in `names`. */
static void cancel_operation(struct kap_write_behind *b, struct operation *op)
{
    switch (op->stage) {
    case QUEUED: /* The operation stays in the queue, so that its callback is called in order. */
        b->nqueued -= op->n > 0;
        op->n = 0;
        return;
    case LOGGING: op->is_cancelled = true; return;
    case RECENT:
    case OLDER:
        remove_from_list(op->stage == RECENT ? &b->recent : &b->older, op);
        cancel_logged(b, op);
        return;
    }
}

/* --- Opening the files --- */

/* Returns the base path of the redo log. The caller frees it. */
static char *make_redo_path(const struct kap_write_behind *b)
{
    return kap_asprintf("%s-redo", b->path);
}

static bool ignore_row(void *ctx, struct sqlite3_stmt *row)
{
    return true;
}

/* Executes SQL on the caller's thread, bypassing the database's queue. */
static enum kap_status exec_directly(struct kap_db *db, const char *sql, struct kap_error *err)
{
    return kap_db_read(db, sql, NULL, 0, ignore_row, NULL, err);
}

/* Tests whether the disk has `bytes` of free space, by allocating a temporary file. */
static bool has_disk_space(const struct kap_write_behind *b, size_t bytes)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s-room", b->path);
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    const bool has = fd >= 0 && posix_fallocate(fd, 0, (off_t)bytes) == 0;
    if (fd >= 0)
        close(fd);
    unlink(path);
    return has;
}

/* Returns the free space that opening needs. The content of the redo log is written twice: into SQLite's write-ahead
 * log, and into the database file. */
static size_t space_needed_to_open(const struct kap_write_behind *b)
{
    KAP_AUTO_FREE char *log = make_redo_path(b);
    return MIN_FREE_BYTES + 2 * kap_redo_leftover_bytes(log);
}

/* The context of replay_statement(). */
struct replay_context {
    const char *path;
    const struct kap_db_schema *schema;
    struct kap_db *db; /* NULL until the first statement is replayed. */
};

/* Executes one statement from the redo log. For the first one, it opens the database and begins a transaction. */
static enum kap_status replay_statement(void *ctx, struct kap_str sql, const struct kap_db_value *values, size_t n,
                                        struct kap_error *err)
{
    struct replay_context *c = ctx;
    if (!c->db) {
        KAP_TRY(kap_db_open(c->path, c->schema, &c->db, err));
        KAP_TRY(exec_directly(c->db, "BEGIN IMMEDIATE", err));
    }
    KAP_AUTO_FREE char *text = kap_strndup(sql.p, sql.n);
    return kap_db_read(c->db, text, values, n, ignore_row, NULL, err);
}

/* Applies what the previous process has left in the redo log. The database is not migrated first, because the logged
 * SQL was written for its present schema. The checkpoint makes the changes durable in the database. */
static enum kap_status replay_redo_log(const struct kap_write_behind *b, const char *log, struct kap_error *err)
{
    struct kap_db_schema unmigrated = *b->schema;
    unmigrated.nstatements = 0;
    unmigrated.keeps_version = true;
    struct replay_context c = { .path = b->path, .schema = &unmigrated };
    enum kap_status status = kap_redo_replay(log, b->schema->statements, b->schema->nstatements, replay_statement, &c,
                                             err);
    if (status == KAP_OK && c.db)
        status = exec_directly(c.db, "COMMIT", err);
    if (status == KAP_OK && c.db)
        status = exec_directly(c.db, "PRAGMA wal_checkpoint(FULL)", err);
    kap_db_close(c.db);
    return status;
}

/* Replays the redo log, and then opens the database and an empty log. */
static enum kap_status open_on_disk(struct kap_write_behind *b, struct kap_error *err)
{
    KAP_AUTO_FREE char *log = make_redo_path(b);
    struct kap_db *db = NULL;
    KAP_TRY(replay_redo_log(b, log, err));
    KAP_TRY(kap_db_open(b->path, b->schema, &db, err));
    kap_db_sync_when_asked(db);
    const enum kap_status st = kap_redo_open(log, b->schema->statements, b->schema->nstatements, &b->redo, err);
    if (st == KAP_OK)
        b->db = db;
    else
        kap_db_close(db);
    return st;
}

/* --- The log thread: writing the redo log --- */

static void call_callback(const struct operation *op, enum kap_status status, const struct kap_error *err)
{
    if (op->done)
        op->done(op->ctx, op->token, status, status == KAP_OK ? NULL : err);
}

/* Decides what happens to an operation after the attempt to log its group. If it was logged, it joins `recent`, and if
 * it was cancelled, it is freed. After a failure, an operation with a callback is dropped, as its caller has received
 * the error, and any other goes to `retry`. The caller holds the lock. */
static void route_after_logging(struct kap_write_behind *b, struct operation *op, bool is_logged, struct list *retry)
{
    if (op->n == 0) {
        free_operation(b, op);
    } else if (op->is_cancelled && is_logged) {
        cancel_logged(b, op);
    } else if (op->is_cancelled) {
        free_operation(b, op);
    } else if (is_logged || b->is_closing) { /* When closing, the database may still accept what the log did not. */
        if (!b->recent.first)
            b->recent_at_ns = now_ns();
        op->stage = RECENT;
        append(&b->recent, op);
    } else if (op->done) {
        forget_name(b, op);
        free_operation(b, op);
    } else {
        op->stage = QUEUED;
        append(retry, op);
        b->nqueued++;
    }
}

/* Puts operations back at the front of the queue for a retry. */
static void requeue(struct kap_write_behind *b, struct list retry)
{
    if (!retry.first)
        return;
    retry.last->next = b->queue.first;
    if (b->queue.first)
        b->queue.first->prev = retry.last;
    else
        b->queue.last = retry.last;
    b->queue.first = retry.first;
}

/* Writes the cancellations and the operations in `logging` to the redo log. If the disk was full at the start, it first
 * tries to open the files. The lock is not held. */
static enum kap_status write_group(struct kap_write_behind *b, const uint64_t *cancelled, size_t ncancelled,
                                   struct kap_error *err)
{
    if (!b->redo && !has_disk_space(b, space_needed_to_open(b)))
        return kap_fail(err, KAP_EIO, "%s: the disk is full", b->path);
    if (!b->redo)
        KAP_TRY(open_on_disk(b, err));
    if (b->is_failing) { /* Much may have accumulated, so check for space before encoding it all. */
        size_t bytes = 0;
        for (const struct operation *op = b->logging.first; op; op = op->next)
            bytes += op->n ? op->bytes : 0;
        KAP_TRY(kap_redo_check_space(b->redo, bytes, err));
    }
    for (size_t i = 0; i < ncancelled; i++)
        kap_redo_cancel(b->redo, cancelled[i]);
    for (const struct operation *op = b->logging.first; op; op = op->next)
        if (op->n)
            kap_redo_add(b->redo, op->number, op->steps, op->n);
    KAP_WATCH_DISK_CALL();
    return kap_redo_write(b->redo, err);
}

/* Logs all queued work with one write, and calls the callbacks. Returns false if nothing can be written. The caller
 * holds the lock, which is released meanwhile. */
static bool log_group(struct kap_write_behind *b)
{
    b->logging = take_all(&b->queue);
    b->nqueued = 0;
    for (struct operation *op = b->logging.first; op; op = op->next)
        op->stage = LOGGING;
    uint64_t *cancelled = b->cancelled;
    const size_t ncancelled = b->ncancelled;
    b->cancelled = NULL;
    b->ncancelled = b->cancelled_cap = 0;
    kap_unlock(&b->lock);

    struct kap_error err = { 0 };
    const enum kap_status status = write_group(b, cancelled, ncancelled, &err);
    for (const struct operation *op = b->logging.first; op; op = op->next)
        call_callback(op, op->n ? status : KAP_OK, &err);

    kap_lock(&b->lock);
    b->is_failing = status != KAP_OK;
    for (size_t i = 0; i < ncancelled && b->is_failing && !b->is_closing; i++) {
        KAP_GROW(b->cancelled, b->cancelled_cap, b->ncancelled + 1);
        b->cancelled[b->ncancelled++] = cancelled[i];
    }
    kap_free(cancelled);
    struct list group = take_all(&b->logging), retry = { 0 };
    for (struct operation *op = group.first, *next; op; op = next) {
        next = op->next;
        route_after_logging(b, op, status == KAP_OK, &retry);
    }
    requeue(b, retry);
    b->first_at_ns = now_ns();
    pthread_cond_broadcast(&b->space);
    pthread_cond_broadcast(&b->idle);
    return status == KAP_OK;
}

/* --- The log thread: passing operations to the database --- */

/* Switches the redo log to its other file, and makes the recent operations the older ones. Returns false, and does not
 * switch, if the database has not yet synced the operations of that file. The caller holds the lock, which is released
 * meanwhile. */
static bool switch_log_file(struct kap_write_behind *b)
{
    kap_unlock(&b->lock);
    const bool is_synced = kap_db_is_synced(b->db);
    if (is_synced)
        kap_redo_switch_file(b->redo);
    kap_lock(&b->lock);
    pthread_cond_broadcast(&b->idle);
    if (!is_synced)
        return false;
    b->older = take_all(&b->recent);
    for (struct operation *op = b->older.first; op; op = op->next)
        op->stage = OLDER;
    return true;
}

static int compare_names(const void *a, const void *b)
{
    return kap_str_cmp((*(const struct operation *const *)a)->name, (*(const struct operation *const *)b)->name);
}

/* If the list begins with an operation that is named by its key, sorts all of those up to the next one that must stay
 * in order, and puts them just before that one. In the order of their arrival, each would change another page of a
 * large table, and each commit would write all these pages. The caller holds the lock. */
static void sort_by_key(struct list *l)
{
    if (l->first->order != KAP_DB_BY_KEY)
        return;
    KAP_AUTO_FREE struct operation **v = NULL;
    size_t n = 0, cap = 0;
    struct operation *end = l->first;
    for (size_t visited = 0; end && end->order != KAP_DB_IN_ORDER && visited < SORT_OPERATIONS; visited++) {
        struct operation *op = end;
        end = op->next;
        if (op->order != KAP_DB_BY_KEY)
            continue;
        KAP_GROW(v, cap, n + 1);
        v[n++] = op;
        op->order = KAP_DB_IN_ORDER;
        remove_from_list(l, op);
    }
    if (n > 1)
        qsort((void *)v, n, sizeof *v, compare_names);
    for (size_t i = 0; i < n; i++)
        insert_before(l, v[i], end);
}

/* Moves up to `most` operations from a list into the database's queue. The caller holds the lock, which is released
 * meanwhile. */
static void apply_operations(struct kap_write_behind *b, struct list *from, int most)
{
    struct list some = { 0 };
    for (int i = 0; i < most && from->first; i++) {
        sort_by_key(from);
        struct operation *op = from->first;
        remove_from_list(from, op);
        forget_name(b, op);
        append(&some, op);
    }
    b->is_applying = true;
    kap_unlock(&b->lock);
    for (const struct operation *op = some.first; op; op = op->next)
        kap_db_run(b->db, &(struct kap_db_operation){ .steps = op->steps, .n = op->n });
    kap_lock(&b->lock);
    b->is_applying = false;
    for (struct operation *op = some.first, *next; op; op = next) {
        next = op->next;
        free_operation(b, op);
    }
    pthread_cond_broadcast(&b->space); /* Logged operations count toward the memory limit too. */
}

/* Passes some older operations to the database. Returns false if its queue is too long for more. */
static bool apply_older(struct kap_write_behind *b)
{
    const bool has_capacity = kap_db_stats(b->db).queued < APPLY_OPERATIONS;
    if (has_capacity)
        apply_operations(b, &b->older, APPLY_OPERATIONS);
    pthread_cond_broadcast(&b->idle); /* Waiting callers must notice if the database is failing. */
    return has_capacity;
}

/* The log thread's schedule, by the monotonic clock. */
struct schedule {
    /* The earliest times to sync the log, to retry a failed write, and to poll a busy database. */
    int64_t sync, retry, poll;
    /* When the log last switched files. The older operations wait from then on, as many will be cancelled soon. */
    int64_t switched;
};

/* Returns when the next group is to be logged: 0 for at once, or INT64_MAX if there is no work. The caller holds the
 * lock. */
static int64_t next_group_time(const struct kap_write_behind *b, const struct schedule *t)
{
    if (b->is_failing && !b->is_closing)
        return t->retry;
    if (!has_work(b))
        return INT64_MAX;
    const bool at_once = b->flush_waiters || b->apply_waiters || b->is_closing || b->nqueued >= FULL_GROUP_OPERATIONS;
    return at_once ? 0 : b->first_at_ns + b->times.linger_ns;
}

/* Returns when older operations are next to be passed to the database, or else when the log is to switch files. Returns
 * INT64_MAX if neither is needed. The caller holds the lock. */
static int64_t next_database_time(const struct kap_write_behind *b, const struct schedule *t)
{
    if (!b->redo)
        return INT64_MAX;
    const bool at_once = b->apply_waiters || b->bytes > b->deferred_bytes;
    const int64_t burst_end_ns = b->bytes > BURST_BYTES ? b->busy_at_ns + b->times.apply_ns / CALM_DIVISOR : INT64_MAX;
    const int64_t wait_ns = KAP_MAX(b->times.apply_ns, b->bytes > BURST_BYTES ? 0 : b->times.quiet_apply_ns);
    if (b->older.first)
        return KAP_MAX(t->poll, at_once ? 0 : KAP_MIN(t->switched + wait_ns, burst_end_ns));
    if (kap_redo_bytes(b->redo) > LOG_BYTES || (b->recent.first && at_once))
        return t->poll;
    return b->recent.first ? KAP_MAX(t->poll, KAP_MIN(b->recent_at_ns + wait_ns, burst_end_ns)) : INT64_MAX;
}

/* Frees the memory that a burst has left in the free list and in the table of names. */
static void free_unused(struct kap_write_behind *b)
{
    kap_free_list_free(&b->free_list);
    if (kap_map_len(b->names) > 0)
        return;
    kap_map_free(b->names);
    b->names = kap_map_new();
}

static void wait_until(struct kap_write_behind *b, int64_t at_ns)
{
    if (at_ns - now_ns() > UNUSED_MS * KAP_MS)
        free_unused(b);
    if (at_ns == INT64_MAX) {
        kap_cond_wait(&b->work, &b->lock);
        return;
    }
    (void)kap_cond_wait_for(&b->work, &b->lock, at_ns - now_ns());
}

static void *run_log_thread(void *arg)
{
    struct kap_write_behind *b = arg;
    struct schedule t = { .sync = INT64_MAX };
    kap_lock(&b->lock);
    while (!b->is_closing || has_work(b)) {
        const int64_t now = now_ns();
        if (next_group_time(b, &t) <= now) {
            const bool is_logged = log_group(b);
            b->logged_groups += is_logged;
            if (is_logged && t.sync == INT64_MAX)
                t.sync = now_ns() + SYNC_DELAY_MS * KAP_MS;
            t.retry = now_ns() + RETRY_MS * KAP_MS;
        } else if (t.sync <= now || (b->sync_waiters && b->synced_groups < b->logged_groups)) {
            kap_unlock(&b->lock);
            const bool is_synced = kap_redo_sync(b->redo);
            kap_lock(&b->lock);
            b->synced_groups = b->logged_groups;
            pthread_cond_broadcast(&b->idle);
            t.sync = is_synced ? INT64_MAX : now_ns() + KAP_SYNC_AGAIN_NS;
        } else if (next_database_time(b, &t) <= now) {
            const bool has_older = b->older.first, has_progressed = has_older ? apply_older(b) : switch_log_file(b);
            t.poll = has_progressed ? 0 : now_ns() + POLL_MS * KAP_MS;
            t.switched = has_older ? t.switched : now_ns();
        } else {
            wait_until(b, KAP_MIN(KAP_MIN(next_group_time(b, &t), t.sync), next_database_time(b, &t)));
        }
    }
    while (b->older.first)
        apply_operations(b, &b->older, APPLY_OPERATIONS);
    while (b->recent.first)
        apply_operations(b, &b->recent, APPLY_OPERATIONS);
    kap_unlock(&b->lock);
    return NULL;
}

/* --- Opening and closing --- */

/* Opens a copy of the database in memory and replays the redo log into it, because the disk is full. The log stays
 * unchanged until it can be applied to the real database. */
static enum kap_status open_in_memory(struct kap_write_behind *b, struct kap_error *err)
{
    KAP_AUTO_FREE char *log = make_redo_path(b);
    KAP_TRY(kap_db_open_copy(b->path, b->schema, &b->copy, err));
    b->db = b->copy;
    b->is_failing = true;
    return kap_redo_replay(log, b->schema->statements, b->schema->nstatements, replay_statement,
                           &(struct replay_context){ .db = b->copy }, err);
}

/* Opens the database on the disk, or in memory if the disk is full, and starts the log thread. */
static enum kap_status open_parts(struct kap_write_behind *b, struct kap_error *err)
{
    const enum kap_status st = open_on_disk(b, err);
    if (st != KAP_OK && (has_disk_space(b, space_needed_to_open(b)) || open_in_memory(b, NULL) != KAP_OK))
        return st;
    if (kap_thread_start(&b->thread, "store log", run_log_thread, b) != 0)
        return kap_fail(err, KAP_EIO, "%s: cannot start the thread of its log", b->path);
    b->has_thread = true;
    return KAP_OK;
}

enum kap_status kap_write_behind_open(const char *path, const struct kap_db_schema *schema,
                                      struct kap_write_behind_times times, struct kap_write_behind **ret,
                                      struct kap_error *err)
{
    struct kap_write_behind *b = KAP_NEW(struct kap_write_behind);
    b->times = times;
    b->deferred_bytes = KAP_MIN(kap_read_memory_limit() / DEFERRED_DIVISOR, (size_t)QUEUE_BYTES / 2);
    b->path = kap_strdup(path);
    b->schema = schema;
    b->names = kap_map_new();
    kap_mutex_init(&b->lock, "storage/write_behind");
    kap_cond_init(&b->work);
    kap_cond_init(&b->space);
    kap_cond_init(&b->idle);
    const enum kap_status status = open_parts(b, err);
    if (status != KAP_OK) {
        kap_write_behind_close(b);
        return status;
    }
    *ret = b;
    return KAP_OK;
}

void kap_write_behind_close(struct kap_write_behind *b)
{
    if (!b)
        return;
    kap_lock(&b->lock);
    b->is_closing = true;
    pthread_cond_signal(&b->work);
    kap_unlock(&b->lock);
    if (b->has_thread)
        kap_thread_join(b->thread);
    struct kap_error err;
    const bool is_done = b->has_thread && kap_db_flush(b->db, &err) == KAP_OK;
    if (b->copy != b->db)
        kap_db_close(b->copy);
    kap_db_close(b->db);
    kap_redo_close(b->redo, is_done);
    kap_free(b->path);
    kap_free_list_free(&b->free_list);
    kap_map_free(b->names);
    kap_free(b->cancelled);
    pthread_cond_destroy(&b->work);
    pthread_cond_destroy(&b->space);
    pthread_cond_destroy(&b->idle);
    kap_mutex_destroy(&b->lock);
    kap_free(b);
}

/* --- Queuing and waiting --- */

bool kap_write_behind_run(struct kap_write_behind *b, const struct kap_db_operation *from)
{
    kap_lock(&b->lock);
    while (b->bytes > QUEUE_BYTES && !b->is_failing && !kap_disk_is_stalled() && !kap_on_loop())
        (void)kap_cond_wait_for(&b->space, &b->lock, KAP_STALL_TICK_NS);
    struct operation *op = copy_operation(b, from);
    b->bytes += op->bytes;
    b->arrived_bytes += op->bytes;
    if (b->arrived_bytes >= CALM_BYTES) {
        b->busy_at_ns = now_ns();
        b->arrived_bytes = 0;
    }
    wake_log_thread(b, has_work(b));
    append(&b->queue, op);
    struct operation *replaced = op->name.n ? kap_map_put(b->names, op->name, op) : NULL;
    if (replaced)
        cancel_operation(b, replaced);
    b->nqueued += op->n > 0;
    if (b->nqueued == FULL_GROUP_OPERATIONS)
        pthread_cond_signal(&b->work);
    kap_unlock(&b->lock);
    return replaced != NULL;
}

bool kap_write_behind_cancel(struct kap_write_behind *b, struct kap_str name)
{
    kap_lock(&b->lock);
    struct operation *op = kap_map_del(b->names, name);
    if (op)
        cancel_operation(b, op);
    kap_unlock(&b->lock);
    return op != NULL;
}

struct kap_db *kap_write_behind_db(struct kap_write_behind *b)
{
    return b->db;
}

bool kap_write_behind_is_failing(const struct kap_write_behind *b)
{
    return b->is_failing || kap_db_is_failing(b->db);
}

bool kap_write_behind_has_queued(struct kap_write_behind *b)
{
    kap_lock(&b->lock);
    const bool has = has_work(b) || b->logging.first || b->synced_groups < b->logged_groups;
    kap_unlock(&b->lock);
    return has;
}

double kap_write_behind_queue_usage(const struct kap_write_behind *b)
{
    return (double)b->bytes / QUEUE_BYTES;
}

/* Returns whether all operations are logged, and with `until_applied` also passed to the database. The caller holds the
 * lock. */
static bool is_idle(const struct kap_write_behind *b, bool until_applied)
{
    return !has_work(b) && !b->logging.first &&
           !(until_applied && (b->recent.first || b->older.first || b->is_applying));
}

/* Waits until is_idle() holds, and makes the log thread skip its delays meanwhile. Fails as soon as nothing can be
 * written. */
static enum kap_status wait_idle(struct kap_write_behind *b, bool until_applied, struct kap_error *err)
{
    kap_lock(&b->lock);
    size_t *callers = until_applied ? &b->apply_waiters : &b->flush_waiters;
    ++*callers;
    pthread_cond_signal(&b->work);
    while (!is_idle(b, until_applied) && !kap_write_behind_is_failing(b))
        (void)kap_cond_wait_for(&b->idle, &b->lock, KAP_STALL_TICK_NS);
    --*callers;
    const bool idle = is_idle(b, until_applied);
    kap_unlock(&b->lock);
    return idle ? KAP_OK : kap_fail(err, KAP_EIO, "the outbox cannot be written");
}

enum kap_status kap_write_behind_flush(struct kap_write_behind *b, struct kap_error *err)
{
    KAP_TRY(wait_idle(b, false, err));
    kap_lock(&b->lock);
    const uint64_t groups = b->logged_groups;
    b->sync_waiters++;
    pthread_cond_signal(&b->work);
    while (b->synced_groups < groups && !kap_write_behind_is_failing(b))
        (void)kap_cond_wait_for(&b->idle, &b->lock, KAP_STALL_TICK_NS);
    b->sync_waiters--;
    const bool is_synced = b->synced_groups >= groups;
    kap_unlock(&b->lock);
    return is_synced ? KAP_OK : kap_fail(err, KAP_EIO, "the outbox cannot be written");
}

enum kap_status kap_write_behind_apply_all(struct kap_write_behind *b, struct kap_error *err)
{
    KAP_TRY(wait_idle(b, true, err));
    return kap_db_flush(b->db, err);
}
