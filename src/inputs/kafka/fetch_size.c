/* Implements fetch_size.h, which fits the size of Kafka's responses to their compression. */
#include "inputs/kafka/fetch_size.h"

#include "base/memory/mem.h"

#include <stdbool.h>

enum {
    /* The memory that the decompressed messages of one fetch should take. */
    EXPANDED_BYTES = 40 << 20,
    /* The approximate memory that librdkafka needs for a message besides its payload. */
    MESSAGE_OVERHEAD_BYTES = 400,
    /* With fewer bytes of messages between two updates, the headers of responses would distort the measurement. */
    BUSY_BYTES = 512 << 10,
    /* A sample has this many fetches, because a response is counted as received before its messages are. */
    SAMPLE_FETCHES = 4,
    /* A change needs new connections, so the size must be wrong by this factor. */
    CHANGE_FACTOR = 2,
};

void kap_fetch_meter_update(struct kap_fetch_meter *m, struct kap_fetch_totals totals)
{
    if (totals.message_bytes - m->latest.message_bytes < BUSY_BYTES)
        m->first = totals;
    m->latest = totals;
    const int64_t network_bytes = totals.network_bytes - m->first.network_bytes;
    if (network_bytes < SAMPLE_FETCHES * m->present_bytes)
        return;
    const int64_t memory_bytes = totals.message_bytes - m->first.message_bytes +
                                 (totals.messages - m->first.messages) * MESSAGE_OVERHEAD_BYTES;
    const int64_t fitting_bytes = KAP_MAX(EXPANDED_BYTES / (memory_bytes / network_bytes + 1),
                                          (int64_t)KAP_FETCH_BYTES_MIN);
    const int64_t bytes = KAP_MIN(fitting_bytes, (int64_t)KAP_FETCH_BYTES_MAX);
    const bool is_far = bytes >= m->present_bytes * CHANGE_FACTOR || bytes * CHANGE_FACTOR <= m->present_bytes;
    m->best_bytes = is_far ? bytes : m->present_bytes;
    m->first = totals;
}
