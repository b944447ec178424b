/* Implements Prometheus' template functions that print a number with a unit, such as humanize, or convert it to a time
 * or duration. KAP_T_FN (functions.h) defines a function with the call context `c`, the arguments `a` and the result
 * `ret`. Functions that take `c` return false after recording an error in it. The `return_` helpers store the template
 * function's result in `*ret`. The functions are exported as the table kap_t_humanize_functions (functions.h). */
#include "lang/template/functions.h"

#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/time/prom_duration.h"

#include <math.h>

/* Number of SI prefixes in each direction, including the empty one. */
enum { PREFIXES = 9 };

/* Converts a number, a numeric string or a duration (in seconds) to a float. */
static bool read_number(struct kap_tcall *c, struct kap_tvalue v, double *ret)
{
    *ret = 0;
    switch (v.kind) {
    case KAP_T_FLOAT: *ret = v.f; return true;
    case KAP_T_INT:
    case KAP_T_INT64: *ret = (double)v.i; return true;
    case KAP_T_DURATION: *ret = (double)v.i / 1e9; return true;
    case KAP_T_STRING: break;
    default: return kap_t_fail(c, "can't convert %s to float", kap_t_is_nil(v) ? "<nil>" : kap_t_type_name(v));
    }
    if (kap_str_to_f64(v.s, ret))
        return true;
    KAP_AUTO_BUF struct kap_buf quoted = { 0 };
    kap_t_quote(&quoted, v.s);
    return kap_t_fail(c, "strconv.ParseFloat: parsing %s: invalid syntax", quoted.p);
}

/* Returns `f` as text with four significant digits, followed by the prefix and the unit. */
static bool return_rounded(struct kap_tcall *c, double f, const char *prefix, const char *unit, struct kap_tvalue *ret)
{
    struct kap_buf b = { 0 };
    kap_number_format(&b, f, 'g', 4);
    kap_buf_addf(&b, "%s%s", prefix, unit);
    return kap_t_return_text(c, &b, ret);
}

/* Returns `f` as text with the unit, scaled to an SI prefix such as "m" or "u" if its magnitude is below 1. */
static bool return_scaled_small(struct kap_tcall *c, double f, const char *unit, struct kap_tvalue *ret)
{
    static const char *const prefixes[PREFIXES] = { "", "m", "u", "n", "p", "f", "a", "z", "y" };
    size_t i = 0;
    for (; i + 1 < PREFIXES && f != 0 && fabs(f) < 1; i++)
        f *= 1000;
    return return_rounded(c, f, prefixes[i], unit, ret);
}

/* Returns `f` as text, scaled to a prefix such as "k" or "M", or "ki" or "Mi" if `base` is 1024. */
static bool return_scaled_large(struct kap_tcall *c, double f, int base, struct kap_tvalue *ret)
{
    static const char *const prefixes[PREFIXES] = { "", "k", "M", "G", "T", "P", "E", "Z", "Y" };
    size_t i = 0;
    for (; i + 1 < PREFIXES && isfinite(f) && fabs(f) >= base; i++)
        f /= base;
    return return_rounded(c, f, prefixes[i], i > 0 && base == 1024 ? "i" : "", ret);
}

/* `humanize 1234567` returns "1.235M". */
static KAP_T_FN(fn_humanize)
{
    double f;
    return read_number(c, a[0], &f) &&
           (fabs(f) < 1 ? return_scaled_small(c, f, "", ret) : return_scaled_large(c, f, 1000, ret));
}

static KAP_T_FN(fn_humanize_1024)
{
    double f;
    return read_number(c, a[0], &f) && return_scaled_large(c, f, 1024, ret);
}

/* `humanizePercentage 0.25` returns "25%". */
static KAP_T_FN(fn_humanize_percentage)
{
    double f;
    return read_number(c, a[0], &f) && return_rounded(c, f * 100, "", "%", ret);
}

/* Converts a float to an integer. If it is out of range or NaN, the result is INT64_MIN, as in Go on amd64. */
static int64_t truncate_float(double f)
{
    return fabs(f) < 0x1p63 ? (int64_t)f : INT64_MIN;
}

/* `humanizeDuration SECONDS` returns a text such as "1d 2h 3m 4s" or "250ms". */
static KAP_T_FN(fn_humanize_duration)
{
    double f;
    if (!read_number(c, a[0], &f))
        return false;
    if (!isfinite(f))
        return return_rounded(c, f, "", "", ret);
    if (fabs(f) < 60)
        return return_scaled_small(c, f, "s", ret);
    const long long seconds = truncate_float(fabs(f));
    struct kap_buf b = { 0 };
    kap_buf_adds(&b, f < 0 ? "-" : "");
    if (seconds / 86400)
        kap_buf_addf(&b, "%lldd ", seconds / 86400);
    if (seconds / 3600)
        kap_buf_addf(&b, "%lldh ", seconds / 3600 % 24);
    kap_buf_addf(&b, "%lldm %llds", seconds / 60 % 60, seconds % 60);
    return kap_t_return_text(c, &b, ret);
}

/* Returns a Unix time in seconds as a time value, truncated to milliseconds as in Prometheus. Fails if it is out of
 * range. */
static bool return_time(struct kap_tcall *c, double seconds, struct kap_tvalue *ret)
{
    const int64_t ns = truncate_float(seconds * 1e9);
    *ret = kap_t_time(ns - ns % KAP_MS);
    if (ns != INT64_MIN)
        return true;
    if (!isfinite(seconds))
        return kap_t_fail(c, "value is NaN or Inf");
    KAP_AUTO_BUF struct kap_buf number = { 0 };
    kap_number_format(&number, seconds, 'g', -1);
    return kap_t_fail(c, "%s cannot be represented as a nanoseconds timestamp since it overflows int64", number.p);
}

/* `humanizeTimestamp SECONDS` returns a Unix time as text in UTC. */
static KAP_T_FN(fn_humanize_timestamp)
{
    double f;
    struct kap_tvalue time;
    if (!read_number(c, a[0], &f))
        return false;
    return isfinite(f) ? return_time(c, f, &time) && kap_fn_print(c, &time, 1, ret) : return_rounded(c, f, "", "", ret);
}

static KAP_T_FN(fn_to_time)
{
    double f;
    return read_number(c, a[0], &f) && return_time(c, f, ret);
}

static KAP_T_FN(fn_to_duration)
{
    double f;
    const bool ok = read_number(c, a[0], &f);
    *ret = kap_t_duration(truncate_float(f * 1e9));
    return ok;
}

/* `formatTime LAYOUT TIME` of vmalert formats a time, or a number of Unix seconds. */
static KAP_T_FN(fn_format_time)
{
    struct kap_tvalue time = a[1];
    return (time.kind == KAP_T_TIME || fn_to_time(c, &a[1], 1, &time)) &&
           kap_tmethod_find(time, KAP_STR("Format"))->call(c, time, a, ret);
}

/* `parseDurationTime "1h30m"` of vmalert returns a duration. */
static KAP_T_FN(fn_parse_duration_time)
{
    const bool is_negative = kap_str_has_prefix(a[0].s, KAP_STR("-"));
    int64_t ns;
    if (kap_duration_parse_prometheus(is_negative ? kap_strn(a[0].s.p + 1, a[0].s.n - 1) : a[0].s, &ns, c->err) !=
        KAP_OK)
        return false;
    *ret = kap_t_duration(is_negative ? -ns : ns);
    return true;
}

/* `parseDuration "1h30m"` returns the number of seconds. */
static KAP_T_FN(fn_parse_duration)
{
    if (!fn_parse_duration_time(c, a, n, ret))
        return false;
    *ret = kap_t_float((double)ret->i / 1e9);
    return true;
}

/* The columns are: name, minimum and maximum number of arguments, implementation, template flags that enable the
 * function, and number of leading arguments that must be strings. */
const struct kap_tfn kap_t_humanize_functions[] = {
    { "formatTime", 2, 2, fn_format_time, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "humanize", 1, 1, fn_humanize, KAP_TEMPLATE_PROMETHEUS },
    { "humanize1024", 1, 1, fn_humanize_1024, KAP_TEMPLATE_PROMETHEUS },
    { "humanizeDuration", 1, 1, fn_humanize_duration, KAP_T_DIALECTS },
    { "humanizePercentage", 1, 1, fn_humanize_percentage, KAP_TEMPLATE_PROMETHEUS },
    { "humanizeTimestamp", 1, 1, fn_humanize_timestamp, KAP_TEMPLATE_PROMETHEUS },
    { "parseDuration", 1, 1, fn_parse_duration, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "parseDurationTime", 1, 1, fn_parse_duration_time, KAP_TEMPLATE_PROMETHEUS, 1 },
    { "toDuration", 1, 1, fn_to_duration, KAP_TEMPLATE_PROMETHEUS },
    { "toTime", 1, 1, fn_to_time, KAP_TEMPLATE_PROMETHEUS },
    { 0 },
};
