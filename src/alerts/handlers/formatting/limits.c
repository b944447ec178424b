/* Shortens texts to the length limits of services, as limits.h describes. Characters are counted in UTF-16 code
 * units. */
#include "alerts/handlers/formatting/limits.h"

/* Returns the offset after the character that begins at offset `i`, and sets `units` to its length in UTF-16 code
 * units. An invalid byte counts as one character. */
static size_t skip_character(struct kap_str s, size_t i, size_t *units)
{
    uint32_t rune = 0;
    const size_t n = kap_utf8_decode(s.p + i, s.n - i, &rune);
    *units = rune > 0xffff ? 2 : 1;
    return i + (n ? n : 1);
}

size_t kap_prefix_length(struct kap_str s, size_t max_chars)
{
    size_t units, used = 0, i = 0;
    if (s.n <= max_chars) /* No character counts for more units than it has bytes. */
        return s.n;
    while (i < s.n) {
        const size_t end = skip_character(s, i, &units);
        if (used + units > max_chars)
            return i;
        used += units;
        i = end;
    }
    return i;
}

struct kap_str kap_cut(struct kap_str s, size_t max_chars, struct kap_arena *arena)
{
    if (kap_prefix_length(s, max_chars) == s.n)
        return s;
    return kap_str(kap_arena_printf(arena, "%.*s" KAP_ELLIPSIS, (int)kap_prefix_length(s, max_chars - 1), s.p));
}

struct kap_str kap_cut_bytes(struct kap_str s, size_t max_bytes, struct kap_arena *arena)
{
    if (s.n <= max_bytes)
        return s;
    const struct kap_str kept = kap_utf8_cut(s, max_bytes - strlen(KAP_ELLIPSIS));
    return kap_str(kap_arena_printf(arena, "%.*s" KAP_ELLIPSIS, KAP_STR_ARG(kept)));
}

struct kap_str kap_cut_key(struct kap_str s, size_t max_chars, struct kap_arena *arena)
{
    if (kap_prefix_length(s, max_chars) == s.n)
        return s;
    return kap_str(kap_arena_printf(arena, "%.*s-%016llx", (int)kap_prefix_length(s, max_chars - 17), s.p,
                                    (unsigned long long)kap_str_hash(s)));
}
