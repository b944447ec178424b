/* Prevents injection in texts and URLs that were rendered from a template and untrusted data, such as alert messages
 * that contain tag values. Markup that the template's author wrote keeps working, while characters that came from the
 * data are escaped.
 *
 * The functions work on the rendered text: they search it for the data values, ignoring case, and escape within the
 * matches. Values of a single byte are not searched for. The functions return the input itself if no value with a
 * dangerous character occurs in it, and otherwise a copy in the arena. They only touch their arguments. */
#ifndef KAP_BASE_ESCAPE_DATA_H
#define KAP_BASE_ESCAPE_DATA_H

#include "base/arena.h"
#include "base/str.h"

/* A character sequence that a receiving service interprets as markup, and how to disable it. */
struct kap_markup_escape {
    const char *text; /* The sequence, such as "<!", "@here" or "](". It matches in any case. NULL ends a list. */
    const char *replacement; /* Replacement for the first character of the sequence. */
};

/* Returns `text` with the markup in the list `marks` disabled wherever it begins within one of the `n` data values. The
 * list may have at most 15 sequences. */
struct kap_str kap_escape_data_in_text(struct kap_str text, const struct kap_str *values, size_t n,
                                       const struct kap_markup_escape *marks, struct kap_arena *arena);
/* Returns `url`, which was rendered from the template `pattern`, with the delimiters in the `n` data values
 * percent-encoded. In a path segment "." or "..", dots from the data become '_'. So each value stays within the path
 * segment, parameter or host into which the template puts it. If the template has no literal "://" before its first
 * "{{", the data are meant to supply the whole URL, and it is returned unchanged. */
struct kap_str kap_escape_data_in_url(struct kap_str url, struct kap_str pattern, const struct kap_str *values,
                                      size_t n, struct kap_arena *arena);

#endif
