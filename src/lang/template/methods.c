/* Implements the methods of Go's time.Time and time.Duration that templates can call, such as {{ .Time.Format "15:04"
 * }}, and looks methods up by name. KAP_T_METHOD (functions.h) defines a function with the call context `c`, the
 * receiver `self`, the arguments `a` and the result `ret`; it returns false after recording an error in `c`. `self.i`
 * is the time or duration in nanoseconds.
 *
 * kap_tmethod_find() (internal.h) returns a value's method of a given name, or NULL. For maps and lists it searches
 * Alertmanager's methods. */
#include "lang/template/functions.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "lang/template/times.h"

/* Defines a method without arguments that returns the integer expression `value` as a value of the given kind. */
#define INT_METHOD(name, kind_, value) \
    KAP_T_METHOD(name) \
    { \
        *ret = (struct kap_tvalue){ .kind = (kind_), .i = (value) }; \
        return true; \
    }

/* Defines a method without arguments that returns the expression `value` as a float. */
#define FLOAT_METHOD(name, value) \
    KAP_T_METHOD(name) \
    { \
        *ret = (struct kap_tvalue){ .kind = KAP_T_FLOAT, .f = (value) }; \
        return true; \
    }

static int64_t floor_div(int64_t a, int64_t b)
{
    return a / b - (a % b < 0);
}

INT_METHOD(time_unix, KAP_T_INT64, kap_t_count_units(self.i, KAP_S))
INT_METHOD(time_unix_milli, KAP_T_INT64, kap_t_count_units(self.i, KAP_MS))
INT_METHOD(time_unix_micro, KAP_T_INT64, kap_t_count_units(self.i, KAP_US))
INT_METHOD(time_unix_nano, KAP_T_INT64, kap_t_count_units(self.i, 1))
INT_METHOD(time_year, KAP_T_INT, kap_t_split_time(self).year)
INT_METHOD(time_month, KAP_T_MONTH, kap_t_split_time(self).month)
INT_METHOD(time_day, KAP_T_INT, kap_t_split_time(self).day)
INT_METHOD(time_hour, KAP_T_INT, kap_t_split_time(self).hour)
INT_METHOD(time_minute, KAP_T_INT, kap_t_split_time(self).minute)
INT_METHOD(time_second, KAP_T_INT, kap_t_split_time(self).second)
INT_METHOD(time_nanosecond, KAP_T_INT, kap_t_split_time(self).nsec)
INT_METHOD(time_weekday, KAP_T_WEEKDAY, kap_t_split_time(self).weekday)
INT_METHOD(time_yday, KAP_T_INT, kap_t_split_time(self).yday)
INT_METHOD(time_utc, KAP_T_TIME, self.i)
FLOAT_METHOD(duration_hours, (double)self.i / 3.6e12)
FLOAT_METHOD(duration_minutes, (double)self.i / 6e10)
FLOAT_METHOD(duration_seconds, (double)self.i / 1e9)
INT_METHOD(duration_abs, KAP_T_DURATION, self.i == INT64_MIN ? INT64_MAX : self.i < 0 ? -self.i : self.i)
INT_METHOD(duration_ns, KAP_T_INT64, self.i)
INT_METHOD(duration_us, KAP_T_INT64, self.i / 1000)
INT_METHOD(duration_ms, KAP_T_INT64, self.i / KAP_MS)

KAP_T_METHOD(value_string)
{
    struct kap_buf b = { 0 };
    kap_t_print(&b, &self, 1);
    return kap_t_return_text(c, &b, ret);
}

KAP_T_METHOD(time_format)
{
    if (a[0].kind != KAP_T_STRING)
        return kap_t_fail(c, "expected string; found %s", kap_t_type_name(a[0]));
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    kap_t_format_time(&b, self, a[0].s);
    return kap_t_return_text(c, &b, ret);
}

KAP_T_METHOD(time_is_zero)
{
    *ret = kap_t_bool(self.i == KAP_T_ZERO_TIME);
    return true;
}

KAP_T_METHOD(time_local)
{
    *ret = self;
    ret->zone = "Local";
    return true;
}

KAP_T_METHOD(time_location)
{
    *ret = kap_t_str(kap_str(self.zone ? self.zone : "UTC"));
    return true;
}

/* .AddDate YEARS MONTHS DAYS adds to the date in the time's zone. Excess months carry into the year, and excess days
 * into the month. */
KAP_T_METHOD(time_add_date)
{
    struct kap_civil at = kap_t_split_time(self);
    for (int i = 0; i < 3; i++)
        if (kap_t_basic(a[i]) != KAP_T_BASIC_INT || a[i].i > 1000000 || a[i].i < -1000000)
            return kap_t_fail(c, "expected integer; found %s", kap_t_type_name(a[i]));
    const int64_t months = at.month - 1 + a[1].i;
    at.year += a[0].i + floor_div(months, 12);
    at.month = (int)(months - floor_div(months, 12) * 12) + 1;
    const int64_t days = at.day - 1 + a[2].i;
    at.day = 1;
    *ret = self;
    if (at.year < 1678 || at.year > 2261)
        return kap_t_fail(c, "the year %lld is out of range", (long long)at.year);
    ret->i = kap_t_convert_to_utc((int64_t)((uint64_t)kap_civil_ns(&at) + (uint64_t)days * (uint64_t)(24 * KAP_HOUR)),
                                  self.zone);
    return true;
}

KAP_T_METHOD(time_go_string)
{
    struct kap_buf b = { 0 };
    kap_t_printf(&b, KAP_STR("%#v"), &self, 1);
    return kap_t_return_text(c, &b, ret);
}

/* Reads an argument as a duration in nanoseconds. Besides integers it accepts whole floats, because Go takes a constant
 * such as 28800e9 as a duration. */
static bool read_duration(struct kap_tcall *c, struct kap_tvalue v, int64_t *ret)
{
    const bool is_whole = v.kind == KAP_T_FLOAT && v.f > -9e18 && v.f < 9e18 && (double)(int64_t)v.f == v.f;
    *ret = is_whole ? (int64_t)v.f : v.i;
    return is_whole || kap_t_basic(v) == KAP_T_BASIC_INT ||
           kap_t_fail(c, "expected integer; found %s", kap_t_type_name(v));
}

KAP_T_METHOD(time_add)
{
    int64_t ns;
    if (!read_duration(c, a[0], &ns))
        return false;
    *ret = self;
    ret->i = (int64_t)((uint64_t)self.i + (uint64_t)ns);
    return true;
}

static bool require_time(struct kap_tcall *c, struct kap_tvalue v)
{
    return v.kind == KAP_T_TIME ? true
                                : kap_t_fail(c, "wrong type for value; expected time.Time; got %s", kap_t_type_name(v));
}

KAP_T_METHOD(time_sub)
{
    if (!require_time(c, a[0]))
        return false;
    *ret = kap_t_duration(kap_t_subtract_times(self.i, a[0].i));
    return true;
}
KAP_T_METHOD(time_before)
{
    *ret = kap_t_bool(self.i < a[0].i);
    return require_time(c, a[0]);
}
KAP_T_METHOD(time_after)
{
    *ret = kap_t_bool(self.i > a[0].i);
    return require_time(c, a[0]);
}
KAP_T_METHOD(time_equal)
{
    *ret = kap_t_bool(self.i == a[0].i);
    return require_time(c, a[0]);
}

/* Sets `*ret` to the time or duration `self`, truncated to a multiple of `unit`, or rounded to the nearest one if
 * `is_rounding` is set. The result is `self` if the unit is not positive, or if `self` is Go's zero time. */
static bool truncate_or_round(struct kap_tcall *c, struct kap_tvalue self, struct kap_tvalue unit, bool is_rounding,
                              struct kap_tvalue *ret)
{
    if (!read_duration(c, unit, &unit.i))
        return false;
    *ret = self;
    if (self.kind == KAP_T_TIME && !kap_t_is_in_year_one(self.i))
        ret->i = is_rounding ? kap_time_round(self.i, unit.i) : kap_time_truncate(self.i, unit.i);
    if (self.kind == KAP_T_TIME || unit.i <= 0)
        return true;
    const int64_t rest = self.i % unit.i;
    ret->i = (int64_t)((uint64_t)self.i - (uint64_t)rest);
    const uint64_t magnitude = rest < 0 ? 0 - (uint64_t)rest : (uint64_t)rest;
    if (is_rounding && magnitude + magnitude >= (uint64_t)unit.i)
        ret->i = (int64_t)((uint64_t)ret->i + (rest < 0 ? 0 - (uint64_t)unit.i : (uint64_t)unit.i));
    return true;
}
KAP_T_METHOD(value_truncate)
{
    return truncate_or_round(c, self, a[0], false, ret);
}
KAP_T_METHOD(value_round)
{
    return truncate_or_round(c, self, a[0], true, ret);
}

/* The columns are: kind of the receiver, number of arguments, name and implementation. */
static const struct kap_tmethod methods[] = {
    { KAP_T_TIME, 0, "Unix", time_unix },
    { KAP_T_TIME, 0, "UnixMilli", time_unix_milli },
    { KAP_T_TIME, 0, "UnixMicro", time_unix_micro },
    { KAP_T_TIME, 0, "UnixNano", time_unix_nano },
    { KAP_T_TIME, 1, "Format", time_format },
    { KAP_T_TIME, 0, "String", value_string },
    { KAP_T_TIME, 0, "Year", time_year },
    { KAP_T_TIME, 0, "Month", time_month },
    { KAP_T_TIME, 0, "Day", time_day },
    { KAP_T_TIME, 0, "Hour", time_hour },
    { KAP_T_TIME, 0, "Minute", time_minute },
    { KAP_T_TIME, 0, "Second", time_second },
    { KAP_T_TIME, 0, "Nanosecond", time_nanosecond },
    { KAP_T_TIME, 0, "Weekday", time_weekday },
    { KAP_T_TIME, 0, "YearDay", time_yday },
    { KAP_T_TIME, 0, "UTC", time_utc },
    { KAP_T_TIME, 0, "Local", time_local },
    { KAP_T_TIME, 0, "IsZero", time_is_zero },
    { KAP_T_TIME, 0, "Location", time_location },
    { KAP_T_TIME, 0, "GoString", time_go_string },
    { KAP_T_TIME, 3, "AddDate", time_add_date },
    { KAP_T_TIME, 1, "Add", time_add },
    { KAP_T_TIME, 1, "Sub", time_sub },
    { KAP_T_TIME, 1, "Before", time_before },
    { KAP_T_TIME, 1, "After", time_after },
    { KAP_T_TIME, 1, "Equal", time_equal },
    { KAP_T_TIME, 1, "Truncate", value_truncate },
    { KAP_T_TIME, 1, "Round", value_round },
    { KAP_T_DURATION, 0, "Hours", duration_hours },
    { KAP_T_DURATION, 0, "Minutes", duration_minutes },
    { KAP_T_DURATION, 0, "Seconds", duration_seconds },
    { KAP_T_DURATION, 0, "Abs", duration_abs },
    { KAP_T_DURATION, 0, "Milliseconds", duration_ms },
    { KAP_T_DURATION, 0, "Microseconds", duration_us },
    { KAP_T_DURATION, 0, "Nanoseconds", duration_ns },
    { KAP_T_DURATION, 0, "String", value_string },
    { KAP_T_DURATION, 1, "Truncate", value_truncate },
    { KAP_T_DURATION, 1, "Round", value_round },
    { KAP_T_MONTH, 0, "String", value_string },
    { KAP_T_WEEKDAY, 0, "String", value_string },
};

const struct kap_tmethod *kap_tmethod_find(struct kap_tvalue of, struct kap_str name)
{
    if (of.kind == KAP_T_MAP || of.kind == KAP_T_LIST)
        return kap_tmethod_find_alertmanager(of, name);
    if (of.kind == KAP_T_STRUCT)
        return NULL; /* Structs have no methods. They are the most common case, so skip the search. */
    for (size_t i = 0; i < KAP_COUNT(methods); i++)
        if (methods[i].receiver_kind == of.kind && kap_str_is(name, methods[i].name))
            return &methods[i];
    return NULL;
}
