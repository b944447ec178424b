/* Regular expressions with Go's syntax and error texts. RE2 parses every pattern. PCRE2 with JIT matches those that both
 * libraries read alike (regex_scan.h), and RE2 the others. No pattern can hang: what takes PCRE2 too many steps is
 * matched by RE2 too, in linear time.
 * RE2 alone would be simpler, but with it a task that calls regexReplace takes up to three times the processor time.
 * Ownership: shared, counted. Threads: all (match data is per thread). */
#ifndef KAP_LANG_LAMBDA_REGEX_H
#define KAP_LANG_LAMBDA_REGEX_H

#include "base/buf.h"
#include "base/error.h"

struct kap_regex;

enum kap_status kap_regex_new(struct kap_str pattern, struct kap_regex **ret, struct kap_error *err);
struct kap_regex *kap_regex_ref(const struct kap_regex *re);
void kap_regex_unref(const struct kap_regex *re);             /* NULL is fine */
struct kap_str kap_regex_pattern(const struct kap_regex *re); /* as the user wrote it */
/* Unanchored search, like Go's MatchString. */
enum kap_status kap_regex_match(const struct kap_regex *re, struct kap_str s, bool *ret, struct kap_error *err);
/* Go's ReplaceAllString: $1, ${1}, $name, $$ expand. */
enum kap_status kap_regex_replace(const struct kap_regex *re, struct kap_str s, struct kap_str with,
                                  struct kap_buf *out, struct kap_error *err);

#endif
