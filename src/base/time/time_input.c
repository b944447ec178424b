/* Implements base/time/time_input.h, which parses times and durations that people type. A time without a zone is
 * recognized by its length. It is completed to RFC 3339, parsed as UTC, and then converted from the given time zone. */
#include "base/time/time_input.h"

#include "base/time/duration.h"
#include "base/time/gotime.h"

/* The lengths of "2027-01-04", "2027-01-04 18:00" and "2027-01-04 18:00:30". */
enum { DAY_CHARS = 10, MINUTE_CHARS = 16, SECOND_CHARS = 19 };

bool kap_parse_typed_time(struct kap_str text, const struct kap_tz *zone, int64_t *ret_ns)
{
    static const char midnight[] = "0000-00-00T00:00:00Z";
    KAP_AUTO_BUF struct kap_buf whole = { 0 };
    text = kap_str_trim(text);
    const bool is_local = text.n == DAY_CHARS || text.n == MINUTE_CHARS || text.n == SECOND_CHARS;
    kap_buf_add(&whole, text);
    if (is_local)
        kap_buf_adds(&whole, midnight + text.n);
    if (whole.n > DAY_CHARS && whole.p[DAY_CHARS] == ' ')
        whole.p[DAY_CHARS] = 'T';
    if (kap_time_parse_rfc3339(kap_buf_str(&whole), ret_ns, NULL) != KAP_OK)
        return false;
    if (is_local)
        *ret_ns = kap_instant_ns(kap_tz_to_utc(zone, *ret_ns / KAP_S, KAP_TZ_REACHED));
    return true;
}

enum kap_status kap_parse_typed_duration(struct kap_str text, int64_t *ret_ns, struct kap_error *err)
{
    return kap_duration_parse_influx(text, ret_ns, NULL) == KAP_OK ? KAP_OK : kap_duration_parse_go(text, ret_ns, err);
}
