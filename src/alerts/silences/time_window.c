/* Parses, writes and evaluates time windows such as "mon-fri 22:00-06:00" (see time_window.h). The parser
 * accepts the many ways in which people write them. Each take_ function removes what it has read from the beginning of
 * the text, with the white space before it. If it finds nothing, the text is unchanged. */
#include "alerts/silences/time_window.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"

#include <strings.h>

enum { DAY_MINUTES = 1440, WEEK = 7 };
#define DAY_NS (24 * KAP_HOUR)
enum { SPAN_WINDOWS = 3 }; /* A range over several days has its first day, its whole days, and its last day. */

static const char *const day_names[WEEK] = { "sundays",   "mondays", "tuesdays", "wednesdays",
                                             "thursdays", "fridays", "saturdays" };

/* The occurrences of a weekday in its month. Occurrence i has the bit WEEK + i in the `days` of a window. */
enum { OCCURRENCES = 6, LAST_OCCURRENCE = 5 };
static const struct {
    const char *name, *word;
} occurrences[OCCURRENCES] = { { "1st", "first" },  { "2nd", "second" }, { "3rd", "third" },
                               { "4th", "fourth" }, { "5th", "fifth" },  { "last", "last" } };

/* --- Tokens --- */

static void advance(struct kap_str *s, size_t n)
{
    *s = kap_strn(s->p + n, s->n - n);
}

/* Also accepts non-breaking and thin spaces, which text copied from documents and web pages has. */
static bool is_space(uint32_t rune)
{
    return rune == ' ' || (rune >= '\t' && rune <= '\r') || rune == 0xa0 || (rune >= 0x2002 && rune <= 0x200a) ||
           rune == 0x202f;
}

static struct kap_str skip_spaces(struct kap_str s)
{
    uint32_t rune;
    for (size_t n; (n = kap_utf8_decode(s.p, s.n, &rune)) > 0 && is_space(rune);)
        advance(&s, n);
    return s;
}

static bool is_at_end(struct kap_str s)
{
    return skip_spaces(s).n == 0;
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* Returns the ASCII letters at the beginning of the text. */
static struct kap_str first_word(struct kap_str s)
{
    size_t n = 0;
    while (n < s.n && (s.p[n] | 0x20) >= 'a' && (s.p[n] | 0x20) <= 'z')
        n++;
    return kap_strn(s.p, n);
}

static bool take_word(struct kap_str *s, const char *word)
{
    struct kap_str rest = skip_spaces(*s);
    if (!kap_str_is_nocase(first_word(rest), word))
        return false;
    advance(&rest, strlen(word));
    *s = rest;
    return true;
}

/* Takes one of the characters in `signs`. */
static bool take_sign(struct kap_str *s, const char *signs)
{
    struct kap_str rest = skip_spaces(*s);
    if (rest.n == 0 || rest.p[0] == '\0' || !strchr(signs, rest.p[0]))
        return false;
    advance(&rest, 1);
    *s = rest;
    return true;
}

/* Takes the separator of a range: a hyphen, a dash, a minus sign, "to" or "through". */
static bool take_dash(struct kap_str *s)
{
    struct kap_str rest = skip_spaces(*s);
    uint32_t rune;
    const size_t n = kap_utf8_decode(rest.p, rest.n, &rune);
    if (n == 0 || !(rune == '-' || (rune >= 0x2010 && rune <= 0x2015) || rune == 0x2212))
        return take_word(s, "to") || take_word(s, "through");
    advance(&rest, n);
    *s = rest;
    return true;
}

/* Takes the separator of a list: punctuation such as a comma, "and", or both. */
static bool take_comma(struct kap_str *s)
{
    const bool has_sign = take_sign(s, ",;&/");
    return take_word(s, "and") || has_sign;
}

/* Takes a day, such as "mon", "Tues.", "Friday" or "sundays": at least three letters of its name, and no others. */
static bool take_day(struct kap_str *s, int *ret)
{
    struct kap_str rest = skip_spaces(*s);
    const struct kap_str word = first_word(rest);
    for (int d = 0; d < WEEK && word.n >= 3; d++) {
        if (strncasecmp(word.p, day_names[d], word.n) != 0 && !(d == 3 && kap_str_is_nocase(word, "weds")))
            continue;
        advance(&rest, word.n + (word.n < rest.n && rest.p[word.n] == '.'));
        *s = rest;
        *ret = d;
        return true;
    }
    return false;
}

/* Takes a time of day, such as "22:00", "6:30" or "24:00". */
static bool take_time(struct kap_str *s, int *ret_minute)
{
    struct kap_str rest = skip_spaces(*s);
    size_t n = 0;
    int hour = 0;
    for (; n < 2 && n < rest.n && is_digit(rest.p[n]); n++)
        hour = hour * 10 + rest.p[n] - '0';
    if (n == 0 || rest.n < n + 3 || rest.p[n] != ':' || !is_digit(rest.p[n + 1]) || !is_digit(rest.p[n + 2]))
        return false;
    const int minute = (rest.p[n + 1] - '0') * 10 + rest.p[n + 2] - '0';
    if (minute >= 60 || hour * 60 + minute > DAY_MINUTES)
        return false;
    advance(&rest, n + 3);
    *s = rest;
    *ret_minute = hour * 60 + minute;
    return true;
}

/* --- Parsing windows --- */

/* Takes a list of days and ranges, such as "mon-fri, sun". Returns their bits, or 0 if the text does not begin with a
 * day. */
static unsigned take_days(struct kap_str *s)
{
    unsigned days = 0;
    for (int first; take_day(s, &first); (void)take_comma(s)) {
        struct kap_str rest = *s;
        int last = first;
        if (take_dash(&rest) && take_day(&rest, &last))
            *s = rest;
        for (int d = first; d != last; d = (d + 1) % WEEK)
            days |= 1U << d;
        days |= 1U << last;
    }
    return days;
}

/* Takes an occurrence such as "2nd" or "second". Returns its bit, or 0 if the text does not begin with one. */
static unsigned take_occurrence(struct kap_str *s)
{
    for (int i = 0; i < OCCURRENCES; i++) {
        const struct kap_str rest = skip_spaces(*s);
        if (take_word(s, occurrences[i].word))
            return 1U << (WEEK + i);
        if (rest.n == 0 || rest.p[0] != occurrences[i].name[0])
            continue;
        struct kap_str suffix = kap_strn(rest.p + 1, rest.n - 1);
        if (take_word(&suffix, occurrences[i].name + 1)) {
            *s = suffix;
            return 1U << (WEEK + i);
        }
    }
    return 0;
}

/* Like take_days(), but the days may follow their occurrences in the month, as in "1st and 3rd tue". */
static unsigned take_monthly_days(struct kap_str *s)
{
    struct kap_str rest = *s;
    unsigned bits = 0;
    for (unsigned bit; (bit = take_occurrence(&rest)); (void)take_comma(&rest))
        bits |= bit;
    const unsigned days = take_days(&rest);
    if (days == 0)
        return 0;
    *s = rest;
    return bits | days;
}

/* Takes one window. If the text names no days, `w` keeps those that it has. On failure, `s` is left where parsing
 * stopped. */
static bool take_window(struct kap_str *s, enum kap_times form, bool is_first, struct kap_window *w)
{
    const unsigned days = form == KAP_TIMES_MONTHLY_RANGES ? take_monthly_days(s) : take_days(s);
    if (days) {
        w->days = days;
        (void)take_sign(s, ":");
    }
    w->to_minute = DAY_MINUTES;
    if (!take_time(s, &w->from_minute))
        return false;
    if (form == KAP_TIMES_MOMENTS || (form == KAP_TIMES_OPEN_RANGES && is_first && is_at_end(*s)))
        return true;
    return take_dash(s) && take_time(s, &w->to_minute);
}

/* Takes a range that has a day at both ends, such as "fri 18:00 - mon 08:00". Stores the windows that it consists of,
 * and returns their number, or 0 if the text does not begin with such a range. */
static size_t take_span(struct kap_str *s, struct kap_window ret[SPAN_WINDOWS])
{
    struct kap_str rest = *s;
    int first, last, from_minute, to_minute;
    size_t n = 0;
    if (!take_day(&rest, &first) || !take_time(&rest, &from_minute) || !take_dash(&rest) || !take_day(&rest, &last) ||
        !take_time(&rest, &to_minute))
        return 0;
    if (from_minute == DAY_MINUTES && to_minute == 0 && last == (first + 1) % WEEK) /* This range is empty. */
        return 0;
    *s = rest;
    if (first == last && from_minute < to_minute) {
        ret[n++] = (struct kap_window){ 1U << first, from_minute, to_minute };
        return n;
    }
    unsigned whole_days = 0;
    for (int d = (first + 1) % WEEK; d != last; d = (d + 1) % WEEK)
        whole_days |= 1U << d;
    if (from_minute < DAY_MINUTES)
        ret[n++] = (struct kap_window){ 1U << first, from_minute, DAY_MINUTES };
    if (whole_days)
        ret[n++] = (struct kap_window){ whole_days, 0, DAY_MINUTES };
    if (to_minute > 0)
        ret[n++] = (struct kap_window){ 1U << last, 0, to_minute };
    return n;
}

/* Fails with a message that quotes the text, and the `rest` of it that was not understood. */
static enum kap_status fail_syntax(struct kap_str text, struct kap_str rest, enum kap_times form, struct kap_error *err)
{
    enum { QUOTED = 80 };
    const char *example = form == KAP_TIMES_MOMENTS ? "mon 09:00" : "mon-fri 08:00-18:00";
    text = kap_utf8_cut(text, QUOTED);
    rest = kap_utf8_cut(skip_spaces(rest), QUOTED);
    if (rest.n == 0)
        return kap_fail(err, KAP_EINVAL, "must be like \"%s\", but \"%.*s\" is incomplete%s", example,
                        KAP_STR_ARG(text), form == KAP_TIMES_MOMENTS ? "" : " (a whole day is 00:00-24:00)");
    return kap_fail(err, KAP_EINVAL, "must be like \"%s\", but \"%.*s\" is not understood at \"%.*s\"", example,
                    KAP_STR_ARG(text), KAP_STR_ARG(rest));
}

/* Parses all windows of one JSON string, and appends them to the `n` windows in `ret`. */
static enum kap_status read_text(const json_t *v, enum kap_times form, struct kap_window *ret, size_t *n,
                                 struct kap_error *err)
{
    if (!json_is_string(v))
        return kap_fail(err, KAP_EINVAL, "must be a text or a list of texts");
    const struct kap_str text = kap_strn(json_string_value(v), json_string_length(v));
    struct kap_str s = text;
    struct kap_window w = { .days = KAP_WINDOW_WEEKDAYS };
    for (bool is_first = true;; is_first = false) {
        const struct kap_str begin = s;
        struct kap_window found[SPAN_WINDOWS];
        size_t nfound = form == KAP_TIMES_MOMENTS ? 0 : take_span(&s, found);
        if (nfound)
            w.days = 0; /* A time that follows it must name its days. */
        else if (take_window(&s, form, is_first, &w) && w.days)
            found[nfound++] = w;
        else
            return fail_syntax(text, w.days ? s : begin, form, err);
        if (*n + nfound > KAP_WINDOWS_MAX)
            return kap_fail(err, KAP_ELIMIT, "must have at most %d times", KAP_WINDOWS_MAX);
        memcpy(&ret[*n], found, nfound * sizeof *found);
        *n += nfound;
        if (is_at_end(s))
            return KAP_OK;
        /* Two times with only a space between them are refused, because they may be a range as well as a list. */
        if (!take_comma(&s) && first_word(skip_spaces(s)).n == 0)
            return fail_syntax(text, s, form, err);
    }
}

enum kap_status kap_windows_read(const json_t *json, enum kap_times form, struct kap_window ret[KAP_WINDOWS_MAX],
                                 size_t *ret_n, struct kap_error *err)
{
    size_t n = 0;
    if (!json_is_array(json))
        KAP_TRY(read_text(json, form, ret, &n, err));
    for (size_t i = 0; i < json_array_size(json); i++)
        KAP_TRY(
            read_text(json_array_get(json, i), form == KAP_TIMES_OPEN_RANGES ? KAP_TIMES_RANGES : form, ret, &n, err));
    *ret_n = n;
    return KAP_OK;
}

static enum kap_status read_days(const json_t *v, unsigned *ret, struct kap_error *err)
{
    if (v && !json_is_string(v))
        return kap_fail(err, KAP_EINVAL, "\"days\" must be a string");
    const struct kap_str text = v ? kap_strn(json_string_value(v), json_string_length(v)) : KAP_STR("");
    struct kap_str s = text;
    const unsigned days = take_monthly_days(&s);
    if (!is_at_end(s))
        return kap_fail(err, KAP_EINVAL, "\"days\" are like \"mon-fri\", \"sat,sun\" or \"2nd tue\", not \"%.*s\"",
                        KAP_STR_ARG(text));
    *ret = days ? days : KAP_WINDOW_WEEKDAYS;
    return KAP_OK;
}

static enum kap_status read_minute(const char *key, const json_t *v, int default_minute, int *ret,
                                   struct kap_error *err)
{
    struct kap_str s = json_is_string(v) ? kap_strn(json_string_value(v), json_string_length(v)) : KAP_STR("");
    *ret = default_minute;
    if (!v || (take_time(&s, ret) && is_at_end(s)))
        return KAP_OK;
    return kap_fail(err, KAP_EINVAL, "\"%s\" must be a time of the day like \"22:00\"", key);
}

enum kap_status kap_window_read(const json_t *json, struct kap_window *ret, struct kap_error *err)
{
    const char *key;
    json_t *v;
    if (!json_is_object(json))
        return kap_fail(err, KAP_EINVAL, "a window is an object with \"days\", \"from\" and \"to\"");
    json_object_foreach((json_t *)(uintptr_t)json, key, v)
    {
        if (strcmp(key, "days") != 0 && strcmp(key, "from") != 0 && strcmp(key, "to") != 0)
            return kap_fail(err, KAP_EINVAL, "a window has \"days\", \"from\" and \"to\", not \"%s\"", key);
    }
    KAP_TRY(read_days(json_object_get(json, "days"), &ret->days, err));
    KAP_TRY(read_minute("from", json_object_get(json, "from"), 0, &ret->from_minute, err));
    return read_minute("to", json_object_get(json, "to"), DAY_MINUTES, &ret->to_minute, err);
}

/* --- Writing and evaluating --- */

/* Appends the days as a list with commas, beginning with Monday. Their occurrences in the month come first. */
static void add_days(const struct kap_window *w, struct kap_buf *out)
{
    for (int i = 0; i < OCCURRENCES; i++)
        if (w->days >> (WEEK + i) & 1)
            kap_buf_addf(out, "%s%c", occurrences[i].name, w->days >> (WEEK + i + 1) ? ',' : ' ');
    const size_t before = out->n;
    for (int i = 1; i <= 7; i++)
        if (w->days >> i % 7 & 1)
            kap_buf_addf(out, "%s%.3s", out->n > before ? "," : "", day_names[i % 7]);
}

static void add_minute(int minute, struct kap_buf *out)
{
    kap_buf_addf(out, "%02d:%02d", minute / 60, minute % 60);
}

static void write_minute(struct kap_json *j, const char *key, int minute)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    add_minute(minute, &b);
    kap_json_member_str(j, key, kap_buf_str(&b));
}

void kap_window_json(const struct kap_window *w, struct kap_json *j)
{
    kap_json_object(j);
    if (w->days != KAP_WINDOW_WEEKDAYS) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        add_days(w, &b);
        kap_json_member_str(j, "days", kap_buf_str(&b));
    }
    write_minute(j, "from", w->from_minute);
    write_minute(j, "to", w->to_minute);
    kap_json_object_end(j);
}

void kap_window_text(const struct kap_window *w, struct kap_buf *ret)
{
    if (w->days != KAP_WINDOW_WEEKDAYS) {
        add_days(w, ret);
        kap_buf_addc(ret, ' ');
    }
    add_minute(w->from_minute, ret);
    kap_buf_addc(ret, '-');
    add_minute(w->to_minute, ret);
}

/* Returns whether the window begins on the day of a local time. */
static bool begins_on(const struct kap_window *w, int64_t local_ns)
{
    const struct kap_civil c = kap_civil(local_ns);
    const unsigned wanted = w->days >> WEEK;
    if (!(w->days >> c.weekday & 1))
        return false;
    return wanted == 0 || wanted >> (c.day - 1) / WEEK & 1 ||
           (wanted >> LAST_OCCURRENCE && kap_civil(local_ns + WEEK * DAY_NS).month != c.month);
}

bool kap_window_contains(const struct kap_window *w, const struct kap_tz *tz, int64_t time_ns)
{
    const int64_t local_ns = time_ns + kap_tz_ahead_s(tz, time_ns) * KAP_S;
    const struct kap_civil c = kap_civil(local_ns);
    const int minute = c.hour * 60 + c.minute;
    if (w->from_minute < w->to_minute)
        return minute >= w->from_minute && minute < w->to_minute && begins_on(w, local_ns);
    return (minute >= w->from_minute && begins_on(w, local_ns)) ||
           (minute < w->to_minute && begins_on(w, local_ns - DAY_NS));
}
