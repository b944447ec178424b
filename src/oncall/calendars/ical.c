/* Parses the syntax of iCalendar (ical.h). The text is unfolded into lines, each line is split into name, parameters
 * and value, and the BEGIN and END lines build a tree of components. */
#include "oncall/calendars/ical.h"

#include "base/memory/mem.h"
#include "base/text/text.h"

/* --- Lines --- */

/* Returns the length of the line break (CRLF, CR or LF) at offset `i`, or 0 if there is none. */
static size_t line_end_bytes(struct kap_str text, size_t i)
{
    if (text.p[i] == '\r')
        return i + 1 < text.n && text.p[i + 1] == '\n' ? 2 : 1;
    return text.p[i] == '\n';
}

/* Returns the text with its folded lines joined, and each line ended by a line feed. A line that begins with a space or
 * tab continues the previous one, possibly in the middle of a UTF-8 character. */
static struct kap_str unfold(struct kap_str text, struct kap_arena *arena)
{
    char *out = kap_arena_raw(arena, text.n + 1);
    size_t n = 0;
    for (size_t i = 0; i < text.n;) {
        const size_t end = line_end_bytes(text, i);
        if (end == 0) {
            out[n++] = text.p[i++];
            continue;
        }
        i += end;
        if (i < text.n && (text.p[i] == ' ' || text.p[i] == '\t'))
            i++;
        else
            out[n++] = '\n';
    }
    out[n++] = '\n';
    return kap_strn(out, n);
}

/* Returns the length of the text before the first `one` or `other` that is not within quotes, or the whole length if
 * there is none. */
static size_t length_before(struct kap_str s, char one, char other)
{
    bool is_quoted = false;
    size_t n = 0;
    for (; n < s.n && (is_quoted || (s.p[n] != one && s.p[n] != other)); n++)
        is_quoted ^= s.p[n] == '"';
    return n;
}

static struct kap_ical_property split_line(struct kap_str line)
{
    const size_t name = length_before(line, ';', ':'), head = length_before(line, ':', ':');
    const size_t value = KAP_MIN(head + 1, line.n);
    return (struct kap_ical_property){ .name = kap_str_trim(kap_strn(line.p, name)),
                                       .parameters = kap_strn(line.p + name, head - name),
                                       .value = kap_str_trim(kap_strn(line.p + value, line.n - value)) };
}

/* --- Components --- */

/* Limits for the nesting of components, for the lines of a calendar, and for a name quoted in a message. */
enum { MAX_DEPTH = 8, MAX_LINES = 1000000, MAX_QUOTED_BYTES = 40 };

struct parser {
    struct kap_arena *arena;
    /* `open` is the stack of open components. Element 0 stands for the file, and element `depth` is the innermost. */
    struct level {
        struct kap_str name;
        /* Where to link the next nested component. */
        struct kap_ical_component **child;
        /* Where to link the next property. */
        struct kap_ical_property **property;
    } open[MAX_DEPTH + 1];
    size_t depth;
};

static enum kap_status begin_component(struct parser *p, struct kap_str name, struct kap_error *err)
{
    if (p->depth == MAX_DEPTH)
        return kap_fail(err, KAP_ELIMIT, "its components are nested more than %d deep", MAX_DEPTH);
    if (p->depth > 1 && kap_str_is_nocase(name, "VEVENT"))
        return kap_fail(err, KAP_EINVAL, "END:%.*s is missing",
                        KAP_STR_ARG(kap_utf8_cut(p->open[p->depth].name, MAX_QUOTED_BYTES)));
    struct kap_ical_component *c = KAP_ARENA_NEW(p->arena, struct kap_ical_component);
    c->name = kap_arena_str(p->arena, name);
    *p->open[p->depth].child = c;
    p->open[p->depth].child = &c->next;
    p->open[++p->depth] = (struct level){ c->name, &c->children, &c->properties };
    return KAP_OK;
}

/* Closes the innermost component, even if the END line has a misspelt name. The name of an outer component is an error,
 * because it shows that lines are missing. */
static enum kap_status end_component(struct parser *p, struct kap_str name, struct kap_error *err)
{
    const struct kap_str innermost = p->open[p->depth--].name;
    for (size_t i = 1; i <= p->depth && !kap_str_is_nocase(name, innermost.p); i++)
        if (kap_str_is_nocase(name, p->open[i].name.p))
            return kap_fail(err, KAP_EINVAL, "END:%.*s is missing",
                            KAP_STR_ARG(kap_utf8_cut(innermost, MAX_QUOTED_BYTES)));
    return KAP_OK;
}

/* Adds one line to the tree. Lines outside a VCALENDAR are ignored. */
static enum kap_status add_line(struct parser *p, struct kap_ical_property line, struct kap_error *err)
{
    struct level *top = &p->open[p->depth];
    const bool begins = kap_str_is_nocase(line.name, "BEGIN");
    if (line.name.n == 0 || (p->depth == 0 && !(begins && kap_str_is_nocase(line.value, "VCALENDAR"))))
        return KAP_OK;
    if (begins)
        return begin_component(p, line.value, err);
    if (kap_str_is_nocase(line.name, "END"))
        return end_component(p, line.value, err);
    struct kap_ical_property *property = KAP_ARENA_NEW(p->arena, struct kap_ical_property);
    *property = line;
    *top->property = property;
    top->property = &property->next;
    return KAP_OK;
}

enum kap_status kap_ical_parse(struct kap_str text, struct kap_arena *arena, const struct kap_ical_component **ret,
                               struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf decoded = { 0 };
    struct kap_ical_component *first = NULL;
    struct parser p = { .arena = arena, .open[0].child = &first };
    /* Bytes that are not UTF-8 are no error: a line may be folded within a character, and one bad title must not cost
     * all shifts. */
    KAP_TRY(kap_text_convert_marked(&text, &decoded, err));
    struct kap_str rest = unfold(text, arena);
    for (size_t lines = 0; rest.n; lines++) {
        const size_t n = (size_t)((const char *)memchr(rest.p, '\n', rest.n) - rest.p);
        const size_t bom_bytes = kap_utf8_bom_length(kap_strn(rest.p, n));
        if (lines > MAX_LINES)
            return kap_fail(err, KAP_ELIMIT, "the calendar has more than %d lines", MAX_LINES);
        KAP_TRY(add_line(&p, split_line(kap_strn(rest.p + bom_bytes, n - bom_bytes)), err));
        rest = kap_strn(rest.p + n + 1, rest.n - n - 1);
    }
    if (!first)
        return kap_fail(err, KAP_EINVAL, "this is no calendar in iCalendar format");
    if (p.depth)
        return kap_fail(err, KAP_EINVAL, "the calendar is cut short: END:VCALENDAR is missing");
    *ret = first;
    return KAP_OK;
}

const struct kap_ical_property *kap_ical_find(const struct kap_ical_property *p, const char *name)
{
    while (p && !kap_str_is_nocase(p->name, name))
        p = p->next;
    return p;
}

struct kap_str kap_ical_value(const struct kap_ical_component *c, const char *name)
{
    const struct kap_ical_property *p = kap_ical_find(c->properties, name);
    return p ? p->value : KAP_STR("");
}

struct kap_str kap_ical_parameter(const struct kap_ical_property *p, const char *name)
{
    for (struct kap_str rest = p->parameters; rest.n;) {
        rest = kap_strn(rest.p + 1, rest.n - 1); /* Skips the semicolon. */
        const size_t n = length_before(rest, ';', ';'), key = length_before(kap_strn(rest.p, n), '=', '=');
        if (key < n && kap_str_is_nocase(kap_str_trim(kap_strn(rest.p, key)), name)) {
            const struct kap_str v = kap_str_trim(kap_strn(rest.p + key + 1, n - key - 1));
            return v.n >= 2 && v.p[0] == '"' && v.p[v.n - 1] == '"' ? kap_strn(v.p + 1, v.n - 2) : v;
        }
        rest = kap_strn(rest.p + n, rest.n - n);
    }
    return KAP_STR("");
}

/* --- Values --- */

struct kap_str kap_ical_text(struct kap_str value, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf plain = { 0 }, valid = { 0 };
    for (size_t i = 0; i < value.n; i++) {
        const bool is_escaped = value.p[i] == '\\' && i + 1 < value.n;
        const char c = value.p[i += is_escaped];
        kap_buf_addc(&plain, (unsigned char)c < ' ' || (is_escaped && (c == 'n' || c == 'N')) ? ' ' : c);
    }
    kap_text_add_valid(&valid, kap_str_trim(kap_buf_str(&plain)));
    return kap_arena_str(arena, kap_buf_str(&valid));
}

/* Parses exactly `digits` decimal digits. Returns -1 if another character is among them. */
static int parse_digits(const char *p, size_t digits)
{
    int n = 0;
    for (size_t i = 0; i < digits; i++) {
        if (p[i] < '0' || p[i] > '9')
            return -1;
        n = n * 10 + p[i] - '0';
    }
    return n;
}

bool kap_ical_time(struct kap_str value, struct kap_ical_time *ret)
{
    enum { DATE = 8, TIME = 15 };
    const bool is_utc = value.n == TIME + 1 && (value.p[TIME] | 0x20) == 'z';
    if (value.n != DATE && !((value.n == TIME || is_utc) && (value.p[DATE] | 0x20) == 't'))
        return false;
    const struct kap_date date = { parse_digits(value.p, 4), parse_digits(value.p + 4, 2),
                                   parse_digits(value.p + 6, 2) };
    if (date.year < 0 || date.month < 1 || date.month > 12 || kap_day_to_date(kap_date_to_day(date)).day != date.day)
        return false;
    const int clock = value.n == DATE ? 0 : parse_digits(value.p + DATE + 1, 6);
    const int hour = clock / 10000, minute = clock / 100 % 100, second = clock % 100;
    if (clock < 0 || clock > 240000 || minute > 59 || second > 60)
        return false;
    *ret = (struct kap_ical_time){ kap_date_to_day(date) * KAP_DAY_S + hour * 3600 + minute * 60 + second,
                                   value.n == DATE, is_utc };
    return true;
}

bool kap_ical_duration(struct kap_str value, struct kap_ical_duration *ret)
{
    enum { DIGITS = 9 };
    static const struct {
        char letter;
        int days, seconds;
    } units[] = { { 'w', 7, 0 }, { 'd', 1, 0 }, { 'h', 0, 3600 }, { 'm', 0, 60 }, { 's', 0, 1 } };
    struct kap_ical_duration d = { 0 };
    const int sign = value.n && value.p[0] == '-' ? -1 : 1;
    size_t i = value.n && (sign < 0 || value.p[0] == '+'), unit = 0;
    bool in_time = false;
    if (i == value.n || (value.p[i++] | 0x20) != 'p')
        return false;
    while (i < value.n) {
        if (!in_time && (value.p[i] | 0x20) == 't') {
            in_time = true;
            i++;
            continue;
        }
        size_t digits = 0;
        while (i + digits < value.n && digits < DIGITS && parse_digits(value.p + i + digits, 1) >= 0)
            digits++;
        if (digits == 0 || i + digits == value.n)
            return false;
        while (unit < KAP_COUNT(units) && units[unit].letter != (value.p[i + digits] | 0x20))
            unit++;
        if (unit == KAP_COUNT(units) || in_time != (units[unit].seconds > 0))
            return false;
        const int64_t n = (int64_t)sign * parse_digits(value.p + i, digits);
        d.days += n * units[unit].days;
        d.exact_s += n * units[unit++].seconds;
        i += digits + 1;
    }
    *ret = d;
    return unit > 0;
}

/* --- Dates --- */

enum { DAYS_OF_400_YEARS = 146097 };

/* Years begin in March in this calculation, so that a leap day is the last day of its year. */
int64_t kap_date_to_day(struct kap_date date)
{
    enum { DAYS_BEFORE_1970 = 719468 };
    const int64_t year = date.year - (date.month < 3), month = date.month < 3 ? date.month + 9 : date.month - 3;
    const int64_t leap_days = kap_floor_div(year, 4) - kap_floor_div(year, 100) + kap_floor_div(year, 400);
    return year * 365 + leap_days + (153 * month + 2) / 5 + date.day - 1 - DAYS_BEFORE_1970;
}

struct kap_date kap_day_to_date(int64_t day)
{
    struct kap_date date = { (int)(1971 + kap_floor_div(day * 400, DAYS_OF_400_YEARS)), 1, 1 };
    while (kap_date_to_day(date) > day)
        date.year--;
    date.month = KAP_MIN((int)(day - kap_date_to_day(date)) / 28 + 1, 12);
    while (kap_date_to_day(date) > day)
        date.month--;
    date.day = (int)(day - kap_date_to_day(date)) + 1;
    return date;
}
