/* Finds matchers and silences that are valid, but probably do not mean what their author intended. They are accepted,
 * as in Alertmanager, and the client, the validation and the health checks warn about them. Thread-safe. */
#ifndef KAP_ALERTS_SILENCES_MISTAKES_H
#define KAP_ALERTS_SILENCES_MISTAKES_H

#include "alerts/silences/silence.h"

/* Returns true, and appends a sentence with the correction, if no alert can be expected to satisfy all `n` matchers.
 * That is so if two contradict each other, as host=db1 and host=db2 do, if a value has kept a sign or quotes, or
 * if the key "level" is misspelt. */
bool kap_matchers_describe_mistake(const struct kap_matcher *matchers, size_t n, struct kap_buf *out);
/* Returns true, and appends a sentence that says so, if the silence can match nothing. */
bool kap_silence_describe_no_match(const struct kap_silence *s, struct kap_buf *out);
/* Returns true, and appends a sentence that says so, if the silence matches a critical alert that has nothing in common
 * with it. Its times are ignored. */
bool kap_silence_describe_match_all(const struct kap_silence *s, struct kap_buf *out);
/* Returns true, and appends a sentence with the correction, if a window begins in the morning and ends at an earlier
 * hour, as "9:00-5:00" does. Its author has probably meant the afternoon, but it lasts until the next day. */
bool kap_silence_describe_12_hour_window(const struct kap_silence *s, struct kap_buf *out);

#endif
