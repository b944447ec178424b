/* Texts with markup, cut to the limits of services so that the rest is still well formed.
 * Ownership: results live in the arena given, or are what was given. Threads: none of its own. */
#ifndef KAP_ALERTS_HANDLERS_MARKUP_H
#define KAP_ALERTS_HANDLERS_MARKUP_H

#include "base/arena.h"
#include "base/str.h"

enum kap_markup {
    KAP_MARKDOWN, /* and what Slack makes of it: `code`, [links](url), <url|links>, &amp; */
    KAP_HTML,
};

/* As kap_cut(): at most so many characters, and "…" at the end. No link, tag or entity is left half, and what is open (a block of
 * code, <b>) is closed. */
struct kap_str kap_cut_markup(struct kap_str s, size_t max_chars, enum kap_markup markup, struct kap_arena *arena);

#endif
