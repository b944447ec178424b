/* The internals of the InfluxDB write queue (write_queue.h). They are shared by write_queue.c, which chooses what to
 * send and handles the responses, and write_spill.c, which stores the queue on disk. Only the sender thread of the
 * queue uses them.
 *
 * - An "entry" is the lines of one write request. The "batch" is the entries that are being sent as one HTTP request.
 * - A "part" is the piece of the batch that one attempt sends. It is the whole batch unless InfluxDB found that too
 *   large.
 * - The "spool" is the queue's log on disk. The "backlog" is the range of it whose points are no longer in memory.
 * - A "completion" is the callback through which a writer receives the result of its points. */
#ifndef KAP_NET_INFLUXDB_WRITE_QUEUE_IMPL_H
#define KAP_NET_INFLUXDB_WRITE_QUEUE_IMPL_H

#include "net/influxdb/write_queue/write_queue.h"

/* Limits in points and bytes up to which entries are joined into one batch, or into one record on disk. */
enum { KAP_JOIN_POINTS = 5000 };
#define KAP_JOIN_BYTES (1u << 20)

struct kap_spooled_completion; /* Defined in write_spill.c. */

struct kap_write_queue {
    /* Name of the InfluxDB. */
    char *cluster;
    const struct kap_sym *db, *rp;
    /* Complete entries in memory that are not being sent yet, oldest first. */
    struct kap_write_entries waiting;
    /* Entries to which the writer will add more lines. */
    struct kap_write_entries incomplete;
    /* The entries that are being sent as one request. Empty if there is no such request. */
    struct kap_write_entries batch;
    /* A former batch that got status 500 repeatedly. The next batch shows whether the server fails on these points or
     * on all. */
    struct kap_write_entries suspect;
    /* The lines of the batch. Empty if the lines of its only entry can be sent as they are. */
    struct kap_buf joined;
    /* The lines of the batch were decompressed and, if necessary, put into `joined`. */
    bool is_batch_unpacked;
    /* Bytes of the batch's lines that are finished, and bytes in the current attempt. `part_bytes` is SIZE_MAX for the
     * whole batch. */
    size_t sent_bytes, part_bytes;
    /* Size limit of a part, learned from status 413. 0 means no limit. */
    size_t part_max_bytes;
    /* Number of points in the batch that InfluxDB has refused. */
    int64_t batch_refused;
    /* Number of upcoming points whose entries are sent one by one, to find out which entry of a refused batch was the
     * cause. */
    int64_t points_to_isolate;
    /* Number of consecutive failed attempts, and number of responses with status 500 to the current batch. */
    int failures, server_errors;
    /* Monotonic times of the earliest next attempt, and of the last logged failure. */
    int64_t due_ns, logged_ns;
    /* The state of the queue:
     * - `is_sending`: an attempt awaits its response.
     * - `is_lagging`: a write has failed, or a backlog was found at the start, and the queue has not been empty since.
     * - `needs_operator`: the last failure needs a repair, such as a new password or a missing database.
     * - `creates_database`: a writer has allowed the queue to create a missing database or retention policy.
     * - `is_paused`: nothing may be sent. */
    bool is_sending, is_lagging, needs_operator, creates_database, is_paused;
    /* What the next attempt has to create before the write is repeated: KAP_WRITE_NO_DATABASE, KAP_WRITE_NO_POLICY or
     * KAP_WRITE_NOTHING_MISSING. */
    int missing;
    /* HTTP status of the last failure, whose text is in `error`. */
    long status;
    struct kap_buf error;
    struct kap_write_queue_stats stats;
    /* Reports each finished entry whose points other members have too (`is_shared`). May be NULL. */
    void (*on_end)(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns);
    void *on_end_ctx;

    /* The fields from here on belong to the storage on disk. `dir` and `spool` are NULL for a queue that is only in
     * memory. */
    char *dir;
    size_t segment_bytes;
    /* The spool of the queued points, and that of the points which InfluxDB refused. The second is NULL until it is
     * needed. */
    struct kap_spool *spool, *rejected_spool;
    /* The range of `spool` that is the backlog. */
    struct kap_seglog_position backlog_start, backlog_end;
    /* Number of points in the backlog, and the monotonic time at which `spool` was last synced. */
    int64_t backlog_points, synced_ns;
    /* The last append to a spool failed. Only changes of this are logged. */
    bool is_disk_failing;
    /* The completions of the points that were moved to the backlog, in the order of the points. Those before
     * `completions_head` are finished. */
    struct kap_spooled_completion *completions;
    size_t ncompletions, completions_head, cap_completions;
    /* Scratch space for one record. */
    struct kap_buf scratch;
};

static inline bool kap_queue_has_backlog(const struct kap_write_queue *q)
{
    return q->spool && kap_seglog_position_cmp(q->backlog_start, q->backlog_end) < 0;
}

/* Logs that points are lost, with their number, their time range and the reason. */
void kap_queue_log_loss(const struct kap_write_queue *q, const struct kap_write_range *lost, struct kap_str why);

/* Reads the next records of the backlog, about one batch, and puts them at the front of `waiting`. Does nothing while
 * entries read earlier still wait there. */
void kap_queue_load_backlog(struct kap_write_queue *q);
/* Releases the records at the start of the spool that neither an entry nor the backlog needs any more. */
void kap_queue_trim_spool(struct kap_write_queue *q);
/* Reports the result of the oldest `points` points of the backlog to their completions. `refused` of them were not
 * written. */
void kap_queue_complete_spooled(struct kap_write_queue *q, int64_t points, int64_t refused);
/* Stores refused lines in `rejected_spool` with the reason, and logs that. `entry` supplies their precision,
 * consistency and age. Returns false if the queue has no disk or the append fails. */
bool kap_queue_store_rejected(struct kap_write_queue *q, struct kap_str lines, const struct kap_write_entry *entry,
                              const struct kap_write_range *range, struct kap_str why);
/* Closes the spools and frees the fields that belong to them. The files stay. */
void kap_queue_free_spill(struct kap_write_queue *q);

#endif
