/* Recurring time windows, as in silences: {"days": "mon-fri", "from": "22:00", "to": "06:00"}. If `to` is not after
 * `from`, it is on the next day. `days` are the days of `from`. Ownership: plain values. Threads: none of its own. */
#ifndef KAP_ALERTS_SILENCES_TIME_WINDOW_H
#define KAP_ALERTS_SILENCES_TIME_WINDOW_H

#include "base/json.h"
#include "base/tz.h"

struct kap_window {
    unsigned days;              /* bits 1 << weekday, 0 is Sunday */
    int from_minute, to_minute; /* of the day; 1440: its end */
};

enum { KAP_WINDOWS_MAX = 14 };

enum kap_times {
    KAP_TIMES_RANGES,      /* "mon-fri 08:00-12:00, 13:00-18:00, sat 10:00-14:00" */
    KAP_TIMES_OPEN_RANGES, /* the same, or one time alone, which lasts until the end of the day */
    KAP_TIMES_MOMENTS,     /* "mon 09:00, thu 14:00"; each is the from_minute of a window */
};

/* Reads a text or a list of texts, each to its last character. A time without days has those of the time before it in
 * the same text, or all. */
enum kap_status kap_windows_read(const json_t *json, enum kap_times form, struct kap_window ret[KAP_WINDOWS_MAX],
                                 size_t *ret_n, struct kap_error *err);
/* Reads the object of one window, with the same words for days and times. */
enum kap_status kap_window_read(const json_t *json, struct kap_window *ret, struct kap_error *err);
void kap_window_json(const struct kap_window *w, struct kap_json *j);
void kap_window_text(const struct kap_window *w, struct kap_buf *ret); /* "mon-fri 22:00-06:00" */
bool kap_window_contains(const struct kap_window *w, const struct kap_tz *tz, int64_t time_ns);

#endif
