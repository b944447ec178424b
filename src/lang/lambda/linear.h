/* A C interface to RE2, the C++ library that matches any regular expression in time linear in the length of the text.
 * Go's regexp package is a port of it. Only regex.c and regex_scan.c use this interface.
 *
 * Ownership: the caller frees a struct kap_linear. Threads: several may match with the same one at a time. */
#ifndef KAP_LANG_LAMBDA_LINEAR_H
#define KAP_LANG_LAMBDA_LINEAR_H

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

struct kap_linear;

/* Compiles a pattern of `n` bytes. Never returns NULL, so call kap_linear_get_error() before any other use. */
struct kap_linear *kap_linear_new(const char *pattern, size_t n);
/* Like kap_linear_new(), but only checks the syntax and finds the groups, which is cheap however large the compiled
 * pattern would be. The result must not be passed to kap_linear_match(). */
struct kap_linear *kap_linear_parse(const char *pattern, size_t n);
/* Returns Go's error text if the pattern is invalid, and NULL otherwise. `*part` is set to the invalid part of the
 * pattern, or to NULL if the error concerns all of it. */
const char *kap_linear_get_error(const struct kap_linear *l, const char **part);
/* Returns the number of capture groups, not counting the whole match. */
size_t kap_linear_count_groups(const struct kap_linear *l);
/* Returns the name of a capture group, counted from 1, or NULL if it has none. */
const char *kap_linear_get_group_name(const struct kap_linear *l, size_t group);
void kap_linear_free(struct kap_linear *l); /* Accepts NULL. */
/* Searches the UTF-8 `text` from the offset `from` on, and returns whether there is a match. `pairs` receives `npairs`
 * pairs of start and end offsets, first for the whole match and then for each group. Both are SIZE_MAX for a group that
 * did not take part. */
bool kap_linear_match(const struct kap_linear *l, const char *text, size_t n, size_t from, size_t *pairs,
                      size_t npairs);

#ifdef __cplusplus
}
#endif

#endif
