/* A set of points. A backfill records in it the points that it has read, so that the task can skip them if they also
 * arrive as live input.
 *
 * A point is identified by its database, retention policy, measurement, tags and time. Its fields do not count, because
 * InfluxDB merges the fields of several writes into one point. The set stores only a 64-bit hash of each point, its
 * *key*, and so needs 11 to 22 bytes per point.
 *
 * Ownership: a set is reference-counted. Threads: one at a time while it changes, and any number of readers
 * afterwards. */
#ifndef KAP_STREAM_RUNTIME_POINT_SET_H
#define KAP_STREAM_RUNTIME_POINT_SET_H

#include "base/containers/buf.h"
#include "base/data/point.h"

struct kap_point_set;

/* Returns an empty set with one reference. */
struct kap_point_set *kap_point_set_new(void);
struct kap_point_set *kap_point_set_ref(struct kap_point_set *s);
void kap_point_set_unref(struct kap_point_set *s); /* Accepts NULL. */

/* Returns the key of a point. It is the same on every member of a cluster, and never 0. */
uint64_t kap_point_key(const struct kap_point *p);
/* These two add a key from kap_point_key() to the set, and return whether the set has it. */
void kap_point_set_add(struct kap_point_set *s, uint64_t key);
bool kap_point_set_has(const struct kap_point_set *s, uint64_t key);
/* Appends the set to `out`, with 8 bytes for each key, to send it to another member. */
void kap_point_set_write(const struct kap_point_set *s, struct kap_buf *out);
/* Returns a new set with the keys that kap_point_set_write() has written. */
struct kap_point_set *kap_point_set_read(struct kap_str bytes);

#endif
