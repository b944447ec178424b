/* A time that was printed for people is read back as the same time. */
#include "seeded.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/time/printed_time.h"

static int64_t to_ns(const char *rfc3339)
{
    int64_t ns;
    assert_int_equal(kap_time_parse_rfc3339(kap_str(rfc3339), &ns, NULL), KAP_OK);
    return ns;
}

static struct kap_tz *load_zone(const char *name)
{
    struct kap_tz *zone;
    assert_int_equal(kap_tz_new(kap_str(name), &zone, NULL), KAP_OK);
    return zone;
}

TEST(typed_forms)
{
    /* A text, and what it means in Berlin on Saturday, 2 January 2027 at 12:00. NULL means that it is refused. */
    static const char *const cases[][2] = {
        { "2027-01-04 09:00", "2027-01-04T08:00:00Z" },
        { "2027-01-04T09:00:00Z", "2027-01-04T09:00:00Z" },
        { "2027-01-04 09:00 UTC", "2027-01-04T09:00:00Z" },
        { "2027-01-04 09:00:30 -03:30", "2027-01-04T12:30:30Z" },
        { "Mon 2027-01-04", "2027-01-03T23:00:00Z" },
        { "Mon 4 Jan 09:00 CET", "2027-01-04T08:00:00Z" },
        { " monday, 4 january 2027 9:00 +03 ", "2027-01-04T06:00:00Z" },
        { "04 Jan 27 09:00 UTC", "2027-01-04T09:00:00Z" },
        { "30 Dec 09:00", "2026-12-30T08:00:00Z" },
        { "Thu 30 Dec 09:00", NULL },
        { "Tue 4 Jan 09:00 CET", NULL },
        { "Mon 5 Jan 09:00 CET", NULL },
        { "Sun 31 Oct 2027 02:30 CEST", "2027-10-31T00:30:00Z" },
        { "Sun 31 Oct 2027 02:30 CET", "2027-10-31T01:30:00Z" },
        { "12:00", "2027-01-02T11:00:00Z" },
        { "12:01", "2027-01-01T11:01:00Z" },
        { "Sat 12:01", "2026-12-26T11:01:00Z" },
        { "Fri 23:00-03:30", "2027-01-02T02:30:00Z" },
        { "Tue 4 Jan 2027 09:00", NULL },
        { "4 Jan 09:00 CEST", NULL },
        { "4 Jan 09:00 XYZ", NULL },
        { "4 Jan 09:00 +25:00", NULL },
        { "4 Jan 09:00 +01:", NULL },
        { "4 Jan 9:00 pm", NULL },
        { "31 Feb 09:00", NULL },
        { "4 Jan 9999 09:00", NULL },
        { "4 Jan 0000 09:00", NULL },
        { "24:00", NULL },
        { "03:02-03:10 UTC", NULL },
        { "Mon", NULL },
        { "", NULL },
    };
    struct kap_tz *berlin = load_zone("Europe/Berlin");
    const int64_t now_ns = to_ns("2027-01-02T11:00:00Z");
    int64_t ns;
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        const bool is_read = kap_parse_past_time(kap_str(cases[i][0]), berlin, now_ns, &ns);
        if (is_read != (cases[i][1] != NULL) || (is_read && ns != to_ns(cases[i][1])))
            fail_msg("\"%s\" is misread", cases[i][0]);
    }
    assert_false(kap_parse_printed_time(KAP_STR("Mon 09:00"), berlin, now_ns, &ns));
    kap_tz_free(berlin);
}

static void check_round_trip(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_tz *zone = load_zone(ONE_OF(r, "UTC", "Europe/Berlin", "Europe/Dublin", "America/St_Johns",
                                           "America/Sao_Paulo", "Asia/Kathmandu", "Australia/Lord_Howe"));
    const char *layout = ONE_OF(r, "", "Mon 2 Jan 2006 15:04 MST", "02 Jan 06 15:04 MST", "2006-01-02 15:04 MST",
                                "2006-01-02 15:04-07:00");
    const int64_t day_minutes = 1440;
    const int64_t now_ns = to_ns("2026-01-01T00:00:00Z") +
                           (int64_t)kap_random_below(r, 3000 * day_minutes) * KAP_MINUTE;
    const int64_t time_ns = now_ns + ((int64_t)kap_random_below(r, 760 * day_minutes) - 360 * day_minutes) * KAP_MINUTE;
    int64_t ns;
    kap_format_zoned_time(&text, time_ns, zone, *layout ? kap_str(layout) : kap_choose_time_layout(time_ns, now_ns));
    if (!kap_parse_printed_time(kap_buf_str(&text), zone, now_ns, &ns) || ns != time_ns)
        fail_msg("\"%s\" is misread", text.p);
    kap_tz_free(zone);
}

TEST(a_printed_time_is_read_back)
{
    for_seeds(5000, check_round_trip);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
