/* Entries of a calendar in iCalendar format (RFC 5545), whose titles name the people who are on call: "ann", "ann, ben".
 * "[L2] ann" has priority over "[L1] ann" and "ann", as in Grafana OnCall. Repeated entries, their exceptions and changes, and
 * time zones are understood.
 * Ownership: owns its strings. Threads: reading from one at a time, as libical has global state; read-only afterwards. */
#ifndef KAP_ALERTS_ONCALL_CALENDAR_H
#define KAP_ALERTS_ONCALL_CALENDAR_H

#include "alerts/oncall/schedule.h"

struct kap_calendar {
    struct kap_arena *arena;
    struct kap_duty *v;
    size_t n, cap;
};

enum { KAP_CALENDAR_BYTES = 16 << 20, KAP_CALENDAR_ENTRIES = 20000 };

/* The entries between the two times. Times without a zone are those of `tz`. */
enum kap_status kap_calendar_read(struct kap_str text, const struct kap_tz *tz, int64_t from_ns, int64_t to_ns,
                                  struct kap_calendar **ret, struct kap_error *err);
void kap_calendar_free(struct kap_calendar *c); /* NULL is fine */

#endif
