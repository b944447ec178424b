/* Escapes data of tags and fields, so that they cannot act as markup of a service or change the destination of a
 * request. Ownership: results live in the arena given, or are the argument itself. Threads: none of its own. */
#ifndef KAP_ALERTS_NOTIFY_ESCAPE_DATA_H
#define KAP_ALERTS_NOTIFY_ESCAPE_DATA_H

#include "alerts/state/event.h"
#include "base/escape_data.h"

/* For lists of marks: links and code blocks of Markdown. A zero-width space separates the characters, which works in
 * all dialects. */
#define KAP_MARKDOWN_MARKS \
    { "](", "]\xe2\x80\x8b" }, \
    { \
        "```", "`\xe2\x80\x8b" \
    }

/* `text`: the message, or another result of a template. */
struct kap_str kap_event_escape_text(const struct kap_event *ev, struct kap_str text,
                                     const struct kap_markup_escape *marks, struct kap_arena *arena);
/* `url`: the result of the template `pattern`. Other texts are returned unchanged. */
struct kap_str kap_event_escape_url(const struct kap_event *ev, struct kap_str url, struct kap_str pattern,
                                    struct kap_arena *arena);

#endif
