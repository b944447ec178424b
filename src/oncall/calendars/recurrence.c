/* Parses and expands iCalendar recurrence rules (recurrence.h). Expansion goes period by period, where a period is one
 * unit of the rule's frequency, such as a week for FREQ=WEEKLY. The candidates of a period are the days and times that
 * the BY parts allow, and BYSETPOS selects among them. A day is a count of days since 1970-01-01, and weekday 0 is
 * Sunday. */
#include "oncall/calendars/recurrence.h"

#include "base/memory/mem.h"

enum { MAX_NUMBER = 366, WEEK = 7, THURSDAY = 4 /* Weekday of day 0. */, MAX_QUOTED_BYTES = 40 };

static void set_add(struct kap_recurrence_set *set, int64_t n)
{
    set->bits[(n + MAX_NUMBER) / 64] |= UINT64_C(1) << (n + MAX_NUMBER) % 64;
    set->has_any = true;
}

static bool set_has(const struct kap_recurrence_set *set, int64_t n)
{
    return n >= -MAX_NUMBER && n <= MAX_NUMBER && set->bits[(n + MAX_NUMBER) / 64] >> (n + MAX_NUMBER) % 64 & 1;
}

/* Returns whether the set permits `n`. An empty set permits every number. */
static bool set_allows(const struct kap_recurrence_set *set, int64_t n)
{
    return !set->has_any || set_has(set, n);
}

/* Returns whether the set permits element `index`, counted from 0, of `total` elements. In the set, 1 means the first
 * element and -1 the last. */
static bool set_allows_position(const struct kap_recurrence_set *set, int64_t index, int64_t total)
{
    return set_allows(set, index + 1) || set_has(set, index - total);
}

static int64_t modulo(int64_t a, int64_t b)
{
    return a - kap_floor_div(a, b) * b;
}

static int weekday_of(int64_t day)
{
    return (int)modulo(day + THURSDAY, WEEK);
}

/* --- Parsing --- */

/* Returns the index of `word` among the `n` words, ignoring letter case, or -1. */
static int index_of(struct kap_str word, const char *const *words, int n)
{
    while (n-- > 0 && !kap_str_is_nocase(word, words[n]))
        continue;
    return n;
}

static int read_weekday(struct kap_str s)
{
    static const char *const names[WEEK] = { "SU", "MO", "TU", "WE", "TH", "FR", "SA" };
    return index_of(s, names, WEEK);
}

static bool read_number(struct kap_str s, int64_t low, int64_t high, int64_t *ret)
{
    const size_t plus = s.n > 1 && s.p[0] == '+' && s.p[1] != '-';
    return kap_str_to_i64(kap_strn(s.p + plus, s.n - plus), ret) && *ret >= low && *ret <= high;
}

/* Adds a comma-separated list of numbers to the set. Where negative numbers are allowed, 0 is invalid. */
static bool read_numbers(struct kap_str list, int64_t low, int64_t high, struct kap_recurrence_set *ret)
{
    do {
        int64_t n;
        if (!read_number(kap_str_item(&list), low, high, &n) || (n == 0 && low < 0))
            return false;
        set_add(ret, n);
    } while (list.n);
    return true;
}

/* Parses the value of BYDAY, such as "MO,-1FR". A number before a weekday is valid only in monthly and yearly rules. */
static bool read_days(struct kap_str list, struct kap_recurrence *r)
{
    enum { WEEKS = 53 };
    do {
        const struct kap_str item = kap_str_item(&list);
        const int day = item.n >= 2 ? read_weekday(kap_strn(item.p + item.n - 2, 2)) : -1;
        int64_t n = 0;
        if (day < 0 || (item.n > 2 && (!read_number(kap_strn(item.p, item.n - 2), -WEEKS, WEEKS, &n) || n == 0)))
            return false;
        if (n != 0 && r->frequency < KAP_MONTHLY)
            return false;
        set_add(&r->by_day[day], n);
    } while (list.n);
    r->has_days = true;
    return true;
}

/* Applies one KEY=value of a rule. Returns false if it is invalid or unsupported. FREQ is skipped, because it was read
 * before. */
static bool read_part(struct kap_recurrence *r, struct kap_str key, struct kap_str value)
{
    static const struct {
        const char *key;
        int low, high;
    } lists[KAP_BY_PARTS] = {
        [KAP_BY_SECOND] = { "BYSECOND", 0, 60 },
        [KAP_BY_MINUTE] = { "BYMINUTE", 0, 59 },
        [KAP_BY_HOUR] = { "BYHOUR", 0, 23 },
        [KAP_BY_MONTH_DAY] = { "BYMONTHDAY", -31, 31 },
        [KAP_BY_YEAR_DAY] = { "BYYEARDAY", -MAX_NUMBER, MAX_NUMBER },
        [KAP_BY_WEEK] = { "BYWEEKNO", -53, 53 },
        [KAP_BY_MONTH] = { "BYMONTH", 1, 12 },
        [KAP_BY_POSITION] = { "BYSETPOS", -MAX_NUMBER, MAX_NUMBER },
    };
    for (size_t i = 0; i < KAP_BY_PARTS; i++)
        if (kap_str_is_nocase(key, lists[i].key))
            return read_numbers(value, lists[i].low, lists[i].high, &r->by[i]);
    if (kap_str_is_nocase(key, "BYDAY"))
        return read_days(value, r);
    if (kap_str_is_nocase(key, "INTERVAL"))
        return read_number(value, 1, INT32_MAX, &r->interval);
    if (kap_str_is_nocase(key, "COUNT")) /* Some programs write -1 for no limit. */
        return kap_str_is(value, "-1") || read_number(value, 1, INT32_MAX, &r->count);
    if (kap_str_is_nocase(key, "UNTIL")) {
        r->has_until = true;
        return kap_ical_time(value, &r->until);
    }
    if (kap_str_is_nocase(key, "WKST")) {
        r->week_start = read_weekday(value);
        return r->week_start >= 0;
    }
    if (kap_str_is_nocase(key, "RSCALE")) /* RSCALE and SKIP (RFC 7529) are accepted only with their default values. */
        return kap_str_is_nocase(value, "GREGORIAN");
    if (kap_str_is_nocase(key, "SKIP"))
        return kap_str_is_nocase(value, "OMIT");
    return kap_str_is_nocase(key, "FREQ") || (key.n > 2 && kap_str_is_nocase(kap_strn(key.p, 2), "X-"));
}

/* Removes the first "KEY=value;" from `*text`, stores its key and value, and returns the whole part. */
static struct kap_str cut_part(struct kap_str *text, struct kap_str *ret_key, struct kap_str *ret_value)
{
    const char *end = memchr(text->p, ';', text->n);
    const struct kap_str part = kap_strn(text->p, end ? (size_t)(end - text->p) : text->n);
    const char *equals = memchr(part.p, '=', part.n);
    const size_t key = equals ? (size_t)(equals - part.p) : part.n;
    *text = end ? kap_strn(end + 1, text->n - part.n - 1) : KAP_STR("");
    *ret_key = kap_str_trim(kap_strn(part.p, key));
    *ret_value = equals ? kap_str_trim(kap_strn(equals + 1, part.n - key - 1)) : KAP_STR("");
    return kap_str_trim(part);
}

/* Returns the rule's FREQ as a value from KAP_SECONDLY to KAP_YEARLY, or -1 if it has no valid one. */
static int read_frequency(struct kap_str text)
{
    static const char *const names[] = { "SECONDLY", "MINUTELY", "HOURLY", "DAILY", "WEEKLY", "MONTHLY", "YEARLY" };
    for (struct kap_str key, value; text.n;) {
        (void)cut_part(&text, &key, &value);
        if (kap_str_is_nocase(key, "FREQ"))
            return index_of(value, names, KAP_COUNT(names));
    }
    return -1;
}

/* Fills in the times and days that the rule leaves open from its start. For example, a weekly rule without BYDAY
 * repeats on the weekday of the start. */
static void fill_defaults(struct kap_recurrence *r, bool is_date)
{
    const int64_t day = kap_floor_div(r->start_s, KAP_DAY_S), second = r->start_s - day * KAP_DAY_S;
    const int64_t clock[] = { second % 60, second / 60 % 60, second / 3600 };
    const struct kap_date date = kap_day_to_date(day);
    for (int unit = KAP_BY_SECOND; unit <= KAP_BY_HOUR; unit++) {
        if (is_date)
            r->by[unit] = (struct kap_recurrence_set){ 0 };
        if ((int)r->frequency > unit && !r->by[unit].has_any)
            set_add(&r->by[unit], clock[unit]);
    }
    if (r->has_days || r->by[KAP_BY_MONTH_DAY].has_any || r->by[KAP_BY_YEAR_DAY].has_any)
        return;
    if (r->frequency == KAP_WEEKLY || r->by[KAP_BY_WEEK].has_any) {
        set_add(&r->by_day[weekday_of(day)], 0);
        r->has_days = true;
    } else if (r->frequency >= KAP_MONTHLY) {
        set_add(&r->by[KAP_BY_MONTH_DAY], date.day);
        if (r->frequency == KAP_YEARLY && !r->by[KAP_BY_MONTH].has_any)
            set_add(&r->by[KAP_BY_MONTH], date.month);
    }
}

enum kap_status kap_recurrence_parse(struct kap_str text, struct kap_ical_time start, struct kap_recurrence *ret,
                                     struct kap_error *err)
{
    const int frequency = read_frequency(text);
    if (frequency < 0)
        return kap_fail(err, KAP_EINVAL, "it has no valid FREQ");
    if (start.is_date && frequency < KAP_DAILY)
        return kap_fail(err, KAP_EINVAL, "whole days cannot repeat by the hour, minute or second");
    *ret = (struct kap_recurrence){ .start_s = start.local_s, .frequency = frequency, .interval = 1, .week_start = 1 };
    for (struct kap_str key, value; text.n;) {
        const struct kap_str part = cut_part(&text, &key, &value);
        if (part.n && !read_part(ret, key, value))
            return kap_fail(err, KAP_EINVAL, "\"%.*s\" is not understood",
                            KAP_STR_ARG(kap_utf8_cut(part, MAX_QUOTED_BYTES)));
    }
    fill_defaults(ret, start.is_date);
    return KAP_OK;
}

/* --- Days --- */

static int64_t first_day(int year, int month)
{
    return kap_date_to_day((struct kap_date){ year, month, 1 });
}

static int64_t week_begin(const struct kap_recurrence *r, int64_t day)
{
    return day - modulo(weekday_of(day) - r->week_start, WEEK);
}

/* Returns whether BYWEEKNO permits the week of this day. A week belongs to the year that has at least four of its
 * days. */
static bool allows_week(const struct kap_recurrence *r, int64_t day)
{
    if (!r->by[KAP_BY_WEEK].has_any)
        return true;
    const int64_t begin = week_begin(r, day);
    const int year = kap_day_to_date(begin + 3).year;
    const int64_t first = week_begin(r, first_day(year, 1) + 3), next = week_begin(r, first_day(year + 1, 1) + 3);
    return set_allows_position(&r->by[KAP_BY_WEEK], (begin - first) / WEEK, (next - first) / WEEK);
}

/* Returns whether all parts of the rule that select days permit this day. */
static bool allows_day(const struct kap_recurrence *r, int64_t day)
{
    const struct kap_recurrence_set *ordinals = &r->by_day[weekday_of(day)];
    if (r->has_days && !ordinals->has_any)
        return false;
    const struct kap_date date = kap_day_to_date(day);
    const int64_t month = day - date.day + 1, next_month = first_day(date.year, date.month + 1);
    const int64_t year = first_day(date.year, 1), next_year = first_day(date.year + 1, 1);
    if (!set_allows(&r->by[KAP_BY_MONTH], date.month) ||
        !set_allows_position(&r->by[KAP_BY_MONTH_DAY], day - month, next_month - month) ||
        !set_allows_position(&r->by[KAP_BY_YEAR_DAY], day - year, next_year - year) || !allows_week(r, day))
        return false;
    const bool in_year = r->frequency == KAP_YEARLY && !r->by[KAP_BY_MONTH].has_any;
    const int64_t before = day - (in_year ? year : month), after = (in_year ? next_year : next_month) - 1 - day;
    return set_allows(ordinals, 0) || set_has(ordinals, before / WEEK + 1) || set_has(ordinals, -(after / WEEK) - 1);
}

/* --- Periods --- */

/* The seconds in a second, minute, hour and day. The index is a frequency, or one of KAP_BY_SECOND to KAP_BY_HOUR,
 * which have the same values. */
static const int64_t unit_s[] = { 1, 60, 3600, KAP_DAY_S };

/* Returns the number of the period that contains this time. Consecutive periods have consecutive numbers. */
static int64_t period_at(const struct kap_recurrence *r, int64_t local_s)
{
    const int64_t day = kap_floor_div(local_s, KAP_DAY_S);
    if (r->frequency <= KAP_DAILY)
        return kap_floor_div(local_s, unit_s[r->frequency]);
    if (r->frequency == KAP_WEEKLY)
        return kap_floor_div(day + THURSDAY - r->week_start, WEEK);
    const struct kap_date date = kap_day_to_date(day);
    return r->frequency == KAP_MONTHLY ? date.year * INT64_C(12) + date.month - 1 : date.year;
}

static int64_t period_begin_s(const struct kap_recurrence *r, int64_t period)
{
    switch (r->frequency) {
    case KAP_YEARLY: return first_day((int)period, 1) * KAP_DAY_S;
    case KAP_MONTHLY: return first_day((int)kap_floor_div(period, 12), (int)modulo(period, 12) + 1) * KAP_DAY_S;
    case KAP_WEEKLY: return (period * WEEK - THURSDAY + r->week_start) * KAP_DAY_S;
    default: return period * unit_s[r->frequency];
    }
}

/* Returns the first period that the rule's INTERVAL selects and that does not end before this time. */
static int64_t find_next_period(const struct kap_recurrence *r, int64_t local_s)
{
    const int64_t first = period_at(r, r->start_s), period = KAP_MAX(period_at(r, local_s), first);
    return period + modulo(first - period, r->interval);
}

/* The state of one expansion. The candidates of the current period are all combinations of `days` with the hours,
 * minutes and seconds in `clock`. */
struct expansion {
    const struct kap_recurrence *r;
    /* `left` is the number of repetitions that COUNT still allows, and `steps` is the caller's work budget. */
    int64_t from_s, to_s, left, *steps;
    void (*fn)(void *ctx, int64_t local_s);
    void *ctx;
    int64_t days[MAX_NUMBER], ndays;
    /* The allowed seconds, minutes and hours, indexed by KAP_BY_SECOND, KAP_BY_MINUTE and KAP_BY_HOUR. */
    int64_t clock[3][61], nclock[3];
};

/* Fills `clock` from the rule's sets of seconds, minutes and hours. */
static void list_times_of_day(struct expansion *w)
{
    for (int unit = KAP_BY_SECOND; unit <= KAP_BY_HOUR; unit++)
        for (int n = 0; n < 60; n++)
            if (set_has(&w->r->by[unit], n))
                w->clock[unit][w->nclock[unit]++] = n;
}

/* Sets `days` and `clock` to the candidates of the period. Returns the earliest time after the period at which there
 * can be a candidate, so that the caller can skip excluded days, hours and minutes. */
static int64_t list_candidates(struct expansion *w, int64_t period)
{
    const struct kap_recurrence *r = w->r;
    const int64_t begin_s = period_begin_s(r, period), end_s = period_begin_s(r, period + 1);
    int64_t day = kap_floor_div(begin_s, KAP_DAY_S);
    for (w->ndays = 0; day * KAP_DAY_S < end_s; day++, --*w->steps)
        if (allows_day(r, day))
            w->days[w->ndays++] = day;
    if (w->ndays == 0)
        return day * KAP_DAY_S;
    for (int unit = KAP_BY_HOUR; unit >= (int)r->frequency; unit--) {
        const int64_t n = modulo(begin_s, unit_s[unit + 1]) / unit_s[unit];
        w->clock[unit][0] = n;
        w->nclock[unit] = 1;
        if (!set_allows(&r->by[unit], n)) {
            w->ndays = 0;
            return (kap_floor_div(begin_s, unit_s[unit]) + 1) * unit_s[unit];
        }
    }
    return end_s;
}

/* Returns the time of the current period's candidate with this index. Indexes follow the order of time. */
static int64_t candidate_s(const struct expansion *w, int64_t index)
{
    int64_t second = 0;
    for (int unit = KAP_BY_SECOND; unit <= KAP_BY_HOUR; unit++) {
        second += w->clock[unit][index % w->nclock[unit]] * unit_s[unit];
        index /= w->nclock[unit];
    }
    return w->days[index] * KAP_DAY_S + second;
}

/* Passes the candidates that BYSETPOS selects to the callback. BYSETPOS can only select the first and last 366, so
 * those between are skipped. */
static void visit_candidates(struct expansion *w)
{
    const struct kap_recurrence_set *positions = &w->r->by[KAP_BY_POSITION];
    const int64_t total = w->ndays * w->nclock[KAP_BY_HOUR] * w->nclock[KAP_BY_MINUTE] * w->nclock[KAP_BY_SECOND];
    for (int64_t i = 0; i < total && w->left > 0 && --*w->steps >= 0; i++) {
        if (positions->has_any && i == MAX_NUMBER)
            i = KAP_MAX(i, total - MAX_NUMBER);
        const int64_t local_s = candidate_s(w, i);
        if (local_s > w->to_s)
            return;
        if (local_s <= w->r->start_s || !set_allows_position(positions, i, total))
            continue;
        w->left--;
        if (local_s >= w->from_s)
            w->fn(w->ctx, local_s);
    }
}

bool kap_recurrence_each(const struct kap_recurrence *r, int64_t from_s, int64_t to_s, int64_t *steps,
                         void (*fn)(void *ctx, int64_t local_s), void *ctx)
{
    /* The start counts as the first repetition of COUNT, whether or not it matches the rule. */
    struct expansion w = { r, from_s, to_s, r->count ? r->count - 1 : INT64_MAX, .fn = fn, .ctx = ctx };
    w.steps = steps;
    if (to_s < from_s || to_s <= r->start_s)
        return *steps >= 0;
    const int64_t last = period_at(r, to_s);
    list_times_of_day(&w);
    for (int64_t period = find_next_period(r, r->count ? r->start_s : KAP_MAX(from_s, r->start_s));
         period <= last && w.left > 0 && *steps >= 0;) {
        const int64_t next_s = list_candidates(&w, period);
        visit_candidates(&w);
        period = find_next_period(r, next_s);
    }
    return *steps >= 0;
}
