/* Interned strings, called symbols. There is one object for each distinct text, so symbols are equal exactly if their
 * pointers are.
 *
 * Symbols are never freed. Use them for names of which there are few, such as measurements, databases, retention
 * policies, field keys and tag keys, and never for tag values. All functions are thread-safe, and looking up an
 * existing symbol takes no lock. */
#ifndef KAP_BASE_SYM_H
#define KAP_BASE_SYM_H

#include "base/text/str.h"

struct kap_sym {
    /* Consecutive number from 1, in the order of first use. That order varies, so output must never depend on it. */
    uint32_t id;
    /* Length of the text in bytes. */
    uint32_t n;
    /* kap_str_hash() of the text, or 0 for the empty symbol. */
    uint64_t hash;
    /* The text is not empty and has only ASCII letters, digits and underscores, so no format needs to escape it. */
    bool is_word;
    /* The NUL-terminated text. */
    char s[];
};

const struct kap_sym *kap_sym(struct kap_str s); /* Returns the symbol for a text, creating it if necessary. */
/* Like kap_sym(), for a C string. */
const struct kap_sym *kap_sym_c(const char *s);
/* Returns the symbol for a text, or NULL if it has never been created. */
const struct kap_sym *kap_sym_find(struct kap_str s);
/* The symbol for "", with the ID 0. It is valid even before main(). */
extern const struct kap_sym *const kap_sym_empty;
static inline struct kap_str kap_sym_str(const struct kap_sym *y)
{
    return (struct kap_str){ y->s, y->n };
}
const struct kap_sym *kap_sym_at(uint32_t id); /* Returns the symbol with this ID, which must exist. Takes no lock. */
/* Compares the texts of two symbols in byte order, like strcmp(). */
int kap_sym_cmp(const struct kap_sym *a, const struct kap_sym *b);

#endif
