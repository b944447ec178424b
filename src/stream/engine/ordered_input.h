/* The engine's interface for input in a cluster. All members apply the same *entries* of the replicated log to their
 * engines, each with a position and a time. So the replicas of a task get the same points in the same order, and their
 * timers fire between the same two points. cluster/input is the caller.
 *
 * While the engine is in this *ordered* mode, time advances for its tasks only with entries. A worker whose timer is
 * due requests a *tick*, which is an entry without points.
 *
 * Threads: one thread applies the entries. The other functions may be called on any thread except workers. */
#ifndef KAP_STREAM_ENGINE_ORDERED_INPUT_H
#define KAP_STREAM_ENGINE_ORDERED_INPUT_H

#include "base/data/line.h"
#include "stream/engine/engine.h"

/* The position and time of an entry. */
struct kap_entry_time {
    int64_t position_ns; /* Increases with each entry, and is the entry's time in the input log. */
    int64_t clock_ns;    /* The cluster's time. Timers that are due by then fire before the entry. */
    int64_t ahead_ns;    /* The cluster's clock minus this member's monotonic clock. 0 keeps the previous value. */
    bool is_resubmitted; /* The points arrived at one member during a partition, and were proposed again afterwards. */
    bool has_waited;     /* The write has waited at its server (stream/runtime/waited_points.h). */
};

/* Lets the nodes on this thread see the entry's time and flags, until the next kap_pin_entry(). */
void kap_pin_entry_time(const struct kap_entry_time *at);

/* Returns the clock for nodes: the cluster's while the engine is ordered, otherwise that of the engine's options. */
const struct kap_clock *kap_engine_clock(struct kap_engine *e);

/* Switches to the ordered mode. Workers call `tick` to request a tick, so it must not block. It may still be called
 * shortly after kap_engine_end_ordered_input(). Later calls keep the `tick` and `ctx` of the first one. */
void kap_engine_begin_ordered_input(struct kap_engine *e, void (*tick)(void *ctx), void *ctx);
/* Leaves the ordered mode. Timers fire by the local clock again. */
void kap_engine_end_ordered_input(struct kap_engine *e);
bool kap_engine_is_ordered(const struct kap_engine *e); /* May also be called on workers. */

/* Returns true if the input was parsed with `kap_write.is_ordered`. */
bool kap_input_is_ordered(const struct kap_input *in);
/* Returns the parsed points of such an input. The caller may remove points before it applies the input. */
struct kap_line_batch *kap_input_points(struct kap_input *in);
/* These set and return `has_waited` of a parsed write, also on a single server. */
void kap_input_mark_waited(struct kap_input *in);
bool kap_input_has_waited(const struct kap_input *in);

/* Applies an entry, and takes ownership of `in`, which is NULL for a tick. The points are queued even if the queues are
 * full, so the caller checks kap_engine_has_capacity() first. */
void kap_engine_apply(struct kap_engine *e, struct kap_input *in, const struct kap_entry_time *at);

/* Fires the timers of a batch task that were due at the time of its query. Called before the task gets the rows of the
 * response. Rows are not entries, so they could overtake ticks that the leader delays, and a `deadman` would then find
 * intervals without rows. */
void kap_engine_fire_before_rows(struct kap_engine *e, struct kap_str task, int64_t query_ns);

/* Returns true if the workers have processed all input. Takes no lock. */
bool kap_engine_is_idle(const struct kap_engine *e);

/* Returns the current position: all input so far has positions up to it, and later input gets higher ones. */
int64_t kap_engine_position(struct kap_engine *e);

#endif
