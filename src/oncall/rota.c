/* Computes who is on call in a schedule. schedule.h declares the exported functions: kap_schedule_at() finds the people
 * at one time, kap_schedule_next_change() the next time at which they may change, and kap_schedule_each_shift() lists
 * the shifts in a range. An override, which puts a person on call for a limited time, has precedence. Then comes the
 * calendar, and then the last rotation that applies, and then the duties that are only guessed from the calendar.
 *
 * In a rotation people take turns, and a change is a weekly time at which a turn can end, such as Monday 09:00. A duty
 * is one person with a range of time, from an override or the calendar. Days count from 1970-01-01, and days and
 * minutes are those of the schedule's time zone. */
#include "oncall/schedule.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"

enum { DAY_S = 86400, WEEK = 7, THURSDAY = 4 /* Weekday of day 0. */ };

static int64_t to_local_day(const struct kap_schedule *s, int64_t time_ns)
{
    const int64_t local_s = time_ns / KAP_S + kap_tz_ahead_s(s->tz, time_ns);
    return local_s >= 0 ? local_s / DAY_S : -((-local_s + DAY_S - 1) / DAY_S);
}

/* Returns the time, in nanoseconds UTC, of a minute of a local day. */
static int64_t to_instant_ns(const struct kap_schedule *s, int64_t day, int minute)
{
    return kap_tz_to_utc(s->tz, day * DAY_S + minute * 60, KAP_TZ_REACHED) * KAP_S;
}

/* Returns whether the window includes the weekday of `day`. */
static bool has_day(const struct kap_window *w, int64_t day)
{
    return w->days >> (((day + THURSDAY) % WEEK + WEEK) % WEEK) & 1;
}

/* Returns how often `change` has occurred from the start of the day `first` up to and including `time_ns`. */
static int64_t count_changes(const struct kap_schedule *s, const struct kap_window *change, int64_t first,
                             int64_t time_ns)
{
    int64_t last = to_local_day(s, time_ns);
    while (last >= first && to_instant_ns(s, last, change->from_minute) > time_ns)
        last--;
    const int64_t weeks = (last - first + 1) / WEEK;
    int64_t n = weeks * __builtin_popcount(change->days);
    for (int64_t day = first + weeks * WEEK; day <= last; day++)
        n += has_day(change, day);
    return n;
}

/* Returns the index of the rotation's person who is on call at `time_ns`, or -1 if the rotation does not apply then.
 * The first person begins at the first change on the rotation's first day, or at the start of that day if it has no
 * change. */
static int64_t find_rotation_person(const struct kap_schedule *s, const struct kap_rotation *r, int64_t time_ns)
{
    bool applies = r->nhours == 0, begins_with_change = false;
    int64_t changes = 0;
    for (size_t i = 0; i < r->nhours && !applies; i++)
        applies = kap_window_contains(&r->hours[i], s->tz, time_ns);
    if (!applies || time_ns < to_instant_ns(s, r->from_day, 0))
        return -1;
    for (size_t i = 0; i < r->nchanges; i++) {
        changes += count_changes(s, &r->changes[i], r->from_day, time_ns);
        begins_with_change |= has_day(&r->changes[i], r->from_day);
    }
    changes -= begins_with_change;
    return changes < 0 ? -1 : changes / r->every % (int64_t)r->people.n;
}

static bool covers_time(const struct kap_duty *duty, int64_t time_ns)
{
    return duty->from_ns <= time_ns && time_ns < duty->to_ns;
}

/* Stores in `ret` the people of the duties that cover `time_ns` and have the highest priority, and returns their
 * number. */
static size_t find_people_on_duty(struct kap_duties d, int64_t time_ns, struct kap_str *ret)
{
    int highest = KAP_DUTY_GUESSED;
    size_t n = 0;
    for (size_t i = 0; i < d.n; i++) {
        if (!covers_time(&d.v[i], time_ns) || d.v[i].priority < highest)
            continue;
        if (d.v[i].priority > highest)
            n = 0;
        highest = d.v[i].priority;
        if (n < KAP_ON_CALL_PEOPLE)
            ret[n++] = d.v[i].person;
    }
    return n;
}

/* Returns the override that counts at `time_ns`, or NULL. */
static const struct kap_duty *find_override(struct kap_duties overrides, int64_t time_ns)
{
    for (size_t i = overrides.n; i-- > 0;)
        if (!overrides.v[i].is_away && covers_time(&overrides.v[i], time_ns))
            return overrides.v + i;
    return NULL;
}

static bool is_absence_of(const struct kap_duty *absence, struct kap_str person)
{
    return absence->has_namesake ? kap_str_eq(person, absence->person) : kap_str_is_nocase(person, absence->person.p);
}

bool kap_schedule_is_away(struct kap_duties overrides, struct kap_str person, int64_t time_ns)
{
    for (size_t i = overrides.n; i-- > 0;) {
        const struct kap_duty *absence = &overrides.v[i];
        if (!absence->is_away || !covers_time(absence, time_ns) || !is_absence_of(absence, person))
            continue;
        const struct kap_duty *override = find_override(overrides, time_ns);
        return !(override && override > absence && is_absence_of(absence, override->person));
    }
    return false;
}

/* Returns the duties of the calendar's first shift that has not ended at `time_ns`. That shift may not have begun
 * yet. */
static struct kap_duties find_calendar_shift(struct kap_duties calendar, int64_t time_ns)
{
    size_t low = 0, high = calendar.n;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (calendar.v[middle].to_ns <= time_ns)
            low = middle + 1;
        else
            high = middle;
    }
    while (high < calendar.n && calendar.v[high].to_ns == calendar.v[low].to_ns)
        high++;
    return high > low ? (struct kap_duties){ calendar.v + low, high - low } : (struct kap_duties){ 0 };
}

/* Stores in `ret` the people whose turn it is at `time_ns`, even if they are away, and returns their number. */
static size_t find_planned_people(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                                  int64_t time_ns, struct kap_str ret[KAP_ON_CALL_PEOPLE])
{
    const struct kap_duties entries = find_calendar_shift(calendar, time_ns);
    const struct kap_duty *override = find_override(overrides, time_ns);
    size_t n = 0;
    if (override)
        ret[n++] = override->person;
    else if (entries.n && entries.v[0].priority != KAP_DUTY_GUESSED)
        n = find_people_on_duty(entries, time_ns, ret);
    for (size_t i = s->nrotations; n == 0 && i-- > 0;) {
        const int64_t person = find_rotation_person(s, &s->rotations[i], time_ns);
        if (person >= 0)
            ret[n++] = s->rotations[i].people.v[person];
    }
    return n ? n : find_people_on_duty(entries, time_ns, ret);
}

void kap_schedule_fill_shift(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                             int64_t time_ns, struct kap_shift *ret)
{
    struct kap_str planned[KAP_ON_CALL_PEOPLE];
    const size_t n = find_planned_people(s, calendar, overrides, time_ns, planned);
    ret->n = ret->naway = 0;
    for (size_t i = 0; i < n; i++)
        if (kap_schedule_is_away(overrides, planned[i], time_ns))
            ret->away[ret->naway++] = planned[i];
        else
            ret->people[ret->n++] = planned[i];
}

size_t kap_schedule_at(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                       int64_t time_ns, struct kap_str ret[KAP_ON_CALL_PEOPLE])
{
    struct kap_shift shift;
    kap_schedule_fill_shift(s, calendar, overrides, time_ns, &shift);
    memcpy(ret, shift.people, shift.n * sizeof *ret);
    return shift.n;
}

/* Lowers `*next_ns` to `at_ns` if that is earlier, but still later than `after_ns`. */
static void keep_earliest(int64_t *next_ns, int64_t at_ns, int64_t after_ns)
{
    if (at_ns > after_ns && at_ns < *next_ns)
        *next_ns = at_ns;
}

/* Lowers `*next_ns` to the first start or end of a duty after `time_ns`. */
static void find_next_duty_boundary(struct kap_duties d, int64_t time_ns, int64_t *next_ns)
{
    for (size_t i = 0; i < d.n; i++) {
        keep_earliest(next_ns, d.v[i].from_ns, time_ns);
        keep_earliest(next_ns, d.v[i].to_ns, time_ns);
    }
}

/* Lowers `*next_ns` to the first time after `time_ns` at which the rotation starts or has a change, or at which its
 * hours may begin or end. */
static void find_next_rotation_boundary(const struct kap_schedule *s, const struct kap_rotation *r, int64_t time_ns,
                                        int64_t *next_ns)
{
    const int64_t today = KAP_MAX(to_local_day(s, time_ns), r->from_day);
    keep_earliest(next_ns, to_instant_ns(s, r->from_day, 0), time_ns);
    for (int64_t day = today; day <= today + WEEK && to_instant_ns(s, day, 0) < *next_ns; day++) {
        for (size_t i = 0; i < r->nchanges; i++)
            if (has_day(&r->changes[i], day))
                keep_earliest(next_ns, to_instant_ns(s, day, r->changes[i].from_minute), time_ns);
        for (size_t i = 0; i < r->nhours; i++) {
            keep_earliest(next_ns, to_instant_ns(s, day, r->hours[i].from_minute), time_ns);
            keep_earliest(next_ns, to_instant_ns(s, day, r->hours[i].to_minute), time_ns);
        }
    }
}

int64_t kap_schedule_next_change(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                                 int64_t time_ns)
{
    int64_t next_ns = INT64_MAX;
    find_next_duty_boundary(overrides, time_ns, &next_ns);
    find_next_duty_boundary(find_calendar_shift(calendar, time_ns), time_ns, &next_ns);
    for (size_t i = 0; i < s->nrotations; i++)
        find_next_rotation_boundary(s, &s->rotations[i], time_ns, &next_ns);
    return next_ns;
}

static bool has_same_people(const struct kap_shift *a, const struct kap_shift *b)
{
    bool same = a->n == b->n && a->naway == b->naway;
    for (size_t i = 0; same && i < a->naway; i++)
        same = kap_str_eq(a->away[i], b->away[i]);
    for (size_t i = 0; same && i < a->n; i++)
        same = kap_str_eq(a->people[i], b->people[i]);
    return same;
}

void kap_schedule_each_shift(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                             int64_t from_ns, int64_t to_ns, void (*fn)(void *ctx, const struct kap_shift *shift),
                             void *ctx)
{
    struct kap_shift now = { .from_ns = from_ns };
    kap_schedule_fill_shift(s, calendar, overrides, from_ns, &now);
    while (now.from_ns < to_ns) {
        struct kap_shift next = { .from_ns = now.from_ns };
        do {
            next.from_ns = kap_schedule_next_change(s, calendar, overrides, next.from_ns);
            if (next.from_ns < to_ns)
                kap_schedule_fill_shift(s, calendar, overrides, next.from_ns, &next);
        } while (next.from_ns < to_ns && has_same_people(&now, &next));
        now.to_ns = KAP_MIN(next.from_ns, to_ns);
        fn(ctx, &now);
        now = next;
    }
}
