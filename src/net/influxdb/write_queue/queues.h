/* Lets operators inspect and control the queues of points that wait to be written to InfluxDB: list, retry, pause, drop
 * and export. It is behind the API /influxdb/queues.
 *
 * There is one queue for each "cluster" (an [[influxdb]] section), database and retention policy. "Rejected points" are
 * those that InfluxDB refused and that the queue keeps on disk, so that an operator can export them or send them again.
 *
 * The functions are thread-safe, but they block until the thread that writes to the cluster has done the work. Without
 * a queue folder that thread starts only with the first write, and until then the commands succeed without any effect.
 * Those that take a cluster name and return a status return KAP_ENOTFOUND for an unknown one. */
#ifndef KAP_NET_INFLUXDB_QUEUES_H
#define KAP_NET_INFLUXDB_QUEUES_H

#include "net/influxdb/influxdb.h"

/* The state of one queue. */
struct kap_influxdb_queue {
    struct kap_str cluster, db, rp;
    /* Number of queued points, and the wall-clock time at which the oldest was queued (0 if there is none). */
    int64_t points, oldest_ns;
    uint64_t memory_bytes, disk_bytes;
    /* Numbers of points that were written, refused by InfluxDB and dropped by us, and of the rejected points that are
     * on disk. */
    int64_t written, refused, dropped, rejected_on_disk;
    /* Bytes on disk that could not be read and were skipped. */
    uint64_t damaged_bytes;
    /* Whether the queue has not caught up since a failure, whether that failure needs a repair by an operator, and
     * whether sending is paused. */
    bool is_lagging, needs_operator, is_paused;
    /* HTTP status of the last failure, or 0 if there was no response. */
    long status;
    /* Text of the last failure. It is empty once the queue has caught up. */
    struct kap_str error;
};
/* Calls `fn` for each queue, sorted by cluster, database and retention policy. Its argument is valid only during the
 * call. */
void kap_influxdb_each_queue(struct kap_influxdb *db, void (*fn)(void *ctx, const struct kap_influxdb_queue *q),
                             void *ctx);
/* Writes the queued points to disk before it returns, without syncing them. Skips queues that are only in memory, or
 * whose disk is full. */
void kap_influxdb_store_queues(struct kap_influxdb *db);

/* Returns true if the InfluxDB responds to a ping, with any status. The ping runs on the caller's thread, and
 * `timeout_ns` applies to each URL that is tried. */
bool kap_influxdb_is_reachable(struct kap_influxdb *db, struct kap_str cluster, int64_t timeout_ns);

/* Selects queues of one cluster. */
struct kap_influxdb_queue_filter {
    struct kap_str cluster;
    struct kap_str db; /* The database, or any if `db.p` is NULL. */
    struct kap_str rp; /* The retention policy, or any if `rp.p` is NULL. */
};
/* Makes the selected queues try again at once, and queues their rejected points anew. Sets `*ret_points` to the number
 * of those points. */
enum kap_status kap_influxdb_retry(struct kap_influxdb *db, const struct kap_influxdb_queue_filter *c,
                                   int64_t *ret_points, struct kap_error *err);
/* Pauses or resumes all writes to an InfluxDB. With a queue folder, a pause lasts over a restart. Returns KAP_EIO if
 * that cannot be recorded there; the change then applies only to this process. */
enum kap_status kap_influxdb_pause(struct kap_influxdb *db, struct kap_str cluster, bool paused, struct kap_error *err);
/* Drops the points that were queued before the wall-clock time `before_ns`, or all queued points if that is 0. Points
 * that are being sent are not dropped. With `refused`, it drops such rejected points instead. Sets `*ret_points` to the
 * number dropped. */
enum kap_status kap_influxdb_drop(struct kap_influxdb *db, const struct kap_influxdb_queue_filter *c, bool refused,
                                  int64_t before_ns, int64_t *ret_points, struct kap_error *err);

/* A reader of the queued points on disk, as line protocol in their order. Comment lines name the database and retention
 * policy, in the format of `influx -import`. */
struct kap_influxdb_export;
/* Stores the selected queues on disk, and creates a reader of their points, or with `refused` of their rejected points.
 * Queues that are only in memory are left out. The caller frees `*ret` with kap_influxdb_export_free(). */
enum kap_status kap_influxdb_export_new(struct kap_influxdb *db, const struct kap_influxdb_queue_filter *c,
                                        bool refused, struct kap_influxdb_export **ret, struct kap_error *err);
/* Copies the next at most `n` bytes to `to`, and returns their number. Returns 0 at the end. */
size_t kap_influxdb_export_read(struct kap_influxdb_export *x, char *to, size_t n);
void kap_influxdb_export_free(struct kap_influxdb_export *x);

#endif
