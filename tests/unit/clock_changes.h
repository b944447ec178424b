/* For property tests of local times: a random change of the clocks, in a zone east or west of Greenwich. */
#ifndef KAP_TESTS_UNIT_CLOCK_CHANGES_H
#define KAP_TESTS_UNIT_CLOCK_CHANGES_H

#include "seeded.h"

#include "base/time/duration.h"
#include "base/time/tz.h"

#define DAY_S INT64_C(86400)

struct clock_change {
    const char *name;
    struct kap_tz *zone; /* the caller frees it */
    struct kap_tz_change change;
};

/* Santiago, Havana, the Azores and Beirut change at midnight, Lord Howe by half an hour, and Troll by two hours. */
static inline struct clock_change choose_clock_change(struct kap_random *r)
{
    struct clock_change z = { ONE_OF(r, "America/Los_Angeles", "America/New_York", "America/Santiago", "America/Havana",
                                     "America/St_Johns", "Atlantic/Azores", "Europe/London", "Europe/Berlin",
                                     "Asia/Beirut", "Australia/Sydney", "Australia/Lord_Howe", "Pacific/Chatham",
                                     "Antarctica/Troll") };
    struct kap_error err;
    OK(kap_tz_new(kap_str(z.name), &z.zone, &err), &err);
    int64_t at_s = (16000 + (int64_t)kap_random_below(r, 3700)) * DAY_S; /* 2013 to 2023 */
    const int64_t before_s = kap_tz_ahead_s(z.zone, at_s * KAP_S);
    while (kap_tz_ahead_s(z.zone, (at_s + DAY_S) * KAP_S) == before_s)
        at_s += DAY_S;
    while (kap_tz_ahead_s(z.zone, at_s * KAP_S) == before_s)
        at_s += 900;
    z.change = (struct kap_tz_change){ at_s, (int32_t)before_s, (int32_t)kap_tz_ahead_s(z.zone, at_s * KAP_S) };
    return z;
}

#endif
