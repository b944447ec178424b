/* String slices, and basic functions on text: comparing, hashing, parsing numbers, UTF-8 and glob patterns.
 *
 * A slice (struct kap_str) is a pointer and a length, and is passed by value. It never owns its bytes, need not be
 * NUL-terminated, and may contain any byte. Functions that return a slice return a part of their argument. All
 * functions only touch their arguments. */
#ifndef KAP_BASE_STR_H
#define KAP_BASE_STR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct kap_str {
    const char *p;
    size_t n;
};

/* Makes a slice from a string literal. */
#define KAP_STR(lit) ((struct kap_str){ "" lit, sizeof(lit) - 1 })
#define KAP_STR_ARG(s) (int)(s).n, (s).p /* The two printf() arguments for "%.*s". */

/* Makes a slice from a C string. NULL gives an empty slice. */
static inline struct kap_str kap_str(const char *s)
{
    return (struct kap_str){ s, s ? strlen(s) : 0 };
}
/* Makes a slice of the `n` bytes at `p`, without copying them. */
static inline struct kap_str kap_strn(const char *p, size_t n)
{
    return (struct kap_str){ p, n };
}
static inline bool kap_str_eq(struct kap_str a, struct kap_str b)
{
    return a.n == b.n && (a.n == 0 || memcmp(a.p, b.p, a.n) == 0);
}

/* Returns whether the slice equals the C string `b`. */
static inline bool kap_str_is(struct kap_str a, const char *b)
{
    return kap_str_eq(a, kap_str(b));
}
bool kap_str_is_nocase(struct kap_str a, const char *b); /* Like kap_str_is(), but ignores the case of ASCII letters. */
int kap_str_cmp(struct kap_str a, struct kap_str b);     /* Compares in byte order, like strcmp(). */
bool kap_str_has_prefix(struct kap_str s, struct kap_str prefix);
bool kap_str_has_suffix(struct kap_str s, struct kap_str suffix);
/* Returns whether a file name ends with an extension such as ".yaml". Case is ignored, because some systems write
 * extensions in capitals. */
bool kap_str_has_extension(struct kap_str name, const char *extension);
struct kap_str kap_str_trim(struct kap_str s); /* Removes ASCII white space from both ends. */
/* Removes the first item from the comma-separated *list, and returns it trimmed. */
struct kap_str kap_str_item(struct kap_str *list);
/* Returns the XXH3 hash of `s`, which is the same on every member of a cluster. */
uint64_t kap_str_hash(struct kap_str s);
/* Computes the same hash as kap_str_hash() for a text that arrives in pieces. kap_hash_end() returns the hash and frees
 * the state. */
struct kap_hash;
struct kap_hash *kap_hash_new(void);
void kap_hash_add(struct kap_hash *h, struct kap_str piece);
uint64_t kap_hash_end(struct kap_hash *h);
/* Parses the whole slice as a decimal integer with an optional sign. Returns false for anything else, and on
 * overflow. */
bool kap_str_to_i64(struct kap_str s, int64_t *ret);
/* Parses the whole slice as a float with correct rounding. Like Go's ParseFloat(), it accepts decimals, exponents,
 * "inf" and "nan". Returns false for anything else, and on overflow. */
bool kap_str_to_f64(struct kap_str s, double *ret);
/* Decodes the UTF-8 character at `p` into *ret, and returns its length (1 to 4). Returns 0 if it is invalid or `n` is
 * 0. */
size_t kap_utf8_decode(const char *p, size_t n, uint32_t *ret);
/* Encodes the code point `rune` as UTF-8 into `out`, and returns its length. An invalid code point becomes U+FFFD. */
size_t kap_utf8_encode(uint32_t rune, char out[4]);
/* Truncates `s` to at most `max` bytes without splitting a character. */
struct kap_str kap_utf8_cut(struct kap_str s, size_t max);
/* Returns the length of the UTF-8 byte-order mark that some editors put at the start of a text: 3 if `s` has one, and
 * otherwise 0. */
size_t kap_utf8_bom_length(struct kap_str s);
int kap_hex_digit(char c); /* Returns the value of a hexadecimal digit, or -1 if `c` is not one. */
/* Matches a name against a shell pattern, like Go's path.Match(), in which '*' and '?' never match a '/'. Returns 1 for
 * a match, 0 for none, and -1 for an invalid pattern. */
int kap_glob(struct kap_str pattern, struct kap_str name);
/* Finds a suggestion for a "did you mean" hint. Returns the index of the entry of `names` with the smallest edit
 * distance to `name`, or -1 if none is close. */
int kap_closest(const char *name, const char *const *names, size_t n);

#endif
