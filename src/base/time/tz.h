/* Time zones, and all conversions between local time and UTC. Zones such as "Europe/Berlin" are loaded from the
 * system's database of TZif files (RFC 8536), including the rule for future years at the end of each file.
 *
 * An instant is a point in time, counted from 1970-01-01 00:00 UTC. A local time counts from 1970-01-01 00:00 on the
 * zone's own clocks. An offset is the number of seconds by which a zone is ahead of UTC. A zone is read-only once it is
 * created, so threads may share it. */
#ifndef KAP_BASE_TZ_H
#define KAP_BASE_TZ_H

#include "base/error.h"
#include "base/text/str.h"

struct kap_tz; /* Wherever a zone is passed, NULL means UTC. */
/* The time zone of the process, from $TZ or /etc/localtime. It must not be freed. */
extern const struct kap_tz kap_tz_local;

/* Loads a zone by name into *ret, which the caller frees. "" and "UTC" need no database. Returns KAP_ENOTFOUND if there
 * is no such zone. */
enum kap_status kap_tz_new(struct kap_str name, struct kap_tz **ret, struct kap_error *err);
/* A change of a zone's offset at the instant `at_s`. */
struct kap_tz_change {
    int64_t at_s;
    int32_t before_s, after_s; /* The offsets before and after the change. */
};
/* Creates a zone from a list of changes, as an imported calendar defines it. There must be at least one change, and
 * they must be sorted by time. The changes are copied, and the caller frees the zone. */
struct kap_tz *kap_tz_from_changes(const struct kap_tz_change *changes, size_t n);
void kap_tz_free(struct kap_tz *tz); /* Accepts NULL. */
/* Returns the zone's offset in seconds at an instant, which is given in nanoseconds. */
int64_t kap_tz_ahead_s(const struct kap_tz *tz, int64_t time_ns);
/* Returns the latest abbreviation that the zone's file has for an offset, such as "CEST", or "" if there is none. For a
 * zone that was not loaded from a file, including `kap_tz_local`, it returns "UTC" for the offset 0 and otherwise
 * "". */
const char *kap_tz_find_abbreviation(const struct kap_tz *tz, int64_t ahead_s);
/* Converts an instant to local time, both in seconds. */
int64_t kap_tz_to_local(const struct kap_tz *tz, int64_t instant_s);

/* How to interpret a local time that the zone's clocks skip or repeat. The examples are for 02:30, when the clocks go
 * forward from 02:00 to 03:00, or back from 03:00 to 02:00. */
enum kap_tz_choice {
    /* A skipped time means 03:00, and a repeated one its first occurrence. So a later local time is never an earlier
     * instant. */
    KAP_TZ_REACHED,
    /* A skipped time means 03:30, and a repeated one its first occurrence. */
    KAP_TZ_RFC5545,
    /* A skipped time means 03:30. As in Go's time.Date(), a repeated one means its first occurrence in America, and its
     * second in Europe. */
    KAP_TZ_LIKE_GO,
};

/* Converts a local time to an instant, both in seconds. */
int64_t kap_tz_to_utc(const struct kap_tz *tz, int64_t local_s, enum kap_tz_choice choice);
/* Returns the first instant after `from_s` at which the zone has another offset, or `to_s` if there is none before
 * that. `to_s` must be at most a day after `from_s`. */
int64_t kap_tz_find_change(const struct kap_tz *tz, int64_t from_s, int64_t to_s);
/* Converts an instant from seconds to nanoseconds. To avoid overflow, it is clamped to the years 1678 to 2261. */
int64_t kap_instant_ns(int64_t instant_s);

/* Returns a nonzero hash of the process's time zone, by which the members of a cluster detect that their zones differ.
 * Zones with the same offsets, such as Europe/Berlin and Europe/Paris, have the same hash, regardless of when the
 * processes started. */
uint64_t kap_tz_hash_local(void);

/* Parses the contents of a TZif file into *ret, which the caller frees. Returns KAP_EINVAL if they are damaged.
 * Exported for tests. */
enum kap_status kap_tz_read(struct kap_str file, struct kap_tz **ret, struct kap_error *err);

#endif
