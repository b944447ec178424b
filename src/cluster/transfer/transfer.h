/* The state transfer moves tasks between members together with their state: windows, joins, alert levels and counters.
 * The tasks module calls it when a task is to start or stop here, and the cluster input (cluster/input) when this
 * member has missed points.
 *
 * If a task may have run before, it awaits its state before it starts here. From then on its input is buffered, and the
 * other members are asked whether they run it.
 * - If a member of the view does, that member is the donor. It sends its state, and the position of the last entry in
 *   that state. The task starts with the state and the buffered entries after that position.
 * - Otherwise the task starts with the newest local checkpoint (a file with its saved state), the points that the
 *   checkpoint lacks from the input log on disk (stream/engine/recovery.h), and all buffered points.
 *
 * A task is placed on the members that are selected to run it, each of which has a replica. A task that is no longer
 * placed on this member continues here until its new members have it.
 *
 * A view is the set of members that reach each other and share one replicated log. A position is the place of an entry
 * in that log, expressed as a time. A member is in sync if it has all input of its view. A run of a task lasts from its
 * enabling or a change to the next change, and is identified by its `run_id`.
 *
 * Threads: the module's own thread does the work for waiting and leaving tasks; functions name their threads.
 * Ownership: the daemon owns the object. */
#ifndef KAP_CLUSTER_TRANSFER_TRANSFER_H
#define KAP_CLUSTER_TRANSFER_TRANSFER_H

#include "base/daemon/position.h"
#include "cluster/membership/peers.h"

struct kap_tasks;
struct kap_engine;
struct kap_transfer;
struct kap_input_log;
struct kap_saved_task;

/* The callbacks by which the state transfer uses the cluster input (cluster/input/cluster_input.h). They may be called
 * on any thread. */
struct kap_transfer_feed {
    void *ctx;
    /* Returns true if this member's view contains the member `id`. */
    bool (*is_in_view)(void *ctx, struct kap_str id);
    /* Returns true if this member has all input of its view, and the view contains the member `with`. An empty ID skips
     * the second check. */
    bool (*is_in_sync)(void *ctx, struct kap_str with);
    /* Copies the member ID of this member's leader, or an empty string if it is in no view. */
    void (*copy_leader)(void *ctx, kap_uuid ret);
    /* Returns the position of the latest entry that was passed to the engine. */
    kap_position (*position)(void *ctx);
    /* Returns the position of the first entry that this process has received from a leader, or 0. */
    kap_position (*first_position)(void *ctx);
    /* Returns the position at which this member last got in sync. Other members may have logged earlier points at other
     * positions. */
    kap_position (*merged_position)(void *ctx);
    /* Returns the position from which the input log has supplied the responses to all requests of tasks, such as those
     * of httpPost, or 0 if it has supplied none. */
    kap_position (*loaded_responses)(void *ctx);
    /* Appends the response to a request that the member `to` has made with kap_transfer_fetch_input(). */
    enum kap_status (*serve_input)(void *ctx, struct kap_str to, struct kap_str request, struct kap_buf *out,
                                   struct kap_error *err);
    /* Waits briefly until the points that tasks have written with kapacitorLoopback so far are committed. Returns false
     * on a timeout. */
    bool (*await_looped)(void *ctx);
    /* Proposes the entry at which a task changes to the run `run_id`. Applying it calls
     * kap_transfer_apply_change_entry(). */
    void (*propose_change)(void *ctx, kap_run_id run_id);
    /* Begins or ends refusing the writes of clients that can use another member. */
    void (*set_refusing_clients)(void *ctx, bool refuses);
    /* Stores the hashes of recent points if the input log lacks some of them. Waits for the disk. */
    void (*store_dedup_window)(void *ctx);
};

struct kap_transfer_options {
    /* The ID of this member. Borrowed. */
    const char *self;
    struct kap_loop *loop;
    struct kap_cluster *cluster;
    struct kap_peers *peers;
    struct kap_engine *engine;
    const struct kap_clock *clock;
    /* Borrowed. */
    const char *data_dir;
    /* The input log on disk, or NULL if there is none. */
    struct kap_input_log *log;
    int64_t checkpoint_interval_ns;
    struct kap_transfer_feed feed;
    /* If `leaves` is true, waits until this member's alert deliveries have ended or were passed to other members, and
     * begins no new ones. Otherwise it lets this member deliver again. */
    void (*drain)(void *ctx, bool leaves);
    /* Waits until the replicated log has the alert events that local tasks have raised so far. Returns false on a
     * timeout. */
    bool (*await_events)(void *ctx);
    /* Called when the state of a task has been copied for another member. */
    void (*on_state_sent)(void *ctx, struct kap_str task);
    /* Called when a task has stopped because this member has missed input, after which it will use the state of another
     * member. */
    void (*on_state_discarded)(void *ctx, struct kap_str task);
    /* The context of the four callbacks above. */
    void *ctx;
};

/* Creates the state transfer, and registers its RPC handlers. */
struct kap_transfer *kap_transfer_new(const struct kap_transfer_options *options);
/* Sets the tasks. Call it before any other function. */
void kap_transfer_attach(struct kap_transfer *transfer, struct kap_tasks *tasks);
/* Begins to buffer the input of the tasks that have requested their state so far. Call it while the server starts,
 * before the first input arrives. */
void kap_transfer_buffer_input(struct kap_transfer *transfer);
/* Returns the position up to which the previous process has logged its input, or 0 if it has logged none. Call it after
 * kap_transfer_buffer_input(). The result ranks members that start together. These often have the same position, so a
 * log with a gap counts as up to a second older. */
kap_position kap_transfer_logged_position(const struct kap_transfer *transfer);
/* Starts the thread, shortly before the control loop runs. Tasks that await their state make no progress before
 * that. */
enum kap_status kap_transfer_start(struct kap_transfer *transfer, struct kap_error *err);
/* Ends the thread, after which no task moves any more. Call it on any thread but the control loop, while that loop
 * runs. */
void kap_transfer_stop(struct kap_transfer *transfer);
/* Waits until no state is being copied for another member. Call it after kap_peers_stop(), while the control loop
 * runs. */
void kap_transfer_end_sending(struct kap_transfer *transfer);
/* Records on disk the position at which the server stops, and whether other members continue. Call it after the tasks
 * have saved their states. Does nothing on a server without other members. */
void kap_transfer_record_stop(struct kap_transfer *transfer);
void kap_transfer_free(struct kap_transfer *transfer); /* Accepts NULL. */

/* --- Callbacks of struct kap_tasks_options --- */
/* Makes a task await its state. `since_ns` is the wall-clock time at which that state began, which a change of the task
 * keeps. `has_arrived` is true if its definition has just arrived from another member. The thread starts the task later
 * with kap_tasks_start_waiting(). Returns false if the server has no other members or is stopping. */
bool kap_transfer_request_state(struct kap_transfer *transfer, struct kap_str id, kap_run_id run_id, int64_t since_ns,
                                bool has_arrived);
/* Returns true if a task that is no longer placed here is to continue until other members have its state. That holds
 * for any task while the thread runs and the server has other members. */
bool kap_transfer_can_send_state(struct kap_transfer *transfer, struct kap_str id);
/* Sends a new checkpoint to the members that keep copies of it, if this member ranks first among the task's replicas.
 * Blocks. */
void kap_transfer_send_checkpoint(struct kap_transfer *transfer, const struct kap_saved_task *task);
/* Returns the position of the latest entry that was passed to the engine. */
kap_position kap_transfer_position(const struct kap_transfer *transfer);

/* Sends a request for missed input to a member, and stores the whole response in `ret`, which must be empty. That
 * member first waits briefly until it has reached `position`. Any thread but the control loop. */
enum kap_status kap_transfer_fetch_input(struct kap_transfer *transfer, const char *member, kap_position position,
                                         struct kap_str request, struct kap_buf *ret, struct kap_error *err);
/* Stops the tasks that also run on a member that is in sync, and returns when they await their state. The cluster input
 * calls this on the thread that passes entries to the engine, after this member has missed input.
 *
 * If that input `is_lost`, all other tasks stop too, and continue from their own state. The alert table has the events
 * that the lost points caused, and only a restored alert node compares its levels with that table. Otherwise it would
 * raise no event for an alert whose level has changed during the gap and then changes back. */
void kap_transfer_stop_replicas(struct kap_transfer *transfer, bool is_lost);
/* Returns true if some tasks await their state. Any thread. */
bool kap_transfer_has_waiting_tasks(struct kap_transfer *transfer);
/* Reports that this member has all input of its view again. Any thread. */
void kap_transfer_on_in_sync(struct kap_transfer *transfer);
/* Reports that the members, or their liveness, have changed. Any thread. */
void kap_transfer_members_changed(struct kap_transfer *transfer);
/* Makes this member accept no more tasks, and returns when each of its tasks runs on another member, or after the
 * timeout. Tasks that are still starting get up to 6 s before the timeout begins. It gives up if no other member is
 * reachable. If this member is still in the cluster 30 s after the timeout, it accepts tasks again. Any thread but the
 * control loop. */
void kap_transfer_leave(struct kap_transfer *transfer, int64_t timeout_ns);
/* Makes a member, which may be this one, transfer its tasks before it is removed. A failure only loses task state, so
 * it is not returned. Any thread but the control loop. */
void kap_transfer_request_leave(struct kap_transfer *transfer, struct kap_str member);

/* Finds another member that runs this run of the task, and writes its ID to `ret_member`. Returns false if there is
 * none. Any thread but the control loop. */
bool kap_transfer_find_replica(struct kap_transfer *transfer, struct kap_str task, kap_run_id run_id,
                               kap_uuid ret_member);
/* Returns true if this member has all input of its view. */
bool kap_transfer_has_all_input(struct kap_transfer *transfer);
/* Returns true if this member has all input of its view, and also reaches another member. */
bool kap_transfer_is_in_sync(struct kap_transfer *transfer);
/* Waits for the entry at which all replicas of a task change from `run_id` to `next_run_id`. The input then pauses, so
 * that the caller can stop the task, until kap_transfer_end_change() is called or a second has passed. It gives up
 * after about three seconds, and returns at once unless kap_transfer_is_in_sync() is true. */
void kap_transfer_await_change(struct kap_transfer *transfer, struct kap_str task, kap_run_id run_id,
                               kap_run_id next_run_id);
/* Lets the input continue after kap_transfer_await_change(). */
void kap_transfer_end_change(struct kap_transfer *transfer);
/* Applies the entry for a change to the run `run_id`: returns when the local replica that waits for it has stopped, or
 * after a second. It is called on the thread that passes entries to the engine. */
void kap_transfer_apply_change_entry(struct kap_transfer *transfer, kap_run_id run_id);
/* Waits up to a second until no other member runs this run of the task, and then briefly for their last alert events.
 * Returns false at once if no other member is reachable, and otherwise true, even after a timeout. */
bool kap_transfer_await_run_end(struct kap_transfer *transfer, struct kap_str task, kap_run_id run_id);
/* Lists the IDs of the enabled tasks that run on other members but not here, in byte order, and returns their number.
 * The array is allocated in `arena`. Any thread but the control loop. */
size_t kap_transfer_list_remote_tasks(struct kap_transfer *transfer, struct kap_arena *arena, struct kap_str **ret);

/* Writes the statistics, under the name "kapacitor_handover". Any thread. */
void kap_transfer_write_stats(struct kap_transfer *transfer, struct kap_stat_writer *w);

#endif
