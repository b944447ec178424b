/* Formats a report as the text part and the HTML part of a mail, for the `smtp` handler. A "report"
 * (alerts/notify/content/report.h) is the generated description of an event that people get if the user has written no
 * text. Results are allocated in the arena. Any thread may call the functions. */
#ifndef KAP_ALERTS_HANDLERS_REPORT_MAIL_H
#define KAP_ALERTS_HANDLERS_REPORT_MAIL_H

#include "alerts/notify/content/report.h"

/* Returns the report as plain text, followed by `links`, which open, acknowledge or silence the alert. */
struct kap_str kap_report_write_plain(const struct kap_report *r, const struct kap_links *links,
                                      struct kap_arena *arena);
/* Returns the report as a complete HTML document, with `links` as buttons. */
struct kap_str kap_report_write_html(const struct kap_report *r, const struct kap_links *links,
                                     struct kap_arena *arena);

#endif
