/* The input of a cluster, as entries of the delivery log (replog.h). A member proposes each write to the leader until the
 * log has it. All members of the view read the entries in one order, each with a position and a time.
 *
 * The log does not interpret a write. It may have one twice, so its reader has to recognise points that it knows.
 * Threads and time: as in replog.h. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_INPUT_H
#define KAP_PROTOCOL_REPLICATED_LOG_INPUT_H

#include "base/timeouts.h"
#include "protocol/replicated_log/replog.h"

struct kap_replog_write { /* belongs to the driver, which keeps it until it is answered */
    struct kap_str bytes; /* "": a tick, which only makes time pass */
    uint64_t digest; /* equal for equal bytes: the log has such writes once, if they arrive at about the same time */
    uint32_t points; /* from outside, which show that this member has a network; 0: the server has made the write */
    bool
        is_bound_to_view; /* it reports what this member could not reach, so it is refused when the member leaves its view */
    bool is_load_balanced; /* its client can use another member, so a minority refuses it */
    bool is_resubmitted;   /* its points are from the former view of this member: see kap_replog_end_resubmission() */
    bool is_looped;        /* a task has made its points from those of an earlier entry */
    int64_t timeout_ns;    /* it is refused if it is not committed in this time; 0: never */

    struct kap_replog_write *next; /* This and the rest belong to the protocol. */
    int64_t arrived_at;
    bool is_before_isolation; /* This member had no sign then that it was cut off. */
    uint64_t index;           /* the log has it up to this entry; 0: it does not */
};

struct kap_replog_entry {
    struct kap_str bytes;
    int64_t position_ns; /* increases with each entry, at about the pace of the clock */
    int64_t clock_ns;    /* when the write arrived, by the cluster's clock. It goes back only if a clock is set */
    int64_t ahead_ns;    /* how far the cluster's clock is ahead of this member's monotonic one */
    uint64_t digest;     /* of the write */
};

enum kap_replog_step {
    KAP_REPLOG_BEGAN,  /* a view of this member alone: the next entries continue those that it has read */
    KAP_REPLOG_JOINED, /* the view of others: it lacks some of their entries, and they may lack some of its own */
    KAP_REPLOG_LEFT,
};

struct kap_replog_reader {
    void (*on_entry)(void *ctx, const struct kap_replog_entry *e);
    void (*on_step)(void *ctx, enum kap_replog_step step);
    /* A write that is not committed may still be in the log, or reach it later. */
    void (*on_write_done)(void *ctx, struct kap_replog_write *w, bool is_committed);
    void (*on_tick)(void *ctx);                                 /* after each kap_replog_tick(); may be NULL */
    void (*on_response)(void *ctx, uint64_t key, int64_t code); /* each one without data (calls.h); may be NULL */
    void *ctx;
    /* For the end of a partition; both may be NULL. On the winner's leader: its tasks will judge the points that a member brings
     * from after this position. 0: some tasks do not run. */
    int64_t (*evaluates_after)(void *ctx);
    /* On a loser: it brings its points after this position; INT64_MAX: none. 0: the winner, which has lacked `outside` members
     * for `apart_ns`, may not run all tasks. */
    int64_t (*resubmits_after)(void *ctx, size_t outside, int64_t partitioned_ns);
    const struct kap_clock *median_clock; /* of the members; may be NULL */
};

/* Before the first input. */
void kap_replog_set_reader(struct kap_replog *d, const struct kap_replog_reader *reader);
/* This member has had input up to that position outside of the log. Later entries have higher ones. If it runs
 * tasks, a member without any joins its view. */
void kap_replog_note_local_input(struct kap_replog *d, int64_t position_ns, bool runs_tasks);
/* After a start: the position of the latest points on this member's disk. Of members that start together, the one with the latest
 * points leads. Otherwise newer writes would overtake those that only it has. */
void kap_replog_load_input(struct kap_replog *d, int64_t position_ns);
int64_t kap_replog_position(const struct kap_replog *d);

void kap_replog_propose(struct kap_replog *d, struct kap_replog_write *w);
/* A member that has had input apart from the view that it joins proposes those points again. Its other writes are newer, and wait
 * until this call, 2 s at most. */
void kap_replog_end_resubmission(struct kap_replog *d);
void kap_replog_refuse_writes(struct kap_replog *d); /* all that wait for their answer */
/* The reader has too many entries waiting. The leader then adds none, unless only this member is stuck. */
void kap_replog_set_full(struct kap_replog *d, bool is_full);

#endif
