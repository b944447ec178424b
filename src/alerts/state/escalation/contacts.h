/* Notifies one person of an open alert, through the person's *contacts* in their order. escalation.c decides whose
 * *turn* it is, and learns from this module what has really been sent.
 *
 * A contact is due if it was not sent the present level in this turn. The first one is due at once. A failed contact
 * brings the next one forward, unless that only repeats an earlier one (alerts/notify/destination.h). An unanswered
 * call is made again a few times. An alert with rows in several topics sends a contact one page for all of them.
 *
 * Threads: the driver's thread, with the lock of the topics. */
#ifndef KAP_ALERTS_STATE_CONTACTS_H
#define KAP_ALERTS_STATE_CONTACTS_H

#include "alerts/state/table/table_internal.h"
#include "base/time/duration.h"

/* A page that is no older than this also counts for another step or schedule that names its person. */
#define KAP_RECENT_PAGE_NS KAP_MINUTE

/* How likely it is that the pages of a contact, a person or a step reach somebody. The values are in rising order. */
enum kap_reach {
    /* All pages have failed, or there are none, so no answer can come. */
    KAP_REACH_NONE,
    /* A call was picked up, but has ended without the key. That was probably a voicemail. */
    KAP_REACH_DOUBTFUL,
    /* A page has arrived, or is still to be sent. */
    KAP_REACH_LIKELY,
};

/* The wall-clock times of a person's turn. */
struct kap_turn {
    /* The delays of the contacts count from this time. */
    int64_t start_ns;
    /* Notifications that were queued before this time belong to an earlier turn. */
    int64_t since_ns;
    /* The alert is acknowledged, so contacts get neither changes of its level nor their `repeat`. */
    bool is_acknowledged;
};

/* Notifies the person's contacts that are due. If a call follows a message, the outcome of the call counts. */
enum kap_reach kap_contacts_notify_person(struct kap_reconcile *v, const struct kap_step_person *p,
                                          struct kap_turn turn);
/* Notifies a single contact at the start of the turn, whatever its delay is. */
void kap_contacts_notify_one(struct kap_reconcile *v, struct kap_handler *h, struct kap_turn turn);
/* Informs the person of an alert that somebody else works on, at the least intrusive contact that works. */
void kap_contacts_inform_person(struct kap_reconcile *v, const struct kap_step_person *p, struct kap_turn turn);
/* Returns whether a contact of the person applies to the alert, and has a `repeat` of its own. */
bool kap_contacts_keep_repeating(struct kap_reconcile *v, const struct kap_step_person *p);
/* Returns until when the next step must wait, so that the person's pages leave their queues and can be answered.
 * Returns 0 if there are no such pages. `step_ns` is the planned length of the person's step. Only pages that were
 * queued up to `until_ns` count, so that repetitions cannot delay the next step for ever. */
int64_t kap_contacts_get_answer_deadline(struct kap_reconcile *v, const struct kap_step_person *p, int64_t step_ns,
                                         int64_t until_ns);
/* Sends changes of the level to the contacts that were notified, even if it is no longer their turn. */
void kap_contacts_send_updates(struct kap_reconcile *v);

/* Returns whether the handler ID is that of a contact whose person no longer exists. */
bool kap_contacts_is_person_deleted(const struct kap_topics *ts, struct kap_str handler);

/* Records the result of an attempt to notify a contact, so that escalations can pass over one that keeps failing. */
void kap_contacts_note_attempt(struct kap_topics *ts, struct kap_topic *t, const struct kap_notification_result *r);
/* Carries out kap_command_unanswered(). Returns whether the row has changed, which the caller logs. */
bool kap_contacts_note_unanswered(struct kap_topics *ts, struct kap_active_alert *o, struct kap_str handler,
                                  int64_t sent_ns, enum kap_miss miss);

#endif
