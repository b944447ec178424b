/* Implements the cron expressions of base/time/cron.h. Parsing turns each field into a set of allowed values. The next
 * due time is found by stepping through the calendar in local time, and is then corrected for changes of the zone's UTC
 * offset. */
#include "base/time/cron.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"

#include <stdio.h>
#include <strings.h>
#include <time.h>

#define YEAR_MIN 1970
#define YEAR_MAX 2099
#define FIELDS 7
#define DAY_S 86400
/* Stands for "no such time" in the searches. */
#define NEVER INT64_MAX

/* The fields of an expression, in the order in which they are written. */
enum field { SECOND, MINUTE, HOUR, DAY, MONTH, WEEKDAY, YEAR };

static const char *const month_names[] = { "january", "february",  "march",   "april",    "may",      "june", "july",
                                           "august",  "september", "october", "november", "december", NULL };
static const char *const day_names[] = { "sunday",   "monday", "tuesday",  "wednesday",
                                         "thursday", "friday", "saturday", NULL };

static const struct {
    const char *name;
    int min, max;
    const char *const *words;
    /* The value that `words[0]` stands for. `words` is the NULL-terminated list of names that may replace numbers in
     * this field, or NULL. */
    int first_word;
} fields[FIELDS] = {
    [SECOND] = { "second", 0, 59, NULL, 0 },
    [MINUTE] = { "minute", 0, 59, NULL, 0 },
    [HOUR] = { "hour", 0, 23, NULL, 0 },
    [DAY] = { "day-of-month", 1, 31, NULL, 0 },
    [MONTH] = { "month", 1, 12, month_names, 1 },
    [WEEKDAY] = { "day-of-week", 0, 7, day_names, 0 },
    [YEAR] = { "year", YEAR_MIN, YEAR_MAX, NULL, 0 },
};

/* A parsed expression. */
struct kap_cron {
    /* For each field before YEAR, bit v is set if the value v matches. */
    uint64_t bits[YEAR];
    /* Whether each year matches, starting with YEAR_MIN. */
    bool years[YEAR_MAX - YEAR_MIN + 1];
    /* Whether the day-of-month field, and whether the day-of-week field, is "*" or "?". */
    bool any_day, any_weekday;
    /* The day-of-month field has "L" or "LW", respectively. */
    bool last_day, last_workday;
    /* Bit d is set for "dW", the working day nearest to day d. */
    uint32_t workdays;
    /* For each weekday w, bit k is set for "w#k", its k-th occurrence in the month (1 to 5). */
    uint8_t nth_weekday[7];
    /* For each weekday w, whether "wL" (its last occurrence in the month) matches. */
    bool last_weekday[7];
};

static const struct {
    const char *name, *text;
} aliases[] = {
    { "@yearly", "0 0 0 1 1 * *" }, { "@annually", "0 0 0 1 1 * *" }, { "@monthly", "0 0 0 1 * * *" },
    { "@weekly", "0 0 0 * * 0 *" }, { "@daily", "0 0 0 * * * *" },    { "@hourly", "0 0 * * * * *" },
};

/* --- Parsing --- */

static enum kap_status fail_syntax(enum field f, struct kap_str part, struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL, "syntax error in %s field: '%.*s'", fields[f].name, KAP_STR_ARG(part));
}

/* Parses a value of the field at the start of *s, and advances *s past it. The value is a number or a name, of which
 * the first three letters are enough. Returns false if there is no valid value. */
static bool take_value(enum field f, struct kap_str *s, int *ret)
{
    const char *const *words = fields[f].words;
    for (int i = 0; words && words[i]; i++) {
        const size_t all = strlen(words[i]), n = s->n >= all && strncasecmp(s->p, words[i], all) == 0 ? all : 3;
        if (s->n >= n && strncasecmp(s->p, words[i], n) == 0) {
            *ret = fields[f].first_word + i;
            *s = kap_strn(s->p + n, s->n - n);
            return true;
        }
    }
    size_t n = 0;
    int v = 0;
    while (n < s->n && n < 4 && s->p[n] >= '0' && s->p[n] <= '9')
        v = v * 10 + (s->p[n++] - '0');
    if (n == 0 || v < fields[f].min || v > fields[f].max)
        return false;
    *ret = v;
    *s = kap_strn(s->p + n, s->n - n);
    return true;
}

/* Advances *s past `c` and returns true if *s starts with that character. */
static bool take_char(struct kap_str *s, char c)
{
    if (s->n == 0 || s->p[0] != c)
        return false;
    *s = kap_strn(s->p + 1, s->n - 1);
    return true;
}

/* Makes every `step`-th value from `from` to `to` match in the field. Weekdays wrap around, so 7 is Sunday. */
static void allow_values(struct kap_cron *c, enum field f, int from, int to, int step)
{
    for (int v = from; v <= to; v += step) {
        if (f == YEAR)
            c->years[v - YEAR_MIN] = true;
        else
            c->bits[f] |= UINT64_C(1) << (f == WEEKDAY ? v % 7 : v);
    }
}

/* Parses the special items "L", "LW" and "15W" (day of the month), and "5L" and "5#3" (day of the week). Returns false
 * if `part` is none of them. */
static bool take_special(struct kap_cron *c, enum field f, struct kap_str part)
{
    int v;
    struct kap_str rest = part;
    if (f == DAY && (kap_str_is(part, "L") || kap_str_is(part, "l")))
        return c->last_day = true;
    if (f == DAY && part.n == 2 && strncasecmp(part.p, "LW", 2) == 0)
        return c->last_workday = true;
    if ((f != DAY && f != WEEKDAY) || !take_value(f, &rest, &v))
        return false;
    if (f == DAY && rest.n == 1 && (rest.p[0] == 'W' || rest.p[0] == 'w')) {
        c->workdays |= UINT32_C(1) << v;
        return true;
    }
    if (f != WEEKDAY)
        return false;
    if (rest.n == 1 && (rest.p[0] == 'L' || rest.p[0] == 'l'))
        return c->last_weekday[v % 7] = true;
    if (rest.n != 2 || rest.p[0] != '#' || rest.p[1] < '1' || rest.p[1] > '5')
        return false;
    c->nth_weekday[v % 7] |= (uint8_t)(1u << (rest.p[1] - '0'));
    return true;
}

/* Parses one item of a field's comma-separated list: a special item, or "*", a value or a range with an optional
 * "/step". */
static enum kap_status parse_part(struct kap_cron *c, enum field f, struct kap_str part, struct kap_error *err)
{
    struct kap_str s = part;
    int from = fields[f].min, to = f == WEEKDAY ? 6 : fields[f].max, step = 1;
    if (take_special(c, f, part))
        return KAP_OK;
    if (!take_char(&s, '*') && !take_char(&s, '?')) {
        if (!take_value(f, &s, &from))
            return fail_syntax(f, part, err);
        const bool range = take_char(&s, '-');
        if (range && !take_value(f, &s, &to))
            return fail_syntax(f, part, err);
        if (f == WEEKDAY && range && to < from) /* The range wraps around the end of the week, as in FRI-MON. */
            to += 7;
        if (!range && (s.n == 0 || s.p[0] != '/'))
            to = from;
    }
    if (take_char(&s, '/')) {
        int64_t n;
        if (!kap_str_to_i64(s, &n) || n < 1 || n > fields[f].max)
            return fail_syntax(f, part, err);
        step = (int)n;
        s.n = 0;
    }
    if (s.n || from > to)
        return fail_syntax(f, part, err);
    allow_values(c, f, from, to, step);
    return KAP_OK;
}

static enum kap_status parse_field(struct kap_cron *c, enum field f, struct kap_str text, struct kap_error *err)
{
    const bool any = kap_str_is(text, "*") || kap_str_is(text, "?");
    if (f == DAY)
        c->any_day = any;
    if (f == WEEKDAY)
        c->any_weekday = any;
    struct kap_str rest = text;
    do {
        const char *comma = rest.n ? memchr(rest.p, ',', rest.n) : NULL;
        const struct kap_str part = kap_strn(rest.p, comma ? (size_t)(comma - rest.p) : rest.n);
        KAP_TRY(parse_part(c, f, part, err));
        rest = comma ? kap_strn(comma + 1, rest.n - part.n - 1) : KAP_STR("");
        if (comma && rest.n == 0)
            return fail_syntax(f, text, err);
    } while (rest.n);
    return KAP_OK;
}

/* Splits `s` at spaces and tabs into at most `max` parts, and returns their number. */
static size_t split_fields(struct kap_str s, struct kap_str *parts, size_t max)
{
    size_t n = 0, i = 0;
    while (n < max) {
        while (i < s.n && (s.p[i] == ' ' || s.p[i] == '\t'))
            i++;
        const size_t start = i;
        while (i < s.n && s.p[i] != ' ' && s.p[i] != '\t')
            i++;
        if (i == start)
            break;
        parts[n++] = kap_strn(s.p + start, i - start);
    }
    return n;
}

enum kap_status kap_cron_parse(struct kap_str text, struct kap_cron **ret, struct kap_error *err)
{
    for (size_t i = 0; i < KAP_COUNT(aliases); i++)
        if (kap_str_is(kap_str_trim(text), aliases[i].name))
            text = kap_str(aliases[i].text);
    struct kap_str parts[FIELDS];
    const size_t n = split_fields(text, parts, FIELDS);
    if (n < 5)
        return kap_fail(err, KAP_EINVAL, "missing field(s)");
    struct kap_cron *c = KAP_NEW(struct kap_cron);
    enum kap_status st = KAP_OK;
    size_t used = 0;
    for (enum field f = SECOND; f <= YEAR && st == KAP_OK; f++) {
        if (f == SECOND && n < FIELDS)
            st = parse_field(c, f, KAP_STR("0"), err);
        else if (f == YEAR && used == n)
            st = parse_field(c, f, KAP_STR("*"), err);
        else
            st = parse_field(c, f, parts[used++], err);
    }
    if (st != KAP_OK) {
        kap_cron_free(c);
        return st;
    }
    *ret = c;
    return KAP_OK;
}

void kap_cron_free(struct kap_cron *c)
{
    kap_free(c);
}

/* --- Finding the next due time --- */

static int days_in_month(int64_t year, int month)
{
    static const int days[] = { 31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31 };
    const bool leap = (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;
    return days[month - 1] + (month == 2 && leap);
}

/* Returns the weekday (0 is Sunday) of `day` in the year and month of `c`. */
static int weekday_of(const struct kap_civil *c, int day)
{
    const struct kap_civil first = { .year = c->year, .month = c->month, .day = day };
    return kap_civil(kap_civil_ns(&first)).weekday;
}

/* Returns the working day (Monday to Friday) nearest to `day` within the month of `c`, whose last day is `last`.
 * Returns 0 if the month has no such day. */
static int nearest_workday(const struct kap_civil *c, int day, int last)
{
    if (day > last)
        return 0;
    const int weekday = weekday_of(c, day);
    if (weekday == 6)
        return day > 1 ? day - 1 : day + 2;
    if (weekday == 0)
        return day < last ? day + 1 : day - 2;
    return day;
}

static bool matches_day_of_month(const struct kap_cron *c, const struct kap_civil *t, int last)
{
    if (c->bits[DAY] >> t->day & 1 || (c->last_day && t->day == last))
        return true;
    for (int d = 1; d <= 31; d++)
        if (c->workdays >> d & 1 && nearest_workday(t, d, last) == t->day)
            return true;
    return c->last_workday && nearest_workday(t, last, last) == t->day;
}

static bool matches_weekday(const struct kap_cron *c, const struct kap_civil *t, int last)
{
    const int weekday = weekday_of(t, t->day);
    return c->bits[WEEKDAY] >> weekday & 1 || c->nth_weekday[weekday] >> ((t->day - 1) / 7 + 1) & 1 ||
           (c->last_weekday[weekday] && t->day + 7 > last);
}

/* Returns whether the date of `t` matches. If both day fields are restricted, one match is enough. */
static bool matches_day(const struct kap_cron *c, const struct kap_civil *t)
{
    const int last = days_in_month(t->year, t->month);
    if (c->any_day && c->any_weekday)
        return true;
    if (c->any_day)
        return matches_weekday(c, t, last);
    if (c->any_weekday)
        return matches_day_of_month(c, t, last);
    return matches_day_of_month(c, t, last) || matches_weekday(c, t, last);
}

/* Returns the lowest set bit at or above `from`, or -1 if there is none. */
static int next_bit(uint64_t bits, int from)
{
    const uint64_t rest = from > 63 ? 0 : bits >> from;
    return rest ? from + __builtin_ctzll(rest) : -1;
}

/* Advances `t` to the first matching time of day at or after it. Returns false if there is none left on that day. */
static bool advance_to_time_of_day(const struct kap_cron *c, struct kap_civil *t)
{
    for (int hour = next_bit(c->bits[HOUR], t->hour); hour >= 0; hour = next_bit(c->bits[HOUR], hour + 1)) {
        if (hour != t->hour)
            t->minute = t->second = 0;
        t->hour = hour;
        for (int minute = next_bit(c->bits[MINUTE], t->minute); minute >= 0;
             minute = next_bit(c->bits[MINUTE], minute + 1)) {
            if (minute != t->minute)
                t->second = 0;
            t->minute = minute;
            const int second = next_bit(c->bits[SECOND], t->second);
            if (second >= 0) {
                t->second = second;
                return true;
            }
        }
    }
    return false;
}

/* Advances `t` to midnight at the start of the next day. */
static void advance_to_next_day(struct kap_civil *t)
{
    t->hour = t->minute = t->second = 0;
    if (t->day++ < days_in_month(t->year, t->month))
        return;
    t->day = 1;
    if (t->month++ < 12)
        return;
    t->month = 1;
    t->year++;
}

static void advance_to_next_month(struct kap_civil *t)
{
    t->day = days_in_month(t->year, t->month);
    advance_to_next_day(t);
}

/* Advances the local time `t` to the first matching time at or after it. Returns false if there is none up to
 * YEAR_MAX. */
static bool advance_to_match(const struct kap_cron *c, struct kap_civil *t)
{
    while (t->year <= YEAR_MAX) {
        if (t->year < YEAR_MIN || !c->years[t->year - YEAR_MIN]) {
            *t = (struct kap_civil){ .year = KAP_MAX(t->year + 1, YEAR_MIN), .month = 1, .day = 1 };
            continue;
        }
        if (!(c->bits[MONTH] >> t->month & 1)) {
            advance_to_next_month(t);
            continue;
        }
        if (matches_day(c, t) && advance_to_time_of_day(c, t))
            return true;
        advance_to_next_day(t);
    }
    return false;
}

/* Returns the first instant at or after `from_s` that would match if the zone always stayed `offset_s` ahead of UTC, or
 * NEVER. */
static int64_t find_with_offset(const struct kap_cron *c, int64_t from_s, int64_t offset_s)
{
    struct kap_civil t = kap_civil(kap_instant_ns(from_s + offset_s));
    return advance_to_match(c, &t) ? kap_civil_ns(&t) / KAP_S - offset_s : NEVER;
}

/* Returns whether the expression describes an interval, and not a fixed time of day, in a matching hour. That is so if
 * several minutes match, or if the hours before and after match too. */
static bool is_interval(const struct kap_cron *c, int hour)
{
    return __builtin_popcountll(c->bits[MINUTE]) > 1 ||
           (c->bits[HOUR] >> (hour + 1) % 24 & 1 && c->bits[HOUR] >> (hour + 23) % 24 & 1);
}

/* Returns the first instant at or after `from_s` that replaces a matching local time which the zone skipped by moving
 * its clocks forward within the last day, or NEVER. `offset_s` is the zone's offset at `from_s`. */
static int64_t find_skipped(const struct kap_cron *c, const struct kap_tz *zone, int64_t from_s, int64_t offset_s)
{
    const int64_t old_offset_s = kap_tz_ahead_s(zone, kap_instant_ns(from_s - DAY_S));
    const int64_t at_s = old_offset_s < offset_s ? find_with_offset(c, from_s, old_offset_s) : NEVER;
    return at_s != NEVER && kap_tz_to_utc(zone, at_s + old_offset_s, KAP_TZ_LIKE_GO) == at_s ? at_s : NEVER;
}

/* Each round of the loop searches one period in which the zone's UTC offset is constant. In an hour that the clocks
 * repeat, a fixed time of day is accepted in only one of the two passes, and an interval (is_interval()) in both. */
bool kap_cron_next(const struct kap_cron *c, const struct kap_tz *zone, int64_t after_ns, int64_t *ret_ns)
{
    int64_t from_s = after_ns / KAP_S + (after_ns % KAP_S >= 0), next_s = NEVER;
    while (from_s < next_s) {
        const int64_t offset_s = kap_tz_ahead_s(zone, kap_instant_ns(from_s));
        const int64_t at_s = find_with_offset(c, from_s, offset_s);
        const int64_t end_s = kap_tz_find_change(zone, from_s, KAP_MIN(at_s, from_s + DAY_S - 1) + 1);
        const int64_t skipped_s = find_skipped(c, zone, from_s, offset_s);
        next_s = KAP_MIN(next_s, skipped_s);
        if (at_s < end_s && (is_interval(c, (int)((at_s + offset_s) % DAY_S / 3600)) ||
                             kap_tz_to_utc(zone, at_s + offset_s, KAP_TZ_LIKE_GO) == at_s))
            next_s = KAP_MIN(next_s, at_s);
        if (end_s < from_s + DAY_S)
            from_s = end_s;
        else /* Later changes of the offset move `at_s` by at most a day, so the search can skip ahead. */
            from_s = at_s == NEVER ? NEVER : KAP_MAX(end_s, at_s - DAY_S);
    }
    if (next_s != NEVER)
        *ret_ns = next_s * KAP_S;
    return next_s != NEVER;
}

bool kap_cron_find_fixed_time(const struct kap_cron *c, const struct kap_tz *zone, int64_t due_s, int64_t *ret_local_s)
{
    for (int hour = next_bit(c->bits[HOUR], 0); hour >= 0; hour = next_bit(c->bits[HOUR], hour + 1))
        if (is_interval(c, hour))
            return false;
    const bool is_skipped = find_skipped(c, zone, due_s, kap_tz_ahead_s(zone, kap_instant_ns(due_s))) == due_s;
    *ret_local_s = due_s + kap_tz_ahead_s(zone, kap_instant_ns(is_skipped ? due_s - DAY_S : due_s));
    return true;
}
