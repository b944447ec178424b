/* Prepares a regular expression for the two libraries. The scans only cut it into tokens; RE2 checks the syntax.
 * Private to this module. Patterns are valid UTF-8, with a zero byte behind them. Threads: all. */
#ifndef KAP_LANG_LAMBDA_REGEX_SCAN_H
#define KAP_LANG_LAMBDA_REGEX_SCAN_H

#include "base/buf.h"

/* Writes (?<name> as (?P<name> and \p{greek} as its ranges. False: the pattern has \C, which Go refuses. */
bool kap_regex_translate_for_re2(struct kap_str pattern, struct kap_buf *out);
/* For a pattern that RE2 accepts. False: it is not in the subset that both libraries are known to read alike. */
bool kap_regex_translate_for_pcre2(struct kap_str pattern, struct kap_buf *out);

#endif
