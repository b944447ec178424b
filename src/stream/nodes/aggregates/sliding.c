/* Implements sliding.h, which defines the terms. The aggregate of a window is combined from four parts: its oldest
 * chunk of points, the cached front, the cached back, and its newest chunk. The oldest and the newest chunk may be
 * incomplete, so they are scanned each time. */
#include "stream/nodes/aggregates/sliding.h"
#include "base/memory/mem.h"

/* For a window of up to this many chunks, scanning all points is cheaper than caching. */
enum { DIRECT_CHUNKS = 8 };

struct kap_sliding_cache {
    /* Element i is the aggregate of the chunks `first` + i to `end` - 1. */
    struct kap_sliding_part *front;
    size_t cap;
    /* Chunk numbers: the front covers [first, end), and the back covers [end, back_end). */
    uint64_t first, end, back_end;
    /* The value type of the cached results. */
    enum kap_type type;
    /* The aggregate of all chunks of the back. */
    struct kap_sliding_part back;
    /* The span of chunk `back_end` - 1, from which reading continues. */
    struct kap_ring_span last_span;
};

/* Returns the number of the ring's oldest chunk, counted from the first chunk that the ring ever had. */
static uint64_t get_first_chunk(const struct kap_ring *r)
{
    return r->chunks - (r->skip + r->n + KAP_RING_CHUNK - 1) / KAP_RING_CHUNK;
}

size_t kap_sliding_index(const struct kap_reduce_column *col, uint64_t at)
{
    return (size_t)(at - get_first_chunk(col->ring) * KAP_RING_CHUNK - col->ring->skip);
}

void kap_sliding_done(struct kap_sliding *s)
{
    if (s->cache)
        kap_free(s->cache->front);
    kap_free(KAP_STEAL(s->cache));
}

/* Returns the aggregate of the whole column without using a cache. */
static struct kap_sliding_part scan_column(const struct kap_part_ops *ops, const struct kap_reduce_column *col)
{
    struct kap_sliding_part all = { 0 };
    uint64_t at = get_first_chunk(col->ring) * KAP_RING_CHUNK;
    for (struct kap_ring_span span = { 0 }; kap_ring_next_span(col->ring, col->key, &span); at += KAP_RING_CHUNK)
        ops->scan(&all, &span, col->type, at + span.at);
    return all;
}

/* Returns the aggregate of one span, which belongs to the chunk with the number `chunk`. */
static struct kap_sliding_part scan_chunk(const struct kap_part_ops *ops, const struct kap_reduce_column *col,
                                          const struct kap_ring_span *span, uint64_t chunk)
{
    struct kap_sliding_part p = { 0 };
    ops->scan(&p, span, col->type, chunk * KAP_RING_CHUNK + span->at);
    return p;
}

/* Merges the aggregate `later` into `p`. Either may be empty. */
static void join_parts(const struct kap_part_ops *ops, const struct kap_reduce_column *col, struct kap_sliding_part *p,
                       const struct kap_sliding_part *later)
{
    if (!p->has_points)
        *p = *later;
    else if (later->has_points)
        ops->join(p, later, col->type);
}

/* Rebuilds the front from the complete chunks `first` to `end` - 1, and empties the back. */
static void make_front(struct kap_sliding_cache *s, const struct kap_part_ops *ops, const struct kap_reduce_column *col,
                       uint64_t first, uint64_t end)
{
    const size_t n = (size_t)(end - first);
    if (n > s->cap || n < s->cap / 4) {
        s->cap = n + n / 4;
        s->front = kap_realloc(s->front, s->cap * sizeof *s->front);
    }
    struct kap_ring_span span = { 0 };
    (void)kap_ring_next_span(col->ring, col->key, &span); /* Skips the oldest chunk, which may be incomplete. */
    for (size_t i = 0; i < n && kap_ring_next_span(col->ring, col->key, &span); i++)
        s->front[i] = scan_chunk(ops, col, &span, first + i);
    for (size_t i = n - 1; i-- > 0;)
        join_parts(ops, col, &s->front[i], &s->front[i + 1]);
    s->first = first;
    s->end = s->back_end = end;
    s->type = col->type;
    s->back = (struct kap_sliding_part){ 0 };
    s->last_span = span;
}

/* Adds the chunks that were completed since the last call to the back, up to chunk `end` - 1. */
static void grow_back(struct kap_sliding_cache *s, const struct kap_part_ops *ops, const struct kap_reduce_column *col,
                      uint64_t end)
{
    while (s->back_end < end && kap_ring_next_span(col->ring, col->key, &s->last_span)) {
        const struct kap_sliding_part p = scan_chunk(ops, col, &s->last_span, s->back_end++);
        join_parts(ops, col, &s->back, &p);
    }
}

struct kap_sliding_part kap_sliding_aggregate(struct kap_sliding *sliding, const struct kap_part_ops *ops,
                                              const struct kap_reduce_column *col)
{
    const uint64_t first = get_first_chunk(col->ring), last = col->ring->chunks - 1;
    if (last - first < DIRECT_CHUNKS)
        return scan_column(ops, col);
    if (!sliding->cache)
        sliding->cache = KAP_NEW(struct kap_sliding_cache);
    struct kap_sliding_cache *s = sliding->cache;
    if (s->end <= first + 1 || s->type != col->type)
        make_front(s, ops, col, first + 1, last);
    else
        grow_back(s, ops, col, last);
    struct kap_ring_span span = { 0 };
    (void)kap_ring_next_span(col->ring, col->key, &span);
    struct kap_sliding_part all = scan_chunk(ops, col, &span, first);
    join_parts(ops, col, &all, &s->front[first + 1 - s->first]);
    join_parts(ops, col, &all, &s->back);
    span = s->last_span;
    if (kap_ring_next_span(col->ring, col->key, &span)) {
        const struct kap_sliding_part p = scan_chunk(ops, col, &span, last);
        join_parts(ops, col, &all, &p);
    }
    return all;
}

static void scan_sum(struct kap_sliding_part *p, const struct kap_ring_span *span, enum kap_type type, uint64_t at)
{
    for (uint32_t i = 0; i < span->n; i++)
        p->v.i = kap_add_wrap(p->v.i, span->v[i].i);
    p->has_points = true;
}

static void join_sum(struct kap_sliding_part *p, const struct kap_sliding_part *later, enum kap_type type)
{
    p->v.i = kap_add_wrap(p->v.i, later->v.i);
}

struct kap_value kap_sliding_sum(struct kap_sliding *s, const struct kap_reduce_column *col)
{
    static const struct kap_part_ops ops = { scan_sum, join_sum };
    if (col->type == KAP_INT)
        return kap_value_i(kap_sliding_aggregate(s, &ops, col).v.i);
    double sum = 0;
    for (struct kap_ring_span span = { 0 }; kap_ring_next_span(col->ring, col->key, &span);)
        for (uint32_t i = 0; i < span.n; i++)
            sum += span.v[i].f;
    return kap_value_f(sum);
}
