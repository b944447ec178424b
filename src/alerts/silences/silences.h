/* The registry of silences and acknowledgements. They are definitions: whether one applies to an alert follows from it, from
 * the alert and from the time, so all members get the same result. An event is compared only with the silences that name
 * one of its values, and with those that name none.
 * Ownership: the registry owns what it is given. Threads: all; event processing does not wait for readers. */
#ifndef KAP_ALERTS_SILENCES_SILENCES_H
#define KAP_ALERTS_SILENCES_SILENCES_H

#include "alerts/silences/silence.h"

enum { KAP_SILENCES_MAX = 10000 };

/* When the level of an alert has changed, by the wall clock of the leader. The times of one alert increase, whatever the
 * clocks do. An acknowledgement has the latest one that its author has seen (kap_silence_alert.seen_ns), so it never applies to
 * a later occurrence, or after the alert has got worse. */
struct kap_alert_timestamps {
    int64_t began_ns;                           /* the present occurrence */
    int64_t reached_ns[KAP_LEVEL_CRITICAL + 1]; /* the latest change to each level; 0: there was none */
};
int64_t kap_alert_timestamps_latest(const struct kap_alert_timestamps *timestamps);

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

/* Calls fn for each silence that is active at that time and matches the event. `marks`: of its alert; NULL: they are not
 * known, and each silence that names the alert counts. */
void kap_silences_each_matching(struct kap_silences *ss, const struct kap_event *ev,
                                const struct kap_alert_timestamps *timestamps, int64_t now_ns,
                                void (*fn)(void *ctx, const struct kap_silence *s), void *ctx);
/* Calls fn with the latest acknowledgement of the present occurrence. False: there is none. `now_ns` 0: includes one that has
 * expired, or whose alert has got worse. */
bool kap_silences_find_ack(struct kap_silences *ss, struct kap_str topic, struct kap_str event,
                           const struct kap_alert_timestamps *timestamps, int64_t now_ns,
                           void (*fn)(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a),
                           void *ctx);

/* What has changed since the previous call, for the one caller that acts on it. Calls fn for each alert that an added,
 * removed or expired silence names. True: other alerts may be affected too. */
bool kap_silences_take_changes(struct kap_silences *ss, int64_t now_ns,
                               void (*fn)(void *ctx, struct kap_str topic, struct kap_str event), void *ctx);

#endif
