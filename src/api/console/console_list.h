/* The list of alerts as HTML: what the page shows before its script runs, and all that it shows where none does.
 * web/src/parts.tsx draws the same rows. */
#ifndef KAP_API_CONSOLE_CONSOLE_LIST_H
#define KAP_API_CONSOLE_CONSOLE_LIST_H

#include "api/console/alert_list.h"

/* `nothing`: what an empty list means. */
void kap_console_write_list(struct kap_buf *out, const struct kap_alert_list *list, const char *root,
                            const char *empty_text, int64_t now_ns);

#endif
