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

enum kap_status kap_window_read(const json_t *json, struct kap_window *ret, struct kap_error *err);
void kap_window_json(const struct kap_window *w, struct kap_json *j);
void kap_window_text(const struct kap_window *w, struct kap_buf *ret); /* "mon-fri 22:00-06:00" */
bool kap_window_holds(const struct kap_window *w, const struct kap_tz *tz, int64_t time_ns);

#endif
