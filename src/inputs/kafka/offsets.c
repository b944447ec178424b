/* Writes and searches the binary lists of (partition, offset) pairs that say where a Kafka input continues reading. See
 * offsets.h. */
#include "inputs/kafka/offsets.h"

#include "base/memory/mem.h"
#include "base/data/binary.h"

/* The number of a note is the negative sum of its kind and this multiple of its partition. */
enum { KINDS_MAX = 16 };

void kap_offsets_add(struct kap_buf *offsets, int32_t partition, int64_t offset)
{
    kap_add_i64(offsets, partition);
    kap_add_i64(offsets, offset);
}

/* Returns the highest value of the pairs with this number, or -1 if there is none. */
static int64_t find_value(struct kap_str offsets, int64_t number)
{
    int64_t highest = -1;
    for (struct kap_reader in = { .in = offsets }; in.in.n && !in.bad;) {
        const int64_t id = kap_get_i64(&in, "partition");
        const int64_t offset = kap_get_i64(&in, "offset");
        if (!in.bad && id == number)
            highest = KAP_MAX(highest, offset);
    }
    return highest;
}

int64_t kap_offsets_find(struct kap_str offsets, int32_t partition)
{
    return find_value(offsets, partition);
}

static int64_t make_note_number(enum kap_offsets_note kind, int32_t partition)
{
    return -((int64_t)partition * KINDS_MAX + kind);
}

void kap_offsets_add_note(struct kap_buf *offsets, enum kap_offsets_note kind, int32_t partition, int64_t value)
{
    if (value == 0)
        return;
    kap_add_i64(offsets, make_note_number(kind, partition));
    kap_add_i64(offsets, value);
}

int64_t kap_offsets_find_note(struct kap_str offsets, enum kap_offsets_note kind, int32_t partition)
{
    const int64_t value = find_value(offsets, make_note_number(kind, partition));
    return KAP_MAX(value, 0);
}

struct kap_kafka_move kap_offsets_find_move(struct kap_str offsets)
{
    return (struct kap_kafka_move){ kap_offsets_find_note(offsets, KAP_NOTE_MOVE_SINCE_NS, 0),
                                    kap_offsets_find_note(offsets, KAP_NOTE_MOVE_ENDED_NS, 0) };
}

void kap_offsets_copy_other_cells(struct kap_str offsets, int64_t cell, int64_t cells, struct kap_buf *out)
{
    for (struct kap_reader in = { .in = offsets }; in.in.n && !in.bad;) {
        const int64_t number = kap_get_i64(&in, "partition");
        const int64_t value = kap_get_i64(&in, "offset");
        const int64_t partition = number < 0 ? -(number / KINDS_MAX) : number;
        if (in.bad || partition % cells == cell || number == make_note_number(KAP_NOTE_MOVE_SINCE_NS, 0) ||
            number == make_note_number(KAP_NOTE_MOVE_ENDED_NS, 0))
            continue;
        kap_add_i64(out, number);
        kap_add_i64(out, value);
    }
}
