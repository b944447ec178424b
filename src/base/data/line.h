/* Parses and writes InfluxDB line protocol, the text format in which points are written: "cpu,host=a value=1.5,n=2i
 * 1500000000".
 *
 * The parser turns a body of lines into a batch of compact points. A point refers to its series (measurement and tags)
 * in the shared series cache, and to a shape, which lists its field names and types. Its values are in cells of eight
 * bytes each.
 *
 * A bad line is rejected alone: the other lines are accepted, and the error quotes it as InfluxDB does. Unsigned
 * integers (7u) become signed ones. Ordinary lines take a fast path, which predicts the series and the order of the
 * fields from earlier lines. Lines with escapes, stray quotes or errors take a slow path, which follows the format step
 * by step.
 *
 * A batch owns its points, fields and strings, and pins its series so that they are not freed. A parser and a batch are
 * each used by one thread at a time, while the cache is thread-safe. */
#ifndef KAP_BASE_DATA_LINE_H
#define KAP_BASE_DATA_LINE_H

#include "base/containers/buf.h"
#include "base/data/point.h"
#include "base/data/series.h"
#include "base/memory/arena.h"

/* Longest series key (the measurement and tags of a line), in bytes. */
#define KAP_LINE_KEY_MAX 65535

/* Most fields of a point that uses cells. A point with more has its values in a shape of its own. */
enum { KAP_LINE_FIELDS = 64 };

/* A shape: the names and types of a point's fields, in their order. */
struct kap_line_shape {
    /* The family (a measurement in one database and retention policy) of all points with this shape, or NULL if they
     * may have several. */
    const struct kap_family *family;
    uint32_t n;
    /* The shape belongs to a single point, whose values are in `fields` instead of in cells. */
    bool has_values;
    struct kap_field fields[];
};

/* A parsed point. */
struct kap_line_point {
    struct kap_series *series;
    int64_t time_ns;
    /* Usually shared with other points that have the same fields. */
    const struct kap_line_shape *shape;
    /* Index of the point's first value in the batch's `cells`. */
    uint32_t first_cell;
    /* Copy of `series->id`. */
    uint32_t series_id;
};

/* The points of one write. Initialize it with zeros. The layout is compact because a thread that runs tasks reads, on
 * another processor, what the parser has written. */
struct kap_line_batch {
    /* A field whose unsigned value was too large and was clamped to INT64_MAX, or NULL. */
    const struct kap_sym *clamped_field;
    struct kap_line_point *points;
    size_t n, cap;
    /* The field values of the points. */
    union kap_cell *cells;
    size_t ncells, cap_cells;
    /* Holds shapes and strings. Created on first use. */
    struct kap_arena *arena;
    struct kap_series_cache *cache;
    /* Keeps the series of the points from being freed. May be NULL. */
    struct kap_series_pin *pin;
    /* The time that was given to lines without a timestamp, or 0 if every line had one. */
    int64_t assigned_ns;
};

/* Removes all points and releases the pin, but keeps the memory for reuse. */
void kap_line_batch_clear(struct kap_line_batch *b);
/* Releases the pin and frees all memory of the batch, which is then empty and may be used again. */
void kap_line_batch_done(struct kap_line_batch *b);
/* Returns the bytes that the batch has allocated. */
size_t kap_line_batch_bytes(const struct kap_line_batch *b);
/* Like kap_line_batch_bytes(), but without the unused capacity of the batch's arrays. */
size_t kap_line_batch_used(const struct kap_line_batch *b);
/* Storage for the fields of one point that kap_line_batch_point() expands. */
struct kap_line_field_buf {
    struct kap_field fields[KAP_LINE_FIELDS];
};

/* Expands the i-th point of the batch into *ret, whose `group` is NULL. The result points into the batch and the field
 * buffer, and is valid as long as both are unchanged. */
void kap_line_batch_point(const struct kap_line_batch *b, size_t i, struct kap_line_field_buf *field_buf,
                          struct kap_point *ret);

struct kap_line_options {
    /* The unit of timestamps. If it is 0, each timestamp gets the unit that gives a date near the present. */
    int64_t unit_ns;
    /* The time for lines without a timestamp. It is rounded down to the unit. */
    int64_t now_ns;
    /* The expected size of the whole body, or 0 if it is unknown. It is used to allocate memory for the points in
     * advance. */
    size_t expected_bytes;
    /* Only validate and count the lines. The points have no fields. */
    bool discard;
    /* An integer with the suffix "i" may be as large as an unsigned one, and is then clamped in the same way. */
    bool caps_integers;
    /* Use only the slow path. For tests. */
    bool slow_path_only;
    /* Do not use AVX2 instructions. For tests. */
    bool portable;
    /* Optional callback for each rejected line. `number` counts from 1, without comments and empty lines. */
    void (*bad_line)(void *ctx, size_t number, struct kap_str line, const char *why);
    void *bad_line_ctx;
};

struct kap_line_parser;

/* Creates a parser, which can be reused for many bodies. kap_line_parser_free() frees it, and accepts NULL. */
struct kap_line_parser *kap_line_parser_new(void);
void kap_line_parser_free(struct kap_line_parser *lp);
/* Returns the length in nanoseconds of a unit such as "n", "us" or "Seconds", or 0 if the name is unknown. An empty
 * name means nanoseconds. */
int64_t kap_line_precision(struct kap_str precision);
/* Returns InfluxDB 1's name for a unit: "n", "u", "ms", "s", "m" or "h". `unit_ns` must be the length of one of
 * these. */
const char *kap_line_precision_name(int64_t unit_ns);
/* Replaces the content of `out` with the points of the valid lines in `body`. `source` is the database and retention
 * policy that they are written to. If there are bad lines, it returns an error that quotes as many of them as fit, and
 * `out` still has the valid ones. */
enum kap_status kap_line_parse(struct kap_line_parser *lp, struct kap_series_cache *cache,
                               const struct kap_source *source, struct kap_str body,
                               const struct kap_line_options *opts, struct kap_line_batch *out, struct kap_error *err);
/* The next four functions work like kap_line_parse() for a body that arrives in chunks, which may be cut anywhere.
 * Each chunk is parsed at once, while it is in the processor's caches, and an incomplete line is buffered until the
 * next one. The batch's pin exists from the start, so no series that is evicted from the cache meanwhile is freed until
 * the batch is cleared. */
void kap_line_begin_chunks(struct kap_line_parser *lp, struct kap_series_cache *cache, const struct kap_source *source,
                           const struct kap_line_options *opts, struct kap_line_batch *out);
/* Parses the next chunk into the batch. Bad lines are reported by kap_line_end_chunks(). */
void kap_line_add_chunk(struct kap_line_parser *lp, struct kap_str text);
/* Returns the length of the buffered text, which begins with an incomplete line. That line is more than half of it,
 * apart from the latest chunk. */
size_t kap_line_count_buffered_bytes(const struct kap_line_parser *lp);
/* Parses any buffered last line and completes the batch. Returns the same result as kap_line_parse(). */
enum kap_status kap_line_end_chunks(struct kap_line_parser *lp, struct kap_error *err);

/* The parts of a line in which a name can stand. Each part has its own rules for escaping. */
enum kap_line_place { KAP_LINE_MEASUREMENT = 1, KAP_LINE_TAG = 2 /* key or value */, KAP_LINE_FIELD_KEY = 4 };
/* Appends a name, escaped for the given part of a line. What the format cannot express is written as Telegraf does: a
 * newline becomes \n, and trailing backslashes are left out. In a field key, backslashes before an escaped character
 * are left out too. */
void kap_line_write_name(struct kap_buf *b, struct kap_str s, enum kap_line_place place);
/* Returns whether kap_line_write_name() would write anything, that is, whether `s` has a character other than a
 * backslash. */
bool kap_line_has_name(struct kap_str s);
/* Appends a point as a line with its newline. Tags and fields keep their order, the time is in units of `unit_ns`, and
 * floats have no exponent, as in InfluxDB. Tags with an empty key or value are left out, and so are fields that are
 * missing, NaN or infinite. If no field remains, nothing is written. */
void kap_line_write(struct kap_buf *b, const struct kap_point *p, int64_t unit_ns);

#endif
