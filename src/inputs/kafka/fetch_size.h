/* Chooses the *fetch size* of a Kafka consumer (consumer.h): the bytes that it requests from the brokers for all its
 * partitions together.
 *
 * No fixed size suits all topics. librdkafka decompresses a whole response at once, whatever the limits of its queues
 * are, so a large size can take gigabytes. But if batches exceed their partition's share of a small size, a broker
 * sends only one batch in each response. So a consumer begins with a small size, and measures how much its data expand.
 *
 * The module does no I/O and takes no lock. */
#ifndef KAP_INPUTS_KAFKA_FETCH_SIZE_H
#define KAP_INPUTS_KAFKA_FETCH_SIZE_H

#include <stdint.h>

enum { KAP_FETCH_BYTES_MIN = 1 << 20, KAP_FETCH_BYTES_MAX = 16 << 20 };

/* Counts of the data that a consumer has received since it was opened. */
struct kap_fetch_totals {
    int64_t network_bytes, messages, message_bytes;
};

/* The measurement for one consumer. Both sizes begin as the one that it uses, and the totals as zero. */
struct kap_fetch_meter {
    int64_t present_bytes, best_bytes;
    /* The totals at the beginning of the present sample, and at the latest update. */
    struct kap_fetch_totals first, latest;
};

/* Adds the latest totals, which come every few seconds. Changes `best_bytes` once enough data show that the present
 * size is far from suitable. */
void kap_fetch_meter_update(struct kap_fetch_meter *m, struct kap_fetch_totals totals);

#endif
