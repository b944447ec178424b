/* Crash recovery of tasks from the input log, and the interface through which the engine uses that log
 * (inputs/log/feed.h connects the two).
 *
 * The engine appends each write to the log, in the order in which the workers get them. Each entry has a *position*,
 * which is a time that increases with each write. The state of a task contains the entries up to some position. A task
 * that restarts from its checkpoint *replays* the entries after the checkpoint's position, directly from the log
 * (catch_up.c). A *recovery* describes the range that may be replayed, and many tasks can share one.
 *
 * Replayed points change the state of the nodes, but only some nodes produce output for them (`enum
 * kap_recovery_phase`). After a *gap*, where points are missing, only alert nodes do.
 *
 * Ownership: a recovery is reference-counted, and must be released before its engine is freed. Threads: any except
 * workers. */
#ifndef KAP_STREAM_ENGINE_RECOVERY_H
#define KAP_STREAM_ENGINE_RECOVERY_H

#include "base/time/duration.h"
#include "base/data/logged.h"
#include "stream/engine/ordered_input.h"

/* --- The engine's interface to the input log --- */

/* Selects what a cursor reads from the log. */
struct kap_past_selection {
    /* The cache in which the series of the points are interned. */
    struct kap_series_cache *cache;
    /* Returns the source (database and retention policy) for a measurement, or NULL to skip its points. */
    const struct kap_source *(*source_of)(void *ctx, const struct kap_logged_family *f);
    void *ctx;
    /* Reading begins after this position. */
    int64_t after_ns;
    /* Only the series and the timestamps of the points are needed. */
    bool skips_fields;
};

/* An earlier write that is read again. */
struct kap_past_entry {
    struct kap_entry_time at; /* The log sets only the position and `has_waited`. */
    bool is_read;             /* A task was reading the database when the points arrived. */
    struct kap_line_batch points;
    int64_t gap_ns; /* The latest position so far next to which the log lacks points, or 0. */
};

/* The callbacks by which the engine writes and reads the input log (inputs/log/log.h). */
struct kap_engine_log {
    void *ctx;
    /* This callback and the next two must not wait for the disk. It returns false if points that arrive now would be
     * left out. `is_buffered` says that an input buffer needs them. */
    bool (*is_accepting)(void *ctx, bool is_buffered);
    /* Appends points at the position `time_ns`. It is called with a lock of the engine held. Returns true if an input
     * buffer can rely on the log for these points. */
    bool (*add)(void *ctx, int64_t time_ns, const struct kap_line_batch *points, bool is_read, bool is_buffered,
                struct kap_str bookmark);
    /* Records that this many points were not offered, because `is_accepting` returned false. */
    void (*leave_out)(void *ctx, size_t points);
    /* Returns the position of the latest entry that is lost although `add` returned true for it. */
    int64_t (*lost_position)(void *ctx);
    /* A cursor. `read` gets the next entry up to `until_ns`, and reuses the batch in `*ret`. It returns false if there
     * is none, and sets `ret->gap_ns` in both cases. */
    void *(*open)(void *ctx, const struct kap_past_selection *selection);
    bool (*read)(void *cursor, int64_t until_ns, struct kap_past_entry *ret);
    void (*close)(void *cursor);
    /* Precedes `add` for points that have waited (stream/runtime/waited_points.h). It must not wait for the disk. */
    void (*note_wait)(void *ctx, int64_t time_ns);
};
/* Connects the input log. `latest_ns` is the position of its newest entry. Must be called before any input arrives. */
void kap_engine_set_log(struct kap_engine *e, const struct kap_engine_log *log, int64_t latest_ns);
/* Declares that the server writes its own statistics to this database. They are logged only while a task reads them, so
 * the log never counts as complete for that database. */
void kap_engine_expect_statistics(struct kap_engine *e, struct kap_str db, struct kap_str rp);
/* Returns the series cache. Points that are read for the engine must use it, and the sources of
 * kap_engine_find_source(). */
struct kap_series_cache *kap_engine_series_cache(const struct kap_engine *e);
/* Finds or creates the source for a database and retention policy. Returns NULL if there are too many databases. */
const struct kap_source *kap_engine_find_source(struct kap_engine *e, struct kap_str db, struct kap_str rp);

/* --- Recoveries --- */

/* The range of the input log that a recovery covers. All times are positions. */
struct kap_recovery_span {
    /* Tasks replay only entries after `after_ns` and up to `until_ns`. */
    int64_t after_ns, until_ns;
    /* One checkpoint interval and a margin before `until_ns`. 0 if there are no periodic checkpoints. */
    int64_t recent_ns;
    /* The log has deleted the entries up to this position. */
    int64_t deleted_ns;
    /* Replay only the entries whose database a task was reading when they arrived. */
    bool only_read;
    /* The recovery is for tasks of a member that has failed. So the outputs of its last KAP_MOVE_NS may be lost,
     * instead of only those of the last two seconds. */
    bool has_moved;
};

/* Creates a recovery that covers `span`, which is copied. The caller owns its one reference. */
struct kap_recovery *kap_recovery_new(const struct kap_recovery_span *span);
/* Returns the range that the recovery covers, borrowed from it. */
const struct kap_recovery_span *kap_recovery_span(const struct kap_recovery *r);
/* Creates a recovery from copies of points that no task has processed yet. Tasks process all of them as live points. */
struct kap_recovery *kap_recovery_of_missed(struct kap_engine *e, struct kap_point *const *points, size_t n);
struct kap_recovery *kap_recovery_ref(struct kap_recovery *r); /* Accepts NULL. */
void kap_recovery_unref(struct kap_recovery *r);               /* Accepts NULL. */

/* The receiver of the result of kap_engine_recover(). */
struct kap_recovery_sink {
    /* Receives the task's snapshot and its position. `state` is NULL if the task has failed. It is called on any
     * thread, while the task still counts as lagging. */
    void (*done)(void *ctx, const struct kap_buf *state, int64_t position_ns);
    void *ctx;
};
/* Replays `opts->buffered.recovery` through a task in the background, passes the resulting state to `sink`, and removes
 * the task. The task gets no buffered or live input. If this call fails, the sink is not called. */
enum kap_status kap_engine_recover(struct kap_engine *e, const struct kap_task_options *opts,
                                   const struct kap_recovery_sink *sink, struct kap_error *err);

/* Reads the part of a recovery after its `recent_ns` from the log, and collects the latest timestamp of each series in
 * the buffer's measurements. The caller frees the result. */
struct kap_recovered_series *kap_recovered_series_new(const struct kap_recovery *r, const struct kap_input_buffer *h);
/* Returns that timestamp for the series of `p`, or INT64_MIN if the series was not found. */
int64_t kap_recovered_series_latest(void *series, const struct kap_point *p);
void kap_recovered_series_free(struct kap_recovered_series *s); /* Accepts NULL. */

/* --- Lagging tasks --- */

/* A task is *lagging* after kap_engine_start() has returned, until it has processed its recovery and its input buffer.
 * Stopping or saving it waits for that.
 *
 * These two functions wait until one task, or every task, has caught up. They return false if it still lags after
 * `limit_ns`, which may be 0. */
bool kap_engine_await_task(struct kap_engine *e, struct kap_str id, int64_t limit_ns);
bool kap_engine_await_tasks(struct kap_engine *e, int64_t limit_ns);
/* Declares whether further tasks with a replay are about to start. Replays then wait for them for a while, so that
 * the log is read once for many tasks. */
void kap_engine_expect_starts(struct kap_engine *e, bool are_expected);
/* Returns true if some task is lagging for another reason than a reload. */
bool kap_engine_is_restoring(struct kap_engine *e);
/* Returns the position up to which the task has processed its input, or 0 if it is lagging or not executing. Does not
 * wait for a worker. */
int64_t kap_engine_task_position(struct kap_engine *e, struct kap_str id);
/* Returns the bytes of memory that are charged to all tasks together, and sets `ret_id` to the ID of the largest
 * task. */
int64_t kap_engine_find_largest_task(struct kap_engine *e, struct kap_buf *ret_id);

#endif
