/* Silences as Alertmanager shows them. */
#ifndef KAP_API_COMPAT_ALERTMANAGER_SILENCES_H
#define KAP_API_COMPAT_ALERTMANAGER_SILENCES_H

#include "alerts/silences/silence.h"
#include "api/compat/alertmanager.h"

enum kap_silence_state { KAP_SILENCE_ACTIVE, KAP_SILENCE_PENDING, KAP_SILENCE_EXPIRED };

int64_t kap_silence_start(const struct kap_silence *s); /* wall clock */
enum kap_silence_state kap_silence_state(const struct kap_silence *s, int64_t now_ns);
/* A list of matchers that holds for the same events. */
void kap_silence_matchers_json(const struct kap_silence *s, struct kap_json *j);

#endif
