/* Time windows that recur each week, such as "mon-fri 22:00-06:00". Silences, the hours of handlers and on-call
 * schedules use them. The JSON form is {"days": "mon-fri", "from": "22:00", "to": "06:00"}. If "to" is not after
 * "from", the window ends on the next day. The window of a silence may instead recur each month, with days such as
 * "2nd tue" or "1st,last fri".
 *
 * Ownership: plain values. Threads: thread-safe. */
#ifndef KAP_ALERTS_SILENCES_TIME_WINDOW_H
#define KAP_ALERTS_SILENCES_TIME_WINDOW_H

#include "base/encoding/json.h"
#include "base/time/tz.h"

enum { KAP_WINDOW_WEEKDAYS = 127 }; /* The bits of `days` that stand for weekdays. */

struct kap_window {
    /* The bit 1 << weekday of each day on which the window begins. Sunday is 0. If any of the next six bits is set,
     * only the first to fifth or the last occurrence of these days in their month counts. */
    unsigned days;
    int from_minute, to_minute; /* Minutes since midnight. 1440 is the end of the day. */
};

/* Most windows that kap_windows_read() returns. */
enum { KAP_WINDOWS_MAX = 14 };

/* The syntax that kap_windows_read() expects. */
enum kap_times {
    KAP_TIMES_RANGES,         /* Ranges: "mon-fri 08:00-12:00, 13:00-18:00, sat 10:00-14:00". */
    KAP_TIMES_OPEN_RANGES,    /* Ranges, or a single time, which lasts until the end of the day. */
    KAP_TIMES_MOMENTS,        /* Points in time: "mon 09:00, thu 14:00". Each is the `from_minute` of a window. */
    KAP_TIMES_MONTHLY_RANGES, /* Ranges, which may also be on days such as "2nd tue" or "first and last fri". */
};

/* Parses windows from a JSON string or a list of strings, and fails if any text is left over. A time without days has
 * those of the previous time in the same string, or else all days. */
enum kap_status kap_windows_read(const json_t *json, enum kap_times form, struct kap_window ret[KAP_WINDOWS_MAX],
                                 size_t *ret_n, struct kap_error *err);
/* Reads the JSON object of one window. Days and times have the syntax of KAP_TIMES_MONTHLY_RANGES. */
enum kap_status kap_window_read(const json_t *json, struct kap_window *ret, struct kap_error *err);
/* Writes the object that kap_window_read() reads. */
void kap_window_json(const struct kap_window *w, struct kap_json *j);
/* Appends the window as text, such as "mon,tue 22:00-06:00". */
void kap_window_text(const struct kap_window *w, struct kap_buf *ret);
/* Returns whether the window includes that time, in the time zone `tz`. */
bool kap_window_contains(const struct kap_window *w, const struct kap_tz *tz, int64_t time_ns);

#endif
