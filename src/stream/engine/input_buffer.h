/* The input of a task that waits for its state, or is replaced.
 *
 * A *hold* is a position in the input log. A task that starts with it reads the later entries from there (catch_up.c). Memory has
 * only what the log does not take, as when it is turned off or the disk is full, and only the measurements that holds select.
 *
 * Ownership: a hold belongs to the caller, who may free it as soon as the task has been started. Threads: any except workers.
 * Limits: memory keeps the newest kap_engine_limits.buffered_bytes. */
#ifndef KAP_STREAM_ENGINE_INPUT_BUFFER_H
#define KAP_STREAM_ENGINE_INPUT_BUFFER_H

#include "stream/engine/engine.h"

struct kap_input_buffer;

/* Holds the points that are written to these databases and policies from now on. */
struct kap_input_buffer *kap_engine_buffer_input(struct kap_engine *e, const struct kap_dbrp *dbrps, size_t n);
/* For a task that is about to be replaced: holds the points from the moment at which the task is stopped. The caller must stop
 * the task before it frees the hold. While the memory for held points is full, input waits and nothing is dropped, until
 * kap_input_buffer_unblock_writers(). NULL: the task does not execute. */
struct kap_input_buffer *kap_engine_buffer_input_after(struct kap_engine *e, struct kap_str id,
                                                       const struct kap_dbrp *dbrps, size_t n);
void kap_input_buffer_unblock_writers(struct kap_input_buffer *h);

struct kap_buffered_input_measurement {
    struct kap_str db, rp, name; /* name "": all */
};
/* From now on only these measurements are held. The position stays. */
void kap_input_buffer_select(struct kap_input_buffer *h, const struct kap_buffered_input_measurement *v, size_t n);
int64_t kap_input_buffer_position(const struct kap_input_buffer *h); /* The later entries are held. */
/* False: points that the task is to get are neither in the input log nor in memory. */
bool kap_input_buffer_is_complete(const struct kap_buffered_input *buffered);
/* Adds the keys of the points that are held so far. Reads the input log. */
void kap_input_buffer_collect_keys(const struct kap_input_buffer *h, struct kap_point_set *to);
/* Whether it is a hold of kap_engine_buffer_input_after(). NULL is none. */
bool kap_input_buffer_is_of_reload(const struct kap_input_buffer *h);
void kap_input_buffer_free(struct kap_input_buffer *h); /* NULL is fine */

/* As kap_engine_task_save(). *ret_at: the latest entry that the task's worker has had, and the time of the state.
 * *ret_position_ns: that of a checkpoint. Both may be NULL. KAP_ESTATE: the state has no position, as the task has had only a
 * part of the response to a query. */
enum kap_status kap_engine_export_state(struct kap_engine *e, struct kap_str id, struct kap_buf *out,
                                        struct kap_entry_time *ret_at, int64_t *ret_position_ns, struct kap_error *err);
/* The same, part by part. The sink's `ret_is_answered` is not used. */
enum kap_status kap_engine_export_parts(struct kap_engine *e, struct kap_str id, struct kap_save_sink sink,
                                        struct kap_error *err);
/* The points that the task's state has from filling and that may still arrive (stream/runtime/point_set.h). Whoever continues
 * with the state has to leave them out too. The caller owns a reference; NULL: there are none. */
struct kap_point_set *kap_engine_get_backfilled(struct kap_engine *e, struct kap_str id);

#endif
