/* The write-ahead log in front of the outbox. Operations that are due in the same millisecond are synced together. */
#include "storage/write_behind.h"

#include "base/duration.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/free_list.h"
#include "base/thread.h"
#include "storage/redo.h"
#include "storage/sync.h"
#include <fcntl.h>
#include <sqlite3.h>
#include <time.h>
#include <unistd.h>

enum {
    QUEUE_BYTES = 256 << 20,
    FULL_OPERATIONS = 8192,  /* waiting and not taken back: are not kept waiting for company */
    LOG_BYTES = 128 << 20,   /* of one file, when the database keeps up */
    FEED = 1024,             /* operations that are handed to the database at a time */
    RETRY_MS = 250,          /* while nothing can be written */
    ROOM_BYTES = 65536,      /* a disk with less is full */
    SYNC_BEHIND_MS = 8,      /* and one before the group is written, and a little for the sync itself */
    UNUSED_MS = 100,         /* before a longer wait, spare memory is freed */
    POLL_MS = 5,             /* while the database has more to do than it can */
    BURST_BYTES = 256 << 10, /* of operations: they are written to the database when the burst is over: when.. */
    CALM_BYTES = 128 << 10,  /* ..less than this arrives.. */
    CALM = 5,                /* ..in this part of the time that they would wait */
};

enum place { QUEUED, IN_WORK, RECENT, OLDER };

/* Its values and their bytes stand behind the steps. */
struct operation {
    struct operation *next, *prev;
    size_t bytes;
    enum place place;
    bool undone; /* while it was being logged */
    kap_db_done_fn done;
    void *ctx;
    uint64_t token;
    uint64_t number; /* in the log */
    struct kap_str name;
    size_t n; /* 0: taken back */
    struct kap_db_step steps[];
};

struct list {
    struct operation *first, *last;
};

struct kap_write_behind {
    struct kap_db *_Atomic db; /* the copy, until there is room */
    struct kap_db *copy;       /* in memory; NULL: there was room at the start */
    char *path;
    const struct kap_db_schema *schema;
    struct kap_redo *redo; /* the thread's; NULL: there is no room yet */
    struct kap_write_behind_times times;
    pthread_t thread;
    bool started;

    kap_mutex lock; /* all below */
    pthread_cond_t work, room, idle;
    struct list queue, in_work;
    struct list recent, older;     /* logged, in this file and in the other one, and not yet handed to the database */
    struct kap_map *names;         /* of operations that the database has not got */
    size_t waiting;                /* of the queued, those that are not taken back */
    _Atomic size_t bytes;          /* read without the lock */
    struct kap_free_list spares;   /* for operations */
    uint64_t last_number, *undone; /* numbers of logged ones, for the log */
    size_t nundone, undone_cap;
    int64_t first_at_ns, recent_at_ns; /* when the lists began to fill */
    int64_t busy_at_ns;                /* when CALM_BYTES had arrived the last time */
    size_t arrived_bytes;              /* since then */
    size_t flushing, settling;         /* callers that wait */
    bool handing_on;                   /* operations are between the lists and the database */
    bool closing;
    _Atomic bool failing; /* read without the lock */
};

static int64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * KAP_S + t.tv_nsec;
}

/* ---- lists ---- */

static void append(struct list *l, struct operation *op)
{
    op->next = NULL;
    op->prev = l->last;
    *(l->last ? &l->last->next : &l->first) = op;
    l->last = op;
}

static void take_out(struct list *l, struct operation *op)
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

/* ---- operations, with the lock held ---- */

static void free_operation(struct kap_write_behind *b, struct operation *op)
{
    b->bytes -= op->bytes;
    kap_free_list_give(&b->spares, op, op->bytes);
}

static struct kap_str copy_bytes(char **at, struct kap_str s)
{
    if (s.n == 0)
        return s;
    memcpy(*at, s.p, s.n);
    const struct kap_str copy = kap_strn(*at, s.n);
    *at += s.n;
    return copy;
}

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
    struct operation *op = kap_free_list_take(&b->spares, bytes);
    *op = (struct operation){ .bytes = bytes,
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

static void forget_name(struct kap_write_behind *b, const struct operation *op)
{
    if (op->name.n && kap_map_get(b->names, op->name) == op)
        kap_map_del(b->names, op->name);
}

/* Something waits for the log; before: whether something did. */
static void wake_for(struct kap_write_behind *b, bool before)
{
    if (before)
        return; /* the thread knows */
    b->first_at_ns = now_ns();
    pthread_cond_signal(&b->work);
}

static bool has_work(const struct kap_write_behind *b)
{
    return b->queue.first || b->nundone;
}

/* The log gets this with the next group. */
static void undo_logged(struct kap_write_behind *b, struct operation *op)
{
    wake_for(b, has_work(b));
    KAP_GROW(b->undone, b->undone_cap, b->nundone + 1);
    b->undone[b->nundone++] = op->number;
    free_operation(b, op);
}

/* Its name leads elsewhere already. */
static void undo(struct kap_write_behind *b, struct operation *op)
{
    switch (op->place) {
    case QUEUED: /* it stays, to be answered in its turn */
        b->waiting -= op->n > 0;
        op->n = 0;
        return;
    case IN_WORK: op->undone = true; return;
    case RECENT:
    case OLDER:
        take_out(op->place == RECENT ? &b->recent : &b->older, op);
        undo_logged(b, op);
        return;
    }
}

/* ---- the disk ---- */

static char *log_of(const struct kap_write_behind *b)
{
    return kap_asprintf("%s-redo", b->path);
}

static bool no_row(void *ctx, struct sqlite3_stmt *row)
{
    return true;
}

static enum kap_status at_once(struct kap_db *db, const char *sql, struct kap_error *err)
{
    return kap_db_read(db, sql, NULL, 0, no_row, NULL, err);
}

static bool has_room(const struct kap_write_behind *b, size_t bytes)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s-room", b->path);
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    const bool has = fd >= 0 && posix_fallocate(fd, 0, (off_t)bytes) == 0;
    if (fd >= 0)
        close(fd);
    unlink(path);
    return has;
}

/* The database gets what the log holds: once in its write-ahead log, and once in itself. */
static size_t room_to_open(const struct kap_write_behind *b)
{
    KAP_AUTO_FREE char *log = log_of(b);
    return ROOM_BYTES + 2 * kap_redo_left(log);
}

struct catching_up {
    const char *path;
    const struct kap_db_schema *schema;
    struct kap_db *db; /* NULL: there was nothing to do yet */
};

static enum kap_status do_again(void *ctx, struct kap_str sql, const struct kap_db_value *values, size_t n,
                                struct kap_error *err)
{
    struct catching_up *c = ctx;
    if (!c->db) {
        KAP_TRY(kap_db_open(c->path, c->schema, &c->db, err));
        KAP_TRY(at_once(c->db, "BEGIN IMMEDIATE", err));
    }
    KAP_AUTO_FREE char *text = kap_strndup(sql.p, sql.n);
    return kap_db_read(c->db, text, values, n, no_row, NULL, err);
}

/* What the last life left in the log, in the schema that it knew. The checkpoint makes it durable in the database. */
static enum kap_status catch_up(const struct kap_write_behind *b, const char *log, struct kap_error *err)
{
    struct kap_db_schema as_it_was = *b->schema;
    as_it_was.nstatements = 0;
    as_it_was.keeps_version = true;
    struct catching_up c = { .path = b->path, .schema = &as_it_was };
    enum kap_status status = kap_redo_replay(log, b->schema->statements, b->schema->nstatements, do_again, &c, err);
    if (status == KAP_OK && c.db)
        status = at_once(c.db, "COMMIT", err);
    if (status == KAP_OK && c.db)
        status = at_once(c.db, "PRAGMA wal_checkpoint(FULL)", err);
    kap_db_close(c.db);
    return status;
}

static enum kap_status open_on_disk(struct kap_write_behind *b, struct kap_error *err)
{
    KAP_AUTO_FREE char *log = log_of(b);
    struct kap_db *db = NULL;
    KAP_TRY(catch_up(b, log, err));
    KAP_TRY(kap_db_open(b->path, b->schema, &db, err));
    kap_db_sync_when_asked(db);
    const enum kap_status st = kap_redo_open(log, b->schema->statements, b->schema->nstatements, &b->redo, err);
    if (st == KAP_OK)
        b->db = db;
    else
        kap_db_close(db);
    return st;
}

/* ---- the thread: the log ---- */

static void report(const struct operation *op, enum kap_status status, const struct kap_error *err)
{
    if (op->done)
        op->done(op->ctx, op->token, status, status == KAP_OK ? NULL : err);
}

/* Where an operation goes from the log's thread. With the lock held. */
static void place_logged(struct kap_write_behind *b, struct operation *op, bool is_logged, struct list *again)
{
    if (op->n == 0) {
        free_operation(b, op);
    } else if (op->undone && is_logged) {
        undo_logged(b, op);
    } else if (op->undone) {
        free_operation(b, op);
    } else if (is_logged || b->closing) { /* at the end the database may still take it */
        if (!b->recent.first)
            b->recent_at_ns = now_ns();
        op->place = RECENT;
        append(&b->recent, op);
    } else if (op->done) {
        forget_name(b, op);
        free_operation(b, op);
    } else {
        op->place = QUEUED;
        append(again, op);
        b->waiting++;
    }
}

/* They come before all that was queued since. */
static void put_back(struct kap_write_behind *b, struct list again)
{
    if (!again.first)
        return;
    again.last->next = b->queue.first;
    if (b->queue.first)
        b->queue.first->prev = again.last;
    else
        b->queue.last = again.last;
    b->queue.first = again.first;
}

/* All that is in work, and numbers of logged operations that were undone. */
static enum kap_status write_group(struct kap_write_behind *b, const uint64_t *undone, size_t nundone,
                                   struct kap_error *err)
{
    if (!b->redo && !has_room(b, room_to_open(b)))
        return kap_fail(err, KAP_EIO, "%s: the disk is full", b->path);
    if (!b->redo)
        KAP_TRY(open_on_disk(b, err));
    if (b->failing) { /* then much may have gathered, which is not put together before there is room for it */
        size_t bytes = 0;
        for (const struct operation *op = b->in_work.first; op; op = op->next)
            bytes += op->n ? op->bytes : 0;
        KAP_TRY(kap_redo_find_room(b->redo, bytes, err));
    }
    for (size_t i = 0; i < nundone; i++)
        kap_redo_take_back(b->redo, undone[i]);
    for (const struct operation *op = b->in_work.first; op; op = op->next)
        if (op->n)
            kap_redo_add(b->redo, op->number, op->steps, op->n);
    return kap_redo_write(b->redo, err);
}

/* Writes what waits with one write; false: nothing can be written. With the lock held, which is given back meanwhile. */
static bool log_group(struct kap_write_behind *b)
{
    b->in_work = take_all(&b->queue);
    b->waiting = 0;
    for (struct operation *op = b->in_work.first; op; op = op->next)
        op->place = IN_WORK;
    uint64_t *undone = b->undone;
    const size_t nundone = b->nundone;
    b->undone = NULL;
    b->nundone = b->undone_cap = 0;
    kap_unlock(&b->lock);

    struct kap_error err = { 0 };
    const enum kap_status status = write_group(b, undone, nundone, &err);
    for (const struct operation *op = b->in_work.first; op; op = op->next)
        report(op, op->n ? status : KAP_OK, &err);

    kap_lock(&b->lock);
    b->failing = status != KAP_OK;
    for (size_t i = 0; i < nundone && b->failing && !b->closing; i++) {
        KAP_GROW(b->undone, b->undone_cap, b->nundone + 1);
        b->undone[b->nundone++] = undone[i];
    }
    kap_free(undone);
    struct list group = take_all(&b->in_work), again = { 0 };
    for (struct operation *op = group.first, *next; op; op = next) {
        next = op->next;
        place_logged(b, op, status == KAP_OK, &again);
    }
    put_back(b, again);
    b->first_at_ns = now_ns();
    pthread_cond_broadcast(&b->room);
    pthread_cond_broadcast(&b->idle);
    return status == KAP_OK;
}

/* ---- the thread: the database ---- */

/* Begins the other file, whose operations the database has by now. False: it has not. */
static bool turn(struct kap_write_behind *b)
{
    kap_unlock(&b->lock);
    const bool may = kap_db_settled(b->db);
    if (may)
        kap_redo_turn(b->redo);
    kap_lock(&b->lock);
    pthread_cond_broadcast(&b->idle);
    if (!may)
        return false;
    b->older = take_all(&b->recent);
    for (struct operation *op = b->older.first; op; op = op->next)
        op->place = OLDER;
    return true;
}

/* With the lock held, which is given back meanwhile. */
static void hand_on(struct kap_write_behind *b, struct list *from, int most)
{
    struct list some = { 0 };
    for (int i = 0; i < most && from->first; i++) {
        struct operation *op = from->first;
        take_out(from, op);
        forget_name(b, op);
        append(&some, op);
    }
    b->handing_on = true;
    kap_unlock(&b->lock);
    for (const struct operation *op = some.first; op; op = op->next)
        kap_db_run(b->db, &(struct kap_db_operation){ .steps = op->steps, .n = op->n });
    kap_lock(&b->lock);
    b->handing_on = false;
    for (struct operation *op = some.first, *next; op; op = next) {
        next = op->next;
        free_operation(b, op);
    }
    pthread_cond_broadcast(&b->room); /* what was logged takes its part of it */
}

/* Hands older operations to the database; false: it has enough to do. */
static bool feed(struct kap_write_behind *b)
{
    const bool may = kap_db_stats(b->db).queued < FEED;
    if (may)
        hand_on(b, &b->older, FEED);
    pthread_cond_broadcast(&b->idle); /* it may be failing */
    return may;
}

/* When the thread has to do something again; the lock is held. */
struct times {
    int64_t sync, retry, poll, feed;
};

static int64_t group_at(const struct kap_write_behind *b, const struct times *t)
{
    if (b->failing && !b->closing)
        return t->retry;
    if (!has_work(b))
        return INT64_MAX;
    const bool at_once = b->flushing || b->settling || b->closing || b->waiting >= FULL_OPERATIONS;
    return at_once ? 0 : b->first_at_ns + b->times.linger_ns;
}

static int64_t database_at(const struct kap_write_behind *b, const struct times *t)
{
    if (!b->redo)
        return INT64_MAX;
    const bool at_once = b->settling || b->bytes > QUEUE_BYTES / 2;
    const int64_t over_at = b->bytes > BURST_BYTES ? b->busy_at_ns + b->times.apply_ns / CALM : INT64_MAX;
    if (b->older.first)
        return KAP_MAX(t->poll, at_once ? 0 : KAP_MIN(t->feed, over_at));
    if (kap_redo_bytes(b->redo) > LOG_BYTES || (b->recent.first && at_once))
        return t->poll;
    return b->recent.first ? KAP_MAX(t->poll, KAP_MIN(b->recent_at_ns + b->times.apply_ns, over_at)) : INT64_MAX;
}

/* What a burst has left. */
static void free_unused(struct kap_write_behind *b)
{
    kap_free_list_free(&b->spares);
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
    const struct timespec t = { at_ns / KAP_S, at_ns % KAP_S };
    kap_cond_wait_until(&b->work, &b->lock, &t);
}

static void *writer(void *arg)
{
    struct kap_write_behind *b = arg;
    struct times t = { .sync = INT64_MAX };
    kap_lock(&b->lock);
    while (!b->closing || has_work(b)) {
        const int64_t now = now_ns();
        if (group_at(b, &t) <= now) {
            if (log_group(b) && t.sync == INT64_MAX)
                t.sync = now_ns() + SYNC_BEHIND_MS * KAP_MS;
            t.retry = now_ns() + RETRY_MS * KAP_MS;
        } else if (t.sync <= now) {
            kap_unlock(&b->lock);
            const bool is_synced = kap_redo_sync(b->redo);
            kap_lock(&b->lock);
            t.sync = is_synced ? INT64_MAX : now_ns() + KAP_SYNC_AGAIN_NS;
        } else if (database_at(b, &t) <= now) {
            const bool feeds = b->older.first, went = feeds ? feed(b) : turn(b);
            t.poll = went ? 0 : now_ns() + POLL_MS * KAP_MS;
            /* Operations that are undone soon need not be written to the database. */
            t.feed = feeds ? t.feed : now_ns() + b->times.apply_ns;
        } else {
            wait_until(b, KAP_MIN(KAP_MIN(group_at(b, &t), t.sync), database_at(b, &t)));
        }
    }
    while (b->older.first)
        hand_on(b, &b->older, FEED);
    while (b->recent.first)
        hand_on(b, &b->recent, FEED);
    kap_unlock(&b->lock);
    return NULL;
}

/* ---- life ---- */

/* The log stays as it is until the database has what it holds. */
static enum kap_status open_in_memory(struct kap_write_behind *b, struct kap_error *err)
{
    KAP_AUTO_FREE char *log = log_of(b);
    KAP_TRY(kap_db_open_copy(b->path, b->schema, &b->copy, err));
    b->db = b->copy;
    b->failing = true;
    return kap_redo_replay(log, b->schema->statements, b->schema->nstatements, do_again,
                           &(struct catching_up){ .db = b->copy }, err);
}

static enum kap_status open_parts(struct kap_write_behind *b, struct kap_error *err)
{
    const enum kap_status st = open_on_disk(b, err);
    if (st != KAP_OK && (has_room(b, room_to_open(b)) || open_in_memory(b, NULL) != KAP_OK))
        return st;
    if (kap_thread_start(&b->thread, "store log", writer, b) != 0)
        return kap_fail(err, KAP_EIO, "%s: cannot start the thread of its log", b->path);
    b->started = true;
    return KAP_OK;
}

enum kap_status kap_write_behind_open(const char *path, const struct kap_db_schema *schema,
                                      struct kap_write_behind_times times, struct kap_write_behind **ret,
                                      struct kap_error *err)
{
    struct kap_write_behind *b = KAP_NEW(struct kap_write_behind);
    b->times = times;
    b->path = kap_strdup(path);
    b->schema = schema;
    b->names = kap_map_new();
    kap_mutex_init(&b->lock, "storage/write_behind");
    pthread_condattr_t attr;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&b->work, &attr);
    pthread_condattr_destroy(&attr);
    pthread_cond_init(&b->room, NULL);
    pthread_cond_init(&b->idle, NULL);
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
    b->closing = true;
    pthread_cond_signal(&b->work);
    kap_unlock(&b->lock);
    if (b->started)
        kap_thread_join(b->thread);
    struct kap_error err;
    const bool is_done = b->started && kap_db_flush(b->db, &err) == KAP_OK;
    if (b->copy != b->db)
        kap_db_close(b->copy);
    kap_db_close(b->db);
    kap_redo_close(b->redo, is_done);
    kap_free(b->path);
    kap_free_list_free(&b->spares);
    kap_map_free(b->names);
    kap_free(b->undone);
    pthread_cond_destroy(&b->work);
    pthread_cond_destroy(&b->room);
    pthread_cond_destroy(&b->idle);
    kap_mutex_destroy(&b->lock);
    kap_free(b);
}

/* ---- use ---- */

bool kap_write_behind_run(struct kap_write_behind *b, const struct kap_db_operation *from)
{
    kap_lock(&b->lock);
    while (b->bytes > QUEUE_BYTES && !b->failing && !kap_on_loop())
        kap_cond_wait(&b->room, &b->lock);
    struct operation *op = copy_operation(b, from);
    b->bytes += op->bytes;
    b->arrived_bytes += op->bytes;
    if (b->arrived_bytes >= CALM_BYTES) {
        b->busy_at_ns = now_ns();
        b->arrived_bytes = 0;
    }
    wake_for(b, has_work(b));
    append(&b->queue, op);
    struct operation *before = op->name.n ? kap_map_put(b->names, op->name, op) : NULL;
    if (before)
        undo(b, before);
    b->waiting += op->n > 0;
    if (b->waiting == FULL_OPERATIONS)
        pthread_cond_signal(&b->work);
    kap_unlock(&b->lock);
    return before != NULL;
}

bool kap_write_behind_take_back(struct kap_write_behind *b, struct kap_str name)
{
    kap_lock(&b->lock);
    struct operation *op = kap_map_del(b->names, name);
    if (op)
        undo(b, op);
    kap_unlock(&b->lock);
    return op != NULL;
}

struct kap_db *kap_write_behind_db(struct kap_write_behind *b)
{
    return b->db;
}

bool kap_write_behind_failing(const struct kap_write_behind *b)
{
    return b->failing || kap_db_failing(b->db);
}

bool kap_lagging_task_has_queued(struct kap_write_behind *b)
{
    kap_lock(&b->lock);
    const bool has = has_work(b) || b->in_work.first;
    kap_unlock(&b->lock);
    return has;
}

double kap_write_behind_fill(const struct kap_write_behind *b)
{
    return (double)b->bytes / QUEUE_BYTES;
}

/* With the lock held. */
static bool is_idle(const struct kap_write_behind *b, bool settle)
{
    return !has_work(b) && !b->in_work.first && !(settle && (b->recent.first || b->older.first || b->handing_on));
}

static enum kap_status wait_idle(struct kap_write_behind *b, bool settle, struct kap_error *err)
{
    kap_lock(&b->lock);
    size_t *callers = settle ? &b->settling : &b->flushing;
    ++*callers;
    pthread_cond_signal(&b->work);
    while (!is_idle(b, settle) && !kap_write_behind_failing(b))
        kap_cond_wait(&b->idle, &b->lock);
    --*callers;
    const bool idle = is_idle(b, settle);
    kap_unlock(&b->lock);
    return idle ? KAP_OK : kap_fail(err, KAP_EIO, "the outbox cannot be written");
}

enum kap_status kap_write_behind_flush(struct kap_write_behind *b, struct kap_error *err)
{
    return wait_idle(b, false, err);
}

enum kap_status kap_write_behind_settle(struct kap_write_behind *b, struct kap_error *err)
{
    KAP_TRY(wait_idle(b, true, err));
    return kap_db_flush(b->db, err);
}
