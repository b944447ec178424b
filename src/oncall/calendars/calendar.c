/* Turns iCalendar text into a sorted list of entries, one for each repetition of an event (calendar.h). It parses the
 * syntax with ical.c, reads each VEVENT with event.c, groups the events by UID, and has series.c list the repetitions
 * of each group. */
#include "oncall/calendars/calendar.h"

#include "oncall/calendars/event.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"

/* The work budget for one calendar, in steps. A step is about one day or time that a recurrence rule examines. The
 * limit exists because the other calendars, and a shutdown of the server, wait while one is parsed. */
enum { MAX_STEPS = 20000000 };

/* Orders events by UID, and then by their position in the file. */
static int compare_by_uid(const void *left, const void *right)
{
    const struct event *a = left, *b = right;
    const int order = kap_str_cmp(a->uid, b->uid);
    return order ? order : (a->position > b->position) - (a->position < b->position);
}

/* Returns the zone for times that name none. That is the zone of the whole calendar, which Google Calendar writes in
 * X-WR-TIMEZONE, or else the schedule's zone. */
static const struct kap_tz *find_floating_zone(struct calendar_reader *r, const struct kap_ical_component *calendar)
{
    const struct kap_str name = kap_ical_value(calendar, "X-WR-TIMEZONE");
    const struct kap_tz *zone = name.n ? kap_zones_find(r->zones, name) : NULL;
    return zone ? zone : kap_zones_of_schedule(r->zones);
}

/* Adds the entries of one VCALENDAR. Events with the same UID form a series; an event without a UID stands alone. */
static void read_events(struct calendar_reader *r, const struct kap_ical_component *calendar)
{
    size_t n = 0;
    for (const struct kap_ical_component *c = calendar->children; c; c = c->next)
        n += kap_str_is_nocase(c->name, "VEVENT");
    if (n == 0)
        return;
    KAP_AUTO_FREE struct event *events = KAP_ARRAY(struct event, n);
    r->floating = find_floating_zone(r, calendar);
    n = 0;
    for (const struct kap_ical_component *c = calendar->children; c; c = c->next) {
        if (!kap_str_is_nocase(c->name, "VEVENT"))
            continue;
        event_read(r, c, &events[n]);
        events[n].position = n;
        n++;
    }
    qsort(events, n, sizeof *events, compare_by_uid);
    for (size_t first = 0, end = 1; first < n && r->steps_left >= 0; first = end++) {
        while (end < n && events[first].uid.n && kap_str_eq(events[end].uid, events[first].uid))
            end++;
        series_add(r, events + first, end - first);
    }
}

static int compare_by_start(const void *left, const void *right)
{
    const struct kap_calendar_entry *a = left, *b = right;
    if (a->from_ns != b->from_ns)
        return a->from_ns < b->from_ns ? -1 : 1;
    return (a->label > b->label) - (a->label < b->label);
}

enum kap_status kap_calendar_read(struct kap_str text, const struct kap_tz *tz, int64_t from_ns, int64_t to_ns,
                                  struct kap_calendar **ret, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    const struct kap_ical_component *calendars;
    if (text.n > KAP_CALENDAR_BYTES)
        return kap_fail(err, KAP_ELIMIT, "the calendar has more than %d MiB", KAP_CALENDAR_BYTES >> 20);
    KAP_TRY(kap_ical_parse(text, arena, &calendars, err));
    struct kap_calendar *c = KAP_NEW(struct kap_calendar);
    *c = (struct kap_calendar){ .arena = kap_arena_new_small(), .from_ns = from_ns, .to_ns = to_ns };
    struct calendar_reader r = { c, arena, .from_s = kap_floor_div(from_ns, KAP_S), .to_s = to_ns / KAP_S + 1,
                                 .steps_left = MAX_STEPS };
    r.zones = kap_zones_new(calendars, tz, r.to_s + 366 * (int64_t)KAP_DAY_S, &r.steps_left);
    for (; calendars; calendars = calendars->next)
        read_events(&r, calendars);
    kap_zones_free(r.zones);
    if (r.steps_left < 0) {
        kap_calendar_free(c);
        return kap_fail(err, KAP_ELIMIT, "the rules of the calendar take more than %d steps", MAX_STEPS);
    }
    if (c->v)
        qsort(c->v, c->n, sizeof *c->v, compare_by_start);
    *ret = c;
    return KAP_OK;
}

void kap_calendar_free(struct kap_calendar *c)
{
    if (!c)
        return;
    kap_free(c->v);
    kap_arena_free(c->arena);
    kap_free(c);
}
