/* Calendar times as Go prints and reads them. Times are nanoseconds since the Unix epoch, UTC unless said. */
#ifndef KAP_BASE_GOTIME_H
#define KAP_BASE_GOTIME_H

#include "base/buf.h"

struct kap_civil {
    int64_t year;
    int month, day, hour, minute, second, nsec, weekday /* 0 Sunday */, yday /* 1.. */;
};

struct kap_civil kap_civil(int64_t time_ns);                   /* UTC, proleptic Gregorian, any int64 */
int64_t kap_civil_ns(const struct kap_civil *c);               /* inverse; weekday and yday ignored */
void kap_time_rfc3339nano(struct kap_buf *b, int64_t time_ns); /* 1970-01-01T00:00:01.5Z, no trailing zeros */
void kap_time_string(struct kap_buf *b, int64_t time_ns);      /* Time.String(): 1970-01-01 00:00:01 +0000 UTC */
/* Time.Format(layout) with Go's reference-time layouts; zone UTC. */
void kap_time_format(struct kap_buf *b, int64_t time_ns, struct kap_str layout);

/* time.Time.Truncate and Round: multiples of d counted from 0001-01-01, halves go to the later time. d <= 0: t itself. */
int64_t kap_time_truncate(int64_t t_ns, int64_t d_ns);
int64_t kap_time_round(int64_t t_ns, int64_t d_ns);

/* The time zone of the process (TZ, /etc/localtime) at an instant. */
struct kap_local_zone {
    int ahead_s;   /* of UTC */
    char name[12]; /* "CET" */
};
struct kap_local_zone kap_local_zone(int64_t time_ns);
struct kap_civil kap_local_civil(int64_t time_ns);
void kap_local_format(struct kap_buf *b, int64_t time_ns, struct kap_str layout);
/* `c` is the time in that zone, of any year. */
void kap_civil_format(struct kap_buf *b, struct kap_civil c, struct kap_str layout, const struct kap_local_zone *zone);
/* Whether the system's database has the time zone ("Europe/Berlin"; "", "UTC" and "Local" are always there). True as well
 * when there is no database to ask. */
bool kap_time_zone_known(struct kap_str name);
enum kap_status kap_time_parse_rfc3339(struct kap_str s, int64_t *ret_ns, struct kap_error *err);

#endif
