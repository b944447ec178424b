/* Telegraf writes the fields of each line in another order. Once a measurement has had one set of fields in two orders, its
 * fields are sorted by name, and equal sets share a shape that lives as long as the series cache. Private to base/data.
 * Threads: all. A shared shape never changes. */
#ifndef KAP_BASE_DATA_LINE_SORTED_H
#define KAP_BASE_DATA_LINE_SORTED_H

#include "base/data/line.h"

/* Sets `is_shuffled` of the family if it has recently had these fields in another order. */
void kap_line_note_order(const struct kap_family *family, const struct kap_field *fields, size_t n);
void kap_line_sort_fields(struct kap_field *fields, size_t n);
/* Stores the values of at most KAP_LINE_FIELDS fields in the order of the returned shape. `fields` may be reordered.
 * NULL: a name occurs twice. */
const struct kap_line_shape *kap_line_store_sorted(struct kap_line_batch *b, const struct kap_family *family,
                                                   struct kap_field *fields, uint32_t n, union kap_cell *ret);

#endif
