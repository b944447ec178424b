/* The optional parts of a Slack attachment: https://api.slack.com/reference/messaging/attachments
 * Ownership: all is in the arena of the handler's options. Threads: none of its own. */
#ifndef KAP_ALERTS_HANDLERS_SLACK_LAYOUT_H
#define KAP_ALERTS_HANDLERS_SLACK_LAYOUT_H

#include "alerts/handlers/util.h"

struct kap_markup_escape;

struct kap_slack_items {
    struct kap_slack_item *v;
    size_t n;
};

struct kap_slack_layout {
    struct kap_str title_link, pretext, footer;
    struct kap_slack_items fields, buttons;
};

/* For kap_handler_type.option: reads `fields` and `buttons`. */
enum kap_status kap_slack_layout_read(struct kap_slack_layout *layout, struct kap_arena *arena, const char *key,
                                      const json_t *value, struct kap_error *err);
/* Writes the parts that are not empty as members of the attachment. `marks` are escaped where they come from the data. */
enum kap_status kap_slack_layout_write(const struct kap_slack_layout *layout, const struct kap_rendering *r,
                                       const struct kap_markup_escape *escapes);

#endif
