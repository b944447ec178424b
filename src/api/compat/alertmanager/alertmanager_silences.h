/* Describes our silences (alerts/silences/silence.h) in the terms of Alertmanager's API: a state, a start time and a
 * list of label matchers. The routes that list silences and those that edit them share these functions, which only read
 * the silence and are thread-safe. */
#ifndef KAP_API_COMPAT_ALERTMANAGER_SILENCES_H
#define KAP_API_COMPAT_ALERTMANAGER_SILENCES_H

#include "alerts/silences/silence.h"
#include "api/compat/alertmanager/alertmanager.h"

/* A silence is in effect, has not started yet, or has ended. Lists are sorted in this order. */
enum kap_silence_state { KAP_SILENCE_ACTIVE, KAP_SILENCE_PENDING, KAP_SILENCE_EXPIRED };

/* Returns the wall-clock time at which a silence starts. Without a start of its own, that is its creation. */
int64_t kap_silence_start(const struct kap_silence *s);
/* Returns whether the silence has expired, has not started yet (is pending), or is active at the wall-clock time
 * `now_ns`. */
enum kap_silence_state kap_silence_state(const struct kap_silence *s, int64_t now_ns);
/* Writes the conditions of a silence as a JSON array of Alertmanager matchers that select the same events. */
void kap_silence_matchers_json(const struct kap_silence *s, struct kap_json *j);

#endif
