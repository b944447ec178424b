/* What the files of this module share. */
#ifndef KAP_NET_INFLUXDB_INTERNAL_H
#define KAP_NET_INFLUXDB_INTERNAL_H

#include "base/steady_clock.h"
#include "net/influxdb/influxdb.h"
#include "base/lock.h"

#include <curl/curl.h>
#include <semaphore.h>
#include <stdatomic.h>

#define KAP_INFLUXDB_TIMEOUT_NS (30 * INT64_C(1000000000))
#define KAP_INFLUXDB_HANDLES 64               /* with open connections, for the next calls */
#define KAP_INFLUXDB_RESPONSE_BYTES (4 << 20) /* of an answer that is kept whole */

/* How a cluster is reached: immutable but for the URL in use, and counted, so that a change of the
 * configuration disturbs no request under way. */
struct kap_influxdb_settings {
    atomic_uint refs;
    char *name, *username, *password, *token, *shared_secret, *ssl_ca, *ssl_cert, *ssl_key;
    char **urls;
    size_t nurls;
    atomic_size_t url_index;  /* the one that answered last */
    atomic_bool is_json_only; /* it sends no MessagePack that can be read */
    bool is_default, insecure_skip_verify, gzip;
    struct kap_influxdb_queue_options queue_options;
    int64_t timeout_ns; /* as configured */
};

struct kap_write_entry;
struct kap_write_queue;

struct kap_influxdb_response {
    long status; /* 0: there was no answer */
    int64_t retry_after_s;
    char curl_error[CURL_ERROR_SIZE];
    struct kap_buf text;
    struct curl_slist *headers; /* of the request, while it is under way */
};
struct kap_influxdb_call {
    const char *path;
    bool is_post, is_gzipped; /* packed: the body is gzip */
    struct kap_str body;
    const _Atomic bool *cancel; /* NULL: nothing ends it */
    int64_t timeout_ns;         /* 0: that of the settings */
};

struct kap_write_target { /* a queue and its request */
    const struct kap_sym *db, *rp;
    struct kap_write_queue *queue;
    CURL *handle;
    struct kap_influxdb_settings *settings; /* of the request under way; NULL: there is none */
    size_t first_url, urls_tried;
    struct kap_buf path, gzipped;
    struct kap_influxdb_call call;
    bool is_write;
    struct kap_influxdb_response response;
};

struct kap_influxdb_sender;

struct kap_influxdb_job { /* done by the thread, between two requests */
    void (*fn)(struct kap_influxdb_sender *s, void *ctx);
    void *ctx;
    sem_t done;
    struct kap_influxdb_job *next;
};

struct kap_influxdb_sender { /* of one cluster */
    struct kap_influxdb *db;
    CURLM *multi;

    /* Guarded by the lock. */
    struct kap_influxdb_settings *settings; /* NULL: the cluster is gone */
    struct kap_influxdb_settings *previous_settings;
    struct kap_write_entry *inbox, **inbox_end; /* handed over, not yet seen by the thread */
    size_t inbox_bytes, queued_bytes;
    struct kap_influxdb_job *jobs;
    uint64_t oldest_number;            /* number of the oldest write that the thread has; UINT64_MAX: none */
    int64_t accepted_ns;               /* when InfluxDB last took a write */
    bool has_new_settings;             /* the settings */
    bool is_polling, has_backpressure; /* the thread sleeps; writers are to wait */
    bool has_started, has_ended;       /* the thread begins with the first write */
    struct kap_influxdb_stats stats;
    pthread_t thread;

    /* The thread's own. */
    struct kap_write_target **targets;
    size_t ntargets, cap_targets;
    char *cluster; /* its name */
    struct kap_influxdb_queue_options queue_options;
    int64_t disk_checked_ns; /* when the disk was looked at last */
    bool is_disk_full, is_paused;
};

struct kap_influxdb {
    kap_mutex lock;
    bool is_stopping;
    int64_t silence_ns; /* see kap_influxdb_limit_silence() */
    bool is_read_only;  /* see kap_influxdb_set_read_only() */
    _Atomic bool is_cancelled;
    uint64_t write_count;                 /* to write, ever: each has a number */
    struct kap_influxdb_sender **senders; /* those that are gone last */
    CURL *handles[KAP_INFLUXDB_HANDLES];  /* of calls that are over */
    size_t nhandles;
    size_t n, cap;
    char *dir;   /* where what waits is kept; NULL: in memory alone */
    int lock_fd; /* of that folder */
    uint64_t min_free_bytes;
    struct kap_steady clock;        /* dates what waits */
    _Atomic int64_t clock_saved_ns; /* when it was written to the folder last; monotonic */
    atomic_uint backpressure;       /* senders that brake */
    kap_mutex capacity_lock;
    void (*on_capacity)(void *ctx);
    void *on_capacity_ctx;
    void (*on_write_end)(void *ctx, const struct kap_influxdb_write *w,
                         int64_t ready_ns); /* set before the first write */
    void *on_write_end_ctx;
};

/* influxdb.c: the settings of a cluster, referenced; NULL: err says why. */
struct kap_influxdb_settings *kap_influxdb_find_settings(struct kap_influxdb *db, struct kap_str cluster,
                                                         struct kap_error *err);
void kap_influxdb_settings_unref(struct kap_influxdb_settings *s); /* NULL is fine */

/* sender.c; takes the reference. */
struct kap_influxdb_sender *kap_influxdb_sender_new(struct kap_influxdb *db, struct kap_influxdb_settings *s);
void kap_influxdb_sender_free(struct kap_influxdb_sender *s);  /* waits for its end */
void kap_influxdb_sender_start(struct kap_influxdb_sender *s); /* under the lock; it may run already */
/* The thread has it done, and the caller waits; false: it has ended. */
bool kap_influxdb_sender_run_job(struct kap_influxdb_sender *s, void (*fn)(struct kap_influxdb_sender *s, void *ctx),
                                 void *ctx);

/* sender_disk.c, for the thread. The queues that an earlier process left: */
void kap_influxdb_load_queues(struct kap_influxdb_sender *s);
/* A queue's folder, if it is to have one. */
void kap_influxdb_attach_spool(struct kap_influxdb_sender *s, struct kap_write_target *p);
struct kap_write_target *kap_influxdb_add_target(struct kap_influxdb_sender *s, const struct kap_sym *db,
                                                 const struct kap_sym *rp);
/* Writes what has waited for a moment, and keeps the limits. True: again soon. */
bool kap_influxdb_tick_queues(struct kap_influxdb_sender *s, int64_t now_ns, bool is_accepting);

/* http.c: a handle for one call, with the connections of others before it; NULL: the client cannot be set up. */
CURL *kap_influxdb_take_handle(struct kap_influxdb *db);
void kap_influxdb_release_handle(struct kap_influxdb *db, CURL *h); /* NULL is fine */
/* Lets a connection fail soon when its packets vanish. The options apply when it is opened, and a scheduled query may reuse it, so
 * each request on such a handle sets them. */
void kap_influxdb_watch_connection(CURL *h);

/* http.c: one request to any of the URLs, the last good one first. */
void kap_influxdb_response_done(struct kap_influxdb_response *a);
void kap_influxdb_call(CURL *h, struct kap_influxdb_settings *s, const struct kap_influxdb_call *c,
                       struct kap_influxdb_response *ret);
/* The same in two halves, at one URL: all but the transfer. What `c` and `a` hold must stay until the end. */
void kap_influxdb_begin_call(CURL *h, const struct kap_influxdb_settings *s, const char *url,
                             const struct kap_influxdb_call *c, struct kap_influxdb_response *a);
void kap_influxdb_end_call(CURL *h, CURLcode code, struct kap_influxdb_response *a);
bool kap_influxdb_is_retryable(long status);
/* Sets what every request needs; further headers are added to `headers`, which is the handle's until the
 * request is over. */
struct curl_slist *kap_influxdb_set_up_handle(CURL *h, const struct kap_influxdb_settings *s,
                                              struct curl_slist *headers);
/* jwt.c: appends a JSON web token (RFC 7519) for InfluxDB 1.x, signed with HS512. */
void kap_influxdb_add_jwt(struct kap_buf *b, struct kap_str username, int64_t expires_s, struct kap_str secret);
/* "path?a=b&c=d": adds a parameter, escaped. */
void kap_influxdb_add_parameter(struct kap_buf *path, const char *name, struct kap_str value);
/* The error in an answer: its own text, else why there is none. */
enum kap_status kap_influxdb_read_error(const struct kap_influxdb_response *a, struct kap_error *err);

#endif
