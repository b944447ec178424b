/* InfluxDB line protocol: "cpu,host=a value=1.5,n=2i 1500000000".
 * A bad line costs itself alone: the others are taken, and the error names it as InfluxDB does. Unsigned integers (7u) become
 * integers. Usual lines take a path in one pass, with guesses from the line before (the next series, the order of
 * the fields); whatever is unusual in a line (escapes, stray quotes, errors) goes through a second parser
 * that follows the format step by step.
 *
 * Ownership: a batch owns points, fields and strings, and holds its series by a pin; it may be used again
 * after kap_line_batch_clear(). Threads: a parser and a batch each belong to one thread at a time; the cache
 * is shared. */
#ifndef KAP_BASE_DATA_LINE_H
#define KAP_BASE_DATA_LINE_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/data/point.h"
#include "base/data/series.h"

#define KAP_LINE_KEY_MAX 65535

enum { KAP_LINE_FIELDS = 64 }; /* points with more are kept whole */

/* What fields points have: names in their order, and types. */
struct kap_line_shape {
    const struct kap_family *family; /* of all these points; NULL: they have several */
    uint32_t n;
    bool has_values; /* of one point alone, whose values are there too */
    struct kap_field fields[];
};

struct kap_line_point {
    struct kap_series *series;
    int64_t time_ns;
    const struct kap_line_shape *shape; /* neighbours with the same fields share one */
    uint32_t first_cell;                /* its values are in kap_line_batch.cells from there on */
    uint32_t series_id;
};

/* A worker reads on one processor what was parsed on another, so points take little room. */
struct kap_line_batch {
    const struct kap_sym
        *clamped_field; /* a field whose unsigned value was above the range of integers; NULL: none was */
    struct kap_line_point *points;
    size_t n, cap;
    union kap_cell *cells;
    size_t ncells, cap_cells;
    struct kap_arena *arena; /* shapes and strings; made when needed */
    struct kap_series_cache *cache;
    struct kap_series_pin *pin;
    int64_t assigned_ns; /* the time that lines without one were given; 0: each line has one */
};

void kap_line_batch_clear(struct kap_line_batch *b); /* keeps memory for reuse */
void kap_line_batch_done(struct kap_line_batch *b);
size_t kap_line_batch_bytes(const struct kap_line_batch *b); /* held */
size_t kap_line_batch_used(const struct kap_line_batch *b);
/* The i-th point, for as long as `room` and the batch are there; group NULL. */
struct kap_line_field_buf {
    struct kap_field fields[KAP_LINE_FIELDS];
};
void kap_line_batch_point(const struct kap_line_batch *b, size_t i, struct kap_line_field_buf *field_buf,
                          struct kap_point *ret);

struct kap_line_options {
    int64_t unit_ns; /* of timestamps; 0: that in which each of them is of our days */
    int64_t now_ns;  /* for lines without one; cut to whole units */
    /* bytes of the whole body, if it arrives in pieces and this is known: memory for its points is allocated at
     * once */
    size_t expected_bytes;
    bool discard;        /* check and count only: points come without fields */
    bool slow_path_only; /* the second parser only; for tests */
    bool portable;       /* no instructions that only some processors have; for tests */
    /* Called for each line that cannot be taken, with its number among those that are no comments. NULL is fine. */
    void (*bad_line)(void *ctx, size_t number, struct kap_str line, const char *why);
    void *bad_line_ctx;
};

struct kap_line_parser;

struct kap_line_parser *kap_line_parser_new(void);
void kap_line_parser_free(struct kap_line_parser *lp);
/* The unit that is meant by "n", "us", "Seconds", .. in nanoseconds; 0: none. No text is a nanosecond. */
int64_t kap_line_precision(struct kap_str precision);
/* That unit in the words of InfluxDB 1: "n", "u", "ms", "s", "m" or "h". */
const char *kap_line_precision_name(int64_t unit_ns);
/* Puts the good lines into the batch. On failure the text names the bad ones, as far as there is room for them. */
enum kap_status kap_line_parse(struct kap_line_parser *lp, struct kap_series_cache *cache,
                               const struct kap_source *source, struct kap_str body,
                               const struct kap_line_options *opts, struct kap_line_batch *out, struct kap_error *err);
/* The same for a body that arrives in pieces, wherever they are cut. Each is read while it is in the processor's
 * caches. An incomplete line waits for the next piece. The series cache keeps all series that leave it until the
 * batch is cleared. */
void kap_line_begin_chunks(struct kap_line_parser *lp, struct kap_series_cache *cache, const struct kap_source *source,
                           const struct kap_line_options *opts, struct kap_line_batch *out);
void kap_line_add_chunk(struct kap_line_parser *lp, struct kap_str text);
enum kap_status kap_line_end_chunks(struct kap_line_parser *lp, struct kap_error *err);

enum kap_line_place { KAP_LINE_MEASUREMENT = 1, KAP_LINE_TAG = 2 /* key or value */, KAP_LINE_FIELD_KEY = 4 };
/* Writes a name, escaped for its place in a line. What the format cannot express is written as Telegraf does: a newline
 * becomes \n. Backslashes at the end are left out, and in a field key also those before an escaped character. */
void kap_line_write_name(struct kap_buf *b, struct kap_str s, enum kap_line_place place);
bool kap_line_has_name(struct kap_str s); /* something would be written */
/* Writes a point as a line with its newline: tags and fields in the point's order, escaped, time in units.
 * Null fields are left out; a point without any other field writes nothing. Floats as influxdb writes them
 * (no exponent). */
void kap_line_write(struct kap_buf *b, const struct kap_point *p, int64_t unit_ns);

#endif
