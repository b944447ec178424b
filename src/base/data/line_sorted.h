/* Support for clients such as Telegraf that write the fields of each line in a different order. The line protocol
 * parser shares one shape (a list of field names and types) among points with the same fields in the same order, so
 * each such line would need a new shape.
 *
 * Once a family (a measurement) has had the same fields in two orders, it is marked as shuffled. From then on its
 * fields are sorted by name, and equal sets of fields share a shape that lives as long as the series cache. Private to
 * base/data. The functions are thread-safe, and a shared shape never changes. */
#ifndef KAP_BASE_DATA_LINE_SORTED_H
#define KAP_BASE_DATA_LINE_SORTED_H

#include "base/data/line.h"

/* A field as it stands in a line. Its name is neither validated nor interned. */
struct kap_line_raw_field {
    struct kap_str name;
    union kap_cell cell;
    enum kap_type type;
};

/* Records the order of these fields, and sets the family's `is_shuffled` if it has recently had the same fields in
 * another order. */
void kap_line_note_order(const struct kap_family *family, const struct kap_field *fields, size_t n);
/* Sorts fields by name. */
void kap_line_sort_fields(struct kap_field *fields, size_t n);
/* Returns the family's shared shape for `n` fields (at most KAP_LINE_FIELDS), and stores their values at `ret` in the
 * order of that shape. Returns NULL if the family has no shape with exactly these names and types. `end` is the end of
 * the text that has the names. */
const struct kap_line_shape *kap_line_store_known(const struct kap_family *family,
                                                  const struct kap_line_raw_field *fields, uint32_t n, const char *end,
                                                  union kap_cell *ret);
/* Like kap_line_store_known(), but creates the shape. `keys` has the interned names of the fields. A family shares at
 * most 16 shapes, and any further one is allocated in the batch `b`. Returns NULL if a name occurs twice. */
const struct kap_line_shape *kap_line_store_new(struct kap_line_batch *b, const struct kap_family *family,
                                                const struct kap_line_raw_field *fields,
                                                const struct kap_sym *const *keys, uint32_t n, union kap_cell *ret);

#endif
