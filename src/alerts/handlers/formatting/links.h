/* Adds links to the text of a notification, for alert handlers whose service has no separate fields or buttons for
 * them. The links come from alerts/notify/content/link.h. They open the alert on the web console, or acknowledge or
 * silence it. There are none if no console URL is configured.
 *
 * Results are allocated in the arena, or are the given message itself. Any thread may call the functions. */
#ifndef KAP_ALERTS_HANDLERS_LINKS_H
#define KAP_ALERTS_HANDLERS_LINKS_H

#include "alerts/notify/content/link.h"

/* The syntax in which a link is written. */
enum kap_link_markup {
    KAP_LINKS_MARKDOWN, /* Markdown: [text](url). */
    KAP_LINKS_ANGLES,   /* The syntax of Slack and Google Chat: <url|text>. */
    KAP_LINKS_HTML,
    KAP_LINKS_PLAIN, /* Plain text: "text: url", with each link on its own line. */
};

/* Appends one link to `out`. */
void kap_link_write(struct kap_buf *out, const struct kap_link *l, enum kap_link_markup markup);
/* Returns a line break followed by all links of the event's notification, or "" if there are none. */
struct kap_str kap_links_line(const struct kap_handler_env *env, const struct kap_event *ev,
                              enum kap_link_markup markup, struct kap_arena *arena);
/* Returns the message followed by kap_links_line(). The message is shortened so that the result has at most `max_chars`
 * characters. The links are omitted if they would need more than half of that. */
struct kap_str kap_with_links(const struct kap_handler_env *env, const struct kap_event *ev, struct kap_str message,
                              enum kap_link_markup markup, size_t max_chars, struct kap_arena *arena);
/* Like kap_with_links(), but appends only one bare URL: that of the page with the alert's actions, or else of the alert
 * on the console. */
struct kap_str kap_with_plain_link(const struct kap_handler_env *env, const struct kap_event *ev,
                                   struct kap_str message, size_t max_chars, struct kap_arena *arena);

#endif
