/* Escapes the data in a marked text (base/text/marked_text.h) for its destination, which is a chat or a URL. Tags and
 * fields come from whoever writes points. They must not notify a whole channel or redirect a request, while the markup
 * that the template's author wrote keeps working.
 *
 * Ownership: results are in the arena. Threads: the functions only touch their arguments. */
#ifndef KAP_BASE_ESCAPE_DATA_H
#define KAP_BASE_ESCAPE_DATA_H

#include "base/text/marked_text.h"

/* An invisible character, which breaks up markup in services that have no escape for it. */
#define KAP_ZERO_WIDTH_SPACE "\xe2\x80\x8b"

/* Where a character sequence acts as markup. It is left unchanged in other places. */
enum kap_markup_role {
    KAP_MARKUP_ANYWHERE,
    /* The '@' of a mention has no meaning inside a word, as in a mail address. */
    KAP_MARKUP_MENTION,
    /* A delimiter of emphasis or code needs a second one, and has no meaning in a URL or in code. */
    KAP_MARKUP_DELIMITER,
};

/* A character sequence that a receiving service interprets as markup, and how to disable it. */
struct kap_markup_escape {
    const char *text; /* The sequence, such as "<!", "@here" or "](". It matches in any case. NULL ends a list. */
    const char *replacement; /* Replacement for the first character of the sequence. */
    enum kap_markup_role role;
};

/* Returns the text with each sequence in the list `escapes` disabled if any of its punctuation is data. */
struct kap_str kap_escape_data_in_text(struct kap_marked_text m, const struct kap_markup_escape *escapes,
                                       struct kap_arena *arena);
/* Returns whether a template begins with the literal scheme of a URL. Without one, the data are meant to supply the
 * whole URL, and are not to be escaped. */
bool kap_is_url_template(struct kap_str pattern);
/* Returns the URL with the delimiters in its data percent-encoded. In a path segment "." or "..", dots from the data
 * become '_'. So each value stays within the path segment, parameter or host into which the template puts it. */
struct kap_str kap_escape_data_in_url(struct kap_marked_text m, struct kap_arena *arena);

#endif
