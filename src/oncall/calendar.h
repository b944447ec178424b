/* The entries of a calendar in iCalendar format (RFC 5545) within a range of time, with each repetition listed. What is
 * not understood is a problem of the calendar. roster.h finds the people whom the entries name.
 * Ownership: owns its contents. Threads: any may read a text; a calendar is read-only afterwards. */
#ifndef KAP_ONCALL_CALENDAR_H
#define KAP_ONCALL_CALENDAR_H

#include "oncall/schedule.h"

enum { KAP_CALENDAR_BYTES = 16 << 20, KAP_CALENDAR_ENTRIES = 100000, KAP_CALENDAR_PROBLEMS = 20 };

/* What an entry says about who is on call. Its repetitions share it. */
struct kap_calendar_label {
    struct kap_str title; /* without "[L2]" */
    struct kap_attendee {
        struct kap_str address, name;
    } * attendees; /* those who have not declined */
    size_t nattendees;
    int priority;          /* n for "[Ln]", and 100 more for PRIORITY:1, as in Grafana OnCall */
    bool is_out_of_office; /* Outlook shows its time as "Away". */
};

struct kap_calendar_entry {
    int64_t from_ns, to_ns;
    size_t label; /* its index */
};

struct kap_calendar {
    struct kap_arena *arena;
    int64_t from_ns, to_ns;
    struct kap_calendar_entry *v; /* in the order of their beginnings */
    size_t n, cap;
    struct kap_calendar_label *labels;
    size_t nlabels;
    struct kap_str problems[KAP_CALENDAR_PROBLEMS];
    size_t nproblems;
    size_t left_out; /* events, because of a limit */
};

/* Whole days, and times without a zone, are those of `tz`. Entries that ended before `from_ns` cause no problem. */
enum kap_status kap_calendar_read(struct kap_str text, const struct kap_tz *tz, int64_t from_ns, int64_t to_ns,
                                  struct kap_calendar **ret, struct kap_error *err);
void kap_calendar_free(struct kap_calendar *c); /* NULL is fine */

#endif
