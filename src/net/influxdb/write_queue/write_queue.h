/* The queue of writes for one database and retention policy of one InfluxDB. It sends its entries (write_entry.h) in
 * order, one HTTP request at a time, and retries, splits or rejects them according to the response (verdict.h).
 *
 * The queue has no network, thread or clock of its own. Its caller, the sender thread (sender.c), fetches an "attempt",
 * makes that request, and passes back the response and the monotonic time. One thread at a time may use a queue.
 *
 * A queue may have a "spool", a log on disk (spool.h). Points that have waited for a moment are then stored there too.
 * Points that wait after a failure, and large amounts, are only there. The spool is in order of arrival, so points that
 * were sent out of order may be sent again after a crash. "Rejected points", which InfluxDB has refused, are kept in a
 * second spool. */
#ifndef KAP_NET_INFLUXDB_WRITE_QUEUE_H
#define KAP_NET_INFLUXDB_WRITE_QUEUE_H

#include "net/influxdb/write_queue/verdict.h"
#include "net/influxdb/write_queue/write_entry.h"

struct kap_write_queue;

/* Creates an empty queue for the database `db` and the retention policy `rp`. `cluster` is the name of the InfluxDB,
 * and is copied. */
struct kap_write_queue *kap_write_queue_new(struct kap_str cluster, const struct kap_sym *db, const struct kap_sym *rp);
/* Frees the queue. Points that are only in memory are lost without a log message. */
void kap_write_queue_free(struct kap_write_queue *q);
struct kap_influxdb_write;
/* Sets the callback that reports an entry with `is_shared`, whose points other members have too, when InfluxDB has
 * finally accepted or refused it. kap_influxdb_on_write_end() describes the arguments. `end` may be NULL. */
void kap_write_queue_on_end(struct kap_write_queue *q,
                            void (*end)(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns), void *ctx);
/* Queues an entry, which has the lines of one write request, and takes ownership of it. An entry with `has_more`
 * normally waits for the rest of its request before it is sent. */
void kap_write_queue_add(struct kap_write_queue *q, struct kap_write_entry *e);

/* The next request to make: a write, or the statement that creates what a write has found missing. It is valid until
 * the response is passed back. */
struct kap_write_attempt {
    enum { KAP_ATTEMPT_WRITE, KAP_ATTEMPT_CREATE_DATABASE, KAP_ATTEMPT_CREATE_POLICY } kind;
    const struct kap_sym *db, *rp, *precision, *consistency;
    struct kap_str lines;
    bool is_gzipped; /* `lines` is compressed. */
};
/* Begins the next attempt. Returns false if there is nothing to send, an attempt is in progress, the queue is paused,
 * or a retry is not due yet. `gzip` says that the server may get compressed lines. */
bool kap_write_queue_begin_attempt(struct kap_write_queue *q, int64_t now_ns, bool gzip, struct kap_write_attempt *ret);
/* Ends the attempt with its response. `status` is 0 if there was none, and `retry_after_s` is 0 without a Retry-After
 * header. `text` is the body or the error message. */
void kap_write_queue_end_attempt(struct kap_write_queue *q, long status, int64_t retry_after_s, struct kap_str text,
                                 int64_t now_ns);
/* Ends the attempt without a response. Its points stay queued. */
void kap_write_queue_abort(struct kap_write_queue *q);
/* Returns the time from which the next attempt may begin, or INT64_MAX if the queue is empty, paused or awaiting a
 * response. */
int64_t kap_write_queue_due(const struct kap_write_queue *q);
/* Makes a delayed retry due at once, and forgets the server's size limit. It is called when the settings change, and at
 * shutdown. */
void kap_write_queue_skip_backoff(struct kap_write_queue *q);
/* Pauses or resumes the queue. A paused queue begins no attempt, and after resuming a delayed retry is due at once. */
void kap_write_queue_pause(struct kap_write_queue *q, bool paused);

/* Returns the sequence number of the first entry to be sent from memory, or UINT64_MAX if there is none. */
uint64_t kap_write_queue_oldest(const struct kap_write_queue *q);
/* Returns true if the last write failed and has to be retried. */
bool kap_write_queue_has_failed(const struct kap_write_queue *q);
/* Drops entries in memory, oldest first, until at most `bytes` are left, and logs the loss with `reason`. An attempt in
 * progress is not dropped. Entries that await more lines are dropped only if `bytes` is 0 and no attempt is in
 * progress. */
void kap_write_queue_drop(struct kap_write_queue *q, size_t bytes, const char *reason);
/* Drops the points on disk and in memory that were queued before the steady-clock time `before_ns`, and logs the loss
 * with `reason`. An attempt in progress is not dropped. */
void kap_write_queue_drop_before(struct kap_write_queue *q, int64_t before_ns, const char *reason);

struct kap_write_queue_stats {
    /* Numbers of accepted requests, of failed attempts, and of requests dropped or wholly refused. */
    uint64_t writes, failures, lost;
    /* Numbers of points that were accepted, refused by InfluxDB, dropped by us, and are still queued. */
    int64_t written, refused, dropped, points;
    /* Size of the queued lines in memory. */
    size_t memory_bytes;
    /* Size of the files, and bytes in them that could not be read. */
    uint64_t disk_bytes, damaged_bytes;
    /* Time at which the oldest queued point was queued, or 0 if there is none. It is by the steady clock, which
     * continues across restarts and never jumps (base/time/steady_clock.h). */
    int64_t oldest_ns;
    /* Number of rejected points that are kept on disk. */
    int64_t rejected_on_disk;
    /* Whether the queue has not caught up since a failure, that failure needs a repair by an operator, the queue is
     * paused, and it has a spool. */
    bool is_lagging, needs_operator, is_paused, has_spool;
    /* HTTP status of the last failure, whose text is in `error`. */
    long status;
    const char *error;
};

/* Fills in `ret`, whose `error` is borrowed from the queue. */
void kap_write_queue_stats(const struct kap_write_queue *q, struct kap_write_queue_stats *ret);
size_t kap_write_queue_bytes(const struct kap_write_queue *q); /* Returns the size of the queued lines in memory. */

/* --- Storage on disk --- */

/* The folder of a queue's spool, and the size of the files ("segments") into which the spool is divided. */
struct kap_spool_folder {
    const char *dir;
    size_t segment_bytes;
};
/* Makes the queue store its points in `folder` from now on. It takes ownership of `existing`, the spool that was found
 * there, and sends its points first. `existing` may be NULL. */
void kap_write_queue_attach_spool(struct kap_write_queue *q, const struct kap_spool_folder *folder,
                                  struct kap_spool *existing);
/* Stores the points that have waited long enough, if `has_disk_space` is set. Call it periodically. Returns true if it
 * should be called again soon. */
bool kap_write_queue_tick(struct kap_write_queue *q, int64_t now_ns, bool has_disk_space);
/* Moves the queued points from memory to disk, and syncs them. Those of an attempt in progress are stored, but stay in
 * memory too. Returns false if storing fails, or if the queue has points and no spool. */
bool kap_write_queue_save(struct kap_write_queue *q);
/* Stores all queued points on disk, but keeps them in memory too. It does not sync, and only logs a failure. Returns
 * the folder, for callers that read it, or NULL if the queue has no spool. */
const char *kap_write_queue_flush(struct kap_write_queue *q);
/* Drops the queued points of the oldest segment on disk, and logs that with `reason`. Returns false if there are
 * none. */
bool kap_write_queue_drop_segment(struct kap_write_queue *q, const char *reason);
/* Drops the points on disk that were queued before the steady-clock time `before_ns`, and returns their number. */
int64_t kap_write_queue_expire(struct kap_write_queue *q, int64_t before_ns, const char *reason);
/* Queues the rejected points again, and makes a delayed retry due at once. Returns the number of those points. */
int64_t kap_write_queue_retry_rejected(struct kap_write_queue *q);
/* Deletes the rejected points up to the first that was queued at or after the steady-clock time `before_ns`, and
 * returns their number. */
int64_t kap_write_queue_drop_rejected(struct kap_write_queue *q, int64_t before_ns);

#endif
