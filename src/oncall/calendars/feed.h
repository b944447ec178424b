/* Writes the shifts of an on-call schedule as an iCalendar feed (RFC 5545), to which calendar programs can subscribe.
 * The feed covers the previous month, the current one and the next three.
 *
 * Call kap_feed_begin(), then kap_feed_add() for each shift, then kap_feed_end(). A feed borrows its buffer and the
 * schedule's ID. Only one thread may use it at a time. */
#ifndef KAP_ONCALL_FEED_H
#define KAP_ONCALL_FEED_H

#include "oncall/schedule.h"

struct kap_calendar_feed {
    struct kap_buf *out;
    struct kap_str schedule;
    int64_t now_ns;
    /* The range for which the caller must add the shifts, in order. It begins one month earlier than the feed, so that
     * the events of long shifts get stable start times. */
    int64_t from_ns, to_ns;
};

/* Appends the head of the calendar to `out`, and returns the feed. `schedule` is the schedule's ID. */
struct kap_calendar_feed kap_feed_begin(struct kap_buf *out, struct kap_str schedule, int64_t now_ns);
/* Appends a shift, which is a range of time with the same people on call, unless nobody is on call in it. A shift that
 * covers whole months is split into several events. `feed` is a struct kap_calendar_feed, so that this function can be
 * the callback of kap_schedule_each_shift(). */
void kap_feed_add(void *feed, const struct kap_shift *s);
void kap_feed_end(const struct kap_calendar_feed *f);

#endif
