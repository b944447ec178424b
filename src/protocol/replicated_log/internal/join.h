/* Joins: how a member enters a view after its start or after a partition.
 *
 * The joining member and the leader find the last entry that both logs have, and send each other their later
 * changes. The leader then adds the member to its view. join.c owns these steps, and sync.c owns the progress of
 * sending the changes.
 *
 * After a partition, the view that continues is called the winner. A member of the other side resubmits the points
 * that only it has, so that the winner's tasks evaluate them. It therefore retracts (withdraws) the unsent events
 * that it has computed from those points. retraction.c selects these events, and retracted_events.c keeps copies
 * until the winner has the points. */
#ifndef KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_JOIN_H
#define KAP_PROTOCOL_REPLICATED_LOG_INTERNAL_JOIN_H

#include "base/containers/map.h"
#include "protocol/replicated_log/internal/log.h"
#include "protocol/replicated_log/internal/view.h"

/* This member's attempt to join a view (join.c). */
struct join {
    /* Process of the leader that was asked, or 0 if none is. */
    uint64_t asked_leader;
    /* Number of the latest request. */
    uint64_t round;
    /* When the request was sent, or the join last made progress. */
    int64_t asked_at;
    /* The leader has received our changes, and is sending its own. */
    bool is_welcomed;
    /* The terms of the leader's log. They become ours when all of its changes have arrived. */
    struct term terms[TERMS_MAX];
    size_t nterms;
};

/* What the leader knows about a peer that is joining its view. */
struct peer_join {
    /* Number of the peer's latest request to join. */
    uint64_t round;
    /* Last log entry that both members have. */
    uint64_t common_index;
    /* The last entry before the two logs diverged, judged by their terms alone. Unlike `common_index`, it ignores where
     * the peer's log ends, because the disk of a restarted peer may lack its latest entries. */
    uint64_t agreed_index;
    /* The entry that added the peer to the view. It is reset to 0 when the peer has that entry. */
    uint64_t admission_index;
    /* All entries after this one were written when the peer had stopped, and everything that it had sent had arrived.
     * So a delivery of ours that ended after this entry has reached its endpoint last, and need not be repeated. The
     * value is UINT64_MAX if no such entry is known. */
    uint64_t overlap_index;
    /* Position of the peer's latest input. */
    kap_position position;
    /* The peer has neither restarted nor dropped events. So an accepted event that is not pending there was
     * delivered. */
    bool has_kept_running;
    /* The peer has restarted, and its disk had all undelivered events up to its last log entry. */
    bool has_stored_all;
    /* The peer's log may lack events. So an event that is not pending there may still be undelivered. */
    bool is_incomplete;
    /* The peer's side has accepted and delivered events that our log does not have. */
    bool has_unknown_events;
    /* Maps the key of a source to the peer's struct source_record. */
    struct kap_map *records;
    /* Set of the keys of our pending events that the peer has not delivered either, and of the sources in which it may
     * have left an event undelivered. */
    struct kap_map *undelivered;
};

/* Progress of a *sync*, which sends a peer the changes that it lacks. A join has two: first from the joining member to
 * the leader, and then in the other direction. */
struct sync {
    /* What is being sent. The steps run in this order, and SYNC_NONE means that no sync is running. */
    enum { SYNC_NONE, SYNC_EVENTS, SYNC_RECORDS, SYNC_STATES, SYNC_RESPONSES, SYNC_END } step;
    /* This member is the leader, and adds the peer to the view at the end. */
    bool is_from_leader;
    /* `common_index` is the last entry that both logs have. Pending events are sent up to the entry `upto`: on the
     * leader its last entry when the sync began, and on a joining member UINT64_MAX. */
    uint64_t common_index, upto;
    /* Next pending event to send. */
    const struct pending_event *event;
    /* Next slot of the hash table that is being sent, and that table's count of rebuilds, which invalidate the slot. */
    size_t slot, rebuilds;
};

/* What this member withdraws after it has lost a partition, as the winner computes it again (retraction.c). */
struct retraction {
    /* Some alert queues and source records have `was_sent_partitioned` set. */
    bool has_sent;
    /* Changes are being retracted. This lasts from the leader's request for our changes until our tasks have stopped to
     * merge their input with the winner's. */
    bool is_active;
    /* Last log entry that both sides have. */
    uint64_t common_index;
    /* The cluster's clock at the last input of the abandoned log. */
    int64_t until_ns;
    /* This member has withdrawn events that its own tasks will not raise again, and the winner may not have raised them
     * yet. */
    bool lacks_events;
    /* When the partition began, for the driver's callback `is_recomputed`. */
    struct kap_replog_partition_start partition_start;
};

/* --- join.c: joining a view --- */
/* Is called for each view entry, with the view's `number` and the entry's `index`. Completes our join if the view
 * includes this member. Returns false if the entry must not be applied, because this member is still joining and the
 * view does not include it. */
bool join_may_follow(struct kap_replog *replog, uint64_t number, const struct view_member *members, size_t n,
                     uint64_t index);
/* On the leader: adds a peer to the view, after all changes have been sent to it. */
void join_admit(struct kap_replog *replog, struct peer *to);
/* Asks a leader to let this member join its view. */
void join_ask(struct kap_replog *replog, struct peer *leader);
/* Forgets which leader this member has asked to join, so that its responses are ignored. */
void join_cancel(struct kap_replog *replog);
/* Notes that our join makes progress, so that the request is not repeated yet. */
void join_note_progress(struct kap_replog *replog);
/* On the leader: notes that the peer has the log up to `index`. Once that includes the entry which added it to the
 * view, its `admission_index` is cleared, and commits wait for it too. */
void join_note_index(struct peer *p, uint64_t index);
/* On the leader: handles PART_JOIN. Finds the last entry that both logs have, and asks for the peer's later changes
 * with PART_SEND_CHANGES. */
void join_on_request(struct kap_replog *replog, struct peer *from, struct reader *r);
/* On a joining member: handles PART_SEND_CHANGES. Decides what to retract, and begins to send the other changes. */
void join_on_send_changes(struct kap_replog *replog, struct peer *from, struct reader *r);
/* Encodes the key and the record of a source. */
void put_record(struct kap_buf *b, const struct source *s);
/* Decodes a record into `ret`, and returns its source, which is created if necessary. Returns NULL if the input is
 * damaged. */
struct source *get_record(struct kap_replog *replog, struct reader *r, struct source_record *ret);
/* Returns whether this leader has received only a part of the changes of a joining member. */
bool join_is_receiving(const struct kap_replog *replog);
void join_forget(struct peer *p); /* Frees what was collected about a peer's join, and cancels the sync to it. */
/* Handles the parts that carry the changes of a join, on the leader and on the joining member. */
void join_on_item(struct kap_replog *replog, struct peer *from, enum part part, struct reader *r);

/* --- sync.c: sending changes during a join --- */
/* Appends the handlers that still need a pending event, as get_handlers() reads them. */
void put_remaining_handlers(struct kap_buf *b, const struct pending_event *e);
/* Begins to send a peer our changes after the log entry `common_index`. */
void sync_begin(struct kap_replog *replog, struct peer *to, uint64_t common_index);
/* Sends the next portion of each running sync. */
void sync_tick(struct kap_replog *replog);
/* Stops the sync to this peer, if one is running. The peer is not notified. */
void sync_cancel(struct peer *p);
/* Returns the current time if a running sync can send more, and otherwise INT64_MAX. */
int64_t sync_deadline(const struct kap_replog *replog);
/* Returns the first entry of the first view that began here at or after `common_index`, which is where our side
 * of a partition began. Returns UINT64_MAX if there is no such view. */
uint64_t sync_partition_index(const struct kap_replog *replog, uint64_t common_index);
/* Returns whether a sync is running. Sources and alert queues must not be freed meanwhile. */
bool sync_is_running(const struct kap_replog *replog);
/* Returns whether a joining peer is far enough to get new log entries, as the members of the view do. */
bool sync_receives_log(const struct peer *p);
/* Returns the entry up to which the log may be trimmed. That is `index`, or an earlier entry if a sync has still to
 * send the ones after it. */
uint64_t sync_limit_trim(const struct kap_replog *replog, uint64_t index);
/* Moves the syncs past an event that is about to be freed. */
void sync_skip(struct kap_replog *replog, const struct pending_event *e);

/* --- retraction.c: what the losing side of a partition withdraws --- */
/* Notes that an event has reached its endpoint, or still may. If that was in a partition, its alert cannot be
 * retracted. */
void retraction_note_sent(struct kap_replog *replog, const struct pending_delivery *delivery);
/* Is called for each new view that includes this member. Ends the retraction if this member leads, and otherwise sets
 * `lacks_events` if a retraction is active. Forgets what was sent in a partition once the view has all members. */
void retraction_note_view(struct kap_replog *replog);
/* Decides what this member retracts when it joins `leader`. `common_index` is the last entry that both logs have.
 * `evaluates_after` is the position after which the leader's tasks will evaluate our resubmitted points, or 0 if
 * some of them do not run. */
void retraction_begin(struct kap_replog *replog, const struct peer *leader, uint64_t common_index,
                      kap_position evaluates_after);
/* Returns whether our changes of this alert's state are retracted. A retracted item must not be sent to the leader. */
bool retraction_covers_state(const struct kap_replog *replog, const struct alert_queue *aq);
/* Returns whether a pending event is retracted: its alert is, and it was accepted after the two logs diverged. */
bool retraction_covers_event(const struct kap_replog *replog, const struct pending_event *e);
/* Returns whether a source record is retracted: a retraction is active, the record has changed since the two logs
 * diverged, and no event of the source was sent to an external endpoint in the partition. */
bool retraction_covers_record(const struct kap_replog *replog, const struct source_record *r);
/* Returns whether an event of our replica is retracted: it results from input of the abandoned log, and the winner
 * raises it itself. */
bool retraction_covers_proposal(const struct kap_replog *replog, const struct kap_replog_event *ev);
/* On the leader, when it has all changes of a joining member: drops its own undelivered events since `common_index`
 * that these changes show to be false. */
void retraction_drop_refuted(struct kap_replog *replog, uint64_t common_index);
/* Ends the retraction, when our tasks no longer raise events from the abandoned log. */
void retraction_end(struct kap_replog *replog);
/* Clears `lacks_events` once all our tasks run again, as the retracted events are in the log by then. */
void retraction_tick(struct kap_replog *replog);

/* --- retracted_events.c: copies of retracted events, for a member that is left alone during a join --- */
/* Keeps a copy of a retracted pending event that is about to be dropped. */
void retracted_events_keep_pending(struct kap_replog *replog, const struct pending_event *e);
/* Keeps a copy of a retracted proposal that is about to be dropped. */
void retracted_events_keep_proposal(struct kap_replog *replog, const struct proposal *p);
/* Accepts the copies into the log. A leader that is left alone calls this before it accepts later events. */
void retracted_events_restore(struct kap_replog *replog);
/* Frees the copies. */
void retracted_events_discard(struct kap_replog *replog);
/* Frees the copies once the winner has the points from which it can raise the events. */
void retracted_events_tick(struct kap_replog *replog);

#endif
