/* The engine runs tasks and routes points to them.
 *
 * Input is parsed on the thread that receives it. A parsed batch goes to each worker with tasks for its database
 * and policy, through one bounded queue per worker. A task runs on one worker, without locks and queues between its
 * nodes. Each worker has an index that determines once per series which from() branches may read its points. The
 * cost of a point therefore depends on the tasks that match it, not on the number of all tasks.
 *
 * No point is dropped: when a queue is full, kap_engine_write waits, and kap_engine_submit returns so that the
 * caller tries again later. Input from workers (kap_engine_loop_back) never waits.
 *
 * Ownership: the caller of the constructor owns the engine; graphs are referenced; services must outlive the
 * engine. Threads: all functions from any thread, unless their description says otherwise. Nodes and callbacks of
 * the engine may call only kap_engine_loop_back (services run on workers). */
#ifndef KAP_STREAM_ENGINE_ENGINE_H
#define KAP_STREAM_ENGINE_ENGINE_H

#include "base/clock.h"
#include "stream/runtime/stats.h"
#include "stream/runtime/services.h"

#include <stdatomic.h>

struct kap_engine;
struct kap_entry_time;   /* stream/engine/ordered_input.h */
struct kap_input_buffer; /* stream/engine/input_buffer.h */
struct kap_input;        /* parsed points on their way */
struct kap_point_set;    /* stream/runtime/point_set.h */
struct kap_recovery;     /* stream/engine/recovery.h */

struct kap_engine_limits {   /* 0: the default */
    size_t queue_bytes;      /* of parsed points waiting per worker (4 MiB: more would not be in its caches any more) */
    size_t loop_bytes;       /* waiting from loopback and other input that cannot wait (64 MiB) */
    size_t buffered_bytes;   /* of held points that the input log lacks (256 MiB) */
    size_t max_series;       /* in the series cache; the least used leave it, nothing else happens (1,048,576) */
    size_t max_measurements; /* ingress counters; further measurements share one, named "" (100,000) */
    size_t task_bytes;       /* from which a task refuses new groups; at twice as many it is ended (no limit) */
    size_t process_bytes;    /* that the process may use: see budget.c (no limit) */
    size_t max_names;        /* distinct measurement, tag and field names in the process (4,194,304) */
    int64_t forget_groups_ns; /* groups without data for so long are deleted (never) */
};

struct kap_engine_options {
    unsigned workers;              /* 0: one per core, at most 64 */
    const struct kap_clock *clock; /* NULL: the system's */
    const struct kap_services *services;
    struct kap_engine_limits limits;
    bool one_by_one; /* for tests: each point goes through all nodes before the next one */
};

enum kap_status kap_engine_new(const struct kap_engine_options *opts, struct kap_engine **ret, struct kap_error *err);
/* Stops all tasks (without settle) and the workers. NULL is fine. No call may be under way. */
void kap_engine_free(struct kap_engine *e);

/* Where no groups are deleted, those without data for so long count in kap_task_stats.silent_groups. */
enum { KAP_SILENT_GROUPS_HOURS = 48 };

/* ---- tasks ---- */

/* Points that came before a task starts: it gets those that were held, then all later ones, without those
 * that its state has. See stream/engine/input_buffer.h. */
struct kap_buffered_input {
    struct kap_input_buffer *buffer; /* stays the caller's; NULL: none */
    /* Replicas on other members have processed the first held points before they were replaced too. Alert nodes skip those
     * for which their topic has an event. */
    bool overlaps;
    /* The cluster knows which alerts were raised and which requests were made for the points from this position on, so the task
     * makes up for all others. 0: it knows that for no point. */
    int64_t outputs_known_ns;
    int64_t after_ns; /* held entries of a cluster up to this position are left out; 0: none is */
    /* Points that the state has from InfluxDB. They may still arrive here, and do not count again: NULL: there are none. */
    struct kap_point_set *backfilled;
    struct kap_recovery *recovery; /* points from before the restart; stays the caller's; NULL: none */
    int64_t position_ns;           /* of the task's own checkpoint in the input log; 0: not known */
    int64_t skipped_ns;            /* entries up to this position are not replayed, even if the checkpoint is older */
    int64_t outputs_stored_ns;     /* the outputs for the entries up to this position were stored; 0: not known */
    int64_t complete_after_ns;     /* of that log, see kap_input_log_stats; 0: not known */
    bool is_outdated; /* the task has run elsewhere between that checkpoint and the recovery's first point */
};

struct kap_task_options {
    struct kap_str id;            /* copied */
    struct kap_graph *graph;      /* referenced */
    const struct kap_dbrp *dbrps; /* copied */
    size_t ndbrps;
    struct kap_str run;      /* the enable revision or the replay: identity of its events; copied */
    struct kap_str snapshot; /* of kap_engine_task_save(); "": start empty. Refused: start empty, logged */
    bool snapshot_changed;   /* it is of an earlier form of the task: nodes that are still the same take their state */
    struct kap_buffered_input buffered; /* what came before the start */
    int64_t replica_ns;         /* the snapshot is that of another member at this time of the cluster; 0: it is not */
    bool repeats_replica;       /* it repeats what another member has done, whose alerts the topics have */
    int64_t backfilled_from_ns; /* the state has points that were read from InfluxDB, from then on; 0: none */
    /* Called when the nodes are open, or could not be opened. It may change what is held; false: the task is not wanted any more.
     * NULL: it is. */
    bool (*opened)(void *ctx, struct kap_buffered_input *buffered);
    void *opened_ctx;
};

/* Opens the nodes and lets points in. KAP_EEXIST: a task of that ID executes. Other failures are those of a
 * node's open(), with its text unchanged. */
enum kap_status kap_engine_start(struct kap_engine *e, const struct kap_task_options *opts, struct kap_error *err);
/* The process ends while tasks are being opened: kap_engine_free() is not to wait for them. */
void kap_engine_abandon_opening(struct kap_engine *e);
/* Processes what was accepted before, then closes the groups and nodes. What nodes hold back until more data comes (half
 * a window, one side of a join) is dropped, as the data has not ended. `settle`: the results of user defined functions for
 * what they were given are waited for. KAP_ENOTFOUND. */
enum kap_status kap_engine_stop(struct kap_engine *e, struct kap_str id, bool settle, struct kap_error *err);
/* As without `settle`, but then appends what kap_engine_task_save() would, with no input in between. The state is
 * copied on the calling thread after the task has left its worker, which continues with other tasks. KAP_ESTATE: a
 * node has ended the task, and its state is lost. It is stopped in this case, too. *ret_position_ns: see
 * stream/engine/recovery.h; may be NULL. */
enum kap_status kap_engine_stop_and_save(struct kap_engine *e, struct kap_str id, struct kap_buf *out,
                                         int64_t *ret_position_ns, struct kap_error *err);
/* Whether it executes. A task that a node has ended does not, and keeps its error until it is stopped or
 * started again (starting replaces it). */
bool kap_engine_is_executing(struct kap_engine *e, struct kap_str id);
int kap_engine_get_worker_number(struct kap_engine *e,
                                 struct kap_str id); /* its number; -1: the task does not execute */
size_t kap_engine_count(struct kap_engine *e);       /* how many do */
/* The IDs of all that do, in byte order; in the arena. */
const struct kap_str *kap_engine_ids(struct kap_engine *e, struct kap_arena *arena, size_t *ret_n);
/* The error that ended it, "" if none; owned. */
char *kap_engine_task_error(struct kap_engine *e, struct kap_str id);
/* Called on a worker when a node has ended its task; must not call the engine. */
void kap_engine_on_failure(struct kap_engine *e, void (*fn)(void *ctx, struct kap_str id, const char *error),
                           void *ctx);

/* KAP_ENOTFOUND. On success `*graph` holds a reference (names in `ret` are borrowed from it). */
enum kap_status kap_engine_task_stats(struct kap_engine *e, struct kap_str id, struct kap_task_stats *ret,
                                      struct kap_graph **graph, struct kap_error *err);
/* A snapshot of all nodes' state between two messages (nothing when no node has any). It is copied on the task's
 * worker in parts of about a millisecond, with messages worked off in between, and is yet that of one moment: see
 * stream/runtime/instance.h. One snapshot is taken at a time, others wait. */
struct kap_save_sink {
    bool (*part)(void *ctx, struct kap_str bytes); /* on the calling thread; false: no more is wanted */
    void *ctx;
    int64_t *ret_position_ns;       /* of the snapshot, see stream/engine/recovery.h; may be NULL */
    bool *ret_is_between_responses; /* no query of the task was in the middle of its answer; may be NULL */
    struct kap_entry_time *ret_at;  /* see kap_engine_export_state(); may be NULL */
    /* KAP_ETIMEOUT if a UDF is busy. The caller must try again soon, as the UDF gets no input until it is saved. */
    bool limits_udf_wait;
};
/* KAP_ENOTFOUND: the task does not execute, or was stopped meanwhile. KAP_EIO: part() said no. */
enum kap_status kap_engine_task_save_to(struct kap_engine *e, struct kap_str id, const struct kap_save_sink *sink,
                                        struct kap_error *err);
/* The same, appended to `out`. */
enum kap_status kap_engine_task_save(struct kap_engine *e, struct kap_str id, struct kap_buf *out,
                                     struct kap_error *err);
/* A number that moves on with everything that may change the state of the task's nodes; 0: it does not execute, or is behind. */
uint64_t kap_engine_task_change_count(struct kap_engine *e, struct kap_str id);

/* Runs fn on the task's worker, between two messages, after what was accepted before; waits for it. For what
 * drives a task from outside, such as batch queries: fn pushes with kap_shard_* (stream/runtime/instance.h). */
struct kap_instance;
enum kap_status kap_engine_with_task(struct kap_engine *e, struct kap_str id,
                                     void (*fn)(struct kap_instance *s, void *ctx), void *ctx, struct kap_error *err);

/* ---- input ---- */

struct kap_write {
    struct kap_str db, rp;    /* as they apply: defaults filled in by the caller */
    struct kap_str precision; /* "n", "u", "ms", "s", "m", "h", or "auto": each time's own; nothing: nanoseconds */
    struct kap_str body;      /* line protocol; borrowed for the call */
    size_t expected_bytes;    /* bytes of a body that is still being received; 0: not known */
    int64_t now_ns;           /* for lines without a time; 0: the clock's */
    bool is_own;              /* made by this server: no sign that data come */
    bool remote_write;        /* the body is no line protocol, but one of Prometheus (base/data/remote_write.h) */
    bool packed;              /* the body is no line protocol, but points of another member (base/data/packed.h) */
    bool is_ordered;          /* for or from an entry of a cluster: see stream/engine/ordered_input.h */
    bool all_or_nothing;      /* a bad line refuses the others as well */
    /* See struct kap_line_options. */
    void (*bad_line)(void *ctx, size_t number, struct kap_str line, const char *why);
    void *bad_line_ctx;
    /* The rest is for kap_cluster_input_send_lines(). */
    bool is_scraped, is_subscribed;
    const struct kap_loop_origin *loop; /* A task has made it, whose state must not move before the cluster has it. */
    struct kap_input *parsed;           /* the points of the body, borrowed; NULL: it is not parsed yet */
};

/* Parses. A bad line costs itself alone: on failure the text is "unable to parse 'LINE': REASON" for each of them, and *ret holds the
 * points of the others; NULL: there are none. *ret is owned: give it to kap_engine_submit() or kap_input_free(). The number of
 * points in *n may be 0. */
enum kap_status kap_engine_parse(struct kap_engine *e, const struct kap_write *w, struct kap_input **ret, size_t *n,
                                 struct kap_error *err);
void kap_input_free(struct kap_input *in); /* NULL is fine */
/* Appends the points of a write as line protocol, with times in nanoseconds. */
void kap_engine_format_lines(struct kap_engine *e, const struct kap_write *w, struct kap_buf *ret);
/* kap_engine_parse() for line protocol that is still being received: w->body is not looked at. NULL: too many databases. */
struct kap_input *kap_engine_parse_pieces(struct kap_engine *e, const struct kap_write *w);
void kap_input_add_piece(struct kap_input *in, struct kap_str text);
size_t kap_input_bytes(const struct kap_input *in); /* bytes of memory */
/* As kap_engine_parse(). Without any point *in is gone, and set to NULL. */
enum kap_status kap_input_end(struct kap_input **in, size_t *n, struct kap_error *err);

/* Hands parsed points to the tasks. True: taken. False: a queue is full; nothing was taken, and wake(ctx) is
 * called once, from a worker and without locks held, when it is worth to try again (wake NULL: no call). */
bool kap_engine_submit(struct kap_engine *e, struct kap_input *in, void (*wake)(void *ctx), void *ctx);
/* The same without handing them over. True: there is room now. */
bool kap_engine_has_capacity(struct kap_engine *e, const struct kap_input *in, void (*wake)(void *ctx), void *ctx);
/* True: wake(ctx) was still to be called, and will not be. */
bool kap_engine_cancel_wait(struct kap_engine *e, const void *ctx);
/* While `brake` is not 0, a receiver of the tasks' data cannot accept more, and the queues count as full. Set
 * before the first point arrives. The receiver calls kap_engine_wake_writers() when it has set `brake` to 0, without
 * holding locks that callers of the engine need. */
void kap_engine_set_backpressure(struct kap_engine *e, const atomic_uint *backpressure);
void kap_engine_wake_writers(struct kap_engine *e);
/* Parse and submit, waiting for room: on failure the good lines were taken. Not from a worker, nor from a thread that must not
 * wait. */
enum kap_status kap_engine_write(struct kap_engine *e, const struct kap_write *w, size_t *n, struct kap_error *err);
/* Takes one point (copied) into the input without waiting; callable from nodes. KAP_ELIMIT: too much is
 * waiting. */
enum kap_status kap_engine_loop_back(struct kap_engine *e, const struct kap_point *p, struct kap_error *err);
/* Returns when everything accepted before the call has been worked off. For tests and for a clean shutdown.
 */
void kap_engine_drain(struct kap_engine *e);

/* Watches the input of some databases and policies, for stream recordings: fn is called on a worker for each
 * point, in order, p->group is NULL. Returns a handle. After kap_engine_untap() returns, fn is not called any
 * more. */
uint64_t kap_engine_tap(struct kap_engine *e, const struct kap_dbrp *dbrps, size_t n,
                        void (*fn)(void *ctx, const struct kap_point *p), void *ctx);
void kap_engine_untap(struct kap_engine *e, uint64_t handle);

/* Calls fn with the tags of each series that has had points in the last minutes, in parts between which new series can
 * be added; then end(). The tags are valid until it returns. Any thread but a worker. */
void kap_engine_each_series(struct kap_engine *e, void (*fn)(void *ctx, const struct kap_tags *tags),
                            void (*end)(void *ctx), void *ctx);

/* ---- counters ---- */

/* Points received per database, policy and measurement, in byte order (ingress in /debug/vars). */
void kap_engine_each_ingress(struct kap_engine *e,
                             void (*fn)(void *ctx, struct kap_str db, struct kap_str rp, struct kap_str measurement,
                                        int64_t points),
                             void *ctx);

/* When points of these measurements came last, to the second (names NULL: of any); 0: never. */
int64_t kap_engine_last_arrival_ns(struct kap_engine *e, const struct kap_dbrp *dbrps, size_t n,
                                   const struct kap_sym *const *names, size_t nnames);

struct kap_engine_stats {
    int64_t points;            /* accepted since the start */
    int64_t last_arrival_ns;   /* when the latest of them came that this server did not make; 0: none */
    int64_t parse_errors;      /* refused requests */
    int64_t waits;             /* submissions that found a queue full */
    int64_t save_pause_max_ns; /* the longest that a snapshot has held up a worker at one time; and */
    int64_t save_cpu_max_ns;   /* the most that it worked at one time: less where processors are scarce */
    size_t tasks, series, series_bytes, queued_bytes;
    unsigned workers;
};
void kap_engine_stats(struct kap_engine *e, struct kap_engine_stats *ret);

#endif
