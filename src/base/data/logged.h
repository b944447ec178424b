/* Encodes and decodes points in the format of the input log (inputs/log), which keeps received points on the local disk
 * so that tasks can catch up after a restart.
 *
 * The format resembles that of base/data/packed.h, but names are stored only once for many writes. A block of names
 * extends a dictionary, and blocks of points refer to its entries by number. The dictionary has families (a measurement
 * in a database and retention policy), series, shapes (lists of field names and types) and baselines. Each kind is
 * numbered from 0 in order of appearance.
 *
 * A baseline has the values of the first point of one series and shape. A *relative* point stores only how it differs
 * from its baseline, so constants take one bit, and counters lose their leading digits. A *plain* point has all values.
 *
 *    names   ('f' database policy measurement | 's' family key | 't' family n (field type)... |
 *             'b' series shape size value...)...
 *            or 'z' and such a list, compressed with Snappy
 *    points  0 0 n span... point...
 *    span    family << 1, plus 1 if times follow; its number of points; [times]
 *    times   the oldest time minus that of the previous span, and the distance to the newest. Without them, both are 0
 *    point   head [shape] [time] value...  if it is plain; without a shape, it has that of the previous plain point
 *            head [time] [mask] change...  if it is relative; without a mask, it has that of the previous such point
 *    head    distance << 3, plus 4 if the point is relative, plus 2 if a shape follows or no mask does, plus 1 if a
 *            time follows. The distance is the zigzag-encoded difference between the point's series number and the
 *            previous plain point's series number + 1. Relative points count their baseline numbers in the same way
 *    mask    a bit for each field that differs from the baseline, the lowest first, padded to whole bytes
 *    change  a value, a delta or a changed float
 *    delta   an integer's difference d to its baseline, modulo 2^64, as a signed varint. If the baseline is a multiple
 *            of 4096, it is the first of these that is a 64-bit integer: 2 * (d / 4096) + 1; 2 * d; 0 followed by d
 *    time    the difference to the previous point's time, modulo 2^64
 *    value   a float, a signed varint, one byte for a boolean, or a string
 *    float   its 8 bytes, the most significant first. Or the byte KAP_LOGGED_SHORT + n and only the first n bytes,
 *            if the others are zero, as in whole numbers; n = 7 stands for all 8
 *
 * A changed float that cannot be shortened takes 7 bytes if it is from 1/64 to below 128, as percentages and loads are,
 * and 8 bytes if its magnitude is from 2^-127 to below 2^129. Any other is a float that begins with KAP_LOGGED_SHORT +
 * n.
 *
 * That is version 3 of a block of points. In the earlier ones, spans have the family itself and always their times.
 * - Version 2, which releases up to 0.7.0 wrote, has one leading 0. All its relative points have a mask, its changed
 *   floats are floats, and a delta is always d.
 * - Version 1, which releases up to 0.4.0 wrote, has no leading 0, and its n is never 0. Its spans have absolute times,
 *   all its points are plain, and the distance in a head is shifted by 2.
 *
 * A block of points depends on no other block of points, and a reader can tell from its spans whether to skip it.
 * Varints and strings are encoded as in base/data/binary.h. The caller owns writers and dictionaries, and uses each
 * from one thread at a time. */
#ifndef KAP_BASE_DATA_LOGGED_H
#define KAP_BASE_DATA_LOGGED_H

#include "base/data/line.h"

struct kap_reader; /* Defined in base/data/binary.h. */

/* The flags in the head of a point, and the shift of its distance. */
enum { KAP_LOGGED_TIME = 1, KAP_LOGGED_SHAPE = 2, KAP_LOGGED_RELATIVE = 4, KAP_LOGGED_DISTANCE_SHIFT = 3 };
enum { KAP_LOGGED_SAME_MASK = KAP_LOGGED_SHAPE }; /* The meaning of that flag in a relative point. */
enum { KAP_LOGGED_BASELINE_FIELDS = 64 };         /* The most fields of a baseline. */

/* Summary of the points that one family has in a block. */
struct kap_logged_span {
    /* The family's number in the dictionary. */
    uint32_t family;
    uint64_t points;
    int64_t oldest_ns, newest_ns;
};

/* These two functions encode and decode one span in the form of version 1, which the summaries of segments have. */
void kap_logged_put_span(struct kap_buf *out, const struct kap_logged_span *s);
struct kap_logged_span kap_logged_get_span(struct kap_reader *in);

/* An iterator over the spans at the start of a block of points. */
struct kap_logged_spans {
    struct kap_reader *in;
    size_t left;
    int64_t base_ns;
    int version; /* That of the block. */
};
struct kap_logged_spans kap_logged_begin_spans(struct kap_reader *block);
/* Returns false after the last span, and if the block is damaged, which its reader then shows. */
bool kap_logged_next_span(struct kap_logged_spans *spans, struct kap_logged_span *ret);

/* --- Writing --- */

struct kap_logged_writer;

/* Creates an encoder. It remembers which names it has written, so its blocks of names must be read in order.
 * Once its baselines take `baseline_bytes` of memory, the points of further series are plain. */
struct kap_logged_writer *kap_logged_writer_new(uint32_t baseline_bytes);
void kap_logged_writer_free(struct kap_logged_writer *w); /* Accepts NULL. */

/* An encoded batch. The bytes belong to the writer, and are valid until its next call. */
struct kap_logged_blocks {
    struct kap_str names;         /* The block of new names. Empty if the dictionary had all of them. */
    struct kap_str spans, points; /* The two parts of the block of points, to be stored in this order. */
};

/* Encodes the points of a batch, and returns them together with the names that this writer has not written before. */
struct kap_logged_blocks kap_logged_write(struct kap_logged_writer *w, const struct kap_line_batch *b);

/* Returns a block of names in its compressed form, which is stored in `scratch`. Returns `names` itself if that is
 * short, or no longer than the compressed form. */
struct kap_str kap_logged_compress_names(struct kap_str names, struct kap_buf *scratch);

/* --- Reading --- */

struct kap_logged_family {
    struct kap_str db, rp, name;
    /* The database and retention policy to which the family's points are to belong. The caller sets this to read the
     * family. While it is NULL, the family's points are skipped. */
    const struct kap_source *source;
};

struct kap_logged_series {
    uint32_t family;
    uint32_t cached_id;        /* Copy of `cached->id`, so that decoding a point does not touch the series. */
    struct kap_str key;        /* The key as in line protocol, such as "cpu,host=a". Empty if no lookup needs it. */
    struct kap_series *cached; /* The series in the cache, or NULL until it is looked up. */
};

struct kap_logged_shape {
    uint32_t family, n;
    /* Names and types. */
    struct kap_field *fields;
    /* The number of fields whose keys are NULL (base/data/name_limit.h). Points with this shape lose them. */
    uint32_t nunnamed;
    /* The copy of this shape in `shared_shapes`, or else in the latest batch that used it. */
    struct kap_line_shape *copy;
    /* Number of the batch that owns `copy`. */
    uint64_t batch;
};

struct kap_logged_baseline {
    uint32_t series, shape;
    struct kap_str values; /* They are encoded. */
};

/* A reader's dictionary. Initialize it with zeros, and set `cache`. */
struct kap_logged_names {
    struct kap_series_cache *cache;
    /* The caller may set this before it reads names, to get points that have only their series and their time. */
    bool skips_fields;
    /* The caller may set this to an arena that outlives all batches. They then share their shapes, which are allocated
     * there. Otherwise each batch has copies. */
    struct kap_arena *shared_shapes;
    /* The caller may set this to select each family as soon as it is read, by returning its `source`. The selection is
     * then final, so the dictionary copies no keys or baselines of other families, and no keys of cached series. */
    const struct kap_source *(*source_of)(void *ctx, const struct kap_logged_family *f);
    void *ctx;
    /* Keeps the series that were looked up from being freed. */
    struct kap_series_pin *pin;
    struct kap_arena *arena;
    struct kap_logged_family *families;
    struct kap_logged_series *series;
    struct kap_logged_shape *shapes;
    struct kap_logged_baseline *baselines;
    size_t nfamilies, families_cap, nseries, series_cap, nshapes, shapes_cap, nbaselines, baselines_cap;
    /* Number of blocks of points read so far. */
    uint64_t nbatches;
};

/* Adds a block of names to the dictionary. Returns false if the block is damaged. */
bool kap_logged_read_names(struct kap_logged_names *names, struct kap_str block);
/* Frees the dictionary and releases its pin. It is then empty, keeps its settings, and may be used again. */
void kap_logged_names_done(struct kap_logged_names *names);
/* Returns the cached series for a number of the dictionary, and adds it to the cache if necessary. Its family must have
 * a `source`. Returns NULL if the cache rejects the series. */
struct kap_series *kap_logged_get_series(struct kap_logged_names *names, size_t number);
/* Replaces the points in `out` with those of the block. The batch has no pin (base/data/series.h) of its own to keep
 * its series from being freed, so its series are valid only as long as `names`. Returns false and leaves the batch
 * empty if the block is damaged. */
bool kap_logged_read_points(struct kap_logged_names *names, struct kap_str block, struct kap_line_batch *out);

#endif
