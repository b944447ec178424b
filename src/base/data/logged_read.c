/* Decodes the points in the input log, which keeps received points on the local disk. base/data/logged.h declares the
 * functions and describes the format.
 *
 * kap_logged_read_names() adds a block of names to a dictionary. That numbers the families (measurements in a database
 * and retention policy), the series, the shapes (lists of field names and types) and the baselines.
 * kap_logged_read_points() decodes a block of points, which refer to these numbers, into a batch. The block begins with
 * spans, each of which has the number and time range of one family's points. A series is looked up in the series cache
 * only when a point needs it. */
#include "base/data/logged.h"

#include "base/memory/mem.h"
#include "base/data/binary.h"
#include "base/data/cell.h"
#include "base/data/line_private.h"
#include "base/data/logged_float.h"

enum { VERSION_1_DISTANCE_SHIFT = 2 };

struct kap_logged_span kap_logged_get_span(struct kap_reader *in, int64_t base_ns)
{
    struct kap_logged_span s;
    s.family = (uint32_t)kap_get_u64(in, "family");
    s.points = kap_get_u64(in, "points");
    s.oldest_ns = (int64_t)((uint64_t)base_ns + (uint64_t)kap_get_i64(in, "time"));
    s.newest_ns = (int64_t)((uint64_t)s.oldest_ns + kap_get_u64(in, "time"));
    return s;
}

struct kap_logged_spans kap_logged_begin_spans(struct kap_reader *block)
{
    const size_t first = kap_get_count(block, "spans");
    return (struct kap_logged_spans){ block, first ? first : kap_get_count(block, "spans"), .is_version_1 = first > 0 };
}

bool kap_logged_next_span(struct kap_logged_spans *spans, struct kap_logged_span *ret)
{
    if (spans->left == 0)
        return false;
    spans->left--;
    *ret = kap_logged_get_span(spans->in, spans->base_ns);
    spans->base_ns = spans->is_version_1 ? 0 : ret->oldest_ns;
    return !spans->in->bad;
}

/* --- Blocks of names --- */

/* Reads the number of a dictionary entry, and fails the reader unless it is below `count`. */
static uint32_t get_number(struct kap_reader *in, size_t count, const char *what)
{
    const uint64_t number = kap_get_u64(in, what);
    if (number >= count)
        kap_reader_fail(in, what);
    return (uint32_t)number;
}

/* This function and the next three each read one entry and append it to the dictionary. */
static void get_family(struct kap_logged_names *names, struct kap_reader *in)
{
    struct kap_logged_family f = { 0 };
    f.db = kap_get_str(in, names->arena, "database");
    f.rp = kap_get_str(in, names->arena, "retention policy");
    f.name = kap_get_str(in, names->arena, "measurement");
    KAP_GROW(names->families, names->families_cap, names->nfamilies + 1);
    if (!in->bad)
        names->families[names->nfamilies++] = f;
}

static void get_series(struct kap_logged_names *names, struct kap_reader *in)
{
    struct kap_logged_series s = { .family = get_number(in, names->nfamilies, "family") };
    s.key = kap_get_str(in, names->arena, "series");
    if (s.key.n == 0 || s.key.n > KAP_LINE_KEY_MAX)
        kap_reader_fail(in, "series");
    KAP_GROW(names->series, names->series_cap, names->nseries + 1);
    if (!in->bad)
        names->series[names->nseries++] = s;
}

static void get_shape(struct kap_logged_names *names, struct kap_reader *in)
{
    struct kap_logged_shape s = { .family = get_number(in, names->nfamilies, "family") };
    s.n = (uint32_t)kap_get_count(in, "fields");
    s.fields = KAP_ARENA_ARRAY(names->arena, struct kap_field, (size_t)s.n + 1);
    for (uint32_t k = 0; k < s.n && !in->bad; k++) {
        const struct kap_str name = kap_get_bytes(in, "field");
        const enum kap_type type = (enum kap_type)kap_get_byte(in, "type");
        if (type != KAP_FLOAT && type != KAP_INT && type != KAP_BOOL && type != KAP_STRING)
            kap_reader_fail(in, "type");
        else
            s.fields[k] = (struct kap_field){ kap_series_intern_name(names->cache, name), { .type = type } };
    }
    KAP_GROW(names->shapes, names->shapes_cap, names->nshapes + 1);
    if (!in->bad)
        names->shapes[names->nshapes++] = s;
}

static void get_baseline(struct kap_logged_names *names, struct kap_reader *in)
{
    struct kap_logged_baseline b = { .series = get_number(in, names->nseries, "series") };
    b.shape = get_number(in, names->nshapes, "shape");
    b.values = kap_get_str(in, names->arena, "baseline");
    if (in->bad || names->shapes[b.shape].n > KAP_LOGGED_BASELINE_FIELDS ||
        names->shapes[b.shape].family != names->series[b.series].family) {
        kap_reader_fail(in, "baseline");
        return;
    }
    KAP_GROW(names->baselines, names->baselines_cap, names->nbaselines + 1);
    names->baselines[names->nbaselines++] = b;
}

bool kap_logged_read_names(struct kap_logged_names *names, struct kap_str block)
{
    struct kap_reader in = { .in = block };
    if (!names->arena) {
        names->arena = kap_arena_new();
        names->pin = kap_series_pin(names->cache);
    }
    while (in.in.n > 0) {
        switch (kap_get_byte(&in, "name")) {
        case 'f': get_family(names, &in); break;
        case 's': get_series(names, &in); break;
        case 't': get_shape(names, &in); break;
        case 'b': get_baseline(names, &in); break;
        default: kap_reader_fail(&in, "name");
        }
    }
    return !in.bad;
}

void kap_logged_names_done(struct kap_logged_names *names)
{
    if (names->pin)
        kap_series_unpin(names->cache, names->pin);
    kap_arena_free(names->arena);
    kap_free(names->families);
    kap_free(names->series);
    kap_free(names->shapes);
    kap_free(names->baselines);
    *names = (struct kap_logged_names){ .cache = names->cache };
}

struct kap_series *kap_logged_get_series(struct kap_logged_names *names, size_t number)
{
    struct kap_logged_series *s = &names->series[number];
    if (s->cached)
        return s->cached;
    const struct kap_source *source = names->families[s->family].source;
    const uint64_t hash = kap_series_hash(source, s->key);
    struct kap_error ignored;
    kap_series_lock(names->cache);
    s->cached = kap_series_find(names->cache, source, s->key, hash);
    if (!s->cached && kap_series_add(names->cache, source, s->key, hash, &s->cached, &ignored) != KAP_OK)
        s->cached = NULL;
    kap_series_unlock(names->cache);
    return s->cached;
}

/* --- Blocks of points --- */

/* The state while one block of points is decoded. */
struct block_reader {
    struct kap_logged_names *names;
    struct kap_line_batch *out;
    struct kap_reader in;
    bool is_version_1;
    /* The previous plain point's series number + 1, and the previous relative point's baseline number + 1. */
    uint64_t next_series, next_baseline;
    /* The shape of the previous plain point and the time of the previous point, which apply until there are new
     * ones. */
    struct kap_logged_shape *shape;
    int64_t time_ns;
};

/* Reads one field value. A string is copied into the batch `b`, or skipped if that is NULL. */
static inline union kap_cell get_cell(struct kap_reader *in, enum kap_type type, struct kap_line_batch *b)
{
    switch (type) {
    case KAP_FLOAT: return (union kap_cell){ .i = (int64_t)kap_logged_get_float(in) };
    case KAP_BOOL: return (union kap_cell){ .i = kap_get_byte(in, "value") != 0 };
    case KAP_STRING: {
        const struct kap_str s = kap_get_bytes(in, "value");
        return (union kap_cell){ .s = b ? kap_line_box_string(b, kap_line_copy_text(b, s)) : NULL };
    }
    default: return (union kap_cell){ .i = kap_get_i64(in, "value") };
    }
}

/* Returns the batch's copy of a shape, and creates it on first use. A point with more than KAP_LINE_FIELDS
 * fields gets a copy of its own that also holds its values. Returns NULL if a field name exceeded the limit on
 * names. */
static const struct kap_line_shape *get_batch_shape(struct block_reader *r, struct kap_logged_shape *s)
{
    if (s->batch == r->names->nbatches && s->n <= KAP_LINE_FIELDS)
        return s->copy;
    s->batch = r->names->nbatches;
    s->copy = kap_line_shape_new(r->out, s->n);
    s->copy->has_values = s->n > KAP_LINE_FIELDS;
    for (uint32_t k = 0; k < s->n; k++) {
        if (!s->fields[k].key)
            return s->copy = NULL;
        s->copy->fields[k] = s->fields[k];
        if (s->copy->has_values)
            kap_cell_get(s->fields[k].v.type, r->out->cells[r->out->ncells + k], &s->copy->fields[k].v);
    }
    return s->copy;
}

/* Returns the series of a point, or NULL if the point is to be skipped: the caller has not selected its family by
 * setting `source`, or the cache rejects the series. */
static struct kap_series *find_wanted_series(struct kap_logged_names *names, const struct kap_logged_shape *shape,
                                             size_t number)
{
    return names->families[shape->family].source ? kap_logged_get_series(names, number) : NULL;
}

/* Returns the unused cells at the end of the batch, with space for `n` values. */
static union kap_cell *reserve_cells(struct kap_line_batch *b, uint32_t n)
{
    KAP_GROW(b->cells, b->cap_cells, b->ncells + n + 1); /* The + 1 allocates even for a point without fields. */
    return b->cells + b->ncells;
}

/* Appends the point whose values are in the reserved cells, unless the cache has rejected the name of a field. */
static void add_point(struct block_reader *r, struct kap_series *s, struct kap_logged_shape *logged)
{
    struct kap_line_batch *b = r->out;
    const struct kap_line_shape *shape = get_batch_shape(r, logged);
    if (!shape)
        return;
    KAP_GROW(b->points, b->cap, b->n + 1);
    b->points[b->n++] = (struct kap_line_point){ s, r->time_ns, shape, (uint32_t)b->ncells, s->id };
    b->ncells += shape->has_values ? 0 : shape->n;
}

/* Reads the values of a plain point of the series with this number. */
static void get_plain_point(struct block_reader *r, uint64_t number)
{
    if (number >= r->names->nseries || !r->shape || r->shape->family != r->names->series[number].family) {
        kap_reader_fail(&r->in, "series");
        return;
    }
    r->next_series = number + 1;
    struct kap_series *s = find_wanted_series(r->names, r->shape, number);
    union kap_cell *cells = reserve_cells(r->out, r->shape->n);
    for (uint32_t k = 0; k < r->shape->n; k++)
        cells[k] = get_cell(&r->in, r->shape->fields[k].v.type, s ? r->out : NULL);
    if (s)
        add_point(r, s, r->shape);
}

/* Reads the changes of a relative point, and applies them to the values of the baseline with this number. */
static void get_relative_point(struct block_reader *r, uint64_t number)
{
    if (number >= r->names->nbaselines) {
        kap_reader_fail(&r->in, "baseline");
        return;
    }
    r->next_baseline = number + 1;
    const struct kap_logged_baseline *baseline = &r->names->baselines[number];
    struct kap_logged_shape *shape = &r->names->shapes[baseline->shape];
    struct kap_series *s = find_wanted_series(r->names, shape, baseline->series);
    struct kap_reader values = { .in = baseline->values };
    union kap_cell *cells = reserve_cells(r->out, shape->n);
    uint64_t mask = 0;
    for (uint32_t k = 0; k < shape->n; k += 8)
        mask |= (uint64_t)kap_get_byte(&r->in, "mask") << k;
    for (uint32_t k = 0; k < shape->n; k++, mask >>= 1) {
        const enum kap_type type = shape->fields[k].v.type;
        cells[k] = s ? get_cell(&values, type, mask & 1 ? NULL : r->out) : (union kap_cell){ .i = 0 };
        if (mask & 1 && type == KAP_INT)
            cells[k].i = (int64_t)((uint64_t)cells[k].i + (uint64_t)kap_get_i64(&r->in, "value"));
        else if (mask & 1)
            cells[k] = get_cell(&r->in, type, s ? r->out : NULL);
    }
    if (values.bad)
        kap_reader_fail(&r->in, "baseline");
    else if (s)
        add_point(r, s, shape);
}

/* Reads one point, and appends it to the batch if it is wanted. */
static void get_point(struct block_reader *r)
{
    const uint64_t head = kap_get_u64(&r->in, "point");
    if (head & KAP_LOGGED_SHAPE) {
        const uint32_t shape = get_number(&r->in, r->names->nshapes, "shape");
        r->shape = r->in.bad ? NULL : &r->names->shapes[shape];
    }
    if (head & KAP_LOGGED_TIME)
        r->time_ns = (int64_t)((uint64_t)r->time_ns + (uint64_t)kap_get_i64(&r->in, "time"));
    const uint64_t distance = kap_unzigzag(r->is_version_1 ? head >> VERSION_1_DISTANCE_SHIFT
                                                           : head >> KAP_LOGGED_DISTANCE_SHIFT);
    if (!r->is_version_1 && head & KAP_LOGGED_RELATIVE)
        get_relative_point(r, r->next_baseline + distance);
    else
        get_plain_point(r, r->next_series + distance);
}

bool kap_logged_read_points(struct kap_logged_names *names, struct kap_str block, struct kap_line_batch *out)
{
    struct block_reader r = { .names = names, .out = out, .in = { .in = block } };
    kap_line_batch_clear(out);
    names->nbatches++;
    struct kap_logged_spans spans = kap_logged_begin_spans(&r.in);
    for (struct kap_logged_span skipped; kap_logged_next_span(&spans, &skipped);)
        continue;
    r.is_version_1 = spans.is_version_1;
    while (r.in.in.n > 0)
        get_point(&r);
    if (r.in.bad)
        kap_line_batch_clear(out);
    return !r.in.bad;
}
