/* Encodes a list of Kafka offsets: pairs of a partition number and the offset of its next message, each as a 64-bit
 * integer. The Kafka input stores such a list in the input log as its bookmark, which says where to continue reading.
 * The functions keep no state. */
#ifndef KAP_INPUTS_KAFKA_OFFSETS_H
#define KAP_INPUTS_KAFKA_OFFSETS_H

#include "base/containers/buf.h"

/* Appends a pair to the list. */
void kap_offsets_add(struct kap_buf *offsets, int32_t partition, int64_t offset);
/* Returns the highest offset that the list has for the partition, or -1 if it has none. */
int64_t kap_offsets_find(struct kap_str offsets, int32_t partition);

#endif
