/* The registry of all silences and acknowledgements (silence.h) in memory. config/definitions fills it from the
 * catalog. The alert table and the API ask it which silences apply to an alert.
 *
 * That depends only on the silence, the alert and the time, so all members of a cluster get the same result. An index
 * keeps lookups fast (silence_index.h).
 *
 * Ownership: the registry owns its silences, and callbacks borrow them. Threads: thread-safe. Callbacks run without the
 * lock, so slow readers do not delay event processing. */
#ifndef KAP_ALERTS_SILENCES_SILENCES_H
#define KAP_ALERTS_SILENCES_SILENCES_H

#include "alerts/silences/silence.h"

enum { KAP_SILENCES_MAX = 10000 };

/* When the level of an alert has changed, by the leader's wall clock. The times of one alert increase even if clocks go
 * back. An acknowledgement stores the latest one that its author has seen (kap_silence_alert.seen_ns). So it stops
 * applying when the alert gets worse, or recovers and opens again. */
struct kap_alert_timestamps {
    int64_t began_ns;                           /* When the alert last left OK. */
    int64_t reached_ns[KAP_LEVEL_CRITICAL + 1]; /* The latest change to each level, or 0 if there was none. */
};

/* Returns the latest of the times. */
int64_t kap_alert_timestamps_latest(const struct kap_alert_timestamps *timestamps);

struct kap_silences;

struct kap_silences *kap_silences_new(void);
void kap_silences_free(struct kap_silences *ss); /* Accepts NULL. */
/* Adds a silence, or replaces the one with its ID. Takes over the contents of `s`, and zeroes it. */
void kap_silences_put(struct kap_silences *ss, struct kap_silence *s);
/* Removes the silence with this ID, if there is one. */
void kap_silences_drop(struct kap_silences *ss, struct kap_str id);
bool kap_silences_any(const struct kap_silences *ss); /* Returns whether there is any silence. Takes no lock. */
size_t kap_silences_len(struct kap_silences *ss);
/* Calls `fn` for each silence, including expired ones, in byte order of the IDs. */
void kap_silences_each(struct kap_silences *ss, void (*fn)(void *ctx, const struct kap_silence *s), void *ctx);

/* Calls `fn` for each silence that is active at `now_ns` and applies to the event. `timestamps` are those of the
 * event's alert. If it is NULL, a silence that lists the alert counts regardless of what its author had seen. */
void kap_silences_each_matching(struct kap_silences *ss, const struct kap_event *ev,
                                const struct kap_alert_timestamps *timestamps, int64_t now_ns,
                                void (*fn)(void *ctx, const struct kap_silence *s), void *ctx);
/* Calls `fn` for each silence that has not expired at `now_ns` and matches the event, or lists its alert with at least
 * its level. It does not matter whether the silence is active at present. */
void kap_silences_each_hitting(struct kap_silences *ss, const struct kap_event *ev, int64_t now_ns,
                               void (*fn)(void *ctx, const struct kap_silence *s), void *ctx);
/* Receives a silence, and its entry for one alert. */
typedef void (*kap_silence_alert_fn)(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a);
/* Calls `fn` with the latest acknowledgement of the alert since it last left OK. Returns false if there is none. If
 * `now_ns` is 0, an acknowledgement counts even if it has expired or its alert has got worse. */
bool kap_silences_find_ack(struct kap_silences *ss, struct kap_str topic, struct kap_str event,
                           const struct kap_alert_timestamps *timestamps, int64_t now_ns, kap_silence_alert_fn fn,
                           void *ctx);
/* Does the same for the latest handover of the alert. */
bool kap_silences_find_handover(struct kap_silences *ss, struct kap_str topic, struct kap_str event,
                                const struct kap_alert_timestamps *timestamps, int64_t now_ns, kap_silence_alert_fn fn,
                                void *ctx);

/* Reports what has changed since the previous call, so there must be only one caller. Calls `fn` for each alert that is
 * listed by a silence that was added or removed, or became active or inactive. Returns true if any other alert may be
 * affected too. */
bool kap_silences_take_changes(struct kap_silences *ss, int64_t now_ns,
                               void (*fn)(void *ctx, struct kap_str topic, struct kap_str event), void *ctx);

#endif
