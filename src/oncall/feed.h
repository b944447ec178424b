/* Writes the shifts of the previous month, this one and the next three as a calendar (RFC 5545).
 * Ownership: the buffer and the name are borrowed. Threads: one at a time. */
#ifndef KAP_ONCALL_FEED_H
#define KAP_ONCALL_FEED_H

#include "oncall/schedule.h"

struct kap_calendar_feed {
    struct kap_buf *out;
    struct kap_str schedule;
    int64_t now_ns;
    int64_t from_ns, to_ns; /* the caller adds the shifts of this range, in order */
};

struct kap_calendar_feed kap_feed_begin(struct kap_buf *out, struct kap_str schedule, int64_t now_ns);
void kap_feed_add(void *feed, const struct kap_shift *s);
void kap_feed_end(const struct kap_calendar_feed *f);

#endif
