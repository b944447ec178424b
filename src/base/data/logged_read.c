/* Decodes the points in the input log, which keeps received points on the local disk. base/data/logged.h declares the
 * functions and describes the format.
 *
 * kap_logged_read_names() adds a block of names to a dictionary. That numbers the families (measurements in a database
 * and retention policy), the series, the shapes (lists of field names and types) and the baselines.
 * kap_logged_read_points() decodes a block of points, which refer to these numbers, into a batch. The block begins with
 * spans, each of which has the number and time range of one family's points. A series is added to the series cache only
 * when a point needs it. */
#include "base/data/logged.h"

#include "base/memory/mem.h"
#include "base/data/binary.h"
#include "base/data/cell.h"
#include "base/data/line_private.h"
#include "base/data/logged_change.h"
#include "base/encoding/snappy.h"

enum { NEWEST_VERSION = 3, VERSION_1_DISTANCE_SHIFT = 2 };
/* So many series are looked up together, so that their misses of the processor's caches overlap. */
enum { LOOKUP_SERIES = 32 };
enum { MAX_SNAPPY_RATIO = 32 }; /* Snappy shrinks nothing to a 32nd, so a larger size shows damage. */

/* Reads the rest of a span whose family has been read. */
static struct kap_logged_span finish_span(struct kap_reader *in, uint64_t family, bool has_times, int64_t base_ns)
{
    struct kap_logged_span s = { (uint32_t)family, kap_get_u64(in, "points"), base_ns, base_ns };
    if (has_times) {
        s.oldest_ns = (int64_t)((uint64_t)base_ns + (uint64_t)kap_get_i64(in, "time"));
        s.newest_ns = (int64_t)((uint64_t)s.oldest_ns + kap_get_u64(in, "time"));
    }
    return s;
}

struct kap_logged_span kap_logged_get_span(struct kap_reader *in)
{
    return finish_span(in, kap_get_u64(in, "family"), true, 0);
}

struct kap_logged_spans kap_logged_begin_spans(struct kap_reader *block)
{
    struct kap_logged_spans spans = { block, kap_get_count(block, "spans"), .version = 1 };
    for (; spans.left == 0 && block->in.n > 0 && spans.version < NEWEST_VERSION; spans.version++)
        spans.left = kap_get_count(block, "spans");
    return spans;
}

bool kap_logged_next_span(struct kap_logged_spans *spans, struct kap_logged_span *ret)
{
    if (spans->left == 0)
        return false;
    spans->left--;
    const uint64_t head = kap_get_u64(spans->in, "family");
    const bool has_flag = spans->version > 2;
    *ret = finish_span(spans->in, has_flag ? head >> 1 : head, !has_flag || head & 1, spans->base_ns);
    spans->base_ns = spans->version == 1 ? 0 : ret->oldest_ns;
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

/* This function, get_series(), get_shape() and get_baseline() each read one entry and append it to the dictionary. */
static void get_family(struct kap_logged_names *names, struct kap_reader *in)
{
    struct kap_logged_family f = { 0 };
    f.db = kap_get_str(in, names->arena, "database");
    f.rp = kap_get_str(in, names->arena, "retention policy");
    f.name = kap_get_str(in, names->arena, "measurement");
    KAP_GROW(names->families, names->families_cap, names->nfamilies + 1);
    if (in->bad)
        return;
    f.source = names->source_of ? names->source_of(names->ctx, &f) : NULL;
    names->families[names->nfamilies++] = f;
}

/* Returns true if no point of the family with this number will ever be decoded. */
static bool is_left_out(const struct kap_logged_names *names, uint32_t family)
{
    return names->source_of && !names->families[family].source;
}

/* The key points into the block until resolve_series() has run. */
static void get_series(struct kap_logged_names *names, struct kap_reader *in)
{
    struct kap_logged_series s = { .family = get_number(in, names->nfamilies, "family") };
    s.key = kap_get_bytes(in, "series");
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
    const bool is_needed = !in->bad && !is_left_out(names, s.family);
    s.fields = KAP_ARENA_ARRAY(names->arena, struct kap_field, (size_t)s.n + 1);
    for (uint32_t k = 0; k < s.n && !in->bad; k++) {
        const struct kap_str name = kap_get_bytes(in, "field");
        const enum kap_type type = (enum kap_type)kap_get_byte(in, "type");
        if (type != KAP_FLOAT && type != KAP_INT && type != KAP_BOOL && type != KAP_STRING)
            kap_reader_fail(in, "type");
        else
            s.fields[k] = (struct kap_field){ is_needed ? kap_intern_logged_name(name) : NULL, { .type = type } };
        s.nunnamed += !s.fields[k].key;
    }
    KAP_GROW(names->shapes, names->shapes_cap, names->nshapes + 1);
    if (!in->bad)
        names->shapes[names->nshapes++] = s;
}

static void get_baseline(struct kap_logged_names *names, struct kap_reader *in)
{
    struct kap_logged_baseline b = { .series = get_number(in, names->nseries, "series") };
    b.shape = get_number(in, names->nshapes, "shape");
    b.values = kap_get_bytes(in, "baseline");
    if (in->bad || names->shapes[b.shape].n > KAP_LOGGED_BASELINE_FIELDS ||
        names->shapes[b.shape].family != names->series[b.series].family) {
        kap_reader_fail(in, "baseline");
        return;
    }
    const bool is_needed = !names->skips_fields && !is_left_out(names, names->shapes[b.shape].family);
    b.values = is_needed ? kap_arena_str(names->arena, b.values) : KAP_STR("");
    KAP_GROW(names->baselines, names->baselines_cap, names->nbaselines + 1);
    names->baselines[names->nbaselines++] = b;
}

/* Sets `cached` for those of the `n` series of `v` that the cache has. Their families must have a `source`. */
static void find_cached_series(const struct kap_logged_names *names, struct kap_logged_series *const *v, size_t n)
{
    uint64_t hashes[LOOKUP_SERIES];
    for (size_t i = 0; i < n; i++)
        hashes[i] = kap_series_hash(names->families[v[i]->family].source, v[i]->key);
    kap_series_lock(names->cache);
    kap_series_prefetch(names->cache, hashes, n);
    for (size_t i = 0; i < n; i++) {
        v[i]->cached = kap_series_find(names->cache, names->families[v[i]->family].source, v[i]->key, hashes[i]);
        v[i]->cached_id = v[i]->cached ? v[i]->cached->id : 0;
    }
    kap_series_unlock(names->cache);
}

/* Makes the series from the number `first` on independent of their block. Each segment of the log repeats the keys of
 * all series, so most are found in the cache and need no copy. */
static void resolve_series(struct kap_logged_names *names, size_t first)
{
    for (size_t next = first; next < names->nseries;) {
        struct kap_logged_series *selected[LOOKUP_SERIES];
        size_t n = 0;
        for (; next < names->nseries && n < LOOKUP_SERIES; next++)
            if (names->families[names->series[next].family].source)
                selected[n++] = &names->series[next];
        if (n > 0)
            find_cached_series(names, selected, n);
    }
    for (size_t i = first; i < names->nseries; i++) {
        struct kap_logged_series *s = &names->series[i];
        s->key = s->cached || is_left_out(names, s->family) ? KAP_STR("") : kap_arena_str(names->arena, s->key);
    }
}

bool kap_logged_read_names(struct kap_logged_names *names, struct kap_str block)
{
    KAP_AUTO_BUF struct kap_buf decompressed = { 0 };
    if (block.n > 0 && block.p[0] == 'z') {
        if (!kap_snappy_decompress(kap_strn(block.p + 1, block.n - 1), MAX_SNAPPY_RATIO * block.n, &decompressed))
            return false;
        block = kap_buf_str(&decompressed);
    }
    struct kap_reader in = { .in = block };
    const size_t known = names->nseries;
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
    resolve_series(names, known);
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
    *names = (struct kap_logged_names){ .cache = names->cache,
                                        .skips_fields = names->skips_fields,
                                        .shared_shapes = names->shared_shapes,
                                        .source_of = names->source_of,
                                        .ctx = names->ctx };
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
    s->cached_id = s->cached ? s->cached->id : 0;
    kap_series_unlock(names->cache);
    return s->cached;
}

/* --- Blocks of points --- */

/* The state while one block of points is decoded. */
struct block_reader {
    struct kap_logged_names *names;
    struct kap_line_batch *out;
    struct kap_reader in;
    int version;
    /* The mask of the previous relative point. */
    uint64_t mask;
    /* The previous plain point's series number + 1, and the previous relative point's baseline number + 1. */
    uint64_t next_series, next_baseline;
    /* The shape of the previous plain point and the time of the previous point, which apply until there are new
     * ones. */
    struct kap_logged_shape *shape;
    int64_t time_ns;
};

/* Returns the length of the varint at the reader's position if it is at most 8, and stores the next 8 bytes in `*ret`.
 * Returns 0 for a longer varint and near the end of the input. Values have all kinds of lengths, so a loop over their
 * bytes would often end with a mispredicted branch. */
static inline unsigned peek_short_varint(const struct kap_reader *in, uint64_t *ret)
{
    if (in->in.n < sizeof *ret)
        return 0;
    *ret = kap_le64_at(in->in.p);
    const uint64_t last_bytes = ~*ret & UINT64_C(0x8080808080808080);
    return last_bytes ? (unsigned)__builtin_ctzll(last_bytes) / 8 + 1 : 0;
}

/* Does the same as kap_get_i64(), but faster. */
static inline int64_t get_integer(struct kap_reader *in)
{
    uint64_t u;
    const unsigned n = peek_short_varint(in, &u);
    if (n == 0)
        return kap_get_i64(in, "value");
    in->in = kap_strn(in->in.p + n, in->in.n - n);
    /* Keep the 7 low bits of each of the `n` bytes, and close the gaps between pairs of 7, 14 and 28 bits. */
    u &= UINT64_C(0x7f7f7f7f7f7f7f7f) >> (64 - 8 * n);
    u = (u & UINT64_C(0x007f007f007f007f)) | (u & UINT64_C(0x7f007f007f007f00)) >> 1;
    u = (u & UINT64_C(0x00003fff00003fff)) | (u & UINT64_C(0x3fff00003fff0000)) >> 2;
    u = (u & UINT64_C(0x000000000fffffff)) | (u & UINT64_C(0x0fffffff00000000)) >> 4;
    return (int64_t)kap_unzigzag(u);
}

/* Reads one field value. A string is copied into the batch `b`. */
static inline union kap_cell get_cell(struct kap_reader *in, enum kap_type type, struct kap_line_batch *b)
{
    switch (type) {
    case KAP_FLOAT: return (union kap_cell){ .i = (int64_t)kap_logged_get_float(in) };
    case KAP_BOOL: return (union kap_cell){ .i = kap_get_byte(in, "value") != 0 };
    case KAP_STRING:
        return (union kap_cell){ .s = kap_line_box_string(b, kap_line_copy_text(b, kap_get_bytes(in, "value"))) };
    default: return (union kap_cell){ .i = get_integer(in) };
    }
}

static inline void skip_value(struct kap_reader *in, enum kap_type type)
{
    if (type == KAP_INT)
        (void)get_integer(in);
    else if (type == KAP_FLOAT)
        (void)kap_logged_get_float(in);
    else if (type == KAP_STRING)
        (void)kap_get_bytes(in, "value");
    else
        (void)kap_get_byte(in, "value");
}

/* Returns the copy of a shape that the batch uses, and creates it on first use. A point with more than KAP_LINE_FIELDS
 * fields gets a copy of its own that also holds its values. */
static const struct kap_line_shape *get_batch_shape(struct block_reader *r, struct kap_logged_shape *s,
                                                    const struct kap_series *series)
{
    struct kap_arena *shared = s->n <= KAP_LINE_FIELDS ? r->names->shared_shapes : NULL;
    if (shared ? s->copy != NULL : s->batch == r->names->nbatches && s->n <= KAP_LINE_FIELDS)
        return s->copy;
    s->batch = r->names->nbatches;
    s->copy = shared ? kap_arena_alloc(shared, sizeof *s->copy + s->n * sizeof *s->fields)
                     : kap_line_shape_new(r->out, s->n);
    s->copy->family = series->family;
    s->copy->n = s->n;
    s->copy->has_values = s->n > KAP_LINE_FIELDS;
    memcpy(s->copy->fields, s->fields, s->n * sizeof *s->fields);
    for (uint32_t k = 0; s->copy->has_values && k < s->n; k++)
        kap_cell_get(s->fields[k].v.type, r->out->cells[r->out->ncells + k], &s->copy->fields[k].v);
    return s->copy;
}

/* Returns the series of a point, or NULL if the point is to be skipped: the caller has not selected its family by
 * setting `source`, or the cache rejects the series, or no field has a name. */
static const struct kap_logged_series *find_wanted_series(struct kap_logged_names *names,
                                                          const struct kap_logged_shape *shape, size_t number)
{
    const bool has_fields = shape->nunnamed == 0 || shape->nunnamed < shape->n;
    const bool is_wanted = names->families[shape->family].source && has_fields && kap_logged_get_series(names, number);
    return is_wanted ? &names->series[number] : NULL;
}

/* Returns the unused cells at the end of the batch, with space for `n` values. */
static union kap_cell *reserve_cells(struct kap_line_batch *b, uint32_t n)
{
    KAP_GROW(b->cells, b->cap_cells, b->ncells + n + 1); /* The + 1 allocates even for a point without fields. */
    return b->cells + b->ncells;
}

/* Returns a shape with the values of the reserved cells, but without the fields that have no name. */
static const struct kap_line_shape *copy_named_fields(struct kap_line_batch *b, const struct kap_logged_shape *logged)
{
    struct kap_line_shape *shape = kap_line_shape_new(b, logged->n - logged->nunnamed);
    struct kap_field *to = shape->fields;
    shape->has_values = true;
    for (uint32_t k = 0; k < logged->n; k++) {
        if (!logged->fields[k].key)
            continue;
        to->key = logged->fields[k].key;
        kap_cell_get(logged->fields[k].v.type, b->cells[b->ncells + k], &to->v);
        to++;
    }
    return shape;
}

/* Appends a point. Unless the fields are skipped, its values are in the reserved cells. */
static void add_point(struct block_reader *r, const struct kap_logged_series *s, struct kap_logged_shape *logged)
{
    struct kap_line_batch *b = r->out;
    const struct kap_line_shape *shape = r->names->skips_fields ? &kap_line_no_fields
                                         : logged->nunnamed     ? copy_named_fields(b, logged)
                                                                : get_batch_shape(r, logged, s->cached);
    KAP_GROW(b->points, b->cap, b->n + 1);
    b->points[b->n++] = (struct kap_line_point){ s->cached, r->time_ns, shape, (uint32_t)b->ncells, s->cached_id };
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
    const struct kap_logged_series *s = find_wanted_series(r->names, r->shape, number);
    if (s && !r->names->skips_fields) {
        union kap_cell *cells = reserve_cells(r->out, r->shape->n);
        for (uint32_t k = 0; k < r->shape->n; k++)
            cells[k] = get_cell(&r->in, r->shape->fields[k].v.type, r->out);
    } else {
        for (uint32_t k = 0; k < r->shape->n; k++)
            skip_value(&r->in, r->shape->fields[k].v.type);
    }
    if (s)
        add_point(r, s, r->shape);
}

static inline uint64_t get_difference(struct block_reader *r, uint64_t baseline)
{
    const int64_t code = get_integer(&r->in);
    return r->version > 2 ? kap_logged_get_difference(&r->in, baseline, code) : (uint64_t)code;
}

/* Skips the changes of a relative point. */
static void skip_changes(struct block_reader *r, const struct kap_logged_shape *shape)
{
    for (uint64_t mask = r->mask; mask && (uint32_t)__builtin_ctzll(mask) < shape->n; mask &= mask - 1) {
        const enum kap_type type = shape->fields[__builtin_ctzll(mask)].v.type;
        if (type == KAP_INT)
            (void)get_difference(r, 0); /* Its length does not depend on the baseline. */
        else if (type == KAP_FLOAT && r->version > 2)
            (void)kap_logged_get_changed_float(&r->in);
        else
            skip_value(&r->in, type);
    }
}

/* Reads the changes of a relative point, and applies them to the values of its baseline. */
static void apply_changes(struct block_reader *r, const struct kap_logged_shape *shape, struct kap_str baseline)
{
    uint64_t mask = r->mask;
    struct kap_reader values = { .in = baseline };
    union kap_cell *cells = reserve_cells(r->out, shape->n);
    for (uint32_t k = 0; k < shape->n; k++, mask >>= 1) {
        const enum kap_type type = shape->fields[k].v.type;
        if (type == KAP_INT) {
            const uint64_t value = (uint64_t)get_integer(&values);
            cells[k].i = (int64_t)(mask & 1 ? value + get_difference(r, value) : value);
            continue;
        }
        if (mask & 1)
            skip_value(&values, type);
        if (mask & 1 && type == KAP_FLOAT && r->version > 2)
            cells[k].i = (int64_t)kap_logged_get_changed_float(&r->in);
        else
            cells[k] = get_cell(mask & 1 ? &r->in : &values, type, r->out);
    }
    if (values.bad)
        kap_reader_fail(&r->in, "baseline");
}

/* Reads a point that is relative to the baseline with this number. */
static void get_relative_point(struct block_reader *r, uint64_t number, bool has_mask)
{
    if (number >= r->names->nbaselines) {
        kap_reader_fail(&r->in, "baseline");
        return;
    }
    r->next_baseline = number + 1;
    const struct kap_logged_baseline *baseline = &r->names->baselines[number];
    struct kap_logged_shape *shape = &r->names->shapes[baseline->shape];
    const struct kap_logged_series *s = find_wanted_series(r->names, shape, baseline->series);
    if (has_mask) {
        r->mask = 0;
        for (uint32_t k = 0; k < shape->n; k += 8)
            r->mask |= (uint64_t)kap_get_byte(&r->in, "mask") << k;
    }
    if (s && !r->names->skips_fields)
        apply_changes(r, shape, baseline->values);
    else
        skip_changes(r, shape);
    if (s)
        add_point(r, s, shape);
}

/* Reads one point, and appends it to the batch if it is wanted. */
static void get_point(struct block_reader *r)
{
    const uint64_t head = kap_get_u64(&r->in, "point");
    const bool is_relative = r->version > 1 && head & KAP_LOGGED_RELATIVE;
    if (!is_relative && head & KAP_LOGGED_SHAPE) {
        const uint32_t shape = get_number(&r->in, r->names->nshapes, "shape");
        r->shape = r->in.bad ? NULL : &r->names->shapes[shape];
    }
    if (head & KAP_LOGGED_TIME)
        r->time_ns = (int64_t)((uint64_t)r->time_ns + (uint64_t)kap_get_i64(&r->in, "time"));
    const uint64_t distance = kap_unzigzag(r->version == 1 ? head >> VERSION_1_DISTANCE_SHIFT
                                                           : head >> KAP_LOGGED_DISTANCE_SHIFT);
    if (is_relative)
        get_relative_point(r, r->next_baseline + distance, !(head & KAP_LOGGED_SAME_MASK));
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
    r.version = spans.version;
    while (r.in.in.n > 0)
        get_point(&r);
    if (r.in.bad)
        kap_line_batch_clear(out);
    return !r.in.bad;
}
