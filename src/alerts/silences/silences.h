/* The registry of silences. Tells whether an event is silenced. Silences of single alerts are found by a hash of the
 * alert, so their number does not matter. All others are checked one by one.
 * Ownership: the registry owns what it is given. Threads: all; event processing does not wait for readers. */
#ifndef KAP_ALERTS_SILENCES_SILENCES_H
#define KAP_ALERTS_SILENCES_SILENCES_H

#include "alerts/silences/silence.h"

enum { KAP_SILENCES_MAX = 10000 };

struct kap_silences;

struct kap_silences *kap_silences_new(void);
void kap_silences_free(struct kap_silences *ss); /* NULL is fine */
/* Adds or replaces a silence; takes ownership of the contents of `s`. */
void kap_silences_put(struct kap_silences *ss, struct kap_silence *s);
void kap_silences_drop(struct kap_silences *ss, struct kap_str id);
bool kap_silences_any(const struct kap_silences *ss); /* cheap */
size_t kap_silences_len(struct kap_silences *ss);
/* In byte order of the IDs, including expired ones. */
void kap_silences_each(struct kap_silences *ss, void (*fn)(void *ctx, const struct kap_silence *s), void *ctx);

/* Whether a new event is silenced. An OK event ends the silences that last until its alert is OK. To be called once for
 * each event, in order. */
bool kap_silences_match(struct kap_silences *ss, const struct kap_event *ev, int64_t now_ns);
/* Calls fn for each silence that is active now and matches the event. */
void kap_silences_holding(struct kap_silences *ss, const struct kap_event *ev, int64_t now_ns,
                          void (*fn)(void *ctx, const struct kap_silence *s), void *ctx);
/* A number that changes whenever the results may change: a silence was added or removed, begins or ends. */
uint64_t kap_silences_revision(struct kap_silences *ss, int64_t now_ns);

/* Calls fn with the latest acknowledgement of an alert. False: there is none. `now_ns` 0: includes an acknowledgement
 * that has just ended with its alert, or whose alert has got worse. */
bool kap_silences_taken(struct kap_silences *ss, struct kap_str topic, struct kap_str event, int64_t now_ns,
                        void (*fn)(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a),
                        void *ctx);
/* The alert is OK, as known from another source than kap_silences_match(). */
void kap_silences_end(struct kap_silences *ss, struct kap_str topic, struct kap_str event, int64_t now_ns);
/* The alert had this level at that time, as known from another source than kap_silences_match(). Earlier
 * acknowledgements of a lower level no longer count. */
void kap_silences_level(struct kap_silences *ss, struct kap_str topic, struct kap_str event, enum kap_level level,
                        int64_t at_ns);
/* Returns the IDs of silences that lasted until alerts are OK, once all these alerts have been OK for two seconds.
 * During that time other members may still have to receive the end, and who had acknowledged the alerts. *wait_ms: when
 * to call again for further ones; 0: there are none. */
size_t kap_silences_over(struct kap_silences *ss, int64_t now_ns, struct kap_arena *arena, struct kap_str **ret,
                         int64_t *wait_ms);

#endif
