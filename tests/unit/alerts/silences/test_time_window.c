/* Days and hours as people type them are read as they were meant, or refused. */
#include "seeded.h"

#include "alerts/silences/time_window.h"
#include "base/memory/mem.h"
#include "base/time/cron.h"
#include "base/time/duration.h"

static enum kap_status parse(struct kap_str text, enum kap_times form, struct kap_window *ret, size_t *n,
                             struct kap_error *err)
{
    json_t *json = json_stringn_nocheck(text.p, text.n);
    const enum kap_status status = kap_windows_read(json, form, ret, n, err);
    json_decref(json);
    return status;
}

TEST(typed_forms)
{
    static const struct {
        enum kap_times form;
        const char *text, *meant; /* NULL: it is refused */
    } cases[] = {
        { KAP_TIMES_RANGES, "mon–wed 09:00 - 17:00", "mon,tue,wed 09:00-17:00" },
        { KAP_TIMES_RANGES, "Friday to Monday: 9:00 to 17:00", "mon,fri,sat,sun 09:00-17:00" },
        { KAP_TIMES_RANGES, "sat sun 22:00-06:00", "sat,sun 22:00-06:00" },
        { KAP_TIMES_RANGES, "mon 08:00-12:00, 13:00-17:00", "mon 08:00-12:00|mon 13:00-17:00" },
        { KAP_TIMES_OPEN_RANGES, "mon 18:00", "mon 18:00-24:00" },
        { KAP_TIMES_MOMENTS, "mon 09:00, thu 14:00", "mon 09:00-24:00|thu 14:00-24:00" },
        { KAP_TIMES_OPEN_RANGES, "mon 09:00 - fri 17:00", "mon 09:00-24:00|tue,wed,thu 00:00-24:00|fri 00:00-17:00" },
        { KAP_TIMES_RANGES, "Sat 22:00 to Sun 6:00, wed 1:00-2:00", "sat 22:00-24:00|sun 00:00-06:00|wed 01:00-02:00" },
        { KAP_TIMES_RANGES, "fri 24:00 - mon 00:00", "sat,sun 00:00-24:00" },
        { KAP_TIMES_RANGES, "mon 08:00 - mon 18:00", "mon 08:00-18:00" },
        { KAP_TIMES_MONTHLY_RANGES, "Second Tuesday 22:00-02:00", "2nd tue 22:00-02:00" },
        { KAP_TIMES_MONTHLY_RANGES, "last and 1ST sat-sun 1:00-2:00, fri 2:00-3:00",
          "1st,last sat,sun 01:00-02:00|fri 02:00-03:00" },
        { KAP_TIMES_MONTHLY_RANGES, "1:00-2:00", "01:00-02:00" },
        { KAP_TIMES_MONTHLY_RANGES, "2nd 01:00-02:00", NULL },
        { KAP_TIMES_MONTHLY_RANGES, "6th tue 01:00-02:00", NULL },
        { KAP_TIMES_MONTHLY_RANGES, "2nd tue 22:00 - wed 02:00", NULL },
        { KAP_TIMES_MONTHLY_RANGES, "1st mon, 3rd fri 01:00-02:00", NULL },
        { KAP_TIMES_RANGES, "2nd tue 01:00-02:00", NULL },
        { KAP_TIMES_RANGES, "mon 18:00", NULL },
        { KAP_TIMES_OPEN_RANGES, "mon 09:00 17:00", NULL },
        { KAP_TIMES_OPEN_RANGES, "09:00, 17:00", NULL },
        { KAP_TIMES_RANGES, "fri,sat 18:00 - mon 08:00", NULL },
        { KAP_TIMES_RANGES, "fri 18:00 - mon 08:00, 12:00-13:00", NULL },
        { KAP_TIMES_RANGES, "fri 18:00 - mon", NULL },
        { KAP_TIMES_RANGES, "fri 24:00 - sat 00:00 08:00-09:00", NULL },
        { KAP_TIMES_MOMENTS, "fri 18:00 - mon 08:00", NULL },
        { KAP_TIMES_RANGES, "09:00-17:00 mon-fri", NULL },
        { KAP_TIMES_RANGES, "mon-wed-fri 09:00-17:00", NULL },
        { KAP_TIMES_RANGES, "mon-fri except wed 09:00-17:00", NULL },
        { KAP_TIMES_RANGES, "monthly 09:00-17:00", NULL },
        { KAP_TIMES_RANGES, "9:00-5:00 pm", NULL },
        { KAP_TIMES_RANGES, "09:00-17:00 CET", NULL },
        { KAP_TIMES_RANGES, "09:00-17:00+01:00", NULL },
        { KAP_TIMES_RANGES, "09:00-24:01", NULL },
        { KAP_TIMES_RANGES, "", NULL },
        { KAP_TIMES_MOMENTS, "mon 09:00-17:00", NULL },
        { KAP_TIMES_MOMENTS, "mon 09:00:30", NULL },
        { KAP_TIMES_MOMENTS, "mon 09:00+01:00", NULL },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_BUF struct kap_buf got = { 0 };
        struct kap_window windows[KAP_WINDOWS_MAX];
        size_t n = 0;
        const bool is_read = parse(kap_str(cases[i].text), cases[i].form, windows, &n, NULL) == KAP_OK;
        if (is_read != (cases[i].meant != NULL))
            fail_msg("\"%s\" is %s", cases[i].text, is_read ? "accepted" : "refused");
        for (size_t k = 0; k < n; k++) {
            kap_buf_adds(&got, k ? "|" : "");
            kap_window_text(&windows[k], &got);
        }
        STR_EQ(kap_buf_str(&got), is_read ? cases[i].meant : "");
    }
}

static const char *random_dash(struct kap_random *r)
{
    return ONE_OF(r, "-", " - ", "–", " — ", " to ", " Through ", "\xc2\xa0-\xc2\xa0");
}

static int add_random_day(struct kap_random *r, struct kap_buf *out)
{
    static const char *const names[] = { "Sunday", "monday", "TUESDAY", "Wednesday", "thursday", "Friday", "saturday" };
    const int day = (int)kap_random_below(r, 7);
    kap_buf_addf(out, "%.*s", 3 + (int)kap_random_below(r, 7), names[day]);
    return day;
}

static unsigned add_random_days(struct kap_random *r, struct kap_buf *out)
{
    unsigned days = 0;
    for (uint64_t n = 1 + kap_random_below(r, 3); n-- > 0;) {
        const int first = add_random_day(r, out);
        int last = first;
        if (kap_random_below(r, 2)) {
            kap_buf_adds(out, random_dash(r));
            last = add_random_day(r, out);
        }
        for (int d = 0; d < 7; d++)
            days |= (unsigned)((d - first + 7) % 7 <= (last - first + 7) % 7) << d;
        kap_buf_adds(out, n ? ONE_OF(r, ",", ", ", " ", " and ", "/", " & ") : "");
    }
    return days;
}

static int add_random_time(struct kap_random *r, struct kap_buf *out)
{
    const int minute = (int)kap_random_below(r, 1441);
    kap_buf_addf(out, "%0*d:%02d", 1 + (int)kap_random_below(r, 2), minute / 60, minute % 60);
    return minute;
}

static size_t add_random_windows(struct kap_random *r, struct kap_buf *out, struct kap_window *ret)
{
    const size_t n = 1 + kap_random_below(r, 3);
    for (size_t i = 0; i < n; i++) {
        kap_buf_adds(out, i ? ONE_OF(r, ",", "; ", " and ") : "");
        ret[i].days = i ? ret[i - 1].days : 127;
        if (kap_random_below(r, 3)) {
            ret[i].days = add_random_days(r, out);
            kap_buf_adds(out, ONE_OF(r, " ", "  ", ": ", "\t"));
        }
        ret[i].from_minute = add_random_time(r, out);
        kap_buf_adds(out, random_dash(r));
        ret[i].to_minute = add_random_time(r, out);
    }
    return n;
}

/* Handlers are stored with the text of kap_window_text(), so that text must be read too. */
static void check_spelling(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 }, stored = { 0 };
    struct kap_window meant[KAP_WINDOWS_MAX], got[KAP_WINDOWS_MAX];
    struct kap_error err;
    size_t n;
    const size_t nmeant = add_random_windows(r, &text, meant);
    OK(parse(kap_buf_str(&text), KAP_TIMES_RANGES, got, &n, &err), &err);
    assert_int_equal(n, nmeant);
    assert_memory_equal(got, meant, n * sizeof *got);
    kap_window_text(&meant[0], &stored);
    OK(parse(kap_buf_str(&stored), KAP_TIMES_RANGES, got, &n, &err), &err);
    assert_memory_equal(got, meant, sizeof *got);
}

TEST(each_spelling_is_read_as_it_was_meant)
{
    for_seeds(5000, check_spelling);
}

static void insert_foreign(struct kap_random *r, struct kap_str good, struct kap_buf *out)
{
    static const char foreign[] = "\0qxzjk(#*?_~\xff";
    const size_t at = kap_random_below(r, good.n + 1);
    kap_buf_addn(out, good.p, at);
    kap_buf_addc(out, foreign[kap_random_below(r, sizeof foreign - 1)]);
    kap_buf_addn(out, good.p + at, good.n - at);
}

static void check_foreign_character(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf hours = { 0 }, bad_hours = { 0 }, days = { 0 }, bad_days = { 0 };
    struct kap_window windows[KAP_WINDOWS_MAX];
    struct kap_error err;
    size_t n;
    (void)add_random_windows(r, &hours, windows);
    insert_foreign(r, kap_buf_str(&hours), &bad_hours);
    assert_int_equal(parse(kap_buf_str(&bad_hours), KAP_TIMES_OPEN_RANGES, windows, &n, &err), KAP_EINVAL);

    const unsigned meant = add_random_days(r, &days);
    json_t *json = json_pack("{s:s}", "days", days.p);
    OK(kap_window_read(json, windows, &err), &err);
    assert_int_equal(windows[0].days, meant);
    insert_foreign(r, kap_buf_str(&days), &bad_days);
    json_object_set_new(json, "days", json_stringn_nocheck(bad_days.p, bad_days.n));
    assert_int_equal(kap_window_read(json, windows, &err), KAP_EINVAL);
    json_decref(json);
}

TEST(no_character_is_left_unread)
{
    for_seeds(10000, check_foreign_character);
}

static void check_range_of_days(struct kap_random *r)
{
    enum { DAY = 1440, WEEK = 7 * DAY };
    static const char *const days[] = { "thu", "fri", "sat", "sun", "mon", "tue", "wed" }; /* As from 1970-01-01. */
    const int from = (int)kap_random_below(r, WEEK / 120) * 120, to = (int)kap_random_below(r, WEEK / 120) * 120;
    KAP_AUTO_FREE char *text = kap_asprintf("%s %d:00 - %s %d:00", days[from / DAY], from % DAY / 60, days[to / DAY],
                                            to % DAY / 60);
    struct kap_window windows[KAP_WINDOWS_MAX];
    size_t n = 0;
    assert_int_equal(parse(kap_str(text), KAP_TIMES_RANGES, windows, &n, NULL), KAP_OK);
    for (int minute = 0; minute < WEEK; minute += 60) {
        bool is_within = false;
        for (size_t i = 0; i < n; i++)
            is_within |= kap_window_contains(&windows[i], NULL, minute * INT64_C(60000000000));
        if (is_within != (from < to ? minute >= from && minute < to : minute >= from || minute < to))
            fail_msg("\"%s\" is wrong at minute %d", text, minute);
    }
}

TEST(a_range_over_several_days_has_exactly_its_hours)
{
    for_seeds(1000, check_range_of_days);
}

/* Cron expressions have their own code for such days. */
static void check_day_of_month(struct kap_random *r)
{
    static const char *const occurrences[] = { "1st", "second", "3rd", "fourth", "5th", "last" };
    static const char *const suffixes[] = { "#1", "#2", "#3", "#4", "#5", "L" };
    const size_t nth = kap_random_below(r, KAP_COUNT(occurrences));
    const char *day = ONE_OF(r, "mon", "tue", "wed", "thu", "fri", "sat", "sun");
    KAP_AUTO_FREE char *text = kap_asprintf("%s %s 23:00-01:00", occurrences[nth], day);
    KAP_AUTO_FREE char *expression = kap_asprintf("0 23 * * %s%s", day, suffixes[nth]);
    const int64_t from_ns = (int64_t)kap_random_below(r, 40000) * 24 * KAP_HOUR + 12 * KAP_HOUR;
    struct kap_window windows[KAP_WINDOWS_MAX];
    struct kap_cron *cron;
    struct kap_error err;
    int64_t begins_ns = 0;
    size_t n;
    OK(parse(kap_str(text), KAP_TIMES_MONTHLY_RANGES, windows, &n, &err), &err);
    OK(kap_cron_parse(kap_str(expression), &cron, &err), &err);
    assert_true(kap_cron_next(cron, NULL, from_ns, &begins_ns));
    kap_cron_free(cron);
    for (int64_t ns = from_ns; ns < begins_ns + 8 * 24 * KAP_HOUR; ns += KAP_HOUR)
        if (kap_window_contains(windows, NULL, ns) != (ns >= begins_ns && ns < begins_ns + 2 * KAP_HOUR))
            fail_msg("\"%s\" is wrong at %lld s", text, (long long)(ns / KAP_S));
}

TEST(a_day_such_as_the_second_tuesday_has_exactly_its_hours)
{
    for_seeds(300, check_day_of_month);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
