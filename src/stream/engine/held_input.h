/* Input that is held back while a task waits for its state, or is replaced.
 *
 * Tasks that read the same databases share a hold. Each starts with the points after its mark.
 *
 * Ownership: a hold belongs to the caller until kap_hold_free(), after its last use. Threads: any except workers;
 * marks are set by one thread at a time. Limits: when a hold exceeds its size in bytes, it keeps the newest points. */
#ifndef KAP_STREAM_ENGINE_HELD_INPUT_H
#define KAP_STREAM_ENGINE_HELD_INPUT_H

#include "stream/engine/engine.h"

struct kap_hold;

/* Collects the points written to these databases and policies from now on, on each worker up to `max_bytes` of them. */
struct kap_hold *kap_engine_hold(struct kap_engine *e, const struct kap_dbrp *dbrps, size_t n, size_t max_bytes);
/* For a task that is about to be replaced: collects the points from the moment at which the task is stopped, behind
 * mark 1. The caller must stop the task before it frees the hold. While more than `max_bytes` are held, input waits
 * and nothing is dropped, until kap_hold_release_brake(). One such hold brakes at a time. NULL: the task does not execute. */
struct kap_hold *kap_engine_hold_after(struct kap_engine *e, struct kap_str id, const struct kap_dbrp *dbrps, size_t n,
                                       size_t max_bytes);
void kap_hold_release_brake(struct kap_hold *h); /* must be called once for such a hold */
/* A new mark: what comes after this call is behind it and behind all earlier ones. 1 and up. */
uint32_t kap_hold_mark(struct kap_hold *h);
/* False: points that the task is to get were dropped, as more came than is kept. */
bool kap_hold_complete(const struct kap_held *held);
/* Adds the keys of the points that a hold of kap_engine_hold_after() has so far. Waits for its worker. */
void kap_hold_keys(const struct kap_hold *h, struct kap_point_set *to);
/* Whether it is such a hold. NULL is none. */
bool kap_hold_is_of_reload(const struct kap_hold *h);
void kap_hold_free(struct kap_hold *h); /* NULL is fine */

/* As kap_engine_task_save(). *ret_at: the latest entry that the task's worker has had, and the time of the state.
 * *ret_position_ns: that of a checkpoint. Both may be NULL. KAP_ESTATE: the state has no position, as the task has had only a
 * part of the response to a query. */
enum kap_status kap_engine_take(struct kap_engine *e, struct kap_str id, struct kap_buf *out,
                                struct kap_entry_time *ret_at, int64_t *ret_position_ns, struct kap_error *err);
/* The same, part by part. The sink's `ret_is_answered` is not used. */
enum kap_status kap_engine_take_parts(struct kap_engine *e, struct kap_str id, struct kap_save_sink sink,
                                      struct kap_error *err);
/* The points that the task's state has from filling and that may still arrive (stream/runtime/point_set.h). Whoever continues
 * with the state has to leave them out too. The caller owns a reference; NULL: there are none. */
struct kap_point_set *kap_engine_take_read(struct kap_engine *e, struct kap_str id);

#endif
