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
    struct kap_write_entries open;    /* requests that are not complete */
    struct kap_write_entries unit;    /* under way, as one request; empty: nothing is */
    struct kap_write_entries suspect; /* the server may fail because of it: the next request shows that */
    struct kap_buf joined;            /* the lines to send; empty: those of the only entry, as they are */
    bool has_lines;                   /* the unit's lines are unpacked, and joined */
    size_t sent, part;                /* of these: taken before, under way */
    size_t part_max;                  /* what the server takes at once; 0: all so far */
    int64_t unit_refused;             /* points of the unit */
    int64_t alone;                    /* points that go in requests as they came, for one of them was refused */
    int failures, doubts;
    int64_t due_ns, told_ns;
    bool busy, behind, waits, creates, paused;
    int missing; /* what is to be made before the next attempt */
    long status; /* of the last failure */
    struct kap_buf error;
    struct kap_write_queue_stats stats;
    void (*on_end)(void *ctx, const struct kap_influxdb_write *w, int64_t ready_ns);
    void *on_end_ctx;

    /* On disk. */
    char *dir;
    size_t segment_bytes;
    struct kap_spool *spool, *aside;   /* aside: what was refused; NULL: nothing yet */
    struct kap_seglog_place next, end; /* what is there alone */
    int64_t backlog, synced_ns;        /* its points; when they were last made to survive a power cut */
    bool disk_fails;
    struct kap_spooled_completion *owed; /* senders that get its result, in its order */
    size_t nowed, owed_at, cap_owed;
    struct kap_buf text;
};

static inline bool kap_queue_has_backlog(const struct kap_write_queue *q)
{
    return q->spool && kap_seglog_place_cmp(q->next, q->end) < 0;
}
void kap_queue_log_loss(const struct kap_write_queue *q, const struct kap_write_range *lost, struct kap_str why);

/* write_spill.c: the next requests from disk are put before those in memory. */
void kap_queue_load(struct kap_write_queue *q);
void kap_queue_settle(struct kap_write_queue *q); /* something is needed no more */
/* Reports results to senders whose points are only on disk. */
void kap_queue_pay(struct kap_write_queue *q, int64_t points, int64_t refused);
/* Keeps what was refused, if there is a disk: true. */
bool kap_queue_put_aside(struct kap_write_queue *q, struct kap_str lines, const struct kap_write_entry *of,
                         const struct kap_write_range *range, struct kap_str why);
void kap_queue_free_spill(struct kap_write_queue *q);

#endif
