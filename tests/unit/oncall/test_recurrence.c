/* Recurrence rules. */
#include "seeded.h"

#include "oncall/calendars/recurrence.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/memory/mem.h"

static struct kap_recurrence rule_of(const char *start, const char *text)
{
    struct kap_ical_time t;
    struct kap_recurrence rule;
    struct kap_error err;
    assert_true(kap_ical_time(kap_str(start), &t));
    OK(kap_recurrence_parse(kap_str(text), t, &rule, &err), &err);
    return rule;
}

static void add_time(void *ctx, int64_t local_s)
{
    kap_time_format(ctx, local_s * KAP_S, KAP_STR("2006-01-02T15:04 "));
}

static void list(const struct kap_recurrence *rule, int64_t from_s, int64_t to_s, struct kap_buf *out)
{
    int64_t steps = 1000000;
    assert_true(kap_recurrence_each(rule, from_s, to_s, &steps, add_time, out));
}

/* 4 January 2027 is a Monday. The start is the first of COUNT, and is not listed. */
TEST(each_part_of_a_rule)
{
    static const char *const cases[][3] = {
        { "20270104T090000", "FREQ=HOURLY;INTERVAL=36;COUNT=3", "2027-01-05T21:00 2027-01-07T09:00 " },
        { "20270104T090000", "FREQ=MINUTELY;INTERVAL=40;BYHOUR=9;COUNT=3", "2027-01-04T09:40 2027-01-05T09:00 " },
        { "20270104T090000", "FREQ=DAILY;BYHOUR=9,21;BYDAY=MO;COUNT=3", "2027-01-04T21:00 2027-01-11T09:00 " },
        { "20270104", "FREQ=WEEKLY;INTERVAL=2;BYDAY=MO,SU;COUNT=3", "2027-01-10T00:00 2027-01-18T00:00 " },
        { "20270104", "FREQ=WEEKLY;INTERVAL=2;BYDAY=MO, SU;WKST=SU;COUNT=3;", "2027-01-17T00:00 2027-01-18T00:00 " },
        { "20270131", "FREQ=MONTHLY;COUNT=3", "2027-03-31T00:00 2027-05-31T00:00 " },
        { "20270131", "FREQ=MONTHLY;BYMONTHDAY=-1;COUNT=2", "2027-02-28T00:00 " },
        { "20270104", "FREQ=MONTHLY;BYDAY=1MO,-1FR;COUNT=3", "2027-01-29T00:00 2027-02-01T00:00 " },
        { "20270129", "FREQ=MONTHLY;BYDAY=MO,TU,WE,TH,FR;BYSETPOS=-1;COUNT=3", "2027-02-26T00:00 2027-03-31T00:00 " },
        { "20280229", "FREQ=YEARLY;COUNT=2", "2032-02-29T00:00 " },
        { "20270104", "FREQ=YEARLY;BYWEEKNO=1;COUNT=4", "2028-01-03T00:00 2029-01-01T00:00 2029-12-31T00:00 " },
        { "20270104", "FREQ=YEARLY;BYYEARDAY=60,-1;COUNT=4", "2027-03-01T00:00 2027-12-31T00:00 2028-02-29T00:00 " },
        { "20270104", "FREQ=YEARLY;BYDAY=10MO;COUNT=2", "2027-03-08T00:00 " },
        { "20270104T090000", "FREQ=SECONDLY;BYMONTH=2;BYMONTHDAY=30", "" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_BUF struct kap_buf got = { 0 };
        const struct kap_recurrence rule = rule_of(cases[i][0], cases[i][1]);
        list(&rule, 0, rule.start_s + 3000 * KAP_DAY_S, &got);
        STR_EQ(kap_buf_str(&got), cases[i][2]);
    }
}

TEST(mistakes_are_refused)
{
    static const char *const bad[] = { "",
                                       "FREQ=FORTNIGHTLY",
                                       "FREQ=DAILY;INTERVAL=0",
                                       "FREQ=DAILY;BYHOUR=24",
                                       "FREQ=WEEKLY;BYDAY=2MO",
                                       "FREQ=DAILY;UNTIL=2027",
                                       "FREQ=DAILY;UNTL=20270101",
                                       "FREQ=YEARLY;RSCALE=HEBREW",
                                       "FREQ=MONTHLY;BYMONTHDAY=0" };
    struct kap_recurrence rule;
    for (size_t i = 0; i < KAP_COUNT(bad); i++)
        assert_int_equal(kap_recurrence_parse(kap_str(bad[i]), (struct kap_ical_time){ 0 }, &rule, NULL), KAP_EINVAL);
}

/* A rule with COUNT is walked from its start, and one without skips to the range. */
static void check_skipping(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 }, skipped = { 0 }, walked = { 0 };
    kap_buf_addf(&text, "FREQ=%s;", ONE_OF(r, "HOURLY", "DAILY", "WEEKLY", "MONTHLY", "YEARLY"));
    kap_buf_addf(&text, "INTERVAL=%s;", ONE_OF(r, "1", "2", "3", "7", "24", "36", "48"));
    kap_buf_adds(&text, ONE_OF(r, "", "BYDAY=MO,SU;", "BYDAY=SA,SU;WKST=SU;", "BYMONTHDAY=1,-2;", "BYMONTH=1,6,7;"));
    kap_buf_adds(&text, ONE_OF(r, "", "", "BYHOUR=9,21", "BYMINUTE=0,30;BYSETPOS=-1"));
    struct kap_recurrence rule = rule_of(ONE_OF(r, "20270104T090000", "20261231T233000", "19691228T060000"), text.p);
    const int64_t from_s = rule.start_s + (int64_t)kap_random_below(r, 500 * KAP_DAY_S), to_s = from_s + 40 * KAP_DAY_S;
    list(&rule, from_s, to_s, &skipped);
    rule.count = INT32_MAX;
    list(&rule, from_s, to_s, &walked);
    STR_EQ(kap_buf_str(&skipped), kap_buf_str(&walked).p);
}

TEST(repetitions_are_counted_from_the_start)
{
    for_seeds(500, check_skipping);
}

TEST(dates_are_those_of_the_civil_calendar)
{
    for (int64_t day = -100000; day < 100000; day++) {
        const struct kap_civil c = kap_civil(day * KAP_DAY_S * KAP_S);
        const struct kap_date date = kap_day_to_date(day);
        assert_true(date.year == c.year && date.month == c.month && date.day == c.day && kap_date_to_day(date) == day);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
