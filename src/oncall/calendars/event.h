/* The structures and functions shared by the files that parse an on-call calendar in iCalendar format (RFC 5545).
 * calendar.c groups the events, event.c reads one event, and series.c lists the repetitions of a group.
 *
 * Terms:
 * - Event: a VEVENT of the calendar. It is unrelated to alert events.
 * - Entry: one repetition of an event in the result, with its start and end.
 * - Label: the title, attendees and priority of an event, which its entries share.
 * - Series: the events with one UID. Its main event says when it repeats. A change is an event with a RECURRENCE-ID,
 *   which replaces one repetition.
 * - Local time: seconds since 1970-01-01 00:00 on the clocks of a zone. An instant is the same count in UTC.
 * - Problem: a message for the user about an event that was not fully understood. */
#ifndef KAP_ONCALL_EVENT_H
#define KAP_ONCALL_EVENT_H

#include "oncall/calendars/calendar.h"
#include "oncall/calendars/zones.h"

/* The state while one calendar is parsed. */
struct calendar_reader {
    /* The result. */
    struct kap_calendar *calendar;
    /* Temporary memory, which is freed when parsing ends. */
    struct kap_arena *arena;
    struct kap_zones *zones;
    /* The zone of times that name none. */
    const struct kap_tz *floating;
    /* The range for which entries are listed, as instants. */
    int64_t from_s, to_s;
    /* The remaining work budget, in which a step is about one day or time examined. Parsing fails if it becomes
     * negative. */
    int64_t steps_left;
};

/* A date or time as the calendar gives it. */
struct moment {
    int64_t local_s;
    /* The zone of `local_s`, or NULL for UTC. A date has the zone of the on-call schedule. */
    const struct kap_tz *zone;
    /* `is_date` is set for a day without a time, and `is_floating` for a time that names no zone. */
    bool is_date, is_floating;
};

/* The duration of an event. To find the end, add `local_s` to the local start time, convert that to an instant, and add
 * `exact_s`. The two parts behave differently across a change to or from daylight saving time. */
struct length {
    int64_t local_s, exact_s;
};

/* One VEVENT. */
struct event {
    const struct kap_ical_component *source;
    struct kap_str uid;
    /* Index among the events of its VCALENDAR. */
    size_t position;
    /* The version of the event: its SEQUENCE, and its LAST-MODIFIED or else DTSTAMP. */
    int64_t sequence, stamp_s;
    /* The event has STATUS:CANCELLED; the event has an RRULE. */
    bool is_cancelled, has_rule;
    /* The event has a title or an attendee. */
    bool has_names;
    /* `start` and `length` are valid. Otherwise the event is cancelled or unreadable, and yields no entry. */
    bool has_times;
    struct moment start;
    struct length length;
    /* The event replaces a repetition of the main event with the same UID. */
    bool is_change;
    /* The change also applies to all later repetitions (RANGE=THISANDFUTURE). */
    bool changes_future;
    /* The RECURRENCE-ID of a change: the original start of the repetition that it replaces. */
    struct moment recurrence_id;
    /* Index into kap_calendar.labels plus one, or 0 if the event has no label yet. */
    size_t label;
    /* The first problem found, or empty. */
    struct kap_str problem;
};

static inline int64_t moment_instant_s(struct moment m)
{
    return kap_tz_to_utc(m.zone, m.local_s, KAP_TZ_RFC5545);
}

/* Reads a VEVENT into `ret`. Errors are recorded in its `problem`. */
void event_read(struct calendar_reader *r, const struct kap_ical_component *source, struct event *ret);
/* Parses `value`, which is one date or time of the property `p`. If it is invalid, records a problem of `e` and returns
 * false. An unknown time zone also records a problem, but then the schedule's zone is used and the result is true. */
bool event_parse_moment(struct calendar_reader *r, struct event *e, const struct kap_ical_property *p,
                        struct kap_str value, struct moment *ret);
/* Returns the duration from `start` to `end`. */
struct length event_compute_length(struct moment start, struct moment end);
/* Returns the instant at which a repetition with this start and duration ends. */
int64_t event_end_s(struct moment start, struct length length);
/* Returns the index of the event's label (title, attendees and priority), which the first call adds to the calendar. */
size_t event_get_label(struct calendar_reader *r, struct event *e);
/* Records a problem of the event, unless it already has one. */
void event_set_problem(struct calendar_reader *r, struct event *e, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Adds the event's problem, if it has one, to the calendar's list, together with the event's title and date. Only
 * counts it if that list is full. */
void event_report_problem(struct calendar_reader *r, const struct event *e);

/* Adds to the calendar the entries of `n` events that have the same UID, and reorders `events` (series.c). */
void series_add(struct calendar_reader *r, struct event *events, size_t n);

#endif
