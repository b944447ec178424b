/* The list of a cluster's crashes, and the rule that derives from it which work is quarantined, that is, not tried
 * again. The functions use no I/O, clock or shared state; crashes.h stores and exchanges the list.
 *
 * A list is a JSON array that the caller owns, with the oldest crash first. As text it has one record on each line. A
 * record is a JSON object, and is identified by the member's ID and the time in nanoseconds:
 *
 *    {"member": ID, "time": 1800000000000000000, "host": "kap1", "version": "0.7.0", "cause": "SIGSEGV",
 *     "work": ["delivery/ops/mail/web1@17f0a3", "handler/ops/mail"], "restarted": 1800000001000000000, "retried": true}
 *
 * "work" names what the crashed thread was processing (base/threads/activity.h), from the innermost to the outermost.
 * "restarted" is the time of the member's next start, and "retried" says that an operator has asked to try the work
 * again. Both are added later and never removed, so lists that are merged in any order become equal. */
#ifndef KAP_SERVER_CRASH_LIST_H
#define KAP_SERVER_CRASH_LIST_H

#include "base/containers/buf.h"

#include <jansson.h>

/* The maximum number of records in a list, and of work names in a record. */
enum { KAP_CRASHES_MAX = 100, KAP_CRASH_WORK_MAX = 6 };
/* Two crashes cause a quarantine only if they are at most this far apart. */
#define KAP_CRASHES_WINDOW_NS (INT64_C(7) * 24 * 3600 * 1000000000)

/* Merges the records in `text` into the list, and returns true if the list has changed. Invalid lines are skipped.
 * Beyond KAP_CRASHES_MAX, crashes that were retried or name no work are dropped first, and then the oldest. */
bool kap_crash_list_merge(json_t *list, struct kap_str text);
/* Appends the list as text. */
void kap_crash_list_write(const json_t *list, struct kap_buf *out);

/* Returns the work that is quarantined on the member `self`, which runs `version`. The result is a JSON object that
 * maps each name to its latest crash, and the caller owns it.
 *
 * Two crashes quarantine the innermost work that they have in common. So if one event crashes a handler twice, only
 * that delivery is quarantined, but if two different events do, the handler is. HTTP requests are never quarantined,
 * because the server does not repeat them. Only crashes of `version` count, because another version may not have the
 * fault. For a file, only the crashes of `self` count, of any version. */
json_t *kap_crash_list_quarantined(const json_t *list, const char *self, const char *version);

/* Marks the crashes on the named work as retried, which ends its quarantine. For a file, only the crashes of `self` are
 * marked. */
void kap_crash_list_retry(json_t *list, const char *work, const char *self);
/* Returns a string field of a record, or "" if it is missing. */
const char *kap_crash_get_text(const json_t *crash, const char *key);
/* Returns a time field of a record, or 0 if it is missing. */
int64_t kap_crash_get_time(const json_t *crash, const char *key);

#endif
