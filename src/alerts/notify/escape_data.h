/* Escapes the data of an alert event in rendered templates, for handlers. Tags, fields and the measurement's name come
 * from whoever writes points. They must not act as markup in a chat, or change the destination of a request, while
 * markup that the template's author wrote still works. The functions search the finished text for the event's values
 * (see base/escape_data.h).
 *
 * Ownership: a result is in the given arena, or is the argument itself. Threads: thread-safe. */
#ifndef KAP_ALERTS_NOTIFY_ESCAPE_DATA_H
#define KAP_ALERTS_NOTIFY_ESCAPE_DATA_H

#include "alerts/state/event.h"
#include "base/escape_data.h"

/* Entries for a list of struct kap_markup_escape that disable links and code blocks in Markdown. They separate the
 * characters by a zero-width space, which works in all dialects. */
#define KAP_MARKDOWN_MARKS \
    { "](", "]\xe2\x80\x8b" }, \
    { \
        "```", "`\xe2\x80\x8b" \
    }

/* Returns `text`, which is the message or another rendered template, with the `marks` escaped where they come from the
 * event's data. */
struct kap_str kap_event_escape_text(const struct kap_event *ev, struct kap_str text,
                                     const struct kap_markup_escape *marks, struct kap_arena *arena);
/* Returns `url`, the result of the template `pattern`, with the event's data escaped so that each value stays within
 * its part of the URL. A text that is not a URL is returned unchanged. */
struct kap_str kap_event_escape_url(const struct kap_event *ev, struct kap_str url, struct kap_str pattern,
                                    struct kap_arena *arena);

#endif
