/* Input: how writes of points become log entries. ../input.h explains the terms, and has the functions for the
 * driver.
 *
 * input.c owns the queues of writes, the positions of entries, and the cluster's clock: a wall clock that the leader
 * keeps, and that followers copy from its entries. Other files pass it messages and changes of the view. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_INPUT_H
#define KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_INPUT_H

#include "base/containers/map.h"
#include "protocol/replicated_log/input.h"
#include "protocol/replicated_log/internal/messages.h"

/* A follower's write of points, which waits on the leader until it is appended to the log. */
struct received_write {
    struct received_write *next;
    /* Hash of the bytes, by which equal writes are recognized. */
    uint64_t digest;
    /* When the write arrived at the follower, by the cluster's clock. It is 0 for points that are resubmitted after a
     * partition. */
    int64_t arrived_ns;
    /* Number of points that came from outside the server. */
    uint32_t points;
    /* The log already has an equal write, so the bytes were not copied. */
    bool is_in_log;
    size_t n;
    char bytes[];
};

/* What input.c knows about a peer. */
struct peer_input {
    /* Queue of the peer's writes that are not in the log yet. */
    struct received_write *first, *last;
    /* Since when too many entries wait for the peer's tasks, or 0 if they do not. */
    int64_t full_since;
};

/* Writes of points, and the cluster's clock (input.c). */
struct input {
    /* The driver's callbacks, which get the entries. */
    struct kap_replog_reader reader;
    /* Queue of this member's writes that are neither committed nor refused. `unlogged` is the first one that the log
     * lacks, and `unsent` the first one that was not sent to the leader. */
    struct kap_replog_write *first, *last, *unlogged, *unsent;
    /* Number of the view in which the writes were sent. They are sent again in each new view. */
    uint64_t view;
    /* Writes up to this log entry may be acknowledged to their clients. */
    uint64_t committed_index;
    /* This leader has acknowledged a write that no majority has yet. */
    bool has_minority_commit;
    /* Two generations of the set of digests of recent writes in the log. */
    struct kap_map *newer_digests, *older_digests;
    /* When the generations were last rotated, and when the writes were last checked for timeouts. */
    int64_t rotated_at, checked_at;
    /* A message has arrived that may let a write be appended or committed, so a tick is due. */
    bool has_news;
    /* Position of the latest input entry, and its time by the cluster's clock. */
    kap_position position;
    int64_t clock_ns;
    /* Position of the latest entry with points, which may be from before this member's start. */
    kap_position points_position;
    /* How far the cluster's clock is ahead of our monotonic clock, and when that offset was last adjusted. */
    int64_t ahead_ns, slewed_at;
    /* On the leader: its wall clock minus its monotonic clock at the latest entry. A change shows that the clock was
     * set. */
    int64_t wall_ahead_ns;
    /* On the leader: since when the cluster's clock is far behind its wall clock, or 0 if it is not. */
    int64_t behind_since;
    /* On the leader: the cluster's clock at the latest entry with points that were resubmitted after a partition. */
    int64_t resubmitted_ns;
    /* The cluster's clock when the leader sent the latest entry, or 0 if none has arrived since this member joined. */
    int64_t leader_ns;
    /* Number of seconds in which the log got points. It is one of the criteria by which views are compared. */
    uint64_t data_seconds;
    /* When `data_seconds` last rose because of new points, or 0 if it never has. */
    int64_t counted_at;
    /* Latest second of the cluster's clock that this member has counted in `data_seconds`. */
    int64_t counted_second;
    /* The first log entry after `data_seconds` last rose. A member that has this entry knows the current count. */
    uint64_t counted_index;
    /* Since when this member lacks a majority, or 0. A leader that regains one clears this when all members are back,
     * or at `expects_until`. */
    int64_t isolated_since;
    /* A leader that has regained its majority waits until this time for the remaining members. */
    int64_t expects_until;
    /* When the first points arrived after `isolated_since`, or 0 if none have. They show that our own network works. */
    int64_t first_data_at;
    /* The recently absent members outnumber those that are with this one (struct presence). */
    bool is_minority;
    /* Until this time the leader appends no writes, so that the followers can send their older ones first. */
    int64_t gathers_until;
    /* Until this time the leader lets the resubmitted points of joining members go first. */
    int64_t awaits_resubmitted_until;
    /* Since when too many entries wait for this member's tasks, or 0 if they do not. */
    int64_t full_since;
    /* This member has joined a view, and does not have that view's earlier input yet. */
    bool is_merging;
    /* This member may have input that the others lack, and has not joined a view since. */
    bool was_partitioned;
    /* After a join, this member's new writes wait until this time or kap_replog_end_resubmission(), so that its
     * resubmitted points go first. It is 0 if writes do not wait. */
    int64_t holds_writes_until;
    /* During that wait, the latest resubmitted write in the queue, or NULL. */
    struct kap_replog_write *last_resubmitted;
};

/* --- input.c: writes of points --- */
/* Creates the sets of digests, and sets the cluster's clock to our wall clock. */
void input_init(struct kap_replog *replog);
/* Frees the digests and the writes received from peers. This member's own writes belong to the driver. */
void input_done(struct kap_replog *replog);
/* Sends, appends, commits or refuses the waiting writes. */
void input_tick(struct kap_replog *replog);
/* Returns when the waiting writes are next checked. */
int64_t input_deadline(const struct kap_replog *replog);
/* Returns for how long our next write has waited if the link to this peer is too full for it, and otherwise 0. */
int64_t input_get_link_wait(const struct kap_replog *replog, const struct peer *p);
/* Notes that the log has got the result of a query, which adds one point to the weight of the view. The result also
 * shows an isolated member that its network works, but only if the log has had no recent writes. Otherwise the writes
 * may now be going to the unreachable members, and a `deadman` here would raise a false alert. */
void input_note_query_result(struct kap_replog *replog);
/* Notes that our log has entries that the log of the leader which we join lacks. */
void input_note_partitioned(struct kap_replog *replog);
/* Returns whether this member has points from another view that it has still to get into the log. */
bool input_is_resubmitting(const struct kap_replog *replog);
/* Adjusts the writes when this member begins, joins or leaves a view, and notifies the driver. */
void input_note_step(struct kap_replog *replog, enum kap_replog_step step);
/* Prepares the clock and the wait for older writes when this member begins to lead. */
void input_begin_leading(struct kap_replog *replog);
/* On the leader: appends an input entry without points when a member has joined. The entry is placed after `position`,
 * where that member's own input ends, so that positions keep increasing on that member too. */
void input_admit(struct kap_replog *replog, kap_position position);
void input_forget(struct peer *p); /* Drops the peer's writes that are not in the log. */
/* Processes the header of a peer's message. `committed` is the entry up to which that peer considers writes
 * committed. */
void input_note_status(struct kap_replog *replog, struct peer *p, uint64_t committed);
/* Applies a LOG_INPUT entry: takes over its position and the cluster's clock, and passes the write to the driver. */
void input_on_entry(struct kap_replog *replog, struct reader *r);
/* On the leader: queues a follower's PART_WRITE, which input_tick() appends to the log. */
void input_on_write(struct kap_replog *replog, struct peer *from, struct reader *r);
/* Handles PART_WRITE_IN_LOG: counts our write with that digest as logged, so that it only awaits the commit. */
void input_on_write_in_log(struct kap_replog *replog, const struct peer *from, struct reader *r);

#endif
