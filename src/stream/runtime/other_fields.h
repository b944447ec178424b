/* Saves memory in a window whose only reader is a *selector*, which is a function such as max() or last() that picks
 * one point.
 *
 * The selector reads one field of all points, but the *other fields* only of the point that it picks. So the window's
 * ring (window_ring.h) stores that one field as a column, and the other fields here, packed into one row for each point
 * that can still be picked.
 *
 * A point's *rank* says how much the selector prefers it; for max() it is the value. A window loses its oldest points
 * first. So a point can never be picked once a later one has a higher rank, and its row is dropped.
 *
 * Ownership: the ring owns the struct, and frees it with kap_free(). Threads: one at a time. */
#ifndef KAP_STREAM_RUNTIME_OTHER_FIELDS_H
#define KAP_STREAM_RUNTIME_OTHER_FIELDS_H

#include "stream/runtime/columns.h"
#include "stream/runtime/util.h"

struct kap_other_fields {
    uint64_t popped;     /* Number of points that have left the window. */
    int64_t latest_ns;   /* The time of the point that was added last. */
    size_t from, to;     /* The range of `rows` that is in use, as byte offsets. */
    size_t bytes;        /* The size of this whole allocation. */
    uint32_t nbase;      /* Number of fields in the base, to which the rows refer. */
    uint32_t tail_bytes; /* The size of the tail of each row. */
    char rows[];         /* The base, and then the rows. */
};

/* Adds the other fields of `p`, the window's new last point, whose index in the window is `index`. `keep` describes the
 * selector. `o` is NULL at the first call. Returns the struct, which may have moved. */
struct kap_other_fields *kap_other_fields_push(struct kap_other_fields *o, size_t index, const struct kap_point *p,
                                               const struct kap_columns *keep);
/* Drops the row of the window's last point, before a point with a rank that is no lower takes its place. */
void kap_other_fields_drop_last(struct kap_other_fields *o);
/* Drops the rows of the window's oldest `points` points. */
void kap_other_fields_pop(struct kap_other_fields *o, size_t points);
/* Appends to `ret` the other fields of the window's point at `index`, if they are stored. Strings are valid until `o`
 * changes. `*cursor` speeds up reading in order. It must be 0, or the value left by a call for an earlier point. */
void kap_other_fields_read(const struct kap_other_fields *o, size_t index, size_t *cursor, struct kap_field_buf *ret);

/* Appends the rows to `out` for a snapshot, in nearly the form that they have in memory. */
void kap_other_fields_save(const struct kap_other_fields *o, struct kap_buf *out);
/* Reads them back for a window of `points` points, whose selector has the rule `rank`. The caller owns the result,
 * which is NULL if the input is invalid. */
struct kap_other_fields *kap_other_fields_load(struct kap_str saved, size_t points, enum kap_rank rank);

#endif
