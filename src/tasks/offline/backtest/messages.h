/* Counts how many messages one handler would send in a backtest, if it combines alerts that arrive in a burst into one
 * message. It applies the rules of the live dispatcher (alerts/notify/dispatcher/burst.h), and assumes that the
 * endpoint accepts each message at once. rule.c has one counter for each such handler. All times are those of the data.
 *
 * Ownership: the caller owns the counter. Threads: one at a time. */
#ifndef KAP_TASKS_OFFLINE_BACKTEST_MESSAGES_H
#define KAP_TASKS_OFFLINE_BACKTEST_MESSAGES_H

#include "base/text/str.h"

struct kap_messages;

/* Creates a counter. `single_messages` is the number of alerts in ten seconds that get a message of their own. */
struct kap_messages *kap_messages_new(unsigned single_messages);
void kap_messages_free(struct kap_messages *m); /* Accepts NULL. */
/* Queues an event of the alert `id`, unless one with that ID is waiting already. Call kap_messages_send() with `now_ns`
 * first. */
void kap_messages_add(struct kap_messages *m, struct kap_str id, int64_t now_ns);
/* Simulates sending the waiting events up to the time `until_ns`. Returns the number of messages that this call has
 * sent. */
uint64_t kap_messages_send(struct kap_messages *m, int64_t until_ns);

#endif
