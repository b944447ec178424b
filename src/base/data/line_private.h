/* Between line.c, line_fast_path.c, line_slow_path.c, packed.c and remote_write.c. */
#ifndef KAP_BASE_DATA_LINE_PRIVATE_H
#define KAP_BASE_DATA_LINE_PRIVATE_H

#include "base/buf.h"
#include "base/data/line.h"

#include <stdatomic.h>
#include <string.h>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

enum { KAP_LINE_LAYOUTS = 32 }; /* measurements whose lines are remembered */
#define KAP_LINE_TIME_MAX (INT64_MAX - 1)

/* A field's key with the '=' behind it, to be compared at once. */
struct kap_line_predicted_key {
    const struct kap_sym *key;
    /* sixteen characters of the line, with the mask, are this text; a text that cannot be: no guess */
    uint64_t text[2], mask[2];
    uint32_t n;         /* with the '=' */
    enum kap_type type; /* of the value */
};

/* What the lines of a measurement look like: most have the same fields in the same order. */
struct kap_line_layout {
    const struct kap_family *family;
    struct kap_line_predicted_key keys[KAP_LINE_FIELDS];
    const struct kap_line_shape *shapes[KAP_LINE_FIELDS]; /* of the first 1, 2, .. fields */
    uint64_t valid_shapes;                                /* bit set: that shape is there, and right */
    uint64_t batch;                                       /* that they belong to */
    uint64_t mixed_batch; /* the latest in which a line that no task reads had other values than plain numbers */
};

/* The bad lines of a body. */
struct kap_line_failures {
    enum kap_status st;
    size_t n, nquoted;     /* named: in the message */
    struct kap_error *err; /* NULL: no message is needed */
};

struct kap_line_chunks; /* line_chunks.c */

struct kap_line_parser {
    /* this call's */
    struct kap_series_cache *cache;
    const struct kap_source *source;
    const struct kap_line_options *opts;
    struct kap_line_batch *out;
    const char *end;          /* of the body */
    const char *last_newline; /* with enough text after it to read on without checks of the end; NULL: there is none */
    int64_t default_ns, max_timestamp;
    struct kap_line_failures failures;
    struct kap_line_chunks *chunks; /* NULL: no body came in pieces yet */
    /* guesses from the lines before */
    const struct kap_series_ids *ids;
    struct kap_series *last, *next;  /* the line's before, and that which followed it last time; NULL: none */
    const struct kap_family *family; /* of the line before; NULL: there was none */
    struct kap_line_layout *layout;  /* of that measurement; NULL: its fields are shuffled */
    struct kap_line_layout *layouts[KAP_LINE_LAYOUTS];
    uint64_t nbatches;
    struct {
        /* eight characters each of the text with its newline, the second from the ninth on */
        uint64_t first, ninth, last;
        uint32_t n; /* with the newline; 0: no guess yet */
        int64_t ns;
    } time;
    struct kap_buf scratch;
    struct {
        struct kap_field *v;
        size_t n, cap;
    } fields;              /* of a line that is read with care */
    uint32_t *field_slots; /* of a line with many fields: by its key each field's number, from 1 */
    size_t nfield_slots;   /* a power of two */
};

/* Every parse begins with the first and ends with the second, which returns whether there were bad lines. The series cache is
 * locked between them. */
void kap_line_begin(struct kap_line_parser *lp, struct kap_series_cache *cache, const struct kap_source *source,
                    const struct kap_line_options *opts, struct kap_line_batch *out);
enum kap_status kap_line_finish(struct kap_line_parser *lp);
/* Notes what cannot be taken; `text` is named in the message. */
void kap_line_reject(struct kap_line_parser *lp, struct kap_str text, const struct kap_error *why);
/* Reads lines. With `more` the text ends with a newline and others follow it: a line that this newline does not end, as it is in
 * quotes, is not read. Returns where that begins; the end of the text: there is none. */
const char *kap_line_read(struct kap_line_parser *lp, struct kap_str text, bool more);
void kap_line_chunks_free(struct kap_line_chunks *ps); /* NULL is fine */
void kap_line_begin_fast_path(struct kap_line_parser *lp, struct kap_str body);
/* Lines from p on, up to the first that does not have the usual form (its beginning is returned), or all (past the end). */
const char *kap_line_parse_fast(struct kap_line_parser *lp, const char *p);
/* The next line is of series `s`, which is lp->next. */
static inline void kap_line_advance_series(struct kap_line_parser *lp, struct kap_series *s)
{
    const uint32_t next_id = atomic_load_explicit(&s->next_id, memory_order_relaxed);
    kap_series_mark_used(s);
    lp->last = s;
    lp->next = next_id < lp->ids->n ? lp->ids->v[next_id] : NULL;
    if (lp->next) { /* it will be asked for soon */
        __builtin_prefetch(lp->next);
        __builtin_prefetch((const char *)lp->next + 64);
    }
}
/* The same of any other. */
static inline void kap_line_learn_series(struct kap_line_parser *lp, struct kap_series *s)
{
    if (lp->last && atomic_load_explicit(&lp->last->next_id, memory_order_relaxed) != s->id)
        atomic_store_explicit(&lp->last->next_id, s->id, memory_order_relaxed);
    kap_line_advance_series(lp, s);
}

#ifdef __SSE2__
static inline __m128i kap_line_compare_sixteen(const void *a, const void *b)
{
    return _mm_cmpeq_epi8(_mm_loadu_si128(a), _mm_loadu_si128(b));
}
#endif

/* Whether the text at p, of which as much can be read, is `s`. */
static inline __attribute__((always_inline)) bool kap_line_bytes_equal(struct kap_str s, const char *p)
{
    uint64_t x, y;
    uint32_t u, v;
    size_t i = 0;
#ifdef __SSE2__
    if (s.n >= 16) {
        __m128i same = kap_line_compare_sixteen(s.p, p) & kap_line_compare_sixteen(s.p + s.n - 16, p + s.n - 16);
        for (i = 16; i + 16 < s.n; i += 16)
            same &= kap_line_compare_sixteen(s.p + i, p + i);
        return _mm_movemask_epi8(same) == 0xffff;
    }
#endif
    if (s.n >= 8) {
        for (; i + 8 < s.n; i += 8) {
            memcpy(&x, s.p + i, 8);
            memcpy(&y, p + i, 8);
            if (x != y)
                return false;
        }
        memcpy(&x, s.p + s.n - 8, 8); /* some of the last eight bytes may be looked at twice */
        memcpy(&y, p + s.n - 8, 8);
        return x == y;
    }
    if (s.n >= 4) {
        memcpy(&u, s.p, 4);
        memcpy(&v, p, 4);
        if (u != v)
            return false;
        i = s.n - 4;
        memcpy(&u, s.p + i, 4);
        memcpy(&v, p + i, 4);
        return u == v;
    }
    while (i < s.n && s.p[i] == p[i])
        i++;
    return i == s.n;
}

/* The unit in which a time is of our days, as InfluxDB 3 guesses it. */
static inline int64_t kap_line_guess_unit(uint64_t units)
{
    return units < 5000000000 ? 1000000000 : units < 5000000000000 ? 1000000 : units < 5000000000000000 ? 1000 : 1;
}

/* Looks the key part up, adds it when it is new. */
enum kap_status kap_line_get_series(struct kap_line_parser *lp, struct kap_str key, struct kap_series **ret,
                                    struct kap_error *err);
/* A point with fields of its own. */
void kap_line_push_own_shape(struct kap_line_parser *lp, struct kap_series *s, int64_t time_ns,
                             const struct kap_field *fields, size_t n);
extern const struct kap_line_shape kap_line_no_fields; /* of all points if no task reads the fields */
/* Names and types are filled in by the caller. */
struct kap_line_shape *kap_line_shape_new(struct kap_line_batch *b, size_t n);
struct kap_str kap_line_copy_text(struct kap_line_batch *b, struct kap_str s); /* a copy */
/* for a cell; the text is not copied */
const struct kap_str *kap_line_box_string(struct kap_line_batch *b, struct kap_str s);

/* Any line, without its newline and leading white space. */
enum kap_status kap_line_parse_slow(struct kap_line_parser *lp, struct kap_str line, struct kap_error *err);
/* End of the line that starts at p: quotes in the field part may hold newlines, a backslash hides what
 * follows. */
const char *kap_line_find_end(const char *p, const char *end);
/* Sets *ret to the time of a timestamp in units; unit_ns 0: as in struct kap_line_options. */
enum kap_status kap_line_convert_time(int64_t units, int64_t unit_ns, int64_t *ret_ns, struct kap_error *err);

#endif
