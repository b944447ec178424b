/* Encodes a list of Kafka offsets: pairs of a partition number and the offset of its next message, each as a 64-bit
 * integer. The Kafka input stores such a list in the input log as its bookmark, which says where to continue reading.
 *
 * A pair with a negative number is a *note*, which has another value in place of an offset. Readers ignore the notes
 * that they do not know.
 *
 * The functions keep no state. */
#ifndef KAP_INPUTS_KAFKA_OFFSETS_H
#define KAP_INPUTS_KAFKA_OFFSETS_H

#include "base/containers/buf.h"

/* Appends a pair to the list. */
void kap_offsets_add(struct kap_buf *offsets, int32_t partition, int64_t offset);
/* Returns the highest offset that the list has for the partition, or -1 if it has none. */
int64_t kap_offsets_find(struct kap_str offsets, int32_t partition);

/* The kinds of notes. The numbers are stored. */
enum kap_offsets_note {
    /* The timestamp of the message just before the partition's offset, in milliseconds. */
    KAP_NOTE_LAST_MESSAGE_MS = 1,
};

/* Appends a note about a partition, unless its value is 0. */
void kap_offsets_add_note(struct kap_buf *offsets, enum kap_offsets_note kind, int32_t partition, int64_t value);
/* Returns the value of a note, or 0 if the list has none. */
int64_t kap_offsets_find_note(struct kap_str offsets, enum kap_offsets_note kind, int32_t partition);

#endif
