/* The page on which an alert is answered without a login: a form, without a script.
 * Ownership: plain values; texts are borrowed. Threads: none of its own. */
#ifndef KAP_API_CONSOLE_ACTION_PAGE_H
#define KAP_API_CONSOLE_ACTION_PAGE_H

#include "alerts/notify/action_link.h"
#include "api/console/alert_list.h"

/* What can be done with the alert, as the page's form names it. */
enum answer_action { ANSWER_NONE, ANSWER_TAKE, ANSWER_SILENCE, ANSWER_RELEASE, ANSWER_END_SILENCE };
enum answer_action answer_action_of(struct kap_str name); /* ANSWER_NONE: it has no such name */

struct answer_view {
    struct kap_str topic, id, message;
    enum kap_level level;
    enum kap_alert_state state;
    int64_t since_ns;   /* of the level, or its end */
    struct kap_str by;  /* who has acknowledged it; "": nobody */
    bool with_incident; /* an acknowledgement applies to its incident */
    bool silenced;      /* by a link: this page can end it */
    struct kap_action_link_state answers;
    struct kap_str receiver; /* the handler that sent the link; "": not known */
    struct kap_str person;   /* who answers, if the link was sent to a contact of a person; else "" */
    int64_t now_ns;
};

/* "acknowledged by ann", "not acknowledged", "it is silenced", "it is OK again" */
void answer_sentence(const struct answer_view *v, struct kap_buf *out);
/* `first`: the action that the link names; `name`: of the user, as far as it is known; `outcome`: of a request, or NULL. */
void answer_page(const struct answer_view *v, enum answer_action first, struct kap_str name, const char *outcome,
                 struct kap_buf *out);
/* For a link that has ended. */
void answer_page_ended(struct kap_buf *out);
/* The Content-Security-Policy of these pages. */
const char *answer_page_policy(void);

#endif
