/* Makes the waits of the alert table independent of the wall clock. Escalation steps, repetitions, the intervals of
 * heartbeats and the expiry of posted alerts count from wall-clock times, because those are replicated and stored. A
 * *step* is a change of the wall clock against the monotonic clock, as when NTP sets it. The leader moves the stored
 * times by each step, so that all waits keep their remaining length.
 *
 * Threads: the driver's thread. */
#ifndef KAP_ALERTS_STATE_CLOCK_STEPS_H
#define KAP_ALERTS_STATE_CLOCK_STEPS_H

#include "base/time/duration.h"

#include <stdbool.h>
#include <stdint.h>

/* Times from two clocks prove an order only if they differ by more than this. */
#define KAP_CLOCK_MARGIN_NS (2 * KAP_S)

struct kap_active_alert;
struct kap_topics;

struct kap_clock_step {
    /* The size of the step, which is negative if the clock was set back, and the wall-clock time after it. */
    int64_t by_ns, now_ns;
    /* Times before this one may stem from another clock than the one that was set. */
    int64_t inherited_until_ns;
};

/* Looks for a step since the previous call, and moves the table's times by it. Returns the present wall-clock time.
 * `decides` says whether this member may change rows now. The caller must not hold the lock. */
int64_t kap_clock_steps_follow(struct kap_topics *ts, bool decides);
/* Returns by how much the step moves the start of a wait. The start never ends up in the future. */
int64_t kap_clock_step_get_shift(const struct kap_clock_step *step, int64_t start_ns);
/* Moves the row's times into the past if any is in the future, as happens after a leader whose clock was ahead. The
 * times keep their order and distances, and the latest one ends up just before now. The caller holds the lock. */
void kap_clock_steps_limit_row(struct kap_active_alert *o, int64_t now_ns);
/* Takes back what a step ahead has added to the expiry of a stored row, if the clock was corrected while the server was
 * down. */
void kap_clock_steps_limit_expiry(struct kap_topics *ts, struct kap_active_alert *o, int64_t now_ns);

#endif
