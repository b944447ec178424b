/* Makes the text of an event for the handlers of chats and push services. The text is the user's message if there is
 * one. Otherwise it is the "report", a generated description of the event (alerts/notify/content/report.h), written in
 * the service's markup.
 *
 * Results point into the arena or the event. Any thread may call the function. */
#ifndef KAP_ALERTS_HANDLERS_REPORT_TEXT_H
#define KAP_ALERTS_HANDLERS_REPORT_TEXT_H

#include "alerts/notify/content/escape_data.h"
#include "alerts/notify/content/report.h"

/* The markup of a service, which decides how a report's text is escaped, and how its links and line breaks are
 * written. */
enum kap_text_style {
    KAP_STYLE_PLAIN,
    /* Slack, with its formatting (mrkdwn) turned off. */
    KAP_STYLE_SLACK,
    /* Google Chat. */
    KAP_STYLE_GOOGLE,
    KAP_STYLE_MARKDOWN,
    /* The Markdown of Teams cards, in which a single line feed is not a line break. */
    KAP_STYLE_CARD,
    KAP_STYLE_HTML,
};

struct kap_chat_text {
    /* The complete text. */
    struct kap_str whole;
    /* The text is a report, and not the user's message. */
    bool is_report;
    /* The first line of a report, and its other lines. Both are empty for a user's message. */
    struct kap_str title, body;
};

/* Returns the text for an event. In a user's message, the markup in the list `escapes` is disabled where it comes from
 * tags or fields. `escapes` may be NULL. A report is written in `style`, with its description and alerts cut to half of
 * `max_chars`. The caller still has to cut the whole text to the service's limit. */
struct kap_chat_text kap_chat_text_make(const struct kap_handler_env *env, const struct kap_event *ev,
                                        enum kap_text_style style, const struct kap_markup_escape *escapes,
                                        size_t max_chars, struct kap_arena *arena);

#endif
