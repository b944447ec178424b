/* A report (alerts/notify/report.h) as the two parts of a mail. Ownership: results are in the arena. Threads: none of its own. */
#ifndef KAP_ALERTS_HANDLERS_REPORT_MAIL_H
#define KAP_ALERTS_HANDLERS_REPORT_MAIL_H

#include "alerts/notify/report.h"

struct kap_str kap_report_write_plain(const struct kap_report *r, const struct kap_links *links,
                                      struct kap_arena *arena);
struct kap_str kap_report_write_html(const struct kap_report *r, const struct kap_links *links,
                                     struct kap_arena *arena);

#endif
