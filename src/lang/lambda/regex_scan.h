/* Translates a regular expression from Go's syntax into those of RE2 and PCRE2, the two libraries that regex.c uses.
 * The functions only split the pattern into tokens, and leave checking the syntax to RE2. A pattern must be valid UTF-8
 * and NUL-terminated. Private to lang/lambda. Threads: any. */
#ifndef KAP_LANG_LAMBDA_REGEX_SCAN_H
#define KAP_LANG_LAMBDA_REGEX_SCAN_H

#include "base/containers/buf.h"

/* Appends the pattern for RE2: (?<name> becomes (?P<name>, and a Unicode class that RE2 does not know, such as
 * \p{greek}, becomes its ranges. Returns false if the pattern contains \C, which Go rejects. */
bool kap_regex_translate_for_re2(struct kap_str pattern, struct kap_buf *out);
/* Appends the pattern for PCRE2. RE2 must have accepted it before. Returns false if it is outside the subset that both
 * libraries are known to interpret alike; `out` must then be ignored. */
bool kap_regex_translate_for_pcre2(struct kap_str pattern, struct kap_buf *out);

#endif
