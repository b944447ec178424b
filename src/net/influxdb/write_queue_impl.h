/* What the files of a queue share: write_queue.c (attempts and answers) and write_spill.c (the disk). */
#ifndef KAP_NET_INFLUXDB_WRITE_QUEUE_IMPL_H
#define KAP_NET_INFLUXDB_WRITE_QUEUE_IMPL_H

#include "net/influxdb/write_queue.h"

enum { KAP_JOIN_POINTS = 5000 };
#define KAP_JOIN_BYTES (1u << 20)

struct kap_spooled_completion; /* write_spill.c */

struct kap_write_queue {
    char *cluster;
    const struct kap_sym *db, *rp;
    struct kap_write_entries waiting;
    struct kap_write_entries incomplete; /* requests that are not complete */
    struct kap_write_entries batch;      /* under way, as one request; empty: nothing is */
    struct kap_write_entries suspect;    /* the server may fail because of it: the next request shows that */
    struct kap_buf joined;               /* the lines to send; empty: those of the only entry, as they are */
    bool is_batch_unpacked;              /* the unit's lines are unpacked, and joined */
    size_t sent_bytes, part_bytes;       /* of these: taken before, under way */
    size_t part_max_bytes;               /* what the server takes at once; 0: all so far */
    int64_t batch_refused;               /* points of the unit */
    int64_t points_to_isolate;           /* points that go in requests as they came, for one of them was refused */
    int failures, server_errors;
    int64_t due_ns, logged_ns;
    bool is_sending, is_lagging, needs_operator, creates_database, is_paused;
    int missing; /* what is to be made before the next attempt */
    long status; /* of the last failure */
    struct kap_buf error;
    struct kap_write_queue_stats stats;
    void (*on_end)(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns);
    void *on_end_ctx;

    /* On disk. */
    char *dir;
    size_t segment_bytes;
    struct kap_spool *spool, *rejected_spool;              /* aside: what was refused; NULL: nothing yet */
    struct kap_seglog_position backlog_start, backlog_end; /* what is there alone */
    int64_t backlog_points, synced_ns; /* its points; when they were last made to survive a power cut */
    bool is_disk_failing;
    struct kap_spooled_completion *completions; /* senders that get its result, in its order */
    size_t ncompletions, completions_head, cap_completions;
    struct kap_buf scratch;
};

static inline bool kap_queue_has_backlog(const struct kap_write_queue *q)
{
    return q->spool && kap_seglog_position_cmp(q->backlog_start, q->backlog_end) < 0;
}
void kap_queue_log_loss(const struct kap_write_queue *q, const struct kap_write_range *lost, struct kap_str why);

/* write_spill.c: the next requests from disk are put before those in memory. */
void kap_queue_load_backlog(struct kap_write_queue *q);
void kap_queue_trim_spool(struct kap_write_queue *q); /* something is needed no more */
/* Reports results to senders whose points are only on disk. */
void kap_queue_complete_spooled(struct kap_write_queue *q, int64_t points, int64_t refused);
/* Keeps what was refused, if there is a disk: true. */
bool kap_queue_store_rejected(struct kap_write_queue *q, struct kap_str lines, const struct kap_write_entry *entry,
                              const struct kap_write_range *range, struct kap_str why);
void kap_queue_free_spill(struct kap_write_queue *q);

#endif
