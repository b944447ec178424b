/* Stores the texts of sent notifications, so that users can see what a handler sent. history.c is its only user. The
 * texts have a journal (storage/journal.h) of their own, because they are large and would displace the rest of the
 * alert history.
 *
 * All functions but kap_message_texts_new() accept NULL as the object, and then do nothing. Ownership: the caller owns
 * the object. Threads: only one thread at a time may add texts; any thread may call the other functions. */
#ifndef KAP_HISTORY_MESSAGE_TEXTS_H
#define KAP_HISTORY_MESSAGE_TEXTS_H

#include "alerts/notify/dispatcher/dispatch.h"
#include "history/entries.h"
#include "storage/journal.h"

struct kap_message_texts;

/* The journals are borrowed. `copies` has the texts of other cluster members, and may be NULL. */
struct kap_message_texts *kap_message_texts_new(struct kap_journal *journal, struct kap_journal *copies);
void kap_message_texts_free(struct kap_message_texts *s);
/* Stores the text that the attempt `t` sent for the event of the outcome `o`. `ended_ns` is the wall-clock time at
 * which the attempt ended, by which the text is found later. At most 100 texts are stored in a second. */
void kap_message_texts_add(struct kap_message_texts *s, const struct kap_dispatch_attempt *t,
                           const struct kap_dispatch_outcome *o, int64_t ended_ns);
/* Writes the added texts to disk, and logs a failure. */
void kap_message_texts_flush(struct kap_message_texts *s);
/* Calls `fn` with the texts from q->from_ns on that match the query's topic, event and handler, newest first, until it
 * returns false. */
void kap_message_texts_read(struct kap_message_texts *s, const struct kap_history_query *q,
                            bool (*fn)(void *ctx, const struct kap_history_message *t), void *ctx);

#endif
