/* Renders the HTML page of an action link, which is a signed link in a notification that acknowledges or silences an
 * alert without a login. The page shows the alert and a plain form, and has no script. action_links.c finds the alert
 * and performs the actions.
 *
 * Ownership: texts are borrowed, and output is appended to the caller's buffer. Threads: thread-safe. */
#ifndef KAP_API_CONSOLE_ACTION_PAGE_H
#define KAP_API_CONSOLE_ACTION_PAGE_H

#include "api/console/links/linked_alerts.h"

/* What a user can do with the alert. It is the parameter "do" of the form and of links. */
enum link_action {
    ACTION_NONE,
    ACTION_ACKNOWLEDGE,
    ACTION_SILENCE,
    ACTION_UNACKNOWLEDGE,
    ACTION_END_SILENCE,
    ACTION_END
};

/* Returns the action with that name, such as "silence", or ACTION_NONE if there is none. */
enum link_action action_page_parse_action(struct kap_str name);

/* What the page shows. */
struct action_page {
    struct linked_alerts alerts;
    /* An action link has silenced the alerts, so the page can end that silence. */
    bool is_silenced_by_link;
};

/* Returns the value by which the button "End" names an alert. It changes with the alert, so that an old page cannot end
 * a later outage. */
uint64_t action_page_identify_alert(const struct linked_alert *a);
/* Appends the status of the alert as plain text, such as "acknowledged by ann", "not acknowledged", "it is silenced" or
 * "it is OK again". */
void action_page_write_status(const struct action_page *v, struct kap_buf *out);
/* Appends the whole page. `preferred` is the action that the link names: if it is ACTION_SILENCE, that button comes
 * first. `name` is the user's name, or empty if it is not known. `outcome` is the result of a request, to be shown at
 * the top, or NULL. */
void action_page_write(const struct action_page *v, enum link_action preferred, struct kap_str name,
                       const char *outcome, struct kap_buf *out);
/* Appends the page for a link that is not valid any more. */
void action_page_write_expired(struct kap_buf *out);
/* Returns the value of the Content-Security-Policy header for these pages. The string is never freed. */
const char *action_page_get_policy(void);

#endif
