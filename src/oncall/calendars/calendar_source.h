/* Interprets the key "calendar" of an on-call schedule. Its value is a URL, or the path of a file on the server. All
 * functions are thread-safe, and buffers belong to the caller. */
#ifndef KAP_ONCALL_CALENDAR_SOURCE_H
#define KAP_ONCALL_CALENDAR_SOURCE_H

#include "base/containers/buf.h"

/* Returns whether `calendar` is an http, https, webcal or webcals URL. Any other value that passes
 * kap_calendar_source_check() is the path of a file. */
bool oncall_is_url(struct kap_str calendar);
/* Returns an error if `calendar` is a malformed URL or has an unsupported scheme. A path is accepted without checking
 * that the file exists. */
enum kap_status kap_calendar_source_check(struct kap_str calendar, struct kap_error *err);
/* Appends the URL to request to `out`. The schemes webcal and webcals are replaced by https. */
void kap_calendar_source_url(struct kap_str calendar, struct kap_buf *out);
/* Appends a form of `calendar` that any user may see: the scheme, host and port of a URL, and a placeholder for the
 * rest. Calendar providers put their secret into any of the other parts. For a path or a malformed URL it appends only
 * the placeholder. */
void kap_calendar_source_hide(struct kap_str calendar, struct kap_buf *out);

#endif
