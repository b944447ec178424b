/* Decodes the points in the input log, which keeps received points on the local disk. base/data/logged.h declares the
 * functions and describes the format.
 *
 * kap_logged_read_names() adds a block of names to a dictionary. That numbers the families (measurements in a database
 * and retention policy), the series, and the shapes (lists of field names and types). kap_logged_read_points() decodes
 * a block of points, which refer to these numbers, into a batch. The block begins with spans, each of which has the
 * number and time range of one family's points. A series is looked up in the series cache only when a point needs
 * it. */
#include "base/data/logged.h"

#include "base/mem.h"
#include "base/data/binary.h"
#include "base/data/cell.h"
#include "base/data/line_private.h"

struct kap_logged_span kap_logged_get_span(struct kap_reader *in)
{
    struct kap_logged_span s;
    s.family = (uint32_t)kap_get_u64(in, "family");
    s.points = kap_get_u64(in, "points");
    s.oldest_ns = kap_get_i64(in, "time");
    s.newest_ns = (int64_t)((uint64_t)s.oldest_ns + kap_get_u64(in, "time"));
    return s;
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

/* This function and the next two each read one entry and append it to the dictionary. */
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
    /* The previous point's series number + 1. */
    uint64_t next_series;
    /* Shape and time of the previous point, which apply until a point has new ones. */
    struct kap_logged_shape *shape;
    int64_t time_ns;
};

/* Reads a float in its full or shortened form, and returns its bits. */
static inline uint64_t get_float(struct kap_reader *in)
{
    uint64_t bytes = 0;
    size_t n = sizeof bytes;
    if (in->in.n > 0 && (uint8_t)*in->in.p >= KAP_LOGGED_SHORT) {
        n = (size_t)kap_get_byte(in, "value") - KAP_LOGGED_SHORT;
        n += n == 7;
    }
    if (in->in.n < n) {
        kap_reader_fail(in, "value");
        return 0;
    }
    (void)kap_put_bytes((char *)&bytes, in->in.p, n);
    in->in = kap_strn(in->in.p + n, in->in.n - n);
    return __builtin_bswap64(bytes);
}

/* Reads one field value. A string is copied into the batch only if `is_wanted` is set. */
static inline union kap_cell get_cell(struct block_reader *r, enum kap_type type, bool is_wanted)
{
    switch (type) {
    case KAP_FLOAT: return (union kap_cell){ .i = (int64_t)get_float(&r->in) };
    case KAP_BOOL: return (union kap_cell){ .i = kap_get_byte(&r->in, "value") != 0 };
    case KAP_STRING: {
        const struct kap_str s = kap_get_bytes(&r->in, "value");
        return (union kap_cell){ .s = is_wanted ? kap_line_box_string(r->out, kap_line_copy_text(r->out, s)) : NULL };
    }
    default: return (union kap_cell){ .i = kap_get_i64(&r->in, "value") };
    }
}

/* Returns the batch's copy of the current shape, and creates it on first use. A point with more than KAP_LINE_FIELDS
 * fields gets a copy of its own that also holds its values. Returns NULL if a field name exceeded the limit on
 * names. */
static const struct kap_line_shape *get_batch_shape(struct block_reader *r)
{
    struct kap_logged_shape *s = r->shape;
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

/* Reads one point and appends it to the batch. The point is skipped if the caller has not selected its family by
 * setting `source`, or if the cache rejects its series or a name. */
static void get_point(struct block_reader *r)
{
    struct kap_logged_names *names = r->names;
    struct kap_line_batch *b = r->out;
    const uint64_t head = kap_get_u64(&r->in, "point"), distance = head >> KAP_LOGGED_SERIES_SHIFT;
    const uint64_t number = distance % 2 ? r->next_series - (distance + 1) / 2 : r->next_series + distance / 2;
    if (head & KAP_LOGGED_SHAPE) {
        const uint32_t shape = get_number(&r->in, names->nshapes, "shape");
        r->shape = r->in.bad ? NULL : &names->shapes[shape];
    }
    if (head & KAP_LOGGED_TIME)
        r->time_ns = (int64_t)((uint64_t)r->time_ns + (uint64_t)kap_get_i64(&r->in, "time"));
    if (number >= names->nseries || !r->shape || r->shape->family != names->series[number].family) {
        kap_reader_fail(&r->in, "series");
        return;
    }
    r->next_series = number + 1;
    struct kap_series *s = names->families[r->shape->family].source ? kap_logged_get_series(names, number) : NULL;
    /* The + 1 allocates `cells` even for a point without fields. */
    KAP_GROW(b->cells, b->cap_cells, b->ncells + r->shape->n + 1);
    for (uint32_t k = 0; k < r->shape->n; k++)
        b->cells[b->ncells + k] = get_cell(r, r->shape->fields[k].v.type, s != NULL);
    const struct kap_line_shape *shape = s ? get_batch_shape(r) : NULL;
    if (!shape)
        return;
    KAP_GROW(b->points, b->cap, b->n + 1);
    b->points[b->n++] = (struct kap_line_point){ s, r->time_ns, shape, (uint32_t)b->ncells, s->id };
    b->ncells += shape->has_values ? 0 : shape->n;
}

bool kap_logged_read_points(struct kap_logged_names *names, struct kap_str block, struct kap_line_batch *out)
{
    struct block_reader r = { .names = names, .out = out, .in = { .in = block } };
    kap_line_batch_clear(out);
    names->nbatches++;
    for (size_t n = kap_get_count(&r.in, "spans"); n > 0; n--)
        (void)kap_logged_get_span(&r.in);
    while (r.in.in.n > 0)
        get_point(&r);
    if (r.in.bad)
        kap_line_batch_clear(out);
    return !r.in.bad;
}
