/* Calendars: any bytes give one error, or entries within the range and shifts in order. */
#include "oncall/roster.h"
#include "base/time/duration.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define FROM_NS (INT64_C(1803859200) * KAP_S) /* 2027-03-01; the clocks change within the range */
#define TO_NS (FROM_NS + 40 * 24 * KAP_HOUR)

static void check(const struct kap_calendar *c, const struct kap_roster *r)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct kap_calendar_entry *e = &c->v[i];
        if (e->from_ns >= e->to_ns || e->to_ns <= FROM_NS || e->from_ns > TO_NS || e->label >= c->nlabels)
            abort();
    }
    for (size_t i = 1; i < r->n; i++) {
        const struct kap_duty *a = &r->v[i - 1], *b = &r->v[i];
        if (a->to_ns > b->from_ns && (a->from_ns != b->from_ns || a->to_ns != b->to_ns))
            abort();
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct kap_tz *tz;
    struct kap_calendar *c;
    struct kap_error err;
    if (!tz && kap_tz_new(KAP_STR("Europe/Berlin"), &tz, &err) != KAP_OK)
        abort();
    if (kap_calendar_read(kap_strn((const char *)data, size), tz, FROM_NS, TO_NS, &c, &err) != KAP_OK)
        return 0;
    struct kap_directory *d = kap_directory_new();
    kap_directory_add(d, KAP_STR("ann"), KAP_STR("ann"), KAP_NAME_ID);
    kap_directory_add(d, KAP_STR("ben"), KAP_STR("ben"), KAP_NAME_ID);
    kap_directory_add(d, KAP_STR("ben@example.org"), KAP_STR("ben"), KAP_NAME_GIVEN);
    struct kap_roster *r = kap_roster_new(c, d);
    check(c, r);
    kap_roster_free(r);
    kap_directory_free(d);
    kap_calendar_free(c);
    return 0;
}
