/* The structs and functions that the files of the InfluxDB client (influxdb.h) share.
 *
 * - A "cluster" is one configured InfluxDB with its list of URLs. Its "settings" are a reference-counted copy of that
 *   configuration.
 * - A "sender" is the thread that writes to one cluster. Other threads pass it writes through its inbox, and functions
 *   to run as "jobs".
 * - A "target" is one database and retention policy of a sender: a write queue and the HTTP request in progress for it.
 *
 * "The lock" is `lock` of struct kap_influxdb. It protects the list of senders and the shared fields of each sender. */
#ifndef KAP_NET_INFLUXDB_INTERNAL_H
#define KAP_NET_INFLUXDB_INTERNAL_H

#include "base/time/steady_clock.h"
#include "net/http/client.h"
#include "net/influxdb/influxdb.h"
#include "base/threads/lock.h"

#include <curl/curl.h>
#include <semaphore.h>
#include <stdatomic.h>

/* Time limit for connecting, and default limit of a write or statement. */
#define KAP_INFLUXDB_TIMEOUT_NS (30 * INT64_C(1000000000))
#define KAP_INFLUXDB_RESPONSE_BYTES (4 << 20) /* Size limit of a response that is buffered completely. */

/* How to reach one cluster, copied from struct kap_influxdb_cluster. Only the atomic fields change. Each request holds
 * a reference, so that a new configuration does not disturb it. */
struct kap_influxdb_settings {
    atomic_uint refs;
    char *name, *username, *password, *token, *shared_secret, *ssl_ca, *ssl_cert, *ssl_key;
    char **urls;
    size_t nurls;
    atomic_size_t url_index;  /* Index of the URL that responded last. It is tried first. */
    atomic_bool is_json_only; /* The server sends no MessagePack that we can read, so queries request JSON. */
    bool is_default, insecure_skip_verify, gzip;
    struct kap_influxdb_queue_options queue_options;
    int64_t timeout_ns; /* Time limit of a request, or 0 if none is configured. */
};

struct kap_write_entry;
struct kap_write_queue;

/* The outcome of one HTTP request. */
struct kap_influxdb_response {
    /* HTTP status, or 0 if there was no response. */
    long status;
    /* Value of the Retry-After header, or 0. */
    int64_t retry_after_s;
    /* The transfer, whose `error` is the reason why there was no response. */
    struct kap_http_call call;
    /* The body of the response. */
    struct kap_buf text;
    /* The headers of the request, which curl needs until the request ends. */
    struct curl_slist *headers;
};

/* An HTTP request whose response is buffered completely. */
struct kap_influxdb_call {
    /* Path and parameters, without the leading slash. */
    const char *path;
    /* Whether the method is POST, and whether `body` is compressed. */
    bool is_post, is_gzipped;
    struct kap_str body;
    /* Aborts the request when it becomes true. May be NULL. */
    const _Atomic bool *cancel;
    /* Time limit, or 0 for that of the settings. */
    int64_t timeout_ns;
    /* Receives the major version of InfluxDB if the response names it. May be NULL. */
    long *ret_version;
};

/* The write queue of one database and retention policy, and its HTTP request in progress. Only the sender thread uses
 * it. */
struct kap_write_target {
    const struct kap_sym *db, *rp;
    struct kap_write_queue *queue;
    CURL *handle;
    /* The settings that the request in progress uses, or NULL if there is no request. */
    struct kap_influxdb_settings *settings;
    /* Index of the URL that the request tried first, and the number of URLs tried so far. */
    size_t first_url, urls_tried;
    /* Storage for the path and the compressed body of `call`. */
    struct kap_buf path, gzipped;
    struct kap_influxdb_call call;
    /* The request writes points. Otherwise it creates the database or retention policy. */
    bool is_write;
    struct kap_influxdb_response response;
};

struct kap_influxdb_sender;

/* A function that another thread has the sender thread run between two requests. It lives on the stack of the waiting
 * caller. */
struct kap_influxdb_job {
    void (*fn)(struct kap_influxdb_sender *s, void *ctx);
    void *ctx;
    /* Posted when the job has run, or will never run. */
    sem_t done;
    struct kap_influxdb_job *next;
};

/* The thread that writes to one cluster, and its queues. */
struct kap_influxdb_sender {
    struct kap_influxdb *db;
    CURLM *multi;

    /* The lock protects the fields from here to `thread`. `settings` is NULL once the cluster was removed from the
     * configuration. */
    struct kap_influxdb_settings *settings;
    /* The previous settings, with which a removed cluster sends its remaining writes. */
    struct kap_influxdb_settings *previous_settings;
    /* New writes that the thread has not moved to their queues yet, and the end of that list. */
    struct kap_write_entry *inbox, **inbox_end;
    /* Size of the lines in the inbox, and of those that the queues have in memory. */
    size_t inbox_bytes, queued_bytes;
    /* Jobs that the thread has not run yet. */
    struct kap_influxdb_job *jobs;
    /* Sequence number of the oldest write in the queues, or UINT64_MAX if there is none. */
    uint64_t oldest_number;
    /* Monotonic time at which InfluxDB last accepted a request. */
    int64_t accepted_ns;
    /* `settings` was replaced, and the thread has not noticed that yet. */
    bool has_new_settings;
    /* Whether the thread sleeps and needs a wakeup, and whether this sender asks writers to pause. */
    bool is_polling, has_backpressure;
    /* State of the thread. It starts with the first write, or as soon as there is a queue folder. */
    bool has_started, has_ended;
    struct kap_influxdb_stats stats;
    pthread_t thread;

    /* Only the sender thread uses the fields from here on. */
    struct kap_write_target **targets;
    size_t ntargets, cap_targets;
    /* Name of the cluster. */
    char *cluster;
    struct kap_influxdb_queue_options queue_options;
    /* Monotonic time of the last check of the disk limits. */
    int64_t disk_checked_ns;
    /* Whether the queues may not store more on disk, and whether an operator has paused sending. */
    bool is_disk_full, is_paused;
};

/* The client for all clusters. */
struct kap_influxdb {
    kap_mutex lock;
    bool is_stopping;
    /* Replaces the default time for which a query may receive nothing, unless it is 0. */
    int64_t silence_ns;
    /* Queries that write or send data are refused. */
    bool is_read_only;
    /* Statements and pings fail at once. */
    _Atomic bool is_cancelled;
    /* Number of writes so far, which gives each write its sequence number. */
    uint64_t write_count;
    /* One for each cluster, including removed clusters whose sender is not freed yet. */
    struct kap_influxdb_sender **senders;
    /* The handles of blocking requests. The pool has its own lock. */
    struct kap_http_pool pool;
    /* Length and capacity of `senders`. */
    size_t n, cap;
    /* Folder of the queues, or NULL if they are only in memory. */
    char *dir;
    /* The open lock file, which keeps other processes out of `dir`. */
    int lock_fd;
    /* Space that the queues leave free on the file system of `dir`. */
    uint64_t min_free_bytes;
    /* Measures the age of queued writes. A steady clock counts from 1970, continues across restarts and never jumps. */
    struct kap_steady clock;
    /* Monotonic time at which `clock` was last saved in `dir`. */
    _Atomic int64_t clock_saved_ns;
    /* Number of senders that ask writers to pause. */
    atomic_uint backpressure;
    /* Protects `on_capacity` and its context, and is held during the call. */
    kap_mutex capacity_lock;
    /* Called when `backpressure` drops to 0. */
    void (*on_capacity)(void *ctx);
    void *on_capacity_ctx;
    /* Reports finished writes that have `is_shared`; see kap_influxdb_on_write_end(). It is set before the first write,
     * and needs no lock. */
    void (*on_write_end)(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns);
    void *on_write_end_ctx;
};

/* Returns a new reference to the settings of a cluster. Returns NULL and sets `err` if there is no such cluster. */
struct kap_influxdb_settings *kap_influxdb_find_settings(struct kap_influxdb *db, struct kap_str cluster,
                                                         struct kap_error *err);
void kap_influxdb_settings_unref(struct kap_influxdb_settings *s); /* Accepts NULL. */

/* Creates a sender, which takes over the caller's reference to the settings. Its thread does not run yet. */
struct kap_influxdb_sender *kap_influxdb_sender_new(struct kap_influxdb *db, struct kap_influxdb_settings *s);
void kap_influxdb_sender_free(struct kap_influxdb_sender *s); /* Waits for the thread to end, and frees the sender. */
/* Starts the thread unless it runs already. The caller holds the lock. */
void kap_influxdb_sender_start(struct kap_influxdb_sender *s);
/* Runs `fn` on the sender thread and waits for it. Returns false if the thread has not started or has ended. */
bool kap_influxdb_sender_run_job(struct kap_influxdb_sender *s, void (*fn)(struct kap_influxdb_sender *s, void *ctx),
                                 void *ctx);

/* Creates the targets for the queues that an earlier process left on disk. This and the next three functions
 * (sender_disk.c) run on the sender thread. */
void kap_influxdb_load_queues(struct kap_influxdb_sender *s);
/* Gives the queue of a new target its spool, a log in a folder on disk, if the configuration asks for one. The queue
 * stays in memory if its folder cannot be read. */
void kap_influxdb_attach_spool(struct kap_influxdb_sender *s, struct kap_write_target *p);
/* Adds a target with an empty queue in memory. The sender owns it. */
struct kap_write_target *kap_influxdb_add_target(struct kap_influxdb_sender *s, const struct kap_sym *db,
                                                 const struct kap_sym *rp);
/* Stores on disk the writes that have waited for a moment, and enforces the limits on size and age. `is_accepting` says
 * whether InfluxDB currently accepts writes. Returns true if it should be called again soon. */
bool kap_influxdb_tick_queues(struct kap_influxdb_sender *s, int64_t now_ns, bool is_accepting);

/* Sets the options that make a connection fail soon when its packets are lost. They take effect only when the
 * connection is opened, and a scheduled query may reuse it later, so every request on a pooled handle must set them. */
void kap_influxdb_watch_connection(CURL *h);

/* Frees the body of a response. */
void kap_influxdb_response_done(struct kap_influxdb_response *a);
/* Sends a request and waits for the response. Begins with the URL that responded last, and tries the next one after a
 * temporary failure. */
void kap_influxdb_call(CURL *h, struct kap_influxdb_settings *s, const struct kap_influxdb_call *c,
                       struct kap_influxdb_response *ret);
/* The two halves of a request to one URL, for a caller that runs the transfer itself. The first prepares the handle,
 * and the second fills in the response. The body of `c` and the struct `a` must stay valid in between. */
void kap_influxdb_begin_call(CURL *h, const struct kap_influxdb_settings *s, const char *url,
                             const struct kap_influxdb_call *c, struct kap_influxdb_response *a);
void kap_influxdb_end_call(CURL *h, const struct kap_influxdb_settings *s, CURLcode code,
                           struct kap_influxdb_response *a);
/* Hides the credentials that the body of an error response quotes. `headers` are those of the request. */
void kap_influxdb_redact_response(struct kap_buf *body, const struct kap_influxdb_settings *s,
                                  const struct curl_slist *headers);
/* Returns true if an HTTP status means a temporary failure: no response (0), 429 or 5xx. */
bool kap_influxdb_is_retryable(long status);
/* Sets the options that every request needs, such as TLS and credentials. Also sets `headers`, with any header for the
 * credentials added, and returns that list, which the caller frees after the request. */
struct curl_slist *kap_influxdb_set_up_handle(CURL *h, const struct kap_influxdb_settings *s,
                                              struct curl_slist *headers);
/* Appends a JSON web token (RFC 7519) for InfluxDB 1.x, signed with HS512. `expires_s` is a Unix time. */
void kap_influxdb_add_jwt(struct kap_buf *b, struct kap_str username, int64_t expires_s, struct kap_str secret);
/* Appends "name=value" to the query string in `path`, with the value escaped. `path` must have its "?" already. */
void kap_influxdb_add_parameter(struct kap_buf *path, const char *name, struct kap_str value);
/* Sets `err` for a failed request: to InfluxDB's error text, or to the reason why there was no response. Returns the
 * error's status. */
enum kap_status kap_influxdb_read_error(const struct kap_influxdb_response *a, struct kap_error *err);

#endif
