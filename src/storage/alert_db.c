/* Implements alert.db (storage/alert_db.h) as a SQLite database behind a write-behind queue (storage/write_behind.h).
 * Changes are queued under a name, so that a later change can replace or cancel them. An event that is delivered
 * quickly therefore never reaches SQLite.
 *
 * Each event has a sequence number in order of arrival (the column `place`). A marker (a row of the table `mark`) says
 * that one delivery of an event has ended. */
#include "storage/alert_db.h"

#include "base/containers/buf.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/threads/activity.h"
#include "base/time/duration.h"
#include "storage/blob_compression.h"
#include "storage/damage.h"
#include "storage/db_repair.h"
#include "storage/write_behind.h"
#include <sqlite3.h>

/* Marker numbers reserved for each event. The SQL statements below contain this number too. */
enum { MARKERS_PER_EVENT = 256 };

/* What is known about an event that is in the database or queued for it. */
struct stored_event {
    /* The event's sequence number. */
    int64_t seq;
    /* An earlier version of the event has reached the database, so cancelling the queued one does not remove it. */
    bool has_row;
    /* Number of its delivery markers. */
    unsigned nmarkers;
};

/* An open alert.db. The markers of an event are numbered from its sequence number * MARKERS_PER_EVENT. Rows that are
 * inserted and deleted together are thus adjacent, and no index is needed, because `events` has the sequence number of
 * each key. A marker for an unknown event gets a sequence number of its own. */
struct kap_alert_db {
    struct kap_write_behind *db;
    /* Maps an event's key to its struct stored_event. */
    struct kap_map *events;
    /* The highest sequence number assigned so far. */
    int64_t last_seq;
    struct kap_state_updates *updates;
};

/* The SQL expressions for the checksums of rows. */
#define EVENT_SUM "kap_sum(place, hi, lo, meta, blob, handlers)"
#define STATE_SUM "kap_sum(topic, id, stamp, blob)"
#define DEAD_SUM "kap_sum(id, time, handler, error, blob)"
#define BATCH_SUM "kap_sum(number, blob)"

/* The migrations of the schema. The column event.handlers lists the handlers at the time when the event was stored,
 * each followed by a zero byte. */
static const char *const migrations[] = {
    "CREATE TABLE event (place INTEGER PRIMARY KEY, hi INTEGER NOT NULL, lo INTEGER NOT NULL,"
    " meta BLOB NOT NULL, blob BLOB NOT NULL, handlers BLOB NOT NULL);"
    "CREATE TABLE delivered (place INTEGER NOT NULL, handler TEXT NOT NULL,"
    " PRIMARY KEY (place, handler)) WITHOUT ROWID;"
    "CREATE TABLE mark (seq INTEGER PRIMARY KEY, hi INTEGER NOT NULL, lo INTEGER NOT NULL,"
    " handler TEXT NOT NULL, time INTEGER NOT NULL);"
    "CREATE UNIQUE INDEX mark_key ON mark (hi, lo, handler);"
    "CREATE TABLE topic (name TEXT PRIMARY KEY, dropped INTEGER NOT NULL) WITHOUT ROWID;"
    "CREATE TABLE state (topic TEXT NOT NULL, id TEXT NOT NULL, stamp INTEGER NOT NULL, blob BLOB NOT NULL,"
    " PRIMARY KEY (topic, id)) WITHOUT ROWID",
    "CREATE TABLE dead (id INTEGER PRIMARY KEY, time INTEGER NOT NULL, handler TEXT NOT NULL,"
    " error TEXT NOT NULL, blob BLOB NOT NULL)",
    /* Version 3 numbers markers by their event's sequence number. Older markers get negative numbers. */
    "DROP INDEX mark_key;"
    "UPDATE mark SET seq = seq - (SELECT max(seq) FROM mark) - 1;"
    "INSERT INTO mark (seq, hi, lo, handler, time)"
    " SELECT place * 256 + row_number() OVER (PARTITION BY place ORDER BY handler) - 1, hi, lo, handler,"
    " strftime('%s', 'now') * 1000000000 FROM delivered JOIN event USING (place);"
    "DROP TABLE delivered",
    /* Version 4 drops the records of completed events and of deleted topics. */
    "DELETE FROM mark WHERE seq / 256 NOT IN (SELECT place FROM event);"
    "DROP TABLE topic",
    /* Version 5 adds checksums. Without them, a damaged row would be sent as an alert or passed on to other members. */
    "ALTER TABLE event ADD COLUMN sum INTEGER; UPDATE event SET sum = " EVENT_SUM ";"
    "ALTER TABLE state ADD COLUMN sum INTEGER; UPDATE state SET sum = " STATE_SUM ";"
    "ALTER TABLE dead ADD COLUMN sum INTEGER; UPDATE dead SET sum = " DEAD_SUM,
    /* Version 6 adds the batches of storage/state_updates.h. These and the states may now be compressed. */
    "CREATE TABLE batch (number INTEGER PRIMARY KEY, blob BLOB NOT NULL, sum INTEGER)",
};
static const char *const damaged_rows[] = { ("event WHERE sum IS NOT " EVENT_SUM),
                                            ("state WHERE sum IS NOT " STATE_SUM), ("dead WHERE sum IS NOT " DEAD_SUM),
                                            ("batch WHERE sum IS NOT " BATCH_SUM), NULL };

enum {
    PUT_EVENT,
    DROP_EVENT,
    PUT_MARKER,
    DROP_MARKERS,
    PUT_STATE,
    DROP_STATES,
    DROP_STATE,
    PUT_DEAD,
    DROP_DEAD,
    PUT_BATCH,
    DROP_BATCH,
};
static const char *const statements[] = {
    [PUT_EVENT] = ("INSERT OR REPLACE INTO event (place, hi, lo, meta, blob, handlers, sum)"
                   " VALUES (?1,?2,?3,?4,?5,?6, kap_sum(?1,?2,?3,?4,?5,?6))"),
    [DROP_EVENT] = "DELETE FROM event WHERE place = ?",
    [PUT_MARKER] = "INSERT OR REPLACE INTO mark (seq, hi, lo, handler, time) VALUES (?,?,?,?,?)",
    [DROP_MARKERS] = "DELETE FROM mark WHERE seq BETWEEN ? AND ?",
    [PUT_STATE] =
        "INSERT OR REPLACE INTO state (topic, id, stamp, blob, sum) VALUES (?1,?2,?3,?4, kap_sum(?1,?2,?3,?4))",
    [DROP_STATE] = "DELETE FROM state WHERE topic = ? AND id = ?",
    [DROP_STATES] = "DELETE FROM state WHERE topic = ?",
    [PUT_DEAD] = ("INSERT OR REPLACE INTO dead (id, time, handler, error, blob, sum)"
                  " VALUES (?1,?2,?3,?4,?5, kap_sum(?1,?2,?3,?4,?5))"),
    [DROP_DEAD] = "DELETE FROM dead WHERE id = ?",
    [PUT_BATCH] = "INSERT OR REPLACE INTO batch (number, blob, sum) VALUES (?1,?2, kap_sum(?1,?2))",
    [DROP_BATCH] = "DELETE FROM batch WHERE number = ?",
};

static const struct kap_db_schema schema = {
    .name = "alert",
    .migrations = migrations,
    .nmigrations = KAP_COUNT(migrations),
    .statements = statements,
    .nstatements = KAP_COUNT(statements),
    .damaged_rows = damaged_rows,
};

/* How long a change waits so that it is logged together with others. */
#define LINGER_NS KAP_MS
#define APPLY_NS (5 * KAP_S) /* How long a change is kept from SQLite. Most events are deleted within this time. */
#define QUIET_APPLY_NS (5 * KAP_MINUTE) /* The same while there are few changes. */

/* Queues an operation that has no name and no callback, and changes no state. */
static void queue_steps(struct kap_alert_db *db, const struct kap_db_step *steps, size_t n)
{
    kap_write_behind_run(db->db, &(struct kap_db_operation){ .steps = steps, .n = n, .order = KAP_DB_OVERTAKING });
}

/* The name of a queued operation: 'e' and the sequence number of an event, 'm' and the number of a marker, or 'b' and
 * that of a batch. Operations on states have longer names, which begin with 's'. */
struct operation_name {
    char kind;
    int64_t number;
} __attribute__((packed));

static struct kap_str name_bytes(const struct operation_name *name)
{
    return kap_strn((const char *)name, sizeof *name);
}

/* Queues a step that changes no state. Returns true if it replaces a queued one of the same name. */
static bool queue_named(struct kap_alert_db *db, const struct kap_db_step *step, struct operation_name name,
                        kap_db_done_fn done, void *ctx, uint64_t token)
{
    return kap_write_behind_run(db->db, &(struct kap_db_operation){ .steps = step,
                                                                    .n = 1,
                                                                    .name = name_bytes(&name),
                                                                    .done = done,
                                                                    .ctx = ctx,
                                                                    .token = token,
                                                                    .order = KAP_DB_OVERTAKING });
}

/* Cancels a queued operation. Returns false if it has already been passed to the database, or does not exist. */
static bool cancel_operation(struct kap_alert_db *db, char kind, int64_t number)
{
    return kap_write_behind_cancel(db->db, name_bytes(&(struct operation_name){ kind, number }));
}

static struct kap_str key_bytes(const struct kap_alert_key *key)
{
    return kap_strn((const char *)key, sizeof *key);
}

/* --- Batches of updates --- */

static void put_batch(void *db, int64_t number, struct kap_str batch)
{
    KAP_AUTO_BUF struct kap_buf scratch = { 0 };
    const struct kap_db_value values[] = { kap_db_int(number), kap_db_blob(kap_blob_compress(batch, &scratch)) };
    const struct kap_db_step step = { PUT_BATCH, 2, values };
    (void)queue_named(db, &step, (struct operation_name){ 'b', number }, NULL, NULL, 0);
}

static void drop_batch(void *db, int64_t number)
{
    const struct kap_db_value value = kap_db_int(number);
    if (!cancel_operation(db, 'b', number))
        queue_steps(db, &(struct kap_db_step){ DROP_BATCH, 1, &value }, 1);
}

/* Forgets which states are bases, so that the next version of each is stored whole. */
static void reset_updates(struct kap_alert_db *db)
{
    kap_state_updates_free(db->updates);
    db->updates = kap_state_updates_new((struct kap_batch_store){ put_batch, drop_batch, db });
}

/* --- Sequence numbers of events --- */

static struct stored_event *find_event(const struct kap_alert_db *db, struct kap_alert_key key)
{
    return kap_map_get(db->events, key_bytes(&key));
}

static struct stored_event *add_event(struct kap_alert_db *db, struct kap_alert_key key, int64_t seq)
{
    struct stored_event *s = KAP_NEW(struct stored_event);
    s->seq = seq;
    kap_map_put(db->events, key_bytes(&key), s);
    return s;
}

/* Reads an event's key from two adjacent columns. */
static struct kap_alert_key read_key(struct sqlite3_stmt *st, int column)
{
    return (struct kap_alert_key){ (uint64_t)sqlite3_column_int64(st, column),
                                   (uint64_t)sqlite3_column_int64(st, column + 1) };
}

static bool load_event_seq(void *ctx, struct sqlite3_stmt *st)
{
    struct kap_alert_db *db = ctx;
    db->last_seq = sqlite3_column_int64(st, 0);
    add_event(db, read_key(st, 1), db->last_seq)->nmarkers = (unsigned)sqlite3_column_int64(st, 3);
    return true;
}

/* Raises `last_seq` above the numbers that markers without an event use. */
static bool load_last_marker(void *ctx, struct sqlite3_stmt *st)
{
    struct kap_alert_db *db = ctx;
    db->last_seq = KAP_MAX(db->last_seq, sqlite3_column_int64(st, 0));
    return true;
}

/* Rebuilds `events` and `last_seq` from the database. */
static enum kap_status load_sequence_numbers(struct kap_alert_db *db, struct kap_error *err)
{
    KAP_TRY(kap_db_read(kap_write_behind_db(db->db),
                        "SELECT place, hi, lo,"
                        " (SELECT ifnull(max(seq) % 256 + 1, 0) FROM mark WHERE seq"
                        " BETWEEN place * 256 AND place * 256 + 255)"
                        " FROM event ORDER BY place",
                        NULL, 0, load_event_seq, db, err));
    return kap_db_read(kap_write_behind_db(db->db), "SELECT ifnull(max(seq), 0) / 256 FROM mark", NULL, 0,
                       load_last_marker, db, err);
}

static bool ignore_row(void *ctx, struct sqlite3_stmt *st)
{
    return true;
}

enum kap_status kap_alert_db_open(const char *data_dir, struct kap_alert_db **ret, struct kap_error *err)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("alert.db") });
    KAP_AUTO_FREE char *path = kap_asprintf("%s/alert.db", data_dir);
    struct kap_write_behind *db = NULL;
    const unsigned reports = kap_damage_count();
    KAP_TRY(kap_db_repair(path, &schema,
                          "these were states of alerts, pending notifications or dead letters. A member of a cluster "
                          "takes the first two from the others",
                          NULL, err));
    const struct kap_write_behind_times times = { LINGER_NS, APPLY_NS, QUIET_APPLY_NS };
    KAP_TRY(kap_write_behind_open(path, &schema, times, &db, err));
    struct kap_alert_db *a = KAP_NEW(struct kap_alert_db);
    a->db = db;
    a->events = kap_map_new();
    reset_updates(a);
    /* The state with the empty topic is this member's position in the replicated log. It is deleted after damage,
     * because the other members would otherwise send only later changes, and not the rows that were lost. */
    if (kap_damage_count() != reports)
        kap_alert_db_drop_topic(a, KAP_STR(""));
    /* Debian's SQLite would fill each freed page with zeros, and so write each batch of updates twice as often. */
    (void)kap_db_read(kap_write_behind_db(db), "PRAGMA secure_delete=FAST", NULL, 0, ignore_row, NULL, NULL);
    const enum kap_status status = load_sequence_numbers(a, err);
    if (status != KAP_OK) {
        kap_alert_db_close(a);
        return status;
    }
    *ret = a;
    return KAP_OK;
}

void kap_alert_db_close(struct kap_alert_db *db)
{
    if (!db)
        return;
    kap_state_updates_flush(db->updates);
    kap_state_updates_free(db->updates);
    kap_write_behind_close(db->db);
    size_t i = 0;
    void *stored;
    while (kap_map_next(db->events, &i, NULL, &stored))
        kap_free(stored);
    kap_map_free(db->events);
    kap_free(db);
}

/* --- Loading --- */

struct load {
    struct kap_state_updates *updates;
    const struct kap_alert_db_loader *loader;
    struct kap_map *done; /* The set of ended deliveries, keyed by make_delivery_key(). */
};

/* Sets `key` to the event's key followed by the handler. */
static void make_delivery_key(struct kap_buf *key, struct kap_alert_key event, struct kap_str handler)
{
    kap_buf_reset(key);
    kap_buf_add(key, key_bytes(&event));
    kap_buf_add(key, handler);
}

/* Adds a delivery to the set of ended deliveries. */
static void add_ended_delivery(const struct load *l, struct kap_alert_key key, struct kap_str handler)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    make_delivery_key(&b, key, handler);
    kap_map_put(l->done, kap_buf_str(&b), l->done);
}

static bool load_marker(void *ctx, struct sqlite3_stmt *st)
{
    const struct load *l = ctx;
    add_ended_delivery(l, read_key(st, 0), kap_db_column(st, 2));
    return true;
}

/* Passes one event to the loader, with those of its handlers that have no marker. */
static bool load_event(void *ctx, struct sqlite3_stmt *st)
{
    const struct load *l = ctx;
    const struct kap_alert_key key = read_key(st, 0);
    struct kap_str left = kap_db_column(st, 4);
    struct kap_str *pending = NULL;
    size_t n = 0, cap = 0;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    while (left.n) {
        const struct kap_str handler = kap_strn(left.p, strnlen(left.p, left.n));
        const size_t used = KAP_MIN(handler.n + 1, left.n);
        left = kap_strn(left.p + used, left.n - used);
        make_delivery_key(&b, key, handler);
        if (kap_map_get(l->done, kap_buf_str(&b)))
            continue;
        KAP_GROW(pending, cap, n + 1);
        pending[n++] = handler;
    }
    l->loader->event(l->loader->ctx, key, kap_db_column(st, 2), kap_db_column(st, 3), pending, n);
    kap_free(pending);
    return true;
}

static bool load_batch(void *ctx, struct sqlite3_stmt *st)
{
    const struct load *l = ctx;
    KAP_AUTO_BUF struct kap_buf scratch = { 0 };
    kap_state_updates_load_batch(l->updates, sqlite3_column_int64(st, 0),
                                 kap_blob_expand(kap_db_column(st, 1), &scratch));
    return true;
}

static bool load_state(void *ctx, struct sqlite3_stmt *st)
{
    const struct load *l = ctx;
    KAP_AUTO_BUF struct kap_buf scratch = { 0 }, updated = { 0 };
    struct kap_state_version v = { kap_db_column(st, 0), kap_db_column(st, 1), (uint64_t)sqlite3_column_int64(st, 2),
                                   kap_blob_expand(kap_db_column(st, 3), &scratch) };
    const struct kap_str update = kap_state_updates_load_state(l->updates, &v);
    if (update.n && l->loader->apply_update && l->loader->apply_update(v.blob, update, &updated))
        v.blob = kap_buf_str(&updated);
    l->loader->state(l->loader->ctx, v.topic, v.id, v.stamp, v.blob);
    return true;
}

static bool load_dead(void *ctx, struct sqlite3_stmt *st)
{
    const struct load *l = ctx;
    const struct kap_alert_dead letter = { .id = (uint64_t)sqlite3_column_int64(st, 0),
                                           .time_ns = sqlite3_column_int64(st, 1),
                                           .handler = kap_db_column(st, 2),
                                           .error = kap_db_column(st, 3),
                                           .blob = kap_db_column(st, 4) };
    if (l->loader->dead)
        l->loader->dead(l->loader->ctx, &letter);
    return true;
}

static enum kap_status load_all(struct kap_alert_db *db, struct load *l, struct kap_error *err)
{
    KAP_TRY(kap_db_read(kap_write_behind_db(db->db), "SELECT hi, lo, handler FROM mark ORDER BY seq", NULL, 0,
                        load_marker, l, err));
    KAP_TRY(kap_db_read(kap_write_behind_db(db->db), "SELECT hi, lo, meta, blob, handlers FROM event ORDER BY place",
                        NULL, 0, load_event, l, err));
    KAP_TRY(kap_db_read(kap_write_behind_db(db->db), "SELECT number, blob FROM batch ORDER BY number", NULL, 0,
                        load_batch, l, err));
    KAP_TRY(kap_db_read(kap_write_behind_db(db->db), "SELECT topic, id, stamp, blob FROM state ORDER BY topic, id",
                        NULL, 0, load_state, l, err));
    kap_state_updates_finish_loading(l->updates);
    return kap_db_read(kap_write_behind_db(db->db), "SELECT id, time, handler, error, blob FROM dead ORDER BY id", NULL,
                       0, load_dead, l, err);
}

enum kap_status kap_alert_db_load(struct kap_alert_db *db, const struct kap_alert_db_loader *loader,
                                  struct kap_error *err)
{
    KAP_WORK_ON(work, KAP_WORK_FILE, { KAP_STR("alert.db") });
    kap_state_updates_flush(db->updates);
    KAP_TRY(kap_write_behind_apply_all(db->db, err));
    reset_updates(db);
    struct load l = { .updates = db->updates, .loader = loader, .done = kap_map_new() };
    const enum kap_status status = load_all(db, &l, err);
    kap_map_free(l.done);
    return status;
}

/* --- Changes --- */

void kap_alert_db_put_event(struct kap_alert_db *db, struct kap_alert_key key, struct kap_str meta, struct kap_str blob,
                            const struct kap_str *handlers, size_t nhandlers, kap_db_done_fn done, void *ctx,
                            uint64_t token)
{
    struct stored_event *s = find_event(db, key);
    const bool is_new = !s;
    if (is_new)
        s = add_event(db, key, ++db->last_seq);
    KAP_AUTO_BUF struct kap_buf pending = { 0 };
    for (size_t i = 0; i < nhandlers; i++) {
        kap_buf_add(&pending, handlers[i]);
        kap_buf_addc(&pending, '\0');
    }
    const struct kap_db_value event[] = {
        kap_db_int(s->seq), kap_db_int((int64_t)key.hi), kap_db_int((int64_t)key.lo),
        kap_db_blob(meta),  kap_db_blob(blob),           kap_db_blob(kap_buf_str(&pending)),
    };
    const struct kap_db_step step = { PUT_EVENT, 6, event };
    s->has_row |= !queue_named(db, &step, (struct operation_name){ 'e', s->seq }, done, ctx, token) && !is_new;
}

/* Returns the number for the event's next marker. If the event is unknown or has used all its numbers, a new sequence
 * number is taken. */
static int64_t next_marker_number(struct kap_alert_db *db, struct kap_alert_key key)
{
    struct stored_event *s = find_event(db, key);
    if (!s || s->nmarkers == MARKERS_PER_EVENT)
        return ++db->last_seq * MARKERS_PER_EVENT;
    return s->seq * MARKERS_PER_EVENT + s->nmarkers++;
}

void kap_alert_db_mark_done(struct kap_alert_db *db, struct kap_alert_key key, struct kap_str handler, int64_t wall_ns,
                            kap_db_done_fn done, void *ctx, uint64_t token)
{
    const int64_t number = next_marker_number(db, key);
    const struct kap_db_value marker[] = { kap_db_int(number), kap_db_int((int64_t)key.hi), kap_db_int((int64_t)key.lo),
                                           kap_db_text(handler), kap_db_int(wall_ns) };
    const struct kap_db_step step = { PUT_MARKER, 5, marker };
    (void)queue_named(db, &step, (struct operation_name){ 'm', number }, done, ctx, token);
}

/* Removes an event from `events` and returns it, or NULL if it is unknown. The caller frees it. */
static struct stored_event *remove_event(struct kap_alert_db *db, struct kap_alert_key key)
{
    return kap_map_del(db->events, key_bytes(&key));
}

/* Cancels the event's queued markers from index `first` on. Returns whether some could not be cancelled, and must be
 * deleted from the database. */
static bool cancel_markers(struct kap_alert_db *db, const struct stored_event *s, unsigned first)
{
    bool some_stay = false;
    for (unsigned i = first; i < s->nmarkers; i++)
        some_stay |= !cancel_operation(db, 'm', s->seq * MARKERS_PER_EVENT + i);
    return some_stay;
}

void kap_alert_db_drop(struct kap_alert_db *db, struct kap_alert_key key, bool is_marked)
{
    KAP_AUTO_FREE struct stored_event *s = remove_event(db, key);
    if (!s)
        return;
    const int64_t number = s->seq * MARKERS_PER_EVENT;
    const struct kap_db_value seq = kap_db_int(s->seq);
    const struct kap_db_value marker_range[] = { kap_db_int(number), kap_db_int(number + MARKERS_PER_EVENT - 1) };
    struct kap_db_step steps[2];
    size_t n = 0;
    if (!cancel_operation(db, 'e', s->seq) || s->has_row)
        steps[n++] = (struct kap_db_step){ DROP_EVENT, 1, &seq };
    if (is_marked && cancel_markers(db, s, 0))
        steps[n++] = (struct kap_db_step){ DROP_MARKERS, 2, marker_range };
    if (n)
        queue_steps(db, steps, n);
}

/* Queues a change of a state. It is named by the topic and ID, so it replaces a queued change of the same state. The
 * state with the empty topic, the position in the replicated log, is never stored before the states that it covers. */
static void queue_state_change(struct kap_alert_db *db, const struct kap_db_step *step, struct kap_str topic,
                               struct kap_str id)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    kap_buf_addc(&name, 's');
    kap_buf_add(&name, topic);
    kap_buf_addc(&name, '\0');
    kap_buf_add(&name, id);
    kap_write_behind_run(db->db, &(struct kap_db_operation){ .steps = step,
                                                             .n = 1,
                                                             .name = kap_buf_str(&name),
                                                             .order = topic.n ? KAP_DB_BY_KEY : KAP_DB_IN_ORDER });
}

static void queue_whole_state(struct kap_alert_db *db, const struct kap_state_version *v)
{
    KAP_AUTO_BUF struct kap_buf scratch = { 0 };
    const struct kap_db_value values[] = { kap_db_text(v->topic), kap_db_text(v->id), kap_db_int((int64_t)v->stamp),
                                           kap_db_blob(kap_blob_compress(v->blob, &scratch)) };
    queue_state_change(db, &(struct kap_db_step){ PUT_STATE, 4, values }, v->topic, v->id);
}

void kap_alert_db_put_state(struct kap_alert_db *db, struct kap_str topic, struct kap_str id, uint64_t stamp,
                            struct kap_str blob)
{
    if (topic.n == 0) /* The position must not be stored before the updates that it covers. */
        kap_state_updates_flush(db->updates);
    kap_state_updates_forget(db->updates, topic, id);
    queue_whole_state(db, &(struct kap_state_version){ topic, id, stamp, blob });
}

void kap_alert_db_update_state(struct kap_alert_db *db, const struct kap_state_version *v, uint64_t shape,
                               struct kap_str update)
{
    if (!kap_state_updates_add(db->updates, v, shape, update))
        queue_whole_state(db, v);
}

void kap_alert_db_drop_state(struct kap_alert_db *db, struct kap_str topic, struct kap_str id)
{
    const struct kap_db_value values[] = { kap_db_text(topic), kap_db_text(id) };
    kap_state_updates_forget(db->updates, topic, id);
    queue_state_change(db, &(struct kap_db_step){ DROP_STATE, 2, values }, topic, id);
}

void kap_alert_db_drop_topic(struct kap_alert_db *db, struct kap_str topic)
{
    const struct kap_db_value value = kap_db_text(topic);
    const struct kap_db_step step = { DROP_STATES, 1, &value };
    kap_state_updates_forget_topic(db->updates, topic);
    kap_write_behind_run(db->db, &(struct kap_db_operation){ .steps = &step, .n = 1, .order = KAP_DB_IN_ORDER });
}

void kap_alert_db_put_dead(struct kap_alert_db *db, const struct kap_alert_dead *letter)
{
    const struct kap_db_value values[] = { kap_db_int((int64_t)letter->id), kap_db_int(letter->time_ns),
                                           kap_db_text(letter->handler), kap_db_text(letter->error),
                                           kap_db_blob(letter->blob) };
    queue_steps(db, &(struct kap_db_step){ PUT_DEAD, 5, values }, 1);
}

void kap_alert_db_drop_dead(struct kap_alert_db *db, uint64_t id)
{
    const struct kap_db_value value = kap_db_int((int64_t)id);
    queue_steps(db, &(struct kap_db_step){ DROP_DEAD, 1, &value }, 1);
}

static bool append_blob(void *ctx, struct sqlite3_stmt *st)
{
    kap_buf_add(ctx, kap_db_column(st, 0));
    return false;
}

enum kap_status kap_alert_db_read_dead_event(struct kap_alert_db *db, uint64_t id, struct kap_buf *ret,
                                             struct kap_error *err)
{
    const struct kap_db_value value = kap_db_int((int64_t)id);
    const size_t before = ret->n;
    KAP_TRY(kap_write_behind_apply_all(db->db, err));
    KAP_TRY(kap_db_read(kap_write_behind_db(db->db), "SELECT blob FROM dead WHERE id = ?", &value, 1, append_blob, ret,
                        err));
    if (ret->n == before)
        return kap_fail(err, KAP_ENOTFOUND, "dead letter %llu is not in the store", (unsigned long long)id);
    return KAP_OK;
}

enum kap_status kap_alert_db_flush(struct kap_alert_db *db, struct kap_error *err)
{
    return kap_write_behind_flush(db->db, err);
}

bool kap_alert_db_is_failing(const struct kap_alert_db *db)
{
    return kap_write_behind_is_failing(db->db);
}

bool kap_alert_db_has_queued(struct kap_alert_db *db)
{
    return kap_write_behind_has_queued(db->db);
}

double kap_alert_db_queue_usage(const struct kap_alert_db *db)
{
    return kap_write_behind_queue_usage(db->db);
}
