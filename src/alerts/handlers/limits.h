/* Texts as services take them: cut to their limits between characters.
 * Ownership: results live in the arena given, or are what was given. Threads: none of its own. */
#ifndef KAP_ALERTS_HANDLERS_LIMITS_H
#define KAP_ALERTS_HANDLERS_LIMITS_H

#include "base/arena.h"
#include "base/str.h"

#define KAP_ELLIPSIS "\xe2\x80\xa6"

/* The bytes at its beginning that hold at most so many characters, counted as below. */
size_t kap_prefix_length(struct kap_str s, size_t max_chars);
/* At most so many characters; what is cut ends with "…". An emoji counts as two, as services with UTF-16 count it. */
struct kap_str kap_cut(struct kap_str s, size_t max_chars, struct kap_arena *arena);
/* The same, counted in bytes of UTF-8; `most` is at least 3. */
struct kap_str kap_cut_bytes(struct kap_str s, size_t max_bytes, struct kap_arena *arena);
/* A key of at most so many characters, at least 20. Different texts give different keys, the same one always the same. */
struct kap_str kap_cut_key(struct kap_str s, size_t max_chars, struct kap_arena *arena);

#endif
