/* Private helpers for the binary formats of the table (rows, commands and the leader's notes). They write and read
 * times and interned names on top of base/data/binary.h, and combine hashes. They are thread-safe. */
#ifndef KAP_ALERTS_STATE_ENCODING_H
#define KAP_ALERTS_STATE_ENCODING_H

#include "base/containers/sym.h"
#include "base/data/binary.h"

/* Appends a time as eight bytes, because its variable-length form would be longer. */
static inline void add_time(struct kap_buf *b, int64_t time_ns)
{
    kap_add_le64(b, (uint64_t)time_ns);
}

/* Appends the text of a symbol with its length. NULL is written as the empty text. */
static inline void add_sym(struct kap_buf *b, const struct kap_sym *s)
{
    kap_add_str(b, s ? kap_sym_str(s) : KAP_STR(""));
}

/* Reads a wall-clock time that add_time() wrote. The two top bits are cleared, so that adding or subtracting another
 * time or a duration cannot overflow even if the data is damaged. */
static inline int64_t get_wall_time(struct kap_reader *r)
{
    return (int64_t)(kap_get_le64(r, "number") & (UINT64_MAX >> 2));
}

/* Reads a text and returns its interned symbol, or NULL if the text is empty. */
static inline const struct kap_sym *get_sym(struct kap_reader *r)
{
    const struct kap_str s = kap_get_bytes(r, "name");
    return s.n ? kap_sym(s) : NULL;
}

/* Combines a hash with a further value, and returns the new hash. */
static inline uint64_t mix_hash(uint64_t hash, uint64_t more)
{
    return (hash ^ hash >> 29) * UINT64_C(0x9e3779b97f4a7c15) + more;
}

#endif
