/* Implements calendar arithmetic for the time values of templates. times.h describes the functions, and how Go's zero
 * time in the year 1 is represented by values near INT64_MIN. */
#include "lang/template/times.h"

#include "base/time/duration.h"
#include "base/time/tz.h"

#include <stdio.h>

bool kap_t_is_in_year_one(int64_t time_ns)
{
    return time_ns < KAP_T_ZERO_TIME + 24 * KAP_HOUR;
}

/* Loads a time zone, which the caller frees. Returns NULL, which means UTC, if the zone's file has disappeared since
 * the template function `tz` checked it. */
static struct kap_tz *load_zone(const char *name)
{
    struct kap_tz *tz = NULL;
    return kap_tz_new(kap_str(name), &tz, NULL) == KAP_OK ? tz : NULL;
}

/* Returns the offset from UTC and the abbreviation that the value's zone has at that time. */
static struct kap_local_zone find_zone(struct kap_tvalue time)
{
    struct kap_local_zone zone = { 0, "UTC" };
    if (!time.zone)
        return zone;
    if (strcmp(time.zone, "Local") == 0)
        return kap_local_zone(time.i);
    int64_t fixed_s;
    if (kap_str_to_i64(kap_str(time.zone), &fixed_s)) {
        zone.ahead_s = (int)fixed_s;
        (void)snprintf(zone.name, sizeof zone.name, "%+05d", zone.ahead_s / 3600 * 100 + zone.ahead_s / 60 % 60);
        return zone;
    }
    struct kap_tz *tz = load_zone(time.zone);
    zone.ahead_s = (int)kap_tz_ahead_s(tz, kap_instant_ns(time.i / KAP_S));
    (void)snprintf(zone.name, sizeof zone.name, "%s", kap_tz_find_abbreviation(tz, zone.ahead_s));
    kap_tz_free(tz);
    return zone;
}

/* Returns the date and time of day in a zone that is `ahead_s` seconds ahead of UTC. */
static struct kap_civil split_in_zone(int64_t time_ns, int ahead_s)
{
    if (!kap_t_is_in_year_one(time_ns))
        return kap_civil((int64_t)((uint64_t)time_ns + (uint64_t)(ahead_s * KAP_S)));
    /* The year 1 is out of range, so compute in 2001. The calendar repeats every 400 years. */
    const int64_t year_2001_s = 978307200;
    struct kap_civil c = kap_civil(time_ns - KAP_T_ZERO_TIME + (year_2001_s + ahead_s) * KAP_S);
    c.year -= 2000;
    return c;
}

struct kap_civil kap_t_split_time(struct kap_tvalue time)
{
    return split_in_zone(time.i, find_zone(time).ahead_s);
}

void kap_t_format_time(struct kap_buf *b, struct kap_tvalue time, struct kap_str layout)
{
    const struct kap_local_zone zone = find_zone(time);
    kap_civil_format(b, split_in_zone(time.i, zone.ahead_s), layout, &zone);
}

/* Returns the true number of nanoseconds since 1970, which for a time in the year 1 needs more than 64 bits. */
static __int128 widen_time(int64_t time_ns)
{
    return kap_t_is_in_year_one(time_ns) ? (__int128)KAP_T_ZERO_TIME_S * KAP_S + (time_ns - KAP_T_ZERO_TIME) : time_ns;
}

int64_t kap_t_count_units(int64_t time_ns, int64_t unit_ns)
{
    const __int128 ns = widen_time(time_ns);
    return (int64_t)(ns / unit_ns - (ns % unit_ns < 0));
}

int64_t kap_t_subtract_times(int64_t a_ns, int64_t b_ns)
{
    const __int128 ns = widen_time(a_ns) - widen_time(b_ns);
    return ns > INT64_MAX ? INT64_MAX : ns < INT64_MIN ? INT64_MIN : (int64_t)ns;
}

int64_t kap_t_convert_to_utc(int64_t local_ns, const char *zone)
{
    int64_t fixed_s;
    if (kap_str_to_i64(kap_str(zone), &fixed_s))
        return (int64_t)((uint64_t)local_ns - (uint64_t)(fixed_s * KAP_S));
    if (!zone)
        return local_ns;
    const bool is_local = strcmp(zone, "Local") == 0;
    struct kap_tz *tz = is_local ? NULL : load_zone(zone);
    const int64_t local_s = kap_t_count_units(local_ns, KAP_S);
    const int64_t ahead_s = local_s - kap_tz_to_utc(is_local ? &kap_tz_local : tz, local_s, KAP_TZ_LIKE_GO);
    kap_tz_free(tz);
    return (int64_t)((uint64_t)local_ns - (uint64_t)(ahead_s * KAP_S));
}
