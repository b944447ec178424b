#include "base/time/cron.h"
#include "base/time/gotime.h"
#include "clock_changes.h"

/* The next times after one, as text: "2020-01-01T00:15:00Z ..". */
static void check_in(const char *zone_name, const char *expr, const char *after, const char *want)
{
    struct kap_cron *c;
    struct kap_error err;
    struct kap_buf got = { 0 };
    struct kap_tz *zone;
    int64_t at;
    OK(kap_tz_new(kap_str(zone_name), &zone, &err), &err);
    OK(kap_cron_parse(kap_str(expr), &c, &err), &err);
    OK(kap_time_parse_rfc3339(kap_str(after), &at, &err), &err);
    for (int i = 0; i < 3 && kap_cron_next(c, zone, at, &at); i++) {
        if (i)
            kap_buf_addc(&got, ' ');
        kap_time_rfc3339nano(&got, at);
    }
    STR_EQ(kap_buf_str(&got), want);
    kap_buf_done(&got);
    kap_cron_free(c);
    kap_tz_free(zone);
}

static void check(const char *expr, const char *after, const char *want)
{
    check_in("UTC", expr, after, want);
}

TEST(fields_are_counted_as_the_reference_does)
{
    check("*/15 * * * *", "2020-01-01T00:02:00Z", "2020-01-01T00:15:00Z 2020-01-01T00:30:00Z 2020-01-01T00:45:00Z");
    /* six: minute first, a year last */
    check("0 */15 * * * *", "2020-01-01T00:02:00Z", "2020-01-01T15:00:00Z 2020-01-02T00:00:00Z 2020-01-02T15:00:00Z");
    check("30 5 9-11 * * MON-WED *", "2020-01-07T10:30:00Z",
          "2020-01-07T11:05:30Z 2020-01-08T09:05:30Z 2020-01-08T10:05:30Z");
    check("0 0 1 1 * 2021", "2020-01-01T00:00:00Z", "2021-01-01T00:00:00Z");
    check("@daily", "2020-02-28T12:00:00Z", "2020-02-29T00:00:00Z 2020-03-01T00:00:00Z 2020-03-02T00:00:00Z");
}

TEST(the_next_time_is_later)
{
    check("* * * * * * *", "2020-01-01T00:00:00.5Z", "2020-01-01T00:00:01Z 2020-01-01T00:00:02Z 2020-01-01T00:00:03Z");
    check("0 0 0 1 1 * *", "2020-01-01T00:00:00Z", "2021-01-01T00:00:00Z 2022-01-01T00:00:00Z 2023-01-01T00:00:00Z");
    check("0 0 30 2 *", "2020-01-01T00:00:00Z", ""); /* never */
}

TEST(special_days)
{
    check("0 0 L * *", "2020-02-01T00:00:00Z", "2020-02-29T00:00:00Z 2020-03-31T00:00:00Z 2020-04-30T00:00:00Z");
    check("0 0 15W * *", "2020-02-01T00:00:00Z", "2020-02-14T00:00:00Z 2020-03-16T00:00:00Z 2020-04-15T00:00:00Z");
    check("0 0 * * 5L", "2020-01-01T00:00:00Z", "2020-01-31T00:00:00Z 2020-02-28T00:00:00Z 2020-03-27T00:00:00Z");
    check("0 0 * * 5#3", "2020-01-01T00:00:00Z", "2020-01-17T00:00:00Z 2020-02-21T00:00:00Z 2020-03-20T00:00:00Z");
    /* both kinds of days restricted: either is enough */
    check("0 0 10 * 7", "2020-01-06T00:00:00Z", "2020-01-10T00:00:00Z 2020-01-12T00:00:00Z 2020-01-19T00:00:00Z");
    check("0 0 * * FRI-SUN", "2020-01-06T00:00:00Z", "2020-01-10T00:00:00Z 2020-01-11T00:00:00Z 2020-01-12T00:00:00Z");
    check("0 0 * * FRI-MON", "2020-01-10T00:00:00Z", "2020-01-11T00:00:00Z 2020-01-12T00:00:00Z 2020-01-13T00:00:00Z");
    check("0 0 * * FRI-MON", "2020-01-13T00:00:00Z", "2020-01-17T00:00:00Z 2020-01-18T00:00:00Z 2020-01-19T00:00:00Z");
    check("0 0 1 June,december Monday", "2020-05-27T00:00:00Z",
          "2020-06-01T00:00:00Z 2020-06-08T00:00:00Z 2020-06-15T00:00:00Z");
    check("0 0 * jan,MAR ?", "2020-01-31T00:00:00Z", "2020-03-01T00:00:00Z 2020-03-02T00:00:00Z 2020-03-03T00:00:00Z");
}

TEST(schedules_are_in_local_time)
{
    check_in("Europe/Berlin", "0 12 * * *", "2020-03-27T12:00:00Z",
             "2020-03-28T11:00:00Z 2020-03-29T10:00:00Z 2020-03-30T10:00:00Z");
}

TEST(clocks_that_are_set_back_leave_no_gap)
{
    check_in("Europe/Berlin", "0 * * * *", "2020-10-24T23:30:00Z",
             "2020-10-25T00:00:00Z 2020-10-25T01:00:00Z 2020-10-25T02:00:00Z");
    check_in("Europe/Berlin", "*/20 * * * *", "2020-10-25T00:20:00Z",
             "2020-10-25T00:40:00Z 2020-10-25T01:00:00Z 2020-10-25T01:20:00Z");
    check_in("Europe/Berlin", "30 0-5 * * *", "2020-10-24T23:30:00Z",
             "2020-10-25T00:30:00Z 2020-10-25T01:30:00Z 2020-10-25T02:30:00Z");
    /* once a day stays once a day */
    check_in("Europe/Berlin", "30 2 * * *", "2020-10-24T12:00:00Z",
             "2020-10-25T01:30:00Z 2020-10-26T01:30:00Z 2020-10-27T01:30:00Z");
}

TEST(clocks_that_are_set_forward_leave_no_gap)
{
    check_in("Europe/Berlin", "*/30 * * * *", "2020-03-29T00:00:00Z",
             "2020-03-29T00:30:00Z 2020-03-29T01:00:00Z 2020-03-29T01:30:00Z");
    check_in("Europe/Berlin", "30 2 * * *", "2020-03-28T12:00:00Z",
             "2020-03-29T01:30:00Z 2020-03-30T00:30:00Z 2020-03-31T00:30:00Z");
}

TEST(fixed_times_west_of_greenwich_are_due_once)
{
    check_in("America/New_York", "30 2 * * *", "2026-03-07T12:00:00Z",
             "2026-03-08T07:30:00Z 2026-03-09T06:30:00Z 2026-03-10T06:30:00Z");
    check_in("America/New_York", "30 1 * * *", "2026-10-31T12:00:00Z",
             "2026-11-01T05:30:00Z 2026-11-02T06:30:00Z 2026-11-03T06:30:00Z");
    check_in("America/New_York", "30 2 8 3 *", "2025-06-01T00:00:00Z",
             "2026-03-08T07:30:00Z 2027-03-08T07:30:00Z 2028-03-08T07:30:00Z");
}

struct schedule {
    int minute, step; /* "minute/step" */
    uint32_t hours;   /* a bit for each */
    int weekday;      /* -1: all */
};

static bool fits_local_time(const struct schedule *s, int64_t local_s)
{
    const struct kap_civil t = kap_civil(local_s * KAP_S);
    return t.minute % s->step == s->minute && s->hours >> t.hour & 1 && (s->weekday < 0 || t.weekday == s->weekday);
}

/* The rules of cron.h, for one instant. */
static bool is_due(const struct schedule *s, const struct kap_tz_change *c, int64_t at_s)
{
    const bool is_after = at_s >= c->at_s;
    const int64_t local_s = at_s + (is_after ? c->after_s : c->before_s);
    if (is_after && at_s + c->before_s < c->at_s + c->after_s && fits_local_time(s, at_s + c->before_s))
        return true;
    const bool is_repeated = local_s >= c->at_s + c->after_s && local_s < c->at_s + c->before_s;
    const bool is_interval = s->step < 60 ||
                             (fits_local_time(s, local_s) && s->hours >> (local_s / 3600 + 1) % 24 & 1 &&
                              s->hours >> (local_s / 3600 - 1) % 24 & 1);
    return fits_local_time(s, local_s) && (!is_repeated || is_interval || is_after == (local_s >= c->at_s));
}

static void check_times_around_change(struct kap_random *r)
{
    const struct clock_change z = choose_clock_change(r);
    struct schedule s = { .step = kap_random_below(r, 2) ? 60 : 20, .weekday = (int)kap_random_below(r, 2) - 1 };
    s.minute = 10 * (int)kap_random_below(r, (uint64_t)s.step / 10);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_addf(&text, s.step == 60 ? "%d" : "%d/20", s.minute);
    for (int n = 1 << kap_random_below(r, 7); n > 0; n--) {
        const int hour = (23 + (int)kap_random_below(r, n == 1 ? 5 : 24)) % 24; /* clocks change at night */
        kap_buf_addf(&text, "%c%d", s.hours ? ',' : ' ', hour);
        s.hours |= 1u << hour;
    }
    kap_buf_adds(&text, s.weekday < 0 ? " * * *" : " * * 0");
    struct kap_cron *cron;
    struct kap_error err;
    OK(kap_cron_parse(kap_buf_str(&text), &cron, &err), &err);
    int64_t want_s = 0, got_ns = 0;
    for (int64_t at_s = z.change.at_s + 8 * DAY_S; at_s > z.change.at_s - 4 * DAY_S; at_s -= 300) {
        want_s = is_due(&s, &z.change, at_s) ? at_s : want_s;
        if (!want_s || (llabs(at_s - z.change.at_s) > 7200 && kap_random_below(r, 50)))
            continue;
        const int64_t after_ns = at_s * KAP_S - (kap_random_below(r, 2) ? 1 : 300 * KAP_S);
        if (!kap_cron_next(cron, z.zone, after_ns, &got_ns) || got_ns != want_s * KAP_S)
            fail_msg("'%s' in %s after %lld: %lld, not %lld", text.p, z.name, (long long)(after_ns / KAP_S),
                     (long long)(got_ns / KAP_S), (long long)want_s);
    }
    kap_cron_free(cron);
    kap_tz_free(z.zone);
}

TEST(the_next_time_is_the_first_that_is_due_in_any_zone)
{
    for_seeds(300, check_times_around_change);
}

TEST(mistakes_name_the_field)
{
    struct kap_cron *c;
    struct kap_error err;
    FAILS(kap_cron_parse(KAP_STR("bad cron"), &c, &err), &err, "missing field(s)");
    FAILS(kap_cron_parse(KAP_STR(""), &c, &err), &err, "missing field(s)");
    FAILS(kap_cron_parse(KAP_STR("61 * * * *"), &c, &err), &err, "syntax error in minute field: '61'");
    FAILS(kap_cron_parse(KAP_STR("* * * foo *"), &c, &err), &err, "syntax error in month field: 'foo'");
    FAILS(kap_cron_parse(KAP_STR("*/0 * * * *"), &c, &err), &err, "syntax error in minute field: '*/0'");
    FAILS(kap_cron_parse(KAP_STR("5-1 * * * *"), &c, &err), &err, "syntax error in minute field: '5-1'");
    FAILS(kap_cron_parse(KAP_STR("1, * * * *"), &c, &err), &err, "syntax error in minute field: '1,'");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
