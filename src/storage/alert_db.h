/* Outbox and topic states on disk: alert.db in the data directory. An event is stored once; pending
 * deliveries refer to it, and marks tell which of them are done. Mirrors struct kap_replog_store of
 * protocol/replicated_log/replog.h, without knowing it. See write_behind.h for durability and failure.
 * Threads: one at a time, callbacks see there. */
#ifndef KAP_STORAGE_ALERT_DB_H
#define KAP_STORAGE_ALERT_DB_H

#include "base/buf.h"
#include "storage/db.h"

struct kap_alert_db;

struct kap_alert_key {
    uint64_t hi, lo;
};

/* A delivery that was given up. */
struct kap_alert_dead {
    uint64_t id;
    int64_t time_ns; /* wall clock */
    struct kap_str handler, error, blob;
};

enum kap_status kap_alert_db_open(const char *data_dir, struct kap_alert_db **ret, struct kap_error *err);
void kap_alert_db_close(struct kap_alert_db *db);

struct kap_alert_db_loader {
    void (*event)(void *ctx, struct kap_alert_key key, struct kap_str meta, struct kap_str blob,
                  const struct kap_str *handlers, size_t nhandlers);
    void (*state)(void *ctx, struct kap_str topic, struct kap_str id, uint64_t stamp, struct kap_str blob);
    void (*dead)(void *ctx, const struct kap_alert_dead *letter); /* may be NULL */
    void *ctx;
};
/* Events in the order in which they were stored, then states by topic and ID, then dead letters by their IDs. */
enum kap_status kap_alert_db_load(struct kap_alert_db *db, const struct kap_alert_db_loader *loader,
                                  struct kap_error *err);

/* `handlers`: those that are not done; a later put of the same key replaces
 * all. */
void kap_alert_db_put_event(struct kap_alert_db *db, struct kap_alert_key key, struct kap_str meta, struct kap_str blob,
                            const struct kap_str *handlers, size_t nhandlers, kap_db_done_fn done, void *ctx,
                            uint64_t token);
void kap_alert_db_mark_done(struct kap_alert_db *db, struct kap_alert_key key, struct kap_str handler, int64_t wall_ns,
                            kap_db_done_fn done, void *ctx, uint64_t token);
/* The event is complete: nothing of it stays. `is_marked`: deliveries of it were marked as
 * done. */
void kap_alert_db_drop(struct kap_alert_db *db, struct kap_alert_key key, bool is_marked);
void kap_alert_db_put_state(struct kap_alert_db *db, struct kap_str topic, struct kap_str id, uint64_t stamp,
                            struct kap_str blob);
void kap_alert_db_drop_state(struct kap_alert_db *db, struct kap_str topic, struct kap_str id);
void kap_alert_db_drop_topic(struct kap_alert_db *db, struct kap_str topic);
void kap_alert_db_put_dead(struct kap_alert_db *db, const struct kap_alert_dead *letter);
void kap_alert_db_drop_dead(struct kap_alert_db *db, uint64_t id);
/* Appends its event. KAP_ENOTFOUND. */
enum kap_status kap_alert_db_read_dead_event(struct kap_alert_db *db, uint64_t id, struct kap_buf *ret,
                                             struct kap_error *err);
/* Waits until everything so far is durable. */
enum kap_status kap_alert_db_flush(struct kap_alert_db *db, struct kap_error *err);
/* Nothing can be written at present, see kap_write_behind_is_failing(). */
bool kap_alert_db_is_failing(const struct kap_alert_db *db);
bool kap_alert_db_has_queued(struct kap_alert_db *db);          /* see kap_write_behind_has_queued() */
double kap_alert_db_queue_usage(const struct kap_alert_db *db); /* see kap_write_behind_queue_usage() */

#endif
