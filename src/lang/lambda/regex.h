/* Regular expressions with the syntax and error texts of Go, as TICKscript needs them. The library RE2 parses and
 * matches them. No pattern can hang the server, because a match needs only linear time.
 *
 * Ownership: a regex is reference-counted. Threads: any number may use the same regex. */
#ifndef KAP_LANG_LAMBDA_REGEX_H
#define KAP_LANG_LAMBDA_REGEX_H

#include "base/containers/buf.h"
#include "base/error.h"

struct kap_regex;

/* Compiles a pattern into a regex with one reference. Fails if the pattern is invalid or too long. */
enum kap_status kap_regex_new(struct kap_str pattern, struct kap_regex **ret, struct kap_error *err);
struct kap_regex *kap_regex_ref(const struct kap_regex *re);
void kap_regex_unref(const struct kap_regex *re); /* Accepts NULL. */
/* Returns the pattern as the user wrote it. It belongs to `re`. */
struct kap_str kap_regex_pattern(const struct kap_regex *re);
/* Stores in `ret` whether the regex matches anywhere in `s`, like Go's MatchString(). */
enum kap_status kap_regex_match(const struct kap_regex *re, struct kap_str s, bool *ret, struct kap_error *err);
/* Appends `s` to `out` with every match replaced by `with`, like Go's ReplaceAllString(). In `with`, $1, ${1} and $name
 * stand for capture groups, and $$ for a dollar sign. */
enum kap_status kap_regex_replace(const struct kap_regex *re, struct kap_str s, struct kap_str with,
                                  struct kap_buf *out, struct kap_error *err);

#endif
