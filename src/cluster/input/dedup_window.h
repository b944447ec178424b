/* The points that a cluster has had, and how often it has counted each. With them it recognises copies (dedup_markers.h).
 *
 * A point is known by its hash, for KAP_DEDUP_WINDOW_NS and up to a number of points. Any other point counts. The result depends only on
 * the entries, so members that read the same entries leave out the same points.
 * Ownership: the caller's. Threads: one at a time, also for searches. */
#ifndef KAP_CLUSTER_INPUT_DEDUP_WINDOW_H
#define KAP_CLUSTER_INPUT_DEDUP_WINDOW_H

#include "base/duration.h"
#include "cluster/input/hashes.h"

#define KAP_DEDUP_WINDOW_NS (15 * KAP_MINUTE)
/* A record has 8 bytes, and 16 more for a repeated point; the index of late points takes 11 to 22 more. A looped point has two
 * records. With 5 points a second and host they last for KAP_DEDUP_WINDOW_NS up to 930 hosts, and for 84 s with 10,000. */
enum { KAP_DEDUP_WINDOW_POINTS = 4 << 20 };

struct kap_dedup_window;

/* `since_ns`: the position after which it is given all points. */
struct kap_dedup_window *kap_dedup_window_new(size_t max_points, int64_t since_ns);
void kap_dedup_window_free(struct kap_dedup_window *k); /* NULL is fine */

/* ---- the points of an entry ---- */

struct kap_dedup_window_entry {
    int64_t position_ns;
    struct kap_dedup_marker
        *markers; /* one for each point, and they are removed with their points; NULL: all are zeros */
    enum kap_hash_version version;
    bool
        is_resent; /* Its member has left a view since, whose log may have it. So no point counts regardless of its number. */
    bool is_counted; /* Its points are from the input log, so none is a copy. */
};

/* Both remove the copies from a batch. The first one records the others. No point is a copy of another one in its batch. */
void kap_dedup_window_add(struct kap_dedup_window *k, struct kap_line_batch *b, const struct kap_dedup_window_entry *e);
void kap_dedup_window_remove_from(struct kap_dedup_window *k, struct kap_line_batch *b,
                                  const struct kap_dedup_window_entry *e);

struct kap_dedup_window_exchange {      /* of the points of an input log, which has no marks */
    struct kap_dedup_window *from, *to; /* of the log's member, and of the receiver */
    struct kap_dedup_window *passed;    /* NULL at first; the caller frees it */
};

/* Keeps each point as often as the receiver lacks it, over all batches of the exchange. Returns their marks, which the caller frees. */
struct kap_dedup_marker *kap_dedup_window_keep_missing(struct kap_dedup_window_exchange *x, struct kap_line_batch *b);

/* ---- single records ---- */

struct kap_dedup_record {
    uint64_t number;     /* of the latest record of the point; 0: there is none */
    int64_t position_ns; /* of that record; 0 if `count` is 1 and `has_own_key` is false */
    uint32_t count;
    bool has_own_key; /* It was counted by kap_hash_make_own_key(). */
};

struct kap_dedup_record kap_dedup_window_find(struct kap_dedup_window *k, const struct kap_dedup_key *p);
void kap_dedup_window_put(struct kap_dedup_window *k, const struct kap_dedup_key *p,
                          struct kap_dedup_record record); /* ignores `number` */
/* Records the first points, as long as each is later than all others of its stream. Returns how many these are. */
size_t kap_dedup_window_put_newest(struct kap_dedup_window *k, const struct kap_dedup_key *points, size_t n,
                                   int64_t position_ns);
uint64_t kap_dedup_window_get_next_number(const struct kap_dedup_window *k);
void kap_dedup_window_forget_before(struct kap_dedup_window *k, int64_t position_ns);

int64_t
kap_dedup_window_since(const struct kap_dedup_window *k); /* it has the hashes of all points after this position */
void kap_dedup_window_note_gap(struct kap_dedup_window *k,
                               int64_t position_ns); /* it may lack points up to this position */
size_t kap_dedup_window_bytes(const struct kap_dedup_window *k);

/* ---- for another member, or for the next process ---- */

enum kap_dedup_window_format {
    KAP_DEDUP_WINDOW_FORMAT_1 = 1 /* of protocol 5; it has no counts */,
    KAP_DEDUP_WINDOW_FORMAT = 2
};

void kap_dedup_window_write(const struct kap_dedup_window *k, struct kap_buf *out);
struct kap_dedup_window *kap_dedup_window_read(struct kap_str bytes); /* of either format; NULL: it is damaged */

#endif
