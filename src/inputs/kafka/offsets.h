/* The value of a Kafka input's bookmark: pairs of a partition and the offset of its next message. Pure functions. */
#ifndef KAP_INPUTS_KAFKA_OFFSETS_H
#define KAP_INPUTS_KAFKA_OFFSETS_H

#include "base/buf.h"

void kap_offsets_add(struct kap_buf *offsets, int32_t partition, int64_t offset);
int64_t kap_offsets_find(struct kap_str offsets, int32_t partition); /* the highest of its pairs; -1: it has none */

#endif
