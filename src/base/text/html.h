/* Helpers for the HTML that the server generates itself, in console pages and reports. Both append to the caller's
 * buffer `out`, and are thread-safe. */
#ifndef KAP_BASE_HTML_H
#define KAP_BASE_HTML_H

#include "base/containers/buf.h"

/* Appends `s` with HTML's special characters escaped. The result is safe both as element text and in a quoted
 * attribute. */
void kap_html_text(struct kap_buf *out, struct kap_str s);
/* Appends a duration, rounded to a single unit, such as "31 min". A negative duration is shown as "0 s". */
void kap_html_duration(struct kap_buf *out, int64_t ns);

#endif
