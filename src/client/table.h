/* Tables with aligned columns. A column is as wide as its longest cell and one more, or its least width; the
 * last one is filled up only when it has a least width. Widths are those of a terminal; what would control it is shown as \n or \x1b. Ownership: cells
 * are copied. Threads: one at a time. */
#ifndef KAP_CLIENT_TABLE_H
#define KAP_CLIENT_TABLE_H

#include "base/buf.h"

struct kap_text_column {
    const char *title;
    int width;             /* at least */
    bool is_fixed;         /* does not grow */
    bool is_right_aligned; /* aligned to the right, within `width` */
};

struct kap_text_table;

struct kap_text_table *kap_text_table_new(const struct kap_text_column *columns, size_t n);
void kap_text_table_free(struct kap_text_table *t);
void kap_text_table_add_row(struct kap_text_table *t, const char *const *cells); /* one for each column */
void kap_text_table_print(const struct kap_text_table *t, struct kap_buf *out);

#endif
