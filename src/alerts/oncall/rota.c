/* Who is on call at a certain time. All days and minutes are those of the clocks in the schedule's zone. */
#include "alerts/oncall/schedule.h"

#include "base/duration.h"
#include "base/gotime.h"
#include "base/mem.h"

enum { DAY_S = 86400, WEEK = 7, THURSDAY = 4 /* 1970-01-01 */ };

int64_t kap_local_instant(const struct kap_tz *tz, int64_t local_s)
{
    const int64_t before_s = kap_tz_ahead_s(tz, (local_s - DAY_S) * KAP_S);
    const int64_t after_s = kap_tz_ahead_s(tz, (local_s + DAY_S) * KAP_S);
    const int64_t first_s = local_s - KAP_MAX(before_s, after_s), last_s = local_s - KAP_MIN(before_s, after_s);
    const int64_t possible[] = { first_s, last_s };
    for (size_t i = 0; i < KAP_COUNT(possible); i++)
        if (kap_tz_ahead_s(tz, possible[i] * KAP_S) + possible[i] == local_s)
            return possible[i] * KAP_S;
    int64_t low_s = first_s, high_s = last_s; /* clocks skip this time: they do so between the two */
    while (low_s < high_s) {
        const int64_t middle_s = low_s + (high_s - low_s) / 2;
        if (kap_tz_ahead_s(tz, middle_s * KAP_S) == after_s)
            high_s = middle_s;
        else
            low_s = middle_s + 1;
    }
    return high_s * KAP_S;
}

static int64_t day_of(const struct kap_schedule *s, int64_t time_ns)
{
    const int64_t local_s = time_ns / KAP_S + kap_tz_ahead_s(s->tz, time_ns);
    return local_s >= 0 ? local_s / DAY_S : -((-local_s + DAY_S - 1) / DAY_S);
}

static int64_t instant(const struct kap_schedule *s, int64_t day, int minute)
{
    return kap_local_instant(s->tz, day * DAY_S + minute * 60);
}

static bool has_change(const struct kap_rotation *r, int64_t day)
{
    return r->change.days >> (((day + THURSDAY) % WEEK + WEEK) % WEEK) & 1;
}

/* Changes after the day `from`, up to the day `to`. */
static int64_t count_changes(const struct kap_rotation *r, int64_t from, int64_t to)
{
    const int64_t weeks = (to - from) / WEEK;
    int64_t n = weeks * __builtin_popcount(r->change.days);
    for (int64_t day = from + weeks * WEEK + 1; day <= to; day++)
        n += has_change(r, day);
    return n;
}

/* -1: it does not apply then. */
static int64_t person_at(const struct kap_schedule *s, const struct kap_rotation *r, int64_t time_ns)
{
    const int begins_minute = has_change(r, r->from_day) ? r->change.from_minute : 0;
    if ((r->has_hours && !kap_window_holds(&r->hours, s->tz, time_ns)) ||
        time_ns < instant(s, r->from_day, begins_minute))
        return -1;
    int64_t day = day_of(s, time_ns);
    while (day > r->from_day && (!has_change(r, day) || instant(s, day, r->change.from_minute) > time_ns))
        day--;
    return count_changes(r, r->from_day, day) / r->every % (int64_t)r->people.n;
}

static size_t of_duties(struct kap_duties d, int64_t time_ns, bool last_only, struct kap_str *ret)
{
    int highest = 0;
    size_t n = 0;
    for (size_t i = 0; i < d.n; i++) {
        const struct kap_duty *one = &d.v[i];
        if (time_ns < one->from_ns || time_ns >= one->to_ns || (n > 0 && one->priority < highest))
            continue;
        if (last_only || one->priority > highest)
            n = 0;
        highest = one->priority;
        bool is_known = false;
        for (size_t k = 0; k < n; k++)
            is_known |= kap_str_eq(ret[k], one->person);
        if (!is_known && n < KAP_ON_CALL_PEOPLE)
            ret[n++] = one->person;
    }
    return n;
}

size_t kap_schedule_at(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                       int64_t time_ns, struct kap_str ret[KAP_ON_CALL_PEOPLE])
{
    size_t n = of_duties(overrides, time_ns, true, ret);
    if (n == 0)
        n = of_duties(calendar, time_ns, false, ret);
    for (size_t i = s->nrotations; n == 0 && i-- > 0;) {
        const int64_t person = person_at(s, &s->rotations[i], time_ns);
        if (person >= 0)
            ret[n++] = s->rotations[i].people.v[person];
    }
    return n;
}

static void earlier(int64_t *next_ns, int64_t at_ns, int64_t after_ns)
{
    if (at_ns > after_ns && at_ns < *next_ns)
        *next_ns = at_ns;
}

static void next_of_duties(struct kap_duties d, int64_t time_ns, int64_t *next_ns)
{
    for (size_t i = 0; i < d.n; i++) {
        earlier(next_ns, d.v[i].from_ns, time_ns);
        earlier(next_ns, d.v[i].to_ns, time_ns);
    }
}

static void next_of_rotation(const struct kap_schedule *s, const struct kap_rotation *r, int64_t time_ns,
                             int64_t *next_ns)
{
    const int64_t today = KAP_MAX(day_of(s, time_ns), r->from_day);
    earlier(next_ns, instant(s, r->from_day, 0), time_ns);
    for (int64_t day = today; day <= today + WEEK; day++) {
        if (has_change(r, day))
            earlier(next_ns, instant(s, day, r->change.from_minute), time_ns);
        if (r->has_hours) {
            earlier(next_ns, instant(s, day, r->hours.from_minute), time_ns);
            earlier(next_ns, instant(s, day, r->hours.to_minute), time_ns);
        }
    }
}

int64_t kap_schedule_next_change(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                                 int64_t time_ns)
{
    int64_t next_ns = INT64_MAX;
    next_of_duties(overrides, time_ns, &next_ns);
    next_of_duties(calendar, time_ns, &next_ns);
    for (size_t i = 0; i < s->nrotations; i++)
        next_of_rotation(s, &s->rotations[i], time_ns, &next_ns);
    return next_ns;
}

static bool has_same_people(const struct kap_shift *a, const struct kap_shift *b)
{
    bool same = a->n == b->n;
    for (size_t i = 0; same && i < a->n; i++)
        same = kap_str_eq(a->people[i], b->people[i]);
    return same;
}

void kap_schedule_each_shift(const struct kap_schedule *s, struct kap_duties calendar, struct kap_duties overrides,
                             int64_t from_ns, int64_t to_ns, void (*fn)(void *ctx, const struct kap_shift *shift),
                             void *ctx)
{
    struct kap_shift now = { .from_ns = from_ns };
    now.n = kap_schedule_at(s, calendar, overrides, from_ns, now.people);
    while (now.from_ns < to_ns) {
        struct kap_shift next = { .from_ns = now.from_ns };
        do {
            next.from_ns = kap_schedule_next_change(s, calendar, overrides, next.from_ns);
            next.n = next.from_ns < to_ns ? kap_schedule_at(s, calendar, overrides, next.from_ns, next.people) : 0;
        } while (next.from_ns < to_ns && has_same_people(&now, &next));
        now.to_ns = KAP_MIN(next.from_ns, to_ns);
        fn(ctx, &now);
        now = next;
    }
}
