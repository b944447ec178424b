/* Implements zone_names.h. ICU supplies the list of all names. This is not a part of tz.c, so that programs which only
 * convert times need not load ICU. */
#include "base/time/zone_names.h"

#include "base/memory/mem.h"

#include <unicode/ures.h>

enum { NAME_BYTES = 128 }; /* The longest name of a zone has about 30 bytes. */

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

/* Opens a table of the Unicode CLDR in ICU's data, which the caller closes. ICU's calendar functions would read these
 * tables too, but their library costs each server a megabyte of memory. */
static UResourceBundle *open_table(const char *file, const char *section, const char *name, UErrorCode *status)
{
    UResourceBundle *table = ures_openDirect(NULL, file, status);
    table = ures_getByKey(table, section, table, status);
    return ures_getByKey(table, name, table, status);
}

bool kap_zone_translate_windows_name(struct kap_str name, struct kap_buf *out)
{
    KAP_AUTO_FREE char *key = kap_strndup(name.p, name.n);
    char zone[NAME_BYTES];
    int32_t n = sizeof zone;
    UErrorCode status = U_ZERO_ERROR;
    UResourceBundle *by_region = open_table("windowsZones", "mapTimezones", key, &status);
    /* The region code "001" stands for the whole world, and selects the default zone of the name. */
    (void)ures_getUTF8StringByKey(by_region, "001", zone, &n, true, &status);
    ures_close(by_region);
    if (U_SUCCESS(status))
        kap_buf_addn(out, zone, (size_t)n);
    return U_SUCCESS(status);
}

/* Appends the zone that an unknown name probably means: its abbreviation, its city, or its name in another case. */
static void suggest_zone(struct kap_str name, struct kap_buf *out)
{
    UErrorCode status = U_ZERO_ERROR;
    UResourceBundle *zones = open_table("keyTypeData", "typeMap", "timezone", &status);
    const char *key = find_region_zone(name);
    int32_t length;
    if (key)
        kap_buf_adds(out, key);
    while (out->n == 0 && ures_getNextString(zones, &length, &key, &status)) {
        KAP_AUTO_FREE char *zone = kap_strdup(key);
        for (char *colon; (colon = strchr(zone, ':'));) /* The keys of a table cannot contain slashes. */
            *colon = '/';
        const char *slash = strrchr(zone, '/');
        if (!kap_str_is(name, zone) && (kap_str_is_nocase(name, zone) || (slash && kap_str_is_nocase(name, slash + 1))))
            kap_buf_adds(out, zone);
    }
    ures_close(zones);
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
