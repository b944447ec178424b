/* Writes and searches the binary lists of (partition, offset) pairs that say where a Kafka input continues reading. See
 * offsets.h. */
#include "inputs/kafka/offsets.h"

#include "base/memory/mem.h"
#include "base/data/binary.h"

void kap_offsets_add(struct kap_buf *offsets, int32_t partition, int64_t offset)
{
    kap_add_i64(offsets, partition);
    kap_add_i64(offsets, offset);
}

int64_t kap_offsets_find(struct kap_str offsets, int32_t partition)
{
    int64_t highest = -1;
    for (struct kap_reader in = { .in = offsets }; in.in.n && !in.bad;) {
        const int64_t id = kap_get_i64(&in, "partition");
        const int64_t offset = kap_get_i64(&in, "offset");
        if (!in.bad && id == partition)
            highest = KAP_MAX(highest, offset);
    }
    return highest;
}
