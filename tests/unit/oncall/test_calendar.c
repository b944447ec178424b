/* Calendars as common programs write them. */
#include "test.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "oncall/calendars/calendar.h"
#include "oncall/calendars/calendar_copies.h"

#include <stdlib.h>
#include <unistd.h>

#define HEAD "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:-//Test//EN\r\n"
#define EVENT(lines) "BEGIN:VEVENT\n" lines "\nEND:VEVENT\n"
#define TAIL "END:VCALENDAR\r\n"

static int64_t at(const char *text)
{
    int64_t ns;
    struct kap_error err;
    OK(kap_time_parse_rfc3339(kap_str(text), &ns, &err), &err);
    return ns;
}

/* "2027-01-04T08:00:00Z/2027-01-11T08:00:00Z ann\n..", and then the problems. */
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
        const struct kap_calendar_label *label = &c->labels[c->v[i].label];
        kap_buf_addf(&got, " %.*s", KAP_STR_ARG(label->title));
        kap_buf_addf(&got, label->priority ? " %d\n" : "\n", label->priority);
    }
    for (size_t i = 0; i < c->nproblems; i++)
        kap_buf_addf(&got, "%.*s\n", KAP_STR_ARG(c->problems[i]));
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
          "2027-03-23T09:00:00Z/2027-03-23T10:00:00Z ben\n"
          "2027-03-29T07:00:00Z/2027-03-29T15:00:00Z ann 1\n"
          "2027-04-05T07:00:00Z/2027-04-05T15:00:00Z ann 1\n");
}

TEST(a_change_without_a_title_and_a_main_event_names_nobody)
{
    check(HEAD "BEGIN:VEVENT\nUID:1\nRECURRENCE-ID:20270322T090000Z\nDTSTART:20270323T090000Z\nDURATION:PT1H\n"
               "END:VEVENT\n" TAIL,
          "", "2027-03-23T09:00:00Z/2027-03-23T10:00:00Z \n");
}

/* Whole days and times without a zone are those of the schedule. */
TEST(times_without_a_zone)
{
    check(HEAD "BEGIN:VEVENT\nUID:2\nSUMMARY:ann\\, ben\nDTSTART;VALUE=DATE:20270327\nDTEND;VALUE=DATE:20270329\n"
               "END:VEVENT\nBEGIN:VEVENT\nUID:3\nSUMMARY:cho\nDTSTART:20270401T090000\nDURATION:PT2H\nEND:VEVENT\n"
               "BEGIN:VEVENT\nUID:4\nSUMMARY:dan\nSTATUS:CANCELLED\nDTSTART:20270401T090000Z\nDURATION:PT2H\n"
               "END:VEVENT\n" TAIL,
          "Europe/Berlin",
          "2027-03-26T23:00:00Z/2027-03-28T22:00:00Z ann, ben\n"
          "2027-04-01T07:00:00Z/2027-04-01T09:00:00Z cho\n");
}

/* clang-format off */

/* Exchange names a repetition of whole days by a midnight with a zone, which need not be the schedule's. */
TEST(exceptions_of_whole_days)
{
    check(HEAD
          EVENT("UID:1\nSUMMARY:ann\nDTSTART;VALUE=DATE:20270104\nRRULE:FREQ=WEEKLY;UNTIL=20270131T150000Z\n"
                "EXDATE;TZID=Tokyo Standard Time:20270111T000000\nEXDATE:20270124T150000Z")
          EVENT("UID:1\nRECURRENCE-ID;TZID=Tokyo Standard Time:20270118T000000\nSUMMARY:ben\nDTSTART;VALUE=DATE:20270119")
          TAIL, "",
          "2027-01-04T00:00:00Z/2027-01-05T00:00:00Z ann\n"
          "2027-01-19T00:00:00Z/2027-01-20T00:00:00Z ben\n"
          "2027-02-01T00:00:00Z/2027-02-02T00:00:00Z ann\n");
}

TEST(a_week_ends_when_the_next_begins_across_a_change_of_the_clocks)
{
    static const char weeks[] = "2027-03-22T08:00:00Z/2027-03-29T07:00:00Z ann\n"
                                "2027-03-29T07:00:00Z/2027-04-05T07:00:00Z ann\n";
    check(HEAD EVENT("SUMMARY:ann\nDTSTART;TZID=Europe/Berlin:20270322T090000\nDURATION:P7D\nRRULE:FREQ=WEEKLY;COUNT=2")
          TAIL, "", weeks);
    check(HEAD EVENT("SUMMARY:ann\nDTSTART;TZID=W. Europe Standard Time:20270322T090000\nDTEND:20270329T070000Z\n"
                     "RRULE:FREQ=WEEKLY;UNTIL=20270329T070000Z") TAIL, "", weeks);
    check(HEAD "X-WR-TIMEZONE:Europe/Berlin\n"
          EVENT("SUMMARY:ann\nDTSTART:20270322T090000\nDURATION:P1W\nRDATE:20270329T090000") TAIL, "Asia/Tokyo", weeks);
    check(HEAD EVENT("SUMMARY:ann\nDTSTART;TZID=/mozilla.org/20070129_1/Europe/Berlin:20270322T090000\nDURATION:P7D\n"
                     "RDATE;TZID=Asia/Tokyo:20270329T160000") TAIL, "", weeks);
}

TEST(periods)
{
    check(HEAD EVENT("SUMMARY:ann\nDTSTART:20270104T090000Z\nDURATION:PT1H\nRRULE:FREQ=DAILY;COUNT=2\n"
                     "RDATE;VALUE=PERIOD:20270105T090000Z/PT12H,20270107T090000Z/20270108T000000Z") TAIL, "",
          "2027-01-04T09:00:00Z/2027-01-04T10:00:00Z ann\n"
          "2027-01-05T09:00:00Z/2027-01-05T21:00:00Z ann\n"
          "2027-01-07T09:00:00Z/2027-01-08T00:00:00Z ann\n");
}

TEST(changes_of_all_later_repetitions)
{
    check(HEAD
          EVENT("UID:1\nSUMMARY:ann\nDTSTART:20270104T090000Z\nDURATION:PT8H\nRRULE:FREQ=WEEKLY")
          EVENT("UID:1\nRECURRENCE-ID;RANGE=THISANDFUTURE:20270208T090000Z\nSTATUS:CANCELLED")
          EVENT("UID:1\nRECURRENCE-ID;RANGE=THISANDFUTURE:20270111T090000Z\nSUMMARY:ben\nDTSTART:20270112T100000Z\nDURATION:PT1H")
          EVENT("UID:1\nRECURRENCE-ID:20270125T090000Z\nSUMMARY:cho\nDTSTART:20270125T090000Z\nDURATION:PT2H")
          TAIL, "",
          "2027-01-04T09:00:00Z/2027-01-04T17:00:00Z ann\n"
          "2027-01-12T10:00:00Z/2027-01-12T11:00:00Z ben\n"
          "2027-01-19T10:00:00Z/2027-01-19T11:00:00Z ben\n"
          "2027-01-25T09:00:00Z/2027-01-25T11:00:00Z cho\n"
          "2027-02-02T10:00:00Z/2027-02-02T11:00:00Z ben\n");
}

TEST(the_highest_sequence_counts)
{
    check(HEAD
          EVENT("UID:1\nSEQUENCE:2\nSUMMARY:ben\nDTSTART:20270104\nRRULE:FREQ=DAILY;COUNT=2")
          EVENT("UID:1\nSEQUENCE:1\nSUMMARY:ann\nDTSTART:20270104")
          EVENT("UID:1\nSEQUENCE:4\nRECURRENCE-ID:20270105\nSUMMARY:dan\nDTSTART:20270105")
          EVENT("UID:1\nSEQUENCE:3\nRECURRENCE-ID:20270105\nSUMMARY:cho\nDTSTART:20270105")
          EVENT("UID:2\nSUMMARY:eva\nDTSTART:20270106")
          EVENT("UID:2\nSEQUENCE:1\nSTATUS:CANCELLED\nSUMMARY:eva\nDTSTART:20270106")
          EVENT("UID:3\nSUMMARY:fay\nDTSTART:20270107")
          EVENT("UID:3\nSUMMARY:gil\nPRIORITY:1\nDTSTART:20270108")
          TAIL, "",
          "2027-01-04T00:00:00Z/2027-01-05T00:00:00Z ben\n"
          "2027-01-05T00:00:00Z/2027-01-06T00:00:00Z dan\n"
          "2027-01-07T00:00:00Z/2027-01-08T00:00:00Z fay\n"
          "2027-01-08T00:00:00Z/2027-01-09T00:00:00Z gil 100\n");
}

TEST(what_is_not_understood_is_a_problem)
{
    check(HEAD
          EVENT("UID:1\nSUMMARY:ann\nDTSTART;TZID=Moon Time:20270104T090000\nDURATION:PT1H")
          EVENT("UID:2\nSUMMARY:ben\nDTSTART:20270105\nRRULE:FREQ=WEEKLY;BYDAY=Monday")
          EVENT("UID:3\nSUMMARY:cho\nDTSTART:20270230T090000Z\nDURATION:PT1H")
          EVENT("UID:4\nSUMMARY:dan\nDTSTART:20270106T090000Z\nDTEND:20270106T080000Z")
          EVENT("UID:5\nSUMMARY:eva\nDTSTART:20270107T090000Z\nDURATION:PT1H\nEXDATE:20270107T080000Z")
          EVENT("UID:6\nSUMMARY:long ago\nDTSTART;TZID=Moon Time:20200104T090000\nDURATION:PT1H")
          EVENT("UID:7\nSUMMARY:long ago\nDTSTART:20200104T090000Z\nDURATION:1 hour")
          TAIL, "",
          "2027-01-04T09:00:00Z/2027-01-04T10:00:00Z ann\n"
          "2027-01-05T00:00:00Z/2027-01-06T00:00:00Z ben\n"
          "2027-01-07T09:00:00Z/2027-01-07T10:00:00Z eva\n"
          "calendar entry \"ann\" of 2027-01-04: the time zone \"Moon Time\" is unknown, so that of the schedule is used\n"
          "calendar entry \"ben\" of 2027-01-05: its RRULE is ignored: \"BYDAY=Monday\" is not understood\n"
          "calendar entry \"cho\": DTSTART \"20270230T090000Z\" is not a time\n"
          "calendar entry \"dan\" of 2027-01-06: it does not end after it begins\n"
          "calendar entry \"eva\" of 2027-01-07: the EXDATE of 2027-01-07 does not have the time of that day's repetition\n");
}

TEST(a_limit_is_reported_and_spares_the_other_entries)
{
    check(HEAD
          EVENT("UID:1\nSUMMARY:ann\nDTSTART:20270104T090000Z\nDURATION:PT1S\nRRULE:FREQ=SECONDLY")
          EVENT("UID:2\nSUMMARY:ben\nDTSTART:19700101T000000Z\nDURATION:PT1S\nRRULE:FREQ=SECONDLY;COUNT=2000000000")
          EVENT("UID:3\nSUMMARY:cho\nDTSTART:20270105")
          TAIL, "",
          "2027-01-05T00:00:00Z/2027-01-06T00:00:00Z cho\n"
          "calendar entry \"ann\" of 2027-01-04: it is left out, because a calendar may have at most 100000 repetitions\n"
          "calendar entry \"ben\" of 1970-01-01: it is left out, because its rules take more than 2000000 steps\n");
}

/* clang-format on */

TEST(each_date_of_a_long_line_counts)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_adds(&text, HEAD "BEGIN:VEVENT\nSUMMARY:ann\nDTSTART:20240101\nRRULE:FREQ=DAILY;UNTIL=20270105\nEXDATE:");
    for (int64_t day_ns = at("2024-01-01T00:00:00Z"); day_ns < at("2027-01-04T00:00:00Z"); day_ns += 24 * KAP_HOUR)
        kap_time_format(&text, day_ns, KAP_STR("20060102,"));
    kap_buf_adds(&text, "20270105\nEND:VEVENT\n" TAIL);
    check(text.p, "", "2027-01-04T00:00:00Z/2027-01-05T00:00:00Z ann\n");
}

/* A byte-order mark, lower case, lines that end with CR, and a fold within a character. */
TEST(other_spellings_of_a_file)
{
    check("\xef\xbb\xbf"
          "begin:vcalendar\rbegin:vevent\rsummary;language=\"de:x\":j\xc3\r\n\t\xb6rg\r\rdtstart:20270104 \r"
          "begin:valarm\rduration:PT5M\rend:valarm\rend:vevent\rend:vcalendar",
          "", "2027-01-04T00:00:00Z/2027-01-05T00:00:00Z jörg\n");
}

TEST(what_is_no_calendar)
{
    static const char *const texts[][2] = {
        { "<!doctype html><title>Log in</title>", "this is no calendar in iCalendar format" },
        { HEAD EVENT("DTSTART:20270104"), "the calendar is cut short: END:VCALENDAR is missing" },
        { HEAD "BEGIN:VEVENT\n" TAIL, "END:VEVENT is missing" },
        { HEAD "BEGIN:VEVENT\n" EVENT("DTSTART:20270104") TAIL, "END:VEVENT is missing" },
    };
    for (size_t i = 0; i < KAP_COUNT(texts); i++) {
        struct kap_calendar *c;
        struct kap_error err;
        FAILS(kap_calendar_read(kap_str(texts[i][0]), NULL, 0, KAP_HOUR, &c, &err), &err, texts[i][1]);
    }
}

TEST(a_title_in_a_code_page_costs_no_shift)
{
    check(HEAD EVENT("SUMMARY:j\xf6rg\nDTSTART:20270104") EVENT("SUMMARY:ann\nDTSTART:20270105") TAIL, "",
          "2027-01-04T00:00:00Z/2027-01-05T00:00:00Z j\xef\xbf\xbdrg\n2027-01-05T00:00:00Z/2027-01-06T00:00:00Z ann\n");
}

/* Appends a calendar with one shift of Jörg, in UTF-16 or UTF-32. */
static void add_wide_calendar(struct kap_buf *out, unsigned width, bool is_big_endian, bool has_mark)
{
    static const char latin1[] = HEAD EVENT("SUMMARY:j\xf6rg\nDTSTART:20270104") TAIL;
    for (int at = has_mark ? -1 : 0; at < (int)sizeof latin1 - 1; at++) {
        const uint32_t unit = at < 0 ? 0xfeff : (unsigned char)latin1[at];
        for (unsigned i = 0; i < width; i++)
            kap_buf_addc(out, (char)(unit >> 8 * (is_big_endian ? width - 1 - i : i)));
    }
}

TEST(utf16_and_utf32_need_a_mark_except_in_a_stored_copy)
{
    const struct kap_str schedule = KAP_STR("ops"), address = KAP_STR("/ops.ics");
    char data_dir[TEMP_PATH_BYTES];
    TEMP_PATH(data_dir, "kap-calendar-XXXXXX");
    assert_non_null(mkdtemp(data_dir));
    for (unsigned way = 0; way < 8; way++) {
        KAP_AUTO_BUF struct kap_buf text = { 0 }, copy = { 0 };
        struct kap_calendar *c = NULL;
        struct kap_error err;
        const bool has_mark = way & 4;
        add_wide_calendar(&text, way & 1 ? 4 : 2, way & 2, has_mark);
        assert_int_equal(kap_calendar_read(kap_buf_str(&text), NULL, 0, KAP_HOUR, &c, &err),
                         has_mark ? KAP_OK : KAP_EINVAL);
        if (has_mark)
            kap_calendar_free(c);
        OK(kap_calendar_copy_write(data_dir, schedule, address, kap_buf_str(&text), &err), &err);
        assert_true(kap_calendar_copy_read(data_dir, schedule, address, &copy));
        OK(kap_calendar_read(kap_buf_str(&copy), NULL, at("2027-01-01T00:00:00Z"), at("2027-02-01T00:00:00Z"), &c,
                             &err),
           &err);
        assert_int_equal(c->n, 1);
        STR_EQ(c->labels[c->v[0].label].title, "jörg");
        kap_calendar_free(c);
    }
    kap_calendar_copy_remove(data_dir, schedule);
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/calendars", data_dir);
    assert_true(rmdir(folder) == 0 && rmdir(data_dir) == 0);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
