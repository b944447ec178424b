/* Queries of the alert table about who was sent which alerts. Action links use them to act only on the alerts of their
 * own *receiver*, which is a handler of one topic, or a person's contact in all topics.
 *
 * Ownership: results are in the caller's arena. Threads: any; the functions take the lock of the topics. */
#ifndef KAP_ALERTS_STATE_RECEIVERS_H
#define KAP_ALERTS_STATE_RECEIVERS_H

#include "alerts/state/table/table.h"

/* Returns the name of a receiver: the ID of a contact, such as "ann/ntfy", or else TOPIC:HANDLER. */
struct kap_str kap_receiver_make_name(struct kap_str topic, struct kap_str handler, struct kap_arena *arena);
/* Returns whether the receiver was sent the row's alert since it began, in any of the alert's topics. */
bool kap_topics_was_sent_to(struct kap_topics *ts, struct kap_row_name row, struct kap_str receiver);

/* Identifies the alerts of one message in a fixed size, so that nothing has to be stored for its link. They are the
 * alerts that were sent to the same place, and changed within the same period. */
struct kap_message_scope {
    /* A hash of the topic and the handler or, for a handler with `group`, of the group's ID. For a contact it is
     * the result of kap_contact_make_key(), because its messages have the alerts of all topics. */
    uint64_t key;
    /* The earliest and the latest time at which one of the alerts reached its level, in milliseconds since 1970. */
    int64_t first_ms, last_ms;
};

/* Computes the scope of the handler's message with these events, which may be one group event. Returns false if none of
 * them is about an open alert that the table has. */
bool kap_topics_get_message_scope(struct kap_topics *ts, struct kap_str handler, struct kap_event *const *events,
                                  size_t n, struct kap_message_scope *ret);

struct kap_message_rows {
    struct kap_row_name *v;
    size_t n;
    /* ID of the handler or contact that was sent the message. Empty if there are no rows. */
    struct kap_str handler;
};

/* Returns the rows in the scope, including those that have ended recently, in no order. */
struct kap_message_rows kap_topics_find_message_rows(struct kap_topics *ts, const struct kap_message_scope *scope,
                                                     struct kap_arena *arena);

/* Removes the open alerts that have not left the queue of the contact `rows->handler`, so that its link does not
 * acknowledge them. Does nothing for other handlers. The link was made in the second after `made_ns`. With
 * `in_that_message`, the contact's other messages do not count: a person on the phone knows nothing of a call that went
 * to the voicemail. */
void kap_topics_remove_unsent_rows(struct kap_topics *ts, struct kap_message_rows *rows, int64_t made_ns,
                                   bool in_that_message);

#endif
