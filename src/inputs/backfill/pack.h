/* Points of one series in few bytes: a time as the difference from an even step, a number as the difference from the one
 * before, floats as decimals where they are such. A value every 10 s with two digits takes 2 to 3 bytes.
 *
 *     point: step u64          0: a shape comes first; else zigzag(time - expected time) + 1
 *            values            as many as the shape has fields
 *     shape: n u64, n times (length u64, name, type byte), time 8 bytes
 *     value: 0                 the point lacks the field
 *            1, then           integers: 8 bytes; floats: a byte with the number of decimals and an i64, or 255 and 8 bytes;
 *                              texts: length u64, bytes
 *            more              numbers: zigzag(difference) + 2; booleans: 2 or 3; texts: 2, the same as before
 * u64: unsigned LEB128; i64: zigzag of it.
 *
 * Ownership: embedded by value; texts that a reader hands out are in the packed bytes. Threads: one at a time. */
#ifndef KAP_INPUTS_BACKFILL_PACK_H
#define KAP_INPUTS_BACKFILL_PACK_H

#include "base/data/binary.h"
#include "base/data/point.h"

struct kap_pack_column {
    const struct kap_sym *key;
    enum kap_type type;
    uint8_t decimals;
    int64_t last; /* number, in decimals */
    size_t text_n;
    union {
        size_t text_at;   /* of a writer, whose bytes move */
        const char *text; /* of a reader */
    };
};

struct kap_pack_state { /* the previous point, from which the next one is written as a difference */
    int64_t time_ns, step_ns;
    struct kap_pack_column *columns;
    size_t n, cap;
};

struct kap_pack {
    struct kap_buf bytes;
    size_t points;
    struct kap_pack_state last;
};

/* Fields that are MISSING are left out, and a point without any. */
void kap_pack_add(struct kap_pack *p, int64_t time_ns, const struct kap_field *fields, size_t n);
void kap_pack_done(struct kap_pack *p);

struct kap_pack_reader {
    struct kap_reader bytes; /* borrowed */
    struct kap_pack_state last;
    struct kap_field *fields; /* of the point that was read last */
    size_t cap;
};
/* Sets time and fields of *ret; false: that was all, or the bytes are damaged. */
bool kap_pack_next(struct kap_pack_reader *r, struct kap_point *ret);
void kap_pack_reader_done(struct kap_pack_reader *r);

#endif
