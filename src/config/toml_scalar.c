/* Parses the unquoted values of TOML: numbers, booleans, dates and times. toml_read_scalar() (config/toml_reader.h)
 * takes the next word of the text, and tries each type in turn. If none fits, the error says how the value was probably
 * meant to be written. */
#include "config/toml_reader.h"

#include "base/containers/buf.h"
#include "base/memory/mem.h"

#include <math.h>

/* --- Numbers --- */

/* Returns 1 if `s` begins with a sign, and otherwise 0. */
static size_t sign_length(struct kap_str s)
{
    return s.n > 0 && (s.p[0] == '+' || s.p[0] == '-');
}

/* Returns the index after the run of digits that starts at `i`. */
static size_t skip_digits(struct kap_str s, size_t i)
{
    while (i < s.n && toml_is_digit(s.p[i]))
        i++;
    return i;
}

/* Returns the length of the optionally signed integer at the start of `s`, or 0 if it has no digits. */
static size_t integer_length(struct kap_str s)
{
    const size_t from = sign_length(s), end = skip_digits(s, from);
    return end == from ? 0 : end;
}

/* Appends `s` to `out` without its underscores. Returns false if one of them is not between two digits or letters. */
static bool strip_underscores(struct kap_str s, struct kap_buf *out)
{
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] != '_')
            kap_buf_addc(out, s.p[i]);
        else if (i == 0 || i + 1 == s.n || !toml_is_alnum(s.p[i - 1]) || !toml_is_alnum(s.p[i + 1]))
            return false;
    }
    return true;
}

/* Parses an unsigned integer with the prefix 0x, 0o or 0b. Returns false if it has no digit, an invalid digit, or
 * overflows. */
static bool parse_radix(struct kap_str s, int64_t *ret)
{
    const int radix = s.p[1] == 'x' ? 16 : s.p[1] == 'o' ? 8 : 2;
    int64_t v = 0;
    for (size_t i = 2; i < s.n; i++) {
        const int digit = kap_hex_digit(s.p[i]);
        if (digit < 0 || digit >= radix || __builtin_mul_overflow(v, radix, &v) || __builtin_add_overflow(v, digit, &v))
            return false;
    }
    *ret = v;
    return s.n > 2;
}

static bool parse_integer(struct kap_str s, int64_t *ret)
{
    if (s.n > 1 && s.p[0] == '0' && (s.p[1] == 'x' || s.p[1] == 'o' || s.p[1] == 'b'))
        return parse_radix(s, ret);
    return s.n > 0 && integer_length(s) == s.n && kap_str_to_i64(s, ret);
}

/* Returns whether `s` is an integer followed by a fraction, an exponent or both. */
static bool is_float(struct kap_str s)
{
    const size_t whole = integer_length(s);
    size_t i = whole;
    if (i < s.n && s.p[i] == '.') {
        const size_t from = i + 1;
        i = skip_digits(s, from);
        if (i == from)
            return false;
    }
    if (i < s.n && (s.p[i] | 0x20) == 'e') {
        const size_t from = i + 1 + sign_length(kap_strn(s.p + i + 1, s.n - i - 1));
        i = skip_digits(s, from);
        if (i == from)
            return false;
    }
    return whole > 0 && i > whole && i == s.n;
}

static bool parse_float(struct kap_str s, double *ret)
{
    const struct kap_str name = kap_strn(s.p + sign_length(s), s.n - sign_length(s));
    if (kap_str_is(name, "inf") || kap_str_is(name, "nan") || is_float(s))
        return kap_str_to_f64(s, ret);
    return false;
}

/* --- Dates and times, which are only recognised, because no configuration key has this type --- */

/* Returns whether `s` has a two-digit number from `low` to `high` at index `i`. */
static bool has_two_digits(struct kap_str s, size_t i, int low, int high)
{
    if (i + 2 > s.n || !toml_is_digit(s.p[i]) || !toml_is_digit(s.p[i + 1]))
        return false;
    const int v = (s.p[i] - '0') * 10 + (s.p[i + 1] - '0');
    return v >= low && v <= high;
}

/* Returns the length of the time HH:MM:SS[.digits] at the start of `s`, or 0 if there is none. */
static size_t clock_length(struct kap_str s)
{
    if (!has_two_digits(s, 0, 0, 23) || s.n < 8 || s.p[2] != ':' || !has_two_digits(s, 3, 0, 59) || s.p[5] != ':' ||
        !has_two_digits(s, 6, 0, 60))
        return 0;
    if (s.n == 8 || s.p[8] != '.')
        return 8;
    const size_t end = skip_digits(s, 9);
    return end == 9 ? 0 : end;
}

static bool begins_with_date(struct kap_str s)
{
    return s.n >= 10 && skip_digits(s, 0) == 4 && s.p[4] == '-' && has_two_digits(s, 5, 1, 12) && s.p[7] == '-' &&
           has_two_digits(s, 8, 1, 31);
}

/* Returns whether `s` is empty, "Z", or an offset such as "+02:00". */
static bool is_zone(struct kap_str s)
{
    if (s.n <= 1)
        return s.n == 0 || (s.p[0] | 0x20) == 'z';
    return s.n == 6 && sign_length(s) && has_two_digits(s, 1, 0, 23) && s.p[3] == ':' && has_two_digits(s, 4, 0, 59);
}

/* Returns whether `s` is a date, a time of day, or both with an optional zone. */
static bool is_time(struct kap_str s)
{
    if (!begins_with_date(s))
        return s.n > 0 && clock_length(s) == s.n;
    if (s.n == 10)
        return true;
    const struct kap_str clock = kap_strn(s.p + 11, s.n - 11);
    const size_t n = clock_length(clock);
    return ((s.p[10] | 0x20) == 't' || s.p[10] == ' ') && n > 0 && is_zone(kap_strn(clock.p + n, clock.n - n));
}

/* --- Determining the type --- */

/* Returns whether `s` is a boolean as YAML and other languages spell it, such as "True" or "yes". */
static bool is_boolean_word(struct kap_str s)
{
    static const char *const words[] = { "true", "false", "yes", "no", "on", "off" };
    for (size_t i = 0; i < KAP_COUNT(words); i++)
        if (kap_str_is_nocase(s, words[i]))
            return true;
    return false;
}

/* Returns whether `s` was probably meant as a number, such as ".5", "1." or "1__0". "10.0.0.1" and "10s" were probably
 * meant as strings. */
static bool is_misspelt_number(struct kap_str s)
{
    size_t points = 0;
    for (size_t i = sign_length(s); i < s.n; i++) {
        if (!toml_is_digit(s.p[i]) && s.p[i] != '_' && s.p[i] != '.')
            return false;
        points += s.p[i] == '.';
    }
    return points < 2;
}

/* Reports the invalid value `s`, with advice on how to write it. */
static enum kap_status fail_invalid_value(struct toml_reader *r, int column, struct kap_str s)
{
    int64_t i;
    const char *advice = "a string needs quotes";
    if (is_boolean_word(s))
        advice = "booleans are written true and false";
    else if (integer_length(s) == s.n && !kap_str_to_i64(s, &i))
        advice = "it has more than 64 bits";
    else if (is_misspelt_number(s))
        advice = "numbers are written as 1200, -5 or 0.5";
    const struct kap_str shown = kap_utf8_cut(s, 60);
    return TOML_FAIL_AT(r, r->line, column, "invalid value '%.*s'; %s", KAP_STR_ARG(shown), advice);
}

static bool is_scalar_char(char c)
{
    return toml_is_bare(c) || c == '+' || c == '.' || c == ':';
}

enum kap_status toml_read_scalar(struct toml_reader *r, struct kap_toml *v)
{
    const char *start = r->p;
    const int column = toml_column(r);
    while (is_scalar_char(toml_peek(r)))
        r->p++;
    if (r->p == start)
        return TOML_EXPECTED(r, "a value");
    /* A date and time such as "1979-05-27 07:32:00" is the only unquoted value that contains a space. */
    if (r->p - start == 10 && begins_with_date(kap_strn(start, 10)) && r->end - r->p > 2 && *r->p == ' ' &&
        toml_is_digit(r->p[1])) {
        r->p++;
        while (is_scalar_char(toml_peek(r)))
            r->p++;
    }
    const struct kap_str s = kap_strn(start, (size_t)(r->p - start));
    KAP_AUTO_BUF struct kap_buf digits = { 0 };
    const bool has_valid_underscores = strip_underscores(s, &digits);
    const struct kap_str number = kap_buf_str(&digits);
    if (kap_str_is(s, "true") || kap_str_is(s, "false")) {
        v->kind = KAP_TOML_BOOL;
        v->b = s.p[0] == 't';
    } else if (has_valid_underscores && parse_integer(number, &v->i)) {
        v->kind = KAP_TOML_INT;
    } else if (has_valid_underscores && parse_float(number, &v->f)) {
        v->kind = KAP_TOML_FLOAT;
    } else if (is_time(s)) {
        v->kind = KAP_TOML_TIME;
        v->s = kap_arena_str(r->arena, s);
    } else {
        return fail_invalid_value(r, column, s);
    }
    return KAP_OK;
}
