/* A minimal reader for Protocol Buffers, used to parse Prometheus remote write requests. It iterates over the fields of
 * a message without a schema, and neither copies nor allocates. There is no shared state. The wire format is described
 * at https://protobuf.dev/programming-guides/encoding/ */
#ifndef KAP_BASE_DATA_PROTOBUF_H
#define KAP_BASE_DATA_PROTOBUF_H

#include "base/text/str.h"

#include <stdint.h>
#include <string.h>

/* The wire types. KAP_PB_NUMBER is a varint, and KAP_PB_BYTES is preceded by its length. */
enum { KAP_PB_NUMBER = 0, KAP_PB_EIGHT_BYTES = 1, KAP_PB_BYTES = 2, KAP_PB_FOUR_BYTES = 5 };

/* A cursor over the unread part of a message. */
struct kap_pb_message {
    const char *p, *end;
    /* A field was malformed or truncated. */
    bool is_broken;
};

struct kap_pb_field {
    /* The field number and wire type, to be compared with KAP_PB_FIELD(). */
    uint64_t key;
    /* The value of a KAP_PB_NUMBER field, or the unconverted bytes of a KAP_PB_EIGHT_BYTES field. */
    uint64_t number;
    /* The content of any field but a varint, such as a string or a nested message. */
    struct kap_pb_message bytes;
};

/* The `key` of a field with this field number and wire type. */
#define KAP_PB_FIELD(number, type) ((number) << 3 | (type))

/* Reads a varint. Returns false if it is truncated or too long. */
static inline bool kap_pb_read_varint(struct kap_pb_message *m, uint64_t *ret)
{
    *ret = 0;
    for (unsigned shift = 0; m->p < m->end && shift < 64; shift += 7) {
        const uint64_t c = (unsigned char)*m->p++;
        *ret |= (c & 127) << shift;
        if (c < 128)
            return true;
    }
    return false;
}

/* Reads one field for kap_pb_next(). Returns false if it is malformed. */
static inline bool kap_pb_read(struct kap_pb_message *m, struct kap_pb_field *f)
{
    uint64_t n = 0;
    *f = (struct kap_pb_field){ .key = 0 };
    if (!kap_pb_read_varint(m, &f->key))
        return false;
    switch (f->key & 7) {
    case KAP_PB_NUMBER: return kap_pb_read_varint(m, &f->number);
    case KAP_PB_EIGHT_BYTES: n = 8; break;
    case KAP_PB_FOUR_BYTES: n = 4; break;
    case KAP_PB_BYTES:
        if (!kap_pb_read_varint(m, &n))
            return false;
        break;
    default: return false;
    }
    if (n > (uint64_t)(m->end - m->p))
        return false;
    f->bytes = (struct kap_pb_message){ m->p, m->p + n, false };
    m->p += n;
    if (n == 8)
        memcpy(&f->number, f->bytes.p, 8);
    return true;
}

/* Reads the next field. Returns false at the end of the message, or after an error, which sets `is_broken`. */
static inline bool kap_pb_next(struct kap_pb_message *m, struct kap_pb_field *f)
{
    *f = (struct kap_pb_field){ 0 };
    if (m->p == m->end || m->is_broken)
        return false;
    m->is_broken = !kap_pb_read(m, f);
    return !m->is_broken;
}

/* Returns the unread bytes as a string that points into the input. */
static inline struct kap_str kap_pb_text(const struct kap_pb_message *m)
{
    return kap_strn(m->p, (size_t)(m->end - m->p));
}

#endif
