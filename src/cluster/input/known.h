/* The points that a cluster has had. With them each point counts once, however often and wherever it arrives.
 *
 * A point is known by its hash, for KAP_KNOWN_NS and up to a number of points. A point that is dated before those is known
 * if its stream had no gap since (cluster/input/streams.h). The result depends only on the points and their positions, so
 * members that read the same entries leave out the same points.
 * Ownership: the caller's. Threads: one at a time. */
#ifndef KAP_CLUSTER_INPUT_KNOWN_H
#define KAP_CLUSTER_INPUT_KNOWN_H

#include "base/data/line.h"
#include "base/duration.h"

#define KAP_KNOWN_NS (15 * KAP_MINUTE)
enum { KAP_KNOWN_POINTS = 4 << 20 }; /* 8 bytes each; the index of late points takes 11 to 22 more */

struct kap_known;

/* `since_ns`: the position after which it is given all points. */
struct kap_known *kap_known_new(size_t most_points, int64_t since_ns);
void kap_known_free(struct kap_known *k); /* NULL is fine */

/* Both remove the known points from a batch. The first one records the others; equal points within the batch all stay. */
void kap_known_add(struct kap_known *k, struct kap_line_batch *b, int64_t position_ns);
void kap_known_remove_from(struct kap_known *k, struct kap_line_batch *b);

int64_t kap_known_since(const struct kap_known *k); /* it has the hashes of all points after this position */
void kap_known_note_gap(struct kap_known *k, int64_t position_ns); /* it may lack points up to this position */
size_t kap_known_bytes(const struct kap_known *k);

/* A copy for another member, or for the next process: a change of its layout needs a new format in recall.c. Reading returns NULL if it is damaged. */
void kap_known_write(const struct kap_known *k, struct kap_buf *out);
struct kap_known *kap_known_read(struct kap_str bytes);

#endif
