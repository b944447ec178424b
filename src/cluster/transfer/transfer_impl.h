/* Internal types and functions of the state transfer (transfer.h), which moves tasks between members together with
 * their state.
 *
 * A task that is to start on this member becomes a waiting task, and its input is buffered. The transfer thread (named
 * "hand-over") works in rounds. In each round it asks the other members for their replicas of the waiting tasks. It
 * then fetches the state of a task in pieces from a member that runs it, the donor. If there is none, one member starts
 * the task from its checkpoint and becomes the donor of the others. Requests of other members are served on the threads
 * of the peer service.
 *
 * Terms:
 * - View: the members that reach each other and share one replicated log. A member is in sync if it has all input of
 *   its view.
 * - Position: the place of an entry in that log, expressed as a time. The input log on disk stores points with their
 *   positions.
 * - Run: one version of an enabled task, identified by the time `run_ns` at which it was enabled or changed.
 * - Replica: a task on one member.
 * - Checkpoint: a file with the saved state of a task.
 * - Change entry: the entry of the replicated log at which all replicas of a task switch to its next run.
 * - Placed: a task is placed on the members that are selected to run it.
 * - Backfill: a task without any state reads past points before it starts.
 *
 * Times other than positions and runs are monotonic (transfer_now()) unless noted.
 *
 * Files:
 *   transfer.c               the thread, and the tasks that leave this member
 *   transfer_survey.c        asks the other members about their replicas, to choose the source of each state
 *   transfer_receive.c       waiting tasks: fetches states, and starts the tasks
 *   transfer_send.c          serves the requests for the status of replicas, for states and for missed input
 *   transfer_checkpoints.c   copies checkpoints to the members that would take a task over
 *   transfer_missed_input.c  tasks that have missed input, after a restart or after joining a view
 *   transfer_change.c        makes all replicas of a task change to its next run at the same entry */
#ifndef KAP_CLUSTER_TRANSFER_TRANSFER_IMPL_H
#define KAP_CLUSTER_TRANSFER_TRANSFER_IMPL_H

#include "base/daemon/timeouts.h"
#include "cluster/transfer/transfer.h"
#include "stream/engine/input_buffer.h"
#include "stream/engine/ordered_input.h"
#include "inputs/log/feed.h"
#include "protocol/members/state_source.h"
#include "tasks/task.h"
#include "base/threads/lock.h"
#include <stdatomic.h>

/* Default timeout of an RPC. */
#define TRANSFER_CALL_NS (5 * KAP_S)
/* Timeout for the status request to a possible donor. It is short, as tasks wait meanwhile. */
#define TRANSFER_STATUS_NS KAP_FRESH_NS
#define TRANSFER_SESSION_NS (30 * KAP_S) /* A session expires if its next piece does not follow within this time. */
/* Maximum size of a piece, which is the data in one RPC. */
#define TRANSFER_PIECE_BYTES (1u << 20)

/* Describes a transferred state. The values are sent in the message TaskPiece, and only those of the last piece are
 * valid. */
struct transfer_state_info {
    /* Position of the last entry that the state contains, and the time of the state. */
    struct kap_entry_time at;
    /* The position that a checkpoint of this state would have. For a batch task it is the time of a query. */
    int64_t queried_ns;
    /* Size of the keys of backfilled points, which follow the state. */
    size_t keys_bytes;
};

/* The progress of receiving a state. A large state takes several rounds. */
struct incoming_state {
    /* Number of the donor's session, or 0 if no transfer is in progress. */
    uint64_t number;
    kap_uuid donor;
    /* The position at which this member had last got in sync when the transfer began. If that changes, the state is
     * useless. */
    int64_t merged_ns;
    /* When to log a warning if no piece arrives. */
    int64_t warn_at_ns;
};

/* A task that cannot start on this member until it has a state. It belongs to the transfer thread once it is off the
 * list `new_tasks`. Some functions use the struct only to name a task and run in a status request. */
struct waiting_task {
    struct waiting_task *next;
    /* Number of references beyond the first. A slow start of the task holds one, as it uses `state` and `buffer`. */
    _Atomic int refs;
    char *id;
    /* The current run of the task, and the run with which it began to wait. They differ if the task was changed
     * meanwhile. */
    int64_t run_ns, first_run_ns;
    /* Wall-clock time at which the task's state began. A change of the task keeps it. */
    int64_t state_since_ns;
    /* The input after this position of the input log is buffered. */
    int64_t buffered_after_ns;
    /* The task has started or no longer waits, and is removed from the list at the end of the round. */
    bool is_done;
    /* A copy of the task's definition. It is valid only if `has_definition` is set. */
    struct kap_task_copy definition;
    bool has_definition;
    /* The task was enabled a moment ago, and has not run anywhere. */
    bool is_new_run;
    /* The task has been waiting since this process started. */
    bool is_restart;
    /* The cluster knows which alerts and requests were made for the points from this position on. It is 0 if that is
     * not known for any point. */
    int64_t outputs_known_ns;
    /* The buffered input. It is NULL if the definition does not evaluate, so that the task cannot start anyway. */
    struct kap_input_buffer *buffer;
    /* The logged points to replay after a restart. It is NULL if `is_restart` is not set, and also if there is no input
     * log. */
    struct kap_recovery *recovery;
    /* The logged points to replay if the task is taken over from a member that is gone, or NULL. */
    struct kap_recovery *takeover_recovery;
    /* One of the two replays above was planned, even if there is nothing to replay. */
    bool has_recovery;
    /* The member from which to fetch the state, or "" if none is known. */
    kap_uuid donor;
    /* A member that is in sync is starting the task, and can be the donor soon. */
    bool has_next_donor;
    /* The latest choice of where the task gets its state, and how long it has waited for a better source. */
    enum kap_state_source source;
    struct kap_state_wait wait;
    struct incoming_state incoming;
    /* The part of the donor's state that has arrived. */
    struct kap_buf state;
    /* The points that the donor's state has from a backfill, and that must not count again if they arrive. May be
     * NULL. */
    struct kap_point_set *backfilled_points;
};

/* A transfer of bytes in pieces, between this member and one other. An outgoing session sends a task's state or missed
 * input, and an incoming one receives a checkpoint. Sessions are guarded by the lock of struct kap_transfer. */
struct transfer_session {
    struct transfer_session *next;
    /* Identifies the session among those of the sending member. */
    uint64_t number;
    /* The other member. */
    kap_uuid peer;
    /* The ID of the task, or "" for missed input. */
    char *id;
    /* When the session expires. It is 0 if the session was abandoned. */
    int64_t until_ns;
    /* The bytes that an incoming session has received. */
    struct kap_buf bytes;
    /* --- Fields of outgoing sessions --- */
    /* The pieces in their order. Those before index `nsent` were sent, and are freed. */
    struct kap_buf *pieces;
    size_t nsent, npieces, pieces_cap;
    /* Numbers of bytes that were sent and that were added so far. */
    uint64_t sent_bytes, size;
    /* A thread is still adding pieces, so the session must stay on its list. */
    bool is_growing;
    /* The result of producing the pieces. These three fields are valid once `is_growing` is false. */
    struct transfer_state_info info;
    enum kap_status status;
    struct kap_error err;
};

struct kap_transfer_stats {
    /* Numbers of waiting tasks, and of tasks that continue here until other members have them. */
    size_t waiting, leaving;
    /* Numbers of states received and sent, of tasks started without a donor, of checkpoints sent and stored for other
     * members, and of failed attempts to receive a state. */
    uint64_t received, sent, from_checkpoint, checkpoints_sent, checkpoints_stored, failed;
};

/* A member remembers this many change entries, as they may arrive while it is still busy with an earlier change. */
enum { TRANSFER_CHANGES = 64 };

struct kap_transfer {
    struct kap_transfer_options opts;
    struct kap_tasks *tasks;
    /* The waiting tasks. This field and the next two belong to the transfer thread. */
    struct waiting_task *waiting_tasks;
    /* This server has been without other members at some time since it began to refuse clients. */
    bool was_alone;
    /* Other members continued when the previous process of this member was stopped. */
    bool others_continued;
    /* By this much the input log counts as older when members that start together are ranked, because it has a gap. */
    int64_t gap_penalty_ns;
    /* The input position (not a clock time) up to which the previous process had input. After a restart, the member
     * with the highest one starts the tasks. It is INT64_MAX until it is known, and 0 if there was no input or once the
     * tasks of the restart have started. */
    _Atomic int64_t state_ns;
    pthread_t thread;
    /* The thread was started, and has not been joined. */
    bool is_running;
    /* Guards all following fields. */
    kap_mutex lock;
    /* Broadcast to the threads that wait for a change of these fields or of a session. */
    pthread_cond_t wakeup;
    /* New waiting tasks that the thread has not moved to `waiting_tasks` yet. */
    struct waiting_task *new_tasks;
    /* - `has_work`: the next round is to begin at once.
     * - `is_stopping`: the thread is to end.
     * - `is_leaving`: this member is transferring its tasks to others, because it stops or is removed. */
    bool has_work, is_stopping, is_leaving;
    /* If this member is still in the cluster at this time, its removal has failed, and it accepts tasks again. */
    int64_t leaving_until_ns;
    /* When the members last changed, or 0 if the checkpoints were sent again since then. */
    int64_t members_changed_ns;
    /* Not 0 while clients are refused, as this member is being removed. The refusal ends at this time if the removal
     * has not happened. */
    int64_t refuses_until_ns;
    /* A ring with the runs of the latest change entries. `nchanges` counts all such entries. */
    int64_t applied_runs_ns[TRANSFER_CHANGES];
    size_t nchanges;
    /* The next run of the task that waits for the entry of its change, or 0 if no task does. */
    int64_t awaited_run_ns;
    /* The entry for `awaited_run_ns` has arrived, and the input waits until the task has stopped. */
    bool is_change_due;
    /* This member has missed input. kap_transfer_stop_replicas() waits until the thread has stopped the affected
     * tasks. */
    bool has_missed_input;
    struct transfer_session *outgoing, *incoming;
    /* The number of the latest session or checkpoint that this member has begun to send. */
    uint64_t last_session;
    struct kap_transfer_stats stats;
};

/* Returns the monotonic time. */
static inline int64_t transfer_now(const struct kap_transfer *h)
{
    return kap_clock_mono(h->opts.clock);
}

/* What another member reports about its replica of a task. */
struct replica_report {
    enum kap_replica_status status;
    /* With `is_backfilling`, the replica awaits a state that is being backfilled. With `is_starting`, it has its state
     * and will run in a moment. */
    bool is_backfilling, is_starting;
    /* Position of that member's checkpoint, or 0 if it has none. It is set only if the replica is absent or awaits its
     * state. */
    int64_t saved_ns;
    /* That member's `state_ns` in struct kap_transfer: the position up to which it had input before a restart. */
    int64_t state_ns;
    /* That member has all input of a view that contains this one. */
    bool is_in_sync;
    /* Position of the first entry that the process of that member has received. */
    int64_t running_since_ns;
};

/* Returns what to report about the local replica `here` to a member that asks for the run `run_ns` and the fingerprint
 * `graph` (a hash of the task's script, variables and graph). For both, 0 matches any value. A replica that awaits its
 * state is reported for any run. Any other replica that does not match is reported as absent, with `is_starting` set if
 * it has the state of another run. */
struct replica_report transfer_report_replica(struct kap_task_replica here, int64_t run_ns, uint64_t graph);

/* Asks a member about its replicas of `n` tasks, and sets reports[i] for tasks[i]. Returns false if it does not
 * respond. */
bool transfer_request_status(struct kap_transfer *h, const char *member, struct waiting_task *const *tasks, size_t n,
                             int64_t timeout_ns, struct replica_report *reports);
/* Finds another member that runs this run of the task. Returns false if none responds that it does. */
bool transfer_find_replica(struct kap_transfer *h, struct kap_str task, int64_t run_ns, int64_t timeout_ns,
                           kap_uuid ret_member);

/* Performs one round for all waiting tasks: finds their donors, fetches states, and starts the tasks that can start.
 * Runs on the transfer thread. */
void transfer_advance_waiting_tasks(struct kap_transfer *h);
/* Asks all live members about the tasks, and updates each task's `source`, `donor`, `has_next_donor` and `wait`. */
void transfer_choose_sources(struct kap_transfer *h, struct waiting_task *const *tasks, size_t n);
void transfer_adopt_new_tasks(struct kap_transfer *h); /* Moves the tasks from `new_tasks` to `waiting_tasks`. */
/* Begins to buffer the input of the waiting tasks, and marks those that no longer wait as done. Returns the others in
 * an array that the caller frees. */
struct waiting_task **transfer_prepare_waiting_tasks(struct kap_transfer *h, size_t *ret_n);
/* Releases one reference, and frees the task with the last one. */
void transfer_waiting_task_free(struct waiting_task *s);
/* Fetches from `member` the next piece of a state or of missed input, as `kind` selects, and appends it to `bytes`. The
 * piece may be empty. The session number, the total size and the description of the state are stored in `request`,
 * which is reused for the next piece. The transfer is complete when `bytes` has that size. */
enum kap_status transfer_fetch_piece(struct kap_transfer *h, const char *member, Kap__Rpc__PeerCall__Kind kind,
                                     Kap__Rpc__TaskPiece *request, struct kap_buf *bytes, struct kap_error *err);
/* Waits up to a second until the entry at that position was passed to the engine. Returns false if it was not. */
bool transfer_await_position(struct kap_transfer *h, int64_t position_ns);

bool transfer_reaches_other_member(struct kap_transfer *h); /* Returns true if another member is alive and connected. */
/* Waits up to `ns` for a broadcast of `wakeup`. The caller holds the lock. */
void transfer_wait(struct kap_transfer *h, int64_t ns);
/* Sleeps for `ns`, or until the state transfer is stopped. Returns false if it is stopped. */
bool transfer_sleep(struct kap_transfer *h, int64_t ns);
/* When the server starts, reads what the previous process has recorded about its stop, and plans the recovery of the
 * waiting tasks from the input log. */
void transfer_plan_restart(struct kap_transfer *h);
/* If `has_missed_input` is set, stops the tasks that also run on another member, so that they await their state from
 * there. */
void transfer_handle_missed_input(struct kap_transfer *h);

/* Registers the RPC handlers of transfer_send.c. */
void transfer_register_handlers(struct kap_transfer *h);
/* Frees the sessions that have expired, or with `all` every session. One that is still growing is only marked as
 * abandoned. Takes the lock. */
void transfer_expire_sessions(struct kap_transfer *h, bool all);
/* Frees a session that is on no list, with its remaining data. Accepts NULL. */
void transfer_session_free(struct transfer_session *t);
/* The next three functions need the lock. This one adds a new session to the list, and returns NULL if the list is
 * full. The caller must set `until_ns`, or the session counts as abandoned. */
struct transfer_session *transfer_session_new(struct transfer_session **list, uint64_t number, struct kap_str peer,
                                              struct kap_str id);
/* Returns the session with that member and number, or NULL. */
struct transfer_session *transfer_session_find(struct transfer_session *list, struct kap_str peer, uint64_t number);
/* Removes a session from its list without freeing it. */
void transfer_session_unlink(struct transfer_session **at, const struct transfer_session *t);

/* The RPC handler that receives a piece of another member's checkpoint, and stores the checkpoint after its last
 * piece. */
enum kap_status transfer_receive_checkpoint(void *state_transfer, struct kap_str from, const Kap__Rpc__PeerCall *call,
                                            struct kap_arena *arena, Kap__Rpc__PeerAnswer *response,
                                            struct kap_error *err);
/* Fits a checkpoint to the input log of a member that got in sync at the position `merged_ns`, by raising its position
 * to at least `merged_ns`. Returns false if the checkpoint's input ends before that. The checkpoint of a batch task
 * always fits, and is not changed. */
bool transfer_fit_checkpoint(struct kap_saved_task *copy, int64_t merged_ns);

#endif
