/* Renders the alert list as HTML on the server, for the page that console.c serves. A browser shows it until the page's
 * script has run, and permanently if it runs no scripts. web/src/alerts/list/alert_rows.tsx draws the same rows in the
 * browser.
 *
 * Threads: no shared state. */
#ifndef KAP_API_CONSOLE_CONSOLE_LIST_H
#define KAP_API_CONSOLE_CONSOLE_LIST_H

#include "api/console/alerts/alert_list.h"

/* Appends a <main> element with a headline and the rows of the list, in one section for each state. `root` is the
 * relative address of the console's root, for links. `empty_text` is the headline if no unacknowledged or acknowledged
 * alert is listed. */
void kap_console_write_list(struct kap_buf *out, const struct kap_alert_list *list, const char *root,
                            const char *empty_text, int64_t now_ns);

#endif
