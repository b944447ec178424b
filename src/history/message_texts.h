/* The texts of sent notifications. They have a journal of their own, as texts are large and would displace the rest of
 * the history. Ownership: the caller's. Threads: adding from one at a time; all else from any. */
#ifndef KAP_HISTORY_MESSAGE_TEXTS_H
#define KAP_HISTORY_MESSAGE_TEXTS_H

#include "alerts/notify/dispatch.h"
#include "history/entries.h"
#include "storage/journal.h"

struct kap_message_texts;

/* The journals are borrowed. `copies` has the texts of other members, and may be NULL. */
struct kap_message_texts *kap_message_texts_new(struct kap_journal *journal, struct kap_journal *copies);
void kap_message_texts_free(struct kap_message_texts *s); /* NULL is fine, here and below */
/* Adds the text of an attempt. It is found by `ended_ns`, the time at which the attempt ended. */
void kap_message_texts_add(struct kap_message_texts *s, const struct kap_dispatch_attempt *t,
                           const struct kap_dispatch_outcome *o, int64_t ended_ns);
void kap_message_texts_flush(struct kap_message_texts *s);
/* The newest first, until fn returns false. */
void kap_message_texts_read(struct kap_message_texts *s, const struct kap_history_query *q,
                            bool (*fn)(void *ctx, const struct kap_history_message *t), void *ctx);

#endif
