/* A *ring* is the queue in which a window node stores the points of one group. Points are appended at the end, and
 * removed from the front.
 *
 * The points are stored in columns: one for the times, and one for each field that the nodes below read (columns.h). A
 * field that changes its type gets another column. The columns are divided into a linked list of *chunks* with a fixed
 * number of points, so a long queue wastes at most two partly filled chunks.
 *
 * A number takes 8 bytes. A time takes nothing if the chunk's points are evenly spaced, 2 bytes if they are whole
 * seconds apart, and otherwise 8. Tags take nothing per point while the whole chunk has one tag set. Strings are stored
 * in a buffer of the chunk. A chunk's header and first column are one allocation of up to 312 bytes.
 *
 * In a folded ring (window_fold.h), each of these points is an *entry* that may stand for several.
 *
 * Ownership: a ring has its own copies of the values, and references to the tag sets. Threads: one at a time. */
#ifndef KAP_STREAM_RUNTIME_WINDOW_RING_H
#define KAP_STREAM_RUNTIME_WINDOW_RING_H

#include "base/data/rows.h"
#include "stream/runtime/columns.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

enum { KAP_RING_CHUNK = 32 }; /* Number of points in a full chunk. */

struct kap_ring_chunk;

/* A zeroed struct is an empty ring. kap_ring_done() releases it. */
struct kap_ring {
    struct kap_ring_chunk *first, *last;
    /* Number of points at the start of the first chunk that have been removed. */
    uint32_t skip;
    /* Number of used slots in the last chunk. All other chunks are full. */
    uint32_t last_n;
    /* Number of points in the ring. */
    size_t n;
    /* Allocated memory, for the task's accounting. */
    size_t bytes;
    /* Number of chunks that the ring has ever started. A reader that caches results per chunk finds the new ones by
     * it. */
    uint64_t chunks;
    /* The position after the latest NaN, counted over all chunks that the ring has ever started. Is 0 if there was
     * none. */
    uint64_t nan_end;
    /* The name of the first point's first field. It and `only_type` describe the usual case in which all points have
     * just that field. */
    const struct kap_sym *only_key;
    enum kap_type only_type;
    /* Number of chunks that have further fields, or points without that field. */
    uint32_t mixed_chunks;
    /* The remaining fields of points with many fields, if only a selector such as max() reads the ring
     * (other_fields.h). Otherwise NULL. */
    struct kap_other_fields *others;
    /* The number of points of each entry (point_counts.h), or NULL while all have one. */
    struct kap_point_counts *counts;
};

/* Appends a point, of which it stores the time and the columns in `keep`. */
void kap_ring_push(struct kap_ring *r, const struct kap_point *p, const struct kap_columns *keep);
/* Stores `p` in place of the last entry, and leaves the counts unchanged. */
void kap_ring_replace_last(struct kap_ring *r, const struct kap_point *p, const struct kap_columns *keep);
/* Appends a point of which only one field is stored, whose `type` is KAP_FLOAT or KAP_INT. This is faster than
 * kap_ring_push(). */
void kap_ring_push_number(struct kap_ring *r, int64_t time_ns, const struct kap_sym *key, enum kap_type type,
                          union kap_cell v);
/* Prefetches the memory that the next push will write into the processor's cache. */
void kap_ring_prefetch(const struct kap_ring *r);
/* Returns the time of the first point. The ring must not be empty. */
int64_t kap_ring_first_time(const struct kap_ring *r);
/* Returns the time of the last point, even if that was folded into an entry. The ring must not be empty. */
int64_t kap_ring_last_time(const struct kap_ring *r);
/* Returns the time with which the last entry is stored. The ring must not be empty. */
int64_t kap_ring_get_last_entry_time(const struct kap_ring *r);
/* Returns the largest time of any point, or INT64_MIN if the ring is empty. It differs from the last point's time if
 * points arrived late. */
int64_t kap_ring_newest_time(const struct kap_ring *r);
/* Removes the first `n` points. */
void kap_ring_pop(struct kap_ring *r, size_t n);
/* Removes points from the front, up to the first one whose time is at least `oldest_ns`. */
void kap_ring_pop_before(struct kap_ring *r, int64_t oldest_ns);
void kap_ring_done(struct kap_ring *r);

/* An iterator over the points of a ring, in the order of their arrival. */
struct kap_ring_iter {
    const struct kap_ring_chunk *chunk;
    /* The index of the next point in `chunk`. */
    uint32_t i;
    /* Used only if the ring has `others`: the index of the next point in the ring, and the cursor for
     * kap_other_fields_read(). */
    size_t index, cursor;
};

/* Returns an iterator at the first point. */
struct kap_ring_iter kap_ring_begin(const struct kap_ring *r);
/* Returns an iterator at the point with this index, which must exist. It takes one step for each chunk before that
 * point. */
struct kap_ring_iter kap_ring_at(const struct kap_ring *r, size_t index);
/* Sets the time, tags and fields of `p` to those of the next point, or returns false at the end. The caller must have
 * set `p->group`, whose tags are used if the ring stores none. `p` borrows from `fields` and from the ring, until
 * either changes. */
bool kap_ring_next(const struct kap_ring *r, struct kap_ring_iter *it, struct kap_field_buf *fields,
                   struct kap_point *p);

/* One value in a column. */
union kap_ring_cell {
    double f;
    int64_t i;
    bool b;
    struct {
        uint32_t at, n; /* The offset and length of a string in the chunk's buffer. */
    } s;
};

/* Returns the value of a field in the last entry, or NULL unless it has this type. The ring must not be empty. */
union kap_ring_cell *kap_ring_find_last_cell(struct kap_ring *r, const struct kap_sym *key, enum kap_type type);

/* The values of one field in one chunk. Functions that read nothing but one field iterate over spans instead of
 * points. */
struct kap_ring_span {
    /* The current chunk. Set it to NULL to begin the iteration. */
    const struct kap_ring_chunk *chunk;
    /* The `n` values, oldest first. */
    const union kap_ring_cell *v;
    uint32_t n;
    /* The index in the chunk of the point that v[0] belongs to. */
    uint32_t at;
};
/* Returns the type of a field if every point has that field with the same type. Otherwise, and for an empty ring, it
 * returns KAP_MISSING. */
enum kap_type kap_ring_field_type(const struct kap_ring *r, const struct kap_sym *key);
/* Returns whether any column contains a NaN. */
bool kap_ring_has_nan(const struct kap_ring *r);
/* Advances `span` to the field's values in the next chunk, or returns false at the end. kap_ring_field_type() must have
 * returned a type for the field. */
bool kap_ring_next_span(const struct kap_ring *r, const struct kap_sym *key, struct kap_ring_span *span);
/* Returns the time of the value at index `i` of the span. */
int64_t kap_ring_span_time(const struct kap_ring_span *span, uint32_t i);

/* Writes the ring's points to a node's snapshot. */
void kap_ring_save(const struct kap_ring *r, struct kap_snap *w);
/* These two functions save and load a ring that has `others`, which stay packed. That is several times smaller and
 * faster than kap_ring_save(). Loading needs an empty ring, and restores all fields that were saved. It returns whether
 * they were packed for the selector of `keep`. If not, the ring may be read, but must get no further points until
 * kap_ring_drop_others(). On invalid input it sets `in->bad`. */
void kap_ring_save_packed(const struct kap_ring *r, const struct kap_columns *keep, struct kap_snap *w);
bool kap_ring_load_packed(struct kap_ring *r, struct kap_snap *in, const struct kap_columns *keep);
/* Frees `others`, if the ring has them. Its points then have only the fields in their columns. */
void kap_ring_drop_others(struct kap_ring *r);
/* Appends the points from a snapshot, with the columns in `keep`. If the snapshot's version is 1 it expects the old
 * format, which is point by point, and otherwise that of kap_ring_save(). On invalid input it sets `in->bad`. */
void kap_ring_load(struct kap_ring *r, struct kap_snap *in, const struct kap_columns *keep);

#endif
