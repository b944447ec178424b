/* Implements base/time/printed_time.h. A text is first split into its parts. If it lacks the year or the date, each
 * candidate is then converted to an instant, and the best one is chosen. Each take_ function removes what it has read
 * from the beginning of the text. A "local time" counts seconds from 1970 on the clocks of a zone. */
#include "base/time/printed_time.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/time/time_input.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum { DAY_S = 86400, WEEK = 7, FIRST_YEAR = 1679, LAST_YEAR = 2260 };

/* The parts of a text. */
struct parts {
    /* The year, the month and the day are 0 if the text lacks them, and the weekday is -1. */
    struct kap_civil civil;
    /* The name or the offset of the zone, or "". */
    struct kap_str zone;
};

/* --- Zones --- */

/* Returns the offset and the abbreviation that `zone` has at an instant. */
static struct kap_local_zone describe_zone(const struct kap_tz *zone, int64_t time_ns)
{
    if (zone == &kap_tz_local)
        return kap_local_zone(time_ns);
    struct kap_local_zone state = { .ahead_s = (int)kap_tz_ahead_s(zone, time_ns) };
    snprintf(state.name, sizeof state.name, "%s", zone ? kap_tz_find_abbreviation(zone, state.ahead_s) : "UTC");
    return state;
}

void kap_format_zoned_time(struct kap_buf *out, int64_t time_ns, const struct kap_tz *zone, struct kap_str layout)
{
    const struct kap_local_zone state = describe_zone(zone, time_ns);
    kap_civil_format(out, kap_civil(kap_instant_ns(time_ns / KAP_S + state.ahead_s)), layout, &state);
}

/* Converts a local time to an instant, if `zone` has the abbreviation `name` then. */
static bool apply_abbreviation(const struct kap_tz *zone, struct kap_str name, int64_t local_s, int64_t *ret_s)
{
    for (int days = -1; days <= 1; days += 2) { /* The two days have the offsets around a change of the clocks. */
        const int64_t ahead_s = kap_tz_ahead_s(zone, (local_s + (int64_t)days * DAY_S) * KAP_S);
        const struct kap_local_zone state = describe_zone(zone, (local_s - ahead_s) * KAP_S);
        *ret_s = local_s - ahead_s;
        if (state.ahead_s == ahead_s && kap_str_is_nocase(name, state.name))
            return true;
    }
    return false;
}

/* --- Splitting the text --- */

static void advance(struct kap_str *s, size_t n)
{
    *s = kap_strn(s->p + n, s->n - n);
}

static bool take_char(struct kap_str *s, char c)
{
    const bool is_there = s->n && s->p[0] == c;
    advance(s, is_there);
    return is_there;
}

static void skip_separators(struct kap_str *s)
{
    while (take_char(s, ' ') || take_char(s, ','))
        continue;
}

/* Takes a number of at least `least` and at most `most` digits. */
static bool take_number(struct kap_str *s, size_t least, size_t most, int *ret)
{
    size_t n = 0;
    int value = 0;
    for (; n < most && n < s->n && isdigit((unsigned char)s->p[n]); n++)
        value = value * 10 + s->p[n] - '0';
    if (n < least)
        return false;
    advance(s, n);
    *ret = value;
    return true;
}

/* Takes at least three letters of one of the `n` names. Returns its index, or -1. */
static int take_name(struct kap_str *s, const char *const *names, int n)
{
    size_t length = 0;
    while (length < s->n && isalpha((unsigned char)s->p[length]))
        length++;
    for (int i = 0; i < n && length >= 3; i++)
        if (strncasecmp(s->p, names[i], length) == 0) {
            advance(s, length);
            skip_separators(s);
            return i;
        }
    return -1;
}

/* Takes a year of two or four digits, unless the number is the hour of a time. */
static void take_year(struct kap_str *s, struct kap_civil *c)
{
    struct kap_str rest = *s;
    int year;
    if (take_number(&rest, 4, 4, &year))
        c->year = KAP_MAX(year, 1);
    else if (take_number(&rest, 2, 2, &year) && take_char(&rest, ' '))
        c->year = 2000 + year;
    else
        return;
    *s = rest;
}

/* Takes "2027-01-04", "4 Jan" or "4 Jan 2027". */
static bool take_date(struct kap_str *s, struct kap_civil *c)
{
    static const char *const months[] = { "january", "february", "march",     "april",   "may",      "june",
                                          "july",    "august",   "september", "october", "november", "december" };
    struct kap_str rest = *s;
    int year, month, day;
    if (take_number(&rest, 4, 4, &year)) {
        if (!take_char(&rest, '-') || !take_number(&rest, 2, 2, &month) || !take_char(&rest, '-') ||
            !take_number(&rest, 2, 2, &day))
            return false;
        c->year = KAP_MAX(year, 1);
    } else {
        if (!take_number(&rest, 1, 2, &day) || !take_char(&rest, ' '))
            return false;
        month = take_name(&rest, months, (int)KAP_COUNT(months)) + 1;
        take_year(&rest, c);
    }
    if (month < 1 || month > 12 || day < 1)
        return false;
    c->month = month;
    c->day = day;
    skip_separators(&rest);
    *s = rest;
    return true;
}

/* Takes "09:00" or "09:00:30". */
static bool take_time_of_day(struct kap_str *s, struct kap_civil *c)
{
    return take_number(s, 1, 2, &c->hour) && take_char(s, ':') && take_number(s, 2, 2, &c->minute) &&
           (!take_char(s, ':') || take_number(s, 2, 2, &c->second)) && c->hour < 24 && c->minute < 60 && c->second < 60;
}

static bool split_text(struct kap_str s, struct parts *ret)
{
    static const char *const weekdays[WEEK] = { "sunday",   "monday", "tuesday", "wednesday",
                                                "thursday", "friday", "saturday" };
    *ret = (struct parts){ .zone = KAP_STR("") };
    if (s.n > KAP_PRINTED_TIME_BYTES)
        return false;
    s = kap_str_trim(s);
    ret->civil.weekday = take_name(&s, weekdays, WEEK);
    if (take_date(&s, &ret->civil) && s.n == 0)
        return true;
    if (!take_time_of_day(&s, &ret->civil))
        return false;
    ret->zone = kap_str_trim(s);
    return true;
}

/* Parses "UTC", "+01", "+0100" or "+01:00". */
static bool parse_offset(struct kap_str s, int64_t *ret_s)
{
    int hours, minutes = 0;
    *ret_s = 0;
    if (kap_str_is_nocase(s, "UTC") || kap_str_is_nocase(s, "GMT") || kap_str_is_nocase(s, "Z"))
        return true;
    const bool is_behind = take_char(&s, '-');
    if ((!is_behind && !take_char(&s, '+')) || !take_number(&s, 2, 2, &hours))
        return false;
    if ((take_char(&s, ':') || s.n) && !take_number(&s, 2, 2, &minutes))
        return false;
    *ret_s = (int64_t)(hours * 3600 + minutes * 60) * (is_behind ? -1 : 1);
    return s.n == 0 && hours < 24 && minutes < 60;
}

/* --- Converting the parts --- */

/* Converts parts that have a whole date. Returns false if the date, its weekday or the zone is wrong. */
static bool convert_parts(const struct parts *p, const struct kap_tz *zone, int64_t *ret_ns)
{
    int64_t ahead_s, instant_s;
    if (p->civil.year < FIRST_YEAR || p->civil.year > LAST_YEAR)
        return false;
    const int64_t local_s = kap_civil_ns(&p->civil) / KAP_S;
    const struct kap_civil real = kap_civil(local_s * KAP_S);
    if (real.day != p->civil.day || (p->civil.weekday >= 0 && real.weekday != p->civil.weekday))
        return false;
    if (p->zone.n == 0)
        instant_s = kap_tz_to_utc(zone, local_s, KAP_TZ_REACHED);
    else if (parse_offset(p->zone, &ahead_s))
        instant_s = local_s - ahead_s;
    else if (!apply_abbreviation(zone, p->zone, local_s, &instant_s) &&
             !apply_abbreviation(&kap_tz_local, p->zone, local_s, &instant_s))
        return false;
    *ret_ns = instant_s * KAP_S;
    return true;
}

/* Takes the year in which the date is nearest. The weekday does not choose the year, because a wrong one is a typo. */
static bool convert_without_year(struct parts p, const struct kap_tz *zone, int64_t now_ns, int64_t *ret_ns)
{
    const int64_t this_year = kap_civil(now_ns).year;
    int64_t nearest_ns = INT64_MAX;
    for (struct kap_civil c = { .year = this_year - 1, .month = p.civil.month, .day = p.civil.day };
         c.year <= this_year + 1; c.year++) {
        const int64_t distance_ns = llabs(kap_civil_ns(&c) - now_ns);
        if (distance_ns < nearest_ns) {
            nearest_ns = distance_ns;
            p.civil.year = c.year;
        }
    }
    return convert_parts(&p, zone, ret_ns);
}

/* The search begins tomorrow, which has begun already in zones ahead of UTC. */
static bool convert_without_date(struct parts p, const struct kap_tz *zone, int64_t now_ns, int64_t *ret_ns)
{
    for (int64_t days = 1; days >= -WEEK - 1; days--) {
        const struct kap_civil date = kap_civil(now_ns + days * DAY_S * KAP_S);
        p.civil.year = date.year;
        p.civil.month = date.month;
        p.civil.day = date.day;
        if (convert_parts(&p, zone, ret_ns) && *ret_ns <= now_ns)
            return true;
    }
    return false;
}

struct kap_str kap_choose_time_layout(int64_t time_ns, int64_t now_ns)
{
    enum { NEAR_DAYS = 90 };
    return llabs(time_ns / KAP_S - now_ns / KAP_S) < (int64_t)NEAR_DAYS * DAY_S ? KAP_STR("Mon 2 Jan 15:04 MST")
                                                                                : KAP_STR("Mon 2 Jan 2006 15:04 MST");
}

bool kap_parse_printed_time(struct kap_str text, const struct kap_tz *zone, int64_t now_ns, int64_t *ret_ns)
{
    struct parts p;
    if (kap_parse_typed_time(text, zone, ret_ns))
        return true;
    if (!split_text(text, &p) || p.civil.day == 0)
        return false;
    return p.civil.year ? convert_parts(&p, zone, ret_ns) : convert_without_year(p, zone, now_ns, ret_ns);
}

bool kap_parse_past_time(struct kap_str text, const struct kap_tz *zone, int64_t now_ns, int64_t *ret_ns)
{
    struct parts p;
    return kap_parse_printed_time(text, zone, now_ns, ret_ns) ||
           (split_text(text, &p) && p.civil.day == 0 && convert_without_date(p, zone, now_ns, ret_ns));
}
