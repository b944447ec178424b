/* Makes untrusted text safe to show in a terminal or to put on one line of a record. Thread-safe. */
#ifndef KAP_BASE_PRINTABLE_H
#define KAP_BASE_PRINTABLE_H

#include "base/containers/buf.h"

/* Appends the text as one line of valid UTF-8. Control characters are shown as escapes such as \n or \x1b, and invalid
 * bytes become U+FFFD. */
void kap_add_printable(struct kap_buf *out, struct kap_str text);

#endif
