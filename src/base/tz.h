/* Time zones by name ("Europe/Berlin"), from the system's database: TZif files (RFC 8536) with the rule at their end for the years to come.
 * All conversions from local time to UTC are made here. Instants and local times in seconds count from 1970-01-01 00:00.
 * Ownership: the caller's. Threads: read-only once made. */
#ifndef KAP_BASE_TZ_H
#define KAP_BASE_TZ_H

#include "base/error.h"
#include "base/str.h"

struct kap_tz;                           /* NULL is UTC */
extern const struct kap_tz kap_tz_local; /* of the process: kap_local_zone() of gotime.h */

/* "" and "UTC" need no database. KAP_ENOTFOUND: there is no such zone. */
enum kap_status kap_tz_new(struct kap_str name, struct kap_tz **ret, struct kap_error *err);
struct kap_tz_change {
    int64_t at_s;
    int32_t before_s, after_s; /* the offsets from UTC */
};
/* A zone that a calendar defines. It has at least one change; they are sorted by time, and are copied. */
struct kap_tz *kap_tz_from_changes(const struct kap_tz_change *changes, size_t n);
void kap_tz_free(struct kap_tz *tz); /* NULL is fine */
/* Seconds that it is ahead of UTC at an instant; NULL is UTC. */
int64_t kap_tz_ahead_s(const struct kap_tz *tz, int64_t time_ns);
/* The latest abbreviation that the zone's file has for an offset: "CEST". It is empty if there is none. */
const char *kap_tz_find_abbreviation(const struct kap_tz *tz, int64_t ahead_s);
int64_t kap_tz_to_local(const struct kap_tz *tz, int64_t instant_s);

/* The meaning of a local time that the clocks skip or repeat, such as 02:30 when they go from 02:00 to 03:00, or back. */
enum kap_tz_choice {
    KAP_TZ_REACHED, /* skipped: 03:00; repeated: the first. A later local time is never an earlier instant. */
    KAP_TZ_RFC5545, /* skipped: 03:30; repeated: the first */
    KAP_TZ_LIKE_GO, /* skipped: 03:30; repeated: as time.Date(), the first in America and the second in Europe */
};
int64_t kap_tz_to_utc(const struct kap_tz *tz, int64_t local_s, enum kap_tz_choice choice);
/* The first instant after `from_s` with another offset, or else `to_s`, which is at most a day later. */
int64_t kap_tz_find_change(const struct kap_tz *tz, int64_t from_s, int64_t to_s);
/* Instants before 1678 or after 2261 are the nearest one of these years. */
int64_t kap_instant_ns(int64_t instant_s);

/* Equal for processes whose zones have the same offsets, such as Europe/Berlin and Europe/Paris, whenever they have started. Never 0. */
uint64_t kap_tz_hash_local(void);

/* From the bytes of a file; for tests. */
enum kap_status kap_tz_read(struct kap_str file, struct kap_tz **ret, struct kap_error *err);

#endif
