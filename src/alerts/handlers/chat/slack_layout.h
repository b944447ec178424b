/* The optional parts of the `slack` handler's message (slack.c): a title link, texts above and below the message,
 * fields and buttons. They belong to the message's "attachment": https://api.slack.com/reference/messaging/attachments
 *
 * A layout is part of a handler's options, and lives in their arena. It is read-only once it has been read, so any
 * thread may use it. */
#ifndef KAP_ALERTS_HANDLERS_SLACK_LAYOUT_H
#define KAP_ALERTS_HANDLERS_SLACK_LAYOUT_H

#include "alerts/handlers/util.h"

struct kap_markup_escape;

/* A list of fields or buttons. */
struct kap_slack_items {
    struct kap_slack_item *v;
    size_t n;
};

struct kap_slack_layout {
    /* The URL that the title links to, the text above the message, and the text below it. */
    struct kap_str title_link, pretext, footer;
    /* Fields are titled values that Slack shows as a table. Buttons open a URL. */
    struct kap_slack_items fields, buttons;
};

/* Reads the option `key` of a handler definition into the layout, if it is `fields` or `buttons`. Returns KAP_ENOTFOUND
 * for other keys, and another error for an invalid `value`. */
enum kap_status kap_slack_layout_read(struct kap_slack_layout *layout, struct kap_arena *arena, const char *key,
                                      const json_t *value, struct kap_error *err);
/* Writes the non-empty parts into the attachment's open JSON object, and renders the templates of fields and buttons.
 * The markup in the list `escapes` is disabled where it comes from the event's tags or fields. */
enum kap_status kap_slack_layout_write(const struct kap_slack_layout *layout, const struct kap_rendering *r,
                                       const struct kap_markup_escape *escapes);

#endif
