/* The structures and functions that the files of the tasks module share. The module stores the tasks and templates that
 * users define, and starts, stops and checkpoints the tasks on this member of the cluster. The engine
 * (stream/engine/engine.h) executes them. The public interface is task.h.
 *
 * Terms:
 * - Definition: a task or template as it is stored. Every member has all definitions. Its rule is the part that says
 *   what the task computes: template ID, type, databases, script and variables.
 * - Run: the life of a task from being enabled or reloaded until it is disabled or reloaded. The time at which it
 *   began, `run_ns`, identifies it on all members.
 * - Reload: a stop and immediate start, usually with a new definition, in which unchanged nodes keep their state.
 * - Graph: the nodes that a task's script evaluates to. A fingerprint is a hash of script, variables and graph, and
 *   shows whether a saved state belongs to the present form of the task.
 * - Placement: the choice of the members that run a task. A replica is the task on one of them. A waiting task is a
 *   replica that cannot start until it has a state, from another member or from a backfill.
 * - Backfill: building a task's state from past points before the task starts.
 * - Input log: the recent points on the local disk. A position is the time of one of its entries. A recovery is a range
 *   of entries that tasks replay after a crash.
 * - Checkpoint: a file with the state of one task. A round is one pass that writes the checkpoints of all tasks.
 *
 * Threads: API threads, the apply timer, the save timer and the threads that start tasks all use this module. The
 * change lock serializes all changes, starts and stops, and may be held for long. The table lock protects the tables of
 * tasks and templates, and is held only briefly, so readers never wait for a start. The change lock is taken first. */
#ifndef KAP_TASKS_INTERNAL_H
#define KAP_TASKS_INTERNAL_H

#include "base/containers/map.h"
#include "config/definitions/files.h"
#include "stream/engine/engine.h"
#include "tasks/checkpoints/checkpoint.h"
#include "tasks/failing.h"
#include "tasks/lifecycle.h"
#include "tasks/task.h"
#include "lang/tick/tick.h"
#include "base/threads/lock.h"
#include "base/threads/timer.h"

#include <jansson.h>
#include <semaphore.h>

/* A task or template as it is stored. It is reference-counted, and immutable once it is in a table. */
struct kap_definition {
    _Atomic uint32_t refs;
    /* Owns this struct and its strings. */
    struct kap_arena *arena;
    /* `template_id` is empty unless this is a task that was made from a template. */
    struct kap_str id, template_id, script;
    enum kap_task_type type;
    /* The databases and retention policies that the task reads. */
    struct kap_dbrp *dbrps;
    size_t ndbrps;
    /* The values that the user has given to variables of the script. */
    struct kap_tick_vars vars;
    bool enabled;
    /* Wall-clock times, or 0 for never. */
    int64_t created_ns, modified_ns, last_enabled_ns;
    /* Identifies the current run: the time at which the task was last enabled or reloaded. Events carry it, and it is
     * equal on all members. */
    int64_t run_ns;
    /* The query times of this batch task are shifted by a hash of its ID. The flag is stored with the run, so that all
     * members use the same times. */
    bool is_spread;
    /* The task keeps its state, because this run began with a reload or, if the task is disabled, the next run will. */
    bool reloading;
    /* The compressed history of a task's rule (versions.c). Templates have none. */
    struct kap_str versions;
    /* The file from which `kapacitor apply` or the load directory defines the task, or "". */
    struct kap_str file;
    /* A summary of the script's alert nodes, made on first use (outlines.c). `outline` is valid once `is_outlined` is
     * set, and may be NULL. Both are set once, under the table lock. */
    _Atomic bool is_outlined;
    struct kap_task_outline *outline;
};

/* Counters and positions of the input log at one moment, copied from struct kap_input_log_stats. Comparing two samples
 * shows how much the log has grown since a checkpoint. */
struct kap_input_log_sample {
    /* Totals since the server started. `left_out` counts the points that were not logged. */
    uint64_t written_bytes, points, left_out;
    /* The position of the newest entry, and the position after which the log has all points of the cluster. */
    int64_t last_ns, complete_after_ns;
    /* When the sample was taken, by the monotonic clock. */
    int64_t mono_ns;
};

/* How far a stream task has got in the input log beyond its checkpoint, which shortens its replay after a crash
 * (positions.c). A position of 0 is unknown. */
struct kap_task_positions {
    int64_t unchanged_ns; /* The checkpoint, or the lack of one, is still valid at this position. */
    int64_t outputs_ns;   /* The task's outputs for all entries up to this position are stored. */
};

/* The replica of a task on this member. All fields but `state` are reset at each start and stop. */
struct kap_running_task {
    enum kap_task_lifecycle_state state;
    /* The run that was started here, even if it has failed since. It is 0 if the task is stopped. */
    int64_t run_ns;
    /* Fingerprint of what the engine executes, which may be older than the definition. It is 0 until the start has
     * succeeded. */
    uint64_t fingerprint;
    /* Gets a new value at each start and stop, so that work done without the change lock can detect that it is out of
     * date. */
    uint64_t generation;
    /* kap_engine_task_change_count() at the latest checkpoint. The state is unchanged while they are equal. */
    uint64_t saved_change_count;
    /* Size of the latest checkpoint file. */
    uint64_t saved_bytes;
    /* The input log at the time of the latest checkpoint. */
    struct kap_input_log_sample log_at_save;
    /* How much past data the task's state depends on. */
    int64_t lookback_ns;
    /* Replaying the input log restores the state exactly: no node depends on the clock, files or other processes. */
    bool is_replayable;
    /* For a waiting task, the run in which the wait began. `run_ns` may advance meanwhile. */
    int64_t wait_run_ns;
};

struct kap_restart {        /* The recent failures of a task, and its next restart (restart.c). */
    unsigned failures;      /* Number of consecutive failures. */
    unsigned crashes;       /* How many of these ended the executing task. The others were failed starts. */
    bool should_drop_state; /* The next restart deletes the checkpoint first. */
    int64_t due_ns;         /* Monotonic time of the next restart, or 0 if none is scheduled. */
    int64_t started_ns;     /* Monotonic time of the latest successful start, or 0 if the task is not running. */
};

/* Parked state: the state of a task that has just been disabled. It stays in memory for a minute, in case the task is
 * enabled again with a changed script (parked_state.c). */
struct kap_parked_state {
    struct kap_buf state;
    /* Fingerprint of the task that the state belongs to. */
    uint64_t fingerprint;
    /* The state has the input up to this position. */
    int64_t position_ns;
    /* Monotonic time at which the state is discarded. */
    int64_t expires_ns;
};

/* An entry of the table of tasks or of templates. Templates use only `def`. The table lock protects all fields. */
struct kap_task_entry {
    struct kap_definition *def;
    struct kap_restart restart;
    char *error; /* The latest failure or quarantine, or NULL. It remains after a stop, until the next start. */
    struct kap_running_task running;
    struct kap_task_positions positions;
    int64_t next_run_ns;             /* During a reload, the run that is about to start. Otherwise 0. */
    struct kap_parked_state *parked; /* NULL unless the task has just been disabled. */
};

/* Work for the apply timer: a definition that another member has changed, a change of placement, or a barrier. */
struct kap_queued_change {
    enum kap_definition_kind kind;
    /* The ID of the changed definition. NULL means that the placement of all tasks is to be checked. */
    char *id;
    /* If set, this is a barrier: the timer only posts the semaphore, to wake a thread that waits for all earlier
     * changes. */
    sem_t *barrier;
    struct kap_queued_change *next;
};

/* The tasks and templates of this member. */
struct kap_tasks {
    struct kap_tasks_options opt;
    /* Held during a whole change, including the calls to the engine. */
    kap_mutex change_lock;
    /* Protects the two tables and their entries. */
    kap_mutex table_lock;
    /* The tables, which map an ID to its struct kap_task_entry. */
    struct kap_map *tasks, *templates;
    /* Enabled tasks should run: set between the start and the stop of all tasks. */
    bool is_started;
    /* kap_tasks_start_with_recovery() is starting the tasks after a start of the server. Under the change lock. */
    bool is_initial_start;
    /* What those tasks replay from the input log, or NULL. Under the change lock. */
    struct kap_recovery *recovery;
    /* The latest generation that was given to a replica. Under the table lock. */
    uint64_t generation;
    /* Protects `queue` and `queue_end`, the list of changes that wait for the apply timer. */
    kap_mutex queue_lock;
    struct kap_queued_change *queue, **queue_end;
    /* Applies the queued changes, and restarts failed tasks (apply.c). */
    struct kap_timer apply_timer;
    /* The server is stopping, so no further restarts or periodic checkpoints begin. */
    _Atomic bool is_shutting_down;
    /* The starts in progress (start.c). */
    struct kap_starts *starts;
    /* The API request that is being processed, or NULL. Under the change lock. */
    const struct kap_task_request *request;
    /* The backfills in progress, or NULL if backfilling is off. */
    struct kap_backfills *backfills;
    /* Writes the checkpoints (task_checkpoints.c). The fields below belong to this timer, unless they are atomic or
     * name a lock. */
    struct kap_timer save_timer;
    /* The sets of IDs that were passed to kap_tasks_save_soon() and to kap_tasks_save_after_replays(). Under the table
     * lock. */
    struct kap_map *save_requests, *recovered_tasks;
    /* Monotonic time before which further such requests are not served. */
    _Atomic int64_t save_pause_until_ns;
    /* The length of that pause, in proportion to how long the latest requested checkpoints took. */
    int64_t save_pause_ns;
    /* Checkpoint files were renamed since their folder was last synced. */
    bool has_unsynced_renames;
    /* Monotonic time of the next periodic round. */
    int64_t next_round_ns;
    /* kap_tasks_save_again() has requested a round that includes unchanged states. */
    _Atomic bool is_extra_round_due;
    /* kap_tasks_write_checkpoint() has failed. kap_tasks_stop() reports this. */
    _Atomic bool has_failed_to_save;
    /* The input log at the previous periodic round. */
    struct kap_input_log_sample log_at_last_round;
    /* How many bytes of large states may be written, earned by the growth of the input log (checkpoint_deferral.c). */
    int64_t credit_bytes;
    /* Hash of the file of positions as it was last written, to skip equal writes. */
    uint64_t positions_hash;
    /* Old checkpoint files that can be overwritten. */
    struct kap_checkpoint_spares spares;
};

/* A parsed API request that creates or updates a task or template. Its strings are borrowed from `json`, and are empty
 * if the request lacks them. */
struct kap_task_request {
    json_t *json;
    struct kap_str id, template_id, script;
    /* KAP_TASK_INVALID if the request names no type. */
    enum kap_task_type type;
    /* The array is owned by the request. */
    struct kap_dbrp *dbrps;
    size_t ndbrps;
    enum { KAP_STATUS_NOT_GIVEN, KAP_STATUS_ENABLED, KAP_STATUS_DISABLED } status;
    struct kap_tick_vars vars;
    /* The request sets at least one variable. */
    bool has_vars;
    /* The value of a variable does not fit its type, as `vars_error` explains. The request fails only if its variables
     * are used. */
    bool has_bad_vars;
    struct kap_error vars_error;
    /* What the requesting user's script may do on the host, such as run programs. */
    struct kap_host_access access;
    /* Reload the task. With the status disabled, the client is about to enable it again, so the state is kept. */
    bool reload;
    /* The request has the whole definition, so an update removes the template, variables and databases that it
     * omits. */
    bool replaces;
    /* The request has the key "file", possibly empty, which sets the definition's `file`. */
    bool has_file;
    struct kap_str file;
    /* Recorded with the task's new version. `by` is the author that the request claims, and `user` the one who is
     * logged in. `program` names the program that made the change. */
    struct kap_str note, by, user, program;
    /* Version numbers, or 0 if not given. The update fails unless `if_version` is the latest version. `restore_version`
     * is the version to return to. */
    int64_t if_version, restore_version;
};

/* --- Definitions and requests (record.c) --- */
/* Returns an empty definition. The caller owns its one reference. */
struct kap_definition *kap_definition_new(void);
/* Returns a deep copy without the outline, which the caller owns and may modify. */
struct kap_definition *kap_definition_copy(const struct kap_definition *d);
/* Gives the definition a new run that begins at `run_ns`. */
void kap_definition_begin_run(struct kap_definition *d, int64_t run_ns);
struct kap_definition *kap_definition_ref(struct kap_definition *d);
void kap_definition_unref(struct kap_definition *d); /* Accepts NULL. */
/* Replaces the definition's databases and retention policies with copies of `v`. */
void kap_definition_set_dbrps(struct kap_definition *d, const struct kap_dbrp *v, size_t n);
/* Appends the JSON in which the definition is stored. */
void kap_definition_encode(const struct kap_definition *d, struct kap_buf *out);
/* Writes the rule into an open JSON object, as the keys template-id, type, dbrps, script and vars. */
void kap_definition_write_rule(const struct kap_definition *d, struct kap_json *j);
/* Parses the stored JSON of a definition. The caller owns *ret. */
enum kap_status kap_definition_decode(struct kap_str id, struct kap_str json, struct kap_definition **ret,
                                      struct kap_error *err);
/* Parses the body of a request. Only an exceeded limit gives another message than "invalid JSON", which is that of
 * Kapacitor 1.5.7. After success, release *ret with kap_task_request_done(). */
enum kap_status kap_task_request_parse(struct kap_str body, struct kap_task_request *ret, struct kap_error *err);
void kap_task_request_done(struct kap_task_request *rq);

/* --- The history of a task's rule (versions.c) --- */
/* Adds the rule of `def` to its versions, unless it equals the latest one. `old` is the definition that `def` replaces,
 * or NULL. */
void kap_versions_record(struct kap_tasks *t, struct kap_definition *def, const struct kap_definition *old);
/* Adds to `def`, which comes from another member and replaces `mine`, the versions that only `mine` has. Returns true
 * if there were any. */
bool kap_versions_merge(struct kap_definition *def, const struct kap_definition *mine);
/* Checks the request's `if_version`. If that is not the latest version, returns KAP_ESTATE and writes an error response
 * with the latest one to `out`. */
enum kap_status kap_versions_check(const struct kap_definition *old, const struct kap_task_request *rq,
                                   struct kap_buf *out, struct kap_error *err);
/* Gives `def` the rule of an earlier version. Returns KAP_ENOTFOUND if that version is not stored. */
enum kap_status kap_versions_restore(struct kap_definition *def, int64_t number, struct kap_error *err);

/* --- The tables (tables.c). These functions take the table lock, unless they say otherwise --- */
/* Returns a new reference to a definition, or NULL if there is none. */
struct kap_definition *kap_tasks_get(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_str id);
/* Records the task's new version, writes the definition to the store that all members share, and then puts it into the
 * table. Consumes the caller's reference, also on failure. */
enum kap_status kap_tasks_store(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_definition *def,
                                struct kap_error *err);
/* Deletes a definition from the shared store, and then from the table. */
enum kap_status kap_tasks_remove(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_str id,
                                 struct kap_error *err);
/* Returns the definitions whose ID matches a glob pattern, sorted by ID. An empty pattern matches all. The caller owns
 * the array and a reference to each. */
struct kap_definition **kap_tasks_list_matching(struct kap_tasks *t, enum kap_definition_kind kind,
                                                struct kap_str pattern, size_t *ret_n);
/* Like kap_tasks_list_matching(), but returns the tasks that is_wanted() accepts, or all if it is NULL. It is called
 * under the table lock. */
struct kap_definition **kap_tasks_list_filtered(struct kap_tasks *t, bool (*is_wanted)(const struct kap_task_entry *e),
                                                size_t *ret_n);
/* Returns why the task does not execute on this member, or NULL if nothing is wrong. The caller holds the table lock,
 * and the result is valid while it does. */
const char *kap_task_entry_get_error(const struct kap_task_entry *e);
/* Returns a copy of the task's error, which the caller frees, or NULL if it has none. */
char *kap_tasks_get_error(struct kap_tasks *t, struct kap_str id);
/* Sets the task's error to a copy of `error`. NULL clears it. */
void kap_tasks_set_error(struct kap_tasks *t, struct kap_str id, const char *error);
/* The same for a caller that holds the table lock. */
void kap_task_entry_set_error(struct kap_task_entry *e, const char *error);
/* Puts a copy of the definition into the table only, not into the store. Releases the caller's reference to `def`. */
void kap_tasks_table_put(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_definition *def);
/* Removes a definition from the table only. For a task, calls the option `on_deleted`. */
void kap_tasks_table_remove(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_str id);
/* Frees both tables, without taking the lock. */
void kap_tasks_free_tables(struct kap_tasks *t);
/* Returns a copy of the task's replica, which is all zeros if the task does not exist. */
struct kap_running_task kap_tasks_get_running(struct kap_tasks *t, struct kap_str id);
/* These two set and get the run that a reload is about to start, which is 0 outside a reload. */
void kap_tasks_set_next_run(struct kap_tasks *t, struct kap_str id, int64_t run_ns);
int64_t kap_tasks_get_next_run(struct kap_tasks *t, struct kap_str id);
/* Moves a waiting task to the run of its changed definition. It continues to wait, so the new run gets the input that
 * was buffered so far. Returns false if the task is not waiting. */
bool kap_tasks_update_waiting(struct kap_tasks *t, const struct kap_definition *def);

/* --- Starting and stopping one task (run.c). The caller holds the change lock --- */
/* Returns whether placement selects this member to run the task. */
bool kap_tasks_is_placed(const struct kap_tasks *t, struct kap_str id);
/* Starts a task from this member's own checkpoint, without asking others for their state. Starts nothing if the task is
 * not placed here. A failed start is logged and retried later, and returns KAP_EINTERNAL. */
enum kap_status kap_tasks_start_locally(struct kap_tasks *t, struct kap_definition *def, struct kap_error *err);
/* Stops a task and starts it with `def`. Unchanged nodes keep their state, and no point is lost in between. With
 * `awaits_replicas` it waits briefly for the other members to stop the task too, so that no alert is raised twice. */
enum kap_status kap_tasks_reload(struct kap_tasks *t, struct kap_definition *def, bool awaits_replicas,
                                 struct kap_error *err);
/* Stops a task, and discards its state and its checkpoint. With `settle` it first waits for the pending results of
 * user-defined functions. */
void kap_tasks_stop_discarding(struct kap_tasks *t, struct kap_str id, bool settle);
/* Marks a task that the engine no longer executes as stopped, and resets its failures. */
void kap_tasks_note_stopped(struct kap_tasks *t, struct kap_str id);
/* Makes the task wait for the state of another member if the option `request_state` asks for one. Otherwise starts it
 * with kap_tasks_start_locally(). `has_arrived` is passed to that option. */
void kap_tasks_start_or_await_state(struct kap_tasks *t, struct kap_definition *def, bool has_arrived);
/* The engine's callback for a task that a node has ended with an error. Schedules a restart. Runs on a worker, without
 * the change lock. */
void kap_tasks_on_failure(void *ctx, struct kap_str id, const char *reason);

/* --- The threads that start tasks (start.c) --- */
/* Starts a task in the engine, with the state and input that `from` describes. The caller holds the change lock.
 * `from->release` is called in every case, possibly later.
 *
 * Sets *ret_is_pending and returns KAP_OK if the start completes in the background: either it is slow, which the task's
 * error then says, or the task is backfilled first. */
enum kap_status kap_tasks_start_instance(struct kap_tasks *t, struct kap_definition *def,
                                         const struct kap_task_start_params *from, bool *ret_is_pending,
                                         struct kap_error *err);
/* Waits a limited time for a pending start, so that the user who changed the task learns its result. Returns the task's
 * error if the start has failed, and KAP_OK if it has succeeded or is still pending. The caller holds the change lock,
 * which is released during the wait. */
enum kap_status kap_tasks_await_start(struct kap_tasks *t, struct kap_str id, struct kap_error *err);
/* Creates an empty list of the starts in progress. */
struct kap_starts *kap_starts_new(void);
/* Frees the list. Returns false if a start is still busy after a short wait. Nothing that the
 * start may use can be freed then. */
bool kap_starts_free(struct kap_starts *starts);

/* --- Backfilling from the input log and InfluxDB (backfill.c) --- */
/* Starts the scheduler thread, which runs the backfills. Returns NULL if backfilling is off or the thread cannot be
 * started. */
struct kap_backfills *kap_backfills_new(struct kap_tasks *t);
void kap_backfills_free(struct kap_backfills *all); /* All tasks must have been stopped. Accepts NULL. */
struct kap_backfill;
/* Returns whether the task needs a backfill before it starts. If so, its input is buffered from this moment, and *ret
 * is a new backfill that takes over the resources of `from`. Any thread. */
bool kap_backfill_new_if_needed(struct kap_backfills *all, struct kap_definition *def, struct kap_graph *graph,
                                const struct kap_task_start_params *from, struct kap_backfill **ret);
/* Makes the task replay its recovery in the background first, so that it is backfilled afterwards. Call this before
 * kap_backfill_queue(). */
void kap_backfill_replay_first(struct kap_backfill *f, const struct kap_task_options *opt);
/* Queues a backfill and consumes the reference `f`. The task becomes a waiting task, until the scheduler thread starts
 * it with kap_tasks_start_waiting(). The caller holds the change lock. */
void kap_backfill_queue(struct kap_backfills *all, struct kap_backfill *f);
void kap_backfill_unref(struct kap_backfill *f); /* Releases a backfill that will not be queued. Accepts NULL. */
/* Waits less than a second for the task's backfill to end. The caller must not hold the change lock. */
void kap_backfills_await(struct kap_backfills *all, struct kap_str id);

/* --- The state of tasks that were just disabled (parked_state.c) --- */
/* Stops a task that was disabled, and parks its state. The caller holds the change lock. */
void kap_tasks_park(struct kap_tasks *t, struct kap_str id);
/* Turns the parked state into the task's checkpoint if the script or variables have changed, and otherwise discards it,
 * because disabling and enabling an unchanged task is meant to reset it. Called before a start, under the change
 * lock. */
void kap_tasks_unpark(struct kap_tasks *t, const struct kap_definition *def);
/* Frees the parked states that have expired. */
void kap_tasks_expire_parked(struct kap_tasks *t);
void kap_parked_free(struct kap_parked_state *p); /* Accepts NULL. */

/* --- Restarts after failures (restart.c) --- */
/* Records that the nodes of the task are open, which ends the slow part of its start. Cancels a scheduled restart. */
void kap_tasks_note_starting(struct kap_tasks *t, struct kap_str id);
/* Records a successful start and clears the task's error, unless the task has already failed again. */
void kap_tasks_note_started(struct kap_tasks *t, struct kap_str id);
/* Forgets the task's failures, and cancels its scheduled restart. */
void kap_tasks_reset_failures(struct kap_tasks *t, struct kap_str id);
/* Sets the task's error, and schedules a restart after a pause. `executed` is false if the start itself has failed. Any
 * thread. */
void kap_tasks_note_failure(struct kap_tasks *t, struct kap_str id, const char *error, bool executed);
/* Returns the nanoseconds until the next restart is due, or INT64_MAX if none is scheduled. */
int64_t kap_tasks_time_until_restart(struct kap_tasks *t);
/* Returns true if the task is quarantined, that is, barred from running because it has crashed the server
 * (base/daemon/quarantine.h). The task then shows this as its error. */
bool kap_tasks_note_quarantine(struct kap_tasks *t, struct kap_str id);
/* Stops the task if it was quarantined while it ran, and starts it if its quarantine has ended. */
void kap_tasks_apply_quarantine(struct kap_tasks *t, struct kap_definition *def);
/* Restarts one task whose pause has ended, if there is any. The caller holds the change lock. */
void kap_tasks_restart_next_due(struct kap_tasks *t);

/* --- The load directory (folders.c) --- */
/* The folders from whose files tasks and templates are defined. A zeroed entry ends each array. */
extern const struct kap_definition_folder kap_task_folders[], kap_template_folders[];

/* --- Changes from other members (apply.c) --- */
/* Starts and stops tasks so that what runs here matches the definitions, the placement and the quarantine. The caller
 * holds the change lock. */
void kap_tasks_apply_placement(struct kap_tasks *t);
/* Registers tasks and templates with the store of definitions, and loads the stored ones. */
enum kap_status kap_tasks_register(struct kap_tasks *t, struct kap_error *err);
/* Undoes that registration. The stored definitions remain. */
void kap_tasks_unregister(struct kap_tasks *t);
/* The callback of the apply timer. Applies all queued changes, and makes one restart that is due. Returns the
 * nanoseconds until the next call. */
int64_t kap_tasks_apply_changes(void *tasks);
/* Waits until the changes that other members have sent so far are applied, and then takes the change lock. */
void kap_tasks_lock_for_request(struct kap_tasks *t);

/* An enabled task as it was at the beginning of a round of checkpoints. */
struct kap_round_task {
    struct kap_definition *def;
    struct kap_running_task running;
    /* The task has processed the input log up to here. It is 0 if the task is catching up or does not execute. */
    int64_t position_ns;
    /* kap_engine_task_change_count(), read after `position_ns`. */
    uint64_t change_count;
    /* This round writes no checkpoint for the task. */
    bool is_postponed;
};

/* Requests a checkpoint of a task that has only replayed the input log of a single server, for when all tasks have
 * caught up. Saving large states earlier would slow the remaining replays down. Until then, another crash only repeats
 * the replay. */
void kap_tasks_save_after_replays(struct kap_tasks *t, struct kap_str id);

/* --- Postponing the checkpoints of large states (checkpoint_deferral.c) --- */
/* Returns the present counters of the input log, which are zero if there is no log. */
struct kap_input_log_sample kap_tasks_sample_input_log(const struct kap_tasks *t);
/* Sets `is_postponed` for the tasks that this round can leave out. May reorder `v`. Runs on the save timer. */
void kap_tasks_postpone_large(struct kap_tasks *t, struct kap_round_task *v, size_t n);

/* --- What tasks need from the input log (log_coverage.c) --- */
/* Sets `lookback_ns` and `is_replayable` of a task that has just started. */
void kap_tasks_note_graph(struct kap_tasks *t, struct kap_str id, struct kap_graph *graph);
/* Raises or ends the problem that the input log is too small for the longest lookback of any task. Runs on the save
 * timer. */
void kap_tasks_check_log_coverage(const struct kap_tasks *t, const struct kap_round_task *v, size_t n);

/* --- Where tasks continue in the input log (positions.c) --- */
/* Returns the position up to which the task's state on this member has its input: that of the checkpoint, or else the
 * time at which the state began. Returns 0 if the checkpoint has no position. */
int64_t kap_tasks_get_state_position(const struct kap_tasks *t, const struct kap_definition *def,
                                     const struct kap_task_start_params *from);
/* Returns true if the task has moved here from a member that is gone, and the input log has all points since its
 * checkpoint. A replay then restores its whole state. */
bool kap_tasks_can_replay_after_move(struct kap_tasks *t, const struct kap_definition *def,
                                     const struct kap_task_start_params *from);
/* Sets the fields of `from->buffered` that tell the engine which part of the input log the task replays. */
void kap_tasks_plan_replay(struct kap_tasks *t, const struct kap_definition *def, struct kap_task_start_params *from);
/* Reads the positions that the previous process has stored into the table. */
void kap_tasks_load_positions(struct kap_tasks *t);
/* Updates the positions of all stream tasks after a round, and writes them to their file. */
void kap_tasks_store_positions(struct kap_tasks *t, const struct kap_round_task *v, size_t n);
/* Deletes that file, which is obsolete when a stop has saved all tasks. The caller then holds the change lock. */
void kap_tasks_remove_positions(struct kap_tasks *t);

/* --- Checkpoints of tasks (task_checkpoints.c) --- */
/* Creates the checkpoint folder, deletes obsolete files, loads the positions and starts the save timer. Does nothing if
 * checkpoints are off. */
enum kap_status kap_tasks_init_checkpoints(struct kap_tasks *t, struct kap_error *err);
/* Stops a task and writes its checkpoint, if checkpoints are on, so that the next start continues from its state. The
 * caller holds the change lock. */
void kap_tasks_stop_and_save(struct kap_tasks *t, struct kap_str id);
/* Writes `state` as the task's checkpoint. A failure is logged, and returns false. The caller holds the change lock, or
 * otherwise excludes starts and stops of the task. */
bool kap_tasks_write_checkpoint(struct kap_tasks *t, struct kap_str id, uint64_t fingerprint, struct kap_str state,
                                int64_t position_ns);
/* Appends the state in the task's checkpoint to `state`. Appends nothing if there is no checkpoint, or if it is
 * unusable, which is logged. Sets *changed if the checkpoint has another fingerprint, that is, belongs to an earlier
 * form of the task. */
void kap_tasks_load_checkpoint(struct kap_tasks *t, struct kap_str id, uint64_t fingerprint, struct kap_buf *state,
                               bool *changed);
/* Deletes the task's checkpoint, if it has one. The caller holds the change lock. */
void kap_tasks_remove_checkpoint(struct kap_tasks *t, struct kap_str id);
/* Returns a hash of everything that gives the nodes' states their meaning: the script, its variables and the graph. */
uint64_t kap_definition_fingerprint(const struct kap_definition *def, const struct kap_graph *graph);

/* --- Steps that requests for tasks and for templates share (change.c) --- */
/* Fails with KAP_EINVAL if `id` is not a valid ID. `what` is "task" or "template", for the message. */
enum kap_status kap_definition_check_id(const char *what, struct kap_str id, struct kap_error *err);
/* Makes an empty definition with the ID of the request, or with a new UUID if it has none. Returns KAP_EEXIST if the ID
 * is in use. The caller owns *ret. */
enum kap_status kap_definition_new_for_request(struct kap_tasks *t, enum kap_definition_kind kind,
                                               const struct kap_task_request *rq, struct kap_definition **ret,
                                               struct kap_error *err);
/* Sets the definition's type from the script, whatever the request says. Then checks that the script evaluates to a
 * graph, and does no more on the host than `access` allows. */
enum kap_status kap_definition_check_script(struct kap_tasks *t, struct kap_definition *def,
                                            const struct kap_tick_script *script, bool is_template,
                                            struct kap_host_access access, struct kap_error *err);
/* Fails if the old script names its databases, while neither the new script nor the request names any. */
enum kap_status kap_definition_check_dbrps_kept(const struct kap_definition *old, const struct kap_task_request *rq,
                                                struct kap_error *err);
/* Carries out a request under the change lock, and writes the response to `out`. `old` is the definition to update, or
 * NULL if the request creates one. */
typedef enum kap_status kap_change_fn(struct kap_tasks *t, struct kap_definition *old, struct kap_task_request *rq,
                                      struct kap_buf *out, struct kap_error *err);
/* Parses `body`, takes the change lock and calls change(). `id` names the definition to update, or is NULL to create
 * one. Returns KAP_ENOTFOUND if no definition has that ID. */
enum kap_status kap_tasks_handle_request(struct kap_tasks *t, enum kap_definition_kind kind, const struct kap_str *id,
                                         struct kap_str body, const struct kap_task_author *author,
                                         kap_change_fn *change, struct kap_buf *out, struct kap_error *err);

/* --- Evaluating scripts (script.c) --- */
/* Evaluates a definition's script to a graph, which the caller owns. Error messages have no prefix. `vars` receives the
 * variables that the script declares. `warnings` receives a JSON string for each thing that cannot work although
 * Kapacitor 1.5.7 accepts it. Both may be NULL. */
enum kap_status kap_definition_build_graph(const struct kap_tasks *t, const struct kap_definition *def,
                                           bool is_template, struct kap_graph **ret, struct kap_tick_vars *vars,
                                           struct kap_json *warnings, struct kap_error *err);
/* Parses a script. An error message begins with "invalid TICKscript", as the API shows it. */
enum kap_status kap_script_parse(struct kap_str script, struct kap_tick_script **ret, struct kap_error *err);

/* --- API responses (view.c) --- */
/* Appends a task or template to `out` as the JSON object that the API returns. */
enum kap_status kap_definition_show(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_definition *def,
                                    const struct kap_task_view *view, struct kap_buf *out, struct kap_error *err);

#endif
