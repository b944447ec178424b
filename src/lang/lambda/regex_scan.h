/* Translates a regular expression from Go's syntax into that of RE2, which differs in a few constructs. The translation
 * only splits the pattern into tokens, and leaves checking the syntax to RE2. A pattern must be valid UTF-8 and
 * NUL-terminated. Private to lang/lambda. Threads: any. */
#ifndef KAP_LANG_LAMBDA_REGEX_SCAN_H
#define KAP_LANG_LAMBDA_REGEX_SCAN_H

#include "base/containers/buf.h"

/* Appends the pattern for RE2: (?<name> becomes (?P<name>, and a Unicode class that RE2 does not know, such as
 * \p{greek}, becomes its ranges. Returns false if the pattern contains \C, which Go rejects. */
bool kap_regex_translate_for_re2(struct kap_str pattern, struct kap_buf *out);

#endif
