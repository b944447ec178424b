/* Several points of a stream in columns, for functions that process many at once.
 *
 * The points are at the positions 0 .. points->n - 1. They have the same measurement and the same names of fields
 * and tags. A column has a cell for each position, all of one type. `at` lists the positions that are still in use.
 * A function may compute a whole column; results at other positions are ignored.
 *
 * Ownership: all data of rows are in one block of memory, which exists until they have been processed. Strings
 * belong to the points. Rows do not change after they were passed on. Threads: one at a time. */
#ifndef KAP_BASE_DATA_ROWS_H
#define KAP_BASE_DATA_ROWS_H

#include "base/data/point.h"

enum {
    KAP_ROWS_MAX = 64,           /* places */
    KAP_ROWS_FIELDS = 64,        /* of a point */
    KAP_ROWS_BYTES = 64 << 10,   /* for columns */
    KAP_ROWS_LATER = UINT16_MAX, /* kap_rows_field.source: of a column that is yet to come */
};

struct kap_rows_memory {
    size_t used;
    _Alignas(32) char bytes[KAP_ROWS_BYTES];
};

struct kap_rows_field {
    const struct kap_sym *key;
    enum kap_type type;
    uint32_t source;         /* where `v` is NULL: its number among the points' own fields */
    const union kap_cell *v; /* see kap_rows_cells() */
};

struct kap_row_points {
    uint32_t n, nfields; /* nfields: their own */
    bool is_selected;    /* see kap_node_run.route */
    const struct kap_sym *db, *rp, *name;
    const int64_t *time_ns;
    const struct kap_tags *const *tags;
    struct kap_group *const *groups;
    const union kap_cell *const *cells;           /* the values of their own fields, for each point */
    const struct kap_rows_field *original_fields; /* the same as columns */
    const union kap_cell **loaded;                /* the columns that were read */
    const uint8_t *entry_index;                   /* which of those that entered the task each one is, or comes from */
    struct kap_rows_memory *memory;
};

struct kap_rows {
    const struct kap_row_points *points;
    const uint8_t *at; /* places, in the order of the points */
    uint32_t n, nfields;
    const struct kap_rows_field *fields;
};

/* NULL: there is no more memory for rows. */
void *kap_rows_alloc(const struct kap_rows *r, size_t bytes);
static inline union kap_cell *kap_rows_column(const struct kap_rows *r)
{
    return (union kap_cell *)kap_rows_alloc(r, KAP_ROWS_MAX * sizeof(union kap_cell));
}

/* The number of the field, of equal ones the last; -1: there is none. */
int kap_rows_find(const struct kap_rows *r, const struct kap_sym *key);
bool kap_rows_has_tag(const struct kap_rows *r, const struct kap_sym *key);
/* The column of a field. NULL: there is no more memory for rows. */
const union kap_cell *kap_rows_cells(const struct kap_rows *r, uint32_t field);
/* The point at a place. `fields` has room for r->nfields. */
void kap_rows_point(const struct kap_rows *r, uint32_t position, struct kap_field *fields, struct kap_point *ret);

#endif
