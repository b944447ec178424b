/* Manages the tasks and templates that users define: stores them, and starts, stops and checkpoints the tasks on this
 * member of the cluster. The engine executes them. The HTTP API calls this module to change and show definitions, and
 * cluster/transfer calls it to move tasks between members.
 *
 * Every member has all definitions. A task runs here if it is enabled and placed here (the option `is_placed`). A
 * change, made through this interface or by another member, starts, stops or restarts only the tasks that it affects. A
 * task that cannot start stays enabled and shows its error, as in Kapacitor 1.5.7.
 *
 * Terms:
 * - Run: the life of a task from being enabled or reloaded until it is disabled or reloaded. The time at which it
 *   began, `run_ns`, identifies it on all members. A reload is a restart in which unchanged nodes keep their state.
 * - Replica: a task on one member. A waiting task is a replica that cannot start until it has a state, from another
 *   member or from a backfill, which builds the state from past points.
 * - Checkpoint: a file with a task's state. Its position is the time of the latest entry of the input log (the recent
 *   points on disk) that the state contains.
 * - Fingerprint: a hash of a task's script, variables and graph. It shows whether a state belongs to the present form
 *   of the task.
 *
 * Errors have the texts that the API returns. The status determines the HTTP code: 400 for KAP_EINVAL and KAP_EEXIST,
 * 404 for KAP_ENOTFOUND, and 500 for the others. JSON is written into the caller's buffer.
 *
 * The module is thread-safe. Changes are serialized, and reading never waits for a task that is starting. */
#ifndef KAP_TASKS_TASK_H
#define KAP_TASKS_TASK_H

#include "base/time/clock.h"
#include "base/encoding/json.h"
#include "lang/pipeline/host.h"
#include "stream/engine/engine.h"
#include "config/definitions/definitions.h"

struct kap_registry; /* lang/pipeline/graph.h */
struct kap_deadman;  /* lang/tick/tick.h */
struct kap_influxdb; /* net/influxdb/influxdb.h */
struct kap_tasks;
struct kap_input_log;
struct kap_task_copy;
struct kap_task_start_params;

/* Options for backfilling stream tasks that start without the state of another member (tasks/backfill.c). */
struct kap_task_backfill {
    struct kap_influxdb *influxdb;       /* The InfluxDB client. NULL turns backfilling off. */
    struct kap_input_log *log;           /* The input log, or NULL if there is none. */
    const struct kap_services *services; /* The services that nodes use. */
    int64_t budget_bytes;                /* Memory limit for one task's state, or 0 for no limit. */
    int64_t limit_ns; /* A task starts after this time even without its backfill. The default, for 0, is 30 s. */
};

/* A checkpoint that is copied to other members. The strings are borrowed. */
struct kap_saved_task {
    struct kap_str id, state;
    int64_t run_ns;
    uint64_t fingerprint;
    int64_t position_ns;
    /* The state has all input up to this position, which is later than `position_ns` if the task is idle. It is 0 for a
     * batch task, whose `position_ns` is the time of a query. */
    int64_t input_ns;
};

struct kap_tasks_options {
    /* The store of definitions that all members share. */
    struct kap_definitions *definitions;
    /* If NULL, tasks are stored but never run. */
    struct kap_engine *engine;
    /* The node types and functions that scripts may use. */
    const struct kap_registry *registry;
    /* Settings of deadman(), or NULL for the defaults of Kapacitor 1.5.7. */
    const struct kap_deadman *deadman;
    const struct kap_clock *clock;
    /* Start and stop what feeds a task from outside the engine, such as the queries of a batch task. source_start() is
     * called after the task has started. source_stop() is called before the task stops, even if the source was never
     * started. Both may be NULL. */
    enum kap_status (*source_start)(void *ctx, const struct kap_task_copy *task, struct kap_str id, int64_t run_ns,
                                    const struct kap_task_start_params *from, struct kap_error *err);
    void (*source_stop)(void *ctx, struct kap_str id);
    void *source_ctx;
    /* Returns whether this member should run a replica of the task. If NULL, it runs all tasks. */
    bool (*is_placed)(void *ctx, struct kap_str id);
    /* Called when a task is about to start here, unless a request to this member has just enabled it. Returns true if
     * another member may have its state and is being asked for it. The task then waits for kap_tasks_start_waiting().
     * `since_ns` is the time at which its state began. `has_arrived` is true if the task starts because its definition
     * has just arrived from another member. Must not call this module. May be NULL. */
    bool (*request_state)(void *ctx, struct kap_str id, int64_t run_ns, int64_t since_ns, bool has_arrived);
    /* Called when a running task is no longer placed here. Returns true if other members first fetch its state from
     * here. The task then runs until kap_tasks_release_replica(). Must not call this module. May be NULL. */
    bool (*begin_leaving)(void *ctx, struct kap_str id);
    /* Waits briefly until the alert events and the points for InfluxDB that tasks have made so far are delivered or
     * stored. It is never called on the control loop. May be NULL. */
    void (*store_outputs)(void *ctx);
    /* Returns whether members keep copies of the checkpoints of tasks that they do not run, in order to take them over.
     * May be NULL. */
    bool (*keeps_copies)(void *ctx);
    /* Called on the checkpoint timer with each new checkpoint that is to be copied to other members. May be NULL. */
    void (*on_saved)(void *ctx, const struct kap_saved_task *task);
    /* Returns the position of the latest entry that the engine was given. Required with `on_saved`. */
    int64_t (*get_position)(void *ctx);
    /* Called when a task was deleted, here or by another member, and has stopped here. `run_ns` is its last run. Must
     * not call this module. May be NULL. */
    void (*on_deleted)(void *ctx, struct kap_str id, int64_t run_ns);
    /* Returns whether this member has all input of its cluster, so that its replicas are as good as any other. May be
     * NULL. */
    bool (*is_in_sync)(void *ctx);
    /* Returns whether each task runs on only some of the members. Required with `is_in_sync`. */
    bool (*are_tasks_divided)(void *ctx);
    /* Called before a reload stops a task to start it with `next_run_ns`. Returns when the input has reached the entry
     * at which all replicas reload. No more input arrives until after_reload_stop() is called. May be NULL. */
    void (*before_reload_stop)(void *ctx, struct kap_str id, int64_t run_ns, int64_t next_run_ns);
    /* Called between the stop and the start of a reload. Waits until the topics have the task's last alert events,
     * because changed alert nodes take their levels from there. Unless `run_ns` is 0, it also waits for the events of
     * that run on other members, and returns true if there are other members. May be NULL. */
    bool (*after_reload_stop)(void *ctx, struct kap_str id, int64_t run_ns);
    /* The first argument of all callbacks from `is_placed` on. */
    void *cluster_ctx;
    /* The folder for checkpoints. They are written by kap_tasks_stop(), at a reload and periodically, and read at a
     * task's next start. The string is borrowed. If NULL, states are not saved. */
    const char *checkpoint_dir;
    /* The folder for the file with the tasks' positions (tasks/checkpoints/positions.c). The string is borrowed. If
     * NULL, they are not stored. */
    const char *data_dir;
    /* Time between periodic checkpoints, or 0 for none. */
    int64_t checkpoint_interval_ns;
    struct kap_task_backfill backfill;
};

/* Returns the registry from the options that `t` was created with. */
const struct kap_registry *kap_tasks_registry(const struct kap_tasks *t);
/* Creates the module and loads all definitions, but starts no task. The caller owns *ret. */
enum kap_status kap_tasks_new(const struct kap_tasks_options *options, struct kap_tasks **ret, struct kap_error *err);
/* Stops all tasks and frees the module. Returns false if the start of a task is still busy. The caller must then free
 * nothing that tasks use, and end the process with _exit(). */
bool kap_tasks_free(struct kap_tasks *t);
/* Starts every enabled task that is placed here. A task that fails is logged and keeps its error. A task whose start is
 * slow shows an error until it runs, and its input is buffered meanwhile. */
void kap_tasks_start(struct kap_tasks *t);
/* Like kap_tasks_start(), after a crash. Tasks that do not wait for another member's state first replay the points of
 * `recovery`, to which they take references. It may be NULL. */
void kap_tasks_start_with_recovery(struct kap_tasks *t, struct kap_recovery *recovery);
/* Stops all running tasks and writes their checkpoints. The definitions stay enabled. Returns false if a checkpoint
 * could not be written. */
bool kap_tasks_stop(struct kap_tasks *t);
/* Waits for the change and the checkpoint that are in progress, and accepts no more. Call it after kap_tasks_stop()
 * while the control loop still runs, because they may need the loop. Later changes of other members are read at the
 * next start of the server. */
void kap_tasks_end(struct kap_tasks *t);
/* Writes the checkpoints of the tasks on one worker of the engine, for a process that must exit although
 * kap_tasks_stop() has not completed. Waits only for that worker. */
void kap_tasks_rescue_checkpoints(struct kap_tasks *t, unsigned worker);
/* Schedules a check of which tasks should run here, for example because the set of members has changed. */
void kap_tasks_update_placement(struct kap_tasks *t);
/* Waits until the changes that other members have sent so far are applied. Must not be called on the control loop. */
void kap_tasks_await_changes(struct kap_tasks *t);

/* The status of a task on this member. */
enum kap_replica_status {
    KAP_TASK_ABSENT,         /* Not running: disabled, not placed here, failed or still starting. */
    KAP_TASK_AWAITING_STATE, /* Waiting for a state from another member or a backfill. */
    KAP_TASK_PRESENT,        /* Running. */
    KAP_TASK_LEAVING,        /* No longer placed here, but running until other members have its state. */
};

/* This member's replica of a task. */
struct kap_task_replica {
    enum kap_replica_status status;
    /* The run that was started here or is about to be, or 0 if there is none. */
    int64_t run_ns;
    /* For a waiting task, the run in which the wait began. A change of the task meanwhile advances only `run_ns`. */
    int64_t wait_run_ns;
    /* Fingerprint of the running task, or 0 before it has started. */
    uint64_t fingerprint;
    /* The task is waiting for its backfill. */
    bool is_backfilling;
    /* The task is still absent, but has its state and will run in a moment. */
    bool is_starting;
};
/* Returns the present status of this member's replica of the task `id`. */
struct kap_task_replica kap_tasks_get_replica(struct kap_tasks *t, struct kap_str id);
/* Returns whether a slow start of the task is still in progress in the background. */
bool kap_tasks_has_background_start(struct kap_tasks *t, struct kap_str id);
/* Returns the position of this member's checkpoint of the task. Returns 0 if there is none, or only one from before the
 * task was enabled. A checkpoint from before a reload counts, because a reload keeps the state. */
int64_t kap_tasks_saved_position(struct kap_tasks *t, struct kap_str id);

/* The state and the earlier input with which a task starts. */
struct kap_task_start_params {
    /* The state from another member or a backfill. It may be empty. */
    struct kap_str state;
    /* `state` is valid. Otherwise the task uses this member's checkpoint, if there is one. */
    bool has_state;
    /* With `has_state`, the run that the state belongs to. */
    int64_t run_ns;
    /* The position of a task that has no checkpoint. 0 means the beginning of its run. */
    int64_t since_ns;
    /* Input from before the start. The task processes the part that its state lacks. */
    struct kap_buffered_input buffered;
    /* The position after which input is buffered. It is 0 if buffering has only just begun, or if there is no
     * buffer. */
    int64_t buffered_after_ns;
    /* A batch task's state has the query responses up to this time. 0 means unknown. */
    int64_t queried_ns;
    /* When a batch task was enabled, if it was reloaded since. The start sets this. */
    int64_t enabled_ns;
    /* A batch task's query times are shifted by a hash of its ID. The start sets this. */
    bool is_spread;
    /* The task ran on a member that is gone. */
    bool has_moved;
    /* The cluster's time at which another member took `state`, or 0 if it is not from one. */
    int64_t replica_ns;
    /* The task ran in the previous process, and no other member has continued it. */
    bool is_restart;
    /* The backfill is done or has failed, so the task starts without another one. */
    bool skips_backfill;
    /* A backfill has put the points since this time into the state. It is 0 without a backfill. */
    int64_t backfilled_from_ns;
    /* Called once, on any thread, when `state` and `buffered` are no longer needed. May be NULL. */
    void (*release)(void *ctx);
    void *release_ctx;
};

/* Restricts an input buffer to the measurements that the task's graph reads. */
void kap_task_restrict_input_buffer(struct kap_input_buffer *buffer, struct kap_graph *graph);
/* Returns whether tasks without a state are backfilled. In a cluster one member does that, and the others get the state
 * from it. */
bool kap_tasks_is_backfill_enabled(const struct kap_tasks *t);
/* Starts a waiting task. `wait_run_ns` identifies the wait, as in struct kap_task_replica. Returns false if the task
 * was stopped or restarted meanwhile, or if the state belongs to an earlier run. `from->release` is called in either
 * case. */
bool kap_tasks_start_waiting(struct kap_tasks *t, struct kap_str id, int64_t wait_run_ns,
                             const struct kap_task_start_params *from);
/* Stops a task that is leaving, or that waits for a state although it is not placed here. A member that keeps copies of
 * the task's checkpoints sets `keeps_checkpoint`: it needs its own, because it refused the new member's first copy
 * while it still ran the task. */
void kap_tasks_release_replica(struct kap_tasks *t, struct kap_str id, bool keeps_checkpoint);
/* Stops a running task that has missed input, saves its state, and starts it again through the option
 * `request_state`. */
void kap_tasks_request_state_again(struct kap_tasks *t, struct kap_str id);
/* Requests a checkpoint of the task in a moment, instead of at the end of the interval. */
void kap_tasks_save_soon(struct kap_tasks *t, struct kap_str id);
/* Requests checkpoints of all tasks in a moment, even of unchanged ones. This is needed when tasks have received points
 * with earlier positions than their checkpoints, or when other members lack copies. */
void kap_tasks_save_again(struct kap_tasks *t);
/* Stores the checkpoint of a member that runs the task, so that this member can take the task over. Returns KAP_ESTATE
 * if the task runs here, or is not enabled with that run. */
enum kap_status kap_tasks_store_checkpoint_copy(struct kap_tasks *t, const struct kap_saved_task *task,
                                                struct kap_error *err);

/* An enabled task with its status here, its run and the databases that it reads. It is valid only during the
 * callback. */
struct kap_task_input {
    struct kap_str id;
    enum kap_replica_status status;
    int64_t run_ns;
    const struct kap_dbrp *dbrps;
    size_t ndbrps;
};

/* Returns the task's current run, or 0 if the task is not enabled. */
int64_t kap_tasks_enabled_run(struct kap_tasks *t, struct kap_str id);
/* Calls fn() for each enabled task, sorted by ID. */
void kap_tasks_each_enabled(struct kap_tasks *t, void (*fn)(void *ctx, const struct kap_task_input *in), void *ctx);
/* The same for only the tasks that are waiting or leaving. */
void kap_tasks_each_moving(struct kap_tasks *t, void (*fn)(void *ctx, const struct kap_task_input *in), void *ctx);
/* Returns whether any task reads the database. A disabled task counts, because its input can be recorded. */
bool kap_tasks_is_database_used(struct kap_tasks *t, struct kap_str db);
/* Calls fn() for each enabled task that an error keeps from running here. */
void kap_tasks_each_failed(struct kap_tasks *t, void (*fn)(void *ctx, struct kap_str id, const char *error), void *ctx);

/* Stops and disables all tasks, but keeps their definitions. Called when this member has left its cluster, so that the
 * tasks do not run both here and there. */
void kap_tasks_disable_all(struct kap_tasks *t);

struct kap_task_stats;         /* stream/runtime/stats.h */
struct kap_task_cluster_facts; /* tasks/activity.h */
/* Options for showing one task or template, or a list of them. */
struct kap_task_view {
    /* Show the script unformatted (script-format=raw). */
    bool raw_script;
    /* Show statistics as labels in the DOT graph (dot-view=labels). */
    bool dot_labels;
    /* For one object, add the key "warnings" if something is sure to fail at run time. */
    bool warnings;
    /* For one object, add the keys "cost", "activity" and "file". Lists select them with `fields`. */
    bool cost;
    /* For one object, the statistics and graph of a replay to show instead of the live ones. Both are borrowed, and may
     * be NULL. */
    const struct kap_task_stats *run_stats;
    struct kap_graph *run_graph;
    /* For lists, the keys to show. Without any, the default set is shown. */
    const struct kap_str *fields;
    size_t nfields;
    /* For lists, a glob pattern for the IDs. An empty one matches all. */
    struct kap_str pattern;
    /* For lists, the page to show. A negative limit means all. */
    int64_t offset, limit;
    /* For lists, the sorted IDs of the tasks that execute on other members. */
    const struct kap_str *elsewhere;
    size_t nelsewhere;
    /* Returns what the cluster knows about a task, for the key "activity". May be NULL. */
    const struct kap_task_cluster_facts *(*find_cluster_facts)(void *ctx, struct kap_str id);
    void *cluster_facts_ctx;
};

/* Who makes a change. The user and the program are recorded in the task's version history. */
struct kap_task_author {
    /* What the user's script may do on the host, such as run programs. */
    struct kap_host_access access;
    /* The logged-in user, or empty. */
    struct kap_str user;
    struct kap_str program;
};
/* These two create and update a task from `body`, the JSON of an API request. On success `out` has the task as the API
 * shows it. If the request's "if-version" is not the latest version, the result is KAP_ESTATE and `out` has an error
 * response with the latest version. */
enum kap_status kap_task_create_by(struct kap_tasks *t, const struct kap_task_author *author, struct kap_str body,
                                   struct kap_buf *out, struct kap_error *err);
enum kap_status kap_task_update_by(struct kap_tasks *t, const struct kap_task_author *author, struct kap_str id,
                                   struct kap_str body, struct kap_buf *out, struct kap_error *err);
/* This and kap_task_update() are shorthands for an anonymous author. `may_exec` gives the script full access to the
 * host. */
static inline enum kap_status kap_task_create(struct kap_tasks *t, struct kap_str body, bool may_exec,
                                              struct kap_buf *out, struct kap_error *err)
{
    return kap_task_create_by(
        t, &(struct kap_task_author){ .access.right = may_exec ? KAP_HOST_EXEC : KAP_HOST_NOTHING }, body, out, err);
}
static inline enum kap_status kap_task_update(struct kap_tasks *t, struct kap_str id, struct kap_str body,
                                              bool may_exec, struct kap_buf *out, struct kap_error *err)
{
    return kap_task_update_by(t,
                              &(struct kap_task_author){ .access.right = may_exec ? KAP_HOST_EXEC : KAP_HOST_NOTHING },
                              id, body, out, err);
}
enum { KAP_VERSIONS_MAX = 50 }; /* Most versions that are stored per task. Fewer are kept if they are large. */
/* Writes the list of a task's versions to `out`, the latest first. If `number` is not 0, writes only that version, with
 * its script. */
enum kap_status kap_task_versions(struct kap_tasks *t, struct kap_str id, int64_t number, struct kap_buf *out,
                                  struct kap_error *err);
/* Stops and deletes a task. It is no error if the task does not exist. */
enum kap_status kap_task_delete(struct kap_tasks *t, struct kap_str id, struct kap_error *err);
/* These two write one task, or a list of tasks, to `out` as JSON. */
enum kap_status kap_task_show(struct kap_tasks *t, struct kap_str id, const struct kap_task_view *view,
                              struct kap_buf *out, struct kap_error *err);
enum kap_status kap_task_list(struct kap_tasks *t, const struct kap_task_view *view, struct kap_buf *out,
                              struct kap_error *err);
/* Returns whether a task with this ID is defined, even if it is disabled or does not run on this member. */
bool kap_task_exists(struct kap_tasks *t, struct kap_str id);

/* The functions for templates work like those for tasks. An update also reloads the tasks that were made from the
 * template. */
enum kap_status kap_template_create(struct kap_tasks *t, struct kap_str body, struct kap_host_access access,
                                    struct kap_buf *out, struct kap_error *err);
enum kap_status kap_template_update_by(struct kap_tasks *t, const struct kap_task_author *author, struct kap_str id,
                                       struct kap_str body, struct kap_buf *out, struct kap_error *err);
static inline enum kap_status kap_template_update(struct kap_tasks *t, struct kap_str id, struct kap_str body,
                                                  bool may_exec, struct kap_buf *out, struct kap_error *err)
{
    return kap_template_update_by(
        t, &(struct kap_task_author){ .access.right = may_exec ? KAP_HOST_EXEC : KAP_HOST_NOTHING }, id, body, out,
        err);
}
/* Deletes a template. It is no error if the template does not exist. */
enum kap_status kap_template_delete(struct kap_tasks *t, struct kap_str id, struct kap_error *err);
/* These two write one template, or a list of templates, to `out` as JSON. */
enum kap_status kap_template_show(struct kap_tasks *t, struct kap_str id, const struct kap_task_view *view,
                                  struct kap_buf *out, struct kap_error *err);
enum kap_status kap_template_list(struct kap_tasks *t, const struct kap_task_view *view, struct kap_buf *out,
                                  struct kap_error *err);

struct kap_definition;
/* A task as it is defined at present, with a graph of its own, for a caller that inspects or replays it. */
struct kap_task_copy {
    struct kap_graph *graph;
    const struct kap_dbrp *dbrps;
    size_t ndbrps;
    /* The reference that keeps `dbrps` valid. */
    struct kap_definition *def;
    int64_t run_ns;
    /* Hash of the script, variables and graph. */
    uint64_t fingerprint;
};
/* Evaluates the task's script into *ret, which the caller releases with kap_task_copy_done(). Returns KAP_ENOTFOUND
 * with "no task exists" for an unknown ID. */
enum kap_status kap_task_copy(struct kap_tasks *t, struct kap_str id, struct kap_task_copy *ret, struct kap_error *err);
void kap_task_copy_done(struct kap_task_copy *c);

struct kap_task_counts {
    /* `streams` counts the enabled stream tasks, and `executing` the tasks that run here. */
    size_t tasks, enabled, streams, executing;
};
/* Returns how many tasks are defined, enabled and running. */
struct kap_task_counts kap_tasks_count(struct kap_tasks *t);
/* Calls fn() for each task that executes here, sorted by ID. */
void kap_tasks_each_running(struct kap_tasks *t, void (*fn)(void *ctx, struct kap_str id), void *ctx);

#endif
