/* The methods of times and durations. */
#include "lang/template/functions.h"

#include "base/duration.h"
#include "base/gotime.h"
#include "base/mem.h"
#include "base/tz.h"

#define METHOD(name) \
    static bool name(struct kap_tcall *c, struct kap_tvalue self, const struct kap_tvalue *a, struct kap_tvalue *ret)
#define INT_METHOD(name, kind_, value) \
    METHOD(name) \
    { \
        *ret = (struct kap_tvalue){ .kind = (kind_), .i = (value) }; \
        return true; \
    }
#define FLOAT_METHOD(name, value) \
    METHOD(name) \
    { \
        *ret = (struct kap_tvalue){ .kind = KAP_T_FLOAT, .f = (value) }; \
        return true; \
    }

static int64_t floor_div(int64_t a, int64_t b)
{
    return a / b - (a % b < 0);
}

static struct kap_civil civil(struct kap_tvalue t)
{
    return t.local ? kap_local_civil(t.i) : kap_civil(t.i);
}

INT_METHOD(time_unix, KAP_T_INT64, floor_div(self.i, KAP_S))
INT_METHOD(time_unix_milli, KAP_T_INT64, floor_div(self.i, KAP_MS))
INT_METHOD(time_unix_micro, KAP_T_INT64, floor_div(self.i, 1000))
INT_METHOD(time_unix_nano, KAP_T_INT64, self.i)
INT_METHOD(time_year, KAP_T_INT, civil(self).year)
INT_METHOD(time_month, KAP_T_MONTH, civil(self).month)
INT_METHOD(time_day, KAP_T_INT, civil(self).day)
INT_METHOD(time_hour, KAP_T_INT, civil(self).hour)
INT_METHOD(time_minute, KAP_T_INT, civil(self).minute)
INT_METHOD(time_second, KAP_T_INT, civil(self).second)
INT_METHOD(time_nanosecond, KAP_T_INT, civil(self).nsec)
INT_METHOD(time_weekday, KAP_T_WEEKDAY, civil(self).weekday)
INT_METHOD(time_yday, KAP_T_INT, civil(self).yday)
INT_METHOD(time_utc, KAP_T_TIME, self.i)
FLOAT_METHOD(duration_hours, (double)self.i / 3.6e12)
FLOAT_METHOD(duration_minutes, (double)self.i / 6e10)
FLOAT_METHOD(duration_seconds, (double)self.i / 1e9)
INT_METHOD(duration_abs, KAP_T_DURATION, self.i == INT64_MIN ? INT64_MAX : self.i < 0 ? -self.i : self.i)
INT_METHOD(duration_ns, KAP_T_INT64, self.i)
INT_METHOD(duration_us, KAP_T_INT64, self.i / 1000)
INT_METHOD(duration_ms, KAP_T_INT64, self.i / KAP_MS)

METHOD(value_string)
{
    struct kap_buf b = { 0 };
    kap_t_print(&b, &self, 1);
    return kap_t_give(c, &b, ret);
}

METHOD(time_format)
{
    if (a[0].kind != KAP_T_STRING)
        return kap_t_fail(c, "expected string; found %s", kap_t_type(a[0]));
    struct kap_buf b = { .max = KAP_T_MAX_OUTPUT };
    if (self.local)
        kap_local_format(&b, self.i, a[0].s);
    else
        kap_time_format(&b, self.i, a[0].s);
    return kap_t_give(c, &b, ret);
}

/* Year 1 is out of range. */
METHOD(time_is_zero)
{
    *ret = kap_t_bool(false);
    return true;
}

METHOD(time_local)
{
    *ret = self;
    ret->local = true;
    return true;
}

METHOD(time_location)
{
    *ret = kap_t_str(self.local ? KAP_STR("Local") : KAP_STR("UTC"));
    return true;
}

/* Years, months and days; what is too many for one goes into the next. */
METHOD(time_add_date)
{
    struct kap_civil at = civil(self);
    for (int i = 0; i < 3; i++)
        if (kap_t_basic(a[i]) != KAP_T_BASIC_INT || a[i].i > 1000000 || a[i].i < -1000000)
            return kap_t_fail(c, "expected integer; found %s", kap_t_type(a[i]));
    const int64_t months = at.month - 1 + a[1].i;
    at.year += a[0].i + floor_div(months, 12);
    at.month = (int)(months - floor_div(months, 12) * 12) + 1;
    const int64_t days = at.day - 1 + a[2].i;
    at.day = 1;
    *ret = self;
    ret->i = (int64_t)((uint64_t)kap_civil_ns(&at) + (uint64_t)days * (uint64_t)(24 * KAP_HOUR));
    if (self.local) {
        const int64_t local_s = floor_div(ret->i, KAP_S);
        const int64_t ahead_s = local_s - kap_tz_to_utc(&kap_tz_local, local_s, KAP_TZ_LIKE_GO);
        ret->i = (int64_t)((uint64_t)ret->i - (uint64_t)(ahead_s * KAP_S));
    }
    return true;
}

METHOD(time_go_string)
{
    struct kap_buf b = { 0 };
    kap_t_printf(&b, KAP_STR("%#v"), &self, 1);
    return kap_t_give(c, &b, ret);
}

METHOD(time_add)
{
    if (kap_t_basic(a[0]) != KAP_T_BASIC_INT)
        return kap_t_fail(c, "expected integer; found %s", kap_t_type(a[0]));
    *ret = self;
    ret->i = (int64_t)((uint64_t)self.i + (uint64_t)a[0].i);
    return true;
}

static bool want_time(struct kap_tcall *c, struct kap_tvalue v)
{
    return v.kind == KAP_T_TIME ? true
                                : kap_t_fail(c, "wrong type for value; expected time.Time; got %s", kap_t_type(v));
}

METHOD(time_sub)
{
    if (!want_time(c, a[0]))
        return false;
    *ret = kap_t_duration((int64_t)((uint64_t)self.i - (uint64_t)a[0].i));
    return true;
}
METHOD(time_before)
{
    *ret = kap_t_bool(self.i < a[0].i);
    return want_time(c, a[0]);
}
METHOD(time_after)
{
    *ret = kap_t_bool(self.i > a[0].i);
    return want_time(c, a[0]);
}
METHOD(time_equal)
{
    *ret = kap_t_bool(self.i == a[0].i);
    return want_time(c, a[0]);
}

static bool truncated(struct kap_tcall *c, struct kap_tvalue self, struct kap_tvalue unit, bool round,
                      struct kap_tvalue *ret)
{
    if (kap_t_basic(unit) != KAP_T_BASIC_INT)
        return kap_t_fail(c, "expected integer; found %s", kap_t_type(unit));
    *ret = self;
    if (self.kind == KAP_T_TIME)
        ret->i = round ? kap_time_round(self.i, unit.i) : kap_time_truncate(self.i, unit.i);
    if (self.kind == KAP_T_TIME || unit.i <= 0)
        return true;
    const int64_t rest = self.i % unit.i;
    ret->i = (int64_t)((uint64_t)self.i - (uint64_t)rest);
    const uint64_t magnitude = rest < 0 ? 0 - (uint64_t)rest : (uint64_t)rest;
    if (round && magnitude + magnitude >= (uint64_t)unit.i)
        ret->i = (int64_t)((uint64_t)ret->i + (rest < 0 ? 0 - (uint64_t)unit.i : (uint64_t)unit.i));
    return true;
}
METHOD(value_truncate)
{
    return truncated(c, self, a[0], false, ret);
}
METHOD(value_round)
{
    return truncated(c, self, a[0], true, ret);
}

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

const struct kap_tmethod *kap_tmethod_find(enum kap_tkind of, struct kap_str name)
{
    if (of == KAP_T_STRUCT || of == KAP_T_MAP)
        return NULL; /* as most are that are asked for a field */
    for (size_t i = 0; i < KAP_COUNT(methods); i++)
        if (methods[i].of == of && kap_str_is(name, methods[i].name))
            return &methods[i];
    return NULL;
}
