/* The client for InfluxDB 1.x, and for the parts of that API which InfluxDB 2 and 3 have too. Tasks write their points
 * through it, and the server runs administrative statements. Queries are in query.h, and the operator's view of the
 * write queues in queues.h.
 *
 * In this module a "cluster" is an InfluxDB, not a Kapacitor cluster: one named [[influxdb]] section of the
 * configuration, with a list of URLs for failover. An empty cluster name selects the default one. Each cluster has a
 * "sender", a thread that writes line protocol in the background.
 *
 * Writes wait in one queue for each database and retention policy (write_queue.h), so that a failing database does not
 * delay the others. The queues are stored on disk if a folder was given, and their size is limited. While InfluxDB
 * accepts data, a long queue slows down the writers (kap_influxdb_backpressure()). While it does not, the oldest points
 * are dropped, counted and logged.
 *
 * All options and arguments are copied. The functions are thread-safe. */
#ifndef KAP_NET_INFLUXDB_INFLUXDB_H
#define KAP_NET_INFLUXDB_INFLUXDB_H

#include "base/containers/buf.h"
#include "base/error.h"

#include <stdatomic.h>

struct kap_influxdb;
struct kap_completion;

#define KAP_INFLUXDB_QUEUE_BYTES (64 << 20) /* Limit on the queued lines that one cluster has in memory. */

/* Where the queued writes of one cluster are stored, and their limits. */
struct kap_influxdb_queue_options {
    /* The queues use the folder of kap_influxdb_open_queue_dir(), and not only memory. */
    bool on_disk;
    /* Limit on the disk space of all queues. With 0, only the disk limits them. */
    uint64_t max_bytes;
    /* Points that have been queued for longer are dropped, if the queue is on disk. 0 means no limit. */
    int64_t max_age_ns;
};

/* The configuration of one InfluxDB. */
struct kap_influxdb_cluster {
    struct kap_str name;
    bool is_default;
    const struct kap_str *urls;
    size_t nurls;
    struct kap_str username, password;
    /* API token of InfluxDB 2. It takes precedence over `username`. */
    struct kap_str token;
    /* Key that signs JSON web tokens for `username`. It takes precedence over `password`. */
    struct kap_str shared_secret;
    struct kap_str ssl_ca, ssl_cert, ssl_key;
    bool insecure_skip_verify;
    /* Writes are compressed. */
    bool gzip;
    /* Time limit of one request. With 0, writes and statements get 30 s, and queries have the limits described in
     * query.h. */
    int64_t timeout_ns;
    struct kap_influxdb_queue_options queue_options;
};

/* Creates a client for `n` clusters. It opens no connection yet. */
struct kap_influxdb *kap_influxdb_new(const struct kap_influxdb_cluster *clusters, size_t n);
/* Replaces the list of clusters while the client is in use. Requests in progress finish with their old settings. Queued
 * writes use the new ones, so a corrected URL or password saves them. A removed cluster tries once more to send its
 * queues, for at most 30 s. */
void kap_influxdb_configure(struct kap_influxdb *db, const struct kap_influxdb_cluster *clusters, size_t n);
/* Makes the client refuse queries that write or send data. A backtest, which runs a task over past data without side
 * effects, needs this. Call it before the first query. */
void kap_influxdb_set_read_only(struct kap_influxdb *db);
/* Sets how long a query may receive nothing before it fails, in place of the default in query.h. It has no effect on a
 * cluster with a `timeout_ns`. Call it before the first query. */
void kap_influxdb_limit_silence(struct kap_influxdb *db, int64_t ns);
/* Makes all current and future statements and pings fail at once, and ends kap_influxdb_await_writes(). Writes and the
 * queries of query.h are not affected. It is for a shutdown that must not wait for the network. */
void kap_influxdb_cancel(struct kap_influxdb *db);
/* Stores the write queues in the folder `dir` from now on, and starts to send what an earlier process left there.
 * `min_free_bytes` of the file system are left free. Call it once, before the first write. Returns KAP_ESTATE if
 * another process uses the folder, and KAP_EIO if it cannot be created or opened. Does nothing in shadow mode, in which
 * the server must change nothing outside itself (base/daemon/shadow.h). */
enum kap_status kap_influxdb_open_queue_dir(struct kap_influxdb *db, const char *dir, uint64_t min_free_bytes,
                                            struct kap_error *err);
/* Tries once more to send the queued writes, for at most two seconds, and frees the client. The rest is stored on disk,
 * or is dropped if its queue is only in memory. Accepts NULL. */
void kap_influxdb_free(struct kap_influxdb *db);
/* Begins the shutdown of kap_influxdb_free(), but neither waits nor frees anything. Returns true once all senders have
 * finished, so that every write is sent, on disk or dropped. */
bool kap_influxdb_stop(struct kap_influxdb *db);

/* Points in line protocol, and where to write them. */
struct kap_influxdb_write {
    /* Name of the InfluxDB, or "" for the default one. */
    struct kap_str cluster;
    /* The parameters of InfluxDB's /write (`rp` is the retention policy), and the points in line protocol. */
    struct kap_str db, rp, consistency, precision, lines;
    /* Number of points in `lines`, and the range of their timestamps. */
    int64_t points, first_ns, last_ns;
    /* Create the database or retention policy if InfluxDB reports it missing. */
    bool creates_database;
    /* The HTTP request is not complete yet: later writes with the same `completion` are appended to it. */
    bool has_more;
    /* Other members of the Kapacitor cluster run the same task and have the same points. The callback of
     * kap_influxdb_on_write_end() has to report the points, so that those members do not write them too. */
    bool is_shared;
    /* The callback that receives the result of the write (base/threads/completion.h). The queue takes its own
     * reference. May be NULL. */
    struct kap_completion *completion;
};
/* Queues a write and returns at once. Returns KAP_ENOTFOUND ("no such InfluxDB config NAME") for an unknown cluster. */
enum kap_status kap_influxdb_write(struct kap_influxdb *db, const struct kap_influxdb_write *w, struct kap_error *err);
/* Sets the callback that runs on a sender thread when InfluxDB has finally accepted or refused a write with
 * `is_shared`. It is not called for lines that were only on disk in between. `w->cluster` is the actual name of the
 * InfluxDB, and `ready_ns` the monotonic time since which the write was ready to be sent. Call this before the first
 * write. */
void kap_influxdb_on_write_end(struct kap_influxdb *db,
                               void (*end)(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns), void *ctx);
/* Appends the configured name of a cluster, which resolves "" to the name of the default one. Returns false if there is
 * no such cluster. */
bool kap_influxdb_resolve_name(struct kap_influxdb *db, struct kap_str cluster, struct kap_buf *ret);
/* Appends a text that identifies which data a cluster returns: its URLs, its user and a hash of its token. Appends
 * nothing for an unknown cluster. */
void kap_influxdb_add_identity(struct kap_influxdb *db, struct kap_str cluster, struct kap_buf *ret);
/* Waits until the writes that were queued in memory before this call are accepted, dropped or moved to disk, but no
 * longer than `timeout_ns`. Also returns once the client is stopped or cancelled. */
void kap_influxdb_await_writes(struct kap_influxdb *db, int64_t timeout_ns);
/* Returns a counter that is not 0 while writers should pause, because more is queued than a working InfluxDB can accept
 * at once. */
const atomic_uint *kap_influxdb_backpressure(struct kap_influxdb *db);
/* Sets the callback that is called, on any thread, when the backpressure ends. Passing NULL removes it, and waits for a
 * call in progress. */
void kap_influxdb_on_capacity(struct kap_influxdb *db, void (*on_capacity)(void *ctx), void *ctx);

/* Runs CREATE DATABASE and waits for the response. Unless `rp` is empty, it names the default retention policy.
 * Succeeds with InfluxDB 3 too, which creates databases by itself. */
enum kap_status kap_influxdb_create_database(struct kap_influxdb *db, struct kap_str cluster, struct kap_str database,
                                             struct kap_str rp, struct kap_error *err);
/* Runs one administrative InfluxQL statement, waits for the JSON response, and appends it to `ret`, which may be NULL.
 * An error inside the response makes the call fail. */
enum kap_status kap_influxdb_run_statement(struct kap_influxdb *db, struct kap_str cluster, struct kap_str statement,
                                           struct kap_buf *ret, struct kap_error *err);
/* Checks that the cluster responds to /ping, and does not refuse the credentials with status 401 or 403. Blocks until
 * then. */
enum kap_status kap_influxdb_ping(struct kap_influxdb *db, struct kap_str cluster, struct kap_error *err);
/* Checks, without any request, that the cluster is configured. Returns KAP_ENOTFOUND if it is not. */
enum kap_status kap_influxdb_check_configured(struct kap_influxdb *db, struct kap_str cluster, struct kap_error *err);
/* Appends a name as a quoted InfluxQL identifier, with quotes, backslashes and newlines escaped. */
void kap_influxdb_quote(struct kap_buf *b, struct kap_str name);
/* These append the statements CREATE DATABASE and CREATE RETENTION POLICY. */
void kap_influxdb_add_create_database(struct kap_buf *b, struct kap_str database, struct kap_str rp);
void kap_influxdb_add_create_policy(struct kap_buf *b, struct kap_str database, struct kap_str rp);

/* Write statistics, summed over queues. */
struct kap_influxdb_stats {
    /* Numbers of accepted requests, of failed attempts, and of requests dropped or wholly refused. */
    uint64_t written, failed, lost;
    /* Numbers of points that were accepted, refused by InfluxDB, dropped by us, and are still queued. */
    int64_t points, refused, dropped, waiting;
    /* Size of the queued lines in memory. */
    size_t waiting_bytes;
};
struct kap_influxdb_stats kap_influxdb_stats(struct kap_influxdb *db);

#endif
