/* Input in the order of a cluster. All members pass the same entries to their engines, each with a *position* and a time.
 * So the replicas of a task get the same points, and their timers fire between the same two points.
 *
 * While the engine is ordered, time passes for its tasks only with entries. A worker whose timer is due asks for a *tick*,
 * which is an entry without points.
 * Threads: entries come from one thread. The other functions may be called on any thread but a worker. */
#ifndef KAP_STREAM_ENGINE_ORDERED_INPUT_H
#define KAP_STREAM_ENGINE_ORDERED_INPUT_H

#include "base/data/line.h"
#include "stream/engine/engine.h"

struct kap_entry_time {
    int64_t position_ns; /* increases with each entry, and is its time in the input log */
    int64_t clock_ns;    /* by which timers fire before the entry */
    int64_t ahead_ns;    /* how far the cluster's clock is ahead of this member's monotonic one */
    bool is_resubmitted; /* see kap_points_are_resubmitted() */
};

/* The clock for nodes: the cluster's while the engine is ordered, else that of its options. */
const struct kap_clock *kap_engine_clock(struct kap_engine *e);

/* `tick` is called on workers, and must not wait. It may still be called shortly after kap_engine_end_ordered_input(). */
void kap_engine_begin_ordered_input(struct kap_engine *e, void (*tick)(void *ctx), void *ctx);
void kap_engine_end_ordered_input(struct kap_engine *e);
bool kap_engine_is_ordered(const struct kap_engine *e); /* also on workers */

/* For input that was parsed with kap_write.is_ordered. The caller may remove points from the batch. */
bool kap_input_is_ordered(const struct kap_input *in);
struct kap_line_batch *kap_input_points(struct kap_input *in);

/* Takes the input, whether or not there is room: see kap_engine_has_capacity(). NULL: the entry is a tick. */
void kap_engine_apply(struct kap_engine *e, struct kap_input *in, const struct kap_entry_time *at);

/* Rows of queries are no entries, and would pass the ticks that a leader holds: a `deadman` would then find intervals without rows.
 * This fires the timers of the task that were due at the time of its query. */
void kap_engine_fire_before_rows(struct kap_engine *e, struct kap_str task, int64_t query_ns);

bool kap_engine_is_idle(const struct kap_engine *e); /* the workers have processed all input; takes no lock */

/* Input so far has times up to this one in the input log, and later input has later times. */
int64_t kap_engine_position(struct kap_engine *e);

#endif
