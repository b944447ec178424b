/* Texts made from a template and data. Markup that the template's author wrote works, while what came from data stays text: values
 * are looked for in the finished text, and the marks in them replaced.
 * Ownership: results live in the arena given, or are what was given. Threads: none of its own. */
#ifndef KAP_BASE_ESCAPE_DATA_H
#define KAP_BASE_ESCAPE_DATA_H

#include "base/arena.h"
#include "base/str.h"

/* What a service takes for markup: "<!", "@here", "](", in any case. */
struct kap_markup_escape {
    const char *text;        /* NULL: the end of a list */
    const char *replacement; /* of its first character */
};

/* `values`: all that came from data. */
struct kap_str kap_escape_data_in_text(struct kap_str text, const struct kap_str *values, size_t n,
                                       const struct kap_markup_escape *marks, struct kap_arena *arena);
/* The same for a URL. Each value stays within the segment, parameter or host that `pattern`, the template, puts it into. Where the
 * template does not even name the scheme, data are meant to choose the URL. */
struct kap_str kap_escape_data_in_url(struct kap_str url, struct kap_str pattern, const struct kap_str *values,
                                      size_t n, struct kap_arena *arena);

#endif
