/* Escapes the data in the texts of a notification for a chat (base/text/escape_data.h), and has the escapes that
 * several services share.
 *
 * Ownership: results are in the given arena or in the event. Threads: the threads that send notifications. */
#ifndef KAP_ALERTS_NOTIFY_ESCAPE_DATA_H
#define KAP_ALERTS_NOTIFY_ESCAPE_DATA_H

#include "alerts/state/events/event.h"
#include "base/text/escape_data.h"
#include "lang/pipeline/handler.h"

/* The following macros are entries for a list of struct kap_markup_escape. This one puts `prefix` before a
 * delimiter. */
#define KAP_DELIMITER_ESCAPE(prefix, c) \
    { \
        c, prefix c, KAP_MARKUP_DELIMITER \
    }
/* Disables the links, mentions, emphasis and code that all dialects of Markdown have. */
#define KAP_MARKDOWN_ESCAPES \
    { "](", "]" KAP_ZERO_WIDTH_SPACE }, { "@", "@" KAP_ZERO_WIDTH_SPACE, KAP_MARKUP_MENTION }, \
        KAP_DELIMITER_ESCAPE("\\", "*"), KAP_DELIMITER_ESCAPE("\\", "_"), KAP_DELIMITER_ESCAPE("\\", "`")
#define KAP_STRIKETHROUGH_ESCAPE KAP_DELIMITER_ESCAPE("\\", "~")
/* Disables emphasis and code in Slack and Google Chat, where a backslash has no meaning. */
#define KAP_MRKDWN_ESCAPES \
    KAP_DELIMITER_ESCAPE(KAP_ZERO_WIDTH_SPACE, "*"), KAP_DELIMITER_ESCAPE(KAP_ZERO_WIDTH_SPACE, "_"), \
        KAP_DELIMITER_ESCAPE(KAP_ZERO_WIDTH_SPACE, "~"), KAP_DELIMITER_ESCAPE(KAP_ZERO_WIDTH_SPACE, "`")

/* Returns the marks of the texts of the event that a handler is sending. */
struct kap_marked_texts kap_event_get_marks(const struct kap_event *ev, const struct kap_handler_env *env,
                                            struct kap_arena *arena);
/* Returns the text with the markup in the list `escapes` disabled where it is data. The mention of one person or group
 * stays if it comes from the site's own files, or if the site allows mentions in all data. */
struct kap_str kap_event_escape_marked_text(const struct kap_event *ev, const struct kap_handler_env *env,
                                            struct kap_marked_text m, const struct kap_markup_escape *escapes,
                                            struct kap_arena *arena);
/* Does the same for a text without marks, which is the event's ID or message, or the handler's rendered `title` or
 * `text`. Any other text counts as data. */
struct kap_str kap_event_escape_text(const struct kap_event *ev, const struct kap_handler_env *env, struct kap_str text,
                                     const struct kap_markup_escape *escapes, struct kap_arena *arena);

#endif
