/* Reads and writes MessagePack. It is used for InfluxDB's query responses and for gossip messages. Whole structs can be
 * encoded and decoded with a table that describes their fields.
 *
 * Gossip uses the old dialect of the format, so the output is byte-identical to that of go-msgpack 0.5.5: text and
 * bytes are fixraw, raw16 or raw32 (never str8 or bin), non-negative integers use the shortest unsigned form, and keys
 * are in byte order. The reader accepts both dialects: integers of any width, str8 and bin, and structs either as maps
 * in any order or as arrays in declaration order. It skips unknown keys.
 *
 * Decoded text points into the input, and the reader never allocates, whatever sizes the input claims. After its first
 * error a reader stays failed, so a caller can check `state` once at the end. There is no shared state. */
#ifndef KAP_BASE_DATA_MSGPACK_H
#define KAP_BASE_DATA_MSGPACK_H

#include "base/containers/buf.h"
#include "base/data/value.h"

/* KAP_MSGPACK_MORE means that the input is incomplete. KAP_MSGPACK_BAD means that no further bytes can make it
 * valid. */
enum kap_msgpack_state { KAP_MSGPACK_OK, KAP_MSGPACK_MORE, KAP_MSGPACK_BAD };

/* A cursor at offset `at` in the `n` bytes at `p`. */
struct kap_msgpack_reader {
    const uint8_t *p;
    size_t n, at;
    enum kap_msgpack_state state;
};

/* Returns a reader at the start of `in`, whose bytes it borrows. */
static inline struct kap_msgpack_reader kap_msgpack_reader(struct kap_str in)
{
    return (struct kap_msgpack_reader){ .p = (const uint8_t *)(in.n ? in.p : ""), .n = in.n };
}

/* The next functions each read one object. They return zero or an empty result for nil, and once the reader has
 * failed. */
uint32_t kap_msgpack_map(struct kap_msgpack_reader *r);   /* Reads a map's header, and returns the number of pairs. */
uint32_t kap_msgpack_array(struct kap_msgpack_reader *r); /* Reads an array's header, and returns its length. */
/* Reads text or bytes. */
struct kap_str kap_msgpack_raw(struct kap_msgpack_reader *r);
/* Reads an unsigned integer. Fails if the number is negative or above `max`. */
uint64_t kap_msgpack_uint(struct kap_msgpack_reader *r, uint64_t max);
/* Reads a signed integer. Fails if the number is above INT64_MAX. */
int64_t kap_msgpack_int(struct kap_msgpack_reader *r);
/* Reads a boolean, for which the integers 0 and 1 are accepted too. */
bool kap_msgpack_bool(struct kap_msgpack_reader *r);
struct kap_str kap_msgpack_skip(struct kap_msgpack_reader *r); /* Skips any object, and returns its encoded bytes. */
/* Reads a number, text, boolean or nil, which becomes KAP_MISSING. Any other object is an error. Integers above
 * INT64_MAX are clamped. */
struct kap_value kap_msgpack_value(struct kap_msgpack_reader *r);
bool kap_msgpack_is_nil(const struct kap_msgpack_reader *r); /* Peeks at the next object without consuming it. */

/* These functions each append one object. For a map or an array they append only the header, and the caller appends the
 * content. `raw` writes text or bytes from a slice, and `cstr` from a C string. */
void kap_msgpack_put_map(struct kap_buf *b, size_t pairs);
void kap_msgpack_put_array(struct kap_buf *b, size_t n);
void kap_msgpack_put_raw(struct kap_buf *b, struct kap_str s);
void kap_msgpack_put_cstr(struct kap_buf *b, const char *s);
void kap_msgpack_put_uint(struct kap_buf *b, uint64_t u);
void kap_msgpack_put_bool(struct kap_buf *b, bool v);
void kap_msgpack_put_nil(struct kap_buf *b);

/* The type of a field in a described struct. Each comment names the C type at the field's offset. */
enum kap_msgpack_type {
    KAP_MSGPACK_BOOL,  /* bool */
    KAP_MSGPACK_U8,    /* uint8_t */
    KAP_MSGPACK_U16,   /* uint16_t */
    KAP_MSGPACK_U32,   /* uint32_t */
    KAP_MSGPACK_U64,   /* uint64_t */
    KAP_MSGPACK_I64,   /* int64_t */
    KAP_MSGPACK_TEXT,  /* struct kap_str. It is written as raw even if it is empty. */
    KAP_MSGPACK_BYTES, /* struct kap_str. A NULL pointer stands for nil. */
    KAP_MSGPACK_ANY,   /* struct kap_str with one object that stays encoded. A NULL pointer stands for nil. */
    KAP_MSGPACK_VSN,   /* struct kap_msgpack_vsn */
};

/* The six protocol version numbers that a member announces in gossip. `n` is 0 if they are absent. They are written as
 * bytes, and read from bytes or from an array of integers. */
struct kap_msgpack_vsn {
    uint8_t v[6];
    uint8_t n;
};

/* Describes one field of a struct. */
struct kap_msgpack_field {
    /* The key in the encoded map. */
    const char *name;
    enum kap_msgpack_type type;
    /* The offset in the C struct. */
    uint16_t offset;
    /* The field's index if the struct is encoded as an array. */
    uint8_t order;
    /* The field is not written if it is zero or empty. */
    bool omit_empty;
};

/* Describes a struct. The fields must be sorted by name in byte order. */
struct kap_msgpack_struct {
    const struct kap_msgpack_field *fields;
    size_t n;
};

/* Zeroes `size` bytes at `out`, and then decodes one map or array into that struct, which `desc` describes. With a
 * `size` of 0, the caller must have zeroed it. */
void kap_msgpack_get(struct kap_msgpack_reader *r, const struct kap_msgpack_struct *desc, void *out, size_t size);
/* Appends the struct at `in`, which `desc` describes, as a map. */
void kap_msgpack_put(struct kap_buf *b, const struct kap_msgpack_struct *desc, const void *in);

#endif
