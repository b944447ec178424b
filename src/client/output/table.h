/* Text tables with aligned columns, for the output of the command-line clients. Create a table, add its rows, and then
 * print it.
 *
 * A column is one wider than its widest cell or title, but at least as wide as its `width`. The last column is padded
 * with spaces only if it has a `width`. Widths count terminal columns, not bytes. Control characters in cells are shown
 * as \n or \x1b, so that data cannot control the terminal. A table is used by one thread at a time. */
#ifndef KAP_CLIENT_TABLE_H
#define KAP_CLIENT_TABLE_H

#include "base/containers/buf.h"

struct kap_text_column {
    const char *title;
    /* Minimum width, including the gap between columns. The gap follows a left-aligned cell, and precedes a
     * right-aligned one. */
    int width;
    /* The column keeps `width` even if a cell is wider. Such a cell is not truncated. */
    bool is_fixed;
    /* Cells are aligned to the right. */
    bool is_right_aligned;
};

struct kap_text_table;

/* Returns an empty table with `n` columns. The array is copied, but the titles are borrowed. */
struct kap_text_table *kap_text_table_new(const struct kap_text_column *columns, size_t n);
/* Frees a table. `t` must not be NULL. */
void kap_text_table_free(struct kap_text_table *t);
/* Adds a row. `cells` has one string for each column, and the strings are copied. */
void kap_text_table_add_row(struct kap_text_table *t, const char *const *cells);
/* Appends a line with the titles, and then one line for each row. */
void kap_text_table_print(const struct kap_text_table *t, struct kap_buf *out);

#endif
