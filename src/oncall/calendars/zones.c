/* Resolves the names of time zones in an iCalendar file (zones.h), and caches the results. A zone that the calendar
 * defines (VTIMEZONE) is converted to a list of changes, which are the times at which its offset from UTC changes. */
#include "oncall/calendars/zones.h"

#include "oncall/calendars/recurrence.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/time/zone_names.h"

/* Limits for the changes of one zone, for the distinct names in one calendar, and for a name that is looked up outside
 * the calendar. */
enum { MAX_CHANGES = 5000, MAX_NAMES = 1000, NAME_BYTES = 128 };

struct changes {
    struct kap_tz_change *v;
    size_t n;
};

/* The cached result of looking up one name. */
struct cached_zone {
    struct kap_tz *zone; /* NULL if the name is unknown. */
};

struct kap_zones {
    struct kap_arena *arena;
    /* `definitions` maps a TZID to its VTIMEZONE component, and `cache` maps a name to its struct cached_zone. */
    struct kap_map *definitions, *cache;
    const struct kap_tz *of_schedule;
    /* The time up to which recurrence rules are expanded, and the caller's work budget, from which each day and time
     * that a rule examines is subtracted. */
    int64_t to_s, *steps;
};

/* --- Zones that the calendar defines --- */

/* A STANDARD or DAYLIGHT component of a zone, while it is read. */
struct observance {
    struct kap_zones *z;
    struct changes *changes;
    /* The offsets from UTC before and after each of its changes. */
    int64_t before_s, after_s;
};

/* Parses an offset from UTC like "+0100" or "-093015" into seconds. */
static bool read_offset(struct kap_str s, int64_t *ret_s)
{
    int64_t n;
    if ((s.n != 5 && s.n != 7) || (s.p[0] != '+' && s.p[0] != '-') || s.p[1] < '0' ||
        !kap_str_to_i64(kap_strn(s.p + 1, s.n - 1), &n))
        return false;
    n *= s.n == 5 ? 100 : 1;
    *ret_s = (n / 10000 * 3600 + n / 100 % 100 * 60 + n % 100) * (s.p[0] == '-' ? -1 : 1);
    return n < 240000;
}

/* Adds a change at `local_s`, which is a time on the clocks before the change. */
static void add_change(void *ctx, int64_t local_s)
{
    const struct observance *o = ctx;
    struct changes *c = o->changes;
    if (c->n == MAX_CHANGES)
        return;
    c->v = KAP_ARENA_GROW(o->z->arena, c->v, c->n);
    c->v[c->n++] = (struct kap_tz_change){ local_s - o->before_s, (int32_t)o->before_s, (int32_t)o->after_s };
}

/* Converts `t` to a time on the clocks before the change. */
static int64_t local_before_s(const struct observance *o, struct kap_ical_time t)
{
    return t.local_s + (t.is_utc ? o->before_s : 0);
}

/* Adds the changes of an RRULE. Those before 1970 are omitted, because Exchange begins its rules in the year 1601.
 * Returns false if the rule is invalid or the work budget runs out. */
static bool expand_rule(struct observance *o, struct kap_str text, struct kap_ical_time start)
{
    struct kap_recurrence rule;
    if (kap_recurrence_parse(text, start, &rule, NULL) != KAP_OK)
        return false;
    const int64_t until_s = local_before_s(o, rule.until) + (rule.until.is_date ? KAP_DAY_S - 1 : 0);
    return kap_recurrence_each(&rule, 0, rule.has_until ? KAP_MIN(until_s, o->z->to_s) : o->z->to_s, o->z->steps,
                               add_change, o);
}

static bool read_observance(struct kap_zones *z, const struct kap_ical_component *c, struct changes *changes)
{
    struct observance o = { .z = z, .changes = changes };
    struct kap_ical_time start, t;
    if (!kap_ical_time(kap_ical_value(c, "DTSTART"), &start) ||
        !read_offset(kap_ical_value(c, "TZOFFSETFROM"), &o.before_s) ||
        !read_offset(kap_ical_value(c, "TZOFFSETTO"), &o.after_s))
        return false;
    add_change(&o, local_before_s(&o, start));
    for (const struct kap_ical_property *p = c->properties; p; p = p->next) {
        if (kap_str_is_nocase(p->name, "RRULE") && !expand_rule(&o, p->value, start))
            return false;
        for (struct kap_str list = p->value; list.n && kap_str_is_nocase(p->name, "RDATE");) {
            if (!kap_ical_time(kap_str_item(&list), &t))
                return false;
            add_change(&o, local_before_s(&o, t));
        }
    }
    return true;
}

static int compare_by_time(const void *left, const void *right)
{
    const struct kap_tz_change *a = left, *b = right;
    return (a->at_s > b->at_s) - (a->at_s < b->at_s);
}

/* Builds the zone from the calendar's VTIMEZONE with this name. Returns false if there is none, it is invalid, or it
 * has too many changes. */
static bool try_calendar_zone(struct kap_zones *z, struct kap_str name, struct cached_zone *ret)
{
    const struct kap_ical_component *definition = kap_map_get(z->definitions, name);
    struct changes changes = { 0 };
    for (const struct kap_ical_component *c = definition ? definition->children : NULL; c; c = c->next)
        if (!read_observance(z, c, &changes))
            return false;
    if (changes.n == 0 || changes.n == MAX_CHANGES)
        return false;
    qsort(changes.v, changes.n, sizeof *changes.v, compare_by_time);
    ret->zone = kap_tz_from_changes(changes.v, changes.n);
    return true;
}

/* --- Looking up names --- */

static bool try_system_zone(struct kap_str name, struct cached_zone *ret)
{
    return name.n > 0 && kap_tz_new(name, &ret->zone, NULL) == KAP_OK;
}

/* Looks up a Windows name like "W. Europe Standard Time". */
static bool try_windows_name(struct kap_str name, struct cached_zone *ret)
{
    KAP_AUTO_BUF struct kap_buf zone = { 0 };
    return kap_zone_translate_windows_name(name, &zone) && try_system_zone(kap_buf_str(&zone), ret);
}

/* Looks up a name like "/mozilla.org/20070129_1/Europe/Berlin", by trying the text after each slash in the system's
 * database. */
static bool try_path_suffixes(struct kap_str name, struct cached_zone *ret)
{
    for (size_t i = 0; i < name.n && name.p[0] == '/'; i++)
        if (name.p[i] == '/' && try_system_zone(kap_strn(name.p + i + 1, name.n - i - 1), ret))
            return true;
    return false;
}

/* Tries all ways to find the zone. For a name like "Europe/Berlin" the system's database has precedence, because
 * calendars often define only some years of such a zone. For other names the calendar has precedence: its "EST" may
 * include daylight saving time. */
static bool resolve_zone(struct kap_zones *z, struct kap_str name, struct cached_zone *ret)
{
    if (name.n >= NAME_BYTES)
        return try_calendar_zone(z, name, ret);
    return (memchr(name.p, '/', name.n) && try_system_zone(name, ret)) || try_calendar_zone(z, name, ret) ||
           try_system_zone(name, ret) || try_windows_name(name, ret) || try_path_suffixes(name, ret);
}

const struct kap_tz *kap_zones_find(struct kap_zones *z, struct kap_str name)
{
    struct cached_zone *found = kap_map_get(z->cache, name);
    if (!found && kap_map_len(z->cache) < MAX_NAMES) {
        found = KAP_ARENA_NEW(z->arena, struct cached_zone);
        (void)resolve_zone(z, name, found);
        kap_map_put(z->cache, name, found);
    }
    return found ? found->zone : NULL;
}

const struct kap_tz *kap_zones_of_schedule(const struct kap_zones *z)
{
    return z->of_schedule;
}

struct kap_zones *kap_zones_new(const struct kap_ical_component *calendars, const struct kap_tz *of_schedule,
                                int64_t to_s, int64_t *steps)
{
    struct kap_arena *arena = kap_arena_new_small();
    struct kap_zones *z = KAP_ARENA_NEW(arena, struct kap_zones);
    *z = (struct kap_zones){ arena, kap_map_new(), kap_map_new(), of_schedule, .to_s = to_s };
    z->steps = steps;
    for (; calendars; calendars = calendars->next)
        for (struct kap_ical_component *c = calendars->children; c; c = c->next)
            if (kap_str_is_nocase(c->name, "VTIMEZONE"))
                kap_map_put(z->definitions, kap_ical_text(kap_ical_value(c, "TZID"), arena), c);
    return z;
}

void kap_zones_free(struct kap_zones *z)
{
    void *named;
    for (size_t i = 0; kap_map_next(z->cache, &i, NULL, &named);)
        kap_tz_free(((struct cached_zone *)named)->zone);
    kap_map_free(z->cache);
    kap_map_free(z->definitions);
    kap_arena_free(z->arena);
}
