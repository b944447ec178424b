/* The value of `calendar` in a schedule: a URL, or the path of a file on the server.
 * Ownership: buffers are the caller's. Threads: pure functions. */
#ifndef KAP_ONCALL_CALENDAR_SOURCE_H
#define KAP_ONCALL_CALENDAR_SOURCE_H

#include "base/buf.h"

/* Whether it is requested from a server. If not, it is opened as a file. */
bool oncall_is_url(struct kap_str calendar);
enum kap_status kap_calendar_source_check(struct kap_str calendar, struct kap_error *err);
/* Appends the URL to request. webcal:// is read by HTTPS. */
void kap_calendar_source_url(struct kap_str calendar, struct kap_buf *out);
/* Appends what may be shown to everybody: scheme, host and port. Providers put their secret into any other part. */
void kap_calendar_source_hide(struct kap_str calendar, struct kap_buf *out);

#endif
