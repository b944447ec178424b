/* Recovery of tasks from the input log.
 *
 * The engine passes each new point to the log, in the order in which the workers get them. An entry of the log has a time,
 * which increases with each write. The state of a task contains the entries up to such a time: its *position*. A task
 * that starts again from its checkpoint gets the points after that position.
 * These points change the states of nodes. Only some nodes have output for them: see enum kap_recovery_phase.
 *
 * Ownership: a recovery is counted, and is released before its engine. Threads: any except workers; it is filled by
 * one thread. Limits: a recovery keeps the newest points that fit into 128 MiB. */
#ifndef KAP_STREAM_ENGINE_RECOVERY_H
#define KAP_STREAM_ENGINE_RECOVERY_H

#include "base/duration.h"
#include "base/data/line.h"
#include "stream/engine/engine.h"

/* See inputs/log/log.h. None of these may wait for the disk; `add` is called with a lock of the engine held. */
struct kap_engine_log {
    void *ctx;
    bool (*wants)(void *ctx);
    void (*add)(void *ctx, int64_t time_ns, const struct kap_line_batch *points, bool is_read);
    void (*leave_out)(void *ctx, size_t points);
};
/* Before any input arrives. `latest_ns`: the time of the newest entry that the log has. */
void kap_engine_set_log(struct kap_engine *e, const struct kap_engine_log *log, int64_t latest_ns);
/* The server writes its statistics there. A log has them only while there is a task for them, so it is never complete. */
void kap_engine_expect_statistics(struct kap_engine *e, struct kap_str db, struct kap_str rp);

struct kap_recovery *kap_recovery_new(struct kap_engine *e);
/* Its points have series of this cache and these sources. NULL: there are too many databases. */
struct kap_series_cache *kap_recovery_cache(const struct kap_recovery *r);
const struct kap_source *kap_recovery_source(struct kap_recovery *r, struct kap_str db, struct kap_str rp);
/* Takes points of one source, the oldest first, and leaves a zeroed batch. */
void kap_recovery_add(struct kap_recovery *r, int64_t time_ns, struct kap_line_batch *points);
/* It has been given all points of the log after that position. Returns their number. */
size_t kap_recovery_finish(struct kap_recovery *r, int64_t after_ns);
/* Before kap_recovery_finish(): it is for tasks whose member is gone, so the outputs of its last KAP_MOVE_NS may be lost, and not
 * only those of two seconds. */
void kap_recovery_set_moved(struct kap_recovery *r);
/* It is such a one, and has all points since a checkpoint with this position. NULL: false. */
bool kap_recovery_continues(const struct kap_recovery *r, int64_t position_ns);
/* Points that no task has had. Tasks process all of them as live ones. Copies them. */
struct kap_recovery *kap_recovery_of_missed(struct kap_engine *e, struct kap_point *const *points, size_t n);
/* Runs a task on opts->held.recovery alone, and appends its state. *ret_position_ns: of this state. */
enum kap_status kap_engine_recover(struct kap_engine *e, const struct kap_task_options *opts, struct kap_buf *state,
                                   int64_t *ret_position_ns, struct kap_error *err);
struct kap_recovery *kap_recovery_ref(struct kap_recovery *r); /* NULL is fine */
void kap_recovery_unref(struct kap_recovery *r);               /* NULL is fine */

/* The time of the latest point of each series in a recovery. */
struct kap_recovered_series *kap_recovered_series_new(const struct kap_recovery *r);
int64_t kap_recovered_series_latest(void *series, const struct kap_point *p); /* INT64_MIN: it has no such series */
void kap_recovered_series_free(struct kap_recovered_series *s);               /* NULL is fine */

#endif
