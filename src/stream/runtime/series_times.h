/* A table with the time of the newest point of each series that a `from` node has seen. The node's maxAge() uses it to
 * recognize *old* points, such as those that are written again much later. A series is identified by a hash, and its
 * entry takes 16 bytes.
 *
 * If a series has only old points, and they advance with the server's clock for three reports, its own clock was set
 * back. The table then follows it, so that the third report is no longer old.
 *
 * Ownership: the node owns its table, whose memory is charged to it. Threads: the worker of the task. */
#ifndef KAP_STREAM_RUNTIME_SERIES_TIMES_H
#define KAP_STREAM_RUNTIME_SERIES_TIMES_H

#include "base/data/rows.h"
#include "stream/runtime/node.h"

struct kap_series_times;

/* Creates an empty table. A point is old if its series has a point that is newer by more than `age_ns`. */
struct kap_series_times *kap_series_times_new(int64_t age_ns);
void kap_series_times_free(struct kap_series_times *t); /* Accepts NULL. */

/* Prefetches the entry that the group with this index probably needs. */
void kap_series_times_prefetch(const struct kap_series_times *t, uint32_t group_index);
/* Records the time of the point, and returns whether the point is old. */
bool kap_series_times_is_old(struct kap_series_times *t, struct kap_node *n, const struct kap_point *p);
/* Records the times of the rows, and stops at the first row that may be old or whose series is new. Returns the number
 * of recorded rows. The caller passes the next one to kap_series_times_is_old(). */
uint32_t kap_series_times_note_rows(struct kap_series_times *t, const struct kap_rows *r);

/* These two write the table to the node's snapshot, and read it back. An empty table writes nothing. */
void kap_series_times_save(const struct kap_series_times *t, struct kap_buf *out);
enum kap_status kap_series_times_load(struct kap_series_times *t, struct kap_node *n, struct kap_str data,
                                      struct kap_error *err);

#endif
