/* InfluxDB 1.x, and the parts of its API that InfluxDB 2 has: named clusters, each a list of URLs with failover,
 * and a sender for each that writes line protocol in the background.
 *
 * Writes wait in a queue for each database and retention policy (net/influxdb/write_queue.h), so they do not delay each
 * other; on disk, if there is a folder for them. The size of the queues is limited: an InfluxDB that accepts data
 * slows down the writers, see kap_influxdb_backpressure(); for one that does not, the oldest points are dropped, counted
 * and logged.
 *
 * kap_influxdb_configure() changes the clusters while they are in use. Running requests end with their old
 * settings, queued writes use the new ones, so a corrected URL or password saves them. A removed cluster tries once
 * more to send its queue. Ownership: options are copied. Threads: all functions from any thread. */
#ifndef KAP_NET_INFLUXDB_INFLUXDB_H
#define KAP_NET_INFLUXDB_INFLUXDB_H

#include "base/buf.h"
#include "base/error.h"

#include <stdatomic.h>

struct kap_influxdb;
struct kap_completion;

#define KAP_INFLUXDB_QUEUE_BYTES (64 << 20) /* waiting for one cluster */

struct kap_influxdb_queue_options { /* of what waits to be written */
    bool on_disk;                   /* where kap_influxdb_open_queue_dir() says; else in memory alone */
    uint64_t max_bytes;             /* on disk; 0: no limit but the disk's */
    int64_t max_age_ns;             /* since it came; 0: none */
};

struct kap_influxdb_cluster {
    struct kap_str name;
    bool is_default;
    const struct kap_str *urls;
    size_t nurls;
    struct kap_str username, password;
    struct kap_str token;         /* of InfluxDB 2; stands above the user */
    struct kap_str shared_secret; /* signs tokens for the user; stands above the password */
    struct kap_str ssl_ca, ssl_cert, ssl_key;
    bool insecure_skip_verify;
    bool gzip;          /* writes are packed */
    int64_t timeout_ns; /* of one request; 0: 30 s to write, and see query.h */
    struct kap_influxdb_queue_options queue_options;
};

struct kap_influxdb *kap_influxdb_new(const struct kap_influxdb_cluster *clusters, size_t n);
void kap_influxdb_configure(struct kap_influxdb *db, const struct kap_influxdb_cluster *clusters, size_t n);
/* For the process of a backtest: queries that write or send data are refused. Called before the first query. */
void kap_influxdb_set_read_only(struct kap_influxdb *db);
/* Replaces the time of silence after which a query fails (query.h). Called before the first query. */
void kap_influxdb_limit_silence(struct kap_influxdb *db, int64_t ns);
/* Commands and pings under way, and later ones, fail at once: before an end that must not wait for a network. */
void kap_influxdb_cancel(struct kap_influxdb *db);
/* From now on what waits is kept in a folder, and what is there is sent. Called once, before the first write. KAP_ESTATE:
 * another process has the folder. `min_free_bytes` of its file system are left to others. */
enum kap_status kap_influxdb_open_queue_dir(struct kap_influxdb *db, const char *dir, uint64_t min_free_bytes,
                                            struct kap_error *err);
/* Tries once more what is waiting, for two seconds at most, keeps the rest on disk, then ends. NULL is fine. */
void kap_influxdb_free(struct kap_influxdb *db);
/* Begins the same without waiting, and frees nothing. True: all is sent or on disk. */
bool kap_influxdb_stop(struct kap_influxdb *db);

struct kap_influxdb_write {
    struct kap_str cluster; /* "": the default */
    struct kap_str db, rp, consistency, precision, lines;
    int64_t points, first_ns, last_ns; /* how many they are, and the range of their times */
    bool creates_database;             /* the database is made again when it is not there any more */
    bool has_more;                     /* later lines with the same receipt belong to the same request */
    bool is_shared;                    /* kap_influxdb_on_write_end() is called for the lines */
    struct kap_completion *completion; /* gets the result for the points; may be NULL */
};
/* Queues a write. KAP_ENOTFOUND: "no such InfluxDB config NAME". */
enum kap_status kap_influxdb_write(struct kap_influxdb *db, const struct kap_influxdb_write *w, struct kap_error *err);
/* end(ctx, w, ready_ns) is called on a sending thread when shared lines have their final answer, unless they went
 * through the disk. `cluster` is the name of their InfluxDB; `ready_ns`: monotonic, since when they waited for it.
 * Before the first write. */
void kap_influxdb_on_write_end(struct kap_influxdb *db,
                               void (*end)(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns), void *ctx);
/* The name of an InfluxDB, "" being the default one; false: there is none. */
bool kap_influxdb_resolve_name(struct kap_influxdb *db, struct kap_str cluster, struct kap_buf *ret);
/* Appends its URLs and its user, which determine the data that it returns; nothing if there is no such InfluxDB. */
void kap_influxdb_add_identity(struct kap_influxdb *db, struct kap_str cluster, struct kap_buf *ret);
/* Waits until what was written before this call is accepted or given up, but no longer than timeout_ns. */
void kap_influxdb_await_writes(struct kap_influxdb *db, int64_t timeout_ns);
/* Not 0: more is waiting than an InfluxDB that works can take at once, so nothing new should come. room(ctx) is called when
 * that is over, from any thread; NULL: no more, and none is under way. */
const atomic_uint *kap_influxdb_backpressure(struct kap_influxdb *db);
void kap_influxdb_on_capacity(struct kap_influxdb *db, void (*on_capacity)(void *ctx), void *ctx);

/* CREATE DATABASE, waited for. */
enum kap_status kap_influxdb_create_database(struct kap_influxdb *db, struct kap_str cluster, struct kap_str database,
                                             struct kap_str rp, struct kap_error *err);
/* One InfluxQL statement that administers; the answer's JSON is appended to `ret`. Errors in it are failures. */
enum kap_status kap_influxdb_run_statement(struct kap_influxdb *db, struct kap_str cluster, struct kap_str statement,
                                           struct kap_buf *ret, struct kap_error *err);
/* Does it answer, and take the credentials? */
enum kap_status kap_influxdb_ping(struct kap_influxdb *db, struct kap_str cluster, struct kap_error *err);
/* KAP_ENOTFOUND: there is no such cluster, or for "" no default one. */
enum kap_status kap_influxdb_check_configured(struct kap_influxdb *db, struct kap_str cluster, struct kap_error *err);
/* Appends a name as InfluxQL quotes it: "x", with \" and \\. */
void kap_influxdb_quote(struct kap_buf *b, struct kap_str name);
/* Appends the statement that makes a database, or a retention policy. */
void kap_influxdb_add_create_database(struct kap_buf *b, struct kap_str database, struct kap_str rp);
void kap_influxdb_add_create_policy(struct kap_buf *b, struct kap_str database, struct kap_str rp);

struct kap_influxdb_stats {
    uint64_t written, failed, lost;            /* requests accepted; attempts that failed; requests given up */
    int64_t points, refused, dropped, waiting; /* points accepted, refused by InfluxDB, given up, waiting */
    size_t waiting_bytes;
};
struct kap_influxdb_stats kap_influxdb_stats(struct kap_influxdb *db);

#endif
