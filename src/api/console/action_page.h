/* The page on which an alert is answered without a login: a form, without a script.
 * Ownership: plain values; texts are borrowed. Threads: none of its own. */
#ifndef KAP_API_CONSOLE_ACTION_PAGE_H
#define KAP_API_CONSOLE_ACTION_PAGE_H

#include "alerts/notify/action_link.h"
#include "api/console/alert_list.h"

/* What can be done with the alert, as the page's form names it. */
enum link_action { ACTION_NONE, ACTION_ACKNOWLEDGE, ACTION_SILENCE, ACTION_UNACKNOWLEDGE, ACTION_END_SILENCE };
enum link_action action_page_parse_action(struct kap_str name); /* ACTION_NONE: it has no such name */

struct action_page {
    struct kap_str topic, id, message;
    enum kap_level level;
    enum kap_alert_state state;
    int64_t since_ns;         /* of the level, or its end */
    struct kap_str ack_by;    /* who has acknowledged it; "": nobody */
    bool covers_incident;     /* an acknowledgement applies to its incident */
    bool is_silenced_by_link; /* by a link: this page can end it */
    struct kap_action_link_state link_state;
    struct kap_str receiver; /* the handler that sent the link; "": not known */
    struct kap_str person;   /* who answers, if the link was sent to a contact of a person; else "" */
    int64_t now_ns;
};

/* "acknowledged by ann", "not acknowledged", "it is silenced", "it is OK again" */
void action_page_write_status(const struct action_page *v, struct kap_buf *out);
/* `first`: the action that the link names; `name`: of the user, as far as it is known; `outcome`: of a request, or NULL. */
void action_page_write(const struct action_page *v, enum link_action preferred, struct kap_str name,
                       const char *outcome, struct kap_buf *out);
/* For a link that has ended. */
void action_page_write_expired(struct kap_buf *out);
/* The Content-Security-Policy of these pages. */
const char *action_page_get_policy(void);

#endif
