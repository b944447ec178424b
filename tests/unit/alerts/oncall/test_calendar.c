/* Calendars as common programs write them. */
#include "test.h"

#include "base/duration.h"
#include "base/gotime.h"
#include "base/mem.h"
#include "alerts/oncall/calendar.h"

#define HEAD "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:-//Test//EN\r\n"
#define TAIL "END:VCALENDAR\r\n"

static int64_t at(const char *text)
{
    int64_t ns;
    struct kap_error err;
    OK(kap_time_parse_rfc3339(kap_str(text), &ns, &err), &err);
    return ns;
}

/* "2027-01-04T08:00:00Z/2027-01-11T08:00:00Z ann\n.." */
static void check(const char *text, const char *zone, const char *wanted)
{
    struct kap_calendar *c;
    struct kap_error err;
    struct kap_tz *tz;
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    OK(kap_tz_new(kap_str(zone), &tz, &err), &err);
    OK(kap_calendar_read(kap_str(text), tz, at("2027-01-01T00:00:00Z"), at("2027-05-01T00:00:00Z"), &c, &err), &err);
    for (size_t i = 0; i < c->n; i++) {
        kap_time_rfc3339nano(&got, c->v[i].from_ns);
        kap_buf_addc(&got, '/');
        kap_time_rfc3339nano(&got, c->v[i].to_ns);
        kap_buf_addf(&got, " %.*s", KAP_STR_ARG(c->v[i].person));
        kap_buf_addf(&got, c->v[i].priority ? " %d\n" : "\n", c->v[i].priority);
    }
    STR_EQ(kap_buf_str(&got), wanted);
    kap_calendar_free(c);
    kap_tz_free(tz);
}

/* Weeks in turn, of which one is left out and one was moved. The clocks change on 28 March. */
TEST(repeated_entries_with_exceptions_and_changes)
{
    check(HEAD "BEGIN:VTIMEZONE\r\nTZID:W. Europe Standard Time\r\nBEGIN:STANDARD\r\nDTSTART:16010101T030000\r\n"
               "TZOFFSETFROM:+0200\r\nTZOFFSETTO:+0100\r\nRRULE:FREQ=YEARLY;INTERVAL=1;BYDAY=-1SU;BYMONTH=10\r\n"
               "END:STANDARD\r\nBEGIN:DAYLIGHT\r\nDTSTART:16010101T020000\r\nTZOFFSETFROM:+0100\r\nTZOFFSETTO:+0200\r\n"
               "RRULE:FREQ=YEARLY;INTERVAL=1;BYDAY=-1SU;BYMONTH=3\r\nEND:DAYLIGHT\r\nEND:VTIMEZONE\r\n"
               "BEGIN:VEVENT\r\nUID:1\r\nSUMMARY:[L1] ann\r\nDTSTART;TZID=W. Europe Standard Time:20270308T090000\r\n"
               "DTEND;TZID=W. Europe Standard Time:20270308T170000\r\nRRULE:FREQ=WEEKLY;COUNT=5\r\n"
               "EXDATE;TZID=W. Europe Standard Time:20270315T090000\r\nEND:VEVENT\r\n"
               "BEGIN:VEVENT\r\nUID:1\r\nRECURRENCE-ID;TZID=W. Europe Standard Time:20270322T090000\r\nSUMMARY:ben\r\n"
               "DTSTART;TZID=W. Europe Standard Time:20270323T100000\r\n"
               "DTEND;TZID=W. Europe Standard Time:20270323T110000\r\nEND:VEVENT\r\n" TAIL,
          "",
          "2027-03-08T08:00:00Z/2027-03-08T16:00:00Z ann 1\n"
          "2027-03-29T07:00:00Z/2027-03-29T15:00:00Z ann 1\n"
          "2027-04-05T07:00:00Z/2027-04-05T15:00:00Z ann 1\n"
          "2027-03-23T09:00:00Z/2027-03-23T10:00:00Z ben\n");
}

/* Whole days and times without a zone are those of the schedule. */
TEST(times_without_a_zone)
{
    check(HEAD "BEGIN:VEVENT\nUID:2\nSUMMARY:ann\\, ben\nDTSTART;VALUE=DATE:20270327\nDTEND;VALUE=DATE:20270329\n"
               "END:VEVENT\nBEGIN:VEVENT\nUID:3\nSUMMARY:cho\nDTSTART:20270401T090000\nDURATION:PT2H\nEND:VEVENT\n"
               "BEGIN:VEVENT\nUID:4\nSUMMARY:dan\nSTATUS:CANCELLED\nDTSTART:20270401T090000Z\nDURATION:PT2H\n"
               "END:VEVENT\n" TAIL,
          "Europe/Berlin",
          "2027-03-26T23:00:00Z/2027-03-28T22:00:00Z ann\n"
          "2027-03-26T23:00:00Z/2027-03-28T22:00:00Z ben\n"
          "2027-04-01T07:00:00Z/2027-04-01T09:00:00Z cho\n");
}

TEST(what_is_no_calendar)
{
    struct kap_calendar *c;
    struct kap_error err;
    FAILS(kap_calendar_read(KAP_STR("<!doctype html><title>Log in</title>"), NULL, 0, KAP_HOUR, &c, &err), &err,
          "this is no calendar in iCalendar format");
}

int main(void)
{
    const struct CMUnitTest tests[] = { cmocka_unit_test(repeated_entries_with_exceptions_and_changes),
                                        cmocka_unit_test(times_without_a_zone), cmocka_unit_test(what_is_no_calendar) };
    return RUN_TESTS(tests);
}
