/* Shortens texts to the length limits of the services that alert handlers send to, without splitting a UTF-8 character.
 *
 * Characters are counted as UTF-16 code units, as many services do, so an emoji counts as two. A text that fits is
 * returned itself, and a shortened one is allocated in the arena. Any thread may call the functions. */
#ifndef KAP_ALERTS_HANDLERS_LIMITS_H
#define KAP_ALERTS_HANDLERS_LIMITS_H

#include "base/memory/arena.h"
#include "base/text/str.h"

/* The character "…" in UTF-8. */
#define KAP_ELLIPSIS "\xe2\x80\xa6"

/* Returns the length in bytes of the longest prefix of `s` that has at most `max_chars` characters. */
size_t kap_prefix_length(struct kap_str s, size_t max_chars);
/* Shortens `s` to at most `max_chars` characters. A shortened text ends with "…", which is counted. */
struct kap_str kap_cut(struct kap_str s, size_t max_chars, struct kap_arena *arena);
/* Like kap_cut(), but the limit is in bytes of UTF-8. `max_bytes` must be at least 3. */
struct kap_str kap_cut_bytes(struct kap_str s, size_t max_bytes, struct kap_arena *arena);
/* Shortens an identifier to at most `max_chars` characters, which must be at least 20. A shortened one ends with a hash
 * of the whole text, so that different texts keep different keys, and the same text always has the same key. */
struct kap_str kap_cut_key(struct kap_str s, size_t max_chars, struct kap_arena *arena);

#endif
