/* Implements zone_names.h. ICU supplies the list of all names. This is not a part of tz.c, so that programs which only
 * convert times need not load ICU. */
#include "base/time/zone_names.h"

#include "base/memory/mem.h"

#include <unicode/ucal.h>

/* Returns the zone that people usually mean by an abbreviation such as "EST", or NULL if there is none. */
static const char *find_region_zone(struct kap_str abbreviation)
{
    static const char *const regions[][3] = {
        { "EST", "EDT", "America/New_York" }, { "CST", "CDT", "America/Chicago" },
        { "MST", "MDT", "America/Denver" },   { "PST", "PDT", "America/Los_Angeles" },
        { "MEZ", "CEST", "Europe/Berlin" },   { "AEST", "AEDT", "Australia/Sydney" },
    };
    for (size_t i = 0; i < KAP_COUNT(regions); i++)
        if (kap_str_is_nocase(abbreviation, regions[i][0]) || kap_str_is_nocase(abbreviation, regions[i][1]))
            return regions[i][2];
    return NULL;
}

/* Appends the zone that an unknown name probably means: its abbreviation, its city, or its name in another case. */
static void suggest_zone(struct kap_str name, struct kap_buf *out)
{
    UErrorCode status = U_ZERO_ERROR;
    UEnumeration *zones = ucal_openTimeZoneIDEnumeration(UCAL_ZONE_TYPE_CANONICAL, NULL, NULL, &status);
    const char *zone = find_region_zone(name);
    if (zone)
        kap_buf_adds(out, zone);
    while (out->n == 0 && (zone = uenum_next(zones, NULL, &status))) {
        const char *slash = strrchr(zone, '/');
        if (!kap_str_is(name, zone) && (kap_str_is_nocase(name, zone) || (slash && kap_str_is_nocase(name, slash + 1))))
            kap_buf_adds(out, zone);
    }
    uenum_close(zones);
}

enum kap_status kap_zone_load_typed(struct kap_str name, struct kap_tz **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf meant = { 0 };
    const enum kap_status st = kap_tz_new(name, ret, err);
    if (st != KAP_OK)
        suggest_zone(name, &meant);
    return meant.n ? kap_fail(err, st, "unknown time zone \"%.*s\", did you mean \"%s\"?", KAP_STR_ARG(name), meant.p)
                   : st;
}

bool kap_zone_describe_abbreviation(struct kap_str name, struct kap_buf *out)
{
    const char *region = find_region_zone(name);
    if (region)
        kap_buf_addf(out,
                     "the zone %.*s has no daylight saving time, so its times come an hour late in summer: did you "
                     "mean %s?",
                     KAP_STR_ARG(name), region);
    return region != NULL;
}
