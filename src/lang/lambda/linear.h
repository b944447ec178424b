/* Regular expressions in time linear in the text, whatever the expression: RE2, which Go's engine is a port of. PCRE2 is faster for ordinary
 * expressions (lang/lambda/regex.c).
 * Ownership: the caller's. Threads: all may match at a time. */
#ifndef KAP_LANG_LAMBDA_LINEAR_H
#define KAP_LANG_LAMBDA_LINEAR_H

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

struct kap_linear;

/* Never NULL: ask kap_linear_get_error() before any other use. */
struct kap_linear *kap_linear_new(const char *pattern, size_t n);
/* Go's text for the fault of the pattern; NULL: it has none. *part: the faulty part; NULL: the whole pattern. */
const char *kap_linear_get_error(const struct kap_linear *l, const char **part);
size_t kap_linear_count_groups(const struct kap_linear *l);
const char *kap_linear_get_group_name(const struct kap_linear *l, size_t group); /* from 1; NULL: it has no name */
void kap_linear_free(struct kap_linear *l);                                      /* NULL is fine */
/* The first match from `from` on, in UTF-8. `pairs`: begin and end of the match and of its groups, `npairs` of them; SIZE_MAX: the group
 * did not take part. */
bool kap_linear_match(const struct kap_linear *l, const char *text, size_t n, size_t from, size_t *pairs,
                      size_t npairs);

#ifdef __cplusplus
}
#endif

#endif
