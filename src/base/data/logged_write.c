/* Encodes batches of points for the input log, which keeps received points on the local disk. base/data/logged.h
 * declares the functions and describes the format. kap_logged_write() turns a batch into a block of new names and a
 * block of points. The latter begins with spans, each of which has the number and time range of one family's points.
 *
 * The writer assigns a dictionary number to each family (a measurement in a database and retention policy), series and
 * shape (a list of field names and types), and emits its name when it first occurs. Each point begins with a head, a
 * varint that identifies its series and says whether a new shape or time follows. Points are written in runs, which are
 * consecutive points with the same family and shape. A tight loop handles the most common plain points.
 *
 * Points with strings or several fields are written relative to a baseline, which is the first point of their series
 * and shape. The previous point would give slightly smaller differences, but readers could then skip no block. */
#include "base/data/logged.h"

#include "base/memory/mem.h"
#include "base/memory/prefetch.h"
#include "base/data/binary.h"
#include "base/data/cell.h"
#include "base/data/logged_change.h"
#include "base/encoding/snappy.h"

/* A hash table that assigns consecutive numbers to the names of one kind. These are identified by a 64-bit hash.
 * Their addresses would not work, because series are evicted from the cache and shapes are freed with their batch. */
struct numbering {
    /* The hash of each item, indexed by its number. */
    uint64_t *hashes;
    size_t n;
    /* A slot has 1 + the number of an item, or 0 if it is free. */
    uint32_t *slots;
    /* There are 2^bits slots. */
    unsigned bits;
};

/* Where the span (the summary within a block) of a family is. */
struct family_span {
    uint64_t block; /* Number of the latest block that has points of the family. */
    size_t span;    /* Index of its span in that block. */
};

struct kap_logged_writer {
    struct numbering families, series, shapes, baselines;
    /* The encoded values of all baselines, and where each begins, indexed by its number. */
    struct kap_buf baseline_values;
    uint32_t *baseline_offsets;
    size_t baselines_cap, most_baseline_bytes;
    /* Indexed by the number of a family. */
    struct family_span *family_spans;
    /* The spans of the current block. */
    struct kap_logged_span *spans;
    size_t families_cap, nspans, spans_cap;
    /* Number of the current block, from 1. */
    uint64_t nblocks;
    /* The encoded output for the current batch. */
    struct kap_buf names, span_bytes, points;
    /* The previous plain point's series number + 1, and the previous relative point's baseline number + 1. */
    size_t next_series, next_baseline;
    /* The previous point's time. */
    int64_t time_ns;
    /* The mask of the previous relative point, and its shape, which is NULL if the block has no such point yet. */
    uint64_t mask;
    const struct kap_line_shape *mask_shape;
};

/* What is common to a run, that is, to consecutive points with the same family and shape. */
struct run {
    const struct kap_family *family;
    const struct kap_line_shape *shape;
    uint64_t family_hash, shape_hash;
    /* The numbers of the family and of the shape in the dictionary. */
    uint32_t family_number, shape_number;
    /* Index in the writer's `spans`. */
    size_t span;
    bool has_strings;
    /* All values are floats or integers, and are stored in cells. */
    bool only_numbers;
    /* With `only_numbers`, bit k is set if field k is a float. */
    uint64_t floats;
};

/* The most points for one call of put_usual_points(), the prefetch distance in items, the number of series from which
 * on they are prefetched, and the size of the cache of runs. */
enum { USUAL_AT_A_TIME = 256, PREFETCH_AHEAD = 16, PREFETCH_MIN_SERIES = 8192, CACHED_RUNS = 32 };

enum {
    /* Fewer numbers than this save too little to be worth the memory of a baseline. */
    BASELINE_MIN_FIELDS = 4,
    /* A baseline has the empty string in place of one that is longer than this. */
    BASELINE_STRING_BYTES = 256,
    /* The memory for the hash, the slots and the offset of a baseline. */
    BASELINE_INDEX_BYTES = 20,
};

/* A cache of the recent runs of a block. Agents alternate between their measurements, so most runs are like an earlier
 * one. */
struct run_cache {
    struct run v[CACHED_RUNS];
    size_t n;
};

/* --- The dictionary --- */

static uint64_t mix(uint64_t hash, uint64_t v)
{
    hash = (hash ^ v) * UINT64_C(0x9e3779b97f4a7c15);
    return hash ^ hash >> 32;
}

/* Returns the index of the slot at which the search for a hash begins. */
static size_t first_slot_index(const struct numbering *t, uint64_t hash)
{
    return (size_t)(hash * UINT64_C(0x9e3779b97f4a7c15) >> (64 - t->bits));
}

/* Prefetches the slot for a hash, because the slots of a million series do not fit into the processor's caches. */
static void prefetch_slot(const struct numbering *t, uint64_t hash)
{
    if (t->slots)
        kap_prefetch(&t->slots[first_slot_index(t, hash)]);
}

/* Returns the slot that has this hash, or else the free slot for it. `is_new` promises that no slot has it, which saves
 * the comparisons. */
static uint32_t *find_slot(const struct numbering *t, uint64_t hash, bool is_new)
{
    const size_t mask = ((size_t)1 << t->bits) - 1;
    size_t i = first_slot_index(t, hash);
    while (t->slots[i] && (is_new || t->hashes[t->slots[i] - 1] != hash))
        i = (i + 1) & mask;
    return &t->slots[i];
}

static void numbering_grow(struct numbering *t)
{
    t->bits = t->bits ? t->bits + 1 : 6;
    t->hashes = kap_realloc(t->hashes, ((size_t)1 << (t->bits - 1)) * sizeof *t->hashes);
    kap_free(t->slots);
    t->slots = KAP_ARRAY(uint32_t, (size_t)1 << t->bits);
    for (size_t i = 0; i < t->n; i++) {
        if (i + PREFETCH_AHEAD < t->n)
            prefetch_slot(t, t->hashes[i + PREFETCH_AHEAD]);
        *find_slot(t, t->hashes[i], true) = (uint32_t)i + 1;
    }
}

/* Returns the number of the item with this hash, and assigns the next number if the item is new. */
static uint32_t assign_number(struct numbering *t, uint64_t hash, bool *ret_is_new)
{
    if (2 * t->n >= (size_t)1 << t->bits || !t->slots)
        numbering_grow(t);
    uint32_t *slot = find_slot(t, hash, false);
    *ret_is_new = *slot == 0;
    if (*ret_is_new) {
        t->hashes[t->n] = hash;
        *slot = (uint32_t)++t->n;
    }
    return *slot - 1;
}

static void numbering_done(struct numbering *t)
{
    kap_free(t->hashes);
    kap_free(t->slots);
}

/* Sets the family's number and hash in `run`. A new family is added to the block of names. */
static void register_family(struct kap_logged_writer *w, const struct kap_family *f, struct run *run)
{
    bool is_new;
    run->family_hash = mix(mix(mix(0, f->source->db->hash), f->source->rp->hash), f->name->hash);
    run->family_number = assign_number(&w->families, run->family_hash, &is_new);
    if (!is_new)
        return;
    KAP_GROW(w->family_spans, w->families_cap, w->families.n);
    w->family_spans[run->family_number] = (struct family_span){ 0 };
    kap_buf_addc(&w->names, 'f');
    kap_add_str(&w->names, kap_sym_str(f->source->db));
    kap_add_str(&w->names, kap_sym_str(f->source->rp));
    kap_add_str(&w->names, kap_sym_str(f->name));
}

/* Sets the shape's number and properties in `run`. A new shape is added to the block of names. */
static void register_shape(struct kap_logged_writer *w, const struct kap_line_shape *shape, struct run *run)
{
    bool is_new;
    uint64_t hash = run->family_hash;
    uint64_t floats = 0;
    unsigned types = 0; /* A bit for each type that occurs. */
    for (uint32_t k = 0; k < shape->n; k++) {
        const enum kap_type type = shape->fields[k].v.type;
        hash = mix(hash, shape->fields[k].key->hash + type);
        types |= 1u << type;
        floats |= (uint64_t)(type == KAP_FLOAT) << k % 64;
    }
    run->has_strings = types & 1u << KAP_STRING;
    run->only_numbers = !shape->has_values && !(types & ~(1u << KAP_FLOAT | 1u << KAP_INT));
    run->floats = floats;
    run->shape_hash = hash;
    run->shape_number = assign_number(&w->shapes, hash, &is_new);
    if (!is_new)
        return;
    kap_buf_addc(&w->names, 't');
    kap_add_u64(&w->names, run->family_number);
    kap_add_u64(&w->names, shape->n);
    for (uint32_t k = 0; k < shape->n; k++) {
        kap_add_str(&w->names, kap_sym_str(shape->fields[k].key));
        kap_buf_addc(&w->names, (char)shape->fields[k].v.type);
    }
}

/* Returns the number of a series, and adds the series to the block of names if it is new. */
static __attribute__((noinline)) size_t register_series(struct kap_logged_writer *w, const struct kap_series *s,
                                                        const struct run *run)
{
    bool is_new;
    const size_t number = assign_number(&w->series, run->family_hash + kap_series_tags(s)->hash, &is_new);
    if (is_new) {
        kap_buf_addc(&w->names, 's');
        kap_add_u64(&w->names, run->family_number);
        kap_add_u64(&w->names, s->nkey);
        kap_series_write_key(s, &w->names);
    }
    return number;
}

/* --- Points --- */

static inline char *put_cell(char *to, enum kap_type type, union kap_cell c)
{
    switch (type) {
    case KAP_FLOAT: return kap_logged_put_float(to, (uint64_t)c.i);
    case KAP_STRING: return kap_put_str(to, *c.s);
    case KAP_BOOL: *to = (char)(c.i != 0); return to + 1;
    default: return kap_put_i64(to, c.i);
    }
}

static inline char *put_values(char *to, const struct kap_line_batch *b, const struct kap_line_point *p)
{
    const struct kap_field *fields = p->shape->fields;
    const union kap_cell *cells = p->shape->has_values || !b->cells ? NULL : b->cells + p->first_cell;
    for (uint32_t k = 0, n = p->shape->n; k < n; k++)
        to = put_cell(to, fields[k].v.type, cells ? cells[k] : kap_line_cell(b, p, k));
    return to;
}

/* Returns the index of the family's span in the current block, and adds the span if necessary. */
static size_t get_span_index(struct kap_logged_writer *w, uint32_t family)
{
    struct family_span *f = &w->family_spans[family];
    if (f->block != w->nblocks) {
        KAP_GROW(w->spans, w->spans_cap, w->nspans + 1);
        *f = (struct family_span){ w->nblocks, w->nspans++ };
        w->spans[f->span] = (struct kap_logged_span){ family, 0, INT64_MAX, INT64_MIN };
    }
    return f->span;
}

static inline bool is_in_run(const struct kap_line_point *p, const struct run *run)
{
    return p->shape == run->shape && p->series->family == run->family;
}

static __attribute__((noinline)) void init_run(struct kap_logged_writer *w, const struct kap_line_point *p,
                                               struct run *ret)
{
    *ret = (struct run){ .family = p->series->family, .shape = p->shape };
    register_family(w, ret->family, ret);
    register_shape(w, p->shape, ret);
    ret->span = get_span_index(w, ret->family_number);
}

/* Returns the run that begins with point `p`, from the cache if possible. A full cache is emptied. */
static const struct run *get_run(struct kap_logged_writer *w, struct run_cache *cache, const struct kap_line_point *p)
{
    for (const struct run *run = cache->v; run < cache->v + cache->n; run++)
        if (is_in_run(p, run))
            return run;
    cache->n %= CACHED_RUNS;
    init_run(w, p, &cache->v[cache->n]);
    return &cache->v[cache->n++];
}

/* Prefetches a series and the hash of its tags. These probably lie as far before it as those of `similar` do. */
static inline void prefetch_series(const struct kap_series *s, const struct kap_series *similar)
{
    kap_prefetch(s);
    kap_prefetch((const void *)((uintptr_t)s - (uintptr_t)similar + (uintptr_t)&similar->tags->hash));
}

/* Writes the usual points from the i-th on, and returns their number. A usual point has the same time and shape as the
 * previous point, and the next series number, so its head is 0. The run must have only numbers. */
static __attribute__((noinline)) size_t put_usual_points(struct kap_logged_writer *w, const struct kap_line_batch *b,
                                                         size_t i, const struct run *run)
{
    const struct kap_line_point *const first = b->points + i, *p = first; /* Local copies can stay in registers. */
    const struct kap_line_shape *shape = run->shape;
    const struct kap_family *family = run->family;
    const size_t most = KAP_MIN(KAP_MIN(b->n - i, w->series.n - w->next_series), (size_t)USUAL_AT_A_TIME);
    const uint64_t *hashes = w->series.hashes + w->next_series, family_hash = run->family_hash, floats = run->floats;
    const union kap_cell *cells = b->cells;
    const int64_t time_ns = w->time_ns;
    const uint32_t nfields = shape->n;
    const struct kap_line_point *const last_to_fetch = w->series.n < PREFETCH_MIN_SERIES
                                                           ? b->points
                                                           : b->points + b->n - KAP_MIN(b->n, (size_t)PREFETCH_AHEAD);
    char *to = kap_buf_reserve(&w->points, most * (1 + (size_t)nfields * KAP_U64_BYTES));
    for (; p < first + most && p->shape == shape && p->time_ns == time_ns && p->series->family == family &&
           *hashes == family_hash + kap_series_tags(p->series)->hash;
         p++, hashes++) {
        const union kap_cell *values = cells + p->first_cell, *const end = values + nfields;
        if (p < last_to_fetch)
            prefetch_series(p[PREFETCH_AHEAD].series, p->series);
        *to++ = 0;
        for (uint64_t left = floats; values < end; values++, left >>= 1)
            to = left & 1 ? kap_logged_put_float(to, (uint64_t)values->i) : kap_put_i64(to, values->i);
    }
    w->points.n = (size_t)(to - w->points.p);
    w->next_series += (size_t)(p - first);
    return (size_t)(p - first);
}

/* Returns the head, without flags, for the number of a series or baseline, and sets `*next` to the number after it. */
static inline uint64_t make_head(size_t number, size_t *next)
{
    const uint64_t distance = kap_zigzag((uint64_t)number - *next);
    *next = number + 1;
    return distance << KAP_LOGGED_DISTANCE_SHIFT;
}

/* Returns the head of the i-th point without its flags, and advances `next_series`. */
static inline uint64_t make_series_head(struct kap_logged_writer *w, const struct kap_line_batch *b, size_t i,
                                        const struct run *run)
{
    const struct kap_line_point *p = &b->points[i];
    const uint64_t hash = run->family_hash + kap_series_tags(p->series)->hash;
    if (w->next_series < w->series.n && w->series.hashes[w->next_series] == hash) {
        w->next_series++;
        return 0;
    }
    if (i + PREFETCH_AHEAD < b->n)
        prefetch_slot(&w->series, run->family_hash + kap_series_tags(p[PREFETCH_AHEAD].series)->hash);
    return make_head(register_series(w, p->series, run), &w->next_series);
}

/* Writes the head, shape and time of a point, and extends the time range of its span. Returns where its values belong,
 * for which it reserves space. */
static inline char *begin_point(struct kap_logged_writer *w, const struct kap_line_batch *b,
                                const struct kap_line_point *p, const struct run *run, uint64_t head)
{
    const size_t max_bytes = ((size_t)p->shape->n + 3) * (KAP_U64_BYTES + 1) +
                             (run->has_strings ? kap_line_string_bytes(b, p) : 0);
    const uint64_t delta_ns = (uint64_t)p->time_ns - (uint64_t)w->time_ns;
    struct kap_logged_span *span = &w->spans[run->span];
    span->oldest_ns = KAP_MIN(span->oldest_ns, p->time_ns);
    span->newest_ns = KAP_MAX(span->newest_ns, p->time_ns);
    w->time_ns = p->time_ns;
    char *to = kap_put_u64(kap_buf_reserve(&w->points, max_bytes), head | (delta_ns ? KAP_LOGGED_TIME : 0));
    if (head & KAP_LOGGED_SHAPE)
        to = kap_put_u64(to, run->shape_number);
    if (delta_ns)
        to = kap_put_i64(to, (int64_t)delta_ns);
    return to;
}

static inline void put_plain_point(struct kap_logged_writer *w, const struct kap_line_batch *b, size_t i,
                                   const struct run *run, unsigned flags)
{
    char *to = begin_point(w, b, &b->points[i], run, make_series_head(w, b, i, run) | flags);
    w->points.n = (size_t)(put_values(to, b, &b->points[i]) - w->points.p);
}

/* Writes the points from the i-th on that belong to the run. Returns the index after them. */
static size_t put_plain_run(struct kap_logged_writer *w, const struct kap_line_batch *b, size_t i,
                            const struct run *run)
{
    const size_t first = i;
    do {
        const struct kap_line_point *p = &b->points[i];
        put_plain_point(w, b, i, run, i == first ? KAP_LOGGED_SHAPE : 0);
        if (++i < b->n && p[1].shape == p->shape && p[1].time_ns == p->time_ns && run->only_numbers)
            i += put_usual_points(w, b, i, run);
    } while (i < b->n && is_in_run(&b->points[i], run));
    return i;
}

/* --- Relative points --- */

/* Stores the point's values as the newest baseline, and adds that to the block of names. */
static void add_baseline(struct kap_logged_writer *w, const struct kap_line_batch *b, const struct kap_line_point *p,
                         const struct run *run)
{
    struct kap_buf *all = &w->baseline_values;
    char *const values = kap_buf_reserve(all, (size_t)p->shape->n * (KAP_U64_BYTES + BASELINE_STRING_BYTES));
    char *to = values;
    for (uint32_t k = 0; k < p->shape->n; k++) {
        const enum kap_type type = p->shape->fields[k].v.type;
        const union kap_cell c = kap_line_cell(b, p, k);
        to = type == KAP_STRING && c.s->n > BASELINE_STRING_BYTES ? kap_put_u64(to, 0) : put_cell(to, type, c);
    }
    KAP_GROW(w->baseline_offsets, w->baselines_cap, w->baselines.n);
    w->baseline_offsets[w->baselines.n - 1] = (uint32_t)all->n;
    all->n = (size_t)(to - all->p);
    const size_t series = register_series(w, p->series, run);
    kap_buf_addc(&w->names, 'b');
    kap_add_u64(&w->names, series);
    kap_add_u64(&w->names, run->shape_number);
    kap_add_str(&w->names, kap_strn(values, (size_t)(to - values)));
}

/* Returns the number of the point's baseline, which is added if it is new. Returns SIZE_MAX if there is no memory left
 * for that. */
static size_t register_baseline(struct kap_logged_writer *w, const struct kap_line_batch *b,
                                const struct kap_line_point *p, const struct run *run)
{
    struct numbering *all = &w->baselines;
    const uint64_t hash = run->shape_hash + kap_series_tags(p->series)->hash;
    if (w->next_baseline < all->n && all->hashes[w->next_baseline] == hash)
        return w->next_baseline;
    const bool is_full = w->baseline_values.n + all->n * BASELINE_INDEX_BYTES >= w->most_baseline_bytes;
    if (is_full && (all->n == 0 || *find_slot(all, hash, false) == 0))
        return SIZE_MAX;
    bool is_new;
    const size_t number = assign_number(all, hash, &is_new);
    if (is_new)
        add_baseline(w, b, p, run);
    return number;
}

/* Reads a varint of a baseline. The writer has encoded that itself, so it needs no checks. */
static inline uint64_t read_own_varint(const char **from)
{
    uint64_t u = 0;
    for (unsigned shift = 0;; shift += 7) {
        const uint8_t byte = (uint8_t)(*(*from)++);
        u |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            return u;
    }
}

/* Reads the next value of the baseline, and writes the change if `c` differs from it. Floats are compared by their
 * bits, which tells 0 from -0. */
static inline char *put_change(char *to, enum kap_type type, union kap_cell c, const char **baseline)
{
    if (type == KAP_FLOAT) {
        struct kap_reader in = { .in = kap_strn(*baseline, 1 + sizeof c.f) };
        const uint64_t bits = kap_logged_get_float(&in);
        *baseline = in.in.p;
        return bits == (uint64_t)c.i ? to : kap_logged_put_changed_float(to, (uint64_t)c.i);
    }
    const uint64_t number = read_own_varint(baseline);
    if (type == KAP_BOOL)
        return number == (c.i != 0) ? to : put_cell(to, KAP_BOOL, c);
    if (type == KAP_STRING) {
        const struct kap_str text = kap_strn(*baseline, number);
        *baseline += text.n;
        return kap_str_eq(text, *c.s) ? to : kap_put_str(to, *c.s);
    }
    const uint64_t base = kap_unzigzag(number), difference = (uint64_t)c.i - base;
    return difference ? kap_logged_put_difference(to, base, (int64_t)difference) : to;
}

/* Inlining all calls keeps the positions in the baseline and the output in registers. */
static __attribute__((flatten)) void put_relative_point(struct kap_logged_writer *w, const struct kap_line_batch *b,
                                                        const struct kap_line_point *p, const struct run *run,
                                                        size_t number)
{
    const uint32_t n = p->shape->n, mask_bytes = (n + 7) / 8;
    const char *baseline = w->baseline_values.p + w->baseline_offsets[number];
    /* The next points usually have the next baselines, which were last read a whole interval of their host ago. */
    kap_prefetch((const void *)((uintptr_t)baseline + 192));
    kap_prefetch((const void *)((uintptr_t)baseline + 256));
    kap_prefetch((const void *)((uintptr_t)(w->baselines.hashes + number) + 64));
    const size_t head_offset = w->points.n;
    char *const mask_at = begin_point(w, b, p, run, make_head(number, &w->next_baseline) | KAP_LOGGED_RELATIVE);
    /* The points of a run usually change in the same fields, so no space is left for their masks. */
    const bool expects_same_mask = p->shape == w->mask_shape;
    char *to = mask_at + (expects_same_mask ? 0 : mask_bytes);
    const struct kap_field *fields = p->shape->fields; /* Local copies are not read again after each stored byte. */
    const union kap_cell *cells = p->shape->has_values ? NULL : b->cells + p->first_cell;
    uint64_t mask = 0;
    for (uint32_t k = 0; k < n; k++) {
        char *const end = put_change(to, fields[k].v.type, cells ? cells[k] : kap_line_cell(b, p, k), &baseline);
        mask |= (uint64_t)(end != to) << k;
        to = end;
    }
    if (expects_same_mask && mask == w->mask) {
        w->points.p[head_offset] |= KAP_LOGGED_SAME_MASK;
    } else {
        if (expects_same_mask) {
            memmove(mask_at + mask_bytes, mask_at, (size_t)(to - mask_at));
            to += mask_bytes;
        }
        for (uint32_t k = 0; k < mask_bytes; k++)
            mask_at[k] = (char)(mask >> 8 * k);
        w->mask = mask;
        w->mask_shape = p->shape;
    }
    w->points.n = (size_t)(to - w->points.p);
}

/* Works like put_plain_run(), but uses baselines where it can. */
static size_t put_relative_run(struct kap_logged_writer *w, const struct kap_line_batch *b, size_t i,
                               const struct run *run)
{
    for (; i < b->n && is_in_run(&b->points[i], run); i++) {
        const size_t number = register_baseline(w, b, &b->points[i], run);
        if (number == SIZE_MAX)
            put_plain_point(w, b, i, run, KAP_LOGGED_SHAPE);
        else
            put_relative_point(w, b, &b->points[i], run, number);
    }
    return i;
}

/* --- Blocks --- */

/* Writes the run that begins with the i-th point in the form that suits its shape. Returns the index after it. */
static size_t put_run(struct kap_logged_writer *w, const struct kap_line_batch *b, size_t i, const struct run *run)
{
    const uint32_t n = run->shape->n;
    const bool is_relative = (run->has_strings || n >= BASELINE_MIN_FIELDS) && n <= KAP_LOGGED_BASELINE_FIELDS;
    const size_t end = is_relative ? put_relative_run(w, b, i, run) : put_plain_run(w, b, i, run);
    w->spans[run->span].points += end - i;
    return end;
}

static void put_span_times(struct kap_buf *out, const struct kap_logged_span *s, int64_t base_ns)
{
    kap_add_i64(out, (int64_t)((uint64_t)s->oldest_ns - (uint64_t)base_ns));
    kap_add_u64(out, (uint64_t)s->newest_ns - (uint64_t)s->oldest_ns);
}

void kap_logged_put_span(struct kap_buf *out, const struct kap_logged_span *s)
{
    kap_add_u64(out, s->family);
    kap_add_u64(out, s->points);
    put_span_times(out, s, 0);
}

/* Writes a span of a block. `base_ns` is the oldest time of the previous one. */
static void put_block_span(struct kap_buf *out, const struct kap_logged_span *s, int64_t base_ns)
{
    const bool has_times = s->oldest_ns != base_ns || s->newest_ns != base_ns;
    kap_add_u64(out, (uint64_t)s->family << 1 | has_times);
    kap_add_u64(out, s->points);
    if (has_times)
        put_span_times(out, s, base_ns);
}

struct kap_logged_blocks kap_logged_write(struct kap_logged_writer *w, const struct kap_line_batch *b)
{
    kap_buf_reset(&w->names);
    kap_buf_reset(&w->span_bytes);
    kap_buf_reset(&w->points);
    w->nblocks++;
    w->nspans = w->next_series = w->next_baseline = 0;
    w->time_ns = 0;
    w->mask_shape = NULL;
    struct run_cache cache; /* The array is not zeroed, as a block may have only one point. */
    cache.n = 0;
    for (size_t i = 0; i < b->n;)
        i = put_run(w, b, i, get_run(w, &cache, &b->points[i]));
    kap_buf_addn(&w->span_bytes, "\0\0", 2);
    kap_add_u64(&w->span_bytes, w->nspans);
    for (size_t i = 0; i < w->nspans; i++)
        put_block_span(&w->span_bytes, &w->spans[i], i ? w->spans[i - 1].oldest_ns : 0);
    return (struct kap_logged_blocks){ kap_buf_str(&w->names), kap_buf_str(&w->span_bytes), kap_buf_str(&w->points) };
}

struct kap_str kap_logged_compress_names(struct kap_str names, struct kap_buf *scratch)
{
    enum { MIN_COMPRESSED_BYTES = 256 };
    if (names.n < MIN_COMPRESSED_BYTES)
        return names;
    kap_buf_reset(scratch);
    kap_buf_addc(scratch, 'z');
    kap_snappy_compress(names, scratch);
    return scratch->n < names.n ? kap_buf_str(scratch) : names;
}

/* --- Creation and destruction --- */

struct kap_logged_writer *kap_logged_writer_new(uint32_t baseline_bytes)
{
    struct kap_logged_writer *w = KAP_NEW(struct kap_logged_writer);
    w->most_baseline_bytes = baseline_bytes;
    return w;
}

void kap_logged_writer_free(struct kap_logged_writer *w)
{
    if (!w)
        return;
    numbering_done(&w->families);
    numbering_done(&w->series);
    numbering_done(&w->shapes);
    numbering_done(&w->baselines);
    kap_buf_done(&w->baseline_values);
    kap_free(w->baseline_offsets);
    kap_free(w->family_spans);
    kap_free(w->spans);
    kap_buf_done(&w->names);
    kap_buf_done(&w->span_bytes);
    kap_buf_done(&w->points);
    kap_free(w);
}
