/* A queue of points in columns: times, and one array for each field that is kept, in chunks of a fixed number of
 * points, so that a long queue wastes no more than two partly filled chunks. A number takes 8 bytes, a time 8 bytes
 * or, where a chunk's points come at equal distances, nothing; a chunk's first column and its header are one
 * allocation of 312 bytes, and tags cost nothing while a whole chunk shares one tag set.
 * A field that changes its type gets another column; strings lie in the chunk's own text.
 * Ownership: the ring owns copies of what it keeps; tag sets are referenced. Threads: one at a time. */
#ifndef KAP_STREAM_RUNTIME_WINDOW_RING_H
#define KAP_STREAM_RUNTIME_WINDOW_RING_H

#include "base/data/rows.h"
#include "stream/runtime/columns.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

enum { KAP_RING_CHUNK = 32 }; /* points of a chunk */

struct kap_ring_chunk;

struct kap_ring {
    struct kap_ring_chunk *first, *last;
    uint32_t skip;    /* points of the first chunk that are gone */
    uint32_t last_n;  /* points of the last chunk; all others are full */
    size_t n;         /* points in the ring */
    size_t bytes;     /* memory held, for accounting */
    uint64_t chunks;  /* number of chunks that the ring has begun: shows a reader what is new since the last time */
    uint64_t nan_end; /* place behind the latest NaN, in all that went through the ring; 0: there was none */
    const struct kap_sym *only_key; /* with `only_type`: the first point's first field */
    enum kap_type only_type;
    uint32_t mixed_chunks;           /* chunks with other fields than that one, or points without it */
    struct kap_other_fields *others; /* of wide points, if only a selector reads the ring; or NULL */
};

void kap_ring_push(struct kap_ring *r, const struct kap_point *p, const struct kap_columns *keep);
/* The same of a point of which one number (FLOAT or INT) is kept, and nothing else. */
void kap_ring_push_number(struct kap_ring *r, int64_t time_ns, const struct kap_sym *key, enum kap_type type,
                          union kap_cell v);
/* Starts to load the memory that the next push will write. */
void kap_ring_prefetch(const struct kap_ring *r);
int64_t kap_ring_first_time(const struct kap_ring *r); /* not when empty */
int64_t kap_ring_last_time(const struct kap_ring *r);
int64_t
kap_ring_newest_time(const struct kap_ring *r); /* not the last one's when points came late; INT64_MIN: it is empty */
void kap_ring_pop(struct kap_ring *r, size_t n);
/* From the oldest on, up to the first whose time is not below `oldest_ns`. */
void kap_ring_pop_before(struct kap_ring *r, int64_t oldest_ns);
void kap_ring_done(struct kap_ring *r);

/* Walks the points, oldest first: `fields` is filled, *p borrows it and the ring until the ring changes. Tags are the
 * group's where the ring keeps none. */
struct kap_ring_iter {
    const struct kap_ring_chunk *chunk;
    uint32_t i;
    size_t index, cursor; /* in the ring, and in its other fields */
};
struct kap_ring_iter kap_ring_begin(const struct kap_ring *r);
/* At the `index`-th point, which must be there: costs a step for each chunk before it. */
struct kap_ring_iter kap_ring_at(const struct kap_ring *r, size_t index);
bool kap_ring_next(const struct kap_ring *r, struct kap_ring_iter *it, struct kap_field_buf *fields,
                   struct kap_point *p);

/* One field without its points, for functions that read nothing else: stretches of values, oldest first. */
union kap_ring_cell {
    double f;
    int64_t i;
    bool b;
    struct {
        uint32_t at, n; /* in the chunk's text */
    } s;
};
struct kap_ring_span {
    const struct kap_ring_chunk *chunk; /* NULL: before the first */
    const union kap_ring_cell *v;
    uint32_t n;
    uint32_t at; /* v[0] is the chunk's `at`-th point */
};
/* MISSING, unless every point of the ring has the field, and with one type. Of an empty ring MISSING as well. */
enum kap_type kap_ring_field_type(const struct kap_ring *r, const struct kap_sym *key);
/* A NaN is among the values, of whatever field. */
bool kap_ring_has_nan(const struct kap_ring *r);
/* Of such a field. */
bool kap_ring_next_span(const struct kap_ring *r, const struct kap_sym *key, struct kap_ring_span *span);
int64_t kap_ring_span_time(const struct kap_ring_span *span, uint32_t i);

void kap_ring_save(const struct kap_ring *r, struct kap_snap *w);
/* Reads the form of 1 (point by point) when the snapshot's version is 1, else that of kap_ring_save(). */
void kap_ring_load(struct kap_ring *r, struct kap_snap *in, const struct kap_columns *keep);

#endif
