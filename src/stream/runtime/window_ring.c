/* Implements window_ring.h: the queue of a window's points, stored in columns and divided into chunks of 32 points.
 *
 * Aggregate functions of one field read these columns directly (kap_node_run.batch_ring). Most of them combine stored
 * partial results (stream/nodes/aggregates/sliding.h), and median and percentile select a rank
 * (stream/nodes/aggregates/quickselect.h). Sums and means of floats, stddev and mode read the whole column each time,
 * so that the replicas of a task agree in the last bits, whenever they started. A test compares all of them with a
 * window that is computed point by point. */
#include "stream/runtime/window_ring.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/memory/prefetch.h"
#include "base/memory/small_alloc.h"
#include "stream/runtime/other_fields.h"
#include "stream/runtime/point_counts.h"

#include <math.h>

enum {
    /* Points per chunk, and the number of bits in column.present. */
    CHUNK = KAP_RING_CHUNK,
    /* compact_only_chunk() moves the points only if that frees at least this many slots. */
    COMPACT_MIN_SLOTS = CHUNK / 4,
    /* The same for a folded ring, which takes a new slot only once in each interval. */
    COMPACT_MIN_FOLDED_SLOTS = 2,
    /* In a ring with fewer than SHORT_POINTS points that are SLOW_STEP_S or more apart, much of the last chunk would be
     * empty for minutes. So its first column grows by GROWTH_SLOTS at a time. */
    SLOW_STEP_S = 5,
    SHORT_POINTS = 8 * CHUNK,
    GROWTH_SLOTS = CHUNK / 4,
    CACHE_LINE = 64,
    /* Points with at least this many fields use other_fields.h. Fewer fields take less time and memory in columns. */
    WIDE_FIELDS = 4,
};

/* The values of one field with one type, for the points of a chunk. */
struct column {
    struct column *next;
    /* The name of the field, or NULL if the column is not in use. */
    const struct kap_sym *key;
    /* Bit i is set if point i of the chunk has a value here. */
    uint32_t present;
    enum kap_type type : 8;
    /* The length of `v` in the first column of a chunk. In other columns that is CHUNK. */
    uint8_t slots;
    /* In the first column of a chunk: the size of each element of extra.times, or 0 if there is no such array. */
    uint8_t time_bytes;
    union kap_ring_cell v[];
};

enum { COLUMN_BYTES = sizeof(struct column) + CHUNK * sizeof(union kap_ring_cell) };

/* The parts of a chunk that most chunks do not need, and that are therefore allocated separately. */
struct extra {
    /* The time of each point, or NULL while the points are evenly spaced. It has as many slots as the first column.
     * These are int16_t with the seconds since the chunk's `first_ns` while that is exact, and then int64_t. */
    void *times;
    /* The tag set that all points share. Is NULL if no tags are stored, or if `point_tags` has them. */
    const struct kap_tags *tags;
    /* The tag set of each point, or NULL while all points share one. */
    const struct kap_tags **point_tags;
    /* The bytes of all string values, with their length and capacity below. */
    char *text;
    uint32_t text_n, text_cap;
};

struct kap_ring_chunk {
    struct kap_ring_chunk *next;
    struct extra *extra;
    int64_t first_ns, step_ns; /* Point i has the time first_ns + i * step_ns, unless `extra` has an array of times. */
    struct column column;      /* The first column, to which the others are linked. */
};

_Static_assert(sizeof(struct kap_ring_chunk) % 16 == 8, "malloc rounds up to 16 bytes less the 8 it needs itself");

static size_t count_chunk_bytes(uint32_t slots)
{
    return sizeof(struct kap_ring_chunk) + slots * sizeof(union kap_ring_cell);
}

/* Returns the number of used slots of a chunk, including those of removed points. */
static uint32_t count_used_slots(const struct kap_ring *r, const struct kap_ring_chunk *c)
{
    return c == r->last ? r->last_n : CHUNK;
}

/* Returns the time of point `i` of the chunk. */
static int64_t chunk_time(const struct kap_ring_chunk *c, uint32_t i)
{
    if (!c->column.time_bytes)
        return (int64_t)((uint64_t)c->first_ns + i * (uint64_t)c->step_ns);
    if (c->column.time_bytes == sizeof(int16_t))
        return (int64_t)((uint64_t)c->first_ns + (uint64_t)(((const int16_t *)c->extra->times)[i] * KAP_S));
    return ((const int64_t *)c->extra->times)[i];
}

/* Appends an empty chunk to the ring, and returns it. */
static struct kap_ring_chunk *chunk_new(struct kap_ring *r, bool is_folded)
{
    const bool fills_slowly = is_folded || (r->last && r->last->step_ns >= SLOW_STEP_S * KAP_S);
    const uint8_t slots = fills_slowly && r->n < SHORT_POINTS ? GROWTH_SLOTS : CHUNK;
    struct kap_ring_chunk *c = kap_calloc(1, count_chunk_bytes(slots));
    c->column.slots = slots;
    r->bytes += count_chunk_bytes(CHUNK); /* The whole chunk is counted from the start. */
    if (r->last)
        r->last->next = c;
    else
        r->first = c;
    r->last = c;
    r->last_n = 0;
    r->chunks++;
    return c;
}

/* Frees the optional parts of a chunk with `n` used slots. `x` may be NULL. */
static void extra_free(struct kap_ring *r, struct extra *x, uint32_t n)
{
    if (!x)
        return;
    r->bytes -= sizeof *x + x->text_cap;
    if (x->point_tags) {
        r->bytes -= CHUNK * sizeof(void *);
        for (uint32_t i = 0; i < n; i++)
            kap_tags_unref(x->point_tags[i]);
    }
    kap_free((void *)x->point_tags);
    kap_tags_unref(x->tags);
    kap_free(x->text);
    kap_small_free(x);
}

/* Frees the chunk's array of times, if it has one. */
static void drop_times(struct kap_ring *r, struct kap_ring_chunk *c)
{
    if (!c->column.time_bytes)
        return;
    r->bytes -= (size_t)CHUNK * c->column.time_bytes;
    kap_small_free(KAP_STEAL(c->extra->times));
    c->column.time_bytes = 0;
}

static void chunk_free(struct kap_ring *r, struct kap_ring_chunk *c, uint32_t n)
{
    drop_times(r, c);
    extra_free(r, c->extra, n);
    for (struct column *col = c->column.next, *next; col; col = next) {
        next = col->next;
        r->bytes -= COLUMN_BYTES;
        kap_free(col);
    }
    r->bytes -= count_chunk_bytes(CHUNK);
    kap_free(c);
}

/* Returns the chunk's optional parts, and allocates them if necessary. */
static struct extra *get_or_add_extra(struct kap_ring *r, struct kap_ring_chunk *c)
{
    if (!c->extra) {
        c->extra = kap_small_calloc(sizeof *c->extra);
        r->bytes += sizeof *c->extra;
    }
    return c->extra;
}

/* Returns the chunk's column for this field and type, and adds it if necessary. */
static struct column *get_or_add_column(struct kap_ring *r, struct kap_ring_chunk *c, const struct kap_sym *key,
                                        enum kap_type type)
{
    struct column *col = &c->column;
    if (col->key) {
        for (;; col = col->next) {
            if (col->key == key && col->type == type)
                return col;
            if (!col->next)
                break;
        }
        col->next = kap_calloc(1, COLUMN_BYTES);
        r->bytes += COLUMN_BYTES;
        col = col->next;
    }
    col->key = key;
    col->type = type;
    return col;
}

/* Copies a string into the chunk's buffer, and makes `cell` refer to it. */
static void put_text(struct kap_ring *r, struct extra *x, union kap_ring_cell *cell, struct kap_str s)
{
    if (x->text_n + s.n > x->text_cap) {
        r->bytes -= x->text_cap;
        KAP_GROW(x->text, x->text_cap, x->text_n + s.n);
        r->bytes += x->text_cap;
    }
    cell->s.at = x->text_n;
    cell->s.n = (uint32_t)s.n;
    if (s.n)
        memcpy(x->text + x->text_n, s.p, s.n);
    x->text_n += (uint32_t)s.n;
}

/* Returns the position of the next point, counted over all chunks that the ring has ever started. */
static uint64_t next_position(const struct kap_ring *r)
{
    return (r->chunks - 1) * CHUNK + r->last_n;
}

/* Stores a field of the point that is being appended. `col` is a prediction of the field's column, or NULL. Returns the
 * prediction for the next field, because points usually have their fields in the same order. */
static inline struct column *put_field(struct kap_ring *r, struct kap_ring_chunk *c, struct column *col,
                                       const struct kap_field *f)
{
    if (!col || col->key != f->key || col->type != f->v.type)
        col = get_or_add_column(r, c, f->key, f->v.type);
    union kap_ring_cell *cell = &col->v[r->last_n];
    col->present |= UINT32_C(1) << r->last_n;
    switch (f->v.type) {
    case KAP_FLOAT:
        cell->f = f->v.f;
        if (isnan(f->v.f))
            r->nan_end = next_position(r) + 1;
        break;
    case KAP_BOOL: cell->b = f->v.b; break;
    case KAP_STRING: put_text(r, get_or_add_extra(r, c), cell, f->v.s); break;
    case KAP_INT:
    case KAP_TIME:
    case KAP_DURATION: cell->i = f->v.i; break;
    case KAP_MISSING:
    case KAP_REGEX: break;
    }
    return col->next;
}

/* Stores the tags of the point that is being appended. The chunk switches to one tag set per point when the first
 * different one arrives. */
static void put_tags(struct kap_ring *r, struct extra *x, const struct kap_tags *tags)
{
    if (r->last_n == 0) {
        x->tags = kap_tags_ref(tags);
        return;
    }
    if (!x->point_tags) {
        if (x->tags == tags || kap_tags_eq(x->tags, tags))
            return;
        x->point_tags = KAP_ARRAY(const struct kap_tags *, CHUNK);
        r->bytes += CHUNK * sizeof *x->point_tags;
        for (uint32_t i = 0; i < r->last_n; i++)
            x->point_tags[i] = kap_tags_ref(x->tags);
        kap_tags_unref(x->tags);
        x->tags = NULL;
    }
    x->point_tags[r->last_n] = kap_tags_ref(tags);
}

/* Stores the times of the chunk's points `from` to `to` - 1 in `ret`. */
static void read_times(const struct kap_ring_chunk *c, uint32_t from, uint32_t to, int64_t *ret)
{
    for (uint32_t i = from; i < to; i++)
        ret[i - from] = chunk_time(c, i);
}

/* Stores a time in the chunk's array. Returns false if the elements are too small for it. */
static inline bool store_time(struct kap_ring_chunk *c, uint32_t i, int64_t t_ns)
{
    if (c->column.time_bytes == sizeof(int64_t)) {
        ((int64_t *)c->extra->times)[i] = t_ns;
        return true;
    }
    const int64_t offset_ns = (int64_t)((uint64_t)t_ns - (uint64_t)c->first_ns);
    const int16_t offset_s = (int16_t)(offset_ns / KAP_S);
    ((int16_t *)c->extra->times)[i] = offset_s;
    return offset_s * KAP_S == offset_ns;
}

/* Gives the last chunk an array for its times and for `t_ns` after them, with the smallest elements that suffice. */
static __attribute__((noinline)) void widen_times(struct kap_ring *r, struct kap_ring_chunk *c, int64_t t_ns)
{
    int64_t times_ns[CHUNK];
    read_times(c, 0, r->last_n, times_ns);
    times_ns[r->last_n] = t_ns;
    for (uint32_t stored = 0; stored <= r->last_n;) {
        const uint8_t time_bytes = c->column.time_bytes ? sizeof(int64_t) : sizeof(int16_t);
        drop_times(r, c);
        get_or_add_extra(r, c)->times = kap_small_alloc((size_t)c->column.slots * time_bytes);
        c->column.time_bytes = time_bytes;
        r->bytes += (size_t)CHUNK * time_bytes;
        for (stored = 0; stored <= r->last_n && store_time(c, stored, times_ns[stored]);)
            stored++;
    }
}

/* Stores the time of the point that is being appended. The chunk switches to an array of times when the points are no
 * longer evenly spaced. */
static void put_time(struct kap_ring *r, struct kap_ring_chunk *c, int64_t t_ns)
{
    const uint32_t n = r->last_n;
    if (n == 0)
        c->first_ns = t_ns;
    else if (n == 1)
        c->step_ns = (int64_t)((uint64_t)t_ns - (uint64_t)c->first_ns);
    if (c->column.time_bytes ? !store_time(c, n, t_ns) : chunk_time(c, n) != t_ns)
        widen_times(r, c, t_ns);
}

/* Moves the times of the `n` remaining points of the ring's only chunk to its front. An array of times is freed if they
 * are evenly spaced now, as after the first interval of a folded ring, which usually begins late. */
static void compact_times(struct kap_ring *r, struct kap_ring_chunk *c, uint32_t n)
{
    if (!c->column.time_bytes) {
        c->first_ns = chunk_time(c, r->skip);
        return;
    }
    int64_t times_ns[CHUNK];
    read_times(c, r->skip, r->skip + n, times_ns);
    drop_times(r, c);
    for (r->last_n = 0; r->last_n < n; r->last_n++)
        put_time(r, c, times_ns[r->last_n]);
    if (!c->column.time_bytes && !c->extra->tags)
        extra_free(r, KAP_STEAL(c->extra), 0);
}

/* Makes space in a full chunk that is the ring's only one, by moving the remaining points to its front, so that a short
 * window never allocates another chunk. `nan_end` moves with them. Returns false if the chunk has more than one plain
 * column, or if too few points have been removed. */
static bool compact_only_chunk(struct kap_ring *r)
{
    struct kap_ring_chunk *c = r->last;
    if (c != r->first || r->skip < (r->counts ? COMPACT_MIN_FOLDED_SLOTS : COMPACT_MIN_SLOTS) || r->mixed_chunks ||
        (c->extra && (!r->counts || c->extra->point_tags || c->extra->text)))
        return false;
    const uint32_t n = r->last_n - r->skip;
    memmove(c->column.v, c->column.v + r->skip, n * sizeof *c->column.v);
    c->column.present = UINT32_MAX >> (CHUNK - n);
    compact_times(r, c, n);
    r->nan_end -= KAP_MIN(r->nan_end, (uint64_t)r->skip);
    r->last_n = n;
    r->skip = 0;
    return true;
}

static void grow_last_chunk(struct kap_ring *r)
{
    struct kap_ring_chunk **link = &r->first;
    while (*link != r->last)
        link = &(*link)->next;
    r->last = *link = kap_realloc(r->last, count_chunk_bytes(r->last_n + GROWTH_SLOTS));
    r->last->column.slots += GROWTH_SLOTS;
    const size_t time_bytes = r->last->column.time_bytes;
    if (time_bytes)
        r->last->extra->times = kap_small_realloc(r->last->extra->times, r->last_n * time_bytes,
                                                  r->last->column.slots * time_bytes);
}

/* Returns the chunk for the next point. If the last chunk is full, it is compacted, grows, or gets a successor. */
static struct kap_ring_chunk *get_chunk_for_push(struct kap_ring *r, bool is_folded)
{
    if (r->last && (r->last_n < r->last->column.slots || compact_only_chunk(r)))
        return r->last;
    if (!r->last || r->last_n == CHUNK)
        return chunk_new(r, is_folded);
    grow_last_chunk(r);
    return r->last;
}

/* Returns whether each of the chunk's `n` points has exactly one field, which is the ring's `only_key` with
 * `only_type`. */
static bool is_plain(const struct kap_ring *r, const struct kap_ring_chunk *c, uint32_t n)
{
    const struct column *col = &c->column;
    return col->key == r->only_key && col->type == r->only_type && !col->next &&
           col->present == UINT32_MAX >> (CHUNK - n);
}

/* Stores the fields of `p` that `keep` names. If only a selector reads the ring and the point has many fields, just the
 * selected one goes into a column, and the rest into `others`. */
static inline void put_fields(struct kap_ring *r, struct kap_ring_chunk *c, const struct kap_point *p,
                              const struct kap_columns *keep)
{
    const struct kap_sym *only = !keep->all && keep->n == 1 ? keep->names[0] : NULL;
    struct column *next = &c->column;
    if (keep->selected && (p->nfields >= WIDE_FIELDS || r->others)) {
        only = keep->selected;
        r->bytes -= r->others ? r->others->bytes : 0;
        r->others = kap_other_fields_push(r->others, r->n, p, keep);
        r->bytes += r->others->bytes;
    }
    for (uint32_t i = 0; i < p->nfields; i++)
        if (only ? p->fields[i].key == only : kap_columns_has(keep, p->fields[i].key))
            next = put_field(r, c, next, &p->fields[i]);
}

static void push_entry(struct kap_ring *r, const struct kap_point *p, const struct kap_columns *keep)
{
    struct kap_ring_chunk *c = get_chunk_for_push(r, keep->fold != KAP_FOLD_NONE);
    const bool was_mixed = r->last_n && !is_plain(r, c, r->last_n), first = r->n == 0 && r->last_n == 0;
    put_time(r, c, p->time_ns);
    put_fields(r, c, p, keep);
    if (keep->tags)
        put_tags(r, get_or_add_extra(r, c), p->tags);
    r->last_n++;
    r->n++;
    if (first) {
        r->only_key = c->column.key;
        r->only_type = c->column.type;
    }
    r->mixed_chunks += !is_plain(r, c, r->last_n) - was_mixed;
}

void kap_ring_push(struct kap_ring *r, const struct kap_point *p, const struct kap_columns *keep)
{
    push_entry(r, p, keep);
    if (!r->counts)
        return;
    r->bytes -= kap_point_counts_get_bytes(r->counts);
    r->counts = kap_point_counts_push(r->counts, p->time_ns);
    r->bytes += kap_point_counts_get_bytes(r->counts);
}

void kap_ring_replace_last(struct kap_ring *r, const struct kap_point *p, const struct kap_columns *keep)
{
    struct kap_ring_chunk *c = r->last;
    r->mixed_chunks -= !is_plain(r, c, r->last_n);
    r->n--;
    r->last_n--;
    for (struct column *col = &c->column; col; col = col->next)
        col->present &= ~(UINT32_C(1) << r->last_n);
    r->mixed_chunks += r->last_n && !is_plain(r, c, r->last_n);
    if (c->extra && c->extra->point_tags)
        kap_tags_unref(KAP_STEAL(c->extra->point_tags[r->last_n]));
    else if (c->extra && r->last_n == 0)
        kap_tags_unref(KAP_STEAL(c->extra->tags));
    if (r->others)
        kap_other_fields_drop_last(r->others);
    push_entry(r, p, keep);
}

union kap_ring_cell *kap_ring_find_last_cell(struct kap_ring *r, const struct kap_sym *key, enum kap_type type)
{
    const uint32_t i = r->last_n - 1;
    for (struct column *col = &r->last->column; col; col = col->next)
        if (col->key == key && col->type == type && (col->present >> i & 1))
            return &col->v[i];
    return NULL;
}

void kap_ring_prefetch(const struct kap_ring *r)
{
    const struct kap_ring_chunk *c = r->last;
    if (!c)
        return;
    kap_prefetch(&c->extra);
    kap_prefetch(&c->column.present);
    kap_prefetch(c->column.v + r->last_n);
    if (r->counts) { /* Most points of a folded ring touch nothing else. */
        kap_prefetch(r->counts);
        kap_prefetch(r->counts->v + r->n);
        return;
    }
    if (!r->others)
        return;
    kap_prefetch(c->extra);
    kap_prefetch(r->others->rows + CACHE_LINE);
    kap_prefetch(r->others->rows + r->others->to);
}

/* The fast path handles the usual point: it has the same field as the previous one, follows at the same interval, and
 * fits into the last chunk. */
void kap_ring_push_number(struct kap_ring *r, int64_t time_ns, const struct kap_sym *key, enum kap_type type,
                          union kap_cell v)
{
    struct kap_ring_chunk *c = r->last;
    if (c && r->last_n == CHUNK)
        (void)compact_only_chunk(r);
    const uint32_t n = r->last_n;
    if (c && n > 1 && n < c->column.slots && r->mixed_chunks == 0 && key == r->only_key && type == r->only_type &&
        !c->extra && !r->counts && (uint64_t)c->first_ns + n * (uint64_t)c->step_ns == (uint64_t)time_ns &&
        (type == KAP_INT || !isnan(v.f))) {
        c->column.v[n].i = v.i;
        c->column.present |= UINT32_C(1) << n;
        r->last_n++;
        r->n++;
        return;
    }
    const struct kap_field field = { key, kap_cell_value(type, v) };
    const struct kap_columns keep = { .names = (const struct kap_sym **)(uintptr_t)&key, .n = 1 };
    kap_ring_push(r, &(struct kap_point){ .time_ns = time_ns, .nfields = 1, .fields = &field }, &keep);
}

int64_t kap_ring_first_time(const struct kap_ring *r)
{
    return chunk_time(r->first, r->skip);
}

int64_t kap_ring_get_last_entry_time(const struct kap_ring *r)
{
    return chunk_time(r->last, r->last_n - 1);
}

int64_t kap_ring_last_time(const struct kap_ring *r)
{
    return r->counts ? r->counts->last_ns : kap_ring_get_last_entry_time(r);
}

int64_t kap_ring_newest_time(const struct kap_ring *r)
{
    if (r->counts)
        return r->counts->newest_ns;
    int64_t newest_ns = INT64_MIN;
    for (const struct kap_ring_chunk *c = r->n ? r->first : NULL; c; c = c->next)
        for (uint32_t i = c == r->first ? r->skip : 0; i < count_used_slots(r, c); i++)
            newest_ns = KAP_MAX(newest_ns, chunk_time(c, i));
    return newest_ns;
}

void kap_ring_drop_others(struct kap_ring *r)
{
    r->bytes -= r->others ? r->others->bytes : 0;
    kap_free(KAP_STEAL(r->others));
}

void kap_ring_pop(struct kap_ring *r, size_t n)
{
    if (r->others && n < r->n)
        kap_other_fields_pop(r->others, n);
    else if (r->others)
        kap_ring_drop_others(r);
    if (r->counts && n < r->n) {
        kap_point_counts_pop(r->counts, n);
    } else if (r->counts) {
        r->bytes -= kap_point_counts_get_bytes(r->counts);
        kap_small_free(KAP_STEAL(r->counts));
    }
    while (n && r->first) {
        struct kap_ring_chunk *c = r->first;
        const uint32_t all = count_used_slots(r, c);
        const size_t here = KAP_MIN(n, (size_t)(all - r->skip));
        r->skip += (uint32_t)here;
        r->n -= here;
        n -= here;
        if (r->skip < all)
            return;
        r->first = c->next;
        if (!r->first)
            r->last = NULL;
        r->skip = 0;
        r->mixed_chunks -= !is_plain(r, c, all);
        chunk_free(r, c, all);
    }
}

void kap_ring_pop_before(struct kap_ring *r, int64_t oldest_ns)
{
    for (bool is_chunk_emptied = true; r->n && is_chunk_emptied;) {
        const struct kap_ring_chunk *c = r->first;
        const uint32_t n = count_used_slots(r, c);
        uint32_t i = r->skip;
        while (i < n && chunk_time(c, i) < oldest_ns)
            i++;
        is_chunk_emptied = i == n;
        kap_ring_pop(r, i - r->skip);
    }
}

void kap_ring_done(struct kap_ring *r)
{
    kap_ring_pop(r, r->n);
}

/* --- Reading --- */

struct kap_ring_iter kap_ring_begin(const struct kap_ring *r)
{
    return (struct kap_ring_iter){ .chunk = r->first, .i = r->skip };
}

struct kap_ring_iter kap_ring_at(const struct kap_ring *r, size_t index)
{
    const struct kap_ring_chunk *c = r->first;
    size_t i = index + r->skip;
    for (; i >= CHUNK; i -= CHUNK)
        c = c->next;
    return (struct kap_ring_iter){ .chunk = c, .i = (uint32_t)i, .index = index };
}

static struct kap_value value_at(const struct kap_ring_chunk *c, const struct column *col, uint32_t i)
{
    struct kap_value v = { .type = col->type };
    switch (col->type) {
    case KAP_FLOAT: v.f = col->v[i].f; break;
    case KAP_BOOL: v.b = col->v[i].b; break;
    case KAP_STRING: v.s = kap_strn(c->extra->text ? c->extra->text + col->v[i].s.at : "", col->v[i].s.n); break;
    case KAP_INT:
    case KAP_TIME:
    case KAP_DURATION: v.i = col->v[i].i; break;
    case KAP_MISSING:
    case KAP_REGEX: break;
    }
    return v;
}

/* Returns the tags of point `i` of the chunk, or `fallback` if the chunk stores none. */
static const struct kap_tags *tags_at(const struct kap_ring_chunk *c, uint32_t i, const struct kap_tags *fallback)
{
    if (!c->extra)
        return fallback;
    if (c->extra->point_tags)
        return c->extra->point_tags[i];
    return c->extra->tags ? c->extra->tags : fallback;
}

bool kap_ring_next(const struct kap_ring *r, struct kap_ring_iter *it, struct kap_field_buf *fields,
                   struct kap_point *p)
{
    if (it->chunk && it->i >= count_used_slots(r, it->chunk)) {
        it->chunk = it->chunk->next;
        it->i = 0;
    }
    const struct kap_ring_chunk *c = it->chunk;
    if (!c)
        return false;
    fields->n = 0;
    for (const struct column *col = &c->column; col && col->key; col = col->next)
        if (col->present & (UINT32_C(1) << it->i))
            kap_field_buf_add(fields, col->key, value_at(c, col, it->i));
    if (r->others)
        kap_other_fields_read(r->others, it->index++, &it->cursor, fields);
    p->time_ns = chunk_time(c, it->i);
    p->tags = tags_at(c, it->i, p->group->tags);
    p->fields = fields->v;
    p->nfields = fields->n;
    it->i++;
    return true;
}

/* Returns a bit mask of the chunk's slots whose points are still in the ring. */
static uint32_t get_live_mask(const struct kap_ring *r, const struct kap_ring_chunk *c)
{
    const uint32_t n = count_used_slots(r, c), skip = c == r->first ? r->skip : 0;
    return (n < CHUNK ? (UINT32_C(1) << n) - 1 : UINT32_MAX) & (UINT32_MAX << skip);
}

/* Returns the chunk's first column for the field that has a value in one of the slots `bits`, or NULL. */
static const struct column *find_column(const struct kap_ring_chunk *c, const struct kap_sym *key, uint32_t bits)
{
    const struct column *col = &c->column;
    while (col && !(col->key == key && (col->present & bits)))
        col = col->next;
    return col;
}

enum kap_type kap_ring_field_type(const struct kap_ring *r, const struct kap_sym *key)
{
    if (r->mixed_chunks == 0)
        return r->n && key == r->only_key ? r->only_type : KAP_MISSING;
    enum kap_type type = KAP_MISSING;
    for (const struct kap_ring_chunk *c = r->first; c; c = c->next) {
        const uint32_t bits = get_live_mask(r, c);
        const struct column *col = find_column(c, key, bits);
        if (!col || (col->present & bits) != bits || (c != r->first && col->type != type))
            return KAP_MISSING;
        type = col->type;
    }
    return type;
}

bool kap_ring_has_nan(const struct kap_ring *r)
{
    return r->nan_end && r->nan_end > next_position(r) - r->n;
}

bool kap_ring_next_span(const struct kap_ring *r, const struct kap_sym *key, struct kap_ring_span *span)
{
    const struct kap_ring_chunk *c = span->chunk ? span->chunk->next : r->first;
    if (!c)
        return false;
    /* Prefetch the next chunk. Chunks are far apart in memory, so the processor does not do that by itself. */
    for (size_t at = 0; c->next && at < count_chunk_bytes(CHUNK); at += CACHE_LINE)
        kap_prefetch((const char *)c->next + at);
    const uint32_t skip = c == r->first ? r->skip : 0;
    *span = (struct kap_ring_span){ .chunk = c,
                                    .v = find_column(c, key, get_live_mask(r, c))->v + skip,
                                    .n = count_used_slots(r, c) - skip,
                                    .at = skip };
    return true;
}

int64_t kap_ring_span_time(const struct kap_ring_span *span, uint32_t i)
{
    return chunk_time(span->chunk, span->at + i);
}

/* --- Snapshots --- */

/* How a saved chunk stores tags: not at all, as one set for all points, or as one set for each point. */
enum { TAGS_NONE, TAGS_SHARED, TAGS_EACH };

/* Writes the times of the points `from` to `to` - 1: the first time, followed by either the interval or all other
 * times. */
static void save_times(const struct kap_ring_chunk *c, uint32_t from, uint32_t to, struct kap_snap *w)
{
    const bool each = c->column.time_bytes != 0;
    kap_snap_byte(w, each);
    kap_snap_i64(w, chunk_time(c, from));
    if (!each) {
        kap_snap_i64(w, c->step_ns);
        return;
    }
    int64_t times_ns[CHUNK];
    read_times(c, from + 1, to, times_ns);
    kap_snap_words(w, times_ns, to - from - 1);
}

static void save_tags(const struct kap_ring_chunk *c, uint32_t from, uint32_t to, struct kap_snap *w)
{
    const struct extra *x = c->extra;
    kap_snap_byte(w, x && x->point_tags ? TAGS_EACH : x && x->tags ? TAGS_SHARED : TAGS_NONE);
    if (x && x->point_tags)
        for (uint32_t i = from; i < to; i++)
            kap_snap_tags(w, x->point_tags[i]);
    else if (x && x->tags)
        kap_snap_tags(w, x->tags);
}

/* Writes a column's name and type, the mask of the points that have a value, and those values. `bits` selects the live
 * points, of which `from` is the first. */
static void save_column(const struct kap_ring_chunk *c, const struct column *col, uint32_t from, uint32_t bits,
                        struct kap_snap *w)
{
    kap_snap_sym(w, col->key);
    kap_snap_byte(w, (uint8_t)col->type);
    kap_snap_u64(w, (col->present & bits) >> from);
    const bool number = col->type == KAP_FLOAT || col->type == KAP_INT;
    uint32_t left = col->present & bits;
    if (number && left == bits) {
        kap_snap_words(w, col->v + from, (size_t)__builtin_popcount(bits));
        return;
    }
    for (; left; left &= left - 1) {
        const uint32_t i = (uint32_t)__builtin_ctz(left);
        const struct kap_value v = value_at(c, col, i);
        if (number)
            kap_snap_i64(w, col->v[i].i);
        else
            kap_snap_value(w, &v);
    }
}

/* Writes the live points of a chunk: their number, times and tags, and then column after column. */
static void save_chunk(const struct kap_ring *r, const struct kap_ring_chunk *c, struct kap_snap *w)
{
    const uint32_t from = c == r->first ? r->skip : 0, to = count_used_slots(r, c), bits = get_live_mask(r, c);
    kap_snap_byte(w, (uint8_t)(to - from));
    save_times(c, from, to, w);
    save_tags(c, from, to, w);
    uint64_t ncolumns = 0;
    for (const struct column *col = &c->column; col && col->key; col = col->next)
        ncolumns++;
    kap_snap_u64(w, ncolumns);
    for (const struct column *col = &c->column; col && col->key; col = col->next)
        save_column(c, col, from, bits, w);
}

/* Writes a ring that has `others`. Its points are copied into temporary chunks, so that the other fields are saved as
 * ordinary columns with gaps. */
static void save_with_others(const struct kap_ring *r, struct kap_snap *w)
{
    const struct kap_columns all = { .all = true, .tags = true };
    struct kap_ring part = { 0 };
    struct kap_field_buf fields = { 0 };
    struct kap_point p = { .group = &(struct kap_group){ .tags = kap_tags_empty } };
    for (struct kap_ring_iter it = kap_ring_begin(r); kap_ring_next(r, &it, &fields, &p);) {
        kap_ring_push(&part, &p, &all);
        if (part.n < CHUNK && it.index < r->n)
            continue;
        save_chunk(&part, part.first, w);
        kap_ring_done(&part);
    }
    kap_field_buf_done(&fields);
}

void kap_ring_save(const struct kap_ring *r, struct kap_snap *w)
{
    kap_snap_u64(w, r->n);
    if (r->others)
        save_with_others(r, w);
    else
        for (const struct kap_ring_chunk *c = r->first; c; c = c->next)
            save_chunk(r, c, w);
}

void kap_ring_save_packed(const struct kap_ring *r, const struct kap_columns *keep, struct kap_snap *w)
{
    KAP_AUTO_BUF struct kap_buf others = { 0 };
    struct kap_ring columns = *r;
    columns.others = NULL;
    kap_ring_save(&columns, w);
    kap_snap_sym(w, keep->selected);
    kap_snap_byte(w, (uint8_t)keep->rank);
    kap_other_fields_save(r->others, &others);
    kap_snap_bytes(w, kap_buf_str(&others));
}

/* A column that was decoded from a snapshot. Bit i of `present` says whether v[i] is set. */
struct loaded_column {
    const struct kap_sym *key;
    uint32_t present;
    struct kap_value v[CHUNK];
};

/* A chunk that was decoded from a snapshot, with `n` points. */
struct loaded_chunk {
    uint32_t n;
    int64_t time_ns[CHUNK];
    const struct kap_tags *tags[CHUNK]; /* A reference to each point's tags, or NULL if none were saved. */
    struct loaded_column *columns;
    size_t ncolumns;
};

static void load_times(struct loaded_chunk *l, struct kap_snap *in)
{
    const bool each = kap_snap_get_byte(in) != 0;
    l->time_ns[0] = kap_snap_get_i64(in);
    const uint64_t step_ns = each ? 0 : kap_snap_get_u64(in);
    for (uint32_t i = 1; i < l->n; i++)
        l->time_ns[i] = each ? kap_snap_get_i64(in) : (int64_t)((uint64_t)l->time_ns[0] + i * step_ns);
}

static void load_tags(struct loaded_chunk *l, struct kap_snap *in)
{
    const uint8_t form = kap_snap_get_byte(in);
    for (uint32_t i = 0; i < l->n && !in->bad; i++) {
        if (form == TAGS_EACH || (form == TAGS_SHARED && i == 0))
            l->tags[i] = kap_snap_get_tags(in);
        else if (form == TAGS_SHARED)
            l->tags[i] = kap_tags_ref(l->tags[0]);
    }
}

static void load_column(struct loaded_chunk *l, struct loaded_column *col, struct kap_snap *in)
{
    col->key = kap_snap_get_sym(in);
    const uint8_t type = kap_snap_get_byte(in);
    const uint64_t present = kap_snap_get_u64(in);
    if (!col->key || present >> l->n)
        in->bad = true;
    col->present = (uint32_t)present;
    for (uint32_t left = col->present; left && !in->bad; left &= left - 1) {
        struct kap_value *v = &col->v[__builtin_ctz(left)];
        if (type == KAP_FLOAT)
            *v = kap_value_f(kap_snap_get_f64(in));
        else if (type == KAP_INT)
            *v = kap_value_i(kap_snap_get_i64(in));
        else
            *v = kap_snap_get_value(in);
    }
}

/* Appends the points of a decoded chunk to the ring. `fields` is a scratch buffer. */
static void push_loaded(struct kap_ring *r, const struct loaded_chunk *l, const struct kap_columns *keep,
                        struct kap_field_buf *fields)
{
    for (uint32_t i = 0; i < l->n; i++) {
        fields->n = 0;
        for (size_t k = 0; k < l->ncolumns; k++)
            if (l->columns[k].present >> i & 1)
                kap_field_buf_set(fields, l->columns[k].key, l->columns[k].v[i]);
        const struct kap_point p = { .time_ns = l->time_ns[i],
                                     .tags = l->tags[i] ? l->tags[i] : kap_tags_empty,
                                     .fields = fields->v,
                                     .nfields = fields->n };
        kap_ring_push(r, &p, keep);
    }
}

/* Reads one chunk from a snapshot, and appends its points to the ring. Returns their number. */
static size_t load_chunk(struct kap_ring *r, struct kap_snap *in, const struct kap_columns *keep,
                         struct kap_field_buf *fields)
{
    struct loaded_chunk l = { .n = kap_snap_get_byte(in) };
    if (l.n == 0 || l.n > CHUNK) {
        in->bad = true;
        return 0;
    }
    load_times(&l, in);
    load_tags(&l, in);
    l.ncolumns = kap_snap_get_count(in);
    l.columns = KAP_ARRAY(struct loaded_column, l.ncolumns + 1);
    for (size_t i = 0; i < l.ncolumns && !in->bad; i++)
        load_column(&l, &l.columns[i], in);
    if (!in->bad)
        push_loaded(r, &l, keep, fields);
    for (uint32_t i = 0; i < l.n; i++)
        kap_tags_unref(l.tags[i]);
    kap_free(l.columns);
    return l.n;
}

/* Reads the format of snapshot version 1, which stores point after point, and every field with its name. */
static void load_points(struct kap_ring *r, struct kap_snap *in, const struct kap_columns *keep,
                        struct kap_field_buf *fields)
{
    for (size_t left = kap_snap_get_count(in); left && !in->bad; left--) {
        struct kap_point p = { .time_ns = kap_snap_get_i64(in), .tags = kap_snap_get_tags(in) };
        fields->n = 0;
        for (size_t f = kap_snap_get_count(in); f && !in->bad; f--) {
            const struct kap_sym *key = kap_snap_get_sym(in);
            const struct kap_value v = kap_snap_get_value(in);
            if (key)
                kap_field_buf_set(fields, key, v);
            else
                in->bad = true;
        }
        p.fields = fields->v;
        p.nfields = fields->n;
        if (!in->bad)
            kap_ring_push(r, &p, keep);
        kap_tags_unref(p.tags);
    }
}

void kap_ring_load(struct kap_ring *r, struct kap_snap *in, const struct kap_columns *keep)
{
    struct kap_field_buf fields = { 0 };
    if (in->version == 1)
        load_points(r, in, keep, &fields);
    else
        for (uint64_t left = kap_snap_get_u64(in); left && !in->bad;) {
            const size_t n = load_chunk(r, in, keep, &fields);
            in->bad |= n > left;
            left -= n > left ? left : n;
        }
    kap_field_buf_done(&fields);
}

bool kap_ring_load_packed(struct kap_ring *r, struct kap_snap *in, const struct kap_columns *keep)
{
    kap_ring_load(r, in, &(struct kap_columns){ .all = true, .tags = keep->tags, .fold = keep->fold });
    const struct kap_sym *selected = kap_snap_get_sym(in);
    const uint8_t rank = kap_snap_get_byte(in);
    const struct kap_str others = kap_snap_get_bytes(in);
    if (!in->bad && selected && rank <= KAP_RANK_LATEST)
        r->others = kap_other_fields_load(others, r->n, (enum kap_rank)rank);
    in->bad |= !r->others;
    r->bytes += r->others ? r->others->bytes : 0;
    return selected == keep->selected && rank == keep->rank;
}
