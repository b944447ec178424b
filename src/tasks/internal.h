/* What the files of this module share. */
#ifndef KAP_TASKS_INTERNAL_H
#define KAP_TASKS_INTERNAL_H

#include "base/map.h"
#include "config/definitions/files.h"
#include "stream/engine/engine.h"
#include "tasks/checkpoint.h"
#include "tasks/failing.h"
#include "tasks/task.h"
#include "lang/tick/tick.h"
#include "base/lock.h"
#include "base/timer.h"

#include <jansson.h>
#include <semaphore.h>

/* A task or a template, as it is stored. Immutable once it is in the table; shared, counted. */
struct kap_definition {
    _Atomic uint32_t refs;
    struct kap_arena *arena; /* holds the strings */
    struct kap_str id, template_id, script;
    enum kap_task_type type;
    struct kap_dbrp *dbrps;
    size_t ndbrps;
    struct kap_tick_vars vars;
    bool enabled;
    int64_t created_ns, modified_ns, last_enabled_ns; /* 0: never */
    int64_t run_ns; /* when it was started or reloaded last: the run of its events on every member */
    bool
        is_spread; /* The ticks of this run are shifted. A run that release 0.3.0 began keeps its ticks on all members. */
    bool reloading;          /* this run began with a reload, or the next one will: the state is kept */
    struct kap_str versions; /* packed: see versions.c. Of tasks only */
    struct kap_str file;     /* from which `apply` or the load directory defines the task; "": none */
    /* See outlines.c. Both are set once, under the table's lock. */
    _Atomic bool is_outlined;
    struct kap_task_outline *outline;
};

struct kap_input_log_sample { /* the input log at the time of a checkpoint: see struct kap_input_log_stats */
    uint64_t written_bytes, points, left_out;
    int64_t last_ns, complete_after_ns;
    int64_t mono_ns;
};

struct kap_task_positions { /* see positions.c; 0: not known */
    int64_t unchanged_ns;   /* its checkpoint, or the lack of one, holds up to this position */
    int64_t outputs_ns;     /* its outputs up to this position were stored */
};

struct kap_running_task { /* what was started here */
    int64_t run_ns;       /* of the definition; 0: nothing runs */
    uint64_t fingerprint; /* fingerprint of what runs, which may be older than the definition; 0: nothing runs yet */
    uint64_t generation;  /* counts the starts */
    uint64_t saved_change_count; /* kap_engine_task_change_count() of the state that was written last */
    uint64_t saved_bytes;        /* of that state */
    struct kap_input_log_sample log_at_save;
    int64_t lookback_ns; /* see stream/runtime/lookback.h, also for the next */
    bool is_replayable;
    int64_t wait_run_ns;    /* see struct kap_task_replica */
    bool is_awaiting_state; /* nothing runs yet: the state is asked for */
    bool is_leaving;        /* not placed here any more */
};

struct kap_restart {        /* of a task that has failed */
    unsigned failures;      /* in a row */
    unsigned crashes;       /* those of them that ended the executing task; the others are failed starts */
    bool should_drop_state; /* the next start drops the checkpoint */
    bool is_quarantined;    /* it is started again when that ends */
    int64_t due_ns;         /* monotonic; 0: it is not to be started again */
    int64_t started_ns;     /* monotonic, of the latest start; 0: it does not run */
};

struct kap_parked_state { /* the state of a task that was disabled a moment ago: see parked_state.c */
    struct kap_buf state;
    uint64_t fingerprint;
    int64_t position_ns;
    int64_t expires_ns; /* monotonic */
};

struct kap_task_entry { /* in the table; under the table's lock */
    struct kap_definition *def;
    struct kap_restart restart;
    char *error; /* why it does not execute; NULL: nothing is wrong. Of this member only */
    struct kap_running_task running;
    struct kap_task_positions positions;
    int64_t next_run_ns;             /* that a reload is about to start; 0: none is */
    struct kap_parked_state *parked; /* NULL: there is none */
};

struct kap_queued_change { /* to be looked at by the applier */
    enum kap_definition_kind kind;
    char *id;       /* NULL: placement of all tasks */
    sem_t *barrier; /* is posted instead; NULL: nobody waits */
    struct kap_queued_change *next;
};

struct kap_tasks {
    struct kap_tasks_options opt;
    kap_mutex change_lock;             /* held over a whole change, engine calls included */
    kap_mutex table_lock;              /* of the tables; held shortly */
    struct kap_map *tasks, *templates; /* struct kap_task_entry */
    bool is_started;                   /* tasks are to run */
    bool
        is_initial_start; /* kap_tasks_start_with_recovery() is starting tasks; under the change lock, as is the next */
    struct kap_recovery *recovery; /* for these tasks; NULL: there is none */
    uint64_t generation;           /* of the latest start; under the table's lock */
    /* changes of other members */
    kap_mutex queue_lock;
    struct kap_queued_change *queue, **queue_end;
    struct kap_timer apply_timer;
    _Atomic bool is_shutting_down;
    struct kap_starter_pool *starter_pool;
    const struct kap_task_request *request; /* that is being processed; under the change lock. NULL: none */
    struct kap_backfills *backfills;        /* NULL: tasks are not filled */
    struct kap_timer save_timer;
    struct kap_map *save_requests;       /* the IDs that were given to kap_tasks_save_soon(); under the table's lock */
    _Atomic int64_t save_pause_until_ns; /* the saver's pause after its latest run for these; monotonic */
    int64_t save_pause_ns;               /* that follows from the duration of that run */
    bool has_unsynced_renames;           /* The saver has renamed checkpoints since it has synced their folder. */
    int64_t next_round_ns;               /* when the saver writes all checkpoints; monotonic */
    _Atomic bool is_extra_round_due;
    _Atomic bool has_failed_to_save;               /* set by kap_tasks_write_checkpoint() */
    struct kap_input_log_sample log_at_last_round; /* of the saver's previous round over all tasks */
    int64_t credit_bytes;                          /* see checkpoint_deferral.c */
    uint64_t positions_hash;                       /* of the positions that the saver has stored last */
    struct kap_checkpoint_spares spares;           /* of the saver */
};

/* What a request asks for; strings are borrowed from `json`. */
struct kap_task_request {
    json_t *json;
    struct kap_str id, template_id, script;
    enum kap_task_type type; /* KAP_TASK_INVALID: not given */
    struct kap_dbrp *dbrps;  /* owned */
    size_t ndbrps;
    enum { KAP_STATUS_NOT_GIVEN, KAP_STATUS_ENABLED, KAP_STATUS_DISABLED } status;
    struct kap_tick_vars vars;
    bool has_vars;     /* not empty */
    bool has_bad_vars; /* a value does not fit its type, says vars_error: an error once the variables are used */
    struct kap_error vars_error;
    struct kap_host_access access; /* of who asks */
    bool reload;                   /* with status disabled: it will be enabled again at once */
    bool has_file;
    struct kap_str file;
    /* for the task's versions */
    struct kap_str note, by, user, program; /* `by`: who, according to the request; `user`: who is logged in */
    int64_t if_version, restore_version;    /* numbers of versions; 0: not given */
};

/* record.c */
struct kap_definition *kap_definition_new(void);
struct kap_definition *kap_definition_copy(const struct kap_definition *d);
void kap_definition_begin_run(struct kap_definition *d, int64_t run_ns);
struct kap_definition *kap_definition_ref(struct kap_definition *d);
void kap_definition_unref(struct kap_definition *d); /* NULL is fine */
void kap_definition_set_dbrps(struct kap_definition *d, const struct kap_dbrp *v, size_t n);
void kap_definition_encode(const struct kap_definition *d, struct kap_buf *out);
/* The members that a version has, too: template-id, type, dbrps, script, vars. */
void kap_definition_write_rule(const struct kap_definition *d, struct kap_json *j);
enum kap_status kap_definition_decode(struct kap_str id, struct kap_str json, struct kap_definition **ret,
                                      struct kap_error *err);
/* "invalid JSON" for whatever is wrong, as in the reference. */
enum kap_status kap_task_request_parse(struct kap_str body, struct kap_task_request *ret, struct kap_error *err);
void kap_task_request_done(struct kap_task_request *rq);

/* versions.c */
/* Adds the version that `def` is, if its rule differs from that of the latest one. `old`: what it replaces, or NULL. */
void kap_versions_record(struct kap_tasks *t, struct kap_definition *def, const struct kap_definition *old);
/* A definition of another member replaces `mine`. Versions that only `mine` has are added to it. True: there were some. */
bool kap_versions_merge(struct kap_definition *def, const struct kap_definition *mine);
/* KAP_ESTATE: there is a newer version than the request names. It is written to `out`. */
enum kap_status kap_versions_check(const struct kap_definition *old, const struct kap_task_request *rq,
                                   struct kap_buf *out, struct kap_error *err);
/* Gives `def` the rule of an earlier version. */
enum kap_status kap_versions_restore(struct kap_definition *def, int64_t number, struct kap_error *err);

/* tables.c; all take the lock themselves. */
struct kap_definition *kap_tasks_get(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_str id);
/* Stores, then shows. The reference given is taken. */
enum kap_status kap_tasks_store(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_definition *def,
                                struct kap_error *err);
enum kap_status kap_tasks_remove(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_str id,
                                 struct kap_error *err);
/* All of a kind whose ID fits, in byte order of the IDs; owned array of references. */
struct kap_definition **kap_tasks_list_matching(struct kap_tasks *t, enum kap_definition_kind kind,
                                                struct kap_str pattern, size_t *ret_n);
/* The same for the tasks that `is_wanted`, which is called under the lock. NULL: all. */
struct kap_definition **kap_tasks_list_filtered(struct kap_tasks *t, bool (*is_wanted)(const struct kap_task_entry *e),
                                                size_t *ret_n);
char *kap_tasks_get_error(struct kap_tasks *t, struct kap_str id); /* owned; NULL: none */
void kap_tasks_set_error(struct kap_tasks *t, struct kap_str id, const char *error);
void kap_task_entry_set_error(struct kap_task_entry *e, const char *error); /* under the table's lock */
/* takes the reference */
void kap_tasks_table_put(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_definition *def);
void kap_tasks_table_remove(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_str id);
void kap_tasks_free_tables(struct kap_tasks *t);
struct kap_running_task kap_tasks_get_running(struct kap_tasks *t, struct kap_str id); /* zeros: no such task */
void kap_tasks_set_running(struct kap_tasks *t, struct kap_str id, int64_t run_ns, uint64_t fingerprint);
void kap_tasks_set_next_run(struct kap_tasks *t, struct kap_str id, int64_t run_ns);
int64_t kap_tasks_get_next_run(struct kap_tasks *t, struct kap_str id);
/* A task that is changed while it seeks goes on seeking, so its new run gets the input that has waited. False: it does not seek. */
bool kap_tasks_update_waiting(struct kap_tasks *t, const struct kap_definition *def);
void kap_tasks_set_replica_status(struct kap_tasks *t, struct kap_str id, bool is_awaiting_state, bool is_leaving);

/* run.c; under the change lock. Starting is a no-op where the task is not placed. */
bool kap_tasks_is_placed(const struct kap_tasks *t, struct kap_str id);
enum kap_status kap_tasks_start_locally(struct kap_tasks *t, struct kap_definition *def, struct kap_error *err);
/* Stops a task and starts it with `def`. Unchanged nodes keep their state, and no point is lost in between.
 * `awaits_replicas`: it first waits a moment for the other members to stop it, so that no alert is raised twice. */
enum kap_status kap_tasks_reload(struct kap_tasks *t, struct kap_definition *def, bool awaits_replicas,
                                 struct kap_error *err);
/* What it held is given up. */
void kap_tasks_stop_discarding(struct kap_tasks *t, struct kap_str id, bool settle);
void kap_tasks_note_stopped(struct kap_tasks *t, struct kap_str id); /* it has been stopped otherwise */
/* starts it, unless its state is to be asked for */
void kap_tasks_start_or_await_state(struct kap_tasks *t, struct kap_definition *def);
void kap_tasks_on_failure(void *ctx, struct kap_str id, const char *reason);

/* start.c; under the change lock. Starts a task here. `ret_aside`: it continues in the background, as it takes long (the
 * task's error says so) or as its past is read first. */
enum kap_status kap_tasks_start_instance(struct kap_tasks *t, struct kap_definition *def,
                                         const struct kap_task_start_params *from, bool *ret_is_pending,
                                         struct kap_error *err);
bool kap_tasks_has_background_start(struct kap_tasks *t, struct kap_str id);
/* For who changed the task and wants to know what comes of it: waits for a start that was set aside, but not for ever. Others
 * may have the change lock meanwhile. */
enum kap_status kap_tasks_await_start(struct kap_tasks *t, struct kap_str id, struct kap_error *err);
struct kap_starter_pool *kap_starter_pool_new(void);
/* False: a start is still busy, and nothing that it may use can be freed. */
bool kap_starter_pool_free(struct kap_starter_pool *starts);

/* backfill.c: states from InfluxDB */
struct kap_backfills *
kap_backfills_new(struct kap_tasks *t);             /* NULL: they are not wanted, or there is no thread for it */
void kap_backfills_free(struct kap_backfills *all); /* NULL is fine. Tasks have been stopped */
/* Whether a task should wait for its past. Input is held for it from now on: *ret. Any thread. */
struct kap_backfill;
bool kap_backfill_new_if_needed(struct kap_backfills *all, struct kap_definition *def, struct kap_graph *graph,
                                const struct kap_task_start_params *from, struct kap_backfill **ret);
/* Before kap_backfill_queue(): the task replays its recovery in the background, and is filled afterwards. */
void kap_backfill_replay_first(struct kap_backfill *f, const struct kap_task_options *opt);
/* Under the change lock: the task seeks from now on, and kap_tasks_start_waiting() starts it. `f` is taken. */
void kap_backfill_queue(struct kap_backfills *all, struct kap_backfill *f);
bool kap_backfills_has_task(struct kap_backfills *all, struct kap_str id); /* it waits for its past; NULL is fine */
void kap_backfill_unref(struct kap_backfill *f);                           /* it is not wanted any more; NULL is fine */
/* Waits for a moment until the task begins. Not under the change lock. */
void kap_backfills_await(struct kap_backfills *all, struct kap_str id);

/* parked_state.c */
void kap_tasks_park(struct kap_tasks *t, struct kap_str id); /* stops a task that is disabled; under the change lock */
/* Before a start, under the change lock: the parked state becomes the task's checkpoint, or is discarded. */
void kap_tasks_unpark(struct kap_tasks *t, const struct kap_definition *def);
void kap_tasks_expire_parked(struct kap_tasks *t);
void kap_parked_free(struct kap_parked_state *p); /* NULL is fine */

/* restart.c */
void kap_tasks_note_starting(struct kap_tasks *t,
                             struct kap_str id);                     /* clears its error and the restart it waits for */
void kap_tasks_note_started(struct kap_tasks *t, struct kap_str id); /* clears its error, unless it has failed since */
void kap_tasks_reset_failures(struct kap_tasks *t, struct kap_str id); /* what failed before does not count any more */
/* It is started again after a pause. `executed`: else it did not start. Any thread. */
void kap_tasks_note_failure(struct kap_tasks *t, struct kap_str id, const char *error, bool executed);
int64_t kap_tasks_time_until_restart(struct kap_tasks *t); /* in so many ns; INT64_MAX: none is waiting */
/* True: the task is quarantined (base/quarantine.h), which it then shows as its error. */
bool kap_tasks_note_quarantine(struct kap_tasks *t, struct kap_str id);
/* Stops the task if it was quarantined while it ran, and starts it if its quarantine has ended. */
void kap_tasks_apply_quarantine(struct kap_tasks *t, struct kap_definition *def);
void kap_tasks_restart_next_due(struct kap_tasks *t); /* one of them; under the change lock */

/* folders.c */
extern const struct kap_definition_folder kap_task_folders[], kap_template_folders[];

/* apply.c */
void kap_tasks_apply_placement(struct kap_tasks *t);                            /* under the change lock */
enum kap_status kap_tasks_register(struct kap_tasks *t, struct kap_error *err); /* also loads the stored ones */
void kap_tasks_unregister(struct kap_tasks *t);
int64_t kap_tasks_apply_changes(void *tasks); /* the applier */
/* Takes the change lock when the changes that other members have sent so far are applied. */
void kap_tasks_lock_for_request(struct kap_tasks *t);

struct kap_round_task { /* an enabled task at the beginning of a round of checkpoints */
    struct kap_definition *def;
    struct kap_running_task running;
    int64_t position_ns;   /* see kap_engine_task_position() */
    uint64_t change_count; /* read after the position */
    bool is_postponed;
};

/* checkpoint_deferral.c */
void kap_tasks_note_graph(struct kap_tasks *t, struct kap_str id,
                          struct kap_graph *graph); /* of a task that has started */
struct kap_input_log_sample kap_tasks_sample_input_log(const struct kap_tasks *t);
/* On the saver, as is the next one. Sets `is_postponed`, and reorders the tasks. */
void kap_tasks_postpone_large(struct kap_tasks *t, struct kap_round_task *v, size_t n);
void kap_tasks_check_log_coverage(const struct kap_tasks *t, const struct kap_round_task *v, size_t n);

/* positions.c */
int64_t kap_tasks_get_state_position(const struct kap_tasks *t, const struct kap_definition *def,
                                     const struct kap_task_start_params *from); /* see stream/engine/recovery.h */
/* The task has moved here, and the input log has all points since its checkpoint. */
bool kap_tasks_can_replay_after_move(struct kap_tasks *t, const struct kap_definition *def,
                                     const struct kap_task_start_params *from);
void kap_tasks_plan_replay(struct kap_tasks *t, const struct kap_definition *def,
                           struct kap_task_start_params *from); /* in from->held */
void kap_tasks_load_positions(struct kap_tasks *t);
void kap_tasks_store_positions(struct kap_tasks *t, const struct kap_round_task *v, size_t n); /* after the round */
void kap_tasks_remove_positions(struct kap_tasks *t); /* under the change lock, when all tasks were saved at a stop */

/* task_checkpoints.c; all but _start and _end under the change lock. No-ops when no checkpoints are wanted. */
enum kap_status kap_tasks_init_checkpoints(struct kap_tasks *t, struct kap_error *err);
/* Stops a task so that the next start continues from its state. */
void kap_tasks_stop_saving(struct kap_tasks *t, struct kap_str id);
/* Writes a checkpoint; a failure is logged, and returns false. */
bool kap_tasks_write_checkpoint(struct kap_tasks *t, struct kap_str id, uint64_t fingerprint, struct kap_str state,
                                int64_t position_ns);
/* The state to start with; nothing is appended when there is none that fits, which is logged. *changed: it is of an
 * earlier form of the task. */
void kap_tasks_load_checkpoint(struct kap_tasks *t, struct kap_str id, uint64_t fingerprint, struct kap_buf *state,
                               bool *changed);
void kap_tasks_remove_checkpoint(struct kap_tasks *t, struct kap_str id);
uint64_t kap_definition_fingerprint(const struct kap_definition *def, const struct kap_graph *graph);

/* change.c */
enum kap_status kap_definition_check_id(const char *what, struct kap_str id, struct kap_error *err);
/* A fresh definition with the ID of the request, or a UUID. */
enum kap_status kap_definition_new_for_request(struct kap_tasks *t, enum kap_definition_kind kind,
                                               const struct kap_task_request *rq, struct kap_definition **ret,
                                               struct kap_error *err);
/* The type is the script's, whatever was asked for; then the whole script must make a pipeline, within `right`. */
enum kap_status kap_definition_check_script(struct kap_tasks *t, struct kap_definition *def,
                                            const struct kap_tick_script *script, bool is_template,
                                            struct kap_host_access access, struct kap_error *err);
/* A script that names its databases must not lose them silently. */
enum kap_status kap_definition_check_dbrps_kept(const struct kap_definition *old, const struct kap_task_request *rq,
                                                struct kap_error *err);
/* Does what a request asks for, under the change lock. `id`: of the definition that changes, which is `old`; NULL: it makes
 * a new one. */
typedef enum kap_status kap_change_fn(struct kap_tasks *t, struct kap_definition *old, struct kap_task_request *rq,
                                      struct kap_buf *out, struct kap_error *err);
enum kap_status kap_tasks_handle_request(struct kap_tasks *t, enum kap_definition_kind kind, const struct kap_str *id,
                                         struct kap_str body, const struct kap_task_author *author,
                                         kap_change_fn *change, struct kap_buf *out, struct kap_error *err);

/* script.c */
/* Evaluates a definition's script; texts without a prefix. `vars` may be NULL. `warnings` gets a string for
 * each thing that cannot work although the reference accepts it; NULL: not wanted. */
enum kap_status kap_definition_build_graph(const struct kap_tasks *t, const struct kap_definition *def,
                                           bool is_template, struct kap_graph **ret, struct kap_tick_vars *vars,
                                           struct kap_json *warnings, struct kap_error *err);
/* Parses, with the prefix that the API shows. */
enum kap_status kap_script_parse(struct kap_str script, struct kap_tick_script **ret, struct kap_error *err);

/* view.c */
enum kap_status kap_definition_show(struct kap_tasks *t, enum kap_definition_kind kind, struct kap_definition *def,
                                    const struct kap_task_view *view, struct kap_buf *out, struct kap_error *err);

#endif
