/* Pieces of HTML that the server writes itself. Texts come from data: they stay text.
 * Ownership: the buffer is the caller's. Threads: none of its own. */
#ifndef KAP_BASE_HTML_H
#define KAP_BASE_HTML_H

#include "base/buf.h"

void kap_html_text(struct kap_buf *out, struct kap_str s); /* also for attributes */
void kap_html_duration(struct kap_buf *out, int64_t ns);   /* "31 min" */

#endif
