/* Implements base/time/duration.h, which parses and formats durations in InfluxQL and Go syntax. The error messages
 * imitate those of InfluxQL and of Go's time package. */
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/time/duration.h"

/* The suffix of a unit, and the unit's length in nanoseconds. */
struct unit {
    struct kap_str text;
    int64_t ns;
};

static const struct unit influx_units[] = {
    { { "ms", 2 }, KAP_MS },       { { "u", 1 }, KAP_US },
    { { "\xc2\xb5", 2 }, KAP_US }, { { "s", 1 }, KAP_S },
    { { "m", 1 }, KAP_MINUTE },    { { "h", 1 }, KAP_HOUR },
    { { "d", 1 }, 24 * KAP_HOUR }, { { "w", 1 }, 7 * 24 * KAP_HOUR },
};

static const struct unit go_units[] = {
    { { "ns", 2 }, 1 },      { { "us", 2 }, KAP_US }, { { "\xc2\xb5s", 3 }, KAP_US }, { { "\xce\xbcs", 3 }, KAP_US },
    { { "ms", 2 }, KAP_MS }, { { "s", 1 }, KAP_S },   { { "m", 1 }, KAP_MINUTE },     { { "h", 1 }, KAP_HOUR },
};

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* Returns the longest of the `n` units that `s` starts with, or NULL if it starts with none. */
static const struct unit *match_unit(struct kap_str s, const struct unit *units, size_t n)
{
    const struct unit *best = NULL;
    for (size_t i = 0; i < n; i++)
        if (kap_str_has_prefix(s, units[i].text) && (!best || units[i].text.n > best->text.n))
            best = &units[i];
    return best;
}

enum kap_status kap_duration_parse_influx(struct kap_str s, int64_t *ret_ns, struct kap_error *err)
{
    const struct kap_str whole = s;
    const bool negative = s.n && s.p[0] == '-';
    if (negative)
        s.p++, s.n--;
    if (s.n < 2)
        return kap_fail(err, KAP_EINVAL, "invalid duration");
    int64_t total = 0;
    while (s.n) {
        size_t digits = 0;
        while (digits < s.n && is_digit(s.p[digits]))
            digits++;
        int64_t count, part;
        if (digits == 0 || !kap_str_to_i64(kap_strn(s.p, digits), &count))
            return kap_fail(err, KAP_EINVAL, "invalid duration");
        const struct unit *unit = match_unit(kap_strn(s.p + digits, s.n - digits), influx_units,
                                             KAP_COUNT(influx_units));
        if (!unit)
            return kap_fail(err, KAP_EINVAL, "invalid duration");
        if (__builtin_mul_overflow(count, unit->ns, &part) || __builtin_add_overflow(total, part, &total))
            return kap_fail(err, KAP_EINVAL, "overflowed duration %.*s: choose a smaller duration or INF",
                            KAP_STR_ARG(whole));
        s.p += digits + unit->text.n;
        s.n -= digits + unit->text.n;
    }
    *ret_ns = negative ? -total : total;
    return KAP_OK;
}

/* Parses one part of a Go duration, such as "12.5ms", adds it to *total, and advances *s past it. Fractions of a
 * nanosecond are dropped, as in Go. Returns false for invalid syntax or overflow. */
static bool add_go_part(struct kap_str *s, int64_t *total)
{
    size_t i = 0, digits = 0;
    int64_t count = 0, fraction = 0, ns;
    double scale = 1;
    for (; i < s->n && is_digit(s->p[i]); i++, digits++)
        if (__builtin_mul_overflow(count, 10, &count) || __builtin_add_overflow(count, s->p[i] - '0', &count))
            return false;
    if (i < s->n && s->p[i] == '.')
        for (i++; i < s->n && is_digit(s->p[i]); i++, digits++)
            if (fraction < INT64_MAX / 100) {
                fraction = fraction * 10 + (s->p[i] - '0');
                scale *= 10;
            }
    const struct unit *unit = match_unit(kap_strn(s->p + i, s->n - i), go_units, KAP_COUNT(go_units));
    if (digits == 0 || !unit || __builtin_mul_overflow(count, unit->ns, &ns) ||
        __builtin_add_overflow(ns, (int64_t)((double)fraction * ((double)unit->ns / scale)), &ns) ||
        __builtin_add_overflow(*total, ns, total))
        return false;
    s->p += i + unit->text.n;
    s->n -= i + unit->text.n;
    return true;
}

enum kap_status kap_duration_parse_go(struct kap_str s, int64_t *ret_ns, struct kap_error *err)
{
    const struct kap_str whole = s;
    const bool negative = s.n && s.p[0] == '-';
    if (s.n && (s.p[0] == '-' || s.p[0] == '+'))
        s.p++, s.n--;
    if (kap_str_is(s, "0")) {
        *ret_ns = 0;
        return KAP_OK;
    }
    int64_t total = 0;
    if (s.n == 0)
        return kap_fail(err, KAP_EINVAL, "time: invalid duration \"%.*s\"", KAP_STR_ARG(whole));
    while (s.n) {
        if (add_go_part(&s, &total))
            continue;
        size_t i = 0, unit = 0;
        while (i < s.n && (is_digit(s.p[i]) || s.p[i] == '.'))
            i++;
        while (i + unit < s.n && !is_digit(s.p[i + unit]) && s.p[i + unit] != '.')
            unit++;
        if (i > 0 && unit == 0)
            return kap_fail(err, KAP_EINVAL, "time: missing unit in duration \"%.*s\"", KAP_STR_ARG(whole));
        if (i > 0 && !match_unit(kap_strn(s.p + i, unit), go_units, KAP_COUNT(go_units)))
            return kap_fail(err, KAP_EINVAL, "time: unknown unit \"%.*s\" in duration \"%.*s\"", (int)unit, s.p + i,
                            KAP_STR_ARG(whole));
        return kap_fail(err, KAP_EINVAL, "time: invalid duration \"%.*s\"", KAP_STR_ARG(whole));
    }
    *ret_ns = negative ? -total : total;
    return KAP_OK;
}

void kap_duration_format_influx(struct kap_buf *b, int64_t ns)
{
    static const struct unit largest_first[] = {
        { { "w", 1 }, 7 * 24 * KAP_HOUR }, { { "d", 1 }, 24 * KAP_HOUR }, { { "h", 1 }, KAP_HOUR },
        { { "m", 1 }, KAP_MINUTE },        { { "s", 1 }, KAP_S },         { { "ms", 2 }, KAP_MS },
    };
    if (ns == 0) {
        kap_buf_adds(b, "0s");
        return;
    }
    for (size_t i = 0; i < KAP_COUNT(largest_first); i++) {
        if (ns % largest_first[i].ns == 0) {
            kap_number_i64(b, ns / largest_first[i].ns);
            kap_buf_add(b, largest_first[i].text);
            return;
        }
    }
    kap_number_i64(b, ns / KAP_US); /* InfluxQL has no unit below the microsecond. */
    kap_buf_addc(b, 'u');
}

/* Appends `value` / 10^`digits` as a decimal such as "1.5", without trailing zeros or a trailing point. */
static void add_fraction(struct kap_buf *b, uint64_t value, unsigned digits)
{
    uint64_t unit = 1;
    for (unsigned i = 0; i < digits; i++)
        unit *= 10;
    kap_number_u64(b, value / unit);
    uint64_t rest = value % unit;
    if (rest == 0)
        return;
    for (; rest % 10 == 0; digits--)
        rest /= 10;
    kap_buf_addf(b, ".%0*llu", (int)digits, (unsigned long long)rest);
}

void kap_duration_format_go(struct kap_buf *b, int64_t ns)
{
    if (ns == 0) {
        kap_buf_adds(b, "0s");
        return;
    }
    if (ns < 0)
        kap_buf_addc(b, '-');
    const uint64_t u = ns < 0 ? 0 - (uint64_t)ns : (uint64_t)ns;
    if (u < (uint64_t)KAP_S) {
        const unsigned digits = u < (uint64_t)KAP_US ? 0 : u < (uint64_t)KAP_MS ? 3 : 6;
        add_fraction(b, u, digits);
        kap_buf_adds(b, digits == 0 ? "ns" : digits == 3 ? "\xc2\xb5s" : "ms");
        return;
    }
    const uint64_t hours = u / (uint64_t)KAP_HOUR, minutes = u / (uint64_t)KAP_MINUTE % 60;
    if (hours)
        kap_buf_addf(b, "%luh", (unsigned long)hours);
    if (hours || minutes)
        kap_buf_addf(b, "%lum", (unsigned long)minutes);
    add_fraction(b, u % (uint64_t)KAP_MINUTE, 9);
    kap_buf_addc(b, 's');
}
