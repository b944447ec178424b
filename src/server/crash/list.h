/* The crashes of a cluster, and the rule that says what is quarantined. No I/O and no clock.
 *
 * A record is a JSON object. The member's ID and the time (in nanoseconds) identify it:
 *
 *   {"member": ID, "time": 1800000000000000000, "host": "kap1", "version": "0.2.0", "cause": "SIGSEGV",
 *    "work": ["delivery/ops/mail/web1@17f0a3", "handler/ops/mail"], "restarted": 1800000001000000000, "retried": true}
 *
 * "work" has the names of base/activity.h, the innermost first. "restarted" is the time of the member's next start, and
 * "retried" says that an operator has asked to try the work again. Both are added later and never removed, so lists that are
 * merged in any order become equal. As text, a list has one record on each line.
 * Ownership: a list is a JSON array of the caller, the oldest crash first. */
#ifndef KAP_SERVER_CRASH_LIST_H
#define KAP_SERVER_CRASH_LIST_H

#include "base/buf.h"

#include <jansson.h>

enum { KAP_CRASHES_MAX = 100, KAP_CRASH_WORK_MAX = 6 };
/* Crashes that are further apart do not count together. */
#define KAP_CRASHES_WINDOW_NS (INT64_C(7) * 24 * 3600 * 1000000000)

/* Lines that are no records are skipped. Beyond KAP_CRASHES_MAX, crashes that do not count go first, then the oldest.
 * True: the list has changed. */
bool kap_crash_list_merge(json_t *list, struct kap_str text);
void kap_crash_list_write(const json_t *list, struct kap_buf *out);

/* The names of what the member `self`, which runs `version`, must not work on: an object with the latest crash for each
 * name. The caller's.
 *
 * Two crashes quarantine the innermost work that they have in common. So one event that crashes a handler twice costs that
 * delivery, and two events cost the handler. Requests are never quarantined, as the server does not repeat them. Only crashes
 * of this version count, because another one may not have the fault. For a file only those of `self` count, of any version. */
json_t *kap_crash_list_quarantined(const json_t *list, const char *self, const char *version);

/* Marks the crashes on that work as retried; for a file, those of the member `self`. */
void kap_crash_list_retry(json_t *list, const char *work, const char *self);
const char *kap_crash_get_text(const json_t *crash, const char *key); /* never NULL */
int64_t kap_crash_get_time(const json_t *crash, const char *key);     /* 0: it has none */

#endif
