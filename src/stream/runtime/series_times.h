/* The time of the newest point of each series that a node has seen, to recognise points that are written again much later.
 *
 * A series is known by a hash, and takes 16 bytes.
 * Ownership: the node owns its table. Threads: the shard's worker. */
#ifndef KAP_STREAM_RUNTIME_SERIES_TIMES_H
#define KAP_STREAM_RUNTIME_SERIES_TIMES_H

#include "base/data/rows.h"
#include "stream/runtime/node.h"

struct kap_series_times;

/* `age_ns`: a point is old when its series has one that is newer by more than this. */
struct kap_series_times *kap_series_times_new(int64_t age_ns);
void kap_series_times_free(struct kap_series_times *t); /* NULL is fine */

/* Notes the point. True: it is old. */
bool kap_series_times_is_old(struct kap_series_times *t, struct kap_node *n, const struct kap_point *p);
/* Notes the rows up to the first one that may be old, and returns their number. */
uint32_t kap_series_times_note_rows(struct kap_series_times *t, const struct kap_rows *r);

void kap_series_times_save(const struct kap_series_times *t, struct kap_buf *out);
enum kap_status kap_series_times_load(struct kap_series_times *t, struct kap_node *n, struct kap_str data,
                                      struct kap_error *err);

#endif
