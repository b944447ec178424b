/* Finds the silences with patterns that may match an event, so that the event is not compared with all of them.
 *
 * Each silence is filed under the texts of which an event needs one to match it (required_texts.h). The index ignores
 * their case, and which label has them. Silences without such texts are candidates for every event.
 *
 * Ownership: the index borrows its silences. Threads: any number may search it once all silences are added. */
#ifndef KAP_ALERTS_SILENCES_SILENCE_INDEX_H
#define KAP_ALERTS_SILENCES_SILENCE_INDEX_H

#include "alerts/silences/silence.h"

struct kap_silence_index;

struct kap_silence_index *kap_silence_index_new(void);
void kap_silence_index_free(struct kap_silence_index *x); /* Accepts NULL. */
/* Adds a silence that does not list its alerts. */
void kap_silence_index_add(struct kap_silence_index *x, const struct kap_silence *s);
/* Calls `fn` once for each silence that kap_silence_matches() the event, whether it is active or not. Silences that
 * have expired at `now_ns` are left out. */
void kap_silence_index_search(const struct kap_silence_index *x, const struct kap_event *ev, int64_t now_ns,
                              void (*fn)(void *ctx, const struct kap_silence *s), void *ctx);

#endif
