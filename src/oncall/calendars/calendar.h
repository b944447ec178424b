/* Parses a calendar in iCalendar format (RFC 5545) into a list of entries within a range of time. An on-call schedule
 * can use such a calendar to say who is on call. Each repetition of a recurring event becomes an entry of its own.
 * roster.h then finds the people whom the entries name.
 *
 * An event that is not understood does not make parsing fail. It is described in the calendar's `problems`, which users
 * see.
 *
 * Any thread may parse a calendar. The result owns its contents and is read-only. */
#ifndef KAP_ONCALL_CALENDAR_H
#define KAP_ONCALL_CALENDAR_H

#include "oncall/schedule.h"

/* Limits of one calendar: the size of its text, the number of its entries, and the number of problems that are kept. */
enum { KAP_CALENDAR_BYTES = 16 << 20, KAP_CALENDAR_ENTRIES = 100000, KAP_CALENDAR_PROBLEMS = 20 };

/* The parts of an event that say who is on call. All entries that come from one event share its label. */
struct kap_calendar_label {
    /* The event's SUMMARY, without a priority prefix such as "[L2]". */
    struct kap_str title;
    /* The attendees, without rooms and those who have declined or do not participate. Each has a mail address and a
     * display name. */
    struct kap_attendee {
        struct kap_str address, name;
        /* The attendee has the role OPT-PARTICIPANT; the attendee is the event's ORGANIZER. */
        bool is_optional, is_organizer;
    } * attendees;
    size_t nattendees;
    /* Among overlapping entries the highest priority wins. It is n for the title prefix "[Ln]", plus 100 for
     * PRIORITY:1, as in Grafana OnCall. */
    int priority;
    /* Outlook shows the event's time as "Away", or Confluence has it as leave or travel. */
    bool is_out_of_office;
    /* The event's category or a priority prefix says that it is a duty. */
    bool is_duty;
};

/* One repetition of an event. */
struct kap_calendar_entry {
    int64_t from_ns, to_ns;
    size_t label; /* Index into kap_calendar.labels. */
};

struct kap_calendar {
    struct kap_arena *arena;
    /* The range of time that was requested. Only entries that overlap it are listed. */
    int64_t from_ns, to_ns;
    /* The entries, sorted by start time. */
    struct kap_calendar_entry *v;
    size_t n, cap;
    struct kap_calendar_label *labels;
    size_t nlabels;
    /* Messages about events that were not fully understood. */
    struct kap_str problems[KAP_CALENDAR_PROBLEMS];
    size_t nproblems;
    /* Number of further such events, for whose messages there was no space. */
    size_t nomitted_problems;
    /* Number of events that were omitted because they exceeded a limit. */
    size_t left_out;
};

/* Parses `text`, and lists the entries that overlap the range. The caller frees the result. `tz` is the zone of all-day
 * events, and of times without a zone unless the calendar names its own. Events that ended before `from_ns` usually add
 * no problems. Fails if the text is not a complete calendar, is too large, or has rules that take too much work to
 * expand. */
enum kap_status kap_calendar_read(struct kap_str text, const struct kap_tz *tz, int64_t from_ns, int64_t to_ns,
                                  struct kap_calendar **ret, struct kap_error *err);
void kap_calendar_free(struct kap_calendar *c); /* Accepts NULL. */

#endif
