/* The internals of the line protocol parser (base/data/line.h). They are shared by its source files, and by the readers
 * of binary formats that produce the same batches of points (packed.c, logged_read.c, remote_write.c).
 *
 * The fast path (line_fast_path.c) parses ordinary lines in one pass. It predicts the series, the field keys and the
 * timestamp from earlier lines, and only verifies the prediction. The slow path (line_slow_path.c) parses all other
 * lines and reports errors.
 *
 * A source is the database and retention policy that points are written to. A series key is the start of a line
 * ("cpu,host=a"), and a family is all series of one measurement in a source. A shape is a list of field names and
 * types, and a cell holds one field value. A parser is used by one thread at a time. */
#ifndef KAP_BASE_DATA_LINE_PRIVATE_H
#define KAP_BASE_DATA_LINE_PRIVATE_H

#include "base/containers/buf.h"
#include "base/data/line.h"
#include "base/data/name_limit.h"
#include "base/memory/prefetch.h"

#include <stdatomic.h>
#include <string.h>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

enum { KAP_LINE_LAYOUTS = 32 }; /* Number of measurements for which a parser keeps predictions. */
/* The latest valid timestamp, in nanoseconds. */
#define KAP_LINE_TIME_MAX (INT64_MAX - 1)

/* The predicted key and type of one field, prepared so that the key and its '=' can be compared in one step. */
struct kap_line_predicted_key {
    const struct kap_sym *key;
    /* The key matches if the next 16 characters of the line, ANDed with `mask`, equal `text`. If there is no prediction
     * or the key is too long, `text` has a value that never matches. */
    uint64_t text[2], mask[2];
    /* Length of the key and its '='. */
    uint32_t n;
    /* Type of the field's value. */
    enum kap_type type;
};

/* The predicted fields of one measurement. Most of its lines have the same fields in the same order. */
struct kap_line_layout {
    const struct kap_family *family;
    struct kap_line_predicted_key keys[KAP_LINE_FIELDS];
    /* shapes[i] is the shape of a line that has the first i + 1 keys. */
    const struct kap_line_shape *shapes[KAP_LINE_FIELDS];
    /* Bit i is set if shapes[i] exists and is up to date. */
    uint64_t valid_shapes;
    /* Number of the batch that owns `shapes`. */
    uint64_t batch;
    /* Number of the latest batch in which a line that was only validated (option `discard`) had values other than plain
     * numbers. */
    uint64_t mixed_batch;
};

/* The errors in the body that is being parsed. */
struct kap_line_failures {
    /* Status of the latest bad line, or KAP_OK. */
    enum kap_status st;
    /* Number of bad lines, and how many of them the message quotes. */
    size_t n, nquoted;
    /* The losses that the limit of names has caused. */
    enum kap_name_loss name_loss;
    /* Receives the message. May be NULL. */
    struct kap_error *err;
};

struct kap_line_chunks; /* Defined in line_chunks.c. */

struct kap_line_parser {
    /* The arguments of the current parse. */
    struct kap_series_cache *cache;
    const struct kap_source *source;
    const struct kap_line_options *opts;
    struct kap_line_batch *out;
    /* End of the text that is being parsed. */
    const char *end;
    /* The last newline after which enough text follows to parse the lines before it without bounds checks, or NULL. */
    const char *last_newline;
    /* The time for lines without a timestamp, and the largest valid timestamp in the unit of the body. */
    int64_t default_ns, max_timestamp;
    struct kap_line_failures failures;
    /* State for a body that arrives in chunks. NULL until it is first needed. */
    struct kap_line_chunks *chunks;
    /* The cache's series by ID, for looking up the predicted series. */
    const struct kap_series_ids *ids;
    /* The series of the previous line, and the series that followed it last time, which is the prediction. Each may be
     * NULL. */
    struct kap_series *last, *next;
    /* Family of the previous line, or NULL. */
    const struct kap_family *family;
    /* Predictions for `family`, or NULL if its fields come in varying order. */
    struct kap_line_layout *layout;
    /* The predictions of recent families, indexed by a hash of the family's address. */
    struct kap_line_layout *layouts[KAP_LINE_LAYOUTS];
    /* Number of the current batch. It grows with each parse. */
    uint64_t nbatches;
    struct {
        /* The previous timestamp with its newline, as text: its first eight characters, its second eight, and its last
         * eight. */
        uint64_t first, ninth, last;
        /* Length of that text, or 0 if there is none yet. */
        uint32_t n;
        int64_t ns;
    } time;
    struct kap_buf scratch;
    struct {
        /* The `n` fields of the line that the slow path is parsing. */
        struct kap_field *v;
        size_t n, cap;
    } fields;
    /* Hash table that finds duplicate keys in a line with many fields. A slot has 1 + an index of `fields`, or 0 if it
     * is free. */
    uint32_t *field_slots;
    /* Size of that table, a power of two. */
    size_t nfield_slots;
};

/* Every parse starts with kap_line_begin(), which clears `out` and takes the read lock of the series cache. It ends
 * with kap_line_finish(), which releases the lock, completes the error message, and returns an error if there were bad
 * lines. */
void kap_line_begin(struct kap_line_parser *lp, struct kap_series_cache *cache, const struct kap_source *source,
                    const struct kap_line_options *opts, struct kap_line_batch *out);
enum kap_status kap_line_finish(struct kap_line_parser *lp);
/* Records that a line or point was rejected. The error message quotes `text`, and gives the message in `why` as the
 * reason. */
void kap_line_reject(struct kap_line_parser *lp, struct kap_str text, const struct kap_error *why);
/* Parses the lines of `text` into the batch, and returns where it has stopped, which is normally the end of the text.
 * `more` means that the text ends with a newline and that more will follow. If this newline is within quotes, the last
 * line is incomplete: it is not parsed, and its start is returned. */
const char *kap_line_read(struct kap_line_parser *lp, struct kap_str text, bool more);
void kap_line_chunks_free(struct kap_line_chunks *ps); /* Accepts NULL. */
/* Prepares the fast path for a new text. */
void kap_line_begin_fast_path(struct kap_line_parser *lp, struct kap_str body);
/* Parses lines from `p` on with the fast path. Returns the start of the first line that needs the slow path, or an
 * address at or after the end of the text if all lines were parsed. */
const char *kap_line_parse_fast(struct kap_line_parser *lp, const char *p);
/* Records that the current line belongs to the predicted series `s`, and predicts the series of the next line. */
static inline void kap_line_advance_series(struct kap_line_parser *lp, struct kap_series *s)
{
    const uint32_t next_id = atomic_load_explicit(&s->next_id, memory_order_relaxed);
    kap_series_mark_used(s);
    lp->last = s;
    lp->next = next_id < lp->ids->n ? lp->ids->v[next_id] : NULL;
    if (lp->next) { /* The next line is likely to need this series. */
        kap_prefetch(lp->next);
        kap_prefetch((const char *)lp->next + 64);
    }
}
/* Records that the current line belongs to `s`, which was not predicted, so that `s` is predicted after the previous
 * series next time. */
static inline void kap_line_learn_series(struct kap_line_parser *lp, struct kap_series *s)
{
    if (lp->last && atomic_load_explicit(&lp->last->next_id, memory_order_relaxed) != s->id)
        atomic_store_explicit(&lp->last->next_id, s->id, memory_order_relaxed);
    kap_line_advance_series(lp, s);
}

#ifdef __SSE2__
/* Compares 16 bytes. Each byte of the result is 0xff where they are equal, and otherwise 0. */
static inline __m128i kap_line_compare_sixteen(const void *a, const void *b)
{
    return _mm_cmpeq_epi8(_mm_loadu_si128(a), _mm_loadu_si128(b));
}
#endif

/* Returns whether the bytes at `p` equal `s`. At least `s.n` bytes must be readable there. */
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
        memcpy(&x, s.p + s.n - 8, 8); /* These bytes may overlap those already compared. */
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

/* Returns whether the bytes at `p` equal the key of the series. At least as many must be readable there. */
static inline __attribute__((always_inline)) bool kap_line_is_series_key(const struct kap_series *s, const char *p)
{
    return kap_line_bytes_equal(kap_strn(s->head, s->nhead), p) &&
           (s->nhead == s->nkey || kap_line_bytes_equal(kap_series_get_key_tail(s), p + s->nhead));
}

/* Guesses the unit of a timestamp as InfluxDB 3 does: it chooses the unit that gives a date near the present. Returns
 * nanoseconds per unit. */
static inline int64_t kap_line_guess_unit(uint64_t units)
{
    return units < 5000000000 ? 1000000000 : units < 5000000000000 ? 1000000 : units < 5000000000000000 ? 1000 : 1;
}

/* Looks up the series with this key in the cache, adds it if it is new, and updates the prediction. */
enum kap_status kap_line_get_series(struct kap_line_parser *lp, struct kap_str key, struct kap_series **ret,
                                    struct kap_error *err);
/* Appends a point whose values are stored in a shape of its own instead of in cells. The array is copied, but the text
 * of strings is not. */
void kap_line_push_own_shape(struct kap_line_parser *lp, struct kap_series *s, int64_t time_ns,
                             const struct kap_field *fields, size_t n);
extern const struct kap_line_shape kap_line_no_fields; /* The shape of points whose fields are discarded. */
/* Allocates a shape with `n` fields in the batch's arena. The caller fills in the names and types. */
struct kap_line_shape *kap_line_shape_new(struct kap_line_batch *b, size_t n);
/* Copies text into the batch's arena. */
struct kap_str kap_line_copy_text(struct kap_line_batch *b, struct kap_str s);
/* Allocates a struct kap_str in the batch's arena, for a cell to point to. The text is not copied. */
const struct kap_str *kap_line_box_string(struct kap_line_batch *b, struct kap_str s);

/* Parses one line with the slow path and appends its point. `line` has neither leading white space nor its newline. */
enum kap_status kap_line_parse_slow(struct kap_line_parser *lp, struct kap_str line, struct kap_error *err);
/* Returns whether `key` is a valid measurement with tags. The space that ends it must follow in memory. */
bool kap_line_is_valid_key(struct kap_str key);
/* Returns the newline that ends the line starting at `p`, or `end`. A newline within a quoted field value or after a
 * backslash does not end the line, unless that value lacks its closing quote. `more` says that further text follows. */
const char *kap_line_find_end(const char *p, const char *end, bool more);
/* Converts a timestamp to nanoseconds, and fails if it is out of range. If `unit_ns` is 0, the unit is guessed. */
enum kap_status kap_line_convert_time(int64_t units, int64_t unit_ns, int64_t *ret_ns, struct kap_error *err);

#endif
