/* The fast path of the line protocol parser. base/data/line_private.h declares its two functions:
 * kap_line_begin_fast_path() prepares for a text, and kap_line_parse_fast() appends the points of its lines to the
 * batch, up to the first line that needs the slow path.
 *
 * Ordinary lines are parsed in one pass, by predicting the series, the field keys and the timestamp from earlier lines
 * and only verifying them. At anything unusual or invalid, a function returns NULL, 0 or false, and the line is left to
 * the slow path. A layout holds the predicted field keys and types of one family (measurement). A shape is the list of
 * field names and types that the resulting points share, and a cell holds one field value in eight bytes.
 *
 * The line loop is inlined into several variants. Most lines have enough text after their newline that no read can pass
 * the end of the body. For them `end` is NULL, and the compiler omits the bounds checks. There are further variants for
 * the last lines of a body, for processors with AVX2, and for fields that are only validated because no task reads them
 * (`wanted` is false).
 *
 * With AVX2, the ends of all values in 64 characters are found at once. The start of the next value or line is then
 * known before the previous one has been converted, so the processor can work on several at a time. */
#include "base/data/line_number.h"
#include "base/data/line_private.h"
#include "base/data/line_sorted.h"

#include "base/memory/mem.h"
#include "base/memory/prefetch.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

enum {
    /* Longer series keys and field keys are left to the slow path, which checks their combined length. */
    KEY_MAX = 30000,
    /* Prefetch distance, in points. */
    PREFETCH_POINTS = 12,
    /* Bytes that must be readable after the newline of a line that is parsed without bounds checks. No function here
     * reads that far ahead. */
    READ_AHEAD_BYTES = 96,
};

/* Declares a function that is inlined into each variant of the line loop, so that its constant arguments are folded. */
#define ALWAYS_INLINE static inline __attribute__((always_inline))

/* --- Series --- */

/* Returns the first `stop`, backslash or newline from `p` on, or `end` if there is none. */
ALWAYS_INLINE const char *find_stop(const char *p, const char *end, char stop)
{
#ifdef __SSE2__
    const __m128i stops = _mm_set1_epi8(stop), backslash = _mm_set1_epi8('\\'), newline = _mm_set1_epi8('\n');
    for (; end - p >= 16; p += 16) {
        const __m128i v = _mm_loadu_si128((const __m128i *)(const void *)p);
        const __m128i hit = _mm_or_si128(_mm_or_si128(_mm_cmpeq_epi8(v, stops), _mm_cmpeq_epi8(v, backslash)),
                                         _mm_cmpeq_epi8(v, newline));
        const int mask = _mm_movemask_epi8(hit);
        if (mask)
            return p + __builtin_ctz((unsigned)mask);
    }
#endif
    while (p < end && *p != stop && *p != '\\' && *p != '\n')
        p++;
    return p;
}

/* Looks up the line's series in the cache, when the prediction was wrong, and adds it if it is new. Returns NULL if
 * its key is invalid or has escapes. */
static struct kap_series *look_up_series(struct kap_line_parser *lp, const char *p)
{
    const char *stop = find_stop(p, lp->end, ' ');
    if (stop == lp->end || *stop != ' ')
        return NULL;
    const struct kap_str key = kap_strn(p, (size_t)(stop - p));
    const uint64_t hash = kap_series_hash(lp->source, key);
    struct kap_series *s = kap_series_find(lp->cache, lp->source, key, hash);
    if (s || key.n > KEY_MAX || !kap_line_is_valid_key(key))
        return s;
    return kap_series_add(lp->cache, lp->source, key, hash, &s, NULL) == KAP_OK ? s : NULL;
}

/* Makes `family` the current family and selects its layout, or none if its fields come in varying order. Returns false
 * if the family belongs to another database or retention policy. */
static __attribute__((noinline)) bool select_layout(struct kap_line_parser *lp, const struct kap_family *family)
{
    struct kap_line_layout **at = &lp->layouts[(uintptr_t)family / 32 % KAP_LINE_LAYOUTS];
    if (family->source != lp->source)
        return false;
    if (family->is_shuffled && !lp->opts->discard) {
        lp->family = family;
        lp->layout = NULL;
        return true;
    }
    if (!*at) {
        *at = KAP_NEW(struct kap_line_layout);
        for (size_t i = 0; i < KAP_LINE_FIELDS; i++)
            (*at)->keys[i].text[0] = UINT64_MAX;
    }
    if ((*at)->family != family || (*at)->batch != lp->nbatches) {
        (*at)->family = family;
        (*at)->batch = lp->nbatches;
        (*at)->valid_shapes = 0;
    }
    lp->family = family;
    lp->layout = *at;
    return true;
}

/* Returns whether the text at `p` begins with the key of `s` and a space. */
ALWAYS_INLINE bool starts_with_series(const struct kap_series *s, const char *p, const char *end)
{
    return end - p > s->nkey && p[s->nkey] == ' ' && kap_line_is_series_key(s, p);
}

/* Returns the series of the line at `p`, trying the predicted one first. Returns NULL if the line needs the slow
 * path. */
ALWAYS_INLINE struct kap_series *parse_series(struct kap_line_parser *lp, const char *p)
{
    struct kap_series *s = lp->next;
    if (s && starts_with_series(s, p, lp->end) && (s->family == lp->family || select_layout(lp, s->family))) {
        kap_line_advance_series(lp, s);
    } else {
        s = look_up_series(lp, p);
        if (!s || !select_layout(lp, s->family))
            return NULL;
        kap_line_learn_series(lp, s);
    }
    return s->needs_slow_path || s->nkey > KEY_MAX ? NULL : s;
}

/* --- Field keys --- */

/* Returns the interned field key at `p`. Returns NULL if it contains a special character, is empty or too long, or
 * exceeds the limit on names. */
static const struct kap_sym *parse_plain_key(struct kap_line_parser *lp, const char *p)
{
    const char *start = p, *end = lp->end;
#ifdef __SSE2__
    for (int found = 0; !found && end - p >= 16; p += __builtin_ctz((unsigned)found | 1U << 16)) {
        const __m128i v = _mm_loadu_si128((const __m128i *)(const void *)p);
        found = _mm_movemask_epi8(_mm_cmplt_epi8(v, _mm_set1_epi8(',' + 1)) | _mm_cmpeq_epi8(v, _mm_set1_epi8('=')) |
                                  _mm_cmpeq_epi8(v, _mm_set1_epi8('\\')));
    }
#endif
    for (; p < end && *p != '='; p++)
        if (*p == '\\' || *p == ' ' || *p == ',' || *p == '"' || *p == '\n' || *p == '\t' || *p == '\0')
            return NULL;
    if (p == end || p == start || p - start > KEY_MAX)
        return NULL;
    return kap_series_intern_name(lp->cache, kap_strn(start, (size_t)(p - start)));
}

/* Predicts `key` for a field. A key that takes more than 16 bytes with its '=' gets a pattern that never matches. */
static void predict_key(struct kap_line_predicted_key *g, const struct kap_sym *key)
{
    char text[16] = { 0 }, mask[16] = { 0 };
    *g = (struct kap_line_predicted_key){ .key = key, .n = key->n + 1, .text = { UINT64_MAX } };
    if (g->n > sizeof text)
        return;
    memcpy(text, key->s, key->n);
    text[key->n] = '=';
    memset(mask, 0xff, g->n);
    memcpy(g->text, text, sizeof text);
    memcpy(g->mask, mask, sizeof mask);
}

/* Returns whether the text at `p` is the predicted key and its '='. */
ALWAYS_INLINE bool is_predicted_key(const struct kap_line_predicted_key *g, const char *p, const char *end)
{
    return kap_has_bytes(p, end, 16) &&
           (((kap_load_eight(p) & g->mask[0]) ^ g->text[0]) | ((kap_load_eight(p + 8) & g->mask[1]) ^ g->text[1])) == 0;
}

#ifdef KAP_LINE_VECTORS
KAP_WITH_AVX2 bool is_predicted_key_avx2(const struct kap_line_predicted_key *g, const char *p)
{
    const __m128i differs = (kap_load_sixteen(p) & kap_load_sixteen(g->mask)) ^ kap_load_sixteen(g->text);
    return _mm_testz_si128(differs, differs);
}
#endif

/* Handles the key of field `number` when the quick comparison has failed, because the key is long, is near the end of
 * the text, or has changed. A changed key becomes the new prediction. Returns false if the line needs the slow path. */
static __attribute__((noinline)) bool parse_unpredicted_key(struct kap_line_parser *lp, uint32_t number, const char *p)
{
    struct kap_line_layout *layout = lp->layout;
    struct kap_line_predicted_key *g = &layout->keys[number];
    if (g->n && (size_t)(lp->end - p) >= g->n && p[g->n - 1] == '=' && memcmp(p, g->key->s, g->n - 1) == 0)
        return true;
    const struct kap_sym *key = parse_plain_key(lp, p);
    if (!key)
        return false;
    predict_key(g, key);
    layout->valid_shapes = 0;
    return true;
}

/* Predicts another type for a field, which invalidates the layout's shapes. */
static __attribute__((noinline)) void change_type(struct kap_line_layout *layout, uint32_t number, enum kap_type type)
{
    layout->keys[number].type = type;
    layout->valid_shapes = 0;
}

/* Creates the shape for the layout's first `n` fields, and caches it in the layout. Returns NULL if a key occurs
 * twice. */
static __attribute__((noinline)) const struct kap_line_shape *make_shape(struct kap_line_parser *lp, uint32_t n)
{
    struct kap_line_layout *layout = lp->layout;
    const struct kap_line_predicted_key *g = layout->keys;
    for (uint32_t i = 1; i < n; i++)
        for (uint32_t k = 0; k < i; k++)
            if (g[i].key == g[k].key)
                return NULL;
    struct kap_line_shape *shape = kap_line_shape_new(lp->out, n);
    shape->family = layout->family;
    for (uint32_t i = 0; i < n; i++)
        shape->fields[i] = (struct kap_field){ g[i].key, { .type = g[i].type } };
    kap_line_note_order(layout->family, shape->fields, n);
    layout->shapes[n - 1] = shape;
    layout->valid_shapes |= UINT64_C(1) << (n - 1);
    if (layout->family->is_shuffled)
        lp->layout = NULL;
    return shape;
}

/* Returns the shape of a line that has the layout's first `n` fields. */
ALWAYS_INLINE const struct kap_line_shape *get_shape(struct kap_line_parser *lp, uint32_t n)
{
    return lp->layout->valid_shapes >> (n - 1) & 1 ? lp->layout->shapes[n - 1] : make_shape(lp, n);
}

/* --- Field values --- */

/* Parses a quoted string that has no escapes or newlines. Returns the address after it, or NULL. */
static const char *parse_string(struct kap_line_parser *lp, const char *p, struct kap_value *v)
{
    const char *start = ++p, *end = lp->end;
    p = find_stop(p, end, '"');
    if (p == end || *p != '"' || !kap_ends_value(p + 1, end))
        return NULL;
    const struct kap_str s = kap_strn(start, (size_t)(p - start));
    *v = kap_value_s(lp->opts->discard ? kap_strn("", 0) : kap_line_copy_text(lp->out, s));
    return p + 1;
}

static const char *parse_boolean(struct kap_line_parser *lp, const char *p, struct kap_value *v)
{
    const char *end = lp->end;
    const bool is_true = *p == 't' || *p == 'T';
    *v = kap_value_b(is_true);
    if (kap_ends_value(p + 1, end))
        return p + 1;
    const ptrdiff_t n = is_true ? 4 : 5;
    if (end - p < n || !kap_ends_value(p + n, end))
        return NULL;
    const bool is_valid = is_true ? !memcmp(p, "true", 4) || !memcmp(p, "True", 4) || !memcmp(p, "TRUE", 4)
                                  : !memcmp(p, "false", 5) || !memcmp(p, "False", 5) || !memcmp(p, "FALSE", 5);
    return is_valid ? p + n : NULL;
}

/* Parses a value of any type. Returns the address after it, or NULL. */
ALWAYS_INLINE const char *parse_value(struct kap_line_parser *lp, const char *p, struct kap_value *ret)
{
    if (p == lp->end)
        return NULL;
    switch (*p) {
    case '0' ... '9':
    case '-':
    case '.': return kap_line_parse_number(p, lp->end, ret);
    case '"': return parse_string(lp, p, ret);
    case 't':
    case 'T':
    case 'f':
    case 'F': return parse_boolean(lp, p, ret);
    default: return NULL;
    }
}

ALWAYS_INLINE void store_value(struct kap_line_parser *lp, const struct kap_value *v, union kap_cell *ret)
{
    if (v->type == KAP_STRING)
        ret->s = kap_line_box_string(lp->out, v->s);
    else
        ret->i = v->type == KAP_BOOL ? v->b : v->i;
}

/* Parses the value of field `number` into a cell when it is not a short number of the predicted type, and updates the
 * predicted type. Returns the address after it, or NULL. */
static const char *parse_unpredicted_value(struct kap_line_parser *lp, uint32_t number, const char *p,
                                           union kap_cell *ret)
{
    struct kap_value v;
    p = parse_value(lp, p, &v);
    if (!p || lp->opts->discard)
        return p;
    store_value(lp, &v, ret);
    if (v.type != lp->layout->keys[number].type)
        change_type(lp->layout, number, v.type);
    return p;
}

/* --- Lines --- */

/* Parses the fields at *line into the cells at `ret`, and advances *line to the space, newline or end of text after
 * them. Returns the number of fields, or 0 if the line needs the slow path. */
typedef uint32_t fields_fn(struct kap_line_parser *lp, const char **line, const char *end, union kap_cell *ret);

/* The portable fields_fn. */
ALWAYS_INLINE uint32_t parse_fields(struct kap_line_parser *lp, const char **line, const char *end, union kap_cell *ret)
{
    const struct kap_line_predicted_key *g = lp->layout->keys;
    const char *p = *line;
    for (uint32_t n = 0; n < KAP_LINE_FIELDS; p++, g++) {
        if (!is_predicted_key(g, p, end) && !parse_unpredicted_key(lp, n, p))
            return 0;
        p += g->n;
        struct kap_value v;
        const char *stop = kap_has_bytes(p, end, 10) ? kap_line_parse_short_number(p, &v) : NULL;
        if (stop && kap_ends_value(stop, end) && (v.type == g->type || lp->opts->discard))
            ret[n].i = v.i;
        else if (!(stop = parse_unpredicted_value(lp, n, p, &ret[n])))
            return 0;
        n++;
        p = stop;
        if (kap_at_end(p, end) || *p != ',') {
            *line = p;
            return n;
        }
    }
    return 0;
}

#ifdef KAP_LINE_VECTORS
/* Works like a fields_fn, but finds the ends of the values with AVX2. If `wanted` is false, the values are only
 * validated. */
KAP_WITH_AVX2 uint32_t scan_fields_avx2(struct kap_line_parser *lp, const char **line, bool wanted, union kap_cell *ret)
{
    const struct kap_line_predicted_key *g = lp->layout->keys;
    const char *p = *line, *from = p;
    uint64_t ends = kap_line_find_ends(from);
    for (uint32_t n = 0; n < KAP_LINE_FIELDS; p++, g++) {
        if (!is_predicted_key_avx2(g, p) && !parse_unpredicted_key(lp, n, p))
            return 0;
        p += g->n;
        if (ends == 0)
            ends = kap_line_find_ends(from = p);
        const char *stop = from + _tzcnt_u64(ends);
        const enum kap_type type = kap_line_parse_number_avx2(p, stop, wanted, &ret[n]);
        if (type == KAP_MISSING || (wanted && type != g->type)) {
            const char *end = parse_unpredicted_value(lp, n, p, &ret[n]);
            if (!end)
                return 0;
            if (end != stop) /* The value is a string, or is longer than the part that was scanned. */
                ends = kap_line_find_ends(from = stop = end);
        }
        ends = _blsr_u64(ends);
        p = stop;
        n++;
        if (*p != ',') {
            *line = p;
            return *p == ' ' || *p == '\n' ? n : 0;
        }
    }
    return 0;
}

/* The fields_fn for AVX2. */
__attribute__((target("avx2,bmi,bmi2,prfchw"))) static inline uint32_t
parse_fields_avx2(struct kap_line_parser *lp, const char **line, const char *end, union kap_cell *ret)
{
    return scan_fields_avx2(lp, line, true, ret);
}

/* Validates the fields at *line, 64 characters at a time, and advances *line past them. Returns false if a key is
 * unusual, or if a value is anything but a number without sign and exponent. */
KAP_WITH_AVX2 bool skip_plain_numbers(const char **line)
{
    for (const char *from = *line;;) {
        const uint64_t all = kap_line_find_ends(from), last = all & ~kap_line_find_range(from, ',', ',');
        const uint64_t ends = all & _blsmsk_u64(last);
        if (ends == 0)
            return false;
        const unsigned stop = 63 - (unsigned)__builtin_clzll(ends);
        if (!kap_line_are_plain_fields(from, ends, stop))
            return false;
        from += stop;
        if (last) {
            *line = from;
            return *from == ' ' || *from == '\n';
        }
        from++;
    }
}

/* The fields_fn for AVX2 if no task reads the fields, which are then only validated. A measurement that had values
 * other than plain numbers is likely to have them again. Its remaining lines in the batch are therefore checked value
 * by value at once, and not twice. */
__attribute__((target("avx2,bmi,bmi2,prfchw"))) static inline uint32_t
validate_fields_avx2(struct kap_line_parser *lp, const char **line, const char *end, union kap_cell *ret)
{
    if (lp->layout->mixed_batch != lp->nbatches) {
        const char *p = *line;
        if (skip_plain_numbers(&p)) {
            *line = p;
            return 1; /* The number of these fields is not used. */
        }
        lp->layout->mixed_batch = lp->nbatches;
    }
    return scan_fields_avx2(lp, line, false, ret);
}
#endif

/* Parses a timestamp that differs from the previous one, and remembers its text. Returns the end of the line, or
 * NULL. */
static const char *parse_new_timestamp(struct kap_line_parser *lp, const char *p, int64_t *ret_ns)
{
    uint64_t m = 0;
    const char *stop = kap_line_parse_digits(p, lp->end, &m);
    const size_t n = (size_t)(stop - p);
    if (n == 0 || n > 19 || m > (uint64_t)lp->max_timestamp || (stop < lp->end && *stop != '\n'))
        return NULL;
    *ret_ns = (int64_t)m * (lp->opts->unit_ns ? lp->opts->unit_ns : kap_line_guess_unit(m));
    if (stop < lp->end && n >= 8) {
        lp->time.first = kap_load_eight(p);
        lp->time.ninth = n >= 16 ? kap_load_eight(p + 8) : 0;
        lp->time.last = kap_load_eight(stop - 7);
        lp->time.n = (uint32_t)n + 1;
        lp->time.ns = *ret_ns;
    }
    return stop;
}

/* Parses the timestamp, and returns the end of the line or NULL. Clients send many points with the same time, so the
 * text is first compared with the previous timestamp. */
ALWAYS_INLINE const char *parse_timestamp(struct kap_line_parser *lp, const char *p, const char *end, int64_t *ret_ns)
{
    const uint32_t n = lp->time.n;
    if (n && kap_has_bytes(p, end, 20) && kap_load_eight(p) == lp->time.first &&
        kap_load_eight(p + n - 8) == lp->time.last && (n <= 16 || kap_load_eight(p + 8) == lp->time.ninth)) {
        *ret_ns = lp->time.ns;
        return p + n - 1;
    }
    return parse_new_timestamp(lp, p, ret_ns);
}

/* --- Lines whose fields come in varying order --- */

/* Parses the value at `p` into a raw field. Returns the address after it, or NULL. */
ALWAYS_INLINE const char *parse_raw_value(struct kap_line_parser *lp, const char *p, struct kap_line_raw_field *ret)
{
    struct kap_value v;
    p = parse_value(lp, p, &v);
    if (!p)
        return NULL;
    ret->type = v.type;
    store_value(lp, &v, &ret->cell);
    return p;
}

/* Parses the field at `p`, whose name is all that precedes the next '='. Returns the address after it, or NULL. */
static const char *parse_raw_field(struct kap_line_parser *lp, const char *p, struct kap_line_raw_field *ret)
{
    const char *equals = find_stop(p, lp->end, '=');
    ret->name = kap_strn(p, (size_t)(equals - p));
    return equals != lp->end && *equals == '=' ? parse_raw_value(lp, equals + 1, ret) : NULL;
}

/* Like a fields_fn, but for raw fields. */
static uint32_t parse_raw_fields(struct kap_line_parser *lp, const char **line, struct kap_line_raw_field *ret)
{
    const char *p = *line;
    for (uint32_t n = 0; n < KAP_LINE_FIELDS && (p = parse_raw_field(lp, p, &ret[n++])); p++)
        if (p == lp->end || *p != ',') {
            *line = p;
            return n;
        }
    return 0;
}

#ifdef KAP_LINE_VECTORS
static bool has_avx2(void)
{
    return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi") && __builtin_cpu_supports("bmi2");
}

/* Like parse_raw_fields(), for a line that READ_AHEAD_BYTES follow. */
__attribute__((target("avx2,bmi,bmi2,prfchw"))) static uint32_t
parse_raw_fields_avx2(struct kap_line_parser *lp, const char **line, struct kap_line_raw_field *ret)
{
    const char *p = *line;
    for (uint32_t n = 0; n < KAP_LINE_FIELDS; p++) {
        struct kap_line_raw_field *field = &ret[n++];
        const size_t length = _tzcnt_u64(kap_line_find_ends(p));
        field->name = kap_strn(p, _tzcnt_u64(kap_line_find_range(p, '=', '=')));
        field->type = kap_line_parse_number_avx2(p + field->name.n + 1, p + length, true, &field->cell);
        if (field->type != KAP_MISSING && length < 64)
            p += length;
        else if (field->name.n < length)
            p = parse_raw_value(lp, p + field->name.n + 1, field);
        else
            p = parse_raw_field(lp, p, field);
        if (!p)
            return 0;
        if (*p != ',') {
            *line = p;
            return *p == ' ' || *p == '\n' ? n : 0;
        }
    }
    return 0;
}
#endif

/* Stores the values in the batch's next cells, sorted by name. Returns their shape, or NULL if the line needs the slow
 * path. The names of a known shape have been validated when it was created. */
static const struct kap_line_shape *store_sorted(struct kap_line_parser *lp, const struct kap_family *family,
                                                 const struct kap_line_raw_field *fields, uint32_t n)
{
    union kap_cell *cells = lp->out->cells + lp->out->ncells;
    const struct kap_line_shape *shape = kap_line_store_known(family, fields, n, lp->end, cells);
    if (shape)
        return shape;
    const struct kap_sym *keys[KAP_LINE_FIELDS];
    for (uint32_t i = 0; i < n; i++)
        if (!(keys[i] = parse_plain_key(lp, fields[i].name.p)))
            return NULL;
    return kap_line_store_new(lp->out, family, fields, keys, n, cells);
}

/* Parses the fields and timestamp of a line whose measurement has no fixed order of fields, and appends the point with
 * its fields sorted. Returns the end of the line, or NULL. */
static __attribute__((noinline)) const char *parse_shuffled_line(struct kap_line_parser *lp, struct kap_series *s,
                                                                 const char *p, const char *end)
{
    struct kap_line_batch *b = lp->out;
    struct kap_line_raw_field fields[KAP_LINE_FIELDS];
    uint32_t n;
    if (lp->next) { /* The series keys of such agents are often longer than what the prediction has prefetched. */
        kap_prefetch((const char *)lp->next + 128);
        kap_prefetch((const char *)lp->next + 192);
    }
#ifdef KAP_LINE_VECTORS
    if (!end && !lp->opts->portable && has_avx2())
        n = parse_raw_fields_avx2(lp, &p, fields);
    else
#endif
        n = parse_raw_fields(lp, &p, fields);
    const struct kap_line_shape *shape = n ? store_sorted(lp, s->family, fields, n) : NULL;
    if (!shape)
        return NULL;
    int64_t time_ns = lp->default_ns;
    if (p == lp->end || *p != ' ')
        b->assigned_ns = time_ns;
    else if (!(p = parse_timestamp(lp, p + 1, lp->end, &time_ns)))
        return NULL;
    b->points[b->n++] = (struct kap_line_point){ s, time_ns, shape, (uint32_t)b->ncells, s->id };
    b->ncells += n;
    return p;
}

/* --- The line loop --- */

/* Parses one line and appends its point. Returns the end of the line, or NULL if the line needs the slow path. */
ALWAYS_INLINE const char *parse_line(struct kap_line_parser *lp, const char *p, const char *end, bool wanted,
                                     fields_fn *read_fields)
{
    struct kap_series *s = parse_series(lp, p);
    if (!s)
        return NULL;
    p += s->nkey + 1;
    struct kap_line_batch *b = lp->out;
    KAP_GROW(b->cells, b->cap_cells, b->ncells + KAP_LINE_FIELDS);
    KAP_GROW(b->points, b->cap, b->n + 1);
    if (wanted) {
        /* This memory was last in the cache of another processor, which ran the tasks on an earlier batch. */
        kap_prefetch(b->points + b->n + PREFETCH_POINTS);
        kap_prefetch(b->cells + b->ncells + PREFETCH_POINTS * 2);
    }
    if (__builtin_expect(wanted && !lp->layout, 0))
        return parse_shuffled_line(lp, s, p, end);
    const uint32_t n = read_fields(lp, &p, end, b->cells + b->ncells);
    const struct kap_line_shape *shape = n == 0 ? NULL : wanted ? get_shape(lp, n) : &kap_line_no_fields;
    if (!shape)
        return NULL;
    int64_t time_ns = lp->default_ns;
    if (!kap_at_end(p, end) && *p == ' ') {
        p = parse_timestamp(lp, p + 1, end, &time_ns);
        if (!p)
            return NULL;
    } else {
        b->assigned_ns = time_ns;
    }
    b->points[b->n++] = (struct kap_line_point){ s, time_ns, shape, (uint32_t)b->ncells, s->id };
    b->ncells += wanted ? n : 0;
    return p;
}

/* Parses the lines that begin before `limit`, and returns the start of the first one that it has not parsed. It stops
 * at empty lines, comments and leading white space, which all begin with a character up to '#'. */
ALWAYS_INLINE const char *parse_lines(struct kap_line_parser *lp, const char *p, const char *end, const char *limit,
                                      bool wanted, fields_fn *read_fields)
{
    while (p < limit && (unsigned char)*p > '#') {
        const char *next = parse_line(lp, p, end, wanted, read_fields);
        if (!next)
            break;
        p = next + 1;
    }
    return p;
}

static const char *parse_lines_portable(struct kap_line_parser *lp, const char *p, const char *limit)
{
    return parse_lines(lp, p, NULL, limit, !lp->opts->discard, parse_fields);
}

#ifdef KAP_LINE_VECTORS
__attribute__((target("avx2,bmi,bmi2,prfchw"))) static const char *parse_lines_avx2(struct kap_line_parser *lp,
                                                                                    const char *p, const char *limit)
{
    return parse_lines(lp, p, NULL, limit, true, parse_fields_avx2);
}

__attribute__((target("avx2,bmi,bmi2,prfchw"))) static const char *validate_lines_avx2(struct kap_line_parser *lp,
                                                                                       const char *p, const char *limit)
{
    return parse_lines(lp, p, NULL, limit, false, validate_fields_avx2);
}
#endif

static const char *parse_last_lines(struct kap_line_parser *lp, const char *p)
{
    return parse_lines(lp, p, lp->end, lp->end, !lp->opts->discard, parse_fields);
}

void kap_line_begin_fast_path(struct kap_line_parser *lp, struct kap_str body)
{
    lp->end = body.p + body.n;
    lp->last_newline = body.n > READ_AHEAD_BYTES ? memrchr(body.p, '\n', body.n - READ_AHEAD_BYTES) : NULL;
    lp->time.n = 0;
}

const char *kap_line_parse_fast(struct kap_line_parser *lp, const char *p)
{
    if (lp->last_newline && p <= lp->last_newline) {
#ifdef KAP_LINE_VECTORS
        if (!lp->opts->portable && has_avx2())
            p = lp->opts->discard ? validate_lines_avx2(lp, p, lp->last_newline)
                                  : parse_lines_avx2(lp, p, lp->last_newline);
        else
#endif
            p = parse_lines_portable(lp, p, lp->last_newline);
        if (p <= lp->last_newline)
            return p;
    }
    return parse_last_lines(lp, p);
}
