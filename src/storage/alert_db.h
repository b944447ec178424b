/* The file alert.db in the data directory, which keeps alerts over a restart. cluster/alerts stores three things in it:
 * - The outbox: events that have not been delivered to all their handlers. An event is stored once, with the list of
 *   its handlers, and a delivery marker is added for each handler that is done.
 * - The state of each topic and event ID.
 * - Dead letters, which are deliveries that were given up.
 *
 * The operations mirror struct kap_replog_store (protocol/replicated_log/replog.h) without depending on it. `meta` and
 * `blob` are opaque bytes here.
 *
 * Changes are queued and written in the background; storage/write_behind.h describes their durability and the behaviour
 * on a full disk. One thread at a time may call these functions. The optional `done` callbacks run on the thread `store
 * log` once the change is written, and must not block. */
#ifndef KAP_STORAGE_ALERT_DB_H
#define KAP_STORAGE_ALERT_DB_H

#include "base/containers/buf.h"
#include "storage/db.h"
#include "storage/state_updates.h"

struct kap_alert_db;

/* The 128-bit key that identifies an event. */
struct kap_alert_key {
    uint64_t hi, lo;
};

/* A dead letter, that is, a delivery that was given up. */
struct kap_alert_dead {
    uint64_t id;
    /* When it was given up, by the wall clock. */
    int64_t time_ns;
    /* The handler, the error that ended the delivery, and the encoded event. */
    struct kap_str handler, error, blob;
};

/* Opens or creates the file. A damaged file is first reported and repaired. */
enum kap_status kap_alert_db_open(const char *data_dir, struct kap_alert_db **ret, struct kap_error *err);
/* Writes what is queued, and closes the file. Accepts NULL. */
void kap_alert_db_close(struct kap_alert_db *db);

/* The callbacks of kap_alert_db_load(). Their arguments are valid only during the call. */
struct kap_alert_db_loader {
    /* Receives an event, with the handlers that are not done yet. */
    void (*event)(void *ctx, struct kap_alert_key key, struct kap_str meta, struct kap_str blob,
                  const struct kap_str *handlers, size_t nhandlers);
    void (*state)(void *ctx, struct kap_str topic, struct kap_str id, uint64_t stamp, struct kap_str blob);
    /* Appends a stored state with its latest update, or returns false if that does not fit. It may be NULL if
     * kap_alert_db_update_state() was never used. */
    bool (*apply_update)(struct kap_str blob, struct kap_str update, struct kap_buf *out);
    /* May be NULL. */
    void (*dead)(void *ctx, const struct kap_alert_dead *letter);
    void *ctx;
};
/* Passes all content to the loader: events in the order in which they were stored, then states by topic and ID, then
 * dead letters by ID. */
enum kap_status kap_alert_db_load(struct kap_alert_db *db, const struct kap_alert_db_loader *loader,
                                  struct kap_error *err);

/* Stores an event with the handlers that are not done yet. It replaces an earlier event with the same key. */
void kap_alert_db_put_event(struct kap_alert_db *db, struct kap_alert_key key, struct kap_str meta, struct kap_str blob,
                            const struct kap_str *handlers, size_t nhandlers, kap_db_done_fn done, void *ctx,
                            uint64_t token);
/* Stores a delivery marker, which says that the delivery of an event to one handler has ended. */
void kap_alert_db_mark_done(struct kap_alert_db *db, struct kap_alert_key key, struct kap_str handler, int64_t wall_ns,
                            kap_db_done_fn done, void *ctx, uint64_t token);
/* Deletes an event whose deliveries have all ended. `is_marked` says that it has delivery markers, which are deleted
 * too. */
void kap_alert_db_drop(struct kap_alert_db *db, struct kap_alert_key key, bool is_marked);
/* Stores or replaces the state of an event ID. `stamp` is the caller's version number for it. */
void kap_alert_db_put_state(struct kap_alert_db *db, struct kap_str topic, struct kap_str id, uint64_t stamp,
                            struct kap_str blob);
/* Like kap_alert_db_put_state(), but stores only `update` if the stored state has the same `shape`
 * (storage/state_updates.h). Updates are queued with the next state of the empty topic. Call
 * kap_alert_db_load() first. */
void kap_alert_db_update_state(struct kap_alert_db *db, const struct kap_state_version *v, uint64_t shape,
                               struct kap_str update);
/* Deletes the state of an event ID. */
void kap_alert_db_drop_state(struct kap_alert_db *db, struct kap_str topic, struct kap_str id);
/* Deletes all states of a topic. */
void kap_alert_db_drop_topic(struct kap_alert_db *db, struct kap_str topic);
/* These two store a dead letter, and delete the one with this `id`. */
void kap_alert_db_put_dead(struct kap_alert_db *db, const struct kap_alert_dead *letter);
void kap_alert_db_drop_dead(struct kap_alert_db *db, uint64_t id);
/* Appends the encoded event of a dead letter to `ret`. It waits for queued changes first. Returns KAP_ENOTFOUND if
 * there is no such dead letter. */
enum kap_status kap_alert_db_read_dead_event(struct kap_alert_db *db, uint64_t id, struct kap_buf *ret,
                                             struct kap_error *err);
/* Waits until all changes so far are durable. Returns KAP_EIO if nothing can be written at present. */
enum kap_status kap_alert_db_flush(struct kap_alert_db *db, struct kap_error *err);
/* Returns whether nothing can be written at present, as on a full disk. */
bool kap_alert_db_is_failing(const struct kap_alert_db *db);
/* Returns whether a change has not been synced yet, so that a power failure would lose it. */
bool kap_alert_db_has_queued(struct kap_alert_db *db);
/* Returns the used fraction of the memory for queued changes, where 1 is the limit. */
double kap_alert_db_queue_usage(const struct kap_alert_db *db);

#endif
