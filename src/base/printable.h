/* Users' text for terminals. Threads: pure functions. */
#ifndef KAP_BASE_PRINTABLE_H
#define KAP_BASE_PRINTABLE_H

#include "base/buf.h"

/* Appends the text as one line of valid UTF-8. Control characters are shown as \n or \x1b. */
void kap_add_printable(struct kap_buf *out, struct kap_str text);

#endif
