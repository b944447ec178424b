/* Times and names as the files of alerts/state write them with base/data/binary.h. */
#ifndef KAP_ALERTS_STATE_ENCODING_H
#define KAP_ALERTS_STATE_ENCODING_H

#include "base/data/binary.h"
#include "base/sym.h"

/* A time takes eight bytes, as its variable form would be longer. */
static inline void add_time(struct kap_buf *b, int64_t time_ns)
{
    kap_add_le64(b, (uint64_t)time_ns);
}

static inline void add_sym(struct kap_buf *b, const struct kap_sym *s)
{
    kap_add_str(b, s ? kap_sym_str(s) : KAP_STR(""));
}

/* Of the wall clock. It is limited, so that a sum or a difference with another time or a duration cannot overflow. */
static inline int64_t get_wall_time(struct kap_reader *r)
{
    return (int64_t)(kap_get_le64(r, "number") & (UINT64_MAX >> 2));
}

static inline const struct kap_sym *get_sym(struct kap_reader *r) /* NULL: the text is empty */
{
    const struct kap_str s = kap_get_bytes(r, "name");
    return s.n ? kap_sym(s) : NULL;
}

static inline uint64_t mix_hash(uint64_t hash, uint64_t more)
{
    return (hash ^ hash >> 29) * UINT64_C(0x9e3779b97f4a7c15) + more;
}

#endif
