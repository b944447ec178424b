/* What the files that read a calendar share: calendar.c groups its events, event.c reads one, and series.c lists the
 * repetitions of a group. */
#ifndef KAP_ONCALL_EVENT_H
#define KAP_ONCALL_EVENT_H

#include "oncall/calendar.h"
#include "oncall/zones.h"

struct calendar_reader {
    struct kap_calendar *calendar;
    struct kap_arena *arena; /* until the calendar is read */
    struct kap_zones *zones;
    const struct kap_tz *floating; /* of times that name no zone */
    int64_t from_s, to_s;
    int64_t steps_left; /* that are left: see recurrence.h */
};

struct moment {
    int64_t local_s;
    const struct kap_tz *zone;
    bool is_date, is_floating;
};

/* The end of a repetition: the clocks advance by local_s, and then exact_s pass. */
struct length {
    int64_t local_s, exact_s;
};

struct event { /* one VEVENT */
    const struct kap_ical_component *source;
    struct kap_str uid;
    size_t position;           /* in the file */
    int64_t sequence, stamp_s; /* its version */
    bool is_cancelled, has_rule;
    bool has_names; /* a title or an attendee */
    bool has_times; /* false: it is left out */
    struct moment start;
    struct length length;
    bool is_change;      /* of a repetition of the event with the same UID */
    bool changes_future; /* RANGE=THISANDFUTURE */
    struct moment recurrence_id;
    size_t label; /* its index plus one; 0: it has none yet */
    struct kap_str problem;
};

static inline int64_t moment_instant_s(struct moment m)
{
    return kap_tz_to_utc(m.zone, m.local_s, KAP_TZ_RFC5545);
}

/* event.c */
void event_read(struct calendar_reader *r, const struct kap_ical_component *source, struct event *ret);
/* One value of a property. If it is invalid, that is noted as a problem. */
bool event_parse_moment(struct calendar_reader *r, struct event *e, const struct kap_ical_property *p,
                        struct kap_str value, struct moment *ret);
struct length event_compute_length(struct moment start, struct moment end);
int64_t event_end_s(struct moment start, struct length length);
size_t event_get_label(struct calendar_reader *r, struct event *e);
/* The first problem of an event is kept. */
void event_set_problem(struct calendar_reader *r, struct event *e, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Adds that problem to the calendar. */
void event_report_problem(struct calendar_reader *r, const struct event *e);

/* series.c: adds the entries of events that have the same UID. */
void series_add(struct calendar_reader *r, struct event *events, size_t n);

#endif
