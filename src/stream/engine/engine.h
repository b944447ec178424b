/* The engine runs tasks and routes points to them. The `tasks` layer starts and stops tasks here, and all inputs (HTTP,
 * UDP, scrapers, Kafka, the cluster) deliver their writes here.
 *
 * A write is parsed on the thread that receives it. The parsed points are appended to the *input log* on the local
 * disk, where each write has a *position*, an increasing time. They then go to each *worker* thread that has tasks for
 * their database and retention policy, through one bounded queue per worker. A task runs on one worker, without locks
 * or queues between its nodes. Each worker determines once per series which from() nodes may read its points. The cost
 * of a point therefore depends on the tasks that match it, not on the number of all tasks.
 *
 * No point is dropped. When a queue is full, kap_engine_write() waits, and kap_engine_submit() returns false so that
 * the caller tries again later. Input from workers (kap_engine_loop_back()) never waits.
 *
 * Ownership: the engine takes references to the graphs of its tasks. The services must outlive the engine.
 *
 * Threads: any thread may call any function, unless its comment says otherwise. Code that runs on a worker (nodes,
 * services and the engine's callbacks) may call only kap_engine_loop_back(). */
#ifndef KAP_STREAM_ENGINE_ENGINE_H
#define KAP_STREAM_ENGINE_ENGINE_H

#include "base/time/clock.h"
#include "stream/runtime/stats.h"
#include "stream/runtime/services.h"

#include <stdatomic.h>

struct kap_engine;
struct kap_entry_time;   /* Defined in stream/engine/ordered_input.h. */
struct kap_input_buffer; /* Explained in stream/engine/input_buffer.h. */
struct kap_input;        /* The parsed points of one write. */
struct kap_point_set;    /* Explained in stream/runtime/point_set.h. */
struct kap_recovery;     /* Explained in stream/engine/recovery.h. */

/* A field that is 0 gets the default that is given in parentheses. */
struct kap_engine_limits {
    /* Parsed points that may be queued for one worker (4 MiB, as more would not stay in the processor's caches). */
    size_t queue_bytes;
    /* Queued points from kap_engine_loop_back(), which cannot wait (64 MiB). */
    size_t loop_bytes;
    /* Points that are kept in memory for starting tasks because the input log lacks them (256 MiB). */
    size_t buffered_bytes;
    /* Number of series in the cache. Beyond it the least used ones are evicted, which costs time but changes no result
     * (262,144 for each GiB of `process_bytes` up to 16 GiB, and 1,048,576 if that is 0). */
    size_t max_series;
    /* Number of measurements with their own counters. Further ones share a counter with the name "". The same limit
     * applies to the number of databases and retention policies that writes create (100,000). */
    size_t max_measurements;
    /* Memory use at which a task refuses new groups. At twice as much the task is ended (no limit). */
    size_t task_bytes;
    /* Memory that the process may use. Tasks refuse new groups as it runs short (no limit). */
    size_t process_bytes;
    /* Number of distinct measurement, tag and field names in the process (by its memory, at most 4,194,304). */
    size_t max_names;
};

struct kap_engine_options {
    /* Number of worker threads, at most 64. 0 means one for each core. */
    unsigned workers;
    /* NULL means the system's clock. */
    const struct kap_clock *clock;
    /* What nodes call to reach the rest of the server, for example to raise alerts. */
    const struct kap_services *services;
    struct kap_engine_limits limits;
    /* For tests: each point passes all nodes before the next one. */
    bool one_by_one;
};

/* Creates an engine, which the caller owns, and starts its workers. */
enum kap_status kap_engine_new(const struct kap_engine_options *opts, struct kap_engine **ret, struct kap_error *err);
/* Stops all tasks without waiting for UDFs, stops the workers, and frees the engine. No other call may be in progress.
 * Accepts NULL. */
void kap_engine_free(struct kap_engine *e);

/* Unless a task forgets groups, those without data for this long are counted in `kap_task_stats.silent_groups`. */
enum { KAP_SILENT_GROUPS_HOURS = 48 };

/* --- Tasks --- */

/* The earlier input that a starting task processes before its live input, and what is known about it. The task first
 * replays `recovery` from the input log, and then gets the points of `buffer`. It skips the points that its state
 * already has. All fields may be zero; a position of 0 means that it is not known. */
struct kap_buffered_input {
    /* The input that has arrived while the task was waiting to start. Borrowed; may be NULL. */
    struct kap_input_buffer *buffer;
    /* An earlier run of the task on another member may have processed the first buffered points. So alert nodes skip
     * the points for which their topic already has an event. */
    bool overlaps;
    /* From this position on, the cluster knows which alerts were raised and which requests were made. So the task
     * produces all outputs for these points that are still missing. */
    int64_t outputs_known_ns;
    /* Buffered entries up to this position are skipped. */
    int64_t after_ns;
    /* Points that the state already has from backfilling out of InfluxDB. They are skipped if they arrive again. May be
     * NULL. */
    struct kap_point_set *backfilled;
    /* The part of the input log to replay after a restart or failover. Borrowed; may be NULL. */
    struct kap_recovery *recovery;
    /* Position of the task's checkpoint. The replay begins after it. */
    int64_t position_ns;
    /* Entries up to this position are not replayed, even if the checkpoint is older. */
    int64_t skipped_ns;
    /* The outputs for the entries up to this position have been stored. */
    int64_t outputs_stored_ns;
    /* The input log has all points of the cluster after this position. */
    int64_t complete_after_ns;
    /* The task has run on another member between its checkpoint and the first replayed point. */
    bool is_outdated;
};

struct kap_task_options {
    /* Copied. */
    struct kap_str id;
    /* The compiled script. The engine takes a reference. */
    struct kap_graph *graph;
    /* The databases and retention policies to read. Copied. */
    const struct kap_dbrp *dbrps;
    size_t ndbrps;
    /* The ID of this run, which its events carry: the revision at which the task was enabled, or the ID of a replay.
     * Copied. */
    struct kap_str run;
    /* The state to start with, from kap_engine_task_save(). If it is empty, the task starts without state. So it does
     * if the snapshot cannot be used, which is logged. */
    struct kap_str snapshot;
    /* The snapshot is of an earlier version of the script. Only unchanged nodes take their state from it. */
    bool snapshot_changed;
    /* The input from before the start. */
    struct kap_buffered_input buffered;
    /* If the snapshot comes from another member, the cluster's time at which it was taken. Otherwise 0. */
    int64_t replica_ns;
    /* The task repeats work that another member has done, and whose alerts are already in the topics. */
    bool repeats_replica;
    /* The state was backfilled with points from this time on. 0 if it was not backfilled. */
    int64_t backfilled_from_ns;
    /* Called after the nodes were opened, or failed to open. It may change `buffered`, and returns false to cancel the
     * start. May be NULL. */
    bool (*opened)(void *ctx, struct kap_buffered_input *buffered);
    void *opened_ctx;
};

/* Opens the task's nodes on the calling thread, and assigns the task to a worker. A task with earlier input catches up
 * in the background after the call. Returns KAP_EEXIST if a task with that ID is executing, KAP_ESTATE if `opened` has
 * cancelled the start, or the unchanged error of a node's open(). */
enum kap_status kap_engine_start(struct kap_engine *e, const struct kap_task_options *opts, struct kap_error *err);
/* Makes kap_engine_free() not wait for tasks that are still being opened. For use when the process is about to exit. */
void kap_engine_abandon_opening(struct kap_engine *e);
/* Stops a task: waits until it has caught up with any earlier input, processes the input that was accepted before, then
 * closes its groups and nodes. Data that nodes keep until more arrives (half a window, one side of a join) are dropped,
 * because the data have not ended. With `settle`, the call waits for the results of user defined functions (UDFs) for
 * the points that they already have. Returns KAP_ENOTFOUND if there is no such task. */
enum kap_status kap_engine_stop(struct kap_engine *e, struct kap_str id, bool settle, struct kap_error *err);
/* Stops a task like kap_engine_stop() without `settle`, and appends a snapshot of its final state to `out`. The state
 * is copied on the calling thread, so the worker continues with other tasks. Sets `*ret_position_ns`, unless that
 * pointer is NULL, to the position of the state in the input log. Returns KAP_ESTATE if a node has ended the task and
 * its state is lost; the task is stopped in that case too. */
enum kap_status kap_engine_stop_and_save(struct kap_engine *e, struct kap_str id, struct kap_buf *out,
                                         int64_t *ret_position_ns, struct kap_error *err);
/* Returns true if the task is executing. A task that one of its nodes has ended is not. It keeps its error until it is
 * stopped, or replaced by a new start. */
bool kap_engine_is_executing(struct kap_engine *e, struct kap_str id);
/* Returns the number of the task's worker, or -1 if the task is not executing. */
int kap_engine_get_worker_number(struct kap_engine *e, struct kap_str id);
size_t kap_engine_count(struct kap_engine *e); /* Returns the number of executing tasks. */
/* Returns the IDs of all executing tasks in byte order, allocated in `arena`. */
const struct kap_str *kap_engine_ids(struct kap_engine *e, struct kap_arena *arena, size_t *ret_n);
/* Returns the error that ended the task, or "" if there is none. The caller frees the string. */
char *kap_engine_task_error(struct kap_engine *e, struct kap_str id);
/* Sets the function that is called on a worker when a node has ended its task. `fn` must not call the engine. Call this
 * before the first task starts. */
void kap_engine_on_failure(struct kap_engine *e, void (*fn)(void *ctx, struct kap_str id, const char *error),
                           void *ctx);

/* Gets the statistics of a task, or returns KAP_ENOTFOUND if it is not executing. The names in `ret` are borrowed from
 * `*graph`. The caller releases both, with kap_task_stats_done() and kap_graph_unref(). */
enum kap_status kap_engine_task_stats(struct kap_engine *e, struct kap_str id, struct kap_task_stats *ret,
                                      struct kap_graph **graph, struct kap_error *err);
/* The receiver of a snapshot, which is the state of all nodes of a task between two messages. A snapshot is empty if no
 * node has state. The worker copies it in parts of about a millisecond and processes input in between, yet the result
 * is the state of one moment (stream/runtime/instance.h). Only one snapshot is taken at a time; other callers wait. */
struct kap_save_sink {
    /* Receives each part on the calling thread. Returns false to abort. */
    bool (*part)(void *ctx, struct kap_str bytes);
    void *ctx;
    /* Receives the position of the snapshot in the input log. May be NULL. */
    int64_t *ret_position_ns;
    /* Set to false if the task had processed only a part of a query's response. May be NULL. */
    bool *ret_is_between_responses;
    /* Receives the position of the latest entry of the cluster's replicated log that the worker has processed, and the
     * time of the state. May be NULL. */
    struct kap_entry_time *ret_at;
    /* Fail with KAP_ETIMEOUT if a UDF has not delivered its state after about a quarter of a second. The caller must
     * then try again soon, because the UDF gets no input until it is saved. */
    bool limits_udf_wait;
};
/* Takes a snapshot of a running task, and passes it to `sink`. Returns KAP_ENOTFOUND if the task is not executing or
 * was stopped meanwhile, and KAP_EIO if `part` has returned false. */
enum kap_status kap_engine_task_save_to(struct kap_engine *e, struct kap_str id, const struct kap_save_sink *sink,
                                        struct kap_error *err);
/* Like kap_engine_task_save_to(), but appends the snapshot to `out`. */
enum kap_status kap_engine_task_save(struct kap_engine *e, struct kap_str id, struct kap_buf *out,
                                     struct kap_error *err);
/* Returns a number that increases with everything that may change the state of the task's nodes. Returns 0 if the task
 * is not executing, or is still catching up with earlier input. */
uint64_t kap_engine_task_change_count(struct kap_engine *e, struct kap_str id);

struct kap_instance;
/* Runs `fn` on the task's worker, between two messages and after the input that was accepted before, and waits for it.
 * Code that drives a task from outside, such as a batch query, uses `fn` to push data into the task's nodes
 * (stream/runtime/instance.h). Returns KAP_ENOTFOUND if the task is not executing. */
enum kap_status kap_engine_with_task(struct kap_engine *e, struct kap_str id,
                                     void (*fn)(struct kap_instance *s, void *ctx), void *ctx, struct kap_error *err);

/* --- Input --- */

/* One write before it is parsed. */
struct kap_write {
    /* Database and retention policy. The caller has filled in the defaults. */
    struct kap_str db, rp;
    /* Unit of the timestamps: "n", "u", "ms", "s", "m", "h", or "auto" to infer it for each one. Empty means
     * nanoseconds. */
    struct kap_str precision;
    /* The points, normally as line protocol. Borrowed for the call. */
    struct kap_str body;
    /* Total bytes of a body that is still being received. 0 if unknown. */
    size_t expected_bytes;
    /* The time for lines without a timestamp. 0 means the current time. */
    int64_t now_ns;
    /* The write has waited at this server (stream/runtime/waited_points.h), and arrived at `now_ns`. */
    bool has_waited;
    /* This server has made the points, so they do not show that data are arriving. */
    bool is_own;
    /* The body is a remote write of Prometheus (base/data/remote_write.h). */
    bool remote_write;
    /* The body has the binary form that members exchange (base/data/packed.h). */
    bool packed;
    /* The write will become, or comes from, an entry of a cluster's replicated log (ordered_input.h). */
    bool is_ordered;
    /* One bad line makes the whole write fail. */
    bool all_or_nothing;
    /* The option of the same name in struct kap_line_options. */
    bool caps_integers;
    /* Called for each line that cannot be parsed, with its number among the lines that are not comments. May be
     * NULL. */
    void (*bad_line)(void *ctx, size_t number, struct kap_str line, const char *why);
    void *bad_line_ctx;
    /* The remaining fields are only for kap_cluster_input_send_lines(). These two say that the points come from a
     * scraper, or from a subscription of InfluxDB. */
    bool is_scraped, is_subscribed;
    /* The loopback node that made the points, or NULL. Its task's state must not move to another member before the
     * cluster has the points. */
    const struct kap_loop_origin *loop;
    /* The parsed points of the body, borrowed. NULL if it is not parsed yet. */
    struct kap_input *parsed;
};

/* Parses a write, and sets `*n` to its number of points, which may be 0. The caller passes `*ret` to
 * kap_engine_submit() or kap_input_free().
 *
 * Bad lines do not affect the others. The call then fails with "unable to parse 'LINE': REASON" for each bad line, but
 * `*ret` still has the good points. `*ret` is NULL if the call fails and no points are to be kept. */
enum kap_status kap_engine_parse(struct kap_engine *e, const struct kap_write *w, struct kap_input **ret, size_t *n,
                                 struct kap_error *err);
void kap_input_free(struct kap_input *in); /* Accepts NULL. */
/* Parses a write, and appends its valid points to `ret` as line protocol with times in nanoseconds. Tasks get
 * nothing. */
void kap_engine_format_lines(struct kap_engine *e, const struct kap_write *w, struct kap_buf *ret);
/* Begins to parse line protocol that is still being received; `w->body` and `w->all_or_nothing` are ignored. Continue
 * with kap_input_add_piece() and kap_input_end(). Returns NULL if there are too many databases. */
struct kap_input *kap_engine_parse_pieces(struct kap_engine *e, const struct kap_write *w);
/* Parses the next piece of the body, which may end in the middle of a line. */
void kap_input_add_piece(struct kap_input *in, struct kap_str text);
size_t kap_input_bytes(const struct kap_input *in); /* Returns the bytes of memory that the parsed points take. */
/* Returns the length of the text that is not parsed yet, because its first line is incomplete. */
size_t kap_input_count_unparsed_bytes(const struct kap_input *in);
/* Finishes parsing, with the results of kap_engine_parse(). If the call fails and there is no good point, it frees
 * `*in` and sets it to NULL. */
enum kap_status kap_input_end(struct kap_input **in, size_t *n, struct kap_error *err);

/* Passes parsed points to the tasks. Returns true if the engine has taken ownership of `in`. Returns false, and takes
 * nothing, if a queue is full. Then `wake`, unless it is NULL, is called once when it is worth trying again, usually on
 * a worker, and with no lock of the engine held. */
bool kap_engine_submit(struct kap_engine *e, struct kap_input *in, void (*wake)(void *ctx), void *ctx);
/* Returns whether kap_engine_submit() would take `in` now, and otherwise registers `wake` in the same way. */
bool kap_engine_has_capacity(struct kap_engine *e, const struct kap_input *in, void (*wake)(void *ctx), void *ctx);
/* Cancels the `wake` that was registered with `ctx`. Returns true if it was still pending, and so will not be
 * called. */
bool kap_engine_cancel_wait(struct kap_engine *e, const void *ctx);
/* Lets a receiver of the tasks' output, such as the writer to InfluxDB, slow down the input: while `*backpressure` is
 * not 0, all queues count as full. Must be called before the first point arrives. */
void kap_engine_set_backpressure(struct kap_engine *e, const atomic_uint *backpressure);
/* Calls the `wake` of all waiting writers. The receiver calls it after it has set `*backpressure` to 0, without holding
 * locks that callers of the engine need. */
void kap_engine_wake_writers(struct kap_engine *e);
/* Parses and submits a write, and waits while a queue is full. If some lines are bad, the call fails, but the good ones
 * are taken. Must not be called on a worker, or on another thread that must not block. */
enum kap_status kap_engine_write(struct kap_engine *e, const struct kap_write *w, size_t *n, struct kap_error *err);
/* Feeds a copy of one point back into the input, without waiting. Nodes may call it. Returns KAP_ELIMIT if more than
 * `loop_bytes` of such points are queued. */
enum kap_status kap_engine_loop_back(struct kap_engine *e, const struct kap_point *p, struct kap_error *err);
/* Waits until all input that was accepted before the call has been processed. For tests and for a clean shutdown. It
 * gives up on points from kap_engine_loop_back() when the shutdown is overdue. */
void kap_engine_drain(struct kap_engine *e);
/* Slows the workers for the next `lag_ns`, because another thread is so far behind, and urgently needs processor time.
 * The longer that is, the slower they run, but they never stop. Any thread may call it. */
void kap_engine_slow_workers(struct kap_engine *e, int64_t lag_ns);
/* Sets whether due timers wait. They do while a starting server cannot receive points yet, because nodes would take
 * that time for a silence of the hosts. They then fire late, which nodes treat like a pause. Any thread may call it. */
void kap_engine_delay_timers(struct kap_engine *e, bool delays);

/* Registers `fn` to receive the points of some databases and retention policies, for stream recordings. It is called on
 * a worker for each point in order, with `p->group` NULL. Returns a handle for kap_engine_untap(), after whose return
 * `fn` is no longer called. */
uint64_t kap_engine_tap(struct kap_engine *e, const struct kap_dbrp *dbrps, size_t n,
                        void (*fn)(void *ctx, const struct kap_point *p), void *ctx);
void kap_engine_untap(struct kap_engine *e, uint64_t handle);

/* Calls `fn` with the tags of each series that has had points in the last minutes, and then calls `end`. `fn` runs with
 * the series cache locked. The tags stay valid until `end` returns. New series may be added meanwhile. Must not be
 * called on a worker. */
void kap_engine_each_series(struct kap_engine *e, void (*fn)(void *ctx, const struct kap_tags *tags),
                            void (*end)(void *ctx), void *ctx);

/* --- Counters --- */

/* Calls `fn` with the number of received points of each database, retention policy and measurement, in byte order. This
 * is "ingress" in /debug/vars. */
void kap_engine_each_ingress(struct kap_engine *e,
                             void (*fn)(void *ctx, struct kap_str db, struct kap_str rp, struct kap_str measurement,
                                        int64_t points),
                             void *ctx);

/* Returns when points of these measurements last arrived in these databases, rounded down to the second, or 0 if none
 * have. If `names` is NULL, any measurement counts. */
int64_t kap_engine_last_arrival_ns(struct kap_engine *e, const struct kap_dbrp *dbrps, size_t n,
                                   const struct kap_sym *const *names, size_t nnames);

struct kap_engine_stats {
    /* Points accepted since the start. */
    int64_t points;
    /* When the latest points arrived that this server did not make. 0 if none have. */
    int64_t last_arrival_ns;
    /* Writes that could not be parsed completely. */
    int64_t parse_errors;
    /* Submissions that found a queue full. */
    int64_t waits;
    /* The longest time for which one part of a snapshot has blocked a worker. */
    int64_t save_pause_max_ns;
    /* The most processor time of one such part. It is lower if the worker had to wait for a processor. */
    int64_t save_cpu_max_ns;
    /* Current tasks and taps, cached series and their memory, and the input queued for all workers. */
    size_t tasks, series, series_bytes, queued_bytes;
    unsigned workers;
};
void kap_engine_stats(struct kap_engine *e, struct kap_engine_stats *ret);

#endif
