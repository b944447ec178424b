/* The texts of sent notifications. They have a journal of their own, as texts are large and would displace the rest of
 * the history. Ownership: the caller's. Threads: adding from one at a time; all else from any. */
#ifndef KAP_HISTORY_CONSOLE_SENT_H
#define KAP_HISTORY_CONSOLE_SENT_H

#include "alerts/notify/dispatch.h"
#include "alerts/notify/history.h"
#include "storage/journal.h"

struct kap_console_sent;

/* The journals are borrowed. `copies` has the texts of other members, and may be NULL. */
struct kap_console_sent *kap_console_sent_new(struct kap_journal *journal, struct kap_journal *copies);
void kap_console_sent_free(struct kap_console_sent *s); /* NULL is fine, here and below */
/* Adds the text of an attempt. It is found by `ended_ns`, the time at which the attempt ended. */
void kap_console_sent_add(struct kap_console_sent *s, const struct kap_dispatch_try *t,
                          const struct kap_dispatch_outcome *o, int64_t ended_ns);
void kap_console_sent_flush(struct kap_console_sent *s);
/* The newest first, until fn returns false. */
void kap_console_sent_read(struct kap_console_sent *s, const struct kap_history_query *q,
                           bool (*fn)(void *ctx, const struct kap_history_message *t), void *ctx);

#endif
