/* The text of an event for chats and push messages: the user's message, or the report (alerts/notify/report.h) in the markup of
 * the service. Ownership: results are in the arena or the event. Threads: none of its own. */
#ifndef KAP_ALERTS_HANDLERS_REPORT_TEXT_H
#define KAP_ALERTS_HANDLERS_REPORT_TEXT_H

#include "alerts/notify/escape_data.h"
#include "alerts/notify/report.h"

enum kap_text_style {
    KAP_STYLE_PLAIN,
    KAP_STYLE_SLACK, /* with mrkdwn turned off */
    KAP_STYLE_GOOGLE,
    KAP_STYLE_MARKDOWN,
    KAP_STYLE_CARD, /* Markdown in which a single line feed is no line break */
    KAP_STYLE_HTML,
};

struct kap_chat_text {
    struct kap_str whole;
    bool is_report;
    struct kap_str title, body; /* of a report: its first line, and the others */
};

/* `marks`: what is escaped in the data of a user's message; NULL: nothing. A description gets half of `most` characters. */
struct kap_chat_text kap_chat_text_make(const struct kap_handler_env *env, const struct kap_event *ev,
                                        enum kap_text_style style, const struct kap_markup_escape *escapes,
                                        size_t max_chars, struct kap_arena *arena);

#endif
