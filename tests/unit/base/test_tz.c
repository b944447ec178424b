/* Zones by name against the C library's own reading of the same files. */
#include "clock_changes.h"

#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/time/tz.h"

#include <time.h>

static struct kap_tz *open_zone(const char *name)
{
    struct kap_tz *tz;
    struct kap_error err;
    OK(kap_tz_new(kap_str(name), &tz, &err), &err);
    return tz;
}

TEST(is_as_far_ahead_as_the_c_library_says)
{
    static const char *const names[] = { "Europe/Berlin", "America/New_York",  "Asia/Kolkata",  "Australia/Lord_Howe",
                                         "Africa/Cairo",  "America/Sao_Paulo", "Europe/Dublin", "Etc/GMT+5" };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct kap_tz *tz = open_zone(names[i]);
        setenv("TZ", names[i], 1);
        tzset();
        for (time_t t = -1000000000; t < 4000000000; t += 1000003) { /* 1938 to 2096 */
            struct tm tm;
            localtime_r(&t, &tm);
            if (tm.tm_gmtoff != kap_tz_ahead_s(tz, t * KAP_S))
                fail_msg("%s at %lld: %lld s, the library says %ld", names[i], (long long)t,
                         (long long)kap_tz_ahead_s(tz, t * KAP_S), tm.tm_gmtoff);
        }
        kap_tz_free(tz);
    }
    unsetenv("TZ");
    tzset();
}

TEST(changes_at_the_second)
{
    struct kap_tz *tz = open_zone("Europe/Berlin");
    const int64_t spring = 1774746000 * KAP_S; /* 2026-03-29T01:00:00Z */
    assert_int_equal(kap_tz_ahead_s(tz, spring - 1), 3600);
    assert_int_equal(kap_tz_ahead_s(tz, spring), 7200);
    kap_tz_free(tz);
    assert_int_equal(kap_tz_ahead_s(NULL, spring), 0);
}

static void check_local_times(struct kap_random *r)
{
    const struct clock_change z = choose_clock_change(r);
    const struct kap_tz_change c = z.change;
    int64_t reached_s = c.at_s - DAY_S;
    for (int64_t local_s = c.at_s + c.before_s - 9000; local_s < c.at_s + c.before_s + 9000; local_s += 300) {
        while (kap_tz_to_local(z.zone, reached_s) < local_s)
            reached_s += 300;
        const bool exists = kap_tz_to_local(z.zone, reached_s) == local_s;
        assert_int_equal(kap_tz_to_utc(z.zone, local_s, KAP_TZ_REACHED), reached_s);
        assert_int_equal(kap_tz_to_utc(z.zone, local_s, KAP_TZ_RFC5545), exists ? reached_s : local_s - c.before_s);
        assert_int_equal(kap_tz_to_local(z.zone, kap_tz_to_utc(z.zone, local_s, KAP_TZ_LIKE_GO)),
                         exists ? local_s : local_s + c.after_s - c.before_s);
    }
    kap_tz_free(z.zone);
}

TEST(skipped_and_repeated_times_follow_the_choice)
{
    for_seeds(200, check_local_times);
}

TEST(what_is_no_zone_is_refused)
{
    static const char *const bad[] = { "Europe/Nowhere", "../../../etc/passwd", "/etc/passwd", "zone.tab", "Europe" };
    struct kap_tz *tz = NULL;
    struct kap_error err;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(kap_tz_new(kap_str(bad[i]), &tz, &err), KAP_ENOTFOUND);
        assert_non_null(strstr(err.msg, "unknown time zone"));
    }
    assert_int_equal(kap_tz_read(KAP_STR("TZif2"), &tz, &err), KAP_EINVAL);
}

static void check_longer_name(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    struct kap_tz *tz = NULL;
    kap_buf_adds(&name, ONE_OF(r, "UTC", "Europe/Berlin", "America/Argentina/Buenos_Aires", "Etc/GMT+12"));
    kap_buf_addc(&name, (char)kap_random_below(r, 256));
    kap_buf_adds(&name, ONE_OF(r, "", "UTC", "01:00", "(CET)"));
    assert_int_equal(kap_tz_new(kap_buf_str(&name), &tz, NULL), KAP_ENOTFOUND);
    assert_false(kap_time_zone_known(kap_buf_str(&name)));
}

TEST(a_name_is_read_to_its_last_character)
{
    for_seeds(1000, check_longer_name);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
