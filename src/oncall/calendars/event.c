/* Reads one VEVENT of an on-call calendar in iCalendar format (RFC 5545). event.h declares the functions.
 *
 * A "moment" is a date or time with its zone. A local time counts seconds since 1970 on the clocks of a zone, and an
 * instant counts them in UTC. A "label" is the event's title, attendees and priority. A "problem" is a message for the
 * user about an event that was not fully understood. A "change" is an event with a RECURRENCE-ID, which replaces one
 * repetition of the main event with the same UID. */
#include "oncall/calendars/event.h"

#include "base/memory/mem.h"
#include "base/text/text.h"
#include "oncall/calendars/absence.h"

/* Limits for a value quoted in a message, for a title, and for the attendees of one event. */
enum { MAX_QUOTED_BYTES = 60, TITLE_BYTES = 1000, MAX_ATTENDEES = 100 };

/* --- Problems --- */

void event_set_problem(struct calendar_reader *r, struct event *e, const char *format, ...)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    va_list arguments;
    if (e->problem.n)
        return;
    va_start(arguments, format);
    kap_buf_vaddf(&text, format, arguments);
    va_end(arguments);
    e->problem = kap_arena_str(r->arena, kap_buf_str(&text));
}

/* Returns a property's value unescaped and shortened, for use in a message. */
static struct kap_str shorten_for_message(struct calendar_reader *r, struct kap_str value)
{
    return kap_utf8_cut(kap_ical_text(kap_strn(value.p, KAP_MIN(value.n, (size_t)2 * MAX_QUOTED_BYTES)), r->arena),
                        MAX_QUOTED_BYTES);
}

void event_report_problem(struct calendar_reader *r, const struct event *e)
{
    enum { DATE = 8 };
    struct kap_calendar *c = r->calendar;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_ical_time start;
    if (e->problem.n == 0)
        return;
    if (c->nproblems == KAP_CALENDAR_PROBLEMS) {
        c->nomitted_problems++;
        return;
    }
    const struct kap_str title = shorten_for_message(r, kap_ical_value(e->source, "SUMMARY"));
    const struct kap_str day = kap_utf8_cut(kap_ical_value(e->source, "DTSTART"), DATE);
    kap_buf_addf(&text, "calendar entry \"%.*s\"", KAP_STR_ARG(title));
    if (kap_ical_time(day, &start))
        kap_buf_addf(&text, " of %.4s-%.2s-%.2s", day.p, day.p + 4, day.p + 6);
    kap_buf_adds(&text, ": ");
    kap_text_add_valid(&text, e->problem);
    c->problems[c->nproblems++] = kap_arena_str(c->arena, kap_buf_str(&text));
}

/* --- Times --- */

bool event_parse_moment(struct calendar_reader *r, struct event *e, const struct kap_ical_property *p,
                        struct kap_str value, struct moment *ret)
{
    const struct kap_tz *of_schedule = kap_zones_of_schedule(r->zones);
    struct kap_ical_time t;
    if (!kap_ical_time(value, &t)) {
        const struct kap_str shown = shorten_for_message(r, value);
        event_set_problem(r, e, "%.*s \"%.*s\" is not a time", KAP_STR_ARG(p->name), KAP_STR_ARG(shown));
        return false;
    }
    *ret = (struct moment){ t.local_s, t.is_date ? of_schedule : NULL, .is_date = t.is_date };
    if (t.is_date || t.is_utc)
        return true;
    const struct kap_str name = kap_ical_parameter(p, "TZID");
    /* The parameters are scanned again for each value of a list, so long ones count against `steps_left`, the limit on
     * the work for one calendar. */
    r->steps_left -= (int64_t)p->parameters.n / 16;
    ret->is_floating = name.n == 0;
    ret->zone = name.n ? kap_zones_find(r->zones, name) : r->floating;
    if (ret->zone)
        return true;
    const struct kap_str shown = shorten_for_message(r, name);
    event_set_problem(r, e, "the time zone \"%.*s\" is unknown, so that of the schedule is used", KAP_STR_ARG(shown));
    ret->zone = of_schedule;
    return true;
}

/* Returns the duration from `start` to `end`. It is measured in local time, because calendar programs end each
 * repetition at the same time of day, even across a change to or from daylight saving time. So a weekly shift from
 * Monday 09:00 to Monday 09:00 leaves no gap. */
struct length event_compute_length(struct moment start, struct moment end)
{
    const int64_t end_s = end.zone == start.zone ? end.local_s : kap_tz_to_local(start.zone, moment_instant_s(end));
    struct length length = { .local_s = end_s - start.local_s };
    /* This is 0 unless the end lies in an hour that occurs twice. */
    length.exact_s = moment_instant_s(end) - event_end_s(start, length);
    return length;
}

int64_t event_end_s(struct moment start, struct length length)
{
    return kap_tz_to_utc(start.zone, start.local_s + length.local_s, KAP_TZ_RFC5545) + length.exact_s;
}

/* Sets the event's duration from DTEND or DURATION. An all-day event without a duration lasts one day. Returns false if
 * the value cannot be parsed. */
static bool read_length(struct calendar_reader *r, struct event *e)
{
    const struct kap_ical_property *end = kap_ical_find(e->source->properties, "DTEND");
    const struct kap_ical_property *duration = kap_ical_find(e->source->properties, "DURATION");
    struct kap_ical_duration d = { 0 };
    struct moment m;
    if (end && !event_parse_moment(r, e, end, end->value, &m))
        return false;
    if (!end && duration && !kap_ical_duration(duration->value, &d)) {
        const struct kap_str shown = shorten_for_message(r, duration->value);
        event_set_problem(r, e, "DURATION \"%.*s\" is not a duration", KAP_STR_ARG(shown));
        return false;
    }
    e->length = end ? event_compute_length(e->start, m) : (struct length){ d.days * KAP_DAY_S, d.exact_s };
    /* An all-day event with the duration PT24H ends at midnight even on a day of 23 or 25 hours. */
    if (e->start.is_date)
        e->length = (struct length){ .local_s = e->length.local_s + e->length.exact_s };
    const int64_t lasts_s = e->length.local_s + e->length.exact_s;
    if (lasts_s == 0 && e->start.is_date)
        e->length.local_s = KAP_DAY_S;
    else if (lasts_s <= 0)
        event_set_problem(r, e, "it does not end after it begins");
    return true;
}

/* Returns when the event was last modified, in seconds, or 0 if that is unknown. */
static int64_t read_stamp(const struct kap_ical_component *source)
{
    struct kap_ical_time t;
    const bool has_stamp = kap_ical_time(kap_ical_value(source, "LAST-MODIFIED"), &t) ||
                           kap_ical_time(kap_ical_value(source, "DTSTAMP"), &t);
    return has_stamp ? t.local_s : 0;
}

void event_read(struct calendar_reader *r, const struct kap_ical_component *source, struct event *ret)
{
    const struct kap_ical_property *start = kap_ical_find(source->properties, "DTSTART");
    const struct kap_ical_property *changed = kap_ical_find(source->properties, "RECURRENCE-ID");
    *ret = (struct event){ .source = source,
                           .uid = kap_ical_value(source, "UID"),
                           .stamp_s = read_stamp(source),
                           .is_cancelled = kap_str_is_nocase(kap_ical_value(source, "STATUS"), "CANCELLED") };
    ret->has_rule = kap_ical_find(source->properties, "RRULE");
    ret->has_names = kap_ical_find(source->properties, "SUMMARY") || kap_ical_find(source->properties, "ATTENDEE");
    (void)kap_str_to_i64(kap_ical_value(source, "SEQUENCE"), &ret->sequence);
    if (changed && !event_parse_moment(r, ret, changed, changed->value, &ret->recurrence_id)) {
        /* Without its UID the unreadable change cannot be mistaken for the main event of its series. */
        ret->uid = KAP_STR("");
        return;
    }
    if (changed) {
        const struct kap_str range = kap_ical_parameter(changed, "RANGE");
        ret->is_change = true;
        ret->changes_future = kap_str_is_nocase(range, "THISANDFUTURE");
        if (range.n && !ret->changes_future)
            event_set_problem(r, ret, "its RANGE is not understood, so it changes one repetition");
    }
    if (ret->is_cancelled)
        return;
    if (!start)
        event_set_problem(r, ret, "it has no DTSTART");
    ret->has_times = start && event_parse_moment(r, ret, start, start->value, &ret->start) && read_length(r, ret);
}

/* --- Title and attendees --- */

/* Sets the label's title, and its priority if the title has a prefix as in "[L2] ann". */
static void read_title(struct kap_str s, struct kap_calendar_label *ret)
{
    const char *end = s.n > 3 && s.p[0] == '[' && (s.p[1] | 0x20) == 'l' ? memchr(s.p, ']', s.n) : NULL;
    int64_t level;
    if (end && kap_str_to_i64(kap_strn(s.p + 2, (size_t)(end - s.p) - 2), &level) && level >= 0 && level < 100) {
        ret->priority = (int)level;
        ret->is_duty = true;
        s = kap_str_trim(kap_strn(end + 1, s.n - (size_t)(end + 1 - s.p)));
    }
    ret->title = kap_utf8_cut(s, TITLE_BYTES);
}

/* Returns the address of an ATTENDEE or ORGANIZER. The prefix "mailto:" is optional, because PagerDuty omits it. */
static struct kap_str read_address(struct kap_str value, struct kap_arena *arena)
{
    const size_t n = strlen("mailto:"), scheme = kap_str_is_nocase(kap_utf8_cut(value, n), "mailto:") ? n : 0;
    return value.n ? kap_ical_text(kap_strn(value.p + scheme, value.n - scheme), arena) : KAP_STR("");
}

/* Adds an ATTENDEE to the label, unless it is a room, has declined or does not participate. `organizer` is an address
 * that ends with a null character. */
static void add_attendee(const struct kap_ical_property *p, struct kap_str organizer, struct kap_arena *arena,
                         struct kap_calendar_label *ret)
{
    const struct kap_str role = kap_ical_parameter(p, "ROLE"), type = kap_ical_parameter(p, "CUTYPE");
    if (kap_str_is_nocase(kap_ical_parameter(p, "PARTSTAT"), "DECLINED") ||
        kap_str_is_nocase(role, "NON-PARTICIPANT") || kap_str_is_nocase(type, "ROOM") ||
        kap_str_is_nocase(type, "RESOURCE"))
        return;
    const struct kap_str address = read_address(p->value, arena);
    ret->attendees = KAP_ARENA_GROW(arena, ret->attendees, ret->nattendees);
    ret->attendees[ret->nattendees++] = (struct kap_attendee){
        address,
        kap_ical_text(kap_ical_parameter(p, "CN"), arena),
        .is_optional = kap_str_is_nocase(role, "OPT-PARTICIPANT"),
        .is_organizer = organizer.n && kap_str_is_nocase(address, organizer.p),
    };
}

/* Records in the label what the calendar program and the categories say about the kind of the event. */
static void read_kind(const struct kap_ical_component *source, struct kap_calendar_label *ret)
{
    const struct kap_str type = kap_ical_value(source, "X-CONFLUENCE-SUBCALENDAR-TYPE");
    const struct kap_str categories = kap_utf8_cut(kap_ical_value(source, "CATEGORIES"), TITLE_BYTES);
    ret->is_out_of_office = kap_str_is_nocase(kap_ical_value(source, "X-MICROSOFT-CDO-BUSYSTATUS"), "OOF") ||
                            kap_str_is_nocase(type, "leaves") || kap_str_is_nocase(type, "travel");
    if (kap_classify_remark(categories) & KAP_REMARK_DUTY)
        ret->is_duty = true;
}

size_t event_get_label(struct calendar_reader *r, struct event *e)
{
    enum { OVERRIDE_PRIORITY = 100 };
    struct kap_calendar *c = r->calendar;
    struct kap_calendar_label label = { 0 };
    if (e->label)
        return e->label - 1;
    read_title(kap_ical_text(kap_ical_value(e->source, "SUMMARY"), c->arena), &label);
    if (kap_str_is(kap_ical_value(e->source, "PRIORITY"), "1"))
        label.priority += OVERRIDE_PRIORITY;
    read_kind(e->source, &label);
    const struct kap_str organizer = kap_arena_str(r->arena,
                                                   read_address(kap_ical_value(e->source, "ORGANIZER"), r->arena));
    for (const struct kap_ical_property *p = e->source->properties; (p = kap_ical_find(p, "ATTENDEE")); p = p->next) {
        if (label.nattendees == MAX_ATTENDEES)
            event_set_problem(r, e, "only its first %d attendees are read", MAX_ATTENDEES);
        else
            add_attendee(p, organizer, c->arena, &label);
    }
    c->labels = KAP_ARENA_GROW(c->arena, c->labels, c->nlabels);
    c->labels[c->nlabels] = label;
    e->label = ++c->nlabels;
    return e->label - 1;
}
