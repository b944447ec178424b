/* The other fields of the points of a window that only a selector reads. The selector reads one field of all points, and all
 * fields of the one that it selects. So these are packed, and kept only for points that can still be selected.
 *
 * A window loses its oldest points first. So a point is never selected again once a later one has a higher *rank*.
 * Ownership: the ring's (stream/runtime/window_ring.h). Threads: one at a time. */
#ifndef KAP_STREAM_RUNTIME_OTHER_FIELDS_H
#define KAP_STREAM_RUNTIME_OTHER_FIELDS_H

#include "stream/runtime/columns.h"
#include "stream/runtime/util.h"

struct kap_other_fields {
    uint64_t popped;   /* points that have left the window */
    int64_t latest_ns; /* the time of the last point */
    size_t from, to;   /* the rows are between these offsets of `rows` */
    size_t bytes;      /* of this allocation */
    char rows[];
};

/* Adds the `index`-th point of the window, which is its last. `o` may be NULL. Returns the new address, for kap_free(). */
struct kap_other_fields *kap_other_fields_push(struct kap_other_fields *o, size_t index, const struct kap_point *p,
                                               const struct kap_columns *keep);
void kap_other_fields_pop(struct kap_other_fields *o, size_t points);
/* Appends the fields of the `index`-th point, if it has any. They are borrowed until the next change. `*cursor` is 0, or is
 * left by a call for an earlier point. */
void kap_other_fields_read(const struct kap_other_fields *o, size_t index, size_t *cursor, struct kap_field_buf *ret);

#endif
