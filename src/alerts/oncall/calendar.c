#include "alerts/oncall/calendar.h"

#include "base/arena.h"

#include "base/duration.h"
#include "base/map.h"
#include "base/mem.h"

#include <libical/ical.h>

enum { DAY_S = 86400 };

struct reading {
    struct kap_calendar *calendar;
    const struct kap_tz *tz;
    int64_t from_s, to_s;
    struct kap_map *changed; /* "UID TIME" of repetitions that another entry replaces */
    /* of the entry that is being read */
    const char *uid;
    struct kap_str title;
    int priority;
    bool is_local; /* its times have no zone */
    bool repeats;
    int64_t days_s; /* of whole days: how long it lasts; 0: it has times */
};

/* "[L2] ann" */
static void read_title(struct reading *r, const char *title)
{
    struct kap_str s = kap_str_trim(kap_str(title ? title : ""));
    r->priority = 0;
    if (s.n > 3 && s.p[0] == '[' && (s.p[1] == 'L' || s.p[1] == 'l')) {
        const char *end = memchr(s.p, ']', s.n);
        int64_t level;
        if (end && kap_str_to_i64(kap_strn(s.p + 2, (size_t)(end - s.p) - 2), &level) && level >= 0 && level < 100) {
            r->priority = (int)level;
            s = kap_str_trim(kap_strn(end + 1, s.n - (size_t)(end + 1 - s.p)));
        }
    }
    r->title = s;
}

static void add(struct reading *r, int64_t from_s, int64_t to_s)
{
    struct kap_calendar *c = r->calendar;
    const int64_t from_ns = r->is_local ? kap_local_instant(r->tz, from_s) : from_s * KAP_S;
    const int64_t to_ns = r->is_local ? kap_local_instant(r->tz, to_s) : to_s * KAP_S;
    for (struct kap_str rest = r->title; rest.n && c->n < KAP_CALENDAR_ENTRIES;) {
        const char *comma = memchr(rest.p, ',', rest.n);
        const struct kap_str name = kap_str_trim(kap_strn(rest.p, comma ? (size_t)(comma - rest.p) : rest.n));
        rest = comma ? kap_strn(comma + 1, rest.n - (size_t)(comma + 1 - rest.p)) : KAP_STR("");
        if (name.n == 0 || to_ns <= from_ns)
            continue;
        KAP_GROW(c->v, c->cap, c->n + 1);
        c->v[c->n++] = (struct kap_duty){ kap_arena_str(c->arena, name), from_ns, to_ns, r->priority };
    }
}

static char *repetition(const char *uid, int64_t time_s)
{
    return kap_asprintf("%s %lld", uid ? uid : "", (long long)time_s);
}

static void on_repetition(icalcomponent *entry, struct icaltime_span *span, void *ctx)
{
    struct reading *r = ctx;
    KAP_AUTO_FREE char *key = repetition(r->uid, span->start);
    if (!r->repeats || !kap_map_get(r->changed, kap_str(key)))
        add(r, span->start, r->days_s ? span->start + r->days_s : span->end);
}

static void read_entry(struct reading *r, icalcomponent *entry)
{
    const icaltimetype begins = icalcomponent_get_dtstart(entry);
    const icalproperty *status = icalcomponent_get_first_property(entry, ICAL_STATUS_PROPERTY);
    if (icaltime_is_null_time(begins) || (status && icalproperty_get_status(status) == ICAL_STATUS_CANCELLED))
        return;
    r->uid = icalcomponent_get_uid(entry);
    r->is_local = !icaltime_is_utc(begins) && !icaltime_get_timezone(begins);
    r->repeats = !icalcomponent_get_first_property(entry, ICAL_RECURRENCEID_PROPERTY);
    const icaltimetype ends = icalcomponent_get_dtend(entry); /* the day after the last one */
    const int64_t lasts_s = icaltime_is_null_time(ends) ? 0 : icaltime_as_timet(ends) - icaltime_as_timet(begins);
    r->days_s = begins.is_date ? KAP_MAX(lasts_s, (int64_t)DAY_S) : 0;
    read_title(r, icalcomponent_get_summary(entry));
    const icaltimezone *utc = icaltimezone_get_utc_timezone();
    icalcomponent_foreach_recurrence(entry, icaltime_from_timet_with_zone(r->from_s, 0, utc),
                                     icaltime_from_timet_with_zone(r->to_s, 0, utc), on_repetition, r);
}

static void each_entry(icalcomponent *c, void (*fn)(struct reading *r, icalcomponent *entry), struct reading *r)
{
    if (icalcomponent_isa(c) == ICAL_VEVENT_COMPONENT) {
        fn(r, c);
        return;
    }
    for (icalcomponent *e = icalcomponent_get_first_component(c, ICAL_ANY_COMPONENT); e;
         e = icalcomponent_get_next_component(c, ICAL_ANY_COMPONENT))
        if (icalcomponent_isa(e) == ICAL_VEVENT_COMPONENT || icalcomponent_isa(e) == ICAL_VCALENDAR_COMPONENT)
            each_entry(e, fn, r);
}

static void note_changed(struct reading *r, icalcomponent *entry)
{
    icalproperty *p = icalcomponent_get_first_property(entry, ICAL_RECURRENCEID_PROPERTY);
    if (!p)
        return;
    const icaltimetype which = icalproperty_get_datetime_with_component(p, entry);
    KAP_AUTO_FREE char *key = repetition(icalcomponent_get_uid(entry),
                                         icaltime_as_timet_with_zone(which, icaltime_get_timezone(which)));
    (void)kap_map_put(r->changed, kap_str(key), r);
}

enum kap_status kap_calendar_read(struct kap_str text, const struct kap_tz *tz, int64_t from_ns, int64_t to_ns,
                                  struct kap_calendar **ret, struct kap_error *err)
{
    KAP_AUTO_FREE char *copy = kap_strndup(text.n ? text.p : "", text.n);
    icalcomponent *root = text.n <= KAP_CALENDAR_BYTES ? icalparser_parse_string(copy) : NULL;
    if (!root || !strstr(copy, "BEGIN:VCALENDAR")) {
        if (root)
            icalcomponent_free(root);
        return text.n > KAP_CALENDAR_BYTES
                   ? kap_fail(err, KAP_ELIMIT, "the calendar has more than %d MiB", KAP_CALENDAR_BYTES >> 20)
                   : kap_fail(err, KAP_EINVAL, "this is no calendar in iCalendar format");
    }
    struct kap_calendar *c = KAP_NEW(struct kap_calendar);
    struct reading r = {
        .calendar = c, .tz = tz, .from_s = from_ns / KAP_S, .to_s = to_ns / KAP_S, .changed = kap_map_new()
    };
    c->arena = kap_arena_new_small();
    each_entry(root, note_changed, &r);
    each_entry(root, read_entry, &r);
    kap_map_free(r.changed);
    icalcomponent_free(root);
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
