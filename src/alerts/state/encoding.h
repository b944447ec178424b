/* Appends the numbers and texts of base/data/binary.h to a buffer without a limit. For the files of alerts/state. */
#ifndef KAP_ALERTS_STATE_ENCODING_H
#define KAP_ALERTS_STATE_ENCODING_H

#include "base/buf.h"
#include "base/data/binary.h"
#include "base/sym.h"

static inline void add_number(struct kap_buf *b, uint64_t v)
{
    const char *end = kap_put_u64(kap_buf_reserve(b, KAP_U64_BYTES), v);
    b->n = (size_t)(end - b->p);
}

static inline void add_text(struct kap_buf *b, struct kap_str s)
{
    const char *end = kap_put_str(kap_buf_reserve(b, KAP_U64_BYTES + s.n), s);
    b->n = (size_t)(end - b->p);
}

/* Hashes and times take eight bytes, as their variable form would be longer. */
static inline void add_word(struct kap_buf *b, uint64_t v)
{
    kap_buf_addn(b, &v, sizeof v);
}

static inline void add_time(struct kap_buf *b, int64_t time_ns)
{
    add_word(b, (uint64_t)time_ns);
}

static inline void add_sym(struct kap_buf *b, const struct kap_sym *s)
{
    add_text(b, s ? kap_sym_str(s) : KAP_STR(""));
}

static inline uint64_t get_word(struct kap_reader *r)
{
    uint64_t v = 0;
    if (r->in.n < sizeof v) {
        kap_reader_fail(r, "number");
        return 0;
    }
    memcpy(&v, r->in.p, sizeof v);
    r->in = kap_strn(r->in.p + sizeof v, r->in.n - sizeof v);
    return v;
}

/* Of the wall clock. It is limited, so that a sum or a difference with another time or a duration cannot overflow. */
static inline int64_t get_wall_time(struct kap_reader *r)
{
    return (int64_t)(get_word(r) & (UINT64_MAX >> 2));
}

static inline const struct kap_sym *get_sym(struct kap_reader *r) /* NULL: the text is empty */
{
    const struct kap_str s = kap_get_bytes(r, "name");
    return s.n ? kap_sym(s) : NULL;
}

static inline uint64_t mix(uint64_t hash, uint64_t more)
{
    return (hash ^ hash >> 29) * UINT64_C(0x9e3779b97f4a7c15) + more;
}

#endif
