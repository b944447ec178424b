/* A set of measurements, each of one database, in a form that members can send each other: sorted hashes of 8 bytes.
 * A measurement may seem to be in the set although it is not, which only costs work. An empty text stands for all measurements.
 * Pure functions. */
#ifndef KAP_BASE_DATA_SELECTION_H
#define KAP_BASE_DATA_SELECTION_H

#include "base/buf.h"

/* A measurement without a name stands for all of the database. kap_selection_finish() follows the last one. */
void kap_selection_add(struct kap_buf *selection, struct kap_str db, struct kap_str measurement);
void kap_selection_finish(struct kap_buf *selection);
bool kap_selection_has(struct kap_str selection, struct kap_str db, struct kap_str measurement);

struct kap_selector { /* for the points of one database; borrows the selection */
    struct kap_str selection;
    uint64_t db;
    bool takes_all;
};

struct kap_selector kap_selector_of(struct kap_str selection, struct kap_str db);
/* `line`: a line of line protocol, or its key. A name with escapes is always taken. */
bool kap_selector_takes(const struct kap_selector *s, struct kap_str line);
/* Appends the lines that it takes. Returns the number of the others. */
size_t kap_selector_copy_lines(const struct kap_selector *s, struct kap_str lines, struct kap_buf *out);

#endif
