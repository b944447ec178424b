#include "alerts/silences/time_window.h"

#include "base/duration.h"
#include "base/gotime.h"
#include "base/mem.h"

#include <strings.h>

enum { DAY_MINUTES = 1440, ALL_DAYS = 127 };

static const char *const day_names[] = { "sun", "mon", "tue", "wed", "thu", "fri", "sat" };

/* "mon", "Monday"; -1: invalid. */
static int read_day(struct kap_str s)
{
    for (int d = 0; d < (int)KAP_COUNT(day_names); d++)
        if (s.n >= 3 && strncasecmp(s.p, day_names[d], 3) == 0)
            return d;
    return -1;
}

/* "mon-fri,sun" */
static enum kap_status read_days(struct kap_str s, unsigned *ret, struct kap_error *err)
{
    const struct kap_str all = s;
    unsigned days = 0;
    while (s.n) {
        const char *comma = memchr(s.p, ',', s.n);
        const struct kap_str part = kap_str_trim(kap_strn(s.p, comma ? (size_t)(comma - s.p) : s.n));
        const char *dash = memchr(part.p, '-', part.n);
        const int first = read_day(part);
        const int last = dash ? read_day(kap_str_trim(kap_strn(dash + 1, part.n - (size_t)(dash + 1 - part.p))))
                              : first;
        if (first < 0 || last < 0)
            return kap_fail(err, KAP_EINVAL, "\"days\" are like \"mon-fri\" or \"sat,sun\", not \"%.*s\"",
                            KAP_STR_ARG(all));
        for (int d = first;; d = (d + 1) % 7) {
            days |= 1U << d;
            if (d == last)
                break;
        }
        s = comma ? kap_strn(comma + 1, s.n - (size_t)(comma + 1 - s.p)) : KAP_STR("");
    }
    *ret = days ? days : ALL_DAYS;
    return KAP_OK;
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* "22:00", "6:30" */
static enum kap_status read_minute(const char *key, const json_t *v, int usual, int *ret, struct kap_error *err)
{
    const char *s = json_string_value(v);
    *ret = usual;
    if (!v)
        return KAP_OK;
    const size_t hours = s && is_digit(s[0]) ? 1 + is_digit(s[1]) : 0;
    if (hours && s[hours] == ':' && is_digit(s[hours + 1]) && is_digit(s[hours + 2]) && s[hours + 3] == '\0') {
        const int hour = hours == 2 ? (s[0] - '0') * 10 + s[1] - '0' : s[0] - '0';
        const int minute = (s[hours + 1] - '0') * 10 + s[hours + 2] - '0';
        *ret = hour * 60 + minute;
        if (minute < 60 && *ret <= DAY_MINUTES)
            return KAP_OK;
    }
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
    const json_t *days = json_object_get(json, "days");
    if (days && !json_is_string(days))
        return kap_fail(err, KAP_EINVAL, "\"days\" must be a string");
    KAP_TRY(read_days(days ? kap_str(json_string_value(days)) : KAP_STR(""), &ret->days, err));
    KAP_TRY(read_minute("from", json_object_get(json, "from"), 0, &ret->from_minute, err));
    return read_minute("to", json_object_get(json, "to"), DAY_MINUTES, &ret->to_minute, err);
}

/* Appends the days, beginning with Monday. */
static void add_days(const struct kap_window *w, struct kap_buf *out)
{
    const size_t before = out->n;
    for (int i = 1; i <= 7; i++)
        if (w->days >> i % 7 & 1)
            kap_buf_addf(out, "%s%s", out->n > before ? "," : "", day_names[i % 7]);
}

static void add_minute(int minute, struct kap_buf *out)
{
    kap_buf_addf(out, "%02d:%02d", minute / 60, minute % 60);
}

static void write_minute(struct kap_json *j, const char *key, int minute)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    add_minute(minute, &b);
    kap_json_key(j, key);
    kap_json_str(j, kap_buf_str(&b));
}

void kap_window_json(const struct kap_window *w, struct kap_json *j)
{
    kap_json_object(j);
    if (w->days != ALL_DAYS) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        add_days(w, &b);
        kap_json_key(j, "days");
        kap_json_str(j, kap_buf_str(&b));
    }
    write_minute(j, "from", w->from_minute);
    write_minute(j, "to", w->to_minute);
    kap_json_object_end(j);
}

void kap_window_text(const struct kap_window *w, struct kap_buf *ret)
{
    if (w->days != ALL_DAYS) {
        add_days(w, ret);
        kap_buf_addc(ret, ' ');
    }
    add_minute(w->from_minute, ret);
    kap_buf_addc(ret, '-');
    add_minute(w->to_minute, ret);
}

bool kap_window_holds(const struct kap_window *w, const struct kap_tz *tz, int64_t time_ns)
{
    const struct kap_civil c = kap_civil(time_ns + kap_tz_ahead_s(tz, time_ns) * KAP_S);
    const int minute = c.hour * 60 + c.minute;
    const bool today = w->days >> c.weekday & 1, yesterday = w->days >> (c.weekday + 6) % 7 & 1;
    if (w->from_minute < w->to_minute)
        return today && minute >= w->from_minute && minute < w->to_minute;
    return (today && minute >= w->from_minute) || (yesterday && minute < w->to_minute);
}
