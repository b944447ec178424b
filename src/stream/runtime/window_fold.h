/* Saves memory in an aligned window that only min(), max(), sum(), count() or mean() read.
 *
 * Such a window loses its points in *runs*, one for each `every`. So it *folds* the points of a run into one *entry* of
 * its ring (window_ring.h), which has their number (point_counts.h) and their partial result. That is the sum for sum()
 * and mean(), and the best point with its other fields for min() and max(). A point whose field is missing, is NaN or
 * has another type begins a new entry, so that the function treats it as in any batch.
 *
 * A sum of floats depends on where the runs end. That follows from the input alone and snapshots preserve it, so all
 * replicas agree to the last bit.
 *
 * Threads: one at a time for each ring. */
#ifndef KAP_STREAM_RUNTIME_WINDOW_FOLD_H
#define KAP_STREAM_RUNTIME_WINDOW_FOLD_H

#include "stream/runtime/window_ring.h"

/* Adds `p` to the ring's last entry as `keep->fold` says, or appends it if that is not possible. The caller promises
 * that the ring is not empty, and that `p` will be removed together with that entry. */
void kap_fold_point(struct kap_ring *r, const struct kap_point *p, const struct kap_columns *keep);
/* Returns the number of points for which the entries from `index` on stand. */
size_t kap_fold_count_points(const struct kap_ring *r, size_t index);
/* Returns whether a point was followed by one that is more than KAP_AHEAD_NS older, which the times of folded entries
 * may not show. */
bool kap_fold_has_step_back(const struct kap_ring *r);

/* An iterator that *unfolds* a ring. For each entry it yields as many points as were folded into it, with values that
 * give the function the same result. Of a sum, the first point has everything and the others have 0. */
struct kap_unfolding {
    const struct kap_ring *ring;
    struct kap_ring_iter it;
    /* The index of the next entry, and the number of points that the present one has left. */
    size_t index, left;
    /* A sum is divided evenly among its points instead, which may change the last digits of the result. */
    bool spreads_sums;
    /* The value of the remaining points of a sum. */
    struct kap_value share;
};

struct kap_unfolding kap_unfold_begin(const struct kap_ring *r);
/* Works like kap_ring_next(). All calls must pass the same `fields` and `p`, unchanged. */
bool kap_unfold_next(struct kap_unfolding *u, struct kap_field_buf *fields, struct kap_point *p);

/* Writes the counts of the ring's entries to a snapshot. */
void kap_fold_save(const struct kap_ring *r, struct kap_snap *w);
/* Reads them back for a ring that kap_ring_load() has just filled. On invalid input it sets `in->bad`. */
void kap_fold_load(struct kap_ring *r, struct kap_snap *in);

#endif
