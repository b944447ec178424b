/* Encodes and decodes packed points, the compact binary form in which parsed writes are forwarded and buffered.
 * base/data/packed.h describes the format. Each point begins with a head, a varint that identifies its series and says
 * whether a new shape (a list of field names and types) or a new time follows. In a batch, each field value is in a
 * cell of eight bytes.
 *
 * Both directions have a general function for any point, and a tight loop for usual points. A usual point has the same
 * time and shape as the previous one and the next series index, so its head is the single byte NEXT_SERIES. */
#include "base/data/packed.h"

#include "base/memory/prefetch.h"
#include "base/memory/mem.h"
#include "base/data/binary.h"
#include "base/data/cell.h"
#include "base/data/line_private.h"

/* The flags in the head of a point, the shift of its series number, and the head of a usual point. */
enum { HAS_TIME = 1, HAS_SHAPE = 2, SERIES_SHIFT = 2, NEXT_SERIES = 1 << SERIES_SHIFT };

/* The most points in one pass of a tight loop, and the prefetch distance in points. */
enum { USUAL_AT_A_TIME = 256, PREFETCH_POINTS = 64 };

/* These two functions convert between the index of a known series and its number in the head of a point. `next` is the
 * previous point's series index + 1. */
static uint64_t encode_series_index(size_t index, size_t next)
{
    return 1 + (index >= next ? 2 * (index - next) : 2 * (next - index) - 1);
}

static uint64_t decode_series_index(uint64_t number, size_t next)
{
    return number % 2 ? next + (number - 1) / 2 : next - number / 2;
}

/* --- Writing --- */

/* The series or shapes that have been written, with a hash table that finds the index of each by its address. */
struct item_table {
    /* The items in order of appearance. */
    const void **v;
    size_t n;
    /* A slot has 1 + an index of `v`, or 0 if it is free. */
    uint32_t *slots;
    /* There are 2^bits slots. */
    unsigned bits;
};

/* Returns the slot that has the item, or else the free slot for it. */
static uint32_t *find_slot(const struct item_table *w, const void *item)
{
    const size_t mask = ((size_t)1 << w->bits) - 1;
    size_t i = (size_t)((uint64_t)(uintptr_t)item * UINT64_C(0x9e3779b97f4a7c15) >> (64 - w->bits));
    while (w->slots[i] && w->v[w->slots[i] - 1] != item)
        i = (i + 1) & mask;
    return &w->slots[i];
}

static void item_table_grow(struct item_table *w)
{
    w->bits = w->bits ? w->bits + 2 : 6;
    w->v = kap_realloc((void *)w->v, ((size_t)1 << (w->bits - 1)) * sizeof *w->v);
    kap_free(w->slots);
    w->slots = KAP_ARRAY(uint32_t, (size_t)1 << w->bits);
    for (size_t i = 0; i < w->n; i++)
        *find_slot(w, w->v[i]) = (uint32_t)i + 1;
}

/* Returns the index of the item. An unknown item is added, which sets *ret_is_new. */
static size_t item_table_intern(struct item_table *w, const void *item, bool *ret_is_new)
{
    if (2 * w->n >= (size_t)1 << w->bits || !w->slots)
        item_table_grow(w);
    uint32_t *slot = find_slot(w, item);
    *ret_is_new = *slot == 0;
    if (*ret_is_new) {
        w->v[w->n] = item;
        *slot = (uint32_t)++w->n;
    }
    return *slot - 1;
}

static void item_table_done(struct item_table *w)
{
    kap_free((void *)w->v);
    kap_free(w->slots);
}

struct writer {
    struct item_table series, shapes;
    /* Number of shapes that earlier batches have put into the same body. */
    size_t earlier_shapes;
    /* The previous point's series index + 1. */
    size_t next_series;
    /* Shape and time of the previous point. */
    const struct kap_line_shape *shape;
    int64_t time_ns;
    /* Upper bound of the encoded size of `shape` and one point's values, without the text of strings. */
    size_t shape_bytes;
    bool has_strings;
};

/* Makes `shape` the current shape, and computes how much space its points need. */
static void use_shape(struct writer *w, const struct kap_line_shape *shape)
{
    w->shape = shape;
    w->shape_bytes = (size_t)2 * KAP_U64_BYTES;
    w->has_strings = false;
    for (uint32_t k = 0; k < shape->n; k++) {
        w->shape_bytes += shape->fields[k].key->n + (size_t)2 * KAP_U64_BYTES + 1;
        w->has_strings |= shape->fields[k].v.type == KAP_STRING;
    }
}

/* Writes the head of a point, followed by the series key if the series is new. */
static char *put_head(struct writer *w, char *to, const struct kap_series *s, unsigned flags)
{
    bool is_new = false;
    const bool is_next = w->next_series < w->series.n && w->series.v[w->next_series] == s;
    const size_t index = is_next ? w->next_series : item_table_intern(&w->series, s, &is_new);
    to = kap_put_u64(to, (is_new ? 0 : encode_series_index(index, w->next_series)) << SERIES_SHIFT | flags);
    w->next_series = index + 1;
    if (!is_new)
        return to;
    to = kap_put_bytes(kap_put_u64(to, s->nkey), s->head, s->nhead);
    if (s->nhead == s->nkey)
        return to;
    const struct kap_str tail = kap_series_get_key_tail(s);
    return kap_put_bytes(to, tail.p, tail.n);
}

/* Writes a reference to a known shape, or the definition of a new one. */
static char *put_shape(struct writer *w, char *to, const struct kap_line_shape *shape)
{
    bool is_new;
    const size_t index = item_table_intern(&w->shapes, shape, &is_new);
    to = kap_put_u64(to, is_new ? 0 : 1 + w->earlier_shapes + index);
    if (!is_new)
        return to;
    to = kap_put_u64(to, shape->n);
    for (uint32_t k = 0; k < shape->n; k++) {
        to = kap_put_str(to, kap_sym_str(shape->fields[k].key));
        *to++ = (char)shape->fields[k].v.type;
    }
    return to;
}

static inline char *put_cell(char *to, enum kap_type type, union kap_cell c)
{
    switch (type) {
    case KAP_FLOAT: memcpy(to, &c.f, sizeof c.f); return to + sizeof c.f;
    case KAP_STRING: return kap_put_str(to, *c.s);
    case KAP_BOOL: *to = (char)(c.i != 0); return to + 1;
    default: return kap_put_i64(to, c.i);
    }
}

static char *put_values(char *to, const struct kap_line_batch *b, const struct kap_line_point *p)
{
    const struct kap_field *fields = p->shape->fields;
    const union kap_cell *cells = p->shape->has_values || !b->cells ? NULL : b->cells + p->first_cell;
    for (uint32_t k = 0, n = p->shape->n; k < n; k++)
        to = put_cell(to, fields[k].v.type, cells ? cells[k] : kap_line_cell(b, p, k));
    return to;
}

/* Writes the usual points from the i-th on, unless they have strings. Returns their number. */
static size_t put_usual_points(struct writer *w, const struct kap_line_batch *b, size_t i, struct kap_buf *out)
{
    const struct kap_line_shape *shape = w->shape;
    const size_t most = KAP_MIN(KAP_MIN(b->n - i, w->series.n - w->next_series), (size_t)USUAL_AT_A_TIME);
    if (most == 0 || w->has_strings || shape->has_values || b->points[i].shape != shape)
        return 0;
    const uint32_t nfields = shape->n;
    char *to = kap_buf_reserve(out, most * (1 + (size_t)nfields * KAP_U64_BYTES));
    if (!to)
        return 0;
    const struct kap_line_point *p = b->points + i; /* Local copies can stay in registers. */
    const void *const *series = w->series.v + w->next_series;
    const union kap_cell *cells = b->cells;
    const int64_t time_ns = w->time_ns;
    size_t n = 0;
    for (; n < most && p[n].series == series[n] && p[n].shape == shape && p[n].time_ns == time_ns; n++) {
        const union kap_cell *values = cells + p[n].first_cell;
        *to++ = NEXT_SERIES;
        for (uint32_t k = 0; k < nfields; k++)
            to = put_cell(to, shape->fields[k].v.type, values[k]);
    }
    *to = '\0';
    out->n = (size_t)(to - out->p);
    w->next_series += n;
    return n;
}

void kap_packed_append(struct kap_packed_body *body, const struct kap_line_batch *b, struct kap_buf *out)
{
    struct writer w = { .earlier_shapes = body->nshapes, .time_ns = body->time_ns };
    for (size_t i = 0; i < b->n; i++) {
        const struct kap_line_point *p = &b->points[i];
        const unsigned flags = (p->shape != w.shape ? HAS_SHAPE : 0) | (p->time_ns != w.time_ns ? HAS_TIME : 0);
        if (flags & HAS_SHAPE)
            use_shape(&w, p->shape);
        char *to = kap_buf_reserve(out, (size_t)3 * KAP_U64_BYTES + p->series->nkey + w.shape_bytes +
                                            (w.has_strings ? kap_line_string_bytes(b, p) : 0));
        if (!to)
            break;
        to = put_head(&w, to, p->series, flags);
        if (flags & HAS_SHAPE)
            to = put_shape(&w, to, p->shape);
        if (flags & HAS_TIME)
            to = kap_put_i64(to, (int64_t)((uint64_t)p->time_ns - (uint64_t)w.time_ns));
        w.time_ns = p->time_ns;
        to = put_values(to, b, p);
        *to = '\0';
        out->n = (size_t)(to - out->p);
        i += put_usual_points(&w, b, i + 1, out);
    }
    *body = (struct kap_packed_body){ w.earlier_shapes + w.shapes.n, w.time_ns };
    item_table_done(&w.series);
    item_table_done(&w.shapes);
}

void kap_packed_write(const struct kap_line_batch *b, struct kap_buf *out)
{
    kap_packed_append(&(struct kap_packed_body){ 0 }, b, out);
}

/* --- Reading --- */

/* A shape that the body has defined. */
struct decoded_shape {
    struct kap_line_shape *shape;
    /* Bit k is set if field k is a float, for the first 64 fields. */
    uint64_t floats;
    /* Whether a point has used the shape yet, and whether all its fields are floats or integers. */
    bool is_used, only_numbers;
    /* The number of fields whose names exceed the limit on names. Their keys are NULL. */
    size_t nunnamed;
};

struct reader {
    struct kap_line_parser *lp;
    struct kap_reader in;
    /* The body's series by index. An entry is NULL if the cache has rejected the series. */
    struct kap_series **series;
    /* `next_series` is the previous point's series index + 1. */
    size_t nseries, series_cap, next_series;
    struct decoded_shape *shapes;
    /* `shape` is the index of the current shape. */
    size_t nshapes, shapes_cap, shape;
    int64_t time_ns;
};

/* Returns the cached series for a key, trying the parser's prediction first. If the cache rejects it, records the error
 * and returns NULL. */
static struct kap_series *find_series(struct kap_line_parser *lp, struct kap_str key)
{
    struct kap_series *s = lp->next;
    struct kap_error why;
    if (s && s->family->source == lp->source && s->nkey == key.n && kap_line_is_series_key(s, key.p)) {
        kap_line_advance_series(lp, s);
        return s;
    }
    if (kap_line_get_series(lp, key, &s, &why) == KAP_OK)
        return s;
    kap_line_reject(lp, key, &why);
    return NULL;
}

/* Resolves the series number from the head of a point, and reads the key of a new series. Returns NULL if the series
 * was rejected or the input is damaged. */
static struct kap_series *get_series(struct reader *r, uint64_t number)
{
    if (number == 0) {
        const struct kap_str key = kap_get_bytes(&r->in, "series");
        if (key.n == 0 || key.n > KAP_LINE_KEY_MAX) {
            kap_reader_fail(&r->in, "series");
            return NULL;
        }
        KAP_GROW(r->series, r->series_cap, r->nseries + 1);
        r->next_series = r->nseries + 1;
        return r->series[r->nseries++] = find_series(r->lp, key);
    }
    const uint64_t index = decode_series_index(number, r->next_series);
    if (index >= r->nseries) {
        kap_reader_fail(&r->in, "series");
        return NULL;
    }
    r->next_series = (size_t)index + 1;
    return r->series[index];
}

/* The field names of the shapes that this thread has read lately. Each write of an agent defines the same shapes again,
 * and looking up every name would take longer than reading the values. Interned names are never freed. */
enum { RECENT_SHAPES = 64, RECENT_NAMES = 640 };
static _Thread_local struct {
    struct recent_shape {
        /* The hash of the encoded fields, and their range in `names`. */
        uint64_t hash;
        uint32_t first, n;
    } shapes[RECENT_SHAPES];
    const struct kap_sym *names[RECENT_NAMES];
    uint32_t nshapes, nnames;
} recent;

/* Returns the hash of the `n` encoded fields with which the input begins. */
static uint64_t hash_fields(struct kap_str input, size_t n)
{
    struct kap_reader in = { .in = input };
    for (size_t k = 0; k < n; k++) {
        (void)kap_get_bytes(&in, "field");
        (void)kap_get_byte(&in, "type");
    }
    return kap_str_hash(kap_strn(input.p, input.n - in.in.n));
}

/* Returns NULL if no recent shape has these fields. */
static const struct kap_sym *const *find_recent_names(uint64_t hash, size_t n)
{
    for (const struct recent_shape *s = recent.shapes; s < recent.shapes + recent.nshapes; s++)
        if (s->hash == hash && s->n == n)
            return recent.names + s->first;
    return NULL;
}

/* Adds a shape to the recent ones, which are all forgotten if there is no space for it. */
static void remember_names(uint64_t hash, const struct kap_line_shape *shape)
{
    if (shape->n > RECENT_NAMES)
        return;
    if (recent.nshapes == RECENT_SHAPES || recent.nnames + shape->n > RECENT_NAMES)
        recent.nshapes = recent.nnames = 0;
    recent.shapes[recent.nshapes++] = (struct recent_shape){ hash, recent.nnames, shape->n };
    for (uint32_t k = 0; k < shape->n; k++)
        recent.names[recent.nnames++] = shape->fields[k].key;
}

static struct decoded_shape get_new_shape(struct reader *r)
{
    const size_t n = kap_get_count(&r->in, "fields");
    const uint64_t hash = hash_fields(r->in.in, n);
    const struct kap_sym *const *known = find_recent_names(hash, n);
    struct decoded_shape new = { .shape = kap_line_shape_new(r->lp->out, n), .only_numbers = n > 0 };
    for (size_t k = 0; k < n && !r->in.bad; k++) {
        const struct kap_str name = kap_get_bytes(&r->in, "field");
        const enum kap_type type = (enum kap_type)kap_get_byte(&r->in, "type");
        if (type != KAP_FLOAT && type != KAP_INT && type != KAP_BOOL && type != KAP_STRING)
            kap_reader_fail(&r->in, "type");
        new.only_numbers &= type == KAP_FLOAT || type == KAP_INT;
        new.floats |= type == KAP_FLOAT &&k < 64 ? UINT64_C(1) << k : 0;
        const struct kap_sym *key = r->in.bad ? NULL : known ? known[k] : kap_series_intern_name(r->lp->cache, name);
        new.shape->fields[k] = (struct kap_field){ key, { .type = type } };
        if (!key && !r->in.bad && ++new.nunnamed == n) {
            struct kap_error why;
            (void)kap_fail(&why, KAP_ELIMIT, "too many distinct names");
            kap_line_reject(r->lp, name, &why);
        }
    }
    if (new.nunnamed && r->lp->failures.name_loss == KAP_LOST_NOTHING)
        r->lp->failures.name_loss = KAP_LOST_FIELDS;
    if (!known && !r->in.bad && !new.nunnamed)
        remember_names(hash, new.shape);
    return new;
}

/* Reads a reference to a shape or the definition of one, and makes it the current shape. */
static void get_shape(struct reader *r)
{
    const uint64_t number = kap_get_u64(&r->in, "shape");
    if (number > r->nshapes) {
        kap_reader_fail(&r->in, "shape");
    } else if (number > 0) {
        r->shape = (size_t)number - 1;
    } else {
        KAP_GROW(r->shapes, r->shapes_cap, r->nshapes + 1);
        r->shape = r->nshapes++;
        r->shapes[r->shape] = get_new_shape(r);
    }
}

static inline union kap_cell get_cell(struct reader *r, enum kap_type type)
{
    struct kap_line_batch *b = r->lp->out;
    switch (type) {
    case KAP_FLOAT: return (union kap_cell){ .f = kap_get_f64(&r->in, "value") };
    case KAP_STRING:
        return (union kap_cell){ .s = kap_line_box_string(b, kap_line_copy_text(b, kap_get_bytes(&r->in, "value"))) };
    case KAP_BOOL: return (union kap_cell){ .i = kap_get_byte(&r->in, "value") != 0 };
    default: return (union kap_cell){ .i = kap_get_i64(&r->in, "value") };
    }
}

/* Appends a point that needs a shape of its own, because it has more than KAP_LINE_FIELDS fields or loses some. Its
 * values have been read into the unused cells at the end of the batch. */
static void push_unusual_point(struct reader *r, struct kap_series *s, const struct kap_line_shape *shape)
{
    struct kap_line_parser *lp = r->lp;
    KAP_GROW(lp->fields.v, lp->fields.cap, shape->n);
    size_t n = 0;
    for (uint32_t k = 0; k < shape->n; k++) {
        lp->fields.v[n].key = shape->fields[k].key;
        kap_cell_get(shape->fields[k].v.type, lp->out->cells[lp->out->ncells + k], &lp->fields.v[n].v);
        n += shape->fields[k].key != NULL;
    }
    if (n > 0)
        kap_line_push_own_shape(lp, s, r->time_ns, lp->fields.v, n);
}

/* Reads any point, and appends it to the batch unless its series or shape was rejected. */
static void get_point(struct reader *r)
{
    struct kap_line_batch *b = r->lp->out;
    const uint64_t head = kap_get_u64(&r->in, "point");
    struct kap_series *s = get_series(r, head >> SERIES_SHIFT);
    if (head & HAS_SHAPE)
        get_shape(r);
    if (head & HAS_TIME)
        r->time_ns = (int64_t)((uint64_t)r->time_ns + (uint64_t)kap_get_i64(&r->in, "time"));
    if (r->nshapes == 0 || r->in.bad) {
        kap_reader_fail(&r->in, "shape");
        return;
    }
    struct decoded_shape *read = &r->shapes[r->shape];
    struct kap_line_shape *shape = read->shape;
    /* The + 1 allocates `cells` even for a point without fields. */
    KAP_GROW(b->cells, b->cap_cells, b->ncells + shape->n + 1);
    for (uint32_t k = 0; k < shape->n; k++)
        b->cells[b->ncells + k] = get_cell(r, shape->fields[k].v.type);
    if (!s)
        return;
    if (shape->n > KAP_LINE_FIELDS || read->nunnamed) {
        push_unusual_point(r, s, shape);
        return;
    }
    shape->family = !read->is_used || shape->family == s->family ? s->family : NULL;
    read->is_used = true;
    KAP_GROW(b->points, b->cap, b->n + 1);
    b->points[b->n++] = (struct kap_line_point){ s, r->time_ns, shape, (uint32_t)b->ncells, s->id };
    b->ncells += shape->n;
}

/* Reads the values of a point that has only numbers into the cells from `to` to `end`. `floats` has a bit for each
 * float. KAP_U64_BYTES must be readable for each value. Returns the address after the values, or NULL if a varint is
 * damaged. */
static inline const char *get_numbers(const char *from, uint64_t floats, union kap_cell *to, const union kap_cell *end)
{
    for (; to < end; to++, floats >>= 1) {
        if (floats & 1) {
            memcpy(&to->f, from, sizeof to->f);
            from += sizeof to->f;
            continue;
        }
        struct kap_reader in = { .in = kap_strn(from, KAP_U64_BYTES) };
        to->i = kap_get_i64(&in, "value");
        if (in.bad)
            return NULL;
        from = in.in.p;
    }
    return from;
}

/* Reads usual points whose values are all numbers, and stops at the first other point. */
static __attribute__((noinline)) void get_usual_points(struct reader *r)
{
    const struct decoded_shape *read = &r->shapes[r->shape];
    const struct kap_line_shape *shape = read->shape;
    struct kap_line_batch *b = r->lp->out;
    const char *from = r->in.in.p;
    if (r->next_series == r->nseries || r->in.in.n == 0 || *from != NEXT_SERIES || !read->only_numbers ||
        !shape->family)
        return;
    const uint32_t nfields = shape->n;
    const size_t most = KAP_MIN(KAP_MIN(r->nseries - r->next_series, (size_t)USUAL_AT_A_TIME),
                                r->in.in.n / (1 + (size_t)nfields * KAP_U64_BYTES));
    KAP_GROW(b->cells, b->cap_cells, b->ncells + most * nfields);
    KAP_GROW(b->points, b->cap, b->n + most);
    struct kap_series *const *series = r->series + r->next_series; /* Local copies can stay in registers. */
    const struct kap_family *family = shape->family;
    struct kap_line_point *p = b->points + b->n, *const end = p + most;
    union kap_cell *cells = b->cells + b->ncells;
    uint32_t first = (uint32_t)b->ncells;
    const uint64_t floats = read->floats;
    const int64_t time_ns = r->time_ns;
    for (; p < end && *from == NEXT_SERIES && *series && (*series)->family == family; p++, series++) {
        const char *next = get_numbers(from + 1, floats, cells, cells + nfields);
        if (!next)
            break;
        /* This memory was last in the cache of another processor, which ran the tasks on an earlier batch. */
        kap_prefetch_for_write(p + PREFETCH_POINTS);
        kap_prefetch_for_write(cells + (size_t)2 * PREFETCH_POINTS);
        kap_prefetch(from + (size_t)8 * PREFETCH_POINTS);
        *p = (struct kap_line_point){ *series, time_ns, shape, first, (*series)->id };
        from = next;
        cells += nfields;
        first += nfields;
    }
    r->in.in = kap_strn(from, r->in.in.n - (size_t)(from - r->in.in.p));
    r->next_series = (size_t)(series - r->series);
    b->n = (size_t)(p - b->points);
    b->ncells = (size_t)(cells - b->cells);
}

enum kap_status kap_packed_parse(struct kap_line_parser *lp, struct kap_series_cache *cache,
                                 const struct kap_source *source, struct kap_str body,
                                 const struct kap_line_options *opts, struct kap_line_batch *out, struct kap_error *err)
{
    struct reader r = { .lp = lp, .in = { .in = body } };
    kap_line_begin(lp, cache, source, opts, out);
    lp->failures.err = err;
    while (r.in.in.n > 0) {
        get_point(&r);
        if (!r.in.bad)
            get_usual_points(&r);
    }
    const enum kap_status st = kap_line_finish(lp);
    kap_free((void *)r.series);
    kap_free(r.shapes);
    if (!r.in.bad)
        return st;
    kap_line_batch_clear(out);
    return kap_fail(err, KAP_EINVAL, "packed points are damaged: bad %s", r.in.bad);
}
