/* Points as the input log stores them. The form is that of base/data/packed.h, but names are stored once for many writes:
 * a block of *names* adds to a dictionary, and blocks of *points* refer to it by numbers.
 *
 *   names   ('f' database policy measurement | 's' family key | 't' family n (field type)...)...
 *           Families, series and shapes are each numbered from 0, in this order.
 *   points  n span... point...
 *   span    family, its number of points, the oldest time, and the distance to the newest
 *   point   head [shape] [time] value...
 *   head    the zigzag distance from the series after the previous point's << 2 | 2 if a shape follows | 1 if a time follows
 *   time    the difference to the previous time, modulo 2^64
 *   value   a float; a signed number; a byte of a boolean; the bytes of a string
 *   float   its 8 bytes, the most significant first. Or KAP_LOGGED_SHORT + n and the first n of them, if the others are
 *           zero, as in whole numbers; n = 7 stands for all 8
 *
 * A block of points depends on no other block of points, and its spans tell whether it is worth reading.
 * Numbers and bytes are those of base/data/binary.h. Ownership: the caller's. Threads: one at a time. */
#ifndef KAP_BASE_DATA_LOGGED_H
#define KAP_BASE_DATA_LOGGED_H

#include "base/data/line.h"

struct kap_reader; /* base/data/binary.h */

enum { KAP_LOGGED_TIME = 1, KAP_LOGGED_SHAPE = 2, KAP_LOGGED_SERIES_SHIFT = 2 }; /* in the head of a point */
enum { KAP_LOGGED_SHORT = 0xf8 }; /* as the first byte of a float it would mean less than -1e269 */

struct kap_logged_span { /* the points of one measurement */
    uint32_t family;
    uint64_t points;
    int64_t oldest_ns, newest_ns;
};
void kap_logged_put_span(struct kap_buf *out, const struct kap_logged_span *s);
struct kap_logged_span kap_logged_get_span(struct kap_reader *in);

/* --- writing --- */

struct kap_logged_writer;

struct kap_logged_writer *kap_logged_writer_new(void);
void kap_logged_writer_free(struct kap_logged_writer *w); /* NULL is fine */

struct kap_logged_blocks {        /* borrowed from the writer until its next call */
    struct kap_str names;         /* "": the dictionary has all of them */
    struct kap_str spans, points; /* the two parts of the block of points */
};
struct kap_logged_blocks kap_logged_write(struct kap_logged_writer *w, const struct kap_line_batch *b);

/* --- reading --- */

struct kap_logged_family {
    struct kap_str db, rp, name;
    const struct kap_source *source; /* is set by the caller; NULL: its points are left out */
};

struct kap_logged_series {
    uint32_t family;
    struct kap_str key;        /* as in a line */
    struct kap_series *cached; /* in the cache; NULL: it was not looked up yet */
};

struct kap_logged_shape {
    uint32_t family, n;
    struct kap_field *fields;    /* names and types; a name beyond the limit of the cache is NULL */
    struct kap_line_shape *copy; /* in the batch that is being read */
    uint64_t batch;
};

struct kap_logged_names { /* zeroed at first, except for the cache */
    struct kap_series_cache *cache;
    struct kap_series_pin *pin;
    struct kap_arena *arena;
    struct kap_logged_family *families;
    struct kap_logged_series *series;
    struct kap_logged_shape *shapes;
    size_t nfamilies, families_cap, nseries, series_cap, nshapes, shapes_cap;
    uint64_t nbatches;
};

bool kap_logged_read_names(struct kap_logged_names *names, struct kap_str block); /* false: it is damaged */
void kap_logged_names_done(struct kap_logged_names *names);
/* The series of a family with a source. NULL: the cache refuses it. */
struct kap_series *kap_logged_get_series(struct kap_logged_names *names, size_t number);
/* Replaces the points of the batch. The names hold their series, and the batch has no pin. False: the block is damaged, and
 * the batch is empty. */
bool kap_logged_read_points(struct kap_logged_names *names, struct kap_str block, struct kap_line_batch *out);

#endif
