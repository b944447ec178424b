/* Writes an on-call schedule as an iCalendar feed (feed.h). Each shift, a range of time with the same people on call,
 * becomes one or more entries (VEVENT). Subscribing programs recognize an entry by its UID, which contains the entry's
 * start. So that start must not depend on when the feed is requested. */
#include "oncall/calendars/feed.h"

#include "oncall/calendars/ical.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/memory/mem.h"

/* Returns the start, in UTC, of the month that is `later` months after the month of `time_ns`. */
static int64_t month_start_ns(int64_t time_ns, int later)
{
    const struct kap_civil c = kap_civil(time_ns);
    const int month = (int)c.year * 12 + c.month - 1 + later;
    return kap_date_to_day((struct kap_date){ month / 12, month % 12 + 1, 1 }) * KAP_DAY_S * KAP_S;
}

/* Appends a line, folded as RFC 5545 requires: after at most 75 bytes it continues on a new line that begins with a
 * space. */
static void add_line(struct kap_buf *out, struct kap_str line)
{
    enum { BYTES = 75 };
    for (size_t indent = 0; line.n; indent = 1) {
        const struct kap_str part = kap_utf8_cut(line, BYTES - indent);
        kap_buf_addf(out, "%s%.*s\r\n", indent ? " " : "", KAP_STR_ARG(part));
        line = kap_strn(line.p + part.n, line.n - part.n);
    }
}

static void add_time(struct kap_buf *out, const char *name, int64_t time_ns)
{
    kap_buf_addf(out, "%s:", name);
    kap_time_format(out, time_ns, KAP_STR("20060102T150405Z"));
    kap_buf_adds(out, "\r\n");
}

/* Appends a VEVENT for the part of the shift between the two times. IDs contain no character that needs escaping, but
 * the comma between them does. */
static void add_entry(const struct kap_calendar_feed *f, const struct kap_shift *s, int64_t from_ns, int64_t to_ns)
{
    KAP_AUTO_BUF struct kap_buf uid = { 0 }, summary = { 0 };
    if (from_ns / KAP_S == to_ns / KAP_S)
        return;
    kap_buf_addf(&uid, "UID:%lld-%.*s@kapacitor", (long long)(from_ns / KAP_S), KAP_STR_ARG(f->schedule));
    for (size_t i = 0; i < s->n; i++)
        kap_buf_addf(&summary, "%s%.*s", i ? "\\, " : "SUMMARY:", KAP_STR_ARG(s->people[i]));
    kap_buf_adds(f->out, "BEGIN:VEVENT\r\n");
    add_line(f->out, kap_buf_str(&uid));
    add_time(f->out, "DTSTAMP", f->now_ns);
    add_time(f->out, "DTSTART", from_ns);
    add_time(f->out, "DTEND", to_ns);
    add_line(f->out, kap_buf_str(&summary));
    kap_buf_adds(f->out, "END:VEVENT\r\n");
}

/* A shift may have no real start, as in a rotation of one person, yet its entries need stable starts. So a shift is
 * split at the end of each month that it covers entirely, and each part depends on at most the month before it. The
 * first month of the feed's range is not written, and exists only for this purpose: a part that is cut by the start of
 * the range ends with that month at the latest. */
void kap_feed_add(void *feed, const struct kap_shift *s)
{
    const struct kap_calendar_feed *f = feed;
    for (int64_t from_ns = s->from_ns; s->n && from_ns < s->to_ns;) {
        const int64_t to_ns = KAP_MIN(month_start_ns(from_ns - 1, 2), s->to_ns);
        if (to_ns > month_start_ns(f->now_ns, -1))
            add_entry(f, s, from_ns, to_ns);
        from_ns = to_ns;
    }
}

struct kap_calendar_feed kap_feed_begin(struct kap_buf *out, struct kap_str schedule, int64_t now_ns)
{
    KAP_AUTO_FREE char *name = kap_asprintf("X-WR-CALNAME:%.*s", KAP_STR_ARG(schedule));
    kap_buf_adds(out, "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:-//Kapacitor//On call//EN\r\n");
    add_line(out, kap_str(name));
    return (struct kap_calendar_feed){ out, schedule, now_ns, month_start_ns(now_ns, -2), month_start_ns(now_ns, 4) };
}

void kap_feed_end(const struct kap_calendar_feed *f)
{
    kap_buf_adds(f->out, "END:VCALENDAR\r\n");
}
