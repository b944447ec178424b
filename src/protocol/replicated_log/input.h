/* Passes the writes of points through the replicated log (replog.h), so that the tasks on all members get the same
 * input in the same order. The *driver* of this interface is src/cluster/input.
 *
 * The member that receives a write *proposes* it to the leader, and to each new leader, until the log has it. All
 * members of the view (those that reach each other) then read it as an *entry*. The write is *committed* when they have
 * that entry. Each entry has a *position*, an always increasing time, and a time of the *cluster's clock*, which the
 * leader keeps.
 *
 * In a partition each side has its own view. When they meet, the members of the weaker (*losing*) view join the
 * *winning* one, and *resubmit* the points that only they have, by proposing them again.
 *
 * The log does not interpret the bytes of a write. It may contain a write twice, so the reader has to drop points that
 * it has seen. All functions and callbacks run on the thread of the replicated log. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_INPUT_H
#define KAP_PROTOCOL_REPLICATED_LOG_INPUT_H

#include "base/daemon/timeouts.h"
#include "protocol/replicated_log/replog.h"

/* A proposed write. The driver owns it, and keeps it alive until the callback `on_write_done`. */
struct kap_replog_write {
    /* The content. An empty write is a *tick*, which only advances the time of the tasks. */
    struct kap_str bytes;
    /* Hash of the bytes. Writes with equal digests that arrive at about the same time become one entry. */
    uint64_t digest;
    /* Number of points from outside, which show that this member's network works. It is 0 if the server made the write
     * itself. */
    uint32_t points;
    /* The write reports what this member could not reach, such as a failed scrape. It is refused when the member leaves
     * its view, as the other side may have reached that target. */
    bool is_bound_to_view;
    /* The client can turn to another member, so a member in a minority refuses the write. */
    bool is_load_balanced;
    /* The points are from this member's former view, and the view that it has joined lacks them. */
    bool is_resubmitted;
    /* A task has made the points from those of an earlier entry. */
    bool is_looped;
    /* The write is refused if it is not committed within this time. The value 0 means no limit. */
    int64_t timeout_ns;

    /* Is set for `on_write_done` if this member has lost contact with the others since the write arrived. It may have
     * lost its network, so that its response does not reach the client. */
    bool may_lose_response;

    /* This field and the following ones are private to the log. */
    struct kap_replog_write *next;
    /* When the write was proposed, by the monotonic clock. */
    int64_t arrived_at;
    /* The write arrived before this member had any sign of being cut off. */
    bool is_before_isolation;
    /* The write is in this log entry or an earlier one. It is 0 while the log lacks the write. */
    uint64_t index;
};

/* A write as all members read it from the log. */
struct kap_replog_entry {
    struct kap_str bytes;
    kap_position position; /* Increases with each entry, at about the pace of the clock. */
    int64_t clock_ns;      /* When the write arrived, by the cluster's clock. It goes back only if a clock is set. */
    int64_t ahead_ns;      /* How far the cluster's clock is ahead of this member's monotonic clock. */
    uint64_t digest;       /* The `digest` of the write. */
};

/* The changes of this member's view that affect the continuity of its input. */
enum kap_replog_step {
    /* It has begun a view alone. The next entries continue those that it has read. */
    KAP_REPLOG_BEGAN,
    /* It has joined the view of others. It lacks some of their entries, and they may lack some of its own. */
    KAP_REPLOG_JOINED,
    /* It is in no view, and gets no entries. */
    KAP_REPLOG_LEFT,
};

/* The callbacks through which the driver reads the input. Each gets `ctx` as its first argument. */
struct kap_replog_reader {
    /* Is called for each entry in the order of the log. The entry is borrowed during the call. */
    void (*on_entry)(void *ctx, const struct kap_replog_entry *e);
    /* Is called when this member begins, joins or leaves a view. May be NULL. */
    void (*on_step)(void *ctx, enum kap_replog_step step);
    /* Is called once for each proposed write, when it is committed or refused. A refused write may still be in the log,
     * or reach it later. */
    void (*on_write_done)(void *ctx, struct kap_replog_write *w, bool is_committed);
    /* Is called after each kap_replog_tick(). May be NULL. */
    void (*on_tick)(void *ctx);
    /* Is called for each response without data to a shared call (a request that one replica makes for all, see
     * calls.h), so that the driver can store it. `key` identifies the call, and `code` is its result code. May be
     * NULL. */
    void (*on_response)(void *ctx, uint64_t key, int64_t code);
    void *ctx;
    /* Is called on the winning leader at the end of a partition. Returns the position after which its tasks will
     * evaluate the points that a joining member resubmits, or 0 if some tasks do not run. May be NULL. */
    kap_position (*evaluates_after)(void *ctx);
    /* Is called on a losing member at the end of a partition. Returns the position after which it can resubmit its
     * points, or INT64_MAX if it can resubmit none. Returns 0 if the winner may not run all tasks, given that it has
     * lacked `outside` members for `partitioned_ns`. May be NULL. */
    kap_position (*resubmits_after)(void *ctx, size_t outside, int64_t partitioned_ns);
    /* The median of the members' clocks, which overrules a leader's clock that is far off. May be NULL. */
    const struct kap_clock *median_clock;
    /* Returns whether this view has got points of a series since its members last changed, and within once or twice
     * KAP_REPLOG_SERIES_MEMORY_NS. `series` is what another member has passed to kap_replog_note_refused_series(). May
     * be NULL. */
    bool (*receives_series)(void *ctx, uint32_t series);
};

/* Sets the callbacks, which are copied. Call it before the first input. */
void kap_replog_set_reader(struct kap_replog *replog, const struct kap_replog_reader *reader);
/* Notes that this member has had input up to `position` without the log, as a single server. Later entries get
 * higher positions. With `runs_tasks`, its view wins against that of a member without tasks. */
void kap_replog_note_local_input(struct kap_replog *replog, kap_position position, bool runs_tasks);
/* Sets, after a start, the position of the latest points on this member's disk. Of members that start together, the one
 * with the latest points leads. Otherwise newer writes would overtake the points that only it has. */
void kap_replog_load_input(struct kap_replog *replog, kap_position position);
/* Returns the position of the latest entry. */
kap_position kap_replog_position(const struct kap_replog *replog);

/* Queues a write for the log. The callback `on_write_done` reports the outcome. */
void kap_replog_propose(struct kap_replog *replog, struct kap_replog_write *w);
/* Notes that this member has proposed again all points that it got in a partition. Its other writes are newer, so after
 * the join they wait until this call, but for 2 s at most. */
void kap_replog_end_resubmission(struct kap_replog *replog);
/* Returns whether this member refuses the writes with `is_load_balanced`, because it is in a minority. */
bool kap_replog_refuses_load_balanced(const struct kap_replog *replog);
void kap_replog_refuse_writes(struct kap_replog *replog); /* Refuses all writes that are not committed yet. */
/* Sets whether too many entries are waiting for this member's tasks. The leader then appends none, unless this member
 * stays full for long while others work. */
void kap_replog_set_full(struct kap_replog *replog, bool is_full);

#endif
