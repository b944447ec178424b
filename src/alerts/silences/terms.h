/* Writes the conditions of a silence as the terms that people type, such as host=db-*. A silence stores the terms of a
 * filter as matchers with regular expressions, such as "(?i)db-.*", which nobody has typed. The server's list for the
 * console and the client's `silence list` both use this module. Thread-safe. */
#ifndef KAP_ALERTS_SILENCES_TERMS_H
#define KAP_ALERTS_SILENCES_TERMS_H

#include "alerts/silences/silence.h"

/* Appends the term for a silence's pattern of the "topic" or the "event", which `key` names. */
void kap_term_write_pattern(const char *key, struct kap_str glob, struct kap_buf *out);
/* Appends the term for a silence's pattern of a tag. */
void kap_term_write_tag(struct kap_str tag, struct kap_str glob, struct kap_buf *out);
/* Appends the term for a matcher, whose `regex` need not be compiled. */
void kap_term_write_matcher(const struct kap_matcher *m, bool is_regex, struct kap_buf *out);
/* Calls `fn` with the term of each pattern and matcher of the silence. The text is valid during the call. */
void kap_silence_each_term(const struct kap_silence *s, void (*fn)(void *ctx, struct kap_str term), void *ctx);

#endif
