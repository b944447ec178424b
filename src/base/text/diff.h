/* Compares two texts line by line, like `diff -u`. The command-line client, the audit log and task tests use it to show
 * changes.
 *
 * The result has the fewest possible removed and added lines. For long texts with little in common it may have a few
 * more, which keeps the running time proportional to their length. Results point into the original texts. All functions
 * are thread-safe. */
#ifndef KAP_BASE_DIFF_H
#define KAP_BASE_DIFF_H

#include "base/text/str.h"

/* A text split into `n` lines, without their line feeds. */
struct kap_lines {
    struct kap_str *v; /* The caller frees this array with kap_free(). */
    size_t n;
};

/* Splits a text at its line feeds. */
struct kap_lines kap_lines_of(struct kap_str text);

struct kap_diff_line {
    /* '-' for a removed line, '+' for an added one, ' ' for an unchanged one, and '@' in place of omitted unchanged
     * lines. */
    char sign;
    struct kap_str text;
};

/* The `n` lines of a comparison, in the order in which they are shown. */
struct kap_diff {
    struct kap_diff_line *v; /* The caller frees this array with kap_free(). */
    size_t n;
};
/* Compares two texts, and keeps up to `around` unchanged lines before and after each change. The result has no lines if
 * the texts are equal. */
struct kap_diff kap_diff(const struct kap_lines *before, const struct kap_lines *after, size_t around);

#endif
