/* The deduplication window holds the hashes of the points that a cluster has had recently, and how often each was
 * counted. Clients may send the same point to several members. The window and the point's marker (dedup_markers.h)
 * decide whether a point counts, or is a copy that is left out.
 *
 * A point stays in the window for KAP_DEDUP_WINDOW_NS, and up to a maximum number of points. A point that is not in the
 * window always counts. The result depends only on the entries of the replicated log, so members that apply the same
 * entries leave out the same points. A position is the place of an entry in that log, expressed as a time.
 *
 * Ownership: the caller owns a window. Threads: one at a time, even for lookups, which update the index. */
#ifndef KAP_CLUSTER_INPUT_DEDUP_WINDOW_H
#define KAP_CLUSTER_INPUT_DEDUP_WINDOW_H

#include "base/daemon/position.h"
#include "base/time/duration.h"
#include "cluster/input/hashes.h"

#define KAP_DEDUP_WINDOW_NS (15 * KAP_MINUTE)
/* The usual maximum number of records. Each counted point adds one, and a point of kapacitorLoopback two. A record
 * takes 8 bytes, 16 more for a repeated point, and 11 to 22 more once it is indexed for late points. With 5 points a
 * second and host, the window covers KAP_DEDUP_WINDOW_NS for up to 930 hosts, and 84 s for 10,000. */
enum { KAP_DEDUP_WINDOW_POINTS = 4 << 20 };

struct kap_dedup_window;

/* Creates an empty window for about `max_points` records. The caller will add all points after the position
 * `start_position`. */
struct kap_dedup_window *kap_dedup_window_new(size_t max_points, kap_position start_position);
void kap_dedup_window_free(struct kap_dedup_window *k); /* Accepts NULL. */

/* --- Removing the copies from an entry --- */

/* Describes the entry that a batch of points comes from. */
struct kap_dedup_window_entry {
    kap_position position;
    /* One marker for each point, or NULL if all are the default. A marker is removed together with its point. */
    struct kap_dedup_marker *markers;
    /* The proposing member has left another replicated log that may already have this write. So even points whose
     * markers always count are compared by `earlier` of their markers. */
    bool is_resent;
    /* The points come from the input log, this member's record on disk of the points that have counted, so none is a
     * copy. */
    bool is_counted;
};

/* Both functions remove the copies from a batch. kap_dedup_window_add() also records the remaining points, whereas
 * kap_dedup_window_remove_from() records nothing. A point is not a copy of another one in its batch, except that
 * kap_dedup_window_add() compares points that have an own key (hashes.h) with the earlier ones of the batch too. */
void kap_dedup_window_add(struct kap_dedup_window *k, struct kap_line_batch *b, const struct kap_dedup_window_entry *e);
void kap_dedup_window_remove_from(struct kap_dedup_window *k, struct kap_line_batch *b,
                                  const struct kap_dedup_window_entry *e);

/* The state of passing points from one member's input log to another member. An input log has no markers, so the
 * windows of both members determine what the receiver lacks. */
struct kap_dedup_window_exchange {
    /* The windows of the member that has the log, and of the receiver. */
    struct kap_dedup_window *from, *to;
    /* Counts the repeated points that were passed so far. It is NULL when the exchange begins, and the caller frees
     * it. */
    struct kap_dedup_window *passed;
};

/* Removes from the batch what the receiver has already: over all batches of the exchange, each point is kept as often
 * as the receiver lacks it. Returns the markers for the remaining points, which the caller frees. */
struct kap_dedup_marker *kap_dedup_window_keep_missing(struct kap_dedup_window_exchange *x, struct kap_line_batch *b);

/* --- Single records --- */

/* The most recently added record of a point. It is zeroed if the window does not have the point. */
struct kap_dedup_record {
    /* Consecutive number of the record, from 1. */
    uint64_t number;
    /* Position of the record. A lookup returns 0 here if `count` is 1 and `has_own_key` is false. */
    kap_position position;
    /* How often the point has been counted. */
    uint32_t count;
    /* The point was counted under a key from kap_hash_make_own_key(). */
    bool has_own_key;
};

/* Returns the most recently added record of a point. */
struct kap_dedup_record kap_dedup_window_find(struct kap_dedup_window *k, const struct kap_dedup_key *p);
/* Appends a record for the point. The `number` of `record` is ignored. */
void kap_dedup_window_put(struct kap_dedup_window *k, const struct kap_dedup_key *p, struct kap_dedup_record record);
/* The fast path of kap_dedup_window_put(): records points with the count 1 as long as each is later than all others of
 * its series and field set. Returns how many it has recorded. */
size_t kap_dedup_window_put_newest(struct kap_dedup_window *k, const struct kap_dedup_key *points, size_t n,
                                   kap_position position);
/* Returns the number that the next record will get. */
uint64_t kap_dedup_window_get_next_number(const struct kap_dedup_window *k);
/* Drops the records from before a position. Records are dropped in blocks, so some may stay. */
void kap_dedup_window_forget_before(struct kap_dedup_window *k, kap_position position);

/* Returns the position after which the window has all points. */
kap_position kap_dedup_window_since(const struct kap_dedup_window *k);
/* Returns the approximate memory use of the window. */
size_t kap_dedup_window_bytes(const struct kap_dedup_window *k);

/* --- Encoding, for another member or the next process --- */

enum kap_dedup_window_format {
    /* This format is only read. It has no counts, and its points were hashed differently, so their copies count. */
    KAP_DEDUP_WINDOW_FORMAT_1 = 1,
    /* The current format. */
    KAP_DEDUP_WINDOW_FORMAT = 2
};

/* Appends the window in the current format. */
void kap_dedup_window_write(const struct kap_dedup_window *k, struct kap_buf *out);
/* Decodes a window of either format, which the caller frees. Returns NULL if the bytes are damaged. */
struct kap_dedup_window *kap_dedup_window_read(struct kap_str bytes);

#endif
