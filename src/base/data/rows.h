/* Rows are up to KAP_ROWS_MAX points of a stream in columnar form. They let nodes and lambda expressions process many
 * points in one call, which is faster than one call for each point. stream/runtime/rows.c builds them.
 *
 * The points have the positions 0 to points->n - 1, and all have the same measurement, field names and tag keys. A
 * column is an array with one cell (a value in eight bytes) for each position, all of one type. A node that filters
 * points only shortens the list `at` of selected positions. A function may still compute a whole column, and its
 * results at other positions are ignored.
 *
 * Columns are allocated from one block of memory, which is valid until the rows have been processed. Strings belong to
 * the points. Rows do not change after they have been passed on. One thread at a time uses them. */
#ifndef KAP_BASE_DATA_ROWS_H
#define KAP_BASE_DATA_ROWS_H

#include "base/data/point.h"

enum {
    KAP_ROWS_MAX = 64,           /* Most points in one set of rows. */
    KAP_ROWS_FIELDS = 64,        /* Most fields of a point. */
    KAP_ROWS_BYTES = 64 << 10,   /* Size of the memory for columns. */
    KAP_ROWS_LATER = UINT16_MAX, /* Value of `source` for a column that has not been computed yet. */
};

/* The block of memory from which columns are allocated. */
struct kap_rows_memory {
    size_t used;
    _Alignas(32) char bytes[KAP_ROWS_BYTES];
};

/* One field of the rows. */
struct kap_rows_field {
    const struct kap_sym *key;
    enum kap_type type;
    /* If `v` is NULL, the index among the points' original fields from which the column is loaded, or
     * KAP_ROWS_LATER. */
    uint32_t source;
    /* The column, or NULL if it is loaded on demand. Read it with kap_rows_cells(). */
    const union kap_cell *v;
};

/* The original points, which all rows derived from them share. `time_ns`, `tags`, `groups`, `cells` and `entry_index`
 * are indexed by position. */
struct kap_row_points {
    /* The numbers of points and of their original fields. */
    uint32_t n, nfields;
    /* The engine, which routes points to tasks, has already found that the from() node selects these points. */
    bool is_selected;
    /* Database, retention policy and measurement. */
    const struct kap_sym *db, *rp, *name;
    const int64_t *time_ns;
    const struct kap_tags *const *tags;
    struct kap_group *const *groups;
    /* For each point, the values of its original fields. */
    const union kap_cell *const *cells;
    /* The names and types of the original fields. */
    const struct kap_rows_field *original_fields;
    /* For each original field, its column once that has been loaded, or else NULL. */
    const union kap_cell **loaded;
    /* For each point, the index of the task's input point that it is or derives from. */
    const uint8_t *entry_index;
    struct kap_rows_memory *memory;
};

/* A selection of the points, with the fields that they have at this stage of the pipeline. */
struct kap_rows {
    const struct kap_row_points *points;
    const uint8_t *at; /* The `n` selected positions, in the order of the points. */
    uint32_t n, nfields;
    const struct kap_rows_field *fields;
};

/* Allocates from the rows' block of memory, aligned to 32 bytes. Returns NULL if the block is exhausted. */
void *kap_rows_alloc(const struct kap_rows *r, size_t bytes);
/* Allocates an uninitialized column. Returns NULL if the block is exhausted. */
static inline union kap_cell *kap_rows_column(const struct kap_rows *r)
{
    return (union kap_cell *)kap_rows_alloc(r, KAP_ROWS_MAX * sizeof(union kap_cell));
}

/* Returns the index of the last field with this key, or -1 if there is none. */
int kap_rows_find(const struct kap_rows *r, const struct kap_sym *key);
/* Returns whether the points, which all have the same tag keys, have a tag with this key. */
bool kap_rows_has_tag(const struct kap_rows *r, const struct kap_sym *key);
/* Returns the column of the field with this index, and loads it from the points if necessary. Returns NULL if the block
 * of memory is exhausted, or if the column has not been computed yet. */
const union kap_cell *kap_rows_cells(const struct kap_rows *r, uint32_t field);
/* Fills *ret with the point at a position. Its fields are stored in `fields`, which must have space for `r->nfields`.
 * No column of `r` may still be uncomputed (KAP_ROWS_LATER). */
void kap_rows_point(const struct kap_rows *r, uint32_t position, struct kap_field *fields, struct kap_point *ret);

#endif
