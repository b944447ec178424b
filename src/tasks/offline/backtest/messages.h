/* Counts the messages of a handler that combines alerts which come together, by the rules of the dispatcher
 * (alerts/notify/burst.h). The endpoint accepts each message at once.
 * Ownership: the caller's. Threads: one at a time. */
#ifndef KAP_TASKS_OFFLINE_BACKTEST_MESSAGES_H
#define KAP_TASKS_OFFLINE_BACKTEST_MESSAGES_H

#include "base/str.h"

struct kap_messages;

struct kap_messages *kap_messages_new(unsigned single_messages);
void kap_messages_free(struct kap_messages *m); /* NULL is fine */
/* An event of this ID comes. kap_messages_send() was called for this time before. */
void kap_messages_add(struct kap_messages *m, struct kap_str id, int64_t now_ns);
/* Returns the number of messages that are sent up to this time. */
uint64_t kap_messages_send(struct kap_messages *m, int64_t until_ns);

#endif
