/* The number of this cluster among the *cells*, the independent clusters that share a Kafka topic. Cells forward their
 * alerts to one more cluster, the *top*. The number comes from [[kafka-input]], so that all cells can have the same
 * definitions.
 *
 * It is set once at startup, before tasks and handlers run. After that, any thread may read it. */
#ifndef KAP_BASE_CELL_IDENTITY_H
#define KAP_BASE_CELL_IDENTITY_H

#include <stdbool.h>
#include <stdint.h>

/* The name of the annotation, label or tag that has a cell's number, and of the tag that has the count of cells. */
#define KAP_CELL_KEY "cell"
#define KAP_CELLS_KEY "cells"
/* The label in which a forwarded alert has its original event ID. */
#define KAP_ALERT_ID_LABEL "alert_id"

/* Both numbers are decimal texts. A cluster that shares no topic is cell "0" of "1". */
struct kap_cell_identity {
    char number[24], count[24];
    bool has_other_cells;
};

/* Declares this cluster to be cell `number` of `count`. */
void kap_cell_identity_set(int64_t number, int64_t count);
/* Returns the identity, which is never NULL. */
const struct kap_cell_identity *kap_cell_identity_get(void);

#endif
