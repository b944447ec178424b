/* The links of a notification (alerts/notify/link.h) as text, for services without fields for them.
 * Ownership: results live in the arena given. Threads: none of its own. */
#ifndef KAP_ALERTS_HANDLERS_LINKS_H
#define KAP_ALERTS_HANDLERS_LINKS_H

#include "alerts/notify/link.h"

enum kap_link_markup {
    KAP_LINKS_MARKDOWN, /* [text](url) */
    KAP_LINKS_ANGLES,   /* <url|text>, of Slack and Google Chat */
    KAP_LINKS_HTML,
    KAP_LINKS_PLAIN, /* text: url, a line for each */
};

void kap_link_write(struct kap_buf *out, const struct kap_link *l, enum kap_link_markup markup);
/* A line for all of them, after a line break; "": there are none. */
struct kap_str kap_links_line(const struct kap_handler_env *env, const struct kap_event *ev,
                              enum kap_link_markup markup, struct kap_arena *arena);
/* The message and that line. The message is cut so that both have at most `most` characters. */
struct kap_str kap_with_links(const struct kap_handler_env *env, const struct kap_event *ev, struct kap_str message,
                              enum kap_link_markup markup, size_t max_chars, struct kap_arena *arena);
/* The same with the one link that leads to everything, as plain text. */
struct kap_str kap_with_plain_link(const struct kap_handler_env *env, const struct kap_event *ev,
                                   struct kap_str message, size_t max_chars, struct kap_arena *arena);

#endif
