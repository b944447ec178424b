/* Implements base/time/gotime.h: calendar arithmetic, and the formatting and parsing of times as in Go. A Go layout is
 * a format string that spells out the example time "Mon Jan 2 15:04:05 MST 2006". Each of its elements, such as "Jan"
 * or "15", is called a chunk here. */
#include "base/time/gotime.h"
#include "base/numbers/number.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/time/tz.h"
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

/* Returns the number of days from 1970-01-01 to a date. This function and kap_civil() follow Howard Hinnant,
 * "chrono-Compatible Low-Level Date Algorithms". An era has 400 years, and years begin in March. `yoe` is the year of
 * the era, `doe` its day, and `doy` the day of the year. */
static int64_t days_from_civil(int64_t y, int m, int d)
{
    y -= m <= 2;
    const int64_t era = (y >= 0 ? y : y - 399) / 400;
    const int64_t yoe = y - era * 400;
    const int64_t doy = (153 * (m + (m > 2 ? -3 : 9)) + 2) / 5 + d - 1;
    const int64_t doe = yoe * 365 + yoe / 4 - yoe / 100 + doy;
    return era * 146097 + doe - 719468;
}

static int64_t floor_div(int64_t a, int64_t b)
{
    return a / b - (a % b < 0);
}

struct kap_civil kap_civil(int64_t time_ns)
{
    const int64_t seconds = floor_div(time_ns, KAP_S), days = floor_div(seconds, 86400);
    const int64_t z = days + 719468, era = floor_div(z, 146097), doe = z - era * 146097;
    const int64_t yoe = (doe - doe / 1460 + doe / 36524 - doe / 146096) / 365;
    const int64_t doy = doe - (365 * yoe + yoe / 4 - yoe / 100), mp = (5 * doy + 2) / 153;
    struct kap_civil c = { .nsec = (int)(((time_ns % KAP_S) + KAP_S) % KAP_S) };
    c.day = (int)(doy - (153 * mp + 2) / 5 + 1);
    c.month = (int)(mp < 10 ? mp + 3 : mp - 9);
    c.year = yoe + era * 400 + (c.month <= 2);
    const int in_day = (int)(seconds - days * 86400);
    c.hour = in_day / 3600;
    c.minute = in_day / 60 % 60;
    c.second = in_day % 60;
    c.weekday = (int)((days % 7 + 11) % 7); /* 1970-01-01 was a Thursday. */
    c.yday = (int)(days - days_from_civil(c.year, 1, 1)) + 1;
    return c;
}

int64_t kap_civil_ns(const struct kap_civil *c)
{
    const int64_t days = days_from_civil(c->year, c->month, c->day);
    return ((days * 24 + c->hour) * 60 + c->minute) * KAP_MINUTE + c->second * KAP_S + c->nsec;
}

/* Appends the year, padded with zeros to four digits. */
static void add_year(struct kap_buf *b, int64_t year)
{
    if (year < 0)
        kap_buf_addc(b, '-');
    const uint64_t size = year < 0 ? 0 - (uint64_t)year : (uint64_t)year;
    for (uint64_t least = 1000; size < least && least > 1; least /= 10)
        kap_buf_addc(b, '0');
    kap_number_u64(b, size);
}

/* Appends the character `point` and the first `digits` digits of a fraction of a second. With `trim`, trailing zeros
 * are dropped, and so is the point if no digit remains. */
static void add_nsec(struct kap_buf *b, int nsec, int digits, bool trim, char point)
{
    char text[9];
    for (size_t i = sizeof text; i > 0; nsec /= 10)
        text[--i] = (char)('0' + nsec % 10);
    if (trim)
        while (digits > 0 && text[digits - 1] == '0')
            digits--;
    if (digits == 0)
        return;
    kap_buf_addc(b, point);
    kap_buf_addn(b, text, (size_t)digits);
}

/* Overwrites the digits in `text`, which has the form "1970-01-01T00:00:00", with those of `c`. The year always has
 * four digits, because int64 nanoseconds only cover the years 1677 to 2262. */
static void write_date_time_digits(char text[], struct kap_civil c)
{
    const int pairs[] = { (int)c.year / 100, (int)c.year % 100, c.month, c.day, c.hour, c.minute, c.second };
    static const uint8_t offsets[] = { 0, 2, 5, 8, 11, 14, 17 };
    for (size_t i = 0; i < KAP_COUNT(pairs); i++) {
        text[offsets[i]] = (char)('0' + pairs[i] / 10);
        text[offsets[i] + 1] = (char)('0' + pairs[i] % 10);
    }
}

/* Consecutive calls are mostly for the same second, so each thread caches the text of the last second. */
void kap_time_rfc3339nano(struct kap_buf *b, int64_t time_ns)
{
    static _Thread_local struct {
        int64_t second;
        char text[20];
    } last = { 0, "1970-01-01T00:00:00" };
    const int64_t second = floor_div(time_ns, KAP_S);
    if (second != last.second)
        write_date_time_digits(last.text, kap_civil(time_ns));
    last.second = second;
    kap_buf_addn(b, last.text, sizeof last.text - 1);
    if (time_ns % KAP_S)
        add_nsec(b, (int)((time_ns % KAP_S + KAP_S) % KAP_S), 9, true, '.');
    kap_buf_addc(b, 'Z');
}

void kap_time_string(struct kap_buf *b, int64_t time_ns)
{
    kap_time_format(b, time_ns, KAP_STR("2006-01-02 15:04:05.999999999 -0700 UTC"));
}

static const char *const months[] = { "January", "February", "March",     "April",   "May",      "June",
                                      "July",    "August",   "September", "October", "November", "December" };
static const char *const weekdays[] = { "Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday" };

/* The elements of a layout. ZERO means padded with zeros, and UNDER padded with spaces. An ISO zone is "Z" for UTC,
 * whereas a NUM zone is always numeric. */
enum chunk {
    C_LONG_MONTH,
    C_MONTH,
    C_NUM_MONTH,
    C_ZERO_MONTH,
    C_LONG_WEEKDAY,
    C_WEEKDAY,
    C_DAY,
    C_UNDER_DAY,
    C_ZERO_DAY,
    C_UNDER_YDAY,
    C_ZERO_YDAY,
    C_HOUR,
    C_HOUR12,
    C_ZERO_HOUR12,
    C_MINUTE,
    C_ZERO_MINUTE,
    C_SECOND,
    C_ZERO_SECOND,
    C_LONG_YEAR,
    C_YEAR,
    C_PM,
    C_PM_LOWER,
    C_TZ,
    C_ISO_TZ,
    C_ISO_COLON_TZ,
    C_ISO_SHORT_TZ,
    C_ISO_SECONDS_TZ,
    C_ISO_COLON_SECONDS_TZ,
    C_NUM_TZ,
    C_NUM_COLON_TZ,
    C_NUM_SHORT_TZ,
    C_NUM_SECONDS_TZ,
    C_NUM_COLON_SECONDS_TZ,
};

/* The text of each chunk in a layout. Among texts with the same beginning, the longest comes first. */
static const struct {
    const char *text;
    enum chunk chunk;
} chunks[] = {
    { "January", C_LONG_MONTH },
    { "Jan", C_MONTH },
    { "Monday", C_LONG_WEEKDAY },
    { "Mon", C_WEEKDAY },
    { "MST", C_TZ },
    { "2006", C_LONG_YEAR },
    { "002", C_ZERO_YDAY },
    { "01", C_ZERO_MONTH },
    { "02", C_ZERO_DAY },
    { "03", C_ZERO_HOUR12 },
    { "04", C_ZERO_MINUTE },
    { "05", C_ZERO_SECOND },
    { "06", C_YEAR },
    { "15", C_HOUR },
    { "1", C_NUM_MONTH },
    { "2", C_DAY },
    { "__2", C_UNDER_YDAY },
    { "_2", C_UNDER_DAY },
    { "3", C_HOUR12 },
    { "4", C_MINUTE },
    { "5", C_SECOND },
    { "PM", C_PM },
    { "pm", C_PM_LOWER },
    { "-07:00:00", C_NUM_COLON_SECONDS_TZ },
    { "-07:00", C_NUM_COLON_TZ },
    { "-070000", C_NUM_SECONDS_TZ },
    { "-0700", C_NUM_TZ },
    { "-07", C_NUM_SHORT_TZ },
    { "Z07:00:00", C_ISO_COLON_SECONDS_TZ },
    { "Z07:00", C_ISO_COLON_TZ },
    { "Z070000", C_ISO_SECONDS_TZ },
    { "Z0700", C_ISO_TZ },
    { "Z07", C_ISO_SHORT_TZ },
};

static bool starts_lower(struct kap_str s)
{
    return s.n && s.p[0] >= 'a' && s.p[0] <= 'z';
}

/* Returns the index in `chunks` of the layout element that `s` starts with, or -1. */
static int match_chunk(struct kap_str s)
{
    for (size_t i = 0; s.n && i < KAP_COUNT(chunks); i++) {
        if (chunks[i].text[0] != s.p[0])
            continue;
        const struct kap_str text = kap_str(chunks[i].text);
        if (!kap_str_has_prefix(s, text))
            continue;
        const struct kap_str rest = kap_strn(s.p + text.n, s.n - text.n);
        if ((chunks[i].chunk == C_MONTH || chunks[i].chunk == C_WEEKDAY) && starts_lower(rest))
            continue; /* A word such as "Janet" is not a month. */
        if (chunks[i].chunk == C_UNDER_DAY && kap_str_has_prefix(s, KAP_STR("_2006")))
            continue; /* This is a literal underscore followed by the year. */
        return (int)i;
    }
    return -1;
}

/* Appends a UTC offset such as "+0100", "+01:00", "+01" or "+010000". `parts` is 1 for hours only, 2 with minutes, and
 * 3 with seconds. */
static void add_zone(struct kap_buf *b, int ahead_s, const char *colon, int parts)
{
    const int size = abs(ahead_s);
    kap_buf_addf(b, "%c%02d", ahead_s < 0 ? '-' : '+', size / 3600);
    if (parts > 1)
        kap_buf_addf(b, "%s%02d", colon, size / 60 % 60);
    if (parts > 2)
        kap_buf_addf(b, "%s%02d", colon, size % 60);
}

/* Appends the field of `c` or `zone` that a layout element stands for. */
static void add_chunk(struct kap_buf *b, enum chunk chunk, const struct kap_civil *c, const struct kap_local_zone *zone)
{
    const int hour12 = c->hour % 12 == 0 ? 12 : c->hour % 12;
    switch (chunk) {
    case C_LONG_MONTH: kap_buf_adds(b, months[c->month - 1]); break;
    case C_MONTH: kap_buf_addn(b, months[c->month - 1], 3); break;
    case C_NUM_MONTH: kap_buf_addf(b, "%d", c->month); break;
    case C_ZERO_MONTH: kap_buf_addf(b, "%02d", c->month); break;
    case C_LONG_WEEKDAY: kap_buf_adds(b, weekdays[c->weekday]); break;
    case C_WEEKDAY: kap_buf_addn(b, weekdays[c->weekday], 3); break;
    case C_DAY: kap_buf_addf(b, "%d", c->day); break;
    case C_UNDER_DAY: kap_buf_addf(b, "%2d", c->day); break;
    case C_ZERO_DAY: kap_buf_addf(b, "%02d", c->day); break;
    case C_UNDER_YDAY: kap_buf_addf(b, "%3d", c->yday); break;
    case C_ZERO_YDAY: kap_buf_addf(b, "%03d", c->yday); break;
    case C_HOUR: kap_buf_addf(b, "%02d", c->hour); break;
    case C_HOUR12: kap_buf_addf(b, "%d", hour12); break;
    case C_ZERO_HOUR12: kap_buf_addf(b, "%02d", hour12); break;
    case C_MINUTE: kap_buf_addf(b, "%d", c->minute); break;
    case C_ZERO_MINUTE: kap_buf_addf(b, "%02d", c->minute); break;
    case C_SECOND: kap_buf_addf(b, "%d", c->second); break;
    case C_ZERO_SECOND: kap_buf_addf(b, "%02d", c->second); break;
    case C_LONG_YEAR: add_year(b, c->year); break;
    case C_YEAR: kap_buf_addf(b, "%02d", (int)(c->year % 100)); break;
    case C_PM: kap_buf_adds(b, c->hour >= 12 ? "PM" : "AM"); break;
    case C_PM_LOWER: kap_buf_adds(b, c->hour >= 12 ? "pm" : "am"); break;
    case C_TZ: kap_buf_adds(b, zone->name); break;
    case C_ISO_TZ:
    case C_NUM_TZ: add_zone(b, zone->ahead_s, "", 2); break;
    case C_ISO_COLON_TZ:
    case C_NUM_COLON_TZ: add_zone(b, zone->ahead_s, ":", 2); break;
    case C_ISO_SHORT_TZ:
    case C_NUM_SHORT_TZ: add_zone(b, zone->ahead_s, "", 1); break;
    case C_ISO_SECONDS_TZ:
    case C_NUM_SECONDS_TZ: add_zone(b, zone->ahead_s, "", 3); break;
    case C_ISO_COLON_SECONDS_TZ:
    case C_NUM_COLON_SECONDS_TZ: add_zone(b, zone->ahead_s, ":", 3); break;
    }
}

/* If the layout `s` starts with a fraction of a second, such as ".000" or ",999" with no other digit after it, returns
 * its number of digits. Otherwise returns 0. */
static size_t match_fraction(struct kap_str s)
{
    if (s.n < 2 || (s.p[0] != '.' && s.p[0] != ',') || (s.p[1] != '0' && s.p[1] != '9'))
        return 0;
    size_t i = 1;
    while (i < s.n && s.p[i] == s.p[1])
        i++;
    return i < s.n && s.p[i] >= '0' && s.p[i] <= '9' ? 0 : i - 1;
}

void kap_civil_format(struct kap_buf *b, struct kap_civil c, struct kap_str layout, const struct kap_local_zone *zone)
{
    while (layout.n) {
        size_t used = 1;
        const size_t digits = match_fraction(layout);
        const int i = match_chunk(layout);
        if (digits) {
            add_nsec(b, c.nsec, (int)KAP_MIN(digits, 9), layout.p[1] == '9', layout.p[0]);
            used = digits + 1;
        } else if (i >= 0) {
            if (layout.p[0] == 'Z' && zone->ahead_s == 0)
                kap_buf_addc(b, 'Z');
            else
                add_chunk(b, chunks[i].chunk, &c, zone);
            used = strlen(chunks[i].text);
        } else {
            kap_buf_addc(b, layout.p[0]);
        }
        layout.p += used;
        layout.n -= used;
    }
}

void kap_time_format(struct kap_buf *b, int64_t time_ns, struct kap_str layout)
{
    static const struct kap_local_zone utc = { 0, "UTC" };
    kap_civil_format(b, kap_civil(time_ns), layout, &utc);
}

/* Returns the time since 0001-01-01, from which Go counts, modulo `d_ns`. That time overflows 64 bits, so the remainder
 * of the Unix epoch is computed separately. Multiples and divisors of a second need no 128-bit division for that. */
static int64_t remainder_since_year_one(int64_t t_ns, int64_t d_ns)
{
    const int64_t epoch_s = 62135596800;
    uint64_t rest = 0;
    if (d_ns % KAP_S == 0)
        rest = (uint64_t)(epoch_s % (d_ns / KAP_S) * KAP_S);
    else if (KAP_S % d_ns != 0)
        rest = (uint64_t)((__int128)epoch_s * KAP_S % d_ns);
    const int64_t since_epoch = t_ns % d_ns;
    rest += (uint64_t)(since_epoch < 0 ? since_epoch + d_ns : since_epoch);
    return (int64_t)(rest < (uint64_t)d_ns ? rest : rest - (uint64_t)d_ns);
}

int64_t kap_time_truncate(int64_t t_ns, int64_t d_ns)
{
    return d_ns <= 0 ? t_ns : t_ns - remainder_since_year_one(t_ns, d_ns);
}

int64_t kap_time_round(int64_t t_ns, int64_t d_ns)
{
    if (d_ns <= 0)
        return t_ns;
    const int64_t r = remainder_since_year_one(t_ns, d_ns);
    return r < d_ns - r ? t_ns - r : t_ns + (d_ns - r);
}

/* Consecutive calls are mostly for the same minute, within which no zone changes its offset, so each thread caches the
 * last result. */
struct kap_local_zone kap_local_zone(int64_t time_ns)
{
    static _Thread_local struct {
        bool known;
        int64_t minute;
        struct kap_local_zone zone;
    } last;
    const int64_t minute = floor_div(time_ns, KAP_MINUTE);
    if (last.known && last.minute == minute)
        return last.zone;
    const time_t seconds = (time_t)(minute * 60);
    struct tm tm;
    last.zone = (struct kap_local_zone){ 0, "UTC" };
    if (localtime_r(&seconds, &tm)) {
        last.zone.ahead_s = (int)tm.tm_gmtoff;
        (void)snprintf(last.zone.name, sizeof last.zone.name, "%s", tm.tm_zone);
    }
    last.minute = minute;
    last.known = true;
    return last.zone;
}

struct kap_civil kap_local_civil(int64_t time_ns)
{
    return kap_civil(time_ns + kap_local_zone(time_ns).ahead_s * KAP_S);
}

void kap_local_format(struct kap_buf *b, int64_t time_ns, struct kap_str layout)
{
    const struct kap_local_zone zone = kap_local_zone(time_ns);
    kap_civil_format(b, kap_local_civil(time_ns), layout, &zone);
}

/* Parses exactly `digits` decimal digits, and advances *s past them. Returns false if they are not there. */
static bool take_number(struct kap_str *s, size_t digits, int64_t *ret)
{
    if (s->n < digits)
        return false;
    *ret = 0;
    for (size_t i = 0; i < digits; i++) {
        if (s->p[i] < '0' || s->p[i] > '9')
            return false;
        *ret = *ret * 10 + (s->p[i] - '0');
    }
    s->p += digits;
    s->n -= digits;
    return true;
}

/* Advances *s by one character and returns true if that character is among those of `any`. */
static bool take_char(struct kap_str *s, const char *any)
{
    if (!s->n || !s->p[0] || !strchr(any, s->p[0]))
        return false;
    s->p++;
    s->n--;
    return true;
}

/* Parses the zone of an RFC 3339 time, "Z" or "+hh:mm". Returns false if it is invalid or is not the end of *s. */
static bool take_zone(struct kap_str *s, int64_t *ret_offset_ns)
{
    *ret_offset_ns = 0;
    if (take_char(s, "Zz"))
        return s->n == 0;
    const bool minus = s->n && s->p[0] == '-';
    int64_t hours, minutes;
    if (!take_char(s, "+-") || !take_number(s, 2, &hours) || !take_char(s, ":") || !take_number(s, 2, &minutes))
        return false;
    *ret_offset_ns = (minus ? -1 : 1) * (hours * KAP_HOUR + minutes * KAP_MINUTE);
    return s->n == 0 && hours < 24 && minutes < 60;
}

/* Parses an RFC 3339 time. With `is_end`, a year that is too late gives KAP_LATEST_END_NS. */
static enum kap_status parse_rfc3339(struct kap_str s, bool is_end, int64_t *ret_ns, struct kap_error *err)
{
    static const char month_days[] = { 31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31 };
    const struct kap_str whole = s;
    int64_t v[6], offset, nsec = 0;
    static const size_t width[] = { 4, 2, 2, 2, 2, 2 };
    static const char *const after[] = { "-", "-", "Tt ", ":", ":", "" };
    bool ok = true;
    for (int i = 0; ok && i < 6; i++)
        ok = take_number(&s, width[i], &v[i]) && (i == 5 || take_char(&s, after[i]));
    if (ok && take_char(&s, ".,")) {
        int digits = 0;
        int64_t digit;
        for (; take_number(&s, 1, &digit); digits++)
            if (digits < 9)
                nsec = nsec * 10 + digit;
        ok = digits > 0;
        for (; digits < 9; digits++)
            nsec *= 10;
    }
    ok = ok && take_zone(&s, &offset) && v[1] >= 1 && v[1] <= 12 && v[2] >= 1 && v[2] <= month_days[v[1] - 1] &&
         v[3] < 24 && v[4] < 60 && v[5] < 60;
    if (!ok)
        return kap_fail(err, KAP_EINVAL, "'%.*s' is not a time of the form 2006-01-02T15:04:05Z", KAP_STR_ARG(whole));
    if (is_end && v[0] >= 2262) {
        *ret_ns = KAP_LATEST_END_NS;
        return KAP_OK;
    }
    if (v[0] < 1678 || v[0] >= 2262)
        return kap_fail(err, KAP_EINVAL, "'%.*s' is out of range: the year must be from 1678 to 2261",
                        KAP_STR_ARG(whole));
    const struct kap_civil c = { .year = v[0],
                                 .month = (int)v[1],
                                 .day = (int)v[2],
                                 .hour = (int)v[3],
                                 .minute = (int)v[4],
                                 .second = (int)v[5],
                                 .nsec = (int)nsec };
    const int64_t ns = kap_civil_ns(&c);
    if (kap_civil(ns).day != c.day)
        return kap_fail(err, KAP_EINVAL, "'%.*s': that year has no February 29", KAP_STR_ARG(whole));
    *ret_ns = ns - offset;
    return KAP_OK;
}

enum kap_status kap_time_parse_rfc3339(struct kap_str s, int64_t *ret_ns, struct kap_error *err)
{
    return parse_rfc3339(s, false, ret_ns, err);
}

enum kap_status kap_time_parse_end(struct kap_str s, int64_t *ret_ns, struct kap_error *err)
{
    return parse_rfc3339(s, true, ret_ns, err);
}

static bool can_load_zone(struct kap_str name)
{
    struct kap_tz *tz = NULL;
    const bool known = kap_tz_new(name, &tz, NULL) == KAP_OK;
    kap_tz_free(tz);
    return known;
}

bool kap_time_zone_known(struct kap_str name)
{
    /* Every database of zones has Etc/UTC. Without a database, no name can be refused. */
    return kap_str_is(name, "Local") || can_load_zone(name) || !can_load_zone(KAP_STR("Etc/UTC"));
}

/* --- Parsing by a layout --- */

/* A text that is being parsed, and the fields that it has had so far. */
struct layout_reader {
    struct kap_str rest;
    struct kap_civil c;
    int ahead_s;
    enum { NO_HALF, MORNING, AFTERNOON } half;
    /* The text does not fit. Later reads do no harm, so this is checked only at the end. */
    bool is_bad;
};

static void skip_bytes(struct kap_str *s, size_t n)
{
    *s = kap_strn(s->p + n, s->n - n);
}

/* Removes the character from the start of `s`. Returns false if it is not there. */
static bool skip_character(struct kap_str *s, char c)
{
    const bool is_there = s->n && s->p[0] == c;
    skip_bytes(s, is_there);
    return is_there;
}

static bool has_digit_at(struct kap_str s, size_t i)
{
    return i < s.n && s.p[i] >= '0' && s.p[i] <= '9';
}

/* Reads a number of `least` to `most` digits that lies between `min` and `max`. */
static int read_layout_number(struct layout_reader *r, size_t least, size_t most, int min, int max)
{
    int value = 0;
    size_t n = 0;
    for (; n < most && has_digit_at(r->rest, n); n++)
        value = value * 10 + r->rest.p[n] - '0';
    skip_bytes(&r->rest, n);
    r->is_bad |= n < least || value < min || value > max;
    return value;
}

/* Reads one of the `n` names in any case, cut to `length` letters, and returns its index. */
static int read_layout_name(struct layout_reader *r, const char *const *names, size_t n, size_t length)
{
    for (size_t i = 0; i < n; i++) {
        const size_t used = KAP_MIN(strlen(names[i]), length);
        if (used <= r->rest.n && strncasecmp(r->rest.p, names[i], used) == 0) {
            skip_bytes(&r->rest, used);
            return (int)i;
        }
    }
    r->is_bad = true;
    return 0;
}

/* Reads a fraction of a second if there is one, and returns its number of digits. */
static size_t read_layout_fraction(struct layout_reader *r)
{
    size_t n = 0;
    if (!has_digit_at(r->rest, 1) || !(skip_character(&r->rest, '.') || skip_character(&r->rest, ',')))
        return 0;
    r->c.nsec = 0;
    for (int unit = 100000000; has_digit_at(r->rest, n); n++, unit /= 10)
        r->c.nsec += (r->rest.p[n] - '0') * unit;
    skip_bytes(&r->rest, n);
    return n;
}

/* Reads an offset from UTC that has the form of the layout element `form`, such as "Z07:00". */
static void read_layout_offset(struct layout_reader *r, const char *form)
{
    r->ahead_s = 0;
    if (*form++ == 'Z' && skip_character(&r->rest, 'Z'))
        return;
    const bool is_west = skip_character(&r->rest, '-');
    r->is_bad |= !is_west && !skip_character(&r->rest, '+');
    for (int unit_s = 3600; *form; form += 2, unit_s /= 60) {
        if (*form == ':')
            r->is_bad |= !skip_character(&r->rest, *form++);
        r->ahead_s += (is_west ? -unit_s : unit_s) * read_layout_number(r, 2, 2, 0, unit_s == 3600 ? 24 : 60);
    }
}

static void skip_zone_name(struct layout_reader *r)
{
    size_t n = 0;
    while (n < r->rest.n && r->rest.p[n] >= 'A' && r->rest.p[n] <= 'Z')
        n++;
    skip_bytes(&r->rest, n);
    r->is_bad |= n < 3 || n > 5;
}

/* Reads the field that a layout element stands for. `form` is the element's text. */
static void read_chunk(struct layout_reader *r, enum chunk chunk, const char *form)
{
    static const char *const halves[] = { "AM", "PM" };
    const size_t least = *form == '0' ? strlen(form) : 1, letters = strlen(form) == 3 ? 3 : SIZE_MAX;
    for (const char *c = form; *c == '_'; c++)
        (void)skip_character(&r->rest, ' ');
    switch (chunk) {
    case C_LONG_MONTH:
    case C_MONTH: r->c.month = 1 + read_layout_name(r, months, KAP_COUNT(months), letters); break;
    case C_NUM_MONTH:
    case C_ZERO_MONTH: r->c.month = read_layout_number(r, least, 2, 1, 12); break;
    case C_LONG_WEEKDAY:
    case C_WEEKDAY: (void)read_layout_name(r, weekdays, KAP_COUNT(weekdays), letters); break;
    case C_DAY:
    case C_UNDER_DAY:
    case C_ZERO_DAY: r->c.day = read_layout_number(r, least, 2, 1, 31); break;
    case C_UNDER_YDAY:
    case C_ZERO_YDAY: r->c.yday = read_layout_number(r, least, 3, 1, 366); break;
    case C_HOUR: r->c.hour = read_layout_number(r, 1, 2, 0, 23); break;
    case C_HOUR12:
    case C_ZERO_HOUR12: r->c.hour = read_layout_number(r, least, 2, 0, 12); break;
    case C_MINUTE:
    case C_ZERO_MINUTE: r->c.minute = read_layout_number(r, least, 2, 0, 59); break;
    case C_SECOND:
    case C_ZERO_SECOND: r->c.second = read_layout_number(r, least, 2, 0, 59); break;
    case C_LONG_YEAR: r->c.year = read_layout_number(r, 4, 4, 1678, 2261); break;
    case C_YEAR: r->c.year = 1969 + (read_layout_number(r, 2, 2, 0, 99) + 31) % 100; break;
    case C_PM:
    case C_PM_LOWER: r->half = read_layout_name(r, halves, KAP_COUNT(halves), 2) ? AFTERNOON : MORNING; break;
    case C_TZ: skip_zone_name(r); break;
    default: read_layout_offset(r, form); break;
    }
}

/* Reads what the start of the layout stands for, and removes that from the layout. */
static void read_layout_part(struct layout_reader *r, struct kap_str *layout)
{
    const size_t digits = match_fraction(*layout);
    const int i = match_chunk(*layout);
    if (digits) {
        r->is_bad |= read_layout_fraction(r) != digits && layout->p[1] == '0';
        skip_bytes(layout, digits + 1);
    } else if (i >= 0) {
        read_chunk(r, chunks[i].chunk, chunks[i].text);
        skip_bytes(layout, strlen(chunks[i].text));
        if ((chunks[i].chunk == C_SECOND || chunks[i].chunk == C_ZERO_SECOND) && !match_fraction(*layout))
            (void)read_layout_fraction(r);
    } else {
        const char literal = layout->p[0];
        r->is_bad |= !skip_character(&r->rest, literal);
        skip_bytes(layout, 1);
        while (literal == ' ' && (skip_character(layout, ' ') || skip_character(&r->rest, ' ')))
            continue;
    }
}

bool kap_time_parse_layout(struct kap_str layout, struct kap_str text, int64_t *ret_ns, int *ret_ahead_s)
{
    struct layout_reader r = { text.n ? text : KAP_STR(""), { .year = 2000, .month = 1, .day = 1 } };
    while (layout.n && !r.is_bad)
        read_layout_part(&r, &layout);
    if (r.is_bad || r.rest.n)
        return false;
    if (r.half != NO_HALF && r.c.hour <= 12)
        r.c.hour = r.c.hour % 12 + (r.half == AFTERNOON ? 12 : 0);
    if (r.c.yday) {
        r.c.month = 1;
        r.c.day = r.c.yday;
    }
    const int64_t local_ns = kap_civil_ns(&r.c);
    const struct kap_civil normal = kap_civil(local_ns);
    *ret_ns = local_ns - r.ahead_s * KAP_S;
    *ret_ahead_s = r.ahead_s;
    return (r.c.yday ? normal.yday : normal.day) == r.c.day;
}
