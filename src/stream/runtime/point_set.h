/* A set of points, each identified by database, policy, measurement, tags and time. Fields do not count: InfluxDB has one
 * point where several writes have added fields to it.
 *
 * Only hashes are stored, in 11 to 22 bytes a point. Ownership: shared, counted. Threads: one at a time; any number once it
 * does not change. */
#ifndef KAP_STREAM_RUNTIME_POINT_SET_H
#define KAP_STREAM_RUNTIME_POINT_SET_H

#include "base/buf.h"
#include "base/data/point.h"

struct kap_point_set;

struct kap_point_set *kap_point_set_new(void);
struct kap_point_set *kap_point_set_ref(struct kap_point_set *s);
void kap_point_set_unref(struct kap_point_set *s); /* NULL is fine */

/* The key of a point; the same on every member, and not 0. */
uint64_t kap_point_key(const struct kap_point *p);
void kap_point_set_add(struct kap_point_set *s, uint64_t key);
bool kap_point_set_has(const struct kap_point_set *s, uint64_t key);
/* For another member: 8 bytes for each key. */
void kap_point_set_write(const struct kap_point_set *s, struct kap_buf *out);
struct kap_point_set *kap_point_set_read(struct kap_str bytes);

#endif
