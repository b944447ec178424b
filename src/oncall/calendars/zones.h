/* Resolves the names of time zones (TZID) in one iCalendar file. A name can refer to a zone that the calendar defines
 * (VTIMEZONE), to one of the system's database, or to a Windows name for one of those.
 *
 * The set owns the zones that it finds, and borrows the calendar's components. Only one thread may use it at a time. */
#ifndef KAP_ONCALL_ZONES_H
#define KAP_ONCALL_ZONES_H

#include "oncall/calendars/ical.h"
#include "base/time/tz.h"

struct kap_zones;

/* Creates the set for a list of VCALENDAR components. `of_schedule` is the zone of the on-call schedule, and is
 * borrowed. The rules of the calendar's own zones are expanded up to `to_s`, in seconds since 1970. That work is
 * subtracted from the budget `*steps` (recurrence.h). */
struct kap_zones *kap_zones_new(const struct kap_ical_component *calendars, const struct kap_tz *of_schedule,
                                int64_t to_s, int64_t *steps);
void kap_zones_free(struct kap_zones *z);
/* Returns the zone of the on-call schedule, as passed to kap_zones_new(). */
const struct kap_tz *kap_zones_of_schedule(const struct kap_zones *z);
/* Returns the zone with this name, or NULL if the name is unknown or its definition is not understood. Once 1000
 * distinct names have been looked up, all further ones count as unknown. */
const struct kap_tz *kap_zones_find(struct kap_zones *z, struct kap_str name);

#endif
