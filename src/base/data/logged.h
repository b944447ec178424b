/* Encodes and decodes points in the format of the input log (inputs/log), which keeps received points on the local disk
 * so that tasks can catch up after a restart.
 *
 * The format resembles that of base/data/packed.h, but names are stored only once for many writes. A block of names
 * extends a dictionary, and blocks of points refer to its entries by number. The dictionary has families (a measurement
 * in a database and retention policy), series, and shapes (lists of field names and types). Each kind is numbered from
 * 0 in order of appearance.
 *
 *    names   ('f' database policy measurement | 's' family key | 't' family n (field type)...)...
 *    points  n span... point...
 *    span    family, its number of points, the oldest time, the distance to the newest time
 *    point   head [shape] [time] value...
 *    head    distance << 2, plus 2 if a shape follows, plus 1 if a time follows. The distance is the zigzag-encoded
 *            difference between the point's series number and the previous point's series number + 1
 *    time    the difference to the previous point's time, modulo 2^64
 *    value   a float, a signed varint, one byte for a boolean, or a string
 *    float   its 8 bytes, the most significant first. Or the byte KAP_LOGGED_SHORT + n and only the first n bytes,
 *            if the others are zero, as in whole numbers; n = 7 stands for all 8
 *
 * A block of points depends on no other block of points, and a reader can tell from its spans whether to skip it.
 * Varints and strings are encoded as in base/data/binary.h. The caller owns writers and dictionaries, and uses each
 * from one thread at a time. */
#ifndef KAP_BASE_DATA_LOGGED_H
#define KAP_BASE_DATA_LOGGED_H

#include "base/data/line.h"

struct kap_reader; /* Defined in base/data/binary.h. */

/* The flags in the head of a point, and the shift of its series distance. */
enum { KAP_LOGGED_TIME = 1, KAP_LOGGED_SHAPE = 2, KAP_LOGGED_SERIES_SHIFT = 2 };
/* A first byte from this value on marks a shortened float. Among full floats, only those below -1e269 and some NaNs
 * begin so. */
enum { KAP_LOGGED_SHORT = 0xf8 };

/* Summary of the points that one family has in a block. */
struct kap_logged_span {
    /* The family's number in the dictionary. */
    uint32_t family;
    uint64_t points;
    int64_t oldest_ns, newest_ns;
};

/* These two functions encode and decode one span. */
void kap_logged_put_span(struct kap_buf *out, const struct kap_logged_span *s);
struct kap_logged_span kap_logged_get_span(struct kap_reader *in);

/* --- Writing --- */

struct kap_logged_writer;

/* Creates an encoder. It remembers which names it has written, so its blocks of names must be read in order. */
struct kap_logged_writer *kap_logged_writer_new(void);
void kap_logged_writer_free(struct kap_logged_writer *w); /* Accepts NULL. */

/* An encoded batch. The bytes belong to the writer, and are valid until its next call. */
struct kap_logged_blocks {
    struct kap_str names;         /* The block of new names. Empty if the dictionary had all of them. */
    struct kap_str spans, points; /* The two parts of the block of points, to be stored in this order. */
};

/* Encodes the points of a batch, and returns them together with the names that this writer has not written before. */
struct kap_logged_blocks kap_logged_write(struct kap_logged_writer *w, const struct kap_line_batch *b);

/* --- Reading --- */

struct kap_logged_family {
    struct kap_str db, rp, name;
    /* The database and retention policy to which the family's points are to belong. The caller sets this to read the
     * family. While it is NULL, the family's points are skipped. */
    const struct kap_source *source;
};

struct kap_logged_series {
    uint32_t family;
    struct kap_str key;        /* The series key as in line protocol, such as "cpu,host=a". */
    struct kap_series *cached; /* The series in the cache, or NULL until it is looked up. */
};

struct kap_logged_shape {
    uint32_t family, n;
    /* Names and types. A key is NULL if it exceeded the cache's limit on distinct names. */
    struct kap_field *fields;
    /* The copy of this shape in the latest batch that used it. */
    struct kap_line_shape *copy;
    /* Number of the batch that owns `copy`. */
    uint64_t batch;
};

/* A reader's dictionary. Initialize it with zeros, and set `cache`. */
struct kap_logged_names {
    struct kap_series_cache *cache;
    /* Keeps the series that were looked up from being freed. */
    struct kap_series_pin *pin;
    struct kap_arena *arena;
    struct kap_logged_family *families;
    struct kap_logged_series *series;
    struct kap_logged_shape *shapes;
    size_t nfamilies, families_cap, nseries, series_cap, nshapes, shapes_cap;
    /* Number of blocks of points read so far. */
    uint64_t nbatches;
};

/* Adds a block of names to the dictionary. Returns false if the block is damaged. */
bool kap_logged_read_names(struct kap_logged_names *names, struct kap_str block);
/* Frees the dictionary and releases its pin. It is then empty, keeps its `cache`, and may be used again. */
void kap_logged_names_done(struct kap_logged_names *names);
/* Returns the cached series for a number of the dictionary, and adds it to the cache if necessary. Its family must have
 * a `source`. Returns NULL if the cache rejects the series. */
struct kap_series *kap_logged_get_series(struct kap_logged_names *names, size_t number);
/* Replaces the points in `out` with those of the block. The batch has no pin (base/data/series.h) of its own to keep
 * its series from being freed, so its series are valid only as long as `names`. Returns false and leaves the batch
 * empty if the block is damaged. */
bool kap_logged_read_points(struct kap_logged_names *names, struct kap_str block, struct kap_line_batch *out);

#endif
