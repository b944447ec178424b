/* Encodes and decodes the building blocks of this project's binary formats, such as those of received points that are
 * stored on disk or forwarded to other servers:
 * - varints: unsigned LEB128 numbers (`u64`), which are zigzag-encoded first if they are signed (`i64`)
 * - little-endian numbers of a fixed size (`le32`, `le64`, `f64`)
 * - strings: the length as a varint, then the bytes
 * - values: one byte for the type, then the value
 *
 * The kap_put functions write into memory that the caller has reserved, and the kap_add functions append to a growing
 * buffer. The kap_get functions check all input. After the first error every read fails, so a caller can check once at
 * the end. There is no shared state. */
#ifndef KAP_BASE_DATA_BINARY_H
#define KAP_BASE_DATA_BINARY_H

#include "base/containers/buf.h"
#include "base/data/value.h"
#include "base/memory/arena.h"

#include <endian.h>

enum { KAP_U64_BYTES = 10 }; /* Size of the longest varint. */

/* Zigzag encoding maps 0, -1, 1, -2, .. to 0, 1, 2, 3, .., so that small negative numbers get short varints. Both
 * directions work on unsigned bits, so the input may be a difference that has overflowed. */
static inline uint64_t kap_zigzag(uint64_t i)
{
    return i << 1 ^ -(i >> 63);
}

static inline uint64_t kap_unzigzag(uint64_t u)
{
    return u >> 1 ^ -(u & 1);
}

/* --- Writing into reserved memory: each function returns the address after the written bytes --- */

static inline char *kap_put_u64(char *to, uint64_t u)
{
    for (; u >= 0x80; u >>= 7)
        *to++ = (char)(0x80 | (u & 0x7f));
    *to++ = (char)u;
    return to;
}

static inline char *kap_put_i64(char *to, int64_t i)
{
    return kap_put_u64(to, kap_zigzag((uint64_t)i));
}

/* Copies `n` bytes. Most strings are so short that a call of memcpy() takes longer than the copy, so these are copied
 * as two words that may overlap. */
static inline char *kap_put_bytes(char *to, const char *from, size_t n)
{
    if (n >= 8 && n <= 16) {
        uint64_t first, last;
        memcpy(&first, from, 8);
        memcpy(&last, from + n - 8, 8);
        memcpy(to, &first, 8);
        memcpy(to + n - 8, &last, 8);
    } else if (n >= 4 && n < 8) {
        uint32_t first, last;
        memcpy(&first, from, 4);
        memcpy(&last, from + n - 4, 4);
        memcpy(to, &first, 4);
        memcpy(to + n - 4, &last, 4);
    } else if (n) {
        memcpy(to, from, n);
    }
    return to + n;
}

static inline char *kap_put_str(char *to, struct kap_str s)
{
    return kap_put_bytes(kap_put_u64(to, s.n), s.p, s.n);
}

/* Returns an upper bound of the bytes that kap_put_value() writes. */
static inline size_t kap_value_max_bytes(const struct kap_value *v)
{
    return 1 + KAP_U64_BYTES + (v->type == KAP_STRING ? v->s.n : 0);
}

/* Writes the type and the value. A regex cannot be stored, and is written as a missing value. */
static inline char *kap_put_value(char *to, const struct kap_value *v)
{
    const enum kap_type type = v->type == KAP_REGEX ? KAP_MISSING : v->type;
    *to++ = (char)type;
    switch (type) {
    case KAP_FLOAT: memcpy(to, &v->f, sizeof v->f); return to + sizeof v->f;
    case KAP_INT:
    case KAP_TIME:
    case KAP_DURATION: return kap_put_i64(to, v->i);
    case KAP_STRING: return kap_put_str(to, v->s);
    case KAP_BOOL: *to++ = (char)v->b; return to;
    case KAP_MISSING:
    case KAP_REGEX: break;
    }
    return to;
}

/* --- Appending to a buffer --- */

static inline void kap_add_u64(struct kap_buf *b, uint64_t u)
{
    char bytes[KAP_U64_BYTES];
    if (u < 0x80) /* The usual case needs no call of memcpy(). */
        kap_buf_addc(b, (char)u);
    else
        kap_buf_addn(b, bytes, (size_t)(kap_put_u64(bytes, u) - bytes));
}

static inline void kap_add_i64(struct kap_buf *b, int64_t i)
{
    kap_add_u64(b, kap_zigzag((uint64_t)i));
}

static inline void kap_add_str(struct kap_buf *b, struct kap_str s)
{
    kap_add_u64(b, s.n);
    kap_buf_add(b, s);
}

static inline void kap_add_le32(struct kap_buf *b, uint32_t u)
{
    kap_buf_addn(b, &(uint32_t){ htole32(u) }, sizeof u);
}

static inline void kap_add_le64(struct kap_buf *b, uint64_t u)
{
    kap_buf_addn(b, &(uint64_t){ htole64(u) }, sizeof u);
}

/* --- Reading --- */

/* kap_le32_at() and kap_le64_at() check no bounds: the caller must know that the bytes exist. */
static inline uint32_t kap_le32_at(const char *p)
{
    uint32_t u;
    memcpy(&u, p, sizeof u);
    return le32toh(u);
}

static inline uint64_t kap_le64_at(const char *p)
{
    uint64_t u;
    memcpy(&u, p, sizeof u);
    return le64toh(u);
}

/* A cursor over encoded bytes. Each read takes a label `what` for error messages, and returns zero or an empty string
 * if it fails. */
struct kap_reader {
    /* The bytes that have not been read yet. */
    struct kap_str in;
    /* Label of the first read that failed, or NULL if none has. */
    const char *bad;
};

/* Records an error, unless there is one already, and drops the remaining input. */
static inline void kap_reader_fail(struct kap_reader *r, const char *what)
{
    if (!r->bad)
        r->bad = what;
    r->in.n = 0;
}

/* This function and the following ones each read one item in the encoding that their name says, and advance `r`. */
static inline uint8_t kap_get_byte(struct kap_reader *r, const char *what)
{
    if (r->in.n == 0) {
        kap_reader_fail(r, what);
        return 0;
    }
    const uint8_t c = (uint8_t)*r->in.p;
    r->in.p++;
    r->in.n--;
    return c;
}

static inline uint64_t kap_get_u64(struct kap_reader *r, const char *what)
{
    if (r->in.n > 0 && (uint8_t)*r->in.p < 0x80)
        return kap_get_byte(r, what);
    uint64_t u = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        const uint8_t c = kap_get_byte(r, what);
        if (shift == 63 && c > 1)
            break;
        u |= (uint64_t)(c & 0x7f) << shift;
        if (c < 0x80)
            return r->bad ? 0 : u;
    }
    kap_reader_fail(r, what);
    return 0;
}

static inline int64_t kap_get_i64(struct kap_reader *r, const char *what)
{
    return (int64_t)kap_unzigzag(kap_get_u64(r, what));
}

/* Reads the next `n` bytes. The result points into the input. */
static inline struct kap_str kap_get_raw(struct kap_reader *r, uint64_t n, const char *what)
{
    if (n > r->in.n || r->bad) {
        kap_reader_fail(r, what);
        return KAP_STR("");
    }
    const struct kap_str s = kap_strn(r->in.p, (size_t)n);
    r->in = kap_strn(s.p + s.n, r->in.n - s.n);
    return s;
}

static inline uint32_t kap_get_le32(struct kap_reader *r, const char *what)
{
    const struct kap_str s = kap_get_raw(r, sizeof(uint32_t), what);
    return s.n ? kap_le32_at(s.p) : 0;
}

static inline uint64_t kap_get_le64(struct kap_reader *r, const char *what)
{
    const struct kap_str s = kap_get_raw(r, sizeof(uint64_t), what);
    return s.n ? kap_le64_at(s.p) : 0;
}

static inline double kap_get_f64(struct kap_reader *r, const char *what)
{
    return (struct kap_value){ .i = (int64_t)kap_get_le64(r, what) }.f;
}

/* Reads the number of items in a list. Each item takes at least one byte, so a number above the remaining bytes is an
 * error. The caller can therefore allocate by the result, even if the input is damaged. */
static inline size_t kap_get_count(struct kap_reader *r, const char *what)
{
    const uint64_t n = kap_get_u64(r, what);
    if (n > r->in.n) {
        kap_reader_fail(r, what);
        return 0;
    }
    return (size_t)n;
}

/* Reads a string. The result points into the input. */
static inline struct kap_str kap_get_bytes(struct kap_reader *r, const char *what)
{
    return kap_get_raw(r, kap_get_u64(r, what), what);
}

/* Reads a string and copies it into the arena. */
static inline struct kap_str kap_get_str(struct kap_reader *r, struct kap_arena *arena, const char *what)
{
    return kap_arena_str(arena, kap_get_bytes(r, what));
}

/* Reads what kap_put_value() wrote. A string is copied into the arena. */
static inline struct kap_value kap_get_value(struct kap_reader *r, struct kap_arena *arena)
{
    struct kap_value v = { .type = (enum kap_type)kap_get_byte(r, "value") };
    switch (v.type) {
    case KAP_MISSING: break;
    case KAP_FLOAT: v.f = kap_get_f64(r, "value"); break;
    case KAP_INT:
    case KAP_TIME:
    case KAP_DURATION: v.i = kap_get_i64(r, "value"); break;
    case KAP_STRING: v.s = kap_get_str(r, arena, "value"); break;
    case KAP_BOOL: v.b = kap_get_byte(r, "value") != 0; break;
    case KAP_REGEX:
    default:
        kap_reader_fail(r, "type of a value");
        v = (struct kap_value){ .type = KAP_MISSING };
        break;
    }
    return v;
}

#endif
