/* Tasks and templates: what users define, kept in a store of definitions, running on the engine of this member.
 *
 * Every member has all definitions. A task runs here when it is enabled and `is_placed` returns true. A change through
 * this API or by another member (reported by the store) starts, stops or restarts only the tasks that it affects. A
 * task that cannot be started stays enabled, not executing, with its error, as in the reference.
 *
 * struct kap_error gets the texts that the API returns. The status determines the HTTP code: KAP_EINVAL and
 * KAP_EEXIST 400, KAP_ENOTFOUND 404, all others 500. Ownership: JSON is written into the caller's buffer. Threads:
 * all; one change at a time. Reading never waits for a task that starts. */
#ifndef KAP_TASKS_TASK_H
#define KAP_TASKS_TASK_H

#include "base/clock.h"
#include "base/json.h"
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

/* Stream tasks that begin without the state of another member get it from the past: see tasks/backfill.c. */
struct kap_task_backfill {
    struct kap_influxdb *influxdb;       /* NULL: they are not filled */
    struct kap_input_log *log;           /* NULL: there is none */
    const struct kap_services *services; /* of nodes */
    int64_t budget_bytes;                /* that the state of a task may take; 0: any */
    int64_t limit_ns;                    /* after which a task begins in any case; 0: 30 s */
};

struct kap_saved_task { /* a checkpoint for other members; all is borrowed */
    struct kap_str id, state;
    int64_t run_ns;
    uint64_t fingerprint;
    int64_t position_ns;
    /* The state has all input up to this position, which is later than `position_ns` if the task is idle. 0: it is a batch task,
     * whose position is the time of a query. */
    int64_t input_ns;
};

struct kap_tasks_options {
    struct kap_definitions *definitions;
    struct kap_engine *engine;           /* NULL: tasks are kept but never run */
    const struct kap_registry *registry; /* what scripts may use */
    const struct kap_deadman *deadman;   /* NULL: the defaults of the reference */
    const struct kap_clock *clock;
    /* What drives tasks from outside the engine, such as the queries of batch tasks; NULL: nothing does. Started after
     * the task with `run_ns`, the same on every member; stopped before it, also when it has not been started.
     * */
    enum kap_status (*source_start)(void *ctx, const struct kap_task_copy *task, struct kap_str id, int64_t run_ns,
                                    const struct kap_task_start_params *from, struct kap_error *err);
    void (*source_stop)(void *ctx, struct kap_str id);
    void *source_ctx;
    /* Does this member run a copy? NULL: always. */
    bool (*is_placed)(void *ctx, struct kap_str id);
    /* A task is to start here that was not enabled here just now. True: its state may be elsewhere and is asked for;
     * kap_tasks_start_waiting() starts it. `since_ns`: when its state began. Must not call back. NULL: never. */
    bool (*request_state)(void *ctx, struct kap_str id, int64_t run_ns, int64_t since_ns);
    /* A running task is not placed here any more. True: others take its state from here first, and kap_tasks_release_replica()
     * ends it. Must not call back. NULL: never. */
    bool (*begin_leaving)(void *ctx, struct kap_str id);
    /* Waits for a moment until the alert events and the points for InfluxDB so far are delivered or stored. Not on the loop.
     * May be NULL. */
    void (*store_outputs)(void *ctx);
    bool (*keeps_copies)(void *ctx); /* Members may keep the checkpoints of tasks that they do not run. May be NULL. */
    /* A checkpoint was written. On the timer of the checkpoints. May be NULL. */
    void (*on_saved)(void *ctx, const struct kap_saved_task *task);
    int64_t (*get_position)(void *ctx); /* of the latest entry that the engine was given; needed with `on_saved` */
    /* A task was deleted, here or by another member, and has stopped here; `run_ns`: when it was last started. Must
     * not call back. May be NULL. */
    void (*on_deleted)(void *ctx, struct kap_str id, int64_t run_ns);
    /* This member has all input of its cluster, so its replica is as good as any other. May be NULL. */
    bool (*is_in_sync)(void *ctx);
    bool (*are_tasks_divided)(void *ctx); /* A task runs only on some of the members. Needed with `is_in_sync`. */
    /* A task is about to be stopped and started with `next_run_ns`. Returns at the entry at which all its replicas do so. No
     * input arrives until reloads() is called. May be NULL. */
    void (*before_reload_stop)(void *ctx, struct kap_str id, int64_t run_ns, int64_t next_run_ns);
    /* A task has stopped and starts again at once. Returns when the topics have its last alert events, as changed alert
     * nodes take their levels from there. Unless `run_ns` is 0, also those of that run on other members; true: there are
     * other members. May be NULL. */
    bool (*after_reload_stop)(void *ctx, struct kap_str id, int64_t run_ns);
    void *cluster_ctx; /* of the functions from `is_placed` on */
    /* Directory of the states of running tasks. They are saved by kap_tasks_stop(), before a reload, and every
     * interval (0: only then), and used at the next start. Borrowed. NULL: states are not kept. */
    const char *checkpoint_dir;
    const char *data_dir; /* for the positions of tasks (tasks/positions.c). Borrowed. NULL: they are not kept */
    int64_t checkpoint_interval_ns;
    struct kap_task_backfill backfill;
};

const struct kap_registry *kap_tasks_registry(const struct kap_tasks *t);
/* Owned; loads all definitions, starts nothing. */
enum kap_status kap_tasks_new(const struct kap_tasks_options *options, struct kap_tasks **ret, struct kap_error *err);
/* False: the start of a task is still busy. What tasks use must stay, and the process is to end with _exit(). */
bool kap_tasks_free(struct kap_tasks *t);
/* Starts every enabled task that is placed here. A task that fails is logged and keeps its error; one that takes long to start
 * has an error until it runs, and its input is held. */
void kap_tasks_start(struct kap_tasks *t);
/* The same after a crash: tasks that seek no other member get these points first. They are referenced; NULL: none. */
void kap_tasks_start_with_recovery(struct kap_tasks *t, struct kap_recovery *recovery);
/* Stops all running tasks, which leave checkpoints; definitions keep their status. False: a checkpoint could not be written. */
bool kap_tasks_stop(struct kap_tasks *t);
/* After that, while the control loop runs: waits for the change and the checkpoint that are in progress, which may need the
 * loop. Later changes of other members are read at the next start. */
void kap_tasks_end(struct kap_tasks *t);
/* For a process that ends although kap_tasks_stop() has not completed: writes the checkpoints of the tasks that run on
 * one worker of the engine. Waits for that worker only. */
void kap_tasks_rescue_checkpoints(struct kap_tasks *t, unsigned worker);
/* The set of members changed: placement is looked at again. */
void kap_tasks_update_placement(struct kap_tasks *t);
/* Waits until the changes that other members have sent so far are applied. Not on the loop's thread. */
void kap_tasks_await_changes(struct kap_tasks *t);

/* What this member has of a task. */
enum kap_replica_status {
    KAP_TASK_ABSENT,         /* nothing: not placed here, disabled, failed */
    KAP_TASK_AWAITING_STATE, /* waits for its state: see kap_tasks_options.request_state */
    KAP_TASK_PRESENT,        /* runs */
    KAP_TASK_LEAVING,        /* runs until others have it */
};
struct kap_task_replica {
    enum kap_replica_status status;
    int64_t run_ns;
    int64_t wait_run_ns;  /* seeking: the run with which it began to seek. A change of the task gives it a later one */
    uint64_t fingerprint; /* fingerprint of what its state means something to */
    bool is_backfilling;  /* seeking: its state is being read from InfluxDB */
    bool is_starting;     /* absent: it has its state, and is present in a moment */
};
struct kap_task_replica kap_tasks_get_replica(struct kap_tasks *t, struct kap_str id);
/* The position of this member's checkpoint of the task. 0: it has none, or only one from before the task was enabled.
 * A reload keeps the state, so a checkpoint from before it counts. */
int64_t kap_tasks_saved_position(struct kap_tasks *t, struct kap_str id);

struct kap_task_start_params {
    struct kap_str state;               /* of another member; "" with has_state: it was empty */
    bool has_state;                     /* false: this member's latest checkpoint, if there is one */
    int64_t run_ns;                     /* with has_state: the run that the state is of */
    int64_t since_ns;                   /* the position of a task without a checkpoint; 0: the beginning of its run */
    struct kap_buffered_input buffered; /* and what came since, but for what the state has seen */
    int64_t
        buffered_after_ns; /* the position in the input log after which it is held; 0: since a moment ago, or not at all */
    int64_t queried_ns;    /* of a batch task: see struct kap_batch_past; 0: not known */
    int64_t enabled_ns;    /* of a batch task that was reloaded: when it was enabled. The start sets it */
    bool is_spread;        /* see struct kap_batch_past. The start sets it */
    bool has_moved;        /* it ran on a member that is gone */
    int64_t replica_ns;    /* see struct kap_task_options */
    bool is_restart;       /* it ran in the previous process, and no other member has continued it */
    bool skips_backfill;        /* the past of this task was read, or cannot be: it begins now */
    int64_t backfilled_from_ns; /* the state has points of the past, from then on; 0: none */
    /* Called once, on any thread, when neither of them is needed any more. May be NULL. */
    void (*release)(void *ctx);
    void *release_ctx;
};
void kap_task_restrict_input_buffer(struct kap_input_buffer *buffer,
                                    struct kap_graph *graph); /* the measurements that the task reads */
/* Whether tasks without a state get it from the past. One member does so, and the others take the state from there. */
bool kap_tasks_is_backfill_enabled(const struct kap_tasks *t);
/* Starts a task that seeks. False: it has been stopped or started anew meanwhile, or the state is of an earlier run. */
bool kap_tasks_start_waiting(struct kap_tasks *t, struct kap_str id, int64_t wait_run_ns,
                             const struct kap_task_start_params *from);
/* Ends a task that leaves, or that seeks although it is not placed here. A member that keeps copies is to keep its own
 * checkpoint: it has refused the first copy from the new member. */
void kap_tasks_release_replica(struct kap_tasks *t, struct kap_str id, bool keeps_checkpoint);
/* Input was missed: a running task is stopped, its state kept, and starts again; see kap_tasks_options.request_state. */
void kap_tasks_request_state_again(struct kap_tasks *t, struct kap_str id);
/* Writes the checkpoint of a task in a moment, instead of at the end of the interval. Any thread. */
void kap_tasks_save_soon(struct kap_tasks *t, struct kap_str id);
/* Saves all tasks soon: they have got points with earlier positions than their checkpoints, or other members lack these. Any thread. */
void kap_tasks_save_again(struct kap_tasks *t);
/* The checkpoint of a member that runs the task. This member keeps it, in case it has to take over. Refused
 * (KAP_ESTATE) while this member runs the task. */
enum kap_status kap_tasks_store_checkpoint_copy(struct kap_tasks *t, const struct kap_saved_task *task,
                                                struct kap_error *err);

/* Enabled tasks: where they read from, and since when they run. In byte order of their IDs. */
struct kap_task_input {
    struct kap_str id;
    enum kap_replica_status status;
    int64_t run_ns;
    const struct kap_dbrp *dbrps;
    size_t ndbrps;
};
int64_t kap_tasks_enabled_run(struct kap_tasks *t, struct kap_str id); /* 0: not enabled */
void kap_tasks_each_enabled(struct kap_tasks *t, void (*fn)(void *ctx, const struct kap_task_input *in), void *ctx);
/* Only those that seek or leave. */
void kap_tasks_each_moving(struct kap_tasks *t, void (*fn)(void *ctx, const struct kap_task_input *in), void *ctx);
/* Some task names the database. A disabled one counts, as its input can be recorded. */
bool kap_tasks_is_database_used(struct kap_tasks *t, struct kap_str db);
/* Enabled tasks that do not run, and why. */
void kap_tasks_each_failed(struct kap_tasks *t, void (*fn)(void *ctx, struct kap_str id, const char *error), void *ctx);

/* This member left its cluster: what it keeps must not run twice. Definitions stay, disabled. */
void kap_tasks_disable_all(struct kap_tasks *t);

/* How an answer is to look. */
struct kap_task_stats;         /* stream/runtime/stats.h */
struct kap_task_cluster_facts; /* tasks/activity.h */
struct kap_task_view {
    bool raw_script; /* script-format=raw */
    bool dot_labels; /* dot-view=labels */
    bool warnings;   /* single objects: a member "warnings" when something is sure to fail at run time */
    bool cost;       /* single objects: a member "cost"; lists show it when it is one of the fields */
    /* Single objects: the run that is shown instead of the live one; borrowed. */
    const struct kap_task_stats *run_stats;
    struct kap_graph *run_graph;
    const struct kap_str *fields;
    size_t nfields;                  /* lists: 0 is the usual set */
    struct kap_str pattern;          /* lists: glob; empty: all */
    int64_t offset, limit;           /* lists */
    const struct kap_str *elsewhere; /* lists: IDs of tasks that execute at other members, in byte order */
    size_t nelsewhere;
    /* What the cluster knows of a task, for its activity; NULL: nothing is asked. */
    const struct kap_task_cluster_facts *(*find_cluster_facts)(void *ctx, struct kap_str id);
    void *cluster_facts_ctx;
};

/* Who makes a change. The task's versions tell it. */
struct kap_task_author {
    struct kap_host_access access;
    struct kap_str user; /* who is logged in; empty: nobody */
    struct kap_str program;
};
/* `body` is the JSON of a request. On success `out` has the whole object as the API shows it. KAP_ESTATE with something in
 * `out`: "if-version" does not name the latest version, which `out` has. */
enum kap_status kap_task_create_by(struct kap_tasks *t, const struct kap_task_author *author, struct kap_str body,
                                   struct kap_buf *out, struct kap_error *err);
enum kap_status kap_task_update_by(struct kap_tasks *t, const struct kap_task_author *author, struct kap_str id,
                                   struct kap_str body, struct kap_buf *out, struct kap_error *err);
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
enum { KAP_VERSIONS_MAX = 50 }; /* stored of a task; fewer when they are large */
/* All versions, the latest first; number > 0: one, with its script. */
enum kap_status kap_task_versions(struct kap_tasks *t, struct kap_str id, int64_t number, struct kap_buf *out,
                                  struct kap_error *err);
enum kap_status kap_task_delete(struct kap_tasks *t, struct kap_str id, struct kap_error *err);
enum kap_status kap_task_show(struct kap_tasks *t, struct kap_str id, const struct kap_task_view *view,
                              struct kap_buf *out, struct kap_error *err);
enum kap_status kap_task_list(struct kap_tasks *t, const struct kap_task_view *view, struct kap_buf *out,
                              struct kap_error *err);
bool kap_task_exists(struct kap_tasks *t, struct kap_str id);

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
enum kap_status kap_template_delete(struct kap_tasks *t, struct kap_str id, struct kap_error *err);
enum kap_status kap_template_show(struct kap_tasks *t, struct kap_str id, const struct kap_task_view *view,
                                  struct kap_buf *out, struct kap_error *err);
enum kap_status kap_template_list(struct kap_tasks *t, const struct kap_task_view *view, struct kap_buf *out,
                                  struct kap_error *err);

/* A task as it is defined now, for a private run of it. */
struct kap_definition;
struct kap_task_copy {
    struct kap_graph *graph;
    const struct kap_dbrp *dbrps;
    size_t ndbrps;
    struct kap_definition *def;
    int64_t run_ns;
    uint64_t fingerprint; /* of script, variables and graph: what a state means something to */
};
/* KAP_ENOTFOUND: "no task exists". Owned: kap_task_copy_done(). */
enum kap_status kap_task_copy(struct kap_tasks *t, struct kap_str id, struct kap_task_copy *ret, struct kap_error *err);
void kap_task_copy_done(struct kap_task_copy *c);

struct kap_task_counts {
    size_t tasks, enabled, streams, executing; /* streams: that are enabled */
};
struct kap_task_counts kap_tasks_count(struct kap_tasks *t);
/* The tasks that execute here, in byte order of their IDs. */
void kap_tasks_each_running(struct kap_tasks *t, void (*fn)(void *ctx, struct kap_str id), void *ctx);

#endif
