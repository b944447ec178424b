/* Shortens a text with Markdown or HTML to the length limit of a chat service, so that the result is still well formed.
 * The alert handlers use it for messages, while limits.h is for plain text. Any thread may call the function. */
#ifndef KAP_ALERTS_HANDLERS_MARKUP_H
#define KAP_ALERTS_HANDLERS_MARKUP_H

#include "base/memory/arena.h"
#include "base/text/str.h"

enum kap_markup {
    KAP_MARKDOWN, /* Markdown, including Slack's variant: `code`, [links](url), <url|links> and entities like &amp;. */
    KAP_HTML,
};

/* Shortens `s` to at most `max_chars` characters, and marks the cut with "…". No link, tag or entity is split. Open
 * code blocks (Markdown) or elements like <b> (HTML) are closed. Returns `s` itself if it fits, and otherwise a text in
 * the arena. */
struct kap_str kap_cut_markup(struct kap_str s, size_t max_chars, enum kap_markup markup, struct kap_arena *arena);

#endif
