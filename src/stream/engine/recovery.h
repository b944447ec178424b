/* Recovery of tasks from the input log.
 *
 * The engine passes each new point to the log, in the order in which the workers get them. An entry of the log has a time,
 * which increases with each write. The state of a task contains the entries up to such a time: its *position*. A task
 * that starts again from its checkpoint *replays* the entries after that position, straight from the log (catch_up.c).
 * These points change the states of nodes. Only some nodes have output for them: see enum kap_recovery_phase. After a gap
 * only alert nodes do.
 *
 * Ownership: a recovery is counted, and is released before its engine. Threads: any except workers. */
#ifndef KAP_STREAM_ENGINE_RECOVERY_H
#define KAP_STREAM_ENGINE_RECOVERY_H

#include "base/duration.h"
#include "base/data/logged.h"
#include "stream/engine/ordered_input.h"

/* ---- the log ---- */

struct kap_past_selection { /* see struct kap_log_query */
    struct kap_series_cache *cache;
    const struct kap_source *(*source_of)(void *ctx, const struct kap_logged_family *f);
    void *ctx;
    int64_t after_ns;
};

struct kap_past_entry {
    struct kap_entry_time at; /* The log knows only the position. */
    bool is_read;             /* a task was reading its database */
    struct kap_line_batch points;
    int64_t gap_ns; /* the latest position so far next to which the log lacks points; 0: there is none */
};

struct kap_engine_log { /* see inputs/log/log.h */
    void *ctx;
    /* These must not wait for the disk. `add` is called with a lock of the engine held. It returns whether a hold can rely on the log
     * for these points. */
    bool (*is_accepting)(void *ctx, bool is_buffered);
    bool (*add)(void *ctx, int64_t time_ns, const struct kap_line_batch *points, bool is_read, bool is_buffered,
                struct kap_str bookmark);
    void (*leave_out)(void *ctx, size_t points);
    int64_t (*lost_position)(void *ctx); /* of the latest entry that is gone although `add` has returned true */
    /* A cursor. `read` reuses the batch of *ret. False: there is no further entry up to that position; ret->gap_ns is set too. */
    void *(*open)(void *ctx, const struct kap_past_selection *selection);
    bool (*read)(void *cursor, int64_t until_ns, struct kap_past_entry *ret);
    void (*close)(void *cursor);
};
/* Before any input arrives. `latest_ns`: the time of the newest entry that the log has. */
void kap_engine_set_log(struct kap_engine *e, const struct kap_engine_log *log, int64_t latest_ns);
/* The server writes its statistics there. A log has them only while there is a task for them, so it is never complete. */
void kap_engine_expect_statistics(struct kap_engine *e, struct kap_str db, struct kap_str rp);
/* Points that are read for the engine have series of this cache and these sources. NULL: there are too many databases. */
struct kap_series_cache *kap_engine_series_cache(const struct kap_engine *e);
const struct kap_source *kap_engine_find_source(struct kap_engine *e, struct kap_str db, struct kap_str rp);

/* ---- recoveries ---- */

struct kap_recovery_span {      /* positions in the log */
    int64_t after_ns, until_ns; /* no task replays other entries */
    int64_t recent_ns;  /* one interval of the checkpoints and a margin before the end; 0: there is no interval */
    int64_t deleted_ns; /* the log no longer has the entries up to this one */
    bool only_read;     /* see kap_past_entry.is_read */
    /* It is for tasks whose member is gone, so the outputs of its last KAP_MOVE_NS may be lost, and not only those of two seconds. */
    bool has_moved;
};

struct kap_recovery *kap_recovery_new(const struct kap_recovery_span *span);
const struct kap_recovery_span *kap_recovery_span(const struct kap_recovery *r);
/* Points that no task has had. Tasks process all of them as live ones. Copies them. */
struct kap_recovery *kap_recovery_of_missed(struct kap_engine *e, struct kap_point *const *points, size_t n);
struct kap_recovery *kap_recovery_ref(struct kap_recovery *r); /* NULL is fine */
void kap_recovery_unref(struct kap_recovery *r);               /* NULL is fine */

struct kap_recovery_sink {
    /* Is called on any thread, while the task still counts as behind. `state` NULL: the task has failed. */
    void (*done)(void *ctx, const struct kap_buf *state, int64_t position_ns);
    void *ctx;
};
/* Runs a task on opts->held.recovery alone, in the background. After a failure the sink is not called. */
enum kap_status kap_engine_recover(struct kap_engine *e, const struct kap_task_options *opts,
                                   const struct kap_recovery_sink *sink, struct kap_error *err);

/* The time of the latest recent point of each series in a recovery, for the measurements of a hold. Reads the log. */
struct kap_recovered_series *kap_recovered_series_new(const struct kap_recovery *r, const struct kap_input_buffer *h);
int64_t kap_recovered_series_latest(void *series, const struct kap_point *p); /* INT64_MIN: it has no such series */
void kap_recovered_series_free(struct kap_recovered_series *s);               /* NULL is fine */

/* ---- tasks that are behind ----
 * kap_engine_start() returns before a task has had the points of its recovery and its hold. Stopping and saving it wait for that. */

/* False: the task, or any task, is still behind after that time, which may be 0. */
bool kap_engine_await_task(struct kap_engine *e, struct kap_str id, int64_t limit_ns);
bool kap_engine_await_tasks(struct kap_engine *e, int64_t limit_ns);
bool kap_engine_is_restoring(struct kap_engine *e); /* A task is behind, and not because of a reload. */
/* The task has processed the entries up to this position. 0: it is behind, or does not execute. Waits for no worker. */
int64_t kap_engine_task_position(struct kap_engine *e, struct kap_str id);
/* Returns the memory that is charged to all tasks, and sets the ID of the largest one. */
int64_t kap_engine_find_largest_task(struct kap_engine *e, struct kap_buf *ret_id);

#endif
