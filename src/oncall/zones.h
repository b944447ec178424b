/* The time zones of one calendar: those that it defines (VTIMEZONE), those of the system, and the names that Windows has
 * for them. Ownership: zones belong to the set, which borrows the components. Threads: one at a time. */
#ifndef KAP_ONCALL_ZONES_H
#define KAP_ONCALL_ZONES_H

#include "oncall/ical.h"
#include "base/tz.h"

struct kap_zones;

/* Rules of the calendar's own zones are followed up to `to_s`, and take of *steps as in recurrence.h. */
struct kap_zones *kap_zones_new(const struct kap_ical_component *calendars, const struct kap_tz *of_schedule,
                                int64_t to_s, int64_t *steps);
void kap_zones_free(struct kap_zones *z);
const struct kap_tz *kap_zones_of_schedule(const struct kap_zones *z);
/* NULL: the name is unknown, or its definition is not understood. */
const struct kap_tz *kap_zones_find(struct kap_zones *z, struct kap_str name);

#endif
