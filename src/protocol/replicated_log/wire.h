/* Encoding of numbers and strings for the messages, entries and stored data of the replicated log (replog.h).
 *
 * A *number* is unsigned LEB128: seven bits in each byte, the lowest first. Signed numbers are zigzag-encoded before. A
 * *word* is eight bytes in the machine's byte order. A *text* is its length as a number, followed by its bytes.
 *
 * The put_*() functions append to a buffer, and the get_*() functions consume the input of a struct reader. If that
 * ends too early, they set its flag `bad` and return zero or an empty string, so a caller can read all fields and check
 * once. Returned strings point into the input. There is no shared state. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_WIRE_H
#define KAP_PROTOCOL_REPLICATED_LOG_WIRE_H

#include "base/containers/buf.h"
#include "protocol/replicated_log/replog.h"

enum { NUMBER_BYTES = 10 }; /* Largest size of an encoded number. */

static inline void put_number(struct kap_buf *b, uint64_t v)
{
    char bytes[NUMBER_BYTES];
    size_t n = 0;
    for (; v >= 0x80; v >>= 7)
        bytes[n++] = (char)(v | 0x80);
    bytes[n++] = (char)v;
    kap_buf_addn(b, bytes, n);
}

static inline void put_signed(struct kap_buf *b, int64_t v)
{
    put_number(b, ((uint64_t)v << 1) ^ (v < 0 ? UINT64_MAX : 0));
}

/* Appends eight bytes. For hashes and random values that is shorter than put_number(). */
static inline void put_word(struct kap_buf *b, uint64_t v)
{
    kap_buf_addn(b, &v, sizeof v);
}

static inline void put_key(struct kap_buf *b, struct kap_replog_key key)
{
    put_word(b, key.hi);
    put_word(b, key.lo);
}

static inline void put_text(struct kap_buf *b, struct kap_str s)
{
    put_number(b, s.n);
    kap_buf_add(b, s);
}

/* A cursor over encoded bytes. */
struct reader {
    /* The bytes that were not read yet. */
    struct kap_str in;
    /* The input was truncated or invalid. The flag stays set. */
    bool bad;
};

/* Consumes and returns the next `n` bytes, which have no length before them. */
static inline struct kap_str get_bytes(struct reader *r, uint64_t n)
{
    if (n > r->in.n) {
        r->bad = true;
        r->in.n = 0;
        return KAP_STR("");
    }
    const struct kap_str s = kap_strn(r->in.p, (size_t)n);
    r->in = kap_strn(r->in.p + n, r->in.n - (size_t)n);
    return s;
}

static inline uint64_t get_number(struct reader *r)
{
    uint64_t v = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        const struct kap_str byte = get_bytes(r, 1);
        if (!byte.n)
            return 0;
        v |= (uint64_t)(byte.p[0] & 0x7f) << shift;
        if (!(byte.p[0] & 0x80))
            return v;
    }
    r->bad = true;
    return 0;
}

static inline int64_t get_signed(struct reader *r)
{
    const uint64_t v = get_number(r);
    return (int64_t)(v >> 1) ^ -(int64_t)(v & 1);
}

static inline uint64_t get_word(struct reader *r)
{
    uint64_t v = 0;
    const struct kap_str s = get_bytes(r, sizeof v);
    if (s.n)
        memcpy(&v, s.p, sizeof v);
    return v;
}

static inline struct kap_replog_key get_key(struct reader *r)
{
    const uint64_t hi = get_word(r);
    return (struct kap_replog_key){ hi, get_word(r) };
}

static inline struct kap_str get_text(struct reader *r)
{
    return get_bytes(r, get_number(r));
}

#endif
