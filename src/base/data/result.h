/* Converts points and batches into the JSON of an InfluxDB query result, which httpOut serves, httpPost sends and
 * alerts carry as their data:
 *
 *    {"series":[{"name":..,"tags":{..},"columns":["time",..],"values":[[..]]}]}
 *
 * A row (struct kap_row) is one element of "series", that is, a table with one line of values for each point. The first
 * column is "time". The other columns, sorted by name, are the first point's fields and those of its tags that are not
 * in "tags". A point that lacks a column has null there. An empty batch has neither columns nor values. An empty name
 * and empty tags are left out. This module writes single rows, and the caller writes the enclosing {"series":[..]}.
 *
 * A row owns copies of its data, and is used by one thread at a time. */
#ifndef KAP_BASE_DATA_RESULT_H
#define KAP_BASE_DATA_RESULT_H

#include "base/encoding/json.h"
#include "base/data/point.h"

struct kap_row {
    /* The measurement. */
    const struct kap_sym *name;
    /* The row holds a reference. */
    const struct kap_tags *tags;
    /* The numbers of columns and of points. */
    size_t ncolumns, nvalues;
    /* The column names. The first is "time", whose values have the type KAP_TIME. */
    struct kap_str *columns;
    /* `ncolumns` values for each of the `nvalues` points. */
    struct kap_value *values;
    /* Holds the columns, the values and their strings. */
    struct kap_arena *arena;
    /* The row itself is in `arena`, which belongs to the caller. */
    bool in_arena;
};

/* Returns a row with one point and all its tags. The caller frees it with kap_row_free(). */
struct kap_row *kap_row_from_point(const struct kap_point *p);
/* Returns a row with the points of a batch and the tags of its group. The caller frees it with kap_row_free(). */
struct kap_row *kap_row_from_batch(const struct kap_batch *b);
/* These variants of kap_row_from_point() and kap_row_from_batch() allocate the row in the caller's arena.
 * kap_row_free() must still be called, before the arena is freed. */
struct kap_row *kap_row_from_point_in(struct kap_arena *arena, const struct kap_point *p);
struct kap_row *kap_row_from_batch_in(struct kap_arena *arena, const struct kap_batch *b);
void kap_row_free(struct kap_row *r); /* Accepts NULL. */
/* Writes the row as the next value of a JSON writer. Returns false if it contains a NaN or an infinity, which JSON
 * cannot express. Such a value is written as null, and the text should not be used. */
bool kap_row_json(const struct kap_row *r, struct kap_json *j);
/* Like kap_row_json(), but appends the JSON text directly to `out`. Alerts use it, because they encode rows very
 * often. */
bool kap_row_write(const struct kap_row *r, struct kap_buf *out);

#endif
