/* Finds texts of which an event must have at least one, in any of its values and apart from case, to match a silence.
 * host=web1 requires the whole value "web1", host=~"db-.*|web-.*" one of two beginnings, and host=*.example.com a text
 * anywhere. The index of silences (silence_index.h) uses them as its keys.
 *
 * Ownership: results point into the silence or the caller's arena. Threads: any. */
#ifndef KAP_ALERTS_SILENCES_REQUIRED_TEXTS_H
#define KAP_ALERTS_SILENCES_REQUIRED_TEXTS_H

#include "alerts/silences/silence.h"

/* Where a text must be in a value, from the cheapest search to the dearest. */
enum kap_text_place { KAP_TEXT_WHOLE, KAP_TEXT_AT_START, KAP_TEXT_ANYWHERE };
enum { KAP_TEXT_PLACES = KAP_TEXT_ANYWHERE + 1 };

struct kap_required_text {
    struct kap_str text; /* The text is never empty. */
    enum kap_text_place place;
};

struct kap_required_texts {
    /* The alternatives. `n` is 0 if nothing is known to be required. */
    struct kap_required_text *v;
    size_t n;
    /* The highest cost among them. */
    size_t cost;
};

/* Most silences offer several choices, one for each condition and each part of a pattern. Returns the one with the
 * lowest cost, which `rate` gives for a text. */
struct kap_required_texts kap_silence_find_required_texts(const struct kap_silence *s,
                                                          size_t (*rate)(void *ctx, struct kap_required_text text),
                                                          void *ctx, struct kap_arena *arena);

#endif
