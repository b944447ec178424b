/* Input buffers keep the points for a task that is not running yet, because it waits for its state or is being
 * reloaded. The task is then started with the buffer (`kap_buffered_input` in engine.h), and misses no point.
 *
 * A buffer is only a *position* in the input log, which is an increasing time, and a selection of measurements. The
 * starting task reads the later entries from the log (catch_up.c). Points are kept in memory only if the log does not
 * take them, as when it is turned off or the disk is full. Memory keeps the newest `kap_engine_limits.buffered_bytes`
 * of the selected measurements.
 *
 * This header also has the functions that export a task's state for a transfer to another member.
 *
 * Ownership: the caller owns a buffer, and may free it as soon as the task has been started. Threads: any except
 * workers. */
#ifndef KAP_STREAM_ENGINE_INPUT_BUFFER_H
#define KAP_STREAM_ENGINE_INPUT_BUFFER_H

#include "stream/engine/engine.h"

struct kap_input_buffer;

/* Creates a buffer for the points that are written to these databases and retention policies from now on. */
struct kap_input_buffer *kap_engine_buffer_input(struct kap_engine *e, const struct kap_dbrp *dbrps, size_t n);
/* Creates a buffer for the task `id`, which is about to be replaced. The buffer begins at the point where that task is
 * stopped, and the caller must stop the task before it frees the buffer. The buffer applies backpressure: while the
 * memory for buffered points is full, writers wait and nothing is dropped. Returns NULL if the task is not
 * executing. */
struct kap_input_buffer *kap_engine_buffer_input_after(struct kap_engine *e, struct kap_str id,
                                                       const struct kap_dbrp *dbrps, size_t n);
/* Ends the buffer's backpressure. If no other buffer applies any, full memory drops the oldest points. */
void kap_input_buffer_unblock_writers(struct kap_input_buffer *h);

struct kap_buffered_input_measurement {
    struct kap_str db, rp, name; /* An empty `name` selects all measurements. */
};
/* Restricts the buffer to these measurements from now on. Its position does not change. */
void kap_input_buffer_select(struct kap_input_buffer *h, const struct kap_buffered_input_measurement *v, size_t n);
/* Returns the position after which entries are buffered. */
int64_t kap_input_buffer_position(const struct kap_input_buffer *h);
/* Returns false if some buffered points that the task needs are neither in the input log nor in memory. */
bool kap_input_buffer_is_complete(const struct kap_buffered_input *buffered);
/* Adds the keys of all points that are buffered so far to the set `to`. Reads the input log. */
void kap_input_buffer_collect_keys(const struct kap_input_buffer *h, struct kap_point_set *to);
/* Returns true if the buffer comes from kap_engine_buffer_input_after(), and false for any other or for NULL. */
bool kap_input_buffer_is_of_reload(const struct kap_input_buffer *h);
void kap_input_buffer_free(struct kap_input_buffer *h); /* Accepts NULL. */

/* Appends a snapshot of a running task to `out`, like kap_engine_task_save(), and says where in the input it was taken.
 * `*ret_at` gets the position of the worker's latest entry of the cluster, and the time of the state.
 * `*ret_position_ns` gets the position that a checkpoint would have. Both pointers may be NULL. Returns KAP_ESTATE if
 * that position is requested and there is none, because the task has processed only a part of a query's response. */
enum kap_status kap_engine_export_state(struct kap_engine *e, struct kap_str id, struct kap_buf *out,
                                        struct kap_entry_time *ret_at, int64_t *ret_position_ns, struct kap_error *err);
/* Like kap_engine_export_state(), but passes the snapshot to `sink` part by part. The sink's `ret_is_between_responses`
 * is ignored. */
enum kap_status kap_engine_export_parts(struct kap_engine *e, struct kap_str id, struct kap_save_sink sink,
                                        struct kap_error *err);
/* Returns the points that the task's state has from backfilling and that may still arrive as live input, or NULL if
 * there are none. A task that continues with this state has to skip them too. The caller owns a reference. */
struct kap_point_set *kap_engine_get_backfilled(struct kap_engine *e, struct kap_str id);

#endif
