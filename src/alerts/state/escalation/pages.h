/* Compares a *page*, a notification to a person, with the alert table at the moment when it leaves its queue. A call
 * may have waited for a minute, and its alert may have changed meanwhile.
 *
 * Threads: any; the functions take the lock of the topics, except where noted. */
#ifndef KAP_ALERTS_STATE_PAGES_H
#define KAP_ALERTS_STATE_PAGES_H

#include "alerts/state/table/table.h"

struct kap_active_alert;

enum kap_page_state {
    /* The notification has to be sent. */
    KAP_PAGE_DUE,
    /* The alert has ended or is muted. The page is dropped, and the table queues another one if that changes. */
    KAP_PAGE_OBSOLETE,
    /* A later notification of the same alert waits behind it. It is dropped in favour of that one. */
    KAP_PAGE_REPLACED,
    /* The handler of a topic makes no call for such an event, as for a recovery. It counts as delivered. */
    KAP_PAGE_NEEDLESS,
};

/* Returns whether the handler's notifications are checked before they are sent. That applies to all calls, and to the
 * SMS of contacts. `h` may be NULL. */
bool kap_pages_are_checked(const struct kap_handler *h);
/* Checks a notification of such a handler that has waited for `waited_ns`. It is due if the table does not have its
 * alert. */
enum kap_page_state kap_page_check(struct kap_topics *ts, const struct kap_event *ev, const struct kap_handler *h,
                                   int64_t waited_ns);
/* Returns whether the notification only informs a new shift of an alert that somebody has answered. */
bool kap_page_is_for_information(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler);
/* Returns why a contact is paged outside the steps of an escalation, such as "Handed over to eva". For a new shift it
 * also names the alerts of the message that have no data. Returns "" for any other notification, and if `ts` is NULL.
 * The text is in the arena. */
struct kap_str kap_page_get_reason(struct kap_topics *ts, const struct kap_event *ev, const struct kap_link_env *links,
                                   struct kap_arena *arena);
/* Returns whether the row is acknowledged, and no further person was asked to answer. The caller holds the lock. */
bool kap_row_is_answered(struct kap_topics *ts, const struct kap_active_alert *o, int64_t wall_ns);

#endif
