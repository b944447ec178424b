/* The queue of one database and retention policy of one InfluxDB: requests in their order, one of them in progress.
 * The answer determines what happens to a request (net/influxdb/verdict.h).
 *
 * With a spool, points that have waited for a moment are on disk. Points behind a failure, and large amounts, are
 * only there (write_spill.c). The order on disk is that in which points arrived; points that were sent out of order
 * may be sent again after a crash.
 *
 * No network, thread or clock of its own: the caller takes attempts, makes them, and passes the answers and the
 * time. Ownership: entries are taken; the content of an attempt is borrowed until its answer. Threads: one at a
 * time. */
#ifndef KAP_NET_INFLUXDB_WRITE_QUEUE_H
#define KAP_NET_INFLUXDB_WRITE_QUEUE_H

#include "net/influxdb/verdict.h"
#include "net/influxdb/write_entry.h"

struct kap_write_queue;

struct kap_write_queue *kap_write_queue_new(struct kap_str cluster, const struct kap_sym *db, const struct kap_sym *rp);
void kap_write_queue_free(struct kap_write_queue *q); /* points that are only in memory are lost without a message */
struct kap_influxdb_write;
/* see kap_influxdb_on_write_end(); may be NULL */
void kap_write_queue_on_end(struct kap_write_queue *q,
                            void (*end)(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns), void *ctx);
void kap_write_queue_add(struct kap_write_queue *q, struct kap_write_entry *e);

struct kap_write_attempt {
    enum { KAP_ATTEMPT_WRITE, KAP_ATTEMPT_CREATE_DATABASE, KAP_ATTEMPT_CREATE_POLICY } kind;
    const struct kap_sym *db, *rp, *precision, *consistency;
    struct kap_str lines;
    bool is_gzipped; /* the lines are gzip */
};
/* What to do now; false: nothing, one is under way, or it is not time yet (kap_write_queue_due()). `gzip`: the server may
 * get it. */
bool kap_write_queue_begin_attempt(struct kap_write_queue *q, int64_t now_ns, bool gzip, struct kap_write_attempt *ret);
/* The answer to it, as kap_write_classify_response() wants it. */
void kap_write_queue_end_attempt(struct kap_write_queue *q, long status, int64_t retry_after_s, struct kap_str text,
                                 int64_t now_ns);
void kap_write_queue_abort(struct kap_write_queue *q);        /* there will be no answer */
int64_t kap_write_queue_due(const struct kap_write_queue *q); /* INT64_MAX: nothing is to be done */
/* The settings changed, or the end has come: what pauses is tried at once. */
void kap_write_queue_skip_backoff(struct kap_write_queue *q);
void kap_write_queue_pause(struct kap_write_queue *q, bool paused); /* nothing is sent until it is resumed */

uint64_t kap_write_queue_oldest(const struct kap_write_queue *q); /* number of the first entry; UINT64_MAX: none */
bool kap_write_queue_has_failed(const struct kap_write_queue *q); /* the last attempt did */
/* Gives up what waits in memory, the oldest first, until at most `bytes` are left; the loss is logged with its `reason`. */
void kap_write_queue_drop(struct kap_write_queue *q, size_t bytes, const char *reason);

struct kap_write_queue_stats {
    uint64_t writes, failures, lost; /* requests: taken; attempts that failed; given up or refused as a whole */
    int64_t written, refused, dropped, points; /* points: taken; refused by InfluxDB; given up; waiting */
    size_t memory_bytes;                       /* bytes that wait in memory */
    uint64_t disk_bytes, damaged_bytes;        /* bytes of files; that could not be read */
    int64_t oldest_ns;        /* when the oldest that waits came, by base/steady_clock.h; 0: nothing does */
    int64_t rejected_on_disk; /* points that were refused and are kept */
    bool is_lagging, needs_operator, is_paused,
        has_spool; /* waits: until an operator has done something; kept: on disk */
    long status;   /* of the last failure, and what it said */
    const char *error;
};
void kap_write_queue_stats(const struct kap_write_queue *q, struct kap_write_queue_stats *ret); /* borrowed from it */
size_t kap_write_queue_bytes(const struct kap_write_queue *q);                                  /* in memory */

/* --- on disk --- */

struct kap_spool_folder {
    const char *dir;
    size_t segment_bytes;
};
/* From now on what waits is kept there; `waiting`: that which did before (taken), NULL: nothing. */
void kap_write_queue_attach_spool(struct kap_write_queue *q, const struct kap_spool_folder *folder,
                                  struct kap_spool *existing);
/* To be called now and then: true: again soon. `room`: there is some on the disk. */
bool kap_write_queue_tick(struct kap_write_queue *q, int64_t now_ns, bool has_disk_space);
/* Everything is on disk then, and nothing in memory; false: it could not be written. */
bool kap_write_queue_save(struct kap_write_queue *q);
/* All that waits is there as well, for those who read the folder; NULL: there is none. */
const char *kap_write_queue_flush(struct kap_write_queue *q);
/* Gives up the oldest segment on disk; false: there is none. */
bool kap_write_queue_drop_segment(struct kap_write_queue *q, const char *reason);
/* Gives up what came before a date of base/steady_clock.h; how many points. */
int64_t kap_write_queue_expire(struct kap_write_queue *q, int64_t before_ns, const char *reason);
/* What was refused and kept: is tried again; is given up. How many points. */
int64_t kap_write_queue_retry_rejected(struct kap_write_queue *q);
int64_t kap_write_queue_drop_rejected(struct kap_write_queue *q);

#endif
