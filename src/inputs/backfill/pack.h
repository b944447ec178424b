/* A compact encoding for the points of one series. It keeps hours of past points small in memory and in the cache while
 * they are read for a backfill or backtest (points.h).
 *
 * A time is stored as its deviation from the previous step between points, a number as the difference from the previous
 * one, and a float as a scaled decimal if that is exact. A value with two digits every 10 s takes 2 to 3 bytes. A shape
 * lists the names and types of the fields, and applies to all points until the next shape.
 *
 *     point: step u64      0 if a shape and another step follow; else zigzag(time - expected time) + 1
 *            values        one for each field of the shape
 *     shape: n u64, n times (length u64, name, type byte), time 8 bytes
 *     value: 0             the point lacks the field
 *            1, then       integer: 8 bytes
 *                          float: a byte with the number of decimals and an i64, or the byte 255 and 8 bytes
 *                          string: length u64, bytes
 *            2 or more     number: zigzag(difference) + 2; boolean: 2 or 3; string: 2, the same as before
 *
 * u64 is unsigned LEB128, and i64 its zigzag form. The structs are embedded by value and start zeroed. One thread at a
 * time may use each. */
#ifndef KAP_INPUTS_BACKFILL_PACK_H
#define KAP_INPUTS_BACKFILL_PACK_H

#include "base/data/binary.h"
#include "base/data/point.h"

/* One field of the current shape, with its previous value. */
struct kap_pack_column {
    const struct kap_sym *key;
    enum kap_type type;
    /* Floats are scaled by 10 to this power. */
    uint8_t decimals;
    /* The previous number, scaled if it is a float. */
    int64_t last;
    /* Length of the previous string. */
    size_t text_n;
    union {
        /* A writer keeps that string's offset, because its buffer may move. */
        size_t text_at;
        /* A reader points into the packed bytes. */
        const char *text;
    };
};

/* The previous point, relative to which the next one is encoded. */
struct kap_pack_state {
    /* Its time, and the distance from the point before it. Their sum is the expected time of the next point. */
    int64_t time_ns, step_ns;
    struct kap_pack_column *columns;
    size_t n, cap;
};

/* The encoded points of a series, with their number and the state for appending more. */
struct kap_pack {
    struct kap_buf bytes;
    size_t points;
    struct kap_pack_state last;
};

/* Appends a point. Fields of the type KAP_MISSING are left out, and so is a point that has no others. */
void kap_pack_add(struct kap_pack *p, int64_t time_ns, const struct kap_field *fields, size_t n);
void kap_pack_done(struct kap_pack *p);

/* Decodes packed points one by one. To begin, set `bytes.in` of a zeroed reader. */
struct kap_pack_reader {
    struct kap_reader bytes; /* The remaining input, which is borrowed. */
    struct kap_pack_state last;
    struct kap_field *fields; /* The fields of the point that was read last. */
    size_t cap;
};
/* Sets the time and fields of *ret to those of the next point. The fields are valid until the next call, and their
 * strings point into the packed bytes. Returns false at the end, or if the bytes are damaged. */
bool kap_pack_next(struct kap_pack_reader *r, struct kap_point *ret);
void kap_pack_reader_done(struct kap_pack_reader *r);

#endif
